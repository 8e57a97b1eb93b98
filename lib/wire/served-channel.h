/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef WIRE_SERVED_CHANNEL_H
#define WIRE_SERVED_CHANNEL_H 1

/* Completion events that the progress thread handles itself.
 * ==========================================================
 *
 * A message wakes the progress thread, and its event would wake a thread of
 * the program too.  On a served channel the progress thread calls 'handler'
 * instead, with the CQ's context and without a lock.  That counts as taking
 * and acknowledging the event.  Events that arise elsewhere still take the
 * channel's descriptor, so a thread has to wait in ibv_get_cq_event().
 *
 * The handler may poll, arm, post and stop a QP.  It must not call a verb that
 * asks the agent, nor wait for a thread that does.  It may be called for a CQ
 * that was destroyed just before.
 *
 * The program promises to signal a request before a send queue is full.  So no
 * ACK of unsignaled requests wakes it.
 *
 * A context can have one served channel, from before its first QP on.  That
 * channel cannot be destroyed.
 *
 * Place: ovs-pvrdma-nvme finds the function in the preloaded library, by
 * dlsym().  It is no interface for other programs. */

struct ibv_comp_channel;

#define SERVED_CHANNEL_SYMBOL "pvrdma_serve_channel"

struct served_channel {
    void (*handler)(void *cq_context);

    /* The program answers each SEND by one of its own, which carries the
     * acknowledgement.  So a bare ACK need not wake the peer. */
    bool answers_sends;
};

/* Returns 0, EOPNOTSUPP for an adapter's channel, or EBUSY for a second
 * one. */
int pvrdma_serve_channel(struct ibv_comp_channel *, struct served_channel);

#endif /* lib/wire/served-channel.h */
