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

// The operations that matching ACLs allow and deny: bit N stands for operation N.
struct acl_verdicts {
    uint32_t allowed; // without those that are denied
    uint32_t denied;
};

// Returns the verdicts of the ACLs of `p` on a resource. Only its exact name and prefixes of at
// least `prefix_min` bytes count. The wildcard is the prefix of 0 bytes.
struct acl_verdicts acl_index_verdicts(const struct acl_index *x, const struct principal *p,
                                       enum acl_resource resource, struct bytes name,
                                       size_t prefix_min);
// Returns whether the ACLs allow `p` the operation on some resource of this type.
bool acl_index_allows_any(const struct acl_index *x, const struct principal *p,
                          enum acl_operation operation, enum acl_resource resource);
// Returns the head of the list `same_principal`, or NULL if no ACL names the principal.
const struct link *acl_index_of_principal(const struct acl_index *x, struct bytes principal);

#endif
