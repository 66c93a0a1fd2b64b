// SPDX-License-Identifier: Apache-2.0
//
// leat.lua is Lua under the same sandbox as jobs, without the words of jobs: it returns one table.
// An unknown name is an error with a suggestion: a misspelt setting must not silently be the
// default.
//
// The table is first turned into a plain value, then read: after that no Lua is left.
#include "runtime/base/memory_budget.h"
#include "runtime/plan/editions/edition_numbers.h"
#include "scripts/settings.h"

#include <glob.h>
#include <unistd.h>
#include <stdio.h>
#include <stdlib.h>

#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "scripts/config/settings_reader.h"
#include "scripts/config/settings_run.h"

void settings_init(struct settings *s)
{
    memset(s, 0, sizeof(*s));
    arena_init(&s->arena);
}

void settings_deinit(struct settings *s)
{
    arena_deinit(&s->arena);
}

static int refuse(struct loading *x, const char *text)
{
    return err_set(x->e, LEAT_ELOAD, "%s", text);
}

static const char *text_of(struct loading *x, const struct value *v)
{
    return v->type == VALUE_TEXT ? (const char *)arena_copy(&x->out->arena, v->s).p : NULL;
}

// A relative path starts from the folder of leat.lua.
static const char *path_of(struct loading *x, const char *path)
{
    return path[0] == '/' ? path : arena_printf(&x->out->arena, "%s%s", x->folder, path);
}

// In a path as Windows writes it, Lua reads the \n of ".\new" as a line end.
static int check_path(struct loading *x, const char *path)
{
    if (strpbrk(path, "\a\b\f\n\r\t\v") != NULL)
        return refuse(x, "the path contains a control character, such as \\n or \\t: separate "
                         "directories with /");
    return 0;
}

// Resolves the path of a file that may hold a secret. systemd passes credential:NAME in a directory
// of its own. Outside of systemd such a path stays as it is, so that commands can load the file.
static int resolve_file(struct loading *x, const char **path)
{
    static const char prefix[] = "credential:";
    const char *dir = getenv("CREDENTIALS_DIRECTORY");

    if (strncmp(*path, prefix, strlen(prefix)) != 0) {
        *path = path_of(x, *path);
        return check_path(x, *path);
    }
    const char *name = *path + strlen(prefix);
    if (name[0] == 0 || strchr(name, '/') != NULL)
        return refuse(x, "credential: must be followed by a name from LoadCredential=, without /");
    if (dir != NULL && dir[0] != 0)
        *path = arena_printf(&x->out->arena, "%s/%s", dir, name);
    else
        x->out->missing_credential = *path;
    return check_path(x, *path);
}

// Reads a table of further settings, whose paths begin with the name of this one.
static int read_group(struct loading *x, void *into, const struct value *v)
{
    (void)into;
    return settings_read_table(x, v, arena_printf(&x->out->arena, "%s.", x->row->term.name),
                               x->out);
}

int settings_read_bool(struct loading *x, void *into, const struct value *v)
{
    *(bool *)into = v->type == VALUE_BOOL && v->b;
    return v->type == VALUE_BOOL ? 0 : refuse(x, "must be true or false");
}

// Reads a boolean that is true by default into a field that holds its opposite.
static int read_negated(struct loading *x, void *into, const struct value *v)
{
    int rc = settings_read_bool(x, into, v);

    *(bool *)into = rc == 0 && !v->b;
    return rc;
}

int settings_read_text(struct loading *x, void *into, const struct value *v)
{
    *(const char **)into = text_of(x, v);
    return v->type == VALUE_TEXT ? 0 : refuse(x, "must be a string");
}

int settings_read_path(struct loading *x, void *into, const struct value *v)
{
    return settings_read_text(x, into, v) != 0 ? LEAT_ELOAD : resolve_file(x, into);
}

static int read_data(struct loading *x, void *into, const struct value *v)
{
    if (v->type != VALUE_TEXT)
        return refuse(x, "must be a string: the data directory");
    *(const char **)into = path_of(x, text_of(x, v));
    return check_path(x, text_of(x, v));
}

static int read_address(struct loading *x, void *into, const struct value *v)
{
    *(const char **)into = text_of(x, v);
    return *(const char **)into != NULL ? 0 : refuse(x, "must be \"host:port\"");
}

static int read_all(struct loading *x, void *into, const struct value *v)
{
    *(bool *)into = v->type == VALUE_TEXT && bytes_eq_str(v->s, "all");
    return *(bool *)into ? 0 : refuse(x, "must be \"all\"");
}

// A folder that is there but has no job yet is no slip: files may be added while the server runs.
static bool is_of_empty_folder(struct loading *x, const char *pattern)
{
    const char *name = strrchr(pattern, '/');

    return name != NULL && strcmp(name, "/*.lua") == 0 &&
           access(arena_printf(&x->out->arena, "%.*s/", (int)(name - pattern), pattern), R_OK) == 0;
}

static int add_jobs(struct loading *x, const char *pattern)
{
    struct settings *s = x->out;
    const char **grown;
    glob_t found;
    int rc = glob(pattern, 0, NULL, &found); // sorted

    s->patterns[s->n_patterns++] = arena_strdup(&s->arena, pattern);
    if (rc == GLOB_NOMATCH && is_of_empty_folder(x, pattern))
        return 0;
    if (rc == GLOB_NOMATCH && check_path(x, pattern) != 0)
        return LEAT_ELOAD;
    if (rc == GLOB_NOMATCH)
        return err_set(x->e, LEAT_ELOAD, "no file matches \"%s\"%s", pattern,
                       strchr(pattern, '\\') != NULL ? ": separate directories with /" : "");
    if (rc != 0)
        return err_set(x->e, LEAT_ELOAD, "cannot search for \"%s\"", pattern);
    grown = arena_alloc(&s->arena, (s->n_jobs + found.gl_pathc + 1) * sizeof(*grown));
    if (s->n_jobs > 0)
        memcpy(grown, s->jobs, s->n_jobs * sizeof(*grown));
    for (size_t i = 0; i < found.gl_pathc; i++)
        grown[s->n_jobs++] = arena_strdup(&s->arena, found.gl_pathv[i]);
    s->jobs = grown;
    globfree(&found);
    return 0;
}

static int read_jobs(struct loading *x, void *into, const struct value *v)
{
    int rc = 0;

    (void)into;
    if (v->type == VALUE_OBJECT && v->object->n == 0)
        return 0;
    if (v->type != VALUE_ARRAY)
        return refuse(x, "must be a list of files, as in { \"jobs/*.lua\" }");
    x->out->patterns = arena_alloc(&x->out->arena, (v->array->n + 1) * sizeof *x->out->patterns);
    x->out->n_patterns = 0;
    for (size_t i = 0; i < v->array->n && rc == 0; i++) {
        const char *pattern = text_of(x, &v->array->items[i]);
        rc = pattern != NULL ? add_jobs(x, path_of(x, pattern))
                             : refuse(x, "each entry must be a string, as in \"jobs/*.lua\"");
    }
    return rc;
}

static int read_edition(struct loading *x, void *into, const struct value *v)
{
    if (v->type != VALUE_INT || v->i < EDITION_OLDEST || v->i > EDITION_NEWEST)
        return err_set(x->e, LEAT_ELOAD, "must be an integer from %d to %d", EDITION_OLDEST,
                       EDITION_NEWEST);
    *(int *)into = (int)v->i;
    return 0;
}

static int read_count(struct loading *x, void *into, const struct value *v)
{
    if (v->type != VALUE_INT || v->i < 1 || v->i > PARTITIONS_PER_TOPIC_MAX)
        return err_set(x->e, LEAT_ELOAD, "must be an integer from 1 to %d",
                       PARTITIONS_PER_TOPIC_MAX);
    *(int32_t *)into = (int32_t)v->i;
    return 0;
}

static int read_retention(struct loading *x, void *into, const struct value *v)
{
    int64_t *ms = into;

    if (v->type == VALUE_TEXT && bytes_eq_str(v->s, "forever"))
        *ms = -1;
    else if (v->type != VALUE_TEXT || duration_parse(v->s, ms) != 0 || *ms < 1)
        return refuse(x, "must be \"forever\" or a duration such as \"7d\"");
    return 0;
}

static int read_size(struct loading *x, void *into, const struct value *v)
{
    int64_t *bytes = into;

    if (v->type == VALUE_INT)
        *bytes = v->i;
    else if (v->type != VALUE_TEXT || number_parse_size(v->s, bytes) != 0)
        *bytes = 0;
    return *bytes > 0 ? 0 : refuse(x, "must be a size such as \"10GiB\"");
}

static int read_memory(struct loading *x, void *into, const struct value *v)
{
    if (read_size(x, into, v) != 0 || *(int64_t *)into < MEMORY_BUDGET_MIN)
        return refuse(x, "must be a size of at least 16MiB, such as \"2GiB\"");
    return 0;
}

static int read_topic_schema(struct loading *x, void *into, const struct value *v)
{
    static const char *const words[] = {"optional", "required", "decoded"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (v->type == VALUE_TEXT && bytes_eq_str(v->s, words[i])) {
            *(const char **)into = words[i];
            return 0;
        }
    return refuse(x, "must be \"required\", \"decoded\" or \"optional\"");
}

// A value as Kafka's settings have it, in text; NULL for a table.
static const char *setting_text(struct loading *x, const struct value *v)
{
    char text[NUMBER_TEXT_SIZE];

    if (v->type == VALUE_BOOL)
        return v->b ? "true" : "false";
    if (v->type == VALUE_INT)
        number_format_int(v->i, text);
    else if (v->type == VALUE_FLOAT)
        number_format_float(v->f, text);
    else
        return text_of(x, v);
    return arena_strdup(&x->out->arena, text);
}

static int read_named(struct loading *x, void *into, const struct value *v)
{
    struct settings_named *out = into;
    struct arena *a = &x->out->arena;

    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table: { [\"name.of.setting\"] = value }");
    out->n = v->object->n;
    out->names = arena_alloc(a, (out->n + 1) * sizeof *out->names);
    out->values = arena_alloc(a, (out->n + 1) * sizeof *out->values);
    for (size_t i = 0; i < out->n; i++) {
        out->names[i] = (const char *)arena_copy(a, v->object->names[i]).p;
        out->values[i] = setting_text(x, &v->object->values[i]);
        if (out->values[i] == NULL)
            return err_set(x->e, LEAT_ELOAD, "%s: must be a string, a number, true or false",
                           out->names[i]);
    }
    return 0;
}

static int read_topics(struct loading *x, void *into, const struct value *v)
{
    struct settings *s = x->out;
    int rc = 0;

    (void)into;
    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table: { [\"name\"] = { partitions = 1 } }");
    s->topics = arena_zalloc(&s->arena, (v->object->n + 1) * sizeof(*s->topics));
    for (size_t i = 0; i < v->object->n && rc == 0; i++) {
        struct settings_topic *t = &s->topics[s->n_topics++];
        t->name = (const char *)arena_copy(&s->arena, v->object->names[i]).p;
        rc = settings_read_table(x, &v->object->values[i], "topics.NAME.", t);
        if (rc != 0)
            return err_wrap(x->e, rc, "%s", t->name);
    }
    return rc;
}

// --- the registry ---

// Reads an element of registry_rules.of, whose index is its rule.
static int read_rule(struct loading *x, void *into, const struct value *v)
{
    uint8_t *value = into;
    enum registry_rule rule = (enum registry_rule)(value - x->out->registry_rules.of);

    *value = v->type == VALUE_TEXT ? rule_value(rule, v->s) : 0;
    return *value != 0 ? 0 : err_set(x->e, LEAT_ELOAD, "must be %s", rule_choices(rule).text);
}

static int read_registry(struct loading *x, void *into, const struct value *v)
{
    struct remote_access *other = into;
    int rc;

    if (v->type != VALUE_TEXT && v->type != VALUE_OBJECT)
        return refuse(x, "must be the URL of an external registry, or a table of settings");
    rc = v->type == VALUE_TEXT ? settings_read_text(x, &other->url, v) : read_group(x, other, v);
    x->out->has_registry_rules = other->url == NULL;
    if (rc == 0 && other->url == NULL &&
        (other->user != NULL || other->password_file != NULL || other->ca != NULL))
        return refuse(
            x, "user, password_file and ca apply to an external registry, which needs a url");
    for (int i = 0; i < RULES && rc == 0 && other->url != NULL; i++)
        if (x->out->registry_rules.of[i] != 0)
            return refuse(x, "an external registry (url) has its own rules: remove them here, and "
                             "change them with `leat schema config`");
    return rc;
}

// --- an external cluster ---

static int read_brokers(struct loading *x, void *into, const struct value *v)
{
    const struct value *items = v->type == VALUE_ARRAY ? v->array->items : v;
    size_t n = v->type == VALUE_ARRAY ? v->array->n : 1;
    struct settings_kafka *k = into;

    for (size_t i = 0; i < n; i++) {
        const char *one = text_of(x, &items[i]);
        if (one == NULL)
            return refuse(x, "each must be \"host:port\"");
        k->brokers = i == 0 ? one : arena_printf(&x->out->arena, "%s,%s", k->brokers, one);
    }
    return 0;
}

static int read_property(struct loading *x, struct settings_property *p, const struct value *v)
{
    p->value = setting_text(x, v);
    if (p->value != NULL)
        return 0;
    if (v->type != VALUE_OBJECT || v->object->n != 1 ||
        !bytes_eq_str(v->object->names[0], "file") || v->object->values[0].type != VALUE_TEXT)
        return refuse(x, "must be a string, a number, true, false or { file = \"path\" }");
    p->file = text_of(x, &v->object->values[0]);
    return resolve_file(x, &p->file);
}

static int read_client(struct loading *x, void *into, const struct value *v)
{
    struct settings_kafka *k = into;

    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table: { [\"name.of.property\"] = value }");
    k->client = arena_zalloc(&x->out->arena, (v->object->n + 1) * sizeof *k->client);
    for (size_t i = 0; i < v->object->n; i++) {
        struct settings_property *p = &k->client[k->n_client++];
        p->name = (const char *)arena_copy(&x->out->arena, v->object->names[i]).p;
        if (read_property(x, p, &v->object->values[i]) != 0)
            return err_wrap(x->e, LEAT_ELOAD, "%s", p->name);
    }
    return 0;
}

static int read_every(struct loading *x, void *into, const struct value *v)
{
    int64_t *ms = into;

    if (v->type != VALUE_TEXT || duration_parse(v->s, ms) != 0 || *ms < 1 || *ms > 3600000)
        return refuse(x, "must be a duration from \"1ms\" to \"1h\"");
    return 0;
}

static int read_delivery(struct loading *x, void *into, const struct value *v)
{
    struct bytes text = v->type == VALUE_TEXT ? v->s : BYTES_LIT("");
    bool *at_least_once = into;

    *at_least_once = bytes_eq_str(text, "at-least-once");
    if (!*at_least_once && !bytes_eq_str(text, "exactly-once"))
        return refuse(x, "must be \"exactly-once\" or \"at-least-once\"");
    return 0;
}

static int read_kafka(struct loading *x, void *into, const struct value *v)
{
    struct settings_kafka *k = into;

    *k = (struct settings_kafka){.file = arena_strdup(&x->out->arena, x->file)};
    return v->type == VALUE_OBJECT ? read_group(x, k, v) : read_brokers(x, k, v);
}

// --- all settings ---

#define IN(field) offsetof(struct settings, field)
#define IN_TOPIC(field) offsetof(struct settings_topic, field)

static const struct server_setting known[] = {
    {read_data, IN(data), "--data", .default_text = "data",
     .term = {"data", "string",
              .about = "The data directory, for topics and jobs. The default is `data`. "
                       "`--data` overrides it.",
              .example = "data = \"data\""}},
    {read_group,
     .term = {"listen", "table",
              .about = "The addresses that the server listens on. Non-loopback addresses require "
                       "`tls` and `auth`, or `--insecure`.",
              .example = "listen = { kafka = \"127.0.0.1:9092\", http = \"127.0.0.1:8080\" }"}},
    {settings_read_listeners, IN(kafka_listen), "--kafka-listen", .default_text = "127.0.0.1:9092",
     .term = {"listen.kafka", "string|table",
              .about = "The listener for Kafka clients: an address, a table, or a list of up to 7. "
                       "The default is `127.0.0.1:9092`. `--kafka-listen` replaces them all. Like "
                       "the options for HTTP and the registry, it keeps the first listener's `tls` "
                       "and `auth` unless they are `false`, so it never removes protection.",
              .example = "listen = { kafka = \"127.0.0.1:19092\" }"}},
    {settings_read_listeners, IN(http_listen), "--http-listen", .default_text = "127.0.0.1:8080",
     .term = {"listen.http", "string|table",
              .about = "The listener for HTTP. The default is `127.0.0.1:8080`. "
                       "`--http-listen` replaces it.",
              .example = "listen = { http = \"127.0.0.1:18080\" }"}},
    {settings_read_listeners, IN(registry_listen), "--registry-listen",
     .term = {"listen.registry", "string|table|false",
              .about = "The listener of the schema registry, or `false` for no registry. "
                       "The default is `127.0.0.1:8081`. `--registry-listen` replaces it.",
              .example = "listen = { registry = \"127.0.0.1:18081\" }"}},
    {read_group,
     .term = {"advertise", "table",
              .about =
                  "The addresses advertised to clients, if they differ from the listen addresses.",
              .example = "advertise = { kafka = \"localhost:19092\" }"}},
    {read_address, IN(kafka_advertise), "--kafka-advertise",
     .term = {"advertise.kafka", "string",
              .about = "The host, or host and port, that the first Kafka listener advertises. The "
                       "default is the address that the client connected to. `--kafka-advertise` "
                       "overrides it.",
              .example = "advertise = { kafka = \"localhost\" }"}},
    {read_jobs, .term = {"jobs", "string[]",
                         .about = "The job files, as paths or patterns. Each must match a file.",
                         .example = "jobs = { \"jobs/*.lua\" }"}},
    {read_topics, .term = {"topics", "table",
                           .about = "The topics to create at startup, by name. For existing "
                                    "topics, all settings except `partitions` are applied.",
                           .example = "topics = { orders = {}, [\"shop.events\"] = {} }"}},
    {read_count, IN_TOPIC(partitions),
     .term = {"topics.NAME.partitions", "integer", .about = "The topic's number of partitions.",
              .example = "topics = { orders = { partitions = 6 } }"}},
    {read_retention, IN_TOPIC(retention_ms),
     .term = {"topics.NAME.retention", "string",
              .about = "How long the topic keeps a record: a duration or `\"forever\"`.",
              .example = "topics = { orders = { retention = \"30d\" } }"}},
    {read_size, IN_TOPIC(retention_bytes),
     .term = {"topics.NAME.retention_bytes", "string|integer",
              .about = "The size beyond which a partition of the topic deletes its oldest records.",
              .example = "topics = { orders = { retention_bytes = \"10GiB\" } }"}},
    {settings_read_bool, IN_TOPIC(compact),
     .term = {"topics.NAME.compact", "boolean",
              .about = "Keeps only the last record of each key. Records are also deleted by age or "
                       "size if the topic sets `retention` or `retention_bytes`.",
              .example = "topics = { prices = { compact = true } }"}},
    {read_topic_schema, IN_TOPIC(schema),
     .term = {"topics.NAME.schema", "string",
              .about = "`\"required\"` rejects values without the id of a schema of the subject "
                       "`NAME-value`. `\"decoded\"` also rejects values that do not match their "
                       "schema. `\"optional\"` accepts any value.",
              .example = "topics = { orders = { schema = \"required\" } }"}},
    {read_named, IN_TOPIC(config),
     .term = {"topics.NAME.config", "table",
              .about = "Any settings of the topic, under Kafka's names. They must not contradict "
                       "the four above.",
              .example = "topics = { orders = { config = { [\"segment.ms\"] = 60000 } } }"}},
    {read_count, IN(server.default_partitions), .default_number = 1,
     .term = {"partitions", "integer",
              .about = "The number of partitions for topics that do not set one. The default is 1.",
              .example = "partitions = 4"}},
    {settings_read_bool, IN(server.sql),
     .term = {"sql", "boolean",
              .about = "Allows HTTP clients and the console to run any `select` on the tables of "
                       "jobs. By default `leat run` allows it and `leat serve` does not.",
              .example = "sql = true"}},
    {read_memory, IN(server.memory_bytes),
     .term = {"memory", "string",
              .about = "The server's memory budget. The default is three quarters of the cgroup's "
                       "limit, or else half of the machine's memory. `--memory` overrides it.",
              .example = "memory = \"2GiB\""}},
    {read_edition, IN(edition),
     .term = {"edition", "integer",
              .about = "The edition of jobs that declare none and have no stored data. The default "
                       "is 3. `--edition` overrides it.",
              .example = "edition = 5"}},
    {settings_read_bool, IN(strict_tests),
     .term = {"strict_tests", "boolean",
              .about = "Makes `leat test` in this directory fail on warnings, as `--strict` does.",
              .example = "strict_tests = true"}},
    {settings_read_bool, IN(server.auto_create), "--auto-create",
     .term = {"auto_create", "boolean",
              .about = "Creates a topic when a client first names it, as `--auto-create` does.",
              .example = "auto_create = true"}},
    {read_negated, IN(server.no_console),
     .term = {"console", "boolean", .about = "`false` turns the web console off.",
              .example = "console = false"}},
    {read_retention, IN(server.offsets_retention_ms),
     .term = {"offsets_retention", "string",
              .about = "How long the offsets of an empty consumer group are kept: a duration or "
                       "`\"forever\"`. The default is 7 days.",
              .example = "offsets_retention = \"30d\""}},
    {read_named, IN(broker),
     .term = {"broker", "table",
              .about = "Any settings of the broker, under Kafka's names. They "
                       "override the three above and `--auto-create`.",
              .example = "broker = { [\"log.retention.hours\"] = 24 }"}},
    {read_registry, IN(registry),
     .term = {"registry", "table|string",
              .about = "The schema registry's default rules, used where `PUT /config` has set "
                       "none; or the URL of an external registry to use instead.",
              .example = "registry = { compatibility = \"FULL\" }"}},
    {read_rule, IN(registry_rules.of[RULE_LEVEL]),
     .term = {"registry.compatibility", "string",
              .about = "The compatibility mode for new schema versions. The "
                       "default is `\"BACKWARD_TRANSITIVE\"`.",
              .example = "registry = { compatibility = \"BACKWARD\" }"}},
    {read_rule, IN(registry_rules.of[RULE_MEANING]),
     .term = {"registry.meaning", "string",
              .about = "What happens to a version that changes the meaning of a "
                       "field: `\"refuse\"`, the default, `\"report\"` or `\"off\"`.",
              .example = "registry = { meaning = \"report\" }"}},
    {read_rule, IN(registry_rules.of[RULE_POLICY]),
     .term = {"registry.json_policy", "string",
              .about = "How JSON Schemas are compared: `\"lenient\"`, the default, allows adding "
                       "and removing optional properties, and `\"strict\"` does not.",
              .example = "registry = { json_policy = \"strict\" }"}},
    {settings_read_text, IN(registry.url),
     .term = {"registry.url", "string",
              .about = "An external registry, for jobs, commands and topics that require a "
                       "schema. The embedded registry is then disabled. The URL may have a "
                       "path, but no password. leat calls it with libcurl, follows no "
                       "redirects, and uses `https_proxy` and `http_proxy` except for loopback.",
              .example = "registry = { url = \"https://schemas.example\" }"}},
    {settings_read_text, IN(registry.user),
     .term = {"registry.user", "string",
              .about = "The user for basic authentication at that registry.",
              .example = "registry = { url = \"https://sr.example\", user = \"leat\", "
                         "password_file = \"sr.pw\" }"}},
    {settings_read_path, IN(registry.password_file),
     .term = {"registry.password_file", "string",
              .about = "The file with that user's password. It is read for each request.",
              .example = "registry = { url = \"https://sr.example\", user = \"leat\", "
                         "password_file = \"sr.pw\" }"}},
    {settings_read_path, IN(registry.ca),
     .term = {"registry.ca", "string",
              .about =
                  "A file of certificates to trust for that registry, instead of the system's.",
              .example = "registry = { url = \"https://schemas.example\", ca = \"ca.pem\" }"}},
    {read_group, .term = {"metrics", "table", .about = "What `/metrics` shows.",
                          .example = "metrics = { topics = \"all\" }"}},
    {read_all, IN(server.all_metrics),
     .term =
         {"metrics.topics", "string",
          .about =
              "`\"all\"` keeps the series of each topic and group when there are more than 1,000.",
          .example = "metrics = { topics = \"all\" }"}},
    {read_kafka, IN(kafka),
     .term = {"kafka", "table",
              .about = "An external Kafka cluster for the jobs to run on: its addresses, then the "
                       "settings below. The server then starts no broker.",
              .example = "kafka = { \"kafka-1:9092\", \"kafka-2:9092\", prefix = \"shop\" }"}},
    {read_brokers, IN(kafka),
     .term = {"kafka.brokers", "string|string[]",
              .about = "The cluster's addresses, if they are not listed in `kafka` "
                       "itself. `--kafka` overrides both.",
              .example = "kafka = { brokers = \"kafka-1:9092,kafka-2:9092\" }"}},
    {read_client, IN(kafka),
     .term =
         {"kafka.client", "table",
          .about =
              "librdkafka properties, such as those for TLS and SASL. `{ file = PATH }` reads a "
              "value from a file. `--client-file` and `--client` override individual properties.",
          .example = "kafka = { client = { [\"client.rack\"] = \"eu-west-1a\" } }"}},
    {settings_read_text, IN(kafka.prefix), "--prefix", .default_text = "leat",
     .term = {"kafka.prefix", "string",
              .about = "The name prefix of leat's internal topics, groups and transactional ids. "
                       "The default is `leat`. `--prefix` overrides it.",
              .example = "kafka = { prefix = \"staging\" }"}},
    {read_every, IN(kafka.every_ms), .default_number = 100,
     .term = {"kafka.every", "string",
              .about =
                  "The minimum interval between two transactions of a job. The default is 100 ms.",
              .example = "kafka = { every = \"1s\" }"}},
    {read_delivery, IN(kafka.at_least_once),
     .term = {"kafka.delivery", "string",
              .about = "`\"exactly-once\"`, the default, or `\"at-least-once\"`, "
                       "which needs no transactions.",
              .example = "kafka = { delivery = \"at-least-once\" }"}},
    {read_negated, IN(kafka.never_create),
     .term = {"kafka.create", "boolean",
              .about = "Whether leat creates missing output topics and those in "
                       "`topics`. The default is `true`. "
                       "With `false`, a job waits for them. It also waits at its start for "
                       "a topic that was deleted after it had published there, unless "
                       "`topics` lists it.",
              .example = "kafka = { create = false }"}},
};

// Returns row k of all settings, or NULL after the last.
static const struct server_setting *row_at(size_t k)
{
    if (k < ARRAY_LEN(known))
        return &known[k];
    k -= ARRAY_LEN(known);
    for (size_t i = 0; listener_setting(i) != NULL; i++)
        if (k-- == 0)
            return listener_setting(i);
    for (size_t i = 0; replication_setting(i) != NULL; i++)
        if (k-- == 0)
            return replication_setting(i);
    for (size_t i = 0; sink_setting(i) != NULL; i++)
        if (k-- == 0)
            return sink_setting(i);
    return hardening_setting(k);
}

const struct reference_entry *settings_term(int i)
{
    return row_at((size_t)i) != NULL ? &row_at((size_t)i)->term : NULL;
}

// The setting's name in the table whose path is `within`; NULL when it is no member of that table.
static const char *name_within(const struct server_setting *s, const char *within)
{
    const char *path = s->term.name;
    size_t n = strlen(within);

    return strncmp(path, within, n) == 0 && strchr(path + n, '.') == NULL ? path + n : NULL;
}

// The refusal names the setting that may be meant, or else all that there are.
static int refuse_unknown(struct loading *x, const char *within, const char *name)
{
    struct suggestion s = {.name = name};
    struct buf all = BUF_EMPTY;
    const char *meant;
    int rc;

    for (size_t k = 0; row_at(k) != NULL; k++) {
        const char *other = name_within(row_at(k), within);

        if (other == NULL)
            continue;
        suggest(&s, other);
        buf_printf(&all, "%s%s", all.n == 0 ? "; valid settings: " : ", ", other);
    }
    meant = suggest_text(&s);
    rc = err_set(x->e, LEAT_ELOAD, "unknown setting '%s'%s", name,
                 *meant != 0 ? meant : buf_cstr(&all));
    buf_deinit(&all);
    return rc;
}

static const struct server_setting *find_setting(const char *within, const char *name)
{
    for (size_t k = 0; row_at(k) != NULL; k++) {
        const char *other = name_within(row_at(k), within);

        if (other != NULL && strcmp(other, name) == 0)
            return row_at(k);
    }
    return NULL;
}

int settings_read_table(struct loading *x, const struct value *v, const char *within, void *into)
{
    if (v->type != VALUE_OBJECT)
        return refuse(x, "must be a table of named settings");
    for (size_t i = 0; i < v->object->n; i++) {
        const char *name = (const char *)v->object->names[i].p;
        const struct server_setting *s = find_setting(within, name);
        int rc;

        if (s == NULL)
            return refuse_unknown(x, within, name);
        x->row = s;
        rc = s->read(x, (char *)into + s->offset, &v->object->values[i]);
        if (rc != 0)
            return err_wrap(x->e, rc, "%s", name);
    }
    return 0;
}

static const char *folder_of(struct arena *a, const char *file)
{
    const char *slash = strrchr(file, '/');

    if (slash == NULL)
        return "";
    return (const char *)arena_copy(a, bytes_of(file, (size_t)(slash - file) + 1)).p;
}

int settings_load(struct settings *s, const char *file, struct err *e)
{
    struct err own;
    struct loading x = {
        .out = s, .file = file, .folder = folder_of(&s->arena, file), .e = e != NULL ? e : &own};
    struct value root;
    int rc = settings_run(file, &s->arena, &root, x.e);

    s->path = arena_strdup(&s->arena, file);
    return rc != 0 ? rc : err_wrap(x.e, settings_read_table(&x, &root, "", s), "%s", file);
}

// An option replaces all listeners of its protocol. The new listener keeps the TLS and the
// authentication of the first, but none of its exemptions, which were meant for another address.
static void complete_listeners(struct settings_listeners *l, const char *given,
                               const char *fallback)
{
    const char *address = given == NULL && l->n == 0 ? fallback : given;
    struct settings_listener first = {.address = address};

    if (address == NULL)
        return;
    if (l->at[0].tls.choice != SETTINGS_OFF)
        first.tls = l->at[0].tls;
    if (l->at[0].auth.choice != SETTINGS_OFF)
        first.auth = l->at[0].auth;
    *l = (struct settings_listeners){.at[0] = first, .n = 1};
}

void settings_complete(struct settings *s, const char *(*option)(const void *arg, const char *name),
                       const void *arg)
{
    for (const struct server_setting *row = known; row < known + ARRAY_LEN(known); row++) {
        const char *given = row->option != NULL ? option(arg, row->option) : NULL;
        void *field = (char *)s + row->offset;

        if (row->read == settings_read_listeners)
            complete_listeners(field, given, row->default_text);
        else if (given != NULL && row->read == settings_read_bool)
            *(bool *)field = true;
        else if (given != NULL)
            *(const char **)field = given;
        else if (row->default_text != NULL && *(const char **)field == NULL)
            *(const char **)field = row->default_text;
        else if (row->default_number != 0 && row->read == read_count && *(int32_t *)field == 0)
            *(int32_t *)field = (int32_t)row->default_number;
        else if (row->default_number != 0 && row->read != read_count && *(int64_t *)field == 0)
            *(int64_t *)field = row->default_number;
    }
}
