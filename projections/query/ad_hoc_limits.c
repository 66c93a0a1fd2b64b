// SPDX-License-Identifier: Apache-2.0
#include "projections/query/ad_hoc_limits.h"

#include <string.h>
#include <strings.h>

#include "projections/query/query_internal.h"
#include "runtime/base/limits.h"
#include "runtime/base/sql_text.h"
#include "runtime/db/db_limits.h"

enum {
    // Limit SQL_BYTES_MAX (Queries, bytes): The text of an ad hoc statement. The SQL in a job has
    // SQLite's default limits instead, such as 2,000 columns and patterns of 50,000 bytes.
    SQL_BYTES_MAX = 100000,
    // Limit VALUE_BYTES_MAX (Queries, bytes): A string or blob in ad hoc SQL. It is 16 MiB if the
    // statement names a plain view and has no `like` or `glob` of its own.
    VALUE_BYTES_MAX = 2 << 20,
    // Limit PATTERN_BYTES_MAX (Queries, bytes): A pattern in ad hoc SQL that has a `like` or `glob`
    // of its own. Matching may take this many steps for each byte of a string.
    PATTERN_BYTES_MAX = 200,
    // Limit PARAMETER_PATTERN_BYTES_MAX (Queries, bytes): A pattern of `like` or `glob` in a query
    // that has got a parameter of more than this length. Use `instr` to find a longer string.
    PARAMETER_PATTERN_BYTES_MAX = 1024,
    // Limit OPERATIONS_MAX (Queries, count): The instructions to which SQLite compiles an ad hoc
    // statement, unless the statement names a plain view.
    OPERATIONS_MAX = 25000,
    // Limit MEMORY_BYTES_MAX (Queries, bytes): SQLite's memory for an ad hoc statement, including a
    // sort without an index in an export. Beyond it, the request gets status 413.
    MEMORY_BYTES_MAX = 256 << 20,
};

// Chooses the limits from the statement's identifiers. It cannot call like or glob without naming
// them, so any other pattern is one that the job has declared.
static struct db_limits limits_for(const struct ddl *d, struct bytes sql)
{
    bool has_pattern = false, has_view = false;
    struct arena a = {0};
    struct sql_lexer l;
    struct sql_token t;
    const uint8_t *parameter_end = NULL;

    sql_lexer_init(&l, sql);
    while ((t = sql_next(&l)).kind != SQL_END && t.kind != SQL_BAD) {
        // SQLite reads :name(...) as one token, so the two lexers may disagree about the rest.
        has_pattern |= t.text.p == parameter_end && sql_is_punct(t, '(');
        if (strchr(":@$#", t.text.p[0]) != NULL ||
            (t.text.p == parameter_end && t.kind != SQL_PUNCT))
            parameter_end = t.text.p + t.text.n;
        if (t.kind != SQL_WORD && t.kind != SQL_NAME)
            continue;
        const char *name = sql_name(t, &a);
        has_pattern |= strcasecmp(name, "like") == 0 || strcasecmp(name, "glob") == 0;
    }
    struct sql_tables reads = {0};
    if (d->n_views > 0)
        reads = sql_tables_read(sql, NULL, NULL, &a);
    for (int i = 0; i < reads.n; i++)
        has_view |= ddl_view(d, reads.uses[i].name) != NULL;
    arena_deinit(&a);
    has_pattern |= t.kind == SQL_BAD;
    return (struct db_limits){.value_bytes =
                                  has_view && !has_pattern ? QUERY_BYTES_MAX : VALUE_BYTES_MAX,
                              .pattern_bytes = has_pattern ? PATTERN_BYTES_MAX : INT32_MAX,
                              .operations = has_view ? INT32_MAX : OPERATIONS_MAX,
                              .memory_bytes = MEMORY_BYTES_MAX};
}

int ad_hoc_limits_begin(struct db *db, const struct ddl *d, const struct query_request *q,
                        struct err *e)
{
    if (q->named != NULL)
        return 0;
    if (q->sql.n > SQL_BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG,
                       "the statement has %zu bytes, and ad hoc SQL may have %d: shorten it, or "
                       "declare it as a query of the job",
                       q->sql.n, SQL_BYTES_MAX);
    struct db_limits limits = limits_for(d, q->sql);
    db_limits_impose(db, &limits);
    return 0;
}

static int too_large(struct err *e)
{
    return err_set(e, LEAT_ETOOBIG,
                   "the statement exceeds the limits of ad hoc SQL, %d MiB of memory or %d "
                   "instructions: simplify it, or declare it as a query of the job",
                   MEMORY_BYTES_MAX >> 20, OPERATIONS_MAX);
}

int ad_hoc_limits_end(struct db *db, const struct query_request *q, int rc, struct err *e)
{
    if (q->named != NULL)
        return rc;
    db_limits_lift(db);
    return rc == LEAT_ENOMEM ? too_large(e) : rc;
}

int ad_hoc_limits_check_row(struct db_stmt *s, struct err *e)
{
    size_t bytes = 0;

    for (int i = 0, n = db_column_count(s); i < n; i++)
        if (db_column_type(s, i) == DB_TEXT || db_column_type(s, i) == DB_BLOB)
            bytes += db_column_blob(s, i).n;
    return bytes > MEMORY_BYTES_MAX ? too_large(e) : 0;
}

int ad_hoc_limits_named_pattern(const struct query_request *q)
{
    for (size_t i = 0; q->named != NULL && i < q->n_params; i++)
        if (q->texts[i].n > PARAMETER_PATTERN_BYTES_MAX)
            return PARAMETER_PATTERN_BYTES_MAX;
    return -1;
}

int reader_end_question(struct reader *r, const struct query_request *q, struct question *asked,
                        bool kept, int rc, struct err *e)
{
    if (!kept)
        db_stmt_free(asked->s);
    else if (asked->s != NULL)
        db_reset(asked->s);
    if (r->borrowed)
        return rc;
    rc = ad_hoc_limits_end(r->db, q, rc, e);
    if (r->pinned.p == NULL || db_in_transaction(r->db))
        return rc;
    // SQLite has rolled back, for lack of memory. The following queries need a snapshot again.
    struct bytes lost = r->pinned;
    db_rollback(r->db);
    r->pinned = BYTES_NULL;
    int pinned = r->base.ops->pin(&r->base, rc == 0 ? e : NULL);
    if (pinned != 0)
        r->pinned = lost;
    return rc != 0 ? rc : pinned;
}
