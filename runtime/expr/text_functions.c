// SPDX-License-Identifier: Apache-2.0
//
// Substrings, splitting, replacing, encodings and digests. No result exceeds TEXT_BYTES_MAX.
#include "runtime/expr/text_functions.h"

#include <sha1.h>
#include <sha2.h>

#include "runtime/base/base64.h"
#include "runtime/base/hex.h"
#include "runtime/base/limits.h"
#include "runtime/base/uuid.h"

enum { SPLIT_PARTS_MAX = 100000, SHOWN_BYTES = 40 };

int text_check_size(const struct call *c, size_t n)
{
    if (n > (size_t)TEXT_BYTES_MAX)
        return err_set(c->e, LEAT_ETYPE, "the result would have more than %d MiB",
                       TEXT_BYTES_MAX >> 20);
    return 0;
}

int text_check_utf8(const struct call *c, int i)
{
    struct bytes s = c->args[i].s;

    if (!bytes_is_utf8(s))
        return err_set(c->e, LEAT_ETYPE, "argument %d is not UTF-8 at byte %zu", i + 1,
                       bytes_utf8_prefix(s));
    return 0;
}

int text_give(const struct call *c, struct buf *text, struct value *out)
{
    size_t n = text->n;
    int rc = text_check_size(c, n);
    uint8_t *p = rc == 0 ? arena_try_alloc(c->arena, n + 1) : NULL;

    if (p != NULL && n > 0)
        memcpy(p, text->p, n);
    buf_deinit(text);
    if (p == NULL)
        return rc != 0 ? rc
                       : err_set(c->e, LEAT_ENOMEM, "out of memory for a string of %zu bytes", n);
    *out = value_text(bytes_of(p, n));
    return 0;
}

// --- strings ---

// Returns the offset of the character that is `count` characters after the one at `from`.
static size_t skip_characters(struct bytes s, size_t from, int64_t count)
{
    for (; count > 0 && from < s.n; count--)
        for (from++; from < s.n && (s.p[from] & 0xc0) == 0x80;)
            from++;
    return from;
}

// Returns the offset of the last `-count` characters.
static size_t last_characters(struct bytes s, int64_t count)
{
    size_t from = s.n;

    while (count < 0 && from > 0)
        count += (s.p[--from] & 0xc0) != 0x80;
    return from;
}

int fn_substr(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s;
    int64_t start = c->args[1].i, length = c->n > 2 ? c->args[2].i : INT64_MAX;
    int rc = text_check_utf8(c, 0);

    if (rc != 0)
        return rc;
    if (start == 0)
        return err_set(c->e, LEAT_ETYPE, "the start is 0: the first character is 1, the last -1");
    if (length < 0)
        return err_set(c->e, LEAT_ETYPE, "the length %lld is negative", (long long)length);
    size_t from = start > 0 ? skip_characters(s, 0, start - 1) : last_characters(s, start);
    size_t to = skip_characters(s, from, length);
    *out = value_text(to > from ? bytes_of(s.p + from, to - from) : BYTES_LIT(""));
    return 0;
}

// Returns the offset of the first `part` at or after `from`, or s.n.
static size_t find(struct bytes s, size_t from, struct bytes part)
{
    if (from >= s.n)
        return s.n;

    const uint8_t *at = part.n == 1 ? memchr(s.p + from, part.p[0], s.n - from)
                                    : memmem(s.p + from, s.n - from, part.p, part.n);
    return at != NULL ? (size_t)(at - s.p) : s.n;
}

// Counts the second argument in the first, after checking that neither can split a character.
static int count_matches(const struct call *c, size_t *n)
{
    struct bytes s = c->args[0].s, part = c->args[1].s;
    int rc = 0;

    *n = 0;
    for (int i = 0; i < c->n && rc == 0; i++)
        rc = text_check_utf8(c, i);
    if (rc == 0 && part.n == 0)
        rc = err_set(c->e, LEAT_ETYPE, "argument 2 must not be empty");
    for (size_t at = 0; rc == 0 && (at = find(s, at, part)) < s.n; at += part.n)
        ++*n;
    return rc;
}

int fn_split(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s, separator = c->args[1].s;
    size_t n;
    int rc = count_matches(c, &n);

    if (rc != 0)
        return rc;
    if (++n > SPLIT_PARTS_MAX)
        return err_set(c->e, LEAT_ETYPE, "the string has %zu parts, and at most %d are allowed", n,
                       SPLIT_PARTS_MAX);
    struct value *items = arena_try_alloc(c->arena, n * sizeof *items);
    if (items == NULL)
        return err_set(c->e, LEAT_ENOMEM, "out of memory for %zu strings", n);
    for (size_t i = 0, from = 0; i < n; i++) {
        size_t to = find(s, from, separator);

        items[i] = value_text(to > from ? bytes_of(s.p + from, to - from) : BYTES_LIT(""));
        from = to + separator.n;
    }
    struct value_array *list = arena_alloc(c->arena, sizeof *list);
    *list = (struct value_array){.n = n, .items = items};
    *out = (struct value){.type = VALUE_ARRAY, .array = list};
    return 0;
}

int fn_replace(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s, old = c->args[1].s, replacement = c->args[2].s;
    struct buf text = BUF_EMPTY;
    size_t n;
    int rc = count_matches(c, &n);

    if (rc == 0)
        rc = text_check_size(c, s.n - n * old.n + n * replacement.n);
    if (rc != 0)
        return rc;
    for (size_t from = 0; from < s.n;) {
        size_t to = find(s, from, old);

        buf_append(&text, s.p + from, to - from);
        if (to < s.n)
            buf_append_bytes(&text, replacement);
        from = to + old.n;
    }
    return text_give(c, &text, out);
}

// --- encodings ---

int fn_hex(const struct call *c, struct value *out)
{
    struct buf text = BUF_EMPTY;

    hex_append(c->args[0].s, &text);
    return text_give(c, &text, out);
}

int fn_base64(const struct call *c, struct value *out)
{
    struct buf text = BUF_EMPTY;

    base64_append(&text, c->args[0].s);
    return text_give(c, &text, out);
}

static int not_encoded(const struct call *c, const char *encoding)
{
    struct bytes s = c->args[0].s;
    struct bytes start = bytes_of(s.p, s.n < SHOWN_BYTES ? s.n : SHOWN_BYTES);

    return err_set(c->e, LEAT_ETYPE, "'%.*s' is not %s", (int)bytes_utf8_prefix(start),
                   (const char *)s.p, encoding);
}

int fn_unhex(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s;
    uint8_t *p = arena_alloc(c->arena, s.n / 2 + 1);

    for (size_t i = 0; i < s.n; i += 2) {
        int high = hex_digit(s.p[i]), low = i + 1 < s.n ? hex_digit(s.p[i + 1]) : -1;

        if (high < 0 || low < 0)
            return not_encoded(c, "pairs of hexadecimal digits");
        p[i / 2] = (uint8_t)(high * 16 + low);
    }
    *out = (struct value){.type = VALUE_BYTES, .s = bytes_of(p, s.n / 2)};
    return 0;
}

int fn_unbase64(const struct call *c, struct value *out)
{
    struct bytes s = c->args[0].s, data;
    uint8_t *standard = arena_alloc(c->arena, s.n + 1);

    for (size_t i = 0; i < s.n; i++) // the URL-safe alphabet of RFC 4648
        standard[i] = s.p[i] == '-' ? '+' : s.p[i] == '_' ? '/' : s.p[i];
    if (!base64_read(bytes_of(standard, s.n), c->arena, &data))
        return not_encoded(c, "base64");
    *out = (struct value){.type = VALUE_BYTES, .s = data};
    return 0;
}

// --- digests ---

int fn_sha256(const struct call *c, struct value *out)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    struct buf text = BUF_EMPTY;
    SHA2_CTX sha;

    SHA256Init(&sha);
    SHA256Update(&sha, c->args[0].s.p, c->args[0].s.n);
    SHA256Final(digest, &sha);
    hex_append(bytes_of(digest, sizeof digest), &text);
    return text_give(c, &text, out);
}

// Makes a version 5 UUID (RFC 9562) in the URL namespace. Its name is the arguments as they would
// be written in a record's key, with a NUL between them.
int fn_uuid(const struct call *c, struct value *out)
{
    static const uint8_t url_namespace[] = {0x6b, 0xa7, 0xb8, 0x11, 0x9d, 0xad, 0x11, 0xd1,
                                            0x80, 0xb4, 0x00, 0xc0, 0x4f, 0xd4, 0x30, 0xc8};
    uint8_t digest[SHA1_DIGEST_LENGTH];
    char text[UUID_TEXT_SIZE];
    struct buf name = BUF_EMPTY;
    struct uuid id;
    SHA1_CTX sha;

    buf_append(&name, url_namespace, sizeof url_namespace);
    for (int i = 0; i < c->n; i++) {
        if (i > 0)
            buf_append_byte(&name, 0);
        if (value_key_bytes(&c->args[i], &name, NULL) != 0) {
            buf_deinit(&name);
            return err_set(c->e, LEAT_ETYPE, "argument %d is %s, which cannot name a UUID", i + 1,
                           value_type_name(&c->args[i]));
        }
    }
    SHA1Init(&sha);
    SHA1Update(&sha, name.p, name.n);
    SHA1Final(digest, &sha);
    memcpy(id.b, digest, sizeof id.b);
    id.b[6] = (uint8_t)((id.b[6] & 0x0f) | 0x50);
    id.b[8] = (uint8_t)((id.b[8] & 0x3f) | 0x80);
    uuid_text(id, text);
    buf_clear(&name);
    buf_append_str(&name, text);
    return text_give(c, &name, out);
}
