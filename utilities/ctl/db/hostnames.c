/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/db/hostnames.h"

#include "common/host-names.h"
#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"

void
hostnames_pre(struct ovsdb_idl *idl)
{
    ovsdb_idl_add_column(idl, &pvrec_host_col_name);
    ovsdb_idl_add_column(idl, &pvrec_host_col_hostname);
}

void
hostnames_read(const struct ovsdb_idl *idl)
{
    const struct pvrec_host *row = NULL;

    host_names_clear();
    PVREC_HOST_FOR_EACH (row, idl) {
        host_names_add(row->name, row->hostname);
    }
}
