// SPDX-License-Identifier: Apache-2.0
//
// Lossless type conversion. A value that a record cannot represent exactly, such as the float NaN
// or the timestamp infinity, stays the string that the server wrote. So does every type that is not
// in the table below. If a job computes with such a string, the record fails and is dead-lettered.
//
// PostgreSQL's numeric type stays a string, and money becomes such a string. Records are JSON, in
// which a number with a decimal point would be read as a float.
#include "runtime/connect/postgres/type_conversion.h"

#include "runtime/base/array.h"
#include "runtime/base/decimal.h"
#include "runtime/base/hex.h"
#include "runtime/base/number.h"
#include "runtime/record/json_null.h"

enum { // PostgreSQL's values
    DIMENSIONS_MAX = 6,
    OID_BYTEA = 17,
    OID_BYTEA_ARRAY = 1001,
    OID_DATE = 1082,
    OID_MONEY = 790,
    OID_MONEY_ARRAY = 791,
    OID_NUMERIC = 1700,
    OID_TEXT_ARRAY = 1009,
    OID_TIMESTAMP = 1114,
    OID_TIMESTAMPTZ = 1184,
};

// Converts a cell. Returns false if it must stay a string.
typedef bool convert_cb(struct bytes text, struct arena *a, struct value *out);

static bool convert_bool(struct bytes text, struct arena *a, struct value *out)
{
    (void)a;
    *out = value_bool(bytes_eq_str(text, "t"));
    return out->b || bytes_eq_str(text, "f");
}

static bool convert_int(struct bytes text, struct arena *a, struct value *out)
{
    (void)a;
    *out = value_int(0);
    return number_parse_int(text, &out->i) == 0;
}

static bool convert_float(struct bytes text, struct arena *a, struct value *out)
{
    (void)a;
    *out = value_float(0);
    return number_parse_float(text, &out->f) == 0;
}

// Parses a json column. It is first parsed inside extra brackets, to check that it stays within the
// nesting limit once it is part of a row and an array.
static bool convert_json(struct bytes text, struct arena *a, struct value *out)
{
    size_t around = 1 + DIMENSIONS_MAX, n = text.n + 2 * around;
    uint8_t *nested = arena_alloc(a, n);

    memset(nested, '[', around);
    memcpy(nested + around, text.p, text.n);
    memset(nested + around + text.n, ']', around);
    if (value_decode(FORMAT_JSON, bytes_of(nested, n), a, out, NULL) != 0 ||
        value_decode(FORMAT_JSON, text, a, out, NULL) != 0)
        return false;
    if (out->type == VALUE_NULL)
        *out = VALUE_OF_STORED_JSON_NULL;
    return true;
}

// Converts "2026-01-31 12:00:00.5+00" to "2026-01-31T12:00:00.5Z".
static bool convert_timestamp(struct bytes text, struct arena *a, struct value *out)
{
    const size_t date = strlen("2026-01-31");
    size_t n = text.n;

    if (n <= date || text.p[date] != ' ' || memcmp(text.p + n - 2, "BC", 2) == 0)
        return false;
    uint8_t *iso = memcpy(arena_alloc(a, n), text.p, n);
    iso[date] = 'T';
    if (memcmp(iso + n - 3, "+00", 3) == 0) {
        n -= 2;
        iso[n - 1] = 'Z';
    }
    *out = value_text(bytes_of(iso, n));
    return true;
}

static bool convert_bytea(struct bytes text, struct arena *a, struct value *out)
{
    struct bytes bytes;

    if (!bytes_starts(text, BYTES_LIT("\\x")) ||
        !hex_decode(bytes_of(text.p + 2, text.n - 2), a, &bytes))
        return false;
    *out = (struct value){.type = VALUE_BYTES, .s = bytes};
    return true;
}

// Converts "-$1,204.50" to "-1204.50". A money value is an integer, and the locale C always writes
// it with two decimals. The database's own locale decides where the point really is.
static bool convert_money(struct bytes text, int scale, struct arena *a, struct value *out)
{
    struct decimal d = {.scale = scale};
    char *digits = arena_alloc(a, DECIMAL_TEXT_SIZE);

    if (text.n == 0 || text.n > strlen("-$92,233,720,368,547,758.08"))
        return false;
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] >= '0' && text.p[i] <= '9')
            d.i = d.i * 10 + (text.p[i] - '0');
    if (text.p[0] == '-')
        d.i = -d.i;
    *out = value_text(bytes_of(digits, decimal_format(d, digits)));
    return true;
}

static const struct {
    uint32_t oid, array_oid;
    convert_cb *convert;
} types[] = {
    {16, 1000, convert_bool}, // boolean
    {OID_BYTEA, OID_BYTEA_ARRAY, convert_bytea},
    {20, 1016, convert_int},            // bigint
    {21, 1005, convert_int},            // smallint
    {23, 1007, convert_int},            // integer
    {25, OID_TEXT_ARRAY, NULL},         // text
    {26, 1028, convert_int},            // oid
    {114, 199, convert_json},           // json
    {700, 1021, convert_float},         // real
    {701, 1022, convert_float},         // double precision
    {OID_MONEY, OID_MONEY_ARRAY, NULL}, // see convert_money
    {OID_TIMESTAMP, 1115, convert_timestamp},
    {OID_TIMESTAMPTZ, 1185, convert_timestamp},
    {3802, 3807, convert_json}, // jsonb
};

// Parser for an array literal, such as {{1,NULL},{"a \"b\"",c}}.
struct array_reader {
    const uint8_t *at, *end;
    uint32_t element_type;
    int money_scale;
    uint8_t *room; // where the next element is written without its quotes and escapes
    struct arena *arena;
};

static bool array_skip(struct array_reader *r, uint8_t c)
{
    if (r->at == r->end || *r->at != c)
        return false;
    r->at++;
    return true;
}

static bool array_read_element(struct array_reader *r, struct value *out)
{
    bool quoted = array_skip(r, '"');
    struct bytes text = bytes_of(r->room, 0);

    while (r->at < r->end && (quoted ? *r->at != '"' : *r->at != ',' && *r->at != '}')) {
        if (array_skip(r, '\\') && r->at == r->end)
            return false;
        r->room[text.n++] = *r->at++;
    }
    r->room += text.n;
    if (!quoted && bytes_eq_str(text, "NULL"))
        text = BYTES_NULL;
    pg_value(r->element_type, text, r->money_scale, r->arena, out);
    return !value_is_json_null(out) && (!quoted || array_skip(r, '"'));
}

static bool array_read(struct array_reader *r, int dimension, struct value *out)
{
    struct value_array *array = arena_zalloc(r->arena, sizeof *array);
    struct value *items = NULL, item = VALUE_OF_NULL;
    size_t cap = 0;
    bool ok;

    *out = (struct value){.type = VALUE_ARRAY, .array = array};
    if (dimension > DIMENSIONS_MAX)
        return false;
    if (array_skip(r, '}'))
        return true;
    do {
        ok =
            array_skip(r, '{') ? array_read(r, dimension + 1, &item) : array_read_element(r, &item);
        ARRAY_PUSH(items, array->n, cap, item);
    } while (ok && array_skip(r, ','));
    array->items = arena_alloc(r->arena, array->n * sizeof *items);
    memcpy(array->items, items, array->n * sizeof *items);
    heap_free(items);
    return ok && array_skip(r, '}');
}

// An array whose lower bound is not 1 starts with its bounds, as in [0:1]={7,8}, and stays a
// string. So does one with the JSON value null, since null in a list stands for SQL's NULL.
static bool convert_array(uint32_t element_type, struct bytes text, int money_scale,
                          struct arena *a, struct value *out)
{
    struct array_reader r = {.at = text.p,
                             .end = text.p + text.n,
                             .element_type = element_type,
                             .money_scale = money_scale,
                             .room = arena_alloc(a, text.n + 1),
                             .arena = a};

    return array_skip(&r, '{') && array_read(&r, 1, out) && r.at == r.end;
}

void pg_value(uint32_t type, struct bytes text, int money_scale, struct arena *a, struct value *out)
{
    *out = VALUE_OF_NULL;
    if (bytes_is_null(text) || (type == OID_MONEY && money_scale != MONEY_AS_DOLLARS &&
                                convert_money(text, money_scale, a, out)))
        return;
    for (size_t i = 0; i < ARRAY_LEN(types); i++) {
        if (type == types[i].oid && types[i].convert != NULL && types[i].convert(text, a, out))
            return;
        if (type == types[i].array_oid && convert_array(types[i].oid, text, money_scale, a, out))
            return;
    }
    *out = value_text(text);
}

bool pg_type_is_binary(uint32_t type)
{
    return type == OID_BYTEA || type == OID_BYTEA_ARRAY;
}

bool pg_type_is_decimal(uint32_t type)
{
    return type == OID_NUMERIC || type == OID_MONEY;
}

bool pg_type_is_timestamp(uint32_t type)
{
    return type == OID_TIMESTAMP || type == OID_TIMESTAMPTZ;
}

enum pg_text_order pg_type_text_order(uint32_t type)
{
    // "char", name, macaddr8, macaddr, char, varchar, time, bit, varbit and uuid
    static const uint32_t sorted[] = {18, 19, 774, 829, 1042, 1043, 1083, 1560, 1562, 2950};

    if (type == OID_DATE)
        return PG_ORDER_DATE;
    if (type == OID_TIMESTAMP || type == OID_TIMESTAMPTZ)
        return type == OID_TIMESTAMP ? PG_ORDER_TIMESTAMP : PG_ORDER_TIMESTAMPTZ;
    if (type == OID_BYTEA || pg_type_is_decimal(type))
        return type == OID_BYTEA ? PG_ORDER_BASE64 : PG_ORDER_DECIMAL;
    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        if (type == types[i].oid || type == types[i].array_oid)
            return PG_ORDER_BY_VALUE;
    for (size_t i = 0; i < ARRAY_LEN(sorted); i++)
        if (type == sorted[i])
            return PG_ORDER_BY_VALUE;
    return PG_ORDER_OTHER;
}

bool pg_type_is_money(uint32_t type)
{
    return type == OID_MONEY || type == OID_MONEY_ARRAY;
}

// The query follows domains to their base type and, once, an array to its element type. An array of
// a type that is not in `types` is read as an array of text.
const char *pg_value_type_sql(struct arena *a, const char *oid)
{
    const char *known = "0";

    for (size_t i = 0; i < ARRAY_LEN(types); i++)
        known = arena_printf(a, "%s, %u", known, types[i].oid);
    return arena_printf(
        a,
        "(with recursive chain(link, in_array, depth) as (select (%s)::oid, false, 0 union all"
        "  select case y.typtype when 'd' then y.typbasetype else y.typelem end,"
        "   in_array or y.typtype <> 'd', depth + 1"
        "  from chain join pg_type y on y.oid = link where y.typtype = 'd'"
        "   or (not in_array and y.typoutput = 'array_out'::regproc and y.typdelim = ','))"
        " select case when not in_array then link when link in (%s) then y.typarray else %d end"
        " from chain join pg_type y on y.oid = link order by depth desc limit 1)",
        oid, known, OID_TEXT_ARRAY);
}
