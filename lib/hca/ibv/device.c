/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Devices, their events, protection domains and memory regions. */

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/syscalls.h"
#include "hca/ibv/real.h"

/* From the kernel's drivers/infiniband/sw/rxe/rxe_param.h. */
#define RXE_VENDOR_ID 0xffffff

/* What the kernel's irdma says of a QP is what the QP was told. */
#define INTEL_VENDOR_ID 0x8086

/* Opens the device called 'name'.  Returns 0, ENODEV, or what opening says. */
static int
open_by_name(struct hca *hca, const char *name)
{
    int n = 0;
    struct ibv_device **list = hca->real->ibv_get_device_list(&n);
    int error = ENODEV;

    for (int i = 0; list && i < n; i++) {
        if (!strcmp(hca->real->ibv_get_device_name(list[i]), name)) {
            errno = 0;
            hca->context = hca->real->ibv_open_device(list[i]);
            error = hca->context ? 0 : hca_errno();
            break;
        }
    }
    if (list) {
        hca->real->ibv_free_device_list(list);
    }
    return error;
}

static bool
is_zero(const uint8_t *p, size_t n)
{
    while (n && !*p) {
        p++;
        n--;
    }
    return !n;
}

/* Is 'gid' an IPv4 address, or else no link-local one? */
static bool
is_routable(const uint8_t gid[16])
{
    return !(gid[0] == 0xfe && (gid[1] & 0xc0) == 0x80);
}

/* Finds the GID with 'index', or, -1, the first that can be routed, or else
 * the first. */
static int
find_gid(struct hca *hca, int n_gids, int index)
{
    struct hca_attr *attr = &hca->attr;
    union ibv_gid gid;
    int best = -1;

    for (int i = index < 0 ? 0 : index; i < n_gids; i++) {
        if (!hca->real->ibv_query_gid(hca->context, attr->port, i, &gid)
            && !is_zero(gid.raw, sizeof gid.raw)
            && (best < 0 || is_routable(gid.raw))) {
            memcpy(attr->gid, gid.raw, sizeof attr->gid);
            best = i;
            if (index >= 0 || is_routable(gid.raw)) {
                break;
            }
        }
        if (index >= 0) {
            break;
        }
    }
    attr->gid_index = best < 0 ? 0 : best;
    return best < 0 ? ENXIO : 0;
}

/* The exported function fills the first members of 'port'. */
static int
query_port(const struct hca *hca, struct ibv_port_attr *port)
{
    return hca->real->ibv_query_port(hca->context, hca->attr.port,
                                     (struct _compat_ibv_port_attr *) port);
}

static int
query(struct hca *hca, int gid_index)
{
    struct hca_attr *attr = &hca->attr;
    struct ibv_device_attr device;
    struct ibv_port_attr port;

    memset(&port, 0, sizeof port);
    int error = hca->real->ibv_query_device(hca->context, &device);
    if (!error) {
        error = query_port(hca, &port);
    }
    if (error) {
        return error > 0 ? error : hca_errno();
    }
    attr->mtu = port.active_mtu;
    attr->link_layer = port.link_layer;
    attr->lid = port.lid;
    attr->max_msg_size = port.max_msg_sz;
    attr->max_qp_wr = device.max_qp_wr;
    attr->max_srq_wr = device.max_srq_wr;
    attr->max_sge = device.max_sge;
    attr->max_read_sge = device.max_sge_rd > 0
                         && device.max_sge_rd < device.max_sge
                         ? device.max_sge_rd : device.max_sge;
    attr->max_cqe = device.max_cqe;
    attr->max_rd_atomic = device.max_qp_init_rd_atom > 255
                          ? 255 : device.max_qp_init_rd_atom;
    attr->max_dest_rd_atomic = device.max_qp_rd_atom > 255
                               ? 255 : device.max_qp_rd_atom;
    hca->has_windows = device.device_cap_flags
                       & (IBV_DEVICE_MEM_WINDOW_TYPE_2A
                          | IBV_DEVICE_MEM_WINDOW_TYPE_2B);
    hca->is_rxe = device.vendor_id == RXE_VENDOR_ID;
    attr->hides_psn = device.vendor_id == INTEL_VENDOR_ID;
    attr->has_atomics = device.atomic_cap != IBV_ATOMIC_NONE;
    attr->atomics_are_global = device.atomic_cap == IBV_ATOMIC_GLOB;
    return find_gid(hca, port.gid_tbl_len, gid_index);
}

/* Opens port 'port' of the device 'name'.  'gid_index' is the GID to use, or
 * -1 for one of our choice.
 *
 * Returns 0; ENOSYS if there is no usable libibverbs; ENODEV if there is no
 * such device; ENXIO if the port has no such GID; else what libibverbs
 * says. */
int
hca_open(const char *name, unsigned int port, int gid_index,
         struct hca **hcap)
{
    const struct hca_real *real = hca_real_get();
    struct hca *hca;

    *hcap = NULL;
    if (!real) {
        return ENOSYS;
    }
    hca = calloc(1, sizeof *hca);
    if (!hca) {
        return ENOMEM;
    }
    hca->real = real;
    hca->attr.port = port;
    strncpy(hca->attr.device, name, sizeof hca->attr.device - 1);
    int error = open_by_name(hca, hca->attr.device);
    if (!error) {
        error = query(hca, gid_index);
        if (!error && fcntl(hca->context->async_fd, F_SETFL, O_NONBLOCK)) {
            error = errno;
        }
        if (error) {
            real->ibv_close_device(hca->context);
        }
    }
    if (error) {
        free(hca);
        return error;
    }
    *hcap = hca;
    return 0;
}

/* Closes 'hca'; takes NULL. */
void
hca_close(struct hca *hca)
{
    if (hca && !hca->n_refs--) {
        hca->real->ibv_close_device(hca->context);
        free(hca);
    }
}

const struct hca_attr *
hca_get_attr(const struct hca *hca)
{
    return &hca->attr;
}

/* Stores what the GID with our index is by now.  Returns 0 or a positive
 * errno. */
int
hca_query_gid(const struct hca *hca, uint8_t gid[16])
{
    union ibv_gid ibv;

    if (hca->real->ibv_query_gid(hca->context, hca->attr.port,
                                 hca->attr.gid_index, &ibv)) {
        return errno ? errno : EIO;
    }
    memcpy(gid, ibv.raw, sizeof ibv.raw);
    return 0;
}

/* Asks the device, since its event may come later.  While an Ethernet device
 * is being taken down, rdma_rxe answers when that is over, but with the state
 * from before.  So the second answer counts. */
bool
hca_port_is_down(const struct hca *hca)
{
    struct ibv_port_attr port = { .state = IBV_PORT_NOP };

    for (int i = 0; i < 2 && port.state != IBV_PORT_DOWN; i++) {
        query_port(hca, &port);
    }
    return port.state == IBV_PORT_DOWN;
}

/* Returns what becomes readable when there is an event. */
int
hca_async_fd(const struct hca *hca)
{
    return hca->context->async_fd;
}

static enum hca_event
event_of(const struct ibv_async_event *event, uint8_t port)
{
    switch (event->event_type) {
    case IBV_EVENT_PORT_ACTIVE:
        return event->element.port_num == port ? HCA_EVENT_PORT_UP
                                               : HCA_EVENT_OTHER;
    case IBV_EVENT_PORT_ERR:
        return event->element.port_num == port ? HCA_EVENT_PORT_DOWN
                                               : HCA_EVENT_OTHER;
    case IBV_EVENT_DEVICE_FATAL:
        return HCA_EVENT_DEVICE_GONE;
    case IBV_EVENT_CQ_ERR:
        return HCA_EVENT_CQ_ERROR;
    case IBV_EVENT_QP_FATAL:
        return HCA_EVENT_QP_FATAL;
    case IBV_EVENT_QP_REQ_ERR:
        return HCA_EVENT_QP_REQ_ERR;
    case IBV_EVENT_QP_ACCESS_ERR:
        return HCA_EVENT_QP_ACCESS_ERR;
    case IBV_EVENT_COMM_EST:
        return HCA_EVENT_COMM_EST;
    case IBV_EVENT_SQ_DRAINED:
        return HCA_EVENT_SQ_DRAINED;
    case IBV_EVENT_QP_LAST_WQE_REACHED:
        return HCA_EVENT_LAST_WQE;
    default:
        return HCA_EVENT_OTHER;
    }
}

static bool
is_qp_event(enum hca_event event)
{
    return event >= HCA_EVENT_QP_FATAL;
}

/* Takes the next event of 'hca', without waiting.  Returns false if there is
 * none. */
bool
hca_next_event(struct hca *hca, enum hca_event *eventp, uint32_t *qpnp)
{
    struct pollfd pfd = { .fd = hca->context->async_fd, .events = POLLIN };
    struct ibv_async_event event;

    if (sys_poll(&pfd, 1, 0) <= 0
        || hca->real->ibv_get_async_event(hca->context, &event)) {
        return false;
    }
    *eventp = event_of(&event, hca->attr.port);
    *qpnp = is_qp_event(*eventp) ? event.element.qp->qp_num : 0;
    hca->real->ibv_ack_async_event(&event);
    return true;
}

/* Makes a protection domain.  Returns 0 or a positive errno. */
int
hca_pd_alloc(struct hca *hca, struct hca_pd **pdp)
{
    struct hca_pd *pd = calloc(1, sizeof *pd);

    *pdp = NULL;
    if (!pd) {
        return ENOMEM;
    }
    pd->hca = hca;
    errno = 0;
    pd->ibv = hca->real->ibv_alloc_pd(hca->context);
    if (!pd->ibv) {
        int error = hca_errno();
        free(pd);
        return error;
    }
    *pdp = pd;
    return 0;
}

/* Returns 0, or why it is still there. */
int
hca_pd_dealloc(struct hca_pd *pd)
{
    if (!pd || pd->n_refs--) {
        return 0;
    }
    pd->n_refs = 0;
    return hca_ended(pd, pd->hca->real->ibv_dealloc_pd(pd->ibv));
}

/* Defers hca_pd_dealloc() of 'pd', and hca_close() of its device, until
 * hca_pd_unref(), which any thread may call. */
void
hca_pd_ref(struct hca_pd *pd)
{
    pd->n_refs++;
    pd->hca->n_refs++;
}

void
hca_pd_unref(struct hca_pd *pd)
{
    struct hca *hca = pd->hca;

    hca_pd_dealloc(pd);
    hca_close(hca);
}

/* Registers, and so pins, 'size' bytes at 'base', which requests name by
 * addresses from 'iova' on.  Returns 0 or a positive errno. */
int
hca_mr_reg(struct hca_pd *pd, void *base, size_t size, uint64_t iova,
           uint32_t access, struct hca_mr **mrp)
{
    struct hca_mr *mr = calloc(1, sizeof *mr);

    *mrp = NULL;
    if (!mr) {
        return ENOMEM;
    }
    mr->hca = pd->hca;
    mr->pd = pd;
    errno = 0;
    mr->ibv = pd->hca->real->ibv_reg_mr_iova(pd->ibv, base, size, iova,
                                             access);
    if (!mr->ibv) {
        int error = hca_errno();
        free(mr);
        return access & HCA_ACCESS_RELAXED
               && (error == EINVAL || error == EOPNOTSUPP)
               ? hca_mr_reg(pd, base, size, iova, access & ~HCA_ACCESS_RELAXED,
                            mrp) : error;
    }
    *mrp = mr;
    return 0;
}

/* Takes NULL.  Returns 0, or why it is still there. */
int
hca_mr_dereg(struct hca_mr *mr)
{
    return mr ? hca_ended(mr, mr->hca->real->ibv_dereg_mr(mr->ibv)) : 0;
}

uint32_t
hca_mr_lkey(const struct hca_mr *mr)
{
    return mr->ibv->lkey;
}

uint32_t
hca_mr_rkey(const struct hca_mr *mr)
{
    return mr->ibv->rkey;
}
