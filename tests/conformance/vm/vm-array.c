/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/vm/vm-array.h"

#include <string.h>
#include <unistd.h>

#include "frontend/vm/vm-private.h"

#define RAM_SIZE ((size_t) 64 << 20)
#define BLOCK_SHIFT 18
#define RIGHTS (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE \
                | IBV_ACCESS_REMOTE_READ)

static uint8_t array_buf[WR_MAX_SGE * PAGE];

static void
open_array(struct array *a)
{
    struct ibv_device **list = ibv_get_device_list(NULL);
    struct ibv_context *context = ibv_open_device(list[0]);
    struct ibv_pd *pd = ibv_alloc_pd(context);

    ibv_free_device_list(list);
    a->buf = array_buf;
    a->mr = ibv_reg_mr_iova(pd, a->buf, sizeof array_buf, (uintptr_t) a->buf,
                            RIGHTS);
    a->array_cq = ibv_create_cq(context, 2 * ARRAY_DEPTH, NULL, NULL, 0);
    a->array_qp = ibv_create_qp(pd, &(struct ibv_qp_init_attr) {
        .send_cq = a->array_cq, .recv_cq = a->array_cq, .qp_type = IBV_QPT_RC,
        .cap = { 1, 1, 1, 1 } });
}

static void
close_array(const struct array *a)
{
    struct ibv_pd *pd = a->mr->pd;
    struct ibv_context *context = pd->context;

    ibv_destroy_qp(a->array_qp);
    ibv_destroy_cq(a->array_cq);
    ibv_dereg_mr(a->mr);
    ibv_dealloc_pd(pd);
    ibv_close_device(context);
}

static bool
open_guest(struct array *a)
{
    const struct drv_config config = { .ram_size = RAM_SIZE };
    const struct drv_qp_init init = {
        .type = DRV_QP_RC, .send_cq = &a->cq, .recv_cq = &a->cq,
        .max_send_wr = a->max_send_wr ? a->max_send_wr : ARRAY_DEPTH,
        .max_recv_wr = ARRAY_DEPTH, .max_send_sge = WR_MAX_SGE,
        .max_recv_sge = WR_MAX_SGE,
    };
    uint8_t gid[16];
    int fd = -1;

    fake_agent_set_native(conf_agent, true);
    fake_agent_gid(0, gid);
    return !vm_host_start(fake_agent_dir(conf_agent, 0), conf_mode->doorbells,
                          &a->host, &fd)
           && !vm_driver_open(fd, &config, &a->driver)
           && !vm_driver_bind(a->driver, 0, gid)
           && !vm_driver_create_pd(&a->driver->kernel, &a->pd)
           && !vm_driver_create_dma_mr(&a->pd, &a->dma)
           && !vm_driver_create_cq(&a->driver->kernel, 4 * ARRAY_DEPTH, &a->cq)
           && !vm_driver_create_qp(&a->pd, &init, &a->qp);
}

/* Runs 'test' on a new guest and array with the options in 'a', and checks
 * that nothing stays on the HCA.  The QPs are not connected. */
void
array_run(struct array a, void (*test)(struct array *))
{
    struct fake_counts before;
    struct fake_counts after;

    SKIP_ON_REAL_HCA();
    before = fake_count();
    open_array(&a);

    bool opened = open_guest(&a);
    CU_ASSERT(opened);
    if (opened) {
        test(&a);
    }
    fake_resume();
    vm_driver_close(a.driver);
    if (a.host) {
        vm_host_stop(a.host);
    }
    close_array(&a);
    CONF_WHILE (conf_ms(4000), fake_count().n_contexts > before.n_contexts) {
        usleep(100);
    }
    after = fake_count();
    CU_ASSERT(after.pinned == before.pinned && after.n_pds == before.n_pds);
}

/* Connects 'a->qp' and the array's QP. */
bool
array_connect(struct array *a)
{
    static const uint8_t gid[16] = FAKE_NATIVE_GID;
    struct ibv_qp_attr attr = {
        .qp_state = IBV_QPS_RTS, .dest_qp_num = a->qp.qpn,
        .path_mtu = IBV_MTU_1024, .qp_access_flags = RIGHTS,
    };

    return !ibv_modify_qp(a->array_qp, &attr,
                          IBV_QP_STATE | IBV_QP_DEST_QPN | IBV_QP_PATH_MTU
                          | IBV_QP_ACCESS_FLAGS | IBV_QP_RNR_RETRY)
           && !vm_driver_connect(&a->qp, gid, a->array_qp->qp_num);
}

/* Returns a free page in the 'block'th small block of the first bank. */
struct array_page
array_page(const struct array *a, unsigned int block)
{
    const struct vm_ram *ram = &a->driver->ram;

    for (uint32_t i = 0; i < ram->n_free; i++) {
        uint64_t offset = ram->free_pages[i] * PAGE;

        if (offset >> BLOCK_SHIFT == block) {
            return (struct array_page) {
                ram->file + vm_ram_bank_offset(ram, 0) + offset,
                { vm_ram_bank_addr(0) + offset, PAGE, a->dma.lkey },
            };
        }
    }
    abort();
}

/* Returns whether the device's report to the agent contains 'text'. */
bool
array_has_problem(const struct array *a, const char *text)
{
    struct vm_device *dev = vm_host_device(a->host);

    pthread_mutex_lock(&dev->misc_lock);
    bool has = strstr(dev->hca_problem, text) != NULL;
    pthread_mutex_unlock(&dev->misc_lock);
    return has;
}

/* Posts a signaled request of the guest for the start of the array's memory.
 * Returns 0 or a positive errno. */
int
array_guest_post(struct array *a, enum wr_opcode opcode,
                 const struct pvrdma_sge *sge, uint32_t n_sge)
{
    const struct pvrdma_sq_wqe_hdr send = {
        .num_sge = n_sge, .opcode = opcode, .send_flags = IBV_SEND_SIGNALED,
        .wr.rdma = { (uintptr_t) a->buf, a->mr->rkey },
    };

    return vm_driver_post_send(&a->qp, &send, sge);
}

/* Returns the status of the guest's next completion, or -1. */
int
array_guest_status(struct array *a)
{
    struct pvrdma_cqe cqe;

    for (uint64_t i = 0; i < conf_ms(2000); i++) {
        if (vm_driver_poll(&a->cq, 1, &cqe) == 1) {
            /* The ring has two mappings, so ThreadSanitizer does not see that
             * it orders the HCA's accesses before the caller's. */
            pthread_mutex_lock(&fake_mutex);
            pthread_mutex_unlock(&fake_mutex);
            return (int) cqe.status;
        }
        usleep(1000);
    }
    return -1;
}

/* Executes a request of the array with the first 'size' bytes of its memory.
 * Returns the status, or -1. */
int
array_execute(struct array *a, enum ibv_wr_opcode opcode, uint32_t size,
              uint64_t addr, uint32_t rkey)
{
    struct ibv_sge sge = { (uintptr_t) a->buf, size, a->mr->lkey };
    struct ibv_send_wr wr = {
        .sg_list = &sge, .num_sge = 1, .opcode = opcode,
        .send_flags = IBV_SEND_SIGNALED, .wr.rdma = { addr, rkey },
    };
    struct ibv_send_wr *bad;
    struct ibv_wc wc;

    if (fake_post_send(a->array_qp, &wr, &bad)) {
        return -1;
    }
    for (uint64_t i = 0; i < conf_ms(2000); i++) {
        if (fake_poll_cq(a->array_cq, 1, &wc) == 1) {
            return (int) wc.status;
        }
        usleep(1000);
    }
    return -1;
}
