// SPDX-License-Identifier: Apache-2.0
//
// The warning, in the log and the job's status, about an operator that gets its keys in several
// spellings, such as 1.5 and 1.50, and cannot treat them as one key. Equal keys may then have
// separate states, or overwrite each other's row.
//
// Keys are not remembered. Each part has a notation, such as "string with the offset +01:00", and
// within one notation a value has only one spelling, apart from a decimal's trailing zeros. The
// operator notes a key when it creates or reads its state, so keys of earlier runs count too.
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
    struct err warning;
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

#endif
