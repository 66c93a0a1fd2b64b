// SPDX-License-Identifier: Apache-2.0
//
// /v1/schemas: a read-only view of the schema registry for the web console, which cannot call the
// registry's own port. It adds what only the server knows: the topics, jobs and groups of a
// subject. A subject may contain slashes, so its path parameter accepts them too.
//
// A consumer group counts as affected if it has offsets in a topic for which a job uses the
// subject, or in the topic after which the subject is named.
#include "runtime/api/route_helpers.h"
#include "runtime/jobs/broker_backend.h"
#include "runtime/server/registry/schema_change_job_impact.h"
#include "runtime/registry/schema_review.h"
#include "runtime/broker/describe_topics_groups.h"
#include "runtime/http/pagination_cursor.h"
#include "runtime/http/schema_registry_route.h"
#include "runtime/record/json_get.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/record/json_put.h"
#include "runtime/registry/schema_registry.h"
#include "runtime/schema/schema_lookup_blocking.h"
#include "runtime/schema/subject_topic.h"
#include "runtime/base/array.h"
#include "runtime/base/limits.h"

// Sends a request to the embedded registry, as remote_perform does to an external one.
static int request_embedded(void *call, const struct remote_request *q, struct arena *a,
                            struct remote_response *out, struct err *e)
{
    char *query = arena_strdup(a, q->path), *path = strsep(&query, "?");
    struct registry_request request = {q->method != NULL ? q->method : "GET", path, query, q->body};
    struct registry_viewer viewer = http_registry_viewer(call);
    struct registry_reply reply;

    registry_call_as(server_registry(api_server(call)), &request, &viewer, a, &reply);
    *out = (struct remote_response){.status = reply.status,
                                    .body = reply.body,
                                    .error_code = reply.error_code,
                                    .message = reply.message != NULL ? reply.message : ""};
    if (reply.status == 200)
        return value_decode(FORMAT_JSON, reply.body, a, &out->json, e);
    int code = reply.status == 404   ? LEAT_ENOTFOUND
               : reply.status == 422 ? LEAT_EINVAL
                                     : LEAT_ECONNECT;

    return err_set(e, code, "%s", out->message);
}

struct registry_handler {
    int (*work)(struct http_call *c, struct rest_client *k, struct err *e);
};
#define REGISTRY_HANDLER(work) .handle = serve, .arg = (&(const struct registry_handler){work})

static void serve(struct http_call *c)
{
    const struct registry_handler *handler = c->route->arg;
    struct server *s = api_server(c);
    struct catalog_blocking room;
    struct rest_client k = rest_client_of_remote(
        server_remote(s), catalog_blocking_init(&room, server_catalog(s)), &c->arena);
    struct err e = {0};

    if (k.registry == NULL) {
        k.send = request_embedded;
        k.registry = c;
    }
    k.viewer = http_registry_viewer(c);
    if (handler->work(c, &k, &e) != 0 && !c->answer.problem)
        http_answer_failed(&c->answer, &e);
}

// --- who uses a subject ---

struct name {
    const char *text;
    struct name *next;
};

struct users {
    struct name *topics, *jobs; // the topics and jobs that use the subject, sorted by name
};

static void add_name(struct name **list, const char *text, struct arena *a)
{
    while (*list != NULL && strcmp((*list)->text, text) < 0)
        list = &(*list)->next;
    if (*list != NULL && strcmp((*list)->text, text) == 0)
        return;
    struct name *added = arena_alloc(a, sizeof *added);

    *added = (struct name){arena_strdup(a, text), *list};
    *list = added;
}

// Adds the topic that the subject is named after, by the convention TOPIC-value or TOPIC-key.
static void add_topic_by_name(struct http_call *c, const char *subject, struct users *u)
{
    struct broker *broker = server_home(api_server(c))->broker;
    struct bytes topic = subject_topic(bytes_str(subject));
    struct broker_topic t;

    if (broker != NULL && !bytes_is_null(topic) &&
        broker_topic_info(broker, topic, &t, NULL) == 0 &&
        caller_may_describe_topic(c->caller, t.name))
        add_name(&u->topics, t.name, &c->arena);
}

// Returns the topic that a plan node reads or writes with this schema subject, or NULL.
static const char *topic_with(const struct plan_node *n, const char *subject)
{
    for (int k = 0; k < PLAN_SCHEMAS && plan_node_schema(n, k) != NULL; k++)
        if (bytes_eq_str(bytes_str(plan_node_schema(n, k)->name), subject))
            return n->kind == NODE_TO       ? n->to.topic
                   : n->kind == NODE_SOURCE ? n->source.topic
                                            : n->id;
    return NULL;
}

static struct users users_of(struct http_call *c, const char *subject)
{
    struct users u = {0};
    struct hosted_job **jobs;
    size_t n = server_jobs_lock(api_server(c), &jobs);

    for (size_t i = 0; i < n; i++) {
        const struct plan *p = jobs[i]->plan;

        for (int k = 0; p != NULL && k < p->n_nodes; k++) {
            const char *topic = topic_with(&p->nodes[k], subject);

            if (topic == NULL)
                continue;
            if (caller_may_describe_topic(c->caller, topic))
                add_name(&u.topics, topic, &c->arena);
            if (api_sees_job(c, jobs[i]))
                add_name(&u.jobs, p->job, &c->arena);
        }
    }
    server_jobs_unlock(api_server(c));
    add_topic_by_name(c, subject, &u);
    return u;
}

static void put_names(const char *member, const struct name *list, struct buf *out)
{
    json_put_open(out, member, '[');
    for (; list != NULL; list = list->next)
        json_put_text(out, NULL, list->text);
    json_put_close(out, ']');
}

static void put_users(struct http_call *c, const char *subject)
{
    struct users u = users_of(c, subject);

    put_names("topics", u.topics, &c->answer.body);
    put_names("jobs", u.jobs, &c->answer.body);
}

static bool group_reads(const struct described_group *g, const char *topic)
{
    for (size_t i = 0; i < g->n_offsets; i++)
        if (strcmp(g->offsets[i].topic, topic) == 0)
            return true;
    return false;
}

static int find_readers(struct broker *broker, const struct name *topics,
                        struct describe_groups **out)
{
    struct bytes *names = NULL;
    size_t n = 0, cap = 0;

    for (; topics != NULL; topics = topics->next)
        ARRAY_PUSH(names, n, cap, bytes_str(topics->text));
    int rc = describe_groups_reading(broker, names, n, out, NULL);

    heap_free(names);
    return rc;
}

// Writes the groups that read the subject's topics; null on an external cluster or after an error.
static void put_groups(struct http_call *c, const char *subject)
{
    struct broker *broker = server_home(api_server(c))->broker;
    struct buf *out = &c->answer.body;
    const struct name *topics = users_of(c, subject).topics;
    struct describe_groups *all;

    if (broker == NULL || find_readers(broker, topics, &all) != 0) {
        json_put_text(out, "groups", NULL);
        return;
    }
    json_put_open(out, "groups", '[');
    for (const struct name *t = topics; t != NULL; t = t->next) {
        for (const struct described_group *g = all->groups; g < all->groups + all->n; g++) {
            if (!group_reads(g, t->text) || !caller_may(c->caller, PERMIT_DESCRIBE_GROUP, g->id))
                continue;
            json_put_open(out, NULL, '{');
            json_put_bytes(out, "group", g->id);
            json_put_text(out, "topic", t->text);
            json_put_close(out, '}');
        }
    }
    json_put_close(out, ']');
    describe_groups_free(all);
}

static int list(struct http_call *c, struct rest_client *k, struct err *e)
{
    struct bytes after = http_after(c);
    struct buf *out = &c->answer.body;
    const char **names;
    int rc = rest_client_subjects(k, &names, e);

    while (*names != NULL && !bytes_is_null(after) && bytes_cmp(bytes_str(*names), after) <= 0)
        names++;
    json_put_open(out, NULL, '{');
    json_put_open(out, "items", '[');
    for (size_t n = 0; rc == 0 && *names != NULL && n < c->limit; n++, names++) {
        size_t before = out->n;

        if (http_abandoned(c))
            return err_set(e, LEAT_ECANCELED, "the client has disconnected");
        json_put_open(out, NULL, '{');
        rc = rest_client_put_summary(k, *names, out, e);
        put_users(c, *names);
        json_put_close(out, '}');
        if (rc == LEAT_ENOTFOUND) {
            out->n = before;
            rc = 0;
        }
    }
    json_put_close(out, ']');
    http_cursor_put(out, rc == 0 && *names != NULL ? bytes_str(names[-1]) : BYTES_NULL);
    json_put_close(out, '}');
    return rc;
}

const struct http_route route_schemas = {
    .verb = "GET",
    .path = "/v1/schemas",
    .name = "list_schemas",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Lists the subjects of the schema registry with their versions and compatibility "
               "mode, and the topics and jobs that use them.",
    .list = true,
    REGISTRY_HANDLER(list)};

// --- one subject ---

static int fetch(struct http_call *c, struct rest_client *k, const char *parameter,
                 struct rest_client_schema *out, struct err *e)
{
    const char *subject = http_text(c, "subject");
    int64_t version = http_int(c, parameter, CATALOG_LATEST);

    if (version != CATALOG_LATEST && (version < 1 || version > INT32_MAX))
        return err_set(e, LEAT_EINVAL, "%s must be a number from 1 to %d", parameter, INT32_MAX);
    return rest_client_explain(k, subject,
                               rest_client_version(k, subject, (int32_t)version, out, e), e);
}

// Writes the schema version in the URL parameter `against`, and its differences from `shown`.
// Differences are left out for a Protobuf schema that leat cannot parse.
static int put_against(struct http_call *c, struct rest_client *k,
                       const struct rest_client_schema *shown, struct err *e)
{
    struct buf *out = &c->answer.body;
    const struct schema *older, *newer;
    struct rest_client_schema other;

    TRY(fetch(c, k, "against", &other, e));
    json_put_open(out, "against", '{');
    rest_client_put_schema(&other, out);
    json_put_close(out, '}');
    int rc = rest_client_parse(k, &other, &older, e);
    if (rc == 0)
        rc = rest_client_parse(k, shown, &newer, e);
    if (rc == 0)
        review_put_changes(older, newer, &c->arena, out);
    if (other.kind != SCHEMA_PROTOBUF && shown->kind != SCHEMA_PROTOBUF)
        return rc;
    return rc == LEAT_EUNSUPPORTED || rc == LEAT_EINVAL ? 0 : rc;
}

static int show(struct http_call *c, struct rest_client *k, struct err *e)
{
    struct buf *out = &c->answer.body;
    struct rest_client_subject subject;
    struct rest_client_schema shown;

    TRY(fetch(c, k, "version", &shown, e));
    int rc = rest_client_subject(k, http_text(c, "subject"), &subject, e);
    if (rc != 0)
        return rc;
    json_put_open(out, NULL, '{');
    rest_client_put_subject(&subject, out);
    rest_client_put_schema(&shown, out);
    put_users(c, subject.name);
    if (http_int(c, "against", INT64_MIN) != INT64_MIN)
        rc = put_against(c, k, &shown, e);
    json_put_close(out, '}');
    return rc;
}

const struct http_route route_schema = {
    .verb = "GET",
    .path = "/v1/schemas/*subject",
    .name = "get_schema",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_SUBJECT,
    .summary = "Shows a version of a subject, and how it differs from another.",
    .params = {{"version", HTTP_INT, "the version to show (default: the latest)", HTTP_OPTIONAL},
               {"against", HTTP_INT, "an older version to compare it with", HTTP_OPTIONAL}},
    REGISTRY_HANDLER(show)};

// Checks that the caller may read each version that a schema refers to.
static bool may_read_references(struct http_call *c, const struct value *references)
{
    struct registry *embedded = server_registry(api_server(c));
    struct registry_viewer viewer = http_registry_viewer(c);
    struct value_iter it;
    struct value reference;
    struct bytes name;

    if (value_is_nil(references) || caller_sees_all(c->caller))
        return true;
    value_iter_init(&it, references, &c->arena);
    for (int i = 0; value_iter_next(&it, &name, &reference, NULL) == 1; i++) {
        struct bytes subject = bytes_str(json_get_text(&reference, "subject", "", &c->arena));
        struct value version = json_get(&reference, "version", &c->arena);

        if (registry_viewer_sees(&viewer, subject) ||
            (embedded != NULL && i < SCHEMA_PARTS_MAX && version.type == VALUE_INT &&
             version.i > 0 && version.i <= INT32_MAX &&
             registry_references_reach(embedded, &viewer, subject, (int32_t)version.i)))
            continue;
        if (!http_require(c, PERMIT_READ_SUBJECT, subject))
            return false;
    }
    return true;
}

static int check(struct http_call *c, struct rest_client *k, struct err *e)
{
    const char *subject = http_text(c, "subject"), *type = http_text(c, "type");
    struct rest_client_schema draft = {.text = http_member(c, "schema").s,
                                       .references = http_member(c, "references")};
    struct impact impact = {.caller = c->caller, .findings.arena = &c->arena};
    struct buf *out = &c->answer.body;
    struct review r;
    int rc = type != NULL ? rest_client_kind(bytes_str(type), &draft.kind, e) : 0;

    if (!may_read_references(c, &draft.references))
        return LEAT_EINVAL;
    if (subject[0] == 0)
        return err_set(e, LEAT_EINVAL, "the subject is empty");
    if (rc == 0)
        rc = review_remote(&r, k, subject, &draft, e);
    if (rc != 0)
        return rc;
    impact_of_schema(api_server(c), subject, r.next, true, &impact);
    review_add_readers(&r, &impact.findings);
    json_put_open(out, NULL, '{');
    review_put(&r, out);
    json_put_open(out, "jobs", '[');
    for (size_t i = 0; i < impact.n_jobs; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "job", impact.jobs[i].job);
        json_put_bool(out, "breaks", impact.jobs[i].breaks);
        json_put_text(out, "outcome", impact.jobs[i].outcome);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    put_groups(c, subject);
    json_put_close(out, '}');
    return 0;
}

const struct http_route route_schema_check = {
    .verb = "POST",
    .path = "/v1/schemas/*subject/check",
    .name = "check_schema",
    .scope = SCOPE_READ,
    .permission = PERMIT_WRITE_SUBJECT,
    .summary = "Reports what a schema would change in a subject, whether it would be rejected, and "
               "which jobs and groups it affects. It registers nothing.",
    .members = {{"schema", HTTP_TEXT, "the text of the schema", HTTP_REQUIRED},
                {"type", HTTP_TEXT, "AVRO (the default), JSON or PROTOBUF", HTTP_OPTIONAL},
                {"references", HTTP_ARRAY, "objects with `name`, `subject` and `version`",
                 HTTP_OPTIONAL}},
    REGISTRY_HANDLER(check)};
