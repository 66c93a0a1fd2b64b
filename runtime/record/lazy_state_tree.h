// SPDX-License-Identifier: Apache-2.0
//
// A lazily unpacked tree over a FORMAT_STATE value, so that one member (a field or list element)
// can be read or changed without scanning the others.
//
// A tree starts as one slot with the packed bytes. A large object or list is opened on first
// access: it becomes a node with a slot for each member. Everything else stays packed.
//
//   slot -> node  "count"  packed
//                 "last"   packed         a small object
//                 "seen"   slot -> node   "a"  packed
//                                         "b"  packed  ...
//
// Whether a value is unpacked into a node depends only on the value, not on earlier edits, so a
// tree behaves exactly like one recreated from its bytes. All of a tree's memory is in one arena,
// and data replaced by an edit stays there until the arena is reset.
#ifndef LEAT_RECORD_LAZY_STATE_TREE_H
#define LEAT_RECORD_LAZY_STATE_TREE_H

#include "runtime/record/value.h"

// An object or list is unpacked once it has this many members (at any depth) or this many bytes.
enum { TREE_LARGE_MEMBERS = 64, TREE_LARGE_BYTES = 8192 };

struct tree_slot {
    const uint8_t *p;       // the field's name, followed by its value as MessagePack
    uint32_t n_name;        // bytes of the name; 0 in a list
    uint32_t n_packed;      // length of the encoded value; stale once `node` is edited
    struct tree_node *node; // the unpacked value; NULL until tree_open
};

struct tree_node {
    struct tree_node *parent; // NULL for the root
    struct tree_slot *slots;  // the list's elements, or the object's fields sorted by name
    size_t n;
    size_t room_before, room_after; // spare capacity before and after `slots`
    size_t bytes;                   // packed size of all members, including names
    bool list;
    bool edited; // this node or a descendant has been edited
};

struct tree {
    struct arena *arena;
    struct tree_slot root;
};

enum tree_change { TREE_SET, TREE_INSERT, TREE_REMOVE };

struct tree_edit {
    enum tree_change change;
    struct tree_node *node;
    struct bytes name;    // name of the field to edit, if `node` is an object
    size_t at;            // index of the element to edit, from 0, if `node` is a list
    struct bytes packed;  // the new value, validly encoded; unused by TREE_REMOVE
    struct tree_slot old; // the slot that tree_apply replaced or removed
};

// Returns whether the encoded value is an object or list large enough to be unpacked into a node.
bool tree_is_large(struct bytes packed);
// Lists the fields of a checked object that needs no tree, in `out`, which has room for `max`. They
// are tokens that point into a copy in `a`. Returns false if there are more.
bool tree_small_fields(const struct value *doc, struct arena *a, size_t max,
                       struct value_object *out);
struct tree *tree_new(struct bytes packed, struct arena *a);

// Unpacks the object or list in slot `s` of `parent` (NULL for the root). Returns NULL if it is
// small, corrupt, or an object with a null field or unsorted names, as a stored record may be.
struct tree_node *tree_open(struct tree *t, struct tree_node *parent, struct tree_slot *s);
// Returns an object's field, or NULL. Editing the node invalidates the pointer.
struct tree_slot *tree_find(const struct tree_node *node, struct bytes name);

static inline struct bytes tree_name(const struct tree_slot *s)
{
    return bytes_of(s->p, s->n_name);
}

// Returns the slot's packed value: the tree's own bytes, or after an edit a new copy in `a`.
struct bytes tree_packed(const struct tree_slot *s, struct arena *a);
// Returns the slot's value, equal to value_decode of tree_packed.
struct value tree_value(const struct tree_slot *s, struct arena *a);
// Returns the size of tree_packed's result, in constant time.
size_t tree_size(const struct tree_slot *s);

// Applies an edit, copying its name and value.
void tree_apply(struct tree *t, struct tree_edit *edit);
// Undoes the most recent edit that is still applied.
void tree_undo(struct tree *t, const struct tree_edit *edit);

#endif
