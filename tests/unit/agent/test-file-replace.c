/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/file-replace.h"
#include "test-agent.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

static const struct file_replace_options plain = { .mode = 0644 };
static char dir[32], path[64], leftover[80];

/* Makes a directory in which 'path' has the text "old". */
static void
begin(void)
{
    snprintf(dir, sizeof dir, "/tmp/pv-replace.XXXXXX");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    snprintf(path, sizeof path, "%s/file", dir);
    snprintf(leftover, sizeof leftover, "%s.new", path);
    CU_ASSERT_EQUAL(file_replace(path, "old", 3, &plain), 0);
}

/* Checks that 'path' has 'text', and that no temporary file is left. */
static void
end(const char *text)
{
    int fd = open(path, O_RDONLY);
    char content[16] = "";

    CU_ASSERT_EQUAL(read(fd, content, sizeof content - 1), strlen(text));
    CU_ASSERT_STRING_EQUAL(content, text);
    close(fd);
    unlink(path);
    CU_ASSERT_EQUAL(rmdir(dir), 0);
}

static void
test_file_replace_mode(void)
{
    struct stat s = { };

    begin();
    mode_t mask = umask(077);
    CU_ASSERT_EQUAL(file_replace(path, "new", 3, &plain), 0);
    umask(mask);
    CU_ASSERT(!stat(path, &s) && (s.st_mode & 0777) == 0644);
    end("new");
}

static void
test_file_replace_leftover(void)
{
    const struct file_replace_options shared = { .mode = 0644,
                                                 .is_shared = true };
    struct stat s = { };

    begin();
    CU_ASSERT_EQUAL(symlink("elsewhere", leftover), 0);

    /* It may be another writer's. */
    CU_ASSERT_EQUAL(file_replace(path, "a", 1, &shared), 0);
    CU_ASSERT_EQUAL(lstat(leftover, &s), 0);

    CU_ASSERT_EQUAL(file_replace(path, "b", 1, &plain), 0);
    end("b");
}

static void
test_file_replace_failure(void)
{
    struct rlimit old = { };

    begin();
    CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_FSIZE, &old), 0);

    const struct rlimit small = { 4, old.rlim_max };
    void (*handler)(int) = signal(SIGXFSZ, SIG_IGN);
    setrlimit(RLIMIT_FSIZE, &small);
    int error = file_replace(path, "too long", 8, &plain);
    setrlimit(RLIMIT_FSIZE, &old);
    signal(SIGXFSZ, handler);

    CU_ASSERT_EQUAL(error, EFBIG);
    end("old");
}

static void
test_file_replace_lock(void)
{
    int fd = -1;
    const struct file_replace_options locked = { .mode = 0644,
                                                 .locked_fdp = &fd };

    begin();
    CU_ASSERT_EQUAL(file_replace(path, "new", 3, &locked), 0);

    int reader = open(path, O_RDONLY);
    CU_ASSERT(flock(reader, LOCK_SH | LOCK_NB) && errno == EWOULDBLOCK);
    close(fd);
    CU_ASSERT_EQUAL(flock(reader, LOCK_SH | LOCK_NB), 0);
    close(reader);
    end("new");
}

CU_TestInfo file_replace_tests[] = {
    { "the mode ignores the umask", test_file_replace_mode },
    { "what a crash has left", test_file_replace_leftover },
    { "a failure keeps the old file", test_file_replace_failure },
    { "lock", test_file_replace_lock },
    CU_TEST_INFO_NULL,
};
