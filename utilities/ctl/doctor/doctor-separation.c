/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The findings on ports that a bridge's OpenFlow rules cannot bind: those that
 * are closed, those that the upgrade will close, and those that are still
 * open. */

#include <config.h>

#include <stdlib.h>
#include <string.h>

#include "agent/config/policy.h"
#include "base/text.h"
#include "common/definition.h"
#include "common/peer-list.h"
#include "common/value.h"
#include "ctl/base/probe.h"
#include "ctl/db/pvctl.h"
#include "ctl/doctor/doctor.h"
#include "util.h"

/* The first release whose agent closes such ports. */
#define CLOSING_RELEASE "0.10.0"

/* Returns the malloc()ed command that gives a port the list 'peers'. */
static char *
format_listing(const char *bridge, const char *name, bool is_defined,
               const char *peers)
{
    char *setting = xasprintf(is_defined ? "peers=%s"
                              : "other_config:pvrdma-allowed-peers=\"%s\"",
                              peers);
    size_t size = TEXT_QUOTED_SIZE(strlen(setting));
    char *word = xmalloc(size);

    const char *quoted = text_quote(word, size, setting);
    char *command = is_defined
                    ? xasprintf("pvrdma-ctl port-set %s %s %s",
                                SHELL_WORD(bridge), SHELL_WORD(name), quoted)
                    : xasprintf("ovs-vsctl set Interface %s %s",
                                SHELL_WORD(name), quoted);
    free(setting);
    free(word);
    return command;
}

static bool
is_defined(const struct doctor *doctor, const char *name)
{
    return probe_get(probe_get(doctor->health, "defined", JSON_OBJECT), name,
                     JSON_TRUE);
}

/* Returns the malloc()ed commands that separate 'port', as the agent shows it,
 * from other tenants. */
char *
doctor_format_separation(const struct doctor *doctor, const struct json *port)
{
    const char *bridge = probe_get_string(port, "bridge");
    const char *name = probe_get_string(port, "port");
    char *list = format_listing(bridge, name, is_defined(doctor, name),
                                "PEER,...");
    char *vlan = is_defined(doctor, name)
                 ? xasprintf("pvrdma-ctl port-set %s %s vlan=VLAN",
                             SHELL_WORD(bridge), SHELL_WORD(name))
                 : xasprintf("ovs-vsctl set Port %s tag=VLAN",
                             SHELL_WORD(name));
    char *all = xasprintf("\"%s\", or \"%s\", or, if all tenants may reach "
                          "each other, \"ovs-vsctl set Bridge %s other_config:"
                          POLICY_RULES_KEY "=warn\"; see "
                          "Documentation/howto/ovn.rst", vlan, list,
                          SHELL_WORD(bridge));

    free(list);
    free(vlan);
    return all;
}

/* Does the Bridge 'row' have rules, and enforce them?  A set of one element
 * comes without the word "set". */
static bool
is_ruled(const struct json *row)
{
    const struct json *controllers = probe_get_element(
        probe_get(row, "controller", JSON_ARRAY), 1);
    const char *rules = probe_get_key(row, "other_config", POLICY_RULES_KEY);
    bool bypass = false;

    free(value_parse_bool(probe_get_key(row, "other_config",
                                        POLICY_BYPASS_KEY), &bypass));
    return !(rules[0] ? value_is_word(rules, "warn") : bypass)
           && (!strcmp(probe_get_string(row, "fail_mode"), "secure")
               || (controllers && (controllers->type == JSON_STRING
                                   || probe_get_element(controllers, 0))));
}

static bool
has_list(const struct doctor *doctor, const char *bridge, const char *name,
         const struct json *row)
{
    const char *own = probe_get_key(row, "other_config",
                                    "pvrdma-allowed-peers");
    const char *list = own[0] ? own : probe_get_key(row, "external_ids",
                                                    DEFINITION_PEERS);
    char *key = xasprintf("%s/%s", bridge, name);
    bool is_listed = sset_contains(&doctor->listed, key);

    free(key);
    return is_listed
           || (list[0] ? !value_is_word(list, "everybody")
               : probe_get_key(row, "other_config", "pvrdma-pod")[0] != '\0');
}

/* Tells what the upgrade of this host's agent will do to 'port'. */
static void
foretell(struct doctor *doctor, const struct json *port)
{
    const char *bridge = probe_get_string(port, "bridge");
    const char *name = probe_get_string(port, "port");
    const struct json *row = probe_find(doctor->interfaces, "name", name);
    bool has_companion = probe_get_key(row, "options", "companion")[0];

    if (!row || !is_ruled(probe_find(doctor->bridges, "name", bridge))
        || probe_get_integer(port, "vlan")
        || has_list(doctor, bridge, name, row)
        || probe_get(port, "unseparated", JSON_TRUE)) {
        return;
    }

    char *remedy = doctor_format_separation(doctor, port);
    doctor_report(doctor, DOCTOR_WARN, "upgrade", remedy,
                  "the upgrade closes %s%s, since bridge %s has OpenFlow "
                  "rules and the port has %s VLAN or list of peers; peers in "
                  "use stay until its VM or last program ends", name,
                  has_companion ? " to native endpoints and to ports without "
                  "a companion" : "", bridge,
                  has_companion ? "no" : "no companion,");
    free(remedy);
}

/* Checks 'port', as the agent shows it. */
void
doctor_check_separation(struct doctor *doctor, const struct json *port)
{
    const char *version = probe_get_string(doctor->health, "version");
    const char *bridge = probe_get_string(port, "bridge");
    const char *kept = probe_get_string(port, "kept_peers");
    const char *name = probe_get_string(port, "port");
    char *remedy = NULL;

    if (version[0] && strverscmp(version, CLOSING_RELEASE) < 0) {
        foretell(doctor, port);
    } else if (probe_get(port, "surveying", JSON_TRUE)) {
        doctor_report(doctor, DOCTOR_WARN, "rules", "repeat this check once "
                      "the port has been up here for 10 s", "%s is as open "
                      "as under release 0.9.0 until the agent knows its "
                      "connections", name);
    } else if (kept[0]) {
        remedy = format_listing(bridge, name, is_defined(doctor, name), kept);
        doctor_report(doctor, DOCTOR_WARN, "rules", remedy, "%s still reaches "
                      "%s without the OpenFlow rules; a list of peers makes "
                      "that last, and must have all its other peers too", name,
                      kept);
    } else if (probe_get(port, "natives_closed", JSON_TRUE)) {
        remedy = doctor_format_separation(doctor, port);
        doctor_report(doctor, DOCTOR_WARN, "native", remedy, "%s reaches no "
                      "array or other native endpoint, since the OpenFlow "
                      "rules of bridge %s cannot be asked for those", name,
                      bridge);
    }
    free(remedy);
}

static void
report_kept(struct doctor *doctor, const struct pvrec_port_binding *b)
{
    struct sset peers = SSET_INITIALIZER(&peers);

    sset_add_array(&peers, b->kept_peers, b->n_kept_peers);

    char *kept = peer_list_format(&peers);
    char *remedy = xasprintf("run \"pvrdma-ctl doctor %s\" there",
                             SHELL_WORD(b->port));
    doctor_report(doctor, DOCTOR_WARN, "rules", remedy, "%s on %s still "
                  "reaches %s without the OpenFlow rules, as before the "
                  "upgrade", b->port, b->host, kept);
    sset_destroy(&peers);
    free(remedy);
    free(kept);
}

/* Lists the ports of the cluster that are still open.  A host of release 0.9.0
 * does not tell its bridge's kind, so those of the other hosts stand for it.
 */
void
doctor_summarize_separation(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    struct sset ruled = SSET_INITIALIZER(&ruled);
    const struct pvrec_port_binding *b = NULL;
    const struct pvrec_port *port = NULL;
    const struct json *row = NULL;

    for (size_t i = 0; (row = probe_get_element(doctor->bridges, i)); i++) {
        if (is_ruled(row)) {
            sset_add(&ruled, probe_get_string(row, "name"));
        }
    }
    PVREC_PORT_BINDING_FOR_EACH (b, idl) {
        if (b->n_ruled && b->ruled[0]) {
            sset_add(&ruled, b->switch_);
        }
    }
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        b = pvctl_port_holder(port);
        if (b && b->n_kept_peers && b->n_ruled && b->ruled[0]) {
            report_kept(doctor, b);
        } else if (b && b->up && !b->n_ruled && !b->vlan
                   && !port->n_allowed_peers
                   && !smap_get(&b->options, "allowed-peers")
                   && sset_contains(&ruled, b->switch_)) {
            doctor_report(doctor, DOCTOR_WARN, "rules", "upgrade that host "
                          "and convert the database (howto/upgrading)",
                          "%s on %s has no VLAN or list of peers, and may "
                          "still be open where the OpenFlow rules cannot be "
                          "asked", b->port, b->host);
        }
    }
    sset_destroy(&ruled);
}
