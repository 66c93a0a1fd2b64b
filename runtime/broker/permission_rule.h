// SPDX-License-Identifier: Apache-2.0
//
// The ACL operations that the requests of one Kafka API need. api/permissions.h enforces them.
#ifndef LEAT_BROKER_PERMISSION_RULE_H
#define LEAT_BROKER_PERMISSION_RULE_H

#include "runtime/auth/acl.h"

// An operation on the resource that a field of the request names.
struct named_permission {
    enum acl_operation operation;
    size_t offset; // the position of the field, a `struct bytes`, in the request's struct
};

// An operation of 0 is not needed. A rule that names no operation, and is not open, refuses all.
struct permission_rule {
    bool open; // the API needs no permission

    // The permissions for the request as a whole, which are checked before its handler runs.
    enum acl_operation cluster;
    struct named_permission transaction, group;

    // The operation on each topic, group or other item that the request or its response lists. The
    // handler checks it, and refuses or omits single items.
    enum acl_operation each;
    bool or_cluster; // the operation `each` on the cluster counts for every item
};

#endif
