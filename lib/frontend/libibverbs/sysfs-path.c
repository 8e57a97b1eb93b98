/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "sysfs-path.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "frontend.h"
#include "port-list.h"

/* Reading an attribute without a value fails with EINVAL, which no ordinary
 * file does.  This attribute of the kernel never has a value. */
#define NO_VALUE "/sys/class/net/lo/speed"

/* A directory in which our devices have entries. */
struct area {
    const char *dir;            /* Its path. */
    bool uverbs;                /* Entries are named by 'dev_name'. */
    const char *shared;         /* An entry that we add if the host lacks it,
                                 * or NULL. */
};

static const struct area areas[] = {
    { SYSFS_CLASS, false, NULL },
    { SYSFS_DEVICES, false, NULL },
    { SYSFS_CLASS SYSFS_VERBS, true, "abi_version" },
    { SYSFS_DEVICES SYSFS_VERBS, true, NULL },
    { SYSFS_DEV, true, "rdma_cm" },
};

/* Whether the working directory or a descriptor can be inside a tree. */
enum reach { REACH_UNKNOWN, REACH_NO, REACH_YES };
static _Atomic enum reach reach;

/* Initial-exec, because other TLS models may allocate at the first access. */
static thread_local bool suspended __attribute__((tls_model("initial-exec")));

/* Turns redirection off or on for this thread.  Returns the former state. */
bool
sysfs_path_suspend(bool suspend)
{
    bool old = suspended;

    suspended = suspend;
    return old;
}

/* Returns false if 'path', which may be NULL, certainly does not name one of
 * 'areas'. */
bool
sysfs_path_is_candidate(const char *path)
{
    return path && !suspended && strstr(path, "infiniband");
}

/* Stores the path of directory 'dir_fd', or AT_FDCWD, in 'dir'. */
static bool
get_dir(int dir_fd, char dir[SYSFS_PATH_SIZE])
{
    char link[32];
    long int n;

    if (dir_fd == AT_FDCWD) {
        n = syscall(SYS_getcwd, dir, SYSFS_PATH_SIZE) - 1;
    } else {
        snprintf(link, sizeof link, "/proc/self/fd/%d", dir_fd);
        n = syscall(SYS_readlinkat, AT_FDCWD, link, dir, SYSFS_PATH_SIZE);
    }
    if (n <= 0 || n >= SYSFS_PATH_SIZE) {
        return false;
    }
    dir[n] = '\0';
    return dir[0] == '/';
}

/* Returns true if a relative path can start inside a tree.  A process gets
 * there by a redirection, or inherits its working directory. */
static bool
may_be_in_tree(char scratch[SYSFS_PATH_SIZE])
{
    enum reach unknown = REACH_UNKNOWN;

    if (atomic_load(&reach) == REACH_UNKNOWN) {
        bool in = (get_dir(AT_FDCWD, scratch)
                   && sysfs_tree_strip(scratch) != scratch);

        atomic_compare_exchange_strong(&reach, &unknown,
                                       in ? REACH_YES : REACH_NO);
    }
    return atomic_load(&reach) == REACH_YES;
}

/* Returns the area that the normalized 'path' is in, or NULL.  Stores what
 * follows the area's directory, without the slash, in '*restp'. */
static const struct area *
find_area(const char *path, const char **restp)
{
    for (size_t i = 0; i < sizeof areas / sizeof areas[0]; i++) {
        size_t n = strlen(areas[i].dir);

        if (!strncmp(path, areas[i].dir, n) && (!path[n] || path[n] == '/')) {
            *restp = path + n + (path[n] == '/');
            return &areas[i];
        }
    }
    return NULL;
}

/* Appends the components of 'path' to the normalized path in 'out', resolving
 * "." and ".." by name.  Sets '*leftp' if a ".." leads out of an area.
 * Returns false if the result is too long. */
static bool
append_path(char out[SYSFS_PATH_SIZE], const char *path, bool *leftp)
{
    size_t length = strlen(out);

    while (*path) {
        size_t n = strcspn(path, "/");
        const char *rest;

        if (n == 2 && !strncmp(path, "..", n)) {
            *leftp = *leftp || (find_area(out, &rest) && !*rest);
            length = length ? strrchr(out, '/') - out : 0;
        } else if (n > 1 || (n && *path != '.')) {
            if (length + n + 2 > SYSFS_PATH_SIZE) {
                return false;
            }
            out[length++] = '/';
            memcpy(out + length, path, n);
            length += n;
        }
        out[length] = '\0';
        path += n + (path[n] == '/');
    }
    return true;
}

/* Returns our device whose entry in 'area' is the first component of 'rest',
 * or NULL. */
static const struct fe_device *
find_device(const struct area *area, const char *rest)
{
    size_t n = strcspn(rest, "/");
    const struct fe_device *d;

    for (size_t i = 0; (d = fe_device_get(i)); i++) {
        const char *name = area->uverbs ? d->ibv.dev_name : d->ibv.name;

        if (strlen(name) == n && !memcmp(name, rest, n)) {
            break;
        }
    }
    return d;
}

enum owner { HOST, OURS, REFUSED };

/* Finds the owner of the normalized 'path', which is 'rest' in 'area'.  For
 * OURS, stores the path to use in 'buffer'. */
static enum owner
redirect_in_area(const char *path, const struct area *area, const char *rest,
                 enum sysfs_use use, char buffer[SYSFS_PATH_SIZE])
{
    const struct fe_device *device = find_device(area, rest);
    char root[SYSFS_PATH_SIZE];

    bool is_shared = area->shared && !strcmp(rest, area->shared);
    bool is_hosts = *rest && !device && !(is_shared && access(path, F_OK));

    /* A hidden entry is looked up in the tree, which lacks it. */
    if (is_hosts && (is_shared || !port_list_hides_host())) {
        return HOST;
    }
    if (*rest && !is_hosts && !strcmp(area->dir, SYSFS_DEV)) {
        sysfs_join(buffer, "/dev/null%s", rest + strcspn(rest, "/"));
        return OURS;
    }
    if (use == SYSFS_WRITE) {
        return REFUSED;
    }
    if (!sysfs_tree_get(root) || !sysfs_join(buffer, "%s%s", root, path)) {
        return HOST;
    }
    atomic_store(&reach, REACH_YES);

    const char *file = strchr(rest, '/');
    if (!*rest) {
        sysfs_tree_list_host(root, area->dir);
    } else if (use == SYSFS_READ && device && file && !area->uverbs
               && !sysfs_tree_refresh(root, device, file + 1)
               && !access(NO_VALUE, R_OK)) {
        sysfs_join(buffer, NO_VALUE);
    }
    return OURS;
}

/* Appends a slash to 'buffer' if the end of 'path' demands a directory. */
static void
keep_final_slash(const char *path, char buffer[SYSFS_PATH_SIZE])
{
    const char *slash = strrchr(path, '/');
    const char *last = slash ? slash + 1 : path;
    size_t n = strlen(buffer);

    if ((!*last || !strcmp(last, ".") || !strcmp(last, ".."))
        && n + 1 < SYSFS_PATH_SIZE) {
        memcpy(buffer + n, "/", 2);
    }
}

/* The part of sysfs_path_redirect() for paths that may be ours.  Not inlined,
 * so that other paths do not pay for its stack. */
static const char * __attribute__((noinline))
redirect(int dir_fd, const char *path, enum sysfs_use use,
         char buffer[SYSFS_PATH_SIZE])
{
    char normal[SYSFS_PATH_SIZE] = "";
    const char *rest = "";
    bool left = false;

    /* The user could change the tree under a privileged program. */
    if (getauxval(AT_SECURE)) {
        return path;
    }
    if (path[0] != '/'
        && (!get_dir(dir_fd, buffer)
            || !append_path(normal, sysfs_tree_strip(buffer), &left))) {
        return path;
    }
    if (!append_path(normal, sysfs_tree_strip(path), &left)) {
        return path;
    }

    const struct area *area = find_area(normal, &rest);
    if (!area && !left) {
        return path;
    }

    int cancel_state;
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    suspended = true;
    bool has_devices = fe_device_get(0) != NULL;
    enum owner owner = (has_devices && area
                        ? redirect_in_area(normal, area, rest, use, buffer)
                        : HOST);
    suspended = false;
    pthread_setcancelstate(cancel_state, NULL);

    if (owner == REFUSED) {
        return NULL;
    }
    if (owner == HOST) {
        /* The host can resolve the path as it is, unless the path starts in
         * the tree or passes a directory that only the tree has. */
        if (!has_devices || (!left && path[0] == '/')) {
            return path;
        }
        sysfs_join(buffer, "%s", normal);
    }
    keep_final_slash(path, buffer);
    return buffer;
}

/* Returns the path to use for 'path', relative to 'dir_fd': 'path' itself, or
 * an absolute one in 'buffer'.  Keeps errno.
 *
 * For SYSFS_WRITE only, returns NULL and sets errno to EACCES if the path is
 * in our part of sysfs. */
const char *
sysfs_path_redirect(int dir_fd, const char *path, enum sysfs_use use,
                    char buffer[SYSFS_PATH_SIZE])
{
    if (!path || !path[0] || suspended) {
        return path;
    }

    int saved_errno = errno;
    if (sysfs_path_is_candidate(path)
        || (path[0] != '/' && may_be_in_tree(buffer))) {
        path = redirect(dir_fd, path, use, buffer);
    }
    errno = path ? saved_errno : EACCES;
    return path;
}
