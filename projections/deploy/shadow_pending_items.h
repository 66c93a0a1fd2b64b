// SPDX-License-Identifier: Apache-2.0
//
// The table _leat_pending, in which a shadow version matches its pending items with those of the
// primary version (jobs/deploy/rebuild/pending_handover.h). All functions need an open transaction.
//
// Between two matches, an item has a row only if it has fired, or if it may have an
// *unprocessed cause*, which the column `debt` stores: it was set or cancelled by a record or an
// item that the primary version has yet to run.
#ifndef LEAT_PROJECTIONS_DEPLOY_SHADOW_PENDING_ITEMS_H
#define LEAT_PROJECTIONS_DEPLOY_SHADOW_PENDING_ITEMS_H

#include "runtime/engine/deploy/pending_items.h"
#include "runtime/engine/store.h"

struct db;
struct pending_table;

// ITEM_PAIRED is for the record of a stream join that has found a partner.
enum pending_presence { ITEM_ABSENT, ITEM_PENDING, ITEM_SUPPRESSED, ITEM_PAIRED };

struct pending_row {
    struct bytes op;
    struct pending_item item;
    enum pending_presence in_old;
    int64_t in_new; // buffered records may share a name
    bool has_fired, has_unprocessed_cause;
    bool has_moved; // both versions have this timer or deadline, at different times
};

// How the state of a key in the new version compares with that in the old one.
enum state_match {
    STATE_OTHER_FIELDS, // one has further fields, or the new version lacks the key
    STATE_OTHER_VALUES, // a common field differs, or each has its own fields, as after a renaming
    STATE_SAME
};

struct state_digest {
    uint64_t hash; // of the fields that both versions may have
    bool has_own_fields;
};

struct pending_table *pending_table_new(struct store *s);
void pending_table_free(struct pending_table *t); // accepts NULL
struct db *pending_table_db(const struct pending_table *t);
// Returns 1 if the operator has a row, and otherwise 0.
int pending_table_has(struct pending_table *t, const char *op, struct err *e) LEAT_CHECKED;

// --- in a step ---

// Notes that a timer was set or cancelled, inside the firing `parent` or 0, by the record `cause`
// or BYTES_NULL. Its last firing no longer counts, unless this follows from such a record or from
// another item, which the primary version may still have pending. The last firing then keeps its
// row, under a name of its own.
int pending_table_change(struct pending_table *t, const char *op, const struct pending_item *x,
                         int64_t parent, struct bytes cause, struct err *e) LEAT_CHECKED;
// Notes a firing under the new number *firing. Buffered records with one name share the number of
// the first, which is then stored in *firing.
int pending_table_fire(struct pending_table *t, const char *op, const struct pending_item *x,
                       int64_t parent, int64_t *firing, struct err *e) LEAT_CHECKED;

// --- a match, in this order ---

// Forgets the last match, and the causes for which `is_unprocessed` returns false.
int pending_table_begin(struct pending_table *t,
                        bool (*is_unprocessed)(void *arg, struct bytes cause), void *arg,
                        struct err *e) LEAT_CHECKED;
// Notes an item of the old version. Without `adds`, only an existing row is changed.
int pending_table_put_old(struct pending_table *t, const char *op, const struct pending_item *x,
                          enum pending_presence presence, bool adds, struct err *e) LEAT_CHECKED;
int pending_table_put_new(struct pending_table *t, const char *op, const struct pending_item *x,
                          struct err *e) LEAT_CHECKED;
// Notes as pending in the old version what has fired by event time after `fired_until`, under a
// name that matches the GLOB pattern `names`.
int pending_table_put_unreached(struct pending_table *t, const char *op, const char *names,
                                int64_t fired_until, struct err *e) LEAT_CHECKED;
// Notes that the old version has had the firings of this kind up to `fired_until`.
int pending_table_put_reached(struct pending_table *t, const char *op, enum pending_kind kind,
                              int64_t fired_until, struct err *e) LEAT_CHECKED;
// Notes as pending in the old version the sessions that have fired and start within its session.
int pending_table_put_parts(struct pending_table *t, const char *op, const struct pending_item *x,
                            struct err *e) LEAT_CHECKED;
// Notes a key's state, first for the old version and then for the new one.
int pending_table_put_state(struct pending_table *t, const char *op, struct bytes key,
                            struct state_digest state, bool is_old, struct err *e) LEAT_CHECKED;
// Gives an unprocessed cause to the items that unpublished firings have set or caused.
int pending_table_inherit(struct pending_table *t, struct err *e) LEAT_CHECKED;
// Returns 1 if the outputs of the firing are unpublished, and otherwise 0.
int pending_table_is_unpublished(struct pending_table *t, int64_t firing,
                                 struct err *e) LEAT_CHECKED;
// Makes a timer's firing no longer count. Returns 1, or 0 for other items or one with an
// unprocessed cause.
int pending_table_discard(struct pending_table *t, int64_t firing, struct err *e) LEAT_CHECKED;
// Calls `each` for all rows. A result other than 0 ends the loop, and is passed on.
int pending_table_each(struct pending_table *t, int (*each)(void *arg, const struct pending_row *r),
                       void *arg, struct err *e) LEAT_CHECKED;
// For a row that only one version has: returns 1 if only the other has a row with the same key.
int pending_table_has_counterpart(struct pending_table *t, const struct pending_row *r,
                                  struct err *e) LEAT_CHECKED;
// Returns 1 if the old version has a noted state for the row's key that matches worse than
// STATE_SAME, but no worse than `least`.
int pending_table_has_other_state(struct pending_table *t, const struct pending_row *r,
                                  enum state_match least, struct err *e) LEAT_CHECKED;
// Returns 1 if a table has other rows in `old`, as far as these columns show. Both versions must
// have them.
int pending_table_has_other_rows(struct pending_table *t, struct db *old, const char *table,
                                 const char *const *columns, int n_columns,
                                 struct err *e) LEAT_CHECKED;
// Returns 1 if the row's session starts by `latest`, and either has fired, or starts before all of
// its key that the old version has pending.
int pending_table_may_have_closed(struct pending_table *t, const struct pending_row *r,
                                  int64_t latest, struct err *e) LEAT_CHECKED;
// Deletes the rows that no later match needs.
int pending_table_end(struct pending_table *t, struct err *e) LEAT_CHECKED;

// Deletes the marks and firing bounds of all suppressed items.
int pending_table_clear_suppressed(struct pending_table *t, struct err *e) LEAT_CHECKED;
// Lists the operator's timers that have fired and are parked in the database `db`.
int pending_parked_timers(struct db *db, const char *op,
                          int (*each)(void *arg, const struct pending_item *x), void *arg,
                          struct err *e) LEAT_CHECKED;
// Returns 1 if the result of the operator's window is a parked record in `db`, and otherwise 0.
int pending_is_parked_window(struct db *db, const char *op, const struct pending_item *x,
                             struct err *e) LEAT_CHECKED;
// Calls `each` for all entries at which `db` has parked records. An earlier version has already
// published the outputs of `n_published` of those.
int pending_parked_entries(struct db *db,
                           void (*each)(void *arg, const char *entry, int64_t n_published),
                           void *arg, struct err *e) LEAT_CHECKED;

#endif
