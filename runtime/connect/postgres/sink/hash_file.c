// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/hash_file.h"

#include <errno.h>
#include <unistd.h>

#include "runtime/base/tmpdir.h"

enum { FIRST_SLOTS = LEAT_TESTING ? 256 : 65536 };

static uint64_t slots_of(int table)
{
    return (uint64_t)FIRST_SLOTS << (2U * (unsigned)table);
}

static int failed(const struct hash_file *f, struct err *e)
{
    return err_errno(e, errno, "cannot use a temporary file in %s", f->directory);
}

// Gives the position of the hash and returns 1, or that of a free slot, which is 0 or a hole.
static int find(const struct hash_file *f, int table, uint64_t hash, off_t *pos, struct err *e)
{
    uint64_t n = slots_of(table), first = (n - FIRST_SLOTS) / 3;

    for (uint64_t i = hash >> 1U;; i++) {
        uint64_t slot = 0;

        *pos = (off_t)((first + (i & (n - 1))) * sizeof slot);
        if (pread(f->fd, &slot, sizeof slot, *pos) < 0)
            return failed(f, e);
        if (slot == 0 || slot == (hash | 1U))
            return slot != 0;
    }
}

void hash_file_clear(struct hash_file *f)
{
    if (f->n_tables > 0)
        (void)close(f->fd);
    *f = (struct hash_file){.directory = f->directory};
}

int hash_file_add(struct hash_file *f, uint64_t hash, struct err *e)
{
    uint64_t slot = hash | 1U;
    off_t pos;

    if (f->n_tables == 0)
        f->fd = tmpdir_open_unnamed(f->directory);
    if (f->fd < 0)
        return failed(f, e);
    if (f->room == 0)
        f->room = slots_of(f->n_tables++) / 2;
    int rc = find(f, f->n_tables - 1, hash, &pos, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    f->room--;
    return pwrite(f->fd, &slot, sizeof slot, pos) == sizeof slot ? 0 : failed(f, e);
}

int hash_file_has(const struct hash_file *f, uint64_t hash, struct err *e)
{
    off_t pos;
    int rc = 0;

    for (int table = f->n_tables - 1; table >= 0 && rc == 0; table--)
        rc = find(f, table, hash, &pos, e);
    return rc;
}
