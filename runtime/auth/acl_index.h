// SPDX-License-Identifier: Apache-2.0
//
// Hash indexes over ACLs, for the authorizer. A verdict looks up the resource's name, the wildcard,
// and each prefix length that some ACL has. Its cost does not depend on the number of ACLs.
// The caller serializes changes with lookups.
#ifndef LEAT_AUTH_ACL_INDEX_H
#define LEAT_AUTH_ACL_INDEX_H

#include "runtime/auth/acl.h"
#include "runtime/auth/principal.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/list.h"

// An ACL in the index. The caller owns it.
struct indexed_acl {
    struct acl acl;
    struct link same_subject; // the ACLs that differ only in operation and permission
    struct link same_principal;
};

struct acl_index {
    struct hashmap by_subject;   // list heads, by resource, pattern, address, principal and name
    struct hashmap by_principal; // list heads
    uint32_t n_prefixes[ACL_NAME_MAX + 1]; // the number of PREFIXED ACLs for each name length
    size_t n_with_host;                    // the number of ACLs for one address
};

void acl_index_init(struct acl_index *x, uint64_t seed);
void acl_index_deinit(struct acl_index *x);
// Adds an ACL that has passed acl_check.
void acl_index_add(struct acl_index *x, struct indexed_acl *item);
void acl_index_remove(struct acl_index *x, struct indexed_acl *item);

// Returns the operations that the ACLs allow `p` on a resource: bit N stands for operation N.
uint32_t acl_index_operations(const struct acl_index *x, const struct principal *p,
                              enum acl_resource resource, struct bytes name);
// Returns whether the ACLs allow `p` the operation on some resource of this type.
bool acl_index_allows_any(const struct acl_index *x, const struct principal *p,
                          enum acl_operation operation, enum acl_resource resource);
// Returns the head of the list `same_principal`, or NULL if no ACL names the principal.
const struct link *acl_index_of_principal(const struct acl_index *x, struct bytes principal);

#endif
