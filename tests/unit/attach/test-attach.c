/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The endpoint's side of the port socket: in a process that has as many open
 * files as it may, and in the device of a VM. */

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "attach/attach.h"
#include "base/fd-msg.h"
#include "unit/test-core.h"

#define CHANNEL 7

static unsigned int n_channels, n_down;

static void
handle_channel(void *aux, const struct port_msg_channel *msg,
               const int fds[2])
{
    (void) aux;
    (void) msg;
    n_channels++;
    CU_ASSERT(!close(fds[0]) && !close(fds[1]));
}

static void
handle_down(void *aux)
{
    (void) aux;
    n_down++;
}

static void
handle_hello(void *aux, const struct port_msg_hello_reply *reply,
             const int fds[2])
{
    (void) aux;
    (void) reply;
    CU_ASSERT(!close(fds[0]) && !close(fds[1]));
}

static const struct attach_ops ops = { .channel = handle_channel,
                                       .hello = handle_hello,
                                       .down = handle_down };

/* Sends the message that begins with '*hdr', and two descriptors. */
static void
send_with_fds(int sock, struct port_msg_hdr *hdr)
{
    const int fds[2] = { sock, sock };
    struct fd_msg m;

    fd_msg_out(&m, hdr, hdr->size, fds, 2);
    CU_ASSERT_EQUAL(sendmsg(sock, &m.hdr, MSG_NOSIGNAL), hdr->size);
}

/* Sends what a new channel comes with. */
static void
send_channel(int sock)
{
    struct port_msg_channel channel = { .path = PORT_PATH_MEMCPY,
                                        .channel = CHANNEL };

    port_msg_init(&channel.hdr, PORT_MSG_CHANNEL, sizeof channel, 0);
    send_with_fds(sock, &channel.hdr);
}

/* Did the endpoint tell the agent so? */
static bool
was_refused(int sock)
{
    struct port_msg_broken msg;

    return recv(sock, &msg, sizeof msg, MSG_DONTWAIT) == sizeof msg
           && msg.hdr.type == PORT_MSG_BROKEN && msg.error == EMFILE
           && msg.channel == CHANNEL;
}

/* A channel that finds no room is refused, and nothing else is lost. */
static void
test_attach_without_descriptors(void)
{
    struct attach attach;
    int socks[2];

    CU_ASSERT_FATAL(!attach_init(&attach, "/nowhere", &ops, NULL));
    CU_ASSERT_FATAL(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, socks));
    attach.fd = socks[0];

    int next = dup(socks[0]);   /* The lowest that is free. */
    close(next);
    for (int n_free = 0; n_free <= 2; n_free++) {
        /* In a child, because a hard limit cannot be raised again. */
        pid_t pid = fork();
        int status = -1;

        if (!pid) {
            const struct rlimit few = { next + n_free, next + n_free };
            bool ok = !setrlimit(RLIMIT_NOFILE, &few);

            send_channel(socks[1]);
            attach_run(&attach);
            _exit(!(ok && n_channels == (n_free == 2) && !n_down
                    && was_refused(socks[1]) == (n_free < 2)
                    && fcntl(next, F_GETFD) < 0));      /* Nothing is left. */
        }
        CU_ASSERT_EQUAL(waitpid(pid, &status, 0), pid);
        CU_ASSERT_EQUAL(status, 0);
    }
    attach_uninit(&attach);
    close(socks[1]);
}

/* Connects 'attach' to an agent.  Returns the agent's socket. */
static int
greet(struct attach *attach, int listener)
{
    struct port_msg_hello_reply reply = { .magic = PORT_MSG_MAGIC };
    struct port_msg_hello hello;

    CU_ASSERT_FATAL(!attach_connect(attach));
    int sock = accept(listener, NULL, NULL);
    CU_ASSERT_FATAL(recv(sock, &hello, sizeof hello, 0) == sizeof hello);
    CU_ASSERT_EQUAL(hello.hdr.flags, PORT_HELLO_VM);
    port_msg_init(&reply.hdr, PORT_MSG_HELLO, sizeof reply, hello.hdr.xid);
    send_with_fds(sock, &reply.hdr);
    attach_run(attach);
    return sock;
}

#define FLOOD 20000

/* Reads all that 'attach' has to say.  Returns the number of a VM's messages,
 * and stores the last report in '*state'. */
static unsigned int
read_vm_messages(struct attach *attach, int sock,
                 struct port_msg_vm_state *state)
{
    struct port_msg_vm_state msg;
    unsigned int n = 0;

    while (recv(sock, &msg, sizeof msg, MSG_DONTWAIT) > 0) {
        n += msg.hdr.type != PORT_MSG_ATTRS;
        if (msg.hdr.type == PORT_MSG_VM_STATE) {
            *state = msg;
        }
        attach_run(attach);
    }
    return n;
}

/* A new agent gets the latest report, and one that does not read no more than
 * its socket holds. */
static void
test_attach_vm(void)
{
    static const uint8_t gid[16];
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    struct port_msg_vm_state state = { .device_version = 0 };
    char dir[] = "/tmp/pvrdma-attach-XXXXXX";
    struct attach attach;

    CU_ASSERT_FATAL(mkdtemp(dir) && !attach_init(&attach, dir, &ops, NULL));
    attach.is_vm = true;
    snprintf(un.sun_path, sizeof un.sun_path, "%s/sock", dir);
    int listener = socket(AF_UNIX, SOCK_SEQPACKET, 0);
    CU_ASSERT_FATAL(!bind(listener, (struct sockaddr *) &un, sizeof un)
                    && !listen(listener, 1));

    attach_report_vm(&attach, 19, "refused");
    attach_ask_neighbour(&attach, gid);
    CU_ASSERT(!attach_wants_write(&attach));

    int sock = greet(&attach, listener);
    attach_ask_neighbour(&attach, gid);
    CU_ASSERT_EQUAL(read_vm_messages(&attach, sock, &state), 2);
    CU_ASSERT(state.device_version == 19 && !strcmp(state.problem, "refused"));

    /* The detail of a refusal is cut if it has no end. */
    struct port_msg_vm_detail detail;
    memset(&detail, 'x', sizeof detail);
    port_msg_init(&detail.hdr, PORT_MSG_VM_DETAIL, sizeof detail, 0);
    CU_ASSERT_EQUAL(send(sock, &detail, sizeof detail, 0), sizeof detail);
    attach_run(&attach);
    CU_ASSERT_EQUAL(strspn(attach.vm_detail, "x"), PORT_VM_DETAIL_SIZE - 1);

    for (uint32_t i = 1; i <= FLOOD; i++) {
        attach_ask_neighbour(&attach, gid);
        attach_report_vm(&attach, i, NULL);
    }
    CU_ASSERT(read_vm_messages(&attach, sock, &state) < FLOOD / 2);
    CU_ASSERT(state.device_version == FLOOD && !state.problem[0]);

    attach_uninit(&attach);
    close(sock);
    close(listener);
    CU_ASSERT(!unlink(un.sun_path) && !rmdir(dir));
}

void
test_add_attach(void)
{
    CU_pSuite suite = CU_add_suite("attach", NULL, NULL);

    CU_ADD_TEST(suite, test_attach_without_descriptors);
    CU_ADD_TEST(suite, test_attach_vm);
}
