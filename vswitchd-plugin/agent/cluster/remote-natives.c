/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/cluster/remote-natives.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "agent/path/path.h"
#include "common/gateway-keys.h"
#include "ovsdb/pvrdma-idl.h"
#include "packets.h"
#include "util.h"

static struct path_native *natives;
static size_t n_natives;

void
remote_natives_clear(void)
{
    for (size_t i = 0; i < n_natives; i++) {
        free(CONST_CAST(char *, natives[i].bridge));
        free(CONST_CAST(char *, natives[i].description));
    }
    free(natives);
    natives = NULL;
    n_natives = 0;
}

static int
compare_natives(const void *a, const void *b)
{
    return memcmp(((const struct path_native *) a)->gid,
                  ((const struct path_native *) b)->gid, sizeof natives->gid);
}

/* Reads all anew from 'idl'. */
void
remote_natives_read(struct ovsdb_idl *idl)
{
    const struct pvrec_native_endpoint *row;
    size_t allocated = 0;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (row, idl) {
        uint8_t gid[16];

        if (inet_pton(AF_INET6, row->gid, gid) != 1) {
            continue;
        }
        if (n_natives == allocated) {
            natives = x2nrealloc(natives, &allocated, sizeof *natives);
        }
        struct path_native *native = &natives[n_natives++];
        native->bridge = xstrdup(row->switch_);
        native->is_nvme = nullable_string_is_equal(row->protocol, "nvme");
        native->vlan = row->vlan;

        unsigned int wire_vlan = smap_get_uint(&row->external_ids,
                                               GATEWAY_WIRE_VLAN, UINT_MAX);
        native->has_wire_vlan = wire_vlan <= VLAN_VID_MASK;
        native->wire_vlan = native->has_wire_vlan ? wire_vlan : 0;
        native->description = xstrdup(row->description);
        memcpy(native->gid, gid, sizeof native->gid);
    }
    if (n_natives) {
        qsort(natives, n_natives, sizeof *natives, compare_natives);
    }
}

/* Returns all '*n', in the order of their addresses. */
const struct path_native *
remote_natives_get(size_t *n)
{
    *n = n_natives;
    return natives;
}

/* Adds all to 'view', which must be made anew after each reading. */
void
remote_natives_add_to_view(struct path_view *view)
{
    for (size_t i = 0; i < n_natives; i++) {
        path_view_add_native(view, &natives[i]);
    }
}
