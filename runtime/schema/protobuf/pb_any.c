// SPDX-License-Identifier: Apache-2.0
#include "runtime/schema/protobuf/pb_any.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/limits.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/schema/protobuf/pb_wire.h"

enum { HASH_DIGITS = 16 };

const struct pb_message *pb_any_message(const struct pb_schema *s, struct bytes url)
{
    size_t start = url.n;

    while (start > 0 && url.p[start - 1] != '/')
        start--;
    return start < url.n ? pb_message_full_named(s, bytes_of(url.p + start, url.n - start)) : NULL;
}

bool pb_has_any(const struct pb_schema *s)
{
    struct arena a = {0};
    uint32_t *todo = arena_alloc(&a, (s->n_messages + 1) * sizeof *todo);
    bool *seen = arena_zalloc(&a, s->n_messages + 1), found = false;
    size_t n = 0;

    if (s->message != NULL)
        todo[n++] = s->message->id;
    while (n > 0 && !found) {
        const struct pb_message *m = s->messages[todo[--n]];

        found = m->well_known == PB_ANY;
        for (size_t i = 0; i < m->n_fields; i++) {
            const struct pb_message *inner = m->fields[i].message;

            if (inner != NULL && !seen[inner->id]) {
                seen[inner->id] = true;
                todo[n++] = inner->id;
            }
        }
    }
    arena_deinit(&a);
    return found;
}

// Hashes a value, but not the order of its fields or the kind of an empty table, which Lua loses.
// The result is stored in job files.
static uint64_t hash_of(const struct value *v, int depth, struct buf *scratch, struct arena *a)
{
    struct bytes name = BYTES_NULL;
    struct value_iter it;
    struct value member;
    uint64_t sum = 0;

    if (value_is_hidden(v))
        return bytes_hash(v->s, 0);
    if (!value_is_object(v) && !value_is_array(v)) {
        buf_clear(scratch);
        return value_write_state(v, scratch, NULL) == 0 ? bytes_hash(buf_bytes(scratch), 0) : 1;
    }
    if (depth > VALUE_DEPTH_MAX)
        return 1;
    value_iter_init(&it, v, a);
    for (uint64_t i = 0; value_iter_token(&it, &name, &member, NULL) == 1; i++) {
        if (member.type == VALUE_MISSING && !value_is_hidden(&member))
            continue;

        uint64_t place = value_is_array(v) ? i : name.n > 0 ? bytes_hash(name, 0) : UINT64_MAX;
        uint64_t pair[] = {htole64(place), htole64(hash_of(&member, depth + 1, scratch, a))};
        sum += bytes_hash(bytes_of(pair, sizeof pair), 0);
    }
    return sum;
}

static const char *hash_text(const struct value *v, struct arena *a)
{
    struct buf scratch = BUF_EMPTY;
    unsigned long long hash = hash_of(v, 0, &scratch, a);

    buf_deinit(&scratch);
    return arena_printf(a, "%0*llx", HASH_DIGITS, hash);
}

bool pb_any_is_unchanged(struct bytes hashes, enum pb_any_part part, const struct value *v,
                         struct arena *a)
{
    size_t at = (size_t)part * HASH_DIGITS;

    if (part == ANY_PART_UNPACKED && fail_switch("protobuf_repack_any"))
        return false;
    return hashes.n >= at + HASH_DIGITS &&
           bytes_eq_str(bytes_of(hashes.p + at, HASH_DIGITS), hash_text(v, a));
}

static struct value_object *object_with_room(size_t n, struct arena *a)
{
    struct value_object *o = arena_alloc(a, sizeof *o);

    *o = (struct value_object){0, arena_alloc(a, n * sizeof *o->names),
                               arena_alloc(a, n * sizeof *o->values)};
    return o;
}

static void add(struct value_object *o, struct bytes name, struct value v)
{
    o->names[o->n] = name;
    o->values[o->n++] = v;
}

void pb_any_display(struct value *v, struct bytes url, const struct pb_message *type,
                    const struct value *payload, struct arena *a)
{
    struct value_object *o = object_with_room(type->n_fields + 2, a);

    add(o, BYTES_LIT(ANY_TAG), value_text(url));
    if (pb_any_wraps(type))
        add(o, BYTES_LIT("value"), *payload);
    for (size_t i = 0; !pb_any_wraps(type) && i < payload->object->n; i++)
        add(o, payload->object->names[i], payload->object->values[i]);
    v->object = o;
}

void pb_any_add_payload(struct value *v, const struct pb_message *any, const struct value *payload,
                        struct arena *a)
{
    const struct value *fields = v->object->values;
    struct value_object *o = object_with_room(any->n_fields + 2, a);
    struct pb_leftovers hidden = {.message = bytes_str(any->full_name)};

    if (v->object->n > any->n_fields)
        (void)pb_leftovers_unpack(&fields[any->n_fields], &hidden);
    hidden.unset = bytes_str(arena_printf(
        a, "%s%s", hash_text(&fields[any->by_number[1]->index], a), hash_text(payload, a)));
    for (size_t i = 0; i < any->n_fields; i++)
        add(o, any->field_names[i], fields[i]);
    add(o, BYTES_LIT(ANY_UNPACKED), *payload);
    add(o, BYTES_LIT(HIDDEN_FIELD), pb_leftovers_pack(&hidden, a));
    v->object = o;
}
