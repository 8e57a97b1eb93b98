# SPDX-License-Identifier: Apache-2.0
# Copyright (c) 2026 The ovs-pvrdma authors.

AC_PREREQ([2.69])
AC_INIT([ovs-pvrdma], [0.10.0])
AC_CONFIG_SRCDIR([lib/wire/port-msg.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_MACRO_DIRS([m4])
AC_CONFIG_TESTDIR([tests])
# Not config.h: Open vSwitch's internal headers want their own <config.h>.
AC_CONFIG_HEADERS([pvrdma-config.h])
AM_INIT_AUTOMAKE([foreign subdir-objects tar-pax -Wall -Wno-portability])
AM_SILENT_RULES([yes])
AM_MAINTAINER_MODE([enable])

AS_IF([test -z "$CC$host_alias"], [CC=$("$srcdir/build-aux/find-compiler")
  command -v "$CC" >/dev/null \
    || AC_MSG_ERROR([the code is C23: install GCC 16 or clang-22, or give CC=])])
AC_PROG_CC
AC_USE_SYSTEM_EXTENSIONS
AC_COMPILE_IFELSE([AC_LANG_SOURCE([[#if __GNUC__ < 16 && __clang_major__ < 22
#error
#endif
int i;]])], [],
  [AC_MSG_ERROR([$CC is too old: give GCC 16, clang 22 or a later one as CC=])])
AC_PROG_LN_S
AC_PROG_SED
AM_PROG_AR
LT_INIT([disable-static pic-only])
AC_PATH_PROG([PYTHON3], [python3], [no], [/usr/bin:$PATH])
AS_IF([test "$PYTHON3" = no], [AC_MSG_ERROR([python3 is needed])])

AC_ARG_WITH([ovs-source],
  [AS_HELP_STRING([--with-ovs-source=DIR],
     [Open vSwitch source tree (required; its private headers are used)])],
  [OVSDIR=$(cd "$withval" && pwd)],
  [AC_MSG_ERROR([--with-ovs-source=DIR is needed: ./quickstart build does all of it])])
AC_ARG_WITH([ovs-build],
  [AS_HELP_STRING([--with-ovs-build=DIR],
     [Open vSwitch build tree @<:@the source tree@:>@])],
  [OVSBUILDDIR=$(cd "$withval" && pwd)], [OVSBUILDDIR=$OVSDIR])
AS_IF([test -f "$OVSDIR/lib/netdev-provider.h"], [],
  [AC_MSG_ERROR([$OVSDIR: no Open vSwitch source tree])])
AS_IF([test -f "$OVSBUILDDIR/vswitchd/bridge.o"], [],
  [AC_MSG_ERROR([$OVSBUILDDIR: no built Open vSwitch tree (vswitchd/bridge.o is missing)])])

# The daemons replace some functions of Open vSwitch by the linker's --wrap.
# Link-time optimization binds the calls before that, and the daemons then
# print empty listings and miss timers.  clang's objects are LLVM bitcode.
AS_IF([LC_ALL=C grep -aqe '\.gnu\.lto_' -e '\.llvm\.lto' -e '^BC.\{2\}5' \
         "$OVSBUILDDIR/vswitchd/bridge.o"],
  [AC_MSG_ERROR([$OVSBUILDDIR: this Open vSwitch was built with -flto, which breaks the agent; build it with -fno-lto, as "./quickstart openvswitch DIR" does])])
AS_CASE([" $CC $CFLAGS $LDFLAGS"], [*" -flto"*],
  [AC_MSG_NOTICE([adding -fno-lto, since -flto defeats the linker's --wrap])
   CFLAGS="$CFLAGS -fno-lto"])

# Our code and Open vSwitch's expect an initializer to clear all that it does
# not name, also the rest of a union and padding: structures are hashed,
# compared and sent whole.  clang does that by itself, and GCC by this flag.
pv_zeroing=-fzero-init-padding-bits=all
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([], [return __clang__;])],
  [PV_ZEROING=], [PV_ZEROING=$pv_zeroing])
AC_SUBST([PV_ZEROING])
ovs_gcc=$(LC_ALL=C grep -aom1 'GCC: ([[^)]]*) [[0-9]]*' \
            "$OVSBUILDDIR/vswitchd/bridge.o" | sed -n '1s/.* //p')
AS_IF([test "${ovs_gcc:-0}" -ge 15 \
       && ! grep -qse "$pv_zeroing" "$OVSBUILDDIR/Makefile"],
  [AC_MSG_ERROR([$OVSBUILDDIR: GCC $ovs_gcc built this Open vSwitch without $pv_zeroing, which leaves parts of its unions unset; build it again with that flag, as "./quickstart openvswitch DIR" does])])
AC_SUBST([OVSDIR])
AC_SUBST([OVSBUILDDIR])

# The libraries are preloaded in containers that have only glibc 2.28.  Some
# distributions' flags would make them need libgcc_s or a newer loader.  These
# flags undo that, so they follow the user's.
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([], [return __EXCEPTIONS;])],
  [CFLAGS="$CFLAGS -fno-exceptions"])
AS_IF([echo '__thread int i; int f(void) { return i; }' \
       | $CC $CFLAGS -fPIC -fno-lto -S -o - -x c - | grep -qi @TLSDESC],
  [CFLAGS="$CFLAGS -mtls-dialect=gnu"])
pv_ldflags=$LDFLAGS
LDFLAGS="$LDFLAGS -Wl,--fatal-warnings,-z,nopack-relative-relocs"
AC_LINK_IFELSE([AC_LANG_PROGRAM()],
  [LDFLAGS="$pv_ldflags -Wl,-z,nopack-relative-relocs"], [LDFLAGS=$pv_ldflags])

AC_ARG_ENABLE([Werror],
  [AS_HELP_STRING([--enable-Werror], [treat compiler warnings as errors])],
  [], [enable_Werror=no])
AC_ARG_ENABLE([sanitizers],
  [AS_HELP_STRING([--enable-sanitizers=LIST],
     [build with -fsanitize=LIST, e.g. address,undefined])],
  [], [enable_sanitizers=no])

PV_WARNINGS="-Wall -Wextra -Wformat=2 -Wstrict-prototypes -Wmissing-prototypes"
PV_WARNINGS="$PV_WARNINGS -Wold-style-definition -Wpointer-arith -Wshadow"
PV_WARNINGS="$PV_WARNINGS -Wno-unused-parameter -Wno-sign-compare"
PV_WARNINGS="$PV_WARNINGS -Wno-missing-field-initializers"
AC_MSG_CHECKING([whether $CC checks lock annotations])
pv_cflags=$CFLAGS
CFLAGS="$CFLAGS -Werror -Wthread-safety"
AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [checks_locks=yes], [checks_locks=no])
CFLAGS=$pv_cflags
AC_MSG_RESULT([$checks_locks])
AS_IF([test "$checks_locks" = yes],
  [PV_WARNINGS="$PV_WARNINGS -Wthread-safety"])
AS_IF([test "$enable_Werror" = yes], [PV_WARNINGS="$PV_WARNINGS -Werror"])
AC_SUBST([PV_WARNINGS])
PV_SANITIZE=
AS_IF([test "$enable_sanitizers" != no],
  [PV_SANITIZE="-fsanitize=$enable_sanitizers -fno-sanitize-recover=undefined -fno-omit-frame-pointer"])
AC_SUBST([PV_SANITIZE])
# Fuzzers need a library that clang has in a package of its own.
have_fuzzer=no
AS_CASE([$enable_sanitizers], [*fuzzer-no-link*], [
  AC_MSG_CHECKING([for libFuzzer])
  pv_ldflags=$LDFLAGS
  LDFLAGS="$LDFLAGS $PV_SANITIZE -fsanitize=fuzzer"
  AC_LINK_IFELSE([AC_LANG_SOURCE([[#include <stddef.h>
int LLVMFuzzerTestOneInput(const char *p, size_t n) { return !p || !n; }]])],
    [have_fuzzer=yes])
  LDFLAGS=$pv_ldflags
  AC_MSG_RESULT([$have_fuzzer])])
AM_CONDITIONAL([HAVE_FUZZER], [test "$have_fuzzer" = yes])

AC_CHECK_HEADERS([infiniband/verbs.h], [],
  [AC_MSG_ERROR([infiniband/verbs.h is missing: install libibverbs-dev])])
AC_CHECK_HEADER([rdma/rdma_cma.h], [],
  [AC_MSG_ERROR([rdma/rdma_cma.h is missing: install librdmacm-dev])])
AC_CHECK_HEADER([seccomp.h], [],
  [AC_MSG_ERROR([seccomp.h is missing: install libseccomp-dev])])
AC_CHECK_HEADER([urcu/urcu-qsbr.h], [],
  [AC_MSG_ERROR([urcu/urcu-qsbr.h is missing: install liburcu-dev])])
AC_CHECK_HEADER([libdeflate.h], [],
  [AC_MSG_ERROR([libdeflate.h is missing: install libdeflate-dev])])
AS_IF([pkg-config --exists fuse3], [],
  [AC_MSG_ERROR([libfuse3 is missing: install libfuse3-dev and pkg-config])])
AS_IF([pkg-config --exists libxml-2.0], [],
  [AC_MSG_ERROR([libxml2 is missing: install libxml2-dev and pkg-config])])
# -isystem keeps warnings and linters out of its headers.
AC_SUBST([XML_CFLAGS],
  [$(pkg-config --cflags libxml-2.0 | sed 's/^-I/-isystem /')])
AC_SUBST([XML_LIBS], [$(pkg-config --libs libxml-2.0)])
AC_CHECK_HEADER([CUnit/CUnit.h], [have_cunit=yes], [have_cunit=no])
AM_CONDITIONAL([HAVE_CUNIT], [test "$have_cunit" = yes])
AC_SEARCH_LIBS([pthread_create], [pthread], [],
  [AC_MSG_ERROR([POSIX threads are needed])])

# The front end interposes functions under the C library's oldest symbol
# version, which depends on the architecture.
AC_MSG_CHECKING([the symbol version of munmap])
LIBC_BASE_VERSION=$($NM -D --with-symbol-versions \
  "$($CC $CFLAGS -print-file-name=libc.so.6)" | sed -n 's/.* munmap@@//p')
AC_MSG_RESULT([${LIBC_BASE_VERSION:-none}])
AS_IF([test -z "$LIBC_BASE_VERSION"],
  [AC_MSG_ERROR([libc.so.6 has no versioned munmap: glibc is needed])])
AC_SUBST([LIBC_BASE_VERSION])

# What libopenvswitch.a needs, as its own build found it.
OVS_LIBS_EXTRA=$(sed -n 's/^LIBS = //p' "$OVSBUILDDIR/Makefile" | head -n 1)
OVS_SSL_LIBS=$(sed -n 's/^SSL_LIBS = //p' "$OVSBUILDDIR/Makefile" | head -n 1)
AC_SUBST([OVS_LIBS_EXTRA])
AC_SUBST([OVS_SSL_LIBS])

AC_CONFIG_FILES([Makefile])
m4_include([vswitchd-plugin/configure.m4])
m4_include([tests/configure.m4])
AC_OUTPUT
