/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The device's commands and rings: a guest with a working set of objects sends
 * any commands, posts any work requests, overwrites its indices, and has its
 * memory unmapped or the function disabled.  The device must not crash or
 * hang, must not write beside the guest's RAM, and must have everything back
 * after a reset.
 *
 * An input is a byte that chooses the device, then a series of operations. */

#include "fuzz/vm-guest.h"

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct guest g;

    guest_open(&g, &in);
    guest_operate(&g, &in, 100);
    guest_close(&g);
    return 0;
}
