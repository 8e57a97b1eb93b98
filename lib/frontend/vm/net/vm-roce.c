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
#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"
#include "transport/roce/roce.h"
#include "verbs/tap.h"
#include "verbs/wr.h"
#include "wire/solicit.h"

/* Events that may wait for the main loop.  Peers repeat what is dropped. */
#define INBOX_SIZE 512

#define DENIAL_INTERVAL_NS (1000 * CLOCK_NS_PER_MS)

/* The pause doubles after each announcement. */
#define N_ANNOUNCEMENTS 6
#define FIRST_PAUSE_NS (50 * CLOCK_NS_PER_MS)

/* IPv6, UDP, BTH, RETH, immediate data and ICRC. */
#define MAX_OVERHEAD (40 + 8 + 12 + 16 + 4 + 4)
#define MIN_PATH_MTU 256

enum roce_event_kind {
    ROCE_QUESTION,              /* The peer asks who has 'own_gid'. */
    ROCE_CLAIM,                 /* The peer says that it has 'peer_mac'. */
    ROCE_MAD,
    ROCE_DENIAL,                /* The peer is not admitted. */
};

struct roce_event {
    enum roce_event_kind kind;
    struct packet_flow flow;    /* Only its addresses count. */
    uint8_t mad[CM_MAD_SIZE];   /* Of a ROCE_MAD. */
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
is_admitted(struct vm_roce *roce, const uint8_t gid[16])
{
    pthread_mutex_lock(&roce->lock);
    bool admitted = admission_has(&roce->admission, gid);
    pthread_mutex_unlock(&roce->lock);
    return admitted;
}

static bool
is_link_local(const uint8_t gid[16])
{
    return gid[0] == 0xfe && gid[1] == 0x80;
}

/* Has the guest bound 'gid', and does the port have it? */
static bool
is_own(const struct vm_device *dev, const uint8_t gid[16])
{
    for (uint32_t i = 0; i < VM_N_GIDS; i++) {
        if (vm_port_gid(dev, i) != VM_NO_GID
            && !memcmp(dev->gids[i], gid, 16)) {
            return true;
        }
    }
    return false;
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

/* As is_admitted(), and has the agent log a refusal. */
static bool
check_sender(void *dev_, const uint8_t peer_gid[16])
{
    struct vm_device *dev = dev_;
    struct vm_roce *roce = &dev->roce;

    if (is_admitted(roce, peer_gid)) {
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
    struct solicit solicit;

    if (solicit_decode(peer_frame, size, &solicit)) {
        event.kind = ROCE_QUESTION;
        memcpy(flow->own_gid, solicit.target, 16);
        memcpy(flow->peer_gid, solicit.sender, 16);
        memcpy(flow->peer_mac, solicit.sender_mac, 6);
        push_event(dev, &event);
    } else if (solicit_decode_claim(peer_frame, size, flow->peer_gid,
                                    flow->peer_mac)
               && is_admitted(&dev->roce, flow->peer_gid)) {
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

void
vm_roce_handle_link(void *dev_, const struct port_msg_roce_link *msg)
{
    struct vm_device *dev = dev_;
    struct vm_roce *roce = &dev->roce;

    pthread_mutex_lock(&roce->lock);
    bool was_empty = !roce->admission.n_ranges;
    bool is_complete = admission_update(&roce->admission, msg);
    atomic_store(&roce->mtu, roce->admission.n_ranges ? msg->mtu : 0);
    atomic_store(&roce->traffic_class, msg->traffic_class);
    atomic_store(&roce->ack_timeout, msg->ack_timeout);
    pthread_mutex_unlock(&roce->lock);
    if (is_complete && was_empty) {
        vm_roce_announce(dev);
    }
}

/* From the wire to the guest. */

/* A Linux peer solicits from its link-local address, whichever one is
 * admitted. */
static void
answer_question(struct vm_device *dev, const struct packet_flow *flow)
{
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct device_attr attr;
    struct solicit solicit;

    if (is_own(dev, flow->own_gid)
        && (is_link_local(flow->peer_gid) ? atomic_load(&dev->roce.mtu) != 0
            : check_sender(dev, flow->peer_gid))) {
        memcpy(solicit.target, flow->own_gid, 16);
        memcpy(solicit.sender, flow->peer_gid, 16);
        memcpy(solicit.sender_mac, flow->peer_mac, 6);
        device_get_attr(dev->core, &attr);
        tap_send_frame(dev->core, frame,
                       solicit_encode_answer(&solicit, attr.mac, frame));
    }
}

static void
run_event(struct vm_device *dev, const struct roce_event *event)
{
    const struct packet_flow *flow = &event->flow;

    switch (event->kind) {
    case ROCE_QUESTION:
        answer_question(dev, flow);
        break;
    case ROCE_CLAIM:
        if (dev->nic) {
            nic_announce(dev->nic, flow->peer_gid, flow->peer_mac);
            nic_answer(dev->nic, flow->peer_gid, flow->peer_mac);
        }
        break;
    case ROCE_MAD:
        if (!cm_mad_is_from(event->mad, flow->peer_gid, flow->own_gid, NULL)) {
            vm_device_log(dev, "dropped a native endpoint's MAD: it is not "
                          "for the CM, or names others' addresses");
        } else if (is_own(dev, flow->own_gid)) {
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

    if (!is_admitted(&dev->roce, solicit.target)) {
        return false;
    }
    device_get_attr(dev->core, &attr);
    memcpy(solicit.sender_mac, attr.mac, sizeof attr.mac);
    if (is_link_local(solicit.sender)) {
        memcpy(solicit.sender, attr.gids[0].raw, 16);
    } else if (!is_own(dev, solicit.sender)) {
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

    if (!is_admitted(roce, wqe->to.dgid)) {
        return false;
    }
    if (!cm_mad_is_from(mad, own_gid, wqe->to.dgid, dev->caps.node_guid)) {
        vm_device_log(dev, "dropped the guest's MAD: it is not for the CM, or "
                      "names others' addresses or GUID");
        return true;
    }
    cm_mad_adjust_req(mad, atomic_load(&roce->ack_timeout),
                      atomic_load(&roce->traffic_class));
    memcpy(flow.own_gid, own_gid, 16);
    memcpy(flow.peer_gid, wqe->to.dgid, 16);
    memcpy(flow.peer_mac, wqe->dmac, 6);
    tap_send_mad(dev->core, &flow, VM_GSI, mad);
    return true;
}

/* Returns the traffic class of packets for 'peer_gid'. */
uint8_t
vm_roce_traffic_class(struct vm_roce *roce, const uint8_t peer_gid[16],
                      uint8_t guest_class)
{
    uint8_t class = atomic_load(&roce->traffic_class);

    return class && !guest_class && is_admitted(roce, peer_gid) ? class
                                                                : guest_class;
}

/* Returns the largest path MTU up to 'path_mtu' that the link carries. */
uint32_t
vm_roce_limit_mtu(const struct vm_roce *roce, uint32_t path_mtu)
{
    uint32_t mtu = atomic_load(&roce->mtu);

    while (mtu && path_mtu > MIN_PATH_MTU && path_mtu + MAX_OVERHEAD > mtu) {
        path_mtu /= 2;
    }
    return path_mtu;
}

/* Announcements. */

/* Has the guest's addresses announced, so that switches and peers learn where
 * they are now. */
void
vm_roce_announce(struct vm_device *dev)
{
    if (atomic_load(&dev->roce.mtu)) {
        atomic_store(&dev->roce.must_announce, true);
        vm_device_wake(dev);
    }
}

static void
send_announcements(struct vm_device *dev)
{
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    for (uint32_t i = 0; i < attr.n_gids; i++) {
        const uint8_t *gid = attr.gids[i].raw;

        if (is_own(dev, gid)) {
            tap_send_frame(dev->core, frame,
                           solicit_encode_announcement(gid, attr.mac, frame));
        }
    }
}

/* Sends the announcements that are due.  Returns 'timeout_ms', for poll(), or
 * less if the next ones come sooner.  A frozen VM may be running elsewhere. */
int
vm_roce_run_timer(struct vm_device *dev, int timeout_ms)
{
    struct vm_roce *roce = &dev->roce;

    if (atomic_load(&roce->must_announce)) {
        atomic_store(&roce->must_announce, false);
        roce->n_announcements = N_ANNOUNCEMENTS;
        roce->announce_ns = 0;
    }
    if (!roce->n_announcements || vm_device_is_frozen(dev)) {
        return timeout_ms;
    }

    uint64_t now_ns = clock_now_ns();
    if (now_ns >= roce->announce_ns) {
        unsigned int n_sent = N_ANNOUNCEMENTS - roce->n_announcements--;

        send_announcements(dev);
        roce->announce_ns = now_ns + (FIRST_PAUSE_NS << n_sent);
    }

    int ms = (int) ((roce->announce_ns - now_ns) / CLOCK_NS_PER_MS) + 1;
    return timeout_ms >= 0 && timeout_ms < ms ? timeout_ms : ms;
}
