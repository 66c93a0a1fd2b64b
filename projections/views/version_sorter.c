// SPDX-License-Identifier: Apache-2.0
//
// An external merge sort. Versions are appended to a log in memory. A full log is sorted, and
// written to the file as one run for each table. A table's runs and its part of the log are then
// merged through a binary heap.
//
// Each version has a position, which orders those of a key. Truncation cannot edit a sorted run, so
// it gives the run a limit, and the merge skips the positions from there on.
#include "projections/views/version_sorter.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"

enum { BLOCK_BYTES = 32 * 1024 }; // the unit of reads and writes of the file

// The header of a version in the log and in a run. The key and the row follow.
struct __attribute__((packed)) entry {
    size_t position;
    int32_t table;
    uint32_t key_size, row_size;
    bool is_new;
};

struct run {
    int table;
    off_t at, end; // the part of the file that has not been read
    size_t limit;  // the first position that has been truncated
};

// A reader of one run, or of `sorted`.
struct cursor {
    const struct entry *head; // the current version; NULL at the end
    bool in_memory;
    struct run run;
    struct buf block; // bytes of the run
    size_t next;      // the offset in `block` after `head`, or the next index in `sorted`
};

struct entries {
    const struct entry **items;
    size_t n, cap;
};

struct version_sorter {
    const char *directory;
    size_t memory;
    struct buf log;
    size_t next_position;
    int fd; // -1 until the first run is written
    off_t file_size;
    struct run *runs; // the runs that have not been taken
    size_t n_runs, cap_runs;
    // The merge of the table that has been taken.
    struct buf taken;      // the log at the time of the take
    struct entries sorted; // the table's versions in `taken`
    struct cursor *heap;
    size_t n_heap, cap_heap;
    bool started;           // the cursors have heads, and are ordered as a heap
    struct buf first, last; // copies of the versions that were last returned
};

static struct bytes key_of(const struct entry *x)
{
    return bytes_of((const uint8_t *)(x + 1), x->key_size);
}

static size_t size_of(const struct entry *x)
{
    return sizeof *x + x->key_size + x->row_size;
}

static const struct entry *entry_at(const struct buf *b, size_t offset)
{
    return (const void *)(b->p + offset);
}

static int compare(const struct entry *x, const struct entry *y)
{
    int c = x->table != y->table ? x->table - y->table : bytes_cmp(key_of(x), key_of(y));

    return c != 0 ? c : (x->position > y->position) - (x->position < y->position);
}

static int compare_pointers(const void *a, const void *b)
{
    return compare(*(const struct entry *const *)a, *(const struct entry *const *)b);
}

// Lists the log's versions of a table, or of all if it is -1, in sorted order.
static void sort_log(const struct buf *log, int table, struct entries *out)
{
    out->n = 0;
    for (size_t at = 0; at < log->n; at += size_of(entry_at(log, at))) {
        if (table >= 0 && entry_at(log, at)->table != table)
            continue;
        ARRAY_RESERVE(out->items, out->cap, out->n + 1);
        out->items[out->n++] = entry_at(log, at);
    }
    if (out->n > 1)
        qsort((void *)out->items, out->n, sizeof *out->items, compare_pointers);
}

// --- writing ---

static int file_error(const struct version_sorter *s, int error, struct err *e)
{
    return err_errno(e, error, "cannot sort the changes of a materialized view in %s",
                     s->directory);
}

static int open_file(struct version_sorter *s, struct err *e)
{
    s->fd = open(s->directory, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (s->fd >= 0 || errno != EOPNOTSUPP)
        return s->fd >= 0 ? 0 : file_error(s, errno, e);
    char *path = heap_printf("%s/sort-XXXXXX", s->directory);
    s->fd = mkostemp(path, O_CLOEXEC);
    int rc = s->fd >= 0 ? 0 : file_error(s, errno, e);
    if (rc == 0)
        (void)unlink(path);
    heap_free(path);
    return rc;
}

static int write_block(struct version_sorter *s, struct buf *block, struct err *e)
{
    for (size_t done = 0; done < block->n;) {
        ssize_t n = pwrite(s->fd, block->p + done, block->n - done, s->file_size);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return file_error(s, n < 0 ? errno : ENOSPC, e);
        done += (size_t)n;
        s->file_size += n;
    }
    buf_clear(block);
    return 0;
}

static int spill(struct version_sorter *s, struct err *e)
{
    struct entries all = {0};
    struct buf block = BUF_EMPTY;
    int rc = s->fd < 0 ? open_file(s, e) : 0;
    off_t start = s->file_size;

    sort_log(&s->log, -1, &all);
    for (size_t i = 0; i < all.n && rc == 0; i++) {
        const struct entry *x = all.items[i];
        bool ends_run = i + 1 == all.n || all.items[i + 1]->table != x->table;

        buf_append(&block, x, size_of(x));
        if (ends_run || block.n >= BLOCK_BYTES)
            rc = write_block(s, &block, e);
        if (!ends_run)
            continue;
        ARRAY_RESERVE(s->runs, s->cap_runs, s->n_runs + 1);
        s->runs[s->n_runs++] = (struct run){x->table, start, s->file_size, s->next_position};
        start = s->file_size;
    }
    heap_free((void *)all.items);
    buf_deinit(&block);
    buf_clear(&s->log);
    return rc;
}

int version_sorter_add(struct version_sorter *s, const struct row_version *v, struct err *e)
{
    struct entry x = {s->next_position, v->table, (uint32_t)v->key.n, (uint32_t)v->row.n,
                      v->is_new};
    int rc = s->log.n > 0 && s->log.n + size_of(&x) > s->memory ? spill(s, e) : 0;

    buf_append(&s->log, &x, sizeof x);
    buf_append_bytes(&s->log, v->key);
    buf_append_bytes(&s->log, v->row);
    s->next_position += size_of(&x);
    return rc;
}

// Positions count bytes, so the distance to a mark is also one in the log.
size_t version_sorter_mark(const struct version_sorter *s)
{
    return s->next_position;
}

void version_sorter_truncate(struct version_sorter *s, size_t mark)
{
    size_t undone = s->next_position - mark;

    for (size_t i = 0; undone > s->log.n && i < s->n_runs; i++)
        if (s->runs[i].limit > mark)
            s->runs[i].limit = mark;
    s->log.n = undone < s->log.n ? s->log.n - undone : 0;
    s->next_position = mark;
}

size_t version_sorter_held(const struct version_sorter *s)
{
    return s->log.n;
}

// --- merging ---

int version_sorter_any_table(const struct version_sorter *s)
{
    if (s->n_runs > 0)
        return s->runs[0].table;
    return s->log.n > 0 ? entry_at(&s->log, 0)->table : -1;
}

static void add_cursor(struct version_sorter *s, struct cursor c)
{
    ARRAY_RESERVE(s->heap, s->cap_heap, s->n_heap + 1);
    s->heap[s->n_heap++] = c;
}

bool version_sorter_take(struct version_sorter *s, int table)
{
    struct buf all = s->log;
    size_t kept = 0;

    ASSERT(s->n_heap == 0);
    s->started = false;
    for (size_t i = 0; i < s->n_runs; i++) {
        if (s->runs[i].table == table)
            add_cursor(s, (struct cursor){.run = s->runs[i]});
        else
            s->runs[kept++] = s->runs[i];
    }
    s->n_runs = kept;
    sort_log(&all, table, &s->sorted);
    if (s->sorted.n == 0)
        return s->n_heap > 0;
    add_cursor(s, (struct cursor){.in_memory = true});
    // The merge keeps this memory, because the log may grow and move meanwhile.
    s->log = s->taken;
    s->taken = all;
    buf_clear(&s->log);
    for (size_t at = 0; at < all.n; at += size_of(entry_at(&all, at)))
        if (entry_at(&all, at)->table != table)
            buf_append(&s->log, entry_at(&all, at), size_of(entry_at(&all, at)));
    return true;
}

// Reads until the cursor's block has `size` bytes from `next` on.
static int fill(const struct version_sorter *s, struct cursor *c, size_t size, struct err *e)
{
    uint8_t bytes[BLOCK_BYTES];

    while (c->block.n - c->next < size) {
        off_t left = c->run.end - c->run.at;
        ssize_t n = pread(s->fd, bytes, left < BLOCK_BYTES ? (size_t)left : BLOCK_BYTES, c->run.at);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return file_error(s, n < 0 ? errno : EIO, e);
        if (c->next > 0)
            memmove(c->block.p, c->block.p + c->next, c->block.n - c->next);
        c->block.n -= c->next;
        c->next = 0;
        buf_append(&c->block, bytes, (size_t)n);
        c->run.at += n;
    }
    return 0;
}

static int advance(const struct version_sorter *s, struct cursor *c, struct err *e)
{
    c->head = c->in_memory && c->next < s->sorted.n ? s->sorted.items[c->next++] : NULL;
    while (!c->in_memory && c->head == NULL && (c->next < c->block.n || c->run.at < c->run.end)) {
        int rc = fill(s, c, sizeof(struct entry), e);

        if (rc == 0)
            rc = fill(s, c, size_of(entry_at(&c->block, c->next)), e);
        if (rc < 0)
            return rc;
        const struct entry *x = entry_at(&c->block, c->next);
        c->next += size_of(x);
        c->head = x->position < c->run.limit ? x : NULL;
    }
    return 0;
}

static void remove_cursor(struct version_sorter *s, size_t i)
{
    buf_deinit(&s->heap[i].block);
    s->heap[i] = s->heap[--s->n_heap];
}

static void sift_down(struct version_sorter *s, size_t i)
{
    for (size_t child; (child = 2 * i + 1) < s->n_heap; i = child) {
        if (child + 1 < s->n_heap && compare(s->heap[child + 1].head, s->heap[child].head) < 0)
            child++;
        if (compare(s->heap[i].head, s->heap[child].head) <= 0)
            return;
        struct cursor parent = s->heap[i];
        s->heap[i] = s->heap[child];
        s->heap[child] = parent;
    }
}

static int start_merge(struct version_sorter *s, struct err *e)
{
    for (size_t i = s->n_heap; i-- > 0;) {
        int rc = advance(s, &s->heap[i], e);

        if (rc < 0)
            return rc;
        if (s->heap[i].head == NULL)
            remove_cursor(s, i);
    }
    for (size_t i = s->n_heap / 2; i-- > 0;)
        sift_down(s, i);
    s->started = true;
    return 0;
}

// Moves the least version to `copy`.
static int pop(struct version_sorter *s, struct buf *copy, struct row_version *out, struct err *e)
{
    buf_clear(copy);
    buf_append(copy, s->heap[0].head, size_of(s->heap[0].head));
    const struct entry *x = entry_at(copy, 0);
    *out = (struct row_version){x->table, x->is_new, key_of(x),
                                bytes_of(key_of(x).p + x->key_size, x->row_size)};
    int rc = advance(s, &s->heap[0], e);
    if (s->heap[0].head == NULL)
        remove_cursor(s, 0);
    sift_down(s, 0);
    return rc;
}

int version_sorter_next(struct version_sorter *s, struct row_version *first,
                        struct row_version *last, struct err *e)
{
    int rc = s->started ? 0 : start_merge(s, e);

    if (rc < 0 || s->n_heap == 0)
        return rc;
    rc = pop(s, &s->first, first, e);
    *last = *first;
    while (rc == 0 && s->n_heap > 0 && bytes_eq(key_of(s->heap[0].head), first->key))
        rc = pop(s, &s->last, last, e);
    return rc < 0 ? rc : 1;
}

// --- the sorter ---

struct version_sorter *version_sorter_new(const char *directory, size_t memory)
{
    struct version_sorter *s = heap_alloc(sizeof *s);

    *s = (struct version_sorter){.directory = directory, .memory = memory, .fd = -1};
    return s;
}

void version_sorter_clear(struct version_sorter *s)
{
    while (s->n_heap > 0)
        remove_cursor(s, 0);
    if (s->fd >= 0)
        (void)close(s->fd);
    buf_deinit(&s->log);
    buf_deinit(&s->taken);
    buf_deinit(&s->first);
    buf_deinit(&s->last);
    heap_free(s->runs);
    heap_free(s->heap);
    heap_free((void *)s->sorted.items);
    *s = (struct version_sorter){.directory = s->directory, .memory = s->memory, .fd = -1};
}

void version_sorter_free(struct version_sorter *s)
{
    version_sorter_clear(s);
    heap_free(s);
}
