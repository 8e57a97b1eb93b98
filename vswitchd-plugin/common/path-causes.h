/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_PATH_CAUSES_H
#define COMMON_PATH_CAUSES_H 1

/* The words for each cause of a lost path.
 * ========================================
 *
 * Place: the agent writes the names into Port_Binding:lost_causes, its reports
 * and its metrics.  pvrdma-ctl explains them.
 *
 * Thread-safety: constants. */

#include "wire/path-cause.h"

struct path_cause_words {
    const char *name;
    const char *text;           /* A clause. */
    const char *remedy;         /* Likewise. */
};

extern const struct path_cause_words path_causes[PATH_N_CAUSES];

enum path_cause path_cause_from_string(const char *name);

#endif /* common/path-causes.h */
