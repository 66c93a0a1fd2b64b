// SPDX-License-Identifier: Apache-2.0
//
// The rows of the write-back buffer: packed values, a hash table by key, and a radix sort.
//
// An encoded key has each integer as 8 big-endian bytes with the sign flipped, and each string with
// a zero byte after it. The lengths of the strings follow at the end, which makes the encoding
// unique without escapes. The order of keys only affects speed.
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "projections/tables/write_back_internal.h"
#include "runtime/base/heap.h"

enum { SLOTS_MIN = 32, RADIX_ROWS_MIN = 64, PREFIX_WINDOW = 48, BYTE_VALUES = 256 };

#define SIGN_BIT (UINT64_C(1) << 63)

static bool is_string(const struct value *v)
{
    return v->type == VALUE_TEXT || v->type == VALUE_BYTES;
}

struct bytes row_key_encode(const struct value *row, const int *columns, int n, uint8_t *out)
{
    uint16_t lengths[BUFFERED_COLUMNS_MAX];
    size_t at = 0, n_strings = 0;

    for (int i = 0; i < n; i++) {
        const struct value *v = &row[columns[i]];
        size_t size = is_string(v) ? v->s.n + 1 : sizeof(uint64_t);

        if (v->type == VALUE_NULL || at + size + sizeof lengths > BUFFERED_KEY_BYTES_MAX)
            return bytes_of(out, 0);
        if (is_string(v)) {
            memcpy(out + at, v->s.p, v->s.n);
            out[at + v->s.n] = 0;
            lengths[n_strings++] = (uint16_t)v->s.n;
        } else {
            uint64_t ordered = htobe64((uint64_t)v->i ^ SIGN_BIT);
            ASSERT(v->type == VALUE_INT);
            memcpy(out + at, &ordered, sizeof ordered);
        }
        at += size;
    }
    for (; n_strings > 0; at += sizeof *lengths)
        memcpy(out + at, &lengths[--n_strings], sizeof *lengths);
    return bytes_of(out, at);
}

void row_key_decode(const struct jobtable *t, const struct buffered_row *r, struct value *row)
{
    const uint8_t *at = r->key, *end = r->key + r->key_bytes;

    for (int i = 0; i < t->n_pk; i++) {
        enum logical type = t->columns[t->pk[i]].type;

        if (type == LOGICAL_TEXT || type == LOGICAL_WIDE || type == LOGICAL_BLOB) {
            uint16_t length;
            end -= sizeof length;
            memcpy(&length, end, sizeof length);
            row[t->pk[i]] = (struct value){.type = type == LOGICAL_BLOB ? VALUE_BYTES : VALUE_TEXT,
                                           .s = bytes_of(at, length)};
            at += length + 1;
        } else {
            uint64_t ordered;
            memcpy(&ordered, at, sizeof ordered);
            row[t->pk[i]] = value_int((int64_t)(be64toh(ordered) ^ SIGN_BIT));
            at += sizeof ordered;
        }
    }
    ASSERT(at == end);
}

// Packs each value as its type, and then a 4-byte length and a string, or the 8 bytes of a number.
struct buffered_write *buffered_write_pack(struct arena *a, uint64_t given, const struct value *row)
{
    size_t size = offsetof(struct buffered_write, values);

    for (uint64_t left = given; left != 0; left &= left - 1) {
        const struct value *v = &row[first_column(left)];
        size += 1 + (is_string(v) ? sizeof(uint32_t) + v->s.n : sizeof v->i);
    }
    struct buffered_write *w = arena_alloc(a, size);
    uint8_t *at = w->values;

    w->next = NULL;
    w->given = given;
    for (uint64_t left = given; left != 0; left &= left - 1) {
        const struct value *v = &row[first_column(left)];

        *at++ = v->type;
        if (is_string(v)) {
            uint32_t length = (uint32_t)v->s.n;
            memcpy(at, &length, sizeof length);
            memcpy(at + sizeof length, v->s.p, length);
            at += sizeof length + length;
        } else {
            memcpy(at, &v->i, sizeof v->i);
            at += sizeof v->i;
        }
    }
    return w;
}

void buffered_write_unpack(const struct buffered_write *w, struct value *row)
{
    const uint8_t *at = w->values;

    for (uint64_t left = w->given; left != 0; left &= left - 1) {
        struct value *v = &row[first_column(left)];

        *v = (struct value){.type = *at++};
        if (is_string(v)) {
            uint32_t length;
            memcpy(&length, at, sizeof length);
            v->s = bytes_of(at + sizeof length, length);
            at += sizeof length + length;
        } else {
            memcpy(&v->i, at, sizeof v->i);
            at += sizeof v->i;
        }
    }
}

// --- the hash table ---

static struct bytes key_of(const struct buffered_row *r)
{
    return bytes_of(r->key, r->key_bytes);
}

// Returns the slot that has the key, or the free slot where it belongs.
static struct buffered_slot *probe(const struct buffered_table *t, struct bytes key, uint32_t hash)
{
    for (uint32_t i = hash;; i++) {
        struct buffered_slot *slot = &t->slots[i & (t->n_slots - 1)];

        if (slot->row == 0 || (slot->hash == hash && bytes_eq(key_of(t->rows[slot->row - 1]), key)))
            return slot;
    }
}

static void grow(struct buffered_table *t)
{
    uint32_t n = t->n_slots > 0 ? 2 * t->n_slots : SLOTS_MIN;
    struct buffered_slot *slots = heap_zalloc(n * sizeof *slots);

    for (uint32_t i = 0; i < t->n_slots; i++) {
        uint32_t at = t->slots[i].hash;

        if (t->slots[i].row == 0)
            continue;
        while (slots[at & (n - 1)].row != 0)
            at++;
        slots[at & (n - 1)] = t->slots[i];
    }
    heap_free(t->slots);
    t->slots = slots;
    t->n_slots = n;
    t->rows = (struct buffered_row **)heap_realloc((void *)t->rows,
                                                   n / 2 * sizeof(struct buffered_row *));
}

struct buffered_row *buffered_row_find(const struct buffered_table *t, struct bytes key)
{
    if (t->n_rows == 0)
        return NULL;
    const struct buffered_slot *slot = probe(t, key, (uint32_t)bytes_hash(key, t->seed));
    return slot->row != 0 ? t->rows[slot->row - 1] : NULL;
}

uint32_t buffered_key_hash(const struct buffered_table *t, struct bytes key)
{
    uint32_t hash = (uint32_t)bytes_hash(key, t->seed);

    if (t->n_slots > 0)
        __builtin_prefetch(&t->slots[hash & (t->n_slots - 1)]);
    return hash;
}

struct buffered_row *buffered_row_append(struct buffered_table *t, struct bytes key, uint32_t hash,
                                         struct buffered_write *w, struct arena *a)
{
    struct buffered_row *r;

    if (t->n_rows == t->n_slots / 2)
        grow(t);
    struct buffered_slot *slot = probe(t, key, hash);
    if (slot->row != 0) {
        r = t->rows[slot->row - 1];
        r->last->next = w;
        r->last = w;
        return r;
    }
    r = arena_alloc(a, offsetof(struct buffered_row, key) + key.n);
    r->first = r->last = w;
    r->key_bytes = (uint16_t)key.n;
    r->created = false;
    r->merged = NULL;
    memcpy(r->key, key.p, key.n);
    t->rows[t->n_rows++] = r;
    *slot = (struct buffered_slot){.hash = hash, .row = t->n_rows};
    return r;
}

struct buffered_row *buffered_row_parent(const struct buffered_reference *ref,
                                         const struct value *row, uint64_t known)
{
    uint8_t key[BUFFERED_KEY_BYTES_MAX];

    if (ref->parent->n_rows == 0 || (ref->columns & ~known) != 0)
        return NULL;
    return buffered_row_find(ref->parent,
                             row_key_encode(row, ref->from, ref->parent->table->n_pk, key));
}

bool buffered_row_has_parents(const struct buffered_table *t, const struct value *row,
                              uint64_t known)
{
    for (int i = 0; i < t->n_references; i++)
        if (buffered_row_parent(&t->references[i], row, known) == NULL)
            return false;
    return true;
}

void buffered_rows_clear(struct buffered_table *t)
{
    heap_free((void *)t->rows);
    heap_free(t->slots);
    t->rows = NULL;
    t->slots = NULL;
    t->n_rows = t->n_slots = 0;
    t->max_key = VALUE_OF_MISSING;
}

// --- sorting ---

static int compare_rows(const void *left, const void *right)
{
    const struct buffered_row *x = ((const struct sorted_row *)left)->row;
    const struct buffered_row *y = ((const struct sorted_row *)right)->row;
    int order = memcmp(x->key, y->key, x->key_bytes < y->key_bytes ? x->key_bytes : y->key_bytes);

    return order != 0 ? order : x->key_bytes - y->key_bytes;
}

static uint8_t key_byte(const struct buffered_row *r, size_t i)
{
    return i < r->key_bytes ? r->key[i] : 0;
}

// Sets each prefix to the key's bytes at the first 8 positions where keys differ. Returns how many
// such positions there are.
static int set_prefixes(struct sorted_row *rows, size_t n)
{
    uint8_t first[PREFIX_WINDOW], differs[PREFIX_WINDOW] = {0};
    size_t positions[sizeof(uint64_t)];
    int n_positions = 0;

    for (size_t k = 0; k < PREFIX_WINDOW; k++)
        first[k] = key_byte(rows[0].row, k);
    for (size_t i = 1; i < n; i++) {
        const struct buffered_row *r = rows[i].row;
        size_t length = r->key_bytes < PREFIX_WINDOW ? r->key_bytes : PREFIX_WINDOW;

        for (size_t k = 0; k < length; k++)
            differs[k] |= r->key[k] ^ first[k];
    }
    for (size_t k = 0; k < PREFIX_WINDOW && n_positions < (int)ARRAY_LEN(positions); k++)
        if (differs[k] != 0)
            positions[n_positions++] = k;
    for (size_t i = 0; i < n; i++)
        for (int k = 0; k < n_positions; k++)
            rows[i].prefix = rows[i].prefix << 8 | key_byte(rows[i].row, positions[k]);
    return n_positions;
}

// Sorts by prefix, least significant byte first. Frees `rows` or returns it.
static struct sorted_row *radix_sort(struct sorted_row *rows, size_t n, int n_bytes)
{
    struct sorted_row *spare = heap_alloc(n * sizeof *spare);

    for (int shift = 0; shift < 8 * n_bytes; shift += 8) {
        size_t starts[BYTE_VALUES + 1] = {0};
        struct sorted_row *sorted = spare;

        for (size_t i = 0; i < n; i++)
            starts[(uint8_t)(rows[i].prefix >> shift) + 1]++;
        for (int k = 1; k < BYTE_VALUES; k++)
            starts[k] += starts[k - 1];
        for (size_t i = 0; i < n; i++)
            sorted[starts[(uint8_t)(rows[i].prefix >> shift)]++] = rows[i];
        spare = rows;
        rows = sorted;
    }
    heap_free(spare);
    return rows;
}

struct sorted_row *buffered_rows_sort(const struct buffered_table *t)
{
    size_t n = t->n_rows;
    struct sorted_row *rows = heap_alloc(n * sizeof *rows);

    for (size_t i = 0; i < n; i++)
        rows[i] = (struct sorted_row){.row = t->rows[i]};
    if (n >= RADIX_ROWS_MIN)
        rows = radix_sort(rows, n, set_prefixes(rows, n));
    for (size_t from = 0, to = 1; from < n; from = to++) {
        while (to < n && rows[to].prefix == rows[from].prefix)
            to++;
        if (to - from > 1)
            qsort(rows + from, to - from, sizeof *rows, compare_rows);
    }
    return rows;
}
