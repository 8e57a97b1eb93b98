/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Queries: device, port, GIDs, partition keys. */

#include "frontend.h"

#include <arpa/inet.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "frontend/testing/inject.h"
#include "pvrdma-config.h"
#include "gid-table.h"
#include "real.h"
#include "wire/port-msg.h"

/* libibverbs's private numbers, as ibv_query_gid_type() returns them. */
enum gid_type_sysfs { GID_TYPE_SYSFS_IB_ROCE_V1, GID_TYPE_SYSFS_ROCE_V2 };

#define PHYS_STATE_DISABLED 3   /* IBTA 14.2.5.6, PortPhysicalState. */
#define PHYS_STATE_LINK_UP 5
#define WIDTH_4X 2              /* LinkWidthActive. */
#define SPEED_EDR 32            /* LinkSpeedActive: 25 Gb/s per lane. */
#define SPEED_4X_EDR 1000       /* Both together, in units of 100 Mb/s. */
#define MAX_VL_1 1              /* One data VL. */
#define CLOCK_KHZ 1000000       /* Of the device's clock, clock_now_ns(). */

/* As devices in software say, whose makers have no OUI: 0 would be Xerox's. */
#define VENDOR_ID 0xffffff

/* Copies 'src', whose size we know it by, to 'dst', whose size is what the
 * program was built with. */
static void
copy_sized(void *dst, size_t dst_size, const void *src, size_t src_size)
{
    memset(dst, 0, dst_size);
    memcpy(dst, src, dst_size < src_size ? dst_size : src_size);
}

/* Returns EINVAL. */
static int
explain_range(const struct ibv_context *context)
{
    return fe_explain(context, EINVAL, "the device has only port 1, with %d "
                      "GIDs and one P_Key, 0xffff", DEVICE_MAX_GIDS);
}

static int
clamp_int(uint32_t n)
{
    return n < INT_MAX ? n : INT_MAX;
}

/* Returns how many SRQs, CQs, address handles or PDs a context may have.  A
 * small quota of QPs or regions does not restrict these. */
uint32_t
fe_max_objects(const struct device_attr *attr, enum fe_kind kind)
{
    enum { MIN_QUEUES = 1 << 14, MIN_PDS = 1 << 18, MAX_AHS = 1 << 20 };
    uint32_t least = kind == FE_AH ? MAX_AHS
                     : kind == FE_PD ? MIN_PDS : MIN_QUEUES;
    uint32_t quota = kind == FE_SRQ ? attr->max_qp
                     : kind == FE_CQ ? attr->max_cq
                     : kind == FE_PD ? attr->max_mr : 0;

    return quota > least ? quota : least;
}

/* What is not named here is not offered: 0, or "none". */
static void
fill_device(const struct device_attr *attr, struct ibv_device_attr *ibv)
{
    memset(ibv, 0, sizeof *ibv);
    snprintf(ibv->fw_ver, sizeof ibv->fw_ver, "%s", PACKAGE_VERSION);
    ibv->vendor_id = VENDOR_ID;
    memcpy(&ibv->node_guid, attr->guid, sizeof ibv->node_guid);
    memcpy(&ibv->sys_image_guid, attr->guid, sizeof ibv->sys_image_guid);
    ibv->max_mr_size = UINT64_MAX;
    ibv->page_size_cap = -(uint64_t) sysconf(_SC_PAGESIZE);
    ibv->max_qp = clamp_int(attr->max_qp);
    ibv->max_qp_wr = clamp_int(attr->max_qp_wr);
    ibv->device_cap_flags = IBV_DEVICE_CURR_QP_STATE_MOD
                            | IBV_DEVICE_PORT_ACTIVE_EVENT
                            | IBV_DEVICE_SYS_IMAGE_GUID
                            | IBV_DEVICE_RC_RNR_NAK_GEN
                            | IBV_DEVICE_MEM_WINDOW
                            | IBV_DEVICE_MEM_WINDOW_TYPE_2B
                            | IBV_DEVICE_MEM_MGT_EXTENSIONS
                            | IBV_DEVICE_SRQ_RESIZE;
    ibv->max_sge = clamp_int(attr->max_sge);
    ibv->max_sge_rd = clamp_int(attr->max_sge);
    ibv->max_cq = clamp_int(attr->max_cq);
    ibv->max_cqe = clamp_int(attr->max_cqe);
    ibv->max_mr = clamp_int(attr->max_mr);
    ibv->max_mw = clamp_int(attr->max_mr);      /* Windows count as MRs. */
    ibv->max_pd = clamp_int(fe_max_objects(attr, FE_PD));
    ibv->max_mcast_grp = PORT_MAX_GROUPS;
    ibv->max_mcast_qp_attach = PORT_MAX_ATTACHED;
    ibv->max_total_mcast_qp_attach = PORT_MAX_ATTACHED;
    ibv->max_ah = clamp_int(fe_max_objects(attr, FE_AH));
    ibv->max_srq = clamp_int(fe_max_objects(attr, FE_SRQ));
    ibv->max_srq_wr = clamp_int(attr->max_qp_wr);
    ibv->max_srq_sge = clamp_int(attr->max_sge);
    ibv->max_qp_rd_atom = REPLY_MAX;
    ibv->max_qp_init_rd_atom = REPLY_MAX;
    ibv->max_res_rd_atom = clamp_int(attr->max_qp < INT_MAX / REPLY_MAX
                                     ? attr->max_qp * REPLY_MAX : INT_MAX);
    ibv->atomic_cap = IBV_ATOMIC_HCA;
    ibv->max_pkeys = 1;
    ibv->phys_port_cnt = 1;
}

/* ibv_query_device_ex(): writes 'size' bytes. */
int
fe_query_device(struct ibv_context *context,
                const struct ibv_query_device_ex_input *input,
                struct ibv_device_attr_ex *ibv, size_t size)
{
    FE_VERB;
    struct ibv_device_attr_ex all;
    struct device_attr attr;

    int error = fe_context_adopt(context);
    error = error ? error : inject_call("ibv_query_device");
    if (error) {
        return fe_error(error);
    }
    if (input && input->comp_mask) {
        return fe_error(fe_explain(context, EINVAL, "ibv_query_device_ex: "
                                   "comp_mask is not 0"));
    }
    device_get_attr(fe_context(context)->core, &attr);
    memset(&all, 0, sizeof all);
    fill_device(&attr, &all.orig_attr);
    all.device_cap_flags_ex = all.orig_attr.device_cap_flags;
    all.phys_port_cnt_ex = 1;
    all.completion_timestamp_mask = UINT64_MAX;
    all.hca_core_clock = CLOCK_KHZ;
    all.cq_mod_caps.max_cq_count = UINT16_MAX;
    all.cq_mod_caps.max_cq_period = UINT16_MAX;
    copy_sized(ibv, size, &all, sizeof all);
    return 0;
}

/* ibv_query_rt_values_ex(): the clock is a count of nanoseconds. */
int
fe_query_rt_values(struct ibv_context *context, struct ibv_values_ex *values)
{
    FE_VERB;

    (void) context;
    values->comp_mask &= IBV_VALUES_MASK_RAW_CLOCK;
    if (values->comp_mask) {
        values->raw_clock.tv_sec = 0;
        values->raw_clock.tv_nsec = clock_now_ns();
    }
    return 0;
}

FE_EXPORT int
ibv_query_device(struct ibv_context *context, struct ibv_device_attr *ibv)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_device, ENOSYS, context, ibv);
    }
    return fe_query_device(context, NULL, (struct ibv_device_attr_ex *) ibv,
                           sizeof *ibv);
}

static enum ibv_mtu
mtu_from_bytes(uint32_t bytes)
{
    return (bytes >= 4096 ? IBV_MTU_4096
            : bytes >= 2048 ? IBV_MTU_2048
            : bytes >= 1024 ? IBV_MTU_1024
            : bytes >= 512 ? IBV_MTU_512
            : IBV_MTU_256);
}

static void
fill_port(const struct device_attr *attr, struct ibv_port_attr *ibv)
{
    memset(ibv, 0, sizeof *ibv);
    ibv->state = attr->up ? IBV_PORT_ACTIVE : IBV_PORT_DOWN;
    ibv->phys_state = attr->up ? PHYS_STATE_LINK_UP : PHYS_STATE_DISABLED;
    ibv->max_mtu = IBV_MTU_4096;
    ibv->active_mtu = mtu_from_bytes(attr->active_mtu);
    /* GIDs may come and go; the table stays. */
    ibv->gid_tbl_len = DEVICE_MAX_GIDS;
    ibv->port_cap_flags = IBV_PORT_CM_SUP | IBV_PORT_IP_BASED_GIDS;
    ibv->max_msg_sz = attr->max_msg_size;
    ibv->pkey_tbl_len = 1;
    ibv->max_vl_num = MAX_VL_1;
    ibv->active_width = WIDTH_4X;
    ibv->active_speed = SPEED_EDR;
    ibv->link_layer = attr->link_layer;
    if (attr->link_layer == IBV_LINK_LAYER_INFINIBAND) {
        ibv->lid = 1;
        ibv->sm_lid = 1;
    } else {
        ibv->flags = IBV_QPF_GRH_REQUIRED;
    }
}

/* ibv_query_port() as inlined into programs: writes 'size' bytes. */
int
fe_query_port(struct ibv_context *context, uint8_t port_num,
              struct ibv_port_attr *ibv, size_t size)
{
    FE_VERB;
    struct device_attr attr;
    struct ibv_port_attr all;

    int error = fe_context_adopt(context);
    error = error ? error : inject_call("ibv_query_port");
    if (error) {
        return fe_error(error);
    }
    if (port_num != FE_PORT_NUM) {
        return fe_error(explain_range(context));
    }
    device_get_attr(fe_context(context)->core, &attr);
    fill_port(&attr, &all);
    copy_sized(ibv, size, &all, sizeof all);
    return 0;
}

/* The exported function is for programs built long ago, whose structure ends
 * with what is now 'flags'. */
FE_EXPORT int
ibv_query_port(struct ibv_context *context, uint8_t port_num,
               struct _compat_ibv_port_attr *ibv)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_port, ENOSYS, context, port_num, ibv);
    }
    return fe_query_port(context, port_num, (struct ibv_port_attr *) ibv,
                         offsetof(struct ibv_port_attr, flags)
                         + sizeof ((struct ibv_port_attr *) 0)->flags);
}

/* Stores what the port's width and speed come to, in units of 100 Mb/s. */
FE_EXPORT int
ibv_query_port_speed(struct ibv_context *context, uint32_t port_num,
                     uint64_t *speed)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_port_speed, EOPNOTSUPP, context, port_num,
                         speed);
    }
    if (port_num != FE_PORT_NUM) {
        return fe_error(explain_range(context));
    }
    *speed = SPEED_4X_EDR;
    return 0;
}

/* Returns the core's index of the GID that a program means by 'index'.  Stores
 * the attributes of the port of 'context' in '*attr'. */
uint32_t
fe_resolve_gid(struct ibv_context *context, uint32_t index,
               struct device_attr *attr)
{
    device_get_attr(fe_context(context)->core, attr);
    return gid_table_resolve(attr, index);
}

/* Stores the GID with 'index' in '*gid', all zeros if there is none there
 * now, and returns 0; or returns an errno value. */
static int
get_gid(struct ibv_context *context, uint32_t port_num, uint32_t index,
        struct device_gid *gid)
{
    struct device_attr attr;

    int error = fe_context_adopt(context);
    if (error) {
        return error;
    }
    if (port_num != FE_PORT_NUM || index >= DEVICE_MAX_GIDS) {
        return explain_range(context);
    }
    index = fe_resolve_gid(context, index, &attr);
    if (index < attr.n_gids) {
        *gid = attr.gids[index];
    } else {
        memset(gid, 0, sizeof *gid);
    }
    return 0;
}

static bool
gid_is_zero(const struct device_gid *gid)
{
    static const uint8_t zeros[sizeof gid->raw];
    return !memcmp(gid->raw, zeros, sizeof zeros);
}

/* Returns 0, or -1 and errno. */
FE_EXPORT int
ibv_query_gid(struct ibv_context *context, uint8_t port_num, int index,
              union ibv_gid *ibv)
{
    FE_VERB;
    struct device_gid gid;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_gid, fe_minus_one(ENOSYS), context,
                         port_num, index, ibv);
    }
    error = get_gid(context, port_num, index, &gid);    /* Also below 0. */
    error = error ? error : inject_call("ibv_query_gid");
    if (error) {
        return fe_minus_one(error);
    }
    memcpy(ibv->raw, gid.raw, sizeof ibv->raw);
    return 0;
}

FE_EXPORT int
ibv_query_gid_type(struct ibv_context *context, uint8_t port_num,
                   unsigned int index, int *type)
{
    FE_VERB;
    struct device_gid gid;
    int error;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_gid_type, fe_minus_one(ENOSYS), context,
                         port_num, index, type);
    }
    error = get_gid(context, port_num, index, &gid);
    if (error) {
        return fe_minus_one(error);
    }
    *type = gid.type ? GID_TYPE_SYSFS_ROCE_V2 : GID_TYPE_SYSFS_IB_ROCE_V1;
    return 0;
}

/* Stores the GID with 'index' in the 'size' bytes at 'entry'.  Returns 0 or
 * an errno value, ENODATA if there is none. */
static int
get_gid_entry(struct ibv_context *context, uint32_t port_num, uint32_t index,
              void *entry, size_t size)
{
    char interface[IF_NAMESIZE];
    struct ibv_gid_entry all;
    struct device_attr attr;
    struct device_gid gid;
    int error;

    error = get_gid(context, port_num, index, &gid);
    if (error) {
        return error;
    }
    if (gid_is_zero(&gid)) {
        return ENODATA;
    }
    memset(&all, 0, sizeof all);
    memcpy(all.gid.raw, gid.raw, sizeof all.gid.raw);
    all.gid_index = index;
    all.port_num = FE_PORT_NUM;
    all.gid_type = gid.type ? IBV_GID_TYPE_ROCE_V2 : IBV_GID_TYPE_ROCE_V1;
    index = fe_resolve_gid(context, index, &attr);
    all.ndev_ifindex = gid_table_find_interface(&attr, index, interface);
    copy_sized(entry, size, &all, sizeof all);
    return 0;
}

FE_EXPORT int
_ibv_query_gid_ex(struct ibv_context *context, uint32_t port_num,
                  uint32_t index, struct ibv_gid_entry *entry,
                  uint32_t flags, size_t entry_size)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(_ibv_query_gid_ex, ENOSYS, context, port_num, index,
                         entry, flags, entry_size);
    }
    return fe_error(flags
                    ? EOPNOTSUPP
                    : get_gid_entry(context, port_num, index, entry,
                                    entry_size));
}

/* Returns the number of entries, or a negative errno value: EINVAL if there
 * are more.  A repeated last entry is left out if it does not fit. */
FE_EXPORT ssize_t
_ibv_query_gid_table(struct ibv_context *context,
                     struct ibv_gid_entry *entries, size_t max_entries,
                     uint32_t flags, size_t entry_size)
{
    FE_VERB;

    ssize_t n = 0;

    if (!fe_is_ours(context)) {
        return REAL_CALL(_ibv_query_gid_table, -ENOSYS, context, entries,
                         max_entries, flags, entry_size);
    }
    if (flags) {
        return -EOPNOTSUPP;
    }
    for (uint32_t i = 0; i < DEVICE_MAX_GIDS; i++) {
        struct ibv_gid_entry entry;
        int error = get_gid_entry(context, FE_PORT_NUM, i, &entry,
                                  sizeof entry);

        if (!error && (size_t) n == max_entries) {
            struct device_attr attr;

            return fe_resolve_gid(context, i, &attr) != i ? n
                   : -fe_explain(context, EINVAL, "ibv_query_gid_table: the "
                                 "port has more GIDs than max_entries");
        } else if (!error) {
            copy_sized((char *) entries + n++ * entry_size, entry_size,
                       &entry, sizeof entry);
        } else if (error != ENODATA) {
            return -error;
        }
    }
    return n;
}

/* Returns 0, or -1 and errno. */
FE_EXPORT int
ibv_query_pkey(struct ibv_context *context, uint8_t port_num, int index,
               __be16 *pkey)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_query_pkey, fe_minus_one(ENOSYS), context,
                         port_num, index, pkey);
    }
    if (port_num != FE_PORT_NUM || index) {
        return fe_minus_one(explain_range(context));
    }
    *pkey = htons(FE_PKEY);
    return 0;
}

/* Returns an index, or -1 and errno. */
FE_EXPORT int
ibv_get_pkey_index(struct ibv_context *context, uint8_t port_num,
                   __be16 pkey)
{
    FE_VERB;

    if (!fe_is_ours(context)) {
        return REAL_CALL(ibv_get_pkey_index, fe_minus_one(ENOSYS), context,
                         port_num, pkey);
    }
    return (port_num == FE_PORT_NUM && pkey == htons(FE_PKEY)
            ? 0
            : fe_minus_one(explain_range(context)));
}
