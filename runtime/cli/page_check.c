// SPDX-License-Identifier: Apache-2.0
//
// A cache of the server's page checksums for each open database, filled in ranges on demand. A page
// that differs from the cache may have been checkpointed since, so its range is fetched again. The
// reader's transaction keeps the page from changing meanwhile, so a second mismatch is damage.
#include "runtime/cli/page_check.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "runtime/base/base64.h"
#include "runtime/base/endian.h"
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
    int64_t generation; // as of the first page, when the WAL is open; 0 before that
    bool is_unchecked;  // whether a request has failed
    struct page_checksums cache;
};

// SQLite's VFS belongs to the process, and so does this state.
static struct {
    char data_dir[PATH_MAX];
    bool only_wals;
    atomic_bool had_server, is_server_silent, has_warned, is_damaged;
    struct err damage;
} check;

void page_check_warn_uncompared(const char *data_dir, const char *instance, const char *why)
{
    if (!atomic_exchange(&check.has_warned, true))
        terminal_printf(stderr,
                        "warning: " PATH_JOB " could not be compared with its checksums, because "
                        "%s. Damage would go unnoticed: repeat this command while the server runs "
                        "the job, or query over HTTP\n",
                        data_dir, instance, why);
}

// Tests whether a standby may be rewriting the file. The command then discards what it has read.
static bool has_moved(const struct checked_file *f)
{
    return replicated_directory_check_read(check.data_dir, f->instance, NULL) != 0 ||
           (f->generation > 0 && f->generation != replicated_directory_generation(f->path));
}

static void report_damage(const struct checked_file *f, const char *unit, uint32_t number)
{
    if (check.is_damaged || has_moved(f) || atomic_exchange(&check.is_damaged, true))
        return;
    err_set(&check.damage, LEAT_ECORRUPT, "%s did not match the checksum in %s %u", f->path, unit,
            number);
    if (!check.only_wals)
        terminal_printf(stderr, "warning: %s, so the result may be wrong: see `leat verify`\n",
                        check.damage.text);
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

// Caches the range of checksums that contains `page`. Returns false if the server gives none.
static bool fetch(struct checked_file *f, uint32_t page)
{
    uint32_t first = page - (page - 1) % COPY_CHECKSUMS_MAX;
    struct bytes values = BYTES_NULL;
    struct api_client q;
    struct err e = {0};
    int rc = api_client_open_data(&q, check.data_dir, &e);
    const char *query = arena_printf(&q.arena, "&file=%s&page=%u", f->name, first);

    q.timeout_ms = SILENCE_MS;
    if (rc == 0)
        rc = api_client_request(
            &q, api_client_path(&q, "/v1/scrub/checksums?instance=", bytes_str(f->instance), query),
            BYTES_LIT(""), &e);
    if (rc == LEAT_ECONNECT)
        check.is_server_silent = true;
    const char *text = rc == 0 ? json_get_text(&q.root, "checksums", NULL, &q.arena) : NULL;
    bool has_values = text != NULL && base64_read(bytes_str(text), &q.arena, &values);

    if (has_values)
        cache_range(f, first, values, page);
    api_client_close(&q);
    return has_values;
}

static bool matches(const struct checked_file *f, uint32_t page, uint32_t checksum)
{
    uint32_t expected = page_checksums_get(&f->cache, page);

    return expected == checksum || expected == UNKNOWN_TO_SERVER;
}

// If no server has run since the start, the copy has been compared as a whole, or warned of.
static void on_page_read(void *file, uint32_t page, uint32_t checksum)
{
    struct checked_file *f = file;

    if (check.only_wals || check.is_damaged || f->is_unchecked || matches(f, page, checksum))
        return;
    if (f->generation == 0)
        f->generation = replicated_directory_generation(f->path);
    bool has_server = !admin_is_stale(check.data_dir);

    if (has_server)
        check.had_server = true;
    f->is_unchecked = !has_server || check.is_server_silent || !fetch(f, page);
    if (!f->is_unchecked && !matches(f, page, checksum))
        report_damage(f, "page", page);
    else if (f->is_unchecked && check.had_server && !has_moved(f))
        page_check_warn_uncompared(check.data_dir, f->instance, "the server has not supplied them");
}

static void on_frame_damaged(void *file, uint32_t frame)
{
    report_damage(file, "the WAL's frame", frame);
}

static void on_close(void *file)
{
    struct checked_file *f = file;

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

static void *on_open(const char *database)
{
    const char *slash = strrchr(database, '/');

    if (slash == NULL || !db_capture_is_file_name(slash + 1) ||
        replicated_directory_generation(database) == 0)
        return NULL;
    struct checked_file *f = heap_zalloc(sizeof *f);

    f->path = arena_strdup(&f->arena, database);
    f->name = strrchr(f->path, '/') + 1;
    f->instance = instance_of(f->path, f->name, &f->arena);
    if (f->instance != NULL)
        return f;
    on_close(f);
    return NULL;
}

void page_check_start(const char *data_dir)
{
    static const struct page_observer observer = {on_open, on_page_read, on_frame_damaged,
                                                  on_close};

    snprintf(check.data_dir, sizeof check.data_dir, "%s", data_dir);
    check.had_server = !admin_is_stale(data_dir);
    page_observer_set(&observer);
}

void page_check_start_wals(const char *data_dir)
{
    check.only_wals = true;
    page_check_start(data_dir);
}

int page_check_damage(struct err *e)
{
    return check.is_damaged ? err_set(e, LEAT_ECORRUPT, "%s", check.damage.text) : 0;
}
