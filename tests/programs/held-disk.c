/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* For LD_PRELOAD: fsync() waits while another process has a lock on the file
 * $HELD_DISK, and fails with ENOSPC while that file is not empty. */

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/syscall.h>
#include <unistd.h>

int
fsync(int fd)
{
    const char *path = getenv("HELD_DISK");
    int control = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    off_t size = 0;

    if (control >= 0) {
        flock(control, LOCK_SH);
        size = lseek(control, 0, SEEK_END);
        close(control);
    }
    if (size) {
        errno = ENOSPC;
        return -1;
    }
    return (int) syscall(SYS_fsync, fd);
}
