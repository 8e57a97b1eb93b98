/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/settings.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/peer-list.h"
#include "common/setting.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ctl/definitions/arrays.h"
#include "ctl/definitions/clean.h"
#include "ctl/definitions/outcome.h"
#include "util.h"

/* Returns the key of 'word', which ends at '=' if it has one, in the spelling
 * that rows have.  The caller frees it. */
char *
settings_normalize_key(const char *word)
{
    static const char *const synonyms[][2] = {
        { "tag", "vlan" },
        { "requested-host", "host" },
        { "hosts", "host" },
        { "array", "arrays" },
        { "port-group", "portgroup" },
        { "allowed-peers", "peers" },
        { "pvrdma-allowed-peers", "peers" },
        { "pvrdma-path", "path" },
        { "pvrdma-protect-traffic", "protect-traffic" },
    };
    static const char prefix[] = "options:";

    if (!strncasecmp(word, prefix, strlen(prefix))) {
        word += strlen(prefix);
    }
    char *key = xmemdup0(word, strcspn(word, "="));
    for (char *p = key; *p; p++) {
        *p = (char) (*p == '_' ? '-' : tolower((unsigned char) *p));
    }
    for (size_t i = 0; i < ARRAY_SIZE(synonyms); i++) {
        if (!strcmp(key, synonyms[i][0])) {
            free(key);
            return xstrdup(synonyms[i][1]);
        }
    }
    return key;
}

/* Checks that 'name' can name a new object of 'kind'.  Returns false, with
 * ctx->error set, if it cannot. */
bool
settings_check_name(struct ctl_context *ctx, const char *kind,
                    const char *name)
{
    char *text = outcome_escape(name);
    bool ok = name[0] && !strpbrk(name, "/=, ") && !strcmp(text, name);

    if (!ok) {
        ctl_error(ctx, "\"%s\" cannot name %s: choose a name without spaces, "
                  "control characters, '/', '=' and ','", text, kind);
    }
    free(text);
    return ok;
}

/* Adds 'word' to the peers.  A name stays as it was typed until clean.c
 * knows all ports and groups of the transaction. */
static void
add_peer(struct settings *s, struct ctl_context *ctx, const char *word)
{
    char *peer = clean_peer(s->switch_, word);
    char *clean = NULL;
    char *must = setting_parse_peer(peer, &clean);

    if (must) {
        ctl_error(ctx, "peers %s, not \"%s\"", must, word);
    } else {
        sset_add(&s->peers, (peer_list_is_port(clean)
                             || peer_list_get_group(clean) ? word : clean));
    }
    free(must);
    free(clean);
    free(peer);
}

static void
parse_peers(struct settings *s, struct ctl_context *ctx, const char *value)
{
    char *copy = xstrdup(value);
    char *save = NULL;

    s->has_peers = true;
    for (char *word = strtok_r(copy, VALUE_SEPARATORS, &save);
         word && !ctx->error; word = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        add_peer(s, ctx, word);
    }
    free(copy);
    if (ctx->error) {
        return;
    }
    if (sset_is_empty(&s->peers)) {
        ctl_error(ctx, "peers: the list is empty; name ports or addresses, "
                  "or give peers=nobody or peers=everybody");
    } else if (sset_count(&s->peers) > 1
               && sset_contains(&s->peers, SETTING_EVERYBODY)) {
        ctl_error(ctx, "peers must have \"" SETTING_EVERYBODY "\" alone");
    }
}

/* Adds a setting with a normalized 'key'.  'value' must outlive 's'.  Sets
 * ctx->error on a mistake. */
void
settings_add(struct settings *s, struct ctl_context *ctx, const char *key,
             const char *value)
{
    if (!strcmp(key, "peers")) {
        parse_peers(s, ctx, value);
    } else if (!value[0]) {
        ctl_error(ctx, "%s: the value is empty; \"port-unset\" and "
                  "\"portgroup-unset\" remove a setting", key);
    } else if (!strcmp(key, "vlan")) {
        pvctl_parse_vlan(ctx, value, &s->vlan);
    } else if (!strcmp(key, "arrays")) {
        arrays_parse(ctx, value, &s->arrays);
    } else if (!strcmp(key, "host")) {
        s->host = value;
    } else if (!strcmp(key, "portgroup")) {
        s->group = value;
    } else {
        smap_add(&s->options, key, value);
    }
}

/* Initializes '*s' for an object of 'switch_', which must outlive it. */
void
settings_init_empty(struct settings *s, const char *switch_)
{
    *s = (struct settings) { .switch_ = switch_, .vlan = -1 };
    sset_init(&s->peers);
    sset_init(&s->arrays);
    smap_init(&s->options);
}

/* Fills '*s' from the command's arguments, beginning with 'first_arg'.
 * Returns false, with ctx->error set, on a mistake.  The caller must call
 * settings_uninit() in both cases. */
bool
settings_init(struct settings *s, struct ctl_context *ctx, const char *switch_,
              int first_arg)
{
    struct sset seen = SSET_INITIALIZER(&seen);

    settings_init_empty(s, switch_);
    for (int i = first_arg; i < ctx->argc && !ctx->error; i++) {
        const char *word = ctx->argv[i];
        const char *equals = strchr(word, '=');
        char *key = settings_normalize_key(word);
        char *text = outcome_escape(word);

        if (strcmp(text, word)) {
            ctl_error(ctx, "%s: a setting cannot have control characters; "
                      "remove them", text);
        } else if (!equals || !key[0]) {
            ctl_error(ctx, "%s: a setting has the form KEY=VALUE, such as "
                      "vlan=20; \"--\" separates commands", word);
        } else if (!sset_add(&seen, key)) {
            ctl_error(ctx, "%s is given twice; give it once, a list with "
                      "commas", key);
        } else {
            settings_add(s, ctx, key, equals + 1);
        }
        free(text);
        free(key);
    }
    sset_destroy(&seen);
    return !ctx->error;
}

void
settings_uninit(struct settings *s)
{
    sset_destroy(&s->peers);
    sset_destroy(&s->arrays);
    smap_destroy(&s->options);
}

/* Applies 's', the settings of a switch, to 'options', as in Switch:options.
 * Sets ctx->error on a mistake. */
void
settings_apply_to_switch(const struct settings *s, struct ctl_context *ctx,
                         struct smap *options)
{
    const char *protect = smap_get(&s->options, "protect-traffic");
    const char *path = smap_get(&s->options, "path");

    if (!settings_are_options(s)
        || smap_count(&s->options) > (size_t) !!path + !!protect) {
        ctl_error(ctx, "the settings of a switch are path and "
                  "protect-traffic; give others to a port group or a port");
        return;
    }
    if (path && value_is_word(path, "auto")) {
        smap_remove(options, "pvrdma-path");
    } else if (path) {
        smap_replace(options, "pvrdma-path", path);
    }
    if (protect) {
        smap_replace(options, SETTING_PROTECT_TRAFFIC, protect);
    }
}

/* Returns true unless a VLAN, a host, a group, peers or arrays are given. */
bool
settings_are_options(const struct settings *s)
{
    return s->vlan < 0 && !s->host && !s->group && !s->has_peers
           && sset_is_empty(&s->arrays);
}

/* Does 'sw' refuse changes that end traffic?  It does unless an operator's
 * value says no. */
bool
settings_protect_traffic(const struct pvrec_switch *sw)
{
    const char *value = smap_get(&sw->options, SETTING_PROTECT_TRAFFIC);
    bool protect = true;

    if (value && !sw->created_by[0]) {
        free(value_parse_bool(value, &protect));
    }
    return protect;
}
