// SPDX-License-Identifier: Apache-2.0
//
// Aggregate functions that select one value: min, max, first, last, min_by and max_by. Numbers
// compare with numbers and strings with strings.
#include "operators/aggregates/aggregates.h"
#include "operators/cache/pack.h"

// --- min and max ---

static int extreme_add(struct agg_env *env, struct value *acc, const struct value *v, int sign,
                       struct err *e)
{
    int cmp = -1, rc;

    if (v->type == VALUE_BOOL || value_is_object(v) || value_is_array(v))
        return err_set(e, LEAT_ETYPE, "cannot compare %s", value_type_name(v));
    if (acc->type == VALUE_MISSING)
        return kept_set(env, acc, v, e);
    rc = agg_cmp(v, acc, &cmp, e);
    if (rc < 0)
        return rc;
    return cmp * sign > 0 ? kept_set(env, acc, v, e) : 0;
}

static int min_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                   struct err *e)
{
    (void)time;
    return extreme_add(env, acc, v, -1, e);
}

static int max_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                   struct err *e)
{
    (void)time;
    return extreme_add(env, acc, v, 1, e);
}

static int min_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    const struct value *v = other;

    return v->type == VALUE_MISSING ? 0 : extreme_add(env, acc, v, -1, e);
}

static int max_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    const struct value *v = other;

    return v->type == VALUE_MISSING ? 0 : extreme_add(env, acc, v, 1, e);
}

// Returns 1, to request a recomputation, if the retracted value is the current minimum or maximum.
static int extreme_retract(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                           struct err *e)
{
    int cmp = 0;

    (void)env, (void)time, (void)e;
    return agg_cmp(v, acc, &cmp, NULL) < 0 || cmp == 0;
}

static struct value extreme_result(const struct plan_aggregate *spec, const void *acc,
                                   struct arena *a)
{
    const struct value *v = acc;

    (void)spec, (void)a;
    return v->type == VALUE_MISSING ? VALUE_OF_NULL : *v;
}

static int extreme_pack(const void *acc, struct buf *out, struct err *e)
{
    return pack_value(out, acc, e);
}

static int extreme_unpack(struct agg_env *env, void *acc, struct bytes *in)
{
    return kept_unpack(env, in, acc);
}

static void extreme_drop(void *acc)
{
    kept_drop(acc);
}

#define EXTREME_CODE                                                                               \
    .size = sizeof(struct value), .result = extreme_result, .pack = extreme_pack,                  \
    .unpack = extreme_unpack, .drop = extreme_drop, .retract = extreme_retract, .timeless = true

static const struct agg_type min_code = {
    EXTREME_CODE,
    .add = min_add,
    .merge = min_merge,
    .sliding = SLIDES_LEAST,
};

const struct agg_function agg_min = {
    .name = "min",
    .about = "The smallest number or string.",
    .example = "min \"amount\"",
    .settings = agg_one_argument,
    .wants = AGG_WANTS_ORDERED,
    .gives = agg_gives_argument,
    .code = &min_code,
};

static const struct agg_type max_code = {
    EXTREME_CODE,
    .add = max_add,
    .merge = max_merge,
    .sliding = SLIDES_GREATEST,
};

const struct agg_function agg_max = {
    .name = "max",
    .about = "The largest number or string.",
    .example = "max \"amount\"",
    .settings = agg_one_argument,
    .wants = AGG_WANTS_ORDERED,
    .gives = agg_gives_argument,
    .code = &max_code,
};

// --- first and last ---

// The value comes first, so that extreme_result and extreme_drop work on this struct too.
struct acc_timed {
    struct value value; // VALUE_MISSING until the first value is added
    int64_t time;
};

static int timed_set(struct agg_env *env, struct acc_timed *t, const struct value *v, int64_t time,
                     struct err *e)
{
    t->time = time;
    return kept_set(env, &t->value, v, e);
}

static int first_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                     struct err *e)
{
    struct acc_timed *t = acc;

    if (t->value.type != VALUE_MISSING && time >= t->time)
        return 0;
    return timed_set(env, t, v, time, e);
}

static int last_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                    struct err *e)
{
    struct acc_timed *t = acc;

    if (t->value.type != VALUE_MISSING && time < t->time)
        return 0;
    return timed_set(env, t, v, time, e);
}

static int first_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    const struct acc_timed *t = other;

    return t->value.type == VALUE_MISSING ? 0 : first_add(env, acc, &t->value, t->time, e);
}

static int last_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    const struct acc_timed *t = other;

    return t->value.type == VALUE_MISSING ? 0 : last_add(env, acc, &t->value, t->time, e);
}

static int timed_retract(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                         struct err *e)
{
    (void)env, (void)v, (void)e;
    return time == ((const struct acc_timed *)acc)->time;
}

static int timed_pack(const void *acc, struct buf *out, struct err *e)
{
    const struct acc_timed *t = acc;

    pack_int(out, t->time);
    return pack_value(out, &t->value, e);
}

static int timed_unpack(struct agg_env *env, void *acc, struct bytes *in)
{
    struct acc_timed *t = acc;
    int rc = unpack_int(in, &t->time);

    return rc < 0 ? rc : kept_unpack(env, in, &t->value);
}

#define TIMED_CODE                                                                                 \
    .size = sizeof(struct acc_timed), .result = extreme_result, .pack = timed_pack,                \
    .unpack = timed_unpack, .drop = extreme_drop, .retract = timed_retract, .carries = true

static const struct agg_type first_code = {
    TIMED_CODE,
    .add = first_add,
    .merge = first_merge,
    .sliding = SLIDES_FIRST,
};

const struct agg_function agg_first = {
    .name = "first",
    .about = "The value with the earliest event time; on a tie, the one that arrived first.",
    .example = "first \"id\"",
    .settings = agg_one_argument,
    .gives = agg_gives_argument,
    .code = &first_code,
};

static const struct agg_type last_code = {
    TIMED_CODE,
    .add = last_add,
    .merge = last_merge,
    .sliding = SLIDES_LAST,
};

const struct agg_function agg_last = {
    .name = "last",
    .about = "The value with the latest event time; on a tie, the one that arrived last.",
    .example = "last \"id\"",
    .settings = agg_one_argument,
    .gives = agg_gives_argument,
    .code = &last_code,
};

// --- min_by and max_by ---

// The field `by` comes first, so that extreme_retract works on this struct too.
struct acc_ranked {
    struct value by;         // the best ranking value so far; initially VALUE_MISSING
    struct acc_timed winner; // the value and event time of the best-ranked record
};

// Keeps the candidate if it ranks lower (min_by) or higher (max_by). The earlier record wins a tie.
static int ranked_offer(struct agg_env *env, struct acc_ranked *r,
                        const struct acc_ranked *candidate, int sign, struct err *e)
{
    int cmp = sign, rc = 0;

    if (candidate->by.type == VALUE_MISSING)
        return 0;
    if (r->by.type != VALUE_MISSING)
        rc = agg_cmp(&candidate->by, &r->by, &cmp, e);
    env->tied |= cmp == 0;
    if (rc == 0)
        rc = extreme_add(env, &r->by, &candidate->by, sign, e);
    if (rc == 0 && (cmp * sign > 0 || (cmp == 0 && candidate->winner.time < r->winner.time)))
        rc = timed_set(env, &r->winner, &candidate->winner.value, candidate->winner.time, e);
    return rc;
}

static int min_by_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                      struct err *e)
{
    return ranked_offer(env, acc, &(struct acc_ranked){v[0], {v[1], time}}, -1, e);
}

static int min_by_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    return ranked_offer(env, acc, other, -1, e);
}

static int max_by_add(struct agg_env *env, void *acc, const struct value *v, int64_t time,
                      struct err *e)
{
    return ranked_offer(env, acc, &(struct acc_ranked){v[0], {v[1], time}}, 1, e);
}

static int max_by_merge(struct agg_env *env, void *acc, const void *other, struct err *e)
{
    return ranked_offer(env, acc, other, 1, e);
}

static struct value ranked_result(const struct plan_aggregate *spec, const void *acc,
                                  struct arena *a)
{
    return extreme_result(spec, &((const struct acc_ranked *)acc)->winner.value, a);
}

static int ranked_pack(const void *acc, struct buf *out, struct err *e)
{
    const struct acc_ranked *r = acc;
    int rc = pack_value(out, &r->by, e);

    return rc < 0 ? rc : timed_pack(&r->winner, out, e);
}

static int ranked_unpack(struct agg_env *env, void *acc, struct bytes *in)
{
    struct acc_ranked *r = acc;
    int rc = kept_unpack(env, in, &r->by);

    return rc < 0 ? rc : timed_unpack(env, &r->winner, in);
}

static void ranked_drop(void *acc)
{
    struct acc_ranked *r = acc;

    kept_drop(&r->by);
    kept_drop(&r->winner.value);
}

static const struct type *ranked_gives(struct plan *p, const struct plan_aggregate *a)
{
    (void)p;
    return plan_expr_type(&a->kept);
}

static const struct setting ranked_settings[] = {
    {SETTING("value", EXPR, struct plan_aggregate, kept),
     .given = SETTING_PLACE(struct plan_aggregate, has_kept),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED,
     .about =
         "The value to return from the record; it may be nil, and `$value` is the whole record."},
    {AGG_ARGUMENT("by", SETTING_REQUIRED),
     .about = "The number or string that records are ranked by; nil is skipped."},
    {0},
};

#define RANKED_CODE                                                                                \
    .size = sizeof(struct acc_ranked), .result = ranked_result, .pack = ranked_pack,               \
    .unpack = ranked_unpack, .drop = ranked_drop, .retract = extreme_retract

static const struct agg_type min_by_code = {
    RANKED_CODE,
    .add = min_by_add,
    .merge = min_by_merge,
};

const struct agg_function agg_min_by = {
    .name = "min_by",
    .about = "A value of the record with the smallest `by`, known elsewhere as arg_min. On a tie, "
             "the earlier event time wins, and then the earlier arrival.",
    .example = "min_by(\"id\", \"amount\")",
    .settings = ranked_settings,
    .wants = AGG_WANTS_ORDERED,
    .gives = ranked_gives,
    .code = &min_by_code,
};

static const struct agg_type max_by_code = {
    RANKED_CODE,
    .add = max_by_add,
    .merge = max_by_merge,
};

const struct agg_function agg_max_by = {
    .name = "max_by",
    .about = "A value of the record with the largest `by`, known elsewhere as arg_max. On a tie, "
             "the earlier event time wins, and then the earlier arrival.",
    .example = "max_by(\"id\", \"amount\")",
    .settings = ranked_settings,
    .wants = AGG_WANTS_ORDERED,
    .gives = ranked_gives,
    .code = &max_by_code,
};
