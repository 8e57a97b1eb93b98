/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/domain-blocks.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tool/tool.h"
#include "vm/xml-edit.h"

/* KVM's memory slots take the other half of the ranges. */
#define MAX_BLOCKS 32768

#define MIB 1048576.0
#define DEFAULT_BLOCK_SIZE (2 * MIB)

/* Returns the bytes of an element such as <size unit='GiB'>, or 0. */
static double
get_bytes(const xmlNode *node)
{
    static const char prefixes[] = "bkmgtpe";
    const char *unit = xml_get(node, "unit");
    xmlChar *text = node ? xmlNodeGetContent(node) : NULL;
    double bytes = text ? (double) strtoull((const char *) text, NULL, 10) : 0;

    xmlFree(text);
    unit = unit && unit[0] ? unit : "KiB";
    for (const char *p = strchr(prefixes, tolower((unsigned char) unit[0]));
         p && p > prefixes; p--) {
        bytes *= strcasecmp(&unit[1], "b") ? 1024 : 1000;
    }
    return bytes;
}

/* Returns NULL if QEMU can map all blocks of the domain 'root', otherwise a
 * message that the caller frees, whose line it stores in '*linep'. */
char *
domain_blocks_check(xmlNode *root, long *linep)
{
    double n_blocks = 0, bytes = 0, enough = DEFAULT_BLOCK_SIZE;
    const xmlNode *last = NULL;

    XML_FOR_EACH (device, xml_child(root, "devices")) {
        if (xml_is(device, NULL, "memory")
            && xml_has(device, "model", "virtio-mem")) {
            xmlNode *target = xml_child(device, "target");
            double size = get_bytes(xml_child(target, "size"));
            double block = get_bytes(xml_child(target, "block"));

            n_blocks += size / (block > 0 ? block : DEFAULT_BLOCK_SIZE);
            bytes += size;
            last = device;
        }
    }
    if (n_blocks <= (xml_has(root, "type", "qemu") ? 2 * MAX_BLOCKS - 1024
                                                   : MAX_BLOCKS)) {
        return NULL;
    }
    while (enough * MAX_BLOCKS < bytes) {
        enough *= 2;
    }
    *linep = xmlGetLineNo(last);
    return xasprintf("virtio-mem has %.0f blocks, with which QEMU does not "
                     "start beside a VFIO device; give each such <memory> "
                     "<block unit='MiB'>%.0f</block> or more", n_blocks,
                     enough / MIB);
}
