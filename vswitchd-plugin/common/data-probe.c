/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/data-probe.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "openvswitch/poll-loop.h"
#include "socket-util.h"
#include "timeval.h"
#include "util.h"

static void
finish(struct data_probe *probe, int error)
{
    /* The kernel is not to go on repeating a lost segment. */
    const struct linger at_once = { .l_onoff = 1 };

    setsockopt(probe->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close(probe->fd);
    probe->error = error;
}

void
data_probe_start(struct data_probe *probe, const char *ip, uint16_t port,
                 int timeout_ms)
{
    char *target = xasprintf(strchr(ip, ':') ? "[%s]:%u" : "%s:%u", ip, port);
    struct sockaddr_storage ss;
    bool valid = inet_parse_active(target, 0, &ss, false, NULL);

    free(target);
    *probe = (struct data_probe) { .error = EDESTADDRREQ,
                                   .deadline = time_msec() + timeout_ms };
    if (!valid) {
        return;
    }
    probe->fd = socket(ss.ss_family,
                       SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    probe->error = probe->fd < 0 ? errno : EAGAIN;
    if (probe->fd >= 0
        && connect(probe->fd, (struct sockaddr *) &ss, ss_length(&ss))
        && errno != EINPROGRESS) {
        finish(probe, errno == EAGAIN ? EADDRNOTAVAIL : errno);
    }
}

/* Sends no more than one segment, since virtual links pass a batch of segments
 * whatever their MTU is.  Returns EAGAIN, or why it failed. */
static int
send_segment(struct data_probe *probe)
{
    socklen_t length = sizeof probe->size;

    if (getsockopt(probe->fd, IPPROTO_TCP, TCP_MAXSEG, &probe->size,
                   &length)) {
        return errno;
    }

    void *zeros = xzalloc(probe->size);
    int error = (send(probe->fd, zeros, probe->size, MSG_NOSIGNAL) < 0 ? errno
                 : EAGAIN);

    free(zeros);
    return error;
}

/* An agent that closes over unread bytes resets the connection.  One that got
 * none closes in order, after a while. */
static int
check_arrival(const struct data_probe *probe, bool expired)
{
    int n_unacknowledged = probe->size;
    char byte;
    int error = recv(probe->fd, &byte, 1, 0) < 0 ? errno : 0;

    ioctl(probe->fd, SIOCOUTQ, &n_unacknowledged);
    if (error == ECONNRESET || n_unacknowledged < probe->size) {
        return 0;
    }
    return error == EAGAIN && !expired ? EAGAIN : EMSGSIZE;
}

/* Advances 'probe'.  Returns true if it goes on. */
bool
data_probe_run(struct data_probe *probe)
{
    bool expired = time_msec() >= probe->deadline;
    int error;

    if (probe->error != EAGAIN) {
        return false;
    }
    if (probe->size) {
        error = check_arrival(probe, expired);
    } else {
        error = check_connection_completion(probe->fd);
        if (!error && !expired) {
            error = send_segment(probe);
        } else if (error == EAGAIN && expired) {
            error = ETIMEDOUT;
        }
    }
    if (error != EAGAIN) {
        finish(probe, error);
    }
    return error == EAGAIN;
}

void
data_probe_wait(const struct data_probe *probe)
{
    if (probe->error == EAGAIN) {
        poll_fd_wait(probe->fd, probe->size ? POLLIN : POLLOUT);
        poll_timer_wait_until(probe->deadline);
    }
}

void
data_probe_cancel(struct data_probe *probe)
{
    if (probe->error == EAGAIN) {
        finish(probe, ECANCELED);
    }
}
