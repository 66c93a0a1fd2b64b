// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/job_client.h"

#include "projections/jobfile.h"
#include "runtime/base/clock.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/jobs/dlq/decisions.h"
#include "runtime/jobs/dlq/job_deserializer.h"
#include "runtime/replication/replicated_directory.h"

enum { DECISION_TIMEOUT_MS = 60000 };

void job_client_ignore_unused_login(struct args *a)
{
    if (!args_has(a, "--http"))
        args_ignore(a, "--token-file --ca-file");
}

int job_client_open(struct job_client *c, const struct args *a, const char *job, struct err *e)
{
    *c = (struct job_client){0};
    return shard_range_locate(a, job, &c->shards, e);
}

void job_client_close(struct job_client *c)
{
    api_client_close(&c->response);
    read_guard_deinit(&c->guard);
}

static bool is_forwarded(const struct job_client *c, int shard)
{
    struct shard_range one = shard_range_only(&c->shards, shard);

    return shard_range_is_forwarded(&one);
}

bool job_client_is_standby(const struct job_client *c, int shard)
{
    return c->shards.remote == NULL && is_forwarded(c, shard);
}

int job_client_check_shards(const struct job_client *c, struct err *e)
{
    SCOPED(arena_deinit) struct arena a = {0};
    const char *db;

    for (int i = c->shards.first; i < c->shards.end && c->shards.count > 1; i++)
        if (!is_forwarded(c, i))
            TRY(shard_range_path(&c->shards, i, JOB_RUNS, &a, &db, e));
    return 0;
}

// --- requests ---

static const char *path_of(struct job_client *c, const struct job_request *r)
{
    struct arena *a = &c->response.arena;
    const char *job = api_client_path(&c->response, "", bytes_str(c->shards.job), "");
    const char *place = strstr(r->route, ":job"), *query = r->query != NULL ? r->query : "";

    if (place == NULL && r->body.n > 0)
        return arena_printf(a, "%s?shard=%d%s", r->route, r->shard, query);
    if (place == NULL)
        return arena_printf(a, "%s?job=%s&shard=%d%s", r->route, job, r->shard, query);
    return arena_printf(a, "%.*s%s%s?shard=%d%s", (int)(place - r->route), r->route, job,
                        place + strlen(":job"), r->shard, query);
}

static int send_to_job_server(struct job_client *c, const struct job_request *r, struct err *e)
{
    struct api_client *q = &c->response;

    api_client_close(q);
    TRY(shard_range_connect(&c->shards, q, e));
    q->timeout_ms = r->timeout_ms;
    c->by_server = c->by_server || r->body.n > 0;
    if (strcmp(r->route, JOB_ACTIONS_ROUTE) == 0) // it reports a command's usage errors
        return api_client_request_command(q, path_of(c, r), r->body, e);
    return api_client_request(q, path_of(c, r), r->body, e);
}

// An action that is stored does not fail if the job moves afterwards, because repeating it may not
// be harmless.
static int run_on_files(struct job_client *c, const struct job_request *r, struct err *e)
{
    SCOPED(arena_deinit) struct arena a = {0};
    SCOPED(buf_deinit) struct buf json = BUF_EMPTY;
    struct api_client *q = &c->response;
    struct job_target t = {.data_dir = c->shards.data_dir,
                           .job = c->shards.job,
                           .instance = shard_range_instance(&c->shards, r->shard, &a),
                           .shard = c->shards.count > 1 ? r->shard : PARKED_NO_SHARD,
                           .arena = &a};

    ASSERT(c->guard.jobs == NULL);
    c->has_submitted = false;
    read_guard_add(&c->guard, t.data_dir, t.instance);
    int rc = shard_range_path(&c->shards, r->shard, JOB_RUNS, &a, &t.db, e);

    if (rc == 0)
        rc = r->action(&t, r->arg, &json, e);
    if (!c->has_submitted)
        rc = read_guard_check(&c->guard, rc, e);
    else if (rc == 0 && !read_guard_is_valid(&c->guard))
        terminal_warning(CODE("result-incomplete"),
                         "the action is stored, but job %s has since moved or restarted, so the "
                         "outcome shown may be wrong",
                         t.instance);
    job_client_close(c);
    *q = (struct api_client){.root = VALUE_OF_MISSING};
    q->json = arena_move(&q->arena, &json);
    return rc != 0 ? rc : value_decode(FORMAT_JSON, q->json, &q->arena, &q->root, e);
}

int job_client_send(struct job_client *c, const struct job_request *r, struct err *e)
{
    return r->action == NULL || is_forwarded(c, r->shard) ? send_to_job_server(c, r, e)
                                                          : run_on_files(c, r, e);
}

int job_client_ping(const struct job_client *c, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    SCOPED(api_client_close) struct api_client q = {0};
    int rc = shard_range_connect(&c->shards, &q, e);

    if (rc == LEAT_ENOTFOUND)
        return err_set(e, LEAT_ECONNECT, "no server has %s open", c->shards.data_dir);
    q.timeout_ms = DECISION_TIMEOUT_MS;
    return rc != 0 ? rc : api_client_send(&q, "GET", "/healthz", BYTES_NULL, &body, e);
}

// --- storing operator actions ---

// Fails if only a server may write the shard's database.
static int check_unreplicated(const struct job_client *c, int shard, struct err *e)
{
    SCOPED(arena_deinit) struct arena a = {0};

    return replicated_directory_check_write(c->shards.data_dir,
                                            shard_range_instance(&c->shards, shard, &a), e);
}

static int decide_in_file(const struct job_decisions *d, struct err *e)
{
    struct store_commit commit = {.now = clock_wall_ms(clock_system())};
    struct store *s;

    TRY(jobfile_open_parked(&s, d->db, e));
    int rc = s->ops->begin(s, commit.now, e);

    for (size_t i = 0; i < d->n && rc == 0; i++)
        rc = decision_apply(s, &d->list[i], commit.now, e);
    if (rc == 0)
        rc = s->ops->commit(s, &commit, NULL, e);
    jobfile_close(s); // an open step is aborted
    return rc;
}

static int decide_in_server(struct job_client *c, struct job_decisions *d, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    struct api_client *q = &c->response;

    decisions_write(d->list, d->n, &body);
    c->by_server = true;
    int rc = job_client_send(c,
                             &(struct job_request){"/jobs/:job/parked", d->shard,
                                                   d->only_stopped ? "&only_stopped=true" : NULL,
                                                   .body = buf_bytes(&body),
                                                   .timeout_ms = DECISION_TIMEOUT_MS},
                             e);

    if (rc == LEAT_ENOTFOUND && q->at.address == NULL)
        return err_set(
            e, LEAT_ELOCKED,
            "%s is in use, but not by a server of this data directory (%s has no admin.json)",
            d->db, c->shards.data_dir);
    d->built = (int)json_get_int(&q->root, "version", 0, &q->arena);
    d->is_declined = json_get_int(&q->root, "decided", -1, &q->arena) == 0;
    return rc;
}

int job_client_decide(struct job_client *c, struct job_decisions *d, struct err *e)
{
    TRY(read_guard_check(&c->guard, 0, e));
    c->has_submitted = true;
    if (c->pages.fetch != NULL)
        return decide_in_server(c, d, e);
    int rc = check_unreplicated(c, d->shard, e);

    if (rc != 0 && job_client_ping(c, &(struct err){0}) != 0)
        return rc;
    rc = rc != 0 || c->by_server ? LEAT_ELOCKED : decide_in_file(d, e);
    return rc == LEAT_ELOCKED ? decide_in_server(c, d, e) : rc;
}

// --- parked records ---

static int fetch_page(struct parked_remote *r, int shard, int64_t first, bool whole,
                      struct buf *json, struct err *e)
{
    struct job_client *c = container_of(r, struct job_client, pages);
    SCOPED(buf_deinit) struct buf query = BUF_EMPTY;

    buf_printf(&query, "&first=%lld%s%s", (long long)first, whole ? "&values=true" : "",
               r->of_actions ? "&actions=true" : "");
    TRY(job_client_send(c,
                        &(struct job_request){"/v1/jobs/:job/parked", shard < 0 ? 0 : shard,
                                              .query = buf_cstr(&query)},
                        e));
    buf_append_bytes(json, c->response.json);
    return 0;
}

int job_client_read_parked(struct job_client *c, const struct args *a, struct parked_set *out,
                           int (*load)(struct parked_set *l, struct err *e), struct err *e)
{
    const struct shard_range *r = &c->shards;
    int rc = 0;

    (void)shard_range_flush(r);
    *out = parked_set_new(r->job, true, NULL);
    if (shard_range_is_forwarded(r)) {
        c->pages.fetch = fetch_page;
        c->by_server = r->remote == NULL;
        out->remote = &c->pages;
    } else {
        c->guard = shard_range_guard(r);
        out->deserializer = job_deserializer(deserializer_of_command(a, NULL), r->data_dir, r->job);
    }
    for (int i = r->first; i < r->end && rc == 0; i++) {
        const char *db = "";

        if (out->remote == NULL &&
            (rc = shard_range_path(r, i, JOB_RUNS, &out->arena, &db, e)) != 0)
            break;
        parked_set_use(out, r->count > 1 ? i : PARKED_NO_SHARD, db);
        rc = load(out, e);
    }
    return job_client_confirm_parked(c, rc, e);
}

int job_client_confirm_parked(struct job_client *c, int rc, struct err *e)
{
    // The route responds once all commits so far are confirmed.
    struct job_request r = {"/v1/parked", .query = "&limit=1", .timeout_ms = DECISION_TIMEOUT_MS};

    for (r.shard = c->shards.first; r.shard < c->shards.end && rc == 0; r.shard++)
        if (c->pages.fetch == NULL && check_unreplicated(c, r.shard, NULL) != 0 &&
            job_client_ping(c, &(struct err){0}) == 0)
            rc = job_client_send(c, &r, e);
    // Another owner's confirmation says nothing about this directory.
    return read_guard_check(&c->guard, rc, e);
}
