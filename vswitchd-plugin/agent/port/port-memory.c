/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/port-memory.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/file-replace.h"
#include "openvswitch/json.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_port_memory);

#define SUFFIX ".json"
#define MARK ".agent"

#define COMPANION "companion"
#define COMPANION_MAC "companion_mac"
#define FORMER_ID "former_id"
#define HOST_NQNS "host_nqns"
#define ID "id"
#define IMAGE "image"
#define KEPT_PEERS "kept_peers"
#define QEMU "qemu"
#define REFUSED "refused"
#define SURVEYING "surveying"
#define TURN "turn"
#define VERSION_KEY "version"
#define VM "vm"

static const struct file_replace_options private = { .mode = 0600 };
static const char *base_dir;

/* From now on the files are in 'dir', which must stay. */
void
port_memory_init(const char *dir)
{
    base_dir = dir;
}

static char *
path_of(const char *port)
{
    return xasprintf("%s/.%s" SUFFIX, base_dir, port);
}

static const char *
get_string(const struct json *json, const char *key)
{
    const struct json *member = shash_find_data(json_object(json), key);

    return member && member->type == JSON_STRING ? json_string(member) : "";
}

static uint64_t
get_number(const struct json *json, const char *key)
{
    const struct json *member = shash_find_data(json_object(json), key);

    return member && member->type == JSON_INTEGER ? json_integer(member) : 0;
}

/* Fills '*memory', whose strings the caller frees, with what is known
 * of 'port'. */
void
port_memory_load(const char *port, struct port_memory *memory)
{
    char *path = path_of(port);
    struct json *json = access(path, F_OK) ? NULL : json_from_file(path);

    memset(memory, 0, sizeof *memory);
    if (json && json->type == JSON_OBJECT
        && get_number(json, VERSION_KEY) > PORT_MEMORY_VERSION) {
        VLOG_WARN("%s: not read, since a later release has written it; "
                  "restart the port's programs, or install that release again",
                  path);
    } else if (json && json->type == JSON_OBJECT) {
        const struct json *refused = shash_find_data(json_object(json),
                                                     REFUSED);
        const struct json *vm = shash_find_data(json_object(json), VM);
        memory->for_vm = vm && vm->type == JSON_TRUE;
        memory->refused = refused && refused->type == JSON_TRUE;
        memory->qemu = qemu_verdict_from_string(get_string(json, QEMU));
        memory->turn = get_number(json, TURN);
        memory->image = get_number(json, IMAGE);
        memory->id = get_number(json, ID);
        memory->former_id = get_number(json, FORMER_ID);
        memory->is_surveying = shash_find(json_object(json), SURVEYING);
        if (get_string(json, KEPT_PEERS)[0]) {
            memory->kept_peers = xstrdup(get_string(json, KEPT_PEERS));
        }
        if (get_string(json, HOST_NQNS)[0]) {
            memory->host_nqns = xstrdup(get_string(json, HOST_NQNS));
        }
        if (eth_addr_from_string(get_string(json, COMPANION_MAC),
                                 &memory->companion_mac)) {
            memory->companion = xstrdup(get_string(json, COMPANION));
        }
    } else if (json) {
        VLOG_WARN("%s: not read, and written anew when there is need: %s",
                  path, json->type == JSON_STRING ? json_string(json)
                                                  : "no object");
    }
    json_destroy(json);
    free(path);
}

/* Keeps '*memory' for the next agent.  Returns 0 or a positive errno. */
int
port_memory_save(const char *port, const struct port_memory *memory)
{
    char *path = path_of(port);
    int error = 0;

    if (memory->refused || memory->for_vm || memory->companion
        || memory->turn || memory->image || memory->id || memory->host_nqns
        || memory->is_surveying || memory->kept_peers || memory->qemu) {
        struct json *json = json_object_create();
        json_object_put(json, VERSION_KEY,
                        json_integer_create(PORT_MEMORY_VERSION));
        if (memory->turn || memory->image) {
            json_object_put(json, TURN, json_integer_create(memory->turn));
            json_object_put(json, IMAGE, json_integer_create(memory->image));
        }
        if (memory->id) {
            json_object_put(json, ID, json_integer_create(memory->id));
            json_object_put(json, FORMER_ID,
                            json_integer_create(memory->former_id));
        }
        if (memory->host_nqns) {
            json_object_put_string(json, HOST_NQNS, memory->host_nqns);
        }
        if (memory->is_surveying) {
            json_object_put(json, SURVEYING, json_boolean_create(true));
        }
        if (memory->kept_peers) {
            json_object_put_string(json, KEPT_PEERS, memory->kept_peers);
        }
        if (memory->qemu) {
            json_object_put_string(json, QEMU,
                                   qemu_verdict_format(memory->qemu));
        }
        if (memory->refused) {
            json_object_put(json, REFUSED, json_boolean_create(true));
        }
        if (memory->for_vm) {
            json_object_put(json, VM, json_boolean_create(true));
        }
        if (memory->companion) {
            json_object_put_string(json, COMPANION, memory->companion);
            json_object_put_format(json, COMPANION_MAC, ETH_ADDR_FMT,
                                   ETH_ADDR_ARGS(memory->companion_mac));
        }
        char *text = json_to_string(json, JSSF_SORT);
        error = file_replace(path, text, strlen(text), &private);
        free(text);
        json_destroy(json);
    } else if (unlink(path) && errno != ENOENT) {
        error = errno;
    }
    if (error) {
        static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(1, 5);
        VLOG_WARN_RL(&rl, "%s: %s (port %s may have another address after "
                     "the next restart: make room, or mend the directory)",
                     path, ovs_strerror(error), port);
    }
    free(path);
    return error;
}

/* Was the last agent in this directory later than release 0.9.0? */
bool
port_memory_is_marked(void)
{
    char *path = path_of(MARK);
    bool is_marked = !access(path, F_OK);

    free(path);
    return is_marked;
}

void
port_memory_mark(void)
{
    char *path = path_of(MARK);
    char *text = xasprintf("{\"" VERSION_KEY "\":%d}", PORT_MEMORY_VERSION);
    int error = file_replace(path, text, strlen(text), &private);

    if (error) {
        VLOG_WARN("%s: %s (the next agent will take its start for an upgrade: "
                  "make room, or mend the directory)", path,
                  ovs_strerror(error));
    }
    free(text);
    free(path);
}

/* Forgets ports that are not among 'ports': those that went while no agent was
 * running. */
void
port_memory_reconcile(const struct sset *ports)
{
    DIR *dir = opendir(base_dir);
    struct dirent *de;

    while (dir && (de = readdir(dir))) {
        size_t n = strlen(de->d_name);
        if (de->d_name[0] == '.' && n > strlen(SUFFIX)
            && !strcmp(de->d_name + n - strlen(SUFFIX), SUFFIX)) {
            char *port = xmemdup0(de->d_name + 1, n - 1 - strlen(SUFFIX));
            if (!sset_contains(ports, port) && strcmp(port, MARK) != 0) {
                port_memory_save(port, &(struct port_memory) { 0 });
            }
            free(port);
        }
    }
    if (dir) {
        closedir(dir);
    }
}
