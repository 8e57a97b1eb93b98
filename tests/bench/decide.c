/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* How many paths an agent decides in a second.
 *
 * usage: decide [HOSTS [PORTS]]
 *
 * Makes the view of a switch with HOSTS hosts (1,000) of PORTS ports (50)
 * each, every other one with an uplink, and decides between ports that are
 * picked at random.  Prints decisions a second, and those that were memcpy,
 * hca and tcp. */

#include <config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/path/path.h"
#include "random.h"
#include "timeval.h"
#include "util.h"

#define N_DECISIONS 1000000

static size_t n_hosts = 1000, n_ports = 50;
static struct path_host *hosts;
static struct path_port *ports;

static void
make_view(struct path_view *view)
{
    static const struct path_uplink uplink = { .name = "uplink0",
                                               .bridge = "sw0", .up = true };

    hosts = xcalloc(n_hosts, sizeof *hosts);
    ports = xcalloc(n_hosts * n_ports, sizeof *ports);
    path_view_init(view);
    for (size_t i = 0; i < n_hosts; i++) {
        hosts[i] = (struct path_host) {
            .name = xasprintf("g%"PRIuSIZE, i), .local = !i,
            .uplinks = &uplink, .n_uplinks = !(i % 2),
        };
    }
    for (size_t i = 0; i < n_hosts * n_ports; i++) {
        uint8_t (*gid)[16] = xzalloc(sizeof *gid);

        (*gid)[0] = 0xfd;
        memcpy(*gid + 8, &i, sizeof i);
        ports[i] = (struct path_port) {
            .name = xasprintf("p%"PRIuSIZE, i), .bridge = "sw0", .up = true,
            .gids = (const uint8_t (*)[16]) gid, .n_gids = 1,
            .host = &hosts[i / n_ports], .hw_version = 18,
            .hca_trusted = true,
        };
        path_view_add(view, &ports[i]);
    }
}

int
main(int argc, char *argv[])
{
    size_t counts[PORT_PATH_TCP + 1] = { 0 };
    struct path_view view;

    set_program_name(argv[0]);
    n_hosts = argc > 1 ? strtoul(argv[1], NULL, 0) : n_hosts;
    n_ports = argc > 2 ? strtoul(argv[2], NULL, 0) : n_ports;
    if (!n_hosts || !n_ports || n_hosts * n_ports > 10000000) {
        fprintf(stderr, "usage: decide [HOSTS [PORTS]]\n");
        return EXIT_FAILURE;
    }
    random_set_seed(1);
    make_view(&view);

    long long int start = time_usec();
    for (int i = 0; i < N_DECISIONS; i++) {
        /* A port of this host to any of the switch, as an agent does; each
         * eighth is of this host, too. */
        const struct path_port *src = &ports[random_range(n_ports)];
        const struct path_port *dst
            = &ports[random_range(i % 8 ? n_hosts * n_ports : n_ports)];
        struct path_decision d;

        path_decide(&view, src, dst->gids[0], PORT_QP_RC, &d);
        ovs_assert(d.dst == dst);
        counts[d.path]++;
    }
    double took = (time_usec() - start) / 1e6;
    printf("%.0f %"PRIuSIZE" %"PRIuSIZE" %"PRIuSIZE"\n", N_DECISIONS / took,
           counts[PORT_PATH_MEMCPY], counts[PORT_PATH_HCA],
           counts[PORT_PATH_TCP]);
    return EXIT_SUCCESS;
}
