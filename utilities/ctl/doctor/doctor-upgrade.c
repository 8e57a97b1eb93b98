/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of what needs a step of howto/upgrading.  It reads only
 * what the last release writes too, so it can run before the upgrade. */

#include <config.h>

#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/text.h"
#include "common/peer-list.h"
#include "common/port-arrival.h"
#include "common/port-terms.h"
#include "common/release-age.h"
#include "ctl/db/pvctl.h"
#include "ctl/doctor/doctor.h"
#include "sset.h"
#include "util.h"

#define CHECK "upgrade"
#define STEP " (howto/upgrading)"

static bool
is_asked_for(const struct doctor *doctor, const char *switch_,
             const char *port)
{
    return !doctor->port
           || (!strcmp(port, doctor->port)
               && (!doctor->bridge || !strcmp(doctor->bridge, switch_)));
}

static char *
make_key(const char *switch_, int64_t vlan, const char *gid)
{
    return xasprintf("%s\t%"PRId64"\t%s", switch_, vlan, gid);
}

static void
check_addresses(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    struct sset natives = SSET_INITIALIZER(&natives);
    const struct pvrec_native_endpoint *native = NULL;
    const struct pvrec_port_gid *g = NULL;

    PVREC_NATIVE_ENDPOINT_FOR_EACH (native, idl) {
        sset_add_and_free(&natives, make_key(native->switch_, native->vlan,
                                             native->gid));
    }
    PVREC_PORT_GID_FOR_EACH (g, idl) {
        char *key = make_key(g->switch_, g->vlan, g->gid);

        if (is_asked_for(doctor, g->switch_, g->port)
            && sset_find_and_delete(&natives, key)) {
            doctor_report(doctor, DOCTOR_WARN, CHECK, "give the port another "
                          "address, or use \"pvrdma-ctl native-del\"" STEP,
                          "port %s has the address %s of a native endpoint, "
                          "which gets the traffic for that address", g->port,
                          g->gid);
        }
        free(key);
    }
    sset_destroy(&natives);
}

static void
check_terms(struct doctor *doctor, const struct ovsdb_idl *idl,
            const struct pvrec_port *port)
{
    const struct pvrec_port_binding *holder = pvctl_port_holder(port);
    const struct pvrec_port_binding *b = NULL;
    char *loss = NULL, *obstacle = NULL;

    if (!holder || !pvctl_port_follows_vm(port)) {
        return;
    }

    struct pvrec_port_binding *target = pvctl_bindings_of(port->switch_,
                                                          port->name);
    PVREC_PORT_BINDING_FOR_EACH_EQUAL (b, target, pvctl_indexes.binding) {
        if (!loss && b != holder && !pvctl_binding_is_unfit(port, b)
            && !smap_get(&b->options, PORT_TERMS_FAULTY)
            && pvctl_host_alive(b->host)) {
            loss = port_terms_find_loss(holder, b);
            obstacle = obstacle ? obstacle
                       : port_arrival_find_obstacle(idl, holder, b, false);
        }
    }
    pvrec_port_binding_index_destroy_row(target);
    if (loss) {
        doctor_report(doctor, DOCTOR_WARN, CHECK, "make the setting on each "
                      "host, or with \"pvrdma-ctl port-set\"" STEP,
                      "a VM can neither migrate nor be saved: %s", loss);
    } else if (obstacle) {
        doctor_report(doctor, DOCTOR_WARN, CHECK, "mend that host, or take it "
                      "off the port's list" STEP, "a VM cannot migrate: %s",
                      obstacle);
    }
    free(loss);
    free(obstacle);
}

/* Earlier releases left the names of deleted ports and groups on lists. */
static void
check_peers(struct doctor *doctor, const struct pvrec_port *port)
{
    for (size_t i = 0; i < port->n_allowed_peers; i++) {
        const char *peer = port->allowed_peers[i];
        const char *group = peer_list_get_group(peer);

        if (group ? !pvctl_group_find(port->switch_, group)
            : peer_list_is_port(peer)
              && !pvctl_port_find(port->switch_, peer)) {
            doctor_report(doctor, DOCTOR_WARN, CHECK,
                          "take it off the list, or define it" STEP,
                          "the peer %s of port %s matches nothing, so whoever "
                          "gets that name is admitted", peer, port->name);
        }
    }
}

static void
check_agents(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_host *host = NULL;

    PVREC_HOST_FOR_EACH (host, idl) {
        if (release_is_outdated(host->version)) {
            doctor_report(doctor, DOCTOR_FAIL, CHECK, RELEASE_REMEDY STEP,
                          RELEASE_REFUSAL_FMT, host->name);
        }
    }
}

void
doctor_check_upgrade(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_port *port = NULL;

    check_agents(doctor, idl);
    check_addresses(doctor, idl);
    PVREC_PORT_FOR_EACH_BYINDEX (port, pvctl_indexes.port) {
        if (is_asked_for(doctor, port->switch_, port->name)) {
            check_terms(doctor, idl, port);
            check_peers(doctor, port);
            if (port->n_allowed_peers) {
                sset_add_and_free(&doctor->listed, xasprintf(
                    "%s/%s", port->switch_, port->name));
            }
        }
    }
}

/* Checks the socket that the unit makes for the device of 'port'. */
void
doctor_check_device_socket(struct doctor *doctor, const char *port)
{
    char *path = xasprintf("/run/pvrdma-vm/%s.sock", port);
    const struct group *kvm = getgrnam("kvm");
    struct stat st;

    if (kvm && !lstat(path, &st) && st.st_gid == kvm->gr_gid
        && st.st_mode & S_IWGRP) {
        char *remedy = xasprintf("restart the device when its VM is down; a "
                                 "QEMU that is neither root's nor libvirt's "
                                 "then needs \"pvrdma-vm-unit --user USER "
                                 "start %s\"" STEP, SHELL_WORD(port));

        doctor_report(doctor, DOCTOR_WARN, CHECK, remedy,
                      "each member of the group kvm can open %s", path);
        free(remedy);
    }
    free(path);
}
