// SPDX-License-Identifier: Apache-2.0
//
// leat acl: lists, adds and removes ACLs, with the options of Kafka's kafka-acls. The options stand
// for a cross product: each resource, with each operation, for each principal and host.
#include "runtime/base/http_escape.h"
#include "runtime/cli/access/access_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

#define BIT(operation) (1U << (operation))

// The options that name resources, and the operations that --producer and --consumer stand for.
static const struct resource_option {
    const char *option;
    enum acl_resource type;
    unsigned of_producer;
    unsigned of_consumer;
} resource_options[] = {
    {"--topic", ACL_TOPIC, BIT(ACL_WRITE) | BIT(ACL_DESCRIBE) | BIT(ACL_CREATE),
     BIT(ACL_READ) | BIT(ACL_DESCRIBE)},
    {"--group", ACL_GROUP, 0, BIT(ACL_READ)},
    {"--transactional-id", ACL_TRANSACTIONAL_ID, BIT(ACL_WRITE) | BIT(ACL_DESCRIBE), 0},
    {"--cluster", ACL_CLUSTER, 0, 0},
};

static const struct principal_option {
    const char *principal;
    const char *host;
    const char *permission;
} principal_options[] = {{"--allow-principal", "--allow-host", "ALLOW"},
                         {"--deny-principal", "--deny-host", "DENY"}};

// Returns the i-th resource name that an option gives, or NULL.
static const char *resource_name(const struct args *a, const struct resource_option *r, size_t i)
{
    if (r->type == ACL_CLUSTER)
        return i == 0 && args_has(a, r->option) ? ACL_CLUSTER_NAME : NULL;
    return args_nth(a, r->option, i);
}

static bool names_principals(const struct args *a)
{
    return args_has(a, "--allow-principal") || args_has(a, "--deny-principal");
}

static bool names_role(const struct args *a)
{
    return args_has(a, "--producer") || args_has(a, "--consumer");
}

// --- listing ---

static void append_parameter(struct buf *query, const char *name, const char *value)
{
    if (value == NULL)
        return;
    buf_printf(query, "%s%s=", query->n > 0 ? "&" : "", name);
    http_escape(bytes_str(value), query);
}

static int list(struct api_client *q, struct err *e)
{
    const struct args *a = q->args;
    SCOPED(buf_deinit) struct buf query = BUF_EMPTY;
    size_t n_resources = 0;

    append_parameter(&query, "principal", args_get(a, "--principal", NULL));
    append_parameter(&query, "pattern_type", args_get(a, "--resource-pattern-type", "match"));
    for (size_t i = 0; i < ARRAY_LEN(resource_options); i++)
        for (size_t k = 0; resource_name(a, &resource_options[i], k) != NULL; k++, n_resources++) {
            append_parameter(&query, "resource_type", acl_resource_name(resource_options[i].type));
            append_parameter(&query, "name", resource_name(a, &resource_options[i], k));
        }
    if (n_resources > 1 || args_nth(a, "--principal", 1) != NULL)
        return err_set(e, LEAT_EUSAGE, "list takes at most one resource and one principal");
    TRY(api_client_call(q, (struct api_call){&route_acls, .query = buf_cstr(&query)}, e));
    access_print_acls(q, "acls", "no ACLs");
    return 0;
}

// --- from options to ACLs ---

// A resource and an operation, for which ACLs are written to `out`.
struct expansion {
    const struct args *args;
    enum acl_resource type;
    const char *name;
    const char *operation;
    struct buf *out;
};

static void open_acl(const struct expansion *x)
{
    const char *pattern = args_get(x->args, "--resource-pattern-type", "literal");

    json_put_open(x->out, NULL, '{');
    json_put_text(x->out, "resource_type", acl_resource_name(x->type));
    json_put_text(x->out, "pattern_type", x->type == ACL_CLUSTER ? "literal" : pattern);
    json_put_text(x->out, "name", x->name);
    if (x->operation != NULL)
        json_put_text(x->out, "operation", x->operation);
}

static void put_for_principals(const struct expansion *x)
{
    const struct args *a = x->args;

    if (!names_principals(a)) { // a filter that matches all principals and hosts
        open_acl(x);
        json_put_close(x->out, '}');
    }
    for (size_t i = 0; i < ARRAY_LEN(principal_options); i++) {
        const struct principal_option *o = &principal_options[i];

        for (size_t p = 0; args_nth(a, o->principal, p) != NULL; p++)
            for (size_t h = 0; h == 0 || args_nth(a, o->host, h) != NULL; h++) {
                open_acl(x);
                json_put_text(x->out, "principal", args_nth(a, o->principal, p));
                json_put_text(x->out, "host",
                              args_has(a, o->host) ? args_nth(a, o->host, h) : ACL_WILDCARD);
                json_put_text(x->out, "permission", o->permission);
                json_put_close(x->out, '}');
            }
    }
}

static void put_for_operations(struct expansion *x, unsigned of_roles)
{
    const struct args *a = x->args;

    for (enum acl_operation operation = ACL_READ; operation <= ACL_IDEMPOTENT_WRITE; operation++) {
        x->operation = acl_operation_name(operation);
        if ((of_roles & BIT(operation)) != 0)
            put_for_principals(x);
    }
    for (size_t i = 0; args_nth(a, "--operation", i) != NULL; i++) {
        x->operation = args_nth(a, "--operation", i);
        put_for_principals(x);
    }
    if (!names_role(a) && !args_has(a, "--operation")) {
        x->operation = names_principals(a) ? "ALL" : NULL;
        put_for_principals(x);
    }
}

static unsigned operations_of_roles(const struct args *a, const struct resource_option *r)
{
    return (args_has(a, "--producer") ? r->of_producer : 0) |
           (args_has(a, "--consumer") ? r->of_consumer : 0);
}

// Writes the start of a request: an open object with the array `field`.
static void put_acls(const struct args *a, const char *field, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_open(out, field, '[');
    for (size_t i = 0; i < ARRAY_LEN(resource_options); i++) {
        const struct resource_option *r = &resource_options[i];

        for (size_t k = 0; resource_name(a, r, k) != NULL; k++)
            put_for_operations(&(struct expansion){a, r->type, resource_name(a, r, k), NULL, out},
                               operations_of_roles(a, r));
    }
    if (args_has(a, "--idempotent"))
        put_for_principals(
            &(struct expansion){a, ACL_CLUSTER, ACL_CLUSTER_NAME, "IDEMPOTENT_WRITE", out});
    json_put_close(out, ']');
}

static int check_options(const struct args *a, struct err *e)
{
    bool has_resource = false;

    for (size_t i = 0; i < ARRAY_LEN(resource_options); i++) {
        const struct resource_option *r = &resource_options[i];

        has_resource = has_resource || args_has(a, r->option);
        if (args_has(a, r->option) && names_role(a) && operations_of_roles(a, r) == 0)
            return err_set(e, LEAT_EUSAGE, "%s does not go with %s", r->option,
                           args_has(a, "--producer") ? "--producer" : "--consumer");
    }
    for (size_t i = 0; i < ARRAY_LEN(principal_options); i++)
        if (args_has(a, principal_options[i].host) && !args_has(a, principal_options[i].principal))
            return err_set(e, LEAT_EUSAGE, "%s needs %s", principal_options[i].host,
                           principal_options[i].principal);
    if (!has_resource)
        return err_set(e, LEAT_EUSAGE, "name a --topic, --group, --transactional-id or --cluster");
    if (names_role(a) && (args_has(a, "--operation") || args_has(a, "--deny-principal")))
        return err_set(e, LEAT_EUSAGE,
                       "--producer and --consumer take neither --operation nor --deny-principal");
    if (names_role(a) && !args_has(a, "--topic"))
        return err_set(e, LEAT_EUSAGE, "--producer and --consumer need a --topic");
    if (args_has(a, "--consumer") && !args_has(a, "--group"))
        return err_set(e, LEAT_EUSAGE, "--consumer needs a --group");
    if (args_has(a, "--idempotent") && !args_has(a, "--producer"))
        return err_set(e, LEAT_EUSAGE, "--idempotent needs --producer");
    return 0;
}

// --- adding and removing ---

// Returns whether a principal looks like a certificate's subject with spaces around its separators,
// as `openssl x509 -subject` and `keytool` print it.
static bool is_spaced_subject(const char *principal)
{
    const char *equals = strchr(principal, '=');

    if (equals == NULL)
        return false;
    for (const char *c = equals; *c != 0; c++) {
        if (c[0] == '\\' && c[1] != 0)
            c++;
        else if (c[0] == ',' && c[1] == ' ')
            return true;
    }
    return equals > principal && equals[-1] == ' ';
}

static void warn_about_principals(const struct args *a)
{
    const char *principal;

    for (size_t i = 0; i < ARRAY_LEN(principal_options); i++)
        for (size_t k = 0; (principal = args_nth(a, principal_options[i].principal, k)) != NULL;
             k++)
            if (is_spaced_subject(principal))
                terminal_warning(CODE("setting-without-effect"),
                                 "no client certificate matches \"%s\": write its subject without "
                                 "spaces around , and =, as in User:CN=app,OU=ops",
                                 principal);
}

static int add(struct api_client *q, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    TRY(check_options(q->args, e));
    if (!names_principals(q->args))
        return err_set(e, LEAT_EUSAGE, "add needs --allow-principal or --deny-principal");
    put_acls(q->args, "acls", &body);
    json_put_close(&body, '}');
    TRY(api_client_call(q, (struct api_call){&route_acls_add, .body = buf_bytes(&body)}, e));
    access_print_acls(q, "added", "these ACLs already exist");
    warn_about_principals(q->args);
    return 0;
}

// Removes the matching ACLs, or only finds them. Returns their number.
static int run_removal(struct api_client *q, bool dry_run, struct err *e)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;

    put_acls(q->args, "filters", &body);
    json_put_bool(&body, "dry_run", dry_run);
    json_put_close(&body, '}');
    int rc = api_client_call(q, (struct api_call){&route_acls_remove, .body = buf_bytes(&body)}, e);

    return rc == 0 ? (int)api_client_array(q, &q->root, "removed").n : rc;
}

// A removal that matches nothing fails, since somebody meant to take a permission away.
static int remove_acls(struct api_client *q, struct err *e)
{
    const struct args *a = q->args;
    bool asks = !names_principals(a) && !args_has(a, "--yes") && !args_has(a, "--force");
    int rc = check_options(a, e);

    if (rc == 0)
        rc = run_removal(q, asks, e);
    if (rc > 0 && asks) {
        rc = output_confirm(a, e, "removes the ACLs of all principals, %d in total", rc);
        if (rc == 0)
            rc = run_removal(q, false, e);
    }
    if (rc == 0)
        return err_set(e, LEAT_ENOTFOUND,
                       "no ACL matches. The operation (All unless given), the host and the pattern "
                       "type must be those that `leat acl list` shows");
    if (rc > 0)
        access_print_acls(q, "removed", NULL);
    return rc > 0 ? 0 : rc;
}

#define CHANGE_OPTIONS                                                                             \
    "--allow-principal --deny-principal --allow-host --deny-host --operation --producer "          \
    "--consumer --idempotent"

static const struct verb verbs[] = {
    {"list", ROUTE_VERB(.run = list), .options = "--principal"},
    {"add", ROUTE_VERB(.run = add), .options = CHANGE_OPTIONS},
    {"remove", ROUTE_VERB(.run = remove_acls), .options = CHANGE_OPTIONS " --yes --force"},
    {0},
};

const struct command command_acl = {
    .name = "acl",
    .arguments = "[list | add | remove]",
    .summary = "manage what users may do with topics, groups and the cluster",
    .details =
        "The options are those of Kafka's kafka-acls, and those with a value can be repeated. A "
        "request is allowed if an ACL allows it and none denies it. The operations are Read, "
        "Write, "
        "Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs, ClusterAction, "
        "IdempotentWrite and All.\n"
        "list with a resource shows all ACLs that apply to it, including prefixes and the name *. "
        "remove without a principal removes the resource's ACLs of all principals. If no server is "
        "running, the command changes the data directory itself.",
    .examples =
        "  leat acl add --allow-principal User:billing --consumer --topic orders --group billing\n"
        "  leat acl add --deny-principal 'User:*' --operation Write --topic audit. "
        "--resource-pattern-type prefixed\n"
        "  leat acl list --topic orders\n"
        "  leat acl remove --allow-principal User:billing --operation Read --topic orders",
    .max_positional = 1,
    .options = {SERVER_OPTIONS,
                FORMAT_OPTIONS,
                YES_OPTION,
                {"--force", 0, NULL, "the same as --yes"},
                {"--topic", 0, "NAME", "a topic, or * for all"},
                {"--group", 0, "NAME", "a consumer group, or * for all"},
                {"--transactional-id", 0, "NAME", "a transactional id, or * for all"},
                {"--cluster", 0, NULL, "the cluster"},
                {"--resource-pattern-type", 0, "HOW",
                 "literal or prefixed; list, remove: any, match"},
                {"--principal", 0, "PRINCIPAL", "list: only the ACLs of this principal"},
                {"--allow-principal", 0, "PRINCIPAL", "who is allowed: User:NAME or User:*"},
                {"--deny-principal", 0, "PRINCIPAL", "who is denied"},
                {"--allow-host", 0, "ADDRESS", "the IP address that is allowed (all)"},
                {"--deny-host", 0, "ADDRESS", "the IP address that is denied (all)"},
                {"--operation", 0, "NAME", "the operation (All)"},
                {"--producer", 0, NULL, "Write, Describe and Create on the topics"},
                {"--consumer", 0, NULL, "Read and Describe on the topics, and Read on the groups"},
                {"--idempotent", 0, NULL, "with --producer: IdempotentWrite on the cluster"}},
    .verbs = verbs,
    .run = access_command_run,
};
