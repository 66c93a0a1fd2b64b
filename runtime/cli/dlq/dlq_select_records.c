// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/job_deserializer.h"
#include "runtime/cli/dlq/dlq.h"

#include "runtime/cli/api_client.h"
#include "runtime/datadir/job_path.h"
#include "runtime/base/clock.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/jobs/dlq/parked_transfer.h"
#include "runtime/plan/editions/editions.h"

int dlq_default_shard(const struct dlq *d)
{
    bool is_one_of_many = d->shards.count > 1 && d->shards.end - d->shards.first == 1;

    return is_one_of_many ? d->shards.first : PARKED_NO_SHARD;
}

static int select_id(struct dlq *d, const char *text, struct err *e)
{
    int64_t id;

    if (!parked_id_parse(bytes_str(text), dlq_default_shard(d), &id))
        return err_set(e, LEAT_EUSAGE, "\"%s\" is not an id: leat dlq list %s shows them", text,
                       d->job);
    if (d->shards.count > 1 && parked_id_shard(id) == PARKED_NO_SHARD)
        return err_set(e, LEAT_EUSAGE, "job %s has shards, so its ids are SHARD/ID, such as 0/%s",
                       d->job, text);
    struct parked_record *r = parked_set_find(&d->all, id, e);
    if (r == NULL)
        return LEAT_ENOTFOUND;
    r->chosen = true;
    return 0;
}

static struct parked_filter filter_of(const struct args *a)
{
    const char *state = args_has(a, "--edited") ? "edited" : NULL;

    return (struct parked_filter){
        .class = args_get(a, "--class", NULL),
        .key = args_get(a, "--key", NULL),
        .cause = args_get(a, "--cause", NULL),
        .state = args_get(a, "--state", args_has(a, "--skipped") ? "skipped" : state)};
}

// Adds the skips and edits of records without a row, if the command is about those. An older server
// rejects that request, which matters only if they are what the user has asked for.
static int load_actions(struct dlq *d, struct err *e)
{
    struct parked_filter f = filter_of(d->args);
    const char *verb = d->args->verb->name;
    bool undoes = strcmp(verb, "undo") == 0 || args_has(d->args, "--undo");
    bool is_needed = parked_filter_has_actions(&f) ? undoes || strcmp(verb, "list") == 0
                                                   : undoes && dlq_by_id(d);
    int rc = is_needed ? parked_set_load_actions(&d->all, e) : 0;

    if (rc != LEAT_EINVAL || (f.state != NULL && strcmp(f.state, "edited") == 0))
        return rc;
    err_clear(e);
    return 0;
}

static int select_records(struct dlq *d, struct err *e)
{
    const struct args *a = d->args;
    struct parked_filter f = filter_of(a);
    const char *text;
    int rc = parked_filter_check(&f, e);

    for (size_t i = 2; i < d->ids_end && rc == 0; i++)
        rc = select_id(d, a->positional[i], e);
    for (size_t i = 0; rc == 0 && (text = args_nth(a, "--id", i)) != NULL; i++)
        rc = select_id(d, text, e);
    if (rc == 0 && dlq_by_id(d))
        return parked_set_check_filter(&d->all, &f, e);
    if (rc == 0)
        parked_set_choose(&d->all, &f);
    return rc;
}

const char *dlq_given_twice(const struct args *a, const char *const *options)
{
    const char *value;

    for (; *options != NULL; options++)
        for (size_t i = 1; (value = args_nth(a, *options, i)) != NULL; i++)
            if (strcmp(value, args_nth(a, *options, 0)) != 0)
                return *options;
    return NULL;
}

bool dlq_by_id(const struct dlq *d)
{
    return d->ids_end > 2 || args_has(d->args, "--id");
}

bool dlq_has_filter(const struct dlq *d)
{
    return dlq_by_id(d) || args_has(d->args, "--key") || args_has(d->args, "--class") ||
           args_has(d->args, "--cause") || args_has(d->args, "--state");
}

int dlq_require_selection(const struct dlq *d, struct err *e)
{
    if (dlq_has_filter(d) || args_has(d->args, "--all"))
        return 0;
    return err_set(e, LEAT_EUSAGE, "%s needs ids, --key, --class, or --all",
                   d->args->positional[0]);
}

int dlq_init(struct dlq *d, struct args *a, size_t ids_end, struct err *e)
{
    *d = (struct dlq){.args = a,
                      .data = endpoint_data(a),
                      .job = a->positional[1],
                      .ids_end = ids_end,
                      .now = clock_wall_ms(clock_system())};
    int rc = shard_range_locate(a, d->job, &d->shards, e);
    if (rc == 0)
        (void)shard_range_flush(&d->shards);
    return rc;
}

static int fetch_page(struct parked_remote *r, int shard, int64_t first, bool whole,
                      struct buf *json, struct err *e)
{
    const struct dlq *d = container_of(r, struct dlq, remote);
    struct api_client q;
    int rc = shard_range_connect(&d->shards, &q, e);
    const char *path = shard_range_route(&d->shards, shard < 0 ? 0 : shard, &q, "parked");

    path = arena_printf(&q.arena, "%s&first=%lld%s%s", path, (long long)first,
                        whole ? "&values=true" : "", r->of_actions ? "&actions=true" : "");
    if (rc == 0)
        rc = api_client_send(&q, "GET", path, BYTES_NULL, json, e);
    api_client_close(&q);
    return rc;
}

static int load_from_server(struct dlq *d, struct err *e)
{
    int rc = 0;

    d->all = parked_set_new(d->job, true, NULL);
    d->remote.fetch = fetch_page;
    d->all.remote = &d->remote;
    for (int i = d->shards.first; i < d->shards.end && rc == 0; i++) {
        parked_set_use(&d->all, d->shards.count > 1 ? i : PARKED_NO_SHARD, "");
        rc = parked_set_load(&d->all, e);
        if (rc == 0)
            rc = load_actions(d, e);
    }
    return rc;
}

static int load_from_files(struct dlq *d, struct err *e)
{
    int rc = 0;

    d->guard = shard_range_guard(&d->shards);
    for (int i = d->shards.first; i < d->shards.end && rc == 0; i++) {
        rc = shard_range_path(&d->shards, i, JOB_RUNS, &d->arena, &d->path, e);
        if (rc != 0)
            break;
        if (i == d->shards.first)
            d->all = parked_set_new(
                d->job, true,
                job_deserializer(deserializer_of_command(d->args, NULL), d->data, d->job));
        parked_set_use(&d->all, d->shards.count > 1 ? i : PARKED_NO_SHARD, d->path);
        rc = parked_set_load(&d->all, e);
        if (rc == 0)
            rc = parked_set_count_queued(&d->all, e);
        if (rc == 0)
            rc = load_actions(d, e);
    }
    return rc == 0 ? dlq_await_confirmation(d, e) : read_guard_check(&d->guard, rc, e);
}

int dlq_load(struct dlq *d, struct err *e)
{
    int rc = shard_range_is_forwarded(&d->shards) ? load_from_server(d, e) : load_from_files(d, e);

    return rc == 0 ? select_records(d, e) : rc;
}

// dlq_via_server has loaded nothing. An owner that is too old to send a page has an old edition.
bool dlq_reports_failed_retry(struct dlq *d)
{
    struct parked_transfer page = {
        .shard = d->shards.first, .first = INT64_MAX - 1, .edition = d->all.edition};

    d->remote.fetch = fetch_page;
    if (d->all.job == NULL &&
        parked_transfer_fetch(&d->remote, false, &d->arena, &page, &(struct err){0}) != 0)
        return false;
    return edition_has(page.edition, RULE_RETRY_EXIT_CODE);
}

void dlq_free(struct dlq *d)
{
    parked_set_deinit(&d->all);
    read_guard_deinit(&d->guard);
    arena_deinit(&d->arena);
}
