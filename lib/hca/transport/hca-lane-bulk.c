/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Requests of the bulk QP.  A SEND must fit its receive, so both ends cut a
 * payload at the same byte counts, whatever their pages are. */

#include <errno.h>
#include <sys/param.h>

#include "hca/transport/hca-lane.h"
#include "hca/transport/hca-ram.h"
#include "verbs/wr.h"

/* Makes '*bulk' of the 'n_iov' pieces at 'iov'.  Returns false if some are not
 * in 'ram', or if they are too many. */
bool
hca_bulk_init(struct hca_bulk *bulk, const struct hca_lane *hl,
              const struct hca_ram *ram, const struct transport_iov *iov,
              size_t n_iov)
{
    uint32_t n_sges = 0;
    uint32_t max_sges = 0;
    uint32_t room = 0;

    bulk->n_chunks = 0;
    for (size_t i = 0; i < n_iov; i++) {
        for (uint32_t done = 0; done < iov[i].size;) {
            struct hca_sge *sge = &bulk->sges[n_sges];

            if (!room) {
                room = chan_frame_chunk(hl->max_sge);
                max_sges = MIN(n_sges + hl->max_sge, HCA_LANE_MAX_SGES);
                bulk->n_chunks++;
            }
            if (n_sges == max_sges
                || !hca_ram_find(ram, iov[i].base + done,
                                 MIN(iov[i].size - done, room), sge)) {
                return false;
            }
            done += sge->length;
            room -= sge->length;
            bulk->ends[bulk->n_chunks - 1] = ++n_sges;
        }
    }
    return true;
}

/* Makes '*bulk' of the 'size' bytes at 'buffer', which is the lane's own. */
void
hca_bulk_init_buffer(struct hca_bulk *bulk, const struct hca_lane *hl,
                     const uint8_t *buffer, uint32_t size)
{
    uint32_t chunk = chan_frame_chunk(hl->max_sge);
    uint32_t n = 0;

    for (uint32_t done = 0; done < size; done += chunk, n++) {
        bulk->sges[n] = (struct hca_sge) {
            (uintptr_t) buffer + done, MIN(size - done, chunk), hl->lkey,
        };
        bulk->ends[n] = n + 1;
    }
    bulk->n_chunks = n;
}

/* Sends 'bulk', of the frame with 'index'.  It has one completion. */
void
hca_bulk_post_sends(struct hca_bulk *bulk, struct hca_lane *hl, uint32_t index)
{
    struct hca_send_wr wrs[HCA_LANE_MAX_CHUNKS];
    struct hca_send_wr *bad = NULL;

    for (uint32_t i = 0, at = 0; i < bulk->n_chunks; at = bulk->ends[i++]) {
        bool is_last = i + 1 == bulk->n_chunks;

        wrs[i] = (struct hca_send_wr) {
            .wr_id = hca_lane_wr_id(HCA_LANE_BULK_SEND, index),
            .next = is_last ? NULL : &wrs[i + 1],
            .sg_list = &bulk->sges[at],
            .num_sge = (int) (bulk->ends[i] - at),
            .opcode = WR_SEND,
            .send_flags = is_last ? WR_SIGNALED | WR_SOLICITED : 0,
        };
    }
    spin_lock(&hl->bulk_lock);
    bool ok = hl->bulk_qp && !hca_post_send(hl->bulk_qp, wrs, &bad);
    spin_unlock(&hl->bulk_lock);
    hca_lane_fail(hl, ok ? 0 : EIO);
}

/* Posts 'bulk' as the receives of the frame with 'index'. */
void
hca_bulk_post_receives(struct hca_bulk *bulk, struct hca_lane *hl,
                       uint32_t index)
{
    struct hca_recv_wr wrs[HCA_LANE_MAX_CHUNKS];
    struct hca_recv_wr *bad = NULL;

    for (uint32_t i = 0, at = 0; i < bulk->n_chunks; at = bulk->ends[i++]) {
        wrs[i] = (struct hca_recv_wr) {
            .wr_id = hca_lane_wr_id(HCA_LANE_BULK_RECV, index),
            .next = i + 1 == bulk->n_chunks ? NULL : &wrs[i + 1],
            .sg_list = &bulk->sges[at],
            .num_sge = (int) (bulk->ends[i] - at),
        };
    }
    spin_lock(&hl->bulk_lock);
    bool ok = hl->bulk_qp && !hca_post_recv(hl->bulk_qp, wrs, &bad);
    spin_unlock(&hl->bulk_lock);
    hca_lane_fail(hl, ok ? 0 : EIO);
}

/* Ends the transport.  When this returns, the adapter accesses no page of the
 * guest for it.  Verbs cannot withdraw a request, and a QP in the error state
 * flushes its requests later, so the QP is destroyed.  Any lock may be
 * held. */
void
hca_bulk_abort(struct hca_lane *hl)
{
    hca_lane_fail(hl, ECANCELED);
    spin_lock(&hl->bulk_lock);
    if (hca_qp_destroy(hl->bulk_qp)) {
        hca_qp_to_err(hl->bulk_qp);
    } else {
        hl->bulk_qp = NULL;
    }
    spin_unlock(&hl->bulk_lock);
}
