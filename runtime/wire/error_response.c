// SPDX-License-Identifier: Apache-2.0
//
// This relies on two conventions of Kafka's messages: the first list of a response corresponds to
// the first list of its request, and an item's identifying fields have the same names in both.
#include "runtime/wire/error_response.h"

#include "runtime/wire/codec.h"

struct error_context {
    int version;
    struct wire_error error;
    struct arena *arena;
};

// Finds the first non-array field of a message that has this type and name in `version`. A NULL
// name matches any field except the error fields.
static const struct wire_field *find_value(const struct wire_message *m, int version, int type,
                                           const char *name)
{
    for (const struct wire_field *f = m->fields; f < m->fields + m->n_plain; f++)
        if (wire_field_in(f, version) && !(f->flags & WIRE_ARRAY) && f->type == type &&
            (name != NULL ? strcmp(f->name, name) == 0 : strncmp(f->name, "error", 5) != 0))
            return f;
    return NULL;
}

static const struct wire_field *first_list(const struct wire_message *m, int version)
{
    for (int i = 0; m != NULL && i < m->n_plain; i++)
        if (wire_field_in(&m->fields[i], version) && (m->fields[i].flags & WIRE_ARRAY))
            return &m->fields[i];
    return NULL;
}

static void copy_value(const struct wire_field *to, char *out, const char *value)
{
    if (to != NULL && to->of == NULL)
        memcpy(out + to->offset, value, wire_value_size(to));
}

static void name_item(int version, const struct wire_field *list, const char *in,
                      const struct wire_message *m, char *out)
{
    if (list->of == NULL) {
        copy_value(find_value(m, version, list->type, NULL), out, in);
        return;
    }
    for (int i = 0; i < list->of->n_plain; i++) {
        const struct wire_field *f = &list->of->fields[i];

        if (wire_field_in(f, version) && !(f->flags & WIRE_ARRAY))
            copy_value(find_value(m, version, f->type, f->name), out, in + f->offset);
    }
}

static void fill_errors(const struct error_context *r, const struct wire_message *request,
                        const char *in, const struct wire_message *m, char *out)
{
    const struct wire_field *code = find_value(m, r->version, WIRE_INT16, "error_code");
    const struct wire_field *from = first_list(request, r->version),
                            *to = first_list(m, r->version);

    if (code == NULL)
        code = find_value(m, r->version, WIRE_INT16, "partition_error_code");
    copy_value(code, out, (const char *)&r->error.code);
    if (!bytes_is_null(r->error.message))
        copy_value(find_value(m, r->version, WIRE_STRING, "error_message"), out,
                   (const char *)&r->error.message);
    if ((code != NULL && !r->error.on_items) || from == NULL || to == NULL || to->of == NULL)
        return;
    struct wire_array items = wire_array_load(in + from->offset), results = {0};
    results.n = items.n > 0 ? items.n : 0;
    results.items = wire_new(r->arena, to->of, (size_t)results.n);
    memcpy(out + to->offset, &results, sizeof results);
    for (size_t i = 0; i < (size_t)results.n; i++) {
        const char *item = (const char *)items.items + i * wire_value_size(from);
        char *result = (char *)results.items + i * to->of->size;

        name_item(r->version, from, item, to->of, result);
        fill_errors(r, from->of, item, to->of, result);
    }
}

void *wire_error_response(const struct wire_request *q, const void *body, struct wire_error error,
                          struct arena *a)
{
    void *response = wire_new(a, q->api->response, 1);

    fill_errors(&(struct error_context){q->version, error, a}, q->api->request, body,
                q->api->response, response);
    return response;
}
