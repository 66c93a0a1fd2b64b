// SPDX-License-Identifier: Apache-2.0
//
// leat.lua to a plain struct.
#include "tests/unit/scripts/support.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "scripts/settings.h"

struct folder {
    char path[64];
};

static void write_file(const struct folder *f, const char *name, const char *text)
{
    char path[128];
    FILE *out;

    (void)snprintf(path, sizeof(path), "%s/%s", f->path, name);
    out = fopen(path, "w");
    assert_non_null(out);
    assert_true(fputs(text, out) >= 0);
    assert_int_equal(fclose(out), 0);
}

static int setup_folder(void **state)
{
    struct folder *f = heap_zalloc(sizeof(*f));

    (void)snprintf(f->path, sizeof(f->path), "/tmp/leat_settings_XXXXXX");
    assert_non_null(mkdtemp(f->path));
    *state = f;
    return 0;
}

static int teardown_folder(void **state)
{
    static const char *const names[] = {"leat.lua", "a.lua", "b.lua"};
    struct folder *f = *state;
    char path[128];

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", f->path, names[i]);
        (void)unlink(path);
    }
    assert_int_equal(rmdir(f->path), 0);
    heap_free(f);
    return 0;
}

static int load(const struct folder *f, const char *text, struct settings *s, struct err *e)
{
    char path[128];

    write_file(f, "leat.lua", text);
    (void)snprintf(path, sizeof(path), "%s/leat.lua", f->path);
    settings_init(s);
    return settings_load(s, path, e);
}

// Every setting arrives; paths are taken from where the file stands.
static void test_settings(void **state)
{
    struct folder *f = *state;
    struct settings s;
    struct err e = {0};
    char want[128];

    write_file(f, "b.lua", "");
    write_file(f, "a.lua", "");
    if (load(f,
             "local days = 7\n"
             "return { data = 'd', listen = { kafka = '127.0.0.1:1', http = '127.0.0.1:2' },\n"
             "  advertise = { kafka = 'broker.example:9092' },\n"
             "  jobs = { '[ab].lua' }, partitions = 3, auto_create = true,\n"
             "  offsets_retention = '30d',\n"
             "  topics = { ['shop.events'] = { partitions = 8, retention = 'forever' },\n"
             "             logs = { retention = days .. 'd', retention_bytes = '1GiB' } } }",
             &s, &e) != 0)
        fail_msg("%s", e.text);
    (void)snprintf(want, sizeof(want), "%s/d", f->path);
    assert_string_equal(s.data, want);
    assert_string_equal(s.http_listen.at[0].address, "127.0.0.1:2");
    assert_string_equal(s.kafka_advertise, "broker.example:9092");
    assert_int_equal(s.n_jobs, 2);
    (void)snprintf(want, sizeof(want), "%s/a.lua", f->path);
    assert_string_equal(s.jobs[0], want);
    assert_int_equal(s.n_topics, 2);
    assert_string_equal(s.topics[0].name, "logs");
    assert_int_equal(s.topics[0].partitions, 0);
    assert_int_equal(s.topics[0].retention_ms, 7 * 86400000);
    assert_int_equal(s.topics[0].retention_bytes, 1 << 30);
    assert_int_equal(s.topics[1].partitions, 8);
    assert_int_equal(s.topics[1].retention_ms, -1);
    assert_int_equal(s.server.default_partitions, 3);
    assert_true(s.server.auto_create);
    assert_int_equal(s.server.offsets_retention_ms, INT64_C(30) * 86400000);
    settings_deinit(&s);
}

// `kafka` has addresses beside named settings, and its paths start from the file's folder.
static void test_cluster(void **state)
{
    struct folder *f = *state;
    struct settings s;
    struct err e = {0};

    if (load(f,
             "return { kafka = { 'a:1', 'b:2', every = '2s', prefix = 'p', create = false,\n"
             "  delivery = 'at-least-once', standby = false, client = { retries = 3,\n"
             "  ['sasl.password'] = { file = 'pw' }, ['sasl.username'] = 'ca' } } }",
             &s, &e) != 0)
        fail_msg("%s", e.text);
    assert_string_equal(s.kafka.brokers, "a:1,b:2");
    assert_string_equal(s.kafka.prefix, "p");
    assert_int_equal(s.kafka.every_ms, 2000);
    assert_true(s.kafka.never_create && s.kafka.at_least_once);
    assert_int_equal(s.kafka.n_client, 3);
    assert_string_equal(s.kafka.client[0].value, "3");
    assert_string_equal(s.kafka.client[1].file, arena_printf(&s.arena, "%s/pw", f->path));
    assert_string_equal(s.kafka.client[2].value, "ca");
    settings_deinit(&s);
}

static const char *option_of(const void *given, const char *name)
{
    for (const char *const *o = given; *o != NULL; o += 2)
        if (strcmp(o[0], name) == 0)
            return o[1];
    return NULL;
}

// An option overrides the file, and the file overrides the default.
static void test_options_and_defaults(void **state)
{
    static const char *const given[] = {"--http-listen", "h:3", "--auto-create", "", NULL};
    struct settings s;

    assert_int_equal(load(*state,
                          "return { listen = { kafka = 'k:1', http = 'h:2' }, partitions = 4,\n"
                          "  auto_create = false, console = false }",
                          &s, NULL),
                     0);
    settings_complete(&s, option_of, given);
    assert_string_equal(s.http_listen.at[0].address, "h:3");
    assert_string_equal(s.kafka_listen.at[0].address, "k:1");
    assert_string_equal(s.data, "data");
    assert_int_equal(s.registry_listen.n, 0);
    assert_true(s.server.auto_create && s.server.no_console);
    assert_int_equal(s.server.default_partitions, 4);
    assert_int_equal(s.kafka.every_ms, 100);
    settings_deinit(&s);
    settings_init(&s);
    settings_complete(&s, option_of, given);
    assert_int_equal(s.server.default_partitions, 1);
    settings_deinit(&s);
}

// A setting that is not known, or not of its kind, is an error that names it.
static void test_bad_settings(void **state)
{
    static const struct {
        const char *text, *error;
    } bad[] = {
        {"return { dta = 'x' }", "unknown setting 'dta' (did you mean 'data'?)"},
        {"return { kafka_listen = 'x' }",
         "unknown setting 'kafka_listen'; valid settings: data, listen,"},
        {"return { listen = { kafak = 'x' } }",
         "listen: unknown setting 'kafak' (did you mean 'kafka'?)"},
        {"return { topics = { a = { partitions = 0 } } }",
         "topics: a: partitions: must be an integer from 1 to 10000"},
        {"return { topics = { a = { retention = 'soon' } } }",
         "topics: a: retention: must be \"forever\" or a duration such as \"7d\""},
        {"return { kafka = { 'h:1', replicate = 1 } }", "kafka: replicate: must be true, false or"},
        {"return { kafka = { session_timeout = '1ms' } }", "kafka: session_timeout: must be"},
        {"return { shards = { a = 0 } }", "shards: a: must be an integer from 1 to 256"},
        {"return { kafka = { 'h:1', 2 } }", "kafka: brokers: each must be"},
        {"return { kafka = { 'h:1', brokers = 'h:2' } }", "kafka: has both"},
        {"return { kafka = { every = 100 } }", "kafka: every: must be a duration"},
        {"return { kafka = { delivery = 'once' } }", "kafka: delivery: must be"},
        {"return { kafka = { client = { a = { path = 'p' } } } }",
         "kafka: client: a: must be a string"},
        {"return { data = '.\\new' }", "data: the path contains a control character"},
        {"return { jobs = { 'jobs\\totals.lua' } }", "jobs: the path contains a control character"},
        {"return { jobs = { 'jobs\\\\*.lua' } }", "*.lua\": separate directories with /"},
        {"return 1", "must return a table: return { data = \"data\", ... }"},
        {"return { data = os.getenv 'HOME' }", "unknown name 'os'"},
        {"return {", "unexpected symbol near <eof>"},
        {"while true do end", "runs longer than its time limit"},
    };
    struct folder *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
        struct settings s;
        struct err e = {0};
        int rc = load(f, bad[i].text, &s, &e);
        if (rc != LEAT_ELOAD || strstr(e.text, bad[i].error) == NULL)
            fail_msg("%s: %s: %s", bad[i].text, err_name(rc), e.text);
        settings_deinit(&s);
    }
}

int suite_scripts_settings(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_settings, setup_folder, teardown_folder),
        cmocka_unit_test_setup_teardown(test_cluster, setup_folder, teardown_folder),
        cmocka_unit_test_setup_teardown(test_options_and_defaults, setup_folder, teardown_folder),
        cmocka_unit_test_setup_teardown(test_bad_settings, setup_folder, teardown_folder),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
