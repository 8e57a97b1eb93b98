/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The libibverbs front end: what is not ours goes to the real library. */

#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <CUnit/Basic.h>

#include "real.h"
#include "support/cunit-run.h"

static const char **last;       /* Last call that the fake library got. */
static const bool *used_files;  /* It did while it was loaded. */
static unsigned int n_forwarded;

/* Calls NAME and expects that the fake NAME was called. */
#define FORWARDS(NAME, ...)                             \
    do {                                                \
        *last = "nothing";                              \
        NAME(__VA_ARGS__);                              \
        CU_ASSERT_STRING_EQUAL(*last, #NAME);           \
        n_forwarded++;                                  \
    } while (0)

static struct ibv_device device;
static struct ibv_context context = { .device = &device };
static struct ibv_pd pd = { .context = &context };
static struct ibv_mr mr = { .context = &context };
static struct ibv_cq cq = { .context = &context };
static struct ibv_qp qp = { .context = &context };
static struct ibv_srq srq = { .context = &context };
static struct ibv_ah ah = { .context = &context };
static struct ibv_dm dm = { .context = &context };
static struct ibv_comp_channel channel = { .context = &context };

static void
test_frontend_real_devices(void)
{
    struct ibv_async_event event = { .element.qp = &qp };

    FORWARDS(ibv_get_device_list, NULL);
    FORWARDS(ibv_free_device_list, NULL);
    FORWARDS(ibv_get_device_guid, &device);
    FORWARDS(ibv_get_device_index, &device);
    FORWARDS(ibv_open_device, &device);
    FORWARDS(ibv_close_device, &context);
    FORWARDS(ibv_fork_init);
    FORWARDS(ibv_is_fork_initialized);
    FORWARDS(ibv_query_device, &context, NULL);
    FORWARDS(ibv_query_port, &context, 1, NULL);
    FORWARDS(ibv_query_port_speed, &context, 1, NULL);
    FORWARDS(ibv_query_gid, &context, 1, 0, NULL);
    FORWARDS(_ibv_query_gid_ex, &context, 1, 0, NULL, 0, 0);
    FORWARDS(_ibv_query_gid_table, &context, NULL, 0, 0, 0);
    FORWARDS(ibv_query_gid_type, &context, 1, 0, NULL);
    FORWARDS(ibv_query_pkey, &context, 1, 0, NULL);
    FORWARDS(ibv_get_pkey_index, &context, 1, 0);
    FORWARDS(ibv_resolve_eth_l2_from_gid, &context, NULL, NULL, NULL);
    FORWARDS(ibv_get_async_event, &context, NULL);
    event.event_type = IBV_EVENT_COMM_EST;
    FORWARDS(ibv_ack_async_event, &event);
    event.event_type = IBV_EVENT_SRQ_ERR;
    FORWARDS(ibv_ack_async_event, &event);
    n_forwarded--;              /* One function, twice. */
}

static void
test_frontend_real_loaded(void)
{
    CU_ASSERT(*used_files);
}

static void
test_frontend_real_memory(void)
{
    FORWARDS(ibv_alloc_pd, &context);
    FORWARDS(ibv_dealloc_pd, &pd);
    FORWARDS(ibv_import_pd, &context, 0);
    FORWARDS(ibv_unimport_pd, &pd);
    FORWARDS(ibv_reg_mr, &pd, NULL, 0, 0);
    FORWARDS(ibv_reg_mr_iova, &pd, NULL, 0, 0, 0);
    FORWARDS(ibv_reg_mr_iova2, &pd, NULL, 0, 0, 0);
    FORWARDS(ibv_reg_dmabuf_mr, &pd, 0, 0, 0, 0, 0);
    FORWARDS(ibv_reg_mr_ex, &pd, NULL);
    FORWARDS(ibv_alloc_buf, &pd, 0, NULL);
    FORWARDS(ibv_free_buf, (struct ibv_buf *) &pd);
    FORWARDS(ibv_export_buf_dmabuf_fd, (struct ibv_buf *) &pd);
    FORWARDS(ibv_reg_buf_mr, &pd, NULL, NULL, 0, 0);
    FORWARDS(ibv_alloc_dmah, &context, NULL);
    FORWARDS(ibv_rereg_mr, &mr, 0, NULL, NULL, 0, 0);
    FORWARDS(ibv_dereg_mr, &mr);
    FORWARDS(ibv_import_mr, &pd, 0);
    FORWARDS(ibv_unimport_mr, &mr);
    FORWARDS(ibv_import_dm, &context, 0);
    FORWARDS(ibv_unimport_dm, &dm);
}

static void
test_frontend_real_queues(void)
{
    FORWARDS(ibv_create_comp_channel, &context);
    FORWARDS(ibv_destroy_comp_channel, &channel);
    FORWARDS(ibv_create_cq, &context, 1, NULL, NULL, 0);
    FORWARDS(ibv_resize_cq, &cq, 1);
    FORWARDS(ibv_destroy_cq, &cq);
    FORWARDS(ibv_get_cq_event, &channel, NULL, NULL);
    FORWARDS(ibv_ack_cq_events, &cq, 1);
    FORWARDS(ibv_create_srq, &pd, NULL);
    FORWARDS(ibv_modify_srq, &srq, NULL, 0);
    FORWARDS(ibv_query_srq, &srq, NULL);
    FORWARDS(ibv_destroy_srq, &srq);
    FORWARDS(ibv_create_qp, &pd, NULL);
    FORWARDS(ibv_modify_qp, &qp, NULL, 0);
    FORWARDS(ibv_query_qp, &qp, NULL, 0, NULL);
    FORWARDS(ibv_query_qp_data_in_order, &qp, IBV_WR_SEND, 0);
    FORWARDS(ibv_qp_to_qp_ex, &qp);
    FORWARDS(ibv_destroy_qp, &qp);
    FORWARDS(ibv_query_ece, &qp, NULL);
    FORWARDS(ibv_set_ece, &qp, NULL);
    FORWARDS(_ibv_query_comp_cntr_caps, &context, NULL, 0);
    FORWARDS(ibv_create_comp_cntr, &context, NULL);
    FORWARDS(ibv_qp_attach_comp_cntr, &qp, NULL, NULL);
    FORWARDS(ibv_attach_mcast, &qp, NULL, 0);
    FORWARDS(ibv_detach_mcast, &qp, NULL, 0);
    FORWARDS(ibv_create_ah, &pd, NULL);
    FORWARDS(ibv_create_ah_from_wc, &pd, NULL, NULL, 1);
    FORWARDS(ibv_init_ah_from_wc, &context, 1, NULL, NULL, NULL);
    FORWARDS(ibv_destroy_ah, &ah);
}

/* ibv_get_device_name() reads a public member. */
static void
test_frontend_real_all(void)
{
    unsigned int n = 0;

#define REAL(NAME, VERSION) n++;
    REAL_FUNCTIONS
#undef REAL
    CU_ASSERT_EQUAL(n_forwarded, n - 1);
}

int
main(void)
{
    alarm(60);                  /* Loading may not end. */
    /* The front end asks for "libibverbs.so.1": that is what this one calls
     * itself. */
    void *fake = dlopen(FAKE_LIBIBVERBS, RTLD_NOW | RTLD_LOCAL);
    CU_pSuite suite;

    alarm(0);
    unsetenv("PVRDMA_PORTS");
    last = fake ? dlsym(fake, "fake_last") : NULL;
    used_files = fake ? dlsym(fake, "fake_used_files") : NULL;
    if (!last || !used_files || CU_initialize_registry() != CUE_SUCCESS) {
        return EXIT_FAILURE;
    }
    suite = CU_add_suite("frontend: the real library", NULL, NULL);
    CU_ADD_TEST(suite, test_frontend_real_loaded);
    CU_ADD_TEST(suite, test_frontend_real_devices);
    CU_ADD_TEST(suite, test_frontend_real_memory);
    CU_ADD_TEST(suite, test_frontend_real_queues);
    CU_ADD_TEST(suite, test_frontend_real_all);
    return cunit_run();
}
