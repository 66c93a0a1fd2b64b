// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/outbox_state.h"

#include "runtime/datadir/admin.h"
#include "runtime/jobs/actions/outbox_backlog.h"
#include "runtime/jobs/actions/sink_backlog.h"
#include "runtime/record/json_put.h"

enum { LOCAL_SERVER_MS = 5000 };

// Copies a list of the server's response. Returns false if it is empty.
static bool put_from_server(struct api_client *q, const char *name, struct buf *out)
{
    if (api_client_array(q, &q->root, name).n == 0)
        return false;
    json_put_raw(out, name, bytes_str(api_client_text(q, &q->root, name)));
    return true;
}

// Reads the lists from the database. Only a running job knows why they wait, so the server's lists
// are preferred if it responds.
static int read_outbox(const struct job_target *t, void *shards, struct buf *out, struct err *e)
{
    SCOPED(job_client_close) struct job_client server = {.shards = *(struct shard_range *)shards};
    struct job_request live = {"/v1/outbox", t->shard < 0 ? 0 : t->shard, "&stored=true",
                               .timeout_ms = LOCAL_SERVER_MS};
    char matching[ERR_TEXT_MAX];
    struct sink_list sinks;
    struct backlog *b;

    TRY(backlog_read(t->data_dir, t->db, t->arena, &b, e));
    TRY(sink_queues_read(t->db, t->arena, &sinks, e));
    // After a crash, another program may listen at the address in admin.json.
    bool has_server = (b != NULL || sinks.n > 0) && !admin_is_stale(t->data_dir) &&
                      job_client_send(&server, &live, &(struct err){0}) == 0;

    json_put_open(out, NULL, '{');
    json_put_text(out, "matching", backlog_matching(t->db, t->job, matching) ? matching : NULL);
    json_put_bool(out, "external", b != NULL && b->external);
    if (!has_server || !put_from_server(&server.response, "out", out)) {
        json_put_open(out, "out", '[');
        for (; b != NULL; b = b->next)
            backlog_json(b, t->job, t->shard, NULL, true, out);
        json_put_close(out, ']');
    }
    if (!has_server || !put_from_server(&server.response, "sinks", out)) {
        json_put_open(out, "sinks", '[');
        for (size_t i = 0; i < sinks.n; i++)
            sink_backlog_json(&sinks.items[i], t->job, t->shard, out);
        json_put_close(out, ']');
    }
    json_put_close(out, '}');
    return 0;
}

// With `stored`, an owner of release 0.3.0 omits two fields that a standby's list has always had.
int outbox_state_read(struct job_client *c, int shard, struct err *e)
{
    struct job_request r = {"/v1/outbox", shard,
                            job_client_is_standby(c, shard) ? NULL : "&stored=true",
                            .action = read_outbox, .arg = &c->shards};

    return job_client_send(c, &r, e);
}

struct value outbox_state_sink(struct job_client *c, const char *name)
{
    struct api_client *q = &c->response;
    struct value_array sinks = api_client_array(q, &q->root, "sinks");

    for (size_t i = 0; i < sinks.n; i++)
        if (bytes_eq_str(json_get_bytes(&sinks.items[i], "sink", &q->arena), name))
            return sinks.items[i];
    return VALUE_OF_MISSING;
}
