/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Listeners.  Each has an id for every address of the port on an uplink, and
 * none for the wildcard: other ports and the host have the other addresses. */

#include "cm-bridge/bridge.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define MAX_LISTENERS 4096      /* Of the port. */
#define BACKLOG 1024            /* Unread requests of an id. */

struct listener {
    struct list node;           /* In 'listeners'. */
    struct bridge_session *session;     /* Gets the requests. */
    uint32_t service;           /* Port space << 16 | port number. */
    int error;                  /* The failure that was logged last, or 0. */
    size_t n_ids;               /* Used elements of 'ids'. */
    struct rdma_cm_id *ids[PORT_MSG_MAX_GIDS];
};

static struct list listeners = { &listeners, &listeners };
static size_t n_listeners;

static bool
listens_at(const struct listener *l, const uint8_t gid[16])
{
    for (size_t i = 0; i < l->n_ids; i++) {
        uint8_t own[16];

        bridge_addr_to_gid(rdma_get_local_addr(l->ids[i]), own);
        if (!memcmp(own, gid, sizeof own)) {
            return true;
        }
    }
    return false;
}

/* Returns 0 or a positive errno. */
static int
add_id(struct listener *l, const uint8_t gid[16])
{
    struct rdma_cm_id *id = NULL;
    int error = bridge_id_create(l->service, l, &id);

    if (error) {
        return error;
    }
    error = bridge_id_bind(id, gid, (uint16_t) l->service);
    if (!error && rdma_listen(id, BACKLOG)) {
        error = errno;
    }
    if (error) {
        rdma_destroy_id(id);
    } else {
        l->ids[l->n_ids++] = id;
    }
    return error;
}

/* Makes 'l' listen at the port's present addresses.  Returns 0 or a positive
 * errno; after a failure other than EACCES the next tick tries again. */
static int
refresh(struct listener *l)
{
    int error = 0;

    for (size_t i = l->n_ids; i-- > 0;) {
        uint8_t gid[16];

        bridge_addr_to_gid(rdma_get_local_addr(l->ids[i]), gid);
        if (!bridge_find_gid(gid)) {
            rdma_destroy_id(l->ids[i]);
            l->ids[i] = l->ids[--l->n_ids];
        }
    }
    for (uint32_t i = 0; i < bridge_config.n_gids; i++) {
        const uint8_t *gid = bridge_config.gids[i].raw;
        int failure = listens_at(l, gid) ? 0 : add_id(l, gid);

        error = error ? error : failure;
    }
    if (error && error != l->error) {
        bridge_note("cannot listen for native endpoints at port number %u: %s",
                    (uint16_t) l->service,
                    error == EACCES ? "it is privileged; use 1024 or above"
                    : error == EADDRINUSE ? "the host uses it at this address "
                                            "or at all; see \"rdma resource "
                                            "show cm_id\""
                    : strerror(error));
    }
    l->error = error;
    if (error && error != EACCES) {
        bridge_want_tick();
    }
    return error;
}

/* Sends native endpoints' requests for 'service' to 'session'.  Returns 0 or
 * a positive errno.  Except for ENOSPC and ENOMEM, the listener exists after a
 * failure too, and hears at the addresses that it could bind. */
int
bridge_listen(struct bridge_session *session, uint32_t service)
{
    if (!bridge_carries(service)) {
        return 0;
    }
    if (n_listeners >= MAX_LISTENERS) {
        return ENOSPC;
    }

    struct listener *l = calloc(1, sizeof *l);
    if (!l) {
        return ENOMEM;
    }
    l->session = session;
    l->service = service;
    list_push_back(&listeners, &l->node);
    n_listeners++;
    return refresh(l);
}

/* Ends the listener of 'session' for 'service', or all of them if that is
 * CM_SERVICE_ANY. */
void
bridge_unlisten(const struct bridge_session *session, uint32_t service)
{
    for (struct list *node = listeners.next; node != &listeners;) {
        struct listener *l = LIST_ELEMENT(node, struct listener, node);

        node = node->next;
        if (l->session == session
            && (l->service == service || service == CM_SERVICE_ANY)) {
            for (size_t i = 0; i < l->n_ids; i++) {
                rdma_destroy_id(l->ids[i]);
            }
            list_remove(&l->node);
            n_listeners--;
            free(l);
        }
    }
}

/* Follows a change of addresses, and repeats what has failed. */
void
bridge_listen_refresh(void)
{
    LIST_FOR_EACH (struct listener, l, node, &listeners) {
        refresh(l);
    }
}

/* Handles a CONNECT_REQUEST. */
void
bridge_listen_handle_request(const struct rdma_cm_event *event)
{
    const struct listener *l = event->listen_id->context;

    bridge_conn_handle_request(l->session, l->service, event);
}
