# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""MPI's one-sided operations between two ranks, with all values checked.

Rank 0 then runs the command in the arguments, while the window exists."""
import array
import fcntl
import mmap
import os
import subprocess
import sys

from mpi4py import MPI

N = 1 << 18                     # Numbers in a window.
ROUNDS = 200

world = MPI.COMM_WORLD
rank = world.Get_rank()
peer = 1 - rank
memfd = os.memfd_create('window', os.MFD_ALLOW_SEALING)
os.ftruncate(memfd, 8 * N)
fcntl.fcntl(memfd, fcntl.F_ADD_SEALS, fcntl.F_SEAL_SHRINK)
memory = memoryview(mmap.mmap(memfd, 8 * N)).cast('q')
window = MPI.Win.Create(memory, 8, comm=world)


def numbers(owner, count):
    return array.array('q', range(owner * N + count, owner * N + 2 * count))


for count in 1, 100, 10000, N // 2:
    start = N // 4 + count % 7
    sent = numbers(rank, count)         # It must live until the next fence.
    window.Fence()
    window.Put([sent, MPI.INT64_T], peer, start)
    window.Fence()
    assert memory[start:start + count] == numbers(peer, count), count
    fetched = array.array('q', bytes(8 * count))
    window.Get([fetched, MPI.INT64_T], peer, start)
    window.Fence()
    assert fetched == sent, count

# Both ranks count in one cell of rank 0: each value is seen once.
window.Fence(MPI.MODE_NOSUCCEED)
cell, one, before, seen = N // 8, array.array('q', [1]), numbers(0, 1), []
window.Lock_all()
for _ in range(ROUNDS):
    window.Fetch_and_op([one, MPI.INT64_T], [before, MPI.INT64_T], 0, cell)
    window.Flush(0)
    seen.append(before[0])
window.Unlock_all()
assert sorted(sum(world.allgather(seen), [])) == list(range(2 * ROUNDS))

if rank == 0:
    assert memory[cell] == 2 * ROUNDS
    subprocess.run(sys.argv[1:], check=True)
    print('all values are right')
world.Barrier()
window.Free()
