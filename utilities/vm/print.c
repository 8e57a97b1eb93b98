/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/print.h"

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tool.h"
#include "vm/listener.h"

/* Hexadecimal.  QEMU and libvirt assign slots from the lowest upwards. */
#define SLOT "10"

/* QEMU gives the device up for good after one reply that takes longer.  Its
 * default of 5 s is within reach of a host that swaps or is overloaded. */
#define MSG_TIMEOUT_MS "600000"

#define MAC_FORMAT "%02x:%02x:%02x:%02x:%02x:%02x"
#define MAC_ARGS(MAC) \
    (MAC)[0], (MAC)[1], (MAC)[2], (MAC)[3], (MAC)[4], (MAC)[5]

/* Prints an option of QEMU and its value, and frees the value. */
typedef void print_option_func(const char *option, char *value);

/* Returns a copy of 'string' with 'prefix' before each of the 'special'
 * characters. */
static char *
escape(const char *string, const char *special, char prefix)
{
    char *copy = xasprintf("%s%s", string, string);     /* Twice the room. */
    char *out = copy;

    for (const char *p = string; *p; p++) {
        if (strchr(special, *p)) {
            *out++ = prefix;
        }
        *out++ = *p;
    }
    *out = '\0';
    return copy;
}

static void
print_nic(const struct print_vm *vm, print_option_func *print)
{
    char *name = escape(vm->tap ? vm->tap : vm->socket_path, ",", ',');

    if (vm->tap) {
        print("-netdev", xasprintf("tap,id=pvrdma-net,ifname=%s,script=no,"
                                   "downscript=no", name));
    } else {
        print("-netdev", xasprintf("stream,id=pvrdma-net,server=off,"
                                   "addr.type=unix,"
                                   "addr.path=%s" LISTENER_NIC_SUFFIX, name));
    }
    free(name);
    print("-device", xasprintf("vmxnet3,id=pvrdma-nic,netdev=pvrdma-net,"
                               "addr=" SLOT ".0,multifunction=on,romfile=,"
                               "mac=" MAC_FORMAT, MAC_ARGS(vm->mac)));
}

static void
print_device(const struct print_vm *vm, print_option_func *print)
{
    char *path = escape(vm->socket_path, "\"\\", '\\');

    /* QEMU takes the socket only as JSON.  Writes must not be posted, since
     * the driver reads the capabilities from RAM straight after one. */
    print("-device",
          xasprintf("{\"driver\":\"vfio-user-pci\",\"id\":\"pvrdma\","
                    "\"addr\":\"" SLOT ".1\",\"x-no-posted-writes\":true,"
                    "\"x-msg-timeout\":" MSG_TIMEOUT_MS ","
                    "\"socket\":{\"type\":\"unix\",\"path\":\"%s\"}}", path));
    free(path);

    print("-object", xasprintf("memory-backend-memfd,id=pvrdma-blocker-ram,"
                               "size=4096,share=on"));
    print("-device", xasprintf("ivshmem-plain,id=pvrdma-blocker,"
                               "memdev=pvrdma-blocker-ram,master=off,"
                               "addr=" SLOT ".2"));
}

static void
print_shell_option(const char *option, char *value)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ,.:=/_-";
    const char *quote = value[strspn(value, plain)] ? "'" : "";

    printf(" %s %s", option, quote);
    for (const char *p = value; *p; p++) {
        if (*p == '\'') {
            fputs("'\\''", stdout);
        } else {
            putchar(*p);
        }
    }
    fputs(quote, stdout);
    free(value);
}

/* Prints QEMU's arguments on one line, quoted for a POSIX shell. */
void
print_qemu(const struct print_vm *vm)
{
    printf("-machine memory-backend=pvrdma-ram -object memory-backend-memfd,"
           "id=pvrdma-ram,size=%" PRIu64 "M,share=on", vm->memory_mib);
    print_nic(vm, print_shell_option);
    print_device(vm, print_shell_option);
    putchar('\n');
}

/* Prints 'value' as an XML attribute's, with its quotes. */
static void
print_xml_value(const char *value)
{
    putchar('\'');
    for (const char *p = value; *p; p++) {
        if (strchr("&<'", *p)) {
            printf("&#%d;", *p);
        } else {
            putchar(*p);
        }
    }
    putchar('\'');
}

static void
print_xml_option(const char *option, char *value)
{
    printf("    <qemu:arg value='%s'/>\n    <qemu:arg value=", option);
    print_xml_value(value);
    puts("/>");
    free(value);
}

/* Prints a domain that has only the elements to merge into the VM's. */
void
print_libvirt(const struct print_vm *vm)
{
    printf("<domain "
           "xmlns:qemu='http://libvirt.org/schemas/domain/qemu/1.0'>\n"
           "  <memory unit='MiB'>%" PRIu64 "</memory>\n"
           "  <memoryBacking>\n"
           "    <source type='memfd'/>\n"
           "    <access mode='shared'/>\n"
           "  </memoryBacking>\n", vm->memory_mib);
    if (vm->tap) {
        /* libvirt must open the tap, since its QEMU may not. */
        printf("  <devices>\n"
               "    <interface type='ethernet'>\n"
               "      <mac address='" MAC_FORMAT "'/>\n"
               "      <target managed='no' dev=", MAC_ARGS(vm->mac));
        print_xml_value(vm->tap);
        puts("/>\n"
             "      <model type='vmxnet3'/>\n"
             "      <rom enabled='no'/>\n"
             "      <address type='pci' bus='0' slot='0x" SLOT "' "
             "function='0' multifunction='on'/>\n"
             "    </interface>\n"
             "  </devices>");
    }
    puts("  <qemu:commandline>");
    if (!vm->tap) {
        print_nic(vm, print_xml_option);
    }
    print_device(vm, print_xml_option);
    puts("  </qemu:commandline>\n</domain>");
}
