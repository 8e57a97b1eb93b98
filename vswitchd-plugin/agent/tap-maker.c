/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/tap-maker.h"

#include <cap-ng.h>
#include <errno.h>
#include <linux/if_tun.h>
#include <linux/rtnetlink.h>
#include <seccomp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "agent/uplink/tap-device.h"
#include "base/fd-msg.h"
#include "util.h"

#define AGENT_FD 0

/* The kernel refuses SIOCSIFTXQLEN to the root of a user namespace.  Only
 * there the child keeps this socket, which no filter can restrict. */
static int netlink_fd = -1;

static bool
confine(void)
{
    static const int calls[] = { SCMP_SYS(close), SCMP_SYS(exit_group),
                                 SCMP_SYS(read), SCMP_SYS(recvmsg),
                                 SCMP_SYS(sigaltstack), SCMP_SYS(write) };
    static const uint32_t ioctls[] = { TUNSETIFF, SIOCSIFTXQLEN,
                                       SIOCSIFFLAGS };
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(EPERM));
    bool ok = filter != NULL;

    capng_setpid(getpid());
    capng_clear(CAPNG_SELECT_CAPS);
    capng_update(CAPNG_ADD, CAPNG_EFFECTIVE, CAP_NET_ADMIN);
    capng_update(CAPNG_ADD, CAPNG_PERMITTED, CAP_NET_ADMIN);
    ok = ok && !capng_apply(CAPNG_SELECT_CAPS) && !prctl(PR_SET_DUMPABLE, 0);
    for (size_t i = 0; ok && i < ARRAY_SIZE(calls); i++) {
        ok = !seccomp_rule_add(filter, SCMP_ACT_ALLOW, calls[i], 0);
    }
    for (size_t i = 0; ok && i < ARRAY_SIZE(ioctls); i++) {
        const struct scmp_arg_cmp test = { 1, SCMP_CMP_MASKED_EQ, UINT32_MAX,
                                           ioctls[i] };

        ok = !seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, SCMP_SYS(ioctl),
                                     1, &test);
    }
    return ok && !seccomp_load(filter);
}

/* Does SIOCSIFTXQLEN with '*ifr'.  Returns 0 or a positive errno. */
static int
set_queue_length(struct ifreq *ifr)
{
    struct {
        struct nlmsghdr hdr;
        struct ifinfomsg link;
        struct rtattr length_attr;
        uint32_t length;
        struct rtattr name_attr;
        char name[IFNAMSIZ];
    } msg = {
        .hdr = { .nlmsg_len = sizeof msg, .nlmsg_type = RTM_SETLINK,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK },
        .length_attr = { RTA_LENGTH(sizeof msg.length), IFLA_TXQLEN },
        .length = ifr->ifr_qlen,
        .name_attr = { RTA_LENGTH(IFNAMSIZ), IFLA_IFNAME },
    };
    struct {
        struct nlmsghdr hdr;
        struct nlmsgerr result;
    } ack;

    if (netlink_fd < 0) {
        return ioctl(AGENT_FD, SIOCSIFTXQLEN, ifr) ? errno : 0;
    }
    memcpy(msg.name, ifr->ifr_name, IFNAMSIZ);
    return write(netlink_fd, &msg, sizeof msg) == sizeof msg
           && read(netlink_fd, &ack, sizeof ack) == sizeof ack
           ? -ack.result.error : EIO;
}

/* Sets the longest queue up to 'length' that the kernel takes for the tap in
 * '*ifr'.  Returns 0, or a positive errno if it takes none. */
static int
fit_queue_length(struct ifreq *ifr, uint32_t length)
{
    uint64_t taken = 0, refused = (uint64_t) length + 1;
    int error = 0;

    for (uint64_t n = length; n > taken; n = (taken + refused) / 2) {
        ifr->ifr_qlen = (int) n;
        error = set_queue_length(ifr);
        if (error) {
            refused = n;
        } else {
            taken = n;
        }
    }
    return taken ? 0 : error;
}

/* Turns 'fd', of /dev/net/tun, into a tap.  Returns 0 or a positive errno. */
static int
make_tap(int fd, const struct tap_request *request)
{
    struct ifreq ifr = {
        .ifr_flags = (short int) (IFF_TAP | IFF_NO_PI | IFF_TUN_EXCL
                                  | (request->vnet_hdr ? IFF_VNET_HDR : 0)),
    };

    tap_device_format_name(request->id, ifr.ifr_name);
    if (ioctl(fd, TUNSETIFF, &ifr)) {
        return errno;
    }

    int error = fit_queue_length(&ifr, request->queue_length);
    if (error) {
        return error;
    }

    /* On the user-space datapath the host's stack sees the frames too. */
    ifr.ifr_flags = IFF_UP | IFF_NOARP;
    return ioctl(AGENT_FD, SIOCSIFFLAGS, &ifr) ? errno : 0;
}

/* Answers one request.  Returns false if the agent has ended. */
static bool
serve(void)
{
    struct tap_request request;
    int fds[FD_MSG_MAX_FDS];
    struct fd_msg m;

    fd_msg_in(&m, &request, sizeof request, 1);
    if (recvmsg(AGENT_FD, &m.hdr, 0) != sizeof request
        || fd_msg_take(&m, fds) != 1) {
        return false;
    }

    int error = make_tap(fds[0], &request);
    close(fds[0]);
    return write(AGENT_FD, &error, sizeof error) == sizeof error;
}

OVS_NO_RETURN static void
run_child(int fd)
{
    for (int number = 1; number < NSIG; number++) {
        signal(number, SIG_DFL);
    }
    prctl(PR_SET_NAME, "ovs-pvrdma-tap");

    bool ok = dup2(fd, AGENT_FD) == AGENT_FD;
    closefrom(AGENT_FD + 1);
    if (set_queue_length(&(struct ifreq) { .ifr_name = "" }) == EPERM) {
        netlink_fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    }
    ok = ok && confine();
    while (ok) {
        ok = serve();
    }
    _exit(EXIT_SUCCESS);
}

/* Starts the child.  Returns the socket to it, or -1 if this process lacks
 * CAP_NET_ADMIN or cannot fork. */
int
tap_maker_start(void)
{
    int pair[2];

    capng_setpid(getpid());
    if (capng_get_caps_process()
        || !capng_have_capability(CAPNG_PERMITTED, CAP_NET_ADMIN)
        || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
        return -1;
    }

    pid_t pid = fork();
    if (!pid) {
        run_child(pair[1]);
    }
    close(pair[1]);
    if (pid < 0) {
        close(pair[0]);
        return -1;
    }
    return pair[0];
}
