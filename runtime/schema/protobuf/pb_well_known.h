// SPDX-License-Identifier: Apache-2.0
//
// Converts between the fields of a well-known message and the value that a job sees. Private to
// the codec.
//
//   Timestamp, Date   a time         Duration, TimeOfDay        milliseconds
//   Decimal           a decimal      Struct, Value, ListValue   the JSON value
//   a wrapper         its scalar
//
// A message that has no such value, such as a Date without a year, stays an object of its fields,
// and is written back from that object.
#ifndef LEAT_SCHEMA_PROTOBUF_PB_WELL_KNOWN_H
#define LEAT_SCHEMA_PROTOBUF_PB_WELL_KNOWN_H

#include "runtime/schema/protobuf/protobuf.h"

enum { PB_WELL_KNOWN_FIELDS_MAX = 6 };

static inline bool pb_is_json_value(const struct pb_message *m)
{
    return m->well_known >= PB_STRUCT && m->well_known <= PB_LIST_VALUE;
}

// Replaces the decoded object `v` with the job's value. For display, times become strings.
void pb_well_known_read(const struct pb_message *m, bool for_display, struct value *v,
                        struct arena *a);

// Returns whether `v` is the job's value for `m`, rather than an object of the message's fields.
bool pb_well_known_applies(const struct pb_message *m, const struct value *v);
// Sets the message's fields, by index, from a job's value that is not a fault. All must be MISSING
// before. Returns NULL, or what the value must be, such as "a date".
const char *pb_well_known_write(const struct pb_message *m, const struct value *v,
                                struct value *fields, struct arena *a);

#endif
