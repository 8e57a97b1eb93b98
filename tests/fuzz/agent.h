/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FUZZ_AGENT_H
#define FUZZ_AGENT_H 1

/* An agent in the fuzzer's process, and its guests' sockets.
 * ==========================================================
 *
 * The agent has real ports and sessions, and the fuzzer takes the place of the
 * database and of sysfs.  This host is "m": "a" drives its channels to it, and
 * it drives those to "z".  No host answers a dial.  10.0.0.9 is a native
 * endpoint, and the uplink has the GID 10.0.0.3.
 *
 * Life cycle: fuzz_agent_init() once; then fuzz_agent_add_port() for each port
 * and fuzz_agent_set_ports().  The run directory is removed at exit. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "wire/port-msg.h"

struct fuzz_input;
struct port_config;
struct shash;

/* A packet from the agent to a guest. */
struct fuzz_packet {
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
        uint64_t align;
    };
    int fd;                     /* Its first descriptor, or -1. */
};

const char *fuzz_agent_init(void);
struct port_config *fuzz_agent_add_port(struct shash *configs,
                                        const char *name);
void fuzz_agent_set_ports(struct shash *configs);
void fuzz_agent_set_uplink(bool up);
bool fuzz_agent_has_uplink(void);
void fuzz_agent_run_far(void);
void fuzz_agent_run_once(void);
void fuzz_agent_check_clean(uint64_t fds);

int fuzz_guest_connect(const char *port);
void fuzz_guest_send(int sock, const void *data, size_t size, int fd,
                     size_t n_fds);
int fuzz_guest_open(const char *port, uint16_t hello_flags);
void fuzz_guest_say(int sock, struct fuzz_input *);
void fuzz_guest_forget(void);
bool fuzz_guest_receive(int sock, struct fuzz_packet *);

#endif /* tests/fuzz/agent.h */
