// SPDX-License-Identifier: Apache-2.0
//
// SQL as tokens, for sql_definition.h and the parser of queries. Comments and blanks are skipped.
// Nothing is copied: tokens point into the text.
#ifndef LEAT_BASE_SQL_TEXT_H
#define LEAT_BASE_SQL_TEXT_H

#include "runtime/base/arena.h"
#include "runtime/base/buf.h"

enum sql_token_kind {
    SQL_END,
    SQL_WORD,   // identifier or keyword
    SQL_NAME,   // "quoted", [quoted] or `quoted` identifier
    SQL_STRING, // 'text' or x'00'
    SQL_NUMBER,
    SQL_PUNCT, // one byte
    SQL_BAD,   // a string, name or comment that does not end
};

struct sql_token {
    enum sql_token_kind kind;
    struct bytes text;
};

struct sql_lexer {
    const uint8_t *p, *end;
};

void sql_lexer_init(struct sql_lexer *l, struct bytes text);
struct sql_token sql_next(struct sql_lexer *l);

// Whether the token is this keyword, in any case.
bool sql_is(struct sql_token t, const char *word);
bool sql_is_punct(struct sql_token t, char c);
// Tests whether the token is one of the keywords or signs in `list`, which spaces separate.
bool sql_is_any(struct sql_token t, const char *list);
// Tests whether the token is an alias rather than a keyword that can follow a name.
bool sql_is_alias(struct sql_token t);
// The identifier without its quotes, in the arena.
char *sql_name(struct sql_token t, struct arena *a);
// Appends the token, with a blank before it where the text would run together.
void sql_append(struct buf *out, struct sql_token t);
// Appends a name in double quotes.
void sql_append_name(struct buf *out, const char *name);

// --- questions about a text that do not depend on its grammar ---

// Returns a statement without the semicolons and comments at its end.
struct bytes sql_without_end(struct bytes sql);
// Tests whether the statement has a parameter of this name.
bool sql_has_parameter(struct bytes sql, struct bytes name);
// Compares two texts without their comments and layout.
bool sql_same_tokens(const char *x, const char *y);
// Returns the position after the first occurrence of a keyword or sign, or NULL. Unless `next` is
// NULL, that token must follow.
const uint8_t *sql_after(struct bytes sql, const char *token, const char *next);
// Returns the text for a message: without comments, and without the quotes around names.
const char *sql_unquoted(struct bytes sql, struct arena *a);

#endif
