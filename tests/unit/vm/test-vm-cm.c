/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The CM proxy between a scripted guest and a scripted peer.  MADs are written
 * and read at the IBTA's offsets, not through cm-mad.c. */

#include <CUnit/Basic.h>
#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/net/cm-proxy.h"
#include "support/cunit-run.h"
#include "support/poke.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

enum { REQ = 0x10, MRA, REJ, REP, RTU, DREQ, DREP, SIDR_REQ, SIDR_REP };

#define TCP_SERVICE 0x01061c06
#define UDP_SERVICE 0x01111c06
#define GUEST_ID 0xa1a2a3a4
#define GUEST_QPN 0x111213
#define GUEST_PSN 0x212223
#define PEER_ID 0xb1b2b3b4
#define PEER_QPN 0x313233
#define PEER_PSN 0x414243

static const uint8_t own4[16] = { [10] = 0xff, 0xff, 10, 0, 0, 1 };
static const uint8_t peer4[16] = { [10] = 0xff, 0xff, 10, 0, 0, 2 };
static const uint8_t own6[16] = { 0xfd, [15] = 1 };
static const uint8_t peer6[16] = { 0xfd, [15] = 2 };
static uint8_t name[16] = "peer";
static uint32_t native_qpn;     /* The guest's QP on the HCA, or 0. */

static struct cm_proxy *proxy;
static const uint8_t *own, *peer;       /* The GIDs in use. */

/* What the proxy has sent and the test has not looked at. */
#define QUEUE 32
static uint8_t mads[QUEUE][256];
static struct port_msg_cm msgs[QUEUE];
static unsigned int n_mads, n_mads_seen, n_msgs, n_msgs_seen;

static uint8_t mad[256];        /* The MAD being written, or the last taken. */
static uint8_t *const body = mad + 24;
static struct port_msg_cm out;  /* The last message taken... */
static struct cm_msg msg;       /* ...and its data. */
static uint32_t number;         /* The proxy's ID of the connection. */

static void
to_guest(void *aux, const uint8_t raw[256], const uint8_t own_gid[16],
         const uint8_t peer_gid[16])
{
    (void) aux;
    CU_ASSERT(!memcmp(own_gid, own, 16) && !memcmp(peer_gid, peer, 16));
    memcpy(mads[n_mads++ % QUEUE], raw, 256);
}

static void
to_peer(void *aux, struct port_msg_cm *m)
{
    (void) aux;
    msgs[n_msgs++ % QUEUE] = *m;
}

static bool
is_native_qp(void *aux, uint32_t qpn)
{
    (void) aux;
    return qpn == native_qpn;
}

#define N_QUEUES 65

/* Of the guest's QPs from GUEST_QPN on.  A PSN of 0 is not known. */
static uint32_t rq_psns[N_QUEUES];
static uint32_t sq_indices[N_QUEUES];
static bool has_failed[N_QUEUES];
static uint16_t controller_id;  /* In the next request to a gateway. */

static bool
get_rq_psn(void *aux, uint32_t qpn, uint32_t *psnp)
{
    *psnp = rq_psns[qpn - GUEST_QPN];
    return *psnp;
}

static uint32_t
get_sq_index(void *aux, uint32_t qpn)
{
    return sq_indices[qpn - GUEST_QPN];
}

static void
fail_qp(void *aux, uint32_t qpn)
{
    has_failed[qpn - GUEST_QPN] = true;
}

static void
drain(void)
{
    n_mads_seen = n_mads;
    n_msgs_seen = n_msgs;
}

static bool
quiet(void)
{
    return n_mads_seen == n_mads && n_msgs_seen == n_msgs;
}

static void
start(void)
{
    static const struct cm_proxy_ops ops = {
        to_guest, to_peer, is_native_qp, get_rq_psn, get_sq_index, fail_qp,
    };

    cm_proxy_destroy(proxy);
    proxy = cm_proxy_create(&ops, NULL);
    own = own4;
    peer = peer4;
    controller_id = 0;
    memset(has_failed, 0, sizeof has_failed);
    drain();
}

static void
put(int at, int size, uint64_t value)
{
    for (int i = size - 1; i >= 0; i--, value >>= 8) {
        body[at + i] = value;
    }
}

static uint64_t
get(int at, int size)
{
    uint64_t value = 0;

    for (int i = 0; i < size; i++) {
        value = value << 8 | body[at + i];
    }
    return value;
}

/* Takes the next MAD and returns whether it is of 'kind'. */
static bool
guest_gets(int kind)
{
    if (n_mads_seen == n_mads) {
        return false;
    }
    memcpy(mad, mads[n_mads_seen++ % QUEUE], sizeof mad);
    return get(-24, 4) == 0x01070203 && mad[16] == 0 && mad[17] == kind;
}

/* Takes the next message and returns whether it is of 'kind'. */
static bool
peer_gets(int kind)
{
    if (n_msgs_seen == n_msgs) {
        return false;
    }
    out = msgs[n_msgs_seen++ % QUEUE];
    memcpy(&msg, out.data, sizeof msg);
    return cm_msg_check(&msg, out.size) && msg.kind == kind
           && !memcmp(out.own_gid, own, 16) && !memcmp(out.peer_gid, peer, 16);
}

static void
begin_mad(int kind, uint32_t first, uint32_t second)
{
    memset(mad, 0, sizeof mad);
    put(-24, 4, 0x01070203);
    mad[15] = 77;               /* Transaction ID. */
    mad[17] = kind;
    put(0, 4, first);
    put(4, 4, second);
}

static void
send_mad(void)
{
    cm_proxy_from_guest(proxy, mad, own, peer);
}

static void
guest_says(int kind)
{
    begin_mad(kind, GUEST_ID, number);
    send_mad();
}

static void
begin_req(uint32_t id)
{
    begin_mad(REQ, id, 0);
    put(8, 8, TCP_SERVICE);
    put(32, 4, GUEST_QPN << 8 | 3);
    body[39] = 5;
    body[43] = 20 << 3 | 1;
    put(44, 4, GUEST_PSN << 8 | 20 << 3 | 6);
    body[50] = 4 << 4 | 2;
    body[51] = 15 << 4 | 8;
    body[92] = 0x68;
    body[95] = 19 << 3;
    body[141] = 4 << 4;
    put(142, 2, 40000);
    body[176] = 'a';
    body[231] = 'z';
}

static void
guest_requests(void)
{
    begin_req(GUEST_ID);
    send_mad();
}

static void
guest_replies(void)
{
    begin_mad(REP, GUEST_ID, number);
    put(12, 3, GUEST_QPN);
    put(20, 3, GUEST_PSN);
    put(24, 4, 0x030501d0);     /* Also flow control, 6 RNR retries, SRQ. */
    body[36] = 'a';
    body[231] = 'z';
    send_mad();
}

static struct cm_msg
peer_msg(int kind)
{
    return (struct cm_msg) {
        .version = CM_MSG_VERSION, .kind = kind, .qp_type = 2,
        .from = htonl(PEER_ID), .to = kind == CM_MSG_REQ ? 0 : htonl(number),
        .qpn = htonl(PEER_QPN), .psn = htonl(PEER_PSN),
        .qkey = htonl(0x01234567), .port = htons(50000),
        .responder_resources = 2, .initiator_depth = 9, .retry_count = 200,
        .rnr_retry_count = 3, .flow_control = 1, .srq = 1,
        .traffic_class = 0x20, .private_size = 2, .private_data = "hi!",
    };
}

static struct port_msg_cm
wrap(struct cm_msg m)
{
    struct port_msg_cm in = {
        .size = sizeof m,
        .service = m.qp_type == 4 ? UDP_SERVICE : TCP_SERVICE,
    };

    memcpy(in.own_gid, own, 16);
    memcpy(in.peer_gid, peer, 16);
    memcpy(in.peer, name, 16);
    memcpy(in.data, &m, sizeof m);
    return in;
}

static void
peer_sends(struct cm_msg m)
{
    struct port_msg_cm in = wrap(m);

    cm_proxy_from_peer(proxy, &in);
}

static void
peer_says(int kind)
{
    peer_sends(peer_msg(kind));
}

/* The agent returns the last message taken. */
static void
bounce(int error)
{
    out.error = error;
    cm_proxy_from_peer(proxy, &out);
}

static void
tick(int n)
{
    for (int i = 0; i < n; i++) {
        drain();
        cm_proxy_again(proxy, false);
    }
}

static void
start_active(void)
{
    start();
    guest_requests();
    CU_ASSERT(peer_gets(CM_MSG_REQ));
    number = ntohl(msg.from);
}

static void
start_passive(void)
{
    start();
    peer_says(CM_MSG_REQ);
    CU_ASSERT(peer_gets(CM_MSG_KEEP) && guest_gets(REQ));
    number = get(0, 4);
}

static void
start_established(void)
{
    start_active();
    peer_says(CM_MSG_REP);
    guest_says(RTU);
    CU_ASSERT(guest_gets(REP) && peer_gets(CM_MSG_RTU) && quiet());
}

static bool
has_ids(void)
{
    return get(0, 4) == number && get(4, 4) == GUEST_ID;
}

static uint32_t
rq_psn(uint32_t qpn, uint32_t dest_qpn, uint32_t psn)
{
    struct cm_proxy_rtr rtr = { psn, 4, NULL };

    cm_proxy_correct_rtr(proxy, qpn, peer, dest_qpn, &rtr);
    CU_ASSERT(rtr.path_mtu == 4);       /* Between ports it stays. */
    return rtr.rq_psn;
}

static void
test_cm_active(void)
{
    start_active();
    CU_ASSERT(out.service == TCP_SERVICE && !out.peer[0] && !msg.to);
    CU_ASSERT(msg.qp_type == 2 && ntohl(msg.qpn) == GUEST_QPN);
    CU_ASSERT(msg.responder_resources == 3 && msg.initiator_depth == 5);
    CU_ASSERT(msg.retry_count == 6 && msg.rnr_retry_count == 2);
    CU_ASSERT(msg.flow_control == 1 && msg.srq == 1);
    CU_ASSERT(msg.path_mtu == 4 && msg.ack_timeout == 19);
    CU_ASSERT(msg.traffic_class == 0x68 && ntohs(msg.port) == 40000);
    CU_ASSERT(msg.private_size == 56 && msg.private_data[0] == 'a'
              && msg.private_data[55] == 'z');
    uint32_t announced_psn = ntohl(msg.psn);

    peer_says(CM_MSG_KEEP);
    CU_ASSERT(guest_gets(MRA) && has_ids() && !body[8] && body[9] >> 3 == 24);
    peer_says(CM_MSG_REP);
    CU_ASSERT(guest_gets(REP) && has_ids() && mad[15] == 77);
    CU_ASSERT(get(12, 3) == PEER_QPN && get(20, 3) == announced_psn);
    CU_ASSERT(get(24, 4) == 0x02090170 && !memcmp(body + 36, "hi", 3));

    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, GUEST_PSN) == PEER_PSN);
    CU_ASSERT(rq_psn(GUEST_QPN + 1, PEER_QPN, GUEST_PSN) == GUEST_PSN);
    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN + 1, GUEST_PSN) == GUEST_PSN);
    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, 7) == 7);

    guest_says(RTU);
    CU_ASSERT(peer_gets(CM_MSG_RTU) && ntohl(msg.to) == PEER_ID
              && !memcmp(out.peer, name, 16));
    guest_says(DREQ);
    CU_ASSERT(peer_gets(CM_MSG_DREQ) && quiet());
    peer_says(CM_MSG_DREP);
    CU_ASSERT(guest_gets(DREP) && has_ids() && quiet());
    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, GUEST_PSN) == GUEST_PSN);
    CU_ASSERT(cm_proxy_again(proxy, false));
    tick(10);
    CU_ASSERT(!cm_proxy_again(proxy, false));
}

static void
test_cm_passive(void)
{
    static const uint8_t ips[32] = { [12] = 10, 0, 0, 2, [28] = 10, 0, 0, 1 };

    start_passive();
    CU_ASSERT(ntohl(msg.from) == number && ntohl(msg.to) == PEER_ID);
    CU_ASSERT(get(8, 8) == TCP_SERVICE && get(32, 4) == (PEER_QPN << 8 | 2));
    CU_ASSERT(body[39] == 9 && body[43] == (20 << 3 | 1));
    CU_ASSERT(body[47] == (20 << 3 | 7) && get(48, 4) == 0xffff33f8);
    CU_ASSERT(!memcmp(body + 56, peer, 16) && !memcmp(body + 72, own, 16));
    CU_ASSERT(body[92] == 0x20 && body[93] > 1 && body[95] == 19 << 3);
    CU_ASSERT(get(140, 4) == (0x40 << 16 | 50000));
    CU_ASSERT(!memcmp(body + 144, ips, 32) && !memcmp(body + 176, "hi", 3));
    uint32_t sq_psn = get(44, 3);

    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, GUEST_PSN) == PEER_PSN);
    guest_replies();
    CU_ASSERT(peer_gets(CM_MSG_REP) && ntohl(msg.qpn) == GUEST_QPN);
    CU_ASSERT(ntohl(msg.psn) == sq_psn && msg.rnr_retry_count == 6);
    CU_ASSERT(msg.responder_resources == 3 && msg.initiator_depth == 5);
    CU_ASSERT(msg.srq && msg.flow_control && msg.private_size == 196);
    CU_ASSERT(msg.private_data[0] == 'a' && msg.private_data[195] == 'z');
    peer_says(CM_MSG_RTU);
    CU_ASSERT(guest_gets(RTU) && has_ids());
    peer_says(CM_MSG_KEEP);
    CU_ASSERT(quiet());

    peer_says(CM_MSG_DREQ);
    CU_ASSERT(peer_gets(CM_MSG_DREP) && guest_gets(DREQ) && has_ids());
    CU_ASSERT(get(8, 3) == GUEST_QPN);
    tick(2);
    CU_ASSERT(guest_gets(DREQ));
    guest_says(DREP);
    tick(2);
    CU_ASSERT(quiet());
}

/* Also: a VM's path attributes, and a QPN that the peer reuses. */
static void
test_cm_ipv6(void)
{
    struct cm_msg m = peer_msg(CM_MSG_REQ);

    start();
    own = own6;
    peer = peer6;
    m.path_mtu = 5;
    m.ack_timeout = 19;
    peer_sends(m);
    CU_ASSERT(guest_gets(REQ) && body[141] == 0x60);
    CU_ASSERT(!memcmp(body + 144, peer, 16) && !memcmp(body + 160, own, 16));
    CU_ASSERT(body[50] >> 4 == 5 && body[95] >> 3 == 19);

    uint64_t guid = get(16, 8);
    m.psn = htonl(5);
    peer_sends(m);
    CU_ASSERT(guest_gets(REQ) && get(16, 8) != guid);
    CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, GUEST_PSN) == 5);
}

/* Does the guest's QP get the receive PSN and the MTU of the host's kernel? */
static bool
has_native_rtr(void)
{
    struct cm_proxy_rtr rtr = { GUEST_PSN, 4, NULL };

    cm_proxy_correct_rtr(proxy, GUEST_QPN, peer, PEER_QPN, &rtr);
    return rtr.rq_psn == PEER_PSN && rtr.path_mtu == 2;
}

static void
native_says(int kind)
{
    struct cm_msg m = peer_msg(kind);

    m.send_psn = htonl(0x515253);
    m.path_mtu = 2;
    peer_sends(m);
}

static void
test_cm_native(void)
{
    start_active();
    CU_ASSERT(msg.flags & CM_MSG_QPN_VIRTUAL);

    port_cm_set_native(name);
    native_qpn = GUEST_QPN;
    start_active();
    CU_ASSERT(!(msg.flags & CM_MSG_QPN_VIRTUAL));
    native_says(CM_MSG_REP);
    CU_ASSERT(guest_gets(REP) && get(20, 3) == 0x515253 && has_native_rtr());

    start();
    native_says(CM_MSG_REQ);
    CU_ASSERT(peer_gets(CM_MSG_KEEP) && guest_gets(REQ));
    CU_ASSERT(get(44, 3) == 0x515253 && body[50] >> 4 == 2);
    CU_ASSERT(has_native_rtr());
    number = get(0, 4);
    native_qpn = 0;
    guest_replies();
    CU_ASSERT(peer_gets(CM_MSG_REP) && msg.flags & CM_MSG_QPN_VIRTUAL);

    /* Silence is not the consumer's rejection, whose data NVMe would read. */
    start_active();
    struct cm_msg m = peer_msg(CM_MSG_REJ);
    m.reason = 4;
    m.error = htonl(ETIMEDOUT);
    peer_sends(m);
    CU_ASSERT(guest_gets(REJ) && get(10, 2) == 12);
    strncpy((char *) name, "peer", sizeof name);
}

static void
test_cm_reject(void)
{
    start_active();
    struct cm_msg m = peer_msg(CM_MSG_REJ);
    m.reason = 28;
    m.private_size = 255;
    m.private_data[147] = 'y';
    m.private_data[148] = 'z';
    peer_sends(m);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(guest_gets(REJ) && has_ids() && get(8, 4) == 28);
        CU_ASSERT(body[84] == 'h' && body[231] == 'y' && quiet());
        guest_requests();
    }

    start_passive();
    begin_mad(REJ, 0, number);
    put(10, 2, 8);
    body[84] = 'n';
    send_mad();
    for (int i = 0; i < 2; i++) {
        CU_ASSERT(peer_gets(CM_MSG_REJ) && msg.reason == 8 && quiet());
        CU_ASSERT(msg.private_size == 148 && msg.private_data[0] == 'n');
        peer_says(CM_MSG_REQ);
    }
}

static void
test_cm_cancel(void)
{
    /* The guest finds the request by the GUID. */
    start_passive();
    uint64_t guid = get(16, 8);
    peer_says(CM_MSG_REJ);
    CU_ASSERT(guest_gets(REJ) && get(0, 4) == number && get(10, 2) == 4);
    CU_ASSERT(body[9] >> 1 == 8 && get(12, 8) == guid);
    guest_replies();
    CU_ASSERT(guest_gets(REJ) && has_ids() && body[8] >> 6 == 1 && quiet());

    /* The peer is told as soon as it has a name. */
    start_active();
    begin_mad(REJ, GUEST_ID, 0);
    put(10, 2, 4);
    send_mad();
    CU_ASSERT(quiet());
    peer_says(CM_MSG_KEEP);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && ntohl(msg.to) == PEER_ID && quiet());

    /* A DREQ that comes before the guest's RTU. */
    start_active();
    peer_says(CM_MSG_REP);
    peer_says(CM_MSG_DREQ);
    drain();
    guest_says(RTU);
    CU_ASSERT(guest_gets(DREQ) && quiet());

    /* DREQs that cross. */
    start_established();
    guest_says(DREQ);
    drain();
    peer_says(CM_MSG_DREQ);
    CU_ASSERT(guest_gets(DREP) && peer_gets(CM_MSG_DREP) && quiet());
}

static void
test_cm_private_data_too_long(void)
{
    struct cm_msg m = peer_msg(CM_MSG_REQ);

    start();
    m.private_size = 255;
    m.private_data[55] = 1;
    peer_sends(m);
    CU_ASSERT(guest_gets(REQ) && body[231] == 1);
    start();
    m.private_data[56] = 1;
    peer_sends(m);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && msg.reason == 5 && quiet());

    start_active();
    m = peer_msg(CM_MSG_REP);
    m.private_size = 197;
    m.private_data[196] = 1;
    peer_sends(m);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && guest_gets(REJ) && get(8, 4) == 5);
}

static void
test_cm_datagrams(void)
{
    for (int refuse = 0; refuse < 2; refuse++) {
        start();
        begin_mad(SIDR_REQ, GUEST_ID, 0xffff0000);
        put(8, 8, UDP_SERVICE);
        put(16, 4, 0x40 << 16 | 40000);
        body[52] = 'a';
        send_mad();
        CU_ASSERT(peer_gets(CM_MSG_REQ) && msg.qp_type == 4);
        CU_ASSERT(out.service == UDP_SERVICE && ntohs(msg.port) == 40000);
        CU_ASSERT(msg.private_size == 180 && msg.private_data[0] == 'a');
        number = ntohl(msg.from);
        if (refuse) {
            bounce(ECONNREFUSED);
        } else {
            peer_says(CM_MSG_KEEP);
            peer_says(CM_MSG_REP);
        }
        CU_ASSERT(guest_gets(SIDR_REP) && get(0, 4) == GUEST_ID);
        CU_ASSERT(body[4] == refuse && get(12, 8) == UDP_SERVICE && quiet());
        CU_ASSERT(refuse || (get(8, 3) == PEER_QPN && body[96] == 'h'
                             && get(20, 4) == 0x01234567));

        struct cm_msg m = peer_msg(CM_MSG_REQ);
        m.qp_type = 4;
        peer_sends(m);
        CU_ASSERT(peer_gets(CM_MSG_KEEP) && guest_gets(SIDR_REQ));
        CU_ASSERT(get(8, 8) == UDP_SERVICE && body[17] == 0x40);
        CU_ASSERT(get(32, 4) == 0x0a000002 && body[52] == 'h');
        begin_mad(SIDR_REP, get(0, 4), refuse << 24);
        put(8, 3, GUEST_QPN);
        put(20, 4, 99);
        send_mad();
        send_mad();
        for (int i = 0; i < 2; i++) {
            CU_ASSERT(refuse ? peer_gets(CM_MSG_REJ) && msg.reason == 8
                      : peer_gets(CM_MSG_REP) && ntohl(msg.qkey) == 99
                        && ntohl(msg.qpn) == GUEST_QPN);
            CU_ASSERT(quiet());
            peer_sends(m);
        }
    }
}

static void
test_cm_repeats(void)
{
    start_active();
    guest_requests();
    tick(1);
    CU_ASSERT(quiet());
    tick(1);
    CU_ASSERT(peer_gets(CM_MSG_REQ) && ntohl(msg.from) == number);
    peer_says(CM_MSG_KEEP);
    drain();
    guest_requests();
    CU_ASSERT(guest_gets(MRA));
    cm_proxy_again(proxy, true);
    CU_ASSERT(peer_gets(CM_MSG_REQ) && ntohl(msg.to) == PEER_ID);
    peer_says(CM_MSG_REP);
    tick(2);
    CU_ASSERT(guest_gets(REP) && quiet());
    guest_says(RTU);
    drain();
    peer_says(CM_MSG_REP);
    CU_ASSERT(peer_gets(CM_MSG_RTU) && quiet());
    tick(8);
    CU_ASSERT(peer_gets(CM_MSG_KEEP));
    cm_proxy_again(proxy, true);
    CU_ASSERT(peer_gets(CM_MSG_KEEP) && quiet());

    start_passive();
    peer_says(CM_MSG_REQ);
    CU_ASSERT(peer_gets(CM_MSG_KEEP) && quiet());
    tick(2);
    CU_ASSERT(guest_gets(REQ) && get(0, 4) == number);
    guest_replies();
    drain();
    peer_says(CM_MSG_REQ);
    CU_ASSERT(peer_gets(CM_MSG_REP));
    peer_says(CM_MSG_KEEP);     /* Stands for a lost RTU. */
    CU_ASSERT(guest_gets(RTU));
    guest_replies();
    CU_ASSERT(guest_gets(RTU) && quiet());
}

static void
test_cm_expiry(void)
{
    start_active();
    tick(16);
    CU_ASSERT(guest_gets(REJ) && get(8, 4) == 12);

    start_active();
    peer_says(CM_MSG_KEEP);
    tick(61);
    CU_ASSERT(peer_gets(CM_MSG_REJ));

    start_passive();
    tick(15);
    guest_says(MRA);
    tick(15);
    CU_ASSERT(guest_gets(REQ) && quiet());
    tick(1);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && msg.reason == 4);

    start_established();
    tick(1000);
    guest_says(DREQ);
    CU_ASSERT(peer_gets(CM_MSG_KEEP) && peer_gets(CM_MSG_DREQ));
    tick(5);
    CU_ASSERT(guest_gets(DREP));
}

static void
test_cm_peer_lost(void)
{
    start_active();
    bounce(ENOBUFS);
    CU_ASSERT(quiet());
    bounce(ECONNREFUSED);
    CU_ASSERT(guest_gets(REJ) && get(8, 4) == 8);
    start_active();
    bounce(EACCES);
    CU_ASSERT(guest_gets(REJ) && get(8, 4) == 12);

    start_established();
    for (int i = 0; i < 14; i++) {
        bounce(EHOSTUNREACH);
    }
    CU_ASSERT(quiet());
    bounce(EHOSTUNREACH);
    CU_ASSERT(guest_gets(DREQ));

    start_established();
    peer_says(CM_MSG_REJ);
    CU_ASSERT(guest_gets(DREQ) && has_ids());

    start_established();
    struct port_msg_cm gone = wrap(peer_msg(0));
    gone.hdr.flags = PORT_CM_GONE;
    gone.peer[15] ^= 1;
    cm_proxy_from_peer(proxy, &gone);
    CU_ASSERT(quiet());
    gone.peer[15] ^= 1;
    cm_proxy_from_peer(proxy, &gone);
    CU_ASSERT(guest_gets(DREQ) && quiet());
}

/* Another session cannot end a connection, nor can the return of the answer
 * that it gets. */
static void
test_cm_stranger(void)
{
    start_established();
    struct port_msg_cm in = wrap(peer_msg(CM_MSG_DREQ));
    in.peer[0] ^= 1;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(peer_gets(CM_MSG_DREP) && out.peer[0] == in.peer[0]);
    bounce(ECONNREFUSED);
    CU_ASSERT(quiet());

    /* The same with a request of its own, while the peer has no name. */
    start_active();
    struct cm_msg m = peer_msg(CM_MSG_REQ);
    m.to = htonl(number);
    peer_sends(m);
    CU_ASSERT(peer_gets(CM_MSG_REJ));
    bounce(ECONNREFUSED);
    peer = peer6;
    peer_says(CM_MSG_REP);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && quiet());
}

static void
test_cm_unsupported(void)
{
    start();
    begin_req(1);
    body[43] |= 3 << 1;         /* XRC. */
    send_mad();
    CU_ASSERT(guest_gets(REJ) && get(4, 4) == 1 && get(8, 4) == 9);
    begin_req(2);
    body[8] = 0x10;             /* No service of rdma_cm. */
    send_mad();
    CU_ASSERT(guest_gets(REJ) && get(8, 4) == 8);
    begin_req(3);
    mad[1] = 3;                 /* Subnet administration. */
    send_mad();
    guest_says(DREQ);
    CU_ASSERT(guest_gets(DREP) && has_ids());

    struct cm_msg m = peer_msg(CM_MSG_REQ);
    m.qp_type = 3;              /* UC. */
    peer_sends(m);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && msg.reason == 9 && quiet());
}

/* Delivers what the proxy has sent to its own session. */
static void
loop_back(void)
{
    for (int i = 0; i < QUEUE && n_msgs_seen != n_msgs; i++) {
        struct port_msg_cm in = msgs[n_msgs_seen++ % QUEUE];

        memcpy(in.peer, name, 16);
        cm_proxy_from_peer(proxy, &in);
    }
}

static void
test_cm_own_address(void)
{
    start();
    peer = own;
    begin_req(GUEST_ID + 1);
    put(32, 3, PEER_QPN);
    put(44, 3, PEER_PSN);
    send_mad();
    loop_back();
    CU_ASSERT(guest_gets(REQ));
    number = get(0, 4);
    uint32_t server_sq_psn = get(44, 3);
    uint32_t server_rq_psn = rq_psn(GUEST_QPN, PEER_QPN, GUEST_PSN);
    guest_replies();
    loop_back();
    CU_ASSERT(guest_gets(MRA) && guest_gets(REP) && get(4, 4) == GUEST_ID + 1);
    CU_ASSERT(get(20, 3) == server_rq_psn);
    CU_ASSERT(rq_psn(PEER_QPN, GUEST_QPN, PEER_PSN) == server_sq_psn);
    begin_mad(RTU, GUEST_ID + 1, get(0, 4));
    send_mad();
    loop_back();
    CU_ASSERT(guest_gets(RTU) && has_ids() && quiet());
}

static void
test_cm_limits(void)
{
    struct cm_msg m = peer_msg(CM_MSG_REQ);
    uint8_t gid[16] = { 0xfd };

    start();
    peer = gid;
    for (unsigned int g = 0; g < 5; g++) {
        unsigned int before = n_mads;

        gid[15] = g;
        for (int i = 0; i < CM_PROXY_MAX_PENDING_PER_GID + 9; i++) {
            m.from++;
            peer_sends(m);
        }
        CU_ASSERT(n_mads - before == (g < 4 ? CM_PROXY_MAX_PENDING / 4 : 0));
    }

    start_active();
    struct port_msg_cm first = out;
    for (uint32_t id = 1; id < CM_PROXY_MAX_CONNS; id++) {
        begin_req(id);
        send_mad();
    }
    CU_ASSERT(n_mads == n_mads_seen);
    drain();
    begin_req(GUEST_ID + 1);
    send_mad();
    CU_ASSERT(guest_gets(REJ) && get(8, 4) == 3);
    peer_says(CM_MSG_REQ);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && msg.reason == 3);

    /* A closed connection gives way. */
    out = first;
    bounce(ECONNREFUSED);
    drain();
    peer_says(CM_MSG_REQ);
    CU_ASSERT(guest_gets(REQ));
}

static void
test_cm_reset(void)
{
    start_established();
    peer_says(CM_MSG_REQ);
    drain();
    cm_proxy_reset(proxy);
    CU_ASSERT(peer_gets(CM_MSG_DREQ) && peer_gets(CM_MSG_REJ) && quiet());
    CU_ASSERT(!cm_proxy_again(proxy, false));
    peer_says(CM_MSG_KEEP);
    CU_ASSERT(peer_gets(CM_MSG_REJ) && quiet());
}

/* Each letter is a message: q REQ, p REP, u RTU, j REJ, d DREQ, e DREP and
 * k KEEP.  Capitals are the peer's.  Leaves the answers to the last one. */
static void
play(const char *letters)
{
    static const char peers[] = " QPUJDEK", guests[] = "q jpude";

    (*letters == 'q' ? start_active : start_passive)();
    for (const char *c = letters + 1; *c; c++) {
        drain();
        if (*c == 'q') {
            guest_requests();
        } else if (strchr(guests, *c)) {
            guest_says(REQ + (int) (strchr(guests, *c) - guests));
        } else {
            peer_says((int) (strchr(peers, *c) - peers));
        }
    }
}

/* Has the proxy sent only these?  0 stands for none. */
static bool
answers(int mad_kind, int msg_kind)
{
    return (!mad_kind || guest_gets(mad_kind))
           && (!msg_kind || peer_gets(msg_kind)) && quiet();
}

static void
test_cm_out_of_turn(void)
{
    static const struct {
        const char *letters;
        int mad_kind, msg_kind;
    } rows[] = {
        { "qU", 0, CM_MSG_REJ }, { "qD", 0, CM_MSG_DREP }, { "qKU" },
        { "qPP" }, { "qPK" }, { "qPuE" }, { "QP" }, { "QU" }, { "QpUP" },
        { "QpUQ" }, { "QpUDQ", 0, CM_MSG_REJ }, { "qJP", 0, CM_MSG_REJ },
        { "qJJ" }, { "qJE" }, { "qu" }, { "Qu" }, { "QJu" }, { "qPuu" },
        { "qd", DREP }, { "qPudd" }, { "qJd", DREP }, { "qPp", REJ },
        { "Qpp" }, { "QpUDp" }, { "QpUDep", REJ }, { "QpUDjp", REJ },
        { "qJj" }, { "qPued", 0, CM_MSG_DREQ }, { "qPq", REP }, { "qPuq" },
        { "qPuDq", REJ }, { "qq" }, { "qPe" },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        play(rows[i].letters);
        CHECK_ROW(i, answers(rows[i].mad_kind, rows[i].msg_kind), true);
    }
}

static void
test_cm_other_addresses(void)
{
    for (int i = 0; i < 2; i++) {
        const uint8_t **gidp = i ? &own : &peer;

        start_established();
        *gidp = own6;
        guest_says(DREQ);
        CU_ASSERT(answers(DREP, 0));
        peer_says(CM_MSG_DREQ);
        CU_ASSERT(answers(0, CM_MSG_DREP));
        guest_requests();
        CU_ASSERT(answers(0, CM_MSG_REQ));

        start_passive();
        *gidp = own6;
        CU_ASSERT(rq_psn(GUEST_QPN, PEER_QPN, 1) == (i ? PEER_PSN : 1));
        peer_says(CM_MSG_REQ);
        CU_ASSERT(answers(REQ, CM_MSG_KEEP));
    }
}

static void
test_cm_other_connections(void)
{
    struct port_msg_cm in;
    uint32_t key = 0;

    start_established();
    struct cm_msg m = peer_msg(CM_MSG_DREQ);
    m.from++;
    peer_sends(m);
    CU_ASSERT(answers(0, CM_MSG_DREP));
    in = wrap(m);
    in.hdr.flags = PORT_CM_GONE;
    in.peer_gid[15]++;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(quiet());
    begin_mad(SIDR_REQ, GUEST_ID, 0);
    send_mad();
    CU_ASSERT(answers(SIDR_REP, 0) && body[4] == CM_SIDR_UNSUPPORTED);

    start_passive();
    begin_mad(SIDR_REP, number, 0);
    send_mad();
    CU_ASSERT(quiet());
    in = wrap(peer_msg(CM_MSG_REQ));
    in.peer[15]++;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(answers(REQ, CM_MSG_KEEP));

    /* The key under which the table has the peer's request. */
    memcpy(&key, name, sizeof key);
    begin_req(key ^ PEER_ID ^ PEER_PSN);
    send_mad();
    CU_ASSERT(answers(0, CM_MSG_REQ));

    /* The first session that has answered stays the peer. */
    play("qK");
    drain();
    in = wrap(peer_msg(CM_MSG_REP));
    in.peer[15]++;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(answers(0, CM_MSG_REJ));

    start_active();
    peer_says(CM_MSG_REP);
    drain();
    bounce(ECONNREFUSED);       /* A repetition of the REQ. */
    CU_ASSERT(quiet());

    play("QpU");
    drain();
    for (int i = 0; i < 2; i++) {
        begin_mad(REP, GUEST_ID + 1, number + i);
        send_mad();
        CU_ASSERT(answers(REJ, 0));
    }
}

static void
test_cm_values_beyond_bounds(void)
{
    struct cm_msg m = peer_msg(CM_MSG_REQ);

    start();
    begin_mad(REQ - 1, 0, 0);
    CU_ASSERT(!cm_proxy_from_guest(proxy, mad, own, peer));
    begin_req(GUEST_ID);
    body[141] = 5 << 4;
    send_mad();
    CU_ASSERT(answers(REJ, 0));

    struct port_msg_cm in = wrap(m);
    in.service += 1 << 16;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(answers(0, CM_MSG_REJ));

    m.ack_timeout = 32;
    m.path_mtu = 6;
    peer_sends(m);
    CU_ASSERT(guest_gets(REQ) && body[95] >> 3 == 19 && body[50] >> 4 == 5);

    for (int reason = 0; reason <= 256; reason += 256) {
        start_passive();
        begin_mad(REJ, 0, number);
        put(10, 2, reason);
        send_mad();
        CU_ASSERT(answers(0, CM_MSG_REJ) && msg.reason == CM_REJ_CONSUMER);
    }
}

/* Only a request that nobody has answered goes to a gateway, and only once. */
static void
test_cm_late_redirections(void)
{
    static const char *const scripts[] = { "q", "qK", "qj" };

    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++) {
        play(scripts[i]);

        struct port_msg_cm in = out;
        in.hdr.flags = PORT_CM_REDIRECT;
        for (int again = 0; again < 3; again++) {
            in.data[offsetof(struct cm_msg, from)] += again / 2;
            drain();
            cm_proxy_from_peer(proxy, &in);
            CHECK_ROW(i, quiet(), i || again);
        }
        begin_mad(REJ, GUEST_ID, number);
        CHECK_ROW(i, cm_proxy_is_redirected(proxy, mad, own, peer), !i);
    }
}

/* Connects the guest's QP GUEST_QPN + 'queue' as that queue of NVMe.  The
 * agent names 'gateway'.  Returns where the request went. */
static const uint8_t *
connect_queue(int queue, const uint8_t gateway[16], uint8_t flags)
{
    static uint8_t chosen[16];

    begin_req(GUEST_ID + queue);
    put(32, 4, (GUEST_QPN + queue) << 8 | 3);
    put(140 + 36, 4, queue << 8);
    put(140 + 36 + 8, 2, controller_id);
    send_mad();
    CU_ASSERT(peer_gets(CM_MSG_REQ));
    number = ntohl(msg.from);

    struct port_msg_cm in = out;
    in.hdr.flags = PORT_CM_REDIRECT;
    memcpy(in.peer, gateway, sizeof in.peer);
    cm_proxy_from_peer(proxy, &in);
    memcpy(chosen, msgs[n_msgs_seen % QUEUE].peer_gid, sizeof chosen);

    struct cm_msg rep = peer_msg(CM_MSG_REP);
    rep.flags = flags;
    in = wrap(rep);
    memcpy(in.peer_gid, chosen, sizeof in.peer_gid);
    cm_proxy_from_peer(proxy, &in);
    guest_says(RTU);
    drain();
    return chosen;
}

/* The gateway has the array's address, so that the helpers fit. */
static void
start_gateway(int n_queues, uint8_t flags)
{
    start();
    for (int i = 0; i < n_queues; i++) {
        rq_psns[i] = 1;
        connect_queue(i, peer, flags);
    }
}

/* Stops a QP at 'now_ms'.  Returns the time at which that completes. */
static int64_t
stop_at(int queue, int64_t now_ms)
{
    bool gave_up = false;

    cm_fence_stop(proxy, GUEST_QPN + queue, now_ms);
    for (int ms; (ms = cm_fence_run(proxy, GUEST_QPN + queue, now_ms,
                                    &gave_up));) {
        now_ms += ms;
    }
    return now_ms;
}

static void
test_cm_stop_waits_for_the_gateway(void)
{
    static const struct {
        int kind, error;
        uint8_t flags;
        bool has_left;
    } rows[] = {
        { CM_MSG_DREP, 0, CM_MSG_FENCES, true }, { CM_MSG_DREP, 0, 0, false },
        { CM_MSG_DREQ, 0, 0, true }, { CM_MSG_REJ, 0, 0, true },
        { CM_MSG_KEEP, 0, CM_MSG_FENCES, false },
        { 0, ECONNREFUSED, CM_MSG_FENCES, true },
        { 0, EHOSTUNREACH, CM_MSG_FENCES, false },
        { 0, ENOBUFS, CM_MSG_FENCES, false },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        start_gateway(1, rows[i].flags);
        cm_fence_stop(proxy, GUEST_QPN, 0);
        CHECK_ROW(i, answers(0, CM_MSG_DREQ), true);
        if (rows[i].kind) {
            peer_says(rows[i].kind);
        } else {
            bounce(rows[i].error);
        }
        CHECK_ROW(i, stop_at(0, 1) == (rows[i].has_left ? 1 : CM_FENCE_MS),
                  true);
    }

    /* The guest's DREQ was lost long ago, and its QP has gone on. */
    start_gateway(1, CM_MSG_FENCES);
    guest_says(DREQ);
    tick(40);
    CU_ASSERT(stop_at(0, 0) == CM_FENCE_MS);
    tick(1);
    CU_ASSERT(!cm_proxy_again(proxy, false));

    start_established();
    CU_ASSERT(stop_at(0, 0) == 0 && quiet());
}

static void
test_cm_stop_ends_the_connection(void)
{
    for (int guest_is_first = 0; guest_is_first < 2; guest_is_first++) {
        start_gateway(1, CM_MSG_FENCES);
        cm_fence_stop(proxy, GUEST_QPN, 0);
        drain();
        if (guest_is_first) {
            guest_says(DREQ);
        }
        CU_ASSERT(quiet());
        peer_says(CM_MSG_DREP);
        CU_ASSERT(answers(guest_is_first ? DREP : 0, 0));
        tick(2);
        CU_ASSERT(answers(guest_is_first ? 0 : DREQ, 0));
    }
}

/* A QP that has had a request meanwhile has renewed the gateway's lease. */
static void
test_cm_silent_gateway_is_awaited_once(void)
{
    start_gateway(3, CM_MSG_FENCES);

    int64_t now_ms = stop_at(0, 0);
    rq_psns[2]++;
    now_ms = stop_at(1, now_ms);
    CU_ASSERT(now_ms >= CM_FENCE_MS && now_ms <= CM_FENCE_MS + 250);
    CU_ASSERT(stop_at(2, now_ms) >= 2 * (int64_t) CM_FENCE_MS);
}

/* As stop_at(), while the gateway probes each QP from 'first' on once a second
 * until it has failed.  The guest goes on posting to 'busy'. */
static int64_t
stop_among_probes(int queue, int64_t now_ms, int first, int busy)
{
    bool gave_up = false;

    cm_fence_stop(proxy, GUEST_QPN + queue, now_ms);
    while (cm_fence_run(proxy, GUEST_QPN + queue, now_ms, &gave_up)) {
        now_ms++;
        sq_indices[busy] += now_ms % 250 == 0;
        for (int i = first; i < N_QUEUES; i++) {
            rq_psns[i] += rq_psns[i] && !has_failed[i]
                          && (now_ms + 16 * (int64_t) i) % 1050 == 0;
        }
    }
    return now_ms;
}

/* An adapter may not tell the PSNs of the I/O queues. */
static void
test_cm_probing_gateway_is_awaited_once(void)
{
    for (uint32_t psn = 0; psn < 2; psn++) {
        int64_t now_ms = 0;

        start_gateway(N_QUEUES, CM_MSG_FENCES);
        for (int i = 1; i < N_QUEUES; i++) {
            rq_psns[i] = psn;
        }
        for (int i = 1; i <= N_QUEUES; i++) {
            now_ms = stop_among_probes(i % N_QUEUES, now_ms, i + 1, 0);
        }
        CU_ASSERT(now_ms >= CM_FENCE_MS + 400 && now_ms <= 5500);
    }
}

/* A QP that the device has failed still waits the whole time. */
static void
test_cm_stop_fails_only_stalled_siblings(void)
{
    enum { ADMIN, STOPPED, STALLED, BUSY, IDLE, OTHER_ID, OTHER_GATEWAY };

    start();
    connect_queue(OTHER_GATEWAY, peer6, CM_MSG_FENCES);
    rq_psns[OTHER_GATEWAY] = 1;
    for (int i = ADMIN; i <= OTHER_ID; i++) {
        controller_id = i == OTHER_ID;
        rq_psns[i] = 1;
        connect_queue(i, peer, CM_MSG_FENCES);
    }

    bool gave_up = false;
    int64_t failed_ms = 0;
    cm_fence_stop(proxy, GUEST_QPN + STOPPED, 0);
    for (int64_t ms = 0; cm_fence_run(proxy, GUEST_QPN + STOPPED, ms,
                                      &gave_up); ms += 100) {
        sq_indices[BUSY] += ms % 300 == 0;
        for (int i = ADMIN; i <= OTHER_GATEWAY; i++) {
            rq_psns[i] += i != STOPPED && i != IDLE && !has_failed[i];
        }
        failed_ms = has_failed[STALLED] ? failed_ms : ms + 100;
    }
    for (int i = ADMIN; i <= OTHER_GATEWAY; i++) {
        CHECK_ROW(i, has_failed[i], i == STALLED);
    }
    CU_ASSERT(stop_at(STALLED, CM_FENCE_MS) == failed_ms + CM_FENCE_MS);
}

static void
test_cm_io_queues_follow_their_admin_queue(void)
{
    start();
    CU_ASSERT(!memcmp(connect_queue(0, peer6, CM_MSG_FENCES), peer6, 16));
    CU_ASSERT(!memcmp(connect_queue(1, own6, CM_MSG_FENCES), peer6, 16));
    cm_fence_stop(proxy, GUEST_QPN, 0);
    drain();
    CU_ASSERT(!memcmp(connect_queue(2, own6, CM_MSG_FENCES), own6, 16));
}

/* It has no periodic KEEPs that would find a dead gateway. */
static void
test_cm_asks_for_a_gateway_again(void)
{
    start_gateway(1, CM_MSG_FENCES);
    cm_proxy_again(proxy, true);
    for (int i = 0; i < 40; i++) {
        CU_ASSERT(answers(0, CM_MSG_KEEP));
        bounce(i % 2 ? ENOBUFS : EHOSTUNREACH);
        tick(1);
    }
    CU_ASSERT(answers(0, CM_MSG_KEEP));
    tick(1);
    CU_ASSERT(quiet());
    out.hdr.flags = PORT_CM_NO_PORT;
    bounce(EHOSTUNREACH);
    CU_ASSERT(answers(DREQ, 0));
}

/* The gateway's DREQ was lost with a control connection. */
static void
test_cm_asks_after_an_outage(void)
{
    start_gateway(1, CM_MSG_FENCES);

    struct port_msg_cm in = wrap(peer_msg(CM_MSG_KEEP));
    in.hdr.flags = PORT_CM_RESUME;
    in.size = 0;
    in.peer[15]++;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(quiet());
    in.peer[15]--;
    cm_proxy_from_peer(proxy, &in);
    CU_ASSERT(answers(0, CM_MSG_KEEP));
    peer_says(CM_MSG_REJ);
    CU_ASSERT(answers(DREQ, 0) && stop_at(0, 0) == 0);
}

/* A sum counts only for the established connections of its sender. */
static void
test_cm_sums_of_others(void)
{
    static const struct {
        const char *letters;
        struct poke pokes[N_POKES];
    } rows[] = {
        { "qPu" },
        { "qP" },
        { "qPu", { POKE(port_msg_cm, peer[15], 1) } },
        { "qPu", { POKE(port_msg_cm, own_gid[0], 1) } },
        { "qPu", { { offsetof(struct port_msg_cm, data)
                     + offsetof(struct cm_msg, qpn), 1, 1 } } },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        play(rows[i].letters);
        struct cm_msg m = peer_msg(CM_MSG_KEEP);
        peer_sends(m);
        drain();

        m.flags |= CM_MSG_SUM;
        m.qpn = htonl(1);
        m.psn = htonl(cm_msg_term(PEER_ID, number));
        struct port_msg_cm in = wrap(m);
        poke_all(&in, rows[i].pokes);
        cm_proxy_from_peer(proxy, &in);
        CHECK_ROW(i, quiet(), !i);
    }
}

/* A guest that does not answer a DREQ hears it once a tick, for a while. */
static void
test_cm_unanswered_dreq(void)
{
    start_established();
    peer_says(CM_MSG_DREQ);
    CU_ASSERT(guest_gets(DREQ));
    peer_says(CM_MSG_DREQ);
    CU_ASSERT(!guest_gets(DREQ));
    tick(20);
    tick(1);
    CU_ASSERT(quiet());
}

int
main(void)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }

    CU_pSuite suite = CU_add_suite("vm-cm", NULL, NULL);
    CU_ADD_TEST(suite, test_cm_active);
    CU_ADD_TEST(suite, test_cm_passive);
    CU_ADD_TEST(suite, test_cm_ipv6);
    CU_ADD_TEST(suite, test_cm_native);
    CU_ADD_TEST(suite, test_cm_reject);
    CU_ADD_TEST(suite, test_cm_cancel);
    CU_ADD_TEST(suite, test_cm_private_data_too_long);
    CU_ADD_TEST(suite, test_cm_datagrams);
    CU_ADD_TEST(suite, test_cm_repeats);
    CU_ADD_TEST(suite, test_cm_expiry);
    CU_ADD_TEST(suite, test_cm_peer_lost);
    CU_ADD_TEST(suite, test_cm_stranger);
    CU_ADD_TEST(suite, test_cm_unsupported);
    CU_ADD_TEST(suite, test_cm_own_address);
    CU_ADD_TEST(suite, test_cm_limits);
    CU_ADD_TEST(suite, test_cm_reset);
    CU_ADD_TEST(suite, test_cm_out_of_turn);
    CU_ADD_TEST(suite, test_cm_other_addresses);
    CU_ADD_TEST(suite, test_cm_other_connections);
    CU_ADD_TEST(suite, test_cm_values_beyond_bounds);
    CU_ADD_TEST(suite, test_cm_sums_of_others);
    CU_ADD_TEST(suite, test_cm_late_redirections);
    CU_ADD_TEST(suite, test_cm_stop_waits_for_the_gateway);
    CU_ADD_TEST(suite, test_cm_stop_ends_the_connection);
    CU_ADD_TEST(suite, test_cm_silent_gateway_is_awaited_once);
    CU_ADD_TEST(suite, test_cm_probing_gateway_is_awaited_once);
    CU_ADD_TEST(suite, test_cm_stop_fails_only_stalled_siblings);
    CU_ADD_TEST(suite, test_cm_asks_after_an_outage);
    CU_ADD_TEST(suite, test_cm_io_queues_follow_their_admin_queue);
    CU_ADD_TEST(suite, test_cm_asks_for_a_gateway_again);
    CU_ADD_TEST(suite, test_cm_unanswered_dreq);
    int status = cunit_run();
    cm_proxy_destroy(proxy);
    return status;
}
