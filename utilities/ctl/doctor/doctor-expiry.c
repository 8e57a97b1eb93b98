/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the time that certificates have left. */

#include <config.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef HAVE_OPENSSL
#include <openssl/ssl.h>
#endif

#include "common/expiry.h"
#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "dirs.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

#define MAX_ARGUMENTS 256       /* Of a server's command line. */

static void
report(struct doctor *doctor, const struct expiry *e, const char *owner,
       const char *remedy)
{
    char *state = expiry_format(e);

    doctor_report(doctor,
                  expiry_is_invalid(e) ? DOCTOR_FAIL
                  : expiry_get_remaining_s(e) < EXPIRY_WARNING_S ? DOCTOR_WARN
                  : DOCTOR_OK, "keys", remedy, "the certificate of %s %s",
                  owner, state);
    free(state);
}

/* Reports the time left to the CA in 'chain', unless the last call did, and to
 * the certificate of 'owner', unless that is NULL.  Returns false if either is
 * outside its period. */
bool
doctor_check_expiry(struct doctor *doctor, const struct expiry_chain *chain,
                    const char *owner, const char *remedy)
{
    if (chain->ca.known && chain->ca.not_after != doctor->ca_not_after) {
        doctor->ca_not_after = chain->ca.not_after;
        report(doctor, &chain->ca, "the CA",
               "renew it and give it to each host and server, or correct the "
               "clock");
    }
    if (chain->leaf.known && owner) {
        report(doctor, &chain->leaf, owner, remedy);
    }
    return !expiry_is_invalid(&chain->ca) && !expiry_is_invalid(&chain->leaf);
}

/* Fills '*chain' for 'target' if 'earlier', a probe of it, came as far as a
 * TLS handshake.  All calls together take at most the time of one round. */
void
doctor_fetch_expiry(struct doctor *doctor, const char *target,
                    const struct probe *earlier, struct expiry_chain *chain)
{
    struct expiry_probe probe = { .ssl = NULL };

#ifdef HAVE_OPENSSL
    int error = earlier->error;
    long long int start = time_msec();

    if (doctor->private_key && doctor->certificate
        && doctor->handshakes_ms < doctor->timeout_ms
        && (!error || error == EPROTO || error == EOF || error == EIO
            || error == ECONNRESET || error == EPIPE)) {
        SSL_CTX *context = SSL_CTX_new(TLS_client_method());

        if (context
            && SSL_CTX_use_certificate_chain_file(context, doctor->certificate)
            && SSL_CTX_use_PrivateKey_file(context, doctor->private_key,
                                           SSL_FILETYPE_PEM)) {
            expiry_probe_start(&probe, context, target, doctor->ca_cert,
                               doctor->timeout_ms - doctor->handshakes_ms);
        }
        while (expiry_probe_run(&probe)) {
            expiry_probe_wait(&probe);
            poll_block();
        }
        SSL_CTX_free(context);
        doctor->handshakes_ms += (int) (time_msec() - start);
    }
#else
    (void) doctor;
    (void) target;
    (void) earlier;
#endif
    *chain = probe.chain;
}

/* Opens the command line of the local database server, or returns NULL. */
static FILE *
open_server_arguments(void)
{
    char *name = xasprintf("%s/pvrdma-db.pid", ovs_rundir());
    FILE *file = fopen(name, "re");
    FILE *arguments = NULL;
    char pid[16];

    free(name);
    if (file && fgets(pid, sizeof pid, file)) {
        name = xasprintf("/proc/%ld/cmdline", strtol(pid, NULL, 10));
        arguments = fopen(name, "re");
        free(name);
    }
    if (file) {
        fclose(file);
    }
    return arguments;
}

/* If 'argument' begins with 'option', replaces '*valuep' by the rest. */
static void
take_option(const char *argument, const char *option, char **valuep)
{
    if (!strncmp(argument, option, strlen(option))) {
        free(*valuep);
        *valuep = xstrdup(argument + strlen(option));
    }
}

/* Checks the files of this machine's database server, if it has one.  There
 * the doctor may have no keys for a handshake. */
void
doctor_check_server_keys(struct doctor *doctor)
{
    FILE *file = open_server_arguments();
    char *argument = NULL, *certificate = NULL, *ca_cert = NULL;
    struct expiry_chain chain;
    size_t size = 0;

    if (!file) {
        return;
    }
    for (int i = 0;
         i < MAX_ARGUMENTS && getdelim(&argument, &size, '\0', file) > 0;
         i++) {
        take_option(argument, "--certificate=", &certificate);
        take_option(argument, "--ca-cert=", &ca_cert);
    }
    expiry_read(certificate, ca_cert, &chain);
    doctor_check_expiry(doctor, &chain, "this machine's server",
                        DOCTOR_RENEW_SERVER);
    free(argument);
    free(certificate);
    free(ca_cert);
    fclose(file);
}
