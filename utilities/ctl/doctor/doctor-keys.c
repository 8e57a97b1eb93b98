/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the host's keys. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#ifdef HAVE_OPENSSL
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#endif

#include "base/text.h"
#include "common/common-name.h"
#include "common/expiry.h"
#include "common/host-keys.h"
#include "ctl/base/probe.h"
#include "stream-ssl.h"
#include "util.h"

#define SET_KEYS "name the files in " HOST_KEYS_SETTINGS
#define NEW_KEY                                                         \
    "run \"pvrdma-cluster keys HOST\" where the authority is, or make " \
    "a key for this host's name with ovs-pki, then " SET_KEYS

#ifdef HAVE_OPENSSL
/* Returns why the CA in 'ca_file' does not vouch for 'cert' now, or NULL. */
static const char *
verify(X509 *cert, const char *ca_file)
{
    X509_STORE_CTX *ctx = X509_STORE_CTX_new();
    X509_STORE *store = X509_STORE_new();
    const char *problem = NULL;

    if (!ctx || !store || !X509_STORE_load_locations(store, ca_file, NULL)
        || !X509_STORE_CTX_init(ctx, store, cert, NULL)) {
        problem = "the CA's file holds no certificate";
    } else if (X509_verify_cert(ctx) != 1) {
        problem = X509_verify_cert_error_string(X509_STORE_CTX_get_error(ctx));
    }
    X509_STORE_CTX_free(ctx);
    X509_STORE_free(store);
    return problem;
}

static void
check_certificate(struct doctor *doctor, X509 *cert, const char *cert_file,
                  const char *ca_file)
{
    const char *problem = verify(cert, ca_file);
    struct expiry_chain chain;
    char *name = NULL;

    common_name_read(cert_file, &name);
    expiry_read(cert_file, ca_file, &chain);

    char *state = expiry_format(&chain.leaf);
    if (!doctor_check_expiry(doctor, &chain, NULL, NULL)) {
        doctor_report(doctor,
                      expiry_is_invalid(&chain.leaf) ? DOCTOR_FAIL : DOCTOR_OK,
                      "keys", NEW_KEY ", or correct the clock",
                      "the certificate %s of this host %s", cert_file, state);
    } else if (problem) {
        doctor_report(doctor, DOCTOR_FAIL, "keys", NEW_KEY,
                      "%s is not valid under %s: %s", cert_file, ca_file,
                      problem);
    } else if (!nullable_string_is_equal(name, doctor->host)) {
        doctor_report(doctor, DOCTOR_FAIL, "keys",
                      "set external_ids:system-id to the certificate's name, "
                      "or " NEW_KEY, "%s names \"%s\", but this host is "
                      "\"%s\"", cert_file, name ? name : "", doctor->host);
    } else {
        doctor_report(doctor,
                      expiry_get_remaining_s(&chain.leaf) < EXPIRY_WARNING_S
                      ? DOCTOR_WARN : DOCTOR_OK, "keys", NEW_KEY,
                      "%s names this host and %s", cert_file, state);
    }
    free(state);
    free(name);
}

static void
check_contents(struct doctor *doctor, const char *key_file,
               const char *cert_file, const char *ca_file)
{
    BIO *key_bio = BIO_new_file(key_file, "r");
    BIO *cert_bio = BIO_new_file(cert_file, "r");
    char no_passphrase[] = "";  /* Keeps OpenSSL from prompting. */
    EVP_PKEY *key = (key_bio ? PEM_read_bio_PrivateKey(key_bio, NULL, NULL,
                                                       no_passphrase) : NULL);
    X509 *cert = (cert_bio ? PEM_read_bio_X509(cert_bio, NULL, NULL,
                                               no_passphrase) : NULL);

    if (!key || !cert) {
        doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS,
                      "%s holds no %s in PEM format",
                      key ? cert_file : key_file,
                      key ? "certificate" : "unencrypted private key");
    } else if (X509_check_private_key(cert, key) != 1) {
        doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS,
                      "%s is not the key of %s", key_file, cert_file);
    } else {
        check_certificate(doctor, cert, cert_file, ca_file);
        if (!stream_ssl_is_configured()) {
            stream_ssl_set_key_and_cert(key_file, cert_file);
            stream_ssl_set_ca_cert_file(ca_file, false);
            doctor->private_key = key_file;
            doctor->certificate = cert_file;
            doctor->ca_cert = ca_file;
        }
    }
    X509_free(cert);
    EVP_PKEY_free(key);
    BIO_free(cert_bio);
    BIO_free(key_bio);
}
#else
static void
check_contents(struct doctor *doctor, const char *key_file,
               const char *cert_file OVS_UNUSED,
               const char *ca_file OVS_UNUSED)
{
    doctor_report(doctor, DOCTOR_FAIL, "keys", "build with OpenSSL",
                  "%s cannot be used by this build", key_file);
}
#endif

/* Returns true if 'file' can be read.  Otherwise reports why not. */
static bool
check_file(struct doctor *doctor, const char *file)
{
    struct stat st;

    if (!access(file, R_OK) && !stat(file, &st)) {
        if (!S_ISREG(st.st_mode)) {
            doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS,
                          "%s is not a regular file", file);
        } else if (st.st_size > HOST_KEYS_MAX_MIB << 20) {
            doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS,
                          "%s is larger than %d MiB", file, HOST_KEYS_MAX_MIB);
        } else {
            return true;
        }
    } else if (errno == EACCES) {
        doctor->keys_closed = true;
        doctor_report(doctor, DOCTOR_SKIP, "keys", "run this command as root",
                      "%s is closed to this user", file);
    } else {
        doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS, "%s: %s", file,
                      ovs_strerror(errno));
    }
    return false;
}

/* OVN may have been given the same keys on purpose, so this is a warning. */
static void
report_ovn(struct doctor *doctor)
{
    const struct doctor_keys *keys = &doctor->keys;
    char *remedy = xasprintf(
        "unless OVN is meant to use them, run \"ovs-vsctl del-ssl -- set "
        "Open_vSwitch . external_ids:" HOST_KEYS_PRIVATE_KEY "=%s "
        "external_ids:" HOST_KEYS_CERTIFICATE "=%s external_ids:"
        HOST_KEYS_CA_CERT "=%s\", and restart ovn-controller",
        SHELL_WORD(keys->private_key), SHELL_WORD(keys->certificate),
        SHELL_WORD(keys->ca_cert));

    doctor_report(doctor, DOCTOR_WARN, "keys", remedy,
                  "this cluster's keys are in table SSL, so ovn-controller "
                  "takes them in place of its own, and may be refused at its "
                  "next connection");
    free(remedy);
}

/* Checks the host's keys, and adopts them for the probes that follow unless
 * the command line gave others. */
void
doctor_check_keys(struct doctor *doctor)
{
    const char *key = doctor->keys.private_key;
    const char *cert = doctor->keys.certificate;
    const char *ca = doctor->keys.ca_cert;

    if (doctor->keys_reach_ovn) {
        report_ovn(doctor);
    }
    if (!doctor->host) {
        doctor_report(doctor, DOCTOR_SKIP, "keys", NULL,
                      "unknown without ovsdb-server");
    } else if (!doctor->remote[0] && !doctor->encap_ip[0]) {
        doctor_report(doctor, DOCTOR_OK, "keys", NULL,
                      "a host outside a cluster needs none");
    } else if (key) {
        if (check_file(doctor, key) && check_file(doctor, cert)
            && check_file(doctor, ca)) {
            check_contents(doctor, key, cert, ca);
        }
    } else if (!strcasestr(doctor->remote, "ssl:")) {
        doctor_report(doctor, DOCTOR_WARN, "keys", SET_KEYS,
                      "there are none, so hosts are not authenticated");
    } else if (probe_get(doctor->health, "database_connected", JSON_TRUE)) {
        doctor->keys_closed = true;
        doctor_report(doctor, DOCTOR_SKIP, "keys", NULL,
                      "the agent has its keys from its command line");
    } else {
        doctor_report(doctor, DOCTOR_FAIL, "keys", SET_KEYS,
                      "there are none, but the database needs them");
    }
}
