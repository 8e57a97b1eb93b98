/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/host-config.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/host-keys.h"
#include "common/value.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "util.h"
#include "vswitch-idl.h"

static char *
get_hostname(void)
{
    char name[HOST_NAME_MAX + 1];

    if (gethostname(name, sizeof name)) {
        return xstrdup("localhost");
    }
    name[sizeof name - 1] = '\0';
    return xstrdup(name);
}

/* Unless 'must', which it takes over, is NULL, adds to the problems that the
 * value of 'key' is wrong, with the 'result'.  Returns true if it is right. */
static bool
check(struct host_config *hc, const struct smap *ids, const char *key,
      char *must, const char *result)
{
    char *old = hc->problem;

    if (!must) {
        return true;
    }
    hc->problem = xasprintf("%s%sexternal_ids:%s %s, not \"%s\": %s",
                            old ? old : "", old ? ".  " : "", key, must,
                            smap_get_def(ids, key, ""), result);
    free(old);
    free(must);
    return false;
}

static void
parse_encap(struct host_config *hc, const struct smap *ids)
{
    const char *ip = smap_get(ids, "pvrdma-encap-ip");
    const char *port = smap_get(ids, "pvrdma-encap-port");

    hc->encap_port = HOST_CONFIG_DATA_PORT;
    if (port) {
        check(hc, ids, "pvrdma-encap-port",
              value_parse_tcp_port(port, UINT16_MAX - 1, &hc->encap_port),
              "using " OVS_STRINGIZE(HOST_CONFIG_DATA_PORT));
    }
    if (ip && check(hc, ids, "pvrdma-encap-ip",
                    value_parse_ip(ip, &hc->encap_ip),
                    "other hosts cannot reach this one")) {
        char clean[INET6_ADDRSTRLEN];

        value_format_ip(&hc->encap_ip, clean);
        hc->has_encap = true;
        hc->encap_ip_string = xstrdup(clean);
    }
}

/* A mistake turns direct streams off, since the setting may have meant to. */
static void
parse_streams(struct host_config *hc, const struct smap *ids)
{
    const char *choice = smap_get_def(ids, "pvrdma-direct-streams", "auto");
    const char *ports = smap_get_def(ids, "pvrdma-stream-ports",
                                     HOST_CONFIG_STREAM_PORTS);

    if (!check(hc, ids, "pvrdma-direct-streams",
               setting_parse_choice(choice, &hc->direct_streams),
               "using false")
        || !check(hc, ids, "pvrdma-stream-ports",
                  setting_parse_port_range(ports, &hc->first_stream_port,
                                           &hc->last_stream_port),
                  "streams are relayed")) {
        hc->direct_streams = SETTING_FALSE;
    }
}

/* Takes the list of remotes without blanks around them, and with their methods
 * in lower case.  An empty list is the same as none. */
static void
parse_remote(struct host_config *hc, const struct smap *ids,
             const char *default_remote)
{
    static const char *const methods[] = { "tcp:", "ssl:", "unix:", "cid:",
                                           "ptcp:", "pssl:", "punix:" };
    char *copy = xstrdup(smap_get_def(ids, "pvrdma-remote", ""));
    struct ds clean = DS_EMPTY_INITIALIZER;
    bool all_known = true;
    char *save = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        bool known = false;

        for (size_t i = 0; i < ARRAY_SIZE(methods); i++) {
            if (!strncasecmp(s, methods[i], strlen(methods[i]))) {
                memcpy(s, methods[i], strlen(methods[i]));
                known = true;
            }
        }
        all_known = all_known && known;
        ds_put_format(&clean, "%s%s", clean.length ? "," : "", s);
    }
    free(copy);
    if (!all_known) {
        check(hc, ids, "pvrdma-remote",
              xstrdup("must list remotes such as ssl:10.0.0.1:6647"),
              "one without its method cannot be reached");
    }
    hc->has_remote = clean.length;
    hc->remote = clean.length ? ds_steal_cstr(&clean)
                              : xstrdup(default_remote);
}

/* Sees to it that the name is not too long for tickets (ticket.h): after
 * a restart other hosts' agents would not know this one again. */
static void
limit_name(struct host_config *hc)
{
    size_t n = HOST_CONFIG_NAME_MAX;

    if (strlen(hc->name) <= n) {
        return;
    }
    while (n && (hc->name[n] & 0xc0) == 0x80) {
        n--;                    /* No half characters: it has to be UTF-8. */
    }
    hc->name[n] = '\0';
    if (!hc->problem) {
        hc->problem = xasprintf("external_ids:system-id must have at most %d "
                                "bytes; using \"%s\"", HOST_CONFIG_NAME_MAX,
                                hc->name);
    }
}

static bool
take_keys(struct host_config *hc, const char *key, const char *cert,
          const char *ca)
{
    if (!key[0] || !cert[0] || !ca[0]) {
        return false;
    }
    hc->private_key = xstrdup(key);
    hc->certificate = xstrdup(cert);
    hc->ca_cert = xstrdup(ca);
    return true;
}

static void
parse_keys(struct host_config *hc, const struct smap *ids,
           const struct ovsrec_ssl *ssl)
{
    static const char *const names[] = {
        HOST_KEYS_PRIVATE_KEY, HOST_KEYS_CERTIFICATE, HOST_KEYS_CA_CERT,
    };
    const char *files[ARRAY_SIZE(names)];
    bool has_any = false;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        files[i] = smap_get_def(ids, names[i], "");
        has_any = has_any || files[i][0];
    }
    for (size_t i = 0; has_any && i < ARRAY_SIZE(names); i++) {
        check(hc, ids, names[i], setting_check_key_file(files[i]),
              files[i][0] ? "the file may not be found"
              : "the three files of the keys count only together");
    }
    if (!take_keys(hc, files[0], files[1], files[2]) && ssl) {
        take_keys(hc, ssl->private_key, ssl->certificate, ssl->ca_cert);
    }
}

/* Fills '*hc' from 'row', which may be NULL as long as there is none.
 * 'default_remote' is the server of the Open_vSwitch database. */
void
host_config_init(struct host_config *hc,
                 const struct ovsrec_open_vswitch *row,
                 const char *default_remote)
{
    static const struct smap none = SMAP_INITIALIZER(&none);
    const struct smap *ids = row ? &row->external_ids : &none;
    const struct ovsrec_ssl *ssl = row ? row->ssl : NULL;
    const char *name = smap_get(ids, "system-id");
    const char *hostname = smap_get(ids, "hostname");

    *hc = (struct host_config) { .problem = NULL };
    hc->hostname = hostname ? xstrdup(hostname) : get_hostname();
    hc->name = xstrdup(name && name[0] ? name : hc->hostname);
    parse_remote(hc, ids, default_remote);
    check(hc, ids, "pvrdma-monitor-all",
          value_parse_bool(smap_get_def(ids, "pvrdma-monitor-all", "false"),
                           &hc->monitor_all), "using false");
    parse_encap(hc, ids);
    parse_streams(hc, ids);
    limit_name(hc);
    parse_keys(hc, ids, ssl);
}

void
host_config_uninit(struct host_config *hc)
{
    free(hc->name);
    free(hc->hostname);
    free(hc->remote);
    free(hc->encap_ip_string);
    free(hc->problem);
    free(hc->private_key);
    free(hc->certificate);
    free(hc->ca_cert);
    *hc = (struct host_config) { .name = NULL };
}

/* Has "pvrdma-ctl init-local" given this host a Pvrdma database? */
bool
host_config_has_own_database(void)
{
    char *file = xasprintf("%s/pvrdma.db", ovs_dbdir());
    bool exists = !access(file, F_OK);

    free(file);
    return exists;
}

bool
host_config_equal(const struct host_config *a, const struct host_config *b)
{
    return nullable_string_is_equal(a->name, b->name)
           && nullable_string_is_equal(a->hostname, b->hostname)
           && nullable_string_is_equal(a->remote, b->remote)
           && nullable_string_is_equal(a->encap_ip_string,
                                       b->encap_ip_string)
           && nullable_string_is_equal(a->problem, b->problem)
           && nullable_string_is_equal(a->private_key, b->private_key)
           && nullable_string_is_equal(a->certificate, b->certificate)
           && nullable_string_is_equal(a->ca_cert, b->ca_cert)
           && a->has_remote == b->has_remote
           && a->encap_port == b->encap_port
           && a->direct_streams == b->direct_streams
           && a->first_stream_port == b->first_stream_port
           && a->last_stream_port == b->last_stream_port
           && a->monitor_all == b->monitor_all;
}
