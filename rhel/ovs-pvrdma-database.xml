<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0
     Copyright (c) 2026 The ovs-pvrdma authors. -->
<service>
  <short>ovs-pvrdma-database</short>
  <description>A server of the Pvrdma database, for hosts and for the other
    servers.</description>
  <port protocol="tcp" port="6646"/>
  <port protocol="tcp" port="6647"/>
</service>
