/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/neighbours.h"

#include <string.h>
#include <sys/param.h>

#include "base/clock.h"
#include "frontend/vm/net/mld.h"
#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"
#include "verbs/tap.h"
#include "wire/solicit.h"

/* A bucket allows a burst of 32 frames, and 25 a second. */
#define TOKEN_NS (40 * CLOCK_NS_PER_MS)
#define BUCKET_NS (32 * TOKEN_NS)

/* The pause doubles after each announcement. */
#define N_ANNOUNCEMENTS 6
#define FIRST_PAUSE_NS (50 * CLOCK_NS_PER_MS)

/* The longest delay of an answer to a query, and the least between two. */
#define REPORT_DELAY_NS (100 * CLOCK_NS_PER_MS)

/* RFC 3810, 9.12, with the default intervals. */
#define V1_QUERIER_NS (260 * CLOCK_NS_PER_S)

static bool
is_v4(const uint8_t gid[16])
{
    static const uint8_t prefix[12] = { [10] = 0xff, [11] = 0xff };

    return !memcmp(gid, prefix, sizeof prefix);
}

/* Returns true if the rate allows another frame of 'class' for the host whose
 * address has the 'size' bytes at 'address'. */
static bool
take_token(struct neighbours *n, enum neighbours_class class,
           const uint8_t *address, size_t size)
{
    uint64_t now_ns = clock_now_ns();
    unsigned int sum = 0;

    for (size_t i = 0; i < size; i++) {
        sum += address[i];
    }

    uint64_t *full_ns = &n->full_ns[class][sum % NEIGHBOURS_N_BUCKETS];
    if (*full_ns + TOKEN_NS > now_ns + BUCKET_NS) {
        return false;
    }
    *full_ns = MAX(*full_ns, now_ns) + TOKEN_NS;
    return true;
}

/* The MACs of admitted endpoints. */

static struct neighbour *
lookup(struct neighbours *n, const uint8_t gid[16])
{
    for (size_t i = 0; i < NEIGHBOURS_N_KNOWN; i++) {
        if (!memcmp(n->known[i].gid, gid, sizeof n->known[i].gid)) {
            return &n->known[i];
        }
    }
    return NULL;
}

static bool
has_mac(const struct neighbour *known, const uint8_t mac[6])
{
    return known && !memcmp(known->mac, mac, sizeof known->mac);
}

/* Tells the guest that the admitted endpoint 'gid' has 'mac'. */
void
neighbours_handle_claim(struct vm_device *dev, const uint8_t gid[16],
                        const uint8_t mac[6])
{
    struct neighbours *n = &dev->roce.neighbours;
    struct neighbour *known = lookup(n, gid);

    if (!dev->nic) {
        return;
    }
    if (!known) {
        known = &n->known[n->next_known++ % NEIGHBOURS_N_KNOWN];
        memcpy(known->gid, gid, sizeof known->gid);
    }
    memcpy(known->mac, mac, sizeof known->mac);
    nic_announce(dev->nic, gid, mac);
    nic_answer(dev->nic, gid, mac);
}

/* Asks the wire for the MAC of 'gid'.  The answer goes to the guest. */
static void
ask(struct vm_device *dev, const uint8_t own_gid[16], const uint8_t gid[16])
{
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct device_attr attr;
    struct solicit solicit;

    if (is_v4(gid) == is_v4(own_gid) && vm_roce_admits(&dev->roce, gid)
        && take_token(&dev->roce.neighbours, NEIGHBOURS_CHECK, gid, 16)) {
        device_get_attr(dev->core, &attr);
        memcpy(solicit.target, gid, sizeof solicit.target);
        memcpy(solicit.sender, own_gid, sizeof solicit.sender);
        memcpy(solicit.sender_mac, attr.mac, sizeof solicit.sender_mac);
        tap_send_frame(dev->core, frame, solicit_encode(&solicit, frame));
    }
}

/* A MAD has come by 'flow'.  A new source MAC may be a router's, so the device
 * asks for the endpoint's own. */
void
neighbours_check_source(struct vm_device *dev, const struct packet_flow *flow)
{
    if (!has_mac(lookup(&dev->roce.neighbours, flow->peer_gid),
                 flow->peer_mac)) {
        ask(dev, flow->own_gid, flow->peer_gid);
    }
}

/* The guest has asked for a connection by 'flow'.  Linux uses a stale MAC for
 * that without verifying it, and would never find a peer or a router that has
 * failed over silently.  The answers correct its next attempt. */
void
neighbours_check_next_hop(struct vm_device *dev,
                          const struct packet_flow *flow)
{
    struct neighbours *n = &dev->roce.neighbours;
    const struct neighbour *peer = lookup(n, flow->peer_gid);

    ask(dev, flow->own_gid, flow->peer_gid);
    for (size_t i = 0; !peer && i < MIN(n->next_known, NEIGHBOURS_N_KNOWN);
         i++) {
        if (has_mac(&n->known[i], flow->peer_mac)) {
            ask(dev, flow->own_gid, n->known[i].gid);
        }
    }
}

/* The guest's addresses. */

/* Answers 'question', from a sender of 'class', if it is for the guest.  A
 * question for any address shows its sender's MAC (RFC 826). */
void
neighbours_handle_question(struct vm_device *dev,
                           const struct solicit *question,
                           enum neighbours_class class)
{
    struct neighbours *n = &dev->roce.neighbours;
    const uint8_t *mac = question->sender_mac;
    bool is_probe = class == NEIGHBOURS_PROBE;
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct device_attr attr;

    if (class == NEIGHBOURS_ADMITTED
        && !has_mac(lookup(n, question->sender), mac)) {
        neighbours_handle_claim(dev, question->sender, mac);
    }
    if (vm_roce_is_own(dev, question->target)
        && (is_probe ? take_token(n, class, mac, 6)
                     : take_token(n, class, question->sender, 16))) {
        device_get_attr(dev->core, &attr);
        tap_send_frame(dev->core, frame,
                       is_probe
                       ? solicit_encode_defence(question, attr.mac, frame)
                       : solicit_encode_answer(question, attr.mac, frame));
    }
}

/* Schedules the reports if 'query' concerns an address of the guest.  The
 * clock's low digits spread the answers of many ports. */
void
neighbours_handle_query(struct vm_device *dev, const struct mld_query *query)
{
    struct neighbours *n = &dev->roce.neighbours;
    uint64_t most_ns = MIN(query->delay_ms * CLOCK_NS_PER_MS / 2,
                           REPORT_DELAY_NS);
    uint64_t now_ns = clock_now_ns();

    if (query->is_v1) {
        n->v1_until_ns = now_ns + V1_QUERIER_NS;
    }
    for (uint32_t i = 0; i < VM_N_GIDS && !n->report_ns; i++) {
        if (vm_port_gid(dev, i) != VM_NO_GID && !is_v4(dev->gids[i])
            && mld_asks_for(query, dev->gids[i])) {
            n->report_ns = MAX(now_ns + most_ns * (now_ns % 1024) / 1024,
                               n->reported_ns + REPORT_DELAY_NS);
        }
    }
}

static void
send_reports(struct vm_device *dev, enum mld_report kind, uint64_t now_ns)
{
    uint8_t frame[MLD_MAX_REPORT];
    struct device_attr attr;

    kind = now_ns < dev->roce.neighbours.v1_until_ns ? MLD_V1 : kind;
    device_get_attr(dev->core, &attr);
    for (uint32_t i = 0; i < attr.n_gids; i++) {
        const uint8_t *gid = attr.gids[i].raw;

        if (!is_v4(gid) && vm_roce_is_own(dev, gid)) {
            tap_send_frame(dev->core, frame,
                           mld_encode_report(kind, gid, attr.gids[0].raw,
                                             attr.mac, frame));
        }
    }
}

static void
send_announcements(struct vm_device *dev)
{
    uint8_t frame[SOLICIT_MAX_ANSWER];
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    for (uint32_t i = 0; i < attr.n_gids; i++) {
        const uint8_t *gid = attr.gids[i].raw;

        if (vm_roce_is_own(dev, gid)) {
            tap_send_frame(dev->core, frame,
                           solicit_encode_announcement(gid, attr.mac, frame));
        }
    }
}

/* Begins a series of announcements. */
void
neighbours_announce(struct neighbours *n)
{
    n->n_announcements = N_ANNOUNCEMENTS;
    n->announce_ns = 0;
}

static int
shorten(int timeout_ms, uint64_t wait_ns)
{
    int ms = (int) (wait_ns / CLOCK_NS_PER_MS) + 1;

    return timeout_ms >= 0 && timeout_ms < ms ? timeout_ms : ms;
}

/* Sends the announcements and reports that are due.  Returns 'timeout_ms', for
 * poll(), or less if the next ones come sooner.  A frozen VM may be running
 * elsewhere. */
int
neighbours_run_timer(struct vm_device *dev, int timeout_ms)
{
    struct neighbours *n = &dev->roce.neighbours;

    if ((!n->n_announcements && !n->report_ns) || vm_device_is_frozen(dev)) {
        return timeout_ms;
    }

    uint64_t now_ns = clock_now_ns();
    if (n->n_announcements && now_ns >= n->announce_ns) {
        unsigned int n_sent = N_ANNOUNCEMENTS - n->n_announcements--;

        if (n_sent % 2 == 0) {
            send_reports(dev, MLD_JOINED, now_ns);
        }
        send_announcements(dev);
        n->announce_ns = now_ns + (FIRST_PAUSE_NS << n_sent);
    }
    if (n->report_ns > now_ns) {
        timeout_ms = shorten(timeout_ms, n->report_ns - now_ns);
    } else if (n->report_ns) {
        send_reports(dev, MLD_LISTENING, now_ns);
        n->report_ns = 0;
        n->reported_ns = now_ns;
    }
    return n->n_announcements ? shorten(timeout_ms, n->announce_ns - now_ns)
                              : timeout_ms;
}
