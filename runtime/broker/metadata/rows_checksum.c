// SPDX-License-Identifier: Apache-2.0
//
// The checksum of a node's meta.db is the sum of each row's CRC-32C, so neither the order of the
// rows nor an empty table changes it.
#include "runtime/broker/metadata/rows_checksum.h"

#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

struct sum {
    uint32_t value;
    int n_rows;
};

static uint32_t crc_of_row(const char *table, struct db_stmt *row)
{
    uint32_t crc = crc32c(bytes_str(table));

    for (int i = 0; i < db_column_count(row); i++) {
        uint8_t head[5] = {(uint8_t)db_column_type(row, i)};
        struct bytes value = db_column_blob(row, i);

        store_be32(head + 1, (uint32_t)value.n);
        crc = crc32c_more(crc32c_more(crc, bytes_of(head, sizeof head)), value);
    }
    return crc;
}

static int add_table(struct db *db, const char *table, struct sum *sum, struct err *e)
{
    char *sql = heap_printf("select * from \"%s\" %s", table,
                            strcmp(table, "meta") == 0 ? "where key <> 'checksum'" : "");
    struct db_stmt *row = NULL;
    int rc = db_query_first(db, sql, NULL, &row, e);

    for (; rc == 1 && sum->n_rows++ < CHECKSUM_ROWS_MAX; rc = db_next(row, e)) {
        sum->value += crc_of_row(table, row);
    }
    db_stmt_free(row);
    heap_free(sql);
    return rc < 0 ? rc : 0;
}

static int add_tables(struct db *db, struct sum *sum, struct err *e)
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

int rows_checksum_write(struct metadata *m, struct err *e)
{
    struct sum sum = {0};

    pthread_mutex_lock(&m->lock);
    size_t n_topics = m->by_id.n;
    pthread_mutex_unlock(&m->lock);
    if (n_topics > CHECKSUM_TOPICS_MAX) {
        return 0;
    }
    int rc = add_tables(m->db, &sum, e);
    if (rc != 0 || sum.n_rows > CHECKSUM_ROWS_MAX) {
        return rc;
    }
    return db_query_run(m->db, "replace into meta values('checksum', ?)",
                        DB_ARGS(db_int(((m->applied + 1) & INT32_MAX) << 32 | sum.value)), e);
}

// A damaged key can mislead a search, so the plus signs make these queries scan the table.
static const char select_node[] = "select 1 from meta where +key in ('log_index', 'cluster')";
static const char select_misplaced_key[] =
    "select 1 from (select key, lag(key) over () as previous from meta) where previous >= key";
static const char select_current_checksum[] =
    "select value from meta c where +key = 'checksum' and not exists (select 1 from meta"
    " where +key = 'applied' and (value & 0x7fffffff) > (c.value >> 32))";

int rows_checksum_verify(struct db *db, struct err *e)
{
    struct sum sum = {0};
    int64_t stored = 0;
    int rc = db_query_exists(db, select_node, NULL, e);

    if (rc != 1) {
        return rc;
    }
    rc = db_query_exists(db, select_misplaced_key, NULL, e);
    if (rc != 0) {
        return rc < 0 ? rc : err_set(e, LEAT_ECORRUPT, "its keys are out of order");
    }
    rc = db_query_number(db, select_current_checksum, NULL, &stored, e);
    if (rc != 1) {
        return rc;
    }
    rc = add_tables(db, &sum, e);
    if (rc == 0 && sum.value != (uint32_t)stored) {
        return err_set(e, LEAT_ECORRUPT, "its rows do not match their checksum");
    }
    return rc;
}
