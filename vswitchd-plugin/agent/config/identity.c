/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/identity.h"

#include <stdlib.h>
#include <string.h>

#include "openvswitch/dynamic-string.h"
#include "packets.h"
#include "sha1.h"
#include "util.h"

BUILD_ASSERT_DECL(PORT_OPTIONS_MAX_IPS + 1 <= PORT_MSG_MAX_GIDS);

static struct eth_addr
derive_mac(const char *bridge, const char *port)
{
    struct ds name = DS_EMPTY_INITIALIZER;
    uint8_t digest[SHA1_DIGEST_SIZE];
    struct eth_addr mac = { .ea[0] = 0x02 };

    ds_put_cstr(&name, bridge);
    ds_put_char(&name, '\0');
    ds_put_cstr(&name, port);
    sha1_bytes(ds_cstr(&name), name.length, digest);
    memcpy(&mac.ea[1], digest, 5);
    ds_destroy(&name);
    return mac;
}

/* Fills '*id' for 'port' on switch 'bridge'.  'companion_mac' is NULL if
 * there is no companion. */
void
identity_init(struct identity *id, const char *bridge, const char *port,
              const struct port_options *options,
              const struct eth_addr *companion_mac)
{
    memset(id, 0, sizeof *id);
    id->mac = (options->has_mac ? options->mac
               : companion_mac ? *companion_mac
               : derive_mac(bridge, port));

    const uint8_t *mac = id->mac.ea;
    const uint8_t guid[8] = { mac[0] ^ 2, mac[1], mac[2], 0xff,
                              0xfe, mac[3], mac[4], mac[5] };
    memcpy(id->guid, guid, sizeof id->guid);

    id->gids[0][0] = 0xfe;
    id->gids[0][1] = 0x80;
    memcpy(&id->gids[0][8], guid, sizeof guid);
    for (size_t i = 0; i < options->n_ips; i++) {
        memcpy(id->gids[i + 1], &options->ips[i], 16);
    }
    id->n_gids = options->n_ips + 1;
    id->gid_type = options->rocev1 ? PORT_GID_ROCE_V1 : PORT_GID_ROCE_V2;
}

static int
compare_gids(const void *a, const void *b)
{
    return memcmp(a, b, 16);
}

/* Puts the GIDs of 'msg' into the order in which endpoints count them.  (Of
 * ports on other hosts nobody here knows another one.) */
void
identity_sort_gids(struct port_msg_peer_gids *msg)
{
    qsort(msg->gids, msg->n_gids, sizeof msg->gids[0], compare_gids);
}
