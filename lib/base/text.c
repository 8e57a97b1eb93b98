/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "base/text.h"

#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define NOT_UTF8 UINT32_MAX
#define REPLACEMENT 0xfffd

/* Returns the size of the sequence that 'lead' begins, 1 if it begins none. */
static size_t
sequence_size(unsigned char lead)
{
    return (lead < 0xc2 || lead > 0xf4 ? 1
            : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4);
}

/* Returns the character at 's' and stores its size in '*sizep'; or NOT_UTF8,
 * with a size of 1.  RFC 3629, section 4. */
static uint32_t
decode(const unsigned char *s, size_t *sizep)
{
    static const uint32_t smallest[] = { 0, 0, 0x80, 0x800, 0x10000 };
    size_t size = sequence_size(s[0]);
    uint32_t c = s[0] & (0x7fU >> size);

    *sizep = 1;
    if (size == 1) {
        return s[0] < 0x80 ? s[0] : NOT_UTF8;
    }
    for (size_t i = 1; i < size; i++) {
        if ((s[i] & 0xc0) != 0x80) {
            return NOT_UTF8;
        }
        c = c << 6 | (s[i] & 0x3fU);
    }
    if (c < smallest[size] || c > 0x10ffff || (c >= 0xd800 && c < 0xe000)) {
        return NOT_UTF8;
    }
    *sizep = size;
    return c;
}

static bool
is_unsafe(uint32_t c)
{
    return (c < 0x20 || (c >= 0x7f && c < 0xa0) || c == 0x61c || c == 0x200e
            || c == 0x200f || (c >= 0x2028 && c <= 0x202e)
            || (c >= 0x2066 && c <= 0x2069) || c == NOT_UTF8);
}

/* Writes 's', escaped, into the 'size' bytes at 'out': as many whole
 * characters as fit, and a null unless 'size' is 0.  Returns the length of the
 * complete result, which is that of 's' only if nothing is escaped. */
size_t
text_escape(char *out, size_t size, const char *s, enum text_mode mode)
{
    const unsigned char *p = (const unsigned char *) s;
    size_t total = 0;
    size_t written = 0;

    while (*p) {
        char escaped[sizeof "\\xNN\\xNN\\xNN\\xNN"];
        const void *piece = escaped;
        size_t n_in;
        size_t n_out = 0;
        uint32_t c = decode(p, &n_in);

        if (!is_unsafe(c) || (c == '\n' && mode != TEXT_LINE)) {
            piece = p;
            n_out = n_in;
        } else if (mode == TEXT_JSON) {
            n_out = snprintf(escaped, sizeof escaped, "\\u%04x",
                             c == NOT_UTF8 ? REPLACEMENT : c);
        } else {
            for (size_t i = 0; i < n_in; i++) {
                n_out += snprintf(&escaped[n_out], sizeof escaped - n_out,
                                  "\\x%02x", p[i]);
            }
        }
        if (total + n_out < size) {
            memcpy(&out[total], piece, n_out);
            written = total + n_out;
        }
        total += n_out;
        p += n_in;
    }
    if (size) {
        out[written] = '\0';
    }
    return total;
}

/* Removes the partial character that a cut may have left at the end of 's'. */
void
text_trim(char *s)
{
    size_t length = strlen(s);

    for (size_t n = 1; n < 4 && n <= length; n++) {
        unsigned char byte = s[length - n];

        if ((byte & 0xc0) != 0x80) {
            if (sequence_size(byte) > n) {
                s[length - n] = '\0';
            }
            return;
        }
    }
}

/* Copies as many whole characters of 's' as fit, and a null, into the 'size'
 * bytes at 'out'.  'size' is at least 1. */
void
text_copy(char *out, const char *s, size_t size)
{
    size_t length = 0;

    while (length < size - 1 && s[length]) {
        length++;
    }
    memmove(out, s, length);
    out[length] = '\0';
    text_trim(out);
}

/* Returns 'word' as one word of a POSIX shell: itself, or a quoted copy in the
 * 'size' >= 3 bytes at 'out'.  Four bytes for each of its own, and three more,
 * are enough.  A copy that is cut short still has its closing quote. */
const char *
text_quote(char *out, size_t size, const char *word)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                "ABCDEFGHIJKLMNOPQRSTUVWXYZ+,-./:=_";
    static const char apostrophe[] = "'\\''";
    size_t n = 0;

    if (word[0] && !word[strspn(word, plain)]) {
        return word;
    }
    out[n++] = '\'';
    for (const char *p = word; *p; p++) {
        size_t length = *p == '\'' ? sizeof apostrophe - 1 : 1;

        if (n + length + 2 > size) {
            break;
        }
        memcpy(&out[n], *p == '\'' ? apostrophe : p, length);
        n += length;
    }
    out[n++] = '\'';
    out[n] = '\0';
    return out;
}
