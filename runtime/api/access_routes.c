// SPDX-License-Identifier: Apache-2.0
//
// /v1/users, /v1/acls and /v1/tokens. Each route runs one action of access_actions.h. The broker
// writes an audit record for each entry that changes.
#include "runtime/api/access_routes.h"

#include "runtime/api/route_helpers.h"
#include "runtime/jobs/broker_backend.h"

static int commit_in_broker(void *broker, const struct access_update *u, struct err *e)
{
    return broker_update_access(broker, u, e);
}

static struct acl_text filter_of(struct http_call *c)
{
    return (struct acl_text){.resource = bytes_str(http_text(c, "resource_type")),
                             .pattern = bytes_str(http_text(c, "pattern_type")),
                             .name = bytes_str(http_text(c, "name")),
                             .principal = bytes_str(http_text(c, "principal"))};
}

static void serve(struct http_call *c)
{
    const struct access_handler *handler = c->route->arg;
    struct broker *b = server_home(api_server(c))->broker;
    struct err e = {0};

    if (b == NULL) {
        http_answer_problem(&c->answer, 501, NULL,
                            "this server has no broker, and stores no users, ACLs or tokens. Its "
                            "tokens are in the file that auth.tokens names: see `leat token "
                            "--file`");
        return;
    }
    struct access_call call = {.authorizer = broker_authorizer(b),
                               .commit = commit_in_broker,
                               .store = b,
                               .is_serving = true,
                               .caller = http_principal(c),
                               .operation =
                                   arena_printf(&c->arena, "%s %.*s", c->route->verb,
                                                (int)strcspn(c->route->path, ":*"), c->route->path),
                               .body = c->body,
                               .arena = &c->arena,
                               .out = &c->answer.body};

    if (handler->name_parameter != NULL) {
        call.name = bytes_str(http_text(c, handler->name_parameter));
        call.operation =
            arena_printf(&c->arena, "%s{%s}%s", call.operation, handler->name_parameter,
                         strpbrk(c->route->path, ":*") + 1 + strlen(handler->name_parameter));
    }
    if (handler->run == access_list_acls)
        call.filter = filter_of(c);
    if (handler->run(&call, &e) != 0)
        http_answer_failed(&c->answer, &e);
    http_answer_header(&c->answer, "Cache-Control", "no-store");
}

#define ACCESS_HANDLER(action, ...)                                                                \
    .scope = SCOPE_ADMIN, .audits_itself = true, .handle = serve,                                  \
    .arg = (&(const struct access_handler){.run = action, __VA_ARGS__})

// --- users ---

const struct http_route route_users = {
    .verb = "GET",
    .path = "/v1/users",
    .name = "list_users",
    .summary = "Lists the users that can log in with a password, and their SCRAM mechanisms.",
    ACCESS_HANDLER(access_list_users, .name_parameter = NULL)};

const struct http_route route_user_add = {
    .verb = "POST",
    .path = "/v1/users",
    .name = "add_user",
    .summary = "Creates a user with its first ACLs. A pattern is a name, a prefix followed by *, "
               "or *.",
    .members = {{"user", HTTP_TEXT, "the name, without User:", HTTP_REQUIRED},
                {"password", HTTP_TEXT, "the password; only its hashes are stored", HTTP_REQUIRED},
                {"read", HTTP_ARRAY, "patterns of the topics that it may read", HTTP_OPTIONAL},
                {"write", HTTP_ARRAY, "patterns of the topics that it may write", HTTP_OPTIONAL},
                {"groups", HTTP_ARRAY, "patterns of the groups that it may join", HTTP_OPTIONAL},
                {"transactional_ids", HTTP_ARRAY,
                 "patterns of the transactional ids that it may use", HTTP_OPTIONAL}},
    ACCESS_HANDLER(access_add_user, .may_create = true)};

const struct http_route route_user_password = {
    .verb = "PATCH",
    .path = "/v1/users/*user",
    .name = "change_password",
    .summary = "Changes the password of a user. Its open connections stay.",
    .members = {{"password", HTTP_TEXT, "the new password", HTTP_REQUIRED}},
    ACCESS_HANDLER(access_set_password, .name_parameter = "user")};

const struct http_route route_user_remove = {
    .verb = "DELETE",
    .path = "/v1/users/*user",
    .name = "remove_user",
    .summary = "Removes a user and the ACLs that allow it something, and closes its connections.",
    ACCESS_HANDLER(access_remove_user, .name_parameter = "user")};

// --- ACLs ---

const struct http_route route_acls = {
    .verb = "GET",
    .path = "/v1/acls",
    .name = "list_acls",
    .summary = "Lists the ACLs that match all given parameters.",
    .params = {{"principal", HTTP_TEXT, "a principal, such as User:alice", HTTP_OPTIONAL},
               {"resource_type", HTTP_TEXT, "topic, group, cluster or transactional_id",
                HTTP_OPTIONAL},
               {"name", HTTP_TEXT, "the name or prefix of the resource", HTTP_OPTIONAL},
               {"pattern_type", HTTP_TEXT,
                "literal, prefixed, any, or match for all ACLs that apply to the name",
                HTTP_OPTIONAL}},
    ACCESS_HANDLER(access_list_acls, .name_parameter = NULL)};

const struct http_route route_acls_add = {
    .verb = "POST",
    .path = "/v1/acls",
    .name = "add_acls",
    .summary = "Adds ACLs, and returns those that did not exist.",
    .members = {{"acls", HTTP_ARRAY,
                 "objects with principal, operation, resource_type and name, and optionally host "
                 "(*), permission (allow) and pattern_type (literal)",
                 HTTP_REQUIRED}},
    ACCESS_HANDLER(access_add_acls, .may_create = true)};

const struct http_route route_acls_remove = {
    .verb = "POST",
    .path = "/v1/acls/removals",
    .name = "remove_acls",
    .summary = "Removes the ACLs that match any of the filters, and returns them.",
    .members = {{"filters", HTTP_ARRAY,
                 "objects with the fields of an ACL; an absent field matches everything",
                 HTTP_REQUIRED},
                {"dry_run", HTTP_BOOL, "only report what would be removed", HTTP_OPTIONAL}},
    ACCESS_HANDLER(access_remove_acls, .name_parameter = NULL)};

// --- tokens ---

const struct http_route route_tokens = {.verb = "GET",
                                        .path = "/v1/tokens",
                                        .name = "list_tokens",
                                        .summary = "Lists the tokens, without their secrets.",
                                        ACCESS_HANDLER(access_list_tokens, .name_parameter = NULL)};

const struct http_route route_token_add = {
    .verb = "POST",
    .path = "/v1/tokens",
    .name = "add_token",
    .summary = "Creates a bearer token, which only this response contains. A pattern is a name, a "
               "prefix followed by *, or *.",
    .members = {{"name", HTTP_TEXT, "the name under which it is listed and removed", HTTP_REQUIRED},
                {"read", HTTP_ARRAY, "patterns of the jobs and topics that it may read",
                 HTTP_OPTIONAL},
                {"query", HTTP_ARRAY, "patterns of the jobs whose named queries it may run",
                 HTTP_OPTIONAL},
                {"produce", HTTP_ARRAY, "patterns of the topics that it may write", HTTP_OPTIONAL},
                {"command", HTTP_ARRAY, "patterns of the jobs to which it may send commands",
                 HTTP_OPTIONAL},
                {"deploy", HTTP_ARRAY, "patterns of the jobs that it may deploy and retire",
                 HTTP_OPTIONAL},
                {"purge", HTTP_ARRAY, "patterns of the jobs that it may purge", HTTP_OPTIONAL},
                {"metrics", HTTP_BOOL, "whether it may read the metrics", HTTP_OPTIONAL},
                {"admin", HTTP_BOOL, "whether it may do everything", HTTP_OPTIONAL},
                {"expires", HTTP_TEXT, "a duration such as 90d, a time, or never (the default)",
                 HTTP_OPTIONAL}},
    ACCESS_HANDLER(access_add_token, .may_create = true)};

const struct http_route route_token_rotate = {
    .verb = "POST",
    .path = "/v1/tokens/:name/rotations",
    .name = "rotate_token",
    .summary = "Gives a token a new secret, which only this response contains. Its name, scopes "
               "and idempotency keys stay, and the previous secret works during the overlap.",
    .members = {{"overlap", HTTP_TEXT, "how long the previous secret works, or 0; by default 24h",
                 HTTP_OPTIONAL},
                {"expires", HTTP_TEXT,
                 "a duration such as 90d, a time, or never; by default "
                 "the expiry stays",
                 HTTP_OPTIONAL},
                {"again", HTTP_BOOL,
                 "during an overlap, replace the new secret and keep the previous one",
                 HTTP_OPTIONAL}},
    ACCESS_HANDLER(access_rotate_token, .name_parameter = "name")};

const struct http_route route_token_end_overlap = {
    .verb = "DELETE",
    .path = "/v1/tokens/:name/overlap",
    .name = "end_token_overlap",
    .summary = "Revokes the previous secret of a token, and ends the streams and console sessions "
               "that were opened with it.",
    ACCESS_HANDLER(access_end_token_overlap, .name_parameter = "name")};

const struct http_route route_token_remove = {
    .verb = "DELETE",
    .path = "/v1/tokens/:name",
    .name = "remove_token",
    .summary = "Revokes a token, and ends its streams and console sessions.",
    ACCESS_HANDLER(access_remove_token, .name_parameter = "name")};
