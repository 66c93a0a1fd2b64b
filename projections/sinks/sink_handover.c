// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/sink_handover.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/sinks/backfill_store.h"

#define IS_LETTER "entry GLOB '" SINK_PREFIX "*'"
#define MIRROR_ROWS "FROM _leat_deliveries WHERE parked_id NOT NULL AND mirror"
#define BYTES_OF(column) "coalesce(length(CAST(" column " AS BLOB)), 0)"
#define DELIVERY_SIZE                                                                              \
    BYTES_OF("key") " + " BYTES_OF("target") " + " BYTES_OF("options") " + " BYTES_OF("body")

struct handover {
    struct db *from, *to;
    int64_t last_parked; // the highest id of a parked record in the new version
    struct arena arena;
};

struct copied_table {
    const char *name;
    const char *rows;      // the condition for the rows that belong to sinks
    const char *parked_id; // the column that has the id of a dead letter, or ""
};

static const struct copied_table copied[] = {
    {"_leat_sinks", "true", ""},         {"_leat_deliveries", "true", "parked_id"},
    {"_leat_sink_progress", "true", ""}, {"_leat_meta", "name GLOB '" BACKFILL_ENTRY "*'", ""},
    {"_leat_parked", IS_LETTER, "id"},
};

static void bind_column(struct db_stmt *to, struct db_stmt *from, int i, int64_t shift)
{
    switch (db_column_type(from, i)) {
    case DB_NULL:
        db_bind_null(to, i + 1);
        break;
    case DB_INT:
        db_bind_int(to, i + 1, db_column_int(from, i) + shift);
        break;
    case DB_TEXT:
        db_bind_text(to, i + 1, db_column_text(from, i));
        break;
    case DB_BLOB:
        db_bind_blob(to, i + 1, db_column_blob(from, i));
        break;
    default:
        db_bind_double(to, i + 1, db_column_double(from, i));
    }
}

// Prepares the insertion of the rows of `select`, and finds the column t->parked_id.
static int prepare_insert(struct handover *h, const struct copied_table *t, struct db_stmt *select,
                          int *shifted, struct db_stmt **out, struct err *e)
{
    const char *names = "";
    const char *values = "";

    for (int i = 0; i < db_column_count(select); i++) {
        const char *comma = i > 0 ? ", " : "";

        names = arena_printf(&h->arena, "%s%s\"%s\"", names, comma, db_column_name(select, i));
        values = arena_printf(&h->arena, "%s%s?", values, comma);
        if (strcmp(db_column_name(select, i), t->parked_id) == 0)
            *shifted = i;
    }
    return db_prepare(
        h->to, arena_printf(&h->arena, "INSERT INTO %s (%s) VALUES (%s)", t->name, names, values),
        out, e);
}

// Replaces the table's rows. The ids of dead letters are moved past those of the new version.
static int copy_table(struct handover *h, const struct copied_table *t, struct err *e)
{
    const char *rows = arena_printf(&h->arena, "FROM %s WHERE %s", t->name, t->rows);
    struct db_stmt *select = NULL;
    struct db_stmt *insert = NULL;
    int shifted = -1;
    int rc = db_exec(h->to, arena_printf(&h->arena, "DELETE %s", rows), e);

    if (rc == 0)
        rc = db_prepare(h->from, arena_printf(&h->arena, "SELECT * %s", rows), &select, e);
    if (rc == 0)
        rc = prepare_insert(h, t, select, &shifted, &insert, e);
    while (rc == 0 && (rc = db_next(select, e)) == 1) {
        for (int i = 0; i < db_column_count(select); i++)
            bind_column(insert, select, i, i == shifted ? h->last_parked : 0);
        rc = db_run(insert, e);
    }
    db_stmt_free(select);
    db_stmt_free(insert);
    return rc;
}

static int read_sequence(struct db *db, const char *table, int64_t *out, struct err *e)
{
    int rc = db_query_number(db, "SELECT seq FROM sqlite_sequence WHERE name = ?1",
                             DB_ARGS(db_str(table)), out, e);

    return rc < 0 ? rc : 0;
}

// Makes later deliveries get higher numbers than any that the old version has assigned.
static int copy_sequence(struct handover *h, struct err *e)
{
    int64_t last = 0;
    int rc = read_sequence(h->from, "_leat_deliveries", &last, e);

    if (rc == 0)
        rc = db_exec(h->to, "DELETE FROM sqlite_sequence WHERE name = '_leat_deliveries'", e);
    if (rc == 0)
        rc = db_query_run(h->to, "INSERT INTO sqlite_sequence VALUES ('_leat_deliveries', ?1)",
                          DB_ARGS(db_int(last)), e);
    return rc;
}

static int reset_mirrors(struct handover *h, struct err *e)
{
    return db_exec(h->to,
                   "UPDATE _leat_sinks SET (queued, bytes) = (SELECT _leat_sinks.queued - count(*),"
                   " _leat_sinks.bytes - coalesce(sum(" DELIVERY_SIZE "), 0) " MIRROR_ROWS
                   " AND sink = name);"
                   "DELETE FROM _leat_parked WHERE id IN (SELECT parked_id " MIRROR_ROWS ");"
                   "DELETE " MIRROR_ROWS ";"
                   "DELETE FROM _leat_mirrors; DELETE FROM _leat_mirror_keys",
                   e);
}

static int copy_all(struct handover *h, struct jobfile *jf, struct err *e)
{
    int rc = read_sequence(h->to, "_leat_parked", &h->last_parked, e);

    for (size_t i = 0; i < ARRAY_LEN(copied) && rc == 0; i++)
        rc = copy_table(h, &copied[i], e);
    if (rc == 0)
        rc = copy_sequence(h, e);
    if (rc == 0)
        rc = reset_mirrors(h, e);
    return jf_error(jf, rc, e);
}

static int has_sinks(struct db *db, struct err *e)
{
    return db_query_exists(db, "SELECT 1 FROM _leat_sinks", NULL, e);
}

static int copy_and_commit(struct handover *h, struct store *s, int64_t now, struct err *e)
{
    int rc = s->ops->begin(s, now, e);

    if (rc != 0)
        return rc;
    rc = copy_all(h, jobfile_of(s), e);
    if (rc == 0)
        rc = s->ops->commit(s, &(struct store_commit){.now = now}, NULL, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

int sink_handover(struct store *s, const char *old_path, int64_t now, struct err *e)
{
    struct handover h = {.to = jobfile_of(s)->db};
    int rc = file_open_made(old_path, &h.from, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", old_path);
    rc = has_sinks(h.from, e);
    if (rc == 0)
        rc = has_sinks(h.to, e);
    if (rc == 1)
        rc = fail_switch("sink_no_handover") ? 0 : copy_and_commit(&h, s, now, e);
    db_close(h.from);
    arena_deinit(&h.arena);
    return err_wrap(e, rc, "the queues of the sinks cannot be copied");
}
