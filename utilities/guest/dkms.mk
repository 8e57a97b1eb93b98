# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# The Makefile that DKMS runs.  KERNEL is a release such as 6.12.9+deb13-amd64,
# and HEADERS is the directory of its headers.
numbers = $(subst ., ,$(subst -,.,$(subst +,.,$(KERNEL))))
source = linux-source-$(word 1,$(numbers)).$(word 2,$(numbers))

all:
	tar -xf /usr/src/$(source).tar.xz --strip-components=4 \
		$(source)/drivers/infiniband/hw/vmw_pvrdma
	$(MAKE) -C $(HEADERS) M=$(CURDIR)/vmw_pvrdma \
		CONFIG_INFINIBAND_VMWARE_PVRDMA=m modules
