// SPDX-License-Identifier: Apache-2.0
//
// Protobuf decoder: runs a program (pb_program.h) over a payload. Strings point into the payload
// and field names into the reader schema, so a message of scalars costs one allocation.
//
// A message is read in two phases. The first goes over its entries, and only collects the bytes of
// singular message fields, because several entries of one such field are merged, which equals
// decoding their concatenation. The second decodes those fields and completes the others.
//
// The input is untrusted. Each length is checked against the remaining bytes, and the depth and the
// total number of values are limited. Unlike Google's libraries, the decoder refuses a known field
// with the wrong wire type and a 32-bit field with a larger number, as both would read as a wrong
// value.
#include "runtime/schema/protobuf/pb_program.h"

#include <math.h>

#include "runtime/base/endian.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/field_name_index.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/narrow_float.h"
#include "runtime/schema/protobuf/pb_any.h"
#include "runtime/schema/protobuf/pb_well_known.h"

#define ALWAYS_INLINE inline __attribute__((always_inline))

enum { ELEMENTS_MIN = 4, KEYS_FEW = 8, PATH_BYTES_MAX = 100, DEFAULT_BYTES_PER_VALUE = 256 };
enum { MSGPACK_UINT64 = 0xcf, ANY_SLOTS = 16 };

struct scan {
    const struct pb_program *program;
    struct arena *arena;
    bool for_display, is_key;
    int depth;
    int64_t values_left, slots_left;
    int64_t slots_hashed; // the slots in the payloads of each Any, summed over all levels
    // Once a function has returned false: the error's class and text, and the path of the field.
    int class;
    const char *problem, *path;
};

// Bytes that are collected in the arena. The first piece is not copied.
struct pieces {
    struct bytes all;
    size_t cap; // 0: `all` points into the payload
};

// The elements of a repeated field, or the entries of a map.
struct collection {
    union {
        struct value_array array;
        struct value_object map;
    };
    size_t cap;
};

// A message that is being read. Until the second phase, the value of a singular message field is
// VALUE_BYTES: its content.
struct reading {
    const struct pb_plan *plan;
    struct value *values;
    uint32_t *chosen; // see pb_oneof_choose
    size_t *caps;     // by field: the `cap` of merged content; NULL until there is any
    struct pieces unknown, unset;
};

static bool read_message(struct scan *x, const struct pb_plan *p, struct bytes content,
                         struct value *out);
static bool unpack(struct scan *x, const struct pb_message *any, struct value *v);

// --- errors and memory ---

LEAT_PRINTF(3, 4)
static bool fail(struct scan *x, int class, const char *fmt, ...)
{
    struct buf b = BUF_EMPTY;
    va_list ap;

    va_start(ap, fmt);
    buf_vprintf(&b, fmt, ap);
    va_end(ap);
    x->class = class;
    x->problem = arena_move_str(x->arena, &b);
    return false;
}

// Adds a field to the front of the error's path.
static bool fail_in(struct scan *x, const struct pb_step *s)
{
    if (x->path == NULL)
        x->path = arena_printf(x->arena, "%.*s", BYTES_FMT(s->field->name));
    else if (strlen(x->path) < PATH_BYTES_MAX)
        x->path = arena_printf(x->arena, "%.*s.%s", BYTES_FMT(s->field->name), x->path);
    else if (x->path[0] != '.')
        x->path = arena_printf(x->arena, "...%s", x->path);
    return false;
}

static inline bool spend(struct scan *x, size_t values)
{
    x->values_left -= (int64_t)values;
    return x->values_left >= 0 ||
           fail(x, LEAT_EDECODE, "it has more than %d fields and elements", AVRO_VALUES_MAX);
}

static inline bool spend_slots(struct scan *x, size_t slots)
{
    x->slots_left -= (int64_t)slots;
    return x->slots_left >= 0 ||
           fail(x, LEAT_EDECODE,
                "its messages need memory for more than %d fields, set or not: split the record",
                PB_SLOTS_MAX);
}

static inline bool has_depth(struct scan *x, int more)
{
    return x->depth + more <= VALUE_DEPTH_MAX ||
           fail(x, LEAT_EDECODE, "it is nested deeper than %d", VALUE_DEPTH_MAX);
}

static inline void *try_alloc(struct scan *x, size_t n)
{
    void *p = arena_try_alloc(x->arena, n);

    if (p == NULL) {
        x->class = LEAT_ENOMEM;
        x->problem = "out of memory";
    }
    return p;
}

static bool pieces_add(struct scan *x, struct pieces *to, struct bytes piece)
{
    size_t n = to->all.n + piece.n;

    if (to->all.n == 0 || (to->cap == 0 && to->all.p + to->all.n == piece.p)) {
        *to = (struct pieces){bytes_of(to->all.n == 0 ? piece.p : to->all.p, n), 0};
        return true;
    }
    if (n > to->cap) {
        uint8_t *room = try_alloc(x, 2 * n);

        if (room == NULL)
            return false;
        memcpy(room, to->all.p, to->all.n);
        *to = (struct pieces){bytes_of(room, to->all.n), 2 * n};
    }
    memcpy((uint8_t *)to->all.p + to->all.n, piece.p, piece.n);
    to->all.n = n;
    return true;
}

// --- scalars ---

// Returns an integer above int64: expressions see a decimal, and JSON gets a number.
static struct value large_unsigned(struct scan *x, uint64_t n)
{
    uint8_t packed[1 + sizeof n] = {MSGPACK_UINT64};

    store_be64(packed + 1, n);
    return token_typed(&(struct typed_token){.decoded = value_of_decimal((struct decimal){n, 0}),
                                             .written = {.type = VALUE_LAZY,
                                                         .format = FORMAT_MSGPACK,
                                                         .s = {packed, sizeof packed}}},
                       x->arena);
}

// Decodes any integer, a bool or an enum's number. A 32-bit type may have been sign-extended.
static ALWAYS_INLINE bool integer_of(struct scan *x, enum pb_type type, uint64_t bits, int64_t *n)
{
    switch (type) {
    case PB_INT32:
    case PB_ENUM:
    case PB_SFIXED32:
        *n = (int32_t)bits;
        break;
    case PB_UINT32:
        *n = (uint32_t)bits;
        break;
    case PB_SINT32:
    case PB_SINT64:
        *n = (int64_t)(bits >> 1) ^ -(int64_t)(bits & 1);
        return type == PB_SINT64 || bits <= UINT32_MAX ||
               fail(x, LEAT_EDECODE, "%lld is out of range for sint32", (long long)*n);
    case PB_BOOL:
        *n = bits != 0;
        return true;
    default:
        *n = (int64_t)bits;
        return true;
    }
    return bits <= UINT32_MAX || (int64_t)bits == (int32_t)bits ||
           fail(x, LEAT_EDECODE, "%lld is out of range for %s", (long long)bits,
                pb_type_names[type]);
}

// Returns an enum's name. A value that only the writer declares has the writer's name, as it will
// once the job has that version; its token's detail, "ENUM=NUMBER", lets the encoder write it. An
// undeclared number reads as its digits, and is a number in JSON.
static struct value symbol_of(struct scan *x, const struct pb_step *s, int64_t n)
{
    const struct pb_enum *en = s->field->enumeration;
    const struct pb_enum_value *known = n == (int32_t)n ? pb_enum_numbered(en, (int32_t)n) : NULL;
    char digits[NUMBER_TEXT_SIZE];

    if (known != NULL)
        return value_text(known->name);
    if (s->symbols != NULL && (known = pb_enum_numbered(s->symbols, (int32_t)n)) != NULL &&
        pb_enum_named(en, known->name) == NULL) {
        const char *detail = arena_printf(x->arena, "%s=%d", en->full_name, known->number);

        return token_typed(
            &(struct typed_token){.decoded = value_text(known->name), .detail = bytes_str(detail)},
            x->arena);
    }

    struct value text = value_text(bytes_of(digits, number_format_int(n, digits)));
    return token_typed(&(struct typed_token){.decoded = text, .written = value_int(n)}, x->arena);
}

// NaN and the infinities become tokens: jobs can copy them, but not compute with them.
static struct value real_of(struct scan *x, enum pb_type type, uint64_t bits)
{
    double f = pb_real_of(type, bits);

    if (isfinite(f))
        return value_float(x->for_display && type == PB_FLOAT ? narrow_float_shortest(f) : f);
    if (x->for_display)
        return value_text(bytes_str(isnan(f) ? "NaN" : f < 0 ? "-Infinity" : "Infinity"));
    return token_not_finite(f, x->arena);
}

static ALWAYS_INLINE void set_type(struct value *out, enum value_type type)
{
    out->type = (uint8_t)type;
    out->format = out->scale = out->flags = 0;
}

// Converts a scalar that is encoded as `type`.
static ALWAYS_INLINE bool read_scalar(struct scan *x, const struct pb_step *s, enum pb_type type,
                                      struct pb_datum raw, struct value *out)
{
    int64_t n;

    if (s->op >= PB_OP_TEXT) {
        bool is_text = s->op != PB_OP_BYTES && bytes_is_utf8(raw.run);

        set_type(out, is_text ? VALUE_TEXT : VALUE_BYTES);
        out->s = raw.run;
        return is_text || s->op != PB_OP_TEXT || fail(x, LEAT_EDECODE, "a string is not UTF-8");
    }
    if (s->op == PB_OP_REAL) {
        set_type(out, VALUE_FLOAT);
        memcpy(&out->f, &raw.bits, sizeof out->f);
        if (type != PB_DOUBLE || !isfinite(out->f))
            *out = real_of(x, type, raw.bits);
        return true;
    }
    if (!integer_of(x, type, raw.bits, &n))
        return false;
    if (s->op == PB_OP_BOOL) {
        *out = value_bool(n != 0);
    } else if (n < 0 && (type == PB_UINT64 || type == PB_FIXED64)) {
        *out = large_unsigned(x, raw.bits);
    } else if (s->op == PB_OP_ENUM) {
        *out = symbol_of(x, s, n);
    } else {
        set_type(out, VALUE_INT);
        out->i = n;
    }
    return true;
}

// --- repeated fields and maps ---

// Returns the collection of the field whose value is *v, with room for `more` elements.
static struct collection *collect(struct scan *x, struct value *v, size_t more)
{
    bool is_map = v->type == VALUE_OBJECT;
    size_t n = is_map ? v->object->n : v->array->n;
    struct collection *c = is_map ? (struct collection *)v->object : (struct collection *)v->array;

    if (!spend(x, is_map ? 2 * more : more))
        return NULL;
    if (n > 0 && n + more <= c->cap)
        return c;

    size_t cap = n > 0 ? 2 * n + more : more == 1 ? ELEMENTS_MIN : more;
    struct collection *grown =
        try_alloc(x, sizeof *c + cap * (sizeof *v + (is_map ? sizeof(struct bytes) : 0)));
    if (grown == NULL)
        return NULL;

    struct value *values = (struct value *)(grown + 1);
    grown->cap = cap;
    if (n > 0)
        memcpy(values, is_map ? c->map.values : c->array.items, n * sizeof *values);
    if (!is_map) {
        grown->array = (struct value_array){n, values};
        v->array = &grown->array;
        return grown;
    }
    grown->map = (struct value_object){n, (struct bytes *)(void *)(values + cap), values};
    if (n > 0)
        memcpy(grown->map.names, c->map.names, n * sizeof *c->map.names);
    v->object = &grown->map;
    return grown;
}

static size_t count_packed(enum pb_wire wire, struct bytes run)
{
    size_t n = 0;

    if (wire != WIRE_VARINT)
        return run.n / (wire == WIRE_I64 ? 8 : 4);
    for (size_t i = 0; i < run.n; i++)
        n += run.p[i] < 0x80;
    return n;
}

// Reads packed numbers. A field that the reader declares as singular gets the last of them.
static bool read_packed(struct scan *x, const struct pb_step *s, struct bytes run, struct value *v)
{
    struct pb_input in = pb_input_of(run);
    struct collection *c = NULL;
    struct pb_datum raw = {0};

    if (s->field->repeated && run.n > 0 && (c = collect(x, v, count_packed(s->wire, run))) == NULL)
        return false;
    while (in.p != in.end) {
        if (!pb_take_number(&in, s->wire, &raw.bits))
            return fail(x, LEAT_EDECODE, "%s", in.damage);
        if (!read_scalar(x, s, s->type, raw, c != NULL ? &c->array.items[c->array.n++] : v))
            return false;
    }
    return true;
}

static bool read_element(struct scan *x, const struct pb_step *s, struct pb_datum raw,
                         struct value *v)
{
    struct collection *c = collect(x, v, 1);

    if (c == NULL)
        return false;

    struct value *element = &c->array.items[c->array.n++];
    if (s->op != PB_OP_MESSAGE)
        return read_scalar(x, s, s->type, raw, element);
    x->depth++;
    bool ok = read_message(x, s->message, raw.run, element);
    x->depth--;
    return ok;
}

static ALWAYS_INLINE bool read_fields(struct scan *x, struct reading *r, struct bytes content);

static bool key_text(struct scan *x, const struct value *key, struct bytes *text)
{
    struct buf b = BUF_EMPTY;

    if (key->type == VALUE_TEXT) {
        *text = key->s;
        return true;
    }
    if (key->type == VALUE_BYTES)
        return fail(x, LEAT_EDECODE, "a map key is not UTF-8");
    if (value_is_fault(key))
        return fail(x, LEAT_ESCHEMA, "%.*s", BYTES_FMT(key->s));
    if (value_write_json(key, &b, NULL) != 0)
        UNREACHABLE("a key is an integer or a bool");
    *text = arena_move(x->arena, &b);
    return true;
}

// Like Google's libraries, this ignores the unknown fields of an entry.
static bool read_map_entry(struct scan *x, const struct pb_step *s, struct bytes content,
                           struct value *v)
{
    struct collection *c = collect(x, v, 1);
    struct value pair[2];
    struct reading r = {.plan = s->message, .values = pair};

    ASSERT(s->message->reader->n_fields == ARRAY_LEN(pair));
    if (c == NULL)
        return false;
    x->depth++;
    bool ok = read_fields(x, &r, content) && key_text(x, &pair[0], &c->map.names[c->map.n]);
    x->depth--;
    if (ok)
        c->map.values[c->map.n++] = pair[1];
    return ok;
}

// Leaves one entry for each key: the last value, at the position of the first.
static void drop_duplicate_keys(struct scan *x, struct value_object *map)
{
    struct name_index index = {0};
    size_t n = 0;

    if (map->n > KEYS_FEW)
        name_index_init(&index, map->n, x->arena);
    for (size_t i = 0; i < map->n; i++) {
        size_t at = 0;

        if (index.at != NULL) {
            uint32_t *slot = name_index_slot(&index, map->names, map->names[i]);

            if (*slot == 0)
                *slot = (uint32_t)n + 1;
            at = *slot - 1;
        }
        while (index.at == NULL && at < n && !bytes_eq_short(map->names[at], map->names[i]))
            at++;
        map->names[at] = map->names[i];
        map->values[at] = map->values[i];
        n += at == n;
    }
    map->n = n;
}

// --- the first phase ---

static bool check_entries(struct scan *x, struct bytes content)
{
    struct pb_input in = pb_input_of(content);
    struct pb_entry entry;

    while (in.p != in.end)
        if (!pb_take_entry(&in, 0, &entry))
            return fail(x, LEAT_EDECODE, "%s", in.damage);
    return true;
}

// Appends to a singular message's content. No entry may begin in one piece and end in the next.
static bool merge(struct scan *x, struct reading *r, uint32_t index, struct bytes more)
{
    struct value *v = &r->values[index];
    size_t n = r->plan->reader->n_fields;

    if (r->caps == NULL) {
        if (!spend_slots(x, n / 2) || (r->caps = try_alloc(x, n * sizeof *r->caps)) == NULL)
            return false;
        memset(r->caps, 0, n * sizeof *r->caps);
    }

    bool merged = (v->flags & VALUE_IS_MERGED) != 0;
    struct pieces content = {v->s, merged ? r->caps[index] : 0};
    if ((!merged && !check_entries(x, v->s)) || !check_entries(x, more) ||
        !pieces_add(x, &content, more))
        return false;
    v->s = content.all;
    v->flags |= VALUE_IS_MERGED;
    r->caps[index] = content.cap;
    return true;
}

static bool wrong_wire(struct scan *x, const struct pb_step *s, enum pb_wire found)
{
    static const char *const names[] = {"a varint", "8 bytes", "a string or message",
                                        "a group",  "",        "4 bytes"};

    return fail(x, LEAT_EDECODE,
                "the schema declares field %u as %s, but the record has %s: was it written with "
                "another message or schema?",
                s->field->number, pb_type_names[s->type], names[found]);
}

static bool read_entry(struct scan *x, struct reading *r, const struct pb_step *s,
                       struct pb_entry entry)
{
    const struct pb_field *f = s->field;
    struct value *v = &r->values[s->index];
    bool is_packed = entry.wire == WIRE_LEN && pb_is_packable(s->wire);

    if (is_packed && !f->repeated)
        is_packed = s->written != NULL && s->written->repeated;
    if (entry.wire != s->wire && !is_packed)
        return wrong_wire(x, s, entry.wire);
    if (f->oneof != NULL)
        pb_oneof_choose(r->plan, s, r->chosen, r->values);
    if (s->op == PB_OP_FAULT) {
        if (value_is_fault(v))
            return true;
        *v = value_fault(LEAT_ESCHEMA, arena_copy(x->arena, bytes_str(s->fault)));
        return spend(x, v->s.n / sizeof *v);
    }
    if (is_packed)
        return read_packed(x, s, entry.value.run, v);
    if (f->map)
        return read_map_entry(x, s, entry.value.run, v);
    if (f->repeated)
        return read_element(x, s, entry.value, v);
    if (s->op != PB_OP_MESSAGE)
        return read_scalar(x, s, s->type, entry.value, v);
    if (v->type == VALUE_BYTES)
        return merge(x, r, s->index, entry.value.run);
    *v = (struct value){.type = VALUE_BYTES, .s = entry.value.run};
    return true;
}

static bool keep_unknown(struct scan *x, struct reading *r, uint32_t number, struct bytes entry)
{
    const struct pb_message *m = r->plan->reader;

    if (x->is_key)
        return fail(x, LEAT_ESCHEMA,
                    "the job's key schema lacks field %u of %s, so different keys would be merged. "
                    "Rebuild the job with a key schema that has it",
                    number, m->full_name);
    if (pb_is_json_value(m))
        return fail(x, LEAT_EDECODE, "%s has no field %u", m->full_name, number);
    return pieces_add(x, &r->unknown, entry);
}

static inline const struct pb_step *step_numbered(const struct pb_plan *p, uint32_t number)
{
    if (number < p->n_dense)
        return p->dense[number];

    const struct pb_field *f = pb_field_numbered(p->reader, number);
    return f != NULL ? &p->steps[f->index] : NULL;
}

static bool bad_entry(struct scan *x, const struct pb_plan *p, uint32_t number, const char *damage)
{
    const struct pb_step *s = step_numbered(p, number);

    if (s == NULL && number != 0)
        return fail(x, LEAT_EDECODE, "%s, in the unknown field %u", damage, number);
    (void)fail(x, LEAT_EDECODE, "%s", damage);
    return s != NULL && fail_in(x, s);
}

// --- the second phase ---

// Gives an absent field the default of `f`, and notes that the encoder should leave it unset.
static bool read_default(struct scan *x, struct reading *r, const struct pb_step *s,
                         const struct pb_field *f)
{
    uint8_t *number = try_alloc(x, VARINT32_MAX);

    // A long default costs time in each message, though the record has no bytes for it.
    return number != NULL && spend_slots(x, 2) &&
           spend(x, f->fallback.text.n / DEFAULT_BYTES_PER_VALUE) &&
           pieces_add(x, &r->unset, bytes_of(number, varint_put_u32(number, f->number))) &&
           read_scalar(x, s, f->type, pb_datum_default(f), &r->values[s->index]);
}

// Gives an absent field the value that it had for its writer. In the reader's oneof it does not
// displace another member: it stays nil beside one that the writer has only passed on, and is not
// encoded beside one that the writer declares.
static bool read_implied(struct scan *x, struct reading *r, const struct pb_step *s)
{
    const struct pb_field *f = s->field, *from = s->written;
    uint32_t other = f->oneof != NULL ? r->chosen[f->oneof - r->plan->reader->oneofs] : 0;

    if (other != 0 && r->plan->steps[other - 1].written == NULL)
        return true;
    if (other != 0 || (f->oneof == NULL && f->fallback.declared))
        return read_default(x, r, s, from);
    if (f->oneof != NULL)
        pb_oneof_choose(r->plan, s, r->chosen, r->values);
    return spend(x, from->fallback.text.n / DEFAULT_BYTES_PER_VALUE) &&
           read_scalar(x, s, from->type, pb_datum_default(from), &r->values[s->index]);
}

static bool complete_field(struct scan *x, struct reading *r, const struct pb_step *s)
{
    const struct pb_field *f = s->field;
    struct value *v = &r->values[s->index];

    if (f->map) {
        if (v->type == VALUE_OBJECT && v->object->n > 1)
            drop_duplicate_keys(x, (struct value_object *)v->object);
        return true;
    }
    if (v->type != VALUE_MISSING)
        return s->op != PB_OP_MESSAGE || read_message(x, s->message, v->s, v);
    if (s->is_implied)
        return read_implied(x, r, s);
    if (f->required)
        return fail(x, LEAT_EDECODE, "the field is required, but missing");
    if (s->op == PB_OP_MESSAGE && r->plan->reader->map_entry)
        return read_message(x, s->message, BYTES_NULL, v);
    if (!f->fallback.declared || f->oneof != NULL || s->op == PB_OP_FAULT || x->for_display)
        return true;
    return read_default(x, r, s, f);
}

// --- messages ---

// Reads the entry at the front of `in`, which the fast path has left, and all further ones.
static __attribute__((noinline)) bool read_entries(struct scan *x, struct reading *r,
                                                   struct pb_input in)
{
    const struct pb_plan *p = r->plan;

    for (; in.p != in.end; in.p = pb_decode_fast(p, in.p, in.end, r->values)) {
        const uint8_t *start = in.p;
        struct pb_entry entry;

        if (!pb_take_entry(&in, 0, &entry))
            return bad_entry(x, p, entry.number, in.damage);

        const struct pb_step *s = step_numbered(p, entry.number);
        if (s == NULL) {
            if (!keep_unknown(x, r, entry.number, bytes_of(start, (size_t)(in.p - start))))
                return false;
        } else if (s->is_simple && s->wire == entry.wire
                       ? !read_scalar(x, s, s->type, entry.value, &r->values[s->index])
                       : !read_entry(x, r, s, entry)) {
            return fail_in(x, s);
        }
    }
    return true;
}

static ALWAYS_INLINE bool read_fields(struct scan *x, struct reading *r, struct bytes content)
{
    const struct pb_plan *p = r->plan;
    struct pb_input in = pb_input_of(content);

    memcpy(r->values, p->blank, p->reader->n_fields * sizeof *r->values);
    in.p = pb_decode_fast(p, in.p, in.end, r->values);
    if (in.p != in.end && !read_entries(x, r, in))
        return false;
    for (size_t i = 0; i < p->n_late; i++)
        if (!complete_field(x, r, p->late[i]))
            return fail_in(x, p->late[i]);
    return true;
}

// Adds the hidden field, for which `o` has a spare value.
static bool keep_leftovers(struct scan *x, const struct reading *r, struct value_object *o)
{
    struct pb_leftovers l = {bytes_str(r->plan->reader->full_name), r->unset.all, r->unknown.all};
    struct bytes *names = try_alloc(x, (o->n + 1) * sizeof *names);

    if (names == NULL || !spend_slots(x, o->n) || !spend(x, l.message.n / sizeof *o->values))
        return false;
    if (o->n > 0)
        memcpy(names, o->names, o->n * sizeof *names);
    names[o->n] = BYTES_LIT(HIDDEN_FIELD);
    o->names = names;
    o->values[o->n++] = pb_leftovers_pack(&l, x->arena);
    return true;
}

// Reads a message as an object of its fields. Only the maps and lists of a JSON value add depth.
static bool read_object(struct scan *x, const struct pb_plan *p, struct bytes content,
                        struct value *out)
{
    const struct pb_message *m = p->reader;
    size_t n = m->n_fields, n_oneofs = m->n_oneofs + p->n_split_oneofs;
    int levels = !pb_is_json_value(m);
    struct value_object *o;

    if (!spend(x, 1) || !spend_slots(x, n + p->n_split_oneofs) || !has_depth(x, levels) ||
        (o = try_alloc(x, sizeof *o + (n + 1) * sizeof *o->values + n_oneofs * sizeof(uint32_t))) ==
            NULL)
        return false;
    *o = (struct value_object){n, (struct bytes *)m->field_names, (struct value *)(o + 1)};

    struct reading r = {.plan = p, .values = o->values, .chosen = (uint32_t *)(o->values + n + 1)};
    for (size_t i = 0; i < n_oneofs; i++)
        r.chosen[i] = 0;
    x->depth += levels;
    bool ok = (!p->has_collections || has_depth(x, 1)) && read_fields(x, &r, content);
    x->depth -= levels;
    if (n_oneofs > 0 && ok && m->well_known == PB_PLAIN)
        pb_oneofs_clear_others(p, content, r.unknown.all, r.chosen, r.values);
    *out = (struct value){.type = VALUE_OBJECT, .object = o};

    bool is_named = x->depth == 0 && levels > 0 && x->program->keeps_name;
    if (ok && (is_named || r.unknown.all.n + r.unset.all.n > 0))
        ok = keep_leftovers(x, &r, o);
    return ok && (m->well_known != PB_ANY || x->program->payloads == NULL || unpack(x, m, out));
}

// Decodes the payload of the Any `*v`, if the schema declares its message.
static bool unpack(struct scan *x, const struct pb_message *any, struct value *v)
{
    const struct value *url = &v->object->values[any->by_number[0]->index];
    const struct value *packed = &v->object->values[any->by_number[1]->index];
    const struct pb_message *m =
        url->type == VALUE_TEXT ? pb_any_message(x->program->payload_schema, url->s) : NULL;
    int64_t slots_before = x->slots_left;
    struct value payload;

    if (m == NULL || packed->type != VALUE_BYTES)
        return true;
    x->depth++;
    bool ok = (x->for_display && !pb_any_wraps(m) ? read_object : read_message)(
        x, x->program->payloads[m->id], packed->s, &payload);
    x->depth--;
    // Each Any hashes or copies all that it contains, so nested ones must not be free.
    if (!ok || !spend_slots(x, ANY_SLOTS + 2 * m->n_fields + packed->s.n / 4))
        return false;
    x->slots_hashed += slots_before - x->slots_left;
    if (x->slots_hashed > 2 * (int64_t)PB_SLOTS_MAX)
        return fail(x, LEAT_EDECODE, "it has a large payload in too many levels of Any");
    if (x->for_display)
        pb_any_display(v, url->s, m, &payload, x->arena);
    else
        pb_any_add_payload(v, any, &payload, x->arena);
    return true;
}

static bool read_message(struct scan *x, const struct pb_plan *p, struct bytes content,
                         struct value *out)
{
    if (!read_object(x, p, content, out))
        return false;
    if (p->reader->well_known != PB_PLAIN)
        pb_well_known_read(p->reader, x->for_display, out, x->arena);
    return true;
}

// Removes the message indexes from the front of `payload`, and finds the plan for their message.
static int plan_of_record(const struct pb_program *p, struct bytes *payload,
                          const struct pb_plan **plan, struct err *e)
{
    struct message_indexes indexes;
    const struct pb_message *m = p->writer->file->messages;

    if (payload->n > 0 && payload->p[0] == 0 && p->writer->file->n_messages > 0) {
        *payload = bytes_of(payload->p + 1, payload->n - 1);
    } else {
        int rc = framing_take_indexes(payload, &indexes, e);

        if (rc != 0)
            return rc;
        if ((m = pb_message_at(p->writer->file, indexes.path, indexes.n)) == NULL)
            return err_set(e, LEAT_EDECODE,
                           "the message indexes [%u%s] name no message of the schema",
                           indexes.path[0], indexes.n > 1 ? ", ..." : "");
    }
    *plan = p->root != NULL ? p->root : p->by_id[m->id];
    if ((*plan)->writer != m)
        return err_set(e, LEAT_ESCHEMA, "the record is a message %s, and the reader expects %s",
                       m->full_name, p->reader->full_name);
    return 0;
}

int pb_scan(const void *program, struct bytes payload, struct arena *a, struct view *v,
            struct err *e)
{
    const struct pb_program *p = program;
    const struct pb_plan *plan = p->root;
    struct scan x = {.program = p,
                     .arena = a,
                     .for_display = p->for_display,
                     .is_key = p->is_key,
                     .values_left = AVRO_VALUES_MAX,
                     .slots_left = PB_SLOTS_MAX};
    struct value root;
    int rc = p->unframed ? 0 : plan_of_record(p, &payload, &plan, e);

    if (rc != 0)
        return rc;
    if (!(plan->reader->well_known == PB_STRUCT ? read_message : read_object)(&x, plan, payload,
                                                                              &root))
        return err_set(e, x.class, "%s%s%s%s: %s",
                       x.class == LEAT_EDECODE ? "bad Protobuf in " : "", plan->reader->full_name,
                       x.path != NULL ? ", field " : "", x.path != NULL ? x.path : "", x.problem);
    view_of(v, p->fields, root, a);
    v->is_altered = p->may_alter && pb_record_is_altered(p, plan, payload);
    if (p->slots != NULL)
        view_place_members(v, p->slots);
    return 0;
}
