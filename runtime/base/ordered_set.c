// SPDX-License-Identifier: Apache-2.0
//
// A treap: a binary search tree by key that is also a heap by priority. A node's priority is a hash
// of its address, so clients who choose the keys cannot unbalance the tree.
#include "runtime/base/ordered_set.h"

#include "runtime/base/assert.h"
#include "runtime/base/random.h"

static uint64_t priority(const struct ordered_node *node)
{
    struct random r;

    random_seed(&r, (uint64_t)(uintptr_t)node);
    return random_next(&r);
}

void ordered_set_add(struct ordered_set *s, struct ordered_node *node, struct bytes key)
{
    struct ordered_node **at = &s->root, **smaller = &node->left, **larger = &node->right;
    uint64_t own = priority(node);

    ASSERT(!bytes_is_null(key));
    DEBUG_ASSERT(ordered_set_find(s, key) == NULL);
    while (*at != NULL && priority(*at) > own)
        at = bytes_cmp(key, (*at)->key) < 0 ? &(*at)->left : &(*at)->right;
    for (struct ordered_node *rest = *at; rest != NULL;) { // splits the subtree at the key
        if (bytes_cmp(rest->key, key) < 0) {
            *smaller = rest;
            smaller = &rest->right;
            rest = rest->right;
        } else {
            *larger = rest;
            larger = &rest->left;
            rest = rest->left;
        }
    }
    *smaller = *larger = NULL;
    node->key = key;
    *at = node;
}

void ordered_set_remove(struct ordered_set *s, struct ordered_node *node)
{
    struct ordered_node **at = &s->root, *smaller = node->left, *larger = node->right;

    if (bytes_is_null(node->key))
        return;
    while (*at != node) {
        ASSERT(*at != NULL);
        at = bytes_cmp(node->key, (*at)->key) < 0 ? &(*at)->left : &(*at)->right;
    }
    while (smaller != NULL && larger != NULL) { // merges the two subtrees
        if (priority(smaller) > priority(larger)) {
            *at = smaller;
            at = &smaller->right;
            smaller = smaller->right;
        } else {
            *at = larger;
            at = &larger->left;
            larger = larger->left;
        }
    }
    *at = smaller != NULL ? smaller : larger;
    *node = (struct ordered_node){0};
}

struct ordered_node *ordered_set_find(const struct ordered_set *s, struct bytes key)
{
    struct ordered_node *node = s->root;

    while (node != NULL) {
        int order = bytes_cmp(key, node->key);

        if (order == 0)
            break;
        node = order < 0 ? node->left : node->right;
    }
    return node;
}

struct ordered_node *ordered_set_after(const struct ordered_set *s, struct bytes key)
{
    struct ordered_node *found = NULL;

    for (struct ordered_node *node = s->root; node != NULL;) {
        if (bytes_is_null(key) || bytes_cmp(key, node->key) < 0) {
            found = node;
            node = node->left;
        } else {
            node = node->right;
        }
    }
    return found;
}
