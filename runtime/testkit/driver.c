// SPDX-License-Identifier: Apache-2.0
//
// Drives a plan by hand. The job is the real one and so is its store; only topics and the clock are
// the driver's. Nothing sleeps: driver_run turns the job until nothing moves, and driver_advance
// jumps from one instant at which the job wants to be called to the next, so that idle partitions,
// retries, ticks and windows fire in the order and at the times they would live.
//
// A crash is the end of the job and the store as objects: what was committed is opened again, at
// once and at the same time of the clock, and the run goes on.
#include "runtime/testkit/driver.h"

#include "runtime/engine/progress/job_progress.h"
#include "runtime/engine/view_store.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/testkit/crash_points.h"
#include "runtime/testkit/driver_log.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/testkit/driver_shards.h"
#include "runtime/testkit/simulated_postgres.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/testkit/simulated_receiver.h"

enum { TURNS_MAX = 1000000 }; // without coming to rest: a job that feeds itself
enum { REST_MS_MAX = 60000 }; // how long a switch waits for the responses of sinks

struct driver_open_batch {
    struct driver_topic *topic;
    int32_t partition;
    struct batch_builder b;
};

struct driver {
    struct driver_config config;
    struct driver *first, *next; // the job's shards; all use the log and the clock of the first
    struct store *united;        // the last result of driver_union, or NULL
    struct driver_log log;
    struct clock_fake clock;
    struct simulated_receiver receiver; // all shards use that of the first
    struct simulated_postgres postgres; // likewise
    struct sink_opener sinks;
    struct store *store;
    struct job *job;
    struct job_progress *progress; // NULL unless the job is paced
    int64_t wait_ms;   // what the last turn said
    int64_t cut_every; // the most records of a step; 0: any number
    bool batching;
    struct driver_open_batch *open; // the batches being collected while `batching` is set
    size_t n_open;
    struct crash_points points;
    struct input_drained *drained; // the idle clocks of the job that crashed
    int n_drained;
    struct driver_stored_version *kept; // the versions that have run before
    size_t n_kept, cap_kept;
};

static bool ends_step(void *arg, int64_t records)
{
    const struct driver *d = arg;

    return records == d->cut_every || d->points.records + records == d->config.cut_at;
}

static bool has_business_ids(const struct plan *p, const char *sink)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_has_business_id(n) && strcmp(plan_node_sink(n)->name, sink) == 0)
            return true;
    return false;
}

static int open_sink(struct sink_opener *o, const char *name, enum sink_kind kind,
                     struct sink **out, struct err *e)
{
    struct driver *d = container_of(o, struct driver, sinks);
    const struct plan *p = d->config.plan;
    int rows_version = plan_keys_destination(p, false, name) ? p->version : 0;

    (void)e;
    if (kind == SINK_POSTGRES)
        *out = simulated_postgres_open(driver_postgres(d), name, d->config.plan->shard.index);
    else
        *out = simulated_receiver_open(driver_receiver(d), d->config.plan->shard.index,
                                       has_business_ids(d->config.plan, name), rows_version);
    return 0;
}

static struct job_config config_of_job(struct driver *d)
{
    return (struct job_config){.plan = d->config.plan,
                           .store = d->store,
                           .source = &d->first->log.source,
                           .publisher = &d->first->log.publisher,
                           .sinks = &d->sinks,
                           .operators = d->config.operators,
                           .clock = &d->first->clock.base,
                           .gap_ms = d->config.gap_ms > 0 ? d->config.gap_ms : -1,
                           .cache_bytes = d->config.cache_bytes,
                           .step_bytes = d->config.step_bytes,
                           .scouting =
                               job_scouting_or(d->config.scouted ? SCOUT_ALWAYS : SCOUT_NEVER),
                           .inputs_may_grow = true,
                           .hides_unchecked_late = true,
                           .drained = d->drained,
                           .n_drained = d->n_drained,
                           .ends_step = ends_step,
                           .ends_step_arg = d,
                           .commit_gate = d->config.commit_gate,
                           .mode = d->config.mode,
                           .flight = d->config.flight};
}

static int open_job(struct driver *d, struct err *e)
{
    struct job_config c = config_of_job(d);

    d->sinks.open = open_sink;
    d->points.verify = d->config.stores.verify;
    if (fail_switch("lazy_pipeline") && c.mode.arg == NULL) {
        // in short steps, so that a few records make a backlog
        c.pipelining = PIPELINING_LAZY;
        d->cut_every = d->cut_every > 0 ? d->cut_every : 2;
    }
    if (fail_switch("paced_tests")) { // as in a server, so records wait for the clock
        d->progress = d->progress != NULL ? d->progress : job_progress_new(NULL, NULL);
        c.progress = d->progress;
        c.gap_ms = 1;
    }
    if (d->config.primary != NULL && d->config.stores.deadlines != NULL)
        c.deadline_history = d->config.stores.deadlines(d->config.primary);

    int rc = job_open(&d->job, &c, e);
    if (rc == 0 && d->config.unseen != NULL)
        job_share_unseen_fields(d->job, d->config.unseen);
    return rc;
}

static void name_sources(struct driver *d, const struct plan *p)
{
    int32_t usual = d->log.n_partitions;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        if (n->kind != NODE_SOURCE)
            continue;
        if (d->config.shards != NULL && n->source.broadcast) // it needs no partition for each shard
            d->log.n_partitions = d->config.n_partitions;
        if (plan_is_entity_source(n))
            d->log.n_partitions = 1;
        (void)driver_log_topic(&d->log, n->source.topic, 0);
        d->log.n_partitions = usual;
    }
}

static bool begins_at_an_end(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.from_latest)
            return true;
    return false;
}

static int open_other_shards(struct driver *d, struct err *e)
{
    struct driver *last = d;
    int rc = 0;

    for (int i = 1; d->config.shards != NULL && i < d->config.plan->shard.count && rc == 0; i++) {
        last = last->next = heap_alloc(sizeof *last);
        *last = (struct driver){.config = d->config, .first = d};
        last->config.plan = d->config.shards[i];
        rc = d->config.stores.open(d->config.stores.arg, last->config.plan, &last->store, e);
        if (rc == 0) {
            crash_points_store(&last->points, last->store);
            rc = open_job(last, e);
        }
    }
    return rc;
}

static bool has_view_backlog(const struct store *s)
{
    return s->views != NULL && s->views->backlog(s) > 0;
}

int driver_open(struct driver **out, const struct driver_config *c, struct err *e)
{
    struct driver *d = heap_zalloc(sizeof *d);
    int rc;

    d->config = *c;
    d->first = d;
    driver_log_init(&d->log, c->n_partitions * (c->shards != NULL ? c->plan->shard.count : 1));
    clock_fake_init(&d->clock, c->start_ms);
    simulated_receiver_init(&d->receiver, &c->receiver, &d->clock.base);
    d->cut_every = c->cut_each ? 1 : 0;
    d->points.at = c->crash_at;
    name_sources(d, c->plan);
    if (c->pristine != NULL)
        rc = c->stores.copy(c->stores.arg, c->pristine, &d->store, e);
    else
        rc = c->stores.open(c->stores.arg, c->plan, &d->store, e);
    if (rc == 0) {
        crash_points_store(&d->points, d->store);
        crash_points_publisher(&d->points, &d->log.publisher);
        rc = open_job(d, e);
    }
    if (rc == 0)
        rc = open_other_shards(d, e);
    // It takes its place, and emits the initial rows of views, before anything is sent.
    if (rc == 0 && c->mode.arg == NULL && (begins_at_an_end(c->plan) || has_view_backlog(d->store)))
        rc = driver_run(d, e);
    if (rc != 0) {
        driver_close(d);
        d = NULL;
    }
    *out = d;
    return rc;
}

static void forget_open(struct driver *d)
{
    for (size_t i = 0; i < d->n_open; i++)
        batch_builder_deinit(&d->open[i].b);
    heap_free(d->open);
    d->open = NULL;
    d->n_open = 0;
}

static void close_union(struct driver *d)
{
    if (d->united != NULL)
        d->config.stores.close(d->config.stores.arg, d->united);
    d->united = NULL;
}

static void close_job_and_store(struct driver *d)
{
    close_union(d);
    job_close(d->job);
    if (d->store != NULL) {
        crash_points_leave(&d->points, d->store);
        d->config.stores.close(d->config.stores.arg, d->store);
    }
    d->job = NULL;
    d->store = NULL;
}

void driver_close(struct driver *d)
{
    if (d == NULL)
        return;
    driver_close(d->next);
    close_job_and_store(d);
    for (size_t i = 0; i < d->n_kept; i++)
        d->config.stores.close(d->config.stores.arg, d->kept[i].store);
    heap_free(d->kept);
    forget_open(d);
    driver_log_deinit(&d->log);
    simulated_receiver_deinit(&d->receiver);
    simulated_postgres_deinit(&d->postgres);
    crash_points_deinit(&d->points);
    heap_free(d->drained);
    job_progress_free(d->progress);
    heap_free(d);
}

int64_t driver_now(const struct driver *d)
{
    return d->first->clock.wall;
}

void driver_set_now(struct driver *d, int64_t ms)
{
    if (ms > d->clock.wall)
        clock_fake_advance(&d->clock, ms - d->clock.wall);
}

static struct batch_builder *builder_for(struct driver *d, struct driver_topic *t,
                                         int32_t partition)
{
    for (size_t i = 0; i < d->n_open; i++)
        if (d->open[i].topic == t && d->open[i].partition == partition)
            return &d->open[i].b;
    d->open = heap_realloc(d->open, (d->n_open + 1) * sizeof *d->open);
    d->open[d->n_open] = (struct driver_open_batch){.topic = t, .partition = partition};
    batch_builder_init(&d->open[d->n_open].b);
    return &d->open[d->n_open++].b;
}

void driver_batch_begin(struct driver *d)
{
    d->batching = !fail_switch("one_record_batches");
}

int driver_batch_end(struct driver *d, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < d->n_open && rc == 0; i++) {
        struct bytes batch;
        rc = batch_builder_finish(&d->open[i].b, CODEC_NONE, &batch, e);
        if (rc == 0)
            (void)driver_log_append(d->open[i].topic, d->open[i].partition, batch, false);
    }
    forget_open(d);
    d->batching = false;
    return rc;
}

int driver_send(struct driver *d, const char *topic, const struct driver_record *r, struct err *e)
{
    struct driver_topic *t;

    if (r->partition < 0 || r->partition > DRIVER_PARTITION_MAX)
        return err_set(e, LEAT_EINVAL, "partition %d: a test may use 0 to %d", r->partition,
                       DRIVER_PARTITION_MAX);
    if (d->next != NULL && !plan_is_broadcast_topic(d->config.plan, bytes_str(topic))) {
        struct driver_record timed = *r;

        timed.timestamp = r->timestamp < 0 ? driver_now(d) : r->timestamp;
        return driver_shards_send(&d->log, d->config.plan, topic, &timed, e);
    }
    t = driver_log_topic(&d->log, topic, r->partition);
    batch_builder_add(builder_for(d, t, r->partition),
                      r->timestamp < 0 ? driver_now(d) : r->timestamp, r->key, r->value, r->headers,
                      r->n_headers);
    return d->batching ? 0 : driver_batch_end(d, e);
}

// Closes the store as the end of a process would and opens what is in it for this version.
static int reopen_store(struct driver *d, const struct driver_version *v, struct err *e)
{
    const struct driver_store_factory *f = &d->config.stores;
    int rc;

    if (f->reopen == NULL)
        return 0;
    close_union(d);
    crash_points_leave(&d->points, d->store);
    rc = f->reopen(f->arg, v, &d->store, e);
    if (rc == 0 && v->retries)
        f->retry_failed(v->plan, d->store, driver_now(d));
    crash_points_store(&d->points, d->store);
    return rc;
}

static int reopen(struct driver *d, struct err *e)
{
    int rc;

    job_close(d->job);
    d->job = NULL;
    rc = reopen_store(d, &(struct driver_version){.plan = d->config.plan}, e);
    return rc == 0 ? open_job(d, e) : rc;
}

static void keep_idle_clocks(struct driver *d)
{
    heap_free(d->drained);
    d->drained = job_drained(d->job, d->points.committed, &d->n_drained);
}

void driver_down(struct driver *d)
{
    if (d->job != NULL)
        keep_idle_clocks(d);
    close_job_and_store(d);
}

int driver_up(struct driver *d, struct err *e)
{
    ASSERT(d->store == NULL);
    int rc = d->config.stores.open(d->config.stores.arg, d->config.plan, &d->store, e);

    if (rc != 0)
        return rc;
    crash_points_store(&d->points, d->store);
    return open_job(d, e);
}

void driver_cut_every(struct driver *d, int64_t records)
{
    d->cut_every = records;
}

int driver_turn(struct driver *d, bool *worked, struct err *e)
{
    struct job_turn t;

    d->first->log.turning = d->config.plan->shard.index;
    int rc = job_turn(d->job, driver_now(d), &t, e);

    *worked = simulated_receiver_wakes(driver_receiver(d), d->config.plan->shard.index, &t.wait_ms);
    *worked |= t.worked;
    d->wait_ms = t.wait_ms;
    if (rc == 0 && d->points.unsound.code != 0)
        return err_set(e, d->points.unsound.code, "%s", d->points.unsound.text);
    return rc != 0 ? rc : simulated_receiver_check(driver_receiver(d), e);
}

int64_t driver_wait_ms(const struct driver *d)
{
    int64_t least = d->wait_ms;

    for (const struct driver *s = d->next; s != NULL; s = s->next)
        least = s->wait_ms < least ? s->wait_ms : least;
    return least > 0 ? least : 1;
}

static int resurrect(struct driver *d, struct err *e)
{
    keep_idle_clocks(d);
    crash_points_revive(&d->points);
    return reopen(d, e);
}

// Turns one shard. Sets *worked if it has worked, and leaves it alone otherwise.
static int turn_shard(struct driver *d, bool *worked, struct err *e)
{
    bool has_worked;

    if (d->job == NULL)
        return err_set(e, LEAT_ESTOPPED, "the job is not open: it could not be started again");

    int rc = driver_turn(d, &has_worked, e);
    if (d->points.dead) {
        rc = resurrect(d, e);
        has_worked = true;
    }
    *worked = *worked || (rc == 0 && has_worked);
    return rc;
}

// A shard that has stopped does not keep the others from running.
int driver_run(struct driver *d, struct err *e)
{
    int first_error = 0;

    for (int i = 0; i < TURNS_MAX; i++) {
        bool worked = false;

        for (struct driver *s = d; s != NULL; s = s->next) {
            int rc = turn_shard(s, &worked, first_error == 0 ? e : &(struct err){0});

            first_error = first_error != 0 ? first_error : rc;
        }
        if (!worked)
            return first_error;
    }
    return err_set(e, LEAT_ELIMIT, "the job never becomes idle: does it read what it writes?");
}

int driver_advance(struct driver *d, int64_t ms, struct err *e)
{
    int64_t until = driver_now(d) + ms;

    for (;;) {
        int64_t step;
        int rc = driver_run(d, e);

        if (rc != 0 || driver_now(d) >= until)
            return rc;
        step = driver_wait_ms(d);
        if (step > until - driver_now(d))
            step = until - driver_now(d);
        driver_set_now(d, driver_now(d) + step);
    }
}

int driver_restart(struct driver *d, struct err *e)
{
    int rc = 0;

    for (struct driver *s = d; s != NULL && rc == 0; s = s->next) {
        s->n_drained = 0; // a pause: idle clocks start over
        rc = reopen(s, e);
    }
    return rc;
}

static int upgrade_shard(struct driver *d, const struct driver_version *v, struct err *e)
{
    struct err again;
    int rc;

    job_close(d->job);
    d->job = NULL;
    rc = reopen_store(d, v, e);
    if (rc == 0) {
        d->config.plan = v->plan;
        crash_points_verify(&d->points, d->store);
        if (d == d->first)
            name_sources(d, v->plan);
    }
    d->n_drained = 0;
    if (rc == 0)
        return open_job(d, e);
    (void)open_job(d, &again); // the version before, as it was: it has been opened once
    return rc;
}

int driver_upgrade(struct driver *d, const struct driver_version *v, struct err *e)
{
    const struct plan *const *before = d->config.shards;
    struct driver_version each = *v;
    struct driver *s = d;
    int rc = 0;

    for (; s != NULL; s = s->next) {
        each.plan = before != NULL ? v->shards[s->config.plan->shard.index] : v->plan;
        rc = upgrade_shard(s, &each, e);
        if (rc != 0)
            break;
    }
    if (rc == 0) {
        d->config.shards = v->shards;
        return 0;
    }
    // A shard that had read nothing may have accepted what `s` has refused.
    for (struct driver *done = d; done != s && before != NULL; done = done->next) {
        struct driver_version back = {
            .plan = before[done->config.plan->shard.index], .from_now = true, .drop = true};

        (void)upgrade_shard(done, &back, &(struct err){0});
    }
    return rc;
}

// --- switching versions ---

// Returns the version below the running one that has served last, or NULL.
static const struct plan *previous_version(const struct driver *d)
{
    const struct plan *best = NULL;

    for (size_t i = 0; i < d->n_kept; i++) {
        const struct plan *p = d->kept[i].plan;

        if (p->version < d->config.plan->version)
            best = p;
    }
    return best;
}

static struct driver_versions versions_of(const struct driver *d)
{
    return (struct driver_versions){{d->config.plan, d->store}, d->kept, d->n_kept};
}

static int bring_to_rest(struct driver *d, struct err *e)
{
    int64_t until = driver_now(d) + REST_MS_MAX;
    int rc = driver_run(d, e);

    while (rc == 0 && !job_is_at_rest(d->job)) {
        int64_t crash_at = d->points.at;

        d->config.stores.ask_to_rest(d->job, d->config.plan);
        rc = driver_run(d, e);
        if (rc != 0 || job_is_at_rest(d->job) || crash_at != d->points.at)
            continue; // after a crash, the job is asked again
        if (driver_wait_ms(d) > until - driver_now(d))
            return err_set(e, LEAT_EBUSY, "version %d does not finish its work within a minute",
                           d->config.plan->version);
        driver_set_now(d, driver_now(d) + driver_wait_ms(d));
    }
    return rc;
}

// Keeps the running version, and continues with the one that has taken over. An automatic version
// keeps only its predecessor, as in a server.
static int replace_version(struct driver *d, const struct driver_handover *h, struct err *e)
{
    job_close(d->job);
    d->job = NULL;
    crash_points_leave(&d->points, d->store);
    for (size_t i = d->n_kept; i-- > 0;)
        if (d->kept[i].plan->version == h->job.plan->version || h->job.plan->is_automatic) {
            d->config.stores.close(d->config.stores.arg, d->kept[i].store);
            memmove(&d->kept[i], &d->kept[i + 1], (--d->n_kept - i) * sizeof *d->kept);
        }
    ARRAY_PUSH(d->kept, d->n_kept, d->cap_kept, h->versions.running);
    d->config.plan = h->job.plan;
    d->config.primary = h->at_once ? h->versions.running.store : NULL;
    d->store = h->store;
    d->n_drained = 0;
    crash_points_store(&d->points, d->store);
    crash_points_verify(&d->points, d->store);
    return open_job(d, e);
}

void driver_objections_deinit(struct driver_objections *o)
{
    diagnostics_deinit(&o->list);
    buf_deinit(&o->stale_outputs);
}

int driver_switch(struct driver *d, const struct plan *to, enum driver_approval approval,
                  struct driver_objections *objections, struct err *e)
{
    struct driver_handover h = {.back = to == NULL || to->method == METHOD_BACK,
                                .approval = approval,
                                .objections = objections};

    ASSERT(d->next == NULL && d->config.stores.hand_over != NULL);
    if (to == NULL && (to = previous_version(d)) == NULL)
        return err_set(e, LEAT_EINVAL, "no version has run before version %d: call t:switch first",
                       d->config.plan->version);

    int rc = bring_to_rest(d, e);
    if (rc == 0) {
        name_sources(d, to);
        h.versions = versions_of(d);
        h.job = config_of_job(d);
        h.job.plan = to;
        h.job.n_drained = 0;
        rc = d->config.stores.hand_over(&h, e);
    }
    if (rc == 0 && h.store != NULL)
        return replace_version(d, &h, e);
    if (d->job != NULL)
        job_rest(d->job, false);
    return rc == 0 ? 1 : rc;
}

int driver_decide(struct driver *d, struct driver_deployment *x, struct err *e)
{
    int rc = 0;

    for (struct driver *s = d; s != NULL && rc == 0; s = s->next) {
        struct driver_versions v = versions_of(s);
        const struct plan *p = x->is_rollback      ? s->config.plan
                               : x->shards != NULL ? x->shards[s->config.plan->shard.index]
                                                   : x->plan;

        rc = d->config.stores.decide(x, p, &v, e);
    }
    return rc;
}

void driver_deployment_deinit(struct driver_deployment *x)
{
    buf_deinit(&x->code);
    buf_deinit(&x->effects);
    diagnostics_deinit(&x->questions);
}

struct driver *driver_next_shard(struct driver *d)
{
    return d->next;
}

int driver_union(struct driver *d, struct store **out, struct err *e)
{
    struct store *stores[SHARDS_MAX];
    int n = 0, rc = 0;

    for (struct driver *s = d; s != NULL; s = s->next)
        stores[n++] = s->store;
    close_union(d);
    if (n > 1)
        rc = d->config.stores.unite(d->config.stores.arg, stores, n, &d->united, e);
    *out = n > 1 ? d->united : d->store;
    return rc;
}

const struct plan *driver_plan(const struct driver *d)
{
    return d->config.plan;
}

struct crash_points *driver_points(struct driver *d)
{
    return &d->points;
}

size_t driver_take(struct driver *d, const char *topic, const struct batch_record **records)
{
    return driver_log_take(&d->log, topic, records);
}

struct driver_log *driver_topics(struct driver *d)
{
    return &d->log;
}

struct simulated_postgres *driver_postgres(struct driver *d)
{
    return &d->first->postgres;
}

struct simulated_receiver *driver_receiver(struct driver *d)
{
    return &d->first->receiver;
}

struct store *driver_store(struct driver *d)
{
    return d->store;
}

struct job *driver_job(struct driver *d)
{
    return d->job;
}
