/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_HAZARD_H
#define BASE_HAZARD_H 1

/* Hazard pointers: the grace period of objects that an application destroys.
 * ==========================================================================
 *
 * One thread may destroy a QP or SRQ while another is inside a call on it.  A
 * call therefore announces its object's handle in the thread's hazard slot
 * before it reads the object.  The destroyer retires the object's memory under
 * that handle, and the memory is freed only when no slot holds the handle.
 *
 * A slot keeps its handle until the thread announces another or ends.  A call
 * thus costs one comparison, and an idle thread retains one object at most.
 *
 * The application, not the library, holds the handles, so a call cannot check
 * that its announcement came in time.  A call that announces only after the
 * destroyer has returned is an error of the application.  The most recently
 * retired objects stay readable, so that such a call usually fails cleanly.
 *
 * Place: the front end announces, and device_free_late() retires.
 *
 * Thread-safety: all functions but hazard_list_init() and hazard_list_uninit()
 * are thread-safe.  After fork() the slots of the parent's other threads stay
 * taken in the child.
 *
 * Example:
 *
 *     hazard_announce(qp);             close_for_new_calls(qp);
 *     use(qp);                         hazard_retire(&list, qp, qp);
 */

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>

#include "base/list.h"

/* Memory that waits to be freed. */
struct hazard_list {
    pthread_mutex_t mutex;
    struct list retired;        /* The oldest first.  Guarded by 'mutex'. */
    size_t n_new;               /* Retired since the last scan.  Guarded by
                                 * 'mutex'. */
};

void hazard_list_init(struct hazard_list *);
void hazard_list_uninit(struct hazard_list *);
void hazard_retire(struct hazard_list *, void *memory, const void *handle);

void hazard_announce(const void *handle);

/* A copy of this thread's slot. */
extern _Thread_local const void *hazard_announced
    __attribute__((tls_model("initial-exec")));

/* Returns true if the caller can skip hazard_announce() for 'handle'. */
static inline bool
hazard_is_announced(const void *handle)
{
    return hazard_announced == handle;
}

#endif /* lib/base/hazard.h */
