// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/settings/setting_explain.h"

#include "runtime/base/datetime.h"
#include "runtime/plan/operator_definition.h"

enum { EXPR_BYTES_MAX = 48 };

void explain_expr(const struct plan_expr *x, struct buf *out)
{
    if (x->fn != NULL)
        buf_printf(out, "function at line %d", x->fn->line);
    else if (x->text != NULL)
        buf_append_cut(out, bytes_str(x->text), EXPR_BYTES_MAX);
    else if (value_is_nil(&x->constant) || value_write_json(&x->constant, out, NULL) != 0)
        buf_append_str(out, "nil");
}

void explain_names(const struct plan_field *f, int n, struct buf *out)
{
    for (int i = 0; i < n; i++)
        buf_printf(out, " %.*s", BYTES_FMT(f[i].name));
}

void explain_exprs(const struct plan_field *f, int n, struct buf *out)
{
    for (int i = 0; i < n; i++) {
        buf_append_byte(out, ' ');
        explain_expr(&f[i].expr, out);
    }
}

void explain_duration(struct buf *out, const char *label, int64_t ms)
{
    char text[32];

    duration_format(ms < 0 ? -ms : ms, text);
    buf_printf(out, "%s%s%s", label, ms < 0 ? "-" : "", text);
}

// Appends a space and the value, or nothing for a kind that has no short form.
static void explain_setting(const struct plan *p, const struct setting *s, const void *settings,
                            struct buf *out)
{
    switch (s->kind) {
    case SETTING_EXPR:
        buf_append_byte(out, ' ');
        explain_expr(setting_at(s, settings), out);
        return;
    case SETTING_EXPRS:
        explain_exprs(setting_items(s, settings), setting_count(s, settings), out);
        return;
    case SETTING_FIELDS:
    case SETTING_COLUMNS:
        explain_names(setting_items(s, settings), setting_count(s, settings), out);
        return;
    case SETTING_DURATION:
        explain_duration(out, " ", setting_int(s->value, settings));
        return;
    case SETTING_INTEGER:
        buf_printf(out, " %lld", (long long)setting_int(s->value, settings));
        return;
    case SETTING_NUMBER:
        buf_printf(out, " %g", *(double *)setting_at(s, settings));
        return;
    case SETTING_FLAG:
        buf_append_str(out, setting_int(s->value, settings) ? " true" : " false");
        return;
    case SETTING_CHOICE:
    case SETTING_TEXT:
    case SETTING_NAME:
    case SETTING_TABLE:
        buf_append_byte(out, ' ');
        buf_append_bytes(out, setting_text(p, s, settings));
        return;
    case SETTING_SPELLING:
    case SETTING_FN:
    case SETTING_VALUE:
    case SETTING_SCHEMA:
    case SETTING_PART:
    case SETTING_LIST:
    case SETTING_AGGREGATES:
        return;
    }
}

static bool is_shown(const struct setting *s, const void *settings)
{
    return !(s->flags & (SETTING_QUIET | SETTING_DERIVED)) && setting_applies(s, settings) &&
           setting_is_given(s, settings);
}

void explain_call(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    buf_append_str(out, n->word->name);
    for (const struct setting *s = n->word->settings; s->name != NULL; s++)
        if ((s->flags & SETTING_ARGUMENT) && is_shown(s, plan_node_settings(n)))
            explain_setting(p, s, plan_node_settings(n), out);
    if (n->word->explain != NULL)
        n->word->explain(p, n, out);
}

static void explain_options(const struct plan *p, const struct setting *table, const void *settings,
                            struct buf *out)
{
    struct buf value = BUF_EMPTY;

    for (const struct setting *s = table; s->name != NULL; s++) {
        buf_clear(&value);
        if (s->kind == SETTING_PART)
            explain_options(p, s->rows, setting_at(s, settings), out);
        else if (!(s->flags & SETTING_ARGUMENT) && is_shown(s, settings))
            explain_setting(p, s, settings, &value);
        if (value.n > 0)
            buf_printf(out, "  %s=%s", s->name, buf_cstr(&value) + 1);
    }
    buf_deinit(&value);
}

void explain_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    explain_options(p, n->word->settings, plan_node_settings(n), out);
    if (n->word->details != NULL)
        n->word->details(p, n, out);
    if (n->tracks_rows)
        buf_append_str(out, "  remembers each row");
}
