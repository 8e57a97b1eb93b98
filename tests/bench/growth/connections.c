/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The scene about rdma_cm. */

#include <arpa/inet.h>
#include <rdma/rdma_cma.h>

#include "bench/growth/growth.h"

#define TIMEOUT_MS (WAIT_S * 1000)

static struct rdma_event_channel *clients, *servers;
static struct sockaddr_in address = { .sin_family = AF_INET };
static struct rdma_cm_id *client, *server;      /* Of the last connection. */

static struct rdma_cm_id *
await(struct rdma_event_channel *channel, enum rdma_cm_event_type type)
{
    struct rdma_cm_event *event = NULL;

    CHECK(!rdma_get_cm_event(channel, &event) && event->event == type);

    struct rdma_cm_id *id = event->id;
    CHECK(!rdma_ack_cm_event(event));
    return id;
}

static void
add_qp(struct rdma_cm_id *id, struct ibv_cq **cq)
{
    *cq = *cq ? *cq : ibv_create_cq(id->verbs, 16, NULL, NULL, 0);

    struct ibv_qp_init_attr init = {
        .send_cq = *cq, .recv_cq = *cq, .qp_type = IBV_QPT_RC,
        .cap = { 4, 4, 1, 1, 0 },
    };
    CHECK(*cq && !rdma_create_qp(id, NULL, &init));
}

static void
connect_once(void)
{
    static struct ibv_cq *cqs[2];

    CHECK(!rdma_create_id(clients, &client, NULL, RDMA_PS_TCP));
    CHECK(!rdma_resolve_addr(client, NULL, (struct sockaddr *) &address,
                             TIMEOUT_MS));
    await(clients, RDMA_CM_EVENT_ADDR_RESOLVED);
    CHECK(!rdma_resolve_route(client, TIMEOUT_MS));
    await(clients, RDMA_CM_EVENT_ROUTE_RESOLVED);
    add_qp(client, &cqs[0]);
    CHECK(!rdma_connect(client, NULL));
    server = await(servers, RDMA_CM_EVENT_CONNECT_REQUEST);
    add_qp(server, &cqs[1]);
    CHECK(!rdma_accept(server, NULL));
    await(clients, RDMA_CM_EVENT_ESTABLISHED);
    await(servers, RDMA_CM_EVENT_ESTABLISHED);
}

static void
connect_and_end(void)
{
    connect_once();
    CHECK(!rdma_disconnect(client));
    await(servers, RDMA_CM_EVENT_DISCONNECTED);
    CHECK(!rdma_disconnect(server));
    await(clients, RDMA_CM_EVENT_DISCONNECTED);
    rdma_destroy_qp(client);
    rdma_destroy_qp(server);
    CHECK(!rdma_destroy_id(client) && !rdma_destroy_id(server));
}

void
beside_connections(size_t size)
{
    struct rdma_cm_id *listener = NULL;

    address.sin_port = htons(7000);
    inet_pton(AF_INET, "10.9.0.2", &address.sin_addr);
    clients = rdma_create_event_channel();
    servers = rdma_create_event_channel();
    CHECK(clients && servers
          && !rdma_create_id(servers, &listener, NULL, RDMA_PS_TCP)
          && !rdma_bind_addr(listener, (struct sockaddr *) &address)
          && !rdma_listen(listener, 16));
    for (size_t i = 0; i < size; i++) {
        connect_once();
    }
    measure("connect, disconnect by rdma_cm", connect_and_end, 10, 1);
}
