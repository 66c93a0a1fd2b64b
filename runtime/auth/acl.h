// SPDX-License-Identifier: Apache-2.0
//
// Kafka's access control lists (KIP-11, KIP-290): an ACL allows or denies one operation to one
// principal and host, on the resources that match a pattern. The numbers are Kafka's, and are
// stored.
#ifndef LEAT_AUTH_ACL_H
#define LEAT_AUTH_ACL_H

#include "runtime/base/buf.h"
#include "runtime/base/err.h"

// Limit ACL_NAME_MAX (Security, bytes): Length of the name or prefix of the resources in an ACL.
#define ACL_NAME_MAX 255
#define ACL_HOST_MAX 45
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
const char *acl_pattern_name(enum acl_pattern pattern);
const char *acl_operation_name(enum acl_operation operation);
const char *acl_permission_name(enum acl_permission permission);

// An ACL or a filter as people write it. A null string is absent. The names of constants ignore
// case, "_" and "-": "DescribeConfigs" is DESCRIBE_CONFIGS.
struct acl_text {
    struct bytes resource, pattern, name, principal, host, operation, permission;
};

// Parses and validates an ACL. The defaults are LITERAL, any host and ALLOW.
int acl_parse(const struct acl_text *text, struct acl *out, struct err *e) LEAT_CHECKED;
// Parses a filter. An absent part matches everything.
int acl_parse_filter(const struct acl_text *text, struct acl *out, struct err *e) LEAT_CHECKED;
// Returns LEAT_EINVAL unless the ACL can be stored. An ACL that could never apply is refused too.
int acl_check(const struct acl *acl, struct err *e) LEAT_CHECKED;
// Returns LEAT_EINVAL if the filter has a number that Kafka does not define.
int acl_check_filter(const struct acl *filter, struct err *e) LEAT_CHECKED;
bool acl_matches(const struct acl *filter, const struct acl *acl);
// Orders two `struct acl` by resource, and then by principal. It is a comparator for qsort.
int acl_compare(const void *left, const void *right);
// Appends "ALLOW User:alice from * to READ TOPIC PREFIXED shop.".
void acl_describe(const struct acl *acl, struct buf *out);

// An IP address in one form for all its spellings. IPv4 is mapped into IPv6.
struct acl_address {
    uint8_t octets[16];
};

bool acl_address_parse(struct bytes host, struct acl_address *out) LEAT_CHECKED;

#endif
