# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# Only the image has these programs; "make install" leaves them out.
noinst_PROGRAMS += utilities/pvrdma-port-limits
utilities_pvrdma_port_limits_CPPFLAGS = $(AGENT_CPPFLAGS)
utilities_pvrdma_port_limits_SOURCES = utilities/kubernetes/port-limits.c
utilities_pvrdma_port_limits_LDADD = libpvrdma-settings.la \
	$(OVS_LIBOPENVSWITCH) $(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

kubernetes_modules = \
	utilities/kubernetes/pvrdma_kubernetes/__init__.py \
	utilities/kubernetes/pvrdma_kubernetes/__main__.py \
	utilities/kubernetes/pvrdma_kubernetes/adapter.py \
	utilities/kubernetes/pvrdma_kubernetes/admin.py \
	utilities/kubernetes/pvrdma_kubernetes/agent.py \
	utilities/kubernetes/pvrdma_kubernetes/api.py \
	utilities/kubernetes/pvrdma_kubernetes/cdi.py \
	utilities/kubernetes/pvrdma_kubernetes/daemons.py \
	utilities/kubernetes/pvrdma_kubernetes/database.py \
	utilities/kubernetes/pvrdma_kubernetes/files.py \
	utilities/kubernetes/pvrdma_kubernetes/keys.py \
	utilities/kubernetes/pvrdma_kubernetes/kubelet.py \
	utilities/kubernetes/pvrdma_kubernetes/metrics.py \
	utilities/kubernetes/pvrdma_kubernetes/networks.py \
	utilities/kubernetes/pvrdma_kubernetes/oom.py \
	utilities/kubernetes/pvrdma_kubernetes/peers.py \
	utilities/kubernetes/pvrdma_kubernetes/plugin.py \
	utilities/kubernetes/pvrdma_kubernetes/policies.py \
	utilities/kubernetes/pvrdma_kubernetes/ports.py \
	utilities/kubernetes/pvrdma_kubernetes/rpc.py \
	utilities/kubernetes/pvrdma_kubernetes/runtime.py \
	utilities/kubernetes/pvrdma_kubernetes/settings.py \
	utilities/kubernetes/pvrdma_kubernetes/setup.py \
	utilities/kubernetes/pvrdma_kubernetes/tenants.py
kubernetes_protos = \
	utilities/kubernetes/proto/cri.proto \
	utilities/kubernetes/proto/deviceplugin.proto \
	utilities/kubernetes/proto/podresources.proto
EXTRA_DIST += \
	$(kubernetes_modules) \
	$(kubernetes_protos) \
	utilities/kubernetes/Containerfile \
	utilities/kubernetes/Containerfile.dockerignore \
	utilities/kubernetes/example.yaml \
	utilities/kubernetes/mpi-job.yaml \
	utilities/kubernetes/ovs-pvrdma.yaml \
	utilities/kubernetes/pvrdma-kubernetes

# Builds and installs only what the Containerfile puts into the image.
kubernetes_tools = utilities/pvrdma-ctl utilities/pvrdma-port-limits
kubernetes_python = $(DESTDIR)$(pkgdatadir)/kubernetes
install-kubernetes: $(BUILT_SOURCES)
	$(MAKE) $(kubernetes_tools) vswitchd-plugin/ovs-pvrdma-relay \
	    install-sbinPROGRAMS install-pkglibLTLIBRARIES install-pkgdataDATA \
	    install-preloadDATA
	$(INSTALL) -Dt $(DESTDIR)$(bindir) $(kubernetes_tools) \
	    $(OVSBUILDDIR)/utilities/ovs-vsctl \
	    $(srcdir)/utilities/kubernetes/pvrdma-kubernetes
	$(INSTALL) -Dt $(DESTDIR)$(pkglibexecdir) \
	    vswitchd-plugin/ovs-pvrdma-relay
	cd $(srcdir) && $(INSTALL_DATA) $(kubernetes_modules) \
	    -Dt $(kubernetes_python)/pvrdma_kubernetes
	cd $(srcdir) && protoc -Iutilities/kubernetes/proto \
	    --plugin=protoc-gen-grpc=/usr/bin/grpc_python_plugin \
	    --python_out=$(kubernetes_python) --grpc_out=$(kubernetes_python) \
	    $(kubernetes_protos)
.PHONY: install-kubernetes
