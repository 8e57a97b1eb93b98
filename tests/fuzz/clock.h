/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FUZZ_CLOCK_H
#define FUZZ_CLOCK_H 1

/* The agent's clock, as a fuzzer sets it.
 * =======================================
 *
 * Time-outs depend on the input alone, not on the machine's load.
 *
 * Place: one file of a fuzzer that is linked with --wrap=time_msec. */

/* The result of time_msec(), in milliseconds. */
static long long int fuzz_now_ms = 1;

long long int __wrap_time_msec(void);

long long int
__wrap_time_msec(void)
{
    return fuzz_now_ms;
}

#endif /* tests/fuzz/clock.h */
