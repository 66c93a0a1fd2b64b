// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/topics/produce_wait_jobs.h"

#include <poll.h>

#include "projections/jobfile.h"
#include "runtime/base/array.h"
#include "runtime/datadir/admin.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/shard_range.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/broker/metadata/metadata_peek.h"
#include "runtime/datadir/job_path.h"
#include "runtime/datadir/layout.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"
#include "runtime/client/http_get.h"

enum { POLL_MS = 5, RETRY_MS = 100, SERVER_MS = 30000, STATUS_OK = 200, STATUS_BAD_REQUEST = 400 };

// Counters read from a job database. `next` is the sum of the job's input offsets.
struct counts {
    int64_t late, parked, waiting, next;
};

static const char counts_sql[] =
    "select (select coalesce(sum(n), 0) from (select max(n) + 1 as n from _leat_late group by op))"
    " as late, (select count(*) from _leat_parked where state <> 'skipped') as parked,"
    " (select coalesce(sum(next_seq - 1 - published_seq), 0) from _leat_relay) as waiting,"
    " (select coalesce(sum(next), 0) from _leat_offsets) as next";
static const char counts_merge[] =
    "select sum(late), sum(parked), sum(waiting), sum(next) from rows";

static int read_counts(struct query_reader *r, struct counts *out, struct err *e)
{
    struct query_request q = {.sql = bytes_str(counts_sql)};
    struct query_answer result;
    SCOPED(arena_deinit) struct arena a = {0};

    if (plan_is_sharded(r->ops->plan(r)))
        q.merge = bytes_str(counts_merge);
    TRY(r->ops->run(r, &q, &a, &result, e));
    *out = (struct counts){.late = result.cells[0].i,
                           .parked = result.cells[1].i,
                           .waiting = result.cells[2].i,
                           .next = result.cells[3].i};
    return 0;
}

// Opens a job's database, or those of all its shards. Returns NULL if the job has none yet.
static struct query_reader *open_reader(const struct shard_range *all,
                                        const struct read_guard *guard)
{
    struct query_reader *r;
    struct err e = {0};

    if (shard_range_open(all, JOB_RUNS, &r, NULL, &e) == 0)
        return r;
    if (all->count > 1 && read_guard_is_valid(guard))
        terminal_warning(CODE("result-incomplete"), "--wait does not wait for job %s: %s", all->job,
                         e.text);
    return NULL;
}

static bool is_retired(const struct produce_wait *w, const char *job)
{
    SCOPED(arena_deinit) struct arena a = {0};
    struct shard_range all = shard_range_all(w->data_dir, job);
    struct job_roles roles = {0};

    // Of a replicated job, this process may have the directories of only some shards.
    for (int i = 0; i < all.count && roles.retired == 0; i++)
        job_roles_read(w->data_dir, shard_range_instance(&all, i, &a), &roles);
    return roles.retired != 0;
}

static void add(struct produce_wait *w, const char *job)
{
    struct shard_range all = shard_range_all(w->data_dir, job);
    struct read_guard guard = shard_range_guard(&all);
    struct query_reader *r = open_reader(&all, &guard);
    struct counts c = {0};
    bool has_counts = r != NULL && read_counts(r, &c, NULL) == 0;
    bool is_remote = !read_guard_is_valid(&guard);

    if (has_counts || is_remote)
        ARRAY_PUSH(w->jobs, w->n, w->cap,
                   ((struct waited_job){heap_strdup(job), c.late, c.parked, c.next, is_remote}));
    if (r != NULL)
        r->ops->close(r);
    read_guard_deinit(&guard);
}

// Waits for admin.json, which a server writes once it has fully started.
static int wait_for_server(const struct produce_wait *w, struct err *e)
{
    int64_t deadline = clock_mono_ms(clock_system()) + w->stall_ms;
    struct admin admin;
    SCOPED(arena_deinit) struct arena a = {0};
    int rc;

    while ((rc = admin_read(w->data_dir, &a, &admin, NULL)) == LEAT_ENOTFOUND &&
           !atomic_load(w->stop) && clock_mono_ms(clock_system()) < deadline)
        (void)poll(NULL, 0, POLL_MS);
    return rc != LEAT_ENOTFOUND
               ? 0
               : err_set(
                     e, rc,
                     "--wait: no server has the data directory %s open; use --data to name another",
                     w->data_dir);
}

int produce_wait_begin(struct produce_wait *w, struct err *e)
{
    int rc = wait_for_server(w, e);
    SCOPED(arena_deinit) struct arena a = {0};

    for (const char **job = job_names(w->data_dir, &a); rc == 0 && *job != NULL; job++)
        if (!is_retired(w, *job))
            add(w, *job);
    return rc;
}

// Detects a recreated topic: offsets in the deleted topic do not apply to the new one.
struct same_topic {
    struct bytes name;
    struct uuid id;
    bool recreated;
};

static int compare_topic(void *arg, const struct jobfile_input *in)
{
    struct same_topic *t = arg;

    if (bytes_eq_str(t->name, in->topic))
        t->recreated = t->recreated || !uuid_eq(t->id, in->topic_id);
    return 0;
}

static bool topic_was_recreated(const struct produce_wait *w, const char *job,
                                struct bytes position)
{
    const uint8_t *colon = memrchr(position.p, ':', position.n);
    struct same_topic t = {.name = bytes_of(position.p, colon ? (size_t)(colon - position.p) : 0)};
    const char *path;
    SCOPED(arena_deinit) struct arena a = {0};

    const char *topic = (const char *)arena_copy(&a, t.name).p;
    struct shard_range all = shard_range_all(w->data_dir, job);
    if (metadata_peek_topic(arena_printf(&a, PATH_META, w->data_dir), topic, &t.id, NULL) == 1 &&
        shard_range_path(&all, 0, JOB_RUNS, &a, &path, NULL) == 0 &&
        jobfile_inputs(path, compare_topic, &t, NULL) != 0)
        t.recreated = false;
    return t.recreated;
}

// Reports a stalled job, with the reason from /status if the server responds.
static int timeout_error(const struct produce_wait *w, const char *job, bool read, struct err *e)
{
    SCOPED(api_client_close) struct api_client q = {0};
    const char *why = "";
    int rc = api_client_open_data(&q, w->data_dir, NULL);

    q.timeout_ms = 1000;
    if (rc == 0 && api_client_request(&q, "/status", BYTES_NULL, NULL) == 0) {
        struct value_array jobs = api_client_array(&q, &q.root, "jobs");

        for (const struct value *j = jobs.items; j < jobs.items + jobs.n; j++)
            if (why[0] == 0 && bytes_eq_str(json_get_bytes(j, "job", &q.arena), job)) {
                why = json_get_text(j, "why", "", &q.arena);
                why = why[0] != 0 ? why : json_get_text(j, "held_why", "", &q.arena);
            }
    }
    err_set(e, LEAT_ETIMEDOUT, "all records were sent, but job %s has %s: %s", job,
            read ? "not published all of their outputs" : "not read them all",
            why[0] != 0 ? why : "`leat status` shows what it is doing");
    return LEAT_ETIMEDOUT;
}

struct local_job {
    struct read_guard guard;
    struct query_reader *reader;
};

// Waits until the job has consumed the offsets in `position` and published all of its outputs, or
// until its files are invalid. Times out if the job makes no progress.
static int wait_for(const struct produce_wait *w, const struct local_job *local,
                    const struct waited_job *t, struct bytes position, struct counts *c,
                    struct err *e)
{
    struct query_reader *r = local->reader;
    bool recreated = topic_was_recreated(w, t->job, position);
    struct counts before = {.next = -1};
    int64_t moved = clock_mono_ms(clock_system());

    for (;;) {
        int reached = recreated ? 0 : r->ops->reached(r, position, e);
        int rc = reached < 0 ? reached : read_counts(r, c, e);
        // Keep waiting until the job's offsets move: old offsets may be those of a deleted topic.
        if (rc == 0 && position.n > 0 && c->next == t->next)
            reached = 0;
        if (rc < 0 || (reached == 1 && c->waiting == 0) || !read_guard_is_valid(&local->guard))
            return rc;
        if (c->next != before.next || c->waiting != before.waiting)
            moved = clock_mono_ms(clock_system());
        before = *c;
        if (atomic_load(w->stop) || clock_mono_ms(clock_system()) - moved >= w->stall_ms)
            return timeout_error(w, t->job, reached == 1, e);
        (void)poll(NULL, 0, POLL_MS);
    }
}

// Waits on the job's files. Returns 1, or 0 if `position` is not in its inputs. If the job is
// elsewhere or moves meanwhile, it sets t->is_remote, and the result means nothing.
static int wait_here(const struct produce_wait *w, struct waited_job *t, struct bytes position,
                     struct counts *c, struct err *e)
{
    struct shard_range all = shard_range_all(w->data_dir, t->job);
    struct local_job local = {.guard = shard_range_guard(&all)};
    struct query_reader *r = local.reader = open_reader(&all, &local.guard);
    int reached = r != NULL ? r->ops->reached(r, position, NULL) : -1;
    bool reads = reached >= 0;

    if (reached == 0)
        shard_range_hurry(&all, position);
    int rc = reads ? wait_for(w, &local, t, position, c, e) : 0;

    t->is_remote = !read_guard_is_valid(&local.guard);
    if (r != NULL)
        r->ops->close(r);
    read_guard_deinit(&local.guard);
    return rc < 0 ? rc : reads;
}

// Asks for a shard's last step, once it has reached `position`. Returns the HTTP status, or 0.
static int ask_last_step(struct api_client *q, const char *job, int shard, struct bytes position,
                         struct buf *body)
{
    const char *steps = api_client_path(q, "/v1/jobs/", bytes_str(job), "/steps?limit=1");
    const char *before = arena_printf(&q->arena, "%s&shard=%d&min_position=", steps, shard);
    int status = 0;

    buf_clear(body);
    (void)!http_ask(&(struct http_ask){.authority = q->at.address,
                                       .path = api_client_path(q, before, position, ""),
                                       .token = q->at.token,
                                       .ms = SERVER_MS,
                                       .status = &status},
                    BYTES_NULL, body, &(struct err){0});
    return status;
}

// Waits through the server until a shard has consumed the offsets in `position`. Returns 1, or 0 if
// the job does not read that topic. Times out if the shard makes no further step.
static int wait_for_owner(const struct produce_wait *w, const char *job, int shard,
                          struct bytes position, struct err *e)
{
    int64_t moved = clock_mono_ms(clock_system());
    SCOPED(buf_deinit) struct buf step = BUF_EMPTY;
    SCOPED(api_client_close) struct api_client q = {0};
    uint64_t seen = 0;
    int rc = api_client_open_data(&q, w->data_dir, e);

    while (rc == 0) {
        int status = ask_last_step(&q, job, shard, position, &step);

        rc = status == STATUS_OK;
        if (status == STATUS_OK || status == STATUS_BAD_REQUEST)
            break;
        if (ask_last_step(&q, job, shard, BYTES_LIT(""), &step) == STATUS_OK &&
            bytes_hash(buf_bytes(&step), 0) != seen) {
            seen = bytes_hash(buf_bytes(&step), 0);
            moved = clock_mono_ms(clock_system());
        }
        if (atomic_load(w->stop) || clock_mono_ms(clock_system()) - moved >= w->stall_ms)
            rc = timeout_error(w, job, false, e);
        (void)poll(NULL, 0, RETRY_MS);
    }
    return rc;
}

// Returns 1 once all shards of a job that runs elsewhere have consumed the offsets, and otherwise
// as wait_for_owner does.
static int wait_for_owners(const struct produce_wait *w, const char *job, struct bytes position,
                           struct err *e)
{
    int n_shards = shard_range_all(w->data_dir, job).count, rc = 1;

    for (int i = 0; i < n_shards && rc == 1; i++)
        rc = wait_for_owner(w, job, i, position, e);
    return rc;
}

int produce_wait_end(struct produce_wait *w, struct bytes position, struct err *e)
{
    size_t kept = 0;
    int rc = 0;

    for (size_t i = 0; i < w->n; i++) {
        struct waited_job t = w->jobs[i];
        struct counts c = {0};
        int waited = rc == 0 && !t.is_remote ? wait_here(w, &t, position, &c, e) : rc;

        if (rc == 0 && t.is_remote) {
            c = (struct counts){.late = t.late, .parked = t.parked};
            waited = wait_for_owners(w, t.job, position, e);
        }
        rc = waited < 0 ? waited : 0;
        if (waited == 1)
            w->jobs[kept++] = (struct waited_job){t.job, c.late - t.late, c.parked - t.parked,
                                                  t.next, t.is_remote};
        else
            heap_free(t.job);
    }
    w->n = kept;
    return rc;
}

void produce_wait_deinit(struct produce_wait *w)
{
    for (size_t i = 0; i < w->n; i++)
        heap_free(w->jobs[i].job);
    heap_free(w->jobs);
}

void produce_wait_json(const struct produce_wait *w, struct buf *out)
{
    json_put_open(out, "jobs", '[');
    for (size_t i = 0; i < w->n; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "job", w->jobs[i].job);
        json_put_count(out, "late", w->jobs[i].is_remote ? -1 : w->jobs[i].late);
        json_put_count(out, "parked", w->jobs[i].is_remote ? -1 : w->jobs[i].parked);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

void produce_wait_print(const struct produce_wait *w, struct buf *out)
{
    if (w->n == 0)
        buf_printf(out, "no job in %s reads them\n", w->data_dir);
    for (size_t i = 0; i < w->n; i++) {
        const struct waited_job *t = &w->jobs[i];
        buf_printf(out, "%s has read them", t->job);
        if (t->is_remote)
            buf_append_str(out, " in another process; `leat status` counts late and parked ones");
        if (t->late > 0 && job_stored_shards(w->data_dir, t->job) > 1)
            buf_printf(out, ", %lld too late (leat job %s --late --shard N)", (long long)t->late,
                       t->job);
        else if (t->late > 0)
            buf_printf(out, ", %lld too late (leat job %s --late)", (long long)t->late, t->job);
        if (t->parked > 0)
            buf_printf(out, ", %lld parked (leat dlq list %s)", (long long)t->parked, t->job);
        buf_append_byte(out, '\n');
    }
}
