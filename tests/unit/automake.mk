# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The back end of an RDMA-only vmxnet3, without a device.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-nic
TESTS += tests/unit/test-nic
tests_unit_test_nic_LDADD = libpvrdma-base.la -lcunit
tests_unit_test_nic_SOURCES = lib/frontend/vm/net/nic.c \
	tests/unit/vm/test-nic.c
endif

# The DHCP server of that back end.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-dhcp
TESTS += tests/unit/test-dhcp
tests_unit_test_dhcp_LDADD = libpvrdma-base.la -lcunit
tests_unit_test_dhcp_SOURCES = lib/frontend/vm/net/dhcp.c \
	tests/unit/vm/test-dhcp.c
endif

if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-bad-frames
TESTS += tests/unit/test-bad-frames
tests_unit_test_bad_frames_LDADD = libpvrdma-vm.la libpvrdma.la -lcunit
tests_unit_test_bad_frames_SOURCES = tests/unit/wire/test-bad-frames.c

check_PROGRAMS += tests/unit/test-direct-lies
TESTS += tests/unit/test-direct-lies
tests_unit_test_direct_lies_LDADD = libpvrdma.la -lcunit
tests_unit_test_direct_lies_SOURCES = tests/support/direct-link.h \
	tests/unit/verbs/test-direct-lies.c
endif

# The KEEPs of rdma_cm connections.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-cm-sums
TESTS += tests/unit/test-cm-sums
tests_unit_test_cm_sums_LDADD = libpvrdma-base.la -lcunit
tests_unit_test_cm_sums_SOURCES = tests/unit/cm/test-cm-sums.c
endif

if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-gateway
TESTS += tests/unit/test-gateway
tests_unit_test_gateway_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/tests \
	-I$(srcdir)/utilities
tests_unit_test_gateway_LDADD = -lcunit
tests_unit_test_gateway_SOURCES = \
	tests/unit/gateway/queue-bed.c \
	tests/unit/gateway/queue-bed.h \
	tests/unit/gateway/test-gateway.c \
	utilities/gateway/nvme.c \
	utilities/gateway/pool.c \
	utilities/gateway/queue.c

check_PROGRAMS += tests/unit/test-congestion
TESTS += tests/unit/test-congestion
tests_unit_test_congestion_LDADD = libpvrdma.la -lcunit
tests_unit_test_congestion_SOURCES = tests/unit/rc/test-congestion.c
endif

# The life cycle of a VM's device.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-life-cycle
TESTS += tests/unit/test-life-cycle
tests_unit_test_life_cycle_LDADD = libpvrdma-base.la -lcunit
tests_unit_test_life_cycle_SOURCES = \
	lib/frontend/vm/life/life-cycle.c \
	lib/frontend/vm/migration/throttle.c \
	lib/frontend/vm/migration/refusal.c \
	tests/unit/vm/test-life-cycle.c
endif

# What the library finds out about the process's memory.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-memory
TESTS += tests/unit/test-memory
tests_unit_test_memory_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=ioctl
tests_unit_test_memory_LDADD = libpvrdma-memory.la -lcunit
tests_unit_test_memory_SOURCES = tests/unit/memory/test-memory.c
endif

# The core's modules, one suite each.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-core
TESTS += tests/unit/test-core
tests_unit_test_core_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=calloc \
	-Wl,--wrap=clock_gettime
tests_unit_test_core_LDADD = libpvrdma.la -lcunit
tests_unit_test_core_SOURCES = \
	tests/unit/transport/tcp-peer.c \
	tests/unit/transport/tcp-peer.h \
	tests/unit/attach/test-attach.c \
	tests/unit/base/test-base.c \
	tests/unit/test-core.c \
	tests/unit/test-core.h \
	tests/unit/ud/test-grh.c \
	tests/unit/verbs/test-deferral.c \
	tests/unit/verbs/test-lane.c \
	tests/unit/verbs/test-server.c \
	tests/unit/verbs/test-withdrawal.c \
	tests/unit/progress/test-waiter.c \
	tests/unit/transport/test-memcpy.c \
	tests/unit/hca/test-shadow-slot.c \
	tests/unit/transport/test-tcp.c \
	tests/unit/transport/test-tcp-sleep.c \
	tests/unit/wire/test-wire.c
endif

# Moves between lanes, step by step.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-moves
TESTS += tests/unit/test-moves
tests_unit_test_moves_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=clock_gettime
tests_unit_test_moves_LDADD = tests/libstandin.la libpvrdma.la -lcunit
tests_unit_test_moves_SOURCES = tests/unit/path/test-moves.c
endif

# The proxy for a guest's connection manager.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-vm-cm
TESTS += tests/unit/test-vm-cm
tests_unit_test_vm_cm_LDADD = libpvrdma-vm.la libpvrdma-base.la -lcunit
tests_unit_test_vm_cm_SOURCES = tests/unit/vm/test-vm-cm.c
endif

# What the CM helper refuses.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-bridge
TESTS += tests/unit/test-bridge
tests_unit_test_bridge_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/vswitchd-plugin
tests_unit_test_bridge_LDADD = libpvrdma-base.la -lrdmacm -libverbs -lcunit
tests_unit_test_bridge_SOURCES = tests/support/bridge-bed.h \
	tests/unit/cm/test-bridge.c \
	vswitchd-plugin/cm-bridge/bridge-conn.c \
	vswitchd-plugin/cm-bridge/bridge-id.c
endif

# What a device refuses of QEMU and of the keeper.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-vm-wire
TESTS += tests/unit/test-vm-wire
tests_unit_test_vm_wire_LDADD = libpvrdma-vm.la libpvrdma.la -lcunit
tests_unit_test_vm_wire_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=tap_send_frame,--wrap=device_get_attr
tests_unit_test_vm_wire_SOURCES = tests/unit/vm/test-vm-wire.c

check_PROGRAMS += tests/unit/test-vm-sockets
TESTS += tests/unit/test-vm-sockets
tests_unit_test_vm_sockets_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/utilities
tests_unit_test_vm_sockets_LDADD = libpvrdma-vm.la libpvrdma-base.la -lcunit
tests_unit_test_vm_sockets_SOURCES = tests/unit/vm/test-vm-sockets.c \
	utilities/vm/keeper-msg.c
endif

# The checks of a VM's MADs on path roce.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-vm-mad
TESTS += tests/unit/test-vm-mad
tests_unit_test_vm_mad_LDADD = libpvrdma-vm.la libpvrdma-base.la -lcunit
tests_unit_test_vm_mad_SOURCES = tests/unit/vm/test-vm-mad.c
endif

# When the poller of a VM's device spins and pauses.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-vm-pace
TESTS += tests/unit/test-vm-pace
tests_unit_test_vm_pace_LDADD = libpvrdma-vm.la libpvrdma-base.la -lcunit
tests_unit_test_vm_pace_SOURCES = tests/unit/vm/test-vm-pace.c
endif

# The system call filter of pvrdma-vm.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-vm-confine
TESTS += tests/unit/test-vm-confine
tests_unit_test_vm_confine_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/tests \
	-I$(srcdir)/utilities
tests_unit_test_vm_confine_LDADD = libpvrdma.la -lseccomp -lcunit
tests_unit_test_vm_confine_SOURCES = \
	tests/unit/vm/test-vm-confine.c \
	utilities/tool/tool.c \
	utilities/vm/confine.c \
	utilities/vm/providers.c
endif

# Whether a host is dead.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-host-verdict
TESTS += tests/unit/test-host-verdict
tests_unit_test_host_verdict_CPPFLAGS = -I$(srcdir)/tests \
	-I$(srcdir)/vswitchd-plugin
tests_unit_test_host_verdict_LDADD = -lcunit
tests_unit_test_host_verdict_SOURCES = \
	tests/unit/agent/test-host-verdict.c \
	vswitchd-plugin/common/host-verdict.c

check_PROGRAMS += tests/unit/test-path-watch
TESTS += tests/unit/test-path-watch
tests_unit_test_path_watch_CPPFLAGS = -I$(srcdir)/tests -I$(srcdir)/lib \
	-I$(srcdir)/vswitchd-plugin
tests_unit_test_path_watch_LDADD = -lcunit
tests_unit_test_path_watch_SOURCES = tests/unit/agent/test-path-watch.c \
	vswitchd-plugin/agent/gateway/path-watch.c

check_PROGRAMS += tests/unit/test-qemu-verdict
TESTS += tests/unit/test-qemu-verdict
tests_unit_test_qemu_verdict_CPPFLAGS = -I$(srcdir)/tests \
	-I$(srcdir)/vswitchd-plugin
tests_unit_test_qemu_verdict_LDADD = -lcunit
tests_unit_test_qemu_verdict_SOURCES = \
	tests/unit/agent/test-qemu-verdict.c \
	vswitchd-plugin/common/qemu-verdict.c
endif

# The Internet checksum.
if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-checksum
TESTS += tests/unit/test-checksum
tests_unit_test_checksum_LDADD = -lcunit
tests_unit_test_checksum_SOURCES = tests/unit/wire/test-checksum.c
endif
