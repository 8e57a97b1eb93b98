/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_CERTIFICATE_H
#define AGENT_CONFIG_CERTIFICATE_H 1

/* Check of this host's own certificate.
 * =====================================
 *
 * Other hosts and the database identify a host by its certificate's common
 * name.  They refuse a wrong or expired one, but only their logs say why, so
 * the agent looks at its own, and at that of its CA.
 *
 * Place: ovs-pvrdmad.c, whenever it reads keys; pvrdma/show has the problem.
 */

#include <stdint.h>

struct expiry_chain;

void certificate_check(const char *file, const char *ca_file,
                       const char *host_name);
uint64_t certificate_get_seqno(void);
const char *certificate_get_ca_file(void);
const struct expiry_chain *certificate_get_chain(void);
const char *certificate_get_problem(void);

#endif /* agent/config/certificate.h */
