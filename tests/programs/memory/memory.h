/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_MEMORY_H
#define PROGRAMS_MEMORY_H 1

/* Cases about registered memory, for any libibverbs.
 * ==================================================
 *
 * usage: memory-cases CASE...
 *
 * The *owner* runs the cases on the first device.  It commands a *peer*, a
 * process on the last device, which sends requests to the owner's memory.  A
 * failed check ends the program with a message. */

#include <infiniband/verbs.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/types.h>
#include <unistd.h>

#define PAGE ((size_t) getpagesize())
#define MIB ((size_t) 1 << 20)
#define N_QPS 16
#define READ_WRITE (PROT_READ | PROT_WRITE)
#define ALL_RIGHTS (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE \
                    | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC)

/* What fills a region at first, the peer's payloads, and memory that no
 * request may reach. */
enum { OLD = 0x55, PAYLOAD = 0x77, OTHER = 0x11 };

#define CHECK(CONDITION) \
    ((CONDITION) ? (void) 0 : check_failed(#CONDITION, __FILE__, __LINE__))
_Noreturn void check_failed(const char *text, const char *file, int line);

/* The objects of one process. */
struct side {
    struct ibv_context *context;
    struct ibv_pd *pd;
    struct ibv_cq *cqs[N_QPS];
    struct ibv_qp *qps[N_QPS];
    struct ibv_mr *mr;          /* A buffer with all rights. */
};

/* One request of the peer. */
struct request {
    enum ibv_wr_opcode opcode;
    uint64_t address;
    uint32_t rkey;
    uint32_t length;            /* Bytes. */
};

/* What both processes map. */
struct board {
    _Atomic uint64_t address;   /* The target of a storm... */
    _Atomic uint32_t rkey;      /* ...and its key; 0: none just now. */
    _Atomic bool stop;          /* The storm is to end. */
    _Atomic uint32_t n_started; /* Requests that it has posted. */
    _Atomic uint32_t n_done;    /* Requests that succeeded. */
    _Atomic int status;         /* That of its last request. */
    _Atomic pid_t peer;
};

struct memory_case {
    const char *name;
    void (*run)(void);
};

extern const struct memory_case allocator_cases[];
extern const struct memory_case freed_cases[];
extern const struct memory_case private_cases[];
extern const struct memory_case trace_cases[];
extern const struct memory_case direct_cases[];

extern struct side side;        /* This process's. */
extern struct board *board;
extern const char *context_note;       /* For the message of a failed check. */

/* side.c */
void side_open(bool last, size_t buffer_size);
void side_connect(int fd, int n_qps, struct request *remote);
void side_post(int qp, const struct request *request, const struct ibv_mr *mr);
bool side_poll(int qp, int timeout_ms, enum ibv_wc_status *statusp);
enum ibv_wc_status side_wait(int qp);
void send_all(int fd, const void *data, size_t size);
bool receive_all(int fd, void *data, size_t size);
void stop_process(pid_t pid);

uint8_t *map_pages(size_t size, int byte);
uint8_t *map_sealed(size_t size, int byte);
struct ibv_mr *must_register(void *base, size_t size, int access);
bool is_all(const uint8_t *base, size_t size, int byte);
size_t count_mappings(void);
size_t count_descriptors(void);
double now_s(void);

/* peer.c; all but the first are the owner's calls. */
void peer_main(int fd);
void peer_attach(int fd);
struct request peer_connect(int n_qps);
enum ibv_wc_status peer_request(enum ibv_wr_opcode opcode,
                                const struct ibv_mr *mr, size_t offset,
                                size_t length);
bool peer_request_alone(enum ibv_wr_opcode opcode, const struct ibv_mr *mr,
                        size_t offset, size_t length);
void peer_await_direct(const struct ibv_mr *mr);
void peer_check_write(const struct ibv_mr *mr, size_t offset, size_t length);
bool peer_has_byte(int byte);
void peer_start_storm(int n_threads, size_t length);
void peer_end_storm(void);
void peer_scribble(void);

size_t peer_buffer_size(void);

#endif /* tests/programs/memory/memory.h */
