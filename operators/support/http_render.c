// SPDX-License-Identifier: Apache-2.0
#include "operators/support/http_render.h"

#include <sha2.h>

#include "operators/join.h"
#include "operators/support/cells.h"
#include "operators/support/value_output.h"
#include "runtime/base/bytes_split.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hex.h"
#include "runtime/base/http_escape.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/protobuf/pb_json.h"

enum { KEY_HEADER_BYTES_MAX = 1024 }; // servers commonly allow 8 KiB for all headers

const char *const http_methods[] = {"POST", "PUT", "PATCH", "DELETE", "GET", NULL};

// --- the path ---

// Evaluates an expression to the text of a scalar, as it was written; BYTES_NULL for nil. The text
// is valid until the next call.
static int eval_text(struct http_renderer *h, const struct plan_expr *x, struct event *ev,
                     struct bytes *out, struct err *e)
{
    struct value v;
    int rc = operator_eval_token(h->op, x, ev, &v, e);

    *out = BYTES_NULL;
    if (rc != 0 || value_is_nil(&v))
        return rc;
    struct value written = token_is_typed(&v) ? token_parts(&v).written : v, forced = written;

    if (value_is_object(&v) || value_is_array(&v))
        return err_set(e, LEAT_ETYPE, "expected a string or a number, not %s", value_type_name(&v));
    if (value_force(&forced, run_arena(h->op->run), NULL) == 0 &&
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

static int add_parameter(struct http_renderer *h, const struct plan_expr *x, bool in_query,
                         struct event *ev, struct err *e)
{
    struct bytes text;
    int rc = eval_text(h, x, ev, &text, e);

    if (rc != 0)
        return rc;
    if (bytes_is_null(text))
        return err_set(e, LEAT_ETYPE, "the value is nil%s",
                       value_is_nil(&ev->view.root) ? ": a tombstone has only :$key" : "");
    // The two switches are deliberate bugs for tests.
    if (!in_query && (text.n == 0 || bytes_eq_str(text, ".") || bytes_eq_str(text, "..")) &&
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

static int add_query(struct http_renderer *h, struct bytes rest, const struct plan_field *parameter,
                     struct event *ev, struct err *e)
{
    for (uint8_t separator = '?'; !bytes_is_null(rest); separator = '&') {
        struct bytes pair = bytes_take_until(&rest, '&'), value = pair;

        (void)bytes_take_until(&value, '=');
        buf_append_byte(&h->path, separator);
        buf_append(&h->path, pair.p, pair.n - (http_is_parameter(value) ? value.n : 0));
        if (!http_is_parameter(value))
            continue;
        ASSERT(parameter < h->settings->parameters + h->settings->n_parameters);
        int rc = add_parameter(h, &parameter++->expr, true, ev, e);
        if (rc != 0)
            return err_wrap(e, rc, "query parameter %.*s", BYTES_FMT(value));
    }
    return 0;
}

static int build_path(struct http_renderer *h, struct event *ev, struct err *e)
{
    const struct plan_http *s = h->settings;
    const struct plan_field *parameter = s->parameters;
    const char *rest = s->path != NULL ? s->path : "";

    buf_clear(&h->path);
    while (*rest == '/') {
        struct bytes segment = http_next_segment(&rest);

        buf_append_byte(&h->path, '/');
        if (!http_is_parameter(segment)) {
            buf_append_bytes(&h->path, segment);
            continue;
        }
        ASSERT(parameter < s->parameters + s->n_parameters);
        int rc = add_parameter(h, &parameter++->expr, false, ev, e);
        if (rc != 0)
            return err_wrap(e, rc, "path parameter %.*s", BYTES_FMT(segment));
    }
    return *rest == '?' ? add_query(h, bytes_str(rest + 1), parameter, ev, e) : 0;
}

// --- the headers ---

// Tests whether the expression reads fields, and nothing by which it could recognize a deletion.
static bool reads_only_fields(const struct plan_expr *x)
{
    return x->compiled != NULL && !expr_reads_old(x->compiled) && !expr_reads_meta(x->compiled);
}

// A deletion takes a header from its old row, `row`, only if it cannot compute the header itself.
static int add_header(struct http_renderer *h, const struct plan_field *f, struct event *ev,
                      struct event *row, struct err *e)
{
    struct bytes text;
    int rc = eval_text(h, &f->expr, ev, &text, e);

    if (row != ev && h->gets_changes &&
        (rc == LEAT_ETYPE || rc == LEAT_ELUA ||
         (rc == 0 && bytes_is_null(text) && reads_only_fields(&f->expr)))) {
        err_clear(e);
        rc = eval_text(h, &f->expr, row, &text, e);
    }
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

static int build_options(struct http_renderer *h, int method, struct event *ev, struct event *row,
                         struct err *e)
{
    const struct plan_http *s = h->settings;

    buf_clear(&h->options);
    buf_append_str(&h->options, http_methods[method]);
    buf_append_bytes(&h->options, buf_bytes(&h->words));
    for (int i = 0; i < s->n_headers; i++) {
        int rc = add_header(h, &s->headers[i], ev, row, e);

        if (rc != 0)
            return err_wrap(e, rc, "header %.*s", BYTES_FMT(s->headers[i].name));
    }
    return 0;
}

// Returns the bytes of a scalar key, the JSON of a composite one, and BYTES_NULL for none.
static struct bytes key_text(struct http_renderer *h, const struct value *key)
{
    if (key->type == VALUE_TEXT || key->type == VALUE_BYTES)
        return key->s.n > 0 ? key->s : BYTES_LIT("");
    buf_clear(&h->text);
    if (value_is_nil(key) ||
        (value_is_array(key) || value_is_object(key) ? value_write_json(key, &h->text, NULL)
                                                     : value_key_bytes(key, &h->text, NULL)) != 0)
        return BYTES_NULL;
    return arena_copy(run_arena(h->op->run), buf_bytes(&h->text));
}

// Adds a key, percent-encoded. A long one is replaced by its hash, whose colon no encoded key has.
static void add_key(struct http_renderer *h, const char *name, struct bytes key)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];

    if (bytes_is_null(key))
        return;
    buf_append_str(&h->options, name);
    size_t start = h->options.n;

    http_escape(key, &h->options);
    if (h->options.n - start > KEY_HEADER_BYTES_MAX) {
        SHA2_CTX sha;

        SHA256Init(&sha);
        SHA256Update(&sha, key.p, key.n);
        SHA256Final(digest, &sha);
        h->options.n = start;
        buf_append_str(&h->options, "sha256:");
        hex_append(bytes_of(digest, sizeof digest), &h->options);
    }
    buf_append_byte(&h->options, '\n');
}

static void describe_change(struct http_renderer *h, const struct event *ev)
{
    struct value window; // the group and the window's start, as :to publishes them
    bool is_window =
        h->gets_windows && ev->key_raw.n > 0 &&
        value_decode(FORMAT_MSGPACK, ev->key_raw, run_arena(h->op->run), &window, NULL) == 0 &&
        value_is_array(&window);
    struct bytes own = key_text(h, is_window ? &window : &ev->key);
    struct bytes key = h->settings->has_key && !value_is_nil(&h->key) ? key_text(h, &h->key) : own;

    buf_append_str(&h->options, value_is_nil(&ev->view.root) ? HTTP_OPERATION ": delete\n"
                                                             : HTTP_OPERATION ": upsert\n");
    add_key(h, HTTP_KEY ": ", key);
    if (!bytes_eq(key, own))
        add_key(h, HTTP_RECORD_KEY ": ", own);
}

// --- the body ---

enum format http_format(const struct plan_http *s)
{
    return s->has_format || s->schema.subject == NULL ? s->format
                                                      : schema_format(s->schema.subject->schema);
}

const char *http_content_type(enum format f)
{
    static const char *const types[FORMAT_PROTOBUF + 1] = {
        [FORMAT_MSGPACK] = "application/vnd.msgpack",
        [FORMAT_TEXT] = "text/plain; charset=utf-8",
        [FORMAT_BYTES] = "application/octet-stream",
        [FORMAT_AVRO] = "avro/binary",
        [FORMAT_PROTOBUF] = "application/x-protobuf"};

    return types[f];
}

// Gives the body, and adds its Content-Type.
static int build_body(struct http_renderer *h, struct event *ev, struct bytes *out, struct err *e)
{
    const struct plan_subject *subject = h->settings->schema.subject;
    enum format f = http_format(h->settings);

    if (h->keeps_plain && !bytes_is_null(ev->view.raw) &&
        (ev->view.format == FORMAT_TEXT || ev->view.format == FORMAT_BYTES))
        f = ev->view.format;
    if (http_content_type(f) != NULL)
        buf_printf(&h->options, "Content-Type: %s\n", http_content_type(f));
    if (value_is_nil(&ev->view.root)) {
        *out = http_content_type(f) != NULL ? BYTES_LIT("") : BYTES_LIT("null");
        return 0;
    }
    int rc = value_output(h->op, ev, &f, &h->body, out, e);
    if (rc != 0 || f != FORMAT_JSON || subject == NULL ||
        subject->schema->source.kind != SCHEMA_PROTOBUF)
        return rc;

    struct bytes message = arena_copy(run_arena(h->op->run), *out);
    buf_clear(&h->body);
    rc = pb_json_write(subject->schema, message, run_arena(h->op->run), &h->body, e);
    *out = buf_bytes(&h->body);
    return rc;
}

// --- the delivery ---

// Gives the unit of ordering. A computed key must not be nil, or the record would lose its order.
// The default is $key and not key_raw, so all windows of a key keep their order.
static int find_key(struct http_renderer *h, struct event *ev, struct value *key, struct err *e)
{
    const struct plan_http *s = h->settings;
    bool is_computed = s->has_key && (s->key.text != NULL || s->key.fn != NULL);
    int rc = 0;

    *key = ev->key;
    if (s->has_key)
        rc = key_eval(h->op, &s->key, ev, key, e);
    if (rc != 0)
        return err_wrap(e, rc, "key");
    if (is_computed && value_is_nil(key))
        return err_set(e, LEAT_EKEY, "the key for sink %s is nil", s->sink.name);
    if (!value_is_object(key))
        return 0;
    buf_clear(&h->text); // a key with a schema can be an object, which has no other bytes
    rc = value_write_json(key, &h->text, e);
    *key = value_text(arena_copy(run_arena(h->op->run), buf_bytes(&h->text)));
    return rc;
}

static int find_business_id(struct http_renderer *h, struct event *ev, struct bytes *out,
                            struct err *e)
{
    int rc = eval_text(h, &h->settings->id, ev, out, e);

    if (rc == 0 && out->n == 0)
        rc = err_set(e, LEAT_EKEY, "the value is nil or empty");
    return rc != 0 ? err_wrap(e, rc, "id") : 0;
}

static int build_request(struct http_renderer *h, struct event *ev, struct event *row,
                         struct delivery_new *out, struct err *e)
{
    bool is_delete = h->settings->sends_delete && value_is_nil(&ev->view.root);
    int rc = build_path(h, row, e);

    *out = (struct delivery_new){.key = &h->key, .body = BYTES_LIT("")};
    if (rc == 0)
        rc = build_options(h, is_delete ? METHOD_DELETE : h->settings->method, ev, row, e);
    if (rc == 0 && (value_is_nil(&ev->view.root) ? h->describes_deletions : h->describes_upserts))
        describe_change(h, ev);
    if (rc == 0 && !is_delete)
        rc = build_body(h, ev, &out->body, e);
    out->target = h->path.n > 0 ? buf_bytes(&h->path) : BYTES_LIT("");
    out->options = buf_bytes(&h->options);
    return rc;
}

int http_render(struct http_renderer *h, struct event *ev, struct delivery_new *out, struct err *e)
{
    struct event before, *row = event_or_old(h->op, ev, &before);
    int rc = find_key(h, row, &h->key, e);

    return rc != 0 ? rc : build_request(h, ev, row, out, e);
}

int http_address(struct http_renderer *h, struct event *ev, struct bytes *path, struct value *key,
                 struct err *e)
{
    struct event before, *row = event_or_old(h->op, ev, &before);
    int rc = find_key(h, row, key, e);

    if (rc == 0 && !value_is_nil(key))
        operator_touch(h->op, key, TOUCH_ORDER | TOUCH_STRICT);
    if (rc == 0)
        rc = build_path(h, row, e);
    *path = h->path.n > 0 ? buf_bytes(&h->path) : BYTES_LIT("");
    return rc;
}

// Tests whether the change takes its id from the option `id`. A row's deletion for which `id` has
// no value does not.
static bool has_business_id(struct http_renderer *h, struct event *ev)
{
    struct bytes id;

    return h->settings->has_id &&
           (!h->op->node->on_changelog || !h->gets_changes || !value_is_nil(&ev->view.root) ||
            find_business_id(h, ev, &id, &(struct err){0}) == 0);
}

int http_deliver(struct http_renderer *h, struct event *ev, bool is_derived, struct err *e)
{
    struct operator *o = h->op;
    struct event before, *row = event_or_old(o, ev, &before);
    struct delivery_new d;
    int rc = find_key(h, row, &h->key, e);

    if (rc == 0 && !value_is_nil(&h->key)) // a parked record blocks the later ones of this key
        operator_touch(o, &h->key, TOUCH_ORDER | TOUCH_STRICT);
    if (rc == 0)
        rc = build_request(h, ev, row, &d, e);
    if (rc == 0 && !is_derived && has_business_id(h, ev))
        rc = find_business_id(h, ev, &d.business_id, e);
    if (rc != 0)
        return rc;
    record_writer_append(&h->record, ev, d.body, run_arena(o->run), &h->options);
    d.options = buf_bytes(&h->options);
    return run_deliver(o->run, o->node, ev, &d, e);
}

void http_renderer_init(struct http_renderer *h, struct operator *o)
{
    const struct plan_http *s = o->node->settings;
    bool has_rule = plan_follows(run_plan(o->run), RULE_HTTP_BODIES);
    bool gets_changes = plan_sink_syncs_rows(run_plan(o->run), o->node);
    // A retraction is of one row, and others may remain at its path.
    bool path_names_row =
        !o->node->retracts && s->n_parameters > 0 && plan_sink_has_row_key(o->node);

    // Without the rule, keys are disclosed only where a receiver needs them to apply a deletion.
    *h = (struct http_renderer){
        .op = o,
        .settings = s,
        .gets_changes = gets_changes,
        .describes_deletions = s->sink.batch <= 1 && gets_changes && (has_rule || !path_names_row),
        .keeps_plain = s->sink.batch <= 1 && !plan_http_has_encoding(s) && has_rule};
    h->gets_windows = join_count_window_names(run_plan(o->run), o->node) > 0;
    for (const struct plan_field *f = s->headers; f != NULL && f < s->headers + s->n_headers; f++)
        if (bytes_eq_nocase(f->name, HTTP_OPERATION) || bytes_eq_nocase(f->name, HTTP_KEY) ||
            bytes_eq_nocase(f->name, HTTP_RECORD_KEY))
            h->describes_deletions = false;
    h->describes_upserts =
        h->describes_deletions && (has_rule || plan_sink_follows_rows(run_plan(o->run), o->node));
    for (size_t i = 0; i < http_count_accepted(s); i++)
        buf_printf(&h->words, " %d", (int)s->accept.array->items[i].i);
    buf_printf(&h->words, "%s%s\n", s->sends_delete ? HTTP_SENDS_DELETE : "",
               s->n_parameters > 0 ? HTTP_OWN_PATH : "");
    record_writer_init(&h->record, run_plan(o->run), o->node);
}

void http_renderer_deinit(struct http_renderer *h)
{
    buf_deinit(&h->words);
    buf_deinit(&h->path);
    buf_deinit(&h->options);
    buf_deinit(&h->body);
    buf_deinit(&h->text);
    buf_deinit(&h->record.scratch);
}
