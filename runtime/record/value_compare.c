// SPDX-License-Identifier: Apache-2.0
//
// Equality and order of values. Numbers compare by what they are worth, exactly, across int, float
// and decimal: an int64 is never rounded to a double on the way. Beside a decimal a float is the
// number that it is written as: 12.35 is 12.35, though no float is exactly that.
#include "runtime/record/fieldplan.h"

#include <math.h>
#include <stdlib.h>

#include "runtime/base/limits.h"
#include "runtime/record/json_null.h"
#include "runtime/record/passthrough_token.h"

static bool is_number(const struct value *v)
{
    return v->type == VALUE_INT || v->type == VALUE_FLOAT || v->type == VALUE_DECIMAL;
}

static bool is_string(const struct value *v)
{
    return v->type == VALUE_TEXT || v->type == VALUE_BYTES;
}

static int int_cmp_float(int64_t i, double d)
{
    double whole = trunc(d);

    if (!(d < 0x1p63))
        return -1;
    if (d < -0x1p63)
        return 1;
    if (i != (int64_t)whole)
        return i > (int64_t)whole ? 1 : -1;
    return (whole > d) - (whole < d);
}

static int exact_cmp_float(const struct value *a, double f)
{
    struct decimal x = value_as_decimal(a), d;
    double nearest;

    if (a->type == VALUE_INT)
        return int_cmp_float(a->i, f);
    if (decimal_of_float(f, &d) == 0)
        return decimal_cmp(x, d);
    // The float has too many digits to equal a decimal, before the point or after it.
    nearest = decimal_to_float(x);
    if (nearest != f)
        return nearest > f ? 1 : -1;
    return f > 0 ? -1 : 1;
}

static int number_cmp(const struct value *a, const struct value *b)
{
    if (a->type == VALUE_FLOAT && b->type == VALUE_FLOAT)
        return (a->f > b->f) - (a->f < b->f);
    if (a->type == VALUE_INT && b->type == VALUE_INT)
        return (a->i > b->i) - (a->i < b->i);
    if (a->type == VALUE_FLOAT)
        return -exact_cmp_float(b, a->f);
    if (b->type == VALUE_FLOAT)
        return exact_cmp_float(a, b->f);
    return decimal_cmp(value_as_decimal(a), value_as_decimal(b));
}

int value_cmp(const struct value *a, const struct value *b, int *cmp, struct err *e)
{
    if (is_number(a) && is_number(b)) {
        *cmp = number_cmp(a, b);
        return 0;
    }
    if (is_string(a) && is_string(b)) {
        *cmp = bytes_cmp(a->s, b->s);
        return 0;
    }
    return err_set(e, LEAT_ETYPE, "cannot compare %s with %s", value_type_name(a),
                   value_type_name(b));
}

struct comparison {
    struct arena *tmp;
    bool tokens; // tokens count as they are written
};

static bool equal(const struct value *a, const struct value *b, const struct comparison *c,
                  int depth);

static bool arrays_equal(const struct value *a, const struct value *b, const struct comparison *c,
                         int depth)
{
    struct value_iter ia, ib;
    struct value va, vb;
    struct bytes name;

    value_iter_init(&ia, a, c->tmp);
    value_iter_init(&ib, b, c->tmp);
    for (;;) {
        int ra = value_iter_token(&ia, &name, &va, NULL);
        int rb = value_iter_token(&ib, &name, &vb, NULL);
        if (ra != 1 || rb != 1)
            return ra == 0 && rb == 0;
        if (!equal(&va, &vb, c, depth))
            return false;
    }
}

struct member {
    struct bytes name;
    size_t i;
    struct value value;
};

static int member_order(const void *a, const void *b)
{
    const struct member *ma = a, *mb = b;
    int c = bytes_cmp(ma->name, mb->name);

    return c != 0 ? c : (ma->i > mb->i) - (ma->i < mb->i);
}

// The members that read as something, sorted by name, the last of each name. n < 0: cannot be read.
static struct member *members_sorted(const struct value *v, const struct comparison *c, int64_t *n)
{
    struct arena *tmp = c->tmp;
    size_t count = value_count(v), kept = 0;
    struct member *m = arena_alloc(tmp, count * sizeof *m);
    struct value_iter it;

    *n = -1;
    value_iter_init(&it, v, tmp);
    for (size_t i = 0; i < count; i++) {
        m[i].i = i;
        if (value_iter_token(&it, &m[i].name, &m[i].value, NULL) != 1)
            return m;
    }
    if (count > 0)
        qsort(m, count, sizeof *m, member_order);
    for (size_t i = 0; i < count; i++) {
        bool last = i + 1 == count || !bytes_eq(m[i].name, m[i + 1].name);
        if (last && (!value_is_nil(&m[i].value) || (c->tokens && value_is_json_null(&m[i].value))))
            m[kept++] = m[i];
    }
    *n = (int64_t)kept;
    return m;
}

static bool objects_equal(const struct value *a, const struct value *b, const struct comparison *c,
                          int depth)
{
    int64_t na, nb;
    const struct member *ma = members_sorted(a, c, &na), *mb = members_sorted(b, c, &nb);

    if (na < 0 || na != nb)
        return false;
    for (int64_t i = 0; i < na; i++)
        if (!bytes_eq(ma[i].name, mb[i].name) || !equal(&ma[i].value, &mb[i].value, c, depth))
            return false;
    return true;
}

static bool has_form(const struct value *v)
{
    return v->type == VALUE_LAZY && !token_is_canonical(v);
}

// Numbers that fit nowhere are equal when they are written alike.
static bool equal(const struct value *a, const struct value *b, const struct comparison *c,
                  int depth)
{
    struct value va = *a, vb = *b;
    int ra = value_force(&va, c->tmp, NULL), rb = value_force(&vb, c->tmp, NULL);

    if (c->tokens && (has_form(a) || has_form(b)))
        return a->type == b->type && a->format == b->format && bytes_eq(a->s, b->s);
    if (c->tokens && value_is_json_null(a) != value_is_json_null(b))
        return false;
    if (ra != 0 || rb != 0)
        return ra == rb && a->format == b->format && bytes_eq(a->s, b->s);
    if (value_is_nil(&va) || value_is_nil(&vb))
        return value_is_nil(&va) && value_is_nil(&vb);
    if (is_number(&va) && is_number(&vb))
        return number_cmp(&va, &vb) == 0;
    if (is_string(&va) && is_string(&vb))
        return bytes_eq(va.s, vb.s);
    if (va.type == VALUE_BOOL && vb.type == VALUE_BOOL)
        return va.b == vb.b;
    if (depth == 0)
        return false;
    if (value_is_array(&va) && value_is_array(&vb))
        return arrays_equal(&va, &vb, c, depth - 1);
    return value_is_object(&va) && value_is_object(&vb) && objects_equal(&va, &vb, c, depth - 1);
}

bool value_eq(const struct value *a, const struct value *b, struct arena *tmp)
{
    return equal(a, b, &(struct comparison){tmp, false}, VALUE_DEPTH_MAX + 1);
}

bool value_same(const struct value *a, const struct value *b, struct arena *tmp)
{
    return equal(a, b, &(struct comparison){tmp, true}, VALUE_DEPTH_MAX + 1);
}
