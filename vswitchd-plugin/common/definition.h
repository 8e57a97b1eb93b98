/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef COMMON_DEFINITION_H
#define COMMON_DEFINITION_H 1

/* The options of a centrally defined port.
 * ========================================
 *
 * Port:options overrides Port_Group:options key by key.  The result is the
 * Interface's options and the path.
 *
 * Place: pvrdma-ctl checks the result before it commits, and the agent writes
 * it to the Open_vSwitch database.
 *
 * Thread-safety: pure functions. */

#include <inttypes.h>
#include <stddef.h>

struct smap;

/* The key of external_ids that marks the rows which an agent created. */
#define DEFINITION_MARK "pvrdma-defined"

/* The key of Interface:external_ids with a copy of the defined peers, which
 * outlives the cluster database.  The list in other_config is the host's. */
#define DEFINITION_PEERS "pvrdma-defined-peers"

/* The key of Open_vSwitch:external_ids that lists the entrusting options which
 * definitions may use on a host. */
#define DEFINITION_ALLOW_KEY "pvrdma-allow-options"

/* The key of external_ids, in Port and Port_Group, that holds the option
 * "dhcp".  An agent creates no port with an option that it does not know, and
 * it complains of unknown keys with "pvrdma-". */
#define DEFINITION_DHCP_KEY "guest-dhcp"

/* The key of external_ids, in the cluster's Port and in the Interface, with
 * the UUID of the domain for which vm-attach has defined the port. */
#define DEFINITION_DOMAIN "pvrdma-domain"

/* The key of external_ids, in the cluster's Port and in the Interface, that
 * tells one definition of a name from the next.  A Port without it has its
 * namespace as its id.  Ids have 63 bits, and are not 0. */
#define DEFINITION_ID_KEY "definition-id"
#define DEFINITION_ID_FMT "%016"PRIx64

uint64_t definition_get_id(const struct smap *external_ids,
                           int64_t namespace_id);
void definition_add_dhcp(const struct smap *external_ids,
                         struct smap *options);
const char *definition_merge(const struct smap *group, const struct smap *port,
                             struct smap *options);
char *definition_check(const char *name, const struct smap *options,
                       const char *path);

const char *definition_entrusting(size_t i, const char **harmlessp);
char *definition_check_allowed(const char *allowed);
char *definition_withhold(struct smap *options, const char *allowed,
                          const char *host);

#endif /* common/definition.h */
