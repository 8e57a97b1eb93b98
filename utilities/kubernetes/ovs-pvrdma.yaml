# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# Gives pods RDMA ports: Documentation/howto/kubernetes.rst.  Replace each
# localhost/ovs-pvrdma:latest with the image that you built from Containerfile.
#
# The settings are in the ConfigMap "settings".  This file does not have it, so
# that an upgrade keeps them.  The database's pod makes an empty one.
apiVersion: v1
kind: Namespace
metadata:
  name: ovs-pvrdma
  labels: {pod-security.kubernetes.io/enforce: privileged}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: database, namespace: ovs-pvrdma}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: database, namespace: ovs-pvrdma}
rules:
- {apiGroups: [""], resources: [configmaps, secrets], verbs: [create]}
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [authority]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: database, namespace: ovs-pvrdma}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: database}
subjects: [{kind: ServiceAccount, name: database, namespace: ovs-pvrdma}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: ovs-pvrdma-database}
rules:
- {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests]
  verbs: [get, list, watch]
- apiGroups: [certificates.k8s.io]
  resources:
  - certificatesigningrequests/approval
  - certificatesigningrequests/status
  verbs: [update]
- apiGroups: [certificates.k8s.io]
  resources: [signers]
  resourceNames: [ovs-pvrdma.internal/host]
  verbs: [approve, sign]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: ovs-pvrdma-database}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ovs-pvrdma-database
subjects: [{kind: ServiceAccount, name: database, namespace: ovs-pvrdma}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: node, namespace: ovs-pvrdma}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: ovs-pvrdma-node}
rules:
- {apiGroups: [""], resources: [namespaces, pods], verbs: [list, watch]}
- {apiGroups: [""], resources: [events], verbs: [create]}
- apiGroups: [networking.k8s.io]
  resources: [networkpolicies]
  verbs: [list, watch]
# RDMA does not obey these, and the doctor warns if one exists.
- apiGroups: [policy.networking.k8s.io]
  resources:
  - adminnetworkpolicies
  - baselineadminnetworkpolicies
  - clusternetworkpolicies
  verbs: [list]
- apiGroups: [certificates.k8s.io]
  resources: [certificatesigningrequests]
  verbs: [create, get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: ovs-pvrdma-node}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: ovs-pvrdma-node
subjects: [{kind: ServiceAccount, name: node, namespace: ovs-pvrdma}]
---
apiVersion: v1
kind: Service
metadata: {name: database, namespace: ovs-pvrdma}
spec:
  selector: {app: database}
  ports: [{name: ovsdb, port: 6646}]
---
# The database needs no volume, since the agents fill a new one.  Two servers
# would be two clusters, so there is one replica.
apiVersion: apps/v1
kind: Deployment
metadata: {name: database, namespace: ovs-pvrdma}
spec:
  replicas: 1
  strategy: {type: Recreate}
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      serviceAccountName: database
      priorityClassName: system-cluster-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations:
      - key: node.kubernetes.io/unreachable
        effect: NoExecute
        tolerationSeconds: 10
      containers:
      - name: database
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        args: [database]
        env:
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        resources: {requests: {cpu: 10m, memory: 100Mi}}
        terminationMessagePolicy: FallbackToLogsOnError
        startupProbe:
          exec:
            command:
            - sh
            - -c
            - test -e /run/openvswitch/ready || ! echo the database is starting
          periodSeconds: 1
          failureThreshold: 300
        securityContext:
          runAsNonRoot: true
          runAsUser: 6646
          runAsGroup: 6646
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
        volumeMounts:
        - {name: settings, mountPath: /etc/ovs-pvrdma}
        - {name: keys, mountPath: /etc/pvrdma}
        - {name: scratch, mountPath: /run/openvswitch}
        - {name: scratch, mountPath: /tmp}
      volumes:
      - {name: settings, configMap: {name: settings, optional: true}}
      - {name: keys, emptyDir: {medium: Memory}}
      - {name: scratch, emptyDir: {}}
---
# The relay carries the streams that are not direct.  It has its own pod, which
# no upgrade replaces, so that traffic goes on while the node's pod is away.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: relay, namespace: ovs-pvrdma}
spec:
  updateStrategy: {type: OnDelete}
  selector: {matchLabels: {app: relay}}
  template:
    metadata: {labels: {app: relay}}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      containers:
      - name: relay
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        command:
        - /usr/libexec/ovs-pvrdma/ovs-pvrdma-relay
        - --foreground
        - /run/openvswitch/pvrdma-relay.sock
        resources: {requests: {cpu: 250m, memory: 20Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          # It confines itself with these, and keeps none.
          capabilities:
            drop: [ALL]
            add: [SETGID, SETPCAP, SETUID, SYS_CHROOT]
          seccompProfile: {type: RuntimeDefault}
        volumeMounts: [{name: run, mountPath: /run/openvswitch}]
      volumes:
      - name: run
        hostPath: {path: /run/ovs-pvrdma, type: DirectoryOrCreate}
---
# With system-node-critical, an upgrade would evict a user's pod to make room
# for a full node's second pod.  This is the highest value of any other class.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: ovs-pvrdma-node}
value: 1000000000
preemptionPolicy: Never
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node, namespace: ovs-pvrdma}
spec:
  # A new pod takes over from the old one, so the kubelet always has a plugin.
  updateStrategy: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector: {matchLabels: {app: node}}
  template:
    metadata:
      labels: {app: node}
      annotations: {kubectl.kubernetes.io/default-container: agent}
    spec:
      serviceAccountName: node
      # The agent reads what pods and other nodes send, and gets no token.
      automountServiceAccountToken: false
      priorityClassName: ovs-pvrdma-node
      nodeSelector: {kubernetes.io/os: linux}
      tolerations: [{operator: Exists}]
      # The agent listens at the node's address, and watches pods' processes.
      hostNetwork: true
      hostPID: true
      # The pods' seccomp profile is made from the plugin's.
      securityContext: {seccompProfile: {type: RuntimeDefault}}
      initContainers:
      - name: setup
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        args: [setup]
        env: &env
        - name: NODE_NAME
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        - name: NODE_IP
          valueFrom: {fieldRef: {fieldPath: status.hostIP}}
        - name: NODE_IPS
          valueFrom: {fieldRef: {fieldPath: status.hostIPs}}
        - name: POD_UID
          valueFrom: {fieldRef: {fieldPath: metadata.uid}}
        terminationMessagePolicy: FallbackToLogsOnError
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - &token
          name: token
          mountPath: /var/run/secrets/kubernetes.io/serviceaccount
        - {name: settings, mountPath: /etc/ovs-pvrdma}
        - {name: keys, mountPath: /etc/pvrdma}
        - {name: host-usr, mountPath: /host/usr, readOnly: true}
      containers:
      - name: ovsdb
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        args: [ovsdb]
        resources: {requests: {cpu: 10m, memory: 20Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          # Each daemon lowers its OOM score with this, and then drops it.
          capabilities: {drop: [ALL], add: [SYS_RESOURCE]}
        volumeMounts: &switch
        - {name: keys, mountPath: /etc/pvrdma, readOnly: true}
        - {name: run, mountPath: /run/openvswitch}
        - {name: db, mountPath: /var/lib/openvswitch}
        - {name: tmp, mountPath: /tmp}
      - name: agent
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        args: [agent]
        env: *env
        resources: {requests: {cpu: 50m, memory: 50Mi}}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          # NET_ADMIN reads the IPsec policies and sizes the streams' buffers.
          # With the others the agent starts a relay while that pod is away.
          capabilities:
            drop: [ALL]
            add: [NET_ADMIN, SETGID, SETPCAP, SETUID, SYS_CHROOT, SYS_RESOURCE]
        volumeMounts: *switch
      - name: plugin
        image: localhost/ovs-pvrdma:latest
        imagePullPolicy: IfNotPresent
        args: [plugin]
        env: *env
        resources: {requests: {cpu: 50m, memory: 100Mi}}
        terminationMessagePolicy: FallbackToLogsOnError
        startupProbe:
          exec:
            command:
            - sh
            - -c
            - test -e /tmp/ready || ! echo the plugin is starting
          periodSeconds: 1
          failureThreshold: 300
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          # A node's own Open vSwitch may run as another user.  MKNOD makes
          # the adapter's file for the pods of "uplink-namespaces".
          capabilities: {drop: [ALL], add: [DAC_OVERRIDE, MKNOD, SYS_RESOURCE]}
        volumeMounts:
        - *token
        - {name: keys, mountPath: /etc/pvrdma, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        - {name: pods, mountPath: /var/lib/ovs-pvrdma/pods}
        - {name: cdi, mountPath: /run/cdi}
        - {name: plugins, mountPath: /var/lib/kubelet/device-plugins}
        - {name: resources, mountPath: /var/lib/kubelet/pod-resources}
        - {name: seccomp, mountPath: /var/lib/kubelet/seccomp}
        # For the sockets of the container runtime and of the agent.
        - name: host-run
          mountPath: /host/run
          readOnly: true
          mountPropagation: HostToContainer
        - name: host-var
          mountPath: /host/var
          readOnly: true
          mountPropagation: HostToContainer
      volumes:
      - {name: settings, configMap: {name: settings, optional: true}}
      - {name: keys, emptyDir: {medium: Memory}}
      - {name: tmp, emptyDir: {}}
      - name: token
        projected:
          sources:
          - serviceAccountToken: {path: token}
          - configMap: {name: kube-root-ca.crt}
      - {name: host-run, hostPath: {path: /run}}
      - {name: host-usr, hostPath: {path: /usr}}
      - {name: host-var, hostPath: {path: /var}}
      - name: run
        hostPath: {path: /run/ovs-pvrdma, type: DirectoryOrCreate}
      - name: db
        hostPath: {path: /var/lib/ovs-pvrdma/db, type: DirectoryOrCreate}
      - name: pods
        hostPath: {path: /var/lib/ovs-pvrdma/pods, type: DirectoryOrCreate}
      - {name: cdi, hostPath: {path: /run/cdi, type: DirectoryOrCreate}}
      - name: plugins
        hostPath: {path: /var/lib/kubelet/device-plugins, type: Directory}
      # These two follow the kubelet's --root-dir.
      - name: resources
        hostPath: {path: /var/lib/kubelet/pod-resources, type: Directory}
      - name: seccomp
        hostPath: {path: /var/lib/kubelet/seccomp, type: DirectoryOrCreate}
