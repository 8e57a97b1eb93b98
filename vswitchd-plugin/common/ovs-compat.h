/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_OVS_COMPAT_H
#define COMMON_OVS_COMPAT_H 1

/* One interface to Open vSwitch 3.1 through 4.0.
 * ==============================================
 *
 * Open vSwitch keeps no stable interface to its library.  This header hides
 * the differences, by the checks in vswitchd-plugin/configure.m4; no other
 * file tests for a version.  build-aux/check-style rejects the left column.
 *
 *     Instead of                    Use                          Changed in
 *     ----------------------------  ---------------------------  ----------
 *     json_array(a)->n              json_array_size(a)           3.6
 *     json_array(a)->elems[i]       json_array_at(a, i)          3.6
 *     json->string                  json_string(json)            3.6
 *     ignore(x)                     ovs_ignore(x)                3.7
 *     daemonize_start()             compat_daemonize_start()     3.2
 *     unixctl_client_transact()     compat_unixctl_transact()    3.4
 *     unixctl_command_register()    appctl_register()            3.4
 *     unixctl_command_reply()       appctl_reply()               3.4
 *     service_start(), ...          nothing: they serve Windows  4.0
 *
 * The two appctl functions are in common/appctl.h.
 *
 * Place: any file that is compiled against Open vSwitch, after <config.h>. */

#include <config.h>

#include <stddef.h>

#include "daemon.h"
#include "openvswitch/json.h"
#include "ovs-features.h"
#include "unixctl.h"
#include "util.h"

#ifndef HAVE_OVS_JSON_ARRAY_AT
static inline size_t
json_array_size(const struct json *array)
{
    return json_array(array)->n;
}

/* Returns the element 'index' of 'array', or NULL if it has none. */
static inline const struct json *
json_array_at(const struct json *array, size_t index)
{
    return (index < json_array_size(array) ? json_array(array)->elems[index]
            : NULL);
}
#endif

#ifndef HAVE_OVS_IGNORE
#define ovs_ignore ignore
#endif

/* Starts a daemon that needs neither the datapath nor hardware ports. */
static inline void
compat_daemonize_start(void)
{
#ifdef HAVE_OVS_DAEMONIZE_START_2
    daemonize_start(false, false);
#else
    daemonize_start(false);
#endif
}

#ifdef HAVE_OVS_UNIXCTL_JSON
/* Returns true if the client is "ovs-appctl --format=json". */
static inline bool
compat_unixctl_wants_json(struct unixctl_conn *conn)
{
    return unixctl_command_get_output_format(conn) == UNIXCTL_OUTPUT_FMT_JSON;
}

/* Replies with 'json', which it takes, to a client that wants JSON. */
static inline void
compat_unixctl_reply_json(struct unixctl_conn *conn, struct json *json)
{
    unixctl_command_reply_json(conn, json);
}

/* Destroys 'json' and returns its text, malloc()ed; NULL for NULL. */
static inline char *
compat_json_to_text(struct json *json)
{
    char *text = (!json ? NULL
                  : json->type == JSON_STRING ? xstrdup(json_string(json))
                  : json_to_string(json, JSSF_SORT));

    json_destroy(json);
    return text;
}

/* Runs 'command' on a server.  Returns a positive errno value; or 0, with the
 * text of the reply in '*resultp' or of the refusal in '*errorp', for the
 * caller to free. */
static inline int
compat_unixctl_transact(struct jsonrpc *client, const char *command, int argc,
                        char *argv[], char **resultp, char **errorp)
{
    struct json *result = NULL, *refusal = NULL;
    int error = unixctl_client_transact(client, command, argc, argv, &result,
                                        &refusal);

    *resultp = compat_json_to_text(result);
    *errorp = compat_json_to_text(refusal);
    return error;
}
#else
static inline bool
compat_unixctl_wants_json(struct unixctl_conn *conn OVS_UNUSED)
{
    return false;
}

static inline void
compat_unixctl_reply_json(struct unixctl_conn *conn OVS_UNUSED,
                          struct json *json OVS_UNUSED)
{
    OVS_NOT_REACHED();
}

#define compat_unixctl_transact unixctl_client_transact
#endif

#endif /* common/ovs-compat.h */
