// SPDX-License-Identifier: Apache-2.0
#include "projections/stored_schemas.h"

#include "projections/jobfile_internal.h"
#include "runtime/base/limits.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

// Binds the parameters of each statement: ?1 id, ?2 guid, ?3 subject, ?4 text, ?5 version.
static void bind_schema(struct db_stmt *s, const struct store_schema *x)
{
    db_bind_int(s, 1, x->id);
    db_bind_blob(s, 2, uuid_is_zero(x->guid) ? BYTES_NULL : bytes_of(x->guid.b, sizeof x->guid.b));
    db_bind_text(s, 3, bytes_str(x->subject));
    db_bind_text(s, 4, x->text != NULL ? x->text->text : BYTES_NULL);
    db_bind_int(s, 5, x->version);
}

static void write_parts(const struct schema_text *t, struct buf *out)
{
    buf_append_byte(out, '[');
    for (size_t i = 0; i < t->n_parts; i++) {
        json_put_open(out, NULL, '{');
        json_put_bytes(out, "name", t->parts[i].name);
        json_put_bytes(out, "schema", t->parts[i].text);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// A row of _leat_schemas has one subject and version. If the schema has others, their entries in
// _leat_meta, with names of this form, hold its id.
#define OTHER_VERSION "'schema:%s:%d'"

// Saves the subject and version that `x` is about to replace in its row.
static int keep_other_version(struct db *db, const struct store_schema *x, struct err *e)
{
    static const char sql[] =
        "REPLACE INTO _leat_meta SELECT printf(" OTHER_VERSION ", subject, version), id"
        " FROM _leat_schemas WHERE id = ?1 AND subject NOTNULL AND version NOTNULL"
        " AND (subject <> ?3 OR version <> nullif(?5, 0))";
    struct db_stmt *s;
    int rc = db_prepare(db, sql, &s, e);

    if (rc != 0)
        return rc;
    bind_schema(s, x);
    rc = db_run(s, e);
    db_stmt_free(s);
    return rc < 0 ? rc : 0;
}

int schema_keep(struct store *store, const struct store_schema *x, struct err *e)
{
    static const char sql[] =
        "INSERT INTO _leat_schemas (id, guid, subject, schema, version, type, parts)"
        " VALUES (?1, ?2, ?3, ?4, nullif(?5, 0), ?6, ?7) ON CONFLICT DO UPDATE"
        " SET guid = coalesce(?2, guid), subject = coalesce(?3, subject), schema = ?4,"
        " version = coalesce(nullif(?5, 0), version), type = ?6, parts = ?7";
    struct jobfile *jf = jobfile_of(store);
    struct buf parts = BUF_EMPTY;
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = keep_other_version(jf->db, x, e);
    if (rc == 0)
        rc = db_prepare(jf->db, sql, &s, e);
    if (rc != 0)
        return jf_error(jf, rc, e);
    write_parts(x->text, &parts);
    bind_schema(s, x);
    db_bind_str(s, 6, schema_kind_names[x->text->kind]);
    db_bind_text(s, 7, buf_bytes(&parts));
    rc = db_run(s, e);
    db_stmt_free(s);
    buf_deinit(&parts);
    return jf_error(jf, rc, e);
}

static bool read_parts(struct bytes json, struct arena *a, struct schema_text *t)
{
    struct value list, part;

    if (value_decode(FORMAT_JSON, json, a, &list, NULL) != 0)
        return false;
    t->n_parts = value_count(&list);

    struct schema_part *parts = arena_alloc(a, (t->n_parts + 1) * sizeof *parts);
    t->parts = parts;
    for (size_t i = 0; i < t->n_parts; i++) {
        if (value_element(&list, (int64_t)i + 1, a, &part, NULL) != 0)
            return false;
        parts[i] = (struct schema_part){json_get_bytes(&part, "name", a),
                                        json_get_bytes(&part, "schema", a)};
        if (bytes_is_null(parts[i].name) || bytes_is_null(parts[i].text))
            return false;
    }
    return true;
}

static bool read_row(struct db_stmt *s, struct arena *a, struct catalog_entry *out)
{
    *out = (struct catalog_entry){.id = (int32_t)db_column_int(s, 0),
                                  .version = (int32_t)db_column_int(s, 1),
                                  .text.text = arena_copy(a, db_column_text(s, 2))};
    if (db_column_type(s, 3) == DB_TEXT)
        out->subject = (const char *)arena_copy(a, db_column_text(s, 3)).p;
    while (schema_kind_names[out->text.kind] != NULL &&
           !bytes_eq_str(db_column_text(s, 4), schema_kind_names[out->text.kind]))
        out->text.kind++;
    return schema_kind_names[out->text.kind] != NULL &&
           read_parts(arena_copy(a, db_column_text(s, 5)), a, &out->text);
}

int schema_scan(struct store *store, int (*each)(void *arg, const struct store_schema *x),
                void *arg, struct err *e)
{
    static const char sql[] =
        "SELECT id, version, schema, subject, type, parts FROM _leat_schemas ORDER BY id";
    struct jobfile *jf = jobfile_of(store);
    struct catalog_entry x;
    struct db_stmt *s = NULL;
    struct arena a;
    int rc = db_prepare(jf->db, sql, &s, e);

    arena_init(&a);
    while (rc == 0 && (rc = db_next(s, e)) == 1) {
        arena_reset(&a);
        rc = read_row(s, &a, &x) ? each(arg, &(struct store_schema){.id = x.id,
                                                                    .subject = x.subject,
                                                                    .version = x.version,
                                                                    .text = &x.text})
                                 : 0;
    }
    arena_deinit(&a);
    db_stmt_free(s);
    return jf_error(jf, rc, e);
}

int stored_schemas_find(const char *path, const struct store_schema *like, struct arena *a,
                        struct catalog_entry *out)
{
    static const char sql[] = "SELECT id, version, schema, subject, type, parts FROM _leat_schemas"
                              " WHERE id = ?1 OR guid = ?2"
                              " OR (subject = ?3 AND (schema = ?4 OR version = ?5))"
                              " UNION ALL SELECT id, ?5, schema, ?3, type, parts FROM _leat_schemas"
                              " JOIN _leat_meta ON value = id"
                              " WHERE name = printf(" OTHER_VERSION ", ?3, ?5)";
    struct db_stmt *s = NULL;
    struct db *db;
    bool found = false;

    if (file_open_made(path, &db, NULL) != 0)
        return LEAT_ENOTFOUND;
    if (db_prepare(db, sql, &s, NULL) == 0) {
        bind_schema(s, like);
        found = db_next(s, NULL) == 1 && read_row(s, a, out);
    }
    db_stmt_free(s);
    db_close(db);
    return found ? 0 : LEAT_ENOTFOUND;
}
