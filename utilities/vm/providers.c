/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/providers.h"

#include <dlfcn.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>

#include "hca/ibv/real.h"
#include "tool/tool.h"

/* Loads the providers in 'subdir' of 'dir'.  Each registers itself. */
static void
load_directory(const char *dir, const char *subdir)
{
    char *pattern = xasprintf("%s/%s/lib*-rdmav*.so", dir, subdir);
    glob_t files;

    if (!glob(pattern, 0, NULL, &files)) {
        for (size_t i = 0; i < files.gl_pathc; i++) {
            if (!dlopen(files.gl_pathv[i], RTLD_NOW)) {
                tool_log("cannot load a provider of libibverbs, whose HCAs "
                         "the VM will not use: %s", dlerror());
            }
        }
        globfree(&files);
    }
    free(pattern);
}

/* Has libibverbs load the providers of the present adapters from wherever it
 * finds them.  Vendors install theirs on the library path. */
static void
list_devices(void)
{
    const struct hca_real *real = hca_real_get();
    struct ibv_device **list = real->ibv_get_device_list(NULL);

    if (list) {
        real->ibv_free_device_list(list);
    }
}

/* Loads libibverbs and its providers.  Returns false if there is none. */
bool
providers_load(void)
{
    void *library = hca_is_possible()
                    ? dlopen("libibverbs.so.1", RTLD_NOW | RTLD_NOLOAD) : NULL;
    char dir[PATH_MAX];

    if (!library || dlinfo(library, RTLD_DI_ORIGIN, dir)) {
        return false;
    }
    list_devices();
    load_directory(dir, "libibverbs");
    load_directory(dir, ".");   /* A build tree of rdma-core. */
    return true;
}

static void *
find_nothing(const char *name)
{
    (void) name;
    return NULL;
}

/* Makes the device tell the agent that it cannot open an HCA. */
void
providers_disable(void)
{
    hca_set_lookup(find_nothing);
}
