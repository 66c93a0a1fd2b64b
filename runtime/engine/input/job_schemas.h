// SPDX-License-Identifier: Apache-2.0
//
// The schemas of a running job: a decoder for each source whose records carry schema ids, the ids
// that its outputs are written with, and newly seen schemas, which the next commit stores in the
// job database.
//
// These functions return LEAT_EBUSY while a registry request is pending, and LEAT_ECONNECT if the
// registry is unreachable. In both cases the job waits, and no record fails.
#ifndef LEAT_ENGINE_INPUT_JOB_SCHEMAS_H
#define LEAT_ENGINE_INPUT_JOB_SCHEMAS_H

#include "runtime/engine/store.h"
#include "runtime/record/event.h"
#include "runtime/schema/confluent_wire_framing.h"

struct catalog;
struct debezium_reader;
struct field_tree;
struct schemas;

// Returns NULL if the plan uses no schema ids. Only schemas_value and schemas_key reject NULL. If
// `c` is NULL, as in tests, each subject's schema gets the id stored in the plan, or 0.
struct schemas *schemas_new(const struct plan *p, struct catalog *c);
// Prepares for schemas_clone. Call this before `s` has read a record.
void schemas_share(struct schemas *s);
// Creates a copy for another thread, which decodes like `s` but knows only the schemas that `s` has
// seen. Free it before `s`.
struct schemas *schemas_clone(struct schemas *s);
void schemas_free(struct schemas *s);

// Registers output schemas that have no id yet. Returns LEAT_ESTOPPED if the registry rejects one.
int schemas_register(struct schemas *s, struct err *e) LEAT_CHECKED;
// Returns the schema id with which a `to` writes its values or keys.
int32_t schemas_output_id(const struct schemas *s, const struct plan_node *to, bool key);

// A value or a key of the source `node`, to be decoded.
struct schemas_input {
    int node;
    struct bytes bytes;
    struct bytes header; // the record header that carries the schema id, if any
    bool by_hand;        // whether a user typed the bytes, which may then be plain JSON
    bool is_lenient;     // an inline schema is not checked
    struct arena *arena;
    struct framing edit_of; // the value that the user has replaced, or all zero
};

// Creates the view of a non-null value. The errors are those of decoder_scan.
int schemas_value(struct schemas *s, const struct schemas_input *in, struct view *v,
                  struct err *e) LEAT_CHECKED;
// Sets the event's key and key_raw. The fields of a key that is a record become the key's parts.
int schemas_key(struct schemas *s, const struct schemas_input *in, struct event *ev,
                struct err *e) LEAT_CHECKED;
// Builds an event key from a decoded record key: one part for each field of the key schema `o`.
int schemas_key_parts(const struct field_tree *o, struct view *v, struct value *key,
                      struct err *e) LEAT_CHECKED;

// Returns the deserializer of a source with format = "debezium".
struct debezium_reader *schemas_debezium(struct schemas *s, int node);

// Counts a processed record of the source `node` whose view had `is_altered`.
void schemas_count_altered(struct schemas *s, int node);

// Stores the schemas and counts that are new since the last schemas_committed, inside a step.
int schemas_write(struct schemas *s, struct store *store, struct err *e) LEAT_CHECKED;
void schemas_committed(struct schemas *s);
void schemas_aborted(struct schemas *s);
// Returns a message about a writer's schema that cannot be read, or "".
const char *schemas_warning(const struct schemas *s);

#endif
