/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/memory-room.h"

#include <limits.h>
#include <stdlib.h>

#include "base/proc-text.h"

/* Stands for no limit.  Several of these add up without overflow. */
#define UNLIMITED (UINT64_C(1) << 60)

/* The names that one version of the memory controller uses. */
struct controller {
    const char *marker;         /* Precedes the path in /proc/self/cgroup. */
    const char *mount;          /* The usual mount point. */
    const char *limit;          /* File with the limit on memory. */
    const char *usage;          /* File with the memory in use. */
    const char *swap_limit;     /* File with the limit on swap space. */
    const char *swap_usage;     /* File with the swap space in use. */
    bool swap_includes_memory;  /* The last two count memory as well. */
    const char *caches[3];      /* Reclaimable memory in memory.stat. */
};

static const struct controller controllers[] = {
    {
        .marker = "0::",
        .mount = "/sys/fs/cgroup",
        .limit = "memory.max",
        .usage = "memory.current",
        .swap_limit = "memory.swap.max",
        .swap_usage = "memory.swap.current",
        .caches = { "active_file", "inactive_file", "slab_reclaimable" },
    },
    {
        .marker = ":memory:",
        .mount = "/sys/fs/cgroup/memory",
        .limit = "memory.limit_in_bytes",
        .usage = "memory.usage_in_bytes",
        .swap_limit = "memory.memsw.limit_in_bytes",
        .swap_usage = "memory.memsw.usage_in_bytes",
        .swap_includes_memory = true,
        .caches = { "total_active_file", "total_inactive_file" },
    },
};

static uint64_t
min64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* Returns what is left of 'limit' after 'usage'. */
static uint64_t
left_of(uint64_t limit, uint64_t usage)
{
    return limit - min64(limit, usage);
}

static FILE *
open_in(const char *directory, const char *name)
{
    char path[PATH_MAX];
    int length = snprintf(path, sizeof path, "%s/%s", directory, name);

    return length < PATH_MAX ? proc_text_open(path) : NULL;
}

/* Returns the number after 'key', which may be empty, in the file 'name' of
 * 'directory', or 'otherwise'. */
static uint64_t
read_value(const char *directory, const char *name, const char *key,
           uint64_t otherwise)
{
    FILE *file = open_in(directory, name);
    uint64_t value = otherwise;
    char line[128];

    if (file) {
        while (fgets(line, sizeof line, file)) {
            if (proc_text_value(line, key, &value)) {
                break;
            }
        }
        fclose(file);
    }
    return min64(value, UNLIMITED);
}

/* Returns the room in the cgroup 'directory' on a host that has 'swap_free'
 * bytes of swap space. */
static uint64_t
group_room(const struct controller *c, const char *directory,
           uint64_t swap_free)
{
    uint64_t limit = read_value(directory, c->limit, "", UNLIMITED);
    uint64_t cached = 0;

    if (limit == UNLIMITED) {
        return UNLIMITED;
    }
    for (size_t i = 0; i < sizeof c->caches / sizeof *c->caches; i++) {
        if (c->caches[i]) {
            cached += read_value(directory, "memory.stat", c->caches[i], 0);
        }
    }
    uint64_t memory = left_of(limit, read_value(directory, c->usage, "", 0));
    uint64_t swap = 0;
    if (swap_free) {
        swap = left_of(read_value(directory, c->swap_limit, "", UNLIMITED),
                       read_value(directory, c->swap_usage, "", 0));
        swap = c->swap_includes_memory ? left_of(swap, memory) : swap;
    }
    return memory + cached + min64(swap, swap_free);
}

/* Returns the least room in the cgroup 'path' and its ancestors.  A container
 * may see only its own cgroup, at the mount point, which comes last. */
static uint64_t
hierarchy_room(const struct controller *c, const char *root, const char *path,
               uint64_t swap_free)
{
    char directory[PATH_MAX];
    size_t mount_length = strlen(root) + strlen(c->mount);
    int path_length = strcmp(path, "/\n") ? (int) strcspn(path, "\n") : 0;
    uint64_t room = UNLIMITED;

    if (snprintf(directory, sizeof directory, "%s%s%.*s", root, c->mount,
                 path_length, path) >= PATH_MAX) {
        return room;
    }
    for (;;) {
        char *slash = strrchr(directory + mount_length, '/');

        room = min64(room, group_room(c, directory, swap_free));
        if (!slash) {
            return room;
        }
        *slash = '\0';
    }
}

/* Returns the bytes that the process can still take.  'root' is the directory
 * that holds "proc" and "sys", without a final slash: "" except in tests. */
uint64_t
memory_room(const char *root)
{
    const char *info = "proc/meminfo";
    uint64_t swap_free = read_value(root, info, "SwapFree:", 0) * 1024;
    uint64_t room = read_value(root, info, "MemAvailable:", UNLIMITED / 1024)
                    * 1024 + swap_free;
    FILE *file = open_in(root, "proc/self/cgroup");
    char *line = NULL;
    size_t allocated = 0;

    if (!file) {
        return room;
    }
    while (getline(&line, &allocated, file) > 0) {
        for (size_t i = 0; i < sizeof controllers / sizeof *controllers; i++) {
            const struct controller *c = &controllers[i];
            const char *marker = strstr(line, c->marker);

            if (marker) {
                const char *path = marker + strlen(c->marker);

                room = min64(room, hierarchy_room(c, root, path, swap_free));
            }
        }
    }
    free(line);
    fclose(file);
    return room;
}
