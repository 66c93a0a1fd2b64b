// SPDX-License-Identifier: Apache-2.0
//
// Deferred maintenance of full-text indexes (search_layout.h). One rule serves every writer: the
// preupdate hook notes the key of each row whose key or searched text changes, and before the
// commit each noted key's entry is made equal to its current row. That needs no old text, and a
// write that is rolled back only leaves a spare key. The state of an index:
//
//   state    event                                  action                       next
//   CURRENT  the hook reports a change              note the key                 NOTED
//   NOTED    the keys fill a step's memory, or      forget them                  UNKNOWN
//            one cannot be read
//   NOTED    a commit; or there are many keys, and  update the noted entries     CURRENT
//            no savepoint is open
//   UNKNOWN  the same                               compare all rows, likewise   CURRENT
//   any      the transaction is rolled back         forget the keys              CURRENT
//   none     the database is opened                 create the index             UNKNOWN
//
// _leat_parts has a row of kind 'search' for each index, with its definition. Opening a database
// drops the indexes whose definition is not the plan's. Whoever replaces a table's rows unseen by
// the hook (state migration, dropping a table or view) erases that definition.
//
// `leat storage` shows the size of an index, `leat verify` compares it with its table, and a purge
// builds it again.
#ifndef LEAT_PROJECTIONS_SEARCH_SEARCH_INDEX_H
#define LEAT_PROJECTIONS_SEARCH_SEARCH_INDEX_H

#include "runtime/engine/store.h"

struct ddl;
struct jobfile;

// The `format` in _leat_meta while the database has an index. It is format 7 under a number that
// leat 0.3.0 refuses, because it would leave the index stale. It implies JF_FORMAT_POOLED.
enum { JF_FORMAT_SEARCH = 2007 };

// Has a table's index built again when the database is next opened. The table's name follows.
#define SEARCH_INVALIDATE_SQL                                                                      \
    "UPDATE main._leat_parts SET content = '' WHERE kind = 'search' AND name = "

// Gives the database the plan's indexes, and begins to watch their tables. It runs in the opening
// transaction, once the tables have their columns.
int search_index_open(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Drops the indexes that `keep`, which may be NULL, does not have as they are.
int search_index_drop_others(struct jobfile *jf, const struct ddl *keep,
                             struct err *e) LEAT_CHECKED;
// Makes all indexes current. No savepoint may be open, since its rollback would lose keys.
int search_index_flush(struct jobfile *jf, struct err *e) LEAT_CHECKED;
// Tests whether so many keys are noted that they should be flushed before the next record.
bool search_index_is_due(const struct jobfile *jf);
void search_index_forget(struct jobfile *jf);
void search_index_unload(struct jobfile *jf);
// Builds all indexes again in one transaction, between steps, so that they have no deleted word.
int search_index_rewrite(struct store *store, struct err *e) LEAT_CHECKED;

#endif
