// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dev/torture_report.h"

#include "runtime/cli/shell_quote.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

enum {
    EVENTS_SHOWN = 40, // the most events of a fault schedule that a failure report lists
    VALUE_SHOWN = 160
};

static const char *const violation_names[] = {[VIOLATION_INVARIANT] = "invariant",
                                              [VIOLATION_STOPPED] = "stopped",
                                              [VIOLATION_LOST] = "lost",
                                              [VIOLATION_DIFFERENT] = "different",
                                              [VIOLATION_NOT_SAME] = "not_same"};

static void print(struct torture_report *r)
{
    terminal_write(stdout, buf_bytes(&r->out));
    (void)fflush(stdout);
    buf_clear(&r->out);
}

static void append_count(struct buf *out, const char *before, int64_t n, const char *noun)
{
    buf_printf(out, "%s%lld %s%s", before, (long long)n, noun, n == 1 ? "" : "s");
}

// --- the sample ---

static void begin_text(const struct torture *t, struct buf *out)
{
    const struct sample *s = t->config.sample;
    const struct picture *p = &t->undisturbed.snapshots[TORTURE_RUNNER_END];

    for (int i = 0; i < s->n_topics; i++) {
        buf_printf(out, "%-13s%s", i == 0 ? "sample" : "", s->topics[i].name);
        append_count(out, ": ", s->topics[i].n_records, "record");
        append_count(out, " in ", s->topics[i].n_partitions, "partition");
        buf_append_str(out,
                       s->total_partitions == 1 ? ", so there is no other order to try\n" : "\n");
    }
    if (t->undisturbed.violation.kind != VIOLATION_NONE)
        return;
    buf_append_str(out, "undisturbed  ");
    for (size_t i = 0; i < p->n; i++) {
        bool table = p->parts[i].kind == PICTURE_TABLE;

        if (!table && p->parts[i].kind != PICTURE_TOPIC)
            continue;
        append_count(out, "", (int64_t)p->parts[i].n, table ? "row" : "record");
        buf_printf(out, " %s %s, ", table ? "in" : "to", p->parts[i].name);
    }
    buf_printf(out, "%lld parked, %lld late\n", (long long)t->undisturbed.parked,
               (long long)t->undisturbed.late);
    if (t->undisturbed.why_parked != NULL)
        buf_printf(out, "first parked %s\n", t->undisturbed.why_parked);
}

static void put_sizes(struct buf *out, const char *name, const struct picture *p,
                      enum picture_kind kind)
{
    json_put_open(out, name, '{');
    for (size_t i = 0; i < p->n; i++)
        if (p->parts[i].kind == kind)
            json_put_int(out, p->parts[i].name, (int64_t)p->parts[i].n);
    json_put_close(out, '}');
}

static void begin_json(const struct torture *t, struct buf *out)
{
    const struct sample *s = t->config.sample;

    json_put_open(out, NULL, '{');
    json_put_text(out, "job", t->config.plan->job);
    json_put_open(out, "sample", '{');
    for (int i = 0; i < s->n_topics; i++) {
        json_put_open(out, s->topics[i].name, '{');
        json_put_int(out, "records", s->topics[i].n_records);
        json_put_int(out, "partitions", s->topics[i].n_partitions);
        json_put_close(out, '}');
    }
    json_put_close(out, '}');
    if (t->undisturbed.violation.kind != VIOLATION_NONE)
        return;
    json_put_open(out, "undisturbed", '{');
    put_sizes(out, "tables", &t->undisturbed.snapshots[TORTURE_RUNNER_END], PICTURE_TABLE);
    put_sizes(out, "topics", &t->undisturbed.snapshots[TORTURE_RUNNER_END], PICTURE_TOPIC);
    json_put_int(out, "parked", t->undisturbed.parked);
    json_put_int(out, "late", t->undisturbed.late);
    json_put_close(out, '}');
}

void torture_report_begin(struct torture_report *r)
{
    if (args_has(r->args, "--json")) {
        begin_json(r->torture, &r->out);
    } else if (r->seed >= 0) {
        begin_text(r->torture, &r->out);
        buf_append_byte(&r->out, '\n');
        print(r);
    }
}

// --- a failure ---

static void append_command(const struct torture_report *r, struct buf *out)
{
    const struct args *a = r->args;
    const struct schedule *s = &r->torture->failed.schedule;
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    buf_append_str(out, "leat torture");
    shell_append_word(out, a->positional[0]);
    for (size_t i = 0; i < a->n_values; i++) {
        const struct option *o = a->values[i].option;

        if (strcmp(o->name, "--seed") == 0 || strcmp(o->name, "--seeds") == 0 ||
            strcmp(o->name, "--repeat") == 0 || strcmp(o->name, "--json") == 0)
            continue;
        shell_append_word(out, o->name);
        if (o->argument != NULL)
            shell_append_word(out, a->values[i].value);
    }
    if ((s->n == 0 || s->n > EVENTS_SHOWN) && r->seed >= 0) {
        buf_printf(out, " --seed %lld", (long long)r->seed);
        return;
    }
    schedule_write(s, &text);
    shell_append_word(out, "--repeat");
    shell_append_word(out, buf_cstr(&text));
}

static void append_send(const struct torture *t, size_t i, struct buf *out)
{
    const struct schedule *s = &t->failed.schedule;
    const struct sample_record *r = &t->config.sample->records[s->events[i].n];
    bool again = false, overtaken = false;

    for (size_t k = 0; k < i; k++) {
        again |= s->events[k].kind == SCHEDULE_SEND && s->events[k].n == s->events[i].n;
        overtaken |= s->events[k].kind == SCHEDULE_SEND && s->events[k].n > s->events[i].n;
    }
    buf_printf(out, "%s%s:%lld to %s/%d",
               i > 0 && schedule_joins(s, i - 1) ? "in the same batch " : "", r->file,
               (long long)r->line, r->topic->name, r->record.partition);
    if (!bytes_is_null(r->record.key)) {
        buf_append_str(out, ", key ");
        buf_append_cut(out, r->record.key, VALUE_SHOWN);
    }
    buf_append_str(out, again ? ", AGAIN: " : overtaken ? ", OVERTAKEN: " : ": ");
    if (bytes_is_null(r->record.value))
        buf_append_str(out, "no value");
    else if (bytes_is_utf8(r->record.value))
        buf_append_cut(out, r->record.value, VALUE_SHOWN);
    else
        append_count(out, "", (int64_t)r->record.value.n, "byte");
}

static void append_event(const struct torture *t, size_t i, struct buf *out)
{
    const struct schedule_event *m = &t->failed.schedule.events[i];
    const char *struck = t->failed.crashed_at[i];

    switch (m->kind) {
    case SCHEDULE_SEND:
        append_send(t, i, out);
        break;
    case SCHEDULE_COMMIT:
        append_count(out, "from here on, a commit takes at most ", m->n, "record");
        break;
    case SCHEDULE_RESTART:
        buf_append_str(out, "the job is shut down and restarted");
        break;
    case SCHEDULE_KILL:
    case SCHEDULE_POWER:
        buf_printf(out, "a %s is scheduled: it happens %s",
                   m->kind == SCHEDULE_KILL ? "kill" : "power cut",
                   struck != NULL ? struck : "only after the failure");
        break;
    }
}

static void failure_text(const struct torture_report *r, struct buf *out)
{
    const struct torture *t = r->torture;
    const struct torture_runner_run *f = &t->failed;

    buf_append_str(out, r->seed == 0 ? "FAILED without any disturbance" : "FAILED");
    if (r->seed > 0)
        buf_printf(out, " at seed %lld", (long long)r->seed);
    buf_printf(out, ": %s\n", f->violation.what);
    for (const char *line = f->violation.detail; *line != 0; line += strcspn(line, "\n") + 1)
        buf_printf(out, "  %.*s\n", (int)strcspn(line, "\n"), line);
    buf_append_str(out, t->minimal ? "\nMinimal schedule:\n" : "\nSchedule:\n");
    for (size_t i = 0; i < f->schedule.n && i < EVENTS_SHOWN; i++) {
        buf_append_str(out, "  ");
        append_event(t, i, out);
        buf_append_byte(out, '\n');
    }
    if (f->schedule.n == 0)
        buf_append_str(out, "  time passes\n");
    if (f->schedule.n > EVENTS_SHOWN)
        buf_printf(out, "  and %zu more\n", f->schedule.n - EVENTS_SHOWN);
    buf_append_str(out, "\nTo repeat it:\n  ");
    append_command(r, out);
    buf_append_byte(out, '\n');
}

static void put_and_clear(struct buf *out, const char *name, struct buf *text)
{
    json_put_text(out, name, buf_cstr(text));
    buf_clear(text);
}

static void failure_json(const struct torture_report *r, struct buf *out)
{
    const struct torture_runner_run *f = &r->torture->failed;
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    json_put_open(out, "failure", '{');
    if (r->seed >= 0)
        json_put_int(out, "seed", r->seed);
    json_put_text(out, "kind", violation_names[f->violation.kind]);
    json_put_text(out, "what", f->violation.what);
    json_put_text(out, "detail", f->violation.detail);
    json_put_bool(out, "minimal", r->torture->minimal);
    schedule_write(&f->schedule, &text);
    put_and_clear(out, "schedule", &text);
    json_put_open(out, "story", '[');
    for (size_t i = 0; i < f->schedule.n && i < EVENTS_SHOWN; i++) {
        append_event(r->torture, i, &text);
        put_and_clear(out, NULL, &text);
    }
    json_put_close(out, ']');
    append_command(r, &text);
    put_and_clear(out, "command", &text);
    json_put_close(out, '}');
}

static void passed_text(const struct torture_report *r, struct buf *out)
{
    static const char *const held[] = {"never a row", "always true", "no row at the end"};
    const struct torture *t = r->torture;

    if (r->seed < 0)
        buf_append_str(out, "The schedule");
    else
        append_count(out, "", r->n_passed, "seed");
    append_count(out, " passed: ", r->counts.commits, "commit");
    append_count(out, ", ", r->n_duplicates, "duplicate");
    append_count(out, ", ", r->counts.kills, "kill");
    append_count(out, ", ", r->counts.power_cuts, "power cut");
    buf_printf(out, " (%lld lost unsynced writes)\n", (long long)r->counts.lossy_cuts);
    for (size_t i = 0; i < t->config.n_invariants; i++)
        buf_printf(out, "  %s: %s\n", held[t->config.invariants[i].kind],
                   t->config.invariants[i].sql);
    for (size_t i = 0; t->same[i] != NULL; i++)
        buf_printf(out, "  always the same at the end: %s\n", t->same[i]);
    if (t->config.n_invariants == 0 && t->same[0] == NULL)
        buf_append_str(out, "  The effect of duplicates and reordering on the results was not "
                            "checked: use --invariant or --same.\n");
}

void torture_report_end(struct torture_report *r)
{
    bool passed = r->torture->failed.violation.kind == VIOLATION_NONE;
    struct buf *out = &r->out;

    if (args_has(r->args, "--json")) {
        json_put_bool(out, "passed", passed);
        json_put_int(out, "seeds", r->n_passed);
        json_put_int(out, "commits", r->counts.commits);
        json_put_int(out, "duplicates", r->n_duplicates);
        json_put_int(out, "kills", r->counts.kills);
        json_put_int(out, "restarts", r->counts.restarts);
        json_put_int(out, "power_cuts", r->counts.power_cuts);
        json_put_int(out, "lossy_power_cuts", r->counts.lossy_cuts);
        json_put_int(out, "checks", r->counts.checks);
        if (!passed)
            failure_json(r, out);
        buf_append_str(out, "}\n");
    } else if (passed) {
        passed_text(r, out);
    } else {
        failure_text(r, out);
    }
    print(r);
}
