// SPDX-License-Identifier: Apache-2.0
//
// A view over one record value, and the field plan that says which paths will be read.
//
// All expressions on one stream add their paths to one field plan at load. At run time view_scan
// goes over the record's bytes once, checks them whole, and leaves each planned path's token in its
// slot; a slot is decoded when it is first asked for and memoised. Lua reads through the same view,
// planned or not. Over a built value (after select, map, aggregate) the same slots are resolved by
// walking the members.
#ifndef LEAT_RECORD_VIEW_H
#define LEAT_RECORD_VIEW_H

#include "runtime/record/value.h"

// One step of a path: a member (name) or, when name is BYTES_NULL, an element (index, from 1).
struct path_step {
    struct bytes name;
    int64_t index;
};

struct fieldplan;

struct fieldplan *fieldplan_new(void);
void fieldplan_free(struct fieldplan *p);
// The slot of the path, added if new. The steps are copied. Only before the first view_* of the
// plan.
int fieldplan_add(struct fieldplan *p, const struct path_step *steps, size_t n);
// Announces that members of the record itself will be asked for by name (view_member).
void fieldplan_add_members(struct fieldplan *p);
int fieldplan_slots(const struct fieldplan *p);
// The slot of a member of the record itself, or -1 if the plan has none for it.
int fieldplan_member_slot(const struct fieldplan *p, struct bytes name);

struct view {
    const struct fieldplan *plan; // NULL: no slots
    struct arena *arena;          // lives as long as the view
    struct value root;            // MISSING for a tombstone
    struct bytes raw;    // the original bytes while the value is untouched, else BYTES_NULL
    enum format format;  // the format of `raw`
    bool is_altered;     // schema resolution has replaced or rounded a value that the job reads
    struct value *slots; // one value for each slot of the plan, then their tokens (fieldplan.h)
    uint8_t *known;      // per slot: how far it is decoded (fieldplan.h)
    // The members of an encoded root, as tokens; made by the first view_member.
    struct value_object *members;
    struct name_index *names; // an index of `members` if there are many; made when first needed
};

// Makes a view over encoded bytes; BYTES_NULL raw is a tombstone (root missing). LEAT_EDECODE with
// the byte position.
int view_scan(struct view *v, const struct fieldplan *plan, enum format f, struct bytes raw,
              struct arena *a, struct err *e) LEAT_CHECKED;
// Makes a view over a built value; `root` must live as long as the arena.
void view_of(struct view *v, const struct fieldplan *plan, struct value root, struct arena *a);
// Saves the search for members of a built root: slots[i] is the fieldplan_member_slot of the i-th.
void view_place_members(struct view *v, const int *slots);

// The planned field, forced. Missing paths and paths through nil give VALUE_MISSING; a step into a
// scalar is LEAT_ETYPE.
int view_slot(struct view *v, int slot, struct value *out, struct err *e) LEAT_CHECKED;
// The planned field as it came, for a caller that only moves it: it is not forced.
int view_slot_token(struct view *v, int slot, struct value *out, struct err *e) LEAT_CHECKED;
// value_written of the planned field.
bool view_written(struct view *v, int slot, bool decimal, struct value *out);
// A planned top-level field of a scanned object as it stands there: MISSING, or a token.
struct value *view_token(struct view *v, int slot);
// Replaces a planned field that the record has: from now on every way of reading it gives `value`.
// The original bytes stay as they are.
int view_replace(struct view *v, int slot, struct value value, struct err *e) LEAT_CHECKED;
// Any top-level member, planned or not: forced, or as it came.
int view_member_token(struct view *v, struct bytes name, struct value *out,
                      struct err *e) LEAT_CHECKED;
int view_member(struct view *v, struct bytes name, struct value *out, struct err *e) LEAT_CHECKED;

#endif
