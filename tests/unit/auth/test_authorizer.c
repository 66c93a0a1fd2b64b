// SPDX-License-Identifier: Apache-2.0
//
// The authorizer: examples of Kafka's rules, a comparison with a model that scans all ACLs, and the
// life of credentials and tokens.
#include "tests/support/unit.h"

#include <stdio.h>

#include "runtime/auth/authorizer_entries.h"
#include "runtime/base/base64.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/io/crypto.h"

enum { NOW = 1000000, MODEL_ACLS = 40 };

static int setup(void **state)
{
    static const char *const super_users[] = {"User:root"};

    *state = authorizer_new();
    authorizer_configure(*state, &(struct authorizer_config){true, super_users, 1});
    return 0;
}

static int teardown(void **state)
{
    failpoint_arm(NULL);
    authorizer_free(*state);
    return 0;
}

// Checks and applies the changes, and frees them.
static int apply(struct authorizer *a, struct access_changes *c)
{
    int rc = authorizer_check(a, c->items, c->n, NULL);

    if (rc == 0)
        authorizer_apply(a, c->items, c->n);
    access_changes_deinit(c);
    return rc;
}

static void change_acl(struct authorizer *a, const struct acl *acl, bool present)
{
    struct access_changes c;

    access_changes_init(&c);
    (present ? access_changes_put_acl : access_changes_remove_acl)(&c, acl);
    assert_int_equal(apply(a, &c), 0);
}

static struct acl topic_acl(enum acl_permission permission, const char *principal,
                            enum acl_operation operation, enum acl_pattern pattern,
                            const char *name)
{
    return (struct acl){ACL_TOPIC,      pattern,   bytes_str(name), bytes_str(principal),
                        BYTES_LIT("*"), operation, permission};
}

static void given(struct authorizer *a, struct acl acl)
{
    change_acl(a, &acl, true);
}

static struct principal user(struct authorizer *a, const char *name, const char *host)
{
    struct principal p;

    assert_true(principal_init_user(&p, a, bytes_str(name), host));
    return p;
}

static bool may(struct authorizer *a, const char *name, enum acl_operation operation,
                const char *topic)
{
    struct principal p = user(a, name, "10.0.0.1");

    return authorizer_allows(a, &p, operation, ACL_TOPIC, bytes_str(topic));
}

// --- verdicts ---

static void verdicts_follow_kafkas_rules(void **state)
{
    struct authorizer *a = *state;
    struct principal ann = user(a, "ann", NULL);

    assert_false(may(a, "ann", ACL_DESCRIBE, "shop.orders"));
    given(a, topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_PREFIXED, "shop."));
    given(a, topic_acl(ACL_DENY, "User:*", ACL_READ, ACL_LITERAL, "shop.cards"));
    assert_true(may(a, "ann", ACL_READ, "shop.orders"));
    assert_true(may(a, "ann", ACL_READ, "shop."));
    assert_false(may(a, "ann", ACL_READ, "shop"));
    assert_false(may(a, "ann", ACL_WRITE, "shop.orders"));
    assert_false(may(a, "anna", ACL_READ, "shop.orders"));
    assert_false(may(a, "ann", ACL_READ, "shop.cards"));
    assert_true(may(a, "ann", ACL_DESCRIBE, "shop.cards")); // a denial implies nothing
    assert_true(may(a, "root", ACL_READ, "shop.cards"));
    assert_false(authorizer_allows(a, &ann, ACL_READ, ACL_GROUP, BYTES_LIT("shop.orders")));
    assert_int_equal(authorizer_operations(a, &ann, ACL_TOPIC, BYTES_LIT("shop.a")),
                     1 << ACL_READ | 1 << ACL_DESCRIBE);
    authorizer_configure(a, &(struct authorizer_config){0});
    assert_int_equal(authorizer_operations(a, &ann, ACL_TOPIC, BYTES_LIT("t")), 0x0df8);
    assert_int_equal(authorizer_operations(a, &ann, ACL_GROUP, BYTES_LIT("g")), 0x0d48);
    assert_int_equal(authorizer_operations(a, &ann, ACL_CLUSTER, BYTES_LIT("c")), 0x1fa0);
}

static void only_users_match_acls_and_reserved_names_log_nobody_in(void **state)
{
    static const char *const refused[] = {"", "leat", "ANONYMOUS", "*", "a\nb", "\xff"};
    struct authorizer *a = *state;
    char long_name[1000] = {0};
    struct principal p;

    given(a, topic_acl(ACL_ALLOW, "User:*", ACL_ALL, ACL_PREFIXED, "x"));
    memset(long_name, 'x', sizeof long_name - 1);
    assert_true(may(a, "ann", ACL_ALTER, long_name));
    assert_false(principal_init_user(&p, a, bytes_of(long_name, USER_NAME_MAX + 1), NULL));
    assert_true(principal_init_user(&p, a, bytes_of(long_name, USER_NAME_MAX), NULL));
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        assert_false(principal_init_user(&p, a, bytes_str(refused[i]), NULL));
        assert_false(authorizer_allows(a, &p, ACL_READ, ACL_TOPIC, BYTES_LIT("x")));
        assert_false(authorizer_allows_any(a, &p, ACL_READ, ACL_TOPIC));
    }
    principal_init_token(&p, &(struct token){.name = "root"}, NULL);
    assert_false(authorizer_allows(a, &p, ACL_READ, ACL_TOPIC, BYTES_LIT("x")));
    principal_init_anonymous(&p, a, NULL);
    assert_true(authorizer_allows(a, &p, ACL_READ, ACL_TOPIC, BYTES_LIT("x")));
    assert_false(authorizer_allows(a, &p, ACL_READ, ACL_TOPIC, BYTES_LIT("y")));
}

static void a_host_matches_in_every_spelling(void **state)
{
    static const struct {
        const char *in_acl, *of_client;
        bool matches;
    } cases[] = {{"10.0.0.1", "10.0.0.1", true},   {"10.0.0.1", "::ffff:10.0.0.1", true},
                 {"0:0:0:0:0:0:0:1", "::1", true}, {"FE80::1", "fe80::1%eth0", true},
                 {"10.0.0.1", "10.0.0.10", false}, {"0.0.0.0", NULL, false}};
    struct authorizer *a = *state;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct acl acl = topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_LITERAL, "t");
        struct principal p = user(a, "ann", cases[i].of_client);

        acl.host = bytes_str(cases[i].in_acl);
        change_acl(a, &acl, true);
        assert_int_equal(authorizer_allows(a, &p, ACL_READ, ACL_TOPIC, BYTES_LIT("t")),
                         cases[i].matches);
        change_acl(a, &acl, false);
    }
}

struct model {
    struct acl acls[MODEL_ACLS];
    bool present[MODEL_ACLS];
};

static bool covers(const struct acl *acl, enum acl_operation wanted)
{
    enum acl_operation has = acl->operation;

    if (has == wanted || has == ACL_ALL)
        return true;
    if (acl->permission == ACL_DENY)
        return false;
    if (wanted == ACL_DESCRIBE_CONFIGS)
        return has == ACL_ALTER_CONFIGS;
    return wanted == ACL_DESCRIBE &&
           (has == ACL_READ || has == ACL_WRITE || has == ACL_DELETE || has == ACL_ALTER);
}

static bool model_allows(const struct model *m, const struct principal *p,
                         enum acl_operation operation, const char *topic)
{
    bool allowed = false;

    for (size_t i = 0; i < MODEL_ACLS; i++) {
        const struct acl *acl = &m->acls[i];
        bool named = acl->pattern == ACL_PREFIXED
                         ? bytes_starts(bytes_str(topic), acl->name)
                         : bytes_eq_str(acl->name, topic) || bytes_eq_str(acl->name, "*");

        if (!m->present[i] || acl->resource != ACL_TOPIC || !named || !covers(acl, operation) ||
            !(bytes_eq_str(acl->principal, p->name) || bytes_eq_str(acl->principal, "User:*")) ||
            !(bytes_eq_str(acl->host, p->host) || bytes_eq_str(acl->host, "*")))
            continue;
        if (acl->permission == ACL_DENY)
            return false;
        allowed = true;
    }
    return allowed;
}

#define PICK(r, choices) ((choices)[random_below((r), ARRAY_LEN(choices))])

static struct acl random_acl(struct random *r)
{
    static const char *const names[] = {"a", "b", "ab", "aba", "*"};
    static const char *const principals[] = {"User:ann", "User:ann", "User:bob", "User:*"};
    static const char *const hosts[] = {"*", "*", "10.0.0.1", "10.0.0.2"};
    struct acl acl = {.resource = random_below(r, 5) > 0 ? ACL_TOPIC : ACL_GROUP};

    acl.name = bytes_str(PICK(r, names));
    acl.pattern = acl.name.p[0] == '*' || random_below(r, 2) > 0 ? ACL_LITERAL : ACL_PREFIXED;
    acl.principal = bytes_str(PICK(r, principals));
    acl.host = bytes_str(PICK(r, hosts));
    acl.operation = (enum acl_operation)(ACL_ALL + random_below(r, 11));
    acl.permission = random_below(r, 3) > 0 ? ACL_ALLOW : ACL_DENY;
    return acl;
}

// Adds and removes random ACLs, and returns how many verdicts differ from the model's.
static int count_differences(struct authorizer *a, int rounds)
{
    // Each ACL's name, and a longer name that no ACL has: one of every class of topics.
    static const char *const topics[] = {"a", "az", "b", "bz", "ab", "abz", "aba", "abaz", "z"};
    struct principal p = user(a, "ann", "10.0.0.1");
    struct model m = {0};
    struct random r;
    int differences = 0;

    random_seed(&r, 1);
    for (int round = 0; round < rounds; round++) {
        size_t slot = random_below(&r, MODEL_ACLS);

        if (!m.present[slot])
            m.acls[slot] = random_acl(&r);
        if (m.present[slot] || !authorizer_has_acl(a, &m.acls[slot])) {
            m.present[slot] = !m.present[slot];
            change_acl(a, &m.acls[slot], m.present[slot]);
        }
        for (enum acl_operation op = ACL_READ; op <= ACL_IDEMPOTENT_WRITE; op++) {
            bool any = false;

            for (size_t i = 0; i < ARRAY_LEN(topics); i++) {
                bool expected = model_allows(&m, &p, op, topics[i]);

                any = any || expected;
                differences +=
                    authorizer_allows(a, &p, op, ACL_TOPIC, bytes_str(topics[i])) != expected;
            }
            differences += authorizer_allows_any(a, &p, op, ACL_TOPIC) != any;
        }
    }
    return differences;
}

static void verdicts_equal_those_of_a_model(void **state)
{
    assert_int_equal(count_differences(*state, 1500), 0);
}

static void the_model_catches_a_verdict_that_is_always_yes(void **state)
{
    failpoint_arm("acl_always_allows");
    assert_true(count_differences(*state, 1) > 0);
}

// --- ACLs as data ---

static void acls_that_could_never_apply_are_refused(void **state)
{
    static const char *const refused[][5] = {{"topic", "", "User:a", "*", "read"},
                                             {"cluster", "c", "User:a", "*", "alter"},
                                             {"topic", "t", "a", "*", "read"},
                                             {"topic", "t", "user:a", "*", "read"},
                                             {"topic", "t", "User:", "*", "read"},
                                             {"topic", "t", "User:a", "localhost", "read"},
                                             {"topic", "t", "User:a", "10.0.0.0/8", "all"},
                                             {"topic", "t", "User:a", "*", "any"},
                                             {"any", "t", "User:a", "*", "read"},
                                             {"topic", "t", "User:a", "*", "reading"},
                                             {"topic", "t", "User:a", "*", NULL},
                                             {"topic", NULL, "User:a", "*", "read"}};
    struct acl_text text = {.resource = BYTES_LIT("Cluster"),
                            .principal = BYTES_LIT("User:CN=a,O=b"),
                            .operation = BYTES_LIT("DescribeConfigs")};
    struct buf words = BUF_EMPTY;
    struct acl acl;

    (void)state;
    assert_int_equal(acl_parse(&text, &acl, NULL), 0);
    acl_describe(&acl, &words);
    assert_string_equal(buf_cstr(&words), "ALLOW User:CN=a,O=b from * to DESCRIBE_CONFIGS CLUSTER "
                                          "LITERAL kafka-cluster");
    buf_deinit(&words);
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        text = (struct acl_text){.resource = bytes_str(refused[i][0]),
                                 .name = bytes_str(refused[i][1]),
                                 .principal = bytes_str(refused[i][2]),
                                 .host = bytes_str(refused[i][3]),
                                 .operation = bytes_str(refused[i][4])};
        assert_int_equal(acl_parse(&text, &acl, NULL), LEAT_EINVAL);
    }
}

static int count_matches(struct authorizer *a, enum acl_pattern pattern, const char *name,
                         const char *principal)
{
    struct acl filter = {ACL_RESOURCE_ANY,     pattern,    bytes_str(name),
                         bytes_str(principal), BYTES_NULL, ACL_OPERATION_ANY,
                         ACL_PERMISSION_ANY};
    struct arena arena = {0};
    struct acl_search s = {.arena = &arena};
    int rc = authorizer_find_acls(a, &filter, &s, NULL);

    arena_deinit(&arena);
    return rc != 0 ? rc : (int)s.n;
}

static void filters_select_as_in_kafka(void **state)
{
    struct authorizer *a = *state;

    given(a, topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_LITERAL, "ab"));
    given(a, topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_LITERAL, "ab"));
    given(a, topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_PREFIXED, "ab"));
    given(a, topic_acl(ACL_ALLOW, "User:bob", ACL_READ, ACL_PREFIXED, "a"));
    given(a, topic_acl(ACL_ALLOW, "User:*", ACL_READ, ACL_LITERAL, "*"));
    assert_int_equal(count_matches(a, ACL_PATTERN_ANY, NULL, NULL), 4);
    assert_int_equal(count_matches(a, ACL_PATTERN_ANY, "ab", NULL), 2);
    assert_int_equal(count_matches(a, ACL_LITERAL, "ab", NULL), 1);
    assert_int_equal(count_matches(a, ACL_PREFIXED, NULL, NULL), 2);
    assert_int_equal(count_matches(a, ACL_PATTERN_MATCH, "ab", NULL), 4);
    assert_int_equal(count_matches(a, ACL_PATTERN_MATCH, "ac", NULL), 2);
    assert_int_equal(count_matches(a, ACL_PATTERN_ANY, NULL, "User:ann"), 2);
    assert_int_equal(count_matches(a, ACL_PATTERN_ANY, NULL, "User:carl"), 0);
    assert_int_equal(count_matches(a, ACL_PATTERN_ANY, "", NULL), 0);
    assert_int_equal(count_matches(a, 0, NULL, NULL), LEAT_EINVAL);
}

static void the_number_of_acls_and_the_work_of_a_search_are_bounded(void **state)
{
    struct authorizer *a = *state;
    struct acl last = topic_acl(ACL_DENY, "User:ann", ACL_READ, ACL_LITERAL, "last");
    struct acl scanning = {ACL_GROUP, ACL_PATTERN_ANY, .operation = ACL_OPERATION_ANY,
                           .permission = ACL_PERMISSION_ANY};
    struct arena arena = {0};
    struct acl_search s = {.arena = &arena};
    struct access_changes c;
    char name[16];
    int n_scans = 0;

    access_changes_init(&c);
    for (int i = 0; i < ACLS_MAX; i++) {
        snprintf(name, sizeof name, "t%d", i);
        struct acl acl = topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_LITERAL, name);

        access_changes_put_acl(&c, &acl);
    }
    assert_int_equal(apply(a, &c), 0);
    access_changes_init(&c);
    access_changes_put_acl(&c, &last);
    assert_int_equal(apply(a, &c), LEAT_ELIMIT);
    struct acl exact = topic_acl(ACL_ALLOW, "User:ann", ACL_READ, ACL_LITERAL, "t7");

    given(a, exact); // it exists, so it needs no room
    assert_int_equal(authorizer_find_acls(a, &exact, &s, NULL), 0);
    assert_true(s.n == 1 && s.n_examined == 1);
    while (authorizer_find_acls(a, &scanning, &s, NULL) == 0)
        assert_true(++n_scans <= 50);
    arena_deinit(&arena);
}

// --- credentials ---

static struct bytes decoded(const char *base64, struct arena *arena)
{
    struct bytes out;

    assert_true(base64_read(bytes_str(base64), arena, &out));
    return out;
}

// The exchange in RFC 7677, section 3, checks both keys.
static void keys_are_derived_as_the_rfc_says(void **state)
{
    const struct bytes exchange = BYTES_LIT(
        "n=user,r=rOprNGfwEbeRWgbNEkqO,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,"
        "s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,"
        "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");
    struct scram_credential c = {.mechanism = SCRAM_SHA_256, .iterations = 4096, .salt_size = 16};
    struct arena arena = {0};
    uint8_t mac[32];
    uint8_t hash[32];

    (void)state;
    memcpy(c.salt, decoded("W22ZaJ0SNY7soEsUEjb6gQ==", &arena).p, c.salt_size);
    assert_int_equal(scram_credential_derive(&c, BYTES_LIT("pencil"), NULL), 0);
    crypto_hmac(CRYPTO_SHA256, bytes_of(c.server_key, 32), exchange, mac);
    assert_memory_equal(mac, decoded("6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=", &arena).p, 32);
    struct bytes proof = decoded("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", &arena);

    crypto_hmac(CRYPTO_SHA256, bytes_of(c.stored_key, 32), exchange, mac);
    for (size_t i = 0; i < sizeof mac; i++)
        mac[i] ^= proof.p[i];
    crypto_digest(CRYPTO_SHA256, bytes_of(mac, sizeof mac), hash);
    assert_memory_equal(hash, c.stored_key, sizeof hash);
    arena_deinit(&arena);
}

// Stores a credential whose keys are filled with `mark`, or removes it if that is 0.
static void set_credential(struct authorizer *a, uint8_t mark)
{
    struct scram_credential credential = {SCRAM_SHA_512, 4096, .salt_size = 1};
    struct access_changes c;

    memset(credential.stored_key, mark, SCRAM_KEY_MAX);
    access_changes_init(&c);
    if (mark != 0)
        access_changes_put_credential(&c, BYTES_LIT("ann"), &credential);
    else
        access_changes_remove_credential(&c, BYTES_LIT("ann"), SCRAM_SHA_512);
    assert_int_equal(apply(a, &c), 0);
}

static void a_login_survives_a_new_password_but_not_a_removal(void **state)
{
    struct authorizer *a = *state;
    struct principal p = user(a, "ann", NULL);
    struct scram_credential found;

    set_credential(a, 1);
    assert_false(authorizer_find_credential(a, BYTES_LIT("ann"), SCRAM_SHA_256, &found));
    assert_true(authorizer_find_credential(a, BYTES_LIT("ann"), SCRAM_SHA_512, &found));
    p.credential = found.serial;
    uint64_t generation = authorizer_generation(a);

    set_credential(a, 2);
    assert_true(authorizer_generation(a) > generation);
    assert_true(authorizer_find_credential(a, BYTES_LIT("ann"), SCRAM_SHA_512, &found));
    assert_int_equal(found.stored_key[SCRAM_KEY_MAX - 1], 2);
    assert_true(authorizer_login_valid(a, &p, NOW));
    set_credential(a, 0);
    assert_false(authorizer_login_valid(a, &p, NOW));
    set_credential(a, 2);
    assert_false(authorizer_login_valid(a, &p, NOW));
}

// --- tokens ---

// Appends the line of a new token to `file`, and its bearer text to `text`.
static void new_token(const char *name, const char *pattern, struct buf *file, struct buf *text)
{
    struct token t;

    assert_int_equal(token_init(&t, bytes_str(name), NULL), 0);
    assert_int_equal(token_add_grant(&t, TOKEN_READ, bytes_str(pattern), NULL), 0);
    assert_int_equal(token_generate(&t, text, NULL), 0);
    t.created_ms = 1;
    t.expires_ms = NOW + 1;
    token_format(&t, file);
    buf_append_str(file, "\r\n");
}

static void scopes_and_patterns_limit_a_token(void **state)
{
    struct token t = {.grants = "read=shop*,produce=shop.events"};
    struct token admin = {.grants = "admin=*"};

    (void)state;
    assert_true(token_allows(&t, TOKEN_READ, BYTES_LIT("shop")));
    assert_true(token_allows(&t, TOKEN_QUERY, BYTES_LIT("shop.x")));
    assert_false(token_allows(&t, TOKEN_READ, BYTES_LIT("sho")));
    assert_true(token_allows(&t, TOKEN_PRODUCE, BYTES_LIT("shop.events")));
    assert_false(token_allows(&t, TOKEN_PRODUCE, BYTES_LIT("shop.events2")));
    assert_true(token_allows_any(&t, TOKEN_PRODUCE) && !token_allows_all(&t, TOKEN_READ));
    assert_false(token_allows_any(&t, TOKEN_METRICS) || token_allows_any(&t, TOKEN_ADMIN));
    assert_false(token_allows(&(struct token){.grants = "query=*"}, TOKEN_READ, BYTES_LIT("a")));
    for (enum token_scope scope = 0; scope < TOKEN_SCOPES; scope++)
        assert_true(token_allows_all(&admin, scope));
    assert_int_equal(token_add_grant(&t, TOKEN_READ, BYTES_LIT("a,admin=*"), NULL), LEAT_EINVAL);
    assert_int_equal(token_add_grant(&t, TOKEN_READ, BYTES_LIT("a*b"), NULL), LEAT_EINVAL);
    assert_int_equal(token_add_grant(&t, TOKEN_ADMIN, BYTES_LIT("a"), NULL), LEAT_EINVAL);
    while (token_add_grant(&t, TOKEN_READ, BYTES_LIT("abc*"), NULL) == 0)
        continue;
    assert_in_range(strlen(t.grants), TOKEN_GRANTS_MAX - 9, TOKEN_GRANTS_MAX);
    assert_false(token_allows(&t, TOKEN_READ, BYTES_LIT("ab")));
}

static void a_token_works_until_it_expires_changes_or_is_removed(void **state)
{
    struct authorizer *a = *state;
    struct buf file = BUF_EMPTY;
    struct buf text = BUF_EMPTY;
    struct buf other = BUF_EMPTY;
    struct principal p;
    struct token t;
    struct err e;

    buf_append_str(&file, "# a comment\n\n");
    new_token("shop", "shop*", &file, &text);
    assert_null(strstr(buf_cstr(&file), buf_cstr(&text) + text.n - 16));
    assert_int_equal(authorizer_load_tokens(a, buf_bytes(&file), NULL), 0);
    assert_false(authorizer_find_token(a, buf_bytes(&text), NOW + 1, &t));
    assert_false(authorizer_find_token(a, bytes_of(text.p, text.n - 1), NOW, &t));
    for (size_t i = 0; i < text.n; i++) {
        text.p[i] ^= 1;
        assert_false(authorizer_find_token(a, buf_bytes(&text), NOW, &t));
        text.p[i] ^= 1;
    }
    assert_true(authorizer_find_token(a, buf_bytes(&text), NOW, &t));
    principal_init_token(&p, &t, NULL);
    assert_string_equal(p.name, "Token:shop");
    assert_false(authorizer_login_valid(a, &p, NOW + 1));

    size_t first_end = file.n;

    new_token("shop", "*", &file, &other);
    assert_int_equal(authorizer_load_tokens(a, buf_bytes(&file), &e), LEAT_EINVAL);
    assert_non_null(strstr(e.text, "line 4"));
    file.n = first_end;
    new_token("second", "*", &file, &other);
    assert_int_equal(authorizer_load_tokens(a, buf_bytes(&file), NULL), 0);
    assert_true(authorizer_login_valid(a, &p, NOW));
    file.p[first_end - 3] = 'x'; // the pattern becomes "shopx"
    assert_int_equal(authorizer_load_tokens(a, buf_bytes(&file), NULL), 0);
    assert_false(authorizer_login_valid(a, &p, NOW));
    assert_true(authorizer_find_token(a, buf_bytes(&text), NOW, &t));
    assert_int_equal(authorizer_load_tokens(a, BYTES_NULL, NULL), 0);
    assert_false(authorizer_find_token(a, buf_bytes(&text), NOW, &t));
    assert_int_equal(authorizer_load_tokens(a, buf_bytes(&text), &e), LEAT_EINVAL);
    assert_null(strstr(e.text, "leat_")); // a token that was pasted into the file is not quoted
    buf_deinit(&file);
    buf_deinit(&text);
    buf_deinit(&other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int suite_auth_authorizer(void)
{
    const struct CMUnitTest tests[] = {
        TEST(verdicts_follow_kafkas_rules),
        TEST(only_users_match_acls_and_reserved_names_log_nobody_in),
        TEST(a_host_matches_in_every_spelling),
        TEST(verdicts_equal_those_of_a_model),
        TEST(the_model_catches_a_verdict_that_is_always_yes),
        TEST(acls_that_could_never_apply_are_refused),
        TEST(filters_select_as_in_kafka),
        TEST(the_number_of_acls_and_the_work_of_a_search_are_bounded),
        TEST(keys_are_derived_as_the_rfc_says),
        TEST(a_login_survives_a_new_password_but_not_a_removal),
        TEST(scopes_and_patterns_limit_a_token),
        TEST(a_token_works_until_it_expires_changes_or_is_removed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
