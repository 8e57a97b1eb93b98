/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/keeper-msg.h"

#include <errno.h>
#include <unistd.h>

#include "base/fd-msg.h"

/* Sends a message, with 'fd' unless that is -1.  Returns false on failure. */
bool
keeper_msg_send(int sock, enum keeper_msg_type type, uint32_t slot, int fd)
{
    const struct keeper_msg msg = { .type = type, .slot = slot };
    struct fd_msg m;

    fd_msg_out(&m, &msg, sizeof msg, &fd, fd >= 0);
    return TEMP_FAILURE_RETRY(sendmsg(sock, &m.hdr, MSG_NOSIGNAL)) > 0;
}

/* Waits for a message, and applies it to 'slots' if it is a KEEPER_SLOT and
 * 'slots' is not NULL.  Returns its type, or 0 if the other end is gone or has
 * sent something else. */
uint32_t
keeper_msg_receive(int sock, int slots[KEEPER_N_SLOTS])
{
    struct keeper_msg msg = { .type = 0 };
    struct fd_msg m;
    ssize_t n = 0;
    int fd = -1;

    /* ECONNRESET comes once, before what an end sent as it died. */
    do {
        n = recvmsg(sock, fd_msg_in(&m, &msg, sizeof msg, 1),
                    MSG_CMSG_CLOEXEC);
    } while (n < 0 && (errno == EINTR || errno == ECONNRESET));
    if (n >= 0) {
        fd_msg_take(&m, &fd);
    }

    bool valid = n == sizeof msg && msg.slot < KEEPER_N_SLOTS;
    if (valid && msg.type == KEEPER_SLOT && slots) {
        keeper_close_slots(&slots[msg.slot], 1);
        slots[msg.slot] = fd;
    } else {
        keeper_close_slots(&fd, 1);
    }
    return valid ? msg.type : 0;
}

/* Closes those of the 'n' 'slots' that are not -1, and makes them that. */
void
keeper_close_slots(int slots[], unsigned int n)
{
    for (unsigned int i = 0; i < n; i++) {
        if (slots[i] >= 0) {
            close(slots[i]);
            slots[i] = -1;
        }
    }
}
