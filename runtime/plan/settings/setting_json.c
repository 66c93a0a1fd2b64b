// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/settings/setting_json.h"

#include "runtime/record/json_put.h"
#include "runtime/plan/operator_definition.h"

void member_hash(struct buf *out, const char *name, uint64_t value)
{
    json_put_textf(out, name, "%016llx", (unsigned long long)value);
}

// A constant that JSON cannot represent (a non-finite float) is written as null.
void constant_json(const struct value *v, struct buf *out)
{
    json_put_name(out, NULL);
    size_t before = out->n;

    if (value_is_nil(v) || value_write_json(v, out, NULL) != 0) {
        out->n = before;
        buf_append_str(out, "null");
    }
}

static void fn_json(struct fn *f, struct buf *out)
{
    struct buf code = BUF_EMPTY;

    f->ops->fingerprint(f, &code);
    json_put_open(out, NULL, '{');
    json_put_int(out, "function", f->line);
    member_hash(out, "code", bytes_hash(buf_bytes(&code), 0));
    json_put_close(out, '}');
    buf_deinit(&code);
}

static void expr_json(const struct plan_expr *x, struct buf *out)
{
    if (x->fn != NULL) {
        fn_json(x->fn, out);
    } else if (x->text == NULL) {
        constant_json(&x->constant, out);
    } else if (x->n_binds == 0) {
        json_put_text(out, NULL, x->text);
    } else {
        json_put_open(out, NULL, '{');
        json_put_text(out, "expr", x->text);
        json_put_open(out, "binds", '[');
        for (int i = 0; i < x->n_binds; i++)
            constant_json(&x->binds[i], out);
        json_put_close(out, ']');
        json_put_close(out, '}');
    }
}

static void schema_json(const struct plan_schema *s, struct buf *out)
{
    struct buf text = BUF_EMPTY;

    plan_schema_meaning(s, &text);
    json_put_bytes(out, NULL, s->type != NULL ? buf_bytes(&text) : BYTES_NULL);
    buf_deinit(&text);
}

static bool is_stored(const struct setting *s, const void *settings)
{
    return !(s->flags & SETTING_UNSTORED) && setting_is_kept(s, settings);
}

static void object_json(const struct plan *p, const struct setting *table, const void *settings,
                        struct buf *out)
{
    json_put_open(out, NULL, '{');
    settings_json(p, table, settings, out);
    json_put_close(out, '}');
}

// Writes [name, function, expression, {further arguments}]; the last two are optional.
static void aggregate_json(const struct plan *p, const struct plan_aggregate *a, struct buf *out)
{
    json_put_open(out, NULL, '[');
    json_put_string(out, NULL, a->name);
    json_put_text(out, NULL, a->function->name);
    if (a->has_arg)
        expr_json(&a->arg, out);
    for (const struct setting *s = a->function->settings; s->name != NULL; s++)
        if (is_stored(s, a)) {
            object_json(p, a->function->settings, a, out);
            break;
        }
    json_put_close(out, ']');
}

static void field_json(const struct plan_field *f, struct buf *out)
{
    json_put_open(out, NULL, '[');
    json_put_string(out, NULL, f->name);
    expr_json(&f->expr, out);
    json_put_close(out, ']');
}

static void array_json(const struct plan *p, const struct setting *s, const void *settings,
                       struct buf *out)
{
    const void *items = setting_items(s, settings);

    json_put_open(out, NULL, '[');
    for (int i = 0; i < setting_count(s, settings); i++) {
        if (s->kind == SETTING_LIST)
            object_json(p, s->rows, setting_element(s, settings, i), out);
        else if (s->kind == SETTING_AGGREGATES)
            aggregate_json(p, (const struct plan_aggregate *)items + i, out);
        else
            field_json((const struct plan_field *)items + i, out);
    }
    json_put_close(out, ']');
}

static void setting_json(const struct plan *p, const struct setting *s, const void *settings,
                         struct buf *out)
{
    const void *at = setting_at(s, settings);

    switch (s->kind) {
    case SETTING_EXPR:
        expr_json(at, out);
        return;
    case SETTING_EXPRS:
    case SETTING_FIELDS:
    case SETTING_COLUMNS:
    case SETTING_LIST:
    case SETTING_AGGREGATES:
        array_json(p, s, settings, out);
        return;
    case SETTING_FN:
        fn_json(setting_items(s, settings), out);
        return;
    case SETTING_DURATION:
    case SETTING_INTEGER:
        json_put_int(out, NULL, setting_int(s->value, settings));
        return;
    case SETTING_NUMBER:
        constant_json(&(struct value){.type = VALUE_FLOAT, .f = *(const double *)at}, out);
        return;
    case SETTING_FLAG:
        json_put_bool(out, NULL, *(const bool *)at);
        return;
    case SETTING_CHOICE:
    case SETTING_TEXT:
    case SETTING_NAME:
    case SETTING_TABLE:
        json_put_bytes(out, NULL, setting_text(p, s, settings));
        return;
    case SETTING_VALUE:
        constant_json(at, out);
        return;
    case SETTING_SCHEMA:
        schema_json(at, out);
        return;
    case SETTING_SPELLING:
    case SETTING_PART:
        UNREACHABLE("a spelling and a part have no value of their own");
    }
}

void settings_json(const struct plan *p, const struct setting *table, const void *settings,
                   struct buf *out)
{
    for (const struct setting *s = table; s->name != NULL; s++) {
        if (s->kind == SETTING_PART) {
            settings_json(p, s->rows, setting_at(s, settings), out);
        } else if (is_stored(s, settings)) {
            struct buf name = BUF_EMPTY;
            setting_stored_name(s, &name);
            json_put_name(out, buf_cstr(&name));
            buf_deinit(&name);
            setting_json(p, s, settings, out);
        }
    }
}
