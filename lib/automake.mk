# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# What the agent shares with endpoints: layouts and small tools.
noinst_LTLIBRARIES += libpvrdma-base.la
libpvrdma_base_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_base_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_base_la_SOURCES = \
	lib/base/clock.h \
	lib/base/complain.c \
	lib/base/complain.h \
	lib/base/copy.h \
	lib/base/cpu.h \
	lib/base/id-table.c \
	lib/base/id-table.h \
	lib/base/list.h \
	lib/base/spinlock.h \
	lib/base/syscalls.h \
	lib/base/tcp-silence.c \
	lib/base/tcp-silence.h \
	lib/wire/chan-msg.h \
	lib/wire/chan-shm.h \
	lib/wire/chan-stream.h \
	lib/wire/counters.h \
	lib/wire/marks.h \
	lib/wire/pins.h \
	lib/wire/cm-msg.h \
	lib/wire/port-msg-cm.h \
	lib/wire/port-msg-hca.c \
	lib/wire/port-msg-hca.h \
	lib/wire/port-msg-vm.h \
	lib/wire/port-msg.c \
	lib/wire/port-msg.h \
	lib/wire/solicit.c \
	lib/wire/solicit.h \
	lib/wire/tunnel-hello.h

# The endpoint: all that a process needs to attach to a port.
noinst_LTLIBRARIES += libpvrdma.la
libpvrdma_la_CPPFLAGS = $(PV_CPPFLAGS)
libpvrdma_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_la_LIBADD = libpvrdma-base.la
libpvrdma_la_SOURCES = \
	lib/attach/attach.c \
	lib/attach/attach.h \
	lib/transport/hca.h \
	lib/transport/hca/datagrams.c \
	lib/transport/hca/device.c \
	lib/transport/hca/queues.c \
	lib/transport/hca/real.c \
	lib/transport/hca/real.h \
	lib/transport/memcpy.c \
	lib/transport/ring.h \
	lib/transport/tcp-private.h \
	lib/transport/tcp-rx.c \
	lib/transport/tcp-splice.c \
	lib/transport/tcp-splice.h \
	lib/transport/tcp-tx.c \
	lib/transport/tcp.c \
	lib/transport/transport-provider.h \
	lib/rc/marks.c \
	lib/rc/marks.h \
	lib/verbs/ah.c \
	lib/verbs/ah.h \
	lib/verbs/answer.c \
	lib/verbs/answer.h \
	lib/verbs/await.c \
	lib/verbs/await.h \
	lib/verbs/background-lanes.c \
	lib/verbs/background.c \
	lib/verbs/bus.h \
	lib/verbs/channel-lanes.c \
	lib/verbs/channel-stream.c \
	lib/verbs/channel.c \
	lib/verbs/cm.c \
	lib/verbs/cm.h \
	lib/verbs/control.c \
	lib/verbs/control.h \
	lib/verbs/cq-poll.c \
	lib/verbs/cq.c \
	lib/verbs/cq.h \
	lib/verbs/cursor.h \
	lib/verbs/device-private.h \
	lib/verbs/device.c \
	lib/verbs/device.h \
	lib/verbs/grh.c \
	lib/verbs/grh.h \
	lib/verbs/lane-stream.c \
	lib/verbs/lane-unknown.c \
	lib/verbs/express-post.h \
	lib/verbs/express.h \
	lib/verbs/export.c \
	lib/verbs/export.h \
	lib/verbs/lane.c \
	lib/verbs/lane.h \
	lib/verbs/mcast.c \
	lib/verbs/mcast.h \
	lib/verbs/mr-fast.c \
	lib/verbs/mr-fast.h \
	lib/verbs/mr-private.h \
	lib/verbs/mr.c \
	lib/verbs/mr.h \
	lib/verbs/mw.c \
	lib/verbs/mw.h \
	lib/verbs/offload.h \
	lib/verbs/pull.c \
	lib/verbs/pull.h \
	lib/verbs/qp-goal.c \
	lib/verbs/qp-goal.h \
	lib/verbs/qp-move.c \
	lib/verbs/qp-move.h \
	lib/verbs/qp-post.c \
	lib/verbs/qp-private.h \
	lib/verbs/qp-state.c \
	lib/verbs/qp.c \
	lib/verbs/qp.h \
	lib/verbs/reply.c \
	lib/verbs/reply.h \
	lib/verbs/requester-drain.c \
	lib/verbs/requester-local.c \
	lib/verbs/requester-rd.c \
	lib/verbs/requester-send.c \
	lib/verbs/requester-wait.c \
	lib/verbs/requester.c \
	lib/verbs/requester.h \
	lib/verbs/responder-place.c \
	lib/verbs/responder-place.h \
	lib/verbs/responder.c \
	lib/verbs/responder.h \
	lib/verbs/responder-answer.h \
	lib/verbs/shortcut.c \
	lib/verbs/shortcut.h \
	lib/verbs/session.c \
	lib/verbs/session-leases.c \
	lib/verbs/shadow-atomic.c \
	lib/verbs/shadow-event.c \
	lib/verbs/shadow-key.c \
	lib/verbs/shadow-invalidate.c \
	lib/verbs/shadow-join.c \
	lib/verbs/shadow-leave.c \
	lib/verbs/shadow-mr.c \
	lib/verbs/shadow-native.c \
	lib/verbs/shadow-piece.c \
	lib/verbs/shadow-pins.c \
	lib/verbs/shadow-poll.c \
	lib/verbs/shadow-private.h \
	lib/verbs/shadow-qp.c \
	lib/verbs/shadow-recv.c \
	lib/verbs/shadow-express.c \
	lib/verbs/shadow-seal.c \
	lib/verbs/shadow-send.c \
	lib/verbs/shadow-settle.c \
	lib/verbs/shadow-slot.c \
	lib/verbs/shadow-srq.c \
	lib/verbs/shadow-ud.c \
	lib/verbs/shadow-ud.h \
	lib/verbs/shadow-unfit.c \
	lib/verbs/shadow.c \
	lib/verbs/shadow.h \
	lib/verbs/spread.c \
	lib/verbs/spread.h \
	lib/verbs/srq.c \
	lib/verbs/srq.h \
	lib/verbs/turn.c \
	lib/verbs/turn.h \
	lib/verbs/ud-dest.c \
	lib/verbs/ud-native.c \
	lib/verbs/ud-private.h \
	lib/verbs/ud-recv.c \
	lib/verbs/ud-send.c \
	lib/verbs/ud.c \
	lib/verbs/ud.h \
	lib/verbs/volley.c \
	lib/verbs/volley.h \
	lib/verbs/wr.h
