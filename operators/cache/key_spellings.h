// SPDX-License-Identifier: Apache-2.0
//
// The warning, in the log and the job's status, about an operator that gets its keys in several
// spellings, such as 1.5 and 1.50, and cannot treat them as one key. Equal keys may then have
// separate states, or overwrite each other's row.
//
// Keys are not remembered. Each part has a notation, such as "string with the offset +01:00", and
// within one notation a value has only one spelling, apart from a decimal's trailing zeros. The
// operator notes a key when it creates or reads its state.
//
// The reverse case gets a warning too: group_key_encode makes one key of true and 1, and of false
// and 0. That encoding is stored, and a column of type any cannot tell them apart either.
//
// So that the keys of earlier runs count, what was noted is kept in numbers of the job file:
//
//   key-spellings-<part>:<id>   the notation, scale_min and padded_max of a watched part
//   key-spellings-bits:<id>     key_spellings.bits
//
// A warning clears them, so it recurs after a restart only if the keys are mixed again.
//
// The step of an operator's first record stores the second number, even if it is 0. State without
// any number is therefore older than the notes, as after an upgrade. The operator then notes a
// sample of its stored keys, once.
#ifndef LEAT_OPERATORS_CACHE_KEY_SPELLINGS_H
#define LEAT_OPERATORS_CACHE_KEY_SPELLINGS_H

#include "runtime/base/datetime.h"
#include "runtime/engine/operator.h"
#include "runtime/record/logical_type.h"

struct key_spelling {
    bool is_watched;
    bool ignores_case, ignores_spaces; // by the column's collation
    enum logical column; // the type that stores the part; LOGICAL_ANY for an operator's own state
    uint64_t notation;   // that of the first key, or 0
    int scale_min;       // the smallest scale of a decimal
    int padded_max;      // the largest scale of a decimal whose last digit is 0
};

struct key_spellings {
    const struct operator *op;
    struct key_spelling *parts; // NULL if no part is watched
    int n_parts;
    uint64_t bits;      // four for each part: whether it was 0, 1, false or true
    bool merges_scales; // the operator makes one key of decimals that differ only in scale
    bool has_news;      // something was noted that the job file may lack
    bool has_started;   // key_spellings_start has succeeded; nothing is stored before that
    int n_sampled;      // number of stored keys in the sample
    struct condition warning;
};

// Returns the milliseconds that a time column stores for an integer, which may be a day such as
// 20260305.
static inline int64_t key_time_of(int64_t n)
{
    int64_t day;

    if (n > 99991231 && n < INT64_C(10000000000000)) // neither a day nor a day with a clock
        return n;
    return datetime_of_number(n, DATETIME_NOWHERE, &day) == NULL ? day : n;
}

// Watches one of the n_parts parts of the operator's key. `s` starts zeroed.
void key_spellings_watch(struct key_spellings *s, const struct operator *o, int n_parts, int part,
                         enum logical column);
// Watches a part whose column has this collation, unless that is binary.
void key_spellings_collate(struct key_spellings *s, const struct operator *o, int n_parts, int part,
                           const char *collation);
void key_spellings_close(struct key_spellings *s);

// Notes one part of a key, or all of them.
void key_spellings_note_part(struct key_spellings *s, int part, const struct value *v);
void key_spellings_note(struct key_spellings *s, const struct value *parts);

// Tests cheaply whether key_spellings_note_bit needs to see the value.
static inline bool key_may_be_bit(const struct value *v)
{
    return v->type != VALUE_TEXT && (v->type != VALUE_INT || (uint64_t)v->i <= 1);
}

// Notes a part if it is 0, 1, false or true. An operator whose keys are those of group_key_encode
// sets s->op, and calls this for every record.
void key_spellings_note_bit(struct key_spellings *s, int part, const struct value *v);

// Scans the operator's state, and calls key_spellings_sampled for each row. Returns 0 or 1, or an
// error.
typedef int (*key_sample_cb)(void *arg, struct err *e);

// Calls `sample` if the job file has none of the operator's numbers. Before it handles a record,
// the operator calls this unless s->has_started is set.
int key_spellings_start(struct key_spellings *s, key_sample_cb sample, void *arg,
                        struct err *e) LEAT_CHECKED;
// Counts a stored key, and notes its parts unless they are NULL. Returns 1 if the sample is full.
int key_spellings_sampled(struct key_spellings *s, const struct value *parts);

// These belong in the operator's hooks of the same names.
int key_spellings_flush(struct key_spellings *s, struct err *e) LEAT_CHECKED;
void key_spellings_aborted(struct key_spellings *s);

#endif
