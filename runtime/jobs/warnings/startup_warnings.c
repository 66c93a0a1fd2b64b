// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/warnings/startup_warnings.h"

#include "projections/jobfile.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/trace.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/plan/lint/plan_lint_totals.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "scripts/script.h"

// Logs what the job cannot detect with the settings of a source.
static void note_limits(const struct plan *p, const struct plan_source *s)
{
    if (s->schema.proto != NULL || s->key_schema.proto != NULL)
        trace_job(TRACE_INFO, p->job,
                  "%s is read as Protobuf without a schema id, so a record of another message may "
                  "be misread instead of parked",
                  s->topic);
    if (s->debezium.on)
        trace_job(TRACE_INFO, p->job,
                  "a null in %s may stand for a numeric NaN or infinity, unless the connector has "
                  "decimal.handling.mode=string",
                  s->topic);
    if (s->debezium.on)
        trace_job(TRACE_INFO, p->job,
                  "%s no stale rows of %s after an incremental snapshot or that of an empty table: "
                  "send {\"op\":\"t\"} before such a snapshot",
                  s->debezium.complete_snapshots ? "complete_snapshots deletes" : "the job detects",
                  s->topic);
    if (outbox_reads_clock(s))
        trace_job(TRACE_INFO, p->job,
                  "%s has no `time`, so ctx.time and $time are when the job reads a row, and a new "
                  "version computes other values from them",
                  s->topic);
    if (s->postgres.polls)
        trace_job(TRACE_INFO, p->job,
                  "%s is polled, so in rare cases the job misses that PostgreSQL was restored from "
                  "a copy of its files, and skips the events that reuse transaction ids. It can "
                  "also miss that its own files were rolled back, and lack the rows read since",
                  s->topic);
}

// Logs the faults that the job's tables and sinks make possible.
static void note_output_limits(const struct plan *p)
{
    if (plan_is_sharded(p) && p->rows_by_key)
        trace_job(
            TRACE_INFO, p->job,
            "shards = \"by key\" is not checked for computed keys or ctx.db:sql: if two shards "
            "write one row, each has a part of its result. `leat test --shards` detects that");
    if (plan_postgres_target(p, 0) != NULL)
        trace_job(
            TRACE_INFO, p->job,
            "if rows written to PostgreSQL come back through another job, that loop is "
            "detected only within this server, and for the same host name, port and database");
    for (int i = 0; i < p->n_tables; i++) {
        const char *view = p->tables[i].select == NULL ? plan_filling_view(p, i) : NULL;

        if (view != NULL)
            trace_job(TRACE_INFO, p->job,
                      "table %s is filled from the changes of view %s, which can take several "
                      "commits. Until the last one, queries and mirrors see it partly updated",
                      p->tables[i].name, view);
    }
}

// A query of a materialized view reads stored rows, so its response cannot have these warnings.
static void warn_of_views(const struct plan *p)
{
    struct buf warnings = BUF_EMPTY;

    jobfile_check_views(p, &warnings);
    for (struct bytes rest = buf_bytes(&warnings); rest.n > 0;) {
        struct bytes line = bytes_take_until(&rest, '\n');

        trace_job(TRACE_WARN, p->job, "%.*s", BYTES_FMT(line));
    }
    buf_deinit(&warnings);
}

void startup_warn_of_laws(const struct plan *p)
{
    if (plan_is_sharded(p) && p->shard.index != 0)
        return;
    for (int i = 0; i < p->n_warnings; i++)
        if ((i < p->first_shard_warning || i >= p->first_shard_warning + p->n_shard_warnings) &&
            plan_warning_names_law(p->warnings[i].text) &&
            !plan_warning_is_allowed(p, script_source(p), p->warnings[i].text))
            trace_job(TRACE_WARN, p->job, "%s", p->warnings[i].text);
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE)
            note_limits(p, &p->nodes[i].source);
    note_output_limits(p);
    warn_of_views(p);
}

void startup_warn_of_compaction(const struct plan *p, struct backend *h)
{
    for (int i = 0; i < p->n_nodes && h->ops->is_compacted != NULL; i++) {
        const struct plan_source *s = &p->nodes[i].source;
        if (p->nodes[i].kind == NODE_SOURCE && !s->changelog && s->outbox.table == NULL &&
            h->ops->is_compacted(h, s->topic))
            trace_job(TRACE_WARN, plan_instance(p),
                      "version %d reads the compacted topic %s as events, and will lack those that "
                      "compaction has removed",
                      p->version, s->topic);
    }
}
