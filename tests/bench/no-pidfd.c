/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* For programs that run under valgrind, which knows no pidfds.  The tests'
 * agent looks at none.  Link with --wrap=syscall. */

#include <sys/eventfd.h>
#include <sys/syscall.h>

long wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
    __asm__("__wrap_syscall");
long real_syscall(long number, ...) __asm__("__real_syscall");

long
wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
    return number == SYS_pidfd_open ? eventfd(0, EFD_CLOEXEC)
                                    : real_syscall(number, a, b, c, d, e, f);
}
