/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_MEMORY_SHADOW_MEMORY_H
#define HCA_MEMORY_SHADOW_MEMORY_H 1

/* Domains, regions and keys on a device.  See hca/shadow.h. */

#include "hca/memory/shadow-pinner.h"
#include "hca/shadow-private.h"

/* Of a PD, in 'pd->shadows'.  The mutex guards it. */
struct shadow_pd {
    struct shadow_pd *next;
    struct shadow_link *link;
    struct hca_pd *pd;
    struct pd *owner;
    struct list node;           /* In the link's 'pds'. */
    struct shadow_atomic *atomic;       /* Or NULL. */
    struct shadow_map *spare_maps;      /* See shadow-map.h. */
};

/* What executes atomic operations for regions of a PD, see shadow-atomic.c. */
struct shadow_atomic {
    struct shadow_link *link;
    uint64_t *result;           /* In a page of its own: base/pages.h. */
    struct hca_mr *mr;          /* Of that page. */
    struct spinlock lock;       /* Guards what follows. */
    struct hca_cq *cq;
    struct hca_qp *qp;          /* Connected to itself. */
    uint32_t psn;               /* That its next request takes. */
    _Atomic bool broken;        /* To be made anew. */
};

/* Of an MR, in 'mr->shadows'.  Immutable once it is there, but for
 * 'atomic'. */
struct shadow_mr {
    struct shadow_mr *next;
    struct shadow_link *link;
    struct list node;           /* In the link's 'mrs'; the mutex's. */
    struct mr *owner;
    struct hca_mr *mr;          /* For SGEs: its addresses are pointers. */
    struct hca_mr *remote;      /* For peers; NULL: 'mr' serves them too. */
    struct shadow_map *map;     /* Of a guest's pages; else NULL. */
    uint64_t to_pointer;        /* Added to an address of 'owner'. */
    uint64_t size;              /* Bytes that it pins. */
    uint32_t lkey, rkey;
    struct shadow_atomic *atomic;       /* If it is the MR's executor. */

    /* For making the registrations. */
    struct hca_pd *pd;          /* Their domain. */
    uint8_t *base;              /* The region's first byte. */
    bool pinning;               /* 'job' has started and is not done. */
    struct shadow_pin_job job;
};

/* A peer that was told an MR's physical key. */
struct shadow_told {
    struct shadow_told *next;
    uintptr_t channel;          /* Its serial number. */
    bool unheard;               /* It has not said yet that it heard. */
};

/* Keeps the key of an MR that is gone taken, until all peers let go of it. */
struct shadow_ghost {
    struct list node;           /* In device's 'ghosts' or 'free_ghosts';
                                 * the mutex's, as what follows. */
    uint32_t key;
    struct shadow_told *told;   /* The peers that have yet to answer. */
    struct mr entry;            /* In the table of keys; its own key is 0,
                                 * which no lookup takes. */
};

/* Returns why 'mr' has no shadow: EAGAIN if it is to get one, or why it could
 * not, with SHADOW_UNFIT. */
static inline int
shadow_mr_why_not(const struct mr *mr)
{
    uint64_t error = atomic_load(&mr->shadow_error);
    return error && error >> 16 == atomic_load(&mr->pd->device->hca->epoch)
           ? SHADOW_UNFIT | (int) (error & 0xffff) : EAGAIN;
}

/* Returns whether 'mr' is of a kind that can have a shadow. */
static inline bool
shadow_mr_is_possible(const struct mr *mr)
{
    return !mr->is_window
           && (mr->kind == MR_PAGES ? mr->size != 0 : mr->n_extents == 1);
}

/* Returns the shadow of 'mr' on 'link', or NULL. */
static inline const struct shadow_mr *
shadow_mr_find(const struct mr *mr, const struct shadow_link *link)
{
    /* Acquire: pairs with the release in shadow_mr_make(). */
    const struct shadow_mr *s = atomic_load_explicit(&mr->shadows,
                                                     memory_order_acquire);
    while (s && PV_UNLIKELY(s->link != link)) {
        s = s->next;
    }
    return s;
}

static inline uint32_t
shadow_key_hash(uint32_t key)
{
    return key * 0x9e3779b1u >> 12;
}

/* Returns the entry for 'key', which is not 0, of the peer, or NULL. */
static inline struct shadow_key *
shadow_key_find(const struct shadow_keys *keys, uint32_t key)
{
    for (uint32_t i = shadow_key_hash(key);; i++) {
        struct shadow_key *e = &keys->entries[i & keys->mask];
        if (PV_LIKELY(e->key == key)) {
            return e;
        } else if (!e->key) {
            return NULL;
        }
    }
}

/* shadow-key.c */
int shadow_keys_init(struct shadow_keys *);
struct shadow_key *shadow_key_add(struct shadow_keys *, uint32_t key);
int shadow_key_ask(struct shadow_lane *, uint32_t key);
void shadow_key_await(struct shadow_qp *);
bool shadow_key_probe(struct shadow_qp *, uint64_t now_ns);
void shadow_key_repeat(struct shadow_lane *);
void shadow_key_answer_waiting(struct device *);
bool shadow_key_receive(struct device *, const struct port_msg_hca_key *);
void shadow_key_end_lane(struct shadow_lane *);

/* shadow-mr.c */
int shadow_link_get(struct device *, const char *name, unsigned int port,
                    int gid_index, struct shadow_link **);
void shadow_report_open(struct device *, const char name[PORT_MSG_NAME_SIZE],
                        int error);
void shadow_report_fallback(struct device *, int error);
void shadow_link_put(struct shadow_link *);
int shadow_pd_find(struct pd *, struct shadow_link *, struct shadow_pd **);
int shadow_pd_get(struct pd *, struct shadow_link *, struct hca_pd **);
int shadow_forget_pd(struct pd *);
int shadow_mr_make(struct mr *, struct shadow_link *, bool urgent);
void shadow_mr_end_new(const struct mr *);
void shadow_mr_unmake(struct shadow_mr *);
void shadow_deregister(struct shadow_link *, struct hca_mr *);
void shadow_report_guest_error(struct shadow_link *, int error);
void shadow_follow_bus(struct device *);
void shadow_link_gone(struct shadow_link *);
int shadow_register(struct shadow_link *, const struct sge *, unsigned int n,
                    bool urgent);
int shadow_tell(struct mr *, const struct channel *);
void shadow_untold(struct device *, uintptr_t serial, uint32_t key);
void shadow_repeat_ghosts(struct device *, const struct channel *);
void shadow_free_ghosts(struct device *);
bool shadow_may_pin_all(const struct shadow_link *, const struct bus *);
int shadow_pin_guest(struct shadow_link *, const struct bus *, uint64_t size);
int shadow_pin(struct shadow_link *, uint64_t size);
void shadow_unpin(struct shadow_link *, uint64_t size);
void shadow_pins_close(struct device *);

/* shadow-atomic.c */
int shadow_atomic_take(struct mr *, struct shadow_link *);
void shadow_atomic_mend(struct shadow_pd *);
void shadow_atomic_give_up(struct device *);
void shadow_atomic_end(struct shadow_pd *);

#endif /* lib/hca/memory/shadow-memory.h */
