// SPDX-License-Identifier: Apache-2.0
//
// GET /v1/history: the time series that the console charts (server/monitor/timeseries.h). All
// series of a response have the same length, and begin at the oldest sample of any series.
#include <math.h>
#include <stdlib.h>

#include "runtime/api/route_helpers.h"
#include "runtime/server/monitor/monitor.h"
#include "runtime/base/array.h"

#define KINDS "in, out, lag, step, group_lag, topic_in, disk_free"

static const struct {
    const char *name;
    // The URL parameter that picks one series, such as "job". NULL: there is only one series.
    const char *chosen_by;
    enum http_permission permission; // what a caller needs to see a series
} kinds[TIMESERIES_KINDS] = {
    [TIMESERIES_IN] = {"in", "job", PERMIT_READ_JOB},
    [TIMESERIES_OUT] = {"out", "job", PERMIT_READ_JOB},
    [TIMESERIES_LAG] = {"lag", "job", PERMIT_READ_JOB},
    [TIMESERIES_STEP] = {"step", "job", PERMIT_READ_JOB},
    [TIMESERIES_GROUP_LAG] = {"group_lag", "group", PERMIT_DESCRIBE_GROUP},
    [TIMESERIES_TOPIC_IN] = {"topic_in", "topic", PERMIT_DESCRIBE_TOPIC},
    [TIMESERIES_DISK_FREE] = {"disk_free", NULL, PERMIT_FILTERED},
};

struct line {
    int kind;
    struct bytes name;
    const struct series *series;
};

struct plot {
    const struct http_caller *caller;
    bool wanted[TIMESERIES_KINDS];
    bool day; // true: show the last 24 hours; false: the last 15 minutes
    const struct timeseries *history;
    struct line *lines;
    size_t n, cap;
    int length;
};

static bool read_params(struct http_call *c, struct plot *p)
{
    const char *of = http_text(c, "of"), *range = http_text(c, "range");

    for (of = of != NULL ? of : "in,out,lag,step"; *of != 0; of += *of == ',') {
        struct bytes word = bytes_of(of, strcspn(of, ","));
        int k = 0;

        while (k < TIMESERIES_KINDS && !bytes_eq_str(word, kinds[k].name))
            k++;
        if (k == TIMESERIES_KINDS) {
            http_answer_problem(&c->answer, 400, "parameter",
                                "parameter of: \"%.*s\" is not one of " KINDS, BYTES_FMT(word));
            return false;
        }
        p->wanted[k] = true;
        of += word.n;
    }
    p->day = range != NULL && strcmp(range, "24h") == 0;
    if (range == NULL || p->day || strcmp(range, "15m") == 0)
        return true;
    http_answer_problem(&c->answer, 400, "parameter", "parameter range must be 15m or 24h");
    return false;
}

static double value_at(const struct plot *p, const struct series *s, int back)
{
    return p->day ? timeseries_coarse(p->history, s, back) : timeseries_fine(p->history, s, back);
}

static void choose(struct plot *p, int kind, const char *only)
{
    struct bytes name;
    void *s;

    for (size_t i = 0; hashmap_next(&p->history->series[kind], &i, &name, &s);) {
        int length = p->day ? TIMESERIES_COARSE : TIMESERIES_FINE;

        if ((only != NULL && !bytes_eq_str(name, only)) ||
            !caller_may(p->caller, kinds[kind].permission, name))
            continue;
        ARRAY_PUSH(p->lines, p->n, p->cap, ((struct line){kind, name, s}));
        while (length > p->length && isnan(value_at(p, s, length - 1)))
            length--;
        p->length = length;
    }
}

static int by_kind_and_name(const void *left, const void *right)
{
    const struct line *a = left, *b = right;

    return a->kind != b->kind ? a->kind - b->kind : bytes_cmp(a->name, b->name);
}

static void write_line(const struct plot *p, const struct line *l, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "of", kinds[l->kind].name);
    json_put_bytes(json, "name", l->name);
    json_put_open(json, "values", '[');
    for (int back = p->length - 1; back >= 0; back--) {
        double v = value_at(p, l->series, back);

        if (v >= 1000 || v == round(v))
            json_put_int(json, NULL, llround(v));
        else
            json_put_real(json, NULL, round(v * 100) / 100);
    }
    buf_append_str(json, "]}");
}

static void write_plot(const struct monitor *m, const struct plot *p, struct buf *json)
{
    int64_t slots = p->day ? TIMESERIES_PER_MINUTE : 1;
    int64_t first = (m->history.slot / slots - (p->length - 1)) * slots;
    // Derives the server's start time from its uptime, in case the system clock has been changed.
    int64_t start = clock_wall_ms(clock_system()) - (clock_mono_ms(clock_system()) - m->started_ms);

    json_put_open(json, NULL, '{');
    json_put_time(json, "from", start + (first - TIMESERIES_FIRST_SLOT) * TIMESERIES_EVERY_MS);
    json_put_int(json, "every_ms", slots * TIMESERIES_EVERY_MS);
    json_put_open(json, "series", '[');
    for (size_t i = 0; i < p->n; i++)
        write_line(p, &p->lines[i], json);
    buf_append_str(json, "]}\n");
}

static void get_history(struct http_call *c)
{
    struct plot p = {.caller = c->caller};

    if (!read_params(c, &p))
        return;
    monitor_load_history(api_server(c));
    struct monitor *m = monitor_lock(api_server(c));
    p.history = &m->history;
    for (int k = 0; k < TIMESERIES_KINDS; k++)
        if (p.wanted[k])
            choose(&p, k, kinds[k].chosen_by != NULL ? http_text(c, kinds[k].chosen_by) : NULL);
    if (p.n > 0)
        qsort(p.lines, p.n, sizeof *p.lines, by_kind_and_name);
    write_plot(m, &p, &c->answer.body);
    monitor_unlock(m);
    heap_free(p.lines);
}

const struct http_route route_history = {
    .verb = "GET",
    .path = "/v1/history",
    .per_node = true,
    .name = "get_history",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Samples for charts, oldest first. Rates are in records per second, and step "
               "durations in milliseconds. "
               "There is a sample every 5 s for 15 minutes, and every minute for 24 "
               "hours. The shards that this process runs are summed. Samples are kept in "
               "memory; after a restart, a job's input rate and step duration, without "
               "the commit itself, are reconstructed from `_leat_commits`.",
    .shards = HTTP_SHARDS_JOB,
    .params = {{"of", HTTP_TEXT, "some of " KINDS ", joined by commas; by default the first four",
                HTTP_OPTIONAL},
               {"range", HTTP_TEXT, "15m (the default) or 24h", HTTP_OPTIONAL},
               {"job", HTTP_TEXT, "the only job to show", HTTP_OPTIONAL},
               {"group", HTTP_TEXT, "the only group to show", HTTP_OPTIONAL},
               {"topic", HTTP_TEXT, "the only topic to show", HTTP_OPTIONAL}},
    .handle = get_history};
