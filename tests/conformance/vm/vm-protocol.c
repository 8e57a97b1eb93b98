/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Broken vfio-user clients.  Each gets an error reply or a closed connection,
 * and a line in the log; no descriptor stays behind. */

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/vfio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conformance/vm/vm-arena.h"
#include "frontend/vm/host/guest-memory.h"
#include "frontend/vm/vm-private.h"
#include "support/poke.h"

#define BOTH (VFC_DMA_READ | VFC_DMA_WRITE)

/* Returns how many of the process's descriptors refer to the file of 'fd',
 * which is a pipe or a memfd. */
static int
count_copies(int fd)
{
    DIR *dir = opendir("/proc/self/fd");
    struct stat wanted;
    int n = 0;

    if (!dir || fstat(fd, &wanted)) {
        abort();
    }
    for (const struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        struct stat st;

        n += !fstatat(dirfd(dir), e->d_name, &st, 0)
             && st.st_dev == wanted.st_dev && st.st_ino == wanted.st_ino;
    }
    closedir(dir);
    return n;
}

static void
test_client_wrong_sizes(void)
{
    static const struct {
        uint16_t command;
        size_t size;            /* The right one. */
    } table[] = {
        { VFC_DMA_MAP, sizeof(struct vfc_dma_map) },
        { VFC_DMA_UNMAP, sizeof(struct vfc_dma_unmap) },
        { VFC_DEVICE_GET_INFO, sizeof(struct vfc_device_info) },
        { VFC_DEVICE_GET_REGION_INFO, sizeof(struct vfio_region_info) },
        { VFC_DEVICE_GET_IRQ_INFO, sizeof(struct vfio_irq_info) },
        { VFC_DEVICE_SET_IRQS, sizeof(struct vfio_irq_set) },
        { VFC_REGION_READ, sizeof(struct vfc_access) },
        { VFC_REGION_WRITE, sizeof(struct vfc_access) },
        { VFC_REGION_WRITE_MULTI, sizeof(uint64_t) },
    };
    static const uint8_t zeros[4096];
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    for (size_t i = 0; i < N_OF(table); i++) {
        for (size_t size = 0; size < table[i].size; size++) {
            REQUIRE(vm_client_call(c, table[i].command, zeros, size, NULL, 0,
                                   NULL) == EMSGSIZE);
        }
    }
    REQUIRE(vm_client_call(c, VFC_DMA_UNMAP, zeros, sizeof zeros, NULL, 0,
                           NULL) == EMSGSIZE);
    REQUIRE(vm_client_call(c, VFC_DEVICE_RESET, zeros, 1, NULL, 0, NULL)
            == EMSGSIZE);
    REQUIRE(vm_host_has_logged(r.vm->host, "refusing command 2 (DMA_MAP)"));
    REQUIRE(conf_roundtrip(&r.p));
}

static void
test_client_unknown_commands(void)
{
    static const uint16_t unknown[] = { 0, 11, 12, 14, 16, UINT16_MAX };
    const struct vfc_header reply = { .command = VFC_DEVICE_RESET,
                                      .size = sizeof reply,
                                      .flags = VFC_REPLY };
    struct vm_reply answer;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    for (size_t i = 0; i < N_OF(unknown); i++) {
        REQUIRE(vm_client_call(c, unknown[i], "x", 1, NULL, 0, NULL)
                == ENOTSUP);
    }
    REQUIRE(vm_client_version(c) == EPROTO);
    REQUIRE(!vm_client_send(c, &reply, sizeof reply, NULL, 0));
    REQUIRE(vm_client_receive(c, &answer) == ENOTSUP);
    REQUIRE(vm_host_has_logged(r.vm->host, "(unknown)"));
    REQUIRE(conf_roundtrip(&r.p));
}

static void
test_client_accesses_outside(void)
{
    static const struct vfc_access outside[] = {
        { 0, 3, 4 }, { 0, VFIO_PCI_NUM_REGIONS, 4 }, { 0, UINT32_MAX, 4 },
        { 253, VFIO_PCI_CONFIG_REGION_INDEX, 4 },
        { UINT64_MAX - 1, VFIO_PCI_CONFIG_REGION_INDEX, 4 },
        { 0, VFIO_PCI_CONFIG_REGION_INDEX, 257 },
        { 0, DRV_BAR_UAR, 1U << 20 }, { 4, DRV_BAR_REGS, UINT32_MAX },
    };
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    for (size_t i = 0; i < N_OF(outside); i++) {
        const struct {
            uint64_t count;
            struct vfc_write write;
        } multi = { 1, { .access = outside[i] } };

        REQUIRE(vm_client_call(c, VFC_REGION_READ, &outside[i],
                               sizeof outside[i], NULL, 0, NULL) == EINVAL);
        REQUIRE(vm_client_call(c, VFC_REGION_WRITE, &multi.write,
                               sizeof outside[i] + 4, NULL, 0, NULL)
                == EINVAL);
        REQUIRE(vm_client_call(c, VFC_REGION_WRITE_MULTI, &multi, sizeof multi,
                               NULL, 0, NULL) == EINVAL);
    }
    REQUIRE(conf_roundtrip(&r.p));
}

static void
test_client_wrong_members(void)
{
    enum {
        NONE = VFIO_IRQ_SET_ACTION_TRIGGER | VFIO_IRQ_SET_DATA_NONE,
        FDS = VFIO_IRQ_SET_ACTION_TRIGGER | VFIO_IRQ_SET_DATA_EVENTFD,
        MSIX = VFIO_PCI_MSIX_IRQ_INDEX, N_IRQS = VFIO_PCI_NUM_IRQS,
        CONFIG = VFIO_PCI_CONFIG_REGION_INDEX, ALL = DRV_N_VECTORS,
        N_REGIONS = VFIO_PCI_NUM_REGIONS,
    };
    static const struct {
        uint16_t command, n_words;
        uint32_t words[9];
        int error;
    } rows[] = {
        { VFC_DMA_UNMAP, 6, { 24, 1 }, ENOTSUP },
        { VFC_DEVICE_GET_INFO, 4, { 16 }, 0 },
        { VFC_DEVICE_GET_REGION_INFO, 8, { 32, 0, N_REGIONS - 1 }, 0 },
        { VFC_DEVICE_GET_REGION_INFO, 8, { 32, 0, N_REGIONS }, EINVAL },
        { VFC_DEVICE_GET_REGION_IO_FDS, 4, { 16, 0, N_REGIONS - 1 }, 0 },
        { VFC_DEVICE_GET_REGION_IO_FDS, 4, { 16, 0, N_REGIONS }, EINVAL },
        { VFC_DEVICE_GET_REGION_IO_FDS, 4, { 16, 1 }, EINVAL },
        { VFC_DEVICE_GET_REGION_IO_FDS, 4, { 16, 0, 0, 1 }, EINVAL },
        { VFC_DEVICE_GET_IRQ_INFO, 4, { 16, 0, N_IRQS - 1 }, 0 },
        { VFC_DEVICE_GET_IRQ_INFO, 4, { 16, 0, N_IRQS }, EINVAL },
        { VFC_DEVICE_SET_IRQS, 5, { 20, NONE, N_IRQS - 1 }, 0 },
        { VFC_DEVICE_SET_IRQS, 5, { 20, NONE, N_IRQS }, EINVAL },
        { VFC_DEVICE_SET_IRQS, 5, { 20, NONE, MSIX, 0, 1 }, ENOTSUP },
        { VFC_DEVICE_SET_IRQS, 5, { 20, FDS, MSIX, ALL }, 0 },
        { VFC_DEVICE_SET_IRQS, 5, { 20, FDS, 0, ALL }, EINVAL },
        { VFC_DEVICE_SET_IRQS, 5, { 20, FDS, MSIX, ALL + 1 }, EINVAL },
        { VFC_DEVICE_SET_IRQS, 5, { 20, FDS, MSIX, ALL, 1 }, EINVAL },
        { VFC_DEVICE_SET_IRQS, 5, { 20, 0, N_IRQS - 1 }, ENOTSUP },
        { VFC_REGION_READ, 4, { 0, 0, CONFIG, 0 }, EINVAL },
        { VFC_REGION_WRITE, 5, { 0, 0, CONFIG, 4 }, 0 },
        { VFC_REGION_WRITE, 5, { 0, 0, CONFIG, 2 }, EINVAL },
        { VFC_REGION_WRITE_MULTI, 8, { 1, 0, 0, 0, CONFIG, 4 }, 0 },
        { VFC_REGION_WRITE_MULTI, 8, { 0, 0, 0, 0, CONFIG, 4 }, EINVAL },
        { VFC_REGION_WRITE_MULTI, 9, { 1, 0, 0, 0, CONFIG, 4 }, EINVAL },
        { VFC_REGION_WRITE_MULTI, 8, { 1, 0, 240, 0, CONFIG, 12 }, EINVAL },
    };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(rows); i++) {
        CHECK_ROW(i, vm_client_call(&r.driver->client, rows[i].command,
                                    rows[i].words,
                                    rows[i].n_words * sizeof *rows[i].words,
                                    NULL, 0, NULL), rows[i].error);
    }
    REQUIRE(conf_roundtrip(&r.p));
}

/* Each of these would reset or activate the device again, if it counted. */
static void
test_client_misses_registers(void)
{
    static const struct vfc_write writes[] = {
        { { DRV_REG_CTL, DRV_BAR_REGS, 8 }, { DRV_CTL_RESET } },
        { { DRV_REG_CTL, VFIO_PCI_BAR0_REGION_INDEX, 4 }, { DRV_CTL_RESET } },
        { { DRV_REG_CTL, DRV_BAR_REGS, 4 }, { DRV_CTL_ACTIVATE } },
    };
    uint32_t version = 1;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    r.driver->shared->cq_ring.n_pages = 0;
    for (const struct vfc_write *w = writes; w < writes + N_OF(writes); w++) {
        CU_ASSERT(!vm_client_call(c, VFC_REGION_WRITE, w,
                                  sizeof w->access + w->access.count, NULL, 0,
                                  NULL));
    }
    CU_ASSERT(!vm_client_read32(c, VFIO_PCI_BAR0_REGION_INDEX, DRV_REG_VERSION,
                                &version) && !version);
    REQUIRE(arena_reconnect(&r, &r.vm->pd, NULL) && conf_roundtrip(&r.p));
}

/* A message comes in two pieces, with as many descriptors as one may have. */
static void
test_client_descriptors_in_pieces(void)
{
    const struct {
        struct vfc_header header;
        uint32_t words[5];
    } m = { { .command = VFC_DEVICE_SET_IRQS, .size = sizeof m } };
    struct vm_reply answer;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    int fd = memfd_create("extra", MFD_CLOEXEC);
    const int fds[] = { fd, fd, fd, fd, fd, fd, fd, fd };

    CU_ASSERT(!vm_client_send(c, &m.header, sizeof m.header, fds, N_OF(fds))
              && !vm_client_send(c, m.words, sizeof m.words, fds, N_OF(fds))
              && vm_client_receive(c, &answer) == EBADF);
    CU_ASSERT(conf_roundtrip(&r.p) && count_copies(fd) == 1);
    close(fd);
}

/* A file is mapped for reading first, and grows later. */
static void
test_client_maps_a_file_again(void)
{
    int fd = memfd_create("dimm", MFD_CLOEXEC);
    char byte = 0;
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < 3; i++) {
        uint64_t addr = ARENA_HOLE + i * PAGE, offset = i / 2 * PAGE;

        REQUIRE(!ftruncate(fd, (off_t) (offset + PAGE))
                && !vm_client_dma_map(&r.driver->client, fd, offset, addr,
                                      PAGE, i ? BOTH : VFC_DMA_READ));
        guest_memory_write(&vm_host_device(r.vm->host)->memory.bus, addr, "x",
                           1);
        CHECK_ROW(i, pread(fd, &byte, 1, (off_t) offset) == 1 && byte, i > 0);
    }
    close(fd);
}

/* The guest's RAM is the first file. */
static void
test_client_too_many_files(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t n = 2; n <= GUEST_MEMORY_MAX_FILES + 1; n++) {
        int fd = memfd_create("dimm", MFD_CLOEXEC);

        REQUIRE(!ftruncate(fd, PAGE));
        CHECK_ROW(n, vm_client_dma_map(&r.driver->client, fd, 0,
                                       ARENA_HOLE + n * PAGE, PAGE, BOTH),
                  n > GUEST_MEMORY_MAX_FILES ? ENOSPC : 0);
        close(fd);
    }
    REQUIRE(conf_roundtrip(&r.p));
}

static void
test_client_wrong_descriptors(void)
{
    const struct vfc_access access = { 0, DRV_BAR_REGS, 4 };
    const struct vfc_dma_map map = { sizeof map, BOTH, 0, ARENA_HOLE, PAGE };
    const struct vfio_irq_set set = {
        .argsz = sizeof set, .index = VFIO_PCI_MSIX_IRQ_INDEX,
        .flags = VFIO_IRQ_SET_DATA_EVENTFD | VFIO_IRQ_SET_ACTION_TRIGGER,
        .count = DRV_N_VECTORS,
    };
    int fds[VM_CLIENT_MAX_FDS];
    struct arena r;
    int ends[2];

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    int n_copies = count_copies(r.driver->ram.fd);
    for (size_t i = 0; i < N_OF(fds); i++) {
        fds[i] = r.driver->ram.fd;
    }
    for (size_t n = 1; n <= N_OF(fds); n++) {
        REQUIRE(vm_client_call(c, VFC_REGION_READ, &access, sizeof access, fds,
                               n, NULL) == EBADF);
        REQUIRE(n == 1 || vm_client_call(c, VFC_DMA_MAP, &map, sizeof map, fds,
                                         n, NULL) == EBADF);
    }
    REQUIRE(vm_client_call(c, VFC_DEVICE_SET_IRQS, &set, sizeof set,
                           r.driver->irq_fds, DRV_N_VECTORS - 1, NULL)
            == EINVAL);
    REQUIRE(vm_client_set_irqs(c, fds, DRV_N_VECTORS) == EBADF);
    REQUIRE(vm_client_set_irqs(c, fds, DRV_N_VECTORS + 1) == EINVAL);
    REQUIRE(count_copies(r.driver->ram.fd) == n_copies);

    REQUIRE(!pipe(ends));
    CU_ASSERT(vm_client_set_irqs(c, &ends[1], 1) == EBADF);
    CU_ASSERT(vm_client_dma_map(c, ends[0], 0, ARENA_HOLE, PAGE, BOTH)
              == EINVAL);
    CU_ASSERT(count_copies(ends[0]) == 2);
    close(ends[0]);
    close(ends[1]);

    /* The vectors are as they were. */
    REQUIRE(!vm_driver_destroy(r.driver, DRV_CREATE_PD, 0));
    REQUIRE(conf_roundtrip(&r.p));
}

static void
test_client_wrong_maps(void)
{
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    const struct vm_ram *ram = &r.driver->ram;
    uint64_t bank = vm_ram_bank_addr(1);
    uint64_t file_size = vm_ram_bank_offset(ram, VM_RAM_N_BANKS);
    int n_copies = count_copies(ram->fd);
    const struct {
        uint64_t offset, addr, size;
        int error;
    } table[] = {
        { 0, bank, ram->bank_size, EEXIST },
        { 0, bank + PAGE, PAGE, EEXIST },
        { 0, bank - PAGE, 2 * PAGE, EEXIST },
        { 0, bank + ram->bank_size - PAGE, 2 * PAGE, EEXIST },
        { 0, bank - PAGE, ram->bank_size + 2 * PAGE, EEXIST },
        { 0, ARENA_HOLE, 0, EINVAL },
        { 0, ARENA_HOLE + 1, PAGE, EINVAL },
        { 0, -PAGE, 2 * PAGE, EINVAL },
        { file_size, ARENA_HOLE, PAGE, EINVAL },
        { -PAGE, ARENA_HOLE, 2 * PAGE, EINVAL },
    };
    for (size_t i = 0; i < N_OF(table); i++) {
        REQUIRE(vm_client_dma_map(c, ram->fd, table[i].offset, table[i].addr,
                                  table[i].size, BOTH) == table[i].error);
    }
    REQUIRE(vm_client_dma_unmap(c, bank, PAGE) == EINVAL);
    REQUIRE(vm_client_dma_unmap(c, bank + PAGE, ram->bank_size) == EINVAL);
    REQUIRE(count_copies(ram->fd) == n_copies);
    REQUIRE(conf_roundtrip(&r.p));
}

/* Messages may come a byte at a time, or several in one piece. */
static void
test_client_splits_messages(void)
{
    struct {
        struct vfc_header header;
        struct vfc_access access;
    } reads[3];
    struct vm_reply reply;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    for (size_t i = 0; i < N_OF(reads); i++) {
        reads[i].header = (struct vfc_header) { i, VFC_REGION_READ,
                                                sizeof reads[i], 0, 0 };
        reads[i].access = (struct vfc_access) { 0, DRV_BAR_REGS, 4 };
    }
    for (size_t cut = 1; cut < sizeof reads; cut++) {
        size_t n_whole = cut / sizeof reads[0];

        REQUIRE(!vm_client_send(c, reads, cut, NULL, 0));
        for (size_t i = 0; i < N_OF(reads); i++) {
            REQUIRE(i != n_whole || !vm_client_send(c, (char *) reads + cut,
                                                    sizeof reads - cut, NULL,
                                                    0));
            REQUIRE(!vm_client_receive(c, &reply) && reply.header.id == i);
            REQUIRE(reply.payload[sizeof(struct vfc_access)]
                    == r.driver->version);
        }
    }
}

/* A message that cannot be framed ends the connection.  The port then takes
 * the next VM. */
static void
test_client_cannot_be_framed(void)
{
    static const uint32_t sizes[] = { 0, 15, 1U << 20, UINT32_MAX, 100 };
    struct arena r;

    REQUIRE(arena_open(&r));
    for (size_t i = 0; i < N_OF(sizes); i++) {
        const struct vfc_header header = { .command = VFC_REGION_WRITE,
                                           .size = sizes[i] };
        struct vm_client *c = &r.p.a->vm->driver->client;
        struct vm_host *host = r.p.a->vm->host;
        struct vm_reply reply;

        REQUIRE(!vm_client_send(c, &header, sizeof header, NULL, 0));
        REQUIRE(sizes[i] != 100 || !shutdown(c->fd, SHUT_WR));
        REQUIRE(vm_client_receive(c, &reply) == ECONNRESET);
        REQUIRE(vm_host_has_logged(host, sizes[i] == 100
                                         ? "middle of a message"
                                         : "closing the connection"));
        conf_ep_close(r.p.a);
        r.p.a = conf_ep_open(0, PAGE);
        REQUIRE(r.p.a && conf_pair_more(&r.p, &r.p, NULL));
        REQUIRE(conf_roundtrip(&r.p));
    }
    REQUIRE(arena_witness_works(&r));
}

static void
test_client_version_comes_first(void)
{
    const struct vfc_version future = { .major = 1 };
    struct vm_client client;
    struct vm_host *host;
    int fd;

    REQUIRE(!vm_host_start(fake_agent_dir(conf_agent, 0),
                           conf_mode->doorbells,
                           &host, &fd));
    vm_client_init(&client, fd);
    CU_ASSERT(vm_client_reset(&client) == EPROTO);
    CU_ASSERT(vm_client_call(&client, VFC_VERSION, &future, sizeof future,
                             NULL, 0, NULL) == ENOTSUP);
    CU_ASSERT(vm_host_has_logged(host, "QEMU 10.1"));
    CU_ASSERT(!vm_client_version(&client));
    CU_ASSERT(!vm_client_reset(&client));
    vm_client_uninit(&client);
    CU_ASSERT(vm_host_wait_for_end(host, (int) conf_ms(1000)));
    vm_host_stop(host);
}

/* The device queues no replies: it waits 5 s for room, then hangs up. */
static void
test_client_never_reads(void)
{
    const struct {
        struct vfc_header header;
        struct vfc_access access;
    } request = { { 0, VFC_REGION_READ, sizeof request, 0, 0 },
                  { 0, DRV_BAR_REGS, PAGE } };
    struct arena r;

    REQUIRE(arena_open(&r));
    r.p.a->deaf = true;
    while (send(r.driver->client.fd, &request, sizeof request,
                MSG_DONTWAIT | MSG_NOSIGNAL) > 0) {
        continue;               /* Until the socket is full. */
    }
    REQUIRE(arena_witness_works(&r));
    REQUIRE(vm_host_wait_for_end(r.vm->host, (int) conf_ms(5000)));
    REQUIRE(vm_host_has_logged(r.vm->host, "reads no replies"));
}

/* The largest ranges are looked up first, and this one is a ROM. */
static void
test_client_maps_a_large_rom(void)
{
    const uint64_t addr = UINT64_C(1) << 40;
    const off_t size = (off_t) 1 << 32;
    struct arena r;

    REQUIRE(arena_open(&r));
    const struct bus *bus = &vm_host_device(r.vm->host)->memory.bus;
    struct vm_client *c = &r.driver->client;
    int dir_fd = open("/usr", O_RDONLY | O_CLOEXEC);
    int fd = memfd_create("rom", MFD_CLOEXEC);

    CU_ASSERT(vm_client_dma_map(c, dir_fd, 0, addr, PAGE, VFC_DMA_READ)
              == EINVAL);
    CU_ASSERT(!ftruncate(fd, size)
              && !vm_client_dma_map(c, fd, 0, addr, size, VFC_DMA_READ));
    CU_ASSERT(bus_find(bus, addr, false) && !bus_find(bus, addr, true));
    CU_ASSERT(!vm_client_dma_unmap(c, addr, UINT64_MAX)
              && !bus_find(bus, addr, false));

    /* A directory outside the RAM does not lead to a table at address 0. */
    uint64_t page = 0;
    vm_client_dma_map(c, fd, 0, 0, PAGE, VFC_DMA_READ);
    CU_ASSERT(!guest_memory_read_pages(bus, ARENA_HOLE, 1, &page));
    close(dir_fd);
    close(fd);
}

static void
test_client_too_many_ranges(void)
{
    static struct guest_memory memory;
    const struct vfu_dma_map map = { .addr = PAGE, .size = PAGE };

    memory.all = calloc(1, sizeof *memory.all + GUEST_MEMORY_MAX_RANGES
                                                * sizeof(struct bus_range));
    memory.all->n_ranges = GUEST_MEMORY_MAX_RANGES;
    CU_ASSERT(guest_memory_map(&memory, NULL, &map, -1, NULL, NULL) == ENOSPC);
    free(memory.all);
}

/* Only the command, three BARs and the flags of MSI-X can be written. */
static void
test_client_writes_configuration(void)
{
    enum { CONFIG = VFIO_PCI_CONFIG_REGION_INDEX };
    int n_changed = 0;
    struct arena r;

    REQUIRE(arena_open(&r));
    struct vm_client *c = &r.driver->client;
    for (uint32_t offset = 8; offset < 256; offset += 4) {
        uint32_t before = 0, after = 0;

        vm_client_read32(c, CONFIG, offset, &before);
        vm_client_write32(c, CONFIG, offset, ~before);
        vm_client_read32(c, CONFIG, offset, &after);
        vm_client_write32(c, CONFIG, offset, before);
        n_changed += after != before;
    }
    CU_ASSERT_EQUAL(n_changed, 4);

    const struct vfc_access wide = { DRV_REG_VERSION, DRV_BAR_REGS, 8 };
    struct vm_reply reply;
    CU_ASSERT(!vm_client_call(c, VFC_REGION_READ, &wide, sizeof wide, NULL, 0,
                              &reply) && !reply.payload[sizeof wide]);

    /* An answer is no longer than the client has room for. */
    const struct vfio_region_info info = { sizeof info, .index = DRV_BAR_UAR };
    CU_ASSERT(!vm_client_call(c, VFC_DEVICE_GET_REGION_INFO, &info,
                              sizeof info, NULL, 0, &reply)
              && reply.header.size == sizeof reply.header + sizeof info);
    close(reply.fd);
}

const struct conf_case vm_protocol_cases[] = {
    CASE(test_client_writes_configuration, ON_VM | NOT_RELOADED),
    CASE(test_client_maps_a_large_rom, ON_VM | NOT_RELOADED),
    CASE(test_client_too_many_ranges, ON_VM | NOT_RELOADED),
    CASE(test_client_wrong_sizes, ON_VM),
    CASE(test_client_unknown_commands, ON_VM),
    CASE(test_client_accesses_outside, ON_VM),
    CASE(test_client_wrong_members, ON_VM),
    CASE(test_client_misses_registers, ON_VM | NOT_RELOADED),
    CASE(test_client_descriptors_in_pieces, ON_VM | NOT_RELOADED),
    CASE(test_client_maps_a_file_again, ON_VM | NOT_RELOADED),
    CASE(test_client_too_many_files, ON_VM | NOT_RELOADED),
    CASE(test_client_wrong_descriptors, ON_VM),
    CASE(test_client_wrong_maps, ON_VM),
    CASE(test_client_splits_messages, ON_VM),
    CASE(test_client_cannot_be_framed, ON_VM),
    CASE(test_client_version_comes_first, ON_VM),
    CASE(test_client_never_reads, ON_VM),
    { 0 },
};
