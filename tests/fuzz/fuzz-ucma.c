/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* rdma_cm in a program that listens, connects, accepts and hangs up, while its
 * peers say anything.  No event may name an id that the program has
 * destroyed.
 *
 * An input is a series of steps. */

#include "fuzz/cm-peer.h"

#include <errno.h>

#include <CUnit/CUnit.h>

#include "support/fake-agent/fake-agent.h"
#include "unit/frontend/test-frontend-cm.h"

#define N_IDS 8
#define PORT 7000

enum step { HEAR, CONNECT, ACCEPT, REJECT, DISCONNECT, DESTROY, TICK, TAKE };

static struct fake_agent *own_agent;
static uint32_t ids[N_IDS];     /* By their uid less 1; 0: none. */
static int channel;

static void
remove_agent(void)
{
    fake_agent_destroy(own_agent);
}

CU_BOOL
CU_assertImplementation(CU_BOOL value, unsigned int line,
                        const char *condition, const char *file,
                        const char *function, CU_BOOL fatal)
{
    FUZZ_CHECK(value);
    return value;
}

/* Writes the command NUMBER, a struct rdma_ucm_TYPE with the given members. */
#define COMMAND(NUMBER, TYPE, ...)                                      \
    command(channel, RDMA_USER_CM_CMD_##NUMBER,                         \
            &(struct rdma_ucm_##TYPE) { __VA_ARGS__ },                  \
            sizeof(struct rdma_ucm_##TYPE), sizeof(struct rdma_ucm_event_resp))

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    own_agent = fake_agent_create();
    atexit(remove_agent);
    setenv("PVRDMA_PORTS", fake_agent_dir(own_agent, 0), 1);

    /* This id keeps the session open between inputs. */
    channel = open_channel();
    FUZZ_CHECK(!COMMAND(BIND_IP, bind_ip, .id = create_id(channel, 1),
                        .addr = { AF_INET6, htons(PORT + 1) }));
    return 0;
}

static void
destroy(size_t i)
{
    if (ids[i]) {
        destroy_id(channel, ids[i]);
        ids[i] = 0;
    }
}

static void
create(size_t i, bool is_datagram)
{
    destroy(i);
    FUZZ_CHECK(!COMMAND(CREATE_ID, create_id, .uid = 1 + i,
                        .ps = is_datagram ? RDMA_PS_UDP : RDMA_PS_TCP,
                        .response = (uintptr_t) &ids[i]));
}

static void
begin_connection(size_t i, bool is_datagram)
{
    struct sockaddr_in6 own = { AF_INET6 }, peer = { AF_INET6, htons(PORT) };

    fake_agent_gid(0, own.sin6_addr.s6_addr);
    fake_agent_gid(1, peer.sin6_addr.s6_addr);
    create(i, is_datagram);
    COMMAND(RESOLVE_IP, resolve_ip, own, peer, ids[i], 1);
    COMMAND(RESOLVE_ROUTE, resolve_route, ids[i], 1);
    COMMAND(CONNECT, connect, { .qp_num = 9, .valid = 1 }, ids[i]);
}

/* A request's id takes the place 'i'. */
static void
take_events(size_t i)
{
    struct rdma_ucm_event_resp e;

    for (int n = 0; n < 8
                    && !COMMAND(GET_EVENT, get_event, (uintptr_t) &e); n++) {
        FUZZ_CHECK(e.uid - 1 < N_IDS && ids[e.uid - 1]);
        if (e.event == CONNECT_REQUEST) {
            destroy(i);
            ids[i] = e.id;
            query_route(channel, e.id);
        } else {
            FUZZ_CHECK(e.id == ids[e.uid - 1]);
        }
    }
}

static void
hear(bool is_datagram, struct fuzz_input *in)
{
    struct port_msg_cm msg = make_msg(CM_MSG_REQ, 0);

    memcpy(msg.data, fake_cm.said.data, sizeof msg.data);
    fuzz_cm_answer(&msg, (is_datagram ? RDMA_PS_UDP : RDMA_PS_TCP) << 16
                         | PORT, in);
    fake_cm_say(fake_cm.device, &msg);
}

static void
run_step(struct fuzz_input *in)
{
    uint8_t step = fuzz_u8(in);
    size_t i = step / 16 % N_IDS;
    bool flag = step & 128;

    switch (step % 16) {
    case CONNECT:
        begin_connection(i, flag);
        break;
    case ACCEPT:
        COMMAND(ACCEPT, accept, 1 + i, { .qp_num = 9, .valid = flag }, ids[i]);
        break;
    case REJECT:
        COMMAND(REJECT, reject, ids[i]);
        break;
    case DISCONNECT:
        COMMAND(DISCONNECT, disconnect, ids[i]);
        break;
    case DESTROY:
        destroy(i);
        break;
    case TICK:
        for (size_t n = 0; n < i * i; n++) {
            fake_cm_look();
        }
        fake_cm_say(fake_cm.device, NULL);
        break;
    case TAKE:
        take_events(i);
        break;
    default:
        hear(flag, in);
        break;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };

    channel = open_channel();
    memset(ids, 0, sizeof ids);
    memset(&fake_cm.said, 0, sizeof fake_cm.said);
    for (size_t i = 0; i < 2; i++) {
        create(i, i);
        FUZZ_CHECK(!COMMAND(BIND_IP, bind_ip, .id = ids[i],
                            .addr = { AF_INET6, htons(PORT) })
                   && !COMMAND(LISTEN, listen, ids[i], 2));
    }
    for (int i = 0; i < 64 && in.left; i++) {
        run_step(&in);
    }
    close(channel);
    return 0;
}
