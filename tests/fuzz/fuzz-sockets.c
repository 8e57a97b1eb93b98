/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Direct streams between the agent and itself, on the loopback interface.  The
 * guest makes the sockets, or others than it is asked for, and keeps using
 * them.  Strangers call its listeners, and time passes.
 *
 * Each attempt must end once, only the host's address may be offered, and no
 * descriptor may stay.  An input is a series of steps. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <errno.h>
#include <sys/socket.h>

#include "agent/config/host-config.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/stream/direct-stream.h"
#include "fuzz/agent.h"
#include "fuzz/clock.h"
#include "openvswitch/shash.h"

#define MAX_STEPS 48
#define STRANGER_IP 0x7f000002

enum step { ANSWER, BEGIN, WRITE, HANG_UP, CALL, WAIT, N_STEPS = 8 };
enum lie { TRUTH, FAILS, UNUSED_SOCKET, OTHER_ADDRESS, OLD_SOCKET, N_LIES };

static struct host_config host = { .has_encap = true,
                                   .last_stream_port = UINT16_MAX };
static struct session *session;
static int sock;

static int fds[MAX_STEPS];      /* Of the guest and of strangers. */
static size_t n_fds;
static int n_attempts;
static uint16_t last_port;
static bool is_behind;

static struct sockaddr_in
address_of(uint32_t ip, uint16_t port)
{
    return (struct sockaddr_in) { AF_INET, htons(port), { htonl(ip) } };
}

static int
keep(int fd)
{
    const struct linger at_once = { 1, 0 };

    setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    fds[n_fds++] = fd;
    return fd;
}

/* Returns a socket at 'ip' that calls the host's 'port', or listens for 0. */
static int
make_socket(uint32_t ip, uint16_t port)
{
    struct sockaddr_in own = address_of(ip, 0);
    struct sockaddr_in to = address_of(ntohl(host.encap_ip.s6_addr32[3]),
                                       port);
    int fd = keep(socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0));

    return bind(fd, (struct sockaddr *) &own, sizeof own)
           || (port ? connect(fd, (struct sockaddr *) &to, sizeof to)
                      && errno != EINPROGRESS : listen(fd, MAX_STEPS))
           ? -1 : fd;
}

static void
handle_done(const struct tunnel_purpose *purpose, enum relay_cause cause,
            int fd)
{
    FUZZ_CHECK(n_attempts-- > 0 && (fd < 0) == (cause != RELAY_NO_CAUSE));
    if (fd >= 0) {
        close(fd);
    }
}

static void
handle_offer(const struct tunnel_purpose *purpose, enum relay_cause cause,
             const struct direct_offer *offer)
{
    n_attempts += cause ? -1 : 1;
    if (!cause) {
        FUZZ_CHECK(IN6_ARE_ADDR_EQUAL(&offer->ip, &host.encap_ip));
        last_port = offer->port;
        direct_dial(session, purpose, offer, handle_done);
    }
}

static bool
is_delayed(const struct tunnel_purpose *purpose)
{
    return is_behind;
}

/* Answers the agent's next request, and returns false if there is none. */
static bool
answer(enum lie lie, uint8_t which)
{
    uint32_t ip = ntohl(host.encap_ip.s6_addr32[3]);
    struct port_msg_socket msg;
    struct fuzz_packet packet;

    if (!fuzz_guest_receive(sock, &packet)) {
        return false;
    }
    memcpy(&msg, packet.bytes, sizeof msg);
    if (msg.hdr.type == PORT_MSG_SOCKET) {
        int fd = lie == FAILS ? -1
                 : lie == OLD_SOCKET ? (n_fds ? fds[which % n_fds] : -1)
                 : lie == UNUSED_SOCKET ? keep(socket(AF_INET, SOCK_STREAM
                                                      | SOCK_NONBLOCK, 0))
                 : msg.op == PORT_SOCKET_ACCEPT
                 ? keep(accept4(packet.fd, NULL, NULL, SOCK_NONBLOCK))
                 : make_socket(ip ^ (lie == OTHER_ADDRESS), msg.first_port);

        msg.error = fd < 0 ? 1 + which : 0;
        fuzz_guest_send(sock, &msg, sizeof msg, fd, fd >= 0);
    }
    if (packet.fd >= 0) {
        close(packet.fd);
    }
    return true;
}

static void
run_agent(void)
{
    fuzz_agent_run_once();
    direct_listen_run();
    direct_dial_run();
}

static void
run_step(struct fuzz_input *in)
{
    static const struct tunnel_purpose purpose = { .is_delayed = is_delayed };
    uint8_t step = fuzz_u8(in), which = fuzz_u8(in), how = step / N_STEPS;
    int fd = n_fds ? fds[how % n_fds] : -1;
    uint8_t bytes[UINT8_MAX];

    switch (step % N_STEPS) {
    case BEGIN:
        n_attempts++;
        direct_listen(session, &purpose, handle_offer, handle_done);
        break;
    case WRITE:
        fuzz_bytes(in, bytes, which);
        send(fd, bytes, which, MSG_NOSIGNAL);
        break;
    case HANG_UP:
        shutdown(fd, which % 3);
        break;
    case CALL:
        make_socket(STRANGER_IP, last_port);
        break;
    case WAIT:
        fuzz_now_ms += which * 25LL;
        is_behind = how % 2;
        break;
    default:
        answer(how < N_LIES ? how : TRUTH, which);
        break;
    }
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    fuzz_agent_init();
    fuzz_agent_add_port(&configs, "p1");
    fuzz_agent_set_ports(&configs);
    sock = fuzz_guest_open("p1", PORT_HELLO_SOCKETS);
    answer(FAILS, 0);
    session = CONTAINER_OF(ovs_list_front(&registry_lookup("p1")->sessions),
                           struct session, node);
    direct_listen_configure(&host);
    return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static uint16_t n_inputs;
    struct fuzz_input in = { data, size };
    uint64_t open_fds = fuzz_open_fds();

    /* Connections in TIME_WAIT would use up the ports of one address. */
    host.encap_ip.s6_addr32[2] = htonl(0xffff);
    host.encap_ip.s6_addr32[3] = htonl(0x7f010000 + n_inputs++);
    last_port = 0;
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        run_step(&in);
        run_agent();
    }

    is_behind = false;
    for (int i = 0; i < 4 * MAX_STEPS && (answer(FAILS, 0) || i < 4); i++) {
        fuzz_now_ms += TUNNEL_TICKET_MS;
        run_agent();
    }
    while (n_fds) {
        close(fds[--n_fds]);
    }
    FUZZ_CHECK(!n_attempts && fuzz_fds_are(open_fds));
    return 0;
}
