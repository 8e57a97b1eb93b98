/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the operator learns of a guest's mistakes: a line with the object and
 * the cause for each, at a limited rate, and a problem of the port only if the
 * port has one. */

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/vm-private.h"

#define LOG_BURST 30

static struct arena r;

/* Returns true if the log gets a line with 'text' about QP 'qpn', or about any
 * object if that is 0. */
static bool
logs(uint32_t qpn, const char *text)
{
    char line[256];

    snprintf(line, sizeof line, "QP %#x: %s", qpn, text);
    CONF_WHILE (conf_ms(1000),
                !vm_host_has_logged(r.vm->host, qpn ? line : text)) {
        conf_pump();
    }
    return vm_host_has_logged(r.vm->host, qpn ? line : text);
}

static bool
is_refused(struct drv_command command, const char *line)
{
    return vm_driver_command(r.driver, &command, NULL) == EREMOTEIO
           && logs(0, line);
}

static void
test_refused_commands_name_their_cause(void)
{
    REQUIRE(arena_open(&r));

    uint32_t pd = r.vm->pd.handle;
    uint32_t cq = conf_vm_cq(r.vm, r.p.a->cq)->handle;
    const struct {
        struct drv_command command;
        const char *line;
    } table[] = {
        { { .opcode = DRV_N_OPCODES }, "its opcode is unknown" },
        { { .opcode = DRV_QUERY_PORT, .query.port = 2 },
          "port: refusing QUERY_PORT: the device has only port 1" },
        { { .opcode = DRV_CREATE_BIND, .create_bind.index = 99 },
          "GID table: refusing CREATE_BIND: index 99 is beyond" },
        { { .opcode = DRV_CREATE_UC, .uar_pfn = 5 },
          "new context: refusing CREATE_UC: page frame 0x5 is no" },
        { { .opcode = DRV_CREATE_PD, .handle = 9 },
          "new PD: refusing CREATE_PD: there is no context 9" },
        { { .opcode = DRV_DESTROY_QP, .handle = 500 },
          "refusing DESTROY_QP: there is no QP with handle 500" },
        { { .opcode = DRV_RESIZE_CQ, .handle = cq },
          "refusing RESIZE_CQ: a CQ keeps its size" },
        { { .opcode = DRV_CREATE_MR,
            .create_mr = { .pd = pd, .directory = ARENA_HOLE, .n_pages = 1 } },
          "new region: refusing CREATE_MR: its page directory at 0xc0000000" },
        { { .opcode = DRV_CREATE_CQ,
            .create_cq = { .n_entries = 128, .n_pages = 2 } },
          "new CQ: refusing CREATE_CQ: its ring needs 3 pages, and the guest "
          "gives 2" },
        { { .opcode = DRV_CREATE_SRQ,
            .create_srq = { .pd = pd, .attr.max_sge = 33 } },
          "new SRQ: refusing CREATE_SRQ: max_sge is 33, and can be at most "
          "32" },
        { { .opcode = DRV_CREATE_QP,
            .create_qp = { .pd = pd, .send_cq = cq, .recv_cq = 77,
                           .type = DRV_QP_RC } },
          "new QP: refusing CREATE_QP: there is no CQ with handle 77" },
    };

    REQUIRE(!vm_host_has_logged(r.vm->host, "refusing"));
    for (size_t i = 0; i < N_OF(table); i++) {
        CU_ASSERT(is_refused(table[i].command, table[i].line));
    }

    const struct drv_qp_attr attr = { .min_rnr_timer = 32 };
    CU_ASSERT(vm_driver_modify_qp(r.qp, &attr, IBV_QP_MIN_RNR_TIMER)
              && logs(r.qp->qpn, "refusing MODIFY_QP: min_rnr_timer exceeds"));
    CU_ASSERT(vm_driver_modify_qp(r.qp, &attr, IBV_QP_DEST_QPN)
              && logs(r.qp->qpn, "refusing MODIFY_QP: the mask has "
                      "IBV_QP_DEST_QPN, which this change of state forbids"));
}

/* Posts '*send' unchecked, with 'sge' as its first SGE.  Returns true if it
 * fails and the log has 'text' about its QP. */
static bool
send_fails(struct pvrdma_sq_wqe_hdr send, struct pvrdma_sge sge,
           const char *text)
{
    struct pvrdma_sq_wqe_hdr *entry = vm_driver_next_free(&r.qp->send);
    struct wc wc;

    *entry = send;
    memcpy(entry + 1, &sge, sizeof sge);
    vm_driver_produce(&r.qp->send);
    return !vm_driver_ring_send(r.qp) && conf_wait(r.p.a, &wc, conf_ms(2000))
           && wc.status && logs(r.qp->qpn, text)
           && arena_reconnect(&r, &r.vm->pd, NULL);
}

#define MALFORMED "refusing a work request: "
#define BAD_WRITE "WRITE (wr_id 0, 8 bytes at 0 of rkey 0) fails with "

static void
test_failed_requests_name_their_cause(void)
{
    REQUIRE(arena_open(&r));

    const struct pvrdma_sge good = { (uintptr_t) r.p.a->buf, 8,
                                     r.p.a->mr->key };
    const struct {
        struct pvrdma_sq_wqe_hdr send;
        struct pvrdma_sge sge;
        const char *text;
    } table[] = {
        { { .opcode = IBV_WR_BIND_MW }, good,
          MALFORMED "a program's QP has no opcode 8 (IBV_WR_BIND_MW)" },
        { { .opcode = IBV_WR_SEND, .num_sge = 33 }, good,
          MALFORMED "it has 33 SGEs, and the QP's max_send_sge is 32" },
        { { .opcode = IBV_WR_ATOMIC_CMP_AND_SWP }, good,
          MALFORMED "an atomic operation needs 8 bytes" },
        { { .opcode = IBV_WR_SEND, .num_sge = 1 },
          { good.addr, UINT32_MAX, good.lkey },
          MALFORMED "its 4294967295 bytes exceed the port's max_msg_sz" },
        { { .opcode = IBV_WR_RDMA_WRITE, .num_sge = 1 }, { good.addr, 8, 1 },
          BAD_WRITE "LOC_PROT_ERR: lkey 0x1 names no region" },
        { { .opcode = IBV_WR_RDMA_WRITE, .num_sge = 1 }, good,
          BAD_WRITE "REM_ACCESS_ERR: the peer refuses" },
    };

    for (size_t i = 0; i < N_OF(table); i++) {
        CU_ASSERT(send_fails(table[i].send, table[i].sge, table[i].text));
    }
    CU_ASSERT(vm_host_has_logged(r.p.b->vm->host, "refusing a request of its "
                                 "peer: rkey 0 names no region"));

    struct pvrdma_rq_wqe_hdr *entry = vm_driver_next_free(&r.qp->recv);
    *entry = (struct pvrdma_rq_wqe_hdr) { .num_sge = 40 };
    vm_driver_produce(&r.qp->recv);
    REQUIRE(!conf_send(r.p.qb, 1, r.p.b->buf, 8));
    CU_ASSERT(logs(r.qp->qpn, MALFORMED "it has 40 SGEs, and the QP's "
                   "max_recv_sge is 32"));

    atomic_store(conf_vm_cq(r.vm, r.p.a->cq)->ring.head, UINT32_MAX);
    r.p.a->deaf = true;
    REQUIRE(!conf_recv(r.p.qa, 2, r.p.a->buf, 8));
    CU_ASSERT(logs(0, "it has overflowed, or its ring has an impossible"));
}

/* The provider passes the opcode of libibverbs, and whatever the entry held as
 * the key. */
static void
test_program_sends_with_invalidate(void)
{
    struct wc wc;

    REQUIRE(arena_open(&r));
    for (uint32_t i = 0; i < 2; i++) {
        uint32_t qpn = r.qp->qpn;

        conf_fill(r.p.a->buf, 100, i);
        REQUIRE(!conf_recv(r.p.qb, 1, r.p.b->buf, 100));
        REQUIRE(!conf_post(r.p.qa, &(struct conf_wr) {
            .wr_id = 2, .opcode = WR_SEND_WITH_INV, .flags = WR_SIGNALED,
            .imm = r.p.b->mr->key, .n_sge = 1,
            .sge = { conf_sge(r.p.a, r.p.a->buf, 100) } }));
        REQUIRE(conf_wait(r.p.b, &wc, conf_ms(2000)) && !wc.status);
        REQUIRE(!wc.wc_flags && conf_is_filled(r.p.b->buf, 100, i));
        REQUIRE(conf_expect(r.p.a, 2, WC_SUCCESS));

        char line[64];
        snprintf(line, sizeof line, "QP %#x: a program's SEND with inv", qpn);
        REQUIRE(vm_host_has_logged(r.vm->host, line) == !i);
        REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL));
    }
}

static void
test_guest_cannot_flood_the_log(void)
{
    const struct drv_command wrong = { .opcode = DRV_DESTROY_QP,
                                       .handle = 500 };
    uint64_t start_ns = clock_now_ns();
    uint8_t gid[16];

    REQUIRE(arena_open(&r));
    for (int i = 0; i < 10 * LOG_BURST; i++) {
        REQUIRE(vm_driver_command(r.driver, &wrong, NULL) == EREMOTEIO);
    }

    size_t n_lines = vm_host_count_logged(r.vm->host, "DESTROY_QP");
    uint64_t n_seconds = (clock_now_ns() - start_ns) / CLOCK_NS_PER_MS / 1000;
    CU_ASSERT(n_lines >= LOG_BURST && n_lines <= LOG_BURST + 1 + n_seconds);

    /* Other lines have a limit of their own. */
    atomic_store(r.qp->send.tail, UINT32_MAX);
    REQUIRE(!vm_driver_ring_send(r.qp));
    CU_ASSERT(logs(r.qp->qpn, "its ring has an impossible index"));

    fake_agent_gid(r.p.b->port, gid);
    CONF_WHILE (conf_ms(2000), !vm_host_has_logged(r.vm->host, "dropped")) {
        vm_driver_bind(r.driver, 1, gid);
    }
    CU_ASSERT(vm_host_has_logged(r.vm->host, "lines dropped before this one"));
}

/* The device's thread has written the problem before it answers a command. */
static const char *
problem_after(uint32_t index, const uint8_t gid[16], int expected)
{
    return vm_driver_bind(r.driver, index, gid) == expected
           ? vm_host_device(r.vm->host)->gid_problem : "unexpected";
}

static void
test_only_the_vmxnet3_has_a_wrong_mac(void)
{
    const uint8_t of_mac[16] = { 0xfe, 0x80, [8] = 0x50, 0x54, 0, 0xff, 0xfe,
                                 0x12, 0x34, 0x56 };
    const uint8_t address[16] = { [10] = 0xff, 0xff, 10, 9, 8, 7 };
    const char *advice = "has MAC 52:54:00:12:34:56; give it "
                         "mac=02:00:00:00:00:01";
    uint8_t own[16];

    REQUIRE(arena_open(&r));
    fake_agent_gid(r.p.a->port, own);
    CU_ASSERT(!*problem_after(1, of_mac, EREMOTEIO));
    CU_ASSERT(logs(0, "GID fe80::5054:ff:fe12:3456 refused")
              && !vm_host_has_logged(r.vm->host, "MAC"));

    CU_ASSERT(strstr(problem_after(0, of_mac, EREMOTEIO), advice) != NULL);
    CU_ASSERT(strstr(problem_after(1, address, EREMOTEIO), advice) != NULL);
    CU_ASSERT(logs(0, advice) && logs(0, "GID 10.9.8.7 refused"));

    /* The guest has no address of its port. */
    REQUIRE(!vm_driver_destroy(r.driver, DRV_DESTROY_BIND, 0));
    CU_ASSERT(strstr(problem_after(0, own, 0), "GID 10.9.8.7") != NULL);
}

static void
test_a_vlan_interface_gets_its_own_advice(void)
{
    /* The length, the MACs, and a tag of VLAN 20. */
    const uint8_t frame[4 + 60] = { [3] = 60, [16] = 0x81, 0, 0, 20 };
    const uint8_t address[16] = { [10] = 0xff, 0xff, 10, 9, 8, 7 };
    uint8_t own[16];

    REQUIRE(arena_open(&r));
    fake_agent_gid(r.p.a->port, own);
    CU_ASSERT(strstr(problem_after(1, address, EREMOTEIO), "options:ip")
              != NULL);

    int fd = vm_host_connect_nic(r.vm->host);
    CU_ASSERT(write(fd, frame, sizeof frame) == sizeof frame);
    CU_ASSERT(logs(0, "sends on VLAN 20"));

    /* No refusal follows the frame. */
    const char *problem = problem_after(2, own, 0);
    CU_ASSERT(strstr(problem, "remove the VLAN interface")
              && strstr(problem, "tag=20") && !strstr(problem, "options:ip"));
    close(fd);
}

const struct conf_case vm_refusal_cases[] = {
    CASE(test_refused_commands_name_their_cause, ON_VM),
    CASE(test_failed_requests_name_their_cause, ON_VM | NOT_RELOADED),
    CASE(test_program_sends_with_invalidate, ON_ANY_VM | NOT_RELOADED),
    CASE(test_guest_cannot_flood_the_log, ON_VM | NOT_RELOADED | NOT_MAPPED),
    CASE(test_only_the_vmxnet3_has_a_wrong_mac, ON_VM | NOT_RELOADED),
    CASE(test_a_vlan_interface_gets_its_own_advice, ON_VM | NOT_RELOADED),
    { NULL },
};
