// SPDX-License-Identifier: Apache-2.0
//
// Verifies a segment batch by batch. After a damaged batch it trusts no length field, and advances
// byte by byte to the next intact batch with plausible offsets. So a finding says exactly which
// bytes and offsets are lost. recovery_judge decides whether the damage is only a torn tail.
//
// A batch's checksum does not cover its base offset, length and leader epoch. The first two are
// verified by requiring consecutive offsets. Epochs must neither decrease nor exceed the newest.
#include "runtime/log/verify_segment.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/limits.h"
#include "runtime/log/recovery.h"
#include "runtime/log/segment.h"

enum { PROGRESS_BYTES = 1024 * 1024 };

struct scan {
    struct verify *v;
    const struct verify_expected *expected;
    struct verify_attempt *attempt;
    char name[SEGMENT_NAME_SIZE];
    struct segment segment; // only its file, path, base offset and index are set
    struct walk walk;
    struct arena arena;
    int64_t reported; // file position at the last call of the progress callback
    int32_t epoch;    // leader epoch of the last intact batch
    struct index_seal seal;
    uint32_t n_matched; // number of index entries so far that point at a real batch
};

struct verify_finding *verify_add_finding(struct verify_attempt *l, enum finding_kind kind,
                                          const char *file, const char *what)
{
    struct verify_finding f = {.kind = kind, .pos = -1, .offset = -1, .end_offset = -1};

    snprintf(f.file, sizeof f.file, "%s", file);
    snprintf(f.what, sizeof f.what, "%s", what);
    ARRAY_PUSH(l->findings, l->n, l->cap, f);
    return &l->findings[l->n - 1];
}

static int report_progress(struct scan *s, int64_t at_least, struct err *e)
{
    int64_t bytes = s->walk.pos - s->reported;

    if (bytes < at_least)
        return 0;
    s->reported = s->walk.pos;
    return s->v->progress(s->v, bytes) ? 0 : err_set(e, LEAT_ECANCELED, "the check was stopped");
}

static int64_t durable_pos(const struct scan *s)
{
    const struct checkpoint *c = s->expected->checkpoint;

    if (s->expected->next_base >= 0 || c->base > s->expected->base)
        return INT64_MAX;
    return c->base == s->expected->base ? c->pos : 0;
}

// --- faults ---

static int next_intact(struct walk *w, struct err *e)
{
    int rc = walk_next(w, e);

    return rc == 1 && batch_check_crc(w->bytes, &w->h, e) != 0 ? LEAT_ECORRUPT : rc;
}

// Skips damaged bytes: moves to the first intact batch from file position `pos` on whose base
// offset is at least `offset`, or to the end of the file.
static int resync(struct scan *s, int64_t pos, int64_t offset, struct err *e)
{
    struct walk *w = &s->walk;
    int64_t ahead_max = s->expected->next_base >= 0 ? s->expected->next_base - offset : INT32_MAX;
    int rc = 0;

    for (; pos < w->end && rc != LEAT_EIO; pos++) {
        w->pos = pos;
        if (report_progress(s, PROGRESS_BYTES, e) != 0)
            return LEAT_ECANCELED;
        w->expect = -1;
        w->whole = false;
        rc = walk_next(w, NULL);
        w->whole = true;
        if (rc != 1 || w->h.base_offset < offset || w->h.base_offset - offset >= ahead_max)
            continue;
        w->pos = pos;
        w->expect = -1;
        if (next_intact(w, NULL) == 1) {
            w->pos = pos;
            w->expect = w->h.base_offset;
            return 0;
        }
    }
    w->pos = w->end;
    w->expect = -1;
    return 0;
}

static bool is_torn(const struct scan *s, int64_t pos)
{
    int64_t stored = s->expected->checkpoint->unsynced_max;
    struct recovery_damage d = {pos, s->walk.end, durable_pos(s),
                                stored > UNSYNCED_BYTES_MAX ? stored : UNSYNCED_BYTES_MAX};

    return recovery_judge(&d) == RECOVERY_CUT;
}

// Returns where the segment should end according to the next segment or the checkpoint, or -1.
static int64_t expected_end(const struct scan *s)
{
    if (s->expected->next_base >= 0)
        return s->expected->next_base;
    return durable_pos(s) >= s->walk.end ? s->expected->checkpoint->offset : -1;
}

static int skip_fault(struct scan *s, struct index_entry at, bool torn, const struct err *why,
                      struct err *e)
{
    struct walk *w = &s->walk;
    bool has_location = bytes_starts(bytes_str(why->text), bytes_str(s->name));
    const char *cause = has_location ? strstr(why->text, ": ") : NULL;
    struct verify_finding *f = verify_add_finding(s->attempt, torn ? FINDING_TORN : FINDING_CORRUPT,
                                                  s->name, cause != NULL ? cause + 2 : why->text);
    bool gives_up = torn || s->attempt->n >= VERIFY_FINDINGS_MAX;
    int rc = resync(s, gives_up ? w->end : at.pos + 1, at.offset, e);

    f->pos = at.pos;
    f->bytes = w->pos - at.pos;
    f->offset = at.offset;
    f->end_offset = w->expect >= 0 ? w->expect : expected_end(s);
    return rc;
}

// --- batches ---

// Checks a batch's leader epoch and, if requested, decodes its records. Its checksum is valid.
static int check_contents(struct scan *s, struct err *e)
{
    const struct batch_header *h = &s->walk.h;
    struct batch_record record;
    struct batch_iter it;

    // A replica saves its epochs only with the checkpoint (partition_epochs.c).
    const struct checkpoint *point = s->expected->checkpoint;
    bool is_saved = !point->replicated || h->base_offset < point->offset;
    if (h->leader_epoch < s->epoch || (is_saved && h->leader_epoch > s->expected->epoch_max))
        return err_set(e, LEAT_ECORRUPT, "a batch of leader epoch %d cannot be here",
                       h->leader_epoch);
    if (!s->v->records)
        return 0;
    arena_reset(&s->arena);
    int rc = batch_iter_init(&it, s->walk.bytes, BATCH_INFLATED_MAX, &s->arena, e);
    if (rc != 0)
        return rc;
    do
        rc = batch_iter_next(&it, &record, e);
    while (rc == 1);
    return rc;
}

static void count_batch(struct scan *s)
{
    const struct walk *w = &s->walk;
    const struct index *ix = &s->segment.index;

    s->epoch = w->h.leader_epoch;
    s->attempt->intact.batches++;
    s->attempt->intact.records += (w->h.attributes & BATCH_CONTROL) != 0 ? 0 : w->h.n_records;
    s->attempt->intact.bytes += w->pos - w->at;
    if (s->n_matched < ix->n && ix->entries[s->n_matched].pos == w->at &&
        ix->entries[s->n_matched].offset == w->h.base_offset)
        s->n_matched++;
}

static int check_batches(struct scan *s, struct err *e)
{
    struct walk *w = &s->walk;
    struct err why = {0};
    int rc = 0;

    while (rc == 0 && w->pos < w->end) {
        struct index_entry at = {.offset = w->expect, .pos = w->pos};

        rc = next_intact(w, &why);
        bool torn = (rc == LEAT_ECORRUPT || rc == LEAT_ETORN) && at.offset >= s->v->durable_end &&
                    is_torn(s, at.pos);
        if (rc == 1)
            rc = check_contents(s, &why);
        if (rc == LEAT_ENOMEM)
            return err_set(e, rc, "%s", why.text);
        if (rc == 0)
            count_batch(s);
        rc = rc == 0 ? report_progress(s, PROGRESS_BYTES, e) : skip_fault(s, at, torn, &why, e);
    }
    s->attempt->end_offset = w->expect;
    return rc == 0 ? report_progress(s, 0, e) : rc;
}

// Returns whether the server would accept an index file that does not match its intact segment.
static bool index_misleads(const struct scan *s)
{
    bool all_matched = s->n_matched == s->segment.index.n;

    if (s->expected->index_is_old)
        return false;
    if (s->expected->next_base < 0)
        return s->seal.size <= durable_pos(s) && s->seal.size <= s->walk.end && !all_matched;
    if (s->seal.size < s->walk.end || s->walk.expect != s->expected->next_base)
        return false;
    return !all_matched || s->seal.size != s->walk.end || s->seal.end_offset != s->walk.expect;
}

static int check_file(struct scan *s, struct err *e)
{
    char index[SEGMENT_NAME_SIZE];
    struct err why = {0};
    int rc,
        read = segment_read_seal(&s->segment, s->expected->dir, &s->seal, &s->segment.index, &why);

    s->attempt->size = s->v->fs->size(s->v->fs, s->segment.file, e);
    if (s->attempt->size < 0)
        return (int)s->attempt->size;
    walk_init(&s->walk, &s->segment, (struct index_entry){0}, s->attempt->size, true);
    rc = check_batches(s, e);
    walk_deinit(&s->walk);
    segment_name(index, s->expected->base, ".index");
    if (read != 0 && read != LEAT_ENOTFOUND) {
        verify_add_finding(s->attempt, FINDING_DERIVED, index, why.text);
    } else if (read == 0 && s->attempt->n == 0 && index_misleads(s)) {
        err_set(&why, LEAT_ECORRUPT,
                "the index, built for %lld bytes, does not match this segment of %lld",
                (long long)s->seal.size, (long long)s->attempt->size);
        verify_add_finding(s->attempt, FINDING_WRONG_INDEX, index, why.text);
    }
    s->attempt->intact.segments++;
    return rc;
}

int verify_segment(struct verify *v, const struct verify_expected *c, struct verify_attempt *l,
                   struct err *e)
{
    struct scan s = {.v = v, .expected = c, .attempt = l, .epoch = -1};

    segment_name(s.name, c->base, ".log");
    s.segment = (struct segment){.fs = v->fs, .path = s.name, .base_offset = c->base};
    char *path = heap_printf("%s/%s", c->dir, s.name);
    int rc = v->fs->open(v->fs, path, FS_READ, &s.segment.file, e);
    heap_free(path);
    if (rc != 0)
        return rc;
    if (v->fs->bypass_cache != NULL)
        v->fs->bypass_cache(v->fs, s.segment.file);
    arena_init(&s.arena);
    index_init(&s.segment.index);
    rc = check_file(&s, e);
    index_deinit(&s.segment.index);
    arena_deinit(&s.arena);
    v->fs->close(v->fs, s.segment.file);
    return rc;
}
