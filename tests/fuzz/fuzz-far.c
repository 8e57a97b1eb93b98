/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The control connections between agents.  Three other hosts send any method
 * with any members, while guests connect, resolve, send and now and then lie,
 * time passes, and streams and the uplink come and go.
 *
 * No host may end a guest's session, reach a port of another VLAN, get a
 * channel in the name of a port that it does not hold, or end another host's
 * channels and bindings.  All that the agent sends must be well-formed, and it
 * must release everything at the end.
 *
 * Control connections are Unix sockets.  The fuzzer takes the place of the
 * database, of sysfs, and of the tunnel, which fuzz-tunnel.c covers. */

#include <config.h>

#include "fuzz/fuzz.h"

#include <errno.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include "agent/channel/far-channel-private.h"
#include "agent/channel/far-hca.h"
#include "agent/config/host-config.h"
#include "agent/config/ovs-view.h"
#include "agent/connect/wish.h"
#include "agent/far.h"
#include "agent/peer/far-json.h"
#include "agent/peer/peer-link.h"
#include "agent/peer/peer-listener.h"
#include "agent/peer/relay.h"
#include "agent/peer/tunnel.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/stream/guest-socket.h"
#include "agent/util/history.h"
#include "common/ovs-compat.h"
#include "fuzz/agent.h"
#include "fuzz/clock.h"
#include "jsonrpc.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/poll-loop.h"
#include "stream.h"
#include "svec.h"
#include "wire/chan-stream.h"
#include "wire/counters.h"
#include "wire/port-msg-cm.h"
#include "wire/port-msg-transport.h"
#include "wire/rate.h"

#define N_HOSTS 3
#define N_GUESTS 3
#define ISOLATED 2              /* The guest whose port is on another VLAN. */
#define N_CHANNELS 4
#define MAX_STEPS 64

/* Each guest has these QPs: two of type RC, then one of type UD. */
#define FIRST_QPN 0x100
#define N_QPS 3

/* The members of each method.  The input decides whether a "?member" is there,
 * and gives the value of a "#member".  make_members() has the other values. */
#define ENDS "switch from_port from_session from_gid to_session to_gid"
#define UPLINK "?path hca_gid hca_lid hca_mtu"
#define PAIR "channel qpn peer_qpn"
#define TRANSPORT \
    "channel #lane attempt ?carry gid #lid mtu qpn #bulk_qpn #psn"
#define FIRST_METHOD 5          /* The one that an input's 0 stands for. */
#define SENDER "switch port session gid"
#define CM "switch port gid endpoint peer_gid peer #service #tries size data"
static const struct method {
    const char *name;
    const char *members;
    bool is_reply;              /* Its members name the ends as the request
                                 * did. */
} methods[] = {
    { "transport-open", TRANSPORT, false },
    { "transport-opened", TRANSPORT, true },
    { "transport-end", "channel lane attempt #error", false },
    { "rules", "switch port peer_port gid peer_gid out in out_reason "
               "in_reason ?wanted ?tunnel ?nic ?heard ?passes", false },
    { "busy", "?reason", false },
    { "open", "channel #lane #generation relay " ENDS " " UPLINK " ?direct "
              "?upgrade", false },
    { "opened", "channel lane generation ticket relay " UPLINK " ?address "
                "tcp_port greeting proof", false },
    { "later", "channel lane reason ?generation ?relay", false },
    { "refused", "channel reason ?peer_gone", false },
    { "close", "channel reason ?peer_gone", false },
    { "broken", "channel #lane generation", false },
    { "want", ENDS, false },
    { "want-lane", "channel #lanes", false },
    { "wish", SENDER " qpn peer_qpn peer_gid qp_type #binding ?hca ?travels "
              "?channel ?transport", false },
    { "unwish", "switch port qpn", false },
    { "answer", "port qpn #answer guest_reason reason ?gone", true },
    { "bind", PAIR " #binding", false },
    { "bound", PAIR " #binding", false },
    { "await", PAIR, false },
    { "unbind", PAIR " reason", false },
    { "move", PAIR, false },
    { "moved", PAIR, false },
    { "marks", "channel count marks", false },
    { "hca-qp", PAIR " #state #hca_qpn #psn #error #to ?goal ?no_atomics",
      false },
    { "hca-key", "channel #op #rkey #hca_rkey #error", false },
    { "stale", "channel", false },
    { "resolve", SENDER " qpn peer_gid peer_qpn", false },
    { "resolved", "session qpn peer_gid peer_qpn ?target reason", true },
    { "unwanted", "from_session to_session reason", false },
    { "mcast", SENDER " mgid", false },
    { "unmcast", SENDER " mgid", false },
    { "members", "session mgid members", true },
    { "cm", CM " ?gone", false },
    { "cm-failed", CM " #error", true },
    { "hello", "version level host", false },
};

/* The database does not know "x". */
static struct host {
    const char *name;
    const char *port;           /* Its only port. */
    uint8_t gid[16];            /* Of that port. */
    struct jsonrpc *rpc;        /* Its control connection, or NULL. */
} hosts[N_HOSTS] = {
    { "a", "pa", { 0xfd, [15] = 0xa }, NULL },
    { "z", "pz", { 0xfd, [15] = 0xb }, NULL },
    { "x", "px", { 0xfd, [15] = 0xc }, NULL },
};

static struct guest {
    const struct port *port;    /* It is the port's only guest. */
    int sock;                   /* -1: it has no session. */
    uint32_t channel;           /* The last channel that it received. */
    bool has_lied;              /* So its later messages may be wrong too. */
} guests[N_GUESTS];

/* The channels that hosts name.  The agent's latest of path tcp and hca
 * replace the last two. */
static struct named_channel {
    uint8_t uuid[TICKET_ID_SIZE];
    uint32_t lane;              /* From the agent's last message about it. */
    uint32_t generation;        /* Likewise. */
    uint32_t attempt;           /* Likewise. */
} channels[N_CHANNELS];

/* The streams that the agent waits for, the oldest first. */
static struct tunnel {
    struct tunnel_purpose purpose;
    tunnel_func *done;
} *tunnels;
static size_t n_tunnels, allocated_tunnels;

/* One end of a connection, as messages name it. */
struct end {
    const char *port;
    const uint8_t *gid;
    uint8_t session[TICKET_ID_SIZE];
    uint8_t cm_id[PORT_CM_ID_SIZE];     /* Zeros: any listener. */
    uint32_t qpn;
};

/* What one step of the input is about. */
struct step {
    struct host *host;
    struct guest *guest;
    struct end near;            /* The guest's end. */
    struct end far;             /* The host's end. */
    size_t channel;             /* Index into 'channels'. */
};

static const uint8_t mgid[16] = { 0xff, 0x0e, [15] = 1 };
static const uint8_t secret[GUEST_SOCKET_SECRET_SIZE];
static const struct host_config own_host = {
    .name = "m", .direct_streams = SETTING_TRUE,
};
static char *control_name, *listener_name;
static int pidfd;

/* The agent's surroundings. */

__typeof__(relay_start) __wrap_relay_start;
__typeof__(tunnel_dial) __wrap_tunnel_dial;
__typeof__(tunnel_expect) __wrap_tunnel_expect;

int
__wrap_relay_start(int stream_fd, const struct port *port, int *guest_fd)
{
    *guest_fd = dup(stream_fd);
    return *guest_fd < 0 ? errno : 0;
}

void
__wrap_tunnel_dial(const char *ip, uint16_t port,
                   const uint8_t ticket[TUNNEL_TICKET_SIZE],
                   const struct tunnel_purpose *purpose, tunnel_func *done)
{
    if (n_tunnels == allocated_tunnels) {
        tunnels = x2nrealloc(tunnels, &allocated_tunnels, sizeof *tunnels);
    }
    tunnels[n_tunnels++] = (struct tunnel) { *purpose, done };
}

void
__wrap_tunnel_expect(const struct tunnel_purpose *purpose, tunnel_func *done,
                     uint8_t ticket[TUNNEL_TICKET_SIZE])
{
    memset(ticket, 0, TUNNEL_TICKET_SIZE);
    __wrap_tunnel_dial(NULL, 0, ticket, purpose, done);
}

/* Completes the oldest stream, or fails it with 'error'. */
static void
finish_tunnel(int error)
{
    int fds[2] = { -1, -1 };

    if (n_tunnels) {
        struct tunnel t = tunnels[0];

        memmove(tunnels, &tunnels[1], --n_tunnels * sizeof *tunnels);
        FUZZ_CHECK(error || (!socketpair(AF_UNIX, SOCK_STREAM, 0, fds)
                             && !close(fds[1])));
        t.done(&t.purpose, fds[0], error);
    }
}

int
LLVMFuzzerInitialize(int *argc, char ***argv)
{
    static const char *const ports[N_GUESTS] = { "p1", "p2", "p3" };
    struct shash configs = SHASH_INITIALIZER(&configs);
    const char *dir = fuzz_agent_init();

    control_name = xasprintf("unix:%s/control", dir);
    listener_name = xasprintf("p%s", control_name);
    pidfd = syscall(SYS_pidfd_open, getpid(), 0);

    for (size_t i = 0; i < N_GUESTS; i++) {
        struct port_config *config = fuzz_agent_add_port(&configs, ports[i]);

        if (i != 1) {
            smap_add(&config->options, "trust", "host");
        }
        smap_add(&config->options, "hca", i == 1 ? "off" : "trusted");
        config->vlan = i == ISOLATED;
    }
    fuzz_agent_set_ports(&configs);

    for (size_t i = 0; i < N_GUESTS; i++) {
        guests[i] = (struct guest) { registry_lookup(ports[i]), -1, 0 };
        FUZZ_CHECK(guests[i].port->path.up && !guests[i].port->path.hold);
    }
    return 0;
}

static void
run_agent(void)
{
    for (int i = 0; i < 2; i++) {
        fuzz_agent_run_far();
        fuzz_agent_run_once();

        far_wait();             /* Writes the batches. */
        poll_immediate_wake();
        poll_block();
    }
}

/* Guests. */

/* Returns the agent's session of 'g', which must have one. */
static struct session *
get_session(const struct guest *g)
{
    FUZZ_CHECK(g->port->n_sessions == 1);
    return CONTAINER_OF(ovs_list_front(&g->port->sessions), struct session,
                        node);
}

/* Has 'G' send a 'struct port_msg_NAME' of 'TYPE' with the given members. */
#define GUEST_SEND(G, NAME, TYPE, XID, ...)                             \
    do {                                                                \
        struct port_msg_##NAME msg = { __VA_ARGS__ };                   \
        guest_send(G, &msg.hdr, TYPE, sizeof msg, XID);                 \
    } while (0)

static void
guest_send(const struct guest *g, struct port_msg_hdr *hdr,
           enum port_msg_type type, size_t size, uint32_t xid)
{
    uint16_t flags = hdr->flags;

    port_msg_init(hdr, type, size, xid);
    hdr->flags = flags;
    fuzz_guest_send(g->sock, hdr, size, pidfd, type == PORT_MSG_HELLO);
}

/* Gives 'g' a session, with QPs in RTS and a listener for service 1. */
static void
guest_open(struct guest *g)
{
    struct fuzz_packet reply;

    g->sock = fuzz_guest_connect(g->port->name);
    g->channel = 0;
    g->has_lied = false;
    GUEST_SEND(g, hello, PORT_MSG_HELLO, 1,
               .hdr.flags = PORT_HELLO_HCA | PORT_HELLO_SOCKETS
                            | (g == &guests[1]) * PORT_HELLO_VM,
               .magic = PORT_MSG_MAGIC, .version_min = PORT_MSG_VERSION_OLDEST,
               .version_max = PORT_MSG_VERSION_OLDEST);
    GUEST_SEND(g, lease, PORT_MSG_LEASE, 2, .kind = PORT_LEASE_QP,
               .first = FIRST_QPN, .count = N_QPS);
    GUEST_SEND(g, cm_listen, PORT_MSG_CM_LISTEN, 3, .own = { 1 },
               .service = 1, .on = PORT_CM_LISTENING);
    run_agent();
    FUZZ_CHECK(fuzz_guest_receive(g->sock, &reply) && reply.fd >= 0);

    for (uint32_t i = 0; i < N_QPS; i++) {
        uint32_t word = counters_qp_word(FIRST_QPN + i, 3,
                                         i < 2 ? PORT_QP_RC : PORT_QP_UD);

        FUZZ_CHECK(pwrite(reply.fd, &word, sizeof word, counters_size(i)) > 0);
    }
    close(reply.fd);
}

static void
guest_close(struct guest *g)
{
    if (g->sock >= 0) {
        close(g->sock);
        g->sock = -1;
    }
}

/* Has the guest of 's' send a valid message. */
static void
guest_act(const struct step *s, struct fuzz_input *in)
{
    const struct guest *g = s->guest;
    uint8_t op = fuzz_u8(in), n = op / 8;
    union {
        struct port_msg_connect connect;
        struct port_msg_resolve resolve;
        struct port_msg_attach attach;
        struct port_msg_cm cm;
    } u;

    memset(&u, 0, sizeof u);
    switch (op % 8) {
    case 0: case 1:
        u.connect = (struct port_msg_connect) {
            .hdr.flags = n & 1 ? PORT_CONNECT_TRAVELS
                         : n & 8 ? PORT_CONNECT_KERNEL : 0,
            .qpn = s->near.qpn, .peer_qpn = s->far.qpn, .qp_type = PORT_QP_RC,
            .binding = n / 4 % 2, .channel = n & 2 ? g->channel : 0,
        };
        memcpy(u.connect.peer_gid, s->far.gid, 16);
        guest_send(g, &u.connect.hdr, PORT_MSG_CONNECT, sizeof u.connect, 0);
        break;
    case 2:
        GUEST_SEND(g, disconnect, PORT_MSG_DISCONNECT, 0, .qpn = s->near.qpn,
                   .hdr.flags = n & 1 ? PORT_DISCONNECT_TRAVELS : 0);
        break;
    case 3:
        u.resolve.qpn = s->near.qpn;
        u.resolve.peer_qpn = s->far.qpn;
        memcpy(u.resolve.peer_gid, n & 1 ? mgid : s->far.gid, 16);
        guest_send(g, &u.resolve.hdr, PORT_MSG_RESOLVE, sizeof u.resolve, 0);
        break;
    case 4:
        u.attach.qpn = s->near.qpn;
        memcpy(u.attach.mgid, mgid, 16);
        guest_send(g, &u.attach.hdr, n & 1 ? PORT_MSG_DETACH : PORT_MSG_ATTACH,
                   sizeof u.attach, 1);
        break;
    case 5:
        u.cm.own[0] = u.cm.service = 1;
        memcpy(u.cm.own_gid, s->near.gid, 16);
        memcpy(u.cm.peer_gid, s->far.gid, 16);
        memcpy(u.cm.peer, s->far.cm_id, sizeof u.cm.peer);
        guest_send(g, &u.cm.hdr, PORT_MSG_CM, sizeof u.cm, 0);
        break;
    case 6:
        GUEST_SEND(g, broken, PORT_MSG_BROKEN, 0, .channel = g->channel,
                   .lane = n % PORT_CHANNEL_MAX_LANES, .error = ECONNRESET,
                   .generation = channels[s->channel].generation);
        break;
    default:
        GUEST_SEND(g, want_lane, PORT_MSG_WANT_LANE, 0, .channel = g->channel,
                   .n_lanes = 1 + n % PORT_CHANNEL_MAX_LANES);
        break;
    }
}

/* The peer's PSN chooses how an attempt ends. */
static void
guest_answer_transport(struct guest *g, const struct port_msg_transport *told)
{
    struct port_msg_transport msg = *told;

    FUZZ_CHECK(g->port->options.hca_trusted
               || told->op == PORT_TRANSPORT_CLOSE);
    if (told->op == PORT_TRANSPORT_OPEN) {
        msg.op = PORT_TRANSPORT_MADE;
        guest_send(g, &msg.hdr, PORT_MSG_TRANSPORT, sizeof msg, 0);
    }
    if (told->end.psn) {
        msg.op = PORT_TRANSPORT_MADE + told->end.psn % 4;
        msg.error = msg.op == PORT_TRANSPORT_ENDED
                    ? PORT_TRANSPORT_UNREACHABLE : 0;
        guest_send(g, &msg.hdr, PORT_MSG_TRANSPORT, sizeof msg, 0);
    }
}

static void
guest_receive(struct guest *g)
{
    struct fuzz_packet packet;

    while (fuzz_guest_receive(g->sock, &packet)) {
        const struct port_msg_cm *cm = (const void *) &packet.hdr;
        uint16_t type = packet.hdr.type;

        if (type == PORT_MSG_CHANNEL || type == PORT_MSG_HCA_CHANNEL) {
            memcpy(&g->channel, &packet.bytes[sizeof packet.hdr],
                   sizeof g->channel);
        } else if (type == PORT_MSG_SOCKET) {
            const struct port_msg_socket *asked = (const void *) &packet.hdr;

            FUZZ_CHECK(asked->op != PORT_SOCKET_CONNECT
                       || (asked->first_port >= IPPORT_RESERVED
                           && !memcmp(asked->addresses, hosts[1].gid, 16)));
            GUEST_SEND(g, socket, PORT_MSG_SOCKET, 0, .serial = asked->serial,
                       .error = ENETUNREACH);
        } else if (type == PORT_MSG_TRANSPORT) {
            guest_answer_transport(g, (const void *) &packet.hdr);
        } else if (type == PORT_MSG_CM && !cm->error) {
            FUZZ_CHECK(g != &guests[ISOLATED] && cm->size <= sizeof cm->data);
        }
        if (packet.fd >= 0) {
            close(packet.fd);
        }
    }
    if (g->has_lied) {
        run_agent();
    }
    if (g->has_lied && !g->port->n_sessions) {
        guest_close(g);
    } else {
        FUZZ_CHECK(!get_session(g)->dead);
    }
}

/* Hosts. */

static void
host_close(struct host *h)
{
    jsonrpc_close(h->rpc);
    h->rpc = NULL;
}

/* Returns the value that an honest host gives each member in step 's'. */
static struct json *
make_members(const struct step *s, bool is_reply)
{
    const struct end *from = is_reply ? &s->near : &s->far;
    const struct end *to = is_reply ? &s->far : &s->near;
    const struct named_channel *c = &channels[s->channel];
    struct json *json = json_from_string(
        "{\"switch\":\"dvs0\",\"path\":\"hca\",\"hca_gid\":\"fe80::1\","
        "\"hca_lid\":1,\"hca_mtu\":1024,\"qp_type\":2,\"reason\":\"why\","
        "\"guest_reason\":\"why\",\"size\":1,\"data\":\"01\",\"count\":1,"
        "\"marks\":\"000001000000010000000001\",\"hca\":true,\"gone\":true,"
        "\"transport\":true,\"carry\":true,\"mtu\":1024,\"relay\":0,"
        "\"upgrade\":true,\"out\":0,\"in\":4,"
        "\"out_reason\":\"\",\"in_reason\":\"why\",\"wanted\":true,"
        "\"heard\":true,\"passes\":true,\"nic\":{\"vlan\":1},"
        "\"tunnel\":{\"src\":\"020000000001\",\"dst\":\"020000000002\","
        "\"vlan\":0,\"key\":\"0000000000000001\",\"class\":1,\"type\":1,"
        "\"option\":1},"
        "\"peer_gone\":true,\"travels\":true,\"no_atomics\":true}");
    struct json *member = json_object_create();

    json_object_put_string(json, "host", s->host->name);
    far_put_number(json, "version", PEERS_VERSION);
    far_put_number(json, "level", 1);
    far_put_bytes(json, "channel", c->uuid, sizeof c->uuid);
    far_put_bytes(json, "goal", channels[s->channel ^ 1].uuid, sizeof c->uuid);
    far_put_bytes(json, "ticket", c->uuid, TUNNEL_TICKET_SIZE);
    far_put_number(json, "lane", c->lane);
    far_put_number(json, "generation", c->generation);
    far_put_number(json, "attempt", c->attempt);
    far_put_gid(json, "mgid", mgid);
    far_put_number(json, "direct", CHAN_STREAM_VERSION);
    far_put_gid(json, "address", from->gid);
    far_put_number(json, "tcp_port", IPPORT_RESERVED);
    far_put_bytes(json, "greeting", secret, sizeof secret);
    far_put_bytes(json, "proof", secret, sizeof secret);

    json_object_put_string(json, "port", from->port);
    json_object_put_string(json, "from_port", from->port);
    far_put_gid(json, "gid", from->gid);
    far_put_gid(json, "from_gid", from->gid);
    far_put_bytes(json, "session", from->session, TICKET_ID_SIZE);
    far_put_bytes(json, "from_session", from->session, TICKET_ID_SIZE);
    far_put_bytes(json, "endpoint", from->cm_id, PORT_CM_ID_SIZE);
    far_put_number(json, "qpn", from->qpn);

    json_object_put_string(json, "peer_port", to->port);
    far_put_gid(json, "peer_gid", to->gid);
    far_put_gid(json, "to_gid", to->gid);
    far_put_bytes(json, "target", to->session, TICKET_ID_SIZE);
    far_put_bytes(json, "to_session", to->session, TICKET_ID_SIZE);
    far_put_bytes(json, "peer", to->cm_id, PORT_CM_ID_SIZE);
    far_put_number(json, "peer_qpn", to->qpn);

    json_object_put_string(member, "port", to->port);
    far_put_gid(member, "gid", to->gid);
    far_put_bytes(member, "session", to->session, TICKET_ID_SIZE);
    json_object_put(json, "members", json_array_create_1(member));
    return json;
}

/* Returns a wrong value for a member whose right one is 'right'. */
static struct json *
make_wrong(const struct json *right, struct fuzz_input *in)
{
    static const char *const units[] = { "0", "f", "%s\n", "\xe2\x82\xac" };
    uint8_t how = fuzz_u8(in);
    struct ds text = DS_EMPTY_INITIALIZER;

    switch (how % 8) {
    case 0:
        return json_null_create();
    case 1:
        return json_integer_create(fuzz_u8(in) - 1);
    case 2:
        return json_integer_create(fuzz_u32(in) + (how / 8 % 2LL));
    case 3:
        return json_array_create_2(json_clone(right), json_clone(right));
    case 4:
        return json_string_create(hosts[how / 8 % N_HOSTS].port);
    case 5:
        return json_string_create(how & 8 ? "fd00::a" : "fd00::b");
    case 6:
        return json_string_create(how & 8 ? PORT_REASON_NO_ROOM
                                  : PORT_REASON_PEER_FULL);
    default:
        ds_put_char_multiple(&text, 'a', how / 32);
        for (uint32_t n = fuzz_u32(in) % 4096; n > 0; n--) {
            ds_put_cstr(&text, units[how / 8 % ARRAY_SIZE(units)]);
        }
        ds_cstr(&text);
        return json_string_create_nocopy(ds_steal_cstr(&text));
    }
}

/* Messages about the second channel come in batches, with other elements. */
static struct jsonrpc_msg *
wrap_message(const struct step *s, const char *method, struct json *params,
             struct fuzz_input *in)
{
    if (s->channel != 1 || !strcmp(method, "hello")) {
        return jsonrpc_create_notify(method, json_array_create_1(params));
    }

    struct json *batch = json_array_create_2(json_string_create(method),
                                             params);
    for (int n = fuzz_u8(in) / 64; n > 0; n--) {
        json_array_add(batch, make_wrong(params, in));
    }
    return jsonrpc_create_notify("batch", batch);
}

/* Has the host of 's' send 'm', with up to three wrong members. */
static void
host_send(const struct step *s, const struct method *m, struct fuzz_input *in)
{
    struct json *all = make_members(s, m->is_reply);
    struct json *params = json_object_create();
    struct svec names = SVEC_EMPTY_INITIALIZER;
    uint8_t options = fuzz_u8(in);
    int n_wrong = options / 64;

    svec_parse_words(&names, m->members);
    for (size_t i = 0; i < names.n; i++) {
        const char *name = names.names[i];
        bool is_optional = *name == '?';

        if (*name == '#') {
            far_put_number(params, name + 1, fuzz_u8(in));
        } else if (!is_optional || options & 1) {
            name += is_optional;
            json_object_put(params, name, json_clone(
                shash_find_data(json_object(all), name)));
        }
        options >>= is_optional;
    }
    while (n_wrong--) {
        const char *name = names.names[fuzz_u8(in) % names.n];

        name += strspn(name, "?#");
        const struct json *right = shash_find_data(json_object(params), name);
        json_object_put(params, name, make_wrong(right ? right : all, in));
    }
    jsonrpc_send(s->host->rpc, wrap_message(s, m->name, params, in));
    svec_destroy(&names);
    json_destroy(all);
}

/* Connects the host of 's' anew.  'in' may make its hello wrong. */
static void
host_open(const struct step *s, struct fuzz_input *in)
{
    struct stream *stream;

    host_close(s->host);
    FUZZ_CHECK(!stream_open(control_name, &stream, 0));
    s->host->rpc = jsonrpc_open(stream);
    host_send(s, &methods[ARRAY_SIZE(methods) - 1], in);
    run_agent();
}

/* Notes what the agent's message 'method' says about a channel. */
static void
note_channel(const char *method, const struct json *params)
{
    uint8_t uuid[TICKET_ID_SIZE];

    if (!far_get_bytes(params, "channel", uuid, sizeof uuid)) {
        return;
    } else if (!strcmp(method, "open")) {
        size_t i = N_CHANNELS - (far_get_string(params, "path") ? 1 : 2);

        memcpy(channels[i].uuid, uuid, sizeof uuid);
    }
    for (size_t i = 0; i < N_CHANNELS; i++) {
        struct named_channel *c = &channels[i];

        if (!memcmp(c->uuid, uuid, sizeof uuid)) {
            far_get_number(params, "lane", UINT32_MAX, &c->lane);
            far_get_number(params, "generation", UINT32_MAX, &c->generation);
            far_get_number(params, "attempt", UINT32_MAX, &c->attempt);
        }
    }
}

/* The agent's method must be one that the fuzzer sends too. */
static void
take_message(const char *method, const struct json *params)
{
    for (size_t i = 0; strcmp(methods[i].name, method) != 0;) {
        i++;
        FUZZ_CHECK(i < ARRAY_SIZE(methods));
    }
    FUZZ_CHECK(params && params->type == JSON_OBJECT);
    note_channel(method, params);
}

/* Takes the agent's messages, which must be valid JSON. */
static void
host_receive(struct host *h)
{
    struct jsonrpc_msg *msg;
    int error;

    while (!(error = jsonrpc_recv(h->rpc, &msg))) {
        bool is_probe = msg->type != JSONRPC_NOTIFY;

        if (!is_probe && !strcmp(msg->method, "batch")) {
            for (size_t i = 0; i < json_array_size(msg->params); i += 2) {
                take_message(json_string(json_array_at(msg->params, i)),
                             json_array_at(msg->params, i + 1));
            }
        } else if (!is_probe) {
            take_message(msg->method, peer_link_params(msg));
        }
        jsonrpc_msg_destroy(msg);
    }
    FUZZ_CHECK(error != EPROTO);
    if (error != EAGAIN) {
        host_close(h);
    }
}

/* Checks that the switch allows each channel.  Returns the number of channels
 * and bindings to hosts other than 'except'. */
static size_t
check_channels(const struct host *except)
{
    const struct channel *c;
    size_t n = 0;

    HMAP_FOR_EACH (c, id_node, channel_get_all()) {
        if (c->far) {
            const struct host *h = &hosts[!strcmp(c->far->host, "z")];
            const struct port *port = far_own_session(c)->port;

            FUZZ_CHECK(!strcmp(c->far->host, h->name));
            FUZZ_CHECK(!strcmp(c->far->port, h->port));
            FUZZ_CHECK(!memcmp(c->ends[!far_own_side(c)].gid, h->gid, 16));
            FUZZ_CHECK(port != guests[ISOLATED].port);
            FUZZ_CHECK(port->n_channels <= port->options.max_channels);
            FUZZ_CHECK(!c->hca || port->options.hca_trusted);

            /* The next recheck ends such a channel, whoever causes that. */
            bool is_given_up = c->hca
                               && (c->hca->stale || far_hca_get_problem(c));
            n += h == except ? 0 : !is_given_up + ovs_list_size(&c->wishes);
        }
    }
    return n;
}

/* Steps. */

/* Reads what the next step is about, and opens its guest's session. */
static void
step_init(struct step *s, struct fuzz_input *in)
{
    uint8_t who = fuzz_u8(in), what = fuzz_u8(in);
    struct host *h = &hosts[who % 4 % N_HOSTS];
    struct guest *g = &guests[who / 4 % 4 % N_GUESTS];

    *s = (struct step) {
        .host = h, .guest = g, .channel = who / 16 % N_CHANNELS,
        .near = { .port = g->port->name, .gid = g->port->id.gids[0],
                  .cm_id = { !(what & 16) },
                  .qpn = FIRST_QPN + what % 4 % N_QPS },
        .far = { .port = h->port, .gid = h->gid,
                 .session = { 1 + what / 8 % 2 }, .cm_id = { !(what & 32) },
                 .qpn = FIRST_QPN + what / 4 % 2 },
    };
    if (g->sock < 0) {
        guest_open(g);
    }
    memcpy(s->near.session, get_session(g)->ticket_id, TICKET_ID_SIZE);
}

static void
run_step(struct fuzz_input *in)
{
    size_t op = (fuzz_u8(in) + FIRST_METHOD) % (ARRAY_SIZE(methods) + 14);
    struct step s;

    step_init(&s, in);
    if (op < ARRAY_SIZE(methods)) {
        if (!s.host->rpc) {
            host_open(&s, &(struct fuzz_input) { .left = 0 });
        }

        run_agent();            /* Guests' answers to the last step. */

        size_t n_others = check_channels(s.host);
        host_send(&s, &methods[op], in);
        run_agent();
        FUZZ_CHECK(check_channels(s.host) >= n_others);
        return;
    }
    switch (op - ARRAY_SIZE(methods)) {
    case 0:
        host_open(&s, in);
        break;
    case 1:
        host_close(s.host);
        break;
    case 2:
        guest_close(s.guest);
        break;
    case 3:
        fuzz_now_ms += 25 << fuzz_u8(in) % 13;
        break;
    case 4:
        fuzz_agent_set_uplink(!fuzz_agent_has_uplink());
        break;
    case 5:
        finish_tunnel(ETIMEDOUT);
        break;
    case 6: case 7:
        finish_tunnel(0);
        break;
    case 13:
        fuzz_guest_say(s.guest->sock, in);
        s.guest->has_lied = true;
        break;
    default:
        guest_act(&s, in);
        break;
    }
    run_agent();
    check_channels(NULL);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_input in = { data, size };

    fuzz_now_ms += REGISTRY_RESUME_MS;
    far_configure(&own_host);
    peer_listener_configure(listener_name);
    fuzz_agent_set_uplink(true);
    for (size_t i = 0; i < N_CHANNELS; i++) {
        channels[i] = (struct named_channel) { .uuid = { 1 + i } };
    }

    uint64_t fds = fuzz_open_fds();
    for (int n = 0; in.left && n < MAX_STEPS; n++) {
        run_step(&in);
        for (size_t i = 0; i < N_HOSTS; i++) {
            if (hosts[i].rpc) {
                host_receive(&hosts[i]);
            }
        }
        for (size_t i = 0; i < N_GUESTS; i++) {
            if (guests[i].sock >= 0) {
                guest_receive(&guests[i]);
            }
        }
    }

    for (size_t i = 0; i < N_GUESTS; i++) {
        guest_close(&guests[i]);
    }
    run_agent();
    while (n_tunnels) {
        finish_tunnel(0);
    }
    for (size_t i = 0; i < N_HOSTS; i++) {
        host_close(&hosts[i]);
    }
    far_destroy();
    history_clear();
    fuzz_agent_check_clean(fds);
    return 0;
}
