// SPDX-License-Identifier: Apache-2.0
#include "projections/stored_numbers.h"

#include <sqlite3.h>

#include "projections/deploy/differences.h"
#include "projections/deploy/version_pair_databases.h"
#include "projections/jobfile_internal.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/restore/divergence.h"

#define PUT(conflict)                                                                              \
    "INSERT OR ABORT INTO main._leat_numbers VALUES (?1, ?2) ON CONFLICT " conflict
#define PUT_OVER PUT("DO UPDATE SET value = excluded.value")
#define DELETE_ONE "DELETE FROM main._leat_numbers WHERE name = ?1"
#define OF_KIND(file) "FROM " file "._leat_numbers WHERE name BETWEEN ?1 AND ?1 || ?2"

// Runs a statement with the name as ?1 and *v as ?2. Returns 1 and sets *v if it gives a row.
static int run_on_key(struct db *db, const char *sql, struct number_key key, int64_t *v,
                      struct err *e)
{
    struct buf scratch = BUF_EMPTY;
    const char *name = number_key_name(key, &scratch);
    int64_t found;

    number_name_check(name);
    int rc = db_query_number(db, sql, DB_ARGS(db_str(name), db_int(*v)), &found, e);
    if (rc == 1)
        *v = found;
    buf_deinit(&scratch);
    return rc;
}

int numbers_read(struct db *db, struct number_key key, int64_t *v, struct err *e)
{
    return run_on_key(db, "SELECT value FROM _leat_numbers WHERE name = ?1", key, v, e);
}

int numbers_write(struct db *db, struct number_key key, int64_t v, struct err *e)
{
    return run_on_key(db, PUT_OVER, key, &v, e);
}

int numbers_add(struct db *db, struct number_key key, int64_t more, struct err *e)
{
    return run_on_key(db, PUT("DO UPDATE SET value = value + ?2"), key, &more, e);
}

int numbers_delete(struct db *db, struct number_key key, struct err *e)
{
    return run_on_key(db, DELETE_ONE, key, &(int64_t){0}, e);
}

// Starts a statement with OF_KIND, which selects the names that begin as those of the kind do.
// Kinds that share such a prefix have the same deleting event.
static int query_kind(struct db *db, const char *sql, enum number_kind kind, struct db_stmt **s,
                      struct err *e)
{
    const char *name = number_rows[kind].name;
    size_t n = strcspn(name, "%");

    return db_query_first(db, sql,
                          DB_ARGS(db_text(bytes_of(name, n)), db_str(name[n] ? "\xff" : "")), s, e);
}

int numbers_max(struct db *db, enum number_kind kind, int64_t *v, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc =
        query_kind(db, "SELECT value " OF_KIND("main") " ORDER BY 1 DESC LIMIT 1", kind, &s, e);

    if (rc == 1)
        *v = db_column_int(s, 0);
    db_stmt_free(s);
    return rc;
}

int numbers_each(struct db *db, enum number_kind kind, void (*each)(void *arg, const char *owner),
                 void *arg, struct err *e)
{
    struct db_stmt *s = NULL;
    struct buf text = BUF_EMPTY;
    struct bytes owner = BYTES_NULL;
    int rc = query_kind(db, "SELECT name " OF_KIND("main"), kind, &s, e);

    for (; rc == 1; rc = db_next(s, e)) {
        if (!number_name_matches(kind, (const char *)db_column_text(s, 0).p, &owner))
            continue;
        buf_clear(&text);
        buf_append_bytes(&text, owner);
        each(arg, buf_cstr(&text));
    }
    db_stmt_free(s);
    buf_deinit(&text);
    return rc;
}

// --- events ---

static int delete_kind(struct db *db, enum number_kind kind, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = query_kind(db, "DELETE " OF_KIND("main"), kind, &s, e);

    db_stmt_free(s);
    return rc;
}

int numbers_delete_on(struct db *db, enum number_deletion event, struct err *e)
{
    int rc = 0;

    for (enum number_kind kind = 0; kind < NUMBER_KINDS && rc == 0; kind++)
        if (number_rows[kind].deleted == event)
            rc = delete_kind(db, kind, e);
    return rc;
}

int numbers_remove_owner(struct db *db, enum number_owner type, const char *owner, struct err *e)
{
    int rc = 0;

    for (enum number_kind kind = 0; kind < NUMBER_KINDS && rc == 0; kind++)
        if (number_rows[kind].deleted == DELETED_ON_REMOVAL && number_rows[kind].owner == type)
            rc = numbers_delete(db, (struct number_key){.kind = kind, .owner = owner}, e);
    return rc;
}

#define ROWS_OF(file) "SELECT name, value " OF_KIND(file)

// A statement to run in `to` for each row that `select` gives in `from`.
struct number_pass {
    struct db *from;
    const char *select;
    struct db *to;
    const char *run;
    const struct hashmap *owners; // the only owners to run it for, or NULL
};

static int run_pass(struct number_pass p, enum number_kind kind, struct err *e)
{
    struct db_stmt *s = NULL;
    struct bytes owner = BYTES_NULL;
    int rc = query_kind(p.from, p.select, kind, &s, e);

    while (rc == 1) {
        struct bytes name = db_column_text(s, 0);

        if (number_name_matches(kind, (const char *)name.p, &owner) &&
            (p.owners == NULL || hashmap_get(p.owners, owner) != NULL))
            rc = db_query_run(p.to, p.run, DB_ARGS(db_text(name), db_int(db_column_int(s, 1))), e);
        if (rc >= 0)
            rc = db_next(s, e);
    }
    db_stmt_free(s);
    return rc;
}

int numbers_copy_old(struct db *db, enum number_kind kind, struct err *e)
{
    return run_pass((struct number_pass){db, ROWS_OF("old"), db, PUT_OVER, NULL}, kind, e);
}

int numbers_migrate(struct db *db, const struct hashmap *unchanged, struct err *e)
{
    const struct number_pass clear = {db, ROWS_OF("main"), db, DELETE_ONE, unchanged};
    const struct number_pass copy = {db, ROWS_OF("old"), db, PUT_OVER, unchanged};
    int rc = numbers_delete_on(db, DELETED_ON_MIGRATION, e);

    for (enum number_kind kind = 0; kind < NUMBER_KINDS && rc == 0; kind++) {
        if (number_rows[kind].migration != TRANSFER_COPY)
            continue;
        if (number_rows[kind].owner < OWNED_BY_PART)
            rc = numbers_copy_old(db, kind, e);
        else if ((rc = run_pass(clear, kind, e)) == 0)
            rc = run_pass(copy, kind, e);
    }
    return rc;
}

int numbers_follow(struct db *db, struct db *primary, enum number_transfer rule, struct err *e)
{
    const struct number_pass copy = {primary, ROWS_OF("main"), db, PUT("DO NOTHING"), NULL};
    int rc = 0;

    for (enum number_kind kind = 0; kind < NUMBER_KINDS && rc == 0; kind++)
        if (number_rows[kind].shadow == rule &&
            (rule == TRANSFER_ADD || (rc = delete_kind(db, kind, e)) == 0))
            rc = run_pass(copy, kind, e);
    return rc;
}

static int check_row(void *arg, struct db_stmt *s)
{
    (void)arg;
    number_name_check((const char *)db_column_text(s, 0).p);
    return 0;
}

int numbers_check(struct db *db, struct err *e)
{
    return LEAT_TESTING ? db_each(db, "SELECT name FROM _leat_numbers", NULL, check_row, NULL, e)
                        : 0;
}

// --- within SQL ---

static const char *text_argument(int argc, sqlite3_value **argv, int i)
{
    const unsigned char *text = i < argc ? sqlite3_value_text(argv[i]) : NULL;

    return text != NULL ? (const char *)text : "";
}

// Implements _leat_number_name(kind, owner, a, detail).
static void name_function(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    const char *kind = text_argument(argc, argv, 0);
    struct number_key key = {.owner = text_argument(argc, argv, 1),
                             .a = argc > 2 ? sqlite3_value_int64(argv[2]) : 0,
                             .detail = text_argument(argc, argv, 3)};
    struct buf scratch = BUF_EMPTY;

    while (key.kind < NUMBER_KINDS && strcmp(number_rows[key.kind].kind, kind) != 0)
        key.kind++;
    if (key.kind == NUMBER_KINDS)
        sqlite3_result_error(c, "no such kind of number", -1);
    else
        sqlite3_result_text(c, number_key_name(key, &scratch), -1, SQLITE_TRANSIENT);
    buf_deinit(&scratch);
}

int numbers_define_function(struct db *db, struct err *e)
{
    int rc = sqlite3_create_function(db_handle(db), "_leat_number_name", -1,
                                     SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_DIRECTONLY, NULL,
                                     name_function, NULL, NULL);

    return rc == SQLITE_OK ? 0 : db_error(db, rc, e);
}

// --- the store ---

// Changes before the first record, and those of indexes and of commands, alter no stored result.
static int find_divergence(struct db *db, int64_t *bits, struct err *e)
{
    static const struct {
        enum divergence bit;
        enum number_kind kind; // the numbers to test, if there is no `sql`
        const char *sql;
    } tests[] = {
        {DIVERGED_CODE,
         .sql = "SELECT count(*) FROM _leat_upgrades WHERE class <> 'in place' OR"
                " (what LIKE '%operator' OR what LIKE '%table') AND text NOT LIKE 'index %' AND"
                " why NOT IN ('" WHY_UNUSED "', '" WHY_COMMANDS "')"},
        {DIVERGED_CARRY, .sql = "SELECT count(*) FROM _leat_meta WHERE name = '" PAIR_MIGRATED "'"},
        {DIVERGED_RESUMED, .sql = "SELECT count(*) FROM _leat_rulings WHERE what = 'resume' AND"
                                  " result <> '" RULING_NO_EFFECT "'"},
        {DIVERGED_REPLACED, .kind = NUMBER_GONE},
        {DIVERGED_REPLACED, .kind = NUMBER_REPLACED},
        {DIVERGED_PAUSED, .sql = "SELECT count(paused) FROM _leat_sinks"},
        {DIVERGED_SUPPRESSED, .kind = NUMBER_SUPPRESSED_COUNT}};

    *bits = 0;
    for (size_t i = 0; i < ARRAY_LEN(tests); i++) {
        int64_t n = 0;
        int rc = tests[i].sql != NULL ? db_query_int(db, tests[i].sql, &n, e)
                                      : numbers_max(db, tests[i].kind, &n, e);

        if (rc < 0)
            return rc;
        *bits |= n > 0 ? tests[i].bit : 0;
    }
    return 1;
}

int number_get(struct store *store, struct number_key key, int64_t *v, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);

    if (key.kind == NUMBER_DIVERGENCE)
        return find_divergence(jf->db, v, e);

    struct db_stmt *s;
    int rc = jf_own(jf, JF_NUMBER_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, number_key_name(key, &jf->number_name));
    rc = db_next(s, e);
    if (rc == 1)
        *v = db_column_int(s, 0);
    db_reset(s);
    return rc;
}

static int change_number(struct jobfile *jf, enum jf_statement which, struct number_key key,
                         int64_t v, struct err *e)
{
    const char *name = number_key_name(key, &jf->number_name);
    int rc = jf_inside(jf, e);

    number_name_check(name);
    return rc != 0 ? rc : jf_error(jf, jf_run(jf, which, DB_ARGS(db_str(name), db_int(v)), e), e);
}

int number_put(struct store *store, struct number_key key, int64_t v, struct err *e)
{
    return change_number(jobfile_of(store), JF_NUMBER_PUT, key, v, e);
}

int number_drop(struct store *store, struct number_key key, struct err *e)
{
    return change_number(jobfile_of(store), JF_NUMBER_DROP, key, 0, e);
}
