/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/msix.h"

#include <errno.h>
#include <linux/pci_regs.h>
#include <string.h>
#include <unistd.h>

#include "frontend/vm/vm-private.h"

static struct carrier_status *
status_of(const struct vm_device *dev)
{
    return &dev->journal.head->carrier;
}

/* QEMU does not save an interrupt that is raised while the VM is stopped, and
 * cannot route one before it has the table.  Interrupts for the event rings
 * need not be held in a pause, since a loaded image raises them again. */
void
msix_update_interrupts(struct vm_device *dev)
{
    enum life_state state = dev->life.state;

    interrupt_withhold(&dev->interrupts,
                       life_cycle_is_frozen(state) || dev->msix.restoring
                       ? UINT32_MAX
                       : state == LIFE_PAUSED || state == LIFE_SWITCHING
                       ? 1U << ABI_VECTOR_RESPONSE : 0);
}

/* The guest, or our own restore, may have changed the table. */
void
msix_note_change(struct vm_device *dev)
{
    struct msix *m = &dev->msix;

    if (m->qtest.fd < 0 || m->restoring || vm_device_is_frozen(dev)) {
        return;
    }
    status_of(dev)->has_pci = m->has_recent_pci = m->reads_stop = false;
    m->qtest.serial = 0;
    if (pci_has_msix(dev)) {
        qtest_read_pci(&m->qtest, dev->pci_config);
    }
}

/* Takes 'fd', or -1, in the place of the present qtest connection. */
void
msix_set_qtest_fd(struct vm_device *dev, int fd)
{
    if (dev->msix.qtest.fd >= 0) {
        close(dev->msix.qtest.fd);
    }
    dev->msix.qtest.fd = fd;
    journal_keep(&dev->journal, VM_SLOT_QTEST, fd);
    msix_note_change(dev);
}

/* QEMU has answered the restore with 'pci'. */
static void
end_restore(struct vm_device *dev, const struct state_pci *pci)
{
    const struct state_pci *wanted = &status_of(dev)->pci;
    struct msix *m = &dev->msix;

    if (pci_has_msix(dev) && memcmp(pci, wanted, sizeof *pci) != 0) {
        vm_device_log(dev, "QEMU has not taken the device's PCI state; keep "
                      "the addresses that --print gives, and reboot the "
                      "guest");
    }

    /* QEMU has migrated the PCI configuration address itself, and the image
     * may lack that address. */
    if (!wanted->config_address && m->qtest.found_address
        && dev->life.state == LIFE_LOADED) {
        qtest_set_address(&m->qtest, m->qtest.found_address);
    }
    m->restoring = false;
    msix_update_interrupts(dev);
    msix_note_change(dev);
}

/* Reads what the qtest connection has. */
void
msix_run_qtest(struct vm_device *dev)
{
    struct carrier_status *status = status_of(dev);
    struct msix *m = &dev->msix;
    struct state_pci pci;
    int error = qtest_run(&m->qtest, &pci);

    if (error == EAGAIN) {
        return;
    }
    if (error) {
        msix_set_qtest_fd(dev, -1);
        m->restoring = false;
        msix_update_interrupts(dev);
    } else if (m->restoring) {
        end_restore(dev, &pci);
    } else {
        status->pci = pci;
        status->has_pci = m->reads_stop;
        m->has_recent_pci = true;
    }
}

/* A masked vector may have changed unseen, or have an interrupt pending. */
static bool
has_masked_vector(const struct vm_device *dev, const struct state_pci *pci)
{
    bool masked = pci_masks_all(dev);

    for (size_t i = 0; i < ABI_N_VECTORS; i++) {
        masked = masked || pci->msix_table[i][PCI_MSIX_ENTRY_VECTOR_CTRL]
                           & PCI_MSIX_ENTRY_CTRL_MASKBIT;
    }
    return masked;
}

/* Stores what the image is to say of the PCI function, and the vectors that
 * wait behind their masks. */
enum refusal
msix_get(struct vm_device *dev, struct state_pci *pci, uint32_t *pendingp)
{
    const struct carrier_status *status = status_of(dev);
    const struct msix *m = &dev->msix;

    msix_run_qtest(dev);
    *pci = status->pci;
    *pendingp = 0;
    if (!pci_has_msix(dev)) {
        *pci = (struct state_pci) { .config_address = 0 };
        for (size_t i = 0; i < ABI_N_VECTORS; i++) {
            pci->msix_table[i][PCI_MSIX_ENTRY_VECTOR_CTRL]
                = PCI_MSIX_ENTRY_CTRL_MASKBIT;
        }
    } else if (status->has_pci) {
        *pendingp = m->qtest.pending;
    } else if (m->has_recent_pci && !has_masked_vector(dev, pci)) {
        pci->config_address = 0;
    } else if (m->qtest.fd >= 0) {
        return REFUSAL_VECTOR_CHANGES;
    }
    return m->qtest.fd < 0 ? REFUSAL_NO_QTEST : REFUSAL_NONE;
}

/* The VM has stopped.  A table that was read earlier is not final. */
void
msix_note_stop(struct vm_device *dev)
{
    struct msix *m = &dev->msix;

    status_of(dev)->has_pci = status_of(dev)->has_pci && m->restoring;
    m->reads_stop = m->restoring || qtest_read_pci(&m->qtest, dev->pci_config);
}
