// SPDX-License-Identifier: Apache-2.0
//
// http "sink": a transactional outbox for HTTP requests. Each record becomes a delivery, which
// commits with the step and is sent later (engine/http_delivery.h).
//
// This operator is where a record's data enters a request, so the guards are here. A record
// supplies only whole path segments and header values, and is parked if one of them could be read
// as anything else.
#include "operators/operators.h"
#include "operators/support/equal_ids.h"
#include "operators/support/cells.h"
#include "operators/support/sink_changes.h"

#include <ctype.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/http_escape.h"
#include "runtime/engine/delivery.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/record/passthrough_token.h"

enum { METHOD_POST, METHOD_PUT, METHOD_PATCH, METHOD_DELETE, METHOD_GET };
enum { ACCEPT_MAX = 64 };

static const char *const methods[] = {"POST", "PUT", "PATCH", "DELETE", "GET", NULL};

struct http {
    union {
        struct operator op;
        struct sink_changes changes; // begins with the operator
    };
    struct buf path, options, body; // those of the current record
    struct buf text;                // the text of one value
    size_t first_line;              // the length of the part of `options` that all records share
    bool rekeys;                    // whether `key` identifies a row
};

static const struct plan_http *settings_of(const struct plan_node *n)
{
    return n->settings;
}

static size_t count_accepted(const struct plan_http *s)
{
    return s->accept.type == VALUE_ARRAY ? s->accept.array->n : 0;
}

// Removes and returns the next segment of a path, without its "/".
static struct bytes next_segment(const char **path)
{
    struct bytes segment = bytes_of(*path + 1, strcspn(*path + 1, "/"));

    *path += 1 + segment.n;
    return segment;
}

static bool is_parameter(struct bytes segment)
{
    return bytes_starts(segment, BYTES_LIT(":"));
}

// --- the request of a record ---

// Evaluates an expression to the text of a scalar, as it was written; BYTES_NULL for nil. The text
// is valid until the next call.
static int eval_text(struct http *h, const struct plan_expr *x, struct event *ev, struct bytes *out,
                     struct err *e)
{
    struct value v;
    int rc = operator_eval_token(&h->op, x, ev, &v, e);

    *out = BYTES_NULL;
    if (rc != 0 || value_is_nil(&v))
        return rc;
    struct value written = token_is_typed(&v) ? token_parts(&v).written : v, forced = written;

    if (value_is_object(&v) || value_is_array(&v))
        return err_set(e, LEAT_ETYPE, "expected a string or a number, not %s", value_type_name(&v));
    if (value_force(&forced, run_arena(h->op.run), NULL) == 0 &&
        (forced.type == VALUE_TEXT || forced.type == VALUE_BYTES)) {
        *out = forced.s.n > 0 ? forced.s : BYTES_LIT("");
        return 0;
    }
    buf_clear(&h->text);
    rc = value_write_json(&written, &h->text, e);
    if (rc != 0)
        return rc;
    bool is_quoted = h->text.p[0] == '"'; // as a decimal is

    *out = is_quoted ? bytes_of(h->text.p + 1, h->text.n - 2) : buf_bytes(&h->text);
    return 0;
}

static int add_parameter(struct http *h, const struct plan_expr *x, struct event *ev, struct err *e)
{
    struct bytes text;
    int rc = eval_text(h, x, ev, &text, e);

    if (rc != 0)
        return rc;
    if (bytes_is_null(text))
        return err_set(e, LEAT_ETYPE, "the value is nil%s",
                       value_is_nil(&ev->view.root) ? ": a tombstone has only :$key" : "");
    // The two switches are deliberate bugs for tests.
    if ((text.n == 0 || bytes_eq_str(text, ".") || bytes_eq_str(text, "..")) &&
        !fail_switch("http_allows_dot_segments"))
        return err_set(e, LEAT_ETYPE, "\"%.*s\" would send the request to another path",
                       BYTES_FMT(text));
    if (text.n <= HTTP_PATH_BYTES_MAX && fail_switch("http_keeps_slashes"))
        buf_append_bytes(&h->path, text);
    else if (text.n <= HTTP_PATH_BYTES_MAX)
        http_escape(text, &h->path);
    if (text.n > HTTP_PATH_BYTES_MAX || h->path.n > HTTP_PATH_BYTES_MAX)
        return err_set(e, LEAT_EBUDGET, "the path would have more than %d bytes",
                       HTTP_PATH_BYTES_MAX);
    return 0;
}

static int build_path(struct http *h, struct event *ev, struct err *e)
{
    const struct plan_http *s = settings_of(h->op.node);
    const struct plan_field *parameter = s->parameters;

    buf_clear(&h->path);
    for (const char *rest = s->path; rest != NULL && *rest != 0;) {
        struct bytes segment = next_segment(&rest);

        buf_append_byte(&h->path, '/');
        if (!is_parameter(segment)) {
            buf_append_bytes(&h->path, segment);
            continue;
        }
        ASSERT(parameter < s->parameters + s->n_parameters);
        int rc = add_parameter(h, &parameter++->expr, ev, e);
        if (rc != 0)
            return err_wrap(e, rc, "path parameter %.*s", BYTES_FMT(segment));
    }
    return 0;
}

static int add_header(struct http *h, const struct plan_field *f, struct event *ev, struct err *e)
{
    struct bytes text;
    int rc = eval_text(h, &f->expr, ev, &text, e);

    if (rc != 0 || bytes_is_null(text))
        return rc;
    if (text.n > HTTP_HEADER_BYTES_MAX)
        return err_set(e, LEAT_EBUDGET, "the value has %zu bytes, and the limit is %d", text.n,
                       HTTP_HEADER_BYTES_MAX);
    if (!http_header_value_is_valid(text) && !fail_switch("http_allows_line_breaks"))
        return err_set(e, LEAT_ETYPE, "the value has a control character, such as a line break");
    buf_printf(&h->options, "%.*s: %.*s\n", BYTES_FMT(f->name), BYTES_FMT(text));
    return 0;
}

static int build_options(struct http *h, struct event *ev, struct err *e)
{
    const struct plan_http *s = settings_of(h->op.node);

    h->options.n = h->first_line;
    for (int i = 0; i < s->n_headers; i++) {
        int rc = add_header(h, &s->headers[i], ev, e);

        if (rc != 0)
            return err_wrap(e, rc, "header %.*s", BYTES_FMT(s->headers[i].name));
    }
    return 0;
}

// Gives the record as JSON. A JSON record that nothing has changed keeps its bytes.
static int build_body(struct http *h, const struct event *ev, struct bytes *out, struct err *e)
{
    *out = value_is_nil(&ev->view.root) ? BYTES_LIT("null") : ev->view.raw;
    if (value_is_nil(&ev->view.root) || (!bytes_is_null(*out) && ev->view.format == FORMAT_JSON))
        return 0;
    buf_clear(&h->body);
    int rc = value_write_json(&ev->view.root, &h->body, e);

    *out = buf_bytes(&h->body);
    return rc;
}

// Gives the unit of ordering. A computed key must not be nil, or the record would lose its order.
// The default is $key and not key_raw, so all windows of a key keep their order.
static int find_key(struct http *h, struct event *ev, struct value *key, struct err *e)
{
    const struct plan_http *s = settings_of(h->op.node);
    bool is_computed = s->has_key && (s->key.text != NULL || s->key.fn != NULL);
    int rc = 0;

    *key = ev->key;
    if (s->has_key)
        rc = key_eval(&h->op, &s->key, ev, key, e);
    if (rc != 0)
        return err_wrap(e, rc, "key");
    if (is_computed && value_is_nil(key))
        return err_set(e, LEAT_EKEY, "the key for sink %s is nil", s->sink.name);
    if (!value_is_object(key))
        return 0;
    buf_clear(&h->text); // a key with a schema can be an object, which has no other bytes
    rc = value_write_json(key, &h->text, e);
    *key = value_text(arena_copy(run_arena(h->op.run), buf_bytes(&h->text)));
    return rc;
}

static int find_business_id(struct http *h, struct event *ev, struct bytes *out, struct err *e)
{
    int rc = eval_text(h, &settings_of(h->op.node)->id, ev, out, e);

    if (rc == 0 && out->n == 0)
        rc = err_set(e, LEAT_EKEY, "the value is nil or empty");
    return rc != 0 ? err_wrap(e, rc, "id") : 0;
}

// Tests whether the change takes its id from the option `id`. A derived change does not, since the
// receiver would discard it as a repeat. Nor does a row's deletion for which `id` has no value.
static bool has_business_id(struct http *h, struct event *ev)
{
    struct bytes id;

    if (!settings_of(h->op.node)->has_id || h->changes.is_derived)
        return false;
    return !h->op.node->on_changelog || !value_is_nil(&ev->view.root) ||
           find_business_id(h, ev, &id, &(struct err){0}) == 0;
}

static int http_send(struct operator *o, struct event *ev, struct err *e)
{
    struct http *h = (struct http *)o;
    struct event before, *row = event_or_old(o, ev, &before);
    struct value key;
    struct delivery_new d = {.key = &key};
    int rc = find_key(h, row, &key, e);

    if (rc == 0 && !value_is_nil(&key)) // a parked record blocks the later ones of this key
        operator_touch(o, &key, TOUCH_ORDER | TOUCH_STRICT);
    if (rc == 0)
        rc = build_path(h, row, e);
    if (rc == 0)
        rc = build_options(h, ev, e);
    if (rc == 0)
        rc = build_body(h, ev, &d.body, e);
    if (rc == 0 && has_business_id(h, ev))
        rc = find_business_id(h, ev, &d.business_id, e);
    if (rc != 0)
        return rc;
    d.target = h->path.n > 0 ? buf_bytes(&h->path) : BYTES_LIT("");
    d.options = buf_bytes(&h->options);
    return run_deliver(o->run, o->node, ev, &d, e);
}

static int http_address(struct operator *o, struct event *ev, struct bytes *target,
                        struct value *key, struct err *e)
{
    struct http *h = (struct http *)o;
    struct event before, *row = event_or_old(o, ev, &before);
    int rc = find_key(h, row, key, e);

    if (rc == 0 && !value_is_nil(key))
        operator_touch(o, key, TOUCH_ORDER | TOUCH_STRICT);
    if (rc == 0)
        rc = build_path(h, row, e);
    if (!h->rekeys)
        *key = ev->key;
    *target = h->path.n > 0 ? buf_bytes(&h->path) : BYTES_LIT("");
    return rc;
}

static const struct sink_renderer renderer = {.address = http_address, .send = http_send};

static int http_open(struct operator *o, struct err *e)
{
    struct http *h = (struct http *)o;
    const struct plan_http *s = settings_of(o->node);

    h->rekeys = plan_sink_rekeys(run_plan(o->run), o->node);
    buf_append_str(&h->options, methods[s->method]);
    for (size_t i = 0; i < count_accepted(s); i++)
        buf_printf(&h->options, " %d", (int)s->accept.array->items[i].i);
    if (s->n_parameters > 0)
        buf_append_str(&h->options, HTTP_OWN_PATH);
    buf_append_byte(&h->options, '\n');
    h->first_line = h->options.n;
    return sink_changes_open(o, &renderer, e);
}

static void http_close(struct operator *o)
{
    struct http *h = (struct http *)o;

    sink_changes_close(o);
    buf_deinit(&h->path);
    buf_deinit(&h->options);
    buf_deinit(&h->body);
    buf_deinit(&h->text);
}

static const struct operator_type operator_http = {
    .size = sizeof(struct http),
    .open = http_open,
    .process = sink_changes_process,
    .row = sink_changes_row,
    .list = sink_changes_list,
    .warning = sink_changes_warning,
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
static const char *check_path(struct plan *p, const char *path)
{
    if (path[0] != '/' || strlen(path) > HTTP_PATH_BYTES_MAX)
        return "path must begin with \"/\", as in \"/orders/:id\"; the host is in leat.lua";
    if (strpbrk(path, "?#") != NULL)
        return "path cannot have a query or a fragment: put a query into the sink's URL";
    while (*path != 0) {
        struct bytes segment = next_segment(&path);

        if (looks_like_parameter(segment))
            return arena_printf(&p->arena,
                                "\"%.*s\" is not a path parameter: a whole segment must name a "
                                "field, as in \"/orders/:id\". Compute that field with :set, or "
                                "percent-encode the character if it is meant literally",
                                BYTES_FMT(segment));
        if (!http_segment_is_valid(segment) || (segment.n == 0 && *path != 0))
            return arena_printf(&p->arena,
                                "\"%.*s\" is not a valid path segment: it must not be empty, \".\" "
                                "or \"..\", and special characters must be percent-encoded",
                                BYTES_FMT(segment));
    }
    return NULL;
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
    size_t n = count_accepted(s);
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
    return NULL;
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
    return 0;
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

// Warns if a request does not say which session it deletes.
static void lint_session_deletions(struct plan *p, const struct plan_node *n)
{
    const struct plan_http *s = settings_of(n);

    if (s->n_parameters == 0 && !s->has_key && gets_session_changes(p, n))
        plan_warn(p, n->line,
                  "in http: when sessions merge, sink %s gets a deletion whose key lacks "
                  "window_start. Give it a key with both, as in key = \"text(id) .. '/' .. "
                  "iso(window_start)\" (law 4)",
                  s->sink.name);
}

static void http_fields(struct declaring *d)
{
    const struct plan_http *s = settings_of(d->node);

    declare_cells(d, (struct field_use){.role = ROLE_ADDRESS, .table = -1}, &type_any,
                  s->parameters, s->n_parameters);
    if (s->n_parameters == 0 && plan_sink_has_row_key(d->node))
        declare_use(d, (struct field_use){.role = ROLE_ADDRESS, .expr = &s->key, .table = -1});
}

static void http_lint(struct plan *p, const struct plan_node *n)
{
    lint_session_deletions(p, n);
    plan_lint_sink_changes(p, n);
    if (!settings_of(n)->has_id)
        lint_equal_ids(p, n);
}

static const char *http_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "http[%s]", settings_of(n)->sink.name);
}

static void http_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct plan_http *s = settings_of(n);

    (void)p;
    for (size_t i = 0; i < count_accepted(s); i++)
        buf_printf(out, "%s%d", i == 0 ? "  accept=" : ",", (int)s->accept.array->items[i].i);
}

static const struct setting settings[] = {
    {SETTING("sink", TEXT, struct plan_http, sink.name),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The name of an entry of `sinks` in `leat.lua`."},
    {SETTING("method", CHOICE, struct plan_http, method), .choices = methods,
     .about = "The request's method; without it, `\"POST\"`. A `\"GET\"` has no body.",
     .example = ":http(\"crm\", { method = \"PUT\" })"},
    {SETTING("path", TEXT, struct plan_http, path),
     .about = "A path to append to the sink's URL. A segment `:name` is replaced by that field, "
              "and `:$key` by the record's key, percent-encoded.",
     .example = ":http(\"crm\", { path = \"/orders/:id\" })"},
    {SETTING_ARRAY("parameters", EXPRS, struct plan_http, parameters, n_parameters),
     .flags = SETTING_DERIVED | SETTING_QUIET},
    {SETTING("key", EXPR, struct plan_http, key), .given = SETTING_PLACE(struct plan_http, has_key),
     .about = "The key within which requests are ordered; without it, the record's key. `null` "
              "sends them unordered.",
     .example = ":http(\"crm\", { key = \"customer\" })"},
    {SETTING_ARRAY("headers", COLUMNS, struct plan_http, headers, n_headers),
     .about = "An expression for each header; nil leaves it out. The record's own headers are not "
              "sent.",
     .example = ":http(\"crm\", { headers = { [\"X-Event\"] = \"type\" } })"},
    {SETTING("id", EXPR, struct plan_http, id), .given = SETTING_PLACE(struct plan_http, has_id),
     .about = "A business id from which the delivery's id is derived, instead of from its input "
              "record and its body.",
     .example = ":http(\"crm\", { id = \"id\" })"},
    {SETTING("batch", INTEGER, struct plan_http, sink.batch),
     .flags = SETTING_POSITIVE | SETTING_WHEN, .fallback = 1,
     .about = "The most records in one request, up to 1,000. Above 1, the body is an array of "
              "`{id, key, data}`.",
     .example = ":http(\"crm\", { batch = 100 })"},
    {SETTING("accept", VALUE, struct plan_http, accept), .flags = SETTING_WHEN, .type = "integer[]",
     .about = "The statuses besides 2xx that complete a delivery.",
     .example = ":http(\"crm\", { accept = { 402 } })"},
    {SETTING("reply", TEXT, struct plan_http, sink.reply),
     .about = "The topic to which `{id, status, headers, body, request}` is published once for "
              "each completed delivery.",
     .example = ":http(\"crm\", { reply = \"out\" })"},
    {0},
};

const struct word word_http = {
    .name = "http",
    .about = "Sends each record as JSON to an HTTP sink: at least once, with a stable id, and in "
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
