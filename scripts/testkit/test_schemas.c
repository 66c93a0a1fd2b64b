// SPDX-License-Identifier: Apache-2.0
//
// Schema framing for job tests, which send and expect plain values even if the job uses a subject.
// A test has no registry, so a value's schema id is ignored and the job's own schema is used.
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/schema/json_encoding.h"
#include "runtime/schema/record_decoder.h"
#include "scripts/testkit/testing.h"
#include "runtime/plan/sinks/topic_pattern.h"

bool test_frames(struct testing *t, const struct plan_schema *s, const struct value *v,
                 struct bytes *out)
{
    struct buf b = BUF_EMPTY;

    if (s->subject == NULL)
        return false;
    if (s->proto == NULL)
        schema_put_prefix(s->subject->schema, s->subject->entry.id, &b);

    bool fits = schema_write(s->subject->schema, v, &(struct schema_writing){.arena = &t->arena},
                             &b, NULL) == 0;
    *out = arena_copy(&t->arena, b.n > 0 ? buf_bytes(&b) : BYTES_LIT(""));
    buf_deinit(&b);
    return fits;
}

struct value test_key_message(struct testing *t, const struct plan_schema *s, struct value key)
{
    if (s->subject == NULL || s->subject->schema->source.kind != SCHEMA_PROTOBUF ||
        s->type->n_fields != 1 || value_is_object(&key))
        return key;

    struct value_object *o = arena_alloc(&t->arena, sizeof *o);
    *o = (struct value_object){1, arena_alloc(&t->arena, sizeof *o->names),
                               arena_alloc(&t->arena, sizeof *o->values)};
    o->names[0] = s->type->fields[0].name;
    o->values[0] = key;
    return (struct value){.type = VALUE_OBJECT, .object = o};
}

struct bytes test_as_edit(struct testing *t, const struct plan_node *source, struct bytes value)
{
    const struct plan_schema *s = source != NULL ? &source->source.schema : NULL;
    const struct json_encoding *encoding;
    struct framing f = {.payload = value};
    struct buf json = BUF_EMPTY;

    if (s == NULL || s->subject == NULL || s->subject->schema->source.kind != SCHEMA_PROTOBUF ||
        bytes_is_null(value) || json_encoding_is_object(value, &t->arena))
        return value;
    if ((s->proto != NULL || framing_read(value, BYTES_NULL, &f, NULL) == 0) &&
        json_encoding_of(s->subject->schema, s->proto != NULL, &t->arena, &encoding, NULL) == 0 &&
        json_encoding_show(encoding, f.payload, &t->arena, &json, NULL) == 0)
        value = arena_copy(&t->arena, buf_bytes(&json));
    buf_deinit(&json);
    return value;
}

bool test_unframes(struct testing *t, const struct plan_schema *s, struct bytes raw,
                   struct value *out)
{
    struct view v;

    if (s->subject == NULL || bytes_is_null(raw) ||
        (s->proto != NULL && bytes_starts(raw, BYTES_LIT("{"))))
        return false;

    struct decoder *d = decoder_new(
        NULL, &(struct decoding){.reader = s->subject->schema, .unframed = s->proto != NULL});
    bool fits = decoder_scan_own(d, raw, &t->arena, &v, NULL) == 0;
    if (fits)
        *out = value_copy(&v.root, &t->arena);
    decoder_free(d);
    return fits;
}

// Also tries the sources' schemas, because a record that is published unchanged keeps its encoding.
bool test_unframes_output(struct testing *t, const char *topic, bool is_key, struct bytes raw,
                          struct value *out)
{
    const struct plan_node *nodes = t->plan->nodes, *end = nodes + t->plan->n_nodes;

    for (const struct plan_node *n = nodes; n < end; n++)
        if (plan_node_publishes(n, topic) &&
            test_unframes(t, plan_node_schema(n, is_key), raw, out))
            return true;
    // Many bytes are a valid message, so an unframed one must come from the output's own source.
    for (const struct plan_node *n = nodes; n < end; n++) {
        const struct plan_node *from =
            plan_node_publishes(n, topic) ? plan_origin(t->plan, n) : NULL;

        if (from != NULL && from->kind == NODE_SOURCE &&
            (is_key ? !n->to.has_key && n->key_names == from->key_names : !n->to.has_format) &&
            test_unframes(t, plan_node_schema(from, is_key), raw, out))
            return true;
    }
    for (const struct plan_node *n = nodes; n < end; n++)
        if (n->kind == NODE_SOURCE && plan_node_schema(n, is_key)->proto == NULL &&
            test_unframes(t, plan_node_schema(n, is_key), raw, out))
            return true;
    return false;
}
