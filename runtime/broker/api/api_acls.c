// SPDX-License-Identifier: Apache-2.0
//
// DescribeAcls, CreateAcls and DeleteAcls (KIP-140). All changes of a request are committed
// together. While ACLs are not in force, the server responds like Kafka without an authorizer: UI
// tools then hide their pages for ACLs, and MirrorMaker does not copy ACLs.
#include "runtime/broker/access_control.h"
#include "runtime/broker/api/api_handlers.h"

#define NO_ACLS BYTES_LIT("this server has no authorisation: every client may do everything")

// Converts the fields of a filter, which have the same names in two messages.
#define FILTER_OF(f)                                                                               \
    ((struct acl){.resource = (uint8_t)(f)->resource_type_filter,                                  \
                  .pattern = (uint8_t)(f)->pattern_type_filter,                                    \
                  .name = (f)->resource_name_filter,                                               \
                  .principal = (f)->principal_filter,                                              \
                  .host = (f)->host_filter,                                                        \
                  .operation = (uint8_t)(f)->operation,                                            \
                  .permission = (uint8_t)(f)->permission_type})

static bool acls_are_enforced(const struct request *r)
{
    return authorizer_enforces_acls(broker_authorizer(r->broker));
}

// --- DescribeAcls ---

static bool same_resource(const struct acl *a, const struct acl *b)
{
    return a->resource == b->resource && a->pattern == b->pattern && bytes_eq(a->name, b->name);
}

// Lists sorted ACLs under their resources.
static void group_by_resource(struct request *r, const struct acl *acls, size_t n,
                              struct describe_acls_response *res)
{
    struct describe_acls_response_acl *entries = WIRE_NEW(&r->arena, describe_acls_response_acl, n);

    res->resources.items = WIRE_NEW(&r->arena, describe_acls_response_resource, n);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !same_resource(&acls[i - 1], &acls[i]))
            res->resources.items[res->resources.n++] =
                (struct describe_acls_response_resource){.resource_type = (int8_t)acls[i].resource,
                                                         .resource_name = acls[i].name,
                                                         .pattern_type = (int8_t)acls[i].pattern,
                                                         .acls.items = &entries[i]};
        res->resources.items[res->resources.n - 1].acls.n++;
        entries[i] =
            (struct describe_acls_response_acl){.principal = acls[i].principal,
                                                .host = acls[i].host,
                                                .operation = (int8_t)acls[i].operation,
                                                .permission_type = (int8_t)acls[i].permission};
    }
}

static void search_acls(struct request *r)
{
    const struct describe_acls_request *q = r->body;
    struct describe_acls_response *res = r->op;
    struct acl_search search = {.arena = &r->arena};
    struct err e = {0};
    int rc = authorizer_find_acls(broker_authorizer(r->broker), &FILTER_OF(q), &search, &e);

    res->error_code = api_change_error(rc);
    res->error_message = rc != 0 ? api_text(r, &e) : BYTES_NULL;
    group_by_resource(r, search.acls, search.n, res);
}

void api_describe_acls(struct request *r)
{
    struct describe_acls_response *res = WIRE_NEW(&r->arena, describe_acls_response, 1);

    r->op = res;
    if (acls_are_enforced(r)) {
        request_offload(r, search_acls, request_reply_op);
        return;
    }
    res->error_code = KAFKA_SECURITY_DISABLED;
    res->error_message = NO_ACLS;
    request_reply_op(r);
}

// --- CreateAcls ---

static int plan_creations(void *arg, struct authorizer *a, struct access_changes *out,
                          struct err *e)
{
    struct request *r = arg;
    const struct create_acls_request *q = r->body;
    struct create_acls_response *res = r->op;

    for (int32_t i = 0; i < q->creations.n; i++) {
        const struct create_acls_request_creation *c = &q->creations.items[i];
        struct acl acl = {.resource = (uint8_t)c->resource_type,
                          .pattern = (uint8_t)c->resource_pattern_type,
                          .name = c->resource_name,
                          .principal = c->principal,
                          .host = c->host,
                          .operation = (uint8_t)c->operation,
                          .permission = (uint8_t)c->permission_type};
        int rc = acl_check(&acl, e);

        res->results.items[i].error_code = api_change_error(rc);
        res->results.items[i].error_message = rc != 0 ? api_text(r, e) : BYTES_NULL;
        if (rc == 0 && !authorizer_has_acl(a, &acl))
            access_changes_put_acl(out, &acl);
    }
    return 0;
}

static void fail_creations(struct create_acls_response *res, int16_t code, struct bytes message)
{
    for (int32_t i = 0; i < res->results.n; i++)
        if (res->results.items[i].error_code == KAFKA_OK)
            res->results.items[i] =
                (struct create_acls_response_result){.error_code = code, .error_message = message};
}

static void on_created(struct request *r, void *arg, int rc, const struct err *e)
{
    if (rc != 0)
        fail_creations(arg, api_change_error(rc), api_text(r, e));
}

void api_create_acls(struct request *r)
{
    const struct create_acls_request *q = r->body;
    struct create_acls_response *res = WIRE_NEW(&r->arena, create_acls_response, 1);

    API_ARRAY(r, res->results, create_acls_response_result, q->creations.n);
    r->op = res;
    if (acls_are_enforced(r))
        request_submit_access(r, plan_creations, on_created, res);
    else
        fail_creations(res, KAFKA_SECURITY_DISABLED, NO_ACLS);
    request_after_changes(r, request_reply_op);
}

// --- DeleteAcls ---

static int plan_deletions(void *arg, struct authorizer *a, struct access_changes *out,
                          struct err *e)
{
    struct request *r = arg;
    const struct delete_acls_request *q = r->body;
    struct delete_acls_response *res = r->op;
    struct acl_search search = {.arena = &r->arena};

    for (int32_t i = 0; i < q->filters.n; i++) {
        struct delete_acls_response_result *result = &res->filter_results.items[i];
        int rc = authorizer_find_acls(a, &FILTER_OF(&q->filters.items[i]), &search, e);

        result->error_code = api_change_error(rc);
        result->error_message = rc != 0 ? api_text(r, e) : BYTES_NULL;
        API_ARRAY(r, result->matching_acls, delete_acls_response_acl, search.n);
        for (size_t k = 0; k < search.n; k++) {
            const struct acl *acl = &search.acls[k];

            access_changes_remove_acl(out, acl);
            result->matching_acls.items[k] =
                (struct delete_acls_response_acl){.resource_type = (int8_t)acl->resource,
                                                  .resource_name = acl->name,
                                                  .pattern_type = (int8_t)acl->pattern,
                                                  .principal = acl->principal,
                                                  .host = acl->host,
                                                  .operation = (int8_t)acl->operation,
                                                  .permission_type = (int8_t)acl->permission};
        }
    }
    return 0;
}

static void fail_deletions(struct delete_acls_response *res, int16_t code, struct bytes message)
{
    for (int32_t i = 0; i < res->filter_results.n; i++)
        if (res->filter_results.items[i].error_code == KAFKA_OK)
            res->filter_results.items[i] =
                (struct delete_acls_response_result){.error_code = code, .error_message = message};
}

static void on_deleted(struct request *r, void *arg, int rc, const struct err *e)
{
    if (rc != 0)
        fail_deletions(arg, api_change_error(rc), api_text(r, e));
}

void api_delete_acls(struct request *r)
{
    const struct delete_acls_request *q = r->body;
    struct delete_acls_response *res = WIRE_NEW(&r->arena, delete_acls_response, 1);

    API_ARRAY(r, res->filter_results, delete_acls_response_result, q->filters.n);
    r->op = res;
    if (acls_are_enforced(r))
        request_submit_access(r, plan_deletions, on_deleted, res);
    else
        fail_deletions(res, KAFKA_SECURITY_DISABLED, NO_ACLS);
    request_after_changes(r, request_reply_op);
}
