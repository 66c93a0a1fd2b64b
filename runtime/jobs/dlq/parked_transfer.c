// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/parked_transfer.h"

#include <stddef.h>

#include "runtime/base/base64.h"
#include "runtime/engine/class.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

struct field {
    const char *name;
    size_t at; // the field's place in struct parked_record
};

#define AT(member) offsetof(struct parked_record, member)

static const struct field byte_fields[] = {
    {"entry", AT(row.entry)},
    {"key", AT(row.key)},
    {"message", AT(row.message)},
    {"where", AT(row.where)},
    {"topic", AT(row.topic)},
    {"record_key", AT(row.record_key)},
    {"value", AT(stored)},
    {"headers", AT(row.headers)},
    {"amended", AT(row.edited)},
    {"reason", AT(row.reason)},
    {"type", AT(type)},
    {"request", AT(request)},
    {"decoded_value", AT(decoded.text)},
    {"decoded_key", AT(decoded_key)},
    {"decoded_record_key", AT(decoded_record_key)},
};

static const struct field int64_fields[] = {
    {"next_at", AT(row.next_at)},     {"parked_at", AT(row.parked_at)}, {"offset", AT(row.offset)},
    {"timestamp", AT(row.timestamp)}, {"time", AT(row.time)},
};

static const struct field int32_fields[] = {
    {"tries", AT(row.tries)},
    {"partition", AT(row.partition)},
    {"n_headers", AT(row.n_headers)},
    {"schema_id", AT(decoded.id)},
    {"schema_version", AT(decoded.version)},
};

static void *field_of(struct parked_record *r, const struct field *f)
{
    return (char *)r + f->at;
}

// --- writing ---

static void put_bytes(const char *name, struct bytes b, struct arena *a, struct buf *out)
{
    if (bytes_is_null(b)) {
        return;
    }
    if (bytes_is_utf8(b)) {
        json_put_bytes(out, name, b);
        return;
    }
    json_put_name(out, arena_printf(a, "%s_base64", name));
    buf_append_byte(out, '"');
    base64_append(out, b);
    buf_append_byte(out, '"');
}

static void put_record(struct parked_set *l, struct parked_record *r, struct buf *out)
{
    struct arena a = {0};

    if (l->whole) {
        r->decoded_key = parked_row_decode_key(l, &r->row, r->row.key, &l->arena);
        r->decoded_record_key = parked_row_decode_key(l, &r->row, r->row.record_key, &l->arena);
    }
    json_put_open(out, NULL, '{');
    json_put_int(out, "id", parked_id_number(r->row.id));
    json_put_int(out, "waits_for", parked_id_number(r->row.waits_for));
    json_put_text(out, "state", parked_state_name(r->row.state));
    json_put_text(out, "class", r->row.class != 0 ? err_name(r->row.class) : NULL);
    json_put_int(out, "queued", (int64_t)r->n_queued);
    for (size_t i = 0; i < ARRAY_LEN(int64_fields); i++) {
        json_put_int(out, int64_fields[i].name, *(int64_t *)field_of(r, &int64_fields[i]));
    }
    for (size_t i = 0; i < ARRAY_LEN(int32_fields); i++) {
        json_put_int(out, int32_fields[i].name, *(int32_t *)field_of(r, &int32_fields[i]));
    }
    json_put_int(out, "schema_kind", r->decoded.kind);
    json_put_text(out, "schema_subject", r->decoded.subject);
    json_put_text(out, "schema_message", r->decoded.message);
    for (size_t i = 0; i < ARRAY_LEN(byte_fields); i++) {
        put_bytes(byte_fields[i].name, *(struct bytes *)field_of(r, &byte_fields[i]), &a, out);
    }
    json_put_close(out, '}');
    arena_deinit(&a);
}

struct page_scan {
    struct parked_set *set;
    struct parked_file *file;
    size_t bytes;
    int64_t next; // the first id that did not fit, or 0
    struct err *e;
};

static int add_row(void *arg, const struct parked_row *outline)
{
    struct page_scan *s = arg;
    struct parked_row row = *outline;

    if (s->set->n == PARKED_TRANSFER_ROWS_MAX || s->bytes >= PARKED_TRANSFER_BYTES) {
        s->next = row.id;
        return 1;
    }
    int rc = s->set->whole ? parked_file_get(s->file, outline->id, &row, s->e) : 1;
    if (rc == 1) {
        const struct parked_record *r = parked_set_add(s->set, &row);

        s->bytes += row.key.n + row.record_key.n + row.message.n + row.value.n + row.headers.n +
                    r->row.edited.n + r->decoded.text.n;
    }
    return rc < 0 ? rc : 0;
}

static void put_late(void *out, const struct parked_row *position)
{
    json_put_open(out, NULL, '{');
    json_put_bytes(out, "topic", position->topic);
    json_put_int(out, "partition", position->partition);
    json_put_int(out, "offset", position->offset);
    json_put_close(out, '}');
}

int parked_transfer_write(struct parked_set *l, int64_t first, struct buf *out, struct err *e)
{
    struct page_scan s = {.set = l, .e = e};
    int rc = parked_file_open(&s.file, l->path, e);

    if (rc == 0) {
        rc = parked_file_outline_range(s.file, (struct parked_range){first, INT64_MAX, false},
                                       add_row, &s, e);
    }
    if (rc == 0 && l->whole) {
        rc = parked_set_count_queued(l, e);
    }
    if (rc == 0) {
        rc = parked_set_read_edition(l, e);
    }
    json_put_open(out, NULL, '{');
    json_put_int(out, "edition", l->edition);
    json_put_text(out, "sources", l->sources);
    json_put_count(out, "next", s.next != 0 ? s.next : -1);
    json_put_open(out, "late", '[');
    if (rc == 0 && !l->whole) {
        rc = parked_file_each_late(s.file, put_late, out, e);
    }
    json_put_close(out, ']');
    int64_t n_late = 0;
    if (rc == 0 && !l->whole) {
        rc = parked_file_count_late(s.file, &n_late, e);
    }
    if (n_late > 0) {
        json_put_int(out, "late_total", n_late);
    }
    json_put_open(out, "rows", '[');
    for (size_t i = 0; i < l->n && rc == 0; i++) {
        put_record(l, &l->rows[i], out);
    }
    buf_append_str(out, "]}\n");
    parked_file_close(s.file);
    return rc;
}

int parked_transfer_write_actions(struct parked_set *l, int64_t first, struct buf *out,
                                  struct err *e)
{
    int rc = parked_set_load_actions(l, e);
    size_t i = 0, n = 0;

    if (rc == 0) {
        rc = parked_set_read_edition(l, e);
    }
    json_put_open(out, NULL, '{');
    json_put_int(out, "edition", l->edition);
    json_put_text(out, "sources", l->sources);
    json_put_raw(out, "late", BYTES_LIT("[]"));
    json_put_open(out, "rows", '[');
    for (; i < l->n && n < PARKED_TRANSFER_ROWS_MAX && out->n < PARKED_TRANSFER_BYTES; i++) {
        if (parked_id_number(l->rows[i].row.id) >= first) {
            put_record(l, &l->rows[i], out);
            n++;
        }
    }
    json_put_close(out, ']');
    json_put_count(out, "next", i < l->n ? parked_id_number(l->rows[i].row.id) : -1);
    buf_append_str(out, "}\n");
    return rc;
}

// --- reading ---

// Returns a copy of the field, or BYTES_NULL.
static struct bytes get_bytes(const struct value *v, const char *name, struct arena *tmp,
                              struct arena *a)
{
    struct bytes b = json_get_bytes(v, name, tmp);

    if (bytes_is_null(b)) {
        struct bytes text = json_get_bytes(v, arena_printf(tmp, "%s_base64", name), tmp);

        if (bytes_is_null(text) || !base64_read(text, tmp, &b)) {
            return BYTES_NULL;
        }
    }
    return arena_copy(a, b);
}

static bool read_names(const struct value *v, struct arena *tmp, struct parked_row *row)
{
    const char *state = json_get_text(v, "state", "", tmp);

    row->class = class_named(bytes_str(json_get_text(v, "class", "", tmp)));
    for (row->state = PARKED_RETRY; row->state <= PARKED_EDITED; row->state++) {
        if (strcmp(state, parked_state_name(row->state)) == 0) {
            return true;
        }
    }
    return false;
}

// Returns an object with the fields of `encoded`, in which a lookup does not scan the values.
static struct value split(const struct value *encoded, struct arena *tmp)
{
    size_t max = value_is_object(encoded) ? value_count(encoded) : 0;
    struct bytes *names = arena_alloc(tmp, (max + 1) * sizeof *names);
    struct value *values = arena_alloc(tmp, (max + 1) * sizeof *values);
    struct value_object *object = arena_alloc(tmp, sizeof *object);
    struct value_iter it;
    size_t n = 0;

    if (max > 0) {
        value_iter_init(&it, encoded, tmp);
    }
    while (n < max && value_iter_next(&it, &names[n], &values[n], NULL) == 1) {
        n++;
    }
    *object = (struct value_object){.names = names, .values = values, .n = n};
    return (struct value){.type = VALUE_OBJECT, .object = object};
}

static bool read_record(const struct value *encoded, int shard, struct arena *a,
                        struct parked_record *r)
{
    struct arena tmp = {0};
    struct value v = split(encoded, &tmp);

    r->row.id = parked_id_of(shard, json_get_int(&v, "id", 0, &tmp));
    r->row.waits_for = parked_id_of(shard, json_get_int(&v, "waits_for", 0, &tmp));
    r->n_queued = (size_t)json_get_int(&v, "queued", 0, &tmp);
    for (size_t i = 0; i < ARRAY_LEN(int64_fields); i++) {
        *(int64_t *)field_of(r, &int64_fields[i]) = json_get_int(&v, int64_fields[i].name, 0, &tmp);
    }
    for (size_t i = 0; i < ARRAY_LEN(int32_fields); i++) {
        *(int32_t *)field_of(r, &int32_fields[i]) =
            (int32_t)json_get_int(&v, int32_fields[i].name, 0, &tmp);
    }
    for (size_t i = 0; i < ARRAY_LEN(byte_fields); i++) {
        *(struct bytes *)field_of(r, &byte_fields[i]) = get_bytes(&v, byte_fields[i].name, &tmp, a);
    }
    int64_t kind = json_get_int(&v, "schema_kind", 0, &tmp);
    bool is_valid =
        read_names(&v, &tmp, &r->row) && r->row.id > 0 && kind >= 0 && kind <= SCHEMA_PROTOBUF;

    r->decoded.kind = is_valid ? (enum schema_kind)kind : SCHEMA_PROTOBUF;
    r->decoded.subject = json_get_text(&v, "schema_subject", NULL, a);
    r->decoded.message = json_get_text(&v, "schema_message", NULL, a);
    r->row.value = decoded_part_or(&r->decoded, r->stored);
    arena_deinit(&tmp);
    return is_valid;
}

static bool read_page(struct bytes json, struct arena *a, struct parked_transfer *page)
{
    struct value root, item;
    struct value_iter it;
    struct bytes none;
    struct arena tmp = {0};
    bool is_valid = value_decode(FORMAT_JSON, json, &tmp, &root, NULL) == 0;
    struct value rows = is_valid ? json_get(&root, "rows", &tmp) : VALUE_OF_MISSING;

    is_valid = value_is_array(&rows);
    if (is_valid) {
        struct value late = json_get(&root, "late", &tmp);

        page->late = value_copy(&late, a);
        // Release 0.3.0 sends no edition, and treats the failed requests of every job by the rule.
        page->edition =
            (int)json_get_int(&root, "edition", edition_rules[RULE_FAILED_REQUESTS].since, &tmp);
        struct bytes sources = json_get_bytes(&root, "sources", &tmp);
        page->sources = sources.n > 0 ? arena_printf(a, "%.*s", BYTES_FMT(sources)) : NULL;
        page->n_late = json_get_int(&root, "late_total", 0, &tmp);
        page->next = json_get_int(&root, "next", INT64_MAX, &tmp);
        page->rows = arena_zalloc(a, (value_count(&rows) + 1) * sizeof *page->rows);
        value_iter_init(&it, &rows, &tmp);
    }
    while (is_valid && value_iter_next(&it, &none, &item, NULL) == 1) {
        is_valid = read_record(&item, page->shard, a, &page->rows[page->n++]);
    }
    arena_deinit(&tmp);
    return is_valid && page->next > page->first;
}

int parked_transfer_fetch(struct parked_remote *from, bool whole, struct arena *a,
                          struct parked_transfer *page, struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc = from->fetch(from, page->shard, page->first, whole, &json, e);

    if (rc == 0 && !read_page(buf_bytes(&json), a, page)) {
        rc = err_set(e, LEAT_EPROTO, "the server's list of parked records cannot be read");
    }
    buf_deinit(&json);
    return rc;
}

bool parked_transfer_is_late(const struct parked_transfer *page, const struct parked_row *row,
                             struct arena *a)
{
    struct value item;
    struct value_iter it;
    struct bytes none;

    if (!value_is_array(&page->late)) {
        return false;
    }
    value_iter_init(&it, &page->late, a);
    while (value_iter_next(&it, &none, &item, NULL) == 1) {
        if (json_get_int(&item, "offset", -1, a) == row->offset &&
            json_get_int(&item, "partition", -1, a) == row->partition &&
            bytes_eq(json_get_bytes(&item, "topic", a), row->topic)) {
            return true;
        }
    }
    return false;
}
