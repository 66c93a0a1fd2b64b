// SPDX-License-Identifier: Apache-2.0
//
// A cache of the server's page checksums for each open database, filled in ranges on demand. A page
// that differs from the cache may have been checkpointed since, so its range is fetched again. The
// reader's transaction keeps the page from changing meanwhile, so a second mismatch is damage.
//
// Commands such as `leat query` open an owner's files in a process that has no checksums. They need
// no code for the check, since the guard's VFS passes each database and each page's checksum here.
// One GET /v1/scrub/checksums covers 16 MiB of a database, and also gives the CRC-32C of
// `versions`. A frame of the WAL is checked by SQLite's frame checksum, also in `leat backup`,
// because the scrub reads no WAL.
//
//   the owner's server             these commands             leat backup
//   runs                           warn of a damaged page     fails after a scrub that finds
//                                  that they read, and of     damage, or at a damaged frame
//                                  a damaged `versions`
//   has stopped with `checksums`   compare the whole copy,    compares the whole copy, and fails
//                                  and warn of damage
//   was killed, has stopped at     warn that the copy was     warns, and lists the copy in
//   level 1, or gives none         not compared               `not_compared`
#include "runtime/cli/page_check.h"

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "runtime/base/base64.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/admin.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db_capture.h"
#include "runtime/db/db_page_observer.h"
#include "runtime/replication/replicated_directory.h"
#include "runtime/server/failover/copy_scrubs.h"

enum { SILENCE_MS = 5000 };
enum { UNKNOWN_TO_SERVER = 1 }; // a cached checksum; 0 is that of a page that was not fetched yet

struct checked_file {
    struct arena arena;
    const char *path, *instance, *name;
    struct checked_file *next_wal;
    int64_t generation; // that of the WAL index which it is read with; 0 until that is known
    bool is_unchecked;  // whether a request has failed
    struct page_checksums cache;
};

// A job or a shard of which this process has opened a database.
struct opened_copy {
    struct opened_copy *next;
    const char *instance;
    int64_t versions; // the checksum of the file `versions` when it was last compared, or -1
};

// SQLite's VFS belongs to the process, and so does this state.
static struct {
    const struct args *args;
    pthread_mutex_t opening; // held while a file is opened; it guards the next three
    struct arena arena;
    struct opened_copy *copies;
    struct checked_file *wals; // those that are open
    char data_dir[PATH_MAX];   // empty until it is set, or a replicated database is opened
    bool only_wals;
    atomic_bool had_server, is_server_silent, has_warned, is_damaged;
    struct err damage;
} check = {.opening = PTHREAD_MUTEX_INITIALIZER};

// Warns, once in a process, that a copy could not be compared. `why` completes the sentence.
static void warn_uncompared(const char *instance, const char *why)
{
    if (!atomic_exchange(&check.has_warned, true))
        terminal_warning(
            CODE("result-incomplete"),
            PATH_JOB
            " could not be compared with its checksums, because %s. Damage would go unnoticed: "
            "repeat this command while the server runs the job, or use the HTTP API",
            check.data_dir, instance, why);
}

// Tests whether a standby may be rewriting the file. The command then discards what it has read.
static bool has_moved(const struct checked_file *f)
{
    return replicated_directory_check_read(check.data_dir, f->instance, NULL) != 0 ||
           (f->generation > 0 && f->generation != replicated_directory_generation(f->path));
}

static void report_damage(const struct checked_file *f, const char *what)
{
    if (check.is_damaged || has_moved(f) || atomic_exchange(&check.is_damaged, true))
        return;
    err_set(&check.damage, LEAT_ECORRUPT, "%s", what);
    if (!check.only_wals)
        terminal_warning(CODE("result-incomplete"),
                         "%s, so the result may be wrong: see `leat verify`", check.damage.text);
}

static void report_mismatch(const struct checked_file *f, const char *unit, uint32_t number)
{
    struct err e;

    err_set(&e, LEAT_ECORRUPT, "%s did not match the checksum in %s %u", f->path, unit, number);
    report_damage(f, e.text);
}

// Pages beyond `values` may yet be appended, and are then fetched. If the page that was read is one
// of them, the server has not yet seen that part of the file.
static void cache_range(struct checked_file *f, uint32_t first, struct bytes values, uint32_t page)
{
    size_t n = values.n / sizeof(uint32_t), end = page - first < n ? n : COPY_CHECKSUMS_MAX;

    for (uint32_t i = 0; i < end; i++) {
        uint32_t value = i < n ? load_be32(values.p + i * sizeof value) : 0;

        page_checksums_set(&f->cache, first + i, value != 0 ? value : UNKNOWN_TO_SERVER);
    }
}

// Asks the server for a file's checksums from page `first` on. Returns false if it gives none.
static bool ask_server(const char *instance, const char *name, uint32_t first, struct arena *a,
                       struct bytes *values)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};

    if (admin_is_stale(check.data_dir))
        return false;
    check.had_server = true;
    if (check.is_server_silent)
        return false;
    int rc = api_client_open_data(&q, check.data_dir, &e);
    const char *query = arena_printf(&q.arena, "&file=%s&page=%u", name, first);

    q.timeout_ms = SILENCE_MS;
    if (rc == 0)
        rc = api_client_request(
            &q, api_client_path(&q, "/v1/scrub/checksums?instance=", bytes_str(instance), query),
            BYTES_LIT(""), &e);
    if (rc == LEAT_ECONNECT)
        check.is_server_silent = true;
    const char *text = rc == 0 ? json_get_text(&q.root, "checksums", NULL, &q.arena) : NULL;
    bool has_values = text != NULL && base64_read(bytes_str(text), a, values);

    return has_values;
}

// If no server has run since the copy was opened, it has been compared as a whole, or warned of.
static void warn_of_missing_checksums(const struct checked_file *f)
{
    if (check.had_server && !has_moved(f))
        warn_uncompared(f->instance, "the server has not supplied them");
}

// Caches the range of checksums that contains `page`. Returns false if the server gives none.
static bool fetch(struct checked_file *f, uint32_t page)
{
    uint32_t first = page - (page - 1) % COPY_CHECKSUMS_MAX;
    struct bytes values = BYTES_NULL;
    SCOPED(arena_deinit) struct arena a = {0};
    bool has_values = ask_server(f->instance, f->name, first, &a, &values);

    if (has_values)
        cache_range(f, first, values, page);
    return has_values;
}

static bool matches(const struct checked_file *f, uint32_t page, uint32_t checksum)
{
    uint32_t expected = page_checksums_get(&f->cache, page);

    return expected == checksum || expected == UNKNOWN_TO_SERVER;
}

static void on_page_read(void *file, uint32_t page, uint32_t checksum)
{
    struct checked_file *f = file;

    if (check.only_wals || check.is_damaged || f->is_unchecked || matches(f, page, checksum))
        return;
    if (f->generation == 0)
        f->generation = replicated_directory_generation(f->path);
    f->is_unchecked = !fetch(f, page);
    if (f->is_unchecked)
        warn_of_missing_checksums(f);
    else if (!matches(f, page, checksum))
        report_mismatch(f, "page", page);
}

static void on_frame_damaged(void *file, uint32_t frame)
{
    report_mismatch(file, "the WAL's frame", frame);
}

static void on_close(void *file)
{
    struct checked_file *f = file;

    pthread_mutex_lock(&check.opening);
    struct checked_file **at = &check.wals;

    while (*at != NULL && *at != f)
        at = &(*at)->next_wal;
    if (*at != NULL)
        *at = f->next_wal;
    pthread_mutex_unlock(&check.opening);
    page_checksums_deinit(&f->cache);
    arena_deinit(&f->arena);
    heap_free(f);
}

// Returns the instance whose directory is that of `path`, however symbolic links lead there.
static const char *instance_of(const char *path, const char *name, struct arena *a)
{
    const char *directory = arena_printf(a, "%.*s", (int)(name - path) - 1, path);
    char resolved[PATH_MAX];

    for (const char **at = job_instances(check.data_dir, a); *at != NULL; at++)
        if (realpath(arena_printf(a, PATH_JOB, check.data_dir, *at), resolved) != NULL &&
            strcmp(resolved, directory) == 0)
            return *at;
    return NULL;
}

// Compares a copy that was closed in order. Closing its files drops the process's locks on them, so
// this is only safe before the first connection takes one.
static void compare_whole_copy(struct checked_file *f)
{
    const char *directory = arena_printf(&f->arena, PATH_JOB, check.data_dir, f->instance);
    struct err e = {0};
    int rc = has_moved(f) ? 0 : replicated_directory_verify(directory, &e);

    if (rc == LEAT_ECORRUPT)
        report_damage(f, e.text);
    else if (rc != 0 && admin_is_stale(check.data_dir))
        warn_uncompared(f->instance, rc == LEAT_EAGAIN ? "its server has not stored them" : e.text);
}

// Compares the file `versions` with the server's text, unless it is unchanged since the last time.
// If it changes during the request, the server has just written it.
static void compare_versions(struct checked_file *f, struct opened_copy *copy)
{
    const char *path = arena_printf(&f->arena, PATH_JOB_ROLES, check.data_dir, f->instance);
    uint32_t checksum = replicated_directory_versions_checksum(path);
    struct bytes expected = BYTES_NULL;

    if (checksum == copy->versions || has_moved(f))
        return;
    copy->versions = checksum;
    if (!ask_server(f->instance, CAPTURE_VERSIONS, 1, &f->arena, &expected) ||
        expected.n != sizeof checksum)
        warn_of_missing_checksums(f);
    else if (load_be32(expected.p) != checksum &&
             replicated_directory_versions_checksum(path) == checksum)
        report_damage(f, arena_printf(&f->arena, "%s was changed or removed", path));
}

static void check_copy(struct checked_file *f)
{
    struct opened_copy *copy = check.copies;

    while (copy != NULL && strcmp(copy->instance, f->instance) != 0)
        copy = copy->next;
    if (copy == NULL) {
        copy = arena_alloc(&check.arena, sizeof *copy);
        *copy = (struct opened_copy){check.copies, arena_strdup(&check.arena, f->instance), -1};
        check.copies = copy;
        if (!admin_is_stale(check.data_dir))
            check.had_server = true;
        compare_whole_copy(f);
    }
    compare_versions(f, copy);
}

// A process's connections to a database share one WAL index. One that is opened after the job has
// left and returned reads the new WAL with the old index, so it belongs to the old generation.
static void add_wal(struct checked_file *f)
{
    const struct checked_file *other = check.wals;

    while (other != NULL && strcmp(other->path, f->path) != 0)
        other = other->next_wal;
    f->generation = other != NULL ? other->generation : replicated_directory_generation(f->path);
    f->next_wal = check.wals;
    check.wals = f;
}

static void *on_open(const char *database, bool is_wal)
{
    const char *slash = strrchr(database, '/');

    if (slash == NULL || !db_capture_is_file_name(slash + 1) ||
        replicated_directory_generation(database) == 0)
        return NULL;
    struct checked_file *f = heap_zalloc(sizeof *f);

    f->path = arena_strdup(&f->arena, database);
    f->name = strrchr(f->path, '/') + 1;
    pthread_mutex_lock(&check.opening);
    if (is_wal && !fail_switch("wal_without_generation"))
        add_wal(f);
    if (check.data_dir[0] == 0) // finding it may evaluate leat.lua, which most commands do not need
        page_check_set_data_dir(endpoint_data(check.args));
    f->instance = instance_of(f->path, f->name, &f->arena);
    if (f->instance != NULL && !check.only_wals)
        check_copy(f);
    pthread_mutex_unlock(&check.opening);
    if (f->instance != NULL)
        return f;
    on_close(f);
    return NULL;
}

void page_check_start(const struct args *a)
{
    static const struct page_observer observer = {on_open, on_page_read, on_frame_damaged,
                                                  on_close};

    check.args = a;
    page_observer_set(&observer);
}

void page_check_set_data_dir(const char *data_dir)
{
    snprintf(check.data_dir, sizeof check.data_dir, "%s", data_dir);
}

void page_check_start_wals(const struct args *a)
{
    check.only_wals = true;
    page_check_start(a);
}

int page_check_damage(struct err *e)
{
    return check.is_damaged ? err_set(e, LEAT_ECORRUPT, "%s", check.damage.text) : 0;
}
