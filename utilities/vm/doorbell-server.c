/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/doorbell-server.h"

#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "frontend/vm/poller/poller.h"
#include "tool.h"
#include "vm/confine.h"
#include "vm/doorbell-mount.h"

#define FILE_NAME "pvrdma-doorbells"    /* AppArmor's rule has it too. */
#define FILE_INODE (FUSE_ROOT_ID + 1)
#define FOR_EVER_S 1e9

/* The server's only descriptors.  It keeps no pipe of its starter open. */
enum { FUSE_FD = 3, ALARM_FD, LIFE_FD, N_FDS };

static struct stat
describe(fuse_ino_t inode)
{
    return (struct stat) {
        .st_ino = inode, .st_nlink = 1, .st_size = VM_UAR_SIZE,
        .st_mode = inode == FILE_INODE ? S_IFREG | 0600 : S_IFDIR | 0500,
    };
}

static void
handle_init(void *aux, struct fuse_conn_info *connection)
{
    connection->max_readahead = 0;
}

static void
handle_lookup(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    fuse_reply_entry(request, &(struct fuse_entry_param) {
        .ino = FILE_INODE, .attr = describe(FILE_INODE),
        .attr_timeout = FOR_EVER_S, .entry_timeout = FOR_EVER_S,
    });
}

static void
handle_getattr(fuse_req_t request, fuse_ino_t inode,
               struct fuse_file_info *file)
{
    const struct stat attributes = describe(inode);

    fuse_reply_attr(request, &attributes, FOR_EVER_S);
}

/* Linux may also evict a page, with a doorbell that the poller has not seen.
 * So each page comes back with a doorbell, which names no queue and makes the
 * poller look at all. */
static void
handle_read(fuse_req_t request, fuse_ino_t inode, size_t size, off_t offset,
            struct fuse_file_info *file)
{
    static uint32_t pages[VM_N_UARS][ABI_PAGE_SIZE / 4];

    size = size < sizeof pages ? size : sizeof pages;
    for (size_t i = 0; i * ABI_PAGE_SIZE < size; i++) {
        pages[i][ABI_UAR_QP / 4] = ABI_UAR_QP_SEND;
    }
    fuse_reply_buf(request, (const char *) pages, size);
    eventfd_write(ALARM_FD, 1);
}

static void
handle_write(fuse_req_t request, fuse_ino_t inode, const char *data,
             size_t size, off_t offset, struct fuse_file_info *file)
{
    fuse_reply_write(request, size);
}

/* The poller punches a hole, after which Linux drops the pages. */
static void
handle_fallocate(fuse_req_t request, fuse_ino_t inode, int mode, off_t offset,
                 off_t length, struct fuse_file_info *file)
{
    fuse_reply_err(request, mode & FALLOC_FL_PUNCH_HOLE ? 0 : EPERM);
}

/* Gives 'fds' the numbers from FUSE_FD on, and closes all others. */
static void
keep_only(int fds[N_FDS - FUSE_FD])
{
    for (int i = 0; i < N_FDS - FUSE_FD; i++) {
        fds[i] = fcntl(fds[i], F_DUPFD, N_FDS);
    }
    for (int i = 0; i < N_FDS - FUSE_FD; i++) {
        dup2(fds[i], FUSE_FD + i);
    }
    closefrom(N_FDS);
    for (int fd = 0; fd < FUSE_FD; fd++) {
        close(fd);
    }
}

static _Noreturn void
serve(void)
{
    static const struct fuse_lowlevel_ops ops = {
        .init = handle_init, .lookup = handle_lookup,
        .getattr = handle_getattr, .read = handle_read,
        .write = handle_write, .fallocate = handle_fallocate,
    };
    char name[] = "pvrdma-wake";
    char *argv[] = { name, NULL };
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    sigset_t all;

    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, NULL);
    setpgid(0, 0);
    prctl(PR_SET_NAME, name, 0, 0, 0);

    struct fuse_session *session = fuse_session_new(&args, &ops, sizeof ops,
                                                    NULL);
    if (!session
        || fuse_session_mount(session, xasprintf("/dev/fd/%d", FUSE_FD))) {
        _exit(EXIT_FAILURE);
    }
    confine_doorbell_server();
    _exit(fuse_session_loop(session) ? EXIT_FAILURE : EXIT_SUCCESS);
}

/* Starts a server for 'mount', and closes that.  The process has one thread,
 * and no privileges. */
struct doorbell_server
doorbell_server_start(const struct doorbell_mount *mount)
{
    int alarm_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int life[2] = { -1, -1 };
    pid_t pid = alarm_fd < 0 || pipe2(life, O_CLOEXEC) ? -1 : fork();

    if (pid < 0) {
        fatal(tool_failure, "cannot start a process: %s", strerror(errno));
    } else if (!pid) {
        keep_only((int[]) { mount->fuse_fd, alarm_fd, life[1] });
        serve();
    }
    close(life[1]);
    close(mount->fuse_fd);      /* Now the server's death fails the open. */

    struct doorbell_server server = {
        openat(mount->root_fd, FILE_NAME, O_RDWR | O_CLOEXEC), alarm_fd,
        life[0],
    };
    if (server.file_fd < 0) {
        tool_log("cannot open the FUSE file of the doorbells: %s; the idle "
                 "device polls them, as with --no-fuse", strerror(errno));
        close(alarm_fd);
        close(life[0]);
        server = DOORBELL_SERVER_NONE;
    }
    close(mount->root_fd);
    return server;
}
