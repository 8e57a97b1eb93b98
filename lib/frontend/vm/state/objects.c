/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Loads what journal/describe.c has recorded. */

#include <errno.h>
#include <string.h>

#include "frontend/vm/state/state.h"
#include "verbs/mr.h"
#include "verbs/qp.h"

static bool
load_event_ring(struct vm_event_ring *ring, const struct bus *bus,
                const struct state_event_ring *saved, uint32_t stride)
{
    const size_t n_pages = sizeof ring->pages / sizeof ring->pages[0];
    uint64_t n = saved->n_entries;

    if (!n) {
        return true;
    }
    if (n & (n - 1) || n > (n_pages - 1) * ABI_PAGE_SIZE / stride
        || !mr_pages_are_aligned(saved->pages, 1 + vm_ring_n_pages(n, stride),
                                 ABI_PAGE_SHIFT)) {
        return false;
    }
    memcpy(ring->pages, saved->pages, sizeof ring->pages);
    vm_ring_init(&ring->ring, bus, ring->pages[0] + ABI_RX_INDICES,
                 ring->pages + 1, n, stride);
    return true;
}

/* Gives 'dev', which has only its session, its registers and tables.  Its bus
 * stays off. */
int
state_load_device(struct vm_device *dev, const struct records *records)
{
    const struct state_device *saved
        = record_payload(records_find(records, STATE_DEVICE, 0),
                         sizeof *saved);
    struct vm_interrupts *irq = &dev->interrupts;

    if (!saved || saved->version < ABI_VERSION_ROCE_V1
        || saved->version > ABI_VERSION_QP_HANDLE
        || saved->common_version > saved->version
        || !vm_port_can_offer(dev, &saved->caps)) {
        return EBADMSG;
    }
    dev->caps = saved->caps;
    dev->shared = saved->shared;
    dev->shared_addr = saved->shared_addr;
    dev->version = saved->version;
    dev->common_version = saved->common_version;
    dev->error = saved->error;
    dev->active = saved->active != 0;
    dev->request.postponed = saved->command_waits != 0;
    pci_store_config(dev, 0, saved->pci_config, sizeof dev->pci_config);
    for (size_t i = 1; i < VM_N_UARS; i++) {
        dev->contexts[i] = saved->contexts[i] != 0;
    }
    memcpy(dev->gids, saved->gids, sizeof dev->gids);
    vm_gid_map(dev);
    vm_port_report(dev);

    pthread_mutex_lock(&irq->lock);
    irq->mask = saved->interrupt_mask;
    bool ok = load_event_ring(&irq->async, &dev->memory.bus,
                              &saved->async_ring, sizeof(struct abi_event))
              && load_event_ring(&irq->cq, &dev->memory.bus, &saved->cq_ring,
                                 sizeof(uint32_t));
    pthread_mutex_unlock(&irq->lock);
    return ok ? vm_device_make_tables(dev) : EBADMSG;
}

/* Returns how many QPs from the 'first' record on have the numbers from 'qpn'
 * on.  Leasing just those keeps a port at its limit within it. */
static uint32_t
count_run(const struct records *records, size_t first, uint32_t qpn)
{
    enum { MAX_RUN = 256 };
    uint32_t n = 0;

    for (; n < MAX_RUN && first + n < records->n; n++) {
        const struct state_record *record = records->all[first + n];
        const struct state_object *saved = record_payload(record,
                                                          sizeof *saved);

        if (record->kind != STATE_QP || !saved || saved->id != qpn + n) {
            break;
        }
    }
    return n;
}

static int
load_object(struct vm_device *dev, const struct records *records, size_t i)
{
    static const uint32_t opcodes[] = {
        [STATE_PD] = ABI_CREATE_PD, [STATE_CQ] = ABI_CREATE_CQ,
        [STATE_SRQ] = ABI_CREATE_SRQ, [STATE_MR] = ABI_CREATE_MR,
        [STATE_QP] = ABI_CREATE_QP,
    };
    const struct state_record *record = records->all[i];
    const struct state_object *saved = record_payload(record, sizeof *saved);
    const struct vm_table *table = state_table_of(dev, record->kind);
    bool is_qp = record->kind == STATE_QP;

    if (!saved || !record->key || record->key >= table->size
        || (record->kind >= STATE_MR && !saved->id)
        || saved->gsi_state > QPS_ERR
        || (is_qp && (record->key == VM_GSI)
                     != (saved->create.qp.type == ABI_QP_GSI))) {
        return EBADMSG;
    }
    size_t list_size = record->size - sizeof *saved;
    bool has_runs = record->kind == STATE_MR && saved->has_runs;
    const struct vm_original original = {
        .handle = record->key,
        .id = saved->id,
        .n_qpns = count_run(records, i, saved->id),
        .pages = (const uint64_t *) (saved + 1),
        .n_pages = has_runs ? 0 : list_size / sizeof(uint64_t),
        .runs = (const struct mr_run *) (saved + 1),
        .n_runs = has_runs ? list_size / sizeof(struct mr_run) : 0,
    };
    struct abi_command command = { .opcode = opcodes[record->kind] };
    memcpy(&command.create_qp, &saved->create, sizeof saved->create);

    int error = command_replay(dev, &command, &original);
    if (error) {
        return error == ENOMEM || error == EAGAIN || error == EEXIST
               ? error : EBADMSG;
    }
    if (is_qp && record->key == VM_GSI) {
        const struct abi_qp_attr attr = { .state = saved->gsi_state };

        if (gsi_modify(vm_table_get(table, VM_GSI), &attr, QP_STATE)) {
            return EBADMSG;
        }
    } else if (record->kind == STATE_MR && saved->is_dma_key
               && saved->create.mr.flags == ABI_MR_DMA) {
        const struct vm_mr *mr = vm_table_get(table, record->key);

        mr->pd->dma_key = mr->key;
    }
    return 0;
}

/* Makes the objects of 'records' after state_load_device().  Waits for the
 * agent.  ENOMEM is for a limit of the port too, EAGAIN for a silent agent,
 * and EEXIST for a QP number that another session has. */
int
state_load_objects(struct vm_device *dev, const struct records *records)
{
    int error = 0;

    for (size_t i = 0; i < records->n && !error; i++) {
        uint32_t kind = records->all[i]->kind;

        if (kind >= STATE_PD && kind <= STATE_QP) {
            error = load_object(dev, records, i);
        }
    }
    return error;
}
