/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Two MPI ranks exchange messages whose buffers are allocated and freed each
 * time.  The allocator reuses addresses, so the MPI library's registration
 * cache must have noticed each release.  All values are compared. */

#include <malloc.h>
#include <mpi.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#define N_ROUNDS 4

enum allocator { MALLOC, ALIGNED, REALLOC, MMAP, N_ALLOCATORS };

static int *
allocate(enum allocator allocator, size_t size)
{
    void *block = NULL;

    if (allocator == MMAP) {
        block = mmap(NULL, size, PROT_READ | PROT_WRITE,
                     MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    } else {
        block = allocator == ALIGNED ? aligned_alloc(4096, size)
                                     : malloc(size);
    }
    if (!block || block == MAP_FAILED) {
        abort();
    }
    return block;
}

static void
release(enum allocator allocator, int *block, size_t size)
{
    if (allocator == MMAP) {
        munmap(block, size);
    } else {
        free(allocator == REALLOC ? realloc(block, 2 * size) : block);
    }
}

/* Sends message 'number' to the other rank, or receives it.  Returns how many
 * values are wrong. */
static long
exchange(int rank, int number, enum allocator allocator, int n)
{
    int *values = allocate(allocator, n * sizeof *values);
    int sends = rank == number / N_ROUNDS % 2;
    long n_wrong = 0;

    for (int i = 0; i < n; i++) {
        values[i] = sends ? number + i : -1;
    }
    if (sends) {
        MPI_Send(values, n, MPI_INT, !rank, 0, MPI_COMM_WORLD);
    } else {
        MPI_Recv(values, n, MPI_INT, !rank, 0, MPI_COMM_WORLD,
                 MPI_STATUS_IGNORE);
    }
    for (int i = 0; i < n; i++) {
        n_wrong += values[i] != number + i;
    }
    release(allocator, values, n * sizeof *values);
    return n_wrong;
}

int
main(int argc, char *argv[])
{
    static const int counts[] = { 25 << 10, 50 << 10, 1 << 20 };
    long n_wrong = 0;
    int number = 0;
    int rank = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);

    /* The smallest buffers are in the heap; free() unmaps the others. */
    mallopt(M_MMAP_THRESHOLD, 128 << 10);
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        for (int j = 0; j < N_ALLOCATORS * N_ROUNDS; j++) {
            n_wrong += exchange(rank, number++, j / N_ROUNDS, counts[i]);
        }
    }
    printf("%d messages, %ld wrong values\n", number, n_wrong);
    MPI_Finalize();
    return n_wrong != 0;
}
