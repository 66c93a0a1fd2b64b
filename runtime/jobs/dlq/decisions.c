// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/dlq/decisions.h"

#include "runtime/base/hex.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

static const char *const kinds[] = {DECISION_WORDS};

// A retry that renders has a name of its own, so that an older server rejects it.
static const char *const renders[] = {NULL, "render", "render_behind"};

static const char *const rulings[] = {RULING_WORDS};

static void write_member(const char *name, struct bytes text, struct buf *json)
{
    if (text.n > 0)
        json_put_bytes(json, name, text);
}

static void write_ruling(const struct ruling *r, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_string(json, rulings[r->kind], r->topic);
    write_member("reason", r->reason, json);
    write_member("who", r->who, json);
    if (r->from >= 0)
        json_put_int(json, "from", r->from);
    else if (r->from == RULING_FROM_LATEST)
        json_put_text(json, "from", "latest");
    json_put_close(json, '}');
}

static void write_hex(struct bytes b, struct buf *json)
{
    buf_append_byte(json, '"');
    hex_append(b, json);
    buf_append_byte(json, '"');
}

void decisions_write(const struct decision *d, size_t n, struct buf *json)
{
    json_put_open(json, NULL, '{');
    json_put_open(json, "decisions", '[');
    for (size_t i = 0; i < n; i++) {
        if (d[i].kind == DECISION_RULING) {
            write_ruling(&d[i].ruling, json);
            continue;
        }
        json_put_open(json, NULL, '{');
        json_put_int(json, d[i].render != RENDER_NONE ? renders[d[i].render] : kinds[d[i].kind],
                     d[i].id);
        if (d[i].kind == DECISION_SKIP) {
            json_put_string(json, "reason", d[i].reason);
        } else if (d[i].kind == DECISION_EDIT &&
                   (bytes_is_null(d[i].value) || bytes_is_utf8(d[i].value))) {
            json_put_bytes(json, "value", d[i].value);
        } else if (d[i].kind == DECISION_EDIT) {
            json_put_name(json, "hex");
            write_hex(d[i].value, json);
        }
        json_put_close(json, '}');
    }
    json_put_close(json, ']');
    json_put_close(json, '}');
}

static int read_kind(const struct value *v, struct arena *a, struct decision *d, struct err *e)
{
    struct value id;

    for (d->render = RENDER_BLOCKED; d->render != RENDER_NONE; d->render--)
        if ((d->id = json_get_int(v, renders[d->render], 0, a)) != 0)
            return 0;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        int rc = value_member(v, bytes_str(kinds[i]), a, &id, e);
        if (rc != 0)
            return rc;
        if (id.type != VALUE_INT)
            continue;
        d->kind = (enum decision_kind)i;
        d->id = id.i;
        return 0;
    }
    return err_set(e, LEAT_EINVAL,
                   "an operator action must be {\"retry\":ID}, {\"skip\":ID} or {\"edit\":ID}");
}

// 1: it is a ruling.
static int read_ruling(const struct value *v, struct arena *a, struct decision *d, struct err *e)
{
    struct ruling *r = &d->ruling;
    struct value from;

    for (size_t i = 0; i < ARRAY_LEN(rulings); i++) {
        struct bytes topic = json_get_bytes(v, rulings[i], a);
        if (bytes_is_null(topic))
            continue;
        d->kind = DECISION_RULING;
        *r = (struct ruling){.kind = (enum ruling_kind)i,
                             .topic = topic,
                             .reason = json_get_bytes(v, "reason", a),
                             .who = json_get_bytes(v, "who", a),
                             .from = RULING_FROM_HERE};
        if (value_member(v, BYTES_LIT("from"), a, &from, e) != 0 || from.type == VALUE_MISSING)
            return 1;
        if (from.type == VALUE_INT && from.i >= 0)
            r->from = from.i;
        else if (from.type == VALUE_TEXT && bytes_eq_str(from.s, "latest"))
            r->from = RULING_FROM_LATEST;
        else
            return err_set(e, LEAT_EINVAL, "\"from\" must be an offset or \"latest\"");
        return 1;
    }
    return 0;
}

static int read_one(const struct value *v, struct arena *a, struct decision *d, struct err *e)
{
    struct bytes hex;
    int rc;

    *d = (struct decision){.reason = BYTES_NULL, .value = BYTES_NULL};
    if (!value_is_object(v))
        return err_set(e, LEAT_EINVAL, "an operator action must be an object");
    rc = read_ruling(v, a, d, e);
    if (rc != 0)
        return rc < 0 ? rc : 0;
    rc = read_kind(v, a, d, e);
    if (rc != 0)
        return rc;
    d->reason = json_get_bytes(v, "reason", a);
    d->value = json_get_bytes(v, "value", a);
    hex = json_get_bytes(v, "hex", a);
    if (!bytes_is_null(hex) && !hex_decode(hex, a, &d->value))
        return err_set(e, LEAT_EINVAL, "\"hex\" is not a hexadecimal string");
    if (d->kind == DECISION_EDIT && bytes_is_null(d->value) &&
        json_get(v, "value", a).type != VALUE_NULL)
        return err_set(e, LEAT_EINVAL, "an edit needs a \"value\"");
    return 0;
}

int decisions_read(struct bytes json, struct arena *a, struct decision **out, size_t *n,
                   struct err *e)
{
    struct value root, list, v;
    struct value_iter it;
    struct bytes name;
    int rc = value_decode(FORMAT_JSON, json, a, &root, e);

    if (rc == 0)
        rc = value_member(&root, BYTES_LIT("decisions"), a, &list, e);
    if (rc != 0)
        return rc;
    *n = 0;
    if (!value_is_array(&list) || value_count(&list) > DECISIONS_MAX)
        return err_set(e, LEAT_EINVAL, "\"decisions\" must be a list of at most %d items",
                       DECISIONS_MAX);
    *out = arena_alloc(a, (value_count(&list) + 1) * sizeof **out);
    value_iter_init(&it, &list, a);
    while ((rc = value_iter_next(&it, &name, &v, e)) == 1) {
        rc = read_one(&v, a, &(*out)[*n], e);
        if (rc != 0)
            return rc;
        ++*n;
    }
    return rc;
}
