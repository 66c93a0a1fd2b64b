// SPDX-License-Identifier: Apache-2.0
//
// DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554). Each user has one result,
// and the users without an error are committed together.
#include "runtime/base/random.h"
#include "runtime/broker/access_control.h"
#include "runtime/broker/api/api_handlers.h"

#define NAMED_TWICE BYTES_LIT("the request names this user twice")
#define NO_CREDENTIAL BYTES_LIT("the user has no such credential")

typedef struct describe_user_scram_credentials_response_result described_user;
typedef struct alter_user_scram_credentials_response_result altered_user;

// --- DescribeUserScramCredentials ---

static void describe_user(struct request *r, struct bytes user, described_user *out)
{
    struct scram_credential c;

    *out = (described_user){.user = user};
    out->credential_infos.items =
        WIRE_NEW(&r->arena, describe_user_scram_credentials_response_credential, 2);
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
        if (authorizer_find_credential(broker_authorizer(r->broker), user, m, &c))
            out->credential_infos.items[out->credential_infos.n++] =
                (struct describe_user_scram_credentials_response_credential){
                    .mechanism = (int8_t)m, .iterations = c.iterations};
    if (out->credential_infos.n == 0) {
        out->error_code = KAFKA_RESOURCE_NOT_FOUND;
        out->error_message = NO_CREDENTIAL;
    }
}

static void describe_all_users(struct request *r)
{
    struct describe_user_scram_credentials_response *res = r->op;
    struct access_entry *all;
    size_t n = authorizer_list(broker_authorizer(r->broker), ACCESS_CREDENTIAL, &r->arena, &all);

    res->results.items = WIRE_NEW(&r->arena, describe_user_scram_credentials_response_result, n);
    for (size_t i = 0; i < n; i++) {
        struct bytes user = access_entry_name(all[i].key);
        described_user *next = &res->results.items[res->results.n];

        if (i > 0 && bytes_eq(user, access_entry_name(all[i - 1].key)))
            continue;
        describe_user(r, user, next);
        res->results.n += next->error_code == KAFKA_OK; // it may have been removed meanwhile
    }
}

static void describe_named_users(struct request *r)
{
    const struct describe_user_scram_credentials_request *q = r->body;
    struct describe_user_scram_credentials_response *res = r->op;
    struct hashmap results;

    hashmap_init(&results, random_entropy_u64());
    res->results.items =
        WIRE_NEW(&r->arena, describe_user_scram_credentials_response_result, (size_t)q->users.n);
    for (int32_t i = 0; i < q->users.n; i++) {
        struct bytes user = q->users.items[i].name;
        described_user *result = hashmap_get(&results, user);

        if (result != NULL) {
            *result = (described_user){
                .user = user, .error_code = KAFKA_DUPLICATE_RESOURCE, .error_message = NAMED_TWICE};
            continue;
        }
        result = &res->results.items[res->results.n++];
        hashmap_put(&results, user, result);
        describe_user(r, user, result);
    }
    hashmap_deinit(&results);
}

void api_describe_user_scram_credentials(struct request *r)
{
    const struct describe_user_scram_credentials_request *q = r->body;

    r->op = WIRE_NEW(&r->arena, describe_user_scram_credentials_response, 1);
    request_offload(r, q->users.n > 0 ? describe_named_users : describe_all_users,
                    request_reply_op);
}

// --- AlterUserScramCredentials ---

struct alteration {
    struct alter_user_scram_credentials_response response; // first, for request_reply_op
    altered_user **results; // the result for each deletion, and then for each upsertion
    bool is_private;        // nobody can have overheard the request
};

static bool refuse(altered_user *result, int16_t code, struct bytes message)
{
    result->error_code = code;
    result->error_message = message;
    return false;
}

// Returns whether the user and the mechanism are acceptable, and the user has no error so far.
static bool check_user(altered_user *result, int8_t mechanism)
{
    if (result->error_code != KAFKA_OK)
        return false;
    if (!user_name_is_valid(result->user))
        return refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL, BYTES_LIT(USER_NAME_RULE));
    if (mechanism != SCRAM_SHA_256 && mechanism != SCRAM_SHA_512)
        return refuse(result, KAFKA_UNSUPPORTED_SASL_MECHANISM,
                      BYTES_LIT("the mechanism is neither SCRAM-SHA-256 nor SCRAM-SHA-512"));
    return true;
}

static bool check_upsertion(const struct alteration *op, altered_user *result,
                            const struct alter_user_scram_credentials_request_upsertion *in)
{
    const char *problem = NULL;

    if (!check_user(result, in->mechanism))
        return false;
    if (!op->is_private)
        problem = "a salted password is as good as the password, and this one was sent without "
                  "encryption: connect with TLS, and choose another password";
    else if (in->iterations < SCRAM_ITERATIONS_MIN || in->iterations > SCRAM_ITERATIONS_MAX)
        problem = "the number of iterations must be from 4096 to 16384";
    else if (in->salt.n == 0 || in->salt.n > SCRAM_SALT_MAX)
        problem = "the salt must have 1 to 128 bytes";
    else if (in->salted_password.n != scram_key_size((uint8_t)in->mechanism))
        problem = "the salted password does not have the length of the mechanism's hash";
    return problem == NULL || refuse(result, KAFKA_UNACCEPTABLE_CREDENTIAL, bytes_str(problem));
}

static int plan_alteration(void *arg, struct authorizer *a, struct access_changes *out,
                           struct err *e)
{
    const struct request *r = arg;
    const struct alter_user_scram_credentials_request *q = r->body;
    const struct alteration *op = r->op;
    struct scram_credential c;

    for (int32_t i = 0; i < q->deletions.n; i++) {
        const struct alter_user_scram_credentials_request_deletion *in = &q->deletions.items[i];

        if (!check_user(op->results[i], in->mechanism))
            continue;
        if (authorizer_find_credential(a, in->name, (uint8_t)in->mechanism, &c))
            access_changes_remove_credential(out, in->name, c.mechanism);
        else
            refuse(op->results[i], KAFKA_RESOURCE_NOT_FOUND, NO_CREDENTIAL);
    }
    for (int32_t i = 0; i < q->upsertions.n; i++) {
        const struct alter_user_scram_credentials_request_upsertion *in = &q->upsertions.items[i];

        if (!check_upsertion(op, op->results[q->deletions.n + i], in))
            continue;
        c = (struct scram_credential){.mechanism = (uint8_t)in->mechanism,
                                      .iterations = in->iterations,
                                      .salt_size = in->salt.n};
        memcpy(c.salt, in->salt.p, in->salt.n);
        int rc = scram_credential_derive_salted(&c, in->salted_password, e);

        if (rc != 0)
            return rc;
        access_changes_put_credential(out, in->name, &c);
    }
    return 0;
}

static void on_altered(struct request *r, void *arg, int rc, const struct err *e)
{
    struct alter_user_scram_credentials_response *res = arg;
    struct bytes message = rc != 0 ? api_text(r, e) : BYTES_NULL;

    for (int32_t i = 0; rc != 0 && i < res->results.n; i++)
        if (res->results.items[i].error_code == KAFKA_OK)
            refuse(&res->results.items[i], api_change_error(rc), message);
}

// Creates one result for each user. As in Kafka, two changes of a user are an error, even if their
// mechanisms differ.
static void assign_results(struct request *r, struct alteration *op)
{
    const struct alter_user_scram_credentials_request *q = r->body;
    int32_t n = q->deletions.n + q->upsertions.n;
    struct hashmap by_user;

    hashmap_init(&by_user, random_entropy_u64());
    op->results = arena_alloc(&r->arena, ((size_t)n + 1) * sizeof(altered_user *));
    op->response.results.items =
        WIRE_NEW(&r->arena, alter_user_scram_credentials_response_result, (size_t)n);
    for (int32_t i = 0; i < n; i++) {
        struct bytes user = i < q->deletions.n ? q->deletions.items[i].name
                                               : q->upsertions.items[i - q->deletions.n].name;

        op->results[i] = hashmap_get(&by_user, user);
        if (op->results[i] != NULL) {
            refuse(op->results[i], KAFKA_DUPLICATE_RESOURCE, NAMED_TWICE);
            continue;
        }
        op->results[i] = &op->response.results.items[op->response.results.n++];
        *op->results[i] = (altered_user){.user = user};
        hashmap_put(&by_user, user, op->results[i]);
    }
    hashmap_deinit(&by_user);
}

void api_alter_user_scram_credentials(struct request *r)
{
    struct alteration *op = arena_zalloc(&r->arena, sizeof *op);

    op->is_private = session_is_private(r->session);
    assign_results(r, op);
    r->op = op;
    request_submit_access(r, plan_alteration, on_altered, &op->response);
    request_after_changes(r, request_reply_op);
}
