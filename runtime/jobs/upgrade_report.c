// SPDX-License-Identifier: Apache-2.0
//
// The report of an upgrade. docs/operate/upgrading.md explains each of its lines.
#include "runtime/jobs/upgrade_report.h"

#include "projections/upgrade/file_provenance.h"
#include "runtime/base/trace.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_inspect.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/record/json_put.h"

static bool any_job(const struct plan *p)
{
    (void)p;
    return true;
}

static bool reads_postgres(const struct plan *p)
{
    return plan_postgres_of(p) != NULL;
}

static bool has_mirrors(const struct plan *p)
{
    return p->n_mirrors > 0;
}

static bool has_commands(const struct plan *p)
{
    return plan_commands_node(p) >= 0;
}

static bool has_history(const struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].history != NULL)
            return true;
    return false;
}

static bool has_state_or_ttl(const struct plan *p)
{
    for (int i = 0; i < p->n_tables; i++)
        if (p->tables[i].ttl != NULL)
            return true;
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].shape != 0)
            return true;
    return false;
}

static bool reads_changes(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_CHANGES && p->nodes[i].changes.table >= 0)
            return true;
    return false;
}

// The wrong results of the releases without editions, which every edition corrects.
static const struct correction {
    bool before_laws; // only the releases up to JOB_FORMAT_BEFORE_LAWS had the fault
    bool (*affects)(const struct plan *p);
    const char *text;
} corrections[] = {
    {true, any_job, "a value that is passed through keeps all its digits"},
    {true, any_job, "a retry no longer overwrites newer data that it has not read"},
    {true, any_job, "joins and sliding windows keep a record's headers, except in pairs"},
    {true, reads_postgres, "a connection through a pooler is refused"},
    {true, plan_has_ids,
     "a record with the Avro schema \"bytes\" has no length; in older ones it becomes data"},
    {true, has_state_or_ttl,
     "timers, windows, :dedupe and ttl follow each record's event time, also in a backlog"},
    {true, has_history, "late writes and tombstones get their right place in a history"},
    {true, reads_postgres, "a PostgreSQL transaction becomes visible as a whole"},
    {true, reads_postgres, "the job waits if a captured column that it uses is dropped or renamed"},
    {true, reads_postgres,
     "bytea is written as bytes, and money gets the decimals of its currency if those are not two"},
    {false, reads_changes,
     "deletions and $old have the right types in every order of columns; earlier tombstones may "
     "have wrong keys (see `leat docs upgrading`)"},
    {false, has_mirrors, "a mirror that may have kept deleted rows is resynced"},
    {false, has_mirrors, "a deletion that would cascade into the application's rows is parked"},
    {false, has_commands, "only an admin token can choose ctx.user"},
};

static void add(struct upgrade_report *r, const char *kind, const char *text)
{
    ASSERT(r->n < UPGRADE_NOTES_MAX);
    r->notes[r->n++] = (struct upgrade_note){kind, text};
}

static void add_format(struct upgrade_report *r, const char *what, int64_t from, int to,
                       struct arena *a)
{
    if (from > 0 && from < to)
        add(r, "format",
            arena_printf(a, "%s changes from format %d to %d, which its earlier release refuses",
                         what, (int)from, to));
}

void upgrade_report_directory(struct upgrade_report *r, const char *data_dir, struct arena *a)
{
    add_format(r, "the data directory", datadir_stored_format(fs_posix(), data_dir, NULL),
               DATADIR_EMBEDDED, a);
}

static int64_t spool_format(const char *data_dir, const struct plan *p, struct arena *a)
{
    const char *path = arena_printf(a, PATH_JOB "/" SPOOL_FILE, data_dir, plan_instance(p));
    struct db *db = NULL;
    int64_t format = 0;

    if (reads_postgres(p) && db_inspect_open(&db, path, NULL) == 0)
        (void)!db_query_int(db, "PRAGMA user_version", &format, NULL);
    db_close(db);
    return format;
}

void upgrade_report_job(struct upgrade_report *r, const char *data_dir, const struct plan *p,
                        int version, struct arena *a)
{
    const char *path = arena_printf(a, PATH_JOB_FILE, data_dir, plan_instance(p), version, "db");
    struct provenance was;

    if (provenance_of_file(path, &was, &(struct err){0}) != 0)
        return;
    add_format(r, "the job database", was.format, VERSION_OF(JOB_DATABASE), a);
    if (was.needs_repair)
        add(r, "repair",
            arena_printf(a,
                         "views, their mirrors and indexes on expressions are recomputed with "
                         "SQLite %s, and "
                         "rows that differ are published",
                         db_library_version()));
    if (was.knows_editions)
        return;
    add_format(r, "the spool", spool_format(data_dir, p, a), VERSION_OF(SPOOL), a);
    if (was.edition == p->edition)
        add(r, "edition", arena_printf(a, "the job keeps edition %d", p->edition));
    for (const struct correction *c = corrections; c < corrections + ARRAY_LEN(corrections); c++)
        if ((!c->before_laws || was.format <= JOB_FORMAT_BEFORE_LAWS) && c->affects(p))
            add(r, "result", c->text);
}

void upgrade_report_json(const struct upgrade_report *r, struct buf *out)
{
    json_put_open(out, "upgrade", '[');
    for (int i = 0; i < r->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "kind", r->notes[i].kind);
        json_put_text(out, "text", r->notes[i].text);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

void upgrade_report_log_job(const char *data_dir, const struct plan *p)
{
    struct upgrade_report r = {0};
    struct arena a = {0};

    upgrade_report_job(&r, data_dir, p, p->version, &a);
    for (int i = 0; i < r.n; i++)
        trace_job(TRACE_INFO, plan_instance(p), "upgrade: %s", r.notes[i].text);
    for (const struct edition_note *n = r.n > 0 ? edition_notes(p, &a) : NULL; n != NULL;
         n = n->next)
        if (n->is_warning)
            warn_job(CODE("edition-harmful"), plan_instance(p), "%s", n->text);
    arena_deinit(&a);
}
