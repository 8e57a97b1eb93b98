/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_FAR_RESOLVE_H
#define AGENT_FAR_RESOLVE_H 1

/* Destinations of UD QPs that are on other hosts.
 * ===============================================
 *
 * As agent/ud/resolve.h has it for one host, in three steps, of which each may
 * wait: the other host's agent is reached, it finds the session that has the
 * QP, and the two sessions get a channel.  Then the asker is told.
 *
 *     asker's agent                          the other one
 *        resolve {qpn, peer_gid, peer_qpn} ---->  looks for the QP
 *        <----- resolved {target}, or {reason}
 *        far_channel_get() ===================>   opens, or is asked to open
 *        RESOLVED to the endpoint
 *
 * Meanwhile the QP's later datagrams wait behind the first, so this takes
 * WAIT_MS at most; then there is no way, and the endpoint, with a later
 * datagram, asks again.
 *
 * Place: resolve.c begins and is told the end; far-channel.c says
 * which channels came about, or did not; agent/far.c brings messages.
 *
 * Trust: as far-wish.h: a host may ask for the ports that it holds. */

#include <stdbool.h>

#include "agent/path/path.h"
#include "agent/peer/far-json.h"

struct channel;
struct far_end;
struct port;
struct resolve;
struct session;

void far_resolve_begin(struct resolve *, const struct path_decision *);
void far_resolve_set(struct resolve *, const struct path_decision *);
void far_resolve_forget(struct resolve *);

far_handler far_resolve_handle_resolve, far_resolve_handle_resolved,
    far_resolve_handle_unwanted;
void far_resolve_host_up(const char *host);
bool far_resolve_wants(const struct session *, const struct far_end *);
void far_resolve_channel_open(const struct channel *);
void far_resolve_channel_gone(const struct channel *);
void far_resolve_run(void);
void far_resolve_wait(void);

#endif /* agent/ud/far-resolve.h */
