// SPDX-License-Identifier: Apache-2.0
//
// What all kinds of windows share: the functions, the shape of results, and how a group's key is
// stored in a state row.
//
// A result is an object: the key's parts, window_start, window_end, then the aggregates in the
// plan's order. In memory a group's key is encoded by group_key_encode, which cannot tell 1 from
// true or from 1.0; a fused table's column types may convert it too. In these cases the original
// parts are kept packed beside the key, as `exact`. Otherwise `exact` is empty.
//
// Keys that a column converts to one value, such as "7.5" and "7.50" in a decimal column, have one
// row, so they must be one group. They are therefore encoded as that value. Sessions, and expiring
// aggregates over a changelog, have stored their encoded keys, and keep the unconverted form.
// There, and in a column of type any, several spellings of a key cause a warning (key_spellings.h).
// So do true and 1 in one part. See key_scales.h for decimals from a changelog.
#ifndef LEAT_OPERATORS_WINDOWS_RESULTS_H
#define LEAT_OPERATORS_WINDOWS_RESULTS_H

#include "operators/cache/key_spellings.h"
#include "operators/support/base64_columns.h"
#include "operators/windows/functions.h"

struct results {
    struct operator *op;
    struct functions f;
    int n_key;           // number of parts of a key
    int n_fields;        // number of fields of a result
    struct bytes *names; // names of a result's fields
    struct state *state;
    bool fused;      // the state's rows are those of a table
    bool typed_keys; // the table of a fused state has key columns that convert their values
    enum logical *key_columns; // the column type of each part, if keys are converted; or NULL
    uint64_t *key_scales;      // for each part, as in key_scales.h; NULL if no part needs them
    bool has_stored_scales;    // key_scales includes those of all stored rows
    struct key_spellings spellings;
    struct base64_columns base64;
    const uint8_t *pending_mode;
    // The remaining fields are scratch space, which the operator uses too.
    struct buf key, blob, item;
    struct arena arena;
    struct arena names_arena; // holds the names of the key's fields
};

// In key_scales, marks a part whose column stores a decimal as its digits. Bit n is the scale n.
#define KEY_KEEPS_SCALE (UINT64_C(1) << 63)

int results_open(struct results *r, struct operator *o, struct err *e) LEAT_CHECKED;
void results_close(struct results *r); // may be called after a failed open
// Does what operator_type.conditions does.
void results_conditions(const struct results *r, struct diagnostics *out);

// Encodes the n_key parts into r->key.
int results_encode(struct results *r, const struct value *parts, struct err *e) LEAT_CHECKED;
// Gives a key as the table's columns convert it. Returns false if they do not.
bool results_stored_key(const struct results *r, const struct value *key, struct arena *a,
                        struct value *out);
// Encodes the event's key into r->key. LEAT_EKEY when it has none, or one that does not fit.
int results_key(struct results *r, const struct event *ev, const struct value **parts,
                struct err *e) LEAT_CHECKED;
// Writes the `exact` of a group that begins with these parts into r->blob.
int results_exact(struct results *r, const struct value *parts, struct err *e) LEAT_CHECKED;
// Gives the key's parts as the group's first record brought them.
void results_parts(const struct results *r, struct bytes key, struct bytes exact,
                   struct value *parts, struct arena *a);
// The key's parts as a state row has them, allocated in r->arena with room for one more.
struct value *results_row_parts(struct results *r, struct bytes key, struct bytes exact);

// These two write and read `exact` in a state blob: the number of parts as u8 (n_key or 0), then
// the parts. When reading, `parts` may be NULL, and `exact` points into `in`.
void results_pack_exact(const struct results *r, struct bytes exact, struct buf *out);
int results_unpack_exact(struct results *r, struct bytes *in, struct value *parts,
                         struct bytes *exact) LEAT_CHECKED;
// Calls key_spellings_sampled for a state row whose `exact` has been read, and thereby noted.
int results_sampled(struct results *r, const struct state_key *k, struct bytes exact);

// The group's present row for changes(), copied into the record's arena.
struct value results_row(struct results *r, struct value *parts, const void *acc, int64_t start,
                         int64_t end);
// The same, copied into `a`.
struct value results_row_in(struct results *r, struct value *parts, const void *acc, int64_t start,
                            int64_t end, struct arena *a);
// Sends the change that `cause` has made on OUT_CHANGES, unless the row is as it was. old: MISSING
// for a new row.
int results_changed(struct results *r, const struct event *cause, struct value *parts,
                    const struct value *old, const struct value *row, struct err *e) LEAT_CHECKED;

// The event of a window that has closed. It points into the arguments and into the arena.
struct event results_event(struct results *r, struct value *parts, const void *acc, int64_t start,
                           int64_t end, struct arena *a);
// Counts a record as late if its window is suppressed. Needs *pending_mode != 0.
int results_count_late(struct results *r, struct event *ev, int64_t end,
                       struct err *e) LEAT_CHECKED;
// Emits a window's event on OUT_FINAL, as a pending item (pending_items.h).
int results_emit_final(struct results *r, struct event *ev, int64_t start,
                       struct err *e) LEAT_CHECKED;

#endif
