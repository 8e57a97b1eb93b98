/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_SELINUX_H
#define BASE_SELINUX_H 1

/* Denials of SELinux.
 * ===================
 *
 * A denial has the errno of a file's mode, EACCES, but another remedy.
 * libselinux is not used: the endpoint library needs only libc, and a
 * container has no selinuxfs. */

/* Cause and remedy, after the name of a port's socket. */
#define SELINUX_DENIAL                                                  \
    "SELinux denies this process the port; load the module ovs_pvrdma " \
    "on the host (Documentation/howto/packages.rst)"

bool selinux_has_denied(const char *path);

#endif /* base/selinux.h */
