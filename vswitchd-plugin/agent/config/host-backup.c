/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/host-backup.h"

#include <stdlib.h>
#include <string.h>

#include "agent/config/complaints.h"
#include "agent/config/host-config.h"
#include "agent/config/state-writer.h"
#include "agent/util/scope.h"
#include "common/state-file.h"
#include "dirs.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"
#include "uuid.h"
#include "vswitch-idl.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_host_backup);

static struct ovsdb_idl *idl;
static struct json *copy;       /* The file's object, or NULL. */
static struct uuid source;      /* The root row that 'copy' was taken from. */
static char *disuse;            /* Why the file was not restored, or NULL. */

static char *hold;              /* Why the agent must wait, or NULL. */
static struct ovsdb_idl_txn *txn;       /* Under way, or NULL. */
static unsigned int seqno;      /* Of 'idl' at the last attempt. */

static host_rows_judge *judge;
static struct sset vanished = SSET_INITIALIZER(&vanished);  /* Under repair. */

static void
replace(char **textp, char *text)
{
    free(*textp);
    *textp = text;
}

/* Reads the file.  To be called before 'idl_' first runs. */
void
host_backup_init(struct ovsdb_idl *idl_)
{
    idl = idl_;
    ovsdb_idl_track_add_column(idl, &ovsrec_ssl_col_external_ids);
    ovsdb_idl_track_add_column(idl, &ovsrec_bridge_col_datapath_type);
    ovsdb_idl_track_add_column(idl, &ovsrec_bridge_col_fail_mode);
    ovsdb_idl_track_add_column(idl, &ovsrec_port_col_external_ids);

    disuse = state_file_read_version(STATE_FILE_HOST, STATE_FILE_HOST_VERSION,
                                     &copy);
    host_rows_pack(copy);

    const struct json *uuid = state_file_member(copy, "database", JSON_STRING);
    uuid_from_string(&source, uuid ? json_string(uuid) : "");
}

/* To be called before host_backup_run(). */
void
host_backup_set_judge(host_rows_judge *judge_)
{
    judge = judge_;
}

static void
end_txn(void)
{
    if (txn) {
        ovsdb_idl_txn_destroy(txn);
        txn = NULL;
    }
}

/* Frees the memory; the file stays. */
void
host_backup_destroy(void)
{
    end_txn();
    json_destroy(copy);
    copy = NULL;
    replace(&disuse, NULL);
    replace(&hold, NULL);
    sset_clear(&vanished);
}

/* Returns why the agent must not act on the database yet, or NULL. */
const char *
host_backup_get_hold(void)
{
    return hold;
}

/* Does the database lack rows that are about to be put back? */
bool
host_backup_is_repairing(void)
{
    return !sset_is_empty(&vanished);
}

/* During a repair, adds the ports of 'changes' that it does not concern to
 * 'intact'.  Returns false if those are not known before the server answers,
 * because further rows may have vanished. */
bool
host_backup_find_intact(const struct scope *changes, struct scope *intact)
{
    const char *name;

    if (seqno != ovsdb_idl_get_seqno(idl)) {
        return false;
    }
    SSET_FOR_EACH (name, &changes->ports) {
        if (!sset_contains(&vanished, name)) {
            sset_add(&intact->ports, name);
        }
    }
    return true;
}

/* 'error' is NULL after a success. */
static void
end_repair(const char *error)
{
    const char *name;

    SSET_FOR_EACH (name, &vanished) {
        if (error) {
            VLOG_WARN("%s was deleted, and cannot be put back from "
                      STATE_FILE_HOST " (%s), so its connections end; remove "
                      "the cause", name, error);
        } else {
            VLOG_WARN("%s was deleted and is put back: it is defined "
                      "centrally, so delete it with pvrdma-ctl", name);
        }
    }
    sset_clear(&vanished);
}

static void
fail(const char *cause)
{
    char *text = xasprintf(
        "the Open_vSwitch database is new, and %s/" STATE_FILE_HOST " cannot "
        "be restored to it (%s), so no port comes up; remove the cause, or "
        "delete that file, restart the agent and run \"pvrdma-ctl "
        "host-join\"", ovs_dbdir(), cause);

    VLOG_WARN("%s", text);
    replace(&hold, text);
}

static void
finish_txn(const struct ovsrec_open_vswitch *root)
{
    enum ovsdb_idl_txn_status status = ovsdb_idl_txn_commit(txn);

    if (status == TXN_INCOMPLETE) {
        return;
    }
    if (host_backup_is_repairing()) {
        /* After any other outcome the database changes, or has changed. */
        if (status == TXN_SUCCESS) {
            end_repair(NULL);
        } else if (status == TXN_ERROR && seqno == ovsdb_idl_get_seqno(idl)) {
            end_repair(ovsdb_idl_txn_get_error(txn));
        }
    } else if (root && (status == TXN_SUCCESS || status == TXN_UNCHANGED)) {
        VLOG_INFO("the Open_vSwitch database is new; restored this host's "
                  "settings and ports from " STATE_FILE_HOST);
        source = root->header_.uuid;
        replace(&hold, NULL);
    } else if (status == TXN_ERROR) {
        fail(ovsdb_idl_txn_get_error(txn));
    }
    end_txn();
}

static void
begin_restore(const struct ovsrec_open_vswitch *root)
{
    static const char *const identity[] = { "system-id", "pvrdma-remote" };

    for (size_t i = 0; i < ARRAY_SIZE(identity); i++) {
        if (host_rows_conflict(copy, root, identity[i])) {
            replace(&hold, NULL);
            replace(&disuse, xasprintf(
                "%s/" STATE_FILE_HOST " has another external_ids:%s than the "
                "new Open_vSwitch database", ovs_dbdir(), identity[i]));
            return;
        }
    }
    replace(&disuse, NULL);
    replace(&hold, xstrdup("the Open_vSwitch database is new, and the agent "
                           "is restoring this host's settings"));
    txn = ovsdb_idl_txn_create(idl);
    ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad: restore " STATE_FILE_HOST);

    char *text = json_to_string(copy, 0);
    struct json *unpacked = json_from_string(text);
    if (host_rows_restore(unpacked, root, txn)) {
        finish_txn(root);
    } else {
        end_txn();
        fail("its contents are invalid");
    }
    json_destroy(unpacked);
    free(text);
}

/* Has the host its name and a Pvrdma database, as when the copy was made? */
static bool
is_same_member(const struct ovsrec_open_vswitch *root)
{
    return !host_rows_conflict(copy, root, "system-id")
           && (smap_get_def(&root->external_ids, "pvrdma-remote", "")[0]
               || (!host_rows_has_setting(copy, "pvrdma-remote")
                   && host_config_has_own_database()));
}

static void
begin_repair(const struct ovsrec_open_vswitch *root,
             const struct scope *changes)
{
    txn = ovsdb_idl_txn_create(idl);
    if (!host_rows_repair(copy, changes, judge, root, txn, &vanished)) {
        end_repair("its contents are invalid");
    }
    if (host_backup_is_repairing() && is_same_member(root)) {
        ovsdb_idl_txn_add_comment(txn, "ovs-pvrdmad: repair defined rows");
        finish_txn(root);
    } else {
        sset_clear(&vanished);
        end_txn();
    }
}

/* Follows each ovsdb_idl_run() and ovs_names_update().  'changes' are those
 * that the agent has yet to take in. */
void
host_backup_run(const struct scope *changes)
{
    const struct ovsrec_open_vswitch *root = ovsrec_open_vswitch_first(idl);

    if (txn) {
        finish_txn(root);
    }
    if (txn || !copy || !ovsdb_idl_has_ever_connected(idl)
        || seqno == ovsdb_idl_get_seqno(idl)) {
        return;
    }
    seqno = ovsdb_idl_get_seqno(idl);
    sset_clear(&vanished);
    if (!root) {
        replace(&hold, xstrdup("the Open_vSwitch database is empty; run "
                               "\"ovs-vsctl init\""));
    } else if (uuid_equals(&source, &root->header_.uuid)) {
        replace(&hold, NULL);
        begin_repair(root, changes);
    } else {
        begin_restore(root);
    }
}

void
host_backup_wait(void)
{
    if (txn) {
        ovsdb_idl_txn_wait(txn);
    }
}

/* Takes 'json', or NULL, for the file's object. */
static void
replace_copy(struct json *json)
{
    if (json && copy ? !json_equal(json, copy) : json != copy) {
        state_writer_put(STATE_FILE_HOST, json);
    }
    json_destroy(copy);
    copy = json;
}

/* Makes the file follow the database.  Adds complaints. */
void
host_backup_update(bool has_database, const struct scope *scope)
{
    const struct ovsrec_open_vswitch *root = ovsrec_open_vswitch_first(idl);

    if (disuse && !has_database) {
        complaints_add(NULL, NULL, xasprintf(
            "%s, so this host's settings and ports were not restored; run "
            "\"pvrdma-ctl host-join\", or delete the file and restart the "
            "agent", disuse));
        return;
    }
    if (disuse) {
        VLOG_WARN("%s; replacing the file", disuse);
        replace(&disuse, NULL);
        scope = &scope_of_all;
    }
    if (!root || !has_database) {
        replace_copy(NULL);
        return;
    }
    scope = copy ? scope : &scope_of_all;
    source = root->header_.uuid;

    struct json *json = host_rows_to_json(root, scope);
    if (scope->all) {
        json_object_put(json, STATE_FILE_VERSION_KEY,
                        json_integer_create(STATE_FILE_HOST_VERSION));
        json_object_put_format(json, "database", UUID_FMT, UUID_ARGS(&source));
        replace_copy(json);
    } else {
        if (host_rows_merge(copy, json, scope)) {
            state_writer_put(STATE_FILE_HOST, copy);
        }
        json_destroy(json);
    }
}
