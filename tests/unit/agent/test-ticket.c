/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/ticket.h"
#include "test-agent.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void
test_ticket_opens(void)
{
    const struct host_key key = { .bytes = { 1, 2, 3 } };
    struct ticket_body body = { .version = TICKET_VERSION,
                                .kind = TICKET_LEASE, .first = 17 };
    struct ticket_body out;
    struct port_ticket ticket;

    ticket_make(&key, &body, &ticket);
    CU_ASSERT_EQUAL(ticket_open(&key, &ticket, &out), 0);
    CU_ASSERT_EQUAL(memcmp(&body, &out, sizeof body), 0);
}

static void
test_ticket_forged(void)
{
    const struct host_key key = { .bytes = { 1, 2, 3 } };
    const struct host_key other = { .bytes = { 1, 2, 4 } };
    struct ticket_body body = { .version = TICKET_VERSION };
    struct ticket_body out;
    struct port_ticket ticket;

    ticket_make(&key, &body, &ticket);
    CU_ASSERT_EQUAL(ticket_open(&other, &ticket, &out), EACCES);
    for (size_t i = 0; i < sizeof ticket; i++) {
        ((uint8_t *) &ticket)[i] ^= 1;
        CU_ASSERT_EQUAL(ticket_open(&key, &ticket, &out), EACCES);
        ((uint8_t *) &ticket)[i] ^= 1;
    }
    body.version++;
    ticket_make(&key, &body, &ticket);
    CU_ASSERT_EQUAL(ticket_open(&key, &ticket, &out), EPROTONOSUPPORT);
}

static void
test_ticket_key_file(void)
{
    char dir[] = "/tmp/test-ticket.XXXXXX";
    struct host_key a, b;
    bool created;
    char path[64];

    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/host.key", dir);
    CU_ASSERT_EQUAL(host_key_load(path, 0, &a, &created), 0);
    CU_ASSERT_TRUE(created);
    CU_ASSERT_EQUAL(host_key_load(path, 0, &b, &created), 0);
    CU_ASSERT_FALSE(created);
    CU_ASSERT_EQUAL(memcmp(&a, &b, sizeof a), 0);
    CU_ASSERT_EQUAL(host_key_namespace(&a, "dvs0", "p1"),
                    host_key_namespace(&b, "dvs0", "p1"));
    CU_ASSERT_NOT_EQUAL(host_key_namespace(&a, "dvs0", "p1"),
                        host_key_namespace(&a, "dvs0", "p2"));
    CU_ASSERT_EQUAL(host_key_uplink(&a, "mlx5_0", 1),
                    host_key_uplink(&b, "mlx5_0", 1));
    CU_ASSERT_NOT_EQUAL(host_key_uplink(&a, "mlx5_0", 1),
                        host_key_uplink(&a, "mlx5_0", 2));
    CU_ASSERT_EQUAL(chmod(path, 0644), 0);
    CU_ASSERT_EQUAL(host_key_load(path, 0, &b, &created), EPERM);
    CU_ASSERT_EQUAL(chmod(path, 0600), 0);
    CU_ASSERT_EQUAL(host_key_load(dir, 0, &b, &created), EPERM);
    if (!geteuid() && !chown(path, 1, -1)) {
        CU_ASSERT_EQUAL(host_key_load(path, 0, &b, &created), EPERM);
        CU_ASSERT_EQUAL(host_key_load(path, 1, &b, &created), 0);
        CU_ASSERT_EQUAL(chown(path, 0, -1), 0);
    }
    CU_ASSERT_EQUAL(truncate(path, 500), 0);
    CU_ASSERT_EQUAL(host_key_load(path, 0, &b, &created), EINVAL);
    CU_ASSERT_EQUAL(truncate(path, 5), 0);
    CU_ASSERT_EQUAL(host_key_load(path, 0, &b, &created), EINVAL);
    unlink(path);
    rmdir(dir);
}

CU_TestInfo ticket_tests[] = {
    { "opens", test_ticket_opens },
    { "forged", test_ticket_forged },
    { "key file", test_ticket_key_file },
    CU_TEST_INFO_NULL,
};
