// SPDX-License-Identifier: Apache-2.0
#include "projections/sinks/mirror_capture.h"

#include <math.h>
#include <sqlite3.h>
#include <strings.h>

#include "projections/sinks/sink_timelines.h"
#include "projections/sql/sql_types.h"
#include "projections/tables/hook.h"
#include "projections/deploy/view_upgrade.h"
#include "runtime/base/heap.h"
#include "runtime/base/hex.h"
#include "runtime/base/number.h"
#include "runtime/base/random.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_query.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum {
    // A step that changes more keys than fit into this memory causes a resync instead.
    KEYS_BYTES_MAX = LEAT_TESTING ? 256 << 10 : 32 << 20,
    KEY_OVERHEAD_BYTES = 80,
};

struct captured_table {
    int keyed_mirrors; // the number of active mirrors of the table itself
    bool changed;
    bool overflowed; // `keys` is incomplete
    struct hashmap keys;
};

struct captured_mirror {
    const struct postgres_target *declared;
    int64_t id;
    bool active;
    bool *reads; // for each table, whether the mirror depends on it
    int table;   // the mirrored table; -1 for a view
};

struct mirror_capture {
    struct captured_table *tables;
    struct captured_mirror *mirrors;
    bool changed;
    size_t bytes;
    struct buf key;
    struct arena parts;
    struct db_stmt *count, *add, *renew, *note;
};

// --- keys ---

void mirror_key_put(struct buf *out, const struct value *part)
{
    char number[NUMBER_TEXT_SIZE];

    if (part->type == VALUE_INT) {
        json_put_raw(out, NULL, bytes_of(number, number_format_int(part->i, number)));
    } else if (part->type == VALUE_FLOAT && isfinite(part->f)) {
        json_put_raw(out, NULL, bytes_of(number, number_format_float(part->f, number)));
    } else if (part->type == VALUE_TEXT && bytes_is_utf8(part->s)) {
        json_put_string(out, NULL, part->s);
    } else if (part->type == VALUE_TEXT || part->type == VALUE_BYTES) {
        json_put_open(out, NULL, '{');
        json_put_name(out, part->type == VALUE_TEXT ? "text" : "blob");
        buf_append_byte(out, '"');
        hex_append(part->s, out);
        buf_append_byte(out, '"');
        json_put_close(out, '}');
    } else {
        json_put_null(out, NULL);
    }
}

static bool read_hexadecimal(struct value *part, struct arena *a)
{
    struct value text = json_get(part, "text", a), blob = json_get(part, "blob", a);
    const struct value *digits = text.type == VALUE_TEXT ? &text : &blob;

    *part = (struct value){.type = digits == &text ? VALUE_TEXT : VALUE_BYTES};
    return digits->type == VALUE_TEXT && hex_decode(digits->s, a, &part->s);
}

int mirror_key_read(struct bytes key, struct value *parts, int n, struct arena *a, struct err *e)
{
    struct value list;
    struct value_iter it;
    struct bytes none;
    bool valid = value_decode(FORMAT_JSON, key, a, &list, NULL) == 0 && value_is_array(&list);

    if (valid)
        value_iter_init(&it, &list, a);
    for (int i = 0; i < n && valid; i++)
        valid = value_iter_next(&it, &none, &parts[i], NULL) == 1 &&
                (!value_is_object(&parts[i]) || read_hexadecimal(&parts[i], a));
    if (valid)
        return 0;
    return err_set(e, LEAT_ECORRUPT, "%.*s is not a key of the mirrored table", BYTES_FMT(key));
}

// --- the hook ---

static void note_key(struct jobfile *jf, struct preupdate_row *w, int table, enum row_side side)
{
    struct mirror_capture *c = jf->mirrors;
    struct captured_table *captured = &c->tables[table];
    const struct jobtable *t = &jf->ddl.tables[table];

    buf_clear(&c->key);
    arena_reset(&c->parts);
    json_put_open(&c->key, NULL, '[');
    for (int i = 0; i < t->n_pk; i++) {
        struct view_cell cell;

        if (preupdate_row_read(w, side, t->pk[i], &cell) < 0) {
            captured->overflowed = true;
            return;
        }
        struct value part = preupdate_row_value(cell, &c->parts);
        if (part.type == VALUE_FLOAT && !isfinite(part.f)) // a key cannot tell it from NULL
            captured->overflowed = true;
        mirror_key_put(&c->key, &part);
    }
    json_put_close(&c->key, ']');
    if (hashmap_put(&captured->keys, buf_bytes(&c->key), c) == NULL)
        c->bytes += c->key.n + KEY_OVERHEAD_BYTES;
    captured->overflowed = captured->overflowed || c->bytes > KEYS_BYTES_MAX;
}

static void note_row(struct jobfile *jf, struct preupdate_row *w, int table)
{
    struct captured_table *t = &jf->mirrors->tables[table];

    t->changed = jf->mirrors->changed = true;
    if (t->keyed_mirrors == 0 || t->overflowed)
        return;
    if (w->op != SQLITE_INSERT)
        note_key(jf, w, table, OLD_ROW);
    if (w->op != SQLITE_DELETE)
        note_key(jf, w, table, NEW_ROW);
}

void mirror_capture_forget(struct jobfile *jf)
{
    struct mirror_capture *c = jf->mirrors;

    if (c == NULL || !c->changed)
        return;
    for (struct captured_table *t = c->tables; t < c->tables + jf->ddl.n_tables; t++) {
        uint64_t seed = t->keys.seed;

        hashmap_deinit(&t->keys);
        hashmap_init(&t->keys, seed);
        t->changed = t->overflowed = false;
    }
    c->changed = false;
    c->bytes = 0;
}

// --- the commit ---

static int prepare_statements(struct jobfile *jf, struct err *e)
{
    struct mirror_capture *c = jf->mirrors;
    const struct {
        struct db_stmt **stmt;
        const char *sql;
    } all[] = {
        {&c->count,
         "UPDATE _leat_sink_progress SET changes = changes + 1 WHERE sink = ?1 RETURNING changes"},
        {&c->add, "INSERT OR IGNORE INTO _leat_mirror_keys VALUES (?1, ?2, ?3)"},
        {&c->renew, "UPDATE _leat_mirror_keys SET change = ?3 WHERE mirror = ?1 AND key = ?2"},
        {&c->note, "UPDATE _leat_mirrors SET pending = pending + ?2,"
                   " generation = coalesce(?3, generation) WHERE id = ?1"},
    };
    int rc = 0;

    for (size_t i = 0; i < ARRAY_LEN(all) && rc == 0; i++)
        if (*all[i].stmt == NULL)
            rc = db_prepare(jf->db, all[i].sql, all[i].stmt, e);
    return rc;
}

static int run_for_key(struct db_stmt *s, int64_t id, struct bytes key, int64_t change,
                       struct err *e)
{
    db_bind_int(s, 1, id);
    db_bind_blob(s, 2, key);
    db_bind_int(s, 3, change);
    return db_run(s, e);
}

static int store_mirror(struct jobfile *jf, const struct captured_mirror *m, struct err *e)
{
    struct mirror_capture *c = jf->mirrors;
    bool whole = m->table < 0 || c->tables[m->table].overflowed;
    struct bytes key;
    void *unused;
    int64_t added = 0;

    db_bind_str(c->count, 1, m->declared->sink.name);
    int rc = db_next(c->count, e);
    if (rc <= 0)
        return rc;
    int64_t change = db_column_int(c->count, 0);
    rc = db_run(c->count, e);
    for (size_t i = 0;
         rc == 0 && !whole && hashmap_next(&c->tables[m->table].keys, &i, &key, &unused);) {
        rc = run_for_key(c->add, m->id, key, change, e);
        if (rc == 0 && db_changes(jf->db) == 0)
            rc = run_for_key(c->renew, m->id, key, change, e);
        else
            added++;
    }
    db_bind_int(c->note, 1, m->id);
    db_bind_int(c->note, 2, added);
    if (whole)
        db_bind_int(c->note, 3, (int64_t)random_entropy_u64());
    else
        db_bind_null(c->note, 3);
    return rc == 0 ? db_run(c->note, e) : rc;
}

int mirror_capture_flush(struct jobfile *jf, struct err *e)
{
    struct mirror_capture *c = jf->mirrors;

    if (c == NULL || !c->changed)
        return 0;
    int rc = prepare_statements(jf, e);
    for (int i = 0; i < jf->plan->n_mirrors && rc == 0; i++) {
        bool changed = false;

        for (int t = 0; t < jf->ddl.n_tables; t++)
            changed = changed || (c->mirrors[i].reads[t] && c->tables[t].changed);
        if (changed && c->mirrors[i].active)
            rc = store_mirror(jf, &c->mirrors[i], e);
    }
    return rc;
}

// --- opening ---

// Hashes the definition of the table or view of that name, and of all that a view's SQL may name.
// The result is part of stored ids, so another formula would have the mirrors copied again.
static uint64_t hash_source(struct jobfile *jf, const char *name, bool *seen_views)
{
    uint64_t hash = 0;

    for (const struct jobtable *t = jf->ddl.tables; t < jf->ddl.tables + jf->ddl.n_tables; t++)
        if (strcasecmp(t->name, name) == 0 ||
            (t->history != NULL && strcasecmp(t->history->name, name) == 0))
            hash = bytes_hash(bytes_str(t->create),
                              t->view != NULL ? view_definition_hash(&jf->ddl, t->view) : 0);
    for (int i = 0; i < jf->plan->n_views; i++) {
        struct bytes sql = bytes_str(jf->plan->views[i].sql);
        struct sql_lexer lexer;

        if (seen_views[i] || strcasecmp(jf->plan->views[i].name, name) != 0)
            continue;
        seen_views[i] = true;
        sql_lexer_init(&lexer, sql);
        for (struct sql_token t = sql_next(&lexer); t.kind != SQL_END && t.kind != SQL_BAD;
             t = sql_next(&lexer))
            if (t.kind == SQL_WORD || t.kind == SQL_NAME)
                hash = hash * 31 + hash_source(jf, sql_name(t, &jf->arena), seen_views);
        hash = bytes_hash(sql, hash);
    }
    return hash;
}

// The id covers the job's logic, since an upgrade changes rows before the hook is installed.
static void describe_mirror(struct jobfile *jf, int i, struct captured_mirror *m)
{
    struct arena *a = &jf->arena;
    const struct postgres_target *t = plan_postgres_target(jf->plan, i);
    bool *seen_views = arena_zalloc(a, (size_t)jf->plan->n_views + 1);

    *m = (struct captured_mirror){.declared = t,
                                  .reads = arena_zalloc(a, (size_t)jf->ddl.n_tables + 1),
                                  .table = t->of_view ? -1 : plan_table_find(jf->plan, t->source)};
    struct sql_tables reads = ddl_tables_read(
        &jf->ddl, bytes_str(arena_printf(a, "SELECT * FROM %s", db_quoted(t->source, a))), a);
    for (int k = 0; k < jf->ddl.n_tables; k++)
        m->reads[k] = jobtable_is_read(&jf->ddl.tables[k], &reads);
    uint64_t sources = hash_source(jf, t->source, seen_views);
    const char *text = arena_printf(a, "%s\n%s\n%s\n%llx", t->sink.name, t->table,
                                    t->key != NULL ? t->key : "", (unsigned long long)sources);
    m->id = (int64_t)(bytes_hash(bytes_str(text), jf->plan->fingerprint) >> 1U);
}

static void activate(struct jobfile *jf, struct captured_mirror *m)
{
    if (!m->active && m->table >= 0)
        jf->mirrors->tables[m->table].keyed_mirrors++;
    m->active = true;
}

// Tests whether a repair may change the mirror's rows. It is then forgotten, and so resynced.
static bool is_recomputed(const struct jobfile *jf, const struct captured_mirror *m)
{
    const struct jobtable *t = m->table >= 0 ? &jf->ddl.tables[m->table] : NULL;
    bool is_computed = t == NULL || t->view != NULL;

    for (int i = 0; !is_computed && i < t->n_columns; i++)
        is_computed = t->columns[i].is_virtual;
    return is_computed && (jf->repair != REPAIR_NONE || jf->zones_changed);
}

// Has a plain view copied again if it may use a time zone, since the rules of its last copy are not
// stored. That does not count as a change of the job's results.
static int renew_for_zones(struct jobfile *jf, const struct captured_mirror *m, struct err *e)
{
    struct arena a = {0};
    const char *sql = arena_printf(&a, "SELECT * FROM %s", db_quoted(m->declared->source, &a));
    struct sql_request q = {.db = jf->db, .ddl = &jf->ddl, .sql = bytes_str(sql)};
    struct sql_typed typed;
    bool may_use_zone =
        sql_types(&q, &a, &typed, NULL) < 0 || (typed.features & SQL_MAY_USE_ZONE) != 0;

    arena_deinit(&a);
    if (!may_use_zone)
        return 0;
    return db_query_run(jf->db, "UPDATE _leat_mirrors SET generation = ?2 WHERE id = ?1",
                        DB_ARGS(db_int(m->id), db_int((int64_t)random_entropy_u64())), e);
}

static int load_mirror(struct jobfile *jf, int i, struct err *e)
{
    struct captured_mirror *m = &jf->mirrors->mirrors[i];

    describe_mirror(jf, i, m);
    for (int t = 0; t < jf->ddl.n_tables; t++)
        if (m->reads[t])
            hook_watch(jf, t, HOOK_MIRROR, note_row);
    if (is_recomputed(jf, m))
        return 0;
    int rc = db_query_exists(jf->db, "SELECT 1 FROM _leat_mirrors WHERE id = ?1",
                             DB_ARGS(db_int(m->id)), e);
    if (rc == 1)
        activate(jf, m);
    if (rc == 1 && m->declared->of_view)
        rc = renew_for_zones(jf, m, e);
    return rc < 0 ? rc : 0;
}

static int load_mirrors(struct jobfile *jf, struct err *e)
{
    struct mirror_capture *c = jf->mirrors = heap_zalloc(sizeof *c);
    int rc = 0;

    c->tables = arena_zalloc(&jf->arena, ((size_t)jf->ddl.n_tables + 1) * sizeof *c->tables);
    c->mirrors = arena_zalloc(&jf->arena, (size_t)jf->plan->n_mirrors * sizeof *c->mirrors);
    for (int t = 0; t < jf->ddl.n_tables; t++)
        hashmap_init(&c->tables[t].keys, random_entropy_u64());
    for (int i = 0; i < jf->plan->n_mirrors && rc == 0; i++)
        rc = load_mirror(jf, i, e);
    return rc;
}

static int forget_other_mirrors(struct jobfile *jf, struct err *e)
{
    struct buf ids = BUF_EMPTY;

    for (int i = 0; i < jf->plan->n_mirrors; i++)
        if (!is_recomputed(jf, &jf->mirrors->mirrors[i]))
            buf_printf(&ids, "%s%lld", ids.n > 0 ? "," : "", (long long)mirror_id(jf, i));
    int rc = db_exec(jf->db,
                     arena_printf(&jf->arena,
                                  "DELETE FROM _leat_mirror_keys WHERE mirror IN"
                                  " (SELECT id FROM _leat_mirrors WHERE id NOT IN (%s));"
                                  "DELETE FROM _leat_mirrors WHERE id NOT IN (%s)",
                                  buf_cstr(&ids), buf_cstr(&ids)),
                     e);
    buf_deinit(&ids);
    return rc;
}

int mirror_capture_open(struct jobfile *jf, struct err *e)
{
    int used = db_query_exists(jf->db, "SELECT 1 FROM _leat_sink_progress LIMIT 1", NULL, e);
    int rc = used == 1 ? sink_timelines_begin(jf->db, e) : used;

    if (rc != 0 || jf->plan == NULL)
        return rc;
    if (jf->plan->n_mirrors > 0)
        rc = load_mirrors(jf, e);
    return rc == 0 && used == 1 ? forget_other_mirrors(jf, e) : rc;
}

// Gives the mirror its row. In a file with results this counts as a change, so that the progress
// row of a filled mirror is never empty, which any copy of the job could claim.
static int start_mirror(struct jobfile *jf, struct captured_mirror *m, struct err *e)
{
    const struct db_arg *args =
        DB_ARGS(db_int(m->id), db_str(m->declared->sink.name), db_str(m->declared->table),
                db_int((int64_t)random_entropy_u64()));
    bool unused = false;
    int rc = db_query_run(jf->db, "INSERT OR IGNORE INTO _leat_mirrors VALUES (?1, ?2, ?3, ?4, 0)",
                          args, e);

    activate(jf, m);
    if (rc != 0 || db_changes(jf->db) == 0)
        return rc;
    rc = db_query_run(jf->db, "DELETE FROM _leat_mirror_keys WHERE mirror = ?1", args, e);
    if (rc == 0)
        rc = file_is_unused(jf->db, &unused, e);
    if (rc != 0 || (unused && !jf->mirrors->changed))
        return rc;
    return db_query_run(
        jf->db, "UPDATE _leat_sink_progress SET changes = changes + 1 WHERE sink = ?2", args, e);
}

int mirror_capture_start(struct jobfile *jf, const char *sink, struct err *e)
{
    int rc = sink_timelines_create(jf->db, sink, e);

    for (int i = 0; i < jf->plan->n_mirrors && rc == 0; i++)
        if (strcmp(jf->mirrors->mirrors[i].declared->sink.name, sink) == 0)
            rc = start_mirror(jf, &jf->mirrors->mirrors[i], e);
    return rc;
}

int64_t mirror_id(const struct jobfile *jf, int i)
{
    return jf->mirrors->mirrors[i].id;
}

void mirror_capture_unload(struct jobfile *jf)
{
    struct mirror_capture *c = jf->mirrors;

    if (c == NULL)
        return;
    for (int t = 0; t < jf->ddl.n_tables; t++)
        hashmap_deinit(&c->tables[t].keys);
    db_stmt_free(c->count);
    db_stmt_free(c->add);
    db_stmt_free(c->renew);
    db_stmt_free(c->note);
    buf_deinit(&c->key);
    arena_deinit(&c->parts);
    heap_free(c);
    jf->mirrors = NULL;
}
