# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
"""What operators use to watch hosts and to report faults."""
