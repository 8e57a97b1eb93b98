/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* A model of three hosts and one port that follows its VM.
 *
 * ownership.c, claims.c and mobility.c make all decisions.  This file plays
 * what they call, and the database.  A seed chooses the order in which VMs
 * claim the port, start, stop and are saved, agents crash, machines reboot,
 * witnesses report, rows arrive and transactions commit.  "test-ownership
 * SEED" prints the hosts after each step of one run.
 *
 * A host that was reported dead counts as live again when it has seen its own
 * next heartbeat.  Until then its guests may use a port that was taken. */

#include <config.h>

#include "agent/cluster/ownership.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <CUnit/Basic.h>

#include "agent/cluster/claims.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/last-policy.h"
#include "agent/cluster/logical-ports.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/port/registry.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "agent/util/scope.h"
#include "ovsdb/pvrdma-idl.h"
#include "smap.h"
#include "support/cunit-run.h"
#include "util.h"

#define N_HOSTS 3
#define N_SEEDS 1000
#define N_STEPS 300
#define N_SETTLING 20           /* Rounds, a second apart. */
#define MAX_VERSIONS (N_STEPS + (N_SETTLING + 1) * N_HOSTS + 1)
#define MAX_LAG 4               /* Of the server that a new agent finds. */

/* One host's rows. */
struct rows {
    char options[128];          /* Of its binding: "KEY=VALUE ...". */
    int64_t alive_at;
    bool reported;              /* Dead, with this 'alive_at'. */
};

struct txn {
    bool is_open;
    int base;                   /* The version that it was made from. */
    struct rows rows;           /* What the host's rows are to be. */
    bool verifies_options[N_HOSTS];
    bool verifies_alive_at[N_HOSTS];
};

struct host {
    char name[4];
    bool has_agent;
    bool has_booted;            /* Since its last agent. */
    bool was_dead;              /* See the top of the file. */
    int64_t dead_at;            /* 'alive_at' when 'was_dead' was set. */
    int view;                   /* The version that its agent has. */
    struct txn txn;
    struct turn memory;         /* The port's file in the run directory. */
    struct port port;
    struct session session;     /* Of its pvrdma-vm, which always runs. */
    struct vm_session vm;
};

static struct rows versions[MAX_VERSIONS][N_HOSTS];
static int latest;              /* In 'versions'. */
static struct host hosts[N_HOSTS];
static long long int now;
static uint64_t random_state;

/* The host whose agent runs, and its replica of the database. */
static struct host *current;
static struct pvrec_port_binding bindings[N_HOSTS];
static struct pvrec_host_private heartbeats[N_HOSTS];

static struct logical_port logical_port = { .requested_host = hosts[0].name };

/* Faults of the database, which the model must notice. */
static bool ignores_options, ignores_alive_at;

/* What the seeds have reached. */
static unsigned int n_taken_from_dead, n_handed_over, n_conflicts;
static unsigned int n_lowered;  /* Stored turns. */
static unsigned int n_taken_early;
static unsigned int n_images_lost;      /* To a VM that had yet to boot. */

/* What the agent's code calls. */

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*): the linker's name. */
long long int __wrap_time_msec(void);

long long int
__wrap_time_msec(void)
{
    return now;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */

const struct pvrec_port_binding *
pvrec_port_binding_first(const struct ovsdb_idl *idl OVS_UNUSED)
{
    return bindings;
}

const struct pvrec_port_binding *
pvrec_port_binding_next(const struct pvrec_port_binding *row)
{
    return row + 1 < bindings + N_HOSTS ? row + 1 : NULL;
}

void
pvrec_port_binding_verify_options(const struct pvrec_port_binding *row)
{
    current->txn.verifies_options[row - bindings] = !ignores_options;
}

const struct pvrec_host_private *
pvrec_host_private_first(const struct ovsdb_idl *idl OVS_UNUSED)
{
    return heartbeats;
}

const struct pvrec_host_private *
pvrec_host_private_next(const struct pvrec_host_private *row)
{
    return row + 1 < heartbeats + N_HOSTS ? row + 1 : NULL;
}

void
pvrec_host_private_verify_alive_at(const struct pvrec_host_private *row)
{
    current->txn.verifies_alive_at[row - heartbeats] = !ignores_alive_at;
}

void
port_remember(struct port *port)
{
    current->memory.number = port->mobility.turn.number;
    current->memory.image = port->mobility.turn.image;
}

const struct logical_port *
logical_port_lookup(const char *bridge OVS_UNUSED, const char *port OVS_UNUSED)
{
    return &logical_port;
}

bool
logical_port_follows_vm(const struct logical_port *lp OVS_UNUSED)
{
    return true;
}

bool
cluster_is_complete(void)
{
    return true;
}

bool
cluster_is_connected(void)
{
    return true;
}

void
cluster_port_changed(const char *name OVS_UNUSED)
{
}

bool
last_policy_is_stale(void)
{
    return false;
}

bool
registry_is_resuming(void)
{
    return false;
}

void
registry_refresh_port_soon(const char *name OVS_UNUSED)
{
}

void
remote_ports_get_hosts(const char *bridge OVS_UNUSED, uint16_t vlan OVS_UNUSED,
                       struct sset *names OVS_UNUSED)
{
    OVS_NOT_REACHED();
}

struct remote_host *
remote_host_lookup(const char *name OVS_UNUSED)
{
    OVS_NOT_REACHED();
}

uint16_t
roce_port_get_arriving_mtu(const struct port *port OVS_UNUSED)
{
    OVS_NOT_REACHED();
}

bool
vm_session_leaves(const struct session *s OVS_UNUSED)
{
    return false;
}

bool
vm_session_is_awaited(const struct port *port)
{
    return now < port->vm_due;
}

void
staleness_note_taken(struct port *port OVS_UNUSED, uint64_t turn OVS_UNUSED)
{
    n_taken_early++;
}

void
history_add(const char *format OVS_UNUSED, ...)
{
}

/* The agents and the database. */

static int
pick(int n)
{
    random_state = random_state * UINT64_C(6364136223846793005) + 1;
    return (int) ((random_state >> 33) % n);
}

static void
parse_options(const char *text, struct smap *options)
{
    char key[16], value[24];
    int n = 0;

    smap_clear(options);
    while (ovs_scan_len(text, &n, " %15[^=]=%23s", key, value)) {
        smap_add(options, key, value);
    }
}

static unsigned long long int
get_turn(const struct rows *rows)
{
    const char *turn = strstr(rows->options, " turn=");

    return turn ? strtoull(turn + strlen(" turn="), NULL, 10) : 0;
}

/* Runs one round of the agent of 'h' on the version that it has. */
static void
run_agent(struct host *h)
{
    const struct pvrec_port_binding *pointers[N_HOSTS];
    const struct rows *rows = versions[h->view];
    struct claim claims[N_HOSTS];

    current = h;
    for (int i = 0; i < N_HOSTS; i++) {
        parse_options(rows[i].options, &bindings[i].options);
        pointers[i] = &bindings[i];
        claims[i] = (struct claim) {
            .host = hosts[i].name,
            .dead = rows[i].reported && &hosts[i] != h,
        };
    }
    ownership_forget(&scope_of_all);
    ownership_read(pointers, claims, N_HOSTS, logical_port.requested_host,
                   h->name);
    mobility_update(&h->port, h->name);
    h->was_dead = h->was_dead && rows[h - hosts].alive_at <= h->dead_at;
}

static bool
is_up(const struct host *h)
{
    return !h->port.mobility.reason;
}

static struct rows *
add_version(void)
{
    ovs_assert(latest + 1 < MAX_VERSIONS);
    memcpy(versions[latest + 1], versions[latest], sizeof versions[0]);
    return versions[++latest];
}

static void
begin_txn(struct host *h)
{
    struct smap options = SMAP_INITIALIZER(&options);
    struct txn *txn = &h->txn;

    run_agent(h);
    *txn = (struct txn) { .is_open = true, .base = h->view,
                          .rows.alive_at = ++now };

    struct turn turn = h->port.mobility.turn;
    ownership_write(NULL, &bindings[h - hosts], &turn, &options);

    const struct turn *held = &ownership_lookup("dvs0", "vm1")->latest;
    n_images_lost += h->vm.presence != PORT_VM_RUNS
                     && turn.number > MAX(held->number, CLAIMS_FIRST_TURN)
                     && !turn_is_over(&turn) && turn_is_over(held)
                     && held->image && turn_is_over(&h->port.mobility.turn);

    const struct smap_node **nodes = smap_sort(&options);
    for (size_t i = 0; i < smap_count(&options); i++) {
        size_t n = strlen(txn->rows.options);

        snprintf(txn->rows.options + n, sizeof txn->rows.options - n, " %s=%s",
                 nodes[i]->key, nodes[i]->value);
    }
    free((void *) nodes);
    smap_destroy(&options);
}

/* The server executes the transaction of 'h'.  The IDL sends only the columns
 * that the transaction changes. */
static void
commit_txn(struct host *h)
{
    const struct rows *base = versions[h->txn.base];
    const struct txn *txn = &h->txn;
    bool takes = true;
    bool from_dead = false;

    h->txn.is_open = false;
    for (int i = 0; i < N_HOSTS; i++) {
        const struct rows *stored = &versions[latest][i];

        if ((txn->verifies_options[i]
             && strcmp(stored->options, base[i].options) != 0)
            || (txn->verifies_alive_at[i]
                && stored->alive_at != base[i].alive_at)) {
            n_conflicts++;
            return;
        }
        takes &= txn->verifies_options[i];
        from_dead |= txn->verifies_alive_at[i];
    }
    n_taken_from_dead += from_dead;
    n_handed_over += takes && !from_dead && h != hosts;

    struct rows *own = &add_version()[h - hosts];
    if (strcmp(txn->rows.options, base[h - hosts].options) != 0) {
        n_lowered += get_turn(&txn->rows) < get_turn(own);
        memcpy(own->options, txn->rows.options, sizeof own->options);
    }
    own->alive_at = txn->rows.alive_at;
    own->reported = false;
}

/* Events. */

static void
receive_rows(struct host *h, int version)
{
    h->view = version;
    run_agent(h);
}

/* The reply follows the rows, but both may be late.  Until the reply the agent
 * begins no other transaction. */
static void
advance_txn(struct host *h, int *reply_at)
{
    if (h->txn.is_open) {
        commit_txn(h);
        *reply_at = latest;
    } else if (h->view >= *reply_at) {
        begin_txn(h);
    }
}

static void
set_presence(struct host *h, enum port_vm_presence presence)
{
    h->vm.presence = presence;
    h->port.mobility.claimed_until = 0;
    if (h->has_agent) {
        run_agent(h);
        if (presence == PORT_VM_RUNS) {
            mobility_note_running(&h->port);
            run_agent(h);
        }
    }
}

static void
save_vm(struct host *h, uint64_t image)
{
    run_agent(h);
    if (!mobility_prepare_save(&h->port, image, NULL)) {
        h->port.vm_due = now + 5000;
        mobility_note_saved(&h->port);
        set_presence(h, PORT_VM_ABSENT);
    }
}

/* Guests go on without the agent, so the port stays as it is. */
static void
crash_agent(struct host *h)
{
    if (h->txn.is_open && pick(2)) {
        commit_txn(h);
    }
    h->txn.is_open = h->has_agent = false;
}

static void
note_dead(struct host *h)
{
    h->was_dead = true;
    h->dead_at = versions[latest][h - hosts].alive_at;
}

/* The new agent keeps all ports down until a write has been answered; see
 * agent/cluster/host-claim.h. */
static void
crash_machine(struct host *h)
{
    crash_agent(h);
    note_dead(h);
    h->has_booted = true;
    h->vm.presence = PORT_VM_ABSENT;
    h->memory = (struct turn) { .number = 0 };
}

static void
report_dead(struct host *h)
{
    note_dead(h);
    add_version()[h - hosts].reported = true;
}

static void
start_agent(struct host *h)
{
    int lag = h->has_booted ? 0 : pick(MAX_LAG + 1);

    mobility_uninit(&h->port.mobility);
    h->port.mobility = (struct mobility) { .turn = h->memory };
    h->port.vm_due = 0;
    h->has_agent = true;
    h->has_booted = false;
    receive_rows(h, MAX(latest - lag, 0));
}

static void
step(int reply_at[N_HOSTS])
{
    int i = pick(N_HOSTS);
    struct host *h = &hosts[i];
    int event = pick(100);

    now += pick(4) ? 0 : pick(3000);
    if (event < 10) {
        set_presence(h, pick(2) ? PORT_VM_RUNS : PORT_VM_ABSENT);
    } else if (!h->has_agent) {
        if (event < 35) {
            reply_at[i] = 0;
            start_agent(h);
        } else if (event < 50) {
            report_dead(h);
        }
    } else if (event < 14) {
        h->port.mobility.claimed_until = now + 5000;
    } else if (event < 40) {
        receive_rows(h, h->view + pick(latest - h->view + 1));
    } else if (event < 80) {
        advance_txn(h, &reply_at[i]);
    } else if (event < 92) {
        if (h->vm.presence == PORT_VM_RUNS) {
            save_vm(h, 1 + i);
        }
    } else if (event < 98) {
        crash_agent(h);
    } else {
        crash_machine(h);
    }
}

/* Runs. */

static void
begin_run(uint64_t seed)
{
    random_state = seed;
    now = 1;
    latest = 0;
    for (int i = 0; i < N_HOSTS; i++) {
        struct host *h = &hosts[i];

        mobility_uninit(&h->port.mobility);
        *h = (struct host) {
            .name = { 'h', (char) ('1' + i) },
            .port = { .name = "vm1", .bridge = "dvs0" },
            .session = { .greeted = true, .vm = &h->vm },
            .vm.presence = PORT_VM_ABSENT,
        };
        ovs_list_init(&h->port.sessions);
        ovs_list_push_back(&h->port.sessions, &h->session.node);
        bindings[i].switch_ = h->port.bridge;
        bindings[i].port = h->port.name;
        bindings[i].host = heartbeats[i].host = h->name;
    }
    for (int i = 0; i < N_HOSTS; i++) {
        start_agent(&hosts[i]);
    }
}

static int
count_ups(void)
{
    int n = 0;

    for (int i = 0; i < N_HOSTS; i++) {
        n += !hosts[i].was_dead && is_up(&hosts[i]);
    }
    return n;
}

/* One VM is left, on a host that has an agent.  The hosts without one stay
 * dead.  Returns true if the port comes up there, and never on two hosts. */
static bool
settle(void)
{
    struct host *home = &hosts[pick(N_HOSTS)];

    for (struct host *h = hosts; h < hosts + N_HOSTS; h++) {
        if (h->txn.is_open) {
            commit_txn(h);
        } else if (!h->has_agent && h == home) {
            start_agent(h);
        } else if (!h->has_agent) {
            report_dead(h);
        }
        set_presence(h, h == home ? PORT_VM_RUNS : PORT_VM_ABSENT);
    }
    for (int i = 0; i < N_SETTLING * N_HOSTS && count_ups() < 2; i++) {
        struct host *h = &hosts[i % N_HOSTS];

        now += h == hosts ? 1000 : 0;
        if (h->has_agent) {
            receive_rows(h, latest);
            begin_txn(h);
            commit_txn(h);
        }
    }
    return count_ups() == 1 && is_up(home) && !home->was_dead;
}

static void
print_state(void)
{
    for (const struct host *h = hosts; h < hosts + N_HOSTS; h++) {
        const struct rows *rows = &versions[latest][h - hosts];

        printf("%s: %s%s%s%s turn %"PRIu64", view %d of %d, row%s%s\n",
               h->name, is_up(h) ? "up" : "down",
               h->has_agent ? "" : " no-agent", h->was_dead ? " dead" : "",
               h->txn.is_open ? " writes" : "", h->port.mobility.turn.number,
               h->view, latest, rows->options,
               rows->reported ? " reported" : "");
    }
    putchar('\n');
}

enum outcome { RIGHT, UP_TWICE, UNSETTLED };

static enum outcome
run(uint64_t seed, bool trace)
{
    int reply_at[N_HOSTS] = { 0 };

    begin_run(seed);
    for (int i = 0; i < N_STEPS; i++) {
        step(reply_at);
        if (trace) {
            print_state();
        }
        if (count_ups() > 1) {
            return UP_TWICE;
        }
    }
    return settle() ? RIGHT : UNSETTLED;
}

/* Returns the outcome of the first seed that goes wrong. */
static enum outcome
run_seeds(void)
{
    for (unsigned int seed = 1; seed <= N_SEEDS; seed++) {
        enum outcome outcome = run(seed, false);

        if (outcome != RIGHT) {
            printf("seed %u: the port %s\n", seed,
                   outcome == UP_TWICE ? "is up on two live hosts"
                                       : "does not settle at its VM");
            return outcome;
        }
    }
    return RIGHT;
}

static void
test_ownership_one_host(void)
{
    CU_ASSERT_EQUAL(run_seeds(), RIGHT);
    CU_ASSERT_EQUAL(n_lowered, 0);
    CU_ASSERT_EQUAL(n_images_lost, 0);
    CU_ASSERT(n_taken_early > N_SEEDS / 100);
    CU_ASSERT(n_taken_from_dead > N_SEEDS / 10);
    CU_ASSERT(n_handed_over > N_SEEDS / 10);
    CU_ASSERT(n_conflicts > N_SEEDS / 10);
}

static void
test_ownership_needs_verified_turns(void)
{
    ignores_options = true;
    CU_ASSERT_EQUAL(run_seeds(), UP_TWICE);
    ignores_options = false;
}

static void
test_ownership_needs_verified_heartbeat(void)
{
    ignores_alive_at = true;
    CU_ASSERT_EQUAL(run_seeds(), UP_TWICE);
    ignores_alive_at = false;
}

int
main(int argc, char *argv[])
{
    CU_TestInfo tests[] = {
        { "one_host", test_ownership_one_host },
        { "needs_verified_turns", test_ownership_needs_verified_turns },
        { "needs_verified_heartbeat",
          test_ownership_needs_verified_heartbeat },
        CU_TEST_INFO_NULL,
    };
    CU_SuiteInfo suites[] = { { .pName = "ownership", .pTests = tests },
                              CU_SUITE_INFO_NULL };

    for (int i = 0; i < N_HOSTS; i++) {
        smap_init(&bindings[i].options);
    }
    if (argc > 1) {
        return run(strtoull(argv[1], NULL, 10), true) != RIGHT;
    }
    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
