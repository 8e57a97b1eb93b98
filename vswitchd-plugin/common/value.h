/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_VALUE_H
#define COMMON_VALUE_H 1

/* Values as operators type them.
 * ==============================
 *
 * Each parser accepts the usual spellings of one kind of value, with blanks
 * around it and in any letter case, and refuses all else.  None reads a part
 * of its input and ignores the rest.
 *
 * A parser returns NULL and stores the value, or returns a malloc()ed
 * predicate such as "must be a number from 1 to 255" and stores nothing.  The
 * caller puts the name of the setting in front of it.
 *
 * Place: the agent, the switch's plug-in and pvrdma-ctl, which therefore agree
 * on every value.  Calls nothing of the project.
 *
 * Thread-safety: no state. */

#include <netinet/in.h>
#include <stdint.h>

#include "openvswitch/types.h"

#define VALUE_BLANKS " \t\r\n"
#define VALUE_SEPARATORS "," VALUE_BLANKS   /* Between the items of a list. */

char *value_trim(const char *);
bool value_is_word(const char *, const char *word);

char *value_parse_word(const char *, const char *const words[], int *indexp);
char *value_parse_bool(const char *, bool *);
char *value_parse_number(const char *, uint64_t min, uint64_t max, uint64_t *);
char *value_parse_size(const char *, uint64_t min, uint64_t max, uint64_t *);
char *value_parse_rate(const char *, uint64_t *);
char *value_parse_hw_version(const char *, unsigned int *);
char *value_parse_vlan(const char *, uint16_t *);
char *value_parse_tcp_port(const char *, uint16_t max, uint16_t *);
char *value_parse_mac(const char *, struct eth_addr *);
char *value_parse_ip(const char *, struct in6_addr *);
int value_get_prefix(const char *);

void value_format_ip(const struct in6_addr *, char s[INET6_ADDRSTRLEN]);

#define VALUE_RATE_SIZE 32
const char *value_format_rate(uint64_t, char s[VALUE_RATE_SIZE]);

unsigned int value_distance(const char *, const char *);
bool value_is_near(const char *typed, const char *right);
const char *value_nearest(const char *typed, const char *const words[]);

#endif /* common/value.h */
