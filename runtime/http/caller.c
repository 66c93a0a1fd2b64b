// SPDX-License-Identifier: Apache-2.0
//
// The permissions of HTTP are derived from a token's grants or from Kafka's ACLs:
//
//   resource   a token needs the scope for     a user needs the operation on
//   server     "*"                             the cluster
//   job        the job's name                  every input of the job; for commands, JOB.commands
//   topic      the topic's name                the topic
//   group      the group's name                the group
//   subject    its topic's name                its topic: the subject without -key or -value
//
// The inputs of a job that is not being served are unknown, so only administrators may see it. The
// name of a job that has failed to load is unknown too, so a token needs "*" for it.
#include "runtime/http/caller.h"

#include <stdio.h>

#include "runtime/auth/authorizer.h"
#include "runtime/auth/state_log_access.h"
#include "runtime/base/failpoint.h"
#include "runtime/http/http_internal.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/plan.h"
#include "runtime/schema/subject_topic.h"

#define SCHEMAS_TOPIC_NAME "_schemas"

const struct http_caller caller_server = {.kind = CALLER_ADMIN};

// clang-format off
static const struct http_rule rules[HTTP_PERMISSIONS] = {
    [PERMIT_ALTER_SERVER] =
        {"alter-server", NULL, "administer the server", TOKEN_ADMIN, ACL_ALTER, "Alter"},
    [PERMIT_DESCRIBE_SERVER] =
        {"describe-server", NULL, "describe the server", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_ANY_CALLER] =
        {"any-caller", NULL, "use this route", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_FILTERED] =
        {"filtered", NULL, "use this route", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_DESCRIBE_JOB] =
        {"describe-job", "job", "describe the job", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_QUERY_JOB] =
        {"query-job", "job", "query the job", TOKEN_QUERY, ACL_READ, "Read"},
    [PERMIT_READ_JOB] =
        {"read-job", "job", "read the job", TOKEN_READ, ACL_READ, "Read"},
    [PERMIT_COMMAND_JOB] =
        {"command-job", "job", "send commands to the job", TOKEN_COMMAND, ACL_WRITE, "Write"},
    [PERMIT_DEPLOY_JOB] =
        {"deploy-job", "job", "deploy or retire the job", TOKEN_DEPLOY, ACL_ALTER, "Alter"},
    [PERMIT_PURGE_JOB] =
        {"purge-job", "job", "purge the job", TOKEN_PURGE, ACL_DELETE, "Delete"},
    [PERMIT_DESCRIBE_TOPIC] =
        {"describe-topic", "topic", "describe the topic", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_READ_TOPIC] =
        {"read-topic", "topic", "read the topic", TOKEN_READ, ACL_READ, "Read"},
    [PERMIT_WRITE_TOPIC] =
        {"write-topic", "topic", "write to the topic", TOKEN_PRODUCE, ACL_WRITE, "Write"},
    [PERMIT_CREATE_TOPIC] =
        {"create-topic", "topic", "create the topic", TOKEN_ADMIN, ACL_CREATE, "Create"},
    [PERMIT_DELETE_TOPIC] =
        {"delete-topic", "topic", "delete the topic", TOKEN_ADMIN, ACL_DELETE, "Delete"},
    [PERMIT_ALTER_TOPIC] =
        {"alter-topic", "topic", "add partitions to the topic", TOKEN_ADMIN, ACL_ALTER, "Alter"},
    [PERMIT_DESCRIBE_CONFIGS] =
        {"describe-configs", "topic", "read the settings of the topic", TOKEN_READ,
         ACL_DESCRIBE_CONFIGS, "DescribeConfigs"},
    [PERMIT_ALTER_CONFIGS] =
        {"alter-configs", "topic", "change the settings of the topic", TOKEN_ADMIN,
         ACL_ALTER_CONFIGS, "AlterConfigs"},
    [PERMIT_DESCRIBE_GROUP] =
        {"describe-group", "group", "describe the group", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_READ_GROUP] =
        {"read-group", "group", "commit offsets of the group", TOKEN_ADMIN, ACL_READ, "Read"},
    [PERMIT_READ_SUBJECT] =
        {"read-subject", "subject", "read the subject", TOKEN_READ, ACL_DESCRIBE, "Describe"},
    [PERMIT_WRITE_SUBJECT] =
        {"write-subject", "subject", "register or check schemas of the subject", TOKEN_PRODUCE,
         ACL_WRITE, "Write"},
    [PERMIT_ALTER_SUBJECT] =
        {"alter-subject", "subject", "delete, configure or force the subject", TOKEN_ADMIN,
         ACL_ALTER, "Alter"},
};
// clang-format on

const struct http_rule *http_rule(enum http_permission permission)
{
    ASSERT(permission < HTTP_PERMISSIONS && rules[permission].name != NULL);
    return &rules[permission];
}

const char *http_scope_name(enum http_scope scope)
{
    static const char *const names[] = {[SCOPE_NONE] = "none",       [SCOPE_READ] = "read",
                                        [SCOPE_METRICS] = "metrics", [SCOPE_PRODUCE] = "produce",
                                        [SCOPE_ADMIN] = "admin",     [SCOPE_QUERY] = "query",
                                        [SCOPE_LOGIN] = "login",     [SCOPE_COMMAND] = "command",
                                        [SCOPE_DEPLOY] = "deploy",   [SCOPE_PURGE] = "purge"};

    return names[scope];
}

static bool is_about(const struct http_rule *rule, const char *resource)
{
    return rule->resource != NULL && strcmp(rule->resource, resource) == 0;
}

// Returns the topic whose permissions apply to a subject.
static struct bytes topic_of_subject(struct bytes subject)
{
    while (bytes_starts(subject, BYTES_LIT(":.:"))) // the registry ignores the default context
        subject = bytes_of(subject.p + 3, subject.n - 3);
    struct bytes topic = subject_topic(subject);

    return bytes_is_null(topic) ? subject : topic;
}

// --- tokens ---

// Returns whether a job's name is the path of a file, which names a job that has failed to load.
static bool is_job_file(struct bytes name)
{
    const struct bytes suffix = BYTES_LIT(".lua");

    return name.n > 0 &&
           (memchr(name.p, '/', name.n) != NULL ||
            (name.n >= suffix.n && memcmp(name.p + name.n - suffix.n, suffix.p, suffix.n) == 0));
}

static bool token_may(const struct token *t, enum http_permission permission, struct bytes name)
{
    const struct http_rule *rule = http_rule(permission);

    if (rule->resource == NULL || (is_about(rule, "job") && is_job_file(name)))
        return token_allows_all(t, rule->scope);
    if (is_about(rule, "subject"))
        name = topic_of_subject(name);
    return token_allows(t, rule->scope, name) ||
           (permission == PERMIT_READ_SUBJECT &&
            (token_allows(t, TOKEN_PRODUCE, name) ||
             token_allows(t, TOKEN_READ, BYTES_LIT(SCHEMAS_TOPIC_NAME))));
}

// Returns whether the permission is to read a state log that only a wildcard of the token covers,
// and whose job the token may not read (state_log_access.h).
static bool is_hidden_state_log(const struct http_caller *c, enum http_permission permission,
                                struct bytes name)
{
    const struct http_rule *rule = http_rule(permission);
    struct authorizer *authorizer = c->server->config.authorizer;

    if (rule->scope != TOKEN_READ || !is_about(rule, "topic") || authorizer == NULL)
        return false;
    struct bytes job = authorizer_state_log_job(authorizer, name);

    return !bytes_is_null(job) && !token_may(&c->token, PERMIT_READ_JOB, job) &&
           !token_allows_narrowly(&c->token, TOKEN_READ, name, name.n - job.n);
}

// --- users ---

// Returns whether the ACLs decide for this caller. Where none are in force, they would allow
// everything, which only a user who has logged in may get.
static bool is_under_acls(const struct http_caller *c)
{
    return c->kind == CALLER_USER || (c->kind == CALLER_ANONYMOUS && !c->open);
}

static bool acl_allows(const struct http_caller *c, enum acl_operation operation,
                       enum acl_resource resource, struct bytes name)
{
    return is_under_acls(c) && authorizer_allows(c->server->config.authorizer, &c->principal,
                                                 operation, resource, name);
}

static bool acl_allows_on_cluster(const struct http_caller *c, enum acl_operation operation)
{
    return acl_allows(c, operation, ACL_CLUSTER, BYTES_LIT(ACL_CLUSTER_NAME));
}

static bool acl_allows_on_inputs(const struct http_caller *c, enum acl_operation operation,
                                 const struct plan *plan)
{
    int n_inputs = 0;

    for (int i = 0; plan != NULL && i < plan->n_nodes; i++) {
        if (plan->nodes[i].kind != NODE_SOURCE)
            continue;
        if (!acl_allows(c, operation, ACL_TOPIC, bytes_str(plan->nodes[i].source.topic)))
            return false;
        n_inputs++;
    }
    return n_inputs > 0 || acl_allows_on_cluster(c, ACL_ALTER);
}

// Holds the lock instead of a reference, since dropping the last reference would free the job on a
// thread that may hold other locks.
static bool acl_allows_on_job(const struct http_caller *c, enum acl_operation operation,
                              struct bytes name)
{
    struct http_server *s = c->server;
    const struct plan *plan = NULL;

    pthread_mutex_lock(&s->paths_lock);
    for (size_t i = 0; i < s->named.n_jobs && plan == NULL; i++)
        if (bytes_eq_str(name, s->named.jobs[i]->name))
            plan = s->named.jobs[i]->plan;
    bool allowed = acl_allows_on_inputs(c, operation, plan);
    pthread_mutex_unlock(&s->paths_lock);
    return allowed;
}

static bool acl_allows_commands(const struct http_caller *c, struct bytes job)
{
    struct buf topic = BUF_EMPTY;

    buf_printf(&topic, "%.*s.commands", BYTES_FMT(job));
    bool allowed = acl_allows(c, ACL_WRITE, ACL_TOPIC, buf_bytes(&topic));
    buf_deinit(&topic);
    return allowed;
}

static bool user_may(const struct http_caller *c, enum http_permission permission,
                     struct bytes name)
{
    const struct http_rule *rule = http_rule(permission);

    if (rule->resource == NULL || permission == PERMIT_DEPLOY_JOB) // code may read any topic
        return acl_allows_on_cluster(c, rule->operation);
    if (permission == PERMIT_COMMAND_JOB)
        return acl_allows_commands(c, name);
    if (is_about(rule, "job"))
        return acl_allows_on_job(c, rule->operation, name);
    if (is_about(rule, "group"))
        return acl_allows(c, rule->operation, ACL_GROUP, name);
    if (is_about(rule, "subject"))
        name = topic_of_subject(name);
    if (acl_allows(c, rule->operation, ACL_TOPIC, name))
        return true;
    if (permission == PERMIT_READ_SUBJECT)
        return acl_allows(c, ACL_READ, ACL_TOPIC, BYTES_LIT(SCHEMAS_TOPIC_NAME));
    // As in Kafka, these two may also be granted on the cluster.
    return (permission == PERMIT_CREATE_TOPIC || permission == PERMIT_DELETE_TOPIC) &&
           acl_allows_on_cluster(c, rule->operation);
}

// --- any caller ---

bool caller_has_scope(const struct http_caller *c, enum http_scope scope)
{
    static const enum token_scope of_token[] = {
        [SCOPE_READ] = TOKEN_READ,       [SCOPE_METRICS] = TOKEN_METRICS,
        [SCOPE_PRODUCE] = TOKEN_PRODUCE, [SCOPE_ADMIN] = TOKEN_ADMIN,
        [SCOPE_QUERY] = TOKEN_QUERY,     [SCOPE_COMMAND] = TOKEN_COMMAND,
        [SCOPE_DEPLOY] = TOKEN_DEPLOY,   [SCOPE_PURGE] = TOKEN_PURGE};

    if (scope == SCOPE_NONE || c->kind == CALLER_ADMIN ||
        (c->open && !http_scope_is_guarded(scope)))
        return true;
    if (c->kind == CALLER_END_USER)
        return false;
    if (scope == SCOPE_LOGIN)
        return caller_has_logged_in(c);
    if (c->kind == CALLER_TOKEN)
        return token_allows_any(&c->token, of_token[scope]);
    if (http_scope_is_administrative(scope) || scope == SCOPE_METRICS)
        return acl_allows_on_cluster(c, scope == SCOPE_METRICS ? ACL_DESCRIBE : ACL_ALTER);
    return is_under_acls(c);
}

bool caller_may(const struct http_caller *c, enum http_permission permission, struct bytes name)
{
    enum token_scope scope = http_rule(permission)->scope;

    if (c->kind == CALLER_ADMIN || (c->open && (scope == TOKEN_READ || scope == TOKEN_QUERY)))
        return true;
    if (c->kind == CALLER_NOBODY || c->kind == CALLER_END_USER)
        return false;
    if (permission == PERMIT_ANY_CALLER || permission == PERMIT_FILTERED ||
        fail_switch("http_ignores_permissions"))
        return true;
    if (c->kind == CALLER_TOKEN)
        return token_may(&c->token, permission, name) && !is_hidden_state_log(c, permission, name);
    return is_under_acls(c) && user_may(c, permission, name);
}

bool caller_may_query(const struct http_caller *c, const char *job)
{
    return c->kind == CALLER_END_USER ? jwt_may_reach_job(c->server->config.jwt, bytes_str(job))
                                      : caller_may(c, PERMIT_QUERY_JOB, bytes_str(job));
}

bool caller_may_read_plan(const struct http_caller *c, const char *job, const struct plan *plan)
{
    return is_under_acls(c) && !c->open ? acl_allows_on_inputs(c, ACL_READ, plan)
                                        : caller_may_read_job(c, job);
}

bool caller_may_produce(const struct http_caller *c)
{
    if (is_under_acls(c))
        return authorizer_allows_any(c->server->config.authorizer, &c->principal, ACL_WRITE,
                                     ACL_TOPIC);
    return caller_has_scope(c, SCOPE_PRODUCE);
}

bool caller_sees_all(const struct http_caller *c)
{
    if (c->kind == CALLER_ADMIN || c->open)
        return true;
    if (c->kind == CALLER_TOKEN)
        return token_allows_all(&c->token, TOKEN_READ);
    return is_under_acls(c) &&
           (c->principal.super || !authorizer_enforces_acls(c->server->config.authorizer));
}

void caller_set_end_user(struct http_caller *c, const struct jwt_user *user, const char *address)
{
    struct principal *p = &c->principal;

    ASSERT(c->server->config.jwt != NULL && user->subject.n <= JWT_SUBJECT_BYTES_MAX);
    *c = (struct http_caller){
        .server = c->server, .kind = CALLER_END_USER, .jwt = user->login, .claims = user->claims};
    (void)snprintf(p->name, sizeof p->name, END_USER_PREFIX "%.*s", BYTES_FMT(user->subject));
    (void)snprintf(p->host, sizeof p->host, "%s", address);
}

bool caller_is_valid(const struct http_caller *c)
{
    struct http_server *s = c->server;
    bool valid = c->kind != CALLER_NOBODY && !tls_client_is_revoked(&c->certificate);

    if (c->kind == CALLER_END_USER)
        return c->is_from_peer ? clock_wall_ms(s->config.clock) < c->jwt.expires_ms
                               : jwt_login_is_valid(s->config.jwt, &c->jwt);
    if (is_shared_session_id(c->session)) {
        valid = valid && shared_session_is_open(s->config.authorizer, c->session,
                                                clock_wall_ms(s->config.clock));
    } else if (c->session != 0) {
        pthread_mutex_lock(&s->lock);
        valid = valid && sessions_is_open(s->sessions, c->session, http_now_ms(s));
        pthread_mutex_unlock(&s->lock);
    }
    return valid && (c->principal.credential == 0 ||
                     authorizer_login_valid(s->config.authorizer, &c->principal,
                                            clock_wall_ms(s->config.clock)));
}
