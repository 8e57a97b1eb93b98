/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/identity.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tool/tool.h"

static gid_t *
alloc_groups(int n)
{
    gid_t *groups = calloc((size_t) n + 1, sizeof *groups);

    if (!groups) {
        fatal(tool_failure, "out of memory");
    }
    return groups;
}

/* Initializes '*id' with the effective user and the groups of the process. */
void
identity_init_current(struct identity *id)
{
    int n = getgroups(0, NULL);

    id->uid = geteuid();
    id->gid = getegid();
    id->groups = alloc_groups(n);
    id->n_groups = getgroups(n, id->groups);
}

/* Returns the id that 'name' spells in decimal, or -1. */
static id_t
parse_id(const char *name)
{
    size_t n = strspn(name, "0123456789");

    return n && n < 10 && !name[n] ? strtoul(name, NULL, 10) : (id_t) -1;
}

/* Returns the user with the name or number 'name', or NULL. */
const struct passwd *
identity_find_user(const char *name)
{
    const struct passwd *user = getpwnam(name);

    return user ? user : getpwuid(parse_id(name));
}

/* Returns the group with the name or number 'name', or NULL. */
const struct group *
identity_find_group(const char *name)
{
    const struct group *group = getgrnam(name);

    return group ? group : getgrgid(parse_id(name));
}

/* Initializes '*id' with the user 'name'.  Returns false if there is none. */
bool
identity_init_user(struct identity *id, const char *name)
{
    const struct passwd *user = identity_find_user(name);
    gid_t first;

    if (!user) {
        return false;
    }
    id->uid = user->pw_uid;
    id->gid = user->pw_gid;
    id->n_groups = 1;
    char *login = xasprintf("%s", user->pw_name);
    getgrouplist(login, id->gid, &first, &id->n_groups);
    id->groups = alloc_groups(id->n_groups);
    if (getgrouplist(login, id->gid, id->groups, &id->n_groups) < 0) {
        fatal(tool_failure, "cannot list the groups of user %s", name);
    }
    free(login);
    return true;
}

void
identity_uninit(struct identity *id)
{
    free(id->groups);
}

/* Sets the supplementary groups, unless the process has them already: an
 * ordinary user and a user namespace may not call setgroups() at all.  Returns
 * 0, or -1 with errno set. */
static int
set_groups(const struct identity *id)
{
    struct identity now;

    identity_init_current(&now);
    bool same = now.n_groups == id->n_groups
                && !memcmp(now.groups, id->groups,
                           id->n_groups * sizeof *id->groups);
    identity_uninit(&now);
    return same ? 0 : setgroups(id->n_groups, id->groups);
}

/* Makes 'id' the only identity of the process, without any capability.
 * Returns 0 or a positive errno, after which the process must exit. */
int
identity_assume(const struct identity *id)
{
    struct __user_cap_header_struct header = { _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { { 0 } };

    /* This fails after the last capability, and without CAP_SETPCAP; then
     * no_new_privs alone keeps the bounding set out of reach. */
    for (unsigned long cap = 0; !prctl(PR_CAPBSET_DROP, cap, 0, 0, 0); cap++) {
        continue;
    }
    if (set_groups(id) || setresgid(id->gid, id->gid, id->gid)
        || setresuid(id->uid, id->uid, id->uid)
        || syscall(SYS_capset, &header, none)
        || prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) {
        return errno;
    }
    return 0;
}

/* Drops all capabilities but CAP_SYS_PTRACE.  A process without that one keeps
 * the others: it can inspect only processes that have no more than it. */
void
identity_keep_ptrace(void)
{
    struct __user_cap_header_struct header = { _LINUX_CAPABILITY_VERSION_3 };
    const struct __user_cap_data_struct kept[_LINUX_CAPABILITY_U32S_3] = {
        { CAP_TO_MASK(CAP_SYS_PTRACE), CAP_TO_MASK(CAP_SYS_PTRACE), 0 },
    };

    syscall(SYS_capset, &header, kept);
}
