// SPDX-License-Identifier: Apache-2.0
//
// Protobuf in a plan: the settings `proto` and `message`, and the field numbers in a fingerprint.
#ifndef LEAT_PLAN_SCHEMAS_PLAN_PROTOBUF_H
#define LEAT_PLAN_SCHEMAS_PLAN_PROTOBUF_H

#include "runtime/plan/plan_schema_subjects.h"

// Rejects settings for the node's values (0) or keys (1) that contradict each other, such as a
// `message` without a schema. Call it before the schema is bound.
int plan_protobuf_check(struct plan *p, const struct plan_node *n, int which,
                        struct err *e) LEAT_CHECKED;

// Appends the source's message, its framing, and a hash of the numbers and types of used fields.
void plan_protobuf_meaning(const struct plan_schema *s, struct arena *a, struct buf *out);

// Returns whether both schemas are bound to the same message of the same .proto file.
bool plan_protobuf_same(const struct plan_schema *a, const struct plan_schema *b);

// Returns whether the values of a source may contain an Any.
bool plan_protobuf_reads_any(const struct plan_node *source);
// Returns whether an expression of the job uses $message.
bool plan_protobuf_reads_name(const struct plan *p);
// Returns whether pb_has_similar_names holds for a schema of the job.
bool plan_protobuf_has_similar_names(const struct plan *p);

#endif
