/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/staleness.h"

#include <stdlib.h>
#include <string.h>

#include "agent/cluster/cluster.h"
#include "agent/cluster/remote-natives.h"
#include "agent/config/state-writer.h"
#include "agent/port/port.h"
#include "agent/port/session.h"
#include "agent/port/vm-session.h"
#include "agent/util/history.h"
#include "common/state-file.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_staleness);

/* The records. */

static struct json *file;

/* Returns the member "ports" of 'file', which the first call reads. */
static struct json *
get_records(void)
{
    if (!file) {
        struct json *old = NULL;
        char *problem = state_file_read_version(STATE_FILE_VMS,
                                                STATE_FILE_VMS_VERSION, &old);
        const struct json *ports = state_file_member(old, "ports",
                                                     JSON_OBJECT);

        if (problem) {
            VLOG_WARN("%s; the revert of a VM's snapshot may go unnoticed "
                      "until that VM has run once", problem);
        }
        file = json_object_create();
        json_object_put(file, STATE_FILE_VERSION_KEY,
                        json_integer_create(STATE_FILE_VMS_VERSION));
        json_object_put(file, "ports",
                        ports ? json_clone(ports) : json_object_create());
        json_destroy(old);
        free(problem);
    }
    return shash_find_data(json_object(file), "ports");
}

static struct last_state
read_record(const char *port)
{
    const struct json *json = state_file_member(get_records(), port,
                                                JSON_OBJECT);
    const struct json *image = state_file_member(json, "image", JSON_INTEGER);
    const struct json *turn = state_file_member(json, "turn", JSON_INTEGER);

    return !image || !turn ? (struct last_state) { .is_known = false }
           : (struct last_state) { .is_known = true,
                                   .image = json_integer(image),
                                   .turn = json_integer(turn) };
}

/* Writes the record of 'port' if it has changed. */
static void
store_record(const struct port *port)
{
    const struct last_state *last = &port->staleness.last;
    const struct last_state old = read_record(port->name);

    if (old.is_known == last->is_known && old.image == last->image
        && old.turn == last->turn) {
        return;
    }
    json_destroy(shash_find_and_delete(json_object(get_records()),
                                       port->name));
    if (last->is_known) {
        struct json *json = json_object_create();

        json_object_put(json, "image",
                        json_integer_create((long long int) last->image));
        json_object_put(json, "turn",
                        json_integer_create((long long int) last->turn));
        json_object_put(get_records(), port->name, json);
    }
    state_writer_put(STATE_FILE_VMS, file);
}

void
staleness_init(struct port *port)
{
    port->staleness.last = read_record(port->name);
}

void
staleness_uninit(struct port *port)
{
    free(port->staleness.refusal);
}

/* 'port' is removed, so this host will not see what its VM does. */
void
staleness_forget(struct port *port)
{
    port->staleness.last = (struct last_state) { .is_known = false };
    store_record(port);
}

/* A host of release 0.9.0 forgets the number of its image when it reboots. */
static struct last_state
get_holders_record(const struct port *port)
{
    const struct ownership *o = ownership_lookup(port->bridge, port->name);

    return !o->holder || o->holder_is_own
           ? (struct last_state) { .is_known = false }
           : (struct last_state) {
               .is_known = o->latest.image || !o->holder_has_saved,
               .image = o->latest.image, .turn = o->latest.number,
           };
}

/* The mark. */

/* Puts 'news' of the mark into the log and the history. */
void
staleness_announce(const struct port *port, const char *news)
{
    static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(30, 60);

    VLOG_INFO_RL(&rl, "%s: %s", port->name, news);
    history_add("%s: %s", port->name, news);
}

/* Returns true if the device of 's', whose guest is stale, can keep a mark. */
static bool
announce_stale(const struct session *s)
{
    staleness_announce(
        s->port, s->vm->takes_stale
        ? "the VM resumes a state that had run before"
        : "the VM resumes a state that had run before, and its pvrdma-vm is "
          "too old to keep it from arrays; reboot the VM");
    return s->vm->takes_stale;
}

/* The guest of 's' runs.  Returns true if it turns out to be stale. */
static bool
follow_guest(const struct session *s)
{
    struct last_state *last = &s->port->staleness.last;
    bool is_overtaken = last->copy == VM_COPY_OVERTAKEN;

    if (is_overtaken) {
        last->copy = VM_COPY_NONE;
    }
    if (s->port->path.up) {
        last_state_note_run(last, s->port->mobility.turn.number);
    }
    return is_overtaken && announce_stale(s);
}

/* The registry's view lacks them while it is made anew. */
static bool
has_natives(const struct port *port)
{
    size_t n = 0;
    const struct path_native *natives = remote_natives_get(&n);

    for (size_t i = 0; i < n; i++) {
        if (natives[i].vlan == port->vlan
            && !strcmp(natives[i].bridge, port->bridge)) {
            return true;
        }
    }
    return port->path.native_any;
}

/* Brings the record, the 'refusal' and 'port->path' up to date.  Returns a
 * session that has got the mark and is to be told so, or NULL. */
struct session *
staleness_update(struct port *port)
{
    const struct last_state holder = get_holders_record(port);
    struct staleness *st = &port->staleness;
    struct session *s = NULL, *marked = NULL;
    bool is_stale = false;

    last_state_follow(&st->last, &holder);
    LIST_FOR_EACH (s, node, &port->sessions) {
        if (s->vm && s->vm->presence == PORT_VM_RUNS && !s->vm->leaves
            && follow_guest(s)) {
            s->vm->is_stale = true;
            marked = s;
        }
        is_stale = is_stale || (s->vm && s->vm->is_stale);
    }
    store_record(port);

    bool refuses = is_stale && has_natives(port);
    port->path.vm_is_stale = is_stale;
    if (refuses != (st->refusal != NULL)) {
        free(st->refusal);
        st->refusal = refuses ? path_explain_stale(&port->path) : NULL;
        cluster_port_changed(port->name);
    }
    return marked;
}

/* Events. */

/* The device of 's' reports 'presence', which 's' does not have yet.  A device
 * without a guest has lost any copy of the VM. */
void
staleness_note_presence(const struct session *s, uint32_t presence)
{
    if (presence != s->vm->presence
        && (presence == PORT_VM_ABSENT || presence == PORT_VM_WAITS)) {
        s->port->staleness.last.copy = VM_COPY_NONE;
    }
}

/* This host has saved the VM of 'port' as 'image', or loads that. */
void
staleness_note_saved(struct port *port, uint64_t image)
{
    uint64_t turn = ownership_lookup(port->bridge, port->name)->latest.number;

    last_state_note_image(&port->staleness.last, image,
                          MAX(turn, port->mobility.turn.number));
    store_record(port);
}

/* This host has taken 'port' in 'turn' for a VM that has yet to boot.  The
 * former holder awaited no image, and its row no longer counts. */
void
staleness_note_taken(struct port *port, uint64_t turn)
{
    last_state_note_run(&port->staleness.last, turn);
    store_record(port);
}

/* Returns the answer to the device of 's', which is about to load 'image'.
 * 'answer' is PORT_VM_AGREED, or PORT_VM_STALE if 'image' is not awaited. */
enum port_vm_answer
staleness_judge_arrival(const struct session *s, uint64_t image,
                        enum port_vm_answer answer)
{
    const struct last_state holder = get_holders_record(s->port);
    struct last_state *last = &s->port->staleness.last;

    if (answer == PORT_VM_AGREED
        || !last_state_has_run(last, &holder, image)) {
        staleness_note_saved(s->port, image);
        return answer;
    }
    last->copy = VM_COPY_NONE;
    return announce_stale(s) ? PORT_VM_HAS_RUN : answer;
}
