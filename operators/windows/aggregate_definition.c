// SPDX-License-Identifier: Apache-2.0
//
// The definition of the `aggregate` operator. Its window selects one of three implementations:
//
//   none, tumbling, hopping   aggregate.c
//   session                   session.c
//   last                      last.c
//
// The window's settings are in window.c, and each function describes itself in aggregates/.
#include "operators/operators.h"
#include "operators/support/mixed_keys.h"
#include "operators/windows/widen.h"
#include "operators/windows/window.h"
#include "runtime/plan/plan_names.h"

static bool has_window(const struct plan_node *n)
{
    return n->aggregate.window.kind != WINDOW_NONE;
}

static void aggregate_refine(const struct plan_node *n, struct plan_traits *traits)
{
    if (!has_window(n))
        return;
    traits->for_events = "windows are";
    traits->waits = "windows";
}

static int aggregate_check(struct plan *p, struct plan_node *n, struct err *e)
{
    ASSERT(n->aggregate.n > 0);
    if (has_window(n) && n->aggregate.ttl_ms >= 0)
        return plan_reject(p, n->line, e,
                           "in aggregate: ttl is for aggregates without a window; rows of windows "
                           "expire by the ttl of their table");
    for (int i = 0; i < n->aggregate.n; i++) {
        const struct plan_aggregate *a = &n->aggregate.aggs[i];
        const char *wrong = a->function->check != NULL ? a->function->check(p, a) : NULL;

        if (wrong != NULL)
            return plan_reject(p, n->line, e, "in aggregate: %s", wrong);
    }
    return window_prepare(p, &n->aggregate.window, e);
}

// --- types ---

static void add_results(struct plan *p, const struct plan_node *n, struct type_field *f, size_t *k)
{
    for (int i = 0; i < n->aggregate.n; i++) {
        const struct plan_aggregate *a = &n->aggregate.aggs[i];
        f[(*k)++] = (struct type_field){a->name, plan_result_type(p, a)};
    }
}

// Returns the type of an aggregate's result: its key fields, window bounds and function results.
static const struct type *group_type(struct plan *p, const struct plan_node *n, bool windowed)
{
    const char **names = plan_key_fields(n, &p->arena);
    size_t room = (size_t)(n->n_key_names + n->aggregate.n) + 4, k = 0;
    struct type_field *f = arena_alloc(&p->arena, room * sizeof *f);

    for (int i = 0; i < n->n_key_names; i++)
        f[k++] = (struct type_field){bytes_str(names[i]), n->key_types[i]};
    if (n->n_key_names == 0)
        f[k++] = (struct type_field){bytes_str(names[0]), plan_type_or_any(n->in.key)};
    if (windowed) {
        f[k++] = (struct type_field){BYTES_LIT("window_start"), &type_time};
        f[k++] = (struct type_field){BYTES_LIT("window_end"), &type_time};
    }
    add_results(p, n, f, &k);
    return type_object(&p->arena, f, k, false);
}

static const struct type *aggregate_type(struct plan *p, const struct plan_node *n)
{
    struct type_field *f;
    size_t k = 0;

    if (n->aggregate.window.kind != WINDOW_LAST)
        return group_type(p, n, n->aggregate.window.kind != WINDOW_NONE);
    f = arena_alloc(&p->arena, ((size_t)n->aggregate.n + 1) * sizeof *f);
    add_results(p, n, f, &k);
    return type_with(plan_type_or_any(n->in.value), f, k, &p->arena);
}

static struct plan_types aggregate_gives(struct plan *p, const struct plan_node *n)
{
    return (struct plan_types){.value = aggregate_type(p, n), .key = n->in.key};
}

// Describes the type that the function expects instead of `arg`; NULL if `arg` is acceptable.
static const char *wanted_instead(enum agg_wants wants, const struct type *arg)
{
    switch (wants) {
    case AGG_WANTS_NUMBERS:
        return type_is_number(arg) ? NULL : "numbers";
    case AGG_WANTS_ORDERED:
        return type_is_number(arg) || type_is_string(arg) ? NULL : "numbers or text";
    case AGG_WANTS_SCALARS:
        return arg->kind == TYPE_ARRAY || arg->kind == TYPE_OBJECT ? "scalar values" : NULL;
    case AGG_WANTS_ANY:
        break;
    }
    return NULL;
}

static int aggregate_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    for (int i = 0; i < n->aggregate.n; i++) {
        const struct plan_aggregate *a = &n->aggregate.aggs[i];
        const struct type *arg = a->has_arg ? plan_expr_type(&a->arg) : &type_any;
        const char *wants = type_is_known(arg) ? wanted_instead(a->function->wants, arg) : NULL;

        if (wants != NULL)
            return plan_reject(p, a->arg.line, e, "in aggregate: %.*s: %s expects %s, not %s",
                               BYTES_FMT(a->name), a->function->name, wants,
                               type_kind_name(arg->kind));
    }
    return 0;
}

// --- fingerprints and descriptions ---

static const char *aggregate_id(struct plan *p, const struct plan_node *n)
{
    (void)p;
    return has_window(n) ? "window/aggregate" : "aggregate";
}

static void aggregate_means(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    if (!has_window(n))
        buf_append_str(out, "0,0,0,"); // keeps fingerprints of older releases valid
    for (int i = 0; i < n->n_key_names; i++)
        buf_printf(out, "%s,", n->key_names[i]);
    fingerprint_aggregates(p, n->aggregate.aggs, n->aggregate.n, out);
}

// Returns the type of the column that stores a part of the key, or NULL if there is no table.
static const struct type *key_column(struct plan *p, const struct plan_node *n, int part)
{
    if (n->aggregate.table < 0)
        return NULL;
    return type_member(plan_row_type(p, n->aggregate.table),
                       bytes_str(plan_key_fields(n, &p->arena)[part]));
}

// A column of type any stores a decimal as its digits, so a group's row is found only by the scale
// of its first record.
static void lint_key_columns(struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_key_names; i++) {
        const struct type *key = n->key_types[i], *column = key_column(p, n, i);
        bool converts =
            column != NULL && (column->kind == TYPE_DECIMAL || column->kind == TYPE_TIME);

        if (!converts || (n->retracts && n->aggregate.ttl_ms > 0) ||
            n->aggregate.window.kind == WINDOW_SESSION)
            lint_mixed_key_part(p, n, i);
        if (column != NULL && column->kind == TYPE_ANY && key->kind == TYPE_DECIMAL &&
            key->precision == 0 && key->encoded_digits == 0 && !n->retracts)
            plan_warn(p, CODE("decimal-key-untyped"), n->line,
                      "in aggregate: %s.%s has the type any and gets decimals of any scale, so 1.5 "
                      "and 1.50 can get two rows after a restart. Declare the table, with a type "
                      "such as decimal(38,2) for that column",
                      p->tables[n->aggregate.table].name, plan_key_fields(n, &p->arena)[i]);
    }
}

static void aggregate_lint(struct plan *p, const struct plan_node *n)
{
    // Over a changelog, the number of groups is bounded by the number of rows.
    if (!has_window(n) && n->aggregate.ttl_ms < 0 && !n->on_changelog)
        plan_warn(p, CODE("state-without-ttl"), n->line,
                  "in aggregate: without a window its state grows with the number of keys; a ttl "
                  "deletes inactive keys with their result rows: :aggregate({...}, {ttl = "
                  "\"30d\"}). To keep all rows, end this line with `-- leat: allow "
                  "state-without-ttl`");
    lint_key_columns(p, n);
    window_lint(p, n);
}

static void aggregate_says(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    for (int i = 0; i < n->aggregate.n; i++)
        buf_printf(out, " %.*s", BYTES_FMT(n->aggregate.aggs[i].name));
}

static void aggregate_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    static const char *const state[] = {
        [WINDOW_NONE] = "1 row per key",
        [WINDOW_TUMBLING] = "1 row per key and open window",
        [WINDOW_HOPPING] = "1 row per key and open window",
        [WINDOW_SESSION] = "1 row per key and open session",
        [WINDOW_LAST] = "1 row per key and record in the window",
    };

    buf_printf(out, "  state: %s", state[n->aggregate.window.kind]);
    if (n->aggregate.table >= 0)
        buf_printf(out, " (of %s)", p->tables[n->aggregate.table].name);
    if (n->aggregate.ttl_ms >= 0)
        explain_duration(out, ", expires after ", n->aggregate.ttl_ms);
}

static const struct operator_type *aggregate_picks(const struct plan *p, const struct plan_node *n)
{
    (void)p;
    if (n->aggregate.window.kind == WINDOW_SESSION)
        return &operator_session;
    return n->aggregate.window.kind == WINDOW_LAST ? &operator_last : &operator_aggregate;
}

// The rows are stored by the :into that follows.
static void aggregate_tables(struct declaring *d)
{
    unsigned modes = window_node_touches(d->node);

    if (modes & TOUCH_ORDER)
        d->effects->of.state = modes & TOUCH_OVERWRITE ? KEY_ORDER_REPLACES : KEY_ORDER_NEEDED;
    d->effects->of.has_ttl = d->node->aggregate.ttl_ms >= 0;
    if (d->effects->of.has_ttl)
        declare_table(d, d->node->aggregate.table, TABLE_DELETE);
}

static void aggregate_fields(struct declaring *d)
{
    const struct plan_node *n = d->node;

    for (const struct plan_aggregate *a = n->aggregate.aggs; a < n->aggregate.aggs + n->aggregate.n;
         a++) {
        const struct plan_expr *from = a->has_kept ? &a->kept : a->has_arg ? &a->arg : NULL;

        declare_write(d, (struct field_write){a->name, from, false});
    }
}

static const struct setting settings[] = {
    {SETTING("window", PART, struct plan_node, aggregate.window),
     .flags = SETTING_DERIVED | SETTING_ALWAYS, .rows = window_settings},
    {SETTING_ARRAY("aggregates", AGGREGATES, struct plan_node, aggregate.aggs, aggregate.n),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_OWN_HASH,
     .about = "An aggregate function for each field of the result."},
    {SETTING("ttl", DURATION, struct plan_node, aggregate.ttl_ms),
     .flags = SETTING_POSITIVE | SETTING_WHEN | SETTING_QUIET, .fallback = -1,
     .about = "Without a window: a key that has had no record for this long expires, and "
              "`changes()` emits its deletion.",
     .example = ":aggregate({ n = count() }, { ttl = \"30d\" })"},
    {SETTING("table", TABLE, struct plan_node, aggregate.table),
     .flags = SETTING_DERIVED | SETTING_OWN_HASH},
    {0},
};

const struct word word_aggregate = {
    .name = "aggregate",
    .about = "Maintains a table of results for each key, or for each key and window. Read it with "
             "`:into`, `:final` or `:changes`.",
    .example = ":by \"customer\" :aggregate { n = count(), total = sum \"amount\" }",
    .after = PLACE_STREAM | PLACE_WINDOW,
    .returns = PLACE_AGGREGATE,
    .settings = settings,
    .kind = NODE_AGGREGATE,
    .traits = {.flags = TRAIT_COUNTS_LATE},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_ENDED},
    .tables = aggregate_tables,
    .fields = aggregate_fields,
    .refine = aggregate_refine,
    .check = aggregate_check,
    .gives = aggregate_gives,
    .check_types = aggregate_check_types,
    .id = aggregate_id,
    .fingerprint = aggregate_means,
    .shape = fingerprint_node,
    .widen = widen_row,
    .narrow = narrow_row,
    .lint = aggregate_lint,
    .explain = aggregate_says,
    .explain_above = window_says,
    .details = aggregate_details,
    .picks = aggregate_picks,
};
