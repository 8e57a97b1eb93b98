# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# An MPI job in the shape of mpi-operator's: two workers that have a port and
# run sshd, and a launcher without a port.  The image has MPICH, OpenSSH and a
# user 1000.  Documentation/howto/kubernetes.rst makes the Secret and runs it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: workers}
spec:
  replicas: 2
  selector: {matchLabels: {role: worker}}
  template:
    metadata: {labels: {role: worker}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector: {matchLabels: {role: worker}}
            topologyKey: kubernetes.io/hostname
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: localhost/rdma-programs:latest
        imagePullPolicy: IfNotPresent
        command:
        - sh
        - -c
        - exec /usr/sbin/sshd -De -p 2222 -f /dev/null -h /ssh/key
          -o AuthorizedKeysFile=/ssh/key.pub -o StrictModes=no
        readinessProbe: {tcpSocket: {port: 2222}, periodSeconds: 1}
        resources:
          limits: {ovs-pvrdma/port: 1}
        securityContext:
          seccompProfile: {type: Localhost, localhostProfile: ovs-pvrdma.json}
          runAsNonRoot: true
          runAsUser: 1000
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
        volumeMounts: [{name: ssh, mountPath: /ssh}]
      volumes: [{name: ssh, secret: {secretName: mpi-ssh}}]
---
apiVersion: v1
kind: Pod
metadata: {name: launcher}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: localhost/rdma-programs:latest
    imagePullPolicy: IfNotPresent
    command: [sleep, infinity]
    env:
    - name: HYDRA_LAUNCHER_EXTRA_ARGS
      value: -p 2222 -i /ssh/key -o StrictHostKeyChecking=accept-new
    securityContext:
      seccompProfile: {type: RuntimeDefault}
      runAsNonRoot: true
      runAsUser: 1000
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
    volumeMounts: [{name: ssh, mountPath: /ssh}]
  volumes: [{name: ssh, secret: {secretName: mpi-ssh}}]
