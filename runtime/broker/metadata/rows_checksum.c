// SPDX-License-Identifier: Apache-2.0
//
// The checksum of meta.db is the sum of each row's CRC-32C, so neither the order of the rows nor an
// empty table changes it, and a commit needs only the rows that it adds and removes.
#include "runtime/broker/metadata/rows_checksum.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/base/list.h"
#include "runtime/db/db_query.h"

// A damaged key can mislead a search, so the plus signs make these queries scan the table.
static const char select_node[] = "select 1 from meta where +key in ('log_index', 'cluster')";
static const char select_misplaced_key[] =
    "select 1 from (select key, lag(key) over () as previous from meta) where previous >= key";
static const char select_current_checksum[] =
    "select value from meta c where +key = 'checksum' and not exists (select 1 from meta"
    " where +key = 'applied' and (value & 0x7fffffff) > (c.value >> 32))";

static uint32_t crc_with_cell(uint32_t crc, struct db_cell cell)
{
    uint8_t head[5] = {(uint8_t)cell.type};

    store_be32(head + 1, (uint32_t)cell.value.n);
    return crc32c_more(crc32c_more(crc, bytes_of(head, sizeof head)), cell.value);
}

// --- summing all rows ---

static uint32_t crc_of_row(const char *table, struct db_stmt *row)
{
    uint32_t crc = crc32c(bytes_str(table));

    for (int i = 0; i < db_column_count(row); i++) {
        enum db_type type = db_column_type(row, i);

        crc = crc_with_cell(crc, (struct db_cell){type, db_column_blob(row, i)});
    }
    return crc;
}

static int add_table(struct db *db, const char *table, uint32_t *sum, struct err *e)
{
    char *sql = heap_printf("select * from \"%s\" %s", table,
                            strcmp(table, "meta") == 0 ? "where key <> 'checksum'" : "");
    struct db_stmt *row = NULL;
    int rc = db_query_first(db, sql, NULL, &row, e);

    for (; rc == 1; rc = db_next(row, e)) {
        *sum += crc_of_row(table, row);
    }
    db_stmt_free(row);
    heap_free(sql);
    return rc;
}

static int add_tables(struct db *db, uint32_t *sum, struct err *e)
{
    struct db_stmt *tables = NULL;
    int rc = db_query_first(
        db, "select name from sqlite_schema where type = 'table' and name not glob 'sqlite_*'",
        NULL, &tables, e);

    while (rc == 1 &&
           (rc = add_table(db, (const char *)db_column_text(tables, 0).p, sum, e)) == 0) {
        rc = db_next(tables, e);
    }
    db_stmt_free(tables);
    return rc;
}

static int write_whole_sum(struct db *db, struct err *e)
{
    uint32_t sum = 0;
    int rc = add_tables(db, &sum, e);

    if (rc != 0) {
        return rc;
    }
    return db_query_run(db,
                        "replace into meta select 'checksum',"
                        " (ifnull(max(value), 0) & 0x7fffffff) << 32 | ?"
                        " from meta where +key = 'applied'",
                        DB_ARGS(db_int(sum)), e);
}

static int end_transaction(struct db *db, int rc, struct err *e)
{
    if (rc == 0) {
        return db_commit(db, e);
    }
    db_rollback(db);
    return rc;
}

// --- following a transaction ---

static void on_row(struct db_row_watch *w, const struct db_row *row, bool is_added)
{
    struct rows_checksum *c = container_of(w, struct rows_checksum, watch);
    uint32_t crc = crc32c(bytes_str(row->table));

    for (int i = 0; i < row->n_cells; i++) {
        crc = crc_with_cell(crc, row->cells[i]);
    }
    c->change = is_added ? c->change + crc : c->change - crc;
}

int rows_checksum_begin(struct rows_checksum *c, struct db *db, struct err *e)
{
    *c = (struct rows_checksum){.watch.changed = on_row};
    db_watch_rows(db, &c->watch);
    return db_begin(db, e);
}

static int write_change(const struct rows_checksum *c, struct db *db, int64_t applied,
                        struct err *e)
{
    if (c->watch.has_missed) {
        return err_set(e, LEAT_ENOMEM, "cannot read a changed row of meta.db for its checksum");
    }
    int rc = db_query_run(db,
                          "update meta set value = ((?1 + 1) & 0x7fffffff) << 32 |"
                          " (((value & 0xffffffff) + ?2) & 0xffffffff)"
                          " where key = 'checksum' and (value >> 32) >= (?1 & 0x7fffffff)",
                          DB_ARGS(db_int(applied), db_int(c->change)), e);

    return rc == 0 && db_changes(db) == 0 ? write_whole_sum(db, e) : rc;
}

int rows_checksum_end(struct rows_checksum *c, struct db *db, int64_t applied, int rc,
                      struct err *e)
{
    if (rc == 0) {
        rc = db_query_run(db, "replace into meta values('applied', ?)",
                          DB_ARGS(db_int(applied + 1)), e);
    }
    db_watch_rows(db, NULL);
    if (rc == 0) {
        rc = write_change(c, db, applied, e);
    }
    return end_transaction(db, rc, e);
}

// --- outside of commands ---

int rows_checksum_ensure(struct db *db, struct err *e)
{
    int rc = db_query_exists(db, select_current_checksum, NULL, e);

    if (rc != 0) {
        return rc < 0 ? rc : 0;
    }
    rc = db_begin(db, e);
    return end_transaction(db, rc == 0 ? write_whole_sum(db, e) : rc, e);
}

int rows_checksum_verify(struct db *db, struct err *e)
{
    uint32_t sum = 0;
    int64_t stored = 0;
    int rc = db_query_exists(db, select_misplaced_key, NULL, e);

    if (rc != 0) {
        return rc < 0 ? rc : err_set(e, LEAT_ECORRUPT, "its keys are out of order");
    }
    rc = db_query_number(db, select_current_checksum, NULL, &stored, e);
    if (rc != 1) {
        return rc;
    }
    rc = add_tables(db, &sum, e);
    if (rc == 0 && sum != (uint32_t)stored) {
        return err_set(e, LEAT_ECORRUPT, "its rows do not match their checksum");
    }
    return rc;
}

int rows_checksum_is_of_node(struct db *db, struct err *e)
{
    return db_query_exists(db, select_node, NULL, e);
}

int rows_checksum_accept(struct db *db, struct err *e)
{
    static const char sort_keys[] =
        "create temp table unsorted(key text, value any) strict;"
        "insert into unsorted select key, value from meta; delete from meta;"
        "replace into meta select key, value from unsorted; drop table unsorted";
    int rc = db_begin(db, e);

    if (rc == 0) {
        rc = db_exec(db, sort_keys, e);
    }
    return end_transaction(db, rc == 0 ? write_whole_sum(db, e) : rc, e);
}
