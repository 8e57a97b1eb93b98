/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_NOTIFY_H
#define UTILITIES_VM_NOTIFY_H 1

/* Messages to the service manager, as sd_notify(3) describes them. */

int notify_connect(void);
bool notify_send(int sock, const char *text, int fd);
void notify_errno(int error);

#endif /* utilities/vm/notify.h */
