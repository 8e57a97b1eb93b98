/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "sysfs-tree.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "attach/snapshot.h"
#include "base/clock.h"
#include "base/complain.h"
#include "frontend.h"
#include "port-list.h"
#include "pvrdma-config.h"
#include "sysfs-attr.h"

#define HOME_PREFIX "/pvrdma-sysfs-"

/* Names to try for a user's directory.  In user namespaces several users have
 * the same id. */
#define MAX_HOMES 16

/* Age at which a tree is written again: cleaners of /tmp remove old files. */
#define MAX_AGE_S 3600

/* Formats a path into 'out'.  Returns false if it does not fit. */
bool
sysfs_join(char out[SYSFS_PATH_SIZE], const char *format, ...)
{
    va_list args;

    va_start(args, format);
    int n = vsnprintf(out, SYSFS_PATH_SIZE, format, args);
    va_end(args);
    return n >= 0 && n < SYSFS_PATH_SIZE;
}

/* Stores the directory for this user's trees in 'home', creating it if
 * necessary.  Returns false if there is no place for one. */
static bool
find_home(char home[SYSFS_PATH_SIZE])
{
    const char *const bases[] = {
        secure_getenv("TMPDIR"), "/tmp", "/dev/shm",
    };
    uid_t uid = geteuid();

    for (size_t i = 0; i < sizeof bases / sizeof bases[0]; i++) {
        if (!bases[i] || bases[i][0] != '/'
            || strlen(bases[i]) > SYSFS_PATH_SIZE / 2) {
            continue;
        }
        for (int n = 0; n < MAX_HOMES; n++) {
            struct stat st;

            sysfs_join(home, "%s" HOME_PREFIX "%u.%d", bases[i], uid, n);
            if (mkdir(home, 0700) && errno != EEXIST) {
                break;
            }
            if (!lstat(home, &st) && S_ISDIR(st.st_mode) && st.st_uid == uid
                && !(st.st_mode & 077) && !euidaccess(home, W_OK)) {
                return true;
            }
        }
    }
    return false;
}

/* Continues the FNV-1a 'hash' over 's' and its terminator. */
static uint64_t
hash_string(uint64_t hash, const char *s)
{
    do {
        hash = (hash ^ (uint8_t) *s) * UINT64_C(0x100000001b3);
    } while (*s++);
    return hash;
}

/* Returns a hash of all that determines the shape of this process's tree. */
static uint64_t
hash_devices(void)
{
    uint64_t hash = hash_string(UINT64_C(0xcbf29ce484222325), PACKAGE_VERSION);
    const struct fe_device *device;

    for (size_t i = 0; (device = fe_device_get(i)); i++) {
        hash = hash_string(hash_string(hash, device->ibv.name), device->dir);
    }
    return port_list_hides_host() ? ~hash : hash;
}

/* Creates the directories between 'root' and the last component of 'path'. */
static void
make_parents(const char *root, char *path)
{
    for (char *p = path + strlen(root); (p = strchr(p, '/')); p++) {
        *p = '\0';
        mkdir(path, 0755);
        *p = '/';
    }
}

static bool
file_has_text(const char *path, const char *text)
{
    char old[SYSFS_ATTR_SIZE];
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return false;
    }
    ssize_t n = read(fd, old, sizeof old);
    close(fd);
    return n == (ssize_t) strlen(text) && !memcmp(old, text, n);
}

/* Makes 'text' the content of the file 'path' below 'root'.  A file that has
 * it already keeps its inode.  Returns true if successful. */
static bool
put_file(const char *root, char *path, const char *text)
{
    char new[SYSFS_PATH_SIZE];

    if (file_has_text(path, text)) {
        return true;
    }
    sysfs_join(new, "%s/new.%d.%" PRIx64, root, gettid(), clock_now_ns());
    int fd = open(new, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0444);
    if (fd < 0) {
        return false;
    }
    bool ok = (write(fd, text, strlen(text)) == (ssize_t) strlen(text)
               && !fchmod(fd, 0444));           /* Whatever the umask. */
    close(fd);
    if (ok && rename(new, path)) {
        make_parents(root, path);
        ok = !rename(new, path);
    }
    if (!ok) {
        unlink(new);
    }
    return ok;
}

/* Makes 'path', below 'root', a link to 'target' unless it exists. */
static bool
put_link(const char *root, char *path, const char *target)
{
    make_parents(root, path);
    return !symlink(target, path) || errno == EEXIST;
}

static bool
put_attr(const char *root, const struct fe_device *device, const char *name,
         const char *text)
{
    char path[SYSFS_PATH_SIZE];

    return (sysfs_join(path, "%s" SYSFS_DEVICES "/%s/%s", root,
                       device->ibv.name, name)
            && put_file(root, path, text));
}

/* Writes what the kernel has for any device of class "infiniband" 'suffix':
 * the link from the class to device 'name', the link back, and 'uevent'. */
static bool
put_class_member(const char *root, const char *suffix, const char *name,
                 const char *uevent)
{
    char path[SYSFS_PATH_SIZE], target[SYSFS_PATH_SIZE];

    return (sysfs_join(path, "%s" SYSFS_CLASS "%s/%s", root, suffix, name)
            && sysfs_join(target, "../../devices/virtual/infiniband%s/%s",
                          suffix, name)
            && put_link(root, path, target)
            && sysfs_join(path, "%s" SYSFS_DEVICES "%s/%s/subsystem", root,
                          suffix, name)
            && sysfs_join(target, "../../../../class/infiniband%s", suffix)
            && put_link(root, path, target)
            && sysfs_join(path, "%s" SYSFS_DEVICES "%s/%s/uevent", root,
                          suffix, name)
            && put_file(root, path, uevent));
}

/* Writes the entries for the uverbs file of 'ibv', for which /dev/null stands
 * in. */
static bool
put_uverbs(const char *root, const struct ibv_device *ibv)
{
    char path[SYSFS_PATH_SIZE], ibdev[SYSFS_PATH_SIZE];
    char uevent[SYSFS_PATH_SIZE];
    const char *const files[][2] = {
        { "abi_version", "1\n" }, { "dev", "1:3\n" }, { "ibdev", ibdev },
    };

    sysfs_join(ibdev, "%s\n", ibv->name);
    sysfs_join(uevent, "MAJOR=1\nMINOR=3\nDEVNAME=infiniband/%s\n",
               ibv->dev_name);
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        if (!sysfs_join(path, "%s" SYSFS_DEVICES SYSFS_VERBS "/%s/%s", root,
                        ibv->dev_name, files[i][0])
            || !put_file(root, path, files[i][1])) {
            return false;
        }
    }
    return (put_class_member(root, SYSFS_VERBS, ibv->dev_name, uevent)
            && sysfs_join(path, "%s" SYSFS_DEV "/%s", root, ibv->dev_name)
            && put_link(root, path, "/dev/null"));
}

/* Writes the link "device", which an adapter has to its PCI function.  Ours
 * leads to a directory that has such a name but is on no bus, so that programs
 * do not take the device for a GPU's neighbor.  NCCL merges devices that
 * differ only in the function, so the bus number tells ours apart. */
static bool
put_function(const char *root, const struct fe_device *device, size_t index)
{
    char function[SYSFS_ATTR_SIZE], path[SYSFS_PATH_SIZE];

    snprintf(function, sizeof function, "ffff:%02zx:00.0", index);
    return (sysfs_join(path, "%s/numa_node", function)
            && put_attr(root, device, path, "-1\n")
            && sysfs_join(path, "%s" SYSFS_DEVICES "/%s/device", root,
                          device->ibv.name)
            && put_link(root, path, function));
}

static bool
put_device(const char *root, const struct fe_device *device)
{
    char name[SYSFS_ATTR_SIZE], text[SYSFS_ATTR_SIZE];
    char uevent[SYSFS_PATH_SIZE];
    struct snapshot snapshot;

    if (snapshot_take(device->dir, &snapshot)) {
        memset(&snapshot, 0, sizeof snapshot);
    }
    for (size_t i = 0; sysfs_attr_name(i, name); i++) {
        sysfs_attr_format(i, &snapshot, text);
        if (!put_attr(root, device, name, text)) {
            return false;
        }
    }
    sysfs_join(uevent, "NAME=%s\n", device->ibv.name);
    return (put_class_member(root, "", device->ibv.name, uevent)
            && put_uverbs(root, &device->ibv));
}

static bool
put_tree(const char *root)
{
    const struct fe_device *device;
    char path[SYSFS_PATH_SIZE];

    mkdir(root, 0755);
    sysfs_join(path, "%s/port", root);
    if (!put_link(root, path, fe_device_get(0)->dir)) {
        return false;
    }
    for (size_t i = 0; (device = fe_device_get(i)); i++) {
        if (!put_device(root, device) || !put_function(root, device, i)) {
            return false;
        }
    }
    return (sysfs_join(path, "%s" SYSFS_CLASS SYSFS_VERBS "/abi_version", root)
            && put_file(root, path, "6\n")      /* IB_USER_VERBS_ABI_VERSION */
            && sysfs_join(path, "%s" SYSFS_DEV "/rdma_cm", root)
            && put_link(root, path, "/dev/null")
            && sysfs_join(path, "%s/written", root)
            && put_file(root, path, "")
            && !utimensat(AT_FDCWD, path, NULL, 0));
}

static int
remove_entry(const char *path, const struct stat *st, int type,
             struct FTW *ftw)
{
    (void) st;
    (void) type;
    (void) ftw;
    remove(path);
    return 0;
}

/* Removes the trees in 'home', other than 'root', whose first port is gone. */
static void
remove_orphans(const char *home, const char *root)
{
    DIR *dir = opendir(home);

    if (!dir) {
        return;
    }
    for (struct dirent *e = readdir(dir); e; e = readdir(dir)) {
        char path[SYSFS_PATH_SIZE];
        struct stat st;

        if (e->d_name[0] != '.'
            && sysfs_join(path, "%s/%s/port", home, e->d_name)
            && !lstat(path, &st) && stat(path, &st) && errno == ENOENT
            && sysfs_join(path, "%s/%s", home, e->d_name)
            && strcmp(path, root) != 0) {
            /* This file first, so that no user takes the tree for whole. */
            sysfs_join(path, "%s/%s/written", home, e->d_name);
            unlink(path);
            *strrchr(path, '/') = '\0';
            nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
        }
    }
    closedir(dir);
}

/* Stores the root of this process's tree in 'root', and writes the tree if it
 * is missing.  The process must have a device.  Returns false, and reports the
 * cause once, if that is not possible. */
bool
sysfs_tree_get(char root[SYSFS_PATH_SIZE])
{
    static atomic_flag reported = ATOMIC_FLAG_INIT;
    char home[SYSFS_PATH_SIZE], path[SYSFS_PATH_SIZE];
    struct stat st;

    if (find_home(home)) {
        sysfs_join(root, "%s/%016" PRIx64, home, hash_devices());
        sysfs_join(path, "%s/written", root);
        if (!stat(path, &st) && time(NULL) - st.st_mtime < MAX_AGE_S) {
            return true;
        }
        remove_orphans(home, root);
        if (put_tree(root)) {
            return true;
        }
    }
    if (!atomic_flag_test_and_set(&reported)) {
        complain(home, "cannot write the devices' sysfs files: %m; set TMPDIR "
                 "to a writable directory");
    }
    return false;
}

/* If 'path' is in any tree, returns the path that it stands for, which is a
 * suffix of it.  Otherwise returns 'path'. */
const char *
sysfs_tree_strip(const char *path)
{
    const char *home = strstr(path, HOME_PREFIX);
    const char *root = home ? strchr(home + 1, '/') : NULL;
    const char *rest = root ? strchr(root + 1, '/') : NULL;

    return rest ? rest : path;
}

/* Makes the tree's copy of 'dir' list the host's entries of 'dir' too, as
 * links, and no longer those that the host has lost. */
void
sysfs_tree_list_host(const char *root, const char *dir)
{
    char copy[SYSFS_PATH_SIZE], host[SYSFS_PATH_SIZE];
    struct stat st;

    DIR *stream = sysfs_join(copy, "%s%s", root, dir) ? opendir(copy) : NULL;
    if (!stream) {
        return;
    }
    int copy_fd = dirfd(stream);
    for (struct dirent *e = readdir(stream); e; e = readdir(stream)) {
        if (fstatat(copy_fd, e->d_name, &st, 0) && errno == ENOENT) {
            unlinkat(copy_fd, e->d_name, 0);
        }
    }

    DIR *host_stream = port_list_hides_host() ? NULL : opendir(dir);
    if (host_stream) {
        for (struct dirent *e = readdir(host_stream); e;
             e = readdir(host_stream)) {
            if (sysfs_join(host, "%s/%s", dir, e->d_name)
                && symlinkat(host, copy_fd, e->d_name) && errno != EEXIST) {
                break;
            }
        }
        closedir(host_stream);
    }
    closedir(stream);
}

/* Brings the file 'name' of 'device' up to date, if there is such a file.  It
 * keeps its last text while the agent does not answer; but a port that was
 * removed is down.  Returns false if the file has no value. */
bool
sysfs_tree_refresh(const char *root, const struct fe_device *device,
                   const char *name)
{
    char text[SYSFS_ATTR_SIZE], path[SYSFS_PATH_SIZE];
    struct snapshot snapshot;
    struct stat st;
    size_t attr;

    if (!sysfs_attr_find(name, &attr) || sysfs_attr_is_constant(attr)) {
        return true;
    }

    int error = snapshot_take(device->dir, &snapshot);
    if (!error || error == ENOENT) {
        bool has_value = sysfs_attr_format(attr, &snapshot, text);

        put_attr(root, device, name, text);
        return has_value;
    }
    return (!sysfs_join(path, "%s" SYSFS_DEVICES "/%s/%s", root,
                        device->ibv.name, name)
            || stat(path, &st) || st.st_size);
}
