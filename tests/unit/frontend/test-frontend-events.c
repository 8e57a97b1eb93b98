/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: completion queues, channels, events. */

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <CUnit/CUnit.h>

#include "test-frontend-core.h"

static bool
readable(int fd)
{
    struct pollfd pfd = { .fd = fd, .events = POLLIN };
    return poll(&pfd, 1, 0) == 1;
}

static void
set_nonblocking(int fd)
{
    fcntl(fd, F_SETFL, fcntl(fd, F_GETFL) | O_NONBLOCK);
}

static void
complete(struct ibv_cq *cq, uint64_t wr_id)
{
    struct wc wc = { .wr_id = wr_id, .opcode = WC_RECV, .byte_len = 7 };
    fake_complete(cq, &wc);
}

static void
test_frontend_channel(void)
{
    struct ibv_context *context = test_open();
    struct ibv_comp_channel *channel = ibv_create_comp_channel(context);
    struct ibv_cq *cqs[2], *cq;
    struct ibv_wc wc;
    void *cq_context;

    CU_ASSERT_PTR_NOT_NULL_FATAL(channel);
    CU_ASSERT(fcntl(channel->fd, F_GETFD) & FD_CLOEXEC);
    set_nonblocking(channel->fd);
    for (int i = 0; i < 2; i++) {
        cqs[i] = ibv_create_cq(context, 10, &cqs[i], channel, 0);
        CU_ASSERT_EQUAL(ibv_req_notify_cq(cqs[i], 0), 0);
    }
    CU_ASSERT_EQUAL(ibv_destroy_comp_channel(channel), EBUSY);
    CU_ASSERT_EQUAL(ibv_get_cq_event(channel, &cq, &cq_context), -1);
    CU_ASSERT_EQUAL(errno, EAGAIN);

    complete(cqs[1], 1);
    complete(cqs[0], 2);
    complete(cqs[0], 3);        /* No longer armed. */
    for (int i = 1; i >= 0; i--) {
        CU_ASSERT(readable(channel->fd));
        CU_ASSERT_EQUAL(ibv_get_cq_event(channel, &cq, &cq_context), 0);
        CU_ASSERT_PTR_EQUAL(cq, cqs[i]);
        CU_ASSERT_PTR_EQUAL(cq_context, &cqs[i]);
        ibv_ack_cq_events(cq, 1);
    }
    CU_ASSERT(!readable(channel->fd));
    CU_ASSERT_EQUAL(ibv_poll_cq(cqs[1], 1, &wc), 1);
    CU_ASSERT_EQUAL(wc.wr_id, 1);
    CU_ASSERT_EQUAL(wc.byte_len, 7);
    CU_ASSERT_EQUAL(ibv_poll_cq(cqs[1], 1, &wc), 0);

    /* Two events of one CQ, and their end with it. */
    for (int i = 0; i < 2; i++) {
        ibv_req_notify_cq(cqs[0], 0);
        complete(cqs[0], 4);
    }
    CU_ASSERT_EQUAL(ibv_get_cq_event(channel, &cq, &cq_context), 0);
    CU_ASSERT(readable(channel->fd));
    ibv_ack_cq_events(cq, 1);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cqs[0]), 0);
    CU_ASSERT(!readable(channel->fd));
    CU_ASSERT_EQUAL(ibv_destroy_cq(cqs[1]), 0);
    CU_ASSERT_EQUAL(ibv_destroy_comp_channel(channel), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void *
get_event_main(void *channel)
{
    struct ibv_cq *cq;
    void *cq_context;

    CU_ASSERT_EQUAL(ibv_get_cq_event(channel, &cq, &cq_context), 0);
    return cq;
}

/* ibv_get_cq_event() waits, and ibv_destroy_cq() waits for the
 * acknowledgement. */
static void *
destroy_main(void *cq)
{
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    return NULL;
}

static void
test_frontend_channel_blocks(void)
{
    struct ibv_context *context = test_open();
    struct ibv_comp_channel *channel = ibv_create_comp_channel(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, channel, 0);
    struct timespec soon;
    pthread_t thread;
    void *got;

    pthread_create(&thread, NULL, get_event_main, channel);
    ibv_req_notify_cq(cq, 0);
    complete(cq, 1);
    pthread_join(thread, &got);
    CU_ASSERT_PTR_EQUAL(got, cq);

    pthread_create(&thread, NULL, destroy_main, cq);
    clock_gettime(CLOCK_REALTIME, &soon);
    soon.tv_nsec += 50 * 1000 * 1000;
    soon.tv_sec += soon.tv_nsec / 1000000000;
    soon.tv_nsec %= 1000000000;
    CU_ASSERT_EQUAL(pthread_timedjoin_np(thread, NULL, &soon), ETIMEDOUT);
    ibv_ack_cq_events(cq, 1);
    pthread_join(thread, NULL);
    CU_ASSERT_EQUAL(ibv_destroy_comp_channel(channel), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_async(void)
{
    struct ibv_context *context = test_open();
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_async_event event;

    CU_ASSERT(!readable(context->async_fd));
    fake_event(context, EVENT_PORT_ERR, NULL);
    fake_event(context, EVENT_CQ_ERR, fe_cq(cq)->core);
    fake_event(context, EVENT_PORT_ACTIVE, NULL);
    CU_ASSERT(readable(context->async_fd));

    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_PORT_ERR);
    CU_ASSERT_EQUAL(event.element.port_num, 1);
    ibv_ack_async_event(&event);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_CQ_ERR);
    CU_ASSERT_PTR_EQUAL(event.element.cq, cq);
    ibv_ack_async_event(&event);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
    CU_ASSERT_EQUAL(event.event_type, IBV_EVENT_PORT_ACTIVE);
    ibv_ack_async_event(&event);

    /* One that comes again is one, and the latest. */
    fake_event(context, EVENT_PORT_ERR, NULL);
    fake_event(context, EVENT_PORT_ACTIVE, NULL);
    fake_event(context, EVENT_PORT_ERR, NULL);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), 0);
        CU_ASSERT_EQUAL(event.event_type, i ? IBV_EVENT_PORT_ERR
                                            : IBV_EVENT_PORT_ACTIVE);
        ibv_ack_async_event(&event);
    }

    set_nonblocking(context->async_fd);
    CU_ASSERT_EQUAL(ibv_get_async_event(context, &event), -1);
    CU_ASSERT_EQUAL(errno, EAGAIN);
    fake_event(context, EVENT_CQ_ERR, fe_cq(cq)->core);
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT(!readable(context->async_fd));
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

struct destruction {
    struct ibv_qp *qp;
    struct ibv_srq *srq;
    _Atomic bool done;
};

static void *
destroy_qp_main(void *d_)
{
    struct destruction *d = d_;

    CU_ASSERT_EQUAL(ibv_destroy_qp(d->qp), 0);
    atomic_store(&d->done, true);
    return NULL;
}

static void *
destroy_srq_main(void *d_)
{
    struct destruction *d = d_;

    CU_ASSERT_EQUAL(ibv_destroy_srq(d->srq), 0);
    atomic_store(&d->done, true);
    return NULL;
}

/* An event that the program has is acknowledged before its object goes. */
static void
test_frontend_async_acknowledged(void)
{
    struct ibv_context *context = test_open();
    struct ibv_pd *pd = ibv_alloc_pd(context);
    struct ibv_cq *cq = ibv_create_cq(context, 10, NULL, NULL, 0);
    struct ibv_srq_init_attr srq_init = { .attr = { .max_wr = 2,
                                                    .max_sge = 1 } };
    struct ibv_qp_init_attr init = {
        .send_cq = cq, .recv_cq = cq, .qp_type = IBV_QPT_RC,
        .cap = { 1, 1, 1, 1, 0 },
    };
    struct destruction d = { .qp = ibv_create_qp(pd, &init),
                             .srq = ibv_create_srq(pd, &srq_init) };
    struct ibv_async_event events[2];
    pthread_t thread;

    CU_ASSERT_PTR_NOT_NULL_FATAL(d.qp);
    CU_ASSERT_PTR_NOT_NULL_FATAL(d.srq);
    fake_event(context, EVENT_COMM_EST, fe_qp(d.qp)->core);
    fake_event(context, EVENT_SRQ_LIMIT_REACHED, fe_srq(d.srq)->core);
    for (int i = 0; i < 2; i++) {
        CU_ASSERT_EQUAL(ibv_get_async_event(context, &events[i]), 0);
    }
    CU_ASSERT_EQUAL(events[0].event_type, IBV_EVENT_COMM_EST);
    CU_ASSERT_PTR_EQUAL(events[0].element.qp, d.qp);
    CU_ASSERT_EQUAL(events[1].event_type, IBV_EVENT_SRQ_LIMIT_REACHED);
    CU_ASSERT_PTR_EQUAL(events[1].element.srq, d.srq);
    for (int i = 0; i < 2; i++) {
        atomic_store(&d.done, false);
        pthread_create(&thread, NULL, i ? destroy_srq_main : destroy_qp_main,
                       &d);
        poll(NULL, 0, 20);
        CU_ASSERT(!atomic_load(&d.done));
        ibv_ack_async_event(&events[i]);
        pthread_join(thread, NULL);
        CU_ASSERT(atomic_load(&d.done));
    }
    CU_ASSERT_EQUAL(ibv_destroy_cq(cq), 0);
    CU_ASSERT_EQUAL(ibv_dealloc_pd(pd), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

static void
test_frontend_cq_ex(void)
{
    struct ibv_context *context = test_open();
    struct ibv_cq_init_attr_ex init = {
        .cqe = 10, .wc_flags = IBV_WC_STANDARD_FLAGS,
    };
    struct ibv_poll_cq_attr attr = { .comp_mask = 0 };
    struct ibv_cq_ex *cq;

    init.wc_flags |= IBV_WC_EX_WITH_TM_INFO;
    CU_ASSERT_PTR_NULL(ibv_create_cq_ex(context, &init));
    CU_ASSERT_EQUAL(errno, EOPNOTSUPP);
    init.wc_flags = IBV_WC_STANDARD_FLAGS;
    cq = ibv_create_cq_ex(context, &init);
    CU_ASSERT_PTR_NOT_NULL_FATAL(cq);

    CU_ASSERT_EQUAL(ibv_start_poll(cq, &attr), ENOENT);
    complete(ibv_cq_ex_to_cq(cq), 1);
    complete(ibv_cq_ex_to_cq(cq), 2);
    CU_ASSERT_EQUAL(ibv_start_poll(cq, &attr), 0);
    CU_ASSERT_EQUAL(cq->wr_id, 1);
    CU_ASSERT_EQUAL(cq->status, IBV_WC_SUCCESS);
    CU_ASSERT_EQUAL(ibv_wc_read_opcode(cq), IBV_WC_RECV);
    CU_ASSERT_EQUAL(ibv_wc_read_byte_len(cq), 7);
    CU_ASSERT_EQUAL(ibv_next_poll(cq), 0);
    CU_ASSERT_EQUAL(cq->wr_id, 2);
    CU_ASSERT_EQUAL(ibv_next_poll(cq), ENOENT);
    ibv_end_poll(cq);
    CU_ASSERT_EQUAL(ibv_start_poll(cq, &attr), ENOENT);
    CU_ASSERT_EQUAL(ibv_resize_cq(ibv_cq_ex_to_cq(cq), 20), 0);
    CU_ASSERT_EQUAL(cq->cqe, 20);
    CU_ASSERT_EQUAL(ibv_destroy_cq(ibv_cq_ex_to_cq(cq)), 0);
    CU_ASSERT_EQUAL(ibv_close_device(context), 0);
}

void
test_add_events(void)
{
    CU_pSuite suite = CU_add_suite("frontend: events", NULL, NULL);

    CU_ADD_TEST(suite, test_frontend_channel);
    CU_ADD_TEST(suite, test_frontend_channel_blocks);
    CU_ADD_TEST(suite, test_frontend_async);
    CU_ADD_TEST(suite, test_frontend_async_acknowledged);
    CU_ADD_TEST(suite, test_frontend_cq_ex);
}
