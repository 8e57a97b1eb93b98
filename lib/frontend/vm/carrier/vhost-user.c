/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/carrier/vhost-user.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/fd-msg.h"

#define MAX_PAYLOAD 1024

/* For each piece of a state, which QEMU passes on at the network's pace. */
#define TRANSFER_TIMEOUT_MS 600000

/* A message as it is sent: the payload is not aligned. */
struct packet {
    struct vhu_header header;
    uint8_t payload[MAX_PAYLOAD];
};

/* Copies the next request on 'fd' to '*r'.  The caller closes 'r->fd', also on
 * failure.  Returns 0, EAGAIN, ECONNRESET at the end, or EPROTO.  QEMU writes
 * a request in one piece. */
int
vhu_peek(int fd, struct vhu_request *r)
{
    const int flags = MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC;
    struct packet packet = { .header.size = 0 };
    struct fd_msg m;

    *r = (struct vhu_request) { .fd = -1 };

    ssize_t n = recvmsg(fd, fd_msg_in(&m, &r->header, sizeof r->header, 1),
                        flags);
    if (n <= 0) {
        return n < 0 && errno == EAGAIN ? EAGAIN : ECONNRESET;
    }
    fd_msg_take(&m, &r->fd);

    size_t size = sizeof r->header + r->header.size;
    if (r->header.size > MAX_PAYLOAD
        || recv(fd, &packet, size, flags) != (ssize_t) size) {
        return EPROTO;
    }
    memcpy(&r->log, packet.payload, sizeof r->log);
    return 0;
}

static bool
has_reply(const struct vhu_header *header)
{
    switch (header->type) {
    case VHU_GET_FEATURES:
    case VHU_SET_LOG_BASE:
    case VHU_GET_VRING_BASE:
    case VHU_GET_PROTOCOL_FEATURES:
    case VHU_GET_MAX_MEM_SLOTS:
    case VHU_SET_DEVICE_STATE_FD:
    case VHU_CHECK_DEVICE_STATE:
        return true;
    default:
        return header->flags & VHU_NEED_REPLY;
    }
}

/* Takes 'r' out of the socket, and replies 'value' if the client waits for
 * that.  Returns 0 or ECONNRESET. */
int
vhu_answer(int fd, const struct vhu_request *r, uint64_t value)
{
    struct packet packet;

    if (recv(fd, &packet, sizeof r->header + r->header.size,
             MSG_DONTWAIT) <= 0) {
        return ECONNRESET;
    }
    if (!has_reply(&r->header)) {
        return 0;
    }
    packet.header.flags = VHU_VERSION | VHU_REPLY;
    packet.header.size = r->header.type == VHU_SET_LOG_BASE ? 0 : sizeof value;
    memcpy(packet.payload, &value, sizeof value);

    ssize_t size = (ssize_t) sizeof packet.header + packet.header.size;
    return send(fd, &packet, size, MSG_DONTWAIT | MSG_NOSIGNAL) == size
           ? 0 : ECONNRESET;
}

/* The pipe of SET_DEVICE_STATE_FD.  These return 0, ECANCELED if 'stop_fd'
 * becomes readable, or another positive errno. */

/* A transfer on 'fd' has failed with errno.  Waits for 'events' if that may
 * help. */
static int
wait_for(int fd, short events, int stop_fd)
{
    struct pollfd fds[] = { { fd, events }, { stop_fd, POLLIN } };

    if (errno != EAGAIN) {
        return errno;
    }
    return !poll(fds, 2, TRANSFER_TIMEOUT_MS) ? ETIMEDOUT
           : fds[1].revents ? ECANCELED : 0;
}

int
vhu_write_state(int fd, int stop_fd, const uint8_t *bytes, size_t size)
{
    int error = fcntl(fd, F_SETFL, O_NONBLOCK) ? errno : 0;

    for (size_t done = 0; done < size && !error;) {
        ssize_t n = write(fd, bytes + done, size - done);

        if (n < 0) {
            error = wait_for(fd, POLLOUT, stop_fd);
        } else {
            done += n;
        }
    }
    return error;
}

/* Reads up to the end.  The caller frees '*bytesp', also on failure.  EBADMSG:
 * there are 'max_size' bytes or more. */
int
vhu_read_state(int fd, int stop_fd, size_t max_size, uint8_t **bytesp,
               size_t *sizep)
{
    int error = fcntl(fd, F_SETFL, O_NONBLOCK) ? errno : 0;
    size_t allocated = 0;

    *bytesp = NULL;
    *sizep = 0;
    for (ssize_t n = -1; n && !error;) {
        if (*sizep >= max_size) {
            return EBADMSG;
        }
        if (*sizep == allocated) {
            allocated = allocated ? 2 * allocated : 1 << 16;

            uint8_t *bytes = realloc(*bytesp, allocated);
            if (!bytes) {
                return ENOMEM;
            }
            *bytesp = bytes;
        }
        n = read(fd, *bytesp + *sizep, allocated - *sizep);
        if (n < 0) {
            error = wait_for(fd, POLLIN, stop_fd);
        } else {
            *sizep += n;
        }
    }
    return error;
}
