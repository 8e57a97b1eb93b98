/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "sysfs-attr.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "attach/snapshot.h"
#include "gid-table.h"
#include "pvrdma-config.h"
#include "verbs/device.h"

enum source {
    CONSTANT,                   /* 'text'. */
    BY_STATE,                   /* 'text' if the port is up, else 'down'. */
    GUID,                       /* The port's GUID. */
    PORT_NAME,                  /* The port's name on the switch. */
    COUNTER,                    /* The counter at 'offset', over 'unit'. */
    GID,                        /* A GID; one file for each index. */
    GID_TYPE,                   /* Its RoCE version. */
    GID_NDEV,                   /* Its interface. */
};

struct attr {
    const char *name;           /* Relative to the device's directory. */
    const char *text;           /* See enum source. */
    const char *down;           /* See BY_STATE. */
    size_t offset;              /* In struct port_msg_traffic_reply. */
    unsigned int unit;          /* See COUNTER. */
    enum source source;         /* Where the text comes from. */
};

#define PORT "ports/1/"
#define TEXT(NAME, TEXT) { .name = (NAME), .text = (TEXT) }
#define STATE(NAME, UP, DOWN) \
    { .name = (NAME), .source = BY_STATE, .text = (UP), .down = (DOWN) }
#define COUNT(NAME, MEMBER, UNIT)                                   \
    { .name = (NAME), .source = COUNTER, .unit = (UNIT),            \
      .offset = offsetof(struct port_msg_traffic_reply, MEMBER) }

static const struct attr singles[] = {
    TEXT("board_id", "ovs-pvrdma"),
    TEXT("fw_ver", PACKAGE_VERSION),
    TEXT("hca_type", "ovs-pvrdma"),
    TEXT("hw_rev", "0"),
    { .name = "node_desc", .source = PORT_NAME },
    { .name = "node_guid", .source = GUID },
    TEXT("node_type", "1: CA"),
    { .name = "parent", .source = GID_NDEV },
    { .name = "sys_image_guid", .source = GUID },
    TEXT(PORT "cap_mask", "0x04010000"),
    TEXT(PORT "lid", "0x0"),
    TEXT(PORT "lid_mask_count", "0"),
    TEXT(PORT "link_layer", "Ethernet"),
    STATE(PORT "phys_state", "5: LinkUp", "3: Disabled"),
    TEXT(PORT "pkeys/0", "0xffff"),
    TEXT(PORT "rate", "100 Gb/sec (4X EDR)"),
    TEXT(PORT "sm_lid", "0x0"),
    TEXT(PORT "sm_sl", "0"),
    STATE(PORT "state", "4: ACTIVE", "1: DOWN"),

    /* IBTA 16.1.3.5, PortCounters, which counts data in words of 4 bytes. */
    COUNT(PORT "counters/port_rcv_data", rx_bytes, 4),
    COUNT(PORT "counters/port_rcv_errors", rx_drops, 1),
    COUNT(PORT "counters/port_rcv_packets", rx_messages, 1),
    COUNT(PORT "counters/port_xmit_data", tx_bytes, 4),
    COUNT(PORT "counters/port_xmit_discards", tx_drops, 1),
    COUNT(PORT "counters/port_xmit_packets", tx_messages, 1),

    /* As Soft-RoCE names them. */
    COUNT(PORT "hw_counters/completer_retry_err", retries, 1),
    COUNT(PORT "hw_counters/rcvd_bytes", rx_bytes, 1),
    COUNT(PORT "hw_counters/rcvd_pkts", rx_messages, 1),
    COUNT(PORT "hw_counters/send_rnr_err", rnr_naks, 1),
    COUNT(PORT "hw_counters/sent_bytes", tx_bytes, 1),
    COUNT(PORT "hw_counters/sent_pkts", tx_messages, 1),
    TEXT(PORT "hw_counters/lifespan", "0"),
};
#define N_SINGLES (sizeof singles / sizeof singles[0])

static const struct attr tables[] = {
    { .name = PORT "gids/", .source = GID },
    { .name = PORT "gid_attrs/ndevs/", .source = GID_NDEV },
    { .name = PORT "gid_attrs/types/", .source = GID_TYPE },
};
#define N_TABLES (sizeof tables / sizeof tables[0])

/* Files are numbered from 0: first 'singles', then each entry of 'tables'.
 * Returns the description of file 'attr' and stores its GID index in
 * '*indexp'. */
static const struct attr *
get_attr(size_t attr, size_t *indexp)
{
    if (attr < N_SINGLES) {
        *indexp = 0;
        return &singles[attr];
    }
    *indexp = (attr - N_SINGLES) % PORT_MSG_MAX_GIDS;
    return &tables[(attr - N_SINGLES) / PORT_MSG_MAX_GIDS];
}

/* Stores the name of file number 'attr' in 'name'.  Returns false if there are
 * not that many files. */
bool
sysfs_attr_name(size_t attr, char name[SYSFS_ATTR_SIZE])
{
    size_t index;

    if (attr >= N_SINGLES + N_TABLES * PORT_MSG_MAX_GIDS) {
        return false;
    }
    const struct attr *a = get_attr(attr, &index);
    if (attr < N_SINGLES) {
        snprintf(name, SYSFS_ATTR_SIZE, "%s", a->name);
    } else {
        snprintf(name, SYSFS_ATTR_SIZE, "%s%zu", a->name, index);
    }
    return true;
}

/* Stores the number of the file called 'name' in '*attrp'.  Returns false if
 * there is no such file. */
bool
sysfs_attr_find(const char *name, size_t *attrp)
{
    char each[SYSFS_ATTR_SIZE];

    for (*attrp = 0; sysfs_attr_name(*attrp, each); ++*attrp) {
        if (!strcmp(each, name)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the text of file 'attr' does not depend on a snapshot. */
bool
sysfs_attr_is_constant(size_t attr)
{
    size_t index;

    return get_attr(attr, &index)->source == CONSTANT;
}

/* Writes the 'size' bytes at 'raw' as groups of four hexadecimal digits. */
static void
format_groups(const uint8_t *raw, size_t size, char text[SYSFS_ATTR_SIZE])
{
    for (size_t i = 0; i < size; i += 2) {
        snprintf(&text[i / 2 * 5], 6, "%02x%02x%c", raw[i], raw[i + 1],
                 i + 2 < size ? ':' : '\n');
    }
}

/* Fills in the GIDs of '*port'. */
static void
copy_gids(const struct snapshot *s, struct device_attr *port)
{
    for (port->n_gids = 0; port->n_gids < s->attrs.n_gids
                           && port->n_gids < DEVICE_MAX_GIDS; port->n_gids++) {
        const struct port_msg_gid *from = &s->attrs.gids[port->n_gids];

        memcpy(port->gids[port->n_gids].raw, from->raw, sizeof from->raw);
        port->gids[port->n_gids].type = from->type;
    }
}

/* Stores the text of file 'attr' for the port of 's' in 'text'.  Returns
 * false, with empty 'text', if the file has no value now: reading it must fail
 * with EINVAL. */
bool
sysfs_attr_format(size_t attr, const struct snapshot *s,
                  char text[SYSFS_ATTR_SIZE])
{
    static const uint8_t no_gid[16];
    size_t index;
    const struct attr *a = get_attr(attr, &index);
    char interface[IF_NAMESIZE];
    struct device_attr port;
    const char *line = NULL;
    uint64_t count;

    copy_gids(s, &port);
    index = gid_table_resolve(&port, index);

    const struct device_gid *gid = index < port.n_gids ? &port.gids[index]
                                                       : NULL;
    text[0] = '\0';
    switch (a->source) {
    case CONSTANT:
        line = a->text;
        break;
    case BY_STATE:
        line = s->attrs.up ? a->text : a->down;
        break;
    case GUID:
        format_groups(s->attrs.guid, sizeof s->attrs.guid, text);
        break;
    case PORT_NAME:
        line = s->attrs.port;
        break;
    case COUNTER:
        memcpy(&count, (const char *) &s->traffic + a->offset, sizeof count);
        snprintf(text, SYSFS_ATTR_SIZE, "%" PRIu64 "\n", count / a->unit);
        break;
    case GID:
        format_groups(gid ? gid->raw : no_gid, sizeof no_gid, text);
        break;
    case GID_TYPE:
        line = !gid ? NULL : gid->type ? "RoCE v2" : "IB/RoCE v1";
        break;
    case GID_NDEV:
        line = gid_table_find_interface(&port, index, interface) ? interface
               : gid ? s->attrs.port : NULL;
        break;
    }
    if (line) {
        snprintf(text, SYSFS_ATTR_SIZE, "%s\n", line);
    }
    return text[0] != '\0';
}
