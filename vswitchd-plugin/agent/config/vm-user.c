/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/vm-user.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/value.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/vlog.h"
#include "socket-util.h"
#include "timeval.h"
#include "util.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_vm_user);

#define RETRY_MS 5000           /* Between look-ups of an unknown user. */

static bool configured;         /* Has the database been seen? */
static char *name;              /* The setting; NULL: unset. */
static uid_t uid = VM_USER_NONE;
static char *problem;           /* Why 'name' gives no user, or NULL. */
static long long int retry_at;  /* With 'problem': the next look-up. */
static struct timespec passwd_mtime;    /* At the last look-up. */

static uid_t
look_up(void)
{
    const struct passwd *pw = getpwnam(name ? name : VM_USER_DEFAULT);

    if (!name) {
        return pw && pw->pw_uid ? pw->pw_uid : VM_USER_NONE;
    }
    if (pw) {
        return pw->pw_uid;
    }
    if (name[strspn(name, "0123456789")]) {
        return VM_USER_NONE;
    }

    unsigned long long int number = strtoull(name, NULL, 10);
    return number < VM_USER_NONE ? (uid_t) number : VM_USER_NONE;
}

static void
resolve(void)
{
    bool disabled = name && !name[0];
    uid_t old_uid = uid;
    char *old_problem = problem;

    uid = disabled ? VM_USER_NONE : look_up();
    problem = NULL;
    if (uid == VM_USER_NONE && name && !disabled) {
        problem = xasprintf("external_ids:pvrdma-vm-user: this host has no "
                            "user \"%s\"; create it, or name the user that "
                            "runs pvrdma-vm", name);
        retry_at = time_msec() + RETRY_MS;
        if (!nullable_string_is_equal(problem, old_problem)) {
            VLOG_WARN("%s", problem);
        }
    }
    free(old_problem);

    if (uid != old_uid && uid == VM_USER_NONE) {
        VLOG_INFO("no user is trusted to run the devices of VMs");
    } else if (uid != old_uid) {
        VLOG_INFO("uid %lu is trusted to run the devices of VMs",
                  (unsigned long int) uid);
    }
}

/* Takes the value of external_ids:pvrdma-vm-user, NULL if it is unset, after
 * each change of the database.  A look-up may wait for a directory service, so
 * it is repeated only if the setting or the local users changed. */
void
vm_user_configure(const char *setting)
{
    char *trimmed = setting ? value_trim(setting) : NULL;
    struct timespec mtime;

    get_mtime("/etc/passwd", &mtime);
    if (configured && nullable_string_is_equal(trimmed, name)
        && mtime.tv_sec == passwd_mtime.tv_sec
        && mtime.tv_nsec == passwd_mtime.tv_nsec) {
        free(trimmed);
        return;
    }
    configured = true;
    passwd_mtime = mtime;
    free(name);
    name = trimmed;
    resolve();
}

/* Looks again for a user that is named but did not exist. */
void
vm_user_run(void)
{
    if (problem && time_msec() >= retry_at) {
        resolve();
    }
}

void
vm_user_wait(void)
{
    if (problem) {
        poll_timer_wait_until(retry_at);
    }
}

/* Returns the user, or VM_USER_NONE. */
uid_t
vm_user_get(void)
{
    return uid;
}

/* Did the operator name the user, or is it the default? */
bool
vm_user_is_named(void)
{
    return name != NULL;
}

/* Returns what is wrong with the setting, or NULL. */
const char *
vm_user_get_problem(void)
{
    return problem;
}
