/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The limits of pvrdma-vm: each case runs in a child that has confined itself,
 * on files and processes of this test. */

#include <CUnit/Basic.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/netlink.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/syscalls.h"
#include "hca/ibv/hca.h"
#include "support/cunit-run.h"
#include "tool/tool.h"
#include "vm/confine.h"
#include "vm/providers.h"

/* What run_confined() returns if the filter ended the child. */
#define REFUSED (-SIGSYS)

static pid_t parent;
static bool with_hca;           /* The child may open HCAs. */
static bool as_gateway;

/* Returns what 'action' returns in a confined child, which is 0 or an errno,
 * or the negated number of the signal that ended the child. */
static int
run_confined(int (*action)(void))
{
    int status = 0;
    pid_t pid = fork();

    if (!pid) {
        setrlimit(RLIMIT_CORE, &(struct rlimit) { 0, 0 });
        if (as_gateway) {
            confine_gateway();
        } else {
            confine_process(with_hca);
        }
        _exit(action());
    }
    CU_ASSERT(pid > 0 && waitpid(pid, &status, 0) == pid);
    return WIFSIGNALED(status) ? -WTERMSIG(status) : WEXITSTATUS(status);
}

static int
errno_of(long result)
{
    return result < 0 ? errno : 0;
}

static int
make_port_socket(void)
{
    return errno_of(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0));
}

static int
make_stream_socket(void)
{
    return errno_of(socket(AF_UNIX, SOCK_STREAM, 0));
}

static int
make_network_socket(void)
{
    return errno_of(socket(AF_INET, SOCK_SEQPACKET, 0));
}

static void *
make_sockets_in_thread(void *aux)
{
    make_network_socket();
    return NULL;
}

static void *
do_nothing(void *aux)
{
    return NULL;
}

static int
run_thread(void *(*start)(void *))
{
    pthread_t thread;
    int error = pthread_create(&thread, NULL, start, NULL);

    return error ? error : pthread_join(thread, NULL);
}

static int
start_harmless_thread(void)
{
    return run_thread(do_nothing);
}

static int
start_network_thread(void)
{
    return run_thread(make_sockets_in_thread);
}

static int
run_program(void)
{
    return errno_of(execl("none", "none", (char *) NULL));
}

static int
start_process(void)
{
    return errno_of(fork());
}

static int
signal_parent(void)
{
    return errno_of(syscall(SYS_tgkill, parent, parent, 0));
}

static int
open_directory(void)
{
    return errno_of(open("sockets", O_RDONLY));
}

static int
map_code(void)
{
    return mmap(NULL, 4096, PROT_READ | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS,
                -1, 0) == MAP_FAILED ? errno : 0;
}

static int
remove_other_file(void)
{
    return errno_of(unlink("other"));
}

static void
test_confine_sockets(void)
{
    CU_ASSERT_EQUAL(run_confined(make_port_socket), 0);
    CU_ASSERT_EQUAL(run_confined(make_stream_socket), REFUSED);
    CU_ASSERT_EQUAL(run_confined(make_network_socket), REFUSED);
}

static int tcp_fd;
static struct sockaddr_in elsewhere;

static int
connect_elsewhere(void)
{
    return errno_of(connect(tcp_fd, (struct sockaddr *) &elsewhere,
                            sizeof elsewhere));
}

static int
open_fast(void)
{
    return errno_of(sendto(tcp_fd, "", 1, MSG_FASTOPEN,
                           (struct sockaddr *) &elsewhere, sizeof elsewhere));
}

/* A stream is such a socket after a connect() to AF_UNSPEC. */
static void
test_confine_streams(void)
{
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof elsewhere;

    elsewhere = (struct sockaddr_in) { .sin_family = AF_INET };
    elsewhere.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CU_ASSERT(!bind(listener, (struct sockaddr *) &elsewhere, size)
              && !getsockname(listener, (struct sockaddr *) &elsewhere, &size)
              && !listen(listener, 8));
    for (int i = confine_can_allow_hca() ? 2 : 0; i >= 0; i--) {
        with_hca = i > 0;
        as_gateway = i > 1;
        tcp_fd = socket(AF_INET, SOCK_STREAM, 0);
        CU_ASSERT_EQUAL(run_confined(open_fast),
                        as_gateway ? EOPNOTSUPP : REFUSED);
        CU_ASSERT_EQUAL(run_confined(connect_elsewhere),
                        confine_can_hold_streams() ? EACCES : 0);
        close(tcp_fd);
    }
    close(listener);
}

static void
test_confine_threads(void)
{
    CU_ASSERT_EQUAL(run_confined(start_harmless_thread), 0);
    CU_ASSERT_EQUAL(run_confined(start_network_thread), REFUSED);
}

static void
test_confine_processes(void)
{
    CU_ASSERT_EQUAL(run_confined(run_program), REFUSED);
    CU_ASSERT_EQUAL(run_confined(signal_parent), REFUSED);
}

/* A sanitizer's runtime needs these calls. */
static void
test_confine_runtime_calls(void)
{
    CU_ASSERT_EQUAL(run_confined(open_directory), SYS_SANITIZED ? 0 : EACCES);
    CU_ASSERT_EQUAL(run_confined(map_code), SYS_SANITIZED ? 0 : REFUSED);
    CU_ASSERT_EQUAL(run_confined(start_process), SYS_SANITIZED ? 0 : REFUSED);
}

static void
test_confine_removal(void)
{
    CU_ASSERT(!mknod("other", S_IFREG | 0600, 0));
    CU_ASSERT_EQUAL(run_confined(remove_other_file), REFUSED);
    unlink("other");
}

static int
open_other_file(void)
{
    return errno_of(open("other", O_RDONLY));
}

static int
truncate_other_file(void)
{
    return errno_of(open("other", O_RDONLY | O_TRUNC));
}

static int
open_sysfs(void)
{
    return errno_of(open("/sys", O_RDONLY | O_DIRECTORY));
}

static int
make_route_socket(void)
{
    return errno_of(socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE));
}

/* The real libibverbs looks for a device that does not exist. */
static int
look_for_hca(void)
{
    struct hca *hca;

    return hca_open("no such device", 1, -1, &hca);
}

static void
test_confine_hca(void)
{
    const int refused = SYS_SANITIZED ? 0 : EACCES;

    with_hca = confine_can_allow_hca();
    CU_ASSERT(!mknod("other", S_IFREG | 0600, 0));
    CU_ASSERT_EQUAL(run_confined(open_other_file), refused);
    CU_ASSERT_EQUAL(run_confined(truncate_other_file), refused);
    CU_ASSERT_EQUAL(run_confined(open_sysfs), with_hca ? 0 : refused);
    CU_ASSERT_EQUAL(run_confined(make_route_socket),
                    with_hca ? EACCES : REFUSED);
    CU_ASSERT_EQUAL(run_confined(make_network_socket), REFUSED);
    if (with_hca && providers_load()) {
        CU_ASSERT_EQUAL(run_confined(look_for_hca), ENODEV);
    }
    with_hca = false;
    unlink("other");
}

int
main(void)
{
    char dir[] = "/tmp/test-vm-confine.XXXXXX";

    if (!mkdtemp(dir) || chdir(dir) || mkdir("sockets", 0700)
        || CU_initialize_registry()) {
        perror(dir);
        return EXIT_FAILURE;
    }
    parent = getpid();
    tool_name = "test-vm-confine";
    tool_failure = 99;          /* No case expects this status. */

    CU_pSuite suite = CU_add_suite("confine", NULL, NULL);
    CU_ADD_TEST(suite, test_confine_sockets);
    CU_ADD_TEST(suite, test_confine_streams);
    CU_ADD_TEST(suite, test_confine_threads);
    CU_ADD_TEST(suite, test_confine_processes);
    CU_ADD_TEST(suite, test_confine_runtime_calls);
    CU_ADD_TEST(suite, test_confine_removal);
    CU_ADD_TEST(suite, test_confine_hca);
    setvbuf(stdout, NULL, _IONBF, 0);
    int status = cunit_run();
    rmdir("sockets");
    rmdir(dir);
    return status;
}
