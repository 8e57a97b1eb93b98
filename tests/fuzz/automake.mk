# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# Fuzzers, for a tree that clang builds with the sanitizers address, undefined
# and fuzzer-no-link.  tests/fuzz/run runs them.
FUZZERS = \
	tests/fuzz/fuzz-attach \
	tests/fuzz/fuzz-bridge \
	tests/fuzz/fuzz-companion \
	tests/fuzz/fuzz-definition \
	tests/fuzz/fuzz-dhcp \
	tests/fuzz/fuzz-direct \
	tests/fuzz/fuzz-domain \
	tests/fuzz/fuzz-far \
	tests/fuzz/fuzz-frames \
	tests/fuzz/fuzz-gateway \
	tests/fuzz/fuzz-greeting \
	tests/fuzz/fuzz-keeper \
	tests/fuzz/fuzz-memcpy \
	tests/fuzz/fuzz-nic \
	tests/fuzz/fuzz-peer \
	tests/fuzz/fuzz-port-options \
	tests/fuzz/fuzz-proxmox \
	tests/fuzz/fuzz-relay \
	tests/fuzz/fuzz-roce \
	tests/fuzz/fuzz-session \
	tests/fuzz/fuzz-sockets \
	tests/fuzz/fuzz-state-file \
	tests/fuzz/fuzz-stream \
	tests/fuzz/fuzz-ticket \
	tests/fuzz/fuzz-trace \
	tests/fuzz/fuzz-tunnel \
	tests/fuzz/fuzz-ucma \
	tests/fuzz/fuzz-vfio-user \
	tests/fuzz/fuzz-vm-carrier \
	tests/fuzz/fuzz-vm-cm \
	tests/fuzz/fuzz-vm-driver \
	tests/fuzz/fuzz-vm-peer \
	tests/fuzz/fuzz-vm-roce \
	tests/fuzz/fuzz-vm-state \
	tests/fuzz/fuzz-vm-wire
EXTRA_PROGRAMS += $(FUZZERS)
EXTRA_DIST += tests/fuzz/corpus tests/fuzz/finds tests/fuzz/goals \
	tests/fuzz/run tests/fuzz/seeds.py
FUZZER_LINK = $(AM_LDFLAGS) -fsanitize=fuzzer
FUZZ_CORE_INCLUDES = $(PV_CPPFLAGS) -I$(srcdir)/tests
FUZZ_AGENT_INCLUDES = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
FUZZ_AGENT_LIBS = $(AGENT_LIBS) $(OVS_LIBOPENVSWITCH) \
	$(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

FUZZ_AGENT_FILES = tests/fuzz/agent-guest.c tests/fuzz/agent.c \
	tests/fuzz/agent.h tests/fuzz/clock.h tests/fuzz/forms.h
FUZZ_AGENT_WRAP = -Wl,--wrap=cluster_is_complete,--wrap=hca_state_read \
	-Wl,--wrap=peer_dial_start,--wrap=time_msec
FUZZ_VM_FILES = tests/fuzz/vm-calls.c tests/fuzz/vm-calls.h \
	tests/fuzz/vm-guest.c tests/fuzz/vm-guest.h tests/support/vm-mad.c
FUZZ_VM_WRAP = -Wl,--wrap=poll,--wrap=vm_device_serve \
	-Wl,--wrap=vm_client_read32,--wrap=vm_client_write32

if HAVE_FUZZER
fuzzers: $(BUILT_SOURCES)
	$(MAKE) $(FUZZERS)
else
fuzzers:
	@echo "The fuzzers need clang's tree, and the package" \
		"libclang-rt-22-dev: run build-aux/build-tree clang fuzzers"; exit 1
endif
print-fuzzers:
	@echo $(FUZZERS)
.PHONY: fuzzers print-fuzzers

tests_fuzz_fuzz_attach_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_attach_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_attach_LDADD = libpvrdma.la
tests_fuzz_fuzz_attach_SOURCES = tests/fuzz/forms.h tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-attach.c

tests_fuzz_fuzz_definition_CPPFLAGS = $(FUZZ_AGENT_INCLUDES) \
	-I$(srcdir)/utilities
tests_fuzz_fuzz_definition_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_definition_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_definition_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-definition.c utilities/ctl/file/parse.c \
	utilities/ctl/file/statement.c

tests_fuzz_fuzz_direct_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_direct_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_direct_LDADD = libpvrdma.la
tests_fuzz_fuzz_direct_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-direct.c

tests_fuzz_fuzz_frames_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_frames_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_frames_LDADD = libpvrdma.la
tests_fuzz_fuzz_frames_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-frames.c

tests_fuzz_fuzz_gateway_CPPFLAGS = $(FUZZ_CORE_INCLUDES) -I$(srcdir)/utilities
tests_fuzz_fuzz_gateway_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_gateway_SOURCES = tests/fuzz/fuzz-gateway.c \
	tests/unit/gateway/queue-bed.c utilities/gateway/nvme.c \
	utilities/gateway/pool.c utilities/gateway/queue.c

tests_fuzz_fuzz_domain_CPPFLAGS = $(FUZZ_CORE_INCLUDES) -I$(srcdir)/utilities \
	$(XML_CFLAGS)
tests_fuzz_fuzz_domain_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_domain_LDADD = libpvrdma-base.la $(XML_LIBS)
tests_fuzz_fuzz_domain_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-domain.c \
	utilities/vm/domain-blocks.c \
	utilities/vm/domain-pci.c \
	utilities/vm/domain-rules.c \
	utilities/tool/tool.c utilities/vm/domain.c utilities/vm/print.c \
	utilities/vm/qemu-option.c utilities/vm/xml-edit.c

tests_fuzz_fuzz_proxmox_CPPFLAGS = $(FUZZ_CORE_INCLUDES) \
	-I$(srcdir)/utilities -DPVRDMA_PKGLIBEXECDIR='"$(pkglibexecdir)"'
tests_fuzz_fuzz_proxmox_LDFLAGS = $(FUZZER_LINK) -Wl,--wrap=tool_log
tests_fuzz_fuzz_proxmox_LDADD = libpvrdma-base.la
tests_fuzz_fuzz_proxmox_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-proxmox.c \
	utilities/tool/tool.c utilities/vm/print.c utilities/vm/proxmox/args.c \
	utilities/vm/proxmox/conf.c utilities/vm/proxmox/proxmox.c \
	utilities/vm/proxmox/slots.c utilities/vm/qemu-option.c

tests_fuzz_fuzz_far_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_far_LDFLAGS = $(FUZZER_LINK) $(FUZZ_AGENT_WRAP) \
	-Wl,--wrap=relay_start,--wrap=tunnel_dial,--wrap=tunnel_expect
tests_fuzz_fuzz_far_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_far_SOURCES = tests/fuzz/fuzz-far.c \
	$(FUZZ_AGENT_FILES)

tests_fuzz_fuzz_memcpy_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_memcpy_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_memcpy_LDADD = libpvrdma.la
tests_fuzz_fuzz_memcpy_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-memcpy.c

tests_fuzz_fuzz_dhcp_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_dhcp_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_dhcp_LDADD = libpvrdma-base.la
tests_fuzz_fuzz_dhcp_SOURCES = lib/frontend/vm/net/dhcp.c tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-dhcp.c
tests_fuzz_fuzz_nic_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_nic_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_nic_LDADD = libpvrdma-base.la
tests_fuzz_fuzz_nic_SOURCES = lib/frontend/vm/net/nic.c tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-nic.c

# It shares the objects of the conformance suite.
tests_fuzz_fuzz_peer_LDFLAGS = $(FUZZER_LINK) $(CONFORMANCE_WRAP)
tests_fuzz_fuzz_peer_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_peer_SOURCES = $(CONFORMANCE_SOURCES) tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-peer.c

tests_fuzz_fuzz_port_options_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_port_options_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_port_options_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_port_options_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-port-options.c

tests_fuzz_fuzz_trace_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_trace_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_trace_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_trace_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-trace.c

tests_fuzz_fuzz_roce_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_roce_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_roce_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_roce_SOURCES = tests/conformance/roce/peer.c \
	tests/fuzz/fuzz.h tests/fuzz/fuzz-roce.c

tests_fuzz_fuzz_session_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_session_LDFLAGS = $(FUZZER_LINK) $(FUZZ_AGENT_WRAP) \
	-Wl,--wrap=bridge_link_open,--wrap=bridge_link_close \
	-Wl,--wrap=bridge_link_send
tests_fuzz_fuzz_session_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_session_SOURCES = tests/fuzz/fuzz-session.c \
	$(FUZZ_AGENT_FILES)

tests_fuzz_fuzz_sockets_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_sockets_LDFLAGS = $(FUZZER_LINK) $(FUZZ_AGENT_WRAP)
tests_fuzz_fuzz_sockets_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_sockets_SOURCES = tests/fuzz/fuzz-sockets.c \
	$(FUZZ_AGENT_FILES)

tests_fuzz_fuzz_companion_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_companion_LDFLAGS = $(FUZZER_LINK) $(FUZZ_AGENT_WRAP) \
	-Wl,--wrap=bind,--wrap=if_nametoindex,--wrap=recvfrom,--wrap=socket
tests_fuzz_fuzz_companion_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_companion_SOURCES = tests/fuzz/fuzz-companion.c \
	$(FUZZ_AGENT_FILES)

tests_fuzz_fuzz_bridge_CPPFLAGS = $(FUZZ_CORE_INCLUDES) \
	-I$(srcdir)/vswitchd-plugin
tests_fuzz_fuzz_bridge_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_bridge_LDADD = libpvrdma-base.la -lrdmacm -libverbs
tests_fuzz_fuzz_bridge_SOURCES = tests/fuzz/fuzz-bridge.c \
	tests/fuzz/cm-peer.h \
	vswitchd-plugin/cm-bridge/bridge-conn.c \
	vswitchd-plugin/cm-bridge/bridge-id.c \
	vswitchd-plugin/cm-bridge/bridge-listen.c

tests_fuzz_fuzz_relay_CPPFLAGS = $(FUZZ_CORE_INCLUDES) \
	-I$(srcdir)/vswitchd-plugin
tests_fuzz_fuzz_relay_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_relay_LDADD = libpvrdma-base.la
tests_fuzz_fuzz_relay_SOURCES = tests/fuzz/fuzz-relay.c \
	vswitchd-plugin/common/stall-guard.c \
	vswitchd-plugin/relay/relay-cap.c vswitchd-plugin/relay/relay-pair.c

tests_fuzz_fuzz_keeper_CPPFLAGS = $(FUZZ_CORE_INCLUDES) -I$(srcdir)/utilities
tests_fuzz_fuzz_keeper_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_keeper_SOURCES = tests/fuzz/fuzz-keeper.c \
	utilities/vm/keeper-msg.c

tests_fuzz_fuzz_ucma_CPPFLAGS = $(tests_unit_test_frontend_CPPFLAGS)
tests_fuzz_fuzz_ucma_LDFLAGS = $(FUZZER_LINK) \
	$(tests_unit_test_frontend_LDFLAGS)
tests_fuzz_fuzz_ucma_LDADD = $(tests_unit_test_frontend_LDADD)
tests_fuzz_fuzz_ucma_SOURCES = tests/fuzz/fuzz-ucma.c \
	tests/unit/frontend/test-frontend-cm-core.c \
	tests/unit/frontend/test-frontend-cm.c

tests_fuzz_fuzz_state_file_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_state_file_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_state_file_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_state_file_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-state-file.c

tests_fuzz_fuzz_stream_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_stream_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_stream_LDADD = libpvrdma.la
tests_fuzz_fuzz_stream_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-stream.c

tests_fuzz_fuzz_greeting_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_greeting_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_greeting_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_greeting_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-greeting.c

tests_fuzz_fuzz_ticket_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_ticket_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_ticket_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_ticket_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-ticket.c

tests_fuzz_fuzz_tunnel_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_tunnel_LDFLAGS = $(FUZZER_LINK) -Wl,--wrap=time_msec
tests_fuzz_fuzz_tunnel_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_tunnel_SOURCES = tests/fuzz/clock.h tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-tunnel.c

tests_fuzz_fuzz_vm_roce_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_roce_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vm_roce_LDADD = libpvrdma-vm.la libpvrdma-base.la
tests_fuzz_fuzz_vm_roce_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-vm-roce.c

tests_fuzz_fuzz_vm_cm_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_cm_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vm_cm_LDADD = libpvrdma-vm.la libpvrdma.la
tests_fuzz_fuzz_vm_cm_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-vm-cm.c

tests_fuzz_fuzz_vfio_user_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vfio_user_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vfio_user_LDADD = tests/libstandin.la libpvrdma.la
tests_fuzz_fuzz_vfio_user_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-vfio-user.c

tests_fuzz_fuzz_vm_driver_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_driver_LDFLAGS = $(FUZZER_LINK) $(FUZZ_VM_WRAP)
tests_fuzz_fuzz_vm_driver_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_vm_driver_SOURCES = tests/fuzz/fuzz-vm-driver.c \
	$(FUZZ_VM_FILES)

tests_fuzz_fuzz_vm_carrier_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_carrier_LDFLAGS = $(FUZZER_LINK) $(FUZZ_VM_WRAP)
tests_fuzz_fuzz_vm_carrier_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_vm_carrier_SOURCES = tests/fuzz/fuzz-vm-carrier.c \
	$(FUZZ_VM_FILES)

tests_fuzz_fuzz_vm_state_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_state_LDFLAGS = $(FUZZER_LINK) $(FUZZ_VM_WRAP)
tests_fuzz_fuzz_vm_state_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_vm_state_SOURCES = tests/fuzz/fuzz-vm-state.c \
	$(FUZZ_VM_FILES)

tests_fuzz_fuzz_vm_peer_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_peer_LDFLAGS = $(FUZZER_LINK) $(FUZZ_VM_WRAP) \
	-Wl,--wrap=fake_post_send,--wrap=fake_session_send
tests_fuzz_fuzz_vm_peer_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_vm_peer_SOURCES = tests/fuzz/fuzz-vm-peer.c \
	$(FUZZ_VM_FILES)

tests_fuzz_fuzz_vm_wire_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_wire_LDFLAGS = $(FUZZER_LINK) $(FUZZ_VM_WRAP)
tests_fuzz_fuzz_vm_wire_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_vm_wire_SOURCES = tests/fuzz/fuzz-vm-wire.c \
	$(FUZZ_VM_FILES) tests/conformance/roce/peer.c
