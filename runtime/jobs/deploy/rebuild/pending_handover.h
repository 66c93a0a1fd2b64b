// SPDX-License-Identifier: Apache-2.0
//
// Hands over timers, deadlines and sorted records (engine/deploy/pending_items.h), so that each has
// its effect once. When both versions are halted at the same offsets, their items are matched by
// name:
//
//   old version     new version                     fate       at the switchover
//   pending         pending                         CONTINUES
//   pending         has fired it in shadow mode     PUBLISHED  the outputs of its last firing
//   pending         neither                         LOST       an objection
//   none, or it is  pending                         SUPPRESSED it will fire without outputs
//   suppressed
//   none            pending, under a new operator
//                   or a name that is new           CONTINUES
//
// Suppressing is an objection too, unless the old version is known to have had the item. An item
// with an unprocessed cause (projections/deploy/shadow_pending_items.h) is never lost, and is
// PUBLISHED if fired. It is suppressed only if the old version has suppressed or paired it. Without
// RULE_CHANGE_CHECKS an objection is only a warning, so such an item CONTINUES instead.
//
// Windows and the unmatched records of joins are decided by time (firing_bounds.h). An
// unmatched record that the old version has paired is suppressed by name. The records in a buffer
// that only the new version has are suppressed, if it leads to an output of the old one.
//
// An item that continues at another time is an objection if it may set itself again, since the old
// version does not store how often it has fired, or if its time may come from the wall clock.
//
// So is an UNCERTAIN item, which may cover other records in each version (pending_splits.h).
//
// An earlier version may already have published the outputs of a parked record. No version stores
// which of that record's items have had their effect, so it is an objection unless both have it and
// equal code. It is an objection too if a parked record has postponed a window only in the new
// version, since the old one has then published it.
//
// An operator is watched only if it or its upstream has changed or reads the clock, the old version
// has parked records, or it has suppressed items. The outputs of its firings wait in _leat_owed.
// When they are many, those of items that the old version no longer has are dropped.
//
// A timer's name is new if it is a string in the new code only. If the input of unchanged timer
// code has changed, and the new version has fired a timer that the old one has pending, the old
// timer may be a later one. That is an objection. The firing is published, unless only a `where`
// has changed.
//
// The rows that a suppressed item changes still reach keyed outputs. Its pairs in a stream join are
// not published, and a timer that it sets further on may fire a second time.
#ifndef LEAT_JOBS_DEPLOY_REBUILD_PENDING_HANDOVER_H
#define LEAT_JOBS_DEPLOY_REBUILD_PENDING_HANDOVER_H

#include "projections/deploy/table_diff.h"
#include "runtime/engine/deploy/pending_log.h"

struct db;
struct pending_handover;
struct pending_row;

// An UNCERTAIN item is also counted as one that CONTINUES, is PUBLISHED or is SUPPRESSED.
enum pending_fate {
    FATE_CONTINUES,
    FATE_PUBLISHED,
    FATE_SUPPRESSED,
    FATE_LOST,
    FATE_UNCERTAIN,
    FATES
};
enum { FATE_EXAMPLES_MAX = 3, EXAMPLE_TEXT_BYTES = 80 };

struct pending_example {
    enum pending_kind kind;
    char op[EXAMPLE_TEXT_BYTES], key[EXAMPLE_TEXT_BYTES], name[EXAMPLE_TEXT_BYTES];
    int64_t at;
};

struct pending_report {
    int64_t counts[PENDING_KINDS][FATES];
    int64_t unsure[PENDING_KINDS]; // the suppressed items that the old version may never have had
    int64_t doubtful; // the published timers and deadlines that the old version may have fired too
    int64_t finished; // the published ones that may have set themselves again, and fired repeatedly
    // The items that continue at another time, and may set themselves again or depend on the clock.
    int64_t repeating[PENDING_KINDS], by_clock[PENDING_KINDS];
    // An output of events that published or suppressed timers cause indirectly, or 0.
    int unowned_line;
    int refiring_line; // a :process whose timers may be set again by suppressed items, or 0
    int unpaired_line; // a stream join in which published items may have waited for a partner, or 0
    int published_line; // an operator after parked records that are already published, or 0
    struct pending_example examples[FATES][FATE_EXAMPLES_MAX];
    int n_examples[FATES];
};

struct pending_handover_config {
    const struct plan *plan;
    const struct version_changes *changes; // must outlive the handover
    struct store *store;
    struct db *old_db;
    const int64_t *old_now; // the wall-clock time of the old version's last step
    bool is_checked;        // whether RULE_CHANGE_CHECKS applies
    bool is_migrated;       // a backfill has run the changed operators (backfill_firings.h)
    // Tests whether the old version has yet to run the input record at this position.
    bool (*is_unprocessed)(void *arg, struct bytes position);
    void *arg;
};

struct pending_handover *pending_handover_new(void);
void pending_handover_free(struct pending_handover *h); // accepts NULL
// Notes which names the old code can give its timers. Without this call, it can give any.
void pending_handover_read_old_code(struct pending_handover *h, const struct plan *old);
int pending_handover_open(struct pending_handover *h, const struct pending_handover_config *c,
                          struct err *e) LEAT_CHECKED;
// Returns the flags of the watched nodes, which stay valid and up to date.
const bool *pending_handover_watched(const struct pending_handover *h);
void pending_handover_watch_all(struct pending_handover *h);

// The remaining functions need an open transaction.

// Stores the events of a step, and numbers its firings.
int pending_handover_take(struct pending_handover *h, struct pending_log *log,
                          struct err *e) LEAT_CHECKED;
// Tests whether so many firings are stored that a match is worth its cost.
bool pending_handover_wants_match(const struct pending_handover *h);
// Begins a match. Unless both versions are `halted`, it only finds the firings that may be
// unpublished.
int pending_handover_match(struct pending_handover *h, bool halted, struct err *e) LEAT_CHECKED;
// Returns 1 if the firing's outputs are unpublished, and otherwise 0. `is_published` says that the
// old version has published one of them, so that the item which it still has is a later one.
int pending_handover_is_unpublished(struct pending_handover *h, int64_t firing, bool is_published,
                                    struct err *e) LEAT_CHECKED;
// Ends the match. With `out`, which needs halted versions, it reports the fates and suppresses
// items.
int pending_handover_end_match(struct pending_handover *h, struct pending_report *out,
                               struct err *e) LEAT_CHECKED;

// Returns the name of the kind in reports, such as "buffered_records".
const char *pending_kind_field(enum pending_kind kind);
// Counts the item, and keeps it if examples are lacking.
void pending_report_add(struct pending_report *out, enum pending_fate fate,
                        const struct pending_row *r);
// Lists what the user must approve.
// `from` is the version_name of the running version.
void pending_report_objections(const struct pending_report *r, const char *from,
                               struct diagnostics *out);
// Appends the member "pending".
void pending_report_write(const struct pending_report *r, bool with_examples, struct buf *json);

#endif
