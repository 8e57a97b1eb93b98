/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef SUPPORT_VM_CLIENT_H
#define SUPPORT_VM_CLIENT_H 1

/* A vfio-user client for tests.
 * =============================
 *
 * Plays QEMU's part on a connected Unix stream: one request at a time, each
 * with a time limit.
 *
 * Place: vm-driver.h builds on it; tests of the protocol call it directly.
 *
 * Source: the messages, "vfc_*", follow QEMU's docs/interop/vfio-user.rst and
 * not the server's header.
 *
 * Errors: functions return 0, the errno of the server's error reply,
 * ECONNRESET if the server has closed the connection, ETIMEDOUT if it does not
 * answer, or EBADMSG if its reply does not fit the request.
 *
 * Thread-safety: any thread may make requests; vm_client_send() and
 * vm_client_receive() need the client to themselves. */

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define VM_CLIENT_MAX_FDS 32
#define VM_CLIENT_MAX_PAYLOAD 8192

enum vfc_command {
    VFC_VERSION = 1,
    VFC_DMA_MAP, VFC_DMA_UNMAP,
    VFC_DEVICE_GET_INFO, VFC_DEVICE_GET_REGION_INFO,
    VFC_DEVICE_GET_REGION_IO_FDS, VFC_DEVICE_GET_IRQ_INFO, VFC_DEVICE_SET_IRQS,
    VFC_REGION_READ, VFC_REGION_WRITE,
    VFC_DEVICE_RESET = 13,
    VFC_REGION_WRITE_MULTI = 15,
};

enum vfc_header_flags {
    VFC_TYPE_MASK = 0x0f,
    VFC_REPLY = 0x01,           /* A type. */
    VFC_NO_REPLY = 0x10,
    VFC_ERROR = 0x20,
};

enum vfc_dma_flags { VFC_DMA_READ = 0x01, VFC_DMA_WRITE = 0x02 };

struct vfc_header {
    uint16_t id, command;
    uint32_t size;              /* Of the whole message, bytes. */
    uint32_t flags, error;
};

/* Payloads. */
struct vfc_version {
    uint16_t major, minor;
};

struct vfc_dma_map {
    uint32_t argsz, flags;
    uint64_t offset, addr, size;
};

struct vfc_dma_unmap {
    uint32_t argsz, flags;
    uint64_t addr, size;
};

struct vfc_device_info {
    uint32_t argsz, flags, n_regions, n_irqs;
};

struct vfc_region_io_fds {
    uint32_t argsz, flags, index, count;
};

struct vfc_io_fd {
    uint64_t offset, size;
    uint32_t fd_index, type, flags, padding;
    uint64_t datamatch;
};

struct vfc_access {
    uint64_t offset;
    uint32_t region, count;
};

struct vfc_write {
    struct vfc_access access;
    uint8_t data[8];
};

struct vm_client {
    int fd;                     /* The connection. */
    pthread_mutex_t mutex;      /* Held from a request to its reply. */
    uint16_t last_id;           /* Of the last request. */
};

struct vm_reply {
    struct vfc_header header;
    int fd;                     /* The caller's to close; -1 if none came. */
    size_t size;                /* Of 'payload', bytes. */
    uint8_t payload[VM_CLIENT_MAX_PAYLOAD];
};

/* A region of the device, and the part of it that the client has mapped. */
struct vm_region {
    uint64_t size;              /* Bytes; 0 if the device has none. */
    uint8_t *map;               /* NULL if the device offers no mapping. */
    uint64_t map_offset;        /* Of 'map' in the region. */
    uint64_t map_size;          /* Bytes. */

    /* A write to one of these words is no message.  Only the first word's
     * eventfd is received, and signalled. */
    uint64_t signal_offsets[2];
    uint32_t n_signals;
    int signal_fd;
};

int vm_client_connect(const char *path, int *fdp);
void vm_client_init(struct vm_client *, int fd);
void vm_client_uninit(struct vm_client *);

int vm_client_send(struct vm_client *, const void *, size_t, const int *fds,
                   size_t n_fds);
int vm_client_receive(struct vm_client *, struct vm_reply *);
int vm_client_call(struct vm_client *, uint16_t command, const void *, size_t,
                   const int *fds, size_t n_fds, struct vm_reply *);

int vm_client_version(struct vm_client *);
int vm_client_dma_map(struct vm_client *, int fd, uint64_t offset,
                      uint64_t addr, uint64_t size, uint32_t flags);
int vm_client_dma_unmap(struct vm_client *, uint64_t addr, uint64_t size);
int vm_client_region_open(struct vm_client *, uint32_t index,
                          struct vm_region *);
int vm_client_greet(struct vm_client *, bool offers_signals, uint32_t index,
                    struct vm_region *);
void vm_client_region_close(struct vm_region *);
int vm_client_set_irqs(struct vm_client *, const int *fds, uint32_t n_fds);
int vm_client_read32(struct vm_client *, uint32_t region, uint64_t offset,
                     uint32_t *valuep);
int vm_client_write32(struct vm_client *, uint32_t region, uint64_t offset,
                      uint32_t value);
int vm_client_reset(struct vm_client *);

#endif /* tests/support/vm-client.h */
