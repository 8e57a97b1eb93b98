/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_SOURCE_ADDRESS_H
#define COMMON_SOURCE_ADDRESS_H 1

/* The source address of outgoing connections.
 * ===========================================
 *
 * Open vSwitch's streams cannot be given a source, and do not show their
 * sockets.  So the programs are linked with --wrap=connect, and the wrapper
 * binds each socket that connects while a source is set:
 *
 *     source_address_set(&ip);
 *     error = stream_open(target, &stream, 0);
 *     source_address_set(NULL);
 *
 * A source that the host lacks, or that is of another family, is ignored.
 *
 * Place: agent/peer/, and the probes of "pvrdma-ctl doctor".
 *
 * Thread-safety: each thread has its own source. */

#include <netinet/in.h>

void source_address_set(const struct in6_addr *);
int source_address_get_socket(void);
struct in6_addr source_address_get_default(const struct in6_addr *,
                                           const char *peer_ip);
bool source_address_is_default(const struct in6_addr *, const char *peer_ip);

#endif /* common/source-address.h */
