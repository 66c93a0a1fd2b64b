// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deploy/kept_records.h"

#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/engine/class.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/plan/effects/fan_out.h"
#include "runtime/plan/plan_lookup_joins.h"

// --- inherited actions ---

// Names a record by its entry and position. A record without an offset has its timestamp there.
static struct bytes position_of(struct kept_records *k, const struct parked_row *r)
{
    buf_clear(&k->name);
    buf_append_be64(&k->name, (uint64_t)(r->offset >= 0 ? r->offset : r->timestamp));
    buf_append_be32(&k->name, (uint32_t)r->partition);
    buf_append_bytes(&k->name, r->entry);
    return buf_bytes(&k->name);
}

static int add_position(void *arg, const struct inherited_action *a)
{
    struct kept_records *k = arg;
    int64_t *timestamp = arena_alloc(&k->arena, sizeof *timestamp);
    struct parked_row r = {0};

    if (primary_subject_parse(a->subject, &r)) {
        *timestamp = r.timestamp;
        (void)hashmap_put(&k->inherited, position_of(k, &r), timestamp);
    }
    return 0;
}

int kept_records_load(struct job *j, struct err *e)
{
    struct kept_records *k = &j->kept;

    hashmap_deinit(&k->inherited);
    hashmap_init(&k->inherited, random_entropy_u64());
    arena_reset(&k->arena);
    if (j->mode.dictates_steps)
        return 0;
    int rc = j->store->ops->inherited != NULL && !fail_switch("actions_not_inherited")
                 ? j->store->ops->inherited(j->store, BYTES_NULL, add_position, k, e)
                 : 0;

    k->needs_review = k->inherited.n > 0 || j->just_promoted;
    return rc;
}

void kept_records_deinit(struct kept_records *k)
{
    hashmap_deinit(&k->inherited);
    arena_deinit(&k->arena);
    buf_deinit(&k->name);
}

struct action_copy {
    struct inherited_action *action;
    struct arena *arena;
};

static int copy_action(void *arg, const struct inherited_action *a)
{
    const struct action_copy *to = arg;

    *to->action = *a;
    to->action->subject = BYTES_NULL;
    to->action->text = bytes_is_null(a->text) ? a->text : arena_copy(to->arena, a->text);
    return a->is_skip || !bytes_is_null(a->text); // an action that was undone changes nothing
}

// Returns 1 and the record's inherited action, or 0. A row of an SQLite outbox is dated when it is
// read, so it first gets the timestamp that the other version gave it.
static int find_action(struct job *j, struct plan_input entry, struct parked_row *r,
                       struct inherited_action *out, struct err *e)
{
    struct kept_records *k = &j->kept;
    const struct plan_node *n = &j->plan->nodes[entry.node];
    const int64_t *timestamp = hashmap_get(&k->inherited, position_of(k, r));

    if (timestamp == NULL)
        return 0;
    if (n->kind == NODE_SOURCE && n->source.outbox.table != NULL &&
        n->source.postgres.address == NULL)
        r->timestamp = *timestamp;
    return j->store->ops->inherited(j->store, primary_subject(r, &k->name), copy_action,
                                    &(struct action_copy){out, j->run.arena}, e);
}

// Tests whether no two records at the entry have the same position, timestamp and key.
static bool has_unique_subjects(const struct plan *p, struct plan_input entry)
{
    for (;;) {
        struct plan_node *n = &p->nodes[entry.node];

        if (n->n_inputs == 0 || entry.port == OUT_FINAL)
            return true;
        if (n->n_inputs > 1 || plan_node_has(n, TRAIT_TIMERS | TRAIT_DEADLINES) ||
            plan_node_fans_out(p, n))
            return false;
        entry = n->inputs[0];
    }
}

// Does the same as find_action, but tells apart records with one subject, such as those of a
// :flatmap. Without the running version's row to compare, the action is for one that is parked.
static int find_own_action(struct job *j, struct plan_input entry, struct parked_row *r,
                           struct inherited_action *out, struct err *e)
{
    int rc = find_action(j, entry, r, out, e);

    if (rc < 0 || hashmap_get(&j->kept.inherited, position_of(&j->kept, r)) == NULL ||
        has_unique_subjects(j->plan, entry) || fail_switch("actions_hit_siblings"))
        return rc;
    j->kept.needs_review = true;
    if (j->mode.action_of != NULL && j->mode.action_of(j, r, out))
        return !bytes_is_null(out->text);
    return rc == 1 && r->id != 0 && r->state != PARKED_SEQUENCE;
}

// Tests whether the record has the same event time with another value.
static bool keeps_time(struct job *j, struct input_part *p, struct bytes value)
{
    struct batch_record record = p->record;
    struct input_raw raw = {.record = &record,
                            .partition = p->partition,
                            .now = j->now,
                            .near = p->time,
                            .arena = &p->arena,
                            .by_hand = true,
                            .edit_of = p->record.value};
    struct event ev;
    struct err why;

    record.value = value;
    return input_decode(&j->in.sources[p->source], &raw, &ev, &why) == 0 && ev.time == p->time;
}

int kept_records_check_time(struct job *j, struct input_part *p, struct err *e)
{
    struct parked_row r = job_source_row(j, p);
    struct inherited_action a = {0};
    int rc =
        find_action(j, (struct plan_input){j->in.sources[p->source].node, OUT_MAIN}, &r, &a, e);

    if (rc == 1 && p->timed)
        p->timed = a.is_skip ? !a.is_timeless : keeps_time(j, p, a.text);
    return rc < 0 ? rc : 0;
}

// --- event time ---

// Raises the watermarks of a source towards `w`, but no further than its next records would.
static int raise_source(struct job *j, int source, int64_t w, int64_t time, struct err *e)
{
    struct input_source *s = &j->in.sources[source];

    for (const struct input_part *p = j->in.parts; p < j->in.parts + j->in.n_parts; p++) {
        if (p->source != source)
            continue;
        struct watermark_part *part = &s->wm.parts[p->slot];
        int64_t next = p->has_head && p->timed ? min_i64(p->time, time) : time;
        int64_t most = min_i64(watermark_less(next, s->plan->disorder_ms), part->ceiling);

        part->w = max_i64(part->w, min_i64(w, most));
    }
    watermark_loaded(&s->wm);
    return run_time_record(j->time, s->node, true, e);
}

static int reach_watermark(struct job *j, const struct touch *lock, int64_t time, struct err *e)
{
    int rc = 0;

    for (int node = 0; node < j->plan->n_nodes; node++) {
        if (j->parking.tracer.scopes[node] != lock->op ||
            j->run.ops[node]->watermark >= lock->watermark)
            continue;
        for (int i = 0; i < j->in.n_sources && rc == 0; i++)
            if (plan_reaches(j->plan, j->in.sources[i].node, node))
                rc = raise_source(j, i, lock->watermark, time, e);
    }
    return rc;
}

int kept_records_catch_up(struct job *j, const struct input_part *p, struct err *e)
{
    struct parked_row r = job_source_row(j, p);
    int64_t time = p->timed && !class_is_timeless(p->class) ? p->time : INT64_MAX;
    struct touches locks = {0};
    struct keep k = {0};
    int rc = 0;

    j->mode.keeps(j, (struct plan_input){j->in.sources[p->source].node, OUT_MAIN}, &r, &k);
    (void)record_locks_decode(k.locks, &locks);
    for (size_t i = 0; i < locks.n && rc == 0; i++)
        rc = reach_watermark(j, &locks.items[i], time, e);
    heap_free(locks.items);
    return rc == 0 && locks.n > 0 ? run_time_catch_up(j->time, e) : rc;
}

// --- at an entry ---

// Fills `k`. Returns 1 if the record has an inherited action, and otherwise 0.
static int decide(struct job *j, struct plan_input entry, struct parked_row *r,
                  struct inherited_action *a, struct keep *k, struct err *e)
{
    int rc = find_own_action(j, entry, r, a, e);

    if (rc == 1 && !a->is_skip && !bytes_is_null(r->edited) && bytes_eq(r->edited, a->text))
        rc = 0; // a state migration has copied the row with its edit
    if (rc == 1) {
        k->method = KEEP_UNSEEN;
        k->class = a->is_timeless ? LEAT_ETIME : a->is_skip ? 0 : LEAT_ELUA;
    }
    if (rc >= 0 && j->mode.keeps != NULL)
        j->mode.keeps(j, entry, r, k);
    return rc;
}

bool kept_records_may_include(struct job *j, struct plan_input entry, const struct parked_row *r)
{
    struct keep k = {0};

    if (j->mode.keeps != NULL)
        j->mode.keeps(j, entry, r, &k);
    return k.method != KEEP_NOT ||
           hashmap_get(&j->kept.inherited, position_of(&j->kept, r)) != NULL;
}

int kept_records_enter(struct job *j, struct plan_input entry, struct parked_row *r, struct err *e)
{
    struct keep *k = &j->parking.keep;
    struct inherited_action a = {0};

    *k = (struct keep){.is_retry = r->id != 0};
    int rc = decide(j, entry, r, &a, k, e);

    if (rc == 1 && (k->is_retry || j->plan->nodes[entry.node].kind != NODE_SOURCE)) {
        k->method = KEEP_AFTER_PROBE; // it has to lock its keys until the review
        if (!k->is_deferred && !class_is_timeless(k->class))
            k->class = 0;
        j->kept.needs_review = true;
    }
    if (k->method != KEEP_NOT && !has_unique_subjects(j->plan, entry))
        k->value_hash = bytes_hash(r->value, 0);
    j->run.has_passed_trial = false;
    j->run.is_trial = k->method == KEEP_AFTER_TRIAL;
    j->run.refusal = k->method == KEEP_NOT ? 0 : k->method == KEEP_UNSEEN ? LEAT_ECRASH : LEAT_ELUA;
    return rc < 0 ? rc : 0;
}

int kept_records_refuse(struct run *r, struct err *e)
{
    r->has_passed_trial = r->is_trial;
    return err_set(e, r->refusal, "it is kept parked, as in another version of the job");
}

bool kept_records_fill(const struct parking *p, struct parked_row *row, int class)
{
    const struct keep *k = &p->keep;
    struct parked_row failed = {.entry = row->entry, .state = PARKED_FINAL, .class = class};
    bool locks_less = k->class == 0 && !record_locks_apply(&p->plan->errors, &failed);

    if (k->method == KEEP_NOT || !(parking_keeps(p) || locks_less))
        return false;
    if (p->mirrors && row->id == 0 && record_locks_find(&p->locks, k->id) == NULL)
        row->id = k->id;
    row->state = PARKED_FINAL;
    row->class = k->class;
    row->message = bytes_is_null(k->message) ? BYTES_LIT("") : k->message;
    if (k->method == KEEP_AFTER_TRIAL && p->run->has_passed_trial)
        row->message = BYTES_NULL;
    row->where = BYTES_NULL;
    row->tries = 0;
    row->next_at = 0;
    return true;
}

// --- actions ---

struct decisions {
    struct decision *items;
    size_t n, cap;
};

// Adds what is to be done now with a parked record.
static int add_decisions(struct job *j, struct plan_input entry, struct parked_row r,
                         struct decisions *out, struct err *e)
{
    struct inherited_action a = {0};
    struct keep k = {0};
    int has_action = decide(j, entry, &r, &a, &k, e);
    bool skips = has_action == 1 && a.is_skip && !k.is_deferred;
    bool edits = has_action == 1 && !a.is_skip;
    bool retries = edits ? !k.is_deferred && r.state != PARKED_SEQUENCE
                         : k.method == KEEP_NOT && parked_is_kept(&r);
    struct decision d = {.kind = skips ? DECISION_SKIP : DECISION_EDIT,
                         .id = r.id,
                         .reason = a.text,
                         .value = a.text};

    if (skips || edits)
        ARRAY_PUSH(out->items, out->n, out->cap, d);
    if (retries)
        ARRAY_PUSH(out->items, out->n, out->cap, ((struct decision){DECISION_RETRY, .id = r.id}));
    return has_action < 0 ? has_action : 0;
}

// Stores and frees the decisions, unless `rc` is an error. Returns 1 if there were any.
static int store_decisions(struct job *j, int rc, struct decisions *all, struct err *e)
{
    for (size_t i = 0; i < all->n && rc == 0; i++)
        rc = decision_apply(j->store, &all->items[i], j->parking.now, e);
    for (size_t i = 0; i < all->n && rc == 0; i++)
        rc = parking_reload_row(&j->parking, all->items[i].id, e);
    heap_free(all->items);
    if (rc == 1)
        rc = parking_load(&j->parking, e);
    return rc < 0 ? rc : all->n > 0;
}

int kept_records_apply(struct job *j, struct plan_input entry, const struct parking_again *again,
                       struct err *e)
{
    struct decisions all = {0};
    struct parked_row r;
    int rc = j->store->ops->park_get(j->store, j->parking.last_id, j->run.arena, &r, e);

    rc = store_decisions(j, rc == 1 ? add_decisions(j, entry, r, &all, e) : rc, &all, e);
    return rc == 1 ? parking_retry(&j->parking, again, e) : rc;
}

struct review {
    struct job *job;
    struct decisions decisions;
    struct err *err;
};

static int review_row(void *arg, const struct parked_row *r)
{
    struct review *x = arg;
    struct plan_input entry = job_entry_of(x->job->plan, r->entry);

    if (entry.node < 0 || r->class == LEAT_ESINK)
        return 0;
    return add_decisions(x->job, entry, *r, &x->decisions, x->err);
}

int kept_records_review(struct job *j, struct err *e)
{
    struct review x = {.job = j, .err = e};
    int rc = j->parking.count > 0
                 ? j->store->ops->park_scan(j->store, NULL, NULL, review_row, &x, e)
                 : 0;

    j->kept.needs_review = false;
    rc = store_decisions(j, rc, &x.decisions, e);
    return rc < 0 ? rc : 0;
}

// --- the journal ---

// The content is the method and the flags in one byte, the name of the class, a NUL, the value's
// hash if that is flagged, and the locks.
enum { METHOD_BITS = 3, IS_RETRY = 4, IS_TIMELESS = 8, HAS_HASH = 16 };

int kept_records_journal(struct parking *p, int64_t id, struct err *e)
{
    struct keep *k = &p->keep;
    struct store *s = p->store;
    struct buf content = BUF_EMPTY;

    if (k->method == KEEP_NOT)
        return 0;
    buf_append_byte(&content, (uint8_t)((int)k->method | (k->is_retry ? IS_RETRY : 0) |
                                        (k->is_timeless ? IS_TIMELESS : 0) |
                                        (k->value_hash != 0 ? HAS_HASH : 0)));
    buf_append_str(&content, k->class != 0 ? err_name(k->class) : "");
    buf_append_byte(&content, 0);
    if (k->value_hash != 0)
        buf_append_be64(&content, k->value_hash);
    if (k->locks.n > 0)
        buf_append_bytes(&content, k->locks);
    k->method = KEEP_NOT;
    int rc = s->ops->decided != NULL ? s->ops->decided(s, "keep", id, buf_bytes(&content), e) : 0;

    buf_deinit(&content);
    return rc;
}

struct keep keep_decode(struct bytes content)
{
    const uint8_t *end = content.n > 1 ? memchr(content.p + 1, 0, content.n - 1) : NULL;

    if (end == NULL)
        return (struct keep){.method = KEEP_AFTER_PROBE};
    struct bytes rest = bytes_of(end + 1, content.n - (size_t)(end + 1 - content.p));
    size_t n_hash = (content.p[0] & HAS_HASH) != 0 && rest.n >= 8 ? 8 : 0;

    return (struct keep){.method = (enum keep_method)(content.p[0] & METHOD_BITS),
                         .class =
                             class_named(bytes_of(content.p + 1, (size_t)(end - content.p) - 1)),
                         .locks = bytes_of(rest.p + n_hash, rest.n - n_hash),
                         .value_hash = n_hash > 0 ? load_be64(rest.p) : 0,
                         .is_retry = (content.p[0] & IS_RETRY) != 0,
                         .is_timeless = (content.p[0] & IS_TIMELESS) != 0};
}
