/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Every order in which the messages of a binding can arrive, with up to two
 * faults at any point, or as many as the argument says.  The search is
 * breadth first, so the order that it prints for a failure is a shortest
 * one. */

#include <config.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/cunit-run.h"
#include "unit/agent/binding-model.h"
#include "util.h"

#define TIMER UINT8_MAX         /* In place of a move. */

static int n_faults = 2;

/* How a state was reached first. */
struct origin {
    uint32_t parent;
    uint8_t move;
};

struct level {
    struct model *models;
    size_t n, allocated;
};

struct search {
    uint64_t *seen;             /* An open-addressed set of hashes. */
    size_t mask;
    struct origin *origins;     /* By the order of discovery. */
    size_t n_states, allocated;
    struct level next;
};

static uint64_t
hash_model(const struct model *m)
{
    uint64_t words[DIV_ROUND_UP(sizeof *m, 8)] = { 0 };
    uint64_t hash = 0;

    memcpy(words, m, sizeof *m);
    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        hash = (hash ^ words[i]) * UINT64_C(0x9e3779b97f4a7c15);
        hash ^= hash >> 29;
    }
    return hash | 1;
}

static bool
add_hash(uint64_t *set, size_t mask, uint64_t hash)
{
    size_t i = hash >> 1 & mask;

    while (set[i] && set[i] != hash) {
        i = (i + 1) & mask;
    }

    bool is_new = !set[i];
    set[i] = hash;
    return is_new;
}

static void
grow_set(struct search *s)
{
    size_t mask = s->mask * 2 + 1;
    uint64_t *seen = xcalloc(mask + 1, sizeof *seen);

    for (size_t i = 0; s->seen && i <= s->mask; i++) {
        if (s->seen[i]) {
            add_hash(seen, mask, s->seen[i]);
        }
    }
    free(s->seen);
    s->seen = seen;
    s->mask = mask;
}

static void
discover(struct search *s, const struct model *m, size_t parent, uint8_t move)
{
    if (s->n_states * 2 >= s->mask) {
        grow_set(s);
    }
    if (!add_hash(s->seen, s->mask, hash_model(m))) {
        return;
    }
    if (s->n_states == s->allocated) {
        s->origins = x2nrealloc(s->origins, &s->allocated, sizeof *s->origins);
    }
    s->origins[s->n_states++] = (struct origin) { parent, move };
    if (s->next.n == s->next.allocated) {
        s->next.models = x2nrealloc(s->next.models, &s->next.allocated,
                                    sizeof *m);
    }
    memcpy(&s->next.models[s->next.n++], m, sizeof *m);
}

/* Discovers what follows 'm', the state 'index'.  Returns what is wrong with
 * it, or NULL. */
static const char *
expand(struct search *s, const struct model *m, size_t index)
{
    bool is_at_rest = true;
    struct model next;

    memcpy(&next, m, sizeof next);
    for (unsigned int move = 0; move < model_n_moves; move++) {
        if (model_move(&next, move)) {
            is_at_rest &= model_is_fault(move);
            discover(s, &next, index, move);
            memcpy(&next, m, sizeof next);
        }
    }
    if (is_at_rest && model_expire_timer(&next)) {
        discover(s, &next, index, TIMER);
        return NULL;
    }
    return is_at_rest ? model_judge(m) : NULL;
}

/* Takes 'm' from the first state to the state 'index', and prints the way. */
static void
replay(const struct search *s, size_t index, struct model *m)
{
    uint8_t moves[1000];
    size_t n = 0;

    for (; index && n < sizeof moves; index = s->origins[index].parent) {
        moves[n++] = s->origins[index].move;
    }
    while (n--) {
        if (moves[n] == TIMER) {
            printf("a timer expires");
            model_expire_timer(m);
        } else {
            model_print_move(m, moves[n]);
            model_move(m, moves[n]);
        }
        model_print(m);
    }
}

static void
explore(bool is_local, bool has_adapters, int sender)
{
    struct search s = { .mask = 0 };
    const char *problem = NULL;
    struct model first;
    size_t index = 0;

    model_init(&first, is_local, has_adapters, sender, n_faults);
    discover(&s, &first, 0, 0);
    while (s.next.n && !problem) {
        struct level level = s.next;

        s.next = (struct level) { .n = 0 };
        for (size_t i = 0; i < level.n && !problem; i++) {
            problem = expand(&s, &level.models[i], index++);
        }
        free(level.models);
    }
    printf("%"PRIuSIZE" states ", s.n_states);
    if (problem) {
        printf("\nside %d sends, and %s:\n", sender, problem);
        replay(&s, index - 1, &first);
    }
    CU_ASSERT_PTR_NULL(problem);
    free(s.next.models);
    free(s.origins);
    free(s.seen);
}

static void
test_binding_on_one_host(void)
{
    explore(true, false, 0);
}

static void
test_binding_between_hosts(void)
{
    explore(false, false, 0);
    explore(false, false, 1);
}

static void
test_binding_with_adapters(void)
{
    explore(false, true, 0);
    explore(false, true, 1);
}

int
main(int argc, char *argv[])
{
    if (argc > 2 || (argc == 2 && !str_to_int(argv[1], 10, &n_faults))) {
        ovs_fatal(0, "usage: %s [FAULTS]", argv[0]);
    }
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("binding", NULL, NULL);
    CU_ADD_TEST(suite, test_binding_on_one_host);
    CU_ADD_TEST(suite, test_binding_between_hosts);
    CU_ADD_TEST(suite, test_binding_with_adapters);
    return cunit_run();
}
