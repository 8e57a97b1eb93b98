/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/definitions/dhcp-setting.h"

#include <stdlib.h>

#include "common/definition.h"
#include "common/value.h"
#include "ctl/db/pvctl.h"
#include "ovsdb-idl-provider.h"
#include "smap.h"

static const struct pvrec_port *
as_port(const struct ovsdb_idl_row *row)
{
    return row->table->class_ == &pvrec_table_port
           ? CONTAINER_OF(row, struct pvrec_port, header_) : NULL;
}

static const struct pvrec_port_group *
as_group(const struct ovsdb_idl_row *row)
{
    return CONTAINER_OF(row, struct pvrec_port_group, header_);
}

static const struct smap *
get_ids(const struct ovsdb_idl_row *row)
{
    const struct pvrec_port *port = as_port(row);

    return port ? &port->external_ids : &as_group(row)->external_ids;
}

/* Stores 'value', or none if it is NULL.  Returns true if that is a change. */
static bool
store(const struct ovsdb_idl_row *row, const char *value)
{
    const struct pvrec_port *port = as_port(row);
    struct smap ids;

    if (nullable_string_is_equal(value, smap_get(get_ids(row),
                                                 DEFINITION_DHCP_KEY))) {
        return false;
    }
    smap_clone(&ids, get_ids(row));
    smap_remove(&ids, DEFINITION_DHCP_KEY);
    if (value) {
        smap_add(&ids, DEFINITION_DHCP_KEY, value);
    }
    if (port) {
        pvrec_port_verify_external_ids(port);
        pvrec_port_set_external_ids(port, &ids);
    } else {
        pvrec_port_group_verify_external_ids(as_group(row));
        pvrec_port_group_set_external_ids(as_group(row), &ids);
    }
    smap_destroy(&ids);
    return true;
}

/* Moves the setting from 'options', which are to be those of 'row', to its
 * place.  A wrong value stays, for inherit.c to refuse. */
void
dhcp_setting_move(const struct ovsdb_idl_row *row, struct smap *options)
{
    const char *value = smap_get(options, "dhcp");
    bool on = false;
    char *must = value ? value_parse_bool(value, &on) : NULL;

    if (value && !must) {
        store(row, on ? "true" : "false");
        smap_remove(options, "dhcp");
    }
    free(must);
}

/* Removes the stored setting of 'row'.  Returns false if there was none. */
bool
dhcp_setting_remove(const struct ovsdb_idl_row *row)
{
    return store(row, NULL);
}

/* Adds the stored setting of 'row', or else that of its group, to
 * 'options'. */
void
dhcp_setting_inherit(const struct ovsdb_idl_row *row, struct smap *options)
{
    const struct pvrec_port *port = as_port(row);
    const struct pvrec_port_group *group
        = (port && port->port_group
           ? pvctl_group_find(port->switch_, port->port_group) : NULL);

    definition_add_dhcp(get_ids(row), options);
    if (group) {
        definition_add_dhcp(&group->external_ids, options);
    }
}

/* Has 'row' or its group the setting, be it true or false? */
bool
dhcp_setting_is_given(const struct ovsdb_idl_row *row)
{
    struct smap options = SMAP_INITIALIZER(&options);

    dhcp_setting_inherit(row, &options);

    bool is_given = !smap_is_empty(&options);
    smap_destroy(&options);
    return is_given;
}
