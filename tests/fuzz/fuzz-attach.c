/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The endpoint's side of the port socket: an agent that says anything, with
 * any descriptors.  The endpoint must neither crash nor keep a descriptor that
 * it did not hand on. */

#include "fuzz/fuzz.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "attach/attach.h"
#include "base/fd-msg.h"
#include "fuzz/forms.h"
#include "wire/port-msg-transport.h"

static char dir[64];
static int listener;
static uint32_t sum;            /* Of all bytes that callbacks saw. */
static uint32_t last_xid;       /* Of the endpoint's requests. */

static void
see(const void *p, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        sum += ((const uint8_t *) p)[i];
    }
}

static void
handle_hello(void *aux, const struct port_msg_hello_reply *msg,
             const int fds[2])
{
    see(msg, sizeof *msg);
    FUZZ_CHECK(!close(fds[0]) && !close(fds[1]));
}

static void
handle_attrs(void *aux, const struct port_msg_attrs_reply *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_leased(void *aux, uintptr_t cookie, int error,
              const struct port_msg_lease_reply *reply)
{
    FUZZ_CHECK(!error == (reply != NULL));
    if (reply) {
        see(reply, sizeof *reply);
    }
}

static void
handle_channel(void *aux, const struct port_msg_channel *msg,
               const int fds[2])
{
    see(msg, sizeof *msg);
    for (int i = 0; i < 2; i++) {
        FUZZ_CHECK(fds[i] < 0 || !close(fds[i]));
    }
}

static void
handle_lane(void *aux, const struct port_msg_lane *msg, int fd)
{
    see(msg, sizeof *msg);
    FUZZ_CHECK(fd < 0 || !close(fd));
}

static void
handle_stream(void *aux, const struct port_msg_stream *msg, int fd)
{
    see(msg, sizeof *msg);
    FUZZ_CHECK(fd < 0 || !close(fd));
}

static void
handle_bound(void *aux, const struct port_msg_bound *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_answer(void *aux, const struct port_msg_answer *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_revoke(void *aux, const struct port_msg_revoke *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_resolved(void *aux, const struct port_msg_resolved *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_peer_gids(void *aux, const struct port_msg_peer_gids *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_members(void *aux, const struct port_msg_members *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_hca_channel(void *aux, const struct port_msg_hca_channel *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_hca_qp(void *aux, const struct port_msg_hca_qp *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_hca_key(void *aux, const struct port_msg_hca_key *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_hca_again(void *aux, const struct port_msg_hca_again *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_transport(void *aux, const struct port_msg_transport *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_answered(void *aux, uintptr_t cookie, int error)
{
}

static void
handle_cm(void *aux, const struct port_msg_cm *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_neighbour(void *aux, const struct port_msg_neighbour *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_marks(void *aux, const struct port_msg_marks *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_direct(void *aux, const struct port_msg_direct *msg, int fd)
{
    see(msg, sizeof *msg);
    FUZZ_CHECK(fd < 0 || !close(fd));
}

static void
handle_vm_settings(void *aux, const struct port_msg_vm_settings *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_vm_dhcp(void *aux, const struct port_msg_vm_dhcp *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_vm_routes(void *aux, const struct port_msg_vm_routes *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_vm_disks(void *aux, const struct port_msg_vm_disks *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_vm_leave(void *aux, const struct port_msg_vm_leave *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_roce_link(void *aux, const struct port_msg_roce_link *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_rate(void *aux, const struct port_msg_rate *msg, int fd)
{
    see(msg, sizeof *msg);
    FUZZ_CHECK(fd < 0 || (msg->rate && !close(fd)));
}

static void
handle_host_lost(void *aux, const struct port_msg_host_lost *msg)
{
    see(msg, sizeof *msg);
}

static void
handle_word(void *aux)
{
}

static const struct attach_ops ops = {
    .hello = handle_hello, .attrs = handle_attrs, .leased = handle_leased,
    .channel = handle_channel, .lane = handle_lane,
    .stream = handle_stream, .bound = handle_bound,
    .answer = handle_answer, .revoke = handle_revoke,
    .removed = handle_word, .resolved = handle_resolved,
    .hca_channel = handle_hca_channel, .hca_qp = handle_hca_qp,
    .hca_key = handle_hca_key, .hca_again = handle_hca_again,
    .peer_gids = handle_peer_gids, .members = handle_members,
    .answered = handle_answered, .cm = handle_cm, .down = handle_word,
    .neighbour = handle_neighbour, .marks = handle_marks,
    .no_room = handle_word, .direct = handle_direct,
    .vm_settings = handle_vm_settings, .vm_leave = handle_vm_leave,
    .roce_link = handle_roce_link, .rate = handle_rate,
    .vm_dhcp = handle_vm_dhcp, .vm_routes = handle_vm_routes,
    .vm_disks = handle_vm_disks,
    .transport = handle_transport, .vm_stale = handle_word,
    .host_lost = handle_host_lost,
};

/* A callback that 'ops' lacks would crash only the rare run that reaches it,
 * so each run looks for one first. */
static void
check_ops_are_complete(void)
{
    void (*slots[sizeof ops / sizeof ops.down])(void *);

    memcpy(slots, &ops, sizeof slots);
    for (size_t i = 0; i < sizeof slots / sizeof *slots; i++) {
        FUZZ_CHECK(slots[i]);
    }
}

static void
remove_dir(void)
{
    char path[96];
    snprintf(path, sizeof path, "%s/sock", dir);
    unlink(path);
    rmdir(dir);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };

    check_ops_are_complete();
    strcpy(dir, "/tmp/pvrdma-fuzz-XXXXXX");
    FUZZ_CHECK(mkdtemp(dir));
    atexit(remove_dir);
    snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", dir);
    listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    FUZZ_CHECK(!bind(listener, (struct sockaddr *) &un, sizeof un));
    FUZZ_CHECK(!listen(listener, 16));
    return 0;
}

/* Takes what the endpoint sent. */
static void
read_requests(int sock)
{
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
    } packet;

    while (recv(sock, &packet, sizeof packet, MSG_DONTWAIT) > 0) {
        last_xid = packet.hdr.xid ? packet.hdr.xid : last_xid;
    }
}

static void
send_packet(int sock, const void *data, size_t size, unsigned int n_fds)
{
    const int fd = listener, fds[] = { fd, fd, fd, fd, fd, fd, fd, fd };
    struct fd_msg m;

    sendmsg(sock, fd_msg_out(&m, data, size, fds, n_fds),
            MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Sends one message of a type, size and number of descriptors that may be
 * right. */
static void
send_something(int sock, struct fuzz_input *in)
{
    const struct fuzz_form *form = fuzz_get_form(fuzz_u8(in),
                                                 PORT_MSG_FROM_AGENT);
    uint8_t how = fuzz_u8(in);
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[2 * PORT_MSG_MAX_SIZE];
    } packet;

    size_t size = how & 1 ? fuzz_u32(in) % sizeof packet : form->size;
    unsigned int n_fds = how & 2 ? fuzz_u8(in) % 7 : form->n_fds;
    if (how & 64) {
        size = sizeof packet.hdr;       /* An error. */
        n_fds = 0;
    }
    memset(&packet, how, sizeof packet);
    fuzz_bytes(in, &packet, fuzz_u8(in));
    packet.hdr.size = how & 4 ? packet.hdr.size : size;
    packet.hdr.type = form->type;
    packet.hdr.xid = how & 8 ? packet.hdr.xid : form->request ? last_xid : 0;
    packet.hdr.status = how & 64 ? 12 : how & 16 ? packet.hdr.status : 0;
    send_packet(sock, &packet, size, n_fds);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    struct attach attach;
    uint64_t fds = fuzz_open_fds();

    last_xid = 0;
    FUZZ_CHECK(!attach_init(&attach, dir, &ops, NULL));
    attach.is_vm = attach.can_direct = attach.can_roce = true;
    FUZZ_CHECK(!attach_connect(&attach));
    int sock = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    FUZZ_CHECK(sock >= 0);
    while (in.left && attach.fd >= 0) {
        struct port_ticket ticket;
        read_requests(sock);
        switch (fuzz_u8(&in) % 8) {
        case 0:
            attach_lease(&attach, fuzz_u8(&in), fuzz_u8(&in),
                         fuzz_u8(&in), 1);
            break;
        case 1:
            fuzz_bytes(&in, &ticket, 8);
            memset(&ticket.body[8], 0, sizeof ticket - 8);
            attach_resume(&attach, &ticket, 0, 2);
            break;
        default:
            send_something(sock, &in);
            break;
        }
        attach_run(&attach);
        FUZZ_CHECK((attach.state == ATTACH_DOWN) == (attach.fd < 0));
    }
    close(sock);
    attach_run(&attach);
    attach_uninit(&attach);

    /* Whatever came has been closed. */
    FUZZ_CHECK(fuzz_fds_are(fds));
    return 0;
}
