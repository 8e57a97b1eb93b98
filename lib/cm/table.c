/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The connections of an adapter, by their number and by their request. */

#include "cm/conn.h"

#include <string.h>

#include "base/wrap.h"

static size_t
bucket_of(uint32_t key)
{
    return (key * UINT32_C(0x9e3779b1) >> 16) % CM_N_BUCKETS;
}

static struct cm_conn **
head_of(const struct cm_conn *conn, enum cm_index index)
{
    uint32_t key = index == CM_BY_NUMBER ? conn->number : conn->request_key;

    return &conn->table->buckets[index][bucket_of(key)];
}

/* Makes 'table' empty.  'ops' must outlive it. */
void
cm_table_init(struct cm_table *table, const struct cm_ops *ops)
{
    memset(table, 0, sizeof *table);
    table->ops = ops;
    table->last_number = wrap_first_count(WRAP_STEPS);
    list_init(&table->conns);
    for (size_t i = 0; i < CM_N_BUCKETS; i++) {
        list_init(&table->by_peer[i]);
    }
}

/* Returns a list, linked by 'peer_node', that has all connections with the
 * session 'peer', among others. */
struct list *
cm_table_by_peer(struct cm_table *table, const uint8_t peer[PORT_CM_ID_SIZE])
{
    uint32_t key = 0;

    memcpy(&key, peer, sizeof key);
    return &table->by_peer[bucket_of(key)];
}

/* Returns a number that no connection has, or has had lately. */
uint32_t
cm_table_new_number(struct cm_table *table)
{
    do {
        table->last_number++;
    } while (!table->last_number || cm_table_find(table, table->last_number));
    return table->last_number;
}

void
cm_table_add(struct cm_table *table, struct cm_conn *conn)
{
    conn->table = table;
    list_push_back(&table->conns, &conn->node);
    list_push_back(cm_table_by_peer(table, conn->peer), &conn->peer_node);
    table->n_conns++;
    table->n_expecting += cm_expects_channel(conn->state);
    for (enum cm_index index = 0; index < CM_N_INDEXES; index++) {
        conn->next[index] = *head_of(conn, index);
        *head_of(conn, index) = conn;
    }
}

/* Takes 'conn' out of its table, if it is in one.  The peer is not told. */
void
cm_table_remove(struct cm_conn *conn)
{
    if (!conn->table) {
        return;
    }
    for (enum cm_index index = 0; index < CM_N_INDEXES; index++) {
        struct cm_conn **link = head_of(conn, index);

        while (*link != conn) {
            link = &(*link)->next[index];
        }
        *link = conn->next[index];
    }
    list_remove(&conn->node);
    list_remove(&conn->peer_node);
    conn->table->n_conns--;
    conn->table->n_expecting -= cm_expects_channel(conn->state);
    conn->table = NULL;
}

struct cm_conn *
cm_table_find(const struct cm_table *table, uint32_t number)
{
    struct cm_conn *conn = table->buckets[CM_BY_NUMBER][bucket_of(number)];

    while (conn && conn->number != number) {
        conn = conn->next[CM_BY_NUMBER];
    }
    return conn;
}

/* Returns the start of a chain, linked by 'next[CM_BY_REQUEST]', that has all
 * connections with the 'request_key' 'key', among others.  The key finds a
 * connection when its requester repeats itself.  For an active connection it
 * is the adapter's choice. */
struct cm_conn *
cm_table_first_request(const struct cm_table *table, uint32_t key)
{
    return table->buckets[CM_BY_REQUEST][bucket_of(key)];
}
