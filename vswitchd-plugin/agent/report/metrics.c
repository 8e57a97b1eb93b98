/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/metrics.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/channel/channel.h"
#include "agent/channel/far-statistics.h"
#include "agent/channel/uplink-proof.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/definitions.h"
#include "agent/cluster/realise.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/cluster/server-certificates.h"
#include "agent/config/certificate.h"
#include "agent/config/ovs-view.h"
#include "agent/connect/wish.h"
#include "agent/gateway/gateways.h"
#include "agent/peer/data-paths.h"
#include "agent/peer/peers.h"
#include "agent/port/counters-page.h"
#include "agent/port/pins.h"
#include "agent/port/refusals.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/report/array-work.h"
#include "agent/report/cpu-wait.h"
#include "agent/report/gateway-report.h"
#include "agent/report/qp-failures.h"
#include "agent/report/report.h"
#include "agent/report/usage.h"
#include "agent/uplink/roce-uplinks.h"
#include "agent/uplink/tap-device.h"
#include "agent/uplink/uplinks.h"
#include "common/appctl.h"
#include "common/escape.h"
#include "common/expiry.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "util.h"

/* Identifier, name and help of each metric.  A name that ends in "_total" is
 * a counter, any other a gauge. */
#define METRICS                                                             \
    METRIC(UP, "up", "1 if the agent answers.")                             \
    METRIC(DRAINED, "host_drained", "1 if this host is drained.")           \
    METRIC(HOST, "host_info", "This host's id and hostname, as labels.")    \
    METRIC(BUILD, "build_info", "The agent's version, as a label.")         \
    METRIC(CONFIG, "config_loaded",                                         \
           "1 if the agent has read the Open_vSwitch database.")            \
    METRIC(DATABASE, "database_connected",                                  \
           "1 if the agent is connected to the Pvrdma database.")           \
    METRIC(WRITES, "database_refuses_writes",                               \
           "1 if the Pvrdma database does not store this host's rows.")     \
    METRIC(MISSING, "process_missing",                                      \
           "1 if the process has died, and is not replaced.")               \
    METRIC(EXPIRY, "certificate_expiry_seconds",                            \
           "Time until the certificate expires; 0 or less afterwards.")     \
    METRIC(PEER, "peer_connected",                                          \
           "1 if a control connection to the host is open.")                \
    METRIC(PEER_DRAINED, "peer_drained", "1 if the host is drained.")       \
    METRIC(PEER_UNREACHABLE, "peer_unreachable",                            \
           "1 if the agent knows that it cannot reach the host.")           \
    METRIC(PEER_BLOCKED, "peer_data_blocked",                               \
           "1 if the host's agent answers and its data port does not.")     \
    METRIC(PEER_MTU, "peer_drops_large_packets",                            \
           "1 if the way to the host drops packets of full size.")          \
    METRIC(FAILED, "definition_failed",                                     \
           "1 if this host cannot create the bridge, port or uplink.")      \
    METRIC(OPTION_LOST, "definition_option_lost",                           \
           "1 if the port goes without a defined option.")                  \
    METRIC(NOT_ADDED, "definition_host_not_added",                          \
           "1 if the port's host is no host of the switch.")                \
    METRIC(PORT_UP, "port_up", "1 if the port is up.")                      \
    METRIC(PORT_STANDBY, "port_standby",                                    \
           "1 if the port is down because its VM is elsewhere.")            \
    METRIC(PORT_ERROR, "port_config_error",                                 \
           "1 if a setting of the port is not in force.")                   \
    METRIC(SESSIONS, "port_sessions", "Programs and VMs on the port.")      \
    METRIC(QPS, "port_qps", "Queue pairs.")                                 \
    METRIC(CQS, "port_cqs", "Completion queues.")                           \
    METRIC(MRS, "port_mrs", "Memory regions.")                              \
    METRIC(CHANNELS, "port_channels", "Channels to other sessions.")        \
    METRIC(SHM, "port_shm_bytes", "Shared memory of channels.")             \
    METRIC(PINNED, "port_pinned_bytes", "Memory pinned on uplinks.")        \
    METRIC(RATE, "port_rate_limit_bytes_per_second",                        \
           "The limit in force on the payload that the port sends.")        \
    METRIC(RATE_WAIT, "port_rate_limit_wait_seconds_total",                 \
           "Time in which a sender waited for the rate limit.")             \
    METRIC(CALLS, "port_calls_total", "Messages served on the socket.")     \
    METRIC(VIOLATIONS, "port_violations_total",                             \
           "Sessions closed for a protocol violation.")                     \
    METRIC(RULE_DENIALS, "port_rule_denials_total",                         \
           "Peers that the network's rules have come to deny.")             \
    METRIC(REFUSALS, "port_refusals_total",                                 \
           "Requests refused, by the resource asked for.")                  \
    METRIC(PATH_QPS, "port_connected_qps", "Queue pairs on the path.")      \
    METRIC(TX_BYTES, "port_transmit_bytes_total", "Payload sent.")          \
    METRIC(TX_MESSAGES, "port_transmit_messages_total", "Messages sent.")   \
    METRIC(TX_DROPS, "port_transmit_drops_total",                           \
           "Datagrams dropped by the sender.")                              \
    METRIC(RX_BYTES, "port_receive_bytes_total", "Payload received.")       \
    METRIC(RX_MESSAGES, "port_receive_messages_total",                      \
           "Messages received.")                                            \
    METRIC(RX_DROPS, "port_receive_drops_total",                            \
           "Datagrams dropped by the receiver.")                            \
    METRIC(RETRIES, "port_retries_total", "Retransmissions.")               \
    METRIC(RNR_NAKS, "port_rnr_naks_total", "Receiver-not-ready NAKs.")     \
    METRIC(FAILED_QPS, "port_failed_qps_total",                             \
           "Queue pairs that have failed, by completion status.")           \
    METRIC(RELAYED_QPS, "port_relayed_qps",                                 \
           "Connected queue pairs whose stream takes the relay.")           \
    METRIC(RETRANSMISSIONS, "port_tcp_retransmissions_total",               \
           "TCP segments sent again on streams to other hosts.")            \
    METRIC(REPLACED, "port_replaced_streams_total",                         \
           "Streams to other hosts that got a successor.")                  \
    METRIC(ROCE, "port_roce_events_total",                                  \
           "Packets, faults and drops on path roce, by event.")             \
    METRIC(GATEWAY_QUEUES, "port_gateway_queues",                           \
           "NVMe queues of the port's gateways on this host.")               \
    METRIC(GATEWAY_FAILURES, "port_gateway_failures_total",                 \
           "Queues that its gateways have refused or lost, and crashes.") \
    METRIC(CRASHES, "port_device_crashes_total",                            \
           "Crashes of the VM's device.")                                   \
    METRIC(STALE, "port_stale",                                             \
           "1 if the VM is refused its arrays for a state that ran before.") \
    METRIC(STUCK, "port_stuck",                                             \
           "1 if the VM's QEMU blocks migration, or may do so.")            \
    METRIC(CPU_WAIT, "port_cpu_wait_seconds_total",                         \
           "Time in which a thread waited for a processor.")                \
    METRIC(NVME_UP, "nvme_path_up",                                         \
           "1 if the VM's path to the array is live, 0 if it is lost.")     \
    METRIC(NVME_LOST, "nvme_path_lost",                                     \
           "1 for each lost path, with its cause as a label.")              \
    METRIC(NVME_COMMANDS, "nvme_commands_total",                            \
           "I/O commands that are done.")                                   \
    METRIC(NVME_BYTES, "nvme_bytes_total",                                  \
           "The data of those commands.")                                   \
    METRIC(NVME_ARRAY_TIME, "nvme_array_seconds_total",                     \
           "Their time at the array and in the fabric.")                    \
    METRIC(NVME_GATEWAY_TIME, "nvme_gateway_seconds_total",                 \
           "Their time between the gateway and the guest.")                 \
    METRIC(NVME_OLDEST, "nvme_oldest_command_seconds",                      \
           "Age of the oldest I/O that the array has not answered.")        \
    METRIC(UPLINK_UP, "uplink_up", "1 if the uplink is up.")                \
    METRIC(UPLINK_ACTIVE, "uplink_active",                                  \
           "1 if new channels use the uplink.")                             \
    METRIC(UPLINK_CHANNELS, "uplink_channels", "Channels on the uplink.")   \
    METRIC(UPLINK_QPS, "uplink_connected_qps",                              \
           "Queue pairs on the uplink, gateways' included.")                \
    METRIC(UPLINK_PINNED, "uplink_pinned_bytes",                            \
           "Memory pinned on the uplink's device.")                         \
    METRIC(UPLINK_TX, "uplink_transmit_bytes_total",                        \
           "Payload that ports and gateways have sent by the uplink.")      \
    METRIC(UPLINK_RX, "uplink_receive_bytes_total",                         \
           "Payload that they have received by it.")                        \
    METRIC(PROBE_FAILED, "uplink_peer_unreachable",                         \
           "1 if the last probe of the uplink to the host has failed.")     \
    METRIC(PROBE_MTU, "uplink_peer_mtu_bytes",                              \
           "The path MTU of the last probe to the host, if that passed.")

enum metric {
#define METRIC(ID, NAME, HELP) M_##ID,
    METRICS
#undef METRIC
    N_METRICS
};

static const struct {
    const char *name;
    const char *help;
} metrics[N_METRICS] = {
#define METRIC(ID, NAME, HELP) { "pvrdma_" NAME, HELP },
    METRICS
#undef METRIC
};

/* The reply in the making.  The format wants each metric's samples in one
 * group, while the agent visits each object once. */
struct page {
    struct ds samples[N_METRICS];       /* Lines, by metric. */
    struct ds labels;                   /* Of the samples that come next. */
};

/* Adds a label to the next samples.  The format has no escape for unsafe
 * characters other than newline, so their bytes become the text \xNN.  So does
 * a backslash before an "x", which keeps different names different. */
static void
add_label(struct page *page, const char *name, const char *value)
{
    struct ds distinct = DS_EMPTY_INITIALIZER;
    struct ds *ds = &page->labels;

    for (const char *p = value; *p; p++) {
        if (*p == '\\' && p[1] == 'x') {
            ds_put_cstr(&distinct, "\\x5c");
        } else {
            ds_put_char(&distinct, *p);
        }
    }

    char *text = escape_string(ds_cstr(&distinct), TEXT_LINES);
    ds_put_format(ds, "%s%s=\"", ds->length ? "," : "", name);
    for (const char *p = text; *p; p++) {
        if (*p == '\n') {
            ds_put_cstr(ds, "\\n");
        } else {
            ds_put_format(ds, "%s%c", *p == '"' || *p == '\\' ? "\\" : "", *p);
        }
    }
    free(text);
    ds_destroy(&distinct);
    ds_put_char(ds, '"');
}

static void
put(struct page *page, enum metric metric, uint64_t value)
{
    bool labeled = page->labels.length;

    ds_put_format(&page->samples[metric], "%s%s%s%s %"PRIu64"\n",
                  metrics[metric].name, labeled ? "{" : "",
                  ds_cstr(&page->labels), labeled ? "}" : "", value);
}

static void
put_seconds(struct page *page, enum metric metric, uint64_t ns)
{
    ds_put_format(&page->samples[metric], "%s{%s} %.3f\n",
                  metrics[metric].name, ds_cstr(&page->labels), ns / 1e9);
}

static void
put_rate_limit(struct page *page, const struct rate_limit *limit)
{
    if (limit->rate) {
        put(page, M_RATE, limit->rate / CHAR_BIT);
        put_seconds(page, M_RATE_WAIT, rate_limit_get_waited_ns(limit));
    }
}

static void
put_refusal(struct page *page, const char *resource, uint64_t n)
{
    size_t length = page->labels.length;

    add_label(page, "resource", resource);
    put(page, M_REFUSALS, n);
    ds_truncate(&page->labels, length);
}

static void
put_missing(struct page *page, const char *process, bool is_missing)
{
    size_t length = page->labels.length;

    add_label(page, "process", process);
    put(page, M_MISSING, is_missing);
    ds_truncate(&page->labels, length);
}

static void
put_vm_processes(struct page *page, const struct port *port)
{
    const struct session *s = NULL;
    unsigned int lacks = 0;

    LIST_FOR_EACH (s, node, &port->sessions) {
        lacks |= s->vm ? s->vm->lacks : 0;
    }
    for (int i = 0; port->n_vms && i < PORT_VM_N_PROCESSES; i++) {
        put_missing(page, port_vm_process_name(i), lacks & PORT_VM_LACKS(i));
    }
}

static void
put_path(struct page *page, enum port_path path, const struct traffic *t,
         size_t n_qps)
{
    size_t length = page->labels.length;

    if (path == PORT_PATH_NONE) {
        add_label(page, "path", "ud");
        put(page, M_TX_DROPS, t->tx_drops);
        put(page, M_RX_DROPS, t->rx_drops);
    } else {
        add_label(page, "path", port_path_name(path));
        put(page, M_PATH_QPS, n_qps);
        put(page, M_RETRIES, t->retries);
        put(page, M_RNR_NAKS, t->rnr_naks);
    }
    put(page, M_TX_BYTES, t->tx_bytes);
    put(page, M_TX_MESSAGES, t->tx_messages);
    put(page, M_RX_BYTES, t->rx_bytes);
    put(page, M_RX_MESSAGES, t->rx_messages);
    ds_truncate(&page->labels, length);
}

/* A counter's rate misses its first sample, so the usual statuses
 * are there from the start. */
static void
put_failures(struct page *page, const struct port_failures *failures)
{
    size_t length = page->labels.length;

    for (int i = 0; i < PORT_N_STATUSES; i++) {
        if (failures->counts[i] || qp_failures_is_usual(i)) {
            add_label(page, "status", qp_failures_get_status_name(i));
            put(page, M_FAILED_QPS, failures->counts[i]);
            ds_truncate(&page->labels, length);
        }
    }
}

static void
put_sessions(struct page *page, const struct port *port)
{
    uint64_t n_sessions = 0, n_qps = 0, n_cqs = 0, n_mrs = 0, pinned = 0;
    size_t n_connected[N_TRAFFIC] = { 0 }, n_relayed = 0;
    struct traffic traffic[N_TRAFFIC];
    struct session *s;

    memcpy(traffic, port->past, sizeof traffic);
    LIST_FOR_EACH (s, node, &port->sessions) {
        uint32_t guest_qps, guest_cqs, guest_mrs;
        const struct wish *w;

        qp_failures_collect(s);
        far_statistics_sample(s);
        counters_page_sample(s, traffic);
        counters_page_get_objects(s, &guest_qps, &guest_cqs, &guest_mrs);
        n_sessions += s->greeted && !s->dead;
        n_qps += MIN(guest_qps, s->n_qps);
        n_cqs += guest_cqs;
        n_mrs += guest_mrs;
        pinned += pins_get_bytes(s);
        HMAP_FOR_EACH (w, node, &s->wishes) {
            if (wish_is(w, BINDING_BOUND)) {
                n_connected[channel_get_path(w->channel)]++;
                n_relayed += far_statistics_get_kind(w->channel, 0)
                             == STREAM_RELAYED;
            }
        }
    }
    put(page, M_SESSIONS, n_sessions);
    put(page, M_QPS, n_qps);
    put(page, M_CQS, MIN(n_cqs, port->n_cqs));
    put(page, M_MRS, MIN(n_mrs, port->n_mrs));
    put(page, M_PINNED, pinned + port->pins.lent);
    put(page, M_RELAYED_QPS, n_relayed);
    put(page, M_RETRANSMISSIONS, port->n_retransmissions);
    put(page, M_REPLACED, port->n_replaced);
    put_failures(page, &port->failures);
    for (int i = 0; i < N_TRAFFIC; i++) {
        if (i != PORT_PATH_ROCE || port->path.roce_uplink) {
            put_path(page, i, &traffic[i], n_connected[i]);
        }
    }
}

static void
put_roce(struct page *page, struct port *port)
{
    size_t length = page->labels.length;

    roce_port_sample(port);
    for (size_t i = 0; i < ROCE_PORT_N_COUNTERS; i++) {
        add_label(page, "event", roce_port_counter_name(i));
        put(page, M_ROCE, port->roce.counters[i]);
        ds_truncate(&page->labels, length);
    }
}

static void
put_roce_uplinks(struct page *page)
{
    const struct shash_node *node;

    SHASH_FOR_EACH (node, roce_uplinks_get_all()) {
        const struct roce_uplink *uplink = node->data;

        ds_clear(&page->labels);
        add_label(page, "switch", uplink->bridge);
        add_label(page, "uplink", uplink->name);
        add_label(page, "device", "");
        put(page, M_UPLINK_UP, !uplink->reason);
    }
}

/* A counter's rate misses its first sample, so each VM has these. */
static void
put_gateway(struct page *page, const struct port *port)
{
    uint64_t n_queues = 0, n_failures = port->n_gateway_failures;
    const struct gateway *g;

    GATEWAYS_FOR_EACH_OF (g, port) {
        n_queues += g->process.status->n_links;
        n_failures += g->process.n_failures;
    }
    if (port->path.for_vm) {
        put(page, M_GATEWAY_QUEUES, n_queues);
        put(page, M_GATEWAY_FAILURES, n_failures);
        put(page, M_CRASHES, port->n_crashes);
        put(page, M_STALE, port->staleness.refusal != NULL);
    }
    if (port->path.for_vm || port->n_vms) {
        put(page, M_STUCK, port->stuck.shown != NULL);
    }
}

static void
put_cpu_wait(struct page *page, struct port *port)
{
    size_t length = page->labels.length;

    if (!port->path.for_vm && !port->gateway_for) {
        return;
    }
    add_label(page, "process", port->gateway_for ? "gateway" : "device");
    put_seconds(page, M_CPU_WAIT, cpu_wait_get_ns(port));
    ds_truncate(&page->labels, length);
}

static void
put_nvme_paths(struct page *page, const struct port *port)
{
    struct json *paths = gateway_report_paths(port);
    size_t length = page->labels.length;
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, json_object(paths)) {
        const char *cause = smap_get(&port->arrays.lost, node->name);

        add_label(page, "array", node->name);
        put(page, M_NVME_UP, !strcmp(json_string(node->data), "live"));
        if (cause) {
            add_label(page, "cause", cause);
            put(page, M_NVME_LOST, 1);
        }
        ds_truncate(&page->labels, length);
    }
    json_destroy(paths);
}

/* A gateway's host reports for its VM, wherever that is. */
static void
put_nvme_commands(struct page *page)
{
    static const char *const ops[GATEWAY_N_OPS] = { "read", "write", "other" };
    const struct shash_node *node = NULL;

    SHASH_FOR_EACH (node, array_work_get_all()) {
        const struct array_work *row = node->data;

        ds_clear(&page->labels);
        add_label(page, "switch", row->bridge);
        add_label(page, "port", row->vm);
        add_label(page, "array", row->array);
        add_label(page, "uplink", row->uplink);
        put(page, M_NVME_OLDEST, row->oldest_s);
        put_seconds(page, M_NVME_ARRAY_TIME, row->total.array_ns);
        put_seconds(page, M_NVME_GATEWAY_TIME, row->total.gateway_ns);

        size_t length = page->labels.length;
        for (size_t i = 0; i < GATEWAY_N_OPS; i++) {
            add_label(page, "op", ops[i]);
            put(page, M_NVME_COMMANDS, row->total.n_commands[i]);
            put(page, M_NVME_BYTES, row->total.n_bytes[i]);
            ds_truncate(&page->labels, length);
        }
    }
}

static void
put_port(struct page *page, struct port *port)
{
    ds_clear(&page->labels);
    add_label(page, "switch", port->bridge);
    add_label(page, "port", port->name);
    if (port_is_of_pod(port)) {
        add_label(page, "namespace", port->policy.pod.namespace);
        add_label(page, "pod", port->policy.pod.name);
    }
    put(page, M_PORT_UP, port->path.up);
    put(page, M_PORT_STANDBY, port_is_spare(port));
    put(page, M_PORT_ERROR, port->config_error || port->socket_error);
    put(page, M_CHANNELS, port->n_channels);
    put(page, M_SHM, port->shm_bytes);
    put(page, M_CALLS, port->calls_group.n_served);
    put(page, M_VIOLATIONS, port->n_violations);
    put(page, M_RULE_DENIALS, port->n_rule_denials);
    put_rate_limit(page, &port->limit);
    put_sessions(page, port);
    put_vm_processes(page, port);
    put_gateway(page, port);
    put_cpu_wait(page, port);
    put_nvme_paths(page, port);
    if (port->path.roce_uplink && port->for_vm) {
        put_roce(page, port);
    }

    put_refusal(page, "sessions", port->n_refused);
    put_refusal(page, "connections", port->n_denied);
    put_refusal(page, "tickets", port->n_tickets_refused);
    refusals_update_peaks(port);
    for (int i = 0; i < PORT_N_REFUSALS; i++) {
        put_refusal(page, refusals_get_name(i), port->peak_refusals[i]);
    }
}

static void
put_proofs(struct page *page, const struct uplink *uplink)
{
    const struct remote_host *host = NULL;
    size_t length = page->labels.length;

    REMOTE_HOST_FOR_EACH (host) {
        const struct uplink_proof *p = uplink_proof_get(uplink->bridge,
                                                        host->name);

        if (p) {
            ds_truncate(&page->labels, length);
            add_label(page, "host", host->name);
            put(page, M_PROBE_FAILED, p->state == UPLINK_PROOF_FAILED);
            put(page, M_PROBE_MTU,
                p->state == UPLINK_PROOF_PASSED ? p->mtu : 0);
        }
    }
}

static void
put_uplink(struct page *page, const struct uplink *uplink)
{
    const struct uplink_usage usage = usage_get(uplink);

    ds_clear(&page->labels);
    add_label(page, "switch", uplink->bridge);
    add_label(page, "uplink", uplink->name);
    add_label(page, "device",
              uplink->configured ? uplink->options.device : "");
    put(page, M_UPLINK_UP, uplink->up);
    put(page, M_UPLINK_ACTIVE, uplinks_get_active(uplink->bridge) == uplink);
    put(page, M_UPLINK_CHANNELS, usage.n_channels);
    put(page, M_UPLINK_QPS, usage.n_qps + usage.n_queues);
    put(page, M_UPLINK_PINNED, usage.pinned);
    put(page, M_UPLINK_TX, uplink->tx_bytes);
    put(page, M_UPLINK_RX, uplink->rx_bytes);
    if (uplinks_get_active(uplink->bridge) == uplink) {
        put_proofs(page, uplink);
    }
}

static void
put_host_info(struct page *page, const struct ovs_view *view)
{
    struct host_config hc;

    if (ovs_view_is_complete(view)) {
        ovs_view_get_host(view, &hc);
        ds_clear(&page->labels);
        add_label(page, "host", hc.name);
        add_label(page, "hostname", hc.hostname);
        put(page, M_HOST, 1);
        host_config_uninit(&hc);
    }
}

static void
put_host(struct page *page, const struct ovs_view *view)
{
    const struct remote_host *host;

    put(page, M_UP, 1);
    put(page, M_CONFIG, ovs_view_is_complete(view));
    put(page, M_DATABASE, cluster_is_connected());
    put(page, M_WRITES, cluster_get_problem() != NULL);
    put(page, M_DRAINED, remote_hosts_get_own_drain() != HOST_DRAIN_NO);
    put_missing(page, "ovs-pvrdma-tap", tap_device_get_problem());
    add_label(page, "version", PVRDMA_AGENT_VERSION);
    put(page, M_BUILD, 1);
    put_host_info(page, view);
    REMOTE_HOST_FOR_EACH (host) {
        int error = data_paths_get_error(host->name);

        ds_clear(&page->labels);
        add_label(page, "host", host->name);
        put(page, M_PEER, peers_is_up(host->name));
        put(page, M_PEER_DRAINED, host->drained);
        put(page, M_PEER_UNREACHABLE, host->path.unreachable || error);
        put(page, M_PEER_BLOCKED, error && error != EMSGSIZE);
        put(page, M_PEER_MTU, error == EMSGSIZE);
    }
}

/* Not by put(), since the value may be negative. */
static void
put_expiry(struct page *page, const char *owner, const char *server,
           const struct expiry *e)
{
    if (e->known) {
        ds_clear(&page->labels);
        add_label(page, "certificate", owner);
        add_label(page, "server", server);
        ds_put_format(&page->samples[M_EXPIRY], "%s{%s} %"PRId64"\n",
                      metrics[M_EXPIRY].name, ds_cstr(&page->labels),
                      expiry_get_remaining_s(e));
    }
}

static void
put_certificates(struct page *page)
{
    const struct expiry_chain *chain = certificate_get_chain();
    struct expiry ca = chain->ca;
    const char *server;

    put_expiry(page, "host", "", &chain->leaf);
    for (size_t i = 0; (chain = server_certificates_get(i, &server)); i++) {
        put_expiry(page, "server", server, &chain->leaf);
        if (chain->ca.known
            && (!ca.known || chain->ca.not_after < ca.not_after)) {
            ca = chain->ca;
        }
    }
    put_expiry(page, "ca", "", &ca);
}

static void
label_definition(struct page *page, const char *bridge, const char *kind,
                 const char *name)
{
    ds_clear(&page->labels);
    add_label(page, "switch", bridge);
    add_label(page, "kind", kind);
    add_label(page, "name", name);
}

static void
put_definitions(struct page *page)
{
    const struct definitions *definitions = definitions_get();
    const struct port_map_node *node;
    const char *bridge;

    SSET_FOR_EACH (bridge, &definitions->bridges) {
        label_definition(page, bridge, "bridge", bridge);
        put(page, M_FAILED, realise_has_failed(bridge, NULL));
    }
    PORT_MAP_FOR_EACH (node, &definitions->all) {
        const struct definition *d = node->data;
        const struct remote_port *far = remote_port_lookup(d->bridge, d->name);

        label_definition(page, d->bridge,
                         strcmp(d->type, "pvrdma") ? "uplink" : "port",
                         d->name);
        if (!d->stray_host) {
            put(page, M_FAILED, realise_has_failed(d->bridge, d->name));
            put(page, M_OPTION_LOST, realise_get_note(d->name) != NULL);
        } else if (!far || strcmp(far->path.host->name, d->stray_host) != 0) {
            /* It was not made there by hand either. */
            add_label(page, "host", d->stray_host);
            put(page, M_NOT_ADDED, 1);
        }
    }
}

static void
run_metrics(struct unixctl_conn *conn, int argc OVS_UNUSED,
            const char *argv[] OVS_UNUSED, void *view)
{
    struct page page = { .labels = DS_EMPTY_INITIALIZER };
    struct ds reply = DS_EMPTY_INITIALIZER;
    size_t n_ports;
    const struct port **ports = registry_get_sorted(&n_ports);

    put_host(&page, view);
    put_certificates(&page);
    put_definitions(&page);
    for (size_t i = 0; i < n_ports; i++) {
        put_port(&page, CONST_CAST(struct port *, ports[i]));
    }
    for (size_t i = 0; i < uplinks_count(); i++) {
        put_uplink(&page, uplinks_get(i));
    }
    put_roce_uplinks(&page);
    put_nvme_commands(&page);
    for (int i = 0; i < N_METRICS; i++) {
        const char *name = metrics[i].name;

        if (page.samples[i].length) {
            ds_put_format(&reply, "# HELP %s %s\n# TYPE %s %s\n%s", name,
                          metrics[i].help, name,
                          strstr(name, "_total") ? "counter" : "gauge",
                          ds_cstr(&page.samples[i]));
        }
        ds_destroy(&page.samples[i]);
    }
    appctl_reply(conn, ds_cstr(&reply));
    ds_destroy(&reply);
    ds_destroy(&page.labels);
    free(ports);
}

/* Registers the command.  'view' must outlive it. */
void
metrics_init(const struct ovs_view *view)
{
    appctl_register("pvrdma/metrics", NULL, 0, 0, run_metrics,
                    CONST_CAST(struct ovs_view *, view));
}
