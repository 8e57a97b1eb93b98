/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/dial.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "wire/cm-msg.h"

union dial_address
dial_make_address(const uint8_t gid[16], uint16_t port)
{
    union dial_address a = { .v6 = { .sin6_family = AF_INET6,
                                     .sin6_port = htons(port) } };

    memcpy(&a.v6.sin6_addr, gid, sizeof a.v6.sin6_addr);
    if (IN6_IS_ADDR_V4MAPPED(&a.v6.sin6_addr)) {
        a.v4 = (struct sockaddr_in) {
            .sin_family = AF_INET, .sin_port = htons(port),
            .sin_addr.s_addr = a.v6.sin6_addr.s6_addr32[3],
        };
    }
    return a;
}

/* Resolves the address of the array of 'route', whose traffic class comes
 * before 'traffic_class'.  Returns nonzero with errno set if it fails. */
int
dial_begin(struct rdma_cm_id *id, const struct gateway_route *route,
           uint16_t port, uint8_t traffic_class)
{
    union dial_address from = dial_make_address(route->source, 0);
    union dial_address to = dial_make_address(route->array, port);
    uint8_t tos = route->traffic_class ? route->traffic_class : traffic_class;

    return (tos && rdma_set_option(id, RDMA_OPTION_ID, RDMA_OPTION_ID_TOS,
                                   &tos, sizeof tos))
           || rdma_resolve_addr(id, &from.any, &to.any, DIAL_RESOLVE_MS);
}

/* As rdma_connect(). */
int
dial_connect(struct rdma_cm_id *id, const uint8_t data[NVME_PRIVATE_SIZE])
{
    struct rdma_conn_param param = {
        .private_data = data, .private_data_len = NVME_PRIVATE_SIZE,
        .responder_resources = RDMA_MAX_RESP_RES, .flow_control = 1,
        .retry_count = DIAL_MAX_RETRIES, .rnr_retry_count = DIAL_MAX_RETRIES,
    };

    return rdma_connect(id, &param);
}

static const char *
explain_rejection(const struct rdma_cm_event *event)
{
    const int stale_connection = 10;

    return event->status == CM_REJ_CONSUMER
           ? nvme_explain_rejection(event->param.conn.private_data,
                                    event->param.conn.private_data_len)
           : event->status == stale_connection ? "a stale connection"
           : event->status == CM_REJ_NO_RESOURCES ? "no resources"
           : event->status == CM_REJ_TIMEOUT ? "a time-out"
           : "of the connection manager";
}

/* Returns 'text', with the cause and the remedy of the failure 'event'. */
const char *
dial_explain(const struct rdma_cm_event *event, char text[DIAL_TEXT_SIZE])
{
    if (event->event != RDMA_CM_EVENT_REJECTED) {
        snprintf(text, DIAL_TEXT_SIZE, "the array is not reached (%s); try "
                 "ping from the host", rdma_event_str(event->event));
    } else if (event->status == CM_REJ_INVALID_SERVICE_ID) {
        snprintf(text, DIAL_TEXT_SIZE, "the array does not listen there; "
                 "check the port number");
    } else {
        snprintf(text, DIAL_TEXT_SIZE, "the array rejects the queue with "
                 "reason %d (%s); see its log", event->status,
                 explain_rejection(event));
    }
    return text;
}
