// SPDX-License-Identifier: Apache-2.0
//
// Lets the caller of an expression or a Lua function learn that time() had to guess: a local time
// is ambiguous or does not exist around a change of daylight saving time, or a constant is
// probably not meant as milliseconds.
#ifndef LEAT_EXPR_UNCLEAR_TIME_H
#define LEAT_EXPR_UNCLEAR_TIME_H

#include <stdint.h>

struct expr;

// Returns a message if the expression has a call such as time(2026), or else NULL. expr_compile
// refuses such a call, and expr_compile_typed leaves that to the job's edition.
const char *expr_doubtful_time(const struct expr *x);

struct unclear_time {
    bool is_found;
    bool is_skipped; // otherwise it occurs twice
    int64_t local;   // in ms, as if it were UTC
};

// The calls of time() on this thread note such a time in *out, until this is called with NULL.
void unclear_time_watch(struct unclear_time *out);

// The warning for an event time that comes from an ambiguous or nonexistent local time.
struct unclear_time_warning {
    const char *job;
    int line;
    _Atomic int64_t quiet_until; // the local time from which it is logged again; at first INT64_MIN
};

// Logs the warning, once for each change of the clocks. Any thread may call it.
void unclear_time_warn(struct unclear_time_warning *w, const struct unclear_time *t);

#endif
