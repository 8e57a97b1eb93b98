/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef UTILITIES_VM_PROXMOX_CONF_H
#define UTILITIES_VM_PROXMOX_CONF_H 1

/* The configuration file of a VM of Proxmox VE.
 * =============================================
 *
 *     #A description.
 *     memory: 2048
 *     numa: 1
 *
 *     [PENDING]
 *     delete: numa
 *     memory: current=4096
 *
 *     [name-of-a-snapshot]
 *     memory: 1024
 *
 * This module gives the settings of the VM's next start: the first section
 * with the changes of [PENDING].  Other sections do not count.
 *
 * Place: proxmox.c, slots.c and args.c.
 *
 * Trust: the file is any bytes.  Values have no control character but tabs. */

#include <stddef.h>

#define CONF_MAX_SIZE (1 << 20)         /* That of a file in /etc/pve. */

struct conf_setting {
    const char *key;
    const char *value;          /* Not empty. */
    unsigned int line;          /* From 1. */
    bool is_pending;
};

struct conf {
    const char *name;           /* The file's, for messages. */
    char *text;                 /* Holds the keys and values. */
    struct conf_setting *settings;
    size_t n_settings;
    bool refused;               /* conf_refuse() was called. */
};

bool conf_init(struct conf *, const char *name, const char *data, size_t size);
void conf_uninit(struct conf *);

const struct conf_setting *conf_get(const struct conf *, const char *key);
const struct conf_setting *conf_get_any(const struct conf *, const char *stem,
                                        unsigned int first, unsigned int n);
char *conf_property(const struct conf_setting *, const char *name,
                    bool is_default);
bool conf_lists(const struct conf_setting *, const char *word);
int conf_boolean(const char *value);

/* Both log a line about a setting, or about the file if that is NULL. */
void conf_note(const struct conf *, const struct conf_setting *,
               const char *format, ...) __attribute__((format(printf, 3, 4)));
#define conf_refuse(CONF, ...) \
    ((CONF)->refused = true, conf_note(CONF, __VA_ARGS__))

#endif /* utilities/vm/proxmox/conf.h */
