// SPDX-License-Identifier: Apache-2.0
//
// A checksum shim below every SQLite connection. Unlike SQLite's own cksumvfs it keeps the
// checksums in memory and not in the pages, so it also detects lost writes and stale files, and
// changes no format. It replaces five methods of the system's file in place, and other files pay
// nothing.
//
//   file       written by                           a page that is read must match
//   database   this process only, in checkpoints    the checksum of its last write, or the one that
//                                                   the applier has handed over
//   WAL        this process, or another program     the checksum of its last write, or else the
//                                                   frame's own checksum and the current salt
//
// SQLite itself checks a frame only during recovery, and a page of the database never. The same VFS
// serves the observer of a process that only reads (db_page_observer.h).
#include "runtime/db/db_page_guard.h"

#include <errno.h>
#include <stdio.h>

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/db/db_capture_internal.h"
#include "runtime/db/db_page_observer.h"

enum { DATABASE_AT_PAGE_SIZE = 16, WAL_AT_CHECKSUM = 24, FRAME_AT_CHECKSUM = 16 };
enum { WAL_AT_SALT = 16, SALT_BYTES = 8 };

struct page_guard {
    struct db_capture *capture;
    char name[CHANGE_NAME_SIZE];
    char *path;
    struct stat identity;

    // Guarded by `registry_lock`.
    struct link in_registry;
    int references;
    bool is_listed; // whether a connection that opens the name gets this guard
    bool is_claimed;

    // Held to change the database together with its checksums, and to confirm a mismatch.
    pthread_mutex_t writing;
    pthread_mutex_t lock; // guards the rest, and is never held during I/O
    struct page_checksums database, frames;
    int64_t length; // the bytes that the database file has at least
    const volatile uint8_t *salt;
};

// The state of an open file, which follows the system's file in memory.
struct guarded_file {
    sqlite3_io_methods methods;
    const sqlite3_io_methods *system;
    struct page_guard *guard;
    void *observed; // the observer's state, in a file without a guard
};

static pthread_mutex_t registry_lock = PTHREAD_MUTEX_INITIALIZER;
static struct link registry = {&registry, &registry};
static sqlite3_vfs *system_vfs;
static const struct page_observer *observer;
static thread_local int64_t observer_ns;

// --- guards; the callers of the static functions hold `registry_lock` ---

static struct page_guard *find_listed(const struct db_capture *c, const char *name)
{
    for (struct link *l = registry.next; l != &registry; l = l->next) {
        struct page_guard *g = container_of(l, struct page_guard, in_registry);

        if (g->capture == c && strcmp(g->name, name) == 0)
            return g;
    }
    return NULL;
}

static void unlist(struct page_guard *g)
{
    if (g->is_listed)
        list_remove(&g->in_registry);
    g->is_listed = g->is_claimed = false;
}

static bool guards_inode(const struct page_guard *g, const struct stat *identity)
{
    return g->identity.st_dev == identity->st_dev && g->identity.st_ino == identity->st_ino;
}

// Returns a reference to the guard of a name. It is that of another inode only if it is claimed.
static struct page_guard *acquire(struct db_capture *c, const char *name,
                                  const struct stat *identity)
{
    struct page_guard *g = find_listed(c, name);

    if (g != NULL && !g->is_claimed && !guards_inode(g, identity))
        unlist(g);
    if (g == NULL || !g->is_listed) {
        g = heap_alloc(sizeof *g);
        *g = (struct page_guard){.capture = c, .identity = *identity, .is_listed = true};
        c->references++;
        snprintf(g->name, sizeof g->name, "%s", name);
        g->path = heap_printf("%s/%s", c->directory, name);
        pthread_mutex_init(&g->writing, NULL);
        pthread_mutex_init(&g->lock, NULL);
        list_push(&registry, &g->in_registry);
    }
    g->references++;
    return g;
}

struct page_guard *page_guard_claim(struct db_capture *c, const char *name,
                                    const struct page_checksums *known)
{
    char *path = heap_printf("%s/%s", c->directory, name);
    struct stat identity = {0};

    (void)stat(path, &identity); // the caller fails to open a missing file
    heap_free(path);
    pthread_mutex_lock(&registry_lock);
    struct page_guard *g = acquire(c, name, &identity);

    g->is_claimed = true;
    pthread_mutex_unlock(&registry_lock);
    if (known != NULL) {
        pthread_mutex_lock(&g->lock);
        page_checksums_copy(&g->database, known);
        g->length = (int64_t)known->pages * stored_page_bytes(known->has_small_pages);
        pthread_mutex_unlock(&g->lock);
    }
    return g;
}

void page_guard_disclaim(struct page_guard *g)
{
    pthread_mutex_lock(&registry_lock);
    unlist(g);
    pthread_mutex_unlock(&registry_lock);
}

void page_guard_release(struct page_guard *g)
{
    pthread_mutex_lock(&registry_lock);
    bool is_last = --g->references == 0;

    if (is_last)
        unlist(g);
    pthread_mutex_unlock(&registry_lock);
    if (!is_last)
        return;
    capture_release(g->capture);
    page_checksums_deinit(&g->database);
    page_checksums_deinit(&g->frames);
    pthread_mutex_destroy(&g->writing);
    pthread_mutex_destroy(&g->lock);
    heap_free(g->path);
    heap_free(g);
}

void page_guard_set_page_bytes(struct page_guard *g, int n)
{
    pthread_mutex_lock(&g->lock);
    g->database.has_small_pages = n == SMALL_PAGE_BYTES;
    pthread_mutex_unlock(&g->lock);
}

static int page_bytes_of(struct page_guard *g)
{
    pthread_mutex_lock(&g->lock);
    int n = stored_page_bytes(g->database.has_small_pages);

    pthread_mutex_unlock(&g->lock);
    return n;
}

void page_guard_set_salt(struct page_guard *g, const volatile uint8_t *salt)
{
    pthread_mutex_lock(&g->lock);
    g->salt = salt;
    pthread_mutex_unlock(&g->lock);
}

uint32_t page_guard_pages(struct page_guard *g)
{
    pthread_mutex_lock(&g->lock);
    uint32_t pages = g->database.pages;

    pthread_mutex_unlock(&g->lock);
    return pages;
}

void page_guard_export(struct page_guard *g, struct page_checksums *out)
{
    pthread_mutex_lock(&g->lock);
    page_checksums_copy(out, &g->database);
    pthread_mutex_unlock(&g->lock);
}

bool db_capture_page_checksums(const char *path, uint32_t first, uint32_t n, struct buf *out)
{
    struct db_capture *c = capture_of_database(path);

    pthread_mutex_lock(&registry_lock);
    struct page_guard *g = c != NULL ? find_listed(c, strrchr(path, '/') + 1) : NULL;
    bool is_claimed = g != NULL && g->is_claimed;

    if (is_claimed) {
        pthread_mutex_lock(&g->lock);
        for (int64_t page = first; page < (int64_t)first + n && page <= g->database.pages; page++)
            buf_append_be32(out, page_checksums_get(&g->database, (uint32_t)page));
        pthread_mutex_unlock(&g->lock);
    }
    pthread_mutex_unlock(&registry_lock);
    capture_release(c);
    return is_claimed;
}

static uint32_t look_up(struct page_guard *g, const struct page_checksums *table, uint32_t page)
{
    pthread_mutex_lock(&g->lock);
    uint32_t value = page_checksums_get(table, page);

    pthread_mutex_unlock(&g->lock);
    return value;
}

static void record(struct page_guard *g, struct page_checksums *table, uint32_t page,
                   uint32_t value)
{
    pthread_mutex_lock(&g->lock);
    page_checksums_set(table, page, value);
    pthread_mutex_unlock(&g->lock);
}

// --- reports ---

static int report_file(struct page_guard *g, const char *what)
{
    struct err e;

    if (fail_switch("no_page_guard") || fail_switch("keeps_damaged_pages"))
        return SQLITE_OK;
    err_set(&e, LEAT_ECORRUPT, "%s %s", g->path, what);
    capture_report_damage(g->capture, e.text);
    return SQLITE_IOERR_DATA;
}

// `rc` is the result of reading the page.
static int report_page(struct page_guard *g, const char *unit, uint32_t number, int rc)
{
    char what[128];

    snprintf(what, sizeof what, "%s in %s %u",
             rc == SQLITE_OK ? "did not match the checksum" : "could not be read", unit, number);
    return report_file(g, what) == SQLITE_OK ? rc : SQLITE_IOERR_DATA;
}

int page_guard_check_name(struct page_guard *g)
{
    struct stat now;
    bool is_there = stat(g->path, &now) == 0 ? guards_inode(g, &now) : errno != ENOENT;

    // A claim ends before its file is deleted, so it is tested after the name.
    pthread_mutex_lock(&registry_lock);
    bool is_lost = !is_there && g->is_claimed;

    pthread_mutex_unlock(&registry_lock);
    return is_lost ? report_file(g, "was removed or replaced") : SQLITE_OK;
}

// --- the database ---

static struct guarded_file *guarded(sqlite3_file *file)
{
    return (struct guarded_file *)((char *)file + system_vfs->szOsFile);
}

static bool has_read(int rc)
{
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ; // the rest is then zeros
}

static bool is_page(int n, int64_t at)
{
    return (n == CHANGE_PAGE_BYTES || n == SMALL_PAGE_BYTES) && at % n == 0;
}

// A connection that was opened while the file was empty reads page 1 with the default size first.
static uint32_t checksum_as_read(uint32_t page, const uint8_t *bytes, int n)
{
    if (page == 1 && load_be16(bytes + DATABASE_AT_PAGE_SIZE) == SMALL_PAGE_BYTES)
        n = SMALL_PAGE_BYTES;
    return stored_page_checksum(page, bytes, n);
}

// SQLite reads less than a page only from the header, and reads page 1 before it relies on that.
static int database_read(sqlite3_file *file, void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    struct page_guard *g = f->guard;
    uint32_t page = (uint32_t)(at / n + 1);
    int rc = f->system->xRead(file, bytes, n, at);

    if (!is_page(n, at) ||
        (has_read(rc) && checksum_as_read(page, bytes, n) == look_up(g, &g->database, page)))
        return rc;
    pthread_mutex_lock(&g->writing);
    rc = f->system->xRead(file, bytes, n, at);
    uint32_t expected = look_up(g, &g->database, page), found = checksum_as_read(page, bytes, n);

    if (rc == SQLITE_OK && expected == 0)
        record(g, &g->database, page, found);
    pthread_mutex_unlock(&g->writing);
    if (has_read(rc) && (expected == 0 || expected == found))
        return rc;
    return report_page(g, "page", page, rc);
}

// A page that is written in part, or in vain, becomes unknown. It is still in the WAL.
static int database_write(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    struct page_guard *g = f->guard;
    int size = is_page(n, at) ? n : page_bytes_of(g);
    uint32_t first = (uint32_t)(at / size + 1), last = (uint32_t)((at + n - 1) / size + 1);

    pthread_mutex_lock(&g->writing);
    int rc = f->system->xWrite(file, bytes, n, at);
    bool is_whole = rc == SQLITE_OK && is_page(n, at);
    uint32_t value = is_whole ? stored_page_checksum(first, bytes, n) : 0;

    pthread_mutex_lock(&g->lock);
    for (uint32_t page = first; page <= last; page++)
        page_checksums_set(&g->database, page, value);
    if (is_whole && at + n > g->length)
        g->length = at + n;
    pthread_mutex_unlock(&g->lock);
    pthread_mutex_unlock(&g->writing);
    return rc;
}

static int database_truncate(sqlite3_file *file, sqlite3_int64 size)
{
    struct guarded_file *f = guarded(file);
    struct page_guard *g = f->guard;
    uint32_t pages = (uint32_t)(size / page_bytes_of(g));

    pthread_mutex_lock(&g->writing);
    int rc = f->system->xTruncate(file, size);

    pthread_mutex_lock(&g->lock);
    if (rc == SQLITE_OK)
        page_checksums_resize(&g->database, pages);
    if (size < g->length)
        g->length = size;
    pthread_mutex_unlock(&g->lock);
    pthread_mutex_unlock(&g->writing);
    return rc;
}

static bool is_shortened(struct page_guard *g, sqlite3_int64 size)
{
    pthread_mutex_lock(&g->lock);
    bool is_short = size < g->length;

    pthread_mutex_unlock(&g->lock);
    return is_short;
}

// SQLite takes a file without bytes for a new database, and would read no page of it.
static int database_size(sqlite3_file *file, sqlite3_int64 *size)
{
    struct guarded_file *f = guarded(file);
    struct page_guard *g = f->guard;
    int rc = f->system->xFileSize(file, size);

    if (rc != SQLITE_OK || !is_shortened(g, *size))
        return rc;
    pthread_mutex_lock(&g->writing);
    rc = f->system->xFileSize(file, size);
    bool is_short = rc == SQLITE_OK && is_shortened(g, *size);

    pthread_mutex_unlock(&g->writing);
    return is_short ? report_file(g, "was shortened") : rc;
}

// --- the WAL ---

static int64_t frame_position(int64_t frame, int page_bytes)
{
    return WAL_HEADER_BYTES + (frame - 1) * (FRAME_HEADER_BYTES + page_bytes);
}

static uint32_t frame_at(int64_t at, int page_bytes)
{
    return (uint32_t)((at - WAL_HEADER_BYTES) / (FRAME_HEADER_BYTES + page_bytes) + 1);
}

static bool is_page_of_frame(int n, int64_t at)
{
    return is_page(n, 0) && at == frame_position(frame_at(at, n), n) + FRAME_HEADER_BYTES;
}

// Continues the checksum of SQLite's WAL format.
static void add_words(const uint8_t *bytes, size_t n, bool is_big_endian, uint32_t sums[2])
{
    for (size_t i = 0; i < n / 4; i++) {
        uint32_t word = load_be32(bytes + 4 * i);

        sums[i % 2] += (is_big_endian ? word : __builtin_bswap32(word)) + sums[1 - i % 2];
    }
}

static bool has_current_salt(struct page_guard *g, const uint8_t *frame_header)
{
    bool has = true;

    pthread_mutex_lock(&g->lock);
    for (size_t i = 0; g->salt != NULL && i < SALT_BYTES; i++)
        has = has && g->salt[i] == frame_header[FRAME_AT_SALT + i];
    pthread_mutex_unlock(&g->lock);
    return has;
}

// Checks a committed frame as SQLite's recovery does. Its checksum continues that of the last one.
// Without a guard, the current salt is that of the WAL's header.
static bool is_valid_frame(struct page_guard *g, sqlite3_file *wal, uint32_t frame,
                           const uint8_t *page, int n)
{
    int64_t at_previous =
        frame == 1 ? WAL_AT_CHECKSUM : frame_position(frame - 1, n) + FRAME_AT_CHECKSUM;
    uint8_t first[WAL_HEADER_BYTES], previous[8], header[FRAME_HEADER_BYTES];

    if (wal->pMethods->xRead(wal, first, sizeof first, 0) != SQLITE_OK ||
        wal->pMethods->xRead(wal, previous, sizeof previous, at_previous) != SQLITE_OK ||
        wal->pMethods->xRead(wal, header, sizeof header, frame_position(frame, n)) != SQLITE_OK)
        return false;
    uint32_t sums[2] = {load_be32(previous), load_be32(previous + 4)};

    add_words(header, FRAME_AT_SALT, first[3] & 1, sums);
    add_words(page, (size_t)n, first[3] & 1, sums);
    return load_be32(header) != 0 && sums[0] == load_be32(header + FRAME_AT_CHECKSUM) &&
           sums[1] == load_be32(header + FRAME_AT_CHECKSUM + 4) &&
           (g != NULL ? has_current_salt(g, header)
                      : memcmp(header + FRAME_AT_SALT, first + WAL_AT_SALT, SALT_BYTES) == 0);
}

int page_guard_check_frame(struct page_guard *g, sqlite3_file *wal, uint32_t frame,
                           const uint8_t *page, int n)
{
    if (stored_page_checksum(frame, page, n) == look_up(g, &g->frames, frame) ||
        is_valid_frame(g, wal, frame, page, n))
        return SQLITE_OK;
    return report_page(g, "the WAL's frame", frame, SQLITE_OK);
}

// SQLite reads a whole frame only to check it, and otherwise reads just its page.
static int wal_read(sqlite3_file *file, void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    uint32_t frame = frame_at(at, n);
    int rc = f->system->xRead(file, bytes, n, at);

    if (!is_page_of_frame(n, at))
        return rc;
    return rc == SQLITE_OK ? page_guard_check_frame(f->guard, file, frame, bytes, n)
                           : report_page(f->guard, "the WAL's frame", frame, rc);
}

// A write may hold several frames (db_vfs.c).
static int wal_write(sqlite3_file *file, const void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    int rc = f->system->xWrite(file, bytes, n, at);
    int size = page_bytes_of(f->guard);

    for (uint32_t frame = frame_at(at, size);
         frame_position(frame, size) + FRAME_HEADER_BYTES < at + n; frame++) {
        int64_t start = frame_position(frame, size) + FRAME_HEADER_BYTES - at;
        bool is_whole = rc == SQLITE_OK && start >= 0 && start + size <= n;

        record(f->guard, &f->guard->frames, frame,
               is_whole ? stored_page_checksum(frame, (const uint8_t *)bytes + start, size) : 0);
    }
    return rc;
}

// --- observed files ---

void page_observer_set(const struct page_observer *o)
{
    observer = o;
}

int64_t page_observer_time_ns(void)
{
    return observer_ns;
}

void page_observer_reset_time(void)
{
    observer_ns = 0;
}

static int observed_database_read(sqlite3_file *file, void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    uint32_t page = (uint32_t)(at / n + 1);
    int rc = f->system->xRead(file, bytes, n, at);

    if (!is_page(n, at) || !has_read(rc))
        return rc;
    int64_t began_ns = clock_mono_ns(clock_system());

    observer->page_read(f->observed, page, checksum_as_read(page, bytes, n));
    observer_ns += clock_mono_ns(clock_system()) - began_ns;
    return rc;
}

static int observed_wal_read(sqlite3_file *file, void *bytes, int n, sqlite3_int64 at)
{
    struct guarded_file *f = guarded(file);
    uint32_t frame = frame_at(at, n);
    int rc = f->system->xRead(file, bytes, n, at);

    if (is_page_of_frame(n, at) && has_read(rc) && !is_valid_frame(NULL, file, frame, bytes, n))
        observer->frame_damaged(f->observed, frame);
    return rc;
}

// Before SQLite has opened the WAL, it may read page 1 without a lock against checkpoints. It reads
// that page again afterwards, so the observer begins when the WAL's index is mapped.
static int observed_map(sqlite3_file *file, int region, int size, int extends, volatile void **out)
{
    guarded(file)->methods.xRead = observed_database_read;
    return guarded(file)->system->xShmMap(file, region, size, extends, out);
}

static int observed_close(sqlite3_file *file)
{
    observer->close(guarded(file)->observed);
    return guarded(file)->system->xClose(file);
}

static void observe(sqlite3_file *file, const char *database, bool is_wal)
{
    struct guarded_file *f = guarded(file);

    *f = (struct guarded_file){.methods = *file->pMethods,
                               .system = file->pMethods,
                               .observed = observer->open(database, is_wal)};
    f->methods.xClose = observed_close;
    if (is_wal)
        f->methods.xRead = observed_wal_read;
    else
        f->methods.xShmMap = observed_map;
    if (f->observed != NULL)
        file->pMethods = &f->methods;
}

// --- the VFS ---

static int guarded_close(sqlite3_file *file)
{
    struct page_guard *g = guarded(file)->guard;
    int rc = guarded(file)->system->xClose(file);

    page_guard_release(g);
    return rc;
}

// Takes the reference to `g`.
static void attach(sqlite3_file *file, struct page_guard *g, bool is_wal)
{
    struct guarded_file *f = guarded(file);

    *f = (struct guarded_file){.methods = *file->pMethods, .system = file->pMethods, .guard = g};
    f->methods.xClose = guarded_close;
    f->methods.xRead = is_wal ? wal_read : database_read;
    f->methods.xWrite = is_wal ? wal_write : database_write;
    if (!is_wal) {
        f->methods.xTruncate = database_truncate;
        f->methods.xFileSize = database_size;
    }
    file->pMethods = &f->methods;
}

static int guarded_open(sqlite3_vfs *vfs, const char *path, sqlite3_file *file, int flags, int *out)
{
    bool is_wal = (flags & SQLITE_OPEN_WAL) != 0;
    int rc = system_vfs->xOpen(system_vfs, path, file, flags, out), reason = errno;
    const char *database = is_wal ? sqlite3_filename_database(path) : path;
    bool may_guard = path != NULL && (is_wal || (flags & SQLITE_OPEN_MAIN_DB));
    struct db_capture *c = may_guard ? capture_of_database(database) : NULL;
    struct stat identity = {0};

    (void)vfs;
    if (c == NULL) {
        if (observer != NULL && may_guard && rc == SQLITE_OK)
            observe(file, database, is_wal);
        errno = reason;
        return rc;
    }
    (void)stat(database, &identity);
    pthread_mutex_lock(&registry_lock);
    struct page_guard *g = acquire(c, strrchr(database, '/') + 1, &identity);

    pthread_mutex_unlock(&registry_lock);
    capture_release(c);
    int verdict = guards_inode(g, &identity) ? SQLITE_OK : page_guard_check_name(g);

    if (rc == SQLITE_OK)
        attach(file, g, is_wal);
    else
        page_guard_release(g);
    errno = reason;
    return verdict != SQLITE_OK ? verdict : rc; // SQLite closes a file that has methods
}

void page_guard_install(void)
{
    static sqlite3_vfs vfs;

    system_vfs = sqlite3_vfs_find(NULL);
    ASSERT(system_vfs != NULL && system_vfs->szOsFile % (int)sizeof(void *) == 0);
    vfs = *system_vfs;
    vfs.zName = "leat-guarded";
    vfs.szOsFile += (int)sizeof(struct guarded_file);
    vfs.xOpen = guarded_open;
    (void)sqlite3_vfs_register(&vfs, 1);
}
