/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/certificate.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef HAVE_OPENSSL
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#endif

#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_certificate);

#define REFUSED "so other hosts and the cluster database refuse this host"

static char *problem;

#ifdef HAVE_OPENSSL
/* Returns what is wrong with 'cert', from 'file', malloc()ed, or NULL. */
static char *
examine(const X509 *cert, const char *file, const char *host_name)
{
    char name[256] = "";

    X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName,
                              name, sizeof name);

    /* ovs-pki appends an id, which Open vSwitch ignores. */
    char *id = strstr(name, " id:");
    if (id) {
        *id = '\0';
    }
    if (strcmp(name, host_name) != 0) {
        return xasprintf("the certificate %s is for \"%s\", but "
                         "external_ids:system-id is \"%s\", " REFUSED ": set "
                         "system-id to the certificate's name, or issue one "
                         "with the CN \"%s\"", file, name, host_name,
                         host_name);
    }
    if (X509_cmp_current_time(X509_get0_notAfter(cert)) < 0) {
        return xasprintf("the certificate %s has expired, " REFUSED ": issue "
                         "a new one, or correct the clock", file);
    }
    return NULL;
}

static char *
find_problem(const char *file, const char *host_name)
{
    FILE *stream = fopen(file, "re");

    if (!stream) {
        return xasprintf("the certificate %s cannot be read (%s), " REFUSED
                         ": see \"ovs-vsctl get-ssl\"", file,
                         ovs_strerror(errno));
    }

    X509 *cert = PEM_read_X509(stream, NULL, NULL, NULL);
    char *found = (cert ? examine(cert, file, host_name)
                   : xasprintf("%s has no certificate in PEM format: see "
                               "\"ovs-vsctl get-ssl\"", file));
    X509_free(cert);
    ERR_clear_error();
    fclose(stream);
    return found;
}
#else
static char *
find_problem(const char *file, const char *host_name OVS_UNUSED)
{
    return xasprintf("the certificate %s cannot be used: build Open vSwitch "
                     "with OpenSSL", file);
}
#endif

/* Checks that 'file', unless it is NULL, identifies the host 'host_name'. */
void
certificate_check(const char *file, const char *host_name)
{
    char *found = file ? find_problem(file, host_name) : NULL;

    if (found && !nullable_string_is_equal(found, problem)) {
        VLOG_WARN("%s", found);
    }
    free(problem);
    problem = found;
}

/* Returns a sentence about the certificate, or NULL. */
const char *
certificate_get_problem(void)
{
    return problem;
}
