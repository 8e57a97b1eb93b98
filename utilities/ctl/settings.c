/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/settings.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/setting.h"
#include "common/value.h"
#include "ctl/clean.h"
#include "ctl/outcome.h"
#include "ctl/pvctl.h"
#include "openvswitch/dynamic-string.h"
#include "util.h"

/* Returns the key of 'word', which ends at '=' if it has one, in the spelling
 * that rows have.  The caller frees it. */
char *
settings_normalize_key(const char *word)
{
    static const char *const synonyms[][2] = {
        { "tag", "vlan" },
        { "requested-host", "host" },
        { "port-group", "portgroup" },
        { "allowed-peers", "peers" },
        { "pvrdma-allowed-peers", "peers" },
        { "pvrdma-path", "path" },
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

/* Returns the malloc()ed list 'value' with clean items.  The command's first
 * argument is SWITCH or SWITCH/NAME. */
static char *
clean_peers(const struct ctl_context *ctx, const char *value)
{
    char *switch_ = xmemdup0(ctx->argv[1], strcspn(ctx->argv[1], "/"));
    struct ds list = DS_EMPTY_INITIALIZER;
    char *copy = xstrdup(value);
    char *save = NULL;

    for (char *s = strtok_r(copy, VALUE_SEPARATORS, &save); s;
         s = strtok_r(NULL, VALUE_SEPARATORS, &save)) {
        char *peer = clean_peer(switch_, s);

        ds_put_format(&list, "%s ", peer);
        free(peer);
    }
    free(copy);
    free(switch_);
    return ds_steal_cstr(&list);
}

static void
parse_peers(struct settings *s, struct ctl_context *ctx, const char *value)
{
    bool everybody;
    char *list = clean_peers(ctx, value);
    char *must = setting_parse_peers(list, &s->peers, &everybody);

    free(list);
    s->has_peers = true;
    if (must) {
        ctl_error(ctx, "peers %s", must);
        free(must);
    } else if (everybody) {
        sset_add(&s->peers, SETTING_EVERYBODY);
    } else if (sset_is_empty(&s->peers)) {
        ctl_error(ctx, "peers: the list is empty; name ports or addresses, "
                  "or give peers=nobody or peers=everybody");
    }
}

static void
parse_setting(struct settings *s, struct ctl_context *ctx, const char *key,
              const char *value)
{
    if (!strcmp(key, "peers")) {
        parse_peers(s, ctx, value);
    } else if (!value[0]) {
        ctl_error(ctx, "%s: the value is empty; \"port-unset\" and "
                  "\"portgroup-unset\" remove a setting", key);
    } else if (!strcmp(key, "vlan")) {
        pvctl_parse_vlan(ctx, value, &s->vlan);
    } else if (!strcmp(key, "host")) {
        s->host = value;
    } else if (!strcmp(key, "portgroup")) {
        s->group = value;
    } else {
        smap_add(&s->options, key, value);
    }
}

/* Fills '*s' from the command's arguments, beginning with 'first_arg'.
 * Returns false, with ctx->error set, on a mistake.  The caller must call
 * settings_uninit() in both cases. */
bool
settings_init(struct settings *s, struct ctl_context *ctx, int first_arg)
{
    struct sset seen = SSET_INITIALIZER(&seen);

    *s = (struct settings) { .vlan = -1 };
    sset_init(&s->peers);
    smap_init(&s->options);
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
            parse_setting(s, ctx, key, equals + 1);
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
    smap_destroy(&s->options);
}
