/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/drain.h"

#include <stdlib.h>
#include <string.h>

#include "common/gateway-keys.h"
#include "common/qemu-verdict.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/base/warnings.h"
#include "ctl/db/hostnames.h"
#include "ctl/db/liveness.h"
#include "ctl/db/pvctl.h"
#include "sset.h"
#include "svec.h"
#include "util.h"

static void
pre_drain(struct ctl_context *ctx)
{
    pvctl_pre(ctx, &pvrec_table_host, &pvrec_table_host_private,
              &pvrec_table_port, &pvrec_table_port_binding,
              &pvrec_table_port_gid);
}

static void
pre_ok_to_stop(struct ctl_context *ctx)
{
    pre_drain(ctx);
    liveness_doubt(ctx->argv[1]);
}

/* Returns the binding of the host that has the port 'name', or NULL. */
static const struct pvrec_port_binding *
find_holder(const char *switch_, const char *name)
{
    const struct pvrec_port *port = pvctl_port_find(switch_, name);

    return port ? pvctl_port_holder(port) : NULL;
}

/* If 'b' is a gateway that may carry paths, returns the name of its VM's port.
 * A gateway tells its paths only while that VM is on another host. */
static const char *
find_served(const struct pvrec_port_binding *b)
{
    const char *paths = smap_get(&b->options, GATEWAY_KEY_PATHS);

    return !paths || paths[0] ? smap_get(&b->options, GATEWAY_KEY_FOR) : NULL;
}

/* If 'b' is a gateway that may carry paths of a VM on another host, returns
 * the binding of that VM. */
static const struct pvrec_port_binding *
find_moved_vm(const struct pvrec_port_binding *b)
{
    const char *name = find_served(b);
    const struct pvrec_port_binding *vm
        = name ? find_holder(b->switch_, name) : NULL;

    return vm && strcmp(vm->host, b->host) != 0 ? vm : NULL;
}

static void
set_drain(const struct pvrec_host *host, bool drain)
{
    bool has_ended = smap_get(&host->external_ids, GATEWAY_DRAIN_ENDS_TRAFFIC);
    bool ends = drain && pvctl_options.end_traffic;

    pvrec_host_set_drain(host, drain);
    if (ends && !has_ended) {
        pvrec_host_update_external_ids_setkey(host, GATEWAY_DRAIN_ENDS_TRAFFIC,
                                              "true");
    } else if (has_ended && !ends) {
        pvrec_host_update_external_ids_delkey(host,
                                              GATEWAY_DRAIN_ENDS_TRAFFIC);
    }
}

static void
cmd_host_drain(struct ctl_context *ctx)
{
    const struct pvrec_host *host = hostnames_get_host(ctx, ctx->argv[1]);

    if (host) {
        set_drain(host, true);
    }
}

static void
cmd_host_undrain(struct ctl_context *ctx)
{
    const struct pvrec_host *host = hostnames_get_host(ctx, ctx->argv[1]);

    if (host) {
        set_drain(host, false);
    }
}

static char *
describe_paths(const struct pvrec_host *host,
               const struct pvrec_port_binding *gateway,
               const struct pvrec_port_binding *vm)
{
    char *why = !host->drain ? xstrdup("\"host-drain\" hands them over")
                : !vm->up ? xasprintf("their handover waits for the port, "
                                      "which is down: %s", vm->reason)
                : !smap_get(&gateway->options, GATEWAY_KEY_PATHS)
                ? xstrdup("their gateway has yet to report them")
                : xstrdup(smap_get_def(&vm->options, GATEWAY_KEY_HANDOVER,
                                       "their handover is about to begin"));
    char *text = xasprintf("port %s still has NVMe paths through it: %s",
                           vm->port, why);

    free(why);
    return text;
}

/* Has a VM or a program the port of 'b' open on that host? */
static bool
is_open(const struct pvrec_port_binding *b)
{
    const struct pvrec_host_private *report = pvctl_host_private_find(b->host);

    for (size_t i = 0; report && i < report->n_ports_in_use; i++) {
        if (!strcmp(report->ports_in_use[i], b->port)) {
            return !smap_get(&b->options, GATEWAY_KEY_FOR);
        }
    }
    return false;
}

static char *
describe_use(const struct pvrec_host *host, const struct pvrec_port_binding *b)
{
    enum vm_qemu vm = qemu_verdict_from_string(b->qemu);

    return qemu_verdict_is_stuck(vm)
           ? xasprintf("port %s is in use, and %s; stop the VM (to let it "
                       "migrate: %s)", b->port, qemu_verdict_explain(vm),
                       qemu_verdict_get_remedy(vm, host->qemu_blocks))
           : xasprintf("port %s is in use; migrate or stop its VM or programs",
                       b->port);
}

/* Returns why the binding 'b' of 'host' needs that host, or NULL.  'moving'
 * has the ports whose VMs are between two hosts. */
static char *
find_obstacle(const struct pvrec_host *host,
              const struct pvrec_port_binding *b, const struct sset *moving)
{
    const struct pvrec_port_binding *vm = find_moved_vm(b);
    const char *served = find_served(b);

    if (is_open(b) && sset_contains(moving, b->port)) {
        return xasprintf("the VM of port %s is saved or migrating, and may go "
                         "on here; wait for the end of that", b->port);
    }
    if (is_open(b)) {
        return describe_use(host, b);
    }
    if (vm) {
        return describe_paths(host, b, vm);
    }

    /* Another line names a VM that is on this host. */
    vm = served ? find_holder(b->switch_, served) : NULL;
    if (served && !vm) {
        return xasprintf("port %s may have NVMe paths through it, and its own "
                         "host does not answer; see \"host-list\"", served);
    }
    return vm && !is_open(vm)
           ? xasprintf("port %s may have NVMe paths through it; a gateway "
                       "ends a minute after its last one", served)
           : NULL;
}

static void
find_obstacles(const struct ctl_context *ctx, const struct pvrec_host *host,
               struct svec *obstacles)
{
    const struct pvrec_host_private *report
        = pvctl_host_private_find(host->name);
    struct sset moving = SSET_INITIALIZER(&moving);
    const struct pvrec_port_binding *b = NULL;

    if (!report || !liveness_is_current(host->name)) {
        svec_add(obstacles, "its agent does not answer or does not reach the "
                 "database, so its ports may be in use; start the agent, or "
                 "run \"pvrdma-ctl doctor\" there");
        return;
    }
    if (report->resuming) {
        svec_add(obstacles, "its agent has just restarted, and VMs or "
                 "programs may have yet to attach again; wait ten seconds");
    }
    PVREC_PORT_BINDING_FOR_EACH (b, ctx->idl) {
        if (smap_get_bool(&b->options, "moving", false)
            && pvctl_host_alive(b->host)) {
            sset_add(&moving, b->port);
        }
    }
    PVREC_PORT_BINDING_FOR_EACH (b, ctx->idl) {
        char *why = strcmp(b->host, host->name)
                    ? NULL : find_obstacle(host, b, &moving);

        if (why) {
            svec_add_nocopy(obstacles, why);
        }
    }
    sset_destroy(&moving);
}

static void
cmd_host_ok_to_stop(struct ctl_context *ctx)
{
    const struct pvrec_host *host = hostnames_get_host(ctx, ctx->argv[1]);
    struct svec obstacles = SVEC_EMPTY_INITIALIZER;

    if (!host) {
        return;
    }
    find_obstacles(ctx, host, &obstacles);
    svec_sort_unique(&obstacles);
    if (obstacles.n) {
        char *list = svec_join(&obstacles, ".  ", "");

        ctl_error(ctx, "host %s may not go down yet: %s", host->name, list);
        free(list);
    } else {
        ds_put_format(&ctx->output, "No VM or program depends on host %s.\n",
                      ctx->argv[1]);
    }
    svec_destroy(&obstacles);
}

const struct ctl_command_syntax drain_commands[] = {
    { "host-drain", 1, 1, "HOST", pre_drain, cmd_host_drain, NULL, "", RW },
    { "host-undrain", 1, 1, "HOST", pre_drain, cmd_host_undrain, NULL, "",
      RW },
    { "host-ok-to-stop", 1, 1, "HOST", pre_ok_to_stop, cmd_host_ok_to_stop,
      NULL, "", RO },
    { NULL, 0, 0, NULL, NULL, NULL, NULL, NULL, RO },
};
