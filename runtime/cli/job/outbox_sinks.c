// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/outbox_sinks.h"

#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/jobs/actions/sink_backlog.h"
#include "runtime/record/json_put.h"

enum { LOCAL_SERVER_MS = 5000 };

// Replaces `json` by the server's response, unless that fails.
static int ask_server(const struct shard_range *one, int64_t timeout_ms, struct buf *json,
                      struct err *e)
{
    struct api_client q;
    int rc = shard_range_connect(one, &q, e);
    const char *path = api_client_path(&q, "/v1/outbox?job=", bytes_str(one->job),
                                       arena_printf(&q.arena, "&shard=%d", one->first));

    q.timeout_ms = timeout_ms;
    if (rc == 0)
        rc = api_client_request(&q, path, BYTES_NULL, e);
    if (rc == 0 && api_client_array(&q, &q.root, "sinks").n > 0) {
        buf_clear(json);
        buf_append_bytes(json, q.json);
    }
    api_client_close(&q);
    return rc;
}

static int read_local(const struct shard_range *one, struct arena *a, struct buf *json,
                      struct err *e)
{
    struct read_guard guard = shard_range_guard(one);
    struct sink_list sinks = {0};
    const char *path = NULL;
    int rc = shard_range_path(one, one->first, JOB_RUNS, a, &path, e);

    if (rc == 0)
        rc = sink_queues_read(path, a, &sinks, e);
    rc = read_guard_check(&guard, rc, e);
    read_guard_deinit(&guard);
    if (rc != 0 || sinks.n == 0)
        return rc;
    json_put_open(json, NULL, '{');
    json_put_open(json, "sinks", '[');
    for (size_t i = 0; i < sinks.n; i++)
        sink_backlog_json(&sinks.items[i], one->job, one->count > 1 ? one->first : -1, json);
    buf_append_str(json, "]}");
    (void)ask_server(one, LOCAL_SERVER_MS, json, &(struct err){0});
    return rc;
}

int outbox_sinks_read(const struct shard_range *r, int shard, struct arena *a,
                      struct value_array *out, struct err *e)
{
    struct shard_range one = shard_range_only(r, shard);
    struct buf json = BUF_EMPTY;
    struct value root;
    int rc = shard_range_is_forwarded(&one) ? ask_server(&one, 0, &json, e)
                                            : read_local(&one, a, &json, e);

    *out = (struct value_array){0};
    if (rc == 0 && json.n > 0) {
        rc = value_decode(FORMAT_JSON, arena_copy(a, buf_bytes(&json)), a, &root, e);
        if (rc == 0)
            *out = json_rows_of(json_get(&root, "sinks", a), a);
    }
    buf_deinit(&json);
    return rc;
}

int outbox_sinks_has(const struct shard_range *r, const char *name, struct err *e)
{
    struct arena a = {0};
    int found = 0;

    for (int shard = r->first; shard < r->end && found == 0; shard++) {
        struct value_array sinks;
        int rc = outbox_sinks_read(r, shard, &a, &sinks, e);

        found = rc != LEAT_ENOTFOUND ? rc : 0; // a shard that has never run has no sinks
        for (size_t i = 0; i < sinks.n && found == 0; i++)
            found = strcmp(json_get_text(&sinks.items[i], "sink", "", &a), name) == 0;
    }
    arena_deinit(&a);
    return found;
}
