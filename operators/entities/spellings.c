// SPDX-License-Identifier: Apache-2.0
#include "operators/entities/spellings.h"

#include "runtime/base/failpoint.h"
#include "runtime/record/passthrough_token.h"

struct spelling {
    uint64_t value; // the hash of the decoded value; 0: the slot is free
    uint64_t token; // the hash of its token; 0: it has none
};

static struct spelling *find(const struct spellings *s, uint64_t value)
{
    size_t i = (value >> 1) & (s->cap - 1);

    while (s->slots[i].value != 0 && s->slots[i].value != value) {
        i = (i + 1) & (s->cap - 1);
    }
    return &s->slots[i];
}

static void grow(struct spellings *s)
{
    struct spellings old = *s;

    s->cap = old.cap > 0 ? 2 * old.cap : 64;
    s->slots = arena_zalloc(s->arena, s->cap * sizeof *s->slots);
    for (size_t i = 0; i < old.cap; i++) {
        if (old.slots[i].value != 0) {
            *find(s, old.slots[i].value) = old.slots[i];
        }
    }
}

static enum spellings_result check_scalar(struct spellings *s, struct value v, bool adds,
                                          struct arena *scratch)
{
    struct spelling x = {0};

    if (value_is_nil(&v) || v.type == VALUE_BOOL) {
        return SPELLINGS_PLAIN;
    }
    bool is_irregular = v.type == VALUE_LAZY || v.type == VALUE_BYTES;
    if (v.type == VALUE_LAZY && !token_is_canonical(&v)) {
        x.token = bytes_hash(v.s, v.format) | 1;
    }
    if (value_force(&v, scratch, NULL) != 0) { // Lua gets the token itself
        return SPELLINGS_IRREGULAR;
    }
    bool is_string = v.type == VALUE_TEXT || v.type == VALUE_BYTES;
    x.value = bytes_hash(is_string ? v.s : bytes_of(&v.i, sizeof v.i), is_string ? 0 : v.type) | 1;
    if (2 * s->n >= s->cap) {
        grow(s);
    }
    struct spelling *known = find(s, x.value);
    if (known->value != 0 && known->token != x.token && !fail_switch("entity_ignores_spellings")) {
        return SPELLINGS_CONFLICT;
    }
    if (known->value == 0 && adds) {
        *known = x;
        s->n++;
    }
    return is_irregular ? SPELLINGS_IRREGULAR : SPELLINGS_PLAIN;
}

enum spellings_result spellings_check(struct spellings *s, const struct value *v, bool adds,
                                      struct arena *scratch)
{
    bool is_object = value_is_object(v);
    struct bytes previous = BYTES_LIT("\1"); // integer keys sort before it
    struct bytes name;
    struct value_iter it;
    struct value member;
    int rc = 0;

    if (!is_object && !value_is_array(v)) {
        return check_scalar(s, *v, adds, scratch);
    }
    bool is_irregular = value_is_map(v);
    value_iter_init(&it, v, scratch);
    while ((rc = value_iter_token(&it, &name, &member, NULL)) == 1) {
        enum spellings_result found = spellings_check(s, &member, adds, scratch);

        if (found == SPELLINGS_CONFLICT) {
            return found;
        }
        is_irregular = is_irregular || found == SPELLINGS_IRREGULAR || value_is_nil(&member) ||
                       (is_object && bytes_cmp(previous, name) >= 0);
        previous = name;
    }
    if (rc != 0) {
        return SPELLINGS_CONFLICT;
    }
    return is_irregular ? SPELLINGS_IRREGULAR : SPELLINGS_PLAIN;
}

bool spellings_conflict(struct spellings *s, const struct value *v)
{
    struct arena scratch;

    arena_init(&scratch);
    enum spellings_result found = spellings_check(s, v, false, &scratch);
    arena_deinit(&scratch);
    return found == SPELLINGS_CONFLICT;
}
