/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_FD_MSG_H
#define BASE_FD_MSG_H 1

/* A message with descriptors on a Unix socket.
 * ============================================
 *
 * The caller makes the system call, with the header that it gets here. */

#include <stddef.h>
#include <string.h>
#include <sys/socket.h>

#define FD_MSG_MAX_FDS 32

struct fd_msg {
    struct msghdr hdr;
    struct iovec iov;
    alignas(struct cmsghdr) char control[CMSG_SPACE(FD_MSG_MAX_FDS
                                                     * sizeof(int))];
};

/* Prepares 'm' to receive 'size' bytes into 'data', and up to 'max_fds' > 0
 * descriptors.  The kernel closes any further ones and sets MSG_CTRUNC. */
static inline struct msghdr *
fd_msg_in(struct fd_msg *m, void *data, size_t size, size_t max_fds)
{
    m->iov = (struct iovec) { data, size };
    m->hdr = (struct msghdr) {
        .msg_iov = &m->iov, .msg_iovlen = 1, .msg_control = m->control,
        .msg_controllen = CMSG_LEN(max_fds * sizeof(int)),
    };
    return &m->hdr;
}

/* Stores the descriptors that 'm' has received in 'fds', which has room for
 * the 'max_fds' of fd_msg_in().  Returns how many there are. */
static inline size_t
fd_msg_take(struct fd_msg *m, int fds[])
{
    const struct cmsghdr *c = CMSG_FIRSTHDR(&m->hdr);

    if (!c || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS) {
        return 0;
    }
    memcpy(fds, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
    return (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);
}

/* Prepares 'm' to send the 'size' bytes at 'data' with 'n_fds' descriptors,
 * which may be none. */
static inline struct msghdr *
fd_msg_out(struct fd_msg *m, const void *data, size_t size, const int fds[],
           size_t n_fds)
{
    const struct cmsghdr c = { .cmsg_len = CMSG_LEN(n_fds * sizeof(int)),
                               .cmsg_level = SOL_SOCKET,
                               .cmsg_type = SCM_RIGHTS };

    fd_msg_in(m, (void *) data, size, n_fds);
    if (n_fds) {
        memcpy(m->control, &c, sizeof c);
        memcpy(m->control + CMSG_LEN(0), fds, n_fds * sizeof(int));
    } else {
        m->hdr.msg_controllen = 0;
    }
    return &m->hdr;
}

#endif /* lib/base/fd-msg.h */
