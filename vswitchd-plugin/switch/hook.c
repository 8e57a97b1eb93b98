/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Where our code enters ovs-vswitchd.
 *
 * Open vSwitch's own objects are linked unmodified; 'ld --wrap' sends some
 * of their calls here:
 *
 *   - main() calls bridge_init() once, after daemonizing and after the
 *     control socket is up: the moment to register classes and commands.
 *     (Not in a constructor: '--enable-dummy=override' would replace them.)
 *
 *   - ofproto-dpif asks netdev_vport_is_patch() before it touches the
 *     datapath.  Answering true for our types makes them ports without a
 *     datapath, as patch ports are, on any bridge.  No patch peer is ever
 *     found for them: that question is asked and answered within
 *     netdev-vport.c, which is not wrapped.
 *
 *   - The user-space datapath reads each device by a packet socket, whose
 *     default buffer holds less than one large RDMA message.  The sandbox
 *     cannot change that default, and sets PVRDMA_PACKET_BUFFER instead.
 *
 *   - Open vSwitch 3.1.0 counts no processor in the first 10 s after a boot.
 *     With one or two processors, a kernel datapath that is opened then never
 *     gets a handler for upcalls, and so forwards nothing.
 *
 * interface-row.c has the wrapped writes to an Interface, and common/sinks.h
 * the wrapped output functions. */

#include <config.h>

#include <stdbool.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/sinks.h"
#include "switch/forward.h"
#include "switch/netdev-pvrdma.h"
#include "util.h"

struct netdev;

void __real_bridge_init(const char *remote);
void __wrap_bridge_init(const char *remote);
int __real_count_cpu_cores(void);
int __wrap_count_cpu_cores(void);
bool __real_netdev_vport_is_patch(const struct netdev *);
bool __wrap_netdev_vport_is_patch(const struct netdev *);
int __real_socket(int domain, int type, int protocol);
int __wrap_socket(int domain, int type, int protocol);

int
__wrap_socket(int domain, int type, int protocol)
{
    const char *bytes = getenv("PVRDMA_PACKET_BUFFER");
    int fd = __real_socket(domain, type, protocol);
    int size;

    if (fd >= 0 && domain == AF_PACKET && bytes && str_to_int(bytes, 10, &size)
        && setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &size, sizeof size)) {
        setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    }
    return fd;
}

void
__wrap_bridge_init(const char *remote)
{
    sinks_keep_newlines();
    __real_bridge_init(remote);
    netdev_pvrdma_register();
    forward_init();
}

int
__wrap_count_cpu_cores(void)
{
    int n = __real_count_cpu_cores();

    return n ? n : (int) MAX(sysconf(_SC_NPROCESSORS_ONLN), 1);
}

bool
__wrap_netdev_vport_is_patch(const struct netdev *netdev)
{
    return netdev_is_pvrdma(netdev) || __real_netdev_vport_is_patch(netdev);
}
