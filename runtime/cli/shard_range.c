// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/shard_range.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "projections/jobfile.h"
#include "projections/query/sharded_reader.h"
#include "runtime/base/array.h"
#include "runtime/base/clock.h"
#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/admin.h"
#include "runtime/datadir/layout.h"
#include "runtime/io/fs_pool_descriptors.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/replication/replicated_directory.h"

struct shard_range shard_range_all(const char *data_dir, const char *job)
{
    int count = job_stored_shards(data_dir, job);

    count = count < 1 ? 1 : count;
    return (struct shard_range){.data_dir = data_dir, .job = job, .count = count, .end = count};
}

int shard_range_narrow(struct shard_range *r, const char *text, struct err *e)
{
    int64_t shard;

    if (number_parse_int(bytes_str(text), &shard) != 0 || shard < 0 || shard >= r->count)
        return r->count > 1 ? err_set(e, LEAT_EUSAGE, "job %s has the shards 0 to %d, not \"%s\"",
                                      r->job, r->count - 1, text)
                            : err_set(e, LEAT_EUSAGE, "job %s has no shards in %s: omit --shard",
                                      r->job, r->remote != NULL ? "that server" : r->data_dir);
    r->first = (int)shard;
    r->end = r->first + 1;
    return 0;
}

// Warns that a replicated job may have continued elsewhere since this directory's server stopped.
static void warn_if_unattended(const struct shard_range *r)
{
    SCOPED(arena_deinit) struct arena a = {0};
    bool was_owner = false;

    for (int shard = 0; shard < r->count && !was_owner; shard++) {
        const char *instance = shard_range_instance(r, shard, &a);

        was_owner = replicated_directory_check_write(r->data_dir, instance, NULL) != 0 &&
                    replicated_directory_check_read(r->data_dir, instance, NULL) == 0;
    }
    if (was_owner && admin_is_stale(r->data_dir))
        terminal_warning(CODE("result-incomplete"),
                         "job %s is replicated, and the server of %s is not running: another "
                         "process may have newer state",
                         r->job, r->data_dir);
}

int shard_range_read(const struct args *a, const char *job, struct shard_range *out, struct err *e)
{
    const char *given = args_get(a, "--shard", NULL);

    *out = shard_range_all(endpoint_data(a), job);
    warn_if_unattended(out);
    return given != NULL ? shard_range_narrow(out, given, e) : 0;
}

static int compare_jobs(const void *a, const void *b)
{
    return strcmp(((const struct shard_range *)a)->job, ((const struct shard_range *)b)->job);
}

static struct shard_range remote_range(const struct args *a, const char *job, int64_t shards)
{
    int count = shards > 1 && shards <= SHARDS_MAX ? (int)shards : 1;

    return (struct shard_range){
        .data_dir = "", .job = job, .count = count, .end = count, .remote = a};
}

int shard_range_list_remote(const struct args *a, struct arena *arena, struct shard_range **out,
                            size_t *n, struct err *e)
{
    struct shard_range *list = NULL;
    SCOPED(api_client_close) struct api_client q = {0};
    size_t cap = 0;
    int rc = api_client_open(&q, a, e);

    *n = 0;
    for (const char *path = "/v1/jobs?limit=1000"; rc == 0 && path != NULL;) {
        rc = api_client_request(&q, path, BYTES_NULL, e);
        struct value_array jobs = api_client_array(&q, &q.root, "items");
        struct bytes next = json_get_bytes(&q.root, "next", &q.arena);

        for (const struct value *j = jobs.items; j < jobs.items + jobs.n; j++)
            if (json_get_int(j, "shard", 0, &q.arena) == 0)
                ARRAY_PUSH(list, *n, cap,
                           remote_range(a, json_get_text(j, "job", "", arena),
                                        json_get_int(j, "shards", 1, &q.arena)));
        path = next.n > 0 ? api_client_path(&q, "/v1/jobs?limit=1000&after=", next, "") : NULL;
    }
    *out = arena_alloc(arena, (*n + 1) * sizeof **out);
    for (size_t i = 0; i < *n; i++)
        (*out)[i] = list[i];
    qsort(*out, *n, sizeof **out, compare_jobs);
    heap_free(list);
    return rc;
}

int shard_range_locate(const struct args *a, const char *job, struct shard_range *out,
                       struct err *e)
{
    const char *given = args_get(a, "--shard", NULL);
    struct shard_range *jobs;
    SCOPED(arena_deinit) struct arena arena = {0};
    size_t n;

    if (!args_has(a, "--http"))
        return shard_range_read(a, job, out, e);
    int rc = shard_range_list_remote(a, &arena, &jobs, &n, e);

    *out = remote_range(a, job, 1); // for a job that is not listed, the next request says why
    for (size_t i = 0; i < n; i++)
        if (strcmp(jobs[i].job, job) == 0 && jobs[i].count > 1)
            *out = remote_range(a, job, jobs[i].count);
    return rc == 0 && given != NULL ? shard_range_narrow(out, given, e) : rc;
}

int shard_range_connect(const struct shard_range *r, struct api_client *q, struct err *e)
{
    return r->remote != NULL ? api_client_open(q, r->remote, e)
                             : api_client_open_data(q, r->data_dir, e);
}

const char *shard_range_route(const struct shard_range *r, int shard, struct api_client *q,
                              const char *route)
{
    return api_client_path(
        q, "/v1/jobs/", bytes_str(r->job),
        arena_printf(&q->arena, "%s%s?shard=%d", route[0] != 0 ? "/" : "", route, shard));
}

void shard_range_hurry(const struct shard_range *r, struct bytes position)
{
    enum { RESPONSE_MS = 50 }; // the request has its effect without the response
    SCOPED(api_client_close) struct api_client q = {0};
    int rc = shard_range_connect(r, &q, &(struct err){0});

    q.timeout_ms = RESPONSE_MS;
    for (int i = r->first; rc == 0 && i < r->end; i++) {
        const char *route = arena_printf(
            &q.arena, "%s&limit=1&min_position=", shard_range_route(r, i, &q, "steps"));

        (void)!api_client_request(&q, api_client_path(&q, route, position, ""), BYTES_LIT(""),
                                  &(struct err){0});
    }
}

int64_t shard_range_flush(const struct shard_range *r)
{
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};
    int64_t lag = 0;

    if (r->remote == NULL && admin_is_stale(r->data_dir))
        return 0;
    int rc = shard_range_connect(r, &q, &e);

    q.timeout_ms = MIN_POSITION_WAIT_MS;
    for (int i = r->first; rc == 0 && lag >= 0 && i < r->end; i++) {
        const char *path =
            arena_printf(&q.arena, "%s&limit=1&flush=true", shard_range_route(r, i, &q, "steps"));
        int64_t deadline_ms = clock_mono_ms(clock_system()) + q.timeout_ms;

        if (api_client_request(&q, path, BYTES_NULL, &e) == 0)
            lag += json_get_int(&q.root, "lag", 0, &q.arena);
        else if (clock_mono_ms(clock_system()) >= deadline_ms)
            lag = -1;
    }
    return lag;
}

int shard_range_require_one(const struct shard_range *r, const char *what, struct err *e)
{
    if (r->end - r->first == 1)
        return 0;
    return err_set(e, LEAT_EUSAGE, "job %s has %d shards, and %s works on one: add --shard N",
                   r->job, r->count, what);
}

const char *shard_range_instance(const struct shard_range *r, int shard, struct arena *a)
{
    return shard_instance_name(r->job, (struct plan_shard){shard, r->count}, a);
}

bool shard_range_is_elsewhere(const struct shard_range *r)
{
    SCOPED(arena_deinit) struct arena a = {0};
    int rc = 0;

    for (int i = r->first; i < r->end && rc == 0; i++)
        rc = replicated_directory_check_read(r->data_dir, shard_range_instance(r, i, &a),
                                             &(struct err){0});
    return rc != 0;
}

bool shard_range_is_forwarded(const struct shard_range *r)
{
    return r->remote != NULL || (shard_range_is_elsewhere(r) && !admin_is_stale(r->data_dir));
}

struct shard_range shard_range_only(const struct shard_range *r, int shard)
{
    return (struct shard_range){r->data_dir, r->job, r->count, shard, shard + 1, r->remote};
}

struct read_guard shard_range_guard(const struct shard_range *r)
{
    struct read_guard guard = {0};

    if (r->end - r->first > 1)
        fs_raise_limit(); // a shard's guard and reader take five descriptors
    for (int i = r->first; i < r->end; i++)
        read_guard_add(&guard, r->data_dir, shard_range_instance(r, i, &guard.arena));
    return guard;
}

int shard_range_path(const struct shard_range *r, int shard, enum job_role role, struct arena *a,
                     const char **path, struct err *e)
{
    const char *instance = shard_range_instance(r, shard, a);
    const char *dir = arena_printf(a, PATH_JOB, r->data_dir, instance);
    int rc = replicated_directory_check_read(r->data_dir, instance, e);

    if (rc == 0 && r->count > 1 && access(dir, F_OK) != 0 && errno == ENOENT)
        rc = err_set(e, LEAT_ENOTFOUND, "%s does not exist", dir);
    if (rc == 0)
        rc = job_path(r->data_dir, instance, role, a, path, e);
    if (rc == 0 || r->count == 1)
        return rc;
    return err_wrap(e, rc, "shard %d of job %s cannot be read here%s", shard, r->job,
                    r->end - r->first > 1 ? " (--shard selects another, and the HTTP API and the "
                                            "console reach all machines)"
                                          : "");
}

int shard_range_open(const struct shard_range *r, enum job_role role, struct query_reader **out,
                     struct query_reader **first, struct err *e)
{
    SCOPED(arena_deinit) struct arena a = {0};
    struct query_reader **readers =
        arena_zalloc(&a, (size_t)r->count * sizeof(struct query_reader *));
    const char *path = NULL;
    int n = 0, rc = 0;

    ASSERT(r->end - r->first == 1 || r->end - r->first == r->count);
    for (int shard = r->first; shard < r->end && rc == 0; shard++) {
        rc = shard_range_path(r, shard, role, &a, &path, e);
        if (rc == 0)
            rc = jobfile_reader(&readers[n], NULL, path, e);
        n += rc == 0;
    }
    if (rc == 0)
        *out = n > 1 ? sharded_reader_new(readers, n) : readers[0];
    if (rc == 0 && first != NULL)
        *first = readers[0];
    for (int i = 0; rc != 0 && i < n; i++)
        readers[i]->ops->close(readers[i]);
    return rc;
}
