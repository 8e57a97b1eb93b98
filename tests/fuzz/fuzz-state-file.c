/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The agent's state files: any bytes as a file, and any JSON as the policy and
 * as a port's last good settings.  Also any text as a key and as a value. */

#include <config.h>

#include "agent/util/scope.h"
#include "fuzz/fuzz.h"

#include "agent/cluster/last-policy.h"
#include "agent/cluster/last-view.h"
#include "agent/cluster/policy-rules.h"
#include "agent/cluster/grace-period.h"
#include "agent/cluster/remote-hosts.h"
#include "agent/cluster/remote-ports.h"
#include "agent/config/host-rows.h"
#include "agent/config/last-good.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "common/state-file.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "sset.h"
#include "util.h"
#include "vswitch-idl.h"

static void
fuzz_policy(const struct json *json)
{
    bool restored = last_policy_restore(json);
    struct json *rules = policy_rules_collect(&scope_of_all);

    FUZZ_CHECK(policy_rules_are_valid(rules));
    FUZZ_CHECK(restored || shash_is_empty(json_object(rules)));
    json_destroy(rules);
    last_policy_destroy();
}

static void
fuzz_view(const struct json *json)
{
    last_view_configure("h1", "instance", "");
    FUZZ_CHECK(last_view_restore(json)
               || hmap_is_empty(remote_hosts_get_all()));
    grace_period_restore(json);
    json_destroy(grace_period_save());
    remote_ports_clear();
    last_view_destroy();
}

/* Whatever the record holds, the options in force are valid. */
static void
fuzz_last_good(const struct json *json)
{
    struct ovsrec_interface iface = { .name = "p1", .type = "pvrdma" };
    const struct json *asked = state_file_member(json, "asked", JSON_OBJECT);
    const struct shash_node *node;

    smap_init(&iface.other_config);
    smap_init(&iface.external_ids);
    smap_init(&iface.options);
    smap_add(&iface.options, "max-shm", "lots");
    if (asked) {
        SHASH_FOR_EACH (node, json_object(asked)) {
            const struct json *value = node->data;

            if (value->type == JSON_STRING) {
                smap_replace(&iface.options, node->name, json_string(value));
            }
        }
    }

    struct last_good *good = last_good_create(&iface, json);
    if (good) {
        struct port_options options;

        FUZZ_CHECK(!port_options_parse("p1", &good->options, &options));
        port_options_uninit(&options);
    }
    last_good_destroy(good);
    smap_destroy(&iface.options);
}

static bool
is_defined(const char *bridge OVS_UNUSED, const char *name OVS_UNUSED,
           const struct smap *ids OVS_UNUSED)
{
    return true;
}

static void
fuzz_host(const struct json *json)
{
    static struct ovsdb_idl *idl;

    idl = idl ? idl : ovsdb_idl_create_unconnected(&ovsrec_idl_class, true);

    struct ovsdb_idl_txn *txn = ovsdb_idl_txn_create(idl);
    const struct ovsrec_open_vswitch *root = ovsrec_open_vswitch_insert(txn);
    struct sset names = SSET_INITIALIZER(&names);

    host_rows_repair(json, &scope_of_all, is_defined, root, txn, &names);
    sset_destroy(&names);
    host_rows_restore(json, root, txn);
    FUZZ_CHECK(!host_rows_conflict(json, root, "system-id"));
    ovsdb_idl_txn_destroy(txn);
}

static void
fuzz_values(const char *text)
{
    static const struct setting_place place = { "Interface", "p1",
                                                "other_config" };
    uint16_t number;

    free(setting_check(&place, text, ""));
    free(setting_check(&place, "pvrdma-allowed-peers", text));
    free(value_parse_vlan(text, &number));
    free(value_parse_tcp_port(text, UINT16_MAX, &number));
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = xmemdup0((const char *) data, size);
    struct json *json = json_from_string(text);

    json_destroy(state_file_decode((const char *) data, size));
    fuzz_policy(json);
    fuzz_view(json);
    fuzz_last_good(json);
    fuzz_host(json);
    fuzz_values(text);
    json_destroy(json);
    free(text);
    return 0;
}
