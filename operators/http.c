// SPDX-License-Identifier: Apache-2.0
//
// http "sink": a transactional outbox for HTTP requests. Each record becomes a delivery, which
// commits with the step and is sent later (engine/http_delivery.h).
#include "operators/operators.h"
#include "operators/join.h"
#include "operators/support/equal_ids.h"
#include "operators/support/cells.h"
#include "operators/support/http_render.h"
#include "operators/support/schema_output.h"
#include "operators/support/sink_changes.h"
#include "operators/support/value_output.h"

#include <ctype.h>

#include "runtime/base/bytes_split.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_schema_subjects.h"

enum { ACCEPT_MAX = 64 };

static const char *const deletion_forms[] = {"tombstone", "DELETE", NULL};

struct http {
    union {
        struct operator op;
        struct sink_changes changes; // begins with the operator
    };
    struct http_renderer renderer;
    bool rekeys;       // whether `key` identifies a row
    bool trusts_paths; // as from plan_sink_trusts_paths
};

static const struct plan_http *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static int send_change(struct operator *o, struct event *ev, struct err *e)
{
    struct http *h = (struct http *)o;

    if (h->trusts_paths && value_is_nil(&ev->view.root) && h->changes.changes.state.n_now > 0 &&
        h->changes.warning.kind == NULL)
        condition_set(&h->changes.warning, CODE("row-address-changes"), o->node->line,
                      "a row has got another path: " UNORDERED_PATHS,
                      settings_of(o->node)->sink.name);
    return http_deliver(&h->renderer, ev, h->changes.is_derived, e);
}

static int find_address(struct operator *o, struct event *ev, struct bytes *target,
                        struct value *key, struct err *e)
{
    struct http *h = (struct http *)o;
    int rc = http_address(&h->renderer, ev, target, key, e);

    if (!h->rekeys)
        *key = ev->key;
    return rc;
}

static int render(struct operator *o, struct event *ev, struct delivery_new *out, struct err *e)
{
    return http_render(&((struct http *)o)->renderer, ev, out, e);
}

static int http_open(struct operator *o, struct err *e)
{
    static const struct sink_renderer renderer = {.address = find_address, .send = send_change};
    struct http *h = (struct http *)o;

    h->rekeys = plan_sink_rekeys(run_plan(o->run), o->node);
    h->trusts_paths = plan_sink_trusts_paths(run_plan(o->run), o->node);
    http_renderer_init(&h->renderer, o);
    return sink_changes_open(o, &renderer, e);
}

static void http_close(struct operator *o)
{
    sink_changes_close(o);
    http_renderer_deinit(&((struct http *)o)->renderer);
}

static const struct operator_type operator_http = {
    .size = sizeof(struct http),
    .open = http_open,
    .process = sink_changes_process,
    .row = sink_changes_row,
    .list = sink_changes_list,
    .conditions = sink_changes_conditions,
    .render = render,
    .close = http_close,
};

// --- the definition ---

// Tests for a parameter in another notation, or within a segment, as in "{id}" or "user-:id". A
// colon after a letter or a digit is ordinary text, as in "jobs:cancel".
static bool looks_like_parameter(struct bytes segment)
{
    for (size_t i = 0; i < segment.n; i++)
        if (segment.p[i] == '{' || (i > 0 && segment.p[i] == ':' && !isalnum(segment.p[i - 1])))
            return true;
    return false;
}

// The functions check_... that return a string return what is wrong, or NULL.
static const char *check_query(struct plan *p, struct bytes query)
{
    while (!bytes_is_null(query)) {
        struct bytes pair = bytes_take_until(&query, '&'), value = pair;
        struct bytes name = bytes_take_until(&value, '=');

        if (name.n == 0 || http_is_parameter(name) || looks_like_parameter(value) ||
            !http_query_is_valid(pair))
            return arena_printf(&p->arena,
                                "\"%.*s\" is not valid in a query: only a whole value can name a "
                                "field, as in \"?city=:city\", and special characters must be "
                                "percent-encoded",
                                BYTES_FMT(pair));
    }
    return NULL;
}

static const char *check_path(struct plan *p, const char *path)
{
    if ((path[0] != '/' && path[0] != '?') || strlen(path) > HTTP_PATH_BYTES_MAX)
        return "path must begin with \"/\", as in \"/orders/:id\"; the host is in leat.lua";
    if (strchr(path, '#') != NULL)
        return "path cannot have a fragment: write %23 for a literal #";
    while (*path == '/') {
        struct bytes segment = http_next_segment(&path);

        if (looks_like_parameter(segment))
            return arena_printf(&p->arena,
                                "\"%.*s\" is not a path parameter: a whole segment must name a "
                                "field, as in \"/orders/:id\". Compute that field with :set, or "
                                "percent-encode the character if it is meant literally",
                                BYTES_FMT(segment));
        if (!http_segment_is_valid(segment) || (segment.n == 0 && *path == '/'))
            return arena_printf(&p->arena,
                                "\"%.*s\" is not a valid path segment: it must not be empty, \".\" "
                                "or \"..\", and special characters must be percent-encoded",
                                BYTES_FMT(segment));
    }
    return *path == '?' ? check_query(p, bytes_str(path + 1)) : NULL;
}

static const char *check_headers(struct plan *p, const struct plan_http *s)
{
    if (s->n_headers > HTTP_HEADERS_MAX)
        return arena_printf(&p->arena, "there are more than %d headers", HTTP_HEADERS_MAX);
    for (const struct plan_field *f = s->headers; f < s->headers + s->n_headers; f++) {
        enum http_header_owner owner = http_header_owner(f->name);

        if (!http_header_name_is_valid(f->name))
            return arena_printf(&p->arena, "\"%.*s\" is not a valid header name",
                                BYTES_FMT(f->name));
        if (owner != HTTP_HEADER_OF_JOB)
            return arena_printf(
                &p->arena, "a job cannot set the header %.*s: %s", BYTES_FMT(f->name),
                owner == HTTP_HEADER_OF_LEAT ? "leat controls it"
                                             : "set it in the sink's `headers` in leat.lua");
    }
    return NULL;
}

static const char *check_accept(const struct plan_http *s)
{
    size_t n = http_count_accepted(s);
    bool valid = n <= ACCEPT_MAX && n == value_count(&s->accept);

    for (size_t i = 0; i < n && valid; i++) {
        const struct value *status = &s->accept.array->items[i];

        valid = status->type == VALUE_INT && status->i >= 200 && status->i <= 599;
    }
    return valid ? NULL : "accept must be a list of statuses from 200 to 599, as in { 402, 404 }";
}

static const char *check_batch(struct plan *p, const struct plan_http *s)
{
    if (s->sink.batch > SINK_BATCH_MAX)
        return arena_printf(&p->arena, "batch must be at most %d", SINK_BATCH_MAX);
    if (s->sink.reply != NULL)
        return "a batch has one response for many records: remove `batch` or `reply`";
    if (s->n_parameters > 0)
        return "a batch has one path for many records: remove `batch` or the path's parameters";
    if (s->method == METHOD_GET)
        return "a GET request has no body to hold a batch: remove `batch`";
    if (s->sends_delete)
        return "a batch has one method for many records: remove `batch` or `deletions`";
    if (http_content_type(http_format(s)) != NULL)
        return "a batch is a JSON array: remove `batch`, or set format = \"json\"";
    return NULL;
}

static const char *check_encoding(struct plan *p, const struct plan_http *s)
{
    if (s->method == METHOD_GET && plan_http_has_encoding(s))
        return "a GET request has no body: remove `format`, `schema` and `proto`";
    if (s->schema.subject == NULL)
        return format_has_id(s->format) && s->schema.written == NULL
                   ? "this format needs a schema that the receiver has too: add schema = "
                     "\"SUBJECT\", or proto = \"FILE.proto\""
                   : NULL;
    enum format own = schema_format(s->schema.subject->schema);

    if (http_format(s) == own || (s->format == FORMAT_JSON && own != FORMAT_AVRO))
        return NULL;
    return arena_printf(&p->arena, "%s has the format \"%s\", not \"%s\": omit `format`",
                        plan_schema_label(&s->schema, &p->arena), format_names[own],
                        format_names[s->format]);
}

static int http_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const struct plan_http *s = settings_of(n);
    const char *wrong = check_headers(p, s);

    if (!sink_name_is_valid(s->sink.name))
        wrong = "the first argument is the name of an entry of `sinks` in leat.lua, such as "
                "\"crm\"; the URL belongs in that entry";
    if (wrong == NULL && s->path != NULL)
        wrong = check_path(p, s->path);
    if (wrong == NULL)
        wrong = check_accept(s);
    if (wrong == NULL)
        wrong = check_encoding(p, s);
    if (wrong == NULL && s->sink.batch > 1)
        wrong = check_batch(p, s);
    if (wrong != NULL)
        return plan_reject(p, n->line, e, "in http: %s", wrong);
    return s->sink.reply != NULL ? plan_check_topic(p, n, s->sink.reply, e) : 0;
}

static bool is_constant(const struct plan_expr *x)
{
    return x->fn == NULL && (x->compiled == NULL || expr_is_constant(x->compiled, NULL));
}

// Checks what is known only once the expressions are compiled.
static int http_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    const struct plan_http *s = settings_of(n);

    for (int i = 0; i < s->n_headers && s->sink.batch > 1; i++)
        if (!is_constant(&s->headers[i].expr))
            return plan_reject(p, n->line, e,
                               "in http: a batch has one header %.*s for many records: remove "
                               "`batch`, or make the header a constant such as \"'shop'\"",
                               BYTES_FMT(s->headers[i].name));
    if (s->has_id && is_constant(&s->id))
        return plan_reject(p, n->line, e,
                           "in http: id is a constant, so the receiver would discard all records "
                           "but the first: use a field, as in id = \"order_id\"");
    return value_output_check_types(p, n, e);
}

// Returns whether the node receives the changes of sessions, with their deletions and their keys.
static bool gets_session_changes(const struct plan *p, const struct plan_node *n)
{
    const struct plan_node *from = &p->nodes[n->inputs[0].node];

    if (from->n_inputs != 1)
        return false;
    if (from->kind == NODE_CHANGES) {
        const struct plan_node *of = &p->nodes[from->inputs[0].node];

        return from->changes.name == NULL && of->kind == NODE_AGGREGATE &&
               of->aggregate.window.kind == WINDOW_SESSION;
    }
    return from->effects->of.key == KEY_KEPT && from->effects->of.deletions == DELETIONS_KEPT &&
           gets_session_changes(p, from);
}

// Warns if the item of a batch does not say which window it is of.
static void lint_batched_windows(struct plan *p, const struct plan_node *n)
{
    const struct plan_http *s = settings_of(n);

    if (s->sink.batch <= 1 || s->has_key)
        return;
    if (gets_session_changes(p, n))
        plan_warn(
            p, CODE("window-key-incomplete"), n->line,
            "in http: when sessions merge, sink %s gets a deletion whose key lacks window_start. "
            "Give it a key with both, as in key = \"text(id) .. '/' .. iso(window_start)\"",
            s->sink.name);
    else if (plan_follows(p, RULE_SINK_CHANGES) && join_count_window_names(p, n) > 0)
        plan_warn(p, CODE("window-key-incomplete"), n->line,
                  "in http: in the batches of sink %s, all windows of a group have one key. Give "
                  "each its own, as in key = \"text(id) .. '/' .. iso(window_start)\"",
                  s->sink.name);
}

static void http_fields(struct declaring *d)
{
    const struct plan_http *s = settings_of(d->node);

    declare_cells(d, (struct field_use){.role = ROLE_ADDRESS, .table = -1}, &type_any,
                  s->parameters, s->n_parameters);
    if (s->n_parameters == 0 && plan_sink_rekeys(d->plan, d->node))
        declare_use(d, (struct field_use){.role = ROLE_ADDRESS, .expr = &s->key, .table = -1});
    if (s->schema.type != NULL)
        declare_by_name(d, (struct field_use){.role = ROLE_OUTPUT_FIELD, .table = -1},
                        s->schema.type);
}

static void http_lint(struct plan *p, const struct plan_node *n)
{
    lint_batched_windows(p, n);
    plan_lint_sink_changes(p, n);
    if (!settings_of(n)->has_id)
        lint_equal_ids(p, n);
    schema_output_lint(p, n);
}

static const char *http_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "http[%s]", settings_of(n)->sink.name);
}

static void http_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct plan_http *s = settings_of(n);

    (void)p;
    for (size_t i = 0; i < http_count_accepted(s); i++)
        buf_printf(out, "%s%d", i == 0 ? "  accept=" : ",", (int)s->accept.array->items[i].i);
}

static const struct setting settings[] = {
    {SETTING("sink", TEXT, struct plan_http, sink.name),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The name of an entry of `sinks` in `leat.lua`."},
    {SETTING("method", CHOICE, struct plan_http, method), .choices = http_methods,
     .about = "The request's method; without it, `\"POST\"`. A `\"GET\"` has no body.",
     .example = ":http(\"crm\", { method = \"PUT\" })"},
    {SETTING("path", TEXT, struct plan_http, path),
     .about = "A path to append to the sink's URL. A segment or a value of the query such as "
              "`:id` or `:customer.id` is replaced by that field, and `:$key` by the record's "
              "key, percent-encoded. A query in the sink's URL comes first. The record is parked "
              "if such a field is nil, or if a segment would be empty, `.` or `..`. A receiver "
              "that decodes `%2F` before it routes a request must reject such values itself.",
     .example = ":http(\"crm\", { path = \"/orders/:id\" })"},
    {SETTING_ARRAY("parameters", EXPRS, struct plan_http, parameters, n_parameters),
     .flags = SETTING_DERIVED | SETTING_QUIET},
    {SETTING("key", EXPR, struct plan_http, key), .given = SETTING_PLACE(struct plan_http, has_key),
     .about = "The key within which requests are ordered; without it, the record's key. `null` "
              "sends them unordered.",
     .example = ":http(\"crm\", { key = \"customer\" })"},
    {SETTING_ARRAY("headers", COLUMNS, struct plan_http, headers, n_headers),
     .about = "An expression for each header; nil leaves it out. The record's own headers are "
              "not sent. A constant is written `\"'shop'\"`. A control character in a value "
              "parks the record. A job cannot set `Host`, `Authorization`, the headers that "
              "frame or sign the request, or those that `leat.lua` sets.",
     .example = ":http(\"crm\", { headers = { [\"X-Event\"] = \"type\" } })"},
    {SETTING("id", EXPR, struct plan_http, id), .given = SETTING_PLACE(struct plan_http, has_id),
     .about = "A business id from which the delivery's id is derived, instead of from its input "
              "record and its body. It must identify the event, because the receiver discards "
              "every later record that has it.",
     .example = ":http(\"crm\", { id = \"id\" })"},
    {SETTING("batch", INTEGER, struct plan_http, sink.batch),
     .flags = SETTING_POSITIVE | SETTING_WHEN, .fallback = 1,
     .about = "The most records in one request, up to 1,000. Above 1, the body is an array of "
              "`{id, key, data}`. A batch cannot be combined with `reply`, path parameters, "
              "computed headers, `deletions` or a body other than JSON.",
     .example = ":http(\"crm\", { batch = 100 })"},
    {SETTING("accept", VALUE, struct plan_http, accept), .flags = SETTING_WHEN, .type = "integer[]",
     .about = "The statuses besides 2xx that complete a delivery. Add 303 if the receiver "
              "reports success with it, or 404 for a repeated `DELETE`.",
     .example = ":http(\"crm\", { accept = { 402 } })"},
    {SETTING("reply", TEXT, struct plan_http, sink.reply),
     .about = "The topic to which `{id, status, headers, body, request}` is published once for "
              "each completed delivery.",
     .example = ":http(\"crm\", { reply = \"out\" })"},
    {SETTING("deletions", CHOICE, struct plan_http, sends_delete), .choices = deletion_forms,
     .about = "With `\"DELETE\"`, a deletion is a request with that method and without a body.",
     .example = ":http(\"crm\", { method = \"PUT\", path = \"/:$key\", deletions = \"DELETE\" })"},
    {SETTING("format", CHOICE, struct plan_http, format),
     .given = SETTING_PLACE(struct plan_http, has_format), .choices = format_names,
     .about = "How bodies are written. With a Protobuf schema, `\"json\"` is its JSON mapping. "
              "That mapping has lowerCamelCase names, 64-bit integers in strings and times as "
              "RFC 3339, and leaves out unknown fields. It parks a record with an `Any` whose "
              "message the schema does not import.",
     .example = ":http(\"crm\", { format = \"msgpack\" })"},
    {SETTING("schema", SCHEMA, struct plan_http, schema),
     .about = "The inline schema or the subject that every body must conform to. Bodies have no "
              "schema id. Nothing is registered, so Avro and Protobuf need a subject or a file "
              "that the receiver has too.",
     .example = ":http(\"crm\", { schema = order })"},
    {SETTING("proto", TEXT, struct plan_http, schema.proto), .flags = SETTING_OWN_HASH,
     .about = "The `.proto` file with which bodies are written as Protobuf.",
     .example = ":http(\"crm\", { proto = \"order.proto\" })"},
    {SETTING("message", TEXT, struct plan_http, schema.message), .flags = SETTING_OWN_HASH,
     .about = "The message of a Protobuf `schema` or `proto` that bodies are written as.",
     .example = ":http(\"crm\", { proto = \"order.proto\", message = \"shop.Order\" })"},
    {0},
};

const struct word word_http = {
    .name = "http",
    .about = "Sends each record to an HTTP sink: at least once, with a stable id, and in "
             "order for each key.",
    .example = ":http \"crm\"",
    .settings = settings,
    .size = sizeof(struct plan_http),
    .sink = "http",
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SINK},
    .effects = {.key = KEY_KEPT,
                .order = ORDER_IGNORED,
                .deletions = DELETIONS_SENT,
                .state = KEY_ORDER_NEEDED},
    .fields = http_fields,
    .check = http_check,
    .check_types = http_check_types,
    .lint = http_lint,
    .id = http_id,
    .details = http_details,
    .runs = &operator_http,
};
