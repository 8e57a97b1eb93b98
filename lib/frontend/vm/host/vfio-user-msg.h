/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_HOST_VFIO_USER_MSG_H
#define FRONTEND_VM_HOST_VFIO_USER_MSG_H 1

/* Messages of the vfio-user protocol.
 * ===================================
 *
 * A message on the Unix stream is a header and a payload; descriptors travel
 * with its first byte.  Payloads of DEVICE_* commands are the structures of
 * <linux/vfio.h>.  Integers are in host order.
 *
 * Source: QEMU's docs/interop/vfio-user.rst. */

#include <stdint.h>

enum vfu_command {
    VFU_VERSION = 1,
    VFU_DMA_MAP = 2,
    VFU_DMA_UNMAP = 3,
    VFU_DEVICE_GET_INFO = 4,
    VFU_DEVICE_GET_REGION_INFO = 5,
    VFU_DEVICE_GET_REGION_IO_FDS = 6,
    VFU_DEVICE_GET_IRQ_INFO = 7,
    VFU_DEVICE_SET_IRQS = 8,
    VFU_REGION_READ = 9,
    VFU_REGION_WRITE = 10,
    VFU_DEVICE_RESET = 13,
    VFU_REGION_WRITE_MULTI = 15,
};

#define VFU_TYPE_MASK 0xfU      /* Of 'flags'; 0: a command. */
#define VFU_REPLY 1U
#define VFU_NO_REPLY (1U << 4)
#define VFU_ERROR (1U << 5)

struct vfu_header {
    uint16_t id;                /* The reply repeats it. */
    uint16_t command;           /* enum vfu_command. */
    uint32_t size;              /* With the header, bytes. */
    uint32_t flags;
    uint32_t error;             /* With VFU_ERROR: an errno. */
};

/* JSON with the sender's capabilities, and a null, may follow. */
struct vfu_version {
    uint16_t major, minor;
};

/* A boolean capability: the server migrates its state by other means than
 * vfio-user.  A QEMU that proposes it blocks no migration if the reply repeats
 * it. */
#define VFU_OWN_MIGRATION "\"x-own-migration\""

/* A boolean capability: the client will ask for each BAR's ioeventfds.  The
 * server has to know that before it offers a region for mapping. */
#define VFU_IOEVENTFDS "\"x-ioeventfds\""

/* In a reply 'count' struct vfu_io_fds follow, if 'argsz' has left room. */
struct vfu_region_io_fds {
    uint32_t argsz, flags;
    uint32_t index;             /* Of the region. */
    uint32_t count;
};

/* A write of 'size' bytes at 'offset' signals an eventfd of the reply. */
struct vfu_io_fd {
    uint64_t offset, size;
    uint32_t fd_index;
    uint32_t type;              /* 0: an ioeventfd. */
    uint32_t flags, padding;
    uint64_t datamatch;
};

#define VFU_DMA_READ 1U
#define VFU_DMA_WRITE 2U

/* Comes with the file's descriptor, or with none if it is not shared. */
struct vfu_dma_map {
    uint32_t argsz, flags;
    uint64_t offset;            /* In the file. */
    uint64_t addr, size;
};

#define VFU_DMA_UNMAP_ALL 2U

struct vfu_dma_unmap {
    uint32_t argsz, flags;
    uint64_t addr, size;
};

struct vfu_device_info {
    uint32_t argsz, flags, n_regions, n_irqs;
};

/* 'count' bytes follow in a write, and in the reply to a read. */
struct vfu_access {
    uint64_t offset;
    uint32_t region, count;
};

/* REGION_WRITE_MULTI is a 64-bit count and as many of these. */
struct vfu_write {
    struct vfu_access access;
    uint8_t data[8];
};

#endif /* lib/frontend/vm/host/vfio-user-msg.h */
