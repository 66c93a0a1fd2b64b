// SPDX-License-Identifier: Apache-2.0
//
// SQLite's preupdate hook, of which a connection has one: it tells of each row of the job's tables
// before it is inserted, updated or deleted, whatever does it (verbs, free SQL, an aggregate's
// flush, foreign key actions), and passes that on to those who asked for the table.
#ifndef LEAT_PROJECTIONS_TABLES_HOOK_H
#define LEAT_PROJECTIONS_TABLES_HOOK_H

#include "projections/jobfile_internal.h"
#include "projections/tables/preupdate_row.h"

// The readers of a table are called in this order. Buffered writes reach them late, merged and in
// key order (write_back.h).
enum hook_reader {
    HOOK_EXPIRY,
    HOOK_HISTORY,
    HOOK_CHANGES,
    HOOK_TAP,
    HOOK_MIRROR,
    HOOK_VIEWS,        // the before-images of the inputs of materialized views
    HOOK_VIEW_CHANGES, // the changelogs of materialized views
    HOOK_VIEW_DELTAS,  // their changed rows, for live queries
    HOOK_STAMPS,       // the written values of any table, for live queries
    HOOK_SEARCH,       // the keys whose searched text has changed
    HOOK_RANGES,       // the values that a running ctx.db:sql writes
    HOOK_READERS
};

// Called before a row is written. It must not run a statement on the connection.
typedef void (*hook_note_cb)(struct jobfile *jf, struct preupdate_row *w, int table);

// Sets the reader's callback for a table, which may be NULL. No statement may be running.
void hook_watch(struct jobfile *jf, int table, enum hook_reader reader, hook_note_cb note);
// Ends a reader's watch of all tables, and removes the hook if no reader is left.
void hook_unwatch(struct jobfile *jf, enum hook_reader reader);
void hook_unload(struct jobfile *jf);

#endif
