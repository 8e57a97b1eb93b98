# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The manual pages that are written in reStructuredText.
RST2MAN = rst2man
rst_pages = \
	Documentation/ref/ovs-pvrdma-cm.8 \
	Documentation/ref/ovs-pvrdma-nvme.8 \
	Documentation/ref/ovs-pvrdma-relay.8 \
	Documentation/ref/ovs-pvrdmad.8 \
	Documentation/ref/ovs-vswitchd-pvrdma.8 \
	Documentation/ref/pvrdma-bench.1 \
	Documentation/ref/pvrdma-demo.1 \
	Documentation/ref/pvrdma-echo.1 \
	Documentation/ref/pvrdma-check-defaults.8 \
	Documentation/ref/pvrdma-cluster.8 \
	Documentation/ref/pvrdma-ctl.8 \
	Documentation/ref/pvrdma-libvirt.8 \
	Documentation/ref/pvrdma-reload-vms.8 \
	Documentation/ref/pvrdma-vm-unit.8 \
	Documentation/ref/pvrdma-run.1 \
	Documentation/ref/pvrdma-sandbox.1 \
	Documentation/ref/pvrdma-vm.8 \
	Documentation/ref/pvrdma-write-metrics.8
man_MANS += $(rst_pages)
CLEANFILES += $(rst_pages)
$(rst_pages): %: %.rst
	@command -v $(RST2MAN) >/dev/null || { \
	  echo "$(RST2MAN) is missing: install python3-docutils" >&2; exit 1; }
	$(AM_V_GEN)$(MKDIR_P) $(@D) && \
	$(RST2MAN) --halt=warning $< $@.tmp && mv $@.tmp $@

EXTRA_DIST += \
	$(rst_pages:=.rst) \
	.ci/as-user \
	.ci/run \
	.github/workflows/check.yml \
	.readthedocs.yaml \
	.clang-format \
	CONTRIBUTING.rst \
	SECURITY.rst \
	Documentation/conf.py \
	Documentation/howto/backup.rst \
	Documentation/howto/cluster.rst \
	Documentation/howto/containers.rst \
	Documentation/howto/libvirt.rst \
	Documentation/howto/guests.rst \
	Documentation/howto/high-availability.rst \
	Documentation/howto/ipsec.rst \
	Documentation/howto/kubernetes.rst \
	Documentation/howto/maintenance.rst \
	Documentation/howto/migration.rst \
	Documentation/howto/qemu.rst \
	Documentation/howto/monitoring.rst \
	Documentation/howto/mpi.rst \
	Documentation/howto/native.rst \
	Documentation/howto/ovn.rst \
	Documentation/howto/packages.rst \
	Documentation/howto/proxmox.rst \
	Documentation/howto/roce.rst \
	Documentation/howto/storage.rst \
	Documentation/howto/testing-programs.rst \
	Documentation/howto/troubleshooting.rst \
	Documentation/howto/tuning.rst \
	Documentation/howto/upgrading.rst \
	Documentation/howto/uplinks.rst \
	Documentation/howto/virtual-machines.rst \
	Documentation/images/overview.svg \
	Documentation/index.rst \
	Documentation/internals/architecture.rst \
	Documentation/internals/costs.rst \
	Documentation/internals/extending.rst \
	Documentation/internals/releasing.rst \
	Documentation/internals/testing.rst \
	Documentation/intro/what-is-ovs-pvrdma.rst \
	Documentation/ref/agents.rst \
	Documentation/ref/limits.rst \
	Documentation/ref/verbs.rst \
	Documentation/ref/versions.rst \
	Documentation/ref/wire-format.rst \
	Documentation/topics/control-plane.rst \
	Documentation/topics/direct-memory.rst \
	Documentation/topics/front-ends.rst \
	Documentation/topics/hca.rst \
	Documentation/topics/kubernetes.rst \
	Documentation/topics/lanes.rst \
	Documentation/topics/policy.rst \
	Documentation/topics/rules.rst \
	Documentation/topics/progress.rst \
	Documentation/topics/reliability.rst \
	Documentation/topics/roce.rst \
	Documentation/topics/shared-memory.rst \
	Documentation/topics/speed.rst \
	Documentation/topics/tcp.rst \
	Documentation/topics/trust.rst \
	Documentation/topics/vm-device.rst \
	Documentation/topics/vm-state.rst \
	LICENSE \
	NEWS \
	README.rst \
	boot.sh \
	quickstart

# Builds the manual.  -E rereads every page, so that no warning is skipped.
SPHINX_BUILD = sphinx-build
html-docs:
	$(AM_V_GEN)$(SPHINX_BUILD) -q -E -W --keep-going -b html \
	    $(srcdir)/Documentation Documentation/html
CLEAN_LOCAL += clean-docs
clean-docs:
	rm -rf Documentation/html
.PHONY: clean-docs html-docs
