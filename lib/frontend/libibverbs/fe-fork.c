/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Contexts and protection domains in a child of fork().
 *
 * librdmacm keeps one context and one PD per device for the life of a process,
 * so a child cannot avoid those of its parent.  Both therefore stay usable: at
 * its first use the context gets a session of the child's own, and a PD gets a
 * counterpart in that session.  A child that only calls exec() pays for no
 * session.
 *
 * Every other object stays the parent's.  It still points to the parent's
 * "struct device", which the child never frees and device_usable() reports as
 * unusable. */

#include "frontend.h"

#include <fcntl.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/complain.h"

/* A daemon closes all descriptors and uses their numbers again, and eventfds
 * have no inode that tells them apart.  So from fork() to the first use of a
 * context, its 'async_fd' carries this F_SETSIG signal as a mark.  No signal
 * is sent, because the descriptor has neither an owner nor O_ASYNC. */
#define ASYNC_FD_MARK SIGSTKFLT

/* The operations of a context in a child.  Only these ask whose the object is,
 * so that a process that opened its own context does not pay for it. */

static const struct ibv_context_ops *queue_ops;

static int
child_poll(struct ibv_cq *cq, int n, struct ibv_wc *wc)
{
    return fe_cq_is_inherited(cq) ? -EIO : queue_ops->poll_cq(cq, n, wc);
}

static int
child_arm(struct ibv_cq *cq, int solicited_only)
{
    return fe_cq_is_inherited(cq) ? EIO
           : queue_ops->req_notify_cq(cq, solicited_only);
}

static int
child_post_send(struct ibv_qp *qp, struct ibv_send_wr *wr,
                struct ibv_send_wr **badp)
{
    if (!device_usable(fe_qp(qp)->device)) {
        *badp = wr;
        return EIO;
    }
    return queue_ops->post_send(qp, wr, badp);
}

static int
child_post_recv(struct ibv_qp *qp, struct ibv_recv_wr *wr,
                struct ibv_recv_wr **badp)
{
    if (!device_usable(fe_qp(qp)->device)) {
        *badp = wr;
        return EIO;
    }
    return queue_ops->post_recv(qp, wr, badp);
}

static int
child_post_srq_recv(struct ibv_srq *srq, struct ibv_recv_wr *wr,
                    struct ibv_recv_wr **badp)
{
    if (!device_usable(fe_srq(srq)->device)) {
        *badp = wr;
        return EIO;
    }
    return queue_ops->post_srq_recv(srq, wr, badp);
}

/* Is the number in the 'async_fd' of 'fc' still that descriptor? */
static bool
has_async_fd(const struct fe_context *fc)
{
    return !fc->async_is_stale
           || fcntl(fc->async.fd, F_GETSIG) == ASYNC_FD_MARK;
}

/* Puts a marked eventfd of this process in the place of 'fd', so that a child
 * neither sees nor takes the events of its parent. */
static void
replace_async_fd(int fd)
{
    int nonblock = fcntl(fd, F_GETFL) & O_NONBLOCK ? EFD_NONBLOCK : 0;
    int new_fd = eventfd(0, EFD_CLOEXEC | nonblock);

    if (new_fd >= 0) {
        fcntl(new_fd, F_SETSIG, ASYNC_FD_MARK);
        dup3(new_fd, fd, O_CLOEXEC);
        close(new_fd);
    }
}

/* The core's call in a new child, for the context 'fc_'.  The child has one
 * thread, and the threads that held the context's locks are gone. */
void
fe_context_forked(void *fc_)
{
    struct fe_context *fc = fc_;
    struct ibv_context_ops *ops = &fc->verbs.context.ops;

    queue_ops = fe_get_queue_ops();
    ops->poll_cq = child_poll;
    ops->req_notify_cq = child_arm;
    ops->post_send = child_post_send;
    ops->post_recv = child_post_recv;
    ops->post_srq_recv = child_post_srq_recv;

    pthread_mutex_init(&fc->adopt_lock, NULL);
    pthread_mutex_init(&fc->objects_lock, NULL);
    pthread_mutex_init(&fc->verbs.context.mutex, NULL);
    if (has_async_fd(fc)) {
        replace_async_fd(fc->async.fd);
    }
    fc->async_is_stale = true;
    atomic_store(&fc->inherited, true);
}

/* Gives 'fc' an empty queue of asynchronous events.  'async_fd' keeps its
 * number unless the program has closed it.  Returns 0 or an errno value. */
static int
renew_async(struct fe_context *fc)
{
    int fd = has_async_fd(fc) ? fc->async.fd : -1;

    if (fd < 0) {
        fd = eventfd(0, EFD_CLOEXEC);
    }
    if (fd < 0) {
        int error = errno;

        complain_resource(fc->verbs.context.device->name, "open the device",
                          error);
        return error;
    }
    fcntl(fd, F_SETSIG, 0);
    evqueue_init_fd(&fc->async, fd);
    fe_async_source_init(&fc->port, NULL, NULL);
    fc->verbs.context.async_fd = fd;
    fc->async_is_stale = false;
    return 0;
}

/* As fe_context_adopt(), with 'adopt_lock' held. */
static int
adopt_context(struct fe_context *fc)
{
    struct fe_device *device = FE_CONTAINER(fc->verbs.context.device,
                                            struct fe_device, ibv);
    struct device *parents = fc->core;

    if (!fe_context_is_inherited(fc)) {
        return 0;
    }

    int error = fc->async_is_stale ? renew_async(fc) : 0;
    if (!error) {
        error = fe_session_open(device, fc);
    }
    if (error) {
        fc->core = parents;
        return error;
    }
    device_close(parents);
    for (int i = 0; i < FE_N_KINDS; i++) {
        list_init(&fc->objects[i]);
        fc->n_objects[i] = 0;
    }
    /* Release: pairs with the acquire in fe_context_is_inherited(). */
    atomic_store_explicit(&fc->inherited, false, memory_order_release);
    return 0;
}

/* Gives 'pd' a counterpart in the session of 'fc', unless it has one.  Objects
 * of the parent process no longer count as its users.  Returns 0 or an errno
 * value.  'adopt_lock' is held. */
static int
adopt_pd(struct fe_context *fc, struct fe_pd *pd)
{
    struct fe_pd *base = pd->parent ? pd->parent : pd;

    if (fe_pd_is_inherited(base)) {
        struct pd *core;
        int error = pd_alloc(fc->core, base, &core);

        if (error) {
            return error;
        }
        fe_context_add(&fc->verbs.context, FE_PD, &base->context_node);
        atomic_store(&base->n_users, 0);
        base->core = core;
    }
    if (fe_pd_is_inherited(pd)) {
        fe_pd_ref(base);
        atomic_store(&pd->n_users, 0);
        pd->core = base->core;
    }
    return 0;
}

/* Adopts 'fc' and, unless it is NULL, its 'pd'. */
static int
adopt(struct fe_context *fc, struct fe_pd *pd)
{
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&fc->adopt_lock);
    int error = adopt_context(fc);
    if (!error && pd) {
        error = adopt_pd(fc, pd);
    }
    pthread_mutex_unlock(&fc->adopt_lock);
    pthread_setcancelstate(cancel_state, NULL);
    return error;
}

/* Makes the 'core' of 'context' a session of this process; call it before
 * reading that member.  Returns 0, or what ibv_open_device() would fail
 * with. */
int
fe_context_adopt(struct ibv_context *context)
{
    struct fe_context *fc = fe_context(context);

    return fe_context_is_inherited(fc) ? adopt(fc, NULL) : 0;
}

/* The same for 'pd' and its context; call it before making an object in
 * 'pd'. */
int
fe_pd_adopt(struct ibv_pd *pd)
{
    return fe_pd_is_inherited(fe_pd(pd))
           ? adopt(fe_context(pd->context), fe_pd(pd)) : 0;
}

/* Releases what 'fc', which was never adopted, holds in this process. */
void
fe_context_disown(struct fe_context *fc)
{
    device_close(fc->core);
    if (has_async_fd(fc)) {
        close(fc->async.fd);
    }
}

/* Says that a new object of 'context' cannot use 'what' of the parent process.
 * Returns the errno value for that. */
int
fe_refuse_inherited(const struct ibv_context *context, const char *what)
{
    complain(context->device->name, "the %s was created before fork() and "
             "belongs to the parent process; create it in the child", what);
    return EIO;
}
