/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PORT_SOCKET_H
#define AGENT_PORT_SOCKET_H 1

/* A port's directory and listening socket.
 * ========================================
 *
 * '<rundir>/pvrdma/<port>/' (0755) is what a container mounts; 'sock' in it
 * (0660) is what an endpoint connects to.  Whoever may open it may be that
 * guest.  The socket appears under its name only once it listens and belongs
 * to its owner, and replaces what an earlier agent left there.
 *
 * A socket without an owner of its own is also open to the VM user
 * (agent/config/vm-user.h), by a POSIX ACL.
 *
 * The users of a Kubernetes pod are not known.  Its port's socket is therefore
 * open to all users (0666) unless it has an owner, and the directory is closed
 * to them (0700).  The pod mounts the subdirectory 'pod' (0755), which has a
 * second link to the socket.
 *
 * With --public-sockets every socket has mode 0666, whatever its owner.  Only
 * the directories above '<rundir>/pvrdma' then keep users out.
 *
 * Place: agent/port/port.c.  Pure file system work, no knowledge of ports.
 *
 * Life cycle: an ordinary stop leaves everything; endpoints come back by the
 * same name.  port_socket_remove() when the port is gone. */

#include <stdbool.h>
#include <sys/types.h>

struct sset;

int port_socket_init(const char *rundir, char **dirp);
void port_socket_open_to_all(void);
uid_t port_socket_get_switch_user(void);
bool port_socket_reclaim(void);
char *port_socket_open(const char *port, const char *owner, bool for_pod,
                       int *fdp);
char *port_socket_set_owner(const char *port, const char *owner);
char *port_socket_admit_vm_user(const char *port, const char *owner);
void port_socket_remove(const char *port);
void port_socket_reconcile(const struct sset *ports);

#endif /* agent/port/port-socket.h */
