/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef CONFORMANCE_CONF_VM_H
#define CONFORMANCE_CONF_VM_H 1

/* Endpoints that are virtual machines.
 * ====================================
 *
 * In the modes whose names begin with "vm" each endpoint is the real device
 * (support/vm-host.h), driven through vfio-user (support/vm-driver.h) as by a
 * program in the guest.  Cases name objects by the core's pointers, so that
 * they can inspect them; this module finds the driver's object for each.  A
 * thread takes the interrupts and counts events in the endpoint.
 *
 * A mode with 'reloads' replaces the device at seeded random calls, and
 * PVRDMA_TEST_SEED chooses other ones.  Cases then get stand-ins for the
 * core's objects: copies that keep their addresses, and that calls refresh.
 *
 * Place: conf.c and conf-io.c call it for an endpoint with a 'vm'.  Cases that
 * misbehave take the driver's objects from here.
 *
 * Thread-safety: any thread. */

#include <pthread.h>

#include "conformance/harness/conf.h"
#include "support/vm-driver.h"
#include "support/vm-host.h"

struct conf_vm {
    /* Immutable after creation. */
    struct conf_ep *ep;
    struct vm_host *host;
    struct vm_driver *driver;
    struct drv_context context; /* The program's, or the kernel's. */
    struct drv_pd pd;
    pthread_t irq_thread;
    int stop_fd;                /* An eventfd that ends 'irq_thread'. */

    /* Guarded by 'mutex', as are the driver and its rings. */
    pthread_mutex_t mutex;
    struct conf_vm_object *objects;     /* A list. */
    unsigned int seed, n_steps; /* For the reloads... */
    bool stays;                 /* ...unless the case does them itself. */
    uint32_t qpns[1 << 16];     /* By handle. */
};

/* A bit for each port whose next endpoint is a user of the guest's kernel, and
 * no program. */
extern unsigned int conf_vm_kernel_ports;

int conf_vm_open(struct conf_ep *);
void conf_vm_close(struct conf_vm *);
void conf_vm_follow(struct conf_vm *);
void conf_vm_meet_device(struct conf_vm *);
void conf_vm_stop_interrupts(struct conf_vm *);

struct drv_qp *conf_vm_qp(const struct qp *);
struct drv_cq *conf_vm_cq(struct conf_vm *, const struct cq *);
struct drv_srq *conf_vm_srq(struct conf_vm *, const struct srq *);
struct drv_mr *conf_vm_mr(struct conf_vm *, const struct mr *);

struct mr *conf_vm_create_mr(struct conf_vm *, const void *, size_t,
                             uint32_t access);
struct cq *conf_vm_create_cq(struct conf_vm *, uint32_t depth);
struct srq *conf_vm_create_srq(struct conf_vm *, uint32_t max_wr,
                               uint32_t max_sge);
struct qp *conf_vm_create_qp(struct conf_vm *, struct drv_pd *,
                             const struct qp_init *);
int conf_vm_destroy(struct conf_vm *, const void *core);
int conf_vm_modify(struct conf_vm *, struct qp *, const struct qp_attr *,
                   uint32_t mask);
uint8_t conf_vm_state(struct conf_vm *, struct qp *);
int conf_vm_arm_srq(struct conf_vm *, struct srq *, uint32_t limit);

int conf_vm_post(struct conf_vm *, struct qp *, const struct conf_wr *);
int conf_vm_post_recv(struct conf_vm *, const void *qp_or_srq, uint64_t wr_id,
                      const struct sge *, uint32_t n_sge);
int conf_vm_poll(struct conf_vm *, struct cq *, int n, struct wc *);
int conf_vm_arm(struct conf_vm *, struct cq *, bool solicited_only);

#endif /* tests/conformance/harness/conf-vm.h */
