// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/mirror_checks.h"

#include <stdio.h>

#include "runtime/base/clock.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum {
    SOON_MS = 60 * 1000,
    FAILURES_MAX = 3,           // slices in a row
    MISSES_MAX = 2,             // comparisons in a row without a result
    GRACE_MS = 6 * 3600 * 1000, // how long a comparison may be overdue
};

struct mirror_check {
    // --- stored ---
    struct drift drift;
    int64_t compared_at; // on the wall clock; 0: never
    int64_t since;       // while that is 0: since when a comparison is needed
    uint64_t digest;     // of the last copy of a plain view

    uint64_t batch_digest; // of the copy that is being written
    uint64_t identity;     // the table's, when the comparison began
    int64_t due;           // monotonic; INT64_MAX: never
    bool is_awaited, needs_repair;
    struct err obstacle; // why the last comparison had no result
    int misses;          // how many in a row had none
};

static const char *const kind_names[DRIFT_KINDS] = {"missing", "extra", "changed"};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static int64_t due_in(const struct mirror_checks *c, int64_t ms)
{
    return c->period_ms == 0 ? INT64_MAX : now_ms() + min_i64(ms, c->period_ms);
}

static void end_comparison(struct mirror_checks *c)
{
    mirror_comparison_free(c->comparison);
    c->comparison = NULL;
    c->failures = 0;
}

void mirror_checks_deinit(struct mirror_checks *c)
{
    end_comparison(c);
    heap_free(c->mirrors);
}

// --- findings ---

static const char *note_name(const struct mirror_checks *c, int i, struct arena *a)
{
    return arena_printf(a, "comparison of %s", c->session->tables[i].full_name);
}

static struct value stored_note(const struct mirror_checks *c, int i)
{
    struct arena *a = &c->session->arena;

    return json_get(&c->session->mirrors, note_name(c, i, a), a);
}

// Only the claim can tell whether a copy has committed before its connection broke.
static void load_digest(struct mirror_checks *c, int i)
{
    struct value note = stored_note(c, i);

    if (c->feed->targets[i]->kind == FEED_VIEW)
        c->mirrors[i].digest = (uint64_t)json_get_int(&note, "digest", 0, &c->session->arena);
}

static void load(struct mirror_checks *c, int i)
{
    struct mirror_check *m = &c->mirrors[i];
    struct arena *a = &c->session->arena;
    struct value note = stored_note(c, i);

    m->compared_at = json_get_int(&note, "at", 0, a);
    m->since = json_get_int(&note, "since", 0, a);
    for (int k = 0; k < DRIFT_KINDS; k++) {
        struct value kind = json_get(&note, kind_names[k], a);

        m->drift.rows[k] = json_get_int(&kind, "rows", 0, a);
        snprintf(m->drift.keys[k], sizeof m->drift.keys[k], "%s",
                 json_get_text(&kind, "keys", "", a));
    }
    int64_t left = add_saturated(m->compared_at, c->period_ms - clock_wall_ms(clock_system()));
    m->due = due_in(c, drift_exists(&m->drift) ? SOON_MS : max_i64(left, SOON_MS));
}

static void put_note(const struct mirror_check *m, const char *name, uint64_t digest,
                     struct buf *json)
{
    json_put_open(json, name, '{');
    json_put_int(json, "at", m->compared_at);
    json_put_int(json, "since", m->since);
    json_put_int(json, "digest", (int64_t)digest);
    for (int k = 0; k < DRIFT_KINDS; k++) {
        if (m->drift.rows[k] == 0)
            continue;
        json_put_open(json, kind_names[k], '{');
        json_put_int(json, "rows", m->drift.rows[k]);
        json_put_text(json, "keys", m->drift.keys[k]);
        json_put_close(json, '}');
    }
    json_put_close(json, '}');
}

static int store(const struct mirror_checks *c, int i, struct err *e)
{
    struct buf json = BUF_EMPTY;
    struct arena a = {0};

    put_note(&c->mirrors[i], NULL, c->mirrors[i].digest, &json);
    int rc = sink_session_put_note(c->session, note_name(c, i, &a), buf_cstr(&json), e);
    buf_deinit(&json);
    arena_deinit(&a);
    return rc;
}

static void describe(const struct mirror_checks *c, int i, struct buf *out)
{
    const struct drift *d = &c->mirrors[i].drift;

    buf_printf(out, "%smirror %s has", out->n > 0 ? "; " : "", c->feed->targets[i]->table);
    for (int k = 0, n = 0; k < DRIFT_KINDS; k++)
        if (d->rows[k] > 0)
            buf_printf(out, "%s %lld %s %s %s", n++ > 0 ? "," : "", (long long)d->rows[k],
                       kind_names[k], d->rows[k] == 1 ? "row" : "rows such as", d->keys[k]);
}

static int64_t overdue_at(const struct mirror_checks *c, int i)
{
    const struct mirror_check *m = &c->mirrors[i];
    int64_t last = max_i64(m->compared_at, m->since);
    int64_t wait = add_saturated(c->period_ms, c->feed->targets[i]->every_ms);

    if (c->period_ms == 0)
        return INT64_MAX;
    return m->misses >= MISSES_MAX ? last : add_saturated(last + GRACE_MS, wait);
}

void mirror_checks_status(const struct mirror_checks *c, struct mirror_status *out)
{
    struct buf drift = BUF_EMPTY, cut = BUF_EMPTY;

    *out = (struct mirror_status){.count = c->feed->n_mirrors, .overdue_at = INT64_MAX};
    for (int i = 0; i < out->count; i++) {
        const struct mirror_check *m = &c->mirrors[i];

        out->missing += m->drift.rows[DRIFT_MISSING];
        out->extra += m->drift.rows[DRIFT_EXTRA];
        out->changed += m->drift.rows[DRIFT_CHANGED];
        out->compared_at = i == 0 ? m->compared_at : min_i64(out->compared_at, m->compared_at);
        out->overdue_at = min_i64(out->overdue_at, overdue_at(c, i));
        out->not_compared += m->compared_at == 0 || m->obstacle.code != 0;
        if (m->obstacle.code != 0)
            snprintf(out->obstacle, sizeof out->obstacle, "%s", m->obstacle.text);
        if (drift_exists(&m->drift))
            describe(c, i, &drift);
    }
    if (drift.n == 0)
        return;
    buf_append_cut(&cut, buf_bytes(&drift), sizeof out->drift - sizeof "...");
    snprintf(out->drift, sizeof out->drift, "%s", buf_cstr(&cut));
    buf_deinit(&drift);
    buf_deinit(&cut);
}

// --- scheduling ---

// Has the next batch copy the mirrors that need it, without waiting for a view's `every`.
static void demand_copies(struct mirror_checks *c)
{
    for (int i = 0; i < c->feed->n_mirrors; i++) {
        if (c->mirrors[i].needs_repair)
            c->session->versions[i] = 0;
        if (c->session->versions[i] == 0)
            c->batch->next_copy_at[i] = 0;
    }
}

int mirror_checks_opened(struct mirror_checks *c, struct err *e)
{
    int i = c->current, rc = 0;

    if (c->mirrors == NULL) {
        c->mirrors = heap_zalloc(((size_t)c->feed->n_mirrors + 1) * sizeof *c->mirrors);
        for (int k = 0; k < c->feed->n_mirrors; k++)
            load(c, k);
    }
    for (int k = 0; k < c->feed->n_mirrors; k++)
        load_digest(c, k);
    if (c->comparison != NULL &&
        (c->session->versions[i] == 0 || c->session->new_files[i] != NULL ||
         c->session->tables[i].identity != c->mirrors[i].identity))
        end_comparison(c);
    demand_copies(c);
    for (int k = 0; k < c->feed->n_mirrors && rc == 0; k++) {
        if (c->mirrors[k].compared_at != 0 || c->mirrors[k].since != 0)
            continue;
        c->mirrors[k].since = clock_wall_ms(clock_system());
        rc = store(c, k, e);
    }
    return rc;
}

void mirror_checks_request(struct mirror_checks *c, bool repairs)
{
    end_comparison(c);
    for (struct mirror_check *m = c->mirrors; m < c->mirrors + c->feed->n_mirrors; m++) {
        if (repairs && !drift_exists(&m->drift))
            continue;
        m->needs_repair = m->needs_repair || repairs;
        m->is_awaited = true;
        m->due = now_ms();
    }
    demand_copies(c);
}

static int next_mirror(const struct mirror_checks *c)
{
    int next = 0;

    for (int i = 1; i < c->feed->n_mirrors; i++)
        if (c->mirrors[i].due < c->mirrors[next].due)
            next = i;
    return next;
}

void mirror_checks_schedule(const struct mirror_checks *c, struct pg_sink_input *in)
{
    if (c->mirrors == NULL || c->feed->n_mirrors == 0)
        return;
    in->compare_at = c->mirrors[next_mirror(c)].due;
    in->slice_ms = c->slice_ms;
    in->is_awaited = false;
    for (int i = 0; i < c->feed->n_mirrors; i++)
        in->is_awaited = in->is_awaited || c->mirrors[i].is_awaited;
}

// --- batches ---

static int digest_copy(struct mirror_checks *c, int i, struct err *e)
{
    const struct batch_part *part = &c->batch->parts[i];
    struct feed_row row;

    c->mirrors[i].batch_digest = 0;
    for (int64_t at = part->begin; at < part->end;) {
        int rc = row_spool_read(c->batch->spool, &at, &row, e);

        if (rc != 0)
            return rc;
        c->mirrors[i].batch_digest += mirror_row_hash(c->feed->targets[i], &row);
    }
    return 0;
}

// Postpones the comparison of a plain view that has changed since its copy, and returns true.
static bool awaits_copy(struct mirror_checks *c, int i)
{
    if (c->mirrors[i].is_awaited || c->batch->versions[i] == sink_session_version(c->session, i))
        return false;
    c->mirrors[i].due = c->batch->next_copy_at[i];
    return true;
}

int mirror_checks_read(struct mirror_checks *c, bool has_slice, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < c->feed->n_mirrors && rc == 0; i++)
        if (c->batch->parts[i].whole && c->feed->targets[i]->kind == FEED_VIEW)
            rc = digest_copy(c, i, e);
    if (c->comparison != NULL && c->batch->parts[c->current].whole &&
        drift_exists(mirror_comparison_drift(c->comparison)))
        (void)err_set(&c->spoiled, LEAT_EAGAIN, "it was copied again during the comparison");
    if (rc != 0 || !has_slice)
        return rc;
    if (c->comparison == NULL) {
        c->current = next_mirror(c);
        c->slice_ms = 0;
        if (awaits_copy(c, c->current))
            return 0;
        c->spoiled.code = 0;
        c->mirrors[c->current].identity = c->session->tables[c->current].identity;
        c->comparison =
            mirror_comparison_new(c->feed, c->session, c->batch, c->current, c->directory);
    }
    int64_t began = now_ms();
    c->read_error.code = mirror_comparison_read(c->comparison, &c->read_error);
    c->slice_ms = now_ms() - began;
    return 0;
}

static int note_copy(struct mirror_checks *c, int i, struct err *e)
{
    struct mirror_check *m = &c->mirrors[i];
    bool is_unknown = drift_exists(&m->drift) || c->batch->parts[i].refills;

    if (c->batch->parts[i].whole) {
        m->needs_repair = false;
        m->digest = m->batch_digest;
        m->drift.rows[DRIFT_EXTRA] = 0;
    }
    m->drift.rows[DRIFT_MISSING] = m->drift.rows[DRIFT_CHANGED] = 0;
    if (is_unknown) {
        m->compared_at = 0;
        m->since = clock_wall_ms(clock_system());
        m->due = min_i64(m->due, due_in(c, SOON_MS));
    }
    int rc = is_unknown ? store(c, i, e) : 0;
    if (rc == 0)
        rc = sink_session_store_files(c->session, i, e);
    return rc == 0 ? 1 : rc;
}

// Has the digest of each copy commit with that copy, so that no stop comes between them.
static void note_digests(struct mirror_checks *c)
{
    struct buf *notes = &c->session->batch_notes;
    struct arena a = {0};

    notes->n = 0;
    for (int i = 0; i < c->feed->n_mirrors; i++) {
        const struct mirror_check *m = &c->mirrors[i];

        if (!c->batch->parts[i].whole || m->digest == m->batch_digest)
            continue;
        if (notes->n == 0)
            json_put_open(notes, NULL, '{');
        put_note(m, note_name(c, i, &a), m->batch_digest, notes);
    }
    if (notes->n > 0)
        json_put_close(notes, '}');
    arena_deinit(&a);
}

int mirror_checks_will_write(struct mirror_checks *c, struct err *e)
{
    note_digests(c);
    if (c->comparison == NULL || c->spoiled.code != 0)
        return 0;
    int rc = mirror_comparison_mark_batch(c->comparison, e);
    if (rc != 0 && rc != LEAT_ECONNECT)
        (void)err_set(&c->spoiled, rc, "%s", e->text);
    return rc == LEAT_ESQL ? 0 : rc;
}

int mirror_checks_copied(struct mirror_checks *c, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < c->feed->n_mirrors && rc >= 0; i++)
        if (batch_part_has_all_rows(&c->batch->parts[i]))
            rc = note_copy(c, i, e);
    return rc;
}

// --- slices ---

static void finish(struct mirror_checks *c, int64_t again_ms)
{
    c->mirrors[c->current].due = due_in(c, again_ms);
    c->mirrors[c->current].is_awaited = false;
    end_comparison(c);
}

static void give_up(struct mirror_checks *c, const char *why, int64_t again_ms)
{
    (void)err_set(&c->mirrors[c->current].obstacle, LEAT_EAGAIN, "mirror %s was not compared: %s",
                  c->feed->targets[c->current]->table, why);
    c->mirrors[c->current].misses += !c->mirrors[c->current].is_awaited;
    finish(c, again_ms);
}

static int conclude(struct mirror_checks *c, struct err *e)
{
    struct mirror_check *m = &c->mirrors[c->current];
    const struct drift *found = mirror_comparison_drift(c->comparison);
    const struct sink_session_options *o = &c->session->options;
    struct mirror_check before = *m;

    if (drift_exists(found) && mirror_comparison_digest(c->comparison) != m->digest) {
        give_up(c, "the view has changed since its last copy", c->period_ms);
        return 0;
    }
    m->drift = *found;
    m->compared_at = clock_wall_ms(clock_system());
    m->obstacle.code = 0;
    m->misses = 0;
    int rc = store(c, c->current, e);
    if (rc == LEAT_EFENCED) // another writer or DDL may be the cause of what was found
        end_comparison(c);
    if (rc != 0) {
        *m = before;
        return err_wrap(e, rc, "cannot store the result in leat_progress");
    }
    if (drift_exists(found) && !drift_exists(&before.drift))
        warn_job(CODE("mirror-drift"), o->plan->job,
                 "sink %s: mirror %s differs from its table: see `leat outbox %s`", o->sink,
                 c->feed->targets[c->current]->table, o->plan->job);
    finish(c, c->period_ms);
    return 0;
}

int mirror_checks_compare(struct mirror_checks *c, struct err *e)
{
    const struct sink_session_options *o = &c->session->options;
    int64_t began = now_ms();
    int rc = sink_session_probe(c->session, e);

    if (rc == 0 && c->comparison != NULL && c->spoiled.code != 0)
        give_up(c, c->spoiled.text, SOON_MS);
    if (rc != 0 || c->comparison == NULL)
        return rc;
    *e = c->read_error;
    rc = e->code != 0 ? e->code : mirror_comparison_step(c->comparison, e);
    c->slice_ms += now_ms() - began;
    if (rc == 1)
        rc = conclude(c, e);
    if (c->comparison == NULL)
        return rc;
    c->failures = rc < 0 ? c->failures + 1 : 0;
    if (c->failures == FAILURES_MAX) {
        give_up(c, e->text, c->period_ms);
        warn_job(CODE("mirror-unchecked"), o->plan->job, "sink %s: %s", o->sink,
                 c->mirrors[c->current].obstacle.text);
    }
    return rc == LEAT_ESQL || c->read_error.code != 0 ? 0 : rc;
}
