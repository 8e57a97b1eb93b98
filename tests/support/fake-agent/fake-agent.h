/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_FAKE_AGENT_H
#define CONFORMANCE_FAKE_AGENT_H 1

/* A small agent for tests.
 * ========================
 *
 * One thread that serves some port sockets in a temporary directory: leases,
 * channels between any two of its sessions, tickets that its successor takes
 * on trust.  It has no switch behind it: every port reaches every other.
 * Messages come in the order in which vswitchd-plugin/agent sends them, which
 * is the reference.
 *
 * Ports are numbered 0 ... FAKE_AGENT_PORTS - 1 and have the GIDs that
 * fake_agent_gid() tells.  Each port has the same QP numbers to give out:
 * ports are namespaces.
 *
 * In native mode port 0 is one with options:ids=native, and whoever opens it
 * may use the device.  FAKE_NATIVE_GID, the first one of fake-ibverbs,
 * is a native endpoint.
 *
 * Thread-safety: the functions below from one thread at a time; a process
 * forked from the test's may use the directories, and nothing else. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "support/fake-agent/fake-router.h"

struct fake_agent;

#define FAKE_AGENT_PORTS 4
#define FAKE_HW_VERSION 18      /* Of the ports, unless it is changed. */
#define FAKE_BURST_NS 4000000   /* Of a rate limit. */
#define FAKE_NATIVE_GID { 0xfe, 0x80, [8] = 2, [15] = 1 }

/* What joins two endpoints. */
enum fake_streams {
    FAKE_NO_STREAMS,            /* Shared memory. */
    FAKE_TCP,                   /* TCP over the loopback interface, with
                                 * small buffers, so that they fill. */
    FAKE_UNIX,                  /* Unix streams. */
    FAKE_HCA,                   /* The device that fake-ibverbs has. */
    FAKE_ROCE,                  /* Taps: see fake-router.h. */
    FAKE_TRANSPORT,             /* As FAKE_TCP, until fake-ibverbs takes over
                                 * as the transport. */
};

struct fake_agent *fake_agent_create(void);
void fake_agent_destroy(struct fake_agent *);
void fake_agent_stop(struct fake_agent *);
void fake_agent_start(struct fake_agent *);

const char *fake_agent_dir(const struct fake_agent *, unsigned int port);
void fake_agent_gid(unsigned int port, uint8_t gid[16]);

void fake_agent_send_changed(struct fake_agent *);
void fake_agent_set_port(struct fake_agent *, unsigned int port, bool up,
                         unsigned int n_gids);
void fake_agent_use_ipv4(struct fake_agent *);
void fake_agent_revoke_all(struct fake_agent *);
void fake_agent_set_max_lanes(struct fake_agent *, unsigned int);
void fake_agent_set_direct(struct fake_agent *, unsigned int ports,
                           unsigned int ring_owners);
void fake_agent_set_native(struct fake_agent *, bool);
void fake_agent_set_fail_fast(struct fake_agent *, bool);
void fake_agent_set_hw_version(struct fake_agent *, unsigned int);
void fake_agent_set_max_objects(struct fake_agent *, uint32_t);
void fake_agent_refuse_leases(struct fake_agent *, bool);
void fake_agent_set_bindings(struct fake_agent *, bool);
void fake_agent_set_bound_gap(struct fake_agent *, unsigned int ms);
void fake_agent_set_max_pinned(struct fake_agent *, uint64_t);
void fake_agent_set_rate(struct fake_agent *, uint64_t rate);
uint64_t fake_agent_get_waited_ns(struct fake_agent *);
void fake_agent_set_qos(struct fake_agent *, uint16_t qos);
void fake_agent_set_translated(struct fake_agent *, bool);
void fake_agent_lose_keys(struct fake_agent *, unsigned int ops);
void fake_agent_say_again(struct fake_agent *);
void fake_agent_stall(struct fake_agent *, bool);
unsigned int fake_agent_n_keys(struct fake_agent *, unsigned int op);
void fake_agent_set_streams(struct fake_agent *, enum fake_streams);
void fake_agent_set_faults(struct fake_agent *, struct fake_router_faults);
void fake_agent_give_tap(struct fake_agent *, int fd, uint32_t mtu);
void fake_agent_change_path(struct fake_agent *, enum fake_streams);
bool fake_agent_end_old_paths(struct fake_agent *);
void fake_agent_cut_after(struct fake_agent *, uint32_t mean);
void fake_agent_cut_streams(struct fake_agent *);
bool fake_agent_inject(struct fake_agent *, const void *, size_t);
void fake_agent_hold_streams(struct fake_agent *, bool);
unsigned int fake_agent_n_streams(struct fake_agent *);
int fake_agent_n_transports(struct fake_agent *);
void fake_agent_catch_up(struct fake_agent *);
void fake_agent_call_all_back(struct fake_agent *);
size_t fake_agent_n_requests(struct fake_agent *, bool bound);
unsigned int fake_agent_n_sessions(struct fake_agent *);
unsigned int fake_agent_n_resumed(struct fake_agent *);
unsigned int fake_agent_n_resolves(struct fake_agent *);

#endif /* tests/support/fake-agent/fake-agent.h */
