/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_REPORT_TOP_ARRAYS_H
#define AGENT_REPORT_TOP_ARRAYS_H 1

/* The rows of pvrdma/top for VMs and their arrays.
 * ================================================
 *
 * The commands are those of each gateway's last second.  Only the waiting for
 * a processor is that of the interval.
 *
 * Place: top.c. */

#include <stdint.h>

#define TOP_ARRAY_PATH "array"

struct ds;
struct json;
struct shash;

void top_arrays_begin(struct shash *waits);
struct json *top_arrays_end(const struct shash *waits, long long int ms,
                            const char *only);
void top_arrays_format(const struct json *rows, struct ds *);

#endif /* agent/report/top-arrays.h */
