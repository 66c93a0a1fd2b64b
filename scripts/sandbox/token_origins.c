// SPDX-License-Identifier: Apache-2.0
//
// Recording a value's origin only appends to a list. The two hash indexes are built when an
// original encoding is first restored. Most Lua calls never build them, because no value lost its
// encoding.
#include "scripts/sandbox/token_origins.h"

#include "runtime/record/binary_fields.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"
#include "scripts/sandbox/bytecode.h"

enum {
    ORIGINS_MAX = 1 << 17, // the most values recorded per Lua call; further ones are ignored
    CHAIN_MAX = 64,        // the maximum number of origins examined per bucket
    BUCKETS_MIN = 16,
};

enum evidence { BY_NOTHING, BY_VALUE, BY_NAME, BY_PLACE, BY_CODE };

struct origin {
    struct origin *older, *same_value, *same_place;
    const void *table;
    uint64_t key; // the hash of the field's name (origins_name), or the index in a list
    struct value token, decoded;
    bool canonical; // whether decoding the token lost nothing, so it need not be restored
    bool used;      // whether origins_decimal has already matched this value
};

// What a Lua function assigns to a field: a copy of another field (`moved`), or a computed value.
struct assigned {
    bool moved, computed;
};

static bool is_name(uint64_t key)
{
    return key >> 63 != 0;
}

static uint64_t key_of(const struct origin_site *at)
{
    return bytes_is_null(at->name) ? (uint64_t)at->index : origins_name(at->name);
}

// Even a float that decodes exactly is recorded, so that a 1.5 is not restored as another field's
// 1.50. The same holds for times.
void origins_record(struct origins *o, const struct origin_site *at, const struct value *token,
                    const struct value *decoded)
{
    bool canonical = token->type != VALUE_LAZY || token_is_canonical(token);
    struct origin *x;

    if (o->arena == NULL || o->n == ORIGINS_MAX)
        return;
    if (canonical && decoded->type != VALUE_FLOAT &&
        !(decoded->type == VALUE_INT && origins_may_be_time(decoded->i)))
        return;
    x = arena_alloc(o->arena, sizeof *x);
    x->older = o->newest;
    x->table = at->table;
    x->key = key_of(at);
    x->token = *token;
    x->decoded = *decoded;
    x->canonical = canonical;
    x->used = false;
    o->newest = x;
    o->n++;
    o->any = o->any || !canonical;
}

// --- the indexes ---

static size_t bucket(const struct origins *o, uint64_t hash)
{
    return (size_t)((hash ^ hash >> 32) * UINT64_C(0x9e3779b97f4a7c15) >> 32) & (o->n_buckets - 1);
}

static struct origin **value_bucket(const struct origins *o, const struct value *v)
{
    bool string = v->type == VALUE_TEXT || v->type == VALUE_BYTES;

    return &o->by_value[bucket(o, string ? bytes_hash(v->s, 0) : (uint64_t)v->i)];
}

static struct origin **place_bucket(const struct origins *o, const void *table, uint64_t key)
{
    return &o->by_place[bucket(o, (uintptr_t)table * 31 + key)];
}

// Compares bit for bit, so that 1 is not 1.0 and 0.0 is not -0.0.
static bool is_same_value(const struct value *a, const struct value *b)
{
    if (a->type != b->type)
        return false;
    if (a->type == VALUE_TEXT || a->type == VALUE_BYTES)
        return bytes_eq(a->s, b->s);
    if (a->type == VALUE_DECIMAL)
        return a->scale == b->scale && value_eq(a, b, NULL);
    return a->i == b->i;
}

static bool is_same_token(const struct origin *a, const struct origin *b)
{
    if (a->canonical || b->canonical)
        return a->canonical == b->canonical;
    return a->token.format == b->token.format && bytes_eq(a->token.s, b->token.s);
}

// Returns whether a and b record the same value from the same field, so one can be skipped.
static bool is_repetition(const struct origin *a, const struct origin *b)
{
    bool same_role = is_name(a->key) ? a->key == b->key && (a->table == NULL) == (b->table == NULL)
                                     : !is_name(b->key) && a->table == b->table;

    return same_role && is_same_value(&a->decoded, &b->decoded) && is_same_token(a, b);
}

static void index_origin(struct origins *o, struct origin *x)
{
    struct origin **first = value_bucket(o, &x->decoded), *y = *first;

    for (int n = 0; y != NULL && !is_repetition(x, y); n++)
        y = n < CHAIN_MAX ? y->same_value : NULL;
    if (y == NULL) {
        x->same_value = *first;
        *first = x;
    }
    if (x->table == NULL)
        return;
    first = place_bucket(o, x->table, x->key);
    x->same_place = *first;
    *first = x;
}

static void index_origins(struct origins *o)
{
    if (o->n > o->n_buckets) {
        for (o->n_buckets = BUCKETS_MIN; o->n_buckets < 2 * o->n;)
            o->n_buckets *= 2;
        o->by_value = arena_zalloc(o->arena, 2 * o->n_buckets * sizeof(struct origin *));
        o->by_place = o->by_value + o->n_buckets;
        o->n_indexed = 0;
    }
    for (struct origin *x = o->newest; o->n_indexed < o->n; x = x->older, o->n_indexed++)
        index_origin(o, x);
}

// --- restoring tokens ---

// Returns whether the Lua code assigns a copied or a computed value to the field `to`. If `from` is
// not 0, only copies of the field `from` count as copies.
static struct assigned assigned_to(const struct origins *o, uint64_t to, uint64_t from)
{
    struct assigned found = {false, false};
    struct assignment a;

    for (size_t at = 0; is_name(to) && at < o->assignments.n; at += sizeof a) {
        memcpy(&a, o->assignments.p + at, sizeof a);
        if (a.to != to)
            continue;
        if (a.from == ASSIGNED_COMPUTED)
            found.computed = true;
        else if (from == 0 || a.from == from || a.from == ASSIGNED_ANY_FIELD)
            found.moved = true;
    }
    return found;
}

struct search {
    const struct origins *of;
    const void *table;
    uint64_t key;
    struct assigned code;
    const struct origin *best;
    enum evidence evidence; // how strongly `best` matches the value
    bool tied;              // whether a different token matches equally well
};

static enum evidence evidence_for(const struct search *s, const struct origin *x)
{
    bool same_table = x->table != NULL && x->table == s->table;

    if (s->code.computed && token_is_typed(&x->token))
        return BY_NOTHING;
    if (same_table && x->key == s->key)
        return BY_PLACE;
    if (s->code.moved && x->key == 0 && x->canonical) // such as a call's result, which is no field
        return BY_NOTHING;
    if (s->code.moved && assigned_to(s->of, s->key, x->key).moved)
        return x->table == NULL ? BY_CODE : BY_NAME;
    if (s->code.moved || s->code.computed)
        return BY_NOTHING;
    if (is_name(s->key))
        return x->key == s->key ? BY_NAME : BY_NOTHING;
    if (same_table) // probably the same list element at another index
        return BY_NAME;
    return x->decoded.type == VALUE_FLOAT && !token_is_typed(&x->token) ? BY_VALUE : BY_NOTHING;
}

static void consider(struct search *s, const struct origin *x, const struct value *v)
{
    enum evidence evidence = is_same_value(&x->decoded, v) ? evidence_for(s, x) : BY_NOTHING;

    if (evidence > s->evidence) {
        s->best = x;
        s->evidence = evidence;
        s->tied = false;
    } else if (evidence == s->evidence && s->best != NULL && !is_same_token(x, s->best)) {
        s->tied = true;
    }
}

static struct value digits_of(const struct origins *o, const struct origin *x)
{
    struct value exact;
    struct decimal d;

    if (!x->canonical && value_written(&x->token, true, o->arena, &exact))
        return exact;
    return value_decimal(&x->decoded, &d) == 0 ? value_of_decimal(d) : x->decoded;
}

bool origins_decimal(struct origins *o, struct value *v)
{
    struct origin *found[CHAIN_MAX + 1];
    bool fresh = false, any = false;
    int n = 0, seen = 0;

    if (!o->any)
        return true;
    index_origins(o);
    if (is_same_value(&o->newest->decoded, v)) // the hash index omits repeated values
        found[n++] = o->newest;
    for (struct origin *x = *value_bucket(o, v); x != NULL && seen++ < CHAIN_MAX; x = x->same_value)
        if (x != o->newest && is_same_value(&x->decoded, v))
            found[n++] = x;
    for (int i = 0; i < n; i++)
        fresh = fresh || !found[i]->used;
    for (int i = 0; i < n; i++) {
        struct value exact = digits_of(o, found[i]);

        if (fresh && found[i]->used)
            continue;
        if (any && !value_eq(&exact, v, o->arena))
            return false;
        *v = any ? *v : exact;
        any = found[i]->used = true;
    }
    return true;
}

bool origins_is_base64(struct origins *o, const struct value *v)
{
    int seen = 0;

    if (!o->any || v->type != VALUE_TEXT || v->s.n == 0)
        return false;
    index_origins(o);
    for (struct origin *x = *value_bucket(o, v); x != NULL && seen++ < CHAIN_MAX; x = x->same_value)
        if (is_same_value(&x->decoded, v) && binary_is_marked(&x->token))
            return true;
    return false;
}

// Returns whether decoding has changed the value, and not only its notation. A time in whole
// seconds does not count, since a function that truncates times would get it by chance.
static bool is_rounded(const struct origin *x)
{
    struct value digits = token_decoded(&x->token);

    if (x->decoded.type == VALUE_INT)
        return x->decoded.i % 1000 != 0 && timestamp_lost_nanos(&x->token) != 0;
    return x->decoded.type == VALUE_FLOAT && digits.type == VALUE_LAZY &&
           digits.format == FORMAT_JSON && !token_fits_float(digits.s, x->decoded.f);
}

void origins_note_plain(struct origins *o, struct bytes name, const struct value *v)
{
    if (!o->any || (v->type != VALUE_FLOAT && v->type != VALUE_INT))
        return;
    index_origins(o);
    const struct origin *x = *value_bucket(o, v);

    for (int n = 0; x != NULL && n < CHAIN_MAX && o->rounded == NULL; x = x->same_value, n++)
        if (!x->canonical && is_same_value(&x->decoded, v) && is_rounded(x))
            o->rounded = name.n > 0 ? (const char *)arena_copy(o->arena, name).p : "";
}

void origins_restore(struct origins *o, const struct origin_site *at, struct value *v)
{
    struct search s = {.of = o, .table = at->table, .key = key_of(at)};
    const struct origin *x;

    if (!o->any || value_is_nil(v) || v->type == VALUE_BOOL || v->type == VALUE_LAZY ||
        value_is_object(v) || value_is_array(v))
        return;
    index_origins(o);
    x = *value_bucket(o, v);
    if (x == NULL)
        return;
    s.code = assigned_to(o, s.key, 0);
    for (int n = 0; x != NULL && n < CHAIN_MAX; x = x->same_value, n++)
        consider(&s, x, v);
    x = *place_bucket(o, s.table, s.key);
    for (int n = 0; x != NULL && n < CHAIN_MAX; x = x->same_place, n++)
        if (x->table == s.table && x->key == s.key)
            consider(&s, x, v);
    if (s.best == NULL || s.tied)
        origins_note_plain(o, at->name, v);
    else if (!s.best->canonical)
        *v = value_copy(&s.best->token, o->arena); // copied, as the token may point into old state
}
