// SPDX-License-Identifier: Apache-2.0
//
// /v1/topics: lists the embedded broker's topics with their sizes, settings and consumers, and
// creates, changes and deletes them.
#include "projections/jobfile.h"
#include "runtime/api/broker_call.h"
#include "runtime/base/array.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/limits.h"
#include "runtime/client/kafka/client.h"
#include "runtime/engine/input/input.h"
#include "runtime/record/json_put.h"
#include "runtime/wire/messages.h"

enum { EFFORT = DESCRIBE_OPEN | DESCRIBE_TIMES, CHANGE_MS = 20000 };
enum { WIRE_RESOURCE_TOPIC = 2, OPERATION_SET = 0, OPERATION_DELETE = 1 };

// --- consumers: jobs and groups ---

struct job_input {
    size_t job;
    struct uuid topic;
    int32_t partition;
    int64_t next;
};

// A group that reads a topic, with its offsets there.
struct group_reader {
    struct bytes id;
    const struct describe_offset *first, *end;
    struct group_reader *next; // the topic's next group, in the order of their ids
};

struct topic_consumers {
    struct describe_groups *groups;
    struct hashmap readers;   // the first struct group_reader of each topic id
    struct hosted_job **jobs; // references to the server's jobs, released by consumers_deinit
    size_t n_jobs;
    struct job_input *inputs;
    size_t n_inputs, cap_inputs;
    bool *known; // for each job: whether its offsets could be read
};

static int add_input(void *arg, const struct jobfile_input *in)
{
    struct topic_consumers *a = arg;
    struct job_input at = {a->n_jobs, in->topic_id, in->partition, in->next};

    ARRAY_PUSH(a->inputs, a->n_inputs, a->cap_inputs, at);
    return 0;
}

static struct bytes id_bytes(const struct uuid *id)
{
    return bytes_of(id->b, sizeof id->b);
}

// Puts the group at the front of the readers of each of its topics.
static void index_group(struct topic_consumers *a, const struct described_group *g,
                        struct arena *arena)
{
    struct group_reader *r = NULL;

    for (const struct describe_offset *o = g->offsets; o < g->offsets + g->n_offsets; o++) {
        if (r == NULL || !uuid_eq(r->first->topic_id, o->topic_id)) {
            r = arena_alloc(arena, sizeof *r);
            *r = (struct group_reader){.id = g->id, .first = o};
            r->next = hashmap_put(&a->readers, id_bytes(&o->topic_id), r);
        }
        r->end = o + 1;
    }
}

static int gather_groups(struct broker_call *d, const struct broker_topic *topics, size_t n,
                         struct topic_consumers *a, struct err *e)
{
    struct bytes *names = arena_alloc(d->arena, n * sizeof *names);

    for (size_t i = 0; i < n; i++)
        names[i] = bytes_str(topics[i].name);
    int rc = describe_groups_reading(d->broker, names, n, &a->groups, e);

    for (size_t i = rc == 0 ? a->groups->n : 0; i-- > 0;)
        index_group(a, &a->groups->groups[i], d->arena);
    return rc;
}

// Adds the offsets of each shard of a job. Returns false if one of them cannot be read here.
static bool add_inputs_of_shards(struct broker_call *d, const struct hosted_job *first,
                                 struct topic_consumers *a, struct err *e)
{
    bool known = first->db != NULL && jobfile_inputs(first->db, add_input, a, e) == 0;

    for (int i = 1; known && first->plan != NULL && i < first->plan->shard.count; i++) {
        struct hosted_job *j = server_shard(api_server(d->call), hosted_job_name(first), i);

        known = j != NULL && j->db != NULL && jobfile_inputs(j->db, add_input, a, e) == 0;
        hosted_job_release(j);
    }
    return known;
}

// Finds the jobs and groups that read any of the topics.
static int consumers_gather(struct broker_call *d, const struct broker_topic *topics,
                            size_t n_topics, struct topic_consumers *a, struct err *e)
{
    const char **names;
    size_t n = api_job_names(d->call, &names);

    *a = (struct topic_consumers){.jobs = arena_alloc(d->arena, n * sizeof(struct hosted_job *)),
                                  .known = arena_alloc(d->arena, n * sizeof *a->known)};
    for (size_t i = 0; i < n; i++) {
        struct hosted_job *j = server_job(api_server(d->call), names[i]);

        if (j == NULL)
            continue;
        a->known[a->n_jobs] = add_inputs_of_shards(d, j, a, e);
        a->jobs[a->n_jobs++] = j;
    }
    return gather_groups(d, topics, n_topics, a, e);
}

static void consumers_deinit(struct topic_consumers *a)
{
    for (size_t i = 0; i < a->n_jobs; i++)
        hosted_job_release(a->jobs[i]);
    heap_free(a->inputs);
    hashmap_deinit(&a->readers);
    describe_groups_free(a->groups);
}

// Writes a reader's fields as a JSON object, which the caller closes.
static void put_reader(struct broker_call *d, const char *kind, struct bytes name, struct lag lag)
{
    json_put_open(d->out, NULL, '{');
    json_put_text(d->out, "kind", kind);
    json_put_bytes(d->out, "name", name);
    lag_put(lag, d->out);
}

static void put_job(struct broker_call *d, const struct topic_consumers *a, size_t job,
                    const struct broker_topic *t)
{
    int64_t *next = arena_zalloc(d->arena, (size_t)t->n_partitions * sizeof *next);
    bool *seen = arena_zalloc(d->arena, (size_t)t->n_partitions * sizeof *seen);
    struct lag lag = a->known[job] ? (struct lag){0, 0} : (struct lag){-1, -1};

    for (size_t i = 0; i < a->n_inputs; i++) {
        const struct job_input *in = &a->inputs[i];

        if (in->job != job || !uuid_eq(in->topic, t->id) ||
            broker_call_check_partition(t, in->partition, NULL) != 0)
            continue;
        if (!seen[in->partition] || in->next < next[in->partition]) // the slowest shard counts
            next[in->partition] = in->next;
        seen[in->partition] = true;
    }
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct describe_partition p = describe_partition(d->broker, t->id, i, next[i], EFFORT);

        lag_add(&lag, &p);
    }
    put_reader(d, "job", bytes_str(hosted_job_name(a->jobs[job])), lag);
    json_put_bool(d->out, "stops_at_new_partition",
                  inputs_stop_at_new_partition(a->jobs[job]->plan));
    json_put_close(d->out, '}');
}

static void put_group(struct broker_call *d, const struct group_reader *r)
{
    struct lag lag = {0, 0};

    if (!caller_may(d->call->caller, PERMIT_DESCRIBE_GROUP, r->id))
        return;
    for (const struct describe_offset *o = r->first; o < r->end; o++)
        lag_add_offset(&lag, d->broker, o);
    put_reader(d, "group", r->id, lag);
    json_put_close(d->out, '}');
}

// --- reading ---

static void put_partition(int32_t index, const struct describe_partition *p, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_int(out, "partition", index);
    json_put_count(out, "start", p->start);
    json_put_count(out, "stable", p->stable);
    json_put_count(out, "end", p->end);
    json_put_count(out, "bytes", p->bytes);
    json_put_time(out, "oldest", p->oldest_ms);
    json_put_bool(out, "stopped", p->stopped || p->end < 0);
    json_put_close(out, '}');
}

static void put_sizes(struct broker_call *d, const struct broker_topic *t, bool each)
{
    int64_t records = 0, removed = 0, bytes = 0, oldest = INT64_MAX;
    bool known = true;

    if (each)
        json_put_open(d->out, "offsets", '[');
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct describe_partition p = describe_partition(d->broker, t->id, i, 0, EFFORT);

        known &= p.end >= 0;
        records += p.end - p.start;
        removed += p.start;
        bytes += p.bytes;
        if (p.oldest_ms != INT64_MIN && p.oldest_ms < oldest)
            oldest = p.oldest_ms;
        if (each)
            put_partition(i, &p, d->out);
    }
    if (each)
        json_put_close(d->out, ']');
    json_put_count(d->out, "records", known ? records : -1);
    json_put_count(d->out, "removed", known ? removed : -1);
    json_put_count(d->out, "bytes", known ? bytes : -1);
    json_put_time(d->out, "oldest", oldest);
}

// Writes a topic's fields as a JSON object, which the caller closes.
static void put_topic(struct broker_call *d, const struct broker_topic *t,
                      const struct topic_consumers *a, bool each)
{
    bool deletes = t->config.cleanup_policy & CLEANUP_DELETE;

    json_put_open(d->out, NULL, '{');
    json_put_text(d->out, "topic", t->name);
    json_put_int(d->out, "partitions", t->n_partitions);
    put_sizes(d, t, each);
    json_put_count(d->out, "retention_ms", deletes ? t->config.retention_ms : -1);
    json_put_count(d->out, "retention_bytes", deletes ? t->config.retention_bytes : -1);
    json_put_bool(d->out, "compacted", t->config.cleanup_policy & CLEANUP_COMPACT);
    json_put_open(d->out, "readers", '[');
    for (size_t i = 0; i < a->n_jobs; i++)
        if (a->jobs[i]->plan != NULL && plan_reads(a->jobs[i]->plan, bytes_str(t->name)))
            put_job(d, a, i, t);
    for (const struct group_reader *r = hashmap_get(&a->readers, id_bytes(&t->id)); r != NULL;
         r = r->next)
        put_group(d, r);
    json_put_close(d->out, ']');
}

// Finds the topics of the requested page, and one more if the list continues. Returns their number.
static size_t find_page(struct broker_call *d, struct broker_topic **out)
{
    struct bytes after = bytes_str(http_text(d->call, "after"));
    size_t wanted = d->call->limit + 1, n = 0, n_read = wanted;

    *out = arena_alloc(d->arena, wanted * sizeof **out);
    while (n < wanted && n_read == wanted) {
        struct broker_topic *read;

        n_read = describe_topics_page(d->broker, after, wanted, d->arena, &read);
        for (size_t i = 0; i < n_read && n < wanted; i++) {
            after = bytes_str(read[i].name);
            if (!read[i].internal && caller_may_describe_topic(d->call->caller, read[i].name))
                (*out)[n++] = read[i];
        }
    }
    return n;
}

static int list(struct broker_call *d, struct err *e)
{
    struct broker_topic *page;
    size_t n_found = find_page(d, &page), n = n_found - (n_found > d->call->limit);
    struct topic_consumers a;
    int rc = consumers_gather(d, page, n, &a, e);

    json_put_open(d->out, NULL, '{');
    json_put_open(d->out, "items", '[');
    for (size_t i = 0; i < n && rc == 0; i++) {
        put_topic(d, &page[i], &a, false);
        json_put_close(d->out, '}');
    }
    json_put_close(d->out, ']');
    json_put_text(d->out, "next", n < n_found ? page[n - 1].name : NULL);
    json_put_close(d->out, '}');
    consumers_deinit(&a);
    return rc;
}

static int put_settings(struct broker_call *d, struct err *e)
{
    struct describe_configs_request_resource topic = {.resource_type = WIRE_RESOURCE_TOPIC,
                                                      .resource_name = bytes_str(d->topic.name),
                                                      .configuration_keys.n = -1};
    struct describe_configs_request q = {.resources = {1, &topic}};
    struct describe_configs_response res;

    if (!caller_may(d->call->caller, PERMIT_DESCRIBE_CONFIGS, topic.resource_name)) {
        json_put_raw(d->out, "settings", BYTES_LIT("[]"));
        return 0;
    }
    TRY(broker_call_send(d, WIRE_DESCRIBE_CONFIGS, 4, &q, &res, e));
    json_put_open(d->out, "settings", '[');
    for (int32_t i = 0; i < res.results.items->configs.n; i++) {
        const struct describe_configs_response_config *c = &res.results.items->configs.items[i];

        json_put_open(d->out, NULL, '{');
        json_put_bytes(d->out, "setting", c->name);
        json_put_bytes(d->out, "value", c->value);
        json_put_text(d->out, "source", kafka_setting_source(c->config_source));
        json_put_close(d->out, '}');
    }
    json_put_close(d->out, ']');
    return broker_call_error(res.results.items->error_code, res.results.items->error_message, e);
}

static int show(struct broker_call *d, struct err *e)
{
    struct topic_consumers a;
    int rc = consumers_gather(d, &d->topic, 1, &a, e);

    if (rc == 0) {
        put_topic(d, &d->topic, &a, true);
        rc = put_settings(d, e);
        json_put_close(d->out, '}');
    }
    consumers_deinit(&a);
    return rc;
}

// --- changing ---

// The changes that a request body asks for. A null value restores the default of a setting.
struct topic_request {
    int32_t n_partitions; // 0: the request names no partition count
    struct create_topics_request_config *settings;
    int32_t n_settings;
};

static int read_request(struct broker_call *d, struct topic_request *w, struct err *e)
{
    struct value all = http_member(d->call, "settings"), n = http_member(d->call, "partitions"), v;
    struct value_iter it;
    struct bytes name;
    int rc = 0;

    *w = (struct topic_request){.settings =
                                    arena_alloc(d->arena, value_count(&all) * sizeof *w->settings)};
    if (n.type == VALUE_INT && (n.i < 1 || n.i > PARTITIONS_PER_TOPIC_MAX))
        return err_set(e, LEAT_EINVAL, "a topic must have 1 to %d partitions",
                       PARTITIONS_PER_TOPIC_MAX);
    if (n.type == VALUE_INT)
        w->n_partitions = (int32_t)n.i;
    if (value_is_nil(&all))
        return 0;
    value_iter_init(&it, &all, d->arena);
    while (rc == 0 && (rc = value_iter_next(&it, &name, &v, e)) == 1) {
        w->settings[w->n_settings].name = name;
        rc = broker_call_scalar(d, name, &v, &w->settings[w->n_settings++].value, e);
    }
    return rc;
}

static int show_updated(struct broker_call *d, struct err *e)
{
    int rc = broker_call_find_topic(d, http_text(d->call, "topic"), &d->topic, e);

    return err_wrap(e, rc != 0 ? rc : show(d, e), "the change was applied, but cannot be shown");
}

static int create(struct broker_call *d, struct err *e)
{
    struct topic_request w;
    int rc = read_request(d, &w, e);
    struct create_topics_request_topic topic = {.name = http_member(d->call, "topic").s,
                                                .num_partitions =
                                                    w.n_partitions > 0 ? w.n_partitions : 1,
                                                .replication_factor = -1,
                                                .configs = {w.n_settings, w.settings}};
    struct create_topics_request q = {.topics = {1, &topic}, .timeout_ms = CHANGE_MS};
    struct create_topics_response res;

    if (rc == 0)
        rc = broker_call_send(d, WIRE_CREATE_TOPICS, 5, &q, &res, e);
    if (rc == 0)
        rc = broker_call_error(res.topics.items->error_code, res.topics.items->error_message, e);
    return rc != 0 ? rc : show_updated(d, e);
}

static int configure(struct broker_call *d, const struct topic_request *w, struct err *e)
{
    struct incremental_alter_configs_request_config *all =
        WIRE_NEW(d->arena, incremental_alter_configs_request_config, (size_t)w->n_settings);
    struct incremental_alter_configs_request_resource topic = {.resource_type = WIRE_RESOURCE_TOPIC,
                                                               .resource_name =
                                                                   bytes_str(d->topic.name),
                                                               .configs = {w->n_settings, all}};
    struct incremental_alter_configs_request q = {.resources = {1, &topic}};
    struct incremental_alter_configs_response res;

    for (int32_t i = 0; i < w->n_settings; i++) {
        all[i].name = w->settings[i].name;
        all[i].value = w->settings[i].value;
        all[i].config_operation = bytes_is_null(all[i].value) ? OPERATION_DELETE : OPERATION_SET;
    }
    TRY(broker_call_send(d, WIRE_INCREMENTAL_ALTER_CONFIGS, 1, &q, &res, e));
    return broker_call_error(res.responses.items->error_code, res.responses.items->error_message,
                             e);
}

static int grow(struct broker_call *d, int32_t n_partitions, struct err *e)
{
    struct create_partitions_request_topic topic = {
        .name = bytes_str(d->topic.name), .count = n_partitions, .assignments.n = -1};
    struct create_partitions_request q = {.topics = {1, &topic}, .timeout_ms = CHANGE_MS};
    struct create_partitions_response res;

    TRY(broker_call_send(d, WIRE_CREATE_PARTITIONS, 3, &q, &res, e));
    return broker_call_error(res.results.items->error_code, res.results.items->error_message, e);
}

static int change(struct broker_call *d, struct err *e)
{
    struct topic_request w;

    TRY(read_request(d, &w, e));
    if ((w.n_settings > 0) == (w.n_partitions > 0))
        return err_set(e, LEAT_EINVAL, "give either settings or a number of partitions");
    if (!http_require(d->call, w.n_settings > 0 ? PERMIT_ALTER_CONFIGS : PERMIT_ALTER_TOPIC,
                      bytes_str(d->topic.name)))
        return LEAT_EINVAL;
    if (w.n_settings > 0)
        TRY(configure(d, &w, e));
    else if (w.n_partitions != d->topic.n_partitions)
        TRY(grow(d, w.n_partitions, e));
    return show_updated(d, e);
}

static int drop(struct broker_call *d, struct err *e)
{
    struct bytes name = bytes_str(d->topic.name);
    struct delete_topics_request q = {.topic_names = {1, &name}, .timeout_ms = CHANGE_MS};
    struct delete_topics_response res;

    TRY(broker_call_send(d, WIRE_DELETE_TOPICS, 5, &q, &res, e));
    json_put_open(d->out, NULL, '{');
    json_put_text(d->out, "deleted", d->topic.name);
    json_put_close(d->out, '}');
    return broker_call_error(res.responses.items->error_code, res.responses.items->error_message,
                             e);
}

// --- routes ---

const struct http_route route_topics = {
    .verb = "GET",
    .path = "/v1/topics",
    .name = "list_topics",
    .scope = SCOPE_READ,
    .permission = PERMIT_FILTERED,
    .summary = "Lists the topics with their sizes, retention and consumers. With `--kafka`, the "
               "routes below `/v1/topics` return 501.",
    .list = true,
    BROKER_HANDLER(list)};

const struct http_route route_topic = {
    .verb = "GET",
    .path = "/v1/topics/:topic",
    .name = "get_topic",
    .scope = SCOPE_READ,
    .permission = PERMIT_DESCRIBE_TOPIC,
    .summary = "Shows a topic with the offsets of its partitions, its settings and its consumers.",
    BROKER_HANDLER(show)};

const struct http_route route_topic_create = {
    .verb = "POST",
    .path = "/v1/topics",
    .name = "create_topic",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_CREATE_TOPIC,
    .summary = "Creates a topic and returns it.",
    .members = {{"topic", HTTP_TEXT, "the topic's name", HTTP_REQUIRED},
                {"partitions", HTTP_INT, "the number of partitions (default: 1)", HTTP_OPTIONAL},
                {"settings", HTTP_OBJECT, "settings by Kafka's names", HTTP_OPTIONAL}},
    BROKER_HANDLER(create)};

const struct http_route route_topic_change = {
    .verb = "PATCH",
    .path = "/v1/topics/:topic",
    .name = "change_topic",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_DESCRIBE_TOPIC,
    .summary = "Changes settings of a topic or adds partitions, and returns the topic.",
    .members = {{"partitions", HTTP_INT, "the new number of partitions", HTTP_OPTIONAL},
                {"settings", HTTP_OBJECT, "settings by Kafka's names; null restores a default",
                 HTTP_OPTIONAL}},
    BROKER_HANDLER(change)};

const struct http_route route_topic_delete = {.verb = "DELETE",
                                              .path = "/v1/topics/:topic",
                                              .name = "delete_topic",
                                              .scope = SCOPE_ADMIN,
                                              .permission = PERMIT_DELETE_TOPIC,
                                              .summary = "Deletes a topic with all its records.",
                                              BROKER_HANDLER(drop)};
