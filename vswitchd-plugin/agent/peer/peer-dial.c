/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/peer-dial.h"

#include <errno.h>
#include <sys/socket.h>

#include "common/source-address.h"
#include "coverage.h"
#include "openvswitch/poll-loop.h"
#include "stream.h"
#include "timeval.h"

#define CONNECT_MS 1000
#define LATE_MS 4000            /* As long as a link's probe takes to fail. */
#define HANDSHAKE_MS 20000
#define WINDOW 2

COVERAGE_DEFINE(peer_dial);

static int n_in_window;

static void
set_progress(struct peer_dial *dial, bool has_tcp, bool is_late)
{
    n_in_window += (has_tcp && !is_late) - (dial->has_tcp && !dial->is_late);
    dial->has_tcp = has_tcp;
    dial->is_late = is_late;
}

bool
peer_dial_has_room(void)
{
    return n_in_window < WINDOW;
}

/* Returns 0 or a positive errno.  'source' may be NULL. */
int
peer_dial_start(struct peer_dial *dial, const char *target,
                const struct in6_addr *source)
{
    COVERAGE_INC(peer_dial);
    source_address_set(source);

    int error = stream_open(target, &dial->stream, 0);
    dial->fd = source_address_get_socket();
    dial->started_at = time_msec();
    source_address_set(NULL);
    return error;
}

void
peer_dial_cancel(struct peer_dial *dial)
{
    stream_close(dial->stream);
    dial->stream = NULL;
    set_progress(dial, false, false);
}

static bool
is_connected(int fd)
{
    struct sockaddr_storage ss;
    socklen_t size = sizeof ss;

    return !getpeername(fd, (struct sockaddr *) &ss, &size);
}

/* Returns EAGAIN while the attempt runs.  Otherwise the attempt is over, with
 * 0 and a stream for the caller, with a positive errno, or with EOF. */
int
peer_dial_run(struct peer_dial *dial, struct stream **streamp)
{
    long long int age_ms = time_msec() - dial->started_at;

    stream_run(dial->stream);

    int error = stream_connect(dial->stream);
    if (error == EAGAIN) {
        set_progress(dial, dial->has_tcp || is_connected(dial->fd),
                     age_ms >= LATE_MS);
        if (age_ms < (dial->has_tcp ? HANDSHAKE_MS : CONNECT_MS)) {
            return EAGAIN;
        }
        error = ETIMEDOUT;
    } else if (!error) {
        *streamp = dial->stream;
        dial->stream = NULL;
    }
    peer_dial_cancel(dial);
    return error;
}

void
peer_dial_wait(const struct peer_dial *dial)
{
    stream_run_wait(dial->stream);
    stream_connect_wait(dial->stream);
    poll_timer_wait_until(dial->started_at + (!dial->has_tcp ? CONNECT_MS
                                              : !dial->is_late ? LATE_MS
                                              : HANDSHAKE_MS));
}
