/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/counters-page.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/channel/channel.h"
#include "agent/port/session.h"
#include "agent/util/memfd.h"
#include "bitmap.h"
#include "util.h"
#include "wire/counters.h"

/* Values of a QP's state, as verbs count. */
#define QP_RESET 0
#define QP_ERR 6

/* A row as it was read last. */
struct counters_seen {
    struct traffic traffic;
    enum port_path path;        /* That its QP has taken since. */
    uint32_t channel;           /* Id of its channel since then, or 0. */
};

#define READ(MEMBER) atomic_load_explicit(&(MEMBER), memory_order_relaxed)

static struct counters_row *
get_row(const struct session *s, uint32_t row)
{
    struct counters_row *rows = (struct counters_row *)
        ((char *) s->counters + COUNTERS_HEAD_SIZE);

    ovs_assert(row < s->n_rows);
    return &rows[row];
}

/* Makes the page of 's' and stores its memfd, the caller's to close, into
 * '*fdp'.  Returns 0 or a positive errno. */
int
counters_page_init(struct session *s, bool is_vm, int *fdp)
{
    /* A VM's session outlasts a change of max-qp. */
    uint32_t n_rows = is_vm ? COUNTERS_VM_ROWS
                            : MIN(s->port->options.max_qp, COUNTERS_MAX_ROWS);
    size_t size = counters_size_with_marks(n_rows);
    int error = memfd_create_sealed("pvrdma-counters", size, fdp);

    if (error) {
        return error;
    }
    void *map = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, *fdp,
                     0);
    if (map == MAP_FAILED) {
        error = errno;
        close(*fdp);
        return error;
    }
    /* Of private pages, too, only those are there that are used. */
    s->seen = mmap(NULL, n_rows * sizeof *s->seen, PROT_READ | PROT_WRITE,
                   MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (s->seen == MAP_FAILED) {
        error = errno;
        munmap(map, size);
        close(*fdp);
        return error;
    }
    s->counters = map;
    s->n_rows = n_rows;
    s->rows_used = bitmap_allocate(n_rows);
    return 0;
}

void
counters_page_uninit(struct session *s)
{
    if (s->counters) {
        munmap(s->counters, counters_size_with_marks(s->n_rows));
        munmap(s->seen, s->n_rows * sizeof *s->seen);
        free(s->rows_used);
        s->counters = NULL;
        s->n_rows = 0;
    }
}

/* Finds rows for the numbers of 'lease' and clears them.  Returns false if
 * the page has no such block left. */
bool
counters_page_take_rows(struct session *s, struct lease *lease)
{
    size_t start = 0;

    for (;;) {
        start = bitmap_scan(s->rows_used, false, start, s->n_rows);
        if (start + lease->count > s->n_rows) {
            return false;
        }
        size_t end = bitmap_scan(s->rows_used, true, start,
                                 start + lease->count);
        if (end == start + lease->count) {
            break;
        }
        start = end;
    }
    bitmap_set_multiple(s->rows_used, start, lease->count, true);
    lease->row = start;
    memset(get_row(s, start), 0,
           lease->count * sizeof(struct counters_row));
    return true;
}

/* Stores what 's' claims about its QP 'qpn', of 'lease', into '*qp' and, if
 * nonnull, '*traffic'.  Returns false if it claims to have no such QP. */
bool
counters_page_get_qp(const struct session *s, const struct lease *lease,
                     uint32_t qpn, struct counters_qp *qp,
                     struct traffic *traffic)
{
    struct counters_row *row = get_row(s, lease->row + (qpn - lease->first));
    uint32_t word = READ(row->qp);

    qp->qpn = word & 0xffffff;
    qp->state = word >> 24 & 15;
    qp->type = word >> 28;
    if (traffic) {
        traffic->tx_bytes = READ(row->tx_bytes);
        traffic->tx_messages = READ(row->tx_messages);
        traffic->rx_bytes = READ(row->rx_bytes);
        traffic->rx_messages = READ(row->rx_messages);
        traffic->retries = READ(row->retries);
        traffic->rnr_naks = READ(row->rnr_naks);
        traffic->tx_drops = READ(row->tx_drops);
        traffic->rx_drops = READ(row->rx_drops);
    }
    return qp->qpn == qpn;
}

/* Returns what 's' has stored as the execution mark of its QP 'qpn', or 0. */
uint64_t
counters_page_get_mark(const struct session *s, uint32_t qpn)
{
    const struct lease *lease = lease_lookup(&s->port->qps, qpn);

    if (!s->counters || !lease || lease->owner != s) {
        return 0;
    }
    /* Acquire: pairs with the release in marks_store(). */
    return atomic_load_explicit(&counters_marks(s->counters, s->n_rows)
                                     [lease->row + (qpn - lease->first)],
                                memory_order_acquire);
}

/* Can 'qp' take requests, as its endpoint shows it? */
bool
counters_page_is_alive(const struct counters_qp *qp)
{
    return qp->state != QP_RESET && qp->state != QP_ERR;
}

/* A guest can claim any amount, and a sum must not wrap around. */
void
add_saturating(uint64_t *sum, uint64_t n)
{
    *sum += MIN(n, UINT64_MAX - *sum);
}

void
traffic_add(struct traffic *sum, const struct traffic *t)
{
    add_saturating(&sum->tx_bytes, t->tx_bytes);
    add_saturating(&sum->tx_messages, t->tx_messages);
    add_saturating(&sum->rx_bytes, t->rx_bytes);
    add_saturating(&sum->rx_messages, t->rx_messages);
    add_saturating(&sum->retries, t->retries);
    add_saturating(&sum->rnr_naks, t->rnr_naks);
    add_saturating(&sum->tx_drops, t->tx_drops);
    add_saturating(&sum->rx_drops, t->rx_drops);
}

/* Returns how much a counter has grown to 'now' since it was '*seen'.  An
 * endpoint clears the row of a QP that it makes anew. */
static uint64_t
growth(uint64_t *seen, uint64_t now)
{
    uint64_t n = now >= *seen ? now - *seen : now;

    *seen = now;
    return n;
}

/* Adds what happened in 'row' since the last time to the traffic of its QP's
 * path. */
static void
count_row(struct session *s, uint32_t row)
{
    struct lease lease = { .row = row };
    struct counters_seen *seen = &s->seen[row];
    struct traffic *last = &seen->traffic;
    struct counters_qp qp;
    struct traffic now;

    counters_page_get_qp(s, &lease, 0, &qp, &now);

    struct traffic more = {
        .tx_bytes = growth(&last->tx_bytes, now.tx_bytes),
        .tx_messages = growth(&last->tx_messages, now.tx_messages),
        .rx_bytes = growth(&last->rx_bytes, now.rx_bytes),
        .rx_messages = growth(&last->rx_messages, now.rx_messages),
        .retries = growth(&last->retries, now.retries),
        .rnr_naks = growth(&last->rnr_naks, now.rnr_naks),
        .tx_drops = growth(&last->tx_drops, now.tx_drops),
        .rx_drops = growth(&last->rx_drops, now.rx_drops),
    };
    if (seen->channel && qp.type != PORT_QP_UD
        && port_observer->carried(s, seen->channel, more.tx_bytes,
                                  more.rx_bytes)) {
        more.tx_bytes = more.rx_bytes = 0;
    }
    traffic_add(&s->traffic[qp.type == PORT_QP_UD ? PORT_PATH_NONE
                            : seen->path], &more);
}

/* QP 'qpn' of 's' takes 'c' from now on. */
void
counters_page_set_channel(struct session *s, uint32_t qpn,
                          const struct channel *c)
{
    const struct lease *lease = lease_lookup(&s->port->qps, qpn);

    if (s->counters && lease && lease->owner == s) {
        uint32_t row = lease->row + (qpn - lease->first);

        count_row(s, row);
        s->seen[row].path = channel_get_path(c);
        s->seen[row].channel = c->id;
    }
}

/* Takes the rows of 'lease' back, whose traffic stays counted.  Looks at no
 * other row: a guest may do this many times a second, and have thousands. */
void
counters_page_release_rows(struct session *s, const struct lease *lease)
{
    for (uint32_t i = 0; i < lease->count; i++) {
        count_row(s, lease->row + i);
    }
    memset(get_row(s, lease->row), 0,
           lease->count * sizeof(struct counters_row));
    memset(&s->seen[lease->row], 0, lease->count * sizeof *s->seen);
    bitmap_set_multiple(s->rows_used, lease->row, lease->count, false);
}

/* Adds the traffic of 's' since its beginning to 'sums', by path.  It never
 * decreases. */
void
counters_page_sample(struct session *s, struct traffic sums[N_TRAFFIC])
{
    if (s->counters) {
        size_t row;

        BITMAP_FOR_EACH_1 (row, s->n_rows, s->rows_used) {
            count_row(s, row);
        }
    }
    for (int i = 0; i < N_TRAFFIC; i++) {
        traffic_add(&sums[i], &s->traffic[i]);
    }
}

/* Stores how many objects 's' claims to have. */
void
counters_page_get_objects(const struct session *s, uint32_t *n_qps,
                          uint32_t *n_cqs, uint32_t *n_mrs)
{
    struct counters_head *head = s->counters;

    *n_qps = head ? READ(head->n_qps) : 0;
    *n_cqs = head ? READ(head->n_cqs) : 0;
    *n_mrs = head ? READ(head->n_mrs) : 0;
}
