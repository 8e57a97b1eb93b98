/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/common-name.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#ifdef HAVE_OPENSSL
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#endif

#include "util.h"

#ifdef HAVE_OPENSSL
static char *
get_name(const X509 *cert)
{
    X509_NAME *subject = X509_get_subject_name(cert);
    int i = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);

    if (i < 0) {
        return xstrdup("");
    }

    const ASN1_STRING *data = X509_NAME_ENTRY_get_data(
        X509_NAME_get_entry(subject, i));
    char *name = xmemdup0((const char *) ASN1_STRING_get0_data(data),
                          ASN1_STRING_length(data));
    char *id = strstr(name, " id:");

    if (id) {
        *id = '\0';
    }
    return name;
}
#endif

/* Stores the malloc()ed name of the first certificate in 'file' into '*namep',
 * or "" if it has none.  Returns 0, or stores NULL and returns a positive
 * errno: EBADMSG if the file has no certificate in PEM format, and ENOSYS if
 * Open vSwitch was built without OpenSSL. */
int
common_name_read([[maybe_unused]] const char *file, char **namep)
{
    *namep = NULL;
#ifdef HAVE_OPENSSL
    FILE *stream = fopen(file, "re");
    if (!stream) {
        return errno;
    }

    char no_passphrase[] = "";  /* Keeps OpenSSL from prompting. */
    X509 *cert = PEM_read_X509(stream, NULL, NULL, no_passphrase);
    if (cert) {
        *namep = get_name(cert);
    }
    X509_free(cert);
    ERR_clear_error();
    fclose(stream);
    return *namep ? 0 : EBADMSG;
#else
    return ENOSYS;
#endif
}
