/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's checks of the Pvrdma database and of the other hosts. */

#include <config.h>

#include "ctl/doctor/doctor.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/expiry.h"
#include "common/ovs-compat.h"
#include "common/schema-age.h"
#include "common/source-address.h"
#include "common/value.h"
#include "ctl/base/probe.h"
#include "ctl/db/pvctl.h"
#include "dirs.h"
#include "ovsdb/pvrdma-idl.h"
#include "stream-ssl.h"
#include "svec.h"

static const char hosts_query[] =
    "[\"Pvrdma\",{\"op\":\"select\",\"table\":\"Host\",\"where\":[],"
    "\"columns\":[\"name\",\"encap_ip\",\"encap_port\",\"version\"]}]";

/* Starts to probe the data and the control port of 'host'. */
static void
start_peer_probes(const struct doctor *doctor, struct probe probes[2],
                  const struct json *host)
{
    long long int port = probe_get_integer(host, "encap_port");
    char ip[INET6_ADDRSTRLEN];
    struct in6_addr address;

    probe_start_agent(&probes[1], probe_get_string(host, "encap_ip"), port);

    /* The kernel accepts connections for an agent that stands still.  But an
     * agent with keys is silent, too, to a caller without. */
    probes[1].needs_hello = doctor->remote && !doctor->keys.certificate
                            && !strstr(doctor->remote, "ssl:");
    if (probes[1].error == EDESTADDRREQ) {
        probes[0] = probes[1];
    } else {
        free(value_parse_ip(probe_get_string(host, "encap_ip"), &address));
        value_format_ip(&address, ip);
        probe_start_data(&probes[0], ip, port, doctor->timeout_ms);
    }
}

/* Reports it if the control connection 'probe' to 'host' has failed for the
 * period of that host's certificate.  Returns true if so. */
static bool
report_expired_peer(struct doctor *doctor, const struct json *host,
                    const struct probe *probe)
{
    const char *ip = probe_get_string(host, "encap_ip");
    char *target = xasprintf(strchr(ip, ':') ? "ssl:[%s]:%lld" : "ssl:%s:%lld",
                             ip, probe_get_integer(host, "encap_port") + 1);
    struct expiry_chain chain;

    doctor_fetch_expiry(doctor, target, probe, &chain);
    free(target);

    bool is_ca = expiry_is_invalid(&chain.ca);
    if (!is_ca && !expiry_is_invalid(&chain.leaf)) {
        return false;
    }

    char *state = expiry_format(is_ca ? &chain.ca : &chain.leaf);
    doctor_report(doctor, DOCTOR_FAIL, "peer",
                  "issue a new one, or correct the clock",
                  "%s, control port: its %scertificate %s",
                  probe_get_string(host, "name"), is_ca ? "CA's " : "", state);
    free(state);
    return true;
}

/* Does the agent say 'fact' of the host 'peer'? */
static bool
is_said_of(const struct doctor *doctor, const struct json *peer,
           const char *fact)
{
    const struct json *hosts = probe_get(doctor->health, "hosts", JSON_ARRAY);
    const struct json *host = NULL;

    for (size_t i = 0; (host = probe_get_element(hosts, i)); i++) {
        if (!strcmp(probe_get_string(host, "name"),
                    probe_get_string(peer, "name"))) {
            return probe_get(host, fact, JSON_TRUE);
        }
    }
    return false;
}

/* Reports on 'host', whose data and control port were probed by 'probes'. */
static void
report_peer(struct doctor *doctor, const struct json *host,
            const struct probe probes[2])
{
    const char *version = probe_get_string(host, "version");
    const char *name = probe_get_string(host, "name");

    if (probes[0].error == EDESTADDRREQ) {
        doctor_report(doctor, DOCTOR_FAIL, "peer",
                      "set external_ids:pvrdma-encap-ip on that host",
                      "%s has no valid address", name);
        return;
    }
    if (is_said_of(doctor, host, "drained") && probes[0].error
        && probes[1].error) {
        doctor_report(doctor, DOCTOR_OK, "peer", NULL, "%s is drained, and "
                      "does not answer", name);
        return;
    }
    if (!probes[0].error && probes[1].error == ETIMEDOUT) {
        doctor_report(doctor, DOCTOR_FAIL, "peer", "check that ovs-pvrdmad "
                      "runs there, that the firewall has the port open, and "
                      "that both hosts have keys or neither",
                      "%s, control port %lld at %s: no answer from the agent, "
                      "although its machine is up", name,
                      probe_get_integer(host, "encap_port") + 1,
                      probe_get_string(host, "encap_ip"));
        return;
    }
    for (int i = 0; i < 2; i++) {
        int error = probes[i].error;

        if (error == EMSGSIZE) {
            doctor_report(doctor, DOCTOR_FAIL, "peer", DATA_PROBE_MTU_REMEDY,
                          "the way to %s drops large packets: a TCP segment "
                          "of %d bytes did not arrive", name,
                          probes[i].data.size);
            continue;
        }
        if (i && error && report_expired_peer(doctor, host, &probes[i])) {
            continue;
        }
        doctor_report(doctor, error ? DOCTOR_FAIL : DOCTOR_OK, "peer",
                      error == ECONNREFUSED
                      ? "start ovs-pvrdmad there, or open the port in its "
                        "firewall"
                      : error == EPROTO || error == EOF || error == ECONNRESET
                      ? "give both hosts keys from the same CA"
                      : "check routes and firewalls; \"pvrdma-ctl host-del\" "
                        "removes a host that is gone",
                      "%s, %s port %lld at %s: %s", name,
                      i ? "control" : "data",
                      probe_get_integer(host, "encap_port") + i,
                      probe_get_string(host, "encap_ip"),
                      error ? probe_strerror(&probes[i]) : "reachable");
    }
    doctor_read_clock(doctor, name, &probes[1]);
    if (version[0] && strcmp(version, PVRDMA_VERSION)) {
        doctor_report(doctor, DOCTOR_WARN, "version", "finish the upgrade",
                      "host %s runs %s, this is " PVRDMA_VERSION, name,
                      version);
    }
}

/* Probes the 'n' 'peers' as the agent reaches them: from this host's encap-ip,
 * and from the route's address if only that connects, unless IPsec keeps the
 * agent from that one. */
static void
probe_peers(const struct doctor *doctor, const struct json *peers[], size_t n,
            struct probe probes[])
{
    struct in6_addr own = in6addr_any;

    free(value_parse_ip(doctor->encap_ip ? doctor->encap_ip : "", &own));
    source_address_set(&own);
    for (size_t i = 0; i < n; i++) {
        start_peer_probes(doctor, &probes[2 * i], peers[i]);
    }
    source_address_set(NULL);
    probe_run(probes, 2 * n, doctor->timeout_ms);

    for (size_t i = 0; i < n && !IN6_IS_ADDR_UNSPECIFIED(&own); i++) {
        int error = probes[2 * i].error;

        if ((error == ETIMEDOUT || error == ENETUNREACH)
            && !is_said_of(doctor, peers[i], "fixed_source")
            && probes[2 * i + 1].error && !source_address_is_default(
                &own, probe_get_string(peers[i], "encap_ip"))) {
            probe_uninit(&probes[2 * i]);
            probe_uninit(&probes[2 * i + 1]);
            start_peer_probes(doctor, &probes[2 * i], peers[i]);
        }
    }
    probe_run(probes, 2 * n, doctor->timeout_ms);
}

/* Checks each other host in the array 'hosts'. */
static void
check_peers(struct doctor *doctor, const struct json *hosts)
{
    size_t n_max = json_array_size(hosts), n = 0;
    const struct json **peers = xcalloc(n_max + 1, sizeof(struct json *));
    struct probe *probes = xcalloc(2 * n_max + 1, sizeof *probes);

    for (size_t i = 0; i < n_max; i++) {
        const struct json *host = json_array_at(hosts, i);

        if (!nullable_string_is_equal(probe_get_string(host, "name"),
                                      doctor->host)) {
            peers[n++] = host;
        }
    }
    probe_peers(doctor, peers, n, probes);
    if (n && doctor->encap_ip && !doctor->encap_ip[0]) {
        doctor_report(doctor, DOCTOR_FAIL, "peer", "ovs-vsctl set "
                      "Open_vSwitch . external_ids:pvrdma-encap-ip=ADDRESS",
                      "other hosts have no address for this one");
    }
    for (size_t i = 0; i < n; i++) {
        report_peer(doctor, peers[i], &probes[2 * i]);
        probe_uninit(&probes[2 * i]);
        probe_uninit(&probes[2 * i + 1]);
    }
    free(probes);
    free(peers);
}

/* Adds the servers in the list 'remote' to 'servers'. */
static void
parse_servers(const char *remote, struct svec *servers)
{
    char *copy = xstrdup(remote);
    char *save = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        for (char *p = s; *p && *p != ':'; p++) {
            *p = (char) tolower((unsigned char) *p);
        }
        if (strncmp(s, "cid:", 4) != 0) {
            svec_add(servers, s);
        }
    }
    free(copy);
}

/* Reports on 'server', which was asked for its hosts and its schema by
 * 'probes'.  'status' is how much its failure matters. */
static void
report_server(struct doctor *doctor, const char *server,
              const struct probe probes[2], enum doctor_status status)
{
    const char *schema = probe_get_string(probes[1].result, "version");
    bool needs_keys = (!strncmp(server, "ssl:", 4)
                       && !stream_ssl_is_configured());
    char *owner = xasprintf("server %s", server);
    struct expiry_chain chain;

    doctor_fetch_expiry(doctor, server, &probes[0], &chain);

    bool in_period = doctor_check_expiry(doctor, &chain, owner,
                                         DOCTOR_RENEW_SERVER);
    free(owner);
    if (probe_get_rows(&probes[0], 0)) {
        bool old = schema[0] && strverscmp(schema, pvrec_get_db_version()) < 0;

        doctor_report(doctor, !old ? DOCTOR_OK
                      : schema_version_is_refused(schema) ? DOCTOR_FAIL
                      : DOCTOR_WARN, "database", SCHEMA_REMEDY,
                      "%s answers, with %sschema %s", server,
                      old ? "the older " : "", schema);
    } else if (needs_keys || probes[0].error == EACCES) {
        doctor_report(doctor,
                      needs_keys && !doctor->keys_closed ? status
                                                         : DOCTOR_SKIP,
                      "database", "run this command as root, or give "
                      "--private-key, --certificate and --ca-cert",
                      "%s cannot be asked without %s", server,
                      needs_keys ? "valid keys" : "access to its socket");
    } else if (!in_period) {
        bool is_ca = expiry_is_invalid(&chain.ca);
        char *state = expiry_format(is_ca ? &chain.ca : &chain.leaf);

        doctor_report(doctor, status, "database", DOCTOR_RENEW_SERVER,
                      "%s: its %scertificate %s", server, is_ca ? "CA's " : "",
                      state);
        free(state);
    } else {
        doctor_report(doctor, status, "database",
                      "start the server (\"pvrdma-cluster status\" there), or "
                      "correct external_ids:pvrdma-remote or the keys",
                      "%s: %s", server, probes[0].error
                      ? probe_strerror(&probes[0]) : "it has no table Host");
    }
}

/* Asks each server in 'remote'.  Returns the rows of table Host, which the
 * caller destroys, or NULL.  An 'optional' database may be absent. */
static struct json *
check_servers(struct doctor *doctor, const char *remote, bool optional)
{
    struct svec servers = SVEC_EMPTY_INITIALIZER;
    const char *answering = NULL;
    struct json *hosts = NULL;

    parse_servers(remote, &servers);

    struct probe *probes = xcalloc(2 * servers.n + 1, sizeof *probes);
    for (size_t i = 0; i < servers.n; i++) {
        probe_start(&probes[2 * i], servers.names[i], "transact", hosts_query);
        probe_start(&probes[2 * i + 1], servers.names[i], "get_schema",
                    "[\"Pvrdma\"]");
    }
    probe_run(probes, 2 * servers.n, doctor->timeout_ms);
    for (size_t i = 0; i < servers.n && !hosts; i++) {
        const struct json *rows = probe_get_rows(&probes[2 * i], 0);

        hosts = rows ? json_clone(rows) : NULL;
        answering = rows ? servers.names[i] : NULL;
    }
    for (size_t i = 0; i < servers.n; i++) {
        if (hosts || !optional) {
            report_server(doctor, servers.names[i], &probes[2 * i],
                          hosts ? DOCTOR_WARN : DOCTOR_FAIL);
        } else {
            doctor_report(doctor, DOCTOR_OK, "database", NULL,
                          "a host outside a cluster needs none");
        }
        probe_uninit(&probes[2 * i]);
        probe_uninit(&probes[2 * i + 1]);
    }
    if (answering) {
        doctor_check_definitions(doctor, answering);
    }
    free(probes);
    svec_destroy(&servers);
    return hosts;
}

/* Checks the way to the host 'name', which the agent knows. */
void
doctor_check_peer(struct doctor *doctor, const char *name)
{
    const struct json *hosts = probe_get(doctor->health, "hosts", JSON_ARRAY);
    const struct json *host = NULL;
    struct probe probes[2];

    for (size_t i = 0; (host = probe_get_element(hosts, i)); i++) {
        if (!strcmp(probe_get_string(host, "name"), name)) {
            probe_peers(doctor, &host, 1, probes);
            report_peer(doctor, host, probes);
            probe_uninit(&probes[0]);
            probe_uninit(&probes[1]);
            return;
        }
    }
    doctor_report(doctor, DOCTOR_FAIL, "peer", "run \"pvrdma-ctl doctor\"",
                  "the agent has not told the address of host %s", name);
}

/* Returns the rows of table Host, which the caller destroys, or NULL. */
struct json *
doctor_check_database(struct doctor *doctor)
{
    bool in_cluster = doctor->remote && doctor->remote[0];
    struct json *hosts = NULL;

    if (in_cluster || doctor->db) {
        hosts = check_servers(doctor, in_cluster ? doctor->remote : doctor->db,
                              false);
    } else if (doctor->remote) {
        char *local = xasprintf("unix:%s/db.sock", ovs_rundir());

        hosts = check_servers(doctor, local, true);
        free(local);
    } else {
        doctor_report(doctor, DOCTOR_SKIP, "database", "name it with --db",
                      "its address is unknown without ovsdb-server");
    }
    if (in_cluster
        && probe_get(doctor->health, "database_connected", JSON_FALSE)) {
        doctor_report(doctor, DOCTOR_FAIL, "database",
                      "most of the servers must run and reach each other; "
                      "the agent then reconnects within seconds",
                      "the agent is not connected");
    }
    return hosts;
}

/* Checks the database, and the hosts that it or the agent knows. */
void
doctor_check_cluster(struct doctor *doctor)
{
    const struct json *known = probe_get(doctor->health, "hosts", JSON_ARRAY);
    bool in_cluster = doctor->remote && doctor->remote[0];
    struct json *hosts = doctor_check_database(doctor);

    if (hosts || known) {
        check_peers(doctor, hosts ? hosts : known);
    } else if (in_cluster) {
        doctor_report(doctor, DOCTOR_SKIP, "peer", NULL,
                      "hosts are unknown without the database and the agent");
    }
    doctor_check_clocks(doctor);
    json_destroy(hosts);
}
