/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/certificate.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/common-name.h"
#include "common/expiry.h"
#include "common/host-keys.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_certificate);

#define SEE_SETTING \
    "see external_ids:" HOST_KEYS_CERTIFICATE ", or else \"ovs-vsctl get-ssl\""
#define REFUSED "so other hosts and the cluster database refuse this host"

static uint64_t seqno;          /* Counts the checks. */
static char *cert_name;         /* The files of the last check, or NULL. */
static char *ca_name;
static struct expiry_chain chain;       /* Of these. */
static char *flaw;              /* What is wrong at any time, or NULL. */
static char *problem;           /* As last returned. */

/* Returns what is wrong with the certificate 'file', malloc()ed, or NULL. */
static char *
find_problem(const char *file, const char *host_name)
{
    char *name = NULL;
    int error = common_name_read(file, &name);

    if (error == ENOSYS) {
        return xasprintf("the certificate %s cannot be used: build Open "
                         "vSwitch with OpenSSL", file);
    } else if (error == EBADMSG) {
        return xasprintf("%s has no certificate in PEM format: " SEE_SETTING,
                         file);
    } else if (error) {
        return xasprintf("the certificate %s cannot be read (%s), " REFUSED
                         ": " SEE_SETTING, file, ovs_strerror(error));
    }

    char *found = !strcmp(name, host_name) ? NULL : xasprintf(
        "the certificate %s is for \"%s\", but external_ids:system-id is "
        "\"%s\", " REFUSED ": set system-id to the certificate's name, or "
        "issue one with the CN \"%s\"", file, name, host_name, host_name);
    free(name);
    return found;
}

/* Checks that 'file', unless it is NULL, identifies the host 'host_name'.
 * 'ca_file' may be NULL too. */
void
certificate_check(const char *file, const char *ca_file, const char *host_name)
{
    seqno++;
    free(cert_name);
    free(ca_name);
    free(flaw);
    cert_name = nullable_xstrdup(file);
    ca_name = nullable_xstrdup(ca_file);
    flaw = file ? find_problem(file, host_name) : NULL;
    expiry_read(file, ca_file, &chain);
    certificate_get_problem();
}

/* Returns a number that changes whenever the keys were read. */
uint64_t
certificate_get_seqno(void)
{
    return seqno;
}

const char *
certificate_get_ca_file(void)
{
    return ca_name;
}

const struct expiry_chain *
certificate_get_chain(void)
{
    return &chain;
}

/* Returns a malloc()ed sentence if the wall clock is outside a period. */
static char *
find_lapse(void)
{
    bool is_ca = expiry_is_invalid(&chain.ca);

    if (!is_ca && !expiry_is_invalid(&chain.leaf)) {
        return NULL;
    }

    char *state = expiry_format(is_ca ? &chain.ca : &chain.leaf);
    char *lapse = xasprintf("the %scertificate %s %s, " REFUSED ": issue a "
                            "new one, or correct the clock",
                            is_ca ? "CA's " : "",
                            is_ca && ca_name ? ca_name : cert_name, state);
    free(state);
    return lapse;
}

/* Returns a sentence about the certificate, or NULL, and logs a new one.  It
 * is good until the next call. */
const char *
certificate_get_problem(void)
{
    char *found = flaw ? xstrdup(flaw) : find_lapse();

    if (found && !nullable_string_is_equal(found, problem)) {
        VLOG_WARN("%s", found);
    }
    free(problem);
    problem = found;
    return problem;
}
