/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The device's side of the vfio-user socket: a client sends any messages, with
 * any descriptors.  The device must not crash, must answer in well-formed
 * replies, and must keep no descriptor when the client is gone.
 *
 * An input is a series of messages:
 *
 *     | form | command | size | payload ... |
 *
 * The bits of 'form' choose the descriptors, and whether the header is left to
 * the payload. */

#include "fuzz/fuzz.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include "frontend/vm/vm-device.h"
#include "support/fake-agent/fake-agent.h"
#include "support/vm-client.h"

/* All requests and all replies must fit into the socket's buffers. */
#define MAX_MESSAGES 24
#define RAM_SIZE (64 << 10)

#define FORM_N_FDS 0x0f         /* How many descriptors... */
#define FORM_KIND 0x30          /* ...and of which kind, in 'files'. */
#define FORM_NO_REPLY 0x40
#define FORM_RAW 0x80           /* No header is added. */

static struct fake_agent *agent;
static int files[4];

static void
remove_agent(void)
{
    fake_agent_destroy(agent);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    agent = fake_agent_create();
    atexit(remove_agent);
    files[0] = memfd_create("guest-ram", 0);
    files[1] = eventfd(0, 0);
    FUZZ_CHECK(files[0] >= 0 && files[1] >= 0 && !pipe(&files[2]));
    return 0;
}

static void
send_message(struct vm_client *client, struct fuzz_input *in)
{
    struct {
        struct vfc_header header;
        uint8_t payload[UINT8_MAX];
    } message;
    uint8_t form = fuzz_u8(in);
    uint8_t command = fuzz_u8(in);
    size_t size = fuzz_u8(in);
    int fds[FORM_N_FDS];

    message.header = (struct vfc_header) {
        .command = command, .size = sizeof message.header + size,
        .flags = form & FORM_NO_REPLY ? VFC_NO_REPLY : 0,
    };
    fuzz_bytes(in, message.payload, size);
    for (size_t i = 0; i < FORM_N_FDS; i++) {
        fds[i] = files[(form & FORM_KIND) >> 4];
    }
    if (form & FORM_RAW && size) {
        FUZZ_CHECK(!vm_client_send(client, message.payload, size, fds,
                                   form & FORM_N_FDS));
    } else {
        FUZZ_CHECK(!vm_client_send(client, &message, message.header.size, fds,
                                   form & FORM_N_FDS));
    }
}

static void
check_replies(struct vm_client *client)
{
    struct vm_reply reply;
    int error;

    do {
        error = vm_client_receive(client, &reply);
        FUZZ_CHECK(error != EBADMSG && error != ETIMEDOUT);
        if (reply.fd >= 0) {
            close(reply.fd);
        }
    } while (error != ECONNRESET);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    static const enum doorbells modes[] = {
        DOORBELLS_TRAPPED, DOORBELLS_POLLED, DOORBELLS_AUTO, DOORBELLS_MAPPED,
    };
    const struct vm_config config = { .port_dir = fake_agent_dir(agent, 0),
                                      .doorbells = modes[fuzz_u8(&in) % 4] };
    uint64_t before = fuzz_open_fds();
    struct vm_client client;
    struct vm_device *dev;
    int ends[2];

    FUZZ_CHECK(!ftruncate(files[0], 0) && !ftruncate(files[0], RAM_SIZE));
    FUZZ_CHECK(!socketpair(AF_UNIX, SOCK_STREAM, 0, ends));
    vm_client_init(&client, ends[0]);
    for (int i = 0; i < MAX_MESSAGES && in.left; i++) {
        send_message(&client, &in);
    }
    shutdown(client.fd, SHUT_WR);

    FUZZ_CHECK(!vm_device_open(&config, &dev));
    int error = vm_device_serve(dev, ends[1], -1, -1, -1);
    FUZZ_CHECK(!error || error == EPROTO);
    vm_device_close(dev);

    check_replies(&client);
    vm_client_uninit(&client);
    FUZZ_CHECK(fuzz_fds_are(before));
    return 0;
}
