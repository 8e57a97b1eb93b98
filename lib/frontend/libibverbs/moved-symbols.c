/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Keeps the module loadable on glibc 2.28.
 *
 * glibc 2.34 has taken over the functions of libdl and libpthread, under new
 * symbol versions.  It still has the old versions.  This file defines each
 * function inside the module, hidden, and passes the call to the old version.
 *
 * The module does not name those two libraries, since small images such as
 * BusyBox's lack them, and no program would start there.  An older glibc gets
 * them by old-libraries.c. */

#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "frontend/libc/interpose.h"

/* Later architectures have had all of these since their first version. */
#ifdef __x86_64__
#define SINCE(VERSION) "GLIBC_" VERSION
#else
#define SINCE(VERSION) LIBC_BASE_VERSION
#endif

#define FORWARD(VERSION, TYPE, NAME, PARAMS, ARGS)                      \
    __asm__(".hidden " #NAME "\n"                                       \
            ".symver old_" #NAME ", " #NAME "@" SINCE(VERSION));        \
    TYPE old_##NAME PARAMS;                                             \
    TYPE new_##NAME PARAMS __asm__(#NAME);                              \
    EARLY TYPE                                                          \
    new_##NAME PARAMS                                                   \
    {                                                                   \
        return old_##NAME ARGS;                                         \
    }

FORWARD("2.2.5", int, dladdr, (const void *p, Dl_info *info), (p, info))
FORWARD("2.3.3", int, dladdr1,
        (const void *p, Dl_info *info, void **extra, int flags),
        (p, info, extra, flags))
FORWARD("2.2.5", int, dlclose, (void *handle), (handle))
FORWARD("2.2.5", char *, dlerror, (void), ())
FORWARD("2.3.3", int, dlinfo, (void *handle, int request, void *info),
        (handle, request, info))
FORWARD("2.3.4", void *, dlmopen, (Lmid_t space, const char *file, int mode),
        (space, file, mode))
FORWARD("2.2.5", void *, dlvsym,
        (void *handle, const char *name, const char *version),
        (handle, name, version))

FORWARD("2.3.3", int, pthread_condattr_setclock,
        (pthread_condattr_t *attr, clockid_t clock), (attr, clock))
FORWARD("2.2.5", int, pthread_create,
        (pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *),
         void *aux),
        (thread, attr, run, aux))
FORWARD("2.2.5", int, pthread_detach, (pthread_t thread), (thread))
FORWARD("2.3.4", int, pthread_getaffinity_np,
        (pthread_t thread, size_t size, cpu_set_t *set), (thread, size, set))
FORWARD("2.2.5", int, pthread_join, (pthread_t thread, void **resultp),
        (thread, resultp))
FORWARD("2.2.5", int, pthread_key_create,
        (pthread_key_t *key, void (*destroy)(void *)), (key, destroy))
FORWARD("2.2.5", int, pthread_mutex_trylock, (pthread_mutex_t *mutex), (mutex))
FORWARD("2.2.5", int, pthread_once, (pthread_once_t *once, void (*run)(void)),
        (once, run))
FORWARD("2.3.4", int, pthread_setaffinity_np,
        (pthread_t thread, size_t size, const cpu_set_t *set),
        (thread, size, set))
FORWARD("2.2.5", int, pthread_setspecific,
        (pthread_key_t key, const void *value), (key, value))
FORWARD("2.2.5", int, pthread_sigmask,
        (int how, const sigset_t *set, sigset_t *old), (how, set, old))
FORWARD("2.2.5", void, pthread_testcancel, (void), ())

/* What pthread_cleanup_push() calls.
 * NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */
FORWARD("2.3.3", void, __pthread_register_cancel, (void *buffer), (buffer))
FORWARD("2.3.3", void, __pthread_unregister_cancel, (void *buffer), (buffer))
FORWARD("2.3.3", void, __pthread_unwind_next, (void *buffer), (buffer))
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

/* New in glibc 2.30. */
__asm__(".hidden gettid");

pid_t
gettid(void)
{
    return (pid_t) syscall(SYS_gettid);
}
