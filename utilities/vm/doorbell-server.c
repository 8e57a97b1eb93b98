/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/doorbell-server.h"

#define FUSE_USE_VERSION 31
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <unistd.h>

#include "frontend/vm/poller/poller.h"
#include "tool/tool.h"
#include "vm/confine.h"
#include "vm/title.h"

#define FILE_INODE (FUSE_ROOT_ID + 1)
#define FOR_EVER_S 1e9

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
    connection->max_write = DOORBELL_MAX_WRITE;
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
    eventfd_write(DOORBELL_ALARM_FD, 1);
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

/* Answers the request at 'bytes', unless they are zeros.  The kernel refuses a
 * second answer, which does no harm. */
static void
answer(struct fuse_session *session, char *bytes)
{
    const struct fuse_in_header *header = (void *) bytes;

    if (header->len) {
        fuse_session_process_buf(session, &(struct fuse_buf) {
            .mem = bytes, .size = header->len,
        });
    }
}

/* Answers the last request.  libfuse takes FUSE_INIT once, and first. */
static void
answer_last(struct fuse_session *session, struct doorbell_requests *requests)
{
    const struct fuse_in_header *header = (void *) requests->last;
    static bool is_initialized;

    if (header->opcode == FUSE_INIT) {
        memcpy(requests->first, requests->last, sizeof requests->first);
    }
    if (header->len && !is_initialized) {
        answer(session, requests->first);
        is_initialized = true;
    }
    if (header->opcode != FUSE_INIT) {
        answer(session, requests->last);
    }
}

/* Serves the mount until it ends, in a new process. */
[[noreturn]] void
doorbell_server_run(struct doorbell_requests *requests)
{
    static const struct fuse_lowlevel_ops ops = {
        .init = handle_init, .lookup = handle_lookup,
        .getattr = handle_getattr, .read = handle_read,
        .write = handle_write, .fallocate = handle_fallocate,
    };
    char name[] = "pvrdma-wake";
    char *argv[] = { name, NULL };
    struct fuse_args args = FUSE_ARGS_INIT(1, argv);
    struct fuse_session *session = fuse_session_new(&args, &ops, sizeof ops,
                                                    NULL);

    title_set(name);
    if (!session || fuse_session_mount(
            session, xasprintf("/dev/fd/%d", DOORBELL_FUSE_FD))) {
        _exit(EXIT_FAILURE);
    }

    /* A page fault in read() fails the request if SIGKILL is pending. */
    mlock(requests, sizeof *requests);
    confine_doorbell_server();
    for (;;) {
        answer_last(session, requests);
        requests->n_steps = (requests->n_steps | 1) + 1;
        poll(&(struct pollfd) { DOORBELL_FUSE_FD, POLLIN }, 1, -1);
        requests->n_steps++;
        eventfd_write(DOORBELL_BUSY_FD, 1);
        if (read(DOORBELL_FUSE_FD, requests->last, sizeof requests->last) < 0
            && errno != EAGAIN && errno != EINTR && errno != ENOENT) {
            _exit(EXIT_SUCCESS);
        }
    }
}
