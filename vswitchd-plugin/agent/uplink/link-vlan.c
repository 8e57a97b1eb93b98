/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/link-vlan.h"

#include <errno.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <string.h>

#include "netlink-socket.h"
#include "netlink.h"
#include "openvswitch/ofpbuf.h"

#define MAX_VLAN 4095

/* Stores the VLAN ID that 'reply', an RTM_NEWLINK message, gives its device in
 * '*vlanp'; 0 for a device of another kind.  Returns 0 or EPROTO. */
int
link_vlan_parse(const struct ofpbuf *reply, uint16_t *vlanp)
{
    const size_t offset = NLMSG_HDRLEN + sizeof(struct ifinfomsg);

    *vlanp = 0;
    if (reply->size < offset) {
        return EPROTO;
    }

    const struct nlattr *info = nl_attr_find(reply, offset, IFLA_LINKINFO);
    const struct nlattr *kind = info ? nl_attr_find_nested(info,
                                                           IFLA_INFO_KIND)
                                     : NULL;
    if (!kind || nl_attr_get_size(kind) != sizeof "vlan"
        || memcmp(nl_attr_get(kind), "vlan", sizeof "vlan") != 0) {
        return 0;
    }

    const struct nlattr *data = nl_attr_find_nested(info, IFLA_INFO_DATA);
    const struct nlattr *id = data ? nl_attr_find_nested(data, IFLA_VLAN_ID)
                                   : NULL;
    if (!id || nl_attr_get_size(id) != sizeof *vlanp
        || nl_attr_get_u16(id) > MAX_VLAN) {
        return EPROTO;
    }
    *vlanp = nl_attr_get_u16(id);
    return 0;
}

/* Stores the VLAN ID of the device with 'ifindex' in '*vlanp'; 0 if it is no
 * VLAN device.  Returns 0, ENODEV if there is no such device, or another
 * positive errno. */
int
link_vlan_query(int ifindex, uint16_t *vlanp)
{
    const struct ifinfomsg link = { .ifi_index = ifindex };
    struct ofpbuf *reply = NULL;
    struct ofpbuf request;

    ofpbuf_init(&request, 0);
    nl_msg_put_nlmsghdr(&request, sizeof link, RTM_GETLINK, NLM_F_REQUEST);
    nl_msg_put(&request, &link, sizeof link);

    int error = nl_transact(NETLINK_ROUTE, &request, &reply);
    if (!error) {
        error = link_vlan_parse(reply, vlanp);
    }
    ofpbuf_uninit(&request);
    ofpbuf_delete(reply);
    return error;
}
