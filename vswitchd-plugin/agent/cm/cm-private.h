/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CM_CM_PRIVATE_H
#define AGENT_CM_CM_PRIVATE_H 1

/* What cm.c shares with cm-native.c. */

#include <stdint.h>

#include "openvswitch/hmap.h"
#include "openvswitch/list.h"
#include "wire/port-msg-cm.h"

struct port;

/* A session that takes part. */
struct cm_end {
    struct hmap_node node;      /* In cm.c's 'ends', by 'id'. */
    struct session *session;    /* Owner. */
    uint8_t id[PORT_CM_ID_SIZE];        /* The name that it has chosen. */
    struct hmap partners;       /* Contains "struct partner"s. */
    struct ovs_list services;   /* Contains "struct service"s. */
    uint32_t n_services;        /* Length of 'services'. */
    uint32_t n_waiting;         /* Its messages that are to be sent again. */
    bool bridged;               /* It is attached to the port's bridge. */
};

/* An endpoint that has exchanged messages with a session.  Its name is unique
 * only together with its GID. */
struct partner {
    struct hmap_node node;      /* In an end's 'partners', by 'id'. */
    uint8_t id[PORT_CM_ID_SIZE];        /* Its name. */
    uint8_t own_gid[16];        /* The GID by which it knows the session. */
    uint8_t gid[16];            /* Its own GID. */
};

struct service {
    struct hmap_node node;      /* In cm.c's 'services', by 'number'. */
    struct ovs_list end_node;   /* In the end's 'services'. */
    struct cm_end *end;         /* The listener. */
    uint32_t number;            /* Port space << 16 | port number. */
    bool listens;               /* Otherwise it is only bound. */
    bool unanswered;            /* The CM_LISTEN waits for the bridge. */
    uint32_t xid;               /* Of that request. */
};

struct cm_end *cm_find_end(const struct port *,
                           const uint8_t id[PORT_CM_ID_SIZE]);
struct service *cm_find_service(const struct port *, uint32_t number);
void cm_remove_service(struct service *);
void cm_answer_listen(struct service *, int error);
void cm_remove_partner(struct cm_end *, struct partner *);
uint32_t cm_hash_attempt(const struct port_msg_cm *);
void cm_tell(const struct cm_end *, const struct port_msg_cm *);
int cm_deliver(const struct port *, const struct port_msg_cm *);

#endif /* agent/cm/cm-private.h */
