/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PROGRAMS_MANY_MANY_H
#define PROGRAMS_MANY_MANY_H 1

/* What traffic.c needs of a device.  verbs.c has it for a process, and guest.c
 * for a played guest.  A QP is named by its index.  A call that fails ends the
 * program. */

#include <infiniband/verbs.h>
#include <stdbool.h>
#include <stdint.h>

#include "programs/mix.h"

#define MAX_QPS 4096
#define N_SHARED 128            /* Receives of the SRQ. */
#define CQ_DEPTH 65535
#define QKEY 0x1234
#define RIGHTS (IBV_ACCESS_LOCAL_WRITE | IBV_ACCESS_REMOTE_WRITE \
                | IBV_ACCESS_REMOTE_READ | IBV_ACCESS_REMOTE_ATOMIC)

enum qp_kind { KIND_RC, KIND_SRQ, KIND_UD };

struct region {
    uint8_t *bytes;
    uint32_t lkey, rkey;
};

/* Returns a descriptor that is readable at each event of the one CQ. */
int nic_open(const union ibv_gid *own, const char *socket_name);
struct region nic_register(size_t size);

/* Returns the QP's number, or 0 while the agent is away. */
uint32_t nic_create_qp(int i, enum qp_kind);
void nic_connect(int i, const union ibv_gid *, uint32_t qpn);
void nic_fail_qp(int i);
void nic_destroy_qp(int i);

void nic_post_send(int i, struct ibv_send_wr *);
void nic_post_recv(int i, uint64_t id, struct ibv_sge);     /* -1: the SRQ. */
void nic_arm(void);
bool nic_poll(struct ibv_wc *);

/* Returns false if 'line' is no command of the device. */
bool nic_execute(char *line);

/* traffic.c */
void must(int error, const char *what);

#endif /* tests/programs/many/many.h */
