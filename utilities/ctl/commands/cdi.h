/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_COMMANDS_CDI_H
#define CTL_COMMANDS_CDI_H 1

/* The command "cdi".
 * ==================
 *
 * Writes a Container Device Interface file with a device for each port of this
 * host.  A device mounts its port's directory.  The edits that all devices
 * share mount the front end and set the environment.  The variables do not
 * name ports, because the last of several devices would overwrite them: the
 * front end lists the mounts in $PVRDMA_PORTS_DIR instead.
 *
 * The ports are taken from the run directory, so no daemon has to answer.
 *
 * Place: called by main(), outside the transaction. */

int cdi_main(int argc, char *argv[], const char *output);

#endif /* ctl/commands/cdi.h */
