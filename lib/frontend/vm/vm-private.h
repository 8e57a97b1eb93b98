/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_VM_PRIVATE_H
#define FRONTEND_VM_VM_PRIVATE_H 1

/* The inside of the PVRDMA device.
 * ================================
 *
 * A folder calls only those below it; "make check-layers" holds that.  All
 * share 'struct vm_device'.
 *
 *     vm-device.c    opening and closing
 *     vm-loop.c      the main loop
 *     pci.c          QEMU's accesses to registers and doorbells
 *     carrier/       the vhost-user device by which QEMU tells of a migration
 *     life/          states and events, and a successor's start
 *     migration/     the image, dirty pages, and quiesce requests to the agent
 *     state/         freezing, saving, loading and thawing the objects
 *     objects/       the command slot; contexts, PDs, regions, CQs, SRQs, QPs
 *     journal/       records of the objects, and the file that keeps them
 *     poller/        doorbells in mapped pages
 *     net/           QP 1, rdma_cm, the vmxnet3, DHCP and ARP
 *     rings/         work requests, from the guest's form to the core's
 *     port/          capabilities, GIDs, and the link on path roce
 *     host/          vfio-user, the guest's memory, and interrupts
 *     base/          the log, handles, refusals of commands, and wake-ups
 *
 * Thread-safety: only the device's thread creates, finds or destroys objects,
 * and all is its own that does not say otherwise.  The core's progress thread
 * reaches an object through its callbacks, with a lane or the core's mutex
 * held.  For the poller see poller/poller.h.  The core's locks come before the
 * interrupts' lock.
 *
 * Trust: a command is copied once, and the copy is checked.  The guest's
 * kernel sends commands; its programs write their own rings and UAR pages, and
 * must not reach the objects or the memory of the kernel or of each other. */

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

#include "base/id-table.h"
#include "base/list.h"
#include "frontend/vm/abi.h"
#include "frontend/vm/base/vm-log.h"
#include "frontend/vm/base/vm-table.h"
#include "frontend/vm/host/guest-memory.h"
#include "frontend/vm/host/vfio-user.h"
#include "frontend/vm/journal/journal.h"
#include "frontend/vm/life/succession.h"
#include "frontend/vm/life/vm-life.h"
#include "frontend/vm/migration/msix.h"
#include "frontend/vm/migration/quiesce.h"
#include "frontend/vm/migration/throttle.h"
#include "frontend/vm/net/vm-dhcp.h"
#include "frontend/vm/net/vm-roce.h"
#include "frontend/vm/poller/poller.h"
#include "frontend/vm/rings/vm-ring.h"
#include "frontend/vm/vm-device.h"
#include "verbs/control.h"
#include "verbs/device.h"
#include "verbs/qp.h"

#define VM_N_GIDS 32            /* Entries of the guest's GID table. */
#define VM_NO_GID 0xff
#define VM_PROBLEM_SIZE 256
#define VM_GSI 1                /* Number and handle of QP 1. */

/* A guest's queues and page lists may take so much of the device's own memory,
 * and that part of the size of the guest's RAM besides. */
#define VM_BASE_BYTES (UINT64_C(1) << 30)
#define VM_RAM_DIVISOR 4

#define MAC_FORMAT "%02x:%02x:%02x:%02x:%02x:%02x"
#define MAC_ARGS(MAC) (MAC)[0], (MAC)[1], (MAC)[2], (MAC)[3], (MAC)[4], \
                      (MAC)[5]

struct mr_run;
struct rwqe;
struct swqe;
struct wc;

/* What every object of the guest begins with. */
struct vm_object {
    struct vm_device *dev;
    uint32_t handle;
    uint32_t context;           /* Its UAR page; 0: it is the kernel's. */
    uint64_t n_bytes;           /* Its share of the device's 'n_bytes'. */
    uint64_t *pages;            /* Of its rings, or NULL. */
    uint32_t n_pages;           /* Of its rings, or of its region. */
    struct poller_node watch;
};

struct vm_pd {
    struct vm_object up;
    struct pd *core;
    uint32_t dma_key;           /* Of its DMA region; 0: it has none. */
};

struct vm_mr {
    struct vm_object up;
    struct mr *core;
    struct vm_pd *pd;
    uint32_t key;               /* As the guest was told. */
};

struct vm_cq {
    struct vm_object up;
    struct cq *core;

    /* Guarded by the lock of 'core'. */
    struct vm_ring ring;
    uint32_t n_unsolicited;     /* Completions since the last solicited one;
                                 * stops at the ring's size. */
    int n_announced;            /* Entries of 'ring' at the last event; 0 after
                                 * a completion without an event. */
    struct poller_cq watch;     /* If it is watched. */
};

struct vm_srq {
    struct vm_object up;
    struct srq *core;
    struct vm_pd *pd;
    uint32_t max_sge;

    /* Guarded by the consumer lock of 'core'. */
    struct vm_ring ring;
    bool broken;                /* The ring failed, and the guest was told. */
};

struct vm_qp {
    struct vm_object up;
    struct qp *core;            /* NULL for QP 1. */
    struct vm_pd *pd;
    struct vm_cq *send_cq, *recv_cq;
    struct vm_srq *srq;         /* Or NULL. */
    uint8_t type;               /* enum abi_qp_type. */
    bool sig_all;               /* Every send completes. */
    struct abi_qp_attr attr;    /* What the core does not keep; of QP 1, all
                                 * attributes. */
    struct vm_ring sq, rq;      /* Guarded by the lane of 'core'. */
    _Atomic bool broken;        /* A ring failed; the QP is to go to ERR. */
    struct journal_marks *marks;        /* Each is guarded by its CQ. */
    uint32_t first_index;       /* In 'sq', of the core's request 0. */
};

/* What an object that is made again has to keep. */
struct vm_original {
    uint32_t handle;            /* 0: the object is new. */
    uint32_t id;                /* A QP's number, or a region's key. */
    uint32_t n_qpns;            /* As in struct qp_init. */
    const uint64_t *pages;      /* Instead of the command's directory. */
    uint32_t n_pages;
    const struct mr_run *runs;  /* Of a region, instead of 'pages'. */
    uint32_t n_runs;
};

/* The command that is being executed. */
struct vm_request {
    struct abi_command command; /* The device's copy. */
    struct abi_response response;
    struct vm_original original;
    struct vm_object *made;     /* Until the command is complete; or NULL. */
    bool postponed;             /* It is left to a successor. */
    char cause[VM_PROBLEM_SIZE];        /* Of its refusal, or empty. */

    /* For a command that has to ask the agent. */
    struct control_op op;
    struct vm_object *object;   /* As far as it is made; NULL: none waits. */
    void *core;                 /* The core's object, with 'done'. */
    int error;                  /* The core's result, with 'done'. */
    _Atomic bool done;          /* The core has ended 'op'. */
    unsigned int n_tries;       /* QP numbers that were in use. */
    int hold_ms;                /* With 'done': until the next look, or 0. */
};

/* One of the two rings by which the guest is told why it was interrupted. */
struct vm_event_ring {
    struct vm_ring ring;
    uint64_t pages[8];          /* The indices' page, then the entries'. */
};

struct vm_interrupts {
    pthread_mutex_t lock;       /* Guards all members. */
    int fds[ABI_N_VECTORS];     /* QEMU's eventfds; -1: none. */
    uint32_t mask;              /* The IMR register. */
    bool master;                /* Bus Master Enable is set. */
    uint32_t withheld;          /* Vectors that a saved VM would lose. */
    uint32_t held;              /* Vectors that were raised while masked or
                                 * 'withheld', or without 'master'. */
    uint32_t causes;            /* The ICR register. */
    struct vm_event_ring async, cq;
    uint64_t deferred[VM_MAX_QUEUES / 64];      /* CQs whose notification
                                                 * found no room. */
    _Atomic bool any_deferred;  /* May be read without the lock. */
};

struct vm_gsi {
    struct cm_proxy *proxy;
    uint8_t network;            /* enum abi_network of the MAD that is being
                                 * delivered. */
    _Atomic bool wants_again;   /* The proxy has messages to repeat. */
    _Atomic bool flushing;      /* QP 1 is in the error state. */
    _Atomic unsigned int due;   /* GSI_DUE_* of gsi.c. */
    pthread_mutex_t lock;       /* Guards the next two. */
    struct list inbox;          /* Peers' messages for the proxy. */
    size_t n_inbox;
};

/* GIDs of the guest that the port lacked.  Zeros: none. */
struct vm_refused_gids {
    uint8_t of_mac[16];         /* The one that the vmxnet3's MAC gives. */
    uint8_t address[16];        /* The last that was not link-local. */
    bool has_upper_interface;   /* One was of a macvlan or an ipvlan. */
    uint16_t vlan;              /* The last on which the guest sent, or 0. */
};

struct vm_device {
    /* Immutable after vm_device_open(). */
    struct vm_config config;
    struct device *core;
    uint32_t version;           /* enum abi_version. */
    struct abi_caps caps;
    int wake_fd;                /* An eventfd that wakes the main loop. */

    _Atomic uint8_t port_doorbells;     /* enum doorbells: its option. */

    /* As handover_get_port() said when the main loop last looked. */
    uint64_t port_id;
    bool has_left_port;

    struct vfu_server server;
    struct guest_memory memory;
    uint8_t pci_config[256];
    uint64_t shared_addr;       /* The DSR registers. */
    uint32_t error;             /* The ERR register. */
    bool active;                /* The driver has activated the device... */
    struct abi_shared shared;   /* ...with this shared region. */
    uint32_t common_version;    /* The older of its version and 'version'. */
    struct vm_request request;

    /* The guest's objects. */
    bool contexts[VM_N_UARS];   /* By UAR page: a user context has it. */
    struct vm_table pds, mrs, cqs, qps, srqs;
    struct id_table qps_by_qpn; /* Read by any thread. */
    uint64_t n_bytes;           /* See vm_object_charge(). */

    /* The guest's GID table. */
    uint8_t gids[VM_N_GIDS][16];        /* Zeros: the entry is free. */
    _Atomic uint8_t port_gids[VM_N_GIDS];       /* Each one's index at the
                                                 * port, or VM_NO_GID. */
    struct vm_refused_gids refused;
    char gid_problem[VM_PROBLEM_SIZE];  /* What those mean for the port, or
                                         * empty. */

    /* RAM that the guest has used and the device may not. */
    uint64_t withheld_addr;     /* A bus address in it... */
    char ram_problem[VM_PROBLEM_SIZE];  /* ...in words, or empty. */
    uint8_t lacks;                      /* PORT_VM_LACKS() bits. */

    /* Work that other threads leave to the main loop. */
    _Atomic bool missed;        /* An access found nothing on the bus... */
    _Atomic uint64_t missed_addr;       /* ...at this address. */
    _Atomic bool port_changed;  /* handover_get_port(). */
    _Atomic bool gids_changed;  /* The port's GIDs. */
    _Atomic bool hca_changed;   /* 'hca_problem' or 'roce_problem'. */
    _Atomic bool rings_broken;  /* Some QP is 'broken'. */
    _Atomic bool rings_absent;  /* A pull has met RING_ABSENT. */

    struct vm_interrupts interrupts;
    struct vm_gsi gsi;
    struct vm_roce roce;
    struct vm_dhcp dhcp;
    struct vm_poller poller;
    struct vm_life life;
    struct journal journal;
    struct quiesce quiesce;
    struct succession succession;
    struct carrier carrier;
    struct msix msix;
    struct throttle throttle;

    /* These have a lock of their own, since any thread uses them. */
    pthread_mutex_t misc_lock;
    struct nic *nic;            /* NULL: QEMU has not connected one. */
    char hca_problem[VM_PROBLEM_SIZE];  /* The core's last, or empty. */
    char roce_problem[VM_PROBLEM_SIZE]; /* The same of the tap. */

    /* Any thread uses these without a lock. */
    struct vm_log_limit log_limit;      /* Of vm_device_log(). */
    struct vm_log_limit guest_log_limit;        /* Of vm_log_guest_error(). */
    _Atomic bool told_of_lost_key;      /* The log has a line on a program's
                                         * SEND with invalidate. */
};

/* A command's handler returns 0, a positive errno, or EINPROGRESS after
 * command_defer().  It finds the command and fills the response in the
 * device's 'request'.  It gives the cause of an error that it finds itself to
 * command_refuse(). */

/* base/wake.c */
void vm_device_wake(struct vm_device *);
void poller_wake(struct vm_poller *);

/* objects/tables.c */
int vm_device_make_tables(struct vm_device *);
void vm_device_reset(struct vm_device *);

/* Nothing may change in a frozen device: its VM may run elsewhere. */
static inline bool
vm_device_is_frozen(const struct vm_device *dev)
{
    return life_cycle_is_frozen(dev->life.state);
}

/* objects/vm-object.c */
void *vm_object_create(struct vm_device *, struct vm_table *, size_t size,
                       uint32_t handle);
void vm_object_destroy(struct vm_object *, struct vm_table *);
int vm_object_charge(struct vm_object *, uint64_t n_bytes);
void vm_object_drop_pages(struct vm_object *, uint64_t n_kept_bytes);
int vm_object_read_pages(struct vm_object *, uint64_t directory,
                         uint32_t n_pages);

/* pci.c */
void pci_init(struct vm_device *);

/* host/pci-config.c */
void pci_init_config(uint8_t *config);
void pci_store_config(struct vm_device *, uint32_t offset, const uint8_t *data,
                      uint32_t size);
bool pci_is_master(const struct vm_device *);
void pci_follow_master(struct vm_device *);
bool pci_has_msix(const struct vm_device *);
bool pci_masks_all(const struct vm_device *);

/* base/request.c */
int command_refuse(struct vm_device *, int error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int command_check_limit(struct vm_device *, const char *name, uint32_t value,
                        uint32_t limit);
int command_check_pages(struct vm_device *, uint64_t n_given,
                        uint64_t n_needed);
int command_check_context(struct vm_device *, uint32_t context);
void *command_find(struct vm_device *, const struct vm_table *,
                   const char *kind, uint32_t handle);
struct control_op *command_defer(struct vm_object *);

/* objects/command.c */
int command_execute(struct vm_device *);
void command_run(struct vm_device *);
int command_run_held(struct vm_device *, int timeout_ms);
void command_cancel(struct vm_device *);
void command_postpone(struct vm_device *);
void command_resume(struct vm_device *);
int command_replay(struct vm_device *, const struct abi_command *,
                   const struct vm_original *);

/* port/vm-port.c */
void vm_port_describe(const struct device_attr *, struct abi_caps *);
void vm_port_init(struct vm_device *);
enum doorbells vm_port_get_doorbells(struct vm_device *);
bool vm_port_allows_signal(struct vm_device *);
bool vm_port_can_offer(const struct vm_device *, const struct abi_caps *);
void vm_port_claim(struct vm_device *);
void vm_port_report(struct vm_device *);
void vm_port_report_crash(struct vm_device *);
void vm_port_explain_miss(struct vm_device *, uint64_t addr);
void vm_port_review_ram(struct vm_device *);
int vm_port_query(struct vm_device *);
int vm_port_query_pkey(struct vm_device *);

/* port/vm-gid.c */
int vm_gid_bind(struct vm_device *);
int vm_gid_unbind(struct vm_device *);
void vm_gid_map(struct vm_device *);
void vm_gid_note_vlan(struct vm_device *, uint16_t vlan);
void vm_gid_reset(struct vm_device *);

/* Returns the port's index for the guest's GID index, or VM_NO_GID. */
static inline uint8_t
vm_port_gid(const struct vm_device *dev, uint32_t guest_index)
{
    return guest_index < VM_N_GIDS
           ? atomic_load_explicit(&dev->port_gids[guest_index],
                                  memory_order_relaxed)
           : VM_NO_GID;
}

/* objects/vm-mr.c */
int vm_context_create(struct vm_device *);
int vm_context_destroy(struct vm_device *);
int vm_pd_create(struct vm_device *);
int vm_pd_destroy(struct vm_object *);
int vm_mr_create(struct vm_device *);
int vm_mr_finish(struct vm_object *, void *core, int error);
int vm_mr_destroy(struct vm_object *);

/* objects/vm-cq.c */
int vm_cq_create(struct vm_device *);
int vm_cq_finish(struct vm_object *, void *core, int error);
int vm_cq_destroy(struct vm_object *);
void vm_cq_doorbell(struct vm_cq *, uint32_t bits);

/* objects/vm-srq.c */
int vm_srq_create(struct vm_device *);
int vm_srq_modify(struct vm_object *);
int vm_srq_query(struct vm_object *);
int vm_srq_destroy(struct vm_object *);

/* objects/vm-qp.c */
int vm_qp_create(struct vm_device *);
int vm_qp_finish(struct vm_object *, void *core, int error);
int vm_qp_modify(struct vm_object *);
int vm_qp_hold_modify(struct vm_object *);
int vm_qp_finish_modify(struct vm_object *, void *core, int error);
int vm_qp_query(struct vm_object *);
int vm_qp_destroy(struct vm_object *);
void vm_qp_doorbell(struct vm_qp *, uint32_t bits);
void vm_qp_reclaim(const struct vm_object *gone);
void vm_qp_set_indices(struct vm_qp *, uint32_t send, uint32_t recv);
void vm_qp_fail_connected(struct vm_device *);
void vm_qp_fail_broken(struct vm_device *);
void vm_qp_resume_absent(struct vm_device *);

/* Returns the number by which the guest and its peers know 'qp'. */
static inline uint32_t
vm_qp_number(const struct vm_qp *qp)
{
    return qp->core ? qp->core->qpn : VM_GSI;
}

/* Returns an enum qp_state. */
static inline uint32_t
vm_qp_state(const struct vm_qp *qp)
{
    return qp->core ? atomic_load(&qp->core->state) : qp->attr.state;
}

/* objects/vm-stop.c */
int vm_stop_run(struct vm_device *, uint32_t qpn);
void vm_stop_before_destroy(struct vm_qp *);
void vm_stop_before_qp_reset(struct vm_qp *);
void vm_stop_before_reset(struct vm_device *);

/* rings/vm-wqe.c */
int vm_wqe_pull_send(struct vm_qp *, struct swqe *);
int vm_wqe_pull_recv(struct vm_ring *, uint32_t max_sge, struct rwqe *);

/* rings/vm-explain.c */
bool vm_explain_malformed(const struct vm_qp *, const char *format, ...)
    __attribute__((cold, format(printf, 2, 3)));
bool vm_explain_opcode(const struct vm_qp *, uint32_t opcode)
    __attribute__((cold));
void vm_explain_refused_send(const struct vm_qp *, const struct swqe *);
void vm_explain_event(const struct vm_object *, enum device_event);

/* net/gsi.c */
int gsi_init(struct vm_device *);
void gsi_uninit(struct vm_device *);
int gsi_listen(struct vm_device *);
[[nodiscard]] int gsi_modify(struct vm_qp *, const struct abi_qp_attr *,
                             uint32_t mask);
void gsi_doorbell(struct vm_qp *);
void gsi_ring(struct vm_device *);
void gsi_destroy(struct vm_qp *);
void gsi_handle_message(void *dev, const struct port_msg_cm *);
bool gsi_handle_again(void *dev, bool new_agent);
void gsi_run(struct vm_device *);

/* host/interrupt.c */
void interrupt_init(struct vm_interrupts *);
void interrupt_uninit(struct vm_interrupts *);
int interrupt_activate(struct vm_device *);
void interrupt_reset(struct vm_interrupts *);
void interrupt_set_fd(struct vm_interrupts *, unsigned int vector, int fd);
void interrupt_set_mask(struct vm_interrupts *, uint32_t mask);
void interrupt_set_master(struct vm_interrupts *, bool master);
void interrupt_withhold(struct vm_interrupts *, uint32_t vectors);
void interrupt_take_back(struct vm_interrupts *, uint32_t vectors);
uint32_t interrupt_take_causes(struct vm_interrupts *);
void interrupt_respond(struct vm_interrupts *);
void interrupt_event(struct vm_device *, enum device_event, uint32_t info);
void interrupt_notify_cq(struct vm_device *, uint32_t handle);
void interrupt_gather(void);
bool interrupt_is_owed(void);
void interrupt_flush(void);
bool interrupt_is_deferred(struct vm_interrupts *, uint32_t handle);
bool interrupt_run(struct vm_interrupts *);

/* Does the poller watch 'object'? */
static inline bool
poller_has(const struct vm_object *object)
{
    return object->watch.key != 0;
}

#endif /* lib/frontend/vm/vm-private.h */
