// SPDX-License-Identifier: Apache-2.0
//
// Recovery of a partition's producer state: loads the newest intact snapshot that is not beyond the
// log end, then replays the batch headers and markers after it.
//
// In three cases the snapshot's transactions are not trusted, and all segments are read instead:
//
//   the snapshot has                                        why it is not trusted
//   a missing or damaged .aborted file                      those files are not synced
//   an open transaction, and sealed segments follow         compaction may have removed its marker
//   aborted transactions, and the checkpoint is lost        compaction may have removed them
//
// If retention deleted the start of a transaction, replay starts it at its first remaining batch.
// Where damage hides batches, the transactions open at that point stay open forever, because a
// later marker of the same producer may belong to another transaction.
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/trace.h"
#include "runtime/log/partition_impl.h"

enum { MARKER_BYTES_MAX = 256 };

struct replay {
    struct partition *p;
    struct producer_tracker *state;
    int64_t snapshot_at; // offset of the loaded producer snapshot; -1 if there is none
    int64_t from;        // replay transactions from this offset on
};

static void load_snapshot(struct replay *r, const struct offsets *snapshots)
{
    struct partition *p = r->p;

    for (size_t i = snapshots->n; i > 0; i--) {
        int64_t offset = snapshots->list[i - 1];
        char name[SEGMENT_NAME_SIZE];
        struct buf in = BUF_EMPTY;
        struct err e = {0};
        if (offset > p->end)
            continue;
        segment_name(name, offset, ".snapshot");
        int rc = file_read(p->fs, p->config.dir, name, &in, &e);
        if (rc == 0)
            rc = producer_state_decode(&r->state, buf_bytes(&in), offset, &e);
        buf_deinit(&in);
        if (rc == 0) {
            r->snapshot_at = r->from = offset;
            return;
        }
        warn_about(CODE("file-rebuilt"),
                   trace_partition("log", p->config.topic, p->config.partition),
                   "partition %s/%d: %s; using an older snapshot and the segments instead",
                   p->config.topic, p->config.partition, e.text);
    }
    r->state = producer_state_new();
}

static bool can_trust_transactions(const struct replay *r)
{
    const struct partition *p = r->p;
    const struct aborted *aborted = &r->state->aborted;
    struct aborted pages = {aborted->pages, aborted->n_pages, {0}};

    if (r->state->undecided.open.n > 0 && p->n_segments > 0 &&
        r->snapshot_at < partition_active(p)->base_offset)
        return false;
    if (p->checkpoint.generation == 0 && aborted->n_pages + aborted->tail.n > 0)
        return false;
    return fail_switch("trust_aborted_pages") ||
           aborted_resolve(&pages, (struct aborted_range){0, INT64_MIN}, p->fs, p->config.dir,
                           NULL) == 0;
}

static int read_marker(const struct walk *w, struct txn_marker *m, struct err *e)
{
    const struct segment *s = w->segment;
    uint8_t batch[MARKER_BYTES_MAX];
    int64_t n = s->fs->read(s->fs, s->file, batch, sizeof batch, w->at, e);

    if (n < 0)
        return n == LEAT_ENOTFOUND ? LEAT_EIO : (int)n;
    int rc = txn_marker_read(bytes_of(batch, (size_t)n), m, e);
    return rc == 0 ? 0 : err_wrap(e, rc, "%s at position %lld", s->path, (long long)w->at);
}

// If the checkpoint was lost, recovers the offset below which compaction has removed all aborted
// transactions (`aborted_from`). The empty batches that compaction leaves show how far it got.
static void note_cleaned(struct replay *r, const struct batch_header *h)
{
    struct partition *p = r->p;
    const struct aborted *aborted = &r->state->aborted;

    if (p->checkpoint.generation == 0 && h->n_records == 0 && h->producer_id < 0 &&
        aborted->n_pages + aborted->tail.n == 0)
        p->aborted_from = p->checkpoint.aborted_from = batch_last_offset(h) + 1;
}

static int replay_batch(struct replay *r, const struct walk *w, struct err *e)
{
    struct producer_state_batch b = {&w->h, NULL, w->h.base_offset, w->segment->appended_ms};
    struct txn_marker m;

    if (w->h.attributes & BATCH_CONTROL) {
        int rc = read_marker(w, &m, e);
        if (rc != 0 && rc != LEAT_ENOTFOUND)
            return rc;
        b.marker = rc == 0 ? &m : NULL;
    }
    if (b.base_offset >= r->snapshot_at &&
        (w->h.attributes & BATCH_TRANSACTIONAL || !fail_switch("replay_no_producers")))
        producer_state_note_producer(r->state, &b);
    producer_state_note_transaction(r->state, &b);
    note_cleaned(r, &w->h);
    if (b.marker != NULL) {
        open_txns_prune(&r->state->undecided, partition_durable_hw(r->p));
        partition_page_aborted(r->p, r->state);
    }
    return 0;
}

static int replay_segment(struct replay *r, struct segment *s, struct err *e)
{
    struct err damage = {0};
    struct walk w;

    pthread_mutex_lock(&r->p->lock);
    int rc = partition_load_index(r->p, s, e);
    struct index_entry from = index_find_offset(&s->index, r->from);
    pthread_mutex_unlock(&r->p->lock);
    if (rc != 0)
        return rc;
    walk_init(&w, s, from, s->size, false);
    while ((rc = walk_next(&w, &damage)) == 1)
        if (w.h.base_offset >= r->from && (rc = replay_batch(r, &w, &damage)) != 0)
            break;
    walk_deinit(&w);
    if (rc == LEAT_ECORRUPT || rc == LEAT_ETORN) {
        partition_degrade(r->p, PARTITION_READ_ONLY, &damage);
        open_txns_orphan(&r->state->undecided);
        rc = 0;
    } else if (rc < 0 && e != NULL) {
        *e = damage;
    }
    return rc;
}

static int replay_segments(struct replay *r, struct err *e)
{
    struct partition *p = r->p;
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < p->n_segments; i++) {
        struct segment *s = p->segments[i];
        if (p->state != PARTITION_READY && i > 0 && s->base_offset > r->from &&
            p->segments[i - 1]->end_offset != s->base_offset)
            open_txns_orphan(&r->state->undecided);
        if (s->end_offset > r->from)
            rc = replay_segment(r, s, e);
    }
    return rc;
}

static bool is_base(const struct partition *p, int64_t offset)
{
    for (size_t i = 0; i < p->n_segments; i++)
        if (p->segments[i]->base_offset == offset)
            return true;
    return false;
}

// Removes outdated snapshots and unused .aborted files. Failures are retried at the next open.
static void remove_stale_files(const struct replay *r, const struct folder *f)
{
    const struct aborted *aborted = &r->state->aborted;

    for (size_t i = 0; i < f->snapshots.n; i++)
        if (f->snapshots.list[i] != r->snapshot_at && !is_base(r->p, f->snapshots.list[i]))
            (void)!partition_unlink(r->p, f->snapshots.list[i], ".snapshot", NULL);
    for (size_t i = 0, k = 0; i < f->pages.n; i++) {
        while (k < aborted->n_pages && aborted->pages[k].last_offset < f->pages.list[i])
            k++;
        if (k == aborted->n_pages || aborted->pages[k].last_offset != f->pages.list[i])
            (void)!partition_unlink(r->p, f->pages.list[i], ABORTED_SUFFIX, NULL);
    }
}

// Copies the partition's current producers, and forgets their batches from `offset` on.
static struct producer_tracker *current_producers_below(struct partition *p, int64_t offset)
{
    struct producer_tracker *state = producer_state_new();
    struct buf encoded = BUF_EMPTY;
    void *value;

    pthread_mutex_lock(&p->roster_lock);
    producers_encode(&p->roster->producers, &encoded);
    pthread_mutex_unlock(&p->roster_lock);
    struct bytes in = buf_bytes(&encoded);
    bool decoded = producers_decode(&state->producers, PRODUCER_SNAPSHOT_VERSION, &in);
    ASSERT(decoded);
    buf_deinit(&encoded);
    for (size_t i = 0; hashmap_next(&state->producers.map, &i, NULL, &value);) {
        struct producer *known = value;
        while (known->n > 0 && known->batches[known->n - 1].base_offset >= offset)
            known->n--;
    }
    return state;
}

// Notes the producers of the batches that end below `start`, and advances r->from past them.
static int replay_below(struct replay *r, struct walk *w, int64_t start, struct err *e)
{
    int rc = 0;

    while (r->from < start && (rc = walk_next(w, e)) == 1 && batch_last_offset(&w->h) < start) {
        struct producer_state_batch b = {&w->h, NULL, w->h.base_offset,
                                         clock_wall_ms(r->p->config.clock)};
        struct txn_marker m;

        if ((w->h.attributes & BATCH_CONTROL) && read_marker(w, &m, NULL) == 0)
            b.marker = &m;
        producer_state_note_producer(r->state, &b);
        r->from = batch_last_offset(&w->h) + 1;
    }
    return rc < 0 ? rc : 0;
}

int partition_snapshot_at_start(struct partition *p, struct buf *out, int64_t *from, struct err *e)
{
    ASSERT_LOCKED(&p->swap_lock);
    struct replay r = {p, NULL, -1, -1};
    int64_t start = partition_start(p);
    struct walk w;

    pthread_mutex_lock(&p->lock);
    size_t at = p->n_segments;
    while (at > 1 && p->segments[at - 1]->base_offset > start)
        at--;
    struct segment *s = at > 0 ? p->segments[at - 1] : NULL;
    int64_t base = s != NULL ? s->base_offset : start, size = s != NULL ? s->size : 0;
    pthread_mutex_unlock(&p->lock);
    load_snapshot(&r, &(struct offsets){&base, base > 0 ? 1 : 0});
    r.from = base;
    int rc = 0;
    if (base < start) {
        walk_init(&w, s, (struct index_entry){0}, size, false);
        rc = replay_below(&r, &w, start, e);
        walk_deinit(&w);
    }
    if (r.snapshot_at < 0 && base > 0) {
        producer_state_free(r.state);
        r.state = current_producers_below(p, r.from);
    }
    // The marker of a transaction that was open here may have been compacted away.
    producer_state_clear_transactions(r.state);
    producer_state_encode(r.state, r.from, out);
    producer_state_free(r.state);
    *from = r.from;
    return rc;
}

int partition_replay(struct partition *p, const struct folder *f, struct err *e)
{
    struct replay r = {p, NULL, -1, -1};

    load_snapshot(&r, &f->snapshots);
    partition_trim_aborted(p, r.state);
    if (!can_trust_transactions(&r)) {
        trace_about(TRACE_INFO, trace_partition("log", p->config.topic, p->config.partition),
                    "partition %s/%d: reading its transactions from the segments", p->config.topic,
                    p->config.partition);
        producer_state_clear_transactions(r.state);
        r.from = -1;
    }
    int rc = replay_segments(&r, e);
    if (rc != 0 && !fail_switch("replay_ignores_errors")) {
        producer_state_free(r.state);
        return rc;
    }
    p->snapshot_at = r.from; // -1 if no snapshot was usable; closing then writes one
    pthread_mutex_lock(&p->roster_lock);
    producer_state_free(p->roster);
    p->roster = r.state;
    p->replays++;
    pthread_mutex_unlock(&p->roster_lock);
    if (p->state == PARTITION_READY)
        remove_stale_files(&r, f);
    return 0;
}
