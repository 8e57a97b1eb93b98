/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DRAIN_H
#define CTL_DRAIN_H 1

/* The commands that empty a host, and that say whether it is empty.
 *
 * Place: pvrdma-ctl.c registers them.  The agents do the work.
 *
 * Trust: hosts write what "host-ok-to-stop" reads. */

#include "db-ctl-base.h"

extern const struct ctl_command_syntax drain_commands[];

#endif /* ctl/commands/drain.h */
