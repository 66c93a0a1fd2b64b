// SPDX-License-Identifier: Apache-2.0
//
// Exact, retractable sum and avg for changelogs: after any sequence of additions and retractions,
// the result is the sum of the remaining values to the last bit.
//
// Integers and decimals are exact by nature. Floats are summed in the limbs of a long accumulator
// (long_accumulator.h), and the result is rounded once. A sum without floats has no limbs.
//
// Stored formats: a sum of only integers or only decimals uses the format of sum.c. A sum of both
// is KIND_MIXED, the fields of sum.c, and the count of decimals. A sum with floats is KIND_LONG,
// then acc_exact.n, .i and .floats, the index of the first nonzero limb, the limb count and the
// limbs.
#include "operators/aggregates/aggregates.h"
#include "operators/cache/pack.h"
#include "runtime/base/long_accumulator.h"

#include <math.h>

#define LIMBS LONG_ACCUMULATOR_LIMBS
#define KIND_LONG 0x10
#define KIND_MIXED 0x11

enum { KIND_EMPTY, KIND_INT, KIND_DECIMAL, KIND_FLOAT }; // stored; must match enum sum_kind

struct acc_exact {
    int64_t i, high; // the sum of integers and decimals, laid out as in struct value
    int64_t n, floats, decimals;
    int64_t *limbs; // the sum of floats in fixed point; NULL before the first float
    uint8_t scale;
};

// --- adding and retracting ---

static struct value exact_part(const struct acc_exact *s)
{
    return (struct value){.type = VALUE_DECIMAL, .scale = s->scale, .i = s->i, .high = s->high};
}

// Adds or subtracts an integer or a decimal. A sum without any decimals must fit into an int64.
static int add_exact(struct acc_exact *s, const struct value *v, int sign, struct err *e)
{
    struct value sum = exact_part(s);
    struct decimal d = value_as_decimal(v);
    int64_t i;

    if (s->decimals == 0 && v->type == VALUE_INT)
        return (sign > 0 ? __builtin_add_overflow(s->i, v->i, &s->i)
                         : __builtin_sub_overflow(s->i, v->i, &s->i))
                   ? err_set(e, LEAT_ETYPE, "the sum does not fit into 64 bits")
                   : 0;
    if (decimal_add(value_as_decimal(&sum), sign > 0 ? d : decimal_neg(d), &d) != 0)
        return err_set(e, LEAT_ETYPE, "the sum has more than %d digits", DECIMAL_DIGITS_MAX);
    if (s->decimals == 0 && !decimal_to_int(d, &i))
        return err_set(e, LEAT_ETYPE, "the sum does not fit into 64 bits");
    sum = value_of_decimal(s->decimals == 0 ? (struct decimal){i, 0} : d);
    s->i = sum.i;
    s->high = sum.high;
    s->scale = sum.scale;
    return 0;
}

static double total(const struct acc_exact *s)
{
    int64_t limbs[LIMBS] = {0};
    uint64_t whole = s->i < 0 ? -(uint64_t)s->i : (uint64_t)s->i;

    if (s->limbs != NULL)
        memcpy(limbs, s->limbs, sizeof(limbs));
    long_accumulator_add_integer(limbs, whole, s->i < 0 ? -1 : 1);
    return long_accumulator_round(limbs);
}

static int add_float(struct agg_env *env, struct acc_exact *s, double f, int sign, struct err *e)
{
    if (!isfinite(f))
        return err_set(e, LEAT_ENUMBER, "the sum is not finite");
    if (s->limbs == NULL)
        s->limbs = block_begin(env, LIMBS * sizeof(*s->limbs));
    agg_undo_bytes(env, s->limbs, LIMBS * sizeof(*s->limbs));
    long_accumulator_add(s->limbs, f, sign);
    if (fabs(f) > 1e300 && !isfinite(total(s)))
        return err_set(e, LEAT_ENUMBER, "the sum is not finite");
    return 0;
}

static int count(struct agg_env *env, struct acc_exact *s, const struct value *v, int sign,
                 struct err *e)
{
    s->n += sign;
    switch ((enum value_type)v->type) {
    case VALUE_INT:
        return add_exact(s, v, sign, e);
    case VALUE_DECIMAL:
        s->decimals += sign;
        return add_exact(s, v, sign, e);
    case VALUE_FLOAT:
        s->floats += sign;
        return add_float(env, s, v->f, sign, e);
    default:
        return err_set(e, LEAT_ETYPE, "cannot sum %s", value_type_name(v));
    }
}

static int exact_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                     struct err *e)
{
    struct acc_exact *s = acc;

    (void)time;
    if ((v->type == VALUE_FLOAT && s->decimals > 0) || (v->type == VALUE_DECIMAL && s->floats > 0))
        return err_set(e, LEAT_ETYPE, "decimals and floats cannot be summed together");
    return count(env, s, v, 1, e);
}

static int exact_retract(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                         struct err *e)
{
    (void)time;
    return count(env, acc, v, -1, e);
}

// --- results ---

static struct value sum_result(const struct plan_aggregate *spec, const void *acc, struct arena *a)
{
    const struct acc_exact *s = acc;

    (void)spec, (void)a;
    if (s->n == 0)
        return VALUE_OF_NULL;
    if (s->floats > 0)
        return value_float(total(s));
    return s->decimals > 0 ? exact_part(s) : value_int(s->i);
}

static struct value avg_result(const struct plan_aggregate *spec, const void *acc, struct arena *a)
{
    const struct acc_exact *s = acc;
    struct value part = exact_part(s);
    double sum = s->floats > 0 ? total(s) : (double)value_as_decimal(&part).i;

    (void)spec, (void)a;
    if (s->n == 0)
        return VALUE_OF_NULL;
    return value_float((s->floats > 0 ? sum : sum / pow(10, (double)s->scale)) / (double)s->n);
}

// --- state ---

static int pack_long(const struct acc_exact *s, struct buf *out)
{
    int64_t limbs[LIMBS];
    int first = 0, end = LIMBS;

    memcpy(limbs, s->limbs, sizeof(limbs));
    long_accumulator_normalise(limbs);
    while (first < end && limbs[first] == 0)
        first++;
    while (end > first && limbs[end - 1] == 0)
        end--;
    pack_u8(out, KIND_LONG);
    pack_int(out, s->n);
    pack_int(out, s->i);
    pack_int(out, s->floats);
    pack_int(out, first);
    pack_int(out, end - first);
    for (int i = first; i < end; i++)
        pack_int(out, limbs[i]);
    return 0;
}

static int exact_pack(const void *acc, struct buf *out, struct err *e)
{
    const struct acc_exact *s = acc;
    bool mixed = s->decimals > 0 && s->decimals < s->n;

    (void)e;
    if (s->floats > 0)
        return pack_long(s, out);
    pack_u8(out, mixed             ? KIND_MIXED
                 : s->decimals > 0 ? KIND_DECIMAL
                 : s->n > 0        ? KIND_INT
                                   : KIND_EMPTY);
    pack_int(out, s->n);
    pack_int(out, s->i);
    if (s->decimals > 0)
        pack_scale(out, s->scale, s->high);
    if (mixed)
        pack_int(out, s->decimals);
    return 0;
}

static int unpack_limbs(struct agg_env *env, struct acc_exact *s, struct bytes *in)
{
    int64_t first, n;
    int rc = unpack_int(in, &s->floats);

    rc = rc < 0 ? rc : unpack_int(in, &first);
    rc = rc < 0 ? rc : unpack_int(in, &n);
    if (rc < 0 || first < 0 || n < 0 || first > LIMBS || n > LIMBS - first)
        return LEAT_ECORRUPT;
    s->limbs = block_new(env, LIMBS * sizeof(*s->limbs));
    for (int64_t i = first; i < first + n && rc == 0; i++)
        rc = unpack_int(in, &s->limbs[i]);
    return rc;
}

// Reads a float sum as sum.c stores it: two doubles, the sum and its rounding error.
static int unpack_floats(struct agg_env *env, struct acc_exact *s, struct bytes *in)
{
    double f[2];
    int rc = unpack_f64(in, &f[0]);

    rc = rc < 0 ? rc : unpack_f64(in, &f[1]);
    if (rc < 0 || !isfinite(f[0]) || !isfinite(f[1]))
        return LEAT_ECORRUPT;
    s->floats = s->n;
    s->limbs = block_new(env, LIMBS * sizeof(*s->limbs));
    long_accumulator_add(s->limbs, f[0], 1);
    long_accumulator_add(s->limbs, f[1], 1);
    return 0;
}

static int exact_unpack(struct agg_env *env, void *acc, struct bytes *in)
{
    struct acc_exact *s = acc;
    uint8_t kind;
    int rc = unpack_u8(in, &kind);

    rc = rc < 0 ? rc : unpack_int(in, &s->n);
    rc = rc < 0 ? rc : unpack_int(in, &s->i);
    if (rc < 0)
        return rc;
    if (kind == KIND_LONG)
        return unpack_limbs(env, s, in);
    if (kind == KIND_FLOAT)
        return unpack_floats(env, s, in);
    if (kind != KIND_DECIMAL && kind != KIND_MIXED)
        return kind > KIND_DECIMAL ? LEAT_ECORRUPT : 0;
    s->decimals = s->n;
    rc = unpack_scale(in, &s->scale, &s->high);
    return rc == 0 && kind == KIND_MIXED ? unpack_int(in, &s->decimals) : rc;
}

static void exact_drop(void *acc)
{
    struct acc_exact *s = acc;

    block_free(s->limbs);
    s->limbs = NULL;
}

#define EXACT_CODE                                                                                 \
    .size = sizeof(struct acc_exact), .add = exact_add, .retract = exact_retract,                  \
    .pack = exact_pack, .unpack = exact_unpack, .drop = exact_drop

const struct agg_type agg_exact_sum = {EXACT_CODE, .result = sum_result};
const struct agg_type agg_exact_avg = {EXACT_CODE, .result = avg_result};
