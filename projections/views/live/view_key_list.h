// SPDX-License-Identifier: Apache-2.0
//
// Serialized primary keys of materialized views, and an ordered set of them that SQL can read.
// Values that SQLite's binary collation considers equal have the same bytes. Nothing is stored in
// this format.
#ifndef LEAT_PROJECTIONS_VIEWS_LIVE_VIEW_KEY_LIST_H
#define LEAT_PROJECTIONS_VIEWS_LIVE_VIEW_KEY_LIST_H

#include "runtime/base/buf.h"
#include "runtime/base/hashmap.h"
#include "runtime/db/db.h"

struct view_cell;

// The SQL function (i, k), which returns column k of key i of a set, or NULL past the end.
#define VIEW_KEY_FUNCTION "_leat_view_key"

// A list of keys is a buffer. A key is started, gets its columns, and is ended with the result of
// view_key_begin.
size_t view_key_begin(struct buf *list);
void view_key_put(struct buf *list, const struct view_cell *column);
void view_key_end(struct buf *list, size_t start);
// Appends the key that is in the columns of the current row from `first` on.
void view_key_put_row(struct buf *list, struct db_stmt *s, int first);
// Removes the first key from the list. Returns false if the list is empty.
bool view_key_next(struct bytes *list, struct bytes *key);

// Distinct keys in insertion order. They point into their lists.
struct view_key_set {
    struct bytes *keys;
    size_t n, cap;
    struct hashmap members;
};

void view_key_set_init(struct view_key_set *set);
void view_key_set_deinit(struct view_key_set *set);
// Adds the keys of a list. Returns how many of them the set already had.
size_t view_key_set_add(struct view_key_set *set, struct bytes list);
// Creates VIEW_KEY_FUNCTION, which reads the set that *current points to, if any.
int view_key_function_install(struct db *db, const struct view_key_set **current,
                              struct err *e) LEAT_CHECKED;

#endif
