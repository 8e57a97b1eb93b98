/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* rdma_set_option().  Sizes, states and errors are those of the kernel's
 * ucma_set_option() and of the functions of cma.c that it calls. */

#include "ucma.h"

#include <errno.h>
#include <string.h>

#include <infiniband/sa.h>

static int
set_tos(struct ucma_id *id, int value)
{
    id->traffic_class = value;
    return 0;
}

/* A bound id can start to share its address, but cannot stop. */
static int
set_reuseaddr(struct ucma_id *id, int value)
{
    if (value ? id->conn.state == CM_LISTENING : id->src.sa.sa_family != 0) {
        return EINVAL;
    }
    id->reuses = value;
    return 0;
}

static int
set_afonly(struct ucma_id *id, int value)
{
    if (id->conn.state != CM_IDLE || id->resolved) {
        return EINVAL;
    }
    id->afonly = value;
    id->afonly_set = true;
    return 0;
}

static int
set_ack_timeout(struct ucma_id *id, int value)
{
    if (id->qp_type != IBV_QPT_RC) {
        return EINVAL;
    }
    id->ack_timeout = value;
    id->ack_timeout_set = true;
    return 0;
}

/* The options of level RDMA_OPTION_ID, by name. */
static const struct {
    size_t size;                /* Of the value: a byte or an int. */
    int (*set)(struct ucma_id *, int value);
} id_options[] = {
    [RDMA_OPTION_ID_TOS] = { sizeof(uint8_t), set_tos },
    [RDMA_OPTION_ID_REUSEADDR] = { sizeof(int), set_reuseaddr },
    [RDMA_OPTION_ID_AFONLY] = { sizeof(int), set_afonly },
    [RDMA_OPTION_ID_ACK_TIMEOUT] = { sizeof(uint8_t), set_ack_timeout },
};

static int
set_id_option(struct ucma_id *id, uint32_t name, const uint8_t *value,
              size_t size)
{
    if (name >= sizeof id_options / sizeof id_options[0]) {
        return ENOSYS;
    } else if (size != id_options[name].size) {
        return EINVAL;
    }

    int number = *value;
    if (size == sizeof number) {
        memcpy(&number, value, sizeof number);
    }
    return id_options[name].set(id, number);
}

/* RDMA_OPTION_IB_PATH stands in for rdma_resolve_route().  The switch chooses
 * the path, so only the traffic class of the record is used. */
static int
set_path(struct ucma_id *id, const uint8_t *records, size_t size)
{
    struct ibv_path_data data;

    if (size % sizeof data) {
        return EINVAL;
    }
    for (size_t ofs = 0; ofs < size; ofs += sizeof data) {
        memcpy(&data, records + ofs, sizeof data);
        if (data.flags == UCMA_PATH_FLAGS) {
            int error = ucma_resolve_route(id);
            if (!error) {
                id->traffic_class = data.path.tclass;
            }
            return error;
        }
    }
    return EINVAL;
}

/* Sets the option 'name' at 'level' of 'id' to the 'size' bytes at 'value'.
 * Returns 0; ENOSYS if there is no such option; EINVAL if the size is wrong or
 * the id's state or QP type does not allow it; EFAULT. */
int
ucma_set_option(struct ucma_id *id, uint32_t level, uint32_t name,
                const void *value, size_t size)
{
    if (!value) {
        return size ? EFAULT : EINVAL;
    } else if (level == RDMA_OPTION_ID) {
        return set_id_option(id, name, value, size);
    } else if (level == RDMA_OPTION_IB && name == RDMA_OPTION_IB_PATH) {
        return set_path(id, value, size);
    }
    return ENOSYS;
}
