// SPDX-License-Identifier: Apache-2.0
//
// After each commit of the job the sink reads the feed into a transaction. As in the real sink,
// that is committed only once its rejected rows are parked.
#include "runtime/testkit/simulated_postgres.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/record/json_put.h"

struct simulated_progress {
    struct simulated_progress *next;
    const char *sink;
    int shard;
    struct feed_position at;
};

struct staged_row {
    const struct feed_target *target;
    struct simulated_row row;
};

enum phase {
    UNREGISTERED, // the job has yet to store the sink's rows
    IDLE,
    PARKING,   // `report` has the rejected rows of the open transaction
    REPORTING, // `report` says that the transaction is written
};

struct simulated_pg_sink {
    struct sink base;
    struct simulated_postgres *pg;
    struct simulated_progress *progress;
    struct sink_feed *feed;
    enum phase phase;
    bool halted;
    struct err error;
    // --- the transaction ---
    struct arena arena;
    struct feed_report report;
    struct staged_row *rows;
    size_t n_rows, cap_rows;
    struct feed_rejection *rejections;
    size_t n_rejections, cap_rejections;
    struct hashmap blocked; // the keys of its rejected appends
};

static struct simulated_pg_sink *sink_of(struct sink *base)
{
    return container_of(base, struct simulated_pg_sink, base);
}

struct simulated_table *simulated_postgres_table(struct simulated_postgres *pg, const char *sink,
                                                 const char *name)
{
    struct simulated_table *t = pg->tables;

    while (t != NULL && (strcmp(t->sink, sink) != 0 || strcmp(t->name, name) != 0))
        t = t->next;
    if (t != NULL)
        return t;
    t = arena_alloc(&pg->arena, sizeof *t);
    *t = (struct simulated_table){.next = pg->tables,
                                  .sink = arena_strdup(&pg->arena, sink),
                                  .name = arena_strdup(&pg->arena, name)};
    hashmap_init(&t->by_key, 0);
    return pg->tables = t;
}

static struct simulated_table *table_of(struct simulated_pg_sink *s, const struct feed_target *t)
{
    return simulated_postgres_table(s->pg, s->progress->sink, t->table);
}

// --- reading ---

// Writes the row as a query shows one: times and decimals are strings.
static struct bytes row_json(const struct feed_target *t, const struct feed_row *row,
                             struct arena *a)
{
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    for (int i = 0; i < t->n_columns; i++) {
        const struct feed_column *c = &t->columns[i];
        bool quoted = row->cells[i].is_string || c->type == LOGICAL_TEXT ||
                      c->type == LOGICAL_BLOB || c->type == LOGICAL_TIME || c->precision > 0;

        if (quoted || bytes_is_null(row->cells[i].text))
            json_put_bytes(&out, c->name, row->cells[i].text);
        else
            json_put_raw(&out, c->name, row->cells[i].text);
    }
    json_put_close(&out, '}');
    return arena_move(a, &out);
}

static int stage(void *arg, const struct feed_row *row, struct err *e)
{
    struct simulated_pg_sink *s = arg;
    const struct feed_target *t = s->feed->targets[row->target];
    bool ordered = row->seq != 0 && !bytes_is_null(row->key);
    struct staged_row staged = {.target = t, .row.shard = s->progress->shard};

    (void)e;
    if (ordered && hashmap_get(&s->blocked, row->key) != NULL)
        return 0;
    if (row->invalid != NULL && !row->deleted) {
        if (ordered)
            (void)hashmap_put(&s->blocked, row->key, s);
        ARRAY_PUSH(s->rejections, s->n_rejections, s->cap_rejections,
                   feed_rejection_of(t, row, row->invalid, &s->arena));
        return 0;
    }
    if (!bytes_is_null(row->key))
        staged.row.key = arena_copy(&s->pg->arena, row->key);
    if (!row->deleted)
        staged.row.json = row_json(t, row, &s->pg->arena);
    ARRAY_PUSH(s->rows, s->n_rows, s->cap_rows, staged);
    s->report.mirrored += row->seq == 0;
    return 0;
}

static int read_snapshot(struct simulated_pg_sink *s, struct err *e)
{
    struct sink_feed *f = s->feed;
    const struct feed_position *after = &s->progress->at;
    const struct feed_target **copied =
        arena_alloc(&s->arena, ((size_t)f->n_mirrors + 1) * sizeof(void *));
    int rc = 0;

    s->report.copied = copied;
    for (int i = 0; i < f->n_mirrors && rc >= 0; i++) {
        const struct feed_target *t = f->targets[i];

        rc = t->kind == FEED_VIEW ? f->ops->retried(f, i, *after, e) : 0;
        bool whole = rc == 1 || table_of(s, t)->generation != t->generation;
        if (whole)
            copied[s->report.n_copied++] = t;
        if (rc >= 0 && (whole || t->kind == FEED_TABLE))
            rc = f->ops->rows(f, i, whole ? NULL : after, stage, s, e);
    }
    return rc < 0 ? rc : f->ops->appends(f, *after, stage, s, e);
}

// --- writing ---

static void write_row(struct simulated_pg_sink *s, const struct staged_row *staged)
{
    struct simulated_table *t = table_of(s, staged->target);
    bool keyed = staged->target->kind != FEED_APPEND;
    struct simulated_row *row = keyed ? hashmap_get(&t->by_key, staged->row.key) : NULL;

    if (row == NULL) {
        row = arena_alloc(&s->pg->arena, sizeof *row);
        ARRAY_PUSH(t->rows, t->n, t->cap, row);
    }
    *row = staged->row;
    if (keyed)
        (void)hashmap_put(&t->by_key, row->key, row);
}

static void commit(struct simulated_pg_sink *s)
{
    for (size_t i = 0; i < s->report.n_copied; i++) {
        struct simulated_table *t = table_of(s, s->report.copied[i]);

        t->generation = s->report.copied[i]->generation;
        for (size_t k = 0; k < t->n; k++)
            t->rows[k]->json = BYTES_NULL;
    }
    for (size_t i = 0; i < s->n_rows; i++)
        write_row(s, &s->rows[i]);
    s->progress->at = s->report.at;
    s->report.n_rejections = 0;
    s->report.written = true;
    s->phase = REPORTING;
}

static void begin_round(struct simulated_pg_sink *s)
{
    struct feed_history h;

    if (s->phase != IDLE || s->halted)
        return;
    arena_reset(&s->arena);
    s->n_rows = s->n_rejections = 0;
    hashmap_init(&s->blocked, 0);
    int rc = s->feed->ops->begin(s->feed, &h, &s->error);
    if (rc == 0) {
        s->report = (struct feed_report){.at = h.ends[h.n_ends - 1]};
        rc = read_snapshot(s, &s->error);
    }
    s->feed->ops->end(s->feed);
    hashmap_deinit(&s->blocked);
    s->error.code = rc;
    if (rc != 0)
        return;
    s->report.rejections = s->rejections;
    s->report.n_rejections = s->n_rejections;
    if (s->n_rejections > 0)
        s->phase = PARKING;
    else if (s->n_rows + s->report.n_copied > 0 || s->progress->at.seq > h.written.seq ||
             s->progress->at.changes > h.written.changes)
        commit(s);
}

static int sink_notify(struct sink *base, struct err *e)
{
    (void)e;
    begin_round(sink_of(base));
    return 0;
}

// --- the rest of the interface ---

static void sink_halt(struct sink *base, bool halted)
{
    sink_of(base)->halted = halted;
}

static bool sink_has_results(struct sink *base)
{
    return sink_of(base)->phase != IDLE;
}

static int sink_store(struct sink *base, struct store *store, struct sink_results *r, struct err *e)
{
    struct simulated_pg_sink *s = sink_of(base);
    int rc = 0;

    if (s->phase != UNREGISTERED)
        return s->feed->ops->apply(s->feed, &s->report, r, e);
    if (s->feed == NULL)
        rc = sink_feed_open(store, s->progress->sink, &s->feed, e);
    return rc == 0 ? s->feed->ops->start(s->feed, r, e) : rc;
}

static void sink_stored(struct sink *base, bool committed)
{
    struct simulated_pg_sink *s = sink_of(base);

    if (committed && s->phase == PARKING)
        commit(s);
    else if (committed)
        s->phase = IDLE;
}

static void sink_status(struct sink *base, struct sink_pull_status *out)
{
    struct simulated_pg_sink *s = sink_of(base);

    *out = (struct sink_pull_status){.idle = s->phase == IDLE};
    snprintf(out->why, sizeof out->why, "%s", s->error.code != 0 ? s->error.text : "");
}

static void sink_close(struct sink *base)
{
    struct simulated_pg_sink *s = sink_of(base);

    if (s->feed != NULL)
        s->feed->ops->close(s->feed);
    arena_deinit(&s->arena);
    heap_free(s->rows);
    heap_free(s->rejections);
    heap_free(s);
}

static const struct sink_ops simulated_ops = {.notify = sink_notify,
                                              .halt = sink_halt,
                                              .has_results = sink_has_results,
                                              .store = sink_store,
                                              .stored = sink_stored,
                                              .status = sink_status,
                                              .close = sink_close};

struct sink *simulated_postgres_open(struct simulated_postgres *pg, const char *sink, int shard)
{
    struct simulated_pg_sink *s = heap_zalloc(sizeof *s);
    struct simulated_progress *p = pg->progress;

    while (p != NULL && (p->shard != shard || strcmp(p->sink, sink) != 0))
        p = p->next;
    if (p == NULL) {
        p = arena_alloc(&pg->arena, sizeof *p);
        *p = (struct simulated_progress){
            .next = pg->progress, .sink = arena_strdup(&pg->arena, sink), .shard = shard};
        pg->progress = p;
    }
    s->base.ops = &simulated_ops;
    s->pg = pg;
    s->progress = p;
    return &s->base;
}

void simulated_postgres_deinit(struct simulated_postgres *pg)
{
    for (struct simulated_table *t = pg->tables; t != NULL; t = t->next) {
        heap_free(t->rows);
        hashmap_deinit(&t->by_key);
    }
    arena_deinit(&pg->arena);
}
