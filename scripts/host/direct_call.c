// SPDX-License-Identifier: Apache-2.0
//
// A register interpreter for part of Lua 5.4's bytecode. See direct_call.h.
//
// A register is a struct value: MISSING for nil, a boolean, a number, a string, an object or list
// in the record, or one of `enum handle`. Values enter and leave as they do in sandbox/values.c.
// Functions that return bool return false to give the call up.
#include "scripts/host/direct_call.h"

#include <limits.h>

#include "runtime/base/datetime.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/number.h"
#include "runtime/plan/plan.h"
#include "runtime/record/lazy_state_tree.h"
#include "scripts/sandbox/lua_opcodes.h"
#include "scripts/host/direct_builtins.h"
#include "scripts/host/direct_operators.h"
#include "scripts/host/restored_nulls.h"
#include "scripts/sandbox/lua_binary_userdata.h"

// The limits of one call, beyond which it is left to Lua.
enum {
    LITERALS_MAX = 16,
    TIMERS_MAX = 8,
    EMITS_MAX = 8,
    DEPTH_MAX = 3,
    ARENA_BYTES_MAX = 1024 * 1024,
};

// A function that gives up MISSES_MAX times more often than not is left to Lua for PAUSE_CALLS.
enum { MISSES_MAX = 32, PAUSE_CALLS = 4096 };

// The types of registers that hold no value of the engine.
enum handle {
    HANDLE_RECORD = VALUE_LAZY + 1,
    HANDLE_LITERAL, // `i` is the index in frame.literals
    HANDLE_CTX,
    HANDLE_EMIT,
    HANDLE_DB,
    HANDLE_TABLE,   // `i` is the table's index in the plan
    HANDLE_VERB,    // `i` is the enum table_verb, or VERB_GET
    HANDLE_TIMER,   // ctx.timer, or ctx.cancel if `i` is 1, or ctx.deadline if it is 2
    HANDLE_BUILTIN, // `i` is an instruction.builtin
};

enum { VERB_GET = -1 };

// A table literal, with its fields sorted by name.
struct literal {
    bool is_row; // it has a null, a decimal or bytes, so that only its other fields can be read
    size_t n;
    struct bytes names[FIELDS_MAX];
    struct value values[FIELDS_MAX];
};

struct frame {
    struct direct_code *code;
    struct fn_call *call;
    struct table_writes *writes;
    struct origins origins;
    size_t arena_max; // the size of the arena at which the call is given up
    int n_literals;
    uint32_t top;       // the register after the last call's result
    int depth;          // the number of nested literals that are being converted
    bool has_state;     // whether ctx.state has been read or assigned
    struct value state; // the value of ctx.state, as in a register
    struct fn_timer *timers;
    size_t n_timers;
    struct value r[REGISTERS_MAX];
    struct literal literals[LITERALS_MAX];
};

static struct value handle_of(enum handle type, int64_t i)
{
    return value_of_words(type, (uint64_t)i, 0);
}

// --- values that enter ---

// Converts a value as value_push_from does, and records its origin.
static inline bool enter(struct frame *f, const struct origin_site *at, const struct value *v,
                         struct value *out)
{
    *out = *v;
    if (v->type == VALUE_LAZY && value_force(out, f->call->event->view.arena, NULL) != 0)
        return false;
    if (origins_wanted(v, out) && !fail_switch("direct_call_forgets_origins"))
        origins_record(&f->origins, at, v, out);
    if (value_is_nil(out))
        *out = VALUE_OF_MISSING;
    if (out->type == VALUE_TEXT)
        return out->s.n <= STRING_BYTES_MAX;
    return out->type <= VALUE_FLOAT || value_is_object(out) || value_is_array(out);
}

static bool get_state(struct frame *f, struct value *out);

static bool get_context_field(struct frame *f, struct bytes name, struct value *out)
{
    if (bytes_eq(name, BYTES_LIT("state")))
        return get_state(f, out);
    // A failed write runs the call again, and the inline caches take names for constants.
    if (bytes_eq(name, BYTES_LIT("db")) && f->call->tables != NULL && f->call->keyed == NULL)
        *out = handle_of(HANDLE_DB, 0);
    else if (bytes_eq(name, BYTES_LIT("time")))
        *out = value_int(f->call->event->time);
    else if (bytes_eq(name, BYTES_LIT("now")))
        *out = value_int(f->call->now);
    else
        return bytes_eq(name, BYTES_LIT("key")) &&
               enter(f, &(struct origin_site){0}, &f->call->event->key, out);
    return true;
}

static bool get_table(const struct frame *f, struct instruction *x, struct bytes name,
                      struct value *out)
{
    const struct plan *plan = f->code->host->plan;

    if (!x->resolved && plan != NULL && !bytes_eq_str(name, "sql")) {
        x->handle = handle_of(HANDLE_TABLE, plan_table_find(plan, (const char *)name.p));
        x->resolved = x->handle.i >= 0;
    }
    *out = x->handle;
    return x->resolved;
}

static bool get_verb(struct instruction *x, struct bytes name, struct value *out)
{
    static const struct {
        const char *name;
        int verb;
    } verbs[] = {{"get", VERB_GET},     {"insert", VERB_INSERT}, {"put", VERB_PUT},
                 {"patch", VERB_PATCH}, {"add", VERB_ADD},       {"delete", VERB_DELETE}};

    for (size_t i = 0; !x->resolved && i < ARRAY_LEN(verbs); i++) {
        x->handle = handle_of(HANDLE_VERB, verbs[i].verb);
        x->resolved = bytes_eq_str(name, verbs[i].name);
    }
    *out = x->handle;
    return x->resolved;
}

static struct value literal_field(const struct literal *t, struct bytes name)
{
    for (size_t i = 0; i < t->n; i++)
        if (bytes_eq_short(t->names[i], name))
            return t->values[i];
    return VALUE_OF_MISSING;
}

// Reads `of.name`. `out` may be `of`.
static bool get_field(struct frame *f, struct instruction *x, const struct value *of,
                      struct bytes name, struct value *out)
{
    struct view *view = &f->call->event->view;
    struct value token;
    int rc;

    if (of->type == HANDLE_LITERAL) {
        *out = literal_field(&f->literals[of->i], name);
        return out->type != VALUE_DECIMAL && out->type != VALUE_BYTES;
    }
    if (of->type == HANDLE_RECORD)
        rc = view_member_token(view, name, &token, NULL);
    else if (value_is_object(of))
        rc = value_member_token(of, name, view->arena, &token, NULL);
    else if (of->type == HANDLE_CTX)
        return !f->code->pure && get_context_field(f, name, out);
    else
        return of->type == HANDLE_DB && get_table(f, x, name, out);
    return rc == 0 && enter(f, &(struct origin_site){.name = name, .index = 1}, &token, out);
}

// --- table literals and strings ---

static bool new_literal(struct frame *f, struct value *out)
{
    if (f->n_literals == LITERALS_MAX)
        return false;
    f->literals[f->n_literals].n = 0;
    f->literals[f->n_literals].is_row = false;
    *out = handle_of(HANDLE_LITERAL, f->n_literals++);
    return true;
}

// Compares two names, of which an empty one ends with a NUL. Most differ in their first byte.
static inline int compare_names(struct bytes a, struct bytes b)
{
    if (a.p[0] != b.p[0])
        return a.p[0] - b.p[0];
    return bytes_eq_short(a, b) ? 0 : bytes_cmp(a, b);
}

static inline bool literal_set(struct literal *t, struct bytes name, const struct value *v)
{
    size_t at = t->n;
    int order = 1;

    while (at > 0 && (order = compare_names(name, t->names[at - 1])) < 0)
        at--;
    if (order == 0) {
        t->values[at - 1] = *v;
        return v->type != VALUE_MISSING;
    }
    if (v->type == VALUE_MISSING)
        return true;
    if (t->n == FIELDS_MAX)
        return false;
    for (size_t i = t->n++; i > at; i--) {
        t->names[i] = t->names[i - 1];
        t->values[i] = t->values[i - 1];
    }
    t->names[at] = name;
    t->values[at] = *v;
    return true;
}

static bool set_field(struct frame *f, const struct value *of, struct bytes name,
                      const struct value *v)
{
    if (of->type == HANDLE_LITERAL)
        return v->type <= HANDLE_LITERAL && literal_set(&f->literals[of->i], name, v);
    if (of->type != HANDLE_CTX || !bytes_eq(name, BYTES_LIT("state")))
        return false;
    f->state = *v;
    f->has_state = true;
    return f->call->keyed != NULL && f->call->keyed->tree == NULL;
}

// Concatenates n strings and integers into the first.
static bool concatenate(const struct frame *f, struct value *parts, uint32_t n)
{
    size_t size = 0;

    for (uint32_t i = 0; i < n; i++) {
        if (parts[i].type != VALUE_TEXT && parts[i].type != VALUE_INT)
            return false;
        size += parts[i].type == VALUE_TEXT ? parts[i].s.n : NUMBER_TEXT_SIZE;
    }
    if (size > STRING_BYTES_MAX)
        return false;
    char *text = arena_alloc(f->call->arena, size + 1);

    size = 0;
    for (uint32_t i = 0; i < n; i++) {
        if (parts[i].type == VALUE_INT) {
            size += number_format_int(parts[i].i, text + size);
        } else if (parts[i].s.n > 0) {
            memcpy(text + size, parts[i].s.p, parts[i].s.n);
            size += parts[i].s.n;
        }
    }
    parts[0] = value_text(bytes_of(text, size));
    return true;
}

// --- values that leave ---

static bool take(struct frame *f, const struct value *v, bool moved, struct value *out);

static bool take_literal(struct frame *f, const struct literal *t, bool moved, struct value *out)
{
    if (t->n == 0 || t->is_row || f->depth == DEPTH_MAX)
        return false;
    struct arena *a = f->call->arena;
    struct value_object *o =
        arena_alloc(a, sizeof *o + t->n * (sizeof *o->values + sizeof *o->names));

    f->depth++;
    o->n = t->n;
    o->values = (struct value *)(o + 1);
    o->names = (struct bytes *)(o->values + t->n);
    for (size_t i = 0; i < t->n; i++) {
        struct value *v = &o->values[i];

        o->names[i] = t->names[i];
        *v = t->values[i];
        if (v->type > VALUE_TEXT && !take(f, &t->values[i], moved, v))
            return false;
        if (v->type == VALUE_TEXT ? !bytes_is_utf8(v->s)
                                  : v->type == VALUE_FLOAT && !isfinite(v->f))
            return false;
        if (v->type == VALUE_TEXT)
            v->s = arena_copy(a, v->s);
        if (moved && f->origins.any)
            origins_restore(&f->origins, &(struct origin_site){t, t->names[i], 0}, v);
    }
    *out = value_of_words(VALUE_OBJECT, (uintptr_t)o, 0);
    f->depth--;
    return a->used <= f->arena_max;
}

// Converts a register as value_take does, or with `moved` as value_take_moved does.
static bool take(struct frame *f, const struct value *v, bool moved, struct value *out)
{
    if (v->type == HANDLE_LITERAL)
        return take_literal(f, &f->literals[v->i], moved, out);
    if (v->type > HANDLE_RECORD || (v->type == VALUE_FLOAT && !isfinite(v->f)))
        return false;
    *out = v->type == HANDLE_RECORD ? f->call->event->view.root : *v;
    if (v->type == VALUE_TEXT)
        binary_take_string(v->s.n > 0 ? v->s : BYTES_LIT(""), f->call->arena, out);
    if (moved && f->origins.any)
        origins_restore(&f->origins, &(struct origin_site){0}, out);
    return true;
}

// Runs ctx:emit without options. `r` has n registers: the method, ctx and the value.
static bool call_emit(struct frame *f, const struct value *r, uint32_t n)
{
    struct fn_call *c = f->call;

    if (n != 3 || r[1].type != HANDLE_CTX || r[2].type == VALUE_MISSING || c->n_emits == EMITS_MAX)
        return false;
    if (c->n_emits == 0)
        c->emits = arena_alloc(c->arena, EMITS_MAX * sizeof *c->emits);
    c->emits[c->n_emits].key = VALUE_OF_MISSING;
    return take(f, &r[2], true, &c->emits[c->n_emits++].value);
}

// --- state and timers of :process ---

// Copies a state that has only scalars by name into a literal, as value_push_copy does. The names
// of a built state, which is the initial one or an upgrade's result, outlive the record's outputs.
static bool load_state(struct frame *f, const struct value *state)
{
    struct literal *t = &f->literals[f->n_literals];
    struct bytes names[FIELDS_MAX];
    struct value tokens[FIELDS_MAX], v;
    struct value_object o = {.names = names, .values = tokens};
    bool is_built = state->type == VALUE_OBJECT;

    if (is_built)
        o = *state->object;
    else if (state->format == FORMAT_JSON ||
             !tree_small_fields(state, f->call->arena, FIELDS_MAX, &o))
        return false;
    if (!new_literal(f, &f->state))
        return false;
    for (size_t i = 0; i < o.n; i++) {
        struct origin_site at = {t, o.names[i], (int64_t)i + 1};

        // The name of an integer key begins with a NUL.
        if (at.name.n == 0 || at.name.p[0] == 0 || (is_built && !bytes_is_utf8(at.name)) ||
            !enter(f, &at, &o.values[i], &v) || v.type == VALUE_MISSING || v.type > VALUE_TEXT ||
            !literal_set(t, at.name, &v))
            return false;
    }
    return true;
}

static bool get_state(struct frame *f, struct value *out)
{
    const struct fn_keyed *k = f->call->keyed;

    // A list would need a copy, because the old state's bytes do not outlive the call.
    if (k == NULL || k->tree != NULL || (!f->has_state && value_is_array(&k->state)))
        return false;
    if (!f->has_state &&
        !(value_is_object(&k->state) ? load_state(f, &k->state)
                                     : enter(f, &(struct origin_site){0}, &k->state, &f->state)))
        return false;
    f->has_state = true;
    *out = f->state;
    return true;
}

static bool get_method(bool is_keyed, struct bytes name, struct value *out)
{
    if (bytes_eq(name, BYTES_LIT("emit"))) {
        *out = handle_of(HANDLE_EMIT, 0);
        return true;
    }
    bool deadline = bytes_eq(name, BYTES_LIT("deadline"));

    *out = handle_of(HANDLE_TIMER, deadline ? 2 : bytes_eq(name, BYTES_LIT("cancel")));
    return is_keyed && (out->i != 0 || bytes_eq(name, BYTES_LIT("timer")));
}

// Lists a call of a HANDLE_TIMER. `r` has n registers: the method, ctx and the arguments.
static bool call_timer(struct frame *f, const struct value *r, uint32_t n)
{
    bool cancel = r[0].i == 1, deadline = r[0].i == 2;

    if (n != (cancel ? 3 : 4) || r[2].type != VALUE_TEXT || r[2].s.n == 0 || r[2].s.n > UINT8_MAX ||
        (!cancel && r[3].type != VALUE_INT) || f->n_timers == TIMERS_MAX)
        return false;
    if (deadline && (r[3].i < DATETIME_MIN || r[3].i > DATETIME_MAX))
        return false;
    if (f->n_timers == 0)
        f->timers = arena_alloc(f->call->arena, TIMERS_MAX * sizeof *f->timers);
    f->timers[f->n_timers++] = (struct fn_timer){.name = arena_copy(f->call->arena, r[2].s),
                                                 .at = cancel ? 0 : r[3].i,
                                                 .cancel = cancel,
                                                 .deadline = deadline};
    return true;
}

// Converts ctx.state in place, as value_take_state does.
static bool take_state(struct frame *f)
{
    static const struct value_object empty = {0};
    struct value v = f->state;

    if (v.type != HANDLE_LITERAL) {
        origins_note_plain(&f->origins, BYTES_NULL, &v);
        return v.type <= VALUE_TEXT && take(f, &v, false, &f->state);
    }
    for (size_t i = 0; i < f->literals[v.i].n; i++)
        if (f->literals[v.i].values[i].type > VALUE_TEXT)
            return false;
    f->state = (struct value){.type = VALUE_OBJECT, .object = &empty};
    return f->literals[v.i].n == 0 || take(f, &v, !fail_switch("direct_state_decoded"), &f->state);
}

static void keep_state(const struct frame *f, struct fn_keyed *k)
{
    k->used = f->has_state;
    k->state = f->has_state ? f->state : k->state;
    k->timers = f->timers;
    k->n_timers = f->n_timers;
}

// --- the verbs of ctx.db ---

// Returns the values of a key in the primary key's order, or NULL to give the call up.
static const struct value *take_key(struct frame *f, int table, const struct value *v)
{
    struct tables *t = f->call->tables;
    const char *const *primary;
    int n = t->ops->primary_key(t, table, &primary);
    struct value key, *values;

    if (n < 1 || n > FIELDS_MAX || !take(f, v, true, &key) || (n > 1 && !value_is_object(&key)))
        return NULL;
    values = arena_alloc(f->call->arena, (size_t)n * sizeof *values);
    for (int i = 0; i < n; i++) {
        values[i] = key;
        if (value_is_object(&key) &&
            value_member_token(&key, bytes_str(primary[i]), f->call->arena, &values[i], NULL) != 0)
            return NULL;
        if (value_is_nil(&values[i]))
            return NULL;
    }
    return values;
}

static struct table_action *find_action(struct frame *f, struct instruction *x,
                                        const struct table_shape *shape)
{
    struct tables *t = f->call->tables;
    size_t n = (size_t)shape->n_cells;

    if (x->site == NULL)
        x->site = arena_zalloc(&f->code->arena, sizeof *x->site);
    struct call_site *s = x->site;
    bool same = s->action != NULL && s->actions == t->attachment && s->table == shape->table &&
                s->verb == (int)shape->verb && s->n == n;

    for (size_t i = 0; i < n; i++) {
        same = same && s->names[i] == shape->columns[i].p;
        s->names[i] = shape->columns[i].p;
    }
    if (!same) {
        s->actions = t->attachment;
        s->table = shape->table;
        s->verb = (int)shape->verb;
        s->n = n;
        s->action = actions_find(t, shape);
    }
    return s->action;
}

// Runs `get`, and copies the row into r[0] as value_push_copy does.
static bool call_get(struct frame *f, struct value *r)
{
    int table = (int)r[1].i;
    struct origin_site at = {.table = &f->literals[f->n_literals]};
    const struct value *row = NULL;

    if (f->code->host->plan->tables[table].select == NULL)
        row = actions_read(f->call, table, take_key(f, table, &r[2]), f->writes);
    *r = VALUE_OF_MISSING;
    if (row == NULL || row->type != VALUE_OBJECT || !new_literal(f, r))
        return row != NULL && row->type == VALUE_MISSING;
    for (size_t i = 0; i < row->object->n; i++) {
        struct value v = row->object->values[i];
        bool is_opaque = v.type == VALUE_DECIMAL || v.type == VALUE_BYTES;

        at.name = row->object->names[i];
        at.index++;
        if (!is_opaque && (!enter(f, &at, &row->object->values[i], &v) || v.type > VALUE_TEXT))
            return false;
        if (!set_field(f, r, at.name, &v))
            return false;
        f->literals[r->i].is_row |= is_opaque || v.type == VALUE_MISSING;
    }
    return true;
}

// Lists the write that a call makes. `r` has n registers: the verb, the table and the arguments.
static bool call_verb(struct frame *f, struct instruction *x, const struct value *r, uint32_t n)
{
    static const struct value none = {.type = VALUE_MISSING};

    if (n < 3 || r[0].type != HANDLE_VERB || r[1].type != HANDLE_TABLE ||
        f->writes->n == TABLE_WRITES_MAX)
        return false;
    struct table_shape shape = {.table = (int)r[1].i, .verb = (enum table_verb)r[0].i};
    struct table_write w = {.key = &none, .cells = &none};
    uint32_t next = 2;
    struct value cells;

    if (shape.verb != VERB_INSERT && shape.verb != VERB_PUT)
        w.key = take_key(f, shape.table, &r[next++]);
    if (shape.verb != VERB_DELETE) {
        if (next == n || r[next].type != HANDLE_LITERAL || !take(f, &r[next], true, &cells))
            return false;
        if (f->code->nulls != NULL)
            restored_nulls_add_columns(f->code->nulls, f->call, shape.table, shape.verb, &cells);
        if (cells.object->n > FIELDS_MAX)
            return false;
        w.cells = cells.object->values;
        shape.columns = cells.object->names;
        shape.n_cells = (int)cells.object->n;
    }
    w.action = find_action(f, x, &shape);
    f->writes->list[f->writes->n++] = w;
    return w.key != NULL && w.action != NULL;
}

// --- the interpreter ---

// Executes OP_CALL or OP_TAILCALL. B counts the registers, and C the results plus one; 0 is "all".
static bool call(struct frame *f, struct instruction *x, uint32_t a, uint32_t b, uint32_t c)
{
    struct value *r = &f->r[a];
    uint32_t n = b != 0 ? b : f->top - a;

    f->top = a + 1;
    if (r[0].type == HANDLE_BUILTIN)
        return c <= 2 && direct_builtin_call(r, n, f->call->arena);
    if (r[0].type == HANDLE_VERB && r[0].i == VERB_GET)
        return c <= 2 && n == 3 && call_get(f, r);
    if (c != 1)
        return false;
    if (r[0].type == HANDLE_EMIT)
        return call_emit(f, r, n);
    return r[0].type == HANDLE_TIMER ? call_timer(f, r, n) : call_verb(f, x, r, n);
}

// Sets r[0] to a method of r[1].
static bool get_self(const struct frame *f, struct instruction *x, struct bytes name,
                     struct value *r)
{
    if (r[1].type == HANDLE_CTX)
        return !f->code->pure && get_method(f->call->keyed != NULL, name, r);
    if (r[1].type == HANDLE_TABLE)
        return get_verb(x, name, r);
    *r = handle_of(HANDLE_BUILTIN, x->builtin);
    return r[1].type == VALUE_TEXT && x->builtin;
}

// Evaluates the condition of an instruction from OP_EQ to OP_TEST.
static bool test(const struct frame *f, enum opcode op, uint32_t a, uint32_t b, bool *holds)
{
    struct value immediate = value_int((int64_t)b - ZERO_C);
    const struct value *other = &immediate;
    int order = 0;

    if (op == OP_TEST) {
        *holds = direct_is_true(&f->r[a]);
        return true;
    }
    if (op <= OP_EQK)
        other = op == OP_EQK ? &f->code->constants[b] : &f->r[b];
    if (op == OP_EQ || op == OP_EQK || op == OP_EQI)
        return direct_equal(&f->r[a], other, holds);
    if (!direct_order(&f->r[a], other, &order))
        return false;
    if (op == OP_GTI || op == OP_GEI)
        order = -order;
    *holds = order < 0 || (order == 0 && (op == OP_LE || op == OP_LEI || op == OP_GEI));
    return true;
}

// Executes the instructions that come in families. Returns as `execute` does.
static int execute_operator(struct frame *f, uint32_t word)
{
    uint32_t op = word & 0x7f, a = word >> 7 & 0xff, b = word >> 16 & 0xff, c = word >> 24;
    struct value *r = f->r, operand;
    bool done = false, holds = false;

    if (op >= OP_EQ && op <= OP_TEST) {
        if (!test(f, (enum opcode)op, a, b, &holds))
            return 0;
        return holds == ((word >> 15 & 1) != 0) ? 1 : 2;
    }
    if (op == OP_UNM && direct_is_number(&r[b])) {
        r[a] = r[b].type == VALUE_INT ? value_int((int64_t)(0 - (uint64_t)r[b].i))
                                      : value_float(-r[b].f);
        return 1;
    }
    if (op == OP_LEN && r[b].type == VALUE_TEXT) {
        r[a] = value_int((int64_t)r[b].s.n);
        return 1;
    }
    if (op == OP_ADDI) {
        operand = value_int((int64_t)c - ZERO_C);
        done = direct_arithmetic(ARITH_ADD, &r[b], &operand, &r[a]);
    } else if (op >= OP_ADDK && op <= OP_IDIVK) {
        done = direct_arithmetic(op - OP_ADDK, &r[b], &f->code->constants[c], &r[a]);
    } else if (op >= OP_ADD && op <= OP_IDIV) {
        done = direct_arithmetic(op - OP_ADD, &r[b], &r[c], &r[a]);
    }
    return done ? 2 : 0; // the next instruction would call the metamethod
}

enum { RETURNED = INT_MIN }; // less than any jump

// Executes one instruction. Returns the distance to the next, RETURNED at the function's end, or
// any other number up to 0 to give the call up.
static int execute(struct frame *f, struct instruction *x)
{
    uint32_t word = x->word, a = word >> 7 & 0xff, b = word >> 16 & 0xff, c = word >> 24;
    const struct value *constants = f->code->constants;
    struct value *r = f->r;
    bool k = (word >> 15 & 1) != 0;

    switch (word & 0x7f) {
    case OP_MOVE:
        r[a] = r[b];
        return 1;
    case OP_LOADI:
        r[a] = value_int((int64_t)(word >> 15) - ZERO_BX);
        return 1;
    case OP_LOADF:
        r[a] = value_float((double)(word >> 15) - ZERO_BX);
        return 1;
    case OP_LOADK:
        r[a] = constants[word >> 15];
        return 1;
    case OP_LOADFALSE:
    case OP_LFALSESKIP:
    case OP_LOADTRUE:
        r[a] = value_bool((word & 0x7f) == OP_LOADTRUE);
        return (word & 0x7f) == OP_LFALSESKIP ? 2 : 1;
    case OP_LOADNIL:
        for (uint32_t i = a; i <= a + b; i++)
            r[i] = VALUE_OF_MISSING;
        return 1;
    case OP_GETUPVAL:
        r[a] = x->builtin ? handle_of(HANDLE_BUILTIN, x->builtin) : f->code->upvalues[b];
        return r[a].type != VALUE_OBJECT;
    case OP_GETTABUP:
        r[a] = handle_of(HANDLE_BUILTIN, x->builtin);
        return x->builtin ? 2 : 0; // the next instruction would read the function from its library
    case OP_GETFIELD:
        return get_field(f, x, &r[b], constants[c].s, &r[a]);
    case OP_SETFIELD:
        return set_field(f, &r[a], constants[b].s, k ? &constants[c] : &r[c]);
    case OP_NEWTABLE:
        return new_literal(f, &r[a]) ? 2 : 0; // the next word is an operand
    case OP_SELF:
        r[a + 1] = r[b];
        return k && get_self(f, x, constants[c].s, &r[a]);
    case OP_NOT:
        r[a] = value_bool(!direct_is_true(&r[b]));
        return 1;
    case OP_CONCAT:
        return concatenate(f, &r[a], b);
    case OP_JMP:
        return (int)(word >> 7) - ZERO_J + 1; // a loop jumps back, and so gives up
    case OP_TESTSET:
        if (direct_is_true(&r[b]) != k)
            return 2;
        r[a] = r[b];
        return 1;
    case OP_CALL:
    case OP_TAILCALL: // its C is 0, and an OP_RETURN of all results follows
        return call(f, x, a, b, c);
    case OP_RETURN0:
        return RETURNED;
    case OP_RETURN:
    case OP_RETURN1:
        if ((word & 0x7f) == OP_RETURN && b == 1)
            return RETURNED;
        return take(f, &r[a], !f->call->decoded, &f->call->result) ? RETURNED : 0;
    default:
        return execute_operator(f, word);
    }
}

static bool interpret(struct frame *f)
{
    int distance;

    for (struct instruction *x = f->code->code; (distance = execute(f, x)) > 0;)
        x += distance;
    return distance == RETURNED;
}

static const char *obstacle_at(const struct direct_code *code, struct instruction x,
                               struct arena *a)
{
    uint32_t op = x.word & 0x7f, b = x.word >> 16 & 0xff, c = x.word >> 24;
    struct value ignored;

    if (x.builtin)
        return NULL;
    if (op == OP_GETTABUP)
        return arena_printf(a, "it uses `%.*s`", BYTES_FMT(code->constants[c].s));
    if (op == OP_GETUPVAL && code->upvalues[b].type == VALUE_OBJECT)
        return "it uses another function, or a table of the file";
    if (op == OP_SELF && (x.word >> 15 & 1) && !get_method(true, code->constants[c].s, &ignored) &&
        !get_verb(&x, code->constants[c].s, &ignored))
        return arena_printf(a, "it calls `:%.*s`", BYTES_FMT(code->constants[c].s));
    if ((op >= OP_FORLOOP && op <= OP_TFORLOOP) || (op == OP_JMP && x.word >> 7 < ZERO_J))
        return "it has a loop";
    if (op == OP_GETTABLE || op == OP_GETI || op == OP_SETTABLE || op == OP_SETI ||
        op == OP_SETLIST)
        return "it uses a list, or a computed field name";
    if ((op >= OP_BANDK && op <= OP_SHLI) || (op >= OP_BAND && op <= OP_SHR) || op == OP_BNOT)
        return "it has a bitwise operator";
    if (op == OP_POW || op == OP_POWK)
        return "it uses `^`";
    return op == OP_CLOSURE ? "it defines a function" : NULL;
}

const char *direct_call_obstacle(const struct direct_code *code, struct arena *a)
{
    const char *why = NULL;

    for (size_t pc = 0; pc < code->n_code && why == NULL; pc++)
        why = obstacle_at(code, code->code[pc], a);
    return why;
}

bool direct_call(struct direct_code *code, struct fn_call *c, struct bytes assignments,
                 struct table_writes *writes)
{
    const struct value *root = &c->event->view.root;
    bool is_timer = c->keyed != NULL && root->type == VALUE_TEXT && root->s.n <= UINT8_MAX;
    struct frame f; // not zeroed: it has 12 KB

    if (code->paused > 0) {
        code->paused--;
        return false;
    }
    if (c->upgrade_from != 0 || !(is_timer || value_is_object(root)))
        return false;
    f.code = code;
    f.call = c;
    f.writes = writes;
    f.origins = (struct origins){.arena = c->arena, .assignments = assignments};
    f.arena_max = c->arena->used + ARENA_BYTES_MAX;
    f.n_literals = f.depth = 0;
    f.top = 0;
    f.has_state = false;
    f.timers = NULL;
    f.n_timers = 0;
    f.r[0] = is_timer ? *root : handle_of(HANDLE_RECORD, 0);
    f.r[1] = handle_of(HANDLE_CTX, 0);
    for (int i = 2; i < code->n_params; i++)
        f.r[i] = VALUE_OF_MISSING;
    writes->n = writes->n_rows = writes->n_replayed = 0;
    c->result = VALUE_OF_MISSING;
    c->emits = NULL;
    c->n_emits = 0;
    if (interpret(&f) && (!f.has_state || take_state(&f)) && c->arena->used <= f.arena_max) {
        if (c->keyed != NULL)
            keep_state(&f, c->keyed);
        if (code->nulls != NULL)
            restored_nulls_add(code->nulls, c);
        code->rounded = f.origins.rounded;
        code->misses -= code->misses > 0;
        return true;
    }
    if (++code->misses == MISSES_MAX) {
        code->misses = 0;
        code->paused = PAUSE_CALLS;
    }
    return false;
}
