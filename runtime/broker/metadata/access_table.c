// SPDX-License-Identifier: Apache-2.0
#include "runtime/broker/metadata/access_table.h"

#include <errno.h>
#include <sys/stat.h>

#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_query.h"

// The second line of a token, with its line end in front, is in a table of its own. Earlier
// releases ignore that table, and would refuse a database with the line in `access`.
static int has_overlaps(struct db *db, struct err *e)
{
    return db_query_exists(db, "select 1 from sqlite_schema where name = 'token_overlaps'", NULL,
                           e);
}

// Drops the second line of a token whose overlap has ended. Otherwise a server that forms a cluster
// would send it to nodes of an earlier release, which cannot apply it.
static struct access_entry without_ended_overlap(struct access_entry row)
{
    const uint8_t *end =
        access_key_kind(row.key) == ACCESS_TOKEN ? memchr(row.value.p, '\n', row.value.n) : NULL;
    struct token t;

    if (end == NULL)
        return row;
    access_entry_token(row, &t);
    if (!token_overlaps(&t, clock_wall_ms(clock_system())))
        row.value.n = (size_t)(end - row.value.p);
    return row;
}

int access_table_load(struct db *db, struct authorizer *a, struct err *e)
{
    struct db_stmt *s = NULL;
    int rc = db_query_exists(db, "select 1 from sqlite_schema where name = 'access'", NULL, e);

    if (rc != 1 || (rc = has_overlaps(db, e)) < 0)
        return rc;
    rc =
        db_query_first(db,
                       rc == 0 ? "select key, value from access"
                               : "select key, iif(line is null, value, cast(value || line as blob))"
                                 " from access left join token_overlaps using (key)",
                       NULL, &s, e);
    while (rc == 1) {
        struct access_entry row = {db_column_blob(s, 0), db_column_blob(s, 1)};

        if (bytes_is_null(row.value) || access_entry_check(row, NULL) != 0) {
            rc = err_set(e, LEAT_ECORRUPT,
                         "invalid row in the table of users, ACLs and tokens: restore the data "
                         "directory from a backup");
            break;
        }
        row = without_ended_overlap(row);
        if (a != NULL)
            authorizer_apply(a, &row, 1);
        rc = db_next(s, e);
    }
    db_stmt_free(s);
    return rc;
}

struct access_counts access_table_count(struct authorizer *a, struct arena *scratch)
{
    struct access_counts counts = {.n_tokens = authorizer_count(a, ACCESS_TOKEN),
                                   .n_acls = authorizer_count(a, ACCESS_ACL)};
    struct access_entry *credentials;
    size_t n = authorizer_list(a, ACCESS_CREDENTIAL, scratch, &credentials);

    for (size_t i = 0; i < n; i++) // a user has one credential for each mechanism
        if (i == 0 || !bytes_eq(access_entry_name(credentials[i].key),
                                access_entry_name(credentials[i - 1].key)))
            counts.n_users++;
    return counts;
}

static void note_overlap(void *found, struct access_entry entry)
{
    struct token t;

    access_entry_token(entry, &t);
    if (t.previous.id[0] != 0)
        *(struct token *)found = t;
}

bool access_table_find_overlap(struct authorizer *a, struct token *out)
{
    *out = (struct token){0};
    authorizer_each(a, ACCESS_TOKEN, note_overlap, out);
    return out->name[0] != 0;
}

// Stores or removes the second line of a token, and removes that line from `change`.
static int write_overlap(struct db *db, struct access_entry *change, struct err *e)
{
    struct bytes value = change->value;
    const uint8_t *end = value.n > 0 ? memchr(value.p, '\n', value.n) : NULL;
    int rc;

    if (end == NULL)
        return (rc = has_overlaps(db, e)) != 1
                   ? rc
                   : db_query_run(db, "delete from token_overlaps where key = ?",
                                  DB_ARGS(db_blob(change->key)), e);
    change->value.n = (size_t)(end - value.p);
    rc = db_exec(db,
                 "create table if not exists token_overlaps(key blob primary key,"
                 " line blob not null) strict, without rowid",
                 e);
    if (rc != 0)
        return rc;
    return db_query_run(
        db, "replace into token_overlaps values(?, ?)",
        DB_ARGS(db_blob(change->key), db_blob(bytes_of(end, value.n - change->value.n))), e);
}

int access_table_write(struct db *db, const struct access_entry *changes, size_t n, struct err *e)
{
    struct db_stmt *put = NULL;
    struct db_stmt *removal = NULL;
    int rc = db_exec(db,
                     "create table if not exists access(key blob primary key, value blob not null)"
                     " strict, without rowid",
                     e);

    if (rc == 0)
        rc = db_prepare(db, "replace into access values(?, ?)", &put, e);
    if (rc == 0)
        rc = db_prepare(db, "delete from access where key = ?", &removal, e);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        struct db_stmt *s = bytes_is_null(changes[i].value) ? removal : put;
        struct access_entry row = changes[i];

        if (access_key_kind(row.key) == ACCESS_TOKEN && (rc = write_overlap(db, &row, e)) != 0)
            break;
        db_bind_args(s, DB_ARGS(db_blob(row.key), db_blob(row.value)));
        rc = db_run(s, e);
    }
    db_stmt_free(put);
    db_stmt_free(removal);
    return rc;
}

// A volume that is shared through a group may refuse chmod. That is fine if it excludes others.
static int protect_file(const char *path, struct err *e)
{
    struct stat file;

    if (stat(path, &file) != 0)
        return errno == ENOENT ? 0 : err_errno(e, errno, "cannot check the mode of %s", path);
    if ((file.st_mode & (S_IRWXG | S_IRWXO)) == 0 || chmod(path, S_IRUSR | S_IWUSR) == 0 ||
        (file.st_mode & S_IRWXO) == 0)
        return 0;
    return err_errno(
        e, errno, "cannot give %s the mode 0600, which credentials need (run chmod as its owner)",
        path);
}

int access_table_protect(const char *path, struct err *e)
{
    static const char *const suffixes[] = {"", "-wal", "-shm"};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < ARRAY_LEN(suffixes); i++) {
        char *file = heap_printf("%s%s", path, suffixes[i]);

        rc = protect_file(file, e);
        heap_free(file);
    }
    return rc;
}
