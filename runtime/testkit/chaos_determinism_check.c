// SPDX-License-Identifier: Apache-2.0
//
// Metamorphic testing: a test's records are sent again at another pace, or with a failure, and the
// job must end with the same results (laws 2 and 3 in docs/jobs/guarantees.md). The variations:
//
//   pace 1        the job also runs while the clock moves to each record's timestamp
//   pace 1 + k    the job is paused before the k-th record, and reads the rest as a backlog
//   retry k       the k-th record fails, is parked, and is retried after the last record
//
// Intermediate results do depend on the pace, so only the final state is compared: the clock
// advances until the job has been idle for some days. Outputs are compared per key.
//
// A run is inconclusive, and is skipped, if a record is late, if the job stops or never becomes
// idle, or if a retry is refused because later records have overtaken it. A whole test is skipped
// if it parks records itself, upgrades the job, or has an `every` source, deadlines or a sink with
// replies, which all depend on the clock. So is a job with entities, since a command that is
// decided later may be decided differently.
#include "runtime/testkit/chaos_determinism_check.h"

#include "runtime/plan/operator_definition.h"
#include "runtime/plan/sinks/plan_http_settings.h"

enum { RECORDS_MAX = 50, STEPS_AT_END_MAX = 500 };
#define IDLE_MS (INT64_C(2) * 24 * 3600 * 1000)
#define INJECTED "a failure injected by --chaos"

enum outcome { SAME, DIFFERENT, INCONCLUSIVE };

struct variation {
    bool live;          // the job runs while the clock moves to a record's timestamp
    size_t paused_from; // the job is paused before this record, counted from 1; 0: never
    size_t failing;     // the number of the record that fails, from 1; 0: none
};

// The position of the record that is made to fail. A NULL `topic` disables the failure.
struct fault {
    const char *topic;
    int32_t partition;
    int64_t offset;
};

// An operator that is the same as `real`, except that it fails one record.
struct faulty_type {
    struct operator_type type;
    const struct operator_type *real;
    const struct fault *fault;
};

struct laws {
    const struct chaos_config *config;
    struct driver_config driver;
    struct chaos_result *result;
    struct arena *texts;
    struct arena base, scratch; // memory for the whole check, and for one variation
    struct acts acts;           // the test's actions, with timestamps that order its records
    size_t n_records;
    int64_t idle_ms; // how long the job must have been idle at the end of a run
    struct fault fault;
    struct picture expected;
};

// --- what is sent ---

static bool is_repeatable(const struct act *a)
{
    return a->kind == ACT_SEND || a->kind == ACT_BATCH_BEGIN || a->kind == ACT_BATCH_END ||
           a->kind == ACT_RUN || a->kind == ACT_ADVANCE || a->kind == ACT_RESTART ||
           a->kind == ACT_OBSERVE;
}

static bool is_eligible(const struct chaos_config *c)
{
    for (int i = 0; i < c->driver.plan->n_nodes; i++)
        if (c->driver.plan->nodes[i].kind == NODE_EVERY ||
            plan_node_has(&c->driver.plan->nodes[i], TRAIT_DEADLINES) ||
            plan_is_command_source(&c->driver.plan->nodes[i]) ||
            plan_node_reply(&c->driver.plan->nodes[i]) != NULL)
            return false;
    for (size_t i = 0; i < c->acts->n; i++)
        if (!is_repeatable(&c->acts->items[i]))
            return false;
    return true;
}

// Copies the test's acts. A test's clock does not advance between sends, and a backlog would lose
// their order, so a record with the same timestamp as one on another partition is moved 1 ms later.
static void copy_acts(struct laws *l)
{
    struct act last = {.topic = NULL};
    int64_t shift = 0;

    for (size_t i = 0; i < l->config->acts->n; i++) {
        struct act a = l->config->acts->items[i];

        if (a.kind == ACT_SEND) {
            a.record.timestamp = a.record.timestamp < 0 ? a.ms : a.record.timestamp;
            if (last.topic == NULL || last.record.timestamp != a.record.timestamp)
                shift = 0;
            else if (last.record.partition != a.record.partition ||
                     strcmp(last.topic, a.topic) != 0)
                shift++;
            last = a;
            a.record.timestamp += shift;
            a.ms = a.ms > a.record.timestamp ? a.ms : a.record.timestamp;
            l->n_records++;
        }
        acts_add(&l->acts, &a);
    }
}

static const struct act *nth_record(const struct laws *l, size_t n, int64_t *offset)
{
    const struct act *found = l->acts.items;

    while (found->kind != ACT_SEND || --n > 0)
        found++;
    *offset = 0;
    for (const struct act *a = l->acts.items; a < found; a++)
        *offset += a->kind == ACT_SEND && a->record.partition == found->record.partition &&
                   strcmp(a->topic, found->topic) == 0;
    return found;
}

// --- the failure ---

static int faulty_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    const struct faulty_type *t = (const struct faulty_type *)o->type;
    const struct fault *f = t->fault;

    if (f->topic != NULL && ev->offset == f->offset && ev->partition == f->partition &&
        bytes_eq_str(ev->topic, f->topic)) {
        // `http` names the key that a parked record blocks while it runs. Its delivery is undone.
        int rc = plan_node_http(o->node) != NULL ? t->real->process(o, ev, input, e) : 0;

        return rc != 0 ? rc : err_set(e, LEAT_ELUA, INJECTED);
    }
    return t->real->process(o, ev, input, e);
}

// Wraps the operators so that the record fails at the first one that has state or writes something.
static const struct operator_type *const *faulty_operators(struct laws *l)
{
    const struct plan *p = l->driver.plan;
    const struct operator_type **types = arena_zalloc(&l->base, (size_t)p->n_nodes * sizeof *types);

    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        const struct operator_type *real =
            l->driver.operators != NULL ? l->driver.operators[i] : word_operator(p, n);
        struct faulty_type *t;

        types[i] = real;
        if (real == NULL || real->process == NULL ||
            (n->shape == 0 && !n->writes_rows && !plan_node_has(n, TRAIT_SINK)))
            continue;
        t = arena_alloc(&l->base, sizeof *t);
        *t = (struct faulty_type){.type = *real, .real = real, .fault = &l->fault};
        t->type.process = faulty_process;
        t->type.is_parallel = false; // the fault changes while the job runs
        types[i] = &t->type;
    }
    return types;
}

struct parked_search {
    int64_t injected; // the id of a record parked by the injected failure; 0: none
    int64_t n;        // the number of parked records, excluding blocked ones
};

static int note_parked(void *arg, const struct parked_row *row)
{
    struct parked_search *s = arg;

    s->n += row->state != PARKED_SEQUENCE;
    if (row->state != PARKED_SEQUENCE &&
        memmem(row->message.p, row->message.n, INJECTED, strlen(INJECTED)) != NULL)
        s->injected = row->id;
    return 0;
}

static struct parked_search find_parked(struct driver *d)
{
    struct store *s = driver_store(d);
    struct parked_search found = {0};

    if (s->ops->park_scan(s, NULL, NULL, note_parked, &found, NULL) != 0)
        found.n = INT64_MAX;
    return found;
}

// Retries the records parked by the injected failure. Returns whether nothing remains parked.
static bool retry_injected(struct laws *l, struct driver *d)
{
    struct parked_search found = find_parked(d);
    struct err e = {0};

    l->fault.topic = NULL;
    for (int64_t left = found.n; found.injected != 0 && left > 0; left--) {
        struct decision retry = {.kind = DECISION_RETRY, .id = found.injected};

        if (job_decide(driver_job(d), &retry, 1, driver_now(d), &e) != 0 || driver_run(d, &e) != 0)
            return false;
        found = find_parked(d);
    }
    return found.n == 0;
}

// --- one run ---

static int act_paused(struct driver *d, const struct act *a, struct err *e)
{
    struct act quiet = *a;

    if (a->kind == ACT_ADVANCE)
        driver_set_now(d, driver_now(d) + a->ms);
    if (a->kind == ACT_ADVANCE || a->kind == ACT_RUN || a->kind == ACT_RESTART)
        return 0;
    quiet.quiet = true;
    return act_do(d, &quiet, e);
}

// Replays the test's actions. Returns false if the job stops, or if the test itself parks a record.
static bool send_all(struct laws *l, struct driver *d, const struct variation *v)
{
    bool is_baseline = !v->live && v->paused_from == 0 && v->failing == 0, batching = false;
    struct err e = {0};
    size_t n = 0;
    int rc = 0;

    for (size_t i = 0; i < l->acts.n && rc == 0; i++) {
        const struct act *a = &l->acts.items[i];

        n += a->kind == ACT_SEND;
        batching = a->kind == ACT_BATCH_BEGIN || (batching && a->kind != ACT_BATCH_END);
        if (v->live && a->kind == ACT_SEND && !batching && a->ms > driver_now(d))
            rc = driver_advance(d, a->ms - driver_now(d), &e);
        if (rc == 0)
            rc =
                v->paused_from > 0 && n >= v->paused_from ? act_paused(d, a, &e) : act_do(d, a, &e);
        if (rc == 0 && is_baseline && find_parked(d).n > 0)
            return false;
    }
    return rc == 0 && driver_run(d, &e) == 0;
}

// Advances the clock until the job has been idle for long enough. Returns whether it has.
static bool run_to_idle(struct driver *d, int64_t idle_ms)
{
    int64_t worked_at = driver_now(d);
    struct err e = {0};

    for (int steps = 0; driver_now(d) - worked_at < idle_ms;) {
        bool worked;

        if (driver_turn(d, &worked, &e) != 0 || (worked && ++steps > STEPS_AT_END_MAX))
            return false;
        if (worked)
            worked_at = driver_now(d);
        else
            driver_set_now(d, driver_now(d) + driver_wait_ms(d));
    }
    return true;
}

static bool has_late_records(struct driver *d)
{
    struct store *s = driver_store(d);
    int64_t late = 0;

    return s->ops->number_get(s, NUMBER(LATE), &late, NULL) < 0 || late > 0;
}

// Empties the dead letter topic in a snapshot: the injected failure does not count as a difference.
static void drop_dead_letters(const struct plan *plan, struct picture *p)
{
    for (size_t i = 0; i < p->n && plan->errors.dead != NULL; i++)
        if (p->parts[i].kind == PICTURE_TOPIC && strcmp(p->parts[i].name, plan->errors.dead) == 0)
            p->parts[i].n = 0;
}

static const struct picture_rules rules = {.any_order = true, .whole = true};

// Runs one variation and takes a snapshot of its final state. Returns 0, INCONCLUSIVE or an error.
static int run(struct laws *l, const struct variation *v, int64_t idle_ms, struct picture *end,
               struct arena *a, struct err *e)
{
    struct driver *d;
    int rc = driver_open(&d, &l->driver, e);

    if (rc != 0)
        return rc;
    *end = (struct picture){0};
    l->fault.topic = NULL;
    if (v->failing > 0) {
        const struct act *send = nth_record(l, v->failing, &l->fault.offset);

        l->fault.topic = send->topic;
        l->fault.partition = send->record.partition;
    }
    if (send_all(l, d, v) && (v->failing == 0 || retry_injected(l, d)) && run_to_idle(d, idle_ms) &&
        !has_late_records(d))
        rc = picture_draw(end, d, &rules, a, e);
    else
        rc = INCONCLUSIVE;
    drop_dead_letters(l->driver.plan, end);
    driver_close(d);
    return rc;
}

// Compares a variation with the baseline; returns an enum outcome or an error. One run may stop
// just before an expiry and the other after it, so a difference is confirmed with a longer wait.
static int compare(struct laws *l, const struct variation *v, struct picture_difference *out,
                   struct err *e)
{
    struct picture expected, got;
    int rc;

    arena_reset(&l->scratch);
    rc = run(l, v, l->idle_ms, &got, &l->scratch, e);
    if (rc != 0 || !picture_differs(&l->expected, &got, &rules, &l->scratch, out))
        return rc;
    rc = run(l, &(struct variation){0}, 3 * l->idle_ms, &expected, &l->scratch, e);
    if (rc == 0)
        rc = run(l, v, 3 * l->idle_ms, &got, &l->scratch, e);
    if (rc != 0)
        return rc;
    return picture_differs(&expected, &got, &rules, &l->scratch, out) ? DIFFERENT : SAME;
}

// --- all variations ---

static const char *describe(struct laws *l, const struct variation *v)
{
    const struct act *send;
    int64_t offset;

    if (v->live)
        return "pace: when the job runs in the pauses between records";
    send = nth_record(l, v->failing > 0 ? v->failing : v->paused_from, &offset);
    return arena_printf(l->texts,
                        v->failing > 0 ? "retry: when %s/%d@%lld fails and is retried at the end"
                                       : "pace: when the input is a backlog from %s/%d@%lld on",
                        send->topic, send->record.partition, (long long)offset);
}

static struct variation variation_of(enum chaos_kind kind, size_t number)
{
    if (kind == CHAOS_RETRY)
        return (struct variation){.failing = number};
    return (struct variation){.live = number == 1, .paused_from = number - 1};
}

// Runs variations 1 to n of a kind, up to the first that differs. For a large n, runs a sample.
static int vary(struct laws *l, enum chaos_kind kind, size_t n, struct err *e)
{
    const struct chaos_config *c = l->config;
    size_t stride = c->only > 0 ? 1 : (n + RECORDS_MAX - 1) / RECORDS_MAX;

    for (size_t number = 1; number <= n; number++) {
        struct variation v = variation_of(kind, number);
        struct picture_difference d;
        int rc;

        if (c->only > 0 && (c->only_kind != kind || c->only != (int64_t)number))
            continue;
        rc = l->expected.n > 0 && (number - 1) % stride == 0 ? compare(l, &v, &d, e) : INCONCLUSIVE;
        if (rc < 0)
            return rc;
        l->result->n[kind] += rc != INCONCLUSIVE;
        l->result->skipped[kind] += rc == INCONCLUSIVE;
        if (rc == DIFFERENT) {
            struct chaos_failure f = {.kind = kind, .number = (int64_t)number};

            f.what = arena_printf(l->texts, "%s, %s is different", describe(l, &v),
                                  picture_subject(&d, l->texts));
            l->result->failures[l->result->n_failures++] = chaos_failure_of(c, f, &d, 0, l->texts);
            break;
        }
    }
    return 0;
}

static int64_t duration_ms(const struct laws *l)
{
    int64_t now = l->driver.start_ms;

    for (size_t i = 0; i < l->acts.n; i++) {
        const struct act *a = &l->acts.items[i];

        if (a->kind == ACT_ADVANCE)
            now += a->ms;
        else if (a->kind == ACT_SEND && a->ms > now)
            now = a->ms;
    }
    return now - l->driver.start_ms;
}

int chaos_laws_run(const struct chaos_config *c, struct store *pristine, struct chaos_result *out,
                   struct arena *a, struct err *e)
{
    struct laws l = {.config = c, .driver = c->driver, .result = out, .texts = a};
    int rc = 0;

    arena_init(&l.base);
    arena_init(&l.scratch);
    l.driver.pristine = pristine;
    l.driver.operators = faulty_operators(&l);
    copy_acts(&l);
    l.idle_ms = IDLE_MS + duration_ms(&l);
    if (l.n_records > 0 && is_eligible(c))
        rc = run(&l, &(struct variation){0}, l.idle_ms, &l.expected, &l.base, e);
    if (rc >= 0 && l.n_records > 0)
        rc = vary(&l, CHAOS_PACE, l.n_records + 1, e);
    if (rc >= 0 && l.n_records > 0)
        rc = vary(&l, CHAOS_RETRY, l.n_records, e);
    acts_deinit(&l.acts);
    arena_deinit(&l.base);
    arena_deinit(&l.scratch);
    return rc;
}
