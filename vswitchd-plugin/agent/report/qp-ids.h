/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_QP_IDS_H
#define AGENT_REPORT_QP_IDS_H 1

/* The table from guests' QP numbers to an adapter's.
 * ==================================================
 *
 * An offloaded QP has a QP of its own on the adapter.  A carried QP shares
 * those of its channel's transport (agent/channel/far-transport.h).  Every
 * view of the numbers is made from these entries, so all views agree.
 *
 * Place: translations.c publishes the entries.  The command pvrdma/find-qp is
 * here.
 *
 * Life cycle: entries borrow from ports and wishes, and are valid until the
 * main loop goes on.
 *
 * Trust: endpoints report the adapter's numbers. */

#include <netinet/in.h>

#include "agent/channel/far-transport.h"

struct ds;
struct json;

struct qp_ids {
    const struct port *port;
    uint32_t qpn, peer_qpn;     /* As the guests see them. */
    const char *peer_port;      /* NULL for a native endpoint. */
    char peer_address[INET6_ADDRSTRLEN];
    const char *device;         /* "" if the QP uses no adapter. */
    bool is_carried;

    /* The adapters' numbers. */
    int64_t hca_qpns[FAR_TRANSPORT_MAX_QPS];
    size_t n_hca_qpns;
    uint32_t peer_hca_qpn;      /* The peer of hca_qpns[0]. */
};

void qp_ids_init(void);
struct qp_ids *qp_ids_list(const struct port *, bool only_hca, size_t *np);
const char *qp_ids_get_peer(const struct qp_ids *);
struct json *qp_ids_to_json(const struct qp_ids *);
void qp_ids_format(const struct json *, struct ds *);

#endif /* agent/report/qp-ids.h */
