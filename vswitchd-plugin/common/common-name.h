/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_COMMON_NAME_H
#define COMMON_COMMON_NAME_H 1

/* The name that a certificate gives its host.
 * ===========================================
 *
 * Other hosts and the database get it from Open vSwitch's stream-ssl.c, so it
 * is read in the same way: the bytes of the first common name, unconverted, up
 * to a null byte or to the " id:" that ovs-pki appends.
 *
 * Place: agent/config/certificate.c; "pvrdma-ctl doctor" and "host-join". */

int common_name_read(const char *file, char **namep);

#endif /* common/common-name.h */
