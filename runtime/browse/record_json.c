// SPDX-License-Identifier: Apache-2.0
#include "runtime/browse/record_json.h"

#include "runtime/record/json_text.h"
#include "runtime/base/base64.h"
#include "runtime/base/endian.h"
#include "runtime/record/json_put.h"

int record_format(const char *name, const char *option, int *format, struct err *e)
{
    *format = RECORD_GUESS;
    for (int i = 0; name != NULL && i <= FORMAT_BYTES; i++)
        if (strcmp(name, format_names[i]) == 0)
            *format = i;
    if (name == NULL || *format != RECORD_GUESS || strcmp(name, "guess") == 0)
        return 0;
    return err_set(e, LEAT_EUSAGE, "%s expects json, msgpack, text, bytes or guess, not \"%s\"",
                   option, name);
}

static bool scan_document(struct view *v, const struct fieldplan *plan, enum format f,
                          struct bytes raw, struct arena *a)
{
    return view_scan(v, plan, f, raw, a, NULL) == 0 &&
           (value_is_object(&v->root) || value_is_array(&v->root));
}

int record_decode(struct view *v, const struct fieldplan *plan, int format, struct bytes raw,
                  struct arena *a, struct err *e)
{
    bool guess = format == RECORD_GUESS;

    if (view_scan(v, plan, guess ? FORMAT_JSON : (enum format)format, raw, a, e) == 0)
        return 0;
    if (guess && raw.n > FRAMING_BYTES && raw.p[0] == 0 &&
        scan_document(v, plan, FORMAT_JSON, bytes_of(raw.p + FRAMING_BYTES, raw.n - FRAMING_BYTES),
                      a))
        return 0;
    if (guess && scan_document(v, plan, FORMAT_MSGPACK, raw, a))
        return 0;
    if (view_scan(v, plan, bytes_is_utf8(raw) ? FORMAT_TEXT : FORMAT_BYTES, raw, a, NULL) != 0) {
        view_of(v, plan, VALUE_OF_MISSING, a);
        v->format = FORMAT_BYTES;
    }
    return LEAT_EDECODE;
}

int record_view(const struct record_options *how, struct event *ev, struct bytes raw,
                struct arena *a, struct err *e)
{
    struct deserializer_part part = deserializer_value(raw, ev->headers, ev->n_headers);
    struct err why;
    int found = how->format == RECORD_GUESS
                    ? deserializer_view(how->deserializer, part, a, &ev->view, &why)
                    : 0;
    int rc = found == 1 ? 0 : record_decode(&ev->view, how->fields, how->format, raw, a, e);

    deserializer_view_key(how->deserializer, ev, a);
    return rc != 0 && found < 0 ? err_set(e, rc, "%s", why.text) : rc;
}

bool record_has_key(struct deserializer *l, const struct event *ev, struct bytes wanted,
                    struct arena *a)
{
    if (bytes_is_null(wanted) || bytes_is_null(ev->key_raw))
        return bytes_is_null(wanted);
    return bytes_eq(ev->key_raw, wanted) ||
           bytes_eq(
               deserializer_text(l, deserializer_key(ev->key_raw, ev->headers, ev->n_headers), a),
               wanted);
}

// --- writing ---

static void put_header_name(struct bytes name, struct buf *out)
{
    json_put_name(out, NULL);
    json_write_text(name, out);
    buf_append_byte(out, ':');
}

static void append_base64(struct bytes b, struct buf *out)
{
    int rc = value_write_json(&(struct value){.type = VALUE_BYTES, .s = b}, out, NULL);

    ASSERT(rc == 0);
}

void record_put_base64(const char *name, struct bytes b, struct buf *out)
{
    json_put_name(out, name);
    append_base64(b, out);
}

void record_put_key_and_headers(const struct event *ev, const struct record_shown *shown,
                                struct bytes absent, struct buf *out)
{
    json_put_bytes(out, "key", decoded_part_or(&shown->key, ev->key_raw));
    json_put_open(out, "headers", '{');
    for (size_t i = 0; i < ev->n_headers; i++) {
        struct bytes value = bytes_is_null(ev->headers[i].value) ? absent : ev->headers[i].value;

        put_header_name(ev->headers[i].name, out);
        if (bytes_is_null(value))
            buf_append_str(out, "null");
        else
            json_write_text(value, out);
    }
    json_put_close(out, '}');
}

void record_put_binary_parts(const struct event *ev, const struct record_shown *shown,
                             struct buf *out)
{
    size_t n_binary = 0;

    decoded_part_put_schema(&shown->key, "key_", out);
    if (!bytes_is_null(shown->key.text) || !bytes_is_utf8(ev->key_raw))
        record_put_base64("key_base64", ev->key_raw, out);
    for (size_t i = 0; i < ev->n_headers; i++) {
        if (bytes_is_utf8(ev->headers[i].value))
            continue;
        if (n_binary++ == 0)
            json_put_open(out, "headers_base64", '{');
        put_header_name(ev->headers[i].name, out);
        append_base64(ev->headers[i].value, out);
    }
    if (n_binary > 0)
        json_put_close(out, '}');
}

// Writes a record's value as JSON. Fails if it would be nested too deeply inside an API response.
static int put_document(const struct view *v, const struct decoded_part *decoded, struct buf *out,
                        struct err *e)
{
    bool is_decoded = !bytes_is_null(decoded->text);
    struct buf json = BUF_EMPTY;
    struct value again;
    int rc = 0;

    buf_append_str(&json, "[[[");
    if (is_decoded)
        buf_append_bytes(&json, decoded->text);
    else if (v->format == FORMAT_JSON)
        json_compact(v->raw, &json);
    else
        rc = value_write_json(&v->root, &json, e);
    buf_append_str(&json, "]]]");
    if (rc == 0 && value_decode(FORMAT_JSON, buf_bytes(&json), v->arena, &again, NULL) != 0)
        rc = err_set(e, LEAT_EDECODE, "the value is nested too deeply to be shown as JSON");
    if (rc == 0) {
        json_put_text(out, "as",
                      !is_decoded                        ? format_names[v->format]
                      : decoded->kind == SCHEMA_AVRO     ? "avro"
                      : decoded->kind == SCHEMA_PROTOBUF ? "protobuf"
                                                         : "json");
        json_put_name(out, "value");
        buf_append(out, json.p + 3, json.n - 6);
    }
    buf_deinit(&json);
    return rc;
}

static void put_plain(struct bytes raw, bool is_text, bool cut, struct buf *out)
{
    if (cut) {
        raw.n = RECORD_SHOWN_BYTES;
        json_put_bool(out, "cut", true);
    }
    json_put_text(out, "as", format_names[is_text ? FORMAT_TEXT : FORMAT_BYTES]);
    if (is_text)
        json_put_bytes(out, "value", bytes_of(raw.p, bytes_utf8_prefix(raw)));
    else
        record_put_base64("value", raw, out);
}

void record_put(const struct record_options *how, const struct event *ev, struct bytes raw,
                const char *problem, struct buf *out)
{
    const struct view *v = &ev->view;
    struct record_shown shown = {0};
    struct err e = {0};

    (void)deserializer_read(how->deserializer,
                            deserializer_key(ev->key_raw, ev->headers, ev->n_headers), v->arena,
                            &shown.key, NULL);
    if (how->format == RECORD_GUESS)
        (void)deserializer_read(how->deserializer,
                                deserializer_value(raw, ev->headers, ev->n_headers), v->arena,
                                &shown.value, format_has_id(v->format) ? &e : NULL);

    struct bytes text = decoded_part_or(&shown.value, raw);
    bool is_decoded = !bytes_is_null(shown.value.text);
    bool is_document = is_decoded || v->format == FORMAT_JSON || v->format == FORMAT_MSGPACK;
    bool cut = !how->whole && text.n > RECORD_SHOWN_BYTES;

    json_put_int(out, "partition", ev->partition);
    json_put_int(out, "offset", ev->offset);
    json_put_time(out, "timestamp", ev->timestamp == -1 ? INT64_MIN : ev->timestamp);
    record_put_key_and_headers(ev, &shown, BYTES_NULL, out);
    json_put_int(out, "size", (int64_t)raw.n);
    if (bytes_is_null(raw)) {
        json_put_null(out, "as");
        json_put_null(out, "value");
    } else if (cut || !is_document || put_document(v, &shown.value, out, &e) != 0) {
        put_plain(text, v->format != FORMAT_BYTES && bytes_is_utf8(text), cut, out);
    }
    decoded_part_put_schema(&shown.value, "", out);
    if (is_document && !is_decoded && !bytes_is_null(raw) && v->raw.n < raw.n)
        json_put_int(out, "schema_id", load_be32(raw.p + 1));
    record_put_binary_parts(ev, &shown, out);
    if (problem != NULL || e.code != 0)
        json_put_text(out, "problem", problem != NULL ? problem : e.text);
}

int record_read_base64(struct bytes text, const char *what, struct arena *a, struct bytes *out,
                       struct err *e)
{
    return base64_read(text, a, out) ? 0 : err_set(e, LEAT_EINVAL, "%s is not base64", what);
}
