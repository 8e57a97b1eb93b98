/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/state-file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/file-replace.h"
#include "dirs.h"
#include "openvswitch/shash.h"
#include "sha1.h"
#include "smap.h"
#include "socket-util.h"
#include "util.h"

#define MAGIC "PVRDMA STATE "
#define HEADER_SIZE (sizeof MAGIC - 1 + SHA1_HEX_DIGEST_LEN + 1)
#define MAX_SIZE (64 << 20)

/* For each file of an unknown version, the path that it is to be kept at. */
static struct smap foreign = SMAP_INITIALIZER(&foreign);

/* Returns the malloc()ed first line for the 'size' bytes of 'body'. */
static char *
make_header(const char *body, size_t size)
{
    uint8_t digest[SHA1_DIGEST_SIZE];
    char hex[SHA1_HEX_DIGEST_LEN + 1];

    sha1_bytes(body, size, digest);
    sha1_to_hex(digest, hex);
    return xasprintf(MAGIC "%s\n", hex);
}

/* Returns the object in the 'size' bytes of 'text', a whole file, or NULL if
 * they are damaged. */
struct json *
state_file_decode(const char *text, size_t size)
{
    if (size < HEADER_SIZE) {
        return NULL;
    }

    char *body = xmemdup0(text + HEADER_SIZE, size - HEADER_SIZE);
    char *header = make_header(body, size - HEADER_SIZE);
    struct json *json = (memcmp(text, header, HEADER_SIZE) != 0 ? NULL
                         : json_from_string(body));

    free(header);
    free(body);
    if (json && json->type != JSON_OBJECT) {
        json_destroy(json);
        return NULL;
    }
    return json;
}

/* Returns the malloc()ed text of a file that holds 'json'. */
char *
state_file_encode(const struct json *json)
{
    char *object = json_to_string(json, JSSF_SORT);
    size_t size = strlen(object) + 1;
    char *text = xmalloc(HEADER_SIZE + size + 1);
    char *body = text + HEADER_SIZE;

    /* printf() would take longer than making the JSON. */
    memcpy(stpcpy(body, object), "\n", 2);
    free(object);

    char *header = make_header(body, size);
    memcpy(text, header, HEADER_SIZE);
    free(header);
    return text;
}

/* Returns the member 'name' of 'json' if it has 'type', otherwise NULL.
 * 'json' may be NULL or of any type. */
const struct json *
state_file_member(const struct json *json, const char *name,
                  enum json_type type)
{
    const struct json *member = (json && json->type == JSON_OBJECT
                                 ? shash_find_data(json_object(json), name)
                                 : NULL);

    return member && member->type == type ? member : NULL;
}

/* Returns the member of STATE_FILE_OPTIONS that is for 'interface'. */
const char *
state_file_options_key(const char *interface)
{
    return (strcmp(interface, STATE_FILE_VERSION_KEY) ? interface
            : "/" STATE_FILE_VERSION_KEY);
}

/* Returns the record of 'interface' in 'json', the object of
 * STATE_FILE_OPTIONS, or NULL.  A file without a version has each record under
 * the plain name. */
const struct json *
state_file_find_options(const struct json *json, const char *interface)
{
    const struct json *record = state_file_member(json, interface,
                                                  JSON_OBJECT);

    return record ? record : state_file_member(
        json, state_file_options_key(interface), JSON_OBJECT);
}

static char *
get_pending_path(const char *name)
{
    return xasprintf("%s/%s.pending", ovs_rundir(), name);
}

/* As state_file_read(), for the malloc()ed 'path', which it frees. */
static char *
read_path(char *path, struct json **jsonp)
{
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    int error = fd < 0 ? errno : 0;
    char *problem = NULL;
    struct stat s;

    *jsonp = NULL;
    if (!error && !fstat(fd, &s) && S_ISREG(s.st_mode)
        && s.st_size <= MAX_SIZE) {
        char *text = xmalloc(s.st_size);
        size_t n = 0;

        read_fully(fd, text, s.st_size, &n);
        *jsonp = state_file_decode(text, n);
        free(text);
    }
    if (!*jsonp && error != ENOENT) {
        problem = xasprintf("%s: %s", path, error ? ovs_strerror(error)
                                                  : "the file is damaged");
    }
    if (fd >= 0) {
        close(fd);
    }
    free(path);
    return problem;
}

/* Returns whether the file 'name' has a pending copy, and stores its object
 * into '*jsonp', or NULL if the file is to be removed. */
bool
state_file_read_pending(const char *name, struct json **jsonp)
{
    free(read_path(get_pending_path(name), jsonp));
    if (!*jsonp) {
        return false;
    }
    if (shash_is_empty(json_object(*jsonp))) {
        json_destroy(*jsonp);
        *jsonp = NULL;
    }
    return true;
}

/* Stores the object in the file 'name' into '*jsonp', or NULL.  Returns a
 * malloc()ed sentence if the file exists but cannot be used, otherwise
 * NULL. */
char *
state_file_read(const char *name, struct json **jsonp)
{
    return (state_file_read_pending(name, jsonp) ? NULL
            : read_path(xasprintf("%s/%s", ovs_dbdir(), name), jsonp));
}

/* Returns the version of the file's object 'json', or 0 if that is no positive
 * number.  An object in the version's place is the record of a port. */
static long long int
get_version(const struct json *json)
{
    const struct json *member = shash_find_data(json_object(json),
                                                STATE_FILE_VERSION_KEY);

    return (!member || member->type == JSON_OBJECT ? 1
            : member->type == JSON_INTEGER ? MAX(json_integer(member), 0) : 0);
}

/* As state_file_read(), but only for a file of the versions 1 to 'version'. */
char *
state_file_read_version(const char *name, int version, struct json **jsonp)
{
    char *problem = state_file_read(name, jsonp);
    long long int found = *jsonp ? get_version(*jsonp) : 1;

    smap_remove(&foreign, name);
    if (found >= 1 && found <= version) {
        return problem;
    }
    json_destroy(*jsonp);
    *jsonp = NULL;
    free(problem);
    smap_add_format(&foreign, name, "%s/%s.v%lld", ovs_dbdir(), name, found);
    return xasprintf("%s/%s: the file has format version %lld, which this "
                     "release cannot read; it will be kept as %s for the "
                     "release that wrote it", ovs_dbdir(), name, found,
                     smap_get(&foreign, name));
}

/* Moves the file 'name' out of the way if its version is unknown.  Returns 0
 * or a positive errno. */
int
state_file_set_aside(const char *name)
{
    const char *aside = smap_get(&foreign, name);
    char *path = xasprintf("%s/%s", ovs_dbdir(), name);
    int error = aside && rename(path, aside) && errno != ENOENT ? errno : 0;

    if (!error) {
        smap_remove(&foreign, name);
    }
    free(path);
    return error;
}

static int
remove_file(const char *path)
{
    return unlink(path) && errno != ENOENT ? errno : 0;
}

/* Returns 0 or a positive errno.  After a failure the old file is removed if
 * possible, because it may allow what 'text' forbids. */
static int
replace_or_remove(const char *path, const char *text, bool sync)
{
    /* The switch, which may run as another user, reads the file too. */
    const struct file_replace_options options = { .mode = 0644,
                                                  .syncs = sync };
    int error = file_replace(path, text, strlen(text), &options);

    if (error) {
        unlink(path);
    }
    return error;
}

/* Unlike fsync_parent_dir(), this takes no lock of the log. */
static int
sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }

    int error = fsync(fd) && errno != EINVAL ? errno : 0;
    close(fd);
    return error;
}

/* Puts 'text' on the disk as the file 'name', or removes the file if 'text' is
 * NULL.  Returns 0 or a positive errno.  Any thread may call this. */
int
state_file_store(const char *name, const char *text)
{
    char path[PATH_MAX];

    if (snprintf(path, PATH_MAX, "%s/%s", ovs_dbdir(), name) >= PATH_MAX) {
        return ENAMETOOLONG;
    }

    int error = text ? replace_or_remove(path, text, true) : remove_file(path);
    return error || !text ? error : sync_directory(ovs_dbdir());
}

/* Lets readers of 'name' find 'text', or no file if 'text' is NULL, without
 * waiting for a disk.  If that fails, readers find what the disk has. */
void
state_file_set_pending(const char *name, const char *text)
{
    struct json *empty = json_object_create();
    char *removal = state_file_encode(empty);
    char *path = get_pending_path(name);

    replace_or_remove(path, text ? text : removal, false);
    free(path);
    free(removal);
    json_destroy(empty);
}

void
state_file_drop_pending(const char *name)
{
    char *path = get_pending_path(name);

    unlink(path);
    free(path);
}

/* Removes the file 'name' while no agent runs.  Returns NULL or a malloc()ed
 * sentence. */
char *
state_file_remove(const char *name)
{
    int error = state_file_store(name, NULL);

    state_file_drop_pending(name);
    return !error ? NULL : xasprintf("cannot remove %s/%s: %s", ovs_dbdir(),
                                     name, ovs_strerror(error));
}
