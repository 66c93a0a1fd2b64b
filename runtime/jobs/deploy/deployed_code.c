// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/deployed_code.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "projections/deploy/primary_version_reader.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_query.h"
#include "runtime/io/file.h"
#include "scripts/script.h"

#define DEPLOYED_FORMAT VERSION_OF(DEPLOYED_CODE)
enum { SEEN_BYTES_MAX = 16 };

#define PATH_DEPLOYED PATH_JOB "/deployed.db"
#define SUBMITTED_HEADER_1 "leat submitted code 1\n"
#define SUBMITTED_HEADER_2 "leat submitted code 2\n" // the code's CRC-32C follows, in 4 bytes

// --- deployed.db ---

// Writes the only row. Its column `runs` is the version that ran when the code was accepted.
static int write_row(struct db *db, const struct db_arg *row, struct err *e)
{
    int rc = db_begin(db, e);

    if (rc == 0) {
        rc = db_exec(db,
                     "CREATE TABLE IF NOT EXISTS deployed (format INTEGER, version INTEGER,"
                     " runs INTEGER, code BLOB); DELETE FROM deployed",
                     e);
    }
    if (rc == 0) {
        rc = db_query_run(db, "INSERT INTO deployed VALUES (?1, ?2, ?3, ?4)", row, e);
    }
    return rc == 0 ? db_commit(db, e) : rc;
}

int deployed_code_store(const char *data_dir, const char *instance, int version, struct bytes code,
                        struct err *e)
{
    char *path = heap_printf(PATH_DEPLOYED, data_dir, instance);
    struct job_roles roles;
    struct db *db = NULL;
    int rc = 0;

    job_roles_read(data_dir, instance, &roles);
    if (version != roles.of[JOB_RUNS] || access(path, F_OK) == 0) {
        rc = db_open(&db, path, &(struct db_options){.mode = DB_WRITER, .create = true}, e);
    }
    if (db != NULL) {
        rc = write_row(db,
                       DB_ARGS(db_int(DEPLOYED_FORMAT), db_int(version), db_int(roles.of[JOB_RUNS]),
                               db_blob(code)),
                       e);
    }
    db_close(db);
    heap_free(path);
    return rc;
}

// Returns whether the row's version is still wanted. It is not if another version has started since
// the row was written, other than by a rollback.
static bool is_wanted(const struct job_roles *roles, int64_t version, int64_t ran)
{
    int runs = roles->of[JOB_RUNS];

    return version != runs && (ran == runs || version == roles->declined);
}

static int read_row(struct db *db, const struct job_roles *roles, struct buf *code, struct err *e)
{
    struct db_stmt *row = NULL;
    int rc = db_query_exists(db, "SELECT 1 FROM sqlite_schema WHERE name = 'deployed'", NULL, e);

    if (rc == 1) {
        rc = db_query_first(db, "SELECT * FROM deployed", NULL, &row, e);
    }
    if (rc == 1 && db_column_int(row, 0) > DEPLOYED_FORMAT) {
        rc = err_set(e, LEAT_EUNSUPPORTED, "it was written by a newer leat: upgrade this process");
    } else if (rc == 1 && is_wanted(roles, db_column_int(row, 1), db_column_int(row, 2))) {
        buf_append_bytes(code, db_column_blob(row, 3));
        rc = (int)db_column_int(row, 1);
    } else if (rc == 1) {
        rc = 0;
    }
    db_stmt_free(row);
    return rc;
}

int deployed_code_load(const char *data_dir, const char *instance, struct buf *code, struct err *e)
{
    char *path = heap_printf(PATH_DEPLOYED, data_dir, instance);
    struct job_roles roles;
    struct db *db = NULL;
    int rc = db_open(&db, path, &(struct db_options){.mode = DB_READER}, e);

    job_roles_read(data_dir, instance, &roles);
    if (rc == 0) {
        db_set_policy(db, NULL);
        rc = read_row(db, &roles, code, e);
        rc = rc < 0 ? err_wrap(e, rc, "%s", path) : rc;
    }
    db_close(db);
    heap_free(path);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

int running_code_load(const char *data_dir, const char *instance, struct buf *code, struct err *e)
{
    struct arena arena = {0};
    const char *path = NULL;
    int rc = job_path(data_dir, instance, JOB_RUNS, &arena, &path, e);

    if (rc == 0) {
        rc = primary_file_code(path, code, e);
    }
    arena_deinit(&arena);
    return rc;
}

int deployed_code_lowest_version(const char *data_dir, const char *instance,
                                 enum deploy_condition condition, struct err *e)
{
    struct buf code = BUF_EMPTY;
    struct job_roles roles;

    if (condition == DEPLOY_ALWAYS) {
        return 0;
    }
    int wanted = deployed_code_load(data_dir, instance, &code, e);
    buf_deinit(&code);
    if (wanted < 0) {
        return wanted;
    }
    job_roles_read(data_dir, instance, &roles);
    int deployed = wanted != 0 && wanted != roles.declined ? wanted : roles.of[JOB_RUNS];
    if (condition == DEPLOY_UNLESS_LOWER) {
        return deployed;
    }
    int64_t highest = max_i64(max_i64(deployed, roles.of[JOB_RUNS]), roles.declined);
    for (int i = 0; i < roles.n_kept; i++) {
        highest = max_i64(highest, roles.kept[i].version);
    }
    // A job's first version is started by its first owner, from that process's own file.
    return highest == 0 || highest == INT_MAX ? INT_MAX : (int)highest + 1;
}

// --- submitted ---

// Creates the directories of `path` after its first `known` characters.
static int create_parents(char *path, size_t known, struct err *e)
{
    int rc = 0;

    for (char *slash = strchr(path + known + 1, '/'); slash != NULL && rc == 0;
         slash = strchr(slash + 1, '/')) {
        *slash = 0;
        if (mkdir(path, 0777) != 0 && errno != EEXIST) {
            rc = err_errno(e, errno, "%s", path);
        }
        *slash = '/';
    }
    return rc;
}

static int replace_file(const char *data_dir, const char *instance, char *path, struct bytes text,
                        struct err *e)
{
    struct arena arena = {0};
    const char *temporary = arena_printf(&arena, "%s.tmp", path);
    int rc = create_parents(path, strlen(data_dir), e);

    if (rc == 0) {
        rc = io_file_store(temporary, text, e);
    }
    if (rc == 0 && rename(temporary, path) != 0) {
        rc = err_errno(e, errno, "%s", path);
    }
    if (rc == 0) {
        rc = io_file_sync(arena_printf(&arena, PATH_JOB, data_dir, instance), e);
    }
    arena_deinit(&arena);
    return rc;
}

int submitted_code_store(const char *data_dir, const char *instance, struct bytes code,
                         struct err *e)
{
    char *path = heap_printf(PATH_JOB_SUBMITTED, data_dir, instance);
    struct buf text = BUF_EMPTY;

    if (feature_level() >= LEVEL_OF(SUBMITTED_CODE)) {
        uint8_t crc[sizeof(uint32_t)];

        store_be32(crc, crc32c(code));
        buf_append_str(&text, SUBMITTED_HEADER_2);
        buf_append(&text, crc, sizeof crc);
    } else {
        buf_append_str(&text, SUBMITTED_HEADER_1);
    }
    buf_append_bytes(&text, code);
    int rc = replace_file(data_dir, instance, path, buf_bytes(&text), e);
    buf_deinit(&text);
    heap_free(path);
    return rc;
}

static int decode_submitted(const char *path, struct bytes text, struct buf *code, struct err *e)
{
    const size_t header = strlen(SUBMITTED_HEADER_1), start = header + sizeof(uint32_t);

    if (text.n >= header && memcmp(text.p, SUBMITTED_HEADER_1, header) == 0) {
        buf_append(code, text.p + header, text.n - header);
        return 0;
    }
    if (text.n < header || memcmp(text.p, SUBMITTED_HEADER_2, header) != 0) {
        return err_set(e, LEAT_EUNSUPPORTED,
                       "%s is damaged, or was written by a newer leat: remove it, and this process "
                       "treats its job file as already submitted",
                       path);
    }
    if (text.n < start ||
        load_be32(text.p + header) != crc32c(bytes_of(text.p + start, text.n - start))) {
        return err_set(e, LEAT_ECORRUPT, "%s does not match its checksum", path);
    }
    buf_append(code, text.p + start, text.n - start);
    return 0;
}

int submitted_code_load(const char *data_dir, const char *instance, struct buf *code, struct err *e)
{
    char *path = heap_printf(PATH_JOB_SUBMITTED, data_dir, instance);
    struct buf text = BUF_EMPTY;
    int rc = io_file_load(path, HTTP_BODY_BYTES_MAX, &text, e);

    buf_clear(code);
    if (rc == 0) {
        rc = decode_submitted(path, buf_bytes(&text), code, e);
    }
    buf_deinit(&text);
    heap_free(path);
    return rc;
}

bool submitted_code_has_checksum(const char *data_dir, const char *instance)
{
    char *path = heap_printf(PATH_JOB_SUBMITTED, data_dir, instance);
    struct buf text = BUF_EMPTY;
    bool has = io_file_load(path, HTTP_BODY_BYTES_MAX, &text, NULL) == 0 &&
               bytes_starts(buf_bytes(&text), BYTES_LIT(SUBMITTED_HEADER_2));

    buf_deinit(&text);
    heap_free(path);
    return has;
}

bool submitted_code_find(const char *data_dir, const char *file, struct buf *code)
{
    struct arena arena = {0};
    bool found = false;

    for (const char **at = job_instances(data_dir, &arena); *at != NULL && !found; at++) {
        found = submitted_code_load(data_dir, *at, code, &(struct err){0}) == 0 &&
                bytes_eq_str(script_code_file(buf_bytes(code)), file);
    }
    arena_deinit(&arena);
    return found;
}

// --- seen ---

int seen_revision_store(const char *data_dir, const char *instance, int revision, struct err *e)
{
    char *path = heap_printf(PATH_JOB_SEEN, data_dir, instance);
    char *text = heap_printf("%d\n", revision);
    int rc = replace_file(data_dir, instance, path, bytes_str(text), e);

    heap_free(text);
    heap_free(path);
    return rc;
}

int seen_revision_load(const char *data_dir, const char *instance)
{
    char *path = heap_printf(PATH_JOB_SEEN, data_dir, instance), *end = NULL;
    struct buf text = BUF_EMPTY;
    long revision = 0;

    if (io_file_load(path, SEEN_BYTES_MAX, &text, NULL) == 0) {
        revision = strtol(buf_cstr(&text), &end, 10);
    }
    bool is_intact = revision > 0 && revision <= INT_MAX && strcmp(end, "\n") == 0;
    buf_deinit(&text);
    heap_free(path);
    return is_intact ? (int)revision : 0;
}
