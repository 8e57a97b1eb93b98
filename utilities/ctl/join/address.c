/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The addresses of the database's servers, and this host's own. */

#include <config.h>

#include <errno.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/value.h"
#include "ctl/join/join-private.h"
#include "db-ctl-base.h"
#include "socket-util.h"
#include "util.h"

#define CLIENT_PORT 6646
#define FORMS "write ADDRESS, tcp:ADDRESS:PORT or ssl:ADDRESS:PORT, with an " \
              "IPv6 address in brackets"

/* Returns what follows the method in 'word', and updates '*methodp'. */
static const char *
take_method(const char *word, const char **methodp)
{
    static const char *const others[] = { "ptcp:", "pssl:", "unix:", "punix:",
                                          "cid:", "http:", "https:", "/" };
    const char *method = (!strncasecmp(word, "tcp:", 4) ? "tcp"
                          : !strncasecmp(word, "ssl:", 4) ? "ssl"
                          : !strncasecmp(word, "tls:", 4) ? "ssl" : NULL);

    for (size_t i = 0; i < ARRAY_SIZE(others); i++) {
        if (!strncasecmp(word, others[i], strlen(others[i]))) {
            ctl_fatal("\"%s\" names no server on the network; " FORMS, word);
        }
    }
    if (!method) {
        return word;
    }
    if (*methodp && strcmp(*methodp, method) != 0) {
        ctl_fatal("%s: the servers are named with both tcp: and ssl:; write "
                  "ssl: if the cluster has keys, else tcp:", word);
    }
    *methodp = method;
    return word + (strncmp(word + 4, "//", 2) ? 4 : 6);
}

static void
add_server(struct svec *servers, const char *method, const char *word,
           const struct in6_addr *ip, uint16_t port)
{
    char text[INET6_ADDRSTRLEN];

    if (IN6_IS_ADDR_LINKLOCAL(ip)) {
        ctl_fatal("%s is a link-local address; name the server by another of "
                  "its addresses", word);
    }
    value_format_ip(ip, text);
    svec_add_nocopy(servers, xasprintf(strchr(text, ':') ? "%s:[%s]:%d"
                                       : "%s:%s:%d", method, text, port));
}

/* Adds the IPv4 addresses of the host 'name' or, without any, those of IPv6.
 * The agent gets addresses, since a lookup would block its main loop. */
static void
add_by_name(struct svec *servers, const char *method, const char *name,
            uint16_t port)
{
    struct addrinfo hints = { .ai_family = AF_INET,
                              .ai_socktype = SOCK_STREAM };
    struct addrinfo *list;
    int error = getaddrinfo(name, NULL, &hints, &list);

    if (error) {
        hints.ai_family = AF_INET6;
        error = getaddrinfo(name, NULL, &hints, &list);
    }
    if (error) {
        ctl_fatal("server %s: %s; give its address, or write --switch before "
                  "the name of a switch", name, gai_strerror(error));
    }
    for (const struct addrinfo *a = list; a; a = a->ai_next) {
        struct sockaddr_storage ss = { .ss_family = AF_UNSPEC };

        memcpy(&ss, a->ai_addr, MIN(a->ai_addrlen, sizeof ss));

        struct in6_addr ip = ss_get_address(&ss);
        add_server(servers, method, name, &ip, port);
    }
    freeaddrinfo(list);
}

/* Adds the server in 'rest', which is 'word' without its method. */
static void
parse_server(struct svec *servers, const char *method, const char *word,
             const char *rest)
{
    char *host = xstrdup(rest);
    char *colon = strrchr(host, ':');
    uint16_t port = CLIENT_PORT;
    struct in6_addr ip;
    char *must;

    if (colon && (colon == strchr(host, ':') || colon[-1] == ']')) {
        *colon = '\0';
        must = value_parse_tcp_port(colon + 1, UINT16_MAX, &port);
        if (must) {
            ctl_fatal("%s: the port %s; " FORMS, word, must);
        }
    }
    must = value_parse_ip(host, &ip);
    if (!must) {
        add_server(servers, method, word, &ip, port);
    } else if (strpbrk(host, ":[]/=") || !host[strspn(host, "0123456789.")]) {
        ctl_fatal("%s: the server %s; " FORMS, word, must);
    } else {
        add_by_name(servers, method, host, port);
    }
    free(must);
    free(host);
}

/* Initializes 'servers' with the remotes in 'words', sorted and in the form
 * METHOD:IP:PORT.  Ends the program on a mistake. */
void
join_parse_servers(const struct svec *words, bool has_keys,
                   struct svec *servers)
{
    char *all = svec_join(words, ",", "");
    const char *method = NULL, *word;
    struct sset items;

    svec_init(servers);
    sset_from_delimited_string(&items, all, VALUE_SEPARATORS "\"");
    free(all);
    if (sset_is_empty(&items)) {
        ctl_fatal("the remote is empty; " FORMS);
    }
    SSET_FOR_EACH (word, &items) {
        take_method(word, &method);
    }
    if (!method) {
        method = has_keys ? "ssl" : "tcp";
    }
    SSET_FOR_EACH (word, &items) {
        const char *rest = take_method(word, &method);

        parse_server(servers, method, word, rest);
    }
    svec_sort_unique(servers);
    sset_destroy(&items);
}

/* Returns the address, malloc()ed, from which this host reaches 'server'. */
char *
join_get_source(const char *server)
{
    struct sockaddr_storage ss = { .ss_family = AF_UNSPEC };
    socklen_t size = sizeof ss;
    char text[INET6_ADDRSTRLEN];
    int fd;

    /* A datagram socket is routed without sending anything. */
    int error = inet_open_active(SOCK_DGRAM, strchr(server, ':') + 1, 0, NULL,
                                 &fd, 0);
    if (error || getsockname(fd, (struct sockaddr *) &ss, &size)) {
        ctl_fatal("%s: this host's address towards it is unknown (%s); give "
                  "--ip", server, ovs_strerror(error ? error : errno));
    }
    close(fd);

    struct in6_addr ip = ss_get_address(&ss);
    value_format_ip(&ip, text);
    return xstrdup(text);
}

/* Ends the program unless this host has 'ip', which is from 'origin'. */
void
join_check_own_address(const char *ip, const char *origin)
{
    struct sockaddr_storage ss;
    int fd = (inet_parse_address(ip, &ss)
              ? socket(ss.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0) : -1);

    if (fd < 0 || bind(fd, (struct sockaddr *) &ss, ss_length(&ss))) {
        ctl_fatal("%s is %s, but this host has no such address; give --ip "
                  "with the one at which other hosts reach it", origin, ip);
    }
    close(fd);
}

/* 'ip' is in its clean form. */
bool
join_is_loopback(const char *ip)
{
    return !strncmp(ip, "127.", 4) || !strcmp(ip, "::1");
}
