/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors. */

/* Port numbers: which id has which.  An accepted id has its listener's, and is
 * not known here.  The lock is held. */

#include "ucma.h"

#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/random.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/complain.h"

/* Ephemeral port numbers: the upper part of the kernel's default range, which
 * is 32768 to 60999. */
#define FIRST_PORT (61000 - N_PORTS)
#define N_PORTS 16384
#define WORD_BITS 64
#define N_WORDS (N_PORTS / WORD_BITS)

/* An id's range is its port number.  The range of one that has none is 0. */
static struct range_tree ids;
static uint64_t taken[N_WORDS];    /* Ephemeral ones, in any port space. */

void
ucma_numbers_forget(void)
{
    ids.root = NULL;
    memset(taken, 0, sizeof taken);
}

static void
update_taken(uintptr_t number)
{
    uintptr_t i = number - FIRST_PORT;

    if (i < N_PORTS) {
        bool is = range_tree_visit(&ids, number, number + 1, NULL, NULL);

        taken[i / WORD_BITS] &= ~(UINT64_C(1) << i % WORD_BITS);
        taken[i / WORD_BITS] |= (uint64_t) is << i % WORD_BITS;
    }
}

/* Frees the port number of 'id', if it has one. */
void
ucma_drop_number(struct ucma_id *id)
{
    if (id->by_number.end) {
        range_tree_remove(&ids, &id->by_number);
        update_taken(id->by_number.start);
        id->by_number.end = 0;
    }
}

static void
set_number(struct ucma_id *id, uint16_t number)
{
    id->src.in.sin_port = htons(number);
    id->by_number.start = number;
    id->by_number.end = number + 1;
    range_tree_insert(&ids, &id->by_number);
    update_taken(number);
}

struct visit {
    uint16_t port_space;
    ucma_id_visitor *visitor;
    void *aux;
};

static bool
visit_node(struct range_node *node, void *visit_)
{
    struct ucma_id *id = LIST_ELEMENT(node, struct ucma_id, by_number);
    const struct visit *visit = visit_;

    return id->port_space == visit->port_space
           && visit->visitor(id, visit->aux);
}

/* Calls 'visitor' for the ids that have 'service', of ucma_service(), until it
 * returns true.  Returns whether it did. */
bool
ucma_visit_service(uint32_t service, ucma_id_visitor *visitor, void *aux)
{
    uintptr_t number = (uint16_t) service;

    return range_tree_visit(&ids, number, number + 1, visit_node,
                            &(struct visit) { service >> 16, visitor, aux });
}

/* May 'a' and 'b' have the same port number?  Returns 0, or what the kernel
 * says if not; the rule is that of its cma_check_port(). */
static int
compare_addresses(const struct ucma_id *a, const struct ucma_id *b)
{
    uint8_t gids[2][16];

    if (a->afonly && b->afonly
        && a->src.sa.sa_family != b->src.sa.sa_family) {
        return 0;
    } else if (ucma_addr_is_wild(&a->src) || ucma_addr_is_wild(&b->src)) {
        return EADDRNOTAVAIL;
    }
    ucma_addr_to_gid(&a->src, gids[0]);
    ucma_addr_to_gid(&b->src, gids[1]);
    return memcmp(gids[0], gids[1], sizeof gids[0]) ? 0 : EADDRINUSE;
}

struct check {
    const struct ucma_id *id;
    bool listening;
    int error;
};

static bool
conflicts(struct ucma_id *other, void *check_)
{
    struct check *check = check_;

    if (other != check->id
        && (other->conn.state == CM_LISTENING || check->listening
            || !(check->id->reuses && other->reuses))) {
        check->error = compare_addresses(check->id, other);
    }
    return check->error;
}

/* May 'id' have its port number, or, 'listening', listen there?  Returns 0,
 * EADDRINUSE or EADDRNOTAVAIL. */
int
ucma_check_number(const struct ucma_id *id, bool listening)
{
    struct check check = { id, listening, 0 };

    ucma_visit_service(ucma_service(id->port_space, ucma_addr_port(&id->src)),
                       conflicts, &check);
    return check.error;
}

/* Returns an ephemeral number that no id has, or 0. */
static uint16_t
find_unused(unsigned int random)
{
    for (unsigned int i = 0; i < N_WORDS; i++) {
        unsigned int word = (random / WORD_BITS + i) % N_WORDS;
        uint64_t unused = ~taken[word];
        uint64_t later = unused & UINT64_MAX << random % WORD_BITS;

        if (unused) {
            return FIRST_PORT + word * WORD_BITS
                   + __builtin_ctzll(later ? later : unused);
        }
    }
    return 0;
}

static bool
is_unconnected(struct ucma_id *id, void *aux)
{
    return id->conn.state <= CM_LISTENING;
}

/* Returns an ephemeral number that in 'port_space' none but connections have,
 * or 0. */
static uint16_t
find_shared(uint16_t port_space, unsigned int random)
{
    for (unsigned int i = 0; i < N_PORTS; i++) {
        uint16_t number = FIRST_PORT + (random + i) % N_PORTS;

        if (!ucma_visit_service(ucma_service(port_space, htons(number)),
                                is_unconnected, NULL)) {
            return number;
        }
    }
    return 0;
}

/* Gives 'id' any port number that is free here, in place of the one that it
 * has.  Returns 0 or EADDRNOTAVAIL. */
int
ucma_draw_number(struct ucma_id *id)
{
    uint16_t random = 0;

    if (getrandom(&random, sizeof random, GRND_NONBLOCK) < 0) {
        random = id->number;
    }
    uint16_t number = find_unused(random);

    number = number ? number : find_shared(id->port_space, random);
    id->drawn = true;
    if (!number) {
        return EADDRNOTAVAIL;
    }
    ucma_drop_number(id);
    set_number(id, number);
    return 0;
}

/* Does this thread have CAP_NET_BIND_SERVICE? */
static bool
may_bind_reserved(void)
{
    struct __user_cap_header_struct header = {
        .version = _LINUX_CAPABILITY_VERSION_3,
    };
    struct __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3] = { { 0 } };

    return !syscall(SYS_capget, &header, data)
           && data[0].effective & CAP_TO_MASK(CAP_NET_BIND_SERVICE);
}

/* Gives 'id', which has none, the port number that it wants, or any.  Returns
 * 0; EADDRINUSE; EADDRNOTAVAIL if another id has the number at any address, or
 * 'id' wants that; EACCES for a privileged number. */
int
ucma_take_number(struct ucma_id *id)
{
    unsigned int number = ntohs(ucma_addr_port(&id->src));

    if (!number) {
        return ucma_draw_number(id);
    } else if (number < IPPORT_RESERVED && !may_bind_reserved()) {
        complain("rdma_cm", "port numbers below %d need CAP_NET_BIND_SERVICE; "
                 "grant it or choose a higher number", IPPORT_RESERVED);
        return EACCES;
    }
    set_number(id, number);
    return ucma_check_number(id, false);
}
