/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_LISTENER_H
#define UTILITIES_VM_LISTENER_H 1

/* The sockets that QEMU connects to.
 * ==================================
 *
 * A socket appears under its name only when it listens and has its owner, so
 * a script may start QEMU as soon as the file exists.
 *
 * Place: pvrdma-vm.c.  Errors end the program, except in listener_close().
 *
 * Life cycle: listener_prepare() at the start, listener_open() before
 * privileges are dropped, listener_close() at exit. */

#include <sys/types.h>

/* What follows the vfio-user socket's name in those of the others, which are
 * equally long. */
#define LISTENER_NIC_SUFFIX ".net"
#define LISTENER_CARRIER_SUFFIX ".vhu"
#define LISTENER_QTEST_SUFFIX ".pci"

struct listener_owner {
    uid_t uid;                  /* -1: the creator. */
    gid_t gid;                  /* -1: no group has access. */
};

struct listener {
    char *path;                 /* Owned; NULL unless it is open. */
    int fd;                     /* Listening, nonblocking. */
    dev_t dev;                  /* File system of the socket file. */
    ino_t ino;                  /* Inode of the socket file. */
};

void listener_owner_from_string(const char *, struct listener_owner *);
void listener_check_length(const char *path);
void listener_prepare(const char *path);
void listener_open(struct listener *, const char *path,
                   const struct listener_owner *);
void listener_close(struct listener *);

#endif /* utilities/vm/listener.h */
