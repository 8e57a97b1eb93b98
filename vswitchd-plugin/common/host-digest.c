/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/host-digest.h"

#include <arpa/inet.h>
#include <string.h>

#include "crc32c.h"

uint32_t
host_digest_term(const char *name, const char *encap_ip)
{
    return (ntohl(crc32c((const uint8_t *) name, strlen(name)))
            + ntohl(crc32c((const uint8_t *) encap_ip, strlen(encap_ip))));
}
