// SPDX-License-Identifier: Apache-2.0
//
// The audit events of HTTP and the registry (auth/audit.h). An event names a route by its pattern,
// and never contains a header or the request's path, either of which could hold a secret.
#include <stdio.h>

#include "runtime/auth/audit.h"
#include "runtime/http/http_internal.h"

struct route_name {
    char text[128];
};

static struct route_name name_of_route(const struct http_call *c)
{
    struct route_name name = {"GET /q/:job/:query"};

    if (request_of(c)->registry != NULL)
        snprintf(name.text, sizeof name.text, "%s", request_of(c)->registry_route);
    else if (c->route != NULL)
        snprintf(name.text, sizeof name.text, "%s %s", c->route->verb, c->route->path);
    return name;
}

static void record(const struct request *r, struct audit_event event)
{
    const struct http_config *config = &r->call.server->config;

    event.via = r->registry != NULL ? AUDIT_VIA_REGISTRY : AUDIT_VIA_HTTP;
    event.address = r->address;
    audit_record(config->audit, &event);
}

void audit_login_failed(const struct request *r, const char *mechanism, const char *principal)
{
    record(r, (struct audit_event){.verdict = AUDIT_LOGIN_FAILED,
                                   .principal = principal,
                                   .operation = "Login",
                                   .detail = mechanism});
}

void audit_denied(const struct http_call *c, const char *operation, const char *resource_type,
                  struct bytes resource)
{
    struct route_name route = name_of_route(c);
    const char *principal = c->caller->principal.name;

    record(request_of(c), (struct audit_event){
                              .verdict = AUDIT_DENIED,
                              .principal = principal[0] != 0 ? principal : NULL,
                              .operation = operation,
                              .resource_type = resource_type != NULL ? resource_type : "route",
                              .resource = resource_type != NULL ? resource : bytes_str(route.text),
                              .detail = route.text});
}

void audit_changed(const struct http_call *c, const char *resource_type, struct bytes resource,
                   const char *detail, const char *reason)
{
    struct route_name route = name_of_route(c);

    record(request_of(c), (struct audit_event){.verdict = AUDIT_CHANGED,
                                               .principal = c->caller->principal.name,
                                               .operation = route.text,
                                               .resource_type = resource_type,
                                               .resource = resource,
                                               .detail = detail,
                                               .reason = reason});
}

// Describes a change by the fields of its body. The contents of records are left out, since reading
// the audit topic must not reveal them.
static void describe_change(struct http_call *c, struct buf *out)
{
    static const char *const shown[] = {"do",       "id",        "ids",      "topic",  "partitions",
                                        "settings", "to",        "from_now", "accept", "hold",
                                        "force",    "overwrite", "ms",       "end",    "on",
                                        "names",    "from"};

    if (c->answer.problem)
        buf_append_str(out, "the request failed, but may have taken effect; ");
    for (size_t i = 0; i < ARRAY_LEN(shown); i++) {
        struct value v = http_member(c, shown[i]);

        if (value_is_nil(&v))
            continue;
        buf_printf(out, "%s=", shown[i]);
        if (value_write_json(&v, out, NULL) != 0)
            buf_append_byte(out, '?');
        buf_append_byte(out, ' ');
    }
    if (c->audit_detail != NULL)
        buf_printf(out, "%s ", c->audit_detail);
    out->n -= out->n > 0;
}

void audit_route(struct http_call *c)
{
    const struct http_route *route = c->route;
    const struct http_rule *rule = http_rule(route->permission);
    struct buf detail = BUF_EMPTY;

    if (c->server->config.audit == NULL || !http_scope_is_administrative(route->scope) ||
        route->audits_itself || call_is_read(c) ||
        (route_has_field(route, "dry_run") && http_bool(c, "dry_run")) ||
        (c->answer.problem && c->answer.status != MHD_HTTP_SERVICE_UNAVAILABLE))
        return;
    describe_change(c, &detail);
    audit_changed(
        c, rule->resource != NULL ? rule->resource : "cluster",
        bytes_str(rule->resource != NULL ? http_text(c, rule->resource) : ACL_CLUSTER_NAME),
        detail.n > 0 ? buf_cstr(&detail) : NULL,
        c->audit_reason != NULL ? c->audit_reason : http_text(c, "reason"));
    buf_deinit(&detail);
}
