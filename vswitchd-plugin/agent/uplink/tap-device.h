/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef AGENT_UPLINK_TAP_DEVICE_H
#define AGENT_UPLINK_TAP_DEVICE_H 1

/* Taps, as devices of the kernel.
 * ===============================
 *
 * A tap is not persistent: it exists while the agent or a VM's device has its
 * descriptor.
 *
 * Place: taps.c calls this, which asks the process of agent/tap-maker.h. */

#include <net/if.h>
#include <stdint.h>

#define TAP_PREFIX "pvr"
#define TAP_ID_SIZE 6

/* To the maker, with a descriptor of /dev/net/tun.  It answers with an int: 0
 * or a positive errno. */
struct tap_request {
    uint32_t queue_length;      /* In frames; the kernel may take fewer. */
    uint8_t id[TAP_ID_SIZE];    /* Gives the name. */
    uint8_t vnet_hdr;           /* 1: frames have a virtio-net header. */
    uint8_t reserved;
};

void tap_device_set_maker(int fd);
const char *tap_device_get_problem(void);
char *tap_device_check(void);
void tap_device_format_name(const uint8_t id[TAP_ID_SIZE],
                            char name[IFNAMSIZ]);
char *tap_device_create(const struct tap_request *, int *fdp);
bool tap_device_is_named(int fd, const char *name);
bool tap_device_has_vnet_hdr(int fd);
uint32_t tap_device_get_queue_length(const char *name);
uint64_t tap_device_count_drops(const char *name);

#endif /* agent/uplink/tap-device.h */
