// SPDX-License-Identifier: Apache-2.0
#include "operators/support/rowkey.h"

#include "operators/cache/groupkey.h"
#include "operators/support/cells.h"
#include "runtime/base/decimal.h"
#include "runtime/base/number.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/timestamp.h"
#include "runtime/record/passthrough_token.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define ORDERED_MAX 4 // only keys with up to this many parts are tried in other column orders

int rowkey_open(struct rowkey *k, struct run *r, int table, struct err *e)
{
    struct tables *t = run_tables(r);
    const char *const *names, *const *types;
    int n = t->ops->columns(t, table, &names, &types);

    *k = (struct rowkey){.run = r, .table = run_plan(r)->tables[table].name};
    k->n = t->ops->primary_key(t, table, &k->names);
    if (n < 0 || k->n < 1 || k->n > ROWKEY_PARTS_MAX)
        return err_set(e, LEAT_EINVAL, "table %s has no primary key for a changelog", k->table);
    for (int i = 0; i < k->n; i++) {
        int column = column_find(names, n, bytes_str(k->names[i]));

        k->types[i] = column >= 0 ? types[column] : "any";
    }
    return 0;
}

// --- types ---

static bool is_type(const char *type, const char *name)
{
    size_t n = strlen(name);

    return strncasecmp(type, name, n) == 0 && (type[n] == 0 || type[n] == '(' || type[n] == ' ');
}

static struct value typed_text(const char *type, struct value v)
{
    int64_t i;
    double f;

    if ((is_type(type, "integer") || is_type(type, "int")) && number_parse_int(v.s, &i) == 0)
        return value_int(i);
    if (is_type(type, "real") && number_parse_float(v.s, &f) == 0 && token_fits_float(v.s, f))
        return value_float(f);
    if (is_type(type, "bool") && (bytes_eq_str(v.s, "true") || bytes_eq_str(v.s, "false")))
        return value_bool(v.s.n == 4);
    if (is_type(type, "blob"))
        v.type = VALUE_BYTES;
    return v;
}

static struct value typed_decimal(const char *type, struct value v, struct arena *a)
{
    const char *comma = strchr(type, ',');
    int scale = comma != NULL ? (int)strtol(comma + 1, NULL, 10) : 0;
    struct decimal d;

    if ((!value_written(&v, true, a, &v) && token_force_key(&v, a, NULL) != 0) ||
        value_decimal(&v, &d) != 0 || decimal_rescale(d, scale, &d) != 0)
        return v;
    return value_of_decimal(d);
}

// Converts a key part to a time. Excess precision is kept, so that the table can reject it.
static struct value typed_time(struct value v, struct arena *a)
{
    struct timestamp t;
    struct decimal d;

    if (v.type == VALUE_TEXT && !timestamp_of(&v, &t) && decimal_parse(v.s, &d) == 0)
        v = value_of_decimal(d);
    if (v.type == VALUE_TEXT && number_parse_int(v.s, &t.ms) == 0)
        return value_int(t.ms);
    return timestamp_of(&v, &t) ? timestamp_key(t, a) : v;
}

// Converts a value to a string. Kafka keys are untyped: a number may identify a row with a string
// key.
static struct value as_text(struct value v, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    if (value_key_bytes(&v, &b, NULL) == 0)
        v = value_text(arena_copy(a, buf_bytes(&b)));
    buf_deinit(&b);
    return v;
}

struct value rowkey_typed(const struct rowkey *k, int i, struct value v)
{
    const char *type = k->types[i];
    struct arena *a = run_arena(k->run);

    if (v.type != VALUE_INT && is_type(type, "time"))
        return typed_time(v, a);
    if (is_type(type, "decimal"))
        return typed_decimal(type, v, a);
    if (v.type == VALUE_LAZY)
        (void)captured_unwrap(&v); // a row's key is the same in every edition
    if ((is_type(type, "blob") && binary_unwrap(&v, a)) || token_force_key(&v, a, NULL) != 0)
        return v;

    bool whole =
        v.type == VALUE_FLOAT && v.f >= -9e15 && v.f <= 9e15 && v.f == (double)(int64_t)v.f;
    if (v.type == VALUE_TEXT)
        return typed_text(type, v);
    if (is_type(type, "text") && (v.type == VALUE_INT || v.type == VALUE_BOOL))
        return as_text(v, a);
    if (is_type(type, "real") && v.type == VALUE_INT &&
        value_eq(&v, &(struct value){.type = VALUE_FLOAT, .f = (double)v.i}, a))
        return value_float((double)v.i);
    if (whole && (is_type(type, "integer") || is_type(type, "int")))
        return value_int((int64_t)v.f);
    return v;
}

static bool fits(const char *type, const struct value *v)
{
    enum value_type t = (enum value_type)v->type;

    if (is_type(type, "decimal"))
        return t == VALUE_DECIMAL;
    if (is_type(type, "time"))
        return timestamp_of(v, &(struct timestamp){0});
    if (is_type(type, "integer") || is_type(type, "int"))
        return t == VALUE_INT;
    if (is_type(type, "real"))
        return t == VALUE_FLOAT;
    if (is_type(type, "bool"))
        return t == VALUE_BOOL;
    if (is_type(type, "text"))
        return t == VALUE_TEXT;
    return is_type(type, "blob") ? t == VALUE_BYTES : t != VALUE_LAZY;
}

// --- JSON and MessagePack ---

static bool is_document(const struct value *v)
{
    return value_is_object(v) || value_is_array(v);
}

// Removes the CDC envelope around a key.
static void unwrap(struct value *v, struct arena *a)
{
    struct value schema, payload;

    if (value_is_object(v) && value_count(v) == 2 &&
        value_member(v, BYTES_LIT("schema"), a, &schema, NULL) == 0 &&
        value_member(v, BYTES_LIT("payload"), a, &payload, NULL) == 0 &&
        schema.type != VALUE_MISSING && payload.type != VALUE_MISSING)
        *v = payload;
}

// Extracts the key parts by column name; for a single column, any field name is accepted.
static bool parts_of_object(const struct rowkey *k, const struct value *v, struct value *out,
                            struct arena *a)
{
    struct value_iter it;
    struct bytes name;

    if (value_count(v) != (size_t)k->n) // the object's fields are not exactly the key columns
        return false;
    for (int i = 0; i < k->n; i++) {
        if (value_member_token(v, bytes_str(k->names[i]), a, &out[i], NULL) != 0)
            return false;
        if (!value_is_nil(&out[i]))
            continue;
        value_iter_init(&it, v, a);
        if (k->n > 1 || value_iter_token(&it, &name, &out[i], NULL) != 1)
            return false;
    }
    return true;
}

static bool parts_of(const struct rowkey *k, struct value *v, struct value *out, struct arena *a)
{
    struct value_iter it;
    struct bytes name;
    int n = 0;

    unwrap(v, a);
    if (value_is_object(v) && !parts_of_object(k, v, out, a))
        return false;
    if (value_is_array(v)) {
        if (value_count(v) != (size_t)k->n)
            return false;
        value_iter_init(&it, v, a);
        while (n < k->n && value_iter_token(&it, &name, &out[n], NULL) == 1)
            n++;
    } else if (!value_is_object(v)) {
        out[0] = *v;
    }
    for (int i = 0; i < k->n; i++)
        if (value_is_nil(&out[i]) || is_document(&out[i]))
            return false;
    return is_document(v) || k->n == 1;
}

// Decodes a key that is a JSON document, a quoted string, or a MessagePack list.
static bool decoded(const struct rowkey *k, const struct event *ev, const struct value *key,
                    struct value *out, struct arena *a)
{
    enum format f = key->type == VALUE_TEXT ? FORMAT_JSON : FORMAT_MSGPACK;
    struct bytes s = key->s;
    struct value v;

    while (s.n > 0 && f == FORMAT_JSON && (s.p[0] == ' ' || s.p[0] == '\n'))
        s = bytes_of(s.p + 1, s.n - 1);
    if (s.n == 0 || (f == FORMAT_JSON && strchr("{[\"", s.p[0]) == NULL &&
                     !(k->n == 1 && is_type(k->types[0], "any"))))
        return false;
    if (value_decode(f, s, a, &v, NULL) != 0 || value_force(&v, a, NULL) != 0)
        return false;
    if (!bytes_is_null(ev->key_raw))
        binary_fields_mark(ev->binary_fields, &v, a);
    return (f == FORMAT_JSON || is_document(&v)) && parts_of(k, &v, out, a);
}

// Tests whether the record's key is a JSON object or array.
static bool is_other_key(const struct value *key, struct arena *a)
{
    struct value v;

    return key->type == VALUE_TEXT && key->s.n > 0 && (key->s.p[0] == '{' || key->s.p[0] == '[') &&
           value_decode(FORMAT_JSON, key->s, a, &v, NULL) == 0 && is_document(&v);
}

// --- order and contradiction ---

// Formats the value as JSON in `out`, and returns that without a string's quotes; or BYTES_NULL.
static struct bytes show(const struct value *v, struct buf *out)
{
    if (value_write_json(v, out, NULL) != 0 || out->n == 0)
        return BYTES_NULL;
    return out->n >= 2 && out->p[0] == '"' ? bytes_of(out->p + 1, out->n - 2) : buf_bytes(out);
}

static bool is_shown_as(const struct value *a, const struct value *b)
{
    struct buf json_a = BUF_EMPTY, json_b = BUF_EMPTY;
    struct bytes x = show(a, &json_a), y = show(b, &json_b);
    bool same = !bytes_is_null(x) && !bytes_is_null(y) && bytes_eq(x, y);

    buf_deinit(&json_a);
    buf_deinit(&json_b);
    return same;
}

// Tests whether a key part matches the row's own column. JSON has no bytes, and CDC may write a
// string column as a number, so values that print alike are equal. For a column of type any, the
// row's type wins.
static bool agrees(const struct rowkey *k, int i, const struct value *own, struct value *part,
                   struct arena *a)
{
    struct value mine;

    if (own == NULL || value_is_nil(&own[i]))
        return true;
    mine = rowkey_typed(k, i, own[i]);
    if (value_eq(&mine, part, a))
        return true;
    if (!is_shown_as(&own[i], part))
        return false;
    if (is_type(k->types[i], "any"))
        *part = mine;
    return true;
}

// Assigns the unused key parts in `left` to columns i and up, by backtracking. Returns success.
static bool place(const struct rowkey *k, struct value *left, const struct value *own, int i,
                  struct value *key, struct arena *a)
{
    if (i == k->n)
        return true;
    for (int p = 0; p < k->n; p++) {
        struct value part = left[p];

        if (part.type == VALUE_MISSING)
            continue;
        key[i] = rowkey_typed(k, i, part);
        if (fits(k->types[i], &key[i]) && agrees(k, i, own, &key[i], a)) {
            left[p] = VALUE_OF_MISSING;
            if (place(k, left, own, i + 1, key, a))
                return true;
            left[p] = part;
        }
        if (k->n > ORDERED_MAX)
            return false;
    }
    return false;
}

static void describe(const struct value *v, char *out, size_t n)
{
    struct buf text = BUF_EMPTY;

    if (value_write_json(v, &text, NULL) != 0)
        buf_clear(&text);
    snprintf(out, n, "%s", buf_cstr(&text));
    buf_deinit(&text);
}

// Sets an error that names the first key part which does not fit its primary key column.
static int report_mismatch(const struct rowkey *k, const struct value *parts,
                           const struct value *own, struct arena *a, struct err *e)
{
    char is[80], says[80];

    for (int i = 0; i < k->n; i++) {
        struct value part = rowkey_typed(k, i, parts[i]);

        describe(&part, is, sizeof(is));
        if (!fits(k->types[i], &part) && is_other_key(&part, a))
            return err_set(e, LEAT_EKEY,
                           "the key %.*s has other columns than the primary key of %s: give the "
                           "table a primary key with the key's columns, or use :by",
                           BYTES_FMT(part.s), k->table);
        if (!fits(k->types[i], &part))
            return err_set(e, LEAT_EKEY, "the key %s is not of type %s, which %s.%s requires", is,
                           k->types[i], k->table, k->names[i]);
        if (agrees(k, i, own, &part, a))
            continue;
        if (binary_is_marked(&own[i]) && is_type(k->types[i], "blob"))
            return err_set(e, LEAT_EKEY,
                           "the key does not have the bytes of %s, which is a blob in %s: use :by "
                           "\"unbase64(%s)\"",
                           k->names[i], k->table, k->names[i]);
        describe(&own[i], says, sizeof(says));
        return err_set(e, LEAT_EKEY,
                       "the key is %s, but the record has %s = %s: cannot determine its row in %s",
                       is, k->names[i], says, k->table);
    }
    return err_set(e, LEAT_EKEY, "the key does not match the primary key of %s", k->table);
}

static int arrange(const struct rowkey *k, const struct value *parts, const struct value *own,
                   struct value *key, struct arena *a, struct err *e)
{
    struct value left[ROWKEY_PARTS_MAX];

    memcpy(left, parts, (size_t)k->n * sizeof(*parts));
    return place(k, left, own, 0, key, a) ? 1 : report_mismatch(k, parts, own, a, e);
}

int rowkey_read(const struct rowkey *k, const struct event *ev, const struct value *own, int way,
                struct value *key, struct err *e)
{
    struct arena *a = run_arena(k->run);
    const struct value *parts;
    struct value read[ROWKEY_PARTS_MAX], plain[ROWKEY_PARTS_MAX];
    int n = group_key_parts(&ev->key, &parts);
    bool bytes = n == 1 && (parts[0].type == VALUE_TEXT || parts[0].type == VALUE_BYTES);
    bool document = bytes && decoded(k, ev, &parts[0], read, a);

    if (n == 0)
        return err_set(e, LEAT_EKEY, "a record without a key identifies no row of %s", k->table);
    if (n != k->n && !document)
        return err_set(e, LEAT_EKEY,
                       "the key has %d parts, the primary key of %s has %d: use :by with as many",
                       n, k->table, k->n);
    if (!document && bytes && own != NULL && value_is_nil(&own[0]) && is_other_key(&parts[0], a))
        return err_set(e, LEAT_EKEY,
                       "the key %.*s has other columns than the primary key of %s, and the "
                       "record's fields do not identify the row",
                       BYTES_FMT(parts[0].s), k->table);
    if (n != k->n || !document || binary_is_marked(&read[0]))
        return way > 0 ? 0 : arrange(k, document ? read : parts, own, key, a, e);
    plain[0] = rowkey_typed(k, 0, parts[0]);
    if (own == NULL && fits(k->types[0], &plain[0])) { // `way` 0: literal key; 1: parsed JSON
        key[0] = plain[0];
        return way == 0 || place(k, read, NULL, 0, key, a);
    }
    if (own != NULL && !value_is_nil(&own[0]) && fits(k->types[0], &plain[0]) &&
        agrees(k, 0, own, plain, a)) {
        key[0] = plain[0];
        return 1;
    }
    return arrange(k, read, own, key, a, e);
}
