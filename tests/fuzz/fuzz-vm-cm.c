/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The CM proxy between a hostile guest and hostile peers: it sends only
 * well-formed messages, at most a few for each one that it gets, and is empty
 * some time after its peers are gone. */

#include "fuzz/fuzz.h"

#include <arpa/inet.h>
#include <errno.h>

#include "frontend/vm/net/cm-fence.h"
#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/state/state.h"
#include "wire/cm-msg.h"
#include "wire/port-msg-cm.h"

#define MAX_STEPS 200

/* Addresses, and the names of sessions. */
static const uint8_t ids[2][16] = {
    { [10] = 0xff, 0xff, 10, 0, 0, 1 },
    { 0xfd, [15] = 2 },
};

static struct port_msg_cm last;         /* To a peer. */
static unsigned int n_sent;

static void
to_guest(void *aux, const uint8_t raw[CM_PROXY_MAD_SIZE],
         const uint8_t own_gid[16], const uint8_t peer_gid[16])
{
    struct cm_mad mad;

    (void) aux;
    FUZZ_CHECK(cm_mad_decode(raw, &mad));
    FUZZ_CHECK(!memcmp(own_gid, ids[0], 16));
    FUZZ_CHECK(!memcmp(peer_gid, ids[0], 16) || !memcmp(peer_gid, ids[1], 16));
    n_sent++;
}

static void
to_peer(void *aux, struct port_msg_cm *out)
{
    struct cm_msg msg;

    (void) aux;
    memcpy(&msg, out->data, sizeof msg);
    FUZZ_CHECK(cm_msg_check(&msg, out->size) && !out->error);
    FUZZ_CHECK(!out->service == (msg.kind != CM_MSG_REQ));
    FUZZ_CHECK(out->service != CM_SERVICE_ANY);
    last = *out;
    n_sent++;
}

static void
from_guest(struct cm_proxy *proxy, struct fuzz_input *in, uint8_t how)
{
    struct cm_mad mad = { .service_id = 0x01060001 };
    const uint8_t *gid = ids[how & 1];
    uint8_t raw[CM_MAD_SIZE];

    if (how & 2) {
        fuzz_bytes(in, raw, sizeof raw);
    } else {
        mad.kind = CM_MAD_REQ + fuzz_u8(in) % 9;
        mad.local_id = fuzz_u8(in) % 4;
        mad.remote_id = fuzz_u8(in) % 8;
        cm_mad_encode(&mad, ids[0], gid, raw);
        fuzz_damage(in, raw, sizeof raw);
    }
    cm_proxy_from_guest(proxy, raw, ids[0], gid);
}

static struct port_msg_cm
envelope(uint8_t how)
{
    struct port_msg_cm msg = { .service = 0x01060001,
                               .size = sizeof(struct cm_msg) };

    memcpy(msg.own_gid, ids[0], 16);
    memcpy(msg.peer_gid, ids[how & 1], 16);
    memcpy(msg.peer, ids[how >> 1 & 1], 16);
    return msg;
}

static void
from_peer(struct cm_proxy *proxy, struct fuzz_input *in, uint8_t how)
{
    struct cm_msg msg = { .version = CM_MSG_VERSION,
                          .qp_type = how & 4 ? 4 : 2 };
    struct port_msg_cm outer = envelope(how);

    if (how & 8) {
        outer.service = fuzz_u32(in);
        fuzz_bytes(in, &msg, sizeof msg);
    } else {
        msg.kind = fuzz_u8(in) % 8;
        msg.from = htonl(fuzz_u8(in) % 4);
        msg.to = htonl(fuzz_u8(in) % 8);
        fuzz_damage(in, &msg, sizeof msg);
    }
    memcpy(outer.data, &msg, sizeof msg);
    cm_proxy_from_peer(proxy, &outer);
}

static void
peer_gone(struct cm_proxy *proxy, uint8_t how)
{
    struct port_msg_cm msg = envelope(how);

    msg.hdr.flags = PORT_CM_GONE;
    cm_proxy_from_peer(proxy, &msg);
}

/* Saves all connections and loads them again, which must change nothing. */
static void
reload(struct cm_proxy *proxy)
{
    struct record_writer before = { .bytes = NULL };
    struct record_writer after = { .bytes = NULL };
    struct records records;

    state_put_connections(&before, proxy);
    cm_proxy_forget(proxy);
    FUZZ_CHECK(!records_index(&records, before.bytes, before.size));
    for (size_t i = 0; i < records.n; i++) {
        FUZZ_CHECK(!state_load_connection(proxy, records.all[i]));
    }
    state_put_connections(&after, proxy);
    FUZZ_CHECK(records_checksum(before.bytes, before.size)
               == records_checksum(after.bytes, after.size));
    free(records.all);
    free(before.bytes);
    free(after.bytes);
}

/* The guest stops all QPs.  That was long ago, so the saved time is fixed. */
static void
stop_all(struct cm_proxy *proxy, bool waits)
{
    bool gave_up = false;

    cm_fence_stop(proxy, CM_FENCE_ALL, -CM_FENCE_MS);
    FUZZ_CHECK(!waits || !cm_fence_run(proxy, CM_FENCE_ALL, INT64_MAX / 2,
                                       &gave_up));
}

static void
step(struct cm_proxy *proxy, struct fuzz_input *in)
{
    static const int errors[] = { ECONNREFUSED, ENOBUFS, EHOSTUNREACH };
    uint8_t op = fuzz_u8(in);
    uint8_t how = op >> 3;
    struct port_msg_cm back = last;

    n_sent = 0;
    switch (op % 8) {
    case 0:
    case 1:
        from_guest(proxy, in, how);
        FUZZ_CHECK(n_sent <= 1);
        break;
    case 2:
    case 3:
        from_peer(proxy, in, how);
        FUZZ_CHECK(n_sent <= 3);
        break;
    case 4:
        back.error = errors[how % 3];
        if (how >= 24) {
            back.hdr.flags = PORT_CM_REDIRECT;
            back.service = 1;
            memcpy(back.peer, ids[how & 1], sizeof back.peer);
        }
        cm_proxy_from_peer(proxy, &back);
        FUZZ_CHECK(n_sent <= 1);
        break;
    case 5:
        for (int i = 0; i <= how; i++) {
            cm_proxy_again(proxy, !how);
        }
        break;
    case 6:
        peer_gone(proxy, how);
        break;
    default:
        if (how >= 30) {
            stop_all(proxy, how & 1);
        } else if (how) {
            struct cm_proxy_rtr rtr = { 0, 1, NULL };

            cm_proxy_correct_rtr(proxy, 0, ids[how & 1], 0, &rtr);
            FUZZ_CHECK(rtr.rq_psn < 1 << 24);
            FUZZ_CHECK(rtr.path_mtu >= 1 && rtr.path_mtu <= 5);
        } else {
            stop_all(proxy, true);
            cm_proxy_reset(proxy);
            FUZZ_CHECK(!cm_proxy_again(proxy, false));
        }
        break;
    }
}

static bool
is_native_qp(void *aux, uint32_t qpn)
{
    (void) aux;
    return qpn & 1;
}

static bool
get_rq_psn(void *aux, uint32_t qpn, uint32_t *psnp)
{
    *psnp = qpn;
    return qpn & 1;
}

static uint32_t
get_sq_index(void *aux, uint32_t qpn)
{
    return qpn;
}

static void
fail_qp(void *aux, uint32_t qpn)
{
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct cm_proxy_ops ops = {
        to_guest, to_peer, is_native_qp, get_rq_psn, get_sq_index, fail_qp,
    };
    struct cm_proxy *proxy = cm_proxy_create(&ops, NULL);
    struct fuzz_input in = { data, size };

    memset(&last, 0, sizeof last);
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        step(proxy, &in);
        if (i % 8 == 2) {
            reload(proxy);
        }
    }
    for (uint8_t how = 0; how < 4; how++) {
        peer_gone(proxy, how);
    }
    stop_all(proxy, true);
    for (int i = 0; cm_proxy_again(proxy, false); i++) {
        FUZZ_CHECK(i < 30);
    }
    cm_proxy_destroy(proxy);
    return 0;
}
