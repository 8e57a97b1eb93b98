/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_ARRAY_NAMES_H
#define COMMON_ARRAY_NAMES_H 1

/* The arrays that a port declares.
 * ================================
 *
 * An array is the native endpoints of a switch that have one name.  A port
 * gets those on its own VLAN.  If there are none it gets the others, which it
 * cannot reach, so that the mistake shows as lost paths.
 *
 * Place: pvrdma-ctl checks the declarations, and the agent follows them. */

/* As a port's only array, it overrides those of the group. */
#define ARRAY_NAME_NONE "none"

#endif /* common/array-names.h */
