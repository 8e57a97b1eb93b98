/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "fuzz/agent.h"

#include <errno.h>
#include <ftw.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "agent/channel/channel.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/last-view.h"
#include "agent/cm/cm-native.h"
#include "agent/cm/cm.h"
#include "agent/config/ovs-view.h"
#include "agent/connect/connect.h"
#include "agent/connect/floods.h"
#include "agent/far.h"
#include "agent/gateway/gateways.h"
#include "agent/gateway/handover.h"
#include "agent/gateway/vm-paths.h"
#include "agent/observers.h"
#include "agent/peer/peer-dial.h"
#include "agent/port/active-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/uplink/uplinks.h"
#include "agent/util/events.h"
#include "fuzz/fuzz.h"
#include "openvswitch/json.h"
#include "openvswitch/vlog.h"
#include "sha1.h"
#include "util.h"

static char dir[] = "/tmp/pvrdma-fuzz-XXXXXX";
static bool uplink_is_up;

#define HOST(NAME) \
    "{'name':'" NAME "','encap_ip':'-','features':['map',[['paths','hca']]]}"
#define ROW(NAME, REST) "{'switch':'dvs0','host':'" NAME "'," REST "}"
#define BINDING(NAME) ROW(NAME, "'port':'p" NAME "','up':true," \
                                "'options':['map',[['hca','trusted']]]")
static char database[] =
    "{'Host':[" HOST("a") "," HOST("z") "],"
    "'Uplink':[" ROW("a", "'state':'up'") "," ROW("z", "'state':'up'") "],"
    "'Port_Binding':[" BINDING("a") "," BINDING("z") "],"
    "'Port_Gid':[" ROW("a", "'port':'pa','gid':'fd00::a'") ","
                   ROW("z", "'port':'pz','gid':'fd00::b'") "],"
    "'Native_Endpoint':[{'switch':'dvs0','gid':'::ffff:10.0.0.9'}]}";

FUZZ_WRAP(cluster_is_complete);
FUZZ_WRAP(hca_state_read);
FUZZ_WRAP(peer_dial_start);

bool
wrap_cluster_is_complete(void)
{
    return true;
}

char *
wrap_hca_state_read(const char *sysfs, const struct uplink_options *options,
                    const struct hca_state *last, unsigned int turn,
                    struct hca_state *state)
{
    state->present = state->has_gid = true;
    state->mtu = 1024;
    state->gids[0] = (struct hca_gid) { { [10] = 0xff, 0xff, 10, 0, 0, 3 },
                                        .v2 = true };
    state->n_gids = 1;
    return uplink_is_up ? NULL : xstrdup("the link is down");
}

int
wrap_peer_dial_start(struct peer_dial *dial, const char *target,
                     const struct in6_addr *source)
{
    return ECONNREFUSED;
}

void
fuzz_agent_set_uplink(bool up)
{
    struct smap options = SMAP_CONST1(&options, "device", "hca0");
    struct uplink_config config = { .name = "u1", .bridge = "dvs0",
                                    .options = &options };
    struct shash configs = SHASH_INITIALIZER(&configs);

    uplink_is_up = up;
    shash_add(&configs, config.name, &config);
    uplinks_configure(&configs);
    shash_destroy(&configs);
    registry_refresh(&scope_of_all);
}

bool
fuzz_agent_has_uplink(void)
{
    return uplink_is_up;
}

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
    if (getenv("PVRDMA_FUZZ_LOG")) {
        vlog_set_levels(NULL, VLF_CONSOLE, VLL_DBG);
    }
    signal(SIGPIPE, SIG_IGN);
    FUZZ_CHECK(mkdtemp(dir));
    FUZZ_CHECK(!setenv("OVS_DBDIR", dir, 1) && !setenv("OVS_RUNDIR", dir, 1));
    FUZZ_CHECK(!events_init());
    observers_init();
    FUZZ_CHECK(!registry_init(dir));

    /* remove_dir() may write a state file, whose checksum needs libcrypto.
     * Its first use registers its own handler, which must run after ours. */
    sha1_bytes("", 0, (uint8_t[SHA1_DIGEST_SIZE]) { });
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

/* Gives the agent its cluster and the ports in 'configs', which it takes. */
void
fuzz_agent_set_ports(struct shash *configs)
{
    registry_update(configs, &scope_of_all);
    port_configs_clear(configs);
    shash_destroy(configs);

    for (char *p = database; (p = strchr(p, '\''));) {
        *p = '"';
    }

    struct json *json = json_from_string(database);
    last_view_configure("m", "instance", "");
    FUZZ_CHECK(last_view_restore(json));
    json_destroy(json);
    registry_set_host_name("m");
    registry_refresh(&scope_of_all);
    far_init();
}

/* The part of the agent's main loop for other hosts, rdma_cm and gateways. */
void
fuzz_agent_run_far(void)
{
    far_run();
    cm_native_run();
    cm_run(gateways_run());
    handover_run();
    vm_paths_run(connect_count_bound);
}

/* Runs the part of the agent's main loop that serves guests. */
void
fuzz_agent_run_once(void)
{
    registry_run();
    events_run();
    session_reap();
    floods_run();
    connect_run();
    active_ports_prune();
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
    fuzz_guest_forget();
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
