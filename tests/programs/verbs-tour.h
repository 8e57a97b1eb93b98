/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_VERBS_TOUR_H
#define PROGRAMS_VERBS_TOUR_H 1

/* What the stops of the tour have in common: two ends, in one process, and
 * ways to connect them, to post and to wait.  Whatever does not go well ends
 * the program (CHECK()). */

#include <infiniband/verbs.h>
#include <stdbool.h>
#include <stdint.h>

#define SIZE 65536
#define WAIT_S 20

#define ALL_REMOTE (IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_WRITE)

/* One end: a device with what the stops need of it. */
struct end {
    struct ibv_context *context;
    struct ibv_pd *pd;
    struct ibv_cq *cq;
    struct ibv_mr *mr;          /* Of 'buffer', with the right to bind. */
    struct ibv_qp *qp;
    union ibv_gid gid;
    uint8_t *buffer;
};

extern struct end a, b;

#define CHECK(CONDITION) \
    ((CONDITION) ? (void) 0 : tour_fail(#CONDITION, __FILE__, __LINE__))
_Noreturn void tour_fail(const char *what, const char *file, int line);

void open_end(struct end *end, struct ibv_device *device);
void close_end(struct end *end);
void make_qp(struct end *end, enum ibv_qp_type type, struct ibv_srq *srq);
void to_rtr(struct end *end, const struct end *peer);
void to_rts(struct end *end);
void connect_ends(enum ibv_qp_type type);
void disconnect_ends(void);
struct ibv_wc next_wc(struct end *end, uint64_t wr_id);
void expect(struct end *end, uint64_t wr_id, enum ibv_wc_status status);
void expect_event(struct end *end, enum ibv_event_type type);
void post_recv(struct end *end, uint64_t wr_id);
void post_send(struct end *end, uint64_t wr_id, uint32_t size);
void post_write(struct end *end, uint64_t wr_id, uint32_t size,
                uint64_t addr, uint32_t rkey);
void set_state(struct end *end, enum ibv_qp_state state);

struct tour_stop {
    const char *name;           /* NULL: the last. */
    void (*make)(void);
};

extern const struct tour_stop more_stops[];

#endif /* tests/programs/verbs-tour.h */
