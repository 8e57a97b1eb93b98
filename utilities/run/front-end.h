/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_RUN_FRONT_END_H
#define UTILITIES_RUN_FRONT_END_H 1

/* Lookup of the library that programs preload.
 * ============================================
 *
 * Place: pvrdma-run and "pvrdma-ctl cdi". */

#define FRONT_END "libpvrdma-ibverbs.so"

/* The front end loads this from its own directory when a program opens
 * libibverbs with dlopen(). */
#define FRONT_END_DLOPEN "libpvrdma-dlopen.so"

/* Containers preload this too, for a glibc before 2.34. */
#define FRONT_END_OLD_GLIBC "libpvrdma-old-glibc.so"

char *front_end_find(void);

#endif /* utilities/run/front-end.h */
