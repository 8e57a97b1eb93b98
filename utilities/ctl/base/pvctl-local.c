/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What is asked of the local ovsdb-server, which holds Open vSwitch's own
 * database.  "init-local" has it serve a Pvrdma database, too.  That may be
 * repeated: it does what is missing.  A database of a newer version is left as
 * it is, since schemas only grow. */

#include <config.h>

#include "ctl/db/pvctl.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "common/host-keys.h"
#include "common/ovs-compat.h"
#include "daemon.h"
#include "dirs.h"
#include "jsonrpc.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "stream-ssl.h"
#include "unixctl.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvctl_local);

#define DATABASE "Pvrdma"

/* Runs a program to its end; 'argv' ends with NULL.  The first line that it
 * prints is appended to 'output'; errors go to our standard error unless
 * 'quiet'.  Returns its wait status, or a negative errno. */
int
pvctl_local_spawn(const char *const argv[], bool quiet, struct ds *output)
{
    posix_spawn_file_actions_t actions;
    int fds[2], status, error;
    char buffer[512];
    ssize_t n;
    pid_t pid;

    if (pipe2(fds, O_CLOEXEC)) {
        return -errno;
    }
    posix_spawn_file_actions_init(&actions);
    posix_spawn_file_actions_adddup2(&actions, fds[1], STDOUT_FILENO);
    if (quiet) {
        posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null",
                                         O_WRONLY, 0);
    }
    error = posix_spawnp(&pid, argv[0], &actions, NULL,
                         (char **) argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    close(fds[1]);
    if (error) {
        close(fds[0]);
        return -error;
    }
    while ((n = read(fds[0], buffer, sizeof buffer)) > 0
           || (n < 0 && errno == EINTR)) {
        ds_put_buffer(output, buffer, MAX(n, 0));
    }
    close(fds[0]);
    ds_truncate(output, strcspn(ds_cstr(output), "\r\n"));
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR) {
        continue;
    }
    return status;
}

/* The same for a program of Open vSwitch.  Returns NULL, or what went wrong,
 * malloc()ed. */
static char *
run_tool(const char *const argv[], struct ds *output)
{
    int status = pvctl_local_spawn(argv, false, output);

    if (status < 0) {
        return xasprintf("%s cannot be run (%s): install Open vSwitch's "
                         "programs (Debian: openvswitch-common)",
                         argv[0], ovs_strerror(-status));
    }
    return status ? xasprintf("%s %s failed", argv[0], argv[1]) : NULL;
}

#define RUN_TOOL(OUTPUT, ...) \
    run_tool((const char *const[]) { __VA_ARGS__, NULL }, OUTPUT)

/* --- Versions --- */

/* Is version 'a', in the form x.y.z, older than 'b'? */
static bool
version_is_older(const char *a, const char *b)
{
    unsigned int x[3] = { 0 }, y[3] = { 0 };

    ovs_scan(a, "%u.%u.%u", &x[0], &x[1], &x[2]);
    ovs_scan(b, "%u.%u.%u", &y[0], &y[1], &y[2]);
    for (int i = 0; i < 3; i++) {
        if (x[i] != y[i]) {
            return x[i] < y[i];
        }
    }
    return false;
}

/* --- The server --- */

/* Calls 'method' of the server with up to one argument.  Its answer, if any,
 * is stored in '*replyp'.  Returns NULL or what went wrong, malloc()ed. */
static char *
call_server(const char *socket, const char *method, char *arg, char **replyp)
{
    struct jsonrpc *client;
    char *reply = NULL, *refusal = NULL, *problem = NULL;
    int error = unixctl_client_create(socket, &client);

    if (!error) {
        error = compat_unixctl_transact(client, method, arg ? 1 : 0, &arg,
                                        &reply, &refusal);
        jsonrpc_close(client);
    }
    if (error) {
        problem = xasprintf("%s: %s: is ovsdb-server running?", socket,
                            ovs_strerror(error));
    } else if (refusal) {
        problem = xasprintf("%s: %s", method, refusal);
    }
    free(refusal);
    if (!problem && replyp) {
        *replyp = reply;
    } else {
        free(reply);
    }
    return problem;
}

/* Stores the control socket of ovsdb-server 'target', which is a full name
 * already or the name of its pidfile. */
static char *
find_socket(const char *target, char **socketp)
{
    char *pidfile;
    pid_t pid;

    if (target[0] == '/') {
        *socketp = xstrdup(target);
        return NULL;
    }
    pidfile = xasprintf("%s/%s.pid", ovs_rundir(), target);
    pid = access(pidfile, F_OK) ? -ENOENT : read_pidfile(pidfile);
    if (pid < 0) {
        char *problem = xasprintf(
            "%s: %s: no %s runs here.  Start Open vSwitch first; if another "
            "run directory is meant, set OVS_RUNDIR", pidfile,
            ovs_strerror(-pid), target);

        free(pidfile);
        return problem;
    }
    free(pidfile);
    *socketp = xasprintf("%s/%s.%ld.ctl", ovs_rundir(), target, (long) pid);
    return NULL;
}

/* Stores whether the server has the database. */
static char *
check_served(const char *socket, bool *servedp)
{
    char *names = NULL, *save = NULL;
    char *problem = call_server(socket, "ovsdb-server/list-dbs", NULL,
                                &names);

    *servedp = false;
    if (!problem && names) {
        for (char *name = strtok_r(names, " \n", &save); name;
             name = strtok_r(NULL, " \n", &save)) {
            *servedp = *servedp || !strcmp(name, DATABASE);
        }
    }
    free(names);
    return problem;
}

/* --- The database --- */

/* Returns the malloc()ed name of what ovsdb-server locks for 'file'. */
static char *
get_lock_name(const char *file)
{
    char *dir = dir_name(file);
    char *base = base_name(file);
    char *name = xasprintf("%s/.%s.~lock~", dir, base);

    free(base);
    free(dir);
    return name;
}

/* Does somebody serve 'file'? */
static bool
is_in_use(const char *file)
{
    struct flock lock = { .l_type = F_WRLCK, .l_whence = SEEK_SET };
    char *target = follow_symlinks(file);
    char *name = get_lock_name(target);
    int fd = open(name, O_RDWR | O_CLOEXEC);
    bool in_use = fd >= 0 && !fcntl(fd, F_GETLK, &lock)
                  && lock.l_type != F_UNLCK;

    if (fd >= 0) {
        close(fd);
    }
    free(name);
    free(target);
    return in_use;
}

/* Gives root's file 'name' to the user of 'server', in a directory of that
 * user's.  That user could have renamed another file, so only an empty file or
 * a database changes hands. */
static void
give_file(const char *name, const struct stat *server)
{
    static const char magic[] = "OVSDB JSON ";
    int fd = open(name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    char head[sizeof magic] = "";
    struct stat s;

    if (fd < 0) {
        return;
    }
    if (!fstat(fd, &s) && S_ISREG(s.st_mode) && !s.st_uid && s.st_nlink == 1
        && (!read(fd, head, strlen(magic)) || !strcmp(head, magic))
        && fchown(fd, server->st_uid, server->st_gid)) {
        VLOG_WARN("%s: %s; give it to the user of ovsdb-server", name,
                  ovs_strerror(errno));
    }
    close(fd);
}

/* Lets the server at 'socket' open 'file', if that server is not root's. */
static void
give_database(const char *socket, const char *file)
{
    char *dir = dir_name(file);
    char *lock = get_lock_name(file);
    struct stat server, s;

    if (!geteuid() && !stat(socket, &server) && server.st_uid
        && !stat(dir, &s) && s.st_uid == server.st_uid) {
        give_file(file, &server);
        give_file(lock, &server);
    }
    free(lock);
    free(dir);
}

/* Has the server serve 'file'.  The agent may have asked for that first. */
static char *
add_database(const char *socket, char *file)
{
    char *problem = call_server(socket, "ovsdb-server/add-db", file, NULL);
    bool served;

    if (problem) {
        char *other = check_served(socket, &served);

        if (!other && served && is_in_use(file)) {
            free(problem);
            problem = NULL;
        }
        free(other);
    }
    return problem;
}

/* Makes 'file' appear at once, whole and ready for the server at 'socket': an
 * agent has it served as soon as it sees it. */
static char *
create_file(const char *socket, const char *file, const char *schema)
{
    struct ds output = DS_EMPTY_INITIALIZER;
    char *target = follow_symlinks(file);
    char *draft = xasprintf("%s.%ld.new", target, (long int) getpid());
    char *lock = get_lock_name(draft);
    char *problem = RUN_TOOL(&output, "ovsdb-tool", "create", draft, schema);

    if (!problem) {
        give_database(socket, draft);
        if (link(draft, target) && errno != EEXIST) {
            problem = xasprintf("%s cannot be made (%s): name another with "
                                "--file", file, ovs_strerror(errno));
        }
    }
    unlink(lock);
    unlink(draft);
    fsync_parent_dir(target);
    ds_destroy(&output);
    free(lock);
    free(draft);
    free(target);
    return problem;
}

/* The server does not have the database: make the file if there is none, and
 * have it served in the version that it has. */
static char *
serve_file(const char *socket, char *file, const char *schema)
{
    struct ds output = DS_EMPTY_INITIALIZER;
    char *problem = NULL;
    struct stat s;

    if (!lstat(file, &s) && S_ISREG(s.st_mode) && !s.st_size) {
        unlink(file);           /* As a full disk leaves it. */
    }
    if (access(file, F_OK)) {
        problem = create_file(socket, file, schema);
    } else if ((problem = RUN_TOOL(&output, "ovsdb-tool", "db-is-standalone",
                                   file))) {
        free(problem);
        problem = xasprintf("%s is no standalone database: a member of a "
                            "cluster is served by pvrdma-cluster; else name "
                            "another with --file", file);
    }
    ds_destroy(&output);
    if (problem) {
        return problem;
    }
    give_database(socket, file);
    return add_database(socket, file);
}

/* Appends the version of the schema that the server at 'remote' describes to
 * its clients.  After a conversion, that of Open vSwitch 3.1 is the old one
 * until the database is added again. */
static char *
get_described_version(const char *remote, struct ds *version)
{
    static const char query[] =
        "[\"_Server\", {\"op\": \"select\", \"table\": \"Database\", "
        "\"where\": [[\"name\", \"==\", \"" DATABASE "\"]], "
        "\"columns\": [\"schema\"]}]";
    static const char key[] = "\\\"version\\\":\\\"";   /* JSON in a string. */
    struct ds answer = DS_EMPTY_INITIALIZER;
    char *problem = RUN_TOOL(&answer, "ovsdb-client", "transact", remote,
                             query);
    const char *found = problem ? NULL : strstr(ds_cstr(&answer), key);

    if (found) {
        found += strlen(key);
        ds_put_buffer(version, found, strspn(found, "0123456789."));
    } else if (!problem) {
        problem = xasprintf("%s has no database " DATABASE ": name the server "
                            "of that socket with --server", remote);
    }
    ds_destroy(&answer);
    return problem;
}

/* ovsdb-server describes its databases at the end of each round of its main
 * loop, so a client may still see the state before "add-db" after the answer.
 * A new control connection is accepted only in a later round. */
static char *
wait_for_description(const char *socket)
{
    return call_server(socket, "version", NULL, NULL);
}

/* Brings the served database up to our version if it is older.  The server
 * converts the file itself and keeps its lock meanwhile.  Whoever adds the
 * database after its removal, this program or an agent, adds the new one. */
static char *
convert_served(const char *socket, char *file, const char *schema,
               const char *version, bool *changedp)
{
    char *remote = xasprintf("unix:%s/db.sock", ovs_rundir());
    struct ds described = DS_EMPTY_INITIALIZER;
    struct ds stored = DS_EMPTY_INITIALIZER;
    char database[] = DATABASE;
    char *problem = wait_for_description(socket);

    if (!problem) {
        problem = get_described_version(remote, &described);
    }
    if (!problem && version_is_older(ds_cstr(&described), version)) {
        VLOG_INFO("converting from version %s to %s", ds_cstr(&described),
                  version);
        *changedp = true;
        problem = (is_in_use(file)
                   ? RUN_TOOL(&stored, "ovsdb-client", "get-schema-version",
                              remote, DATABASE)
                   : xasprintf("the server has an older database from another "
                               "file than %s: name that with --file", file));
        if (!problem && version_is_older(ds_cstr(&stored), version)) {
            problem = RUN_TOOL(&stored, "ovsdb-client", "convert", remote,
                               schema);
        }
        if (!problem) {
            problem = call_server(socket, "ovsdb-server/remove-db", database,
                                  NULL);
        }
        if (!problem) {
            problem = add_database(socket, file);
        }
    }
    ds_destroy(&stored);
    ds_destroy(&described);
    free(remote);
    return problem;
}

/* Does it all, and sets '*changedp' if that was anything.  Returns NULL, or
 * what went wrong, malloc()ed. */
char *
pvctl_local_init(const struct pvctl_local *local, bool *changedp)
{
    char *file = (local->file ? abs_file_name(NULL, local->file)
                  : xasprintf("%s/pvrdma.db", ovs_dbdir()));
    struct ds version = DS_EMPTY_INITIALIZER;
    char *problem, *socket = NULL;
    bool served = false;

    if (access(local->schema, R_OK)) {
        problem = xasprintf("%s: %s: name the schema with --schema",
                            local->schema, ovs_strerror(errno));
    } else {
        problem = find_socket(local->server, &socket);
    }
    if (!problem) {
        problem = check_served(socket, &served);
    }
    if (!problem) {
        problem = RUN_TOOL(&version, "ovsdb-tool", "schema-version",
                           local->schema);
    }
    if (!problem && served && local->file && !is_in_use(file)) {
        problem = xasprintf("the server has the database from another file "
                            "than %s: leave --file out, or first give "
                            "\"ovs-appctl -t %s ovsdb-server/remove-db "
                            DATABASE"\"", file, SHELL_WORD(local->server));
    } else if (!problem && !served) {
        problem = serve_file(socket, file, local->schema);
        *changedp = true;
    }
    if (!problem) {
        problem = convert_served(socket, file, local->schema,
                                 ds_cstr(&version), changedp);
    }
    ds_destroy(&version);
    free(socket);
    free(file);
    return problem;
}

/* Returns a string that this host's switch has in its database, malloc()ed, or
 * NULL if there is none. */
static char *
get_from_switch(const char *table, const char *column)
{
    char *socket = xasprintf("%s/db.sock", ovs_rundir());
    struct ds output = DS_EMPTY_INITIALIZER;
    char *problem = access(socket, W_OK) ? xstrdup("there is no switch")
                    : RUN_TOOL(&output, "ovs-vsctl", "--timeout=5",
                               "--no-wait", "--if-exists", "get", table, ".",
                               column);
    const char *value = problem ? "" : ds_cstr(&output);
    size_t n = strlen(value);
    bool quoted = n > 1 && value[0] == '"' && value[n - 1] == '"';
    char *result = (quoted ? xmemdup0(value + 1, n - 2)
                    : n ? xstrdup(value) : NULL);

    ds_destroy(&output);
    free(problem);
    free(socket);
    return result;
}

/* Returns where this host's switch has its Pvrdma database, malloc()ed; or
 * NULL if it does not say so, which means here. */
char *
pvctl_local_get_remote(void)
{
    return get_from_switch("Open_vSwitch", "external_ids:pvrdma-remote");
}

/* Takes this host's keys.  Returns false if it has none, or this user may not
 * read them. */
bool
pvctl_local_use_keys(void)
{
    const char *root = "Open_vSwitch";
    char *key = get_from_switch(root, "external_ids:" HOST_KEYS_PRIVATE_KEY);
    char *cert = get_from_switch(root, "external_ids:" HOST_KEYS_CERTIFICATE);
    char *ca_cert = get_from_switch(root, "external_ids:" HOST_KEYS_CA_CERT);

    if (!key || !key[0] || !cert || !cert[0] || !ca_cert || !ca_cert[0]) {
        free(key);
        free(cert);
        free(ca_cert);
        key = get_from_switch("SSL", "private_key");
        cert = get_from_switch("SSL", "certificate");
        ca_cert = get_from_switch("SSL", "ca_cert");
    }

    bool readable = (key && !access(key, R_OK) && cert && !access(cert, R_OK)
                     && ca_cert && !access(ca_cert, R_OK));

    if (readable) {
        stream_ssl_set_key_and_cert(key, cert);
        stream_ssl_set_ca_cert_file(ca_cert, false);
    }
    free(key);
    free(cert);
    free(ca_cert);
    return readable;
}
