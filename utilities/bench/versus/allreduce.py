# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A rank of Open MPI that sums 1 MiB of doubles for a second.  It calls the
library by ctypes, so that the installed benchmark needs no compiler."""
import ctypes
import sys
import time

N = (1 << 20) // 8
BATCH = 10


def main() -> None:
    mpi = ctypes.CDLL('libmpi.so.40', ctypes.RTLD_GLOBAL)
    handles = [ctypes.byref(ctypes.c_char.in_dll(mpi, f'ompi_mpi_{name}'))
               for name in ('double', 'op_sum', 'comm_world')]
    terms, sums = (ctypes.c_double * N)(*range(N)), (ctypes.c_double * N)()

    def run_batch() -> None:
        for _ in range(BATCH):
            mpi.MPI_Allreduce(terms, sums, N, *handles)

    mpi.MPI_Init(None, None)
    run_batch()
    print('running', flush=True)
    start, n = time.monotonic(), 0
    while not sums[0]:          # The ranks agree on the end by the first term.
        terms[0] = time.monotonic() > start + 1
        run_batch()
        n += BATCH
    print(f'{n} messages in {time.monotonic() - start:f} s', flush=True)
    mpi.MPI_Finalize()
    if sums[1:] != list(range(2, 2 * N, 2)):
        sys.exit('the sums are wrong')


main()
