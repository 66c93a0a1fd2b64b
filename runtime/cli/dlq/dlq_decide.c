// SPDX-License-Identifier: Apache-2.0
//
// Only one process at a time may write a job's file. So decisions go to the server that has it
// open, and are written into the file only when no server does.
#include "runtime/cli/dlq/dlq.h"

#include "projections/jobfile.h"
#include "runtime/base/heap.h"
#include "runtime/jobs/dlq/decisions.h"
#include "runtime/cli/api_client.h"
#include "runtime/replication/replicated_directory.h"

enum { SERVER_MS = 60000 };

// Decisions for one job database.
struct decision_batch {
    const char *path;
    int shard;
    struct decision list[DECISIONS_MAX];
    size_t n;
};

static int in_file(struct dlq *d, const struct decision_batch *b, struct err *e)
{
    struct store_commit commit = {.now = d->now};
    struct store *s;
    int rc = jobfile_open_parked(&s, b->path, e);

    if (rc != 0)
        return rc;
    rc = s->ops->begin(s, d->now, e);
    for (size_t i = 0; i < b->n && rc == 0; i++)
        rc = decision_apply(s, &b->list[i], d->now, e);
    if (rc == 0)
        rc = s->ops->commit(s, &commit, NULL, e);
    jobfile_close(s); // an open step is aborted
    return rc;
}

static int in_server(struct dlq *d, const struct decision_batch *b, struct err *e)
{
    struct buf json = BUF_EMPTY, body = BUF_EMPTY;
    struct value answer;
    struct api_client q;
    int rc = shard_range_connect(&d->shards, &q, e);

    q.timeout_ms = SERVER_MS;
    const char *route = d->shards.count > 1
                            ? arena_printf(&q.arena, "/jobs/%s/parked?shard=%d%s", d->job, b->shard,
                                           d->only_stopped ? "&only_stopped=true" : "")
                            : arena_printf(&q.arena, "/jobs/%s/parked", d->job);
    decisions_write(b->list, b->n, &json);
    if (rc == 0)
        rc = api_client_send(&q, "POST", route, buf_bytes(&json), &body, e);
    else if (rc == LEAT_ENOTFOUND)
        rc = err_set(
            e, LEAT_ELOCKED,
            "%s is in use, but not by a server of this data directory (%s has no admin.json)",
            b->path, d->data);
    if (rc == 0 && value_decode(FORMAT_JSON, buf_bytes(&body), &q.arena, &answer, NULL) == 0) {
        d->built = (int)json_get_int(&answer, "version", 0, &q.arena);
        d->is_declined = json_get_int(&answer, "decided", -1, &q.arena) == 0;
    }
    api_client_close(&q);
    buf_deinit(&json);
    buf_deinit(&body);
    return rc;
}

// Fills the batch with the first of the `n` decisions, as long as they are for the same shard.
static void fill_batch(const struct dlq *d, const struct decision *decisions, size_t n,
                       struct decision_batch *b)
{
    int shard = parked_id_shard(decisions->id);

    b->path = shard != PARKED_NO_SHARD ? d->all.shard_paths[shard] : d->path;
    b->shard = shard != PARKED_NO_SHARD ? shard : d->shards.first;
    for (b->n = 0; b->n < n && b->n < DECISIONS_MAX; b->n++) {
        if (parked_id_shard(decisions[b->n].id) != shard)
            break;
        b->list[b->n] = decisions[b->n];
        b->list[b->n].id = parked_id_number(decisions[b->n].id);
    }
}

int dlq_decide(struct dlq *d, const struct decision *decisions, size_t n, struct err *e)
{
    struct decision_batch *b = heap_alloc(sizeof *b);
    int rc = read_guard_check(&d->guard, 0, e);

    for (size_t at = 0; at < n && rc == 0; at += b->n) {
        fill_batch(d, decisions + at, n - at, b);
        if (d->all.remote != NULL) {
            d->by_server = true;
            rc = in_server(d, b, e);
            continue;
        }
        const char *instance = shard_range_instance(&d->shards, b->shard, &d->arena);
        bool replicated = replicated_directory_check_write(d->data, instance, e) != 0;
        if (replicated && dlq_ping_server(d, &(struct err){0}) != 0) {
            rc = e->code;
            break;
        }
        rc = d->by_server || replicated ? LEAT_ELOCKED : in_file(d, b, e);
        d->by_server = rc == LEAT_ELOCKED;
        if (rc == LEAT_ELOCKED)
            rc = in_server(d, b, e);
    }
    heap_free(b);
    return rc;
}

int dlq_ping_server(const struct dlq *d, struct err *e)
{
    struct buf body = BUF_EMPTY;
    struct api_client q;
    int rc = shard_range_connect(&d->shards, &q, e);

    q.timeout_ms = SERVER_MS;
    if (rc == 0)
        rc = api_client_send(&q, "GET", "/healthz", BYTES_NULL, &body, e);
    else if (rc == LEAT_ENOTFOUND)
        rc = err_set(e, LEAT_ECONNECT, "no server has %s open", d->data);
    buf_deinit(&body);
    api_client_close(&q);
    return rc;
}

static int await_shard(const struct dlq *d, int shard, struct err *e)
{
    struct buf body = BUF_EMPTY;
    struct api_client q;
    int rc = shard_range_connect(&d->shards, &q, e);

    // The route responds once all commits so far are confirmed.
    const char *route = arena_printf(&q.arena, "/v1/parked?limit=1&job=%s", d->job);
    if (d->shards.count > 1)
        route = arena_printf(&q.arena, "%s&shard=%d", route, shard);
    q.timeout_ms = SERVER_MS;
    if (rc == 0)
        rc = api_client_send(&q, "GET", route, BYTES_NULL, &body, e);
    buf_deinit(&body);
    api_client_close(&q);
    return rc;
}

int dlq_await_confirmation(const struct dlq *d, struct err *e)
{
    struct arena arena = {0};
    struct err ignored = {0};
    int rc = 0;

    for (int i = d->shards.first; i < d->shards.end && rc == 0 && d->all.remote == NULL; i++) {
        const char *instance = shard_range_instance(&d->shards, i, &arena);

        if (replicated_directory_check_write(d->data, instance, &ignored) == 0 ||
            dlq_ping_server(d, &ignored) != 0)
            continue;
        rc = await_shard(d, i, e);
    }
    arena_deinit(&arena);
    // Another owner's confirmation says nothing about this directory.
    return read_guard_check(&d->guard, rc, e);
}
