// SPDX-License-Identifier: Apache-2.0
//
// A pass sends an image of each page that a file had when the pass began, a slice per shipment.
// A page is covered if it has had an image since then: the cursor has passed it, or the file has
// grown to it. A snapshot is a pass over all files. A file that appears with contents, such as
// migrated state, gets a pass of its own and is incomplete until that ends.
//
// A pass also sums the checksums of the covered pages. That gives an incomplete file its checksum,
// and verifies the incrementally updated checksum of a complete one.
//
// The owner gives up the shard if that checksum differs. A snapshot starts when the log has grown
// by the previous snapshot's size, and by at least 64 MiB. Each slice has at least 4 MiB of pages,
// and at least as many bytes as the changes of its shipment.
//
// A takeover deletes incomplete files, so a migration starts again. No commit counts as confirmed
// before the first snapshot is complete, or while an incomplete file has been written to.
#include "runtime/replication/shipment_builder.h"

#include <stdio.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"

enum {
    SNAPSHOT_MIN_BYTES = 64 * 1024 * 1024,
    SLICE_PAGES = 1024,
    SEED_SLICE_FACTOR = 8, // all effects wait for the first snapshot, so its slices are larger
    SMALL_SNAPSHOT_MIN_BYTES = 64 * 1024,
    SMALL_SLICE_PAGES = 4,
};

struct tracked_file {
    struct shipment_file entry;
    int64_t id;
    uint32_t cursor, end; // the pages in (cursor, end] are not covered
    uint64_t covered_sum;
    bool is_written; // whether a commit of this term has changed the file
};

struct builder_state {
    struct tracked_file *files;
    size_t n_files;
    int64_t number, commit, shipped_bytes;
    int64_t snapshot_offset, snapshot_bytes, bytes_since_snapshot, log_bytes; // as in the trailer
    // The snapshot in progress: its start or -1, the bytes of its images, and all bytes since then.
    int64_t pass_offset, pass_image_bytes, pass_log_bytes;
    int64_t purge_mark; // a new one begins a snapshot, even during another
    struct purge_snapshot purge_snapshot;
};

struct shipment_builder {
    struct change_source *source;
    struct shipment_encoder *encoder;
    char *directory;
    struct uuid owner;
    int64_t snapshot_min_bytes;
    uint32_t slice_pages;
    struct builder_state confirmed, next;
    struct shipment_trailer trailer; // the trailer of `next`
    int64_t counted_bytes;           // the bytes of `next` that its trailer counts
    uint8_t before[SHIPMENT_PAGE_BYTES], after[SHIPMENT_PAGE_BYTES];
};

static void continue_from(struct builder_state *s, const struct shipment_trailer *last)
{
    s->snapshot_offset = last->snapshot_offset;
    s->snapshot_bytes = last->snapshot_bytes;
    s->bytes_since_snapshot = last->bytes_since_snapshot;
    s->log_bytes = last->log_bytes;
    s->purge_mark = purge_mark_of(buf_bytes(&last->versions));
    s->files = heap_alloc((last->n_files + 1) * sizeof *s->files);
    for (const struct shipment_file *f = last->files; f < last->files + last->n_files; f++)
        if (f->complete)
            s->files[s->n_files++] = (struct tracked_file){.entry = *f, .covered_sum = f->checksum};
}

struct shipment_builder *shipment_builder_new(const struct shipper_options *o,
                                              struct change_source *source,
                                              struct shipment_sink sink)
{
    struct shipment_builder *b = heap_zalloc(sizeof *b);
    bool small = fail_switch("small_snapshots");

    b->source = source;
    b->encoder = shipment_encoder_new(sink, o->record_bytes);
    b->directory = heap_printf("%s", o->directory);
    b->owner = o->writer.owner;
    b->snapshot_min_bytes = small ? SMALL_SNAPSHOT_MIN_BYTES : SNAPSHOT_MIN_BYTES;
    if (o->snapshot_min_bytes > 0)
        b->snapshot_min_bytes = o->snapshot_min_bytes;
    b->slice_pages = small ? SMALL_SLICE_PAGES : SLICE_PAGES;
    if (o->slice_pages > 0)
        b->slice_pages = o->slice_pages;
    b->trailer.origin = o->origin;
    snprintf(b->trailer.peer, sizeof b->trailer.peer, "%s", o->peer != NULL ? o->peer : "");
    b->confirmed = (struct builder_state){.commit = -1, .snapshot_offset = -1, .pass_offset = -1};
    if (o->last != NULL && o->last->snapshot_offset >= 0)
        continue_from(&b->confirmed, o->last);
    return b;
}

void shipment_builder_free(struct shipment_builder *b)
{
    if (b == NULL)
        return;
    shipment_encoder_free(b->encoder);
    shipment_trailer_deinit(&b->trailer);
    heap_free(b->confirmed.files);
    heap_free(b->next.files);
    heap_free(b->directory);
    heap_free(b);
}

static bool all_are_complete(const struct builder_state *s)
{
    for (size_t i = 0; i < s->n_files; i++)
        if (!s->files[i].entry.complete)
            return false;
    return true;
}

static bool all_are_covered(const struct builder_state *s)
{
    for (size_t i = 0; i < s->n_files; i++)
        if (s->files[i].cursor < s->files[i].end)
            return false;
    return true;
}

// A snapshot waits for the pass of an incomplete file, which it would have to repeat.
static bool is_snapshot_due(const struct shipment_builder *b)
{
    const struct builder_state *s = &b->confirmed;

    if (s->pass_offset >= 0 || !all_are_complete(s))
        return false;

    // Tests that wait for a snapshot must not wait longer as the state grows.
    int64_t previous = fail_switch("small_snapshots") ? 0 : s->snapshot_bytes;
    return s->snapshot_offset < 0 ||
           s->bytes_since_snapshot >= max_i64(b->snapshot_min_bytes, previous);
}

static void begin_pass(struct tracked_file *f)
{
    f->cursor = 0;
    f->end = f->entry.pages;
    f->covered_sum = 0;
}

// Returns the confirmed state of a file of the cut. A new file grows from nothing in one shipment,
// unless much of it was not written through its WAL.
static struct tracked_file track(const struct shipment_builder *b, const struct change_file *file)
{
    struct tracked_file f = {.id = file->id, .entry.complete = true};

    for (size_t i = 0; i < b->confirmed.n_files; i++) {
        const struct tracked_file *known = &b->confirmed.files[i];

        if (known->id == file->id && strcmp(known->entry.name, file->name) == 0)
            return *known;
    }
    memcpy(f.entry.name, file->name, sizeof f.entry.name);
    f.entry.has_small_pages = file->has_small_pages;
    if (file->pages > file->n_changed + b->slice_pages) {
        f.entry.complete = false;
        f.entry.pages = file->pages;
        begin_pass(&f);
    }
    return f;
}

static bool is_covered(const struct tracked_file *f, uint32_t page)
{
    return page <= f->cursor || page > f->end;
}

// Ships the change of one page, which the file may have gained or lost, and updates the sums.
static int put_change(struct shipment_builder *b, size_t file, uint32_t page, uint32_t pages,
                      struct err *e)
{
    struct tracked_file *f = &b->next.files[file];
    bool existed = page <= f->entry.pages, exists = page <= pages;
    uint64_t delta = 0;
    int rc = 0;

    if (!f->entry.complete && !is_covered(f, page))
        return 0;
    if (existed) {
        rc = b->source->read(b->source, file, page, CHANGE_BEFORE, b->before, e);
        delta -= shipment_page_checksum(page, b->before);
    }
    if (exists && rc == 0) {
        rc = b->source->read(b->source, file, page, CHANGE_AFTER, b->after, e);
        delta += shipment_page_checksum(page, b->after);
    }
    f->entry.checksum += delta;
    if (is_covered(f, page))
        f->covered_sum += delta;
    if (!exists || rc != 0)
        return rc;
    return shipment_encoder_page(b->encoder, page, existed ? b->before : NULL, b->after, e);
}

static int put_changes(struct shipment_builder *b, size_t file, const struct change_file *now,
                       struct err *e)
{
    struct tracked_file *f = &b->next.files[file];
    int64_t common = min_i64(f->entry.pages, now->pages);
    int rc = 0;

    shipment_encoder_file(b->encoder, f->entry.name);
    for (size_t i = 0; i < now->n_changed && now->changed[i] <= common && rc == 0; i++)
        rc = put_change(b, file, now->changed[i], now->pages, e);
    for (int64_t page = common + 1; page <= max_i64(f->entry.pages, now->pages) && rc == 0; page++)
        rc = put_change(b, file, (uint32_t)page, now->pages, e);
    f->is_written = f->is_written || now->n_changed > 0;
    f->entry.pages = now->pages;
    f->end = (uint32_t)min_i64(f->end, now->pages);
    f->cursor = (uint32_t)min_i64(f->cursor, f->end);
    return rc;
}

// What a slice has yet to include. It ends when both are reached.
struct slice {
    int64_t pages;
    int64_t shipment_bytes;
};

static int put_images(struct shipment_builder *b, size_t file, struct slice *slice, struct err *e)
{
    struct tracked_file *f = &b->next.files[file];
    int rc = 0;

    shipment_encoder_file(b->encoder, f->entry.name);
    while (f->cursor < f->end && rc == 0 &&
           (slice->pages > 0 || shipment_encoder_bytes(b->encoder) < slice->shipment_bytes)) {
        uint32_t page = ++f->cursor;

        slice->pages--;
        rc = b->source->read(b->source, file, page, CHANGE_AFTER, b->after, e);
        f->covered_sum += shipment_page_checksum(page, b->after);
        if (rc == 0)
            rc = shipment_encoder_page(b->encoder, page, NULL, b->after, e);
    }
    if (rc != 0 || f->cursor < f->end)
        return rc;
    if (f->entry.complete && f->entry.checksum != f->covered_sum)
        return err_set(e, LEAT_ECORRUPT,
                       "%s/%s does not match the checksum of what was replicated: the disk or "
                       "another program has changed it",
                       b->directory, f->entry.name);
    f->entry.complete = true;
    f->entry.checksum = f->covered_sum;
    return 0;
}

// Ships at least as many bytes of images as there were of changes, so that the log grows by at most
// twice a snapshot's size during it. Incomplete files go first, since something waits for them.
static int put_slice(struct shipment_builder *b, struct err *e)
{
    struct builder_state *s = &b->next;
    int rc = all_are_covered(s) ? 0 : shipment_encoder_flush(b->encoder, e);
    int64_t change_bytes = shipment_encoder_bytes(b->encoder);
    struct slice slice = {b->slice_pages, 2 * change_bytes};

    if (s->snapshot_offset < 0)
        slice.pages *= SEED_SLICE_FACTOR;
    for (size_t i = 0; i < s->n_files && rc == 0; i++)
        if (!s->files[i].entry.complete)
            rc = put_images(b, i, &slice, e);
    for (size_t i = 0; i < s->n_files && rc == 0; i++)
        rc = put_images(b, i, &slice, e);
    if (rc == 0)
        rc = shipment_encoder_flush(b->encoder, e);
    s->pass_image_bytes += shipment_encoder_bytes(b->encoder) - change_bytes;
    return rc;
}

static void count_bytes(struct builder_state *s, int64_t bytes)
{
    s->shipped_bytes += bytes;
    s->bytes_since_snapshot += bytes;
    s->log_bytes += bytes;
    s->pass_log_bytes += bytes;
}

static void end_snapshot(struct builder_state *s)
{
    if (s->purge_snapshot.mark != s->purge_mark)
        s->purge_snapshot = (struct purge_snapshot){s->purge_mark, s->pass_offset};
    s->snapshot_offset = s->pass_offset;
    s->snapshot_bytes = s->pass_image_bytes;
    s->bytes_since_snapshot = 0;
    s->log_bytes = s->pass_log_bytes;
    s->pass_offset = -1;
}

static int put_trailer(struct shipment_builder *b, struct bytes versions, struct err *e)
{
    const struct builder_state *s = &b->next;
    struct shipment_trailer *t = &b->trailer;

    t->files = heap_realloc(t->files, (s->n_files + 1) * sizeof *t->files);
    for (t->n_files = 0; t->n_files < s->n_files; t->n_files++)
        t->files[t->n_files] = s->files[t->n_files].entry;
    buf_clear(&t->versions);
    buf_append_bytes(&t->versions, versions);
    t->snapshot_offset = s->snapshot_offset;
    t->snapshot_bytes = s->snapshot_bytes;
    t->bytes_since_snapshot = s->bytes_since_snapshot;
    t->log_bytes = s->log_bytes;
    return shipment_encoder_finish(b->encoder, t, e);
}

static void begin_shipment(struct shipment_builder *b, const struct change_cut *cut, int64_t offset)
{
    struct builder_state *s = &b->next;
    int64_t mark = purge_mark_of(cut->versions);
    bool begins_snapshot = is_snapshot_due(b) || mark != b->confirmed.purge_mark;

    heap_free(s->files);
    *s = b->confirmed;
    s->files = heap_alloc((cut->n_files + 1) * sizeof *s->files);
    s->number++;
    s->commit = cut->commit;
    s->purge_mark = mark;
    for (s->n_files = 0; s->n_files < cut->n_files; s->n_files++) {
        s->files[s->n_files] = track(b, &cut->files[s->n_files]);
        if (begins_snapshot)
            begin_pass(&s->files[s->n_files]);
    }
    if (begins_snapshot) {
        s->pass_offset = offset;
        s->pass_image_bytes = s->pass_log_bytes = 0;
    }
    shipment_encoder_begin(b->encoder, b->owner, s->number);
}

int shipment_builder_build(struct shipment_builder *b, int64_t offset, int64_t time_ms,
                           struct err *e)
{
    struct change_cut cut;
    int rc = b->source->cut(b->source, &cut, e);

    if (rc != 0)
        return rc;
    if (cut.n_files > SHIPMENT_FILES_MAX || cut.versions.n > SHIPMENT_VERSIONS_BYTES)
        return err_set(e, LEAT_ETOOBIG,
                       "%s has too many versions to be replicated (%zu databases); delete old ones",
                       b->directory, cut.n_files);
    begin_shipment(b, &cut, offset);
    for (size_t i = 0; i < cut.n_files && rc == 0; i++)
        rc = put_changes(b, i, &cut.files[i], e);
    if (rc == 0)
        rc = put_slice(b, e);
    if (rc != 0)
        return rc;
    b->counted_bytes = shipment_encoder_bytes(b->encoder);
    count_bytes(&b->next, b->counted_bytes);
    if (b->next.pass_offset >= 0 && all_are_covered(&b->next))
        end_snapshot(&b->next);
    b->trailer.time_ms = max_i64(time_ms, 0);
    return put_trailer(b, cut.versions, e);
}

void shipment_builder_confirm(struct shipment_builder *b, int64_t trailer)
{
    ASSERT(b->next.number == b->confirmed.number + 1);
    count_bytes(&b->next, shipment_encoder_bytes(b->encoder) - b->counted_bytes);
    heap_free(b->confirmed.files);
    b->confirmed = b->next;
    b->next.files = NULL;
    b->source->confirm(b->source, trailer);
}

struct shipment_progress shipment_builder_progress(const struct shipment_builder *b)
{
    const struct builder_state *s = &b->confirmed;
    struct shipment_progress p = {
        .commit = s->commit,
        .snapshot_offset = s->snapshot_offset,
        .pass_offset = s->pass_offset,
        .log_bytes = s->log_bytes,
        .shipped_bytes = s->shipped_bytes,
        .has_images_due = !all_are_covered(s) || is_snapshot_due(b),
        .is_complete = s->snapshot_offset >= 0 && all_are_complete(s),
        .is_recoverable = s->snapshot_offset >= 0,
        .purge_snapshot = s->purge_snapshot,
    };

    for (size_t i = 0; i < s->n_files; i++)
        if (!s->files[i].entry.complete && s->files[i].is_written)
            p.is_recoverable = false;
    return p;
}
