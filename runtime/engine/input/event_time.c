// SPDX-License-Identifier: Apache-2.0
//
// Timestamp extraction: the event time that an expression gives, for a source (`time = e`) and for
// the `:time(e)` operator. For an invalid time, the error names the expression or the value.
#include "runtime/engine/operator.h"

#include "runtime/base/datetime.h"
#include "runtime/expr/expr.h"
#include "runtime/record/timestamp.h"

static int time_of_value(const struct value *v, int64_t near, int64_t *t, struct err *e)
{
    const char *why = NULL;
    struct value whole;

    if (v->type == VALUE_FLOAT && v->f > -9e15 && v->f < 9e15 && v->f == (double)(int64_t)v->f) {
        whole = value_int((int64_t)v->f); // accept integers written like 20260305.0
        v = &whole;
    }
    if (v->type == VALUE_INT)
        why = datetime_of_number(v->i, near, t);
    if (why != NULL)
        return err_set(e, LEAT_ETIME, "time: %lld is not a time: %s", (long long)v->i, why);
    if (v->type == VALUE_INT || (v->type == VALUE_TEXT && datetime_parse(v->s, t) == 0))
        return 0;
    if (v->type == VALUE_TEXT)
        return err_set(e, LEAT_ETIME, "time: \"%.*s\" is not a time: %s",
                       (int)(v->s.n < 40 ? v->s.n : 40), (const char *)v->s.p, datetime_why(v->s));
    if (v->type == VALUE_FLOAT)
        return err_set(
            e, LEAT_ETIME,
            "time: %.17g is not a time: it is not an integer. Seconds? \"floor(at * 1000)\"", v->f);
    return err_set(e, LEAT_ETIME, "time: %s is not a time", value_type_name(v));
}

static int no_time(const struct plan_expr *x, const struct value *v, struct err *e)
{
    struct bytes text = x->compiled != NULL ? expr_text(x->compiled) : BYTES_LIT("it");

    if (v->type == VALUE_MISSING && x->compiled != NULL && expr_is_path(x->compiled, NULL))
        return err_set(e, LEAT_ETIME, "time: there is no field %.*s", BYTES_FMT(text));
    return err_set(e, LEAT_ETIME, "time: %.*s is %s", BYTES_FMT(text),
                   v->type == VALUE_NULL ? "null" : "nil");
}

int event_time_of(const struct plan_expr *x, const struct value *v, int64_t near, int64_t *t,
                  struct err *e)
{
    if (v->type == VALUE_FLOAT || v->type == VALUE_DECIMAL) {
        struct value whole = *v;

        timestamp_floor(&whole, x->compiled != NULL && expr_type(x->compiled)->kind == TYPE_TIME);
        return time_of_value(&whole, near, t, e);
    }
    return value_is_nil(v) ? no_time(x, v, e) : time_of_value(v, near, t, e);
}

int event_time_check(int64_t t, int64_t now, int64_t ahead_ms, struct err *e)
{
    if (t < DATETIME_MIN || t > DATETIME_MAX)
        return err_set(e, LEAT_ETIME, "time: %lld is not a time", (long long)t);
    if (t > now && t - now > ahead_ms)
        return err_set(e, LEAT_EAHEAD, "event time is %lld s ahead of the wall clock",
                       (long long)((t - now) / 1000));
    return 0;
}
