/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "test-agent.h"

#include <CUnit/Basic.h>

#include "support/cunit-run.h"

int
main(void)
{
    CU_SuiteInfo suites[] = {
        { "array-sources", NULL, NULL, NULL, NULL, array_sources_tests },
        { "attempt-window", NULL, NULL, NULL, NULL, attempt_window_tests },
        { "backlog", NULL, NULL, NULL, NULL, backlog_tests },
        { "claims", NULL, NULL, NULL, NULL, claims_tests },
        { "events", NULL, NULL, NULL, NULL, events_tests },
        { "far-share", NULL, NULL, NULL, NULL, far_share_tests },
        { "file-replace", NULL, NULL, NULL, NULL, file_replace_tests },
        { "handover", NULL, NULL, NULL, NULL, handover_tests },
        { "hca-state", NULL, NULL, NULL, NULL, hca_state_tests },
        { "hca-watch", NULL, NULL, NULL, NULL, hca_watch_tests },
        { "host-config", NULL, NULL, NULL, NULL, host_config_tests },
        { "last state", NULL, NULL, NULL, NULL, last_state_tests },
        { "lease", NULL, NULL, NULL, NULL, lease_tests },
        { "stream-machine", NULL, NULL, NULL, NULL, stream_machine_tests },
        { "path", NULL, NULL, NULL, NULL, path_tests },
        { "path-combos", NULL, NULL, NULL, NULL, path_combo_tests },
        { "port-msg", NULL, NULL, NULL, NULL, port_msg_tests },
        { "port-options", NULL, NULL, NULL, NULL, port_options_tests },
        { "rules", NULL, NULL, NULL, NULL, rules_tests },
        { "separation", NULL, NULL, NULL, NULL, separation_tests },
        { "walk", NULL, NULL, NULL, NULL, walk_tests },
        { "stall-guard", NULL, NULL, NULL, NULL, stall_guard_tests },
        { "ticket", NULL, NULL, NULL, NULL, ticket_tests },
        { "uplink-options", NULL, NULL, NULL, NULL, uplink_options_tests },
        { "text", NULL, NULL, NULL, NULL, text_tests },
        { "value", NULL, NULL, NULL, NULL, value_tests },
        CU_SUITE_INFO_NULL,
    };

    if (CU_initialize_registry() || CU_register_suites(suites)) {
        return 99;
    }
    return cunit_run();
}
