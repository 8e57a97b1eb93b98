/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The agent's side of the port socket: four guests on two ports say anything,
 * with any descriptors, and write what they like into their counters.  The
 * agent must not crash, and when they are gone it must have everything back:
 * ids, quota, memory, descriptors. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "agent/port/registry.h"
#include "fuzz/agent.h"
#include "fuzz/forms.h"
#include "openvswitch/shash.h"
#include "wire/counters.h"

#define N_GUESTS 4
#define LIMIT 64u               /* Of QPs and more. */

static struct fuzz_form forms[FUZZ_MAX_FORMS];
static size_t n_forms;
static int pidfd, some_fd;

struct guest {
    int sock;                   /* -1: none. */
    void *counters;             /* NULL: not mapped. */
    size_t counters_size;
    uint32_t qpn;               /* Of the last lease; 0: none. */
    struct port_ticket ticket;  /* The last one. */
    bool has_ticket;
};

static struct guest guests[N_GUESTS];

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    pidfd = syscall(SYS_pidfd_open, getpid(), 0);
    some_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    FUZZ_CHECK(pidfd >= 0 && some_fd >= 0);
    fuzz_agent_init();
    fuzz_agent_add_port(&configs, "p1");
    fuzz_agent_add_port(&configs, "p2");
    fuzz_agent_set_ports(&configs);
    n_forms = fuzz_find_forms(PORT_MSG_FROM_ENDPOINT, forms);
    FUZZ_CHECK(n_forms > 5);
    return 0;
}

/* As the agent's main loop. */
static void
run_agent(void)
{
    for (int i = 0; i < 3; i++) {
        fuzz_agent_run_once();
    }
}

static void
guest_open(struct guest *g, size_t i)
{
    *g = (struct guest) { .sock = fuzz_guest_connect(i / 2 ? "p2" : "p1") };
}

static void
guest_close(struct guest *g)
{
    if (g->sock >= 0) {
        close(g->sock);
        g->sock = -1;
    }
    if (g->counters) {
        munmap(g->counters, g->counters_size);
        g->counters = NULL;
    }
}

/* Remembers what the agent said. */
static void
guest_hear(struct guest *g, const struct port_msg_hdr *hdr, int fd)
{
    if (hdr->type == PORT_MSG_HELLO && !hdr->status && fd >= 0
        && !g->counters) {
        const struct port_msg_hello_reply *msg = (const void *) hdr;
        g->counters_size = counters_size(msg->counters_rows);
        g->counters = mmap(NULL, g->counters_size, PROT_READ | PROT_WRITE,
                           MAP_SHARED, fd, 0);
        FUZZ_CHECK(g->counters != MAP_FAILED);
    } else if ((hdr->type == PORT_MSG_LEASE || hdr->type == PORT_MSG_RESUME)
               && !hdr->status) {
        const struct port_msg_lease_reply *msg = (const void *) hdr;
        g->qpn = msg->kind == PORT_LEASE_QP ? msg->first : g->qpn;
        g->ticket = msg->ticket;
        g->has_ticket = true;
    }
}

/* Takes one packet of the agent.  Returns false if there is none. */
static bool
guest_receive(struct guest *g)
{
    struct fuzz_packet packet;

    if (!fuzz_guest_receive(g->sock, &packet)) {
        return false;
    }
    guest_hear(g, &packet.hdr, packet.fd);
    if (packet.fd >= 0) {
        close(packet.fd);
    }
    return true;
}

/* Writes into 'msg' what an honest guest would have there: its own numbers,
 * the other guest's, a ticket that it has. */
static void
make_plausible(struct guest *g, struct port_msg_hdr *msg,
               struct fuzz_input *in)
{
    const struct guest *other = &guests[fuzz_u8(in) % N_GUESTS];
    size_t port = other - guests >= 2 ? 1 : 0;
    uint32_t i = fuzz_u8(in) % 8;

    if (msg->type == PORT_MSG_HELLO) {
        struct port_msg_hello *hello = (void *) msg;
        hello->magic = PORT_MSG_MAGIC;
        hello->version_min = PORT_MSG_VERSION;
        hello->version_max = PORT_MSG_VERSION + i % 4;
        msg->flags = i % 2 ? PORT_HELLO_MARKS : 0;
        if (i >= 6) {
            msg->flags |= PORT_HELLO_VM | PORT_HELLO_LEAVE | PORT_HELLO_ROCE;
        }
    } else if (msg->type == PORT_MSG_LEASE) {
        struct port_msg_lease *lease = (void *) msg;
        lease->kind = 1 + i % 3;
        lease->first = 0;
        lease->count = lease->count % (LIMIT + 2);
    } else if (msg->type == PORT_MSG_RESUME && other->has_ticket) {
        ((struct port_msg_resume *) (void *) msg)->ticket = other->ticket;
    } else if (msg->type == PORT_MSG_RELEASE) {
        ((struct port_msg_release *) (void *) msg)->kind = 1;
        ((struct port_msg_release *) (void *) msg)->first = g->qpn;
    } else if (msg->type == PORT_MSG_CONNECT) {
        struct port_msg_connect *connect = (void *) msg;
        struct port_msg_attrs_reply attrs;
        const struct port *p = registry_lookup(port ? "p2" : "p1");
        port_get_attrs(p, &attrs);
        connect->qpn = g->qpn + i % 2;
        connect->peer_qpn = other->qpn + i / 2 % 2;
        memcpy(connect->peer_gid, attrs.gids[0].raw, 16);
        connect->gid_index = 0;
        connect->qp_type = i / 4 ? PORT_QP_UD : PORT_QP_RC;
        uint8_t choice = fuzz_u8(in);
        connect->channel = choice % 4;
        connect->binding = choice / 4 % 4;
    } else if (msg->type == PORT_MSG_DISCONNECT) {
        ((struct port_msg_disconnect *) (void *) msg)->qpn = g->qpn + i % 2;
    } else {                    /* A channel's number, if anything. */
        uint32_t id = i;
        memcpy(msg + 1, &id, sizeof id);
    }
}

static void
guest_send(struct guest *g, struct fuzz_input *in)
{
    const struct fuzz_form *form = &forms[fuzz_u8(in) % n_forms];
    uint8_t how = fuzz_u8(in);
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[2 * PORT_MSG_MAX_SIZE];
        uint64_t align;
    } packet;

    memset(&packet, 0, sizeof packet);
    size_t size = how & 1 ? fuzz_u32(in) % sizeof packet : form->size;
    size_t n_fds = how & 2 ? fuzz_u8(in) % 7 : form->n_fds;
    if (how & 16) {
        size_t n = size > sizeof packet.hdr ? size - sizeof packet.hdr : 0;
        fuzz_bytes(in, packet.bytes + sizeof packet.hdr, n < 64 ? n : 64);
    }
    port_msg_init(&packet.hdr, form->type, size, form->request);
    if (how & 4) {
        fuzz_bytes(in, &packet.hdr, sizeof packet.hdr);
    } else if (!(how & 8)) {
        make_plausible(g, &packet.hdr, in);
    }
    fuzz_guest_send(g->sock, &packet, size, how & 32 ? some_fd : pidfd, n_fds);
}

/* Writes a word, perhaps one that makes QPs look alive, into the counters. */
static void
guest_scribble(struct guest *g, struct fuzz_input *in)
{
    uint32_t at = fuzz_u32(in), value = fuzz_u32(in);

    if (!g->counters) {
        return;
    } else if (value & 1) {
        struct counters_row *rows = (struct counters_row *) (void *)
            ((char *) g->counters + COUNTERS_HEAD_SIZE);
        atomic_store(&rows[at % 2].qp, (value & 7) << 24 | (g->qpn + at % 2));
    } else {
        memcpy((char *) g->counters + at % (g->counters_size / 4) * 4,
               &value, sizeof value);
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };
    uint64_t fds = fuzz_open_fds();

    for (size_t i = 0; i < N_GUESTS; i++) {
        guests[i].sock = -1;
        guests[i].counters = NULL;
        guests[i].qpn = 0;
        guests[i].has_ticket = false;
    }
    while (in.left) {
        uint8_t op = fuzz_u8(&in);
        size_t i = op / 16 % N_GUESTS;
        struct guest *g = &guests[i];

        if (g->sock < 0) {
            guest_open(g, i);
            run_agent();
        }
        if (op % 16 == 0) {
            guest_close(g);
        } else if (op % 16 < 3) {
            guest_scribble(g, &in);
        } else {
            guest_send(g, &in);
        }
        run_agent();
        while (g->sock >= 0 && guest_receive(g)) {
            continue;
        }
    }
    for (size_t i = 0; i < N_GUESTS; i++) {
        guest_close(&guests[i]);
    }
    run_agent();
    fuzz_agent_check_clean(fds);
    return 0;
}
