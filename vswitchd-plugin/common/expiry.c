/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/expiry.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#ifdef HAVE_OPENSSL
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#endif

#include "common/ovs-compat.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "socket-util.h"
#include "timeval.h"
#include "util.h"

#define HOUR_S 3600LL
#define DAY_S (24 * HOUR_S)
#define MAX_DEPTH 8             /* Issuers above a certificate. */
#define DEFAULT_PORT 6640       /* OVSDB's. */

/* The result is negative or 0 after the expiry. */
int64_t
expiry_get_remaining_s(const struct expiry *e)
{
    return e->not_after - time_wall();
}

/* Is the certificate known to be refused now, by this machine's clock? */
bool
expiry_is_invalid(const struct expiry *e)
{
    return (e->known
            && (expiry_get_remaining_s(e) <= 0
                || time_wall() < e->not_before));
}

/* Returns what follows the certificate's name in a sentence, such as "expires
 * in 3 days".  The caller frees it. */
char *
expiry_format(const struct expiry *e)
{
    int64_t left = expiry_get_remaining_s(e);

    if (expiry_is_invalid(e)) {
        return (left <= 0
                ? xastrftime_msec("has expired (%Y-%m-%d %H:%M:%S UTC)",
                                  e->not_after * 1000, true)
                : xastrftime_msec("is not valid before %Y-%m-%d %H:%M:%S UTC",
                                  e->not_before * 1000, true));
    }
    return (left >= 2 * DAY_S ? xasprintf("expires in %lld days", left / DAY_S)
            : left >= 2 * HOUR_S
            ? xasprintf("expires in %lld hours", left / HOUR_S)
            : xasprintf("expires in %"PRId64" s", left));
}

#ifdef HAVE_OPENSSL
static struct expiry
get_period(const X509 *cert)
{
    struct tm from, to;

    if (!ASN1_TIME_to_tm(X509_get0_notBefore(cert), &from)
        || !ASN1_TIME_to_tm(X509_get0_notAfter(cert), &to)) {
        return (struct expiry) { .known = false };
    }
    return (struct expiry) { true, timegm(&from), timegm(&to) };
}

/* Returns the certificates in 'file', which may be NULL or unreadable. */
static STACK_OF(X509) *
read_all(const char *file)
{
    STACK_OF(X509) *certs = sk_X509_new_null();
    BIO *bio = file ? BIO_new_file(file, "r") : NULL;
    char no_passphrase[] = "";  /* Keeps OpenSSL from prompting. */
    X509 *cert;

    while (bio && (cert = PEM_read_bio_X509(bio, NULL, NULL, no_passphrase))) {
        if (!sk_X509_push(certs, cert)) {
            X509_free(cert);
        }
    }
    BIO_free(bio);
    ERR_clear_error();
    return certs;
}

/* Returns the issuer of 'cert' among 'pool', or NULL.  Of a CA's old and
 * renewed certificates it takes one that is valid, and then the one that ends
 * last. */
static X509 *
find_issuer(X509 *cert, STACK_OF(X509) *pool)
{
    struct expiry best = { .known = false };
    X509 *issuer = NULL;

    for (int i = 0; i < sk_X509_num(pool); i++) {
        X509 *candidate = sk_X509_value(pool, i);
        struct expiry e = get_period(candidate);
        int gain = expiry_is_invalid(&best) - expiry_is_invalid(&e);

        if (e.known && X509_check_issued(candidate, cert) == X509_V_OK
            && (!issuer || gain > 0
                || (!gain && e.not_after > best.not_after))) {
            issuer = candidate;
            best = e;
        }
    }
    return issuer;
}

/* 'certs', which may be NULL, has the leaf and then any intermediate CAs. */
static void
read_chain(STACK_OF(X509) *certs, const char *ca_file,
           struct expiry_chain *chain)
{
    *chain = (struct expiry_chain) { .leaf.known = false };
    if (sk_X509_num(certs) < 1) {
        return;
    }

    STACK_OF(X509) *trusted = read_all(ca_file);
    X509 *cert = sk_X509_value(certs, 0);

    chain->leaf = get_period(cert);
    for (int i = 0; i < MAX_DEPTH; i++) {
        X509 *issuer = find_issuer(cert, trusted);

        issuer = issuer ? issuer : find_issuer(cert, certs);
        if (!issuer || issuer == cert) {
            break;
        }

        struct expiry e = get_period(issuer);
        if (!chain->ca.known || e.not_after < chain->ca.not_after) {
            chain->ca = e;
        }
        cert = issuer;
    }
    sk_X509_pop_free(trusted, X509_free);
    ERR_clear_error();
}

/* Fills '*chain' for the certificate in 'file', with its issuers in 'ca_file'.
 * What a name of NULL or a bad file withholds is unknown. */
void
expiry_read(const char *file, const char *ca_file, struct expiry_chain *chain)
{
    STACK_OF(X509) *certs = read_all(file);

    read_chain(certs, ca_file, chain);
    sk_X509_pop_free(certs, X509_free);
}

/* Starts a handshake with 'target', "ssl:HOST:PORT", with the keys and
 * versions of 'context'.  '*probe' must not be running. */
void
expiry_probe_start(struct expiry_probe *probe, SSL_CTX *context,
                   const char *target, const char *ca_file, int timeout_ms)
{
    struct sockaddr_storage ss;

    *probe = (struct expiry_probe) { .deadline = time_msec() + timeout_ms };
    if (!context || strncmp(target, "ssl:", 4) != 0
        || !inet_parse_active(target + 4, DEFAULT_PORT, &ss, true, NULL)) {
        return;
    }

    int fd = socket(ss.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
                    0);
    if (fd < 0) {
        return;
    }
    if (!connect(fd, (struct sockaddr *) &ss, ss_length(&ss))
        || errno == EINPROGRESS) {
        probe->ssl = SSL_new(context);
    }
    if (!probe->ssl) {
        close(fd);
        return;
    }
    probe->fd = fd;
    probe->events = POLLOUT;
    probe->ca_file = nullable_xstrdup(ca_file);
    SSL_set_fd(probe->ssl, fd);     /* On failure the handshake fails. */
    SSL_set_verify(probe->ssl, SSL_VERIFY_NONE, NULL);
}

/* Returns true if the handshake goes on, or the closing after it. */
static bool
shake_hands(struct expiry_probe *probe)
{
    ERR_clear_error();

    int result = SSL_connect(probe->ssl);
    int error = SSL_get_error(probe->ssl, result);

    probe->events = error == SSL_ERROR_WANT_WRITE ? POLLOUT : POLLIN;
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) {
        return true;
    }

    /* A server that refuses our certificate has shown its own. */
    read_chain(SSL_get_peer_cert_chain(probe->ssl), probe->ca_file,
               &probe->chain);
    probe->closing = result == 1 && SSL_shutdown(probe->ssl) >= 0;
    return probe->closing;
}

/* Reads until the server closes, which logs a warning for a connection that is
 * reset.  Returns true until then. */
static bool
drain(const struct expiry_probe *probe)
{
    char buffer[4096];
    ssize_t n = recv(probe->fd, buffer, sizeof buffer, 0);

    return n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
}

/* Returns true while the probe goes on. */
bool
expiry_probe_run(struct expiry_probe *probe)
{
    if (probe->ssl && (!(probe->closing ? drain(probe) : shake_hands(probe))
                       || time_msec() >= probe->deadline)) {
        expiry_probe_cancel(probe);
    }
    return probe->ssl != NULL;
}

void
expiry_probe_cancel(struct expiry_probe *probe)
{
    if (probe->ssl) {
        SSL_free(probe->ssl);
        ERR_clear_error();
        close(probe->fd);
        free(probe->ca_file);
        probe->ssl = NULL;
    }
}
#else
void
expiry_read(const char *file OVS_UNUSED, const char *ca_file OVS_UNUSED,
            struct expiry_chain *chain)
{
    *chain = (struct expiry_chain) { .leaf.known = false };
}

void
expiry_probe_start(struct expiry_probe *probe,
                   struct ssl_ctx_st *context OVS_UNUSED,
                   const char *target OVS_UNUSED,
                   const char *ca_file OVS_UNUSED, int timeout_ms OVS_UNUSED)
{
    *probe = (struct expiry_probe) { .ssl = NULL };
}

bool
expiry_probe_run(struct expiry_probe *probe OVS_UNUSED)
{
    return false;
}

void
expiry_probe_cancel(struct expiry_probe *probe OVS_UNUSED)
{
}
#endif

void
expiry_probe_wait(const struct expiry_probe *probe)
{
    if (probe->ssl) {
        poll_fd_wait(probe->fd, probe->events);
        poll_timer_wait_until(probe->deadline);
    }
}
