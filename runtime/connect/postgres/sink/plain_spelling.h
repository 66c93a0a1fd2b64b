// SPDX-License-Identifier: Apache-2.0
//
// Input validation by an allow list: the spellings that have one meaning for a type of PostgreSQL.
//
// Its input functions guess. They read 03.04.2026 by DateStyle, IST by timezone_abbreviations and
// 0x10 by the server's version, and they ignore the comma in the amount 1,50. A round trip cannot
// show that, since the guessed value survives it. A plain spelling may still be invalid, as
// 2026-02-30 is, but no server reads it as another value.
//
//   type         accepted                                  rejected
//   number       -1234.50, 1e3, NaN, Infinity              1,50  $1.50  0x10  1_000  ""
//   date         2026-04-03, 3 Apr 2026, infinity          03.04.2026, 03-Apr-26, now, today
//   time         10:30, 10:30:00.5, 1:00 PM                1030, 10:30.5, a date
//   zone         +02:00, Z, UTC, GMT; after a date         IST, CET, UTC+2
//                also Europe/Berlin
//   interval     P1DT2H, 1 day 02:00:00, 1h30m,            5000, 1:30, 1M, 1.5 months,
//                -1 day -2 hours                           -1 day 2 hours
//   inet, cidr   10.0.0.0/8, IPv6                          192.168.1, 010.0.0.1
#ifndef LEAT_CONNECT_POSTGRES_SINK_PLAIN_SPELLING_H
#define LEAT_CONNECT_POSTGRES_SINK_PLAIN_SPELLING_H

struct plain_spelling;

// Returns the spellings of a type by its name in pg_type, or NULL if its input never guesses.
struct plain_spelling *plain_spelling_of(const char *type);
// Tests whether the text is one of them. It is safe from any thread.
bool plain_spelling_matches(struct plain_spelling *s, const char *text);
// Returns what to write instead, such as "a date such as 2026-03-05".
const char *plain_spelling_advice(const struct plain_spelling *s);

#endif
