/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Ids and groups by number. */

#include "ucma.h"

#include <stdlib.h>
#include <sys/random.h>

#include "base/id-table.h"

static struct list all_ids = { &all_ids, &all_ids };
static struct id_table ids, groups;
static bool ready;

/* Gives 'object' a number in 'table'.  Returns it, or 0 if there is no
 * memory. */
static uint32_t
add(struct id_table *table, void *object)
{
    uint32_t key;

    if (!ready) {
        id_table_init(&ids);
        id_table_init(&groups);
        ready = true;
    }
    return id_table_add(table, object, &key) ? 0 : key >> 8;
}

/* Forgets all ids and groups: they are our parent's, who goes on speaking for
 * them. */
void
ucma_ids_forget(void)
{
    list_init(&all_ids);
    ready = false;
}

struct list *
ucma_id_all(void)
{
    return &all_ids;
}

void
ucma_id_set_channel(struct ucma_id *id, struct ucma_channel *channel)
{
    id->channel = channel;
    list_remove(&id->channel_node);
    list_push_back(&channel->ids, &id->channel_node);
}

/* Returns a new id of 'channel', or NULL. */
struct ucma_id *
ucma_id_new(struct ucma_channel *channel, uint64_t uid, uint16_t port_space,
            uint8_t qp_type)
{
    struct ucma_id *id = calloc(1, sizeof *id);
    uint32_t number = id ? add(&ids, id) : 0;

    if (!number) {
        free(id);
        return NULL;
    }
    id->number = number;
    id->uid = uid;
    list_init(&id->channel_node);
    list_init(&id->events);
    list_init(&id->groups);
    ucma_id_set_channel(id, channel);
    id->port_space = port_space;
    id->qp_type = qp_type;
    if (getrandom(&id->psn, sizeof id->psn, GRND_NONBLOCK) < 0) {
        id->psn = number;
    }
    id->psn &= 0xffffff;
    list_push_back(&all_ids, &id->node);
    return id;
}

struct ucma_id *
ucma_id_find(uint32_t number)
{
    return ready && number ? id_table_lookup(&ids, number) : NULL;
}

/* Destroys 'id', with its groups, its events, and the requests that nobody has
 * read.  Its peer is told. */
void
ucma_id_destroy(struct ucma_id *id)
{
    LIST_FOR_EACH_SAFE (struct ucma_group, group, node, &id->groups) {
        ucma_group_destroy(group);
    }
    ucma_leave(id);
    ucma_host_leave(id);
    ucma_events_forget(id, NULL);
    id_table_remove(&ids, id->number);
    ucma_drop_number(id);
    list_remove(&id->node);
    list_remove(&id->channel_node);
    free(id);
}

struct ucma_group *
ucma_group_new(struct ucma_id *id, uint64_t uid)
{
    struct ucma_group *group = calloc(1, sizeof *group);
    uint32_t number = group ? add(&groups, group) : 0;

    if (!number) {
        free(group);
        return NULL;
    }
    group->number = number;
    group->uid = uid;
    group->id = id;
    list_push_back(&id->groups, &group->node);
    return group;
}

struct ucma_group *
ucma_group_find(uint32_t number)
{
    return ready && number ? id_table_lookup(&groups, number) : NULL;
}

void
ucma_group_destroy(struct ucma_group *group)
{
    ucma_host_leave_group(group);
    ucma_events_forget(NULL, group);
    id_table_remove(&groups, group->number);
    list_remove(&group->node);
    free(group);
}
