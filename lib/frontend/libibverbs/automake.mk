# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

# The libibverbs front end, without the core.
FE_CPPFLAGS = $(PV_CPPFLAGS) -I$(srcdir)/lib/frontend/libibverbs
noinst_LTLIBRARIES += libpvrdma-frontend.la
libpvrdma_frontend_la_CPPFLAGS = $(FE_CPPFLAGS)
libpvrdma_frontend_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
libpvrdma_frontend_la_SOURCES = \
	lib/frontend/libc/fe-poll.c \
	lib/frontend/libc/fe-sysfs.c \
	lib/frontend/libibverbs/evqueue.c \
	lib/frontend/libibverbs/evqueue.h \
	lib/frontend/libibverbs/fe-ah.c \
	lib/frontend/libibverbs/fe-async.c \
	lib/frontend/libibverbs/fe-buf.c \
	lib/frontend/libibverbs/fe-channel.c \
	lib/frontend/libibverbs/fe-context.c \
	lib/frontend/libibverbs/fe-cq-ex.c \
	lib/frontend/libibverbs/fe-cq.c \
	lib/frontend/libibverbs/fe-device.c \
	lib/frontend/libibverbs/fe-dlopen.c \
	lib/frontend/libibverbs/fe-domain.c \
	lib/frontend/libibverbs/fe-errno.c \
	lib/frontend/libibverbs/fe-errno.h \
	lib/frontend/libibverbs/fe-explain.c \
	lib/frontend/libibverbs/fe-fork.c \
	lib/frontend/libibverbs/fe-mr.c \
	lib/frontend/libibverbs/fe-mw.c \
	lib/frontend/libibverbs/fe-post.c \
	lib/frontend/libibverbs/fe-qp-attr.c \
	lib/frontend/libibverbs/fe-qp-ex.c \
	lib/frontend/libibverbs/fe-qp.c \
	lib/frontend/libibverbs/fe-query.c \
	lib/frontend/libibverbs/fe-served.c \
	lib/frontend/libibverbs/fe-session.c \
	lib/frontend/libibverbs/fe-signals.h \
	lib/frontend/libibverbs/fe-srq.c \
	lib/frontend/libibverbs/fe-tested.c \
	lib/frontend/libibverbs/fe-tested.h \
	lib/frontend/libibverbs/fe-unsupported.c \
	lib/frontend/libibverbs/fe-wait.c \
	lib/frontend/libibverbs/frontend.h \
	lib/frontend/libibverbs/gid-table.c \
	lib/frontend/libibverbs/gid-table.h \
	lib/frontend/libibverbs/loop.c \
	lib/frontend/libibverbs/loop.h \
	lib/frontend/libibverbs/next.c \
	lib/frontend/libibverbs/next.h \
	lib/frontend/libibverbs/port-list.c \
	lib/frontend/libibverbs/port-list.h \
	lib/frontend/libibverbs/real.c \
	lib/frontend/libibverbs/real.h \
	lib/frontend/libibverbs/sysfs-attr.c \
	lib/frontend/libibverbs/sysfs-attr.h \
	lib/frontend/libibverbs/sysfs-path.c \
	lib/frontend/libibverbs/sysfs-path.h \
	lib/frontend/libibverbs/sysfs-tree.c \
	lib/frontend/libibverbs/sysfs-tree.h \
	lib/frontend/libibverbs/wall-stamp.h \
	lib/frontend/rdmacm/ucma-addr.c \
	lib/frontend/rdmacm/ucma-attr.c \
	lib/frontend/rdmacm/ucma-cmd.c \
	lib/frontend/rdmacm/ucma-conn.c \
	lib/frontend/rdmacm/ucma-event.c \
	lib/frontend/rdmacm/ucma-fd.c \
	lib/frontend/rdmacm/ucma-host.c \
	lib/frontend/rdmacm/ucma-id.c \
	lib/frontend/rdmacm/ucma-listen.c \
	lib/frontend/rdmacm/ucma-numbers.c \
	lib/frontend/rdmacm/ucma-option.c \
	lib/frontend/rdmacm/ucma-open.h \
	lib/frontend/rdmacm/ucma-peer.c \
	lib/frontend/rdmacm/ucma-port.c \
	lib/frontend/rdmacm/ucma-side.c \
	lib/frontend/rdmacm/ucma-sockaddr.c \
	lib/frontend/rdmacm/ucma.h \
	lib/frontend/testing/board.c \
	lib/frontend/testing/board.h \
	lib/frontend/testing/checks.c \
	lib/frontend/testing/checks.h \
	lib/frontend/testing/inject.c \
	lib/frontend/testing/inject.h \
	lib/frontend/testing/late.c \
	lib/frontend/testing/late.h \
	lib/frontend/testing/opened.c \
	lib/frontend/testing/opened.h

# The module, for LD_PRELOAD.  nodelete: a thread of ours runs.
FE_MAP = lib/frontend/libibverbs/libibverbs.map
pkglib_LTLIBRARIES += libpvrdma-ibverbs.la
libpvrdma_ibverbs_la_CPPFLAGS = $(FE_CPPFLAGS) \
	-DLIBC_BASE_VERSION=\"$(LIBC_BASE_VERSION)\"
libpvrdma_ibverbs_la_SOURCES = \
	lib/frontend/libc/fe-dlsym.c \
	lib/frontend/libc/fe-malloc.c \
	lib/frontend/libc/fe-mapping.c \
	lib/frontend/libc/interpose.h \
	lib/frontend/libibverbs/moved-symbols.c \
	lib/frontend/libibverbs/old-glibc.c \
	lib/frontend/libibverbs/sanitizers.c
libpvrdma_ibverbs_la_LIBADD = libpvrdma-frontend.la libpvrdma.la
libpvrdma_ibverbs_la_LDFLAGS = $(AM_LDFLAGS) \
	-module -avoid-version -shared -Wl,-z,nodelete \
	-Wl,--version-script=frontend.map \
	-Wl,--wrap=pthread_mutex_lock,--wrap=pthread_mutex_unlock
EXTRA_libpvrdma_ibverbs_la_DEPENDENCIES = frontend.map
# References without a version bind to the first node too.
CLEANFILES += frontend.map
frontend.map: $(FE_MAP) Makefile
	$(AM_V_GEN){ grep -q '^$(LIBC_BASE_VERSION) ' $(srcdir)/$(FE_MAP) \
		|| echo '$(LIBC_BASE_VERSION) { };'; \
		cat $(srcdir)/$(FE_MAP); } >$@
EXTRA_DIST += $(FE_MAP) lib/frontend/libibverbs/check-exports.sh

# What programs are given that load libibverbs themselves: see fe-dlopen.c.
pkglib_LTLIBRARIES += libpvrdma-dlopen.la
libpvrdma_dlopen_la_SOURCES = lib/frontend/libibverbs/both.c
libpvrdma_dlopen_la_LDFLAGS = $(AM_LDFLAGS) \
	-module -avoid-version -shared -Wl,-z,nodelete \
	-Wl,--no-as-needed,.libs/libpvrdma-ibverbs.so,-libverbs
EXTRA_libpvrdma_dlopen_la_DEPENDENCIES = libpvrdma-ibverbs.la

pkglib_LTLIBRARIES += libpvrdma-old-glibc.la
libpvrdma_old_glibc_la_SOURCES = lib/frontend/libibverbs/old-libraries.c
libpvrdma_old_glibc_la_LDFLAGS = $(AM_LDFLAGS) -module -avoid-version -shared \
	-Wl,--auxiliary=libdl.so.2,--auxiliary=libpthread.so.0

# A container's /etc/ld.so.preload.  It lies beside the libraries.
preloaddir = $(pkglibdir)
preload_DATA = .libs/ld.so.preload
.libs/ld.so.preload: libpvrdma-old-glibc.la
	$(AM_V_GEN)printf '/run/pvrdma/lib/libpvrdma-%s.so\n' ibverbs old-glibc >$@

# What it exports, and what it needs of glibc.
ALL_LOCAL += frontend-exports.stamp
CLEANFILES += frontend-exports.stamp
frontend-exports.stamp: libpvrdma-ibverbs.la libpvrdma-dlopen.la \
		libpvrdma-old-glibc.la \
		lib/frontend/libibverbs/check-exports.sh \
		lib/frontend/libibverbs/real.h
	$(AM_V_GEN)$(check_exports) && touch $@
REAL_LIBIBVERBS = `$(CC) -print-file-name=libibverbs.so`
check_exports = sh $(srcdir)/lib/frontend/libibverbs/check-exports.sh \
	.libs/libpvrdma-ibverbs.so $(srcdir)/lib/frontend/libibverbs/real.h \
	"$(REAL_LIBIBVERBS)" $(LIBC_BASE_VERSION)
check-exports:
	$(check_exports)
.PHONY: check-exports

if HAVE_CUNIT
check_PROGRAMS += tests/unit/test-frontend
TESTS += tests/unit/test-frontend
tests_unit_test_frontend_CPPFLAGS = $(FE_CPPFLAGS) -I$(srcdir)/tests
tests_unit_test_frontend_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=cm_open,--wrap=cm_listen,--wrap=cm_look_up \
	-Wl,--wrap=cm_unlisten,--wrap=cm_send,--wrap=cm_send_within
tests_unit_test_frontend_LDADD = $(HCA_ENDS_LDADD) -lcunit
tests_unit_test_frontend_SOURCES = \
	tests/unit/frontend/test-frontend-cm-core.c \
	tests/unit/frontend/test-frontend-cm-kernel.c \
	tests/unit/frontend/test-frontend-cm-listen.c \
	tests/unit/frontend/test-frontend-cm.c \
	tests/unit/frontend/test-frontend-cm.h \
	tests/unit/frontend/test-frontend-core.h \
	tests/unit/frontend/test-frontend-events.c \
	tests/unit/frontend/test-frontend-extended.c \
	tests/unit/frontend/test-frontend-main.c \
	tests/unit/frontend/test-frontend-mw.c \
	tests/unit/frontend/test-frontend-objects.c \
	tests/unit/frontend/test-frontend-post.c \
	tests/unit/frontend/test-frontend-ud.c

check_PROGRAMS += tests/unit/test-old-glibc
TESTS += tests/unit/test-old-glibc
tests_unit_test_old_glibc_LDADD = -lcunit
tests_unit_test_old_glibc_SOURCES = tests/unit/frontend/test-old-glibc.c

# Before a libibverbs that only takes notes.
EXTRA_LTLIBRARIES = tests/unit/libibverbs.la
tests_unit_libibverbs_la_CPPFLAGS = $(FE_CPPFLAGS)
tests_unit_libibverbs_la_CFLAGS = $(AM_CFLAGS) -fvisibility=hidden
if HAVE_FUZZER
# Its functions have no true prototypes, and clang would check the calls.
tests_unit_libibverbs_la_CFLAGS += -fno-sanitize=function
endif
tests_unit_libibverbs_la_SOURCES = tests/unit/frontend/test-frontend-fake.c
tests_unit_libibverbs_la_LDFLAGS = $(AM_LDFLAGS) \
	-version-info 1:0:0 -shared -rpath /nowhere \
	-Wl,--version-script=$(srcdir)/$(FE_MAP)
check_PROGRAMS += tests/unit/test-frontend-real
TESTS += tests/unit/test-frontend-real
tests_unit_test_frontend_real_CPPFLAGS = $(FE_CPPFLAGS) -I$(srcdir)/tests \
	-DFAKE_LIBIBVERBS=\"$(abs_builddir)/tests/unit/.libs/libibverbs.so.1\"
tests_unit_test_frontend_real_LDADD = \
	libpvrdma-frontend.la libpvrdma.la -lcunit
EXTRA_tests_unit_test_frontend_real_DEPENDENCIES = tests/unit/libibverbs.la
tests_unit_test_frontend_real_SOURCES = \
	tests/unit/frontend/test-frontend-real.c
endif
