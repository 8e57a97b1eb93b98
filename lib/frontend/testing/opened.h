/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_TESTING_OPENED_H
#define FRONTEND_TESTING_OPENED_H 1

/* Whether any program of a sandbox has opened a device.
 * =====================================================
 *
 * Under --exec, the sandbox's usage.py puts a file "opened" with the time 0
 * beside each port's socket.  ibv_open_device() sets that file's time.  No
 * variable names the file, since a launcher may pass on only PVRDMA_PORTS.
 * The agent cannot tell instead: reading sysfs also makes a session.
 *
 * Thread-safety: any thread.  No cancellation point.
 *
 * Trust: another program of the port may have replaced the file.  No link is
 * followed, and nothing is read or written. */

void opened_note(const char *port_dir);

#endif /* lib/frontend/testing/opened.h */
