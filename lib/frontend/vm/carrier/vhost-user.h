/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_CARRIER_VHOST_USER_H
#define FRONTEND_VM_CARRIER_VHOST_USER_H 1

/* The messages of vhost-user that a device without queues needs.
 * ==============================================================
 *
 * The source is docs/interop/vhost-user.rst of QEMU.
 *
 * A request stays in the socket until it is answered, so the successor of a
 * device that crashes meanwhile finds it there.
 *
 * Place: carrier.c.
 *
 * Trust: every byte and descriptor is the client's. */

#include <stddef.h>
#include <stdint.h>

enum vhu_type {
    VHU_GET_FEATURES = 1,
    VHU_SET_FEATURES = 2,
    VHU_SET_LOG_BASE = 6,
    VHU_GET_VRING_BASE = 11,
    VHU_SET_VRING_CALL = 13,
    VHU_GET_PROTOCOL_FEATURES = 15,
    VHU_SET_VRING_ENABLE = 18,
    VHU_RESET_DEVICE = 34,
    VHU_GET_MAX_MEM_SLOTS = 36,
    VHU_SET_DEVICE_STATE_FD = 42,
    VHU_CHECK_DEVICE_STATE = 43,
};

/* In a header's 'flags'. */
#define VHU_VERSION 1
#define VHU_REPLY 4
#define VHU_NEED_REPLY 8

#define VHU_F_LOG_ALL (UINT64_C(1) << 26)
#define VHU_F_PROTOCOL_FEATURES (UINT64_C(1) << 30)
#define VHU_F_VERSION_1 (UINT64_C(1) << 32)

#define VHU_PROTOCOL_LOG_SHMFD (1U << 1)
#define VHU_PROTOCOL_REPLY_ACK (1U << 3)
#define VHU_PROTOCOL_RESET_DEVICE (1U << 13)
#define VHU_PROTOCOL_MEM_SLOTS (1U << 15)
#define VHU_PROTOCOL_DEVICE_STATE (1U << 19)

/* The answer to SET_DEVICE_STATE_FD that accepts the client's descriptor. */
#define VHU_STATE_ACCEPTED 0x100

struct vhu_header {
    uint32_t type;              /* enum vhu_type. */
    uint32_t flags;
    uint32_t size;              /* Of the payload, bytes. */
};

struct vhu_request {
    struct vhu_header header;
    int fd;                     /* The first that came along, or -1. */
    union {                     /* The payload's beginning, or zeros. */
        uint64_t value;
        struct {
            uint32_t index, value;
        } ring;
        struct {
            uint64_t size, offset;
        } log;
        uint32_t is_load;       /* Of SET_DEVICE_STATE_FD. */
    };
};

int vhu_peek(int fd, struct vhu_request *);
int vhu_answer(int fd, const struct vhu_request *, uint64_t value);
int vhu_write_state(int fd, int stop_fd, const uint8_t *bytes, size_t size);
int vhu_read_state(int fd, int stop_fd, size_t max_size, uint8_t **bytesp,
                   size_t *sizep);

#endif /* lib/frontend/vm/carrier/vhost-user.h */
