# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

EXTRA_DIST += \
	.clang-tidy \
	.gitattributes \
	build-aux/build-openvswitch \
	build-aux/build-tree \
	build-aux/check-docs \
	build-aux/check-includes \
	build-aux/check-layers \
	build-aux/check-packages \
	build-aux/check-schema \
	build-aux/check-style \
	build-aux/count-tests \
	build-aux/find-commit \
	build-aux/find-compiler \
	build-aux/layers-allowed \
	build-aux/lint \
	build-aux/lint-exempt \
	build-aux/show-failed \
	build-aux/show-reports \
	build-aux/stages/__init__.py \
	build-aux/stages/__main__.py \
	build-aux/stages/job.py \
	build-aux/stages/kinds.py \
	build-aux/stages/sandbox.py \
	build-aux/stages/schedule.py \
	build-aux/stages/step.py \
	build-aux/stages/table.py \
	build-aux/unpack-debs \
	build-aux/unpack-ifupdown2 \
	build-aux/unpack-ovn \
	build-aux/unpack-promtool \
	build-aux/unpack-rdma-core-tests \
	build-aux/unrun-lines \
	build-aux/with-ccache

# The line of --version that names the commit; empty if that is unknown.  The
# header is written only if it changes, so "make install" compiles nothing.
FIND_COMMIT = $(SHELL) $(srcdir)/build-aux/find-commit $(srcdir)
BUILT_SOURCES += pvrdma-commit.h
CLEANFILES += pvrdma-commit.h
pvrdma-commit.h: commit-may-change
	@commit=$$($(FIND_COMMIT)); \
	line="#define PVRDMA_COMMIT_LINE \"$${commit:+Commit $$commit\\n}\""; \
	grep -qsxF "$$line" $@ || printf '%s\n' "$$line" >$@
dist-hook:
	$(FIND_COMMIT) >$(distdir)/build-aux/commit
.PHONY: commit-may-change

# Includes are checked by every 'make', calls and format by 'make check'.
ALL_LOCAL += check-includes
check-includes:
	$(AM_V_at)$(PYTHON3) $(srcdir)/build-aux/check-includes $(srcdir)
LAYER_OBJECTS = $(libpvrdma_base_la_OBJECTS) \
	$(libpvrdma_memory_la_OBJECTS) $(libpvrdma_la_OBJECTS) \
	$(libpvrdma_roce_la_OBJECTS) \
	$(libpvrdma_frontend_la_OBJECTS) $(libpvrdma_vm_la_OBJECTS) \
	$(libpvrdma_agent_a_OBJECTS) $(vswitchd_plugin_ovs_pvrdmad_OBJECTS) \
	$(utilities_pvrdma_ctl_OBJECTS) $(utilities_pvrdma_run_OBJECTS) \
	$(utilities_pvrdma_vm_OBJECTS)
CHECK_LOCAL += check-layers
check-layers: $(LAYER_OBJECTS)
	$(AM_V_at)$(PYTHON3) $(srcdir)/build-aux/check-layers \
	    --source $(srcdir) $(srcdir)/build-aux/layers-allowed \
	    $(LAYER_OBJECTS)
CHECK_LOCAL += check-style
check-style:
	$(AM_V_at)$(PYTHON3) $(srcdir)/build-aux/check-style $(srcdir)
# The files and functions that the manual names must exist.
CHECK_LOCAL += check-docs
check-docs:
	$(AM_V_at)$(PYTHON3) $(srcdir)/build-aux/check-docs $(srcdir)
.PHONY: check-includes check-docs check-layers check-style

AM_DISTCHECK_CONFIGURE_FLAGS = --with-ovs-source=$(OVSDIR) \
	--with-ovs-build=$(OVSBUILDDIR)
