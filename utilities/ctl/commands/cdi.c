/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/commands/cdi.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/container.h"
#include "common/file-replace.h"
#include "ctl/base/pvctl-options.h"
#include "dirs.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "run/front-end.h"
#include "sha1.h"
#include "sset.h"
#include "util.h"

/* The first version that allows a device's name to begin with a digit. */
#define CDI_VERSION "0.5.0"
#define CDI_KIND "ovs-pvrdma/port"

#define ALPHANUMERIC \
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
#define NAME_CHARACTERS ALPHANUMERIC "_-.:"

/* Returns the device's name for 'port', which the caller frees.  A name that
 * CDI forbids is reduced to its letters and digits, and a hash of the whole
 * keeps it apart from others. */
static char *
device_name(const char *port)
{
    struct ds name = DS_EMPTY_INITIALIZER;
    uint8_t digest[SHA1_DIGEST_SIZE];
    size_t n = strlen(port);

    if (strspn(port, ALPHANUMERIC) && strspn(port, NAME_CHARACTERS) == n
        && strchr(ALPHANUMERIC, port[n - 1])) {
        return xstrdup(port);
    }
    for (const char *p = port; *p; p++) {
        if (strchr(ALPHANUMERIC, *p)) {
            ds_put_char(&name, *p);
        }
    }
    sha1_bytes(port, n, digest);
    ds_put_format(&name, "%s-%02x%02x%02x%02x", name.length ? "" : "port",
                  digest[0], digest[1], digest[2], digest[3]);
    return ds_steal_cstr(&name);
}

/* Returns a read-only mount of 'name' from 'host_dir' in 'container_dir'. */
static struct json *
mount_to_json(const char *host_dir, const char *container_dir,
              const char *name)
{
    char *path = xasprintf("%s/%s", host_dir, name);
    char *absolute = realpath(path, NULL);
    struct json *json = json_object_create();

    if (!absolute) {
        ctl_fatal("cdi: cannot mount %s: %s", path, ovs_strerror(errno));
    }
    json_object_put_string(json, "hostPath", absolute);
    json_object_put_format(json, "containerPath", "%s/%s", container_dir,
                           name);
    json_object_put(json, "options",
                    json_from_string("[\"ro\",\"nosuid\",\"nodev\","
                                     "\"bind\"]"));
    free(absolute);
    free(path);
    return json;
}

static struct json *
common_edits_to_json(bool by_environment)
{
    static const char *const variables[] = {
        ("PVRDMA_PORTS_DIR=" CONTAINER_PORTS_DIR),
        /* As pvrdma-run sets them. */
        "UCX_IB_ROCE_REACHABILITY_MODE=all",
        "UCX_WARN_UNUSED_ENV_VARS=n",
    };
    struct json *env = json_array_create_empty();
    struct json *json = json_object_create();
    char *front_end = front_end_find();

    if (!front_end) {
        out_of_memory();
    }
    char *dir = dir_name(front_end);
    struct json *mounts = json_array_create_3(
        mount_to_json(dir, CONTAINER_LIB_DIR, FRONT_END),
        mount_to_json(dir, CONTAINER_LIB_DIR, FRONT_END_DLOPEN),
        mount_to_json(dir, CONTAINER_LIB_DIR, FRONT_END_OLD_GLIBC));

    if (by_environment) {
        json_array_add(env, json_string_create(
            "LD_PRELOAD=" CONTAINER_LIB_DIR "/" FRONT_END
            ":" CONTAINER_LIB_DIR "/" FRONT_END_OLD_GLIBC));
    } else {
        json_array_add(mounts, mount_to_json(dir, "/etc", "ld.so.preload"));
    }
    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        json_array_add(env, json_string_create(variables[i]));
    }
    json_object_put(json, "env", env);
    json_object_put(json, "mounts", mounts);
    free(dir);
    free(front_end);
    return json;
}

/* Returns the devices of 'ports', whose directories are in 'base'. */
static struct json *
devices_to_json(const char *base, const struct sset *ports)
{
    struct json *array = json_array_create_empty();
    struct sset names = SSET_INITIALIZER(&names);
    const char **sorted = sset_sort(ports);

    for (size_t i = 0; i < sset_count(ports); i++) {
        struct json *device = json_object_create();
        struct json *edits = json_object_create();
        char *name = device_name(sorted[i]);

        if (!sset_add(&names, name)) {
            ctl_fatal("cdi: two ports would be the device %s; rename one",
                      name);
        }
        if (strcmp(name, sorted[i]) != 0) {
            ovs_error(0, "cdi: CDI does not allow the name of port \"%s\"; "
                      "its device is " CDI_KIND "=%s", sorted[i], name);
        }
        json_object_put(edits, "mounts", json_array_create_1(
            mount_to_json(base, CONTAINER_PORTS_DIR, sorted[i])));
        json_object_put_string(device, "name", name);
        json_object_put(device, "containerEdits", edits);
        json_array_add(array, device);
        free(name);
    }
    free(sorted);
    sset_destroy(&names);
    return array;
}

static bool
is_directory(const char *path)
{
    struct stat st;

    return !stat(path, &st) && S_ISDIR(st.st_mode);
}

/* Adds the names of the ports in 'base' to 'ports'. */
static void
list_ports(const char *base, struct sset *ports)
{
    DIR *dir = opendir(base);

    if (!dir && errno != ENOENT) {
        ctl_fatal("cdi: %s: %s", base, ovs_strerror(errno));
    }
    for (const struct dirent *entry; dir && (entry = readdir(dir));) {
        char *path = xasprintf("%s/%s", base, entry->d_name);

        if (entry->d_name[0] != '.' && is_directory(path)) {
            sset_add(ports, entry->d_name);
        }
        free(path);
    }
    if (dir) {
        closedir(dir);
    }
    if (sset_is_empty(ports)) {
        ctl_fatal("cdi: there is no port in %s, and a CDI file needs a "
                  "device; add a port, or run \"pvrdma-ctl doctor\"", base);
    }
}

/* Replaces the file 'output', or ovs-pvrdma.json in that directory, with
 * 'text'.  The rename keeps a runtime that watches the directory from reading
 * half a file. */
static void
write_file(const char *output, const char *text)
{
    bool is_dir = is_directory(output) || output[strlen(output) - 1] == '/';
    char *file = xasprintf("%s%s", output, is_dir ? "/ovs-pvrdma.json" : "");
    const char *suffix = strrchr(file, '.');

    if (!suffix || (strcmp(suffix, ".json") != 0
                    && strcmp(suffix, ".yaml") != 0)) {
        ctl_fatal("cdi: runtimes would not read %s; end the name in .json "
                  "or .yaml, or in / for a directory", file);
    }
    char *dir = dir_name(file);
    if (mkdir(dir, 0755) && errno != EEXIST) {
        ctl_fatal("cdi: cannot create %s: %s", dir, ovs_strerror(errno));
    }

    const struct file_replace_options options = { .mode = 0644, .syncs = true,
                                                  .is_shared = true };
    char *line = xasprintf("%s\n", text);
    int error = file_replace(file, line, strlen(line), &options);
    if (error) {
        ctl_fatal("cdi: cannot write %s: %s", file, ovs_strerror(error));
    }
    free(line);
    free(dir);
    free(file);
}

/* Returns true for the --preload that sets LD_PRELOAD. */
static bool
parse_preload(const char *how)
{
    if (!strcasecmp(how, "environment") || !strcasecmp(how, "env")) {
        return true;
    }
    if (strcasecmp(how, "file") != 0) {
        ctl_fatal("cdi: --preload is unknown; give \"file\" for "
                  "/etc/ld.so.preload, or \"environment\" for LD_PRELOAD");
    }
    return false;
}

/* Adds the ports that 'argv' names to 'named', and stores --output in
 * '*outputp'.  Accepts the word "generate" of other vendors' tools. */
static void
parse_arguments(int argc, char *argv[], struct sset *named,
                const char **outputp, bool *by_environmentp)
{
    enum table_format format = pvctl_options.style.format;

    for (int i = 1; i < argc; i++) {
        const char *arg = argv[i];

        if (!strncmp(arg, "--output=", strlen("--output="))) {
            *outputp = strchr(arg, '=') + 1;
        } else if (!strcmp(arg, "--output") || !strcmp(arg, "-o")) {
            *outputp = ++i < argc ? argv[i] : "";
        } else if (!strncmp(arg, "--preload=", strlen("--preload="))) {
            *by_environmentp = parse_preload(strchr(arg, '=') + 1);
        } else if (!strcmp(arg, "--preload")) {
            *by_environmentp = parse_preload(++i < argc ? argv[i] : "");
        } else if (arg[0] != '-') {
            if (i > 1 || strcmp(arg, "generate") != 0) {
                sset_add(named, arg);
            }
        } else if (strcasecmp(arg, "--format=json") != 0) {
            ctl_fatal("cdi: unexpected option; usage: pvrdma-ctl cdi "
                      "[--output=FILE] [--preload=HOW] [PORT...]");
        }
    }
    if (*outputp && !**outputp) {
        ctl_fatal("cdi: --output needs a file, such as "
                  "/etc/cdi/ovs-pvrdma.json");
    }
    if (format == TF_CSV || format == TF_HTML) {
        ctl_fatal("cdi: the output is always JSON; drop --format");
    }
}

/* Runs the command in 'argv' and returns the exit status.  'output' is the
 * --output that preceded the command, or NULL. */
int
cdi_main(int argc, char *argv[], const char *output)
{
    const char *rundir = getenv("PVRDMA_RUNDIR");
    char *base = xasprintf("%s/pvrdma",
                           rundir && rundir[0] ? rundir : ovs_rundir());
    struct sset named = SSET_INITIALIZER(&named);
    struct sset ports = SSET_INITIALIZER(&ports);
    struct json *spec = json_object_create();
    bool by_environment = false;
    const char *name;

    parse_arguments(argc, argv, &named, &output, &by_environment);
    list_ports(base, &ports);
    SSET_FOR_EACH (name, &named) {
        if (!sset_contains(&ports, name)) {
            ctl_fatal("cdi: this host has no port \"%s\"; its ports are "
                      "the directories in %s", name, base);
        }
    }
    json_object_put_string(spec, "cdiVersion", CDI_VERSION);
    json_object_put_string(spec, "kind", CDI_KIND);
    json_object_put(spec, "containerEdits",
                    common_edits_to_json(by_environment));
    json_object_put(spec, "devices", devices_to_json(
                        base, sset_is_empty(&named) ? &ports : &named));

    char *text = json_to_string(spec, JSSF_PRETTY | JSSF_SORT);
    if (output && strcmp(output, "-") != 0 && !pvctl_options.dry_run) {
        write_file(output, text);
    } else if (puts(text) == EOF || fflush(stdout)) {
        ctl_fatal("standard output: %s", ovs_strerror(errno));
    }
    free(text);
    json_destroy(spec);
    sset_destroy(&ports);
    sset_destroy(&named);
    free(base);
    return EXIT_SUCCESS;
}
