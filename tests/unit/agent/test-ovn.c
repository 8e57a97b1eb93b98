/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/ovn.h"

#include "test-agent.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "openvswitch/dynamic-string.h"
#include "smap.h"
#include "util.h"
#include "vswitch-idl.h"

/* Initializes 'map' from "KEY=VALUE KEY=VALUE ...". */
static void
parse_map(struct smap *map, const char *text)
{
    char *copy = xstrdup(text);
    char *save = NULL;

    smap_init(map);
    for (char *word = strtok_r(copy, " ", &save); word;
         word = strtok_r(NULL, " ", &save)) {
        const char *key = strsep(&word, "=");

        smap_add(map, key, word);
    }
    free(copy);
}

/* Checks that of three bridges, each with 'bridge_text' as its external_ids,
 * those in 'expected' are OVN's. */
static void
check_bridges(const char *host_text, const char *bridge_text,
              const char *expected)
{
    static const char *const names[] = { "br-int", "a", "b" };
    struct ds managed = DS_EMPTY_INITIALIZER;
    struct smap bridge_ids;
    struct smap host_ids;

    parse_map(&host_ids, host_text);
    parse_map(&bridge_ids, bridge_text);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (ovn_manages_bridge(&host_ids, names[i], &bridge_ids)) {
            ds_put_format(&managed, "%s ", names[i]);
        }
    }
    ds_chomp(&managed, ' ');
    if (strcmp(ds_cstr(&managed), expected) != 0) {
        printf("\"%s\" gives \"%s\"\n", host_text, ds_cstr(&managed));
    }
    CU_ASSERT_STRING_EQUAL(ds_cstr(&managed), expected);
    ds_destroy(&managed);
    smap_destroy(&bridge_ids);
    smap_destroy(&host_ids);
}

static void
test_ovn_finds_configured_bridges(void)
{
    check_bridges("", "", "");
    check_bridges("system-id=h1 ovn-remote=", "", "");
    check_bridges("ovn-remote=r", "", "br-int");
    check_bridges("ovn-remote=r ovn-bridge=", "", "br-int");
    check_bridges("ovn-remote=r ovn-bridge=a", "", "a");
    check_bridges("ovn-bridge=a", "", "a");
}

static void
test_ovn_finds_bridges_of_each_chassis(void)
{
    check_bridges("system-id=h1 ovn-remote=r ovn-bridge-h1=a", "", "a");
    check_bridges("system-id=h1 ovn-bridge=b ovn-bridge-h1=a", "", "a");
    check_bridges("system-id=h1 ovn-remote=r ovn-bridge-x=a", "", "br-int a");
    check_bridges("system-id=h1 ovn-remote-x=r", "", "br-int");
    check_bridges("ovn-remote-x=r ovn-bridge-x=a ovn-bridge-y=b", "", "a b");
    check_bridges("ovn-bridge-remote1=a", "", "a");
    check_bridges("system-id=mappings-1 ovn-bridge-mappings-1=a", "", "a");
}

static void
test_ovn_ignores_other_settings(void)
{
    check_bridges("ovn-bridge-mappings=a ovn-bridge-mappings-x=a "
                  "ovn-bridge-datapath-type=b ovn-bridge-remote=b "
                  "ovn-remote-probe-interval=5 ovn-remote-probe-interval-x=5",
                  "", "");
}

static void
test_ovn_finds_keys_of_a_controller(void)
{
    check_bridges("", "ovn-startup-ts=1", "br-int");
    check_bridges("", "ovn-nb-cfg=1", "br-int");
    check_bridges("", "ct-zone-vm1=1", "br-int");
    check_bridges("", "bridge-id=br-int", "");
    check_bridges("ovn-bridge=a", "ovn-nb-cfg=1", "a");
    check_bridges("system-id=h1 ovn-bridge=b ovn-bridge-h1=a", "ovn-nb-cfg=1",
                  "a b");
}

/* Returns the role of a port on 'bridge' of a host with OVN.  'companion_ids'
 * and 'bypass' may be NULL. */
static enum ovn_role
get_role(const char *bridge, const char *own_ids, const char *companion_ids,
         const char *bypass)
{
    struct ovsrec_bridge br = { .name = CONST_CAST(char *, bridge) };
    struct ovsrec_interface iface = { .name = NULL };
    struct ovsrec_interface tap = { .name = NULL };
    struct smap host_ids;

    parse_map(&host_ids, "ovn-remote=r");
    parse_map(&iface.external_ids, own_ids);
    parse_map(&tap.external_ids, companion_ids ? companion_ids : "");
    smap_init(&br.external_ids);
    smap_init(&br.other_config);
    if (bypass) {
        smap_add(&br.other_config, "pvrdma-bypass-ovn", bypass);
    }

    enum ovn_role role = ovn_get_role(&host_ids, &br, &iface,
                                      companion_ids ? &tap : NULL);
    smap_destroy(&br.other_config);
    smap_destroy(&tap.external_ids);
    smap_destroy(&iface.external_ids);
    smap_destroy(&host_ids);
    return role;
}

static void
test_ovn_gives_roles(void)
{
    CU_ASSERT_EQUAL(get_role("a", "iface-id=p", NULL, NULL), OVN_ROLE_NONE);
    CU_ASSERT_EQUAL(get_role("br-int", "", NULL, NULL), OVN_ROLE_UNBOUND);
    CU_ASSERT_EQUAL(get_role("br-int", "iface-id=", "attached-mac=m", "true"),
                    OVN_ROLE_UNBOUND);
    CU_ASSERT_EQUAL(get_role("br-int", "iface-id=p", "", NULL),
                    OVN_ROLE_TENANT);
    CU_ASSERT_EQUAL(get_role("br-int", "", "iface-id=p", NULL),
                    OVN_ROLE_TENANT);
}

static void
test_ovn_takes_only_a_true_opt_in(void)
{
    static const char *const yes[] = { "true", "True", " YES ", "on", "1" };
    static const char *const no[] = { "false", "no", "Off", "0", "", "ture" };

    for (size_t i = 0; i < ARRAY_SIZE(yes); i++) {
        CU_ASSERT_EQUAL(get_role("br-int", "iface-id=p", NULL, yes[i]),
                        OVN_ROLE_BYPASSING);
    }
    for (size_t i = 0; i < ARRAY_SIZE(no); i++) {
        CU_ASSERT_EQUAL(get_role("br-int", "iface-id=p", NULL, no[i]),
                        OVN_ROLE_TENANT);
    }
}

CU_TestInfo ovn_tests[] = {
    { "finds configured bridges", test_ovn_finds_configured_bridges },
    { "finds bridges of each chassis",
      test_ovn_finds_bridges_of_each_chassis },
    { "ignores other settings", test_ovn_ignores_other_settings },
    { "finds keys of a controller", test_ovn_finds_keys_of_a_controller },
    { "gives roles", test_ovn_gives_roles },
    { "takes only a true opt-in", test_ovn_takes_only_a_true_opt_in },
    CU_TEST_INFO_NULL,
};
