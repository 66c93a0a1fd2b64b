// SPDX-License-Identifier: Apache-2.0
//
// A sort-merge difference. The old version's backlog, its rows and the new version's rows are
// sorted by published key, in this order. So the first version of a key is what consumers have
// last seen, and the last is what they must see.
//
// Equal rows are skipped, unless the operators after changes() differ between the versions.
#include "projections/views/view_handover.h"

#include <string.h>

#include "projections/views/version_sorter.h"
#include "projections/views/view_changes.h"
#include "runtime/db/db_query.h"

// The hashes of the operators downstream of the changes() of view ?1, from the stored plan. There
// is no row if nothing reads those changes.
#define READERS_SQL                                                                                \
    "WITH RECURSIVE node(i, json) AS (SELECT key, value FROM json_each("                           \
    " (SELECT CAST(value AS TEXT) FROM _leat_meta WHERE name = 'plan'), '$.nodes')),"              \
    " reader(i) AS (SELECT i FROM node WHERE json ->> 'kind' = 'changes' AND json ->> 'table' = "  \
    "?1"                                                                                           \
    "  UNION SELECT node.i FROM reader, node, json_each(node.json, '$.inputs') input"              \
    "  WHERE input.value ->> 0 = reader.i AND node.json ->> 'kind' <> 'changes')"                  \
    " SELECT group_concat(own) FROM (SELECT node.json ->> 'own' AS own FROM node JOIN reader"      \
    "  USING (i) WHERE node.json ->> 'kind' <> 'changes' ORDER BY 1) HAVING count(*) > 0"

struct handover {
    struct jobfile *jf;
    struct db *old_db;
    struct plan *old_plan; // NULL until it is needed
    struct ddl old_ddl;
    struct version_sorter *sorter;
    int64_t last_id;         // the id of the last change that has been queued
    struct buf key, payload; // a payload is the length of the encoded key, that key, and the row
    struct arena arena, row;
};

static int add_version(struct handover *h, const struct value *key, const struct value *row,
                       bool is_new, struct err *e)
{
    uint32_t key_size = 0;

    if (value_is_nil(key) || value_is_nil(row)) // a row whose key is NULL is never published
        return 0;
    buf_clear(&h->key);
    buf_clear(&h->payload);
    buf_append(&h->payload, &key_size, sizeof key_size);
    int rc = value_write_state(key, &h->payload, e);
    key_size = (uint32_t)(h->payload.n - sizeof key_size);
    memcpy(h->payload.p, &key_size, sizeof key_size);
    if (rc == 0)
        rc = value_write_state(row, &h->payload, e);
    if (rc == 0 && value_key_bytes(key, &h->key, NULL) != 0) { // a composite key with a NULL
        buf_clear(&h->key);
        rc = value_write_msgpack(key, &h->key, e);
    }
    struct row_version v = {0, is_new, buf_bytes(&h->key), buf_bytes(&h->payload)};
    return rc == 0 ? version_sorter_add(h->sorter, &v, e) : rc;
}

static int add_backlog(struct handover *h, const char *view, struct err *e)
{
    struct db_stmt *s = NULL;
    struct table_change c;
    int rc =
        db_query_first(h->old_db, "SELECT * FROM _leat_view_changes WHERE view = ?1 ORDER BY id",
                       DB_ARGS(db_str(view)), &s, e);

    for (; rc == 1; rc = rc < 0 ? rc : db_next(s, e)) {
        arena_reset(&h->row);
        rc = view_changes_decode(s, &h->row, &c, e);
        if (rc == 0)
            rc = add_version(h, &c.key, &c.old, false, e);
        if (rc == 0)
            rc = add_version(h, &c.key, &c.row, true, e);
    }
    db_stmt_free(s);
    return rc;
}

static int add_rows(struct handover *h, const struct jobtable *t, bool is_new, struct err *e)
{
    const char *sql = arena_printf(&h->arena, "SELECT * FROM %s", db_quoted(t->name, &h->arena));
    struct db_stmt *s = NULL;
    int rc = db_query_first(is_new ? h->jf->db : h->old_db, sql, NULL, &s, e);

    for (; rc == 1; rc = rc < 0 ? rc : db_next(s, e)) {
        struct table_change c = {.old = VALUE_OF_MISSING};

        arena_reset(&h->row);
        rc = jobtable_read_row(s, t, &h->row, &c.row, e);
        if (rc == 0)
            rc = view_changes_set_key(t, &c, &h->row, e);
        if (rc == 0)
            rc = add_version(h, &c.key, &c.row, is_new, e);
    }
    db_stmt_free(s);
    return rc;
}

// Adds what the old version has published of the table or view of that name.
static int add_published(struct handover *h, const char *name, struct err *e)
{
    const char *json = "";
    int rc = 0;

    if (h->old_plan == NULL) {
        rc = db_query_text(h->old_db, "SELECT value FROM _leat_meta WHERE name = 'plan'", NULL,
                           &h->arena, &json, e);
        if (rc >= 0) // READERS_SQL has found nodes in it
            rc = plan_read_json(&h->old_plan, bytes_str(json), e);
        if (rc == 0)
            rc = jf_scratch(h->old_plan, &h->arena, &h->old_ddl, NULL, e);
    }
    const struct jobtable *t = rc == 0 ? ddl_readable(&h->old_ddl, name) : NULL;
    if (t != NULL && t->view != NULL)
        rc = add_backlog(h, name, e);
    return t != NULL && rc == 0 ? add_rows(h, t, false, e) : rc;
}

// Returns the encoded key or the encoded row of a version.
static struct bytes part_of(const struct row_version *v, bool key)
{
    uint32_t n;

    memcpy(&n, v->row.p, sizeof n);
    return key ? bytes_of(v->row.p + sizeof n, n)
               : bytes_of(v->row.p + sizeof n + n, v->row.n - sizeof n - n);
}

static int queue_difference(struct handover *h, const char *view, bool all, struct err *e)
{
    struct row_version first, last;
    struct db_stmt *s = NULL;
    int rc = db_prepare(h->jf->db,
                        "INSERT OR ABORT INTO _leat_view_changes VALUES (?1, ?2, NULL, ?3, ?4, ?5)",
                        &s, e);

    (void)version_sorter_take(h->sorter, 0);
    while (rc == 0 && (rc = version_sorter_next(h->sorter, &first, &last, e)) == 1) {
        bool existed = !first.is_new, exists = last.is_new;

        rc = 0;
        if (existed == exists && (!exists || (!all && bytes_eq(first.row, last.row))))
            continue;
        db_bind_args(s, DB_ARGS(db_int(++h->last_id), db_str(view), db_blob(part_of(&last, true)),
                                db_blob(existed ? part_of(&first, false) : BYTES_NULL),
                                db_blob(exists ? part_of(&last, false) : BYTES_NULL)));
        rc = db_run(s, e);
    }
    db_stmt_free(s);
    version_sorter_clear(h->sorter);
    return rc;
}

static int hand_over_view(struct handover *h, const struct jobtable *t, struct err *e)
{
    const char *readers = NULL, *old_readers = NULL;
    int rc =
        db_query_text(h->jf->db, READERS_SQL, DB_ARGS(db_str(t->name)), &h->arena, &readers, e);

    if (rc < 0 || readers == NULL)
        return rc < 0 ? rc : 0;
    rc =
        db_query_text(h->old_db, READERS_SQL, DB_ARGS(db_str(t->name)), &h->arena, &old_readers, e);
    bool all = old_readers == NULL || strcmp(readers, old_readers) != 0;
    if (rc >= 0)
        rc = old_readers != NULL ? add_published(h, t->name, e) : 0;
    if (rc == 0)
        rc = add_rows(h, t, true, e);
    return rc == 0 ? queue_difference(h, t->name, all, e) : rc;
}

static int queue_all(struct handover *h, struct err *e)
{
    struct jobfile *jf = h->jf;
    int rc =
        db_exec(jf->db, "DELETE FROM _leat_view_changes WHERE id <= " VIEW_HANDOVER_ID("main"), e);

    // The version's own backlog moves behind the difference. It ends in the same rows.
    if (rc == 0)
        rc = db_exec(jf->db,
                     "UPDATE _leat_view_changes SET id = id + (1 << 40) WHERE id < (1 << 40)", e);
    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++)
        if (view_changes_are_read(jf, i))
            rc = hand_over_view(h, &jf->ddl.tables[i], e);
    if (rc == 0)
        rc = numbers_write(jf->db, NUMBER(VIEW_HANDOVER), h->last_id, e);
    return rc == 0 ? view_changes_count_backlog(jf, e) : jf_error(jf, rc, e);
}

static int queue_and_commit(struct handover *h, int64_t now, struct err *e)
{
    struct store *s = &h->jf->store;
    int rc = s->ops->begin(s, now, e);

    if (rc != 0)
        return rc;
    rc = queue_all(h, e);
    if (rc == 0)
        rc = s->ops->commit(s, &(struct store_commit){.now = now}, NULL, e);
    if (rc != 0)
        s->ops->abort(s);
    return rc;
}

int view_handover(struct store *s, const char *old_path, int64_t now, struct err *e)
{
    struct handover h = {.jf = jobfile_of(s)};
    bool any = false;

    for (int i = 0; i < h.jf->ddl.n_tables; i++)
        any = any || view_changes_are_read(h.jf, i);
    if (!any)
        return 0;
    int rc = file_open_made(old_path, &h.old_db, e);
    if (rc != 0)
        return err_wrap(e, rc, "%s", old_path);
    h.sorter = view_changes_new_sorter(h.jf, &h.arena);
    rc = queue_and_commit(&h, now, e);
    version_sorter_free(h.sorter);
    db_close(h.old_db);
    if (h.old_plan != NULL)
        plan_free(h.old_plan);
    buf_deinit(&h.key);
    buf_deinit(&h.payload);
    arena_deinit(&h.arena);
    arena_deinit(&h.row);
    return err_wrap(e, rc, "the materialized views of the two versions cannot be compared");
}
