// SPDX-License-Identifier: Apache-2.0
#include "projections/views/view_rows.h"

#include <strings.h>

#include "runtime/base/array.h"
#include "runtime/base/decimal.h"
#include "runtime/base/endian.h"
#include "runtime/base/heap.h"

#define SLOTS_MIN 16
#define SLOTS_KEPT 8192 // a cleared set keeps a table up to this size

struct view_slot {
    uint32_t hash;
    uint32_t row; // the index in `rows` plus 1; 0 for a free slot
};

static bool has_bytes(const struct view_cell *c)
{
    return c->type == SQLITE_TEXT || c->type == SQLITE_BLOB;
}

struct view_cell view_cell_of(sqlite3_value *v)
{
    struct view_cell c = {.type = (uint32_t)sqlite3_value_type(v)};

    if (c.type == SQLITE_INTEGER) {
        c.i = sqlite3_value_int64(v);
    } else if (c.type == SQLITE_FLOAT) {
        c.f = sqlite3_value_double(v);
    } else if (c.type != SQLITE_NULL) {
        c.p = c.type == SQLITE_TEXT ? sqlite3_value_text(v) : sqlite3_value_blob(v);
        c.n = (uint32_t)sqlite3_value_bytes(v);
        if (c.p == NULL)
            c = (struct view_cell){.type = c.type, .p = (const uint8_t *)""};
    }
    return c;
}

struct view_cell view_cell_copy(struct view_cell c, struct arena *a)
{
    if (has_bytes(&c))
        c.p = arena_copy(a, bytes_of(c.p, c.n)).p;
    return c;
}

bool view_cell_same(const struct view_cell *a, const struct view_cell *b)
{
    if (a->type != b->type)
        return false;
    if (has_bytes(a))
        return bytes_eq_short(bytes_of(a->p, a->n), bytes_of(b->p, b->n));
    return a->type == SQLITE_NULL || a->i == b->i;
}

static int compare_int_with_float(int64_t i, double f)
{
    int64_t whole;

    if (view_float_to_int(f, &whole))
        return (i > whole) - (i < whole);
    return f >= 0x1p63 || (f > -0x1p63 && (double)i < f) ? -1 : 1;
}

int view_cell_compare(const struct view_cell *a, const struct view_cell *b)
{
    static const int rank[] = {[SQLITE_NULL] = 0,
                               [SQLITE_INTEGER] = 1,
                               [SQLITE_FLOAT] = 1,
                               [SQLITE_TEXT] = 2,
                               [SQLITE_BLOB] = 3};

    if (rank[a->type] != rank[b->type] || a->type == SQLITE_NULL)
        return rank[a->type] - rank[b->type];
    if (has_bytes(a))
        return bytes_cmp(bytes_of(a->p, a->n), bytes_of(b->p, b->n));
    if (a->type != b->type)
        return a->type == SQLITE_INTEGER ? compare_int_with_float(a->i, b->f)
                                         : -compare_int_with_float(b->i, a->f);
    return a->type == SQLITE_INTEGER ? (a->i > b->i) - (a->i < b->i)
                                     : (a->f > b->f) - (a->f < b->f);
}

bool view_float_to_int(double f, int64_t *out)
{
    if (!(f >= -0x1p63 && f < 0x1p63))
        return false;
    *out = (int64_t)f;
    return (double)*out == f;
}

void view_cell_bind(sqlite3_stmt *s, int i, const struct view_cell *c)
{
    switch (c->type) {
    case SQLITE_INTEGER:
        (void)sqlite3_bind_int64(s, i, c->i);
        break;
    case SQLITE_FLOAT:
        (void)sqlite3_bind_double(s, i, c->f);
        break;
    case SQLITE_TEXT:
        (void)sqlite3_bind_text(s, i, (const char *)c->p, (int)c->n, SQLITE_STATIC);
        break;
    case SQLITE_BLOB:
        (void)sqlite3_bind_blob(s, i, c->p, (int)c->n, SQLITE_STATIC);
        break;
    default:
        (void)sqlite3_bind_null(s, i);
    }
}

struct view_cell *view_row_copy(const struct view_cell *row, int n, struct arena *a)
{
    struct view_cell *copy = arena_alloc(a, (size_t)n * sizeof *copy);

    for (int i = 0; i < n; i++)
        copy[i] = view_cell_copy(row[i], a);
    return copy;
}

void view_row_read(sqlite3_stmt *s, int n, struct view_cell *row)
{
    for (int i = 0; i < n; i++)
        row[i] = view_cell_of(sqlite3_column_value(s, i));
}

// --- keys ---

enum view_collation view_collation_named(const char *name)
{
    if (name == NULL)
        return VIEW_BINARY;
    if (strcasecmp(name, "nocase") == 0)
        return VIEW_NOCASE;
    if (strcasecmp(name, "rtrim") == 0)
        return VIEW_RTRIM;
    return strcasecmp(name, "_leat_decimal") == 0 ? VIEW_DECIMAL : VIEW_BINARY;
}

// Returns the one spelling of all equal values, apart from the case of letters.
static struct view_cell canonical(const struct view_key_part *part, const struct view_cell *row,
                                  char digits[DECIMAL_TEXT_SIZE])
{
    struct view_cell c = row[part->column];
    struct decimal d;
    int64_t whole;

    if (c.type == SQLITE_FLOAT && view_float_to_int(c.f, &whole))
        return VIEW_CELL_INT(whole);
    if (c.type != SQLITE_TEXT)
        return c;
    while (part->collation == VIEW_RTRIM && c.n > 0 && c.p[c.n - 1] == ' ')
        c.n--;
    if (part->collation == VIEW_DECIMAL && decimal_parse(bytes_of(c.p, c.n), &d) == 0) {
        c.n = (uint32_t)decimal_format(decimal_reduce(d), digits);
        c.p = (const uint8_t *)digits;
    }
    return c;
}

static bool ignores_case(const struct view_key_part *part, const struct view_cell *c)
{
    return part->collation == VIEW_NOCASE && c->type == SQLITE_TEXT;
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

static uint64_t mix(uint64_t hash, uint64_t v)
{
    hash = (hash ^ v) * UINT64_C(0x9e3779b97f4a7c15);
    return hash ^ hash >> 32;
}

static uint32_t key_hash(const struct view_key *key, const struct view_cell *row)
{
    uint64_t hash = (uintptr_t)key->parts; // a seed that differs from process to process
    char digits[DECIMAL_TEXT_SIZE];

    for (int i = 0; i < key->n; i++) {
        struct view_cell c = canonical(&key->parts[i], row, digits);

        if (ignores_case(&key->parts[i], &c)) {
            for (uint32_t k = 0; k < c.n; k++)
                hash = mix(hash, lower(c.p[k]));
        } else if (has_bytes(&c)) {
            hash = bytes_hash(bytes_of(c.p, c.n), hash);
        } else {
            hash = mix(hash, c.type == SQLITE_NULL ? 0 : (uint64_t)c.i);
        }
    }
    return (uint32_t)mix(hash, 0);
}

static bool part_equal(const struct view_key_part *part, const struct view_cell *a,
                       const struct view_cell *b)
{
    char digits_a[DECIMAL_TEXT_SIZE], digits_b[DECIMAL_TEXT_SIZE];
    struct view_cell x = canonical(part, a, digits_a), y = canonical(part, b, digits_b);

    if (ignores_case(part, &x) && y.type == SQLITE_TEXT && x.n == y.n)
        return sqlite3_strnicmp((const char *)x.p, (const char *)y.p, (int)x.n) == 0;
    return view_cell_same(&x, &y);
}

static bool key_equal(const struct view_key *key, const struct view_cell *a,
                      const struct view_cell *b)
{
    for (int i = 0; i < key->n; i++) {
        int column = key->parts[i].column;

        if (!view_cell_same(&a[column], &b[column]) && !part_equal(&key->parts[i], a, b))
            return false;
    }
    return true;
}

// A packed value is its type, and then 8 bytes of a number, or 4 bytes of length and the bytes.
void view_key_pack(const struct view_key *key, const struct view_cell *row, struct buf *out)
{
    char digits[DECIMAL_TEXT_SIZE];

    for (int i = 0; i < key->n; i++) {
        struct view_cell c = canonical(&key->parts[i], row, digits);

        buf_append_byte(out, (uint8_t)c.type);
        if (has_bytes(&c)) {
            buf_append_be32(out, c.n);
            for (uint32_t k = 0; k < c.n; k++)
                buf_append_byte(out, ignores_case(&key->parts[i], &c) ? lower(c.p[k]) : c.p[k]);
        } else if (c.type != SQLITE_NULL) {
            buf_append_be64(out, (uint64_t)c.i);
        }
    }
}

bool view_key_unpack(struct bytes in, int n, struct view_cell *row)
{
    size_t at = 0;

    for (int i = 0; i < n; i++) {
        if (at == in.n || in.p[at] < SQLITE_INTEGER || in.p[at] > SQLITE_NULL)
            return false;
        row[i] = (struct view_cell){.type = in.p[at++]};
        if (has_bytes(&row[i])) {
            if (in.n - at < 4 || in.n - at - 4 < load_be32(in.p + at))
                return false;
            row[i].n = load_be32(in.p + at);
            row[i].p = in.p + at + 4;
            at += 4 + (size_t)row[i].n;
        } else if (row[i].type != SQLITE_NULL) {
            if (in.n - at < 8)
                return false;
            row[i].i = (int64_t)load_be64(in.p + at);
            at += 8;
        }
    }
    return at == in.n;
}

// --- sets: open addressing with linear probing ---

static void grow(struct view_row_set *s)
{
    size_t n_slots = s->n_slots > 0 ? 2 * s->n_slots : SLOTS_MIN;
    struct view_slot *slots = heap_zalloc(n_slots * sizeof *slots);

    for (size_t i = 0; i < s->n_slots; i++) {
        size_t at = s->slots[i].hash & (n_slots - 1);

        if (s->slots[i].row == 0)
            continue;
        while (slots[at].row != 0)
            at = (at + 1) & (n_slots - 1);
        slots[at] = s->slots[i];
    }
    heap_free(s->slots);
    s->slots = slots;
    s->n_slots = n_slots;
}

size_t view_row_set_find(struct view_row_set *s, const struct view_cell *row)
{
    if (2 * s->n >= s->n_slots)
        grow(s);
    uint32_t hash = key_hash(&s->key, row);
    size_t at = hash & (s->n_slots - 1);

    for (; s->slots[at].row != 0; at = (at + 1) & (s->n_slots - 1))
        if (s->slots[at].hash == hash && key_equal(&s->key, s->rows[s->slots[at].row - 1], row))
            return s->slots[at].row - 1;
    s->free_slot = at;
    s->hash = hash;
    return VIEW_NOT_FOUND;
}

void view_row_set_add(struct view_row_set *s, struct view_cell *row)
{
    ASSERT(s->n < UINT32_MAX);
    ARRAY_PUSH(s->rows, s->n, s->cap, row);
    s->slots[s->free_slot] = (struct view_slot){.hash = s->hash, .row = (uint32_t)s->n};
}

size_t view_row_set_put(struct view_row_set *s, const struct view_cell *row, int n, struct arena *a)
{
    size_t i = view_row_set_find(s, row);

    if (i != VIEW_NOT_FOUND)
        return i;
    view_row_set_add(s, view_row_copy(row, n, a));
    return s->n - 1;
}

void view_row_set_clear(struct view_row_set *s)
{
    if (s->n == 0)
        return;
    // Emptying a table that is mostly free would make small steps pay for an earlier large one.
    if (s->n_slots > SLOTS_KEPT || s->n_slots > 64 * s->n)
        view_row_set_deinit(s);
    else
        memset(s->slots, 0, s->n_slots * sizeof *s->slots);
    s->n = 0;
}

void view_row_set_deinit(struct view_row_set *s)
{
    heap_free(s->rows);
    heap_free(s->slots);
    *s = (struct view_row_set){.key = s->key};
}

// --- statements ---

int view_sql_prepare(struct view_db *d, const char *sql, sqlite3_stmt **out, struct err *e)
{
    int rc = sqlite3_prepare_v3(db_handle(d->db), sql, -1, SQLITE_PREPARE_PERSISTENT, out, NULL);

    return rc == SQLITE_OK ? 0 : db_error(d->db, rc, e);
}

int view_sql_next(struct view_db *d, sqlite3_stmt *s, struct err *e)
{
    int rc = sqlite3_step(s);

    if (rc == SQLITE_ROW)
        return 1;
    int code = rc == SQLITE_DONE ? 0 : db_error(d->db, rc, e);
    view_sql_reset(d, s);
    // A policy that refuses a statement must not be taken for an error in the data.
    return (rc & 0xff) == SQLITE_AUTH ? LEAT_EINVAL : code;
}

void view_sql_reset(struct view_db *d, sqlite3_stmt *s)
{
    (void)sqlite3_reset(s);
    d->vm_steps += (uint32_t)sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, 1);
}

bool view_sql_failed_on_data(const struct view_db *d, int rc)
{
    return (rc == LEAT_ESQL || rc == LEAT_ETYPE || rc == LEAT_ECONSTRAINT || rc == LEAT_ETOOBIG) &&
           db_in_transaction(d->db);
}
