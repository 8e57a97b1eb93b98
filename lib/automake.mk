# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# What the agent shares with endpoints: layouts and small tools.
noinst_LTLIBRARIES += libpvrdma-base.la
libpvrdma_base_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_base_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_base_la_SOURCES = \
	lib/base/absence.c \
	lib/base/absence.h \
	lib/base/clock.h \
	lib/base/complain.c \
	lib/base/complain.h \
	lib/base/container.h \
	lib/base/copy.h \
	lib/base/detached.c \
	lib/base/detached.h \
	lib/base/cpu.h \
	lib/base/environment.c \
	lib/base/environment.h \
	lib/base/fd-msg.h \
	lib/base/fnv.h \
	lib/base/hazard.c \
	lib/base/hazard.h \
	lib/base/high-fd.c \
	lib/base/high-fd.h \
	lib/base/id-table.c \
	lib/base/id-table.h \
	lib/base/list.h \
	lib/base/pages.h \
	lib/base/proc-text.h \
	lib/base/range-tree.c \
	lib/base/range-tree.h \
	lib/base/reserve.c \
	lib/base/reserve.h \
	lib/base/selinux.c \
	lib/base/selinux.h \
	lib/base/spinlock.h \
	lib/base/syscalls.h \
	lib/base/tcp-silence.c \
	lib/base/tcp-silence.h \
	lib/base/text.c \
	lib/base/text.h \
	lib/base/thread-sched.c \
	lib/base/thread-sched.h \
	lib/base/tools.c \
	lib/base/tools.h \
	lib/base/wake.c \
	lib/base/wake.h \
	lib/base/wrap.c \
	lib/base/wrap.h \
	lib/cm/conn.c \
	lib/cm/conn.h \
	lib/cm/table.c \
	lib/wire/chan-msg.h \
	lib/wire/chan-shm.h \
	lib/wire/chan-stream.h \
	lib/wire/checksum.h \
	lib/wire/counters.h \
	lib/wire/direct.h \
	lib/wire/failures.h \
	lib/wire/doorbells.c \
	lib/wire/doorbells.h \
	lib/wire/grh.c \
	lib/wire/grh.h \
	lib/wire/marks.h \
	lib/wire/pins.h \
	lib/wire/rate.h \
	lib/wire/cm-msg.h \
	lib/wire/port-msg-cm.h \
	lib/wire/port-msg-faults.h \
	lib/wire/chan-frames.c \
	lib/wire/chan-frames.h \
	lib/wire/port-msg-transport.h \
	lib/wire/port-msg-hca.c \
	lib/wire/port-msg-hca.h \
	lib/wire/port-msg-roce.h \
	lib/wire/port-msg-socket.h \
	lib/wire/port-msg-vm.h \
	lib/wire/port-msg.c \
	lib/wire/port-msg.h \
	lib/wire/solicit.c \
	lib/wire/solicit.h \
	lib/wire/tunnel-hello.h

# What the library knows of its process's memory.
noinst_LTLIBRARIES += libpvrdma-memory.la
libpvrdma_memory_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_memory_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_memory_la_LIBADD = libpvrdma-base.la
libpvrdma_memory_la_SOURCES = \
	lib/memory/backing.c \
	lib/memory/backing.h \
	lib/memory/heap.c \
	lib/memory/heap.h \
	lib/memory/map-events.c \
	lib/memory/map-events.h \
	lib/memory/mappings.c \
	lib/memory/mappings.h \
	lib/memory/memfd.c \
	lib/memory/memfd.h \
	lib/memory/memory-room.c \
	lib/memory/memory-room.h \
	lib/memory/populate.c \
	lib/memory/populate.h \
	lib/memory/watch.c \
	lib/memory/watch.h

# The endpoint: all that a process needs to attach to a port.
noinst_LTLIBRARIES += libpvrdma.la
libpvrdma_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_la_LIBADD = libpvrdma-memory.la
libpvrdma_la_SOURCES = \
	lib/attach/attach.c \
	lib/attach/attach.h \
	lib/attach/snapshot.c \
	lib/attach/snapshot.h \
	lib/attach/sockets.c \
	lib/attach/sockets.h \
	lib/direct/copy.c \
	lib/direct/direct-private.h \
	lib/direct/direct.c \
	lib/direct/direct.h \
	lib/direct/gate.c \
	lib/direct/offer-fast.c \
	lib/direct/offer.c \
	lib/endpoint/background.c \
	lib/endpoint/cm.c \
	lib/endpoint/cm.h \
	lib/endpoint/endpoint.c \
	lib/endpoint/endpoint.h \
	lib/endpoint/handover.c \
	lib/endpoint/handover.h \
	lib/endpoint/roce-session.c \
	lib/endpoint/roce-session.h \
	lib/endpoint/session.c \
	lib/hca/express-post.h \
	lib/hca/express.h \
	lib/hca/ibv/datagrams.c \
	lib/hca/ibv/device.c \
	lib/hca/ibv/hca.h \
	lib/hca/ibv/queues.c \
	lib/hca/ibv/real.c \
	lib/hca/ibv/real.h \
	lib/hca/ibv/unpinner.c \
	lib/hca/ibv/windows.c \
	lib/hca/ibv/windows.h \
	lib/hca/memory/shadow-atomic.c \
	lib/hca/memory/shadow-bus.c \
	lib/hca/memory/shadow-bus.h \
	lib/hca/memory/shadow-fast.c \
	lib/hca/memory/shadow-fast.h \
	lib/hca/memory/shadow-key.c \
	lib/hca/memory/shadow-map.c \
	lib/hca/memory/shadow-map.h \
	lib/hca/memory/shadow-memory.h \
	lib/hca/memory/shadow-mr.c \
	lib/hca/memory/shadow-pinner.c \
	lib/hca/memory/shadow-pinner.h \
	lib/hca/memory/shadow-sge.c \
	lib/hca/memory/shadow-sge.h \
	lib/hca/qp/shadow-express.c \
	lib/hca/qp/shadow-join.c \
	lib/hca/qp/shadow-leave.c \
	lib/hca/qp/shadow-native.c \
	lib/hca/qp/shadow-poll.c \
	lib/hca/qp/shadow-qp.c \
	lib/hca/qp/shadow-qp.h \
	lib/hca/qp/shadow-recv.c \
	lib/hca/qp/shadow-send.c \
	lib/hca/qp/shadow-srq.c \
	lib/hca/shadow-private.h \
	lib/hca/shadow.c \
	lib/hca/shadow.h \
	lib/hca/state/shadow-marks.c \
	lib/hca/state/shadow-slot.c \
	lib/hca/state/shadow-state.h \
	lib/hca/transport/hca-lane-bulk.c \
	lib/hca/transport/hca-lane-grant.c \
	lib/hca/transport/hca-lane-rx.c \
	lib/hca/transport/hca-lane-tx.c \
	lib/hca/transport/hca-lane.c \
	lib/hca/transport/hca-lane.h \
	lib/hca/transport/hca-ram.c \
	lib/hca/transport/hca-ram.h \
	lib/hca/transport/hca-transport.c \
	lib/hca/transport/hca-transport.h \
	lib/hca/ud/shadow-ud.c \
	lib/hca/ud/shadow-ud.h \
	lib/path/bulk.c \
	lib/path/bulk.h \
	lib/path/channel.c \
	lib/path/channel.h \
	lib/path/export.c \
	lib/path/export.h \
	lib/path/qp-goal.c \
	lib/path/qp-goal.h \
	lib/path/qp-move.c \
	lib/path/qp-move.h \
	lib/path/spread.c \
	lib/path/spread.h \
	lib/progress/await.c \
	lib/progress/await.h \
	lib/progress/background-lanes.c \
	lib/progress/blockage.c \
	lib/progress/blockage.h \
	lib/progress/cq-poll.c \
	lib/progress/cq-poll.h \
	lib/progress/doze.c \
	lib/progress/lane-packets.c \
	lib/progress/lane-progress.c \
	lib/progress/lane-stream.c \
	lib/progress/lane-unknown.c \
	lib/progress/progress.h \
	lib/progress/volley.c \
	lib/progress/waiter.c \
	lib/progress/waiter.h \
	lib/rc/black-hole.c \
	lib/rc/black-hole.h \
	lib/rc/bypass.c \
	lib/rc/bypass.h \
	lib/rc/execute.h \
	lib/rc/congestion.c \
	lib/rc/congestion.h \
	lib/rc/flow.c \
	lib/rc/flow.h \
	lib/rc/marks.c \
	lib/rc/marks.h \
	lib/rc/rc.c \
	lib/rc/rc.h \
	lib/rc/reminder.c \
	lib/rc/reminder.h \
	lib/rc/reply.c \
	lib/rc/reply.h \
	lib/rc/requester-rd.c \
	lib/rc/requester-wait.c \
	lib/rc/requester.c \
	lib/rc/requester.h \
	lib/rc/responder.c \
	lib/rc/responder.h \
	lib/transport/memcpy.c \
	lib/transport/packet.h \
	lib/transport/ring.h \
	lib/transport/tcp-private.h \
	lib/transport/tcp-rx.c \
	lib/transport/tcp-tx.c \
	lib/transport/tcp.c \
	lib/transport/transport-provider.h \
	lib/ud/mcast.c \
	lib/ud/mcast.h \
	lib/ud/ud-dest.c \
	lib/ud/ud-private.h \
	lib/ud/ud-recv.c \
	lib/ud/ud-send.c \
	lib/ud/ud.c \
	lib/ud/ud.h \
	lib/verbs/ah.c \
	lib/verbs/ah.h \
	lib/verbs/answer.c \
	lib/verbs/answer.h \
	lib/verbs/arrival.c \
	lib/verbs/arrival.h \
	lib/verbs/binding.h \
	lib/verbs/bus.h \
	lib/verbs/channel-table.c \
	lib/verbs/control.c \
	lib/verbs/control.h \
	lib/verbs/cork.c \
	lib/verbs/cork.h \
	lib/verbs/cq.c \
	lib/verbs/cq.h \
	lib/verbs/cursor.h \
	lib/verbs/deferral.h \
	lib/verbs/device-private.h \
	lib/verbs/device.c \
	lib/verbs/device.h \
	lib/verbs/door.h \
	lib/verbs/engine.h \
	lib/verbs/explain.c \
	lib/verbs/explain.h \
	lib/verbs/failure.c \
	lib/verbs/failure.h \
	lib/verbs/intake.c \
	lib/verbs/intake.h \
	lib/verbs/lane.c \
	lib/verbs/lane.h \
	lib/verbs/mr-fast.c \
	lib/verbs/mr-fast.h \
	lib/verbs/mr-private.h \
	lib/verbs/mr.c \
	lib/verbs/mr.h \
	lib/verbs/mw.c \
	lib/verbs/mw.h \
	lib/verbs/pacer.c \
	lib/verbs/pacer.h \
	lib/verbs/pull.c \
	lib/verbs/pull.h \
	lib/verbs/qp-post.c \
	lib/verbs/qp-private.h \
	lib/verbs/qp-state.c \
	lib/verbs/qp.c \
	lib/verbs/qp.h \
	lib/verbs/refusal.c \
	lib/verbs/refusal.h \
	lib/verbs/room.h \
	lib/verbs/session-leases.c \
	lib/verbs/sq.c \
	lib/verbs/sq.h \
	lib/verbs/server.h \
	lib/verbs/srq.c \
	lib/verbs/srq.h \
	lib/verbs/stream-set.c \
	lib/verbs/stream-set.h \
	lib/verbs/strict.c \
	lib/verbs/strict.h \
	lib/verbs/tap.c \
	lib/verbs/tap.h \
	lib/verbs/turn.c \
	lib/verbs/turn.h \
	lib/verbs/volley.h \
	lib/verbs/wr.h

# RoCEv2.  It is apart so that only its users depend on libdeflate.
noinst_LTLIBRARIES += libpvrdma-roce.la
libpvrdma_roce_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_roce_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_roce_la_LIBADD = -ldeflate
libpvrdma_roce_la_SOURCES = \
	lib/transport/roce/big-endian.h \
	lib/transport/roce/bth.c \
	lib/transport/roce/bth.h \
	lib/transport/roce/frame.c \
	lib/transport/roce/frame.h \
	lib/transport/roce/output.c \
	lib/transport/roce/output.h \
	lib/transport/roce/roce.c \
	lib/transport/roce/roce.h
