// SPDX-License-Identifier: Apache-2.0
//
// A row of an outbox table as a record. The columns have the names that Debezium's outbox router
// expects, so that the same table can be read by either:
//
//   id             header "id"
//   type           header "eventType"
//   aggregateid    the key
//   headers        JSON object: more headers, by name
//   payload        JSON
//
// SQLite does not tell Id from id: these are written small here. The value is the whole row, as an
// object with its columns' names; `payload` and `headers`, which
// a database keeps as text, stand in it as the JSON that they are. So a job says payload.total as
// it would for a topic, and columns of the application's own are there too.
//
// A payload that is no JSON must not be guessed at, nor get lost with its row. It makes a value
// that is no JSON either, at that very place, and goes the way of every record that cannot be
// decoded: parked, whole, under its key:
//
//   {"id":"e1","type":"OrderPlaced","payload":<not JSON> total=5}
//
// With value = "payload" the value is that column alone, and may be any bytes. Such a record begins
// with the header PAYLOAD_HEADER, which the job removes. A placeholder lacks it, and so does a
// record that was spooled or parked before the job got that setting. Neither passes for a payload.
#include "runtime/record/row_record.h"

#include <strings.h>

#include "runtime/base/limits.h"
#include "runtime/record/json_put.h"

#define PAYLOAD_HEADER "leat.payload"

const char *row_record_column(const char *name)
{
    static const char *const columns[] = {"id",   "aggregatetype", "aggregateid",
                                          "type", "payload",       "headers"};

    for (size_t i = 0; i < ARRAY_LEN(columns); i++)
        if (strcasecmp(columns[i], name) == 0)
            return columns[i];
    return NULL;
}

static bool is_named(struct bytes have, const char *name)
{
    return have.n == strlen(name) && strncasecmp((const char *)have.p, name, have.n) == 0;
}

static const struct value *column(const struct value *row, const char *name)
{
    const struct value_object *o = row->object;

    for (size_t i = o->n; i > 0; i--) // the last one wins, as on reading
        if (is_named(o->names[i - 1], name) && !value_is_nil(&o->values[i - 1]))
            return &o->values[i - 1];
    return NULL;
}

// The bytes that stand for a scalar outside of JSON: of a key, of a header. BYTES_NULL for nil and
// for what has none.
static struct bytes plain(const struct value *v, struct arena *a)
{
    struct buf b = BUF_EMPTY;
    struct bytes out = BYTES_NULL;

    if (v == NULL || value_is_nil(v))
        return BYTES_NULL;
    if (value_key_bytes(v, &b, NULL) == 0)
        out = b.n > 0 ? arena_copy(a, buf_bytes(&b)) : BYTES_LIT("");
    buf_deinit(&b);
    return out;
}

static void add_header(struct row_record *r, struct bytes name, struct bytes value)
{
    r->headers[r->n_headers++] = (struct header){.name = name, .value = value};
}

// Like plain, but gives JSON for what cannot be a key.
static struct bytes plain_or_json(const struct value *v, struct arena *a)
{
    struct bytes bytes = plain(v, a);
    struct buf json = BUF_EMPTY;

    if (v != NULL && !value_is_nil(v) && bytes_is_null(bytes) &&
        value_write_json(v, &json, NULL) == 0)
        bytes = arena_copy(a, buf_bytes(&json));
    buf_deinit(&json);
    return bytes;
}

// Of the column `headers`, already decoded. False: no object, or too many.
static bool more_headers(struct row_record *r, const struct value *v, struct arena *a)
{
    struct bytes name;
    struct value_iter it;
    struct value x;

    if (!value_is_object(v) || value_count(v) + r->n_headers > RECORD_HEADERS_MAX)
        return false;
    value_iter_init(&it, v, a);
    while (value_iter_next(&it, &name, &x, NULL) == 1)
        add_header(r, name, plain_or_json(&x, a));
    return true;
}

static struct bytes written_name(struct bytes name, struct arena *a)
{
    const char *known = row_record_column(arena_printf(a, "%.*s", BYTES_FMT(name)));

    return known != NULL ? bytes_str(known) : name;
}

static bool holds_json(struct bytes name)
{
    return bytes_eq_str(name, "payload") || bytes_eq_str(name, "headers");
}

// A column that holds JSON, decoded; a test hands such a value over as it is. False: not JSON.
static bool decode_column(const struct value *v, struct arena *a, struct value *out)
{
    *out = *v;
    if (v->type != VALUE_TEXT && v->type != VALUE_BYTES)
        return true;
    return value_decode(FORMAT_JSON, v->s, a, out, NULL) == 0;
}

// Returns the marker for a column that is not JSON. Unless the column is plain text, the marker has
// the place and the reason, as in "<not JSON at byte 7: not UTF-8> ".
static const char *json_fault(struct bytes cell, struct arena *a)
{
    static const char head[] = "invalid JSON";
    struct err why = {0};
    struct value v;

    if (cell.n == 0 || (cell.p[0] >= ' ' && cell.p[0] <= '~' && !strchr("{[\"", cell.p[0])) ||
        value_decode(FORMAT_JSON, cell, a, &v, &why) == 0 ||
        strncmp(why.text, head, strlen(head)) != 0)
        return "<not JSON> ";
    return arena_printf(a, "<not JSON%s> ", why.text + strlen(head));
}

static void write_column(struct row_record *r, struct bytes name, const struct value *v,
                         struct arena *a, struct buf *out)
{
    struct value x = *v;
    const char *wrong = NULL;

    buf_append_byte(out, out->n > 1 ? ',' : '{');
    json_write_text(name, out);
    buf_append_byte(out, ':');
    if (holds_json(name) && !decode_column(v, a, &x))
        wrong = json_fault(v->s, a);
    else if (bytes_eq_str(name, "headers") && !value_is_nil(&x) && !more_headers(r, &x, a))
        wrong = "<no headers: want an object> ";
    else if (x.type == VALUE_TEXT && !bytes_is_utf8(x.s))
        wrong = "<not UTF-8> ";
    else if (value_write_json(&x, out, NULL) != 0)
        wrong = "<not JSON> ";
    if (wrong == NULL)
        return;
    buf_append_str(out, wrong);
    if (v->type == VALUE_TEXT || v->type == VALUE_BYTES)
        buf_append_bytes(out, v->s);
}

#define TOO_LARGE "<too large> "

static const struct {
    const char *mark, *why;
} message_faults[] = {
    [ROW_NOT_AN_OBJECT] = {"<not an outbox message> ",
                           "is not a JSON object with the fields of an outbox row"},
    [ROW_NOT_TRANSACTIONAL] = {"<not transactional> ",
                               "is not transactional, so its transaction may have been rolled "
                               "back: call pg_logical_emit_message(true, ...)"},
};

static bool is_payload(const struct header *headers, size_t n)
{
    return n > 0 && bytes_eq_str(headers[0].name, PAYLOAD_HEADER);
}

static void set_placeholder(struct row_record *r, struct bytes value)
{
    r->value = value;
    if (is_payload(r->headers, r->n_headers)) {
        r->headers++;
        r->n_headers--;
    }
}

void row_record_too_large(struct row_record *r, struct arena *a)
{
    set_placeholder(r, bytes_str(arena_printf(a, TOO_LARGE "%zu bytes", r->value.n)));
}

struct bytes row_record_original_size(struct bytes value)
{
    size_t n = strlen(TOO_LARGE);

    return bytes_starts(value, BYTES_LIT(TOO_LARGE)) ? bytes_of(value.p + n, value.n - n)
                                                     : BYTES_NULL;
}

void row_record_reject(struct row_record *r, enum row_fault why, struct arena *a)
{
    struct buf value = BUF_EMPTY;

    buf_append_str(&value, message_faults[why].mark);
    buf_append_bytes(&value, r->value);
    set_placeholder(r, arena_move(a, &value));
}

int row_record_check_shape(struct event *ev, bool payload_only, bool by_hand, struct err *e)
{
    bool marked = is_payload(ev->headers, ev->n_headers);

    if (marked) {
        ev->headers++;
        ev->n_headers--;
    }
    if (marked == payload_only || by_hand)
        return 0;
    return err_set(e, LEAT_EDECODE,
                   "this outbox row was read before the source's `value` was changed: edit the "
                   "record so that its value is the %s",
                   payload_only ? "payload alone" : "whole row");
}

int row_record_explain(struct bytes value, struct err *e)
{
    static const struct {
        const char *mark, *why;
    } wrongs[] = {{"\":<not JSON", "is not valid JSON"},
                  {"\":<not UTF-8", "has a string that is not UTF-8"},
                  {"\":<no headers: want an object", "is not a JSON object"}};

    if (bytes_starts(value, BYTES_LIT(TOO_LARGE)))
        return err_set(e, LEAT_EDECODE,
                       "this outbox row has more than %d bytes, and is left in its table",
                       TEXT_BYTES_MAX);
    for (size_t i = 0; i < ARRAY_LEN(message_faults); i++)
        if (bytes_starts(value, bytes_str(message_faults[i].mark)))
            return err_set(e, LEAT_EDECODE, "this message %s", message_faults[i].why);
    for (size_t i = 0; i < ARRAY_LEN(wrongs); i++) {
        const uint8_t *end = memmem(value.p, value.n, wrongs[i].mark, strlen(wrongs[i].mark));
        const uint8_t *name = end;
        if (end == NULL)
            continue;
        while (name > value.p && name[-1] != '"')
            name--;
        const uint8_t *detail = end + strlen(wrongs[i].mark);
        const uint8_t *close = memchr(detail, '>', (size_t)(value.p + value.n - detail));
        return err_set(e, LEAT_EDECODE, "the column %.*s of this outbox row %s%.*s",
                       (int)(end - name), (const char *)name, wrongs[i].why,
                       close != NULL ? (int)(close - detail) : 0, (const char *)detail);
    }
    return LEAT_EDECODE;
}

static size_t headers_max(const struct value *row, struct arena *a)
{
    const struct value *v = column(row, "headers");
    struct value x;

    return 2 + (v != NULL && decode_column(v, a, &x) && value_is_object(&x) ? value_count(&x) : 0);
}

void row_record_make(const struct value *row, struct arena *a, struct row_record *out)
{
    struct buf value = BUF_EMPTY;
    const struct value_object *o = row->object;
    struct bytes id, type;

    ASSERT(row->type == VALUE_OBJECT);
    *out = (struct row_record){.key = plain(column(row, "aggregateid"), a)};
    out->headers = arena_alloc(a, headers_max(row, a) * sizeof *out->headers);
    id = plain(column(row, "id"), a);
    type = plain(column(row, "type"), a);
    if (!bytes_is_null(id))
        add_header(out, BYTES_LIT("id"), id);
    if (!bytes_is_null(type))
        add_header(out, BYTES_LIT("eventType"), type);
    for (size_t i = 0; i < o->n; i++)
        if (o->values[i].type != VALUE_MISSING)
            write_column(out, written_name(o->names[i], a), &o->values[i], a, &value);
    buf_append_str(&value, value.n > 0 ? "}" : "{}");
    out->value = arena_copy(a, buf_bytes(&value));
    buf_deinit(&value);
}

static struct bytes payload_bytes(const struct value *v, enum format f, struct arena *a)
{
    struct buf b = BUF_EMPTY;

    if (v == NULL)
        return BYTES_NULL;
    if (v->type == VALUE_TEXT || v->type == VALUE_BYTES)
        return v->s.n > 0 ? v->s : BYTES_LIT("");
    if ((f == FORMAT_MSGPACK ? value_write_msgpack : value_write_json)(v, &b, NULL) == 0)
        return arena_move(a, &b);
    buf_deinit(&b);
    return plain_or_json(v, a);
}

static void add_column_header(struct row_record *r, const struct value *row, const char *name,
                              const char *header, struct arena *a)
{
    const struct value *v = column(row, name);
    struct bytes bytes = v != NULL ? payload_bytes(v, FORMAT_JSON, a) : BYTES_NULL;

    if (!bytes_is_null(bytes))
        add_header(r, bytes_str(header), bytes);
}

void row_record_make_payload(const struct value *row, enum format f, const char *const *columns,
                             int n_columns, struct arena *a, struct row_record *out)
{
    const struct value *more = column(row, "headers");
    struct value x;

    ASSERT(row->type == VALUE_OBJECT);
    *out = (struct row_record){.key = plain(column(row, "aggregateid"), a),
                               .value = payload_bytes(column(row, "payload"), f, a)};
    out->headers =
        arena_alloc(a, (headers_max(row, a) + 2 + (size_t)n_columns) * sizeof *out->headers);
    add_header(out, BYTES_LIT(PAYLOAD_HEADER), BYTES_LIT(""));
    add_column_header(out, row, "id", "id", a);
    add_column_header(out, row, "type", "eventType", a);
    add_column_header(out, row, "aggregatetype", "aggregatetype", a);
    for (int i = 0; i < n_columns; i++)
        add_column_header(out, row, columns[i], columns[i], a);
    if (more == NULL ||
        (decode_column(more, a, &x) && (value_is_nil(&x) || more_headers(out, &x, a))))
        return;

    struct buf value = BUF_EMPTY;
    buf_append_byte(&value, '{');
    json_put_name(&value, "headers");
    buf_append_str(&value, "<no headers: want an object> ");
    buf_append_bytes(&value, payload_bytes(more, FORMAT_JSON, a));
    buf_append_byte(&value, ',');
    json_write_text(BYTES_LIT("payload"), &value);
    buf_append_byte(&value, ':');
    buf_append_bytes(&value, out->value);
    buf_append_byte(&value, '}');
    set_placeholder(out, arena_move(a, &value));
}
