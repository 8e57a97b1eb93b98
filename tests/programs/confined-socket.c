/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Shows what the holder of a TCP socket can still do when cgroup programs
 * refuse its connect(), bind() and setsockopt().
 *
 * The agent gives a guest that it does not trust a relay instead of such a
 * socket, and Documentation/topics/trust.rst rests on these results.
 *
 * usage: confined-socket CGROUP
 *
 * CGROUP is a directory of cgroup v2 for this program alone.  It needs root,
 * and uses the loopback device of a network namespace that it makes. */

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <net/if.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NOBODY 65534
#define GROUP_ADDRESS 0xef010203        /* 239.1.2.3. */

static void
require(long result, const char *what)
{
    if (result < 0) {
        fprintf(stderr, "confined-socket: %s: %s\n", what, strerror(errno));
        exit(1);
    }
}

/* Moves this process into the cgroup 'name', relative to 'directory'. */
static void
enter_cgroup(int directory, const char *name)
{
    int fd = openat(directory, name, O_WRONLY);

    require(fd, name);
    require(write(fd, "0", 1), name);
    close(fd);
}

/* Returns a TCP socket that is connected on a new namespace's loopback. */
static int
make_stream(struct sockaddr_in *address)
{
    struct ifreq lo = { .ifr_name = "lo", .ifr_flags = IFF_UP };
    struct sockaddr *sa = (struct sockaddr *) address;
    socklen_t size = sizeof *address;

    require(unshare(CLONE_NEWNET), "unshare");
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    require(ioctl(fd, SIOCSIFFLAGS, &lo), "lo");
    require(bind(listener, sa, size), "bind");
    require(listen(listener, 4), "listen");
    require(getsockname(listener, sa, &size), "getsockname");
    require(connect(fd, sa, size), "connect");
    return fd;
}

/* Attaches a program to 'cgroup' that refuses each call of the kind 'hook'. */
static void
refuse_all(int cgroup, enum bpf_prog_type type, enum bpf_attach_type hook)
{
    const struct bpf_insn return_0[] = {
        { .code = BPF_ALU64 | BPF_MOV | BPF_K },
        { .code = BPF_JMP | BPF_EXIT },
    };
    union bpf_attr attr;

    memset(&attr, 0, sizeof attr);
    attr.prog_type = type;
    attr.expected_attach_type = hook;
    attr.insns = (uintptr_t) return_0;
    attr.insn_cnt = sizeof return_0 / sizeof *return_0;
    attr.license = (uintptr_t) "Apache-2.0";
    long program = syscall(SYS_bpf, BPF_PROG_LOAD, &attr, sizeof attr);
    require(program, "BPF_PROG_LOAD");

    /* A link ends with this process. */
    memset(&attr, 0, sizeof attr);
    attr.link_create.prog_fd = program;
    attr.link_create.target_fd = cgroup;
    attr.link_create.attach_type = hook;
    require(syscall(SYS_bpf, BPF_LINK_CREATE, &attr, sizeof attr),
            "BPF_LINK_CREATE");
}

static void
report(const char *what, int result)
{
    printf("%s: %s\n", what, result ? strerror(errno) : "done");
}

static int
join_group(int fd, const struct sockaddr_in *group)
{
    struct group_req request = { .gr_interface = 1 };

    memcpy(&request.gr_group, group, sizeof *group);
    return setsockopt(fd, IPPROTO_IP, MCAST_JOIN_GROUP, &request,
                      sizeof request);
}

/* As join_group(), by the system call of 32-bit programs. */
static int
join_group_32(int fd, const struct sockaddr_in *group)
{
#ifdef __x86_64__
    enum { SETSOCKOPT_I386 = 366 };
    const size_t size = sizeof(uint32_t) + sizeof(struct sockaddr_storage);
    uint32_t *request = mmap(NULL, size, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_32BIT, -1, 0);
    int result = SETSOCKOPT_I386;

    require(request == MAP_FAILED ? -1 : 0, "mmap");
    request[0] = 1;
    memcpy(request + 1, group, sizeof *group);
    __asm__ volatile("int $0x80"
                     : "+a" (result)
                     : "b" (fd), "c" (IPPROTO_IP), "d" (MCAST_JOIN_GROUP),
                       "S" (request), "D" (size)
                     : "memory", "r8", "r9", "r10", "r11");
    errno = -result;
    return result;
#else
    errno = ENOSYS;
    return -1;
#endif
}

int
main(int argc, char *argv[])
{
    struct sockaddr_in address = { AF_INET, 0, { htonl(INADDR_LOOPBACK) } };
    struct sockaddr_in group = { AF_INET, 0, { htonl(GROUP_ADDRESS) } };
    struct sockaddr none = { AF_UNSPEC };
    struct ifreq lo = { .ifr_name = "lo" };

    if (argc != 2) {
        fprintf(stderr, "usage: confined-socket CGROUP\n");
        return 2;
    }
    int cgroup = open(argv[1], O_RDONLY | O_DIRECTORY);
    require(cgroup, argv[1]);

    /* The agent's part. */
    enter_cgroup(cgroup, "cgroup.procs");
    int fd = make_stream(&address);
    refuse_all(cgroup, BPF_PROG_TYPE_CGROUP_SOCK_ADDR,
               BPF_CGROUP_INET4_CONNECT);
    refuse_all(cgroup, BPF_PROG_TYPE_CGROUP_SOCK_ADDR, BPF_CGROUP_INET4_BIND);
    refuse_all(cgroup, BPF_PROG_TYPE_CGROUP_SOCKOPT, BPF_CGROUP_SETSOCKOPT);

    /* The guest's: another cgroup, another network, no privilege. */
    enter_cgroup(cgroup, "../cgroup.procs");
    require(unshare(CLONE_NEWNET), "unshare");
    require(setuid(NOBODY), "setuid");
    report("disconnect", connect(fd, &none, sizeof none));
    report("connect", connect(fd, (void *) &address, sizeof address));
    address.sin_port = 0;
    report("bind", bind(fd, (void *) &address, sizeof address));
    report("join a group", join_group(fd, &group));
    report("join a group, 32-bit", join_group_32(fd, &group));
    report("read an address of the host", ioctl(fd, SIOCGIFADDR, &lo));
    return 0;
}
