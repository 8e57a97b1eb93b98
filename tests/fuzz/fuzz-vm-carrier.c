/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* QEMU's part in a migration: vhost-user requests in any order, any answers of
 * qtest, and images that are damaged with their checksum made right.  The
 * device must answer each request, and in the end give everything back.
 *
 * An input is a number of operations, those as for fuzz-vm-driver.c, and then
 * actions. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/fd-msg.h"
#include "frontend/vm/carrier/vhost-user.h"
#include "frontend/vm/journal/records.h"
#include "fuzz/vm-guest.h"

enum action { START, STOP, SAVE, DAMAGE, LOAD, REQUEST, NOISE, N_ACTIONS };

struct qemu {
    int vhost_fd, qtest_fd;
    int image_fd;               /* A memfd, in the place of the pipe. */
    int log_fd;
};

/* Returns the answer. */
static uint64_t
call(const struct qemu *q, uint32_t type, uint64_t first, uint64_t second,
     int fd)
{
    struct __attribute__((packed)) {
        struct vhu_header header;
        uint64_t words[2];
    } msg = { { type, VHU_VERSION | VHU_NEED_REPLY, 16 }, { first, second } };
    struct fd_msg m;

    FUZZ_CHECK(sendmsg(q->vhost_fd,
                       fd_msg_out(&m, &msg, sizeof msg, &fd, fd >= 0), 0) > 0);
    FUZZ_CHECK(TEMP_FAILURE_RETRY(read(q->vhost_fd, &msg, sizeof msg)) > 0);
    FUZZ_CHECK(msg.header.type == type && msg.header.flags & VHU_REPLY);
    return msg.words[0];
}

/* Answers the device's last batch, if any. */
static void
answer_qtest(const struct qemu *q)
{
    char text[8192] = "";
    char answer[256];

    if (recv(q->qtest_fd, text, sizeof text - 1, MSG_DONTWAIT) > 0
        && strrchr(text, '-')) {
        snprintf(answer, sizeof answer, "OK 0x0\nOK 0x%096d\npvrdma%.32s", 0,
                 strrchr(text, '-'));
        send(q->qtest_fd, answer, strlen(answer), MSG_NOSIGNAL);
    }
}

static void
transfer(const struct qemu *q, bool is_load)
{
    FUZZ_CHECK(!lseek(q->image_fd, 0, SEEK_SET));
    FUZZ_CHECK(is_load || !ftruncate(q->image_fd, 0));
    call(q, VHU_SET_DEVICE_STATE_FD, is_load, 0, q->image_fd);
    call(q, VHU_CHECK_DEVICE_STATE, 0, 0, -1);
}

static void
damage(const struct qemu *q, struct fuzz_input *in)
{
    size_t size = lseek(q->image_fd, 0, SEEK_END);
    struct state_header *header = mmap(NULL, size, PROT_READ | PROT_WRITE,
                                       MAP_SHARED, q->image_fd, 0);
    struct records records;

    if (header == MAP_FAILED) {
        return;
    }
    if (!records_index_saved(&records, header, size) && records.n) {
        const struct state_record *r = records.all[fuzz_u8(in) % records.n];
        size_t at = fuzz_u8(in) % (sizeof *r + r->size);

        ((uint8_t *) r)[at] ^= fuzz_u8(in);
        header->checksum = records_checksum(header + 1, header->size);
    }
    free(records.all);
    munmap(header, size);
}

static void
act(const struct qemu *q, struct fuzz_input *in)
{
    uint64_t words[2];

    switch (fuzz_u8(in) % N_ACTIONS) {
    case START:
        call(q, VHU_SET_VRING_ENABLE, UINT64_C(1) << 32, 0, -1);
        break;
    case STOP:
        call(q, VHU_GET_VRING_BASE, 0, 0, -1);
        answer_qtest(q);
        break;
    case SAVE:
        transfer(q, false);
        break;
    case DAMAGE:
        damage(q, in);
        break;
    case LOAD:
        transfer(q, true);
        break;
    case REQUEST:
        fuzz_bytes(in, words, sizeof words);
        call(q, fuzz_u8(in) % 48, words[0], words[1], q->log_fd);
        break;
    default:
        fuzz_bytes(in, words, sizeof words);
        send(q->qtest_fd, words, sizeof words, MSG_NOSIGNAL);
        break;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    int n_operations = fuzz_u8(&in) % 16;
    struct qemu q;
    struct guest g;

    guest_open(&g, &in);
    guest_operate(&g, &in, n_operations);
    q.qtest_fd = vm_host_connect_carrier(g.host, true);
    q.vhost_fd = vm_host_connect_carrier(g.host, false);
    q.image_fd = memfd_create("image", MFD_CLOEXEC);
    q.log_fd = memfd_create("log", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    FUZZ_CHECK(!ftruncate(q.log_fd, 1 << 16)
               && !fcntl(q.log_fd, F_ADD_SEALS, F_SEAL_SHRINK));
    for (int i = 0; i < 24 && in.left; i++) {
        act(&q, &in);
    }

    /* The second answer is that of the last device. */
    call(&q, VHU_RESET_DEVICE, 0, 0, -1);
    call(&q, VHU_GET_FEATURES, 0, 0, -1);
    guest_close(&g);
    close(q.vhost_fd);
    close(q.qtest_fd);
    close(q.image_fd);
    close(q.log_fd);
    return 0;
}
