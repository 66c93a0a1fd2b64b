// SPDX-License-Identifier: Apache-2.0
//
// Stubbing and verification of HTTP sinks in a job's tests: t:respond scripts the simulated
// receiver, and t:requests compares what it has received.
#include "runtime/base/datetime.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/record/json_put.h"
#include "scripts/sandbox/values.h"
#include "scripts/testkit/testing.h"

// Returns the name at index 2. With a misspelt one, a test that expects nothing would pass.
static const char *check_sink(lua_State *L, struct testing *t, const char *word)
{
    struct suggestion near = {.name = luaL_checkstring(L, 2)};

    for (int i = 0; i < t->plan->n_nodes; i++) {
        const struct plan_http *http = plan_node_http(&t->plan->nodes[i]);

        if (http != NULL && strcmp(http->sink.name, near.name) == 0)
            return http->sink.name;
        if (http != NULL)
            suggest(&near, http->sink.name);
    }
    luaL_error(L, "%s: the job has no :http \"%s\"%s", word, near.name, suggest_text(&near));
    UNREACHABLE("luaL_error returned");
}

// --- t:respond ---

static int take_status(lua_State *L, int i)
{
    lua_Integer status = lua_isinteger(L, i) ? lua_tointeger(L, i) : 0;

    if (status < 200 || status > 599)
        luaL_error(L, "t:respond: a response is a status from 200 to 599, \"timeout\", "
                      "\"refused\", or a table such as { status = 402, body = { ... } }");
    return (int)status;
}

// Converts the value on top of the stack. A string is sent as it is, and anything else as JSON.
static struct bytes take_body(lua_State *L, struct testing *t)
{
    struct buf json = BUF_EMPTY;
    struct err e = {0};
    struct value v;

    value_take(L, lua_gettop(L), &t->arena, &v);
    if (v.type == VALUE_MISSING || v.type == VALUE_TEXT || v.type == VALUE_BYTES)
        return v.type == VALUE_MISSING ? BYTES_NULL : v.s;
    int rc = value_write_json(&v, &json, &e);
    struct bytes body = arena_move(&t->arena, &json);

    if (rc != 0)
        luaL_error(L, "t:respond: body: %s", e.text);
    return body;
}

// Converts the table on top of the stack to header lines.
static void take_headers(lua_State *L, struct testing *t, struct http_response *r)
{
    const char *lines = "";
    struct value v;
    int64_t seconds;

    value_take(L, lua_gettop(L), &t->arena, &v);
    if (v.type != VALUE_MISSING && v.type != VALUE_OBJECT)
        luaL_error(L, "t:respond: headers must map names to strings");
    for (size_t i = 0; v.type == VALUE_OBJECT && i < v.object->n; i++) {
        struct bytes name = v.object->names[i];
        const struct value *x = &v.object->values[i];

        if (x->type != VALUE_TEXT || !http_header_name_is_valid(name) ||
            !http_header_value_is_valid(x->s))
            luaL_error(L, "t:respond: headers must map valid names to strings of one line");
        lines = arena_printf(&t->arena, "%s%.*s: %.*s\n", lines, BYTES_FMT(name), BYTES_FMT(x->s));
        if (!bytes_eq_nocase(name, "Retry-After"))
            continue;
        if (number_parse_int(x->s, &seconds) != 0 || seconds < 0 || seconds > INT32_MAX)
            luaL_error(L, "t:respond: in a test, Retry-After must be a number of seconds");
        r->retry_after_ms = seconds * 1000;
    }
    r->head = bytes_str(lines);
}

static void take_table(lua_State *L, struct testing *t, int i, struct scripted_response *out)
{
    static const char *const known[] = {"status", "body", "headers", "after"};

    test_options(L, i, "t:respond", known, ARRAY_LEN(known));
    out->response.status = lua_getfield(L, i, "status") == LUA_TNIL ? 200 : take_status(L, -1);
    (void)lua_getfield(L, i, "body");
    out->response.body = take_body(L, t);
    (void)lua_getfield(L, i, "headers");
    take_headers(L, t, &out->response);
    if (lua_getfield(L, i, "after") != LUA_TNIL &&
        (lua_type(L, -1) != LUA_TSTRING || duration_parse(lua_bytes(L, -1), &out->after_ms) != 0))
        luaL_error(L, "t:respond: after must be a duration, such as \"5s\"");
}

static struct scripted_response take_response(lua_State *L, struct testing *t, int i)
{
    struct scripted_response r = {0};
    struct bytes word = lua_type(L, i) == LUA_TSTRING ? lua_bytes(L, i) : BYTES_NULL;

    if (bytes_eq_str(word, "timeout")) {
        r.after_ms = SINK_TIMEOUT_MS_DEFAULT;
        r.response.body =
            bytes_str(arena_printf(&t->arena, "no response within %d ms", SINK_TIMEOUT_MS_DEFAULT));
    } else if (bytes_eq_str(word, "refused")) {
        r.response.body = BYTES_LIT("cannot connect: Connection refused");
    } else if (lua_istable(L, i)) {
        take_table(L, t, i, &r);
    } else {
        r.response.status = take_status(L, i);
    }
    return r;
}

int test_respond(lua_State *L)
{
    struct testing *t = test_of(L);
    const char *sink = check_sink(L, t, "t:respond");
    lua_Integer n = lua_istable(L, 3) ? (lua_Integer)lua_rawlen(L, 3) : 0;

    if (n == 0)
        return luaL_error(L, "t:respond: expected a list of responses, as in { 503, 200 }");
    for (lua_Integer i = 1; i <= n; i++) {
        lua_settop(L, 3);
        (void)lua_rawgeti(L, 3, i);
        struct scripted_response r = take_response(L, t, 4);

        r.sink = sink;
        response_script_add(&t->responses, &r);
    }
    return 0;
}

// --- t:requests ---

static void put_received(struct buf *out, const struct received *x)
{
    json_put_open(out, NULL, '{');
    http_put_request(out, &x->delivery);
    http_put_key(out, x->delivery.key);
    json_put_int(out, "attempts", x->attempts);
    json_put_count(out, "status", x->status != 0 ? x->status : -1);
    json_put_int(out, "batch", (int64_t)x->batch);
    json_put_text(out, "id", x->delivery.id);
    json_put_close(out, '}');
}

// Lists what the sink has received since the last call, and gives the shard of each item.
static struct value take_received(lua_State *L, struct testing *t, const char *sink, int **shards)
{
    struct simulated_receiver *r = driver_receiver(t->driver);
    struct value_array *list = arena_alloc(&t->arena, sizeof *list);
    struct err e = {0};

    *list = (struct value_array){0, arena_alloc(&t->arena, (r->n_log + 1) * sizeof *list->items)};
    *shards = arena_alloc(&t->arena, (r->n_log + 1) * sizeof **shards);
    for (size_t i = 0; i < r->n_log; i++) {
        struct buf json = BUF_EMPTY;

        if (r->log[i]->is_checked || !bytes_eq_str(r->log[i]->delivery.sink, sink))
            continue;
        r->log[i]->is_checked = true;
        put_received(&json, r->log[i]);
        (*shards)[list->n] = r->log[i]->shard;
        if (value_decode(FORMAT_JSON, arena_move(&t->arena, &json), &t->arena,
                         &list->items[list->n++], &e) != 0)
            test_fails(L, t, "a request", e.text);
    }
    return (struct value){.type = VALUE_ARRAY, .array = list};
}

int test_requests(lua_State *L)
{
    struct testing *t = test_observes(L);
    const char *sink = check_sink(L, t, "t:requests");
    struct value want;
    int *shards;

    test_take_list(L, t, 3, "t:requests", &want);
    struct value got = take_received(L, t, sink, &shards);

    got = test_interleave(t, &want, &got, shards, test_matches);
    const char *diff = test_diff(t, &want, &got, test_matches);

    if (diff != NULL)
        test_fails(L, t, arena_printf(&t->arena, "requests to \"%s\"", sink),
                   arena_printf(&t->arena, "%s%s", diff, test_hint(t)));
    return 0;
}
