// SPDX-License-Identifier: Apache-2.0
//
// t:raw_records(topic), which only test builds have. It gives the generated jobs of
// tests/model/laws a topic's records byte for byte, as {partition, offset, key, value, headers}.
// t:raw_records(sink, table) gives the rows that were appended in PostgreSQL, with JSON as values.
// t:raw_records("sink:NAME") gives the accepted requests as {key, path, options, value, applied}.
#include "scripts/testkit/trial_raw_records.h"

#include "runtime/base/limits.h"
#include "runtime/testkit/driver_log.h"
#include "runtime/testkit/simulated_postgres.h"
#include "runtime/testkit/simulated_receiver.h"

static void set_bytes(lua_State *L, const char *name, struct bytes s)
{
    if (bytes_is_null(s))
        return;
    lua_pushlstring(L, (const char *)s.p, s.n);
    lua_setfield(L, -2, name);
}

static void push_record(lua_State *L, int32_t partition, const struct batch_record *r,
                        struct arena *a)
{
    struct header *headers = NULL;
    int rc = batch_record_headers(r, a, &headers, NULL);

    ASSERT(rc >= 0);
    lua_newtable(L);
    lua_pushinteger(L, partition);
    lua_setfield(L, -2, "partition");
    lua_pushinteger(L, r->offset);
    lua_setfield(L, -2, "offset");
    set_bytes(L, "key", r->key);
    set_bytes(L, "value", r->value);
    lua_newtable(L);
    for (int32_t i = 0; i < r->n_headers; i++)
        set_bytes(L, (const char *)arena_copy(a, headers[i].name).p, headers[i].value);
    lua_setfield(L, -2, "headers");
}

static int push_rows(lua_State *L, const struct simulated_table *table)
{
    lua_newtable(L);
    for (size_t i = 0; i < table->n; i++) {
        lua_newtable(L);
        set_bytes(L, "value", table->rows[i]->json);
        lua_newtable(L);
        lua_setfield(L, -2, "headers");
        lua_rawseti(L, -2, (lua_Integer)i + 1);
    }
    return 1;
}

static int push_requests(lua_State *L, const struct simulated_receiver *r, const char *sink)
{
    lua_Integer n = 0;

    lua_newtable(L);
    for (size_t i = 0; i < r->n_log; i++) {
        const struct delivery *d = &r->log[i]->delivery;

        if (!r->log[i]->accepted || !bytes_eq_str(d->sink, sink))
            continue;
        lua_newtable(L);
        set_bytes(L, "key", d->key);
        set_bytes(L, "path", d->target);
        set_bytes(L, "options", d->options);
        set_bytes(L, "value", d->body);
        lua_pushinteger(L, r->log[i]->applied);
        lua_setfield(L, -2, "applied");
        lua_rawseti(L, -2, ++n);
    }
    return 1;
}

int test_raw_records(lua_State *L)
{
    struct testing *t = test_of(L);
    const char *name = luaL_checkstring(L, 2);
    const char *table = lua_tostring(L, 3);
    lua_Integer n = 0;

    test_runs(L, t);
    if (bytes_starts(bytes_str(name), BYTES_LIT(SINK_PREFIX)))
        return push_requests(L, driver_receiver(t->driver), name + strlen(SINK_PREFIX));
    if (table != NULL)
        return push_rows(L, simulated_postgres_table(driver_postgres(t->driver), name, table));

    const struct driver_topic *topic = driver_log_find(driver_topics(t->driver), name);
    lua_newtable(L);
    for (int32_t p = 0; topic != NULL && p < topic->n_parts; p++)
        for (size_t i = 0; i < topic->parts[p].n; i++) {
            struct batch_iter it;
            struct batch_record r;
            int rc = batch_iter_init(&it, topic->parts[p].batches[i].bytes, BATCH_INFLATED_MAX,
                                     &t->arena, NULL);

            ASSERT(rc == 0);
            while (batch_iter_next(&it, &r, NULL) == 1) {
                push_record(L, p, &r, &t->arena);
                lua_rawseti(L, -2, ++n);
            }
        }
    return 1;
}
