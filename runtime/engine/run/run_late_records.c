// SPDX-License-Identifier: Apache-2.0
//
// Late records: finds (horizon.h), counts, samples and reports them. A user who finds a record
// missing from a table needs to know whether it was dropped, and what advanced the watermark past
// it: later records, or the clock while the source was idle. A retry may instead be late because
// its record was parked without a lock.
//
// A retried record meets the watermark at which it first arrived, at each key that it has locked
// (run_trace.c). So the delay makes it late only at other keys.
#include "runtime/base/array.h"
#include "runtime/engine/run/run.h"

#include <stdio.h>

#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/horizon.h"
#include "runtime/engine/restore/divergence.h"
#include "runtime/engine/run/run_trace.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"

// --- counting and reporting ---

// Tests whether the record counts for checks, tests and recovery, and not only for display.
static bool is_checked(const struct run *r, enum lateness late)
{
    return late != LATE_POSSIBLY || plan_follows(r->plan, RULE_CHECKED_LATENESS);
}

static void note_last(struct run *r, const struct run_sample *x, const struct event *ev)
{
    struct run_last_late *l = &r->last_late;

    *l = (struct run_last_late){.time = x->time,
                                .watermark = x->watermark,
                                .clock_at = x->clock_at,
                                .offset = x->offset,
                                .partition = x->partition,
                                .late = x->late,
                                .line = x->node->line,
                                .is_version = x->late == LATE_PROCESSED &&
                                              plan_node_has(x->node, TRAIT_AS_OF)};
    if (r->tracer != NULL && x->node->traits.waits != NULL && !l->is_version)
        l->unlocked = tracer_why_unlocked(r->tracer, x->node, &ev->key);
    snprintf(l->topic, sizeof l->topic, "%.*s", BYTES_FMT(ev->topic));
}

// Formats a time to the second. The result is empty outside the years 1 to 9999.
static void format_time(int64_t t, char out[DATETIME_TEXT_SIZE])
{
    out[0] = 0;
    if (t < DATETIME_MIN || t > DATETIME_MAX)
        return;
    datetime_format(t, out);
    memcpy(out + 19, "Z", 2);
}

void run_tell_late(const struct run *r, char *out, size_t n)
{
    static const char *const remedies[] = {
        [UNLOCKED_BY_POLICY] = "It locked no keys: to wait for parked records, set "
                               "`errors = { park = \"key\" }`",
        [UNLOCKED_CONSTANT_KEY] = "A constant key is not locked: to wait for parked records, set "
                                  "`errors = { hold_constant_keys = true }`",
        [UNLOCKED_UNKNOWN_KEY] = "Its key was unknown, and so not locked: to wait for parked "
                                 "records, let `:by` compute the key from the input's fields"};
    const struct run_last_late *l = &r->last_late;
    char time[DATETIME_TEXT_SIZE], w[DATETIME_TEXT_SIZE], clock[DATETIME_TEXT_SIZE];
    const char *fate =
        l->late == LATE_DROPPED ? "dropped it" : "still processed it, but results may be wrong";

    out[0] = 0;
    if (l->topic[0] == 0)
        return;
    format_time(l->time, time);
    format_time(l->watermark, w);
    format_time(l->clock_at, clock);
    if (l->is_version)
        snprintf(out, n,
                 "%s:%d@%lld of %s was processed, but came too late for a temporal join that had "
                 "reached %s, so earlier results may lack what it wrote. %s",
                 l->topic, (int)l->partition, (long long)l->offset, time, w,
                 clock[0] != 0 ? "Its source was idle: set `idle = false`"
                               : "Raise its source's `disorder` or the join's `wait`");
    else if (l->unlocked != UNLOCKED_NOT)
        snprintf(out, n,
                 "%s:%d@%lld of %s was parked, and by its retry the watermark had reached %s. "
                 "Line %d %s. %s",
                 l->topic, (int)l->partition, (long long)l->offset, time, w, l->line, fate,
                 remedies[l->unlocked]);
    else if (clock[0] != 0)
        snprintf(out, n,
                 "%s:%d@%lld of %s arrived too late: the source was idle, so the clock advanced "
                 "the watermark to %s, at %s. Line %d %s. To prevent that, set the source's "
                 "`idle = false`",
                 l->topic, (int)l->partition, (long long)l->offset, time, w, clock, l->line, fate);
    else
        snprintf(out, n,
                 "%s:%d@%lld of %s arrived too late: earlier records had advanced the watermark to "
                 "%s. Line %d %s. To wait for such records, raise the source's `disorder`%s",
                 l->topic, (int)l->partition, (long long)l->offset, time, w, l->line, fate,
                 l->late == LATE_DROPPED ? " or the window's `grace`" : "");
}

static int write_sample(struct run *r, const struct run_sample *x, struct err *e)
{
    const uint8_t *p = r->sample_bytes.p + x->pos;
    struct late_row row = {.op = bytes_str(x->node->id),
                           .topic = bytes_of(p, x->topic_n),
                           .partition = x->partition,
                           .offset = x->offset,
                           .time = x->time,
                           .watermark = x->watermark,
                           .clock_at = x->clock_at,
                           .is_processed = x->late != LATE_DROPPED};

    row.key = x->null_key ? BYTES_NULL : bytes_of(p + x->topic_n, x->key_n);
    row.value = x->null_value ? BYTES_NULL : bytes_of(p + x->topic_n + x->key_n, x->value_n);
    return r->store->ops->late_add(r->store, &row, e);
}

// The tests of an older edition may compare _leat_late, and must keep passing.
static void log_hidden(struct run *r)
{
    char why[400];

    if (r->has_hidden)
        return;
    r->has_hidden = true;
    run_tell_late(r, why, sizeof why);
    warn_job(CODE("test-late-unlisted"), r->plan->job, "record %s", why);
}

int run_trim(struct run *r, struct err *e)
{
    bool is_by_clock = false;
    int rc = 0;

    for (size_t i = 0; i < r->n_samples && rc == 0; i++) {
        const struct run_sample *x = &r->samples[i];

        if (r->hides_unchecked && !is_checked(r, x->late))
            log_hidden(r);
        else
            rc = write_sample(r, x, e);
        is_by_clock = is_by_clock || (x->clock_at != WATERMARK_NONE && is_checked(r, x->late));
    }
    if (rc == 0 && is_by_clock)
        rc = r->store->ops->number_put(r->store, NUMBER(DIVERGED_LATE), 1, e);
    r->n_samples = 0;
    r->sample_bytes.n = 0;
    return rc;
}

static struct run_number *counter_of(struct run *r, const struct plan_node *n)
{
    struct run_number **of = &r->late_of[n - r->plan->nodes];

    if (*of == NULL)
        *of = run_number_of(r, NUMBER(LATE_AT, n->id));
    return *of;
}

void run_late(struct operator *o, struct event *ev, enum lateness late, int64_t watermark)
{
    struct run *r = o->run;
    struct run_sample *x;
    struct buf key = BUF_EMPTY;
    int64_t clock_at = r->source != NULL ? watermark_clock_at(r->source, r->now) : WATERMARK_NONE;

    ASSERT(late == LATE_POSSIBLY || plan_node_has(o->node, TRAIT_COUNTS_LATE));
    run_count(r, is_checked(r, late) ? r->late : r->late_unchecked);
    run_count(r, counter_of(r, o->node));
    ARRAY_RESERVE(r->samples, r->cap_samples, r->n_samples + 1);
    x = &r->samples[r->n_samples++];
    *x = (struct run_sample){.node = o->node,
                             .offset = ev->offset,
                             .time = ev->time,
                             .watermark = watermark,
                             .clock_at = clock_at,
                             .partition = ev->partition,
                             .pos = r->sample_bytes.n,
                             .topic_n = ev->topic.n,
                             .late = late};
    note_last(r, x, ev);
    buf_append_bytes(&r->sample_bytes, ev->topic);
    x->null_key = value_is_nil(&ev->key) || value_key_bytes(&ev->key, &key, NULL) != 0;
    x->key_n = x->null_key ? 0 : key.n;
    buf_append(&r->sample_bytes, key.p, x->key_n);
    buf_deinit(&key);
    x->null_value = ev->view.root.type == VALUE_MISSING;
    x->value_n = r->sample_bytes.n;
    if (!x->null_value && !bytes_is_null(ev->view.raw))
        buf_append_bytes(&r->sample_bytes, ev->view.raw);
    else if (!x->null_value && value_write_json(&ev->view.root, &r->sample_bytes, NULL) != 0)
        x->null_value = true;
    x->value_n = r->sample_bytes.n - x->value_n;
}

// --- the test ---

void operator_set_mark(struct operator *o, enum horizon_mark m, int64_t time)
{
    if (!o->run->closing) // what the watermark does is undone only with the whole step
        run_undo_bytes(o->run, &o->marks[m], sizeof o->marks[m]);
    o->marks[m] = time;
}

// An aggregate's rows outlive its windows, and a changelog replaces a row whatever its time.
static bool needs_rows(const struct plan_node *n, int table)
{
    return n->kind != NODE_AGGREGATE && !(n->kind == NODE_INTO && n->on_changelog) &&
           plan_node_uses(n, table, TABLE_READS | TABLE_WRITES | TABLE_FN_UNKNOWN);
}

void run_rows_expired(struct run *r, int64_t at)
{
    struct tables *t = r->store->tables;

    for (int table = 0; table < r->plan->n_tables && t->expired_tables != 0; table++) {
        // Without a ttl of its own, a table loses rows through a foreign key.
        bool has_lost = r->plan->tables[table].ttl != NULL ? t->expired_tables >> table % 64 & 1
                                                           : t->ops->expires(t, table);

        for (int i = 0; i < r->plan->n_nodes && has_lost; i++)
            if (needs_rows(&r->plan->nodes[i], table))
                r->ops[i]->marks[MARK_ROWS] = max_i64(r->ops[i]->marks[MARK_ROWS], at - 1);
    }
    t->expired_tables = 0;
}

static int64_t horizon_of(const struct operator *o, int input)
{
    const struct tracer *t = o->run->tracer;
    int64_t own = o->type->horizon != NULL ? o->type->horizon(o, input) : HORIZON_NONE;

    // A retry has locked its rows, and is refused if one has expired (dlq_conflict_check.c).
    if (t != NULL && t->past != NULL && !t->releasing && t->policy.locks)
        return own;
    return max_i64(own, o->marks[MARK_ROWS]);
}

int run_process_behind(struct operator *o, process_cb process, struct event *ev, int input,
                       struct err *e)
{
    struct run *r = o->run;
    const struct operator *upstream = r->late_at;

    if (input == INPUT_SELF || ev->time > horizon_of(o, input))
        return process(o, ev, input, e);
    // A record is not counted as possibly late if another operator on its way counts it.
    bool is_counted = upstream != NULL && upstream->late != ON_TIME;
    size_t n_samples = r->n_samples;

    ASSERT(o->late == ON_TIME);
    o->late = LATE_POSSIBLY;
    r->late_at = is_counted ? upstream : o;
    int rc = process(o, ev, input, e);
    r->late_at = upstream;
    is_counted = is_counted || r->n_samples > n_samples;
    if (o->late == LATE_POSSIBLY && (is_counted || fail_switch("late_only_if_dropped")))
        o->late = ON_TIME;
    if (rc == 0 && o->late != ON_TIME)
        run_late(o, ev, o->late,
                 o->late == LATE_POSSIBLY ? max_i64(o->watermark, r->expected) : o->watermark);
    o->late = ON_TIME;
    return rc;
}

// A retried write is not late: while it was parked, it has blocked the lookups of its row.
void run_check_write(struct run *r, struct operator *o, struct event *ev)
{
    if (r->probe != 0 || (r->tracer != NULL && r->tracer->past != NULL))
        return;
    for (int i = 0; i < r->n_temporal_joins; i++) {
        struct operator *join = r->ops[r->temporal_joins[i]];

        if (join->type->writer_horizon != NULL &&
            ev->time <= join->type->writer_horizon(join, (int)(o->node - r->plan->nodes)))
            run_late(join, ev, LATE_PROCESSED, join->marks[MARK_JOINED]);
    }
}
