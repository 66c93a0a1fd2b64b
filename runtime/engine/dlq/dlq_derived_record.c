// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/dlq/dlq_derived_record.h"

#include "runtime/record/keys/key_parts.h"

enum { KEY, ROW, HEADERS, VALUE, MEMBERS };

static const char *const member_names[MEMBERS] = {"key", "row", "headers", "value"};

static struct value bytes_or_null(struct bytes s)
{
    return bytes_is_null(s) ? VALUE_OF_NULL : (struct value){.type = VALUE_BYTES, .s = s};
}

static struct value headers_value(const struct event *ev, struct arena *a)
{
    struct value_array *list = arena_alloc(a, sizeof *list);

    list->n = 2 * ev->n_headers;
    list->items = arena_alloc(a, list->n * sizeof *list->items);
    for (size_t i = 0; i < ev->n_headers; i++) {
        list->items[2 * i] = bytes_or_null(ev->headers[i].name);
        list->items[2 * i + 1] = bytes_or_null(ev->headers[i].value);
    }
    return (struct value){.type = VALUE_ARRAY, .array = list};
}

static bool json_is_exact(const struct value *v, struct bytes json, struct arena *a)
{
    struct buf own = BUF_EMPTY, read = BUF_EMPTY;
    struct value back;
    bool exact = value_decode(FORMAT_JSON, json, a, &back, NULL) == 0 &&
                 value_write_state(v, &own, NULL) == 0 &&
                 value_write_state(&back, &read, NULL) == 0 &&
                 bytes_eq(buf_bytes(&own), buf_bytes(&read));

    buf_deinit(&own);
    buf_deinit(&read);
    return exact;
}

int derived_record_write(const struct event *ev, struct bytes json, struct buf *out, struct err *e)
{
    struct bytes names[MEMBERS];
    struct value values[MEMBERS] = {[KEY] = ev->key};
    struct value all = {.type = VALUE_OBJECT,
                        .object = &(struct value_object){MEMBERS, names, values}};
    struct arena a;
    int rc = 0;

    arena_init(&a);
    for (int i = 0; i < MEMBERS; i++)
        names[i] = bytes_str(member_names[i]);
    if (!value_is_nil(&ev->key) && !bytes_is_null(ev->key_raw))
        values[ROW] = bytes_or_null(ev->key_raw);
    if (ev->n_headers > 0)
        values[HEADERS] = headers_value(ev, &a);
    if (!json_is_exact(&ev->view.root, json, &a))
        values[VALUE] = ev->view.root;
    if (!value_is_nil(&values[ROW]) || ev->n_headers > 0 || !value_is_nil(&values[VALUE]))
        rc = value_write_state(&all, out, e);
    else if (!value_is_nil(&ev->key))
        rc = value_write_state(&ev->key, out, e);
    arena_deinit(&a);
    return rc;
}

static int read_headers(const struct value *list, struct arena *a, struct event *ev, struct err *e)
{
    size_t n = value_count(list) / 2;
    struct header *headers = arena_alloc(a, (n + 1) * sizeof *headers);
    struct value name, value;
    struct value_iter it;
    struct bytes none;

    value_iter_init(&it, list, a);
    for (size_t i = 0; i < n; i++) {
        if (value_iter_next(&it, &none, &name, e) != 1 ||
            value_iter_next(&it, &none, &value, e) != 1)
            return err_set(e, LEAT_EDECODE, "cannot decode the headers of a parked record");
        headers[i].name = name.type == VALUE_BYTES ? name.s : BYTES_LIT("");
        headers[i].value = value.type == VALUE_BYTES ? value.s : BYTES_NULL;
    }
    ev->headers = headers;
    ev->n_headers = n;
    return 0;
}

int derived_record_read(struct bytes raw, struct arena *a, struct event *ev, struct value *value,
                        struct err *e)
{
    struct value all, values[MEMBERS] = {0};
    int rc = value_decode(FORMAT_STATE, raw, a, &all, e);

    if (rc != 0)
        return rc;
    values[KEY] = all;
    for (int i = 0; i < MEMBERS && rc == 0 && value_is_object(&all); i++)
        rc = value_member_token(&all, bytes_str(member_names[i]), a, &values[i], e);
    if (rc == 0 && value_is_array(&values[HEADERS]))
        rc = read_headers(&values[HEADERS], a, ev, e);
    ev->key = values[KEY];
    ev->key_raw = values[ROW].type == VALUE_BYTES ? values[ROW].s : BYTES_NULL;
    *value = values[VALUE];
    return rc == 0 ? key_parts_restore(&ev->key, a, e) : rc;
}
