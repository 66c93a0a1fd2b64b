// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/delivery_reply.h"

#include "runtime/base/base64.h"
#include "runtime/base/hex.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

enum { SHOWN_RESPONSE_BYTES = 1024, UTF8_TAIL_MAX = 3 };

enum omission { OMIT_NOTHING, OMIT_REQUEST, OMIT_BODY, OMIT_HEADERS };

// Tests whether the text is JSON, and remains so as a field of a record: one more level of nesting
// may exceed the decoder's limit.
static bool is_embeddable(struct bytes text)
{
    struct buf nested = BUF_EMPTY;
    struct arena a;
    struct value v;

    arena_init(&a);
    buf_append_byte(&nested, '[');
    buf_append_bytes(&nested, text);
    buf_append_byte(&nested, ']');
    bool is = value_decode(FORMAT_JSON, text, &a, &v, NULL) == 0 &&
              value_decode(FORMAT_JSON, buf_bytes(&nested), &a, &v, NULL) == 0;
    buf_deinit(&nested);
    arena_deinit(&a);
    return is;
}

// Returns the body as text, without a character that the cut has split, or BYTES_NULL.
static struct bytes text_of(const struct outcome *o)
{
    size_t n = bytes_utf8_prefix(o->body), tail_max = o->truncated ? UTF8_TAIL_MAX : 0;

    return n > 0 && o->body.n - n <= tail_max ? bytes_of(o->body.p, n) : BYTES_NULL;
}

static void put_body(const struct outcome *o, struct buf *out)
{
    if (o->body.n == 0) {
        json_put_null(out, "body");
    } else if (!o->truncated && is_embeddable(o->body)) {
        json_put_raw(out, "body", o->body);
    } else if (!bytes_is_null(text_of(o))) {
        json_put_bytes(out, "body", text_of(o));
    } else {
        json_put_name(out, "body");
        buf_append_byte(out, '"');
        base64_append(out, o->body);
        buf_append_byte(out, '"');
        json_put_text(out, "encoding", "base64");
    }
}

// Writes the record that was sent. One of text or bytes has the form in which a job sees it.
static void put_request(const struct delivery *d, struct buf *out)
{
    struct delivery_record r;
    struct arena a = {0};
    struct value v;

    (void)delivery_record_read(d, &a, &r);
    struct bytes value = r.parts[RECORD_VALUE];
    enum format format = bytes_is_utf8(value) ? r.format : FORMAT_BYTES;

    if (format != FORMAT_JSON && value_decode(format, value, &a, &v, NULL) == 0) {
        json_put_name(out, "request");
        int rc = value_write_json(&v, out, NULL);
        ASSERT(rc == 0);
    } else if (value.n > 0 && is_embeddable(value)) {
        json_put_raw(out, "request", value);
    } else {
        json_put_bytes(out, "request", value.n > 0 ? value : BYTES_NULL);
    }
    arena_deinit(&a);
}

static void put_reply(const struct outcome *o, enum omission omitted, struct buf *out)
{
    const struct delivery *d = o->request->items[0];

    buf_clear(out);
    json_put_open(out, NULL, '{');
    json_put_text(out, "id", d->id);
    json_put_int(out, "status", o->status);
    if (omitted >= OMIT_HEADERS)
        json_put_null(out, "headers");
    else
        json_put_raw(out, "headers", o->headers.n > 0 ? o->headers : BYTES_LIT("{}"));
    if (omitted >= OMIT_BODY)
        json_put_null(out, "body");
    else
        put_body(o, out);
    if (omitted >= OMIT_REQUEST)
        json_put_null(out, "request");
    else
        put_request(d, out);
    if (o->truncated || omitted != OMIT_NOTHING)
        json_put_bool(out, "truncated", true);
    json_put_close(out, '}');
}

void delivery_reply_write(const struct outcome *o, size_t bytes_max, struct buf *out)
{
    put_reply(o, OMIT_NOTHING, out);
    for (int omitted = OMIT_REQUEST; omitted <= OMIT_HEADERS && out->n > bytes_max; omitted++)
        put_reply(o, (enum omission)omitted, out);
}

struct bytes delivery_reply_id(struct bytes value)
{
    static const char start[] = "{\"id\":\"################################\",\"status\":###,"
                                "\"headers\":";
    const char *id = strchr(start, '#');

    if (value.n < strlen(start))
        return BYTES_NULL;
    for (size_t i = 0; start[i] != 0; i++)
        if (start[i] == '#' ? hex_digit(value.p[i]) < 0 : value.p[i] != (uint8_t)start[i])
            return BYTES_NULL;
    return bytes_of(value.p + (id - start), DELIVERY_ID_SIZE - 1);
}

void delivery_failure_write(const struct outcome *o, struct buf *out)
{
    if (o->message != NULL && o->message[0] != 0)
        buf_append_str(out, o->message);
    else
        buf_printf(out, "status %d", o->status);
    if (o->body.n == 0)
        return;
    buf_append_str(out, ": ");
    buf_append_cut(out, o->body, SHOWN_RESPONSE_BYTES);
}
