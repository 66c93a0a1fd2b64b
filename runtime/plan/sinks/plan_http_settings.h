// SPDX-License-Identifier: Apache-2.0
//
// The settings of the operator `http` (operators/http.c), which are also checked against leat.lua.
#ifndef LEAT_PLAN_PLAN_HTTP_SETTINGS_H
#define LEAT_PLAN_PLAN_HTTP_SETTINGS_H

#include "runtime/plan/sinks/plan_sinks.h"

struct plan_http {
    struct plan_sink sink;
    int method;
    const char *path;              // such as "/orders/:id?shop=:shop"; may be NULL
    struct plan_field *parameters; // the expression of each ":name" in the path, in order
    int n_parameters;
    struct plan_field *headers;
    int n_headers;
    struct plan_expr key, id;
    bool has_key, has_id;
    struct value accept; // a list of statuses, or MISSING
    bool sends_delete;   // whether a deletion is a DELETE request without a body
    bool has_format;
    enum format format;
    struct plan_schema schema;
    struct plan_schema key_schema; // always empty; for plan_node_schema
};

// Tests whether the job chooses how bodies are encoded.
static inline bool plan_http_has_encoding(const struct plan_http *s)
{
    return s->has_format || s->schema.type != NULL;
}

// Returns the settings of a node of `http`, and NULL for any other node.
static inline const struct plan_http *plan_node_http(const struct plan_node *n)
{
    return plan_node_sink(n) != NULL && plan_node_sink_kind(n) == SINK_HTTP ? n->settings : NULL;
}

// Returns the topic for the node's replies, or NULL if it has none.
static inline const char *plan_node_reply(const struct plan_node *n)
{
    return plan_node_sink(n) != NULL ? plan_node_sink(n)->reply : NULL;
}

#endif
