/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* The calls of librdmacm that leave errno alone on a kernel's device. */

#include <arpa/inet.h>
#include <rdma/rdma_cma.h>
#include <sys/stat.h>

#include "programs/errno/rows.h"

static struct rdma_cm_id *
await(struct rdma_event_channel *channel, enum rdma_cm_event_type type)
{
    struct rdma_cm_event *event = NULL;

    ZERO(rdma_get_cm_event, channel, &event);
    CHECK(event->event == type);

    struct rdma_cm_id *id = event->id;
    ZERO(rdma_ack_cm_event, event);
    return id;
}

static void
add_qp(struct rdma_cm_id *id)
{
    ZERO(rdma_create_qp, id, NULL, &(struct ibv_qp_init_attr) {
        .cap = { 4, 4, 1, 1, 0 }, .qp_type = IBV_QPT_RC });
}

void
try_rdma_cm(const char *address)
{
    struct sockaddr_in in = { AF_INET, htons(7000), { inet_addr(address) },
                              { 0 } };
    struct rdma_event_channel *servers = NULL, *clients = NULL;
    struct rdma_cm_id *listener = NULL, *client = NULL;
    struct rdma_conn_param param = { .retry_count = 7 };
    struct stat st;

    /* Its first call looks for files that need not exist. */
    CHECK(rdma_get_devices(NULL) != NULL);

    ROW(rdma_create_event_channel, (servers = rdma_create_event_channel()));
    clients = rdma_create_event_channel();
    ZERO(fstat, servers->fd, &st);
    ZERO(rdma_create_id, servers, &listener, NULL, RDMA_PS_TCP);
    ZERO(rdma_set_option, listener, RDMA_OPTION_ID, RDMA_OPTION_ID_REUSEADDR,
         &(int) { 1 }, sizeof(int));
    ZERO(rdma_bind_addr, listener, (struct sockaddr *) &in);
    ZERO(rdma_listen, listener, 1);
    ZERO(rdma_create_id, servers, &client, NULL, RDMA_PS_TCP);
    ZERO(rdma_migrate_id, client, clients);
    ZERO(rdma_resolve_addr, client, NULL, (struct sockaddr *) &in, 9000);
    await(clients, RDMA_CM_EVENT_ADDR_RESOLVED);
    /* No row: librdmacm itself looks for a file that need not exist. */
    CHECK(!rdma_resolve_route(client, 9000));
    await(clients, RDMA_CM_EVENT_ROUTE_RESOLVED);
    add_qp(client);
    ZERO(rdma_connect, client, &param);

    struct rdma_cm_id *server = await(servers, RDMA_CM_EVENT_CONNECT_REQUEST);
    add_qp(server);
    ZERO(rdma_accept, server, &param);
    await(clients, RDMA_CM_EVENT_ESTABLISHED);
    await(servers, RDMA_CM_EVENT_ESTABLISHED);
    ZERO(rdma_disconnect, client);
    await(servers, RDMA_CM_EVENT_DISCONNECTED);
    VOID(rdma_destroy_qp, client);
    ZERO(rdma_destroy_id, client);
    ZERO(rdma_destroy_id, listener);
    VOID(rdma_destroy_event_channel, servers);
}
