/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The KEEPs between two tables of lib/cm, whose agents the test plays. */

#include <errno.h>
#include <string.h>

#include <CUnit/Basic.h>

#include "cm/conn.h"
#include "support/cunit-run.h"

enum { N_CONNS = 500, N_SLOTS = 8 * N_CONNS, KEEP_TICKS = 8 };

static struct end {
    struct cm_table table;
    struct cm_conn conns[N_CONNS];
    int error;                  /* With which its messages come back. */
} ends[2];

static struct {
    int from;
    struct port_msg_cm msg;
} wire[N_SLOTS];
static int n_sent, n_delivered, n_dreqs;

static void
send_msg(struct cm_table *table, struct port_msg_cm *msg)
{
    wire[n_sent % N_SLOTS].from = table == &ends[1].table;
    wire[n_sent++ % N_SLOTS].msg = *msg;
}

static struct cm_conn *
accept_request(struct cm_table *table, const struct port_msg_cm *in,
               const struct cm_msg *req)
{
    struct cm_conn *conn = &ends[1].conns[table->n_conns];

    cm_conn_admit(table, conn, 1000 + table->n_conns, in, req);
    cm_conn_reply(conn, &(struct cm_msg) { .kind = 0 });
    return conn;
}

static void
handle_event(struct cm_conn *conn, const struct cm_event *event)
{
    n_dreqs += event->kind == CM_EVENT_DREQ;
    if (event->kind == CM_EVENT_REPLY) {
        cm_conn_confirm(conn);
    } else if (conn->state == CM_CLOSED) {
        cm_table_remove(conn);
    }
}

static void
deliver(void)
{
    for (int i = 0; i < N_SLOTS && n_delivered < n_sent; i++) {
        int from = wire[n_delivered % N_SLOTS].from;
        struct port_msg_cm msg = wire[n_delivered++ % N_SLOTS].msg;

        msg.error = ends[from].error;
        if (!msg.error) {
            memset(msg.peer, 1 + from, sizeof msg.peer);
        }
        cm_table_receive(&ends[msg.error ? from : !from].table, &msg);
    }
    CU_ASSERT_EQUAL(n_delivered, n_sent);
}

/* Returns the number of messages in 'n' ticks. */
static int
tick(int n)
{
    int before = n_sent;

    for (int i = 0; i < 2 * n; i++) {
        CM_TABLE_FOR_EACH (conn, &ends[i % 2].table) {
            cm_conn_tick(conn);
        }
        deliver();
    }
    return n_sent - before;
}

static void
begin(void)
{
    static const struct cm_ops ops = { send_msg, accept_request, handle_event,
                                       1 };

    memset(ends, 0, sizeof ends);
    cm_table_init(&ends[0].table, &ops);
    cm_table_init(&ends[1].table, &ops);
    for (int i = 0; i < N_CONNS; i++) {
        ends[0].conns[i].number = 1 + i;
        cm_conn_request(&ends[0].table, &ends[0].conns[i],
                        &(struct cm_msg) { .qp_type = CM_QPT_RC });
        deliver();
        tick(i % 100 == 0);     /* They are of different ages. */
    }
}

static bool
both_have(uint32_t n)
{
    return ends[0].table.n_conns == n && ends[1].table.n_conns == n;
}

static void
test_cm_sums_idle(void)
{
    begin();

    int n = tick(10 * KEEP_TICKS);
    CU_ASSERT(n >= 20 && n <= 24);
    CU_ASSERT(both_have(N_CONNS));
}

/* Each end loses one connection, so that the counts stay equal. */
static void
test_cm_sums_differ(void)
{
    for (int lost = 0; lost < N_CONNS - 1; lost += 83) {
        begin();
        cm_table_remove(&ends[0].conns[lost]);
        cm_table_remove(&ends[1].conns[lost + 1]);
        tick(KEEP_TICKS + 1);
        CU_ASSERT(both_have(N_CONNS - 2));
        CU_ASSERT(tick(KEEP_TICKS) <= 4);
    }
}

static void
test_cm_sums_peer_is_gone(void)
{
    begin();
    ends[0].error = ECONNREFUSED;
    ends[1].error = EHOSTUNREACH;
    tick(KEEP_TICKS);
    CU_ASSERT_EQUAL(ends[0].table.n_conns, 0);
    CU_ASSERT_EQUAL(ends[1].table.n_conns, N_CONNS);
    tick(15 * KEEP_TICKS);
    CU_ASSERT(both_have(0));
}

/* A DREQ was lost, and the first KEEPs find its sender's agent not ready. */
static void
test_cm_sums_resume(void)
{
    struct port_msg_cm resume = { .hdr.flags = PORT_CM_RESUME };

    begin();
    cm_table_remove(&ends[1].conns[7]);
    memcpy(resume.peer, ends[0].conns[0].peer, sizeof resume.peer);
    ends[0].error = ENOBUFS;
    cm_table_receive(&ends[0].table, &resume);
    deliver();
    ends[0].error = 0;
    tick(1);
    CU_ASSERT(both_have(N_CONNS - 1));
    CU_ASSERT(tick(KEEP_TICKS) <= 4);
}

/* Requests that a full backlog drops need all their repeats. */
static void
test_cm_sums_repeats(void)
{
    begin();

    struct cm_conn *conn = &ends[0].conns[0];
    for (int is_acknowledged = 1; is_acknowledged >= 0; is_acknowledged--) {
        cm_conn_enter(conn, CM_REQ_SENT);
        for (int i = 0; i < 15; i++) {
            cm_conn_tick(conn);
        }
        CU_ASSERT_EQUAL(n_sent - n_delivered, is_acknowledged ? 7 : 14);
        n_delivered = n_sent;
        memset(conn->peer, 0, sizeof conn->peer);
    }
}

static void
test_cm_sums_repeated_dreq(void)
{
    begin();
    cm_conn_disconnect(&ends[0].conns[0]);
    wire[n_sent % N_SLOTS] = wire[(n_sent - 1) % N_SLOTS];
    n_sent++;
    n_dreqs = 0;
    deliver();
    CU_ASSERT_EQUAL(n_dreqs, 1);
}

static void
test_cm_sums_short_message(void)
{
    begin();
    cm_conn_disconnect(&ends[0].conns[0]);
    wire[(n_sent - 1) % N_SLOTS].msg.size = 1;
    deliver();
    CU_ASSERT(ends[1].conns[0].state == CM_ESTABLISHED);
}

/* Only the answer to a request names the peer. */
static void
test_cm_sums_nameless(void)
{
    begin();
    memset(ends[1].conns[0].peer, 0, sizeof ends[1].conns[0].peer);
    for (int i = 0; i < KEEP_TICKS; i++) {
        cm_conn_tick(&ends[0].conns[0]);
    }
    deliver();
    CU_ASSERT(!ends[1].conns[0].peer[0]);
}

int
main(void)
{
    CU_TestInfo tests[] = {
        { "idle", test_cm_sums_idle },
        { "differ", test_cm_sums_differ },
        { "peer is gone", test_cm_sums_peer_is_gone },
        { "resume", test_cm_sums_resume },
        { "repeats", test_cm_sums_repeats },
        { "repeated DREQ", test_cm_sums_repeated_dreq },
        { "short message", test_cm_sums_short_message },
        { "nameless", test_cm_sums_nameless },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = {
        { "cm-sums", NULL, NULL, NULL, NULL, tests },
        CU_SUITE_INFO_NULL,
    };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
