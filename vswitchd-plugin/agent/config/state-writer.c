/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/config/state-writer.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>

#include "agent/config/complaints.h"
#include "agent/util/scope.h"
#include "common/state-file.h"
#include "dirs.h"
#include "fatal-signal.h"
#include "openvswitch/poll-loop.h"
#include "timeval.h"
#include "util.h"

/* No event tells that a disk has room again. */
#define RETRY_MS 2000

struct file {
    const char *name;
    const char *loss;           /* What the host risks without the file. */
    bool is_cache;              /* The file is void after a reboot. */

    bool has_next;              /* Is 'next' yet to be tried? */
    char *next;                 /* NULL removes the file. */
    int error;                  /* Of the last write that has ended. */
    long long int retry_at;     /* In time_msec(), if 'error'. */

    bool is_writing;            /* Does 'thread' own the members below? */
    pthread_t thread;
    int end_fd;                 /* An eventfd that 'thread' signals last. */
    char *text;                 /* Kept after a failure. */
    int result;
};

static struct file files[] = {
    { .name = STATE_FILE_OPTIONS,
      .loss = "a port with a wrong option will be down after a reboot" },
    { .name = STATE_FILE_POLICY,
      .loss = "after a reboot this host needs the cluster database to make "
              "connections" },
    { .name = STATE_FILE_HOST,
      .loss = "this host would lose its settings with its conf.db" },
    { .name = STATE_FILE_VMS,
      .loss = "after a reboot a restored VM may be taken for a reverted one" },
    { .name = STATE_FILE_VIEW, .is_cache = true,
      .loss = "a restarted agent may need the cluster database to know other "
              "hosts" },
};

#define FILE_FOR_EACH(F) \
    for ((F) = files; (F) < &files[ARRAY_SIZE(files)]; (F)++)

static void
complain(void)
{
    const struct file *f;

    complaints_begin(COMPLAINTS_DISK, &scope_of_all);
    FILE_FOR_EACH (f) {
        if (f->error) {
            complaints_add(NULL, NULL, xasprintf(
                "cannot write %s/%s: %s; %s: make room, or mend the directory",
                ovs_dbdir(), f->name, ovs_strerror(f->error), f->loss));
        }
    }
    complaints_end();
}

static void
conclude(struct file *f, int error)
{
    f->error = error;
    f->retry_at = time_msec() + RETRY_MS;
    if (!error && !f->has_next) {
        state_file_drop_pending(f->name);
        free(f->text);
        f->text = NULL;
    }
    complain();
}

static void *
write_file(void *f_)
{
    struct file *f = f_;

    f->result = state_file_store(f->name, f->text);
    eventfd_write(f->end_fd, 1);
    return NULL;
}

/* After ovs_thread_create(), Open vSwitch would refuse to fork. */
static int
start_thread(struct file *f)
{
    sigset_t all, old;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);

    int error = pthread_create(&f->thread, NULL, write_file, f);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    f->is_writing = !error;
    return error;
}

static void
begin_write(struct file *f)
{
    if (f->has_next) {
        free(f->text);
        f->text = f->next;
        f->next = NULL;
        f->has_next = false;
    }

    int error = state_file_set_aside(f->name);
    if (!error) {
        error = start_thread(f);
    }
    if (error) {
        conclude(f, error);
    }
}

static void
await_write(struct file *f)
{
    if (f->is_writing) {
        pthread_join(f->thread, NULL);
        f->is_writing = false;
        conclude(f, f->result);
    }
}

/* Replaces the file 'name' by one that holds 'json', or removes it if 'json'
 * is NULL. */
void
state_writer_put(const char *name, const struct json *json)
{
    struct file *f;

    FILE_FOR_EACH (f) {
        if (!strcmp(f->name, name)) {
            free(f->next);
            f->next = json ? state_file_encode(json) : NULL;
            f->has_next = true;
            state_file_set_pending(name, f->next);
        }
    }
}

/* Would a power failure lose contents that are still on their way?  A file
 * that cannot be written holds nobody up. */
bool
state_writer_is_behind(void)
{
    const struct file *f;

    FILE_FOR_EACH (f) {
        if (!f->is_cache && !f->error && (f->has_next || f->is_writing)) {
            return true;
        }
    }
    return false;
}

void
state_writer_run(void)
{
    struct file *f;
    eventfd_t n;

    FILE_FOR_EACH (f) {
        if (f->is_writing && !eventfd_read(f->end_fd, &n)) {
            await_write(f);
        }
        if (!f->is_writing
            && (f->has_next || (f->error && time_msec() >= f->retry_at))) {
            begin_write(f);
        }
    }
}

void
state_writer_wait(void)
{
    const struct file *f;

    FILE_FOR_EACH (f) {
        if (f->is_writing) {
            poll_fd_wait(f->end_fd, POLLIN);
        } else if (f->has_next) {
            poll_immediate_wake();
        } else if (f->error) {
            poll_timer_wait_until(f->retry_at);
        }
    }
}

/* Only for the agent's end. */
void
state_writer_flush(void)
{
    struct file *f;

    FILE_FOR_EACH (f) {
        await_write(f);
        if (f->has_next || f->error) {
            begin_write(f);
        }
    }
    FILE_FOR_EACH (f) {
        await_write(f);
    }
}

static void
flush_on_signal(void *aux OVS_UNUSED)
{
    state_writer_flush();
}

/* Returns 0 or a positive errno. */
int
state_writer_init(void)
{
    struct file *f;

    FILE_FOR_EACH (f) {
        struct json *json;

        f->end_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
        if (f->end_fd < 0) {
            return errno;
        }
        if (state_file_read_pending(f->name, &json)) {
            state_writer_put(f->name, json);
            json_destroy(json);
        }
    }
    fatal_signal_add_hook(flush_on_signal, NULL, NULL, false);
    return 0;
}
