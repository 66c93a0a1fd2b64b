// SPDX-License-Identifier: Apache-2.0
//
// leat topics: list, create, change settings, delete; on any Kafka cluster. Who reads a topic is
// known only to a server with its own broker, which is asked over HTTP.
#include <stdio.h>
#include <unistd.h>

#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/json_rows_as_table.h"
#include "runtime/base/datetime.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/client/kafka/client.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum { CONFIGS_MAX = 64 };

// Of a partition whose leader does not answer nothing is known.
static void offset_cell(const struct args *a, struct table_print *t, int64_t offset)
{
    if (offset < 0 && output_format(a) != TABLE_ALIGNED)
        table_print_null(t);
    else if (offset < 0)
        table_print_cell(t, BYTES_LIT("?"), true);
    else
        table_print_number(t, offset);
}

// A broker whose answer is lost, or late because of its disk, carries the request out all the same.
static int change_result(int rc, struct err *e)
{
    return rc == LEAT_ECONNECT ? err_wrap(e, rc, "the change may still be applied") : rc;
}

static void print_summary(const struct args *a, const struct kafka_topic *topics, size_t n)
{
    static const char *const columns[] = {"topic", "partitions", "records"};
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns));

    for (size_t i = 0; i < n; i++) {
        table_print_cell(t, bytes_str(topics[i].name), false);
        table_print_number(t, topics[i].n_partitions);
        offset_cell(a, t, kafka_topic_records(&topics[i]));
    }
    output_table(a, t);
}

// What is set for it, if anything is.
static void print_settings(struct kafka_client *c, const char *name)
{
    const char **configs;
    struct arena arena;
    size_t n;

    arena_init(&arena);
    if (kafka_topic_settings(c, name, &arena, &configs, &n, NULL) == 0)
        for (size_t i = 0; i + 1 < n; i += 2)
            terminal_printf(stdout, "%s%s=%s%s", i == 0 ? "settings: " : ", ", configs[i],
                            configs[i + 1], i + 2 == n ? "\n" : "");
    arena_deinit(&arena);
}

static void print_one(const struct args *a, const struct kafka_topic *topic)
{
    static const char *const columns[] = {"partition", "start", "end"};
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns));

    for (int32_t p = 0; p < topic->n_partitions; p++) {
        table_print_number(t, p);
        offset_cell(a, t, topic->start[p]);
        offset_cell(a, t, topic->end[p]);
    }
    output_table(a, t);
}

static void print_json(const struct kafka_topic *topics, size_t n)
{
    struct buf out = BUF_EMPTY;

    buf_append_byte(&out, '[');
    for (size_t i = 0; i < n; i++) {
        json_rows_put_open(&out);
        json_put_text(&out, "topic", topics[i].name);
        json_put_open(&out, "partitions", '[');
        for (int32_t p = 0; p < topics[i].n_partitions; p++) {
            json_put_open(&out, NULL, '{');
            json_put_int(&out, "partition", p);
            json_put_int(&out, "start", topics[i].start[p]);
            json_put_int(&out, "end", topics[i].end[p]);
            json_put_close(&out, '}');
        }
        buf_append_str(&out, "]}");
    }
    buf_append_str(&out, "]\n");
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

// Asks for the topic's readers. With `same` the server must be known to be the broker that the
// command talks to. The caller closes the client in any case.
static int ask_readers(struct api_client *q, const struct args *a, const char *name, bool same,
                       struct value *readers, struct err *e)
{
    struct endpoint brokers = {0};
    int rc = api_client_open(q, a, e);

    if (rc == 0 && same && !args_has(a, "--settings") && !args_has(a, "--client-file") &&
        !args_has(a, "--client"))
        rc = endpoint_brokers(a, &q->arena, &brokers, e);
    if (rc == 0 && same &&
        (brokers.token == NULL || q->at.token == NULL || strcmp(brokers.token, q->at.token) != 0))
        rc =
            err_set(e, LEAT_EUSAGE,
                    "only a leat server can list a topic's readers; name it with --http or --data");
    if (rc == 0)
        rc = api_client_call(q, (struct api_call){&route_topic, .name = name}, e);
    *readers = json_get(&q->root, "readers", &q->arena);
    return rc;
}

static int list_readers(const struct args *a, const char *name, bool same, struct err *e)
{
    static const char *const columns[] = {"kind", "name", "lag", "lag_ms", NULL};
    struct value readers;
    struct api_client q;
    int rc = ask_readers(&q, a, name, same, &readers, e);

    if (rc == 0 && value_count(&readers) == 0 && output_format(a) == TABLE_ALIGNED)
        printf("no job or group reads %s\n", name);
    else if (rc == 0)
        json_rows_print(a, readers, readers, columns);
    api_client_close(&q);
    return rc;
}

// Appends "job shop (lag 0), group billing (lag 12)" after `first`, if that is known.
static void append_readers(const struct args *a, const char *name, const char *first,
                           struct buf *out)
{
    struct err e = {0};
    struct value readers;
    struct api_client q;
    bool known = ask_readers(&q, a, name, true, &readers, &e) == 0;
    struct value_array all = json_rows_of(readers, &q.arena);

    for (size_t i = 0; known && i < all.n; i++) {
        struct bytes kind = json_get_bytes(&all.items[i], "kind", &q.arena);
        struct bytes reader = json_get_bytes(&all.items[i], "name", &q.arena);
        struct value lag = json_get(&all.items[i], "lag", &q.arena);

        buf_printf(out, "%s%.*s %.*s", i > 0 ? ", " : first, BYTES_FMT(kind), BYTES_FMT(reader));
        if (lag.type == VALUE_INT)
            buf_printf(out, " (lag %lld)", (long long)lag.i);
    }
    api_client_close(&q);
}

static void print_remarks(const struct args *a, struct kafka_client *c, const char *name)
{
    struct buf readers = BUF_EMPTY;

    print_settings(c, name);
    if (terminal_width(stdout) > 0)
        append_readers(a, name, "readers: ", &readers);
    if (readers.n > 0)
        terminal_printf(stdout, "%s\n", buf_cstr(&readers));
    buf_deinit(&readers);
}

static int list(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    struct kafka_topic *topics;
    struct arena arena;
    size_t n;
    int rc;

    arena_init(&arena);
    rc = kafka_topics(c, name, &arena, &topics, &n, e);
    if (rc == 0 && args_has(a, "--json"))
        print_json(topics, n);
    else if (rc == 0 && name != NULL) {
        print_one(a, &topics[0]);
        if (output_format(a) == TABLE_ALIGNED)
            print_remarks(a, c, name);
    } else if (rc == 0)
        print_summary(a, topics, n);
    arena_deinit(&arena);
    return rc;
}

static void print_all_settings(const struct args *a, const struct kafka_setting *all, size_t n)
{
    static const char *const columns[] = {"setting", "value", "source", NULL};
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '[');
    for (size_t i = 0; i < n; i++) {
        json_rows_put_open(&out);
        json_put_text(&out, "setting", all[i].name);
        json_put_text(&out, "value", all[i].value);
        json_put_text(&out, "source", all[i].source);
        json_put_close(&out, '}');
    }
    buf_append_str(&out, "]\n");
    json_rows_print_text(a, buf_bytes(&out), columns);
    buf_deinit(&out);
}

static int list_settings(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    struct kafka_setting *all;
    struct arena arena;
    size_t n;
    int rc;

    arena_init(&arena);
    rc = kafka_topic_all_settings(c, name, &arena, &all, &n, e);
    if (rc == 0)
        print_all_settings(a, all, n);
    arena_deinit(&arena);
    return rc;
}

// Of two values for one setting one would be passed over.
static int check_once(const char *const *configs, size_t n, struct err *e)
{
    for (size_t i = 0; i < n; i += 2)
        for (size_t k = i + 2; k < n; k += 2)
            if (strcmp(configs[i], configs[k]) == 0)
                return err_set(e, LEAT_EUSAGE, "%s is given twice: \"%s\" and \"%s\"", configs[i],
                               configs[i + 1], configs[k + 1]);
    return 0;
}

// Whether the topic's cleanup.policy has this word; false if the broker does not tell.
static bool policy_has(const struct kafka_setting *all, size_t n, const char *word)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(all[i].name, "cleanup.policy") == 0)
            return strstr(all[i].value, word) != NULL;
    return false;
}

static void note_if_unknown(const struct kafka_setting *all, size_t n, const char *name)
{
    struct suggestion near = {.name = name};

    for (size_t i = 0; i < n; i++) {
        if (strcmp(all[i].name, name) == 0)
            return;
        suggest(&near, all[i].name);
    }
    terminal_warning(CODE("setting-without-effect"), "there is no topic setting %s%s", name,
                     suggest_text(&near));
}

// Names those of the accepted settings that have no effect on the topic as it is now.
static void note_idle_settings(struct kafka_client *c, const char *topic, struct arena *arena,
                               const char *const *configs, size_t n_configs)
{
    struct kafka_setting *all;
    size_t n;

    if (n_configs == 0 || kafka_topic_all_settings(c, topic, arena, &all, &n, NULL) != 0)
        return;
    for (size_t i = 0; i < n_configs; i += 2) {
        const char *name = configs[i], *value = configs[i + 1];
        bool limits = strcmp(name, "retention.ms") == 0 || strcmp(name, "retention.bytes") == 0;

        if (value[0] == 0)
            note_if_unknown(all, n, name);
        else if (limits && value[0] != '-' && !policy_has(all, n, "delete"))
            terminal_warning(CODE("setting-without-effect"),
                             "%s has no effect while the topic is only compacted; --config "
                             "cleanup.policy=compact,delete also deletes old records",
                             name);
    }
}

// --retention and --compact as Kafka's settings, then each --config: name, value, name, value...
// With `deletes`, --compact keeps "delete" in the policy.
static int read_configs(struct args *a, bool deletes, struct arena *arena, const char **configs,
                        size_t *n, struct err *e)
{
    const char *text = args_get(a, "--retention", NULL);
    int64_t ms = -1;

    *n = 0;
    if (text != NULL) {
        char *number = arena_alloc(arena, NUMBER_TEXT_SIZE);
        if (strcmp(text, "forever") != 0 && (duration_parse(bytes_str(text), &ms) != 0 || ms <= 0))
            return err_set(e, LEAT_EUSAGE,
                           "--retention expects a duration such as 30d, or forever, not \"%s\"",
                           text);
        number_format_int(ms, number);
        configs[(*n)++] = "retention.ms";
        configs[(*n)++] = number;
    }
    if (args_has(a, "--compact")) {
        configs[(*n)++] = "cleanup.policy";
        configs[(*n)++] = deletes || ms > 0 ? "compact,delete" : "compact";
    }
    for (size_t i = 0; i < CONFIGS_MAX && (text = args_nth(a, "--config", i)) != NULL; i++) {
        const char *equals = strchr(text, '=');
        if (equals == NULL)
            return err_set(e, LEAT_EUSAGE, "--config expects name=value, not \"%s\"", text);
        configs[(*n)++] =
            (const char *)arena_copy(arena, bytes_of(text, (size_t)(equals - text))).p;
        configs[(*n)++] = equals + 1;
    }
    return check_once(configs, *n, e);
}

static bool compacts_and_deletes(struct kafka_client *c, const char *name, struct arena *arena)
{
    struct kafka_setting *all;
    size_t n;

    return kafka_topic_all_settings(c, name, arena, &all, &n, NULL) == 0 &&
           policy_has(all, n, "compact") && policy_has(all, n, "delete");
}

// Appends "job a and job b" for the readers that would stop at `partitions`, if that is known.
static void append_stopping_jobs(const struct args *a, const char *name, int64_t partitions,
                                 struct buf *out)
{
    struct value readers;
    struct api_client q;
    bool grows = ask_readers(&q, a, name, true, &readers, &(struct err){0}) == 0 &&
                 json_get_int(&q.root, "partitions", 0, &q.arena) < partitions;
    struct value_array all = json_rows_of(readers, &q.arena);

    for (size_t i = 0; grows && i < all.n; i++)
        if (json_get_flag(&all.items[i], "stops_at_new_partition", &q.arena))
            buf_printf(out, "%sjob %s", out->n > 0 ? " and " : "",
                       api_client_text(&q, &all.items[i], "name"));
    api_client_close(&q);
}

#define STOPS_JOBS                                                                                 \
    "stops %s, since a key's records may then be in two partitions. `leat status` shows how to "   \
    "continue"

static int grow(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    int64_t partitions = 0;
    int rc = args_int(a, "--partitions", 1, 10000, &partitions, e);

    if (rc == 0 && partitions == 0)
        rc =
            err_set(e, LEAT_EUSAGE,
                    "set needs --retention TIME, --compact, --config NAME=VALUE or --partitions N");
    if (rc != 0)
        return rc;
    struct buf jobs = BUF_EMPTY;
    bool asks = output_is_interactive() && !args_has(a, "--yes");

    append_stopping_jobs(a, name, partitions, &jobs);
    if (jobs.n > 0 && asks)
        rc = output_confirm(a, e, STOPS_JOBS, buf_cstr(&jobs));
    if (rc == 0)
        rc = change_result(kafka_grow_topic(c, name, (int32_t)partitions, e), e);
    if (rc == 0 && jobs.n > 0 && !asks)
        terminal_warning(CODE("job-stopped"), "this " STOPS_JOBS, buf_cstr(&jobs));
    buf_deinit(&jobs);
    return rc;
}

// Reports what happened to a topic, and its number of partitions unless that is 0.
static void print_done(const struct args *a, const char *verb, const char *name, int64_t partitions)
{
    struct buf out = BUF_EMPTY;

    if (args_has(a, "--json")) {
        json_put_open(&out, NULL, '{');
        json_put_text(&out, verb, name);
        if (partitions > 0)
            json_put_int(&out, "partitions", partitions);
        json_put_close(&out, '}');
    } else {
        buf_printf(&out, "%s %s", verb, name);
        if (partitions > 0)
            buf_printf(&out, " with %lld partition%s", (long long)partitions,
                       partitions == 1 ? "" : "s");
    }
    puts(buf_cstr(&out));
    buf_deinit(&out);
}

// Adding partitions cannot be undone and moves keys, so it never comes along with other changes.
static int change(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    const char *configs[2 * CONFIGS_MAX + 4];
    struct arena arena;
    size_t n;
    int rc;

    arena_init(&arena);
    rc = read_configs(a, args_has(a, "--compact") && compacts_and_deletes(c, name, &arena), &arena,
                      configs, &n, e);
    if (rc == 0)
        rc = n == 0 ? grow(a, c, name, e)
                    : change_result(kafka_set_topic(c, name, configs, n, e), e);
    if (rc == 0 && n > 0 && args_has(a, "--partitions"))
        terminal_warning(CODE("setting-without-effect"),
                         "--partitions is ignored; give it alone to add partitions");
    if (rc == 0)
        note_idle_settings(c, name, &arena, configs, n);
    if (rc == 0)
        print_done(a, "changed", name, 0);
    arena_deinit(&arena);
    return rc;
}

static int create(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    const char *configs[2 * CONFIGS_MAX + 4];
    size_t n = 0;
    int64_t partitions = 1;
    struct arena arena;
    int rc;

    rc = args_int(a, "--partitions", 1, 10000, &partitions, e);
    if (rc != 0)
        return rc;
    arena_init(&arena);
    rc = read_configs(a, false, &arena, configs, &n, e);
    if (rc == 0)
        rc = change_result(kafka_create_topic(c, name, (int32_t)partitions, configs, n, e), e);
    if (rc == 0)
        note_idle_settings(c, name, &arena, configs, n);
    if (rc == 0)
        print_done(a, "created", name, partitions);
    arena_deinit(&arena);
    return rc;
}

static int confirm_drop(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    struct buf what = BUF_EMPTY;
    struct kafka_topic *topic;
    struct arena arena;
    size_t n;

    if (args_has(a, "--yes") || !output_is_interactive())
        return 0;
    arena_init(&arena);
    int rc = kafka_topics(c, name, &arena, &topic, &n, e);
    int64_t records = rc == 0 ? kafka_topic_records(topic) : -1;

    if (records >= 0)
        buf_printf(&what, ": %lld record%s", (long long)records, records == 1 ? "" : "s");
    if (rc == 0) {
        append_readers(a, name, ", read by ", &what);
        rc = output_confirm(a, e, "deletes %s%s", name, buf_cstr(&what));
    }
    buf_deinit(&what);
    arena_deinit(&arena);
    return rc;
}

static int drop(struct args *a, struct kafka_client *c, const char *name, struct err *e)
{
    int rc = confirm_drop(a, c, name, e);

    if (rc == 0)
        rc = change_result(kafka_delete_topic(c, name, e), e);
    if (rc == 0)
        print_done(a, "deleted", name, 0);
    return rc;
}

// A single word is a topic's name first, and a verb only if there is no such topic.
static int show(struct args *a, struct kafka_client *c, const char *word, struct err *e)
{
    int rc = list(a, c, word, e);

    if (rc != LEAT_ENOTFOUND || word == NULL)
        return rc;
    if (strcmp(word, "list") == 0)
        return list(a, c, NULL, e);
    if (a->verb != NULL)
        return err_set(e, rc, "%s needs the name of a topic", word);
    return rc;
}

struct action {
    // NULL for `readers`, which queries the server and not the cluster.
    int (*run)(struct args *a, struct kafka_client *c, const char *topic, struct err *e);
    bool takes_settings;
};

#define FOR_SETTINGS "--partitions --retention --compact --config"
// The options with which a verb finds a topic's readers.
#define FOR_READERS "--http --token-file --ca-file"

// A verb that requires no operand here may be the name of a topic: see `show`.
static const struct verb verbs[] = {
    {"describe", VERB_ACTION(list, false), 0, SIZE_MAX,
     .options = "--timeout --format " FOR_READERS},
    {"create", VERB_ACTION(create, true), 1, SIZE_MAX, "needs the name of a topic",
     .options = "--timeout " FOR_SETTINGS},
    {"readers", VERB_ACTION(NULL, false), 0, SIZE_MAX, .options = "--format " FOR_READERS},
    {"settings", VERB_ACTION(list_settings, false), 0, SIZE_MAX, .options = "--timeout --format"},
    {"set", VERB_ACTION(change, true), 0, SIZE_MAX, .options = "--timeout " FOR_SETTINGS},
    {"delete", VERB_ACTION(drop, false), 1, SIZE_MAX, "needs the name of a topic",
     .options = "--timeout --yes " FOR_READERS},
    {.action = VERB_ACTION(show, false), .options = "--timeout --format " FOR_READERS},
};

static int run_on_cluster(struct args *a, const struct action *v)
{
    const char *topic = a->n_positional > 0 ? a->positional[a->n_positional - 1] : NULL;
    struct kafka_client *c = NULL;
    struct err e = {0};
    struct kafka_access access;
    struct arena arena;
    int64_t seconds = 0;
    int rc;

    if (a->verb == NULL && a->n_positional > 1)
        return usage_error(
            a,
            "unexpected argument \"%s\": only create, describe, readers, settings, set "
            "and delete take a topic%s",
            a->positional[1], suggest_verb(a, &(struct suggestion){0}));
    arena_init(&arena);
    rc = args_int(a, "--timeout", 1, 86400, &seconds, &e);
    if (rc == 0)
        rc = client_access(a, &arena, &access, &e);
    if (rc == 0)
        rc = kafka_open(&c,
                        &(struct kafka_options){.access = access,
                                                .role = KAFKA_ADMIN,
                                                .uncommitted = true,
                                                .wait_ms = seconds * 1000},
                        &e);
    if (rc == 0)
        rc = v->run(a, c, topic, &e);
    kafka_close(c);
    arena_deinit(&arena);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

static int topics_run(struct args *a)
{
    if (a->n_positional < 2)
        a->acts_as = &verbs[ARRAY_LEN(verbs) - 1];
    const struct action *v = a->acts_as->action;
    bool names_cluster = args_has(a, "--brokers") || args_has(a, "--settings");
    struct err e = {0};

    for (size_t i = 2; i < a->n_positional; i++) {
        if (!v->takes_settings || strchr(a->positional[i], '=') == NULL)
            return usage_error(a, "unexpected argument \"%s\"", a->positional[i]);
        if (args_add(a, "--config", a->positional[i], &e) != 0)
            return command_failed(a, &e);
    }
    if (a->n_positional > 2)
        a->n_positional = 2;
    if (v->run != NULL)
        return run_on_cluster(a, v);
    if (list_readers(a, a->positional[1], names_cluster && !args_has(a, "--http"), &e) != 0)
        return command_failed(a, &e);
    return EXIT_OK;
}

const struct command command_topics = {
    .name = "topics",
    .arguments = "[[create|readers|settings|set|delete] TOPIC]",
    .summary = "list, create, change and delete topics",
    .details =
        "By default a topic keeps records for 7 days: in leat from their arrival, in Apache Kafka "
        "from their timestamp. Records are counted by offsets, so transaction markers count too. "
        "--config NAME= with an empty value restores a setting's default. The cluster decides how "
        "many replicas a new topic has.\n\n"
        "create and set also accept NAME=VALUE without --config. readers lists the jobs and groups "
        "that read a topic of the embedded broker, with their lag. delete asks for confirmation "
        "when it is typed at a terminal, but not in a script. list and describe TOPIC are aliases "
        "for the two listings. Every verb except readers works on any Kafka cluster.\n\n"
        "Without --partitions, a new topic has one partition, regardless of the broker's "
        "num.partitions. set adds partitions only if the same command changes no setting, and "
        "moves no records. A job with aggregates or tables stops at a new partition: set names "
        "such jobs of the embedded broker, and at a terminal asks first. set --compact leaves a "
        "topic unchanged that is already both compacted and deleted by age.",
    .examples = "  leat topics\n"
                "  leat topics telemetry\n"
                "  leat topics create telemetry --partitions 6 --retention 30d\n"
                "  leat topics create prices --compact\n"
                "  leat topics settings telemetry\n"
                "  leat topics set telemetry --retention forever\n"
                "  leat topics set telemetry max.message.bytes=4000000\n"
                "  leat topics readers telemetry\n"
                "  leat topics delete telemetry",
    .max_positional = -1,
    .options = {{"--brokers", 'b', "HOST:PORT",
                 "the cluster (127.0.0.1:9092, or that of the data directory's server)"},
                CLIENT_ACCESS_OPTIONS,
                {"--partitions", 'p', "N", "create, set: number of partitions (1)"},
                {"--retention", 0, "TIME", "create, set: how long records are kept: 30d, forever"},
                {"--compact", 0, NULL, "create, set: keep the newest record of each key"},
                {"--config", 'c', "NAME=VALUE",
                 "create, set: a setting by its Kafka name; repeatable"},
                YES_OPTION,
                SERVER_OPTIONS,
                FORMAT_OPTIONS,
                {"--timeout", 0, "SECONDS", "how long to wait for an unreachable server"}},
    .verbs = verbs,
    .lenient = "--timeout --format --yes " FOR_SETTINGS " " FOR_READERS,
    .run = topics_run,
};
