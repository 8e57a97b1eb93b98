/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_SINKS_H
#define COMMON_SINKS_H 1

/* Escaping in Open vSwitch's output functions.
 * ============================================
 *
 * A program that is linked with $(WRAP_SINKS) gets these functions in place
 * of Open vSwitch's, also for the calls of Open vSwitch's own objects.  Log
 * messages and errors become one escaped line, and serialized JSON is valid
 * UTF-8 without raw control characters (base/text.h).  An error that quotes a
 * huge value loses its middle.
 *
 * Place: the agent, the switch and pvrdma-ctl, by 'ld --wrap'.
 *
 * Thread-safety: as the wrapped functions. */

#include "openvswitch/vlog.h"

struct json;
struct unixctl_conn;

void sinks_keep_newlines(void);

/* NOLINTBEGIN(*-reserved-identifier,cert-dcl*): the linker's names. */
void __wrap_vlog(const struct vlog_module *, enum vlog_level,
                 const char *format, ...) OVS_PRINTF_FORMAT(3, 4);
void __real_vlog(const struct vlog_module *, enum vlog_level,
                 const char *format, ...) OVS_PRINTF_FORMAT(3, 4);
void __wrap_vlog_rate_limit(const struct vlog_module *, enum vlog_level,
                            struct vlog_rate_limit *, const char *format, ...)
    OVS_PRINTF_FORMAT(4, 5);
void __wrap_ovs_error(int error, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
void __real_ovs_error(int error, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
OVS_NO_RETURN void __wrap_ovs_fatal(int error, const char *format, ...)
    OVS_PRINTF_FORMAT(2, 3);
void __wrap_unixctl_command_reply_error(struct unixctl_conn *, const char *);
void __real_unixctl_command_reply_error(struct unixctl_conn *, const char *);
char *__wrap_json_to_string(const struct json *, int flags);
char *__real_json_to_string(const struct json *, int flags);
/* NOLINTEND(*-reserved-identifier,cert-dcl*) */

#endif /* common/sinks.h */
