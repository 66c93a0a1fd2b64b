// SPDX-License-Identifier: Apache-2.0
//
// An intrusive ordered set of byte strings, implemented as a treap. Every operation takes expected
// logarithmic time and allocates nothing. A zeroed set is empty, and needs no cleanup.
#ifndef LEAT_BASE_ORDERED_SET_H
#define LEAT_BASE_ORDERED_SET_H

#include "runtime/base/bytes.h"

struct ordered_node {
    struct ordered_node *left, *right;
    struct bytes key; // borrowed bytes while the node is in a set; otherwise null
};

struct ordered_set {
    struct ordered_node *root;
};

// Adds a node under a key that is not in the set. The key must not change until it is removed.
void ordered_set_add(struct ordered_set *s, struct ordered_node *node, struct bytes key);
// Removes a node. Does nothing if the node is zeroed or was already removed.
void ordered_set_remove(struct ordered_set *s, struct ordered_node *node);
// Returns the node with this key, or NULL.
struct ordered_node *ordered_set_find(const struct ordered_set *s, struct bytes key);
// Returns the node with the smallest key above `key`, or NULL. BYTES_NULL selects the first node.
struct ordered_node *ordered_set_after(const struct ordered_set *s, struct bytes key);

#endif
