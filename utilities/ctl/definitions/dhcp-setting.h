/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CTL_DEFINITIONS_DHCP_SETTING_H
#define CTL_DEFINITIONS_DHCP_SETTING_H 1

/* The setting "dhcp" of ports and port groups.
 * ============================================
 *
 * Operators give and see it as an option, but the row has it in external_ids,
 * under DEFINITION_DHCP_KEY, so that released agents still create the port.
 *
 * Place: the commands write it to the options, and clean.c has it moved.
 * Each 'row' is a Port or a Port_Group.
 *
 * Thread-safety: one thread. */

struct ovsdb_idl_row;
struct smap;

void dhcp_setting_move(const struct ovsdb_idl_row *, struct smap *options);
bool dhcp_setting_remove(const struct ovsdb_idl_row *);
void dhcp_setting_inherit(const struct ovsdb_idl_row *, struct smap *options);
bool dhcp_setting_is_given(const struct ovsdb_idl_row *);

#endif /* ctl/definitions/dhcp-setting.h */
