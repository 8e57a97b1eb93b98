/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_PORT_HOSTS_H
#define CTL_DEFINITIONS_PORT_HOSTS_H 1

/* The setting host= of a port.
 * ============================
 *
 * It names one host, which goes to Port:requested_host, or a list among which
 * the port follows its VM.  A list goes to Port:hosts, and its first host to
 * Port:requested_host too, which is all that older agents read.
 *
 * Place: define.c sets it; the others read it. */

struct ctl_context;
struct pvrec_port;

void port_hosts_set(struct ctl_context *, const struct pvrec_port *,
                    const char *value);
void port_hosts_clear(const struct pvrec_port *);
char *port_hosts_format(const struct pvrec_port *);
const char *port_hosts_get_place(const struct pvrec_port *);

#endif /* ctl/definitions/port-hosts.h */
