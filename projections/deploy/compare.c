// SPDX-License-Identifier: Apache-2.0
//
// The two sides of a comparison: the plan that a job file was made for, out of the file, and the
// plan at hand. In the file stand the plan's JSON (_leat_meta), the statements of its tables
// (_leat_parts) and the types that their columns were declared with (_leat_columns).
//
// A job that has not read or made anything yet has no history to keep: every change is in place.
#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/sinks/sink_queues.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/deploy/new_results.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/plan_fingerprint.h"

// --- the file ---

struct reading {
    struct sketch *o;
    struct arena *arena;
};

static int statement_row(void *arg, struct db_stmt *s)
{
    struct reading *r = arg;
    const char *name = (const char *)arena_copy(r->arena, db_column_text(s, 0)).p,
               *create = (const char *)arena_copy(r->arena, db_column_text(s, 1)).p;
    struct sketch_table *t = sketch_find_table(r->o, name);

    if (t != NULL)
        sketch_statement(t, create, r->arena);
    return 0;
}

static int type_row(void *arg, struct db_stmt *s)
{
    struct reading *r = arg;
    const char *table = (const char *)arena_copy(r->arena, db_column_text(s, 0)).p,
               *name = (const char *)arena_copy(r->arena, db_column_text(s, 1)).p;
    struct sketch_table *t = sketch_find_table(r->o, table);
    struct sketch_column *c = t != NULL ? sketch_find_column(t, name) : NULL;

    if (c != NULL)
        c->type = (const char *)arena_copy(r->arena, db_column_text(s, 2)).p;
    return 0;
}

static bool is_sketch_of(const struct sketch *o, const struct plan *p)
{
    bool same = o->n_nodes == p->n_nodes;

    for (int i = 0; same && i < o->n_nodes; i++)
        same = o->nodes[i].fingerprint == p->nodes[i].fingerprint;
    return same;
}

struct plan *sketch_load_plan(struct db *db, const struct sketch *stored, const struct plan *p)
{
    static const char sql[] =
        "SELECT coalesce((SELECT content FROM _leat_journal WHERE kind = 'code' ORDER BY id DESC),"
        " (SELECT value FROM _leat_meta WHERE name = 'code'))";
    struct buf code = BUF_EMPTY;
    struct plan *old = NULL;
    struct err ignored = {0};

    if (p->load_other != NULL && db_query_append(db, sql, NULL, &code, &ignored) == 1 &&
        code.n > 0 && !bytes_eq(buf_bytes(&code), p->code) &&
        p->load_other(p, buf_bytes(&code), stored->edition, &old, &ignored) == 0 &&
        !is_sketch_of(stored, old)) {
        plan_free(old);
        old = NULL;
    }
    buf_deinit(&code);
    return old;
}

// Gives exactly the operators that behave as in `p` the hashes that they have there. If the file's
// code is missing, or no longer gives the stored plan, the stored hashes decide.
static void align_hashes(struct db *db, struct sketch *o, const struct plan *p, struct arena *a)
{
    struct plan *old = sketch_load_plan(db, o, p);

    if (old != NULL) {
        plan_fingerprint_align(old, p);
        for (int i = 0; i < o->n_nodes; i++) {
            o->nodes[i].own = old->nodes[i].own;
            o->nodes[i].fingerprint = old->nodes[i].fingerprint;
            o->nodes[i].lost = lost_results_find(old, i, p, a);
        }
        sketch_hash_meanings(o, a);
    }
    plan_free(old);
}

int sketch_of_file(struct db *db, const struct plan *p, struct arena *a, struct sketch *o,
                   struct err *e)
{
    struct reading r = {o, a};
    struct provenance provenance = {0};
    struct db_stmt *s;
    int rc = db_prepare(db, "SELECT value FROM _leat_meta WHERE name = 'plan'", &s, e);

    if (rc < 0)
        return rc;
    rc = db_next(s, e);
    if (rc == 0)
        rc = err_set(e, LEAT_ECORRUPT, "the job database has no plan");
    else if (rc > 0)
        rc = sketch_read(o, db_column_text(s, 0), a, e);
    db_stmt_free(s);
    if (rc == 0)
        rc = db_each(db, "SELECT name, content FROM _leat_parts WHERE kind = 'table'", NULL,
                     statement_row, &r, e);
    if (rc == 0)
        rc = db_each(db, "SELECT \"table\", name, type FROM _leat_columns", NULL, type_row, &r, e);
    if (rc == 0)
        rc = provenance_read(db, &provenance, e);
    o->edition = provenance.edition;
    if (rc == 0)
        align_hashes(db, o, p, a);
    return err_wrap(e, rc, "the plan stored in the job database");
}

// --- the plan ---

int sketch_of_plan(const struct plan *p, const struct ddl *d, struct arena *a, struct sketch *o,
                   struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc;

    plan_write_json(p, &json);
    rc = sketch_read(o, buf_bytes(&json), a, e);
    buf_deinit(&json);
    o->edition = p->edition;
    o->plan = p;
    for (int i = 0; i < p->n_nodes && rc == 0; i++)
        o->nodes[i].settings = p->nodes[i].word->settings;
    for (int i = 0; i < d->n_tables && rc == 0; i++) {
        struct sketch_table *t = sketch_find_table(o, d->tables[i].name);
        ASSERT(t != NULL);
        sketch_statement(t, d->tables[i].create, a);
        for (int k = 0; k < d->tables[i].n_columns; k++) {
            struct sketch_column *c = sketch_find_column(t, d->tables[i].columns[k].name);
            if (c != NULL)
                c->type = d->tables[i].columns[k].type_text;
        }
    }
    return rc;
}

// --- both ---

// The commits are trimmed, so they alone do not say.
int file_is_unused(struct db *db, bool *unused, struct err *e)
{
    static const char sql[] =
        "SELECT count(*) WHERE EXISTS (SELECT 1 FROM _leat_offsets"
        " WHERE next > 0 OR last_time IS NOT NULL)"
        " OR EXISTS (SELECT 1 FROM _leat_commits WHERE records > 0)"
        " OR EXISTS (SELECT 1 FROM _leat_parked) OR EXISTS (SELECT 1 FROM _leat_outbox)"
        " OR EXISTS (SELECT 1 FROM _leat_relay)"
        " OR EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = '_leat_deliveries' AND seq > 0)";
    int64_t used = 0;
    int rc = db_query_int(db, sql, &used, e);

    if (rc == 0 && used == 0)
        rc = numbers_max(db, NUMBER_LAST_TICK, &used, e);
    *unused = rc == 0 && used == 0; // numbers_max returns 1 for any tick
    return rc < 0 ? rc : 0;
}

static void make_harmless(struct differences *d)
{
    for (int i = 0; i < d->n; i++) {
        d->items[i].class = UPGRADE_IN_PLACE;
        d->items[i].why = WHY_UNUSED;
        d->items[i].lacks_expired = d->items[i].is_warning = false;
    }
    d->class = d->n > 0 ? UPGRADE_IN_PLACE : UPGRADE_SAME;
}

static int64_t number_or(struct db *db, const char *sql, int64_t fallback)
{
    int64_t v;

    return db_query_int(db, sql, &v, NULL) == 0 ? v : fallback;
}

static int compare_with(struct db *db, const struct plan *p, struct arena *a,
                        struct jobfile_comparison *out, struct err *e)
{
    struct sketch was, is;
    struct ddl ddl;
    bool unused = false;
    int rc = jf_scratch(p, a, &ddl, NULL, e);

    if (rc == 0)
        rc = sketch_of_file(db, p, a, &was, e);
    if (rc == 0)
        rc = sketch_of_plan(p, &ddl, a, &is, e);
    if (rc == 0)
        rc = file_is_unused(db, &unused, e);
    if (rc < 0)
        return rc;
    differences_find(&was, &is, a, &out->differences);
    if (unused)
        make_harmless(&out->differences);
    else
        rc = trial_new_columns(&(struct column_trial){db, p, &was, &is}, &out->differences, a, e);
    if (rc < 0)
        return rc;
    out->unused = unused;
    out->records = number_or(db, "SELECT coalesce(sum(next), 0) FROM _leat_offsets", -1);
    out->per_second = number_or(db,
                                "SELECT sum(records) * 1000000 / sum(micros) FROM (SELECT *"
                                " FROM _leat_commits ORDER BY id DESC LIMIT 4096)"
                                " HAVING sum(micros) > 0",
                                -1);
    return 0;
}

int file_open_made(const char *path, struct db **out, struct err *e)
{
    struct db_options o = {.mode = DB_READER};
    int64_t made = 0;
    int rc = db_open(out, path, &o, e);

    if (rc < 0)
        return rc;
    db_set_policy(*out, NULL);
    rc = numbers_define_function(*out, e);
    if (rc == 0)
        rc = db_begin(*out, e);
    if (rc == 0)
        rc = db_query_int(*out, "SELECT count(*) FROM sqlite_schema WHERE name = '_leat_meta'",
                          &made, e);
    if (rc == 0 && made == 0)
        rc = err_set(e, LEAT_ENOTFOUND, "the job database has not been initialized yet");
    if (rc < 0)
        db_close(*out);
    return rc;
}

int jobfile_compare(const struct plan *p, const char *path, struct arena *a,
                    struct jobfile_comparison *out, struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);

    *out = (struct jobfile_comparison){0};
    if (rc == 0) {
        rc = compare_with(db, p, a, out, e);
        db_close(db);
    }
    return err_wrap(e, rc, "%s", path);
}

int jobfile_may_open(const struct plan *p, const struct jobfile_options *o, struct err *e)
{
    struct jobfile_comparison c;
    struct arena a;
    int rc;

    arena_init(&a);
    rc = jobfile_compare(p, o->path, &a, &c, e);
    if (rc == 0)
        rc = upgrade_allowed(p, &c.differences, o, e);
    else if (rc == LEAT_ENOTFOUND)
        rc = 0;
    arena_deinit(&a);
    return rc;
}

int jobfile_used(const char *path, bool *used, struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);
    bool unused = true;

    if (rc == 0) {
        rc = file_is_unused(db, &unused, e);
        db_close(db);
    }
    *used = !unused;
    return rc == LEAT_ENOTFOUND ? 0 : err_wrap(e, rc, "%s", path);
}

bool jobfile_has_written(const char *path, const char *topic)
{
    struct db *db;
    struct err ignored = {0};

    if (file_open_made(path, &db, &ignored) != 0)
        return false;
    int rc = db_query_exists(db, "SELECT 1 FROM _leat_relay WHERE topic = ?1 AND next_seq > 0",
                             DB_ARGS(db_str(topic)), &ignored);
    db_close(db);
    return rc == 1;
}

int jobfile_published(const char *path, bool *published, struct err *e)
{
    struct db *db;
    int64_t n = 0;
    int rc = file_open_made(path, &db, e);

    if (rc == 0) {
        rc = db_query_int(db,
                          "SELECT EXISTS (SELECT 1 FROM _leat_relay WHERE next_seq > 0)"
                          " OR " NUMBER_SQL("main", HAS_SUPPRESSED, "NULL") " NOT NULL",
                          &n, e);
        if (rc == 0 && n == 0)
            rc = sink_queues_count(db, &n, e);
        db_close(db);
    }
    *published = n > 0;
    return rc == LEAT_ENOTFOUND ? 0 : err_wrap(e, rc, "%s", path);
}
