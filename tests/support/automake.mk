# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# A vfio-user client that plays a guest's PVRDMA driver (see vm-driver.h).
noinst_LTLIBRARIES += tests/libvmdriver.la
tests_libvmdriver_la_SOURCES = \
	tests/support/calm-fork.h \
	tests/support/poke.h \
	tests/support/skip.h \
	tests/support/vm-client.c \
	tests/support/vm-client.h \
	tests/support/vm-driver-abi.h \
	tests/support/vm-driver.c \
	tests/support/vm-driver.h \
	tests/support/vm-monitor.c \
	tests/support/vm-monitor.h \
	tests/support/vm-ram.c \
	tests/support/vm-ram.h

# NVMe over RDMA in a played guest, against a pvrdma-vm process.
noinst_PROGRAMS += tests/vm-nvme
tests_vm_nvme_CPPFLAGS = $(AM_CPPFLAGS)
tests_vm_nvme_LDADD = tests/libvmdriver.la libpvrdma-vm.la libpvrdma.la
tests_vm_nvme_SOURCES = \
	tests/programs/vm-nvme-initiator.c \
	tests/programs/vm-nvme-multipath.c \
	tests/programs/vm-nvme-target.c \
	tests/programs/vm-nvme.c \
	tests/programs/vm-nvme.h \
	tests/support/vm-host.c \
	tests/support/vm-kernel.c \
	tests/support/vm-kernel.h \
	tests/support/vm-mad.c \
	tests/support/vm-mad.h
