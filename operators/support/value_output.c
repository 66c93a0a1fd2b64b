// SPDX-License-Identifier: Apache-2.0
#include "operators/support/value_output.h"

#include "operators/support/cells.h"
#include "operators/support/schema_output.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/conform.h"
#include "runtime/record/passthrough_token.h"

// Finds the bytes for the formats "text" and "bytes": the value itself, or the only member of {text
// = ...} or {bytes = ...}, as sources of these formats give it.
static int plain_value(enum format f, const struct value *v, struct arena *a, struct bytes *out,
                       struct err *e)
{
    const char *name = f == FORMAT_TEXT ? "text" : "bytes";
    struct value plain = *v;
    int rc = 0;

    if (value_is_object(v) && value_count_present(v) == 1)
        rc = value_member_token(v, bytes_str(name), a, &plain, e);
    if (rc == 0 && !captured_unwrap(&plain) && !(f == FORMAT_BYTES && binary_unwrap(&plain, a)))
        rc = value_force(&plain, a, e);
    if (rc != 0)
        return rc;
    if (plain.type != VALUE_TEXT && (f != FORMAT_BYTES || plain.type != VALUE_BYTES))
        return err_set(e, LEAT_ETYPE, "format = \"%s\" expects a string or only {%s = ...}, not %s",
                       name, name, value_type_name(v));
    *out = plain.s.p != NULL ? plain.s : BYTES_LIT("");
    return 0;
}

static int encode(struct operator *o, enum format f, const struct value *v, struct buf *room,
                  struct bytes *value, struct err *e)
{
    int rc;

    if (f == FORMAT_TEXT || f == FORMAT_BYTES)
        return plain_value(f, v, run_arena(o->run), value, e);
    buf_clear(room);
    rc = f == FORMAT_MSGPACK ? value_write_msgpack(v, room, e) : value_write_json(v, room, e);
    *value = buf_bytes(room);
    return rc;
}

// A record that the source has checked against the same schema is not checked again.
int value_output(struct operator *o, struct event *ev, const enum format *format, struct buf *room,
                 struct bytes *value, struct err *e)
{
    const struct plan_node *n = o->node;
    const struct plan_schema *schema = plan_node_schema(n, 0);
    enum format f = format != NULL ? *format : FORMAT_JSON;
    bool same = format == NULL || ev->view.format == f;
    struct value root = ev->view.root;
    bool checked = schema->type == NULL;
    int rc = 0;

    *value = ev->view.raw;
    if (bytes_is_null(ev->view.raw) && value_is_nil(&root))
        return 0;
    if (schema->subject != NULL)
        return schema_output_value(o, ev, room, value, e);
    if (!bytes_is_null(ev->view.raw) && n->in.value != NULL && schema->type != NULL)
        checked = type_eq(n->in.value, schema->type);
    if (!checked)
        rc = conform_output(schema->type, &root, run_arena(o->run), e);
    if (rc != 0 || (!bytes_is_null(ev->view.raw) && same))
        return rc;
    return encode(o, f, &root, room, value, e);
}

// Whether a field that the schema lacks may be in the value.
static bool may_be_spare(const struct plan *p, const struct plan_node *n, struct bytes name)
{
    const struct plan_schema *s = plan_node_schema(n, 0);

    if (s->subject == NULL)
        return plan_type_or_any(n->in.value)->name != NULL;
    return s->type->open || schema_names_have(plan_source_fields(p), name);
}

// The value must have every field that the schema wants, in a type that can fit, and no other.
int value_output_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    const struct type *have = plan_type_or_any(n->in.value), *want = plan_node_schema(n, 0)->type;
    const struct type_field *bad;

    if (want == NULL)
        return 0;
    if (want->kind != TYPE_OBJECT)
        return type_fits(have, want, NULL)
                   ? 0
                   : plan_reject(p, n->line, e, "in %s: %s expects %s, not %s", plan_node_word(n),
                                 want->name, type_kind_name(want->kind),
                                 type_kind_name(have->kind));
    if (have->kind != TYPE_OBJECT)
        return type_is_known(have)
                   ? plan_reject(p, n->line, e, "in %s: %s expects an object, not %s",
                                 plan_node_word(n), want->name, type_kind_name(have->kind))
                   : 0;
    for (size_t i = 0; i < have->n_fields && !type_eq(have, want); i++)
        if (type_member(want, have->fields[i].name) == NULL &&
            have->fields[i].type->kind != TYPE_NIL && // :set has removed it
            !may_be_spare(p, n, have->fields[i].name))
            return plan_reject(p, n->line, e, "in %s: %s has no field '%.*s'%s", plan_node_word(n),
                               want->name, BYTES_FMT(have->fields[i].name),
                               type_suggest(want, have->fields[i].name, &p->arena));
    if (type_fits(have, want, &bad))
        return 0;
    if (type_member(have, bad->name) == NULL)
        return plan_reject(p, n->line, e, "in %s: %s requires the field '%.*s', which is missing",
                           plan_node_word(n), want->name, BYTES_FMT(bad->name));
    return plan_reject_cell(p, n, n->line, bad, type_member(have, bad->name), e);
}
