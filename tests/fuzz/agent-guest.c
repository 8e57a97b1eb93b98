/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The guests' side of agent.h. */

#include <config.h>

#include "fuzz/agent.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "base/fd-msg.h"
#include "fuzz/forms.h"
#include "fuzz/fuzz.h"

/* A word of a message that stands for the channel with the index in its low
 * byte. */
#define CHANNEL_MARK 0xc4a20000
#define N_KEPT 16

enum fd_kind { PIDFD, SEALED, UNSEALED, TCP, UNIX, N_FD_KINDS };

/* What the agent has given to any guest during this input. */
static struct {
    uint32_t channels[N_KEPT];
    struct port_ticket tickets[N_KEPT];
    size_t n_channels, n_tickets;
} kept;

void
fuzz_guest_forget(void)
{
    memset(&kept, 0, sizeof kept);
}

/* Each of these messages ends with its ticket. */
static void
keep(const struct fuzz_packet *packet)
{
    uint16_t type = packet->hdr.status ? 0 : packet->hdr.type;
    bool is_channel = type == PORT_MSG_CHANNEL || type == PORT_MSG_HCA_CHANNEL;

    if (is_channel || type == PORT_MSG_RESUME) {
        memcpy(&kept.channels[kept.n_channels++ % N_KEPT],
               &packet->bytes[sizeof packet->hdr + (is_channel ? 0 : 4)], 4);
    }
    if (is_channel || type == PORT_MSG_LEASE || type == PORT_MSG_LANE) {
        memcpy(&kept.tickets[kept.n_tickets++ % N_KEPT],
               &packet->bytes[packet->hdr.size - sizeof kept.tickets[0]],
               sizeof kept.tickets[0]);
    }
}

/* Sends a packet with 'n_fds' copies of 'fd', at most 8. */
void
fuzz_guest_send(int sock, const void *data, size_t size, int fd, size_t n_fds)
{
    const int fds[] = { fd, fd, fd, fd, fd, fd, fd, fd };
    struct fd_msg m;

    sendmsg(sock, fd_msg_out(&m, data, size, fds, n_fds),
            MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Receives a packet and checks its form.  Returns false if there is none.  The
 * caller closes 'packet->fd'. */
bool
fuzz_guest_receive(int sock, struct fuzz_packet *packet)
{
    int fds[PORT_MSG_MAX_FDS] = { -1 };
    struct fd_msg m;
    ssize_t size = recvmsg(sock, fd_msg_in(&m, packet->bytes,
                                           sizeof packet->bytes,
                                           PORT_MSG_MAX_FDS),
                           MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

    if (size <= 0) {
        return false;
    }

    size_t n_fds = fd_msg_take(&m, fds);
    FUZZ_CHECK(!port_msg_validate(packet->bytes, size, n_fds,
                                  PORT_MSG_FROM_AGENT));
    keep(packet);
    packet->fd = fds[0];
    for (size_t i = 1; i < n_fds; i++) {
        close(fds[i]);
    }
    return true;
}

static int
make_fd(enum fd_kind kind)
{
    int fd = kind == PIDFD ? (int) syscall(SYS_pidfd_open, getpid(), 0)
             : kind < TCP ? memfd_create("fuzz", MFD_ALLOW_SEALING)
             : socket(kind == TCP ? AF_INET : AF_UNIX, SOCK_STREAM, 0);

    FUZZ_CHECK(fd >= 0);
    FUZZ_CHECK(kind != SEALED || !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK));
    return fd;
}

/* Returns the socket of a new session on 'port'. */
int
fuzz_guest_open(const char *port, uint16_t hello_flags)
{
    const struct port_msg_hello hello = {
        { sizeof hello, PORT_MSG_HELLO, hello_flags, 1, 0 },
        PORT_MSG_MAGIC, PORT_MSG_VERSION_OLDEST, PORT_MSG_VERSION_STALE,
        "fuzz",
    };
    int sock = fuzz_guest_connect(port), pidfd = make_fd(PIDFD);

    fuzz_guest_send(sock, &hello, sizeof hello, pidfd, 1);
    close(pidfd);
    fuzz_agent_run_once();
    fuzz_agent_run_once();
    return sock;
}

static void
fill_in(uint16_t type, uint8_t *body, size_t size)
{
    uint32_t word = 0;

    if (type == PORT_MSG_RESUME) {
        const uint8_t *ticket = (void *) &kept.tickets[body[0] % N_KEPT];

        body[0] = 0;
        for (size_t i = 0; i < sizeof kept.tickets[0]; i++) {
            body[i] ^= ticket[i];
        }
        return;
    }
    for (size_t i = 0; i < size; i += sizeof word) {
        memcpy(&word, &body[i], sizeof word);
        if (word >> 8 == CHANNEL_MARK >> 8) {
            memcpy(&body[i], &kept.channels[word % N_KEPT], sizeof word);
        }
    }
}

/* Sends the next message of 'in', which seeds.py writes so:
 *
 *     | type | fd_kind and faults | flags (2) | n | n bytes of the body |
 *
 * Zeros follow the body.  That of RESUME is the index of a kept ticket, and
 * bits to flip in it. */
void
fuzz_guest_say(int sock, struct fuzz_input *in)
{
    const struct fuzz_form *form = fuzz_get_form(fuzz_u8(in),
                                                 PORT_MSG_FROM_ENDPOINT);
    struct fuzz_packet packet = { .bytes = { 0 } };
    size_t size = form->size, n_fds = form->n_fds;
    uint8_t how = fuzz_u8(in);

    port_msg_init(&packet.hdr, form->type, size, form->request);
    packet.hdr.flags = fuzz_u16(in);

    size_t n = fuzz_u8(in);
    fuzz_bytes(in, &packet.bytes[sizeof packet.hdr], n);
    fill_in(form->type, &packet.bytes[sizeof packet.hdr], n);
    if (how / 8 == 1) {
        size = packet.hdr.size = fuzz_u16(in) % sizeof packet.bytes;
    } else if (how / 8 == 2) {
        n_fds = fuzz_u8(in) % 7;
    } else if (how / 8 == 3) {
        fuzz_damage(in, &packet.hdr, sizeof packet.hdr);
    }

    int fd = n_fds ? make_fd(how % 8 % N_FD_KINDS) : -1;
    fuzz_guest_send(sock, packet.bytes, size, fd, n_fds);
    if (n_fds) {
        close(fd);
    }
}
