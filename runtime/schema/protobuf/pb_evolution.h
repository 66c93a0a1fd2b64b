// SPDX-License-Identifier: Apache-2.0
//
// What comparing versions of a .proto file needs beyond the field tree, which has only one message.
//
// Unlike Confluent's registry, the check also compares proto2 groups. An imported message is
// compared if a field uses it. The rule `presence` only reports: it names a field that is no longer
// repeated, or whose absence starts or stops reading as nil.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_EVOLUTION_H
#define LEAT_SCHEMA_PROTOBUF_PB_EVOLUTION_H

#include "runtime/schema/protobuf/protobuf.h"

// Returns `older` with the message selected that `newer` has selected, if both are Protobuf and
// both have it. Otherwise returns `older`.
const struct schema *pb_counterpart(const struct schema *older, const struct schema *newer,
                                    struct arena *a);

// Returns the name by which a finding refers to a field of `m`: its own name in the selected
// message, and otherwise "Message.field".
const char *pb_place(const struct pb_schema *s, const struct pb_message *m, struct bytes field,
                     struct arena *a);

// Adds a finding for each field or enum value of the file whose number has changed, and for each
// field that reuses the number of a removed one. A field that gains or loses presence, or is no
// longer repeated, is only reported. Ignores schemas of other kinds.
void pb_check_numbers(const struct schema *const *newest_first, size_t n, const struct schema *next,
                      enum finding_verdict verdict, struct findings *f);

// Returns whether two files declare the same, and give each message the same message indexes.
bool pb_interchangeable(const struct schema *a, const struct schema *b);

// Returns whether a proto3 message has fields whose names differ only in case and underscores.
// Feature level 1 cannot parse such a schema with libprotobuf 3.21.
bool pb_has_similar_names(const struct schema *s);

#endif
