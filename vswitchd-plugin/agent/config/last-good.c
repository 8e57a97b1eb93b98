/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/last-good.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/complaints.h"
#include "agent/config/state-writer.h"
#include "common/definition.h"
#include "common/port-options.h"
#include "common/roce-options.h"
#include "common/setting.h"
#include "common/state-file.h"
#include "common/uplink-options.h"
#include "common/value.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "uuid.h"
#include "vswitch-idl.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_last_good);

#define PEERS_NAME "allowed-peers"
#define PEERS_KEY "pvrdma-" PEERS_NAME

static struct shash entries = SHASH_INITIALIZER(&entries);  /* By name. */
static struct json *records;    /* The file's object; NULL until it is read. */
static bool unsaved;            /* Could the file not be used? */

static bool
is_port(const struct ovsrec_interface *iface)
{
    return !strcmp(iface->type, "pvrdma");
}

/* Returns NULL or a malloc()ed sentence about a mistake in 'options'. */
static char *
check_options(const struct ovsrec_interface *iface, const struct smap *options)
{
    struct uplink_options uplink;
    struct roce_options roce;
    struct port_options port;

    if (!strcmp(iface->type, ROCE_TYPE)) {
        return roce_options_parse(iface->name, options, &roce);
    }
    if (!is_port(iface)) {
        return uplink_options_parse(iface->name, options, &uplink);
    }

    char *error = port_options_parse(iface->name, options, &port);
    port_options_uninit(&port);
    return error;
}

static bool
has_string(const struct json *record, const char *name, const char *value)
{
    const struct json *member = state_file_member(record, name, JSON_STRING);

    return member && !strcmp(json_string(member), value);
}

/* Fills the empty 'options' from those of 'iface', which have a mistake, and
 * those in 'record'.  Returns false if 'record' has no good ones. */
static bool
merge_options(const struct ovsrec_interface *iface, const struct json *record,
              struct smap *options)
{
    const struct json *json = state_file_member(record, "options",
                                                JSON_OBJECT);
    struct smap good = SMAP_INITIALIZER(&good);
    const struct shash_node *node;
    bool usable = true;

    if (!json) {
        return false;
    }
    SHASH_FOR_EACH (node, json_object(json)) {
        const struct json *value = node->data;

        if (value->type == JSON_STRING) {
            smap_add(&good, node->name, json_string(value));
        } else {
            usable = false;
        }
    }

    char *error = check_options(iface, &good);
    usable = usable && !error;
    if (usable && is_port(iface)) {
        port_options_merge(iface->name, &iface->options, &good, options);
    } else if (usable) {
        smap_destroy(options);
        smap_clone(options, &good);
    }
    free(error);
    smap_destroy(&good);
    return usable;
}

/* Has 'map' a key that was meant to be the list of allowed peers? */
static bool
means_peers(const struct smap *map)
{
    const struct smap_node *node;

    SMAP_FOR_EACH (node, map) {
        if (nullable_string_is_equal(setting_meant(node->key), PEERS_NAME)
            && strncmp(node->key, DEFINITION_MARK, strlen(DEFINITION_MARK))) {
            return true;
        }
    }
    return false;
}

/* A list of peers that gave way to a misspelt or misplaced one stays. */
static void
choose_peers(const struct ovsrec_interface *iface, const struct json *record,
             struct last_good *entry)
{
    const struct json *json = state_file_member(record, "peers", JSON_STRING);
    const char *peers = smap_get(&iface->other_config, PEERS_KEY);

    if (!peers && json && !value_is_word(json_string(json),
                                         SETTING_EVERYBODY)) {
        if (means_peers(&iface->other_config) || means_peers(&iface->options)
            || means_peers(&iface->external_ids)) {
            peers = json_string(json);
        } else {
            entry->opened = !nullable_string_is_equal(
                json_string(json),
                smap_get(&iface->external_ids, DEFINITION_PEERS));
        }
    }
    entry->peers = nullable_xstrdup(peers);
}

/* Returns the settings in force for 'iface', or NULL if it never had good
 * ones.  'old_record', which may be NULL or any JSON, is what the file has
 * under its name. */
struct last_good *
last_good_create(const struct ovsrec_interface *iface,
                 const struct json *old_record)
{
    struct last_good *entry = xzalloc(sizeof *entry);
    char uuid[UUID_LEN + 1];

    snprintf(uuid, sizeof uuid, UUID_FMT, UUID_ARGS(&iface->header_.uuid));
    if (!has_string(old_record, "uuid", uuid)
        || !has_string(old_record, "type", iface->type)) {
        old_record = NULL;
    }

    entry->error = check_options(iface, &iface->options);
    if (!entry->error) {
        smap_clone(&entry->options, &iface->options);
    } else {
        smap_init(&entry->options);
        if (!merge_options(iface, old_record, &entry->options)) {
            last_good_destroy(entry);
            return NULL;
        }
    }
    if (is_port(iface)) {
        choose_peers(iface, old_record, entry);
    }

    entry->record = json_object_create();
    json_object_put_string(entry->record, "uuid", uuid);
    json_object_put_string(entry->record, "type", iface->type);
    json_object_put(entry->record, "options", smap_to_json(&entry->options));
    if (entry->peers) {
        json_object_put_string(entry->record, "peers", entry->peers);
    }
    return entry;
}

void
last_good_destroy(struct last_good *entry)
{
    if (entry) {
        smap_destroy(&entry->options);
        json_destroy(entry->record);
        free(entry->error);
        free(entry->peers);
        free(entry);
    }
}

static void
clear_entries(struct shash *table)
{
    struct shash_node *node;

    SHASH_FOR_EACH (node, table) {
        last_good_destroy(node->data);
    }
    shash_clear(table);
}

/* Returns the object of a file without records. */
static struct json *
create_records(void)
{
    struct json *json = json_object_create();

    json_object_put(json, STATE_FILE_VERSION_KEY,
                    json_integer_create(STATE_FILE_OPTIONS_VERSION));
    return json;
}

static void
load(void)
{
    char *problem = state_file_read_version(
        STATE_FILE_OPTIONS, STATE_FILE_OPTIONS_VERSION, &records);

    if (problem) {
        VLOG_WARN("%s; ports with a wrong option stay down until it is "
                  "corrected", problem);
        unsaved = true;
    }
    if (!records) {
        records = create_records();
    }
    free(problem);
}

/* Takes 'new_records' over, and writes them unless the file has them. */
static void
save(struct json *new_records)
{
    if (unsaved || !json_equal(records, new_records)) {
        state_writer_put(STATE_FILE_OPTIONS, new_records);
        unsaved = false;
    }
    json_destroy(records);
    records = new_records;
}

static void
complain_of_peers(const char *bridge, const struct ovsrec_interface *iface,
                  const struct last_good *entry)
{
    if (entry->opened) {
        complaints_add(bridge, iface->name, xasprintf(
            "other_config:" PEERS_KEY " of Interface %s was removed, which "
            "admits every peer: set it to \"" SETTING_NOBODY "\" to admit "
            "none, or to \"" SETTING_EVERYBODY "\" to confirm", iface->name));
    } else if (entry->peers && !smap_get(&iface->other_config, PEERS_KEY)) {
        complaints_add(bridge, iface->name, xasprintf(
            "the last allowed peers of %s, \"%s\", stay in force until "
            "other_config:" PEERS_KEY " is set", iface->name, entry->peers));
    }
}

static void
add_entry(const char *bridge, const struct ovsrec_interface *iface,
          const struct shash *old_entries, struct json *new_records)
{
    const struct last_good *old = shash_find_data(old_entries, iface->name);

    if ((!is_port(iface) && strcmp(iface->type, "hca") != 0
         && strcmp(iface->type, ROCE_TYPE) != 0)
        || shash_find(&entries, iface->name)) {
        return;
    }

    struct last_good *entry = last_good_create(
        iface, state_file_find_options(records, iface->name));
    if (entry) {
        entry->opened |= old && old->opened && !entry->peers;
        complain_of_peers(bridge, iface, entry);
        shash_add(&entries, iface->name, entry);
        json_object_put(new_records, state_file_options_key(iface->name),
                        json_clone(entry->record));
    }
}

/* Follows a change of the Open_vSwitch database.  Adds complaints. */
void
last_good_update(const struct ovsdb_idl *idl)
{
    struct shash old_entries = SHASH_INITIALIZER(&old_entries);
    struct json *new_records = create_records();
    const struct ovsrec_bridge *br;

    if (!records) {
        load();
    }
    shash_swap(&entries, &old_entries);
    OVSREC_BRIDGE_FOR_EACH (br, idl) {
        for (size_t i = 0; i < br->n_ports; i++) {
            const struct ovsrec_port *port = br->ports[i];

            for (size_t j = 0; j < port->n_interfaces; j++) {
                add_entry(br->name, port->interfaces[j], &old_entries,
                          new_records);
            }
        }
    }
    clear_entries(&old_entries);
    shash_destroy(&old_entries);
    save(new_records);
}

/* Returns the settings in force for 'interface', valid until the next update,
 * or NULL if it never had good ones. */
const struct last_good *
last_good_lookup(const char *interface)
{
    return shash_find_data(&entries, interface);
}

/* Frees the memory; the file stays. */
void
last_good_clear(void)
{
    clear_entries(&entries);
    json_destroy(records);
    records = NULL;
}
