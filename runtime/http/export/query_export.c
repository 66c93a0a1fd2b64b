// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/export/query_export.h"

#include "runtime/base/time_limit.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/query_route.h"
#include "runtime/http/export/export_queue.h"
#include "runtime/http/export/response_spool.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/http/shard_routing.h"

enum { SORT_BYTES = 16 << 20 }; // the space that SQLite's temporary files may always take

struct export_sink {
    struct query_sink base;
    struct http_call *call;
    const char *job;
    struct response_spool *spool; // NULL while the body is small
    int64_t room;                 // response_spool_room at the start
    bool is_head_done;            // a HEAD request has seen that the query works
    bool has_lost_null;           // the result of http_rows_lose_null for any batch
};

static void enqueue(struct http_call *c)
{
    if (request_of(c)->state == REQUEST_SUSPENDED)
        export_queue_enter(c);
    else
        request_of(c)->needs_worker = true;
}

bool export_defers(struct http_call *c, const struct query_request *q)
{
    if (request_of(c)->is_export || !query_request_wants_all(q) || shard_route_wants_part(c))
        return false;
    enqueue(c);
    return true;
}

static int put_batch(struct query_sink *sink, const struct query_answer *batch, struct err *e)
{
    struct export_sink *x = container_of(sink, struct export_sink, base);
    struct http_call *c = x->call;

    x->is_head_done = batch->continues && strcmp(c->verb, "HEAD") == 0;
    if (x->is_head_done)
        return err_set(e, LEAT_ECANCELED, "HEAD needs no more rows");
    x->has_lost_null |= http_rows_lose_null(c->format, batch);
    int rc = query_route_put_rows(c, *batch, false, e);
    return rc == 0 ? response_spool_spill(&x->spool, c, e) : rc;
}

static int check_export(struct query_sink *sink, struct err *e)
{
    struct export_sink *x = container_of(sink, struct export_sink, base);
    struct http_call *c = x->call;
    int64_t room = response_spool_room(c->server);
    char owner[PEER_ADDRESS_SIZE];

    if (http_abandoned(c))
        return err_set(e, LEAT_ECANCELED, "the server is stopping, or the client has left");
    // An open reader would keep this process from becoming a standby.
    if (x->job != NULL && http_locate(c->server, x->job, c->shard, owner) != HTTP_PLACE_HERE)
        return err_set(e, LEAT_ECLOSED, "job %s has moved to another process: try again", x->job);
    if (room < x->room / 2 && room < x->room - SORT_BYTES)
        return err_set(e, LEAT_ENOSPC,
                       "half of the server's spare disk space was used up during the export: "
                       "select fewer rows, or add an index for their order");
    return 0;
}

// Returns the name of a query that has `one`, or else NULL.
static const char *name_if_one(const struct query_request *q)
{
    return q->named != NULL && q->named->one ? q->named->name : NULL;
}

static int run_export(struct http_call *c, struct export_source *source, struct query_request q,
                      struct err *e)
{
    struct export_sink x = {{name_if_one(&q) == NULL ? put_batch : NULL, check_export},
                            c,
                            source->job,
                            .room = response_spool_room(c->server)};
    struct query_answer rows = {0};

    if (!access_check_again(c)) // the request may have been queued for long
        return 0;
    q.sink = &x.base;
    int rc = source->run(source, &q, &c->arena, &rows, e);
    if ((rc != 0 && !x.is_head_done) || source->is_part) {
        response_spool_free(x.spool);
        return rc;
    }
    if (x.base.put == NULL)
        return query_route_respond(c, &rows, name_if_one(&q), e);
    if (x.has_lost_null)
        query_route_warn_of_null(c, &rows);
    query_route_headers(c, &rows);
    reply_refuse_ranges(c);
    c->answer.type = http_format_type(c->format);
    c->answer.tagged = !x.is_head_done;
    return x.spool != NULL ? response_spool_send(x.spool, c, e) : 0;
}

int export_respond(struct http_call *c, struct export_source *source, const struct query_request *q,
                   struct err *e)
{
    if (request_of(c)->is_export)
        return run_export(c, source, *q, e);

    struct query_request brief = *q;
    struct query_answer rows = {0};
    bool has_more_time = query_time_limit_ms(q) > time_limit_query_ms();

    brief.may_export = true;
    if (has_more_time)
        brief.deadline_ms = time_limit_query_ms();
    int rc = source->run(source, &brief, &c->arena, &rows, e);
    if (rows.needs_export || (rc == LEAT_ETIMEDOUT && has_more_time)) {
        enqueue(c);
        return 0;
    }
    return rc == 0 && !source->is_part ? query_route_respond(c, &rows, name_if_one(q), e) : rc;
}
