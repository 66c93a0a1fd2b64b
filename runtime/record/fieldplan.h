// SPDX-License-Identifier: Apache-2.0
//
// The inside of a field plan: a tree of path steps. Private to runtime/record: the scanners of each
// format walk it beside the record's bytes, so that one pass fills every slot.
//
//   device, asset.site, items[1].sku:   device (0)   asset > site (1)   items > [1] > sku (2)
//
// A slot holds the value of one path for the current record; the numbers in parentheses are slots.
// A token is a value as the scanner found it, which may still point at undecoded bytes. Each slot
// is in one of three states (view.known):
//
//   SLOT_UNRESOLVED   there is no answer yet, as when the path asks for a member of a number.
//                     view_slot then walks the path itself, and words the error if there is one
//   SLOT_TOKEN        the slot holds a token, or MISSING when the record lacks the field
//   SLOT_FORCED       the slot holds the decoded value (value_force), and the token is kept in the
//                     second half of view.slots, for those who move the field
#ifndef LEAT_RECORD_FIELDPLAN_H
#define LEAT_RECORD_FIELDPLAN_H

#include "runtime/record/view.h"

enum { SLOT_UNRESOLVED, SLOT_TOKEN, SLOT_FORCED };
enum { FLOAT_DIGITS = 15 }; // numbers of this many digits survive a float unchanged

struct field_node {
    struct path_step step; // the step from the parent to this node
    int slot;              // the path's slot; -1 if the node only leads to others
    struct field_node *parent;
    struct field_node *child, *sibling;
    uint64_t names; // the name_bit of each child that is a member
};

struct fieldplan {
    struct arena arena;
    struct field_node root;
    struct field_node **by_slot;
    int n_slots, cap_slots;
    bool members; // whether all members of the root are wanted
};

// The members of the root, as tokens, in their order, duplicates included.
struct members {
    struct value_object object;
    size_t cap;
};

int members_grow(struct members *m, struct arena *a) LEAT_CHECKED;

// Adds a member, and returns the room for its value. NULL: there is no memory.
static inline struct value *members_add(struct members *m, struct bytes name, struct arena *a)
{
    if (m->object.n == m->cap && members_grow(m, a) != 0)
        return NULL;
    m->object.names[m->object.n] = name;
    return &m->object.values[m->object.n++];
}

// Where a scanner puts what it finds. May be NULL when there is no plan.
struct slots {
    struct value *values;
    uint8_t *known;
    struct arena *arena;
    struct members *members; // receives the members of the root; NULL if they are not wanted
};

static inline void token_set(struct value *out, enum value_type type, uint8_t format,
                             const uint8_t *p, const uint8_t *end)
{
    *out = value_of_words((uint64_t)format << 8 | type, (uintptr_t)p, (uint64_t)(end - p));
}

// One of 64 bits, by which most names that a plan lacks are told without a search.
static inline uint64_t name_bit(struct bytes name)
{
    return UINT64_C(1) << (name.n > 0 ? (name.p[0] + 8 * name.n) % 64 : 0);
}

// The scanners ask for every member, and a call would cost them more than the answer does.
static inline __attribute__((always_inline)) const struct field_node *
plan_member(const struct field_node *node, struct bytes name)
{
    if ((node->names & name_bit(name)) == 0)
        return NULL;
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        if (c->step.name.n == name.n && bytes_eq_short(c->step.name, name) &&
            c->step.name.p != NULL)
            return c;
    return NULL;
}

static inline const struct field_node *plan_element(const struct field_node *node, int64_t index)
{
    for (const struct field_node *c = node->child; c != NULL; c = c->sibling)
        if (c->step.name.p == NULL && c->step.index == index)
            return c;
    return NULL;
}

// Clears the slots of `node` before a member's value is read, so that a duplicate name leaves
// nothing of the earlier member.
void plan_forget(const struct field_node *node, struct slots *slots);
// Stores the token that was read at `node`. Paths that go on from there in a way that does not fit
// the token (a name in what is no object, an index in what is no array) become SLOT_UNRESOLVED.
// Paths that go on from nil stay missing.
void plan_found(const struct field_node *node, const struct value *token, struct slots *slots);

// --- formats ---

#define JSON_BYTES_MAX (UINT32_MAX / 2)

// Each scanner checks `raw` whole and gives the root's token; the slots below `root` (may be NULL)
// are filled on the way. LEAT_EDECODE with the byte position.
int json_scan(struct bytes raw, const struct field_node *root, struct slots *slots,
              struct value *out, struct err *e) LEAT_CHECKED;
// Like json_scan, by the way that knows all of JSON. `from` is 0, or else the position after a
// comma of the root object, up to which the members have been read.
int json_scan_from(struct bytes raw, size_t from, const struct field_node *root,
                   struct slots *slots, struct value *out, struct err *e) LEAT_CHECKED;
// Like json_scan; `f` is FORMAT_MSGPACK or FORMAT_STATE.
int msgpack_scan(enum format f, struct bytes raw, const struct field_node *root,
                 struct slots *slots, struct value *out, struct err *e) LEAT_CHECKED;

// Walking a checked document: *_open returns what follows its opening bytes, and *_next takes the
// next member or element off that `rest`. Names and values are tokens. *_next returns 1 for an item
// and 0 at the end.
struct bytes json_open(const struct value *doc);
int json_next(struct bytes *rest, bool object, struct value *name, struct value *out) LEAT_CHECKED;
struct bytes msgpack_open(const struct value *doc, uint32_t *count);
int msgpack_next(enum format f, struct bytes *rest, bool object, struct value *name,
                 struct value *out) LEAT_CHECKED;

// One step of value_iter with the name as a token too, so that it needs no arena.
int value_iter_raw(struct value_iter *it, struct value *name, struct value *out) LEAT_CHECKED;

// A decimal in FORMAT_STATE: an extension of 9 bytes, the scale and the big-endian integer. A
// value's `high` follows in 8 more bytes unless it is 0.
enum { MSGPACK_DECIMAL_TYPE = 100, MSGPACK_DECIMAL_BYTES = 9 };
// A token in FORMAT_STATE: an extension that holds the token's bytes. Its type says their format.
enum { MSGPACK_JSON_TOKEN = 110, MSGPACK_OWN_TOKEN = 111, MSGPACK_TYPED_TOKEN = 112 };
// A cleared member in FORMAT_STATE: an extension that holds its mark, and then a hidden
// member's bytes (cleared_fields.h).
enum { MSGPACK_MARK_FIELD = 1, MSGPACK_MARK_OTHERS = 2, MSGPACK_MARK_HIDDEN = 3 };
enum { MSGPACK_CLEARED = 113 };
// Takes one part of a typed token off `rest`. False when it is no scalar or untyped token.
bool msgpack_next_part(struct bytes *rest, struct value *out);
// Writes a composite key: as value_write_msgpack does, but with its tokens decoded.
int msgpack_write_key(const struct value *v, struct buf *out, struct err *e) LEAT_CHECKED;

// How deep a checked JSON document is nested.
int json_depth(struct bytes doc);

// Writes the text of an escaped token to `to` and returns its length, which is never more than the
// token's. With a NULL `to` it only counts.
size_t json_unescape(struct bytes token, uint8_t *to);
int json_force(struct value *v, struct arena *a, struct err *e) LEAT_CHECKED;
int msgpack_force(struct value *v, struct err *e) LEAT_CHECKED;

// How many members and elements the value has, at any depth; counting stops at `enough`. Only the
// heads are read, and `raw` need not be checked.
size_t msgpack_count_members(struct bytes raw, size_t enough);
bool msgpack_is_array(struct bytes raw);
// The token of a value that has been checked before. Its members are not looked at again.
struct value msgpack_checked(enum format f, struct bytes raw);

// Pieces of MessagePack in their shortest form, and how many bytes they take.
void msgpack_put_text(struct buf *out, struct bytes text);
void msgpack_put_container_head(struct buf *out, bool object, size_t n);

static inline size_t msgpack_text_size(size_t n)
{
    return n + (n < 32 ? 1 : n <= UINT8_MAX ? 2 : n <= UINT16_MAX ? 3 : 5);
}

static inline size_t msgpack_container_head_size(size_t n)
{
    return n < 16 ? 1 : n <= UINT16_MAX ? 3 : 5;
}

#endif
