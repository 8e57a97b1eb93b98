/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/health.h"

#include <dirent.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/config/installed-qemu.h"
#include "agent/peer/sources.h"
#include "agent/port/port.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/report/gateway-report.h"
#include "agent/report/report-private.h"
#include "agent/uplink/taps.h"
#include "agent/uplink/uplinks.h"
#include "common/appctl.h"
#include "timeval.h"

static void
put_descriptors(struct json *json)
{
    DIR *dir = opendir("/proc/self/fd");
    struct rlimit limit;
    uint64_t n = 0;

    if (dir) {
        for (const struct dirent *entry; (entry = readdir(dir));) {
            n += entry->d_name[0] != '.';
        }
        closedir(dir);
    }
    if (!getrlimit(RLIMIT_NOFILE, &limit)) {
        put_int(json, "fds", n);
        put_int(json, "max_fds", limit.rlim_cur);
    }
}

static struct json *
hosts_to_json(void)
{
    struct json *array = json_array_create_empty();
    const struct remote_host *host;

    REMOTE_HOST_FOR_EACH (host) {
        struct json *json = json_object_create();

        json_object_put_string(json, "name", host->name);
        json_object_put_string(json, "encap_ip", host->encap_ip);
        json_object_put(json, "drained", json_boolean_create(host->drained));
        put_int(json, "encap_port", host->data_port);
        json_object_put(json, "fixed_source", json_boolean_create(
            sources_is_fixed(host->encap_ip, host->data_port)));
        json_array_add(array, json);
    }
    return array;
}

/* Adds what 'port' lacks to reach native endpoints, or "". */
static void
put_native(struct json *native, const struct port *port)
{
    struct path_decision d;

    json_object_put_string(native, port->name,
                           path_check_native(&port->path, &d) ? "" : d.reason);
}

/* Adds the RAM of the VM of 'port', if the uplink carries the VM's traffic and
 * max-pinned does not cover that. */
static void
put_copying(struct json *copying, const struct port *port)
{
    const struct session *s = NULL;

    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->ram_size > port->options.max_pinned) {
            put_int(copying, port->name, s->ram_size);
        }
    }
}

static void
put_qemu(struct json *json)
{
    struct json *stuck = json_object_create();
    const struct port *port = NULL;
    size_t n_migratable = 0;

    REGISTRY_FOR_EACH_PORT (port) {
        n_migratable += port->mobility.turn.number != 0;
        if (port->stuck.shown) {
            json_object_put_string(stuck, port->name, port->stuck.shown);
        }
    }
    put_int(json, "migratable_ports", n_migratable);
    json_object_put(json, "qemu_blocks",
                    json_boolean_create(installed_qemu_blocks()));
    json_object_put(json, "stuck_vms", stuck);
}

static void
run_health(struct unixctl_conn *conn, int argc OVS_UNUSED,
           const char *argv[] OVS_UNUSED, void *aux OVS_UNUSED)
{
    struct json *json = json_object_create();
    struct json *native = json_object_create();
    struct json *pinning = json_object_create();
    struct json *copying = json_object_create();
    struct json *admitted = json_object_create();
    struct json *arrays = json_object_create();
    struct json *sources = json_object_create();
    struct json *defined = json_object_create();
    const struct port *port;

    REGISTRY_FOR_EACH_PORT (port) {
        json_object_put(defined, port->name,
                        json_boolean_create(port->defined));
        if (port->path.native_ids || port->n_vms) {
            json_object_put(admitted, port->name, json_boolean_create(
                path_admits_natives(registry_get_view(), &port->path)));
        }
        if (port->path.for_vm && !port->path.native_ids) {
            gateway_report_arrays(port, arrays, sources);
        }
        if ((port->path.native_ids
             || (port->path.roce_uplink && !port->path.no_roce))
            && port->path.up) {
            put_native(native, port);
        }
        if (port_is_trusted_with_hca(port)
            && uplinks_get_active(port->bridge)) {
            put_copying(copying, port);
            json_object_put(pinning, port->name, json_boolean_create(true));
        }
    }
    json_object_put_string(json, "version", PVRDMA_AGENT_VERSION);
    put_int(json, "clock", time_wall_msec());
    json_object_put(json, "database_connected",
                    json_boolean_create(cluster_is_connected()));
    json_object_put(json, "database_away",
                    json_boolean_create(cluster_is_away()));
    if (cluster_is_starting()) {
        put_int(json, "starting_ms", time_msec() - time_boot_msec());
    }
    json_object_put_string(json, "remote", cluster_get_remote());
    json_object_put_string(json, "instance", cluster_get_instance());
    json_object_put(json, "arrays", arrays);
    json_object_put(json, "array_sources", sources);
    json_object_put(json, "defined", defined);
    json_object_put(json, "hosts", hosts_to_json());
    json_object_put(json, "native", native);
    json_object_put(json, "natives_admitted", admitted);
    json_object_put(json, "nics", taps_report_nics());
    json_object_put(json, "pinning", pinning);
    json_object_put(json, "copying", copying);
    json_object_put(json, "uplink_peers", uplink_proof_report());
    put_descriptors(json);
    put_qemu(json);

    char *text = json_to_string(json, JSSF_SORT);
    appctl_reply(conn, text);
    free(text);
    json_destroy(json);
}

/* Registers the command. */
void
health_init(void)
{
    appctl_register("pvrdma/health", NULL, 0, 0, run_health, NULL);
}
