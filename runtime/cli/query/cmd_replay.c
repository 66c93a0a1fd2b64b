// SPDX-License-Identifier: Apache-2.0
//
// leat replay: replays a job's history, and lists the events in a range with the rows that they
// wrote and the records that they published.
#include <errno.h>
#include <libgen.h>
#include <unistd.h>

#include "projections/inspect/time_travel_rows.h"
#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/base/array.h"
#include "runtime/record/json_put.h"
#include "runtime/cli/query/replay_command.h"

struct replay {
    struct step_replay_observer observer;
    struct replay_session past;
    struct rerun run;
    struct event_list events;
    bool lists_other_rules; // a listed event was committed by an older release (JOURNAL_RULES)
    bool is_newer;          // the last event's time is later than --after
    // Memory and effects of the event that is being replayed.
    struct arena tmp;
    struct table_change *rows;
    size_t n_rows, cap_rows;
    struct buf outputs;
};

static struct replay *of(struct step_replay_observer *w)
{
    return container_of(w, struct replay, observer);
}

static bool is_in_range(const struct replay *y)
{
    if (y->run.after.kind == POINT_POSITION)
        return step_replay_reached(&y->run.replay, &y->run.after.at);
    return y->run.after.kind == POINT_TIME ? y->is_newer
                                           : point_precedes(&y->run.after, &y->run.span);
}

static void on_row(struct table_tap *tap, const struct table_change *c, int64_t due)
{
    struct replay *y = container_of(tap, struct replay, observer.tap);
    bool keyed = time_travel_key_of(&c->key).n > 0;

    (void)due;
    if (!is_in_range(y) || value_eq(&c->old, &c->row, &y->tmp))
        return;
    for (size_t i = 0; i < y->n_rows && keyed; i++)
        if (y->rows[i].table == c->table && value_eq(&y->rows[i].key, &c->key, &y->tmp))
            return;
    struct table_change kept = {.table = c->table,
                                .key = value_copy(&c->key, &y->tmp),
                                .row = value_copy(&c->row, &y->tmp)};
    ARRAY_PUSH(y->rows, y->n_rows, y->cap_rows, kept);
}

// Appends one effect of an event to the report: a changed table row, or a published record.
static void put_result(const struct replay *y, bool is_row, const char *name,
                       const struct value *key, const struct value *value, struct buf *out)
{
    if (y->events.json) {
        json_put_open(out, NULL, '{');
        json_put_text(out, is_row ? "table" : "topic", name);
        json_put_name(out, "key");
        event_list_value(out, key);
        json_put_name(out, is_row ? "row" : "value");
        event_list_value(out, value);
        json_put_close(out, '}');
        return;
    }
    buf_printf(out, "\n%s %s ",
               !is_row               ? "to"
               : value_is_nil(value) ? "deleted from"
                                     : "into",
               name);
    event_list_value(out, is_row && value_is_nil(value) ? key : value);
}

static void on_output(struct step_replay_observer *w, const char *topic, struct bytes key,
                      struct bytes raw)
{
    struct replay *y = of(w);
    struct value name = value_of_key(key), value;

    if (!is_in_range(y))
        return;
    if (raw.n == 0 || value_decode(FORMAT_JSON, raw, &y->tmp, &value, NULL) != 0)
        value = value_of_key(raw);
    put_result(y, false, topic, &name, &value, &y->outputs);
}

static void reset_event(struct replay *y)
{
    y->n_rows = 0;
    buf_clear(&y->outputs);
    arena_reset(&y->tmp);
}

// Adds an event to the report. Rereads the rows that it wrote, since a write may be rolled back.
static int list_event(struct replay *y, const struct step_replay_entry *x, struct err *e)
{
    struct buf *out = &y->events.item;
    int rc = 0;

    event_list_begin(&y->events, &y->run, x);
    if (y->events.json)
        json_put_open(out, "rows", '[');
    for (size_t i = 0; i < y->n_rows && rc == 0 && (x == NULL || x->failure == NULL); i++) {
        struct table_change *c = &y->rows[i];
        struct snapshot_key key = time_travel_key_of(&c->key);

        if (key.n > 0)
            rc = time_travel_row_replayed(y->run.store, c->table, &key, &y->tmp, &c->row, e);
        put_result(y, true, y->run.plan->tables[c->table].name, &c->key, &c->row, out);
    }
    if (y->events.json) {
        json_put_close(out, ']');
        json_put_open(out, "outputs", '[');
    }
    buf_append_bytes(out, buf_bytes(&y->outputs));
    if (y->events.json)
        json_put_close(out, ']');
    event_list_end(&y->events);
    return rc;
}

// Reports an event after it was replayed. `x` is NULL for changes made between two events.
static int on_after(struct step_replay_observer *w, const struct step_replay_entry *x,
                    struct err *e)
{
    struct replay *y = of(w);
    bool listed = x != NULL ? is_in_range(y) : y->n_rows > 0;
    int rc = 0;

    y->lists_other_rules |= listed && y->run.span.commit <= y->past.file.rules_from;
    if (listed && y->events.n < (size_t)y->events.limit)
        rc = list_event(y, x, e);
    else
        y->events.omitted += listed;
    reset_event(y);
    return rc;
}

static int on_before(struct step_replay_observer *w, const struct step_replay_entry *x,
                     struct err *e)
{
    of(w)->is_newer = x->event->time > of(w)->run.after.n;
    return on_after(w, NULL, e);
}

static int on_step_over(struct step_replay_observer *w, bool committed, struct err *e)
{
    int rc = committed ? on_after(w, NULL, e) : 0;

    reset_event(of(w));
    event_list_step_over(&of(w)->events, committed);
    return rc;
}

static void put_report(struct replay *y, struct buf *out)
{
    if (!y->events.json) {
        replay_put_events(&y->events, out);
        replay_put_text(&y->past, stdout, out);
        return;
    }
    json_put_open(out, NULL, '{');
    json_put_int(out, "commit", y->run.span.commit);
    json_put_int(out, "records", y->run.replay.records);
    json_put_int(out, "outputs", y->run.replay.outputs);
    replay_put_json(&y->past, out);
    replay_put_events(&y->events, out);
    buf_append_str(out, "}\n");
}

// Checks up front that the --into file can be created, because a replay may take long.
static int check_into(const char *into, struct arena *a, struct err *e)
{
    const char *dir = dirname(arena_strdup(a, into));

    if (access(into, F_OK) == 0)
        return err_set(e, LEAT_EEXISTS, "%s already exists: give --into a new file", into);
    if (access(dir, W_OK | X_OK) != 0)
        return err_errno(e, errno, "--into: cannot create a file in %s", dir);
    return 0;
}

static int replay(struct replay *y, const struct args *a, struct err *e)
{
    const char *into = args_get(a, "--into", NULL);
    struct replay_session *p = &y->past;
    int rc = into != NULL ? check_into(into, &y->tmp, e) : 0;

    if (rc != 0)
        return rc;
    rc = replay_begin(p, a, NULL, e);
    if (rc == 0)
        rc = point_parse(&p->file, args_get(a, "--after", NULL), &y->run.after, e);
    if (rc == 0)
        rc = point_parse(&p->file, args_get(a, "--to", NULL), &y->run.until, e);
    y->run.replay.observer = y->run.after.kind != POINT_NONE ? &y->observer : NULL;
    if (rc == 0)
        rc = rerun_checked(p, &y->run, NULL, e);
    if (y->run.replay.observer != NULL && y->events.n == 0)
        replay_note(p, REPLAY_BASIS, "There is no event in that range.%s",
                    args_has(a, "--to") ? " Is --after earlier than --to?" : "");
    if (rc == 0 && args_has(a, "--exact") &&
        (y->run.merged_to + y->run.split + y->run.overrun > 0 || rerun_has_other_rules(p)))
        replay_note(p, REPLAY_DOUBT,
                    "not every commit was replayed exactly as it was logged (--exact).");
    if (rc == 0 && y->lists_other_rules)
        replay_note(p, REPLAY_BASIS,
                    "The listed events up to commit %lld were computed by this release, and cannot "
                    "be verified against the results of the earlier release.",
                    (long long)p->file.rules_from);
    return rc == 0 && into != NULL ? replay_file_export(y->run.path, into, e) : rc;
}

static int replay_run(struct args *a)
{
    struct replay y = {.run.name = "running",
                       .observer = {.tap = {.row = on_row},
                                    .eager = true,
                                    .before = on_before,
                                    .output = on_output,
                                    .after = on_after,
                                    .step_over = on_step_over}};
    struct buf out = BUF_EMPTY;
    struct err e = {0};
    int rc = replay_events_init(&y.events, a, &e);

    if (rc == 0)
        rc = replay(&y, a, &e);
    if (rc == 0)
        put_report(&y, &out);
    event_list_clear(&y.events);
    heap_free(y.rows);
    buf_deinit(&y.outputs);
    arena_deinit(&y.tmp);
    return replay_finish(&y.past, a, rc == 0 ? NULL : &e, &out);
}

const struct command command_replay = {
    .name = "replay",
    .arguments = "JOB",
    .summary = "replay a job's history and verify the result",
    .details = "Replays the job's commits in a scratch database, with the original records, clock, "
               "code and operator actions, and compares the result with the job's tables. The "
               "server may be running or not; nothing is changed or published. With --after it "
               "lists each event in the range, with the rows that it changed and its outputs.\n\n"
               "It replays the version that serves queries, from the time when that was built, "
               "and also lists the outputs that were not published during the build. Commits of "
               "the last day are replayed exactly, including timers, retries and random numbers. "
               "For older ones, the job keeps a position for each hour, or for each day if it has "
               "more than 64 partitions.\n\n"
               "A MOMENT is " POINT_FORMS ".",
    .examples = "  leat replay library\n"
                "  leat replay library --after clock:03:10 --to clock:03:15\n"
                "  leat replay library --to library.events:0@1 --into then.db",
    .exits = EVENT_LIST_EXITS,
    .min_positional = 1,
    .max_positional = 1,
    .options = {DATA_OPTION,
                SHARD_OPTION,
                {"--after", 0, "MOMENT", "list the events after this moment; commit:0 for all"},
                {"--to", 0, "MOMENT", "end at this moment (the present)"},
                {"--into", 0, "FILE", "save the final tables and state as an SQLite file"},
                {"--exact", 0, NULL,
                 "exit with 4 unless each commit was replayed exactly as logged"},
                {"--limit", 'n', "N", "list the first N events (100)"},
                PAGER_OPTION,
                REPLAY_OPTIONS},
    .run = replay_run,
    .shows_job_data = true,
};
