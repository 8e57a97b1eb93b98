/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/hca-ends.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "hca/ibv/hca.h"
#include "support/fake-agent/fake-agent.h"
#include "support/fake-ibverbs/fake.h"

/* That one's; here the program's own calls are meant. */
#undef ibv_get_device_list
#undef ibv_open_device
#undef ibv_alloc_pd
#undef ibv_create_cq
#undef ibv_create_qp
#undef ibv_modify_qp
struct ibv_device **ibv_get_device_list(int *);
struct ibv_context *ibv_open_device(struct ibv_device *);
struct ibv_pd *ibv_alloc_pd(struct ibv_context *);
struct ibv_cq *ibv_create_cq(struct ibv_context *, int, void *,
                             struct ibv_comp_channel *, int);
struct ibv_qp *ibv_create_qp(struct ibv_pd *, struct ibv_qp_init_attr *);
int ibv_modify_qp(struct ibv_qp *, struct ibv_qp_attr *, int);
struct ibv_mr *ibv_reg_mr(struct ibv_pd *, void *, size_t, int);

#include "support/qp-states.h"

static struct fake_agent *agent;

/* Returns the agent of the ends, which are open. */
struct fake_agent *
hca_ends_get_agent(void)
{
    return agent;
}

/* Returns how many requests the fake device has executed. */
uint64_t
hca_ends_n_sends(void)
{
    return fake_count().n_sends;
}

void
hca_check(int ok, const char *what)
{
    if (!ok) {
        fprintf(stderr, "%s failed\n", what);
        exit(EXIT_FAILURE);
    }
}

struct ibv_mr *
hca_end_register(struct hca_end *e, void *base, size_t size)
{
    struct ibv_mr *mr = ibv_reg_mr(e->pd, base, size,
                                   IBV_ACCESS_LOCAL_WRITE
                                   | IBV_ACCESS_REMOTE_WRITE
                                   | IBV_ACCESS_REMOTE_READ);
    hca_check(mr != NULL, "ibv_reg_mr");
    return mr;
}

struct ibv_qp *
hca_end_add_qp(struct hca_end *e, struct ibv_cq *cq, int sig_all)
{
    return hca_end_add_qp_cqs(e, cq, cq, sig_all);
}

/* The same with a CQ for each queue. */
struct ibv_qp *
hca_end_add_qp_cqs(struct hca_end *e, struct ibv_cq *send_cq,
                   struct ibv_cq *recv_cq, int sig_all)
{
    struct ibv_qp_init_attr init = {
        .send_cq = send_cq, .recv_cq = recv_cq, .qp_type = IBV_QPT_RC,
        .sq_sig_all = sig_all,
        .cap = { .max_send_wr = HCA_ENDS_DEPTH,
                 .max_recv_wr = HCA_ENDS_DEPTH, .max_send_sge = 2,
                 .max_recv_sge = 1, .max_inline_data = 64 },
    };
    struct ibv_qp *qp = ibv_create_qp(e->pd, &init);
    hca_check(qp != NULL, "ibv_create_qp");
    return qp;
}

static void
open_end(struct hca_end *e, struct ibv_device *device)
{
    e->context = ibv_open_device(device);
    hca_check(e->context != NULL, "ibv_open_device");
    e->pd = ibv_alloc_pd(e->context);
    hca_check(e->pd != NULL, "ibv_alloc_pd");
    e->mr = hca_end_register(e, e->buf, sizeof e->buf);
    e->cq = ibv_create_cq(e->context, 64, NULL, NULL, 0);
    hca_check(e->cq != NULL, "ibv_create_cq");
    e->qp = hca_end_add_qp(e, e->cq, 0);
}

static void
connect_to(struct ibv_qp *qp, unsigned int peer_port, uint32_t peer_qpn)
{
    union ibv_gid gid;

    fake_agent_gid(peer_port, gid.raw);
    struct ibv_qp_attr attr = qp_usual_attr(gid, peer_qpn);
    attr.qp_access_flags = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ;
    hca_check(!qp_raise(qp, attr, IBV_QPS_INIT, IBV_QPS_RTS), "ibv_modify_qp");
}

/* Connects 'a', of the first end, and 'b', of the second. */
void
hca_ends_connect(struct ibv_qp *a, struct ibv_qp *b)
{
    connect_to(a, 1, b->qp_num);
    connect_to(b, 0, a->qp_num);
}

static void
ends_open(struct hca_end ends[2], enum fake_streams streams, bool direct)
{
    char ports[256];

    agent = fake_agent_create();
    if (!getenv("PVRDMA_TEST_HCA")) {       /* See fake-agent-hca.c. */
        hca_set_lookup(fake_lookup);
        fake_be_prompt();
    }
    fake_agent_set_streams(agent, streams);
    fake_agent_set_direct(agent, direct ? ~0u : 0, 0);
    snprintf(ports, sizeof ports, "%s:%s", fake_agent_dir(agent, 0),
             fake_agent_dir(agent, 1));
    setenv("PVRDMA_PORTS", ports, 1);
    int n_devices = 0;
    struct ibv_device **list = ibv_get_device_list(&n_devices);
    hca_check(n_devices >= 2, "ibv_get_device_list");
    open_end(&ends[0], list[0]);
    open_end(&ends[1], list[1]);
    hca_ends_connect(ends[0].qp, ends[1].qp);
}

/* Makes both ends, connected. */
void
hca_ends_open(struct hca_end ends[2])
{
    ends_open(ends, FAKE_HCA, false);
}

/* The same, by path memcpy. */
void
shm_ends_open(struct hca_end ends[2])
{
    ends_open(ends, FAKE_NO_STREAMS, false);
}

/* The same, in a direct group. */
void
direct_ends_open(struct hca_end ends[2])
{
    ends_open(ends, FAKE_NO_STREAMS, true);
}

/* The same, by path tcp. */
void
tcp_ends_open(struct hca_end ends[2])
{
    ends_open(ends, FAKE_TCP, false);
}

/* Lets others run. */
void
hca_wait(void)
{
    nanosleep(&(struct timespec) { .tv_nsec = 100000 }, NULL);
}
