/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/doorbells.h"

#include <string.h>
#include <strings.h>

#define BLANKS " \t\r\n"
#define DIGITS "0123456789"

/* Is 's' just 'word', with blanks around it? */
static bool
is_word(const char *s, const char *word)
{
    size_t n = strlen(word);

    s += strspn(s, BLANKS);
    return !strncasecmp(s, word, n) && !s[n + strspn(s + n, BLANKS)];
}

const char *
doorbells_parse_mode(const char *s, enum doorbells *modep)
{
    static const char *const words[] = { [DOORBELLS_AUTO] = "auto",
                                         [DOORBELLS_TRAPPED] = "trapped",
                                         [DOORBELLS_POLLED] = "polled",
                                         [DOORBELLS_MAPPED] = "mapped" };

    for (enum doorbells i = DOORBELLS_AUTO; i <= DOORBELLS_MAPPED; i++) {
        if (is_word(s, words[i])) {
            *modep = i;
            return NULL;
        }
    }
    return "must be auto, mapped, trapped or polled";
}

/* Returns the microseconds in the unit 's', or 0 if it is none. */
static uint64_t
parse_unit(const char *s)
{
    static const struct {
        const char *name;
        uint32_t us;
    } units[] = {
        { "us", 1 }, { "usec", 1 },
        { "\xc2\xb5s", 1 }, { "\xce\xbcs", 1 },     /* Micro sign; mu. */
        { "ms", 1000 }, { "msec", 1000 }, { "s", 1000000 }, { "sec", 1000000 },
    };

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (is_word(s, units[i].name)) {
            return units[i].us;
        }
    }
    return 0;
}

/* Takes a decimal number and a unit that make whole microseconds. */
const char *
doorbells_parse_pause(const char *s, uint32_t *pause_us)
{
    enum { MAX_LENGTH = 12 };   /* Of the number; nothing overflows. */
    uint64_t n = 0;
    uint64_t divisor = 1;

    s += strspn(s, BLANKS);
    size_t point = strspn(s, DIGITS);
    size_t length = s[point] == '.' ? point + 1 + strspn(s + point + 1, DIGITS)
                                    : point;
    for (size_t i = 0; i < length && length <= MAX_LENGTH; i++) {
        if (i != point) {
            n = n * 10 + (s[i] - '0');
            divisor *= i > point ? 10 : 1;
        }
    }
    n *= parse_unit(s + length);
    if (n % divisor || n / divisor < DOORBELLS_MIN_PAUSE_US
        || n / divisor > DOORBELLS_MAX_PAUSE_US) {
        return "must be a time from 50us to 100ms, with its unit";
    }
    *pause_us = n / divisor;
    return NULL;
}
