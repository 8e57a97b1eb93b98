/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Plays QEMU and a guest with NVMe over RDMA against a pvrdma-vm process, for
 * hosts on which booting a guest takes too long.
 *
 * usage: vm-nvme initiator|multipath|target SOCKET ADDRESS
 *
 * ADDRESS is the port's.  If SOCKET is a port's directory instead, the device
 * runs in threads of this process, unconfined, where valgrind can count it.
 *
 * The program reads lines of a command and KEY=VALUE words, and answers each
 * with a line of KEY=VALUE words; the first line comes unasked.  I/O goes on
 * between commands.  All roles have:
 *
 *   reset       Resets the device, as a reboot does, and probes it again.
 *   modprobe    The same, but as the driver's removal does.
 *
 * The roles' files and support/vm-monitor.h list the others. */

#include "programs/vm-nvme.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support/vm-host.h"
#include "support/vm-monitor.h"

#define RAM_SIZE (16 << 20)
#define MAX_WORDS 16

struct vm_kernel kernel;

static const struct role *role;
static uint8_t own_gid[16];

/* The options of the current command.  Each must be asked for. */
static char *options[MAX_WORDS];
static size_t n_options;

/* Ends the program if 'error' is not 0. */
void
must(int error, const char *what)
{
    if (error) {
        printf(" fatal: %s: %s\n", what, strerror(error));
        exit(1);
    }
}

struct vm_buffer *
must_alloc(size_t size)
{
    struct vm_buffer *buffer = vm_ram_alloc(&kernel.driver->ram, size);

    must(buffer ? 0 : ENOMEM, "guest RAM");
    return buffer;
}

/* Runs the guest for a moment.  Returns false after 'deadline_ms'. */
bool
run_until(int64_t deadline_ms)
{
    vm_kernel_run(&kernel, -1, 100);
    role->run();
    return vm_kernel_now_ms() < deadline_ms;
}

const char *
word_option(const char *key, const char *otherwise)
{
    size_t length = strlen(key);

    for (size_t i = 0; i < n_options; i++) {
        const char *option = options[i];

        if (!strncmp(option, key, length) && option[length] == '=') {
            options[i] = options[--n_options];
            return option + length + 1;
        }
    }
    return otherwise;
}

uint64_t
number_option(const char *key, uint64_t otherwise)
{
    const char *text = word_option(key, NULL);
    char *end = NULL;

    if (!text) {
        return otherwise;
    }

    uint64_t value = strtoull(text, &end, 0);
    must(end == text || *end ? EINVAL : 0, key);
    return value;
}

void
parse_gid(const char *text, uint8_t gid[16])
{
    memset(gid, 0, 10);
    memset(gid + 10, 0xff, 2);
    must(inet_pton(AF_INET, text, gid + 12) == 1
         || inet_pton(AF_INET6, text, gid) == 1 ? 0 : EINVAL, text);
}

/* Writes 'data' to the file of the option "path". */
void
dump(const void *data, size_t size)
{
    FILE *file = fopen(word_option("path", ""), "we");

    must(file && fwrite(data, size, 1, file) == 1 && !fclose(file) ? 0 : EIO,
         "path");
    printf("size=%zu", size);
}

static void
start(struct vm_driver *driver)
{
    must(vm_kernel_start(&kernel, driver, own_gid), "starting the kernel");
    role->start();
    printf("version=%u", (unsigned int) driver->version);
}

/* The memory of the old queues is not used again. */
static void
reset(bool by_driver)
{
    must(by_driver ? vm_driver_control(kernel.driver, DRV_CTL_RESET)
                   : vm_client_reset(&kernel.driver->client), "reset");
    must(vm_driver_probe(kernel.driver), "probe");
    start(kernel.driver);
}

static void
execute(char *line)
{
    const struct command *command = role->commands;
    char *rest = NULL;
    const char *name = strtok_r(line, " \n", &rest);

    must(name ? 0 : EINVAL, "empty line");
    n_options = 0;
    while (n_options < MAX_WORDS
           && (options[n_options] = strtok_r(NULL, " \n", &rest))) {
        n_options++;
    }
    while (command->name && strcmp(command->name, name) != 0) {
        command++;
    }
    if (command->name) {
        command->run();
    } else {
        bool by_driver = !strcmp(name, "modprobe");

        must(by_driver || !strcmp(name, "reset") ? 0 : EINVAL, name);
        reset(by_driver);
    }
    must(n_options ? EINVAL : 0, options[0]);
}

int
main(int argc, char *argv[])
{
    struct vm_driver *driver = NULL;
    struct vm_host *host = NULL;
    struct stat status;
    char line[512];
    int fd = -1;

    role = argc != 4 ? NULL
           : !strcmp(argv[1], initiator_role.name) ? &initiator_role
           : !strcmp(argv[1], multipath_role.name) ? &multipath_role
           : !strcmp(argv[1], target_role.name) ? &target_role : NULL;
    if (!role) {
        fputs("usage: vm-nvme initiator|multipath|target SOCKET ADDRESS\n",
              stderr);
        return 2;
    }
    parse_gid(argv[3], own_gid);
    setvbuf(stdin, NULL, _IONBF, 0);    /* poll() must see all input. */

    const struct drv_config config = {
        role->ram_size ? role->ram_size : RAM_SIZE, role->contiguous,
    };
    must(!stat(argv[2], &status) && S_ISDIR(status.st_mode)
         ? vm_host_start(argv[2], DOORBELLS_TRAPPED, &host, &fd)
         : vm_client_connect(argv[2], &fd), argv[2]);
    must(vm_driver_open(fd, &config, &driver), "opening the device");
    start(driver);
    for (;;) {
        putchar('\n');
        fflush(stdout);
        for (bool has_input = false; !has_input; ) {
            has_input = vm_kernel_run(&kernel, STDIN_FILENO, 100);
            role->run();
        }
        if (!fgets(line, sizeof line, stdin)) {
            vm_driver_close(driver);
            vm_host_stop(host);
            return 0;
        }
        if (!vm_monitor_execute(driver, line)) {
            execute(line);
        }
    }
}
