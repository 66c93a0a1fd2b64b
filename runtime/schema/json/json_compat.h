// SPDX-License-Identifier: Apache-2.0
//
// Whether one JSON Schema reads what another has written. That is too costly to decide exactly, so
// this follows the rules of Confluent's registry, which compare like with like. Each schema is
// split into parts of one kind each (json_compat_parts.c), parts are paired (json_compat.c), and
// the keywords of a pair are compared (json_compat_keywords.c). docs/json-schema-changes.md has the
// rules.
//
// In all three files `r` is the reader's part and `w` the writer's.
#ifndef LEAT_SCHEMA_JSON_JSON_COMPAT_H
#define LEAT_SCHEMA_JSON_JSON_COMPAT_H

#include "runtime/base/hashmap.h"
#include "runtime/schema/json/json_pattern.h"
#include "runtime/schema/json/json_schema.h"

// schema_reads for JSON Schema.
int json_schema_reads(const struct schema *reader, const struct schema *writer,
                      enum schema_policy policy, struct findings *f, struct err *e) LEAT_CHECKED;

// The first six kinds are in the order of json_sort_names. Those from PART_ALL on have branches.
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
    PART_OPAQUE, // what cannot be looked into, such as a $dynamicRef
    PART_NOT,
    PART_ALL,
    PART_ANY,
    PART_ONE,
};

// What is said about the members or elements that a schema does not name. All zero allows any.
struct json_rest {
    bool closed;
    const struct json_node *schema;
};

struct json_branch {
    const struct json_part *part;
    size_t index; // in the list of the text
};

struct json_part {
    enum json_part_kind kind;
    const struct json_node *node; // where its keywords stand
    bool integer;                 // a PART_NUMBER that takes no fractions
    bool connect_bytes;           // Kafka Connect writes it, as text or as a number
    struct bytes text;            // of a PART_OPAQUE
    const struct json_node *each; // the schema for all elements of a list without positions
    struct json_rest additional, unevaluated;
    const char *keyword;          // lists the branches; NULL if they are keywords of `node` itself
    struct json_branch *branches; // equal ones are listed once
    size_t n, n_written;          // how many there are, and how many the text has
};

struct json_comparison {
    enum schema_policy policy;
    struct findings *findings;
    struct arena arena;
    struct hashmap parts, pairs; // by the address of a node, and by those of two parts
    struct json_pair *fitting;   // the pair that was last found to fit
    struct json_matcher matcher;
    struct buf place, field; // as "/properties/at/properties/x", and as "at.x"
    int trying;              // above 0, only the verdict is wanted and nothing is reported
    int depth;
    int64_t steps_left; // below 0, the comparison has failed and its answers mean nothing
};

enum { JSON_SHOWN_BYTES_MAX = 100 }; // of a name or value in a message

// Pays for one step that looks at `n_bytes`. False when the steps are spent.
static inline bool json_compat_spend(struct json_comparison *c, size_t n_bytes)
{
    c->steps_left -= 1 + (int64_t)(n_bytes / 32);
    return c->steps_left >= 0;
}

// Whether to go on with a list, given that all of it has fitted so far or not.
static inline bool json_compat_goes_on(const struct json_comparison *c, bool fits)
{
    return c->steps_left >= 0 && (fits || c->trying == 0);
}

// Whether the two parts are compared as lists of values. Only the lenient policy takes a const for
// an enum of one value.
static inline bool json_compat_both_list(const struct json_comparison *c, const struct json_part *a,
                                         const struct json_part *b)
{
    return c->policy == SCHEMA_LENIENT && (a->kind == PART_ENUM || a->kind == PART_CONST) &&
           (b->kind == PART_ENUM || b->kind == PART_CONST);
}

// The part that stands for a whole node.
const struct json_part *json_part_of(struct json_comparison *c, const struct json_node *n);
// Appends a few words for the part, such as "null or string".
void json_part_describe(const struct json_part *p, struct buf *out);

bool json_compat_reads(struct json_comparison *c, const struct json_part *r,
                       const struct json_part *w);
// Compares two parts of one kind that has no branches, or two that both list values.
bool json_compat_keywords(struct json_comparison *c, const struct json_part *r,
                          const struct json_part *w);
// Adds a refusal at `keyword` of the current place, or at the place itself if that is NULL. Returns
// false.
bool json_compat_refuse(struct json_comparison *c, const char *rule, const char *keyword,
                        const char *fmt, ...) LEAT_PRINTF(4, 5);

#endif
