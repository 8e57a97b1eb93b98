/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/listener.h"

#include <errno.h>
#include <grp.h>
#include <libgen.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "tool/tool.h"
#include "vm/identity.h"

/* Follows a socket's name until the socket is ready. */
#define TEMPORARY_SUFFIX "~"

/* Parses "USER" or "USER:GROUP". */
void
listener_owner_from_string(const char *string, struct listener_owner *owner)
{
    const char *colon = strchrnul(string, ':');
    char *name = xasprintf("%.*s", (int) (colon - string), string);
    const struct passwd *user = identity_find_user(name);

    if (!user) {
        fatal(tool_failure, "--socket-owner: there is no user \"%s\"", name);
    }
    free(name);
    *owner = (struct listener_owner) { user->pw_uid, (gid_t) -1 };
    if (*colon) {
        const struct group *group = identity_find_group(colon + 1);

        if (!group) {
            fatal(tool_failure, "--socket-owner: there is no group \"%s\"",
                  colon + 1);
        }
        owner->gid = group->gr_gid;
    }
}

/* Exits unless all names that derive from 'path' fit a socket address. */
void
listener_check_length(const char *path)
{
    struct sockaddr_un un;
    size_t max = sizeof un.sun_path
                 - sizeof (LISTENER_NIC_SUFFIX TEMPORARY_SUFFIX);

    if (strlen(path) > max) {
        fatal(tool_failure, "%s: the name is longer than %zu bytes; give "
              "--socket a shorter one", path, max);
    }
}

static struct sockaddr_un
make_address(const char *path)
{
    struct sockaddr_un un = { .sun_family = AF_UNIX };

    snprintf(un.sun_path, sizeof un.sun_path, "%s", path);
    return un;
}

static int
make_socket(int type)
{
    int fd = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0) {
        fatal(tool_failure, "cannot make a socket: %s", strerror(errno));
    }
    return fd;
}

/* Removes 'path' if it is a stale socket.  Exits if it is any other file. */
static void
remove_stale(const char *path)
{
    struct sockaddr_un un = make_address(path);
    struct stat st;

    if (lstat(path, &st)) {
        return;
    }
    if (!S_ISSOCK(st.st_mode)) {
        fatal(tool_failure, "%s: the file exists and is not a socket; remove "
              "it or give --socket another name", path);
    }

    /* A live stream socket refuses a datagram socket with EPROTOTYPE, and its
     * server sees no connection. */
    int fd = make_socket(SOCK_DGRAM);
    int error = connect(fd, (struct sockaddr *) &un, sizeof un) ? errno : 0;
    close(fd);
    if (!error || error == EPROTOTYPE) {
        fatal(tool_failure, "%s: another process listens there; stop it or "
              "give --socket another name", path);
    }
    if (error == ECONNREFUSED) {
        error = unlink(path) ? errno : 0;
    }
    if (error && error != ENOENT) {
        fatal(tool_failure, "%s: cannot replace the socket (%s); remove it or "
              "give --socket another name", path, strerror(error));
    }
}

/* Checks that a socket can be made at 'path', and removes a stale one. */
void
listener_prepare(const char *path)
{
    char *copy = xasprintf("%s", path);
    const char *dir = dirname(copy);

    if (access(dir, W_OK | X_OK)) {
        fatal(tool_failure, "%s: %s; give --socket a name in a writable "
              "directory", dir, strerror(errno));
    }
    free(copy);
    remove_stale(path);
}

/* Makes 'listener' listen at 'path'. */
void
listener_open(struct listener *listener, const char *path,
              const struct listener_owner *owner)
{
    char *temporary = xasprintf("%s" TEMPORARY_SUFFIX, path);
    struct sockaddr_un un = make_address(temporary);
    int fd = make_socket(SOCK_STREAM);
    struct stat st;

    remove_stale(temporary);
    mode_t old_mask = umask(owner->gid == (gid_t) -1 ? 0177 : 0117);
    if (bind(fd, (struct sockaddr *) &un, sizeof un) || listen(fd, 8)
        || lstat(temporary, &st)) {
        fatal(tool_failure, "%s: cannot listen: %s", path, strerror(errno));
    }
    umask(old_mask);

    if (lchown(temporary, owner->uid, owner->gid)) {
        int error = errno;

        unlink(temporary);
        fatal(tool_failure, "%s: cannot set the owner (%s); start as root, or "
              "give --socket-owner this user and one of its groups", path,
              strerror(error));
    }

    /* Unlike rename(), link() does not replace a file that appeared since. */
    remove_stale(path);
    int error = link(temporary, path) ? errno : 0;
    unlink(temporary);
    if (error) {
        fatal(tool_failure, "%s: cannot listen: %s", path, strerror(error));
    }
    free(temporary);
    *listener = (struct listener) { .path = xasprintf("%s", path), .fd = fd,
                                    .dev = st.st_dev, .ino = st.st_ino };
}

/* Closes 'listener', if it is open.  Removes its file, unless another has
 * replaced it or the process has lost the permission. */
void
listener_close(struct listener *listener)
{
    struct stat st;

    if (!listener->path) {
        return;
    }
    if (!lstat(listener->path, &st) && st.st_dev == listener->dev
        && st.st_ino == listener->ino) {
        unlink(listener->path);
    }
    close(listener->fd);
    free(listener->path);
    listener->path = NULL;
}
