// SPDX-License-Identifier: Apache-2.0
//
// An operator's side of the handover between two versions of a job. A pending item is something
// that an operator will act on later: a timer, a deadline, a buffered record, an open window, or
// the unmatched record of an outer join. Its operator, key and name identify it in every version
// (jobs/deploy/rebuild/pending_handover.h has the rules).
//
// An operator calls these functions only while *pending_mode(o) is nonzero, which is the case:
//
//   in shadow mode   if the versions may differ in the operator's items. The calls are then logged
//   after a switch   while the job has suppressed items, whose outputs are already published
//
// A timer or a buffered record is suppressed by a mark of its own, and a window or an unmatched
// record by its operator's firing bound (jobs/deploy/rebuild/firing_bounds.h). An unmatched record
// that the old version has paired may lie beyond the firing bound, and then has a mark. A
// suppressed item passes its mark on to the timers and buffered records that it creates, unless
// those lie beyond their own firing bound.
#ifndef LEAT_ENGINE_DEPLOY_PENDING_ITEMS_H
#define LEAT_ENGINE_DEPLOY_PENDING_ITEMS_H

#include "runtime/engine/operator.h"

// How the name of an unmatched record begins.
#define UNMATCHED_LEFT "left "
#define UNMATCHED_RIGHT "right "

// The kinds from PENDING_RECORD on fire only once. Those after it are suppressed by a firing bound.
enum pending_kind {
    PENDING_TIMER,
    PENDING_DEADLINE,
    PENDING_RECORD,
    PENDING_WINDOW,
    PENDING_UNMATCHED,
    PENDING_KINDS
};
// An operator has a second firing bound for deadlines, or for the right side of a join.
enum { PENDING_LANES = 2 };

struct pending_item {
    enum pending_kind kind;
    struct bytes key, name; // a record's position is its key
    int64_t at;             // a window's end, and the time of any other item
};

static inline int pending_lane(const struct pending_item *x)
{
    return x->kind == PENDING_DEADLINE ||
           (x->kind == PENDING_UNMATCHED && bytes_starts(x->name, BYTES_LIT(UNMATCHED_RIGHT)));
}

// The item that is firing, if one is.
struct pending_scope {
    size_t firing;     // 1 + the index of its event in the log; 0: none
    bool drops;        // it is suppressed and no record, so its outputs are taken back
    bool is_published; // it is a suppressed record, which runs with outputs.is_published
    bool retimes;      // what it emits may have had another time in the old version
    // A row that a suppressed item has changed is running, so events that are made of it are
    // dropped.
    bool only_rows;
};

// The result is valid until the operator is closed.
const uint8_t *pending_mode(const struct operator *o);

// These name an item. The result points into `scratch`, and into `name`.
struct pending_item pending_timer(const struct value *key, struct bytes name, bool deadline,
                                  int64_t at, struct buf *scratch);
struct pending_item pending_record(const struct event *ev, struct buf *scratch);
struct pending_item pending_window(const struct value *key, int64_t start, int64_t end,
                                   struct buf *scratch);
struct pending_item pending_unmatched(const struct value *key, bool is_right, int64_t time,
                                      struct buf *scratch);
// Returns the key of an item's NUMBER_SUPPRESSED_ITEM or NUMBER_SUPPRESSED_EXCEPT.
struct number_key pending_number(enum number_kind kind, const char *op,
                                 const struct pending_item *x, struct buf *scratch);

// Notes that the running record `ev` has been buffered, or has set or cancelled a timer. That timer
// is then no longer suppressed, unless a suppressed item is running.
int pending_change(struct operator *o, const struct pending_item *x, bool cancels,
                   const struct event *ev, struct err *e) LEAT_CHECKED;
// Removes the mark, if any, of an unmatched record that has found a partner.
int pending_drop_mark(struct operator *o, const struct pending_item *x, struct err *e) LEAT_CHECKED;
// What is emitted between these two calls belongs to the item. Call pending_end after an error too.
int pending_begin(struct operator *o, const struct pending_item *x, struct pending_scope *outer,
                  struct err *e) LEAT_CHECKED;
void pending_end(struct operator *o, struct pending_scope outer);
// Emits `ev` as the result of the item.
static inline int pending_emit(struct operator *o, const struct pending_item *x,
                               enum plan_port port, struct event *ev, struct err *e)
{
    struct pending_scope outer;
    int rc = pending_begin(o, x, &outer, e);

    if (rc == 0)
        rc = operator_emit(o, port, ev, e);
    pending_end(o, outer);
    return rc;
}
// Lets a suppressed timer reach keyed outputs until pending_end, and returns true. Returns false if
// no suppressed timer is firing. It may be called in any mode.
bool pending_allow_rows(struct operator *o, struct pending_scope *outer);
// Counts the running record `ev` as late if it is new, and adds to a window or an unmatched record
// that is suppressed. Only the kind, the lane and the time of `x` matter.
int pending_count_late(struct operator *o, const struct pending_item *x, struct event *ev,
                       struct err *e) LEAT_CHECKED;

// Read-only access to the state tables of a job database, which may be that of another version.
// A table that does not exist has no rows and no key parts.
struct stored_state {
    // Returns the number of key parts of the state with this id.
    int (*count_key_parts)(struct stored_state *s, const char *id, bool windowed, struct err *e);
    // Calls `each` for all rows, in the order of the table. A result other than 0 is passed on.
    int (*scan)(struct stored_state *s, const char *id, bool windowed,
                int (*each)(void *arg, const struct state_key *k, struct bytes blob), void *arg,
                struct err *e);
    // Like scan, for the open windows of an aggregate that is fused with `table`. Those that start
    // before `from` may be left out unless a record is parked. *n_key is set first.
    int (*scan_fused)(struct stored_state *s, const char *table, int64_t from, int *n_key,
                      int (*each)(void *arg, const struct state_key *k, struct bytes blob),
                      void *arg, struct err *e);
    // Returns 1 and the number with this key, or 0.
    int (*number_get)(struct stored_state *s, struct number_key key, int64_t *v, struct err *e);
};

#endif
