/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "elf-info.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

/* A file in memory. */
struct image {
    const char *base;
    size_t size;
};

/* Runtimes that must stand before the C library. */
static const char *const sanitizers[] = {
    "libasan.so", "libtsan.so", "libclang_rt.asan", "libclang_rt.tsan",
};

/* Returns 'size' bytes at 'offset', or NULL where the file is too short. */
static const void *
image_at(const struct image *image, uint64_t offset, uint64_t size)
{
    if (offset > image->size || size > image->size - offset) {
        return NULL;
    }
    return image->base + offset;
}

/* Returns the string at 'offset', or NULL if it does not end in the file. */
static const char *
image_string(const struct image *image, uint64_t offset)
{
    if (offset >= image->size
        || !memchr(image->base + offset, '\0', image->size - offset)) {
        return NULL;
    }
    return image->base + offset;
}

/* Returns the program header 'i' of 'image', or NULL. */
static const ElfW(Phdr) *
image_phdr(const struct image *image, const ElfW(Ehdr) *ehdr, int i)
{
    return image_at(image, ehdr->e_phoff + (uint64_t) i * sizeof(ElfW(Phdr)),
                    sizeof(ElfW(Phdr)));
}

/* Turns the address 'addr' into an offset in the file, or UINT64_MAX. */
static uint64_t
offset_of(const struct image *image, const ElfW(Ehdr) *ehdr, uint64_t addr)
{
    for (int i = 0; i < ehdr->e_phnum; i++) {
        const ElfW(Phdr) *phdr = image_phdr(image, ehdr, i);

        if (phdr && phdr->p_type == PT_LOAD && addr >= phdr->p_vaddr
            && addr - phdr->p_vaddr < phdr->p_filesz) {
            return addr - phdr->p_vaddr + phdr->p_offset;
        }
    }
    return UINT64_MAX;
}

static void
note_library(const char *name, struct elf_info *info)
{
    info->needs_verbs |= !strcmp(name, "libibverbs.so.1");
    for (size_t i = 0; i < sizeof sanitizers / sizeof sanitizers[0]; i++) {
        if (!strncmp(name, sanitizers[i], strlen(sanitizers[i]))) {
            snprintf(info->sanitizer, sizeof info->sanitizer, "%s", name);
        }
    }
}

/* Looks through the libraries that the dynamic section 'phdr' asks for. */
static void
read_dynamic(const struct image *image, const ElfW(Ehdr) *ehdr,
             const ElfW(Phdr) *phdr, struct elf_info *info)
{
    size_t n = phdr->p_filesz / sizeof(ElfW(Dyn));
    const ElfW(Dyn) *dyn = image_at(image, phdr->p_offset, phdr->p_filesz);
    uint64_t strings = UINT64_MAX;

    if (!dyn) {
        return;
    }
    for (size_t i = 0; i < n && dyn[i].d_tag != DT_NULL; i++) {
        if (dyn[i].d_tag == DT_STRTAB) {
            strings = offset_of(image, ehdr, dyn[i].d_un.d_ptr);
        } else if (dyn[i].d_tag == DT_SONAME) {
            info->is_dynamic = true;    /* The dynamic linker itself. */
        }
    }
    if (strings == UINT64_MAX) {
        return;
    }
    for (size_t i = 0; i < n && dyn[i].d_tag != DT_NULL; i++) {
        if (dyn[i].d_tag == DT_NEEDED && dyn[i].d_un.d_val < image->size) {
            const char *name = image_string(image,
                                            strings + dyn[i].d_un.d_val);
            if (name) {
                note_library(name, info);
            }
        }
    }
}

/* Looks for a message of libibverbs, which a stripped program has too.  Its
 * two parts are apart here, so that this program does not match. */
static bool
has_verbs_message(const struct image *image)
{
    static const char head[] = "libibverbs: Warning: ";
    static const char tail[] = "no userspace device-specific driver";
    const char *at = memmem(image->base, image->size, tail, strlen(tail));

    return at && (size_t) (at - image->base) >= strlen(head)
           && !memcmp(at - strlen(head), head, strlen(head));
}

static void
read_elf(const struct image *image, struct elf_info *info)
{
    const ElfW(Ehdr) *ehdr = image_at(image, 0, sizeof *ehdr);

    info->is_elf = true;
    info->is_foreign = !ehdr || ehdr->e_ident[EI_CLASS]
        != (sizeof(void *) == 8 ? ELFCLASS64 : ELFCLASS32)
        || ehdr->e_phentsize != sizeof(ElfW(Phdr));
    if (info->is_foreign) {
        return;
    }
    for (int i = 0; i < ehdr->e_phnum; i++) {
        const ElfW(Phdr) *phdr = image_phdr(image, ehdr, i);

        if (phdr && phdr->p_type == PT_INTERP) {
            info->is_dynamic = true;
        } else if (phdr && phdr->p_type == PT_DYNAMIC) {
            read_dynamic(image, ehdr, phdr, info);
        }
    }
    info->embeds_verbs = !info->needs_verbs && has_verbs_message(image);
}

/* Fills '*info' from the program, or library, 'path'.  Returns 0 or a
 * positive errno. */
int
elf_info_read(const char *path, struct elf_info *info)
{
    struct image image;
    struct stat st;
    int error = 0;

    memset(info, 0, sizeof *info);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    if (fstat(fd, &st)) {
        error = errno;
    } else if (st.st_size > 4) {
        image.size = st.st_size;
        image.base = mmap(NULL, image.size, PROT_READ, MAP_PRIVATE, fd, 0);
        if (image.base == MAP_FAILED) {
            error = errno;
        } else {
            if (!memcmp(image.base, ELFMAG, SELFMAG)) {
                read_elf(&image, info);
            }
            munmap((void *) image.base, image.size);
        }
    }
    close(fd);
    return error;
}
