# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# Unit tests of the agent's pure modules; included by
# vswitchd-plugin/automake.mk.
if HAVE_CUNIT
AGENT_UNIT_LIBS = $(AGENT_LIBS) $(OVS_LIBOPENVSWITCH) \
	$(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA) -lcunit
check_PROGRAMS += tests/unit/test-agent
TESTS += tests/unit/test-agent
tests_unit_test_agent_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_agent_SOURCES = \
	tests/unit/agent/test-agent.c \
	tests/unit/agent/test-agent.h \
	tests/unit/agent/test-array-sources.c \
	tests/unit/agent/test-attempt-window.c \
	tests/unit/agent/test-backlog.c \
	tests/unit/agent/test-claims.c \
	tests/unit/agent/test-events.c \
	tests/unit/agent/test-far-share.c \
	tests/unit/agent/test-file-replace.c \
	tests/unit/agent/test-handover.c \
	tests/unit/agent/test-hca-state.c \
	tests/unit/agent/test-hca-watch.c \
	tests/unit/agent/test-host-config.c \
	tests/unit/agent/test-last-state.c \
	tests/unit/agent/test-lease.c \
	tests/unit/agent/test-path-combos.c \
	tests/unit/agent/test-path.c \
	tests/unit/agent/test-port-msg.c \
	tests/unit/agent/test-port-options.c \
	tests/unit/agent/test-rules.c \
	tests/unit/agent/test-separation.c \
	tests/unit/agent/test-stall-guard.c \
	tests/unit/agent/test-stream-machine.c \
	tests/unit/agent/test-ticket.c \
	tests/unit/agent/test-uplink-options.c \
	tests/unit/agent/test-text.c \
	tests/unit/agent/test-value.c \
	tests/unit/agent/test-walk.c
tests_unit_test_agent_LDADD = $(AGENT_UNIT_LIBS)

# Plays two endpoints, and the rest of their agents.
check_PROGRAMS += tests/unit/test-binding
TESTS += tests/unit/test-binding
tests_unit_test_binding_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_binding_SOURCES = \
	tests/unit/agent/binding-model.c \
	tests/unit/agent/binding-model.h \
	tests/unit/agent/test-binding.c
tests_unit_test_binding_LDADD = $(AGENT_UNIT_LIBS)

# Plays the rest of the agent itself.
check_PROGRAMS += tests/unit/test-far-stream
TESTS += tests/unit/test-far-stream
tests_unit_test_far_stream_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_far_stream_SOURCES = tests/unit/agent/test-far-stream.c
tests_unit_test_far_stream_LDADD = $(AGENT_UNIT_LIBS)

check_PROGRAMS += tests/unit/test-policy-merge
TESTS += tests/unit/test-policy-merge
tests_unit_test_policy_merge_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_policy_merge_SOURCES = tests/unit/agent/test-policy-merge.c
tests_unit_test_policy_merge_LDADD = $(AGENT_UNIT_LIBS)

# Plays the rest of three agents, their database and the clock.
check_PROGRAMS += tests/unit/test-ownership
TESTS += tests/unit/test-ownership
tests_unit_test_ownership_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_ownership_SOURCES = tests/unit/agent/test-ownership.c
tests_unit_test_ownership_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=time_msec
tests_unit_test_ownership_LDADD = $(AGENT_UNIT_LIBS)
endif
