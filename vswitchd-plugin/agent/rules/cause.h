/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_RULES_CAUSE_H
#define AGENT_RULES_CAUSE_H 1

/* Why traces may refuse a pair whose real packets pass.
 * =====================================================
 *
 * Each is a limit that Documentation/topics/rules.rst lists by its keyword.
 * Agents exchange the keywords, and "pvrdma/show" prints them.
 *
 * Place: walk.c finds one; rules.c reports it.  Pure. */

/* Of two that apply, the later one is named. */
enum cause {
    CAUSE_NONE,
    CAUSE_NO_ROUTER,
    CAUSE_MIDDLEBOX,
    CAUSE_CONTROLLER,
    CAUSE_HASH,
    CAUSE_MEDIA,
    CAUSE_OUTER_ROUTER,
    CAUSE_THIRD_HOST,
    CAUSE_NEIGHBOUR,
    CAUSE_LOOP,
    CAUSE_ACTION,
    N_CAUSES,
};

struct cause_words {
    const char *keyword;        /* NULL for CAUSE_NONE... */
    const char *what;           /* ...and so is this. */
    const char *remedy;
};

const struct cause_words *cause_get_words(enum cause);
enum cause cause_from_keyword(const char *);

#endif /* agent/rules/cause.h */
