# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

EXTRA_DIST += \
	debian/changelog \
	debian/clean \
	debian/control \
	debian/copyright \
	debian/needrestart.conf \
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
	utilities/guest/90-pvrdma-nic.rules \
	utilities/guest/dkms.conf \
	utilities/guest/dkms.mk \
	utilities/guest/driver \
	utilities/guest/modprobe.conf \
	utilities/guest/modules-load.conf \
	utilities/guest/nic \
	utilities/guest/pvrdma-nic@.service
