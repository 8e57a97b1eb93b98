# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The verbs core, over each transport, with an agent that is none.
if HAVE_CUNIT
CONFORMANCE_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/tests

# What stands in for the world in more than one program: an agent, a libibverbs
# without a device, and virtual machines (see conf-vm.h).
noinst_LTLIBRARIES += tests/libstandin.la
tests_libstandin_la_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_libstandin_la_CFLAGS = $(AM_CFLAGS)
tests_libstandin_la_LIBADD = tests/libvmdriver.la libpvrdma-vm.la
tests_libstandin_la_SOURCES = \
	tests/conformance/conf-io.c \
	tests/conformance/conf-vm.c \
	tests/conformance/conf-vm.h \
	tests/conformance/conf.c \
	tests/conformance/conf.h \
	tests/conformance/ends-main.c \
	tests/conformance/ends-main.h \
	tests/conformance/fake-agent-channels.c \
	tests/conformance/fake-agent-hca.c \
	tests/conformance/fake-agent-msgs.c \
	tests/conformance/fake-agent-private.h \
	tests/conformance/fake-agent-stream.c \
	tests/conformance/fake-agent-ud.c \
	tests/conformance/fake-agent.c \
	tests/conformance/fake-agent.h \
	tests/conformance/hca-ends.c \
	tests/conformance/hca-ends.h \
	tests/fake-ibverbs/datagrams.c \
	tests/fake-ibverbs/events.c \
	tests/fake-ibverbs/execute.c \
	tests/fake-ibverbs/post.c \
	tests/fake-ibverbs/faults.c \
	tests/fake-ibverbs/fake.h \
	tests/fake-ibverbs/objects.c \
	tests/support/vm-host.c \
	tests/support/vm-host.h

CONFORMANCE_SOURCES = \
	lib/transport/dummy.c \
	lib/transport/dummy.h \
	tests/conformance/agent.c \
	tests/conformance/bus.c \
	tests/conformance/conf-lanes.c \
	tests/conformance/conf-mw.c \
	tests/conformance/conf-mw.h \
	tests/conformance/conf-network.c \
	tests/conformance/control.c \
	tests/conformance/cq.c \
	tests/conformance/data.c \
	tests/conformance/errors.c \
	tests/conformance/export.c \
	tests/conformance/events.c \
	tests/conformance/hca-drivers.c \
	tests/conformance/hca-errors.c \
	tests/conformance/hca-keys.c \
	tests/conformance/hca-limits.c \
	tests/conformance/hca-pins.c \
	tests/conformance/hca.c \
	tests/conformance/hostile-end.c \
	tests/conformance/hostile-witness.c \
	tests/conformance/hostile.c \
	tests/conformance/hostile.h \
	tests/conformance/lanes.c \
	tests/conformance/main.c \
	tests/conformance/manners.c \
	tests/conformance/mcast.c \
	tests/conformance/mw-rebind.c \
	tests/conformance/mw.c \
	tests/conformance/moves-trouble.c \
	tests/conformance/moves.c \
	tests/conformance/order.c \
	tests/conformance/pages.c \
	tests/conformance/partial.c \
	tests/conformance/rd.c \
	tests/conformance/rules.c \
	tests/conformance/sleep.c \
	tests/conformance/sqd.c \
	tests/conformance/srq.c \
	tests/conformance/path.c \
	tests/conformance/path-back.c \
	tests/conformance/path-hca.c \
	tests/conformance/stream.c \
	tests/conformance/traffic.c \
	tests/conformance/traffic.h \
	tests/conformance/peer.c \
	tests/conformance/state.c \
	tests/conformance/threads.c \
	tests/conformance/transitions.c \
	tests/conformance/turns.c \
	tests/conformance/uc.c \
	tests/conformance/ud-errors.c \
	tests/conformance/ud-native.c \
	tests/conformance/ud.c \
	tests/conformance/ud.h \
	tests/conformance/vm-arena.c \
	tests/conformance/vm-arena.h \
	tests/conformance/vm-commands.c \
	tests/conformance/vm-events.c \
	tests/conformance/vm-memory.c \
	tests/conformance/vm-protocol.c \
	tests/conformance/vm-rings.c
CONFORMANCE_WRAP = -Wl,--wrap=memcpy_lane_open
CONFORMANCE_LDADD = tests/libstandin.la libpvrdma.la -lcunit

check_PROGRAMS += tests/conformance/test-conformance
TESTS += tests/conformance/test-conformance
tests_conformance_test_conformance_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_conformance_test_conformance_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_conformance_LDFLAGS = $(AM_LDFLAGS) \
	$(CONFORMANCE_WRAP)
tests_conformance_test_conformance_LDADD = $(CONFORMANCE_LDADD)
tests_conformance_test_conformance_SOURCES = $(CONFORMANCE_SOURCES)

# The same with one mapping for both ends of each channel, for
# ThreadSanitizer; the cases with processes are left out.
EXTRA_PROGRAMS += tests/conformance/test-conformance-tsan
TSAN_TESTS += tests/conformance/test-conformance-tsan
tests_conformance_test_conformance_tsan_CPPFLAGS = \
	$(CONFORMANCE_CPPFLAGS) -DONE_MAPPING
tests_conformance_test_conformance_tsan_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_conformance_tsan_LDFLAGS = $(AM_LDFLAGS) \
	$(CONFORMANCE_WRAP) -Wl,--wrap=mmap \
	-Wl,--wrap=send -Wl,--wrap=sendmsg \
	-Wl,--wrap=recv -Wl,--wrap=recvmsg
tests_conformance_test_conformance_tsan_LDADD = $(CONFORMANCE_LDADD)
tests_conformance_test_conformance_tsan_SOURCES = $(CONFORMANCE_SOURCES) \
	tests/conformance/one-mapping.c \
	tests/conformance/socket-order.c

# How fast the tcp path is; not run as a test.
noinst_PROGRAMS += tests/bench/tcp-path
tests_bench_tcp_path_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_bench_tcp_path_CFLAGS = $(AM_CFLAGS)
tests_bench_tcp_path_LDADD = $(CONFORMANCE_LDADD)
tests_bench_tcp_path_SOURCES = tests/bench/tcp-path.c

# Two ends by the front end, an agent and a device in one process.
HCA_ENDS_LDADD = tests/libstandin.la libpvrdma-frontend.la libpvrdma.la

# What the hca path takes; counted by tests/bench/hca-instructions.
noinst_PROGRAMS += tests/bench/hca-path
EXTRA_DIST += tests/bench/hca-instructions
tests_bench_hca_path_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_bench_hca_path_CFLAGS = $(AM_CFLAGS)
tests_bench_hca_path_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=syscall
tests_bench_hca_path_LDADD = $(HCA_ENDS_LDADD)
tests_bench_hca_path_SOURCES = tests/bench/hca-path.c

noinst_PROGRAMS += tests/bench/shm-path
tests_bench_shm_path_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_bench_shm_path_CFLAGS = $(AM_CFLAGS)
tests_bench_shm_path_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=syscall
tests_bench_shm_path_LDADD = $(HCA_ENDS_LDADD)
tests_bench_shm_path_SOURCES = tests/bench/shm-path.c

# What the PVRDMA device costs; run by tests/bench/vm.
noinst_PROGRAMS += tests/bench/vm-path
EXTRA_DIST += tests/bench/vm
tests_bench_vm_path_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_bench_vm_path_CFLAGS = $(AM_CFLAGS)
tests_bench_vm_path_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=syscall
tests_bench_vm_path_LDADD = tests/libvmdriver.la tests/libstandin.la \
	libpvrdma-vm.la libpvrdma.la
tests_bench_vm_path_SOURCES = tests/bench/vm-path.c

# What QPs and regions cost with peers; run by tests/bench/resources.
noinst_PROGRAMS += tests/bench/make-resources
EXTRA_DIST += tests/bench/resources
tests_bench_make_resources_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_bench_make_resources_CFLAGS = $(AM_CFLAGS)
tests_bench_make_resources_LDADD = $(HCA_ENDS_LDADD)
tests_bench_make_resources_SOURCES = \
	tests/bench/make-resources.c \
	tests/bench/pair.c \
	tests/bench/pair.h

# What goes express on path hca.
check_PROGRAMS += tests/conformance/test-express
TESTS += tests/conformance/test-express
tests_conformance_test_express_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_conformance_test_express_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_express_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_express_SOURCES = tests/conformance/test-express.c

# What takes the shortcut on path memcpy.
check_PROGRAMS += tests/conformance/test-shortcut
TESTS += tests/conformance/test-shortcut
tests_conformance_test_shortcut_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_conformance_test_shortcut_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_shortcut_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_shortcut_SOURCES = tests/conformance/test-shortcut.c

# Who sleeps until there is a completion event.
check_PROGRAMS += tests/conformance/test-await
TESTS += tests/conformance/test-await
tests_conformance_test_await_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_conformance_test_await_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_await_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_await_SOURCES = tests/conformance/test-await.c

# Destroying what other threads use.
check_PROGRAMS += tests/conformance/test-destroy
TESTS += tests/conformance/test-destroy
tests_conformance_test_destroy_CPPFLAGS = $(CONFORMANCE_CPPFLAGS)
tests_conformance_test_destroy_CFLAGS = $(AM_CFLAGS)
tests_conformance_test_destroy_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_conformance_test_destroy_SOURCES = tests/conformance/test-destroy.c
endif
