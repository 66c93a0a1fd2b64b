// SPDX-License-Identifier: Apache-2.0
#include "projections/query/query_part.h"

#include "projections/query/query_result_options.h"
#include <sqlite3.h>
#include <strings.h>

#include "projections/sql/sql_types_internal.h"
#include "projections/tables/cell.h"
#include "projections/tables/rows.h"
#include "runtime/base/decimal.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/varint.h"

#define PART_FORMAT VERSION_OF(QUERY_PART)
enum { COLUMNS_MAX = 2000 };

// --- encoding ---

static void put_number(struct buf *out, int64_t n)
{
    uint8_t bytes[VARINT64_MAX];

    buf_append(out, bytes, varint_put_z64(bytes, n));
}

static void put_string(struct buf *out, struct bytes s)
{
    put_number(out, bytes_is_null(s) ? -1 : (int64_t)s.n);
    buf_append_bytes(out, s);
}

void query_part_put_cell(struct buf *out, struct value v)
{
    uint64_t bits;

    if (v.type == VALUE_INT || v.type == VALUE_BOOL) {
        buf_append_byte(out, v.type == VALUE_INT ? 'i' : 'b');
        put_number(out, v.type == VALUE_INT ? v.i : v.b);
    } else if (v.type == VALUE_FLOAT) {
        memcpy(&bits, &v.f, sizeof bits);
        buf_append_byte(out, 'f');
        buf_append_be64(out, bits);
    } else if (v.type == VALUE_TEXT || v.type == VALUE_BYTES) {
        buf_append_byte(out, v.type == VALUE_TEXT ? 't' : 'x');
        put_string(out, v.s.n > 0 ? v.s : BYTES_LIT(""));
    } else {
        buf_append_byte(out, 'n');
    }
}

const char *query_declared_collation(struct db *db, struct db_stmt *s, int i)
{
    const char *table = db_column_table(s, i), *name = NULL;

    if (table == NULL ||
        sqlite3_table_column_metadata(db_handle(db), "main", table, db_column_origin(s, i), NULL,
                                      &name, NULL, NULL, NULL) != SQLITE_OK)
        return "binary";
    return name;
}

enum part_collation query_part_collation(const char *name)
{
    if (strcasecmp(name, "nocase") == 0)
        return PART_NOCASE;
    return strcasecmp(name, "rtrim") == 0 ? PART_RTRIM : PART_BINARY;
}

static void put_params(const struct plan_query *q, struct buf *out)
{
    put_number(out, q != NULL ? q->n_params : -1);
    for (int i = 0; q != NULL && i < q->n_params; i++) {
        put_string(out, bytes_str(q->params[i].name));
        put_string(out, bytes_str(q->params[i].type));
        put_number(out, q->params[i].nullable);
        query_part_put_cell(out, q->params[i].fallback);
    }
}

static void put_result_options(const struct query_request *q, struct buf *out)
{
    struct arena a = {0};
    struct bytes json = query_json_columns(q, &a);
    const char *etag = q->named != NULL ? q->named->etag : NULL;

    if (json.n > 0 || etag != NULL) {
        put_string(out, json);
        put_string(out, bytes_str(etag));
    }
    arena_deinit(&a);
}

void query_part_put_statement(const struct query_request *q, struct db_stmt *s,
                              const enum part_collation *collations, const char *const *names,
                              const struct column *const *types, struct buf *out)
{
    const struct plan_query *named = q->named;
    int n = 0;

    put_number(out, (int64_t)bytes_hash(named != NULL ? bytes_str(named->sql) : q->sql, 0));
    put_string(out, named != NULL ? bytes_str(named->merge) : q->merge);
    put_number(out, named != NULL && named->one);
    put_params(named, out);
    for (int i = 0; i < db_column_count(s); i++)
        n += !rows_hidden(s, i);
    put_number(out, n);
    for (int i = 0; i < db_column_count(s); i++) {
        const struct column *c = types[i] != NULL ? types[i] : &(struct column){0};

        if (rows_hidden(s, i))
            continue;
        put_string(out, bytes_str(names[i]));
        put_string(out, bytes_str(c->type_text));
        put_number(out, c->type);
        put_number(out, c->holds);
        put_number(out, c->precision);
        put_number(out, c->scale);
        put_number(out, c->pk);
        put_number(out, collations[i]);
    }
    put_result_options(q, out);
}

// A date string has no divisor, so that field holds what its warnings need: '#', a digit of flags,
// and the pattern. To an earlier release, this is a divisor that equals no number.
enum { MIXES_FORMATS = 1, MIXES_ZONES = 2 };

static struct bytes divisor_field(const struct sql_item *x, struct arena *a)
{
    int flags = (x->mixes_formats ? MIXES_FORMATS : 0) | (x->mixes_zones ? MIXES_ZONES : 0);

    if (x->divisor.n > 0 || (flags == 0 && x->pattern == NULL))
        return x->divisor;
    return bytes_str(arena_printf(a, "#%d%s", flags, x->pattern != NULL ? x->pattern : ""));
}

static void read_divisor_field(struct bytes field, struct arena *a, struct sql_item *x)
{
    if (field.n < 2 || field.p[0] != '#') {
        x->divisor = field;
        return;
    }
    x->mixes_formats = (field.p[1] & MIXES_FORMATS) != 0;
    x->mixes_zones = (field.p[1] & MIXES_ZONES) != 0;
    if (field.n > 2)
        x->pattern = arena_printf(a, "%.*s", (int)field.n - 2, (const char *)field.p + 2);
}

struct bytes query_part_types(int edition, struct db_stmt *s, const struct column *const *types,
                              struct arena *a)
{
    struct buf out = BUF_EMPTY;

    buf_append_byte(&out, 0);
    put_number(&out, edition);
    for (int i = 0; i < db_column_count(s); i++) {
        const struct sql_item *x = types[i] != NULL ? types[i]->inferred : NULL;

        if (rows_hidden(s, i))
            continue;
        put_number(&out, x != NULL ? (int)x->kind : -1);
        if (x == NULL)
            continue;
        put_number(&out, x->scale);
        put_number(&out, x->computed);
        put_number(&out, x->exact);
        put_number(&out, x->numeric);
        put_number(&out, x->unit);
        put_number(&out, x->date_format);
        put_number(&out, x->divided);
        put_string(&out, x->zone);
        put_string(&out, divisor_field(x, a));
    }
    return arena_move(a, &out);
}

static bool is_broadcast_source(const struct plan_node *n)
{
    return n->kind == NODE_SOURCE && n->source.broadcast;
}

enum { PAGE_MARK = 1 };

void query_part_put(const struct query_part *part, const struct plan *p, struct buf *out)
{
    int n_topics = p->n_broadcast_topics + (part->page.n > 0) + (part->types.n > 0);

    put_number(out, PART_FORMAT);
    put_number(out, part->version);
    put_number(out, part->is_broadcast);
    put_string(out, part->position);
    put_string(out, part->commit);
    put_string(out, part->remark);
    for (int i = 0; i < p->n_nodes; i++)
        n_topics += is_broadcast_source(&p->nodes[i]);
    put_number(out, n_topics);
    for (int i = 0; i < p->n_broadcast_topics; i++)
        put_string(out, bytes_str(p->broadcast_topics[i]));
    for (int i = 0; i < p->n_nodes; i++)
        if (is_broadcast_source(&p->nodes[i]))
            put_string(out, bytes_str(p->nodes[i].source.topic));
    if (part->page.n > 0) {
        put_number(out, (int64_t)part->page.n + 1);
        buf_append_byte(out, PAGE_MARK);
        buf_append_bytes(out, part->page);
    }
    if (part->types.n > 0)
        put_string(out, part->types);
    put_string(out, part->statement);
    buf_append_bytes(out, part->cells);
}

// --- decoding ---

// The unread input. After an error, `failed` stays set and every read yields a harmless value.
struct cursor {
    struct bytes rest;
    bool failed;
};

static struct bytes take_bytes(struct cursor *c, size_t n)
{
    struct bytes head = bytes_of(c->rest.p, n);

    if (n > c->rest.n || bytes_is_null(c->rest)) {
        c->failed = true;
        return BYTES_NULL;
    }
    c->rest = bytes_of(c->rest.p + n, c->rest.n - n);
    return head;
}

static int64_t take_number(struct cursor *c, int64_t min, int64_t max)
{
    int64_t n = 0;
    size_t used = varint_z64(c->rest, &n);

    c->failed |= used == 0 || n < min || n > max;
    (void)take_bytes(c, used);
    return c->failed ? min : n;
}

// Reads the length of a list, each of whose elements takes at least one byte.
static int take_count(struct cursor *c, int min)
{
    return (int)take_number(c, min, c->rest.n < COLUMNS_MAX ? (int64_t)c->rest.n : COLUMNS_MAX);
}

static struct bytes take_string(struct cursor *c)
{
    int64_t n = take_number(c, -1, INT32_MAX);

    return n < 0 ? BYTES_NULL : take_bytes(c, (size_t)n);
}

static const char *take_text(struct cursor *c, bool required, struct arena *a)
{
    struct bytes s = take_string(c);

    c->failed |= required && bytes_is_null(s);
    return bytes_is_null(s) ? NULL : arena_printf(a, "%.*s", BYTES_FMT(s));
}

static struct value take_cell(struct cursor *c)
{
    struct bytes tag = take_bytes(c, 1), s;
    uint64_t bits;
    double f;

    switch (tag.n > 0 ? tag.p[0] : 0) {
    case 'n':
        return VALUE_OF_NULL;
    case 'b':
        return value_bool(take_number(c, 0, 1) == 1);
    case 'i':
        return value_int(take_number(c, INT64_MIN, INT64_MAX));
    case 'f':
        s = take_bytes(c, sizeof bits);
        bits = s.n > 0 ? load_be64(s.p) : 0;
        memcpy(&f, &bits, sizeof f);
        return value_float(f);
    case 't':
    case 'x':
        s = take_string(c);
        c->failed |= bytes_is_null(s);
        return (struct value){.type = tag.p[0] == 't' ? VALUE_TEXT : VALUE_BYTES, .s = s};
    default:
        c->failed = true;
        return VALUE_OF_NULL;
    }
}

bool query_part_take_cell(struct bytes *cells, struct value *out)
{
    struct cursor c = {.rest = *cells};

    *out = take_cell(&c);
    *cells = c.rest;
    return !c.failed;
}

static int finish(const struct cursor *c, struct err *e)
{
    return c->failed ? err_set(e, LEAT_ECORRUPT, "its rows are malformed") : 0;
}

// Removes and returns the last broadcast topic if it begins with the byte `mark`.
static struct bytes take_marked_topic(struct query_part *part, uint8_t mark)
{
    int last = part->n_broadcast_topics - 1;

    if (last < 0 || !bytes_starts(part->broadcast_topics[last], bytes_of(&mark, 1)))
        return BYTES_NULL;
    return part->broadcast_topics[--part->n_broadcast_topics];
}

int query_part_read(struct bytes encoded, struct arena *a, struct query_part *out, struct err *e)
{
    struct cursor c = {.rest = encoded};
    int64_t format = take_number(&c, 1, INT32_MAX);

    if (format != PART_FORMAT)
        return err_set(e, LEAT_EUNSUPPORTED,
                       "its rows have format %d, and this process reads format %d: upgrade leat",
                       (int)format, PART_FORMAT);
    out->version = (int)take_number(&c, 0, INT32_MAX);
    out->is_broadcast = take_number(&c, 0, 1) == 1;
    out->position = take_string(&c);
    out->commit = take_string(&c);
    out->remark = take_string(&c);
    out->n_broadcast_topics = take_count(&c, 0);
    out->broadcast_topics =
        arena_zalloc(a, (size_t)(out->n_broadcast_topics + 1) * sizeof *out->broadcast_topics);
    for (int i = 0; i < out->n_broadcast_topics; i++)
        out->broadcast_topics[i] = take_string(&c);
    out->types = take_marked_topic(out, 0);
    struct bytes page = take_marked_topic(out, PAGE_MARK);
    out->page = page.n > 0 ? bytes_of(page.p + 1, page.n - 1) : BYTES_NULL;
    out->statement = take_string(&c);
    out->cells = c.rest;
    return finish(&c, e);
}

static void take_column(struct cursor *c, struct arena *a, struct column *out)
{
    out->name = take_text(c, true, a);
    out->type_text = take_text(c, false, a);
    out->type = (enum logical)take_number(c, LOGICAL_ANY, LOGICAL_WIDE);
    out->holds = (enum held_type)take_number(c, HELD_UNKNOWN, HELD_NUMBER);
    out->precision = (int)take_number(c, 0, DECIMAL_DIGITS_MAX);
    out->scale = (int)take_number(c, out->type == LOGICAL_WIDE ? -1 : 0, DECIMAL_DIGITS_MAX);
    out->pk = (int)take_number(c, 0, COLUMNS_MAX);
}

int query_part_read_statement(struct bytes encoded, struct arena *a, struct part_statement *out,
                              struct err *e)
{
    struct cursor c = {.rest = encoded};

    (void)take_number(&c, INT64_MIN, INT64_MAX); // the hash only makes other SQL compare unequal
    out->merge = take_text(&c, true, a);
    out->one = take_number(&c, 0, 1) == 1;
    out->n_params = take_count(&c, -1);
    out->params = arena_zalloc(a, (size_t)(out->n_params + 2) * sizeof *out->params);
    for (int i = 0; i < out->n_params; i++) {
        out->params[i].name = take_text(&c, true, a);
        out->params[i].type = take_text(&c, true, a);
        out->params[i].nullable = take_number(&c, 0, 1) == 1;
        out->params[i].fallback = take_cell(&c);
    }
    out->n_columns = take_count(&c, 1);
    out->columns = arena_zalloc(a, (size_t)out->n_columns * sizeof *out->columns);
    out->collations = arena_zalloc(a, (size_t)out->n_columns * sizeof *out->collations);
    for (int i = 0; i < out->n_columns; i++) {
        take_column(&c, a, &out->columns[i]);
        out->collations[i] = (enum part_collation)take_number(&c, 0, PART_COLLATIONS - 1);
    }
    bool has_options = c.rest.n > 0;
    out->json = has_options ? take_string(&c) : BYTES_NULL;
    out->etag = has_options ? take_text(&c, false, a) : NULL;
    return finish(&c, e);
}

int query_part_read_types(struct bytes encoded, struct arena *a, struct part_statement *s,
                          int *edition, struct err *e)
{
    struct cursor c = {.rest = encoded};

    (void)take_bytes(&c, 1);
    *edition = (int)take_number(&c, 0, INT32_MAX);
    for (struct column *column = s->columns; column < s->columns + s->n_columns; column++) {
        int64_t kind = take_number(&c, -1, KIND_WIDE);

        if (kind < 0)
            continue;
        struct sql_item *x = arena_alloc(a, sizeof *x);
        *x = sql_item_of(column);
        x->kind = (enum sql_kind)kind;
        x->scale = (int)take_number(&c, -1, DECIMAL_DIGITS_MAX);
        x->computed = take_number(&c, 0, 1) == 1;
        x->exact = take_number(&c, 0, 1) == 1;
        x->numeric = take_number(&c, 0, 1) == 1;
        x->unit = (enum sql_unit)take_number(&c, 0, UNIT_YEAR);
        x->date_format = (enum sql_date_format)take_number(&c, 0, DATE_FORMAT_SECOND);
        x->divided = (enum sql_unit)take_number(&c, 0, UNIT_YEAR);
        x->zone = take_string(&c);
        read_divisor_field(take_string(&c), a, x);
        column->inferred = x;
    }
    return finish(&c, e);
}
