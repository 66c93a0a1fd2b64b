// SPDX-License-Identifier: Apache-2.0
//
// The Protobuf codec: the functions of struct schema_ops that convert messages to and from values.
//
//   pb_type.c     the job type of a message      pb_program.c     a writer and a reader, compiled
//   pb_decode.c   bytes to values                pb_well_known.c  times, decimals and JSON values
//   pb_write.c    values to bytes                pb_any.c         the payload of an Any
#ifndef LEAT_SCHEMA_PROTOBUF_PROTOBUF_CODEC_H
#define LEAT_SCHEMA_PROTOBUF_PROTOBUF_CODEC_H

#include "runtime/schema/protobuf/protobuf.h"
#include "runtime/schema/record_decoder.h"

// A decoded message has a slot for each declared field, whether it is set or not. This limit on the
// slots of one record bounds memory and time. Messages and elements count towards AVRO_VALUES_MAX.
// Limit PB_SLOTS_MAX (Schemas, count): Declared fields, set or not, of all messages in one Protobuf
// record. Each takes 24 bytes of memory. A record with more is parked.
enum { PB_SLOTS_MAX = 8000000 };

// Returns the type that a job's expressions see for a record that is the message `m`.
const struct type *pb_message_type(const struct pb_schema *s, const struct pb_message *m,
                                   struct arena *a);
// Appends the message alone. schema_put_prefix writes the id and the message indexes.
int pb_write(const struct schema *s, const struct value *v, const struct schema_writing *how,
             struct buf *out, struct err *e) LEAT_CHECKED;
int pb_compile(const struct schema *writer, const struct decoding *how, struct arena *a,
               const void **program, struct err *e) LEAT_CHECKED;
// `payload` begins with the message indexes, unless the program was compiled with `unframed`: then
// it is the writer's selected message alone.
int pb_scan(const void *program, struct bytes payload, struct arena *a, struct view *v,
            struct err *e) LEAT_CHECKED;

#endif
