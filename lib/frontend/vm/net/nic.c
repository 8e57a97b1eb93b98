/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/nic.h"

#include <errno.h>
#include <linux/if_ether.h>
#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "verbs/device.h"
#include "wire/disks.h"
#include "wire/solicit.h"

#define NIC_PREFIX_SIZE 4       /* A frame's length, big-endian. */
#define NIC_MAX_FRAME 69632     /* The size of QEMU's frame buffer. */
#define NIC_READ_SIZE 16384     /* Bytes that one nic_run() takes. */
#define NIC_MAX_QUESTIONS 256
#define NIC_N_VLANS 4096

/* The frames of wire/disks.h. */
static const struct disks_head {
    uint8_t dst[ETH_ALEN], src[ETH_ALEN];
    uint8_t type[2];
    uint8_t magic[DISKS_MAGIC_SIZE];
} disks_head = {
    .dst = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff }, .src = { 2 },
    .type = { DISKS_ETH_TYPE >> 8, DISKS_ETH_TYPE & 0xff },
    .magic = DISKS_MAGIC,
};

struct question_frame {
    struct disks_head head;
    struct disks_question question;
};

struct answer_frame {
    struct disks_head head;
    struct disks_answer answer;
};

static_assert(SOLICIT_MAX_ANSWER <= NIC_MAX_ANSWER, "output");
static_assert(sizeof(struct answer_frame) <= NIC_MAX_ANSWER, "output");

struct nic_question {
    bool open;                  /* Waits for the agent's answer. */
    struct solicit solicit;     /* What the guest asked. */
};

struct nic {
    /* Immutable. */
    struct device *device;      /* Asks the agent. */
    int fd;                     /* The socket to QEMU. */

    /* Owned by the thread that calls nic_run(). */
    nic_server *server;         /* Sees each frame first; or NULL. */
    nic_resolver *resolver;     /* Is asked before the agent; or NULL. */
    void *aux;                  /* For 'server' and 'resolver'. */
    size_t n_received;          /* Bytes of the current prefix and frame. */
    uint8_t input[NIC_PREFIX_SIZE + ETH_FRAME_LEN];     /* Their beginning. */
    uint16_t new_vlan;          /* For nic_take_vlan(), or 0. */
    bool told_vlans[NIC_N_VLANS];       /* By id: it was 'new_vlan'. */

    /* Taken under the device's mutex, so never held while asking the
     * device. */
    pthread_mutex_t mutex;

    /* Guarded by 'mutex'.  The agent does not answer for unknown addresses,
     * so a new question replaces the oldest one. */
    struct nic_question questions[NIC_MAX_QUESTIONS];
    size_t next_question;       /* The slot to be replaced next. */
    uint8_t output[NIC_PREFIX_SIZE + NIC_MAX_ANSWER];   /* Unsent. */
    size_t output_size;         /* Bytes in 'output'. */
};

/* Creates a back end on 'fd', a connected stream socket, which it owns from
 * now on, also on failure.  Returns NULL if there is no memory. */
struct nic *
nic_create(struct device *device, int fd)
{
    struct nic *nic = calloc(1, sizeof *nic);

    if (!nic) {
        close(fd);
        return NULL;
    }
    nic->device = device;
    nic->fd = fd;
    pthread_mutex_init(&nic->mutex, NULL);
    return nic;
}

/* Closes the socket and frees 'nic', which may be NULL.  No nic_answer() may
 * be running or follow. */
void
nic_destroy(struct nic *nic)
{
    if (nic) {
        close(nic->fd);
        pthread_mutex_destroy(&nic->mutex);
        free(nic);
    }
}

void
nic_set_handlers(struct nic *nic, nic_server *server, nic_resolver *resolver,
                 void *aux)
{
    nic->server = server;
    nic->resolver = resolver;
    nic->aux = aux;
}

/* Sends what the socket takes of the output.  Returns true if none is left.
 * nic_run() reports a broken connection.  The mutex is held. */
static bool
flush_output(struct nic *nic)
{
    if (nic->output_size) {
        ssize_t n = send(nic->fd, nic->output, nic->output_size,
                         MSG_DONTWAIT | MSG_NOSIGNAL);
        if (n > 0) {
            nic->output_size -= (size_t) n;
            memmove(nic->output, &nic->output[n], nic->output_size);
        }
    }
    return !nic->output_size;
}

/* Sends the frame of 'size' bytes that is in the output behind its prefix. */
static void
send_output(struct nic *nic, size_t size)
{
    memset(nic->output, 0, NIC_PREFIX_SIZE);
    nic->output[NIC_PREFIX_SIZE - 2] = (uint8_t) (size >> 8);
    nic->output[NIC_PREFIX_SIZE - 1] = (uint8_t) size;
    nic->output_size = NIC_PREFIX_SIZE + size;
    flush_output(nic);
}

static void
remember_question(struct nic *nic, const struct solicit *solicit)
{
    bool known = false;

    pthread_mutex_lock(&nic->mutex);
    for (size_t i = 0; i < NIC_MAX_QUESTIONS && !known; i++) {
        const struct nic_question *q = &nic->questions[i];

        known = q->open && !memcmp(&q->solicit, solicit, sizeof *solicit);
    }
    if (!known) {
        nic->questions[nic->next_question]
            = (struct nic_question) { .open = true, .solicit = *solicit };
        nic->next_question = (nic->next_question + 1) % NIC_MAX_QUESTIONS;
    }
    pthread_mutex_unlock(&nic->mutex);
}

/* Returns the length of the current frame, or 0 before its prefix is
 * complete. */
static size_t
frame_size(const struct nic *nic)
{
    const uint8_t *p = nic->input;

    return nic->n_received < NIC_PREFIX_SIZE ? 0
           : (size_t) p[0] << 24 | (size_t) p[1] << 16 | (size_t) p[2] << 8
             | p[3];
}

struct nic_position
nic_get_position(const struct nic *nic)
{
    struct nic_position position = { .n_received = nic->n_received };

    memcpy(position.prefix, nic->input, sizeof position.prefix);
    return position;
}

/* Lets 'nic', which is new, go on at 'position'.  A frame that was begun is
 * lost. */
void
nic_set_position(struct nic *nic, struct nic_position position)
{
    memcpy(nic->input, position.prefix, sizeof position.prefix);
    nic->n_received = position.n_received;
    if (nic->n_received >= NIC_PREFIX_SIZE + frame_size(nic)) {
        nic->n_received = 0;
    }
}

/* Notes the VLAN of the 'size' bytes at 'frame', if they have a new one. */
static void
note_vlan(struct nic *nic, const uint8_t *frame, size_t size)
{
    const uint8_t *tag = frame + offsetof(struct ethhdr, h_proto);
    unsigned int type = tag[0] << 8 | tag[1];
    unsigned int vlan = (tag[2] << 8 | tag[3]) % NIC_N_VLANS;

    if (size >= ETH_HLEN + 2 && (type == ETH_P_8021Q || type == ETH_P_8021AD)
        && !nic->new_vlan && !nic->told_vlans[vlan]) {
        nic->new_vlan = vlan;
        nic->told_vlans[vlan] = true;
    }
}

/* Returns a VLAN on which the guest has sent, each only once, or 0. */
uint16_t
nic_take_vlan(struct nic *nic)
{
    uint16_t vlan = nic->new_vlan;

    nic->new_vlan = 0;
    return vlan;
}

/* Sends the guest a 'frame' of at most NIC_MAX_ANSWER bytes.  Never blocks:
 * the frame is dropped while QEMU does not read. */
static void
send_frame(struct nic *nic, const uint8_t *frame, size_t size)
{
    pthread_mutex_lock(&nic->mutex);
    if (flush_output(nic)) {
        memcpy(&nic->output[NIC_PREFIX_SIZE], frame, size);
        send_output(nic, size);
    }
    pthread_mutex_unlock(&nic->mutex);
}

/* Lets nic_take_vlan() return each VLAN once more. */
void
nic_forget_vlans(struct nic *nic)
{
    memset(nic->told_vlans, 0, sizeof nic->told_vlans);
    nic->new_vlan = 0;
}

/* Returns true if the server takes the 'size' bytes at 'frame'. */
static bool
serve(struct nic *nic, const uint8_t *frame, size_t size)
{
    uint8_t answer[NIC_MAX_ANSWER];
    size_t n = nic->server ? nic->server(nic->aux, frame, size, answer) : 0;

    if (n) {
        send_frame(nic, answer, n);
    }
    return n;
}

static void
handle_frame(struct nic *nic, size_t size)
{
    const uint8_t *frame = &nic->input[NIC_PREFIX_SIZE];
    struct solicit solicit;

    if (size > ETH_FRAME_LEN) {
        return;
    }
    note_vlan(nic, frame, size);
    if (size >= sizeof(struct question_frame)
        && !memcmp(&frame[offsetof(struct disks_head, type)], disks_head.type,
                   sizeof disks_head - offsetof(struct disks_head, type))) {
        struct question_frame copy;

        memcpy(&copy, frame, sizeof copy);
        device_ask_disks(nic->device, &copy.question);
    } else if (!serve(nic, frame, size)
               && solicit_decode(frame, size, &solicit)) {
        remember_question(nic, &solicit);
        if (!nic->resolver || !nic->resolver(nic->aux, &solicit)) {
            device_ask_neighbour(nic->device, solicit.target);
        }
    }
}

/* Takes the next 'size' bytes of the stream.  Returns 0 or EPROTO. */
static int
handle_bytes(struct nic *nic, const uint8_t *data, size_t size)
{
    while (size) {
        size_t missing = NIC_PREFIX_SIZE + frame_size(nic) - nic->n_received;
        size_t n = size < missing ? size : missing;

        /* Of a frame that is too long to be a question only the length
         * matters. */
        if (nic->n_received + n <= sizeof nic->input) {
            memcpy(&nic->input[nic->n_received], data, n);
        }
        nic->n_received += n;
        data += n;
        size -= n;

        if (frame_size(nic) > NIC_MAX_FRAME) {
            return EPROTO;
        }
        if (nic->n_received == NIC_PREFIX_SIZE + frame_size(nic)) {
            handle_frame(nic, frame_size(nic));
            nic->n_received = 0;
        }
    }
    return 0;
}

/* Reads once from the socket, without blocking, and asks the agent about the
 * addresses that the guest solicits.  More may be left to read, so the caller
 * polls the socket level-triggered.  The device's mutex is not held.
 *
 * Returns 0, or a positive errno when the connection is over: ECONNRESET if
 * QEMU closed it, EPROTO if the peer does not frame as "-netdev stream"
 * does. */
int
nic_run(struct nic *nic)
{
    uint8_t data[NIC_READ_SIZE];

    pthread_mutex_lock(&nic->mutex);
    flush_output(nic);
    pthread_mutex_unlock(&nic->mutex);

    ssize_t n = recv(nic->fd, data, sizeof data, MSG_DONTWAIT);
    if (n < 0) {
        return errno == EAGAIN || errno == EINTR ? 0 : errno;
    }
    return n ? handle_bytes(nic, data, (size_t) n) : ECONNRESET;
}

/* Gives the guest the agent's 'answer' to its question for its disks. */
void
nic_tell_disks(struct nic *nic, const struct disks_answer *answer)
{
    const struct answer_frame frame = { disks_head, *answer };

    send_frame(nic, (const uint8_t *) &frame, sizeof frame);
}

/* As nic_answer(), but unasked.  It replaces a MAC that the guest knows. */
void
nic_announce(struct nic *nic, const uint8_t gid[16], const uint8_t mac[6])
{
    pthread_mutex_lock(&nic->mutex);
    if (flush_output(nic)) {
        send_output(nic, solicit_encode_announcement(
                             gid, mac, &nic->output[NIC_PREFIX_SIZE]));
    }
    pthread_mutex_unlock(&nic->mutex);
}

/* Tells the guest that 'gid' has 'mac', if it asked.  Never blocks: while QEMU
 * does not read, answers are dropped and the guest asks again. */
void
nic_answer(struct nic *nic, const uint8_t gid[16], const uint8_t mac[6])
{
    pthread_mutex_lock(&nic->mutex);
    for (size_t i = 0; i < NIC_MAX_QUESTIONS; i++) {
        struct nic_question *q = &nic->questions[i];

        if (!q->open || memcmp(q->solicit.target, gid, 16) != 0) {
            continue;
        }
        q->open = false;
        if (flush_output(nic)) {
            size_t size = solicit_encode_answer(&q->solicit, mac,
                                                &nic->output[NIC_PREFIX_SIZE]);

            send_output(nic, size);
        }
    }
    pthread_mutex_unlock(&nic->mutex);
}
