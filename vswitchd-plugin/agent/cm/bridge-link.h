/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CM_BRIDGE_LINK_H
#define AGENT_CM_BRIDGE_LINK_H 1

/* The agent's socket to a port's ovs-pvrdma-cm.
 * =============================================
 *
 * Starts the process or finds the one that an earlier agent left, and moves
 * the messages of cm-bridge/bridge-msg.h without ever waiting for it.
 *
 * Place: cm-native.c embeds a link for each port that has a bridge.
 *
 * Life cycle: bridge_link_open(), then bridge_link_close(), which the callback
 * may call. */

#include <sys/types.h>

#include "agent/util/events.h"
#include "cm-bridge/bridge-msg.h"

struct bridge_link;

/* Handles a message of the bridge.  'msg' is NULL if the bridge is gone; the
 * callback must then close the link. */
typedef void bridge_link_cb(struct bridge_link *, struct bridge_msg *msg);

struct bridge_link {
    struct event_source socket;
    bridge_link_cb *cb;
    char *path;                 /* Of the socket's file. */
    pid_t pid;                  /* 0 if an earlier agent started it. */
    struct bridge_packet *first;        /* Messages that wait for room. */
    struct bridge_packet *last;         /* The newest of them, if any. */
    size_t n_queued;            /* Their number. */
};

int bridge_link_open(struct bridge_link *, const char *port, bool start,
                     bridge_link_cb *);
void bridge_link_close(struct bridge_link *, bool end_bridge);
void bridge_link_send(struct bridge_link *, const struct bridge_msg *, int fd);

#endif /* agent/cm/bridge-link.h */
