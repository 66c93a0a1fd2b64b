// SPDX-License-Identifier: Apache-2.0
//
// JSON Schema compatibility check. Deciding it exactly is too costly, so this follows the rules of
// Confluent's registry, which compare like with like. Each schema is split into parts of one kind
// each (json_compat_subschemas.c), the parts are paired (json_compat.c), and the keywords of each
// pair are compared (json_compat_keywords.c). The rules are in docs/rules/json-schema.md.
//
// In the three json_compat files, `r` comes from the reader's schema and `w` from the writer's.
//
// Branches are matched one to one, in any order, and keywords of different kinds count as parts of
// an allOf. A finding's place is given as if every $ref were expanded. A property that only one
// version declares is compared with the schema that covers its name in the other: that of
// patternProperties, additionalProperties or unevaluatedProperties.
//
// Where Confluent's registry and Karapace disagree, this follows Confluent. Unlike Confluent, it
// follows a $ref to another $ref, compares limits at full precision, compares draft 4's
// "exclusiveMaximum": true, allows adding a minimum length or count of 0, and compares a $ref
// inside unevaluatedProperties or unevaluatedItems as a string. Its lenient policy also allows
// changing const to an enum with that value, exclusiveMinimum to minimum and the like, and making a
// typed enum a branch of an anyOf, as Pydantic's Optional does.
#ifndef LEAT_SCHEMA_JSON_JSON_COMPAT_H
#define LEAT_SCHEMA_JSON_JSON_COMPAT_H

#include "runtime/base/hashmap.h"
#include "runtime/schema/json/json_regex.h"
#include "runtime/schema/json/json_schema.h"

// Implements schema_reads for JSON Schema.
int json_schema_reads(const struct schema *reader, const struct schema *writer,
                      enum schema_policy policy, struct findings *f, struct err *e) LEAT_CHECKED;

// The first six kinds are in the order of json_type_names. Kinds from PART_ALL on have branches.
enum json_part_kind {
    PART_NULL,
    PART_BOOLEAN,
    PART_OBJECT,
    PART_ARRAY,
    PART_STRING,
    PART_NUMBER,
    PART_ANYTHING,
    PART_NOTHING,
    PART_ENUM,
    PART_CONST,
    PART_CONDITION,
    PART_OPAQUE, // cannot be analyzed, such as a $dynamicRef
    PART_NOT,
    PART_ALL,
    PART_ANY,
    PART_ONE,
};

// What a schema says about the properties or elements it does not list. Zeroed, it allows any.
struct json_rest {
    bool closed;
    const struct json_node *schema;
};

struct json_branch {
    const struct json_part *part;
    size_t index; // the branch's index in its anyOf, oneOf or allOf list
};

struct json_part {
    enum json_part_kind kind;
    const struct json_node *node; // the subschema that this part was split from
    bool integer;                 // for PART_NUMBER: only integers are allowed
    bool connect_bytes;           // the schema has "connect.type": "bytes"
    struct bytes text;            // source text of a PART_OPAQUE
    const struct json_node *each; // schema of all elements, unless the array is a tuple
    struct json_rest additional, unevaluated;
    const char *keyword; // "allOf", "anyOf" or "oneOf"; NULL if the combination is implicit
    struct json_branch *branches; // the combined subschemas, without duplicates
    size_t n, n_written;          // branch counts without and with duplicates
};

struct json_comparison {
    enum schema_policy policy;
    struct findings *findings;
    struct arena arena;
    struct hashmap parts, pairs; // caches of json_part_of and of comparison results
    struct json_pair *fitting;   // the pair most recently found compatible
    struct json_matcher matcher;
    struct buf place, field; // current position: "/properties/a/properties/b" and "a.b"
    int trying;              // above 0 while a branch is tried without reporting errors
    int depth;
    int64_t steps_left; // below 0: budget exhausted, all results are invalid
};

enum { JSON_SHOWN_BYTES_MAX = 100 }; // limit for a name or value in a message

// Charges one step that examines `n_bytes`. Returns false when the budget is exhausted.
static inline bool json_compat_spend(struct json_comparison *c, size_t n_bytes)
{
    c->steps_left -= 1 + (int64_t)(n_bytes / 32);
    return c->steps_left >= 0;
}

// Returns whether to keep comparing. A trial comparison stops at the first mismatch, and every
// comparison stops when the step budget runs out.
static inline bool json_compat_continues(const struct json_comparison *c, bool fits)
{
    return c->steps_left >= 0 && (fits || c->trying == 0);
}

// Returns whether `a` and `b` are each an enum or a const and the policy is lenient, which treats a
// const as an enum with one value.
static inline bool json_compat_both_list(const struct json_comparison *c, const struct json_part *a,
                                         const struct json_part *b)
{
    return c->policy == SCHEMA_LENIENT && (a->kind == PART_ENUM || a->kind == PART_CONST) &&
           (b->kind == PART_ENUM || b->kind == PART_CONST);
}

// Returns the subschema `n` in the form used for comparison: split into parts of one kind each.
const struct json_part *json_part_of(struct json_comparison *c, const struct json_node *n);
void json_part_describe(const struct json_part *p, struct buf *out);

bool json_compat_reads(struct json_comparison *c, const struct json_part *r,
                       const struct json_part *w);
// Compares the keywords of two subschemas of the same kind, or of an enum and a const.
bool json_compat_keywords(struct json_comparison *c, const struct json_part *r,
                          const struct json_part *w);
// Reports an incompatibility at the JSON pointer c->place, followed by `keyword` unless that is
// NULL. Returns false.
bool json_compat_refuse(struct json_comparison *c, const char *rule, const char *keyword,
                        const char *fmt, ...) LEAT_PRINTF(4, 5);

#endif
