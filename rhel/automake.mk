# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

EXTRA_DIST += \
	rhel/ovs-pvrdma-database.xml \
	rhel/ovs-pvrdma.spec \
	rhel/ovs-pvrdma.xml

selinuxdir = $(pkgdatadir)/selinux
dist_selinux_DATA = \
	rhel/selinux/ovs_pvrdma.fc \
	rhel/selinux/ovs_pvrdma.te
dist_selinux_SCRIPTS = rhel/selinux/load
