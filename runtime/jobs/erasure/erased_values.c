// SPDX-License-Identifier: Apache-2.0
//
// At each position of the data, a hash of the next six bytes (the anchor) selects the lengths of
// the values that may begin there. Only those lengths are hashed and looked up, so the time does
// not grow with the number of values that begin alike.
#include "runtime/jobs/erasure/erased_values.h"

#include "runtime/base/endian.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/hex.h"
#include "runtime/base/minmax.h"
#include "projections/command_results.h"
#include "runtime/base/arena.h"

enum { ANCHOR_BITS = 18, HEAD_MAX = 63, ESCAPE_DEPTH = 3, SAVED_BYTES = 24, DIGEST_MEMORY = 192 };
enum { WORDS_BYTES_MAX = 15, SHORT_MIN = 2, KEY_DIGITS_MIN = 9 };
enum { CELLS_MEMORY_MAX = 12 << 20, SHARED_MEMORY_MAX = 64 << 20 };

// The first four fields are stored. For a cell, `length` is 0 and `head` identifies the column.
struct digest {
    uint32_t anchor, length;
    uint64_t head, whole; // hashes of the first HEAD_MAX bytes, and of all
    bool is_found, is_ambiguous;
    struct digest *next_length; // a digest with the same head and another length
};

struct erased_values {
    struct hashmap by_head, by_whole;
    struct arena digests;
    struct buf text; // the data in lower case
    int64_t too_short, cells_left_out;
    bool has_loaded;
    uint64_t head_lengths[1 << ANCHOR_BITS]; // a bit for each length, by anchor
};

struct erased_values *erased_values_new(void)
{
    struct erased_values *v = heap_zalloc(sizeof *v);

    hashmap_init(&v->by_head, 0);
    hashmap_init(&v->by_whole, 0);
    arena_init(&v->digests);
    return v;
}

void erased_values_free(struct erased_values *v)
{
    if (v == NULL)
        return;
    hashmap_deinit(&v->by_head);
    hashmap_deinit(&v->by_whole);
    arena_deinit(&v->digests);
    buf_deinit(&v->text);
    heap_free(v);
}

static struct digest *lookup(const struct hashmap *m, uint64_t hash)
{
    return hashmap_get(m, bytes_of(&hash, sizeof hash));
}

static void insert(struct erased_values *v, struct digest digest)
{
    struct digest *d = lookup(&v->by_whole, digest.whole);

    if (d != NULL) {
        d->is_ambiguous |= digest.is_ambiguous;
        return;
    }
    d = arena_alloc(&v->digests, sizeof *d);
    *d = digest;
    hashmap_put(&v->by_whole, bytes_of(&d->whole, sizeof d->whole), d);
    if (d->length > 0)
        v->head_lengths[d->anchor] |= UINT64_C(1) << min_i64(d->length, HEAD_MAX);
    for (const struct digest *o = lookup(&v->by_head, d->head); o != NULL; o = o->next_length)
        if (o->length == d->length)
            return;
    d->next_length = hashmap_put(&v->by_head, bytes_of(&d->head, sizeof d->head), d);
}

static uint32_t anchor_at(const uint8_t *p)
{
    uint64_t six = (uint64_t)load_be32(p) << 16 | load_be16(p + 4);

    return (uint32_t)(six * UINT64_C(0x9e3779b97f4a7c15) >> (64 - ANCHOR_BITS));
}

static uint64_t hash_at(const uint8_t *p, size_t n)
{
    return bytes_hash(bytes_of(p, n), 0);
}

// Copies `data`, which may be the buffer's own. A plus counts as a space, as it does in forms.
static void fold_case(struct buf *text, struct bytes data)
{
    buf_clear(text);
    buf_reserve(text, data.n);
    uint8_t *to = text->p;
    for (size_t i = 0; i < data.n; i++) {
        uint8_t c = data.p[i];
        to[i] = c >= 'A' && c <= 'Z' ? c | 0x20 : c == '+' ? ' ' : c;
    }
    text->n = data.n;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static bool is_few_words(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (i >= WORDS_BYTES_MAX || is_digit(text.p[i]) || text.p[i] == '@')
            return false;
    return true;
}

static void add_text(struct erased_values *v, struct bytes text, size_t min, bool is_shared)
{
    if (is_shared && !erased_values_match(v, text))
        return;
    if (!is_shared && text.n < min) {
        v->too_short += text.n > 0;
        if (text.n >= SHORT_MIN && min == ERASED_TEXT_MIN)
            insert(v, (struct digest){.whole = hash_at(text.p, text.n)});
        return;
    }
    fold_case(&v->text, text);
    struct digest d = {.anchor = anchor_at(v->text.p),
                       .length = (uint32_t)text.n,
                       .head = hash_at(v->text.p, text.n < HEAD_MAX ? text.n : HEAD_MAX),
                       .whole = hash_at(v->text.p, text.n),
                       .is_ambiguous = is_shared || is_few_words(text)};
    if (!is_shared || erased_values_size(v) < SHARED_MEMORY_MAX || lookup(&v->by_whole, d.whole))
        insert(v, d);
}

// Reads `n` hexadecimal digits at `at`. Returns -1 if they are not there.
static int32_t hex_at(const struct buf *b, size_t at, size_t n)
{
    int32_t x = at + n <= b->n ? 0 : -1;

    for (size_t i = at; x >= 0 && i < at + n; i++)
        x = hex_digit(b->p[i]) < 0 ? -1 : x * 16 + hex_digit(b->p[i]);
    return x;
}

// Removes one level of the escapes that begin with `mark`: JSON's backslash or a URL's percent
// sign. Returns whether there were any.
static bool unescape(struct buf *b, uint8_t mark)
{
    static const char names[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    size_t n = 0, before = b->n;

    if (b->n == 0 || memchr(b->p, mark, b->n) == NULL)
        return false;
    for (size_t i = 0; i < b->n; i++) {
        uint8_t next = b->p[i] == mark && i + 1 < b->n ? b->p[i + 1] : 0;
        const char *name = next != 0 && mark == '\\' ? strchr(names, next) : NULL;
        int32_t byte = next != 0 && mark == '%' ? hex_at(b, i + 1, 2) : -1;
        int32_t c = next == 'u' && mark == '\\' ? hex_at(b, i + 2, 4) : -1;
        if (name != NULL) {
            b->p[n++] = (uint8_t)meanings[name - names];
            i++;
        } else if (byte >= 0) {
            b->p[n++] = (uint8_t)byte;
            i += 2;
        } else if (c >= 0) {
            int32_t low = c >= 0xd800 && c < 0xdc00 ? hex_at(b, i + 8, 4) : -1;
            c = low < 0 ? c : 0x10000 + ((c & 0x3ff) << 10) + (low & 0x3ff);
            n += bytes_utf8_put((uint32_t)c, b->p + n);
            i += low < 0 ? 5 : 11;
        } else {
            b->p[n++] = b->p[i];
        }
    }
    b->n = n;
    return n < before;
}

// Tells an email address or a phone number from "address_line_1", "@context" or a date.
static bool is_personal_key(struct bytes key)
{
    for (size_t i = 0, digits = 0; i < key.n; i++) {
        digits = is_digit(key.p[i]) ? digits + 1 : 0;
        if (digits == KEY_DIGITS_MIN || (key.p[i] == '@' && i > 0))
            return true;
    }
    return false;
}

// Scans tokens, since decoding would round or refuse long numbers.
static void add_json(struct erased_values *values, struct bytes json, bool is_shared)
{
    struct buf text = BUF_EMPTY;

    for (size_t i = 0, end = 1; i < json.n; i = end++) {
        if (is_digit(json.p[i])) {
            while (end < json.n && (is_digit(json.p[end]) || json.p[end] == '.'))
                end++;
            add_text(values, bytes_of(json.p + i, end - i), ERASED_NUMBER_MIN, is_shared);
        } else if (json.p[i] == '"') {
            while (end + 1 < json.n && json.p[end] != '"')
                end += json.p[end] == '\\' ? 2 : 1;
            buf_clear(&text);
            buf_append(&text, json.p + i + 1, end - i - 1);
            unescape(&text, '\\');
            for (end++; end < json.n && json.p[end] <= ' ';)
                end++;
            if (end >= json.n || json.p[end] != ':' || is_personal_key(buf_bytes(&text)))
                add_text(values, buf_bytes(&text), ERASED_TEXT_MIN, is_shared);
        }
    }
    buf_deinit(&text);
}

void erased_values_add(void *values, struct bytes json)
{
    add_json(values, json, false);
}

void erased_values_share(void *values, struct bytes json)
{
    add_json(values, json, true);
}

// In binary data, the neighbour of a match may be a length that only looks like a character.
static bool is_text(struct bytes t)
{
    for (size_t i = 0; i < t.n; i++)
        if (t.p[i] < '\t')
            return false;
    return bytes_is_utf8(t);
}

// Tests whether a boundary of a match splits a number, as that of "room 12" in "room 123".
static bool splits_number(struct bytes t, size_t at)
{
    return at > 0 && at < t.n && is_digit(t.p[at - 1]) && is_digit(t.p[at]) && is_text(t);
}

static bool is_in_word(struct bytes t, size_t i)
{
    return i < t.n && (is_digit(t.p[i]) || ((t.p[i] | 0x20) >= 'a' && (t.p[i] | 0x20) <= 'z'));
}

// Tests whether a match is the end of another address, as in "joann@..." or "jo.ann@...".
static bool ends_address(struct bytes t, size_t at, size_t n)
{
    size_t before = at > 1 && t.p[at - 1] == '.' ? at - 1 : at;

    return before > 0 && is_in_word(t, before - 1) && memchr(t.p + at, '@', n) != NULL &&
           is_text(t);
}

// Returns the longest value that begins at `i`, or NULL.
static struct digest *longest_at(const struct erased_values *v, struct bytes t, size_t i)
{
    struct digest *longest = NULL;

    for (uint64_t bits = v->head_lengths[anchor_at(t.p + i)]; bits != 0; bits &= bits - 1) {
        size_t n = (size_t)__builtin_ctzll(bits), rest = t.n - i;
        const struct digest *h = n <= rest ? lookup(&v->by_head, hash_at(t.p + i, n)) : NULL;
        for (; h != NULL; h = h->next_length) {
            struct digest *d =
                h->length <= rest ? lookup(&v->by_whole, hash_at(t.p + i, h->length)) : NULL;
            if (d != NULL && (longest == NULL || d->length > longest->length) &&
                !splits_number(t, i) && !splits_number(t, i + h->length))
                longest = d;
        }
    }
    return longest;
}

static enum match search_text(struct erased_values *v, bool keeps, enum match best)
{
    struct bytes t = buf_bytes(&v->text);

    for (size_t i = 0, ambiguous_end = 0; i + ERASED_TEXT_MIN <= t.n; i++) {
        struct digest *d = longest_at(v, t, i);
        if (d == NULL || i + d->length <= ambiguous_end)
            continue;
        if (d->is_ambiguous || ends_address(t, i, d->length)) {
            ambiguous_end = i + d->length;
            best = best == MATCH_NONE ? MATCH_AMBIGUOUS : best;
        } else {
            d->is_found |= keeps;
            best = MATCH_DISTINCT;
        }
    }
    return best;
}

static enum match search(struct erased_values *v, struct bytes data, bool keeps)
{
    enum match best = MATCH_NONE;

    if (data.n < ERASED_TEXT_MIN || v->by_whole.n == 0)
        return best;
    for (int depth = 0; depth <= ESCAPE_DEPTH; depth++) {
        fold_case(&v->text, data);
        best = search_text(v, keeps, best);
        if (!unescape(&v->text, '\\') && !unescape(&v->text, '%'))
            break;
        data = buf_bytes(&v->text);
    }
    return best;
}

enum match erased_values_grade(struct erased_values *v, struct bytes data)
{
    return search(v, data, false);
}

bool erased_values_match(struct erased_values *v, struct bytes data)
{
    return search(v, data, false) != MATCH_NONE;
}

bool erased_values_match_tied(struct erased_values *v, struct bytes data)
{
    for (size_t i = 0; i < data.n && v->too_short > 0; i++) {
        if (i > 0 && is_in_word(data, i - 1))
            continue;
        for (size_t n = SHORT_MIN; n < ERASED_TEXT_MIN && i + n <= data.n; n++)
            if (!is_in_word(data, i + n) && lookup(&v->by_whole, hash_at(data.p + i, n)) != NULL)
                return true;
    }
    return erased_values_match(v, data);
}

bool erased_values_find(struct erased_values *v, struct bytes data)
{
    return search(v, data, true) == MATCH_DISTINCT;
}

static struct digest cell_digest(const struct erased_cell *c)
{
    uint64_t column = bytes_hash(bytes_str(c->column), bytes_hash(bytes_str(c->table), 1));

    return (struct digest){.head = column,
                           .whole = bytes_hash(c->value, bytes_hash(c->key, column))};
}

void erased_values_add_cell(struct erased_values *v, const struct erased_cell *c)
{
    insert(v, cell_digest(c));
}

void erased_values_add_row_cell(struct erased_values *v, const struct erased_cell *c)
{
    struct digest d = cell_digest(c);

    static_assert(SAVED_BYTES == ERASURE_FINDING_BYTES, "a new version filters the findings");
    d.anchor = ERASURE_FINDING_OF_ROW;
    if (erased_values_size(v) < CELLS_MEMORY_MAX)
        insert(v, d);
    else
        v->cells_left_out++;
}

bool erased_values_find_cell(struct erased_values *v, const struct erased_cell *c)
{
    struct digest *d = lookup(&v->by_whole, cell_digest(c).whole);

    if (d != NULL)
        d->is_found = true;
    return d != NULL;
}

bool erased_values_has_cells(const struct erased_values *v, const char *table, const char *column)
{
    struct erased_cell any = {.table = table, .column = column};

    return lookup(&v->by_head, cell_digest(&any).head) != NULL;
}

size_t erased_values_size(const struct erased_values *v)
{
    return v->by_whole.n * DIGEST_MEMORY;
}

int64_t erased_values_too_short(const struct erased_values *v)
{
    return v->too_short;
}

int64_t erased_values_save(const struct erased_values *v, size_t bytes_max, struct buf *out)
{
    int64_t left_out = v->cells_left_out;
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&v->by_whole, &i, &key, &value);) {
        const struct digest *d = value;
        if (!d->is_found || out->n + SAVED_BYTES > bytes_max) {
            left_out += d->is_found;
            continue;
        }
        buf_append_be32(out, d->anchor);
        buf_append_be32(out, d->length);
        buf_append_be64(out, d->head);
        buf_append_be64(out, d->whole);
    }
    return left_out;
}

bool erased_values_load(struct erased_values *v, struct bytes saved)
{
    for (size_t i = 0; i < saved.n; i += SAVED_BYTES) {
        const uint8_t *p = saved.p + i;
        if (saved.n - i < SAVED_BYTES || load_be32(p) >> ANCHOR_BITS != 0)
            return false;
        insert(v, (struct digest){.anchor = load_be32(p),
                                  .length = load_be32(p + 4),
                                  .head = load_be64(p + 8),
                                  .whole = load_be64(p + 16)});
        v->has_loaded |= load_be32(p + 4) > 0;
    }
    return true;
}

bool erased_values_has_loaded(const struct erased_values *v)
{
    return v->has_loaded;
}
