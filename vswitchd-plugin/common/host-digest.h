/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_DIGEST_H
#define COMMON_HOST_DIGEST_H 1

/* The digest of table Host.
 * =========================
 *
 * An agent's hello has, as "hosts", the digest of the rows that the agent has
 * read.  "pvrdma-ctl host-join" compares that with the database to learn that
 * the agent sees a new host, which takes no right to write.
 *
 * The digest is the sum of the rows' terms, modulo 2**32. */

#include <stdint.h>

uint32_t host_digest_term(const char *name, const char *encap_ip);

#endif /* common/host-digest.h */
