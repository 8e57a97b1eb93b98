/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_JOIN_JOIN_PRIVATE_H
#define CTL_JOIN_JOIN_PRIVATE_H 1

/* What the files of ctl/join/ share; join.h has the map.
 *
 * A function that returns "char *" returns NULL for success and a malloc()ed
 * message otherwise, unless its comment says something else. */

#include <stddef.h>

#include "compiler.h"
#include "ctl/base/probe.h"
#include "ctl/doctor/doctor.h"
#include "smap.h"
#include "sset.h"
#include "svec.h"

struct shash;

/* Keys of Open_vSwitch:external_ids. */
#define JOIN_NAME "system-id"
#define JOIN_REMOTE "pvrdma-remote"
#define JOIN_IP "pvrdma-encap-ip"
/* Lists what "host-join" added and "host-leave" removes, with blanks between:
 * "system-id=NAME", "system-id.conf", "encap-ip", "keys", "switch=NAME".  In
 * the external_ids of table SSL it marks keys that "host-join" of release
 * 0.7.0 or earlier has set. */
#define JOIN_ADDED "pvrdma-joined"

/* An operation that reads COLUMNS of all rows, after a comma. */
#define JOIN_SELECT(TABLE, COLUMNS)                                     \
    ",{\"op\":\"select\",\"table\":\"" TABLE "\",\"where\":[],"         \
    "\"columns\":[" COLUMNS "]}"

/* request.c. */

/* Keys and --timeout are in pvctl_options. */
struct join_request {
    struct svec servers;        /* The words of REMOTE, as typed. */
    struct sset switches;       /* --switch. */
    char *name;                 /* --name, or NULL. */
    char *ip;                   /* --ip in its clean form, or NULL. */
    bool force;                 /* --force. */
};

void join_request_parse(struct join_request *, int argc, char *argv[],
                        const struct shash *options);
void join_check_name(const char *kind, const char *name);
int join_get_timeout_ms(void);
void join_catch_signals(bool catch);
bool join_is_interrupted(void);
bool join_pause(long long int deadline);
void join_say(const char *format, ...) OVS_PRINTF_FORMAT(1, 2);
bool join_report(char *error);
char *join_list(const struct sset *, const char *separator);

/* address.c. */
void join_parse_servers(const struct svec *words, bool has_keys,
                        struct svec *servers);
char *join_get_source(const char *server);
void join_check_own_address(const char *ip, const char *origin);
bool join_is_loopback(const char *ip);

/* host.c. */

/* This host, as it was last read. */
struct join_host {
    struct probe config;        /* The rows of the Open_vSwitch database. */
    struct probe health;        /* The agent's pvrdma/health. */
    struct smap ids;            /* Open_vSwitch:external_ids. */
    struct sset added;          /* The words of JOIN_ADDED. */
    const struct json *ssl;     /* The row of table SSL, or NULL. */
    struct doctor_keys keys;    /* Those that the agent uses. */
    bool has_own_keys;          /* Does 'ids' name them, and not 'ssl'? */
    const char *instance;       /* The agent's Host:instance, or "". */
};

void join_host_read(struct join_host *);
char *join_host_check_agent(const struct join_host *);
char *join_host_get_name(const struct join_host *);
const char *join_host_get_remote(const struct join_host *);
char *join_host_get_name_file(void);
char *join_host_read_name_file(void);
bool join_host_shares_keys(const struct join_host *);
bool join_host_has_ovn(const struct join_host *);
char *join_host_store(const struct smap *ids, bool clears_ssl);
bool join_host_follows(const char *remote);
char *join_host_await_alone(void);
char *join_host_remove_defined(const char *database_id);
void join_host_list_own_ports(const struct join_host *, struct sset *);
void join_host_list_used_ports(struct sset *);
char *join_host_get_problem(void);

const char *join_get_uuid(const struct json *row);
const char *join_get_key(const struct json *row, const char *column,
                         const char *key);
const struct json *join_get_member(const struct json *row, const char *column,
                                   size_t i);

/* database.c. */

/* The cluster's database. */
struct join_db {
    char *remote;               /* All servers, with commas between. */
    char *server;               /* One of them that answers. */
    char *id;                   /* The UUID of the Global row. */
    char *writer;               /* Where changes go: 'remote', or a connection
                                 * with more rights. */
    bool may_define;            /* Does 'writer' have an operator's rights? */
    struct probe rows;          /* As of join_db_read(). */
};

/* The tables in 'rows'. */
enum join_table { JOIN_GLOBAL, JOIN_HOSTS, JOIN_HEARTBEATS, JOIN_SWITCHES };

char *join_db_open(struct join_db *, const struct svec *servers,
                   const char *default_db);
bool join_db_read(struct join_db *);
const struct json *join_db_find(const struct join_db *, enum join_table,
                                const char *name);
bool join_switch_has_host(const struct json *sw, const char *host);
bool join_db_is_unused(const struct join_db *, const struct json *sw,
                       const char *host);
void join_db_list_ports(const struct join_db *, const char *host,
                        struct sset *);
void join_db_await_others(struct join_db *, const char *host,
                          struct sset *late);

void join_add_command(struct svec *, const char *option, const char *command,
                      const char *first, const char *second);
char *join_db_run(const struct join_db *, const struct svec *commands);
void join_ask_operator(const char *aim, const struct svec *commands);

#endif /* ctl/join/join-private.h */
