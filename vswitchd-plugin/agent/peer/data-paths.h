/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_PEER_DATA_PATHS_H
#define AGENT_PEER_DATA_PATHS_H 1

/* Hosts whose agent answers while their data port does not work.
 * ==============================================================
 *
 * A stream that is new, fails or breaks has the host's data port probed
 * (common/data-probe.h), and again every few seconds until that succeeds.  One
 * failure is only reported, since congestion can cause it.
 *
 * Place: agent/channel/far-stream.c raises suspicions; pvrdma/show and the
 * metrics have the results.
 *
 * Thread-safety: one thread. */

#include <stdint.h>

struct json;

void data_paths_suspect(const char *host);
void data_paths_run(void);
void data_paths_wait(void);
void data_paths_clear(void);

int data_paths_get_error(const char *host);
int data_paths_get_lasting_error(const char *host);
uint64_t data_paths_get_seqno(void);
void data_paths_report(struct json *array);

#endif /* agent/peer/data-paths.h */
