// SPDX-License-Identifier: Apache-2.0
//
// A registry of captured directories, and consistent cuts through the commits of each.
//
// The WALs are the queue. A commit only moves its file's count of frames, under the directory's
// lock. A cut copies all counts and `versions` under that lock, so it is a prefix of one order of
// all commits. The queue therefore takes no memory, however far the shipper falls behind.
#include "runtime/db/db_capture.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/crc32c.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_rank.h"
#include "runtime/base/minmax.h"
#include "runtime/db/commit_gate.h"
#include "runtime/db/db_capture_internal.h"

static pthread_mutex_t registry_lock = PTHREAD_MUTEX_INITIALIZER;
static struct link registry = {&registry, &registry};
static atomic_int n_registered; // read without the lock, so that other jobs pay nothing

bool db_capture_is_file_name(const char *name)
{
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789");

    return n > 0 && n + sizeof ".db" <= CHANGE_NAME_SIZE && strcmp(name + n, ".db") == 0 &&
           strcmp(name, DB_CURRENT_LINK) != 0;
}

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return slash != NULL ? slash + 1 : path;
}

static bool is_same_inode(const struct stat *a, const struct stat *b)
{
    return a->st_dev == b->st_dev && a->st_ino == b->st_ino;
}

// Returns the capture of a directory, however its path is spelled. The caller locks the registry.
static struct db_capture *find_registered(const char *directory, const struct stat *identity)
{
    for (struct link *l = registry.next; l != &registry; l = l->next) {
        struct db_capture *c = container_of(l, struct db_capture, in_registry);
        struct stat now;

        // A directory that was deleted may have left its inode to another.
        if (strcmp(c->directory, directory) == 0 ||
            (c->real_directory != NULL && strcmp(c->real_directory, directory) == 0) ||
            (is_same_inode(&c->identity, identity) && stat(c->directory, &now) == 0 &&
             is_same_inode(&now, identity)))
            return c;
    }
    return NULL;
}

// Returns a reference to the capture of the directory that contains `path`, or NULL.
static struct db_capture *capture_of(const char *path)
{
    if (n_registered == 0)
        return NULL;
    int length = (int)(name_of(path) - path);
    char *directory = length > 0 ? heap_printf("%.*s", length - 1, path) : heap_printf(".");
    struct stat identity = {0};

    (void)stat(directory, &identity);
    pthread_mutex_lock(&registry_lock);
    struct db_capture *c = find_registered(directory, &identity);

    if (c != NULL)
        c->references++;
    pthread_mutex_unlock(&registry_lock);
    heap_free(directory);
    return c;
}

struct db_capture *capture_of_database(const char *path)
{
    return n_registered > 0 && db_capture_is_file_name(name_of(path)) ? capture_of(path) : NULL;
}

void capture_release(struct db_capture *c)
{
    if (c == NULL || --c->references > 0)
        return;
    ASSERT(c->n_files == 0 && c->n_cut == 0);
    commit_gate_release(c->source.gate);
    pthread_cond_destroy(&c->changed);
    pthread_mutex_destroy(&c->lock);
    pthread_mutex_destroy(&c->opening);
    pthread_mutex_destroy(&c->reporting);
    buf_deinit(&c->versions);
    buf_deinit(&c->cut_versions);
    heap_free(c->files);
    heap_free(c->directory);
    heap_free(c->real_directory);
    heap_free(c);
}

struct commit_gate *commit_gate_of(const char *path)
{
    struct db_capture *c = capture_of(path);
    struct commit_gate *gate = c != NULL ? commit_gate_retain(c->source.gate) : NULL;

    capture_release(c);
    return gate;
}

int64_t capture_note_commit(struct db_capture *c)
{
    int64_t commit = commit_gate_advance(c->source.gate);

    if (c->uncut_since_ns != 0)
        return commit;
    c->uncut_since_ns = clock_mono_ns(clock_system());
    if (c->unconfirmed_since_ns == 0)
        c->unconfirmed_since_ns = c->uncut_since_ns;
    if (c->wake != NULL)
        c->wake(c->arg);
    return commit;
}

void capture_report_damage(struct db_capture *c, const char *what)
{
    lock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
    if (c->damage.code == 0)
        err_set(&c->damage, LEAT_ECORRUPT, "%s", what);
    commit_gate_fail(c->source.gate, what);
    if (c->wake != NULL)
        c->wake(c->arg);
    unlock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
}

int db_capture_damage(struct db_capture *c, struct err *e)
{
    lock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
    int rc = c->damage.code != 0 ? err_set(e, LEAT_ECORRUPT, "%s", c->damage.text) : 0;

    unlock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
    return rc;
}

// --- the set of files; the callers hold `opening` ---

static struct captured_file *find_file(const struct db_capture *c, const char *name)
{
    for (size_t i = 0; i < c->n_files; i++)
        if (strcmp(c->files[i]->name, name) == 0)
            return c->files[i];
    return NULL;
}

static void remove_file(struct db_capture *c, struct captured_file *f)
{
    size_t kept = 0;

    page_guard_disclaim(f->guard);
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    for (size_t i = 0; i < c->n_files; i++)
        if (c->files[i] != f)
            c->files[kept++] = c->files[i];
    c->n_files = kept;
    (void)capture_note_commit(c);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    captured_file_release(f);
}

static int add_file(struct db_capture *c, const char *name, const struct page_checksums *known,
                    bool is_new, struct err *e)
{
    struct captured_file *f;
    int rc = captured_file_open(c, name, known, &f, e);

    if (rc != 0)
        return rc;
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    f->checkpointed = c->last_trailer;
    f->id = is_new ? capture_note_commit(c) : 0;
    ARRAY_PUSH(c->files, c->n_files, c->cap_files, f);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    return 0;
}

// Returns a reference to the file at `path`, which is added if it is new or was replaced.
static int acquire_file(struct db_capture *c, const char *path, struct captured_file **out,
                        struct err *e)
{
    struct stat identity;

    lock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    int rc = commit_gate_check(c->source.gate, INT64_MAX, e) == LEAT_EFENCED ? LEAT_EFENCED : 0;
    struct captured_file *f = rc == 0 ? find_file(c, name_of(path)) : NULL;

    if (f != NULL && stat(path, &identity) == 0 && !is_same_inode(&identity, &f->identity)) {
        remove_file(c, f);
        f = NULL;
    }
    if (rc == 0 && f == NULL)
        rc = add_file(c, name_of(path), NULL, true, e);
    *out = rc == 0 ? find_file(c, name_of(path)) : NULL;
    if (*out != NULL)
        (*out)->references++;
    unlock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    return rc;
}

int db_capture_attach(struct db *db, const char *path, struct err *e)
{
    struct db_capture *c = capture_of_database(path);

    if (c == NULL)
        return 0;
    int rc = acquire_file(c, path, &db->vfs->captured, e);

    if (db->vfs->captured != NULL) {
        lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
        db->vfs->captured->connections++;
        unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    }
    capture_release(c);
    return rc;
}

void db_capture_detach(struct db *db)
{
    struct captured_file *f = db->vfs != NULL ? db->vfs->captured : NULL;

    if (f == NULL)
        return;
    ASSERT(!db->vfs->is_writing);
    lock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    f->connections--;
    unlock_ranked(&f->capture->lock, LOCK_RANK_CAPTURE);
    captured_file_release(f);
}

void db_capture_forget(const char *path)
{
    struct db_capture *c = capture_of(path);

    if (c == NULL)
        return;
    lock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    struct captured_file *f = find_file(c, name_of(path));

    if (f != NULL)
        remove_file(c, f);
    unlock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    capture_release(c);
}

int db_capture_adopt(const char *path, int64_t ms, struct err *e)
{
    struct db_capture *c = capture_of(path);
    struct captured_file *f = NULL;
    int rc = c != NULL ? acquire_file(c, path, &f, e) : 0;

    if (f != NULL) {
        int64_t deadline = cond_deadline(ms);

        lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
        while (c->complete_commit < f->id)
            if (!cond_wait_until(&c->changed, &c->lock, deadline))
                break;
        rc = c->complete_commit < f->id ? LEAT_EAGAIN : 0;
        unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
        captured_file_release(f);
    }
    capture_release(c);
    return rc;
}

bool db_capture_read_versions(const char *path, struct buf *text)
{
    struct db_capture *c = capture_of(path);

    if (c == NULL)
        return false;
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    buf_append_bytes(text, buf_bytes(&c->versions));
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    capture_release(c);
    return true;
}

// The commit is numbered before the rename, so that the ticket of whoever reads the new file covers
// it. The lock keeps a cut from falling between the two.
bool db_capture_rename_versions(const char *from, const char *path, struct bytes text)
{
    struct db_capture *c = capture_of(path);

    if (c == NULL)
        return rename(from, path) == 0;
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    (void)capture_note_commit(c);
    bool renamed = rename(from, path) == 0;
    int reason = errno;

    if (renamed) {
        buf_clear(&c->versions);
        buf_append_bytes(&c->versions, text);
    }
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    capture_release(c);
    errno = reason;
    return renamed;
}

// --- cuts ---

static struct db_capture *capture_from(struct change_source *s)
{
    return container_of(s, struct db_capture, source);
}

static void drop_cut(struct db_capture *c)
{
    while (c->n_cut > 0)
        captured_file_release(c->cut_files[--c->n_cut]);
    heap_free(c->cut_files);
    heap_free(c->cut_entries);
    c->cut_files = NULL;
    c->cut_entries = NULL;
}

// Takes a reference to each current file. The caller holds the lock.
static void hold_files(struct db_capture *c)
{
    ASSERT(c->n_cut == 0);
    c->cut_files = heap_alloc((c->n_files + 1) * sizeof(struct captured_file *));
    for (; c->n_cut < c->n_files; c->n_cut++) {
        c->cut_files[c->n_cut] = c->files[c->n_cut];
        c->files[c->n_cut]->references++;
    }
}

static int source_cut(struct change_source *s, struct change_cut *out, struct err *e)
{
    struct db_capture *c = capture_from(s);

    drop_cut(c);
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    hold_files(c);
    c->cut_entries = heap_zalloc((c->n_cut + 1) * sizeof *c->cut_entries);
    for (size_t i = 0; i < c->n_cut; i++) {
        struct captured_file *f = c->cut_files[i];

        f->cut = f->committed;
        c->cut_entries[i] = (struct change_file){.id = f->id, .pages = f->pages};
        c->cut_entries[i].has_small_pages = f->page_bytes == SMALL_PAGE_BYTES;
        memcpy(c->cut_entries[i].name, f->name, sizeof f->name);
    }
    buf_clear(&c->cut_versions);
    buf_append_bytes(&c->cut_versions, buf_bytes(&c->versions));
    c->cut_commit = commit_gate_ticket(s->gate);
    c->uncut_since_ns = 0;
    c->is_awaited = false;
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);

    // A commit that follows a failed read may be a consequence of it.
    int rc = db_capture_damage(c, e);

    for (size_t i = 0; i < c->n_cut && rc == 0; i++) {
        struct captured_file *f = c->cut_files[i];

        // A restart of the WAL zeroes both counts, but only while they are equal.
        lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
        uint32_t from = f->confirmed, to = f->cut;

        unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
        rc = captured_file_list_changes(f, from, to, e);
        c->cut_entries[i].changed = f->after.pages;
        c->cut_entries[i].n_changed = f->after.n;
        while (c->cut_entries[i].n_changed > 0 &&
               f->after.pages[c->cut_entries[i].n_changed - 1] > c->cut_entries[i].pages)
            c->cut_entries[i].n_changed--;
    }
    *out =
        (struct change_cut){c->cut_commit, c->cut_entries, c->n_cut, buf_bytes(&c->cut_versions)};
    return rc;
}

static int source_read(struct change_source *s, size_t file, uint32_t page, enum change_side side,
                       uint8_t out[CHANGE_PAGE_BYTES], struct err *e)
{
    ASSERT(file < capture_from(s)->n_cut);
    capture_from(s)->pages_read++;
    return captured_file_read(capture_from(s)->cut_files[file], page, side, out, e);
}

static void source_confirm(struct change_source *s, int64_t trailer)
{
    struct db_capture *c = capture_from(s);

    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    c->last_trailer = trailer;
    c->unconfirmed_since_ns = c->uncut_since_ns;
    for (size_t i = 0; i < c->n_cut; i++)
        captured_file_confirm(c->cut_files[i]);
    pthread_cond_broadcast(&c->changed);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    drop_cut(c);
}

// --- the shipper's interface ---

static void close_files(struct db_capture *c)
{
    drop_cut(c);
    lock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    lock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
    c->wake = NULL;
    unlock_ranked(&c->reporting, LOCK_RANK_CAPTURE_REPORTING);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    while (c->n_files > 0)
        remove_file(c, c->files[0]);
    unlock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
}

static int register_capture(struct db_capture *c, struct err *e)
{
    int rc = 0;

    pthread_mutex_lock(&registry_lock);
    if (find_registered(c->directory, &c->identity) != NULL) {
        rc = err_set(e, LEAT_ELOCKED, "%s is already being replicated", c->directory);
    } else {
        list_push(&registry, &c->in_registry);
        n_registered++;
    }
    pthread_mutex_unlock(&registry_lock);
    return rc;
}

static void unregister_capture(struct db_capture *c)
{
    pthread_mutex_lock(&registry_lock);
    list_remove(&c->in_registry);
    n_registered--;
    pthread_mutex_unlock(&registry_lock);
}

// Opens the files of a registered capture.
static int add_first_files(struct db_capture *c, const struct db_capture_options *o, struct err *e)
{
    int rc = 0;

    lock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    for (const char *const *name = o->names; *name != NULL && rc == 0; name++)
        if (db_capture_is_file_name(*name))
            rc = add_file(c, *name, directory_checksums_find(o->checksums, *name), false, e);
    for (size_t i = 0; o->checksums != NULL && i < o->checksums->n && rc == 0; i++)
        if (find_file(c, o->checksums->files[i].name) == NULL)
            rc = err_set(e, LEAT_ECORRUPT, "%s/%s was removed", c->directory,
                         o->checksums->files[i].name);
    unlock_ranked(&c->opening, LOCK_RANK_CAPTURE_OPENING);
    return db_capture_damage(c, e) != 0 ? LEAT_ECORRUPT : rc;
}

int db_capture_start(const struct db_capture_options *o, struct db_capture **out, struct err *e)
{
    struct db_capture *c = heap_zalloc(sizeof *c);
    char resolved[PATH_MAX];

    c->source = (struct change_source){commit_gate_new(), source_cut, source_read, source_confirm};
    c->references = 1;
    c->directory = heap_printf("%s", o->directory);
    c->real_directory = realpath(o->directory, resolved) != NULL ? heap_strdup(resolved) : NULL;
    c->wait_ms = o->wait_ms;
    c->last_trailer = c->complete_commit = -1;
    pthread_mutex_init(&c->opening, NULL);
    pthread_mutex_init(&c->lock, NULL);
    pthread_mutex_init(&c->reporting, NULL);
    cond_init(&c->changed);
    buf_append_bytes(&c->versions, o->versions);
    (void)capture_note_commit(c);
    c->wake = o->wake;
    c->arg = o->arg;
    int rc = stat(c->directory, &c->identity) == 0 ? 0 : err_errno(e, errno, "%s", c->directory);

    if (rc == 0)
        rc = register_capture(c, e);
    if (rc == 0 && (rc = add_first_files(c, o, e)) != 0)
        unregister_capture(c);
    *out = rc == 0 ? c : NULL;
    if (rc != 0) {
        close_files(c);
        capture_release(c);
    }
    return rc;
}

void db_capture_stop(struct db_capture *c)
{
    ASSERT(commit_gate_check(c->source.gate, INT64_MAX, NULL) == LEAT_EFENCED);
    close_files(c);
    unregister_capture(c);
    capture_release(c);
}

struct change_source *db_capture_source(struct db_capture *c)
{
    return &c->source;
}

void db_capture_status(struct db_capture *c, struct db_capture_status *out)
{
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    *out = (struct db_capture_status){.is_awaited = c->is_awaited, .checkpointed = c->last_trailer};
    if (c->unconfirmed_since_ns != 0)
        out->unconfirmed_ms = (clock_mono_ns(clock_system()) - c->unconfirmed_since_ns) / 1000000;
    for (size_t i = 0; i < c->n_files; i++) {
        const struct captured_file *f = c->files[i];

        out->unconfirmed_bytes += (int64_t)(f->committed - f->confirmed) * f->page_bytes;
        out->checkpointed = min_i64(out->checkpointed, f->checkpointed);
    }
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
}

void db_capture_note_complete(struct db_capture *c)
{
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    c->complete_commit = c->cut_commit;
    pthread_cond_broadcast(&c->changed);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
}

void db_capture_checkpoint(struct db_capture *c)
{
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    hold_files(c);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    for (size_t i = 0; i < c->n_cut; i++)
        captured_file_checkpoint(c->cut_files[i]);
    drop_cut(c);
}

// A file that cannot be opened now does not count as different, unless it is missing.
static bool file_differs(const char *path, struct bytes text)
{
    FILE *file = fopen(path, "re");
    bool differs = file == NULL && errno == ENOENT && text.n > 0;

    for (size_t i = 0; file != NULL && !differs && i <= text.n; i++)
        differs = fgetc(file) != (i < text.n ? text.p[i] : EOF);
    if (file != NULL)
        (void)fclose(file);
    return differs;
}

// Compares the file `versions`, which other processes read, with the captured text. Commits must
// not wait for that read, so it holds the lock only to rule out a concurrent rename.
static void scrub_versions(struct db_capture *c)
{
    char *path = heap_printf("%s/versions", c->directory);
    bool differs = file_differs(path, buf_bytes(&c->cut_versions));
    struct err e;

    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    differs = differs && file_differs(path, buf_bytes(&c->versions));
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    if (differs && !fail_switch("keeps_damaged_pages")) {
        err_set(&e, LEAT_ECORRUPT, "%s was changed or removed", path);
        capture_report_damage(c, e.text);
    }
    heap_free(path);
}

bool db_capture_scrub(struct db_capture *c, bool restart)
{
    uint32_t pages = SCRUB_STEP_PAGES;

    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    hold_files(c);
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    for (size_t i = 0; i < c->n_cut; i++) {
        if (restart)
            c->cut_files[i]->scrubbed = 0;
        if (pages > 0)
            pages = captured_file_scrub(c->cut_files[i], pages);
    }
    drop_cut(c);
    if (pages > 0)
        scrub_versions(c);
    return pages > 0;
}

void db_capture_checksums(struct db_capture *c, struct directory_checksums *out)
{
    lock_ranked(&c->lock, LOCK_RANK_CAPTURE);
    for (size_t i = 0; i < c->n_files; i++)
        page_guard_export(c->files[i]->guard, directory_checksums_add(out, c->files[i]->name));
    page_checksums_set(directory_checksums_add(out, CAPTURE_VERSIONS), 1,
                       crc32c(buf_bytes(&c->versions)));
    unlock_ranked(&c->lock, LOCK_RANK_CAPTURE);
}
