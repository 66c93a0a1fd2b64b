// SPDX-License-Identifier: Apache-2.0
//
// Tests errors in Kafka client properties: each says what to do, and none reveals a secret.
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "runtime/client/kafka/client_file.h"
#include "runtime/client/kafka/librdkafka_common_config.h"
#include "runtime/client/kafka/auth_error.h"
#include "tests/support/unit.h"

#define SECRET "hunter2"
#define LOGIN_MODULE "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "

struct fixture {
    char path[32];
    struct arena arena;
    struct kafka_access access;
    struct err e;
};

static int setup(void **state)
{
    struct fixture *f = *state = malloc(sizeof *f);

    *f = (struct fixture){.path = "/tmp/leat-client-XXXXXX"};
    arena_init(&f->arena);
    return close(mkstemp(f->path));
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    unlink(f->path);
    arena_deinit(&f->arena);
    free(f);
    return 0;
}

static int when_read(struct fixture *f, const char *text)
{
    FILE *file = fopen(f->path, "w");

    fputs(text, file);
    fclose(file);
    f->access = (struct kafka_access){0};
    int rc = client_file_read(f->path, &f->arena, &f->access, &f->e);
    return rc != 0 ? rc : kafka_access_check(&f->access, &f->e);
}

static void expect_message(const struct err *e, const char *words)
{
    if (strstr(e->text, words) == NULL || strstr(e->text, SECRET) != NULL)
        fail_msg("wanted \"%s\" and no secret in: %s", words, e->text);
}

static void a_java_properties_file_is_accepted_unchanged(void **state)
{
    struct fixture *f = *state;
    const char *text = "\xef\xbb\xbf# a comment\r\n! another\r\n\r\n"
                       "bootstrap.servers = a:1,b:2\r\n"
                       "security.protocol=SASL_PLAINTEXT\r\nsasl.mechanisms=PLAIN\r\n" LOGIN_MODULE
                       "required \\\r\n username='ann' \\\n password=\"a'=# b\";\r\n"
                       "acks=all\r\nsession.timeout.ms=45000\r\nbasic.auth.user.info=a:b\r\n"
                       "client.id=ends with \\\nvalue.serializer=Some";

    assert_int_equal(when_read(f, text), 0);
    assert_string_equal(f->access.brokers, "a:1,b:2");
    assert_string_equal(kafka_access_get(&f->access, "sasl.mechanism", ""), "PLAIN");
    assert_string_equal(kafka_access_get(&f->access, "sasl.username", ""), "ann");
    assert_string_equal(kafka_access_get(&f->access, "sasl.password", ""), "a'=# b");
    assert_string_equal(kafka_access_get(&f->access, "client.id", ""), "ends with \\");
}

static void each_mistake_is_reported(void **state)
{
    static const char *const rows[][2] = {
        {"acks=1", "acks is set by leat"},
        {"request.required.acks=0", "all in-sync replicas"},
        {"topic.acks=1", "all in-sync replicas"},
        {"topic.auto.offset.reset=latest", "must not be skipped"},
        {"auto.commit.enable=true", "in its database"},
        {"delivery.timeout.ms=5", "would leave a gap"},
        {"isolation.level=read_uncommitted", "aborted transactions"},
        {"transactional.id=a", "--prefix"},
        {"max.in.flight=6", "max.in.flight"},
        {"ssl.truststore.password=" SECRET, "write ssl.ca.location"},
        {"ssl.keystore.type=JKS", "PKCS12 only"},
        {"ssl.endpoint.identification.algorithm=", "calls it none"},
        {"max.request.size=5", "calls it message.max.bytes"},
        {LOGIN_MODULE "required username='a' password='" SECRET "' more='b';",
         "write sasl.username"},
        {LOGIN_MODULE "required username='a' password='" SECRET "\\\\';", "write sasl.username"},
        {LOGIN_MODULE "required password='" SECRET, "write sasl.username"},
        {"sasl.pasword=" SECRET, "did you mean 'sasl.password'"},
        {"#\nsasl.password " SECRET, ":2: this line is not name=value"},
        {"sasl.password: " SECRET "==", "lower case letters and dots"},
        {"sasl.mechanism=PLAIN,sasl.password=" SECRET, "holds another property"},
        {"security.protocol=tls", "\"tls\""},
        {"sasl.password=" SECRET, "no effect without security.protocol"},
        {"security.protocol=sasl_ssl", "needs the client property sasl.mechanism"},
        {"security.protocol=sasl_plaintext\nsasl.mechanism=PLAIN", "sasl.username"},
        {"ssl.ca.location=leat-none/ca.pem", "cannot read /tmp/leat-none/ca.pem"},
        {"security.protocol=ssl\nssl.key.location=/dev/null", "is ssl.key.password correct"},
        {"ssl.key.location=-----BEGIN " SECRET, "cannot read the file"},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(when_read(f, rows[i][0]), LEAT_EUSAGE);
        expect_message(&f->e, rows[i][1]);
    }
}

static void a_java_keystore_is_detected_by_its_first_bytes(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(when_read(f, "\xfe\xed\xfe\xed"), LEAT_EUSAGE);
    kafka_access_add(&f->access, &f->arena,
                     (struct kafka_property){"ssl.keystore.location", f->path});
    assert_int_equal(kafka_access_check(&f->access, &f->e), LEAT_EUSAGE);
    expect_message(&f->e, "keytool -importkeystore");
}

static void the_file_is_for_its_owner_only(void **state)
{
    struct fixture *f = *state;

    for (mode_t bit = S_IXOTH; bit <= S_IRGRP; bit <<= 1) {
        assert_int_equal(chmod(f->path, 0600 | bit), 0);
        assert_int_equal(when_read(f, ""), LEAT_EUSAGE);
        expect_message(&f->e, "chmod 600");
    }
}

static void only_an_initial_disconnect_suggests_a_wrong_protocol(void **state)
{
    static const char hang_up[] =
        "[thrd:a:1/2]: a:1/2: Disconnected (after 1ms in state APIVERSION_QUERY)";
    struct fixture *f = *state;
    struct auth_error h;
    struct rdk rdk;

    assert_int_equal(rdk_load(&rdk, NULL), 0);
    auth_error_init(&h, &rdk, &f->access, false);
    auth_error_note(&h, "FAIL", hang_up);
    assert_int_equal(auth_error_get(&h, &f->e), AUTH_ERROR_GUESSED);
    expect_message(&f->e, "cannot reach a:1: it closes the connection; if it speaks TLS");
    auth_error_passed(&h);
    auth_error_note(&h, "FAIL", hang_up);
    assert_int_equal(auth_error_get(&h, &f->e), AUTH_ERROR_NONE);
    for (int patch = 0; patch <= 1; patch++) {
        rdk.version = RDK_VERSION(2, 6, patch);
        auth_error_note(&h, "FAIL",
                        "SASL: invalid credentials, SCRAM (after 9ms in state AUTH_REQ)");
        assert_int_equal(auth_error_get(&h, &f->e), AUTH_ERROR_CERTAIN);
        expect_message(&f->e, "sasl.password is wrong");
        assert_int_equal(strstr(f->e.text, "needs librdkafka 2.6.1") != NULL, patch == 0);
    }
    auth_error_deinit(&h);
}

static void an_unreachable_broker_is_reported_with_a_hint(void **state)
{
    static const char *const rows[][2] = {
        {"a:1/1: Disconnected while requesting ApiVersion: ...",
         "a:1: it closes the connection; is the broker up"},
        {"a:1/bootstrap: ApiVersionRequest failed: ...",
         "a:1: no response; is the broker up, and the address"},
        {"ssl://b:2/7: refused (after 0ms)",
         "b:2: refused; is the broker up, and its advertised.listeners"},
    };
    struct fixture *f = *state;

    f->access.brokers = "a:1";
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(
            kafka_connect_error(&f->access, RD_KAFKA_RESP_ERR__TRANSPORT, rows[i][0], &f->e),
            LEAT_ECONNECT);
        expect_message(&f->e, rows[i][1]);
    }
}

static void versions_with_known_bugs_are_reported(void **state)
{
    static const int flawed[] = {RDK_VERSION(2, 0, 2), RDK_VERSION(2, 1, 0), RDK_VERSION(2, 2, 9),
                                 RDK_VERSION(2, 5, 0), RDK_VERSION(2, 10, 0)};
    static const int sound[] = {RDK_VERSION(2, 3, 0), RDK_VERSION(2, 5, 3), RDK_VERSION(2, 10, 1)};
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(flawed); i++)
        assert_int_equal(rdk_flaw(flawed[i], &f->e), LEAT_EUNSUPPORTED);
    expect_message(&f->e, "librdkafka 2.10.0 ");
    for (size_t i = 0; i < ARRAY_LEN(sound); i++)
        assert_int_equal(rdk_flaw(sound[i], NULL), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_client_client_config(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_java_properties_file_is_accepted_unchanged),
        TEST(each_mistake_is_reported),
        TEST(a_java_keystore_is_detected_by_its_first_bytes),
        TEST(the_file_is_for_its_owner_only),
        TEST(only_an_initial_disconnect_suggests_a_wrong_protocol),
        TEST(an_unreachable_broker_is_reported_with_a_hint),
        TEST(versions_with_known_bugs_are_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
