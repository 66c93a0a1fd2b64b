// SPDX-License-Identifier: Apache-2.0
//
// Retraction state: tracks what each row of a changelog source has produced at one downstream
// operator.
//
// A changelog record is a row's new version, and what the old version produced must be retracted:
// the row that no longer passes a `where`, the one under its former key, the amount counted for it.
// The old version is no longer available then, and may have come through a function or a join. So
// for each source row the operator stores the items that have reached it:
//
//   record of row r   reaches the operator as items        rows[r] before     then
//   ---------------   ---------------------------------    ---------------    -------------------
//   a new version     (key, content), none, or several     none               add the new items
//                                                          items              replace the old items
//   a deletion        none                                 items              remove the old items
//                                                          none               nothing
//
// Several source rows may get the same key from :by. The item with the latest event time is the
// visible one, and when it is deleted the next becomes visible, so results reflect the source
// table's current contents. A second state table finds the items by key for this:
//
//   rows    <id>/rows   key of the source's record (run_row_name) -> its items
//   index   <id>/keys   (item's key, key of the record, number) -> the item
//
// In a sorted index, the record's key has a prefix that puts the latest item first.
//
// Both tables are written while the record is processed, and rolled back if it fails; nothing is
// cached. A record without a key is a row of its own that never changes. The rows of a table's
// changelog() are stored under the identity of their primary key.
//
// If the job database is older than these tables (an earlier release created it, or the job has
// changed), it is unknown what older rows produced. Each operator documents how it treats such
// rows.
//
// `from { changelog = true } :into(t)` stores no items, even with where, select and set in between.
// If an expression reads $old, the job also stores the topic's values by key. An `into` after a
// table's changelog() always stores items, because the target may have another primary key, and it
// parks a row with a NULL in that key.
#ifndef LEAT_OPERATORS_SUPPORT_RETRACTION_STATE_H
#define LEAT_OPERATORS_SUPPORT_RETRACTION_STATE_H

#include "operators/operators.h"

struct retraction_item {
    struct bytes key, content;
    int64_t time, offset; // event time and offset of the record that produced the item
    int32_t partition;
};

struct retraction {
    struct operator *op;
    struct state *rows, *index;  // the two state tables; `index` may be NULL
    bool contents;               // whether `rows` stores each item's content, not just its key
    bool sorted;                 // as in retraction_spec
    bool several;                // the operator reads several sources, so row ids include the topic
    bool began_late;             // the job processed records before it had retraction state
    bool has_legacy;             // `rows` may have keys in an earlier release's encoding
    struct retraction_item *now; // the items that the current record has produced so far
    size_t n_now, cap_now;
    struct retraction_item *was; // the items of the row's old version, after retraction_begin
    size_t n_was;
};

struct retraction_spec {
    bool indexed;  // keep an index by key, because several rows may have the same key
    bool contents; // store each item's content, which the operator needs to retract it
    bool sorted;   // find a key's latest item without reading the others
};

int retraction_open(struct retraction *s, struct operator *o, const struct retraction_spec *spec,
                    struct err *e) LEAT_CHECKED;
void retraction_close(struct retraction *s);

// Notes an item that the current record has produced, and copies it into the record's arena.
void retraction_add(struct retraction *s, const struct event *ev, struct bytes key,
                    struct bytes content);
// Loads the source row's old items into s->was, and stores its new items from s->now. Call it in
// operator_type.row. Both lists stay valid until retraction_done.
int retraction_begin(struct retraction *s, const struct event *row, struct err *e) LEAT_CHECKED;
void retraction_done(struct retraction *s);
// Tests whether the row's earlier output may be unrecorded. Call it after retraction_begin.
bool retraction_is_unknown(const struct retraction *s);
// Returns LEAT_EKEY for the deletion of a row with unrecorded output. Call retraction_begin first.
int retraction_check(const struct retraction *s, const struct event *row,
                     struct err *e) LEAT_CHECKED;

// Returns the latest item with this key, in the order of retraction_after, or NULL.
const struct retraction_item *retraction_find(const struct retraction_item *items, size_t n,
                                              struct bytes key);
// Tests whether item a supersedes item b, comparing event time, then offset, then partition.
bool retraction_after(const struct retraction_item *a, const struct retraction_item *b);
// Copies the latest item with this key to *out and returns 1, or returns 0. Requires the index.
int retraction_visible(struct retraction *s, struct bytes key, struct retraction_item *out,
                       struct err *e) LEAT_CHECKED;
// Calls `each` for every item with this key; the item is valid only in the call. Needs the index.
int retraction_each(struct retraction *s, struct bytes key,
                    int (*each)(void *arg, const struct retraction_item *item), void *arg,
                    struct err *e) LEAT_CHECKED;
// Calls `each` for the latest item of every key. Without the index, it calls it for every item.
int retraction_each_visible(struct retraction *s,
                            int (*each)(void *arg, const struct retraction_item *item,
                                        struct err *e),
                            void *arg, struct err *e) LEAT_CHECKED;
// Calls `each` for every item of a sorted index: by key, and the latest of a key first.
int retraction_each_sorted(struct retraction *s,
                           int (*each)(void *arg, const struct retraction_item *item,
                                       struct err *e),
                           void *arg, struct err *e) LEAT_CHECKED;

#endif
