# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""A Kubernetes cluster in namespaces, for the demo and for tests/pods.

    parts       fetches the programs, and builds the images
    cluster     the control plane and the network
    node        a node: containerd, the kubelet and kube-proxy
    workloads   pods, and programs that run between them
    demo        ./quickstart demo --pods

It builds the image from the source tree, and so is not installed."""
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[3]
SHIPPED = SOURCE / 'utilities/kubernetes'
