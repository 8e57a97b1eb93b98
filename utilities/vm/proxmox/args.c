/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/proxmox/args.h"

#include <stdlib.h>
#include <string.h>

#include "tool/tool.h"
#include "vm/proxmox/conf.h"
#include "vm/qemu-option.h"

#define BLANKS " \t"

/* Copies the word at 'p' to 'word'.  Returns its end, or NULL if a quote or
 * backslash is left open. */
static const char *
read_word(const char *p, char *word)
{
    char quote = '\0';

    for (; *p && (quote || !strchr(BLANKS, *p)); p++) {
        if (*p == '\\') {
            if (quote == '\'') {
                *word++ = *p;
            }
            if (!*++p) {
                return NULL;
            }
            *word++ = *p;
        } else if (*p == quote) {
            quote = '\0';
        } else if (!quote && strchr("'\"", *p)) {
            quote = *p;
        } else {
            *word++ = *p;
        }
    }
    *word = '\0';
    return quote ? NULL : p;
}

/* Returns the usual spelling of the option 'word', or "" for another word. */
static const char *
find_option(const char *word)
{
    static const char *const options[] = {
        "-chardev", "-device", "-m", "-machine", "-mem-path", "-netdev",
        "-numa", "-object",
    };

    word += !strncmp(word, "--", 2);
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (!strcmp(word, options[i])) {
            return options[i];
        }
    }
    return strcmp(word, "-M") != 0 ? "" : "-machine";
}

/* Splits the setting "args" of 'conf', or refuses it.  The caller calls
 * args_uninit() in either case. */
void
args_init(struct args *args, struct conf *conf)
{
    args->setting = conf_get(conf, "args");
    args->n = 0;

    const char *p = args->setting ? args->setting->value : "";
    char *word = xasprintf("%s", p);            /* Enough room. */
    const char *flaw = NULL;

    while (*p && !flaw) {
        const char *end = read_word(p, word);
        const char *option = end ? find_option(word) : "";

        if (option[0] && *end) {
            end = read_word(end + strspn(end, BLANKS), word);
        } else if (option[0]) {
            flaw = "the last option has no value; add one";
        }
        if (!end) {
            flaw = "a quote or backslash is left open; close it";
        } else if (args->n == ARGS_MAX) {
            flaw = "it has too many words; remove some";
        } else {
            args->list[args->n++] = (struct arg) {
                .option = option,
                .value = xasprintf("%s", word),
                .text = p,
                .text_size = end - p,
            };
            p = end + strspn(end, BLANKS);
        }
    }
    if (flaw) {
        conf_refuse(conf, args->setting, "%s", flaw);
    }
    free(word);
}

void
args_uninit(struct args *args)
{
    for (size_t i = 0; i < args->n; i++) {
        free(args->list[i].value);
    }
}

/* Returns the property 'key' of 'arg' as a new string.  Returns NULL if there
 * is none, or 'arg' is another option than 'option'. */
char *
args_get(const struct arg *arg, const char *option, const char *key)
{
    return strcmp(arg->option, option) != 0
           ? NULL : qemu_option_get(arg->value, key);
}

bool
args_has(const struct arg *arg, const char *option, const char *key,
         const char *wanted)
{
    char *value = args_get(arg, option, key);
    bool equal = value && !strcmp(value, wanted);

    free(value);
    return equal;
}

/* Returns true if 'arg' is a "-device" or "-object" of 'type'. */
bool
args_is(const struct arg *arg, const char *option, const char *type)
{
    size_t n = strlen(type);

    return args_has(arg, option, "driver", type)
           || args_has(arg, option, "qom-type", type)
           || (!strcmp(arg->option, option) && !strncmp(arg->value, type, n)
               && (!arg->value[n] || arg->value[n] == ','));
}

/* Writes 'word', which is not empty, so that both Perl and a shell read it
 * back. */
void
args_write_word(FILE *out, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ,.:=/_-";
    const char *quote = word[strspn(word, plain)] ? "'" : "";

    fputs(quote, out);
    for (const char *p = word; *p; p++) {
        if (*p == '\'' || (*p == '\\' && (!p[1] || strchr("'\\", p[1])))) {
            fprintf(out, "'\\%c'", *p);
        } else {
            fputc(*p, out);
        }
    }
    fputs(quote, out);
}
