/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/vm-roce.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "endpoint/roce-session.h"
#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/net/gsi-rings.h"
#include "frontend/vm/net/mld.h"
#include "frontend/vm/vm-private.h"
#include "transport/roce/roce.h"
#include "verbs/tap.h"
#include "verbs/wr.h"
#include "wire/solicit.h"

/* Events that may wait for the main loop.  Peers repeat what is dropped. */
#define INBOX_SIZE 512

#define DENIAL_INTERVAL_NS (1000 * CLOCK_NS_PER_MS)

enum roce_event_kind {
    ROCE_QUESTION,              /* A host asks for the MAC of an address. */
    ROCE_PROBE,                 /* A host asks whether an address is free. */
    ROCE_QUERY,                 /* A switch asks for multicast groups. */
    ROCE_CLAIM,                 /* The peer says that it has 'peer_mac'. */
    ROCE_MAD,
    ROCE_DENIAL,                /* The peer is not admitted. */
};

struct roce_event {
    enum roce_event_kind kind;
    struct packet_flow flow;    /* Only its addresses count. */
    union {
        uint8_t mad[CM_MAD_SIZE];       /* Of a ROCE_MAD. */
        struct solicit solicit;         /* Of a ROCE_QUESTION or ROCE_PROBE. */
        struct mld_query query;         /* Of a ROCE_QUERY. */
    };
};

void
vm_roce_init(struct vm_roce *roce)
{
    pthread_mutex_init(&roce->lock, NULL);
}

/* The core is closed. */
void
vm_roce_uninit(struct vm_roce *roce)
{
    admission_uninit(&roce->admission);
    free(roce->inbox);
    pthread_mutex_destroy(&roce->lock);
}

static bool
is_link_local(const uint8_t gid[16])
{
    return gid[0] == 0xfe && gid[1] == 0x80;
}

/* The core's callbacks. */

/* ARP gets only half of the inbox, so that a storm leaves room for MADs. */
static void
push_event(struct vm_device *dev, const struct roce_event *event)
{
    unsigned int room = event->kind == ROCE_MAD ? INBOX_SIZE : INBOX_SIZE / 2;
    struct vm_roce *roce = &dev->roce;

    pthread_mutex_lock(&roce->lock);
    bool was_empty = roce->head == roce->tail;
    if (roce->inbox && roce->tail - roce->head < room) {
        roce->inbox[roce->tail++ % INBOX_SIZE] = *event;
    }
    pthread_mutex_unlock(&roce->lock);
    if (was_empty) {
        vm_device_wake(dev);
    }
}

/* As vm_roce_admits(), and has the agent log a refusal. */
static bool
check_sender(void *dev_, const uint8_t peer_gid[16])
{
    struct vm_device *dev = dev_;
    struct vm_roce *roce = &dev->roce;

    if (vm_roce_admits(roce, peer_gid)) {
        return true;
    }

    uint64_t now_ns = clock_now_ns();
    pthread_mutex_lock(&roce->lock);
    bool is_due = now_ns >= roce->next_denial_ns;
    if (is_due) {
        roce->next_denial_ns = now_ns + DENIAL_INTERVAL_NS;
    }
    pthread_mutex_unlock(&roce->lock);
    if (is_due) {
        struct roce_event event = { .kind = ROCE_DENIAL };

        memcpy(event.flow.peer_gid, peer_gid, 16);
        push_event(dev, &event);
    }
    return false;
}

static void
handle_problem(void *dev_, const char *text)
{
    struct vm_device *dev = dev_;

    pthread_mutex_lock(&dev->misc_lock);
    snprintf(dev->roce_problem, sizeof dev->roce_problem, "%s", text);
    pthread_mutex_unlock(&dev->misc_lock);
    atomic_store(&dev->hca_changed, true);
    vm_device_wake(dev);
}

static void
handle_opened(void *dev_)
{
    struct vm_device *dev = dev_;
    struct vm_roce *roce = &dev->roce;

    pthread_mutex_lock(&roce->lock);
    if (!roce->inbox) {
        roce->inbox = calloc(INBOX_SIZE, sizeof *roce->inbox);
    }
    bool has_inbox = roce->inbox != NULL;
    pthread_mutex_unlock(&roce->lock);
    handle_problem(dev, has_inbox ? "" : "path roce: out of memory; raise the "
                                         "limit and reload pvrdma-vm");
    vm_roce_announce(dev);
}

static void
handle_frame(void *dev_, const uint8_t *peer_frame, size_t size)
{
    struct roce_event event = { .kind = ROCE_CLAIM };
    struct packet_flow *flow = &event.flow;
    struct vm_device *dev = dev_;

    if (solicit_decode(peer_frame, size, &event.solicit)) {
        event.kind = ROCE_QUESTION;
        push_event(dev, &event);
    } else if (solicit_decode_probe(peer_frame, size, &event.solicit)) {
        event.kind = ROCE_PROBE;
        push_event(dev, &event);
    } else if (mld_decode_query(peer_frame, size, &event.query)) {
        event.kind = ROCE_QUERY;
        push_event(dev, &event);
    } else if (solicit_decode_claim(peer_frame, size, flow->peer_gid,
                                    flow->peer_mac)
               && vm_roce_admits(&dev->roce, flow->peer_gid)) {
        push_event(dev, &event);
    }
}

static void
handle_mad(void *dev, const struct packet_flow *flow, uint32_t peer_qpn,
           const uint8_t peer_mad[TAP_MAD_SIZE])
{
    struct roce_event event = { .kind = ROCE_MAD, .flow = *flow };

    if (peer_qpn == VM_GSI) {
        memcpy(event.mad, peer_mad, sizeof event.mad);
        push_event(dev, &event);
    }
}

const struct tap_ops vm_roce_tap_ops = {
    .open = roce_lane_open,
    .admits = check_sender,
    .opened = handle_opened,
    .frame = handle_frame,
    .mad = handle_mad,
    .problem = handle_problem,
};

/* From the wire to the guest. */

static void
run_event(struct vm_device *dev, const struct roce_event *event)
{
    const struct packet_flow *flow = &event->flow;

    switch (event->kind) {
    case ROCE_QUESTION:
        neighbours_handle_question(
            dev, &event->solicit,
            vm_roce_admits(&dev->roce, event->solicit.sender)
            ? NEIGHBOURS_ADMITTED : NEIGHBOURS_STRANGER);
        break;
    case ROCE_PROBE:
        neighbours_handle_question(dev, &event->solicit, NEIGHBOURS_PROBE);
        break;
    case ROCE_QUERY:
        neighbours_handle_query(dev, &event->query);
        break;
    case ROCE_CLAIM:
        neighbours_handle_claim(dev, flow->peer_gid, flow->peer_mac);
        break;
    case ROCE_MAD:
        if (!cm_mad_is_from(event->mad, flow->peer_gid, flow->own_gid, NULL)) {
            vm_device_log(dev, "dropped a native endpoint's MAD: it is not "
                          "for the CM, or names others' addresses");
        } else if (vm_roce_is_own(dev, flow->own_gid)) {
            neighbours_check_source(dev, flow);
            gsi_deliver(dev, event->mad, flow->own_gid, flow->peer_gid);
        }
        break;
    case ROCE_DENIAL:
        roce_session_report_denied(dev->core, flow->peer_gid);
        break;
    }
}

static bool
pop_event(struct vm_roce *roce, struct roce_event *event)
{
    pthread_mutex_lock(&roce->lock);
    bool any = roce->head != roce->tail;
    if (any) {
        *event = roce->inbox[roce->head++ % INBOX_SIZE];
    }
    pthread_mutex_unlock(&roce->lock);
    return any;
}

/* Does a bounded part of what the core's callbacks have left.  It may write to
 * the guest's memory. */
void
vm_roce_run(struct vm_device *dev)
{
    struct roce_event event;

    for (int i = 0; i < INBOX_SIZE / 8; i++) {
        if (!pop_event(&dev->roce, &event)) {
            return;
        }
        run_event(dev, &event);
    }
    vm_device_wake(dev);
}

/* From the guest to the wire. */

/* A nic_resolver that asks the wire for admitted endpoints.  The guest may ask
 * from a link-local address of its own making; the port's replaces that. */
bool
vm_roce_solicit(void *dev_, const struct solicit *guest_solicit)
{
    struct solicit solicit = *guest_solicit;
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct vm_device *dev = dev_;
    struct device_attr attr;

    if (!vm_roce_admits(&dev->roce, solicit.target)) {
        return false;
    }
    device_get_attr(dev->core, &attr);
    memcpy(solicit.sender_mac, attr.mac, sizeof attr.mac);
    if (is_link_local(solicit.sender)) {
        memcpy(solicit.sender, attr.gids[0].raw, 16);
    } else if (!vm_roce_is_own(dev, solicit.sender)) {
        vm_device_log(dev, "dropped the guest's ARP or ND: its sender is no "
                      "GID of the port; add the address to options:ip");
        return true;
    }
    tap_send_frame(dev->core, frame, solicit_encode(&solicit, frame));
    return true;
}

/* Sends 'mad', the device's copy of what 'wqe' has, from 'own_gid'.  Returns
 * false if it is not for an admitted endpoint. */
bool
vm_roce_send_mad(struct vm_device *dev, const struct swqe *wqe,
                 const uint8_t own_gid[16], uint8_t *mad)
{
    struct packet_flow flow = { .hop_limit = wqe->to.hop_limit,
                                .class_flow = wqe->to.class_flow };
    struct vm_roce *roce = &dev->roce;

    if (!vm_roce_admits(roce, wqe->to.dgid)) {
        return false;
    }
    if (!cm_mad_is_from(mad, own_gid, wqe->to.dgid, dev->caps.node_guid)) {
        vm_device_log(dev, "dropped the guest's MAD: it is not for the CM, or "
                      "names others' addresses or GUID");
        return true;
    }
    cm_mad_adjust_req(mad, atomic_load(&roce->ack_timeout),
                      atomic_load(&roce->traffic_class));
    cm_mad_default_level(mad, atomic_load(&roce->service_level));
    memcpy(flow.own_gid, own_gid, 16);
    memcpy(flow.peer_gid, wqe->to.dgid, 16);
    memcpy(flow.peer_mac, wqe->dmac, 6);
    if (!tap_send_mad(dev->core, &flow, VM_GSI, mad) && cm_mad_opens(mad)) {
        neighbours_check_next_hop(dev, &flow);
    }
    return true;
}

/* Announcements. */

/* As neighbours_run_timer(). */
int
vm_roce_run_timer(struct vm_device *dev, int timeout_ms)
{
    struct vm_roce *roce = &dev->roce;

    if (atomic_load(&roce->must_announce)) {
        atomic_store(&roce->must_announce, false);
        neighbours_announce(&roce->neighbours);
    }
    return neighbours_run_timer(dev, timeout_ms);
}
