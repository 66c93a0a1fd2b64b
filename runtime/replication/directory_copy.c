// SPDX-License-Identifier: Apache-2.0
//
// Page-level redo with incremental checksums. A file's checksums are either unknown, or those of
// what was last scanned or written, page by page. Their sum is compared with the trailer's. So a
// page that the disk has damaged shows at the next trailer after it is changed, in the next scrub,
// or when an owner reads it.
#include "runtime/replication/directory_copy.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_capture.h"
#include "runtime/replication/base_file.h"

#define STANDBY_SUFFIX ".standby"
#define DISCARDED_SUFFIX ".discarded"

enum { PAGE = SHIPMENT_PAGE_BYTES, SCAN_READ_BYTES = 64 * PAGE, SCAN_STEP_BYTES = 4096 * PAGE };

struct copy_file {
    char name[SHIPMENT_NAME_SIZE];
    struct fs_file *handle; // NULL until the file is used, and again after a sync
    int64_t size;
    bool unsynced;
    bool has_checksum;
    bool is_suspect; // whether an image has contradicted the file since its last scan
    // The checksums of all pages, or without `has_checksum` of those that are scanned; and their
    // sum.
    struct page_checksums pages;
    uint64_t checksum;
    uint32_t scrubbed; // the pages that the current pass has read
};

struct directory_copy {
    struct fs *fs;
    const char *directory;
    struct copy_file *files;
    size_t n_files, cap_files;
    bool names_unsynced; // whether a file was created, renamed or deleted since the last sync
    struct buf path;
};

// --- names ---

enum entry_kind { ENTRY_DATABASE, ENTRY_STANDBY, ENTRY_WAL, ENTRY_VERSIONS, ENTRY_LINK };

struct entry {
    enum entry_kind kind;
    char name[SHIPMENT_NAME_SIZE]; // the name without the suffix
    const char *suffix;
};

struct listing {
    struct entry *entries;
    size_t n, cap;
};

static int add_entry(void *arg, const char *name)
{
    static const struct entry kinds[] = {
        {ENTRY_DATABASE, "", ""}, {ENTRY_STANDBY, "", STANDBY_SUFFIX}, {ENTRY_WAL, "", "-wal"},
        {ENTRY_WAL, "", "-shm"},  {ENTRY_WAL, "", "-journal"},
    };
    struct listing *l = arg;
    size_t n = strlen(name);

    if (strcmp(name, "versions") == 0)
        ARRAY_PUSH(l->entries, l->n, l->cap, ((struct entry){ENTRY_VERSIONS, "versions", ""}));
    if (strcmp(name, DB_CURRENT_LINK) == 0)
        ARRAY_PUSH(l->entries, l->n, l->cap, ((struct entry){ENTRY_LINK, DB_CURRENT_LINK, ""}));
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        struct entry entry = kinds[i];
        size_t stem = n - strlen(entry.suffix);

        if (stem > n || stem >= sizeof entry.name || strcmp(name + stem, entry.suffix) != 0)
            continue;
        memcpy(entry.name, name, stem);
        if (shipment_is_file_name(entry.name))
            ARRAY_PUSH(l->entries, l->n, l->cap, entry);
    }
    return 0;
}

// Lists the files that replication manages. The caller frees the entries, also after an error.
static int list_entries(struct fs *fs, const char *directory, struct listing *out, struct err *e)
{
    *out = (struct listing){0};
    int rc = fs->list(fs, directory, add_entry, out, e);

    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// Returns a path that is valid until the next call.
static const char *path_of(struct directory_copy *c, const char *name, const char *suffix)
{
    buf_clear(&c->path);
    buf_printf(&c->path, "%s/%s%s", c->directory, name, suffix);
    return buf_cstr(&c->path);
}

static int has_entry(struct fs *fs, const char *directory, enum entry_kind kind, struct err *e)
{
    struct listing l;
    int rc = list_entries(fs, directory, &l, e);

    for (size_t i = 0; rc == 0 && i < l.n; i++)
        rc = l.entries[i].kind == kind;
    heap_free(l.entries);
    return rc;
}

int directory_copy_has_databases(struct fs *fs, const char *directory, struct err *e)
{
    return has_entry(fs, directory, ENTRY_DATABASE, e);
}

int directory_copy_has_standby_files(struct fs *fs, const char *directory, struct err *e)
{
    return has_entry(fs, directory, ENTRY_STANDBY, e);
}

int directory_copy_stamp(struct fs *fs, const char *directory, uint64_t *out, struct err *e)
{
    struct directory_copy c = {.directory = directory};
    struct listing l;
    int rc = list_entries(fs, directory, &l, e);

    *out = 0;
    for (size_t i = 0; rc == 0 && i < l.n; i++) {
        const struct entry *entry = &l.entries[i];
        struct fs_stat stat = {0};

        if (entry->kind != ENTRY_DATABASE && entry->kind != ENTRY_STANDBY)
            continue;
        rc = fs->look(fs, path_of(&c, entry->name, entry->suffix), &stat, e);
        int64_t facts[] = {(int64_t)stat.inode, stat.size, stat.modified_ms};
        *out += bytes_hash(bytes_of(facts, sizeof facts), bytes_hash(bytes_str(entry->name), 0));
    }
    *out |= 1;
    buf_deinit(&c.path);
    heap_free(l.entries);
    return rc;
}

// --- discarded copies ---

int directory_copy_set_aside(struct fs *fs, const char *directory, struct err *e)
{
    struct directory_copy c = {.directory = directory};
    struct listing l;
    int rc = list_entries(fs, directory, &l, e);
    bool renamed = false;

    for (size_t i = 0; rc == 0 && i < l.n; i++) {
        const struct entry *entry = &l.entries[i];
        char *to = heap_printf("%s/%s%s" DISCARDED_SUFFIX, directory, entry->name,
                               entry->kind == ENTRY_WAL ? entry->suffix : "");

        if (strcmp(entry->suffix, "-shm") != 0 && entry->kind != ENTRY_LINK &&
            fs->look(fs, to, &(struct fs_stat){0}, NULL) == LEAT_ENOTFOUND) {
            rc = fs->rename(fs, path_of(&c, entry->name, entry->suffix), to, e);
            renamed = true;
        }
        heap_free(to);
    }
    if (rc == 0 && renamed)
        rc = fs->sync_dir(fs, directory, e);
    buf_deinit(&c.path);
    heap_free(l.entries);
    return rc;
}

// Appends the name, with its NUL, if it is that of a discarded file.
static int add_discarded(void *arg, const char *name)
{
    const char *suffix = strrchr(name, '.');

    if (suffix != NULL && strcmp(suffix, DISCARDED_SUFFIX) == 0)
        buf_append(arg, name, strlen(name) + 1);
    return 0;
}

int directory_copy_delete_discarded(struct fs *fs, const char *directory, struct err *e)
{
    struct directory_copy c = {.directory = directory};
    struct buf names = BUF_EMPTY;
    int rc = fs->list(fs, directory, add_discarded, &names, e);

    for (size_t at = 0; rc == 0 && at < names.n; at += strlen((char *)names.p + at) + 1)
        rc = fs->unlink(fs, path_of(&c, (char *)names.p + at, ""), e);
    buf_deinit(&names);
    buf_deinit(&c.path);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}

// --- files ---

static struct copy_file *find_file(struct directory_copy *c, const char *name)
{
    for (size_t i = 0; i < c->n_files; i++)
        if (strcmp(c->files[i].name, name) == 0)
            return &c->files[i];
    return NULL;
}

static struct copy_file *add_file(struct directory_copy *c, const char *name, int64_t size)
{
    struct copy_file file = {.size = size, .has_checksum = size == 0};

    snprintf(file.name, sizeof file.name, "%s", name);
    ARRAY_PUSH(c->files, c->n_files, c->cap_files, file);
    return &c->files[c->n_files - 1];
}

static int open_file(struct directory_copy *c, struct copy_file *f, struct err *e)
{
    if (f->handle != NULL)
        return 0;
    return c->fs->open(c->fs, path_of(c, f->name, STANDBY_SUFFIX), FS_WRITE, &f->handle, e);
}

static void close_file(struct directory_copy *c, struct copy_file *f)
{
    c->fs->close(c->fs, f->handle);
    f->handle = NULL;
}

// Opens a file for a change, and creates it if necessary.
static int open_for_change(struct directory_copy *c, const char *name, struct copy_file **out,
                           struct err *e)
{
    *out = find_file(c, name);
    if (*out == NULL) {
        *out = add_file(c, name, 0);
        c->names_unsynced = true;
    }
    (*out)->unsynced = true;
    return open_file(c, *out, e);
}

static int unlink_name(struct directory_copy *c, const char *name, const char *suffix,
                       struct err *e)
{
    c->names_unsynced = true;
    return c->fs->unlink(c->fs, path_of(c, name, suffix), e);
}

static int rename_file(struct directory_copy *c, const char *name, bool to_standby, struct err *e)
{
    char *from = heap_strdup(path_of(c, name, to_standby ? "" : STANDBY_SUFFIX));
    int rc = c->fs->rename(c->fs, from, path_of(c, name, to_standby ? STANDBY_SUFFIX : ""), e);

    c->names_unsynced = true;
    heap_free(from);
    return rc;
}

static int adopt_entry(struct directory_copy *c, const struct entry *entry, struct err *e)
{
    struct fs_stat stat;
    int rc = 0;

    if (entry->kind == ENTRY_WAL && fail_switch("takeover_keeps_wal"))
        return 0;
    // A database beside its standby file was created by a tool that was given the real name.
    if (entry->kind == ENTRY_WAL || entry->kind == ENTRY_VERSIONS || entry->kind == ENTRY_LINK ||
        find_file(c, entry->name) != NULL)
        return unlink_name(c, entry->name, entry->suffix, e);
    if (entry->kind == ENTRY_DATABASE)
        rc = rename_file(c, entry->name, true, e);
    if (rc == 0)
        rc = c->fs->look(c->fs, path_of(c, entry->name, STANDBY_SUFFIX), &stat, e);
    if (rc == 0) // a process that was killed may have left unsynced writes
        add_file(c, entry->name, stat.size)->unsynced = true;
    return rc;
}

int directory_copy_open(struct fs *fs, const char *directory, struct directory_copy **out,
                        struct err *e)
{
    static const enum entry_kind order[] = {ENTRY_LINK, ENTRY_VERSIONS, ENTRY_STANDBY,
                                            ENTRY_DATABASE, ENTRY_WAL};
    struct directory_copy *c = heap_zalloc(sizeof *c);
    struct listing l;
    int rc = list_entries(fs, directory, &l, e);

    *c = (struct directory_copy){.fs = fs, .directory = directory, .names_unsynced = l.n > 0};
    for (size_t k = 0; k < ARRAY_LEN(order); k++)
        for (size_t i = 0; rc == 0 && i < l.n; i++)
            if (l.entries[i].kind == order[k])
                rc = adopt_entry(c, &l.entries[i], e);
    heap_free(l.entries);
    if (rc != 0)
        directory_copy_close(c);
    *out = rc == 0 ? c : NULL;
    return rc;
}

void directory_copy_close(struct directory_copy *c)
{
    if (c == NULL)
        return;
    for (size_t i = 0; i < c->n_files; i++) {
        close_file(c, &c->files[i]);
        page_checksums_deinit(&c->files[i].pages);
    }
    buf_deinit(&c->path);
    heap_free(c->files);
    heap_free(c);
}

// --- redo ---

static int64_t size_of(const struct shipment_file *listed)
{
    return (int64_t)listed->pages * stored_page_bytes(listed->has_small_pages);
}

static int page_bytes_of(const struct copy_file *f)
{
    return stored_page_bytes(f->pages.has_small_pages);
}

static void forget_checksum(struct copy_file *f)
{
    f->has_checksum = f->is_suspect = false;
    f->checksum = 0;
    page_checksums_resize(&f->pages, 0);
}

// Takes the page size from a trailer. It changes if the owner has replaced the file.
static void set_page_size(struct copy_file *f, const struct shipment_file *listed)
{
    if (f->pages.has_small_pages != listed->has_small_pages && f->size > 0)
        forget_checksum(f);
    f->pages.has_small_pages = listed->has_small_pages;
}

static void note_page(struct copy_file *f, uint32_t number, const uint8_t *page)
{
    uint32_t value = stored_page_checksum(number, page, page_bytes_of(f));

    f->checksum += (uint64_t)value - page_checksums_get(&f->pages, number);
    page_checksums_set(&f->pages, number, value);
}

// Reads whole pages. Bytes beyond the file's end are zeros.
static int read_pages(struct directory_copy *c, struct copy_file *f, int64_t position,
                      uint8_t *pages, size_t n, struct err *e)
{
    int64_t got = position < f->size ? c->fs->read(c->fs, f->handle, pages, n, position, e) : 0;

    if (got < 0)
        return (int)got;
    memset(pages + got, 0, n - (size_t)got);
    return 0;
}

int directory_copy_change(struct directory_copy *c, const struct shipment_change *change,
                          const struct shipment_file *listed, struct err *e)
{
    int n = stored_page_bytes(listed->has_small_pages);
    int64_t position = ((int64_t)change->page - 1) * n;
    uint8_t page[PAGE];
    struct copy_file *f;
    int rc = open_for_change(c, change->file, &f, e);

    ASSERT(position >= 0);
    set_page_size(f, listed);
    if (!f->has_checksum || position > f->size)
        forget_checksum(f);
    if (rc == 0 && !change->is_image)
        rc = read_pages(c, f, position, page, (size_t)n, e);
    if (rc != 0)
        return rc;
    shipment_change_apply(change, page);
    if (f->has_checksum)
        note_page(f, change->page, page);
    f->size = max_i64(f->size, position + n);
    return c->fs->write(c->fs, f->handle, page, (size_t)n, position, e);
}

// Notes the checksums of the pages in [from, to).
static int scan_pages(struct directory_copy *c, struct copy_file *f, int64_t from, int64_t to,
                      struct err *e)
{
    uint8_t *pages = heap_alloc((size_t)min_i64(to - from, SCAN_READ_BYTES));
    int rc = 0, size = page_bytes_of(f);

    while (rc == 0 && from < to) {
        size_t n = (size_t)min_i64(to - from, SCAN_READ_BYTES);

        rc = read_pages(c, f, from, pages, n, e);
        for (size_t at = 0; rc == 0 && at < n; at += (size_t)size, from += size)
            note_page(f, (uint32_t)(from / size + 1), pages + at);
    }
    heap_free(pages);
    return rc;
}

static int resize_file(struct directory_copy *c, const struct shipment_file *listed, struct err *e)
{
    struct copy_file *f = find_file(c, listed->name);
    int64_t size = size_of(listed);

    if (f != NULL && f->size == size && f->pages.has_small_pages == listed->has_small_pages)
        return 0;
    int rc = open_for_change(c, listed->name, &f, e);
    set_page_size(f, listed);
    if (!f->has_checksum || size > f->size)
        forget_checksum(f);
    for (; f->pages.pages > listed->pages; page_checksums_resize(&f->pages, f->pages.pages - 1))
        f->checksum -= page_checksums_get(&f->pages, f->pages.pages);
    f->size = size;
    return rc != 0 ? rc : c->fs->truncate(c->fs, f->handle, size, e);
}

static int delete_unlisted(struct directory_copy *c, const struct shipment_trailer *t,
                           bool also_incomplete, struct err *e)
{
    int rc = 0;

    for (size_t i = c->n_files; rc == 0 && i-- > 0;) {
        struct copy_file *f = &c->files[i];
        const struct shipment_file *listed = shipment_trailer_find(t, f->name);

        if (listed != NULL && (listed->complete || !also_incomplete))
            continue;
        close_file(c, f);
        rc = unlink_name(c, f->name, STANDBY_SUFFIX, e);
        page_checksums_deinit(&f->pages);
        *f = c->files[--c->n_files];
    }
    return rc;
}

int directory_copy_conform(struct directory_copy *c, const struct shipment_trailer *t,
                           struct err *e)
{
    int rc = delete_unlisted(c, t, false, e);

    for (size_t i = 0; rc == 0 && i < t->n_files; i++)
        rc = resize_file(c, &t->files[i], e);
    return rc;
}

// --- checksums ---

void directory_copy_trust(struct directory_copy *c, const struct shipment_trailer *t,
                          const struct directory_checksums *stored)
{
    for (size_t i = 0; i < t->n_files; i++) {
        const struct shipment_file *listed = &t->files[i];
        const struct page_checksums *pages = directory_checksums_find(stored, listed->name);
        struct copy_file *f = find_file(c, listed->name);

        if (f != NULL && pages != NULL && listed->complete && f->size == size_of(listed) &&
            pages->pages == listed->pages && page_checksums_sum(pages) == listed->checksum) {
            f->has_checksum = true;
            f->checksum = listed->checksum;
            page_checksums_copy(&f->pages, pages);
        }
    }
}

void directory_copy_checksums(const struct directory_copy *c, struct directory_checksums *out)
{
    for (size_t i = 0; i < c->n_files; i++)
        if (c->files[i].has_checksum)
            page_checksums_copy(directory_checksums_add(out, c->files[i].name), &c->files[i].pages);
}

int directory_copy_needs_no_image(struct directory_copy *c, const struct shipment_change *change,
                                  const struct shipment_file *listed, bool *differs, struct err *e)
{
    struct copy_file *f = find_file(c, listed->name);
    uint8_t page[PAGE], image[PAGE];
    int n = stored_page_bytes(listed->has_small_pages);

    if (!change->is_image || !listed->complete || f == NULL || !f->has_checksum ||
        page_bytes_of(f) != n)
        return 0;
    // A file that shrinks matches only once it is cut.
    int rc = f->size > size_of(listed) ? resize_file(c, listed, e) : 0;
    if (rc != 0 || f->size != size_of(listed) || f->checksum != listed->checksum)
        return rc;
    rc = open_file(c, f, e);
    if (rc == 0)
        rc = read_pages(c, f, ((int64_t)change->page - 1) * n, page, (size_t)n, e);
    if (rc != 0)
        return rc;
    shipment_change_apply(change, image);
    *differs = memcmp(page, image, (size_t)n) != 0;
    f->is_suspect = f->is_suspect || *differs;
    return 1;
}

int directory_copy_scan(struct directory_copy *c, const struct shipment_trailer *t, struct err *e)
{
    for (size_t i = 0; i < t->n_files; i++) {
        struct copy_file *f = find_file(c, t->files[i].name);

        if (f != NULL)
            set_page_size(f, &t->files[i]);
        if (f != NULL && f->is_suspect)
            forget_checksum(f);
        if (f == NULL || f->has_checksum || !t->files[i].complete ||
            f->size != size_of(&t->files[i]))
            continue;
        int64_t from = (int64_t)f->pages.pages * page_bytes_of(f);
        int64_t to = min_i64(f->size, from + SCAN_STEP_BYTES);
        int rc = open_file(c, f, e);
        if (rc == 0 && to > from)
            rc = scan_pages(c, f, from, to, e);
        f->has_checksum = rc == 0 && to == f->size;
        return rc != 0 ? rc : 1;
    }
    return 0;
}

const char *directory_copy_mismatch(struct directory_copy *c, const struct shipment_trailer *t)
{
    for (size_t i = 0; i < t->n_files; i++) {
        const struct shipment_file *listed = &t->files[i];
        const struct copy_file *f = find_file(c, listed->name);

        if (listed->complete && (f == NULL || !f->has_checksum || f->is_suspect ||
                                 f->size != size_of(listed) || f->checksum != listed->checksum))
            return listed->name;
    }
    return NULL;
}

// --- scrubbing ---

// Compares the pages in (from, to] with their checksums. It opens the file by its name, to notice
// one that was removed or replaced.
static int compare_pages(struct fs *fs, const char *path, const struct page_checksums *expected,
                         uint32_t from, uint32_t to, struct err *e)
{
    struct fs_file *file;
    int rc = fs->open(fs, path, FS_READ, &file, e);

    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? err_set(e, LEAT_ECORRUPT, "%s was removed", path) : rc;
    if (fs->bypass_cache != NULL)
        fs->bypass_cache(fs, file);
    uint8_t *pages = heap_alloc(SCAN_READ_BYTES);
    int size = stored_page_bytes(expected->has_small_pages);

    while (rc == 0 && from < to) {
        int64_t n = min_i64((int64_t)(to - from) * size, SCAN_READ_BYTES);
        int64_t got = fs->read(fs, file, pages, (size_t)n, (int64_t)from * size, e);

        if (got < n)
            rc = err_set(e, LEAT_ECORRUPT, "%s %s", path,
                         got < 0 ? "could not be read" : "was shortened");
        for (int64_t at = 0; rc == 0 && at < n; at += size) {
            uint32_t value = page_checksums_get(expected, ++from);

            if (value != 0 && value != stored_page_checksum(from, pages + at, size))
                rc = err_set(e, LEAT_ECORRUPT, "%s did not match the checksum in page %u", path,
                             from);
        }
    }
    heap_free(pages);
    fs->close(fs, file);
    return rc;
}

int directory_copy_scrub(struct directory_copy *c, bool restart, struct err *e)
{
    int64_t left = SCRUB_STEP_PAGES;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->n_files; i++) {
        struct copy_file *f = &c->files[i];
        uint32_t from = restart ? 0 : f->scrubbed;
        uint32_t to = f->has_checksum ? (uint32_t)min_i64(f->pages.pages, from + left) : 0;

        f->scrubbed = (uint32_t)max_i64(from, to);
        left -= f->scrubbed - from;
        if (to > from)
            rc = compare_pages(c->fs, path_of(c, f->name, STANDBY_SUFFIX), &f->pages, from, to, e);
    }
    return rc != 0 ? rc : left > 0;
}

int directory_copy_compare(struct fs *fs, const char *directory,
                           const struct directory_checksums *expected, struct err *e)
{
    struct directory_copy c = {.directory = directory};
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < expected->n; i++) {
        const struct file_checksums *f = &expected->files[i];
        const char *path = path_of(&c, f->name, STANDBY_SUFFIX);

        if (!shipment_is_file_name(f->name))
            continue;
        if (fs->look(fs, path, &(struct fs_stat){0}, NULL) == LEAT_ENOTFOUND)
            path = path_of(&c, f->name, "");
        rc = compare_pages(fs, path, &f->table, 0, f->table.pages, e);
    }
    buf_deinit(&c.path);
    return rc;
}

// --- durability ---

int directory_copy_sync(struct directory_copy *c, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < c->n_files; i++) {
        struct copy_file *f = &c->files[i];

        if (f->unsynced)
            rc = open_file(c, f, e);
        if (rc == 0 && f->unsynced)
            rc = c->fs->sync(c->fs, f->handle, e);
        f->unsynced = false;
        close_file(c, f);
    }
    if (rc == 0 && c->names_unsynced)
        rc = c->fs->sync_dir(c->fs, c->directory, e);
    c->names_unsynced = false;
    return rc;
}

// Deletes what an owner would use, and the copy does not have: SQLite would recover a stale WAL.
static int delete_strays(struct directory_copy *c, struct err *e)
{
    struct listing l;
    int rc = list_entries(c->fs, c->directory, &l, e);

    for (size_t i = 0; rc == 0 && i < l.n && !fail_switch("takeover_keeps_wal"); i++)
        if (l.entries[i].kind != ENTRY_STANDBY)
            rc = unlink_name(c, l.entries[i].name, l.entries[i].suffix, e);
    heap_free(l.entries);
    return rc;
}

int directory_copy_publish(struct directory_copy *c, const struct shipment_trailer *t,
                           struct err *e)
{
    int rc = delete_unlisted(c, t, true, e);

    if (rc == 0)
        rc = delete_strays(c, e);
    if (rc == 0 && t->versions.n > 0)
        rc = base_file_store(c->fs, path_of(c, "versions", ""), buf_bytes(&t->versions), e);
    bool names_changed = c->names_unsynced || t->versions.n > 0 || c->n_files > 0;
    c->names_unsynced = false; // one sync of the directory, after the renames, is enough
    if (rc == 0)
        rc = directory_copy_sync(c, e);
    for (size_t i = 0; rc == 0 && i < c->n_files; i++)
        rc = rename_file(c, c->files[i].name, false, e);
    return rc == 0 && names_changed ? c->fs->sync_dir(c->fs, c->directory, e) : rc;
}
