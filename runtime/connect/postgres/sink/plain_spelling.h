// SPDX-License-Identifier: Apache-2.0
//
// Input validation by an allow list: the spellings that have one meaning for a type of PostgreSQL.
//
// Its input functions guess. They read 03.04.2026 by DateStyle, IST by timezone_abbreviations and
// 0x10 by the server's version, and they ignore the comma in the amount 1,50. A round trip cannot
// show that, since the guessed value survives it. A plain spelling may still be invalid, as
// 2026-02-30 is, but no server reads it as another value.
#ifndef LEAT_CONNECT_POSTGRES_SINK_PLAIN_SPELLING_H
#define LEAT_CONNECT_POSTGRES_SINK_PLAIN_SPELLING_H

#include <stdbool.h>

struct plain_spelling;

// Returns the spellings of a type by its name in pg_type, or NULL if its input never guesses.
struct plain_spelling *plain_spelling_of(const char *type);
// Tests whether the text is one of them. It is safe from any thread.
bool plain_spelling_matches(struct plain_spelling *s, const char *text);
// Returns what to write instead, such as "a date such as 2026-03-05".
const char *plain_spelling_advice(const struct plain_spelling *s);

#endif
