/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The frames that a VM's guest, or the bridge, sends through a companion tap.
 * The agent may name only ports that the VM can reach.
 *
 * A socket pair stands for the packet socket.  An input is a series of a
 * direction and a pause, a length, and a frame. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <linux/if_packet.h>
#include <net/if.h>
#include <sys/socket.h>

#include "agent/config/ovs-view.h"
#include "agent/port/registry.h"
#include "agent/ud/companion.h"
#include "fuzz/agent.h"
#include "fuzz/clock.h"
#include "wire/solicit.h"

static int tap_fds[2];
static bool is_outgoing;

FUZZ_WRAP(bind);
FUZZ_WRAP(if_nametoindex);
FUZZ_WRAP(recvfrom);
FUZZ_WRAP(socket);

unsigned int
wrap_if_nametoindex(const char *name)
{
    return 1;
}

int
wrap_socket(int family, int type, int protocol)
{
    return family == AF_PACKET ? dup(tap_fds[0])
                               : real_socket(family, type, protocol);
}

/* The agent's filter would take each frame for an incoming one. */
int
wrap_bind(int fd, __CONST_SOCKADDR_ARG address, socklen_t size)
{
    return address.__sockaddr__->sa_family == AF_PACKET
           ? setsockopt(fd, SOL_SOCKET, SO_DETACH_FILTER, &fd, sizeof fd)
           : real_bind(fd, address, size);
}

ssize_t
wrap_recvfrom(int fd, void *bytes, size_t size, int flags, __SOCKADDR_ARG from,
              socklen_t *from_sizep)
{
    const struct sockaddr_ll link = {
        .sll_pkttype = is_outgoing ? PACKET_OUTGOING : PACKET_HOST,
    };

    *from_sizep = sizeof link;
    memcpy(from.__sockaddr__, &link, sizeof link);
    return recv(fd, bytes, size, flags);
}

static enum path_verdict
pass_all(const struct path_port *src, const uint8_t *src_gid,
         const struct path_port *dst, const uint8_t *dst_gid,
         const char **whyp)
{
    return PATH_VERDICT_PASS;
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0, tap_fds));
    fuzz_agent_init();
    registry_set_judge(pass_all);
    smap_add(&fuzz_agent_add_port(&configs, "p1")->options, "companion", "t1");
    smap_add(&fuzz_agent_add_port(&configs, "p2")->options, "ip",
             "10.0.0.2,fd00::2");

    struct port_config *apart = fuzz_agent_add_port(&configs, "p3");
    smap_add(&apart->options, "ip", "10.0.0.3,fd00::3");
    apart->vlan = 1;
    fuzz_agent_set_ports(&configs);
    fuzz_guest_open("p1", PORT_HELLO_VM);
    return 0;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    uint8_t frame[UINT8_MAX], gid[16];

    fuzz_now_ms += 1000;
    companion_run();
    for (int i = 0; i < 200 && in.left; i++) {
        uint8_t how = fuzz_u8(&in);
        ssize_t n = fuzz_u8(&in);

        fuzz_bytes(&in, frame, n);
        is_outgoing = how % 2;
        send(tap_fds[1], frame, n, 0);
        fuzz_agent_run_once();
        fuzz_now_ms += how / 2;
        companion_run();
        while ((n = recv(tap_fds[1], frame, sizeof frame, 0)) >= 0) {
            FUZZ_CHECK(solicit_decode_answer(frame, n, gid));
            FUZZ_CHECK(gid[15] == 2 || gid[0] == 0xfe);
        }
    }
    companion_clear();
    return 0;
}
