// SPDX-License-Identifier: Apache-2.0
//
// The test methods for entities: t:given adds past events, and t:command sends a command and checks
// its result.
#include "scripts/testkit/trial_entities.h"

#include "runtime/base/err_tag.h"
#include "runtime/base/suggest.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/command_caller.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/type_tags.h"
#include "runtime/testkit/driver_log.h"
#include "scripts/sandbox/values.h"

enum { STATUS_INVALID = 400, STATUS_DENIED = 403 };

static const struct plan_commands *commands_of(lua_State *L, struct testing *t, const char *word)
{
    const struct plan_commands *all = plan_commands(t->plan);

    if (all == NULL)
        luaL_error(L, "%s: the job has no entity", word);
    test_not_in_batch(L, t, word);
    test_runs(L, t);
    return all;
}

static int64_t end_of(struct testing *t, const char *topic)
{
    return driver_log_topic(driver_topics(t->driver), topic, 0)->parts[0].end;
}

// Returns the act that sends a record now, without its value.
static struct act send_act(struct testing *t, const char *topic, struct bytes key)
{
    int64_t now = driver_now(t->driver);

    return (struct act){
        .kind = ACT_SEND, .topic = topic, .ms = now, .record = {.key = key, .timestamp = now}};
}

// --- t:given ---

static struct bytes event_text(lua_State *L, struct testing *t, struct bytes id, int64_t version,
                               const struct value *given)
{
    struct bytes type = json_get_bytes(given, "type", &t->arena);
    struct value data = VALUE_OF_MISSING;
    struct buf out = BUF_EMPTY;
    struct err e = {0};
    int rc = 0;

    if (type.n == 0 || value_member_token(given, BYTES_LIT("data"), &t->arena, &data, NULL) != 0 ||
        value_count_present(given) > (value_is_nil(&data) ? 1U : 2U))
        luaL_error(L, "t:given: an event is { type = \"Name\", data = { ... } }");
    json_put_open(&out, NULL, '{');
    json_put_text(&out, "entity", lua_tostring(L, 2));
    json_put_bytes(&out, "id", id);
    json_put_int(&out, "version", version);
    json_put_bytes(&out, "type", type);
    json_put_name(&out, "data");
    if (value_is_nil(&data) || (value_is_array(&data) && value_count(&data) == 0))
        buf_append_str(&out, "{}");
    else
        rc = value_write_json(&data, &out, &e);
    json_put_close(&out, '}');

    struct bytes text = arena_move(&t->arena, &out);
    if (rc != 0)
        luaL_error(L, "t:given: %s", e.text);
    return text;
}

static struct bytes event_tags(struct testing *t, const struct value *given)
{
    struct value data = json_get(given, "data", &t->arena);

    return value_is_object(&data) ? type_tags_of(&data, &t->arena) : BYTES_LIT("{}");
}

int test_given(lua_State *L)
{
    struct testing *t = test_of(L);
    const char *topic = commands_of(L, t, "t:given")->events_topic;
    struct bytes entity = bytes_str(luaL_checkstring(L, 2));
    struct bytes id = bytes_str(arena_strdup(&t->arena, luaL_checkstring(L, 3)));
    struct buf state = BUF_EMPTY;
    struct err e = {0};
    int64_t version = 0;

    luaL_checktype(L, 4, LUA_TTABLE);
    luaL_argcheck(L, lua_rawlen(L, 4) > 0, 4, "a list of events");
    int rc = job_entity_state(driver_job(t->driver), entity, id, &version, &state, &e);
    buf_deinit(&state);
    if (rc != 0)
        return luaL_error(L, "t:given: %s", e.text);
    for (lua_Integer i = 1; !t->stopped && lua_rawgeti(L, 4, i) != LUA_TNIL; i++, lua_pop(L, 1)) {
        // The events are numbered like the job's own, so that they may follow those of commands.
        struct header *headers = arena_alloc(&t->arena, 2 * sizeof *headers);
        struct act act = send_act(t, topic, id);
        struct value given;

        value_take(L, -1, &t->arena, &given);
        headers[0].name = BYTES_LIT(EVENT_HEADER_SEQUENCE);
        headers[0].value = bytes_str(
            arena_printf(&t->arena, "%s:%lld", t->plan->job, (long long)end_of(t, topic)));
        act.record.value = event_text(L, t, id, ++version, &given);
        headers[1] = (struct header){BYTES_LIT(EVENT_HEADER_TYPES), event_tags(t, &given)};
        act.record.headers = headers;
        act.record.n_headers = plan_follows(t->plan, RULE_EVENT_TYPES) ? 2 : 1;
        test_perform(L, t, &act);
    }
    return 0;
}

// --- t:command ---

static const struct plan_command *find_command(lua_State *L, const struct plan_commands *all)
{
    struct suggestion s = {.name = luaL_checkstring(L, 2)};
    const struct plan_command *found = plan_command_find(all, bytes_str(s.name));

    for (int i = 0; i < all->n; i++)
        suggest(&s, all->items[i].name);
    if (found == NULL)
        luaL_error(L, "t:command: the job has no command '%s'%s", s.name, suggest_text(&s));
    return found;
}

static void take_options(lua_State *L, struct testing *t, struct entity_command *c,
                         struct value *claims)
{
    static const char *const known[] = {"version", "key", "user", "claims"};

    c->version = COMMAND_VERSION_NONE;
    c->key = bytes_str(arena_printf(&t->arena, "test-%zu", t->acts.n));
    if (lua_isnil(L, 5))
        return;
    test_options(L, 5, "t:command", known, ARRAY_LEN(known));
    if (lua_getfield(L, 5, "key") != LUA_TNIL)
        c->key = bytes_str(arena_strdup(&t->arena, luaL_checkstring(L, -1)));
    if (lua_getfield(L, 5, "user") != LUA_TNIL)
        c->user = bytes_str(arena_strdup(&t->arena, luaL_checkstring(L, -1)));
    *claims = test_claims(L, t, 5, "t:command");
    if (!value_is_nil(claims) && !bytes_is_null(c->user))
        luaL_error(L, "t:command: the claim sub names the user, so omit the option user");
    if (!value_is_nil(claims))
        c->user = bytes_str(arena_printf(&t->arena, END_USER_PREFIX "%s",
                                         json_get_text(claims, "sub", "", &t->arena)));
    if (lua_getfield(L, 5, "version") == LUA_TSTRING && strcmp(lua_tostring(L, -1), "*") == 0)
        c->version = COMMAND_VERSION_ANY;
    else if (lua_isinteger(L, -1) && lua_tointeger(L, -1) >= 0)
        c->version = lua_tointeger(L, -1);
    else if (!lua_isnil(L, -1))
        luaL_error(L, "t:command: version must be an integer or \"*\"");
}

// Sends the command as the HTTP route does, and looks up its result.
static struct command_result submit(lua_State *L, struct testing *t, const char *topic,
                                    struct entity_command *c, const struct value *claims)
{
    struct command_result result = {.status = (enum command_status)STATUS_INVALID};
    struct buf value = BUF_EMPTY;
    struct err e = {0};
    int rc = value_is_nil(claims) ? 0 : command_add_claims(c, claims, &t->arena, &e);

    if (rc == 0)
        rc = command_validate(c, &t->arena, &e);

    struct act act = send_act(t, topic, c->id);

    if (rc == 0)
        rc = command_write(c, &value, &e);
    act.record.value = arena_move(&t->arena, &value);
    if (rc != 0) {
        if (e.tag == ERR_TAG_DENIED)
            result.status = (enum command_status)STATUS_DENIED;
        result.detail = bytes_str(arena_strdup(&t->arena, e.text));
        return result;
    }

    struct command_lookup q = {.user = c->user,
                               .key = c->key,
                               .has_fingerprint = true,
                               .fingerprint = command_fingerprint(c, &t->arena),
                               .offset = end_of(t, topic),
                               .now = driver_now(t->driver)};
    struct header *mark = arena_alloc(&t->arena, sizeof *mark);
    *mark = (struct header){BYTES_LIT(COMMAND_HEADER_REQUEST), bytes_str(topic)};
    act.record.headers = mark;
    act.record.n_headers = 1;
    act.idempotent = true;
    test_perform(L, t, &act);
    test_runs(L, t);

    struct store *s = driver_store(t->driver);
    if (s->results->find(s, &q, &t->arena, &result, &e) != 0)
        test_fails(L, t, "t:command", e.text);
    // A repeat of this or an earlier command would change the offset of what is parked.
    for (size_t i = 0; i < t->acts.n && s->ops->park_count(s) > 0; i++)
        t->acts.items[i].idempotent = false;
    return result;
}

static struct value result_value(struct testing *t, const struct command_result *r)
{
    struct buf out = BUF_EMPTY;
    struct value v = VALUE_OF_NULL;

    json_put_open(&out, NULL, '{');
    json_put_int(&out, "status", r->status);
    if (!bytes_is_null(r->code))
        json_put_bytes(&out, "code", r->code);
    if (!bytes_is_null(r->detail))
        json_put_bytes(&out, "detail", r->detail);
    command_result_put_columns(r, &out);
    if (!bytes_is_null(r->id)) {
        json_put_bytes(&out, "id", r->id);
        json_put_int(&out, "version", r->version);
    }
    json_put_raw(&out, "events", r->events.n > 0 ? r->events : BYTES_LIT("[]"));
    json_put_close(&out, '}');
    if (value_decode(FORMAT_JSON, arena_move(&t->arena, &out), &t->arena, &v, NULL) != 0)
        v = VALUE_OF_NULL;
    return v;
}

// Matches like test_matches, but the status is 200 unless given, and all events must be listed.
static bool result_matches(struct testing *t, const struct value *want, const struct value *got)
{
    struct value events = json_get(want, "events", &t->arena);
    struct value all = json_get(got, "events", &t->arena);

    return json_get_int(want, "status", COMMAND_ACCEPTED, &t->arena) ==
               json_get_int(got, "status", 0, &t->arena) &&
           (value_is_nil(&events) || value_count(&events) == value_count(&all));
}

static void check_result(lua_State *L, struct testing *t, struct value *got)
{
    static const char *const known[] = {"status",  "code",   "detail", "id",
                                        "version", "events", "columns"};
    struct buf text = BUF_EMPTY;
    struct value want;

    if (lua_isnil(L, 4)) {
        lua_newtable(L);
        lua_replace(L, 4);
    }
    test_options(L, 4, "the result in t:command", known, ARRAY_LEN(known));
    value_take(L, 4, &t->arena, &want);
    if (result_matches(t, &want, got) && (value_count(&want) == 0 || test_matches(t, &want, got)))
        return;
    buf_append_str(&text, "expected ");
    if (json_get(&want, "status", &t->arena).type == VALUE_MISSING)
        buf_append_str(&text, value_count(&want) > 0 ? "status 200 and " : "status 200");
    if (value_count(&want) > 0 && value_write_json(&want, &text, NULL) != 0)
        buf_append_str(&text, "another result");
    buf_append_str(&text, ", got ");
    if (value_write_json(got, &text, NULL) != 0)
        buf_append_str(&text, "another result");
    test_differs(L, t, arena_printf(&t->arena, "command %s", lua_tostring(L, 2)),
                 (const char *)arena_move(&t->arena, &text).p);
}

int test_command(lua_State *L)
{
    struct testing *t = test_of(L);
    const struct plan_commands *all = commands_of(L, t, "t:command");
    struct entity_command c = {.declared = find_command(L, all)};
    struct value claims = VALUE_OF_MISSING;

    lua_settop(L, 5);
    value_take(L, 3, &t->arena, &c.params);
    take_options(L, t, &c, &claims);

    struct command_result result = submit(L, t, all->commands_topic, &c, &claims);
    struct value got = result_value(t, &result);
    test_note(L, t, &(struct act){.kind = ACT_OBSERVE});
    check_result(L, t, &got);
    if (result.status == COMMAND_FAILED)
        test_parked_checked(t);
    value_push_copy(L, &got, &t->arena);
    return 1;
}
