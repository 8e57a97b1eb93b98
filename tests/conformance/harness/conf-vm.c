/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/conf-vm.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "frontend/vm/vm-private.h"
#include "verbs/device-private.h"
#include "verbs/srq.h"

#define RAM_FOR_QUEUES ((size_t) 96 << 20)      /* Costs only when touched. */
#define POLL_BATCH 16
#define N_RECENT 8              /* Stand-ins that each call refreshes. */

/* Of 12 calls at first.  A reload starts threads and maps the guest's RAM,
 * which is slow under ThreadSanitizer. */
#ifdef __SANITIZE_THREAD__
#define N_RELOADS 1
#else
#define N_RELOADS 4
#endif

enum kind { KIND_NONE, KIND_MR, KIND_CQ, KIND_SRQ, KIND_QP };

struct conf_vm_object {
    struct conf_vm_object *next;        /* In the VM's 'objects'. */
    enum kind kind;
    uint32_t handle;
    void *core;                 /* The core's object, or its stand-in. */
    union {
        struct drv_mr mr;
        struct drv_cq cq;
        struct drv_srq srq;
        struct drv_qp qp;
    };
    struct qp stand_in;         /* The largest of the kinds. */
};

static void take_interrupts(struct conf_vm *);

/* Objects. */

/* Returns the object for 'core', which must exist, and moves it to the front
 * of the list.  The mutex is held. */
static struct conf_vm_object *
find(struct conf_vm *vm, const void *core)
{
    for (struct conf_vm_object **p = &vm->objects; *p; p = &(*p)->next) {
        struct conf_vm_object *object = *p;

        if (object->core == core) {
            *p = object->next;
            object->next = vm->objects;
            vm->objects = object;
            return object;
        }
    }
    abort();
}

static struct conf_vm_object *
lock_object(struct conf_vm *vm, const void *core)
{
    pthread_mutex_lock(&vm->mutex);
    return find(vm, core);
}

/* Returns what 'object' is in the core of the present device. */
static void *
find_in_device(struct conf_vm *vm, const struct conf_vm_object *object)
{
    const struct vm_device *dev = vm_host_device(vm->host);
    uint32_t handle = object->handle;

    switch (object->kind) {
    case KIND_MR:
        return ((struct vm_mr *) vm_table_get(&dev->mrs, handle))->core;
    case KIND_CQ:
        return ((struct vm_cq *) vm_table_get(&dev->cqs, handle))->core;
    case KIND_SRQ:
        return ((struct vm_srq *) vm_table_get(&dev->srqs, handle))->core;
    default:
        return ((struct vm_qp *) vm_table_get(&dev->qps, handle))->core;
    }
}

typedef uintptr_t __attribute__((may_alias)) word;

/* Returns the first index from 'i' to 'n' at which 'live' differs from 'copy',
 * and stores that word of 'live' in '*valuep'; or returns 'n'.
 *
 * The device's threads may be changing 'live'.  A case relies on a member that
 * they change only when the object is at rest. */
static size_t __attribute__((no_sanitize("thread")))
next_change(const volatile word *live, const word *copy, size_t i, size_t n,
            word *valuep)
{
    while (i < n && (*valuep = live[i]) == copy[i]) {
        i++;
    }
    return i;
}

/* Brings the stand-ins of the first 'n' objects up to date, if the mode has
 * those.  It writes only what has changed, because other threads of a case
 * read the constant members without the mutex. */
static void
refresh(struct conf_vm *vm, size_t n)
{
    static const size_t sizes[] = {
        [KIND_MR] = sizeof(struct mr), [KIND_CQ] = sizeof(struct cq),
        [KIND_SRQ] = sizeof(struct srq), [KIND_QP] = sizeof(struct qp),
    };

    for (struct conf_vm_object *o = vm->objects; o && n && conf_mode->reloads;
         o = o->next, n--) {
        const word *live = find_in_device(vm, o);
        size_t n_words = sizes[o->kind] / sizeof *live;
        word *copy = o->core;
        word value = 0;

        for (size_t i = 0;
             (i = next_change(live, copy, i, n_words, &value)) < n_words;
             i++) {
            if (o->kind != KIND_QP || &copy[i] != (word *) &o->stand_in.aux) {
                __atomic_store_n(&copy[i], value, __ATOMIC_RELAXED);
            }
        }
    }
}

/* Lets the endpoint and the stand-ins show the present device of 'vm'. */
void
conf_vm_follow(struct conf_vm *vm)
{
    conf_vm_meet_device(vm);

    const struct vm_device *dev = vm_host_device(vm->host);
    const struct vm_pd *pd = vm_table_get(&dev->pds, vm->pd.handle);
    vm->ep->device = vm_device_core(dev);
    vm->ep->pd = pd->core;
    refresh(vm, SIZE_MAX);
}

static bool
any_travels(struct device *device)
{
    bool any = false;

    pthread_mutex_lock(&device->mutex);
    LIST_FOR_EACH (const struct qp, qp, device_node, &device->qp_list) {
        any = any || qp->travels;
    }
    pthread_mutex_unlock(&device->mutex);
    return any;
}

/* Lets the device of 'vm' handle all that the agent has to say by now.  A
 * device that does not yet know of a peer's reload would send a datagram to
 * the peer's old session, and one that does not yet know of a channel would
 * leave its datagrams behind.  Both are rightly lost. */
static void
hear_agent(const struct conf_vm *vm)
{
    struct device *device = vm->ep->device;

    fake_agent_catch_up(conf_agent);
    pthread_mutex_lock(&device->mutex);
    device_read_agent(device);
    pthread_mutex_unlock(&device->mutex);
}

/* Reloads the device by chance, if the mode does that.  The chance falls, so
 * that a long case takes only some more reloads than a short one.  It is lower
 * by an HCA, to which the fake agent brings no QP back. */
static void
take_step(struct conf_vm *vm)
{
    unsigned int chance = conf_mode->streams == FAKE_HCA ? 1 : N_RELOADS;

    if (conf_mode->reloads && !vm->stays
        && rand_r(&vm->seed) % (12 + vm->n_steps++) < chance) {
        hear_agent(vm);
        if (vm_host_reload(vm->host, NULL, NULL)) {
            CU_FAIL("the device has refused to leave");
        }
        conf_vm_follow(vm);

        /* A peer that ended now would be waited for. */
        CONF_WHILE (conf_ms(1000), any_travels(vm->ep->device)) {
            usleep(100);
        }
    }
    refresh(vm, N_RECENT);
}

/* Might a datagram for 'vm' be in the router or in an adapter, now that it has
 * sent or got a message?  A reload would rightly lose that. */
static bool
may_lose_datagram(const struct conf_vm *vm)
{
    bool has_fabric = conf_mode->streams == FAKE_ROCE
                      || conf_mode->streams == FAKE_TRANSPORT;

    for (const struct conf_vm_object *o = vm->objects;
         o && conf_mode->reloads && has_fabric; o = o->next) {
        if (o->kind == KIND_QP && o->stand_in.type == QP_UD) {
            return true;
        }
    }
    return false;
}

/* take_step() after a send or a completion. */
static void
take_step_in_traffic(struct conf_vm *vm)
{
    if (may_lose_datagram(vm)) {
        refresh(vm, N_RECENT);
    } else {
        take_step(vm);
    }
}

/* Releases the mutex and returns 'result'. */
static int
unlock(struct conf_vm *vm, int result)
{
    take_step(vm);
    pthread_mutex_unlock(&vm->mutex);
    return result;
}

static struct conf_vm_object *
get_object(struct conf_vm *vm, const void *core)
{
    struct conf_vm_object *object = lock_object(vm, core);

    pthread_mutex_unlock(&vm->mutex);
    return object;
}

struct drv_qp *
conf_vm_qp(const struct qp *qp)
{
    return &get_object(conf_ep_of(qp)->vm, qp)->qp;
}

struct drv_cq *
conf_vm_cq(struct conf_vm *vm, const struct cq *cq)
{
    return &get_object(vm, cq)->cq;
}

struct drv_srq *
conf_vm_srq(struct conf_vm *vm, const struct srq *srq)
{
    return &get_object(vm, srq)->srq;
}

struct drv_mr *
conf_vm_mr(struct conf_vm *vm, const struct mr *mr)
{
    return &get_object(vm, mr)->mr;
}

/* Makes a round trip to the device's thread, which orders its accesses to the
 * core's objects with the case's in a way that ThreadSanitizer sees. */
void
conf_vm_meet_device(struct conf_vm *vm)
{
    uint32_t version;

    vm_client_read32(&vm->driver->client, DRV_BAR_REGS, DRV_REG_VERSION,
                     &version);
}

/* Takes the mutex and returns an object for end_create(). */
static struct conf_vm_object *
begin_create(struct conf_vm *vm, enum kind kind)
{
    struct conf_vm_object *object = calloc(1, sizeof *object);

    if (!object) {
        abort();
    }
    object->kind = kind;
    pthread_mutex_lock(&vm->mutex);
    return object;
}

/* Keeps 'object' if its command had no 'error', and releases the mutex.
 * Returns the core's object, or NULL. */
static void *
end_create(struct conf_vm *vm, struct conf_vm_object *object, int error)
{
    if (error) {
        pthread_mutex_unlock(&vm->mutex);
        free(object);
        return NULL;
    }
    conf_vm_meet_device(vm);
    object->handle = object->kind == KIND_MR ? object->mr.handle
                     : object->kind == KIND_CQ ? object->cq.handle
                     : object->kind == KIND_SRQ ? object->srq.handle
                     : object->qp.handle;
    if (object->kind == KIND_QP) {
        vm->qpns[(uint16_t) object->handle] = object->qp.qpn;
        object->stand_in.aux = vm->ep;  /* For conf_ep_of(). */
    }
    object->core = conf_mode->reloads ? &object->stand_in
                                      : find_in_device(vm, object);
    object->next = vm->objects;
    vm->objects = object;
    refresh(vm, 1);
    pthread_mutex_unlock(&vm->mutex);
    return object->core;
}

struct mr *
conf_vm_create_mr(struct conf_vm *vm, const void *p, size_t size,
                  uint32_t access)
{
    struct conf_vm_object *object = begin_create(vm, KIND_MR);

    return end_create(vm, object, vm_driver_create_mr(&vm->pd, p, size, access,
                                                      &object->mr));
}

struct cq *
conf_vm_create_cq(struct conf_vm *vm, uint32_t depth)
{
    struct conf_vm_object *object = begin_create(vm, KIND_CQ);

    return end_create(vm, object,
                      vm_driver_create_cq(&vm->context, depth, &object->cq));
}

struct srq *
conf_vm_create_srq(struct conf_vm *vm, uint32_t max_wr, uint32_t max_sge)
{
    struct conf_vm_object *object = begin_create(vm, KIND_SRQ);

    return end_create(vm, object, vm_driver_create_srq(&vm->pd, max_wr,
                                                       max_sge, &object->srq));
}

/* Makes a QP in 'pd', which is the program's or a PD of the kernel. */
struct qp *
conf_vm_create_qp(struct conf_vm *vm, struct drv_pd *pd,
                  const struct qp_init *init)
{
    struct conf_vm_object *object = begin_create(vm, KIND_QP);
    const struct drv_qp_init drv_init = {
        .type = (enum drv_qp_type) init->type,
        .send_cq = &find(vm, init->send_cq)->cq,
        .recv_cq = &find(vm, init->recv_cq)->cq,
        .srq = init->srq ? &find(vm, init->srq)->srq : NULL,
        .max_send_wr = init->max_send_wr, .max_recv_wr = init->max_recv_wr,
        .max_send_sge = init->max_send_sge, .max_recv_sge = init->max_recv_sge,
        .sig_all = init->sig_all,
    };

    return end_create(vm, object,
                      vm_driver_create_qp(pd, &drv_init, &object->qp));
}

/* Ends a command that had 'error': takes the interrupts that it caused, as a
 * guest does before its program goes on, and releases the mutex.  Returns the
 * error that the program gets. */
static int
end_command(struct conf_vm *vm, int error)
{
    if (vm->stop_fd >= 0) {
        take_interrupts(vm);
    }
    return unlock(vm, error == EREMOTEIO ? EINVAL : error);
}

/* Destroys the region, CQ, SRQ or QP 'core'.  The guest's kernel refuses that
 * for a queue in use, without a command. */
int
conf_vm_destroy(struct conf_vm *vm, const void *core)
{
    struct conf_vm_object *object = lock_object(vm, core);

    refresh(vm, 1);
    if ((object->kind == KIND_CQ && cq_is_used(core))
        || (object->kind == KIND_SRQ
            && atomic_load(&((const struct srq *) core)->n_users))) {
        return unlock(vm, EBUSY);
    }
    int error = object->kind == KIND_MR ? vm_driver_destroy_mr(&object->mr)
                : object->kind == KIND_CQ ? vm_driver_destroy_cq(&object->cq)
                : object->kind == KIND_QP ? vm_driver_destroy_qp(&object->qp)
                : vm_driver_destroy_srq(&object->srq);

    if (!error) {
        vm->objects = object->next;
        free(object);
    }
    return unlock(vm, error == EREMOTEIO ? EBUSY : error);
}

int
conf_vm_modify(struct conf_vm *vm, struct qp *qp, const struct qp_attr *a,
               uint32_t mask)
{
    struct drv_qp_attr attr = {
        .state = a->state, .cur_state = a->cur_state, .path_mtu = a->path_mtu,
        .path_mig_state = a->path_mig_state, .qkey = a->qkey,
        .rq_psn = a->rq_psn, .sq_psn = a->sq_psn, .dest_qpn = a->dest_qpn,
        .access = a->access, .pkey_index = a->pkey_index,
        .en_sqd_async_notify = a->en_sqd_async_notify,
        .max_rd_atomic = a->max_rd_atomic,
        .max_dest_rd_atomic = a->max_dest_rd_atomic,
        .min_rnr_timer = a->min_rnr_timer, .port = a->port,
        .timeout = a->timeout, .retry_cnt = a->retry_cnt,
        .rnr_retry = a->rnr_retry,
        .ah = { .flow_label = a->flow_label, .sgid_index = a->sgid_index,
                .traffic_class = a->traffic_class, .sl = a->sl,
                .flags = a->has_grh ? DRV_AH_GRH : 0, .port = 1 },
    };

    memcpy(attr.ah.dgid, a->dgid, sizeof attr.ah.dgid);
    return end_command(vm, vm_driver_modify_qp(&lock_object(vm, qp)->qp, &attr,
                                               mask));
}

uint8_t
conf_vm_state(struct conf_vm *vm, struct qp *qp)
{
    struct drv_qp_attr attr = { .state = UINT8_MAX };

    end_command(vm, vm_driver_query_qp(&lock_object(vm, qp)->qp, &attr));
    return attr.state;
}

int
conf_vm_arm_srq(struct conf_vm *vm, struct srq *srq, uint32_t limit)
{
    return end_command(vm, vm_driver_arm_srq(&lock_object(vm, srq)->srq,
                                             limit));
}

/* Work requests and completions. */

/* Stores the first 'n' of 'from' in 'to'. */
static void
encode_sges(const struct sge *from, uint32_t n, struct pvrdma_sge *to)
{
    for (uint32_t i = 0; i < n; i++) {
        to[i] = (struct pvrdma_sge) { from[i].addr, from[i].length,
                                      from[i].lkey };
    }
}

/* Only the kernel translates opcodes. */
static struct pvrdma_sq_wqe_hdr
encode_send(const struct qp *qp, const struct conf_wr *wr, bool is_program)
{
    struct pvrdma_sq_wqe_hdr send = {
        .wr_id = wr->wr_id, .num_sge = wr->n_sge, .send_flags = wr->flags,
        .ex.imm_data = wr->imm,
        .opcode = is_program ? (uint32_t) wr->opcode
                  : wr->opcode == WR_SEND_WITH_INV ? PVRDMA_WR_SEND_WITH_INV
                  : wr->opcode == WR_LOCAL_INV ? PVRDMA_WR_LOCAL_INV
                  : (uint32_t) wr->opcode,
    };

    if (qp->type == QP_UD) {
        send.wr.ud.remote_qpn = wr->to.qpn;
        send.wr.ud.remote_qkey = wr->to.qkey;
        send.wr.ud.av = (struct pvrdma_av) {
            .sl_tclass_flowlabel = wr->to.class_flow,
            .gid_index = wr->to.sgid_index, .hop_limit = wr->to.hop_limit,
        };
        memcpy(send.wr.ud.av.dgid, wr->to.dgid, sizeof send.wr.ud.av.dgid);
    } else if (wr->opcode == WR_ATOMIC_CMP_AND_SWP
               || wr->opcode == WR_ATOMIC_FETCH_AND_ADD) {
        send.wr.atomic.remote_addr = wr->remote_addr;
        send.wr.atomic.compare_add = wr->compare_add;
        send.wr.atomic.swap = wr->swap;
        send.wr.atomic.rkey = wr->rkey;
    } else {
        send.wr.rdma.remote_addr = wr->remote_addr;
        send.wr.rdma.rkey = wr->rkey;
    }
    return send;
}

int
conf_vm_post(struct conf_vm *vm, struct qp *qp, const struct conf_wr *wr)
{
    struct pvrdma_sge sges[WR_MAX_SGE];

    if (atomic_load(&qp->state) < QPS_RTS || wr->n_sge > WR_MAX_SGE) {
        return EINVAL;          /* The drivers check this themselves. */
    }
    encode_sges(wr->sge, wr->n_sge, sges);

    struct drv_qp *drv_qp = &lock_object(vm, qp)->qp;
    const struct pvrdma_sq_wqe_hdr send
        = encode_send(qp, wr, drv_qp->context->handle != 0);
    if (conf_mode->reloads && qp->type == QP_UD) {
        hear_agent(vm);
    }
    int error = vm_driver_post_send(drv_qp, &send, sges);
    take_step_in_traffic(vm);
    pthread_mutex_unlock(&vm->mutex);
    return error;
}

int
conf_vm_post_recv(struct conf_vm *vm, const void *qp_or_srq, uint64_t wr_id,
                  const struct sge *sge, uint32_t n_sge)
{
    struct pvrdma_sge sges[WR_MAX_SGE];

    if (n_sge > WR_MAX_SGE) {
        return EINVAL;
    }
    encode_sges(sge, n_sge, sges);

    struct conf_vm_object *object = lock_object(vm, qp_or_srq);
    return unlock(vm, object->kind == KIND_QP
                      ? vm_driver_post_recv(&object->qp, wr_id, sges, n_sge)
                      : vm_driver_post_srq(&object->srq, wr_id, sges, n_sge));
}

static struct wc
decode_cqe(const struct conf_vm *vm, const struct pvrdma_cqe *cqe)
{
    return (struct wc) {
        .wr_id = cqe->wr_id, .status = cqe->status,
        .opcode = cqe->opcode == PVRDMA_WC_LOCAL_INV ? WC_LOCAL_INV
                  : cqe->opcode == PVRDMA_WC_FAST_REG_MR ? WC_REG_MR
                  : cqe->opcode,
        .vendor_err = cqe->vendor_err, .byte_len = cqe->byte_len,
        .imm = cqe->imm_data, .qp_num = vm->qpns[(uint16_t) cqe->qp],
        .src_qp = cqe->src_qp,
        .wc_flags = (cqe->wc_flags & (PVRDMA_WC_GRH | PVRDMA_WC_WITH_IMM))
                    | (cqe->wc_flags & PVRDMA_WC_WITH_INVALIDATE
                       ? WC_WITH_INV : 0),
        .pkey_index = cqe->pkey_index, .slid = cqe->slid, .sl = cqe->sl,
    };
}

int
conf_vm_poll(struct conf_vm *vm, struct cq *cq, int n, struct wc *wc)
{
    struct pvrdma_cqe cqes[POLL_BATCH];
    int got = vm_driver_poll(&lock_object(vm, cq)->cq,
                             n < POLL_BATCH ? n : POLL_BATCH, cqes);

    for (int i = 0; i < got; i++) {
        wc[i] = decode_cqe(vm, &cqes[i]);
    }
    if (got && vm->stop_fd >= 0) {
        take_interrupts(vm);    /* A guest's would have come first. */
    }
    if (got) {
        take_step_in_traffic(vm);
    }
    refresh(vm, N_RECENT);
    pthread_mutex_unlock(&vm->mutex);
    if (!got && conf_mode->doorbells == DOORBELLS_POLLED) {
        sched_yield();          /* The device may need this processor. */
    }
    return got;
}

int
conf_vm_arm(struct conf_vm *vm, struct cq *cq, bool solicited_only)
{
    return unlock(vm, vm_driver_arm(&lock_object(vm, cq)->cq, solicited_only));
}

/* Interrupts. */

/* Returns the core's object that 'event' is about, or NULL. */
static void *
event_object(const struct conf_vm *vm, const struct drv_event *event)
{
    static const enum kind kinds[] = {
        [EVENT_CQ_ERR] = KIND_CQ, [EVENT_QP_FATAL] = KIND_QP,
        [EVENT_QP_REQ_ERR] = KIND_QP, [EVENT_QP_ACCESS_ERR] = KIND_QP,
        [EVENT_COMM_EST] = KIND_QP, [EVENT_SQ_DRAINED] = KIND_QP,
        [EVENT_SRQ_ERR] = KIND_SRQ, [EVENT_SRQ_LIMIT_REACHED] = KIND_SRQ,
        [EVENT_QP_LAST_WQE_REACHED] = KIND_QP,
    };
    enum kind kind = event->type < sizeof kinds / sizeof kinds[0]
                     ? kinds[event->type] : KIND_NONE;

    for (const struct conf_vm_object *o = vm->objects; o; o = o->next) {
        if (o->kind == kind && o->handle == event->info) {
            return o->core;
        }
    }
    return NULL;
}

/* Empties the rings whose vectors are raised.  The mutex is held. */
static void
take_interrupts(struct conf_vm *vm)
{
    struct vm_driver *d = vm->driver;
    struct drv_event event;
    uint32_t handle;

    if (vm_driver_wait_irq(d, DRV_VECTOR_ASYNC, 0)) {
        while (vm_driver_consume(&d->async_ring, &event)) {
            conf_note_event(vm->ep, event.type, event_object(vm, &event));
        }
    }
    if (vm_driver_wait_irq(d, DRV_VECTOR_CQ, 0)) {
        while (vm_driver_consume(&d->notice_ring, &handle)) {
            atomic_fetch_add(&vm->ep->n_events, 1);
        }
    }
}

static void *
irq_main(void *vm_)
{
    struct conf_vm *vm = vm_;
    struct pollfd pfds[] = {
        { .fd = vm->stop_fd, .events = POLLIN },
        { .fd = vm->driver->irq_fds[DRV_VECTOR_ASYNC], .events = POLLIN },
        { .fd = vm->driver->irq_fds[DRV_VECTOR_CQ], .events = POLLIN },
    };

    while (!pfds[0].revents) {
        if (poll(pfds, sizeof pfds / sizeof pfds[0], -1) > 0) {
            pthread_mutex_lock(&vm->mutex);
            take_interrupts(vm);
            pthread_mutex_unlock(&vm->mutex);
        }
    }
    return NULL;
}

/* Leaves the interrupts and the event rings to the case from now on. */
void
conf_vm_stop_interrupts(struct conf_vm *vm)
{
    if (vm->stop_fd >= 0) {
        eventfd_write(vm->stop_fd, 1);
        pthread_join(vm->irq_thread, NULL);
        close(vm->stop_fd);
        vm->stop_fd = -1;
    }
}

/* Life cycle. */

unsigned int conf_vm_kernel_ports;

static int
boot(struct conf_vm *vm)
{
    const struct conf_ep *ep = vm->ep;
    const struct drv_config config = { .ram_size = ep->size + RAM_FOR_QUEUES,
                                       .offers_signals = conf_mode->signals };
    uint8_t gid[16];
    int fd, alarm_fd = 0;

    /* The idle pollers of even ports sleep, and the others pause. */
    int error = vm_host_start_waking(fake_agent_dir(conf_agent, ep->port),
                                     conf_mode->doorbells, &vm->host, &fd,
                                     ep->port % 2 ? NULL : &alarm_fd);
    if (!error) {
        error = vm_driver_open(fd, &config, &vm->driver);
    }
    if (!error) {
        vm->driver->alarm_fd = alarm_fd;
        fake_agent_gid(ep->port, gid);
        error = vm_driver_bind(vm->driver, 0, gid);
    }
    if (!error && conf_vm_kernel_ports & 1U << ep->port) {
        vm->context = vm->driver->kernel;
    } else if (!error) {
        error = vm_driver_create_context(vm->driver, &vm->context);
    }
    return error ? error : vm_driver_create_pd(&vm->context, &vm->pd);
}

/* Each case has its own seeds, also when it runs alone. */
static unsigned int
seed_of(const struct conf_ep *ep)
{
    const char *chosen = getenv("PVRDMA_TEST_SEED");
    unsigned int seed = ep->port + (chosen ? strtoul(chosen, NULL, 0) : 0) * 8;

    for (const char *p = CU_get_current_test()->pName; *p; p++) {
        seed = seed * 31 + (unsigned char) *p;
    }
    return seed;
}

/* Boots a guest for 'ep' and sets its 'vm', also on failure, and its 'device',
 * 'pd' and 'buf'. */
int
conf_vm_open(struct conf_ep *ep)
{
    struct conf_vm *vm = calloc(1, sizeof *vm);

    if (!vm) {
        abort();
    }
    ep->vm = vm;
    vm->ep = ep;
    vm->seed = seed_of(ep);
    vm->stop_fd = -1;
    pthread_mutex_init(&vm->mutex, NULL);

    int error = boot(vm);
    if (error) {
        return error;
    }

    /* As QEMU seals a memory-backend-memfd. */
    if (conf_mode->direct_ports
        && fcntl(vm->driver->ram.fd, F_ADD_SEALS, F_SEAL_SHRINK)) {
        return errno;
    }

    conf_vm_follow(vm);
    ep->buf = vm_ram_alloc(&vm->driver->ram, ep->size)->va;

    vm->stop_fd = eventfd(0, EFD_CLOEXEC);
    if (vm->stop_fd < 0
        || pthread_create(&vm->irq_thread, NULL, irq_main, vm)) {
        abort();
    }
    return 0;
}

/* Ends the guest as it is, and checks that the device kept within its RAM. */
void
conf_vm_close(struct conf_vm *vm)
{
    conf_vm_stop_interrupts(vm);
    if (vm->driver) {
        conf_vm_meet_device(vm);
    }
    vm_host_stop(vm->host);
    CU_ASSERT(!vm->driver || vm_ram_guards_are_intact(&vm->driver->ram));
    vm_driver_close(vm->driver);
    while (vm->objects) {
        struct conf_vm_object *object = vm->objects;

        vm->objects = object->next;
        free(object);
    }
    pthread_mutex_destroy(&vm->mutex);
    free(vm);
}
