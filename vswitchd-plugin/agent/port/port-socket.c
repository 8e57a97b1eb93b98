/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/port-socket.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/config/vm-user.h"
#include "common/value.h"
#include "openvswitch/vlog.h"
#include "sset.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_socket);

#define SOCKET_NAME "sock"
#define SOCKET_NEW ".new"       /* Not longer than SOCKET_NAME. */
#define SOCKET_MODE 0660
#define POD_DIR "pod"

static char *base_dir;          /* "<rundir>/pvrdma". */
static bool is_open_to_all;     /* --public-sockets. */

static int
make_dir(const char *dir, mode_t mode)
{
    struct stat s;

    if (mkdir(dir, mode) && errno != EEXIST) {
        return errno;
    }
    /* Not through a link that somebody put there. */
    if (lstat(dir, &s)) {
        return errno;
    }
    if (!S_ISDIR(s.st_mode)) {
        return ENOTDIR;
    }
    /* Another user's directory keeps its mode, unless it has to be closed. */
    if ((s.st_mode & 07777) != mode
        && (s.st_uid == geteuid() || !(mode & S_IXOTH)) && chmod(dir, mode)) {
        return errno;
    }
    return 0;
}

/* Makes '<rundir>/pvrdma' and stores its name, which stays ours, into
 * '*dirp'.  Returns 0 or a positive errno. */
int
port_socket_init(const char *rundir, char **dirp)
{
    base_dir = xasprintf("%s/pvrdma", rundir);
    *dirp = base_dir;
    return make_dir(base_dir, 0755);
}

/* Gives the mode 0666 to each socket that is made from now on. */
void
port_socket_open_to_all(void)
{
    is_open_to_all = true;
}

/* Returns the owner of the run directory, as whom Open vSwitch runs. */
uid_t
port_socket_get_switch_user(void)
{
    char *rundir = dir_name(base_dir);
    struct stat s;
    uid_t uid = stat(rundir, &s) ? geteuid() : s.st_uid;

    free(rundir);
    return uid;
}

/* On RPM systems each start of ovsdb-server gives all of the run directory to
 * the switch's user.  If that has happened, takes '<rundir>/pvrdma' back and
 * returns true: the caller must then restore the owner of each socket. */
bool
port_socket_reclaim(void)
{
    struct stat s;

    return !lstat(base_dir, &s) && S_ISDIR(s.st_mode) && s.st_uid != geteuid()
           && s.st_uid == port_socket_get_switch_user()
           && !lchown(base_dir, geteuid(), getegid());
}

/* Is 's' a numeric user or group?  Then stores it. */
static bool
parse_id(const char *s, id_t *idp)
{
    uint64_t n = 0;
    char *must = value_parse_number(s, 0, UINT32_MAX - 1, &n);
    bool valid = !must;

    free(must);
    *idp = n;
    return valid;
}

/* Resolves "user[:group]".  Without a group the socket has this daemon's, as
 * it does without an owner: the user's own group is not admitted.  Returns
 * NULL or a malloc()ed sentence. */
static char *
resolve_owner(const char *owner, uid_t *uid, gid_t *gid)
{
    char *user = xstrdup(owner);
    char *group = strchr(user, ':');
    char *error = NULL;
    struct passwd *pw;
    struct group *gr;

    if (group) {
        *group++ = '\0';
    }
    *uid = -1;
    *gid = getegid();
    pw = getpwnam(user);
    if (pw) {
        *uid = pw->pw_uid;
    } else if (!parse_id(user, uid)) {
        error = xasprintf("options:socket-owner: this host has no user %s",
                          user);
    }
    if (group && !error) {
        gr = getgrnam(group);
        if (gr) {
            *gid = gr->gr_gid;
        } else if (!parse_id(group, gid)) {
            error = xasprintf("options:socket-owner: this host has no group "
                              "%s", group);
        }
    }
    free(user);
    return error;
}

static char *
change_owner(const char *path, const char *owner)
{
    uid_t uid;
    gid_t gid;

    if (!owner) {
        return NULL;
    }
    char *error = resolve_owner(owner, &uid, &gid);
    if (!error && lchown(path, uid, gid)) {
        error = xasprintf("options:socket-owner=%s: chown %s: %s%s", owner,
                          path, ovs_strerror(errno),
                          errno == EPERM ? " (only root may give a socket "
                          "away)" : "");
    }
    return error;
}

/* Gives the file 'name' SOCKET_MODE and an ACL that admits 'uid', or with
 * VM_USER_NONE no ACL.  Returns 0 or a positive errno. */
static int
write_acl(const char *name, uid_t uid)
{
    static const char key[] = "system.posix_acl_access";
    const uint16_t rw = htole16(ACL_READ | ACL_WRITE);
    const uint32_t no_id = (uint32_t) ACL_UNDEFINED_ID;
    const struct {
        struct posix_acl_xattr_header header;
        struct posix_acl_xattr_entry entries[5];
    } acl = {
        { htole32(POSIX_ACL_XATTR_VERSION) },
        { { htole16(ACL_USER_OBJ), rw, no_id },
          { htole16(ACL_USER), rw, htole32(uid) },
          { htole16(ACL_GROUP_OBJ), rw, no_id },
          { htole16(ACL_MASK), rw, no_id },
          { htole16(ACL_OTHER), 0, no_id } },
    };

    if (uid != VM_USER_NONE) {
        return setxattr(name, key, &acl, sizeof acl, 0) ? errno : 0;
    }
    return (getxattr(name, key, NULL, 0) >= 0 && removexattr(name, key)
            ? errno : 0);
}

/* Opens the socket at 'path' to the VM user if it has no 'owner', and to no
 * earlier VM user.  A guest that may write to the directory may have put
 * another file there, so only a socket with one name is changed.  Returns 0 or
 * a positive errno. */
static int
admit_vm_user(const char *path, const char *owner)
{
    uid_t uid = vm_user_get();
    struct stat s;
    char name[32];

    if (owner || is_open_to_all || !uid || uid == geteuid()) {
        uid = VM_USER_NONE;
    }
    int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
    int error = (fd < 0 || fstat(fd, &s) ? errno
                 : !S_ISSOCK(s.st_mode) || s.st_nlink != 1 ? ENOTSOCK : 0);
    if (error) {
        error = uid == VM_USER_NONE ? 0 : error;
    } else {
        snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
        error = write_acl(name, uid);
        if (error) {
            write_acl(name, VM_USER_NONE);
        }
    }
    if (fd >= 0) {
        close(fd);
    }
    return error;
}

/* Makes a socket that listens at 'path', which must be free.  It has its mode
 * from the start: by its name a guest that may write to the directory could
 * have another file's mode changed. */
static int
listen_at(const char *path, mode_t mode)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC,
                    0);
    if (fd < 0) {
        return -errno;
    }
    ovs_strlcpy(un.sun_path, path, sizeof un.sun_path);
    mode_t old = umask(0777 & ~mode);
    bool bound = !bind(fd, (struct sockaddr *) &un, sizeof un);
    int bind_error = errno;
    umask(old);
    errno = bind_error;
    if (!bound || listen(fd, 256)) {
        int error = errno;
        close(fd);
        return -error;
    }
    return fd;
}

/* Links the socket 'path' into the pod's subdirectory of 'dir', in place of an
 * earlier socket.  Returns NULL or a malloc()ed sentence. */
static char *
link_for_pod(const char *dir, const char *path)
{
    char *pod_dir = xasprintf("%s/" POD_DIR, dir);
    char *new = xasprintf("%s/" SOCKET_NEW, pod_dir);
    char *name = xasprintf("%s/" SOCKET_NAME, pod_dir);
    int error = make_dir(pod_dir, 0755);

    if (!error) {
        unlink(new);
        error = link(path, new) || rename(new, name) ? errno : 0;
    }

    char *problem = (error ? xasprintf("%s: %s", name, ovs_strerror(error))
                     : NULL);
    free(name);
    free(new);
    free(pod_dir);
    return problem;
}

/* Makes the directory and the socket of 'port', for 'owner' ("user[:group]",
 * or NULL).  Returns NULL and stores the listening descriptor, the caller's
 * to close, into '*fdp', or returns a malloc()ed sentence. */
char *
port_socket_open(const char *port, const char *owner, bool for_pod, int *fdp)
{
    char *dir = xasprintf("%s/%s", base_dir, port);
    char *path = xasprintf("%s/" SOCKET_NAME, dir);
    char *new = xasprintf("%s/" SOCKET_NEW, dir);
    size_t max = sizeof ((struct sockaddr_un *) 0)->sun_path - 1;
    char *error = NULL;
    int fd = -1;

    if (strlen(path) > max) {
        error = xasprintf("the socket's path %s has %"PRIuSIZE" bytes, more "
                          "than the %"PRIuSIZE" that a Unix socket may have: "
                          "use a shorter port name or run directory", path,
                          strlen(path), max);
        goto out;
    }
    int err = make_dir(dir, for_pod ? 0700 : 0755);
    if (err) {
        error = xasprintf("%s: %s", dir, ovs_strerror(err));
        goto out;
    }
    unlink(new);
    fd = listen_at(new, is_open_to_all || (for_pod && !owner) ? 0666
                                                              : SOCKET_MODE);
    if (fd < 0) {
        error = xasprintf("%s: %s", path, ovs_strerror(-fd));
        goto out;
    }
    if (!for_pod) {
        /* port_socket_admit_vm_user() reports a failure. */
        admit_vm_user(new, owner);
    }
    error = change_owner(new, owner);
    if (!error && for_pod) {
        error = link_for_pod(dir, new);
    }
    if (!error && rename(new, path)) {
        error = xasprintf("%s: %s", path, ovs_strerror(errno));
    }
    if (error) {
        close(fd);
        fd = -1;
        unlink(new);
    }

out:
    free(new);
    free(path);
    free(dir);
    *fdp = fd;
    return error;
}

/* Gives the socket of 'port' to 'owner', or back to this daemon's user if
 * 'owner' is NULL.  Returns NULL or a malloc()ed sentence. */
char *
port_socket_set_owner(const char *port, const char *owner)
{
    char *path = xasprintf("%s/%s/" SOCKET_NAME, base_dir, port);
    char *error = NULL;

    if (owner) {
        error = change_owner(path, owner);
    } else if (lchown(path, geteuid(), getegid())) {
        error = xasprintf("chown %s: %s", path, ovs_strerror(errno));
    }
    free(path);
    return error;
}

/* Lets the present VM user, and no earlier one, open the socket of 'port',
 * unless that has an 'owner'.  Returns NULL or a malloc()ed sentence. */
char *
port_socket_admit_vm_user(const char *port, const char *owner)
{
    char *path = xasprintf("%s/%s/" SOCKET_NAME, base_dir, port);
    int error = admit_vm_user(path, owner);
    char *problem = NULL;

    /* EINVAL: the user has no id in this user namespace.  For the default
     * user that is the rule in a sandbox, and no fault. */
    if (error && (error != EINVAL || vm_user_is_named())) {
        problem = xasprintf("%s: cannot set the ACL for the user that runs "
                            "pvrdma-vm: %s; set options:socket-owner to that "
                            "user", path, ovs_strerror(error));
    }
    free(path);
    return problem;
}

/* A guest that may write to its port's directory may have made POD_DIR a link
 * to another port's directory, so the link is not followed. */
static void
remove_pod_dir(const char *port)
{
    char *dir = xasprintf("%s/%s/" POD_DIR, base_dir, port);
    int fd = open(dir, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0) {
        unlinkat(fd, SOCKET_NAME, 0);
        unlinkat(fd, SOCKET_NEW, 0);
        close(fd);
        rmdir(dir);
    }
    free(dir);
}

/* Removes the socket and directory of 'port'. */
void
port_socket_remove(const char *port)
{
    static const char *const names[] = { SOCKET_NAME, SOCKET_NEW };

    remove_pod_dir(port);
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        char *path = xasprintf("%s/%s/%s", base_dir, port, names[i]);
        unlink(path);
        free(path);
    }

    char *dir = xasprintf("%s/%s", base_dir, port);
    if (rmdir(dir) && errno != ENOENT) {
        /* Something else is in it, or it is mounted. */
        VLOG_INFO("%s: left behind: %s", dir, ovs_strerror(errno));
    }
    free(dir);
}

/* Removes the directories of ports that are not among 'ports': those that
 * went while no agent was running. */
void
port_socket_reconcile(const struct sset *ports)
{
    DIR *dir = opendir(base_dir);
    struct dirent *de;

    if (!dir) {
        return;
    }
    while ((de = readdir(dir))) {
        if (de->d_type == DT_DIR && de->d_name[0] != '.'
            && !sset_contains(ports, de->d_name)) {
            VLOG_INFO("%s: port is gone, removing its socket", de->d_name);
            port_socket_remove(de->d_name);
        }
    }
    closedir(dir);
}
