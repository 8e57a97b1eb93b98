/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Keeps the Interface of each of our devices true to the device.  'ld --wrap'
 * sends three writes of bridge.c here.
 *
 * "ovs-vsctl show" prints only the "error" column, so the reason why a port is
 * down goes there too.
 *
 * bridge.c writes a status only when the device has changed, and the IDL drops
 * a write that equals its replica.  The replica lacks the transactions that
 * are on their way.  So of "down" and "up" in quick succession, as after a
 * restart, the database may get only "down".  A row that differs from its
 * device is therefore written again. */

#include <config.h>

#include <stdlib.h>

#include "netdev-provider.h"
#include "packets.h"
#include "smap.h"
#include "switch/netdev-pvrdma.h"
#include "util.h"
#include "vswitch-idl.h"

void __real_ovsrec_interface_set_error(const struct ovsrec_interface *,
                                       const char *error);
void __wrap_ovsrec_interface_set_error(const struct ovsrec_interface *,
                                       const char *error);
void __real_ovsrec_interface_set_status(const struct ovsrec_interface *,
                                        const struct smap *);
void __wrap_ovsrec_interface_set_status(const struct ovsrec_interface *,
                                        const struct smap *);
void __real_ovsrec_interface_set_statistics(const struct ovsrec_interface *,
                                            const char **keys,
                                            const int64_t *values, size_t n);
void __wrap_ovsrec_interface_set_statistics(const struct ovsrec_interface *,
                                            const char **keys,
                                            const int64_t *values, size_t n);

/* Writes why 'row' is down, or that it has no error.  Returns false unless it
 * is a pvrdma port. */
static bool
write_port_error(const struct ovsrec_interface *row)
{
    char *error;

    if (!netdev_pvrdma_get_error(row->name, &error)) {
        return false;
    }
    __real_ovsrec_interface_set_error(row, error);
    free(error);
    return true;
}

/* bridge.c clears every error after each change of the configuration. */
void
__wrap_ovsrec_interface_set_error(const struct ovsrec_interface *row,
                                  const char *error)
{
    if (error || !write_port_error(row)) {
        __real_ovsrec_interface_set_error(row, error);
    }
}

void
__wrap_ovsrec_interface_set_status(const struct ovsrec_interface *row,
                                   const struct smap *status)
{
    __real_ovsrec_interface_set_status(row, status);
    if (status) {
        write_port_error(row);
    }
}

static bool
has_status(const struct ovsrec_interface *row, const struct netdev *netdev)
{
    struct smap status = SMAP_INITIALIZER(&status);

    netdev_get_status(netdev, &status);

    bool has = smap_equal(&row->status, &status);

    smap_destroy(&status);
    return has;
}

static bool
has_link(const struct ovsrec_interface *row, const struct netdev *netdev)
{
    const char *state = netdev_get_carrier(netdev) ? "up" : "down";
    struct eth_addr mac, written;

    return nullable_string_is_equal(row->link_state, state)
           && row->mac_in_use
           && eth_addr_from_string(row->mac_in_use, &written)
           && !netdev_get_etheraddr(netdev, &mac)
           && eth_addr_equals(mac, written);
}

static bool
has_error(const struct ovsrec_interface *row)
{
    char *error;
    bool has = !netdev_pvrdma_get_error(row->name, &error)
               || nullable_string_is_equal(row->error, error);

    free(error);
    return has;
}

/* bridge.c calls this for every Interface, by default each 5 seconds. */
void
__wrap_ovsrec_interface_set_statistics(const struct ovsrec_interface *row,
                                       const char **keys,
                                       const int64_t *values, size_t n)
{
    struct netdev *netdev = netdev_from_name(row->name);

    __real_ovsrec_interface_set_statistics(row, keys, values, n);
    if (netdev && netdev_is_pvrdma(netdev)
        && !(has_status(row, netdev) && has_link(row, netdev)
             && has_error(row))) {
        netdev_change_seq_changed(netdev);
    }
    netdev_close(netdev);
}
