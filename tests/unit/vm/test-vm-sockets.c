/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What a device refuses on its sockets to QEMU and to the keeper. */

#include <errno.h>
#include <inttypes.h>
#include <sys/socket.h>

#include "frontend/vm/carrier/vhost-user.h"
#include "frontend/vm/host/vfio-user.h"
#include "frontend/vm/journal/records.h"
#include "frontend/vm/migration/migration.h"
#include "frontend/vm/migration/qtest.h"
#include "support/cunit-run.h"
#include "support/poke.h"
#include "vm/keeper-msg.h"

/* Returns a socket that has these bytes, and then ends.  The next call closes
 * the socket. */
static int
socket_with(const void *bytes, size_t size)
{
    static int fds[2] = { -1, -1 };

    close(fds[0]);
    CU_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds)
              && write(fds[1], bytes, size) == (ssize_t) size);
    close(fds[1]);
    return fds[0];
}

static void
test_sockets_vhost_user(void)
{
    static const struct {
        uint32_t announced, size;
        int error;
    } rows[] = {
        { 8, 20, 0 }, { 8, 19, EPROTO }, { 0, 11, EPROTO },
        { 8000, 8012, EPROTO }, { 0, 0, ECONNRESET },
    };
    uint32_t words[2048] = { VHU_SET_FEATURES, VHU_VERSION };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct vhu_request r;

        words[2] = rows[i].announced;
        CHECK_ROW(i, vhu_peek(socket_with(words, rows[i].size), &r),
                  rows[i].error);
    }
    for (size_t n = 7; n <= 8; n++) {
        uint8_t *bytes = NULL;
        size_t size = 0;

        CHECK_ROW(n, vhu_read_state(socket_with(words, n), -1, 8, &bytes,
                                    &size), n < 8 ? 0 : EBADMSG);
        free(bytes);
    }
}

static void
test_sockets_qtest(void)
{
    static const struct {
        const char *address;
        int n_digits;
        uint64_t asked, answered;
        int error;
    } rows[] = {
        { "OK 0x1f", 96, 1, 1, 0 },
        { "NO 0x1f", 96, 1, 1, EPROTO },
        { "OK 0x1g", 96, 1, 1, EPROTO },
        { "OK 0x1f", 95, 1, 1, EPROTO },
        { "OK 0x1f", 3000, 1, 1, EPROTO },
        { "OK 0x1f", 96, 1, 2, EAGAIN },
        { "OK 0x1f", 96, 0, 0, EAGAIN },
    };

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct state_pci pci;
        char text[4096];
        int n = snprintf(text, sizeof text,
                         "OK 0x0\n%s\nOK 0x%0*d\nFAIL pvrdma-%"PRIu64"\n",
                         rows[i].address, rows[i].n_digits, 0,
                         rows[i].answered);
        struct qtest q = { socket_with(text, n), rows[i].asked };

        CHECK_ROW(i, qtest_run(&q, &pci), rows[i].error);
    }

    struct qtest q = { socket_with((char[QTEST_LINE_SIZE]) { 0 },
                                   QTEST_LINE_SIZE) };
    CU_ASSERT(qtest_run(&q, NULL) == EAGAIN && q.length < QTEST_LINE_SIZE);
}

static void
test_sockets_keeper(void)
{
    uint32_t msg[] = { KEEPER_SLOT, KEEPER_N_SLOTS - 1 };
    int slots[KEEPER_N_SLOTS];

    CU_ASSERT(keeper_msg_receive(socket_with(msg, 8), NULL) == KEEPER_SLOT);
    slots[msg[1]] = -2;
    CU_ASSERT(!keeper_msg_receive(socket_with(msg, 7), slots));
    msg[0]++;
    CU_ASSERT(keeper_msg_receive(socket_with(msg, 8), slots) == msg[0]);
    CU_ASSERT(slots[msg[1]] == -2);
    msg[1]++;
    CU_ASSERT(!keeper_msg_receive(socket_with(msg, 8), NULL));
}

/* A dead worker's journal says how far it has read. */
static void
test_sockets_resumption(void)
{
    static struct vfu_stream stream;
    struct vfu_server server;

    for (size_t more = 0; more < 2; more++) {
        stream.n_bytes = sizeof stream.input + more;
        vfu_resume(&server, -1, &stream);
        CHECK_ROW(more, vfu_is_between_messages(&server), more > 0);
    }
    stream.n_bytes = stream.n_done = 8;
    vfu_resume(&server, -1, &stream);
    CU_ASSERT(vfu_is_between_messages(&server));

    /* A part of a header is no greeting yet. */
    stream = (struct vfu_stream) { 1, 8, .input = { [2] = VFU_VERSION } };
    vfu_resume(&server, -1, &stream);
    CU_ASSERT(stream.greeted);
}

/* Sends a VERSION with the 'size' bytes of 'json', and returns the JSON of the
 * reply.  With 'is_resumed', a worker has received it and died. */
static const char *
greet(const char *json, size_t size, bool is_resumed)
{
    static struct vfu_stream stream;
    static struct {
        struct vfu_header header;
        struct vfu_version version;
        char json[VFU_MAX_MESSAGE];
    } m;
    const size_t start = sizeof m.header + sizeof m.version;
    struct vfu_server server = { .ops = &(struct vfu_ops) {} };
    int fds[2];

    m = (typeof(m)) { { .command = VFU_VERSION, .size = start + size } };
    memcpy(m.json, json, size);
    stream = (struct vfu_stream) { .greeted = is_resumed };
    CU_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
    if (is_resumed) {
        memcpy(stream.input, &m, m.header.size);
        stream.n_bytes = m.header.size;
        vfu_resume(&server, fds[0], &stream);
        CU_ASSERT(!vfu_handle_input(&server));
    } else {
        vfu_init(&server, fds[0], &stream);
        CU_ASSERT(write(fds[1], &m, m.header.size) > 0 && !vfu_run(&server));
    }
    vfu_uninit(&server);

    ssize_t n = read(fds[1], &m, sizeof m);
    CU_ASSERT(n == m.header.size
              && m.header.size == start + strlen(m.json) + 1);
    close(fds[1]);
    return m.json;
}

static void
test_sockets_own_migration(void)
{
#define QEMU "{\"capabilities\": {\"migration\": {\"pgsize\": 4096}, " \
             "\"max_msg_fds\": 16, \"max_data_xfer_size\": 1048576, " \
             "\"write_multiple\": true"
#define REPLY "{\"capabilities\":{\"max_msg_fds\":8," \
              "\"max_data_xfer_size\":4096,\"write_multiple\":true"
    static const char *const replies[] = {
        REPLY "}}", REPLY ",\"x-own-migration\":true}}",
    };
    static const struct {
        const char *json;
        bool is_repeated;
    } rows[] = {
        { QEMU "}}", false },
        { QEMU ", \"x-own-migration\": true}}", true },
        { QEMU ",\"x-own-migration\":true}}", true },
        { QEMU ",\"x-own-migration\"\n:\ttrue}}", true },
        { QEMU ", \"x-own-migration\": false}}", false },
        { QEMU ", \"x-own-migration-2\": true}}", false },
        { QEMU ", \"list\": [\"x-own-migration\", true]}}", false },
        { QEMU ", \"x-own-migration\": tru", false },
        { QEMU ", \"x-own-migration\"", false },
    };
#undef QEMU
#undef REPLY

    for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
        const char *json = rows[i / 2].json;
        const char *reply = greet(json, strlen(json) + 1, i % 2);

        CHECK_ROW(i, strcmp(reply, replies[rows[i / 2].is_repeated]), 0);
        CHECK_ROW(i, strlen(reply) <= strlen(json), true);
    }

    /* No JSON, and the longest, which lacks its null. */
    static const char end[] = "\"x-own-migration\":true";
    char json[VFU_MAX_MESSAGE - sizeof(struct vfu_header)
              - sizeof(struct vfu_version)];

    memset(json, ' ', sizeof json);
    memcpy(json + sizeof json - (sizeof end - 1), end, sizeof end - 1);
    CU_ASSERT_STRING_EQUAL(greet(json, 0, false), replies[0]);
    CU_ASSERT_STRING_EQUAL(greet(json, sizeof json, false), replies[1]);
}

static void
test_sockets_state_size(void)
{
    struct record_writer w = { NULL };

    CU_ASSERT(!record_add(&w, STATE_PD, 1, STATE_MAX_SIZE)
              && w.error == EFBIG);
    free(w.bytes);
}

/* The guest has switched the device's memory off, so its BARs may be RAM. */
static void
test_sockets_no_table(void)
{
    uint8_t config[256] = { [0x13] = 0xfe };

    for (config[4] = 0; config[4] <= 2; config[4] += 2) {
        char text[4096] = "";
        int fds[2];

        CU_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds));
        qtest_restore_pci(&(struct qtest) { fds[0] }, 0, 1, config,
                          &(struct state_pci) { .config_address = 0 });
        close(fds[0]);
        CU_ASSERT(read(fds[1], text, sizeof text - 1) > 0);
        CHECK_ROW(config[4], !strstr(text, "write "), !config[4]);
        close(fds[1]);
    }
}

/* A second client's part of a header is not sent back to it. */
static void
test_sockets_second_client(void)
{
    struct vfu_header header = { .command = VFU_VERSION };

    for (size_t missing = 0; missing < 2; missing++) {
        int fds[2];

        CU_ASSERT(!socketpair(AF_UNIX, SOCK_STREAM, 0, fds)
                  && write(fds[1], &header, sizeof header - missing) > 0);
        vfu_refuse(fds[0]);
        CHECK_ROW(missing, read(fds[1], &header, sizeof header) > 0, !missing);
        close(fds[1]);
    }
}

int
main(void)
{
    CU_initialize_registry();

    CU_pSuite suite = CU_add_suite("vm-sockets", NULL, NULL);
    CU_ADD_TEST(suite, test_sockets_vhost_user);
    CU_ADD_TEST(suite, test_sockets_qtest);
    CU_ADD_TEST(suite, test_sockets_keeper);
    CU_ADD_TEST(suite, test_sockets_resumption);
    CU_ADD_TEST(suite, test_sockets_own_migration);
    CU_ADD_TEST(suite, test_sockets_state_size);
    CU_ADD_TEST(suite, test_sockets_no_table);
    CU_ADD_TEST(suite, test_sockets_second_client);
    return cunit_run();
}
