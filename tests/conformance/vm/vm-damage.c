/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A saved device in which one record is short, missing or wrong, and whose
 * checksum is right. */

#include <errno.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/journal/records.h"
#include "frontend/vm/migration/image.h"
#include "frontend/vm/net/cm-proxy.h"
#include "frontend/vm/vm-private.h"
#include "support/poke.h"

#define DEVICE(MEMBER, VALUE) POKE(state_device, MEMBER, VALUE)
#define OBJECT(MEMBER, VALUE) POKE(state_object, MEMBER, VALUE)
#define BINDING(MEMBER, VALUE) POKE(state_live_mr, MEMBER, VALUE)
#define CONN(MEMBER, VALUE) POKE(state_connection, MEMBER, VALUE)
#define NAME(VALUE) { 16, 8, VALUE }, { 24, 8, VALUE }
#define SIZE(TYPE, MORE) .size = sizeof(struct TYPE) + (MORE)
#define FAST_PAGES 4

/* Changes the last record of its kind, but not the port's id. */
static const struct row {
    enum state_kind kind;
    struct poke pokes[N_POKES];
    size_t size;                /* 0: as it is. */
    int64_t add_to_key;
    uint32_t new_kind;          /* 0: as it is. */
    bool is_dropped;
    uint32_t n_copies;          /* Further ones, with the next keys. */
} rows[] = {
    { STATE_DEVICE, SIZE(state_device, -1) },
    { STATE_DEVICE, { DEVICE(version, 16), DEVICE(common_version, 16) } },
    { STATE_DEVICE, { DEVICE(version, 21) } },
    { STATE_DEVICE, { DEVICE(common_version, 21) } },
    { STATE_DEVICE, { DEVICE(caps.max_qp, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_mr, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_qp_wr, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_srq_wr, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_sge, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_srq_sge, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(caps.max_cqe, 1 << 25) } },
    { STATE_DEVICE, { DEVICE(async_ring.n_entries, 3) } },
    { STATE_DEVICE, { DEVICE(async_ring.n_entries, 4096) } },
    { STATE_DEVICE, { DEVICE(cq_ring.pages[1], 8) } },

    { STATE_PD, SIZE(state_object, -1) },
    { STATE_PD, .add_to_key = -2 },
    { STATE_PD, .add_to_key = 1 << 30 },
    { STATE_PD, { OBJECT(create.context, 7) } },
    { STATE_PD, { OBJECT(gsi_state, QPS_ERR + 1) } },
    { STATE_PD, .new_kind = STATE_CLIENT },
    { STATE_CQ, SIZE(state_object, 8) },
    { STATE_CQ, SIZE(state_object, 24) },
    { STATE_CQ, { { sizeof(struct state_object), 1, 8 } } },
    { STATE_MR, { OBJECT(id, 0) } },
    { STATE_QP, SIZE(state_object, -1) },
    { STATE_QP, { OBJECT(create.qp.type, DRV_QP_GSI) } },

    { STATE_LIVE_DEVICE, SIZE(state_live_device, -1) },
    { STATE_LIVE_DEVICE, .add_to_key = 1 },
    { STATE_LIVE_DEVICE, { NAME(0) } },
    { STATE_LIVE_DEVICE, { NAME(UINT64_MAX) } },
    { STATE_LIVE_DEVICE, .is_dropped = true },
    { STATE_LIVE_CQ, SIZE(state_live_cq, -1) },
    { STATE_LIVE_CQ, .add_to_key = INT64_C(1) << 32 },
    { STATE_LIVE_CQ, { POKE(state_live_cq, armed, 3) } },
    { STATE_LIVE_CQ, { POKE(state_live_cq, n_unsolicited, 17) } },
    { STATE_LIVE_CQ, .is_dropped = true },
    { STATE_LIVE_SRQ, SIZE(state_live_srq, -1) },
    { STATE_LIVE_SRQ, SIZE(state_live_srq, 0) },
    { STATE_LIVE_SRQ, .add_to_key = 1 },
    { STATE_LIVE_SRQ, .is_dropped = true },
    { STATE_LIVE_MR, SIZE(state_live_mr, -1) },
    { STATE_LIVE_MR, .add_to_key = 1 },
    { STATE_LIVE_MR, .add_to_key = 2 },
    { STATE_LIVE_MR, { BINDING(key, 0) } },
    { STATE_LIVE_MR, { BINDING(size, PAGE + 1) } },
    { STATE_LIVE_MR, { BINDING(access, ACCESS_ZERO_BASED) } },
    { STATE_LIVE_MR, { BINDING(size, (FAST_PAGES + 1) * PAGE) },
      SIZE(state_live_mr, (FAST_PAGES + 1) * sizeof(uint64_t)) },
    { STATE_LIVE_QP, SIZE(state_live_qp, -1) },
    { STATE_LIVE_QP, SIZE(state_live_qp, 0) },
    { STATE_LIVE_QP, .add_to_key = 1 },
    { STATE_LIVE_QP, .is_dropped = true },

    { STATE_CONNECTION, SIZE(state_connection, -1) },
    { STATE_CONNECTION, { CONN(number, 0) } },
    { STATE_CONNECTION, { CONN(number, 1) }, .n_copies = 1 },
    { STATE_CONNECTION, .n_copies = CM_PROXY_MAX_CONNS },
    { STATE_CONNECTION, { CONN(state, CM_REQ_SENT - 1) } },
    { STATE_CONNECTION, { CONN(state, CM_CLOSED + 1) } },
    { STATE_CONNECTION, { CONN(mad.kind, CM_MAD_REQ - 1) } },
    { STATE_CONNECTION, { CONN(mad.kind, CM_MAD_SIDR_REP + 1) } },

    { STATE_CLIENT, SIZE(state_client, -1) },
    { STATE_CLIENT, { POKE(state_client, doorbells, 0) } },
    { STATE_CLIENT, { POKE(state_client, doorbells, DOORBELLS_TRAPPED) } },
    { STATE_CLIENT, { POKE(state_client, doorbells, DOORBELLS_POLLED + 1) } },
    { STATE_RANGE, SIZE(state_range, -1) },
    { STATE_RANGE, { POKE(state_range, sharing, RAM_SHARED + 1) } },
    { STATE_RANGE, { POKE(state_range, file, GUEST_MEMORY_MAX_FILES) } },
    { STATE_RANGE, .new_kind = STATE_N_KINDS },
};

static void
copy_record(struct record_writer *w, const struct state_record *record,
            const struct row *row)
{
    size_t size = row->size ? row->size : record->size;

    for (uint32_t i = row->is_dropped; i <= row->n_copies; i++) {
        void *copy = record_add(w,
                                row->new_kind ? row->new_kind : record->kind,
                                record->key + row->add_to_key + i, size);

        memcpy(copy, record + 1, size < record->size ? size : record->size);
        if (i) {
            ((struct state_connection *) copy)->number += i;
        }
        poke_all(copy, row->pokes);
    }
}

/* Copies all but a STATE_SAVED, and returns that. */
static const struct state_record *
copy_records(struct record_writer *w, const void *bytes, size_t size,
             const struct row *row)
{
    struct records records;

    CU_ASSERT(!records_index(&records, bytes, size));

    const struct state_record *saved = records_find(&records, STATE_SAVED, 0);
    for (size_t i = 0; i < records.n && records.all[i] != saved; i++) {
        bool is_hit = records.all[i]->kind == row->kind
                      && (row->kind == STATE_CLIENT ? !records.all[i]->key
                          : i + 1 == records.n
                            || records.all[i + 1]->kind != row->kind);

        copy_record(w, records.all[i], is_hit ? row : &(struct row) { 0 });
    }
    free(records.all);
    return saved;
}

static void
damage(void *row_, struct vm_host_log *log)
{
    static const struct {
        struct state_record record;
        struct state_connection saved;
    } conn = { { STATE_CONNECTION, sizeof conn.saved, 0 },
               { .number = 1, .state = CM_CLOSED } };
    struct record_writer outer = { NULL }, inner = { NULL };
    const struct row *row = row_;
    const struct state_header *header
        = (const void *) (copy_records(&outer, log->bytes, log->size, row)
                          + 1);

    records_begin_saved(&inner);
    copy_records(&inner, header + 1, header->size, row);
    if (row->kind == STATE_CONNECTION) {
        copy_record(&inner, &conn.record, row);
    }
    records_end_saved(&inner, header->version);
    record_add_saved(&outer, &inner);
    free(log->bytes);
    *log = (struct vm_host_log) { outer.bytes, outer.size };
}

/* The second PD and the second region are in no use. */
static bool
make_objects(struct vm_driver *d)
{
    const struct vm_buffer *buffer = vm_ram_alloc(&d->ram, PAGE);
    struct drv_pd pds[2];
    struct drv_mr mrs[2];
    struct drv_srq srq;
    struct drv_cq cq;
    struct drv_qp idle, qp;
    const struct drv_qp_init init = { DRV_QP_RC, &cq, &cq, NULL, 4, 4 };
    uint8_t gid[16];

    fake_agent_gid(0, gid);
    if (vm_driver_bind(d, 0, gid) || vm_driver_create_pd(&d->kernel, &pds[0])
        || vm_driver_create_pd(&d->kernel, &pds[1])
        || vm_driver_create_cq(&d->kernel, 16, &cq)
        || vm_driver_create_srq(pds, 4, 1, &srq)
        || vm_driver_create_fast_mr(pds, FAST_PAGES, &mrs[0])
        || vm_driver_create_dma_mr(pds, &mrs[1])
        || vm_driver_create_qp(pds, &init, &idle)
        || vm_driver_create_qp(pds, &init, &qp)
        || vm_driver_connect(&qp, gid, qp.qpn)) {
        return false;
    }

    struct pvrdma_sq_wqe_hdr reg = vm_driver_reg_buffer(mrs, buffer, 0, 1);
    struct pvrdma_cqe cqe = { .status = WC_WR_FLUSH_ERR };
    vm_driver_post_send(&qp, &reg, NULL);
    CONF_WHILE (conf_ms(1000), !vm_driver_poll(&cq, 1, &cqe)) {
        usleep(100);
    }
    return !cqe.status;
}

static void
test_each_record_is_checked(void)
{
    const struct drv_config config = { .ram_size = 1 << 20 };
    struct row whole = { STATE_CONNECTION, .n_copies = 1 };
    struct vm_host *host = NULL;
    struct vm_driver *d = NULL;
    int fd = -1;

    fake_agent_set_max_objects(conf_agent, 64);
    bool is_ready = !vm_host_start(fake_agent_dir(conf_agent, 0),
                                   DOORBELLS_AUTO, &host, &fd)
                    && !vm_driver_open(fd, &config, &d) && make_objects(d);
    for (size_t i = 0; is_ready && i < N_OF(rows); i++) {
        CHECK_ROW(i, vm_host_reload(host, damage, (void *) &rows[i]), EBADMSG);
    }
    CU_ASSERT(is_ready && !vm_host_reload(host, damage, &whole));
    fake_agent_set_max_objects(conf_agent, 0);
    vm_driver_close(d);
    vm_host_stop(host);
}

static int
index_saved(const uint64_t *words, size_t size)
{
    struct records records;
    int error = records_index_saved(&records, words, size);

    free(records.all);
    return error;
}

/* A header, and a record with eight bytes. */
static void
test_framing_is_checked(void)
{
    static const struct {
        int error;
        size_t size;
        struct poke pokes[N_POKES];
    } framings[] = {
        { 0, 48 }, { EBADMSG, 47 }, { EBADMSG, 32 },
        { EBADMSG, 16, { POKE(state_header, version, 0) } },
        { EPROTONOSUPPORT, 48, { POKE(state_header, version, 0) } },
        { EBADMSG, 48, { POKE(state_header, size, 0) } },
        { EBADMSG, 48, { { 24, 4, 0 } } },
    };

    for (size_t i = 0; i < N_OF(framings); i++) {
        size_t size = framings[i].size, n = size < 24 ? 0 : size - 24;
        uint64_t words[6] = { UINT64_C(1) << 32 | STATE_MAGIC, n, 0,
                              UINT64_C(8) << 32 | STATE_PD };

        poke_all(words, framings[i].pokes);
        words[2] = records_checksum(&words[3], n);
        CHECK_ROW(i, index_saved(words, size), framings[i].error);
    }
}

struct arrival_parts {
    struct state_image image;
    struct state_device device;
    uint32_t missing;           /* An enum state_kind. */
};
#define PART(MEMBER, VALUE) POKE(arrival_parts, MEMBER, VALUE)

static bool
image_fits(struct vm_device *dev, const struct arrival_parts *parts)
{
    struct record_writer outer = { NULL }, inner = { NULL };
    struct records records;

    memcpy(record_add(&outer, STATE_IMAGE, parts->missing == STATE_IMAGE,
                      sizeof parts->image),
           &parts->image, sizeof parts->image);
    if (parts->missing != STATE_SAVED) {
        records_begin_saved(&inner);
        memcpy(record_add(&inner, STATE_DEVICE, parts->missing == STATE_DEVICE,
                          sizeof parts->device),
               &parts->device, sizeof parts->device);
        records_end_saved(&inner, STATE_VERSION_FIRST);
        record_add_saved(&outer, &inner);
    }

    bool fits = !records_index(&records, outer.bytes, outer.size)
                && state_check_image(dev, &records);
    free(records.all);
    free(outer.bytes);
    return fits;
}

static void
test_image_is_checked(void)
{
    static const struct poke changes[][N_POKES] = {
        { PART(missing, 0) }, { PART(missing, STATE_IMAGE) },
        { PART(missing, STATE_SAVED) }, { PART(missing, STATE_DEVICE) },
        { PART(image.port[0], '?') }, { PART(image.doorbells, 0) },
        { PART(image.port_gids[0], 0) },
        { PART(image.port_gids[0], PORT_MSG_MAX_GIDS - 1) },
        { PART(device.version, 21) }, { PART(device.caps.gid_types, 0) },
        { PART(device.caps.max_qp, 1 << 25) },
        { PART(device.caps.max_cq, 1 << 25) },
        { PART(device.caps.max_mr, 1 << 25) }, { PART(device.active, 1) },
    };
    struct device_attr attr;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_device *dev = vm_host_device(r.vm->host);
    device_get_attr(dev->core, &attr);
    for (size_t i = 0; i < N_OF(changes); i++) {
        struct arrival_parts parts = { .image.doorbells = dev->poller.mode,
                                       .device.caps = dev->caps };

        memcpy(parts.image.port, attr.port, strlen(attr.port) + 1);
        memset(parts.image.port_gids, VM_NO_GID, VM_N_GIDS);
        poke_all(&parts, changes[i]);
        parts.device.shared_addr = dev->shared_addr;
        dev->memory.files[0].sharing = RAM_PRIVATE;
        CHECK_ROW(i, image_fits(dev, &parts), !i);
        dev->memory.files[0].sharing = RAM_SHARED;
    }
}

const struct conf_case vm_damage_cases[] = {
    CASE(test_image_is_checked, ON_VM | NOT_RELOADED),
    CASE(test_each_record_is_checked, ON_VM),
    CASE(test_framing_is_checked, ON_VM),
    { NULL },
};
