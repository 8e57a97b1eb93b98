/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The list of devices.
 *
 * PVRDMA_PORTS is read once, when a program first asks for the list: programs
 * keep device pointers over several lists, so ours live as long as the
 * process.  They lie in one array, which makes "is it ours?" a comparison. */

#include "frontend.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "port-list.h"
#include "real.h"
#include "sysfs-path.h"

#define DEVICE_DIR "/sys/class/infiniband/"
#define UVERBS_DIR "/sys/class/infiniband_verbs/"
#define UVERBS_PREFIX "uverbs_"         /* The kernel has uverbs<number>. */

static pthread_once_t once = PTHREAD_ONCE_INIT;
static size_t n_devices;
static struct fe_device *_Atomic devices;       /* 'n_devices' of them. */

/* Returns the real library's list of devices.  That library must not find ours
 * in sysfs. */
static struct ibv_device **
get_real_list(int *np)
{
    bool was_suspended = sysfs_path_suspend(true);
    struct ibv_device **list = REAL_CALL(ibv_get_device_list, NULL, np);

    sysfs_path_suspend(was_suspended);
    return list;
}

static bool
exists(const char *prefix, const char *name)
{
    char path[IBV_SYSFS_PATH_MAX];

    snprintf(path, sizeof path, "%s%s", prefix, name);
    return !syscall(SYS_faccessat, AT_FDCWD, path, F_OK);
}

/* Returns true if the kernel has a device called 'name'.  A hook on a file
 * function gets here, perhaps from within libibverbs, which must therefore not
 * be asked.  "pvrdma-sandbox --exec" puts our own devices into sysfs. */
static bool
name_is_taken(const char *name)
{
    return exists(DEVICE_DIR, name) && !exists(UVERBS_DIR UVERBS_PREFIX, name);
}

/* Makes 'device' the one with number '*numberp', or the next one whose name is
 * free, for the port at 'dir'; '*numberp' is then the first one that it left
 * free. */
static void
init_device(struct fe_device *device, const char *dir, unsigned int *numberp)
{
    struct ibv_device *ibv = &device->ibv;

    do {
        snprintf(ibv->name, sizeof ibv->name, "pvrdma%u", (*numberp)++);
    } while (!port_list_hides_host() && name_is_taken(ibv->name));

    ibv->node_type = IBV_NODE_CA;
    ibv->transport_type = IBV_TRANSPORT_IB;
    snprintf(ibv->dev_name, sizeof ibv->dev_name, UVERBS_PREFIX "%.40s",
             ibv->name);
    snprintf(ibv->dev_path, sizeof ibv->dev_path, UVERBS_DIR "%s",
             ibv->dev_name);
    snprintf(ibv->ibdev_path, sizeof ibv->ibdev_path, DEVICE_DIR "%s",
             ibv->name);
    device->dir = dir;
}

/* Cuts the first directory off the list at '*listp' and returns it, or NULL at
 * the end of the list.  Colons separate directories; a backslash quotes a
 * colon or a backslash. */
static char *
next_dir(char **listp)
{
    char *dir = *listp;
    char *in = dir;
    char *out = dir;

    if (!*dir) {
        return NULL;
    }
    while (*in && *in != ':') {
        in += in[0] == '\\' && (in[1] == ':' || in[1] == '\\');
        *out++ = *in++;
    }
    *listp = in + (*in == ':');
    *out = '\0';
    return dir;
}

/* Makes our devices from PVRDMA_PORTS.  What is no absolute path is passed
 * over. */
static void
init_devices(void)
{
    FE_KEEP_ERRNO;
    char *copy = port_list_get();       /* Stays: devices point into it. */
    struct fe_device *array;
    unsigned int number = 0;
    size_t n_max = 1;
    size_t n = 0;

    if (!copy) {
        return;
    }
    for (const char *p = copy; *p; p++) {
        n_max += *p == ':';
    }
    array = calloc(n_max, sizeof *array);
    if (!array) {
        free(copy);
        return;
    }

    for (char *rest = copy, *dir; (dir = next_dir(&rest));) {
        if (dir[0] == '/') {
            init_device(&array[n++], dir, &number);
        }
    }
    n_devices = n;
    /* Release: pairs with the acquire in fe_device_is_ours(). */
    atomic_store_explicit(&devices, array, memory_order_release);
}

/* Returns true if 'device' is one of ours. */
bool
fe_device_is_ours(const struct ibv_device *device)
{
    /* Acquire: pairs with the release in init_devices(). */
    struct fe_device *first = atomic_load_explicit(&devices,
                                                   memory_order_acquire);
    return (first
            && (uintptr_t) device >= (uintptr_t) first
            && (uintptr_t) device < (uintptr_t) (first + n_devices));
}

/* The array's last element, behind the NULL that ends the list, is the list
 * of the real library, or NULL.  One malloc()ed block: some programs release
 * it with free(). */
FE_EXPORT struct ibv_device **
ibv_get_device_list(int *n_listp)
{
    struct ibv_device **real_list, **list;
    struct fe_device *first;
    int saved_errno = errno;
    int n_real = 0;
    size_t n = 0;

    pthread_once(&once, init_devices);
    first = atomic_load_explicit(&devices, memory_order_relaxed);
    if (!n_devices) {
        return REAL_CALL(ibv_get_device_list, fe_null(ENOSYS), n_listp);
    }

    real_list = port_list_hides_host() ? NULL : get_real_list(&n_real);
    if (!real_list) {
        n_real = 0;             /* No RDMA in this kernel: ours remain. */
    }
    list = calloc(n_devices + n_real + 2, sizeof *list);
    if (!list) {
        if (real_list) {
            REAL_CALL(ibv_free_device_list, (void) 0, real_list);
        }
        return fe_null(ENOMEM);
    }
    for (size_t i = 0; i < n_devices; i++) {
        list[n++] = &first[i].ibv;
    }
    for (int i = 0; i < n_real; i++) {
        list[n++] = real_list[i];
    }
    list[n + 1] = (void *) real_list;
    if (n_listp) {
        *n_listp = n;
    }
    errno = saved_errno;
    return list;
}

FE_EXPORT void
ibv_free_device_list(struct ibv_device **list)
{
    size_t n = 0;

    if (!n_devices) {
        REAL_CALL(ibv_free_device_list, (void) 0, list);
        return;
    }
    if (!list) {
        return;
    }
    while (list[n]) {
        n++;
    }
    if (list[n + 1]) {
        REAL_CALL(ibv_free_device_list, (void) 0, (void *) list[n + 1]);
    }
    free(list);
}

FE_EXPORT const char *
ibv_get_device_name(struct ibv_device *device)
{
    return device->name;
}

/* Returns device 'i' of ours, or NULL if there are not so many. */
struct fe_device *
fe_device_get(size_t i)
{
    pthread_once(&once, init_devices);
    return i < n_devices
           ? atomic_load_explicit(&devices, memory_order_relaxed) + i : NULL;
}

/* Returns the GUID that the program is told of 'device': that of 'attr', or
 * what it was told before, by which librdmacm goes on knowing the device. */
uint64_t
fe_device_tell_guid(struct fe_device *device, const struct device_attr *attr)
{
    uint64_t told = 0;
    uint64_t guid;

    memcpy(&guid, attr->guid, sizeof guid);
    return (atomic_compare_exchange_strong(&device->guid, &told, guid)
            ? guid : told);
}

static void
ignore_event(void *aux, enum device_event event, void *object)
{
}

/* Stores the port's attributes, known to the agent alone, into '*attr'; opens
 * a session if nobody has before.  Returns false if there is no agent. */
bool
fe_device_get_attr(struct fe_device *device, struct device_attr *attr)
{
    static const struct device_ops ops = { .event = ignore_event };
    struct device *core;

    if (fe_session_get_attr(device, attr)) {
        return true;
    } else if (device_open(device->dir, &ops, NULL, &core)) {
        return false;
    }
    device_get_attr(core, attr);
    device_close(core);
    return true;
}

/* Without an agent it is a provisional one, no MAC's. */
FE_EXPORT __be64
ibv_get_device_guid(struct ibv_device *ibv)
{
    FE_VERB;
    struct fe_device *device;
    struct device_attr attr;
    uint64_t guid;

    if (!fe_device_is_ours(ibv)) {
        return REAL_CALL(ibv_get_device_guid, 0, ibv);
    }

    device = FE_CONTAINER(ibv, struct fe_device, ibv);
    guid = atomic_load_explicit(&device->guid, memory_order_relaxed);
    if (guid) {
        return guid;
    }
    if (!fe_device_get_attr(device, &attr)) {
        size_t i = device - fe_device_get(0);
        const uint8_t provisional[8] = { 0x02, [6] = i >> 8, [7] = i };

        memcpy(attr.guid, provisional, sizeof attr.guid);
    }
    return fe_device_tell_guid(device, &attr);
}

/* Kernel's number of the device: ours have none. */
FE_EXPORT int
ibv_get_device_index(struct ibv_device *device)
{
    return (fe_device_is_ours(device)
            ? -1
            : REAL_CALL(ibv_get_device_index, -1, device));
}

/* Ours stand a fork() as they are: nothing is pinned, and the core shuts the
 * child out. */
FE_EXPORT int
ibv_fork_init(void)
{
    FE_KEEP_ERRNO;

    return REAL_CALL(ibv_fork_init, 0);
}

FE_EXPORT enum ibv_fork_status
ibv_is_fork_initialized(void)
{
    FE_KEEP_ERRNO;

    return REAL_CALL(ibv_is_fork_initialized, IBV_FORK_UNNEEDED);
}
