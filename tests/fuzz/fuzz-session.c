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
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <unistd.h>

#include "agent/config/ovs-view.h"
#include "agent/connect/connect.h"
#include "agent/observers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/events.h"
#include "base/fd-msg.h"
#include "fuzz/forms.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "wire/counters.h"

#define N_GUESTS 4
#define LIMIT 64u               /* Of QPs and more. */

static char dir[64];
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

static void
remove_dir(void)
{
    char command[96];

    registry_destroy(true);
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    if (system(command)) {
        perror(dir);
    }
}

static void
add_config(struct shash *configs, const char *name)
{
    struct port_config *config = xzalloc(sizeof *config);

    config->name = xstrdup(name);
    config->bridge = xstrdup("dvs0");
    smap_init(&config->options);
    smap_add(&config->options, "max-qp", OVS_STRINGIZE(64));
    smap_add(&config->options, "max-cq", OVS_STRINGIZE(64));
    smap_add(&config->options, "max-mr", OVS_STRINGIZE(64));
    smap_add(&config->options, "max-sessions", "3");
    smap_add(&config->options, "max-channels", "3");
    smap_add(&config->options, "calls-per-second", "1000000");
    sset_init(&config->policy.allowed_peers);
    shash_add(configs, name, config);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    vlog_set_levels(NULL, VLF_ANY_DESTINATION, VLL_OFF);
    strcpy(dir, "/tmp/pvrdma-fuzz-XXXXXX");
    FUZZ_CHECK(mkdtemp(dir));
    pidfd = syscall(SYS_pidfd_open, getpid(), 0);
    some_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    FUZZ_CHECK(pidfd >= 0 && some_fd >= 0);
    FUZZ_CHECK(!events_init());
    observers_init();
    FUZZ_CHECK(!registry_init(dir));
    atexit(remove_dir);
    add_config(&configs, "p1");
    add_config(&configs, "p2");
    registry_update(&configs);
    port_configs_clear(&configs);
    shash_destroy(&configs);
    n_forms = fuzz_find_forms(PORT_MSG_FROM_ENDPOINT, forms);
    FUZZ_CHECK(n_forms > 5);
    return 0;
}

/* As the agent's main loop. */
static void
run_agent(void)
{
    for (int i = 0; i < 3; i++) {
        registry_run();
        events_run();
        session_reap();
        connect_run();
    }
}

static void
guest_open(struct guest *g, size_t i)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };

    *g = (struct guest) { .sock = socket(AF_UNIX, SOCK_SEQPACKET
                                         | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) };
    snprintf(un.sun_path, sizeof un.sun_path, "%s/pvrdma/p%d/sock", dir,
             (int) i / 2 + 1);
    FUZZ_CHECK(!connect(g->sock, (struct sockaddr *) &un, sizeof un));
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
guest_hear(struct guest *g, const struct port_msg_hdr *hdr, ssize_t size,
           int fd)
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
    FUZZ_CHECK(!port_msg_validate(hdr, size, 0, PORT_MSG_FROM_AGENT)
               || fd >= 0);
}

/* Takes one packet of the agent.  Returns false if there is none. */
static bool
guest_receive(struct guest *g)
{
    union {
        struct cmsghdr align;
        char space[CMSG_SPACE(PORT_MSG_MAX_FDS * sizeof(int))];
    } control;
    union {
        struct port_msg_hdr hdr;
        uint8_t bytes[PORT_MSG_MAX_SIZE];
        uint64_t align;
    } packet;
    struct iovec iov = { &packet, sizeof packet };
    struct msghdr msg = { .msg_iov = &iov, .msg_iovlen = 1,
                          .msg_control = &control,
                          .msg_controllen = sizeof control };
    int fds[PORT_MSG_MAX_FDS] = { -1, -1, -1, -1 };
    size_t n_fds = 0;

    ssize_t n = recvmsg(g->sock, &msg, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n <= 0) {
        return false;
    }
    struct cmsghdr *c = CMSG_FIRSTHDR(&msg);
    if (c) {
        n_fds = (c->cmsg_len - CMSG_LEN(0)) / sizeof(int);
        memcpy(fds, CMSG_DATA(c), n_fds * sizeof(int));
    }
    guest_hear(g, &packet.hdr, n, fds[0]);
    for (size_t i = 0; i < n_fds; i++) {
        close(fds[i]);
    }
    return true;
}

static void
send_packet(int sock, const void *data, size_t size, int fd, size_t n_fds)
{
    const int fds[] = { fd, fd, fd, fd, fd, fd, fd, fd };
    struct fd_msg m;

    sendmsg(sock, fd_msg_out(&m, data, size, fds, n_fds),
            MSG_DONTWAIT | MSG_NOSIGNAL);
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
        hello->version_min = hello->version_max = PORT_MSG_VERSION;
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
    send_packet(g->sock, &packet, size, how & 32 ? some_fd : pidfd, n_fds);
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

/* Everybody is gone: is everything back? */
static void
check_clean(uint64_t fds)
{
    const struct port *port;

    run_agent();
    FUZZ_CHECK(!session_count());
    REGISTRY_FOR_EACH_PORT (port) {
        FUZZ_CHECK(!port->n_sessions && !port->n_cqs && !port->n_mrs
                   && !port->n_channels && !port->shm_bytes
                   && !port->qps.n_qpns);
    }
    FUZZ_CHECK(fuzz_fds_are(fds));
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
    check_clean(fds);
    return 0;
}
