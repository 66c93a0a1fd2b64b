// SPDX-License-Identifier: Apache-2.0
#include "runtime/log/redaction/discarded_copies.h"

#include "runtime/base/heap.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"

struct copies {
    struct fs *fs;
    const char *dir, *suffix;
    const struct redaction_set *set;
    int n_kept, n_deleted;
    struct err *error;
};

// Returns 1 if the file begins after all that the set covers.
static int is_later(const struct copies *c, const char *path, const char *name)
{
    uint8_t first[BATCH_HEADER_BYTES];
    struct batch_header h;
    struct fs_file *file;
    int64_t number;
    bool is_segment = segment_name_parse(name, ".log", &number);

    // No checksum covers a batch's offset, so a segment's name must agree.
    if (c->set == NULL ||
        (is_segment ? number < c->set->end : !segment_name_parse(name, TRUNCATED_SUFFIX, &number)))
        return 0;
    int rc = c->fs->open(c->fs, path, FS_READ, &file, c->error);
    if (rc != 0)
        return rc;
    int64_t n = c->fs->read(c->fs, file, first, sizeof first, 0, c->error);
    c->fs->close(c->fs, file);
    if (n < 0)
        return (int)n;
    return batch_read_header(bytes_of(first, (size_t)n), &h, NULL) == 0 &&
           h.base_offset >= c->set->end && h.leader_epoch >= c->set->epoch;
}

static int add_name(void *names, const char *name)
{
    buf_append(names, name, strlen(name) + 1);
    return 0;
}

static int sweep_file(struct copies *c, const char *name)
{
    if (c->suffix != NULL && !segment_name_parse(name, c->suffix, &(int64_t){0}))
        return 0;
    char *path = heap_printf("%s/%s", c->dir, name);
    int rc = is_later(c, path, name);

    if (rc == 0)
        rc = c->fs->unlink(c->fs, path, c->error);
    c->n_kept += rc == 1;
    c->n_deleted += rc == 0;
    heap_free(path);
    return rc < 0 ? rc : 0;
}

int discarded_copies_sweep(struct fs *fs, const char *dir, const char *suffix,
                           const struct redaction_set *set, struct err *e)
{
    struct copies c = {fs, dir, suffix, set, .error = e};
    struct buf names = BUF_EMPTY;
    int rc = fs->list(fs, dir, add_name, &names, e);

    for (size_t at = 0; rc == 0 && at < names.n; at += strlen((char *)names.p + at) + 1)
        rc = sweep_file(&c, (char *)names.p + at);
    buf_deinit(&names);
    if (c.n_deleted > 0)
        trace(TRACE_INFO, "log",
              "deleted %d of the %d files that were set aside in %s, since they are from before a "
              "purge and may have erased data",
              c.n_deleted, c.n_deleted + c.n_kept, dir);
    if (rc == 0 && c.n_deleted > 0)
        rc = fs->sync_dir(fs, dir, e);
    return rc != 0 ? rc : c.n_kept;
}
