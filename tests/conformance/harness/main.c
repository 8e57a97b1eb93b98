/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Runs the same cases over each transport.
 *
 * usage: test-conformance [WORD]     only suites and cases with WORD in
 *                                    "MODE/SUITE/CASE"
 *        test-conformance --not-vm   lists the cases that do not run through
 *                                    the device of a VM, with the reasons
 *        test-conformance --not-run  lists the cases that none of the modes in
 *                                    PVRDMA_TEST_MODES runs
 *        test-conformance --modes    lists the modes
 *
 * PVRDMA_TEST_OMIT has shell patterns for "MODE/SUITE/CASE" that do not run.
 * If PVRDMA_TEST_ONLY has such patterns, no other case runs.
 *
 * Modes run in processes of their own, as many at once as there are
 * processors, unless one is all there is to run.
 *
 * The program is linked with --wrap=memcpy_lane_open, so that every lane
 * that the core opens passes here and can be wrapped.  */

#include <CUnit/Basic.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/wrap.h"
#include "conformance/harness/conf.h"
#include "hca/ibv/hca.h"
#include "support/cunit-run.h"
#include "support/fake-ibverbs/fake.h"
#include "transport/transport-provider.h"

static const struct conf_mode modes[] = {
    { .name = "memcpy" },
    { .name = "dummy", .dummy = true },
    { .name = "drops", .dummy = true, .drop_per_mille = 20 },
    { .name = "delays", .dummy = true, .delay_polls = 3 },
    { .name = "trickle", .dummy = true, .trickle = 20000 },
    { .name = "tcp", .streams = FAKE_TCP },
    { .name = "unix", .streams = FAKE_UNIX },
    { .name = "vm", .vm = true },
    { .name = "vm-polled", .vm = true, .doorbells = DOORBELLS_POLLED },
    { .name = "vm-auto", .vm = true, .doorbells = DOORBELLS_AUTO },
    { .name = "vm-signal", .vm = true, .doorbells = DOORBELLS_AUTO,
      .signals = true },
    { .name = "vm-tcp", .vm = true, .streams = FAKE_TCP },
    { .name = "vm-tcp-auto", .vm = true, .streams = FAKE_TCP,
      .doorbells = DOORBELLS_AUTO },
    { .name = "vm-tcp-polled", .vm = true, .streams = FAKE_TCP,
      .doorbells = DOORBELLS_POLLED },
    { .name = "hca", .streams = FAKE_HCA },
    { .name = "vm-hca", .vm = true, .streams = FAKE_HCA },
    { .name = "vm-hca-auto", .vm = true, .streams = FAKE_HCA,
      .doorbells = DOORBELLS_AUTO },
    { .name = "transport", .streams = FAKE_TRANSPORT },
    { .name = "vm-transport", .vm = true, .streams = FAKE_TRANSPORT,
      .doorbells = DOORBELLS_AUTO },
    { .name = "direct", .direct_ports = ~0u },
    { .name = "direct-mixed", .direct_ports = ~0u, .ring_owners = 1 << 0 },
    { .name = "vm-direct", .vm = true, .direct_ports = ~0u },
    { .name = "wrap", .wraps = true, .direct_ports = ~0u },
    { .name = "wrap-tcp", .wraps = true, .streams = FAKE_TCP },
    { .name = "wrap-hca", .wraps = true, .streams = FAKE_HCA },
    { .name = "wrap-vm", .wraps = true, .vm = true },
    { .name = "roce", .streams = FAKE_ROCE },
    { .name = "roce-256", .streams = FAKE_ROCE, .path_mtu = 1 },
    { .name = "roce-lossy", .streams = FAKE_ROCE,
      .faults = { .lost = 10, .doubled = 10, .late = 10 } },
    { .name = "vm-roce", .vm = true, .streams = FAKE_ROCE, .path_mtu = 3 },
    { .name = "vm-reload", .vm = true, .reloads = true },
    { .name = "vm-reload-tcp", .vm = true, .reloads = true,
      .streams = FAKE_TCP, .doorbells = DOORBELLS_POLLED },
    { .name = "vm-reload-signal", .vm = true, .reloads = true,
      .streams = FAKE_TCP, .doorbells = DOORBELLS_AUTO, .signals = true },
    { .name = "vm-reload-hca", .vm = true, .reloads = true,
      .streams = FAKE_HCA },
    { .name = "vm-reload-transport", .vm = true, .reloads = true,
      .streams = FAKE_TRANSPORT },
    { .name = "vm-reload-roce", .vm = true, .reloads = true,
      .streams = FAKE_ROCE, .path_mtu = 3 },
    { .name = "vm-reload-direct", .vm = true, .reloads = true,
      .direct_ports = ~0u, .doorbells = DOORBELLS_AUTO },
};

#define VM_SAME_HCA "a VM uses the code that mode hca tests"
#define VM_NO_LANES "it is about a program's threads that serve lanes"

static const struct {
    const char *name;
    const struct conf_case *cases;
    const char *not_vm;         /* Why a VM cannot run it, or NULL. */
    bool not_by_hca;            /* Datagrams do not go by an HCA, and moves
                                 * have cases of their own. */
    bool not_by_roce;           /* A tap has one lane and no multicast. */
} suites[] = {
    { "data", data_cases },
    { "order", order_cases },
    { "rnr", rnr_cases },
    { "access", access_cases },
    { "rd", rd_cases },
    { "srq", srq_cases },
    { "uc", uc_cases, .not_vm = VM_NO_UC },
    { "mw", mw_cases, .not_vm = VM_NO_WINDOWS },
    { "mw-rebind", mw_rebind_cases, .not_vm = VM_NO_WINDOWS },
    { "transitions", transition_cases },
    { "sqd", sqd_cases },
    { "events", event_cases },
    { "rules", rule_cases },
    { "ud", ud_cases, .not_by_hca = true },
    { "ud-errors", ud_error_cases, .not_by_hca = true },
    { "ud-native", ud_native_cases, .not_by_hca = true,
      .not_vm = VM_CALLS_CORE },
    { "mcast", mcast_cases, .not_by_hca = true, .not_by_roce = true,
      .not_vm = "the device has no multicast attach" },
    { "state", state_cases },
    { "cq", cq_cases },
    { "peer", peer_cases },
    { "agent", agent_cases },
    { "control", control_cases, .not_vm = VM_CALLS_CORE },
    { "vm-commands", vm_command_cases },
    { "vm-rings", vm_ring_cases },
    { "vm-layouts", vm_layout_cases },
    { "vm-refusals", vm_refusal_cases },
    { "vm-protocol", vm_protocol_cases },
    { "vm-memory", vm_memory_cases },
    { "vm-events", vm_event_cases },
    { "vm-direct", vm_direct_cases },
    { "vm-doorbells", vm_doorbell_cases },
    { "vm-state", vm_state_cases },
    { "vm-bounds", vm_bound_cases },
    { "vm-damage", vm_damage_cases },
    { "import", import_cases, .not_vm = VM_CALLS_CORE },
    { "export", export_cases, .not_by_hca = true,
      .not_vm = VM_CALLS_CORE },
    { "pages", pages_cases, .not_vm = VM_CALLS_CORE },
    { "bus", bus_cases, .not_vm = VM_CALLS_CORE },
    { "direct", direct_cases, .not_by_hca = true },
    { "threads", thread_cases },
    { "lanes", lane_cases, .not_by_hca = true, .not_by_roce = true,
      .not_vm = VM_NO_LANES },
    { "moves", move_cases, .not_by_hca = true, .not_by_roce = true,
      .not_vm = VM_NO_LANES },
    { "moves-trouble", move_trouble_cases, .not_by_hca = true,
      .not_by_roce = true, .not_vm = VM_NO_LANES },
    { "bulk", bulk_cases },
    { "loop", loop_cases },
    { "manners", manners_cases,
      .not_vm = "it is about a library in a program's process" },
    { "faults", fault_cases },
    { "partial", partial_cases },
    { "stream", stream_cases },
    { "stops", stop_cases },
    { "refused-calls", refused_call_cases },
    { "sleep", sleep_cases, .not_vm = VM_NO_LANES },
    { "idle", idle_cases, .not_vm = VM_NO_LANES },
    { "path", path_cases, .not_by_roce = true },
    { "path-hca", path_hca_cases },
    { "path-back", path_back_cases },
    { "device", hca_cases, .not_vm = VM_CALLS_CORE },
    { "limits", hca_limit_cases, .not_vm = VM_SAME_HCA },
    { "pins", hca_pin_cases, .not_vm = VM_SAME_HCA },
    { "hca-bounds", hca_bound_cases, .not_vm = VM_SAME_HCA },
    { "keys", hca_key_cases, .not_vm = VM_SAME_HCA },
    { "ends", hca_error_cases, .not_vm = VM_SAME_HCA },
    { "drivers", hca_driver_cases, .not_vm = VM_SAME_HCA },
    { "scatter", hca_scatter_cases },
    { "guest", vm_hca_cases },
    { "native", vm_native_cases },
    { "pinning", vm_pinning_cases },
    { "adapters", vm_adapter_cases },
    { "windows", hca_fast_cases, .not_vm = VM_CALLS_CORE },
    { "grants", grant_cases, .not_vm = VM_CALLS_CORE },
    { "frames", frame_cases, .not_vm = VM_CALLS_CORE },
    { "binding", binding_cases, .not_by_hca = true, .not_by_roce = true,
      .not_vm = VM_CALLS_CORE },
    { "turns", turn_cases, .not_by_hca = true, .not_vm = VM_NO_LANES },
    { "rate", rate_cases, .not_by_hca = true },
#ifndef ONE_MAPPING                     /* It races by intent. */
    { "lies", lie_cases, .not_vm = VM_CALLS_CORE },
    { "hostile", hostile_cases, .not_vm = VM_CALLS_CORE },
#endif
};

#define N_MODES (sizeof modes / sizeof modes[0])
#define N_SUITES (sizeof suites / sizeof suites[0])

int __real_memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                            unsigned int flags, int doorbell_fd, void *va,
                            struct transport_lane **);
int __wrap_memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                            unsigned int flags, int doorbell_fd, void *va,
                            struct transport_lane **);

void (*conf_shm_hook)(int shm_fd);

int
__wrap_memcpy_lane_open(int shm_fd, uint64_t size, unsigned int side,
                        unsigned int flags, int doorbell_fd, void *va,
                        struct transport_lane **lanep)
{
    if (conf_shm_hook) {
        conf_shm_hook(shm_fd);
    }
    int error = __real_memcpy_lane_open(shm_fd, size, side, flags,
                                        doorbell_fd, va, lanep);
    if (!error && conf_mode && conf_mode->dummy) {
        struct transport_lane *inner = *lanep;
        error = dummy_lane_wrap(inner, &conf_dummy, lanep);
    }
    return error;
}

static uint64_t started_ns;
static unsigned int n_asserts_before;

/* Before each case. */
static void
set_up(void)
{
    started_ns = clock_now_ns();
    n_asserts_before = CU_get_number_of_asserts();
    atomic_store(&conf_dummy.cut, false);
    atomic_store(&conf_dummy.drop_every, 0);
    atomic_store(&conf_dummy.drop_per_mille, conf_mode->drop_per_mille);
    atomic_store(&conf_dummy.delay_polls, conf_mode->delay_polls);
    atomic_store(&conf_dummy.trickle, conf_mode->trickle);
    fake_agent_set_streams(conf_agent, conf_mode->streams);
    fake_agent_set_direct(conf_agent, conf_mode->direct_ports,
                          conf_mode->ring_owners);
    if (conf_mode->streams == FAKE_ROCE) {
        fake_agent_set_faults(conf_agent, conf_mode->faults);
    }
    fake_agent_set_native(conf_agent, false);
    fake_agent_set_fail_fast(conf_agent, false);
    fake_agent_set_hw_version(conf_agent, FAKE_HW_VERSION);
    fake_agent_set_max_pinned(conf_agent, UINT64_MAX);
    fake_agent_set_translated(conf_agent, false);
    fake_agent_set_qos(conf_agent, 0);
    fake_agent_set_rate(conf_agent, 0);
    fake_agent_set_bound_gap(conf_agent, 0);
    fake_agent_set_bindings(conf_agent, true);
    fake_agent_lose_keys(conf_agent, 0);
    fake_set_wire(FAKE_WIRE_UP);
    fake_set_wire_mtu(UINT32_MAX);
    fake_forget_progress(false);
    fake_tell_ends(false);
    fake_break(FAKE_BREAK_NONE);
    const struct fake_limits limits = fake_default_limits();
    fake_set_limits(&limits);
    atomic_store(&conf_dummy.stall_at, 0);
    atomic_store(&conf_dummy.n_partial, 0);
    atomic_store(&conf_dummy.n_misread, 0);
    atomic_store(&conf_dummy.seed, 1);
}

/* After each case. */
static void
tear_down(void)
{
    if (CU_get_number_of_asserts() == n_asserts_before) {
        skip_report("no assertion");
    }
    conf_cleanup();
    CU_ASSERT(!atomic_load(&conf_dummy.n_misread));
    uint64_t took_ms = (clock_now_ns() - started_ns) / CLOCK_NS_PER_MS;
    if (took_ms >= 500) {
        printf("(%llu ms) ", (unsigned long long) took_ms);
    }
}

/* Both ends are in one process: there is no device between two. */
static bool
is_for_hca(enum conf_where where)
{
    if (where & NOT_HCA) {
        return false;
    }
    return where == ON_ALL || where == NOT_LOSSY || where == ON_HCA;
}

static bool
is_for_roce(const struct conf_mode *mode, enum conf_where where)
{
    where &= ~NOT_HCA;
    return where == ON_ALL || (where == NOT_LOSSY && !mode->faults.lost);
}

static bool
is_for(const struct conf_mode *mode, enum conf_where where)
{
    if (where == NOWHERE || (where & NOT_DIRECT && mode->direct_ports)
        || (where & NOT_MAPPED && mode->doorbells)
        || (where & NOT_ROCE && mode->streams == FAKE_ROCE)
        || (where & NOT_RELOADED && mode->reloads)) {
        return false;
    }
    where &= ~(NOT_DIRECT | NOT_MAPPED | NOT_RELOADED | NOT_ROCE);
    if (where == ON_RELOADED_VM) {
        return mode->reloads;
    }
    if (mode->reloads && (where == ON_HCA || where == ON_VM_HCA)) {
        return false;           /* A reload takes QPs off the HCA. */
    }
    if (where == ON_DIRECT || where == ON_VM_DIRECT) {
        return mode->direct_ports && (where == ON_DIRECT || mode->vm);
    }
    if (where == ON_VM || where == ON_ANY_VM) {
        return mode->vm && (where == ON_ANY_VM || !mode->streams);
    }
    if (where == ON_WATCHED_VM || where == ON_MAPPED_VM) {
        return mode->doorbells && (where == ON_WATCHED_VM || !mode->signals);
    }
    if (where == ON_VM_HCA) {
        return mode->vm && mode->streams == FAKE_HCA;
    }
    if (mode->streams == FAKE_ROCE) {
        return is_for_roce(mode, where);
    }
    if (mode->streams == FAKE_HCA) {
        return is_for_hca(where);
    }
    where &= ~NOT_HCA;
    if (where == IN_PROCESSES && mode->streams == FAKE_TRANSPORT) {
        return false;           /* The fake adapter is within one process. */
    }
#if defined(ONE_MAPPING) || defined(__SANITIZE_THREAD__)
    if (where == IN_PROCESSES || where == IN_PROCESSES_ONCE) {
        return false;           /* ThreadSanitizer cannot follow a fork. */
    }
#endif
    bool faultless = !mode->drop_per_mille && !mode->delay_polls
                     && !mode->trickle;
    return where == ON_ALL || (where == ON_DUMMY && mode->dummy && faultless)
           || (where == ON_STREAM && mode->streams)
           || (mode->streams && where == (mode->streams == FAKE_TRANSPORT
                                          ? ON_TRANSPORT : ON_SOCKETS))
           || (where == ON_TCP && mode->streams == FAKE_TCP)
           || ((where == ON_MEMCPY || where == IN_PROCESSES_ONCE)
               && !mode->dummy && !mode->streams)
           || (where == NOT_LOSSY && !mode->drop_per_mille)
           || (where == IN_PROCESSES && !mode->drop_per_mille);
}

/* Returns why a VM, with 'polled' doorbells or trapped ones, cannot run 'c' of
 * 'suite', or NULL if it can. */
static const char *
why_not_vm(size_t suite, const struct conf_case *c, bool polled)
{
    enum conf_where where = c->where & ~(NOT_HCA | NOT_RELOADED | NOT_ROCE);

    return suites[suite].not_vm ? suites[suite].not_vm
           : c->not_vm ? c->not_vm
           : where == ON_DUMMY ? "it needs the transport that injects faults"
           : where == NOWHERE ? "it is not in this build"
           : polled ? c->not_polled : NULL;
}

static void
list_not_vm(void)
{
    unsigned int n_cases = 0, n_run = 0;

    for (size_t suite = 0; suite < N_SUITES; suite++) {
        for (const struct conf_case *c = suites[suite].cases; c->name; c++) {
            const char *why = why_not_vm(suite, c, true);
            bool runs = !why_not_vm(suite, c, false);

            if (why) {
                printf("%s/%s: %s%s\n", suites[suite].name, c->name,
                       runs ? "with polled doorbells, " : "", why);
            }
            n_cases++;
            n_run += runs;
        }
    }
    printf("%u of %u cases run through the device.\n", n_run, n_cases);
}

/* Returns whether 'name' matches one of the blank-separated shell patterns in
 * 'list', which may be NULL. */
static bool
is_listed(const char *name, const char *list)
{
    char pattern[200];
    int n;

    for (; list && sscanf(list, "%199s%n", pattern, &n) == 1; list += n) {
        if (!fnmatch(pattern, name, 0)) {
            return true;
        }
    }
    return false;
}

/* Is 'c' of 'suite' to run in 'mode'?  'word' is the program's argument, or
 * NULL. */
static bool
is_chosen(size_t mode, size_t suite, const struct conf_case *c,
          const char *word)
{
    char name[400];

    if ((suites[suite].not_by_hca && modes[mode].streams == FAKE_HCA)
        || (suites[suite].not_by_roce && modes[mode].streams == FAKE_ROCE)
        || (modes[mode].vm
            && why_not_vm(suite, c, modes[mode].doorbells == DOORBELLS_POLLED))
        || !is_for(&modes[mode], c->where)) {
        return false;
    }
    if (suites[suite].cases == srq_cases && modes[mode].reloads
        && modes[mode].streams == FAKE_HCA) {
        return false;           /* It needs all QPs of an SRQ on one path. */
    }
    snprintf(name, sizeof name, "%s/%s/%s", modes[mode].name,
             suites[suite].name, c->name);

    const char *only = getenv("PVRDMA_TEST_ONLY");
    return (!word || strstr(name, word))
           && (!only || !*only || is_listed(name, only))
           && !is_listed(name, getenv("PVRDMA_TEST_OMIT"));
}

static bool
has_case(size_t mode, const char *word)
{
    for (size_t suite = 0; suite < N_SUITES; suite++) {
        for (const struct conf_case *c = suites[suite].cases; c->name; c++) {
            if (is_chosen(mode, suite, c, word)) {
                return true;
            }
        }
    }
    return false;
}

static void
add_suite(size_t mode, size_t suite, const char *word)
{
    static char names[N_SUITES][64];
    CU_pSuite cu = NULL;

    snprintf(names[suite], sizeof names[0], "%s/%s", modes[mode].name,
             suites[suite].name);
    for (const struct conf_case *c = suites[suite].cases; c->name; c++) {
        if (!is_chosen(mode, suite, c, word)) {
            continue;
        }
        if (!cu) {
            cu = CU_add_suite_with_setup_and_teardown(
                names[suite], NULL, NULL, set_up, tear_down);
        }
        CU_add_test(cu, c->name, c->run);
    }
}

/* Is 'mode' among those that PVRDMA_TEST_MODES names, with blanks between?
 * Unless it names some, all are. */
static bool
is_wanted(const char *mode)
{
    const char *list = getenv("PVRDMA_TEST_MODES");

    return !list || !*list || is_listed(mode, list);
}

static bool
runs_in_wanted_mode(size_t suite, const struct conf_case *c)
{
    for (size_t mode = 0; mode < N_MODES; mode++) {
        if (is_wanted(modes[mode].name) && is_chosen(mode, suite, c, NULL)) {
            return true;
        }
    }
    return false;
}

/* Lists the cases that no wanted mode runs.  A function may have several rows
 * in its suite, so each line has the row's index. */
static void
list_not_run(void)
{
    for (size_t suite = 0; suite < N_SUITES; suite++) {
        for (const struct conf_case *c = suites[suite].cases; c->name; c++) {
            if (!runs_in_wanted_mode(suite, c)) {
                printf("%s[%td]/%s\n", suites[suite].name,
                       c - suites[suite].cases, c->name);
            }
        }
    }
}

/* Runs what 'word' names of 'mode'; NULL: all.  Returns an exit status. */
static int
run_mode(size_t mode, const char *word)
{
    if (CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (!getenv("PVRDMA_TEST_HCA")) {
        conf_enter_network();   /* A real device's GIDs stay in the host's. */
        hca_set_lookup(fake_lookup);
    }
    conf_mode = &modes[mode];
    wrap_is_near = conf_mode->wraps;
    conf_agent = fake_agent_create();
    for (size_t suite = 0; suite < N_SUITES; suite++) {
        add_suite(mode, suite, word);
    }
    int status = cunit_run();
    fake_agent_destroy(conf_agent);
    return status;
}

/* A mode that runs, or ran, in a process of its own. */
struct run {
    size_t mode;
    pid_t pid;
    FILE *output;
};

static void
start(struct run *run, const char *word)
{
    run->output = tmpfile();
    fflush(NULL);
    run->pid = run->output ? fork() : -1;
    if (!run->pid) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        signal(SIGTERM, SIG_DFL);
        dup2(fileno(run->output), STDOUT_FILENO);
        dup2(fileno(run->output), STDERR_FILENO);
        exit(run_mode(run->mode, word));
    }
    if (run->pid < 0) {
        perror("starting a mode");
        exit(EXIT_FAILURE);
    }
}

/* Prints what 'run', which ended with 'status', said.  Returns true if all
 * passed. */
static bool
finish(struct run *run, int status)
{
    char line[4096];

    rewind(run->output);
    while (fgets(line, sizeof line, run->output)) {
        fputs(line, stdout);
    }
    fclose(run->output);
    run->pid = 0;
    if (status) {
        printf("Mode %s: process ended with status 0x%x.\n",
               modes[run->mode].name, status);
    }
    return !status;
}

/* Lets wait() end, so that what was said so far is not lost. */
static void
on_sigterm(int signal)
{
}

/* Runs the 'n' modes 'runs', as many at once as there are processors; the
 * first by itself, whose cases have threads for all of them. */
static int
run_all(struct run *runs, size_t n, const char *word)
{
    size_t n_at_once = sysconf(_SC_NPROCESSORS_ONLN);
    size_t started = 0, finished = 0;
    bool passed = true;

    sigaction(SIGTERM, &(struct sigaction) { .sa_handler = on_sigterm }, NULL);
    while (finished < n) {
        if (started < n && started - finished < (finished ? n_at_once : 1)) {
            start(&runs[started++], word);
            continue;
        }
        int status;
        pid_t pid = wait(&status);
        if (pid < 0) {          /* EINTR: we are to end. */
            n = started;
            for (size_t i = 0; i < n; i++) {
                if (runs[i].pid) {
                    kill(runs[i].pid, SIGKILL);
                }
            }
        }
        for (size_t i = 0; i < started; i++) {
            if (runs[i].pid == pid) {
                passed &= finish(&runs[i], status);
                finished++;
            }
        }
    }
    return passed ? EXIT_SUCCESS : EXIT_FAILURE;
}

/* Weak, since fuzz-peer links this file with the main() of libFuzzer. */
[[gnu::weak]] int
main(int argc, char *argv[])
{
    const char *word = argc > 1 ? argv[1] : NULL;
    struct run runs[N_MODES];
    size_t n = 0;

    if (word && !strcmp(word, "--not-vm")) {
        list_not_vm();
        return EXIT_SUCCESS;
    }
    if (word && !strcmp(word, "--modes")) {
        for (size_t mode = 0; mode < N_MODES; mode++) {
            puts(modes[mode].name);
        }
        return EXIT_SUCCESS;
    }
    if (word && !strcmp(word, "--not-run")) {
        list_not_run();
        return EXIT_SUCCESS;
    }
    for (size_t mode = 0; mode < N_MODES; mode++) {
        if (is_wanted(modes[mode].name) && has_case(mode, word)) {
            runs[n++].mode = mode;
        }
    }
    if (!n) {
        fprintf(stderr, "No case has such a name, or PVRDMA_TEST_MODES names "
                "no mode: see tests/conformance/harness/main.c.\n");
        return EXIT_FAILURE;
    }
    return n == 1 ? run_mode(runs[0].mode, word) : run_all(runs, n, word);
}
