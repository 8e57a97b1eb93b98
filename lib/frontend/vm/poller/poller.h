/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_POLLER_POLLER_H
#define FRONTEND_VM_POLLER_POLLER_H 1

/* Doorbells that bypass QEMU.
 * ===========================
 *
 * Those in a page that QEMU maps to plain memory cause no exit, so a thread
 * has to look at them.  Those that signal an eventfd wake that thread, but do
 * not name their queue.  The objects that ring in either way are "watched".
 *
 *     poller.c         the thread and its rounds
 *     poller-bells.c   the pages or the eventfd that QEMU gets
 *     poller-queues.c  which QPs and SRQs have rung
 *     poller-cqs.c     when a CQ is notified
 *     pace.c           when the thread spins, pauses or sleeps
 *
 * Thread-safety: the device's thread adds and removes objects.  The poller
 * reads them and the bus under RCU, and keeps only keys from one round to the
 * next.
 *
 * Trust: the pages are the guest's.  A doorbell is only a hint where to look,
 * and a round's cost is bounded whatever the pages hold. */

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/id-table.h"
#include "frontend/vm/abi.h"
#include "frontend/vm/poller/batch.h"
#include "verbs/cork.h"
#include "verbs/device.h"
#include "wire/doorbells.h"

#define VM_N_UARS 512           /* UAR pages; page 0 is the kernel's. */
#define VM_UAR_SIZE ((size_t) VM_N_UARS * ABI_PAGE_SIZE)
#define VM_MAX_QUEUES 32768     /* QPs, CQs, SRQs and PDs, each. */

#define POLLER_N_RECENT 256

struct vm_cq;
struct vm_device;
struct vm_object;
struct wc;

/* A key is one of these plus a handle, and never 0. */
enum poller_kind {
    POLLER_QP = 0,
    POLLER_SRQ = VM_MAX_QUEUES,
    POLLER_CQ = 2 * VM_MAX_QUEUES,
};

/* A member of every object. */
struct poller_node {
    uint32_t key;               /* 0: it is not watched. */
    uint32_t n_looks_left;      /* Fruitless ones, until it leaves the poller's
                                 * 'recent'; 0: it is not there. */

    /* In the poller's 'queues', if it is a QP or an SRQ. */
    struct vm_object *_Atomic next;
    struct vm_object *_Atomic *link;    /* What points to this object. */
};

/* A member of a CQ, guarded by the lock of its core.  The counts are of
 * completions, and free-running. */
struct poller_cq {
    uint32_t n_pushed;          /* So far. */
    uint32_t n_notified;        /* 'n_pushed' at the last notification. */
    uint32_t seen_pushed;       /* 'n_pushed' at the last tick. */
    uint32_t seen_taken;        /* What the guest had taken of those. */
    uint64_t pushed_ns;         /* The last tick that found new ones. */
    uint64_t gap_ns;            /* The mean time between such ticks. */
    struct batch batch;         /* If it is the kernel's. */
    bool armed;                 /* A program was seen to arm it. */
    bool busy;                  /* In the poller's 'new_cqs' or 'busy_cqs'. */
    bool is_attended;           /* Busy, and the poller was woken for that. */
};

struct vm_poller {
    /* Immutable after poller_start(). */
    enum doorbells mode;
    uint32_t *uar;              /* The UAR pages, or NULL. */
    uint32_t n_pages;           /* The first ones, which are watched. */
    bool is_signalled;          /* The only one signals 'alarm_fd'. */
    struct device_handler handler;      /* With 'is_signalled'. */
    bool may_sleep;             /* They are those of 'waking_fds'. */
    int alarm_fd;               /* An eventfd that ends a pause or a sleep. */
    pthread_t thread;
    bool started;               /* 'thread' runs. */

    /* The device's thread writes these. */
    _Atomic bool stop;          /* 'thread' is to end. */
    struct id_table objects;    /* The watched ones, by key. */
    struct vm_object *_Atomic queues;   /* The QPs and SRQs among them. */
    _Atomic uint32_t n_queues;  /* Length of 'queues'. */
    uint32_t n_users[VM_N_UARS];        /* Watched objects of each page. */
    _Atomic uint64_t used_pages[VM_N_UARS / 64];        /* Those with any. */
    _Atomic uint32_t used_words;        /* Those of 'used_pages' with any. */

    /* Any thread writes these. */
    _Atomic uint64_t max_pause_ns;      /* While QPs are connected. */
    _Atomic bool woken;         /* The silence is over. */
    _Atomic bool asleep;        /* 'thread' waits for 'alarm_fd'. */
    _Atomic uint32_t n_answers; /* Free-running; a count may be lost. */
    _Atomic bool any_new_cqs;
    _Atomic uint64_t new_cqs[VM_MAX_QUEUES / 64];       /* Now busy. */

    /* The poller writes these. */
    _Atomic bool is_resting;    /* 'thread' does not spin... */
    _Atomic bool wants_answer;  /* ...but would after an answer. */
    _Atomic bool is_back_soon;  /* Its pause is brief. */

    /* The poller's own. */
    bool has_traffic;           /* As in struct pace_look. */
    uint32_t recent[POLLER_N_RECENT];   /* Keys of QPs that have sent. */
    uint32_t n_recent;          /* Length of 'recent'. */
    struct lane_set corked;     /* Empty between rounds. */
    uint32_t sweep_key;         /* Where the sweep goes on; 0: none runs. */
    bool sweep_due;             /* Another has to follow. */
    bool is_rung;               /* A signal has come since the last look. */
    uint32_t n_busy_cqs;
    uint16_t busy_cqs[VM_MAX_QUEUES];   /* Handles of those in use lately. */
};

/* poller.c */
void poller_init(struct vm_poller *);
int poller_start(struct vm_poller *);
int poller_take_signal(struct vm_device *);
void poller_uninit(struct vm_device *);
void poller_stop(struct vm_poller *);
[[nodiscard]] int poller_add(struct vm_object *, enum poller_kind);
void poller_remove(struct vm_object *);
bool poller_run_round(struct vm_poller *, bool serve);

/* poller-bells.c */
int poller_map(struct vm_device *, enum doorbells, int fd);
int poller_replace_pages(struct vm_device *);
void poller_unmap(struct vm_device *);

/* poller-queues.c */
bool poller_look(struct vm_object *);
bool poller_answer(struct vm_poller *, uint32_t key);
bool poller_visit_recent(struct vm_poller *, uint32_t done_key);
bool poller_sweep_all(struct vm_poller *);
bool poller_sweep(struct vm_poller *, uint32_t done_key);

/* poller-cqs.c */
bool poller_begin_pushes(struct device_handler *);
void poller_end_pushes(struct device_handler *);
void poller_note_push(struct vm_cq *, const struct wc *);
void poller_note_arm(struct vm_cq *);
void poller_serve_cqs(struct vm_poller *, bool work);
void poller_interrupt(struct vm_poller *);
void poller_leave_cqs(struct vm_poller *);
void poller_tick_cqs(struct vm_poller *, uint64_t now_ns, bool would_sleep);
void poller_take_new_cqs(struct vm_poller *);

/* A signal may have come, so the next round looks at the queues. */
static inline void
poller_hear(struct vm_poller *poller)
{
    if (poller->is_signalled) {
        poller->is_rung = poller->sweep_due = true;
    }
}

/* Returns the watched object with 'key', or NULL. */
static inline void *
poller_find(const struct vm_poller *poller, uint32_t key)
{
    return id_table_lookup(&poller->objects, key);
}

#endif /* lib/frontend/vm/poller/poller.h */
