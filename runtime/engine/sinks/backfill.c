// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/backfill.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/endian.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/formats.h"
#include "runtime/base/heap.h"
#include "runtime/base/plural.h"
#include "runtime/base/random.h"
#include "runtime/base/trace.h"
#include "runtime/engine/class.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/deploy/output_listing.h"
#include "runtime/engine/sinks/backfill_store.h"
#include "runtime/engine/sinks/delivery_buffer.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/job_sinks.h"
#include "runtime/engine/sinks/sink_queue.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/backfill_plan.h"
#include "runtime/record/json_put.h"

enum {
    PAGE_ROWS = 1000,
    SMALL_PAGE_ROWS = 10,
    PAGE_MS = 100,
    // A page is added to a queue below both of these sizes, or when the keys that are not failing
    // have less than this much of the window for each row of a page.
    QUEUE_PAGES = 4,
    QUEUE_BYTES = 16 * 1024 * 1024,
    HEALTHY_BYTES_PER_ROW = 64,
    RETRY_MS = 1000,
};

struct backfill {
    struct job *job;
    const char *sink;
    bool appends;
    struct backfill_status status; // as of the last commit
    int64_t retry_at;
    int64_t page_seq; // the end of the queue after the last page

    // Kept from page to page, while one source is read.
    struct backfill_plan plan;
    struct arena plan_arena;
    struct output_listing *listing;
    struct backfill_rows rows;

    // Within a transaction.
    struct backfill_record record;
    struct arena arena;
    const struct backfill_request *request;
    struct backfill_scan *scan;
    int64_t page_end, page_deadline_ms;
    struct err failure; // why the backfill cannot continue, or the code 0
};

static const struct backfill_store *store_of(const struct backfill *b)
{
    return b->job->store->deliveries->ops->backfills;
}

static int64_t page_rows(void)
{
    return fail_switch("small_backfill_pages") ? SMALL_PAGE_ROWS : PAGE_ROWS;
}

static void close_source(struct backfill *b)
{
    output_listing_close(b->listing);
    b->listing = NULL;
    arena_reset(&b->plan_arena);
}

void backfill_free(struct backfill *b)
{
    if (b == NULL)
        return;
    close_source(b);
    arena_deinit(&b->plan_arena);
    arena_deinit(&b->arena);
    heap_free(b);
}

struct backfill_status backfill_status_of(const struct backfill *b)
{
    return b != NULL ? b->status : (struct backfill_status){0};
}

static int read_record(struct backfill *b, struct err *e)
{
    arena_reset(&b->arena);
    return store_of(b)->load(b->job->store, b->sink, &b->arena, &b->record, e);
}

int backfill_load(struct job *j, struct sink_queue *q, struct err *e)
{
    if (j->store->deliveries->ops->backfills == NULL)
        return 0;
    if (q->backfill == NULL) {
        q->backfill = heap_alloc(sizeof *q->backfill);
        *q->backfill =
            (struct backfill){.job = j, .sink = (const char *)q->name.p, .appends = q->pulls};
    }
    struct backfill *b = q->backfill;
    int64_t nonce = b->record.nonce, source = b->record.source;
    int rc = read_record(b, e);

    b->page_seq = j->sinks->last_seq;
    if (b->record.nonce != nonce || b->record.source != source)
        close_source(b);
    if (rc == 0)
        b->status = b->record.status;
    return rc;
}

// --- the beginning ---

static struct backfill_rows rows_of(const struct backfill *b, const struct backfill_source *s)
{
    struct backfill_rows rows = {.store = b->job->store, .table = s->table};

    if (s->aggregate >= 0)
        rows.state = store_of(b)->find_state(rows.store, b->job->plan->nodes[s->aggregate].id);
    return rows;
}

static void put_source(const struct plan *p, const struct backfill_source *s, int64_t rows,
                       struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_text(json, "table", s->name);
    json_put_int(json, "rows", rows);
    json_put_open(json, "through", '[');
    for (int i = 0; i < p->n_nodes; i++)
        if (s->nodes[i] && i != s->aggregate && p->nodes[i].kind != NODE_CHANGES)
            json_put_textf(json, NULL, "%s (line %d)", p->nodes[i].word->name, p->nodes[i].line);
    json_put_close(json, ']');
    json_put_close(json, '}');
}

// Sets the record to the beginning of b->plan. `json`, unless NULL, gets the sources.
static int rewind_record(struct backfill *b, const char *table, struct buf *json, struct err *e)
{
    int rc = 0;

    b->record = (struct backfill_record){.status.state = BACKFILL_RUNNING,
                                         .table = table,
                                         .nonce = (int64_t)random_entropy_u64(),
                                         .shape = (int64_t)b->plan.shape};
    for (int i = 0; i < b->plan.n && rc == 0; i++) {
        int64_t n = 0;

        rc = store_of(b)->count(rows_of(b, &b->plan.sources[i]), &n, e);
        b->record.status.total += n;
        if (json != NULL)
            put_source(b->job->plan, &b->plan.sources[i], n, json);
    }
    return rc;
}

// --- pages ---

// Moves the deliveries of a row to the job. Returns 1 if the page is full.
static int queue_row(void *arg, struct delivery_buffer *from, const struct err *failure)
{
    static const struct err unordered = {
        .text = "a request without a key could overtake a newer one: set `key` in :http"};
    struct backfill *b = arg;
    struct backfill_status *s = &b->record.status;
    struct delivery_buffer *to = b->job->run.deliveries;
    uint8_t salt[2 * sizeof(uint64_t)];

    for (size_t i = 0; i < from->n && failure == NULL && !b->appends; i++)
        if (bytes_is_null(from->items[i].d.key))
            failure = &unordered;
    store_be64(salt, (uint64_t)b->record.nonce);
    store_be64(salt + sizeof(uint64_t), (uint64_t)s->rows++);
    if (failure != NULL && s->failed++ == 0)
        snprintf(s->error, sizeof s->error, "row %.80s of %.60s: %.300s",
                 store_of(b)->position(b->scan), b->plan.sources[b->record.source].name,
                 failure->text);
    for (size_t i = 0; i < from->n && failure == NULL; i++) {
        if (!fail_switch("backfill_old_ids")) // negative control
            delivery_id_derive(from->items[i].d.id, bytes_of(salt, sizeof salt));
        if (fail_switch("backfill_unordered")) // negative control
            from->items[i].d.key = BYTES_NULL;
        struct outbox_row row = delivery_to_row(from, &from->items[i]);

        delivery_buffer_add_row(to, &row);
        s->deliveries++;
    }
    if (s->rows < b->page_end && !delivery_buffer_is_full(to) &&
        clock_mono_ms(b->job->config.clock) < b->page_deadline_ms)
        return 0;
    b->record.after = store_of(b)->position(b->scan);
    return 1;
}

static int open_source(struct backfill *b, struct err *e)
{
    struct job *j = b->job;
    struct backfill_record *r = &b->record;
    int rc = backfill_plan_find(&b->plan, j->plan, b->sink, r->table, &b->plan_arena, e);

    if (rc == 0 &&
        (r->shape != (int64_t)b->plan.shape || r->source < 0 || r->source >= b->plan.n)) {
        if (b->appends && r->status.deliveries > 0)
            return err_set(e, LEAT_EINVAL,
                           "the job was changed, and starting over would append rows twice");
        trace_job(TRACE_INFO, plan_instance(j->plan),
                  "the backfill of sink %s starts over, because the job was changed", b->sink);
        rc = rewind_record(b, r->table, NULL, e);
    }
    if (rc != 0)
        return rc;
    struct output_listing_config c = {.plan = j->plan,
                                      .store = j->store,
                                      .nodes = b->plan.sources[r->source].nodes,
                                      .now = j->now,
                                      .each_row = queue_row,
                                      .arg = b};
    rc = output_listing_open(&b->listing, &c, e);
    if (rc == 0)
        b->rows = rows_of(b, &b->plan.sources[r->source]);
    return rc;
}

// Returns 1 if the page is full, or 0 at the end of the source.
static int read_page(struct backfill *b, struct err *e)
{
    struct table_change row;
    int rc = store_of(b)->open(b->rows, &b->record, &b->arena, &b->scan, e);

    b->page_end = b->record.status.rows + page_rows();
    b->page_deadline_ms = clock_mono_ms(b->job->config.clock) + PAGE_MS;
    if (rc == 0 && b->rows.state != NULL)
        rc = output_listing_add_state(b->listing, e);
    while (rc == 0 && b->rows.state == NULL && (rc = store_of(b)->next(b->scan, &row, e)) == 1)
        rc = output_listing_add_change(b->listing, &row, e);
    store_of(b)->close(b->scan);
    return rc;
}

static int write_page(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct backfill *b = arg;
    struct backfill_record *r = &b->record;
    int rc = read_record(b, e);

    (void)c;
    if (rc != 0 || r->status.state != BACKFILL_RUNNING)
        return rc;
    if (b->listing == NULL)
        rc = open_source(b, e);
    if (rc == 0)
        rc = output_listing_advance(b->listing, b->job->now, e);
    if (rc == 0)
        rc = read_page(b, e);
    if (rc < 0)
        return err_forward(&b->failure, rc, e);
    if (rc == 0) {
        r->after = r->last = NULL;
        if (++r->source == b->plan.n)
            r->status.state = r->status.failed > 0 ? BACKFILL_FAILED : BACKFILL_DONE;
        close_source(b);
    }
    rc = failpoint("backfill_page_read");
    return rc != 0 ? err_set(e, rc, "failpoint backfill_page_read")
                   : store_of(b)->save(s, b->sink, r, e);
}

static int write_failure(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct backfill *b = arg;
    int rc = read_record(b, e);

    (void)c;
    b->record.status.state = BACKFILL_FAILED;
    snprintf(b->record.status.error, sizeof b->record.status.error, "%s", b->failure.text);
    return rc == 0 ? store_of(b)->save(s, b->sink, &b->record, e) : rc;
}

static int commit_page(struct backfill *b, struct err *e)
{
    struct job *j = b->job;
    struct job_transaction t = {.now = j->now, .write = write_page, .arg = b, .has_outputs = true};
    const struct backfill_status *s = &b->status;

    err_clear(&b->failure);
    int rc = job_transact(j, &t, e);
    if (rc != 0)
        close_source(b);
    if (b->failure.code != 0 && !class_is_passing(rc) && rc != LEAT_EIO && rc != LEAT_ECORRUPT) {
        t.write = write_failure;
        rc = job_transact(j, &t, e);
    }
    if (rc != 0) {
        b->retry_at = j->ran + RETRY_MS;
        return class_is_passing(rc) ? 0 : rc;
    }
    b->status = b->record.status;
    b->page_seq = j->sinks->last_seq;
    if (s->state == BACKFILL_FAILED)
        warn_job(CODE("backfill-incomplete"), plan_instance(j->plan),
                 "the backfill of sink %s is incomplete: %s", b->sink, s->error);
    else if (s->state == BACKFILL_DONE && s->rows > 0 && s->deliveries == 0)
        warn_job(CODE("backfill-incomplete"), plan_instance(j->plan),
                 "the backfill of sink %s has sent nothing: the job filters out every row",
                 b->sink);
    else if (s->state == BACKFILL_DONE)
        trace_job(TRACE_INFO, plan_instance(j->plan),
                  "the backfill of sink %s has read its %lld row%s", b->sink, COUNTED(s->rows));
    rc = failpoint("backfill_page_committed");
    return rc != 0 ? err_set(e, rc, "failpoint backfill_page_committed") : 0;
}

// Tests whether hardly anything is queued besides the deliveries of failing and parked keys.
static bool has_only_failures(const struct sink_queue *q)
{
    const struct window *w = &q->scheduler.window;
    struct sink_pull_status pull = {0};

    if (q->pulls) {
        q->sink->ops->status(q->sink, &pull);
        return (pull.idle && !q->notify_due) ||
               (q->row.parked > page_rows() && q->row.queued - q->row.parked < page_rows());
    }
    if (q->stale || w->cursor < q->backfill->page_seq)
        return false;
    if (q->scheduler.breaker.open && q->scheduler.probed_seq >= q->backfill->page_seq)
        return true;
    return w->spill.n[SPILL_DEFERRED] == 0 && list_empty(&w->hungry) && list_empty(&w->catching) &&
           w->item_bytes + w->lane_bytes <
               w->failed_bytes + (size_t)page_rows() * HEALTHY_BYTES_PER_ROW;
}

static bool has_room(const struct sink_queue *q)
{
    if ((q->row.queued < QUEUE_PAGES * page_rows() && q->row.bytes < QUEUE_BYTES) ||
        fail_switch("backfill_unbounded")) // negative control
        return true;
    return q->row.paused[0] == 0 && q->row.queued < BACKFILL_QUEUE_ROWS_MAX &&
           q->row.bytes < BACKFILL_QUEUE_BYTES_MAX && has_only_failures(q);
}

// Tests whether the queues have all changes that have led to the current rows.
static bool is_settled(const struct job *j)
{
    return !j->just_promoted && j->lost == NULL && !run_has_backlog(&j->run) &&
           j->sinks->rest_at == INT64_MAX && !j->sinks->unread;
}

int backfill_turn(struct job *j, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < j->sinks->n && rc == 0; i++) {
        struct backfill *b = j->sinks->queues[i].backfill;

        if (b != NULL && b->status.state == BACKFILL_RUNNING && b->retry_at <= j->ran &&
            has_room(&j->sinks->queues[i]) && is_settled(j))
            rc = commit_page(b, e);
    }
    return rc;
}

// --- operator actions ---

// Tests whether rows may share an address, and no retraction state knows which is the latest.
static bool lacks_order(struct backfill *b)
{
    const struct plan *p = b->job->plan;

    for (int i = 0; i < p->n_nodes; i++) {
        int64_t late = 0;

        if (b->plan.shares_address[i] &&
            (!plan_node_stores_records(&p->nodes[i]) ||
             run_number_get(&b->job->run, NUMBER(RETRACTS_LATE, p->nodes[i].id), &late,
                            &(struct err){0}) < 0 ||
             late > 0))
            return true;
    }
    return false;
}

static const char *warning_of(struct backfill *b)
{
    struct buf text = BUF_EMPTY;

    if (b->appends)
        buf_append_str(&text, "rows that PostgreSQL already has are appended again");
    if (b->plan.has_business_id)
        buf_append_str(&text, "the requests get new ids although the job sets `id`, so the "
                              "receiver acts on them again");
    if (lacks_order(b))
        buf_printf(&text,
                   "%sif rows share a key or a path, the receiver may keep another than the latest "
                   "of them: to avoid that, send changelog():by(KEY) in a new version of the job",
                   text.n > 0 ? "; " : "");
    if (b->plan.left_out != NULL)
        buf_printf(&text, "%s%s", text.n > 0 ? "; " : "", b->plan.left_out);
    return text.n > 0 ? arena_move_str(&b->arena, &text) : NULL;
}

static int prepare_start(struct backfill *b, const struct backfill_request *r, struct err *e)
{
    const struct plan *p = b->job->plan;

    if (feature_level() < LEVEL_OF(BACKFILL))
        return err_set(e, LEAT_EINVAL,
                       "a backfill needs feature level %d: upgrade all processes, and run "
                       "`leat nodes raise`",
                       LEVEL_OF(BACKFILL));
    if (b->status.state == BACKFILL_RUNNING)
        return err_set(e, LEAT_EINVAL,
                       "a backfill of sink %s is running: wait for it, or end it with `leat outbox "
                       "backfill %s %s --cancel`",
                       b->sink, p->job, b->sink);
    close_source(b);
    int rc = backfill_plan_find(&b->plan, p, b->sink, r->table, &b->plan_arena, e);
    if (rc != 0)
        return rc;
    json_put_open(r->json, "tables", '[');
    rc = rewind_record(b, r->table, r->json, e);
    json_put_close(r->json, ']');
    json_put_int(r->json, "records", b->record.status.total);
    json_put_text(r->json, "warning", warning_of(b));
    return rc;
}

static int write_request(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct backfill *b = arg;
    int rc = store_of(b)->save(s, b->sink, &b->record, e);

    (void)c;
    return rc == 0 ? store_of(b)->log(s, b->request, e) : rc;
}

int backfill_act(struct job *j, const struct backfill_request *r, struct err *e)
{
    struct sink_queue *q = NULL;

    for (size_t i = 0; j->sinks != NULL && i < j->sinks->n; i++)
        if (bytes_eq_str(j->sinks->queues[i].name, r->sink))
            q = &j->sinks->queues[i];
    if (q == NULL)
        return err_set(e, LEAT_ENOTFOUND, "job %s has no sink %s", j->plan->job, r->sink);
    if (j->mode.suppresses_output || job_is_at_rest(j))
        return err_set(e, LEAT_EBUSY, "job %s is switching over to another version: try again",
                       j->plan->job);
    if (j->state == JOB_STOPPED && !r->cancels)
        return err_set(e, LEAT_EINVAL, "job %s has stopped; `leat status` shows what to do",
                       j->plan->job);
    int rc = backfill_load(j, q, e);
    struct backfill *b = q->backfill;
    bool acts =
        !r->cancels || b->status.state == BACKFILL_RUNNING || b->status.state == BACKFILL_FAILED;

    b->request = r;
    if (rc == 0 && !r->cancels)
        rc = prepare_start(b, r, e);
    else if (acts)
        b->record.status.state = BACKFILL_CANCELED;
    if (rc == 0 && acts && !r->dry_run) {
        close_source(b);
        rc = job_transact(
            j, &(struct job_transaction){.now = r->now, .write = write_request, .arg = b}, e);
        b->status = rc == 0 ? b->record.status : b->status;
        job_sinks_report(j, &(struct job_status){0}); // the caller may ask for the progress at once
    }
    json_put_open(r->json, "backfill", '{');
    backfill_status_put(&b->status, r->json);
    json_put_close(r->json, '}');
    return rc;
}
