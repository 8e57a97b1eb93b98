/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "vm/print.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "frontend/vm/carrier/carrier.h"
#include "tool/tool.h"
#include "vm/listener.h"

/* QEMU gives the device up for good after one reply that takes longer.  Its
 * default of 5 s is within reach of a host that swaps or is overloaded. */
#define MSG_TIMEOUT_MS "600000"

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

/* Decodes the UTF-8 character at '*pp' and advances past it.  Returns 0 for
 * bytes that are no character. */
static uint32_t
decode_utf8(const unsigned char **pp)
{
    static const uint32_t least[] = { 0, 0x80, 0x800, 0x10000 };
    uint32_t c = *(*pp)++;

    if (c < 0x80) {
        return c;
    }
    if (c < 0xc0 || c >= 0xf8) {
        return 0;
    }

    unsigned int n_more = c < 0xe0 ? 1 : c < 0xf0 ? 2 : 3;
    c &= 0x3fU >> n_more;
    for (unsigned int i = 0; i < n_more; i++) {
        if ((**pp & 0xc0) != 0x80) {
            return 0;
        }
        c = c << 6 | (*(*pp)++ & 0x3f);
    }
    return c < least[n_more] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff)
           ? 0 : c;
}

/* Returns what keeps 'name' out of JSON and XML, or NULL.  QEMU's JSON parser
 * refuses all of Unicode's noncharacters, and XML two of them. */
static const char *
find_flaw(const char *name)
{
    for (const unsigned char *p = (const unsigned char *) name; *p;) {
        uint32_t c = decode_utf8(&p);

        if (!c) {
            return "is not in UTF-8";
        }
        if (c < ' ') {
            return "has a control character";
        }
        if ((c & 0xfffe) == 0xfffe || (c >= 0xfdd0 && c <= 0xfdef)) {
            return "has a Unicode noncharacter";
        }
    }
    return NULL;
}

/* Returns NULL if the names in 'vm' can be printed, otherwise a message that
 * the caller frees.  QEMU's arguments have the socket in JSON, but the tap in
 * plain bytes. */
char *
print_check(const struct print_vm *vm, bool as_xml)
{
    const char *flaw = find_flaw(vm->socket_path);

    if (flaw) {
        return xasprintf("the socket's name, %s, %s, so QEMU's arguments "
                         "cannot hold it; give --socket another absolute "
                         "name, here and to the running device",
                         vm->socket_path, flaw);
    }
    flaw = as_xml && vm->tap ? find_flaw(vm->tap) : NULL;
    return flaw ? xasprintf("the tap's name, %s, %s, so XML cannot hold it; "
                            "rename the tap", vm->tap, flaw) : NULL;
}

void
print_format_mac(const struct print_vm *vm, char text[PRINT_MAC_SIZE])
{
    const uint8_t *mac = vm->mac;

    snprintf(text, PRINT_MAC_SIZE, "%02x:%02x:%02x:%02x:%02x:%02x", mac[0],
             mac[1], mac[2], mac[3], mac[4], mac[5]);
}

/* Returns the id of function 1 as a new string. */
char *
print_device_id(const struct print_vm *vm)
{
    return vm->slot == PRINT_DEFAULT_SLOT
           ? xasprintf(PRINT_ID) : xasprintf(PRINT_ID "-%02x", vm->slot);
}

/* Returns true if print_options() gives 'id' to a part of the device whose
 * function 1 is 'device_id'. */
bool
print_id_belongs(const char *id, const char *device_id)
{
    static const char *const suffixes[] = {
        "", "-net", "-nic", "-blocker", "-blocker-ram", "-carrier",
        "-carrier-socket", "-qtest", "-qtest-socket", "-guard",
    };
    size_t n = strlen(device_id);

    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        if (!strncmp(id, device_id, n) && !strcmp(id + n, suffixes[i])) {
            return true;
        }
    }
    return false;
}

/* Returns the functions' slot on their own bus. */
static unsigned int
get_function_slot(const struct print_vm *vm)
{
    return vm->has_root_port || vm->has_fixed_bus ? 0 : vm->slot;
}

/* Returns a new string with the property that names a function, if any. */
static char *
format_id(const struct print_vm *vm, const char *suffix, bool is_json)
{
    char *id = print_device_id(vm);
    char *text = vm->is_nameless ? xasprintf("%s", "")
                 : xasprintf(is_json ? "\"id\":\"%s%s\"," : "id=%s%s,", id,
                             suffix);

    free(id);
    return text;
}

/* Prints -device in JSON.  Frees 'members', the further properties. */
static void
print_function(const struct print_vm *vm, const char *driver,
               const char *id_suffix, unsigned int function, char *members,
               print_option_func *print, void *aux)
{
    char *bus = vm->bus ? xasprintf("\"bus\":\"%s\",", vm->bus) : NULL;
    char *id = format_id(vm, id_suffix, true);

    print(aux, "-device",
          xasprintf("{\"driver\":\"%s\",%s%s\"addr\":\"%02x.%u\",%s}", driver,
                    id, bus ? bus : "", get_function_slot(vm), function,
                    members));
    free(id);
    free(bus);
    free(members);
}

/* Passes the option for the vmxnet3's back end to 'print'. */
void
print_netdev(const struct print_vm *vm, print_option_func *print, void *aux)
{
    char *name = escape(vm->tap ? vm->tap : vm->socket_path, ",", ',');
    char *id = print_device_id(vm);

    if (vm->tap) {
        print(aux, "-netdev", xasprintf("tap,id=%s-net,ifname=%s,script=no,"
                                        "downscript=no", id, name));
    } else {
        print(aux, "-netdev",
              xasprintf("stream,id=%s-net,server=off,addr.type=unix,"
                        "addr.path=%s" LISTENER_NIC_SUFFIX, id, name));
    }
    free(id);
    free(name);
}

/* QEMU makes the devices that are in JSON last, so only those can name a bus
 * that is in JSON.  Scripts may depend on the plain form elsewhere. */
static void
print_nic(const struct print_vm *vm, const char *id, print_option_func *print,
          void *aux)
{
    char mac[PRINT_MAC_SIZE];

    print_netdev(vm, print, aux);
    print_format_mac(vm, mac);
    if (vm->bus) {
        print_function(vm, "vmxnet3", "-nic", 0,
                       xasprintf("\"netdev\":\"%s-net\",\"romfile\":\"\","
                                 "\"multifunction\":true,\"mac\":\"%s\"", id,
                                 mac), print, aux);
        return;
    }

    char *name = format_id(vm, "-nic", false);
    print(aux, "-device",
          xasprintf("vmxnet3,%snetdev=%s-net,addr=%02x.0,multifunction=on,"
                    "romfile=,mac=%s", name, id, vm->slot, mac));
    free(name);
}

static void
print_blocker(const struct print_vm *vm, const char *id,
              print_option_func *print, void *aux)
{
    print(aux, "-object", xasprintf("memory-backend-memfd,id=%s-blocker-ram,"
                                    "size=4096,share=on", id));
    if (vm->bus) {
        print_function(vm, "ivshmem-plain", "-blocker", 2,
                       xasprintf("\"memdev\":\"%s-blocker-ram\","
                                 "\"master\":\"off\"", id), print, aux);
        return;
    }

    char *name = format_id(vm, "-blocker", false);
    print(aux, "-device", xasprintf("ivshmem-plain,%smemdev=%s-blocker-ram,"
                                    "master=off,addr=%02x.2", name, id,
                                    vm->slot));
    free(name);
}

static void
print_carrier(const struct print_vm *vm, const char *id,
              print_option_func *print, void *aux)
{
    unsigned int n_queues = (get_function_slot(vm) - CARRIER_FIRST_SLOT)
                            % CARRIER_N_SLOTS + 1;
    char *path = escape(vm->socket_path, ",", ',');

    print(aux, "-chardev", xasprintf("socket,id=%s-carrier-socket,path=%s"
                                     LISTENER_CARRIER_SUFFIX, id, path));

    /* QEMU makes the devices that are in JSON last, and pvrdma-vm answers the
     * carrier only once it has the vfio-user client.  OVMF would wait forever
     * for the carrier's file system, but skips one whose tag is not ASCII. */
    print_function(vm, "vhost-user-fs-pci", "-carrier", 2,
                   xasprintf("\"chardev\":\"%s-carrier-socket\","
                             "\"tag\":\"%s\\u00b7carrier\",\"queue-size\":16,"
                             "\"num-request-queues\":%u", id, id, n_queues),
                   print, aux);
    print(aux, "-chardev", xasprintf("socket,id=%s-qtest-socket,path=%s"
                                     LISTENER_QTEST_SUFFIX, id, path));
    print(aux, "-object", xasprintf("qtest,id=%s-qtest,"
                                    "chardev=%s-qtest-socket,log=none", id,
                                    id));
    free(path);
}

/* Passes the options for the slot's functions to 'print', those for function 0
 * only 'with_nic'. */
void
print_options(const struct print_vm *vm, bool with_nic,
              print_option_func *print, void *aux)
{
    char *path = escape(vm->socket_path, "\"\\", '\\');
    char *id = print_device_id(vm);

    if (with_nic) {
        print_nic(vm, id, print, aux);
    }

    /* QEMU takes the socket only as JSON.  Writes must not be posted, since
     * the driver reads the capabilities from RAM straight after one. */
    print_function(vm, "vfio-user-pci", "", 1,
                   xasprintf("\"x-no-posted-writes\":true,"
                             "\"x-msg-timeout\":" MSG_TIMEOUT_MS ","
                             "\"socket\":{\"type\":\"unix\",\"path\":\"%s\"}",
                             path), print, aux);

    (vm->migratable ? print_carrier : print_blocker)(vm, id, print, aux);
    free(id);
    free(path);
}

/* QEMU puts a device without a bus on the latest expander.  In JSON the
 * expander comes after the VM's other devices.  The I/O space has room for
 * only about ten bridges' windows, and no function needs one. */
static void
print_expander(const struct print_vm *vm, print_option_func *print, void *aux)
{
    print(aux, "-device",
          xasprintf("{\"driver\":\"%s\",\"id\":\"" PRINT_EXPANDER_ID
                    "\",\"bus\":\"%s\",\"addr\":\"%02x.0\",\"bus_nr\":%d}",
                    vm->has_root_port ? "pxb-pcie" : "pxb",
                    vm->has_root_port ? "pcie.0" : "pci.0", vm->slot,
                    CARRIER_EXPANDER_BUS));
    if (vm->has_root_port) {
        print(aux, "-device",
              xasprintf("{\"driver\":\"pcie-root-port\",\"id\":\""
                        PRINT_ROOT_PORT_ID "\",\"bus\":\"" PRINT_EXPANDER_ID
                        "\",\"slot\":" PRINT_PHYSICAL_SLOT
                        ",\"io-reserve\":0%s}",
                        vm->has_fixed_bus ? ",\"hotplug\":false" : ""));
    }
}

/* '*separatorp_' is the text to print before the option. */
static void
print_shell_option(void *separatorp_, const char *option, char *value)
{
    const char **separatorp = separatorp_;
    char *room = xasprintf("%*s", (int) (4 * strlen(value) + 3), "");

    printf("%s%s %s", *separatorp, option,
           text_quote(room, strlen(room), value));
    *separatorp = " ";
    free(room);
    free(value);
}

/* Prints QEMU's arguments on one line, quoted for a POSIX shell. */
void
print_qemu(const struct print_vm *vm)
{
    const char *separator = "";

    if (vm->memory_mib) {
        char *id = print_device_id(vm);

        print_shell_option(&separator, "-machine",
                           xasprintf("memory-backend=%s-ram", id));
        print_shell_option(&separator, "-object",
                           xasprintf("memory-backend-memfd,id=%s-ram,"
                                     "size=%" PRIu64 "M,share=on", id,
                                     vm->memory_mib));
        free(id);
    }

    struct print_vm placed = *vm;
    placed.is_nameless = !vm->has_fixed_bus;
    if (vm->has_root_port || vm->has_fixed_bus) {
        print_expander(vm, print_shell_option, &separator);
        placed.bus = vm->has_root_port ? PRINT_ROOT_PORT_ID
                                       : PRINT_EXPANDER_ID;
    }
    print_options(&placed, true, print_shell_option, &separator);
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
print_xml_option(void *aux, const char *option, char *value)
{
    printf("    <qemu:arg value='%s'/>\n    <qemu:arg value=", option);
    print_xml_value(value);
    puts("/>");
    free(value);
}

static void
print_guard(const struct print_vm *vm)
{
    char *id = print_device_id(vm);

    printf("    <controller type='virtio-serial' index='%u' ports='"
           PRINT_GUARD_PORTS "'>\n"
           "      <alias name='ua-%s-guard'/>\n"
           "      <address type='pci' bus='0' slot='0x%02x' function='"
           PRINT_GUARD_FUNCTION "'/>\n"
           "    </controller>\n", vm->slot, id, vm->slot);
    free(id);
}

/* Prints a domain that has only the elements to merge into the VM's. */
void
print_libvirt(const struct print_vm *vm)
{
    puts("<domain xmlns:qemu='" PRINT_QEMU_XMLNS "'>");
    if (vm->memory_mib) {
        printf("  <memory unit='MiB'>%" PRIu64 "</memory>\n", vm->memory_mib);
    }
    puts("  <memoryBacking>\n"
         "    <source type='memfd'/>\n"
         "    <access mode='shared'/>\n"
         "  </memoryBacking>");
    if (vm->tap) {
        char mac[PRINT_MAC_SIZE];

        /* libvirt must open the tap, since its QEMU may not. */
        print_format_mac(vm, mac);
        printf("  <devices>\n"
               "    <interface type='ethernet'>\n"
               "      <mac address='%s'/>\n"
               "      <target managed='no' dev=", mac);
        print_xml_value(vm->tap);
        printf("/>\n"
               "      <model type='vmxnet3'/>\n"
               "      <rom enabled='no'/>\n"
               "      <address type='pci' bus='0' slot='0x%02x' "
               "function='0' multifunction='on'/>\n"
               "    </interface>\n", vm->slot);
        print_guard(vm);
        puts("  </devices>");
    }
    puts("  <qemu:commandline>");
    print_options(vm, !vm->tap, print_xml_option, NULL);
    puts("  </qemu:commandline>\n</domain>");
}
