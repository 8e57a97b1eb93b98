# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A rank of Open MPI, whose second rank computes for 3 ms after each exchange.

    send    the first rank sends 4 KiB, and waits for the completion
    burst   the second rank sends eight messages of 64 bytes

The first rank prints how long an exchange takes it."""
import ctypes
import sys
import time

N_EXCHANGES = 300
COMPUTE_S = 0.003


def main() -> None:
    mpi = ctypes.CDLL('libmpi.so.40', ctypes.RTLD_GLOBAL)
    byte, world = (ctypes.byref(ctypes.c_char.in_dll(mpi, f'ompi_mpi_{name}'))
                   for name in ('byte', 'comm_world'))
    sender, size, count = (0, 4096, 1) if sys.argv[1] == 'send' else (1, 64, 8)
    data = ctypes.create_string_buffer(size)
    own_rank, request = ctypes.c_int(), ctypes.byref(ctypes.c_void_p())

    mpi.MPI_Init(None, None)
    mpi.MPI_Comm_rank(world, ctypes.byref(own_rank))
    rank = own_rank.value
    message = (data, size, byte, 1 - rank, 0, world)

    def exchange(number: int) -> float:
        data[0] = bytes([number % 256 if rank == sender else 0])
        for _ in range(4):      # The ranks are in step, and have been quick.
            mpi.MPI_Barrier(world)
        start = time.monotonic()
        for _ in range(count):
            if rank != sender:
                mpi.MPI_Recv(*message, None)
            elif count > 1:
                mpi.MPI_Send(*message)
            else:
                mpi.MPI_Isend(*message, request)
                mpi.MPI_Wait(request, None)
        end = time.monotonic()
        while rank and time.monotonic() < end + COMPUTE_S:
            pass
        if data.raw[0] != number % 256:
            sys.exit('a message is wrong')
        return end - start

    exchange(0)
    print('running', flush=True)
    times = sorted(map(exchange, range(N_EXCHANGES)))
    print(f'{N_EXCHANGES} messages in {sum(times):f} s\n'
          f'median {times[N_EXCHANGES // 2]:.9f} s, 99th percentile '
          f'{times[N_EXCHANGES * 99 // 100]:.9f} s', flush=True)
    mpi.MPI_Finalize()


main()
