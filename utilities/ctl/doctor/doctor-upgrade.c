/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The doctor's check of what needs a step of howto/upgrading.  It reads only
 * what the last release writes too, so it can run before the upgrade. */

#include <config.h>

#include "common/release-age.h"
#include "ctl/db/pvctl.h"
#include "ctl/doctor/doctor.h"
#include "sset.h"
#include "util.h"

/* Also fills the doctor's 'listed', for doctor_check_separation(). */
void
doctor_check_upgrade(struct doctor *doctor, const struct ovsdb_idl *idl)
{
    const struct pvrec_host *host = NULL;
    const struct pvrec_port *port = NULL;

    PVREC_HOST_FOR_EACH (host, idl) {
        if (release_is_outdated(host->version)) {
            doctor_report(doctor, DOCTOR_FAIL, "upgrade",
                          RELEASE_REMEDY " (howto/upgrading)",
                          RELEASE_REFUSAL_FMT, host->name);
        }
    }
    PVREC_PORT_FOR_EACH (port, idl) {
        if (port->n_allowed_peers) {
            sset_add_and_free(&doctor->listed,
                              xasprintf("%s/%s", port->switch_, port->name));
        }
    }
}
