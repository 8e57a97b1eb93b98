/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The agent's side of the port socket: guests say anything, with any
 * descriptors, and write what they like into their counters.  Meanwhile time
 * passes, the uplink comes and goes, and native endpoints call.
 *
 * The agent must not crash, also in its listings.  When the guests are gone it
 * must have everything back: ids, quota, memory, descriptors.
 *
 * An input is a series of steps, as seeds.py writes them. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <errno.h>

#include "agent/cm/bridge-link.h"
#include "agent/config/ovs-view.h"
#include "agent/port/registry.h"
#include "agent/report/report.h"
#include "agent/util/history.h"
#include "fuzz/agent.h"
#include "fuzz/clock.h"
#include "openvswitch/json.h"
#include "wire/counters.h"

#define N_GUESTS 4
#define MAX_STEPS 100

enum step { CLOSE, SCRIBBLE, WAIT, UPLINK, BRIDGE, LIST, SAY };

/* p1 and p2 form a direct group, and p3 is native. */
static struct guest {
    const char *port;
    int sock;                   /* -1: none. */
    int counters_fd;            /* -1: none. */
} guests[N_GUESTS] = {
    { "p1", -1, -1 }, { "p2", -1, -1 }, { "p3", -1, -1 }, { "p1", -1, -1 },
};

static struct bridge_link *bridge;      /* To the CM helper of p3, or NULL. */

FUZZ_WRAP(bridge_link_open);
FUZZ_WRAP(bridge_link_close);
FUZZ_WRAP(bridge_link_send);

int
wrap_bridge_link_open(struct bridge_link *link, const char *port, bool start,
                      bridge_link_cb *cb)
{
    if (start) {
        FUZZ_CHECK(!bridge && !strcmp(port, "p3"));
        bridge = link;
        link->cb = cb;
    }
    return start ? 0 : ENOENT;
}

void
wrap_bridge_link_close(struct bridge_link *link, bool end_bridge)
{
    bridge = NULL;
}

void
wrap_bridge_link_send(struct bridge_link *link, const struct bridge_msg *msg,
                      int fd)
{
    FUZZ_CHECK(link == bridge);
    FUZZ_CHECK(msg->type != BRIDGE_CM || msg->cm.size <= sizeof msg->cm.data);
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    struct shash configs = SHASH_INITIALIZER(&configs);

    fuzz_agent_init();
    for (int i = 0; i < 3; i++) {
        struct port_config *config = fuzz_agent_add_port(&configs,
                                                         guests[i].port);

        smap_add_format(&config->options, "ip", "10.0.0.%d", 1 + i);
        if (i < 2) {
            smap_add(&config->options, "direct-group", "g");
        } else {
            smap_add(&config->options, "hca", "trusted");
            smap_add(&config->options, "ids", "native");
        }
    }
    fuzz_agent_set_ports(&configs);
    return 0;
}

static void
close_if_open(int *fdp)
{
    if (*fdp >= 0) {
        close(*fdp);
        *fdp = -1;
    }
}

static void
guest_close(struct guest *g)
{
    close_if_open(&g->sock);
    close_if_open(&g->counters_fd);
}

static void
run_agent(void)
{
    struct fuzz_packet packet;

    fuzz_agent_run_once();
    fuzz_agent_run_far();
    for (struct guest *g = guests; g < &guests[N_GUESTS]; g++) {
        while (g->sock >= 0 && fuzz_guest_receive(g->sock, &packet)) {
            if (packet.hdr.type == PORT_MSG_HELLO) {
                g->counters_fd = packet.fd;
            } else {
                close_if_open(&packet.fd);
            }
        }
    }
}

static void
scribble(const struct guest *g, struct fuzz_input *in)
{
    off_t at = (off_t) (fuzz_u16(in) % counters_size(8));
    uint32_t word = fuzz_u32(in);

    FUZZ_CHECK(g->counters_fd < 0
               || pwrite(g->counters_fd, &word, sizeof word, at) > 0);
}

static void
bridge_say(struct fuzz_input *in)
{
    struct bridge_msg msg = { .type = fuzz_u8(in) % 16 };

    fuzz_bytes(in, (char *) &msg.cm + sizeof msg.cm.hdr, fuzz_u8(in));
    msg.cm.size %= sizeof msg.cm.data;
    if (bridge) {
        bridge->cb(bridge, msg.type ? &msg : NULL);
    }
}

static void
run_step(struct fuzz_input *in)
{
    uint8_t step = fuzz_u8(in);
    struct guest *g = &guests[step % N_GUESTS];

    switch (step / N_GUESTS % 16) {
    case CLOSE:
        guest_close(g);
        break;
    case SCRIBBLE:
        scribble(g, in);
        break;
    case WAIT:
        fuzz_now_ms += 25 << fuzz_u8(in) % 13;
        break;
    case UPLINK:
        fuzz_agent_set_uplink(!fuzz_agent_has_uplink());
        break;
    case BRIDGE:
        bridge_say(in);
        break;
    case LIST:
        json_destroy(report_show(registry_lookup(g->port)));
        break;
    default:
        if (g->sock < 0) {
            g->sock = fuzz_guest_connect(g->port);
            fuzz_agent_run_once();
        }
        fuzz_guest_say(g->sock, in);
        break;
    }
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };

    fuzz_now_ms += 3600000;     /* Ends all waits for the last guests. */
    fuzz_agent_set_uplink(true);
    run_agent();

    uint64_t fds = fuzz_open_fds();
    for (int i = 0; i < MAX_STEPS && in.left; i++) {
        run_step(&in);
        run_agent();
    }
    for (size_t i = 0; i < N_GUESTS; i++) {
        guest_close(&guests[i]);
    }
    bridge_say(&(struct fuzz_input) { .left = 0 });
    for (int i = 0; i < 3; i++) {
        run_agent();
    }
    history_clear();
    fuzz_agent_check_clean(fds);
    return 0;
}
