// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/functions.h"

#include "operators/cache/pack.h"
#include "operators/support/cells.h"
#include "operators/windows/cut_times.h"
#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/record/passthrough_token.h"

enum { ARG_CARRIED = 1, ARG_COMPUTED = 2 };

static bool has_second_value(const struct plan_aggregate *a)
{
    return a->has_kept || a->n_fields > 0;
}

// sum "x", min "x", max "x": one evaluation. Only expressions: a Lua function is called as often as
// it is written.
static bool is_same_argument(const struct plan_aggregate *a, const struct plan_aggregate *b)
{
    const struct expr *x = a->arg.compiled, *y = b->arg.compiled;
    struct buf s = BUF_EMPTY, t = BUF_EMPTY;
    bool same;

    if (!a->has_arg || !b->has_arg || x == NULL || y == NULL || has_second_value(a) ||
        has_second_value(b))
        return false;
    expr_normalised(x, &s);
    expr_normalised(y, &t);
    same = bytes_eq(buf_bytes(&s), buf_bytes(&t));
    buf_deinit(&s);
    buf_deinit(&t);
    return same;
}

// The arguments of function i: those of an earlier one, or its own.
static void place_arguments(struct functions *f, int i)
{
    f->evaluates[i] = f->specs[i].has_arg;
    for (int k = 0; k < i; k++)
        if (is_same_argument(&f->specs[k], &f->specs[i])) {
            f->arg_at[i] = f->arg_at[k];
            f->evaluates[i] = false;
            return;
        }
    f->arg_at[i] = f->n_args;
    f->args[f->n_args] = value_bool(true); // what count without an argument counts
    f->n_args += has_second_value(&f->specs[i]) ? 2 : 1;
}

// Tests whether the function may get a captured bytea or time, which it returns in its own form.
static bool may_order_binary(struct operator *o, const struct plan_aggregate *a)
{
    return a->function->wants == AGG_WANTS_ORDERED && !type_is_number(plan_expr_type(&a->arg)) &&
           plan_captures_rows(run_plan(o->run));
}

void functions_open(struct functions *f, struct operator *o)
{
    size_t room = (size_t)o->node->aggregate.n + 1;

    f->op = o;
    f->env.run = o->run;
    f->specs = o->node->aggregate.aggs;
    f->types = heap_zalloc(room * sizeof(*f->types));
    f->at = heap_zalloc(room * sizeof(*f->at));
    f->arg_at = heap_zalloc(room * sizeof(*f->arg_at));
    f->evaluates = heap_zalloc(room * sizeof(*f->evaluates));
    f->uses = heap_zalloc(room * AGG_ARGS_MAX);
    f->args = heap_zalloc(room * AGG_ARGS_MAX * sizeof(*f->args));
    for (int i = 0; i < o->node->aggregate.n; i++) {
        const struct agg_type *code = f->specs[i].function->code;

        f->types[i] = o->node->retracts ? agg_reversible(code) : code;
        ASSERT(f->types[i]->size % 8 == 0);
        f->at[i] = f->bytes;
        f->bytes += f->types[i]->size;
        f->drops = f->drops || f->types[i]->drop != NULL;
        place_arguments(f, i);
        f->uses[f->arg_at[i]] |= code->carries ? ARG_CARRIED : ARG_COMPUTED;
        if (may_order_binary(o, &f->specs[i]))
            f->uses[f->arg_at[i]] |= ARG_CARRIED;
        f->n++;
    }
    f->cuts = cut_times_new(f->specs, f->n);
}

void functions_close(struct functions *f)
{
    agg_env_deinit(&f->env);
    cut_times_free(f->cuts, f->n);
    heap_free(f->types);
    heap_free(f->at);
    heap_free(f->arg_at);
    heap_free(f->evaluates);
    heap_free(f->uses);
    heap_free(f->args);
    *f = (struct functions){0};
}

// Evaluates the function's `fields` into an object.
static int eval_object(struct functions *f, const struct plan_aggregate *a, struct event *ev,
                       struct value *out, struct err *e)
{
    struct arena *arena = run_arena(f->op->run);
    struct value_object *obj = arena_alloc(arena, sizeof(*obj));

    obj->n = (size_t)a->n_fields;
    obj->names = arena_alloc(arena, (obj->n + 1) * sizeof(*obj->names));
    obj->values = arena_alloc(arena, (obj->n + 1) * sizeof(*obj->values));
    for (int i = 0; i < a->n_fields; i++) {
        int rc = field_eval(f->op, &a->fields[i].expr, ev, &obj->values[i], e);

        if (rc < 0)
            return cells_blame(e, rc, a->fields[i].name);
        obj->names[i] = a->fields[i].name;
        if (field_is_omitted(f->op, &obj->values[i]))
            obj->values[i] = VALUE_OF_MISSING;
    }
    *out = (struct value){.type = VALUE_OBJECT, .object = obj};
    return 0;
}

// Leaves a carried argument a token only where decoding would lose something. If a function
// computes with it too, functions_decode must be able to do without an arena.
static int settle_token(struct value *arg, bool computed, struct arena *a, struct err *e)
{
    struct value decoded = *arg;

    if (arg->type != VALUE_LAZY || (!computed && !token_is_canonical(arg)))
        return 0;
    int rc = value_force(&decoded, a, e);
    if (token_is_canonical(arg) || (decoded.type == VALUE_TEXT && !token_is_typed(arg)))
        *arg = decoded;
    return rc;
}

static int eval_carried(struct functions *f, const struct plan_expr *x, struct event *ev,
                        bool computed, struct value *out, struct err *e)
{
    int rc = operator_eval_token(f->op, x, ev, out, e);

    if (value_is_cleared(out))
        *out = VALUE_OF_MISSING;
    return rc < 0 ? rc : settle_token(out, computed, run_arena(f->op->run), e);
}

const struct value *functions_decode(const struct functions *f, int i, const struct value *arg,
                                     struct value room[AGG_ARGS_MAX])
{
    const struct agg_function *function = f->specs[i].function;

    if (function->code->carries ||
        (function->wants == AGG_WANTS_ORDERED && (binary_is_marked(arg) || captured_is_time(arg))))
        return arg;
    room[0] = arg[0];
    if (has_second_value(&f->specs[i]))
        room[1] = arg[1];
    if (value_force(room, NULL, NULL) != 0)
        UNREACHABLE("eval_carried has decoded it before");
    return room;
}

// Sets args[1] for a skipped record too: operators store all arguments, and what an earlier record
// left there points into memory that is gone.
static int eval_second(struct functions *f, const struct plan_aggregate *a, struct event *ev,
                       struct value *args, struct err *e)
{
    args[1] = VALUE_OF_MISSING;
    if (value_is_nil(&args[0]))
        return 0;
    return a->has_kept ? eval_carried(f, &a->kept, ev, false, &args[1], e)
                       : eval_object(f, a, ev, &args[1], e);
}

int functions_eval(struct functions *f, struct event *ev, struct err *e)
{
    for (int i = 0; i < f->n; i++) {
        const struct plan_aggregate *a = &f->specs[i];
        struct value *arg = &f->args[f->arg_at[i]];
        uint8_t uses = f->uses[f->arg_at[i]];
        int rc;

        if (!f->evaluates[i])
            continue;
        rc = uses & ARG_CARRIED ? eval_carried(f, &a->arg, ev, uses & ARG_COMPUTED, arg, e)
                                : operator_eval(f->op, &a->arg, ev, arg, e);
        if (rc == 0 && has_second_value(a))
            rc = eval_second(f, a, ev, arg, e);
        if (rc < 0)
            return cells_blame(e, rc, a->name);
        if (f->cuts != NULL)
            cut_times_note(&f->cuts[i], ev, run_arena(f->op->run));
    }
    return 0;
}

int functions_arguments(const struct functions *f, struct operator_argument *out, int max)
{
    int n = 0;

    for (int i = 0; i < f->n && n < max; i++) {
        if (f->evaluates[i])
            out[n++] = (struct operator_argument){&f->specs[i].arg,
                                                  (f->uses[f->arg_at[i]] & ARG_CARRIED) != 0};
        if (has_second_value(&f->specs[i])) // that one is evaluated for some records only
            break;
    }
    return n;
}

// Follows each call of function i that may rank records.
static void check_tie(struct functions *f, int i)
{
    if (f->cuts != NULL && f->env.tied)
        cut_times_warn(&f->cuts[i], f->op, &f->specs[i]);
    f->env.tied = false;
}

int functions_add(struct functions *f, void *acc, const struct value *args, int64_t time,
                  struct err *e)
{
    for (int i = 0; i < f->n; i++) {
        struct value room[AGG_ARGS_MAX];
        const struct value *arg = functions_arg(f, i, args, room);
        int rc;

        if (value_is_nil(arg))
            continue;
        f->env.spec = &f->specs[i];
        rc = f->types[i]->add(&f->env, (uint8_t *)acc + f->at[i], arg, time, e);
        check_tie(f, i);
        if (rc < 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(f->specs[i].name));
    }
    return 0;
}

int functions_retract(struct functions *f, void *acc, const struct value *args, int64_t time,
                      struct err *e)
{
    int anew = 0;

    for (int i = 0; i < f->n; i++) {
        struct value room[AGG_ARGS_MAX];
        const struct value *arg = functions_arg(f, i, args, room);
        int rc = 1;

        if (value_is_nil(arg))
            continue;
        f->env.spec = &f->specs[i];
        if (f->types[i]->retract != NULL)
            rc = f->types[i]->retract(&f->env, (uint8_t *)acc + f->at[i], arg, time, e);
        if (rc < 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(f->specs[i].name));
        anew = anew || rc > 0;
    }
    return anew;
}

int functions_merge(struct functions *f, void *acc, const void *other, struct err *e)
{
    for (int i = 0; i < f->n; i++) {
        int rc;

        f->env.spec = &f->specs[i];
        rc = f->types[i]->merge(&f->env, (uint8_t *)acc + f->at[i],
                                (const uint8_t *)other + f->at[i], e);
        check_tie(f, i);
        if (rc < 0)
            return err_wrap(e, rc, "%.*s", BYTES_FMT(f->specs[i].name));
    }
    return 0;
}

void functions_results(const struct functions *f, const void *acc, struct value *out,
                       struct arena *a)
{
    for (int i = 0; i < f->n; i++)
        out[i] = f->types[i]->result(&f->specs[i], (const uint8_t *)acc + f->at[i], a);
}

int functions_pack(const struct functions *f, const void *acc, struct buf *out, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < f->n && rc == 0; i++)
        rc = f->types[i]->pack((const uint8_t *)acc + f->at[i], out, e);
    return rc;
}

int functions_unpack(struct functions *f, void *acc, struct bytes *in)
{
    int rc = 0;

    for (int i = 0; i < f->n && rc == 0; i++) {
        f->env.spec = &f->specs[i];
        rc = f->types[i]->unpack(&f->env, (uint8_t *)acc + f->at[i], in);
    }
    return rc;
}

void functions_drop(const struct functions *f, void *acc)
{
    for (int i = 0; i < f->n && f->drops; i++)
        if (f->types[i]->drop != NULL)
            f->types[i]->drop((uint8_t *)acc + f->at[i]);
}

// --- new results ---

int functions_widen(const struct plan_node *n, const bool *is_new, struct bytes *in,
                    struct buf *out)
{
    struct agg_env env = {0};
    int rc = 0;

    for (int i = 0; i < n->aggregate.n && rc == 0; i++) {
        const struct agg_type *type = n->aggregate.aggs[i].function->code;
        void *acc = heap_zalloc(type->size);
        struct bytes start = *in;

        env.spec = &n->aggregate.aggs[i];
        rc = is_new[i] ? type->pack(acc, out, NULL) : type->unpack(&env, acc, in);
        buf_append(out, start.p, start.n - in->n);
        if (type->drop != NULL)
            type->drop(acc);
        heap_free(acc);
    }
    agg_env_deinit(&env);
    return rc;
}

// Returns the first function that has the argument of function i, and is not flagged in `skipped`.
static int first_with_argument(const struct plan_aggregate *specs, int i, const bool *skipped)
{
    for (int k = 0; k < i; k++)
        if ((skipped == NULL || !skipped[k]) && is_same_argument(&specs[k], &specs[i]))
            return k;
    return i;
}

int functions_widen_arguments(const struct plan_node *n, const bool *is_new, struct bytes *in,
                              struct buf *out)
{
    const struct plan_aggregate *specs = n->aggregate.aggs;
    struct arena a = {0};
    struct value(*args)[AGG_ARGS_MAX] = arena_alloc(&a, (size_t)n->aggregate.n * sizeof *args);
    int rc = 0;

    for (int i = 0; i < n->aggregate.n; i++) {
        args[i][0] = args[i][1] = VALUE_OF_MISSING;
        if (is_new[i] || first_with_argument(specs, i, is_new) != i)
            continue;
        struct value *arg = args[first_with_argument(specs, i, NULL)];

        for (int k = 0; k <= has_second_value(&specs[i]) && rc == 0; k++)
            rc = unpack_value(in, &arg[k]);
    }
    for (int i = 0; i < n->aggregate.n && rc == 0; i++)
        if (is_new[i] && !specs[i].function->code->carries)
            rc = settle_token(args[first_with_argument(specs, i, NULL)], true, &a, NULL);
    for (int i = 0; i < n->aggregate.n; i++) {
        if (first_with_argument(specs, i, NULL) != i)
            continue;
        for (int k = 0; k <= has_second_value(&specs[i]) && rc == 0; k++)
            rc = pack_value(out, &args[i][k], NULL);
    }
    arena_deinit(&a);
    return rc;
}

// --- lost results ---

int functions_narrow(const struct plan_node *n, const bool *is_lost, struct bytes *in,
                     struct buf *out)
{
    struct agg_env env = {0};
    int rc = 0;

    for (int i = 0; i < n->aggregate.n && rc == 0; i++) {
        const struct agg_type *type = n->aggregate.aggs[i].function->code;
        void *acc = heap_zalloc(type->size);
        struct bytes start = *in;

        env.spec = &n->aggregate.aggs[i];
        rc = type->unpack(&env, acc, in);
        if (!is_lost[i])
            buf_append(out, start.p, start.n - in->n);
        if (type->drop != NULL)
            type->drop(acc);
        heap_free(acc);
    }
    agg_env_deinit(&env);
    return rc;
}

// A shared argument moves to the first function that remains, which may change their order.
int functions_narrow_arguments(const struct plan_node *n, const bool *is_lost, struct bytes *in,
                               struct buf *out)
{
    const struct plan_aggregate *specs = n->aggregate.aggs;
    struct bytes *packed = heap_zalloc((size_t)n->aggregate.n * sizeof *packed);
    int rc = 0;

    for (int i = 0; i < n->aggregate.n && rc == 0; i++) {
        int owner = first_with_argument(specs, i, NULL);
        struct bytes start = *in;
        struct value skipped;

        for (int k = 0; owner == i && k <= has_second_value(&specs[i]) && rc == 0; k++)
            rc = unpack_value(in, &skipped);
        packed[i] = bytes_of(start.p, start.n - in->n);
        if (!is_lost[i] && first_with_argument(specs, i, is_lost) == i)
            buf_append_bytes(out, packed[owner]);
    }
    heap_free(packed);
    return rc;
}
