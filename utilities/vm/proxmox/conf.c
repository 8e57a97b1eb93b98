/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/proxmox/conf.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "tool/tool.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define REMEDY "give the VM's file in /etc/pve/qemu-server"

void
conf_note(const struct conf *conf, const struct conf_setting *setting,
          const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (setting) {
        tool_log("%s: line %u: %s: %s", conf->name, setting->line,
                 setting->key, text);
    } else {
        tool_log("%s: %s", conf->name, text);
    }
}

/* Splits 'line', which has no white space at its end, into 'setting'.  Returns
 * false if it is not "key: value". */
static bool
split_line(char *line, struct conf_setting *setting)
{
    char *p = line + strspn(line, "abcdefghijklmnopqrstuvwxyz_-");

    p += strspn(p, "0123456789");
    if (!islower((unsigned char) line[0]) || *p != ':') {
        return false;
    }
    *p++ = '\0';
    setting->key = line;
    setting->value = p + strspn(p, " \t");
    for (; *p; p++) {
        if (iscntrl((unsigned char) *p) && *p != '\t') {
            return false;
        }
    }
    return true;
}

static void
parse(struct conf *conf, char *rest)
{
    struct conf_setting setting = { .line = 0 };
    bool counts = true;

    while (rest && !conf->refused) {
        char *line = strsep(&rest, "\n");
        size_t n = strlen(line);

        setting.line++;
        while (n && isspace((unsigned char) line[n - 1])) {
            line[--n] = '\0';
        }
        if (line[0] == '[' && line[n - 1] == ']') {
            counts = setting.is_pending = !strcasecmp(line, "[pending]");
        } else if (!counts || !n || line[0] == '#') {
            continue;
        } else if (!split_line(line, &setting)) {
            conf_refuse(conf, NULL, "line %u: this is not \"key: value\" in "
                        "plain text; correct the line, or " REMEDY,
                        setting.line);
        } else if (setting.value[0]) {
            conf->settings[conf->n_settings++] = setting;
        }
    }
}

/* Reads the 'size' bytes of 'data'.  Returns false after a message if they are
 * no such file.  The caller calls conf_uninit() in either case. */
bool
conf_init(struct conf *conf, const char *name, const char *data, size_t size)
{
    *conf = (struct conf) { .name = name };
    if (size > CONF_MAX_SIZE) {
        conf_refuse(conf, NULL, "it is larger than %d MiB; " REMEDY,
                    CONF_MAX_SIZE >> 20);
        return false;
    }
    if (memchr(data, '\0', size)) {
        conf_refuse(conf, NULL, "it is not text in UTF-8; " REMEDY);
        return false;
    }
    conf->text = strndup(data, size);
    conf->settings = calloc(size / strlen("k:v") + 1, sizeof *conf->settings);
    if (!conf->text || !conf->settings) {
        fatal(tool_failure, "out of memory");
    }

    size_t n = strlen(BYTE_ORDER_MARK);
    bool has_mark = !strncmp(conf->text, BYTE_ORDER_MARK, n);

    parse(conf, conf->text + (has_mark ? n : 0));
    if (!conf->refused && !conf->n_settings) {
        conf_refuse(conf, NULL, "it has no settings; " REMEDY);
    }
    return !conf->refused;
}

void
conf_uninit(struct conf *conf)
{
    free(conf->settings);
    free(conf->text);
}

/* Returns true if 'setting', which may be NULL, is a list with 'word'.  An "!"
 * before a key in "delete" only forces the deletion. */
bool
conf_lists(const struct conf_setting *setting, const char *word)
{
    for (const char *p = setting ? setting->value : ""; *p;) {
        size_t n = strcspn(p, ",;! \t");

        if (n == strlen(word) && !strncmp(p, word, n)) {
            return true;
        }
        p += n + !n;
    }
    return false;
}

/* A later line replaces an earlier one. */
static const struct conf_setting *
find_last(const struct conf *conf, const char *key, bool is_pending)
{
    for (size_t i = conf->n_settings; i--;) {
        const struct conf_setting *setting = &conf->settings[i];

        if (setting->is_pending == is_pending && !strcmp(setting->key, key)) {
            return setting;
        }
    }
    return NULL;
}

/* Returns the setting 'key', or NULL. */
const struct conf_setting *
conf_get(const struct conf *conf, const char *key)
{
    const struct conf_setting *pending = find_last(conf, key, true);

    return pending || conf_lists(find_last(conf, "delete", true), key)
           ? pending : find_last(conf, key, false);
}

/* Returns the first of 'n' numbered settings that exists, or NULL.  "net", 2
 * and 2 ask for net2 and net3. */
const struct conf_setting *
conf_get_any(const struct conf *conf, const char *stem, unsigned int first,
             unsigned int n)
{
    const struct conf_setting *setting = NULL;

    for (unsigned int i = first; !setting && i < first + n; i++) {
        char *key = xasprintf("%s%u", stem, i);

        setting = conf_get(conf, key);
        free(key);
    }
    return setting;
}

/* Returns the property 'name' of 'setting', which may be NULL, as a new
 * string, or NULL.  The default property needs no name: in "q35,viommu=intel"
 * that is "type". */
char *
conf_property(const struct conf_setting *setting, const char *name,
              bool is_default)
{
    size_t skip = strlen(name) + 1;

    for (const char *p = setting ? setting->value : ""; *p;) {
        size_t n = strcspn(p, ",");

        if (!strncmp(p, name, skip - 1) && p[skip - 1] == '=') {
            return xasprintf("%.*s", (int) (n - skip), p + skip);
        }
        if (is_default && n && !memchr(p, '=', n)) {
            return xasprintf("%.*s", (int) n, p);
        }
        p += n + !n;
    }
    return NULL;
}

/* Returns 1 or 0 for a Boolean 'value', 0 for NULL, and otherwise -1. */
int
conf_boolean(const char *value)
{
    static const char *const words[] = {
        "0", "1", "no", "yes", "off", "on", "false", "true",
    };

    for (size_t i = 0; value && i < sizeof words / sizeof *words; i++) {
        if (!strcasecmp(value, words[i])) {
            return (int) (i % 2);
        }
    }
    return value ? -1 : 0;
}
