// SPDX-License-Identifier: Apache-2.0
//
// The userdata holds the bytes directly. Its methods are those of the string library, which accepts
// it wherever it accepts a string (lib_string.c).
#include "scripts/sandbox/lua_binary_userdata.h"

#include "runtime/expr/operand_fields.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "scripts/sandbox/equality_bytecode_patch.h"

enum { CUT_ALONE_MAX = 3, TEXT_PER_CUT = 2 };

static void binary_push(lua_State *L, struct bytes s)
{
    void *p;

    if (!host_of(L)->binary) {
        host_of(L)->binary = true;
        equality_patch_enable(L);
    }
    p = lua_newuserdatauv(L, s.n, 0);
    if (s.n > 0)
        memcpy(p, s.p, s.n);
    host_push_key(L, KEY_BINARY_META);
    lua_setmetatable(L, -2);
}

bool binary_get(lua_State *L, int i, struct bytes *out)
{
    bool ours;

    if (lua_type(L, i) != LUA_TUSERDATA || !lua_getmetatable(L, i))
        return false;
    host_push_key(L, KEY_BINARY_META);
    ours = lua_rawequal(L, -1, -2);
    lua_pop(L, 2);
    if (ours)
        *out = bytes_of(lua_touserdata(L, i), lua_rawlen(L, i));
    return ours;
}

void binary_wrap(lua_State *L)
{
    binary_push(L, lua_bytes(L, -1));
    lua_remove(L, -2);
}

bool binary_arguments(lua_State *L)
{
    struct bytes s;
    bool any = false;

    for (int i = lua_gettop(L); i > 0; i--) {
        if (!binary_get(L, i, &s))
            continue;
        lua_pushlstring(L, (const char *)s.p, s.n);
        lua_replace(L, i);
        any = true;
    }
    return any;
}

// --- converting strings to values ---

// Returns whether the bytes are text except for truncated UTF-8 characters.
static bool is_cut_text(struct bytes s)
{
    size_t chars = 0, cuts = 0;
    bool in_cut = false;

    for (size_t at = 0; at < s.n;) {
        uint8_t first = s.p[at];
        uint32_t c = bytes_utf8_next(s, &at);
        if (c != BYTES_NO_CHARACTER) {
            if (c < ' ' && c != '\n' && c != '\r' && c != '\t')
                return false;
            chars++;
            in_cut = false;
            continue;
        }
        if (first >= 0xf5 || first == 0xc0 || first == 0xc1) // never valid in UTF-8
            return false;
        cuts += !in_cut;
        in_cut = true;
    }
    return chars >= TEXT_PER_CUT * cuts || s.n <= CUT_ALONE_MAX;
}

// Returns a copy with one U+FFFD for each run of invalid UTF-8 bytes.
static struct bytes repaired(struct bytes s, struct arena *a)
{
    uint8_t *to = arena_alloc(a, 3 * s.n + 1);
    bool replaced = false;
    size_t n = 0;

    for (size_t at = 0; at < s.n;) {
        size_t from = at;
        if (bytes_utf8_next(s, &at) != BYTES_NO_CHARACTER) {
            memcpy(to + n, s.p + from, at - from);
            n += at - from;
            replaced = false;
        } else if (!replaced) {
            n += bytes_utf8_put(0xfffd, to + n);
            replaced = true;
        }
    }
    return bytes_of(to, n);
}

void binary_take_string(struct bytes s, struct arena *a, struct value *out)
{
    out->type = VALUE_TEXT;
    if (bytes_is_utf8(s)) {
        out->s = arena_copy(a, s);
    } else if (is_cut_text(s)) {
        out->s = repaired(s, a);
    } else {
        out->type = VALUE_BYTES;
        out->s = arena_copy(a, s);
    }
}

// --- bytes as strings, in jobs without RULE_BINARY_KEYS ---

// The results of existing jobs depend on exactly this list, even on a word in a comment.
bool binary_legacy_has_words(struct bytes source)
{
    static const char *const words[] = {"msgpack",  "bytes",    "blob",    "BLOB",
                                        "pack",     "require",  "avro",    "schema",
                                        "protobuf", ".proto\"", ".proto'", ".proto]"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (memmem(source.p, source.n, words[i], strlen(words[i])) != NULL)
            return true;
    return false;
}

static bool has_bytes(const struct type *t)
{
    if (t == NULL)
        return false;
    for (size_t i = 0; t->kind == TYPE_OBJECT && i < t->n_fields; i++)
        if (has_bytes(t->fields[i].type))
            return true;
    return type_is_bytes(t) || (t->kind == TYPE_ARRAY && has_bytes(t->element));
}

// A database, and any format but JSON and text, declares its types outside of the job.
static bool source_has_bytes(const struct plan_source *s)
{
    return s->postgres.address != NULL || s->debezium.on || has_bytes(s->schema.type) ||
           (s->format != FORMAT_JSON && s->format != FORMAT_TEXT);
}

bool binary_is_declared(const struct plan *p)
{
    for (const struct plan_table *t = p->tables; t < p->tables + p->n_tables; t++)
        if (!t->generated && has_bytes(t->row))
            return true;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && source_has_bytes(&n->source))
            return true;
    return false;
}

struct untyped_search {
    struct plan *plan;
    struct name_set *found;
};

// The name of a binary column stays typed, since a function may read that column too.
static void add_untyped(const struct untyped_search *s, struct bytes name)
{
    const struct name_set old = *s->found;
    size_t at = 0;

    if (bytes_is_null(name) || name_set_has(&old, name))
        return;
    for (const struct plan_table *t = s->plan->tables; t < s->plan->tables + s->plan->n_tables; t++)
        if (t->row != NULL && has_bytes(type_member(t->row, name)))
            return;

    struct bytes *names = arena_alloc(&s->plan->arena, (old.n + 1) * sizeof *names);
    for (size_t i = 0; i < old.n; i++) {
        bool is_before = bytes_cmp(old.names[i], name) < 0;

        names[is_before ? i : i + 1] = old.names[i];
        at += is_before;
    }
    names[at] = name;
    *s->found = (struct name_set){names, old.n + 1, old.is_open};
}

static void add_untyped_moves(void *arg, const struct fn_facts *facts)
{
    const struct untyped_search *s = arg;

    for (const struct fn_move *m = facts->moves; m < facts->moves + facts->n_moves; m++)
        if (m->may_be_key || (m->kind == MOVE_FIELD && name_set_has(s->found, m->from)))
            add_untyped(s, m->to);
}

static bool may_be_untyped(const struct untyped_search *s, const struct expr *x)
{
    for (int i = 0; i < expr_paths(x); i++)
        if (name_set_has(s->found, expr_field(x, i)))
            return true;
    return expr_names_meta(x, "$key") || expr_names_meta(x, "$header") || expr_calls(x, "unhex") ||
           expr_calls(x, "unbase64");
}

// A view or a generated table may have bytes under any type.
static bool reads_typed_bytes(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < p->n_tables; i++) {
        const struct plan_table *t = &p->tables[i];

        if (plan_node_uses(n, i, TABLE_READS | TABLE_WATCH | TABLE_FN_UNKNOWN) &&
            (t->generated || t->select != NULL || has_bytes(t->row)))
            return true;
    }
    return n->kind == NODE_SOURCE && source_has_bytes(&n->source);
}

const struct name_set *binary_untyped_fields(struct plan *p, const struct plan_node *n)
{
    struct untyped_search s = {p, arena_zalloc(&p->arena, sizeof *s.found)};

    s.found->is_open = true;
    for (struct plan_node *from = p->nodes; from <= n; from++) {
        const struct node_effects *x = from->effects;

        if (!plan_reaches(p, (int)(from - p->nodes), (int)(n - p->nodes)))
            continue;
        if (reads_typed_bytes(p, from))
            s.found->is_open = false;
        for (const struct field_write *f = x->writes; f < x->writes + x->n_writes; f++)
            if (f->expr != NULL && f->expr->compiled != NULL &&
                may_be_untyped(&s, f->expr->compiled))
                add_untyped(&s, f->name);
        fn_facts_of_node(from, add_untyped_moves, &s);
    }
    return s.found;
}

// Adds the string on top of the stack to KEY_RAW.
static void note_raw_string(lua_State *L)
{
    struct host *h = host_of(L);

    luaL_checkstack(L, 3, "too deep");
    if (h->raw_call != h->generation + 1) {
        lua_newtable(L);
        host_set_key(L, KEY_RAW);
        h->raw_call = h->generation + 1;
    }
    host_push_key(L, KEY_RAW);
    lua_pushvalue(L, -2);
    lua_pushboolean(L, true);
    lua_rawset(L, -3);
    lua_pop(L, 1);
}

bool binary_is_raw_string(lua_State *L, int i)
{
    if (host_of(L)->raw_call != host_of(L)->generation + 1)
        return false;
    luaL_checkstack(L, 3, "too deep");
    lua_pushvalue(L, i);
    host_push_key(L, KEY_RAW);
    lua_insert(L, -2);

    bool is_raw = lua_rawget(L, -2) != LUA_TNIL;
    lua_pop(L, 2);
    return is_raw;
}

// The edition is not known while the file itself runs, and a second run must give the same values.
void binary_push_untyped(lua_State *L, struct bytes s)
{
    const struct host *h = host_of(L);

    if (!h->lacks_binary_words ||
        (!h->loading && h->plan != NULL && plan_follows(h->plan, RULE_BINARY_KEYS))) {
        binary_push(L, s);
        return;
    }
    lua_pushlstring(L, s.n > 0 ? (const char *)s.p : "", s.n);
    if (!bytes_is_utf8(s) && is_cut_text(s))
        note_raw_string(L);
}

void binary_push_field(lua_State *L, struct bytes name, struct bytes s)
{
    const struct host *h = host_of(L);
    const struct name_set *untyped = h->call != NULL ? h->untyped_fields : NULL;

    if (h->has_typed_bytes && (untyped == NULL || !name_set_may_have(untyped, name)))
        binary_push(L, s);
    else
        binary_push_untyped(L, s);
}

// --- metamethods ---

static int meta_len(lua_State *L)
{
    lua_pushinteger(L, (lua_Integer)lua_rawlen(L, 1));
    return 1;
}

static int meta_tostring(lua_State *L)
{
    lua_pushlstring(L, lua_touserdata(L, 1), lua_rawlen(L, 1));
    return 1;
}

static struct bytes operand(lua_State *L, int i, const char *what)
{
    struct bytes s;

    if (binary_get(L, i, &s))
        return s;
    if (!lua_isstring(L, i))
        luaL_error(L, "attempt to %s a %s value", what, luaL_typename(L, i));
    return lua_bytes(L, i);
}

static int meta_concat(lua_State *L)
{
    struct bytes a = operand(L, 1, "concatenate"), b = operand(L, 2, "concatenate");
    luaL_Buffer out;

    luaL_buffinit(L, &out);
    luaL_addlstring(&out, (const char *)a.p, a.n);
    luaL_addlstring(&out, (const char *)b.p, b.n);
    luaL_pushresult(&out);
    binary_wrap(L);
    return 1;
}

static int meta_eq(lua_State *L)
{
    struct bytes a, b;

    lua_pushboolean(L, binary_get(L, 1, &a) && binary_get(L, 2, &b) && bytes_eq(a, b));
    return 1;
}

static int meta_lt(lua_State *L)
{
    lua_pushboolean(L, bytes_cmp(operand(L, 1, "compare"), operand(L, 2, "compare")) < 0);
    return 1;
}

static int meta_le(lua_State *L)
{
    lua_pushboolean(L, bytes_cmp(operand(L, 1, "compare"), operand(L, 2, "compare")) <= 0);
    return 1;
}

static int word_bytes(lua_State *L)
{
    struct bytes s;

    lua_settop(L, 1);
    if (!binary_get(L, 1, &s)) {
        luaL_checktype(L, 1, LUA_TSTRING);
        binary_wrap(L);
    }
    return 1;
}

void binary_open(lua_State *L)
{
    static const luaL_Reg meta[] = {{"__len", meta_len},
                                    {"__tostring", meta_tostring},
                                    {"__concat", meta_concat},
                                    {"__eq", meta_eq},
                                    {"__lt", meta_lt},
                                    {"__le", meta_le},
                                    {NULL, NULL}};

    lua_newtable(L);
    luaL_setfuncs(L, meta, 0);
    lua_getfield(L, -2, "string");
    lua_setfield(L, -2, "__index");
    lua_pushboolean(L, false);
    lua_setfield(L, -2, "__metatable");
    lua_pushliteral(L, "binary");
    lua_setfield(L, -2, "__name");
    host_set_key(L, KEY_BINARY_META);
    lua_pushcfunction(L, word_bytes);
    lua_setfield(L, -2, "bytes");
}
