// SPDX-License-Identifier: Apache-2.0
//
// $ref resolution, the first phase of parsing: locates every subschema (a "site") in a schema and
// in the schemas that it references. Nothing is ever fetched: a URI is only an identifier.
//
// A $ref finds a site of the same document by a JSON Pointer, an $id or an anchor, and a referenced
// schema by its name in `references` or by its $id.
#ifndef LEAT_SCHEMA_JSON_JSON_REFS_H
#define LEAT_SCHEMA_JSON_JSON_REFS_H

#include "runtime/base/hashmap.h"
#include "runtime/schema/json/json_schema.h"

struct json_site {
    const struct value *value;
    const struct json_site *up; // the parent; NULL for a document's root
    // The path from `up`: a keyword, then a name or an index. For a document's root, `keyword` is
    // the name of the schema reference.
    struct bytes keyword, name;
    ptrdiff_t index;   // position in a list such as allOf; -1 if it is in none
    struct bytes base; // the URI against which its $ref is resolved
    enum json_draft draft;
    struct json_node *node; // the parsed subschema; NULL until the parser reaches it
};

struct json_sites {
    struct arena arena;
    enum schema_strictness strictness;
    struct hashmap by_value, by_address;
    struct hashmap indexes; // cached name index of each object that a $ref's pointer passes through
    struct json_site **all;
    size_t n, cap;
    size_t n_addresses;
    struct err *e;
};

void json_sites_init(struct json_sites *x, enum schema_strictness strictness, struct err *e);
void json_sites_deinit(struct json_sites *x);
// Records all subschemas of a parsed JSON document, or fails with LEAT_EINVAL. `name` is the name
// by which the document is referenced, or empty for the main schema. `draft` is used if the
// document has no $schema.
int json_sites_add(struct json_sites *x, const struct value *text, struct bytes name,
                   enum json_draft draft) LEAT_CHECKED;
// Returns the subschema that was recorded for the JSON value `v`, or NULL if `v` is not a schema.
struct json_site *json_sites_at(const struct json_sites *x, const struct value *v);
// Resolves a $ref. LEAT_EINVAL: its target does not exist.
int json_sites_follow(struct json_sites *x, const struct json_site *from, struct bytes ref,
                      struct json_site **out) LEAT_CHECKED;
// Sets and returns LEAT_EINVAL. The message starts with the JSON pointer of the subschema `at`.
int json_sites_refuse(const struct json_sites *x, const struct json_site *at, const char *fmt, ...)
    LEAT_PRINTF(3, 4);

#endif
