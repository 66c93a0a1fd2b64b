// SPDX-License-Identifier: Apache-2.0
#include "projections/inspect/replay_file.h"

#include <sqlite3.h>

#include "projections/jobfile_internal.h"
#include "projections/journal_blocks.h"
#include "projections/deploy/shadow_version_outputs.h"
#include "projections/stored_numbers.h"
#include "projections/upgrade/file_provenance.h"
#include "runtime/base/hex.h"
#include "runtime/base/number.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/deploy/primary_version_position.h"

static const struct db_options throwaway = {
    .mode = DB_WRITER, .create = true, .throwaway = true, .cache_bytes = DB_READER_CACHE_BYTES};

// Gets the first column of the first row, or BYTES_NULL. ?1 is bound to `commit`.
static int query_value(struct replay_file *f, const char *sql, int64_t commit, struct arena *a,
                       struct bytes *out, struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(f->db, sql, DB_ARGS(db_int(commit)), &s, e);

    *out = rc == 1 ? arena_copy(a, db_column_blob(s, 0)) : BYTES_NULL;
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

// --- commit spans ---

bool offsets_parse(const char *text, struct arena *a, struct store_offset **out, size_t *n)
{
    char *rest = arena_strdup(a, text);
    const char *topic = NULL;

    *out = arena_zalloc(a, (strlen(text) / 4 + 1) * sizeof **out);
    for (*n = 0; text[0] != 0 && rest != NULL; ++*n) {
        char *item = strsep(&rest, ",;"), *colon = strrchr(item, ':');
        int64_t partition, next;

        if (colon != NULL) {
            *colon = 0;
            topic = item;
            item = colon + 1;
        }
        if (topic == NULL || number_parse_int(bytes_str(strsep(&item, "@")), &partition) != 0 ||
            item == NULL || number_parse_int(bytes_str(item), &next) != 0 || partition < 0 ||
            partition > INT32_MAX || next < 0 || next == INT64_MAX)
            return false;
        (*out)[*n] =
            (struct store_offset){.topic = topic, .partition = (int32_t)partition, .next = next};
    }
    return true;
}

// Selects the commit after ?1 as a journal_entry, or else the block that would have it.
static const char logged_sql[] =
    "SELECT c.*, s.content, s.number FROM"
    " (SELECT wall, 2 * records + (records + micros > 0), coalesce(vector, '') FROM _leat_commits"
    " WHERE id = ?1 + 1 UNION ALL SELECT * FROM (SELECT NULL, NULL, content FROM _leat_journal"
    " WHERE kind = 'commits' AND commit_id <= ?1 ORDER BY commit_id DESC LIMIT 1) LIMIT 1) c"
    " LEFT JOIN _leat_journal s ON s.kind = 'silence' AND s.commit_id = ?1";

// Reads the commit that follows `before` from the commit log. Returns 1, or 0 if it was deleted.
static int read_logged(struct replay_file *f, const struct commit_span *before, struct arena *a,
                       struct commit_span *out, struct err *e)
{
    struct db_stmt *s = f->logged;
    struct journal_entry c = {0};

    db_bind_int(s, 1, before->commit);
    int rc = db_next(s, e);
    if (rc != 1)
        return rc;
    if (db_column_type(s, 0) == DB_NULL)
        rc = journal_block_find(db_column_blob(s, 2), before->commit, a, &c, e);
    else
        c = (struct journal_entry){before->commit + 1, db_column_int(s, 0), db_column_int(s, 1),
                                   db_column_text(s, 2)};
    *out = (struct commit_span){.kind = c.value > 0 ? SPAN_STEP : SPAN_ACTION,
                                .commit = c.number,
                                .wall = c.time,
                                .records = before->records + c.value / 2,
                                .silence = arena_copy(a, db_column_blob(s, 3)),
                                .pause = (enum store_pause)db_column_int(s, 4)};
    if (rc == 1 && c.number != before->commit + 1)
        rc = 0;
    if (rc == 1 && !offsets_parse((const char *)c.text.p, a, &out->offsets, &out->n_offsets))
        rc = err_set(e, LEAT_ECORRUPT, "commit %lld cannot be read", (long long)out->commit);
    db_reset(s);
    return rc;
}

static const char position_sql[] =
    "SELECT commit_id, at, number, n, value ->> 0, value ->> 1, value ->> 2,"
    " coalesce(value ->> 3, ?2), coalesce(value ->> 4, ?2), value ->> 5, value ->> 6"
    " FROM (SELECT *, json_array_length(content) AS n FROM _leat_journal WHERE kind = 'position'"
    " AND commit_id > ?1 ORDER BY commit_id LIMIT 1) LEFT JOIN json_each(content)";

static struct store_offset read_offset(struct db_stmt *s, struct arena *a)
{
    struct bytes hex = db_column_text(s, 10);
    struct store_offset o = {.topic = (const char *)arena_copy(a, db_column_text(s, 4)).p,
                             .partition = (int32_t)db_column_int(s, 5),
                             .next = db_column_int(s, 6),
                             .watermark = db_column_int(s, 7),
                             .read_at = db_column_int(s, 8),
                             .idle = db_column_int(s, 9) != 0};

    for (size_t i = 0; i < sizeof o.topic_id.b && i < hex.n / 2; i++)
        o.topic_id.b[i] = (uint8_t)(hex_digit(hex.p[2 * i]) * 16 + hex_digit(hex.p[2 * i + 1]));
    return o;
}

static int read_position(struct replay_file *f, int64_t after, struct arena *a,
                         struct commit_span *out, struct err *e)
{
    struct db_stmt *s = f->position;

    db_bind_int(s, 1, after);
    db_bind_int(s, 2, INT64_MIN);
    int rc = db_next(s, e);
    if (rc != 1)
        return rc < 0 ? rc : err_set(e, LEAT_ECORRUPT, "the job's journal ends too early");
    size_t n = (size_t)db_column_int(s, 3);
    *out = (struct commit_span){.kind = SPAN_MERGED,
                                .commit = db_column_int(s, 0),
                                .wall = db_column_int(s, 1),
                                .records = db_column_int(s, 2),
                                .offsets = arena_alloc(a, (n + 1) * sizeof *out->offsets)};
    for (; rc == 1 && out->n_offsets < n; rc = db_next(s, e))
        out->offsets[out->n_offsets++] = read_offset(s, a);
    db_reset(s);
    return rc < 0 ? rc : 0;
}

int replay_file_span(struct replay_file *f, const struct commit_span *before, struct arena *a,
                     struct commit_span *out, struct err *e)
{
    int rc = before->commit >= f->counted_from ? read_logged(f, before, a, out, e) : 0;

    ASSERT(before->commit < f->end.commit);
    return rc == 0 ? read_position(f, before->commit, a, out, e) : rc < 0 ? rc : 0;
}

#define EDITION_SQL "coalesce(number, " EDITION_OF_FORMAT_SQL ")"

static const char entries_sql[] =
    "SELECT kind, subject, at, iif(kind = 'code', " EDITION_SQL ", number), content"
    " FROM _leat_journal INDEXED BY _leat_journal_kind"
    " WHERE kind IN ('code', 'retry', 'overwrite', 'skip', 'edit', 'crash', 'budget', 'keep',"
    " 'undo') AND commit_id >= ?1 AND commit_id < ?2 ORDER BY id";

int replay_file_entries(struct replay_file *f, int64_t from, int64_t to,
                        int (*each)(void *arg, const struct replay_entry *n, struct err *e),
                        void *arg, struct err *e)
{
    struct db_stmt *s = f->entries;
    int rc = 0;

    db_bind_int(s, 1, from);
    db_bind_int(s, 2, to);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        struct replay_entry n = {.kind = (const char *)db_column_text(s, 0).p,
                                 .subject = (const char *)db_column_text(s, 1).p,
                                 .at = db_column_int(s, 2),
                                 .number = db_column_int(s, 3),
                                 .content = db_column_blob(s, 4)};
        rc = each(arg, &n, e);
    }
    db_reset(s);
    return rc;
}

int replay_file_tries(struct replay_file *f, const struct replay_entry *n, int64_t *out,
                      struct err *e)
{
    int rc = db_query_number(f->db,
                             "SELECT max(tries, class NOT NULL) FROM _leat_parked WHERE id = ?1"
                             " AND state = ?2",
                             DB_ARGS(db_int(n->number), db_str("skipped")), out, e);

    return rc < 0 ? rc : 0;
}

int replay_file_code(struct replay_file *f, int64_t commit, struct arena *a,
                     struct replay_entry *out, struct err *e)
{
    struct db_stmt *s;
    int rc = db_query_first(f->db,
                            "SELECT content, " EDITION_SQL " FROM _leat_journal WHERE kind = 'code'"
                            " ORDER BY iif(commit_id < ?1, -id, id) LIMIT 1",
                            DB_ARGS(db_int(commit)), &s, e);

    *out = (struct replay_entry){.kind = "code"};
    if (rc == 1) {
        out->content = arena_copy(a, db_column_blob(s, 0));
        out->number = db_column_int(s, 1);
    }
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

// --- the database ---

int replay_file_copy(const char *from, const char *to, struct err *e)
{
    struct db *original, *copy;
    int rc = file_open_made(from, &original, e);

    if (rc != 0)
        return err_wrap(e, rc, "%s", from);
    struct db_options options = throwaway;
    options.page_bytes = db_page_bytes(original);
    rc = db_open(&copy, to, &options, e);
    if (rc == 0) {
        sqlite3_backup *b =
            sqlite3_backup_init(db_handle(copy), "main", db_handle(original), "main");
        int code = b != NULL ? sqlite3_backup_step(b, -1) : SQLITE_ERROR;
        (void)sqlite3_backup_finish(b);
        rc = code == SQLITE_DONE ? db_empty_wal(copy, e) : db_error(copy, code, e);
        db_close(copy);
    }
    db_close(original);
    return err_wrap(e, rc, "cannot copy %s to %s", from, to);
}

int replay_file_export(const char *from, const char *to, struct err *e)
{
    struct db *db;
    int rc = db_open(&db, from, &throwaway, e);

    if (rc != 0)
        return rc;
    rc = db_exec(db,
                 "UPDATE _leat_meta SET value = 'a replay of ' || value WHERE name = 'job';"
                 " DELETE FROM _leat_batches; DELETE FROM _leat_relay",
                 e);
    db_close(db);
    return rc != 0 ? rc : replay_file_copy(from, to, e);
}

#define HAS_NUMBER(kind) NUMBER_SQL("main", kind, "NULL") " NOT NULL"
#define HAS_OTHER_OUTPUTS HAS_NUMBER(HAS_SUPPRESSED) " OR " HAS_NUMBER(OTHER_OUTPUTS)

static int read_summary(struct replay_file *f, struct err *e)
{
    int64_t last = 0, migrated = 0;
    const struct {
        int64_t *out;
        const char *sql;
    } queries[] = {
        {&last, "SELECT coalesce(max(id), 0) FROM _leat_commits"},
        {&migrated, "SELECT count(*) FROM _leat_meta WHERE name = 'carried'"},
        {&f->newest, "SELECT coalesce(max(last_time), 1 << 63) FROM _leat_offsets"},
        {&f->counted_from, "SELECT min(commit_id) FROM _leat_journal WHERE kind = 'position'"},
        {&f->code_from,
         "SELECT coalesce(min(commit_id), -1) FROM _leat_journal WHERE kind = 'code'"},
        {&f->rules_from, "SELECT max(commit_id) FROM _leat_journal WHERE kind = 'rules'"},
        {&f->trimmed_to, "SELECT max(commit_id) FROM _leat_journal WHERE kind = 'trimmed'"},
        {&f->trimmed_wall, "SELECT max(at) FROM _leat_journal WHERE kind = 'trimmed'"},
        {&f->purged_to, "SELECT " NUMBER_SQL("main", PURGED_TO, "NULL")},
        // A version that was rolled back to has suppressed some outputs, and corrected others.
        {&f->outputs,
         "SELECT iif(EXISTS (SELECT 1 FROM _leat_rulings) OR " HAS_OTHER_OUTPUTS ", -1,"
         " coalesce((SELECT value FROM _leat_meta WHERE name = 'outbox_id'), 0))"},
    };
    int rc = db_prepare(f->db, logged_sql, &f->logged, e);

    if (rc == 0)
        rc = db_prepare(f->db, position_sql, &f->position, e);
    if (rc == 0)
        rc = db_prepare(f->db, entries_sql, &f->entries, e);
    for (size_t i = 0; i < ARRAY_LEN(queries) && rc == 0; i++)
        rc = db_query_int(f->db, queries[i].sql, queries[i].out, e);
    f->migrated = migrated > 0;
    return rc != 0 ? rc : read_position(f, last - 1, &f->arena, &f->end, e);
}

int replay_file_open(struct replay_file *f, const char *path, struct err *e)
{
    struct store *s;
    struct bytes json;

    *f = (struct replay_file){0};
    f->path = arena_strdup(&f->arena, path);
    // Opening the copy as a job store migrates its format and journals its current offsets.
    int rc = jobfile_open(&s, NULL, &(struct jobfile_options){.path = path, .throwaway = true}, e);
    jobfile_close(s);
    if (rc == 0)
        rc = db_open(&f->db, path, &throwaway, e);
    if (rc == 0)
        rc = numbers_define_function(f->db, e);
    if (rc == 0)
        rc = db_exec(f->db,
                     "DELETE FROM _leat_batches; DELETE FROM _leat_relay;"
                     " DELETE FROM _leat_rulings WHERE done_at IS NULL",
                     e);
    if (rc == 0)
        rc = query_value(f, "SELECT value FROM _leat_meta WHERE name = 'plan'", 0, &f->arena, &json,
                         e);
    if (rc == 0)
        rc = plan_read_json(&f->plan, json, e);
    if (rc == 0)
        rc = ddl_build_stored(f->db, f->plan, &f->arena, &f->ddl, e);
    return rc != 0 ? rc : read_summary(f, e);
}

int replay_mark_purge(struct db *db, struct err *e)
{
    return db_exec(
        db, NUMBER_PUT_SQL(PURGED_TO, "NULL") "coalesce(max(id), 0) + 1 FROM _leat_commits", e);
}

void replay_file_close(struct replay_file *f)
{
    db_stmt_free(f->logged);
    db_stmt_free(f->position);
    db_stmt_free(f->entries);
    db_close(f->db);
    plan_free(f->plan);
    arena_deinit(&f->arena);
    *f = (struct replay_file){0};
}

// Compares the job, version, start time and commit time, wherever both databases have them.
int replay_file_extends(struct replay_file *f, struct replay_file *earlier, struct err *e)
{
    static const char *const queries[] = {
        "SELECT value FROM _leat_meta WHERE name = 'job'",
        "SELECT value FROM _leat_meta WHERE name = 'version'",
        "SELECT at FROM _leat_journal WHERE kind = 'code' ORDER BY id LIMIT 1",
    };
    struct commit_span before = {.commit = earlier->end.commit - 1}, last = {0};
    int found = read_logged(f, &before, &f->arena, &last, e);
    bool same =
        earlier->end.commit <= f->end.commit && (found == 0 || last.wall == earlier->end.wall);

    if (found < 0)
        return found;
    for (size_t i = 0; i < ARRAY_LEN(queries) && same; i++) {
        struct bytes is, was;
        int rc = query_value(f, queries[i], earlier->end.commit, &f->arena, &is, e);

        if (rc == 0)
            rc = query_value(earlier, queries[i], earlier->end.commit, &f->arena, &was, e);
        if (rc != 0)
            return rc;
        same = bytes_is_null(is) || bytes_is_null(was) || bytes_eq(is, was);
    }
    return same ? 0
                : err_set(e, LEAT_EINVAL, "it is not an earlier state of this database of %s@%d",
                          f->plan->job, f->plan->version);
}

int replay_file_same_topics(struct replay_file *f, int64_t commit, struct err *e)
{
    struct bytes topic;
    int rc = query_value(
        f,
        "SELECT topic FROM (SELECT DISTINCT value ->> 0 AS topic, value ->> 6 AS topic_id"
        " FROM _leat_journal, json_each(content) WHERE kind = 'position'"
        " AND commit_id >= ?1 AND value ->> 1 = 0)"
        " WHERE trim(topic_id, '0') <> '' GROUP BY topic HAVING count(*) > 1",
        commit, &f->arena, &topic, e);

    if (rc != 0 || bytes_is_null(topic))
        return rc;
    return err_set(e, LEAT_ERANGE,
                   "topic %.*s was deleted and recreated, so the job can only be replayed from a "
                   "later backup (--backup)",
                   BYTES_FMT(topic));
}

// --- the scratch database ---

int scratch_renumber(struct store *s, int64_t commit, struct err *e)
{
    struct jobfile *jf = jobfile_of(s);
    bool ahead = jf->commit_id > commit;

    jf->commit_id = commit;
    if (!ahead)
        return 0;
    return db_exec(
        jf->db,
        arena_printf(&jf->scratch, "DELETE FROM _leat_commits WHERE id > %lld", (long long)commit),
        e);
}

int scratch_jump(struct store *s, const struct commit_span *to, struct err *e)
{
    const char *sql = "UPDATE _leat_offsets SET next = ?3 WHERE topic = ?1 AND partition = ?2";
    int rc = 0;

    for (size_t i = 0; i < to->n_offsets && rc == 0; i++) {
        const struct store_offset *o = &to->offsets[i];
        rc = db_query_run(jobfile_of(s)->db, sql,
                          DB_ARGS(db_str(o->topic), db_int(o->partition), db_int(o->next)), e);
    }
    return rc;
}

int scratch_parked(struct store *s, const struct replay_entry *n, int64_t *id, struct err *e)
{
#define NAMED                                                                                      \
    "SELECT id FROM _leat_parked WHERE (state <> 'skipped' OR ?3 = 'undo')"                        \
    " AND ?2 = " JOURNAL_PARKED_NAME
    int rc =
        db_query_number(jobfile_of(s)->db, NAMED " AND id = ?1 UNION ALL " NAMED,
                        DB_ARGS(db_int(n->number), db_str(n->subject), db_str(n->kind)), id, e);

    return rc < 0 ? rc : 0;
}

int scratch_is_blocked(struct store *s, int64_t id, int64_t tries, struct err *e)
{
    return db_query_exists(
        jobfile_of(s)->db,
        "SELECT 1 FROM _leat_parked WHERE id = ?1 AND state = 'sequence' AND tries < ?2",
        DB_ARGS(db_int(id), db_int(tries)), e);
}
