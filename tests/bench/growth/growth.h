/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

#ifndef BENCH_GROWTH_GROWTH_H
#define BENCH_GROWTH_GROWTH_H 1

/* What the scenes of growth-scenes have in common.  A scene puts 'size' things
 * beside the ends 'a' and 'b', and measures operations. */

#include <stddef.h>

#include "programs/verbs-tour.h"

void measure(const char *title, void (*operation)(void), size_t n_times,
             size_t units_each);
void complete(size_t n);

void beside_connections(size_t size);
void beside_qps(size_t size);
void beside_peers(size_t size);
void to_destinations(size_t size);
void to_members(size_t size);
void beside_regions(size_t size);
void in_heap(size_t size);
void of_region(size_t size);
void of_file(size_t size);

#endif /* tests/bench/growth/growth.h */
