// SPDX-License-Identifier: Apache-2.0
//
// Acknowledgements of a pull sink: deletes what it has written, and parks what it has rejected.
// A rejected row of a mirror leaves the set of changed keys, and its dead letter stands for it.
#include "projections/sinks/job_feed.h"

#include "projections/sinks/deliveries.h"
#include "projections/sinks/mirror_capture.h"
#include "runtime/base/array.h"
#include "runtime/engine/sink.h"

struct applying {
    struct job_feed *feed;
    const struct feed_report *report;
    struct sink_results *results;
    struct arena arena;
    int64_t *letters; // the deliveries to remove together with their dead letters
    size_t n_letters, cap_letters;
};

// Consecutive rows of the sink's queue, with after < seq <= through.
struct seq_range {
    int64_t after, through;
};

static struct job_feed *feed_of(struct sink_feed *f)
{
    return container_of(f, struct job_feed, base);
}

static int64_t id_of(const struct feed_target *t)
{
    return container_of((struct feed_target *)(uintptr_t)t, struct feed_source, target)->id;
}

static int run(struct applying *a, enum feed_statement which, const int64_t *args, int n,
               struct err *e)
{
    struct db_stmt *s;
    int rc = feed_statement(&a->feed->writer, which, args, n, &s, e);

    return rc == 0 ? db_run(s, e) : rc;
}

static int remove_letters(struct applying *a, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < a->n_letters && rc == 0; i++)
        rc = a->results->remove(a->results, a->letters[i], e);
    a->n_letters = 0;
    return rc;
}

// Subtracts the keys that the last statement has deleted from the mirror's count.
static int count_deleted_keys(struct applying *a, int64_t mirror, struct err *e)
{
    int64_t n = db_changes(a->feed->writer.db);

    return n > 0 ? run(a, FEED_SQL_COUNT_KEYS, (const int64_t[]){mirror, n}, 2, e) : 0;
}

// --- rejected rows ---

// Gives the `seq` of the dead letter that a mirror's row already has, or 0.
static int find_letter(struct applying *a, const struct feed_rejection *r, int64_t *seq,
                       struct err *e)
{
    struct db_stmt *s;
    int rc = feed_statement(&a->feed->writer, FEED_SQL_LETTER, (const int64_t[]){id_of(r->target)},
                            1, &s, e);

    if (rc != 0)
        return rc;
    db_bind_blob(s, 3, r->key);
    rc = db_next(s, e);
    *seq = rc == 1 ? db_column_int(s, 0) : 0;
    db_reset(s);
    return rc < 0 ? rc : 0;
}

// Removes the row's dead letter, unless the row is the same, as after a retry or a copy of a view.
// It then gets a new `seq`, so that the copy does not count as its success. Returns 1 in that case.
static int renew_letter(struct applying *a, int64_t seq, const struct feed_rejection *r,
                        struct err *e)
{
    struct delivery_store *store = &a->feed->jf->deliveries;
    struct delivery old;
    int rc = store->ops->get(store, seq, &a->arena, &old, e);

    if (rc <= 0)
        return rc;
    if (!bytes_eq(old.body, r->row))
        return a->results->remove(a->results, seq, e);
    if (!old.parked) // `leat dlq retry` watches this letter to report that it has failed again
        rc = a->results->park(a->results, &(struct delivery){.seq = seq}, r->message, e);
    if (rc >= 0)
        rc = store->ops->requeue(store, &old, e);
    return rc < 0 ? rc : 1;
}

static int park_mirrored(struct applying *a, const struct feed_rejection *r, struct err *e)
{
    struct delivery d = {
        .key = r->key, .target = bytes_str(r->target->table), .body = r->row, .mirror = true};
    int64_t old = 0;
    struct db_stmt *s;
    int rc = feed_statement(&a->feed->writer, FEED_SQL_REJECT_KEY,
                            (const int64_t[]){id_of(r->target), a->report->at.changes}, 2, &s, e);

    if (rc != 0)
        return rc;
    db_bind_blob(s, 4, r->key);
    rc = db_run(s, e);
    if (rc == 0)
        rc = count_deleted_keys(a, id_of(r->target), e);
    if (rc == 0)
        rc = find_letter(a, r, &old, e);
    if (rc == 0 && old != 0)
        rc = renew_letter(a, old, r, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    return a->results->park(a->results, &d, r->message, e);
}

static int park_rejected(struct applying *a, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < a->report->n_rejections && rc == 0; i++) {
        const struct feed_rejection *r = &a->report->rejections[i];

        if (r->seq != 0)
            rc = a->results->park(a->results, &(struct delivery){.seq = r->seq}, r->message, e);
        else
            rc = park_mirrored(a, r, e);
    }
    return rc;
}

// --- written rows ---

// Deletes the appends that the sink has not skipped, and gives the `seq` of the last.
static int delete_appends(struct applying *a, int64_t *last, struct err *e)
{
    struct seq_range *ranges = NULL;
    size_t n = 0, cap = 0;
    bool adjacent = false;
    struct db_stmt *s = NULL;
    int rc = feed_statement(&a->feed->writer, FEED_SQL_WRITTEN_ROWS, &a->report->at.seq, 1, &s, e);

    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        int64_t seq = db_column_int(s, 0);
        bool skipped = db_column_int(s, 1);
        bool plain = !skipped && !db_column_int(s, 2);

        if (plain && !adjacent)
            ARRAY_PUSH(ranges, n, cap, ((struct seq_range){.after = seq - 1}));
        if (plain) {
            ranges[n - 1].through = seq;
            a->results->removed++;
            a->results->removed_bytes += db_column_int(s, 3);
        } else if (!skipped) {
            ARRAY_PUSH(a->letters, a->n_letters, a->cap_letters, seq);
        }
        adjacent = plain;
        a->results->delivered += !skipped;
        *last = skipped ? *last : seq;
    }
    for (size_t i = 0; i < n && rc == 0; i++)
        rc = run(a, FEED_SQL_DELETE_ROWS, (const int64_t[]){ranges[i].after, ranges[i].through}, 2,
                 e);
    heap_free(ranges);
    return rc;
}

static int delete_keys(struct applying *a, const struct feed_target *t, struct err *e)
{
    const struct feed_report *r = a->report;
    struct db_stmt *s;
    bool copied = false;

    for (size_t i = 0; i < r->n_copied; i++)
        copied = copied || r->copied[i] == t;
    int rc =
        feed_statement(&a->feed->writer, FEED_SQL_WRITTEN_LETTERS,
                       (const int64_t[]){id_of(t), r->at.seq, r->at.changes, copied}, 4, &s, e);
    while (rc >= 0 && (rc = db_next(s, e)) == 1)
        ARRAY_PUSH(a->letters, a->n_letters, a->cap_letters, db_column_int(s, 0));
    if (rc == 0)
        rc = run(a, FEED_SQL_DELETE_KEYS, (const int64_t[]){id_of(t), r->at.changes}, 2, e);
    return rc == 0 ? count_deleted_keys(a, id_of(t), e) : rc;
}

static int forget_written(struct applying *a, struct err *e)
{
    const struct feed_report *r = a->report;
    int64_t last = 0;
    int rc = deliveries_flush(a->feed->jf, e); // or rows that were blocked would pass as written

    if (rc == 0)
        rc = delete_appends(a, &last, e);
    for (int i = 0; i < a->feed->base.n_mirrors && rc == 0; i++)
        rc = delete_keys(a, a->feed->mirrors[i], e);
    if (rc == 0)
        rc = remove_letters(a, e);
    a->results->delivered += r->mirrored;
    if (rc != 0)
        return rc;
    return run(a, FEED_SQL_WRITTEN, (const int64_t[]){r->at.seq, r->at.changes, last, r->accepts},
               4, e);
}

static int finish(struct applying *a, int rc, struct err *e)
{
    heap_free(a->letters);
    arena_deinit(&a->arena);
    return jf_error(a->feed->jf, rc, e);
}

int feed_apply(struct sink_feed *f, const struct feed_report *report, struct sink_results *r,
               struct err *e)
{
    struct applying a = {.feed = feed_of(f), .report = report, .results = r};

    ASSERT(a.feed->jf->in_step && report->written == (report->n_rejections == 0));
    return finish(&a, report->written ? forget_written(&a, e) : park_rejected(&a, e), e);
}

// Also removes the dead letters of mirrors that the job no longer has, which nothing would retry.
int feed_start(struct sink_feed *f, struct sink_results *r, struct err *e)
{
    struct applying a = {.feed = feed_of(f), .results = r};
    struct db_stmt *s = NULL;
    int rc = mirror_capture_start(a.feed->jf, a.feed->writer.sink, e);

    if (rc == 0)
        rc = feed_statement(&a.feed->writer, FEED_SQL_LETTERS, NULL, 0, &s, e);
    while (rc >= 0 && (rc = db_next(s, e)) == 1) {
        bool mirrored = false;

        for (int i = 0; i < f->n_mirrors; i++)
            mirrored = mirrored || bytes_eq_str(db_column_text(s, 1), a.feed->mirrors[i]->table);
        if (!mirrored)
            ARRAY_PUSH(a.letters, a.n_letters, a.cap_letters, db_column_int(s, 0));
    }
    return finish(&a, rc == 0 ? remove_letters(&a, e) : rc, e);
}

// --- status ---

int feed_status(struct sink_feed *f, int64_t *pending, bool *paused, struct err *e)
{
    struct db_stmt *s;
    int rc = feed_statement(&feed_of(f)->writer, FEED_SQL_STATUS, NULL, 0, &s, e);

    if (rc == 0)
        rc = db_next(s, e);
    *pending = rc == 1 ? db_column_int(s, 0) : 0;
    *paused = rc == 1 && db_column_int(s, 1) != 0;
    if (rc == 1)
        db_reset(s);
    return rc < 0 ? jf_error(feed_of(f)->jf, rc, e) : 0;
}
