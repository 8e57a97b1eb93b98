/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/last-good.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/complaints.h"
#include "agent/config/ovs-names.h"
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
static bool unsaved;            /* Does the file differ? */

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

/* Returns the object of a file without records. */
static struct json *
create_records(void)
{
    struct json *json = json_object_create();

    json_object_put(json, STATE_FILE_VERSION_KEY,
                    json_integer_create(STATE_FILE_OPTIONS_VERSION));
    return json;
}

/* Returns the file's object, or NULL. */
static struct json *
load(void)
{
    struct json *file;
    char *problem = state_file_read_version(
        STATE_FILE_OPTIONS, STATE_FILE_OPTIONS_VERSION, &file);

    if (problem) {
        VLOG_WARN("%s; ports with a wrong option stay down until it is "
                  "corrected", problem);
        unsaved = true;
    }
    free(problem);
    return file;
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

/* Makes the entry and the record of 'name' anew.  Returns true if the record
 * is not what 'old_records' has. */
static bool
update_entry(const char *name, const struct json *old_records)
{
    const struct ovs_name *n = ovs_names_lookup(name);
    const struct ovsrec_interface *iface = n ? n->rows.iface : NULL;
    const struct json *record = state_file_find_options(old_records, name);
    struct last_good *old = shash_find_and_delete(&entries, name);
    struct last_good *entry = (iface && (is_port(iface) || n->is_uplink)
                               ? last_good_create(iface, record) : NULL);
    bool changed = (entry && record ? !json_equal(entry->record, record)
                    : entry || record);
    const char *key = state_file_options_key(name);

    json_destroy(shash_find_and_delete(json_object(records), key));
    if (entry) {
        entry->opened |= old && old->opened && !entry->peers;
        complaints_set_cause(NULL, n->name);
        complain_of_peers(n->rows.bridge->name, iface, entry);
        shash_add(&entries, name, entry);
        json_object_put(records, key, json_clone(entry->record));
    }
    last_good_destroy(old);
    return changed;
}

/* Follows a change of the Open_vSwitch database.  Adds complaints.  The first
 * 'scope' must be everything. */
void
last_good_update(const struct scope *scope)
{
    struct sset names = SSET_INITIALIZER(&names);
    const struct shash_node *node;
    const struct ovs_name *n;
    struct json *file = NULL;
    const char *name;

    if (!records) {
        file = load();
        records = create_records();
    }
    SELECTION_FOR_EACH (node, scope_select(scope, &scope->ports, &entries)) {
        sset_add(&names, node->name);
    }
    SELECTION_FOR_EACH (n, ovs_names_select(scope)) {
        sset_add(&names, n->name);
    }
    SSET_FOR_EACH (name, &names) {
        unsaved |= update_entry(name, file ? file : records);
    }
    if (unsaved || (file && !json_equal(file, records))) {
        state_writer_put(STATE_FILE_OPTIONS, records);
        unsaved = false;
    }
    json_destroy(file);
    sset_destroy(&names);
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
    struct shash_node *node;

    SHASH_FOR_EACH (node, &entries) {
        last_good_destroy(node->data);
    }
    shash_clear(&entries);
    json_destroy(records);
    records = NULL;
}
