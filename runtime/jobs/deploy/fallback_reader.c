// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/fallback_reader.h"

#include "projections/jobfile.h"
#include "runtime/base/heap.h"
#include "runtime/db/commit_gate.h"

static struct fallback_reader *of_http(struct http_job *h)
{
    return container_of(h, struct fallback_reader, http);
}

static struct query_reader *borrow(struct http_job *h, struct err *e)
{
    return reader_pool_borrow(&of_http(h)->readers, e);
}

static void give_back(struct http_job *h, struct query_reader *r)
{
    reader_pool_release(&of_http(h)->readers, r);
}

static void destroy(struct http_job *h)
{
    struct fallback_reader *s = of_http(h);

    if (s->first != NULL)
        reader_pool_release(&s->readers, s->first);
    reader_pool_deinit(&s->readers);
    buf_deinit(&s->position);
    if (s->topology != NULL)
        arena_deinit(&s->topology->arena);
    heap_free(s->topology);
    commit_gate_release(s->http.gate);
    heap_free(s->db);
    heap_free(s);
}

// Reads the job's input offsets by running `select 1`, since every query result includes them.
static int read_position(struct fallback_reader *s, struct err *e)
{
    struct query_request nothing = {.sql = BYTES_LIT("select 1")};
    struct query_answer answer;
    struct arena a = {0};
    int rc = s->first->ops->run(s->first, &nothing, &a, &answer, e);

    if (rc == 0)
        buf_append_bytes(&s->position, answer.position);
    arena_deinit(&a);
    return rc;
}

int fallback_reader_new(struct fallback_reader **out, int version, char *db, struct err *e)
{
    struct fallback_reader *s = heap_zalloc(sizeof *s);

    *s = (struct fallback_reader){.version = version, .db = db};
    reader_pool_init(&s->readers, NULL, db);
    int rc = reader_pool_open(&s->readers, &s->first, e);
    if (rc == 0)
        rc = read_position(s, e);
    if (rc != 0) {
        destroy(&s->http);
        return rc;
    }
    const struct plan *p = s->first->ops->plan(s->first);
    s->http = (struct http_job){.name = p->job,
                                .version = version,
                                .plan = p,
                                .queries = p->queries,
                                .n_queries = p->n_queries,
                                .gate = commit_gate_of(db),
                                .borrow = borrow,
                                .give_back = give_back,
                                .holds = 1,
                                .destroy = destroy};
    *out = s;
    return 0;
}

// Copies what position_paths.h needs, because a request may retain `s` for longer than `p` lives.
void fallback_reader_set_topology(struct fallback_reader *s, const struct plan *p)
{
    struct plan *copy = heap_zalloc(sizeof *copy);
    struct arena *a = &copy->arena;

    copy->job = arena_strdup(a, p->job);
    copy->shard = p->shard;
    copy->errors.dead = p->errors.dead != NULL ? arena_strdup(a, p->errors.dead) : NULL;
    copy->nodes = arena_zalloc(a, ((size_t)p->n_nodes + 1) * sizeof *copy->nodes);
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        struct plan_node *to = &copy->nodes[copy->n_nodes++];

        to->kind = n->kind;
        if (n->kind == NODE_TO)
            to->to.topic = arena_strdup(a, n->to.topic);
        if (n->kind != NODE_SOURCE)
            continue;
        to->source.topic = arena_strdup(a, n->source.topic);
        to->source.broadcast = n->source.broadcast;
        to->source.outbox.table = n->source.outbox.table != NULL ? "" : NULL;
        to->source.postgres.address = n->source.postgres.address != NULL ? "" : NULL;
    }
    s->http.topology = s->topology = copy;
}

bool fallback_reader_reached(struct fallback_reader *s, const struct plan *p,
                             struct query_reader *r)
{
    struct bytes left = buf_bytes(&s->position);

    while (left.n > 0) {
        const uint8_t *end = memchr(left.p, ';', left.n), *colon = memchr(left.p, ':', left.n);
        struct bytes one = bytes_of(left.p, end != NULL ? (size_t)(end - left.p) : left.n);
        if (colon != NULL && plan_reads(p, bytes_of(one.p, (size_t)(colon - one.p))) &&
            r->ops->reached(r, one, NULL) != 1)
            return false;
        left = end != NULL ? bytes_of(end + 1, left.n - one.n - 1) : BYTES_NULL;
    }
    return true;
}
