/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PROXMOX_ARGS_H
#define UTILITIES_VM_PROXMOX_ARGS_H 1

/* The setting "args" of a VM of Proxmox VE.
 * =========================================
 *
 * Proxmox VE appends its words to QEMU's command line.  It splits them with
 * Perl's shellwords(), which differs from a shell: a backslash quotes any
 * character between double quotes, and between single quotes it keeps the next
 * character from ending them.
 *
 * Place: proxmox.c and slots.c.
 *
 * Trust: the value is any string. */

#include <stddef.h>
#include <stdio.h>

struct conf;
struct conf_setting;

#define ARGS_MAX 1000

/* An option of QEMU that matters to the device, with its value, or else one
 * other word. */
struct arg {
    const char *option;         /* As "-device"; "" for another word. */
    char *value;                /* Without quotes. */
    const char *text;           /* Option and value as they are written. */
    size_t text_size;
    bool is_dropped;            /* The caller will write it anew. */
};

struct args {
    const struct conf_setting *setting;         /* NULL if there is none. */
    struct arg list[ARGS_MAX];
    size_t n;
};

/* Visits those that are not dropped. */
#define ARGS_FOR_EACH(ARG, ARGS)                                           \
    for (typeof(&(ARGS)->list[0]) (ARG) = (ARGS)->list;                    \
         (ARG) < (ARGS)->list + (ARGS)->n; (ARG)++)                        \
        if (!(ARG)->is_dropped)

void args_init(struct args *, struct conf *);
void args_uninit(struct args *);

char *args_get(const struct arg *, const char *option, const char *key);
bool args_has(const struct arg *, const char *option, const char *key,
              const char *wanted);
bool args_is(const struct arg *, const char *option, const char *type);

void args_write_word(FILE *, const char *word);

#endif /* utilities/vm/proxmox/args.h */
