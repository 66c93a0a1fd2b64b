// SPDX-License-Identifier: Apache-2.0
//
// Authorization of Kafka requests by ACLs, following each API's rule (permission_rule.h).
// permission_admit checks the request as a whole before its handler runs. The handler checks each
// item before it looks whether the item exists, so that a refusal does not reveal that.
//
// The functions that return an error code report a refusal to the audit trail. Those that return a
// bool do not: they are for lists, which omit what the principal may not see. All may be called by
// an offloaded request, except where noted.
#ifndef LEAT_BROKER_API_PERMISSIONS_H
#define LEAT_BROKER_API_PERMISSIONS_H

#include "runtime/broker/session.h"

#define CLUSTER_RESOURCE BYTES_LIT(ACL_CLUSTER_NAME)

// Returns whether ACLs are in force, and the request's principal is not a super user.
bool permissions_apply(const struct request *r);
// Returns a number that changes whenever verdicts may have changed, or 0 if ACLs are not in force.
uint64_t permissions_generation(const struct request *r);
// Returns false, and ends the request, unless it has the permissions for the request as a whole.
bool permission_admit(struct request *r);

// Check the operation that the API's rule needs on each item.
int16_t permission_check(struct request *r, enum acl_resource type, struct bytes name);
bool permission_shows(const struct request *r, enum acl_resource type, struct bytes name);
// Like permission_check, but remembers the verdict in the connection. Only for the event loop.
int16_t permission_check_topic(struct request *r, const struct topic *t);
// Like permission_check, for a resource of DescribeConfigs or AlterConfigs. Kinds other than topics
// and groups belong to the cluster.
int16_t permission_check_config(struct request *r, int8_t kind, struct bytes name);
// Returns the error message for an item that permission_check has refused.
struct bytes permission_message(const struct request *r);

// Check an operation that is not in the rule.
int16_t permission_require(struct request *r, enum acl_operation operation, enum acl_resource type,
                           struct bytes name);
bool permission_has(const struct request *r, enum acl_operation operation, enum acl_resource type,
                    struct bytes name);
// Checks what an idempotent producer needs: Write on any topic, or IdempotentWrite on the cluster.
int16_t permission_check_idempotence(struct request *r);
// Returns CLUSTER_AUTHORIZATION_FAILED if the producer id belongs to another principal, or has not
// been allocated yet. Otherwise the id now belongs to this one. Only for the event loop.
int16_t permission_claim_producer(struct request *r, int64_t producer_id);
// Gives a producer id to the request's principal, whoever had it. Only for the event loop.
void permission_assign_producer(struct request *r, int64_t producer_id);

// Returns the value of a field `..._authorized_operations`.
int32_t permission_operations(const struct request *r, enum acl_resource type, struct bytes name);
// Returns a filter for the topics that the principal may describe, valid as long as the request.
struct topic_visibility permission_visible_topics(const struct request *r);

// Reports a completed change of a resource to the audit trail. The format describes the change.
// In-process calls are skipped, because the HTTP route that makes them reports its own caller.
void api_audit_change(const struct request *r, enum acl_resource type, struct bytes name,
                      const char *format, ...) LEAT_PRINTF(4, 5);

#endif
