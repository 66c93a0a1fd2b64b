// SPDX-License-Identifier: Apache-2.0
//
// Users, ACLs and quotas in a complete broker: Kafka's requests for them, their storage in meta.db,
// and its copy by metadata commands.
#include "tests/unit/broker/broker_fixture.h"

#include <stdio.h>
#include <sys/stat.h>

#include "runtime/auth/shared_session.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/api/api_handlers.h"

#define PRODUCER "producer_byte_rate"

typedef struct create_acls_request_creation creation;
typedef struct alter_user_scram_credentials_request_upsertion upsertion;
typedef struct alter_user_scram_credentials_request_deletion deletion;

static const uint8_t salted_password[SCRAM_KEY_MAX] = {1, 2, 3};

// Restarts the broker with ACLs in force. The test's connection is that of a super user.
static void given_acls_in_force(struct fixture *f)
{
    static const char *const super_users[] = {"User:ANONYMOUS"};

    f->config.auth = (struct auth_config){.acls = true, .super_users = super_users, 1};
    when_restarted(f);
}

static creation reading(const char *principal, const char *topic)
{
    return (creation){ACL_TOPIC,      bytes_str(topic), ACL_LITERAL, bytes_str(principal),
                      BYTES_LIT("*"), ACL_READ,         ACL_ALLOW};
}

static struct create_acls_response_result *create_acls(struct fixture *f, creation *acls, int n)
{
    struct create_acls_response *r =
        call(f, WIRE_CREATE_ACLS, 3, &(struct create_acls_request){{n, acls}});

    assert_int_equal(r->results.n, n);
    return r->results.items;
}

static struct describe_acls_response *describe_acls(struct fixture *f, int8_t resource_type)
{
    return call(f, WIRE_DESCRIBE_ACLS, 2,
                &(struct describe_acls_request){.resource_type_filter = resource_type,
                                                .pattern_type_filter = ACL_PATTERN_ANY,
                                                .operation = ACL_OPERATION_ANY,
                                                .permission_type = ACL_PERMISSION_ANY});
}

static upsertion credential(const char *user, int8_t mechanism, int32_t iterations)
{
    return (upsertion){bytes_str(user), mechanism, iterations, BYTES_LIT("salt"),
                       bytes_of(salted_password, mechanism == SCRAM_SHA_256 ? 32 : 64)};
}

static int16_t add_user(struct fixture *f, const char *user)
{
    upsertion one = credential(user, SCRAM_SHA_256, 4096);
    struct alter_user_scram_credentials_response *r =
        call(f, WIRE_ALTER_USER_SCRAM_CREDENTIALS, 0,
             &(struct alter_user_scram_credentials_request){.upsertions = {1, &one}});

    return r->results.items[0].error_code;
}

static mode_t mode_of(struct fixture *f, const char *suffix)
{
    struct stat file;

    assert_int_equal(stat(arena_printf(&f->arena, "%s%s", f->b->metadata.path, suffix), &file), 0);
    return file.st_mode & ACCESSPERMS;
}

// --- Kafka's requests ---

static void acls_are_created_described_and_deleted(void **state)
{
    struct fixture *f = *state;
    creation acls[] = {reading("User:bob", "b"), reading("User:ann", "b"), reading("User:ann", "a"),
                       reading("User:ann", "a"), reading("User:ann", ""),  reading("User:ann", "c"),
                       reading("User:ann", "d")};
    struct delete_acls_request_filter filters[] = {
        {1, BYTES_NULL, 1, BYTES_LIT("User:ann"), BYTES_NULL, 1, 1},
        {ACL_TOPIC, BYTES_LIT("a"), ACL_LITERAL, BYTES_LIT("User:ann"), BYTES_LIT("*"), ACL_READ,
         ACL_ALLOW},
        {0, BYTES_NULL, 1, BYTES_NULL, BYTES_NULL, 1, 1}};

    when_connected(f);
    assert_int_equal(create_acls(f, acls, 1)->error_code, KAFKA_SECURITY_DISABLED);
    assert_int_equal(describe_acls(f, ACL_TOPIC)->error_code, KAFKA_SECURITY_DISABLED);
    given_acls_in_force(f);
    acls[5].resource_type = ACL_CLUSTER;
    acls[6].operation = ACL_OPERATION_ANY;
    struct create_acls_response_result *created = create_acls(f, acls, ARRAY_LEN(acls));

    for (size_t i = 0; i < ARRAY_LEN(acls); i++)
        assert_int_equal(created[i].error_code, i < 4 ? 0 : KAFKA_INVALID_REQUEST);
    int64_t applied = f->b->metadata.applied;

    assert_int_equal(create_acls(f, acls, 1)->error_code, 0);
    assert_int_equal(f->b->metadata.applied, applied); // an ACL that exists needs no commit
    when_restarted(f);
    struct describe_acls_response *listed = describe_acls(f, ACL_RESOURCE_ANY);

    assert_int_equal(listed->resources.n, 2);
    assert_int_equal(listed->resources.items[0].acls.n, 1);
    assert_int_equal(listed->resources.items[1].acls.n, 2);
    assert_true(bytes_eq_str(listed->resources.items[1].acls.items[1].principal, "User:bob"));
    assert_int_equal(describe_acls(f, 6)->error_code, 0); // Kafka's DELEGATION_TOKEN
    assert_int_equal(describe_acls(f, -1)->error_code, KAFKA_INVALID_REQUEST);
    struct delete_acls_response *deleted =
        call(f, WIRE_DELETE_ACLS, 1, &(struct delete_acls_request){{3, filters}});

    assert_int_equal(deleted->filter_results.items[0].matching_acls.n, 2);
    assert_int_equal(deleted->filter_results.items[1].matching_acls.n, 1);
    assert_int_equal(deleted->filter_results.items[2].error_code, KAFKA_INVALID_REQUEST);
    when_restarted(f);
    assert_int_equal(describe_acls(f, ACL_TOPIC)->resources.n, 1);
}

static void each_user_of_a_request_has_its_own_result(void **state)
{
    static const int16_t expected[] = {0, 91, 92, 0, 93, 93, 93, 93, 33, 92, 93, 93};
    struct fixture *f = *state;
    deletion deletions[] = {
        {BYTES_LIT("old"), 1}, {BYTES_LIT("absent"), 1}, {BYTES_LIT("both"), 1}};
    upsertion upsertions[] = {
        credential("new", 2, 16384),  credential("", 1, 4096),      credential("leat", 1, 4096),
        credential("few", 1, 4095),   credential("many", 1, 16385), credential("unknown", 3, 4096),
        credential("twice", 1, 4096), credential("twice", 2, 4096), credential("unsalted", 1, 4096),
        credential("short", 1, 4096), credential("both", 2, 4096)};
    struct describe_user_scram_credentials_request_user named[] = {
        {BYTES_LIT("old")}, {BYTES_LIT("new")}, {BYTES_LIT("new")}};

    when_connected(f);
    assert_int_equal(add_user(f, "old"), 0);
    assert_int_equal(add_user(f, "both"), 0);
    upsertions[8].salt = BYTES_LIT("");
    upsertions[9].salted_password.n--;
    int64_t applied = f->b->metadata.applied;
    struct alter_user_scram_credentials_response *altered =
        call(f, WIRE_ALTER_USER_SCRAM_CREDENTIALS, 0,
             &(struct alter_user_scram_credentials_request){{ARRAY_LEN(deletions), deletions},
                                                            {ARRAY_LEN(upsertions), upsertions}});

    assert_int_equal(f->b->metadata.applied, applied + 1);
    assert_int_equal(altered->results.n, ARRAY_LEN(expected));
    for (size_t i = 0; i < ARRAY_LEN(expected); i++)
        assert_int_equal(altered->results.items[i].error_code, expected[i]);
    when_restarted(f);
    struct describe_user_scram_credentials_response *all =
        call(f, WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
             &(struct describe_user_scram_credentials_request){{-1, NULL}});

    assert_int_equal(all->results.n, 2);
    assert_true(bytes_eq_str(all->results.items[0].user, "both"));
    assert_int_equal(all->results.items[1].credential_infos.items[0].mechanism, SCRAM_SHA_512);
    assert_int_equal(all->results.items[1].credential_infos.items[0].iterations, 16384);
    all = call(f, WIRE_DESCRIBE_USER_SCRAM_CREDENTIALS, 0,
               &(struct describe_user_scram_credentials_request){{3, named}});
    assert_int_equal(all->results.n, 2);
    assert_int_equal(all->results.items[0].error_code, KAFKA_RESOURCE_NOT_FOUND);
    assert_int_equal(all->results.items[1].error_code, KAFKA_DUPLICATE_RESOURCE);
}

// --- storage ---

static void the_first_credential_makes_the_files_private_and_fixes_the_secret(void **state)
{
    struct fixture *f = *state;
    uint8_t before[AUTHORIZER_SECRET_SIZE];
    uint8_t after[AUTHORIZER_SECRET_SIZE];
    int64_t n_tables = -1;

    when_connected(f);
    assert_int_equal(db_query_int(f->b->metadata.db,
                                  "select count(*) from sqlite_schema where name = 'access'",
                                  &n_tables, NULL),
                     0);
    assert_int_equal(n_tables, 0);
    assert_int_equal(mode_of(f, ""), 0644);
    authorizer_secret(broker_authorizer(f->b), before);
    assert_int_equal(add_user(f, "ann"), 0);
    assert_true(mode_of(f, "") == 0600 && mode_of(f, "-wal") == 0600 && mode_of(f, "-shm") == 0600);
    assert_int_equal(chmod(f->b->metadata.path, 0644), 0);
    when_restarted(f);
    assert_true(mode_of(f, "") == 0600 && mode_of(f, "-wal") == 0600);
    authorizer_secret(broker_authorizer(f->b), after);
    assert_memory_equal(before, after, sizeof before);
}

static void a_failed_commit_changes_nothing(void **state)
{
    struct fixture *f = *state;
    creation acls[] = {reading("User:ann", "a"), reading("User:ann", "b")};
    int64_t n = 0;

    given_acls_in_force(f);
    for (;; n++) {
        db_fault_arm(f->b->metadata.db, n, LEAT_EIO, false);
        struct create_acls_response_result *created = create_acls(f, acls, 2);

        db_fault_arm(f->b->metadata.db, -1, 0, false);
        if (created[0].error_code == 0)
            break;
        assert_int_equal(created[1].error_code, KAFKA_STORAGE_ERROR);
        assert_int_equal(describe_acls(f, ACL_TOPIC)->resources.n, 0);
        when_restarted(f);
        assert_int_equal(describe_acls(f, ACL_TOPIC)->resources.n, 0);
    }
    assert_true(n > 0);
    when_restarted(f);
    assert_int_equal(describe_acls(f, ACL_TOPIC)->resources.n, 2);
}

static void apply_encoded(void *metadata, struct bytes encoded)
{
    struct metadata_commit commit;

    assert_int_equal(metadata_commit(metadata, encoded, &commit, NULL), 0);
    metadata_publish(metadata, &commit);
}

static int plan_token(void *arg, struct authorizer *a, struct access_changes *out, struct err *e)
{
    struct token t = {.name = "shop", .created_ms = 1, .grants = "read=*"};
    int rc = token_generate(&t, arg, e);

    (void)a;
    access_changes_put_token(out, &t);
    return rc;
}

static void the_state_as_commands_copies_every_entry(void **state)
{
    struct fixture *f = *state;
    const char *path = arena_printf(&f->arena, "%s/copy.db", f->dir);
    creation acl = reading("User:ann", "a");
    struct shared_change session = {SHARED_OFFER, .login = {.principal = "User:leat"}};
    struct buf bearer = BUF_EMPTY;
    struct metadata copy;
    struct token token;

    given_acls_in_force(f);
    assert_int_equal(create_acls(f, &acl, 1)->error_code, 0);
    assert_int_equal(add_user(f, "ann"), 0);
    assert_int_equal(
        broker_update_access(f->b, &(struct access_update){plan_token, .arg = &bearer}, NULL), 0);
    assert_int_equal(broker_update_access(
                         f->b, &(struct access_update){shared_session_plan, .arg = &session}, NULL),
                     0);
    assert_int_equal(metadata_open(&copy, path, &f->config.topic, NULL), 0);
    metadata_as_commands(&f->b->metadata, apply_encoded, &copy);
    metadata_close(&copy);
    assert_int_equal(metadata_open(&copy, path, &f->config.topic, NULL), 0);
    for (enum access_kind kind = 0; kind < ACCESS_KINDS; kind++) {
        struct access_entry *ours;
        struct access_entry *copied;

        assert_int_equal(authorizer_list(broker_authorizer(f->b), kind, &f->arena, &ours), 1);
        assert_int_equal(authorizer_list(copy.authorizer, kind, &f->arena, &copied), 1);
        assert_true(bytes_eq(ours->key, copied->key) && bytes_eq(ours->value, copied->value));
    }
    assert_true(authorizer_find_token(copy.authorizer, buf_bytes(&bearer), 2, &token));
    buf_deinit(&bearer);

    // Neither a command nor a row can bring in a malformed entry.
    struct access_entry malformed = {BYTES_LIT("A\2\3\3\2User:ann"), BYTES_LIT("")};
    struct metadata_command command = {METADATA_ACCESS, .entries = &malformed, .n_entries = 1};

    assert_int_equal(metadata_apply(&copy, &command, NULL), LEAT_EINVAL);
    assert_int_equal(db_exec(copy.db, "update access set value = x'00'", NULL), 0);
    metadata_close(&copy);
    assert_int_equal(metadata_open(&copy, path, &f->config.topic, NULL), LEAT_ECORRUPT);
    metadata_close(&copy);
}

// --- quotas ---

// In the names of an entity, NULL is the default and "-" leaves the type out.
static const char *const levels[][QUOTA_TYPES] = {{"ann", "app"}, {"ann", NULL}, {"ann", "-"},
                                                  {NULL, "app"},  {NULL, NULL},  {NULL, "-"},
                                                  {"-", "app"},   {"-", NULL}};

// Builds an entry that sets the producer's rate, or removes it if `rate` is 0.
static struct alter_client_quotas_request_entry quota(struct fixture *f, const char *const *names,
                                                      double rate)
{
    struct alter_client_quotas_request_entry entry = {
        {0, WIRE_NEW(&f->arena, alter_client_quotas_request_entity, 2)},
        {1, WIRE_NEW(&f->arena, alter_client_quotas_request_op, 1)}};

    for (int type = QUOTA_TYPES - 1; type >= 0; type--)
        if (names[type] == NULL || strcmp(names[type], "-") != 0)
            entry.entity.items[entry.entity.n++] = (struct alter_client_quotas_request_entity){
                bytes_str(quota_type_names[type]), bytes_str(names[type])};
    *entry.ops.items =
        (struct alter_client_quotas_request_op){BYTES_LIT(PRODUCER), rate, rate == 0};
    return entry;
}

static int16_t alter_quotas(struct fixture *f, struct alter_client_quotas_request_entry *entries,
                            int n)
{
    struct alter_client_quotas_response *r = call(
        f, WIRE_ALTER_CLIENT_QUOTAS, 1, &(struct alter_client_quotas_request){{n, entries}, false});

    return r->entries.items[n - 1].error_code;
}

static int16_t set_quota(struct fixture *f, const char *const *names, double rate)
{
    struct alter_client_quotas_request_entry entry = quota(f, names, rate);

    return alter_quotas(f, &entry, 1);
}

static int count_quotas(struct fixture *f, int8_t match_type, const char *user, bool strict)
{
    struct describe_client_quotas_request_component c = {BYTES_LIT("user"), match_type,
                                                         bytes_str(user)};
    struct describe_client_quotas_response *r =
        call(f, WIRE_DESCRIBE_CLIENT_QUOTAS, 1,
             &(struct describe_client_quotas_request){{1, &c}, strict});

    return r->entries.n;
}

// Returns the throttle time for 3 seconds' worth of bytes. One second's worth is a free burst.
static int32_t take(struct quotas *q, const char *user, const char *id, int64_t rate)
{
    return quotas_take(q, QUOTA_PRODUCE, (struct quota_client){bytes_str(user), bytes_str(id)},
                       (size_t)(3 * rate), 0);
}

static void the_most_specific_of_eight_levels_counts(void **state)
{
    struct fixture *f = *state;

    when_connected(f);
    for (size_t i = 0; i < ARRAY_LEN(levels); i++)
        assert_int_equal(set_quota(f, levels[i], 1000.0 * (double)(i + 1)), 0);
    when_restarted(f);
    assert_int_equal(count_quotas(f, 2, NULL, false), 6);
    assert_int_equal(count_quotas(f, 2, NULL, true), 2);
    assert_int_equal(count_quotas(f, 0, "ann", false), 3);
    assert_int_equal(count_quotas(f, 1, NULL, true), 1);
    for (size_t i = 0; i < ARRAY_LEN(levels); i++) {
        const struct quota_client ann = {BYTES_LIT("ann"), BYTES_LIT("app")};
        int64_t rate = 1000 * (int64_t)(i + 1);
        struct quotas q;

        quotas_init(&q, &f->b->metadata.resources, 1);
        assert_int_equal(quotas_rate(&q, QUOTA_PRODUCE, ann), rate);
        assert_int_equal(quotas_rate(&q, QUOTA_FETCH, ann), 0);
        assert_int_equal(take(&q, "ann", "app", rate), 2000);
        // A level without a client id is shared by the user's ids, and one without a user by users.
        if (levels[i][QUOTA_CLIENT_ID] == NULL || strcmp(levels[i][QUOTA_CLIENT_ID], "app") != 0)
            assert_int_equal(take(&q, "ann", "other", rate), levels[i][1] == NULL ? 2000 : 5000);
        if (levels[i][QUOTA_USER] == NULL || strcmp(levels[i][QUOTA_USER], "ann") != 0)
            assert_int_equal(take(&q, "bob", "app", rate), levels[i][0] == NULL ? 2000 : 5000);
        quotas_deinit(&q);
        assert_int_equal(set_quota(f, levels[i], 0), 0);
    }
    assert_false(f->b->quotas.any);
}

static void a_connection_is_throttled_by_the_quota_of_its_user(void **state)
{
    struct fixture *f = *state;

    when_connected(f);
    assert_int_equal(create_topic(f, BYTES_LIT("t")), 0);
    assert_int_equal(set_quota(f, (const char *[]){"ann", "-"}, 1), 0);
    assert_int_equal(set_quota(f, (const char *[]){"", "-"}, 1), KAFKA_INVALID_REQUEST);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    assert_int_equal(atomic_load(&f->b->n_throttled), 0);
    assert_int_equal(set_quota(f, (const char *[]){USER_ANONYMOUS, "-"}, 1), 0);
    assert_int_equal(produce(f, BYTES_LIT("t"))->error_code, 0);
    assert_int_equal(atomic_load(&f->b->n_throttled), 1);
}

static void all_quotas_of_a_request_take_one_commit_up_to_the_limit(void **state)
{
    struct fixture *f = *state;
    struct alter_client_quotas_request_entry *entries =
        WIRE_NEW(&f->arena, alter_client_quotas_request_entry, RESOURCES_MAX);

    when_connected(f);
    for (int i = 0; i < RESOURCES_MAX; i++)
        entries[i] = quota(f, (const char *[]){"-", arena_printf(&f->arena, "c%d", i)}, 5);
    int64_t applied = f->b->metadata.applied;

    assert_int_equal(alter_quotas(f, entries, RESOURCES_MAX), 0);
    assert_int_equal(f->b->metadata.applied, applied + 1);
    assert_int_equal(set_quota(f, levels[0], 5), KAFKA_POLICY_VIOLATION);
    assert_int_equal(set_quota(f, (const char *[]){"-", "c7"}, 6), 0);
    assert_int_equal(set_quota(f, (const char *[]){"-", "c7"}, 0), 0);
    assert_int_equal(set_quota(f, levels[0], 5), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, rig_setup, rig_teardown)

int suite_broker_access_control(void)
{
    const struct CMUnitTest tests[] = {
        TEST(acls_are_created_described_and_deleted),
        TEST(each_user_of_a_request_has_its_own_result),
        TEST(the_first_credential_makes_the_files_private_and_fixes_the_secret),
        TEST(a_failed_commit_changes_nothing),
        TEST(the_state_as_commands_copies_every_entry),
        TEST(the_most_specific_of_eight_levels_counts),
        TEST(a_connection_is_throttled_by_the_quota_of_its_user),
        TEST(all_quotas_of_a_request_take_one_commit_up_to_the_limit),
    };

    umask(022);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
