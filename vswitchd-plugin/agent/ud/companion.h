/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UD_COMPANION_H
#define AGENT_UD_COMPANION_H 1

/* Address resolution on a VM's companion.
 * =======================================
 *
 * A VM whose vmxnet3 is a tap on the bridge asks for its peers' MACs there.
 * Nothing on the bridge answers for a process port, or for a port on a host to
 * which no Ethernet leads.  While a port with options:companion has a VM
 * session, the agent therefore reads the tap's ARP and neighbour discovery
 * frames from a packet socket, which works with any datapath.  It waits a
 * moment for an answer from the bridge, and writes its own to the tap only if
 * none came: it never takes an address from an owner that Ethernet reaches.
 *
 * Place: run by the main loop; asks agent/ud/neighbour.h.
 *
 * Life cycle: companion_run() creates and destroys responders as ports,
 * sessions and devices come and go.
 *
 * Trust: every frame is the guest's or a stranger's.  Each responder has a
 * budget of frames and a fixed number of open questions. */

struct port;

void companion_run(void);
void companion_wait(void);
void companion_clear(void);
const char *companion_get_problem(const struct port *);

#endif /* agent/ud/companion.h */
