/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "gateway/nvme.h"

#include <arpa/inet.h>
#include <string.h>
#include <sys/param.h>

#include "wire/cm-msg.h"
#include "wire/gateway-msg.h"

/* Offsets. */
enum { REQUEST_FORMAT = 0, REQUEST_QUEUE = 2, REQUEST_RQ_SIZE = 4,
       REQUEST_SQ_SIZE = 6 };
enum {
    COMMAND_OPCODE = 0, COMMAND_FLAGS = 1, COMMAND_ID = 2, COMMAND_FCTYPE = 4,
    SGL_ADDRESS = 24, SGL_SIZE = 32, SGL_KEY = 35, SGL_TYPE = 39,
    COMMAND_CNS = 40, COMMAND_LOG = 40, COMMAND_LOG_FLAGS = 41,
    COMMAND_LOG_OFFSET = 48,
};
enum { ANA_N_GROUPS = 8, ANA_GROUPS = 16 };
enum { GROUP_ID = 0, GROUP_N_IDS = 4, GROUP_STATE = 16, GROUP_SIZE = 32 };
enum { CONNECT_SUBSYSTEM = 256, CONNECT_HOST = 512, NQN_SIZE = 256 };
enum { CONNECT_SIZE = 1024, NQN_MAX_LENGTH = 223 };
enum { REJECTION_STATUS = 2 };
enum { RESPONSE_RESULT = 0, RESPONSE_ID = 12, RESPONSE_STATUS = 14 };
enum { IDENTITY_MDTS = 77, IDENTITY_SGLS = 536, IDENTITY_IOCCSZ = 1792 };
enum { IDENTITY_ICDOFF = 1800, IDENTITY_MSDBD = 1803 };

/* Values. */
enum { OPCODE_IDENTIFY = 6, OPCODE_FABRICS = 0x7f, FCTYPE_CONNECT = 1 };
enum { FCTYPE_AUTH_SEND = 5, FCTYPE_AUTH_RECEIVE = 6 };
enum { OPCODE_GET_LOG = 2, OPCODE_EVENT = 0x0c, OPCODE_KEEP_ALIVE = 0x18 };
enum { LOG_ANA = 0x0c, LOG_ONLY_GROUPS = 1 };
enum { STATE_OPTIMIZED = 1, STATE_NON_OPTIMIZED = 2, STATE_MASK = 0xf };
enum { STATUS_ANA_FIRST = 0x301, STATUS_ANA_LAST = 0x303 };
enum { STATUS_INVALID_PARAMETERS = 0x182, STATUS_INVALID_HOST = 0x184 };
enum { STATUS_NEEDS_AUTH = 0x191, STATUS_DO_NOT_RETRY = 0x4000 };
enum { RESULT_NEEDS_AUTH = 3 << 17 };
enum { TYPE_INLINE = 1, TYPE_KEYED = 0x40, TYPE_INVALIDATE = 0x4f };
enum { WAY_TO_ARRAY = 1, WAY_TO_GUEST = 2, WAY_MASK = 3 };
enum { FUSE_FIRST = 1, FUSE_SECOND = 2, FUSE_MASK = 3 };
enum { CNS_CONTROLLER = 1, IOCCSZ_UNIT = 16, MAX_MDTS = 7 };
enum { SGLS_OFFSETS = 1 << 20 };

static_assert(4096U << MAX_MDTS == NVME_MAX_TRANSFER, "in pages of 4 KiB");

static uint64_t
get_le(const uint8_t *p, size_t size)
{
    uint64_t value = 0;

    while (size--) {
        value = value << 8 | p[size];
    }
    return value;
}

static void
put_le(uint8_t *p, size_t size, uint64_t value)
{
    for (size_t i = 0; i < size; i++) {
        p[i] = value >> 8 * i;
    }
}

/* Decodes the 'size' bytes of a request's private data. */
enum nvme_rejection
nvme_decode_request(const uint8_t *data, size_t size, struct nvme_request *r)
{
    struct cm_msg_target target;

    memset(r, 0, sizeof *r);
    if (size < CM_MSG_TARGET_OFS + sizeof target) {
        return NVME_INVALID_LENGTH;
    }
    memcpy(&target, data + CM_MSG_TARGET_OFS, sizeof target);
    memcpy(r->array, target.gid, sizeof r->array);
    memcpy(r->data, data, sizeof r->data);
    r->port = ntohl(target.service) & UINT16_MAX;
    r->queue = get_le(r->data + REQUEST_QUEUE, 2);
    r->depth = get_le(r->data + REQUEST_SQ_SIZE, 2) + 1;
    return get_le(r->data + REQUEST_FORMAT, 2) || r->depth < 2
           ? NVME_INVALID_FORMAT
           : r->depth > NVME_MAX_DEPTH ? NVME_INVALID_QUEUE_SIZE
           : NVME_ACCEPTED;
}

/* Writes the private data of a request for the smallest admin queue. */
void
nvme_encode_admin_request(uint8_t data[NVME_PRIVATE_SIZE])
{
    const unsigned int depth = 32;

    memset(data, 0, NVME_PRIVATE_SIZE);
    put_le(data + REQUEST_RQ_SIZE, 2, depth);
    put_le(data + REQUEST_SQ_SIZE, 2, depth - 1);
}

static uint8_t
get_way(const uint8_t capsule[NVME_COMMAND_SIZE])
{
    return capsule[capsule[COMMAND_OPCODE] == OPCODE_FABRICS ? COMMAND_FCTYPE
                                                             : COMMAND_OPCODE]
           & WAY_MASK;
}

void
nvme_decode_command(const uint8_t capsule[NVME_COMMAND_SIZE], bool is_admin,
                    struct nvme_command *c)
{
    uint8_t opcode = capsule[COMMAND_OPCODE], type = capsule[SGL_TYPE];
    uint8_t way = get_way(capsule);
    uint32_t size = get_le(capsule + SGL_SIZE, 3);

    *c = (struct nvme_command) {
        .id = get_le(capsule + COMMAND_ID, 2),
        .starts_pair = (capsule[COMMAND_FLAGS] & FUSE_MASK) == FUSE_FIRST,
        .ends_pair = (capsule[COMMAND_FLAGS] & FUSE_MASK) == FUSE_SECOND,
        .connects = opcode == OPCODE_FABRICS
                    && capsule[COMMAND_FCTYPE] == FCTYPE_CONNECT,
        .authenticates = opcode == OPCODE_FABRICS
                         && (capsule[COMMAND_FCTYPE] == FCTYPE_AUTH_SEND
                             || capsule[COMMAND_FCTYPE]
                                == FCTYPE_AUTH_RECEIVE),
        .identifies = is_admin && opcode == OPCODE_IDENTIFY
                      && capsule[COMMAND_CNS] == CNS_CONTROLLER,
        .reads_ana = is_admin && opcode == OPCODE_GET_LOG
                     && capsule[COMMAND_LOG] == LOG_ANA
                     && !get_le(capsule + COMMAND_LOG_OFFSET, 8),
        .keeps_alive = is_admin && opcode == OPCODE_KEEP_ALIVE,
        .is_write = way != WAY_TO_GUEST && opcode != OPCODE_FABRICS
                    && !(is_admin && (opcode == OPCODE_EVENT
                                      || opcode == OPCODE_KEEP_ALIVE)),
        .is_inline = type == TYPE_INLINE,
    };
    if ((type != TYPE_KEYED && type != TYPE_INVALIDATE)
        || size > NVME_MAX_TRANSFER) {
        c->is_unfit = !c->is_inline;
        return;
    }

    /* As for Linux, a buffer without a direction is one to read into. */
    c->to_array = size && way & WAY_TO_ARRAY;
    c->to_guest = size && way != WAY_TO_ARRAY;
    c->invalidates = type == TYPE_INVALIDATE;
    c->size = size;
    c->key = get_le(capsule + SGL_KEY, 4);
    c->address = get_le(capsule + SGL_ADDRESS, 8);
}

/* Names a buffer whose key stays valid. */
void
nvme_set_buffer(uint8_t capsule[NVME_COMMAND_SIZE], uint64_t address,
                uint32_t size, uint32_t key)
{
    put_le(capsule + SGL_ADDRESS, 8, size ? address : 0);
    put_le(capsule + SGL_SIZE, 3, size);
    put_le(capsule + SGL_KEY, 4, size ? key : 0);
    capsule[SGL_TYPE] = TYPE_KEYED;
}

/* The 'size' bytes that came behind an inline command are in a buffer.  Makes
 * the command name its part of that.  Returns false, and names no buffer, if
 * an array would have refused the capsule. */
bool
nvme_move_inline(uint8_t capsule[NVME_COMMAND_SIZE], uint64_t address,
                 uint32_t size, uint32_t key)
{
    uint64_t offset = get_le(capsule + SGL_ADDRESS, 8);
    uint32_t length = get_le(capsule + SGL_SIZE, 4);
    bool fits = get_way(capsule) == WAY_TO_ARRAY && offset <= size
                && length <= size - offset;

    nvme_set_buffer(capsule, address + offset, fits ? length : 0, key);
    return fits;
}

uint16_t
nvme_response_id(const uint8_t response[NVME_RESPONSE_SIZE])
{
    return get_le(response + RESPONSE_ID, 2);
}

/* Returns the status code, with its type above it. */
static uint16_t
get_status(const uint8_t response[NVME_RESPONSE_SIZE])
{
    const unsigned int code_and_type = 0x7ff;

    return get_le(response + RESPONSE_STATUS, 2) >> 1 & code_and_type;
}

bool
nvme_response_is_success(const uint8_t response[NVME_RESPONSE_SIZE])
{
    return !get_status(response);
}

/* Has the namespace's ANA state made the array refuse the command? */
bool
nvme_response_is_ana(const uint8_t response[NVME_RESPONSE_SIZE])
{
    return get_status(response) >= STATUS_ANA_FIRST
           && get_status(response) <= STATUS_ANA_LAST;
}

/* Returns what keeps a queue from use after that 'response' to Connect, or
 * PATH_CAUSE_UNKNOWN if nothing does.  An I/O queue need not send a command
 * after its authentication, so the outcome of that cannot be told. */
enum path_cause
nvme_judge_connect(const uint8_t response[NVME_RESPONSE_SIZE], bool is_admin)
{
    switch (get_status(response)) {
    case 0:
        return is_admin
               && get_le(response + RESPONSE_RESULT, 4) & RESULT_NEEDS_AUTH
               ? PATH_CAUSE_KEY : PATH_CAUSE_UNKNOWN;
    case STATUS_INVALID_PARAMETERS:     /* As for an unknown subsystem. */
    case STATUS_INVALID_HOST:
        return PATH_CAUSE_DENIED;
    case STATUS_NEEDS_AUTH:
        return PATH_CAUSE_KEY;
    default:
        return PATH_CAUSE_REJECTED;
    }
}

/* Writes an array's response to the Connect 'id' of a host that it refuses. */
void
nvme_encode_refusal(uint16_t id, uint8_t response[NVME_RESPONSE_SIZE])
{
    memset(response, 0, NVME_RESPONSE_SIZE);
    put_le(response + RESPONSE_ID, 2, id);
    put_le(response + RESPONSE_STATUS, 2,
           (STATUS_INVALID_HOST | STATUS_DO_NOT_RETRY) << 1);
}

/* Returns the enum gateway_ana of the 'log' that 'command' has read, which is
 * GATEWAY_ANA_UNTOLD if the log is cut short.  Groups without namespaces do
 * not count.  Gateways of all releases must agree on the number of a set. */
uint32_t
nvme_judge_ana(const uint8_t command[NVME_COMMAND_SIZE], const uint8_t *log,
               size_t size)
{
    const uint64_t odd = UINT64_C(0x9e3779b97f4a7c15);
    bool has_ids = !(command[COMMAND_LOG_FLAGS] & LOG_ONLY_GROUPS);
    bool has_accessible = false, has_inaccessible = false;
    uint64_t at = ANA_GROUPS;
    uint32_t sum = 0;

    if (size < ANA_GROUPS) {
        return GATEWAY_ANA_UNTOLD;
    }
    for (size_t n = get_le(log + ANA_N_GROUPS, 2); n; n--) {
        if (at + GROUP_SIZE > size) {
            return GATEWAY_ANA_UNTOLD;
        }

        uint64_t x = get_le(log + at + GROUP_ID, 4) * odd;
        uint64_t n_ids = get_le(log + at + GROUP_N_IDS, 4);
        uint8_t state = log[at + GROUP_STATE] & STATE_MASK;
        if (has_ids && !n_ids) {
            /* No I/O depends on it. */
        } else if (state == STATE_OPTIMIZED || state == STATE_NON_OPTIMIZED) {
            has_accessible = true;
        } else {
            has_inaccessible = true;
            sum += (x ^ x >> 29) * odd >> 32;
        }
        at += GROUP_SIZE + sizeof(uint32_t) * n_ids;
    }
    return !has_inaccessible ? GATEWAY_ANA_ALL
           : !has_accessible ? GATEWAY_ANA_NONE : sum | 1U << 31;
}

/* Puts the gateway's limits into the data of Identify Controller: the size of
 * a transfer at most, one descriptor for a command, and the size of a capsule.
 * Returns the bytes that the array itself takes right behind a command. */
uint32_t
nvme_adapt_controller(uint8_t *identity, size_t size)
{
    if (size <= IDENTITY_MSDBD) {
        return 0;
    }
    if (!identity[IDENTITY_MDTS] || identity[IDENTITY_MDTS] > MAX_MDTS) {
        identity[IDENTITY_MDTS] = MAX_MDTS;
    }
    identity[IDENTITY_MSDBD] = 1;

    uint64_t capsule = get_le(identity + IDENTITY_IOCCSZ, 4) * IOCCSZ_UNIT;
    uint32_t sgls = get_le(identity + IDENTITY_SGLS, 4);
    bool takes_data = sgls & SGLS_OFFSETS
                      && !get_le(identity + IDENTITY_ICDOFF, 2);
    if (capsule < NVME_COMMAND_SIZE) {
        return 0;               /* A discovery controller has no I/O queues. */
    }
    put_le(identity + IDENTITY_IOCCSZ, 4, NVME_MAX_CAPSULE / IOCCSZ_UNIT);
    put_le(identity + IDENTITY_ICDOFF, 2, 0);
    put_le(identity + IDENTITY_SGLS, 4, sgls | SGLS_OFFSETS);
    return takes_data ? MIN(capsule, NVME_MAX_CAPSULE) - NVME_COMMAND_SIZE : 0;
}

/* Returns a number for the subsystem and the host that a Connect command's
 * data name, or 0 if those are cut short.  Queues with equal numbers lead to
 * the same namespaces.  Gateways of all releases must agree on it: it is
 * FNV-1a of both NQNs, each with a null. */
uint64_t
nvme_hash_subsystem(const uint8_t *connect_data, size_t size)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    if (size < CONNECT_HOST + NQN_SIZE) {
        return 0;
    }
    for (size_t at = CONNECT_SUBSYSTEM; at <= CONNECT_HOST; at += NQN_SIZE) {
        uint8_t byte = 1;

        for (size_t i = 0; byte && i < NQN_SIZE; i++) {
            byte = connect_data[at + i];
            hash = (hash ^ byte) * UINT64_C(0x100000001b3);
        }
    }
    return hash;
}

/* Returns the host NQN in the data of the Connect 'command', or NULL if the
 * array might read another one there. */
const char *
nvme_get_host(const uint8_t command[NVME_COMMAND_SIZE],
              const uint8_t *connect_data, size_t size)
{
    bool has_offset = command[SGL_TYPE] == TYPE_INLINE
                      && get_le(command + SGL_ADDRESS, 8);

    if (has_offset || size < CONNECT_SIZE) {
        return NULL;
    }

    const char *host = (const char *) connect_data + CONNECT_HOST;
    return host[0] && memchr(host, 0, NQN_MAX_LENGTH + 1) ? host : NULL;
}

/* Returns the status in the private data of an array's rejection, in words. */
const char *
nvme_explain_rejection(const uint8_t *private_data, size_t size)
{
    static const char *const texts[] = {
        "no NVMe status", "invalid length of private data",
        "invalid record format", "invalid queue ID",
        "invalid size of the host's send queue",
        "invalid size of the host's receive queue", "no resources",
        "invalid IRD", "invalid ORD", "invalid controller ID",
    };
    size_t status = size < REJECTION_STATUS + 2 ? 0
                    : get_le(private_data + REJECTION_STATUS, 2);

    return status < sizeof texts / sizeof *texts ? texts[status]
                                                 : "an unknown NVMe status";
}
