// SPDX-License-Identifier: Apache-2.0
//
// Opening a job file.
//
//   1. check the plan's tables in a scratch database
//   2. lock <version>.lock, and open the file
//   3. in one transaction: create everything if the file is empty, or else check its format, job
//      and version and take up a changed plan; then raise owner_epoch
//   4. create the indexes that an interrupted rebuild has deferred
//   5. read the outbox's marks and the offsets
//
// If another version of SQLite has computed the file, upgrade/sqlite_repair.h adds to these steps.
//
// A file that is empty, or whose creation did not commit, is created again. A file with tables but
// without _leat_meta is somebody else's and is left alone. Opening reads no operator state, so its
// cost does not grow with that. It reads the ids of the rows in the outbox, and counts the parked
// records.
#include "projections/jobfile.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "projections/sinks/mirror_capture.h"
#include "projections/command_results.h"
#include "projections/tables/changes.h"
#include "projections/tables/deferred_indexes.h"
#include "projections/tables/expire.h"
#include "projections/tables/file_layout.h"
#include "projections/tables/history.h"
#include "projections/sql/sql_types.h"
#include "projections/tables/hook.h"
#include "projections/jobfile_internal.h"
#include "projections/page_size.h"
#include "projections/search/search_index.h"
#include "projections/system_tables.h"
#include "projections/sinks/deliveries.h"
#include "projections/sinks/sink_queues.h"
#include "projections/state/readahead.h"
#include "projections/upgrade/earlier_release.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/upgrade/sqlite_repair.h"
#include "projections/deploy/view_upgrade.h"
#include "projections/tables/sum_range.h"
#include "projections/upgrade/file_provenance.h"
#include "projections/views/view_maintenance.h"
#include "runtime/base/sql_text.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/db/db_disk_simulated.h"
#include "runtime/db/db_query.h"
#include "runtime/plan/editions/editions.h"

extern const unsigned char own_image[]; // made by make_empty_job_file.c
extern const size_t own_image_size;

static int meta_is_text(struct jobfile *jf, const char *name, const char *want, bool *is,
                        struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_META_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, name);
    rc = db_next(s, e);
    *is = rc == 1 && bytes_eq_str(db_column_text(s, 0), want);
    db_reset(s);
    return rc < 0 ? rc : 0;
}

static int put_identity(struct jobfile *jf, struct err *e)
{
    struct uuid id = uuid_random();
    char text[UUID_TEXT_SIZE];
    int rc;

    uuid_text(id, text);
    rc = jf_meta_put_text(jf, "job", bytes_str(jf->plan->job), e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "version", jf->plan->version, e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "format", JF_FORMAT, e);
    if (rc == 0)
        rc = jf_meta_put_text(jf, "leat", bytes_str(LEAT_VERSION), e);
    if (rc == 0)
        rc = jf_meta_put_text(jf, "incarnation", bytes_str(text), e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "owner_epoch", 0, e);
    if (rc == 0)
        rc = jf_meta_put_int(jf, "state_version", jf->plan->version, e);
    // One producer per incarnation, for ever: its sequences stand in the outbox rows.
    if (rc == 0)
        rc = jf_meta_put_int(jf, "producer_id",
                             PRODUCER_ID_RESERVED | (int64_t)(random_entropy_u64() >> 2), e);
    return rc;
}

int jobfile_set_producer(struct store *s, int64_t producer_id, struct err *e)
{
    s->producer_id = producer_id;
    return jf_meta_put_int(jobfile_of(s), "producer_id", producer_id, e);
}

// All of a new file but the making of leat's own tables.
static int furnish(struct jobfile *jf, struct err *e)
{
    int rc = put_identity(jf, e);

    for (int i = 0; i < jf->ddl.n_tables && rc == 0; i++)
        if (jf->ddl.tables[i].view == NULL)
            rc = db_exec(jf->db, file_layout_statement(&jf->ddl, &jf->ddl.tables[i], &jf->arena),
                         e);
    if (rc == 0)
        rc = history_create(jf, e);
    if (rc == 0)
        rc = view_upgrade_create(jf, e);
    if (rc == 0)
        rc = upgrade_make_views(jf, e);
    if (rc == 0)
        rc = upgrade_record(jf, e);
    return rc;
}

static int create(struct jobfile *jf, struct err *e)
{
    int rc = system_tables_create(jf->db, plan_follows(jf->plan, RULE_TYPED_COLUMNS), e);

    return rc == 0 ? furnish(jf, e) : rc;
}

static int read_incarnation(struct jobfile *jf, struct err *e)
{
    struct db_stmt *s;
    int rc = jf_own(jf, JF_META_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_str(s, 1, "incarnation");
    rc = db_next(s, e);
    if (rc == 1 && uuid_parse(db_column_text(s, 0), &jf->store.incarnation) < 0)
        rc = err_set(e, LEAT_ECORRUPT, "_leat_meta has no readable incarnation");
    db_reset(s);
    return rc < 0 ? rc : 0;
}

static int check_identity(struct jobfile *jf, struct err *e)
{
    int64_t version = 0;
    bool is_job = false;
    int rc = formats_take_up(jf, e);

    if (rc == 0)
        rc = meta_is_text(jf, "job", jf->plan->job, &is_job, e);
    if (rc == 0)
        rc = jf_meta_int(jf, "version", 0, &version, e);
    if (rc == 0 && (!is_job || version != jf->plan->version))
        return err_set(e, LEAT_EINVAL,
                       "the database belongs to another job or version, not to %s@%d",
                       jf->plan->job, jf->plan->version);
    return rc;
}

// Fences whoever still thinks the file is theirs.
static int take_over(struct jobfile *jf, struct err *e)
{
    int rc = jf_meta_int(jf, "owner_epoch", 0, &jf->store.owner_epoch, e);

    if (rc == 0)
        rc = jf_meta_put_int(jf, "owner_epoch", ++jf->store.owner_epoch, e);
    if (rc == 0)
        rc = jf_meta_int(jf, "producer_id", 0, &jf->store.producer_id, e);
    if (rc == 0)
        rc = read_incarnation(jf, e);
    return rc;
}

static int append_drop(void *drops, struct db_stmt *s)
{
    buf_printf(drops, "DROP %.*s ", BYTES_FMT(db_column_text(s, 0)));
    sql_append_name(drops, (const char *)db_column_text(s, 1).p);
    buf_append_str(drops, ";");
    return 0;
}

// A file that has not seen a record yet is made again, whatever has changed.
static int start_over(struct jobfile *jf, struct err *e)
{
    struct buf drops = BUF_EMPTY;
    int rc = search_index_drop_others(jf, NULL, e); // only FTS5 may drop its shadow tables

    if (rc == 0)
        rc = db_each(jf->db,
                     "SELECT type, name FROM sqlite_schema WHERE type IN ('view', 'table')"
                     " AND name NOT GLOB 'sqlite_*' ORDER BY type DESC",
                     NULL, append_drop, &drops, e);
    if (rc == 0)
        rc = db_exec(jf->db, buf_cstr(&drops), e);
    buf_deinit(&drops);
    return rc == 0 ? create(jf, e) : rc;
}

static int take_up(struct jobfile *jf, const struct jobfile_options *o, struct err *e)
{
    int rc = check_identity(jf, e);

    if (rc == 0)
        rc = system_tables_complete(jf->db, e);
    if (rc == 0)
        rc = sqlite_repair_mark_views(jf, e);
    if (rc == 0)
        rc = upgrade_apply(jf, o, e);
    return rc == UPGRADE_ANEW ? start_over(jf, e) : rc;
}

// What a store in memory is opened from: the bytes of a database, and a store with the same plan
// whose checked tables are reused. A `copy` has no changes of the plan to take up, and a `blank`
// has only leat's own tables, without rows; the plan's queries are checked for it too.
struct origin {
    struct db_image image;
    struct db_disk *disk; // a simulated disk in the place of the image
    const struct jobfile *like;
    bool copy, blank;
};

static int set_up(struct jobfile *jf, const struct jobfile_options *o, const struct origin *from,
                  struct err *e)
{
    int64_t n, ours;
    int rc = db_query_int(jf->db, "SELECT count(*) FROM sqlite_schema", &n, e);

    if (rc == 0)
        rc = db_query_int(jf->db, "SELECT count(*) FROM sqlite_schema WHERE name = '_leat_meta'",
                          &ours, e);
    if (rc < 0)
        return rc;
    if (n > 0 && ours == 0)
        return err_set(e, LEAT_EINVAL, "not a job database");
    rc = n > 0 ? sqlite_repair_indexes(jf, e) : 0;
    if (rc == 0)
        rc = db_begin(jf->db, e);
    if (rc < 0)
        return rc;
    jf->foreign_commits = db_foreign_commits(jf->db);
    if (jf->plan == NULL)
        rc = n == 0 ? err_set(e, LEAT_ENOTFOUND, "the job database has not been initialized yet")
                    : formats_take_up(jf, e);
    else if (from != NULL && from->blank)
        rc = furnish(jf, e);
    else if (from == NULL || !from->copy)
        rc = n == 0 ? create(jf, e) : take_up(jf, o, e);
    if (rc == 0 && jf->plan == NULL)
        rc = system_tables_complete(jf->db, e);
    if (rc == 0 && jf->plan != NULL)
        rc = sink_queues_declare(jf->db, jf->plan, e);
    if (rc == 0 && jf->plan != NULL)
        rc = search_index_open(jf, e);
    if (rc == 0)
        rc = view_maintenance_open(jf, e);
    if (rc == 0)
        rc = view_upgrade_build(jf, e);
    if (rc == 0)
        rc = numbers_check(jf->db, e);
    if (rc == 0 && n > 0 && jf->path != NULL)
        rc = earlier_release_reconcile(jf->db, e);
    if (rc == 0)
        rc = take_over(jf, e);
    if (rc == 0)
        rc = sqlite_repair_stamp(jf, e);
    if (rc == 0)
        rc = journal_start(jf, e);
    if (rc == 0 && o != NULL && o->vanished_fields != NULL)
        rc = jf_meta_put_text(jf, JOBFILE_VANISHED, bytes_str(o->vanished_fields), e);
    if (rc == 0)
        rc = mirror_capture_open(jf, e);
    if (rc == 0 && o != NULL && o->upgraded != NULL) {
        jf->in_step = true;
        rc = o->upgraded(o->upgraded_arg, &jf->store, e);
        jf->in_step = false;
    }
    if (rc == 0)
        rc = search_index_flush(jf, e);
    if (rc == 0)
        return db_commit(jf->db, e);
    db_rollback(jf->db);
    return rc;
}

static int load(struct jobfile *jf, struct err *e)
{
    int64_t unused = 0;
    int rc =
        db_query_int(jf->db, "SELECT coalesce(max(id), 0) FROM _leat_commits", &jf->commit_id, e);

    if (rc == 0)
        rc = db_query_int(jf->db, "SELECT count(*) FROM _leat_parked WHERE state <> 'skipped'",
                          &jf->counts.parked, e);
    if (rc == 0)
        rc = jf_meta_int(jf, "unused_state", 0, &unused, e);
    jf->unused_state = unused != 0;
    if (rc == 0)
        rc = outbox_load(jf, e);
    if (rc == 0)
        rc = offsets_load(jf, e);
    jf->committed = jf->counts;
    return rc;
}

// A new folder is there after a power cut when the folder around it has been synced.
static int make_folder(const char *path, struct err *e)
{
    char dir[1024], around[1024] = "";
    int rc = 0;

    if (strlen(path) >= sizeof dir)
        return err_set(e, LEAT_EINVAL, "the path is too long: %s", path);
    for (size_t i = 1; path[i] && rc == 0; i++) {
        if (path[i] != '/')
            continue;
        memcpy(dir, path, i);
        dir[i] = 0;
        if (mkdir(dir, 0755) == 0)
            rc = db_sync_path(around[0] ? around : path[0] == '/' ? "/" : ".", e);
        else if (errno != EEXIST)
            rc = err_errno(e, errno, "%s", dir);
        memcpy(around, dir, i + 1);
    }
    return rc;
}

// jobs/shop/2.db is guarded by jobs/shop/2.lock.
static int take_lock(struct jobfile *jf, const char *path, struct err *e)
{
    size_t n = strlen(path);
    char *lock;
    int rc;

    if (n > 3 && strcmp(path + n - 3, ".db") == 0)
        n -= 3;
    lock = heap_printf("%.*s.lock", (int)n, path);
    rc = db_lock_acquire(&jf->lock, lock, e);
    heap_free(lock);
    return rc;
}

// The plan's tables, checked in a database of their own, unless that has been done.
static int find_tables(struct jobfile *jf, const struct origin *from, struct err *e)
{
    const struct jobfile *like = from != NULL ? from->like : NULL;

    if (jf->plan == NULL)
        return 0;
    if (from != NULL && from->blank)
        return jf_check(jf->plan, &jf->arena, &jf->ddl, NULL, e);
    if (like == NULL)
        return jf_scratch(jf->plan, &jf->arena, &jf->ddl, NULL, e);
    ASSERT(like->plan == jf->plan);
    jf->like = like;
    jf->ddl = like->ddl;
    return 0;
}

// The path comes last, so that the reason is what remains of a line that a display has to cut.
static int name_file(const char *path, int rc, struct err *e)
{
    struct err reason;

    if (e == NULL || e->tag == ERR_TAG_CHANGE_REFUSED) // that names the job file instead
        return rc;
    reason = *e;
    return err_set(e, rc, "%s (in %s)", reason.text, path);
}

static int read_edit_rule(struct jobfile *jf, struct err *e)
{
    struct provenance stored = {0};
    int rc = jf->plan == NULL ? provenance_read(jf->db, &stored, e) : 0;

    jf->deliveries.renders_edits =
        edition_has(jf->plan != NULL ? jf->plan->edition : stored.edition, RULE_SINK_ERRORS);
    return rc;
}

static int open_file(struct jobfile *jf, const struct jobfile_options *o, struct origin *from,
                     struct err *e)
{
    struct db_options d = {.mode = o->path != NULL ? DB_WRITER : DB_MEMORY,
                           .create = jf->plan != NULL,
                           .throwaway = o->throwaway,
                           .cache_bytes = (int64_t)o->cache_bytes,
                           .image = from != NULL ? &from->image : NULL};
    int rc = find_tables(jf, from, e);

    if (rc < 0)
        return rc;
    if (from != NULL && from->disk != NULL)
        d = (struct db_options){.mode = DB_WRITER, .create = true, .disk = from->disk};
    d.page_bytes = page_size_choose(jf->plan, &jf->ddl, o->previous);
    d.can_shrink = true;
    if (o->path != NULL) {
        rc = make_folder(o->path, e);
        if (rc == 0)
            rc = take_lock(jf, o->path, e);
        if (rc < 0)
            return rc;
        jf->path = arena_strdup(&jf->arena, o->path);
    }
    rc = db_open(&jf->db, o->path, &d, e);
    if (rc < 0)
        return jf_busy(jf, rc, e);
    rc = sql_functions_install(jf->db, e);
    if (rc == 0)
        rc = sum_range_install(jf->db, e);
    if (rc == 0)
        rc = numbers_define_function(jf->db, e);
    if (rc == 0)
        rc = set_up(jf, o, from, e);
    if (rc == 0)
        rc = read_edit_rule(jf, e);
    if (rc == 0)
        rc = deferred_indexes_create(&jf->store, e);
    if (rc == 0)
        rc = load(jf, e);
    if (rc == 0)
        rc = history_load(jf, e);
    if (rc == 0)
        expire_load(jf);
    if (rc == LEAT_EBUSY)
        return jf_busy(jf, rc, e);
    return rc < 0 && o->path != NULL ? name_file(o->path, rc, e) : rc;
}

static struct jobfile *new_jobfile(const struct plan *p)
{
    struct jobfile *jf = heap_zalloc(sizeof *jf);

    *jf = (struct jobfile){.plan = p, .lock = {.fd = -1}};
    jf->store =
        (struct store){.ops = &jobfile_store_ops, .tables = &jf->tables, .states = &jf->states};
    jf->store.edition = p != NULL ? p->edition : 0;
    jf->store.results = &jobfile_result_store;
    jf->tables.ops = &jobfile_tables_ops;
    jf->states.ops = &jobfile_states_ops;
    jf->deliveries.ops = &jobfile_delivery_ops;
    jf->store.deliveries = &jf->deliveries;
    arena_init(&jf->arena);
    arena_init(&jf->scratch);
    hashmap_init(&jf->positions, random_entropy_u64());
    hashmap_init(&jf->marks, random_entropy_u64());
    return jf;
}

static int open_new(struct store **out, const struct plan *p, const struct jobfile_options *o,
                    struct origin *from, struct err *e)
{
    struct jobfile *jf = new_jobfile(p);
    int rc = open_file(jf, o, from, e);

    *out = rc == 0 ? &jf->store : NULL;
    if (rc < 0)
        jobfile_close(&jf->store);
    return rc;
}

int jobfile_open_snapshot(struct store **out, const struct plan *p, const char *path, struct err *e)
{
    struct jobfile *jf = new_jobfile(p);
    struct db *db = NULL;
    int rc = find_tables(jf, NULL, e);

    if (rc == 0)
        rc = file_open_made(path, &db, e);
    if (rc == 0) {
        jf->db = db;
        jf->path = arena_strdup(&jf->arena, path);
        jf->in_step = true;
        rc = sql_functions_install(db, e);
    }
    if (rc == 0)
        rc = sum_range_install(db, e);
    if (rc == 0)
        rc = jf_meta_int(jf, "owner_epoch", 0, &jf->store.owner_epoch, e);
    *out = rc == 0 ? &jf->store : NULL;
    if (rc != 0)
        jobfile_close(&jf->store);
    return rc;
}

int jobfile_open_parked(struct store **out, const char *path, struct err *e)
{
    struct jobfile_options o = {.path = path};
    struct provenance found;
    int rc = open_new(out, NULL, &o, NULL, e);

    if (rc != 0)
        return rc;
    rc = provenance_read(jobfile_of(*out)->db, &found, e);
    (*out)->edition = found.edition;
    if (rc != 0) {
        jobfile_close(*out);
        *out = NULL;
    }
    return rc;
}

int jobfile_open(struct store **out, const struct plan *p, const struct jobfile_options *o,
                 struct err *e)
{
    int rc = open_new(out, p, o, NULL, e);

    while (rc == 0 && jobfile_of(*out)->repair == REPAIR_CONTINUES) {
        jobfile_close(*out);
        rc = open_new(out, p, o, NULL, e);
    }
    return rc;
}

int jobfile_open_checked(struct store **out, const struct plan *p, struct err *e)
{
    struct origin from = {.blank = true};
    int rc = db_image_of(bytes_of(own_image, own_image_size), &from.image, e);

    *out = NULL;
    if (rc == 0)
        rc = open_new(out, p, &(struct jobfile_options){0}, &from, e);
    db_image_free(&from.image);
    return rc;
}

static int open_from(struct store **out, struct jobfile *of, const struct plan *p,
                     const struct jobfile_options *o, struct origin *from, struct err *e)
{
    int rc;

    ASSERT(of->lock.fd < 0); // a file is opened again by its path
    jobfile_store_ops.abort(&of->store);
    rc = db_image(of->db, &from->image, e);
    if (rc == 0)
        rc = open_new(out, p, o, from, e);
    db_image_free(&from->image);
    return rc;
}

int jobfile_reopen(struct store **s, const struct plan *p, const struct jobfile_options *o,
                   struct err *e)
{
    struct jobfile *was = jobfile_of(*s);
    struct jobfile_options in_memory = {.from_now = o->from_now,
                                        .drop = o->drop,
                                        .is_test = o->is_test,
                                        .upgraded = o->upgraded,
                                        .upgraded_arg = o->upgraded_arg};
    struct origin from = {.like = p == was->plan ? was->like : NULL};
    struct store *opened;
    int rc = open_from(&opened, was, p, &in_memory, &from, e);

    if (rc < 0)
        return rc;
    jobfile_close(*s);
    *s = opened;
    return 0;
}

int jobfile_copy(struct store **out, struct store *of, struct err *e)
{
    struct jobfile *jf = jobfile_of(of);
    struct jobfile_options in_memory = {.path = NULL};
    struct origin from = {.like = jf, .copy = true};

    return open_from(out, jf, jf->plan, &in_memory, &from, e);
}

// Two bytes of the header say whether a database has a WAL. A file must, and one in memory cannot.
static int image_for(struct store *s, bool has_wal, struct db_image *out, struct err *e)
{
    enum { WAL_BYTES_AT = 18 };
    int rc = db_image(jobfile_of(s)->db, out, e);

    if (rc == 0)
        memset((char *)out->p + WAL_BYTES_AT, has_wal ? 2 : 1, 2);
    return rc;
}

int jobfile_save(struct store *s, const char *path, struct err *e)
{
    struct db_image image = {0};
    int rc = make_folder(path, e);

    if (rc == 0)
        rc = image_for(s, true, &image, e);
    if (rc != 0)
        return rc;

    FILE *f = fopen(path, "wbe");
    if (f == NULL || fwrite(image.p, (size_t)image.n, 1, f) != 1)
        rc = err_errno(e, errno, "%s", path);
    if (f != NULL && fclose(f) != 0 && rc == 0)
        rc = err_errno(e, errno, "%s", path);
    db_image_free(&image);
    return rc;
}

int jobfile_load(struct store **out, struct store *of, struct err *e)
{
    struct origin from = {0};
    int rc = image_for(of, false, &from.image, e);

    if (rc == 0)
        rc = open_new(out, jobfile_of(of)->plan, &(struct jobfile_options){0}, &from, e);
    db_image_free(&from.image);
    return rc;
}

int jobfile_open_simulated(struct store **out, struct store *like, struct db_disk *disk,
                           struct err *e)
{
    struct origin from = {.disk = disk, .like = jobfile_of(like), .copy = !db_disk_is_empty(disk)};

    return open_new(out, from.like->plan, &(struct jobfile_options){0}, &from, e);
}

struct db *jobfile_db(struct store *s)
{
    return jobfile_of(s)->db;
}

void jobfile_close(struct store *s)
{
    struct jobfile *jf;

    if (s == NULL)
        return;
    jf = jobfile_of(s);
    if (jf->db != NULL)
        jobfile_store_ops.abort(s);
    readahead_unload(jf);
    rows_unload(jf);
    expire_unload(jf);
    history_unload(jf);
    changes_unload(jf);
    mirror_capture_unload(jf);
    view_maintenance_unload(jf);
    search_index_unload(jf);
    hook_unload(jf);
    states_unload(jf);
    deliveries_unload(jf);
    for (int i = 0; i < JF_N; i++)
        db_stmt_free(jf->own[i]);
    db_close(jf->db);
    db_lock_release(&jf->lock);
    outbox_unload(jf);
    offsets_unload(jf);
    heap_free(jf->added);
    hashmap_deinit(&jf->positions);
    hashmap_deinit(&jf->marks);
    buf_deinit(&jf->number_name);
    arena_deinit(&jf->arena);
    arena_deinit(&jf->scratch);
    heap_free(jf);
}
