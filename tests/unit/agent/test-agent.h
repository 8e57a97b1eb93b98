/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef TEST_AGENT_H
#define TEST_AGENT_H 1

/* The suites that tests/unit/test-agent runs: each ends with an entry whose
 * name is NULL. */

#include <CUnit/CUnit.h>

extern CU_TestInfo array_sources_tests[];
extern CU_TestInfo attempt_window_tests[];
extern CU_TestInfo backlog_tests[];
extern CU_TestInfo claims_tests[];
extern CU_TestInfo events_tests[];
extern CU_TestInfo far_share_tests[];
extern CU_TestInfo file_replace_tests[];
extern CU_TestInfo handover_tests[];
extern CU_TestInfo hca_state_tests[];
extern CU_TestInfo hca_watch_tests[];
extern CU_TestInfo host_config_tests[];
extern CU_TestInfo last_state_tests[];
extern CU_TestInfo lease_tests[];
extern CU_TestInfo stream_machine_tests[];
extern CU_TestInfo path_combo_tests[];
extern CU_TestInfo path_tests[];
extern CU_TestInfo port_msg_tests[];
extern CU_TestInfo port_options_tests[];
extern CU_TestInfo rules_tests[];
extern CU_TestInfo separation_tests[];
extern CU_TestInfo walk_tests[];
extern CU_TestInfo stall_guard_tests[];
extern CU_TestInfo text_tests[];
extern CU_TestInfo ticket_tests[];
extern CU_TestInfo uplink_options_tests[];
extern CU_TestInfo value_tests[];

#endif /* tests/unit/agent/test-agent.h */
