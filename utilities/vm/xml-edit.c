/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/xml-edit.h"

#include <libxml/parser.h>
#include <libxml/xmlsave.h>
#include <stdlib.h>
#include <string.h>

#include "tool/tool.h"

#define INDENT_STEP "  "        /* As virsh prints it. */

/* libxml2 2.12 made the argument of error handlers const. */
#if LIBXML_VERSION >= 21200
typedef const xmlError reported_error;
#else
typedef xmlError reported_error;
#endif

static void *
allocated(void *pointer)
{
    if (!pointer) {
        fatal(tool_failure, "out of memory");
    }
    return pointer;
}

struct first_error {
    char *message;              /* NULL until there is an error. */
    long line;
};

/* Keeps the first error in 'first_'; later ones follow from it. */
static void
keep_first_error(void *first_, reported_error *error)
{
    struct first_error *first = first_;

    if (!first->message && error->level >= XML_ERR_ERROR) {
        const char *text = error->message ? error->message : "error";

        first->line = error->line;
        first->message = xasprintf(
            "%.*s; %s", (int) strcspn(text, "\n"), text,
            error->code == XML_NS_ERR_UNDEFINED_NAMESPACE
            ? "declare it with an xmlns attribute of the root element"
            : "give well-formed XML");
    }
}

/* Parses 'text', of at most INT_MAX bytes in any encoding that it declares.
 * Returns NULL and stores the document in '*docp', or returns a message that
 * the caller frees.  '*linep' gets the message's line, or 0. */
char *
xml_parse(const char *text, size_t size, xmlDoc **docp, long *linep)
{
    struct first_error first = { };

    /* Without XML_PARSE_NOENT and XML_PARSE_DTDLOAD nothing is loaded. */
    xmlSetStructuredErrorFunc(&first, keep_first_error);
    *docp = xmlReadMemory(text, (int) size, NULL, NULL,
                          XML_PARSE_NONET | XML_PARSE_BIG_LINES);
    xmlSetStructuredErrorFunc(NULL, NULL);

    char *error = first.message;
    *linep = first.line;
    if (!error && !*docp) {
        error = xasprintf("it is not XML; give well-formed XML");
    } else if (!error && (*docp)->intSubset) {
        error = xasprintf("it has a DOCTYPE, whose entities are not read; "
                          "write them out and remove it");
    }
    if (error) {
        xmlFreeDoc(*docp);
        *docp = NULL;
    }
    return error;
}

/* Returns 'doc' as a new string in UTF-8. */
char *
xml_format(xmlDoc *doc)
{
    bool has_declaration = doc->standalone != -1;
    xmlBuffer *buffer = allocated(xmlBufferCreate());
    xmlSaveCtxt *save = allocated(xmlSaveToBuffer(
        buffer, "UTF-8",
        XML_SAVE_AS_XML | (has_declaration ? 0 : XML_SAVE_NO_DECL)));

    if (xmlSaveDoc(save, doc) < 0 || xmlSaveClose(save) < 0) {
        allocated(NULL);
    }

    char *text = xasprintf("%s", (const char *) xmlBufferContent(buffer));
    xmlBufferFree(buffer);
    return text;
}

bool
xml_is(const xmlNode *node, const char *uri, const char *name)
{
    return node && xmlStrEqual(node->name, BAD_CAST name)
           && xmlStrEqual(node->ns ? node->ns->href : NULL, BAD_CAST uri);
}

/* Returns the first child of 'parent' with 'name' and no namespace, or
 * NULL. */
xmlNode *
xml_child(xmlNode *parent, const char *name)
{
    XML_FOR_EACH (child, parent) {
        if (xml_is(child, NULL, name)) {
            return child;
        }
    }
    return NULL;
}

/* Returns the value of 'attribute', which 'node' owns, or "" if it has none.
 * Without entities a value is a single text node. */
const char *
xml_get(const xmlNode *node, const char *attribute)
{
    const xmlAttr *attr = xmlHasNsProp(node, BAD_CAST attribute, NULL);

    return attr && attr->children && attr->children->content
           ? (const char *) attr->children->content : "";
}

bool
xml_has(const xmlNode *node, const char *attribute, const char *value)
{
    return !strcmp(xml_get(node, attribute), value);
}

void
xml_set(xmlNode *node, const char *attribute, const char *value)
{
    allocated(xmlSetProp(node, BAD_CAST attribute, BAD_CAST value));
}

static bool
is_blank(const xmlNode *node)
{
    return node && node->type == XML_TEXT_NODE && xmlIsBlankNode(node);
}

/* Returns the line break and the indentation before 'node'. */
static const char *
margin_of(const xmlNode *node)
{
    const char *margin = is_blank(node->prev)
        ? strrchr((const char *) node->prev->content, '\n') : NULL;

    return margin ? margin : "\n";
}

static xmlNode *
new_text(const xmlNode *parent, const char *text)
{
    return allocated(xmlNewDocText(parent->doc, BAD_CAST text));
}

/* Returns a new child of 'parent', on a line of its own before the child
 * 'next' or, if that is NULL, at the end. */
xmlNode *
xml_add(xmlNode *parent, xmlNode *next, xmlNs *ns, const char *name)
{
    const xmlNode *sibling = next ? next : xmlLastElementChild(parent);
    char *margin = sibling ? xasprintf("%s", margin_of(sibling))
                           : xasprintf("%s" INDENT_STEP, margin_of(parent));
    xmlNode *node = allocated(xmlNewDocNode(parent->doc, ns, BAD_CAST name,
                                            NULL));

    if (next) {
        xmlAddPrevSibling(next, node);
        xmlAddNextSibling(node, new_text(parent, margin));
    } else {
        if (!is_blank(parent->last)) {
            xmlAddChild(parent, new_text(parent, margin_of(parent)));
        }
        xmlAddPrevSibling(parent->last, node);
        xmlAddPrevSibling(node, new_text(parent, margin));
    }
    free(margin);
    return node;
}

/* Returns the child 'name' of 'parent', which is added if there is none. */
xmlNode *
xml_ensure(xmlNode *parent, const char *name)
{
    xmlNode *child = xml_child(parent, name);

    return child ? child : xml_add(parent, NULL, NULL, name);
}

/* Frees 'node' and the white space before it. */
void
xml_remove(xmlNode *node)
{
    xmlNode *margin = node->prev;

    if (is_blank(margin)) {
        xmlUnlinkNode(margin);
        xmlFreeNode(margin);
    }
    xmlUnlinkNode(node);
    xmlFreeNode(node);
}
