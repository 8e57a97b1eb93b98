/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/tcp-abort.h"

#include <linux/sock_diag.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Makes the last close() of 'fd' an abort, also that by a process's end. */
void
tcp_abort_on_close(int fd)
{
    const struct linger at_once = { .l_onoff = 1, .l_linger = 0 };

    setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

/* Returns true if a packet of 'fd' waits in this host, below TCP. */
bool
tcp_abort_has_packets(int fd)
{
    uint32_t info[SK_MEMINFO_VARS] = { };
    socklen_t size = sizeof info;

    return !getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info, &size)
           && info[SK_MEMINFO_WMEM_ALLOC];
}

/* Ends the stream 'fd' for each process that has it, and drops what the peer's
 * kernel has not acknowledged.  A peer that has got all bytes sees an ordinary
 * end.  'fd' stays the caller's.
 *
 * Returns true if bytes may still leave, until tcp_abort_has_packets() says
 * no.  Otherwise that function counts only the FIN and the RST. */
bool
tcp_abort(int fd)
{
    const sa_family_t nowhere = AF_UNSPEC;
    bool has_packets = tcp_abort_has_packets(fd);

    shutdown(fd, SHUT_WR);

    /* The C library's connect() is a cancellation point.  The relay's filter
     * allows only this size, which no address has. */
    syscall(SYS_connect, fd, &nowhere, sizeof nowhere);
    return has_packets;
}
