/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_PORT_TERMS_H
#define COMMON_PORT_TERMS_H 1

/* The terms of a port on one of its hosts.
 * ========================================
 *
 * A definition holds on all hosts.  What is set with ovs-vsctl holds on one,
 * and does not follow a VM.  So a VM may move only to a host whose binding has
 * each restriction of its present one, and whose device offers as much.
 *
 * Place: the agent refuses such a move, and the doctor foretells that.
 *
 * Trust: hosts write the bindings. */

struct port_options;
struct pvrec_port_binding;
struct smap;

/* Keys of Port_Binding:options; ovsdb/pvrdma.xml describes them. */
#define PORT_TERMS_DEVICE "device"
#define PORT_TERMS_DISABLED "disabled"
#define PORT_TERMS_FAULTY "faulty"
#define PORT_TERMS_OWN_PEERS "own-peers"
#define PORT_TERMS_UNRULED "unruled"

void port_terms_put_device(const struct port_options *, struct smap *);
char *port_terms_find_loss(const struct pvrec_port_binding *from,
                           const struct pvrec_port_binding *to);

#endif /* common/port-terms.h */
