// SPDX-License-Identifier: Apache-2.0
//
// The documentation embedded in the binary, preformatted by typeset.py.
#ifndef LEAT_CLI_MANUAL_MANUAL_H
#define LEAT_CLI_MANUAL_MANUAL_H

#include "runtime/cli/completion_candidates.h"
#include "runtime/base/buf.h"
#include "runtime/base/err.h"

enum piece_kind {
    PIECE_HEADING = 'h',  // a page's title or a section's heading
    PIECE_TEXT = 't',     // a paragraph or table row; `key` is the setting or error it describes
    PIECE_NAME = 'n',     // `key` is a name of `page`; `text` is an optional note to print first
    PIECE_GLOSSARY = 'g', // a glossary entry; `key` is one of its terms, after manual_normalize
    PIECE_CONTENTS = 'c', // the list of all pages
    PIECE_MAN = 'm',      // the body of the man page `key`, such as "leat.lua.5"
};

// One element of the documentation, such as a paragraph. Stored as five NUL-terminated strings.
struct manual_piece {
    enum piece_kind kind;
    const char *page;    // the source file, e.g. "reference/words.md"
    const char *section; // the heading of the enclosing section; empty before the first one
    const char *key;
    const char *text;
};

struct manual {
    struct buf stored;
    struct manual_piece *pieces; // all headings, paragraphs and index entries, in reading order
    size_t n, cap;
};

// Decompresses and indexes the manual. Call manual_deinit even after a failure.
int manual_open(struct manual *m, struct err *e) LEAT_CHECKED;
void manual_deinit(struct manual *m);

// Appends the manual's table of contents: a line for each page, beginning with the core path.
void manual_contents(const struct manual *m, struct buf *out);
// Appends the documentation of `term`: a stream operator, glossary entry, page, setting or error.
void manual_look_up(const struct manual *m, const char *term, struct buf *out);
// Appends the sections that best match the words of `term`, if any (search.c).
void manual_search(const struct manual *m, const char *term, struct buf *out);
// Replaces `out` with the ASCII words of `text` in lower case, separated by single spaces.
const char *manual_normalize(const char *text, struct buf *out);
// Adds every name that can be looked up to the completion candidates.
void manual_offer(const struct manual *m, struct candidates *o);

// Writes the man pages into man1, man5 and man7 under `dir` (man_pages.c).
int man_pages_write(const struct manual *m, const char *dir, struct err *e) LEAT_CHECKED;

#endif
