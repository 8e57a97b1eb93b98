# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The PVRDMA device of a virtual machine.
noinst_LTLIBRARIES += libpvrdma-vm.la
libpvrdma_vm_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_vm_la_CFLAGS = $(AM_CFLAGS)
libpvrdma_vm_la_LIBADD = libpvrdma-roce.la -lurcu-qsbr
libpvrdma_vm_la_SOURCES = \
	lib/frontend/vm/abi.h \
	lib/frontend/vm/admission.c \
	lib/frontend/vm/admission.h \
	lib/frontend/vm/batch.h \
	lib/frontend/vm/cm-mad.c \
	lib/frontend/vm/cm-mad.h \
	lib/frontend/vm/cm-proxy-private.h \
	lib/frontend/vm/cm-proxy.c \
	lib/frontend/vm/cm-proxy.h \
	lib/frontend/vm/command.c \
	lib/frontend/vm/gsi.c \
	lib/frontend/vm/guest-memory.c \
	lib/frontend/vm/guest-memory.h \
	lib/frontend/vm/interrupt.c \
	lib/frontend/vm/nic.c \
	lib/frontend/vm/nic.h \
	lib/frontend/vm/pace.c \
	lib/frontend/vm/pace.h \
	lib/frontend/vm/pci.c \
	lib/frontend/vm/poller-cqs.c \
	lib/frontend/vm/poller-queues.c \
	lib/frontend/vm/poller.c \
	lib/frontend/vm/poller.h \
	lib/frontend/vm/ram-sharing.c \
	lib/frontend/vm/ram-sharing.h \
	lib/frontend/vm/ring-order.h \
	lib/frontend/vm/state/carrier.c \
	lib/frontend/vm/state/carrier.h \
	lib/frontend/vm/state/connections.c \
	lib/frontend/vm/state/dirty.c \
	lib/frontend/vm/state/dirty.h \
	lib/frontend/vm/state/format.h \
	lib/frontend/vm/state/image.c \
	lib/frontend/vm/state/journal.c \
	lib/frontend/vm/state/journal.h \
	lib/frontend/vm/state/live.c \
	lib/frontend/vm/state/migration.c \
	lib/frontend/vm/state/migration.h \
	lib/frontend/vm/state/objects.c \
	lib/frontend/vm/state/qtest.c \
	lib/frontend/vm/state/qtest.h \
	lib/frontend/vm/state/records.c \
	lib/frontend/vm/state/records.h \
	lib/frontend/vm/state/recover.c \
	lib/frontend/vm/state/state.c \
	lib/frontend/vm/state/state.h \
	lib/frontend/vm/state/succession.c \
	lib/frontend/vm/state/succession.h \
	lib/frontend/vm/state/vhost-user.c \
	lib/frontend/vm/state/vhost-user.h \
	lib/frontend/vm/vfio-user-msg.h \
	lib/frontend/vm/vfio-user.c \
	lib/frontend/vm/vfio-user.h \
	lib/frontend/vm/vm-cq.c \
	lib/frontend/vm/vm-device.c \
	lib/frontend/vm/vm-device.h \
	lib/frontend/vm/vm-explain.c \
	lib/frontend/vm/vm-gid.c \
	lib/frontend/vm/vm-log.c \
	lib/frontend/vm/vm-log.h \
	lib/frontend/vm/vm-loop.c \
	lib/frontend/vm/vm-mr.c \
	lib/frontend/vm/vm-object.c \
	lib/frontend/vm/vm-port.c \
	lib/frontend/vm/vm-private.h \
	lib/frontend/vm/vm-qp.c \
	lib/frontend/vm/vm-ring.h \
	lib/frontend/vm/vm-roce.c \
	lib/frontend/vm/vm-roce.h \
	lib/frontend/vm/vm-srq.c \
	lib/frontend/vm/vm-table.c \
	lib/frontend/vm/vm-table.h \
	lib/frontend/vm/vm-wqe.c
