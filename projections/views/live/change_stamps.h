// SPDX-License-Identifier: Apache-2.0
//
// Invalidation by timestamps, for live queries. A watched table has the number of the last commit
// that wrote it. A watched column has a Bloom filter with commit numbers in place of bits: a write
// stamps the slots of the row's old and new value. So the memory is fixed, nothing overflows, and
// a collision or a rolled-back write only causes a needless run.
//
//   state      event                                 next state  result of a read
//   unwatched  a reader asks                         wanted      "changed"
//   wanted     a step begins                         watched     "changed"
//   watched    a step begins, a minute after the     unwatched   "changed" if its snapshot precedes
//              last request                                      the watch or the value's stamps
//
// A watch begins only between steps, and a row is stamped before its commit is visible. The caller
// serializes change_stamps_since and change_stamps_begin_step; the writes of rows take no lock.
#ifndef LEAT_PROJECTIONS_VIEWS_LIVE_CHANGE_STAMPS_H
#define LEAT_PROJECTIONS_VIEWS_LIVE_CHANGE_STAMPS_H

#include "projections/tables/preupdate_row.h"

enum { CHANGE_ANY_ROW = -1 };

// A test for written rows with a value in a column. In an array, consecutive probes form a
// condition (any of them holds), and consecutive conditions a read of a table (all of them hold).
struct change_probe {
    int table;     // an index into ddl.tables
    int column;    // a column of the stored table, or CHANGE_ANY_ROW
    uint32_t hash; // the result of change_stamps_hash
    bool ends_condition, ends_read;
};

// The stamps of one table.
struct change_stamps;

struct change_stamps *change_stamps_new(int n_columns);
void change_stamps_free(struct change_stamps *s);
// Hashes alike the values that are equal under the collation BINARY, NOCASE or RTRIM.
uint32_t change_stamps_hash(struct view_cell value);
// Starts and ends watches. New ones cover the commits after `commit`. Returns whether any is left.
bool change_stamps_begin_step(struct change_stamps *s, int64_t commit, int64_t now_s);
void change_stamps_note(struct change_stamps *s, struct preupdate_row *w, int64_t commit);
// Tests whether such a row may have been written after `commit`, and asks for a watch.
bool change_stamps_since(struct change_stamps *s, const struct change_probe *p, int64_t commit,
                         int64_t wanted_until_s);

#endif
