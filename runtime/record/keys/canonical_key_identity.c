// SPDX-License-Identifier: Apache-2.0
//
// Each value is encoded as a type letter, a count, and that many bytes or values. A number is its
// digits, without trailing fractional zeros. An object's fields are sorted by name, and nil fields
// are omitted.
#include "runtime/record/keys/canonical_key_identity.h"

#include <stdlib.h>

#include "runtime/base/endian.h"
#include "runtime/record/passthrough_token.h"

struct field {
    struct bytes name; // must come first, so that bytes_sort_cmp sorts by name
    struct value value;
};

static int put(struct buf *out, struct value v, struct arena *a, struct err *e);

static void put_head(struct buf *out, char kind, size_t n)
{
    uint8_t head[5] = {(uint8_t)kind};

    store_be32(head + 1, (uint32_t)n);
    buf_append(out, head, sizeof head);
}

static void put_run(struct buf *out, char kind, struct bytes s)
{
    put_head(out, kind, s.n);
    buf_append_bytes(out, s);
}

static int put_number(struct buf *out, const struct value *v, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = value_key_bytes(v, &text, e);

    if (rc == 0 && memchr(text.p, '.', text.n) != NULL && memchr(text.p, 'e', text.n) == NULL) {
        while (text.p[text.n - 1] == '0')
            text.n--;
        text.n -= text.p[text.n - 1] == '.';
    }
    put_run(out, 'n', buf_bytes(&text));
    buf_deinit(&text);
    return rc;
}

static int put_all(struct buf *out, const struct value *v, struct arena *a, struct err *e)
{
    bool object = value_is_object(v);
    struct field *all = arena_alloc(a, (value_count(v) + 1) * sizeof *all);
    struct value_iter it;
    size_t n = 0;
    int rc;

    value_iter_init(&it, v, a);
    while ((rc = value_iter_token(&it, &all[n].name, &all[n].value, e)) == 1)
        n += !object || !value_is_nil(&all[n].value);
    if (object)
        qsort(all, n, sizeof *all, bytes_sort_cmp);
    put_head(out, object ? 'o' : 'a', n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        if (object)
            put_run(out, 's', all[i].name);
        rc = put(out, all[i].value, a, e);
    }
    return rc;
}

static int put(struct buf *out, struct value v, struct arena *a, struct err *e)
{
    int rc = token_force_key(&v, a, e);

    if (rc != 0)
        return rc;
    if (value_is_object(&v) || value_is_array(&v))
        return put_all(out, &v, a, e);
    if (v.type == VALUE_TEXT || v.type == VALUE_BYTES)
        put_run(out, 's', v.s);
    else if (value_is_nil(&v) || v.type == VALUE_BOOL)
        put_head(out, value_is_nil(&v) ? '-' : v.b ? 't' : 'f', 0);
    else
        return put_number(out, &v, e);
    return 0;
}

int identity_of(const struct value *key, struct arena *a, struct bytes *out, struct err *e)
{
    struct buf b = BUF_EMPTY;

    buf_append_byte(&b, IDENTITY_MARK);
    int rc = put(&b, *key, a, e);
    *out = arena_move(a, &b);
    return rc;
}
