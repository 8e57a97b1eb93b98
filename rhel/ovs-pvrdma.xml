<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0
     Copyright (c) 2026 The ovs-pvrdma authors. -->
<service>
  <short>ovs-pvrdma</short>
  <description>Para-virtual RDMA between hosts: data, agents, and direct
    streams.</description>
  <port protocol="tcp" port="7471"/>
  <port protocol="tcp" port="7472"/>
  <port protocol="tcp" port="7500-7755"/>
</service>
