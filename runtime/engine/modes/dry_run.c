// SPDX-License-Identifier: Apache-2.0
//
// A dry run is a step of one record that is always rolled back. The job's own operators run over
// its own tables and state, so joins, duplicates, constraints and closed windows behave as they
// would for the next record. A copy of the job could not do that without copying its database.
//
//   begin            routes and tables are intercepted, to collect notes
//   the record       enters at each source of its topic, even if it would be blocked
//   settle, flush    aggregates emit their changes and write their rows
//   abort            as after a failed step: operators drop their caches, and reload rows
//
// Inputs, parked records and the outbox are not touched. Event time does not advance, so the
// windows that the record would close stay open.
#include "runtime/engine/modes/dry_run.h"

#include "runtime/engine/class.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/plan/sinks/topic_pattern.h"

struct dry_observer {
    struct table_tap tap;
    struct run *run;
    struct dry_run *d;
    int node; // the operator that is processing the event; -1: none
};

// --- notes ---

static const char *json_of(struct dry_run *d, const struct value *v)
{
    struct buf b = BUF_EMPTY;
    const char *json = NULL;

    if (!value_is_nil(v) && value_write_json(v, &b, NULL) == 0)
        json = b.n <= DRY_VALUE_BYTES_MAX ? arena_strdup(d->arena, buf_cstr(&b))
                                          : arena_printf(d->arena, "\"(%zu bytes)\"", b.n);
    buf_deinit(&b);
    return json;
}

// Counts an observation at the node, and returns its note to fill in; NULL beyond DRY_NOTES_MAX.
static struct dry_note *note_add(struct dry_run *d, int node, enum dry_kind kind, const char *name)
{
    struct dry_node *n = &d->nodes[node];

    n->reached = true;
    if (n->counts[kind]++ > 0 && n->n_notes >= DRY_NOTES_MAX)
        return NULL;
    n->notes[n->n_notes] = (struct dry_note){.kind = kind, .name = name, .time = INT64_MIN};
    return &n->notes[n->n_notes++];
}

static void note_fill(struct dry_run *d, struct dry_note *note, const struct value *key,
                      const struct value *value)
{
    if (note == NULL)
        return;
    note->key = json_of(d, key);
    note->value = json_of(d, value);
}

static int observed_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct run *r = o->run;
    struct dry_observer *y = container_of(r->store->tables->tap, struct dry_observer, tap);
    struct plan_input from = o->node->inputs[input];
    const struct run_route *first = r->ports[from.node * OUT_PORTS + (int)from.port].routes;
    int caller = y->node, node = (int)(o->node - r->plan->nodes);
    int64_t skipped = r->meters.step[node].skipped;
    struct value type;

    if (first->op == o && first->input == input)
        note_fill(y->d, note_add(y->d, from.node, DRY_PASSED, plan_port_names[from.port]), &ev->key,
                  &ev->view.root);
    y->d->nodes[node].reached = true;
    y->node = node;
    int rc = o->type->process(o, ev, input, e);
    if (rc == 0 && o->node->kind == NODE_MATCH && r->meters.step[node].skipped > skipped &&
        operator_eval(o, &o->node->match.on, ev, &type, e) == 0)
        note_fill(y->d, note_add(y->d, node, DRY_SKIPPED, NULL), &VALUE_OF_MISSING, &type);
    y->node = caller;
    return rc;
}

// Finds the node that writes the table. Aggregates and changelogs write after the event has passed.
static int writer_of(const struct dry_observer *y, int table)
{
    const struct plan *p = y->run->plan;
    int last = 0;

    if (y->node >= 0)
        return y->node;
    for (int i = 0; i < p->n_nodes; i++) {
        if (plan_node_writes(&p->nodes[i], table) &&
            y->d->nodes[p->nodes[i].inputs[0].node].reached)
            return i;
        last = y->d->nodes[i].reached ? i : last;
    }
    return last;
}

static void on_row(struct table_tap *tap, const struct table_change *c, int64_t due)
{
    struct dry_observer *y = container_of(tap, struct dry_observer, tap);
    struct dry_note *note =
        note_add(y->d, writer_of(y, c->table), due < y->d->tables_time ? DRY_EXPIRED : DRY_ROW,
                 y->run->plan->tables[c->table].name);

    if (note == NULL)
        return;
    note_fill(y->d, note, &c->key, &c->row);
    note->old = json_of(y->d, &c->old);
    note->time = due;
}

static void on_no_row(struct table_tap *tap, int table, const struct value *key, int n_key)
{
    struct dry_observer *y = container_of(tap, struct dry_observer, tap);
    struct value_array parts = {.n = (size_t)n_key, .items = (struct value *)key};
    struct value whole = {.type = VALUE_ARRAY, .array = &parts};

    note_fill(y->d,
              note_add(y->d, writer_of(y, table), DRY_NO_ROW, y->run->plan->tables[table].name),
              n_key == 1 ? key : &whole, &VALUE_OF_MISSING);
}

static void note_output(struct dry_run *d, const struct run *r, const struct output_row *row)
{
    struct outbox_row out = outputs_row(&r->out, row);
    struct value key = value_of_key(out.key), value;
    const char *topic = arena_strdup(d->arena, r->out.dests[row->dest].topic);
    int node = -1;

    for (int i = 0; i < r->plan->n_nodes; i++)
        if (plan_node_publishes(&r->plan->nodes[i], topic) &&
            (node < 0 ||
             (d->nodes[i].reached && (!d->nodes[node].reached || d->nodes[node].n_notes > 0))))
            node = i;
    ASSERT(node >= 0);
    const struct plan_node *n = &r->plan->nodes[node];
    if (row->null_value || value_decode(n->to.has_format ? n->to.format : FORMAT_JSON, out.value,
                                        d->arena, &value, NULL) != 0)
        value = value_of_key(out.value);
    note_fill(d, note_add(d, node, DRY_PUBLISHED, topic), &key, &value);
}

static void note_delivery(struct dry_run *d, const struct run *r, const struct buffered_delivery *x)
{
    const char *sink = arena_printf(d->arena, SINK_PREFIX "%.*s", BYTES_FMT(x->d.sink));
    struct value key = value_of_key(x->d.key), value;

    if (value_decode(FORMAT_JSON, x->d.body, d->arena, &value, NULL) != 0)
        value = value_of_key(x->d.body);
    note_fill(d, note_add(d, (int)(x->node - r->plan->nodes), DRY_PUBLISHED, sink), &key, &value);
}

static void note_results(struct dry_run *d, const struct run *r)
{
    for (size_t i = 0; r->deliveries != NULL && i < r->deliveries->n; i++)
        note_delivery(d, r, &r->deliveries->items[i]);
    for (size_t i = 0; i < r->out.n; i++)
        note_output(d, r, &r->out.rows[i]);
    for (size_t i = 0; i < r->n_samples; i++) {
        const struct run_sample *x = &r->samples[i];

        if (x->late == LATE_POSSIBLY) // what it has done says more, and an old record always is
            continue;
        struct dry_note *note = note_add(d, (int)(x->node - r->plan->nodes), DRY_LATE,
                                         x->late == LATE_DROPPED ? "drops" : "counts");

        if (note != NULL) {
            note->time = x->time;
            note->watermark = x->watermark;
        }
    }
}

// --- the step ---

// Reports which parked record would block the dry run's record.
static void note_holder(const struct parking *p, struct dry_run *d)
{
    struct lock_request q = parking_request(p);
    const struct lock_owner *x = record_locks_blocker(&p->locks, &q), *before;

    while (x != NULL && x->state == PARKED_SEQUENCE &&
           (before = record_locks_find(&p->locks, x->waits_for)) != NULL && before->is_blocking &&
           rank_is_before(before->rank, x->rank))
        x = before;
    if (x != NULL)
        d->blocked_by = x->rank.id;
}

static int admit_always(struct tracer *t, struct err *e)
{
    (void)t, (void)e;
    return 0;
}

static int64_t newest_time(const struct job *j, const struct input_source *s, int32_t partition)
{
    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++)
        if (&j->in.sources[p->source] == s && p->partition == partition)
            return s->wm.parts[p->slot].newest;
    return INT64_MIN;
}

// Tests whether the value may be plain JSON, rather than encoded with a schema id in a header.
static bool is_plain(const struct batch_record *r)
{
    return r->n_headers == 0 || (r->value.n > 0 && r->value.p[0] == '{');
}

static int enter(struct job *j, const struct input_source *s, struct dry_run *d, struct err *e)
{
    const struct plan_node *n = &j->plan->nodes[s->node];
    struct input_raw raw = {.record = &d->record,
                            .partition = d->partition,
                            .now = d->now,
                            .arena = &j->arena,
                            .near = newest_time(j, s, d->partition),
                            .by_hand = is_plain(&d->record)};
    struct event ev;
    int rc;

    j->run.guilty = n;
    rc = input_decode(s, &raw, &ev, e);
    parking_begin(&j->parking, record_locks_own(bytes_str(n->id),
                                                ev.change != NULL ? ev.key_raw : d->record.key));
    rc = source_stage_again(&j->run, s, &ev, rc, e);
    if (rc == 0) {
        d->time = ev.time;
        rc = run_enter(&j->run, s->node, OUT_MAIN, &ev, e);
    }
    note_holder(&j->parking, d);
    return rc == SOURCE_STAGE_DONE ? 0 : rc;
}

static int run_through(struct job *j, struct dry_run *d, struct err *e)
{
    struct run *r = &j->run;
    int rc = 0;

    arena_reset(&j->arena);
    r->arena = &j->arena;
    r->careful = j->constrained;
    run_begin(r, d->now);
    for (int i = 0; i < j->in.n_sources && rc == 0; i++)
        if (bytes_eq(j->in.sources[i].topic_name, d->topic))
            rc = enter(j, &j->in.sources[i], d, e);
    if (rc == 0)
        rc = run_settle(r, e);
    if (rc == 0) {
        job_move(j, STEP_ON_FLUSH);
        rc = run_flush(r, e);
    }
    if (rc == 0 && j->store->views != NULL)
        rc = job_maintain_views(j, e);
    if (rc == 0)
        note_results(d, r);
    if (class_of(rc) == 0 && rc != LEAT_EOVERRUN)
        return rc;
    (void)note_add(d, r->guilty != NULL ? (int)(r->guilty - j->plan->nodes) : 0, DRY_FAILED,
                   arena_strdup(d->arena, e->text));
    return 0;
}

// Runs the record with observers installed, then restores the fields that a rollback does not.
static int run_observed(struct job *j, struct dry_run *d, struct err *e)
{
    struct run *r = &j->run, before = *r;
    struct tables *t = j->store->tables;
    struct dry_observer y = {
        .tap = {.row = on_row, .no_row = on_no_row}, .run = r, .d = d, .node = -1};
    int rc = t->ops->tap(t, &y.tap, e);

    r->born = (struct run_born){0}; // do not dead-letter records that fail in a dry run
    j->parking.tracer.admit = j->parking.tracer.admitted = admit_always;
    r->meters.records.untimed = INT64_MAX;
    operator_stats_divert(r, observed_process);
    if (rc == 0)
        rc = run_through(j, d, e);
    operator_stats_divert(r, NULL);
    (void)t->ops->tap(t, NULL, NULL);
    r->born = before.born;
    j->parking.tracer.admit = parking_admit;
    j->parking.tracer.admitted = parking_admitted;
    r->meters.records = before.meters.records;
    r->last_late = before.last_late;
    r->overrun = before.overrun;
    return rc;
}

int dry_run(struct job *j, struct dry_run *d, struct err *e)
{
    ASSERT(e != NULL && d->partition >= 0);
    if (!j->ready || j->in.n_begun < j->in.n_parts)
        return err_set(e, LEAT_EBUSY, "%s",
                       j->state != JOB_RUNNING ? j->why.text : "it is starting");
    if (run_time_was_held(j->time))
        return err_set(e, LEAT_EBUSY, "it is closing windows or deleting expired rows");
    d->now = d->now > j->now ? d->now : j->now;
    d->nodes = arena_zalloc(d->arena, (size_t)j->plan->n_nodes * sizeof *d->nodes);
    d->time = INT64_MIN;
    d->tables_time = j->store->tables->watermark;
    int rc = j->store->ops->begin(j->store, d->now, e);
    if (rc != 0)
        return rc;
    job_move(j, STEP_ON_BEGIN);
    rc = run_observed(j, d, e);
    j->store->ops->abort(j->store);
    job_move(j, STEP_ON_ABORT);
    run_aborted(&j->run);
    delivery_buffer_clear(j->run.deliveries);
    int restored = run_time_restore(j->time, j->now, e);
    j->ready = restored == 0;
    return restored != 0 ? restored : rc;
}
