/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "fuzz/vm-guest.h"

#include "frontend/vm/vm-private.h"
#include "fuzz/vm-calls.h"
#include "support/vm-mad.h"
#include "verbs/qp.h"

#define PAGE ((size_t) DRV_PAGE_SIZE)
#define BUF_PAGES 8
#define RIGHTS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE | ACCESS_REMOTE_READ \
                | ACCESS_REMOTE_ATOMIC)

struct fake_agent *guest_agent;

static void
remove_agent(void)
{
    fake_agent_destroy(guest_agent);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    guest_agent = fake_agent_create();
    fake_agent_set_max_objects(guest_agent, 32);
    atexit(remove_agent);
    return 0;
}

static void
note_command(void *g_)
{
    struct guest *g = g_;

    FUZZ_CHECK(g->n_valid < sizeof g->valid / sizeof g->valid[0]);
    g->valid[g->n_valid++] = *g->d->command;
}

static void
make_qp(struct guest *g, int index, enum drv_qp_type type, int owner)
{
    const struct drv_qp_init init = {
        .type = type, .send_cq = &g->cqs[owner], .recv_cq = &g->cqs[owner],
        .srq = index == SHARED_RC ? &g->srq : NULL,
        .max_send_wr = 8, .max_recv_wr = 8, .max_send_sge = 2,
        .max_recv_sge = 2,
    };
    static const uint32_t masks[] = {
        [QPS_INIT] = QP_PKEY_INDEX | QP_QKEY, [QPS_RTS] = QP_SQ_PSN,
    };
    struct drv_qp *qp = &g->qps[index];

    FUZZ_CHECK(!vm_driver_create_qp(&g->pds[owner], &init, qp));
    for (uint32_t state = QPS_INIT; type != DRV_QP_RC && state <= QPS_RTS;
         state++) {
        const struct drv_qp_attr attr = { .state = state, .port = 1 };
        bool port = type == DRV_QP_UD && state == QPS_INIT;

        FUZZ_CHECK(!vm_driver_modify_qp(qp, &attr, QP_STATE | masks[state]
                                                   | (port ? QP_PORT : 0)));
    }
}

static void
make_objects(struct guest *g)
{
    struct vm_driver *d = g->d;

    g->buf = vm_ram_alloc(&d->ram, BUF_PAGES * PAGE);
    g->directory = vm_ram_directory(&d->ram, g->buf->pages, BUF_PAGES);
    FUZZ_CHECK(!vm_driver_bind(d, 0, g->gid));
    FUZZ_CHECK(!vm_driver_create_context(d, &g->program));
    for (int i = 0; i < N_OWNERS; i++) {
        struct drv_context *context = i == KERNEL ? &d->kernel : &g->program;

        FUZZ_CHECK(!vm_driver_create_pd(context, &g->pds[i]));
        FUZZ_CHECK(!vm_driver_create_cq(context, 16, &g->cqs[i]));
        FUZZ_CHECK(!vm_driver_create_mr(&g->pds[i], g->buf->va,
                                        BUF_PAGES * PAGE, RIGHTS, &g->mrs[i]));
    }
    FUZZ_CHECK(!vm_driver_create_dma_mr(&g->pds[KERNEL], &g->mrs[DMA_MR]));
    FUZZ_CHECK(!vm_driver_create_fast_mr(&g->pds[KERNEL], BUF_PAGES,
                                         &g->mrs[FAST_MR]));
    FUZZ_CHECK(!vm_driver_create_srq(&g->pds[PROGRAM], 8, 2, &g->srq));
    make_qp(g, KERNEL_RC, DRV_QP_RC, KERNEL);
    make_qp(g, PROGRAM_RC, DRV_QP_RC, PROGRAM);
    make_qp(g, SHARED_RC, DRV_QP_RC, PROGRAM);
    make_qp(g, DATAGRAM, DRV_QP_UD, PROGRAM);
    make_qp(g, GSI, DRV_QP_GSI, KERNEL);
}

void
guest_connect(struct guest *g, const struct guest *peer)
{
    static const int peers[] = { KERNEL_RC, SHARED_RC, PROGRAM_RC };

    g->peer = peer;
    vm_calls_begin(g->host, note_command, g);
    for (int i = 0; i < DATAGRAM; i++) {
        g->qps[i].path_mtu = IBV_MTU_1024;
        FUZZ_CHECK(!vm_driver_connect(&g->qps[i], peer->gid,
                                      peer->qps[peers[i]].qpn));
    }
    vm_calls_end();
}

/* Returns a range of one of the guest's regions, or any. */
static struct pvrdma_sge
choose_sge(const struct guest *g, struct fuzz_input *in)
{
    uint8_t which = fuzz_u8(in);
    struct pvrdma_sge sge;

    if (which >= 0xf0) {
        fuzz_bytes(in, &sge, sizeof sge);
        return sge;
    }
    which %= N_MRS;
    sge.addr = which == DMA_MR ? g->buf->pages[0] : (uintptr_t) g->buf->va;
    sge.addr += (uint64_t) fuzz_u8(in) * 136;
    sge.length = fuzz_u8(in);
    sge.length <<= fuzz_u8(in) % 9;
    sge.lkey = g->mrs[which].lkey;
    return sge;
}

static void
post_send(struct guest *g, struct fuzz_input *in)
{
    int index = fuzz_u8(in) % N_QPS;
    struct drv_qp *qp = &g->qps[index];
    struct pvrdma_sq_wqe_hdr send = { .opcode = fuzz_u8(in) % 16 };
    struct pvrdma_sge remote = choose_sge(g->peer, in);

    if (index >= DATAGRAM) {
        send.wr.ud.remote_qpn = g->peer->qps[index].qpn;
        send.wr.ud.av.dmac[0] = 2;
        memcpy(send.wr.ud.av.dgid, g->peer->gid, sizeof g->gid);
    } else if (send.opcode == PVRDMA_WR_FAST_REG_MR) {
        send = vm_driver_reg_mr(&g->mrs[FAST_MR], g->buf->va, BUF_PAGES * PAGE,
                                RIGHTS, fuzz_u8(in));
    } else if (send.opcode == WR_ATOMIC_CMP_AND_SWP
               || send.opcode == WR_ATOMIC_FETCH_AND_ADD) {
        send.wr.atomic.remote_addr = remote.addr;
        send.wr.atomic.rkey = remote.lkey;
    } else {
        send.wr.rdma.remote_addr = remote.addr;
        send.wr.rdma.rkey = send.ex.invalidate_rkey = remote.lkey;
    }
    send.send_flags = fuzz_u8(in);
    send.num_sge = fuzz_u8(in) % 3;
    fuzz_damage(in, &send, sizeof send);

    struct pvrdma_sq_wqe_hdr *entry = vm_driver_next_free(&qp->send);
    if (entry) {
        struct pvrdma_sge *sges = (void *) (entry + 1);

        *entry = send;
        sges[0] = choose_sge(g, in);
        sges[1] = choose_sge(g, in);
        vm_driver_produce(&qp->send);
    }
    FUZZ_CHECK(!vm_driver_ring_send(qp));
}

static void
post_recv(struct guest *g, struct fuzz_input *in)
{
    int index = fuzz_u8(in) % N_QPS;
    struct drv_qp *qp = &g->qps[index];
    struct drv_ring *ring = index == SHARED_RC ? &g->srq.ring : &qp->recv;
    struct pvrdma_rq_wqe_hdr *entry = vm_driver_next_free(ring);

    if (entry) {
        struct pvrdma_sge *sges = (void *) (entry + 1);

        *entry = (struct pvrdma_rq_wqe_hdr) { .num_sge = fuzz_u8(in) % 3 };
        sges[0] = choose_sge(g, in);
        sges[1] = choose_sge(g, in);
        fuzz_damage(in, entry, sizeof *entry);
        vm_driver_produce(ring);
    }
    FUZZ_CHECK(!vm_driver_doorbell(
        qp->context,
        index == SHARED_RC ? PVRDMA_UAR_SRQ_OFFSET : PVRDMA_UAR_QP_OFFSET,
        index == SHARED_RC ? PVRDMA_UAR_SRQ_RECV | g->srq.handle
                           : DRV_UAR_QP_RECV | qp->handle));
}

static void
write_register(struct guest *g, enum drv_reg reg, uint32_t value)
{
    FUZZ_CHECK(!vm_client_write32(&g->d->client, DRV_BAR_REGS, reg, value));
}

/* Does not wait for the response, which the guest may have masked. */
static void
request(struct guest *g, struct drv_command command)
{
    *g->d->command = command;
    write_register(g, DRV_REG_REQUEST, 0);
}

/* Gives up to three of the 'n' words at 'p' a value at some bound. */
static void
change_words(void *p, size_t n, struct fuzz_input *in)
{
    for (int i = fuzz_u8(in) % 4; i > 0; i--) {
        size_t at = fuzz_u8(in) % n;
        uint32_t value = fuzz_edge(in);

        memcpy((char *) p + at * sizeof value, &value, sizeof value);
    }
}

/* Raw bytes rarely pass a command's first checks. */
static void
send_near_command(struct guest *g, unsigned int how, struct fuzz_input *in)
{
    uint8_t which = fuzz_u8(in);
    struct drv_command command = g->valid[which % g->n_valid];

    if (how % 4 == 1) {
        command = (struct drv_command) {
            .opcode = DRV_MODIFY_QP,
            .modify_qp = { g->qps[which % N_QPS].handle, QP_STATE,
                           { .state = fuzz_u8(in) % 8 } },
        };
    } else if (how % 4 == 2) {
        command = (struct drv_command) { .opcode = which % DRV_N_OPCODES,
                                         .handle = fuzz_u8(in) % 8 };
    }
    change_words(&command.handle, how & 4 ? 40 : 16, in);
    request(g, command);
}

/* The driver starts again, with another shared region. */
static void
restart_driver(struct guest *g, struct fuzz_input *in)
{
    uint64_t shared = g->d->slots->pages[0];

    change_words(g->d->shared, offsetof(struct drv_shared, caps) / 4, in);
    write_register(g, DRV_REG_DSR_LOW, (uint32_t) shared);
    write_register(g, DRV_REG_DSR_HIGH, shared >> 32);
    write_register(g, DRV_REG_CTL, DRV_CTL_ACTIVATE);
}

/* Makes a message of the CM, from 'g' to its peer. */
void
guest_make_mad(const struct guest *g, struct fuzz_input *in, uint8_t *raw)
{
    struct drv_mad mad = {
        .service_id = 0x1060000 | 7471,
        .qpn = g->qps[KERNEL_RC].qpn, .path_mtu = IBV_MTU_1024,
    };
    uint8_t how = fuzz_u8(in);

    mad.kind = how % 8 < 5 ? DRV_MAD_REJ + how % 8 : DRV_MAD_REQ;
    mad.local_id = how / 8 % 4;
    mad.remote_id = how / 32;
    for (size_t i = 0; i < sizeof mad.guid; i++) {
        mad.guid = mad.guid << 8 | g->d->shared->caps.node_guid[i];
    }
    memcpy(mad.sgid, g->gid, sizeof mad.sgid);
    memcpy(mad.dgid, g->peer->gid, sizeof mad.dgid);
    vm_mad_encode(&mad, raw);
    fuzz_damage(in, raw, DRV_MAD_SIZE);
}

static void
operate_rarely(struct guest *g, unsigned int which, struct fuzz_input *in)
{
    uint32_t value = 0;

    if (which < 4) {
        vm_driver_arm(&g->cqs[which % 2], which & 2);
    } else if (which < 7) {
        vm_client_read32(&g->d->client, which - 4, fuzz_u8(in), &value);
    } else if (which < 10) {
        value = fuzz_u8(in);
        vm_driver_doorbell(value & 8 ? &g->program : &g->d->kernel,
                           (which - 7) * 4, value >> 5 << 29 | value % 8);
    } else if (which < 12) {
        restart_driver(g, in);
    } else {
        guest_make_mad(g, in, g->buf->va);
    }
}

static void
send_command(struct guest *g, struct fuzz_input *in)
{
    struct drv_command command = { .opcode = fuzz_u8(in) % 32 };
    const size_t offset = offsetof(struct drv_command, handle);
    uint8_t form = fuzz_u8(in);

    fuzz_bytes(in, (char *) &command + offset,
               fuzz_u8(in) % (sizeof command - offset + 1));
    if (form & 1) {
        command.create_qp.directory = g->directory->pages[0];
    } else if (form & 2) {
        command.create_mr.directory = g->directory->pages[0];
    }
    request(g, command);
}

static void
change_index(struct guest *g, struct fuzz_input *in)
{
    uint8_t which = fuzz_u8(in);
    struct drv_qp *qp = &g->qps[which / 16 % N_QPS];
    const struct drv_ring *rings[8] = {
        &qp->send, &qp->recv, &g->srq.ring, &g->cqs[KERNEL].ring,
        &g->cqs[PROGRAM].ring, &g->d->async_ring, &g->d->notice_ring,
        &qp->send,
    };
    const struct drv_ring *ring = rings[which % 8];

    atomic_store(which & 8 ? ring->head : ring->tail, fuzz_u32(in));
}

static void
operate(struct guest *g, struct fuzz_input *in)
{
    struct vm_driver *d = g->d;
    uint8_t operation = fuzz_u8(in);
    unsigned int which = operation >> 4;
    struct pvrdma_cqe cqes[4];

    switch (operation % 16) {
    case 0:
        send_command(g, in);
        break;
    case 1:
        post_recv(g, in);
        break;
    case 2:
        change_index(g, in);
        break;
    case 3:
        vm_driver_poll(&g->cqs[which % 2], 4, cqes);
        break;
    case 4:
        FUZZ_CHECK(!vm_driver_doorbell(which % 2 ? &g->program : &d->kernel,
                                       which / 2 * 4, fuzz_u32(in)));
        break;
    case 5:                     /* The last two name no register. */
        FUZZ_CHECK(!(which == 14 ? vm_driver_set_master(d, fuzz_u8(in) & 1)
                     : which == 15 ? vm_driver_set_msix(d, fuzz_u8(in) & 1)
                     : vm_client_write32(&d->client, DRV_BAR_REGS,
                                         (uint64_t) which * 4, fuzz_u32(in))));
        break;
    case 6:
        FUZZ_CHECK(!vm_client_dma_unmap(&d->client,
                                        vm_ram_bank_addr(which % 2),
                                        d->ram.bank_size));
        FUZZ_CHECK(which & 2 || !vm_driver_map_bank(d, which % 2));
        break;
    case 7:
        fuzz_damage(in, which % 2 ? g->directory->va + PAGE
                                  : (void *) d->shared,
                    offsetof(struct drv_shared, caps));
        break;
    case 8:                     /* A payload, such as a MAD. */
        fuzz_bytes(in, g->buf->va, fuzz_u8(in));
        break;
    case 12: case 13:
        send_near_command(g, which, in);
        break;
    case 14:
        operate_rarely(g, which, in);
        break;
    default:
        post_send(g, in);
        break;
    }
}

/* Boots 'g' on the kind of device that 'device' chooses. */
void
guest_boot(struct guest *g, unsigned int port, uint8_t device)
{
    /* The poller and scattered buffers are rare, because they are slow. */
    const struct drv_config config = { .ram_size = 1 << 20,
                                       .contiguous = device / 32 != 6 };
    int fd = -1;

    g->n_valid = 0;
    fake_agent_gid(port, g->gid);
    fake_agent_set_hw_version(guest_agent, 13 + device % 8);
    FUZZ_CHECK(!vm_host_start(fake_agent_dir(guest_agent, port),
                              device / 8 == 30 ? DOORBELLS_POLLED
                              : DOORBELLS_TRAPPED, &g->host, &fd));
    FUZZ_CHECK(!vm_driver_attach(fd, &config, &g->d));
    vm_calls_begin(g->host, note_command, g);
    FUZZ_CHECK(!vm_driver_probe(g->d));
    make_objects(g);
    vm_calls_end();
}

/* Boots 'g' as its own peer, by the next byte of 'in'. */
void
guest_open(struct guest *g, struct fuzz_input *in)
{
    guest_boot(g, 0, fuzz_u8(in));
    guest_connect(g, g);
}

/* Does the next 'n' operations of 'in', or as many as it has. */
void
guest_operate(struct guest *g, struct fuzz_input *in, int n)
{
    for (int i = 0; i < n && in->left; i++) {
        operate(g, in);
    }
}

/* Ends 'g', and checks that the device has everything back. */
void
guest_close(struct guest *g)
{
    const struct vm_device *dev = vm_host_device(g->host);

    FUZZ_CHECK(!vm_client_reset(&g->d->client));
    FUZZ_CHECK(!dev->n_bytes && !dev->pds.n_used && !dev->cqs.n_used);
    FUZZ_CHECK(vm_ram_guards_are_intact(&g->d->ram));
    vm_driver_close(g->d);
    vm_host_stop(g->host);
}
