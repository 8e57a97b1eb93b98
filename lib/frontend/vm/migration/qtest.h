/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef FRONTEND_VM_MIGRATION_QTEST_H
#define FRONTEND_VM_MIGRATION_QTEST_H 1

/* QEMU's own state of the PCI function.
 * =====================================
 *
 * QEMU emulates the BARs and the MSI-X table, and saves neither.  Its qtest
 * socket reads and writes them as the guest would.
 *
 * QEMU runs no command while it waits for a device, so nothing here waits for
 * an answer.  It runs up to 1,024 bytes of commands without letting the guest
 * run.  Each batch ends with an unknown command that has a serial number.
 * QEMU quotes that, so answers to earlier batches, also a predecessor's, are
 * passed over.
 *
 * Place: msix.c, and the carrier after a load.
 *
 * Trust: the answers may be anything. */

#include <stddef.h>
#include <stdint.h>

struct state_pci;

#define QTEST_LINE_SIZE 128

struct qtest {
    int fd;                     /* The connection, or -1. */
    uint64_t serial;            /* Of the batch that is awaited, or 0. */
    char lines[4][QTEST_LINE_SIZE];     /* The last three, and the next. */
    size_t length;              /* Of the next, so far. */

    /* Further results of the last batch. */
    uint32_t pending;           /* MSI-X's pending bits. */
    uint32_t found_address;     /* Port 0xcf8 before a restore. */
};

bool qtest_read_pci(struct qtest *, const uint8_t config[256]);
bool qtest_restore_pci(struct qtest *, unsigned int bus, unsigned int slot,
                       const uint8_t config[256], const struct state_pci *);
void qtest_set_address(const struct qtest *, uint32_t address);
int qtest_run(struct qtest *, struct state_pci *);

#endif /* lib/frontend/vm/migration/qtest.h */
