/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "fuzz/agent.h"

#include <ftw.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "agent/channel/channel.h"
#include "agent/config/ovs-view.h"
#include "agent/connect/connect.h"
#include "agent/observers.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/util/events.h"
#include "base/fd-msg.h"
#include "fuzz/fuzz.h"
#include "openvswitch/vlog.h"
#include "util.h"

static char dir[] = "/tmp/pvrdma-fuzz-XXXXXX";

static int
remove_entry(const char *path, const struct stat *s OVS_UNUSED,
             int type OVS_UNUSED, struct FTW *ftw OVS_UNUSED)
{
    return remove(path);
}

static void
remove_dir(void)
{
    registry_destroy(true);
    if (nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS)) {
        perror(dir);
    }
}

/* Starts an agent without ports.  Returns the directory that has all its
 * files. */
const char *
fuzz_agent_init(void)
{
    vlog_set_levels(NULL, VLF_ANY_DESTINATION, VLL_OFF);
    FUZZ_CHECK(mkdtemp(dir));
    FUZZ_CHECK(!setenv("OVS_DBDIR", dir, 1) && !setenv("OVS_RUNDIR", dir, 1));
    FUZZ_CHECK(!events_init());
    observers_init();
    FUZZ_CHECK(!registry_init(dir));
    atexit(remove_dir);
    return dir;
}

/* Adds a port of switch dvs0 to 'configs' and returns it.  Its limits are low
 * enough for a short input to reach them. */
struct port_config *
fuzz_agent_add_port(struct shash *configs, const char *name)
{
    struct port_config *config = xzalloc(sizeof *config);

    config->name = xstrdup(name);
    config->bridge = xstrdup("dvs0");
    smap_init(&config->options);
    smap_add(&config->options, "max-qp", "64");
    smap_add(&config->options, "max-cq", "64");
    smap_add(&config->options, "max-mr", "64");
    smap_add(&config->options, "max-sessions", "3");
    smap_add(&config->options, "max-channels", "3");
    smap_add(&config->options, "calls-per-second", "1000000");
    sset_init(&config->policy.allowed_peers);
    shash_add(configs, name, config);
    return config;
}

/* Gives the agent the ports in 'configs', and destroys 'configs'. */
void
fuzz_agent_set_ports(struct shash *configs)
{
    registry_update(configs);
    port_configs_clear(configs);
    shash_destroy(configs);
}

/* Runs the part of the agent's main loop that serves guests. */
void
fuzz_agent_run_once(void)
{
    registry_run();
    events_run();
    session_reap();
    connect_run();
}

/* Checks that the agent, whose guests are gone, has released all that they
 * held.  'fds' is the result of fuzz_open_fds() before they came. */
void
fuzz_agent_check_clean(uint64_t fds)
{
    const struct port *port;

    FUZZ_CHECK(!session_count() && hmap_is_empty(channel_get_all()));
    REGISTRY_FOR_EACH_PORT (port) {
        FUZZ_CHECK(!port->n_sessions && !port->n_cqs && !port->n_mrs
                   && !port->n_channels && !port->shm_bytes
                   && !port->qps.n_qpns);
    }
    FUZZ_CHECK(fuzz_fds_are(fds));
}

/* Returns a new connection to the socket of 'port'. */
int
fuzz_guest_connect(const char *port)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    int sock = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK,
                      0);

    snprintf(un.sun_path, sizeof un.sun_path, "%s/pvrdma/%s/sock", dir, port);
    FUZZ_CHECK(!connect(sock, (struct sockaddr *) &un, sizeof un));
    return sock;
}

/* Sends a packet with 'n_fds' copies of 'fd', at most 8. */
void
fuzz_guest_send(int sock, const void *data, size_t size, int fd, size_t n_fds)
{
    const int fds[] = { fd, fd, fd, fd, fd, fd, fd, fd };
    struct fd_msg m;

    sendmsg(sock, fd_msg_out(&m, data, size, fds, n_fds),
            MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Receives a packet and checks its form.  Returns false if there is none.  The
 * caller closes 'packet->fd'. */
bool
fuzz_guest_receive(int sock, struct fuzz_packet *packet)
{
    int fds[PORT_MSG_MAX_FDS] = { -1 };
    struct fd_msg m;
    ssize_t size = recvmsg(sock, fd_msg_in(&m, packet->bytes,
                                           sizeof packet->bytes,
                                           PORT_MSG_MAX_FDS),
                           MSG_DONTWAIT | MSG_CMSG_CLOEXEC);

    if (size <= 0) {
        return false;
    }

    size_t n_fds = fd_msg_take(&m, fds);
    FUZZ_CHECK(!port_msg_validate(packet->bytes, size, n_fds,
                                  PORT_MSG_FROM_AGENT));
    packet->fd = fds[0];
    for (size_t i = 1; i < n_fds; i++) {
        close(fds[i]);
    }
    return true;
}
