/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/migration/qtest.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/pci_regs.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "frontend/vm/migration/migration.h"

#define TABLE_SIZE ((size_t) ABI_N_VECTORS * PCI_MSIX_ENTRY_SIZE)
#define FUNCTION 1              /* Of the device, in its slot. */
#define CONFIG_ENABLE 0x80000000U       /* In port 0xcf8. */
#define END_FORMAT "pvrdma-%" PRIu64
#define FOUND_MARK "found-address"      /* An unknown command, too. */

struct batch {
    char text[1024];
};

static void __attribute__((format(printf, 2, 3)))
add(struct batch *b, const char *format, ...)
{
    size_t n = strlen(b->text);
    va_list args;

    va_start(args, format);
    vsnprintf(b->text + n, sizeof b->text - n, format, args);
    va_end(args);
}

static uint32_t
get_config(const uint8_t config[256], unsigned int offset, size_t size)
{
    uint32_t value = 0;

    memcpy(&value, config + offset, size);
    return value;
}

/* Returns the guest-physical address of the table, or 0 if it has none. */
static uint32_t
table_address(const uint8_t config[256])
{
    return config[PCI_COMMAND] & PCI_COMMAND_MEMORY
           ? get_config(config, PCI_BASE_ADDRESS_0 + 4 * ABI_BAR_MSIX, 4) : 0;
}

/* Ends 'b' with the questions for a struct state_pci, and sends it. */
static bool
send_batch(struct qtest *q, struct batch *b, const uint8_t config[256])
{
    uint32_t table = table_address(config);
    uint32_t pba = get_config(config, config[PCI_CAPABILITY_LIST]
                                      + PCI_MSIX_PBA, 4) & PCI_MSIX_PBA_OFFSET;
    uint64_t serial = clock_now_ns();

    add(b, "readl 0x%x\ninl 0xcf8\nread 0x%x %zu\n" END_FORMAT "\n",
        table + pba, table, TABLE_SIZE, serial);

    ssize_t size = (ssize_t) strlen(b->text);
    bool ok = send(q->fd, b->text, size, MSG_DONTWAIT | MSG_NOSIGNAL) == size;
    q->serial = ok ? serial : 0;
    return ok;
}

/* Asks for the state of the function whose configuration space is 'config'.
 * Returns false if QEMU does not listen. */
bool
qtest_read_pci(struct qtest *q, const uint8_t config[256])
{
    struct batch b = { .text = "" };

    return send_batch(q, &b, config);
}

static void
add_config(struct batch *b, uint32_t address, const uint8_t config[256],
           unsigned int offset, size_t size)
{
    add(b, "outl 0xcf8 0x%x\nout%c 0x%x 0x%x\n",
        address | (offset & ~3U), size == 4 ? 'l' : 'w', 0xcfc + offset % 4,
        get_config(config, offset, size));
}

/* The same after giving 'config' and 'pci' to the function in 'slot' of
 * 'bus'.  The guest may have stopped between the two halves of a configuration
 * access. */
bool
qtest_restore_pci(struct qtest *q, unsigned int bus, unsigned int slot,
                  const uint8_t config[256], const struct state_pci *pci)
{
    uint32_t address = CONFIG_ENABLE | bus << 16 | slot << 11 | FUNCTION << 8;
    const uint8_t *table = (const uint8_t *) pci->msix_table;
    struct batch b = { .text = "" };

    q->found_address = pci->config_address;
    add(&b, "inl 0xcf8\n" FOUND_MARK "\n");
    for (unsigned int bar = 0; bar <= ABI_BAR_UAR; bar++) {
        add_config(&b, address, config, PCI_BASE_ADDRESS_0 + 4 * bar, 4);
    }
    add_config(&b, address, config, PCI_COMMAND, 2);
    if (table_address(config)) {
        add(&b, "write 0x%x %zu 0x", table_address(config), TABLE_SIZE);
        for (size_t i = 0; i < TABLE_SIZE; i++) {
            add(&b, "%02x", table[i]);
        }
        add(&b, "\n");
    }
    add_config(&b, address, config,
               config[PCI_CAPABILITY_LIST] + PCI_MSIX_FLAGS, 2);
    add(&b, "outl 0xcf8 0x%x\n", pci->config_address);
    return send_batch(q, &b, config);
}

/* Writes 'address' to port 0xcf8. */
void
qtest_set_address(const struct qtest *q, uint32_t address)
{
    struct batch b = { .text = "" };

    add(&b, "outl 0xcf8 0x%x\n", address);
    send(q->fd, b.text, strlen(b.text), MSG_DONTWAIT | MSG_NOSIGNAL);
}

/* Returns the digits of the answer 'line', or "" if it is no number. */
static const char *
digits_of(const char *line)
{
    static const char prefix[] = "OK 0x";
    const char *digits = line + strlen(prefix);

    return !strncmp(line, prefix, strlen(prefix))
           && !digits[strspn(digits, "0123456789abcdef")] ? digits : "";
}

static int
parse_answers(struct qtest *q, struct state_pci *pci)
{
    const char *address = digits_of(q->lines[1]);
    const char *table = digits_of(q->lines[2]);

    if (!address[0] || strlen(table) != 2 * TABLE_SIZE) {
        return EPROTO;
    }
    q->pending = strtoul(digits_of(q->lines[0]), NULL, 16);
    *pci = (struct state_pci) { .config_address = strtoul(address, NULL, 16) };
    for (size_t i = 0; i < TABLE_SIZE; i++) {
        const char byte[] = { table[2 * i], table[2 * i + 1], '\0' };

        ((uint8_t *) pci->msix_table)[i] = strtoul(byte, NULL, 16);
    }
    return 0;
}

/* Reads what QEMU has answered.  Returns 0 if that ends the last batch, whose
 * result is in '*pci' then; EAGAIN if not; or another positive errno if the
 * connection is of no more use. */
int
qtest_run(struct qtest *q, struct state_pci *pci)
{
    char input[4096];
    char end[32];
    ssize_t n = recv(q->fd, input, sizeof input, MSG_DONTWAIT);
    int error = n > 0 ? EAGAIN : n ? errno : ECONNRESET;

    snprintf(end, sizeof end, END_FORMAT, q->serial);
    for (ssize_t i = 0; i < n; i++) {
        if (input[i] == '\n') {
            q->lines[3][q->length] = '\0';
            q->length = 0;
            if (q->serial && strstr(q->lines[3], end)) {
                q->serial = 0;
                error = parse_answers(q, pci);
            } else if (strstr(q->lines[3], FOUND_MARK)) {
                q->found_address = strtoul(digits_of(q->lines[2]), NULL, 16);
            }
            memmove(q->lines, q->lines + 1, 3 * sizeof q->lines[0]);
        } else if (q->length < QTEST_LINE_SIZE - 1) {
            q->lines[3][q->length++] = input[i];
        }
    }
    return error;
}
