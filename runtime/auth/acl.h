// SPDX-License-Identifier: Apache-2.0
//
// Kafka's access control lists (KIP-11, KIP-290): an ACL allows or denies one operation to one
// principal and host, on the resources that match a pattern. All numbers are Kafka's, and are stored.
#ifndef LEAT_AUTH_ACL_H
#define LEAT_AUTH_ACL_H

#include "runtime/base/bytes.h"
#include "runtime/base/err.h"

#define ACL_CLUSTER_NAME "kafka-cluster"
#define ACL_WILDCARD "*"
#define ACL_ALL_USERS "User:*"

// In each enum, ANY (and MATCH) is valid only in a filter.
enum acl_resource {
    ACL_RESOURCE_ANY = 1,
    ACL_TOPIC,
    ACL_GROUP,
    ACL_CLUSTER,
    ACL_TRANSACTIONAL_ID,
};

enum acl_pattern { ACL_PATTERN_ANY = 1, ACL_PATTERN_MATCH, ACL_LITERAL, ACL_PREFIXED };

enum acl_operation {
    ACL_OPERATION_ANY = 1,
    ACL_ALL,
    ACL_READ,
    ACL_WRITE,
    ACL_CREATE,
    ACL_DELETE,
    ACL_ALTER,
    ACL_DESCRIBE,
    ACL_CLUSTER_ACTION,
    ACL_DESCRIBE_CONFIGS,
    ACL_ALTER_CONFIGS,
    ACL_IDEMPOTENT_WRITE,
};

enum acl_permission { ACL_PERMISSION_ANY = 1, ACL_DENY, ACL_ALLOW };

// An ACL, or a filter of ACLs. In a filter, a null string matches any string.
struct acl {
    enum acl_resource resource;
    enum acl_pattern pattern;
    struct bytes name;
    struct bytes principal; // "User:alice", or ACL_ALL_USERS
    struct bytes host;      // an IP address, or ACL_WILDCARD
    enum acl_operation operation;
    enum acl_permission permission;
};

// Return the names that Kafka's tools print, such as "TOPIC" and "DESCRIBE_CONFIGS", or "UNKNOWN".
const char *acl_resource_name(enum acl_resource resource);
const char *acl_operation_name(enum acl_operation operation);

#endif
