// SPDX-License-Identifier: Apache-2.0
#include "operators/support/schema_output.h"

#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/schemas/plan_protobuf.h"
#include "runtime/record/conform.h"
#include "runtime/record/timestamp.h"
#include "runtime/schema/confluent_wire_framing.h"

static const struct plan_schema *source_schema(struct operator *o, const struct event *ev)
{
    const struct plan *p = run_plan(o->run);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && bytes_eq_str(ev->topic, n->source.topic))
            return n->source.schema.subject != NULL ? &n->source.schema : NULL;
    return NULL;
}

// Tests whether a Protobuf record holds the output's message. If neither the source nor the output
// chooses a message, any message of the subject qualifies.
static bool is_of_message(struct operator *o, const struct event *ev, int32_t own, struct buf *room)
{
    const struct plan_schema *from = source_schema(o, ev), *to = &o->node->to.schema;

    if (from != NULL)
        return strcmp(from->subject->schema->name, to->subject->schema->name) == 0;
    buf_clear(room);
    schema_put_prefix(to->subject->schema, own, room);
    return to->message == NULL || bytes_starts(ev->view.raw, buf_bytes(room));
}

// Tests whether the record's schema belongs to the output's subject. The subject's ids are those
// from when the job was loaded, so that a replay publishes the same bytes. Records of a source that
// reads the same subject qualify with later versions too.
static bool is_of_subject(struct operator *o, const struct event *ev, int32_t own)
{
    const struct plan_schema *to = &o->node->to.schema;
    const struct catalog_entry *entry = &to->subject->entry;
    struct framing f;

    if (!format_has_id(ev->view.format) || framing_read(ev->view.raw, BYTES_NULL, &f, NULL) != 0)
        return false;
    for (size_t i = 0; i < entry->n_ids; i++)
        if (entry->ids[i] == f.id)
            return true;

    const struct plan_schema *from = source_schema(o, ev);
    return (from != NULL && from->proto == NULL && strcmp(from->name, to->name) == 0) ||
           (f.id == own && own != 0);
}

// Tests whether the record is unchanged and already encoded as the output requires.
static bool keeps_bytes(struct operator *o, const struct event *ev, struct buf *room)
{
    const struct plan_schema *to = plan_node_schema(o->node, 0), *from;

    if (bytes_is_null(ev->view.raw))
        return false;
    if (to->proto != NULL)
        return ev->view.format == FORMAT_PROTOBUF_UNFRAMED &&
               (from = source_schema(o, ev)) != NULL && plan_protobuf_same(from, to);
    if (o->node->kind != NODE_TO)
        return false;

    int32_t own = run_schema_id(o->run, o->node, false);
    if (to->subject->schema->source.kind != SCHEMA_PROTOBUF)
        return ev->view.format != FORMAT_PROTOBUF && is_of_subject(o, ev, own);
    return ev->view.format == FORMAT_PROTOBUF && is_of_subject(o, ev, own) &&
           is_of_message(o, ev, own, room);
}

// Returns the buffer's bytes. A message without fields is empty, which is not a tombstone.
static struct bytes written(const struct buf *b)
{
    return b->n > 0 ? buf_bytes(b) : BYTES_LIT("");
}

static void warn_of_zeroed_null(struct operator *o, const struct plan_schema *s, struct bytes field)
{
    const struct plan *p = run_plan(o->run);

    o->has_zeroed_null = true;
    plan_log(p, CODE("null-becomes-default"), o->node->line,
             "in %s: %.*s is nil, which %s cannot tell from 0, \"\" or false. To publish no value, "
             "declare the field as optional. To choose a value, write `or VALUE`",
             plan_node_word(o->node), BYTES_FMT(field), plan_schema_label(s, run_arena(o->run)));
}

struct output_schema {
    struct operator *op;
    const struct plan_schema *schema;
};

// A job may leave a field out on purpose, but it does not mean a nil to become a zero.
static void note_default(void *arg, struct bytes field, bool is_null)
{
    const struct output_schema *x = arg;

    if (is_null && !x->op->has_zeroed_null)
        warn_of_zeroed_null(x->op, x->schema, field);
}

static int put(struct operator *o, bool is_key, const struct value *v, struct buf *out,
               struct err *e)
{
    const struct plan_schema *s = plan_node_schema(o->node, is_key);
    // Without the rule, a string in a value is taken for base64, as JSON records hold bytes.
    bool decodes = !is_key && !plan_follows(run_plan(o->run), RULE_TEXT_AS_BYTES);
    struct schema_writing how = {.arena = run_arena(o->run),
                                 .droppable = plan_source_fields(run_plan(o->run)),
                                 .from_json = decodes,
                                 .on_default = note_default,
                                 .arg = &(struct output_schema){o, s}};

    if (s->proto == NULL && o->node->kind == NODE_TO) // the body of a request has no framing
        schema_put_prefix(s->subject->schema, run_schema_id(o->run, o->node, is_key), out);
    int rc = schema_write(s->subject->schema, v, &how, out, e);
    return rc != 0 ? err_wrap(e, rc, "%s", plan_schema_label(s, how.arena)) : 0;
}

int schema_output_value(struct operator *o, const struct event *ev, struct buf *room,
                        struct bytes *out, struct err *e)
{
    const struct plan_schema *s = plan_node_schema(o->node, 0);
    struct value root = ev->view.root;
    int rc = 0;

    *out = ev->view.raw;
    if (keeps_bytes(o, ev, room))
        return 0;
    if (s->written == NULL && s->proto == NULL)
        rc = conform_value(s->type, &root, run_arena(o->run), e);
    buf_clear(room);
    if (rc == 0)
        rc = put(o, false, &root, room, e);
    *out = written(room);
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
        return err_set(e, LEAT_ESCHEMA, "the key has %zu parts, and %s has %zu fields", n_parts,
                       plan_schema_label(s, a), n_fields);
    if (n_fields > 0 && !value_is_object(key))
        v = as_record(o->node, key->type == VALUE_ARRAY ? key->array->items : key, n_parts, a);

    int rc = put(o, true, &v, &bytes, e);
    *key = (struct value){.type = VALUE_BYTES, .s = arena_copy(a, written(&bytes))};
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
            p, n->line, e, "in to: %s has the format \"%s\", not \"%s\": omit `format`",
            plan_schema_label(s, &p->arena), format_names[schema_format(s->subject->schema)],
            format_names[n->to.format]);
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

static const char *unit_name(int digits)
{
    return digits == 3                   ? "milliseconds"
           : digits == TIME_SCALE_MICROS ? "microseconds"
                                         : "nanoseconds";
}

// Warns of the first time that has more digits than its field holds. Returns whether there is one.
static bool warn_of_cut_time(struct plan *p, const struct plan_node *n, struct bytes name,
                             const struct type *have, const struct type *want)
{
    if (have == NULL || have->kind != want->kind)
        return false;
    if (want->element != NULL) // an array or a map
        return warn_of_cut_time(p, n, name, have->element, want->element);
    for (size_t i = 0; i < want->n_fields; i++)
        if (warn_of_cut_time(p, n, want->fields[i].name, type_member(have, want->fields[i].name),
                             want->fields[i].type))
            return true;

    int digits = have->scale > 0 ? have->scale : have->encoded_digits;
    if (want->kind != TYPE_TIME || want->encoded_digits == 0 || digits <= want->encoded_digits)
        return false;
    plan_warn(p, CODE("time-digits-lost"), n->line,
              "in %s: the time '%.*s' has %s, but %s holds only %s, so digits are lost: use a "
              "finer unit in that schema, or round the time on purpose, as in \"floor(%.*s)\"",
              plan_node_word(n), BYTES_FMT(name), unit_name(digits),
              plan_schema_label(plan_node_schema(n, 0), &p->arena), unit_name(want->encoded_digits),
              BYTES_FMT(name));
    return true;
}

void schema_output_lint(struct plan *p, const struct plan_node *n)
{
    if (plan_node_schema(n, 0)->subject != NULL)
        (void)warn_of_cut_time(p, n, BYTES_LIT("$value"), n->in.value,
                               plan_node_schema(n, 0)->subject->schema->type);
}
