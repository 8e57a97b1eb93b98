/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_STATE_FORMAT_H
#define FRONTEND_VM_STATE_FORMAT_H 1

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

#include <stdint.h>

#include "frontend/vm/net/cm-mad.h"
#include "frontend/vm/vm-private.h"
#include "wire/port-msg-cm.h"

#define STATE_MAGIC 0x4d565650U /* "PVVM" */
#define STATE_MAX_SIZE (UINT64_C(1) << 31)      /* Bytes. */

/* A device is saved in the lowest version that describes it, so that a VM can
 * move to a host with an older release. */
enum state_version {
    STATE_VERSION_FIRST = 1,    /* SGE counts are powers of two. */
    STATE_VERSION_ANY_SGE,      /* They need not be.  A loader of version 1
                                 * would round them up, and misread rings. */
    STATE_VERSION_LAST = STATE_VERSION_ANY_SGE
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

    /* What traffic has made of that.  A journal has none of these. */
    STATE_LIVE_DEVICE,          /* struct state_live_device; key 0. */
    STATE_LIVE_CQ,              /* struct state_live_cq. */
    STATE_LIVE_SRQ,             /* struct state_live_srq. */
    STATE_LIVE_MR,              /* struct state_live_mr, if it was bound. */
    STATE_LIVE_QP,              /* struct state_live_qp. */
    STATE_CONNECTION,           /* struct state_connection; key: its age. */

    /* Only in a journal. */
    STATE_CLIENT,               /* struct state_client; key 0. */
    STATE_RANGE,                /* struct state_range; key: bus address. */
    STATE_SAVED,                /* A saved device, for the above; key 0. */

    /* An image, which is what travels with a VM, has STATE_SAVED and these. */
    STATE_IMAGE,                /* struct state_image; key 0. */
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
    uint16_t gsi_state;         /* Of QP 1: enum qp_state. */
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
    uint32_t n_ticks, n_silent;
    uint8_t state, n_failed, active, datagram;
    uint8_t own_gid[16], peer_gid[16], peer[PORT_CM_ID_SIZE];
    struct cm_msg sent, heard;
    uint64_t owes_drep;
    struct cm_mad mad;
};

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

_Static_assert(sizeof(struct state_image) == 176, "stored format");
_Static_assert(sizeof(struct state_device) == 1944, "stored format");
_Static_assert(sizeof(struct state_object) == 72, "stored format");
_Static_assert(sizeof(struct state_live_qp) == 56, "stored format");
_Static_assert(sizeof(struct state_connection) == 1072, "stored format");

#endif /* lib/frontend/vm/state/format.h */
