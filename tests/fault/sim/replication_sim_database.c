// SPDX-License-Identifier: Apache-2.0
//
// A model of SQLite in WAL mode. States are persistent data structures in the history's arena.
// Database files on the simulated disk hold real pages. A WAL holds only the address of the file's
// newest state, which is all that its frames would amount to.
#include <stdio.h>

#include "runtime/base/minmax.h"
#include "runtime/db/commit_gate.h"
#include "runtime/replication/base_file.h"
#include "tests/fault/sim/replication_sim.h"

enum { PAGE = CHANGE_PAGE_BYTES };

struct path {
    char text[64];
};

static struct path path_of(const char *name, const char *suffix)
{
    struct path p;

    snprintf(p.text, sizeof p.text, SIM_DIRECTORY "/%s%s", name, suffix);
    return p;
}

static void *copy_of(struct sim *s, const void *original, size_t n)
{
    return memcpy(arena_alloc(&s->arena, n), original, n);
}

// Returns a page with a few runs of new bytes, which may lie in different sectors.
static const struct sim_page *changed_page(struct sim *s, const struct sim_page *old, bool in_wal)
{
    struct sim_page *page =
        old != NULL ? copy_of(s, old, sizeof *old) : arena_zalloc(&s->arena, sizeof *page);

    page->through_wal = in_wal;
    for (int runs = 1 + sim_below(s, 3); runs > 0; runs--) {
        uint64_t value = random_next(&s->random);

        // Few positions, so that later commits often overwrite earlier ones.
        memcpy(page->bytes + (size_t)sim_below(s, 16) * (SMALL_PAGE_BYTES / 16), &value,
               sizeof value);
    }
    return page;
}

// --- the disk ---

static bool store(struct sim_node *n, struct path path, struct bytes contents)
{
    struct fs *fs = fs_fake_fs(n->disk);

    return base_file_store(fs, path.text, contents, NULL) == 0 &&
           fs->sync_dir(fs, SIM_DIRECTORY, NULL) == 0;
}

static bool delete_file(struct sim_node *n, struct path path)
{
    struct fs *fs = fs_fake_fs(n->disk);

    return fs->unlink(fs, path.text, NULL) == 0;
}

// Writes the pages of `file` that differ from `old`, which may be NULL, and syncs.
static bool write_pages(struct sim_node *n, const struct sim_file *file, const struct sim_file *old)
{
    struct fs *fs = fs_fake_fs(n->disk);
    struct fs_file *handle;

    if (fs->open(fs, path_of(file->name, "").text, FS_WRITE, &handle, NULL) != 0)
        return false;
    size_t size = sim_page_bytes(file);
    bool ok = true;
    for (uint32_t i = 0; ok && i < file->n_pages; i++)
        if (old == NULL || i >= old->n_pages || old->pages[i] != file->pages[i])
            ok = fs->write(fs, handle, file->pages[i]->bytes, size, (int64_t)(i * size), NULL) == 0;
    ok = ok && fs->truncate(fs, handle, (int64_t)(file->n_pages * size), NULL) == 0 &&
         fs->sync(fs, handle, NULL) == 0;
    fs->close(fs, handle);
    return ok;
}

struct wal {
    const struct sim_file *file;
    uintptr_t check; // the complement of `file`, which reveals a torn write
};

// Appends a commit to the WAL, and syncs it.
static bool write_wal(struct sim_node *n, const struct sim_file *file)
{
    struct fs *fs = fs_fake_fs(n->disk);
    struct wal frame = {file, ~(uintptr_t)file};
    struct fs_file *handle;

    if (fs->open(fs, path_of(file->name, "-wal").text, FS_WRITE, &handle, NULL) != 0)
        return false;
    int64_t end = fs->size(fs, handle, NULL) / (int64_t)sizeof frame * (int64_t)sizeof frame;
    bool ok = fs->write(fs, handle, &frame, sizeof frame, end, NULL) == 0 &&
              fs->sync(fs, handle, NULL) == 0 &&
              (end > 0 || fs->sync_dir(fs, SIM_DIRECTORY, NULL) == 0);

    fs->close(fs, handle);
    return ok;
}

static const struct sim_file *read_wal(struct sim_node *n, const char *name)
{
    const struct buf *wal = fs_fake_contents(n->disk, path_of(name, "-wal").text);
    const struct sim_file *newest = NULL;
    struct wal frame;

    for (size_t at = 0; wal != NULL && at + sizeof frame <= wal->n; at += sizeof frame) {
        memcpy(&frame, wal->p + at, sizeof frame);
        if (frame.check == ~(uintptr_t)frame.file)
            newest = frame.file;
    }
    return newest;
}

static struct sim_file *read_file(struct sim_node *n, const char *name)
{
    const struct buf *contents = fs_fake_contents(n->disk, path_of(name, "").text);
    struct sim_file *file = arena_zalloc(&n->sim->arena, sizeof *file);

    snprintf(file->name, sizeof file->name, "%s", name);
    file->n_pages = (uint32_t)min_i64((int64_t)(contents->n / sim_page_bytes(file)), SIM_PAGES);
    for (uint32_t i = 0; i < file->n_pages; i++) {
        struct sim_page *page = arena_zalloc(&n->sim->arena, sizeof *page);

        page->through_wal = false;
        memcpy(page->bytes, contents->p + i * sim_page_bytes(file), sim_page_bytes(file));
        file->pages[i] = page;
    }
    return file;
}

// Returns the name of the disk's next database, from the index `*i` of its files on.
static const char *next_database(struct sim_node *n, size_t *i)
{
    for (const char *path; (path = fs_fake_name(n->disk, (*i)++)) != NULL;)
        if (shipment_is_file_name(path + sizeof SIM_DIRECTORY))
            return path + sizeof SIM_DIRECTORY;
    return NULL;
}

struct sim_state *sim_database_read(struct sim_node *n)
{
    struct sim_state *state = arena_zalloc(&n->sim->arena, sizeof *state);
    const struct buf *versions = fs_fake_contents(n->disk, path_of("versions", "").text);
    size_t i = 0, slot = 0;

    for (const char *name; (name = next_database(n, &i)) != NULL && slot < SIM_FILES; slot++) {
        const struct sim_file *in_wal = read_wal(n, name);
        struct sim_file *file =
            in_wal != NULL ? copy_of(n->sim, in_wal, sizeof *in_wal) : read_file(n, name);

        file->id = file->first_write = 0;
        state->files[slot] = file;
    }
    if (versions != NULL && versions->n > 0)
        memcpy(state->versions, versions->p,
               (size_t)min_i64((int64_t)versions->n, sizeof state->versions - 1));
    return state;
}

bool sim_database_open_with_tool(struct sim_node *n, bool writes)
{
    const struct sim_state *state = sim_database_read(n);
    bool changed = false;

    for (int slot = 0; slot < SIM_FILES && state->files[slot] != NULL; slot++) {
        struct sim_file file = *state->files[slot];

        if (writes && file.n_pages > 0)
            file.pages[0] = changed_page(n->sim, file.pages[0], true);
        else if (read_wal(n, file.name) == NULL)
            continue;
        changed = true;
        if (write_pages(n, &file, NULL))
            (void)delete_file(n, path_of(file.name, "-wal"));
    }
    return changed;
}

// --- the capture ---

static struct sim_database *database_of(struct change_source *source)
{
    return container_of(source, struct sim_database, source);
}

// Returns the state that the file in the slot had at the confirmed cut, or NULL if it is new.
static const struct sim_file *confirmed_file(const struct sim_database *d, int slot,
                                             const struct sim_file *file)
{
    const struct sim_file *old = d->confirmed->files[slot];

    return old != NULL && old->id == file->id ? old : NULL;
}

static int source_cut(struct change_source *source, struct change_cut *out, struct err *e)
{
    struct sim_database *d = database_of(source);
    size_t n = 0;

    if (d->has_read_damage)
        return err_set(e, LEAT_ECORRUPT, "a page did not match the checksum");
    d->cut = d->current;
    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = d->cut->files[slot];

        if (file == NULL)
            continue;
        const struct sim_file *old = confirmed_file(d, slot, file);
        struct change_file *entry = &d->cut_files[n];

        *entry = (struct change_file){.id = file->id, .pages = file->n_pages};
        entry->has_small_pages = sim_page_bytes(file) == SMALL_PAGE_BYTES;
        entry->changed = d->changed[n];
        memcpy(entry->name, file->name, sizeof entry->name);
        for (uint32_t i = 0; i < file->n_pages; i++)
            if (old != NULL ? i >= old->n_pages || old->pages[i] != file->pages[i]
                            : file->pages[i]->through_wal)
                d->changed[n][entry->n_changed++] = i + 1;
        d->cut_slots[n++] = slot;
    }
    *out = (struct change_cut){d->cut->ticket, d->cut_files, n, bytes_str(d->cut->versions)};
    return 0;
}

static int source_read(struct change_source *source, size_t index, uint32_t page,
                       enum change_side side, uint8_t out[CHANGE_PAGE_BYTES], struct err *e)
{
    struct sim_database *d = database_of(source);
    int slot = d->cut_slots[index];
    const struct sim_file *file = d->cut->files[slot];

    (void)e;
    if (side == CHANGE_BEFORE)
        file = confirmed_file(d, slot, file);
    ASSERT(file != NULL && page >= 1 && page <= file->n_pages);
    memcpy(out, file->pages[page - 1]->bytes, PAGE);
    return 0;
}

static void source_confirm(struct change_source *source, int64_t trailer)
{
    struct sim_database *d = database_of(source);

    d->confirmed = d->cut;
    d->last_trailer = trailer;
    for (int slot = 0; slot < SIM_FILES; slot++)
        if (d->on_disk[slot] == d->confirmed->files[slot])
            d->checkpointed[slot] = trailer;
}

int64_t sim_database_checkpointed(void *node)
{
    const struct sim_database *d = &((struct sim_node *)node)->database;
    int64_t offset = d->last_trailer;

    for (int slot = 0; slot < SIM_FILES; slot++)
        if (d->current->files[slot] != NULL)
            offset = min_i64(offset, d->checkpointed[slot]);
    return offset;
}

void sim_database_open(struct sim_node *n, const struct sim_state *state)
{
    struct sim_database *d = &n->database;
    struct sim_state *first = copy_of(n->sim, state, sizeof *state);

    ASSERT(d->source.gate == NULL);
    *d = (struct sim_database){
        .source = {commit_gate_new(), source_cut, source_read, source_confirm},
        .current = first,
        .confirmed = first,
        .last_trailer = -1,
    };
    first->ticket = commit_gate_advance(d->source.gate);
    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = first->files[slot];

        d->checkpointed[slot] = -1;
        d->on_disk[slot] = file != NULL && read_wal(n, file->name) == NULL ? file : NULL;
    }
}

void sim_database_close(struct sim_node *n)
{
    struct sim_database *d = &n->database;

    if (d->source.gate == NULL)
        return;
    commit_gate_release(d->source.gate);
    d->source.gate = NULL;
    // A deletion takes effect on the disk at once. If it is lost, the copy lacks a file.
    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = d->current->files[slot];

        if (d->confirmed->files[slot] != NULL && (!file || !confirmed_file(d, slot, file)))
            n->may_rebuild = true;
    }
}

// --- commits ---

static struct sim_state *next_state(struct sim_node *n)
{
    const struct sim_state *parent = n->database.current;
    struct sim_state *state = copy_of(n->sim, parent, sizeof *parent);

    state->parent = parent;
    state->depth++;
    return state;
}

static bool publish(struct sim_node *n, struct sim_state *state)
{
    state->ticket = commit_gate_advance(n->database.source.gate);
    n->database.current = state;
    return true;
}

bool sim_database_commit(struct sim_node *n)
{
    struct sim *s = n->sim;
    int slot = sim_below(s, SIM_FILES);

    if (n->database.current->files[slot] == NULL)
        slot = 0;
    if (n->database.current->files[slot] == NULL)
        return sim_database_add_file(n);
    struct sim_state *state = next_state(n);
    struct sim_file *file = copy_of(s, state->files[slot], sizeof *file);

    if (sim_below(s, 12) == 0)
        file->n_pages = 1 + (uint32_t)sim_below(s, (int)max_i64(file->n_pages, 1));
    for (int pages = 1 + sim_below(s, 3); pages > 0; pages--) {
        uint32_t i = (uint32_t)sim_below(s, (int)min_i64(file->n_pages + 1, SIM_PAGES));

        file->pages[i] = changed_page(s, i < file->n_pages ? file->pages[i] : NULL, true);
        file->n_pages += i == file->n_pages;
    }
    if (file->pages[0] == NULL)
        file->pages[0] = changed_page(s, NULL, true);
    file->first_write = file->first_write != 0 ? file->first_write : state->depth;
    state->files[slot] = file;
    return write_wal(n, file) && publish(n, state);
}

static bool has_name(const struct sim_state *state, const char *name)
{
    for (int slot = 0; slot < SIM_FILES; slot++)
        if (state->files[slot] != NULL && strcmp(state->files[slot]->name, name) == 0)
            return true;
    return false;
}

// A new version or spool begins empty. Migrated state appears whole. Names are used again.
bool sim_database_add_file(struct sim_node *n)
{
    static const char *const names[] = {"1.db", "2.db", "3.db", "4.db", "postgres.db"};
    struct sim *s = n->sim;
    struct sim_database *d = &n->database;
    const char *name = names[sim_below(s, (int)ARRAY_LEN(names))];
    struct fs *fs = fs_fake_fs(n->disk);
    int slot = 0;

    while (slot < SIM_FILES && d->current->files[slot] != NULL)
        slot++;
    if (slot == SIM_FILES || has_name(d->current, name))
        return true;
    struct sim_state *state = next_state(n);
    struct sim_file *file = arena_zalloc(&s->arena, sizeof *file);

    snprintf(file->name, sizeof file->name, "%s", name);
    file->id = ++s->next_id;
    file->n_pages = sim_below(s, 2) ? 0 : 1 + (uint32_t)sim_below(s, SIM_PAGES);
    for (uint32_t i = 0; i < file->n_pages; i++)
        file->pages[i] = changed_page(s, NULL, false);
    state->files[slot] = d->on_disk[slot] = file;
    d->checkpointed[slot] = d->last_trailer;
    return delete_file(n, path_of(name, "-wal")) && write_pages(n, file, NULL) &&
           fs->sync_dir(fs, SIM_DIRECTORY, NULL) == 0 && publish(n, state);
}

bool sim_database_switch_version(struct sim_node *n)
{
    struct sim_state *state = next_state(n);

    snprintf(state->versions, sizeof state->versions, "runs %d\n", ++n->sim->next_version);
    return store(n, path_of("versions", ""), bytes_str(state->versions)) && publish(n, state);
}

bool sim_database_delete_file(struct sim_node *n)
{
    struct fs *fs = fs_fake_fs(n->disk);
    int slot = 1 + sim_below(n->sim, SIM_FILES - 1);
    const struct sim_file *file = n->database.current->files[slot];

    if (file == NULL)
        return true;
    struct sim_state *state = next_state(n);
    state->files[slot] = n->database.on_disk[slot] = NULL;
    return publish(n, state) && delete_file(n, path_of(file->name, "")) &&
           delete_file(n, path_of(file->name, "-wal")) &&
           fs->sync_dir(fs, SIM_DIRECTORY, NULL) == 0;
}

bool sim_database_checkpoint(struct sim_node *n)
{
    struct sim_database *d = &n->database;
    struct fs *fs = fs_fake_fs(n->disk);

    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = d->current->files[slot];

        if (file == NULL || file == d->on_disk[slot] || file != d->confirmed->files[slot])
            continue;
        if (!write_pages(n, file, d->on_disk[slot]) ||
            !delete_file(n, path_of(file->name, "-wal")) ||
            fs->sync_dir(fs, SIM_DIRECTORY, NULL) != 0)
            return false;
        d->on_disk[slot] = file;
        d->checkpointed[slot] = d->last_trailer;
    }
    return true;
}
