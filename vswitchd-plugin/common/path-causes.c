/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/path-causes.h"

#include <string.h>

#define RUN_DOCTOR "run \"pvrdma-ctl doctor\" for the VM on its host"

const struct path_cause_words path_causes[PATH_N_CAUSES] = {
    [PATH_CAUSE_UNKNOWN] = {
        "unknown", "it has ended", "run \"pvrdma-ctl ping\" for it" },
    [PATH_CAUSE_DISCONNECTED] = {
        "disconnected", "the guest has disconnected it",
        "connect it in the guest, or change the port's arrays" },
    [PATH_CAUSE_WITHDRAWN] = {
        "withdrawn", "its uplink is down, or the switch has changed its way",
        "check the host's adapter for that fabric, and the port's settings" },
    [PATH_CAUSE_NOT_OFFERED] = {
        "not-offered", "the array answers, but offers the guest no subsystem",
        "admit the guest's host NQN on the array" },
    [PATH_CAUSE_SILENT] = {
        "silent", "the array does not answer",
        "check the array and that fabric" },
    [PATH_CAUSE_REJECTED] = {
        "rejected", "the array takes no connection",
        "start its NVMe service, and see its log" },
    [PATH_CAUSE_ENDED] = {
        "ended", "the array has ended it", "see the array's log" },
    [PATH_CAUSE_GATEWAY] = {
        "gateway", "the VM's gateway has failed", RUN_DOCTOR },
    [PATH_CAUSE_DENIED] = {
        "denied", "the array refuses the guest that subsystem",
        "admit the guest's host NQN on the array" },
    [PATH_CAUSE_KEY] = {
        "key", "the guest fails the array's authentication",
        "give the guest and the array the same DH-HMAC-CHAP keys" },
    [PATH_CAUSE_NQN_TAKEN] = {
        "nqn-taken", "the guest's host NQN belongs to another",
        "give the guest its own; the doctor on its host names the owner" },
    [PATH_CAUSE_NO_WAY] = {
        "no-way", "the switch has no way there for this port",
        "run \"pvrdma-ctl ping\" for it" },
    [PATH_CAUSE_NO_DRIVER] = {
        "no-driver", "the guest has not loaded its driver",
        "see the guest's console, and install vmw_pvrdma for its kernel" },
    [PATH_CAUSE_NOT_TRIED] = {
        "not-tried", "the guest has not tried to connect",
        "see \"journalctl -u pvrdma-disks\" in the guest" },
};

/* A name of a later release, and NULL, count as unknown. */
enum path_cause
path_cause_from_string(const char *name)
{
    for (enum path_cause i = 0; name && i < PATH_N_CAUSES; i++) {
        if (!strcmp(name, path_causes[i].name)) {
            return i;
        }
    }
    return PATH_CAUSE_UNKNOWN;
}
