// SPDX-License-Identifier: Apache-2.0
//
// A row is a header, and then its key, its error and its cells, each as a `struct field` followed
// by the bytes and a NUL. The file holds whole rows, and the newest rows are in memory.
#include "runtime/connect/postgres/sink/row_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/tmpdir.h"
#include "runtime/base/minmax.h"

enum { MEMORY_BYTES = LEAT_TESTING ? 16 << 10 : 4 << 20, READ_BYTES = MEMORY_BYTES / 8 };

struct row_header {
    int64_t size; // the bytes of the whole row
    int64_t seq;
    int32_t target;
    uint16_t deleted;
    uint8_t invalid_key, retried;
};

struct field {
    uint32_t n;
    uint16_t is_null, is_string;
};

struct row_spool {
    const struct sink_feed *feed;
    char *directory;
    int fd; // -1 until the first spill
    int64_t spilled;
    struct buf newest;
    struct buf window; // a part of the file
    int64_t window_at;
    struct feed_cell cells[POSTGRES_COLUMNS_MAX];
};

struct row_spool *row_spool_new(const struct sink_feed *feed, const char *directory)
{
    struct row_spool *s = heap_zalloc(sizeof *s);

    s->feed = feed;
    s->directory = heap_strdup(directory);
    s->fd = -1;
    return s;
}

void row_spool_clear(struct row_spool *s)
{
    if (s->fd >= 0) {
        (void)close(s->fd);
        buf_deinit(&s->newest);
        buf_deinit(&s->window);
    }
    s->newest.n = s->window.n = 0;
    s->spilled = s->window_at = 0;
    s->fd = -1;
}

void row_spool_free(struct row_spool *s)
{
    if (s == NULL)
        return;
    row_spool_clear(s);
    buf_deinit(&s->newest);
    heap_free(s->directory);
    heap_free(s);
}

int64_t row_spool_end(const struct row_spool *s)
{
    return s->spilled + (int64_t)s->newest.n;
}

// --- writing ---

static int spill(struct row_spool *s, struct err *e)
{
    if (failpoint("postgres_spill") != 0)
        return err_errno(e, ENOSPC, "cannot spool rows in %s", s->directory);
    if (s->fd < 0)
        s->fd = tmpdir_open_unnamed(s->directory);
    for (size_t done = 0; done < s->newest.n;) {
        ssize_t n = s->fd < 0 ? -1 : write(s->fd, s->newest.p + done, s->newest.n - done);

        if (n < 0 && (errno != EINTR || s->fd < 0))
            return err_errno(e, errno, "cannot spool rows in %s", s->directory);
        done += n > 0 ? (size_t)n : 0;
    }
    s->spilled += (int64_t)s->newest.n;
    buf_clear(&s->newest);
    return 0;
}

static void put_field(struct buf *out, struct feed_cell cell)
{
    struct field f = {.n = (uint32_t)cell.text.n,
                      .is_null = bytes_is_null(cell.text),
                      .is_string = cell.is_string};

    buf_append(out, &f, sizeof f);
    buf_append_bytes(out, cell.text);
    buf_append_byte(out, 0);
}

int row_spool_add(struct row_spool *s, const struct feed_row *row, struct err *e)
{
    struct row_header h = {.seq = row->seq,
                           .target = row->target,
                           .deleted = row->deleted,
                           .retried = row->retried,
                           .invalid_key = row->invalid_key};
    size_t at = s->newest.n;

    buf_append(&s->newest, &h, sizeof h);
    put_field(&s->newest, (struct feed_cell){.text = row->key});
    put_field(&s->newest, (struct feed_cell){.text = bytes_str(row->invalid)});
    for (int i = 0; i < s->feed->targets[row->target]->n_columns; i++)
        put_field(&s->newest, row->cells[i]);
    h.size = (int64_t)(s->newest.n - at);
    memcpy(s->newest.p + at, &h, sizeof h);
    return s->newest.n < MEMORY_BYTES ? 0 : spill(s, e);
}

// --- reading ---

// Points *out at `n` bytes of the spool, which lie within one row.
static int locate(struct row_spool *s, int64_t at, int64_t n, const uint8_t **out, struct err *e)
{
    ASSERT(at + n <= row_spool_end(s));
    if (at >= s->spilled) {
        *out = s->newest.p + (at - s->spilled);
        return 0;
    }
    if (at < s->window_at || at + n > s->window_at + (int64_t)s->window.n) {
        size_t want = (size_t)min_i64(max_i64(n, READ_BYTES), s->spilled - at);

        buf_clear(&s->window);
        buf_reserve(&s->window, want);
        ssize_t got = pread(s->fd, s->window.p, want, at);
        if (got != (ssize_t)want) {
            (void)err_errno(e, got < 0 ? errno : EIO, "cannot read the spool in %s", s->directory);
            return LEAT_EIO;
        }
        s->window.n = want;
        s->window_at = at;
    }
    *out = s->window.p + (at - s->window_at);
    return 0;
}

static struct feed_cell take_field(const uint8_t **p)
{
    struct field f;

    memcpy(&f, *p, sizeof f);
    struct bytes text = bytes_of(*p + sizeof f, f.n);
    *p += sizeof f + f.n + 1;
    return (struct feed_cell){.text = f.is_null ? BYTES_NULL : text, .is_string = f.is_string};
}

int row_spool_read(struct row_spool *s, int64_t *offset, struct feed_row *out, struct err *e)
{
    const uint8_t *p;
    struct row_header h;
    int rc = locate(s, *offset, sizeof h, &p, e);

    if (rc != 0)
        return rc;
    memcpy(&h, p, sizeof h);
    rc = locate(s, *offset, h.size, &p, e);
    if (rc != 0)
        return rc;
    p += sizeof h;
    *offset += h.size;
    *out = (struct feed_row){.target = h.target,
                             .deleted = h.deleted != 0,
                             .retried = h.retried != 0,
                             .invalid_key = h.invalid_key != 0,
                             .seq = h.seq,
                             .cells = s->cells};
    out->key = take_field(&p).text;
    out->invalid = (const char *)take_field(&p).text.p;
    for (int i = 0; i < s->feed->targets[h.target]->n_columns; i++)
        s->cells[i] = take_field(&p);
    return 0;
}
