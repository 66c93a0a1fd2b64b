// SPDX-License-Identifier: Apache-2.0
//
// What the tests of Avro share: a catalog in memory, and short ways to write schemas and bytes.
// In all texts, an apostrophe stands for a quotation mark.
//
//   int                      a primitive or a name       [null,int]       a union
//   long/timestamp-micros    a logical type              bytes/10.2       decimal(10,2)
//   array<int>  map<int>                                 Hash#16          a fixed; Hash#16/uuid
//   Color(RED,*GREEN)        an enum and its default     {'type':'int'}   JSON as it is
//   Order{id:long,n~count:int=0@'unit':'kg'}             a record: alias, default, properties
#ifndef LEAT_TESTS_SCHEMA_AVRO_RIG_H
#define LEAT_TESTS_SCHEMA_AVRO_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "runtime/base/limits.h"
#include "runtime/schema/decoder.h"

enum { RIG_IDS = 8 };

struct rig {
    struct catalog catalog;
    struct arena arena;
    struct err e;
    // The schema of each id. An id above RIG_IDS has that of id 1, and a guid's first byte is its
    // id.
    const char *texts[RIG_IDS + 1];
    enum schema_kind kind;
    int outage; // what the catalog answers instead; 0: it is well
    int n_lookups;
    struct decoding how; // for rig_read, which sets the reader
};

int rig_setup(void **state);
int rig_teardown(void **state);
#define RIG_TEST(f) cmocka_unit_test_setup_teardown(f, rig_setup, rig_teardown)

// The JSON of a schema in the short form.
const char *rig_expand(struct rig *r, const char *brief);
// `part` n times, with its number for each %d and `between` between them.
const char *rig_repeat(struct rig *r, const char *part, int n, const char *between);
// "02 6162" as bytes.
struct bytes rig_hex(struct rig *r, const char *hex);
int rig_parse(struct rig *r, const char *brief, enum schema_rigour rigour, const struct schema **s);
const struct schema *rig_schema(struct rig *r, const char *brief);
// A JSON value as `schema` writes it, in hex; or "CLASS: message".
const char *rig_write(struct rig *r, const char *schema, const char *json);
// A value of `writer` as a decoder with `reader` gives it, as JSON; or "CLASS: message".
const char *rig_read(struct rig *r, const char *writer, const char *reader, struct bytes payload);
// The same for a value that the decoder has given with that result.
const char *rig_show(struct rig *r, int rc, const struct value *v);
// The findings as "rule place: text", joined with "; ".
const char *rig_findings(struct rig *r, const struct findings *f);

// `expected` has apostrophes for quotation marks; each * in it stands for any text.
#define expect_text(found, expected) rig_expect(found, expected, __FILE__, __LINE__)
void rig_expect(const char *found, const char *expected, const char *file, int line);

#endif
