// SPDX-License-Identifier: Apache-2.0
//
// The keys of the integers that a job stores in _leat_numbers. numbers.def declares each kind, and
// only this module builds and parses the stored names. projections/stored_numbers.h stores them.
//
//   rc = run_number_put(run, NUMBER(BUFFERED, node->id), n, e);
#ifndef LEAT_ENGINE_NUMBERS_H
#define LEAT_ENGINE_NUMBERS_H

#include <string.h>

#include "runtime/base/assert.h"
#include "runtime/base/buf.h"

enum number_kind {
#define X(kind, ...) NUMBER_##kind,
#include "runtime/engine/numbers.def"
#undef X
    NUMBER_KINDS
};

// A kind, and the fields that its name has. The strings are not copied.
struct number_key {
    enum number_kind kind;
    const char *owner;
    int64_t a, b;
    const char *detail;
};

#define NUMBER(...) ((struct number_key){.kind = NUMBER_##__VA_ARGS__})

// Compares two keys of kinds that have no detail.
static inline bool number_key_eq(const struct number_key *x, const struct number_key *y)
{
    DEBUG_ASSERT(y->detail == NULL);
    return x->kind == y->kind && x->a == y->a && x->b == y->b &&
           (x->owner == NULL || strcmp(x->owner, y->owner) == 0);
}

enum number_owner {
    OWNED_BY_JOB,
    OWNED_BY_TOPIC,
    OWNED_BY_PARTITION,
    OWNED_BY_SINK,
    OWNED_BY_RECORD,
    OWNED_BY_PARKED, // a row of _leat_parked
    // The parts of a job, which a migration copies only if they are unchanged:
    OWNED_BY_PART, // an operator or a table
    OWNED_BY_OPERATOR,
    OWNED_BY_TABLE,
    OWNED_BY_HISTORY, // the history of a table
};

// What a version takes from the running one: in a migration (`carry`), and in shadow mode, which a
// rebuild and a rollback both go through.
enum number_transfer {
    TRANSFER_OWN,     // nothing: it keeps its own value
    TRANSFER_COPY,    // the value; in shadow mode, and for a part, also its absence
    TRANSFER_ADD,     // the value, unless it has one; only in shadow mode
    TRANSFER_DERIVED, // what the number's own code computes
};

// The event that deletes all numbers of a kind. Their own code may also delete single ones.
enum number_deletion {
    DELETED_ON_NONE,
    DELETED_ON_REMOVAL,   // the removal of their owner; only that of a history is reported
    DELETED_ON_MIGRATION, // a migration, before it copies
    DELETED_ON_MATCH,     // each match of the two versions' pending items
    DELETED_ON_SWITCH,    // the end of shadow mode
    DELETED_ON_UPGRADE,   // an upgrade in place, which computes them again
    DELETED_ON_DOWNGRADE, // a run of a release before 0.3.0, which does not maintain them
    DELETED_ON_RESTORE,   // the end of a restore
};

struct number_row {
    const char *kind, *name;
    enum number_owner owner;
    enum number_transfer migration, shadow;
    enum number_deletion deleted;
};

extern const struct number_row number_rows[NUMBER_KINDS];

// Returns the stored name. It is in `scratch`, which is not touched for a number of the job.
const char *number_key_name(struct number_key key, struct buf *scratch);
// Tests whether a stored name is of this kind, and sets *owner if the kind has one.
bool number_name_matches(enum number_kind kind, const char *name, struct bytes *owner);
// Aborts a test build if no row declares the name.
void number_name_check(const char *name);

#endif
