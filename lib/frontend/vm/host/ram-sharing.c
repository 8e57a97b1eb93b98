/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/host/ram-sharing.h"

#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/proc-text.h"

/* A line of /proc/PID/maps. */
struct mapping {
    uint64_t start;             /* Address. */
    char rights[4];             /* As "rw-s". */
    uint64_t major, minor;      /* Of the file system. */
    uint64_t inode;
};

/* Reads the next line of 'maps'.  Returns false at the end. */
static bool
read_mapping(FILE *maps, struct mapping *m)
{
    char line[128] = "";
    const char *p = line;

    /* The spare zeros keep 'p' inside, whatever the line has. */
    if (!fgets(line, sizeof line - 16, maps)) {
        return false;
    }
    for (int c = strchr(line, '\n') ? '\n' : 0; c != '\n' && c != EOF;) {
        c = getc(maps);         /* The rest of the file's name. */
    }
    m->start = proc_text_number(&p, 16);
    p += strcspn(p, " ") + 1;
    memcpy(m->rights, p, sizeof m->rights);
    p += sizeof m->rights;
    proc_text_number(&p, 16);   /* The offset. */
    m->major = proc_text_number(&p, 16);
    p++;
    m->minor = proc_text_number(&p, 16);
    m->inode = proc_text_number(&p, 10);
    return true;
}

/* Stores in '*m' how a mapping of the file 'fd' is listed.  fstat() gives
 * other numbers on btrfs and overlayfs.  Returns false on failure. */
static bool
identify(int fd, struct mapping *m)
{
    struct stat st;

    if (fstat(fd, &st) || !S_ISREG(st.st_mode)) {
        return false;
    }
    void *p = mmap(NULL, st.st_blksize, PROT_NONE, MAP_SHARED | MAP_NORESERVE,
                   fd, 0);
    if (p == MAP_FAILED) {
        return false;
    }
    FILE *maps = proc_text_open("/proc/self/maps");
    bool found = false;
    while (maps && !found && read_mapping(maps, m)) {
        found = m->start == (uintptr_t) p;
    }
    if (maps) {
        fclose(maps);
    }
    munmap(p, st.st_blksize);
    return found;
}

/* Needs the right to trace the client, and its process id in this namespace.
 * A private mapping that is read-only stays equal to its file. */
enum ram_sharing
ram_sharing_look_up(int client_fd, int fd)
{
    enum ram_sharing sharing = RAM_UNKNOWN;
    struct ucred client;
    socklen_t size = sizeof client;
    struct mapping file, m;
    char path[32];

    if (getsockopt(client_fd, SOL_SOCKET, SO_PEERCRED, &client, &size)
        || !identify(fd, &file)) {
        return RAM_UNKNOWN;
    }
    snprintf(path, sizeof path, "/proc/%d/maps", (int) client.pid);
    FILE *maps = proc_text_open(path);
    if (!maps) {
        return RAM_UNKNOWN;
    }
    while (sharing != RAM_PRIVATE && read_mapping(maps, &m)) {
        if (m.inode == file.inode && m.major == file.major
            && m.minor == file.minor && m.rights[0] == 'r') {
            sharing = m.rights[1] == 'w' && m.rights[3] == 'p' ? RAM_PRIVATE
                                                               : RAM_SHARED;
        }
    }
    fclose(maps);
    return sharing;
}
