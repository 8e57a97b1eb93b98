/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_JOURNAL_FORMAT_H
#define FRONTEND_VM_JOURNAL_FORMAT_H 1

/* The format of a device's state.
 * ===============================
 *
 * A state is a sequence of records.  A record replaces any earlier one of its
 * kind and key, and one without a payload only removes that.  So the same
 * format serves for a saved device, where a struct state_header comes first,
 * and for the journal (journal.h), which grows by appending.
 *
 * Integers are in host order, and payloads are padded to 8 bytes.  Rings and
 * their entries are not here: they are in the guest's memory.
 *
 * A change to anything here, to the structures that these contain, or to
 * path/export.c needs a new version, and a loader for the old one. */

#include <stddef.h>
#include <stdint.h>

#include "cm/conn.h"
#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/vm-private.h"
#include "verbs/cq.h"
#include "verbs/mr.h"
#include "wire/port-msg-cm.h"

#define STATE_MAGIC 0x4d565650U /* "PVVM" */
#define STATE_MAX_SIZE (UINT64_C(1) << 31)      /* Bytes. */

/* A device is saved in the lowest version that describes it, so that a VM can
 * move to a host with an older release. */
enum state_version {
    STATE_VERSION_FIRST = 1,    /* SGE counts are powers of two. */
    STATE_VERSION_ANY_SGE,      /* They need not be.  A loader of version 1
                                 * would round them up, and misread rings. */
    STATE_VERSION_REDIRECTS,    /* It has a struct state_redirected. */
    STATE_VERSION_RUNS,         /* A struct state_object 'has_runs'. */
    STATE_VERSION_STALE,        /* An image has STATE_STALE_KEY. */
    STATE_VERSION_LAST = STATE_VERSION_STALE
};

struct state_header {
    uint32_t magic;
    uint32_t version;           /* enum state_version. */
    uint64_t size;              /* Of the records, bytes. */
    uint64_t checksum;          /* Of the records: see records.c. */
};

/* Records are loaded in this order.  An object's key is its handle. */
enum state_kind {
    /* What the guest has made. */
    STATE_DEVICE = 1,           /* struct state_device; key 0. */
    STATE_PD,                   /* These five: struct state_object. */
    STATE_CQ,
    STATE_SRQ,
    STATE_MR,
    STATE_QP,

    /* What traffic has made of that.  Of these a journal has at most the
     * connections to gateways, keyed by their QPs' handles, and 'cm_name'.  A
     * loader may ignore them there. */
    STATE_LIVE_DEVICE,          /* struct state_live_device; key 0. */
    STATE_LIVE_CQ,              /* struct state_live_cq. */
    STATE_LIVE_SRQ,             /* struct state_live_srq. */
    STATE_LIVE_MR,              /* struct state_live_mr, if it was bound. */
    STATE_LIVE_QP,              /* struct state_live_qp. */
    STATE_CONNECTION,           /* struct state_connection; key: its age. */

    /* Only in a journal. */
    STATE_CLIENT,               /* struct state_client; key 0.  See also
                                 * STATE_PORT_KEY. */
    STATE_RANGE,                /* struct state_range; key: bus address. */
    STATE_SAVED,                /* A saved device, for the above; key 0. */

    /* An image, which is what travels with a VM, has STATE_SAVED and these. */
    STATE_IMAGE,                /* struct state_image; key 0.  See also
                                 * STATE_PORT_KEY and STATE_STALE_KEY. */
    STATE_PAGE,                 /* A page of RAM; key: its bus address. */
    STATE_N_KINDS
};

struct state_record {
    uint32_t kind;              /* enum state_kind. */
    uint32_t size;              /* Of the payload without padding, bytes. */
    uint64_t key;
};

struct state_event_ring {
    uint64_t pages[8];
    uint64_t n_entries;         /* 0: there is none. */
};

/* As in struct vm_device. */
struct state_device {
    struct abi_caps caps;
    struct abi_shared shared;
    struct state_event_ring async_ring, cq_ring;
    uint64_t shared_addr;
    uint32_t version, common_version;
    uint32_t error, interrupt_mask;
    uint32_t active;
    uint32_t command_waits;     /* The one in the slot is to be executed. */
    uint8_t pci_config[256];
    uint8_t contexts[VM_N_UARS];
    uint8_t gids[VM_N_GIDS][16];
};

/* The command that makes an object again.  The addresses of its pages follow,
 * and stand for the command's directory. */
struct state_object {
    uint32_t id;                /* A QP's number or a region's key. */
    union {
        uint16_t gsi_state;     /* Of QP 1: enum qp_state. */
        uint16_t has_runs;      /* Of a region: 1 if "struct mr_run"s follow
                                 * instead. */
    };
    uint16_t is_dma_key;        /* 'id' is the 'dma_key' of the PD. */
    union state_command {
        uint32_t context;       /* Of a PD. */
        struct abi_create_cq cq;
        struct abi_create_srq srq;
        struct abi_create_mr mr;
        struct abi_create_qp qp;
    } create;
};

struct state_live_device {
    uint32_t held, causes;      /* As in struct vm_interrupts. */
    uint32_t async_index, cq_index;     /* Of the event rings. */
    uint8_t cm_name[PORT_CM_ID_SIZE];
    uint32_t cm_last_number;
    uint32_t reserved;
};

struct state_live_cq {
    uint32_t index, n_unsolicited;
    int32_t n_announced;
    uint8_t armed;              /* enum cq_armed. */
    uint8_t watch_armed;
    uint8_t overflowed;
    uint8_t owes_notice;        /* The guest has yet to be notified. */
};

/* What srq_export() writes follows. */
struct state_live_srq {
    uint32_t index;
    uint32_t broken;
};

/* If it is 'valid', the addresses of its pages follow. */
struct state_live_mr {
    uint64_t iova, size;
    uint32_t key, access;
    uint32_t qpn;               /* That has bound it. */
    uint32_t valid;
};

/* But for QP 1, what qp_export() writes follows. */
struct state_live_qp {
    uint32_t send_index, recv_index;
    uint32_t broken;
    uint32_t qkey;              /* Of QP 1. */
    struct abi_ah_attr ah;
};

/* As in cm/conn.h and cm-proxy-private.h. */
struct state_connection {
    uint64_t tid;
    uint32_t number, request_key, service, peer_number;
    uint32_t guest_id, guest_qpn, guest_psn;
    uint32_t n_ticks;
    union {
        uint32_t n_silent;      /* While it connects. */
        uint32_t fence_ms;      /* Of one to a gateway that is ending: as
                                 * cm_fence_save().  A loader may ignore it. */
    };
    uint8_t state, n_failed, active, datagram;
    uint8_t own_gid[16], peer_gid[16], peer[PORT_CM_ID_SIZE];
    struct cm_msg sent, heard;
    uint64_t owes_drep;
    struct cm_mad mad;
};

/* The longer STATE_CONNECTION of a connection to a gateway. */
struct state_redirected {
    struct state_connection up;
    uint8_t target[16];
};

/* STATE_CLIENT and STATE_IMAGE with this key have a uint64_t, the port's id of
 * VM_PORT.  Releases before 0.9.0 neither write nor read them. */
#define STATE_PORT_KEY 1

/* The image of a stale guest (migration/stale-guest.h) has a STATE_IMAGE with
 * this key and 8 zeros. */
#define STATE_STALE_KEY 2

/* What QEMU asks or says only once, but for descriptors and memory. */
struct state_client {
    uint64_t proven_dev, proven_ino;    /* As in struct guest_memory. */
    uint32_t doorbells;         /* enum doorbells. */
    uint32_t reserved;
};

#define STATE_NO_FILE UINT32_MAX

struct state_range {
    uint64_t size;
    uint64_t offset;            /* In the file. */
    uint32_t file;              /* Index from VM_SLOT_FILES, or the above. */
    uint8_t writable, file_writable;
    uint16_t sharing;           /* enum ram_sharing. */
};

struct state_image {
    uint64_t number;            /* As in struct port_msg_vm_leave. */
    uint64_t saved_ns;          /* CLOCK_REALTIME. */
    char port[64];              /* Its name. */
    uint8_t port_gids[VM_N_GIDS];       /* As in struct vm_device. */
    uint32_t doorbells;         /* enum doorbells. */
    uint32_t reserved;
    struct state_pci pci;
};

/* The released layouts and numbers.  tests/system/vm/vm-formats.py checks
 * their meanings. */
#define STORED(CONDITION) static_assert(CONDITION, "stored format")
#define STORED_AT(TYPE, MEMBER, OFFSET) \
    STORED(offsetof(struct TYPE, MEMBER) == (OFFSET))

STORED(STATE_DEVICE == 1 && STATE_PD == 2 && STATE_CQ == 3 && STATE_SRQ == 4
       && STATE_MR == 5 && STATE_QP == 6);
STORED(STATE_LIVE_DEVICE == 7 && STATE_LIVE_CQ == 8 && STATE_LIVE_SRQ == 9
       && STATE_LIVE_MR == 10 && STATE_LIVE_QP == 11
       && STATE_CONNECTION == 12);
STORED(STATE_CLIENT == 13 && STATE_RANGE == 14 && STATE_SAVED == 15
       && STATE_IMAGE == 16 && STATE_PAGE == 17);
STORED(CQ_ARMED_NOT == 0 && CQ_ARMED_SOLICITED == 1 && CQ_ARMED_ALL == 2);
STORED(CM_REQ_SENT == 2 && CM_REQ_RECEIVED == 3 && CM_REP_SENT == 4
       && CM_REP_RECEIVED == 5 && CM_ESTABLISHED == 6 && CM_DREQ_SENT == 7
       && CM_DREQ_RECEIVED == 8 && CM_CLOSED == 9);
STORED(DOORBELLS_AUTO == 1 && DOORBELLS_TRAPPED == 2 && DOORBELLS_POLLED == 3);
STORED(RAM_UNKNOWN == 0 && RAM_PRIVATE == 1 && RAM_SHARED == 2);
STORED(VM_NO_GID == 255);

STORED(sizeof(struct state_header) == 24);
STORED_AT(state_header, version, 4);
STORED_AT(state_header, size, 8);
STORED_AT(state_header, checksum, 16);

STORED(sizeof(struct state_record) == 16);
STORED_AT(state_record, size, 4);
STORED_AT(state_record, key, 8);

STORED(sizeof(struct state_event_ring) == 72);
STORED_AT(state_event_ring, n_entries, 64);

STORED(sizeof(struct state_device) == 1944);
STORED_AT(state_device, shared, 208);
STORED_AT(state_device, async_ring, 488);
STORED_AT(state_device, cq_ring, 560);
STORED_AT(state_device, shared_addr, 632);
STORED_AT(state_device, version, 640);
STORED_AT(state_device, common_version, 644);
STORED_AT(state_device, error, 648);
STORED_AT(state_device, interrupt_mask, 652);
STORED_AT(state_device, active, 656);
STORED_AT(state_device, command_waits, 660);
STORED_AT(state_device, pci_config, 664);
STORED_AT(state_device, contexts, 920);
STORED_AT(state_device, gids, 1432);

STORED(sizeof(struct state_object) == 72);
STORED_AT(state_object, gsi_state, 4);
STORED_AT(state_object, is_dma_key, 6);
STORED_AT(state_object, create, 8);

STORED(sizeof(struct mr_run) == 16);
STORED_AT(mr_run, end, 8);

STORED(sizeof(struct state_live_device) == 40);
STORED_AT(state_live_device, causes, 4);
STORED_AT(state_live_device, async_index, 8);
STORED_AT(state_live_device, cq_index, 12);
STORED_AT(state_live_device, cm_name, 16);
STORED_AT(state_live_device, cm_last_number, 32);

STORED(sizeof(struct state_live_cq) == 16);
STORED_AT(state_live_cq, n_unsolicited, 4);
STORED_AT(state_live_cq, n_announced, 8);
STORED_AT(state_live_cq, armed, 12);
STORED_AT(state_live_cq, watch_armed, 13);
STORED_AT(state_live_cq, overflowed, 14);
STORED_AT(state_live_cq, owes_notice, 15);

STORED(sizeof(struct state_live_srq) == 8);
STORED_AT(state_live_srq, broken, 4);

STORED(sizeof(struct state_live_mr) == 32);
STORED_AT(state_live_mr, size, 8);
STORED_AT(state_live_mr, key, 16);
STORED_AT(state_live_mr, access, 20);
STORED_AT(state_live_mr, qpn, 24);
STORED_AT(state_live_mr, valid, 28);

STORED(sizeof(struct state_live_qp) == 56);
STORED_AT(state_live_qp, recv_index, 4);
STORED_AT(state_live_qp, broken, 8);
STORED_AT(state_live_qp, qkey, 12);
STORED_AT(state_live_qp, ah, 16);

STORED(sizeof(struct state_redirected) == 1088);
STORED(sizeof(struct state_connection) == 1072);
STORED_AT(state_connection, number, 8);
STORED_AT(state_connection, request_key, 12);
STORED_AT(state_connection, service, 16);
STORED_AT(state_connection, peer_number, 20);
STORED_AT(state_connection, guest_id, 24);
STORED_AT(state_connection, guest_qpn, 28);
STORED_AT(state_connection, guest_psn, 32);
STORED_AT(state_connection, n_ticks, 36);
STORED_AT(state_connection, n_silent, 40);
STORED_AT(state_connection, state, 44);
STORED_AT(state_connection, n_failed, 45);
STORED_AT(state_connection, active, 46);
STORED_AT(state_connection, datagram, 47);
STORED_AT(state_connection, own_gid, 48);
STORED_AT(state_connection, peer_gid, 64);
STORED_AT(state_connection, peer, 80);
STORED_AT(state_connection, sent, 96);
STORED_AT(state_connection, heard, 388);
STORED_AT(state_connection, owes_drep, 680);
STORED_AT(state_connection, mad, 688);

STORED(sizeof(struct cm_mad) == 384);
STORED_AT(cm_mad, tid, 8);
STORED_AT(cm_mad, local_id, 16);
STORED_AT(cm_mad, remote_id, 24);
STORED_AT(cm_mad, service_id, 32);
STORED_AT(cm_mad, guid, 40);
STORED_AT(cm_mad, qpn, 48);
STORED_AT(cm_mad, qkey, 56);
STORED_AT(cm_mad, psn, 64);
STORED_AT(cm_mad, responder_resources, 72);
STORED_AT(cm_mad, initiator_depth, 80);
STORED_AT(cm_mad, transport, 88);
STORED_AT(cm_mad, flow_control, 96);
STORED_AT(cm_mad, retry_count, 104);
STORED_AT(cm_mad, rnr_retry_count, 112);
STORED_AT(cm_mad, srq, 120);
STORED_AT(cm_mad, path_mtu, 128);
STORED_AT(cm_mad, traffic_class, 136);
STORED_AT(cm_mad, ack_timeout, 144);
STORED_AT(cm_mad, subject, 152);
STORED_AT(cm_mad, reason, 160);
STORED_AT(cm_mad, ip_version, 168);
STORED_AT(cm_mad, port, 176);
STORED_AT(cm_mad, private_data, 184);

STORED(sizeof(struct state_client) == 24);
STORED_AT(state_client, proven_ino, 8);
STORED_AT(state_client, doorbells, 16);

STORED(sizeof(struct state_range) == 24);
STORED_AT(state_range, offset, 8);
STORED_AT(state_range, file, 16);
STORED_AT(state_range, writable, 20);
STORED_AT(state_range, file_writable, 21);
STORED_AT(state_range, sharing, 22);

STORED(sizeof(struct state_image) == 176);
STORED_AT(state_image, saved_ns, 8);
STORED_AT(state_image, port, 16);
STORED_AT(state_image, port_gids, 80);
STORED_AT(state_image, doorbells, 112);
STORED_AT(state_image, pci, 120);

STORED(sizeof(struct state_pci) == 56);
STORED_AT(state_pci, msix_table, 8);

#undef STORED_AT
#undef STORED

#endif /* lib/frontend/vm/journal/format.h */
