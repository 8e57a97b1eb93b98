/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_CONFIG_TLS_VERSIONS_H
#define AGENT_CONFIG_TLS_VERSIONS_H 1

/* The TLS versions of the agent's connections.
 * ============================================
 *
 * The agent speaks TLS 1.2 and later, or the part of that which the option
 * --ssl-protocols names.  stream_ssl_set_protocols() cannot express this in
 * every Open vSwitch: before 3.5 it has no name for TLS 1.3, any call turns
 * 1.3 off, and a second call cannot turn a version on again.  It also ignores
 * a value that it does not understand.  This module therefore sets the
 * versions in Open vSwitch's SSL_CTX itself.
 *
 * Place: main() calls tls_versions_init() before any stream_ssl_*() function,
 * and tls_versions_set() for the option.
 *
 * Thread-safety: the main thread only. */

struct ssl_ctx_st;

void tls_versions_init(void);
struct ssl_ctx_st *tls_versions_get_context(void);
char *tls_versions_set(const char *protocols);

#endif /* agent/config/tls-versions.h */
