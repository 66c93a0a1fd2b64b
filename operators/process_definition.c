// SPDX-License-Identifier: Apache-2.0
//
// The definition of `process` in the job language: its settings, and what the plan knows about its
// functions. process.c runs it.
#include "operators/cache/stored_pending_items.h"
#include "operators/operators.h"
#include "operators/process_internal.h"
#include "operators/support/mixed_keys.h"

#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"

static const struct process_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static bool sets_deadlines(struct fn *f)
{
    return f != NULL && fn_calls_method(f, "deadline");
}

bool process_timers_set_timers(const struct plan_node *n)
{
    struct fn *timer = n->word->runs == &operator_process ? settings_of(n)->timer : NULL;

    return timer != NULL && (fn_calls_method(timer, "timer") || sets_deadlines(timer));
}

bool process_timers_change_state(const struct plan_node *n)
{
    struct fn *timer = n->word->runs == &operator_process ? settings_of(n)->timer : NULL;

    return timer != NULL && !fn_facts(timer)->keeps_state;
}

bool process_timers_change_table(const struct plan_node *n, const char *table)
{
    struct fn *timer = n->word->runs == &operator_process ? settings_of(n)->timer : NULL;

    return timer != NULL && name_set_may_have(&fn_facts(timer)->tables_read, bytes_str(table)) &&
           name_set_may_have(&fn_facts(timer)->tables_written, bytes_str(table));
}

bool process_timers_use_state(const struct plan_node *n)
{
    struct fn *timer = n->word->runs == &operator_process ? settings_of(n)->timer : NULL;

    return timer != NULL && name_set_may_have(&fn_facts(timer)->constants, BYTES_LIT("state"));
}

bool process_timers_use_table(const struct plan_node *n, const char *table)
{
    struct fn *timer = n->word->runs == &operator_process ? settings_of(n)->timer : NULL;

    return timer != NULL && name_set_may_have(&fn_facts(timer)->tables_read, bytes_str(table)) &&
           (name_set_may_have(&fn_facts(timer)->tables_written, bytes_str(table)) ||
            name_set_may_have(&fn_facts(settings_of(n)->on)->tables_written, bytes_str(table)));
}

bool process_timers_ignore(const struct plan_node *n, struct bytes field)
{
    const struct fn_facts *timer = fn_facts(settings_of(n)->timer);

    return timer->names_stored_fields && !name_set_may_have(&timer->constants, field) &&
           name_set_has(&fn_facts(settings_of(n)->on)->constants, field);
}

static void process_refine(const struct plan_node *n, struct plan_traits *traits)
{
    const struct process_settings *s = settings_of(n);

    if (s->timer == NULL)
        return;
    traits->waits = "timers";
    if (sets_deadlines(s->on) || sets_deadlines(s->timer))
        traits->flags |= TRAIT_DEADLINES;
}

static void process_tables(struct declaring *d)
{
    struct fn *timer = settings_of(d->node)->timer;

    d->effects->of.has_ttl = settings_of(d->node)->ttl_ms >= 0;
    if (timer == NULL)
        return;

    const struct fn_facts *facts = fn_facts(timer);

    d->effects->timers_only_emit = !name_set_may_have(&facts->constants, BYTES_LIT("state")) &&
                                   !fact_may(facts->uses_db) && !fn_calls_method(timer, "cancel") &&
                                   !process_timers_set_timers(d->node);
    for (const struct fn_row *r = facts->rows; r < facts->rows + facts->n_rows; r++)
        if (fn_row_overwrites(r))
            declare_table(d, plan_table_find(d->plan, r->table), TABLE_ON_TIMER);
    for (int i = 0; facts->has_other_overwrites && i < d->plan->n_tables; i++)
        if (name_set_has(&facts->tables_written, bytes_str(d->plan->tables[i].name)))
            declare_table(d, i, TABLE_ON_TIMER);
}

static void process_means(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_printf(out, "%d%d,", settings_of(n)->timer != NULL, settings_of(n)->upgrade != NULL);
    fingerprint_value(out, &settings_of(n)->state);
}

// The names of a state's fields and the kinds of their values: what a function finds in a state
// that another one wrote.
static void add_state_shape(struct buf *b, const struct value *v)
{
    const struct value_object *o = v->object;

    if (v->type != VALUE_OBJECT) {
        buf_printf(b, "%s,", value_is_array(v) ? "array" : value_type_name(v));
        return;
    }
    buf_append_byte(b, '{');
    for (size_t i = 0; i < o->n; i++) {
        buf_printf(b, "%.*s:", BYTES_FMT(o->names[i]));
        add_state_shape(b, &o->values[i]);
    }
    buf_append_byte(b, '}');
}

static void process_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    add_state_shape(out, &settings_of(n)->state);
    buf_printf(out, ",%d", n->n_key_names);
}

static void process_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    buf_append_str(out, "  state: 1 row per key");
    if (settings_of(n)->ttl_ms >= 0)
        explain_duration(out, ", expires after ", settings_of(n)->ttl_ms);
    if (settings_of(n)->timer != NULL)
        buf_append_str(out, plan_node_has(n, TRAIT_DEADLINES) ? "  deadlines" : "  timers");
}

static const struct setting settings[] = {
    {SETTING("on", FN, struct process_settings, on), .flags = SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "Called for each record; its result is emitted."},
    {SETTING("timer", FN, struct process_settings, timer), .flags = SETTING_OWN_HASH,
     .type = "fun(name: string, ctx: leat.Ctx): any",
     .about = "Called when the watermark reaches a timer set with `ctx:timer`, or the "
              "server's clock one set with `ctx:deadline`.",
     .example = ":process {\n  on = function(v, ctx) ctx:timer(\"quiet\", ctx.time + dur \"1h\") "
                "end,\n  timer = function(name, ctx) return { quiet = ctx.key } end }"},
    {SETTING("upgrade", FN, struct process_settings, upgrade), .flags = SETTING_OWN_HASH,
     .type = "fun(old: any, from_version: integer): any",
     .about = "Migrates a state that an earlier version of the job stored in another shape.",
     .example = ":process { state = { n = 0 },\n  upgrade = function(old, from_version) return { n "
                "= old.count } end,\n  on = function(v, ctx) return { n = ctx.state.n } end }"},
    {SETTING("ttl", DURATION, struct process_settings, ttl_ms),
     .flags = SETTING_WHEN | SETTING_ALWAYS | SETTING_QUIET, .fallback = -1,
     .about = "A state that has not been used for this long expires.",
     .example = ":process { state = { n = 0 }, ttl = \"10m\", on = function(v, ctx)\n  ctx.state.n "
                "= ctx.state.n + 1\n  return { id = v.id, nth = ctx.state.n }\nend }"},
    {SETTING("state", VALUE, struct process_settings, state),
     .flags = SETTING_ALWAYS | SETTING_OWN_HASH,
     .about = "The initial state of each key; without it an empty table, or nil if the functions "
              "assign `ctx.state` themselves.",
     .example = ":process { state = { n = 100 }, on = function(v, ctx)\n  ctx.state.n = "
                "ctx.state.n + 1\n  return { id = v.id, nth = ctx.state.n }\nend }"},
    {.name = "ordered",
     .kind = SETTING_SPELLING,
     .type = "boolean",
     .about = "Buffers records until the watermark is past them, and runs them in event-time order "
              "with the timers. The same as `:sort()` before the process.",
     .example = ":process { ordered = true, on = function(v, ctx) return { id = v.id } end }"},
    {0},
};

const struct word word_process = {
    .name = "process",
    .about = "Calls a Lua function for each record, with a state and timers for each key.",
    .example = ":process { state = { n = 0 }, on = function(v, ctx)\n  ctx.state.n = ctx.state.n + "
               "1\n  return { id = v.id, nth = ctx.state.n }\nend }",
    .settings = settings,
    .size = sizeof(struct process_settings),
    .traits = {.flags = TRAIT_TIMERS, .rules = RULE_BIT(RULE_NULLS)},
    .effects = {.key = KEY_BY_FUNCTION,
                .order = ORDER_OF_KEY,
                .deletions = DELETIONS_ENDED,
                .state = KEY_ORDER_UPDATES},
    .refine = process_refine,
    .tables = process_tables,
    .fingerprint = process_means,
    .shape = process_shape,
    .details = process_details,
    .lint = lint_mixed_keys,
    .runs = &operator_process,
};
