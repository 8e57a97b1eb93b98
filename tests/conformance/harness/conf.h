/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_CONF_H
#define CONFORMANCE_CONF_H 1

/* What the conformance cases are written with.
 * ============================================
 *
 * An endpoint (struct conf_ep) is a device with a PD, a CQ and a registered
 * buffer; a pair is two of them with a connected QP each.  Everything opened
 * is noted and closed after the case, so REQUIRE and SKIP_IF may leave it at
 * any line.
 *
 * Waiting polls all endpoints of the process, so one thread can play both
 * sides; completions are kept per endpoint until asked for.
 *
 *     static void
 *     test_send_reaches_receive(void)
 *     {
 *         struct conf_pair p;
 *         REQUIRE(conf_pair_open(&p, NULL));
 *         conf_recv(p.qb, 1, p.b->buf, 64);
 *         conf_send(p.qa, 2, p.a->buf, 64);
 *         REQUIRE(conf_expect(p.b, 1, WC_SUCCESS));
 *     } */

#include <CUnit/CUnit.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/types.h>

#include "base/clock.h"
#include "progress/cq-poll.h"
#include "support/dummy.h"
#include "support/fake-agent/fake-agent.h"
#include "support/skip.h"
#include "verbs/cq.h"
#include "verbs/device.h"
#include "verbs/mr.h"
#include "verbs/mw.h"
#include "verbs/qp.h"
#include "verbs/tap.h"
#include "wire/doorbells.h"

/* Checks; on failure notes it and leaves the case. */
#define REQUIRE(CONDITION)                                              \
    do {                                                                \
        const bool ok_ = (CONDITION);                                   \
        CU_assertImplementation(ok_, __LINE__, #CONDITION, __FILE__,    \
                                "", CU_FALSE);                          \
        if (!ok_) {                                                     \
            return;                                                     \
        }                                                               \
    } while (0)

/* Skips a case that needs the fake HCA's faults or limits if a real device is
 * under test. */
#define SKIP_ON_REAL_HCA() SKIP_IF(getenv("PVRDMA_TEST_HCA"), "a real device")

/* Which transport the cases run over. */
struct conf_mode {
    const char *name;
    bool dummy;
    uint32_t drop_per_mille;
    uint32_t delay_polls;
    uint32_t trickle;
    enum fake_streams streams;
    bool vm;                    /* Each endpoint is a VM, see conf-vm.h. */
    bool reloads;               /* Their devices are replaced at random. */
    enum doorbells doorbells;   /* Of the VMs; 0 means trapped. */
    bool signals;               /* Their QEMU offers ioeventfds. */
    unsigned int direct_ports;  /* As fake_agent_set_direct() takes them... */
    unsigned int ring_owners;   /* ...and these. */
    bool wraps;                 /* Counts start just below 2^32. */
    uint8_t path_mtu;           /* As enum ibv_mtu; 0 means 4096 bytes. */
    struct fake_router_faults faults;   /* With FAKE_ROCE. */
};

/* Where a case makes sense. */
enum conf_where {
    ON_ALL,                     /* Every transport. */
    NOT_LOSSY,                  /* Not where messages get lost: an error's
                                 * NAK may be, too. */
    ON_MEMCPY,                  /* Does not depend on the transport. */
    ON_STREAM,                  /* Streams. */
    ON_SOCKETS,                 /* Those that no adapter takes over. */
    ON_TRANSPORT,               /* Those that an adapter takes over. */
    ON_TCP,                     /* TCP streams. */
    ON_DUMMY,                   /* The dummy without faults of its own. */
    IN_PROCESSES,               /* As NOT_LOSSY; forks. */
    IN_PROCESSES_ONCE,          /* As ON_MEMCPY; forks. */
    ON_VM,                      /* Between VMs over shared memory only. */
    ON_ANY_VM,                  /* Between VMs only, on any path. */
    ON_WATCHED_VM,              /* The same, if doorbells are not trapped... */
    ON_MAPPED_VM,               /* ...and do not signal. */
    ON_RELOADED_VM,             /* The same, if devices are replaced. */
    ON_HCA,                     /* By an HCA only. */
    ON_VM_HCA,                  /* Between VMs by an HCA only. */
    ON_DIRECT,                  /* In a direct group only. */
    ON_VM_DIRECT,               /* Between VMs of a direct group only. */
    NOWHERE,                    /* Not in this build. */

    NOT_HCA = 1 << 5,           /* With one of the others: not by an HCA. */
    NOT_DIRECT = 1 << 6,        /* Likewise: it needs WRITEs in the ring. */
    NOT_MAPPED = 1 << 7,        /* Likewise: doorbells must act at once. */
    NOT_RELOADED = 1 << 8,      /* Likewise: it ends the agent, or needs the
                                 * same counters, objects or channel. */
    NOT_ROCE = 1 << 9,          /* Likewise: it needs a peer that is a port,
                                 * of which the agent or the lane tells. */
};

struct conf_case {
    const char *name;
    void (*run)(void);
    enum conf_where where;
    const char *not_vm;         /* Why a VM cannot run it, or NULL. */
    const char *not_polled;     /* The same for polled doorbells. */
};

#define CASE(FUNCTION, WHERE) { #FUNCTION, FUNCTION, WHERE, NULL, NULL }
#define CASE_NOT_VM(FUNCTION, WHERE, WHY) \
    { #FUNCTION, FUNCTION, WHERE, WHY, NULL }
#define CASE_NOT_POLLED(FUNCTION, WHERE, WHY) \
    { #FUNCTION, FUNCTION, WHERE, NULL, WHY }

/* Reasons that several cases have. */
#define VM_NO_INLINE "the device has no inline data"
#define VM_NO_UC "the device has no UC"
#define VM_NO_WINDOWS "the device has no memory windows"
#define VM_NO_RESIZE "the driver has no command that resizes a queue"
#define VM_CALLS_CORE "it calls the core itself, which a guest cannot do"
#define VM_HOLDS_LANE "it holds a lane, which the device needs"
#define VM_ALWAYS_ARMED "a program's CQ counts as always armed"

/* Arrays of cases, ended by an empty one. */
extern const struct conf_case data_cases[], order_cases[], rnr_cases[],
    access_cases[], state_cases[], cq_cases[], peer_cases[], agent_cases[],
    thread_cases[], loop_cases[], fault_cases[], hostile_cases[],
    manners_cases[],
    control_cases[], pages_cases[], partial_cases[], rd_cases[], srq_cases[],
    lane_cases[], move_cases[], move_trouble_cases[], uc_cases[];
extern const struct conf_case stream_cases[], sleep_cases[], idle_cases[];
extern const struct conf_case stop_cases[], refused_call_cases[];
extern const struct conf_case path_cases[], path_hca_cases[],
    path_back_cases[];
extern const struct conf_case binding_cases[], bulk_cases[];
extern const struct conf_case bus_cases[];
extern const struct conf_case direct_cases[];
extern const struct conf_case mw_cases[];
extern const struct conf_case mw_rebind_cases[];
extern const struct conf_case transition_cases[];
extern const struct conf_case sqd_cases[];
extern const struct conf_case event_cases[];
extern const struct conf_case rule_cases[];
extern const struct conf_case ud_cases[], ud_error_cases[], mcast_cases[];
extern const struct conf_case ud_native_cases[];
extern const struct conf_case vm_command_cases[], vm_ring_cases[],
    vm_protocol_cases[], vm_memory_cases[], vm_event_cases[],
    vm_direct_cases[], vm_doorbell_cases[], vm_state_cases[],
    vm_layout_cases[], vm_refusal_cases[], vm_damage_cases[],
    vm_bound_cases[];
extern const struct conf_case export_cases[], import_cases[], lie_cases[];
extern const struct conf_case hca_cases[], hca_limit_cases[], hca_fast_cases[];
extern const struct conf_case hca_bound_cases[];
extern const struct conf_case hca_pin_cases[], hca_key_cases[],
    hca_error_cases[], hca_driver_cases[];
extern const struct conf_case hca_scatter_cases[], vm_hca_cases[];
extern const struct conf_case vm_native_cases[], vm_pinning_cases[];
extern const struct conf_case vm_adapter_cases[];
extern const struct conf_case grant_cases[], frame_cases[];
extern const struct conf_case turn_cases[], rate_cases[];

#define CONF_MAX_EPS 16
#define CONF_MAX_QPS 2048
#define CONF_QUEUE 8192

struct conf_ep {
    struct device *device;
    const struct device_ops *ops;       /* Of 'device'. */
    struct pd *pd;
    struct cq *cq;
    struct mr *mr;              /* Of 'buf'; all rights. */
    uint32_t access;            /* Of 'mr'. */
    uint8_t *buf;
    int buf_fd;                 /* The memfd of a process's 'buf', or -1. */
    size_t size;
    unsigned int port;
    bool deaf;                  /* conf_wait() does not poll it. */
    struct conf_vm *vm;         /* Its guest; NULL: it is this process. */
    _Atomic uint32_t n_events;  /* Of completion channels... */
    _Atomic uint32_t n_async;   /* ...and asynchronous ones. */
    _Atomic uint32_t last_async;        /* enum device_event. */
    _Atomic uint32_t async[32];         /* Of each enum device_event. */
    void *_Atomic async_object;         /* Of the last one. */

    struct qp *qps[CONF_MAX_QPS];
    size_t n_qps;
    struct mr *mrs[64];         /* Further regions. */
    size_t n_mrs;
    struct mw *mws[16];         /* Windows. */
    size_t n_mws;
    struct cq *cqs[16];         /* Further CQs. */
    size_t n_cqs;

    struct wc queue[CONF_QUEUE];        /* Polled, not asked for. */
    uint32_t head, tail;
};

struct conf_opts {
    enum qp_type type;          /* 0: RC. */
    uint32_t max_send_wr, max_recv_wr, max_sge;
    uint32_t access;
    uint32_t psn;
    uint8_t timeout, retry_cnt, rnr_retry, min_rnr_timer;
    uint8_t rd_atomic, dest_rd_atomic;
    uint8_t sl, traffic_class;
    uint32_t flow_label;
    bool sig_all;
    bool no_inline;             /* The QP asks for no inline room. */
    struct cq *send_cq, *recv_cq;       /* NULL: the endpoint's. */
    struct srq *srq;
    uint32_t thread_domain;
};

struct conf_pair {
    struct conf_ep *a, *b;
    struct qp *qa, *qb;
};

/* A send work request; what is 0 has its usual meaning. */
struct conf_wr {
    uint64_t wr_id;
    enum wr_opcode opcode;
    unsigned int flags;
    uint32_t imm;
    struct sge sge[WR_MAX_SGE];
    uint32_t n_sge;
    uint64_t remote_addr;
    uint32_t rkey;
    uint64_t compare_add, swap;
    uint64_t mw_length;         /* WR_BIND_MW, instead of those. */
    uint32_t mw_lkey, mw_access;
    struct wr_address to;       /* UD: instead of all those. */
};

extern struct fake_agent *conf_agent;
extern struct dummy_control conf_dummy;
extern const struct conf_mode *conf_mode;
extern void (*conf_shm_hook)(int shm_fd);       /* Sees each channel's. */
extern struct tap_ops conf_tap_ops;     /* Of endpoints that are no VMs. */
extern bool conf_is_busy;       /* Threads run: no time to look for leaks. */
extern bool conf_own_network;   /* The process has a network namespace. */
extern struct conf_ep *conf_eps[CONF_MAX_EPS];

struct conf_opts conf_default_opts(void);
struct conf_opts conf_patient_opts(void);
uint64_t conf_ms(uint64_t promise_ms);
bool conf_is_sanitized(void);
bool conf_is_full(void);
bool conf_is_long(void);

struct conf_ep *conf_ep_open(unsigned int port, size_t size);
struct conf_ep *conf_ep_open_with(unsigned int port, size_t size,
                                  const struct device_ops *,
                                  uint32_t more_access);
int conf_ep_attach(struct conf_ep *, uint32_t key);
void conf_ep_detach(struct conf_ep *);
struct qp *conf_qp_create(struct conf_ep *, const struct conf_opts *);
void conf_qp_destroy(struct conf_ep *, struct qp *);
int conf_qp_init(struct qp *, const struct conf_opts *);
int conf_qp_rtr(struct qp *, unsigned int port, uint32_t qpn,
                const struct conf_opts *);
int conf_qp_rts(struct qp *, const struct conf_opts *);
struct qp *conf_qp_in(struct conf_ep *, enum qp_type, enum qp_state);
struct mr *conf_mr_of(struct conf_ep *, const struct mr_args *);
bool conf_connect(struct qp *, unsigned int port, uint32_t qpn,
                  const struct conf_opts *);
struct mr *conf_mr(struct conf_ep *, void *base, size_t, uint32_t access);
int conf_mr_dereg(struct conf_ep *, struct mr *);
struct mw *conf_mw(struct conf_ep *, enum mw_type);
void conf_mw_dealloc(struct conf_ep *, struct mw *);
int conf_modify(struct qp *, const struct qp_attr *, uint32_t mask);
uint8_t conf_state(struct qp *);
enum port_path conf_path(const struct qp *);
struct srq *conf_srq(struct conf_ep *, uint32_t max_wr, uint32_t max_sge);
int conf_srq_arm(struct conf_ep *, struct srq *, uint32_t limit);
int conf_srq_destroy(struct conf_ep *, struct srq *);
int conf_post_srq(struct conf_ep *, struct srq *, uint64_t wr_id,
                  const struct sge *, uint32_t n_sge);
struct cq *conf_cq(struct conf_ep *, uint32_t depth);
int conf_poll(struct conf_ep *, struct cq *, int n, struct wc *);
int conf_arm(struct conf_ep *, struct cq *, bool solicited_only);
int conf_await_transports(void);
bool conf_pair_open(struct conf_pair *, const struct conf_opts *);
bool conf_pair_open_sized(struct conf_pair *, const struct conf_opts *,
                          size_t);
bool conf_pair_more(const struct conf_pair *, struct conf_pair *,
                    const struct conf_opts *);
void conf_note_event(void *ep, enum device_event, void *object);
void conf_ep_close(struct conf_ep *);
void conf_cleanup(void);

int conf_post(struct qp *, const struct conf_wr *);
int conf_post_recv(struct qp *, uint64_t wr_id, const struct sge *,
                   uint32_t n_sge);
int conf_send(struct qp *, uint64_t wr_id, const void *, size_t);
int conf_write(struct qp *, uint64_t wr_id, const void *, size_t,
               const struct conf_ep *to, const void *at);
int conf_recv(struct qp *, uint64_t wr_id, void *, size_t);
struct conf_ep *conf_ep_of(const struct qp *);
struct sge conf_sge(const struct conf_ep *, const void *, size_t);

void conf_pump(void);
bool conf_arrive(void);
bool conf_wait(struct conf_ep *, struct wc *, uint64_t timeout_ms);
bool conf_expect(struct conf_ep *, uint64_t wr_id, enum wc_status);
bool conf_roundtrip(struct conf_pair *);
bool conf_expect_event(struct conf_ep *, uint32_t event);
bool conf_quiet(struct conf_ep *, uint64_t for_ms);
uint64_t conf_count_direct(const struct conf_ep *);
bool conf_uc_reach(struct qp *, struct qp *peer);

void conf_fill(uint8_t *, size_t, uint32_t seed);
bool conf_is_filled(const uint8_t *, size_t, uint32_t seed);
bool conf_is_byte(const uint8_t *, size_t, uint8_t);

/* Lanes. */
unsigned int conf_count_lanes(struct qp *);
void conf_want_lanes(struct qp *, unsigned int n);
bool conf_lanes_become(struct conf_pair *, unsigned int n, bool ask);
unsigned int conf_lane(struct qp *);
int conf_move(struct qp *, unsigned int number);
bool conf_open_wide(struct conf_pair *, const struct conf_opts *);
bool conf_stays(struct conf_pair *);
bool conf_is_moving(struct qp *);
bool conf_settled(struct conf_pair *);
bool conf_moved(struct conf_pair *, unsigned int number);
unsigned int conf_count_arriving(struct qp *);

/* The network. */
void conf_enter_network(void);
bool conf_set_loopback(bool up);

/* Processes. */
void *conf_shared(size_t);
pid_t conf_fork(int (*run)(void *), void *aux);
bool conf_exited(pid_t, uint64_t timeout_ms);
void conf_kill(pid_t);

/* A "while" that also ends after MS milliseconds. */
#define CONF_WHILE(MS, CONDITION)                                       \
    for (const uint64_t end_ = clock_now_ns() + (MS) * CLOCK_NS_PER_MS; \
         (CONDITION) && clock_now_ns() < end_; )

bool conf_until(const _Atomic uint32_t *, uint32_t at_least,
                uint64_t timeout_ms);

#endif /* tests/conformance/harness/conf.h */
