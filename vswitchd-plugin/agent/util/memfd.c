/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1
#endif
#include <config.h>

#include "agent/util/memfd.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

/* Makes 'size' bytes of zeros to share and stores the descriptor, the
 * caller's to close, into '*fdp'.  Returns 0 or a positive errno. */
int
memfd_create_sealed(const char *name, size_t size, int *fdp)
{
    int fd = memfd_create(name, MFD_CLOEXEC | MFD_ALLOW_SEALING);

    *fdp = -1;
    if (fd < 0) {
        return errno;
    }
    if (ftruncate(fd, size)
        || fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)) {
        int error = errno;
        close(fd);
        return error;
    }
    *fdp = fd;
    return 0;
}
