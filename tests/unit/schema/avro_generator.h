// SPDX-License-Identifier: Apache-2.0
//
// Generates Avro schemas and values from a seed, for the property tests, the fuzzer and the
// comparison with Apache Avro.
#ifndef LEAT_TESTS_UNIT_SCHEMA_AVRO_GENERATOR_H
#define LEAT_TESTS_UNIT_SCHEMA_AVRO_GENERATOR_H

#include "runtime/base/random.h"
#include "runtime/record/view.h"
#include "runtime/schema/schema.h"

// Generates a valid schema. For a given seed, every other variant differs from variant 0 in a few
// places, like two versions of a schema.
const struct schema *generate_schema(uint64_t seed, uint64_t variant, struct arena *a);

// Generates a value of the schema, as a job would read it. If `tame`, it has no integer that a
// float would round, and no bytes that are invalid UTF-8.
struct value generate_value(const struct schema *s, struct random *r, bool tame, struct arena *a);

// Decodes a payload that has no schema id. `reader` may be NULL; all its fields count as needed.
int read_generated(const struct schema *writer, const struct schema *reader, struct bytes payload,
                   struct arena *a, struct value *out, struct err *e) LEAT_CHECKED;
// Like read_generated, but returns the whole view.
int scan_generated(const struct schema *writer, const struct schema *reader, struct bytes payload,
                   struct arena *a, struct view *out, struct err *e) LEAT_CHECKED;

#endif
