// SPDX-License-Identifier: Apache-2.0
//
// A deserializer for records that carry a schema id. The first record with a given id triggers the
// lookup of that writer schema, which is compiled against the reader schema. The programs are kept
// in an LRU cache of SCHEMA_PROGRAMS_MAX entries.
//
// A decoder belongs to one thread. Its views are valid as long as the record's bytes, the arena and
// the decoder are.
//
// A record without a schema id, a truncated one, or one with trailing bytes fails with the class
// `decode`. The class is `schema` for an unknown id, an invalid JSON Schema value, an unknown enum
// symbol or union branch in a field that the job accesses, and a missing field without a default.
#ifndef LEAT_SCHEMA_RECORD_DECODER_H
#define LEAT_SCHEMA_RECORD_DECODER_H

#include "runtime/schema/schema_lookup_catalog.h"
#include "runtime/schema/confluent_wire_framing.h"

// Decoder options. Everything they point to must outlive the decoder.
struct decoding {
    const struct schema *reader;    // NULL: decode each record with its writer schema
    struct bytes context;           // the registry context of the records' ids (subject_context)
    const struct fieldplan *fields; // the fields to extract from each record; may be NULL
    // For keys: the reader's subject, or NULL, and its version there, or 0.
    const char *subject;
    int32_t version;
    // The fields that the job uses. A record fails if the writer schema cannot supply one of these.
    // Any other field that the writer schema lacks just reads as missing.
    struct schema_names needed;
    // The fields whose values the job reads, with everything inside them. If the reader schema
    // changes such a value, the view has `is_altered`.
    struct schema_names taken;
    // The fields that the job stores or publishes whole, without a schema. If a writer schema with
    // an id above `reader_id` has a value in them that the reader lacks, the view has `is_altered`.
    // An older writer does not count, because such a field has been removed on purpose.
    struct schema_names copied;
    bool copies_record; // whether the whole record counts as `copied`
    int32_t reader_id;
    // The fields that the job uses as times. Avro reads them in the unit of their connect.name.
    struct schema_names times;
    bool types_only;  // JSON Schema: check only the types
    bool times_as_ms; // JSON Schema: a time does not keep its notation
    bool is_key;      // the input is keys; fail if the reader schema drops part of a key
    bool for_display; // an unrepresentable number becomes a string instead of an error
    bool unframed;    // Protobuf: a record is the reader's message alone, without id and indexes
    bool unpacks_any; // Protobuf: the payload of an Any is decoded too (pb_any.h)
    bool keeps_name;  // Protobuf: every record has a hidden field, with the name of its message
};

struct decoder;

struct decoder *decoder_new(struct catalog *c, const struct decoding *how);
void decoder_free(struct decoder *d);

// Creates a view of a non-null value or key. `header` is its framing_header. The view's `raw`
// always has the id as a prefix, even if the record had it in a header.
//
//   LEAT_EDECODE                   no id, or bytes that are invalid for the writer schema
//   LEAT_ESCHEMA                   an unknown id, or a writer or value incompatible with the reader
//   LEAT_EBUDGET                   JSON Schema validation exceeded its step budget
//   LEAT_EAGAIN, LEAT_ECONNECT     the catalog has no result yet; the record is not at fault
int decoder_scan(struct decoder *d, struct bytes value, struct bytes header, struct arena *a,
                 struct view *v, struct err *e) LEAT_CHECKED;

// Decodes like decoder_scan, but ignores the id and uses the reader schema as the writer schema.
// Needs no catalog. This is the only way to decode unframed records.
int decoder_scan_own(struct decoder *d, struct bytes value, struct arena *a, struct view *v,
                     struct err *e) LEAT_CHECKED;

// Returns the full name of the Protobuf message that decoder_scan read last; NULL for a record of
// another kind. Like that record's view, the name is valid as long as its arena and the decoder.
const char *decoder_last_message(const struct decoder *d);

// Returns the error message for the most recent unreadable writer schema, or "".
const char *decoder_last_error(const struct decoder *d);

#endif
