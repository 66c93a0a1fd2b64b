// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/primary_version_reader.h"

#include "projections/command_results.h"
#include "projections/erasure/erasure_table.h"
#include "projections/jobfile_internal.h"
#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/dlq/parked_record_locks.h"

struct primary_file {
    struct db *db;
    struct primary *primary;
    size_t cap_offsets, cap_actions;
    struct buf name;
    struct deadline_journal deadlines;
};

static void clear_actions(struct primary *l)
{
    for (size_t i = 0; i < l->n_actions; i++) {
        heap_free(l->actions[i].items);
        heap_free(l->actions[i].offsets);
    }
    l->n_actions = 0;
    hashmap_deinit(&l->resolved);
}

static void clear_primary(struct primary *l)
{
    clear_actions(l);
    hashmap_init(&l->resolved, random_entropy_u64());
    hashmap_deinit(&l->parked);
    hashmap_deinit(&l->disorders);
    hashmap_deinit(&l->operator_watermarks);
    hashmap_init(&l->operator_watermarks, random_entropy_u64());
    hashmap_init(&l->disorders, random_entropy_u64());
    hashmap_init(&l->parked, random_entropy_u64());
    arena_reset(&l->arena);
    l->n_offsets = 0;
    l->n_parked = 0;
    l->commit_id = -1;
}

int primary_file_open(struct primary_file **out, const char *path, struct primary *primary,
                      struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    db_rollback(db);
    *primary = (struct primary){.commit_id = -1};
    arena_init(&primary->arena);
    *out = heap_alloc(sizeof **out);
    **out = (struct primary_file){.db = db, .primary = primary};
    (void)deadline_journal_init(&(*out)->deadlines, db, &primary->commit_id);
    return 0;
}

struct deadline_journal *primary_file_deadlines(struct primary_file *f)
{
    return &f->deadlines;
}

int64_t primary_file_producer_id(const struct primary_file *f)
{
    static const char sql[] = "SELECT value FROM _leat_meta WHERE name = 'producer_id'";
    int64_t id = 0;

    return db_query_int(primary_file_db(f), sql, &id, NULL) == 0 ? id : 0;
}

struct db *primary_file_db(const struct primary_file *f)
{
    return f->db;
}

void primary_file_close(struct primary_file *f)
{
    if (f == NULL)
        return;
    hashmap_deinit(&f->primary->parked);
    hashmap_deinit(&f->primary->disorders);
    hashmap_deinit(&f->primary->operator_watermarks);
    arena_deinit(&f->primary->arena);
    heap_free(f->primary->offsets);
    clear_actions(f->primary);
    heap_free(f->primary->actions);
    buf_deinit(&f->name);
    db_close(f->db);
    heap_free(f);
}

static void add_offset(struct primary_file *f, struct db_stmt *s)
{
    struct store_offset o = offsets_read(s);

    o.topic = arena_strdup(&f->primary->arena, o.topic);
    ARRAY_PUSH(f->primary->offsets, f->primary->n_offsets, f->cap_offsets, o);
}

static struct bytes copy(struct primary *l, struct bytes b)
{
    return bytes_is_null(b) ? b : arena_copy(&l->arena, b);
}

static void add_errors(struct primary_file *f, struct db_stmt *s)
{
    f->primary->errors = (struct plan_errors){.park = db_column_int(s, 0) ? PARK_KEY : PARK_RECORD,
                                              .park_all = db_column_int(s, 1) != 0};
}

static void add_parked(struct primary_file *f, struct db_stmt *s)
{
    struct primary *l = f->primary;
    struct primary_parked *p = arena_alloc(&l->arena, sizeof *p);
    struct parked_row r = parked_read(s);
    bool is_skipped = r.state == PARKED_SKIPPED;
    bool has_letter = r.state == PARKED_OVERTAKEN || (r.state == PARKED_FINAL && r.tries > 0);

    *p =
        (struct primary_parked){.id = r.id,
                                .class = r.class,
                                .timestamp = r.timestamp,
                                .edited = copy(l, r.edited),
                                .entry = copy(l, r.entry),
                                .locks = copy(l, r.locks),
                                .value_hash = bytes_hash(r.value, 0),
                                .skipped = is_skipped ? copy(l, r.reason) : BYTES_NULL,
                                .message = is_skipped ? copy(l, r.message) : BYTES_NULL,
                                .locks_keys = record_locks_apply(&l->errors, &r),
                                .already_published = (int)db_column_int(s, db_column_count(s) - 1) |
                                                     (has_letter ? PUBLISHED_DEAD_LETTER : 0)};
    p->next = hashmap_put(&l->parked, primary_name(&r, &f->name), p);
    l->n_parked += !is_skipped;
}

static void add_number(struct primary *l, struct hashmap *to, struct db_stmt *s)
{
    int64_t *number = arena_alloc(&l->arena, sizeof *number);

    *number = db_column_int(s, 1);
    (void)hashmap_put(to, db_column_text(s, 0), number);
}

static void add_disorder(struct primary_file *f, struct db_stmt *s)
{
    add_number(f->primary, &f->primary->disorders, s);
}

static void add_operator_watermark(struct primary_file *f, struct db_stmt *s)
{
    add_number(f->primary, &f->primary->operator_watermarks, s);
}

static void add_action(struct primary_file *f, struct db_stmt *s)
{
    static const char *const verbs[] = {DECISION_WORDS};
    struct primary *l = f->primary;
    struct primary_actions next = {.commit_id = db_column_int(s, 1)};
    struct primary_action a = {.subject = copy(l, db_column_text(s, 0)),
                               .text = copy(l, db_column_blob(s, 3))};

    for (size_t i = 0; i < ARRAY_LEN(verbs); i++)
        if (bytes_eq_str(db_column_text(s, 2), verbs[i]))
            a.kind = (enum decision_kind)i;
    if (a.kind != DECISION_EDIT)
        add_number(l, &l->resolved, s);
    if (l->n_actions == 0 || l->actions[l->n_actions - 1].commit_id != next.commit_id)
        ARRAY_PUSH(l->actions, l->n_actions, f->cap_actions, next);
    struct primary_actions *last = &l->actions[l->n_actions - 1];
    ARRAY_PUSH(last->items, last->n, last->cap, a);
}

static int read_position(struct primary_file *f, struct primary_actions *a, struct err *e)
{
    static const char sql[] =
        "SELECT value ->> 0, value ->> 1, value ->> 2 FROM _leat_journal, json_each(content)"
        " WHERE kind = 'position' AND commit_id = ?1 ORDER BY 1, 2";
    struct db_stmt *s = NULL;
    int rc = db_query_first(f->db, sql, DB_ARGS(db_int(a->commit_id)), &s, e);

    for (; rc == 1; rc = db_next(s, e)) {
        struct store_offset o = {
            .topic = arena_printf(&f->primary->arena, "%.*s", BYTES_FMT(db_column_text(s, 0))),
            .partition = (int32_t)db_column_int(s, 1),
            .next = db_column_int(s, 2)};

        ARRAY_PUSH(a->offsets, a->n_offsets, a->cap_offsets, o);
    }
    db_stmt_free(s);
    return rc;
}

// Reads each record's last edit, and its last other action unless that was a retry which failed.
// An undo cancels those before it.
static int read_actions(struct primary_file *f, struct err *e)
{
    static const char sql[] =
        "SELECT subject, commit_id, kind, content FROM (SELECT max(id) AS last, * FROM"
        " _leat_journal LEFT JOIN (SELECT subject, max(id) AS undo FROM _leat_journal WHERE kind ="
        " 'undo' GROUP BY 1) USING (subject) WHERE id > coalesce(undo, 0)"
        " AND kind IN ('retry', 'skip', 'edit', 'overwrite') AND commit_id >= ?1"
        " AND subject NOT NULL GROUP BY subject, number, kind = 'edit') WHERE kind = 'edit' OR"
        " NOT EXISTS (SELECT 1 FROM _leat_parked p WHERE p.id = number AND state IN ('final',"
        " 'overtaken') AND subject = " JOURNAL_PARKED_NAME ") ORDER BY commit_id, last";
    struct primary *l = f->primary;
    struct db_stmt *s = NULL;
    int rc = db_query_first(f->db, sql, DB_ARGS(db_int(l->committed_next_actions)), &s, e);

    for (; rc == 1; rc = db_next(s, e))
        add_action(f, s);
    db_stmt_free(s);
    for (size_t i = 0; i < l->n_actions && rc == 0; i++)
        rc = read_position(f, &l->actions[i], e);
    return rc;
}

static int read_rows(struct primary_file *f, const char *sql,
                     void (*add)(struct primary_file *f, struct db_stmt *s), struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_first(f->db, sql, NULL, &s, e);

    for (; rc == 1; rc = db_next(s, e))
        add(f, s);
    db_stmt_free(s);
    return rc;
}

#define PUBLISHED_FLAGS NUMBER_SQL("main", PUBLISHED, "NULL, id")
#define MEETING_AT NUMBER_SQL("main", MEETING, "op")
#define DELAYED_AT NUMBER_SQL("main", DELAYED_WATERMARK, "op")

// Loads the state at commit `id`. The job's clock is the time of its last non-administrative
// commit.
static int read_commit(struct primary_file *f, int64_t id, struct err *e)
{
    static const char clock[] =
        "SELECT coalesce((SELECT wall FROM _leat_commits WHERE micros > 0 ORDER BY id DESC"
        " LIMIT 1), (SELECT min(wall) FROM _leat_commits), 0)";
    static const char errors[] =
        "SELECT value ->> '$.errors.park' IS NOT 'record',"
        " value ->> '$.errors.park_all' FROM _leat_meta WHERE name = 'plan'";
    static const char parked[] =
        "SELECT *, " PUBLISHED_FLAGS " FROM _leat_parked WHERE " JF_IS_RECORD;
    static const char last_action[] = "SELECT coalesce(max(id), 0) FROM _leat_journal INDEXED BY"
                                      " _leat_journal_kind WHERE kind IN ('skip', 'edit', 'undo')";
    static const char disorders[] =
        "SELECT json_extract(n.value, '$.topic'), json_extract(n.value, '$.disorder_ms') AS ms"
        " FROM _leat_meta m, json_each(m.value, '$.nodes') n WHERE m.name = 'plan' AND ms > 0";
    static const char operator_watermarks[] =
        "SELECT fingerprint || ' ' || op, max(coalesce(a, b), coalesce(b, a)) AS w"
        " FROM (SELECT *, " MEETING_AT " AS a, " DELAYED_AT " AS b"
        " FROM (SELECT n.value ->> '$.fingerprint' AS fingerprint, n.value ->> '$.id' AS op"
        " FROM _leat_meta m, json_each(m.value, '$.nodes') n WHERE m.name = 'plan'))"
        " WHERE w NOT NULL";

    clear_primary(f->primary);
    int rc = db_query_int(f->db, clock, &f->primary->now, e);
    if (rc == 0)
        rc = read_rows(f, JF_OFFSETS, add_offset, e);
    if (rc == 0)
        rc = read_rows(f, errors, add_errors, e);
    if (rc == 0)
        rc = read_rows(f, parked, add_parked, e);
    if (rc == 0)
        rc = db_query_int(f->db, last_action, &f->primary->last_action, e);
    if (rc == 0)
        rc = read_actions(f, e);
    if (rc == 0)
        rc = read_rows(f, disorders, add_disorder, e);
    if (rc == 0)
        rc = read_rows(f, operator_watermarks, add_operator_watermark, e);
    if (rc == 0)
        f->primary->commit_id = id;
    return rc;
}

int primary_file_read(struct primary_file *f, struct err *e)
{
    static const char waiting[] =
        "SELECT EXISTS (SELECT 1 FROM _leat_relay WHERE published_seq < next_seq - 1)"
        " AND EXISTS (SELECT 1 FROM _leat_outbox) OR EXISTS (SELECT 1 FROM _leat_owed)"
        " OR EXISTS (SELECT 1 FROM _leat_repeats)";
    int64_t id = 0, unpublished = 1;
    int rc = db_begin(f->db, e);

    if (rc == 0)
        rc = db_query_int(f->db, "SELECT coalesce(max(id), 0) FROM _leat_commits", &id, e);
    if (rc == 0 && id != f->primary->commit_id)
        rc = read_commit(f, id, e);
    if (rc == 0)
        rc = db_query_int(f->db, waiting, &unpublished, e);
    f->primary->topics_lag = unpublished != 0;
    db_rollback(f->db);
    return rc;
}

int primary_file_copy_commands(struct primary_file *f, struct store *to, bool parked, struct err *e)
{
    int rc = db_begin(f->db, e);

    if (rc == 0)
        rc = command_results_copy(to, f->db, e);
    if (rc == 0 && parked)
        rc = command_results_copy_parked(to, f->db, e);
    if (rc == 0 && parked)
        rc = command_results_copy_findings(to, f->db, e);
    if (rc == 0 && parked)
        rc = erasure_table_copy_purged(to, f->db, e);
    if (rc == 0 && parked)
        rc = erasure_table_copy_outputs(to, f->db, e);
    db_rollback(f->db);
    return rc;
}

int primary_file_code(const char *path, struct buf *out, struct err *e)
{
    struct db *db;
    int rc = file_open_made(path, &db, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", path);
    rc = db_query_append(
        db, "SELECT content FROM _leat_journal WHERE kind = 'code' ORDER BY id DESC LIMIT 1", NULL,
        out, e);
    db_close(db);
    if (rc == 0 || rc == LEAT_ESQL)
        return err_set(e, LEAT_ENOTFOUND,
                       "%s was last used by an older leat that did not store the job's code", path);
    return rc < 0 ? rc : 0;
}

void primary_file_meta(const char *path, const char *name, struct buf *out)
{
    struct db *db;

    if (file_open_made(path, &db, NULL) != 0)
        return;
    (void)!db_query_append(db, "SELECT CAST(value AS BLOB) FROM _leat_meta WHERE name = ?1",
                           DB_ARGS(db_str(name)), out, NULL);
    db_close(db);
}
