// SPDX-License-Identifier: Apache-2.0
//
// A parsed JSON Schema: a graph with one node per subschema. Private to runtime/schema.
//
// All drafts are normalized to one form. Keywords unknown to the schema's draft are dropped, as are
// the siblings of a $ref up to draft 7. A schema may be recursive only through a property or an
// array element. Otherwise $ref, allOf and the like nest at most VALUE_DEPTH_MAX deep.
#ifndef LEAT_SCHEMA_JSON_JSON_SCHEMA_H
#define LEAT_SCHEMA_JSON_JSON_SCHEMA_H

#include "runtime/schema/json/json_number.h"
#include "runtime/schema/json/json_tree.h"
#include "runtime/schema/schema_ops.h"

enum json_draft { JSON_DRAFT_4, JSON_DRAFT_6, JSON_DRAFT_7, JSON_DRAFT_2019, JSON_DRAFT_2020 };

// Limit JSON_NODES_MAX (Schemas, count): Subschemas of a JSON Schema, including those of its
// references. The names in all its `required` lists have the same limit.
enum { JSON_NODES_MAX = 30000 };

// The values of `type`, as bits. JSON_NUMBER is never set without JSON_INTEGER.
enum json_type {
    JSON_NULL = 1,
    JSON_BOOLEAN = 2,
    JSON_OBJECT = 4,
    JSON_ARRAY = 8,
    JSON_STRING = 16,
    JSON_NUMBER = 32,
    JSON_INTEGER = 64,
    JSON_ALL_TYPES = 127,
};

// The names of the JSON types, indexed by bit number; NULL-terminated.
extern const char *const json_type_names[];

struct json_node;
struct json_pattern;

struct json_nodes {
    const struct json_node **at;
    size_t n;
};

struct json_map {
    struct json_names names;
    const struct json_node **at;
};

// The values of `enum` without duplicates, or the value of `const`.
struct json_choices {
    struct json_names keys; // the json_key of each value
    const struct value *values;
};

// A constraint on objects that have the property `name`. Either `names` or `schema` is set.
struct json_dependency {
    struct bytes name;
    const struct json_names *names;
    const struct json_node *schema;
};

// Limits of a length or a count; 0 and INT64_MAX if the keywords are absent.
struct json_range {
    int64_t min, max;
};

// One subschema. A pointer is NULL if its keyword is absent.
struct json_node {
    size_t number; // the node's index in its schema, from 0
    enum json_draft draft;
    struct value_object members; // all keywords as written; empty for true and false
    bool never;                  // the schema is `false`
    bool unchecked;              // has a keyword that validation ignores
    const struct json_node *ref;

    unsigned types; // mask of enum json_type; JSON_ALL_TYPES without `type`
    const struct json_choices *choices, *constant;
    struct json_nodes all_of, any_of, one_of;
    const struct json_node *negated; // the subschema of the keyword `not`
    const struct json_node *when, *then, *otherwise;
    bool combines; // has $ref, allOf, anyOf, oneOf, not or if

    // Numeric limits. `above` is exclusiveMinimum and `below` is exclusiveMaximum, in every draft.
    const struct json_number *minimum, *above, *maximum, *below, *multiple_of;

    struct json_range length;
    const struct json_pattern *pattern;

    struct json_nodes positions;   // prefixItems, or `items` as a list
    const struct json_node *items; // schema of the elements after `positions`
    const struct json_node *contains;
    struct json_range n_items, n_contained; // minItems/maxItems and minContains/maxContains
    bool unique;

    struct json_map properties, patterned;      // the keywords `properties` and `patternProperties`
    const struct json_pattern **name_patterns;  // the compiled regexes of patternProperties
    const struct json_node *additional, *names; // additionalProperties, propertyNames
    struct json_names required;
    struct json_range n_members;
    // All of dependencies, dependentRequired and dependentSchemas.
    const struct json_dependency *dependencies;
    size_t n_dependencies;
};

struct json_schema {
    struct schema schema;
    struct value document; // the schema's JSON, fully parsed
    const struct json_node *root;
    size_t n_nodes;
    const struct json_shape *shape;
};

static inline const struct json_schema *json_schema_of(const struct schema *s)
{
    ASSERT(s->source.kind == SCHEMA_JSON);
    return (const struct json_schema *)s;
}

// Returns a token's JSON type. A number without a fraction, such as 1.0, is JSON_INTEGER.
enum json_type json_type_of(const struct value *v);
// Appends the type names separated by `between`, such as "null|string".
void json_types_print(unsigned types, const char *between, struct buf *out);

// Parses a JSON Schema into its graph of nodes. Does not set s->shape, the type or the field tree.
int json_schema_parse(const struct schema_text *t, enum schema_strictness strictness,
                      struct arena *a, struct json_schema *s, struct err *e) LEAT_CHECKED;

#endif
