// SPDX-License-Identifier: Apache-2.0
//
// from.table writes a key of one string column as it is, and every other key as JSON. The text 17
// can thus be a string or a number, and the key schema decides.
#include "operators/support/captured_key.h"

#include "runtime/record/binary_fields.h"

static bool is_captured(const struct plan *p, struct bytes topic)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (n->kind == NODE_SOURCE && bytes_eq_str(topic, n->source.topic))
            return n->source.changelog && n->source.postgres.address != NULL;
    return false;
}

struct value captured_key_for(const struct plan *p, const struct event *ev,
                              const struct type *wanted, struct arena *a)
{
    struct value key;

    if (ev->key.type != VALUE_TEXT || bytes_is_null(ev->key_raw) || !is_captured(p, ev->topic) ||
        value_decode(FORMAT_JSON, ev->key.s, a, &key, NULL) != 0)
        return ev->key;
    binary_fields_mark(ev->binary_fields, &key, a);
    if (wanted->kind == TYPE_OBJECT && wanted->n_fields > 1)
        return value_is_object(&key) ? key : ev->key;
    if (wanted->kind == TYPE_OBJECT && wanted->n_fields == 1)
        wanted = wanted->fields[0].type;
    if (binary_is_marked(&key))
        return key;

    bool is_plain = wanted->kind == TYPE_BOOL || type_is_number(wanted);
    return is_plain && !value_is_object(&key) && !value_is_array(&key) ? key : ev->key;
}
