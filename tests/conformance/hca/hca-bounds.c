/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A guest's addresses and requests that must not reach the adapter. */

#include <errno.h>
#include <stdlib.h>

#include "conformance/hca/fast-bed.h"
#include "hca/memory/shadow-bus.h"
#include "hca/memory/shadow-map.h"
#include "hca/memory/shadow-memory.h"
#include "hca/qp/shadow-qp.h"
#include "support/poke.h"
#include "verbs/mr-fast.h"
#include "verbs/mr-private.h"

static void
test_bounds_of_requests(void)
{
    enum { UNFIT = SHADOW_UNFIT | EMSGSIZE };
    static const struct {
        uint8_t depth, n_sge, length;
        int error;
    } rows[] = {
        { 1, 1, 8, 0 }, { 0, 1, 8, EINVAL }, { 1, 0, 8, UNFIT },
        { 1, 1, 7, UNFIT },
    };
    struct conf_pair p;

    REQUIRE(conf_pair_open(&p, NULL) && conf_roundtrip(&p));
    qp_lock(p.qa);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct swqe *wqe = sq_next(p.qa);
        struct hca_sge sges[WR_MAX_SGE];
        struct hca_send_wr wr;

        *wqe = (struct swqe) { .opcode = WR_ATOMIC_FETCH_AND_ADD, .length = 8,
                               .n_sge = rows[i].n_sge };
        wqe->sge[0] = conf_sge(p.a, p.a->buf, rows[i].length);
        p.qa->attr.max_rd_atomic = rows[i].depth;
        CHECK_ROW(i, shadow_translate(p.qa, wqe, &wr, sges), rows[i].error);
    }
    qp_unlock_idle(p.qa);
}

static struct bus_range *
get_ram(void)
{
    return (struct bus_range *) atomic_load(&g.bus.map)->ranges;
}

static int
map_pages(uint64_t *pages, size_t n)
{
    const struct mr mr = { .kind = MR_PAGES, .bus = &g.bus, .pages = pages,
                           .shift = MR_PAGE_SHIFT };
    struct shadow_pd pd = { .spare_maps = NULL };
    struct shadow_map *map = NULL;
    int error = shadow_map_create(&pd, &mr, 0, n * PAGE, true, &map);

    shadow_map_destroy(map);
    shadow_map_free_spares(&pd);
    return error;
}

static void
check_maps(void)
{
    uint64_t pages[] = { RAM + PAGE, RAM + PAGE };

    CU_ASSERT(!map_pages(pages, 2));
    get_ram()->writable = false;
    CU_ASSERT(map_pages(pages, 2) == EFAULT);
    get_ram()->writable = true;
    g.file.page_size = 2 * PAGE;
    CU_ASSERT(map_pages(pages, 2) == EOPNOTSUPP);
    CU_ASSERT(map_pages((uint64_t[]) { RAM, RAM }, 2) == EOPNOTSUPP);
    g.file.page_size = PAGE;
    get_ram()->file = NULL;
    CU_ASSERT(map_pages(pages, 2) == EOPNOTSUPP);
    get_ram()->file = &g.file;

    /* No area could have that size. */
    const struct mr dma = { .kind = MR_DMA, .bus = &g.bus };
    struct shadow_map *map = NULL;
    get_ram()->size = UINT64_C(3) << 62;
    CU_ASSERT(shadow_map_create(NULL, &dma, RAM, get_ram()->size, false, &map)
              == ENOMEM);
    get_ram()->size = RAM_SIZE;

    /* A quarter of the kernel's mappings stays for the process itself. */
    FILE *stream = fopen("/proc/sys/vm/max_map_count", "re");
    char text[24] = "";
    CU_ASSERT(stream && fgets(text, sizeof text, stream) && !fclose(stream));

    size_t n = strtoul(text, NULL, 10) / 4 * 3;
    uint64_t *many = n < 1 << 22 ? calloc(n + 1, sizeof *many) : NULL;
    for (size_t i = 0; many && i <= n; i++) {
        many[i] = RAM;
    }
    CU_ASSERT(!many || (map_pages(many, n + 1) == ENOMEM
                        && map_pages(many, n) == ENOMEM));
    free(many);
}

/* Pins a view for the range, and returns the error of its use for 'access'. */
static int
use_range(struct sge sge, uint32_t access)
{
    const struct mr dma = { .pd = g.ep->pd, .kind = MR_DMA, .bus = &g.bus,
                            .size = UINT64_MAX };
    struct shadow_link *link = qp_lane(g.link.qp)->shadow->link;
    int error = EINPROGRESS;
    struct hca_sge out;

    CONF_WHILE (conf_ms(2000), error == EINPROGRESS) {
        pthread_mutex_lock(&g.ep->device->mutex);
        error = shadow_bus_register(link, &dma, &sge, true);
        pthread_mutex_unlock(&g.ep->device->mutex);
        usleep(100);
    }
    return error || !sge.length
           ? error : shadow_bus_translate(link, &dma, &sge, access, &out);
}

static void
check_views(void)
{
    struct bus_map *map = (struct bus_map *) atomic_load(&g.bus.map);

    EVENTUALLY(qp_lane(g.link.qp)->shadow);
    get_ram()->writable = false;
    memset(map->largest, 0, sizeof map->largest);
    CU_ASSERT(!use_range((struct sge) { 0, 0 }, 0));
    CU_ASSERT(!use_range((struct sge) { RAM, 8 }, 0));
    CU_ASSERT(use_range((struct sge) { RAM, 8 }, ACCESS_LOCAL_WRITE)
              == EACCES);
    CU_ASSERT(use_range((struct sge) { RAM, RAM_SIZE + 1 }, 0) == EACCES);

    /* That view serves no window, and none is made for writing. */
    struct shadow_link *link = qp_lane(g.link.qp)->shadow->link;
    struct shadow_hold hold = { .view = NULL };
    struct mr pages = { .pd = g.ep->pd, .kind = MR_DMA, .bus = &g.bus,
                        .iova = RAM, .size = 8 };

    pthread_mutex_lock(&g.ep->device->mutex);
    CU_ASSERT(shadow_bus_try_hold(link, &pages, SHADOW_USE_WINDOW, &hold));
    pages.access = ACCESS_LOCAL_WRITE;
    CU_ASSERT(shadow_bus_hold(link, &pages, SHADOW_USE_LOCAL, &hold)
              == EFAULT);
    pthread_mutex_unlock(&g.ep->device->mutex);
}

static void
check_keys(void)
{
    struct mr_holds holds = { .n = MR_MAX_HOLDS };
    uint32_t key = fast_key();

    REQUIRE(!reg(&key, CONTIGUOUS));
    qp_lock(g.link.qp);
    CU_ASSERT(!mr_fast_enter(g.ep->pd, key, g.iova, 8, 0, &holds));

    /* Only its owner may name an invalid region by another key. */
    CU_ASSERT(!mr_fast_invalidate(g.link.qp, key, true)
              && !mr_fast_invalidate(g.link.qp, key ^ 1, false)
              && mr_fast_invalidate(g.link.qp, key ^ 1, true));
    qp_unlock_idle(g.link.qp);
}

static void
test_bounds_of_ram(void)
{
    run(check_maps, OFFLOADED_PORT);
    run(check_views, OFFLOADED_PORT);
    run(check_keys, NATIVE);
}

const struct conf_case hca_bound_cases[] = {
    CASE(test_bounds_of_requests, ON_HCA),
    CASE(test_bounds_of_ram, ON_HCA),
    { NULL },
};
