/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_HOST_VFIO_USER_H
#define FRONTEND_VM_HOST_VFIO_USER_H 1

/* A vfio-user server for one PCI function.
 * ========================================
 *
 * Frames and checks the client's messages, answers those that describe the
 * function, and passes the others to the device.  It knows nothing of RDMA.
 * The server never sends a command: it reaches the guest's memory through the
 * descriptors of DMA_MAP only.
 *
 * Place: vm-loop.c calls vfu_run() when the socket is readable; pci.c
 * provides the operations.
 *
 * Thread-safety: none.
 *
 * Trust: every byte and descriptor is the client's.  A message that can be
 * framed gets an error reply if it is wrong; one that cannot ends the
 * connection. */

#include <linux/vfio.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>

#include "frontend/vm/host/vfio-user-msg.h"

#define VFU_MAX_FDS 8           /* In one message. */
#define VFU_MAX_DATA 4096       /* Bytes in one access to a region. */
#define VFU_MAX_MESSAGE 8192    /* Bytes. */

#define VFU_MAX_SIGNALS 2       /* Of one region. */

/* A word whose writes need not be messages, since their values do not matter.
 */
struct vfu_signal {
    uint64_t offset;
    int fd;                     /* An eventfd that each write signals. */
};

struct vfu_region {
    uint64_t size;              /* Bytes; 0: the function has none. */
    int fd;                     /* File that the client may map, or -1. */
    uint64_t map_size;          /* With 'fd': the bytes after are trapped. */
    struct vfu_signal signals[VFU_MAX_SIGNALS];
    size_t n_signals;
};

/* Those that can fail return 0 or a positive errno. */
struct vfu_ops {
    /* 'fd' stays the server's; -1: the memory is not shared. */
    int (*dma_map)(void *aux, const struct vfu_dma_map *, int fd);
    int (*dma_unmap)(void *aux, uint64_t addr, uint64_t size);

    /* The access lies inside the region. */
    int (*read)(void *aux, const struct vfu_access *, uint8_t *data);
    int (*write)(void *aux, const struct vfu_access *, const uint8_t *data);

    /* Takes the eventfd of an MSI-X vector; -1: it has none any more. */
    void (*set_vector)(void *aux, unsigned int vector, int fd);
    void (*reset)(void *aux);

    /* The client offers to take signals.  Returns true if the regions now have
     * any.  May be NULL. */
    bool (*offer_signals)(void *aux);

    /* Tells of a message that was refused. */
    void (*complain)(void *aux, const char *line);
};

/* The server's place in the client's stream.  A successor can go on from it
 * wherever the process is killed, and answers each message exactly once.  That
 * is why the system calls are recvmmsg() and sendmmsg(): the kernel itself
 * stores here that it has transferred something. */
struct vfu_stream {
    volatile uint32_t greeted;  /* VERSION has been answered, or is being. */
    volatile uint32_t n_bytes;  /* Received, in 'input'... */
    volatile uint32_t n_done;   /* ...and handled. */
    volatile uint32_t rx_start; /* Where 'rx' puts its bytes. */
    volatile uint32_t tx_end;   /* Behind the message that 'tx' answers. */
    struct mmsghdr rx, tx;      /* 'msg_len' is 0 between two transfers. */

    /* A message begins in the first half. */
    uint8_t input[2 * VFU_MAX_MESSAGE];
};

struct vfu_server {
    /* The user sets these before the first vfu_run(). */
    const struct vfu_ops *ops;
    void *aux;
    struct vfu_region regions[VFIO_PCI_NUM_REGIONS];
    unsigned int n_vectors;     /* Of MSI-X. */
    bool keeps_blocker;         /* Never repeat VFU_OWN_MIGRATION. */

    int fd;                     /* The connection. */
    struct vfu_stream *stream;  /* The user's memory. */
    int fds[VFU_MAX_FDS];       /* Of the last message of the input. */
    size_t n_fds;
    bool lost_fds;              /* That message had more. */
};

void vfu_init(struct vfu_server *, int fd, struct vfu_stream *);
void vfu_resume(struct vfu_server *, int fd, struct vfu_stream *);
void vfu_uninit(struct vfu_server *);
int vfu_run(struct vfu_server *);
int vfu_handle_input(struct vfu_server *);
void vfu_finish(struct vfu_server *);

void vfu_refuse(int fd);

/* Has the server handled all that it has received? */
static inline bool
vfu_is_between_messages(const struct vfu_server *server)
{
    return !server->stream->n_bytes;
}

#endif /* lib/frontend/vm/host/vfio-user.h */
