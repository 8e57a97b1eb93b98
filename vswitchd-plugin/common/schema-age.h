/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_SCHEMA_AGE_H
#define COMMON_SCHEMA_AGE_H 1

/* How old the schema of a server's Pvrdma database is.
 * ====================================================
 *
 * A server of the last release keeps that release's schema until it restarts,
 * so code must test for what has been added since.  All else is assumed, and a
 * database with an older schema is refused at the connection.
 *
 * Place: agent/cluster/cluster.c and pvrdma-ctl. */

#include <string.h>

#include "ovsdb-idl.h"
#include "ovsdb/pvrdma-idl.h"

#define SCHEMA_OLDEST "1.6.0"

#define SCHEMA_REMEDY                                                   \
    "convert it with \"pvrdma-cluster convert\" on one of its servers, " \
    "or a host's own with \"pvrdma-ctl init-local\""
#define SCHEMA_REFUSAL \
    "the database has a schema before " SCHEMA_OLDEST "; " SCHEMA_REMEDY

static inline bool
schema_version_is_refused(const char *version)
{
    return strverscmp(version, SCHEMA_OLDEST) < 0;
}

/* The same for an 'idl' that is connected, which does not know the version.
 * It must monitor the table: it knows nothing of the others. */
static inline bool
schema_is_refused(const struct ovsdb_idl *idl)
{
    return !ovsdb_idl_server_has_table(idl, &pvrec_table_gateway_path);
}

/* Does the server of 'idl', which is connected, have all of our schema? */
static inline bool
schema_is_present(const struct ovsdb_idl *idl)
{
    return ovsdb_idl_server_has_column(idl, &pvrec_host_private_col_kept);
}

#endif /* common/schema-age.h */
