# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# Fuzzers, for a tree that clang builds with the sanitizers address, undefined
# and fuzzer-no-link; "make check-fuzz" runs each FUZZ_SECONDS.
FUZZ_SECONDS = 30
FUZZERS = \
	tests/fuzz/fuzz-attach \
	tests/fuzz/fuzz-definition \
	tests/fuzz/fuzz-dhcp \
	tests/fuzz/fuzz-direct \
	tests/fuzz/fuzz-domain \
	tests/fuzz/fuzz-far \
	tests/fuzz/fuzz-frames \
	tests/fuzz/fuzz-gateway \
	tests/fuzz/fuzz-greeting \
	tests/fuzz/fuzz-memcpy \
	tests/fuzz/fuzz-nic \
	tests/fuzz/fuzz-peer \
	tests/fuzz/fuzz-port-options \
	tests/fuzz/fuzz-proxmox \
	tests/fuzz/fuzz-roce \
	tests/fuzz/fuzz-session \
	tests/fuzz/fuzz-state-file \
	tests/fuzz/fuzz-stream \
	tests/fuzz/fuzz-ticket \
	tests/fuzz/fuzz-tunnel \
	tests/fuzz/fuzz-vfio-user \
	tests/fuzz/fuzz-vm-carrier \
	tests/fuzz/fuzz-vm-cm \
	tests/fuzz/fuzz-vm-driver \
	tests/fuzz/fuzz-vm-roce \
	tests/fuzz/fuzz-vm-state
EXTRA_DIST += tests/fuzz/corpus tests/fuzz/run-fuzzers
FUZZER_LINK = $(AM_LDFLAGS) -fsanitize=fuzzer
FUZZ_CORE_INCLUDES = $(PV_CPPFLAGS) -I$(srcdir)/tests
FUZZ_AGENT_INCLUDES = $(AGENT_CPPFLAGS) -I$(srcdir)/tests
FUZZ_AGENT_LIBS = libpvrdma-agent.la $(OVS_LIBOPENVSWITCH) \
	$(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

if HAVE_FUZZER
EXTRA_PROGRAMS += $(FUZZERS)
fuzzers: $(BUILT_SOURCES)
	$(MAKE) $(FUZZERS)
check-fuzz: fuzzers
	$(SHELL) $(srcdir)/tests/fuzz/run-fuzzers $(srcdir) $(FUZZ_SECONDS) \
		$(FUZZERS)
else
fuzzers:
check-fuzz:
	@echo "SKIP: fuzzers: not a tree of clang with" \
		"--enable-sanitizers=address,undefined,fuzzer-no-link"; exit 77
endif
print-fuzzers:
	@echo $(FUZZERS)
.PHONY: check-fuzz fuzzers print-fuzzers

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
	utilities/gateway/queue.c

tests_fuzz_fuzz_domain_CPPFLAGS = $(FUZZ_CORE_INCLUDES) -I$(srcdir)/utilities \
	$(XML_CFLAGS)
tests_fuzz_fuzz_domain_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_domain_LDADD = libpvrdma-base.la $(XML_LIBS)
tests_fuzz_fuzz_domain_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-domain.c \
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
tests_fuzz_fuzz_far_LDFLAGS = $(FUZZER_LINK) \
	-Wl,--wrap=cluster_is_complete,--wrap=hca_state_read \
	-Wl,--wrap=peer_dial_start,--wrap=time_msec \
	-Wl,--wrap=relay_start,--wrap=tunnel_dial,--wrap=tunnel_expect
tests_fuzz_fuzz_far_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_far_SOURCES = tests/fuzz/agent.c tests/fuzz/agent.h \
	tests/fuzz/clock.h tests/fuzz/fuzz.h tests/fuzz/fuzz-far.c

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

# The whole harness of the conformance suite, but for its main().
tests_fuzz_fuzz_peer_CPPFLAGS = $(FUZZ_CORE_INCLUDES) -Dmain=conformance_main
tests_fuzz_fuzz_peer_CFLAGS = $(AM_CFLAGS) -Wno-missing-prototypes
tests_fuzz_fuzz_peer_LDFLAGS = $(FUZZER_LINK) $(CONFORMANCE_WRAP)
tests_fuzz_fuzz_peer_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_peer_SOURCES = $(CONFORMANCE_SOURCES) tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-peer.c

tests_fuzz_fuzz_port_options_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_port_options_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_port_options_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_port_options_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-port-options.c

tests_fuzz_fuzz_roce_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_roce_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_roce_LDADD = $(CONFORMANCE_LDADD)
tests_fuzz_fuzz_roce_SOURCES = tests/conformance/roce/peer.c \
	tests/fuzz/fuzz.h tests/fuzz/fuzz-roce.c

tests_fuzz_fuzz_session_CPPFLAGS = $(FUZZ_AGENT_INCLUDES)
tests_fuzz_fuzz_session_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_session_LDADD = $(FUZZ_AGENT_LIBS)
tests_fuzz_fuzz_session_SOURCES = tests/fuzz/agent.c tests/fuzz/agent.h \
	tests/fuzz/forms.h tests/fuzz/fuzz.h tests/fuzz/fuzz-session.c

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
tests_fuzz_fuzz_vm_cm_LDADD = libpvrdma-vm.la libpvrdma-base.la
tests_fuzz_fuzz_vm_cm_SOURCES = tests/fuzz/fuzz.h tests/fuzz/fuzz-vm-cm.c

tests_fuzz_fuzz_vfio_user_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vfio_user_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vfio_user_LDADD = tests/libstandin.la libpvrdma.la
tests_fuzz_fuzz_vfio_user_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-vfio-user.c

tests_fuzz_fuzz_vm_driver_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_driver_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vm_driver_LDADD = tests/libstandin.la libpvrdma.la
tests_fuzz_fuzz_vm_driver_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-vm-driver.c tests/fuzz/vm-guest.c tests/fuzz/vm-guest.h

tests_fuzz_fuzz_vm_carrier_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_carrier_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vm_carrier_LDADD = tests/libstandin.la libpvrdma.la
tests_fuzz_fuzz_vm_carrier_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-vm-carrier.c tests/fuzz/vm-guest.c tests/fuzz/vm-guest.h

tests_fuzz_fuzz_vm_state_CPPFLAGS = $(FUZZ_CORE_INCLUDES)
tests_fuzz_fuzz_vm_state_LDFLAGS = $(FUZZER_LINK)
tests_fuzz_fuzz_vm_state_LDADD = tests/libstandin.la libpvrdma.la
tests_fuzz_fuzz_vm_state_SOURCES = tests/fuzz/fuzz.h \
	tests/fuzz/fuzz-vm-state.c tests/fuzz/vm-guest.c tests/fuzz/vm-guest.h
