/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/tls-versions.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#ifdef HAVE_OPENSSL
#include <openssl/ssl.h>
#endif

#include "openvswitch/vlog.h"
#include "stream-ssl.h"
#include "util.h"

#ifdef HAVE_OPENSSL
VLOG_DEFINE_THIS_MODULE(pvrdma_tls);

#define ANY_LATER INT_MAX       /* The end of a range such as "TLSv1.2+". */

/* The context of all of Open vSwitch's TLS streams; NULL if OpenSSL failed. */
static SSL_CTX *context;

static void
note_context(void *new_context, void *data OVS_UNUSED,
             CRYPTO_EX_DATA *all_data OVS_UNUSED, int index OVS_UNUSED,
             long number OVS_UNUSED, void *aux OVS_UNUSED)
{
    context = new_context;
}

void
tls_versions_init(void)
{
    /* Open vSwitch keeps its context private and creates it on first use.
     * OpenSSL reports each new context to the owners of extra data. */
    int index = SSL_CTX_get_ex_new_index(0, NULL, note_context, NULL, NULL);

    stream_ssl_set_protocols(NULL);
    CRYPTO_free_ex_index(CRYPTO_EX_INDEX_SSL_CTX, index);
    if (!context) {
        return;
    }
    if (SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) {
        SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    }
    /* Sessions are never resumed, so TLS 1.3 need not send tickets. */
    SSL_CTX_set_num_tickets(context, 0);
}

/* Returns Open vSwitch's context, with the agent's keys, or NULL. */
SSL_CTX *
tls_versions_get_context(void)
{
    return context;
}

/* Returns the version that the 'length' bytes at 'name' name, or 0. */
static int
version_from_name(const char *name, size_t length)
{
    static const struct {
        const char *name;
        int version;
    } versions[] = {
        { "TLSv1", TLS1_VERSION },
        { "TLSv1.1", TLS1_1_VERSION },
        { "TLSv1.2", TLS1_2_VERSION },
        { "TLSv1.3", TLS1_3_VERSION },
    };

    for (size_t i = 0; i < ARRAY_SIZE(versions); i++) {
        if (strlen(versions[i].name) == length
            && !strncasecmp(versions[i].name, name, length)) {
            return versions[i].version;
        }
    }
    return 0;
}

/* Widens the range from '*minp' to '*maxp' by 'word', which is "A", "A+" or
 * "A-B".  Returns false if it is none of these. */
static bool
add_word(const char *word, int *minp, int *maxp)
{
    size_t length = strcspn(word, "+-");
    const char *rest = word + length;
    int first = version_from_name(word, length);
    int last = (!*rest ? first
                : !strcmp(rest, "+") ? ANY_LATER
                : *rest == '-' ? version_from_name(rest + 1, strlen(rest + 1))
                : 0);

    *minp = MIN(*minp, MIN(first, last));
    *maxp = MAX(*maxp, MAX(first, last));
    return first && last;
}

/* Applies 'protocols', in the syntax of Open vSwitch 3.5.  Returns NULL, or an
 * error message for the caller to free. */
char *
tls_versions_set(const char *protocols)
{
    char *words = xstrdup(protocols);
    char *position = NULL;
    int min = ANY_LATER, max = 0;
    bool valid = true;

    for (char *word = strtok_r(words, " ,\t", &position); word && valid;
         word = strtok_r(NULL, " ,\t", &position)) {
        valid = add_word(word, &min, &max);
    }
    free(words);

    if (!valid || max < TLS1_2_VERSION) {
        return xasprintf("--ssl-protocols: \"%s\" %s; give TLSv1.2, TLSv1.3 "
                         "or TLSv1.2+", protocols,
                         (valid ? "has no version from TLS 1.2 on"
                          : "is not a list or range of TLS versions"));
    }
    if (min < TLS1_2_VERSION) {
        VLOG_WARN("--ssl-protocols: \"%s\" has versions before TLS 1.2, which "
                  "stay off; remove them", protocols);
        min = TLS1_2_VERSION;
    }
    if (!context || !SSL_CTX_set_min_proto_version(context, min)
        || !SSL_CTX_set_max_proto_version(context,
                                          max == ANY_LATER ? 0 : max)) {
        return xasprintf("--ssl-protocols: OpenSSL refuses \"%s\"; check its "
                         "configuration", protocols);
    }
    return NULL;
}
#else
void
tls_versions_init(void)
{
}

struct ssl_ctx_st *
tls_versions_get_context(void)
{
    return NULL;
}

char *
tls_versions_set(const char *protocols OVS_UNUSED)
{
    return xstrdup("--ssl-protocols: Open vSwitch was built without OpenSSL; "
                   "leave the option out");
}
#endif
