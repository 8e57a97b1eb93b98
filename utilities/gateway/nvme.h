/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef GATEWAY_NVME_H
#define GATEWAY_NVME_H 1

/* The fields of NVMe over RDMA that the gateway reads or changes.
 * ===============================================================
 *
 * All other bytes pass as they are.
 *
 * Source: the NVMe base specification and its RDMA transport.
 *
 * Trust: every byte is the guest's or the array's. */

#include <stddef.h>
#include <stdint.h>

#include "wire/path-cause.h"

#define NVME_COMMAND_SIZE 64
#define NVME_RESPONSE_SIZE 16
#define NVME_PRIVATE_SIZE 32    /* Of rdma_cm's request and reply. */

/* The gateway's limits.  A guest learns them by nvme_adapt_controller(). */
#define NVME_MAX_INLINE 16384
#define NVME_MAX_CAPSULE (NVME_COMMAND_SIZE + NVME_MAX_INLINE)
#define NVME_MAX_TRANSFER (512U << 10)

#define NVME_MAX_DEPTH 4096

/* The status in the private data of a rejection. */
enum nvme_rejection {
    NVME_ACCEPTED = 0,
    NVME_INVALID_LENGTH = 1,
    NVME_INVALID_FORMAT = 2,
    NVME_INVALID_QUEUE_SIZE = 4,
    NVME_NO_RESOURCES = 6,
};

/* A request for a queue, which the VM's device has redirected. */
struct nvme_request {
    uint8_t array[16];          /* The address that the guest named. */
    uint16_t port;              /* The port number there. */
    uint16_t queue;             /* 0 is the admin queue. */
    uint32_t depth;             /* Commands at once, 2 to NVME_MAX_DEPTH. */
    uint8_t data[NVME_PRIVATE_SIZE];    /* For the array. */
};

struct nvme_command {
    uint16_t id;
    bool starts_pair;           /* The first of two fused commands. */
    bool ends_pair;             /* The second. */
    bool connects;              /* Connect, whose data name a subsystem. */
    bool authenticates;         /* Authentication Send or Receive. */
    bool identifies;            /* Identify Controller. */
    bool reads_ana;             /* Get Log Page for ANA. */
    bool keeps_alive;           /* Keep Alive. */
    bool is_write;              /* It may change what the array stores. */
    bool is_inline;             /* Its data, if any, are in the capsule. */
    bool is_unfit;              /* Its descriptor is beyond the limits. */

    /* The guest's buffer.  All zeros if 'is_inline' or 'is_unfit'. */
    bool to_array, to_guest;
    bool invalidates;           /* The response is to invalidate 'key'. */
    uint32_t size;
    uint32_t key;
    uint64_t address;
};

enum nvme_rejection nvme_decode_request(const uint8_t *, size_t size,
                                        struct nvme_request *);
void nvme_encode_admin_request(uint8_t data[NVME_PRIVATE_SIZE]);
void nvme_decode_command(const uint8_t capsule[NVME_COMMAND_SIZE],
                         bool is_admin, struct nvme_command *);
void nvme_set_buffer(uint8_t capsule[NVME_COMMAND_SIZE], uint64_t address,
                     uint32_t size, uint32_t key);
bool nvme_move_inline(uint8_t capsule[NVME_COMMAND_SIZE], uint64_t address,
                      uint32_t size, uint32_t key);
uint16_t nvme_response_id(const uint8_t response[NVME_RESPONSE_SIZE]);
bool nvme_response_is_success(const uint8_t response[NVME_RESPONSE_SIZE]);
bool nvme_response_is_ana(const uint8_t response[NVME_RESPONSE_SIZE]);
enum path_cause nvme_judge_connect(const uint8_t response[NVME_RESPONSE_SIZE],
                                   bool is_admin);
void nvme_encode_refusal(uint16_t id, uint8_t response[NVME_RESPONSE_SIZE]);
uint32_t nvme_judge_ana(const uint8_t command[NVME_COMMAND_SIZE],
                        const uint8_t *log, size_t size);
uint32_t nvme_adapt_controller(uint8_t *identity, size_t size);
uint64_t nvme_hash_subsystem(const uint8_t *connect_data, size_t size);
const char *nvme_get_host(const uint8_t command[NVME_COMMAND_SIZE],
                          const uint8_t *connect_data, size_t size);
const char *nvme_explain_rejection(const uint8_t *private_data, size_t size);

#endif /* gateway/nvme.h */
