/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/peer/far-forms.h"

#include <string.h>

#include "agent/peer/far-json.h"
#include "openvswitch/shash.h"
#include "util.h"
#include "wire/marks.h"
#include "wire/port-msg-cm.h"

enum kind { NUMBER, TEXT, NAME, ID, GID, GROUP, LIST };

struct member {
    const char *name;           /* NULL ends a form. */
    enum kind kind;
    uint32_t min, max;          /* Of a NUMBER. */
};

#define RANGE(KEY, MIN, MAX) { KEY, NUMBER, MIN, MAX }
#define WORD(KEY) RANGE(KEY, 0, UINT32_MAX)
#define QPN(KEY) RANGE(KEY, 0, 0xffffff)
#define MAX_ERRNO 4095

#define CHANNEL { "channel", ID }
#define LANE CHANNEL, RANGE("lane", 0, PORT_CHANNEL_MAX_LANES - 1)
#define QPNS QPN("qpn"), QPN("peer_qpn")
#define PORT { "switch", NAME }, { "port", NAME }
#define SENDER PORT, { "gid", GID }, { "session", ID }
#define SESSIONS { "from_session", ID }, { "to_session", ID }
#define ENDS { "switch", NAME }, { "from_port", NAME }, SESSIONS,       \
             { "from_gid", GID }, { "to_gid", GID }
#define TRANSPORT LANE, WORD("attempt"), { "gid", GID }, QPN("qpn"),    \
                  QPN("bulk_qpn"), QPN("psn"), WORD("mtu"),             \
                  RANGE("lid", 0, UINT16_MAX)
#define CM { "gid", GID }, { "endpoint", ID }, { "peer_gid", GID },     \
           { "peer", ID }, WORD("service"), { "data", TEXT },           \
           RANGE("tries", 0, CM_MAX_TRIES), RANGE("size", 0, PORT_CM_MAX_DATA)
#define FORM(METHOD, ...)                                               \
    { METHOD, (const struct member[]) { __VA_ARGS__, { NULL } } }

static const struct {
    const char *method;
    const struct member *members;
} forms[] = {
    FORM("cm", PORT, CM),
    FORM("cm-failed", CM, RANGE("error", 1, MAX_ERRNO)),
    FORM("wish", SENDER, QPNS, { "peer_gid", GID }, RANGE("qp_type", 0, 255)),
    FORM("unwish", PORT, QPN("qpn")),
    FORM("answer", { "port", NAME }, QPN("qpn"), { "guest_reason", TEXT },
         { "reason", TEXT }, RANGE("answer", 1, PORT_ANSWER_REFUSED)),
    FORM("bind", CHANNEL, QPNS),
    FORM("bound", CHANNEL, QPNS),
    FORM("await", CHANNEL, QPNS),
    FORM("unbind", CHANNEL, QPNS),
    FORM("move", CHANNEL, QPNS),
    FORM("moved", CHANNEL, QPNS),
    FORM("open", LANE, WORD("generation"), ENDS),
    FORM("opened", LANE),
    FORM("later", LANE),
    FORM("refused", CHANNEL),
    FORM("close", CHANNEL),
    FORM("broken", LANE, WORD("generation")),
    FORM("want", ENDS),
    FORM("want-lane", CHANNEL, RANGE("lanes", 0, PORT_CHANNEL_MAX_LANES)),
    FORM("marks", CHANNEL, RANGE("count", 1, PORT_MSG_MAX_MARKS)),
    FORM("hca-qp", CHANNEL, QPNS, WORD("state"), WORD("hca_qpn"), WORD("psn"),
         WORD("error"), WORD("to")),
    FORM("hca-key", CHANNEL, WORD("op"), WORD("rkey"), WORD("hca_rkey"),
         WORD("error")),
    FORM("stale", CHANNEL),
    FORM("transport-open", TRANSPORT),
    FORM("transport-opened", TRANSPORT),
    FORM("transport-end", LANE, WORD("attempt"), RANGE("error", 0, MAX_ERRNO)),
    FORM("resolve", SENDER, QPNS, { "peer_gid", GID }),
    FORM("resolved", { "session", ID }, QPNS, { "peer_gid", GID }),
    FORM("rules", PORT, { "peer_port", NAME }, { "gid", GID },
         { "peer_gid", GID }, RANGE("out", 0, MAX_FINDING),
         RANGE("in", 0, MAX_FINDING), { "out_reason", TEXT },
         { "in_reason", TEXT }),
    FORM("unwanted", SESSIONS),
    FORM("mcast", SENDER, { "mgid", GROUP }),
    FORM("unmcast", SENDER, { "mgid", GROUP }),
    FORM("members", { "session", ID }, { "mgid", GROUP }, { "members", LIST }),
};

static bool
is_valid(const struct member *m, const struct json *params)
{
    const struct json *list = NULL;
    uint32_t number = 0;
    uint8_t bytes[16];

    switch (m->kind) {
    case NUMBER:
        return far_get_number(params, m->name, m->max, &number)
               && number >= m->min;
    case TEXT:
        return far_get_string(params, m->name);
    case NAME:
        return far_get_name(params, m->name);
    case ID:
        return far_get_bytes(params, m->name, bytes, sizeof bytes);
    case GID:
    case GROUP:
        return far_get_gid(params, m->name, bytes)
               && (m->kind == GID || bytes[0] == 0xff);
    default:
        list = shash_find_data(json_object(params), m->name);
        return list && list->type == JSON_ARRAY;
    }
}

/* Returns the name of a member that the object 'params' lacks for 'method', or
 * has wrong, or NULL. */
const char *
far_forms_check(const char *method, const struct json *params)
{
    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        if (!strcmp(method, forms[i].method)) {
            const struct member *m = forms[i].members;

            while (m->name && is_valid(m, params)) {
                m++;
            }
            return m->name;
        }
    }
    return NULL;
}
