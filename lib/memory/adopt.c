/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "memory/adopt.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/high-fd.h"
#include "base/proc-text.h"
#include "memory/mappings.h"
#include "memory/memory-room.h"
#include "memory/populate.h"

#define READ_WRITE (PROT_READ | PROT_WRITE)

/* A thread's stack is taken to be this long, above a guard of at most that. */
#define STACK_SIZE ((uintptr_t) 8 << 20)
#define MAX_GUARD_SIZE ((uintptr_t) 1 << 20)

/* Pages that were given back remain a mapping of their own.  So the mappings
 * are counted at every so many adoptions, and half of the kernel's default
 * limit is left to the program. */
#define COUNT_EVERY 1024
#define MAX_MAPPINGS 32000

/* Adjacent pages of an adoption that the program maps with one protection. */
struct adopt_piece {
    size_t offset;              /* In the adoption. */
    size_t size;                /* Bytes. */
    int protection;             /* PROT_*. */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct list adoptions = { &adoptions, &adoptions };
static unsigned int n_adoptions;        /* In 'adoptions'. */
static _Atomic uint64_t n_ever;         /* Changes under the mutex. */

/* System calls.  They are made directly, because a sanitizer would object to
 * the program's poisoned bytes, and the front end interposes some. */

/* Returns NULL on failure, with errno. */
static uint8_t *
map(void *address, size_t size, int protection, int flags, int fd,
    size_t offset)
{
    long result = syscall(SYS_mmap, address, size, protection, flags, fd,
                          offset);

    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the kernel returns one. */
    return result == -1 ? NULL : (uint8_t *) result;
}

static void
unmap(void *address, size_t size)
{
    int saved_errno = errno;

    if (address) {
        syscall(SYS_munmap, address, size);
    }
    errno = saved_errno;
}

static bool
move(void *from, size_t size, void *to)
{
    return syscall(SYS_mremap, from, size, size, MREMAP_MAYMOVE | MREMAP_FIXED,
                   to) != -1;
}

/* Makes the system call 'number', pread or pwrite, until 'size' bytes are
 * copied.  Returns false, with errno, on failure. */
static bool
transfer(long number, int fd, uint8_t *buffer, size_t size, size_t offset)
{
    for (size_t done = 0; done < size;) {
        long n = syscall(number, fd, buffer + done, size - done,
                         offset + done);

        if (n <= 0) {
            errno = n ? errno : EIO;
            return false;
        }
        done += n;
    }
    return true;
}

/* Returns a private mapping with 'size' bytes of 'adoption' from 'offset' on,
 * or NULL with errno. */
static uint8_t *
copy_out(const struct adoption *adoption, size_t offset, size_t size)
{
    uint8_t *copy = map(NULL, size, READ_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);

    if (copy && !transfer(SYS_pread64, adoption->fd, copy, size, offset)) {
        unmap(copy, size);
        return NULL;
    }
    return copy;
}

/* Returns whether a device may have pinned pages of the process.  Such pages
 * must not move, and the kernel does not tell which they are. */
static bool
has_pinned_pages(void)
{
    char text[2048];
    uint64_t kib = 0;
    long fd = syscall(SYS_openat, AT_FDCWD, "/proc/thread-self/status",
                      O_RDONLY | O_CLOEXEC);

    if (fd < 0) {
        return true;
    }
    long n = syscall(SYS_read, fd, text, sizeof text - 1);
    syscall(SYS_close, fd);
    text[n > 0 ? n : 0] = '\0';

    const char *line = strstr(text, "\nVmPin:");
    return !line || !proc_text_value(line + 1, "VmPin:", &kib) || kib;
}

/* Giving pages back. */

/* A mapping_visitor that adds to the pieces of the adoption 'aux'. */
static int
add_piece(const struct mapping *mapping, void *aux)
{
    struct adoption *adoption = aux;

    if (mapping->inode != adoption->inode) {
        return 0;
    }
    struct adopt_piece *pieces = realloc(adoption->pieces,
                                         (adoption->n_pieces + 1)
                                         * sizeof *pieces);
    if (!pieces) {
        return ENOMEM;
    }
    adoption->pieces = pieces;
    pieces[adoption->n_pieces++] = (struct adopt_piece) {
        .offset = mapping->start - (uintptr_t) adoption->address,
        .size = mapping->end - mapping->start,
        .protection = (mapping->readable ? PROT_READ : 0)
                      | (mapping->writable ? PROT_WRITE : 0)
                      | (mapping->executable ? PROT_EXEC : 0),
    };
    return 0;
}

/* Lists the pieces of 'adoption'.  Returns 0, or an errno if the list may be
 * incomplete. */
static int
find_pieces(struct adoption *adoption)
{
    uintptr_t start = (uintptr_t) adoption->address;
    uintptr_t end = start + adoption->size;
    uintptr_t run_end = 0;
    int error = 0;

    adoption->n_pieces = 0;
    for (; watch_find_kept(&adoption->watch, &start, end, &run_end);
         start = run_end) {
        int run_error = mappings_visit(start, run_end, MAPPINGS_MAPS,
                                       add_piece, adoption);
        error = error ? error : run_error;
    }
    return error;
}

/* A watch_replacer for the last piece of the adoption 'aux'. */
static void *
make_private(void *base, size_t size, void *aux)
{
    const struct adoption *adoption = aux;
    const struct adopt_piece *piece
        = &adoption->pieces[adoption->n_pieces - 1];

    if (has_pinned_pages()) {
        errno = EBUSY;
        return NULL;
    }
    uint8_t *copy = copy_out(adoption, piece->offset, size);
    if (copy && piece->protection != READ_WRITE
        && syscall(SYS_mprotect, copy, size, piece->protection)) {
        unmap(copy, size);
        return NULL;
    }
    return copy;
}

/* Gives the program private pages for all of 'adoption' that it still maps.
 * Returns 0, or an errno if some remain shared. */
static int
give_back(struct adoption *adoption)
{
    int error = find_pieces(adoption);

    for (; adoption->n_pieces; adoption->n_pieces--) {
        const struct adopt_piece *piece
            = &adoption->pieces[adoption->n_pieces - 1];
        uint8_t *base = adoption->address + piece->offset;
        int piece_error = watch_replace_pages(&adoption->watch, base,
                                              piece->size, make_private,
                                              adoption);
        if (!piece_error) {
            watch_forget_pages(&adoption->watch, base, piece->size);
        }
        error = error ? error : piece_error;
    }
    return error;
}

static void
adoption_free(struct adoption *adoption)
{
    watch_stop(&adoption->watch);
    unmap(adoption->alias, adoption->size);
    if (adoption->fd >= 0) {
        syscall(SYS_close, adoption->fd);
    }
    free(adoption->pieces);
    free(adoption);
}

/* Frees the adoptions without references whose pages can be given back. */
static void
collect(void)
{
    struct list *next;

    for (struct list *node = adoptions.next; node != &adoptions; node = next) {
        struct adoption *adoption = LIST_ELEMENT(node, struct adoption, node);

        next = node->next;
        if (!adoption->n_refs && !give_back(adoption)) {
            list_remove(node);
            n_adoptions--;
            adoption_free(adoption);
        }
    }
}

/* Adopting. */

/* A mapping_visitor that stores the mapping in 'aux'. */
static int
get_mapping(const struct mapping *mapping, void *aux)
{
    *(struct mapping *) aux = *mapping;
    return 0;
}

/* A mapping_visitor that accepts only private, anonymous, writable memory. */
static int
check_ordinary(const struct mapping *mapping, void *aux)
{
    return mapping->has_file || mapping->shared || mapping->executable
           || !mapping->readable || !mapping->writable ? EOPNOTSUPP : 0;
}

/* Returns whether 'address' seems to be in a thread's stack or its TLS. */
static bool
is_on_stack(uintptr_t address)
{
    struct mapping here = { 0 };
    struct mapping below = { 0 };

    return !mappings_visit(address, address + 1, MAPPINGS_MAPS, get_mapping,
                           &here)
           && address - here.whole_start < STACK_SIZE
           && !mappings_visit(here.whole_start - 1, here.whole_start,
                              MAPPINGS_MAPS, get_mapping, &below)
           && !below.readable && !below.has_file
           && below.whole_end - below.whole_start <= MAX_GUARD_SIZE;
}

static bool
has_many_mappings(void)
{
    FILE *file = proc_text_open("/proc/thread-self/maps");
    size_t n = 0;

    if (file) {
        for (int c; (c = getc_unlocked(file)) != EOF;) {
            n += c == '\n';
        }
        fclose(file);
    }
    return n > MAX_MAPPINGS;
}

/* Returns as adopt_get(), for the whole pages at 'base'. */
static int
check_adoptable(uint8_t *base, size_t size)
{
    uintptr_t start = (uintptr_t) base;
    struct rlimit limit;

    if (n_adoptions >= ADOPT_MAX
        || (n_ever % COUNT_EVERY == COUNT_EVERY - 1 && has_many_mappings())) {
        return ENOSPC;
    }
    if (mappings_visit(start, start + size, MAPPINGS_MAPS, check_ordinary,
                       NULL)
        || is_on_stack(start)) {
        return EOPNOTSUPP;
    }
    /* A file beyond the limit raises SIGXFSZ, and both copies exist at
     * once. */
    if (getrlimit(RLIMIT_FSIZE, &limit) || limit.rlim_cur < size
        || memory_room("") / 2 < size) {
        return ENOMEM;
    }
    return populate_can_access(base, size, true) ? 0 : EFAULT;
}

/* Makes the memfd and the alias of 'adoption'.  Returns 0 or an errno. */
static int
make_file(struct adoption *adoption)
{
    const int seals = F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL;
    struct stat status;

    adoption->fd = high_fd_move(memfd_create("pvrdma-adopted",
                                             MFD_CLOEXEC | MFD_ALLOW_SEALING));
    if (adoption->fd < 0 || ftruncate(adoption->fd, (off_t) adoption->size)
        || fcntl(adoption->fd, F_ADD_SEALS, seals)
        || fstat(adoption->fd, &status)) {
        return errno;
    }
    adoption->inode = status.st_ino;
    adoption->alias = map(NULL, adoption->size, READ_WRITE, MAP_SHARED,
                          adoption->fd, 0);
    return adoption->alias ? 0 : errno;
}

/* A watch_replacer for all of the adoption 'aux'. */
static void *
make_shared(void *base, size_t size, void *aux)
{
    const struct adoption *adoption = aux;

    if (has_pinned_pages()) {
        errno = EBUSY;
        return NULL;
    }
    return transfer(SYS_pwrite64, adoption->fd, base, size, 0)
           ? map(NULL, size, READ_WRITE, MAP_SHARED | MAP_POPULATE,
                 adoption->fd, 0)
           : NULL;
}

static int
adopt(uint8_t *base, size_t size, struct adoption **adoptionp)
{
    int error = check_adoptable(base, size);
    struct adoption *adoption = error ? NULL : calloc(1, sizeof *adoption);
    int unwatched = 0;

    if (!adoption) {
        return error ? error : ENOMEM;
    }
    *adoption = (struct adoption) { .address = base, .size = size, .fd = -1 };
    error = make_file(adoption);
    if (!error) {
        error = watch_start(&adoption->watch, base, size, &unwatched);
    }
    if (!error) {
        error = unwatched ? EAGAIN
                : watch_replace_pages(&adoption->watch, base, size,
                                      make_shared, adoption);
    }
    if (error) {
        adoption_free(adoption);
        return error;
    }
    atomic_fetch_or(&adoption->watch.flags, WATCH_ADOPTED);
    list_push_back(&adoptions, &adoption->node);
    n_adoptions++;
    n_ever++;
    *adoptionp = adoption;
    return 0;
}

/* Returns the adoption of 'owner' that has the most of the pages from 'start'
 * to 'end', if that is enough; otherwise NULL. */
static struct adoption *
find_adoption(uint8_t *start, uint8_t *end, const void *owner)
{
    ptrdiff_t most = ADOPT_MIN_SIZE - 1;
    struct adoption *best = NULL;

    LIST_FOR_EACH (struct adoption, a, node, &adoptions) {
        uint8_t *low = start > a->address ? start : a->address;
        uint8_t *high = end < a->address + a->size ? end
                                                   : a->address + a->size;

        if (a->owner == owner && high - low > most
            && watch_allows(&a->watch, low, high - low, true)) {
            most = high - low;
            best = a;
        }
    }
    return best;
}

/* Stores in '*adoptionp' a reference to an adoption that has whole pages of
 * the 'size' bytes at 'base', a region of 'owner' with the watch 'region'.  If
 * an adoption overlaps them already, it may have only some of them, and
 * others.
 *
 * Returns 0; ERANGE for too few pages; EOPNOTSUPP for memory that is not
 * private, anonymous and writable, or a stack; EBUSY if the process has pinned
 * pages; ENOSPC if it has too many adoptions or mappings; or another errno. */
int
adopt_get(const struct watch *region, void *base, size_t size,
          const void *owner, struct adoption **adoptionp)
{
    const size_t page_size = getpagesize();
    size_t head = -(uintptr_t) base % page_size;

    if (size < head + ADOPT_MIN_SIZE) {
        return ERANGE;
    }
    uint8_t *start = (uint8_t *) base + head;
    size_t whole = (size - head) / page_size * page_size;
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&mutex);
    *adoptionp = find_adoption(start, start + whole, owner);

    int error = *adoptionp ? 0
                : region->is_movable ? adopt(start, whole, adoptionp)
                : EOPNOTSUPP;
    if (!error) {
        (*adoptionp)->owner = owner;
        (*adoptionp)->n_refs++;
    }
    pthread_mutex_unlock(&mutex);
    pthread_setcancelstate(cancel_state, NULL);
    return error;
}

/* Gives the pages of 'adoption' back now, so that its memfd and its alias do
 * not reach the program's memory any more.  Returns 0 or an errno. */
int
adopt_revoke(struct adoption *adoption)
{
    pthread_mutex_lock(&mutex);
    adoption->owner = NULL;

    int error = give_back(adoption);
    pthread_mutex_unlock(&mutex);
    return error;
}

/* Returns whether adopt_revoke() was called for 'adoption', to which the
 * caller has a reference. */
bool
adopt_is_revoked(const struct adoption *adoption)
{
    return !atomic_load(&adoption->owner);
}

/* Drops a reference.  No thread uses the alias for it any more. */
void
adopt_put(struct adoption *adoption)
{
    int cancel_state;

    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &cancel_state);
    pthread_mutex_lock(&mutex);
    if (!--adoption->n_refs) {
        adoption->owner = NULL;
        collect();
    }
    pthread_mutex_unlock(&mutex);
    pthread_setcancelstate(cancel_state, NULL);
}

/* fork().  The parent makes the copies, since it goes on at once afterward. */

static void
before_fork(void)
{
    pthread_mutex_lock(&mutex);
    LIST_FOR_EACH (struct adoption, adoption, node, &adoptions) {
        find_pieces(adoption);
        adoption->snapshot = adoption->n_pieces
                             ? copy_out(adoption, 0, adoption->size) : NULL;
    }
}

static void
after_fork_in_parent(void)
{
    LIST_FOR_EACH (struct adoption, adoption, node, &adoptions) {
        unmap(adoption->snapshot, adoption->size);
    }
    pthread_mutex_unlock(&mutex);
}

static void
take_piece(const struct adoption *adoption, const struct adopt_piece *piece)
{
    uint8_t *base = adoption->address + piece->offset;

    if (adoption->snapshot
        && move(adoption->snapshot + piece->offset, piece->size, base)) {
        syscall(SYS_mprotect, base, piece->size, piece->protection);
    } else {
        /* The child may see later stores, but the parent never sees its. */
        map(base, piece->size, piece->protection, MAP_PRIVATE | MAP_FIXED,
            adoption->fd, piece->offset);
    }
}

/* The allocator is not called, because its data may be in shared pages. */
static void
after_fork_in_child(void)
{
    LIST_FOR_EACH (struct adoption, adoption, node, &adoptions) {
        for (size_t i = 0; i < adoption->n_pieces; i++) {
            take_piece(adoption, &adoption->pieces[i]);
        }
        unmap(adoption->snapshot, adoption->size);
        unmap(adoption->alias, adoption->size);
        syscall(SYS_close, adoption->fd);
    }
    list_init(&adoptions);
    n_adoptions = 0;
    pthread_mutex_init(&mutex, NULL);
}

/* Early handlers run last in the parent and first in the child.  Only the
 * allocator's must be earlier, since before_fork() allocates. */
__attribute__((constructor))
static void
register_fork_handlers(void)
{
    void *volatile block = malloc(1);

    free(block);
    pthread_atfork(before_fork, after_fork_in_parent, after_fork_in_child);
}

/* The program's calls.  These take no mutex, whose holder may allocate. */

/* The program is about to discard the 'size' bytes at 'base', and expects
 * zeros.  Shared pages would keep their contents, so new ones replace them. */
void
adopt_discarding(void *base, size_t size)
{
    uintptr_t start = (uintptr_t) base;
    uintptr_t end = start + size;
    uintptr_t run_end = 0;

    for (; n_ever && watch_find_adopted(&start, end, &run_end);
         start = run_end) {
        map((uint8_t *) base + (start - (uintptr_t) base), run_end - start,
            READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
    }
}

/* Makes one private mapping of the 'size' bytes at 'base', which the calling
 * thread owns.  Regions lose these pages. */
static bool
coalesce(void *base, size_t size)
{
    uint8_t *copy = populate_can_access(base, size, true)
                    ? map(NULL, size, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS,
                          -1, 0)
                    : NULL;

    if (copy && !move(memcpy(copy, base, size), size, base)) {
        unmap(copy, size);
        return false;
    }
    return copy != NULL;
}

/* The program is about to call mremap() on the 'size' bytes at 'base'.  An
 * adoption's mapping cannot grow, and must not move. */
void
adopt_remapping(void *base, size_t size)
{
    uintptr_t start = (uintptr_t) base;
    uintptr_t run_end = 0;

    if (n_ever && watch_find_adopted(&start, start + size, &run_end)) {
        coalesce(base, size);
    }
}

/* mremap() has refused the 'size' bytes at 'base', as it does if they are
 * several mappings.  Returns true if past adoptions may have split them, and
 * they are one mapping now. */
bool
adopt_mend(void *base, size_t size)
{
    return n_ever && size
           && !mappings_visit((uintptr_t) base, (uintptr_t) base + size,
                              MAPPINGS_MAPS, check_ordinary, NULL)
           && coalesce(base, size);
}
