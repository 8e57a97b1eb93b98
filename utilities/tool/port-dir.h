/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_TOOL_PORT_DIR_H
#define UTILITIES_TOOL_PORT_DIR_H 1

/* Lookup of a port's directory.
 * =============================
 *
 * The agent makes a directory RUNDIR/pvrdma/NAME for each port, with the
 * socket "sock" in it.  RUNDIR is $PVRDMA_RUNDIR, else $OVS_RUNDIR, else Open
 * vSwitch's run directory.
 *
 * Place: pvrdma-run and pvrdma-vm.  The functions return new strings, which
 * the caller frees, and exit with a message on error. */

char *port_dir_base(void);
char *port_dir_path(const char *name);
char *port_dir_find(const char *name);
char *port_dir_find_only(void);

#endif /* utilities/tool/port-dir.h */
