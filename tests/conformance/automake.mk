# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The verbs core, over each transport, with an agent that is none.
if HAVE_CUNIT
# What stands in for the world in more than one program: an agent, a libibverbs
# without a device, and virtual machines (see conf-vm.h).
noinst_LTLIBRARIES += tests/libfakebinding.la tests/libstandin.la
tests_libfakebinding_la_CPPFLAGS = $(AM_CPPFLAGS) -I$(srcdir)/vswitchd-plugin \
	-isystem $(OVSBUILDDIR)
tests_libfakebinding_la_SOURCES = \
	tests/support/fake-agent/fake-agent-binding.c \
	vswitchd-plugin/agent/connect/binding-machine.c
tests_libstandin_la_LIBADD = tests/libvmdriver.la libpvrdma-vm.la \
	libpvrdma-roce.la tests/libfakebinding.la
tests_libstandin_la_SOURCES = \
	tests/conformance/harness/conf-handover.c \
	tests/conformance/harness/conf-handover.h \
	tests/conformance/harness/conf-io.c \
	tests/conformance/harness/conf-quiet.c \
	tests/conformance/harness/conf-vm.c \
	tests/conformance/harness/conf-vm.h \
	tests/conformance/harness/conf.c \
	tests/conformance/harness/conf.h \
	tests/support/fake-agent/fake-agent-channels.c \
	tests/support/fake-agent/fake-agent-direct.c \
	tests/support/fake-agent/fake-agent-hca.c \
	tests/support/fake-agent/fake-agent-msgs.c \
	tests/support/fake-agent/fake-agent-private.h \
	tests/support/fake-agent/fake-agent-rate.c \
	tests/support/fake-agent/fake-agent-roce.c \
	tests/support/fake-agent/fake-agent-stream.c \
	tests/support/fake-agent/fake-agent-transport.c \
	tests/support/fake-agent/fake-agent-ud.c \
	tests/support/fake-agent/fake-agent.c \
	tests/support/fake-agent/fake-agent.h \
	tests/support/fake-agent/fake-router.c \
	tests/support/fake-agent/fake-router.h \
	tests/conformance/harness/hca-ends.c \
	tests/conformance/harness/hca-ends.h \
	tests/support/fake-ibverbs/datagrams.c \
	tests/support/fake-ibverbs/events.c \
	tests/support/fake-ibverbs/execute.c \
	tests/support/fake-ibverbs/post.c \
	tests/support/fake-ibverbs/windows.c \
	tests/support/fake-ibverbs/faults.c \
	tests/support/fake-ibverbs/fake.h \
	tests/support/fake-ibverbs/late.c \
	tests/support/fake-ibverbs/objects.c \
	tests/support/vm-host.c \
	tests/support/vm-host.h

CONFORMANCE_SOURCES = \
	tests/support/dummy.c \
	tests/support/dummy.h \
	tests/conformance/endpoint/agent.c \
	tests/conformance/progress/binding.c \
	tests/conformance/verbs/bus.c \
	tests/conformance/harness/conf-lanes.c \
	tests/conformance/harness/conf-mw.c \
	tests/conformance/harness/conf-mw.h \
	tests/conformance/harness/conf-network.c \
	tests/conformance/endpoint/control.c \
	tests/conformance/verbs/cq.c \
	tests/conformance/verbs/data.c \
	tests/conformance/verbs/direct.c \
	tests/conformance/verbs/errors.c \
	tests/conformance/path/bulk.c \
	tests/conformance/path/export.c \
	tests/conformance/verbs/events.c \
	tests/conformance/hca/fast-bed.c \
	tests/conformance/hca/fast-bed.h \
	tests/conformance/hca/hca-bounds.c \
	tests/conformance/hca/hca-drivers.c \
	tests/conformance/hca/hca-errors.c \
	tests/conformance/hca/hca-fast.c \
	tests/conformance/hca/hca-keys.c \
	tests/conformance/hca/hca-limits.c \
	tests/conformance/hca/hca-pins.c \
	tests/conformance/hca/hca-scatter.c \
	tests/conformance/hca/transport-frames.c \
	tests/conformance/hca/transport-grants.c \
	tests/conformance/hca/hca.c \
	tests/conformance/hostile/hostile-end.c \
	tests/conformance/hostile/hostile-witness.c \
	tests/conformance/hostile/hostile.c \
	tests/conformance/hostile/hostile.h \
	tests/conformance/hostile/lies.c \
	tests/conformance/path/import.c \
	tests/conformance/path/lanes.c \
	tests/conformance/harness/main.c \
	tests/conformance/endpoint/manners.c \
	tests/conformance/verbs/mcast.c \
	tests/conformance/verbs/mw-rebind.c \
	tests/conformance/verbs/mw.c \
	tests/conformance/path/moves-trouble.c \
	tests/conformance/path/moves.c \
	tests/conformance/verbs/order.c \
	tests/conformance/verbs/pages.c \
	tests/conformance/progress/idle.c \
	tests/conformance/progress/partial.c \
	tests/conformance/verbs/rd.c \
	tests/conformance/verbs/rules.c \
	tests/conformance/progress/rate.c \
	tests/conformance/progress/sleep.c \
	tests/conformance/verbs/sqd.c \
	tests/conformance/verbs/srq.c \
	tests/conformance/path/path.c \
	tests/conformance/path/path-back.c \
	tests/conformance/path/path-hca.c \
	tests/conformance/path/stops.c \
	tests/conformance/path/stream.c \
	tests/conformance/harness/traffic.c \
	tests/conformance/harness/traffic.h \
	tests/conformance/endpoint/peer.c \
	tests/conformance/endpoint/refused-calls.c \
	tests/conformance/verbs/state.c \
	tests/conformance/progress/threads.c \
	tests/conformance/verbs/transitions.c \
	tests/conformance/progress/turns.c \
	tests/conformance/verbs/uc.c \
	tests/conformance/verbs/ud-errors.c \
	tests/conformance/hca/ud-native.c \
	tests/conformance/verbs/ud.c \
	tests/conformance/verbs/ud.h \
	tests/conformance/vm/vm-adapters.c \
	tests/conformance/vm/vm-arena.c \
	tests/conformance/vm/vm-arena.h \
	tests/conformance/vm/vm-array.c \
	tests/conformance/vm/vm-array.h \
	tests/conformance/vm/vm-bounds.c \
	tests/conformance/vm/vm-commands.c \
	tests/conformance/vm/vm-damage.c \
	tests/conformance/vm/vm-direct.c \
	tests/conformance/vm/vm-doorbells.c \
	tests/conformance/vm/vm-events.c \
	tests/conformance/vm/vm-hca.c \
	tests/conformance/vm/vm-layouts.c \
	tests/conformance/vm/vm-memory.c \
	tests/conformance/vm/vm-native.c \
	tests/conformance/vm/vm-pinning.c \
	tests/conformance/vm/vm-protocol.c \
	tests/conformance/vm/vm-refusals.c \
	tests/conformance/vm/vm-state.c \
	tests/conformance/vm/vm-rings.c
CONFORMANCE_WRAP = -Wl,--wrap=memcpy_lane_open -Wl,--wrap=sysconf \
	-Wl,--wrap=epoll_ctl,--wrap=poller_add
CONFORMANCE_LDADD = tests/libstandin.la libpvrdma.la -lcunit

check_PROGRAMS += tests/conformance/test-conformance
TESTS += tests/conformance/test-conformance
tests_conformance_test_conformance_LDFLAGS = $(AM_LDFLAGS) \
	$(CONFORMANCE_WRAP)
tests_conformance_test_conformance_LDADD = $(CONFORMANCE_LDADD)
tests_conformance_test_conformance_SOURCES = $(CONFORMANCE_SOURCES)

# The same with one mapping for both ends of each channel, for
# ThreadSanitizer; the cases with processes are left out.
EXTRA_PROGRAMS += tests/conformance/test-conformance-tsan
tests_conformance_test_conformance_tsan_CPPFLAGS = \
	$(AM_CPPFLAGS) -DONE_MAPPING
tests_conformance_test_conformance_tsan_LDFLAGS = $(AM_LDFLAGS) \
	$(CONFORMANCE_WRAP) -Wl,--wrap=mmap \
	-Wl,--wrap=send,--wrap=sendmsg,--wrap=sendmmsg,--wrap=write \
	-Wl,--wrap=recv,--wrap=recvmsg,--wrap=recvmmsg,--wrap=read
tests_conformance_test_conformance_tsan_LDADD = $(CONFORMANCE_LDADD)
tests_conformance_test_conformance_tsan_SOURCES = $(CONFORMANCE_SOURCES) \
	tests/conformance/harness/one-mapping.c \
	tests/conformance/harness/socket-order.c

# Path roce, packet by packet.
check_PROGRAMS += tests/conformance/test-roce
TESTS += tests/conformance/test-roce
tests_conformance_test_roce_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=malloc -Wl,--wrap=calloc
tests_conformance_test_roce_LDADD = $(CONFORMANCE_LDADD)
tests_conformance_test_roce_SOURCES = \
	tests/conformance/roce/adapter.c \
	tests/conformance/roce/bridge.c \
	tests/conformance/roce/bridge.h \
	tests/conformance/roce/link.c \
	tests/conformance/roce/network.c \
	tests/conformance/roce/offload.c \
	tests/conformance/roce/peer.c \
	tests/conformance/roce/peer.h \
	tests/conformance/roce/requester.c \
	tests/conformance/roce/responder.c \
	tests/conformance/roce/small-mtu.c \
	tests/conformance/roce/test-roce.c \
	tests/conformance/roce/test-roce.h

# Two ends by the front end, an agent and a device in one process.
HCA_ENDS_LDADD = tests/libstandin.la libpvrdma-frontend.la libpvrdma.la

# What small messages cost; counted by tests/bench/instructions.
noinst_PROGRAMS += tests/bench/message-path
EXTRA_DIST += tests/bench/hca-instructions tests/bench/instructions
tests_bench_message_path_LDADD = $(HCA_ENDS_LDADD)
tests_bench_message_path_SOURCES = tests/bench/message-path.c

# What the PVRDMA device costs; run by tests/bench/vm.
noinst_PROGRAMS += tests/bench/vm-path
EXTRA_DIST += tests/bench/vm tests/bench/vm-moves
tests_bench_vm_path_LDADD = tests/libvmdriver.la tests/libstandin.la \
	libpvrdma-vm.la libpvrdma.la
tests_bench_vm_path_SOURCES = tests/bench/vm-path.c

# The guests of pvrdma-bench --device.
noinst_PROGRAMS += tests/bench/nvme-load
EXTRA_DIST += tests/bench/device-counts
tests_bench_nvme_load_CPPFLAGS = $(AM_CPPFLAGS)
tests_bench_nvme_load_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=mmap
tests_bench_nvme_load_LDADD = tests/libstandin.la libpvrdma.la
tests_bench_nvme_load_SOURCES = \
	tests/bench/nvme/adapter.c \
	tests/bench/nvme/bare-tap.c \
	tests/bench/nvme/floor.c \
	tests/bench/nvme/guests.c \
	tests/bench/nvme/load.h \
	tests/bench/nvme/main.c \
	tests/bench/nvme/stepped.c \
	tests/support/vm-host.c

# Its guests at a given rate, their array, and the rival.
noinst_PROGRAMS += tests/bench/paced-array tests/bench/paced-guest \
	tests/bench/paced-relay
tests_bench_paced_array_LDADD = -lrdmacm -libverbs
tests_bench_paced_array_SOURCES = tests/bench/paced/array.c
tests_bench_paced_guest_CPPFLAGS = $(AM_CPPFLAGS)
tests_bench_paced_guest_LDADD = tests/libvmdriver.la libpvrdma.la -lm
tests_bench_paced_guest_SOURCES = \
	tests/bench/paced/guest.c \
	tests/bench/paced/paced.h \
	tests/support/vm-kernel.c \
	tests/support/vm-mad.c
tests_bench_paced_relay_SOURCES = tests/bench/paced/relay.c

# What goes express on path hca.
check_PROGRAMS += tests/conformance/test-express
TESTS += tests/conformance/test-express
tests_conformance_test_express_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_express_SOURCES = tests/conformance/hca/test-express.c

# Small messages on path memcpy, through the front end.
check_PROGRAMS += tests/conformance/test-small
TESTS += tests/conformance/test-small
tests_conformance_test_small_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_small_SOURCES = \
	tests/conformance/progress/test-small.c

# Who sleeps until there is a completion event.
check_PROGRAMS += tests/conformance/test-await
TESTS += tests/conformance/test-await
tests_conformance_test_await_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_await_SOURCES = tests/conformance/progress/test-await.c

check_PROGRAMS += tests/conformance/test-event-loop
TESTS += tests/conformance/test-event-loop
tests_conformance_test_event_loop_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_event_loop_SOURCES = \
	tests/conformance/progress/test-event-loop.c

# Destroying what other threads use.
check_PROGRAMS += tests/conformance/test-destroy
TESTS += tests/conformance/test-destroy
tests_conformance_test_destroy_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_destroy_SOURCES = tests/conformance/verbs/test-destroy.c
endif
