// SPDX-License-Identifier: Apache-2.0
//
// `leat dlq` for a replicated job whose files are elsewhere: the local server forwards its requests
// to the owners. Unlike --http, it uses only routes that an owner with release 0.2.0 has.
#include "runtime/cli/dlq/dlq_via_server.h"

#include <stdio.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/base/plural.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

struct remote {
    struct dlq *dlq;
    struct api_client client;
    const char **ids; // the selected records
    size_t n_ids, ids_cap;
    struct buf items; // the elements of a JSON array
};

static const char *const filters[] = {"--class", "--key", "--cause", "--state"};

// Returns the query string that names the job, and the shard if only one is selected.
static const char *job_query(struct remote *r)
{
    const struct dlq *d = r->dlq;
    int shard = dlq_default_shard(d);

    return api_client_path(
        &r->client, "job=", bytes_str(d->job),
        shard != PARKED_NO_SHARD ? arena_printf(&r->client.arena, "&shard=%d", shard) : "");
}

static const char *filtered_path(struct remote *r, const char *route)
{
    const struct args *a = r->dlq->args;
    struct api_client *q = &r->client;
    const char *path = arena_printf(&q->arena, "%s%s", route, job_query(r));

    for (size_t i = 0; i < ARRAY_LEN(filters); i++) {
        if (args_has(a, filters[i])) {
            path = api_client_path(q, arena_printf(&q->arena, "%s&%s=", path, filters[i] + 2),
                                   bytes_str(args_get(a, filters[i], "")), "");
        }
    }
    if (args_has(a, "--skipped") && !args_has(a, "--state")) {
        path = arena_printf(&q->arena, "%s&state=skipped", path);
    }
    return path;
}

// Adds the elements of the last response's array `name` to r->items.
static int keep_items(struct remote *r, const char *name, struct err *e)
{
    struct value_array items = api_client_array(&r->client, &r->client.root, name);
    int rc = 0;

    for (size_t i = 0; i < items.n && rc == 0; i++) {
        buf_append_str(&r->items, r->items.n > 0 ? "," : "");
        rc = value_write_json(&items.items[i], &r->items, e);
    }
    return rc;
}

static struct bytes items_json(struct remote *r)
{
    return bytes_str(arena_printf(&r->client.arena, "[%s]\n", buf_cstr(&r->items)));
}

// Reads all pages of the records that match the filter into r->items and r->ids.
static int read_matching(struct remote *r, struct err *e)
{
    struct api_client *q = &r->client;
    const char *first = filtered_path(r, "/v1/parked?limit=1000&");
    const char *path = first;
    int rc = 0;

    while (rc == 0 && path != NULL) {
        rc = api_client_request(q, path, BYTES_NULL, e);
        struct value_array items = api_client_array(q, &q->root, "items");
        struct bytes next = json_get_bytes(&q->root, "next", &q->arena);

        for (size_t i = 0; i < items.n; i++) {
            ARRAY_PUSH(r->ids, r->n_ids, r->ids_cap, api_client_text(q, &items.items[i], "id"));
        }
        rc = rc != 0 ? rc : keep_items(r, "items", e);
        path = bytes_is_null(next)
                   ? NULL
                   : api_client_path(q, arena_printf(&q->arena, "%s&after=", first), next, "");
    }
    return rc;
}

static void print_items(struct remote *r, const char *const *columns)
{
    if (r->items.n == 0 && output_format(r->dlq->args) == TABLE_ALIGNED) {
        printf("%s: nothing %s\n", r->dlq->job,
               dlq_has_filter(r->dlq) || args_has(r->dlq->args, "--skipped") ? "matches"
                                                                             : "is parked");
    } else {
        json_rows_print_text(r->dlq->args, items_json(r), columns);
    }
}

static int list(struct remote *r, struct err *e)
{
    static const char *const columns[] = {"id",    "topic", "partition", "offset",  "key", "type",
                                          "class", "state", "behind",    "message", NULL};
    int rc = read_matching(r, e);

    if (rc == 0 && output_format(r->dlq->args) != TABLE_ALIGNED) {
        terminal_warning(CODE("result-incomplete"),
                         "job %s runs in another process, so the records have the fields of GET "
                         "/v1/parked, without their values",
                         r->dlq->job);
    }
    if (rc == 0) {
        print_items(r, columns);
    }
    return rc;
}

static int causes(struct remote *r, struct err *e)
{
    static const char *const columns[] = {"cause", "records", "keys",    "behind",
                                          "class", "line",    "message", NULL};
    struct api_client *q = &r->client;
    int rc = api_client_request(q, filtered_path(r, "/v1/parked/causes?"), BYTES_NULL, e);
    int64_t others = json_get_int(&q->root, "others", 0, &q->arena);

    rc = rc != 0 ? rc : keep_items(r, "items", e);
    if (rc == 0) {
        print_items(r, columns);
    }
    if (others > 0) {
        terminal_printf(stderr, "not listed: %lld record%s with rarer causes\n", COUNTED(others));
    }
    return rc;
}

// --- retry and skip ---

static void put_ids(const struct remote *r, size_t first, size_t end, const char *name,
                    struct buf *out)
{
    int64_t number;

    json_put_open(out, name, '[');
    for (size_t i = first; i < end; i++) {
        if (number_parse_int(bytes_str(r->ids[i]), &number) == 0) {
            json_put_int(out, NULL, number);
        } else {
            json_put_text(out, NULL, r->ids[i]);
        }
    }
    json_put_close(out, ']');
}

// Sends the action for one slice of r->ids, which starts at `first`.
static int post_slice(struct remote *r, size_t first, struct err *e)
{
    const struct args *a = r->dlq->args;
    size_t end = r->n_ids - first < BULK_PACE_SLICE_MAX ? r->n_ids : first + BULK_PACE_SLICE_MAX;
    int shard = dlq_default_shard(r->dlq);
    const char *path = "/v1/parked/decisions";
    struct buf body = BUF_EMPTY;

    if (shard != PARKED_NO_SHARD) {
        path = arena_printf(&r->client.arena, "%s?shard=%d", path, shard);
    }
    json_put_open(&body, NULL, '{');
    json_put_text(&body, "do", a->verb->name);
    json_put_text(&body, "job", r->dlq->job);
    put_ids(r, first, end, "ids", &body);
    if (args_has(a, "--reason")) {
        json_put_text(&body, "reason", args_get(a, "--reason", ""));
    }
    json_put_bool(&body, "overwrite", args_has(a, "--overwrite"));
    if (args_has(a, "--render") || args_has(a, "--behind")) {
        json_put_text(&body, "render", args_has(a, "--behind") ? "behind" : "parked");
    }
    json_put_close(&body, '}');
    int rc = api_client_request(&r->client, path, buf_bytes(&body), e);
    struct value_array results = api_client_array(&r->client, &r->client.root, "results");

    buf_deinit(&body);
    for (size_t i = 0; i < results.n && rc == 0; i++) {
        const char *outcome = api_client_text(&r->client, &results.items[i], "outcome");

        r->dlq->has_failed_again |=
            strcmp(outcome, "failed") == 0 || strcmp(outcome, "overtaken") == 0;
    }
    return rc != 0 ? rc : keep_items(r, "results", e);
}

static void print_outcomes(struct remote *r, bool skips)
{
    static const char *const columns[] = {"id", "outcome", "class", "message", NULL};
    struct buf out = BUF_EMPTY;

    if (args_has(r->dlq->args, "--json")) {
        json_put_open(&out, NULL, '{');
        put_ids(r, 0, r->n_ids, skips ? "skipped" : "retried", &out);
        json_put_text(&out, "by", "server");
        json_put_open(&out, "outcomes", '[');
        buf_append_bytes(&out, buf_bytes(&r->items));
        buf_append_str(&out, "]}\n");
        terminal_write(stdout, buf_bytes(&out));
    } else if (r->n_ids == 0) {
        printf("%s: no parked record is selected\n", r->dlq->job);
    } else {
        json_rows_print_text(r->dlq->args, items_json(r), columns);
    }
    buf_deinit(&out);
}

// Selects all records first, because an action unblocks others, which may then match the filter.
static int decide(struct remote *r, bool skips, struct err *e)
{
    const struct dlq *d = r->dlq;
    const char *id;
    int rc = dlq_require_selection(d, e);

    if (rc == 0 && skips && args_get(d->args, "--reason", "")[0] == 0) {
        rc = err_set(e, LEAT_EUSAGE, "skip needs --reason TEXT, which is stored with the record");
    }
    for (size_t i = 2; i < d->ids_end; i++) {
        ARRAY_PUSH(r->ids, r->n_ids, r->ids_cap, d->args->positional[i]);
    }
    for (size_t i = 0; (id = args_nth(d->args, "--id", i)) != NULL; i++) {
        ARRAY_PUSH(r->ids, r->n_ids, r->ids_cap, id);
    }
    if (rc == 0 && !dlq_by_id(d)) {
        rc = read_matching(r, e);
        buf_clear(&r->items);
    }
    if (rc == 0 && skips && !dlq_by_id(d) && r->n_ids > 1 && output_is_interactive()) {
        rc = output_confirm(d->args, e, "skips %zu records", r->n_ids);
    }
    for (size_t first = 0; first < r->n_ids && rc == 0; first += BULK_PACE_SLICE_MAX) {
        rc = post_slice(r, first, e);
        if (rc != 0 && first > 0) {
            rc = err_wrap(e, rc, "%zu of %zu records are done", first, r->n_ids);
        }
    }
    if (rc == 0) {
        print_outcomes(r, skips);
    }
    return rc;
}

// --- the command ---

static bool is_verb(const struct dlq *d, const char *name)
{
    return strcmp(d->args->verb->name, name) == 0;
}

bool dlq_is_for_server(const struct dlq *d)
{
    bool decides = is_verb(d, "retry") || is_verb(d, "skip");
    bool lists = is_verb(d, "list") || is_verb(d, "causes");
    bool is_filtered = args_has(d->args, "--skipped");

    for (size_t i = 0; i < ARRAY_LEN(filters); i++) {
        is_filtered = is_filtered || args_has(d->args, filters[i]);
    }
    if (args_has(d->args, "--dry-run") || args_has(d->args, "--rate") ||
        args_has(d->args, "--edited") || (dlq_by_id(d) && (lists || is_filtered))) {
        return false;
    }
    return (decides || lists) && d->shards.remote == NULL && shard_range_is_forwarded(&d->shards);
}

int dlq_via_server(struct dlq *d, struct err *e)
{
    struct remote r = {.dlq = d};
    int rc = api_client_open_data(&r.client, d->data, e);

    if (rc == 0 && is_verb(d, "list")) {
        rc = list(&r, e);
    } else if (rc == 0 && is_verb(d, "causes")) {
        rc = causes(&r, e);
    } else if (rc == 0) {
        rc = decide(&r, is_verb(d, "skip"), e);
    }
    api_client_close(&r.client);
    buf_deinit(&r.items);
    heap_free((void *)r.ids);
    return rc;
}
