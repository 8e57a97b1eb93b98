/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_FAR_RULES_H
#define AGENT_RULES_FAR_RULES_H 1

/* The findings that two hosts exchange.
 * =====================================
 *
 * The message "rules" has all that its sender knows of one pair.  It is sent
 * when that changes, and each second until the other host has answered.  A
 * host sends its findings before it acts on them, so its first request for a
 * connection finds the same verdict there.
 *
 * Place: rules.c sends, agent/far.c delivers.
 *
 * Trust: a host speaks only of ports that it holds, and of their addresses.
 * It can claim any finding and any headers, as its switch could send any
 * packet.  This host's own drop counts all the same. */

#include "agent/peer/far-json.h"

void far_rules_send_news(void);
far_handler far_rules_handle;
void far_rules_forget_host(const char *host);

#endif /* agent/rules/far-rules.h */
