/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "base/text.h"

#include <string.h>

#include "test-agent.h"
#include "util.h"

static void
test_text_escape(void)
{
    static const struct {
        enum text_mode mode;
        const char *raw;
        const char *escaped;
    } cases[] = {
        { TEXT_LINE, "a\\ \xc3\xa9\xf0\x9f\x98\x80",
          "a\\ \xc3\xa9\xf0\x9f\x98\x80" },
        { TEXT_LINE, "\x1b\n\x7f\xc2\x9b", "\\x1b\\x0a\\x7f\\xc2\\x9b" },
        { TEXT_LINE, "\xe2\x80\xa8", "\\xe2\\x80\\xa8" },
        { TEXT_LINE, "\x9b\xc0\x9b\xe2\x82", "\\x9b\\xc0\\x9b\\xe2\\x82" },
        { TEXT_LINE, "\xe0\x80\x9b", "\\xe0\\x80\\x9b" },
        { TEXT_LINE, "\xed\xa0\x80", "\\xed\\xa0\\x80" },
        { TEXT_LINE, "\xf4\x90\x80\x80", "\\xf4\\x90\\x80\\x80" },
        { TEXT_LINES, "\r\n", "\\x0d\n" },
        { TEXT_JSON, "\xc2\x9b\xff\n", "\\u009b\\ufffd\n" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char out[64];

        CU_ASSERT_EQUAL(text_escape(out, sizeof out, cases[i].raw,
                                    cases[i].mode), strlen(cases[i].escaped));
        CU_ASSERT_STRING_EQUAL(out, cases[i].escaped);
    }
}

static void
test_text_cuts(void)
{
    static const char raw[] = "a\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80";
    static const size_t lengths[] = { 0, 1, 1, 3, 3, 3, 6, 6, 6, 6, 10 };
    char out[sizeof raw];

    for (size_t i = 0; i < ARRAY_SIZE(lengths); i++) {
        text_copy(out, raw, i + 1);
        CU_ASSERT_EQUAL(strlen(out), lengths[i]);
        text_escape(out, i + 1, raw, TEXT_LINE);
        CU_ASSERT_EQUAL(strlen(out), lengths[i]);
    }
    text_escape(out, 5, "a\x1bz", TEXT_LINE);
    CU_ASSERT_STRING_EQUAL(out, "a");
}

CU_TestInfo text_tests[] = {
    { "escape", test_text_escape },
    { "cuts", test_text_cuts },
    CU_TEST_INFO_NULL,
};
