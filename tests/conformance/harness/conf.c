/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "conformance/harness/conf.h"
#include "conformance/harness/conf-vm.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "direct/direct-private.h"
#include "support/sealed.h"
#include "transport/roce/roce.h"
#include "verbs/control.h"

struct fake_agent *conf_agent;
struct dummy_control conf_dummy;
const struct conf_mode *conf_mode;

struct conf_ep *conf_eps[CONF_MAX_EPS];

bool
conf_is_sanitized(void)
{
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    return true;
#else
    return false;
#endif
}

/* Are we to run what takes long, too ("quickstart check --full")? */
bool
conf_is_full(void)
{
    const char *full = getenv("PVRDMA_FULL");
    return full && !strcmp(full, "yes");
}

/* Do cases repeat their steps many times?  Under a sanitizer that would take
 * minutes in each mode. */
bool
conf_is_long(void)
{
    return conf_is_full() && !conf_is_sanitized();
}

/* Returns how long to wait for what is promised within 'promise_ms'.  Exits if
 * PVRDMA_TIME_FACTOR, which scales that, is not valid. */
uint64_t
conf_ms(uint64_t promise_ms)
{
    const char *text = getenv("PVRDMA_TIME_FACTOR");
    char *end = NULL;
    double factor = text ? strtod(text, &end) : 1;

    if (text && (factor < 1 || *end || end[-1] == '.'
                 || text[strspn(text, "0123456789.")])) {
        fprintf(stderr, "PVRDMA_TIME_FACTOR: \"%s\" is not a decimal number "
                "of at least 1; give one such as 2.5, or unset it\n", text);
        exit(EXIT_FAILURE);
    }
    return promise_ms * factor * (conf_is_sanitized() ? 20 : 5);
}

struct conf_opts
conf_default_opts(void)
{
    /* On a wire, a peer that is only slow runs the retry budget too. */
    bool on_wire = conf_mode && conf_mode->streams == FAKE_ROCE;

    return (struct conf_opts) {
        .max_send_wr = 256, .max_recv_wr = 512, .max_sge = WR_MAX_SGE,
        .access = ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE
                  | ACCESS_REMOTE_READ,
        .psn = 0xfffff0,        /* Wraps around soon. */
        .timeout = on_wire ? 16 : 14,
        .retry_cnt = 7, .rnr_retry = 7, .min_rnr_timer = 12,
        .rd_atomic = 1, .dest_rd_atomic = 1,
    };
}

/* Counts an asynchronous event of the endpoint 'aux'. */
void
conf_note_event(void *aux, enum device_event event, void *object)
{
    struct conf_ep *ep = aux;
    atomic_store(&ep->async_object, object);
    atomic_store(&ep->last_async, event);
    atomic_fetch_add(&ep->async[event % 32], 1);
    atomic_fetch_add(&ep->n_async, 1);
}

static void
ep_cq_event(struct cq *cq)
{
    struct conf_ep *ep = cq->aux;
    atomic_fetch_add(&ep->n_events, 1);
}

#define EP_ACCESS (ACCESS_LOCAL_WRITE | ACCESS_REMOTE_WRITE \
                   | ACCESS_REMOTE_READ)

static bool
admit_all(void *aux, const uint8_t peer_gid[16])
{
    return true;
}

struct tap_ops conf_tap_ops = { .open = roce_lane_open, .admits = admit_all };

static const struct device_ops ep_device_ops = { .event = conf_note_event,
                                                 .tap = &conf_tap_ops };
static const struct cq_ops ep_cq_ops = { .event = ep_cq_event };

/* Opens the device, PD, CQ and buffer of 'ep', a guest. */
static int
open_guest(struct conf_ep *ep)
{
    int error = conf_vm_open(ep);
    if (!error) {
        ep->cq = conf_vm_create_cq(ep->vm, CONF_QUEUE);
        ep->mr = conf_vm_create_mr(ep->vm, ep->buf, ep->size, EP_ACCESS);
        error = ep->cq && ep->mr ? 0 : EIO;
    }
    return error;
}

/* Opens the device, PD, CQ and region of 'ep', which has its buffer.  'key' is
 * the region's, or 0 for any. */
int
conf_ep_attach(struct conf_ep *ep, uint32_t key)
{
    int error = device_open(fake_agent_dir(conf_agent, ep->port), ep->ops, ep,
                            &ep->device);
    if (!error) {
        error = pd_alloc(ep->device, NULL, &ep->pd);
    }
    if (!error) {
        error = cq_create(ep->device, CONF_QUEUE, &ep_cq_ops, ep, &ep->cq);
    }
    if (!error) {
        struct mr_extent extent = { ep->buf, ep->size };
        error = mr_reg(ep->pd, &extent, 1, (uintptr_t) ep->buf, ep->access,
                       key, NULL, &ep->mr);
    }
    return error;
}

static int
open_here(struct conf_ep *ep)
{
    size_t size = (ep->size + 4095) / 4096 * 4096;

    ep->buf_fd = -1;
    ep->buf = conf_mode->direct_ports ? sealed_map(size, &ep->buf_fd)
                                      : aligned_alloc(4096, size);
    memset(ep->buf, 0, ep->size);
    return conf_ep_attach(ep, 0);
}

/* Opens an endpoint of 'port' with a buffer of 'size' bytes, or returns
 * NULL. */
struct conf_ep *
conf_ep_open(unsigned int port, size_t size)
{
    return conf_ep_open_with(port, size, &ep_device_ops, 0);
}

/* The same with 'ops' for its device and 'more_access' to its buffer, unless
 * the endpoint is a guest. */
struct conf_ep *
conf_ep_open_with(unsigned int port, size_t size, const struct device_ops *ops,
                  uint32_t more_access)
{
    size_t i = 0;
    while (i < CONF_MAX_EPS && conf_eps[i]) {
        i++;
    }
    struct conf_ep *ep = i < CONF_MAX_EPS ? calloc(1, sizeof *ep) : NULL;
    if (!ep) {
        return NULL;
    }
    conf_eps[i] = ep;
    ep->port = port;
    ep->size = size;
    ep->ops = ops;
    ep->access = EP_ACCESS | more_access;
    int error = conf_mode->vm ? open_guest(ep) : open_here(ep);
    if (error) {
        fprintf(stderr, "conf_ep_open: %s\n", strerror(error));
        return NULL;
    }
    return ep;
}

/* Closes the device of 'ep' and all that is in it.  The buffer stays. */
void
conf_ep_detach(struct conf_ep *ep)
{
    for (size_t i = 0; i < ep->n_qps; i++) {
        qp_destroy(ep->qps[i]);
    }
    for (size_t i = 0; i < ep->n_mws; i++) {
        CU_ASSERT_EQUAL(mw_dealloc(ep->mws[i]), 0);
    }
    for (size_t i = 0; i < ep->n_mrs; i++) {
        CU_ASSERT_EQUAL(mr_dereg(ep->mrs[i]), 0);
    }
    for (size_t i = 0; i < ep->n_cqs; i++) {
        CU_ASSERT_EQUAL(cq_destroy(ep->cqs[i]), 0);
    }
    mr_dereg(ep->mr);
    CU_ASSERT_EQUAL(cq_destroy(ep->cq), 0);
    CU_ASSERT_EQUAL(pd_dealloc(ep->pd), 0);
    device_close(ep->device);
    ep->device = NULL;
    ep->n_qps = ep->n_mws = ep->n_mrs = ep->n_cqs = 0;
}

/* Closes 'ep' and all that is in it. */
void
conf_ep_close(struct conf_ep *ep)
{
    for (size_t i = 0; i < CONF_MAX_EPS; i++) {
        if (conf_eps[i] == ep) {
            conf_eps[i] = NULL;
        }
    }
    if (ep->vm) {
        conf_vm_close(ep->vm);   /* Which ends what is left. */
        free(ep);
        return;
    }
    if (ep->device) {
        conf_ep_detach(ep);
    }
    if (ep->buf_fd >= 0) {
        munmap(ep->buf, ep->size);
        close(ep->buf_fd);
    } else {
        free(ep->buf);
    }
    free(ep);
}

/* Closes everything and ends all faults. */
void
conf_cleanup(void)
{
    for (size_t i = 0; i < CONF_MAX_EPS; i++) {
        if (conf_eps[i]) {
            conf_ep_close(conf_eps[i]);
        }
    }
}

/* Returns the endpoint that 'qp' belongs to. */
struct conf_ep *
conf_ep_of(const struct qp *qp)
{
    if (conf_mode->vm && conf_mode->reloads) {
        return qp->aux;
    }
    for (size_t i = 0; i < CONF_MAX_EPS; i++) {
        if (conf_eps[i] && conf_eps[i]->device == qp->device) {
            return conf_eps[i];
        }
    }
    return NULL;
}

struct qp *
conf_qp_create(struct conf_ep *ep, const struct conf_opts *opts_)
{
    struct conf_opts opts = opts_ ? *opts_ : conf_default_opts();
    struct qp_init init = {
        .type = opts.type ? opts.type : QP_RC,
        .send_cq = opts.send_cq ? opts.send_cq : ep->cq,
        .recv_cq = opts.recv_cq ? opts.recv_cq : ep->cq,
        .max_send_wr = opts.max_send_wr, .max_recv_wr = opts.max_recv_wr,
        .max_send_sge = opts.max_sge, .max_recv_sge = opts.max_sge,
        .max_inline = opts.no_inline ? 0 : WR_MAX_INLINE,
        .sig_all = opts.sig_all,
        .srq = opts.srq, .thread_domain = opts.thread_domain,
    };
    struct qp *qp = NULL;

    if (ep->n_qps == CONF_MAX_QPS) {
        return NULL;
    } else if (ep->vm) {
        qp = conf_vm_create_qp(ep->vm, &ep->vm->pd, &init);
    } else {
        qp_create(ep->pd, &init, &qp);
    }
    if (!qp) {
        return NULL;
    }
    ep->qps[ep->n_qps++] = qp;
    return qp;
}

void
conf_qp_destroy(struct conf_ep *ep, struct qp *qp)
{
    for (size_t i = 0; i < ep->n_qps; i++) {
        if (ep->qps[i] == qp) {
            ep->qps[i] = ep->qps[--ep->n_qps];
            int error = ep->vm ? conf_vm_destroy(ep->vm, qp)
                               : qp_destroy(qp);
            CU_ASSERT_EQUAL(error, 0);
            return;
        }
    }
}

int
conf_modify(struct qp *qp, const struct qp_attr *attr, uint32_t mask)
{
    struct conf_ep *ep = conf_ep_of(qp);
    return ep && ep->vm ? conf_vm_modify(ep->vm, qp, attr, mask)
                        : qp_modify(qp, attr, mask);
}

/* Returns the state of 'qp', whose lane is not held, as its owner is told:
 * when it had an error, all of that is over. */
uint8_t
conf_state(struct qp *qp)
{
    struct conf_ep *ep = conf_ep_of(qp);
    struct qp_attr attr;

    if (ep && ep->vm) {
        return conf_vm_state(ep->vm, qp);
    }
    qp_query(qp, &attr);
    return attr.state;
}

enum port_path
conf_path(const struct qp *qp)
{
    return atomic_load(&qp->lane)->path;
}

int
conf_qp_init(struct qp *qp, const struct conf_opts *opts)
{
    struct qp_attr attr = { .state = QPS_INIT, .port = 1,
                            .access = opts->access };
    return conf_modify(qp, &attr, QP_STATE | QP_PKEY_INDEX | QP_PORT
                                  | QP_ACCESS_FLAGS);
}

int
conf_qp_rtr(struct qp *qp, unsigned int port, uint32_t qpn,
            const struct conf_opts *opts)
{
    uint8_t path_mtu = conf_mode->path_mtu ? conf_mode->path_mtu : 5;
    struct qp_attr attr = { .state = QPS_RTR, .path_mtu = path_mtu,
                            .dest_qpn = qpn, .rq_psn = opts->psn,
                            .max_dest_rd_atomic = opts->dest_rd_atomic,
                            .dmac = { 2, [5] = port + 1 },
                            .has_grh = true, .sl = opts->sl,
                            .traffic_class = opts->traffic_class,
                            .flow_label = opts->flow_label,
                            .min_rnr_timer = opts->min_rnr_timer };
    uint32_t mask = QP_STATE | QP_AV | QP_PATH_MTU | QP_DEST_QPN | QP_RQ_PSN;
    fake_agent_gid(port, attr.dgid);
    if (qp->type == QP_RC) {
        mask |= QP_MAX_DEST_RD_ATOMIC | QP_MIN_RNR_TIMER;
    }
    return conf_modify(qp, &attr, mask);
}

int
conf_qp_rts(struct qp *qp, const struct conf_opts *opts)
{
    struct qp_attr attr = { .state = QPS_RTS, .timeout = opts->timeout,
                            .retry_cnt = opts->retry_cnt,
                            .rnr_retry = opts->rnr_retry,
                            .sq_psn = opts->psn,
                            .max_rd_atomic = opts->rd_atomic };
    uint32_t mask = QP_STATE | QP_SQ_PSN;
    if (qp->type == QP_RC) {
        mask |= QP_TIMEOUT | QP_RETRY_CNT | QP_RNR_RETRY
                | QP_MAX_QP_RD_ATOMIC;
    }
    return conf_modify(qp, &attr, mask);
}

/* Brings 'qp' from RESET to RTS, towards QP 'qpn' of 'port'. */
bool
conf_connect(struct qp *qp, unsigned int port, uint32_t qpn,
             const struct conf_opts *opts_)
{
    struct conf_opts opts = opts_ ? *opts_ : conf_default_opts();
    return !conf_qp_init(qp, &opts) && !conf_qp_rtr(qp, port, qpn, &opts)
           && !conf_qp_rts(qp, &opts);
}

/* Registers a further region, which lives as long as 'ep'. */
struct mr *
conf_mr(struct conf_ep *ep, void *base, size_t size, uint32_t access)
{
    struct mr_extent extent = { base, size };
    struct mr *mr = NULL;

    if (ep->n_mrs == sizeof ep->mrs / sizeof ep->mrs[0]) {
        return NULL;
    } else if (ep->vm) {
        mr = conf_vm_create_mr(ep->vm, base, size, access);
    } else {
        mr_reg(ep->pd, &extent, 1, (uintptr_t) base, access, 0, NULL, &mr);
    }
    if (mr) {
        ep->mrs[ep->n_mrs++] = mr;
    }
    return mr;
}

/* Ends the registration of 'mr', one of conf_mr()'s. */
int
conf_mr_dereg(struct conf_ep *ep, struct mr *mr)
{
    int error = ep->vm ? conf_vm_destroy(ep->vm, mr) : mr_dereg(mr);

    for (size_t i = 0; !error && i < ep->n_mrs; i++) {
        if (ep->mrs[i] == mr) {
            ep->mrs[i] = ep->mrs[--ep->n_mrs];
            break;
        }
    }
    return error;
}

/* Makes a window, which lives as long as 'ep' or until conf_mw_dealloc(). */
struct mw *
conf_mw(struct conf_ep *ep, enum mw_type type)
{
    struct mw *mw;

    if (ep->n_mws == sizeof ep->mws / sizeof ep->mws[0]
        || mw_alloc(ep->pd, type, NULL, &mw)) {
        return NULL;
    }
    ep->mws[ep->n_mws++] = mw;
    return mw;
}

void
conf_mw_dealloc(struct conf_ep *ep, struct mw *mw)
{
    for (size_t i = 0; i < ep->n_mws; i++) {
        if (ep->mws[i] == mw) {
            ep->mws[i] = ep->mws[--ep->n_mws];
            CU_ASSERT_EQUAL(mw_dealloc(mw), 0);
            return;
        }
    }
}

/* Makes a further CQ, which lives as long as 'ep' and which nobody polls. */
struct cq *
conf_cq(struct conf_ep *ep, uint32_t depth)
{
    struct cq *cq = NULL;

    if (ep->n_cqs == sizeof ep->cqs / sizeof ep->cqs[0]) {
        return NULL;
    } else if (ep->vm) {
        cq = conf_vm_create_cq(ep->vm, depth);
    } else {
        cq_create(ep->device, depth, &ep_cq_ops, ep, &cq);
    }
    if (cq) {
        ep->cqs[ep->n_cqs++] = cq;
    }
    return cq;
}

/* Adds another pair of QPs between the endpoints of 'p'. */
bool
conf_pair_more(const struct conf_pair *p, struct conf_pair *more,
               const struct conf_opts *opts)
{
    *more = (struct conf_pair) { .a = p->a, .b = p->b };
    more->qa = conf_qp_create(p->a, opts);
    more->qb = conf_qp_create(p->b, opts);
    return more->qa && more->qb
           && conf_connect(more->qa, p->b->port, more->qb->qpn, opts)
           && conf_connect(more->qb, p->a->port, more->qa->qpn, opts);
}

/* Has 'qp' mapped what its peer on 'port' shares for direct copies? */
static bool
has_direct_link(const struct qp *qp, int port)
{
    uint32_t slot = conf_mode->ring_owners >> port & 1 ? DIRECT_SLOT_USERS
                                                       : DIRECT_FIRST_FILE;
    struct lane *lane = atomic_load(&qp->lane);

    spin_lock(&lane->lock);
    bool has = lane->bypass && direct_link_of(lane->bypass)->peer_serial
               && direct_link_of(lane->bypass)->views[slot].serial;
    spin_unlock(&lane->lock);
    return has;
}

/* Without this, chance would decide which requests of a case are direct.  Some
 * cases keep the channel from coming. */
static void
await_direct_links(const struct conf_pair *p)
{
    CONF_WHILE (200,
                !(has_direct_link(p->qa, 1) && has_direct_link(p->qb, 0))) {
        usleep(100);
    }
}

/* Returns the number of lanes that the adapter carries, when no attempt is
 * under way. */
int
conf_await_transports(void)
{
    CONF_WHILE (conf_ms(5000), fake_agent_n_transports(conf_agent) < 0) {
        usleep(100);
    }
    return fake_agent_n_transports(conf_agent);
}

/* Opens endpoints of ports 0 and 1, with buffers of 'size' bytes, and connects
 * a QP of each.  Waits until the adapter has the lane, where it gets it: a
 * case that held the lane earlier would stop the handover halfway. */
bool
conf_pair_open_sized(struct conf_pair *p, const struct conf_opts *opts,
                     size_t size)
{
    *p = (struct conf_pair) { .a = conf_ep_open(0, size) };
    p->b = conf_ep_open(1, size);
    if (!p->a || !p->b || !conf_pair_more(p, p, opts)) {
        return false;
    }
    if (conf_mode->direct_ports) {
        await_direct_links(p);
    }
    if (conf_mode->streams == FAKE_TRANSPORT) {
        fake_agent_catch_up(conf_agent);
        conf_await_transports();
    }
    return true;
}

/* The same with buffers of 4 MiB. */
bool
conf_pair_open(struct conf_pair *p, const struct conf_opts *opts)
{
    return conf_pair_open_sized(p, opts, 4 << 20);
}

/* Makes a request of 'qp', in RTS, fail: it takes back a key that is none. */
static bool
fail_locally(struct conf_ep *ep, struct qp *qp)
{
    return !conf_post(qp, &(struct conf_wr) {
               .wr_id = 1, .opcode = WR_LOCAL_INV, .imm = 0x12345678 })
           && conf_expect(ep, 1, WC_MW_BIND_ERR);
}

/* Makes a QP in 'state'; NULL if that fails. */
struct qp *
conf_qp_in(struct conf_ep *ep, enum qp_type type, enum qp_state state)
{
    struct conf_opts opts = conf_default_opts();
    struct qp_attr attr = { .state = state };

    opts.type = type;
    opts.max_send_wr = opts.max_recv_wr = opts.max_sge = 1;
    struct qp *qp = conf_qp_create(ep, &opts);
    bool ok = qp != NULL;

    if (ok && state != QPS_RESET) {
        ok = !conf_qp_init(qp, &opts);
    }
    if (ok && state >= QPS_RTR && state != QPS_ERR) {
        ok = !conf_qp_rtr(qp, 0, 0x123456, &opts);
    }
    if (ok && state >= QPS_RTS && state != QPS_ERR) {
        ok = !conf_qp_rts(qp, &opts);
    }
    if (ok && state == QPS_SQE) {
        ok = fail_locally(ep, qp);
    } else if (ok && (state == QPS_SQD || state == QPS_ERR)) {
        ok = !conf_modify(qp, &attr, QP_STATE);
    }
    return ok && conf_state(qp) == state ? qp : NULL;
}

struct conf_opts
conf_patient_opts(void)
{
    struct conf_opts opts = conf_default_opts();

    opts.timeout = 0;           /* For ever: no device is to give up. */
    opts.rd_atomic = opts.dest_rd_atomic = 4;
    opts.access |= ACCESS_REMOTE_ATOMIC;
    return opts;
}

static void
start_mr(struct control_op *op, const void *args)
{
    mr_reg_async(args, op);
}

/* Registers any kind of region for 'ep'.  Returns NULL and sets errno on
 * failure. */
struct mr *
conf_mr_of(struct conf_ep *ep, const struct mr_args *args)
{
    void *mr = NULL;

    errno = control_wait(ep->device, start_mr, args, &mr);
    if (mr) {
        ep->mrs[ep->n_mrs++] = mr;
    }
    return mr;
}
