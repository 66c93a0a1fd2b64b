// SPDX-License-Identifier: Apache-2.0
//
// Converts each part of a key to the kinds that a side has, and enumerates the combinations.
#include "operators/join_key_forms.h"

#include "operators/cache/groupkey.h"

static struct value as_text(const struct value *number, struct arena *a)
{
    struct buf text = BUF_EMPTY;
    struct value plain;

    group_key_plain(number, 1, &plain);
    if (value_key_bytes(&plain, &text, NULL) != 0)
        UNREACHABLE("a number is a key");
    return value_text(arena_move(a, &text));
}

static bool as_number(const struct value *v, int kind, struct arena *a, struct value *out)
{
    struct decimal d;

    if (value_decimal(v, &d) != 0)
        return false;
    if (kind == KEY_KIND_PLAIN) {
        d = decimal_reduce(d);
        *out = d.scale == 0 && d.i == (int64_t)d.i ? value_int((int64_t)d.i)
                                                   : value_float(decimal_to_float(d));
    } else if (decimal_rescale(d, kind, &d) == 0) {
        *out = value_of_decimal(d);
    } else {
        return false;
    }
    return v->type == VALUE_TEXT ? bytes_eq(as_text(out, a).s, v->s) : value_eq(v, out, a);
}

// Finds the value of another kind that is the same key as `v`.
static bool convert(const struct value *v, int kind, struct arena *a, struct value *out)
{
    bool is_number = v->type == VALUE_INT || v->type == VALUE_FLOAT || v->type == VALUE_DECIMAL;

    if (kind == KEY_KIND_TEXT && is_number) {
        *out = as_text(v, a);
        return true;
    }
    if (kind == KEY_KIND_TEXT || kind == KEY_KIND_BYTES) {
        *out = *v;
        out->type = kind == KEY_KIND_TEXT ? VALUE_TEXT : VALUE_BYTES;
        return v->type == VALUE_TEXT || v->type == VALUE_BYTES;
    }
    return (is_number || v->type == VALUE_TEXT) && as_number(v, kind, a, out);
}

bool key_forms_find(struct key_forms *f, const uint64_t *kinds, const struct value *parts, int n,
                    struct arena *a)
{
    uint64_t others[LANES_PARTS_MAX], any = 0;

    f->n_parts = n;
    for (int i = 0; i < f->n_parts; i++) {
        others[i] = kinds[i] & ~key_kind_bit(&parts[i]);
        any |= others[i];
    }
    for (int i = 0; i < f->n_parts && any != 0; i++) {
        struct part_forms *p = &f->parts[i];
        size_t room = 1 + (size_t)__builtin_popcountll(others[i]);

        *p = (struct part_forms){.all = arena_alloc(a, room * sizeof *p->all), .n = 1};
        p->all[0] = parts[i];
        for (uint64_t left = others[i]; left != 0; left &= left - 1)
            p->n += convert(&parts[i], __builtin_ctzll(left), a, &p->all[p->n]);
    }
    return any != 0;
}

bool key_forms_next(struct key_forms *f, struct value *parts)
{
    int carry = 0;

    while (carry < f->n_parts && ++f->parts[carry].at == f->parts[carry].n)
        f->parts[carry++].at = 0;
    for (int i = 0; i < f->n_parts; i++)
        parts[i] = f->parts[i].all[f->parts[i].at];
    return carry < f->n_parts;
}
