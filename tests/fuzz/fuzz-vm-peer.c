/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Two guests as in fuzz-vm-driver.c, on each path between ports.  Meanwhile
 * the path changes, devices are reloaded, and what one device tells the other
 * is damaged: frames on the adapter, and messages that the agents pass on.
 *
 * An input is a byte for the path, one for the devices, and then steps. */

#include "fuzz/vm-guest.h"

#include "hca/ibv/hca.h"
#include "support/fake-ibverbs/fake.h"
#include "wire/direct.h"
#include "wire/port-msg-hca.h"

#define MAX_STEPS 80
#define MAX_PAUSES 20000        /* While a path is set up. */
#define PAUSE_US 100

static const enum fake_streams paths[] = {
    FAKE_NO_STREAMS, FAKE_UNIX, FAKE_HCA, FAKE_TRANSPORT, FAKE_ROCE,
};

/* For the next frame and the next message: an offset times 256, and the bits
 * to flip there. */
static _Atomic uint16_t frame_hit, message_hit;

/* The headers of the two fakes cannot be included together. */
struct fake_session;
void fake_session_send(struct fake_session *, const void *msg, size_t size,
                       const int *fds, unsigned int n_fds);

FUZZ_WRAP(fake_post_send);
FUZZ_WRAP(fake_session_send);

static void
flip(_Atomic uint16_t *hit, void *bytes, size_t size)
{
    uint16_t taken = atomic_exchange(hit, 0);

    if (taken) {
        ((uint8_t *) bytes)[taken / 256 % size] ^= taken % 256;
    }
}

int
wrap_fake_post_send(struct ibv_qp *qp, struct ibv_send_wr *wr,
                    struct ibv_send_wr **bad)
{
    if (wr->opcode == IBV_WR_SEND && wr->num_sge && wr->sg_list->length) {
        /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
        flip(&frame_hit, (void *) wr->sg_list->addr, wr->sg_list->length);
    }
    return real_fake_post_send(qp, wr, bad);
}

/* The agent has checked the channel and the form of what it passes on. */
void
wrap_fake_session_send(struct fake_session *s, const void *msg, size_t size,
                       const int *fds, unsigned int n_fds)
{
    const size_t head = offsetof(struct port_msg_hca_key, op);
    uint16_t type = ((const struct port_msg_hdr *) msg)->type;
    union {
        struct port_msg_hca_qp qp;
        struct port_msg_hca_key key;
        struct port_msg_direct direct;
    } copy;

    if (type == PORT_MSG_HCA_QP || type == PORT_MSG_HCA_KEY
        || type == PORT_MSG_DIRECT_SHARE) {
        memcpy(&copy, msg, size);
        flip(&message_hit, (char *) &copy + head, size - head);
        if (type == PORT_MSG_HCA_QP ? port_msg_hca_qp_is_valid(&copy.qp)
            : type == PORT_MSG_DIRECT_SHARE
              || port_msg_hca_key_is_valid(&copy.key)) {
            msg = &copy;
        }
    }
    real_fake_session_send(s, msg, size, fds, n_fds);
}

/* Waits until a WRITE of no bytes has reached the peer. */
static void
await_path(struct guest *g, enum fake_streams path)
{
    const struct pvrdma_sq_wqe_hdr write = { .opcode = PVRDMA_WR_RDMA_WRITE,
                                             .send_flags = IBV_SEND_SIGNALED };
    const struct pvrdma_sge none = { .length = 0 };
    struct pvrdma_cqe cqe;
    int n = 0;

    FUZZ_CHECK(!vm_driver_post_send(&g->qps[SHARED_RC], &write, &none));
    while (!vm_driver_poll(&g->cqs[PROGRAM], 1, &cqe) && n++ < MAX_PAUSES) {
        usleep(PAUSE_US);
    }
    while (path == FAKE_TRANSPORT && fake_agent_n_transports(guest_agent) < 1
           && n++ < MAX_PAUSES) {
        usleep(PAUSE_US);
    }
}

static void
run_step(struct guest guests[2], enum fake_streams path, struct fuzz_input *in)
{
    uint8_t step = fuzz_u8(in);
    struct guest *g = &guests[step % 2];
    uint8_t bytes[UINT8_MAX];

    switch (step / 2 % 32) {
    case 1:
        frame_hit = fuzz_u16(in) * (path == FAKE_TRANSPORT);
        break;
    case 2:
        message_hit = fuzz_u16(in);
        break;
    case 3:
        if (path < FAKE_ROCE) {
            fake_agent_change_path(guest_agent, paths[step / 64 % 3]);
        }
        break;
    case 4:
        fake_agent_cut_streams(guest_agent);
        break;
    case 5:
        step = fuzz_u8(in);
        fuzz_bytes(in, bytes, step);
        fake_agent_inject(guest_agent, bytes, step);
        break;
    case 6:
        vm_host_reload(g->host, NULL, NULL);
        break;
    case 7: case 8:
        fake_agent_catch_up(guest_agent);
        usleep(5 * PAUSE_US);
        fake_agent_end_old_paths(guest_agent);
        break;
    default:
        guest_operate(g, in, 1);
        break;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    uint8_t how = fuzz_u8(&in), device = fuzz_u8(&in);
    enum fake_streams path = paths[how % 8 % (sizeof paths / sizeof *paths)];
    const struct fake_limits limits = how / 64
                                      ? fake_vendor_limits(how / 64 - 1)
                                      : fake_default_limits();
    struct guest guests[2];

    hca_set_lookup(fake_lookup);
    fake_set_limits(&limits);
    fake_agent_set_streams(guest_agent, path);
    fake_agent_set_direct(guest_agent, how & 8 && !path ? ~0U : 0, 0);
    fake_agent_set_translated(guest_agent, how & 16);
    fake_agent_set_max_pinned(guest_agent, how & 32 ? 1 << 19 : UINT64_MAX);
    frame_hit = message_hit = 0;

    guest_boot(&guests[0], 0, device);
    guest_boot(&guests[1], 1, device);
    guest_connect(&guests[0], &guests[1]);
    guest_connect(&guests[1], &guests[0]);
    await_path(&guests[0], how & 32 ? FAKE_NO_STREAMS : path);
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        run_step(guests, path, &in);
    }
    guest_close(&guests[0]);
    guest_close(&guests[1]);
    return 0;
}
