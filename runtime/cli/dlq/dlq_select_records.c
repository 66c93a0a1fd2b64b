// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dlq/dlq.h"

#include "runtime/base/clock.h"
#include "runtime/record/json_put.h"

int dlq_default_shard(const struct dlq *d)
{
    bool is_one_of_many =
        d->client.shards.count > 1 && d->client.shards.end - d->client.shards.first == 1;

    return is_one_of_many ? d->client.shards.first : PARKED_NO_SHARD;
}

// Adds an id without a record to d->gone, unless the job's owner has never assigned it.
static int select_gone(struct dlq *d, int64_t id, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    int shard = parked_id_shard(id) != PARKED_NO_SHARD ? parked_id_shard(id) : 0;

    if (shard < d->client.shards.first || shard >= d->client.shards.end)
        return LEAT_ENOTFOUND;
    json_put_open(&body, NULL, '{');
    json_put_text(&body, "do", "retry");
    json_put_text(&body, "job", d->job);
    parked_id_put(&body, "id", id);
    json_put_bool(&body, "dry_run", true);
    json_put_close(&body, '}');
    TRY(job_client_send(
        &d->client, &(struct job_request){"/v1/parked/decisions", shard, .body = buf_bytes(&body)},
        e));
    err_clear(e);
    d->gone[d->n_gone++] = id;
    return 0;
}

static int select_id(struct dlq *d, const char *text, struct err *e)
{
    int64_t id;

    if (!parked_id_parse(bytes_str(text), dlq_default_shard(d), &id))
        return err_set(e, LEAT_EUSAGE, "\"%s\" is not an id: leat dlq list %s shows them", text,
                       d->job);
    if (d->client.shards.count > 1 && parked_id_shard(id) == PARKED_NO_SHARD)
        return err_set(e, LEAT_EUSAGE, "job %s has shards, so its ids are SHARD/ID, such as 0/%s",
                       d->job, text);
    struct parked_record *r = parked_set_find(&d->all, id, e);
    if (r == NULL)
        return d->follows_api ? select_gone(d, id, e) : LEAT_ENOTFOUND;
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

// Adds a shard's records, and the skips and edits of records without a row if the command is about
// those. Release 0.3.0 rejects that request, which matters only if the user has asked for them.
static int load_shard(struct parked_set *l, struct err *e)
{
    struct dlq *d = container_of(l, struct dlq, all);
    struct parked_filter f = filter_of(d->args);
    const char *verb = d->args->verb->name;
    bool undoes = strcmp(verb, "undo") == 0 || args_has(d->args, "--undo");
    bool is_needed = parked_filter_has_actions(&f) ? undoes || strcmp(verb, "list") == 0
                                                   : undoes && dlq_by_id(d);

    TRY(parked_set_load(l, e));
    TRY(parked_set_count_queued(l, e));
    int rc = is_needed ? parked_set_load_actions(l, e) : 0;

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

    TRY(parked_filter_check(&f, e));
    for (size_t i = 2; i < d->ids_end; i++)
        TRY(select_id(d, a->positional[i], e));
    for (size_t i = 0; (text = args_nth(a, "--id", i)) != NULL; i++)
        TRY(select_id(d, text, e));
    if (dlq_by_id(d))
        return parked_set_check_filter(&d->all, &f, e);
    parked_set_choose(&d->all, &f);
    return 0;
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

static bool follows_api(const struct dlq *d, enum dlq_api_use use)
{
    const struct args *a = d->args;
    struct parked_filter f = filter_of(a);
    bool has_filter = f.class != NULL || f.key != NULL || f.cause != NULL || f.state != NULL;

    if (use == DLQ_API_NEVER || d->all.remote == NULL || args_has(a, "--http") ||
        args_has(a, "--dry-run") || args_has(a, "--rate") || args_has(a, "--edited"))
        return false;
    return !dlq_by_id(d) || (use == DLQ_API_ALSO_BY_ID && !has_filter);
}

int dlq_load(struct dlq *d, struct args *a, size_t ids_end, enum dlq_api_use use, struct err *e)
{
    *d = (struct dlq){.args = a,
                      .job = a->positional[1],
                      .ids_end = ids_end,
                      .now = clock_wall_ms(clock_system())};
    TRY(job_client_open(&d->client, a, d->job, e));
    TRY(job_client_read_parked(&d->client, a, &d->all, load_shard, e));
    d->follows_api = follows_api(d, use);
    d->gone = arena_alloc(&d->arena, (ids_end + a->n_values) * sizeof *d->gone);
    return select_records(d, e);
}

void dlq_free(struct dlq *d)
{
    parked_set_deinit(&d->all);
    job_client_close(&d->client);
    arena_deinit(&d->arena);
}
