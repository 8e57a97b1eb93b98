# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The PVRDMA device of a virtual machine.
noinst_LTLIBRARIES += libpvrdma-vm.la
libpvrdma_vm_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_vm_la_CFLAGS = $(AM_CFLAGS)
libpvrdma_vm_la_SOURCES = \
	lib/frontend/vm/abi.h \
	lib/frontend/vm/cm-mad.c \
	lib/frontend/vm/cm-mad.h \
	lib/frontend/vm/cm-proxy.c \
	lib/frontend/vm/cm-proxy.h \
	lib/frontend/vm/nic.c \
	lib/frontend/vm/nic.h \
	lib/frontend/vm/vfio-user-msg.h \
	lib/frontend/vm/vm-device.h
