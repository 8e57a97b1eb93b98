/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_STATE_WRITER_H
#define AGENT_CONFIG_STATE_WRITER_H 1

/* Writing state files without waiting for the disk.
 * =================================================
 *
 * New contents go at once to the pending copy of common/state-file.h, so they
 * survive the agent's crash.  A thread then puts them on the disk.  Contents
 * that come meanwhile replace each other, and only the last are written.  A
 * failed write is a complaint, and is repeated until it succeeds.
 *
 * Life cycle: state_writer_init() continues the writes of the previous agent.
 * state_writer_flush() waits for the disk, and so does a fatal signal.
 *
 * Thread-safety: the main thread.  The writing threads take no lock, so the
 * agent may fork. */

struct json;

int state_writer_init(void);
void state_writer_flush(void);
void state_writer_run(void);
void state_writer_wait(void);

void state_writer_put(const char *name, const struct json *);
bool state_writer_is_behind(void);

#endif /* agent/config/state-writer.h */
