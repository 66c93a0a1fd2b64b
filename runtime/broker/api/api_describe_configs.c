// SPDX-License-Identifier: Apache-2.0
//
// DescribeConfigs: every setting of a topic or of the broker, with the sources of its value.
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/api/location_settings.h"
#include "runtime/broker/api/node_view.h"

// Limit on the resources in one request, because a response is about a thousand times as large as
// its request. The limit is high enough to describe all topics and the broker at once.
// Limit DESCRIBED_MAX (Broker, count): Topics and brokers in one DescribeConfigs request. The
// remaining ones get 44 POLICY_VIOLATION.
#define DESCRIBED_MAX (TOPICS_MAX + 2)

static bool is_requested(const struct describe_configs_request_resource *in, const char *name)
{
    for (int32_t i = 0; i < in->configuration_keys.n; i++)
        if (bytes_eq_str(in->configuration_keys.items[i], name))
            return true;
    return in->configuration_keys.n <= 0;
}

// Returns the value in force. In a cluster, the number of nodes decides the replication factors and
// is a lower bound on the in-sync replicas.
static struct bytes value_in_force(struct request *r, const char *name, struct bytes value)
{
    int32_t n_nodes = node_view_count(r->broker), majority = n_nodes / 2 + 1;
    struct topic_config stored = {0};

    if (n_nodes <= 1)
        return value;
    if (strstr(name, ".replication.factor") != NULL)
        return bytes_str(arena_printf(&r->arena, "%d", n_nodes));
    if (strcmp(name, "transaction.state.log.min.isr") == 0 ||
        (strcmp(name, "min.insync.replicas") == 0 &&
         topic_config_set(&stored, bytes_str(name), value, NULL) == 0 &&
         stored.min_insync_replicas < majority))
        return bytes_str(arena_printf(&r->arena, "%d", majority));
    return value;
}

static void describe(struct request *r, const struct config_entry *entry,
                     const struct config_origins *o, struct describe_configs_response_config *out)
{
    const struct describe_configs_request *q = r->body;

    out->name = bytes_str(entry->name);
    out->value = value_in_force(r, entry->name, o->items[0].value);
    out->config_source = (int8_t)o->items[0].source;
    out->config_type = (int8_t)entry->type;
    out->documentation = q->include_documentation ? bytes_str(entry->about) : BYTES_NULL;
    if (!q->include_synonyms)
        return;
    API_ARRAY(r, out->synonyms, describe_configs_response_synonym, o->n);
    for (int i = 0; i < o->n; i++) {
        out->synonyms.items[i].name = bytes_str(o->items[i].name);
        out->synonyms.items[i].value = o->items[i].value;
        out->synonyms.items[i].source = (int8_t)o->items[i].source;
    }
}

// Removes the broker-level sources, since internal topics do not inherit broker settings.
static void origins_of_internal(struct config_origins *o)
{
    int own = o->items[0].source == CONFIG_SOURCE_TOPIC;

    o->items[own] = o->items[o->n - 1];
    o->n = own + 1;
}

static void describe_topic(struct request *r, const struct describe_configs_request_resource *in,
                           struct describe_configs_response_result *out)
{
    const struct topic *t = metadata_topic(&r->broker->metadata, in->resource_name);

    if (t == NULL) {
        out->error_code = api_no_topic_error(in->resource_name);
        out->error_message = bytes_str("no such topic");
        return;
    }
    out->configs.items =
        WIRE_NEW(&r->arena, describe_configs_response_config, topic_config_n_entries);
    for (size_t i = 0; i < topic_config_n_entries; i++) {
        const struct config_entry *entry = &topic_config_entries[i];
        struct config_origins o;

        if (!is_requested(in, entry->name))
            continue;
        o = broker_settings_topic_origins(r->broker, entry, t->settings, t->n_settings, &r->arena);
        if (entry->unlisted && o.items[0].source != CONFIG_SOURCE_TOPIC &&
            in->configuration_keys.n <= 0)
            continue;
        if (t->internal)
            origins_of_internal(&o);
        describe(r, entry, &o, &out->configs.items[out->configs.n++]);
    }
}

static void describe_locations(struct request *r,
                               const struct describe_configs_request_resource *in,
                               struct describe_configs_response_result *out)
{
    for (size_t i = 0; i < N_LOCATION_SETTINGS; i++) {
        struct location_setting s = location_setting(r, i);
        enum config_source source = s.value.n > 0 ? CONFIG_SOURCE_START : CONFIG_SOURCE_DEFAULT;
        struct config_origins o = {.items = {{s.entry.name, s.value, source}}, .n = 1};

        if (!is_requested(in, s.entry.name))
            continue;
        out->configs.items[out->configs.n].read_only = true;
        describe(r, &s.entry, &o, &out->configs.items[out->configs.n++]);
    }
}

static void describe_server(struct request *r, const struct describe_configs_request_resource *in,
                            struct describe_configs_response_result *out)
{
    struct config_entry entry;
    enum config_source scope;
    struct err e;
    size_t n = N_LOCATION_SETTINGS;

    if (broker_settings_scope(r->broker, in->resource_name, &scope, &e) < 0) {
        out->error_code = KAFKA_INVALID_REQUEST;
        out->error_message = api_text(r, &e);
        return;
    }
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        n += is_requested(in, entry.name);
    out->configs.items = WIRE_NEW(&r->arena, describe_configs_response_config, n);
    for (size_t i = 0; broker_settings_next(&i, &entry);) {
        struct config_origins o;

        if (!is_requested(in, entry.name))
            continue;
        o = broker_settings_origins(r->broker, &entry, scope, &r->arena);
        out->configs.items[out->configs.n].read_only = entry.fixed || entry.at_start;
        describe(r, &entry, &o, &out->configs.items[out->configs.n++]);
    }
    if (scope == CONFIG_SOURCE_NODE)
        describe_locations(r, in, out);
}

void api_describe_configs(struct request *r)
{
    const struct describe_configs_request *q = r->body;
    struct describe_configs_response *res = WIRE_NEW(&r->arena, describe_configs_response, 1);

    API_ARRAY(r, res->results, describe_configs_response_result, q->resources.n);
    for (int32_t i = 0; i < q->resources.n; i++) {
        const struct describe_configs_request_resource *in = &q->resources.items[i];
        struct describe_configs_response_result *out = &res->results.items[i];

        out->resource_type = in->resource_type;
        out->resource_name = in->resource_name;
        out->error_code = permission_check_config(r, in->resource_type, in->resource_name);
        if (out->error_code != KAFKA_OK) {
            out->error_message = permission_message(r);
        } else if (i >= DESCRIBED_MAX) {
            out->error_code = KAFKA_POLICY_VIOLATION;
            out->error_message = bytes_str("too many resources for one response");
        } else if (in->resource_type == RESOURCE_TOPIC) {
            describe_topic(r, in, out);
        } else if (in->resource_type == RESOURCE_BROKER) {
            describe_server(r, in, out);
        } else {
            out->error_code = KAFKA_INVALID_REQUEST;
            out->error_message = bytes_str("only topic and broker settings are supported");
        }
    }
    request_reply(r, res);
}
