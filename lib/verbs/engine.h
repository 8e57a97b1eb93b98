/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef VERBS_ENGINE_H
#define VERBS_ENGINE_H 1

/* The engine contract.
 * ====================
 *
 * The core keeps what applications see: queues, states, completions and keys.
 * An engine executes work requests: rc/ and ud/ in software, hca/ on an RDMA
 * device.  The core reaches an engine only through the tables below, and no
 * engine calls another.
 *
 * Place: endpoint/ lists the engines in 'device->engines'.  Every engine
 * receives the device and object operations, in the order of that list, and
 * may leave any of them NULL.  endpoint/ hands the agent's messages to the
 * engines' handlers through struct attach_ops. */

#include <stddef.h>
#include <stdint.h>

struct chan_reth;
struct channel;
struct cq_poller;
struct cursor;
struct device;
struct lane;
struct mr;
struct offload_ah;
struct pd;
struct qp;
struct srq;
struct swqe;
struct transport_iov;
struct wc;
struct wr_address;

/* Operations on a device and its lanes. */
struct engine_device_ops {
    /* The device is opened, or freed.  No other thread uses it. */
    int (*init)(struct device *);
    void (*uninit)(struct device *);

    /* With the mutex held. */
    void (*run)(struct device *);       /* Does deferred work. */
    void (*quiesce)(struct device *);   /* Waits for users of regions that
                                         * hold no lane. */
    void (*lane_added)(struct device *, struct lane *, const struct channel *);

    /* With the lane held, or before other threads can find it. */
    void (*lane_init)(struct lane *);
    void (*lane_quiesce)(struct lane *);        /* Drops cached keys. */
    void (*lane_died)(struct lane *);           /* It lost its transport. */
};

/* Operations on objects, for an engine that keeps state beside them.  No lock
 * is held unless a comment says so. */
struct engine_object_ops {
    int (*pd_destroy)(struct pd *);

    /* A new region has no key yet, has its key, is about to be returned to the
     * application.  The first may choose the key. */
    int (*mr_create)(struct mr *);
    void (*mr_listed)(struct mr *);
    void (*mr_await)(struct mr *);

    /* Takes a region that peers were told of out of the table of keys, and
     * stores whether lanes may have found it.  Returns 0 or EBUSY. */
    int (*mr_unlist)(struct mr *, bool *usedp);
    void (*mr_destroy)(struct mr *);

    /* A fast region was bound, or invalidated.  Its lock and a lane are held.
     * When the second returns, the engine lets no peer in. */
    void (*mr_bound)(struct mr *);
    void (*mr_invalidated)(struct mr *);

    /* The region is about to get an 'executor'.  The mutex is held. */
    void (*mr_offloading)(struct mr *);

    /* Executes an atomic operation (enum wr_opcode) on a region that has an
     * 'executor'.  A lane is held.  Returns 0 or a positive errno. */
    int (*mr_atomic)(const struct mr *, uint32_t opcode, uint64_t addr,
                     uint64_t compare_add, uint64_t swap, uint64_t *resultp);

    void (*srq_posted)(struct srq *);   /* It was empty when needed. */
    void (*srq_destroy)(struct srq *);

    /* 'qp_create' may choose the QP's number if '*qpnp' is 0. */
    int (*qp_create)(struct qp *, uint32_t *qpnp);
    void (*qp_destroy)(struct qp *);

    /* With the mutex held. */
    void (*qp_stopping)(struct qp *);   /* ERR, RESET or its end may follow. */
    int (*qp_modified)(struct qp *, uint8_t from, uint8_t to, uint32_t mask);
    int (*qp_has_path)(const struct qp *);      /* After RTR: 0, the refusal's
                                                 * errno, or EAGAIN to wait. */
    void (*qp_unbinding)(struct qp *);  /* It is about to leave its path. */
    void (*qp_unbound)(struct qp *, bool destroyed);
    void (*qp_recover)(struct qp *);    /* Follows 'resume' without a lane. */
    int (*ah_create)(struct qp *, const struct wr_address *, uint8_t gid_index,
                     struct offload_ah **);

    void (*ah_release)(struct offload_ah *);    /* Any lock; takes NULL. */
};

/* Operations on one QP.  The QP's owner, 'qp->engine', is the engine of its
 * type.  Its executor, qp_executor(), is the owner too, except while the QP is
 * QP_OFFLOADED.  The QP's lane is held unless a comment says otherwise. */
struct engine_qp_ops {
    size_t size;                /* Of the owner's struct, which begins with
                                 * struct qp. */

    /* The owner's.  No lock is held for the first two, which take a QP that
     * has no number, and only the mutex for the next two. */
    int (*create)(struct qp *);
    void (*destroy)(struct qp *);
    int (*enter)(struct qp *);          /* Its number is in the table now. */
    void (*leave)(struct qp *);         /* Its number left the table. */
    int (*check_send)(const struct qp *, struct swqe *);    /* sq_commit(). */
    void (*forget_sends)(struct qp *);  /* No request is in flight any more. */
    void (*flush_receives)(struct qp *, struct cq_poller *);

    /* The owner's.  Sends what was posted, and ends as qp_release(). */
    int (*post)(struct qp *, uint32_t n_under_way);

    /* The owner's, for connected QPs. */
    void (*enter_lane)(struct qp *);
    void (*leave_lane)(struct qp *, struct lane *);
    void (*peer_died)(struct qp *, struct cq_poller *);

    /* The owner's, for UD QPs.  An offload calls them with its own lane held,
     * not the QP's.  'data' begins with the GRH.  'resume' says that 'lane'
     * has room again or, with NULL, that the offload failed the QP. */
    void (*receive_datagram)(struct qp *, const uint8_t *data,
                             const struct wc *, struct cq_poller *);
    void (*resume)(struct qp *, struct lane *lane);

    /* The executor's.  If 'take_receives' returns false, the core releases the
     * lane and calls the offload's 'control'. */
    void (*run)(struct qp *, struct cq_poller *);       /* The send queue. */
    bool (*take_receives)(struct qp *);

    /* An offload's, before the error state.  When it returns, executed
     * requests have completed and all others are in the queues. */
    void (*seal)(struct qp *, struct cq_poller *);

    /* First an offload's, then the owner's.  'qp->attr' has the new values.
     * With 'keep', the next path repeats the requests in flight. */
    void (*modify)(struct qp *, uint8_t from, uint8_t to, uint32_t mask);
    void (*leave_path)(struct qp *, bool keep);
};

/* A lane with an offload has no transport: an engine hands the requests of its
 * QPs to a device that has its own requester and responder.  The lane is held
 * unless a comment says otherwise, so no operation may wait for long. */
struct offload_ops {
    const struct engine_qp_ops *qp;     /* Executes the lane's QPs. */

    /* Takes the receives that 'take_receives' could not.  No lock is held. */
    void (*control)(struct qp *);

    /* Sends a UD QP's request, whose payload is at 'iov', or NULL for a bad
     * key.  Returns 0; EAGAIN if there is no room until the owner's 'resume';
     * ENETUNREACH if it is lost; EACCES for the bad key. */
    int (*send_datagram)(struct qp *, const struct lane *, const struct swqe *,
                         uint32_t qkey, struct offload_ah *,
                         const struct transport_iov *iov, size_t n_iov);

    /* Has the device not yet sent all that 'send_datagram' took of a QP? */
    bool (*has_datagrams)(const struct qp *, const struct lane *);

    /* The state of a QP on the lane is about to be set. */
    void (*state_changes)(struct qp *);

    /* Stores the PSN that a QP expects next.  Returns 0 or an errno. */
    int (*get_rq_psn)(const struct qp *, uint32_t *psnp);

    /* Takes completions.  Returns how many there were. */
    unsigned int (*progress)(struct lane *, struct cq_poller *);

    /* Nobody polls 'lane' (or, 'polled', somebody does).  Returns how long we
     * may sleep, in milliseconds; INT_MAX for as long as we like. */
    int (*prepare_sleep)(struct lane *, bool polled);

    /* The peer is gone, or must not be talked to any more.  After it the lane
     * has no offload. */
    void (*die)(struct lane *);
};

enum bypass_result {
    BYPASS_NO,                  /* The request has to take the transport. */
    BYPASS_LATER,               /* It could be executed. */
    BYPASS_ANY_TIME,            /* Also before earlier SENDs have arrived. */
    BYPASS_PART,                /* sq_bypassed() has grown. */
    BYPASS_DONE,                /* It is executed. */
    BYPASS_LOST,                /* It may or may not have had its effect. */
};

/* The fewest bytes of a SEND's segment that go by reference. */
#define BYPASS_MIN_REFERENCE 16384

typedef int bypass_post_func(struct qp *, uint32_t n_under_way);

/* A lane with a bypass also reaches some of the peer's memory without its
 * transport.  The lane is held. */
struct bypass {
    /* As an RC engine's 'post', which is the last argument, and to which it
     * leaves all but a lone short WRITE or READ to a region that it knows. */
    int (*post)(struct qp *, uint32_t n_under_way, struct bypass *,
                bypass_post_func *);

    /* Executes a step of the RC request at 'sent', a WRITE, READ or atomic
     * operation with a length; or without 'may_start' only checks it. */
    enum bypass_result (*execute)(struct bypass *, struct qp *,
                                  const struct swqe *, bool may_start);

    /* Returns whether the QP's peer can fetch this range of a local region. */
    bool (*can_refer)(struct bypass *, const struct qp *,
                      const struct chan_reth *);

    /* Copies a range that the peer has named to a cursor.  Returns 0, EACCES
     * for a fault of the cursor, or ESTALE if the peer has to send it. */
    int (*fetch)(struct bypass *, const struct qp *, const struct chan_reth *,
                 struct cursor *);

    /* A QP enters or leaves the lane, or has a new state or new rights. */
    void (*update)(struct lane *, const struct qp *, bool is_on_lane);
};

struct engine {
    struct engine_device_ops device;
    struct engine_object_ops objects;
    uint32_t qp_types;          /* 1 << enum qp_type of the QPs it owns. */
    const struct engine_qp_ops *qp;     /* For those QPs. */
};

/* Calls operation OP, such as device.run, of each engine that has it. */
#define ENGINES_CALL(DEVICE, OP, ...)                                       \
    for (const struct engine *const *e_ = (DEVICE)->engines; *e_; e_++) {   \
        if ((*e_)->OP) {                                                    \
            (*e_)->OP(__VA_ARGS__);                                         \
        }                                                                   \
    }

/* The same for an operation that returns 0 or a positive errno.  Stops when
 * the variable ERROR, which receives the results, is nonzero. */
#define ENGINES_TRY(ERROR, DEVICE, OP, ...)                                 \
    for (const struct engine *const *e_ = (DEVICE)->engines;                \
         *e_ && !(ERROR); e_++) {                                           \
        (ERROR) = (*e_)->OP ? (*e_)->OP(__VA_ARGS__) : 0;                   \
    }

#endif /* lib/verbs/engine.h */
