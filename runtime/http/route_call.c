// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/route_call.h"

#include <poll.h>
#include <strings.h>

#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/http/pagination_cursor.h"
#include "runtime/http/confirmed_responses.h"
#include "runtime/http/http_internal.h"
#include "runtime/record/json_get.h"

enum { LIMIT_DEFAULT = 100, LIMIT_MAX = 1000 };

static const char *const type_names[] = {[HTTP_TEXT] = "a string",    [HTTP_INT] = "an integer",
                                         [HTTP_NUMBER] = "a number",  [HTTP_BOOL] = "true or false",
                                         [HTTP_OBJECT] = "an object", [HTTP_ARRAY] = "an array",
                                         [HTTP_ANY] = "any value"};

// --- headers and connection ---

const char *http_header(const struct http_call *c, const char *name)
{
    if (request_of(c)->origin != NULL)
        return origin_header(request_of(c)->origin, name);
    return c->server->mhd.lookup_connection_value(request_of(c)->connection, MHD_HEADER_KIND, name);
}

bool socket_is_closed(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1, 0) > 0;
}

bool http_abandoned(const struct http_call *c)
{
    const struct request *r = request_of(c);

    return c->server->stopping ||
           (r->origin != NULL ? origin_is_closed(r->origin) : socket_is_closed(r->fd));
}

bool call_is_read(const struct http_call *c)
{
    return strcmp(c->verb, "GET") == 0 || strcmp(c->verb, "HEAD") == 0;
}

// Media types are case-insensitive and may be followed by parameters.
bool call_has_type(const struct http_call *c, const char *t)
{
    const char *type = http_header(c, "Content-Type");

    if (type == NULL || strncasecmp(type, t, strlen(t)) != 0)
        return false;
    type += strlen(t);
    type += strspn(type, " \t");
    return *type == 0 || *type == ';';
}

// --- reading fields ---

struct bytes call_find_arg(const struct http_call *c, const char *name)
{
    for (size_t i = 0; i < c->n_args; i++)
        if (bytes_eq_str(c->names[i], name))
            return c->texts[i];
    return BYTES_NULL;
}

// Converts a query parameter to a value of `type`. If it does not parse, it stays a string.
static struct value arg_value(struct bytes text, enum http_type type)
{
    int64_t i;
    double f;

    if (type == HTTP_INT && number_parse_int(text, &i) == 0)
        return value_int(i);
    if (type == HTTP_NUMBER && number_parse_float(text, &f) == 0)
        return value_float(f);
    if (type == HTTP_BOOL && (text.n == 0 || bytes_eq_str(text, "true") || bytes_eq_str(text, "1")))
        return value_bool(true);
    if (type == HTTP_BOOL && (bytes_eq_str(text, "false") || bytes_eq_str(text, "0")))
        return value_bool(false);
    return value_text(text);
}

struct value http_member(struct http_call *c, const char *name)
{
    return json_get(&c->body, name, &c->arena);
}

static struct value field_value(struct http_call *c, const char *name, enum http_type type)
{
    struct bytes text = call_find_arg(c, name);

    return bytes_is_null(text) ? http_member(c, name) : arg_value(text, type);
}

const char *http_text(struct http_call *c, const char *name)
{
    struct value v = field_value(c, name, HTTP_TEXT);

    if (v.type != VALUE_TEXT)
        return NULL;
    return v.s.n > 0 ? (const char *)arena_copy(&c->arena, v.s).p : "";
}

struct bytes http_after(const struct http_call *c)
{
    return call_find_arg(c, "after");
}

int64_t http_int(struct http_call *c, const char *name, int64_t fallback)
{
    struct value v = field_value(c, name, HTTP_INT);

    return v.type == VALUE_INT ? v.i : fallback;
}

bool http_bool(struct http_call *c, const char *name)
{
    struct value v = field_value(c, name, HTTP_BOOL);

    return v.type == VALUE_BOOL && v.b;
}

// --- checking fields ---

// How an error response names the place of a bad input: a query parameter or a body field.
struct field_location {
    const char *noun, *code;
};

static const struct field_location in_query = {"parameter", "parameter"},
                                   in_body = {"field", "body"};

static bool is_of_type(const struct value *v, enum http_type type)
{
    switch (type) {
    case HTTP_TEXT:
        return v->type == VALUE_TEXT;
    case HTTP_INT:
        return v->type == VALUE_INT;
    case HTTP_NUMBER:
        return v->type == VALUE_INT || v->type == VALUE_FLOAT;
    case HTTP_BOOL:
        return v->type == VALUE_BOOL;
    case HTTP_OBJECT:
        return value_is_object(v);
    case HTTP_ARRAY:
        return value_is_array(v);
    case HTTP_ANY:
        break;
    }
    return true;
}

static const struct http_field *field_named(const struct http_field *fields, struct bytes name)
{
    for (; fields->name != NULL; fields++)
        if (bytes_eq_str(name, fields->name))
            return fields;
    return NULL;
}

bool route_has_field(const struct http_route *r, const char *name)
{
    return field_named(r->params, bytes_str(name)) != NULL ||
           field_named(r->members, bytes_str(name)) != NULL;
}

bool route_names_job(const struct http_route *r)
{
    return route_has_field(r, "job") || strstr(r->path, "/:job") != NULL ||
           strstr(r->path, "/*job") != NULL;
}

bool route_takes_shard(const struct http_route *r)
{
    return r->shards != HTTP_SHARDS_JOB && route_names_job(r);
}

static bool check_name(struct http_call *c, const struct field_location *place,
                       const struct http_field *fields, struct bytes name)
{
    struct suggestion s = {0};

    if (field_named(fields, name) != NULL)
        return true;
    s.name = arena_printf(&c->arena, "%.*s", (int)(name.n < 100 ? name.n : 100), name.p);
    for (; fields->name != NULL; fields++)
        suggest(&s, fields->name);
    http_answer_problem(&c->answer, 400, place->code, "unknown %s \"%s\"%s", place->noun, s.name,
                        suggest_text(&s));
    return false;
}

static bool check_value(struct http_call *c, const struct field_location *place,
                        const struct http_field *f, struct value v)
{
    if (f->need == HTTP_OPTIONAL && value_is_nil(&v))
        return true;
    if (v.type == VALUE_MISSING)
        http_answer_problem(&c->answer, 400, place->code, "%s %s is missing (%s)", place->noun,
                            f->name, type_names[f->type]);
    else if (!is_of_type(&v, f->type))
        http_answer_problem(&c->answer, 400, place->code, "%s %s must be %s", place->noun, f->name,
                            type_names[f->type]);
    return !c->answer.problem;
}

bool http_check_object(struct http_call *c, const struct value *object,
                       const struct http_field *fields)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    struct err e;
    int rc = 0;

    if (value_is_object(object)) {
        value_iter_init(&it, object, &c->arena);
        while ((rc = value_iter_next(&it, &name, &v, &e)) == 1)
            if (!check_name(c, &in_body, fields, name))
                return false;
    } else if (!value_is_nil(object)) {
        rc = err_set(&e, LEAT_ETYPE, "expected an object, not %s", value_type_name(object));
    }
    if (rc < 0) {
        http_answer_problem(&c->answer, 400, in_body.code, "in the body: %s", e.text);
        return false;
    }
    for (; fields->name != NULL; fields++)
        if (!check_value(c, &in_body, fields, json_get(object, fields->name, &c->arena)))
            return false;
    return true;
}

void http_route_params(const struct http_route *r, struct http_field out[HTTP_PARAMS_MAX])
{
    static const struct http_field paging[] = {
        {"limit", HTTP_INT, "the maximum number of items: 1 to 1000, by default 100",
         HTTP_OPTIONAL},
        {"after", HTTP_TEXT, "the `next` of the previous page", HTTP_OPTIONAL},
        SPREADSHEET_PARAM};
    size_t n = 0;

    for (; r->params[n].name != NULL; n++)
        out[n] = r->params[n];
    if (route_takes_shard(r) && !route_has_field(r, "shard"))
        out[n++] = (struct http_field){"shard", HTTP_INT,
                                       r->shards == HTTP_SHARDS_ONE
                                           ? "the shard, which a job with shards requires"
                                           : "only this shard of a job with shards",
                                       HTTP_OPTIONAL};
    for (size_t i = 0; r->list && i < ARRAY_LEN(paging); i++)
        if (field_named(r->params, bytes_str(paging[i].name)) == NULL)
            out[n++] = paging[i];
    out[n] = (struct http_field){0};
}

// Rejects a parameter that is repeated with a different value, which would be silently ignored.
static bool check_once(struct http_call *c, size_t i)
{
    if (bytes_eq(c->texts[i], call_find_arg(c, (const char *)c->names[i].p)))
        return true;
    http_answer_problem(&c->answer, 400, in_query.code, "parameter %.*s is given twice",
                        BYTES_FMT(c->names[i]));
    return false;
}

static bool check_params(struct http_call *c, size_t n_in_path)
{
    struct http_field fields[HTTP_PARAMS_MAX];
    int64_t limit = c->route->list ? http_int(c, "limit", LIMIT_DEFAULT) : LIMIT_DEFAULT;

    http_route_params(c->route, fields);
    for (size_t i = n_in_path; i < c->n_args; i++)
        if (!check_name(c, &in_query, fields, c->names[i]) || !check_once(c, i))
            return false;
    for (const struct http_field *f = fields; f->name != NULL; f++)
        if (!check_value(c, &in_query, f, field_value(c, f->name, f->type)))
            return false;
    if (limit < 1 || limit > LIMIT_MAX)
        http_answer_problem(&c->answer, 400, in_query.code,
                            "parameter limit must be between 1 and %d", LIMIT_MAX);
    c->limit = (size_t)limit;
    return !c->answer.problem;
}

static bool check_body(struct http_call *c)
{
    struct err e;

    if (c->route->raw_body || (c->route->uploads && !call_has_type(c, "application/json")))
        return true;
    if (c->raw.n > 0 && value_decode(FORMAT_JSON, c->raw, &c->arena, &c->body, &e) != 0) {
        http_answer_problem(&c->answer, 400, in_body.code, "the body is not JSON: %s", e.text);
        return false;
    }
    if (value_is_object(&c->body))
        c->body =
            json_split(&c->body, arena_alloc(&c->arena, sizeof(struct json_fields)), &c->arena);
    return http_check_object(c, &c->body, c->route->members);
}

// Returns whether a parameter is valid UTF-8 without a NUL, which would truncate it in C.
static bool is_text(struct bytes value)
{
    return bytes_is_utf8(value) && (value.n == 0 || memchr(value.p, 0, value.n) == NULL);
}

static enum MHD_Result collect_arg(void *cls, enum MHD_ValueKind kind, const char *name,
                                   size_t name_size, const char *value, size_t value_size)
{
    struct http_call *c = cls;
    struct bytes text = value != NULL ? bytes_of(value, value_size) : BYTES_LIT("");

    (void)kind, (void)name_size;
    if (!is_text(text))
        http_answer_problem(&c->answer, 400, in_query.code,
                            "parameter %s is not valid UTF-8, or contains a NUL", name);
    if (strcmp(name, "min_position") == 0) {
        c->min_position = text;
        return MHD_YES;
    }
    if (c->n_args == HTTP_ARGS_MAX) {
        http_answer_problem(
            &c->answer, 400, in_query.code,
            "a request may have at most %d parameters: pass a list as one JSON value",
            HTTP_ARGS_MAX);
        return MHD_NO;
    }
    c->names[c->n_args] = bytes_str(name);
    if (c->route != NULL && c->route->list && strcmp(name, "after") == 0)
        text = http_cursor_read(text, &c->arena);
    c->texts[c->n_args++] = text;
    return MHD_YES;
}

struct bytes call_take_arg(struct http_call *c, const struct plan_query *q, const char *name)
{
    for (int i = 0; q != NULL && i < q->n_params; i++)
        if (strcmp(q->params[i].name, name) == 0)
            return BYTES_NULL;
    for (size_t i = 0; i < c->n_args; i++) {
        struct bytes text = c->texts[i];

        if (!bytes_eq_str(c->names[i], name))
            continue;
        c->n_args--;
        memmove(&c->names[i], &c->names[i + 1], (c->n_args - i) * sizeof *c->names);
        memmove(&c->texts[i], &c->texts[i + 1], (c->n_args - i) * sizeof *c->texts);
        return text;
    }
    return BYTES_NULL;
}

bool call_take_spreadsheet(struct http_call *c, const struct plan_query *q)
{
    static const struct http_field field = SPREADSHEET_PARAM;
    struct bytes text = call_take_arg(c, q, field.name);
    struct value v = bytes_is_null(text) ? value_bool(false) : arg_value(text, HTTP_BOOL);

    if (v.type == VALUE_BOOL && v.b)
        c->format = HTTP_SPREADSHEET;
    return check_value(c, &in_query, &field, v);
}

void call_each_parameter(struct http_call *c, MHD_KeyValueIteratorN visit, void *arg)
{
    struct request *r = request_of(c);

    if (r->origin != NULL)
        origin_each_parameter(r, visit, arg);
    else
        mhd_of(r)->get_connection_values_n(r->connection, MHD_GET_ARGUMENT_KIND, visit, arg);
}

static bool is_lenient(const struct http_route *r)
{
    return r->unversioned || r->asset;
}

bool call_prepare(struct http_call *c, const struct route_match *m)
{
    c->min_position = bytes_str(http_header(c, "Leat-Min-Position"));
    c->raw = buf_bytes(&request_of(c)->body);
    c->body = VALUE_OF_MISSING;
    c->n_claims = 0;
    for (c->n_args = 0; c->n_args < m->n; c->n_args++) {
        c->names[c->n_args] = m->params[c->n_args].name;
        c->texts[c->n_args] = arena_copy(&c->arena, m->params[c->n_args].text);
    }
    if (c->route != NULL && is_lenient(c->route) && c->route->params[0].name == NULL &&
        !route_takes_shard(c->route))
        return true;
    call_each_parameter(c, collect_arg, c);
    if (c->answer.problem || c->route == NULL || is_lenient(c->route))
        return !c->answer.problem;
    return http_call_take_confirmed(c, NULL) && check_params(c, m->n) &&
           call_take_spreadsheet(c, NULL) && check_body(c);
}
