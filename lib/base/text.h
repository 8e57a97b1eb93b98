/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef BASE_TEXT_H
#define BASE_TEXT_H 1

/* Names as text.
 * ==============
 *
 * Users, guests and other hosts choose names, which end up on terminals and in
 * logs.  These functions keep such bytes from acting there.  Unsafe are the C0
 * and C1 controls, DEL, the line and paragraph separators, the bidirectional
 * controls, and bytes that are not UTF-8.  Backslashes stay, so escaping twice
 * is the same as escaping once.
 *
 * Place: the functions that write to stderr, and common/escape.h for programs
 * on Open vSwitch.
 *
 * Thread-safety: no state, no allocation.
 *
 * Trust: any null-terminated string is accepted. */

#include <stddef.h>

enum text_mode {
    TEXT_LINE,                  /* Each unsafe byte becomes \xNN. */
    TEXT_LINES,                 /* The same, but newlines stay. */
    TEXT_JSON,                  /* For serialized JSON: \uNNNN, and U+FFFD for
                                 * a byte that is not UTF-8.  Newlines stay. */
};

size_t text_escape(char *out, size_t size, const char *, enum text_mode);
void text_trim(char *);
void text_copy(char *out, const char *, size_t size);
const char *text_quote(char *out, size_t size, const char *word);

/* The 'size' with which text_quote() cuts no word of LENGTH bytes. */
#define TEXT_QUOTED_SIZE(LENGTH) (4 * (LENGTH) + 3)

/* 'WORD' as a command that is printed must have it.  The result lasts until
 * the end of the block. */
#define SHELL_WORD(WORD) text_quote((char[512]) { 0 }, 512, WORD)

#endif /* base/text.h */
