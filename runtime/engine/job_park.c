// SPDX-License-Identifier: Apache-2.0
//
// Records that fail: how each kind becomes a parked row, and how a parked row becomes a record
// again. A record is parked where it entered the plan:
//
//   from a topic               at its source: all of it runs again, through every branch
//   born at a closing window   at the operator that made it: "ID/final"
//   a tick                     at its clock
//   a timer                    at the operator that set it: "ID/timer"; the value is its name
//   a row that went by time    at the changes() that tells of it: "ID/expired", with {old, row}
//   a change of a view         at its changes(): "ID/view", with {old, row}
//   waited for its table       at the temporal join: "ID/waiting"
//
// What is born inside the job has no bytes of its own: its value is kept as JSON and its key as
// MessagePack, which keeps the parts of a composite key apart.
#include "runtime/engine/job_parts.h"

#include "runtime/base/datetime.h"
#include "runtime/base/diagnostic.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/class.h"
#include "runtime/engine/deadlines/job_deadlines.h"
#include "runtime/engine/deadlines/time_set_back.h"
#include "runtime/engine/delivery.h"
#include "runtime/engine/entities/job_entities.h"
#include "runtime/engine/dlq/dlq_derived_record.h"
#include "runtime/engine/dlq/edited_value.h"
#include "runtime/engine/input/source_stage.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/conform.h"

#define FINAL_SUFFIX "/final"
#define TIMER_SUFFIX "/timer"
#define EXPIRED_SUFFIX "/expired"
#define VIEW_SUFFIX "/view"
#define WAITING_SUFFIX "/waiting"

// Finds the entities of an event that has failed with this class.
static int probe(struct job *j, struct plan_input from, struct event *ev, int class, unsigned how,
                 struct err *e)
{
    j->run.refusal = 0;
    parking_find_blocker(&j->parking);
    tracer_begin(&j->parking.tracer);
    if (class == LEAT_ECRASH || ev == NULL ||
        (j->plan->errors.park == PARK_STOP && !parking_is_active(&j->parking)))
        return 0;
    j->parking.tracer.inherited.n = 0;
    if (j->parking.keep.method != KEEP_NOT)
        (void)record_locks_decode(j->parking.keep.locks, &j->parking.tracer.inherited);
    return tracer_probe(&j->parking.tracer, from, ev,
                        how | (class == LEAT_EBUDGET ? PROBE_NO_LUA : 0), e);
}

// Does the same for a source's record that has failed before it entered the plan. A rejected value
// may still have the fields that make its keys, and an undecodable one has the record's own key.
// An edit will change that value, so no filter can be trusted to drop it.
static int probe_raw(struct job *j, const struct input_source *s, const struct input_raw *raw,
                     int class, struct err *e)
{
    struct event ev;
    struct err why;
    int rc = class == LEAT_ECRASH ? class : input_decode(s, raw, &ev, &why);
    unsigned how = rc != 0 ? PROBE_NO_TIME : 0;

    if (class_is_unreadable(rc) && !fail_switch("rejected_values_unprobed") &&
        (rc != LEAT_EDECODE || (j->plan->errors.park_all && !bytes_is_null(raw->record->key)))) {
        struct input_raw lenient = *raw;

        lenient.is_lenient = true;
        rc = input_decode(s, &lenient, &ev, &why);
        how |= j->plan->errors.park_all ? PROBE_REJECTED | PROBE_UNSURE : 0;
    }
    if (rc != 0)
        ev.time = raw->now;
    return probe(j, (struct plan_input){s->node, OUT_MAIN},
                 rc == 0 || class_is_timeless(rc) ? &ev : NULL, class, how, e);
}

// Parks a record that has been probed, or says that the job stops here. Returns 1 if it only waits.
static int park(struct job *j, const struct parking_record *rec, int class, const char *message,
                struct err *e)
{
    char where[400];

    if (parking_keeps(&j->parking))
        return parking_add(&j->parking, rec, class, message, e);
    if (job_entities_must_stop(j, rec->entry) && j->parking.blocker == 0)
        return err_set(e, LEAT_ESTOPPED,
                       "%.*s/%d@%lld cannot be applied: %s. Events are never skipped: `evolve` "
                       "must accept all of them, with consecutive versions",
                       BYTES_FMT(rec->topic), rec->partition, (long long)rec->record->offset,
                       message);
    if (j->plan->errors.park == PARK_STOP && j->parking.blocker == 0) {
        run_where(&j->run, where, sizeof where);
        return err_set(e, LEAT_ESTOPPED, "%s: %s: %.*s/%d@%lld (park = \"stop\")", where, message,
                       BYTES_FMT(rec->topic), rec->partition, (long long)rec->record->offset);
    }
    return parking_add(&j->parking, rec, class, message, e);
}

// Put together only while records are parked.
static struct parking_record source_record(const struct job *j, const struct input_part *p)
{
    const struct input_source *s = &j->in.sources[p->source];
    struct bytes key = source_stage_takes(p) ? p->event.key_raw : p->record.key;

    return (struct parking_record){.entry = j->plan->nodes[s->node].id,
                                   .key = key,
                                   .record = &p->record,
                                   .topic = s->topic_name,
                                   .partition = p->partition,
                                   .time = p->time,
                                   .timed = p->timed};
}

static struct parked_row row_of(const struct parking_record *rec)
{
    return (struct parked_row){.entry = bytes_str(rec->entry),
                               .key = rec->key,
                               .topic = rec->topic,
                               .partition = rec->partition,
                               .offset = rec->record->offset,
                               .timestamp = rec->record->timestamp,
                               .time = rec->time,
                               .value = rec->record->value};
}

struct parked_row job_source_row(const struct job *j, const struct input_part *p)
{
    struct parking_record rec = source_record(j, p);

    return row_of(&rec);
}

int job_keep_source(struct job *j, struct input_part *p, struct err *e)
{
    struct parked_row row = job_source_row(j, p);
    struct keep *k = &j->parking.keep;
    struct plan_input entry = {j->in.sources[p->source].node, OUT_MAIN};
    int rc = kept_records_enter(j, entry, &row, e);

    p->record.timestamp = row.timestamp;
    k->is_timeless = !p->timed;
    if (k->method > KEEP_AFTER_TRIAL && p->class != 0) {
        k->class = p->class;
        k->message = bytes_str(p->message);
    }
    return rc;
}

int job_source_enters(struct job *j, const struct input_part *p, struct err *e)
{
    struct parking_record rec = source_record(j, p);
    const struct plan_node *n = &j->plan->nodes[j->in.sources[p->source].node];
    uint64_t own = record_locks_own(bytes_str(rec.entry), rec.key);

    parking_begin(&j->parking, own);
    if (!n->source.changelog)
        return 0;

    int rc = parking_supersede(&j->parking, n, &rec, own, e);
    if (rc != 0 || n->source.key_schema.subject == NULL || p->class != 0)
        return rc;
    // An older version may have the same key in other bytes.
    return parking_supersede(&j->parking, n, &rec,
                             tracer_entity(&j->parking.tracer, n, &p->event.key), e);
}

int job_probe_source(struct job *j, struct input_part *p, int class, struct err *e)
{
    const struct input_source *s = &j->in.sources[p->source];
    struct input_raw raw = {.record = &p->record,
                            .partition = p->partition,
                            .now = j->now,
                            .arena = &p->arena,
                            .near = p->timed ? p->time : DATETIME_NOWHERE};

    return probe_raw(j, s, &raw, class, e);
}

// With park = "stop" a record that can be left unread ends the step in good order: what came before
// it is committed.
int job_park_source(struct job *j, const struct input_part *p, int class, const char *message,
                    struct err *e)
{
    struct parking_record rec = source_record(j, p);
    int rc = park(j, &rec, class, message, e);

    if (rc != LEAT_ESTOPPED)
        return rc == 1 ? JOB_RECORD_WAITS : rc;
    j->stop_after = true;
    j->stop_err = *e;
    return 1;
}

// --- born inside ---

struct born {
    struct parking_record rec;
    struct batch_record record;
    struct buf key, key_raw, value;
};

static const char *changes_suffix(const struct plan *p, const struct plan_node *n)
{
    bool of_view = n->changes.table >= 0 && p->tables[n->changes.table].select != NULL;

    return of_view ? VIEW_SUFFIX : EXPIRED_SUFFIX;
}

static const char *entry_of(struct job *j, const struct plan_node *n, enum plan_port port)
{
    if (port == OUT_SELF && plan_node_has(n, TRAIT_LOOKS_UP))
        return arena_printf(j->run.arena, "%s" WAITING_SUFFIX, n->id);
    if (port == OUT_SELF)
        return arena_printf(j->run.arena, "%s%s", n->id,
                            n->kind == NODE_CHANGES ? changes_suffix(j->plan, n) : TIMER_SUFFIX);
    return port == OUT_FINAL ? arena_printf(j->run.arena, "%s" FINAL_SUFFIX, n->id) : n->id;
}

// Writes the key by which a derived record is parked. A composite key with a NULL has only key_raw.
static int born_key_bytes(const struct event *ev, struct buf *out, struct err *e)
{
    int rc = value_key_bytes(&ev->key, out, e);

    if (rc != LEAT_EKEY || bytes_is_null(ev->key_raw))
        return rc;
    buf_clear(out);
    buf_append_bytes(out, ev->key_raw);
    return 0;
}

static int describe(struct job *j, struct born *b, const struct plan_node *n, enum plan_port port,
                    const struct event *ev, struct err *e)
{
    int rc = 0;

    *b = (struct born){.rec = {.entry = entry_of(j, n, port),
                               .key = BYTES_NULL,
                               .record = &b->record,
                               .topic = ev->topic,
                               .partition = ev->partition,
                               .time = ev->time,
                               .timed = true},
                       .record = {.offset = ev->offset, .timestamp = ev->timestamp}};
    if (!value_is_nil(&ev->key)) {
        rc = born_key_bytes(ev, &b->key, e);
        b->rec.key = buf_bytes(&b->key);
    }
    if (rc == 0)
        rc = value_write_json(&ev->view.root, &b->value, e);
    b->record.value = buf_bytes(&b->value);
    if (rc == 0)
        rc = derived_record_write(ev, b->record.value, &b->key_raw, e);
    if (b->key_raw.n > 0)
        b->record.key = buf_bytes(&b->key_raw);
    return rc;
}

static void born_deinit(struct born *b)
{
    buf_deinit(&b->key);
    buf_deinit(&b->key_raw);
    buf_deinit(&b->value);
}

void job_born_enters(struct job *j, const struct plan_node *n, enum plan_port port,
                     const struct event *ev)
{
    struct buf key = BUF_EMPTY;
    bool keyed = !value_is_nil(&ev->key) && born_key_bytes(ev, &key, NULL) == 0;

    parking_begin(&j->parking, record_locks_own(bytes_str(entry_of(j, n, port)),
                                                keyed ? buf_bytes(&key) : BYTES_NULL));
    buf_deinit(&key);
}

int job_keep_born(struct job *j, struct plan_input from, const struct event *ev, struct err *e)
{
    const struct plan_node *n = &j->plan->nodes[from.node];
    struct born b = {0};
    bool keyed = !value_is_nil(&ev->key) && born_key_bytes(ev, &b.key, NULL) == 0;
    struct parked_row row = {.entry = bytes_str(entry_of(j, n, from.port)),
                             .key = keyed ? buf_bytes(&b.key) : BYTES_NULL,
                             .topic = ev->topic,
                             .partition = ev->partition,
                             .offset = ev->offset,
                             .timestamp = ev->timestamp,
                             .time = ev->time};
    int rc = 0;

    j->parking.keep.method = KEEP_NOT;
    if (kept_records_may_include(j, from, &row) &&
        value_write_json(&ev->view.root, &b.value, NULL) == 0) {
        row.value = buf_bytes(&b.value);
        rc = kept_records_enter(j, from, &row, e);
    }
    born_deinit(&b);
    return rc;
}

int job_born_failed(void *arg, struct operator *o, enum plan_port port, struct event *ev, int rc,
                    struct err *e)
{
    struct job *j = arg;
    struct err why = e != NULL ? *e : (struct err){0};
    struct plan_input from = {(int)(o->node - j->plan->nodes), port};
    struct born b;
    int rc2 = describe(j, &b, o->node, port, ev, e);

    if (rc2 == 0)
        rc2 = probe(j, from, ev, class_of(rc), 0, e);
    if (rc2 == 0)
        rc2 = park(j, &b.rec, class_of(rc), why.text, e);
    born_deinit(&b);
    return rc2 < 0 ? rc2 : 0;
}

// --- again ---

static bool is_id_with(struct bytes entry, struct bytes id, struct bytes suffix)
{
    return entry.n == id.n + suffix.n && bytes_starts(entry, id) &&
           bytes_eq(bytes_of(entry.p + id.n, suffix.n), suffix);
}

static int node_by_entry(const struct plan *p, struct bytes entry, enum plan_port *port)
{
    for (int i = 0; i < p->n_nodes; i++) {
        struct bytes id = bytes_str(p->nodes[i].id);

        *port = OUT_MAIN;
        if (bytes_eq(entry, id))
            return i;
        *port = OUT_FINAL;
        if (is_id_with(entry, id, BYTES_LIT(FINAL_SUFFIX)))
            return i;
        *port = OUT_SELF;
        if (plan_node_has(&p->nodes[i], TRAIT_TIMERS) &&
            is_id_with(entry, id, BYTES_LIT(TIMER_SUFFIX)))
            return i;
        if (plan_node_has(&p->nodes[i], TRAIT_LOOKS_UP) &&
            is_id_with(entry, id, BYTES_LIT(WAITING_SUFFIX)))
            return i;
        if (p->nodes[i].kind == NODE_CHANGES &&
            is_id_with(entry, id, bytes_str(changes_suffix(p, &p->nodes[i]))))
            return i;
    }
    return -1;
}

struct plan_input job_entry_of(const struct plan *p, struct bytes entry)
{
    enum plan_port port = OUT_MAIN;
    int node = node_by_entry(p, entry, &port);

    return (struct plan_input){node, port};
}

// What a person has put in its place, if so.
static struct bytes value_of(const struct parked_row *row)
{
    return bytes_is_null(row->edited) ? row->value : row->edited;
}

// Runs the event, and probes it if that fails.
static int enter_again(struct job *j, struct plan_input from, struct event *ev, struct err *e)
{
    int rc = run_enter(&j->run, from.node, from.port, ev, e);

    if (rc == LEAT_ECONSTRAINT && job_entities_refuse(j, from.node, e))
        return 0;
    int probed = class_of(rc) != 0 ? probe(j, from, ev, class_of(rc), 0, e) : 0;

    return probed != 0 ? probed : rc;
}

static int source_again(struct job *j, int node, const struct parked_row *row, struct err *e)
{
    struct batch_record r = {.offset = row->offset,
                             .timestamp = row->timestamp,
                             .key = row->record_key,
                             .value = value_of(row),
                             .headers = row->headers,
                             .n_headers = row->n_headers};
    struct input_raw raw = {.record = &r,
                            .partition = row->partition,
                            .now = j->now,
                            .arena = &j->arena,
                            .near = row->time,
                            .by_hand = !bytes_is_null(row->edited),
                            .edit_of = bytes_is_null(row->edited) ? BYTES_NULL : row->value};
    const struct input_source *s = j->in.sources;
    struct event ev;
    int rc, probed;

    while (s->node != node)
        s++;
    rc = source_stage_again(&j->run, s, &ev, input_decode(s, &raw, &ev, e), e);
    if (rc == SOURCE_STAGE_DONE)
        return 0;
    if (rc == 0 && row->class == LEAT_EAHEAD && ev.time > j->now + TIME_AHEAD_MS &&
        plan_has_deadlines(j->plan))
        warn_job(CODE("time-ahead"), plan_instance(j->plan),
                 "%.*s/%d@%lld keeps a time that is %lld s ahead of the clock. Deadlines that are "
                 "computed from it wait that much longer, and a set-back does not move them",
                 BYTES_FMT(row->topic), row->partition, (long long)row->offset,
                 (long long)((ev.time - j->now) / 1000));
    if (rc == 0) {
        bool is_altered = ev.view.is_altered;

        rc = enter_again(j, (struct plan_input){node, OUT_MAIN}, &ev, e);
        if (is_altered && rc == 0)
            schemas_count_altered(j->run.schemas, node);
        return rc;
    }
    probed = class_of(rc) != 0 ? probe_raw(j, s, &raw, rc, e) : 0;
    return probed != 0 ? probed : rc;
}

// Parked values are JSON, where decimals are text.
static void born_restore(const struct plan_node *n, struct view *v)
{
    struct value root = v->root;

    conform_restored(n->out.value, &root, v->arena);
    if (root.type != v->root.type)
        view_of(v, n->out_fields, root, v->arena);
}

static int born_again(struct job *j, int node, const struct parked_row *row, struct event *ev,
                      struct err *e)
{
    struct value exact = VALUE_OF_MISSING;
    int rc;

    *ev = (struct event){.topic = row->topic,
                         .partition = row->partition,
                         .offset = row->offset,
                         .timestamp = row->timestamp,
                         .time = row->time};
    rc = view_scan(&ev->view, j->plan->nodes[node].out_fields, FORMAT_JSON, value_of(row),
                   &j->arena, e);
    if (rc == 0 && j->plan->nodes[node].out.value != NULL)
        born_restore(&j->plan->nodes[node], &ev->view);
    if (rc == 0 && !bytes_is_null(row->record_key))
        rc = derived_record_read(row->record_key, &j->arena, ev, &exact, e);
    if (rc != 0 || value_is_nil(&exact))
        return rc;

    struct value root = bytes_is_null(row->edited) ? exact : ev->view.root;
    if (!bytes_is_null(row->edited))
        edited_value_restore(&root, &exact, j->plan->job, &j->arena);
    view_of(&ev->view, j->plan->nodes[node].out_fields, root, &j->arena);
    return 0;
}

int job_run_again(struct job *j, const struct parked_row *row, struct err *e)
{
    enum plan_port port;
    struct event ev;
    int node = node_by_entry(j->plan, row->entry, &port);
    int rc;

    if (node < 0)
        return err_set(e, LEAT_ELUA, "operator %.*s, where the record was parked, no longer exists",
                       BYTES_FMT(row->entry));
    arena_reset(&j->arena);
    j->run.arena = &j->arena;
    j->run.guilty = &j->plan->nodes[node];
    if (job_may_keep_records(j)) {
        struct parked_row copy = *row;

        if ((rc = kept_records_enter(j, (struct plan_input){node, port}, &copy, e)) != 0)
            return rc;
    }
    if (j->plan->nodes[node].kind == NODE_SOURCE)
        return source_again(j, node, row, e);
    rc = born_again(j, node, row, &ev, e);
    if (rc != 0)
        return rc;

    // The row does not keep the occurrence, so its id stands in. A window has one final result.
    uint64_t outer = run_set_occurrence(&j->run, port != OUT_FINAL ? ~(uint64_t)row->id : 0);
    rc = enter_again(j, (struct plan_input){node, port}, &ev, e);
    (void)run_set_occurrence(&j->run, outer);
    return rc;
}
