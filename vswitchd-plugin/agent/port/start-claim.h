/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_START_CLAIM_H
#define AGENT_PORT_START_CLAIM_H 1

/* The claim to a port for a VM that is about to boot.
 * ===================================================
 *
 * A device cannot tell whether its QEMU will boot a guest or load a state, so
 * it wants its port only when the guest runs.  The VM's manager knows earlier.
 * For a boot its hook repeats "pvrdma/claim" until the answer is final, and
 * mobility.c meanwhile treats the device like one whose guest runs.
 *
 * A claim does not take a port for which a saved state is awaited.  The
 * holder's row is the evidence by which that state is judged, should it be
 * loaded after all.  Such a port is free, and comes with the guest's driver.
 *
 * Place: agent/report/commands.c asks.
 *
 * Life cycle: a claim that has the port lasts until the device's next QEMU
 * ends.  Without a QEMU it lapses unless it is repeated, and with the device.
 */

struct ds;
struct port;

enum start_claim_answer {
    START_CLAIM_READY,          /* The VM may start. */
    START_CLAIM_WAITING,
    START_CLAIM_REFUSED,        /* The port is in use on a live host. */
};

enum start_claim_answer start_claim_ask(struct port *, struct ds *reason);

#endif /* agent/port/start-claim.h */
