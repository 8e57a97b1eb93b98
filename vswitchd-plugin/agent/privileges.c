/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/privileges.h"

#include <cap-ng.h>
#include <errno.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "agent/peer/relay.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_privileges);

#define CAP_BIT(CAP) (UINT64_C(1) << (CAP))
#define N_CAP_BITS 64

/* Returns the capabilities that the agent itself uses. */
static uint64_t
own_capabilities(void)
{
    /* options:socket-owner, and the control socket of a --user switch. */
    uint64_t caps = CAP_BIT(CAP_CHOWN);

    /* Directories, keys and database sockets of the switch's user. */
    caps |= CAP_BIT(CAP_DAC_OVERRIDE);

    /* The VM user's ACL entry on a socket that has another owner. */
    caps |= CAP_BIT(CAP_FOWNER);

    /* Tunnel and control ports below 1024. */
    caps |= CAP_BIT(CAP_NET_BIND_SERVICE);

    /* The packet sockets of options:companion. */
    caps |= CAP_BIT(CAP_NET_RAW);

    /* SO_SNDBUFFORCE. */
    return caps | (relay_exceeds_wmem_max() ? CAP_BIT(CAP_NET_ADMIN) : 0);
}

/* Returns the capabilities with which a relay confines itself.  They are not
 * effective in the agent; execve() makes them so for root only. */
static uint64_t
relay_capabilities(void)
{
    return (geteuid() ? 0
            : CAP_BIT(CAP_SETGID) | CAP_BIT(CAP_SETUID)
              | CAP_BIT(CAP_SETPCAP) | CAP_BIT(CAP_SYS_CHROOT));
}

/* Removes all but 'keep' from 'set' in libcap-ng's copy of the sets. */
static void
keep_only(capng_type_t set, uint64_t keep)
{
    for (unsigned int cap = 0; cap < N_CAP_BITS; cap++) {
        if (!(keep & CAP_BIT(cap))) {
            /* It fails for a number that the kernel does not have. */
            capng_update(CAPNG_DROP, set, cap);
        }
    }
}

/* Gives up all capabilities that the agent does not need, or exits. */
void
privileges_drop(void)
{
    uint64_t own = own_capabilities();
    uint64_t all = own | relay_capabilities();

    /* With --user, libcap-ng has the ID of the process before the fork. */
    capng_setpid(getpid());
    if (capng_get_caps_process()) {
        VLOG_FATAL("capabilities: cannot read them (%s); allow capget() and "
                   "mount /proc", ovs_strerror(errno));
    }
    bool may_bound = capng_have_capability(CAPNG_EFFECTIVE, CAP_SETPCAP);

    keep_only(CAPNG_EFFECTIVE, own);
    keep_only(CAPNG_PERMITTED, all);
    keep_only(CAPNG_BOUNDING_SET, all);
    keep_only(CAPNG_INHERITABLE, 0);    /* This clears the ambient set. */
    if (capng_apply(may_bound ? CAPNG_SELECT_BOTH : CAPNG_SELECT_CAPS)
        || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) {
        VLOG_FATAL("capabilities: cannot drop them (%s); allow capset() and "
                   "prctl()", ovs_strerror(errno));
    }
}
