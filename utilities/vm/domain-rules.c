/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/domain-rules.h"

#include <libxml/xpath.h>
#include <libxml/xpathInternals.h>

#include "tool/tool.h"
#include "vm/domain-blocks.h"
#include "vm/print.h"
#include "vm/xml-edit.h"

/* Parts of XPath expressions. */
#define ARG(TEXT) "qemu:commandline/qemu:arg[contains(@value, '" TEXT "')]"
#define IF_MIGRATABLE "[/domain/" ARG("-carrier-socket") "]"
#define TRANSLATING_IOMMU \
    "(devices/iommu[not(driver/@dma_translation='off')]|" ARG("-iommu") ")"

#define MAPS_RAM "the device maps all RAM"

enum verdict { REFUSE, CHANGE, LOSE };

static const struct rule {
    enum verdict verdict;
    const char *path;           /* XPath, from <domain>. */
    const char *text;           /* Cause and remedy, the reason or the loss. */

    /* For CHANGE: what the element gets, or its 'child' if that is named. */
    const char *attribute, *value, *child;
} rules[] = {
    /* Machines. */
    { REFUSE, "os/type[@machine='isapc' or @machine='microvm']",
      "the machine of <type> has no PCI bus; choose pc or q35" },

    /* Encrypted memory. */
    { REFUSE, "launchSecurity",
      "<launchSecurity> encrypts the guest's RAM, which the device must read "
      "and write; remove that element, or use TCP in this VM" },
    { REFUSE, ARG("confidential-guest-support=") "|" ARG("memory-encryption="),
      "this <qemu:arg> encrypts the guest's RAM, which the device must read "
      "and write; remove that argument, or use TCP in this VM" },

    /* Virtual IOMMUs. */
    { CHANGE, "devices/iommu[@model='intel'][not(driver/@caching_mode='on')]",
      "QEMU otherwise aborts with a VFIO device",
      "caching_mode", "on", "driver" },
    { REFUSE, "devices/iommu[@model='amd']",
      "<iommu model='amd'> does not report its mappings to a VFIO device; "
      "choose model='intel', which also runs on AMD hosts" },
    { REFUSE, ARG("intel-iommu") "[not(contains(@value, 'caching-mode'))"
      " or contains(@value, 'caching-mode=off')]",
      "the intel-iommu of this <qemu:arg> aborts QEMU with a VFIO device; "
      "add caching-mode=on" },
    { REFUSE, ARG("amd-iommu") "[not(contains(@value, 'dma-remap'))]",
      "the amd-iommu of this <qemu:arg> does not report its mappings to a "
      "VFIO device; choose intel-iommu,caching-mode=on" },
    { LOSE, TRANSLATING_IOMMU,
      "the VM has only 256 MiB for RDMA, which is also slow, while its "
      "virtual IOMMU translates for the device; boot the guest with "
      "iommu=pt" },
    { LOSE, TRANSLATING_IOMMU IF_MIGRATABLE,
      "the VM cannot be saved or migrated while its virtual IOMMU translates "
      "for the device; boot the guest with iommu=pt to keep both" },

    /* RAM.  Cells and memory devices without an attribute of their own follow
     * <memoryBacking>, which domain.c completes. */
    { REFUSE, "devices/memory[@model='nvdimm'][not(@access='shared')]"
      "[@access or not(/domain/memoryBacking/access/@mode='shared')]",
      "the NVDIMM is private, and sharing it lets the guest change its file; "
      "give it access='shared', or remove it" },
    { CHANGE, "memoryBacking/source[@type='anonymous']", MAPS_RAM,
      "type", "memfd" },
    { CHANGE, "memoryBacking/access[@mode='private']", MAPS_RAM,
      "mode", "shared" },
    { CHANGE, "cpu/numa/cell[@memAccess='private']", MAPS_RAM,
      "memAccess", "shared" },
    { CHANGE, "devices/memory[@access='private']", MAPS_RAM,
      "access", "shared" },
    { LOSE, "devices/memballoon[@model!='none'][@freePageReporting='on' or "
      "/domain/currentMemory[@unit=../memory/@unit] < /domain/memory]",
      "the VM no longer returns memory to the host by <memballoon>, since "
      "QEMU discards no RAM beside a VFIO device" },

    /* Power management. */
    { LOSE, "self::*[not(pm/suspend-to-mem/@enabled='no' and "
      "pm/suspend-to-disk/@enabled='no')]" IF_MIGRATABLE,
      "the VM cannot suspend or hibernate itself, since Linux refuses that "
      "with a virtio-fs device; use \"virsh suspend\" or \"virsh "
      "managedsave\"" },
};

#define FOR_EACH_RULE(RULE) \
    for (const struct rule *(RULE) = rules; \
         (RULE) < rules + sizeof rules / sizeof *rules; (RULE)++)

/* Returns the elements that 'rule' is about.  The caller frees them with
 * xmlXPathFreeObject(). */
static xmlXPathObject *
find_all(xmlNode *root, const struct rule *rule)
{
    xmlXPathContext *context = xmlXPathNewContext(root->doc);
    xmlXPathObject *found = NULL;

    if (context && !xmlXPathRegisterNs(context, BAD_CAST "qemu",
                                       BAD_CAST PRINT_QEMU_XMLNS)) {
        found = xmlXPathNodeEval(root, BAD_CAST rule->path, context);
    }
    if (!found) {
        fatal(tool_failure, "cannot search the domain for %s", rule->path);
    }
    xmlXPathFreeContext(context);
    return found;
}

static const xmlNode *
find_first(xmlNode *root, const struct rule *rule)
{
    xmlXPathObject *found = find_all(root, rule);
    const xmlNode *first = xmlXPathNodeSetItem(found->nodesetval, 0);

    xmlXPathFreeObject(found);
    return first;
}

/* Returns NULL if the domain 'root' can have the device, otherwise a message
 * that the caller frees, whose line it stores in '*linep'. */
char *
domain_rules_check(xmlNode *root, long *linep)
{
    FOR_EACH_RULE (rule) {
        const xmlNode *node = rule->verdict == REFUSE ? find_first(root, rule)
                                                      : NULL;
        if (node) {
            *linep = xmlGetLineNo(node);
            return xasprintf("%s", rule->text);
        }
    }
    return domain_blocks_check(root, linep);
}

static void
change(xmlNode *node, const struct rule *rule)
{
    long line = xmlGetLineNo(node);

    if (rule->child) {
        tool_log("line %ld: <%s> gets <%s %s='%s'>, since %s", line,
                 node->name, rule->child, rule->attribute, rule->value,
                 rule->text);
        node = xml_ensure(node, rule->child);
    } else {
        tool_log("line %ld: <%s %s='%s'> becomes '%s', since %s", line,
                 node->name, rule->attribute, xml_get(node, rule->attribute),
                 rule->value, rule->text);
    }
    xml_set(node, rule->attribute, rule->value);
}

/* Makes and logs the changes that the domain 'root' needs. */
void
domain_rules_apply(xmlNode *root)
{
    FOR_EACH_RULE (rule) {
        if (rule->verdict == CHANGE) {
            xmlXPathObject *found = find_all(root, rule);
            const xmlNodeSet *nodes = found->nodesetval;

            for (int i = 0; nodes && i < nodes->nodeNr; i++) {
                change(nodes->nodeTab[i], rule);
            }
            xmlXPathFreeObject(found);
        }
    }
}

/* Logs what the domain 'root' has lost by the device, which it has now. */
void
domain_rules_log_losses(xmlNode *root, const char *tag)
{
    FOR_EACH_RULE (rule) {
        if (rule->verdict == LOSE && find_first(root, rule)) {
            tool_log("%s%s", tag, rule->text);
        }
    }
}
