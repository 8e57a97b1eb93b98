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
#include <stdatomic.h>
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

/* This thread's slot, or NULL, and a copy of its contents. */
extern thread_local struct hazard_thread {
    const void *announced;
    const void *_Atomic *slot;
} hazard_thread __attribute__((tls_model("initial-exec")));

/* As hazard_announce(), without a call.  Returns false, and does nothing, if
 * the thread has no slot yet. */
static inline bool
hazard_try_announce(const void *handle)
{
    if (__builtin_expect(hazard_thread.announced != handle, 0)) {
        if (!hazard_thread.slot) {
            return false;
        }
        hazard_thread.announced = handle;
        /* Release: pairs with the load in is_announced(); the thread is done
         * with its last object.  fence_threads() orders the reads that
         * follow. */
        atomic_store_explicit(hazard_thread.slot, handle,
                              memory_order_release);
        atomic_signal_fence(memory_order_seq_cst);
    }
    return true;
}

#endif /* lib/base/hazard.h */
