// SPDX-License-Identifier: Apache-2.0
//
// Passes the change events of a source with format = "debezium" through its stored rows
// (debezium_rows.h), before they enter the plan.
//
// A truncate becomes one record for each row that it deletes. They all have the truncate's offset
// and belong to one step, but each succeeds or is parked on its own.
//
// A record whose unchanged values have been filled in is parked as the completed row. By the time
// of its retry, the stored row may be a later version.
//
// Where the events do not tell the right result, the job warns, and counts the cases
// (NUMBER_STALE_ROWS, NUMBER_DOUBTFUL_NULLS and NUMBER_SHARED_KEYS).
//
// It also warns of a key that is not unique. One such key is tracked, in NUMBER_DUPLICATE_*:
//
//   state       event                                       next state
//   none        an insert overwrites another row            suspected
//   suspected   the job has caught up in all partitions     reported
//   either      the same transaction deletes from that key  none: the key is deferrable
//   either      a truncate                                  none: it may have been in between
//   either      a later snapshot ends without such a key    none: it has brought the lost rows
//   reported    a restart                                   suspected
//
// A redelivered event raises no suspicion. The exception is a connector without log positions, such
// as Oracle's, and an insert whose row was updated within the same source.ts_ms.
//
// A completed row is {"op":"completed row","after":...}, and its dead letter names no input record.
// A deletion that fails during a truncate is parked as {"op":"truncated row"}.
#include "runtime/engine/input/debezium_stage.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"
#include "runtime/base/plural.h"
#include "runtime/engine/class.h"
#include "runtime/engine/input/debezium_columns.h"
#include "runtime/engine/input/debezium_rows.h"
#include "runtime/engine/run/run.h"

// A snapshot whose last row is not marked counts as finished when it has had no row for this long.
enum { SNAPSHOT_SILENCE_MS = 60000 };

// The numbers that describe the tracked key. DUPLICATE_KEY is from hash_key, or 0 if there is none.
enum { DUPLICATE_KEY, DUPLICATE_TABLE, DUPLICATE_TIME, DUPLICATE_PARTITION, DUPLICATE_OFFSET };

static const enum number_kind duplicate_numbers[] = {
    NUMBER_DUPLICATE_KEY, NUMBER_DUPLICATE_TABLE, NUMBER_DUPLICATE_TIME, NUMBER_DUPLICATE_PARTITION,
    NUMBER_DUPLICATE_OFFSET};

struct duplicate_key {
    int64_t of[ARRAY_LEN(duplicate_numbers)];
};

struct debezium_stage {
    struct source_stage stage;
    struct debezium_rows rows;
    struct debezium_columns columns;
    int64_t n_stale;
    bool knows_stale, has_listed_stale;
    struct debezium_position ended; // the last row that was marked as a snapshot's last
    int64_t snapshot_until;         // the time until which a snapshot may be running; 0: none is
    struct condition null_warning, key_warning; // about the first occurrence
    struct duplicate_key duplicate;
    bool knows_duplicate, has_listed_duplicate;
};

// A truncate that is being turned into records.
struct truncation {
    struct run *run;
    const struct input_source *source;
    const struct event *event;
    // The truncate as the head of its partition, and how its records enter; NULL in a retry.
    const struct input_part *head;
    const struct source_stage_next *next;
    struct arena arena;
    struct err *err;
};

static struct debezium_stage *stage_of(const struct run *r, const struct input_source *s)
{
    return container_of(r->stages[s->node], struct debezium_stage, stage);
}

static const struct debezium_rows *rows_of(const struct run *r, const struct input_source *s)
{
    return &stage_of(r, s)->rows;
}

// --- warnings ---

static struct number_key source_number(const struct run *r, const struct input_source *s,
                                       enum number_kind kind)
{
    return (struct number_key){.kind = kind, .owner = r->plan->nodes[s->node].id};
}

static int count(struct run *r, const struct input_source *s, enum number_kind what, int more,
                 struct err *e)
{
    int64_t n = 0;
    int rc = run_number_get(r, source_number(r, s, what), &n, e);

    return rc < 0 ? rc
                  : run_number_put(r, source_number(r, s, what), n + more > 0 ? n + more : 0, e);
}

static int set_stale(struct run *r, const struct input_source *s, int64_t n, struct err *e)
{
    stage_of(r, s)->knows_stale = false;
    return run_number_put(r, source_number(r, s, NUMBER_STALE_ROWS), n, e);
}

static int load_duplicate(struct run *r, const struct input_source *s, struct duplicate_key *k,
                          struct err *e)
{
    int rc = 0;

    *k = (struct duplicate_key){0};
    for (size_t i = 0; i < ARRAY_LEN(k->of) && rc >= 0 && (i == 0 || k->of[0] != 0); i++)
        rc = run_number_get(r, source_number(r, s, duplicate_numbers[i]), &k->of[i], e);
    return rc < 0 ? rc : 0;
}

static int save_duplicate(struct run *r, const struct input_source *s, struct duplicate_key k,
                          struct err *e)
{
    int rc = 0;

    stage_of(r, s)->knows_duplicate = false;
    for (size_t i = 0; i < ARRAY_LEN(k.of) && rc == 0; i++)
        rc = run_number_put(r, source_number(r, s, duplicate_numbers[i]), k.of[i], e);
    return rc;
}

// Forgets the tracked key if it is of the table of `at`, and older than `before_us`.
static int forget_duplicate(struct run *r, const struct input_source *s,
                            const struct debezium_position *at, int64_t before_us, struct err *e)
{
    struct duplicate_key k;
    int rc = load_duplicate(r, s, &k, e);
    struct debezium_position of = {.table = (uint64_t)k.of[DUPLICATE_TABLE]};

    if (rc != 0 || k.of[DUPLICATE_KEY] == 0 || k.of[DUPLICATE_TIME] >= before_us ||
        !debezium_same_table(&of, at))
        return rc;
    return save_duplicate(r, s, (struct duplicate_key){0}, e);
}

static int end_snapshot(struct run *r, const struct input_source *s,
                        const struct debezium_position *at, struct err *e)
{
    int64_t n;
    int rc = debezium_rows_note_snapshot(rows_of(r, s), at, r->arena, &n, e);

    stage_of(r, s)->ended = *at;
    stage_of(r, s)->snapshot_until = 0;
    if (rc == 0)
        rc = forget_duplicate(r, s, at, at->commit_us, e);
    return rc != 0 ? rc : set_stale(r, s, n, e);
}

// Runs before a snapshot's other rows. The first that the job reads makes all older rows stale.
static int continue_snapshot(struct run *r, const struct input_source *s, const struct event *ev,
                             struct err *e)
{
    struct debezium_stage *d = stage_of(r, s);
    const struct debezium_position *at = &ev->change->position;
    int64_t n;

    if (at->table != d->ended.table || debezium_precedes_snapshot(&d->ended, at)) {
        d->snapshot_until = min_i64(ev->timestamp, r->now) + SNAPSHOT_SILENCE_MS;
        r->warnings_due = max_i64(r->warnings_due, d->snapshot_until);
    }

    int rc = debezium_rows_is_new_snapshot(&d->rows, at, r->arena, e);
    if (rc != 1)
        return rc;
    rc = debezium_rows_note_snapshot(&d->rows, at, r->arena, &n, e);
    return rc != 0 ? rc : set_stale(r, s, n, e);
}

static int keep_stale(struct run *r, const struct input_source *s,
                      const struct debezium_position *at, struct err *e)
{
    int64_t n;
    int rc = debezium_rows_keep_stale(rows_of(r, s), at, r->arena, &n, e);

    return rc != 0 ? rc : set_stale(r, s, n, e);
}

// Hashes the change's key and the time of its transaction.
static int64_t hash_key(const struct debezium_change *c)
{
    return (int64_t)(bytes_hash(c->key, (uint64_t)c->position.commit_us) | 1);
}

static int track_duplicate(struct run *r, const struct input_source *s, const struct event *ev,
                           const struct debezium_outcome *o, struct err *e)
{
    const struct debezium_change *c = ev->change;
    bool overwrites = o->overwrites_row;
    struct duplicate_key k;

    if (!overwrites && (c->op != DEBEZIUM_DELETE || c->position.log == 0))
        return 0;

    int rc = load_duplicate(r, s, &k, e);
    if (rc == 0 && !overwrites && k.of[DUPLICATE_KEY] == hash_key(c))
        return save_duplicate(r, s, (struct duplicate_key){0}, e);
    if (rc != 0 || !overwrites || (k.of[DUPLICATE_KEY] != 0 && !c->position.is_snapshot))
        return rc;
    k = (struct duplicate_key){{hash_key(c), (int64_t)c->position.table, c->position.commit_us,
                                ev->partition, ev->offset}};
    return save_duplicate(r, s, k, e);
}

// Counts what an applied change has left in doubt, and keeps the first doubt of each kind.
static int note_outcome(struct run *r, const struct input_source *s, const struct event *ev,
                        const struct debezium_outcome *o, struct err *e)
{
    struct debezium_stage *d = stage_of(r, s);
    int rc = track_duplicate(r, s, ev, o, e);

    if (rc != 0)
        return rc;
    if (ev->change->op == DEBEZIUM_UPSERT && ev->change->shape != 0 && !o->is_ignored)
        debezium_columns_check(&d->columns, r->plan, &r->plan->nodes[s->node], ev, o->before,
                               r->arena);
    if (o->doubtful_null.n > 0 && d->null_warning.kind == NULL) {
        condition_set(&d->null_warning, CODE("debezium-value-lost"), 0,
                      "%.90s/%d@%lld sets %.*s to null, but for its type Debezium also sends null "
                      "if a TOASTed value is unchanged, so the job may have lost the value. Set "
                      "the table's REPLICA IDENTITY to FULL, and have the connector snapshot it",
                      s->plan->topic, ev->partition, (long long)ev->offset,
                      BYTES_FMT(o->doubtful_null));
    }
    bool has_null_array = ev->change->null_array.n > 0 && !o->is_ignored;
    if (has_null_array && d->null_warning.kind == NULL) {
        condition_set(&d->null_warning, CODE("debezium-value-lost"), 0,
                      "%.90s/%d@%lld has only nulls in the array %.*s, which is also what Debezium "
                      "sends for a multidimensional array, so the job may lack its values. Store "
                      "such an array as jsonb, or read the table with from.table",
                      s->plan->topic, ev->partition, (long long)ev->offset,
                      BYTES_FMT(ev->change->null_array));
    }
    if (o->may_lose_row && d->key_warning.kind == NULL) {
        condition_set(&d->key_warning, CODE("debezium-key-shared"), 0,
                      "%.90s/%d@%lld changes a key that had several rows, and the job cannot tell "
                      "which remain. If the table's primary key is DEFERRABLE, the job may lack a "
                      "row: have the connector snapshot the table",
                      s->plan->topic, ev->partition, (long long)ev->offset);
    }
    if (o->may_revive_row && d->key_warning.kind == NULL) {
        condition_set(&d->key_warning, CODE("debezium-key-shared"), 0,
                      "%.90s/%d@%lld deletes the newer of two rows with one key, and the job keeps "
                      "the older. Unless the table's primary key is DEFERRABLE, the job has missed "
                      "that row's deletion: have the connector snapshot the table",
                      s->plan->topic, ev->partition, (long long)ev->offset);
    }
    if (o->doubtful_null.n > 0 || has_null_array)
        rc = count(r, s, NUMBER_DOUBTFUL_NULLS, 1, e);
    if (rc == 0 && (o->may_lose_row || o->may_revive_row))
        rc = count(r, s, NUMBER_SHARED_KEYS, 1, e);
    if (rc != 0 || o->more_stale == 0)
        return rc;
    d->knows_stale = false;
    return count(r, s, NUMBER_STALE_ROWS, o->more_stale, e);
}

// Lists stale rows. Until the job has caught up, the rest of the snapshot may be waiting in other
// partitions.
static void list_stale(struct run *r, const struct input_source *s, int64_t lag, int64_t now,
                       bool may_read, struct diagnostics *out)
{
    struct debezium_stage *d = stage_of(r, s);

    if (!d->knows_stale && may_read) {
        d->n_stale = 0;
        d->knows_stale = run_number_get(r, source_number(r, s, NUMBER_STALE_ROWS), &d->n_stale,
                                        &(struct err){0}) >= 0;
    }
    bool has_stale = d->n_stale > 0 && now >= d->snapshot_until;
    d->has_listed_stale = d->has_listed_stale && has_stale;
    if (!has_stale || (!d->has_listed_stale && (lag > 0 || !d->knows_stale)))
        return;
    warn_in(CODE("debezium-stale-rows"), out,
            "the last snapshot in %.90s lacks %lld row%s that the job has. If it has "
            "finished and covers the whole table, run: echo '{\"op\":\"delete stale rows\"}' "
            "| leat produce %.90s. If it is filtered, send \"keep stale rows\" instead",
            s->plan->topic, COUNTED(d->n_stale), s->plan->topic);
    d->has_listed_stale = true;
}

// The same for a key that is not unique.
static void list_duplicate(struct run *r, const struct input_source *s, int64_t lag, bool may_read,
                           struct diagnostics *out)
{
    struct debezium_stage *d = stage_of(r, s);
    const int64_t *k = d->duplicate.of;

    if (!d->knows_duplicate && may_read)
        d->knows_duplicate = load_duplicate(r, s, &d->duplicate, &(struct err){0}) == 0;
    d->has_listed_duplicate = d->has_listed_duplicate && k[DUPLICATE_KEY] != 0;
    if (k[DUPLICATE_KEY] == 0 || (!d->has_listed_duplicate && (lag > 0 || !d->knows_duplicate)))
        return;
    warn_in(CODE("debezium-key-shared"), out,
            "%.90s/%d@%lld adds a row under the key of another, and replaces it: the key is "
            "not unique, or a delete or truncate is missing. Check the connector's "
            "message.key.columns and skipped.operations, and take a new snapshot",
            s->plan->topic, (int)k[DUPLICATE_PARTITION], (long long)k[DUPLICATE_OFFSET]);
    d->has_listed_duplicate = true;
}

static void stage_conditions(struct run *r, const struct input_source *s, int64_t lag, int64_t now,
                             bool may_read, struct diagnostics *out)
{
    const struct debezium_stage *d = stage_of(r, s);

    list_stale(r, s, lag, now, may_read, out);
    list_duplicate(r, s, lag, may_read, out);
    condition_list(&d->key_warning, out);
    condition_list(&d->null_warning, out);
    condition_list(&d->columns.warning, out);
}

// --- changes ---

// Applies the event's change, and gives the event its completed row.
static int apply(struct run *r, const struct input_source *s, struct event *ev,
                 enum debezium_arrival how, struct debezium_outcome *out, struct err *e)
{
    int rc = debezium_rows_apply(rows_of(r, s), ev->change, how, r->arena, out, e);

    r->wait_ms = -1;
    if (rc == 0 && !bytes_is_null(out->row))
        rc = input_scan_row(s, out->row, r->arena, ev, e);
    return rc;
}

static int decode_truncated(struct truncation *t, const struct batch_record *record,
                            struct event *ev)
{
    struct input_raw raw = {.record = record,
                            .partition = t->event->partition,
                            .now = INT64_MAX,
                            .near = t->event->time,
                            .arena = t->run->arena};

    return input_decode(t->source, &raw, ev, t->err);
}

static int truncate_rows(struct truncation *t,
                         int (*each)(void *arg, struct bytes key, struct bytes value))
{
    const struct debezium_change *c = t->event->change;
    int rc = c->scope == DEBEZIUM_ALL_ROWS
                 ? forget_duplicate(t->run, t->source, &c->position, INT64_MAX, t->err)
                 : 0;

    if (rc != 0)
        return rc;
    if (c->scope == DEBEZIUM_NO_ROWS)
        return keep_stale(t->run, t->source, &c->position, t->err);
    return debezium_rows_truncate(rows_of(t->run, t->source), c, each, t, t->err);
}

// --- from the topic ---

// With `next` NULL, the change only reaches the stored rows.
static int enter_change(struct run *r, const struct input_source *s, struct input_part *p,
                        const struct source_stage_next *next, struct err *e)
{
    struct bytes value = p->record.value;
    struct debezium_outcome o;
    struct err why;

    err_clear(&why);
    int rc = apply(r, s, &p->event, DEBEZIUM_READ, &o, &why);
    if (rc != 0 && class_of(rc) == 0) {
        *e = why;
        return rc;
    }
    if (o.is_ignored || next == NULL)
        return note_outcome(r, s, &p->event, &o, e);
    if (rc != 0 && p->class == 0) {
        p->class = class_of(rc);
        p->message = arena_strdup(r->arena, why.text);
    }
    if (!bytes_is_null(o.row))
        p->record.value = debezium_completed_row(o.row, p->event.binary_fields, r->arena);
    rc = next->enter(next->job, p, e);
    p->record.value = value;
    if (rc != 1)
        return rc != 0 ? rc : note_outcome(r, s, &p->event, &o, e);
    rc = debezium_rows_undo(rows_of(r, s), &o, e);
    return rc != 0 ? rc : 1;
}

static int enter_truncated(void *arg, struct bytes key, struct bytes value)
{
    struct truncation *t = arg;
    struct run *r = t->run;
    struct input_part p = {.source = t->head->source,
                           .partition = t->head->partition,
                           .slot = t->head->slot,
                           .record = t->head->record,
                           .timed = t->head->timed,
                           .time = t->head->time};

    p.record.key = key;
    p.record.value = value;
    arena_init(&p.arena);
    r->arena = &p.arena;

    int rc = decode_truncated(t, &p.record, &p.event);
    if (rc == 0)
        rc = enter_change(r, t->source, &p, t->next, t->err);
    if (rc == 0 && r->n_samples > SAMPLES_KEPT_MAX)
        rc = run_trim(r, t->err);
    arena_deinit(&p.arena);
    return rc;
}

// Runs before a snapshot's last row, because it can leave that record unread. Without a position in
// the log, the snapshot's own rows cannot be recognized with certainty, so none is deleted.
static int finish_snapshot(struct truncation *t)
{
    struct debezium_change stale = *t->event->change;
    int rc = end_snapshot(t->run, t->source, &stale.position, t->err);

    if (rc != 0 || !t->source->plan->debezium.complete_snapshots || stale.position.log == 0)
        return rc;
    stale.scope = DEBEZIUM_STALE_ROWS;
    rc = debezium_rows_truncate(rows_of(t->run, t->source), &stale, enter_truncated, t, t->err);
    return class_of(rc) != 0 ? 0 : rc; // the rows that remain are reported as stale
}

static int stage_record(struct run *r, const struct input_source *s, struct input_part *p,
                        const struct source_stage_next *next, struct err *e)
{
    const struct debezium_change *c = p->event.change;
    struct truncation t = {r, s, &p->event, p, next, .err = e};

    if (c->op != DEBEZIUM_TRUNCATE) {
        int rc = c->ends_snapshot ? finish_snapshot(&t) : 0;

        if (c->shows_snapshot)
            rc = continue_snapshot(r, s, &p->event, e);
        r->arena = &p->arena;
        return rc != 0 ? rc : enter_change(r, s, p, next->omit ? NULL : next, e);
    }
    if (p->class == 0) {
        int rc = truncate_rows(&t, enter_truncated);

        r->arena = &p->arena;
        if (class_of(rc) == 0)
            return rc;
        p->class = class_of(rc);
        p->message = arena_strdup(&p->arena, e->text);
    }
    return next->omit ? 0 : next->enter(next->job, p, e);
}

// --- again ---

// Deletes a row for a retried truncate. A row whose deletion fails stays for the next retry.
static int retry_truncated(void *arg, struct bytes key, struct bytes value)
{
    struct truncation *t = arg;
    struct run *r = t->run;
    struct batch_record record = {
        .offset = t->event->offset, .timestamp = t->event->timestamp, .key = key, .value = value};
    struct debezium_outcome o;
    struct event ev;

    arena_reset(&t->arena);

    int rc = decode_truncated(t, &record, &ev);
    if (rc == 0)
        rc = run_enter(r, t->source->node, OUT_MAIN, &ev, t->err);
    if (rc == 0)
        rc = apply(r, t->source, &ev, DEBEZIUM_READ, &o, t->err);
    return rc == 0 ? note_outcome(r, t->source, &ev, &o, t->err) : rc;
}

static int retry_truncate(struct run *r, const struct input_source *s, const struct event *ev,
                          struct err *e)
{
    struct truncation t = {r, s, ev, .err = e};
    struct arena *outer = r->arena;

    arena_init(&t.arena);
    r->arena = &t.arena;

    int rc = truncate_rows(&t, retry_truncated);
    r->arena = outer;
    arena_deinit(&t.arena);
    return rc == 0 ? SOURCE_STAGE_DONE : rc;
}

static int stage_again(struct run *r, const struct input_source *s, struct event *ev, int class,
                       struct err *e)
{
    bool is_outdated = r->store->tables != NULL && r->store->tables->outdated;
    struct debezium_outcome o;

    if (ev->change->op == DEBEZIUM_TRUNCATE)
        return class != 0 ? class : retry_truncate(r, s, ev, e);

    struct err why = {0};
    int rc = apply(r, s, ev, is_outdated ? DEBEZIUM_OUTDATED : DEBEZIUM_RETRIED, &o, &why);
    if (rc != 0 && (class == 0 || class_of(rc) == 0)) {
        *e = why;
        return rc;
    }
    if ((rc = note_outcome(r, s, ev, &o, &why)) != 0) {
        *e = why;
        return rc;
    }
    return o.is_ignored ? SOURCE_STAGE_DONE : class;
}

// --- the stage ---

static struct bytes stage_row(const struct event *ev)
{
    return ev->change->row;
}

static void stage_close(struct source_stage *stage)
{
    struct debezium_stage *d = container_of(stage, struct debezium_stage, stage);

    arena_deinit(&d->columns.arena);
    heap_free(d);
}

int debezium_stage_open(struct source_stage **out, struct states *states, const struct plan_node *n,
                        struct err *e)
{
    static const struct source_stage_ops ops = {.row = stage_row,
                                                .record = stage_record,
                                                .again = stage_again,
                                                .conditions = stage_conditions,
                                                .close = stage_close};
    struct debezium_stage *d = heap_zalloc(sizeof *d);

    d->stage.ops = &ops;
    *out = &d->stage;
    return debezium_rows_open(&d->rows, states, n, e);
}
