# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The PVRDMA device of a virtual machine.
noinst_LTLIBRARIES += libpvrdma-vm.la
libpvrdma_vm_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_vm_la_CFLAGS = $(AM_CFLAGS)
libpvrdma_vm_la_LIBADD = libpvrdma-roce.la -lurcu-qsbr
libpvrdma_vm_la_SOURCES = \
	lib/frontend/vm/abi.h \
	lib/frontend/vm/command.c \
	lib/frontend/vm/host/guest-memory.c \
	lib/frontend/vm/host/guest-memory.h \
	lib/frontend/vm/host/ram-sharing.c \
	lib/frontend/vm/host/ram-sharing.h \
	lib/frontend/vm/host/vfio-user-msg.h \
	lib/frontend/vm/host/vfio-user.c \
	lib/frontend/vm/host/vfio-user.h \
	lib/frontend/vm/interrupt.c \
	lib/frontend/vm/life-cycle.c \
	lib/frontend/vm/life-cycle.h \
	lib/frontend/vm/migration/brake.c \
	lib/frontend/vm/migration/brake.h \
	lib/frontend/vm/migration/carrier.c \
	lib/frontend/vm/migration/carrier.h \
	lib/frontend/vm/migration/dirty.c \
	lib/frontend/vm/migration/dirty.h \
	lib/frontend/vm/migration/image.c \
	lib/frontend/vm/migration/migration.c \
	lib/frontend/vm/migration/migration.h \
	lib/frontend/vm/migration/qtest.c \
	lib/frontend/vm/migration/qtest.h \
	lib/frontend/vm/migration/vhost-user.c \
	lib/frontend/vm/migration/vhost-user.h \
	lib/frontend/vm/net/admission.c \
	lib/frontend/vm/net/admission.h \
	lib/frontend/vm/net/cm-mad.c \
	lib/frontend/vm/net/cm-mad.h \
	lib/frontend/vm/net/cm-proxy-private.h \
	lib/frontend/vm/net/cm-proxy.c \
	lib/frontend/vm/net/cm-proxy.h \
	lib/frontend/vm/net/dhcp.c \
	lib/frontend/vm/net/dhcp.h \
	lib/frontend/vm/net/gsi.c \
	lib/frontend/vm/net/mld.c \
	lib/frontend/vm/net/mld.h \
	lib/frontend/vm/net/neighbours.c \
	lib/frontend/vm/net/neighbours.h \
	lib/frontend/vm/net/nic.c \
	lib/frontend/vm/net/nic.h \
	lib/frontend/vm/net/vm-dhcp.c \
	lib/frontend/vm/net/vm-dhcp.h \
	lib/frontend/vm/net/vm-roce.c \
	lib/frontend/vm/net/vm-roce.h \
	lib/frontend/vm/pci.c \
	lib/frontend/vm/poller/batch.h \
	lib/frontend/vm/poller/pace.c \
	lib/frontend/vm/poller/pace.h \
	lib/frontend/vm/poller/poller-cqs.c \
	lib/frontend/vm/poller/poller-queues.c \
	lib/frontend/vm/poller/poller.c \
	lib/frontend/vm/poller/poller.h \
	lib/frontend/vm/refusal.c \
	lib/frontend/vm/refusal.h \
	lib/frontend/vm/reload/consent.c \
	lib/frontend/vm/reload/consent.h \
	lib/frontend/vm/reload/journal.c \
	lib/frontend/vm/reload/journal.h \
	lib/frontend/vm/reload/recover.c \
	lib/frontend/vm/reload/succession.c \
	lib/frontend/vm/reload/succession.h \
	lib/frontend/vm/ring-order.h \
	lib/frontend/vm/state/connections.c \
	lib/frontend/vm/state/format.h \
	lib/frontend/vm/state/live.c \
	lib/frontend/vm/state/objects.c \
	lib/frontend/vm/state/records.c \
	lib/frontend/vm/state/records.h \
	lib/frontend/vm/state/state.c \
	lib/frontend/vm/state/state.h \
	lib/frontend/vm/vm-cq.c \
	lib/frontend/vm/vm-device.c \
	lib/frontend/vm/vm-device.h \
	lib/frontend/vm/vm-explain.c \
	lib/frontend/vm/vm-gid.c \
	lib/frontend/vm/vm-life.c \
	lib/frontend/vm/vm-life.h \
	lib/frontend/vm/vm-log.c \
	lib/frontend/vm/vm-log.h \
	lib/frontend/vm/vm-loop.c \
	lib/frontend/vm/vm-mr.c \
	lib/frontend/vm/vm-object.c \
	lib/frontend/vm/vm-port.c \
	lib/frontend/vm/vm-private.h \
	lib/frontend/vm/vm-qp.c \
	lib/frontend/vm/vm-ring.h \
	lib/frontend/vm/vm-srq.c \
	lib/frontend/vm/vm-table.c \
	lib/frontend/vm/vm-table.h \
	lib/frontend/vm/vm-wqe.c
