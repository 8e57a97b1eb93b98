/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/uplink/hca-state.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/uplink/link-vlan.h"
#include "base/text.h"
#include "openvswitch/compiler.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_hca_state);

/* What RoCE v2 puts around a payload at most: headers, and a checksum. */
#define ROCE_OVERHEAD 96

/* Of a GID table's empty entries a poll reads the first few, where the kernel
 * puts new addresses, and one slice of the table. */
#define GID_FIRST_EMPTY 8
#define GID_SLICE 32

/* What InfiniBand fabrics carry at least; sysfs does not tell. */
#define INFINIBAND_MTU 2048

/* Reads the first line of a file.  Returns true if it is there; 'line' is then
 * without its end. */
static bool OVS_PRINTF_FORMAT(3, 4)
read_line(char *line, size_t size, const char *format, ...)
{
    char path[512];
    va_list args;

    va_start(args, format);
    vsnprintf(path, sizeof path, format, args);
    va_end(args);
    line[0] = '\0';
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t n = read(fd, line, size - 1);
    close(fd);
    if (n < 0) {
        return false;           /* As sysfs answers for a GID without type. */
    }
    line[n] = '\0';
    line[strcspn(line, "\n")] = '\0';
    return true;
}

/* Parses a GID as sysfs writes it: eight groups of four digits. */
static bool
parse_gid(const char *s, uint8_t gid[16])
{
    for (size_t i = 0; i < 16; i++) {
        if (i && i % 2 == 0 && *s++ != ':') {
            return false;
        }
        int high = hexit_value(s[0]);
        int low = high < 0 ? -1 : hexit_value(s[1]);
        if (low < 0) {
            return false;
        }
        gid[i] = high << 4 | low;
        s += 2;
    }
    return !*s;
}

/* An entry of a port's GID table. */
struct gid_entry {
    uint8_t raw[16];
    char type[32];
    char netdev[32];
};

/* Reads GID 'index' of the port whose directory is 'dir'.  Returns false if
 * there is none. */
static bool
read_gid(const char *dir, unsigned int index, struct gid_entry *entry)
{
    char line[64];

    memset(entry, 0, sizeof *entry);
    if (!read_line(line, sizeof line, "%s/gids/%u", dir, index)
        || !parse_gid(line, entry->raw)
        || is_all_zeros(entry->raw, sizeof entry->raw)) {
        return false;
    }
    read_line(entry->type, sizeof entry->type, "%s/gid_attrs/types/%u", dir,
              index);
    read_line(entry->netdev, sizeof entry->netdev, "%s/gid_attrs/ndevs/%u",
              dir, index);
    return true;
}

/* Makes 'entry', at 'index', the GID that the uplink uses. */
static void
use_gid(const struct gid_entry *entry, uint8_t index, struct hca_state *state)
{
    BUILD_ASSERT(sizeof state->gid_type == sizeof entry->type);
    BUILD_ASSERT(sizeof state->netdev == sizeof entry->netdev);
    memcpy(state->gid, entry->raw, sizeof state->gid);
    memcpy(state->gid_type, entry->type, sizeof state->gid_type);
    memcpy(state->netdev, entry->netdev, sizeof state->netdev);
    state->gid_index = index;
    state->has_gid = true;
}

static bool
is_link_local(const uint8_t gid[16])
{
    return gid[0] == 0xfe && (gid[1] & 0xc0) == 0x80;
}

static bool
has_home(const struct hca_state *state)
{
    return !is_all_zeros(state->home.gid, sizeof state->home.gid);
}

/* Returns how good 'entry' is for reaching other hosts, or -1 if the uplink
 * must not use it.  GIDs that routers carry come before the others. */
static int
rank_gid(const struct gid_entry *entry, const struct uplink_options *options,
         const struct hca_state *state)
{
    enum hca_fabric fabric = hca_fabric_of(state->link_layer, entry->raw);
    bool is_home = !memcmp(entry->raw, state->home.gid, sizeof entry->raw);
    bool v2 = !strcmp(entry->type, "RoCE v2");

    if (options->has_address) {
        if (!uplink_options_match(options, entry->raw)) {
            return -1;
        }
    } else if (fabric == HCA_FABRIC_INFINIBAND) {
        return 1;
    } else if (has_home(state) && !is_home
               && (strcmp(entry->netdev, state->home.netdev)
                   || is_link_local(entry->raw)
                   || fabric != hca_fabric_of(state->link_layer,
                                              state->home.gid))) {
        return -1;
    }
    return is_home * 8 + v2 * 4 + !is_link_local(entry->raw) * 2
           + (fabric == HCA_FABRIC_IPV4);
}

/* Returns the VLAN that a test's 'sysfs' gives 'netdev', which the kernel does
 * not know; 0 for none. */
static uint16_t
read_test_vlan(const char *sysfs, const char *netdev)
{
    char line[128];

    read_line(line, sizeof line, "%s/proc/net/vlan/%s", sysfs, netdev);

    const char *vid = strstr(line, "VID: ");
    return vid ? strtoul(vid + 5, NULL, 10) : 0;
}

/* Fills in the 'vlan' and 'ifindex' of 'gid', whose Ethernet device is
 * 'netdev'.  A device never changes its VLAN, so the kernel is asked only for
 * those that the state 'last' lacks. */
static void
read_vlan(const char *sysfs, const char *netdev, const struct hca_state *last,
          struct hca_gid *gid)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 5);
    char line[16];

    if (!netdev[0]) {
        return;
    }
    read_line(line, sizeof line, "%s/class/net/%s/ifindex", sysfs, netdev);
    gid->ifindex = atoi(line);
    if (!gid->ifindex && strcmp(sysfs, "/sys")) {
        gid->vlan = read_test_vlan(sysfs, netdev);
        return;
    }
    for (size_t i = 0; last && gid->ifindex && i < last->n_gids; i++) {
        if (last->gids[i].ifindex == gid->ifindex) {
            gid->vlan = last->gids[i].vlan;
            return;
        }
    }

    int error = gid->ifindex ? link_vlan_query(gid->ifindex, &gid->vlan)
                             : ENODEV;
    if (error) {
        VLOG_INFO_RL(&rl, "%s: cannot find its VLAN (%s), so ports cannot use "
                     "its GIDs for native endpoints; run the agent in the "
                     "device's network namespace", netdev,
                     ovs_strerror(error));
        gid->vlan = HCA_VLAN_UNKNOWN;
        gid->ifindex = 0;
    }
}

/* Reads the GID table of the port whose directory is 'dir', and uses its entry
 * that 'options' name, or the best one.  'last' and 'turn' are as for
 * hca_state_read(). */
static void
read_gid_table(const char *sysfs, const char *dir,
               const struct uplink_options *options,
               const struct hca_state *last, unsigned int turn,
               struct hca_state *state)
{
    unsigned int slice = turn % (HCA_MAX_GIDS / GID_SLICE), n_empty = 0;
    bool was_used[HCA_MAX_GIDS] = { false };
    bool whole = !last || !last->n_gids;
    int wanted = options->gid_index;
    int best_rank = -1;

    for (size_t i = 0; !whole && i < last->n_gids; i++) {
        was_used[last->gids[i].index] = true;
    }
    for (int i = 0; i < HCA_MAX_GIDS; i++) {
        struct gid_entry entry;

        if (!whole && !was_used[i] && i != wanted && n_empty >= GID_FIRST_EMPTY
            && (unsigned int) i / GID_SLICE != slice) {
            continue;
        } else if (!read_gid(dir, i, &entry)) {
            n_empty++;
            continue;
        }
        struct hca_gid *gid = &state->gids[state->n_gids++];
        memcpy(gid->raw, entry.raw, sizeof gid->raw);
        gid->index = i;
        gid->v2 = !strcmp(entry.type, "RoCE v2");
        read_vlan(sysfs, entry.netdev, last, gid);

        int rank = rank_gid(&entry, options, state);
        if (wanted == UPLINK_GID_AUTO ? rank > best_rank : wanted == i) {
            best_rank = rank;
            use_gid(&entry, i, state);
        }
    }
    if (state->has_gid && !is_link_local(state->gid)) {
        memcpy(state->home.gid, state->gid, sizeof state->gid);
        memcpy(state->home.netdev, state->netdev, sizeof state->netdev);
    }
}

/* Returns the path MTU that RoCE has on an Ethernet device of 'netdev_mtu'
 * bytes. */
uint16_t
hca_state_roce_mtu(unsigned int netdev_mtu)
{
    uint16_t mtu = 4096;

    while (mtu > 256 && mtu + ROCE_OVERHEAD > netdev_mtu) {
        mtu /= 2;
    }
    return mtu;
}

static void
read_mtu(const char *sysfs, struct hca_state *state)
{
    char line[16];

    if (state->link_layer == HCA_LINK_INFINIBAND) {
        state->mtu = INFINIBAND_MTU;
    } else if (state->netdev[0]
               && read_line(line, sizeof line, "%s/class/net/%s/mtu", sysfs,
                            state->netdev)) {
        state->mtu = hca_state_roce_mtu(atoi(line));
    } else {
        state->mtu = 1024;      /* What an ordinary Ethernet carries. */
    }
}

/* Fills what the device has, whatever its state. */
static void
read_attributes(const char *sysfs, const char *device, const char *port,
                const struct uplink_options *options,
                const struct hca_state *last, unsigned int turn,
                struct hca_state *state)
{
    char line[64];

    read_line(state->firmware, sizeof state->firmware, "%s/fw_ver", device);
    read_line(state->guid, sizeof state->guid, "%s/node_guid", device);
    read_line(state->rate, sizeof state->rate, "%s/rate", port);
    read_line(line, sizeof line, "%s/link_layer", port);
    state->link_layer = (!strcmp(line, "InfiniBand") ? HCA_LINK_INFINIBAND
                         : HCA_LINK_ETHERNET);
    if (read_line(line, sizeof line, "%s/lid", port)) {
        state->lid = strtoul(line, NULL, 0);
    }
    read_gid_table(sysfs, port, options, last, turn, state);
    if (!state->netdev[0]) {    /* Only software devices say it here. */
        read_line(state->netdev, sizeof state->netdev, "%s/parent", device);
    }
    read_mtu(sysfs, state);
}

/* Can programs open 'device'?  When it is taken away that ends first: the
 * kernel waits for the programs that hold a software device before the rest
 * of it goes. */
static bool
has_uverbs(const char *sysfs, const char *device)
{
    char *path = xasprintf("%s/class/infiniband_verbs", sysfs);
    DIR *dir = opendir(path);
    struct dirent *entry;
    bool found = false;

    while (dir && !found && (entry = readdir(dir))) {
        char line[UPLINK_DEVICE_SIZE];

        found = entry->d_name[0] != '.'
                && read_line(line, sizeof line, "%s/%s/ibdev", path,
                             entry->d_name)
                && !strcmp(line, device);
    }
    if (dir) {
        closedir(dir);
    }
    free(path);
    return found;
}

/* Returns a malloc()ed sentence about the device that 'options' name, which is
 * not there. */
static char *
describe_absence(const char *sysfs, const struct uplink_options *options)
{
    char *path = xasprintf("%s/class/infiniband/%s", sysfs, options->device);
    struct stat s;
    bool device = !stat(path, &s);

    free(path);
    if (device) {
        return xasprintf("RDMA device %s has no port %u: set options:port to "
                         "one that it has", options->device, options->port);
    }
    return xasprintf("there is no RDMA device %s: \"rdma link\" shows those "
                     "that there are; \"rdma link add %s type rxe netdev "
                     "ETH\" makes one of an Ethernet device", options->device,
                     SHELL_WORD(options->device));
}

/* Returns NULL if the device whose directory is 'dir' is a channel adapter,
 * else a malloc()ed sentence.  Only InfiniBand and RoCE connect QPs by their
 * numbers; an iWARP QP gets to RTS through its connection manager alone. */
static char *
check_node_type(const char *dir, const struct uplink_options *options)
{
    char type[32];              /* "1: CA", "4: RNIC", "7: unspecified". */

    if (!read_line(type, sizeof type, "%s/node_type", dir)
        || !strncmp(type, "1:", 2)) {
        return NULL;
    } else if (!strncmp(type, "4:", 2)) {
        return xasprintf("%s is an iWARP device, and an uplink needs RoCE or "
                         "InfiniBand: switch it to RoCE, or remove the uplink",
                         options->device);
    }
    return xasprintf("%s has node type \"%s\", and an uplink needs RoCE or "
                     "InfiniBand: remove the uplink", options->device, type);
}

static char *
describe_down(const struct uplink_options *options, const char *link,
              const struct hca_state *state)
{
    const char *word = strchr(link, ' ');

    word = word ? word + 1 : link;
    if (state->netdev[0]) {
        return xasprintf("port %u of %s is %s: is its Ethernet device %s up "
                         "(ip link set %s up), and has it a carrier?",
                         options->port, options->device, word, state->netdev,
                         SHELL_WORD(state->netdev));
    }
    return xasprintf("port %u of %s is %s", options->port, options->device,
                     word);
}

/* Returns true if 'netdev' is a port of the kernel's Open vSwitch datapath. */
static bool
is_in_bridge(const char *sysfs, const char *netdev)
{
    char *path = xasprintf("%s/class/net/%s/upper_ovs-system", sysfs, netdev);
    bool found = netdev[0] && !access(path, F_OK);

    free(path);
    return found;
}

/* Returns NULL if the uplink has a GID that it can use, else a malloc()ed
 * sentence. */
static char *
check_gid(const char *sysfs, const struct uplink_options *options,
          const struct hca_state *state)
{
    const char *netdev = state->netdev[0] ? state->netdev : state->home.netdev;
    char home[INET6_ADDRSTRLEN];

    if ((!state->has_gid || is_link_local(state->gid))
        && options->gid_index == UPLINK_GID_AUTO
        && is_in_bridge(sysfs, netdev)) {
        return xasprintf("%s is in an Open vSwitch bridge, and a bridge's "
                         "address gives %s no GID: put an address on a VLAN "
                         "or VF of it, or on another NIC (howto/uplinks)",
                         netdev, options->device);
    } else if (state->has_gid) {
        return NULL;
    } else if (options->gid_index != UPLINK_GID_AUTO) {
        return xasprintf("port %u of %s has no GID %d: set options:gid-index "
                         "to one that it has, or to auto", options->port,
                         options->device, options->gid_index);
    } else if (options->has_address) {
        return xasprintf("port %u of %s has no GID that options:address "
                         "names: give its Ethernet device such an address",
                         options->port, options->device);
    } else if (has_home(state)) {
        inet_ntop(AF_INET6, state->home.gid, home, sizeof home);
        return xasprintf("port %u of %s has no GID %s any more: give %s an "
                         "address, or choose another network with "
                         "options:address", options->port, options->device,
                         home, state->home.netdev);
    }
    return xasprintf("port %u of %s has no GID: give its Ethernet device an "
                     "address", options->port, options->device);
}

/* Reads what 'sysfs', the directory where sysfs is, says of the device port
 * that 'options' name, into '*state'.  Returns NULL if it can be used now,
 * else a malloc()ed sentence that says why it cannot, with the remedy.
 *
 * Without 'last', the previous state, reads the whole GID table.  With it,
 * skips most entries that were empty; eight consecutive values of 'turn' cover
 * them all. */
char *
hca_state_read(const char *sysfs, const struct uplink_options *options,
               const struct hca_state *last, unsigned int turn,
               struct hca_state *state)
{
    char *device = xasprintf("%s/class/infiniband/%s", sysfs,
                             options->device);
    char *port = xasprintf("%s/ports/%u", device, options->port);
    char *problem = NULL;
    char link[32];

    memset(state, 0, sizeof *state);
    if (last) {
        state->home = last->home;
    }
    state->present = read_line(link, sizeof link, "%s/state", port);
    if (!state->present) {
        problem = describe_absence(sysfs, options);
        goto exit;
    }
    read_attributes(sysfs, device, port, options, last, turn, state);
    state->present = has_uverbs(sysfs, options->device);
    problem = check_node_type(device, options);
    if (problem) {
        goto exit;
    }
    if (!state->present) {
        problem = xasprintf("programs cannot open %s: it is being removed, "
                            "or the module ib_uverbs is missing (modprobe "
                            "ib_uverbs)", options->device);
    } else if (strncmp(link, "4:", 2)) {
        problem = describe_down(options, link, state);
    } else {
        problem = check_gid(sysfs, options, state);
    }

exit:
    free(port);
    free(device);
    return problem;
}
