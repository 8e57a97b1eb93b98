/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* How the library behaves in a program that is not its own: towards its
 * descriptors, signals, threads and its end. */

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "conformance/harness/conf.h"
#include "support/calm-fork.h"

#define N_SIGNALS 65

/* A program that uses two devices: messages went both ways. */
static bool
use_devices(struct conf_pair *p)
{
    return conf_pair_open(p, NULL)
           && !conf_recv(p->qb, 1, p->b->buf, 64)
           && !conf_send(p->qa, 2, p->a->buf, 64)
           && conf_expect(p->a, 2, WC_SUCCESS)
           && conf_expect(p->b, 1, WC_SUCCESS);
}

/* What a program that we exec sees as its descriptors, into 'text'. */
static bool
list_after_exec(bool with_devices, char *text, size_t size)
{
    int fds[2];

    /* The numbers vary while the fake agent closes earlier sessions. */
    if (pipe2(fds, O_CLOEXEC)) {
        return false;
    }
    fflush(NULL);
    pid_t pid = calm_fork();
    if (!pid) {
        static struct conf_pair p;
        memset(conf_eps, 0, sizeof conf_eps);
        if (with_devices && !use_devices(&p)) {
            _exit(1);
        }
        dup2(fds[1], 1);
        execl("/bin/ls", "ls", "/proc/self/fd", (char *) NULL);
        _exit(1);
    }
    close(fds[1]);
    size_t used = 0;
    ssize_t n;
    while (used < size - 1
           && (n = read(fds[0], text + used, size - 1 - used)) > 0) {
        used += n;
    }
    text[used] = '\0';
    close(fds[0]);
    return conf_exited(pid, conf_ms(2000)) && used;
}

static void
test_exec_closes_descriptors(void)
{
    char without[1024], with[1024];
    REQUIRE(list_after_exec(false, without, sizeof without));
    REQUIRE(list_after_exec(true, with, sizeof with));
    CU_ASSERT_STRING_EQUAL(with, without);
}

/* What the program does about signals is as it was. */
static void
test_signals_are_left_alone(void)
{
    static struct sigaction before[N_SIGNALS], after[N_SIGNALS];
    struct conf_pair p;
    sigset_t mask_before, mask_after;
    for (int i = 1; i < N_SIGNALS; i++) {
        sigaction(i, NULL, &before[i]);
    }
    pthread_sigmask(SIG_SETMASK, NULL, &mask_before);
    REQUIRE(use_devices(&p));
    for (int i = 1; i < N_SIGNALS; i++) {
        sigaction(i, NULL, &after[i]);
        REQUIRE(after[i].sa_handler == before[i].sa_handler);
        REQUIRE(after[i].sa_flags == before[i].sa_flags);
    }
    pthread_sigmask(SIG_SETMASK, NULL, &mask_after);
    for (int i = 1; i < N_SIGNALS; i++) {
        REQUIRE(sigismember(&mask_before, i) == sigismember(&mask_after, i));
    }
}

/* Returns the signals that thread 'tid' of ours blocks, as a bitmap; 0 if it
 * is gone. */
static uint64_t
blocked_by(const char *tid)
{
    char path[300], line[128];
    unsigned long long bits = 0;

    snprintf(path, sizeof path, "/proc/self/task/%s/status", tid);
    FILE *file = fopen(path, "re");
    while (file && fgets(line, sizeof line, file)) {
        if (sscanf(line, "SigBlk: %llx", &bits) == 1) {
            break;
        }
    }
    if (file) {
        fclose(file);
    }
    return bits;
}

/* Returns how many threads of ours block all the usual signals. */
static unsigned int
count_deaf_threads(void)
{
    static const int usual[] = { SIGINT, SIGTERM, SIGHUP, SIGALRM, SIGCHLD,
                                 SIGUSR1, SIGUSR2, SIGPROF, SIGIO };
    DIR *dir = opendir("/proc/self/task");
    struct dirent *de;
    uint64_t want = 0;
    unsigned int n = 0;

    for (size_t i = 0; i < sizeof usual / sizeof usual[0]; i++) {
        want |= UINT64_C(1) << (usual[i] - 1);
    }
    while (dir && (de = readdir(dir))) {
        n += (blocked_by(de->d_name) & want) == want;
    }
    if (dir) {
        closedir(dir);
    }
    return n;
}

/* The program's signals are for its own threads. */
static void
test_thread_takes_no_signals(void)
{
    struct conf_pair p;
    unsigned int before = count_deaf_threads();
    REQUIRE(use_devices(&p));

    /* One for each device, and one that watches the mappings. */
    REQUIRE(count_deaf_threads() == before + 3);
}

/* A program that ends while its threads are busy with our objects. */

static _Atomic uint32_t n_busy;

/* LeakSanitizer cannot tell what threads that still run have in their
 * registers; it asks this before it looks. */
bool conf_is_busy;
int __lsan_is_turned_off(void);

int
__lsan_is_turned_off(void)
{
    return conf_is_busy;
}

static void *
busy_main(void *pair_)
{
    struct conf_pair *p = pair_;
    struct wc wc[16];

    for (;;) {
        conf_write(p->qa, 1, p->a->buf, 5000, p->b, p->b->buf);
        int n = cq_poll(p->a->cq, 16, wc);
        cq_poll(p->b->cq, 16, wc);
        atomic_fetch_add(&n_busy, n > 0 ? n : 0);
    }
    return NULL;
}

static int
exit_main(void *unused)
{
    static struct conf_pair p;
    pthread_t threads[2];

    (void) unused;
    if (!use_devices(&p)) {
        return 1;
    }
    for (int i = 0; i < 2; i++) {
        if (pthread_create(&threads[i], NULL, busy_main, &p)) {
            return 1;
        }
    }
    if (!conf_until(&n_busy, 1000, conf_ms(2000))) {
        return 1;
    }
    conf_is_busy = true;
    exit(0);
}

static void
test_exit_under_traffic(void)
{
    for (int i = 0; i < 10; i++) {
        pid_t pid = conf_fork(exit_main, NULL);
        REQUIRE(conf_exited(pid, conf_ms(4000)));
    }
    CONF_WHILE (conf_ms(1000), fake_agent_n_sessions(conf_agent)) {
        usleep(1000);
    }
    REQUIRE(!fake_agent_n_sessions(conf_agent));
}

const struct conf_case manners_cases[] = {
    CASE(test_exec_closes_descriptors, IN_PROCESSES_ONCE),
    CASE(test_signals_are_left_alone, ON_MEMCPY),
    CASE(test_thread_takes_no_signals, ON_MEMCPY),
    CASE(test_exit_under_traffic, IN_PROCESSES_ONCE),
    { .name = NULL },
};
