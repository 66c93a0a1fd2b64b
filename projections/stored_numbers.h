// SPDX-License-Identifier: Apache-2.0
//
// The table _leat_numbers: access by key (runtime/engine/numbers.h), and the events that
// numbers.def declares. No other module has SQL for it. A step uses the functions of its store.
#ifndef LEAT_PROJECTIONS_STORED_NUMBERS_H
#define LEAT_PROJECTIONS_STORED_NUMBERS_H

#include "runtime/base/hashmap.h"
#include "runtime/db/db.h"
#include "runtime/engine/numbers.h"

// These two return 1, or else 0 and leave *v as it is. numbers_max covers all numbers of a kind.
int numbers_read(struct db *db, struct number_key key, int64_t *v, struct err *e) LEAT_CHECKED;
int numbers_max(struct db *db, enum number_kind kind, int64_t *v, struct err *e) LEAT_CHECKED;
int numbers_write(struct db *db, struct number_key key, int64_t v, struct err *e) LEAT_CHECKED;
int numbers_add(struct db *db, struct number_key key, int64_t more, struct err *e) LEAT_CHECKED;
int numbers_delete(struct db *db, struct number_key key, struct err *e) LEAT_CHECKED;
// Calls `each` with the owner of each number of a kind.
int numbers_each(struct db *db, enum number_kind kind, void (*each)(void *arg, const char *owner),
                 void *arg, struct err *e) LEAT_CHECKED;

// --- events ---

int numbers_delete_on(struct db *db, enum number_deletion event, struct err *e) LEAT_CHECKED;
int numbers_remove_owner(struct db *db, enum number_owner type, const char *owner,
                         struct err *e) LEAT_CHECKED;
// Migrates from the database attached as `old`. `unchanged` has the names of the parts to copy.
int numbers_migrate(struct db *db, const struct hashmap *unchanged, struct err *e) LEAT_CHECKED;
// Copies all numbers of a kind from the database attached as `old`.
int numbers_copy_old(struct db *db, enum number_kind kind, struct err *e) LEAT_CHECKED;
// Gives a version in shadow mode the numbers with this rule, TRANSFER_COPY or TRANSFER_ADD.
int numbers_follow(struct db *db, struct db *primary, enum number_transfer rule,
                   struct err *e) LEAT_CHECKED;
// Aborts a test build if the database has a name that is not declared.
int numbers_check(struct db *db, struct err *e) LEAT_CHECKED;

// --- numbers within other SQL ---

// Defines the function that these macros call. The connections of a store, a pair, a replay and
// file_open_made have it. `fields` is SQL for the owner, `a` and the detail, or "NULL".
int numbers_define_function(struct db *db, struct err *e) LEAT_CHECKED;

#define NUMBER_NAME_SQL(kind, fields) "_leat_number_name('" #kind "', " fields ")"
// The value, or NULL. The first form needs no function: it takes the result of number_key_name.
#define NUMBER_NAMED_SQL(file, name)                                                               \
    "(SELECT value FROM " file "._leat_numbers WHERE name = " name ")"
#define NUMBER_SQL(file, kind, fields) NUMBER_NAMED_SQL(file, NUMBER_NAME_SQL(kind, fields))
// The highest value among all owners, for a name that has its detail first and its owner last.
#define NUMBER_MAX_SQL(kind, detail)                                                               \
    "(SELECT max(value) FROM _leat_numbers, (SELECT " NUMBER_NAME_SQL(                             \
        kind, "'', 0, " detail) " AS start) WHERE name BETWEEN start AND start || x'ff')"
// The start of a statement that stores numbers. The value and the rest of a SELECT follow.
#define NUMBER_PUT_SQL(kind, fields)                                                               \
    "REPLACE INTO main._leat_numbers SELECT " NUMBER_NAME_SQL(kind, fields) ", "

// The prepared statements of a store.
#define NUMBER_STATEMENTS(X)                                                                       \
    X(NUMBER_GET, "SELECT value FROM _leat_numbers WHERE name = ?1")                               \
    X(NUMBER_ADVANCE, "UPDATE _leat_numbers SET value = ?2 WHERE name = ?1 AND value = ?2 - 1")    \
    X(NUMBER_DROP, "DELETE FROM _leat_numbers WHERE name = ?1")                                    \
    X(NUMBER_PUT, "INSERT OR ABORT INTO _leat_numbers VALUES (?1, ?2)"                             \
                  " ON CONFLICT DO UPDATE SET value = excluded.value")

#endif
