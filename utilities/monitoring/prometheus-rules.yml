# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.
#
# Alerting rules for Prometheus.  Add this file to its "rule_files".
groups:
- name: ovs-pvrdma
  rules:
  # An agent that is down cannot say that its host is drained.  After the drain
  # the other hosts raise PvrdmaPeerUnreachable.
  - alert: PvrdmaAgentDown
    expr: >-
      pvrdma_up == 0 unless on (instance)
      last_over_time(pvrdma_host_drained[1d]) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: The agent does not answer.
      description: >-
        Connections go on, and new ones wait.  Run "systemctl status
        ovs-pvrdmad".
  # A host that Prometheus no longer scrapes has no "up", and raises nothing.
  - alert: PvrdmaMetricsMissing
    expr: >-
      group by (instance) (
      time() - node_textfile_mtime_seconds{file=~"(.*/)?pvrdma.prom"} > 120
      or (node_textfile_mtime_seconds{file=~"(.*/)?pvrdma.prom"}
      or up and on (instance) last_over_time(pvrdma_up[1d]))
      unless on (instance) pvrdma_up)
      unless on (instance) last_over_time(pvrdma_host_drained[1d]) == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: This host's metrics are old or absent, so no other alert is true.
      description: >-
        Check its disk, node_exporter, and "systemctl status pvrdma-metrics".
  - alert: PvrdmaProcessMissing
    expr: pvrdma_process_missing == 1
    labels: {severity: warning}
    annotations:
      summary: A process has died, and is not replaced.
      description: >-
        "pvrdma-ctl doctor" has the remedy.
  # A host that knows no other host may have no database.
  - alert: PvrdmaDatabaseUnreachable
    expr: >-
      pvrdma_database_connected == 0 and on (instance) pvrdma_peer_connected
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The cluster's database is out of reach.
      description: VMs cannot migrate.  Run "pvrdma-ctl doctor".
  - alert: PvrdmaDatabaseRefusesWrites
    expr: pvrdma_database_refuses_writes == 1
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: The database does not store this host's rows.
      description: >-
        Other hosts cannot reach new ports.  Run "pvrdma-ctl doctor".
  - alert: PvrdmaDatabaseFileDamaged
    expr: pvrdma_database_file_damaged == 1
    labels: {severity: critical}
    annotations:
      summary: This machine's database server could not write.
      description: See "A slow or full disk" in Documentation/howto/backup.rst.
  - alert: PvrdmaCertificateExpires
    expr: pvrdma_certificate_expiry_seconds < 14 * 86400
    labels: {severity: warning}
    annotations:
      summary: A certificate expires within 14 days.
      description: See "Keys" in Documentation/howto/cluster.rst.
  - alert: PvrdmaQemuRebuildDue
    expr: pvrdma_qemu_rebuild_due == 1
    labels: {severity: warning}
    annotations:
      summary: The patched QEMU is out of date, and may lack security updates.
      description: Run "pvrdma-ctl qemu-build".
  - alert: PvrdmaPeerUnreachable
    expr: pvrdma_peer_unreachable == 1 unless pvrdma_peer_drained == 1
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: Another host does not answer, or large packets are dropped.
      description: >-
        "pvrdma-ctl doctor" names the firewall, route or MTU.
  - alert: PvrdmaDefinitionNotInForce
    expr: >-
      pvrdma_definition_failed == 1 or pvrdma_definition_option_lost == 1 or
      pvrdma_definition_host_not_added == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A definition has failed, lost an option, or names a wrong host.
      description: >-
        "pvrdma-ctl doctor" has the cause.
  - alert: PvrdmaPortDown
    expr: >-
      pvrdma_port_up == 0 unless pvrdma_port_standby == 1
      unless on (instance) pvrdma_host_drained == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A port is down.
      description: >-
        "pvrdma-ctl doctor PORT" has the cause.
  - alert: PvrdmaPortOptionWrong
    expr: pvrdma_port_config_error == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: An option of a port is not in force.
      description: >-
        "pvrdma-ctl doctor PORT" names it.
  - alert: PvrdmaUplinkDown
    expr: pvrdma_uplink_up == 0 unless on (instance) pvrdma_host_drained == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: An uplink is down.
      description: >-
        Traffic takes another uplink or TCP.  Native endpoints may be out of
        reach.
  - alert: PvrdmaFabricDropsRdma
    expr: >-
      pvrdma_uplink_peer_unreachable == 1
      unless on (instance, host) pvrdma_peer_drained == 1
      unless on (instance) pvrdma_host_drained == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The fabric drops RDMA to a host.
      description: >-
        Traffic takes TCP.  Allow UDP port 4791 and the uplinks' MTU.
  # increase() misses what a new port has counted before its first scrape.
  - alert: PvrdmaQpsFail
    expr: >-
      increase(pvrdma_port_failed_qps_total[10m]) > 0 or
      pvrdma_port_failed_qps_total > 0 unless
      last_over_time(pvrdma_port_failed_qps_total[1h] offset 10m)
    labels: {severity: warning}
    annotations:
      summary: A queue pair has failed.
      description: The agent's log has the peer and the cause.
  # Without "instance" an alert goes on when its VM migrates.
  - alert: PvrdmaArrayLost
    expr: max without (instance, array) (pvrdma_nvme_path_up) == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: A VM has lost its last path to an array.
      description: >-
        Port {{ $labels.port }} has lost
        {{- range printf "pvrdma_nvme_path_lost{port=%q}" $labels.port | query | sortByLabel "array" }}
        {{ .Labels.array }} ({{ .Labels.cause }}){{ end }}.
        "pvrdma-ctl status" has the remedy.
  - alert: PvrdmaPathLost
    expr: max without (instance) (pvrdma_nvme_path_up) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A VM has lost a path to an array.
      description: >-
        Port {{ $labels.port }} has lost {{ $labels.array }}
        {{- range printf "pvrdma_nvme_path_lost{port=%q,array=%q}" $labels.port $labels.array | query }}
        ({{ .Labels.cause }}){{ end }}.
        "pvrdma-ctl status" has the remedy.
  - alert: PvrdmaArraySlow
    expr: pvrdma_nvme_oldest_command_seconds > 5
    labels: {severity: warning}
    annotations:
      summary: An array has not answered an I/O for over 5 s.
      description: Check the array, and the fabric of that uplink.
  - alert: PvrdmaVmStale
    expr: pvrdma_port_stale == 1
    labels: {severity: critical}
    annotations:
      summary: A VM has resumed a state that had run before, and has no array.
      description: >-
        Reboot the VM.  If its arrays were reverted too, run
        "pvrdma-ctl allow-stale PORT" on its host instead.
  - alert: PvrdmaVmStuck
    expr: pvrdma_port_stuck == 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: A VM's QEMU blocks its migration and saving, or may do so.
      description: >-
        Run "pvrdma-ctl qemu-build" on its host.  Then shut the VM down and
        start it again.  "pvrdma-ctl status" tells which steps are left.
  - alert: PvrdmaDeviceCrashed
    expr: >-
      increase(pvrdma_port_device_crashes_total[10m]) > 0 or
      pvrdma_port_device_crashes_total > 0 unless
      last_over_time(pvrdma_port_device_crashes_total[1h] offset 10m)
    labels: {severity: warning}
    annotations:
      summary: A VM's device has crashed, and its queue pairs have failed.
      description: Report it with "journalctl -u pvrdma-vm@PORT".
  - alert: PvrdmaDeviceStarved
    expr: rate(pvrdma_port_cpu_wait_seconds_total[2m]) > 0.2
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: A VM's device or gateway waits for a processor.
      description: Move VMs away, or keep processors free of vCPUs.
  - alert: PvrdmaTrafficRelayed
    expr: pvrdma_port_relayed_qps > 0
    for: 15m
    labels: {severity: info}
    annotations:
      summary: Traffic takes the slower relay.
      description: >-
        "pvrdma-ctl doctor PORT" says why.
  - alert: PvrdmaRetransmissions
    expr: rate(pvrdma_port_tcp_retransmissions_total[5m]) > 100
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: The network is congested, or loses packets.
      description: pvrdma/show has the addresses of each stream.
  - alert: PvrdmaRequestsRefused
    expr: >-
      increase(pvrdma_port_refusals_total[10m]) > 0 or
      pvrdma_port_refusals_total > 0 unless
      last_over_time(pvrdma_port_refusals_total[1h] offset 10m)
    labels: {severity: info}
    annotations:
      summary: A guest meets a quota or the policy.
      description: The label "resource" says which.
  - alert: PvrdmaProtocolViolated
    expr: >-
      increase(pvrdma_port_violations_total[10m]) > 0 or
      pvrdma_port_violations_total > 0 unless
      last_over_time(pvrdma_port_violations_total[1h] offset 10m)
    labels: {severity: warning}
    annotations:
      summary: A guest breaks the protocol with the agent.
      description: The agent's log names the process.
