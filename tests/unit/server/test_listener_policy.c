// SPDX-License-Identifier: Apache-2.0
//
// Tests how the settings of leat.lua become listeners, and that unsafe combinations are refused.
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "runtime/server/listener_policy.h"
#include "tests/support/unit.h"

#define TLS "tls = { cert = 'c', key = 'k' }, "
#define TLS_CLIENTS "tls = { cert = 'c', key = 'k', clients = 'ca' }, "
#define KAFKA(listener) "listen = { kafka = " listener " }"
#define REST " | http - | registry -"

struct example {
    const char *settings;
    const char *expected; // the plan as `describe` writes it, or a part of the error
    struct listener_facts facts;
    const char *kafka_option; // the value of --kafka-listen, or NULL
};

static const char *option_of(const void *example, const char *name)
{
    const struct example *x = example;

    return strcmp(name, "--kafka-listen") == 0 ? x->kafka_option : NULL;
}

static int plan_of(const struct example *x, struct settings *s, struct listener_plan *plan,
                   struct err *e)
{
    char path[] = "/tmp/leat_listeners_XXXXXX";
    int fd = mkstemp(path);

    assert_true(dprintf(fd, "return { %s }", x->settings) > 0);
    close(fd);
    settings_init(s);
    int rc = settings_load(s, path, e);
    unlink(path);
    settings_complete(s, option_of, x);
    return rc != 0 ? rc : listener_policy_plan(s, x->facts, plan, e);
}

// Writes one word per listener: T for TLS, s, p and c for its methods, or else "-" or "local".
static void describe(const char *name, const struct listener_list *list, struct buf *out)
{
    buf_append_str(out, name);
    for (const struct listener_config *l = list->at; l < list->at + list->n; l++) {
        if (l->token_only || (l->tls_files == NULL && l->methods == 0))
            buf_append_str(out, l->token_only ? " local" : " -");
        else
            buf_printf(out, " %s%s%s%s", l->tls_files != NULL ? "T" : "",
                       l->methods & AUTH_SCRAM ? "s" : "", l->methods & AUTH_PLAIN ? "p" : "",
                       l->methods & AUTH_CERT ? "c" : "");
    }
}

static void each_listener_gets_its_protection(void **state)
{
    static const struct example examples[] = {
        {"", .expected = "kafka -" REST},
        {KAFKA("'0.0.0.0:1'"), "kafka -" REST, .facts.insecure_option = true},
        {KAFKA("{ '127.0.0.1:1', '[::1]:2' }"), .expected = "kafka - -" REST},
        {"auth = true", .expected = "kafka sp local | http sp | registry sp | acls"},
        {"auth = {}, acls = false", .expected = "kafka sp local | http sp | registry sp"},
        {TLS_CLIENTS "auth = { by = { 'scram', 'plain', 'cert' } }, listen = { http = '0.0.0.0:3', "
                     "registry = '0.0.0.0:4', kafka = { '127.0.0.1:1', { at = '0.0.0.0:2' } } }",
         .expected = "kafka sp Tspc local | http Tspc local | registry Tspc local | acls"},
        {TLS_CLIENTS "auth = true, " KAFKA("'10.0.0.1:1'"),
         .expected = "kafka Tspc local | http sp | registry sp | acls"},
        {TLS_CLIENTS "auth = { by = 'cert' }, " KAFKA("'10.0.0.1:1'"),
         .expected = "kafka Tc local | http c | registry c | acls"},
        {TLS KAFKA("{ at = '127.0.0.1:1', tls = true }"), .expected = "kafka T local" REST},
        {KAFKA("{ at = '0.0.0.0:1', auth = true, tls = { cert = 'c', key = 'k' } }"),
         .expected = "kafka Tsp local" REST " | acls"},
        {"auth = true, " KAFKA("{ at = '127.0.0.1:1', auth = false }"),
         .expected = "kafka - local | http sp | registry sp | acls"},
        {"listen = { registry = { at = '0.0.0.0:1', insecure = true } }",
         .expected = "kafka -" REST},
        {TLS "auth = true, listen = { http = { at = '10.0.0.1:1', tls = false, insecure = true } }",
         .expected =
             "kafka sp local | http sp local | registry sp | acls | no listener uses `tls`"},
        // --insecure turns off nothing that is configured, and PLAIN is not offered in plain text.
        {TLS "auth = true, " KAFKA("'0.0.0.0:1'"), "kafka Tsp local | http sp | registry sp | acls",
         .facts.insecure_option = true},
        {"auth = true, " KAFKA("'0.0.0.0:1'"), "kafka s local | http sp | registry sp | acls",
         .facts.insecure_option = true},
        // An option keeps the protection of the listener that it replaces.
        {KAFKA("{ { at = '127.0.0.1:1', auth = true }, '127.0.0.1:2' }"),
         "kafka sp local" REST " | acls", .kafka_option = "127.0.0.1:3"},
        {"auth = { tokens = 't' }", "kafka | http sp | registry | acls",
         .facts.external_cluster = true},
        {"auth = true",
         "kafka | http sp | registry | acls | a server on an external cluster has no",
         .facts.external_cluster = true},
        {"super = { 'User:a' }", .expected = "kafka -" REST " | `super` and `acls` have no effect"},
        {TLS_CLIENTS KAFKA("{ at = '127.0.0.1:1', tls = true }"),
         .expected = "kafka T local" REST " | tls.clients has no effect"},
    };

    (void)state;
    for (const struct example *x = examples; x < examples + ARRAY_LEN(examples); x++) {
        struct listener_plan plan = {0};
        struct buf got = BUF_EMPTY;
        struct settings s;
        struct err e = {0};

        if (plan_of(x, &s, &plan, &e) != 0)
            fail_msg("%s: %s", x->settings, e.text);
        describe("kafka", &plan.kafka, &got);
        describe(" | http", &plan.http, &got);
        describe(" | registry", &plan.registry, &got);
        buf_append_str(&got, plan.auth.acls ? " | acls" : "");
        if (plan.warnings.n > 0 && strlen(x->expected) > got.n) // compare its beginning
            buf_printf(&got, " | %.*s", (int)(strlen(x->expected) - got.n - 3),
                       plan.warnings.items[0].message);
        else if (plan.warnings.n > 0)
            fail_msg("%s: %s", x->settings, plan.warnings.items[0].message);
        assert_string_equal(buf_cstr(&got), x->expected);
        buf_deinit(&got);
        diagnostics_deinit(&plan.warnings);
        settings_deinit(&s);
    }
}

static void unsafe_and_malformed_settings_are_refused(void **state)
{
    static const struct example examples[] = {
        {KAFKA("{ '127.0.0.1:1', '0.0.0.0:2' }"),
         .expected = "listen.kafka 0.0.0.0:2: listening on 0.0.0.0 would admit anyone"},
        {TLS "listen = { http = 'shop.example:1' }", .expected = "add auth = true to leat.lua"},
        {"auth = true, " KAFKA("'[::]:1'"), .expected = "unencrypted: add tls = { cert ="},
        {"listen = { registry = '0.0.0.0:1' }", "give this listener insecure = true",
         .facts.insecure_option = true},
        {TLS "auth = true, " KAFKA("{ at = '0.0.0.0:1', auth = false }"),
         "auth = false on an address that is not loopback", .facts.insecure_option = true},
        {TLS "auth = true, " KAFKA("{ at = '0.0.0.0:1', tls = false }"),
         .expected = "tls = false on an address that is not loopback"},
        {KAFKA("{ at = '10.0.0.1:1', insecure = true }"), "would admit anyone",
         .kafka_option = "0.0.0.0:1"},
        {"auth = { by = 'plain' }, " KAFKA("{ at = '0.0.0.0:1', insecure = true }"),
         .expected = "PLAIN would send passwords"},
        {TLS_CLIENTS "auth = { by = 'cert' }", .expected = "client certificates need TLS"},
        {"listen = { http = { at = '127.0.0.1:1', auth = { by = { 'cert', 'scram' } } } }",
         .expected = "client certificates need TLS"},
        {TLS "auth = { by = 'cert' }, " KAFKA("'0.0.0.0:1'"), .expected = "add clients = "},
        {KAFKA("{ at = '127.0.0.1:1', tls = true }"), .expected = "tls = true needs a certificate"},
        {KAFKA("{ at = '127.0.0.1:1', advertise = '0.0.0.0' }"), .expected = "advertise expects"},
        {"acls = true", .expected = "acls = true needs users"},
        {"auth = { tokens = 't' }", .expected = "auth.tokens is for a server on an external"},
        {"auth = false", .expected = "auth: must be true, or a table"},
        {"auth = { by = {} }", .expected = "auth: by: must name at least one"},
        {"auth = { by = { 'scrum' } }", .expected = "(did you mean 'scram'?)"},
        {"listen = { http = { at = '127.0.0.1:1', auth = { session = '1h' } } }",
         .expected = "only to Kafka listeners"},
        {"auth = { session = 5 }", .expected = "session: must be a duration"},
        {"tls = { cert = 'c' }", .expected = "tls: needs both cert and key"},
        {"tls = { cert = 'c', key = 'k', revoked = 'r' }", .expected = "which need clients"},
        {"tls = { cert = 'c', key = 'credential:../k' }", .expected = "key: credential: must be"},
        {"super = { 'admin' }", .expected = "\"admin\" is not a principal"},
        {"super = { 'User:*' }", .expected = "takes no wildcard"},
        {KAFKA("{ '127.0.0.1:1', { tls = true } }"), .expected = "listener 2: needs its address"},
        {KAFKA("{ at = '127.0.0.1:1', ath = true }"), .expected = "unknown setting 'ath'"},
        {KAFKA("{ '127.0.0.1:1', auth = true }"), .expected = ""},
        {KAFKA("{ at = '127.0.0.1:1', auth = { tokens = 't' } }"), .expected = "top-level auth"},
        {KAFKA("{}"), .expected = "must have 1 to 7 listeners"},
        {KAFKA("{ '', '', '', '', '', '', '', '' }"), .expected = "must have 1 to 7 listeners"},
        {"listen = { http = { '127.0.0.1:1', '127.0.0.1:2' } }", .expected = "exactly one"},
    };

    (void)state;
    for (const struct example *x = examples; x < examples + ARRAY_LEN(examples); x++) {
        struct listener_plan plan;
        struct settings s;
        struct err e = {0};

        if (plan_of(x, &s, &plan, &e) == 0 || strstr(e.text, x->expected) == NULL)
            fail_msg("%s: expected \"%s\", not \"%s\"", x->settings, x->expected, e.text);
        settings_deinit(&s);
    }
}

static void a_listener_inherits_what_it_does_not_set(void **state)
{
    static const struct example x = {
        .settings = "auth = { by = 'scram', session = '1h' }, advertise = { kafka = 'first' }, "
                    "listen = { kafka = { '127.0.0.1:1', { at = '127.0.0.1:2', "
                    "advertise = 'second:3', auth = { session = '1s' } } } }"};
    struct listener_plan plan = {0};
    struct settings s;

    (void)state;
    assert_int_equal(plan_of(&x, &s, &plan, NULL), 0);
    assert_string_equal(plan.kafka.at[0].advertised_host, "first");
    assert_int_equal(plan.kafka.at[0].session_ms, 3600000);
    assert_string_equal(plan.kafka.at[1].advertised_host, "second");
    assert_int_equal(plan.kafka.at[1].advertised_port, 3);
    assert_int_equal(plan.kafka.at[1].methods, AUTH_SCRAM);
    assert_int_equal(plan.kafka.at[1].session_ms, 1000);
    assert_string_equal(plan.kafka.at[2].host, "127.0.0.1");
    assert_null(plan.kafka.at[2].advertised_host);
    settings_deinit(&s);
}

int suite_server_listener_policy(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_listener_gets_its_protection),
        cmocka_unit_test(unsafe_and_malformed_settings_are_refused),
        cmocka_unit_test(a_listener_inherits_what_it_does_not_set),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
