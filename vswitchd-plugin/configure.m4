dnl SPDX-License-Identifier: Apache-2.0
dnl Copyright (c) 2026 The ovs-pvrdma authors.
dnl The interfaces that differ between versions of Open vSwitch.  Each check
dnl has a line in common/ovs-features.h.in and a use in common/ovs-compat.h.

dnl PV_CHECK_OVS(MACRO, DESCRIPTION, HEADER, STATEMENT)
dnl Defines MACRO if STATEMENT compiles with Open vSwitch's HEADER.
m4_define([PV_CHECK_OVS], [
  AC_MSG_CHECKING([whether Open vSwitch has $2])
  AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <config.h>
#include "util.h"
#include "$3"]], [[$4]])],
    [AC_DEFINE([$1], [1], [Open vSwitch has $2.])
     AC_MSG_RESULT([yes])],
    [AC_MSG_RESULT([no])])])

pv_cppflags=$CPPFLAGS
for pv_dir in "$OVSBUILDDIR" "$OVSDIR"; do
  dnl As system headers, which may redefine PACKAGE_NAME and the like.
  CPPFLAGS="$CPPFLAGS -isystem $pv_dir -isystem $pv_dir/include"
  CPPFLAGS="$CPPFLAGS -isystem $pv_dir/lib"
done
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[#include <config.h>
#include "util.h"]], [[(void) xmalloc;]])], [],
  [AC_MSG_ERROR([$OVSDIR: its headers do not compile with $CC; see config.log])])
PV_CHECK_OVS([HAVE_OVS_DAEMONIZE_START_2],
  [daemonize_start with two arguments], [daemon.h],
  [daemonize_start(false, false);])
PV_CHECK_OVS([HAVE_OVS_UNIXCTL_JSON], [JSON replies to commands], [unixctl.h],
  [(void) unixctl_command_reply_json;])
PV_CHECK_OVS([HAVE_OVS_JSON_ARRAY_AT], [json_array_at], [openvswitch/json.h],
  [(void) json_array_at;])
PV_CHECK_OVS([HAVE_OVS_IGNORE], [ovs_ignore], [openvswitch/util.h],
  [(void) ovs_ignore;])
CPPFLAGS=$pv_cppflags

dnl Apart from pvrdma-config.h, which conflicts with Open vSwitch's config.h.
AC_CONFIG_HEADERS([ovs-features.h:vswitchd-plugin/common/ovs-features.h.in])
