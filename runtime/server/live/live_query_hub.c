// SPDX-License-Identifier: Apache-2.0
//
// Live queries by re-execution: a query is run again after commits of its job, and its subscribers
// get the diff (live_query_subscribers.c). Subscribers with the same statement and parameters share
// one query. Each diff leads from one result to the next, and may cover any number of commits.
//
//   query state  event                                 next state
//   new          its first subscriber runs it          current, or freed after an error
//   current      its job commits or is replaced        stale
//   stale        a worker or a new subscriber runs it  current
//   stale        it fails LIVE_TRIES times             freed; its streams end with the error
//   current      its last subscriber leaves            lingering: it keeps its rows and is not run
//   lingering    a subscriber arrives and runs it      current
//   lingering    a minute passes, or memory is short   freed
//
// A stale query is skipped if the commits cannot have affected it, or else run from the changed
// keys of a materialized view where possible (projections/query/query_incremental.c).
//
// Queries run on two worker threads, one for quick queries and one for slow ones, so slow queries
// delay only each other. A worker sleeps in proportion to its work (live_query_policy.h). More load
// therefore leads to fewer and larger diffs, not to more CPU use.
//
// A job's commit count is read before a read transaction begins, so no commit is missed. A query
// runs only in a transaction that began after its last run, so its rows never go back in time. A
// query's lock is taken before live_hub.lock, which is never held while a query runs.
#include "runtime/server/live/live_query_hub.h"

#include <stdio.h>
#include <time.h>

#include "runtime/base/cond_timed_wait.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/lock_rank.h"
#include "runtime/base/thread_start.h"
#include "runtime/engine/progress/job_progress.h"
#include "runtime/http/login/end_users.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/server/live/live_query_subscribers.h"
#include "runtime/server/live/live_query_policy.h"
#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/list.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/http/query_route.h"

enum { QUICK_WORKER, SLOW_WORKER, N_WORKERS };
enum { IDLE_CHECK_US = 1000000 }; // how often queries are checked if no job commits
enum { UNPACED_MS = 1000 };       // how long a job commits at once after a run of a live query

// A job that has live queries. It is referred to by name, so that it can be reloaded at any time.
struct live_job {
    char *name;
    atomic_llong changes; // counts the job's commits and reloads
    struct link queries;
};

struct live_query {
    struct live_job *job;
    struct buf identity;          // the cache key, which write_identity builds
    struct bytes *params;         // the names and values of the parameters, within `identity`
    struct query_request request; // for a named query, request.sql holds its name
    bool named;
    uint64_t access; // for end users, the plan_access_hash that has admitted them; otherwise 0
    int shard;
    atomic_int live_worker;

    struct link link; // in job->queries; live_hub.lock guards `link` and `holds`
    int holds;

    pthread_mutex_t lock; // guards the fields below
    struct subscriber_set subscribers;
    struct query_cursor cursor; // describes the rows in `subscribers`
    int64_t changes;            // the value of job->changes when the last successful run began
    int64_t run_us, subscribed_us;
    int failures;
    int diff_epoch;    // the value of `diff_epoch` when the query was last locked
    char warning[160]; // that of the last run, or empty
    size_t counted_bytes, counted_subscribers; // this query's share of live_hub's totals
};

// A read transaction on a job's database, in which several live queries can run.
struct read_txn {
    const struct live_job *job; // NULL: no transaction is open
    int shard;
    struct http_job *target;
    struct query_reader *reader;
    int64_t changes, began_us;
};

struct live_worker {
    struct live_hub *hub;
    pthread_t thread;
    // Set if a job has committed since this worker's last pass. Guarded by live_hub.lock.
    bool notified;
    struct read_txn read_txn;
    struct arena arena;
    int64_t paused_cpu_us, n_events; // CPU time at the last pause; events sent since then
};

struct live_hub {
    struct http_server *http;
    atomic_size_t n_queries, n_subscribers, bytes;
    atomic_llong runs[QUERY_RUN_SKIPPED + 1]; // indexed by enum query_way
    atomic_bool stopping;
    pthread_mutex_t lock; // guards the fields below
    pthread_cond_t wake;
    struct hashmap jobs, queries; // live_job by name, and live_query by cache key
    struct live_worker workers[N_WORKERS];
    int n_started; // how many of the worker threads have been started
};

static int64_t now_us(void)
{
    return clock_mono_ns(clock_system()) / 1000;
}

// Returns the thread's CPU time, so that waiting for I/O or a core does not count as work.
static int64_t cpu_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

// --- finding and freeing queries ---

static void put_string(struct buf *out, struct bytes word)
{
    buf_append(out, &word.n, sizeof word.n);
    buf_append_bytes(out, word);
    buf_append_byte(out, 0);
}

static struct bytes take_string(const uint8_t **at)
{
    struct bytes word = {.p = *at + sizeof word.n};

    memcpy(&word.n, *at, sizeof word.n);
    *at = word.p + word.n + 1;
    return word;
}

// Writes the query's cache key: name or statement, parameters sorted by name, merge, JSON columns,
// row limit, job and shard.
static void write_identity(const struct http_job *job, const struct query_request *r,
                           struct buf *out)
{
    size_t order[HTTP_ARGS_MAX];

    ASSERT(r->n_params <= HTTP_ARGS_MAX);
    for (size_t i = 0; i < r->n_params; i++) {
        size_t k = i;
        for (; k > 0 && bytes_cmp(r->names[order[k - 1]], r->names[i]) > 0; k--)
            order[k] = order[k - 1];
        order[k] = i;
    }
    put_string(out, r->named != NULL ? bytes_str(r->named->name) : r->sql);
    for (size_t i = 0; i < r->n_params; i++) {
        put_string(out, r->names[order[i]]);
        put_string(out, r->texts[order[i]]);
    }
    put_string(out, r->merge);
    put_string(out, r->json);
    buf_printf(out, "%d %zu %s %d", r->named != NULL, r->rows_max, job->name,
               http_job_shard(job).index);
}

static struct live_query *query_new(struct buf *identity, const struct query_request *r)
{
    struct live_query *q = heap_zalloc(sizeof *q);
    const uint8_t *at = identity->p;

    q->identity = *identity;
    *identity = BUF_EMPTY;
    q->named = r->named != NULL;
    q->params = heap_alloc((2 * r->n_params + 1) * sizeof *q->params);
    q->request = (struct query_request){.sql = take_string(&at),
                                        .names = q->params,
                                        .texts = q->params + r->n_params,
                                        .n_params = r->n_params,
                                        .rows_max = r->rows_max};
    for (size_t i = 0; i < r->n_params; i++) {
        q->params[i] = take_string(&at);
        q->params[r->n_params + i] = take_string(&at);
    }
    q->request.merge = take_string(&at);
    q->request.json = take_string(&at);
    pthread_mutex_init(&q->lock, NULL);
    return q;
}

static struct live_job *job_named(struct live_hub *h, const char *name)
{
    struct live_job *j = hashmap_get(&h->jobs, bytes_str(name));

    if (j == NULL) {
        j = heap_zalloc(sizeof *j);
        j->name = heap_strdup(name);
        list_init(&j->queries);
        hashmap_put(&h->jobs, bytes_str(name), j);
    }
    return j;
}

static struct live_query *query_hold(struct live_hub *h, const struct http_job *job,
                                     const struct query_request *r, uint64_t access)
{
    struct buf identity = BUF_EMPTY;

    write_identity(job, r, &identity);
    buf_append_be64(&identity, access);
    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    struct live_query *q = hashmap_get(&h->queries, buf_bytes(&identity));
    if (q == NULL) {
        q = query_new(&identity, r);
        q->access = access;
        q->job = job_named(h, job->name);
        q->shard = http_job_shard(job).index;
        list_push(&q->job->queries, &q->link);
        hashmap_put(&h->queries, buf_bytes(&q->identity), q);
        if (h->n_queries++ == 0)
            pthread_cond_broadcast(&h->wake);
    }
    q->holds++;
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    buf_deinit(&identity);
    return q;
}

// Drops a reference to the query. Frees an unreferenced query unless it has a cached result.
static void query_release(struct live_hub *h, struct live_query *q)
{
    ASSERT_LOCKED(&h->lock);
    if (--q->holds > 0 || subscribers_has_rows(&q->subscribers))
        return;
    ASSERT(q->counted_bytes == 0 && q->counted_subscribers == 0);
    h->n_queries--;
    hashmap_remove(&h->queries, buf_bytes(&q->identity));
    list_remove(&q->link);
    if (list_empty(&q->job->queries)) {
        hashmap_remove(&h->jobs, bytes_str(q->job->name));
        heap_free(q->job->name);
        heap_free(q->job);
    }
    pthread_mutex_destroy(&q->lock);
    buf_deinit(&q->identity);
    query_cursor_reset(&q->cursor);
    heap_free(q->params);
    heap_free(q);
}

static atomic_int diff_epoch;

void live_hub_forget_diffs(void)
{
    diff_epoch++;
}

// Locks the query, and returns the facts from which live_query_policy.h decides whether to run it.
static struct live_facts query_enter(struct live_hub *h, struct live_query *q)
{
    lock_ranked(&q->lock, LOCK_RANK_LIVE_QUERY);
    int64_t now = now_us();

    if (q->subscribers.n > 0)
        q->subscribed_us = now;
    subscribers_prune(&q->subscribers);
    if (q->diff_epoch != diff_epoch) {
        q->diff_epoch = diff_epoch;
        delta_log_trim(&q->subscribers.log, 0);
        if (q->subscribers.n == 0) // its rows are old too
            subscribers_close_all(&q->subscribers, "gone", "");
    }
    return (struct live_facts){.subscribed = q->subscribers.n > 0,
                               .stale = q->changes != q->job->changes,
                               .run_ms = (now - q->run_us) / 1000,
                               .unused_ms = (now - q->subscribed_us) / 1000,
                               .all_bytes = h->bytes};
}

// Adds the query's current memory and subscribers to the totals in `h`, and unlocks the query.
static void query_leave(struct live_hub *h, struct live_query *q)
{
    size_t bytes = 0;

    delta_log_trim(&q->subscribers.log, live_policy_log_bytes(h->n_queries));
    if (subscribers_has_rows(&q->subscribers))
        bytes = sizeof *q + 2 * q->identity.cap + q->cursor.keys.cap + q->cursor.probes.cap +
                subscribers_size(&q->subscribers);
    h->bytes += bytes - q->counted_bytes;
    h->n_subscribers += q->subscribers.n - q->counted_subscribers;
    q->counted_bytes = bytes;
    q->counted_subscribers = q->subscribers.n;
    unlock_ranked(&q->lock, LOCK_RANK_LIVE_QUERY);
}

// --- running a query ---

static void read_txn_end(struct read_txn *s)
{
    if (s->reader != NULL) {
        s->reader->ops->unpin(s->reader);
        s->target->give_back(s->target, s->reader);
    }
    http_job_release(s->target);
    *s = (struct read_txn){0};
}

// Opens a read transaction for `q`, or reuses one on the same job that began after `q` last ran.
static int read_txn_ensure(struct read_txn *s, struct http_server *http, const struct live_query *q,
                           struct err *e)
{
    if (s->job == q->job && s->shard == q->shard && s->began_us > q->run_us)
        return 0;
    read_txn_end(s);
    *s = (struct read_txn){
        .job = q->job, .shard = q->shard, .changes = q->job->changes, .began_us = now_us()};
    s->target = http_job_find_shard(http, q->job->name, q->shard);
    if (s->target == NULL)
        return err_set(e, LEAT_ENOTFOUND, "job %s no longer exists", q->job->name);
    job_progress_hurry(s->target->progress, UNPACED_MS);
    s->reader = s->target->borrow(s->target, e);
    return s->reader != NULL ? s->reader->ops->pin(s->reader, e) : e->code;
}

static int query_execute(struct live_query *q, struct query_reader *reader, struct arena *a,
                         struct query_answer *out, struct err *e)
{
    const struct plan *p = reader->ops->plan(reader);
    struct query_request r = q->request;

    for (int i = 0; q->named && i < p->n_queries; i++)
        if (bytes_eq_str(r.sql, p->queries[i].name))
            r.named = &p->queries[i];
    if (q->named && r.named == NULL)
        return err_set(e, LEAT_ENOTFOUND, "job %s no longer has the query %.*s", p->job,
                       BYTES_FMT(r.sql));
    if (q->access != 0 && (r.named == NULL || plan_access_hash(&r.named->access) != q->access))
        return err_set_tagged(e, LEAT_EINVAL, ERR_TAG_DENIED,
                              "the access of end users to this query has changed");
    bool one = r.named != NULL && r.named->one;
    if (one)
        r.rows_max = 1;
    if (!subscribers_has_rows(&q->subscribers))
        query_cursor_reset(&q->cursor);
    int rc = reader->ops->run_again != NULL
                 ? reader->ops->run_again(reader, &r, &q->cursor, a, out, e)
                 : reader->ops->run(reader, &r, a, out, e);
    out->truncated = out->truncated && !one;
    return rc;
}

static int query_run(struct live_hub *h, struct live_query *q, struct read_txn *s, struct arena *a,
                     struct err *e)
{
    struct query_answer answer = {0};
    size_t held = h->bytes, room = held < LIVE_BYTES_MAX ? LIVE_BYTES_MAX - held : 0;
    int rc = read_txn_ensure(s, h->http, q, e);
    int64_t began_cpu_us = cpu_us();

    ASSERT_LOCKED(&q->lock);
    if (rc == 0)
        rc = query_execute(q, s->reader, a, &answer, e);
    h->runs[rc == 0 ? q->cursor.how : QUERY_RUN_FULL]++;
    q->run_us = now_us();
    if (rc != 0 || q->cursor.how != QUERY_RUN_SKIPPED) // a skip says nothing about the next run
        q->live_worker = cpu_us() - began_cpu_us > LIVE_SLOW_US ? SLOW_WORKER : QUICK_WORKER;
    if (rc == 0 && q->cursor.how == QUERY_RUN_SKIPPED)
        subscribers_advance(&q->subscribers, answer.position);
    else if (rc == 0)
        rc = subscribers_update(&q->subscribers, &answer, s->target->version, room, e);
    if (rc != 0) {
        if (q->access != 0)
            end_user_redact(e);
        query_cursor_reset(&q->cursor);
        read_txn_end(s); // SQLite may have rolled the transaction back on the error
        return rc;
    }
    snprintf(q->warning, sizeof q->warning, "%s", answer.warning != NULL ? answer.warning : "");
    q->changes = s->changes;
    q->failures = 0;
    return 0;
}

// --- the workers ---

static const char *end_code(int rc)
{
    switch (rc) {
    case LEAT_ENOTFOUND:
        return "gone";
    case LEAT_ECLOSED:
        return "moved";
    case LEAT_ETOOBIG:
        return "too-large";
    case LEAT_ETIMEDOUT:
        return "timeout";
    default:
        return "failed";
    }
}

static void live_worker_visit(struct live_worker *l, struct live_query *q)
{
    struct live_facts facts = query_enter(l->hub, q);
    enum live_action move = l->hub->stopping ? LIVE_FORGET : live_policy_action(&facts);
    int64_t n_events = q->subscribers.n_events;
    struct err e = {0};

    if (move == LIVE_FORGET)
        subscribers_close_all(&q->subscribers, "stopping", "the server is stopping");
    else if (move == LIVE_WAIT || query_run(l->hub, q, &l->read_txn, &l->arena, &e) == 0)
        l->n_events += q->subscribers.n_events - n_events;
    else if (e.tag == ERR_TAG_DENIED)
        subscribers_close_all(&q->subscribers, "permission", e.text);
    else if (++q->failures >= LIVE_TRIES || e.code == LEAT_ECLOSED) // another process owns the job
        subscribers_close_all(&q->subscribers, end_code(e.code), e.text);
    query_leave(l->hub, q);
    arena_reset(&l->arena);
}

// Sleeps until `until_us` or shutdown. With `wake_on_commit`, a job's commit also ends the sleep.
static void live_worker_sleep(struct live_worker *l, int64_t until_us, bool wake_on_commit)
{
    struct live_hub *h = l->hub;

    ASSERT(l->read_txn.job == NULL); // sleeping in a transaction would make the WAL grow
    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    while (!h->stopping && !(wake_on_commit && l->notified) && now_us() < until_us)
        cond_wait_until(&h->wake, &h->lock, until_us * 1000);
    while (!h->stopping && h->n_queries == 0)
        pthread_cond_wait(&h->wake, &h->lock);
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
}

static void live_worker_pause(struct live_worker *l)
{
    int64_t before_us = l->paused_cpu_us, worked_us;

    read_txn_end(&l->read_txn);
    l->paused_cpu_us = cpu_us();
    worked_us = l->paused_cpu_us - before_us + l->n_events * LIVE_EVENT_US;
    l->n_events = 0;
    live_worker_sleep(l, now_us() + live_policy_pause_us(worked_us), false);
}

// Takes a reference to each of the worker's queries, grouped by job, and returns their number.
static size_t live_worker_gather(struct live_worker *l, struct live_query ***out)
{
    struct live_hub *h = l->hub;
    size_t n = 0, cap = 0;
    struct bytes name;
    void *found;

    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    l->notified = false;
    for (size_t i = 0; hashmap_next(&h->jobs, &i, &name, &found);) {
        struct live_job *j = found;
        for (struct link *k = j->queries.next; k != &j->queries; k = k->next) {
            struct live_query *q = container_of(k, struct live_query, link);
            // atomic_load is explicit, because GCC reads an _Atomic array index non-atomically.
            if (&h->workers[atomic_load(&q->live_worker)] != l)
                continue;
            q->holds++;
            ARRAY_PUSH(*out, n, cap, q);
        }
    }
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    return n;
}

// Reruns or frees each of the worker's live queries as needed. Returns whether any was run.
static bool live_worker_round(struct live_worker *l)
{
    struct live_query **queries = NULL;
    size_t n = live_worker_gather(l, &queries);
    int64_t slice_us = now_us();
    bool ran = false;

    arena_init(&l->arena);
    for (size_t i = 0; i < n; i++) {
        live_worker_visit(l, queries[i]);
        ran = ran || l->read_txn.job != NULL;
        if (now_us() - slice_us < LIVE_SLICE_US)
            continue;
        live_worker_pause(l);
        slice_us = now_us();
    }
    read_txn_end(&l->read_txn);
    arena_deinit(&l->arena);
    lock_ranked(&l->hub->lock, LOCK_RANK_LIVE_HUB);
    for (size_t i = 0; i < n; i++)
        query_release(l->hub, queries[i]);
    unlock_ranked(&l->hub->lock, LOCK_RANK_LIVE_HUB);
    heap_free(queries);
    return ran;
}

// Runs a worker thread. Passes that run queries are at least LIVE_ROUND_MS apart.
static void *live_worker_run(void *arg)
{
    struct live_worker *l = arg;
    int64_t idle_check_us = 0;

    while (!l->hub->stopping) {
        int64_t began_us = now_us();
        bool ran = live_worker_round(l);
        live_worker_pause(l);
        if (ran || began_us < idle_check_us)
            live_worker_sleep(l, began_us + (int64_t)LIVE_ROUND_MS * 1000, false);
        idle_check_us = now_us() + IDLE_CHECK_US;
        live_worker_sleep(l, idle_check_us, true);
    }
    return NULL;
}

static int start_workers(struct live_hub *h, struct err *e)
{
    int rc = 0;

    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    while (h->n_started < N_WORKERS && rc == 0) {
        struct live_worker *l = &h->workers[h->n_started];
        rc = thread_start(&l->thread, "live-query", live_worker_run, l);
        h->n_started += rc == 0;
    }
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    return rc == 0 ? 0 : err_errno(e, rc, "cannot start a thread for live queries");
}

// --- the hub ---

struct live_hub *live_hub_new(struct http_server *http)
{
    struct live_hub *h = heap_zalloc(sizeof *h);

    h->http = http;
    for (int i = 0; i < N_WORKERS; i++)
        h->workers[i].hub = h;
    hashmap_init(&h->jobs, 0);
    hashmap_init(&h->queries, (uint64_t)now_us());
    pthread_mutex_init(&h->lock, NULL);
    cond_init(&h->wake);
    return h;
}

void live_hub_free(struct live_hub *h)
{
    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    h->stopping = true;
    pthread_cond_broadcast(&h->wake);
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    for (int i = 0; i < h->n_started; i++)
        pthread_join(h->workers[i].thread, NULL);
    for (int i = 0; i < N_WORKERS; i++)
        live_worker_round(&h->workers[i]); // with `stopping` set, this frees every query
    ASSERT(h->n_queries == 0 && h->n_subscribers == 0 && h->bytes == 0);
    hashmap_deinit(&h->jobs);
    hashmap_deinit(&h->queries);
    pthread_cond_destroy(&h->wake);
    pthread_mutex_destroy(&h->lock);
    heap_free(h);
}

void live_hub_subscribe(struct live_hub *h, struct http_call *c, const struct http_job *j,
                        const struct query_request *request)
{
    bool is_end_user = c->caller->kind == CALLER_END_USER;
    struct live_query *q =
        query_hold(h, j, request, is_end_user ? plan_access_hash(&request->named->access) : 0);
    struct live_facts facts = query_enter(h, q);
    struct http_stream *stream = NULL;
    struct read_txn read_txn = {0};
    struct err e = {0};
    int rc = start_workers(h, &e);

    if (rc == 0 && live_policy_run_on_join(&facts, c->min_position.n > 0))
        rc = query_run(h, q, &read_txn, &c->arena, &e);
    read_txn_end(&read_txn);
    if (rc == 0) {
        query_route_headers(
            c, &(struct query_answer){.position = buf_bytes(&q->subscribers.position),
                                      .warning = q->warning[0] != 0 ? q->warning : NULL});
        stream = http_stream_open(c);
    } else {
        query_route_failed(c, j, request->named, &e);
    }
    if (stream != NULL)
        subscribers_join(&q->subscribers, stream, http_header(c, "Last-Event-ID"));
    query_leave(h, q);
    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    query_release(h, q);
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
}

void live_hub_notify(struct live_hub *h, const char *job)
{
    if (h->n_queries == 0)
        return;
    lock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
    struct live_job *j = hashmap_get(&h->jobs, bytes_str(job));
    if (j != NULL) {
        j->changes++;
        if (!h->workers[QUICK_WORKER].notified || !h->workers[SLOW_WORKER].notified)
            pthread_cond_broadcast(&h->wake);
        h->workers[QUICK_WORKER].notified = h->workers[SLOW_WORKER].notified = true;
    }
    unlock_ranked(&h->lock, LOCK_RANK_LIVE_HUB);
}

struct live_stats live_hub_stats(struct live_hub *h)
{
    return (struct live_stats){.queries = (int64_t)h->n_queries,
                               .subscribers = (int64_t)h->n_subscribers,
                               .bytes = (int64_t)h->bytes,
                               .runs = h->runs[QUERY_RUN_FULL],
                               .incremental_runs = h->runs[QUERY_RUN_BY_KEYS],
                               .skipped_runs = h->runs[QUERY_RUN_SKIPPED]};
}
