# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# Code on Open vSwitch: its warnings are its own, so its headers are system
# headers here.
AGENT_CPPFLAGS = -I$(srcdir)/lib -I$(srcdir)/vswitchd-plugin -I$(builddir) \
	-isystem $(OVSBUILDDIR) -isystem $(OVSBUILDDIR)/include \
	-isystem $(OVSBUILDDIR)/lib -isystem $(OVSDIR)/include \
	-isystem $(OVSDIR)/lib -isystem $(OVSDIR)

# Sends Open vSwitch's output functions through common/sinks.c.
WRAP_SINKS = -Wl,--wrap=vlog,--wrap=vlog_rate_limit,--wrap=ovs_error \
	-Wl,--wrap=ovs_fatal,--wrap=json_to_string \
	-Wl,--wrap=unixctl_command_reply_error

# Sends connect() through common/source-address.c.
WRAP_CONNECT = -Wl,--wrap=connect

# Lets agent/util/parking.c see what a session waits for.
WRAP_WAITS = -Wl,--wrap=poll_fd_wait_at,--wrap=poll_timer_wait_at \
	-Wl,--wrap=poll_immediate_wake_at

# See agent/peer/peer-listener.c and agent/report/snapshot.c.
WRAP_AGENT = -Wl,--wrap=listen,--wrap=jsonrpc_create_reply

# The parsers of settings, for the agent, the switch and pvrdma-ctl.
noinst_LTLIBRARIES += libpvrdma-settings.la
libpvrdma_settings_la_CPPFLAGS = $(AGENT_CPPFLAGS) -D_GNU_SOURCE
libpvrdma_settings_la_SOURCES = \
	lib/wire/doorbells.c \
	lib/base/installed.c \
	lib/base/installed.h \
	lib/base/text.c \
	vswitchd-plugin/common/common-name.c \
	vswitchd-plugin/common/common-name.h \
	vswitchd-plugin/common/control-socket.c \
	vswitchd-plugin/common/control-socket.h \
	vswitchd-plugin/common/data-probe.c \
	vswitchd-plugin/common/data-probe.h \
	vswitchd-plugin/common/definition.c \
	vswitchd-plugin/common/definition.h \
	vswitchd-plugin/common/appctl.c \
	vswitchd-plugin/common/appctl.h \
	vswitchd-plugin/common/array-names.h \
	vswitchd-plugin/common/escape.c \
	vswitchd-plugin/common/escape.h \
	vswitchd-plugin/common/expiry.c \
	vswitchd-plugin/common/expiry.h \
	vswitchd-plugin/common/file-replace.c \
	vswitchd-plugin/common/file-replace.h \
	vswitchd-plugin/common/heartbeat.h \
	vswitchd-plugin/common/host-digest.c \
	vswitchd-plugin/common/host-digest.h \
	vswitchd-plugin/common/host-features.h \
	vswitchd-plugin/common/host-names.c \
	vswitchd-plugin/common/host-names.h \
	vswitchd-plugin/common/host-verdict.c \
	vswitchd-plugin/common/host-verdict.h \
	vswitchd-plugin/common/ovs-compat.h \
	vswitchd-plugin/common/nqn-owners.c \
	vswitchd-plugin/common/nqn-owners.h \
	vswitchd-plugin/common/nqn.c \
	vswitchd-plugin/common/nqn.h \
	vswitchd-plugin/common/path-causes.c \
	vswitchd-plugin/common/path-causes.h \
	vswitchd-plugin/common/peer-list.c \
	vswitchd-plugin/common/peer-list.h \
	vswitchd-plugin/common/pod-name.c \
	vswitchd-plugin/common/pod-name.h \
	vswitchd-plugin/common/port-arrival.c \
	vswitchd-plugin/common/port-arrival.h \
	vswitchd-plugin/common/port-options.c \
	vswitchd-plugin/common/port-options.h \
	vswitchd-plugin/common/port-terms.c \
	vswitchd-plugin/common/port-terms.h \
	vswitchd-plugin/common/qemu-program.c \
	vswitchd-plugin/common/qemu-program.h \
	vswitchd-plugin/common/qemu-verdict.c \
	vswitchd-plugin/common/qemu-verdict.h \
	vswitchd-plugin/common/roce-options.c \
	vswitchd-plugin/common/roce-options.h \
	vswitchd-plugin/common/setting.c \
	vswitchd-plugin/common/release-age.h \
	vswitchd-plugin/common/schema-age.h \
	vswitchd-plugin/common/setting.h \
	vswitchd-plugin/common/source-address.c \
	vswitchd-plugin/common/source-address.h \
	vswitchd-plugin/common/sinks.c \
	vswitchd-plugin/common/sinks.h \
	vswitchd-plugin/common/gateway-keys.h \
	vswitchd-plugin/common/host-keys.h \
	vswitchd-plugin/common/state-file.c \
	vswitchd-plugin/common/state-file.h \
	vswitchd-plugin/common/uplink-device.c \
	vswitchd-plugin/common/uplink-device.h \
	vswitchd-plugin/common/uplink-options.c \
	vswitchd-plugin/common/uplink-options.h \
	vswitchd-plugin/common/value.c \
	vswitchd-plugin/common/value.h

# All of the agent but its main(), for the daemon and for unit tests.
# No shared library takes it, and libtool would slow its build by a quarter.
noinst_LIBRARIES = libpvrdma-agent.a
AGENT_LIBS = libpvrdma-agent.a libpvrdma-idl.la libpvrdma-settings.la
libpvrdma_agent_a_CPPFLAGS = $(AGENT_CPPFLAGS) -I$(builddir) \
	-DPVRDMA_AGENT_VERSION='"$(VERSION)"' \
	-DPVRDMA_PKGLIBEXECDIR='"$(pkglibexecdir)"' \
	-DPVRDMA_BINDIR='"$(bindir)"' -DPVRDMA_SBINDIR='"$(sbindir)"'
libpvrdma_agent_a_SOURCES = \
	lib/wire/port-msg-cm.h \
	lib/wire/port-msg-hca.c \
	lib/wire/port-msg-hca.h \
	lib/wire/port-msg.c \
	lib/wire/port-msg.h \
	lib/wire/solicit.c \
	lib/wire/solicit.h \
	vswitchd-plugin/agent/channel/channel-private.h \
	vswitchd-plugin/agent/channel/channel-stream.c \
	vswitchd-plugin/agent/channel/channel.c \
	vswitchd-plugin/agent/channel/channel.h \
	vswitchd-plugin/agent/channel/direct.c \
	vswitchd-plugin/agent/channel/direct.h \
	vswitchd-plugin/agent/channel/far-channel-private.h \
	vswitchd-plugin/agent/channel/far-channel.c \
	vswitchd-plugin/agent/channel/far-channel.h \
	vswitchd-plugin/agent/channel/far-direct.c \
	vswitchd-plugin/agent/channel/far-direct.h \
	vswitchd-plugin/agent/channel/far-hca.c \
	vswitchd-plugin/agent/channel/far-hca.h \
	vswitchd-plugin/agent/channel/far-held.c \
	vswitchd-plugin/agent/channel/far-held.h \
	vswitchd-plugin/agent/channel/far-ipsec.c \
	vswitchd-plugin/agent/channel/far-ipsec.h \
	vswitchd-plugin/agent/channel/far-statistics.c \
	vswitchd-plugin/agent/channel/far-statistics.h \
	vswitchd-plugin/agent/channel/far-stream.c \
	vswitchd-plugin/agent/channel/far-stream.h \
	vswitchd-plugin/agent/channel/far-timers.c \
	vswitchd-plugin/agent/channel/far-timers.h \
	vswitchd-plugin/agent/channel/far-transport.c \
	vswitchd-plugin/agent/channel/far-transport.h \
	vswitchd-plugin/agent/channel/uplink-proof.c \
	vswitchd-plugin/agent/channel/uplink-proof.h \
	vswitchd-plugin/agent/channel/far-visit.c \
	vswitchd-plugin/agent/channel/far-visit.h \
	vswitchd-plugin/agent/channel/native-channel.c \
	vswitchd-plugin/agent/channel/native-channel.h \
	vswitchd-plugin/agent/channel/roce-channel.c \
	vswitchd-plugin/agent/channel/roce-channel.h \
	vswitchd-plugin/agent/cluster/claims.c \
	vswitchd-plugin/agent/cluster/claims.h \
	vswitchd-plugin/agent/cluster/cluster-rows.c \
	vswitchd-plugin/agent/cluster/cluster-rows.h \
	vswitchd-plugin/agent/cluster/cluster.c \
	vswitchd-plugin/agent/cluster/cluster.h \
	vswitchd-plugin/agent/cluster/conditions.c \
	vswitchd-plugin/agent/cluster/conditions.h \
	vswitchd-plugin/agent/cluster/dead-hosts.c \
	vswitchd-plugin/agent/cluster/dead-hosts.h \
	vswitchd-plugin/agent/cluster/definitions.c \
	vswitchd-plugin/agent/cluster/definitions.h \
	vswitchd-plugin/agent/cluster/host-claim.c \
	vswitchd-plugin/agent/cluster/host-claim.h \
	vswitchd-plugin/agent/cluster/host-nqns.c \
	vswitchd-plugin/agent/cluster/host-nqns.h \
	vswitchd-plugin/agent/cluster/kept-policy.c \
	vswitchd-plugin/agent/cluster/kept-policy.h \
	vswitchd-plugin/agent/cluster/last-policy.c \
	vswitchd-plugin/agent/cluster/last-policy.h \
	vswitchd-plugin/agent/cluster/last-view.c \
	vswitchd-plugin/agent/cluster/last-view.h \
	vswitchd-plugin/agent/cluster/local-db.c \
	vswitchd-plugin/agent/cluster/local-db.h \
	vswitchd-plugin/agent/cluster/logical-ports.c \
	vswitchd-plugin/agent/cluster/logical-ports.h \
	vswitchd-plugin/agent/cluster/outage.c \
	vswitchd-plugin/agent/cluster/outage.h \
	vswitchd-plugin/agent/cluster/ovs-rows.c \
	vswitchd-plugin/agent/cluster/ovs-rows.h \
	vswitchd-plugin/agent/cluster/ownership.c \
	vswitchd-plugin/agent/cluster/ownership.h \
	vswitchd-plugin/agent/cluster/policy-merge.c \
	vswitchd-plugin/agent/cluster/policy-merge.h \
	vswitchd-plugin/agent/cluster/policy-rules.c \
	vswitchd-plugin/agent/cluster/policy-rules.h \
	vswitchd-plugin/agent/cluster/policy-text.c \
	vswitchd-plugin/agent/cluster/policy-text.h \
	vswitchd-plugin/agent/cluster/realise.c \
	vswitchd-plugin/agent/cluster/realise.h \
	vswitchd-plugin/agent/cluster/grace-period.c \
	vswitchd-plugin/agent/cluster/grace-period.h \
	vswitchd-plugin/agent/cluster/remote-hosts.c \
	vswitchd-plugin/agent/cluster/remote-hosts.h \
	vswitchd-plugin/agent/cluster/remote-natives.c \
	vswitchd-plugin/agent/cluster/remote-natives.h \
	vswitchd-plugin/agent/cluster/remote-ports.c \
	vswitchd-plugin/agent/cluster/remote-ports.h \
	vswitchd-plugin/agent/cluster/remote-uplinks.c \
	vswitchd-plugin/agent/cluster/remote-uplinks.h \
	vswitchd-plugin/agent/cluster/replica.c \
	vswitchd-plugin/agent/cluster/replica.h \
	vswitchd-plugin/agent/cluster/reported-hosts.c \
	vswitchd-plugin/agent/cluster/reported-hosts.h \
	vswitchd-plugin/agent/cluster/server-certificates.c \
	vswitchd-plugin/agent/cluster/server-certificates.h \
	vswitchd-plugin/agent/cluster/undone.c \
	vswitchd-plugin/agent/cluster/undone.h \
	vswitchd-plugin/agent/cluster/unused-rows.c \
	vswitchd-plugin/agent/cluster/unused-rows.h \
	vswitchd-plugin/agent/cluster/witness.c \
	vswitchd-plugin/agent/cluster/witness.h \
	vswitchd-plugin/agent/cm/bridge-link.c \
	vswitchd-plugin/agent/cm/bridge-link.h \
	vswitchd-plugin/agent/cm/cm-native.c \
	vswitchd-plugin/agent/cm/cm-native.h \
	vswitchd-plugin/agent/cm/cm-private.h \
	vswitchd-plugin/agent/cm/cm.c \
	vswitchd-plugin/agent/cm/cm.h \
	vswitchd-plugin/agent/config/audit.c \
	vswitchd-plugin/agent/config/audit.h \
	vswitchd-plugin/agent/config/certificate.c \
	vswitchd-plugin/agent/config/certificate.h \
	vswitchd-plugin/agent/config/complaints.c \
	vswitchd-plugin/agent/config/complaints.h \
	vswitchd-plugin/agent/config/host-backup.c \
	vswitchd-plugin/agent/config/host-backup.h \
	vswitchd-plugin/agent/config/host-config.c \
	vswitchd-plugin/agent/config/host-config.h \
	vswitchd-plugin/agent/config/host-rows.c \
	vswitchd-plugin/agent/config/host-rows.h \
	vswitchd-plugin/agent/config/identity.c \
	vswitchd-plugin/agent/config/identity.h \
	vswitchd-plugin/agent/config/installed-qemu.c \
	vswitchd-plugin/agent/config/installed-qemu.h \
	vswitchd-plugin/agent/config/last-good.c \
	vswitchd-plugin/agent/config/last-good.h \
	vswitchd-plugin/agent/config/ovs-names.c \
	vswitchd-plugin/agent/config/ovs-names.h \
	vswitchd-plugin/agent/config/ovs-view.c \
	vswitchd-plugin/agent/config/ovs-view.h \
	vswitchd-plugin/agent/config/policy.c \
	vswitchd-plugin/agent/config/policy.h \
	vswitchd-plugin/agent/config/state-writer.c \
	vswitchd-plugin/agent/config/state-writer.h \
	vswitchd-plugin/agent/config/tls-versions.c \
	vswitchd-plugin/agent/config/tls-versions.h \
	vswitchd-plugin/agent/config/vm-user.c \
	vswitchd-plugin/agent/config/vm-user.h \
	vswitchd-plugin/agent/connect/binding-machine.c \
	vswitchd-plugin/agent/connect/binding-machine.h \
	vswitchd-plugin/agent/connect/connect-msg.c \
	vswitchd-plugin/agent/connect/connect-private.h \
	vswitchd-plugin/agent/connect/connect.c \
	vswitchd-plugin/agent/connect/connect.h \
	vswitchd-plugin/agent/connect/departure.c \
	vswitchd-plugin/agent/connect/departure.h \
	vswitchd-plugin/agent/connect/far-binding.c \
	vswitchd-plugin/agent/connect/far-binding.h \
	vswitchd-plugin/agent/connect/far-move.c \
	vswitchd-plugin/agent/connect/far-move.h \
	vswitchd-plugin/agent/connect/far-wish.c \
	vswitchd-plugin/agent/connect/far-wish.h \
	vswitchd-plugin/agent/connect/floods.c \
	vswitchd-plugin/agent/connect/floods.h \
	vswitchd-plugin/agent/connect/hca-relay.c \
	vswitchd-plugin/agent/connect/hca-relay.h \
	vswitchd-plugin/agent/connect/marks.c \
	vswitchd-plugin/agent/connect/marks.h \
	vswitchd-plugin/agent/connect/native.c \
	vswitchd-plugin/agent/connect/native.h \
	vswitchd-plugin/agent/connect/vm-leave.c \
	vswitchd-plugin/agent/connect/wish-answer.c \
	vswitchd-plugin/agent/connect/wish-answer.h \
	vswitchd-plugin/agent/connect/wish-rest.c \
	vswitchd-plugin/agent/connect/wish-rest.h \
	vswitchd-plugin/agent/connect/wish.c \
	vswitchd-plugin/agent/connect/wish.h \
	vswitchd-plugin/agent/far.c \
	vswitchd-plugin/agent/far.h \
	vswitchd-plugin/agent/gateway/array-probe.c \
	vswitchd-plugin/agent/gateway/array-probe.h \
	vswitchd-plugin/agent/gateway/gateway-files.c \
	vswitchd-plugin/agent/gateway/gateway-files.h \
	vswitchd-plugin/agent/gateway/gateway-paths.c \
	vswitchd-plugin/agent/gateway/gateway-paths.h \
	vswitchd-plugin/agent/gateway/gateway-process.c \
	vswitchd-plugin/agent/gateway/gateway-process.h \
	vswitchd-plugin/agent/gateway/gateway-routes.c \
	vswitchd-plugin/agent/gateway/gateway-routes.h \
	vswitchd-plugin/agent/gateway/gateway-rows.c \
	vswitchd-plugin/agent/gateway/gateway-rows.h \
	vswitchd-plugin/agent/gateway/gateways.c \
	vswitchd-plugin/agent/gateway/gateways.h \
	vswitchd-plugin/agent/gateway/handover-plan.c \
	vswitchd-plugin/agent/gateway/handover-plan.h \
	vswitchd-plugin/agent/gateway/handover.c \
	vswitchd-plugin/agent/gateway/handover.h \
	vswitchd-plugin/agent/gateway/path-watch.c \
	vswitchd-plugin/agent/gateway/path-watch.h \
	vswitchd-plugin/agent/gateway/vm-arrays.c \
	vswitchd-plugin/agent/gateway/vm-arrays.h \
	vswitchd-plugin/agent/gateway/vm-paths.c \
	vswitchd-plugin/agent/gateway/vm-paths.h \
	vswitchd-plugin/agent/handlers.c \
	vswitchd-plugin/agent/handlers.h \
	vswitchd-plugin/agent/observers.c \
	vswitchd-plugin/agent/observers.h \
	vswitchd-plugin/agent/path/array-sources.c \
	vswitchd-plugin/agent/path/array-sources.h \
	vswitchd-plugin/agent/path/path-rules.c \
	vswitchd-plugin/agent/path/path-rules.h \
	vswitchd-plugin/agent/path/path-view.c \
	vswitchd-plugin/agent/path/path.c \
	vswitchd-plugin/agent/path/path.h \
	vswitchd-plugin/agent/path/roce-peers.c \
	vswitchd-plugin/agent/path/roce-peers.h \
	vswitchd-plugin/agent/peer/crowd.c \
	vswitchd-plugin/agent/peer/crowd.h \
	vswitchd-plugin/agent/peer/data-paths.c \
	vswitchd-plugin/agent/peer/data-paths.h \
	vswitchd-plugin/agent/peer/far-forms.c \
	vswitchd-plugin/agent/peer/far-forms.h \
	vswitchd-plugin/agent/peer/far-json.c \
	vswitchd-plugin/agent/peer/far-json.h \
	vswitchd-plugin/agent/peer/far-share.c \
	vswitchd-plugin/agent/peer/far-share.h \
	vswitchd-plugin/agent/peer/ipsec.c \
	vswitchd-plugin/agent/peer/ipsec.h \
	vswitchd-plugin/agent/peer/own-address.c \
	vswitchd-plugin/agent/peer/own-address.h \
	vswitchd-plugin/agent/peer/peer-dial.c \
	vswitchd-plugin/agent/peer/peer-dial.h \
	vswitchd-plugin/agent/peer/peer-link.c \
	vswitchd-plugin/agent/peer/peer-link.h \
	vswitchd-plugin/agent/peer/peer-listener.c \
	vswitchd-plugin/agent/peer/peer-listener.h \
	vswitchd-plugin/agent/peer/peer-load.h \
	vswitchd-plugin/agent/peer/peer-silence.c \
	vswitchd-plugin/agent/peer/peer-silence.h \
	vswitchd-plugin/agent/peer/peers.c \
	vswitchd-plugin/agent/peer/peers.h \
	vswitchd-plugin/agent/peer/relay.c \
	vswitchd-plugin/agent/peer/relay.h \
	vswitchd-plugin/agent/peer/sources.c \
	vswitchd-plugin/agent/peer/sources.h \
	vswitchd-plugin/agent/peer/tcp-stats.c \
	vswitchd-plugin/agent/peer/tcp-stats.h \
	vswitchd-plugin/agent/peer/tunnel-socket.c \
	vswitchd-plugin/agent/peer/tunnel-socket.h \
	vswitchd-plugin/agent/peer/tunnel.c \
	vswitchd-plugin/agent/peer/tunnel.h \
	vswitchd-plugin/agent/port/active-ports.c \
	vswitchd-plugin/agent/port/active-ports.h \
	vswitchd-plugin/agent/port/backlog.c \
	vswitchd-plugin/agent/port/backlog.h \
	vswitchd-plugin/agent/port/counters-page.c \
	vswitchd-plugin/agent/port/counters-page.h \
	vswitchd-plugin/agent/port/denials.c \
	vswitchd-plugin/agent/port/denials.h \
	vswitchd-plugin/agent/port/down-list.c \
	vswitchd-plugin/agent/port/down-list.h \
	vswitchd-plugin/agent/port/gid-sharers.c \
	vswitchd-plugin/agent/port/gid-sharers.h \
	vswitchd-plugin/agent/port/last-state.c \
	vswitchd-plugin/agent/port/last-state.h \
	vswitchd-plugin/agent/port/lease.c \
	vswitchd-plugin/agent/port/lease.h \
	vswitchd-plugin/agent/port/mobility.c \
	vswitchd-plugin/agent/port/mobility.h \
	vswitchd-plugin/agent/port/outdated.c \
	vswitchd-plugin/agent/port/outdated.h \
	vswitchd-plugin/agent/port/pins.c \
	vswitchd-plugin/agent/port/pins.h \
	vswitchd-plugin/agent/port/port-memory.c \
	vswitchd-plugin/agent/port/port-memory.h \
	vswitchd-plugin/agent/port/port-socket.c \
	vswitchd-plugin/agent/port/port-socket.h \
	vswitchd-plugin/agent/port/port.c \
	vswitchd-plugin/agent/port/port.h \
	vswitchd-plugin/agent/port/rate-limit.c \
	vswitchd-plugin/agent/port/rate-limit.h \
	vswitchd-plugin/agent/port/refusals.c \
	vswitchd-plugin/agent/port/refusals.h \
	vswitchd-plugin/agent/port/registry.c \
	vswitchd-plugin/agent/port/registry.h \
	vswitchd-plugin/agent/port/reprieve.c \
	vswitchd-plugin/agent/port/reprieve.h \
	vswitchd-plugin/agent/port/roce-port.c \
	vswitchd-plugin/agent/port/roce-port.h \
	vswitchd-plugin/agent/port/separation.c \
	vswitchd-plugin/agent/port/separation.h \
	vswitchd-plugin/agent/port/session.c \
	vswitchd-plugin/agent/port/session.h \
	vswitchd-plugin/agent/port/staleness.c \
	vswitchd-plugin/agent/port/staleness.h \
	vswitchd-plugin/agent/port/start-claim.c \
	vswitchd-plugin/agent/port/start-claim.h \
	vswitchd-plugin/agent/port/stuck-vms.c \
	vswitchd-plugin/agent/port/stuck-vms.h \
	vswitchd-plugin/agent/port/vm-session.c \
	vswitchd-plugin/agent/port/vm-session.h \
	vswitchd-plugin/agent/report/array-work.c \
	vswitchd-plugin/agent/report/array-work.h \
	vswitchd-plugin/agent/report/blocked-lanes.c \
	vswitchd-plugin/agent/report/blocked-lanes.h \
	vswitchd-plugin/agent/report/commands.c \
	vswitchd-plugin/agent/report/commands.h \
	vswitchd-plugin/agent/report/cpu-wait.c \
	vswitchd-plugin/agent/report/cpu-wait.h \
	vswitchd-plugin/agent/report/gateway-report.c \
	vswitchd-plugin/agent/report/gateway-report.h \
	vswitchd-plugin/agent/report/health.c \
	vswitchd-plugin/agent/report/health.h \
	vswitchd-plugin/agent/report/kept-peers.c \
	vswitchd-plugin/agent/report/kept-peers.h \
	vswitchd-plugin/agent/report/live-connections.c \
	vswitchd-plugin/agent/report/live-connections.h \
	vswitchd-plugin/agent/report/live-paths.c \
	vswitchd-plugin/agent/report/live-paths.h \
	vswitchd-plugin/agent/report/memory-report.c \
	vswitchd-plugin/agent/report/memory-report.h \
	vswitchd-plugin/agent/report/metrics.c \
	vswitchd-plugin/agent/report/metrics.h \
	vswitchd-plugin/agent/report/ports-in-use.c \
	vswitchd-plugin/agent/report/ports-in-use.h \
	vswitchd-plugin/agent/report/qp-failures.c \
	vswitchd-plugin/agent/report/qp-failures.h \
	vswitchd-plugin/agent/report/qp-ids.c \
	vswitchd-plugin/agent/report/qp-ids.h \
	vswitchd-plugin/agent/report/report-private.h \
	vswitchd-plugin/agent/report/report-status.c \
	vswitchd-plugin/agent/report/report-text.c \
	vswitchd-plugin/agent/report/report.c \
	vswitchd-plugin/agent/report/report.h \
	vswitchd-plugin/agent/report/roce-report.c \
	vswitchd-plugin/agent/report/roce-report.h \
	vswitchd-plugin/agent/report/snapshot.c \
	vswitchd-plugin/agent/report/snapshot.h \
	vswitchd-plugin/agent/report/top-arrays.c \
	vswitchd-plugin/agent/report/top-arrays.h \
	vswitchd-plugin/agent/report/top.c \
	vswitchd-plugin/agent/report/top.h \
	vswitchd-plugin/agent/report/trace.c \
	vswitchd-plugin/agent/report/trace.h \
	vswitchd-plugin/agent/report/translations.c \
	vswitchd-plugin/agent/report/translations.h \
	vswitchd-plugin/agent/report/usage.c \
	vswitchd-plugin/agent/report/usage.h \
	vswitchd-plugin/agent/report/vm-health.c \
	vswitchd-plugin/agent/report/vm-health.h \
	vswitchd-plugin/agent/rules/cause.c \
	vswitchd-plugin/agent/rules/cause.h \
	vswitchd-plugin/agent/rules/far-rules.c \
	vswitchd-plugin/agent/rules/far-rules.h \
	vswitchd-plugin/agent/rules/frame.c \
	vswitchd-plugin/agent/rules/frame.h \
	vswitchd-plugin/agent/rules/half.c \
	vswitchd-plugin/agent/rules/half.h \
	vswitchd-plugin/agent/rules/outcome.c \
	vswitchd-plugin/agent/rules/outcome.h \
	vswitchd-plugin/agent/rules/pairs.c \
	vswitchd-plugin/agent/rules/pairs.h \
	vswitchd-plugin/agent/rules/question.c \
	vswitchd-plugin/agent/rules/question.h \
	vswitchd-plugin/agent/rules/rules.c \
	vswitchd-plugin/agent/rules/rules.h \
	vswitchd-plugin/agent/rules/switch-ports.c \
	vswitchd-plugin/agent/rules/switch-ports.h \
	vswitchd-plugin/agent/rules/trace-actions.c \
	vswitchd-plugin/agent/rules/trace-actions.h \
	vswitchd-plugin/agent/rules/trace-text.c \
	vswitchd-plugin/agent/rules/trace-text.h \
	vswitchd-plugin/agent/rules/tracer.c \
	vswitchd-plugin/agent/rules/tracer.h \
	vswitchd-plugin/agent/rules/verdict.c \
	vswitchd-plugin/agent/rules/verdict.h \
	vswitchd-plugin/agent/rules/vswitchd.c \
	vswitchd-plugin/agent/rules/vswitchd.h \
	vswitchd-plugin/agent/rules/walk.c \
	vswitchd-plugin/agent/rules/walk.h \
	vswitchd-plugin/agent/stream/attempt-window.c \
	vswitchd-plugin/agent/stream/attempt-window.h \
	vswitchd-plugin/agent/stream/dial.c \
	vswitchd-plugin/agent/stream/direct-stream.h \
	vswitchd-plugin/agent/stream/guest-socket.c \
	vswitchd-plugin/agent/stream/guest-socket.h \
	vswitchd-plugin/agent/stream/listen.c \
	vswitchd-plugin/agent/stream/relay-cause.c \
	vswitchd-plugin/agent/stream/relay-cause.h \
	vswitchd-plugin/agent/stream/stream-machine.c \
	vswitchd-plugin/agent/stream/stream-machine.h \
	vswitchd-plugin/agent/ud/companion.c \
	vswitchd-plugin/agent/ud/companion.h \
	vswitchd-plugin/agent/ud/far-mcast.c \
	vswitchd-plugin/agent/ud/far-mcast.h \
	vswitchd-plugin/agent/ud/far-resolve.c \
	vswitchd-plugin/agent/ud/far-resolve.h \
	vswitchd-plugin/agent/ud/mcast.c \
	vswitchd-plugin/agent/ud/mcast.h \
	vswitchd-plugin/agent/ud/neighbour.c \
	vswitchd-plugin/agent/ud/neighbour.h \
	vswitchd-plugin/agent/ud/resolve.c \
	vswitchd-plugin/agent/ud/resolve.h \
	vswitchd-plugin/agent/uplink/hca-state.c \
	vswitchd-plugin/agent/uplink/hca-state.h \
	vswitchd-plugin/agent/uplink/hca-watch.c \
	vswitchd-plugin/agent/uplink/hca-watch.h \
	vswitchd-plugin/agent/uplink/host-routes.c \
	vswitchd-plugin/agent/uplink/host-routes.h \
	vswitchd-plugin/agent/uplink/link-vlan.c \
	vswitchd-plugin/agent/uplink/link-vlan.h \
	vswitchd-plugin/agent/uplink/roce-uplinks.c \
	vswitchd-plugin/agent/uplink/roce-uplinks.h \
	vswitchd-plugin/agent/uplink/tap-device.c \
	vswitchd-plugin/agent/uplink/tap-device.h \
	vswitchd-plugin/agent/uplink/taps.c \
	vswitchd-plugin/agent/uplink/taps.h \
	vswitchd-plugin/agent/uplink/uplinks.c \
	vswitchd-plugin/agent/uplink/uplinks.h \
	vswitchd-plugin/agent/util/deadlines.h \
	vswitchd-plugin/agent/util/console.c \
	vswitchd-plugin/agent/util/console.h \
	vswitchd-plugin/agent/util/events.c \
	vswitchd-plugin/agent/util/events.h \
	vswitchd-plugin/agent/util/guest-pair.c \
	vswitchd-plugin/agent/util/guest-pair.h \
	vswitchd-plugin/agent/util/helper.c \
	vswitchd-plugin/agent/util/helper.h \
	vswitchd-plugin/agent/util/history.c \
	vswitchd-plugin/agent/util/history.h \
	vswitchd-plugin/agent/util/memfd.c \
	vswitchd-plugin/agent/util/memfd.h \
	vswitchd-plugin/agent/util/parking.c \
	vswitchd-plugin/agent/util/parking.h \
	vswitchd-plugin/agent/util/port-map.c \
	vswitchd-plugin/agent/util/port-map.h \
	vswitchd-plugin/agent/util/programs.c \
	vswitchd-plugin/agent/util/programs.h \
	vswitchd-plugin/agent/util/scope.c \
	vswitchd-plugin/agent/util/scope.h \
	vswitchd-plugin/agent/util/ticket.c \
	vswitchd-plugin/agent/util/ticket.h \
	vswitchd-plugin/common/stall-guard.c \
	vswitchd-plugin/common/stall-guard.h

sbin_PROGRAMS += vswitchd-plugin/ovs-pvrdmad
vswitchd_plugin_ovs_pvrdmad_CPPFLAGS = $(AGENT_CPPFLAGS) \
	-DPVRDMA_AGENT_VERSION='"$(VERSION)"'
vswitchd_plugin_ovs_pvrdmad_SOURCES = \
	vswitchd-plugin/agent/ovs-pvrdmad.c \
	vswitchd-plugin/agent/privileges.c \
	vswitchd-plugin/agent/privileges.h \
	vswitchd-plugin/agent/tap-maker.c \
	vswitchd-plugin/agent/tap-maker.h
vswitchd_plugin_ovs_pvrdmad_LDFLAGS = $(AM_LDFLAGS) $(WRAP_SINKS) \
	$(WRAP_CONNECT) \
	$(WRAP_WAITS) $(WRAP_AGENT)
vswitchd_plugin_ovs_pvrdmad_LDADD = $(AGENT_LIBS) -lcap-ng -lseccomp \
	$(OVS_LIBOPENVSWITCH) $(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

# Moves bytes for guests that must not hold a socket of the host.
pkglibexec_PROGRAMS += vswitchd-plugin/ovs-pvrdma-relay
vswitchd_plugin_ovs_pvrdma_relay_CPPFLAGS = $(PV_CPPFLAGS) \
	-I$(srcdir)/vswitchd-plugin -DPVRDMA_VERSION='"$(VERSION)"'
vswitchd_plugin_ovs_pvrdma_relay_CFLAGS = $(AM_CFLAGS)
vswitchd_plugin_ovs_pvrdma_relay_SOURCES = \
	vswitchd-plugin/common/stall-guard.c \
	vswitchd-plugin/common/stall-guard.h \
	vswitchd-plugin/relay/jail.c \
	vswitchd-plugin/relay/jail.h \
	vswitchd-plugin/relay/ovs-pvrdma-relay.c \
	vswitchd-plugin/relay/relay-cap.c \
	vswitchd-plugin/relay/relay-cap.h \
	vswitchd-plugin/relay/relay-msg.h \
	vswitchd-plugin/relay/relay-pair.c \
	vswitchd-plugin/relay/relay-pair.h
vswitchd_plugin_ovs_pvrdma_relay_LDADD = libpvrdma-base.la -lcap-ng -lseccomp

# Speaks rdma_cm to native endpoints for a port.
pkglibexec_PROGRAMS += vswitchd-plugin/ovs-pvrdma-cm
vswitchd_plugin_ovs_pvrdma_cm_CPPFLAGS = $(PV_CPPFLAGS) \
	-I$(srcdir)/vswitchd-plugin -DPVRDMA_VERSION='"$(VERSION)"'
vswitchd_plugin_ovs_pvrdma_cm_CFLAGS = $(AM_CFLAGS)
vswitchd_plugin_ovs_pvrdma_cm_SOURCES = \
	vswitchd-plugin/cm-bridge/bridge-conn.c \
	vswitchd-plugin/cm-bridge/bridge-id.c \
	vswitchd-plugin/cm-bridge/bridge-listen.c \
	vswitchd-plugin/cm-bridge/bridge-msg.h \
	vswitchd-plugin/cm-bridge/bridge.h \
	vswitchd-plugin/cm-bridge/ovs-pvrdma-cm.c
vswitchd_plugin_ovs_pvrdma_cm_LDADD = libpvrdma-base.la -lcap-ng -lrdmacm \
	-libverbs

# Open vSwitch's ovs-vswitchd with our glue.  Its control socket is named
# after argv[0], so the name must stay; it is never installed over the stock
# one.
pkglibexec_PROGRAMS += vswitchd-plugin/ovs-vswitchd
vswitchd_plugin_ovs_vswitchd_CPPFLAGS = $(AGENT_CPPFLAGS)
vswitchd_plugin_ovs_vswitchd_SOURCES = \
	vswitchd-plugin/common/appctl.c \
	vswitchd-plugin/common/appctl.h \
	vswitchd-plugin/switch/agent-call.c \
	vswitchd-plugin/switch/agent-call.h \
	vswitchd-plugin/switch/agent-status.c \
	vswitchd-plugin/switch/agent-status.h \
	vswitchd-plugin/switch/forward.c \
	vswitchd-plugin/switch/forward.h \
	vswitchd-plugin/switch/hook.c \
	vswitchd-plugin/switch/interface-row.c \
	vswitchd-plugin/switch/netdev-pvrdma.c \
	vswitchd-plugin/switch/netdev-pvrdma.h
vswitchd_plugin_ovs_vswitchd_LDFLAGS = $(AM_LDFLAGS) $(WRAP_SINKS) \
	-Wl,--wrap=ovsrec_interface_set_error \
	-Wl,--wrap=ovsrec_interface_set_statistics \
	-Wl,--wrap=ovsrec_interface_set_status -Wl,--wrap=socket \
	-Wl,--wrap=bridge_init -Wl,--wrap=count_cpu_cores \
	-Wl,--wrap=netdev_vport_is_patch
vswitchd_plugin_ovs_vswitchd_LDADD = \
	$(OVSBUILDDIR)/vswitchd/ovs-vswitchd.o \
	$(OVSBUILDDIR)/vswitchd/bridge.o \
	$(OVSBUILDDIR)/vswitchd/system-stats.o \
	libpvrdma-settings.la \
	$(OVSBUILDDIR)/ofproto/libofproto.la \
	$(OVSBUILDDIR)/lib/libsflow.la \
	$(OVS_LIBOPENVSWITCH) $(OVS_SSL_LIBS) $(OVS_LIBS_EXTRA)

include tests/unit/agent.mk

EXTRA_DIST += tests/bench/beside-release
EXTRA_DIST += tests/bench/rate tests/bench/scale tests/bench/slices \
	tests/bench/rules tests/bench/scale_agents.py
