// SPDX-License-Identifier: Apache-2.0
//
// Lock-free verification with retries. A server may append, roll, delete and compact during the
// check, and a scan that spans such a change sees faults that never existed. So the check runs in
// steps, one per segment and one for the small files, and a step with findings is repeated on a
// fresh view of the directory:
//
//   an attempt finds                   then
//   nothing                            the next step
//   the same as the previous attempt   that is reported; the next step
//   anything else                      a fresh view, and another attempt
//
// A running server can be observed only in states that a crash could also leave. So this check
// accepts exactly the states that crash recovery accepts.
#include "runtime/log/verify_partition.h"

#include <stdlib.h>

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/log/producer_state.h"
#include "runtime/log/segment.h"
#include "runtime/log/segment_swap.h"
#include "runtime/log/verify_segment.h"

enum { ATTEMPTS_MAX = 8 };
enum { SMALL_FILE_COST = 16 * 1024 }; // for rate limiting, opening a file counts as this many bytes

struct name_index {
    int64_t *offsets; // the offsets in the file names, ascending
    size_t n, cap;
};

struct check {
    struct verify *v;
    const char *dir;
    int64_t start;
    int64_t at, next; // base offsets of the segment being checked and the next one, or -1

    // The fields below are a snapshot of the directory, which view_dir refreshes.
    struct checkpoint checkpoint;
    struct index_seal swap; // offset range of a segment that compaction is installing, or -1
    struct name_index logs, snapshots;
    int32_t epoch_max;
    struct err epochs_fault;
};

// --- the view ---

static bool is_replaced(const struct check *c, int64_t base)
{
    return base > c->swap.base_offset && base < c->swap.end_offset;
}

static int note_name(void *arg, const char *name)
{
    struct check *c = arg;
    int64_t offset;

    if (segment_name_parse(name, ".log", &offset) && !is_replaced(c, offset))
        ARRAY_PUSH(c->logs.offsets, c->logs.n, c->logs.cap, offset);
    else if (segment_name_parse(name, ".snapshot", &offset) && !is_replaced(c, offset))
        ARRAY_PUSH(c->snapshots.offsets, c->snapshots.n, c->snapshots.cap, offset);
    return 0;
}

static int by_offset(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a > b) - (a < b);
}

static void names_sort(struct name_index *names)
{
    if (names->n > 1)
        qsort(names->offsets, names->n, sizeof *names->offsets, by_offset);
}

static int view_checkpoint(struct check *c, struct err *e)
{
    struct fs *fs = c->v->fs;
    struct fs_file *file;
    char *path = heap_printf("%s/recovery-point", c->dir);
    int rc = fs->open(fs, path, FS_READ, &file, e);

    heap_free(path);
    c->checkpoint = (struct checkpoint){0};
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? 0 : rc;
    rc = checkpoint_load(fs, file, &c->checkpoint, e);
    fs->close(fs, file);
    c->start = max_i64(c->start, c->checkpoint.start_offset);
    return rc < 0 ? rc : 0;
}

static void view_epochs(struct check *c)
{
    struct buf text = BUF_EMPTY;
    struct epochs epochs = {0};
    int rc = file_read(c->v->fs, c->dir, "leader-epoch-checkpoint", &text, &c->epochs_fault);

    if (rc == 0)
        rc = epochs_decode(&epochs, buf_bytes(&text), &c->epochs_fault);
    if (rc == 0 || rc == LEAT_ENOTFOUND)
        err_clear(&c->epochs_fault);
    c->epoch_max = rc == 0 && epochs.n > 0 ? epochs.list[epochs.n - 1].epoch : INT32_MAX;
    epochs_deinit(&epochs);
    buf_deinit(&text);
}

// Reads the checkpoint before listing the directory, so the list has every checkpointed segment.
static int view_dir(struct check *c, struct err *e)
{
    int rc = view_checkpoint(c, e);

    if (!swap_is_half_done(c->v->fs, c->dir, &c->swap))
        c->swap.base_offset = c->swap.end_offset = -1;
    c->logs.n = c->snapshots.n = 0;
    if (rc == 0)
        rc = c->v->fs->list(c->v->fs, c->dir, note_name, c, e);
    names_sort(&c->logs);
    names_sort(&c->snapshots);
    view_epochs(c);
    return rc;
}

// --- a segment among its neighbours ---

static struct verify_finding *note_offsets(struct verify_attempt *l, int64_t base, int64_t from,
                                           int64_t to, const char *what)
{
    char name[SEGMENT_NAME_SIZE];

    segment_name(name, base, ".log");
    struct verify_finding *f = verify_add_finding(l, FINDING_MISSING, name, what);
    f->offset = from;
    f->end_offset = to;
    return f;
}

// Returns the index of the segment that holds `offset`, or 0 if the offset is below all segments.
static size_t segment_of(const struct check *c, int64_t offset)
{
    size_t i = 0;

    while (i + 1 < c->logs.n && c->logs.offsets[i + 1] <= offset)
        i++;
    return i;
}

static int64_t durable_end(const struct check *c)
{
    return max_i64(c->checkpoint.offset, c->v->durable_end);
}

static void check_end(struct check *c, int64_t base, struct verify_attempt *l)
{
    int64_t end = l->end_offset, due = c->next >= 0 ? c->next : durable_end(c);

    if (end < 0)
        return;
    if (end < due) {
        note_offsets(l, base, end, due, "the file was cut short, or segments after it are gone")
            ->pos = l->size;
    } else if (c->next < 0 && c->checkpoint.base > base) {
        note_offsets(l, c->checkpoint.base, end, -1, "the last segment is gone");
    } else if (c->next >= 0 && end > due) {
        note_offsets(l, base, due, end, "the next segment has these offsets too")->kind =
            FINDING_CORRUPT;
    }
}

static int check_segment(struct check *c, struct verify_attempt *l, struct err *e)
{
    size_t i = segment_of(c, max_i64(c->at, c->start));

    c->next = i + 1 < c->logs.n ? c->logs.offsets[i + 1] : -1;
    if (c->logs.n == 0) {
        if (durable_end(c) > c->start)
            note_offsets(l, c->checkpoint.base, c->start, durable_end(c), "all segments are gone");
        return 0;
    }
    struct verify_expected expected = {.dir = c->dir,
                                       .base = c->logs.offsets[i],
                                       .next_base = c->next,
                                       .epoch_max = c->epoch_max,
                                       .checkpoint = &c->checkpoint,
                                       .index_is_old = c->logs.offsets[i] == c->swap.base_offset};
    int rc = verify_segment(c->v, &expected, l, e);
    if (rc == LEAT_ENOTFOUND) {
        note_offsets(l, expected.base, expected.base, c->next,
                     "the directory entry leads to no file");
        return 0;
    }
    if (rc == 0)
        check_end(c, expected.base, l);
    if (i == 0 && c->checkpoint.generation > 0 && expected.base > c->start)
        note_offsets(l, expected.base, c->start, expected.base, "the segments before it are gone");
    return rc;
}

// --- the small files ---

static int charge(struct check *c, size_t bytes, struct err *e)
{
    if (c->v->progress(c->v, SMALL_FILE_COST + (int64_t)bytes))
        return 0;
    return err_set(e, LEAT_ECANCELED, "the check was stopped");
}

// Checks the .aborted files that a producer snapshot refers to, unless they are no longer needed.
static int check_pages(struct check *c, const struct aborted *all, struct verify_attempt *l,
                       struct err *e)
{
    char name[SEGMENT_NAME_SIZE];
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < all->n_pages; i++) {
        struct aborted one = {.pages = &all->pages[i], .n_pages = 1};
        int64_t last = one.pages->last_offset;

        if (last < c->start || last < c->checkpoint.aborted_from)
            continue;
        segment_name(name, last, ABORTED_SUFFIX);
        if (aborted_resolve(&one, (struct aborted_range){0, INT64_MIN}, c->v->fs, c->dir, NULL) !=
            0)
            verify_add_finding(l, FINDING_DERIVED, name,
                               "this list of aborted transactions is damaged or missing");
        rc = charge(c, 0, e);
    }
    return rc;
}

// Checks the producer snapshots. A damaged one is harmless if it can be rebuilt from older files.
static int check_snapshots(struct check *c, struct verify_attempt *l, struct err *e)
{
    char name[SEGMENT_NAME_SIZE];
    bool any_intact = false;
    int rc = 0;

    for (size_t i = c->snapshots.n; rc == 0 && i > 0; i--) {
        struct buf in = BUF_EMPTY;
        struct producer_tracker *state;
        struct err why = {0};

        segment_name(name, c->snapshots.offsets[i - 1], ".snapshot");
        int read = file_read(c->v->fs, c->dir, name, &in, &why);
        if (read == 0)
            read = producer_state_decode(&state, buf_bytes(&in), c->snapshots.offsets[i - 1], &why);
        rc = charge(c, in.n, e);
        buf_deinit(&in);
        if (read != 0) {
            bool unrecoverable = i == 1 && !any_intact && c->logs.n > 0 && c->logs.offsets[0] > 0;
            verify_add_finding(l, unrecoverable ? FINDING_CORRUPT : FINDING_DERIVED, name,
                               why.text);
            continue;
        }
        if (rc == 0 && !any_intact)
            rc = check_pages(c, &state->aborted, l, e);
        any_intact = true;
        producer_state_free(state);
    }
    return rc;
}

static int check_small_files(struct check *c, struct verify_attempt *l, struct err *e)
{
    int rc = charge(c, 0, e);

    if (c->checkpoint.generation == 0 && c->logs.n > 0)
        verify_add_finding(
            l, FINDING_DERIVED, "recovery-point",
            "there is no intact checkpoint, so damage near the end looks like a torn tail");
    if (c->epochs_fault.code != 0)
        verify_add_finding(l, FINDING_DERIVED, "leader-epoch-checkpoint", c->epochs_fault.text);
    return rc == 0 ? check_snapshots(c, l, e) : rc;
}

// --- steps ---

static bool has_found(const struct verify_attempt *l, const struct verify_finding *f)
{
    for (size_t i = 0; i < l->n; i++) {
        const struct verify_finding *g = &l->findings[i];
        if (g->kind == f->kind && g->pos == f->pos && g->offset == f->offset &&
            strcmp(g->file, f->file) == 0 &&
            (f->kind != FINDING_WRONG_INDEX || strcmp(g->what, f->what) == 0))
            return true;
    }
    return fail_switch("verify_looks_once");
}

// Returns whether a repeated check found no new fault. An incomplete last batch at a new position
// does not count as new, because a server is appending there.
static bool is_stable(const struct verify_attempt *now, const struct verify_attempt *before)
{
    for (size_t i = 0; i < now->n; i++)
        if (!has_found(before, &now->findings[i]) &&
            (now->findings[i].kind != FINDING_TORN || before->n == 0))
            return false;
    return true;
}

static int step(struct check *c,
                int (*attempt)(struct check *, struct verify_attempt *, struct err *),
                struct err *e)
{
    struct verify_attempt before = {0}, now = {0};
    int rc = attempt(c, &now, e);

    for (int n = 1; rc == 0 && n < ATTEMPTS_MAX && !is_stable(&now, &before); n++) {
        heap_free(before.findings);
        before = now;
        now = (struct verify_attempt){0};
        rc = view_dir(c, e);
        if (rc == 0)
            rc = attempt(c, &now, e);
    }
    for (size_t i = 0; rc == 0 && i < now.n; i++)
        if (has_found(&before, &now.findings[i]))
            c->v->found(c->v, &now.findings[i]);
    c->v->intact.segments += now.intact.segments;
    c->v->intact.batches += now.intact.batches;
    c->v->intact.records += now.intact.records;
    c->v->intact.bytes += now.intact.bytes;
    heap_free(before.findings);
    heap_free(now.findings);
    return rc;
}

int verify_partition(struct verify *v, const char *dir, int64_t start_offset, struct err *e)
{
    struct check c = {.v = v, .dir = dir, .start = start_offset, .at = -1};
    int rc = view_dir(&c, e);
    // Skip segments created after the start, or a slow check would follow a writer forever.
    int64_t last = c.logs.n > 0 ? c.logs.offsets[c.logs.n - 1] : 0;

    if (rc == 0)
        rc = step(&c, check_small_files, e);
    while (rc == 0 && c.next >= 0 && c.at <= last) {
        rc = step(&c, check_segment, e);
        ASSERT(c.next < 0 || c.next > c.at);
        c.at = c.next;
    }
    heap_free(c.logs.offsets);
    heap_free(c.snapshots.offsets);
    return rc;
}

void finding_describe(const struct verify_finding *f, struct buf *out)
{
    if (f->pos >= 0 && f->bytes > 0)
        buf_printf(out, "%lld bytes ", (long long)f->bytes);
    if (f->pos >= 0)
        buf_printf(out, "at position %lld, ", (long long)f->pos);
    if (f->offset >= 0 && f->end_offset > f->offset)
        buf_printf(out, "offsets %lld to %lld: ", (long long)f->offset,
                   (long long)f->end_offset - 1);
    else if (f->offset >= 0)
        buf_printf(out, "%s offset %lld: ", f->end_offset < 0 ? "from" : "before",
                   (long long)f->offset);
    buf_append_str(out, f->what);
}
