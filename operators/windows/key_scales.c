// SPDX-License-Identifier: Apache-2.0
#include "operators/windows/key_scales.h"

#include "operators/cache/pack.h"

static bool has_scale(const struct results *r, const struct value *parts, int i)
{
    return r->key_scales != NULL && r->key_scales[i] != 0 && parts[i].type == VALUE_DECIMAL;
}

void key_scales_note(struct results *r, const struct value *parts)
{
    for (int i = 0; i < r->n_key; i++)
        if (has_scale(r, parts, i))
            r->key_scales[i] |= UINT64_C(1) << value_as_decimal(&parts[i]).scale;
}

bool key_scales_any(const struct results *r)
{
    for (int i = 0; i < r->n_key && r->key_scales != NULL; i++)
        if (r->key_scales[i] > KEY_KEEPS_SCALE)
            return true;
    return false;
}

struct search {
    struct results *r;
    const struct value *own;
    struct value *parts; // the key that is being tried
    struct bytes *blob;
};

// An unreadable blob is reported when its group is read.
static int note_row(void *arg, const struct state_key *k, struct bytes blob)
{
    const struct search *s = arg;
    uint8_t version, n = 0;
    bool has_parts = unpack_u8(&blob, &version) == 0 && unpack_u8(&blob, &n) == 0;

    (void)k;
    has_parts = has_parts && n == s->r->n_key;
    for (int i = 0; i < n && has_parts; i++)
        has_parts = unpack_value(&blob, &s->parts[i]) == 0;
    if (has_parts)
        key_scales_note(s->r, s->parts);
    return 0;
}

// Tries every combination of scales for the parts from `i` on.
static int try_scales(const struct search *s, int i, bool differs, struct err *e)
{
    struct results *r = s->r;
    struct state_key k = {.parts = s->parts};

    if (i == r->n_key)
        return differs ? run_states(r->op->run)->ops->get(r->state, &k, &r->arena, s->blob, e) : 0;
    s->parts[i] = s->own[i];
    int rc = try_scales(s, i + 1, differs, e);
    if (!has_scale(r, s->own, i))
        return rc;

    struct decimal own = value_as_decimal(&s->own[i]), other;

    for (int scale = 0; scale <= DECIMAL_DIGITS_MAX && rc == 0; scale++) {
        if (scale == own.scale || !(r->key_scales[i] >> scale & 1) ||
            decimal_rescale(own, scale, &other) != 0)
            continue;
        s->parts[i] = value_of_decimal(other);
        rc = try_scales(s, i + 1, true, e);
    }
    return rc;
}

int key_scales_find(struct results *r, const struct value *parts, struct bytes *blob, struct err *e)
{
    struct search s = {.r = r, .own = parts, .blob = blob};
    bool has_decimal = false;
    int rc = 0;

    for (int i = 0; i < r->n_key; i++)
        has_decimal = has_decimal || has_scale(r, parts, i);
    if (!has_decimal)
        return 0;
    s.parts = arena_alloc(&r->arena, (size_t)r->n_key * sizeof *s.parts);
    if (!r->has_stored_scales)
        rc = run_states(r->op->run)->ops->scan(r->state, INT64_MIN, INT64_MAX, note_row, &s, e);
    r->has_stored_scales = rc == 0;
    return rc == 0 ? try_scales(&s, 0, false, e) : rc;
}
