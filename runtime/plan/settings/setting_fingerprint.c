// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/settings/setting_fingerprint.h"

#include "runtime/plan/operator_definition.h"

static void add_settings(const struct plan *p, const struct setting *table, const void *settings,
                         struct buf *out);

// A value without a JSON form (a non-finite float) contributes only its type.
void fingerprint_value(struct buf *b, const struct value *v)
{
    size_t before = b->n;

    buf_printf(b, "=%s ", value_type_name(v));
    if (!value_is_nil(v) && value_write_json(v, b, NULL) != 0)
        b->n = before;
}

void fingerprint_names(struct buf *b, const struct plan_field *f, int n)
{
    for (int i = 0; i < n; i++)
        buf_printf(b, "%zu:%.*s,", f[i].name.n, BYTES_FMT(f[i].name));
}

void fingerprint_aggregates(const struct plan *p, const struct plan_aggregate *a, int n,
                            struct buf *out)
{
    for (int i = 0; i < n; i++) {
        buf_printf(out, "%s %.*s,", a[i].function->name, BYTES_FMT(a[i].name));
        add_settings(p, a[i].function->settings, &a[i], out);
    }
}

static void add_setting(const struct plan *p, const struct setting *s, const void *settings,
                        struct buf *out)
{
    switch (s->kind) {
    case SETTING_SPELLING:
    case SETTING_EXPR:
    case SETTING_FN:
        return;
    case SETTING_EXPRS:
    case SETTING_FIELDS:
    case SETTING_COLUMNS:
        fingerprint_names(out, setting_items(s, settings), setting_count(s, settings));
        return;
    case SETTING_DURATION:
    case SETTING_INTEGER:
    case SETTING_FLAG:
    case SETTING_CHOICE:
        buf_printf(out, "%lld,", (long long)setting_int(s->value, settings));
        return;
    case SETTING_NUMBER:
        buf_append(out, setting_at(s, settings), sizeof(double));
        return;
    case SETTING_TEXT:
    case SETTING_NAME:
    case SETTING_TABLE:
        buf_append_bytes(out, setting_text(p, s, settings));
        buf_append_byte(out, ',');
        return;
    case SETTING_VALUE:
        fingerprint_value(out, setting_at(s, settings));
        return;
    case SETTING_SCHEMA:
        plan_schema_meaning(setting_at(s, settings), out);
        return;
    case SETTING_PART:
        add_settings(p, s->rows, setting_at(s, settings), out);
        return;
    case SETTING_LIST:
        for (int i = 0; i < setting_count(s, settings); i++)
            add_settings(p, s->rows, setting_element(s, settings, i), out);
        return;
    case SETTING_AGGREGATES:
        fingerprint_aggregates(p, setting_items(s, settings), setting_count(s, settings), out);
        return;
    }
}

static void add_settings(const struct plan *p, const struct setting *table, const void *settings,
                         struct buf *out)
{
    for (const struct setting *s = table; s->name != NULL; s++) {
        if ((s->flags & (SETTING_WHEN | SETTING_OWN_HASH)) || !setting_is_kept(s, settings))
            continue;
        if (!(s->flags & SETTING_ALWAYS))
            buf_printf(out, "%s ", s->name);
        add_setting(p, s, settings, out);
    }
}

void fingerprint_node(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    add_settings(p, n->word->settings, plan_node_settings(n), out);
    if (n->word->fingerprint != NULL)
        n->word->fingerprint(p, n, out);
}
