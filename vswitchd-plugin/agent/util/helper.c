/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/helper.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fatal-signal.h"
#include "socket-util.h"
#include "util.h"

/* Helpers that were released and have not been waited for. */
static pid_t *children;
static size_t n_children, allocated_children;

/* Returns a socket that is connected to one that our user has made at 'path',
 * or a negative errno. */
int
helper_connect(const char *path)
{
    int fd = access(path, F_OK) ? -ENOENT
             : make_unix_socket(SOCK_SEQPACKET | SOCK_CLOEXEC, true, NULL,
                                path);
    struct ucred cred;
    socklen_t size = sizeof cred;

    if (fd >= 0 && (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &cred, &size)
                    || cred.uid != geteuid())) {
        close(fd);
        return -EPERM;
    }
    return fd;
}

/* Returns 0 or a positive errno. */
static int
spawn(const char *path, char *const argv[], int listen_fd, int error_fd,
      pid_t *pidp)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;

    posix_spawnattr_init(&attr);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID);
    posix_spawn_file_actions_init(&actions);
    for (int fd = 0; fd <= STDERR_FILENO; fd++) {
        posix_spawn_file_actions_addopen(&actions, fd, "/dev/null", O_RDWR, 0);
    }
    if (error_fd >= 0) {
        posix_spawn_file_actions_adddup2(&actions, error_fd, STDERR_FILENO);
    }
    posix_spawn_file_actions_adddup2(&actions, listen_fd, HELPER_LISTEN_FD);
    posix_spawn_file_actions_addopen(&actions, HELPER_FILE_FD, path,
                                     O_PATH | O_NOFOLLOW, 0);

    int error = posix_spawn(pidp, argv[0], &actions, &attr, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    return error;
}

/* Runs 'argv' with a socket at 'path', and with 'error_fd' as its standard
 * error unless that is -1.  Returns a connection, which waits in the backlog
 * until the helper has started, or a negative errno. */
int
helper_start(const char *path, char *const argv[], int error_fd, pid_t *pidp)
{
    int listen_fd = make_unix_socket(SOCK_SEQPACKET | SOCK_CLOEXEC, true, path,
                                     NULL);
    if (listen_fd < 0) {
        return listen_fd;
    }
    fatal_signal_remove_file_to_unlink(path);

    int fd = listen(listen_fd, 4) ? -errno : helper_connect(path);
    int error = fd < 0 ? -fd : spawn(path, argv, listen_fd, error_fd, pidp);
    close(listen_fd);
    if (!error) {
        return fd;
    }
    if (fd >= 0) {
        close(fd);
    }
    unlink(path);
    return -error;
}

/* Has helper_reap() wait for 'pid', unless that is 0. */
void
helper_release(pid_t pid)
{
    if (pid > 0) {
        if (n_children >= allocated_children) {
            children = x2nrealloc(children, &allocated_children,
                                  sizeof *children);
        }
        children[n_children++] = pid;
    }
}

/* Collects the released helpers that have exited. */
void
helper_reap(void)
{
    for (size_t i = n_children; i-- > 0;) {
        if (waitpid(children[i], NULL, WNOHANG)) {
            children[i] = children[--n_children];
        }
    }
}
