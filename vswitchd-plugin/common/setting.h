/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_SETTING_H
#define COMMON_SETTING_H 1

/* The "pvrdma-*" keys of both databases.
 * ======================================
 *
 * One table says which keys exist, in which table and column each is read,
 * and which values it takes.  setting_check() judges any key of any map column
 * against it, so that a misspelt or misplaced key is reported, not ignored.
 *
 * Place: the agent's configuration and pvrdma-ctl.  The keys of
 * Interface:options are in common/port-options.h and common/uplink-options.h.
 *
 * Thread-safety: no state. */

#include <stdint.h>

struct ds;
struct sset;

/* The words that stand for no peer and for all peers in a list of allowed
 * peers.  An agent that does not know them takes them for the names of ports
 * and admits no peer. */
#define SETTING_NOBODY "nobody"
#define SETTING_EVERYBODY "everybody"

/* The key of Switch:options with which pvrdma-ctl refuses to end traffic. */
#define SETTING_PROTECT_TRAFFIC "pvrdma-protect-traffic"

/* A key's place.  A table of the Pvrdma database is "Switch", "Global" or has
 * the prefix "Pvrdma ": "Pvrdma Port". */
struct setting_place {
    const char *table;          /* "Interface". */
    const char *record;         /* "vm1". */
    const char *column;         /* "other_config". */
};

char *setting_check(const struct setting_place *, const char *key,
                    const char *value);
const char *setting_meant(const char *key);
void setting_format_places(const char *name, struct ds *);

enum setting_choice { SETTING_AUTO, SETTING_FALSE, SETTING_TRUE };

char *setting_parse_choice(const char *, enum setting_choice *);
char *setting_parse_port_range(const char *, uint16_t *firstp,
                               uint16_t *lastp);
char *setting_check_key_file(const char *);
char *setting_parse_path(const char *, const char **namep);
char *setting_parse_native(const char *, bool *anyp);
char *setting_parse_peer(const char *, char **cleanp);
char *setting_parse_peers(const char *, struct sset *peers, bool *everybodyp);

#endif /* common/setting.h */
