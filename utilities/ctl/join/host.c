/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* This host's Open_vSwitch database and agent, for "host-join" and
 * "host-leave". */

#include <config.h>

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/definition.h"
#include "common/host-keys.h"
#include "common/ovs-compat.h"
#include "common/value.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/join/join-private.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "timeval.h"
#include "util.h"

enum { ROOT, KEYS, BRIDGES, PORTS, CONTROLLERS, MANAGERS };

static const char config_query[] =
    "[\"Open_vSwitch\""
    JOIN_SELECT("Open_vSwitch", "\"external_ids\"")
    JOIN_SELECT("SSL", "\"private_key\",\"certificate\",\"ca_cert\","
                "\"external_ids\"")
    JOIN_SELECT("Bridge", "\"_uuid\",\"name\",\"ports\",\"external_ids\"")
    JOIN_SELECT("Port", "\"_uuid\",\"name\",\"external_ids\"")
    JOIN_SELECT("Controller", "\"target\"")
    JOIN_SELECT("Manager", "\"target\"")
    "]";

#define ON_ROOT(OP) \
    ",{\"op\":\"" OP "\",\"table\":\"Open_vSwitch\",\"where\":[],"

/* --- Rows in JSON --- */

static const char *
as_string(const struct json *json)
{
    return json && json->type == JSON_STRING ? json_string(json) : "";
}

/* Returns the UUID of 'row', or "". */
const char *
join_get_uuid(const struct json *row)
{
    return as_string(probe_get_element(probe_get(row, "_uuid", JSON_ARRAY),
                                       1));
}

/* Returns the member 'i' of the set or map in 'column' of 'row', or NULL. */
const struct json *
join_get_member(const struct json *row, const char *column, size_t i)
{
    const struct json *array = probe_get(row, column, JSON_ARRAY);
    const struct json *members = probe_get_element(array, 1);

    if (members && members->type == JSON_ARRAY) {
        return probe_get_element(members, i);
    }
    /* A set of one is written as its member. */
    return i ? NULL : array ? array : probe_get(row, column, JSON_STRING);
}

/* Returns the value of 'key' in the map 'column' of 'row', or NULL. */
const char *
join_get_key(const struct json *row, const char *column, const char *key)
{
    const struct json *pair;

    for (size_t i = 0; (pair = join_get_member(row, column, i)); i++) {
        if (!strcmp(as_string(probe_get_element(pair, 0)), key)) {
            return as_string(probe_get_element(pair, 1));
        }
    }
    return NULL;
}

/* --- Reading --- */

static char *
transact(struct probe *probe, const char *params)
{
    char *target = xasprintf("unix:%s/db.sock", ovs_rundir());
    const struct json *result;
    char *error = NULL;

    probe_start(probe, target, "transact", params);
    probe_run(probe, 1, join_get_timeout_ms());
    if (probe->error) {
        error = xasprintf("%s: %s; %s", target, probe_strerror(probe),
                          probe->error == EACCES ? "run this command as root"
                          : "start Open vSwitch, or set OVS_RUNDIR");
    }
    for (size_t i = 0;
         !error && (result = probe_get_element(probe->result, i)); i++) {
        if (probe_get_string(result, "error")[0]) {
            error = xasprintf("%s: %s (%s); see the log of ovsdb-server",
                              target, probe_get_string(result, "error"),
                              probe_get_string(result, "details"));
        }
    }
    free(target);
    return error;
}

static void
ask_agent(struct probe *probe, bool for_health)
{
    probe_start_appctl(probe, "ovs-pvrdmad",
                       for_health ? "pvrdma/health" : "pvrdma/show",
                       for_health ? "[]" : "[\"--format=json\"]");
    probe_run(probe, 1, join_get_timeout_ms());
    probe_parse_text(probe, for_health ? JSON_OBJECT : JSON_ARRAY);
}

/* Initializes the zeroed 'host'.  Ends the program if ovsdb-server does not
 * answer. */
void
join_host_read(struct join_host *host)
{
    char *error = transact(&host->config, config_query);
    const struct json *root
        = probe_get_element(probe_get_rows(&host->config, ROOT), 0);
    const struct json *pair;

    if (error) {
        ctl_fatal("%s", error);
    } else if (!root) {
        ctl_fatal("the Open_vSwitch database is empty; run \"ovs-vsctl "
                  "init\"");
    }
    smap_init(&host->ids);
    for (size_t i = 0; (pair = join_get_member(root, "external_ids", i));
         i++) {
        smap_add(&host->ids, as_string(probe_get_element(pair, 0)),
                 as_string(probe_get_element(pair, 1)));
    }
    sset_from_delimited_string(&host->added,
                               smap_get_def(&host->ids, JOIN_ADDED, ""), " ");
    host->ssl = probe_get_element(probe_get_rows(&host->config, KEYS), 0);
    host->has_own_keys = doctor_find_keys(root, host->ssl, &host->keys);

    /* An agent that has just started has no instance yet. */
    long long int deadline = time_msec() + join_get_timeout_ms();
    do {
        probe_uninit(&host->health);
        ask_agent(&host->health, true);
        host->instance = probe_get_string(host->health.result, "instance");
    } while (probe_get(host->health.result, "instance", JSON_STRING)
             && !host->instance[0] && join_pause(deadline));
}

/* Returns why the agent cannot take part, or NULL. */
char *
join_host_check_agent(const struct join_host *host)
{
    int error = host->health.error;

    if (probe_get(host->health.result, "instance", JSON_STRING)) {
        return NULL;
    } else if (!error || host->health.refusal) {
        return xstrdup("ovs-pvrdmad is older than pvrdma-ctl; restart it "
                       "(systemctl restart ovs-pvrdmad)");
    } else if (error == ENOENT || error == ECONNREFUSED || error == ESRCH) {
        return xstrdup("ovs-pvrdmad does not run; start it (systemctl start "
                       "ovs-pvrdmad)");
    }
    return xasprintf("ovs-pvrdmad: %s; %s", probe_strerror(&host->health),
                     error == EACCES ? "run this command as root"
                     : "read its log, and restart it if it hangs");
}

/* Returns the name that the agent uses, malloc()ed. */
char *
join_host_get_name(const struct join_host *host)
{
    const char *name = smap_get_def(&host->ids, JOIN_NAME, "");
    char hostname[HOST_NAME_MAX + 1] = "";

    gethostname(hostname, sizeof hostname - 1);
    return xstrdup(name[0] ? name
                   : smap_get_def(&host->ids, "hostname", hostname));
}

/* Returns the host's pvrdma-remote, or "" outside a cluster. */
const char *
join_host_get_remote(const struct join_host *host)
{
    const char *remote = smap_get_def(&host->ids, JOIN_REMOTE, "");

    return remote + strspn(remote, VALUE_SEPARATORS);
}

/* Returns the path, malloc()ed, of the file from which ovs-ctl(8) sets the
 * system-id at each start. */
char *
join_host_get_name_file(void)
{
    return xasprintf("%s/openvswitch/system-id.conf", ovs_sysconfdir());
}

/* Returns the name in that file, malloc()ed, or "". */
char *
join_host_read_name_file(void)
{
    char *path = join_host_get_name_file();
    FILE *file = fopen(path, "re");
    char line[256] = "";

    if (file) {
        if (!fgets(line, sizeof line, file)) {
            line[0] = '\0';
        }
        fclose(file);
    }
    free(path);
    return value_trim(line);
}

bool
join_host_has_ovn(const struct join_host *host)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, &host->ids) {
        if (!strncmp(node->key, "ovn-remote", strlen("ovn-remote"))) {
            return true;
        }
    }
    return false;
}

/* May OVN, a controller or a manager use the keys in table SSL? */
bool
join_host_shares_keys(const struct join_host *host)
{
    for (int table = CONTROLLERS; table <= MANAGERS; table++) {
        const struct json *rows = probe_get_rows(&host->config, table), *row;

        for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
            if (strstr(probe_get_string(row, "target"), "ssl:")) {
                return true;
            }
        }
    }
    return join_host_has_ovn(host);
}

/* Adds the ports that a program or a VM has open to 'ports'. */
void
join_host_list_used_ports(struct sset *ports)
{
    const struct json *item;
    struct probe show;

    ask_agent(&show, false);
    for (size_t i = 0; (item = probe_get_element(show.result, i)); i++) {
        if (probe_get_element(probe_get(item, "sessions", JSON_ARRAY), 0)) {
            sset_add(ports, probe_get_string(item, "port"));
        }
    }
    probe_uninit(&show);
}

/* Returns the first problem that the agent reports, malloc()ed, or NULL. */
char *
join_host_get_problem(void)
{
    const struct json *item;
    char *problem = NULL;
    struct probe show;

    ask_agent(&show, false);
    for (size_t i = 0; !problem && (item = probe_get_element(show.result, i));
         i++) {
        if (probe_get_string(item, "problem")[0]) {
            problem = xstrdup(probe_get_string(item, "problem"));
        }
    }
    probe_uninit(&show);
    return problem;
}

/* Is the agent connected to 'remote'?  With "", has it left its cluster? */
bool
join_host_follows(const char *remote)
{
    struct probe health;

    ask_agent(&health, true);

    bool follows = (health.result
                    && !strcmp(probe_get_string(health.result, "remote"),
                               remote)
                    && (!remote[0]
                        || probe_get(health.result, "database_connected",
                                     JSON_TRUE)));
    probe_uninit(&health);
    return follows;
}

/* Waits until the agent has left its cluster, and so writes no more rows. */
char *
join_host_await_alone(void)
{
    long long int deadline = time_msec() + join_get_timeout_ms();

    while (!join_host_follows("")) {
        if (!join_pause(deadline)) {
            return xstrdup("ovs-pvrdmad has not acted on the change; restart "
                           "it (systemctl restart ovs-pvrdmad)");
        }
    }
    return NULL;
}

/* --- Settings --- */

static char *
commit(struct ds *params)
{
    struct probe probe;

    ds_put_char(params, ']');

    char *error = transact(&probe, ds_cstr(params));
    probe_uninit(&probe);
    return error;
}

/* Makes the host's JOIN_* and HOST_KEYS_* settings those in 'ids'.  With
 * 'clears_ssl', the same transaction empties table SSL. */
char *
join_host_store(const struct smap *ids, bool clears_ssl)
{
    static const char *const names[] = {
        JOIN_NAME, JOIN_REMOTE, JOIN_IP, JOIN_ADDED,
        HOST_KEYS_PRIVATE_KEY, HOST_KEYS_CERTIFICATE, HOST_KEYS_CA_CERT,
    };
    struct ds ds = DS_EMPTY_INITIALIZER;

    ds_put_cstr(&ds, "[\"Open_vSwitch\"");
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        const char *value = smap_get(ids, names[i]);

        ds_put_format(&ds, ON_ROOT("mutate") "\"mutations\":"
                      "[[\"external_ids\",\"delete\",\"%s\"]", names[i]);
        if (value) {
            ds_put_format(&ds, ",[\"external_ids\",\"insert\",[\"map\","
                          "[[\"%s\",", names[i]);
            json_string_escape(value, &ds);
            ds_put_cstr(&ds, "]]]]");
        }
        ds_put_cstr(&ds, "]}");
    }
    if (clears_ssl) {
        ds_put_cstr(&ds, ON_ROOT("update") "\"row\":{\"ssl\":[\"set\",[]]}}");
    }

    char *error = commit(&ds);
    ds_destroy(&ds);
    return error;
}

/* --- Rows that the agent made from definitions --- */

/* Returns the id of this host's own Pvrdma database, malloc()ed, or "". */
static char *
get_own_database(void)
{
    struct probe probe;

    free(transact(&probe, "[\"Pvrdma\"" JOIN_SELECT("Global", "\"_uuid\"")
                  "]"));

    char *id = xstrdup(join_get_uuid(
        probe_get_element(probe_get_rows(&probe, 0), 0)));
    probe_uninit(&probe);
    return id;
}

/* Returns the id of the database that defined 'row', or NULL. */
static const char *
get_definer(const struct json *row)
{
    const char *mark = join_get_key(row, "external_ids", DEFINITION_MARK);
    const char *slash = mark ? strrchr(mark, '/') : NULL;

    return slash ? slash + 1 : NULL;
}

/* Adds the ports that this host's own Pvrdma database defines to 'ports'. */
void
join_host_list_own_ports(const struct join_host *host, struct sset *ports)
{
    const struct json *rows = probe_get_rows(&host->config, PORTS), *row;
    char *own = get_own_database();

    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        if (nullable_string_is_equal(get_definer(row), own)) {
            sset_add(ports, probe_get_string(row, "name"));
        }
    }
    free(own);
}

static bool
is_defined_by(const struct json *row, const char *id, const char *own)
{
    const char *definer = get_definer(row);

    return definer && (id ? !strcmp(definer, id) : strcmp(definer, own) != 0);
}

/* Does 'bridge' have a port in 'kept', by UUID, other than its local one? */
static bool
keeps_ports(const struct json *bridge, const struct smap *kept)
{
    const struct json *port;

    for (size_t i = 0; (port = join_get_member(bridge, "ports", i)); i++) {
        const char *name = smap_get(kept,
                                    as_string(probe_get_element(port, 1)));

        if (name && strcmp(name, probe_get_string(bridge, "name")) != 0) {
            return true;
        }
    }
    return false;
}

/* Removes the ports that the database with 'id' defined, and its bridges that
 * have no other ports.  A null 'id' stands for any but the host's own. */
char *
join_host_remove_defined(const char *id)
{
    struct smap kept = SMAP_INITIALIZER(&kept);
    struct ds ds = DS_EMPTY_INITIALIZER;
    const struct json *rows, *row;
    struct probe config;
    char *error = transact(&config, config_query);
    char *own = get_own_database();

    ds_put_cstr(&ds, "[\"Open_vSwitch\"");
    rows = probe_get_rows(&config, PORTS);
    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        if (is_defined_by(row, id, own)) {
            ds_put_format(&ds, ",{\"op\":\"mutate\",\"table\":\"Bridge\","
                          "\"where\":[],\"mutations\":[[\"ports\",\"delete\","
                          "[\"uuid\",\"%s\"]]]}", join_get_uuid(row));
        } else {
            smap_add(&kept, join_get_uuid(row), probe_get_string(row, "name"));
        }
    }
    rows = probe_get_rows(&config, BRIDGES);
    for (size_t i = 0; (row = probe_get_element(rows, i)); i++) {
        if (is_defined_by(row, id, own) && !keeps_ports(row, &kept)) {
            ds_put_format(&ds, ON_ROOT("mutate") "\"mutations\":[[\"bridges\","
                          "\"delete\",[\"uuid\",\"%s\"]]]}",
                          join_get_uuid(row));
        }
    }
    error = error ? error : commit(&ds);
    ds_destroy(&ds);
    smap_destroy(&kept);
    probe_uninit(&config);
    free(own);
    return error;
}
