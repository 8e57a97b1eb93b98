/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "support/vm-driver.h"

#include <errno.h>
#include <linux/pci_regs.h>
#include <linux/vfio.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "frontend/vm/rings/ring-order.h"

#define PAGE ((size_t) DRV_PAGE_SIZE)
#define UAR_ADDR 0xe0000000U    /* Where the firmware puts the BAR. */
#define EVENT_RING_PAGES 3      /* Of entries, as in Linux. */
#define RESPONSE_TIMEOUT_MS 10000

static uint32_t
pages_for(uint64_t size)
{
    return (size + PAGE - 1) / PAGE;
}

/* Queue memory. */

static void
free_pages(struct vm_driver *d, struct drv_pages *pages)
{
    vm_ram_free(&d->ram, pages->directory);
    vm_ram_free(&d->ram, pages->buffer);
    *pages = (struct drv_pages) { NULL, NULL };
}

/* Allocates a page of indices and 'n_pages' for entries. */
static int
alloc_pages(struct vm_driver *d, uint32_t n_pages, struct drv_pages *pages)
{
    pages->buffer = vm_ram_alloc(&d->ram, (1 + n_pages) * PAGE);
    pages->directory = pages->buffer
                       ? vm_ram_directory(&d->ram, pages->buffer->pages,
                                          1 + n_pages)
                       : NULL;
    if (!pages->directory) {
        free_pages(d, pages);
        return ENOMEM;
    }
    return 0;
}

/* Returns the ring in 'pages' whose indices are at the offset 'indices' and
 * whose entries begin at page 'first'. */
static struct drv_ring
ring_in(const struct drv_pages *pages, size_t indices, uint32_t first,
        uint32_t n_entries, uint32_t stride)
{
    _Atomic uint32_t *tail = (void *) (pages->buffer->va + indices);

    return (struct drv_ring) { tail, tail + 1,
                               pages->buffer->va + first * PAGE, n_entries,
                               stride, pages->buffer->pages[0] + indices };
}

/* How a ring of requests is laid out. */
struct layout {
    uint32_t n_entries;
    uint32_t max_sge;           /* Goes into the command. */
    uint32_t stride;            /* Bytes. */
    uint32_t n_pages;           /* Of the entries. */
};

/* Returns the layout that the writer of 'context' chooses for 'max_wr' entries
 * of 'header' bytes and 'max_sge' SGEs.
 *
 * The kernel's driver and early providers round the SGE count up to a power of
 * two.  Today's provider only raises 0 to 1.  None makes room for inline data:
 * the kernel always tells the device 0 bytes.
 *
 * Source: pvrdma_qp.c in Linux, providers/vmw_pvrdma/qp.c in rdma-core. */
static struct layout
lay_out(const struct drv_context *context, size_t header, uint32_t max_wr,
        uint32_t max_sge)
{
    struct layout layout = { .n_entries = drv_pow2(max_wr) };

    if (context == &context->driver->kernel || context->rounds_sges) {
        layout.max_sge = drv_pow2(max_sge);
    } else {
        layout.max_sge = max_sge ? max_sge : 1;
    }
    layout.stride = drv_pow2(header
                             + layout.max_sge * sizeof(struct pvrdma_sge));
    layout.n_pages = pages_for((uint64_t) layout.n_entries * layout.stride);
    return layout;
}

/* ring_in() for a ring of requests. */
static struct drv_ring
request_ring_in(const struct drv_pages *pages, size_t indices, uint32_t first,
                const struct layout *layout)
{
    struct drv_ring ring = ring_in(pages, indices, first, layout->n_entries,
                                   layout->stride);

    ring.max_sge = layout->max_sge;
    return ring;
}

/* The machine. */

static int
write_reg(struct vm_driver *d, enum drv_reg reg, uint32_t value)
{
    return vm_client_write32(&d->client, DRV_BAR_REGS, reg, value);
}

/* Writes a register whose result shows in ERR. */
static int
write_reg_checked(struct vm_driver *d, enum drv_reg reg, uint32_t value)
{
    uint32_t result = 0;
    int error = write_reg(d, reg, value);

    if (!error) {
        error = vm_client_read32(&d->client, DRV_BAR_REGS, DRV_REG_ERR,
                                 &result);
    }
    return error ? error : result ? EREMOTEIO : 0;
}

int
vm_driver_control(struct vm_driver *d, enum drv_ctl ctl)
{
    return write_reg_checked(d, DRV_REG_CTL, ctl);
}

/* Gives 'bank' of the RAM to the device. */
int
vm_driver_map_bank(struct vm_driver *d, unsigned int bank)
{
    return vm_client_dma_map(&d->client, d->ram.fd,
                             vm_ram_bank_offset(&d->ram, bank),
                             vm_ram_bank_addr(bank), d->ram.bank_size,
                             VFC_DMA_READ | VFC_DMA_WRITE);
}

/* Does what QEMU does before the guest runs.  Takes ownership of the
 * connection 'fd', also on failure. */
int
vm_driver_attach(int fd, const struct drv_config *config,
                 struct vm_driver **dp)
{
    struct vm_driver *d = calloc(1, sizeof *d);

    *dp = NULL;
    if (!d || vm_ram_init(&d->ram, config->ram_size, config->contiguous)) {
        free(d);
        close(fd);
        return ENOMEM;
    }
    vm_client_init(&d->client, fd);
    d->kernel.driver = d;
    d->offers_signals = config->offers_signals
                        || getenv("PVRDMA_TEST_SIGNALS");

    int error = 0;
    for (int i = 0; i < DRV_N_VECTORS; i++) {
        d->irq_fds[i] = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        error = d->irq_fds[i] < 0 ? errno : error;
    }
    if (!error) {
        error = vm_client_greet(&d->client, d->offers_signals, DRV_BAR_UAR,
                                &d->uar);
    }
    for (unsigned int i = 0; !error && i < VM_RAM_N_BANKS; i++) {
        error = vm_driver_map_bank(d, i);
    }
    if (error) {
        vm_driver_close(d);
        return error;
    }
    *dp = d;
    return 0;
}

/* Sets or clears Bus Master Enable. */
int
vm_driver_set_master(struct vm_driver *d, bool on)
{
    return vm_client_write32(&d->client, VFIO_PCI_CONFIG_REGION_INDEX,
                             PCI_COMMAND, PCI_COMMAND_MEMORY
                                          | (on ? PCI_COMMAND_MASTER : 0));
}

/* Sets or clears MSI-X Enable, in the function's only capability. */
int
vm_driver_set_msix(struct vm_driver *d, bool on)
{
    const uint32_t config = VFIO_PCI_CONFIG_REGION_INDEX;
    uint32_t at = 0;
    int error = vm_client_read32(&d->client, config, PCI_CAPABILITY_LIST, &at);

    return error ? error
                 : vm_client_write32(&d->client, config, at,
                                     (uint32_t) on * PCI_MSIX_FLAGS_ENABLE
                                     << 16);
}

/* Identifies the PCI function, and enables it and its interrupts. */
static int
enable_function(struct vm_driver *d)
{
    const uint32_t config = VFIO_PCI_CONFIG_REGION_INDEX;
    uint32_t id;

    int error = vm_client_read32(&d->client, config, PCI_VENDOR_ID, &id);
    if (!error && id != (DRV_DEVICE_ID << 16 | DRV_VENDOR_ID)) {
        error = ENODEV;
    }
    if (!error) {
        error = vm_client_write32(&d->client, config, PCI_BASE_ADDRESS_2,
                                  UAR_ADDR);
    }
    if (!error) {
        error = vm_driver_set_master(d, true);
    }
    if (!error) {
        error = vm_driver_set_msix(d, true);
    }
    return error ? error
                 : vm_client_set_irqs(&d->client, d->irq_fds, DRV_N_VECTORS);
}

/* Allocates and fills the shared region and what it points to. */
static int
make_shared_region(struct vm_driver *d)
{
    vm_ram_free(&d->ram, d->slots);
    free_pages(d, &d->async_pages);
    free_pages(d, &d->notice_pages);

    d->slots = vm_ram_alloc(&d->ram, 3 * PAGE);
    if (!d->slots || alloc_pages(d, EVENT_RING_PAGES, &d->async_pages)
        || alloc_pages(d, EVENT_RING_PAGES, &d->notice_pages)) {
        return ENOMEM;
    }
    d->shared = (void *) d->slots->va;
    d->command = (void *) (d->slots->va + PAGE);
    d->response = (void *) (d->slots->va + 2 * PAGE);
    *d->shared = (struct drv_shared) {
        .driver_version = DRV_VERSION_QP_HANDLE,
        .command_slot = d->slots->pages[1],
        .response_slot = d->slots->pages[2],
        .async_ring = { .n_pages = 1 + EVENT_RING_PAGES,
                        .directory = d->async_pages.directory->pages[0] },
        .cq_ring = { .n_pages = 1 + EVENT_RING_PAGES,
                     .directory = d->notice_pages.directory->pages[0] },
        .uar_pfn = UAR_ADDR / PAGE,
    };
    d->async_ring = ring_in(&d->async_pages, DRV_RX_INDICES, 1,
                            EVENT_RING_PAGES * PAGE / sizeof(struct drv_event),
                            sizeof(struct drv_event));
    d->notice_ring = ring_in(&d->notice_pages, DRV_RX_INDICES, 1,
                             EVENT_RING_PAGES * PAGE / sizeof(uint32_t),
                             sizeof(uint32_t));
    return 0;
}

/* Does what the kernel does when it loads the driver, also after a reset. */
int
vm_driver_probe(struct vm_driver *d)
{
    int error = enable_function(d);

    if (!error) {
        error = vm_client_read32(&d->client, DRV_BAR_REGS, DRV_REG_VERSION,
                                 &d->version);
    }
    if (!error) {
        error = make_shared_region(d);
    }
    if (!error) {
        error = write_reg(d, DRV_REG_DSR_LOW, (uint32_t) d->slots->pages[0]);
    }
    if (!error) {
        error = write_reg(d, DRV_REG_DSR_HIGH, d->slots->pages[0] >> 32);
    }
    if (!error && !d->shared->caps.gid_types) {
        error = ENODEV;
    }
    if (!error) {
        error = write_reg(d, DRV_REG_IMR, 0);
    }
    d->last_uar_page = 0;
    return error ? error : vm_driver_control(d, DRV_CTL_ACTIVATE);
}

/* Attaches and probes.  Takes ownership of 'fd', also on failure. */
int
vm_driver_open(int fd, const struct drv_config *config, struct vm_driver **dp)
{
    int error = vm_driver_attach(fd, config, dp);

    if (!error) {
        error = vm_driver_probe(*dp);
        if (error) {
            vm_driver_close(*dp);
            *dp = NULL;
        }
    }
    return error;
}

/* Closes the connection and frees 'd', which may be NULL. */
void
vm_driver_close(struct vm_driver *d)
{
    if (!d) {
        return;
    }
    vm_client_uninit(&d->client);
    vm_client_region_close(&d->uar);
    for (int i = 0; i < DRV_N_VECTORS; i++) {
        if (d->irq_fds[i] >= 0) {
            close(d->irq_fds[i]);
        }
    }
    vm_ram_uninit(&d->ram);
    free(d);
}

/* Waits up to 'timeout_ms' for 'vector'.  Returns how often the device has
 * raised it since the last call. */
uint64_t
vm_driver_wait_irq(struct vm_driver *d, enum drv_vector vector, int timeout_ms)
{
    struct pollfd pfd = { .fd = d->irq_fds[vector], .events = POLLIN };
    eventfd_t n;

    if ((timeout_ms && TEMP_FAILURE_RETRY(poll(&pfd, 1, timeout_ms)) <= 0)
        || eventfd_read(pfd.fd, &n)) {
        return 0;
    }
    atomic_fetch_add(&d->n_interrupts[vector], n);
    return n;
}

/* Commands. */

static bool
has_response(uint32_t opcode)
{
    switch (opcode) {
    case DRV_DESTROY_PD:
    case DRV_DESTROY_MR:
    case DRV_DESTROY_CQ:
    case DRV_DESTROY_QP:
    case DRV_DESTROY_UC:
    case DRV_MODIFY_SRQ:
    case DRV_DESTROY_SRQ:
    case DRV_CREATE_BIND:
    case DRV_DESTROY_BIND:
        return false;
    default:
        return true;
    }
}

/* Executes '*command' under a cookie of its own.  Stores the response, if the
 * command has one, in '*response' unless that is NULL. */
int
vm_driver_command(struct vm_driver *d, const struct drv_command *command,
                  struct drv_response *response)
{
    struct drv_response copy;

    memcpy(d->command, command, sizeof *command);
    d->command->cookie = ++d->last_cookie;

    int error = write_reg_checked(d, DRV_REG_REQUEST, 0);
    if (error || !has_response(command->opcode)) {
        return error;
    }
    if (!vm_driver_wait_irq(d, DRV_VECTOR_RESPONSE, RESPONSE_TIMEOUT_MS)) {
        return ETIMEDOUT;
    }
    memcpy(&copy, d->response, sizeof copy);
    if (response) {
        *response = copy;
    }
    if (copy.cookie != d->last_cookie) {
        return EBADMSG;
    }
    return (copy.ack != (DRV_ACK | command->opcode)
            || (command->opcode == DRV_MODIFY_QP && copy.error))
           ? EREMOTEIO : 0;
}

/* Sends the command 'opcode', which takes only a handle. */
int
vm_driver_destroy(struct vm_driver *d, enum drv_opcode opcode, uint32_t handle)
{
    const struct drv_command command = { .opcode = opcode, .handle = handle };

    return vm_driver_command(d, &command, NULL);
}

/* Makes 'gid' entry 'index' of the guest's table of GIDs. */
int
vm_driver_bind(struct vm_driver *d, uint32_t index, const uint8_t gid[16])
{
    struct drv_command command = {
        .opcode = DRV_CREATE_BIND,
        .create_bind = { .mtu = 1024, .vlan = 0xfff, .index = index,
                         .type = d->shared->caps.gid_types },
    };

    memcpy(command.create_bind.gid, gid, sizeof command.create_bind.gid);
    return vm_driver_command(d, &command, NULL);
}

/* Makes a user context on the next UAR page. */
int
vm_driver_create_context(struct vm_driver *d, struct drv_context *context)
{
    uint32_t page = d->last_uar_page + 1;
    const struct drv_command command = { .opcode = DRV_CREATE_UC,
                                         .uar_pfn = UAR_ADDR / PAGE + page };
    struct drv_response response;

    int error = vm_driver_command(d, &command, &response);
    if (!error) {
        *context = (struct drv_context) { d, response.handle, page };
        d->last_uar_page = page;
    }
    return error;
}

int
vm_driver_create_pd(struct drv_context *context, struct drv_pd *pd)
{
    const struct drv_command command = { .opcode = DRV_CREATE_PD,
                                         .handle = context->handle };
    struct drv_response response;

    int error = vm_driver_command(context->driver, &command, &response);
    if (!error) {
        *pd = (struct drv_pd) { context, response.handle };
    }
    return error;
}

/* Sends '*create' for 'pd'.  Takes ownership of 'directory'. */
static int
create_mr(const struct drv_pd *pd, const struct drv_create_mr *create,
          struct vm_buffer *directory, struct drv_mr *mr)
{
    struct drv_command command = { .opcode = DRV_CREATE_MR,
                                   .create_mr = *create };
    struct vm_driver *d = pd->context->driver;
    struct drv_response response;

    command.create_mr.pd = pd->handle;

    int error = vm_driver_command(d, &command, &response);
    if (error) {
        vm_ram_free(&d->ram, directory);
        return error;
    }
    *mr = (struct drv_mr) { d, response.create_mr.handle,
                            response.create_mr.lkey, response.create_mr.rkey,
                            directory };
    return 0;
}

/* Registers the 'size' bytes at 'p' under their own addresses.  Returns EFAULT
 * if they are not within a buffer of the RAM. */
int
vm_driver_create_mr(const struct drv_pd *pd, const void *p, size_t size,
                    uint32_t access, struct drv_mr *mr)
{
    struct vm_ram *ram = &pd->context->driver->ram;
    const uint64_t *pages = vm_ram_pages(ram, p, size);
    uint32_t n_pages = pages_for((uintptr_t) p % PAGE + size);

    if (!pages) {
        return EFAULT;
    }

    struct vm_buffer *directory = vm_ram_directory(ram, pages, n_pages);
    if (!directory) {
        return ENOMEM;
    }
    return create_mr(pd, &(struct drv_create_mr) {
                         .start = (uintptr_t) p, .length = size,
                         .directory = directory->pages[0], .access = access,
                         .n_pages = n_pages }, directory, mr);
}

/* Makes the region whose addresses are those of the bus. */
int
vm_driver_create_dma_mr(const struct drv_pd *pd, struct drv_mr *mr)
{
    return create_mr(pd, &(struct drv_create_mr) {
                         .access = IBV_ACCESS_LOCAL_WRITE,
                         .flags = DRV_MR_DMA }, NULL, mr);
}

/* Makes a region for vm_driver_reg_mr(). */
int
vm_driver_create_fast_mr(const struct drv_pd *pd, uint32_t max_pages,
                         struct drv_mr *mr)
{
    static const uint64_t none[DRV_MAX_FAST_PAGES];
    struct vm_buffer *directory = vm_ram_directory(&pd->context->driver->ram,
                                                   none, DRV_MAX_FAST_PAGES);

    if (!directory) {
        return ENOMEM;
    }
    return create_mr(pd, &(struct drv_create_mr) {
                         .flags = DRV_MR_FAST, .n_pages = max_pages },
                     directory, mr);
}

int
vm_driver_destroy_mr(struct drv_mr *mr)
{
    int error = vm_driver_destroy(mr->driver, DRV_DESTROY_MR, mr->handle);

    if (!error) {
        vm_ram_free(&mr->driver->ram, mr->directory);
        mr->directory = NULL;
    }
    return error;
}

/* Sends '*command', which makes a queue in 'pages'; frees them on failure. */
static int
create_queue(struct vm_driver *d, const struct drv_command *command,
             struct drv_pages *pages, struct drv_response *response)
{
    int error = vm_driver_command(d, command, response);

    if (error) {
        free_pages(d, pages);
    }
    return error;
}

static int
destroy_queue(struct drv_context *context, enum drv_opcode opcode,
              uint32_t handle, struct drv_pages *pages)
{
    int error = vm_driver_destroy(context->driver, opcode, handle);

    if (!error) {
        free_pages(context->driver, pages);
    }
    return error;
}

int
vm_driver_create_cq(struct drv_context *context, uint32_t depth,
                    struct drv_cq *cq)
{
    const uint32_t stride = sizeof(struct pvrdma_cqe);
    uint32_t n = drv_pow2(depth);
    struct drv_response response;

    *cq = (struct drv_cq) { .context = context };
    if (alloc_pages(context->driver, pages_for((uint64_t) n * stride),
                    &cq->pages)) {
        return ENOMEM;
    }

    const struct drv_command command = {
        .opcode = DRV_CREATE_CQ,
        .create_cq = { cq->pages.directory->pages[0], context->handle, n,
                       cq->pages.buffer->n_pages },
    };
    int error = create_queue(context->driver, &command, &cq->pages, &response);
    if (!error) {
        cq->handle = response.create_cq.handle;
        cq->ring = ring_in(&cq->pages, DRV_RX_INDICES, 1, n, stride);
    }
    return error;
}

int
vm_driver_destroy_cq(struct drv_cq *cq)
{
    return destroy_queue(cq->context, DRV_DESTROY_CQ, cq->handle, &cq->pages);
}

int
vm_driver_create_srq(const struct drv_pd *pd, uint32_t max_wr,
                     uint32_t max_sge, struct drv_srq *srq)
{
    const struct layout recv = lay_out(
        pd->context, sizeof(struct pvrdma_rq_wqe_hdr), max_wr, max_sge);
    struct vm_driver *d = pd->context->driver;
    struct drv_response response;

    *srq = (struct drv_srq) { .context = pd->context };
    if (alloc_pages(d, recv.n_pages, &srq->pages)) {
        return ENOMEM;
    }

    const struct drv_command command = {
        .opcode = DRV_CREATE_SRQ,
        .create_srq = { .directory = srq->pages.directory->pages[0],
                        .pd = pd->handle,
                        .n_pages = srq->pages.buffer->n_pages,
                        .attr = { recv.n_entries, recv.max_sge } },
    };
    int error = create_queue(d, &command, &srq->pages, &response);
    if (!error) {
        srq->handle = response.handle;
        srq->ring = request_ring_in(&srq->pages, DRV_RX_INDICES, 1, &recv);
    }
    return error;
}

int
vm_driver_arm_srq(struct drv_srq *srq, uint32_t limit)
{
    const struct drv_command command = {
        .opcode = DRV_MODIFY_SRQ,
        .modify_srq = { srq->handle, IBV_SRQ_LIMIT, { .limit = limit } },
    };

    return vm_driver_command(srq->context->driver, &command, NULL);
}

int
vm_driver_destroy_srq(struct drv_srq *srq)
{
    return destroy_queue(srq->context, DRV_DESTROY_SRQ, srq->handle,
                         &srq->pages);
}

int
vm_driver_create_qp(const struct drv_pd *pd, const struct drv_qp_init *init,
                    struct drv_qp *qp)
{
    const struct layout send = lay_out(
        pd->context, sizeof(struct pvrdma_sq_wqe_hdr), init->max_send_wr,
        init->max_send_sge);
    struct layout recv = { .n_entries = 0 };
    struct vm_driver *d = pd->context->driver;
    struct drv_response response;

    if (!init->srq) {
        recv = lay_out(pd->context, sizeof(struct pvrdma_rq_wqe_hdr),
                       init->max_recv_wr, init->max_recv_sge);
    }
    *qp = (struct drv_qp) { .context = pd->context };
    if (alloc_pages(d, send.n_pages + recv.n_pages, &qp->pages)) {
        return ENOMEM;
    }

    const struct drv_command command = {
        .opcode = DRV_CREATE_QP,
        .create_qp = {
            .directory = qp->pages.directory->pages[0], .pd = pd->handle,
            .send_cq = init->send_cq->handle, .recv_cq = init->recv_cq->handle,
            .srq = init->srq ? init->srq->handle : 0,
            .cap = { send.n_entries, recv.n_entries, send.max_sge,
                     recv.max_sge, 0 },
            .access = IBV_ACCESS_LOCAL_WRITE,
            .n_pages = qp->pages.buffer->n_pages, .n_send_pages = send.n_pages,
            .sig_all = init->sig_all, .type = init->type,
            .has_srq = init->srq != NULL,
        },
    };
    int error = create_queue(d, &command, &qp->pages, &response);
    if (!error) {
        qp->qpn = response.create_qp.qpn;
        qp->handle = d->version >= DRV_VERSION_QP_HANDLE
                     ? response.create_qp.handle : qp->qpn;
        qp->send = request_ring_in(&qp->pages, DRV_TX_INDICES, 1, &send);
        qp->recv = request_ring_in(&qp->pages, DRV_RX_INDICES,
                                   1 + send.n_pages, &recv);
    }
    return error;
}

/* 'mask' has the bits of enum ibv_qp_attr_mask.  Empties the rings of a QP
 * that goes to RESET, as the drivers do. */
int
vm_driver_modify_qp(struct drv_qp *qp, const struct drv_qp_attr *attr,
                    uint32_t mask)
{
    const struct drv_command command = {
        .opcode = DRV_MODIFY_QP, .modify_qp = { qp->handle, mask, *attr },
    };

    int error = vm_driver_command(qp->context->driver, &command, NULL);
    if (!error && mask & IBV_QP_STATE && attr->state == IBV_QPS_RESET) {
        atomic_store(qp->recv.head, 0);
        atomic_store(qp->recv.tail, 0);
        atomic_store(qp->send.head, 0);
        atomic_store(qp->send.tail, 0);
    }
    return error;
}

int
vm_driver_query_qp(struct drv_qp *qp, struct drv_qp_attr *attr)
{
    const struct drv_command command = { .opcode = DRV_QUERY_QP,
                                         .handle = qp->handle };
    struct drv_response response;

    int error = vm_driver_command(qp->context->driver, &command, &response);
    if (!error) {
        *attr = response.qp_attr;
    }
    return error;
}

/* Brings the RC QP 'qp' from RESET to RTS, towards 'qpn' at 'gid', with all
 * remote rights and GID 0 as its source. */
int
vm_driver_connect(struct drv_qp *qp, const uint8_t gid[16], uint32_t qpn)
{
    static const uint32_t masks[] = {
        [IBV_QPS_INIT] = IBV_QP_PKEY_INDEX | IBV_QP_PORT | IBV_QP_ACCESS_FLAGS,
        [IBV_QPS_RTR] = IBV_QP_AV | IBV_QP_PATH_MTU | IBV_QP_DEST_QPN
                        | IBV_QP_RQ_PSN | IBV_QP_MAX_DEST_RD_ATOMIC
                        | IBV_QP_MIN_RNR_TIMER,
        [IBV_QPS_RTS] = IBV_QP_SQ_PSN | IBV_QP_TIMEOUT | IBV_QP_RETRY_CNT
                        | IBV_QP_RNR_RETRY | IBV_QP_MAX_QP_RD_ATOMIC,
    };
    struct drv_qp_attr attr = {
        .path_mtu = qp->path_mtu ? qp->path_mtu : IBV_MTU_4096,
        .dest_qpn = qpn, .port = 1,
        .access = IBV_ACCESS_REMOTE_WRITE | IBV_ACCESS_REMOTE_READ
                  | IBV_ACCESS_REMOTE_ATOMIC,
        .max_rd_atomic = 16, .max_dest_rd_atomic = 16, .min_rnr_timer = 12,
        .timeout = qp->ack_timeout ? qp->ack_timeout : 14,
        .retry_cnt = 7, .rnr_retry = 7,
        .ah = { .hop_limit = 64, .flags = DRV_AH_GRH, .port = 1 },
    };
    int error = 0;

    memcpy(attr.ah.dgid, gid, sizeof attr.ah.dgid);
    memcpy(attr.ah.dmac, qp->peer_mac, sizeof attr.ah.dmac);
    for (attr.state = IBV_QPS_INIT; !error && attr.state <= IBV_QPS_RTS;
         attr.state++) {
        error = vm_driver_modify_qp(qp, &attr,
                                    IBV_QP_STATE | masks[attr.state]);
    }
    return error;
}

int
vm_driver_destroy_qp(struct drv_qp *qp)
{
    return destroy_queue(qp->context, DRV_DESTROY_QP, qp->handle, &qp->pages);
}

/* Rings and doorbells.  The masks are Linux's, which also applies them to its
 * event rings, whose sizes are not powers of two. */

static uint8_t *
entry_at(const struct drv_ring *ring, uint32_t index)
{
    return ring->entries
           + (size_t) (index & (ring->n_entries - 1)) * ring->stride;
}

static void
advance(const struct drv_ring *ring, _Atomic uint32_t *index)
{
    uint32_t old = atomic_load_explicit(index, memory_order_relaxed);

    ring_order_release(ring->indices, index == ring->tail);
    /* Release: pairs with the device's acquire of the index. */
    atomic_store_explicit(index, (old + 1) & (2 * ring->n_entries - 1),
                          memory_order_release);
}

/* Returns the entry of 'ring' to fill next, or NULL if the ring is full. */
void *
vm_driver_next_free(const struct drv_ring *ring)
{
    uint32_t tail = atomic_load_explicit(ring->tail, memory_order_relaxed);
    /* Acquire: pairs with the device's release after it copied an entry. */
    uint32_t head = atomic_load_explicit(ring->head, memory_order_acquire);

    ring_order_acquire(ring->indices, false);
    return ring->n_entries && tail != (head ^ ring->n_entries)
           ? entry_at(ring, tail) : NULL;
}

/* Gives the entry of vm_driver_next_free() to the device. */
void
vm_driver_produce(struct drv_ring *ring)
{
    advance(ring, ring->tail);
}

/* Moves the oldest entry of 'ring', which the device fills, to 'entry'.
 * Returns false if there is none. */
bool
vm_driver_consume(struct drv_ring *ring, void *entry)
{
    /* Acquire: pairs with the device's release after it wrote an entry. */
    uint32_t tail = atomic_load_explicit(ring->tail, memory_order_acquire);
    uint32_t head = atomic_load_explicit(ring->head, memory_order_relaxed);

    ring_order_acquire(ring->indices, true);
    if (tail == head || (tail | head) & ~(2 * ring->n_entries - 1)) {
        return false;
    }
    memcpy(entry, entry_at(ring, head), ring->stride);
    advance(ring, ring->head);
    return true;
}

/* Writes 'value' at 'offset' in the UAR page of 'context': to memory if the
 * device lets that page be mapped, as a signal if it has one for that word,
 * otherwise by a message. */
int
vm_driver_doorbell(struct drv_context *context, uint32_t offset,
                   uint32_t value)
{
    struct vm_driver *d = context->driver;
    uint64_t at = context->uar_page * PAGE + offset;

    if (d->uar.map && at - d->uar.map_offset < d->uar.map_size) {
        _Atomic uint32_t *bell = (void *) &d->uar.map[at - d->uar.map_offset];

        /* Release: pairs with the device's read of the doorbell. */
        if (!d->loses_doorbells) {
            atomic_store_explicit(bell, value, memory_order_release);
        }

        /* A dropped page of a memfd has lost the mark in its last word. */
        if (d->alarm_fd
            && !atomic_exchange(bell + (PAGE - offset) / 4 - 1, 1)) {
            atomic_fetch_add(&d->n_faults, 1);
            eventfd_write(d->alarm_fd, 1);
        }
        return 0;
    }
    for (uint32_t i = 0; i < d->uar.n_signals; i++) {
        if (at == d->uar.signal_offsets[i]) {
            return !i && eventfd_write(d->uar.signal_fd, 1) ? errno : 0;
        }
    }
    atomic_fetch_add_explicit(&d->n_traps, 1, memory_order_relaxed);
    return vm_client_write32(&d->client, DRV_BAR_UAR, at, value);
}

/* Puts '*send' and its 'send->num_sge' entries of 'sge' into the send ring,
 * without a doorbell.  Returns 0, ENOMEM if the ring is full, or EINVAL. */
int
vm_driver_queue_send(struct drv_qp *qp, const struct pvrdma_sq_wqe_hdr *send,
                     const struct pvrdma_sge *sge)
{
    struct pvrdma_sq_wqe_hdr *entry = vm_driver_next_free(&qp->send);

    if (!entry || send->num_sge > qp->send.max_sge) {
        return entry ? EINVAL : ENOMEM;
    }
    *entry = *send;
    if (send->num_sge) {
        memcpy(entry + 1, sge, send->num_sge * sizeof *sge);
    }
    vm_driver_produce(&qp->send);
    return 0;
}

int
vm_driver_ring_send(struct drv_qp *qp)
{
    return vm_driver_doorbell(qp->context, PVRDMA_UAR_QP_OFFSET,
                              PVRDMA_UAR_QP_SEND | qp->handle);
}

int
vm_driver_post_send(struct drv_qp *qp, const struct pvrdma_sq_wqe_hdr *send,
                    const struct pvrdma_sge *sge)
{
    int error = vm_driver_queue_send(qp, send, sge);

    return error ? error : vm_driver_ring_send(qp);
}

static int
queue_recv(struct drv_ring *ring, uint64_t wr_id,
           const struct pvrdma_sge *sge, uint32_t n_sge)
{
    struct pvrdma_rq_wqe_hdr *entry = vm_driver_next_free(ring);

    if (!entry || n_sge > ring->max_sge) {
        return entry ? EINVAL : ENOMEM;
    }
    *entry = (struct pvrdma_rq_wqe_hdr) { .wr_id = wr_id, .num_sge = n_sge };
    if (n_sge) {
        memcpy(entry + 1, sge, n_sge * sizeof *sge);
    }
    vm_driver_produce(ring);
    return 0;
}

int
vm_driver_post_recv(struct drv_qp *qp, uint64_t wr_id,
                    const struct pvrdma_sge *sge, uint32_t n_sge)
{
    int error = queue_recv(&qp->recv, wr_id, sge, n_sge);

    return error ? error
                 : vm_driver_doorbell(qp->context, PVRDMA_UAR_QP_OFFSET,
                                      DRV_UAR_QP_RECV | qp->handle);
}

int
vm_driver_post_srq(struct drv_srq *srq, uint64_t wr_id,
                   const struct pvrdma_sge *sge, uint32_t n_sge)
{
    int error = queue_recv(&srq->ring, wr_id, sge, n_sge);

    return error ? error
                 : vm_driver_doorbell(srq->context, PVRDMA_UAR_SRQ_OFFSET,
                                      PVRDMA_UAR_SRQ_RECV | srq->handle);
}

static struct pvrdma_sq_wqe_hdr
reg_pages(struct drv_mr *mr, const uint64_t *pages, const void *p, size_t size,
          uint32_t access, uint8_t tag)
{
    uint32_t n_pages = pages_for((uintptr_t) p % PAGE + size);

    if (!pages || n_pages > DRV_MAX_FAST_PAGES) {
        abort();
    }
    memcpy(mr->directory->va + PAGE, pages, n_pages * sizeof *pages);
    mr->lkey = (mr->lkey & ~0xffU) | tag;
    mr->rkey = (mr->rkey & ~0xffU) | tag;
    return (struct pvrdma_sq_wqe_hdr) {
        .opcode = PVRDMA_WR_FAST_REG_MR, .send_flags = IBV_SEND_SIGNALED,
        .wr.fast_reg = {
            .iova_start = (uintptr_t) p,
            .pl_pdir_dma = mr->directory->pages[0],
            .page_shift = DRV_PAGE_SHIFT, .page_list_len = n_pages,
            .length = size, .access_flags = access, .rkey = mr->rkey,
        },
    };
}

/* Lists the pages of the 'size' bytes at 'p', at most DRV_MAX_FAST_PAGES of
 * one buffer, in the directory of the fast region 'mr', and changes the last
 * byte of its keys to 'tag'.  Returns the signaled REG_MR request that binds
 * the bytes under their own addresses. */
struct pvrdma_sq_wqe_hdr
vm_driver_reg_mr(struct drv_mr *mr, const void *p, size_t size,
                 uint32_t access, uint8_t tag)
{
    return reg_pages(mr, vm_ram_pages(&mr->driver->ram, p, size), p, size,
                     access, tag);
}

/* The same for all of 'buffer', without a search for its pages. */
struct pvrdma_sq_wqe_hdr
vm_driver_reg_buffer(struct drv_mr *mr, const struct vm_buffer *buffer,
                     uint32_t access, uint8_t tag)
{
    return reg_pages(mr, buffer->pages, buffer->va, buffer->n_pages * PAGE,
                     access, tag);
}

static int
take_completions(struct drv_cq *cq, int n, struct pvrdma_cqe *cqes)
{
    int got = 0;

    while (got < n && vm_driver_consume(&cq->ring, &cqes[got])) {
        got++;
    }
    return got;
}

/* Moves up to 'n' completions to 'cqes' and returns their number.  If there is
 * none, it rings the poll doorbell and looks once more. */
int
vm_driver_poll(struct drv_cq *cq, int n, struct pvrdma_cqe *cqes)
{
    int got = take_completions(cq, n, cqes);

    if (!got && !vm_driver_doorbell(cq->context, PVRDMA_UAR_CQ_OFFSET,
                                    DRV_UAR_CQ_POLL | cq->handle)) {
        got = take_completions(cq, n, cqes);
    }
    return got;
}

int
vm_driver_arm(struct drv_cq *cq, bool solicited_only)
{
    uint32_t bit = solicited_only ? PVRDMA_UAR_CQ_ARM_SOL : PVRDMA_UAR_CQ_ARM;

    return vm_driver_doorbell(cq->context, PVRDMA_UAR_CQ_OFFSET,
                              bit | cq->handle);
}
