# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

TESTSUITE_AT = \
	tests/macros.at \
	tests/system/agent/agent.at \
	tests/system/agent/config.at \
	tests/system/agent/ctl-values.at \
	tests/system/agent/ctl.at \
	tests/system/agent/diagnosis.at \
	tests/system/agent/health.at \
	tests/system/agent/idle-ports.at \
	tests/system/agent/ovn-networks.at \
	tests/system/agent/ovs-versions.at \
	tests/system/agent/paths.at \
	tests/system/agent/policy.at \
	tests/system/agent/disk.at \
	tests/system/agent/privileges.at \
	tests/system/agent/released-state.at \
	tests/system/agent/generated.at \
	tests/system/agent/rules.at \
	tests/system/agent/schema.at \
	tests/system/agent/vm-agent.at \
	tests/system/docs.at \
	tests/system/install.at \
	tests/system/version.at \
	tests/system/layers.at \
	tests/system/lib/cm-programs.at \
	tests/system/lib/cm.at \
	tests/system/lib/containers.at \
	tests/system/lib/defaults.at \
	tests/system/lib/lanes.at \
	tests/system/lib/develop.at \
	tests/system/lib/strict.at \
	tests/system/lib/direct.at \
	tests/system/lib/event-loops.at \
	tests/system/lib/last-send.at \
	tests/system/lib/memory.at \
	tests/system/lib/limits.at \
	tests/system/lib/misbehave.at \
	tests/system/lib/mpi.at \
	tests/system/lib/programs.at \
	tests/system/lib/rdma-core.at \
	tests/system/lib/run-like-env.at \
	tests/system/lib/run.at \
	tests/system/lib/sysfs.at \
	tests/system/lib/ud.at \
	tests/system/lib/verbs-device.at \
	tests/system/vm/vm-domain.at \
	tests/system/vm/vm-formats.at \
	tests/system/vm/vm-program.at \
	tests/system/vm/vm-proxmox.at \
	tests/system/vm/vm-dead-hosts.at \
	tests/system/vm/vm-dhcp.at \
	tests/system/vm/vm-migration.at \
	tests/system/vm/vm-stops.at \
	tests/system/vm/vm-succession.at \
	tests/system/vm/vm-switch.at \
	tests/system/lint.at \
	tests/system/multihost/central.at \
	tests/system/multihost/cluster.at \
	tests/system/multihost/far.at \
	tests/system/multihost/hosts.at \
	tests/system/multihost/join.at \
	tests/system/vm/vm-gateway.at \
	tests/system/multihost/scale.at \
	tests/system/multihost/native.at \
	tests/system/multihost/pods.at \
	tests/system/multihost/rate.at \
	tests/system/multihost/roce.at \
	tests/system/multihost/rbac.at \
	tests/system/multihost/upkeep.at \
	tests/system/multihost/uplinks.at \
	tests/system/quickstart.at \
	tests/system/sandbox.at \
	tests/testsuite.at
TESTSUITE_HELPERS = \
	tests/support/archives.py \
	tests/support/built_qemu.py \
	tests/support/commands.py \
	tests/support/network_policies.py \
	tests/support/network_rules.py \
	tests/support/proxmox_args.py \
	tests/support/qemu-blocker.patch \
	tests/support/qemu_blocker.py \
	tests/support/database.sh \
	tests/support/esp-count.py \
	tests/support/ctl.py \
	tests/support/far.py \
	tests/support/id_tables.py \
	tests/support/fill-database.py \
	tests/support/network_faults.py \
	tests/support/namespace_guest.py \
	tests/support/neutron.py \
	tests/support/ovn_networks.py \
	tests/support/ovn_site.py \
	tests/support/pair.sh \
	tests/support/large_guest.py \
	tests/support/nvme_array.py \
	tests/support/played_keeper.py \
	tests/support/played_qemu.py \
	tests/support/played_vm.py \
	tests/support/prometheus.py \
	tests/support/tenants.py \
	tests/support/unpack-ovn-release \
	tests/support/vm_nvme.py \
	tests/support/port_messages.py \
	tests/support/port_client.py \
	tests/support/sealed.h \
	tests/support/cunit-run.h \
	tests/support/qp-states.h \
	tests/support/runner.py \
	tests/support/sample_guest.py \
	tests/support/sample_qemu.py \
	tests/support/trust_table.py \
	tests/support/verbs_peer.py \
	tests/support/vm_samples.py \
	tests/system/agent/agent-abuse.py \
	tests/system/agent/agent-client.py \
	tests/system/agent/agent-peers.py \
	tests/system/agent/appctl-json.py \
	tests/system/agent/cdi.py \
	tests/system/agent/ctl-file.py \
	tests/system/agent/ctl-guard.py \
	tests/system/agent/ctl-names.py \
	tests/system/agent/ctl-values.py \
	tests/system/agent/diagnosis.py \
	tests/system/agent/doctor-qemu.py \
	tests/system/agent/doctor.py \
	tests/system/agent/generated/__main__.py \
	tests/system/agent/generated/changes.py \
	tests/system/agent/generated/dice.py \
	tests/system/agent/generated/frames.py \
	tests/system/agent/generated/hosts.py \
	tests/system/agent/generated/links.py \
	tests/system/agent/generated/network.py \
	tests/system/agent/generated/packets.py \
	tests/system/agent/generated/pipeline.py \
	tests/system/agent/generated/report.py \
	tests/system/agent/generated/topology.py \
	tests/system/agent/generated/trial.py \
	tests/system/agent/outdated.py \
	tests/system/agent/played-qemu.py \
	tests/system/agent/founding.py \
	tests/system/agent/released-state.py \
	tests/system/agent/removal.py \
	tests/system/agent/restore.py \
	tests/system/agent/rules.py \
	tests/system/agent/sizes.py \
	tests/system/agent/guest-refusals.py \
	tests/system/agent/lost-conditions.py \
	tests/system/agent/metrics.py \
	tests/system/agent/monitoring.py \
	tests/system/agent/ovn-networks.py \
	tests/system/agent/ovn.py \
	tests/system/agent/path-changes.py \
	tests/system/agent/disk.py \
	tests/system/agent/policy.py \
	tests/system/agent/privileges.py \
	tests/system/agent/released-state/0.1.0/stored.tar.xz \
	tests/system/agent/released-state/0.2.0/pvrdma-options.state \
	tests/system/agent/released-state/0.2.0/pvrdma-policy.state \
	tests/system/agent/released-state/0.2.0/stored.tar.xz \
	tests/system/agent/released-state/0.3.0/pvrdma-options.state \
	tests/system/agent/released-state/0.3.0/pvrdma-policy.state \
	tests/system/agent/released-state/0.3.0/stored.tar.xz \
	tests/system/agent/released-state/0.4.0/stored.tar.xz \
	tests/system/agent/released-state/0.5.0/pvrdma-host.state \
	tests/system/agent/released-state/0.6.0/stored.tar.xz \
	tests/system/agent/released-state/0.7.0/stored.tar.xz \
	tests/system/agent/released-state/0.8.0/stored.tar.xz \
	tests/system/agent/released-state/0.9.0/stored.tar.xz \
	tests/system/agent/released-state/README \
	tests/system/agent/slow-database.py \
	tests/system/agent/tls-versions.py \
	tests/system/agent/vm-agent.py \
	tests/system/lib/agent-cm.py \
	tests/system/lib/agent-mounts.py \
	tests/system/lib/agent-ud.py \
	tests/system/lib/defaults-arrays.py \
	tests/system/lib/defaults-commands.py \
	tests/system/lib/defaults-guard.py \
	tests/system/lib/defaults-identity.py \
	tests/system/lib/defaults-rules.py \
	tests/system/lib/defaults-text.py \
	tests/system/lib/loop-faults.py \
	tests/system/lib/loop-echo.py \
	tests/system/lib/exec.py \
	tests/system/lib/rdma-core.py \
	tests/system/lib/interrupt.py \
	tests/system/lib/port-garbage.py \
	tests/system/lib/mpi-buffers.c \
	tests/system/lib/mpi-windows.py \
	tests/system/lib/sysfs.py \
	tests/system/vm/vm-domain.py \
	tests/system/vm/vm-domain.xml \
	tests/system/vm/released-vm/0.3.0/keeper.txt \
	tests/system/vm/released-vm/0.3.0/states.tar.xz \
	tests/system/vm/released-vm/0.4.0/keeper.txt \
	tests/system/vm/released-vm/0.4.0/saved-2.tar.xz \
	tests/system/vm/released-vm/0.4.0/states.tar.xz \
	tests/system/vm/released-vm/0.5.0/keeper.txt \
	tests/system/vm/released-vm/0.5.0/states.tar.xz \
	tests/system/vm/released-vm/0.6.0/keeper.txt \
	tests/system/vm/released-vm/0.6.0/states.tar.xz \
	tests/system/vm/released-vm/0.7.0/keeper.txt \
	tests/system/vm/released-vm/0.7.0/saved-3.tar.xz \
	tests/system/vm/released-vm/0.7.0/states.tar.xz \
	tests/system/vm/released-vm/0.8.0/keeper.txt \
	tests/system/vm/released-vm/0.8.0/saved-3.tar.xz \
	tests/system/vm/released-vm/0.8.0/saved-4.tar.xz \
	tests/system/vm/released-vm/0.8.0/states.tar.xz \
	tests/system/vm/released-vm/0.9.0/keeper.txt \
	tests/system/vm/released-vm/0.9.0/saved-3.tar.xz \
	tests/system/vm/released-vm/0.9.0/states.tar.xz \
	tests/system/vm/released-vm/README \
	tests/system/vm/vm-formats.py \
	tests/system/vm/vm-print.py \
	tests/system/vm/vm-program.py \
	tests/system/vm/vm-provider.py \
	tests/system/vm/vm-proxmox.py \
	tests/system/vm/vm-sleep.py \
	tests/system/vm/vm-claims.py \
	tests/system/vm/vm-dead-hosts.py \
	tests/system/vm/vm-dhcp.py \
	tests/system/vm/vm-hard-moves.py \
	tests/system/vm/gateway_guest.py \
	tests/system/vm/vm-gateway-alerts.py \
	tests/system/vm/vm-gateway-disks.py \
	tests/system/vm/vm-gateway-ends.py \
	tests/system/vm/vm-gateway-fabrics.py \
	tests/system/vm/vm-gateway-stale.py \
	tests/system/vm/vm-gateway-small.py \
	tests/system/vm/vm-gateway-writes.py \
	tests/system/vm/vm-gateway.py \
	tests/system/vm/vm-large.py \
	tests/system/vm/vm-migration.py \
	tests/system/vm/vm-stuck.py \
	tests/system/vm/vm-stops.py \
	tests/system/vm/vm-succession.py \
	tests/system/multihost/central.py \
	tests/system/multihost/fresh-start.py \
	tests/system/multihost/claims.py \
	tests/system/multihost/clocks.py \
	tests/system/multihost/dialogue.py \
	tests/system/multihost/expiry.py \
	tests/system/multihost/join.py \
	tests/system/multihost/keys.py \
	tests/system/multihost/pods-policies.py \
	tests/system/multihost/scale.py \
	tests/system/multihost/operations.py \
	tests/system/multihost/far-backlog.py \
	tests/system/multihost/far-bindings.py \
	tests/system/multihost/far-descriptors.py \
	tests/system/multihost/far-impostor.py \
	tests/system/multihost/far-keys.py \
	tests/system/multihost/far-refusals.py \
	tests/system/multihost/far-reset.py \
	tests/system/multihost/far-rows.py \
	tests/system/multihost/far-travels.py \
	tests/system/multihost/far-withstand.py \
	tests/system/multihost/ranks.py \
	tests/system/multihost/streams.py \
	tests/system/multihost/vanishing.py \
	tests/system/multihost/lost-hosts.py \
	tests/system/multihost/networks.py \
	tests/system/multihost/sources.py \
	tests/system/multihost/floods.py \
	tests/system/multihost/hca-relay.py \
	tests/system/multihost/hca-transport.py \
	tests/system/multihost/hca_client.py \
	tests/system/multihost/hca_probes.py \
	tests/system/multihost/held_sockets.py \
	tests/system/multihost/ifreload.py \
	tests/system/multihost/impostor.py \
	tests/system/multihost/native-cm.py \
	tests/system/multihost/native-vm.py \
	tests/system/multihost/packaged.py \
	tests/system/multihost/pods-plugin.py \
	tests/system/multihost/pods-rules.py \
	tests/system/multihost/pods.py \
	tests/system/multihost/rate.py \
	tests/system/multihost/refill.py \
	tests/system/multihost/renumber.py \
	tests/system/multihost/roce-queue.py \
	tests/system/multihost/roce.py \
	tests/system/multihost/roce_moves.py \
	tests/system/multihost/roce_networks.py \
	tests/system/multihost/roce_wire.py \
	tests/system/multihost/native.py \
	tests/system/multihost/tcp-probe.py
GUESTS = \
	tests/array/array_bed.py \
	tests/array/cable.py \
	tests/array/disruptions.py \
	tests/array/icrc.py \
	tests/array/interworking.py \
	tests/array/networks.py \
	tests/array/run \
	tests/guests/cases.py \
	tests/guests/changes.py \
	tests/guests/containers.py \
	tests/guests/gateway.py \
	tests/guests/hardware.py \
	tests/guests/host.py \
	tests/guests/init \
	tests/guests/inside.py \
	tests/guests/logs.py \
	tests/guests/machine.py \
	tests/guests/memory.py \
	tests/guests/moved_gateway.py \
	tests/guests/native_cm.py \
	tests/guests/natives.py \
	tests/guests/nested.py \
	tests/guests/nested_pair.py \
	tests/guests/nested_vm.py \
	tests/guests/nvmet.py \
	tests/guests/played.py \
	tests/guests/refusals.py \
	tests/guests/roce.py \
	tests/guests/roce_capture.py \
	tests/guests/run \
	tests/guests/speed.py \
	tests/guests/storage.py \
	tests/guests/uplinks.py \
	tests/guests/windows.py \
	tests/hardware/cases.py \
	tests/hardware/device.py \
	tests/hardware/ends.py \
	tests/hardware/peer.py \
	tests/hardware/run \
	tests/hardware/sandbox.py \
	tests/hardware/speed.py \
	tests/hardware/vms.py \
	tests/vms/bed.py \
	tests/vms/connections.py \
	tests/vms/blockers.py \
	tests/vms/companion.py \
	tests/vms/demo \
	tests/vms/doorbells.py \
	tests/vms/fabrics.py \
	tests/vms/late_writes.py \
	tests/vms/faults.py \
	tests/vms/hard_moves.py \
	tests/vms/managed.py \
	tests/vms/managed_moves.py \
	tests/vms/moves.py \
	tests/vms/ovn.py \
	tests/vms/processes.py \
	tests/vms/processors.py \
	tests/vms/programs.py \
	tests/vms/proxmox.py \
	tests/vms/ram.py \
	tests/vms/rdma_core.py \
	tests/vms/reverts.py \
	tests/vms/inside/provider_tests.py \
	tests/vms/inside/run_suite.py \
	tests/attach/copies.py \
	tests/attach/definitions.py \
	tests/attach/domain-0.4.0.xml \
	tests/attach/domain-0.5.0.xml \
	tests/attach/domain-0.6.0.xml \
	tests/attach/domain-0.9.0.xml \
	tests/attach/export-0.9.0 \
	tests/attach/restarts.py \
	tests/attach/run \
	tests/attach/security.py \
	tests/attach/sessions.py \
	tests/attach/starts.py \
	tests/attach/topologies.py \
	tests/attach/walk.py \
	tests/support/jobs.py \
	tests/support/libvirt_lab.py \
	tests/support/linux_target.py \
	tests/support/new_libvirt.py \
	tests/kvm/run \
	tests/qemu/aborts.py \
	tests/qemu/build \
	tests/qemu/due \
	tests/qemu/journeys.py \
	tests/qemu/package \
	tests/qemu/patched_host.py \
	tests/qemu/run \
	tests/pods/bed.py \
	tests/pods/containers.py \
	tests/pods/manual.py \
	tests/pods/many.py \
	tests/pods/nodes.py \
	tests/pods/reach.py \
	tests/pods/restarts.py \
	tests/pods/run \
	tests/pods/tenants.py \
	tests/pods/upgrades.py \
	tests/vms/run \
	tests/vms/setups.py \
	tests/vms/storage.py \
	tests/vms/succession.py
EXTRA_DIST += \
	tests/release/closing.py \
	tests/release/exchange.py \
	tests/release/gateway.py \
	tests/release/keeper-spy \
	tests/release/make-samples \
	tests/release/make-stored \
	tests/release/later_versions.py \
	tests/release/moves.py \
	tests/release/released.py \
	tests/packages/booted.py \
	tests/packages/console \
	tests/packages/debian_guests.py \
	tests/packages/debian_host.py \
	tests/packages/debs.py \
	tests/packages/enforcing.py \
	tests/packages/guests_unit.py \
	tests/packages/init \
	tests/packages/libvirt_hosts.py \
	tests/packages/one_host.py \
	tests/packages/removal.py \
	tests/packages/roots.py \
	tests/packages/rpms.py \
	tests/packages/run \
	tests/packages/selinux-module \
	tests/packages/under_vms.py \
	tests/packages/upgrade.py \
	tests/release/run \
	tests/release/scenarios.py \
	tests/release/stored.py \
	tests/release/versions.py
EXTRA_DIST += $(TESTSUITE_AT) $(TESTSUITE_HELPERS) $(GUESTS) \
	tests/untrusted-files \
	tests/allowed-skips \
	tests/atlocal.in \
	tests/configure.m4 \
	tests/distributions/aarch64 \
	tests/distributions/aarch64-inside \
	tests/distributions/archive \
	tests/distributions/ceph \
	tests/distributions/engines \
	tests/distributions/engines-inside \
	tests/distributions/make-root \
	tests/distributions/newest-rdma-core \
	tests/distributions/oldest-python \
	tests/distributions/run \
	tests/stages.ini \
	tests/support/stall
CLEANFILES += tests/package.m4 tests/testsuite tests/times
DISTCLEANFILES = tests/atconfig

TESTSUITE = tests/testsuite
TESTSUITEFLAGS =
AUTOTEST = $(AUTOM4TE) --language=autotest

tests/package.m4: Makefile
	$(AM_V_GEN)$(MKDIR_P) tests && { \
	echo 'm4_define([AT_PACKAGE_NAME], [$(PACKAGE_NAME)])' && \
	echo 'm4_define([AT_PACKAGE_TARNAME], [$(PACKAGE_TARNAME)])' && \
	echo 'm4_define([AT_PACKAGE_VERSION], [$(PACKAGE_VERSION)])' && \
	echo 'm4_define([AT_PACKAGE_STRING], [$(PACKAGE_STRING)])' && \
	echo 'm4_define([AT_PACKAGE_BUGREPORT], [$(PACKAGE_BUGREPORT)])'; \
	} > $@

$(TESTSUITE): $(TESTSUITE_AT) tests/package.m4
	$(AM_V_GEN)$(AUTOTEST) -I tests -I $(srcdir)/tests -o $@.tmp \
	$(srcdir)/tests/testsuite.at && mv $@.tmp $@

# The black-box tests; 'make check' runs them too unless CHECK_SYSTEM=no.
# TESTSUITEFLAGS is given to the suite, e.g. TESTSUITEFLAGS='-k misbehave -v'.
CHECK_SYSTEM = yes
CHECK_LOCAL += check-system-maybe
check-system-maybe:
	@if test '$(CHECK_SYSTEM)' = yes; then $(MAKE) check-system; fi
check-system: all $(TESTSUITE) tests/atlocal
	cd tests && $(SHELL) ./testsuite $(TESTSUITEFLAGS)
CLEAN_LOCAL += clean-testsuite
clean-testsuite:
	test ! -f $(TESTSUITE) || (cd tests && $(SHELL) ./testsuite --clean)

# For the stages of stages.ini.
test-programs: generated
	$(MAKE) $(TESTSUITE) tests/atlocal $(check_PROGRAMS) all-am
print-tests:
	@echo $(TESTS)

# The cases spend their time in the product and in libstandin.  Without
# optimization they compile in a third of the time.  Fuzzers run some of these
# objects for each input, so their build optimizes all but those of fuzz-peer.
if HAVE_FUZZER
$(tests_fuzz_fuzz_peer_OBJECTS): CFLAGS += -O0
else
tests/conformance/%.o tests/unit/%.o: CFLAGS += -O0
endif

# What runs in clang's tree.
sanitized-programs: fuzzers
	$(MAKE) $(filter $(TESTS),$(check_PROGRAMS))

# For a compiler's warnings: compiles what that has not, quickly.
object_lists = $(filter-out am_tests_conformance_test_conformance_tsan%, \
	$(filter am_%_OBJECTS,$(.VARIABLES)))
remaining-objects: sanitized-programs
	@$(MAKE) CFLAGS=-O0 $(foreach list,$(object_lists),$($(list)))
.PHONY: check-system check-system-maybe clean-testsuite print-tests \
	remaining-objects sanitized-programs test-programs

# In a build by clang with --enable-Werror: does it refuse locking faults?
EXTRA_DIST += tests/unit/verbs/lock-faults.c
check-locks:
	$(CC) $(PV_CPPFLAGS) $(AM_CFLAGS) -fsyntax-only -Xclang -verify \
	-Xclang -verify-ignore-unexpected=note \
	$(srcdir)/tests/unit/verbs/lock-faults.c
.PHONY: check-locks

# The tests' results are worth as much as their counting.
script_tests = \
	tests/unit/test-count-tests \
	tests/unit/test-show-failed \
	tests/unit/test-stages \
	tests/unit/test-stall
TESTS += $(script_tests)
EXTRA_DIST += $(script_tests)

# What pvrdma-bench compares latencies with.
noinst_PROGRAMS += tests/bench/floor
tests_bench_floor_SOURCES = tests/bench/floor.c
noinst_PROGRAMS += tests/bench/tcp-floor
tests_bench_tcp_floor_SOURCES = tests/bench/tcp-floor.c

# What many QPs, and a second thread, cost.
BENCH_PAIR = tests/bench/pair.c tests/bench/pair.h
noinst_PROGRAMS += tests/bench/qps
tests_bench_qps_SOURCES = $(BENCH_PAIR) tests/bench/qps.c
tests_bench_qps_LDADD = -libverbs
noinst_PROGRAMS += tests/bench/idle-lanes
tests_bench_idle_lanes_SOURCES = $(BENCH_PAIR) tests/bench/idle-lanes.c
tests_bench_idle_lanes_LDADD = -libverbs
noinst_PROGRAMS += tests/bench/fair
tests_bench_fair_SOURCES = \
	tests/bench/fair.c \
	tests/bench/pair.c \
	tests/bench/pair.h
tests_bench_fair_LDADD = -libverbs
noinst_PROGRAMS += tests/bench/verbs-device
tests_bench_verbs_device_SOURCES = $(BENCH_PAIR) \
	tests/system/lib/verbs-device.c
tests_bench_verbs_device_LDADD = -libverbs
noinst_PROGRAMS += tests/bench/sums
tests_bench_sums_SOURCES = $(BENCH_PAIR) tests/bench/sums.c
tests_bench_sums_LDADD = -libverbs
noinst_PROGRAMS += tests/bench/threads
tests_bench_threads_SOURCES = $(BENCH_PAIR) tests/bench/threads.c
tests_bench_threads_LDADD = -libverbs

# Tries system calls under the confinement of the relay.
noinst_PROGRAMS += tests/jail-probe
tests_jail_probe_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/vswitchd-plugin
tests_jail_probe_SOURCES = \
	tests/system/agent/jail-probe.c \
	vswitchd-plugin/relay/jail.c
tests_jail_probe_LDADD = -lcap-ng -lseccomp

# Tries what cgroup programs leave to the holder of a socket.
noinst_PROGRAMS += tests/confined-socket
tests_confined_socket_SOURCES = tests/programs/confined-socket.c

# Shifts the wall clock of the program that preloads it.
noinst_PROGRAMS += tests/wall-clock.so
tests_wall_clock_so_SOURCES = tests/programs/wall-clock.c
tests_wall_clock_so_CFLAGS = $(AM_CFLAGS) -fPIC
tests_wall_clock_so_LDFLAGS = -Wc,-shared

# Stops or fills the disk of the program that preloads it.
noinst_PROGRAMS += tests/held-disk.so
tests_held_disk_so_SOURCES = tests/programs/held-disk.c
tests_held_disk_so_CFLAGS = $(AM_CFLAGS) -fPIC
tests_held_disk_so_LDFLAGS = -Wc,-shared

noinst_PROGRAMS += tests/scarce-heap.so
tests_scarce_heap_so_SOURCES = tests/programs/scarce-heap.c
tests_scarce_heap_so_CFLAGS = $(AM_CFLAGS) -fPIC
tests_scarce_heap_so_LDFLAGS = -Wc,-shared

# What registering a large region costs.
noinst_PROGRAMS += tests/bench/registration
tests_bench_registration_SOURCES = tests/bench/registration.c \
	tests/bench/pair.c tests/bench/pair.h
tests_bench_registration_LDADD = -libverbs

# Cases about registered memory.
noinst_PROGRAMS += tests/memory-cases
tests_memory_cases_SOURCES = \
	tests/programs/memory/allocator.c \
	tests/programs/memory/direct.c \
	tests/programs/memory/freed.c \
	tests/programs/memory/main.c \
	tests/programs/memory/memory.h \
	tests/programs/memory/peer.c \
	tests/programs/memory/private.c \
	tests/programs/memory/side.c \
	tests/programs/memory/traces.c
tests_memory_cases_LDADD = -libverbs

# I/O at changing rates, in a booted guest.
noinst_PROGRAMS += tests/paced-disk
tests_paced_disk_SOURCES = tests/programs/paced-disk.c

# A verbs program under remote control.
noinst_PROGRAMS += tests/verbs-peer
tests_verbs_peer_SOURCES = \
	tests/programs/mix.c \
	tests/programs/mix.h \
	tests/programs/verbs-mix.c \
	tests/programs/verbs-peer.c \
	tests/programs/verbs-peer.h \
	tests/programs/verbs-window.c
tests_verbs_peer_LDADD = -libverbs

# One end of rdma_cm connections, by plain librdmacm.
noinst_PROGRAMS += tests/cm-peer
tests_cm_peer_SOURCES = tests/programs/cm-peer.c
tests_cm_peer_LDADD = -lrdmacm -libverbs

# The programs of large jobs.
noinst_PROGRAMS += tests/scale-queues tests/scale-rank
tests_scale_queues_SOURCES = \
	tests/programs/scale/queues.c \
	tests/programs/scale/scale.h
tests_scale_queues_LDADD = -lrdmacm -libverbs
tests_scale_rank_SOURCES = tests/programs/scale/rank.c
tests_scale_rank_LDADD = -libverbs

noinst_PROGRAMS += tests/nvme-array
tests_nvme_array_SOURCES = tests/programs/nvme-array.c \
	tests/programs/vm-nvme-version.h
tests_nvme_array_LDADD = -lrdmacm -libverbs

# Holds the second connection of the program that preloads it.
noinst_PROGRAMS += tests/connect-gate.so
tests_connect_gate_so_SOURCES = tests/programs/connect-gate.c
tests_connect_gate_so_CFLAGS = $(AM_CFLAGS) -fPIC
tests_connect_gate_so_LDFLAGS = -Wc,-shared

# One end of a connection whose data are checked, by plain libibverbs.
noinst_PROGRAMS += tests/native-peer
tests_native_peer_SOURCES = \
	tests/programs/native-bad.c \
	tests/programs/native-peer.c \
	tests/programs/native-peer.h
tests_native_peer_LDADD = -libverbs

# Its test builds it, so that only that test needs libevent.
EXTRA_DIST += tests/programs/loop-echo.c

# A receiver that stops right after a message, and its sender.
noinst_PROGRAMS += tests/last-send
tests_last_send_SOURCES = tests/programs/last-send.c
tests_last_send_LDADD = -lrdmacm -libverbs

# Guests that use librdmacm: in children of fork(), and for UC and multicast.
noinst_PROGRAMS += tests/cm-fork tests/cm-traffic
CM_ECHO = tests/system/lib/cm-echo.c tests/system/lib/cm-echo.h
tests_cm_fork_SOURCES = tests/system/lib/cm-fork.c $(CM_ECHO)
tests_cm_fork_LDADD = -lrdmacm -libverbs
tests_cm_traffic_SOURCES = tests/system/lib/cm-traffic.c $(CM_ECHO)
tests_cm_traffic_LDADD = -lrdmacm -libverbs

# Programs that run into limits.
noinst_PROGRAMS += tests/limits
tests_limits_SOURCES = tests/programs/limits.c
tests_limits_LDADD = -lrdmacm -libverbs

# The same traffic on many QPs, in a process and in a played guest.
noinst_PROGRAMS += tests/verbs-many tests/vm-many
MANY_COMMON = \
	tests/programs/many/many.h \
	tests/programs/many/traffic.c \
	tests/programs/mix.c
tests_verbs_many_CPPFLAGS = $(AM_CPPFLAGS) -DDEPTH=8
tests_verbs_many_SOURCES = $(MANY_COMMON) tests/programs/many/verbs.c
tests_verbs_many_LDADD = -libverbs
tests_vm_many_CPPFLAGS = $(tests_verbs_many_CPPFLAGS)
tests_vm_many_SOURCES = $(MANY_COMMON) tests/programs/many/guest.c
tests_vm_many_LDADD = tests/libvmdriver.la
EXTRA_DIST += \
	tests/overlap/ends.py \
	tests/overlap/events.py \
	tests/overlap/rounds.py \
	tests/overlap/run \
	tests/real-site/bed.py \
	tests/real-site/cases.py \
	tests/real-site/clone_build.py \
	tests/real-site/database.py \
	tests/real-site/domains.py \
	tests/real-site/guest_disk.py \
	tests/real-site/hosts.py \
	tests/real-site/on \
	tests/real-site/remote.py \
	tests/real-site/run \
	tests/real-site/stay.py \
	tests/real-site/stock.py \
	tests/real-site/target.py \
	tests/site/bed.py \
	tests/site/first_day.py \
	tests/site/procedures.py \
	tests/site/run

# A guest that goes on in another process.
noinst_PROGRAMS += tests/verbs-traveller
tests_verbs_traveller_SOURCES = \
	tests/programs/mix.c \
	tests/programs/mix.h \
	tests/programs/verbs-peer.h \
	tests/programs/verbs-traveller.c
tests_verbs_traveller_LDADD = libpvrdma.la

# One that calls what common programs do not.
noinst_PROGRAMS += tests/verbs-tour
tests_verbs_tour_SOURCES = \
	tests/programs/verbs-tour.c \
	tests/programs/verbs-tour.h \
	tests/programs/verbs-tour-ends.c \
	tests/programs/verbs-tour-more.c
tests_verbs_tour_LDADD = -libverbs

# The programs of develop.at and strict.at.
tour_ends = tests/programs/verbs-tour.h tests/programs/verbs-tour-ends.c
noinst_PROGRAMS += tests/verbs-edges tests/verbs-mistakes tests/verbs-tools
tests_verbs_edges_SOURCES = tests/programs/verbs-edges.c $(tour_ends)
tests_verbs_edges_LDADD = -libverbs
tests_verbs_mistakes_SOURCES = tests/programs/verbs-mistakes.c $(tour_ends)
tests_verbs_mistakes_LDADD = -libverbs -lpthread
noinst_PROGRAMS += tests/verbs-strict
tests_verbs_strict_SOURCES = tests/programs/verbs-strict.c $(tour_ends)
tests_verbs_strict_LDADD = -libverbs
noinst_PROGRAMS += tests/verbs-errno
tests_verbs_errno_SOURCES = \
	tests/programs/errno/rows.h \
	tests/programs/errno/libc.c \
	tests/programs/errno/rdma-cm.c \
	tests/programs/errno/verbs.c \
	$(tour_ends)
tests_verbs_errno_LDADD = -lrdmacm -libverbs
noinst_PROGRAMS += tests/bench/growth-scenes
tests_bench_growth_scenes_SOURCES = \
	tests/bench/growth/growth.h \
	tests/bench/growth/connections.c \
	tests/bench/growth/main.c \
	tests/bench/growth/memory.c \
	tests/bench/growth/queues.c \
	$(tour_ends)
tests_bench_growth_scenes_LDADD = -lrdmacm -libverbs
tests_verbs_tools_SOURCES = tests/programs/verbs-tools.c $(tour_ends)
tests_verbs_tools_LDADD = -libverbs -lpthread

# And one that loads libibverbs itself.
noinst_PROGRAMS += tests/verbs-dlopen
tests_verbs_dlopen_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--enable-new-dtags,-rpath,'$$ORIGIN/own-libraries'
tests_verbs_dlopen_SOURCES = tests/programs/verbs-dlopen.c

include tests/conformance/automake.mk
include tests/fuzz/automake.mk
include tests/support/automake.mk
include tests/unit/automake.mk
