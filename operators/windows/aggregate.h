// SPDX-License-Identifier: Apache-2.0
//
// The internals of the aggregate operator, shared by its files: aggregate.c (records in, rows out),
// aggregate_changelog.c (records of changelogs), awaited.c (reads that are put off), close.c
// (windows that end) and lives.c (groups that expire).
#ifndef LEAT_OPERATORS_WINDOWS_AGGREGATE_H
#define LEAT_OPERATORS_WINDOWS_AGGREGATE_H

#include "operators/cache/groups.h"
#include "operators/operators.h"
#include "operators/windows/results.h"
#include "operators/support/retraction_state.h"

struct aggregate {
    struct operator op;
    const struct plan_window *window;
    int64_t recent_start, recent_end; // the tumbling window of the last record; equal: none
    struct results r;
    bool stale; // the open windows are not known and must be found in the state
    struct groups groups;
    struct group_window **closing; // windows closed in this step and not yet flushed, in order
    size_t n_closing, cap_closing;
    struct {
        size_t n;           // number of groups
        struct buf records; // the records that they have counted
        struct arena arena; // those arguments of the records that are not plain numbers
    } awaited;              // the groups of this step whose reads were put off (awaited.h)
    size_t n_counted;       // how often this step has counted a record into a group
    bool cache_missed;      // the last step took many groups in, and found few in memory
    size_t close_rows;      // a closing window is read from state in pieces of this many rows
    bool writes_at_close;   // a window with as many groups is written when it closes (close.c)
    int64_t ttl_ms;         // how long an unused group without a window is kept; 0: for ever
    struct buf lives;       // old accumulators of groups that began anew in this step (lives.c)
    int64_t first_end;      // no group that has begun since the last flush expires before this
    // The remaining fields are used by aggregate_changelog.c.
    bool of_rows; // the records are rows of a changelog, and replace their earlier versions
    struct retraction standing;
    struct touched *touched; // the groups that the current record has changed
    size_t n_touched, cap_touched;
    int64_t row_time; // event time of the changelog record that is being applied
};

// Sets close_rows, so that tests can close a window in pieces of any size.
void aggregate_limits(struct operator *o, size_t close_rows);

// Encodes the key of a state row into g->r.key, and finds its `exact` in the blob.
int aggregate_row_key(struct aggregate *g, const struct state_key *k, struct bytes blob,
                      struct bytes *exact, struct err *e) LEAT_CHECKED;
// Fills an empty group from its blob.
int aggregate_unpack(struct aggregate *g, struct group *group, struct bytes blob,
                     struct err *e) LEAT_CHECKED;
// Writes the group's row if that is needed. With `closed`, the row's state is cleared.
int aggregate_put(struct aggregate *g, const struct group_window *w, struct group *group,
                  bool closed, struct err *e) LEAT_CHECKED;

// Does what aggregate_put does for all groups in `items`, and inserts new rows in batches.
int aggregate_put_all(struct aggregate *g, const struct group_window *w,
                      const struct keysort_item *items, size_t n, bool closed,
                      struct err *e) LEAT_CHECKED;

// Reads the row of a group that has just been added, whose key is in g->r.key.
int aggregate_read_group(struct aggregate *g, const struct group_window *w, struct group *group,
                         const struct value *parts, struct err *e) LEAT_CHECKED;
// Empties the cache and finds the open windows in the state.
int aggregate_reload(struct aggregate *g, struct err *e) LEAT_CHECKED;

uint64_t aggregate_hash(struct bytes key);
// Finds the group of g->r.key in memory or in the state, or adds an empty one. GROUP_PRESENT tells
// whether it has counted anything.
int aggregate_fetch(struct aggregate *g, struct group_window *w, uint64_t hash,
                    const struct value *parts, struct group **out, struct err *e) LEAT_CHECKED;
// Keeps the key's parts as the group's first record brought them.
int aggregate_begin(struct aggregate *g, struct group *group, const struct value *parts,
                    struct err *e) LEAT_CHECKED;
// The group's row as changes() shows it; MISSING when the group has counted nothing.
struct value aggregate_row_now(struct aggregate *g, const struct group *group, int64_t start);
// Emits the change from `old` to the group's present row on OUT_CHANGES, if they differ.
int aggregate_changed(struct aggregate *g, const struct group *group, int64_t start,
                      const struct value *old, const struct event *ev, struct err *e) LEAT_CHECKED;

// --- aggregate_changelog.c ---

// The number of members of a group that was stored without one: too large ever to reach zero.
#define MEMBERS_UNKNOWN (INT64_C(1) << 62)
// Where the group keeps the number of source rows that it counts.
int64_t *group_members(const struct aggregate *g, struct group *group);
int aggregate_rows_open(struct aggregate *g, struct err *e) LEAT_CHECKED;
void aggregate_rows_close(struct aggregate *g);
int aggregate_rows_process(struct aggregate *g, struct event *ev, struct err *e) LEAT_CHECKED;
int aggregate_row(struct operator *o, const struct event *row, struct err *e) LEAT_CHECKED;
// Prepares a group for writing: counts its rows again if it is GROUP_RECOMPUTE. Returns 1 when it
// has no rows left.
int aggregate_rows_settle(struct aggregate *g, struct group *group, struct err *e) LEAT_CHECKED;

// --- lives.c ---

// Where the group keeps the latest event time that it has counted.
int64_t *group_touched(const struct aggregate *g, struct group *group);
// Whether the group's ttl has passed.
bool group_is_over(const struct aggregate *g, struct group *group, int64_t time);
// Empties the group, with undo.
void group_begin_anew(struct aggregate *g, struct group *group);
// Begins an expired group anew for a record, after emitting its deletion on OUT_CHANGES.
int group_expire(struct aggregate *g, struct group *group, struct err *e) LEAT_CHECKED;
// Notes that the group has counted a record of this time; `first`: it is the group's first.
void group_touch(struct aggregate *g, struct group *group, int64_t time, bool first);
// The watermark at which lives_sweep has rows of expired groups to remove.
int64_t lives_due(struct aggregate *g);
int lives_sweep(struct aggregate *g, struct err *e) LEAT_CHECKED;
// Returns whether changes() is read, and gets a deletion for each expiry.
bool lives_emits(const struct aggregate *g);
// If lives_emits: deletes the groups that expire up to w, and emits each deletion.
int lives_emit(struct aggregate *g, int64_t w, struct err *e) LEAT_CHECKED;
void lives_clear(struct aggregate *g); // frees `lives` after a commit or an abort

// --- close.c ---

// Tests whether nothing in the plan can notice when, within a step, an aggregate writes its rows.
bool aggregate_may_write_early(const struct plan *p);
// Closes the first window: emits its groups in key order and leaves their rows to the flush.
// Returns 1 when the operator has paused.
int aggregate_close_first(struct aggregate *g, struct err *e) LEAT_CHECKED;
// The hook `resume`: brings the key's groups back that were kept open for a parked record.
int aggregate_resume(struct operator *o, const struct value *key, int64_t since,
                     struct err *e) LEAT_CHECKED;
// Writes the rows of the closed windows and frees the windows.
int aggregate_flush_closing(struct aggregate *g, struct err *e) LEAT_CHECKED;
void aggregate_drop_closing(struct aggregate *g);

#endif
