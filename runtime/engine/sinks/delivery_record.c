// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/delivery_record.h"

#include "runtime/base/base64.h"
#include "runtime/base/endian.h"
#include "runtime/base/formats.h"
#include "runtime/base/varint.h"
#include "runtime/engine/dlq/edited_value.h"
#include "runtime/engine/operator.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/record/batch.h"
#include "runtime/record/conform.h"
#include "runtime/record/keys/key_parts.h"
#include "runtime/record/type_tags.h"

enum { VALUE_IS_BODY = 1, LACKS_OLD = 2, HEAD_BYTES = 16 };

static uint32_t input_hash(const struct plan *p, const struct plan_node *n)
{
    return ((uint32_t)p->nodes[n->inputs[0].node].fingerprint + 2 * n->inputs[0].port) | 1;
}

struct renderer_id renderer_id_of(const struct plan *p, const struct plan_node *n)
{
    struct renderer_id id = {.node = (uint32_t)n->fingerprint, .input = input_hash(p, n)};

    for (const struct plan_node *m = p->nodes; m < p->nodes + p->n_nodes; m++) {
        if (m == n || plan_node_http(m) == NULL ||
            strcmp(plan_node_sink(m)->name, plan_node_sink(n)->name) != 0)
            continue;
        id.others += (uint32_t)m->fingerprint;
        if (input_hash(p, m) == id.input)
            id.input = 0;
    }
    return id;
}

// --- writing ---

static void put_number(struct buf *out, int64_t n)
{
    buf_reserve(out, VARINT64_MAX);
    out->n += varint_put_z64(out->p + out->n, n);
}

static void put_part(struct buf *out, struct bytes part)
{
    put_number(out, bytes_is_null(part) ? -1 : (int64_t)part.n);
    buf_append_bytes(out, part);
}

void delivery_record_write(const struct delivery_record *r, struct bytes body, struct buf *scratch,
                           struct buf *options)
{
    bool is_body = !bytes_is_null(r->parts[RECORD_VALUE]) && bytes_eq(r->parts[RECORD_VALUE], body);
    uint8_t head[HEAD_BYTES] = {VERSION_OF(DELIVERY_RECORD), (uint8_t)r->format,
                                (uint8_t)r->raw_format,
                                (uint8_t)(is_body * VALUE_IS_BODY | r->lacks_old * LACKS_OLD)};

    store_be32(head + 4, r->renderer.node);
    store_be32(head + 8, r->renderer.others);
    store_be32(head + 12, r->renderer.input);
    buf_clear(scratch);
    buf_append(scratch, head, sizeof head);
    put_number(scratch, r->timestamp_delta);
    put_number(scratch, r->n_headers);
    for (int i = 0; i < RECORD_PARTS; i++)
        put_part(scratch, i == RECORD_VALUE && is_body ? BYTES_NULL : r->parts[i]);
    buf_append_byte(options, ':');
    base64_append(options, buf_bytes(scratch));
}

void record_writer_init(struct record_writer *w, const struct plan *p, const struct plan_node *n)
{
    const struct plan_http *s = n->settings;

    w->renderer = renderer_id_of(p, n);
    w->reads_old = plan_node_reads_old((struct plan_node *)n);
    w->encodes = s->schema.type != NULL || s->format != FORMAT_JSON;
}

static struct bytes encode_headers(const struct event *ev, struct buf *scratch, struct arena *a)
{
    buf_clear(scratch);
    for (size_t i = 0; i < ev->n_headers; i++) {
        put_part(scratch, ev->headers[i].name);
        put_part(scratch, ev->headers[i].value);
    }
    return ev->n_headers > 0 ? arena_copy(a, buf_bytes(scratch)) : BYTES_NULL;
}

static bool keep_state(struct record_writer *w, const struct value *v, struct arena *a,
                       struct bytes *out)
{
    if (value_is_nil(v))
        return true;
    buf_clear(&w->scratch);
    if (value_write_state(v, &w->scratch, NULL) != 0)
        return false;
    *out = arena_copy(a, buf_bytes(&w->scratch));
    return true;
}

static bool keep_value(struct record_writer *w, const struct event *ev, struct bytes body,
                       struct arena *a, struct delivery_record *r)
{
    const struct view *v = &ev->view;
    bool is_raw = v->raw.p == body.p && v->raw.n == body.n && v->format != FORMAT_MSGPACK &&
                  v->format <= FORMAT_BYTES;

    if (value_is_nil(&v->root)) {
        r->parts[RECORD_VALUE] = BYTES_LIT("null");
        return true;
    }
    if (!is_raw && (w->encodes || !value_is_object(&v->root) || ev->binary_fields.n > 0))
        return keep_state(w, &v->root, a, &r->parts[RECORD_STATE]);
    r->parts[RECORD_VALUE] = body;
    if (is_raw) {
        r->format = v->format;
        return true;
    }
    struct bytes tags = type_tags_of(&v->root, a);

    r->parts[RECORD_TAGS] = type_tags_are_empty(tags) ? BYTES_NULL : tags;
    return true;
}

void record_writer_append(struct record_writer *w, const struct event *ev, struct bytes body,
                          struct arena *a, struct buf *options)
{
    bool has_old = ev->old != NULL && !value_is_nil(&ev->old->root);
    bool keeps_old = has_old && (w->reads_old || value_is_nil(&ev->view.root));
    struct delivery_record r = {
        .renderer = w->renderer,
        .raw_format = bytes_is_null(ev->view.raw) ? FORMAT_STATE : ev->view.format,
        .lacks_old = !keeps_old && !w->reads_old && (has_old || ev->old == NULL),
        .timestamp_delta = (int64_t)((uint64_t)ev->timestamp - (uint64_t)ev->time),
        .n_headers = (int32_t)ev->n_headers,
        .parts[RECORD_BINARY_FIELDS] = ev->binary_fields};

    if (feature_level() < LEVEL_OF(DELIVERY_RECORD) || !keep_value(w, ev, body, a, &r) ||
        !keep_state(w, &ev->key, a, &r.parts[RECORD_KEY]) ||
        (keeps_old && !keep_state(w, &ev->old->root, a, &r.parts[RECORD_OLD])))
        return;
    if (ev->key.type != VALUE_TEXT || !bytes_eq(ev->key.s, ev->key_raw))
        r.parts[RECORD_KEY_RAW] = ev->key_raw;
    r.parts[RECORD_HEADERS] = encode_headers(ev, &w->scratch, a);
    delivery_record_write(&r, body, &w->scratch, options);
}

void delivery_record_add_headers(struct delivery *d, const struct event *ev, struct arena *a)
{
    struct delivery_record r = {.n_headers = (int32_t)ev->n_headers,
                                .parts[RECORD_VALUE] = d->body};
    struct buf options = BUF_EMPTY, scratch = BUF_EMPTY;

    if (ev->n_headers == 0 || feature_level() < LEVEL_OF(DELIVERY_RECORD))
        return;
    r.parts[RECORD_HEADERS] = encode_headers(ev, &scratch, a);
    buf_append_bytes(&options, d->options);
    buf_append_byte(&options, '\n');
    delivery_record_write(&r, d->body, &scratch, &options);
    d->options = arena_move(a, &options);
    buf_deinit(&scratch);
}

// --- reading ---

static bool take_number(struct bytes *in, int64_t *n)
{
    size_t used = varint_z64(*in, n);

    *in = bytes_of(in->p + used, in->n - used);
    return used > 0;
}

static bool parse(struct bytes in, struct bytes body, struct delivery_record *r)
{
    const uint8_t *head = in.p;
    int64_t n;

    if (in.n < HEAD_BYTES || head[0] != VERSION_OF(DELIVERY_RECORD) || head[1] > FORMAT_BYTES)
        return false;
    *r = (struct delivery_record){
        .renderer = {load_be32(head + 4), load_be32(head + 8), load_be32(head + 12)},
        .format = (enum format)head[1],
        .raw_format = (enum format)head[2],
        .lacks_old = (head[3] & LACKS_OLD) != 0};
    in = bytes_of(in.p + HEAD_BYTES, in.n - HEAD_BYTES);
    if (!take_number(&in, &r->timestamp_delta) || !take_number(&in, &n) || (uint64_t)n > in.n)
        return false;
    r->n_headers = (int32_t)n;
    for (int i = 0; i < RECORD_PARTS; i++) {
        if (!take_number(&in, &n) || n > (int64_t)in.n)
            return false;
        if (n < 0)
            continue;
        r->parts[i] = bytes_of(in.p, (size_t)n);
        in = bytes_of(in.p + n, in.n - (size_t)n);
    }
    if (head[3] & VALUE_IS_BODY)
        r->parts[RECORD_VALUE] = body.n > 0 ? body : BYTES_LIT("");
    return (size_t)r->n_headers <= r->parts[RECORD_HEADERS].n;
}

bool delivery_record_read(const struct delivery *d, struct arena *a, struct delivery_record *out)
{
    size_t at = delivery_request_options(d).n + 1;
    struct buf json = BUF_EMPTY;
    struct bytes stored;
    struct value v;

    if (at > d->options.n ||
        !base64_read(bytes_of(d->options.p + at, d->options.n - at), a, &stored) ||
        !parse(stored, d->body, out)) {
        *out = (struct delivery_record){.lacks_old = true, .parts[RECORD_VALUE] = d->body};
        return false;
    }
    if (!bytes_is_null(out->parts[RECORD_VALUE]))
        return true;
    bool has_json = value_decode(FORMAT_STATE, out->parts[RECORD_STATE], a, &v, NULL) == 0 &&
                    value_write_json(&v, &json, NULL) == 0; // NaN has none

    out->parts[RECORD_VALUE] = has_json ? arena_copy(a, buf_bytes(&json)) : d->body;
    buf_deinit(&json);
    return true;
}

// --- the event ---

static int read_state(struct bytes part, struct arena *a, struct value *out, struct err *e)
{
    return bytes_is_null(part) ? 0 : value_decode(FORMAT_STATE, part, a, out, e);
}

static int original_value(const struct delivery_record *r, struct bytes original, struct arena *a,
                          struct value *out, struct err *e)
{
    if (!bytes_is_null(r->parts[RECORD_STATE]))
        return read_state(r->parts[RECORD_STATE], a, out, e);
    int rc = value_decode(r->format, original, a, out, e);

    return rc != 0 || bytes_is_null(r->parts[RECORD_TAGS])
               ? rc
               : type_tags_apply(r->parts[RECORD_TAGS], out, a, e);
}

// Gives the view the bytes that the operator may send as they are.
static void restore_raw(const struct delivery_record *r, bool may_keep, struct view *v)
{
    struct value plain;

    if ((r->raw_format == FORMAT_TEXT || r->raw_format == FORMAT_BYTES) &&
        value_is_object(&v->root) && value_count(&v->root) == 1 &&
        view_member(v, bytes_str(format_names[r->raw_format]), &plain, NULL) == 0 &&
        (plain.type == VALUE_TEXT || plain.type == VALUE_BYTES)) {
        v->raw = plain.s.n > 0 ? plain.s : BYTES_LIT("");
        v->format = r->raw_format;
    } else if (may_keep && !value_is_nil(&v->root)) {
        v->raw = r->parts[RECORD_VALUE];
        v->format = r->format;
    }
}

static int restore_view(const struct delivery_record *r, struct bytes original,
                        const struct operator *o, struct view *v, struct err *e)
{
    const struct type *type = plan_type_or_any(o->node->in.value);
    const struct plan_http *s = o->node->settings;
    bool is_edited = !bytes_eq(original, r->parts[RECORD_VALUE]);
    struct arena *a = run_arena(o->run);
    struct value was = VALUE_OF_MISSING;
    int rc = original_value(r, original, a, &was, e);
    struct value root = was;

    if (rc == 0 && is_edited)
        rc = value_decode(r->format, r->parts[RECORD_VALUE], a, &root, e);
    if (rc != 0)
        return rc;
    if (is_edited && r->format == FORMAT_JSON) {
        edited_value_restore(&root, &was, run_plan(o->run)->job, a);
        conform_restored(type, &root, a);
    }
    struct value typed = root; // as the source's schema has converted it

    if (r->raw_format == FORMAT_JSON && type->name != NULL &&
        conform_value(type, &typed, a, &(struct err){0}) == 0)
        root = typed;
    view_of(v, o->node->fields, value_is_nil(&root) ? VALUE_OF_MISSING : root, a);
    restore_raw(r, is_edited ? s->schema.type == NULL : r->raw_format == FORMAT_JSON, v);
    return 0;
}

int delivery_record_event(const struct delivery_record *r, struct bytes original,
                          const struct operator *o, struct event *ev, struct err *e)
{
    struct batch_record encoded = {.headers = r->parts[RECORD_HEADERS], .n_headers = r->n_headers};
    struct arena *a = run_arena(o->run);
    struct value old = VALUE_OF_MISSING;
    struct header *headers = NULL;

    if (r->lacks_old && plan_node_reads_old((struct plan_node *)o->node))
        return err_set(e, LEAT_EINVAL, "the code reads $old, which the delivery does not hold");
    int rc = read_state(r->parts[RECORD_KEY], a, &ev->key, e);

    if (rc == 0 && !value_is_object(&ev->key))
        rc = key_parts_restore(&ev->key, a, e);
    if (rc == 0)
        rc = read_state(r->parts[RECORD_OLD], a, &old, e);
    if (rc == 0 && r->n_headers > 0)
        rc = batch_record_headers(&encoded, a, &headers, e);
    ev->timestamp = (int64_t)((uint64_t)ev->time + (uint64_t)r->timestamp_delta);
    ev->key_raw = r->parts[RECORD_KEY_RAW];
    ev->binary_fields = r->parts[RECORD_BINARY_FIELDS];
    ev->headers = headers;
    ev->n_headers = (size_t)r->n_headers;
    ev->old = arena_alloc(a, sizeof *ev->old);
    view_of(ev->old, NULL, old, a);
    return rc != 0 ? rc : restore_view(r, original, o, &ev->view, e);
}
