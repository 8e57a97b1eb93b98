# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

bin_PROGRAMS += utilities/pvrdma-run
utilities_pvrdma_run_CPPFLAGS = -D_GNU_SOURCE -I$(srcdir)/lib \
	-I$(srcdir)/utilities \
	-DPVRDMA_VERSION='"$(VERSION)"' \
	-DPVRDMA_BINDIR='"$(bindir)"' \
	-DPVRDMA_PKGLIBDIR='"$(pkglibdir)"' \
	-DPVRDMA_DEFAULT_RUNDIR='"$(OVS_RUNDIR_DEFAULT)"'
utilities_pvrdma_run_CFLAGS = $(AM_CFLAGS)
utilities_pvrdma_run_SOURCES = \
	lib/base/installed.c \
	lib/base/selinux.c \
	lib/base/text.c \
	utilities/run/elf-info.c \
	utilities/run/elf-info.h \
	utilities/tool/port-dir.c \
	utilities/tool/port-dir.h \
	utilities/pvrdma-run.c \
	utilities/run/front-end.c \
	utilities/run/front-end.h \
	utilities/run/port-wait.c \
	utilities/run/port-wait.h \
	utilities/tool/tool.c \
	utilities/tool/tool.h

# The agent finds it beside itself in a build tree.
pkglibexec_PROGRAMS += vswitchd-plugin/ovs-pvrdma-nvme
vswitchd_plugin_ovs_pvrdma_nvme_CPPFLAGS = $(PV_CPPFLAGS) \
	-I$(srcdir)/utilities -DPVRDMA_VERSION='"$(VERSION)"'
vswitchd_plugin_ovs_pvrdma_nvme_SOURCES = \
	lib/wire/gateway-msg.h \
	utilities/gateway/accounts.c \
	utilities/gateway/accounts.h \
	utilities/gateway/connections.c \
	utilities/gateway/connections.h \
	utilities/gateway/dial.c \
	utilities/gateway/dial.h \
	utilities/gateway/link.c \
	utilities/gateway/link.h \
	utilities/gateway/nvme.c \
	utilities/gateway/nvme.h \
	utilities/gateway/ovs-pvrdma-nvme.c \
	utilities/gateway/pool.c \
	utilities/gateway/pool.h \
	utilities/gateway/portal.c \
	utilities/gateway/portal.h \
	utilities/gateway/probe.c \
	utilities/gateway/probe.h \
	utilities/gateway/queue.c \
	utilities/gateway/queue.h \
	utilities/gateway/watchdog.c \
	utilities/gateway/watchdog.h \
	utilities/tool/tool.c \
	utilities/vm/confine.c \
	utilities/vm/identity.c
vswitchd_plugin_ovs_pvrdma_nvme_LDADD = libpvrdma-base.la -lseccomp -lrdmacm \
	-libverbs

bin_PROGRAMS += utilities/pvrdma-vm
utilities_pvrdma_vm_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/utilities \
	$(XML_CFLAGS) \
	-DPVRDMA_VERSION='"$(VERSION)"' \
	-DPVRDMA_PKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DPVRDMA_DEFAULT_RUNDIR='"$(OVS_RUNDIR_DEFAULT)"'
utilities_pvrdma_vm_SOURCES = \
	utilities/tool/port-dir.c \
	utilities/tool/port-dir.h \
	utilities/pvrdma-vm.c \
	utilities/tool/tool.c \
	utilities/tool/tool.h \
	utilities/vm/confine.c \
	utilities/vm/confine.h \
	utilities/vm/domain-blocks.c \
	utilities/vm/domain-blocks.h \
	utilities/vm/domain-pci.c \
	utilities/vm/domain-pci.h \
	utilities/vm/domain-rules.c \
	utilities/vm/domain-rules.h \
	utilities/vm/domain.c \
	utilities/vm/domain.h \
	utilities/vm/doorbell-mount.c \
	utilities/vm/doorbell-mount.h \
	utilities/vm/doorbell-server.c \
	utilities/vm/doorbell-server.h \
	utilities/vm/doorbell-watchdog.c \
	utilities/vm/doorbell-watchdog.h \
	utilities/vm/identity.c \
	utilities/vm/identity.h \
	utilities/vm/inspector.c \
	utilities/vm/inspector.h \
	utilities/vm/keeper-link.c \
	utilities/vm/keeper-link.h \
	utilities/vm/keeper-msg.c \
	utilities/vm/keeper-msg.h \
	utilities/vm/keeper.c \
	utilities/vm/keeper.h \
	utilities/vm/listener.c \
	utilities/vm/listener.h \
	utilities/vm/notify.c \
	utilities/vm/notify.h \
	utilities/vm/print.c \
	utilities/vm/print.h \
	utilities/vm/providers.c \
	utilities/vm/providers.h \
	utilities/vm/proxmox/args.c \
	utilities/vm/proxmox/args.h \
	utilities/vm/proxmox/conf.c \
	utilities/vm/proxmox/conf.h \
	utilities/vm/proxmox/proxmox.c \
	utilities/vm/proxmox/proxmox.h \
	utilities/vm/proxmox/slots.c \
	utilities/vm/proxmox/slots.h \
	utilities/vm/qemu-option.c \
	utilities/vm/qemu-option.h \
	utilities/vm/title.c \
	utilities/vm/title.h \
	utilities/vm/waiting.c \
	utilities/vm/waiting.h \
	utilities/vm/worker.c \
	utilities/vm/worker.h \
	utilities/vm/xml-edit.c \
	utilities/vm/xml-edit.h
utilities_pvrdma_vm_LDADD = libpvrdma-vm.la libpvrdma.la -lfuse3 -lseccomp \
	$(XML_LIBS)

# The device's vfio-user server alone, for the doctor's probe of QEMU.
noinst_LTLIBRARIES += libpvrdma-vfio-user.la
libpvrdma_vfio_user_la_SOURCES = lib/frontend/vm/host/vfio-user.c

bin_PROGRAMS += utilities/pvrdma-ctl
utilities_pvrdma_ctl_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(srcdir)/utilities \
	-DPVRDMA_VERSION='"$(VERSION)"' \
	-DPVRDMA_BINDIR='"$(bindir)"' \
	-DPVRDMA_PKGLIBDIR='"$(pkglibdir)"' \
	-DPVRDMA_PKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DPVRDMA_PKGDATADIR='"$(pkgdatadir)"'
utilities_pvrdma_ctl_SOURCES = \
	lib/base/selinux.c \
	lib/wire/port-msg.c \
	utilities/ctl/attach/attach.c \
	utilities/ctl/attach/attach.h \
	utilities/ctl/base/deadline.c \
	utilities/ctl/base/deadline.h \
	utilities/ctl/base/origin.c \
	utilities/ctl/base/origin.h \
	utilities/ctl/base/probe.c \
	utilities/ctl/base/probe.h \
	utilities/ctl/base/pvctl-local.c \
	utilities/ctl/base/pvctl-options.c \
	utilities/ctl/base/pvctl-options.h \
	utilities/ctl/base/warnings.c \
	utilities/ctl/base/warnings.h \
	utilities/ctl/commands/allow-stale.c \
	utilities/ctl/commands/allow-stale.h \
	utilities/ctl/commands/cdi.c \
	utilities/ctl/commands/cdi.h \
	utilities/ctl/commands/define-uplinks.c \
	utilities/ctl/commands/define.c \
	utilities/ctl/commands/define.h \
	utilities/ctl/commands/drain.c \
	utilities/ctl/commands/drain.h \
	utilities/ctl/commands/generic.c \
	utilities/ctl/commands/generic.h \
	utilities/ctl/commands/json-output.c \
	utilities/ctl/commands/json-output.h \
	utilities/ctl/commands/leftovers.c \
	utilities/ctl/commands/leftovers.h \
	utilities/ctl/commands/pvctl-host.c \
	utilities/ctl/commands/pvctl-server.c \
	utilities/ctl/commands/pvctl-show.c \
	utilities/ctl/commands/pvctl-switch.c \
	utilities/ctl/commands/top.c \
	utilities/ctl/commands/top.h \
	utilities/ctl/db/hostnames.c \
	utilities/ctl/db/hostnames.h \
	utilities/ctl/db/liveness.c \
	utilities/ctl/db/liveness.h \
	utilities/ctl/db/pvctl-holder.c \
	utilities/ctl/db/pvctl.c \
	utilities/ctl/db/pvctl.h \
	utilities/ctl/definitions/arrays.c \
	utilities/ctl/definitions/arrays.h \
	utilities/ctl/definitions/bare-names.c \
	utilities/ctl/definitions/bare-names.h \
	utilities/ctl/definitions/clean-values.c \
	utilities/ctl/definitions/clean.c \
	utilities/ctl/definitions/clean.h \
	utilities/ctl/definitions/departed.c \
	utilities/ctl/definitions/departed.h \
	utilities/ctl/definitions/dhcp-setting.c \
	utilities/ctl/definitions/dhcp-setting.h \
	utilities/ctl/definitions/free-address.c \
	utilities/ctl/definitions/free-address.h \
	utilities/ctl/definitions/inherit-record.c \
	utilities/ctl/definitions/inherit.c \
	utilities/ctl/definitions/inherit.h \
	utilities/ctl/definitions/outcome.c \
	utilities/ctl/definitions/outcome.h \
	utilities/ctl/definitions/port-hosts.c \
	utilities/ctl/definitions/port-hosts.h \
	utilities/ctl/definitions/settings.c \
	utilities/ctl/definitions/settings.h \
	utilities/ctl/doctor/doctor-clocks.c \
	utilities/ctl/doctor/doctor-cluster.c \
	utilities/ctl/doctor/doctor-code.c \
	utilities/ctl/doctor/doctor-definitions.c \
	utilities/ctl/doctor/doctor-domains.c \
	utilities/ctl/doctor/doctor-expiry.c \
	utilities/ctl/doctor/doctor-fabric.c \
	utilities/ctl/doctor/doctor-gateway.c \
	utilities/ctl/doctor/doctor-kernel.c \
	utilities/ctl/doctor/doctor-keys.c \
	utilities/ctl/doctor/doctor-ping.c \
	utilities/ctl/doctor/doctor-pods.c \
	utilities/ctl/doctor/doctor-ports.c \
	utilities/ctl/doctor/doctor-qemu.c \
	utilities/ctl/doctor/doctor-rebuild.c \
	utilities/ctl/doctor/doctor-report.c \
	utilities/ctl/doctor/doctor-roce.c \
	utilities/ctl/doctor/doctor-selinux.c \
	utilities/ctl/doctor/doctor-separation.c \
	utilities/ctl/doctor/doctor-server.c \
	utilities/ctl/doctor/doctor-status.c \
	utilities/ctl/doctor/doctor-upgrade.c \
	utilities/ctl/doctor/doctor.c \
	utilities/ctl/doctor/doctor.h \
	utilities/ctl/doctor/qemu-probe.c \
	utilities/ctl/doctor/qemu-probe.h \
	utilities/ctl/file/apply.c \
	utilities/ctl/file/apply.h \
	utilities/ctl/file/export-command.c \
	utilities/ctl/file/export.c \
	utilities/ctl/file/export.h \
	utilities/ctl/file/load.c \
	utilities/ctl/file/load.h \
	utilities/ctl/file/parse.c \
	utilities/ctl/file/rehearse.c \
	utilities/ctl/file/rehearse.h \
	utilities/ctl/file/statement.c \
	utilities/ctl/file/statement.h \
	utilities/ctl/guard/access.c \
	utilities/ctl/guard/change.c \
	utilities/ctl/guard/change.h \
	utilities/ctl/guard/connections.c \
	utilities/ctl/guard/connections.h \
	utilities/ctl/guard/dhcp.c \
	utilities/ctl/guard/forecast.c \
	utilities/ctl/guard/forecast.h \
	utilities/ctl/guard/gateways.c \
	utilities/ctl/guard/guard.c \
	utilities/ctl/guard/guard.h \
	utilities/ctl/guard/hosts.c \
	utilities/ctl/guard/nqns.c \
	utilities/ctl/guard/older-agents.c \
	utilities/ctl/guard/references.c \
	utilities/ctl/guard/snapshot.c \
	utilities/ctl/guard/snapshot.h \
	utilities/ctl/guard/traffic.c \
	utilities/ctl/join/address.c \
	utilities/ctl/join/database.c \
	utilities/ctl/join/host.c \
	utilities/ctl/join/join-private.h \
	utilities/ctl/join/join.c \
	utilities/ctl/join/join.h \
	utilities/ctl/join/leave.c \
	utilities/ctl/join/request.c \
	utilities/pvrdma-ctl.c \
	utilities/run/front-end.c \
	utilities/run/front-end.h \
	vswitchd-plugin/agent/cluster/claims.c \
	vswitchd-plugin/agent/cluster/claims.h \
	vswitchd-plugin/agent/config/identity.c \
	vswitchd-plugin/agent/path/array-sources.c \
	vswitchd-plugin/agent/path/path-rules.c \
	vswitchd-plugin/agent/path/path-view.c \
	vswitchd-plugin/agent/path/path.c \
	vswitchd-plugin/agent/rules/frame.c \
	vswitchd-plugin/agent/rules/switch-ports.c \
	vswitchd-plugin/agent/rules/trace-text.c
utilities_pvrdma_ctl_LDFLAGS = $(AM_LDFLAGS) $(WRAP_SINKS) $(WRAP_CONNECT)
utilities_pvrdma_ctl_LDADD = libpvrdma-idl.la libpvrdma-settings.la \
	libpvrdma-vfio-user.la \
	$(OVS_LIBOPENVSWITCH) $(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

bin_SCRIPTS += \
	utilities/pvrdma-bench \
	utilities/pvrdma-cluster \
	utilities/pvrdma-demo \
	utilities/pvrdma-sandbox
CLEANFILES += \
	utilities/pvrdma-bench \
	utilities/pvrdma-cluster \
	utilities/pvrdma-demo \
	utilities/pvrdma-sandbox
EXTRA_DIST += \
	utilities/demo/demo-hosts.sh \
	utilities/demo/demo.sh \
	utilities/pvrdma-ctl-completion.bash \
	utilities/pvrdma-bench.in \
	utilities/pvrdma-cluster.in \
	utilities/pvrdma-demo.in \
	utilities/pvrdma-sandbox.in

# What boots machines, for pvrdma-demo and the tests.
machinesdir = $(pkgdatadir)/machines
dist_machines_DATA = \
	utilities/machines/__init__.py \
	utilities/machines/array.py \
	utilities/machines/array_demo.py \
	utilities/machines/bench.py \
	utilities/machines/cache.py \
	utilities/machines/demo.py \
	utilities/machines/device_bench.py \
	utilities/machines/device_gateway.py \
	utilities/machines/device_hca.py \
	utilities/machines/device_load.py \
	utilities/machines/device_rates.py \
	utilities/machines/device_roce.py \
	utilities/machines/fabric.py \
	utilities/machines/guest.py \
	utilities/machines/image.py \
	utilities/machines/lan.py \
	utilities/machines/migration.py \
	utilities/machines/qemu.py \
	utilities/machines/rping.py \
	utilities/machines/shell.py \
	utilities/machines/switch.py \
	utilities/machines/transcript.py \
	utilities/machines/usage.py \
	utilities/machines/workloads.py
dist_machines_SCRIPTS = utilities/machines/init
EXTRA_DIST += \
	utilities/machines/fetch.py \
	utilities/machines/kubernetes/__init__.py \
	utilities/machines/kubernetes/cluster.py \
	utilities/machines/kubernetes/demo.py \
	utilities/machines/kubernetes/node.py \
	utilities/machines/kubernetes/parts.py \
	utilities/machines/kubernetes/workloads.py

# The parts of pvrdma-sandbox.
sandboxdir = $(pkgdatadir)/sandbox
dist_sandbox_DATA = \
	utilities/sandbox/database.py \
	utilities/sandbox/device.py \
	utilities/sandbox/hosts.py \
	utilities/sandbox/processes.py \
	utilities/sandbox/rdma_tool.py \
	utilities/sandbox/switch.py \
	utilities/sandbox/testing.py \
	utilities/sandbox/usage.py \
	utilities/sandbox/wrapper.py
dist_sandbox_SCRIPTS = utilities/sandbox/host-tool

# The sandbox as a relocatable archive: howto/testing-programs.rst.
ARCHIVE = $(PACKAGE)-$(VERSION)-$(host_cpu).tar.gz
EXTRA_DIST += build-aux/make-archive build-aux/no-resolver.c
CLEANFILES += $(ARCHIVE)
archive: all
	$(MAKE) archive-files
archive-files:
	$(PYTHON3) $(srcdir)/build-aux/make-archive $(ARCHIVE) \
	    --name $(PACKAGE)-$(VERSION) --source $(srcdir) \
	    --ovs-source $(OVSDIR) --ovs-build $(OVSBUILDDIR) --bindir $(bindir) \
	    --sbindir $(sbindir) --libdir $(pkglibdir) \
	    --libexecdir $(pkglibexecdir) --datadir $(pkgdatadir)
.PHONY: archive archive-files

# The parts of pvrdma-bench.
benchdir = $(pkgdatadir)/bench
dist_bench_DATA = \
	utilities/bench/aims.py \
	utilities/bench/chart.py \
	utilities/bench/direct.py \
	utilities/bench/goals.py \
	utilities/bench/growth.py \
	utilities/bench/middleware.py \
	utilities/bench/tcp.py
versusdir = $(benchdir)/versus
dist_versus_DATA = \
	utilities/bench/versus/__init__.py \
	utilities/bench/versus/allreduce.py \
	utilities/bench/versus/apps.py \
	utilities/bench/versus/beds.py \
	utilities/bench/versus/catalog.py \
	utilities/bench/versus/computing.py \
	utilities/bench/versus/counters.py \
	utilities/bench/versus/delay.py \
	utilities/bench/versus/link.py \
	utilities/bench/versus/programs.py \
	utilities/bench/versus/table.py
pkglibexec_PROGRAMS += utilities/pvrdma-echo
utilities_pvrdma_echo_CPPFLAGS = -D_GNU_SOURCE
utilities_pvrdma_echo_SOURCES = utilities/bench/pvrdma-echo.c
utilities_pvrdma_echo_LDADD = -lrdmacm -libverbs -lpthread

# For the systemd units.
dist_pkglibexec_SCRIPTS = \
	utilities/pvrdma-check-defaults \
	utilities/pvrdma-reload-vms \
	utilities/pvrdma-write-metrics

# A sandbox needs ovs-vsctl, which Debian packages only together with a system
# switch, and the schema.
pkglibexec_SCRIPTS = $(OVSBUILDDIR)/utilities/ovs-vsctl
pkgdata_DATA += $(OVSDIR)/vswitchd/vswitch.ovsschema

# The Python expression for a script's '@root@'.  HERE is the script's folder.
# The value is None in a build tree, or else what precedes the configured
# folders, since an installed tree may have been moved as a whole.
PV_ROOT = None if os.path.exists(HERE + "/../config.status") \
	else HERE.rpartition("$(pkglibexecdir)")[0] or HERE.rpartition("$(bindir)")[0]
PV_SUBST = sed \
	-e 's,.@root[@].,$(PV_ROOT),' \
	-e 's,@PYTHON3[@],$(PYTHON3),g' \
	-e 's,@VERSION[@],$(VERSION),g' \
	-e 's,@bindir[@],$(bindir),g' \
	-e 's,@sbindir[@],$(sbindir),g' \
	-e 's,@pkglibexecdir[@],$(pkglibexecdir),g' \
	-e 's,@pkgdatadir[@],$(pkgdatadir),g' \
	-e 's,@OVS_RUNDIR_DEFAULT[@],$(OVS_RUNDIR_DEFAULT),g' \
	-e 's,@OVS_DBDIR_DEFAULT[@],$(OVS_DBDIR_DEFAULT),g' \
	-e 's,@OVS_LOGDIR_DEFAULT[@],$(OVS_LOGDIR_DEFAULT),g' \
	-e 's,@abs_top_srcdir[@],$(abs_top_srcdir),g' \
	-e 's,@OVSDIR[@],$(OVSDIR),g' \
	-e 's,@OVSBUILDDIR[@],$(OVSBUILDDIR),g'
utilities/pvrdma-bench: utilities/pvrdma-bench.in Makefile
utilities/pvrdma-cluster: utilities/pvrdma-cluster.in Makefile
utilities/pvrdma-demo: utilities/pvrdma-demo.in Makefile
utilities/pvrdma-sandbox: utilities/pvrdma-sandbox.in Makefile
utilities/pvrdma-bench utilities/pvrdma-cluster utilities/pvrdma-demo \
utilities/pvrdma-sandbox: pvrdma-commit.h
	$(AM_V_GEN)$(MKDIR_P) utilities && rm -f $@ $@.tmp && \
	commit=$$(grep -o 'Commit [-0-9a-z]*' pvrdma-commit.h || :) && \
	$(PV_SUBST) -e "s,@COMMIT_LINE[@],$$commit," $(srcdir)/$@.in > $@.tmp && \
	chmod a+x $@.tmp && mv $@.tmp $@

tooldir = $(pkgdatadir)/tool
dist_tool_DATA = utilities/tool/__init__.py utilities/tool/ssh.py

clusterdir = $(pkgdatadir)/cluster
dist_cluster_DATA = \
	utilities/cluster/__init__.py \
	utilities/cluster/keys.py \
	utilities/cluster/rows.py \
	utilities/cluster/server_keys.py \
	utilities/cluster/site.py \
	utilities/cluster/sizes.py \
	utilities/cluster/unit.py

monitoringdir = $(pkgdatadir)/monitoring
dist_monitoring_DATA = \
	utilities/monitoring/__init__.py \
	utilities/monitoring/bundle.py \
	utilities/monitoring/grafana-dashboard.json \
	utilities/monitoring/prometheus-rules.yml
bugtooldir = $(datadir)/openvswitch/bugtool-plugins/network-status
dist_bugtool_DATA = utilities/monitoring/ovs-pvrdma.xml

# vm-attach, vm-detach and the hooks.  The packages copy libvirt's hook and the
# rule of AppArmor to /etc.
attachdir = $(pkgdatadir)/attach
dist_attach_DATA = \
	utilities/ctl/attach/__init__.py \
	utilities/ctl/attach/apparmor \
	utilities/ctl/attach/commands.py \
	utilities/ctl/attach/copies.py \
	utilities/ctl/attach/devices.py \
	utilities/ctl/attach/exposed.py \
	utilities/ctl/attach/forward.py \
	utilities/ctl/attach/hook.py \
	utilities/ctl/attach/mark.py \
	utilities/ctl/attach/nic.py \
	utilities/ctl/attach/owner.py \
	utilities/ctl/attach/placement.py \
	utilities/ctl/attach/port.py \
	utilities/ctl/attach/ram.py \
	utilities/ctl/attach/remote.py \
	utilities/ctl/attach/removal.py \
	utilities/ctl/attach/rules.py \
	utilities/ctl/attach/undo.py \
	utilities/ctl/attach/virsh.py \
	utilities/ctl/attach/whereabouts.py \
	utilities/ctl/attach/xmltree.py
attach_SCRIPTS = utilities/qemu-hook
attach_launchers = utilities/pvrdma-libvirt utilities/pvrdma-vm-unit
pkglibexec_SCRIPTS += $(attach_launchers)
CLEANFILES += $(attach_SCRIPTS) $(attach_launchers)
EXTRA_DIST += \
	utilities/ctl/attach/launcher.in \
	utilities/ctl/attach/qemu-hook.in
PV_SUBST_SCRIPT = $(MKDIR_P) utilities && $(PV_SUBST) $< > $@.tmp && \
	chmod a+x $@.tmp && mv $@.tmp $@
$(attach_launchers): utilities/ctl/attach/launcher.in Makefile
	$(AM_V_GEN)$(PV_SUBST_SCRIPT)
$(attach_SCRIPTS): utilities/ctl/attach/qemu-hook.in Makefile
	$(AM_V_GEN)$(PV_SUBST_SCRIPT)

# qemu-build.
qemudir = $(pkgdatadir)/qemu
dist_qemu_DATA = \
	utilities/ctl/qemu/__init__.py \
	utilities/ctl/qemu/build.py \
	utilities/ctl/qemu/command.py \
	utilities/ctl/qemu/host.py
qemudebiandir = $(qemudir)/debian
dist_qemudebian_DATA = \
	utilities/ctl/qemu/debian/control
dist_qemudebian_SCRIPTS = \
	utilities/ctl/qemu/debian/postrm \
	utilities/ctl/qemu/debian/preinst
qemupatchesdir = $(qemudir)/patches
dist_qemupatches_DATA = \
	utilities/ctl/qemu/patches/0001-pba-region.patch \
	utilities/ctl/qemu/patches/0002-closed-socket.patch \
	utilities/ctl/qemu/patches/0003-dma-map.patch \
	utilities/ctl/qemu/patches/0004-own-migration.patch \
	utilities/ctl/qemu/patches/0005-ioeventfds.patch \
	utilities/ctl/qemu/patches/series

# bash looks for a command's completion under the command's name.
bashcompletiondir = $(datadir)/bash-completion/completions
bashcompletion_DATA = utilities/completions/pvrdma-ctl
CLEANFILES += $(bashcompletion_DATA)
utilities/completions/pvrdma-ctl: utilities/pvrdma-ctl-completion.bash
	$(AM_V_GEN)$(MKDIR_P) utilities/completions && \
	cp $(srcdir)/utilities/pvrdma-ctl-completion.bash $@
