/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/doorbell-mount.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/mount.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "tool/tool.h"
#include "vm/notify.h"

/* The store has a socket, in which one message waits: this name, with the
 * mount's two descriptors.  It does not have those themselves, because systemd
 * calls fstat() on each, which would wait for a server that has yet to run. */
#define STORED_NAME "doorbells-1"
#define STORED_FD 3

/* Of rhel/selinux.  With it, QEMU needs no access to other mounts of FUSE. */
#define LABEL "system_u:object_r:ovs_pvrdma_doorbell_t:s0"

/* A mount of a user namespace fails the page faults of a QEMU whose user that
 * namespace lacks. */
static bool
has_all_users(void)
{
    FILE *file = fopen("/proc/self/uid_map", "re");
    char line[64] = "";
    bool all = file && fgets(line, sizeof line, file)
               && strstr(line, " 4294967295");

    if (file) {
        fclose(file);
    }
    return all;
}

static bool
set(int context, const char *key, const char *value)
{
    return !syscall(SYS_fsconfig, context,
                    value ? FSCONFIG_SET_STRING : FSCONFIG_SET_FLAG, key,
                    value, 0);
}

/* 'label' is for SELinux, or NULL.  Returns 0 or a positive errno. */
static int
make_with_label(struct doorbell_mount *mount, const char *label)
{
    if (!has_all_users()) {
        return EPERM;
    }
    mount->root_fd = -1;
    mount->fuse_fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
    if (mount->fuse_fd < 0) {
        return errno;
    }
    char number[16];
    snprintf(number, sizeof number, "%d", mount->fuse_fd);

    int context = (int) syscall(SYS_fsopen, "fuse", FSOPEN_CLOEXEC);
    if (context >= 0 && set(context, "fd", number)
        && set(context, "rootmode", "40000") && set(context, "user_id", "0")
        && set(context, "group_id", "0") && set(context, "allow_other", NULL)
        && (!label || set(context, "context", label))
        && !syscall(SYS_fsconfig, context, FSCONFIG_CMD_CREATE, NULL, NULL,
                    0)) {
        mount->root_fd = (int) syscall(
            SYS_fsmount, context, FSMOUNT_CLOEXEC,
            MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC
            | MOUNT_ATTR_NOATIME);
    }
    int error = mount->root_fd < 0 ? errno : 0;
    if (context >= 0) {
        close(context);
    }
    if (error) {
        close(mount->fuse_fd);
    }
    return error;
}

/* The kernel refuses the label unless SELinux has our module. */
static int
make(struct doorbell_mount *mount)
{
    return make_with_label(mount, LABEL) ? make_with_label(mount, NULL) : 0;
}

static bool
take_stored(struct doorbell_mount *mount)
{
    const char *names = getenv("LISTEN_FDNAMES");
    char name[sizeof STORED_NAME];
    int fds[2] = { -1, -1 };
    struct fd_msg m;

    if (!names || strcmp(names, STORED_NAME) != 0) {
        return false;
    }
    bool ok = recvmsg(STORED_FD, fd_msg_in(&m, name, sizeof name, 2),
                      MSG_DONTWAIT | MSG_CMSG_CLOEXEC) > 0
              && fd_msg_take(&m, fds) == 2;
    if (ok) {
        close(STORED_FD);
    }
    *mount = (struct doorbell_mount) { fds[0], fds[1] };
    return ok;
}

/* Takes the unit's mount, or makes one.  Returns false if there is none. */
bool
doorbell_mount_get(struct doorbell_mount *mount)
{
    return take_stored(mount) || !make(mount);
}

void
doorbell_mount_close(const struct doorbell_mount *mount)
{
    close(mount->fuse_fd);
    close(mount->root_fd);
}

/* The unit's privileged step.  Returns an exit status. */
int
doorbell_mount_store(void)
{
    struct doorbell_mount mount = { -1, -1 };
    int manager = notify_connect();
    int pair[2] = { -1, -1 };
    struct fd_msg m;

    /* A restart keeps the store. */
    if (!notify_send(manager, "FDSTOREREMOVE=1\nFDNAME=" STORED_NAME, -1)) {
        fatal(tool_failure, "--mount-doorbells is a step of the unit "
              "pvrdma-vm@; started as root, pvrdma-vm makes the mount itself");
    }
    int error = make(&mount);
    const int fds[] = { mount.fuse_fd, mount.root_fd };
    if (!error
        && (socketpair(AF_UNIX, SOCK_DGRAM, 0, pair)
            || sendmsg(pair[0], fd_msg_out(&m, STORED_NAME, sizeof STORED_NAME,
                                           fds, 2), 0) < 0
            || !notify_send(manager, "FDSTORE=1\nFDNAME=" STORED_NAME,
                            pair[1]))) {
        error = errno;
    }
    if (error) {
        tool_log("cannot mount FUSE for the doorbells: %s; the idle device "
                 "polls them until it is restarted with /dev/fuse available",
                 strerror(error));
    }
    return error ? tool_failure : EXIT_SUCCESS;
}
