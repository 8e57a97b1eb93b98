/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/hca-state.h"
#include "agent/uplink/link-vlan.h"
#include "test-agent.h"

#include <errno.h>
#include <ftw.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "netlink.h"
#include "openvswitch/ofpbuf.h"
#include "util.h"

/* A directory that looks like sysfs. */
static char root[64];

static void
put(const char *path, const char *text)
{
    char *full = xasprintf("%s/%s", root, path);
    for (char *s = full + strlen(root) + 1; (s = strchr(s, '/')); s++) {
        *s = '\0';
        mkdir(full, 0755);
        *s = '/';
    }
    FILE *stream = fopen(full, "w");
    CU_ASSERT_PTR_NOT_NULL_FATAL(stream);
    fprintf(stream, "%s\n", text);
    fclose(stream);
    free(full);
}

static int
remove_one(const char *path, const struct stat *s OVS_UNUSED,
           int type OVS_UNUSED, struct FTW *ftw OVS_UNUSED)
{
    return remove(path);
}

#define PORT "class/infiniband/rxe0/ports/1/"

static void
put_gid(int index, const char *gid, const char *type)
{
    char path[128];

    snprintf(path, sizeof path, PORT "gids/%d", index);
    put(path, gid);
    if (type) {
        snprintf(path, sizeof path, PORT "gid_attrs/types/%d", index);
        put(path, type);
        snprintf(path, sizeof path, PORT "gid_attrs/ndevs/%d", index);
        put(path, "eth0");
    }
}

#define LINK_LOCAL "fe80:0000:0000:0000:5054:00ff:fe70:7601"
#define IPV4 "0000:0000:0000:0000:0000:ffff:0a02:0001"
#define IPV6 "fd00:0000:0000:0000:0000:0000:0000:0007"
#define NO_GID "0000:0000:0000:0000:0000:0000:0000:0000"

/* A software device with an ordinary set of GIDs. */
static void
make_device(void)
{
    strcpy(root, "/tmp/pvrdma-sysfs.XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(root));
    put("class/net/eth0/mtu", "4200");
    put("class/infiniband/rxe0/fw_ver", "1.2.3");
    put("class/infiniband/rxe0/node_guid", "5054:00ff:fe70:7601");
    put("class/infiniband/rxe0/parent", "eth0");
    put("class/infiniband_verbs/abi_version", "6");
    put("class/infiniband_verbs/uverbs0/ibdev", "mlx9_0");
    put("class/infiniband_verbs/uverbs1/ibdev", "rxe0");
    put(PORT "state", "4: ACTIVE");
    put(PORT "rate", "2.5 Gb/sec (1X SDR)");
    put(PORT "link_layer", "Ethernet");
    put(PORT "lid", "0x0");
    put_gid(0, LINK_LOCAL, "RoCE v2");
    put_gid(1, IPV4, "IB/RoCE v1");
    put_gid(2, IPV6, "RoCE v2");
    put_gid(3, NO_GID, NULL);
    put_gid(4, IPV4, "RoCE v2");
}

static void
remove_device(void)
{
    nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

/* Reads port 'port' of 'device'; what is said of it goes into 'says'. */
static bool
look(const char *device, int port, int gid_index, struct hca_state *state,
     char says[256])
{
    struct uplink_options o = { .port = port, .gid_index = gid_index };

    ovs_strlcpy(o.device, device, sizeof o.device);
    char *problem = hca_state_read(root, &o, NULL, 0, state);
    snprintf(says, 256, "%s", problem ? problem : "");
    free(problem);
    return !says[0];
}

static void
test_hca_state_of_a_good_one(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_TRUE(s.present && s.has_gid);
    CU_ASSERT_STRING_EQUAL(s.firmware, "1.2.3");
    CU_ASSERT_STRING_EQUAL(s.guid, "5054:00ff:fe70:7601");
    CU_ASSERT_STRING_EQUAL(s.rate, "2.5 Gb/sec (1X SDR)");
    CU_ASSERT_STRING_EQUAL(s.netdev, "eth0");
    CU_ASSERT_EQUAL(s.link_layer, HCA_LINK_ETHERNET);
    CU_ASSERT_EQUAL(s.mtu, 4096);
    CU_ASSERT_EQUAL(s.gid_index, 4);
    CU_ASSERT_STRING_EQUAL(s.gid_type, "RoCE v2");
    CU_ASSERT_EQUAL(s.gid[10], 0xff);
    CU_ASSERT_EQUAL(s.gid[15], 1);
    remove_device();
}

/* RoCE v2 before v1, then what is routed, then IPv4. */
static void
test_hca_state_chooses_the_gid(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    put_gid(4, NO_GID, NULL);
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.gid_index, 2);
    put_gid(2, NO_GID, NULL);
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.gid_index, 0);
    put_gid(0, NO_GID, NULL);
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.gid_index, 1);
    put_gid(1, NO_GID, NULL);
    CU_ASSERT_FALSE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "give its Ethernet device an "
                                        "address"));
    CU_ASSERT_TRUE(s.present);
    CU_ASSERT_FALSE(s.has_gid);
    remove_device();
}

static void
test_hca_state_takes_the_gid_asked_for(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    CU_ASSERT_TRUE(look("rxe0", 1, 0, &s, says));
    CU_ASSERT_EQUAL(s.gid_index, 0);
    CU_ASSERT_EQUAL(s.gid[0], 0xfe);
    CU_ASSERT_FALSE(look("rxe0", 1, 3, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "has no GID 3"));
    put_gid(0, "not a gid", "RoCE v2");
    CU_ASSERT_FALSE(look("rxe0", 1, 0, &s, says));
    remove_device();
}

static void
test_hca_state_of_what_cannot_be_used(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    CU_ASSERT_FALSE(look("rxe9", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "there is no RDMA device rxe9"));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "rdma link add rxe9"));
    CU_ASSERT_FALSE(s.present);
    CU_ASSERT_FALSE(look("rxe0", 2, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "has no port 2"));
    put(PORT "state", "1: DOWN");
    CU_ASSERT_FALSE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "port 1 of rxe0 is DOWN"));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "ip link set eth0 up"));
    CU_ASSERT_TRUE(s.present);
    remove_device();
}

/* As the kernel has it while it waits for programs to let go. */
static void
test_hca_state_while_it_is_removed(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    put("class/infiniband_verbs/uverbs1/ibdev", "rxe");
    CU_ASSERT_FALSE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "programs cannot open rxe0"));
    CU_ASSERT_FALSE(s.present);
    remove_device();
}

static void
test_hca_state_mtu(void)
{
    struct hca_state s;
    char says[256];

    CU_ASSERT_EQUAL(hca_state_roce_mtu(9000), 4096);
    CU_ASSERT_EQUAL(hca_state_roce_mtu(4192), 4096);
    CU_ASSERT_EQUAL(hca_state_roce_mtu(4191), 2048);
    CU_ASSERT_EQUAL(hca_state_roce_mtu(1500), 1024);
    CU_ASSERT_EQUAL(hca_state_roce_mtu(0), 256);
    make_device();
    put("class/net/eth0/mtu", "1500");
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.mtu, 1024);
    put(PORT "link_layer", "InfiniBand");
    put(PORT "lid", "0x1a");
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.link_layer, HCA_LINK_INFINIBAND);
    CU_ASSERT_EQUAL(s.lid, 0x1a);
    CU_ASSERT_EQUAL(s.mtu, 2048);
    CU_ASSERT_EQUAL(s.gid_index, 0);
    remove_device();
}

/* As mlx5 has it: each address twice, and holes where some were deleted. */
static void
test_hca_state_whole_gid_table(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    put_gid(4, NO_GID, NULL);
    for (int i = 100; i < 200; i++) {
        put_gid(i, IPV6, i % 2 ? "RoCE v2" : "IB/RoCE v1");
    }
    put_gid(255, IPV4, "RoCE v2");
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_EQUAL(s.gid_index, 255);
    CU_ASSERT_EQUAL_FATAL(s.n_gids, 104);
    CU_ASSERT_EQUAL(s.gids[103].index, 255);
    remove_device();
}

/* A poll finds at once what the kernel adds or deletes.  It reads only a part
 * of the other entries, and all of them in eight turns. */
static void
test_hca_state_polls_the_table(void)
{
    const struct uplink_options o = { .device = "rxe0", .port = 1,
                                      .gid_index = UPLINK_GID_AUTO };
    struct hca_state last, s;

    make_device();
    put_gid(200, IPV6, "RoCE v2");
    CU_ASSERT_PTR_NULL(hca_state_read(root, &o, NULL, 0, &last));
    put_gid(3, IPV4, "RoCE v2");
    put_gid(200, NO_GID, NULL);
    put_gid(255, IPV6, "RoCE v2");
    for (unsigned int turn = 0; turn < 10; turn++) {
        CU_ASSERT_PTR_NULL(hca_state_read(root, &o, &last, turn, &s));
        CU_ASSERT_EQUAL(s.gid_index, 3);
        CU_ASSERT_EQUAL(s.n_gids, turn < 7 ? 5 : 6);
        last = s;
    }
    remove_device();
}

static void
test_hca_state_node_types(void)
{
    struct hca_state s;
    char says[256];

    make_device();
    put("class/infiniband/rxe0/node_type", "1: CA");
    CU_ASSERT_TRUE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    put("class/infiniband/rxe0/node_type", "4: RNIC");
    CU_ASSERT_FALSE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "rxe0 is an iWARP device"));
    put("class/infiniband/rxe0/node_type", "7: unspecified");
    CU_ASSERT_FALSE(look("rxe0", 1, UPLINK_GID_AUTO, &s, says));
    CU_ASSERT_PTR_NOT_NULL(strstr(says, "node type \"7: unspecified\""));
    remove_device();
}

/* Returns the VLAN of the first GID, whose Ethernet device has 'ifindex', if
 * the previous state is 'last'. */
static uint16_t
vlan_with(const char *ifindex, const struct hca_state *last)
{
    const struct uplink_options options = { .device = "rxe0", .port = 1,
                                            .gid_index = UPLINK_GID_AUTO };
    static struct hca_state s;

    put("class/net/eth0/ifindex", ifindex);
    free(hca_state_read(root, &options, last, 0, &s));
    return s.gids[0].vlan;
}

/* The kernel is asked, once for each device.  A GID whose device it does not
 * know must not pass for untagged. */
static void
test_hca_state_asks_for_vlans(void)
{
    static const struct hca_state last = {
        .gids = { { .vlan = 10, .ifindex = 0x7ffffff0 } }, .n_gids = 1,
    };

    make_device();
    CU_ASSERT_EQUAL(vlan_with("1", NULL), 0);           /* The loopback. */
    CU_ASSERT_EQUAL(vlan_with("2147483632", NULL), HCA_VLAN_UNKNOWN);
    CU_ASSERT_EQUAL(vlan_with("2147483632", &last), 10);
    CU_ASSERT_EQUAL(vlan_with("1", &last), 0);
    remove_device();
}

/* Returns the VLAN in a reply for a link of 'kind', whose first attribute of
 * its own has 'size' bytes of 'value'; or a negative errno. */
static int
parse_link(const char *kind, uint16_t value, size_t size)
{
    struct ofpbuf reply;
    uint16_t vlan;

    ofpbuf_init(&reply, 0);
    nl_msg_put_nlmsghdr(&reply, 0, RTM_NEWLINK, 0);
    ofpbuf_put_zeros(&reply, sizeof(struct ifinfomsg));
    nl_msg_put_string(&reply, IFLA_IFNAME, "eth0.7");

    size_t info = nl_msg_start_nested(&reply, IFLA_LINKINFO);
    nl_msg_put_string(&reply, IFLA_INFO_KIND, kind);
    size_t data = nl_msg_start_nested(&reply, IFLA_INFO_DATA);
    nl_msg_put_unspec(&reply, IFLA_VLAN_ID, &value, size);
    nl_msg_end_nested(&reply, data);
    nl_msg_end_nested(&reply, info);

    int error = link_vlan_parse(&reply, &vlan);
    ofpbuf_uninit(&reply);
    return error ? -error : vlan;
}

static void
test_hca_state_vlan_replies(void)
{
    CU_ASSERT_EQUAL(parse_link("vlan", 10, 2), 10);
    CU_ASSERT_EQUAL(parse_link("vlan", 4094, 2), 4094);
    CU_ASSERT_EQUAL(parse_link("bond", 4, 1), 0);
    CU_ASSERT_EQUAL(parse_link("macvlan", 10, 2), 0);
    CU_ASSERT_EQUAL(parse_link("vlan", 4096, 2), -EPROTO);
    CU_ASSERT_EQUAL(parse_link("vlan", 10, 1), -EPROTO);
}

CU_TestInfo hca_state_tests[] = {
    { "of a good one", test_hca_state_of_a_good_one },
    { "chooses the GID", test_hca_state_chooses_the_gid },
    { "takes the GID asked for", test_hca_state_takes_the_gid_asked_for },
    { "of what cannot be used", test_hca_state_of_what_cannot_be_used },
    { "while it is removed", test_hca_state_while_it_is_removed },
    { "MTU", test_hca_state_mtu },
    { "whole GID table", test_hca_state_whole_gid_table },
    { "polls the table", test_hca_state_polls_the_table },
    { "node types", test_hca_state_node_types },
    { "asks for VLANs", test_hca_state_asks_for_vlans },
    { "VLANs in replies", test_hca_state_vlan_replies },
    CU_TEST_INFO_NULL,
};
