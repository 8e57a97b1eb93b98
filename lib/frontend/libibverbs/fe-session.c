/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The session that rdma_cm shares with a context.
 *
 * A port limits its sessions, and every rdma_cm program also has a context,
 * which librdmacm opens.  So each device has one shared session, with room
 * for one context and for rdma_cm: the first of the two opens it, and it ends
 * when neither uses it.  Any further context has a session of its own. */

#include "frontend.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/complain.h"
#include "base/selinux.h"
#include "frontend/testing/checks.h"

struct fe_session {
    struct device *core;        /* Immutable once the session is open. */

    /* The users.  Changed with 'sessions_lock' held. */
    pthread_mutex_t context_lock;       /* Held while an event is delivered. */
    struct fe_context *context;         /* Or NULL; also by 'context_lock'. */
    const struct device_ops *_Atomic cm_ops;    /* NULL: no rdma_cm yet. */
    void *cm_aux;                       /* Set before 'cm_ops'. */
};

/* Guards the 'session' of every device.  Taken before a device's mutex. */
static pthread_mutex_t sessions_lock = PTHREAD_MUTEX_INITIALIZER;

/* The thread that holds the lock does not exist in a child. */
static void
reset_lock(void)
{
    sessions_lock = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
}

__attribute__((constructor))
static void
register_fork_handler(void)
{
    pthread_atfork(NULL, NULL, reset_lock);
}

/* Takes the lock, and returns the cancellation state for unlock(). */
static int
lock(void)
{
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&sessions_lock);
    return cancel_state;
}

static void
unlock(int cancel_state)
{
    pthread_mutex_unlock(&sessions_lock);
    pthread_setcancelstate(cancel_state, NULL);
}

static void
pass_event(void *session_, enum device_event event, void *object)
{
    struct fe_session *session = session_;

    pthread_mutex_lock(&session->context_lock);
    if (session->context) {
        fe_async_ops.event(session->context, event, object);
    }
    pthread_mutex_unlock(&session->context_lock);
}

static void
pass_forked(void *session_)
{
    struct fe_session *session = session_;

    if (session->context) {
        fe_async_ops.forked(session->context);
    }
}

static void
pass_cm(void *session_, const struct port_msg_cm *msg)
{
    struct fe_session *session = session_;
    const struct device_ops *ops = atomic_load(&session->cm_ops);

    if (ops) {
        ops->cm(session->cm_aux, msg);
    }
}

static bool
pass_cm_again(void *session_, bool new_agent)
{
    struct fe_session *session = session_;
    const struct device_ops *ops = atomic_load(&session->cm_ops);

    return ops && ops->cm_again(session->cm_aux, new_agent);
}

static void
pass_cm_removed(void *session_)
{
    struct fe_session *session = session_;
    const struct device_ops *ops = atomic_load(&session->cm_ops);

    if (ops) {
        ops->cm_removed(session->cm_aux);
    }
}

static void
set_context(struct fe_session *session, struct fe_context *context)
{
    pthread_mutex_lock(&session->context_lock);
    session->context = context;
    pthread_mutex_unlock(&session->context_lock);
}

static void
explain_denial(const char *dir)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/sock", dir);
    complain(dir, "%s: %s", strerror(EACCES),
             selinux_has_denied(path) ? SELINUX_DENIAL
             : "this user may not open the port's socket; name the user or "
               "its group in options:socket-owner of the Interface");
}

/* Says why device_open() failed with 'error' for 'device'.  Returns the errno
 * value for the program. */
static int
explain(const struct fe_device *device, int error)
{
    const char *dir = device->dir;

    switch (error) {
    case EUSERS:
        complain(dir, "the port has as many programs as it may have: end "
                 "one, or raise options:max-sessions of its Interface");
        return EAGAIN;          /* As at the limit of an rdma cgroup. */

    case EPROTONOSUPPORT:
        complain(dir, "the agent and this library are of releases that are "
                 "too far apart: upgrade the older one");
        return error;

    case EACCES:
        explain_denial(dir);
        return error;

    case ECHILD:
        complain(dir, "no thread can be started after unshare(CLONE_NEWPID); "
                 "open the device before that, or in the child");
        return EINVAL;

    case ENOBUFS:
        complain(dir, "the agent is out of file descriptors or memory; raise "
                 "the RLIMIT_NOFILE of ovs-pvrdmad (LimitNOFILE=)");
        return ENOMEM;

    case EMFILE:
    case ENFILE:
    case ENOMEM:
    case EAGAIN:
        complain_resource(dir, "open the device", error);
        return error;

    default:
        complain(dir, "%s (\"ovs-appctl -t ovs-pvrdmad pvrdma/show\" tells "
                 "whether the port is served)", strerror(error));
        return error;
    }
}

/* Returns the shared session of 'device', or NULL if it has none or only that
 * of the parent process.  The lock is held. */
static struct fe_session *
find(const struct fe_device *device)
{
    struct fe_session *session = device->session;

    return session && device_usable(session->core) ? session : NULL;
}

/* Opens the shared session of 'device', with 'context' or NULL as its user.
 * Returns 0 or device_open()'s error.  The lock is held. */
static int
create(struct fe_device *device, struct fe_context *context)
{
    static const struct device_ops ops = {
        .event = pass_event,
        .cm = pass_cm,
        .cm_again = pass_cm_again,
        .cm_removed = pass_cm_removed,
        .forked = pass_forked,
    };
    struct fe_session *session = calloc(1, sizeof *session);

    if (!session) {
        return ENOMEM;
    }
    pthread_mutex_init(&session->context_lock, NULL);
    session->context = context;

    int error = device_open(device->dir, &ops, session, &session->core);
    if (error) {
        pthread_mutex_destroy(&session->context_lock);
        free(session);
        return error;
    }
    device->session = session;
    return 0;
}

/* Gives 'context' a session on 'device', in its 'core'.  Events may arrive
 * before this returns.  Returns 0, or the errno value for the program after a
 * line on stderr. */
int
fe_session_open(struct fe_device *device, struct fe_context *context)
{
    int cancel_state = lock();
    struct fe_session *session = find(device);
    int error = 0;

    if (session && session->context) {
        error = device_open(device->dir, &fe_async_ops, context,
                            &context->core);
    } else if (session) {
        context->core = session->core;
        set_context(session, context);
    } else {
        error = create(device, context);
        context->core = error ? NULL : device->session->core;
    }
    if (!error) {
        checks_open(context->core);
    }
    unlock(cancel_state);
    return error ? explain(device, error) : 0;
}

/* Ends the use that 'context', whose objects are gone, makes of its session on
 * 'device'.  It gets no event afterwards. */
void
fe_session_close(struct fe_device *device, struct fe_context *context)
{
    int cancel_state = lock();
    struct fe_session *session = find(device);

    if (!session || session->context != context) {
        device_close(context->core);
    } else if (atomic_load(&session->cm_ops)) {
        set_context(session, NULL);
    } else {
        device->session = NULL;
        device_close(session->core);
        pthread_mutex_destroy(&session->context_lock);
        free(session);
    }
    unlock(cancel_state);
}

/* Lets rdma_cm use the shared session of 'device' for the rest of the process,
 * and stores it in '*corep'.  Of 'ops', the 'cm' members are called, with
 * 'aux'.  Returns as fe_session_open(). */
int
fe_session_open_cm(struct fe_device *device, const struct device_ops *ops,
                   void *aux, struct device **corep)
{
    int cancel_state = lock();
    int error = find(device) ? 0 : create(device, NULL);

    if (!error) {
        struct fe_session *session = device->session;

        if (!atomic_load(&session->cm_ops)) {
            session->cm_aux = aux;
            atomic_store(&session->cm_ops, ops);
        }
        *corep = session->core;
    }
    unlock(cancel_state);
    return error ? explain(device, error) : 0;
}

/* Stores the attributes of 'device' in '*attr' and returns true, if its shared
 * session is open. */
bool
fe_session_get_attr(struct fe_device *device, struct device_attr *attr)
{
    int cancel_state = lock();
    struct fe_session *session = find(device);

    if (session) {
        device_get_attr(session->core, attr);
    }
    unlock(cancel_state);
    return session != NULL;
}
