# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

EXTRA_DIST += \
	debian/changelog \
	debian/clean \
	debian/control \
	debian/copyright \
	debian/needrestart.conf \
	debian/ovs-pvrdma-guest-tools.prerm \
	debian/ovs-pvrdma-guest.postinst \
	debian/ovs-pvrdma-guest.prerm \
	debian/ovs-pvrdma-guest.triggers \
	debian/ovs-pvrdma.docs \
	debian/ovs-pvrdma.install \
	debian/ovs-pvrdma.ovs-pvrdmad.service \
	debian/ovs-pvrdma.postinst \
	debian/ovs-pvrdma.postrm \
	debian/ovs-pvrdma.preinst \
	debian/ovs-pvrdma.prerm \
	debian/ovs-pvrdma.pvrdma-cluster.service \
	debian/ovs-pvrdma.pvrdma-metrics.service \
	debian/ovs-pvrdma.pvrdma-metrics.timer \
	debian/ovs-pvrdma@.pvrdma-vm.service \
	debian/ovs-pvrdma.sysusers \
	debian/pvrdma-run.install \
	debian/rules \
	debian/source/format \
	$(guest_tools) \
	utilities/guest/dkms.conf \
	utilities/guest/dkms.mk \
	utilities/guest/driver \
	utilities/guest/make-cloud-config

guest_tools = \
	utilities/guest/90-pvrdma-nic.rules \
	utilities/guest/disks \
	utilities/guest/modprobe.conf \
	utilities/guest/modules-load.conf \
	utilities/guest/nic \
	utilities/guest/pvrdma-disks.service \
	utilities/guest/pvrdma-nic@.service \
	utilities/guest/pvrdma-nics.service

guestdir = $(pkgdatadir)/guest
guest_DATA = utilities/guest/cloud-config.yaml
CLEANFILES += $(guest_DATA)
utilities/guest/cloud-config.yaml: utilities/guest/make-cloud-config \
		$(guest_tools)
	$(AM_V_GEN)$(MKDIR_P) $(@D) \
		&& $(srcdir)/utilities/guest/make-cloud-config >$@.tmp && mv $@.tmp $@
