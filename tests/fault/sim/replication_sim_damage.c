// SPDX-License-Identifier: Apache-2.0
//
// Storage faults that no call reports, and a model of the owner's page guard.
#include <stdio.h>

#include "tests/fault/sim/replication_sim.h"

enum { PATH_SIZE = 64 };

// Returns whether the file is a database, under either name, or holds their checksums.
static bool is_target(const char *path)
{
    const char *suffix = strrchr(path, '.');

    return strcmp(path, SIM_DIRECTORY "/checksums") == 0 ||
           (suffix != NULL && (strcmp(suffix, ".db") == 0 || strcmp(suffix, ".standby") == 0));
}

static bool pick_file(struct sim_node *n, char out[PATH_SIZE])
{
    int found = 0;
    const char *path;

    for (size_t i = 0; (path = fs_fake_name(n->disk, i)) != NULL; i++)
        if (is_target(path) && fs_fake_contents(n->disk, path)->n > 0 &&
            sim_below(n->sim, ++found) == 0)
            snprintf(out, PATH_SIZE, "%s", path);
    return found > 0;
}

bool sim_damage_file(struct sim_node *n)
{
    struct sim *s = n->sim;
    char path[PATH_SIZE];

    if (!pick_file(n, path))
        return false;
    struct buf *contents = fs_fake_contents(n->disk, path);
    struct bytes copy = bytes_of(
        memcpy(arena_alloc(&s->arena, contents->n), contents->p, contents->n), contents->n);
    int choice = sim_below(s, 6);

    if (strcmp(path, n->stale_name) == 0) {
        fs_fake_set(n->disk, path, n->stale);
    } else if (choice <= 1) {
        n->stale = copy;
        snprintf(n->stale_name, sizeof n->stale_name, "%.31s", path);
        return false;
    } else if (choice == 2) {
        fs_fake_set(n->disk, path, bytes_of(copy.p, (size_t)sim_below(s, (int)copy.n)));
    } else if (choice == 3 && n->log == NULL) { // the simulated disk cannot remove an open file
        fs_fake_remove(n->disk, path);
    } else {
        ((uint8_t *)copy.p)[sim_below(s, (int)copy.n)] ^= (uint8_t)(1 << sim_below(s, 8));
        fs_fake_set(n->disk, path, copy);
    }
    n->database.has_read_damage = n->held && sim_below(s, 2);
    return true;
}

bool sim_damage_passes_guard(const struct sim_state *found,
                             const struct directory_checksums *checksums)
{
    size_t intact = 0;

    for (int slot = 0; slot < SIM_FILES && found->files[slot] != NULL; slot++) {
        const struct sim_file *file = found->files[slot];
        const struct page_checksums *table = directory_checksums_find(checksums, file->name);
        bool matches = table != NULL && table->pages == file->n_pages;

        for (uint32_t page = 1; matches && page <= file->n_pages; page++)
            matches = page_checksum(page, file->pages[page - 1]->bytes) == table->values[page - 1];
        intact += matches;
    }
    return intact == checksums->n;
}

const char *sim_damage_find_in_standby(struct sim_node *n, const struct sim_state *state)
{
    for (int slot = 0; slot < SIM_FILES; slot++) {
        const struct sim_file *file = state->files[slot];
        char path[PATH_SIZE];

        if (file == NULL)
            continue;
        snprintf(path, sizeof path, SIM_DIRECTORY "/%s.standby", file->name);
        const struct buf *contents = fs_fake_contents(n->disk, path);
        size_t size = sim_page_bytes(file);
        bool same = contents != NULL && contents->n >= file->n_pages * size;

        for (uint32_t i = 0; same && i < file->n_pages; i++)
            same = memcmp(contents->p + i * size, file->pages[i]->bytes, size) == 0;
        if (!same)
            return file->name;
    }
    return NULL;
}
