# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

ACLOCAL_AMFLAGS = -I m4
AM_CFLAGS = -std=gnu23 $(PV_ZEROING) $(PV_WARNINGS) $(PV_SANITIZE)
AM_LDFLAGS = $(PV_SANITIZE)
ARFLAGS = cr

# Code of ours: no Open vSwitch header can be reached from here.
PV_CPPFLAGS = -I$(builddir) -I$(srcdir)/lib -D_GNU_SOURCE
# The tests.  A target without flags of its own shares its objects with others.
AM_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/tests
# Code inside, or on, Open vSwitch.  Its own <config.h> must come first.
OVS_CPPFLAGS = -I$(OVSBUILDDIR) -I$(OVSBUILDDIR)/include \
	-I$(OVSBUILDDIR)/lib -I$(OVSDIR)/include -I$(OVSDIR)/lib -I$(OVSDIR) \
	-I$(srcdir)/lib -I$(srcdir)/vswitchd-plugin -I$(builddir)
OVS_LIBOPENVSWITCH = $(OVSBUILDDIR)/lib/libopenvswitch.la

bin_PROGRAMS =
bin_SCRIPTS =
sbin_PROGRAMS =
check_PROGRAMS =
EXTRA_PROGRAMS =
noinst_PROGRAMS =
noinst_LTLIBRARIES =
pkglib_LTLIBRARIES =
pkglibexec_PROGRAMS =
pkgdata_DATA =
dist_man_MANS =
man_MANS =
BUILT_SOURCES =
CLEANFILES =
EXTRA_DIST =
TESTS =
ALL_LOCAL =
CHECK_LOCAL =
CLEAN_LOCAL =

include lib/automake.mk
include lib/frontend/libibverbs/automake.mk
include lib/frontend/vm/automake.mk
include ovsdb/automake.mk
include vswitchd-plugin/automake.mk
include utilities/automake.mk
include utilities/kubernetes/automake.mk
include tests/automake.mk
include Documentation/automake.mk
include build-aux/automake.mk
include debian/automake.mk
include rhel/automake.mk

# Parts of "all", for quickstart: what each demo runs.
SANDBOX_FILES = utilities/pvrdma-ctl $(bin_SCRIPTS) \
	vswitchd-plugin/ovs-pvrdmad vswitchd-plugin/ovs-pvrdma-relay \
	vswitchd-plugin/ovs-vswitchd
generated: $(BUILT_SOURCES)
vm-programs: generated
	$(MAKE) utilities/pvrdma-vm $(SANDBOX_FILES)
process-programs: generated
	$(MAKE) $(pkglib_LTLIBRARIES) utilities/pvrdma-run $(SANDBOX_FILES)
.PHONY: generated process-programs vm-programs

all-local: $(ALL_LOCAL)
check-local: $(CHECK_LOCAL)
clean-local: $(CLEAN_LOCAL)
.PHONY: $(CHECK_LOCAL)
