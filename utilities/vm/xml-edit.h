/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_XML_EDIT_H
#define UTILITIES_VM_XML_EDIT_H 1

/* Changes to an XML document that keep its comments and its layout.
 * =================================================================
 *
 * A thin layer over libxml2's tree.  The functions that look something up take
 * NULL for an element, and then find nothing.  All exit if memory is short.
 *
 * Place: domain.c.
 *
 * Trust: the text is any bytes.  Parsing opens no file and no connection. */

#include <libxml/tree.h>
#include <stddef.h>

char *xml_parse(const char *text, size_t size, xmlDoc **docp, long *linep);
char *xml_format(xmlDoc *);

/* 'uri' is the element's namespace, or NULL for none. */
bool xml_is(const xmlNode *, const char *uri, const char *name);
xmlNode *xml_child(xmlNode *parent, const char *name);

#define XML_FOR_EACH(CHILD, PARENT) \
    for (xmlNode *(CHILD) = xmlFirstElementChild(PARENT); (CHILD); \
         (CHILD) = xmlNextElementSibling(CHILD))

const char *xml_get(const xmlNode *, const char *attribute);
bool xml_has(const xmlNode *, const char *attribute, const char *value);
void xml_set(xmlNode *, const char *attribute, const char *value);

xmlNode *xml_add(xmlNode *parent, xmlNode *next, xmlNs *, const char *name);
xmlNode *xml_ensure(xmlNode *parent, const char *name);
void xml_remove(xmlNode *);

#endif /* utilities/vm/xml-edit.h */
