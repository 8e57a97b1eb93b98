/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_HOST_KEYS_H
#define COMMON_HOST_KEYS_H 1

/* The settings that name a host's TLS keys.
 * =========================================
 *
 * They are in Open_vSwitch:external_ids, and count only if all three are set.
 * Otherwise the host uses the keys in table SSL.  That table is no place for
 * our own keys, because ovn-controller and the switch prefer it to the keys on
 * their command lines. */

#define HOST_KEYS_PRIVATE_KEY "pvrdma-private-key"
#define HOST_KEYS_CERTIFICATE "pvrdma-certificate"
#define HOST_KEYS_CA_CERT "pvrdma-ca-cert"

/* Of each file.  A distribution's bundle of all authorities has 200 KiB. */
#define HOST_KEYS_MAX_MIB 1

/* For messages. */
#define HOST_KEYS_SETTINGS \
    "external_ids:" HOST_KEYS_PRIVATE_KEY ", " HOST_KEYS_CERTIFICATE " and " \
    HOST_KEYS_CA_CERT

#endif /* common/host-keys.h */
