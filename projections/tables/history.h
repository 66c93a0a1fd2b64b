// SPDX-License-Identifier: Apache-2.0
//
// The versions of rows: what a table's `history` option keeps. Essays in history.c (writing and
// asking) and history_table.c (the tables themselves).
#ifndef LEAT_PROJECTIONS_TABLES_HISTORY_H
#define LEAT_PROJECTIONS_TABLES_HISTORY_H

#include "projections/jobfile_internal.h"
#include "projections/deploy/sketch.h"
#include "runtime/base/datetime.h"

// The valid_to of a row's current version. It is part of the file's format.
#define HISTORY_FOREVER DATETIME_MAX

// At load: makes the history tables of the plan in the scratch database and describes them.
// LEAT_ELOAD with the job's file and line.
int history_build(struct db *scratch, const struct plan *p, struct arena *a, struct ddl *d,
                  struct err *e) LEAT_CHECKED;
// These make the history tables in a new file, and adapt them in a file whose plan has changed.
int history_create(struct jobfile *jf, struct err *e) LEAT_CHECKED;
int history_upgrade(struct jobfile *jf, const struct sketch *was, struct err *e) LEAT_CHECKED;
// Finds the collation of a column of the primary key, in the arena; NULL if it has none.
int history_collation(struct db *db, const struct jobtable *t, const char *column, struct arena *a,
                      const char **out, struct err *e) LEAT_CHECKED;

// Starts to watch the tables that have a history. It is called once, after the file is opened.
int history_load(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void history_unload(struct jobfile *jf);
// One of these follows each statement that writes the job's tables. history_write stores versions
// of the written rows, valid from tables.time. history_forget is for a statement that failed.
int history_write(struct jobfile *jf, struct err *e) LEAT_CHECKED;
void history_forget(struct jobfile *jf);
// The place among a key's versions for a write at tables.time.
struct history_place {
    int table;
    const struct value *key;        // the stored parts of the key, in the order of the primary key
    int64_t at, next;               // the time of this write, and of the key's next write
    int64_t from;                   // valid_from of the version that it falls into; INT64_MIN: none
    int64_t to;                     // valid_to of that version
    const bool *given;              // by column, whether the write sets it; NULL for a deletion
    bool in_order;                  // of a changelog: only the versions count for `next`
};
// Finds the place. Returns 1 if the write is late: another write of the key has a later time.
int history_place(struct jobfile *jf, struct history_place *p, struct err *e) LEAT_CHECKED;
// For a late patch from a time without a row: moves the place to where the row begins next. Returns
// 1 if later writes follow there; otherwise 0, and the place stays.
int history_place_at_begin(struct jobfile *jf, struct history_place *p, struct err *e) LEAT_CHECKED;
// Finds valid_from of the version that the moment falls into; INT64_MIN if there is none.
int history_version_at(struct jobfile *jf, const struct table_moment *m, int64_t *from,
                       struct err *e) LEAT_CHECKED;
// Records the deletion of a row that does not exist, so that a write which arrives later with an
// older time ends at the deletion.
int history_gone(struct jobfile *jf, const struct history_place *p, struct err *e) LEAT_CHECKED;
// Remembers which columns a write has set. It follows each verb that has succeeded.
int history_note_write(struct jobfile *jf, const struct history_place *p,
                       struct err *e) LEAT_CHECKED;
// Forgets the writes that go with the first `max` versions which ended by `end`, before those are
// deleted.
int history_expire_writes(struct jobfile *jf, int table, int64_t end, int max,
                          struct err *e) LEAT_CHECKED;
// For a late write: keeps what `write` would have made of the row as a version. Its columns carry
// forward into later versions and the table's row, each until a later write sets it.
int history_late(struct jobfile *jf, struct history_place *p,
                 int (*write)(void *arg, struct err *e), void *arg, struct err *e) LEAT_CHECKED;
// For a changelog's record whose newer version has been applied: only the history changes.
int history_outdated(struct jobfile *jf, struct history_place *p,
                     int (*write)(void *arg, struct err *e), void *arg, struct err *e) LEAT_CHECKED;
// For a changelog's record, late or not: `write` changes the table's row, and the history follows.
int history_in_order(struct jobfile *jf, struct history_place *p, bool deletes,
                     int (*write)(void *arg, struct err *e), void *arg, struct err *e) LEAT_CHECKED;
// tables_ops.get_at
int history_get_at(struct tables *tables, const struct table_moment *m, struct arena *a,
                   struct value *row, struct err *e);

#endif
