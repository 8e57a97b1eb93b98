/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* One mapping of each channel's memory for both its ends.
 *
 * ThreadSanitizer tracks addresses: two mappings of one memfd hide races from
 * it.  Linked with --wrap=mmap, this hands the second end the first one's
 * mapping, and takes it away (the transport maps nothing over it) with the
 * last of them.  Both ends must be in this process. */

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "wire/chan-shm.h"

#define MAX_MAPPINGS 256

static struct mapping {
    dev_t dev;
    ino_t ino;
    void *p;                    /* NULL: unused. */
    unsigned int n_users;
} mappings[MAX_MAPPINGS];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

void *__real_mmap(void *, size_t, int, int, int, off_t);
void *__wrap_mmap(void *, size_t, int, int, int, off_t);

static struct mapping *
find(dev_t dev, ino_t ino, const void *p)
{
    for (size_t i = 0; i < MAX_MAPPINGS; i++) {
        struct mapping *m = &mappings[i];
        if (p ? m->p == p : m->p && m->dev == dev && m->ino == ino) {
            return m;
        }
    }
    return NULL;
}

static void *
give_back(void *addr, int prot, int flags)
{
    pthread_mutex_lock(&mutex);
    struct mapping *m = find(0, 0, addr);
    bool keep = m && --m->n_users;
    if (m && !keep) {
        m->p = NULL;
    }
    pthread_mutex_unlock(&mutex);
    return keep ? addr
                : __real_mmap(addr, CHAN_SHM_SIZE, prot, flags, -1, 0);
}

void *
__wrap_mmap(void *addr, size_t size, int prot, int flags, int fd, off_t ofs)
{
    struct stat st;

    if (size == CHAN_SHM_SIZE && fd < 0 && addr) {
        return give_back(addr, prot, flags);
    }
    if (size != CHAN_SHM_SIZE || fd < 0 || fstat(fd, &st)) {
        return __real_mmap(addr, size, prot, flags, fd, ofs);
    }
    pthread_mutex_lock(&mutex);
    struct mapping *m = find(st.st_dev, st.st_ino, NULL);
    void *p = m ? m->p : __real_mmap(NULL, size, prot, flags & ~MAP_FIXED, fd,
                                     ofs);
    for (size_t i = 0; !m && p != MAP_FAILED && i < MAX_MAPPINGS; i++) {
        if (!mappings[i].p) {
            m = &mappings[i];
            *m = (struct mapping) { st.st_dev, st.st_ino, p, 0 };
        }
    }
    if (m) {
        m->n_users++;
    }
    pthread_mutex_unlock(&mutex);
    return p;
}

/* lane_has_message() looks at the ring without the lane's lock, and its answer
 * is only a hint; nothing tells ThreadSanitizer that the memory was mapped
 * before 'next' pointed there. */
const char *__tsan_default_suppressions(void);

const char *
__tsan_default_suppressions(void)
{
    return "race:lane_has_message\n";
}
