/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_DATA_PROBE_H
#define COMMON_DATA_PROBE_H 1

/* A test of the way to another host's data port.
 * ==============================================
 *
 * The probe connects and sends one TCP segment of the largest size.  A network
 * whose MTU is below the hosts' passes the handshake and drops that segment.
 * The other agent, of any version, takes it for a wrong hello and hangs up.
 *
 * Place: "pvrdma-ctl doctor", and agent/peer/data-paths.c.
 *
 * Life cycle: data_probe_start(); data_probe_run() and data_probe_wait() in a
 * poll loop until the former returns false; or data_probe_cancel().
 *
 * Thread-safety: one thread for each probe. */

#include <stdint.h>

#define DATA_PROBE_MTU_REMEDY                                           \
    "lower the MTU of the hosts' interfaces, or raise that of the "     \
    "network between them"

struct data_probe {
    /* The outcome: 0; EAGAIN while it runs; EMSGSIZE if the segment was lost;
     * otherwise why there was no connection. */
    int error;
    int size;                   /* Of the segment, bytes; 0: not yet sent. */

    /* While it runs. */
    int fd;                     /* The socket. */
    long long int deadline;     /* In time_msec(). */
};

void data_probe_start(struct data_probe *, const char *ip, uint16_t port,
                      int timeout_ms);
bool data_probe_run(struct data_probe *);
void data_probe_wait(const struct data_probe *);
void data_probe_cancel(struct data_probe *);

#endif /* common/data-probe.h */
