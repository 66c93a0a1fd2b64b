// SPDX-License-Identifier: Apache-2.0
//
// time(e): reassigns a record's event time. It is meant for events that were sent together in one
// record but have their own times (explode). The watermark still follows the time of the original
// record, so the source's `disorder` setting must cover how much older the contained events are.
//
// Results of closed windows that get an earlier time would be late, whatever the source's
// `disorder`. For :time "window_start" after fixed-size windows, the watermark is therefore held at
// the start of the first open window. Any other time needs a grace period downstream.
#include "operators/join.h"
#include "operators/operators.h"
#include "operators/windows/window.h"
#include "runtime/base/datetime.h"
#include "runtime/expr/unclear_time.h"
#include "runtime/plan/effects/plan_search.h"

struct time_settings {
    struct plan_expr time;
};

static const struct time_settings *settings_of(const struct plan_node *n)
{
    return n->settings;
}

struct timing {
    struct operator op;
    int64_t ahead_ms;                 // how far in the future an event time may be
    const struct plan_window *starts; // the upstream window for :time "window_start", or NULL
    struct unclear_time_warning unclear_time;
};

static enum search_step step_to_final(const struct plan *p, struct plan_edge edge, void *arg)
{
    bool *unchanged = arg;

    (void)p;
    *unchanged = *unchanged && edge.to->n_inputs == 1;
    if (edge.port == OUT_FINAL)
        return SEARCH_FOUND;
    *unchanged = *unchanged && plan_node_has(edge.from, TRAIT_SAME_VALUE | TRAIT_KEEPS_FIELDS);
    return SEARCH_CONTINUE;
}

// Finds the aggregate whose closed windows reach n; NULL: none. Clears *unchanged if an operator on
// the way may have changed their fields.
static const struct plan_node *closed_by(const struct plan *p, const struct plan_node *n,
                                         bool *unchanged)
{
    return plan_search_upstream(p, n, step_to_final, unchanged);
}

static bool is_field(const struct plan_node *n, const char *name)
{
    return settings_of(n)->time.text != NULL && strcmp(settings_of(n)->time.text, name) == 0;
}

// Returns the upstream fixed-size window if the node is :time "window_start", or NULL.
static const struct plan_window *starts_of(const struct plan *p, const struct plan_node *n)
{
    bool unchanged = true;
    const struct plan_node *from = closed_by(p, n, &unchanged);

    if (from == NULL || !unchanged || !is_field(n, "window_start"))
        return NULL;
    return from->aggregate.window.kind != WINDOW_SESSION ? &from->aggregate.window : NULL;
}

static int time_open(struct operator *o, struct err *e)
{
    struct timing *t = (struct timing *)o;
    const struct plan_node *n = plan_origin(run_plan(o->run), o->node);

    (void)e;
    t->ahead_ms = n->kind == NODE_SOURCE ? n->source.ahead_ms : INT64_MAX;
    t->starts = starts_of(run_plan(o->run), o->node);
    t->unclear_time =
        (struct unclear_time_warning){run_plan(o->run)->job, o->node->line, INT64_MIN};
    return 0;
}

// Holds the watermark at the start of the first window that is still open at watermark w.
static int64_t time_output_watermark(const struct operator *o, enum plan_port port, int64_t w)
{
    const struct timing *t = (const struct timing *)o;
    int64_t first, last;

    (void)port;
    return t->starts != NULL && window_of(t->starts, w, &first, &last, NULL) == 0 ? first : w;
}

static int time_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct timing *t = (struct timing *)o;
    struct unclear_time unclear = {0};
    struct event out = *ev;
    struct value v;
    int rc;

    (void)input;
    if (value_is_nil(&ev->view.root))
        return operator_emit(o, OUT_MAIN, ev, e);
    unclear_time_watch(&unclear);
    rc = operator_eval(o, &settings_of(o->node)->time, ev, &v, e);
    unclear_time_watch(NULL);
    if (unclear.is_found)
        unclear_time_warn(&t->unclear_time, &unclear);
    if (rc == 0)
        rc = event_time_of(&settings_of(o->node)->time, &v, ev->time, &out.time, e);
    if (rc == 0)
        rc = event_time_check(out.time, run_now(o->run), t->ahead_ms, e);
    return rc == 0 ? operator_emit(o, OUT_MAIN, &out, e) : rc;
}

static const struct operator_type operator_time = {
    .size = sizeof(struct timing),
    .open = time_open,
    .process = time_process,
    .output_watermark = time_output_watermark,
};

static enum search_step step_to_no_grace(const struct plan *p, struct plan_edge edge, void *arg)
{
    const struct plan_node *to = edge.to;

    (void)p, (void)arg;
    if (to->kind == NODE_AGGREGATE && to->aggregate.window.kind != WINDOW_NONE)
        return to->aggregate.window.grace_ms == 0 ? SEARCH_FOUND : SEARCH_SKIP;
    if (to->word->runs == word_join.runs && to->n_inputs > 1)
        return join_settings(to)->grace_ms == 0 ? SEARCH_FOUND : SEARCH_SKIP;
    return SEARCH_CONTINUE;
}

// Finds an operator downstream of n that drops late records and has no grace; NULL: none.
static const struct plan_node *without_grace(const struct plan *p, const struct plan_node *n)
{
    return plan_search_downstream(p, n, step_to_no_grace, NULL);
}

static void lint_closed(struct plan *p, const struct plan_node *n, const struct plan_node *from)
{
    const struct plan_window *w = &from->aggregate.window;
    const struct plan_node *to = without_grace(p, n);
    char grace[32] = "1d";

    if (to == NULL || starts_of(p, n) != NULL || is_field(n, "window_end"))
        return;
    if (w->kind != WINDOW_SESSION)
        duration_format(w->months > 0 ? w->months * INT64_C(31) * 86400000 : w->size_ms, grace);
    plan_warn(p, CODE("time-moved-back"), n->line,
              "in time: a window of line %d is emitted at its end, so with an earlier time it can "
              "be late on line %d: give the %s there a grace as long as the longest %s, such as "
              "grace = \"%s\"",
              from->line, to->kind == NODE_AGGREGATE ? to->aggregate.window.line : to->line,
              to->kind == NODE_AGGREGATE ? "window" : "join",
              w->kind == WINDOW_SESSION ? "session" : "window", grace);
}

// Warns if the new event times may be behind the watermark, which would make records late.
static void time_lint(struct plan *p, const struct plan_node *n)
{
    const struct plan_node *from = plan_origin(p, n);
    bool unchanged = true;
    const struct plan_node *windows = closed_by(p, n, &unchanged);

    if (windows != NULL)
        lint_closed(p, n, windows);
    else if (from->kind == NODE_SOURCE && from->source.disorder_ms == 0 &&
             (join_that_times(p, &n->inputs[0]) == NULL || without_grace(p, n) != NULL))
        plan_warn(p, CODE("time-moved-back"), n->line,
                  "in time: a time earlier than the record's own is late for windows: give from "
                  "\"%s\" a disorder that covers the difference, such as disorder = \"2m\"",
                  from->source.topic);
}

static void time_fields(struct declaring *d)
{
    const struct time_settings *s = d->node->settings;

    declare_event_time(d, &s->time);
}

static const struct setting settings[] = {
    {SETTING("time", EXPR, struct time_settings, time),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS | SETTING_SPREAD,
     .about = "The new event time: milliseconds, or a string such as `2026-01-01T12:00:00Z`."},
    {0},
};

const struct word word_time = {
    .name = "time",
    .about = "Assigns a new event time to each record, for example to the parts of a record after "
             "`:explode`. The watermark remains the source's.",
    .example = ":explode(\"items\", \"item\") :time \"item.at\" :select { \"item.sku\", at = "
               "\"iso($time)\" }",
    .settings = settings,
    .size = sizeof(struct time_settings),
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_STATELESS | TRAIT_IMMEDIATE | TRAIT_PASSES_ROWS},
    .effects = {.key = KEY_KEPT,
                .order = ORDER_IGNORED,
                .deletions = DELETIONS_KEPT,
                .sets_time = true},
    .fields = time_fields,
    .lint = time_lint,
    .runs = &operator_time,
};
