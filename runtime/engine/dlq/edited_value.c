// SPDX-License-Identifier: Apache-2.0
//
// Fields are paired by name. An element of a list is paired with an equal one, preferably at its
// own position. A changed element is paired by position, if the list has kept its length.
#include "runtime/engine/dlq/edited_value.h"

#include "runtime/base/base64.h"
#include "runtime/base/diagnostic.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/field_name_index.h"
#include "runtime/record/json_text.h"

// The fields of an object or the elements of a list, with room for one more.
struct items {
    struct value_object all; // an element's name is its JSON
    bool *paired;
};

static bool restore(struct value *edited, const struct value *original, struct arena *a);

static bool is_container(const struct value *v)
{
    return value_is_object(v) || value_is_array(v);
}

// Returns the empty string for a value that JSON cannot represent.
static struct bytes json_of(const struct value *v, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    if (v->type == VALUE_MISSING || value_write_json(v, &b, NULL) != 0)
        buf_clear(&b);
    return arena_move(a, &b);
}

static struct items items_of(const struct value *v, struct arena *a)
{
    size_t room = value_count(v) + 1;
    struct items x = {{0, arena_alloc(a, room * sizeof *x.all.names),
                       arena_alloc(a, room * sizeof *x.all.values)},
                      arena_zalloc(a, room)};
    struct value_iter it;

    value_iter_init(&it, v, a);
    while (x.all.n + 1 < room &&
           value_iter_token(&it, &x.all.names[x.all.n], &x.all.values[x.all.n], NULL) == 1)
        x.all.n++;
    return x;
}

static bool has_hidden(const struct value *v, struct arena *a)
{
    struct items x = is_container(v) ? items_of(v, a) : (struct items){0};

    for (size_t i = 0; i < x.all.n; i++)
        if (has_hidden(&x.all.values[i], a))
            return true;
    return value_is_hidden(v);
}

// Names each element by its JSON, without the blanks that a user may have typed.
static void name_elements(struct items *x, struct arena *a)
{
    for (size_t i = 0; i < x->all.n; i++) {
        struct buf b = BUF_EMPTY;

        json_compact(json_of(&x->all.values[i], a), &b);
        x->all.names[i] = arena_move(a, &b);
    }
}

static bool pair(struct items *now, size_t i, struct items *was, size_t k, struct arena *a)
{
    now->paired[i] = was->paired[k] = true;
    return restore(&now->all.values[i], &was->all.values[k], a);
}

// Pairs the remaining items that have equal names. Several of one name are paired in their order.
static bool pair_by_name(struct items *now, struct items *was, struct arena *a)
{
    uint32_t *next = arena_zalloc(a, (was->all.n + 1) * sizeof *next);
    struct name_index index;
    bool kept = true;

    name_index_init(&index, was->all.n, a);
    for (size_t k = was->all.n; k-- > 0;) {
        uint32_t *first = name_index_slot(&index, was->all.names, was->all.names[k]);

        if (was->paired[k])
            continue;
        next[k] = *first;
        *first = (uint32_t)k + 1;
    }
    for (size_t i = 0; i < now->all.n; i++) {
        uint32_t *first = name_index_slot(&index, was->all.names, now->all.names[i]), k = *first;

        if (now->paired[i] || k == 0 || was->paired[k - 1])
            continue;
        *first = next[k - 1] != 0 ? next[k - 1] : k;
        kept &= pair(now, i, was, k - 1, a);
    }
    return kept;
}

static bool pair_elements(struct items *now, struct items *was, struct arena *a)
{
    size_t n = now->all.n == was->all.n ? now->all.n : 0;
    bool kept = true;

    name_elements(now, a);
    name_elements(was, a);
    for (size_t i = 0; i < n; i++)
        if (bytes_eq(now->all.names[i], was->all.names[i]))
            kept &= pair(now, i, was, i, a);
    kept &= pair_by_name(now, was, a);
    for (size_t i = 0; i < n; i++)
        if (!now->paired[i] && !was->paired[i])
            kept &= pair(now, i, was, i, a);
    // A new element of a list of bytes is bytes too.
    for (size_t i = 0; i < now->all.n && was->all.n > 0; i++)
        if (!now->paired[i] && was->all.values[0].type == VALUE_BYTES)
            kept &= restore(&now->all.values[i], &was->all.values[0], a);
    return kept;
}

// An item without a counterpart was deleted, unless the edit has a new one that it may have become.
static bool loses_hidden(const struct items *now, const struct items *was, struct arena *a)
{
    bool has_new = false;

    for (size_t i = 0; i < now->all.n; i++)
        has_new |= !now->paired[i] && is_container(&now->all.values[i]);
    for (size_t k = 0; has_new && k < was->all.n; k++)
        if (!was->paired[k] && is_container(&was->all.values[k]) &&
            has_hidden(&was->all.values[k], a))
            return true;
    return false;
}

static bool restore_scalar(struct value *edited, const struct value *original, struct arena *a)
{
    struct bytes json = json_of(edited, a), data;
    struct value text = *edited;

    if (json.n > 0 && bytes_eq(json, json_of(original, a))) {
        *edited = *original;
        return true;
    }
    if (value_force(&text, a, NULL) == 0 && text.type == VALUE_TEXT) {
        if (original->type == VALUE_BYTES && base64_read(text.s, a, &data))
            *edited = (struct value){.type = VALUE_BYTES, .s = data};
        else if (binary_is_marked(original))
            binary_fields_mark(BYTES_LIT("[\"\"]"), edited, a);
    }
    return value_is_nil(edited) || !has_hidden(original, a);
}

// Returns false if a hidden field is lost with a value that the user has not deleted.
static bool restore(struct value *edited, const struct value *original, struct arena *a)
{
    bool is_list = value_is_array(edited);

    if (is_list ? !value_is_array(original)
                : !value_is_object(edited) || !value_is_object(original))
        return restore_scalar(edited, original, a);

    struct items now = items_of(edited, a), was = items_of(original, a);
    bool kept = is_list ? pair_elements(&now, &was, a) : pair_by_name(&now, &was, a);
    kept = kept && !loses_hidden(&now, &was, a);
    if (is_list) {
        struct value_array *list = arena_alloc(a, sizeof *list);

        *list = (struct value_array){now.all.n, now.all.values};
        *edited = (struct value){.type = VALUE_ARRAY, .array = list};
        return kept;
    }

    struct value_object *o = arena_alloc(a, sizeof *o);
    *o = now.all;
    for (size_t k = 0; k < was.all.n && o->n == now.all.n; k++) {
        if (was.paired[k] || !value_is_hidden(&was.all.values[k]))
            continue;
        o->names[o->n] = was.all.names[k];
        o->values[o->n++] = was.all.values[k];
    }
    *edited = (struct value){.type = VALUE_OBJECT, .object = o};
    return kept;
}

void edited_value_restore(struct value *edited, const struct value *original, const char *job,
                          struct arena *a)
{
    if (!restore(edited, original, a))
        warn_job(CODE("edit-incomplete"), job,
                 "the edit of a parked record drops unknown Protobuf fields of a nested message "
                 "that cannot be matched with the original: to keep them, use the displayed field "
                 "names, and do not change a list's length and its elements at once");
}
