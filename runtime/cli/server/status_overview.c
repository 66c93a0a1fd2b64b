// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/status_overview.h"

#include "runtime/base/plural.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/array.h"
#include "runtime/record/json_get.h"
#include "runtime/server/monitor/problem_detection.h"

const char *overview_text(struct overview *o, const struct value *of, const char *name)
{
    struct value v = json_get(of, name, &o->arena);

    if (v.type == VALUE_INT)
        return arena_printf(&o->arena, "%lld", (long long)v.i);
    return v.type == VALUE_TEXT ? (const char *)arena_copy(&o->arena, v.s).p : "";
}

static struct value_array list_of(struct overview *o, const struct value *object, const char *name)
{
    return json_rows_of(json_get(object, name, &o->arena), &o->arena);
}

// Returns a job's entry of /status as its owner reports it.
static struct value owners_status(struct overview *o, const struct value *job)
{
    struct value replication = json_get(job, "replication", &o->arena);
    struct value_array processes = list_of(o, &replication, "processes");

    for (size_t i = 0; i < processes.n; i++) {
        struct value status = json_get(&processes.items[i], "status", &o->arena);

        if (value_is_object(&status) && strcmp(overview_text(o, &processes.items[i], "peer"),
                                               overview_text(o, &replication, "owner")) == 0)
            return status;
    }
    return *job;
}

const char *overview_job_name(struct overview *o, size_t i)
{
    const struct value *job = &o->jobs[i].status;
    const char *name = overview_text(o, job, "job"), *shards = overview_text(o, job, "shards");

    return shards[0] == 0
               ? name
               : arena_printf(&o->arena, "%s/%sof%s", name, overview_text(o, job, "shard"), shards);
}

const char *overview_owner(struct overview *o, size_t i)
{
    const char *owner = overview_text(o, &o->jobs[i].replication, "owner");

    return owner[0] == 0 && value_is_object(&o->jobs[i].replication) ? "none" : owner;
}

const char *overview_standbys(struct overview *o, size_t i)
{
    struct value_array processes = list_of(o, &o->jobs[i].replication, "processes");
    struct buf text = BUF_EMPTY;

    for (size_t k = 0; k < processes.n; k++) {
        const struct value *process = &processes.items[k];
        int64_t lag_ms = json_get_int(process, "standby_lag_ms", -1, &o->arena);

        if (lag_ms >= 0)
            buf_printf(&text, "%s%s (%slag %.1f s)", text.n > 0 ? ", " : "",
                       overview_text(o, process, "peer"),
                       json_get_flag(process, "caught_up", &o->arena) ? "" : "catching up, ",
                       (double)lag_ms / 1000);
    }
    return arena_move_str(&o->arena, &text);
}

bool overview_has_replication(const struct overview *o)
{
    for (size_t i = 0; i < o->n_jobs; i++)
        if (value_is_object(&o->jobs[i].replication))
            return true;
    return false;
}

static bool is_same_diagnostic(struct overview *o, const struct value *a, const struct value *b)
{
    static const char *const fields[] = {"code", "job", "line", "message"};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (strcmp(overview_text(o, a, fields[i]), overview_text(o, b, fields[i])) != 0)
            return false;
    return true;
}

// Adds those diagnostics of the server or of a job that are not yet known.
static void add_diagnostics(struct overview *o, const struct value *status)
{
    struct value_array all = list_of(o, status, "diagnostics");

    for (size_t i = 0; i < all.n; i++) {
        size_t k = 0;

        while (k < o->n_diagnostics && !is_same_diagnostic(o, &o->diagnostics[k], &all.items[i]))
            k++;
        if (k == o->n_diagnostics)
            ARRAY_PUSH(o->diagnostics, o->n_diagnostics, o->cap_diagnostics, all.items[i]);
    }
}

static void update_jobs(struct overview *o, struct value_array jobs)
{
    for (size_t n = 0; n < jobs.n; n++) {
        struct value status = owners_status(o, &jobs.items[n]);
        struct value rate = json_get(&status, "in_per_s", &o->arena);

        if (n == o->n_jobs)
            ARRAY_PUSH(o->jobs, o->n_jobs, o->cap, (struct overview_job){0});
        struct overview_job *j = &o->jobs[n];
        j->status = status;
        j->replication = json_get(&jobs.items[n], "replication", &o->arena);
        memmove(j->sparkline, j->sparkline + 1, sizeof j->sparkline - sizeof j->sparkline[0]);
        j->sparkline[OVERVIEW_SPARKLINE - 1] = rate.type == VALUE_FLOAT && rate.f > 0 ? rate.f : 0;
    }
    o->n_jobs = jobs.n;
    o->selected = o->selected < jobs.n ? o->selected : 0;
}

int overview_update(struct overview *o, struct bytes json, struct err *e)
{
    struct value status, jobs;
    struct arena a = {0};

    if (value_decode(FORMAT_JSON, arena_copy(&a, json), &a, &status, NULL) != 0 ||
        value_member(&status, BYTES_LIT("jobs"), &a, &jobs, NULL) != 0 || !value_is_array(&jobs)) {
        arena_deinit(&a);
        return err_set(e, LEAT_EPROTO, "the response is not the status of a leat server");
    }
    arena_deinit(&o->arena);
    o->arena = a;
    o->status = status;
    update_jobs(o, json_rows_of(jobs, &o->arena));
    o->n_diagnostics = 0;
    add_diagnostics(o, &o->status);
    for (size_t i = 0; i < o->n_jobs; i++) // its owner may be another process
        add_diagnostics(o, &o->jobs[i].status);
    return 0;
}

void overview_deinit(struct overview *o)
{
    arena_deinit(&o->arena);
    heap_free(o->jobs);
    heap_free(o->diagnostics);
}

// Returns whether all shards of the i-th job are running.
static bool is_running(struct overview *o, size_t i)
{
    const char *name = overview_text(o, &o->jobs[i].status, "job");
    bool sharded = overview_text(o, &o->jobs[i].status, "shards")[0] != 0;

    for (size_t k = 0; k < o->n_jobs; k++)
        if ((k == i ||
             (sharded && strcmp(overview_text(o, &o->jobs[k].status, "job"), name) == 0)) &&
            strcmp(overview_text(o, &o->jobs[k].status, "state"), "running") != 0)
            return false;
    return true;
}

void overview_summary(struct overview *o, struct buf *out)
{
    struct value problems = json_get(&o->status, "problems", &o->arena);
    size_t n = value_count(&problems), running = 0, n_jobs = 0;
    const char *jobs = "No jobs running",
               *problems_text = value_is_nil(&problems) ? "" : ", no problems";

    for (size_t i = 0; i < o->n_jobs; i++)
        if (json_get_int(&o->jobs[i].status, "shard", 0, &o->arena) == 0) {
            n_jobs++;
            running += is_running(o, i);
        }
    if (o->n_jobs > 0)
        jobs = arena_printf(&o->arena, "%zu of %lld job%s running", running, COUNTED(n_jobs));
    if (n > 0)
        problems_text = arena_printf(&o->arena, ", %lld problem%s", COUNTED(n));
    if (o->n_diagnostics > 0)
        problems_text = arena_printf(&o->arena, "%s, %lld warning%s", n > 0 ? problems_text : "",
                                     COUNTED(o->n_diagnostics));
    wrap_append(out, stdout, 1, "%s%s", jobs, problems_text);
}

// Appends an entry and its second line. Only the leading "!" is coloured, so that cutting the
// output after any line leaves no colour on.
static void append_entry(struct overview *o, const struct value *entry, const char *text,
                         const char *next, struct buf *out)
{
    bool error = strcmp(overview_text(o, entry, "severity"), "error") == 0;
    const char *since = overview_text(o, entry, "since"), *time = strchr(since, 'T');
    bool today = strncmp(since, overview_text(o, &o->status, "now"), strcspn(since, "T")) == 0;
    SCOPED(buf_deinit) struct buf lines = BUF_EMPTY;

    wrap_append(&lines, stdout, 1, "! %s", text);
    if (o->color) {
        buf_printf(out, " \x1b[1;%dm!\x1b[m", error ? 31 : 33);
        buf_consume(&lines, 2);
    }
    buf_append_bytes(out, buf_bytes(&lines));
    const char *node = overview_text(o, entry, "node");
    const char *process = overview_text(o, entry, "process");
    const char *where = node[0] != 0 ? " on node " : process[0] != 0 ? " on " : "";

    wrap_append(out, stdout, 3, "since %.*s%s%.5s UTC%s%s; next: %s", today ? 0 : 10, since,
                today ? "" : " ", time != NULL ? time + 1 : "", where,
                node[0] != 0 ? node : process, next);
}

void overview_problem(struct overview *o, const struct value *problem, struct buf *out)
{
    const char *text = arena_printf(&o->arena, "%s [%s]", overview_text(o, problem, "sentence"),
                                    overview_text(o, problem, "code"));

    append_entry(o, problem, text, overview_text(o, problem, "next"), out);
}

void overview_diagnostic(struct overview *o, const struct value *x, struct buf *out)
{
    const char *job = overview_text(o, x, "job"), *file = overview_text(o, x, "file");
    const char *line = overview_text(o, x, "line"), *code = overview_text(o, x, "code");
    int64_t count = json_get_int(x, "count", 1, &o->arena);
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    buf_printf(&text, "%s: ", job[0] != 0 ? job : "server");
    if (line[0] != 0)
        buf_printf(&text, "%s%s%s: ", file, file[0] != 0 ? ":" : "line ", line);
    buf_append_str(&text, overview_text(o, x, "message"));
    if (count > 1)
        buf_printf(&text, " (%lld times)", (long long)count);
    buf_printf(&text, " [%s]", code);
    append_entry(o, x, buf_cstr(&text), arena_printf(&o->arena, "leat docs %s", code), out);
}

static bool is_of_job(struct overview *o, const struct value *entry, const char *job)
{
    return job == NULL || strcmp(overview_text(o, entry, "job"), job) == 0;
}

void overview_problems(struct overview *o, const char *job, struct buf *out)
{
    struct value_array problems = list_of(o, &o->status, "problems");

    for (size_t i = 0; i < problems.n; i++)
        if (is_of_job(o, &problems.items[i], job))
            overview_problem(o, &problems.items[i], out);
    for (size_t i = 0; i < o->n_diagnostics; i++)
        if (is_of_job(o, &o->diagnostics[i], job))
            overview_diagnostic(o, &o->diagnostics[i], out);
}

struct note_writer {
    struct overview *overview;
    bool all;
    struct buf shown; // text of the problems already shown
    struct value_array problems;
    bool *is_noted; // by problem: a note has given its explanation
    struct buf *out;
};

// Appends one line of status text, unless `why` is empty or was already shown as a problem. Unless
// r->all is set, the line starts with "-", to tell it from a problem, which starts with "!".
static void append_note(struct note_writer *r, const char *mark, const char *subject,
                        const char *label, const char *why)
{
    if (why[0] == 0 || strstr(buf_cstr(&r->shown), why) != NULL)
        return;
    for (size_t i = 0; i < r->problems.n; i++)
        if (strstr(overview_text(r->overview, &r->problems.items[i], "sentence"), why) != NULL)
            r->is_noted[i] = true;
    buf_append_str(r->out, r->all ? "\n" : "");
    wrap_append(r->out, stdout, 1, "%c%s %s: %s%s", r->all ? mark[0] : '-', mark + 1, subject,
                label, why);
}

static void append_replication_notes(struct note_writer *r, size_t i)
{
    struct overview *o = r->overview;
    struct value_array processes = list_of(o, &o->jobs[i].replication, "processes");

    for (size_t k = 0; k < processes.n; k++) {
        const struct value *process = &processes.items[k];
        const char *why = overview_text(o, process, "why");
        const char *subject = arena_printf(&o->arena, "%s on %s", overview_job_name(o, i),
                                           overview_text(o, process, "peer"));

        if (strstr(overview_text(o, &o->jobs[i].status, "why"), why) == NULL)
            append_note(r, "!", subject, "", why);
        append_note(r, "!", subject, "", overview_text(o, process, "warning"));
        if (json_get_flag(process, "file_differs", &o->arena))
            append_note(r, "-", subject, "", "the job file differs from the deployed code");
    }
}

// Notes each sink that has a backlog or does not run.
static void append_sink_notes(struct note_writer *r, size_t i)
{
    struct overview *o = r->overview;
    struct value_array sinks = list_of(o, &o->jobs[i].status, "sinks");

    for (size_t k = 0; k < sinks.n; k++) {
        const struct value *sink = &sinks.items[k];
        const char *why = overview_text(o, sink, "why");
        int64_t queued = json_get_int(sink, "queued", 0, &o->arena) +
                         json_get_int(sink, "pending", 0, &o->arena);

        if (queued > 0 || why[0] != 0)
            append_note(r, why[0] != 0 ? "!" : "-", overview_job_name(o, i), "",
                        arena_printf(&o->arena, "sink %s has %lld record%s queued%s%s",
                                     overview_text(o, sink, "sink"), COUNTED(queued),
                                     why[0] != 0 ? ": " : "", why));
    }
}

static void append_job_notes(struct note_writer *r, size_t i)
{
    struct overview *o = r->overview;
    const struct value *job = &o->jobs[i].status;
    const char *name = overview_job_name(o, i), *serving = overview_text(o, job, "answers");
    struct value rebuild = json_get(job, "rebuild", &o->arena);
    struct value incomplete = json_get(job, "incomplete", &o->arena);
    // A process of an earlier release has only these fields for what are now diagnostics.
    static const char *const older[] = {"compacted_why", "schema_why", "order_why", "time_why"};
    bool has_diagnostics = json_get(job, "diagnostics", &o->arena).type != VALUE_MISSING;

    append_note(r, "!", name, "", overview_text(o, job, "why"));
    append_note(r, "!", name, "not reloaded: ", overview_text(o, job, "note"));
    for (size_t k = 0; k < ARRAY_LEN(older) && !has_diagnostics; k++)
        append_note(r, "!", name, "", overview_text(o, job, older[k]));
    append_note(r, "- schema:", name, "", overview_text(o, job, "schema_note"));
    append_note(r, "-", name, "", overview_text(o, &rebuild, "sentence"));
    append_note(r, "- incomplete:", name, "", overview_text(o, &incomplete, "why"));
    append_note(r, "- held:", name, "", overview_text(o, job, "held_why"));
    append_note(r, "- refused:", name, "", overview_text(o, job, "refused_why"));
    append_note(r, "- late:", name, "", overview_text(o, job, "late_why"));
    append_sink_notes(r, i);
    append_replication_notes(r, i);
    if (!r->all && serving[0] != 0)
        wrap_append(r->out, stdout, 1,
                    "- %s: version %s serves queries until version %s has caught up", name, serving,
                    overview_text(o, job, "version"));
}

static void append_storage_notes(struct note_writer *r)
{
    struct overview *o = r->overview;
    struct value storage = json_get(&o->status, "storage", &o->arena);
    struct value compaction = json_get(&o->status, "compaction", &o->arena);
    struct value_array notes = list_of(o, &compaction, "notes");

    append_note(r, "! storage", overview_text(o, &storage, "state"), "",
                overview_text(o, &storage, "why"));
    for (size_t i = 0; i < notes.n && notes.items[i].type == VALUE_TEXT; i++)
        append_note(r, "-", "storage", "", (const char *)arena_copy(&o->arena, notes.items[i].s).p);
}

static void append_security_notes(struct note_writer *r)
{
    struct overview *o = r->overview;
    struct value process = json_get(&o->status, "process", &o->arena);
    struct value audit = json_get(&o->status, "audit", &o->arena);
    int64_t lost = json_get_int(&audit, "lost", 0, &o->arena);

    if (json_get_flag(&process, "root", &o->arena))
        append_note(r, "!", "process", "", "the server runs as root; set `user` in leat.lua");
    append_note(r, "!", "process", "not confined: ", overview_text(o, &process, "landlock_why"));
    append_note(r, "!", "audit", "cannot write records: ", overview_text(o, &audit, "why"));
    if (lost > 0)
        append_note(r, "!", "audit", "",
                    arena_printf(&o->arena, "%lld event%s lost since the start", COUNTED(lost)));
}

// Appends the problems that no note has explained, and in a cluster each stopped job, because the
// table lacks those whose file this node lacks. Then come the diagnostics.
static void append_other_problems(struct note_writer *r)
{
    struct overview *o = r->overview;
    struct value nodes = json_get(&o->status, "nodes", &o->arena);

    for (size_t i = 0; i < r->problems.n; i++) {
        const struct value *p = &r->problems.items[i];
        const char *code = overview_text(o, p, "code");

        if (r->is_noted[i] &&
            !(value_is_object(&nodes) && strcmp(code, problem_codes[PROBLEM_JOB_STOPPED]) == 0))
            continue;
        buf_append_byte(r->out, '\n');
        overview_problem(o, p, r->out);
    }
    for (size_t i = 0; i < o->n_diagnostics; i++) {
        buf_append_byte(r->out, '\n');
        overview_diagnostic(o, &o->diagnostics[i], r->out);
    }
}

void overview_notes(struct overview *o, const char *job, bool all, struct buf *out)
{
    struct value_array problems = list_of(o, &o->status, "problems");
    struct value cluster = json_get(&o->status, "cluster", &o->arena);
    struct note_writer r = {.overview = o,
                            .all = all,
                            .problems = problems,
                            .is_noted = arena_zalloc(&o->arena, problems.n + 1),
                            .out = out};

    for (size_t i = 0; !all && i < problems.n; i++)
        if (is_of_job(o, &problems.items[i], job))
            buf_append_str(&r.shown, overview_text(o, &problems.items[i], "sentence"));
    for (size_t i = 0; !all && i < o->n_diagnostics; i++)
        if (is_of_job(o, &o->diagnostics[i], job))
            buf_append_str(&r.shown, overview_text(o, &o->diagnostics[i], "message"));
    if (job == NULL) {
        append_storage_notes(&r);
        append_security_notes(&r);
        append_note(&r, "!", "cluster", "", overview_text(o, &cluster, "why"));
    }
    for (size_t i = 0; i < o->n_jobs; i++)
        if (is_of_job(o, &o->jobs[i].status, job))
            append_job_notes(&r, i);
    if (job == NULL)
        append_note(&r, "-", "cluster", "", overview_text(o, &cluster, "lacks"));
    if (all)
        append_other_problems(&r);
    buf_deinit(&r.shown);
}

void overview_cluster(struct overview *o, int indent, struct buf *out)
{
    struct value cluster = json_get(&o->status, "cluster", &o->arena);
    struct value brokers = json_get(&cluster, "brokers", &o->arena);
    const char *which = "has not responded yet";

    if (brokers.type != VALUE_INT)
        return;
    if (brokers.i > 0)
        which = arena_printf(&o->arena, "%s  %lld broker%s",
                             overview_text(o, &o->status, "cluster_id"), COUNTED(brokers.i));
    wrap_append(out, stdout, indent, "cluster %s  prefix %s  %s  librdkafka %s", which,
                overview_text(o, &cluster, "prefix"), overview_text(o, &cluster, "delivery"),
                overview_text(o, &cluster, "library"));
}
