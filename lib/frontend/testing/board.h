/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_TESTING_BOARD_H
#define FRONTEND_TESTING_BOARD_H 1

/* What the programs of one sandbox share under --strict and --fail.
 * =================================================================
 *
 * The sandbox's testing.py makes the file that PVRDMA_BOARD names, and
 * reads it when the command has ended.  A process without that variable has
 * neither checks nor rules.
 *
 * Thread-safety: any thread, with any lock held.
 *
 * Trust: every program of the sandbox can write the file.  The settings are
 * copied once, and no other value is used as an index or a length. */

#include <stdatomic.h>
#include <stdint.h>

#define BOARD_VERSION 1
#define BOARD_MAX_RULES 16
#define BOARD_N_QPS 65536

struct board_rule {
    char what[24];              /* A verb, "call", "request" or "event". */
    char result_name[24];
    uint32_t n;                 /* From 1; 0 if there is no such rule. */
    uint32_t result;            /* An errno, a status or an event. */
};

struct board_settings {
    uint32_t version;
    uint32_t checks;            /* 1 << enum strict_check. */
    uint64_t memlock;           /* RLIMIT_MEMLOCK of the sandbox. */
    struct board_rule rules[BOARD_MAX_RULES];
};

struct board {
    struct board_settings settings;
    _Atomic uint32_t failed_checks;     /* 1 << enum strict_check. */
    _Atomic uint32_t fired_rules;       /* 1 << the rule's index. */
    _Atomic uint64_t n_contexts;
    _Atomic uint64_t qps[BOARD_N_QPS];  /* See checks.c. */
};
static_assert(sizeof(struct board) == 928 + 8 * BOARD_N_QPS, "file format");

struct board *board_get(void);
const struct board_rule *board_get_rule(unsigned int index);
uint64_t board_get_memlock(void);

#endif /* lib/frontend/testing/board.h */
