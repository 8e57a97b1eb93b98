/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of path roce. */

#include <config.h>

#include <glob.h>
#include <stdlib.h>
#include <string.h>

#include "agent/rules/switch-ports.h"
#include "agent/rules/trace-text.h"
#include "base/text.h"
#include "common/ovs-compat.h"
#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "flow.h"
#include "sset.h"
#include "util.h"

/* A counter is reported if it exceeds this share of the packets. */
#define TOLERATED_PERCENT 1

/* The least link MTU at which a VM gets a path MTU of 4096. */
#define FAST_MTU 4184

static bool
read_word(const char *path, char word[64])
{
    FILE *file = fopen(path, "re");
    bool found = file && fscanf(file, "%63s", word) == 1;

    if (file) {
        fclose(file);
    }
    return found;
}

/* 'path' names the NIC of a GID of an RDMA device.  Stores that NIC, and
 * returns true if the device is an mlx5. */
static bool
is_on_mlx5(const char *path, char nic[64])
{
    const char *ports = strstr(strstr(path, "/infiniband/"), "/ports/");
    char *uevent = xasprintf("%.*s/device/uevent", (int) (ports - path), path);
    char driver[64];
    bool is_mlx5 = read_word(uevent, driver) && strstr(driver, "DRIVER=mlx5");

    free(uevent);
    return is_mlx5 && read_word(path, nic);
}

/* An mlx5 has GIDs as long as its RoCE is on. */
static void
check_nics(struct doctor *doctor, const char *bridge)
{
    const struct json *nics = probe_get(doctor->health, "nics", JSON_OBJECT);
    const char *sysfs = getenv("PVRDMA_SYSFS");
    char *pattern = xasprintf("%s/class/infiniband/*/ports/*/gid_attrs/ndevs/"
                              "[0-9]", sysfs ? sysfs : "/sys");
    struct sset seen = SSET_INITIALIZER(&seen);
    glob_t files = { 0 };
    char nic[64];

    glob(pattern, 0, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        if (is_on_mlx5(files.gl_pathv[i], nic) && sset_add(&seen, nic)
            && !strcmp(probe_get_string(nics, nic), bridge)) {
            doctor_report(doctor, DOCTOR_WARN, "roce",
                          "make it an uplink of type=hca and admit arrays "
                          "with protocol=nvme, or turn its enable_roce off "
                          "with devlink",
                          "%s of bridge %s is an mlx5 with RoCE on, which "
                          "keeps UDP port 4791, so path roce receives nothing "
                          "by it", nic, bridge);
        }
    }
    globfree(&files);
    sset_destroy(&seen);
    free(pattern);
}

/* Checks an uplink of type roce, which the agent shows as 'uplink'. */
void
doctor_check_roce_uplink(struct doctor *doctor, const struct json *uplink)
{
    const char *name = probe_get_string(uplink, "uplink");
    const char *reason = probe_get_string(uplink, "reason");
    const char *error = probe_get_string(uplink, "config_error");

    if (reason[0] || error[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "uplink", NULL, "%s %s: %s", name,
                      reason[0] ? "is down"
                                : "has a setting that is not in force",
                      reason[0] ? reason : error);
    } else {
        doctor_report(doctor, DOCTOR_OK, "uplink", NULL,
                      "%s is up, for path roce with MTU %lld", name,
                      probe_get_integer(uplink, "mtu"));
        check_nics(doctor, probe_get_string(uplink, "bridge"));
    }
}

static void
check_counters(struct doctor *doctor, const char *name,
               const struct json *counters)
{
    static const struct {
        const char *counter, *total, *what, *remedy;
    } faults[] = {
        { "tap_drops", "rx_packets", "found the tap's queue full",
          "give pvrdma-vm more processor time, keep less I/O outstanding, or "
          "raise the uplink's options:queue-length if the kernel allows" },
        { "retransmits", "tx_packets", "were sent again",
          "look for drops and for a smaller MTU on the way to the peer" },
        { "rx_out_of_sequence", "rx_packets", "came after a lost one",
          "look for drops on the way from the peer" },
        { "rx_bad_icrc", "rx_packets", "had a wrong ICRC",
          "see that nothing on the way rewrites IP headers, as NAT does" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(faults); i++) {
        long long int n = probe_get_integer(counters, faults[i].counter);
        long long int total = probe_get_integer(counters, faults[i].total);

        if (n > total / 100 * TOLERATED_PERCENT) {
            doctor_report(doctor, DOCTOR_WARN, "roce", faults[i].remedy,
                          "%s: %lld packets %s", name, n, faults[i].what);
        }
    }
}

/* Reports what the agent and the device have found. */
static void
check_findings(struct doctor *doctor, const char *name,
               const struct json *roce)
{
    const struct json *warnings = probe_get(roce, "warnings", JSON_ARRAY);
    long long int lost_mtu = probe_get_integer(roce, "lost_mtu");
    const char *refused = probe_get_string(roce, "refused");
    const struct json *text = NULL;

    for (size_t i = 0; (text = probe_get_element(warnings, i)); i++) {
        if (text->type == JSON_STRING) {
            doctor_report(doctor, DOCTOR_WARN, "roce", NULL, "%s: %s", name,
                          json_string(text));
        }
    }
    if (lost_mtu) {
        doctor_report(doctor, DOCTOR_WARN, "roce",
                      "raise the MTU of each switch port and router on the "
                      "way, or lower that of the guest and its peer",
                      "%s: short packets pass and long ones do not, so a link "
                      "seems to have an MTU below %lld", name, lost_mtu);
    }
    if (refused[0]) {
        doctor_report(doctor, DOCTOR_WARN, "roce", NULL,
                      "%s has refused packets from %s: %s", name, refused,
                      probe_get_string(roce, "refused_reason"));
    }
}

static void
check_speed(struct doctor *doctor, const char *name, const struct json *roce)
{
    long long int mtu = probe_get_integer(roce, "mtu");

    if (mtu && mtu < FAST_MTU) {
        doctor_report(doctor, DOCTOR_WARN, "roce-speed",
                      "set an MTU of 4200 for the network, the NIC, the "
                      "uplink and the guest",
                      "%s: the uplink's MTU of %lld multiplies the packets, "
                      "and each costs a system call", name, mtu);
    }
    if (probe_get(roce, "kernel_datapath", JSON_FALSE)) {
        doctor_report(doctor, DOCTOR_WARN, "roce-speed",
                      "use a bridge with datapath_type=system",
                      "%s: each packet passes ovs-vswitchd, because the "
                      "bridge has the user-space datapath", name);
    }
}

/* Returns the last address of 'port' in one family, or the unspecified one. */
static const char *
find_address(const struct json *port, bool v6)
{
    static const char mapped[] = "::ffff:";
    const struct json *gids = probe_get(port, "gids", JSON_ARRAY);
    const char *found = v6 ? "::" : "0.0.0.0";
    const struct json *gid = NULL;

    for (size_t i = 0; (gid = probe_get_element(gids, i)); i++) {
        if (gid->type == JSON_STRING
            && v6 == (strncmp(json_string(gid), mapped,
                              strlen(mapped)) != 0)) {
            found = json_string(gid) + (v6 ? 0 : strlen(mapped));
        }
    }
    return found;
}

enum { RESOLUTION, PACKET, N_TRACES };

/* Returns the malloc()ed flow of a frame of 'kind' from the tap of 'port' to
 * its first admitted peer, or back by the OpenFlow port 'nic' unless that is
 * 0. */
static char *
format_flow(const struct json *port, int kind, long int nic)
{
    static const char *const fields[2][N_TRACES][3] = {
        { { "arp,arp_op=1", "arp_spa", "arp_tpa" },
          { "udp,udp_dst=4791,nw_ttl=64", "nw_src", "nw_dst" } },
        { { "icmp6,icmpv6_type=135,icmpv6_code=0,nw_ttl=255", "ipv6_src",
            "nd_target" },
          { "udp6,udp_dst=4791,nw_ttl=64", "ipv6_src", "ipv6_dst" } },
    };
    const struct json *roce = probe_get(port, "roce", JSON_OBJECT);
    const char *peer = probe_get_string(roce, "first_peer");
    const char *mac = probe_get_string(port, "mac");

    /* A range from "::" on admits both families. */
    if (!strcmp(peer, "::")
        && strcmp(find_address(port, false), "0.0.0.0") != 0) {
        peer = "0.0.0.0";
    }

    bool v6 = strchr(peer, ':') != NULL;
    const char *own = find_address(port, v6);
    const char *const *f = fields[v6][kind];
    return nic ? xasprintf("in_port=%ld,dl_dst=%s,%s,%s=%s,%s=%s", nic, mac,
                           f[0], f[1], peer, f[2], own)
           : xasprintf("in_port=%s,dl_src=%s,%s%s,%s=%s,%s=%s",
                       probe_get_string(roce, "tap"), mac,
                       kind == PACKET ? "" : "dl_dst=ff:ff:ff:ff:ff:ff,", f[0],
                       f[1], own, f[2], peer);
}

/* Returns the malloc()ed answer of ovs-vswitchd to 'command', or NULL. */
static char *
ask_switch(const struct doctor *doctor, const char *command,
           const char *params)
{
    struct probe probe;

    probe_start_appctl(&probe, "ovs-vswitchd", command, params);
    probe_run(&probe, 1, doctor->timeout_ms);

    char *text = probe.result && probe.result->type == JSON_STRING
                 ? xstrdup(json_string(probe.result)) : NULL;
    probe_uninit(&probe);
    return text;
}

/* Returns the malloc()ed text of the switch's trace of 'flow', or NULL.  It
 * ends at the connection tracker: ofproto/trace would go on, and under a
 * looping flow hang a switch before 3.1.5. */
static char *
trace_flow(const struct doctor *doctor, const char *bridge, const char *flow)
{
    struct json *args = json_array_create_3(json_string_create(bridge),
                                            json_string_create(flow),
                                            json_string_create("table"));
    char *params = json_to_string(args, 0);
    char *text = ask_switch(doctor, "ofproto/trace-packet-out", params);

    json_destroy(args);
    free(params);
    return text;
}

/* Does the frame leave the switch in 'trace', or go on beyond its end? */
static bool
is_forwarded(const struct trace_text *trace, const struct switch_ports *ports)
{
    for (size_t i = 0; i < trace->n_events && !trace->has_failed; i++) {
        const struct trace_event *e = &trace->events[i];
        const struct switch_port *out = switch_ports_find(ports, e->bridge,
                                                          e->port);

        if (e->type == TRACE_OUTPUT
            ? !out || !out->peer[0]
            : e->type != TRACE_BRIDGE && e->type != TRACE_ABSENT
              && e->type != TRACE_BLOCKED) {
            return true;
        }
    }
    return false;
}

/* Returns the OpenFlow port to which the rules in 'trace' send a frame, or 0.
 * The way back can be traced only if they keep no state and add no tag. */
static long int
find_output(const struct trace_text *trace, const struct switch_ports *ports)
{
    for (size_t i = 0; i < trace->n_events && !trace->keeps_state; i++) {
        const struct trace_event *e = &trace->events[i];
        const struct switch_port *out = switch_ports_find(ports, e->bridge,
                                                          e->port);

        if (e->type == TRACE_OUTPUT && e->is_first_bridge) {
            return out && out->kind != SWITCH_PORT_TUNNEL
                   && out->ofport != OFPP_LOCAL
                   && !frame_get_vlan(&e->headers.real)
                   ? ofp_to_u16(out->ofport) : 0;
        }
    }
    return 0;
}

/* Traces the frame that format_flow() makes of 'port', 'kind' and '*nicp', and
 * stores its find_output() in '*nicp'.  Returns true if it is forwarded. */
static bool
check_flow(struct doctor *doctor, const struct json *port, int kind,
           long int *nicp)
{
    const struct switch_ports *ports = doctor->switch_ports;
    const char *bridge = probe_get_string(port, "bridge");
    const char *name = probe_get_string(port, "port");
    char *flow = format_flow(port, kind, *nicp);
    char *text = ports ? trace_flow(doctor, bridge, flow) : NULL;
    struct trace_text trace;

    /* Of the headers only the tag is looked at, and the frame has none. */
    trace_text_parse(text ? text : "", &(struct trace_headers) { }, ports,
                     &trace);

    bool passes = is_forwarded(&trace, ports);
    if (passes) {
        *nicp = find_output(&trace, ports);
    } else if (!trace.actions || trace.is_incomplete) {
        doctor->no_traces = !trace.actions;
        doctor_report(doctor, DOCTOR_SKIP, "roce", NULL,
                      "%s: ovs-vswitchd does not trace the tap's frames%s",
                      name, trace.actions ? " to their end" : "");
    } else {
        char *remedy = xasprintf("add flows for both directions; see "
                                 "\"ovs-appctl ofproto/trace %s %s\"",
                                 SHELL_WORD(bridge), SHELL_WORD(flow));

        doctor_report(doctor, DOCTOR_WARN, "roce", remedy, "%s: the OpenFlow "
                      "rules of bridge %s drop the %s %s its tap", name,
                      bridge,
                      kind == PACKET ? "RoCE packets" : "address resolution",
                      *nicp ? "to" : "from");
        free(remedy);
    }
    trace_text_uninit(&trace);
    free(text);
    free(flow);
    return passes;
}

/* Asks the switch what its OpenFlow rules do with the frames of a tap. */
static void
check_rules(struct doctor *doctor, const struct json *port)
{
    bool passes = !doctor->no_traces;
    char *show = passes && !doctor->switch_ports
                 ? ask_switch(doctor, "dpif/show", "[]") : NULL;

    if (show) {
        doctor->switch_ports = xmalloc(sizeof *doctor->switch_ports);
        switch_ports_init(doctor->switch_ports, show);
        free(show);
    }
    for (int kind = 0; passes && kind < N_TRACES; kind++) {
        long int nic = 0;

        passes = check_flow(doctor, port, kind, &nic)
                 && (!nic || check_flow(doctor, port, kind, &nic));
    }
}

/* Checks the tap of the port 'name', which the agent shows as 'port'. */
void
doctor_check_tap(struct doctor *doctor, const char *name,
                 const struct json *port)
{
    const struct json *roce = probe_get(port, "roce", JSON_OBJECT);
    long long int bridge_mtu = probe_get_integer(roce, "bridge_mtu");
    long long int mtu = probe_get_integer(roce, "mtu");
    const char *problem = probe_get_string(roce, "problem");

    if (problem[0]) {
        doctor_report(doctor, DOCTOR_WARN, "roce", NULL, "%s has no tap: %s",
                      name, problem);
    } else if (bridge_mtu && bridge_mtu < mtu) {
        doctor_report(doctor, DOCTOR_FAIL, "roce",
                      "raise the NIC's MTU, or lower the uplink's options:mtu",
                      "%s: the uplink has MTU %lld, the bridge's devices at "
                      "most %lld", name, mtu, bridge_mtu);
    } else if (roce) {
        doctor_report(doctor, DOCTOR_OK, "roce", NULL, "%s has tap %s", name,
                      probe_get_string(roce, "tap"));
    }
    if (probe_get_string(roce, "first_peer")[0]) {
        check_rules(doctor, port);
    }
    check_speed(doctor, name, roce);
    check_findings(doctor, name, roce);
    check_counters(doctor, name, probe_get(roce, "counters", JSON_OBJECT));
}
