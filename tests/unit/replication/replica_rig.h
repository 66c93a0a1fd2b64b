// SPDX-License-Identifier: Apache-2.0
//
// The fixture of test_replica.c: two processes, `a` and `b`, with real directories and one log in
// memory. Unless `has_threads` is set, they run only inside `run` and the functions that wait.
#ifndef LEAT_TESTS_REPLICA_RIG_H
#define LEAT_TESTS_REPLICA_RIG_H

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/thread_wakeup.h"
#include "runtime/base/tmpdir.h"
#include "runtime/base/trace.h"
#include "runtime/db/commit_gate.h"
#include "runtime/db/db.h"
#include "runtime/db/db_capture.h"
#include "runtime/io/file.h"
#include "runtime/replication/replica_simulation.h"
#include "tests/support/state_log_memory.h"
#include "tests/support/unit.h"

enum { PAGE = SHIPMENT_PAGE_BYTES, EVERY_MS = 10, FILE_BYTES_MAX = 1 << 30 };

struct node {
    const char *directory, *peer;
    struct state_log *log; // NULL while the process is down
    struct replica *replica;
    struct commit_gate *gate; // not NULL while the directory is acquired
    struct db *db;
    bool starts_empty;
};

static struct {
    struct arena arena;
    const char *root;
    struct clock_fake clock;
    struct fs fs; // the real file system, but reads are counted and nothing is synced
    int64_t bytes_read;
    struct replica_simulation simulation;
    bool has_threads;
    struct wakeup changed;
    struct memory_log *log;
    struct node a, b;
} rig;

static struct node *const a = &rig.a, *const b = &rig.b;

static inline int64_t counted_read(struct fs *fs, struct fs_file *f, void *p, size_t n,
                                   int64_t position, struct err *e)
{
    int64_t got = fs_posix()->read(fs, f, p, n, position, e);

    rig.bytes_read += got;
    return got;
}

static inline int skip_sync(struct fs *fs, struct fs_file *f, struct err *e)
{
    (void)fs, (void)f, (void)e;
    return 0;
}

static inline int skip_sync_dir(struct fs *fs, const char *directory, struct err *e)
{
    (void)fs, (void)directory, (void)e;
    return 0;
}

static inline int prepare_shipper(void *arg, struct shipper_options *options, struct err *e)
{
    (void)arg, (void)e;
    options->threadless = true;
    options->clock = &rig.clock.base;
    options->snapshot_min_bytes = 40000;
    options->slice_pages = 2;
    options->record_bytes = 3 * PAGE;
    return 0;
}

static inline void on_changed(void *arg)
{
    wakeup_signal(arg);
}

static inline const char *path_of(const struct node *n, const char *name)
{
    return arena_printf(&rig.arena, "%s/%s", n->directory, name);
}

static inline bool exists(const struct node *n, const char *name)
{
    return access(path_of(n, name), F_OK) == 0;
}

static inline struct bytes load(const char *path)
{
    struct buf contents = BUF_EMPTY;

    assert_int_equal(io_file_load(path, FILE_BYTES_MAX, &contents, NULL), 0);
    return arena_move(&rig.arena, &contents);
}

static inline void store(const char *path, struct bytes contents)
{
    assert_true(io_file_write(path, contents, 0));
}

static inline void copy_files(const char *from, const char *to)
{
    (void)mkdir(to, 0755);
    for (const char **name = io_file_names(from, &rig.arena); *name != NULL; name++)
        store(arena_printf(&rig.arena, "%s/%s", to, *name),
              load(arena_printf(&rig.arena, "%s/%s", from, *name)));
}

static inline struct replica_status status_of(const struct node *n)
{
    struct replica_status status;

    replica_status(n->replica, &status);
    return status;
}

static inline void start_with(struct node *n, bool standby)
{
    n->log = memory_log_connect(rig.log, n);
    struct replica_options options = {.directory = n->directory,
                                      .log = n->log,
                                      .peer = n->peer,
                                      .standby = standby,
                                      .starts_empty = n->starts_empty,
                                      .every_ms = EVERY_MS,
                                      .changed = on_changed,
                                      .arg = &rig.changed,
                                      .simulation = rig.has_threads ? NULL : &rig.simulation};
    assert_int_equal(replica_open(&options, &n->replica, NULL), 0);
}

static inline void start(struct node *n)
{
    start_with(n, true);
}

static inline void release(struct node *n)
{
    db_close(n->db);
    n->db = NULL;
    n->gate = NULL;
    replica_release(n->replica);
}

// Ends the process. Unless it has closed in order, its unconfirmed commits stay in the WAL.
static inline void end(struct node *n)
{
    if (n->log == NULL)
        return;
    replica_drop(n->replica);
    release(n);
    replica_free(n->replica);
    memory_log_disconnect(n->log);
    n->log = NULL;
}

static inline void step(struct node *n)
{
    if (n->log == NULL)
        return;
    for (int i = 0; i < 4; i++)
        (void)replica_step(n->replica);
    if (replica_shipper(n->replica) != NULL)
        (void)shipper_step(replica_shipper(n->replica));
}

// Lets both processes run for this time.
static inline void run(int64_t ms)
{
    for (; ms > 0; ms -= EVERY_MS) {
        step(a);
        step(b);
        clock_fake_advance(&rig.clock, EVERY_MS);
    }
}

static inline void await_role(struct node *n, enum replica_role role)
{
    for (int i = 0; i < 6000 && status_of(n).role != role; i++)
        if (rig.has_threads)
            (void)wakeup_wait(&rig.changed, 100);
        else
            run(EVERY_MS);
    if (status_of(n).role != role)
        fail_msg("%s is %s: %s", n->peer, replica_role_name(status_of(n).role),
                 status_of(n).message);
}

static inline void acquire(struct node *n)
{
    memory_log_assign(n->log, STATE_LOG_ASSIGNED);
    await_role(n, REPLICA_OWNER);
    n->gate = replica_acquire(n->replica);
    assert_non_null(n->gate);
}

static bool has_small_pages; // whether new databases get them

static inline struct db *open_database(const char *path)
{
    const struct db_options options = {
        .mode = DB_WRITER, .create = true, .page_bytes = stored_page_bytes(has_small_pages)};
    struct db *db = NULL;
    struct err e;

    if (db_open(&db, path, &options, &e) != 0 ||
        db_exec(db, "create table if not exists t(id integer primary key, v)", &e) != 0)
        fail_msg("%s", e.text);
    return db;
}

static inline void take_over(struct node *n)
{
    acquire(n);
    n->db = open_database(path_of(n, "1.db"));
}

static inline int try_insert(struct db *db, int rows, int bytes)
{
    return db_exec(db,
                   arena_printf(&rig.arena,
                                "with recursive n(i) as (select 1 union all select i + 1 from n "
                                "where i < %d) insert into t(v) select printf('%%d %%.*c', "
                                "random(), %d, 'x') from n",
                                rows, bytes),
                   NULL);
}

static inline void insert(struct db *db, int rows)
{
    assert_int_equal(try_insert(db, rows, 200), 0);
}

static inline int64_t count_rows(struct db *db)
{
    int64_t rows = -1;

    assert_int_equal(db_query_int(db, "select count(*) from t", &rows, NULL), 0);
    return rows;
}

static inline void await_confirmation(struct node *n)
{
    int64_t ticket = commit_gate_ticket(n->gate);

    for (int i = 0; i < 1000 && !rig.has_threads && commit_gate_check(n->gate, ticket, NULL); i++)
        run(EVERY_MS);
    assert_int_equal(commit_gate_wait(n->gate, ticket, rig.has_threads ? 600000 : 0, NULL), 0);
}

static inline void commit_rows(struct node *n, int rows)
{
    insert(n->db, rows);
    await_confirmation(n);
}

static inline void close_in_order(struct node *n)
{
    replica_close(n->replica);
    if (n->gate != NULL)
        await_role(n, REPLICA_HANDING_OVER);
    release(n);
    await_role(n, REPLICA_CLOSED);
    end(n);
}

static inline void write_versions(struct node *n, const char *text)
{
    store(path_of(n, "versions.tmp"), bytes_str(text));
    assert_true(db_capture_rename_versions(path_of(n, "versions.tmp"), path_of(n, "versions"),
                                           bytes_str(text)));
}

// Creates a database as a job without replication does.
static inline void create_plain_database(struct node *n, const char *name, int rows)
{
    (void)mkdir(n->directory, 0755);
    struct db *db = open_database(path_of(n, name));

    insert(db, rows);
    db_close(db);
}

static inline void assert_stops(struct node *n, enum replica_reason reason, const char *text)
{
    await_role(n, REPLICA_STOPPED);
    run(EVERY_MS);
    assert_string_equal(replica_reason_name(status_of(n).reason), replica_reason_name(reason));
    if (strstr(status_of(n).message, text) == NULL)
        fail_msg("%s", status_of(n).message);
    assert_true(strlen(status_of(n).message) < ERR_TEXT_MAX - 1);
    assert_int_equal(memory_log_readiness(n->log), STATE_LOG_UNABLE);
}

// Checks that the process waits with this message, and does not take the shard if it is assigned.
static inline void assert_waits(struct node *n, enum replica_reason reason, const char *text)
{
    memory_log_assign(n->log, STATE_LOG_ASSIGNED);
    run(10000);
    assert_int_equal(status_of(n).role, REPLICA_STARTING);
    assert_string_equal(replica_reason_name(status_of(n).reason), replica_reason_name(reason));
    if (strstr(status_of(n).message, text) == NULL)
        fail_msg("%s", status_of(n).message);
    assert_int_equal(memory_log_readiness(n->log), STATE_LOG_UNABLE);
    memory_log_assign(n->log, STATE_LOG_UNASSIGNED);
}

static inline int set_up(void **state)
{
    (void)state;
    memset(&rig, 0, sizeof rig);
    trace_level_set(TRACE_ERROR);
    clock_fake_init(&rig.clock, 1767225600000);
    wakeup_init(&rig.changed);
    rig.fs = *fs_posix();
    rig.fs.read = counted_read;
    rig.fs.sync = skip_sync;
    rig.fs.sync_dir = skip_sync_dir;
    rig.simulation = (struct replica_simulation){.fs = &rig.fs,
                                                 .clock = &rig.clock.base,
                                                 .stage_bytes = 2000,
                                                 .prepare_shipper = prepare_shipper};
    rig.log = memory_log_new(&(struct memory_log_options){.never_waits = true});
    int rc = tmpdir_create(&rig.arena, &rig.root, NULL);
    *a = (struct node){.directory = arena_printf(&rig.arena, "%s/a", rig.root), .peer = "a:7070"};
    *b = (struct node){.directory = arena_printf(&rig.arena, "%s/b", rig.root), .peer = "b:7070"};
    return rc;
}

static inline int tear_down(void **state)
{
    (void)state;
    failpoint_arm(NULL);
    end(a);
    end(b);
    memory_log_free(rig.log);
    wakeup_deinit(&rig.changed);
    tmpdir_remove(rig.root);
    arena_deinit(&rig.arena);
    return 0;
}

// Lets `a` own the shard, with 100 confirmed rows.
static inline void start_owner(void)
{
    start(a);
    take_over(a);
    commit_rows(a, 100);
}

#endif
