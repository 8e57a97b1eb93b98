# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# A pod with a port, which meets the "restricted" Pod Security Standard.
apiVersion: v1
kind: Pod
metadata:
  name: rdma
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    # Any image with libibverbs and glibc 2.28 or later.
    image: localhost/rdma-programs:latest
    imagePullPolicy: IfNotPresent
    command: [sleep, infinity]
    resources:
      limits: {ovs-pvrdma/port: 1}
    securityContext:
      # The runtime's default profile, and userfaultfd.
      seccompProfile: {type: Localhost, localhostProfile: ovs-pvrdma.json}
      runAsNonRoot: true
      runAsUser: 1000
      runAsGroup: 1000
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
