/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/report/qp-failures.h"

#include <arpa/inet.h>
#include <string.h>

#include "agent/connect/connect.h"
#include "agent/connect/wish.h"
#include "agent/port/registry.h"
#include "agent/util/history.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "wire/failures.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_qp_failures);

static_assert(PORT_N_STATUSES == FAILURES_N_STATUSES, "port.h counts all");

/* A port may log a burst of lines, and then one line in each interval. */
#define BURST 32
#define LINE_MS 5000

#define OWN_FAULT "a request is wrong; the program's log has the details " \
    "(PVRDMA_DEBUG)"
#define PEER_REFUSES "the peer has refused a request"

#define WR_FLUSH_ERR 5          /* Of an idle QP that the switch revokes. */

/* In the order of enum ibv_wc_status. */
static const struct {
    const char *name;
    const char *cause;
} statuses[FAILURES_N_STATUSES] = {
    { "SUCCESS", NULL },
    { "LOC_LEN_ERR", OWN_FAULT },
    { "LOC_QP_OP_ERR", OWN_FAULT },
    { "LOC_EEC_OP_ERR", NULL },
    { "LOC_PROT_ERR", OWN_FAULT },
    { "WR_FLUSH_ERR", NULL },
    { "MW_BIND_ERR", OWN_FAULT },
    { "BAD_RESP_ERR", "the peer's response is malformed" },
    { "LOC_ACCESS_ERR", NULL },
    { "REM_INV_REQ_ERR", PEER_REFUSES },
    { "REM_ACCESS_ERR", PEER_REFUSES },
    { "REM_OP_ERR", PEER_REFUSES },
    { "RETRY_EXC_ERR", "the peer's QP does not answer" },
    { "RNR_RETRY_EXC_ERR", "the peer has posted no receive" },
    { "LOC_RDD_VIOL_ERR", NULL },
    { "REM_INV_RD_REQ_ERR", NULL },
    { "REM_ABORT_ERR", NULL },
    { "INV_EECN_ERR", NULL },
    { "INV_EEC_STATE_ERR", NULL },
    { "FATAL_ERR", NULL },
    { "RESP_TIMEOUT_ERR", NULL },
    { "GENERAL_ERR", NULL },
};

const char *
qp_failures_get_status_name(unsigned int status)
{
    return statuses[MIN(status, FAILURES_N_STATUSES - 1)].name;
}

/* Do the library's own transports fail a QP with 'status'? */
bool
qp_failures_is_usual(unsigned int status)
{
    return status == WR_FLUSH_ERR || statuses[status].cause;
}

static const char *
find_cause(const struct session *s, const struct failure_entry *e)
{
    const struct wish *w = connect_lookup(s, e->qpn);
    const char *cause = failures_describe(e->cause);

    if (e->cause == FAILURE_NO_PATH && w && binding_waits(w->binding.state)) {
        return w->reason;
    }
    if (!cause && e->status < FAILURES_N_STATUSES) {
        cause = statuses[e->status].cause;
    }
    return cause ? cause : "its path has failed";
}

static void
format_peer(const struct port *port, const struct failure_entry *e,
            struct ds *ds)
{
    char gid[INET6_ADDRSTRLEN];
    struct path_decision d;

    path_decide(registry_get_view(), &port->path, e->peer_gid, PORT_QP_RC, &d);
    ds_put_format(ds, " to %s qp 0x%"PRIx32,
                  d.dst ? d.dst->name
                        : inet_ntop(AF_INET6, e->peer_gid, gid, sizeof gid),
                  e->peer_qpn);
    if (d.dst && path_is_far(d.dst)) {
        ds_put_format(ds, " of host %s", d.dst->host->name);
    }
}

static void
log_failure(const struct session *s, const struct failure_entry *e)
{
    struct port_failures *failures = &s->port->failures;
    struct ds ds = DS_EMPTY_INITIALIZER;

    if (!failures->lines.burst) {
        token_bucket_init(&failures->lines, 1, BURST * LINE_MS);
    }
    if (!token_bucket_withdraw(&failures->lines, LINE_MS)) {
        failures->n_unlogged++;
        return;
    }
    ds_put_format(&ds, "%s qp 0x%"PRIx32" of pid %ld (%s)", s->port->name,
                  e->qpn, (long int) s->pid, s->comm);
    if (!is_all_zeros(e->peer_gid, sizeof e->peer_gid)) {
        format_peer(s->port, e, &ds);
    }
    ds_put_format(&ds, " has failed with %s: %s",
                  qp_failures_get_status_name(e->status), find_cause(s, e));
    if (failures->n_unlogged) {
        ds_put_format(&ds, " (%"PRIu64" earlier failures have no line)",
                      failures->n_unlogged);
        failures->n_unlogged = 0;
    }
    VLOG_INFO("%s", ds_cstr(&ds));
    history_add("%s", ds_cstr(&ds));
    ds_destroy(&ds);
}

/* Counts and logs what 's' has recorded since the last call. */
void
qp_failures_collect(struct session *s)
{
    if (!s->counters) {
        return;
    }

    struct failures *guest = failures_of_page(s->counters);
    struct port_failures *failures = &s->port->failures;

    /* Acquire: pairs with the release in failure_record(). */
    uint32_t end = atomic_load_explicit(&guest->n_written,
                                        memory_order_acquire);
    uint32_t n = end - atomic_exchange(&guest->n_read, end);
    uint32_t n_kept = MIN(n, FAILURES_N_ENTRIES);

    for (int i = 0; i < FAILURES_N_STATUSES; i++) {
        failures->counts[i] += atomic_exchange(&guest->counts[i], 0);
    }
    failures->n_unlogged += n - n_kept;
    for (uint32_t i = end - n_kept; i != end; i++) {
        struct failure_entry e;

        memcpy(&e, &guest->entries[i % FAILURES_N_ENTRIES], sizeof e);
        atomic_signal_fence(memory_order_seq_cst);      /* One copy only. */
        log_failure(s, &e);
    }
}

/* FAILED. */
void
qp_failures_handle(struct session *s,
                   const struct port_msg_hdr *hdr OVS_UNUSED,
                   int fds[] OVS_UNUSED)
{
    qp_failures_collect(s);
}
