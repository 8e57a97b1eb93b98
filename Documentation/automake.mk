# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

EXTRA_DIST += \
	.ci/run \
	.clang-format \
	CONTRIBUTING.rst \
	Documentation/howto/getting-started.rst \
	Documentation/howto/cluster.rst \
	Documentation/howto/containers.rst \
	Documentation/howto/mpi.rst \
	Documentation/howto/ipsec.rst \
	Documentation/howto/native.rst \
	Documentation/howto/packages.rst \
	Documentation/howto/virtual-machines.rst \
	Documentation/internals/guests.rst \
	Documentation/internals/message.rst \
	Documentation/internals/one-host.rst \
	Documentation/internals/path-decision.rst \
	Documentation/internals/proof.rst \
	Documentation/intro/what-is-ovs-pvrdma.rst \
	Documentation/ref/agents.rst \
	Documentation/ref/limits.rst \
	Documentation/ref/ovs-pvrdmad.8.rst \
	Documentation/ref/ovs-vswitchd-pvrdma.8.rst \
	Documentation/ref/verbs.rst \
	Documentation/ref/versions.rst \
	Documentation/ref/wire-format.rst \
	Documentation/topics/design.rst \
	Documentation/topics/policy.rst \
	Documentation/topics/speed.rst \
	Documentation/topics/trust.rst \
	Documentation/topics/vm-device.rst \
	NEWS \
	README.rst \
	boot.sh \
	quickstart
