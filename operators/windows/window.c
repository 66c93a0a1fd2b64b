// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/window.h"

#include "runtime/base/datetime.h"
#include "runtime/base/zone.h"
#include "operators/operators.h"

#define HOUR_MS INT64_C(3600000)
#define DAY_MS (24 * HOUR_MS)

static int span_check(int64_t span, int64_t least, const char *what, struct err *e)
{
    if (span >= least && span <= WINDOW_SPAN_MAX)
        return 0;
    return err_set(e, LEAT_EINVAL, "the window's %s of %lld ms is %s", what, (long long)span,
                   span < least ? "too short" : "too long");
}

static bool follows_clocks(int64_t ms)
{
    return ms % DAY_MS == 0 || (ms % HOUR_MS == 0 && DAY_MS % ms == 0);
}

int window_check(const struct plan_window *w, struct err *e)
{
    int rc = 0;

    switch (w->kind) {
    case WINDOW_NONE:
        return 0;
    case WINDOW_SESSION:
    case WINDOW_LAST:
        rc = span_check(w->size_ms, 1, w->kind == WINDOW_LAST ? "last" : "gap", e);
        return rc < 0 ? rc : span_check(w->grace_ms, 0, "grace", e);
    case WINDOW_TUMBLING:
    case WINDOW_HOPPING:
        break;
    }
    rc = span_check(w->size_ms, 1, "size", e);
    if (rc == 0)
        rc = span_check(w->every_ms, 1, "every", e);
    if (rc == 0)
        rc = span_check(w->grace_ms, 0, "grace", e);
    if (rc < 0)
        return rc;
    if (w->zone != NULL && !(follows_clocks(w->size_ms) && follows_clocks(w->every_ms)))
        return err_set(e, LEAT_EINVAL,
                       "windows in a time zone must be whole days, or hours that divide a day");
    if (w->offset_ms < 0 || w->offset_ms >= w->every_ms)
        return err_set(e, LEAT_EINVAL, "the window's offset must be shorter than `every`");
    if (w->every_ms > w->size_ms)
        return err_set(e, LEAT_EINVAL,
                       "every is longer than size: records between two windows "
                       "would be lost");
    if (w->size_ms / w->every_ms > WINDOWS_PER_RECORD_MAX)
        return err_set(e, LEAT_EINVAL,
                       "each record would be in %lld windows, at most %d are "
                       "allowed: make every longer",
                       (long long)(w->size_ms / w->every_ms), WINDOWS_PER_RECORD_MAX);
    return 0;
}

static int64_t floor_to(int64_t t, int64_t step)
{
    int64_t rest = t % step;

    return t - (rest < 0 ? rest + step : rest);
}

// --- by the calendar ---

// A border is where a window begins, as its clocks show it: local time, in ms as if it were UTC.
static int64_t border_before(const struct plan_window *w, int64_t local)
{
    int64_t t = local - w->offset_ms;

    if (w->months == 0)
        return floor_to(t, w->every_ms) + w->offset_ms;
    t = datetime_month(floor_to(t, DAY_MS) / DAY_MS);
    t = floor_to(t - w->first_month, w->months) + w->first_month;
    return datetime_month_start(t) * DAY_MS + w->offset_ms;
}

static int64_t border_next(const struct plan_window *w, int64_t border, int64_t span, int n)
{
    int64_t month;

    if (w->months == 0)
        return border + span * n;
    month = datetime_month((border - w->offset_ms) / DAY_MS); // it is a midnight
    return datetime_month_start(month + (int64_t)w->months * n) * DAY_MS + w->offset_ms;
}

static int64_t begins(const struct plan_window *w, int64_t border)
{
    return w->zone != NULL ? zone_reaches(w->zone, border) : border;
}

static int64_t local_time(const struct plan_window *w, int64_t t)
{
    return w->zone != NULL ? t + zone_offset(w->zone, t) : t;
}

// The last border that clocks have reached at t. They may have gone back since, or have skipped
// some.
static int64_t border_of(const struct plan_window *w, int64_t t)
{
    int64_t border = border_before(w, local_time(w, t)), next;

    while (begins(w, border) > t)
        border = border_next(w, border, w->every_ms, -1);
    while (begins(w, next = border_next(w, border, w->every_ms, 1)) <= t)
        border = next;
    return border;
}

static int64_t ends(const struct plan_window *w, int64_t border)
{
    return begins(w, border_next(w, border, w->size_ms, 1));
}

// The first border whose window has not ended at t.
static int64_t border_first(const struct plan_window *w, int64_t t, int64_t last)
{
    int64_t border = last;

    if (w->every_ms == w->size_ms)
        return last;
    border = border_before(w, local_time(w, t) - w->size_ms);
    while (ends(w, border) > t)
        border -= w->every_ms;
    while (ends(w, border) <= t)
        border += w->every_ms;
    return border;
}

static bool by_calendar(const struct plan_window *w)
{
    return w->zone != NULL || w->months != 0;
}

// --- what others ask ---

int window_time_check(int64_t t, struct err *e)
{
    if (t >= DATETIME_MIN && t <= DATETIME_MAX)
        return 0;
    return err_set(e, LEAT_ETIME, "the event time %lld ms is outside of the years 1 to 9999",
                   (long long)t);
}

int window_of(const struct plan_window *w, int64_t t, int64_t *first, int64_t *last, struct err *e)
{
    int rc;

    if (w->kind == WINDOW_NONE) {
        *first = *last = 0;
        return 0;
    }
    rc = window_time_check(t, e);
    if (rc < 0)
        return rc;
    if (by_calendar(w)) {
        int64_t border = border_of(w, t);
        *last = begins(w, border);
        *first = begins(w, border_first(w, t, border));
        return 0;
    }
    t -= w->offset_ms;
    *last = floor_to(t, w->every_ms) + w->offset_ms;
    *first = *last;
    if (w->every_ms != w->size_ms)
        *first = floor_to(t - w->size_ms, w->every_ms) + w->every_ms + w->offset_ms;
    return 0;
}

int64_t window_next(const struct plan_window *w, int64_t start)
{
    if (by_calendar(w))
        return begins(w, border_next(w, border_of(w, start), w->every_ms, 1));
    return start + w->every_ms;
}

int64_t window_end(const struct plan_window *w, int64_t start)
{
    if (by_calendar(w))
        return ends(w, border_of(w, start));
    return w->kind == WINDOW_NONE ? INT64_MAX : start + w->size_ms;
}

int64_t window_deadline(const struct plan_window *w, int64_t start)
{
    return w->kind == WINDOW_NONE ? INT64_MAX : window_end(w, start) + w->grace_ms;
}

int64_t window_open_from(const struct plan_window *w, int64_t watermark)
{
    int64_t from;

    if (w->kind == WINDOW_NONE || __builtin_sub_overflow(watermark, w->size_ms, &from) ||
        __builtin_sub_overflow(from, w->grace_ms, &from) ||
        (w->zone != NULL && __builtin_sub_overflow(from, 2 * DAY_MS, &from))) // more than any shift
        return INT64_MIN;
    return from + 1;
}

int64_t window_horizon(const struct plan_window *w, int64_t watermark)
{
    int64_t t = watermark_less(watermark, w->grace_ms), open, first, closed;

    if (window_of(w, t, &open, &closed, NULL) != 0) // outside of the calendar, a bound will do
        return t;
    if (!by_calendar(w))
        return open - w->every_ms + w->size_ms - 1;
    return window_of(w, open - 1, &first, &closed, NULL) == 0 ? window_end(w, closed) - 1 : t;
}

// A result has an event time inside its window, and comes out `grace` after the window's end. So
// may the change that a record makes within the grace.
int64_t window_output_watermark(const struct operator *o, enum plan_port port, int64_t w)
{
    const struct plan_window *window = &o->node->aggregate.window;
    enum plan_port results = window->kind == WINDOW_LAST ? OUT_MAIN : OUT_FINAL;

    return port == results || port == OUT_CHANGES ? watermark_less(w, window->grace_ms) : w;
}

// What adding a value does to a function's result. One that is not listed depends on the order.
static unsigned function_touches(const char *name)
{
    static const char *const commute[] = {"count", "sum",      "avg",    "min",
                                          "max",   "distinct", "stddev", "quantile"};
    static const char *const order_ties[] = {"min_by", "max_by", "top"};

    for (size_t i = 0; i < ARRAY_LEN(commute); i++)
        if (strcmp(name, commute[i]) == 0)
            return TOUCH_ADD;
    for (size_t i = 0; i < ARRAY_LEN(order_ties); i++)
        if (strcmp(name, order_ties[i]) == 0)
            return TOUCH_ORDER;
    return TOUCH_ORDER | TOUCH_OVERWRITE;
}

// Changes and sliding windows show the result after each record, and a ttl restarts a group.
unsigned window_node_touches(const struct plan_node *n)
{
    enum window_kind kind = n->aggregate.window.kind;
    unsigned modes = TOUCH_ADD;

    if (kind == WINDOW_LAST)
        return TOUCH_ORDER | TOUCH_DEFERS;
    for (int i = 0; i < n->aggregate.n; i++)
        modes |= function_touches(n->aggregate.aggs[i].function->name);
    if (n->n_outs[OUT_CHANGES] > 0 || n->aggregate.ttl_ms > 0)
        modes |= TOUCH_ORDER;
    return kind == WINDOW_NONE && n->aggregate.ttl_ms <= 0 ? modes : modes | TOUCH_DEFERS;
}

unsigned window_touches(const struct operator *o)
{
    return window_node_touches(o->node);
}

// --- the words ---

int window_prepare(struct plan *p, struct plan_window *w, struct err *e)
{
    struct err why;

    if (w->kind != WINDOW_NONE && w->size_ms <= 0)
        return plan_reject(p, w->line, e, "in window: the size must be more than 0");
    ASSERT(w->kind != WINDOW_HOPPING || (w->every_ms > 0 && w->every_ms <= w->size_ms));
    ASSERT(w->grace_ms >= 0);
    if (w->tz != NULL && zone_load(w->tz, &p->arena, &w->zone, &why) != 0)
        return plan_reject(p, w->line, e, "in window: %s", why.text);
    return 0;
}

// 1970 began on a Thursday, and so do windows of 7 days.
static void lint_weeks(struct plan *p, const struct plan_node *n)
{
    const struct plan_window *w = &n->aggregate.window;
    const int64_t week = INT64_C(7) * 24 * 3600 * 1000;

    if (w->kind == WINDOW_TUMBLING && w->months == 0 && w->size_ms == week && w->offset_ms == 0)
        plan_warn(p, CODE("week-begins-thursday"), w->line,
                  "in window: 7 days begin on Thursdays; size = \"week\" begins on Mondays, and "
                  "offset = \"1d\" moves the day");
}

void window_lint(struct plan *p, const struct plan_node *n)
{
    lint_weeks(p, n);
}

void window_says(const struct plan_node *n, struct buf *out)
{
    const struct plan_window *w = &n->aggregate.window;

    if (w->kind == WINDOW_NONE)
        return;
    buf_append_str(out, "window");
    if (w->months > 0)
        buf_append_str(out, w->months == 1 ? " month" : w->months == 3 ? " quarter" : " year");
    else
        explain_duration(out,
                         w->kind == WINDOW_SESSION ? " gap "
                         : w->kind == WINDOW_LAST  ? " last "
                                                   : " ",
                         w->size_ms);
    if (w->kind == WINDOW_HOPPING)
        explain_duration(out, " every ", w->every_ms);
    if (w->first_month > 0)
        buf_printf(out, " offset %d month%s", w->first_month, w->first_month > 1 ? "s" : "");
    if (w->offset_ms > 0)
        explain_duration(out, " offset ", w->offset_ms);
    if (w->tz != NULL)
        buf_printf(out, " %s", w->tz);
    if (w->grace_ms > 0)
        explain_duration(out, " +", w->grace_ms);
}

static bool is_window(const void *settings)
{
    return ((const struct plan_window *)settings)->kind != WINDOW_NONE;
}

static const char *const kind_names[] = {"none", "tumbling", "hopping", "session", "last", NULL};

const struct setting window_settings[] = {
    {SETTING("kind", CHOICE, struct plan_window, kind), .flags = SETTING_DERIVED | SETTING_ALWAYS,
     .choices = kind_names, .stored = "window"},
    {SETTING("size", DURATION, struct plan_window, size_ms),
     .flags = SETTING_BY_LUA | SETTING_ALWAYS | SETTING_QUIET, .applies = is_window,
     .type = "leat.Duration|\"day\"|\"week\"|\"month\"|\"quarter\"|\"year\"",
     .about = "The length of a tumbling or hopping window: a duration, or a calendar day, week, "
              "month, quarter or year. A week starts on Monday. Months, quarters and years start "
              "on their first day, and cannot overlap.",
     .example = ":window { size = \"month\" } :aggregate { n = count() }"},
    {SETTING("every", DURATION, struct plan_window, every_ms),
     .flags = SETTING_ALWAYS | SETTING_QUIET, .applies = is_window,
     .about = "The interval between the starts of overlapping (hopping) windows; without it, "
              "windows are tumbling.",
     .example = ":window { size = \"2h\", every = \"1h\" } :aggregate { n = count() }"},
    {.name = "gap",
     .kind = SETTING_SPELLING,
     .type = "leat.Duration",
     .about =
         "Creates session windows: a window ends when its key has had no record for this long.",
     .example = ":window { gap = \"30m\" } :aggregate { n = count() }"},
    {.name = "last",
     .kind = SETTING_SPELLING,
     .type = "leat.Duration",
     .about = "Creates a sliding window: a stream in which each record has the results over this "
              "much time up to its own.",
     .example = ":window { last = \"1h\" } :aggregate { n = count() }"},
    {SETTING("grace", DURATION, struct plan_window, grace_ms),
     .flags = SETTING_ALWAYS | SETTING_QUIET, .applies = is_window,
     .about = "How long after its end a window stays open for late records.",
     .example = ":window { size = \"1h\", grace = \"5m\" } :aggregate { n = count() }"},
    {SETTING("tz", TEXT, struct plan_window, tz), .flags = SETTING_BY_LUA | SETTING_QUIET,
     .about = "The time zone in which windows are aligned; without it, UTC. With a zone, the size "
              "must be whole days, or whole hours that divide a day. When daylight saving time "
              "changes, a day has 23 or 25 hours, a night shift has 7 or 9, and the repeated hour "
              "is a single window.",
     .example = ":window { size = \"day\", tz = \"Europe/Oslo\" } :aggregate { n = count() }"},
    {SETTING("offset", DURATION, struct plan_window, offset_ms),
     .flags = SETTING_BY_LUA | SETTING_QUIET,
     .about = "Windows begin this much later; for quarters and years it may be `\"2 months\"`. "
              "With `\"6d\"`, weeks start on Sunday.",
     .example = ":window { size = \"day\", offset = \"18h\" } :aggregate { n = count() }"},
    {SETTING("months", INTEGER, struct plan_window, months), .flags = SETTING_DERIVED},
    {SETTING("first", INTEGER, struct plan_window, first_month), .flags = SETTING_DERIVED,
     .stored = "first_month"},
    SETTING_LINE(struct plan_window),
    {0},
};

const struct word word_window = {
    .name = "window",
    .about = "Divides each key's records by event time, for the `:aggregate` that follows. It "
             "needs one of `size`, `gap` and `last`. If the name of a key field is already used "
             "in the result, a number is appended, as in `window_start_2`.",
    .example = ":window { size = \"1h\" } :aggregate { n = count() }",
    .returns = PLACE_WINDOW,
    .no_node = true,
    .settings = window_settings,
    .size = sizeof(struct plan_window),
};

static const struct setting no_settings[] = {{0}};

const struct word word_late = {
    .name = "late",
    .about =
        "Returns the stream of late records: those that arrived after their window had closed.",
    .example = "local hours = orders:window { size = \"1h\" }\nhours:aggregate { n = count() } "
               ":into \"hourly\"\nhours:late() :to \"out\"",
    .after = PLACE_WINDOW,
    .no_node = true,
    .settings = no_settings,
};

const struct word word_final = {
    .name = "final",
    .about = "Returns the stream of closed windows, each emitted once with its final results.",
    .example = ":window { size = \"1h\" } :aggregate { n = count() } :final()",
    .after = PLACE_AGGREGATE,
    .no_node = true,
    .settings = no_settings,
};
