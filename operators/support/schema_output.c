// SPDX-License-Identifier: Apache-2.0
#include "operators/support/schema_output.h"

#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/conform.h"
#include "runtime/schema/confluent_wire_framing.h"

// Tests whether the record's schema belongs to the output's subject. The subject's ids are those
// from when the job was loaded, so that a replay publishes the same bytes. Records of a source that
// reads the same subject qualify with later versions too.
static bool is_of_subject(struct operator *o, const struct event *ev, int32_t own)
{
    const struct plan_schema *to = &o->node->to.schema;
    const struct catalog_entry *entry = &to->subject->entry;
    const struct plan *p = run_plan(o->run);
    struct framing f;

    if (bytes_is_null(ev->view.raw) || !format_has_id(ev->view.format) ||
        framing_read(ev->view.raw, BYTES_NULL, &f, NULL) != 0)
        return false;
    for (size_t i = 0; i < entry->n_ids; i++)
        if (entry->ids[i] == f.id)
            return true;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && n->source.schema.subject != NULL &&
            strcmp(n->source.schema.name, to->name) == 0 &&
            bytes_eq_str(ev->topic, n->source.topic))
            return true;
    return f.id == own && own != 0;
}

static int put(struct operator *o, bool is_key, const struct value *v, struct buf *out,
               struct err *e)
{
    const struct plan_schema *s = plan_node_schema(o->node, is_key);
    struct schema_writing how = {.arena = run_arena(o->run),
                                 .droppable = plan_source_fields(run_plan(o->run))};

    framing_put(out, run_schema_id(o->run, o->node, is_key));
    int rc = schema_write(s->subject->schema, v, &how, out, e);
    return rc != 0 ? err_wrap(e, rc, "subject %s", s->name) : 0;
}

int schema_output_value(struct operator *o, const struct event *ev, struct buf *room,
                        struct bytes *out, struct err *e)
{
    const struct plan_schema *s = &o->node->to.schema;
    struct value root = ev->view.root;
    int rc = 0;

    *out = ev->view.raw;
    if (is_of_subject(o, ev, run_schema_id(o->run, o->node, false)))
        return 0;
    if (s->written == NULL)
        rc = conform_value(s->type, &root, run_arena(o->run), e);
    buf_clear(room);
    if (rc == 0)
        rc = put(o, false, &root, room, e);
    *out = buf_bytes(room);
    return rc;
}

// Builds an object from the key's parts, for a key schema. The fields are named as in :by if the
// schema has all those names, and otherwise after the schema's fields, in order.
static struct value as_record(const struct plan_node *n, const struct value *parts, size_t count,
                              struct arena *a)
{
    const struct plan_schema *s = &n->to.key_schema;
    struct value_object *record = arena_alloc(a, sizeof *record);
    bool named = !n->to.has_key && (size_t)n->n_key_names == count;

    *record = (struct value_object){count, arena_alloc(a, count * sizeof *record->names),
                                    (struct value *)parts};
    for (size_t i = 0; i < count && named; i++)
        named = type_member(s->type, bytes_str(n->key_names[i])) != NULL;
    for (size_t i = 0; i < count; i++)
        record->names[i] =
            named ? bytes_str(n->key_names[i]) : s->subject->schema->tree.fields[i].name;
    return (struct value){.type = VALUE_OBJECT, .object = record};
}

int schema_output_key(struct operator *o, struct value *key, struct err *e)
{
    const struct plan_schema *s = &o->node->to.key_schema;
    size_t n_fields = s->subject->schema->tree.n_fields;
    size_t n_parts = key->type == VALUE_ARRAY ? key->array->n : 1;
    struct arena *a = run_arena(o->run);
    struct buf bytes = BUF_EMPTY;
    struct value v = *key;

    if (n_fields > 0 && !value_is_object(key) && n_parts > n_fields)
        return err_set(e, LEAT_ESCHEMA, "the key has %zu parts, and subject %s has %zu fields",
                       n_parts, s->name, n_fields);
    if (n_fields > 0 && !value_is_object(key))
        v = as_record(o->node, key->type == VALUE_ARRAY ? key->array->items : key, n_parts, a);

    int rc = put(o, true, &v, &bytes, e);
    *key = (struct value){.type = VALUE_BYTES, .s = arena_copy(a, buf_bytes(&bytes))};
    buf_deinit(&bytes);
    return rc != 0 ? err_wrap(e, rc, "key") : 0;
}

int schema_output_check(struct plan *p, struct plan_node *n, struct err *e)
{
    struct plan_schema *s = &n->to.schema;
    struct err why = {0};

    if (n->to.key_schema.type != NULL && n->to.key_schema.subject == NULL)
        return plan_reject(p, n->line, e, "in to: key_schema must be a subject, such as \"%s-key\"",
                           n->to.topic);
    if (s->subject != NULL && n->to.has_format && n->to.format != schema_format(s->subject->schema))
        return plan_reject(
            p, n->line, e, "in to: subject %s has the format \"%s\", not \"%s\": omit `format`",
            s->name, format_names[schema_format(s->subject->schema)], format_names[n->to.format]);
    if (s->subject != NULL || !n->to.has_format || !format_has_id(n->to.format))
        return 0;
    if (s->type == NULL)
        return plan_reject(p, n->line, e,
                           "in to: format = \"%s\" needs a schema: a subject such as schema = "
                           "\"%s-value\", or one that the job declares",
                           format_names[n->to.format], n->to.topic);
    if (plan_subject_of_inline(p, s, arena_printf(&p->arena, "%s-value", n->to.topic), n->to.format,
                               &why) != 0)
        return plan_reject(p, n->line, e, "in to: %s: %s", s->type->name, why.text);
    return 0;
}
