/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Buffers that the device allocates, and ibv_reg_mr_ex(): rdma-core 59 to 65.
 * Our buffers are ordinary memory. */

#include "frontend.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "real.h"

/* The layout of struct ibv_mr_init_attr, and its comp_mask.  'buf' came later,
 * and is there only with HAS_BUF. */
struct mr_init_attr {
    size_t length;
    int access;
    uint64_t comp_mask;
    uint64_t iova;
    void *addr;
    int fd;
    uint64_t fd_offset;
    struct ibv_dmah *dmah;
    struct ibv_buf *buf;
};
enum { HAS_IOVA = 1 << 0, HAS_ADDR = 1 << 1, HAS_BUF = 1 << 5 };

/* A handle names no context, so its first word tells ours from an HCA's. */
struct fe_buf {
    const char *mark;
    const struct ibv_pd *pd;
    void *addr;
    size_t size;
};
static const char mark[] = "pvrdma";

/* Returns NULL if 'ibv' is not ours. */
static struct fe_buf *
fe_buf(struct ibv_buf *ibv)
{
    const char *first = NULL;

    if (ibv) {
        memcpy((void *) &first, ibv, sizeof first);
    }
    return first == mark ? (struct fe_buf *) ibv : NULL;
}

FE_EXPORT void *
ibv_alloc_buf(struct ibv_pd *pd, size_t size, struct ibv_buf **bufp)
{
    FE_VERB;

    if (!fe_is_ours(pd->context)) {
        return REAL_CALL(ibv_alloc_buf, fe_null(EOPNOTSUPP), pd, size, bufp);
    }
    struct fe_buf *buf = malloc(sizeof *buf);
    void *addr = buf ? mmap(NULL, size, PROT_READ | PROT_WRITE,
                            MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) : MAP_FAILED;
    if (addr == MAP_FAILED) {
        int error = errno;

        free(buf);
        return fe_null(fe_explain(pd->context, error, "ibv_alloc_buf: cannot "
                                  "map %zu bytes", size));
    }
    *buf = (struct fe_buf) { mark, pd, addr, size };
    *bufp = (struct ibv_buf *) buf;
    return addr;
}

FE_EXPORT void
ibv_free_buf(struct ibv_buf *ibv)
{
    FE_VERB;
    struct fe_buf *buf = fe_buf(ibv);

    if (buf) {
        munmap(buf->addr, buf->size);
        free(buf);
    } else if (ibv) {
        REAL_CALL(ibv_free_buf, (void) 0, ibv);
    }
}

FE_EXPORT int
ibv_export_buf_dmabuf_fd(struct ibv_buf *ibv)
{
    FE_VERB;
    const struct fe_buf *buf = fe_buf(ibv);

    return buf ? fe_minus_one(fe_explain_lack(buf->pd->context, "dma-bufs"))
               : REAL_CALL(ibv_export_buf_dmabuf_fd, fe_minus_one(EOPNOTSUPP),
                           ibv);
}

static struct ibv_mr *
register_ex(struct ibv_pd *pd, const struct mr_init_attr *attr)
{
    uint64_t mask = attr->comp_mask;

    if (mask & ~(uint64_t) (HAS_IOVA | HAS_ADDR | HAS_BUF)) {
        return fe_null(fe_explain_lack(pd->context, "regions of dma-bufs, or "
                                       "with DMA handles"));
    }
    if (!(mask & HAS_ADDR)) {
        return fe_null(fe_explain(pd->context, EINVAL, "ibv_reg_mr_ex: "
                                  "comp_mask lacks IBV_REG_MR_MASK_ADDR"));
    }
    if (mask & HAS_BUF) {
        const struct fe_buf *buf = fe_buf(attr->buf);
        size_t offset = (uintptr_t) attr->addr
                        - (uintptr_t) (buf ? buf->addr : NULL);

        if (!buf || buf->pd != pd || offset > buf->size
            || attr->length > buf->size - offset) {
            return fe_null(fe_explain(pd->context, EINVAL, "ibv_reg_buf_mr: "
                                      "the range leaves the buffer, or the "
                                      "buffer is of another PD"));
        }
    }
    return ibv_reg_mr_iova2(pd, attr->addr, attr->length,
                            mask & HAS_IOVA ? attr->iova
                                            : (uintptr_t) attr->addr,
                            attr->access);
}

FE_EXPORT struct ibv_mr *
ibv_reg_mr_ex(struct ibv_pd *pd, struct ibv_mr_init_attr *attr)
{
    FE_VERB;

    return fe_is_ours(pd->context)
           ? register_ex(pd, (const struct mr_init_attr *) attr)
           : REAL_CALL(ibv_reg_mr_ex, fe_null(EOPNOTSUPP), pd, attr);
}

FE_EXPORT struct ibv_mr *
ibv_reg_buf_mr(struct ibv_pd *pd, struct ibv_buf *buf, void *addr,
               size_t length, int access)
{
    FE_VERB;
    const struct mr_init_attr attr = {
        .length = length, .access = access, .comp_mask = HAS_ADDR | HAS_BUF,
        .addr = addr, .buf = buf,
    };

    return fe_is_ours(pd->context)
           ? register_ex(pd, &attr)
           : REAL_CALL(ibv_reg_buf_mr, fe_null(EOPNOTSUPP), pd, buf, addr,
                       length, access);
}
