<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0
     Copyright (c) 2026 The ovs-pvrdma authors.

     What "pvrdma-ctl bundle" and ovs-bugtool collect.  Add no file of the run
     directory, which has the key for tickets. -->
<collect>
  <command label="pvrdma-show" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/show</command>
  <command label="pvrdma-channels" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/channels</command>
  <command label="pvrdma-ids" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/ids</command>
  <command label="pvrdma-history" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/history</command>
  <command label="pvrdma-health" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/health</command>
  <command label="pvrdma-metrics" filters="ovs">
    ovs-appctl -T 5 -t ovs-pvrdmad pvrdma/metrics</command>
  <command label="pvrdma-doctor" filters="ovs">
    pvrdma-ctl -t 12 doctor</command>
  <command label="pvrdma-cluster" filters="ovs">
    pvrdma-ctl -t 5 show</command>
  <command label="pvrdma-definition" filters="ovs">
    pvrdma-ctl -t 5 export</command>
  <command label="pvrdma-adapters" filters="ovs">
    rdma link; rdma resource show qp</command>
  <command label="pvrdma-journal" filters="ovs">
    journalctl --no-pager -n 20000 -u ovs-pvrdmad -u 'pvrdma-*'</command>
  <files type="logs" filters="ovs">/var/log/openvswitch/ovs-pvrdmad.log</files>
</collect>
