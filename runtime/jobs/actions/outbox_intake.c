// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/outbox_intake.h"

#include <errno.h>
#include <unistd.h>

#include "runtime/base/os_user_name.h"
#include "runtime/connect/postgres/source.h"
#include "runtime/record/json_put.h"

struct intake {
    struct hosted_job *job;
    const struct plan_source *source;
    struct outbox_left left;
    struct postgres_report postgres;
    int64_t taken_at;
};

static int take_position(void *arg, const struct store_offset *o)
{
    struct intake *in = arg;

    if (strcmp(o->topic, in->left.name) == 0) {
        in->left.next = o->next;
        in->taken_at = o->last_time != INT64_MIN ? o->read_at : INT64_MIN;
    }
    return 0;
}

// Counts unread outbox rows on the job's own connection, which never blocks the application.
static int count_on_worker(struct job *j, void *arg, struct err *e)
{
    struct intake *in = arg;
    int rc = in->job->instance->store->ops->offsets(in->job->instance->store, take_position, in, e);

    (void)j;
    if (rc == 0 && in->source->outbox.path != NULL)
        return outbox_source_left(in->job->instance->sources, &in->left, e);
    if (rc == 0)
        postgres_source_left(in->job->instance->sources, &in->left, &in->postgres);
    return rc;
}

static const char *missing_permission(const struct plan_outbox *o, struct arena *a)
{
    bool writes = o->after != OUTBOX_KEEP;

    if (o->path == NULL || access(o->path, writes ? R_OK | W_OK : R_OK) == 0 || errno != EACCES)
        return NULL;
    return arena_printf(a, "the server runs as %s, who needs permission to read%s %s", user_name(a),
                        writes ? " and write" : "", o->path);
}

static void put_intake(struct hosted_job *j, const struct plan_source *s,
                       const struct job_status *status, struct arena *a, struct buf *out)
{
    struct intake in = {.job = j,
                        .source = s,
                        .postgres = {.wal_bytes = -1},
                        .left = {.name = s->topic, .next = 1},
                        .taken_at = INT64_MIN};
    const char *why = missing_permission(&s->outbox, a);
    struct err e = {0};
    bool counted = hosted_job_ask(j, count_on_worker, &in, &e) == 0;

    if (why == NULL && status->state != JOB_RUNNING)
        why = status->why;
    if (why == NULL && in.postgres.why[0] != 0)
        why = in.postgres.why;
    json_put_open(out, NULL, '{');
    json_put_text(out, "job", hosted_job_name(j));
    json_put_text(out, "outbox", s->topic);
    json_put_text(out, "file", s->outbox.path != NULL ? s->outbox.path : s->postgres.address);
    json_put_text(out, "table", s->outbox.path != NULL ? s->outbox.table : s->postgres.table);
    if (s->postgres.address != NULL && !s->postgres.polls)
        json_put_text(out, "slot", s->postgres.slot);
    if (in.postgres.wal_bytes >= 0)
        json_put_int(out, "wal_bytes", in.postgres.wal_bytes);
    if (counted)
        json_put_int(out, "rows", in.left.rows);
    else
        json_put_null(out, "rows");
    if (counted && in.left.rows > 0)
        json_put_int(out, "oldest", in.left.oldest);
    else
        json_put_null(out, "oldest");
    json_put_bool(out, "or_more", counted && in.left.rows == OUTBOX_COUNTED_MAX);
    json_put_time(out, "taken_at", in.taken_at);
    json_put_text(out, "why", why != NULL || counted ? why : e.text);
    json_put_close(out, '}');
}

void outbox_intake_json(struct hosted_job *j, const struct job_status *status, struct arena *a,
                        struct buf *out)
{
    for (int i = 0; j->plan != NULL && i < j->plan->n_nodes; i++) {
        const struct plan_node *n = &j->plan->nodes[i];

        if (n->kind == NODE_SOURCE &&
            (n->source.outbox.path != NULL || n->source.postgres.address != NULL))
            put_intake(j, &n->source, status, a, out);
    }
}
