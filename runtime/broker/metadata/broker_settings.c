// SPDX-License-Identifier: Apache-2.0
//
// The table `entries` holds the broker's own settings, sorted by name. broker_settings_next adds
// the topic defaults from topic_config.c. If several settings share a field, the later one wins:
// log.retention.ms overrides .minutes, which overrides .hours.
#include "runtime/broker/metadata/broker_settings.h"

#include <stdio.h>

#include "runtime/base/diagnostic.h"
#include "runtime/base/heap.h"
#include "runtime/base/lock_assertions.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/base/trace.h"
#include "runtime/broker/core.h"

#define FIELD(name) CONFIG_FIELD(struct broker_config, name)
#define MINUTES .unit_ms = 60000
#define HOURS .unit_ms = 3600000

static const struct config_entry entries[] = {
    {"auto.create.topics.enable", CONFIG_BOOLEAN, "false", FIELD(auto_create),
     .about = "Whether an unknown topic is created when a client requests it. True under "
              "`leat run`."},
    {"broker.id", CONFIG_INT, "1", 0, INT32_MAX, FIELD(node_id), .at_start = true,
     .about = "The id of this node."},
    {"connections.max.idle.ms", CONFIG_LONG, NULL, 1000, INT64_MAX, FIELD(connection_idle_ms),
     .about = "How long an idle connection stays open."},
    {"default.replication.factor", CONFIG_INT, "1", .fixed = true,
     .about = "Cannot be set: it follows from the number of nodes."},
    {"delete.topic.enable", CONFIG_BOOLEAN, "true", .fixed = true,
     .about = "Always true: clients can delete topics."},
    {"group.consumer.heartbeat.interval.ms", CONFIG_INT, "5000", 1, INT32_MAX,
     FIELD(consumer_heartbeat_ms),
     .about = "The heartbeat interval in the consumer protocol; at most a third of the session "
              "timeout."},
    {"group.consumer.migration.policy", CONFIG_STRING, "upgrade", .fixed = true,
     .about = "Always upgrade: a group becomes classic again only when it is empty."},
    {"group.consumer.session.timeout.ms", CONFIG_INT, "45000", 3, INT32_MAX,
     FIELD(consumer_session_ms),
     .about = "The session timeout in the consumer protocol: a member without heartbeats is then "
              "removed."},
    {"group.initial.rebalance.delay.ms", CONFIG_INT, "3000", 0, INT32_MAX,
     FIELD(initial_rebalance_delay_ms),
     .about = "How long the first member of an empty classic group waits for others. 0 under "
              "`leat run`."},
    {"group.max.session.timeout.ms", CONFIG_INT, "1800000", 1, INT32_MAX, FIELD(session_ms_max),
     .about = "The longest session timeout that a member of a classic group may request."},
    {"group.min.session.timeout.ms", CONFIG_INT, "6000", 0, INT32_MAX, FIELD(session_ms_min),
     .about = "The shortest session timeout that a member of a classic group may request."},
    {"log.cleaner.backoff.ms", CONFIG_LONG, "15000", 0, INT32_MAX, FIELD(cleaner_backoff_ms),
     .about = "How long the cleaner pauses when it finds nothing to compact."},
    {"log.cleaner.enable", CONFIG_BOOLEAN, "true", .fixed = true,
     .about = "Always true: topics with cleanup.policy=compact are compacted."},
    {"log.retention.check.interval.ms", CONFIG_LONG, "60000", 1, INT32_MAX,
     FIELD(retention_check_interval_ms),
     .about = "How often the server looks for segments to delete."},
    {"log.retention.hours", CONFIG_INT, NULL, -1, INT32_MAX, FIELD(topic.retention_ms), HOURS,
     .at_start = true, .about = "The initial log.retention.ms in hours."},
    {"log.retention.min.free.bytes", CONFIG_LONG, "-1", -1, INT64_MAX,
     FIELD(retention_min_free_bytes),
     .about = "The free disk space below which the default retention no longer waits for jobs; -1: "
              "a tenth of the disk, at most 10 GiB."},
    {"log.retention.minutes", CONFIG_INT, NULL, -1, INT32_MAX, FIELD(topic.retention_ms), MINUTES,
     .at_start = true, .about = "The initial log.retention.ms in minutes."},
    {"log.roll.hours", CONFIG_INT, NULL, 1, INT32_MAX, FIELD(topic.segment_ms), HOURS,
     .at_start = true, .about = "The initial log.roll.ms in hours."},
    {"log.scrub.bytes.per.second", CONFIG_LONG, "4194304", 0, INT64_MAX,
     FIELD(scrub_bytes_per_second),
     .about = "The rate at which segments are scanned for corruption; 0 disables the scan."},
    {"log.scrub.interval.ms", CONFIG_LONG, "86400000", 1, INT64_MAX, FIELD(scrub_interval_ms),
     .about = "The pause between two scans of all segments for corruption."},
    {"max.connections", CONFIG_INT, NULL, 1, INT32_MAX, FIELD(connections_max),
     .about = "The number of connections beyond which new ones are closed."},
    {"max.connections.per.ip", CONFIG_INT, "2147483647", 1, INT32_MAX,
     FIELD(connections_per_address_max),
     .about = "The number of connections from one address beyond which new ones are closed."},
    {"max.groups", CONFIG_INT, NULL, 1, INT32_MAX, FIELD(groups_max),
     .about = "The number of groups beyond which new ones are refused."},
    {"node.id", CONFIG_INT, "1", 0, INT32_MAX, FIELD(node_id), .at_start = true,
     .about = "The id of this node."},
    {"num.partitions", CONFIG_INT, "1", 1, PARTITIONS_PER_TOPIC_MAX, FIELD(default_partitions),
     .about = "The default number of partitions of a new topic."},
    {"offsets.retention.minutes", CONFIG_INT, "10080", -1, INT32_MAX, FIELD(offsets_retention_ms),
     MINUTES, .about = "How long a group without members keeps its offsets; -1: forever."},
    {"offsets.topic.replication.factor", CONFIG_SHORT, "1", .fixed = true,
     .about = "Cannot be set: it follows from the number of nodes."},
    {"producer.id.expiration.ms", CONFIG_INT, "86400000", 1, INT32_MAX,
     FIELD(producer_id_expiration_ms),
     .about = "How long a partition keeps an idle producer's state for detecting duplicates."},
    {"transaction.max.timeout.ms", CONFIG_INT, "900000", 1, INT32_MAX,
     FIELD(transaction_max_timeout_ms),
     .about = "The longest transaction timeout that a producer may request."},
    {"transaction.state.log.min.isr", CONFIG_INT, "1", .fixed = true,
     .about = "Cannot be set: it is a majority of the nodes."},
    {"transaction.state.log.replication.factor", CONFIG_SHORT, "1", .fixed = true,
     .about = "Cannot be set: it follows from the number of nodes."},
    {"transactional.id.expiration.ms", CONFIG_INT, "604800000", 1, INT32_MAX,
     FIELD(transactional_id_expiration_ms),
     .about = "How long a transactional id is remembered after its last use."},
};

static struct config_entry as_default(const struct config_entry *of_topic)
{
    struct config_entry entry = *of_topic;

    if (entry.broker_name != NULL)
        entry.name = entry.broker_name;
    entry.at += offsetof(struct broker_config, topic);
    return entry;
}

bool broker_settings_next(size_t *i, struct config_entry *out)
{
    if (*i < ARRAY_LEN(entries)) {
        *out = entries[(*i)++];
        return true;
    }
    while (*i < ARRAY_LEN(entries) + topic_config_n_entries) {
        *out = as_default(&topic_config_entries[(*i)++ - ARRAY_LEN(entries)]);
        if (out->broker_name != NULL)
            return true;
    }
    return false;
}

static int refuse_name(struct bytes name, struct err *e)
{
    char text[ERR_TEXT_MAX];
    struct suggestion near = {.name = text};
    struct config_entry entry;

    if (bytes_eq_str(name, "listeners") || bytes_eq_str(name, "advertised.listeners") ||
        bytes_eq_str(name, "log.dirs"))
        return err_set(e, LEAT_EINVAL,
                       "%.*s is read-only: set `listen`, `advertise` or `data` in leat.lua",
                       BYTES_FMT(name));
    if (bytes_eq_str(name, "broker.rack"))
        return err_set(e, LEAT_EINVAL, "broker.rack is read-only: start the node with --rack");
    if (bytes_eq_str(name, "connections.max.reauth.ms"))
        return err_set(e, LEAT_EINVAL, "%.*s is read-only: set `auth.session` in leat.lua",
                       BYTES_FMT(name));
    if (topic_config_find(name, &entry, NULL) == 0 && entry.broker_name != NULL)
        return err_set(e, LEAT_EINVAL, "%s is a topic setting; the broker setting is %s",
                       entry.name, entry.broker_name);
    (void)snprintf(text, sizeof text, "%.*s", BYTES_FMT(name));
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        suggest(&near, entry.name);
    return err_set(e, LEAT_EINVAL, "unknown broker setting %s%s", text, suggest_text(&near));
}

int broker_settings_find(struct bytes name, struct config_entry *out, struct err *e)
{
    for (size_t i = 0; broker_settings_next(&i, out);)
        if (bytes_eq_str(name, out->name))
            return 0;
    return refuse_name(name, e);
}

// --- sources ---

static struct bytes node_name(const struct broker *b, char text[NUMBER_TEXT_SIZE])
{
    return bytes_of(text, number_format_int(b->config.node_id, text));
}

int broker_settings_scope(const struct broker *b, struct bytes name, enum config_source *out,
                          struct err *e)
{
    char text[NUMBER_TEXT_SIZE];
    struct bytes node = node_name(b, text);

    *out = name.n == 0 ? CONFIG_SOURCE_CLUSTER : CONFIG_SOURCE_NODE;
    if (name.n == 0 || bytes_eq(name, node))
        return 0;
    return err_set(e, LEAT_EINVAL, "the only broker is %.*s", BYTES_FMT(node));
}

// Returns the value that a client has set for this node or for all nodes, or BYTES_NULL.
static struct bytes stored(const struct broker *b, enum config_source scope, const char *name)
{
    char text[NUMBER_TEXT_SIZE];
    const struct resource *r =
        resources_find(&b->metadata.resources, RESOURCE_BROKER,
                       scope == CONFIG_SOURCE_NODE ? node_name(b, text) : BYTES_LIT(""));

    return r != NULL ? config_list_get(r->settings, r->n_settings, bytes_str(name)) : BYTES_NULL;
}

static struct bytes declared(const struct broker *b, const char *name)
{
    const struct resource *r =
        resources_find(&b->metadata.resources, RESOURCE_DECLARED, BYTES_LIT(""));

    return r != NULL ? config_list_get(r->settings, r->n_settings, bytes_str(name)) : BYTES_NULL;
}

bool broker_settings_is_declared(struct broker *b, const char *name)
{
    pthread_mutex_lock(&b->slots.lock);
    bool is_declared = !bytes_is_null(declared(b, name));
    pthread_mutex_unlock(&b->slots.lock);
    return is_declared;
}

static struct bytes given(const struct broker_settings *s, const char *name)
{
    return config_list_get(s->given, s->n_given, bytes_str(name));
}

static bool differs(const struct config_entry *entry, const struct broker_config *x,
                    const struct broker_config *y)
{
    return memcmp((const char *)x + entry->at, (const char *)y + entry->at, entry->size) != 0;
}

static void add_text(struct config_origins *o, const struct config_entry *entry,
                     enum config_source source, struct bytes value, struct arena *a)
{
    if (!bytes_is_null(value))
        o->items[o->n++] = (struct config_origin){entry->name, arena_copy(a, value), source};
}

static void add_field(struct config_origins *o, const struct config_entry *entry,
                      enum config_source source, const struct broker_config *c, struct arena *a)
{
    struct buf text = BUF_EMPTY;

    config_print(entry, c, &text);
    add_text(o, entry, source, bytes_str(buf_cstr(&text)), a);
    buf_deinit(&text);
}

static void add_origins(struct config_origins *o, const struct broker *b,
                        const struct config_entry *entry, enum config_source first, struct arena *a)
{
    const struct broker_settings *s = &b->settings;

    for (enum config_source scope = first; scope <= CONFIG_SOURCE_CLUSTER; scope++)
        add_text(o, entry, scope, stored(b, scope, entry->name), a);
    if (!bytes_is_null(declared(b, entry->name)))
        add_text(o, entry, CONFIG_SOURCE_START, declared(b, entry->name), a);
    else if (differs(entry, &s->at_start, &s->defaults))
        add_field(o, entry, CONFIG_SOURCE_START, &s->at_start, a);
    else
        add_text(o, entry, CONFIG_SOURCE_START, given(s, entry->name), a);
    add_field(o, entry, CONFIG_SOURCE_DEFAULT, &s->defaults, a);
}

struct config_origins broker_settings_origins(const struct broker *b,
                                              const struct config_entry *entry,
                                              enum config_source first, struct arena *a)
{
    struct config_origins o = {0};

    add_origins(&o, b, entry, first, a);
    return o;
}

struct config_origins broker_settings_topic_origins(const struct broker *b,
                                                    const struct config_entry *entry,
                                                    const struct topic_setting *set, int n_set,
                                                    struct arena *a)
{
    struct config_entry of_broker = as_default(entry);
    struct config_origins o = {0};

    add_text(&o, entry, CONFIG_SOURCE_TOPIC, config_list_get(set, n_set, bytes_str(entry->name)),
             a);
    add_origins(&o, b, &of_broker, CONFIG_SOURCE_NODE, a);
    return o;
}

// --- effective values ---

void broker_config_default(struct broker_config *c)
{
    *c = (struct broker_config){
        .clock = clock_system(),
        .fs = fs_posix(),
        .listeners = {.at = {{.host = "127.0.0.1", .port = 9092}}, .n = 1},
        .durable = true,
        .groups_max = GROUPS_MAX,
        .connections_max = CONN_MAX,
        .connection_idle_ms = CONN_IDLE_MS_MAX,
        .offsets_partitions = 1,
    };
    topic_config_default(&c->topic);
    config_set_defaults(entries, ARRAY_LEN(entries), c);
}

// Warns about conflicting settings. They are not errors because clients set one value at a time,
// and the server must be running to accept the value that resolves the conflict.
static void warn_of_conflicts(const struct broker_config *c)
{
    if (c->session_ms_min > c->session_ms_max)
        warn_server(CODE("setting-unworkable"), "broker",
                    "group.min.session.timeout.ms is above group.max.session.timeout.ms: no "
                    "consumer can join a classic group");
    if (c->consumer_heartbeat_ms > c->consumer_session_ms / 3)
        warn_server(CODE("setting-unworkable"), "broker",
                    "group.consumer.heartbeat.interval.ms is above a third of "
                    "group.consumer.session.timeout.ms: members send a heartbeat every %d ms",
                    c->consumer_session_ms / 3);
}

// Applies the settings that clients have stored. Only the fields of broker.config that change are
// written, because other threads read the fields that never change without a lock.
static void apply_stored(struct broker *b)
{
    struct broker_config next = b->settings.at_start;
    struct config_entry entry;
    struct err e;
    bool has_chosen_age = false;

    for (size_t i = 0; broker_settings_next(&i, &entry);) {
        struct bytes value = stored(b, CONFIG_SOURCE_NODE, entry.name);

        if (bytes_is_null(value))
            value = stored(b, CONFIG_SOURCE_CLUSTER, entry.name);
        if (bytes_is_null(value))
            value = declared(b, entry.name);
        if (!bytes_is_null(value) && config_set(&entry, &next, value, &e) < 0)
            warn_server(CODE("setting-without-effect"), "broker", "ignoring a stored setting: %s",
                        e.text);
        if (entry.size > 0 && entry.at == offsetof(struct broker_config, topic.retention_ms) &&
            !(bytes_is_null(value) && bytes_is_null(given(&b->settings, entry.name))))
            has_chosen_age = true;
    }
    b->config.topic.has_chosen_age = has_chosen_age;
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        if (differs(&entry, &next, &b->config))
            memcpy((char *)&b->config + entry.at, (char *)&next + entry.at, entry.size);
    metadata_set_defaults(&b->metadata, &b->config.topic);
    warn_of_conflicts(&b->config);
}

static int check_node_id(const struct broker_settings *s, struct err *e)
{
    struct bytes node = given(s, "node.id"), broker = given(s, "broker.id");

    if (bytes_is_null(node) || bytes_is_null(broker) || bytes_eq(node, broker))
        return 0;
    return err_set(e, LEAT_EINVAL, "node.id is %.*s and broker.id is %.*s, but they must be equal",
                   BYTES_FMT(node), BYTES_FMT(broker));
}

static int apply_given(struct broker_settings *s, const struct broker_config *c, struct err *e)
{
    struct config_entry entry;
    int rc = 0;

    for (int i = 0; rc == 0 && i < c->n_settings; i++) {
        struct topic_setting one = {bytes_str(c->settings[i].name),
                                    bytes_str(c->settings[i].value)};

        config_list_change(&s->given, &s->n_given, &one, 1);
        rc = broker_settings_find(one.name, &entry, e);
    }
    for (size_t i = 0; rc == 0 && broker_settings_next(&i, &entry);)
        if (!bytes_is_null(given(s, entry.name)))
            rc = config_set(&entry, &s->at_start, given(s, entry.name), e);
    return rc < 0 ? rc : check_node_id(s, e);
}

int broker_settings_open(struct broker *b, struct err *e)
{
    struct broker_settings *s = &b->settings;
    struct config_entry entry;

    broker_config_default(&s->defaults);
    s->at_start = b->config;
    int rc = apply_given(s, &b->config, e);
    if (rc < 0) {
        broker_settings_close(b);
        return rc;
    }
    apply_stored(b);
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        if (!entry.at_start && differs(&entry, &b->config, &s->at_start))
            trace(TRACE_INFO, "broker",
                  "%s was set by %s, which overrides leat.lua and the command line", entry.name,
                  bytes_is_null(declared(b, entry.name)) ? "a client" : "a client or a node");
    return 0;
}

void broker_settings_close(struct broker *b)
{
    config_list_free(b->settings.given, b->settings.n_given);
    b->settings = (struct broker_settings){0};
}

struct net_config broker_net_config(const struct broker *b)
{
    struct net_config c;

    net_config_default(&c);
    c.conn_max = b->config.connections_max;
    c.conn_per_address_max = b->config.connections_per_address_max;
    c.idle_ms = b->config.connection_idle_ms;
    return c;
}

void broker_settings_refresh(struct broker *b)
{
    ASSERT_LOCKED(&b->slots.lock);
    size_t n;
    struct topic **all = metadata_topics(&b->metadata, &n);

    apply_stored(b);
    for (size_t i = 0; i < n; i++)
        slots_configure(&b->slots, all[i]);
    heap_free(all);
    if (broker_coordinates(b))
        groups_configure(&b->groups);
    struct net_config net = broker_net_config(b);
    if (b->net != NULL)
        net_configure(b->net, &net);
    nudge(b->slots.keeper);
}
