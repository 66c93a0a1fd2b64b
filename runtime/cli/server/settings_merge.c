// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/server/settings_merge.h"

#include "runtime/base/edited_text.h"
#include "runtime/base/heap.h"
#include "runtime/base/cpu_count.h"
#include "runtime/base/diagnostic.h"
#include <unistd.h>

#include "runtime/base/memory_budget.h"
#include "runtime/cli/edition_option.h"
#include "runtime/cli/job_params.h"
#include "runtime/cli/server/nodes_args.h"
#include "runtime/cli/server/replication_args.h"
#include "runtime/base/number.h"
#include "runtime/base/trace.h"
#include "runtime/broker/metadata/broker_settings.h"
#include "runtime/io/file.h"
#include "runtime/server/listener_policy.h"

static bool ends_with(const char *s, const char *end)
{
    size_t n = strlen(s), m = strlen(end);

    return n >= m && strcmp(s + n - m, end) == 0;
}

bool settings_is_file(const char *path)
{
    const char *name = strrchr(path, '/');

    return strcmp(name != NULL ? name + 1 : path, "leat.lua") == 0;
}

// A file that begins with `return` says nothing of a job: it is meant as settings.
static bool returns_at_once(const char *file)
{
    struct buf text = BUF_EMPTY;

    (void)!io_file_load(file, 4095, &text, NULL);
    text.n = edited_text_normalize(text.p, text.n);
    const char *p = buf_cstr(&text);
    for (p += strspn(p, " \t\r\n"); p[0] == '-' && p[1] == '-'; p += strspn(p, " \t\r\n"))
        p += strcspn(p, "\n");
    bool returns = strncmp(p, "return", 6) == 0;
    buf_deinit(&text);
    return returns;
}

static int add_job(struct serve_settings *s, const char *file, struct err *e)
{
    if (s->config.n_jobs == SERVE_JOBS_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d jobs", SERVE_JOBS_MAX);
    s->jobs[s->config.n_jobs++] = file;
    return 0;
}

static int add_topic(struct serve_settings *s, const char *text, struct err *e)
{
    const char *equals = strrchr(text, '=');
    int64_t n = 0;

    if (equals == NULL || equals == text || number_parse_int(bytes_str(equals + 1), &n) != 0 ||
        n < 1 || n > 10000)
        return err_set(e, LEAT_EUSAGE, "--topic expects NAME=PARTITIONS, not \"%s\"", text);
    if (s->config.n_topics == SERVE_TOPICS_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d topics", SERVE_TOPICS_MAX);
    s->topics[s->config.n_topics].name =
        (const char *)arena_copy(&s->arena, bytes_of(text, (size_t)(equals - text))).p;
    s->topics[s->config.n_topics++].n_partitions = (int32_t)n;
    return 0;
}

static int read_arguments(const struct args *a, struct serve_settings *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < a->n_positional && rc == 0; i++) {
        const char *file = a->positional[i];
        if (settings_is_file(file))
            rc = settings_load(&s->file, file, e);
        else if (ends_with(file, ".lua") && returns_at_once(file))
            rc = err_set(
                e, LEAT_EUSAGE,
                "%s is not a job: it returns a value. Settings are read from files named leat.lua",
                file);
        else if (ends_with(file, ".lua"))
            rc = add_job(s, file, e);
        else
            rc = err_set(e, LEAT_EUSAGE, "\"%s\" is neither leat.lua nor a job file (*.lua)", file);
    }
    return rc;
}

static void mention_unread_file(const struct args *a)
{
    for (size_t i = 0; i < a->n_positional; i++)
        if (settings_is_file(a->positional[i]))
            return;
    if (access("leat.lua", F_OK) == 0)
        trace(TRACE_INFO, "server",
              "./leat.lua is not read unless it is named: leat serve leat.lua");
}

static struct broker_setting number_setting(struct arena *a, const char *name, int64_t value)
{
    return (struct broker_setting){name, arena_printf(a, "%lld", (long long)value)};
}

static bool schema_is(const struct settings_topic *t, const char *word)
{
    return t->schema != NULL && strcmp(t->schema, word) == 0;
}

// Writes the settings that `schema` stands for, and returns how many there are. Most clusters know
// none of them, so they get only those that ask for something.
static int schema_settings(const struct settings_topic *t, bool external, struct broker_setting *to)
{
    bool decodes = schema_is(t, "decoded"), checks = decodes || schema_is(t, "required");
    int n = 0;

    if (t->schema != NULL && (checks || !external))
        to[n++] =
            (struct broker_setting){"confluent.value.schema.validation", checks ? "true" : "false"};
    if (t->schema != NULL && (decodes || !external))
        to[n++] = (struct broker_setting){"leat.schema.decode", decodes ? "true" : "false"};
    return n;
}

// Refuses a topic whose `config` undoes what its other words say. Only an external cluster
// itself knows which settings it has.
static int check_agreement(const struct settings_topic *t, const struct broker_setting *list, int n,
                           bool external, struct err *e)
{
    const char *clash = NULL;
    struct topic_config c;

    topic_config_default(&c);
    for (int i = 0; i < n; i++)
        if (topic_config_set(&c, bytes_str(list[i].name), bytes_str(list[i].value), e) < 0 &&
            !external)
            return err_wrap(e, e->code = LEAT_ELOAD, "leat.lua: topics: %s: config", t->name);
    if (t->compact && !(c.cleanup_policy & CLEANUP_COMPACT))
        clash = "compact = true contradicts cleanup.policy";
    else if (t->retention_ms != 0 && t->retention_ms != c.retention_ms)
        clash = "retention contradicts retention.ms";
    else if (t->retention_bytes != 0 && t->retention_bytes != c.retention_bytes)
        clash = "retention_bytes contradicts retention.bytes";
    else if (t->schema != NULL && schema_is(t, "optional") == c.schemas.value)
        clash = "schema contradicts confluent.value.schema.validation";
    else if (t->schema != NULL && schema_is(t, "decoded") != c.schemas.decode)
        clash = "schema contradicts leat.schema.decode";
    else if ((t->retention_ms > 0 || t->retention_bytes > 0) &&
             !(c.cleanup_policy & CLEANUP_DELETE))
        clash = "a retention needs delete in cleanup.policy";
    return clash == NULL ? 0 : err_set(e, LEAT_ELOAD, "leat.lua: topics: %s: %s", t->name, clash);
}

// Keeps the last value of each name, and returns how many there are.
static int keep_last(struct broker_setting *list, int n)
{
    int kept = 0;

    for (int i = 0; i < n; i++) {
        int at = 0;
        while (at < kept && strcmp(list[at].name, list[i].name) != 0)
            at++;
        list[at] = list[i];
        kept += at == kept;
    }
    return kept;
}

// All that the file says of a topic, under Kafka's names. Of two values for a name the last counts.
static int topic_of_file(struct serve_settings *s, const struct settings_topic *t,
                         struct server_topic *out, struct err *e)
{
    struct arena *a = &s->arena;
    struct broker_setting *list = arena_alloc(a, (t->config.n + 6) * sizeof *list);
    bool deletes = t->retention_ms > 0 || t->retention_bytes > 0;
    int n = 0;

    if (t->compact)
        list[n++] =
            (struct broker_setting){"cleanup.policy", deletes ? "compact,delete" : "compact"};
    if (t->compact && deletes) // a limit of the size does not bring the default age with it
        list[n++] = number_setting(a, "retention.ms", -1);
    if (t->retention_ms != 0)
        list[n++] = number_setting(a, "retention.ms", t->retention_ms);
    if (t->retention_bytes != 0)
        list[n++] = number_setting(a, "retention.bytes", t->retention_bytes);
    n += schema_settings(t, s->config.cluster != NULL, list + n);
    for (size_t i = 0; i < t->config.n; i++)
        list[n++] = (struct broker_setting){t->config.names[i], t->config.values[i]};
    n = keep_last(list, n);
    *out = (struct server_topic){t->name, t->partitions, list, n};
    return check_agreement(t, list, n, s->config.cluster != NULL, e);
}

static int broker_of_file(struct serve_settings *s, struct err *e)
{
    const struct settings_named *named = &s->file.broker;
    struct broker_setting *list = arena_alloc(&s->arena, (named->n + 1) * sizeof *list);
    struct config_entry entry;

    for (size_t i = 0; i < named->n; i++) {
        list[i] = (struct broker_setting){named->names[i], named->values[i]};
        if (broker_settings_find(bytes_str(list[i].name), &entry, e) < 0 ||
            config_set(&entry, NULL, bytes_str(list[i].value), e) < 0)
            return err_wrap(e, e->code = LEAT_ELOAD, "leat.lua: broker");
    }
    s->config.broker_settings = list;
    s->config.n_broker_settings = (int)named->n;
    return 0;
}

static int apply_file(struct serve_settings *s, struct err *e)
{
    const struct settings *f = &s->file;
    int rc = broker_of_file(s, e);

    for (size_t i = 0; i < f->n_jobs && rc == 0; i++)
        rc = add_job(s, f->jobs[i], e);
    for (size_t i = 0; i < f->n_topics && rc == 0; i++) {
        if (s->config.n_topics == SERVE_TOPICS_MAX)
            return err_set(e, LEAT_ELOAD, "more than %d topics", SERVE_TOPICS_MAX);
        rc = topic_of_file(s, &f->topics[i], &s->topics[s->config.n_topics++], e);
    }
    return rc;
}

static int listeners(const struct args *a, struct serve_settings *s, struct err *e)
{
    struct listener_facts facts = {.insecure_option = args_has(a, "--insecure"),
                                   .external_cluster = s->config.cluster != NULL};
    struct listener_plan plan;
    int rc = listener_policy_plan(&s->file, facts, &plan, e);

    s->config.kafka = plan.kafka;
    s->config.http = plan.http;
    s->config.registry.listeners = plan.registry;
    s->config.auth = plan.auth;
    for (size_t i = 0; i < plan.warnings.n; i++)
        warn_server(plan.warnings.items[i].kind, "server", "leat.lua: %s",
                    plan.warnings.items[i].message);
    diagnostics_deinit(&plan.warnings);
    return rc;
}

static void allow_host(struct serve_settings *s, const char **hosts, const char *host)
{
    if (host != NULL)
        hosts[s->config.n_http_hosts++] =
            strchr(host, ':') != NULL ? arena_printf(&s->arena, "[%s]", host) : host;
}

// Lists the names that HTTP accepts in Host: those of --http-host, and the advertised ones. A
// server that authenticates is also reached under the names of its Kafka listeners.
static void allow_hosts(const struct args *a, struct serve_settings *s)
{
    struct server_config *c = &s->config;
    const char **hosts =
        arena_alloc(&s->arena, (COMMAND_VALUES_MAX + LISTENERS_MAX + 2) * sizeof *hosts);

    while ((hosts[c->n_http_hosts] = args_nth(a, "--http-host", c->n_http_hosts)) != NULL)
        c->n_http_hosts++;
    allow_host(s, hosts, c->http.at[0].advertised_host);
    allow_host(s, hosts, c->registry.listeners.at[0].advertised_host);
    for (size_t i = 0; i < c->kafka.n && c->http.at[0].methods != 0; i++)
        allow_host(s, hosts, c->kafka.at[i].advertised_host);
    c->http_hosts = hosts;
}

// Replaces the origins of leat.lua by those of --http-origin, if there are any.
static int choose_origins(const struct args *a, struct serve_settings *s, struct err *e)
{
    const char **origins = arena_alloc(&s->arena, (COMMAND_VALUES_MAX + 1) * sizeof *origins);

    for (size_t i = 0; (origins[i] = args_nth(a, "--http-origin", i)) != NULL; i++) {
        if (settings_check_origin(bytes_str(origins[i]), e) != 0)
            return err_wrap(e, e->code = LEAT_EUSAGE, "--http-origin");
        s->file.server.http_origins = origins;
        s->file.server.n_http_origins = i + 1;
    }
    return 0;
}

static bool names_own_registry(const struct settings *f)
{
    return f->registry_listen.n > 0 && strcmp(f->registry_listen.at[0].address, "none") != 0;
}

static int other_registry(struct serve_settings *s, struct err *e)
{
    struct remote_access *other = &s->file.registry;
    struct remote *tried;

    if (names_own_registry(&s->file))
        return err_set(e, LEAT_EUSAGE,
                       "leat.lua names an external registry, so the embedded one is not started: "
                       "remove listen.registry and --registry-listen");
    other->password_file = external_absolute_path(other->password_file, &s->arena);
    other->ca = external_absolute_path(other->ca, &s->arena);
    if (remote_open(&tried, other, e) != 0)
        return err_wrap(e, e->code = LEAT_ELOAD, "leat.lua: registry");
    remote_close(tried);
    s->config.other_registry = other;
    return 0;
}

static int choose_registry(struct serve_settings *s, struct err *e)
{
    struct server_registry_config *c = &s->config.registry;

    if (s->file.registry.url != NULL)
        return other_registry(s, e);
    if (c->listeners.n == 0)
        return 0;
    c->port_given = s->file.registry_listen.n > 0;
    c->asked = c->port_given || s->file.has_registry_rules;
    c->rules = s->file.registry_rules;
    return 0;
}

// --- the embedded broker, or a cluster ---

static int refuse_options(const struct args *a, const char *const *names, const char *why,
                          struct err *e)
{
    for (; *names != NULL; names++)
        if (args_has(a, *names))
            return err_set(e, LEAT_EUSAGE, "%s %s", *names, why);
    return 0;
}

// Settings of the embedded broker are not refused, so that one leat.lua serves with and without
// --kafka.
static void leave_broker_settings(struct settings *f)
{
    const struct {
        const char *name;
        bool given;
    } all[] = {
        {"listen.kafka", f->kafka_listen.n > 0},
        {"listen.registry", names_own_registry(f)},
        {"registry", f->has_registry_rules},
        {"advertise.kafka", f->kafka_advertise != NULL},
        {"partitions", f->server.default_partitions != 0},
        {"auto_create", f->server.auto_create},
        {"offsets_retention", f->server.offsets_retention_ms != 0},
        {"broker", f->broker.n > 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        if (all[i].given)
            warn_server(CODE("setting-without-effect"), "server",
                        "leat.lua: %s is for the embedded broker, and has no effect with an "
                        "external cluster",
                        all[i].name);
}

static int choose_home(const struct args *a, struct serve_settings *s, struct err *e)
{
    static const char *const of_broker[] = {"--kafka-listen",    "--kafka-advertise",
                                            "--registry-listen", "--page-cache-acks",
                                            "--auto-create",     NULL};
    static const char *const of_cluster[] = {"--client", "--prefix", "--accept-cluster", NULL};
    int rc;

    if (!args_has(a, "--kafka") && !args_has(a, "--client-file") && s->file.kafka.file == NULL)
        return refuse_options(a, of_cluster,
                              "is for an external Kafka cluster: name one with --kafka", e);
    rc = refuse_options(
        a, of_broker,
        "is for the embedded broker, which is not started with an external cluster: remove it", e);
    if (rc != 0)
        return rc;
    leave_broker_settings(&s->file);
    s->config.cluster = &s->cluster;
    s->config.cluster_files = external_config_files(a, &s->file.kafka, &s->arena);
    s->config.accepted_cluster = args_get(a, "--accept-cluster", NULL);
    return 0;
}

// A cluster's topics may belong to others, so those that exist are never changed.
static void wish_topics(struct serve_settings *s)
{
    size_t n = s->config.n_topics;
    struct external_topic_spec *wishes = arena_alloc(&s->arena, (n + 1) * sizeof *wishes);

    for (size_t i = 0; i < n; i++) {
        const struct server_topic *t = &s->topics[i];
        struct kafka_property *list =
            arena_alloc(&s->arena, ((size_t)t->n_settings + 1) * sizeof *list);
        for (int k = 0; k < t->n_settings; k++)
            list[k] = (struct kafka_property){t->settings[k].name, t->settings[k].value};
        wishes[i] = (struct external_topic_spec){t->name, t->n_partitions, list, t->n_settings};
    }
    s->cluster.topics = wishes;
    s->cluster.n_topics = n;
    if (n > 0 && !s->cluster.create)
        warn_server(CODE("setting-without-effect"), "topics",
                    "with create = false, `topics` and --topic have no effect");
}

// --- all together ---

static int choose_memory(const struct args *a, int64_t *bytes, struct err *e)
{
    const char *text = args_get(a, "--memory", NULL);

    if (text != NULL &&
        (number_parse_size(bytes_str(text), bytes) != 0 || *bytes < MEMORY_BUDGET_MIN))
        return err_set(e, LEAT_EINVAL,
                       "--memory %s: give a size of at least 16MiB, with a unit as in 512MiB",
                       text);
    return 0;
}

static int options(const struct args *a, struct serve_settings *s, struct err *e)
{
    const char *text;
    int rc = listeners(a, s, e);

    if (rc == 0)
        rc = choose_registry(s, e);
    if (rc == 0)
        rc = choose_origins(a, s, e);
    if (rc == 0)
        rc = choose_memory(a, &s->file.server.memory_bytes, e);
    for (size_t i = 0; rc == 0 && (text = args_nth(a, "--topic", i)) != NULL; i++)
        rc = add_topic(s, text, e);
    if (rc == 0)
        rc = job_params(a, s->params, e);
    allow_hosts(a, s);
    return rc;
}

static const char *option_value(const void *args, const char *name)
{
    return args_get(args, name, NULL);
}

void settings_apply_args(struct settings *s, const struct args *a)
{
    settings_complete(s, option_value, a);
}

// Returns the least partition count that all jobs' shard counts divide, for the topics that
// `leat run` creates on first use. Jobs that would need more than SHARDS_MAX are left out.
static int32_t partitions_for_shards(const struct settings *s)
{
    int32_t n = s->server.default_partitions;

    for (size_t i = 0; i < s->n_shards; i++) {
        int32_t step = n > 0 ? n : 1, common = step;

        while (common % s->shards[i].count != 0)
            common += step;
        n = common <= SHARDS_MAX ? common : n;
    }
    return n;
}

int settings_merge(const struct args *a, bool development, struct serve_settings *s, struct err *e)
{
    int rc;

    *s = (struct serve_settings){0};
    arena_init(&s->arena);
    settings_init(&s->file);
    s->file.server.sql = development; // unless leat.lua sets it
    rc = read_arguments(a, s, e);
    if (rc == 0 && s->file.missing_credential != NULL)
        rc = err_set(e, LEAT_ELOAD,
                     "leat.lua names %s, but CREDENTIALS_DIRECTORY is not set: start the server "
                     "from a systemd unit with LoadCredential=, or use the file's path",
                     s->file.missing_credential);
    if (rc == 0)
        rc = choose_home(a, s, e);
    if (rc == 0)
        rc = nodes_args_merge(a, development, s, e);
    settings_apply_args(&s->file, a);
    if (rc == 0 && s->config.cluster != NULL)
        rc = external_config_build(a, &s->file.kafka, &s->arena, &s->cluster, e);
    if (rc == 0)
        rc = replication_args_merge(a, development, s, e);
    if (rc == 0)
        rc = apply_file(s, e);
    if (rc == 0)
        rc = options(a, s, e);
    if (rc == 0)
        rc = edition_option_apply(a, s->file.edition, &s->config.script, e);
    if (rc == 0)
        rc = nodes_args_check(s, e);
    if (rc != 0) {
        settings_merge_deinit(s);
        return rc;
    }
    if (s->config.cluster != NULL)
        wish_topics(s);
    if (!development)
        mention_unread_file(a);
    s->config.data_dir = s->file.data;
    s->config.options = s->file.server;
    s->config.options.auto_create |= development;
    if (development && s->config.options.default_partitions <= 1)
        s->config.options.default_partitions = partitions_for_shards(&s->file);
    s->config.durable = !args_has(a, "--page-cache-acks");
    s->config.second_core = !args_has(a, "--no-second-core") && cores_usable() > 1;
    s->config.rebalance_delay_ms = development ? 0 : 3000;
    s->config.topics = s->topics;
    s->config.job_files = s->jobs;
    s->config.script.params = s->params;
    s->config.script.asked = &s->asked;
    s->config.script.permissions = s->file.job_permissions.n > 0 ? &s->file.job_permissions : NULL;
    s->file.sinks.until_end = development && args_has(a, "--until");
    s->config.script.sinks = &s->file.sinks;
    s->config.from_now = args_has(a, "--from-now");
    s->config.drop = args_has(a, "--drop-removed") || args_has(a, "--yes");
    s->config.all_or_none = args_has(a, "--exec");
    s->config.ready_file = args_get(a, "--ready-file", NULL);
    return 0;
}

int settings_check_nodes(const struct args *a, const struct settings *file, struct err *e)
{
    if (file->nodes.n_peers == 0)
        return 0;
    struct serve_settings *s = heap_zalloc(sizeof *s);

    arena_init(&s->arena);
    s->file = *file; // borrowed, and only read
    s->config.cluster = file->kafka.file != NULL ? &s->cluster : NULL;
    int rc = nodes_args_merge(a, false, s, e);
    if (rc == 0)
        rc = replication_args_check_node(a, s, e);
    if (rc == 0)
        rc = apply_file(s, e);
    if (rc == 0)
        rc = nodes_args_check(s, e);
    arena_deinit(&s->arena);
    heap_free(s);
    return rc;
}

void settings_merge_deinit(struct serve_settings *s)
{
    settings_deinit(&s->file);
    arena_deinit(&s->arena);
}
