/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/ah.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "verbs/device.h"
#include "verbs/mr.h"

static _Atomic uint16_t last_serial;

/* Makes an address handle in 'pd'.  Returns 0 and the handle in '*ahp';
 * EINVAL if the device has no such GID or the flow label is too large;
 * ENOMEM; EIO. */
int
ah_create(struct pd *pd, const struct ah_attr *attr, void *aux,
          struct ah **ahp)
{
    struct device_attr device;

    *ahp = NULL;
    if (!device_usable(pd->device)) {
        return EIO;
    }
    device_get_attr(pd->device, &device);
    if (attr->sgid_index >= device.n_gids || attr->flow_label >> 20) {
        return EINVAL;
    }
    struct ah *ah = calloc(1, sizeof *ah);
    if (!ah) {
        return ENOMEM;
    }
    ah->pd = pd;
    ah->aux = aux;
    gid_normalize(ah->to.dgid, attr->dgid);
    ah->to.class_flow = (uint32_t) attr->sl << 28
                        | (uint32_t) attr->traffic_class << 20
                        | attr->flow_label;
    ah->to.sgid_index = attr->sgid_index;
    ah->to.hop_limit = attr->hop_limit;
    ah->to.serial = atomic_fetch_add(&last_serial, 1) + 1;
    atomic_fetch_add(&pd->n_users, 1);
    *ahp = ah;
    return 0;
}

/* Destroys 'ah'; takes NULL.  Requests posted with it are not affected.
 * Returns 0 or EIO. */
int
ah_destroy(struct ah *ah)
{
    if (!ah) {
        return 0;
    }
    if (!device_usable(ah->pd->device)) {
        return EIO;
    }
    atomic_fetch_sub(&ah->pd->n_users, 1);
    free(ah);
    return 0;
}
