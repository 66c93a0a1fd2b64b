// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_exact_sum.h"

#include <math.h>

#include "projections/views/view_group.h"
#include "runtime/base/heap.h"
#include "runtime/base/long_accumulator.h"
#include "runtime/base/varint.h"

#define LIMBS LONG_ACCUMULATOR_LIMBS

static unsigned __int128 integers(const struct view_sum *s)
{
    return (unsigned __int128)s->high << 64 | s->low;
}

static void add_integer(struct view_sum *s, __int128 v)
{
    unsigned __int128 sum = integers(s) + (unsigned __int128)v;

    s->low = (uint64_t)sum;
    s->high = (uint64_t)(sum >> 64);
}

static int64_t *limbs_of(struct view_sum *s)
{
    if (s->limbs == NULL)
        s->limbs = heap_zalloc(LIMBS * sizeof *s->limbs);
    return s->limbs;
}

void view_sum_add(struct view_sum *s, sqlite3_value *v, int sign)
{
    int type = sqlite3_value_numeric_type(v);

    if (type == SQLITE_NULL)
        return;
    s->n += sign;
    if (type == SQLITE_INTEGER) {
        add_integer(s, (__int128)sqlite3_value_int64(v) * sign);
        return;
    }
    double f = sqlite3_value_double(v);
    s->floats += sign;
    if (isfinite(f))
        long_accumulator_add(limbs_of(s), f, sign);
    else
        s->infinite[f < 0] += sign;
}

// --- the stored form ---
//
// Zigzag varints: the count, and the low and high part of the integers' sum. With floats there
// follow their count, the two counts of infinities, the sign, the index of the first limb of the
// magnitude that is not 0, and the limbs up to the last that is not 0.

static void put(struct buf *out, int64_t v)
{
    buf_reserve(out, 10);
    out->n += varint_put_z64(out->p + out->n, v);
}

static bool take(struct bytes *in, int64_t *v)
{
    size_t n = varint_z64(*in, v);

    *in = bytes_of(in->p + n, in->n - n);
    return n > 0;
}

static void pack_floats(const struct view_sum *s, struct buf *out)
{
    int64_t limbs[LIMBS] = {0};
    int first = 0, end = LIMBS;

    if (s->limbs != NULL)
        memcpy(limbs, s->limbs, sizeof limbs);
    long_accumulator_normalise(limbs);
    bool negative = limbs[LIMBS - 1] < 0;
    if (negative)
        long_accumulator_negate(limbs);
    while (end > 0 && limbs[end - 1] == 0)
        end--;
    while (first < end && limbs[first] == 0)
        first++;
    put(out, s->floats);
    put(out, s->infinite[0]);
    put(out, s->infinite[1]);
    put(out, negative ? -1 : 1);
    put(out, first);
    for (int i = first; i < end; i++)
        put(out, limbs[i]);
}

void view_sum_pack(const struct view_sum *s, struct buf *out)
{
    put(out, s->n);
    put(out, (int64_t)s->low);
    put(out, (int64_t)(s->high + (s->low >> 63))); // 0 for a sum that fits into 64 bits
    if (s->floats > 0)
        pack_floats(s, out);
}

static bool add_packed_floats(struct view_sum *s, struct bytes in)
{
    int64_t floats, infinite[2], sign, at, limb;

    if (!take(&in, &floats) || !take(&in, &infinite[0]) || !take(&in, &infinite[1]) ||
        !take(&in, &sign) || !take(&in, &at) || at < 0)
        return false;
    s->floats += floats;
    s->infinite[0] += infinite[0];
    s->infinite[1] += infinite[1];
    for (; in.n > 0; at++) {
        if (at >= LIMBS || !take(&in, &limb) || limb < 0 || limb > UINT32_MAX)
            return false;
        limbs_of(s)[at] += sign < 0 ? -limb : limb;
    }
    return true;
}

bool view_sum_add_packed(struct view_sum *s, struct bytes packed)
{
    int64_t n, low, high;

    if (!take(&packed, &n) || !take(&packed, &low) || !take(&packed, &high))
        return false;
    s->n += n;
    add_integer(s, low);
    s->high += (uint64_t)high;
    return packed.n == 0 || add_packed_floats(s, packed);
}

// --- results ---

static double rounded(const struct view_sum *s)
{
    __int128 whole = (__int128)integers(s);
    int64_t limbs[LIMBS] = {0};

    if (s->infinite[0] > 0)
        return s->infinite[1] > 0 ? (double)NAN : HUGE_VAL;
    if (s->infinite[1] > 0)
        return -HUGE_VAL;
    if (s->limbs == NULL)
        return (double)whole;
    memcpy(limbs, s->limbs, sizeof limbs);
    long_accumulator_add_integer(limbs, whole < 0 ? -integers(s) : integers(s), whole < 0 ? -1 : 1);
    return long_accumulator_round(limbs);
}

bool view_sum_result(const struct view_sum *s, enum group_function f, struct view_cell *out)
{
    if (s->n == 0) {
        *out = f == GROUP_TOTAL ? VIEW_CELL_FLOAT(0) : VIEW_CELL_NULL;
        return true;
    }
    if (f == GROUP_SUM && s->floats == 0) {
        *out = VIEW_CELL_INT((int64_t)s->low);
        return (__int128)integers(s) == out->i;
    }
    double result = f == GROUP_AVG ? rounded(s) / (double)s->n : rounded(s);
    *out = isnan(result) ? VIEW_CELL_NULL : VIEW_CELL_FLOAT(result);
    return true;
}

void view_sum_deinit(struct view_sum *s)
{
    heap_free(s->limbs);
    *s = (struct view_sum){0};
}

// --- SQL functions ---

struct sum_function {
    const char *name;
    enum group_function function; // GROUP_OTHER: the result is the stored form
};

static void accumulate(sqlite3_context *c, sqlite3_value *v, int sign)
{
    struct view_sum *s = sqlite3_aggregate_context(c, sizeof *s);

    if (s != NULL)
        view_sum_add(s, v, sign);
    else
        sqlite3_result_error_nomem(c);
}

static void sum_step(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    accumulate(c, v[0], 1);
}

static void sum_inverse(sqlite3_context *c, int n, sqlite3_value **v)
{
    (void)n;
    accumulate(c, v[0], -1);
}

static void sum_value(sqlite3_context *c)
{
    static const struct view_sum empty;
    const struct sum_function *f = sqlite3_user_data(c);
    const struct view_sum *s = sqlite3_aggregate_context(c, 0);
    struct buf packed = BUF_EMPTY;
    struct view_cell result;

    if (s == NULL)
        s = &empty;
    if (f->function == GROUP_OTHER) {
        view_sum_pack(s, &packed);
        sqlite3_result_blob(c, packed.p, (int)packed.n, SQLITE_TRANSIENT);
        buf_deinit(&packed);
    } else if (!view_sum_result(s, f->function, &result)) {
        sqlite3_result_error(c, "integer overflow", -1);
    } else if (result.type == SQLITE_INTEGER) {
        sqlite3_result_int64(c, result.i);
    } else if (result.type == SQLITE_FLOAT) {
        sqlite3_result_double(c, result.f);
    }
}

static void sum_final(sqlite3_context *c)
{
    struct view_sum *s = sqlite3_aggregate_context(c, 0);

    sum_value(c);
    if (s != NULL)
        view_sum_deinit(s);
}

int view_sum_functions_install(struct db *db, struct err *e)
{
    static struct sum_function functions[] = {{VIEW_FN_SUM, GROUP_SUM},
                                              {VIEW_FN_TOTAL, GROUP_TOTAL},
                                              {VIEW_FN_AVG, GROUP_AVG},
                                              {VIEW_FN_SUM_STATE, GROUP_OTHER}};

    for (size_t i = 0; i < ARRAY_LEN(functions); i++) {
        int rc = sqlite3_create_window_function(
            db_handle(db), functions[i].name, 1,
            SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, &functions[i], sum_step,
            sum_final, sum_value, sum_inverse, NULL);
        if (rc != SQLITE_OK)
            return db_error(db, rc, e);
    }
    return 0;
}
