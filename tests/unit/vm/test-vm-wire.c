/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* Frames that a device does not send or answer.  The test is its core. */

#include <stdlib.h>

#include "frontend/vm/net/mld.h"
#include "frontend/vm/net/nic.h"
#include "frontend/vm/vm-private.h"
#include "support/cunit-run.h"
#include "support/poke.h"
#include "verbs/tap.h"
#include "wire/solicit.h"

#define OWN { 0xfd, [15] = 1 }
#define ARRAY { 0xfd, [15] = 2 }
#define STRANGER { 0xfd, [15] = 3 }
#define OWN_V4 { [10] = 0xff, 0xff, 10, 0, 0, 1 }

static struct vm_device dev = { .wake_fd = -1, .gids = { OWN, OWN_V4 } };
static int n_frames;

int count_frame(void) __asm__("__wrap_tap_send_frame");
void get_attr(struct device *, struct device_attr *)
    __asm__("__wrap_device_get_attr");

int
count_frame(void)
{
    n_frames++;
    return 0;
}

void
get_attr(struct device *device, struct device_attr *attr)
{
    memset(attr, 0, sizeof *attr);
}

static void
bind_only(size_t index)
{
    for (size_t i = 0; i < VM_N_GIDS; i++) {
        dev.port_gids[i] = i == index ? 0 : VM_NO_GID;
    }
    memset(&dev.roce.neighbours, 0, sizeof dev.roce.neighbours);
    n_frames = 0;
}

static void
test_wire_questions(void)
{
    static const struct packet_flow flows[] = {
        { .own_gid = OWN, .peer_gid = ARRAY },
        { .own_gid = OWN, .peer_gid = STRANGER },
        { .own_gid = OWN_V4, .peer_gid = ARRAY },
    };

    for (size_t i = 0; i < sizeof flows / sizeof *flows; i++) {
        bind_only(0);
        for (int j = 0; j < 10000; j++) {
            neighbours_check_next_hop(&dev, &flows[i]);
        }
        CHECK_ROW(i, n_frames > 0, !i);
        CHECK_ROW(i, n_frames < 10000, true);
    }
}

static void
test_wire_queries(void)
{
    static const struct {
        size_t bound;
        struct mld_query query;
    } rows[] = { { 0 }, { 1 }, { VM_N_GIDS }, { 0, { { 0xff, 2, 7 } } } };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        bind_only(rows[i].bound);
        neighbours_handle_query(&dev, &rows[i].query);
        CHECK_ROW(i, dev.roce.neighbours.report_ns != 0, !i);
    }
}

static void
test_wire_answers(void)
{
    const struct solicit question = { .target = OWN, .sender = STRANGER };

    for (size_t i = 0; i < 2; i++) {
        bind_only(i);
        dev.nic = nic_create(NULL, -1);
        neighbours_handle_question(&dev, &question, NEIGHBOURS_STRANGER);
        CHECK_ROW(i, n_frames, !i);
        CHECK_ROW(i, dev.roce.neighbours.next_known, 0);
        nic_destroy(dev.nic);
    }
    dev.nic = NULL;
}

/* The device asks for the MAC of a MAD's sender, if it takes the MAD. */
static void
test_wire_mads(void)
{
    static const struct packet_flow flow = { .own_gid = OWN,
                                             .peer_gid = ARRAY };
    static const uint8_t rtu[TAP_MAD_SIZE] = { 1, 7, 2, 3, [17] = 0x14 };

    for (size_t i = 0; i < 2; i++) {
        bind_only(i);
        vm_roce_tap_ops.mad(&dev, &flow, VM_GSI, rtu);
        vm_roce_run(&dev);
        CHECK_ROW(i, n_frames, !i);
    }
}

/* A lease goes only to the port's own MAC, which is all zeros here. */
static void
test_wire_leases(void)
{
    uint8_t discover[287] = {
        [12] = 8, 0, 0x45, 0, 1, 17, [23] = 17, [35] = 68, 0, 67, 0, 253,
        [42] = 1, 1, 6, [278] = 99, 130, 83, 99, 53, 1, 1,
    };
    uint8_t answer[DHCP_MAX_ANSWER];

    dev.dhcp = (struct vm_dhcp) { .told_mac = true,
                                  .lease = { .address = 1, .prefix = 24 } };
    CU_ASSERT(vm_dhcp_serve(&dev, discover, sizeof discover, answer));
    discover[70] = 2;
    CU_ASSERT(!vm_dhcp_serve(&dev, discover, sizeof discover, answer));
}

static void
test_wire_strangers(void)
{
    static const uint8_t junk[60], stranger[16] = STRANGER;

    vm_roce_tap_ops.frame(&dev, junk, sizeof junk);
    CU_ASSERT(dev.roce.tail == dev.roce.head);
    for (int i = 0; i < 100; i++) {
        CU_ASSERT(!vm_roce_tap_ops.admits(&dev, stranger));
    }
    CU_ASSERT(dev.roce.tail - dev.roce.head < 100);

    for (int i = 0; i < 1000; i++) {
        dev.roce.next_denial_ns = 0;
        vm_roce_tap_ops.admits(&dev, stranger);
    }
    CU_ASSERT(dev.roce.tail - dev.roce.head == 256);    /* MADs have room. */

    /* The main loop takes none of these, and the VM has no NIC. */
    for (int i = 0; i < 1000; i++) {
        vm_roce_tap_ops.mad(&dev, &(struct packet_flow) { .own_gid = OWN },
                            VM_GSI, (uint8_t[TAP_MAD_SIZE]) { 0 });
    }
    neighbours_handle_claim(&dev, stranger, junk);
    CU_ASSERT(dev.roce.tail - dev.roce.head == 512);
}

int
main(void)
{
    static struct port_gid_range admitted = { { 0 }, ARRAY };

    vm_roce_tap_ops.opened(&dev);
    dev.roce.admission = (struct admission) { &admitted, 1 };
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("vm-wire", NULL, NULL);
    CU_ADD_TEST(suite, test_wire_questions);
    CU_ADD_TEST(suite, test_wire_queries);
    CU_ADD_TEST(suite, test_wire_answers);
    CU_ADD_TEST(suite, test_wire_mads);
    CU_ADD_TEST(suite, test_wire_leases);
    CU_ADD_TEST(suite, test_wire_strangers);
    return cunit_run();
}
