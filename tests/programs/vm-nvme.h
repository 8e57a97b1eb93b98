/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_VM_NVME_H
#define PROGRAMS_VM_NVME_H 1

/* What the files of vm-nvme share.  vm-nvme.c describes the program.
 *
 * The structures are those of NVMe over Fabrics 1.1, little-endian as the
 * host is. */

#include "support/vm-kernel.h"

#define PAGE ((size_t) DRV_PAGE_SIZE)
#define BLOCK ((size_t) 512)
#define DISK_SIZE ((size_t) 512 << 10)  /* What is used of a namespace. */
#define MAX_IO_SIZE ((size_t) 128 << 10)
#define MAX_INLINE PAGE                 /* Data in a command's capsule. */
#define QUEUE_SIZE 16
#define NVME_PORT 4420

enum nvme_opcode { NVME_WRITE = 1, NVME_READ = 2, NVME_IDENTIFY = 6,
                   NVME_FABRICS = 0x7f };
enum nvme_fabrics { NVME_SET = 0, NVME_CONNECT = 1, NVME_GET = 4 };

#define NVME_USES_SGL 0x40
#define NVME_SGL_INLINE 0x01
#define NVME_SGL_KEYED 0x40
#define NVME_SGL_INVALIDATE 0x0f        /* With NVME_SGL_KEYED. */

#define NVME_REG_CC 0x14
#define NVME_REG_CSTS 0x1c

struct nvme_command {
    uint8_t opcode;             /* enum nvme_opcode. */
    uint8_t flags;
    uint16_t id;
    uint32_t nsid;              /* Or enum nvme_fabrics. */
    uint64_t reserved[2];
    uint64_t addr;              /* Of the data. */
    uint64_t sgl;               /* Type << 56 | key << 24 | size. */
    union {
        struct {
            uint64_t first;     /* Block. */
            uint16_t n_more;    /* Blocks after the first. */
        } io;
        struct {
            uint16_t format, queue, last_entry;
        } connect;
        struct {
            uint32_t is_wide, offset;
            uint64_t value;
        } property;
        uint8_t room[24];
    };
};

struct nvme_response {
    uint64_t result;
    uint16_t head, queue, id;
    uint16_t status;            /* Above the phase bit. */
};

/* The fields of Identify Controller that size a capsule. */
struct nvme_identity {
    uint8_t other[536];
    uint32_t sgls;
    uint8_t other2[1252];
    uint32_t capsule_units;     /* Of 16 bytes, with the command. */
    uint8_t other3[2300];
};

#define NVME_SGLS_OFFSETS (1U << 20)

/* Returns the most data that a capsule may have. */
static inline size_t
nvme_max_inline(const struct nvme_identity *identity)
{
    size_t size = identity->capsule_units * (size_t) 16;

    return identity->sgls & NVME_SGLS_OFFSETS
           ? size - sizeof(struct nvme_command) : 0;
}

struct nvme_connect_data {
    uint8_t host_id[16];
    uint16_t controller;
    uint8_t reserved[238];
    char subsystem[256], host[256];     /* NQNs. */
    uint8_t reserved2[256];
};

_Static_assert(sizeof(struct nvme_command) == 64, "NVMe");
_Static_assert(sizeof(struct nvme_identity) == 4096, "NVMe");
_Static_assert(sizeof(struct nvme_response) == 16, "NVMe");
_Static_assert(sizeof(struct nvme_connect_data) == 1024, "NVMe");

/* A line of input.  'run' prints the answer, without its newline. */
struct command {
    const char *name;
    void (*run)(void);
};

struct role {
    const char *name;
    bool contiguous;            /* As in struct drv_config. */
    void (*start)(void);        /* At first, and after each reset. */
    void (*run)(void);          /* After each vm_kernel_run(). */
    const struct command *commands;     /* Ends with a NULL name. */
    size_t ram_size;            /* 0: the default. */
};

extern const struct role initiator_role, multipath_role, target_role;
extern struct vm_kernel kernel;

void must(int error, const char *what);
struct vm_buffer *must_alloc(size_t);
bool run_until(int64_t deadline_ms);
const char *word_option(const char *key, const char *otherwise);
uint64_t number_option(const char *key, uint64_t otherwise);
void parse_gid(const char *, uint8_t gid[16]);
void dump(const void *, size_t);

#endif /* tests/programs/vm-nvme.h */
