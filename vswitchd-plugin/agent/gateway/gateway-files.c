/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/gateway/gateway-files.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/gateway/gateways.h"
#include "agent/peer/far-json.h"
#include "common/file-replace.h"
#include "common/ovs-compat.h"
#include "common/release-age.h"
#include "common/state-file.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_gateway_files);

#define STEP_VERSION 1
#define MAX_VLAN 4095

static char *
make_path(const char *name, const char *suffix)
{
    return xasprintf("%s/"GATEWAY_FILE_PREFIX"%s.%s", ovs_rundir(), name,
                     suffix);
}

/* Replaces the file by one with 'text', or removes it if 'text' is NULL. */
static void
store(const char *name, const char *suffix, const char *text)
{
    static const struct file_replace_options options = { .mode = 0644 };
    char *path = make_path(name, suffix);
    int error = text ? file_replace(path, text, strlen(text), &options) : 0;

    if (!text) {
        unlink(path);
    } else if (error) {
        VLOG_WARN("%s: %s; VMs may have to reconnect to their arrays after "
                  "this agent's restart", path, ovs_strerror(error));
    }
    free(path);
}

static uint64_t
get_amount(const struct json *json, const char *name)
{
    const struct json *number = state_file_member(json, name, JSON_INTEGER);

    return number ? MAX(json_integer(number), 0) : 0;
}

/* Gateways. */

/* The file's version is that of the gateway's messages.  An earlier agent
 * thus adopts no gateway that it does not understand. */
void
gateway_files_save(const struct gateway *g)
{
    const struct gateway_settings *s = &g->settings;
    struct json *json = json_object_create();

    far_put_number(json, "version", GATEWAY_MSG_VERSION);
    json_object_put_string(json, "name", g->name);
    json_object_put_string(json, "port", g->vm);
    json_object_put_string(json, "switch", g->bridge);
    far_put_number(json, "vlan", g->vlan);
    json_object_put_string(json, "uplink", g->uplink);
    far_put_number(json, "replaced", g->replacement);
    json_object_put(json, "relayed", json_boolean_create(s->is_relayed));
    json_object_put(json, "fail_fast", json_boolean_create(s->fail_fast));
    json_object_put(json, "max_pinned",
                    json_integer_create((long long int) s->max_pinned));
    json_object_put(json, "max_rate",
                    json_integer_create((long long int) s->max_rate));
    far_put_number(json, "burst_kb", s->burst_kb);

    char *text = json_to_string(json, 0);
    store(g->name, "json", text);
    free(text);
    json_destroy(json);
}

void
gateway_files_remove(const struct gateway *g)
{
    store(g->name, "json", NULL);
}

static void
load(const struct json *json, void (*adopt)(const struct gateway *))
{
    uint32_t version = 0, vlan = 0, replacement = RETIRE_NO;
    struct gateway g = {
        .name = CONST_CAST(char *, far_get_name(json, "name")),
        .vm = CONST_CAST(char *, far_get_name(json, "port")),
        .bridge = CONST_CAST(char *, far_get_name(json, "switch")),
        .uplink = CONST_CAST(char *, far_get_name(json, "uplink")),
        .settings = {
            .is_relayed = far_get_bool(json, "relayed"),
            .fail_fast = far_get_bool(json, "fail_fast"),
            .max_pinned = get_amount(json, "max_pinned"),
            .max_rate = get_amount(json, "max_rate"),
        },
    };

    far_get_number(json, "burst_kb", UINT32_MAX, &g.settings.burst_kb);
    far_get_number(json, "replaced", RETIRE_FORCED, &replacement);
    if (g.name && g.vm && g.bridge && g.uplink && !strchr(g.name, '/')
        && strlen(g.name) < HANDOVER_NAME_SIZE
        && far_get_number(json, "version", GATEWAY_MSG_VERSION, &version)
        && version == GATEWAY_MSG_VERSION
        && far_get_number(json, "vlan", MAX_VLAN, &vlan)) {
        g.vlan = vlan;
        g.replacement = replacement;
        adopt(&g);
    }
}

/* The packages refuse to install while there is such a file. */
static bool
is_outdated(const struct json *json)
{
    uint32_t version = 0;

    return far_get_number(json, "version", GATEWAY_MSG_VERSION - 1, &version)
           && version;
}

/* Calls 'adopt' with the members that a file has. */
void
gateway_files_load_all(void (*adopt)(const struct gateway *))
{
    char *pattern = make_path("*", "json");
    glob_t files;

    if (!glob(pattern, 0, NULL, &files)) {
        for (size_t i = 0; i < files.gl_pathc; i++) {
            struct json *json = json_from_file(files.gl_pathv[i]);

            if (json->type == JSON_OBJECT && is_outdated(json)) {
                VLOG_WARN("%s: that gateway is of " RELEASE_OUTDATED ", and "
                          "is not adopted; end its process, and let its guest "
                          "connect again", files.gl_pathv[i]);
                unlink(files.gl_pathv[i]);
            } else if (json->type == JSON_OBJECT) {
                load(json, adopt);
            }
            json_destroy(json);
        }
        globfree(&files);
    }
    free(pattern);
}

/* Steps of handovers. */

/* Returns NULL for a step without paths.  Those that cannot return are not
 * awaited, and so are left out. */
static char *
format_step(const struct handover_step *step)
{
    struct ds paths = DS_EMPTY_INITIALIZER;

    for (size_t i = 0; i < step->n; i++) {
        if (step->paths[i].way != HANDOVER_NO_GATEWAY) {
            gateway_path_format(&step->paths[i].path, &paths);
        }
    }
    if (!paths.length) {
        return NULL;
    }

    struct json *json = json_object_create();
    far_put_number(json, "version", STEP_VERSION);
    far_put_number(json, "retirement", step->retirement);
    json_object_put_string(json, "gateway", step->paths[0].gateway);
    json_object_put_string(json, "paths", ds_cstr(&paths));

    char *text = json_to_string(json, JSSF_SORT);
    json_destroy(json);
    ds_destroy(&paths);
    return text;
}

/* Makes the file of the port 'vm' hold 'step'.  '*savedp' is what the file
 * holds, malloc()ed, or NULL. */
void
gateway_files_save_step(const char *vm, const struct handover_step *step,
                        char **savedp)
{
    char *text = format_step(step);

    if (!nullable_string_is_equal(text, *savedp)) {
        store(vm, "handover", text);
    }
    free(*savedp);
    *savedp = text;
}

/* Fills 'step', which is empty.  Returns the first '*savedp'. */
char *
gateway_files_load_step(const char *vm, struct handover_step *step)
{
    char *path = make_path(vm, "handover");
    struct json *json = json_from_file(path);
    uint32_t version = 0, retirement = 0;

    if (json->type == JSON_OBJECT && far_get_name(json, "gateway")
        && far_get_number(json, "version", STEP_VERSION, &version)
        && far_get_number(json, "retirement", RETIRE_FORCED, &retirement)
        && state_file_member(json, "paths", JSON_STRING)) {
        struct gateway_path *paths = NULL;

        step->n = gateway_paths_parse(far_get_string(json, "paths"), &paths);
        step->paths = xcalloc(step->n + 1, sizeof *step->paths);
        step->retirement = retirement;
        for (size_t i = 0; i < step->n; i++) {
            ovs_strlcpy(step->paths[i].gateway, far_get_name(json, "gateway"),
                        HANDOVER_NAME_SIZE);
            step->paths[i].path = paths[i];
            step->paths[i].way = HANDOVER_ROUTED;
        }
        free(paths);
    }
    json_destroy(json);
    free(path);
    return format_step(step);
}
