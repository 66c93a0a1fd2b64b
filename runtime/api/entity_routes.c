// SPDX-License-Identifier: Apache-2.0
//
// The routes that describe a job's entities, and show the state and the events of one of them.
#include "runtime/api/external_events.h"
#include "runtime/api/route_helpers.h"
#include "runtime/browse/record_json.h"
#include "runtime/browse/topic_search.h"
#include "runtime/connect/kafka/external_cluster.h"
#include "runtime/plan/entities/plan_entities.h"

enum { EVENTS_DEFAULT = 100, SCAN_MAX = 10000000 };

static void put_commands(const struct plan_commands *all, const char *entity, struct buf *out)
{
    json_put_open(out, "commands", '[');
    for (const struct plan_command *c = all->items; c != all->items + all->n; c++) {
        if (strcmp(c->entity, entity) == 0) {
            json_put_open(out, NULL, '{');
            json_put_text(out, "command", c->name);
            json_put_text(out, "path", c->path);
            json_put_bool(out, "create", c->create);
            json_put_close(out, '}');
        }
    }
    json_put_close(out, ']');
}

static int list_entities(struct http_call *c, struct hosted_job *j, struct err *e)
{
    const struct plan_commands *all = j->plan != NULL ? plan_commands(j->plan) : NULL;
    struct buf *out = &c->answer.body;

    (void)e;
    json_put_open(out, NULL, '{');
    json_put_text(out, "commands_topic", all != NULL ? all->commands_topic : NULL);
    json_put_text(out, "events_topic", all != NULL ? all->events_topic : NULL);
    json_put_open(out, "items", '[');
    for (int i = 0; all != NULL && i < j->plan->n_nodes; i++) {
        const struct plan_entity *entity = plan_node_entity(&j->plan->nodes[i]);

        if (entity != NULL) {
            json_put_open(out, NULL, '{');
            json_put_text(out, "entity", entity->name);
            put_commands(all, entity->name, out);
            json_put_close(out, '}');
        }
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
    return 0;
}

struct state_query {
    struct bytes entity, id;
    int64_t version;
    struct buf state;
};

static int read_state(struct job *job, void *arg, struct err *e)
{
    struct state_query *q = arg;

    return job_entity_state(job, q->entity, q->id, &q->version, &q->state, e);
}

// Writes null if the cluster cannot be read, so that the entity's state is still served.
static int put_external_events(struct http_call *c, const struct events_query *q, struct err *e)
{
    struct buf *out = &c->answer.body;
    size_t start = out->n;

    json_put_open(out, "events", '{');
    int rc = external_events_put(&server_settings(api_server(c))->cluster->access, q, out, e);
    json_put_close(out, '}');
    if (rc == 0 || rc == LEAT_EINVAL) {
        return rc;
    }
    out->n = start;
    json_put_null(out, "events");
    json_put_text(out, "events_why", e->text);
    return 0;
}

// Writes a page of the entity's events, newest first.
static int put_events(struct http_call *c, struct hosted_job *j, const struct state_query *entity,
                      struct err *e)
{
    struct broker *b = server_home(api_server(c))->broker;
    struct buf *out = &c->answer.body;
    struct search_query q = {
        .where = arena_printf(&c->arena, "entity == '%.*s'", BYTES_FMT(entity->entity)),
        .key = entity->id,
        .partition = -1,
        .format = FORMAT_JSON,
        .from.kind = SEEK_NEWEST,
        .until.kind = SEEK_NEWEST,
        .after = http_text(c, "after"),
        .limit = http_int(c, "limit", EVENTS_DEFAULT),
        .scan = SCAN_MAX,
        .catalog = server_catalog(api_server(c))};
    struct events_query query = {j, plan_commands(j->plan)->events_topic, entity->entity, q};
    struct broker_topic topic;
    struct search *s = NULL;

    if (q.limit < 1 || q.limit > ENTITY_EVENTS_MAX) {
        return err_set(e, LEAT_EINVAL, "parameter limit must be between 1 and %d",
                       ENTITY_EVENTS_MAX);
    }
    if (b == NULL) {
        return put_external_events(c, &query, e);
    }
    int rc = broker_topic_info(b, bytes_str(query.topic), &topic, e);
    json_put_open(out, "events", '{');
    if (rc == 0 && indexed_events_put_local(&query, b, &topic, out)) {
        json_put_close(out, '}');
        return 0;
    }
    if (rc == 0) {
        rc = search_open(&s, b, &topic, &q, e);
    }
    json_put_open(out, "items", '[');
    for (bool more = rc == 0; more;) {
        rc = search_step(s, out, e);
        more =
            rc == 0 && !search_progress(s).idle && out->n < ENTITY_PAGE_BYTES && !http_abandoned(c);
    }
    json_put_close(out, ']');
    if (rc == 0) {
        search_put_state(s, out);
    }
    json_put_close(out, '}');
    search_free(s);
    return rc;
}

static int show_entity(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct state_query q = {.entity = bytes_str(http_text(c, "entity")),
                            .id = bytes_str(http_text(c, "id"))};
    struct buf *out = &c->answer.body;

    if (j->plan == NULL || plan_entity_find(j->plan, q.entity) < 0) {
        return err_set(e, LEAT_ENOTFOUND, "job %s declares no entity %.100s", hosted_job_name(j),
                       (const char *)q.entity.p);
    }
    int rc = hosted_job_ask(j, read_state, &q, e);
    if (rc == 0 && q.version == 0) {
        rc = err_set(e, LEAT_ENOTFOUND, "there is no %s %.250s", (const char *)q.entity.p,
                     (const char *)q.id.p);
    }
    if (rc == 0) {
        json_put_open(out, NULL, '{');
        json_put_bytes(out, "entity", q.entity);
        json_put_bytes(out, "id", q.id);
        json_put_int(out, "version", q.version);
        json_put_raw(out, "state", buf_bytes(&q.state));
        rc = put_events(c, j, &q, e);
        json_put_close(out, '}');
    }
    buf_deinit(&q.state);
    return rc;
}

const struct http_route route_entities = {
    .verb = "GET",
    .path = "/v1/jobs/:job/entities",
    .name = "list_entities",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "The entities that the job declares, with their commands and topics.",
    JOB_HANDLER(list_entities)};

const struct http_route route_entity = {
    .verb = "GET",
    .path = "/v1/jobs/:job/entities/:entity/*id",
    .name = "get_entity",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "The version and state of one entity, and a page of its events, newest first. If an "
               "external Kafka cluster cannot be read, `events` is null, with `events_why`.",
    .params = {{"limit", HTTP_INT, "the maximum number of events: 1 to 1000, by default 100",
                HTTP_OPTIONAL},
               {"after", HTTP_TEXT, "`events.next` of the previous page", HTTP_OPTIONAL}},
    JOB_HANDLER(show_entity)};
