// SPDX-License-Identifier: Apache-2.0
//
// to "topic": hands one output record to the run, which writes it to the outbox with the step.
//
//   key      the expression, else the event's key; nil from an expression is class `key`, because a
//            record that silently lost its key would lose its order
//   value    the original bytes while nothing changed it; nil is a null value (a tombstone); else
//            JSON, or the format that was asked for. With a schema it is checked, and what is
//            written anew has the schema's form: class `schema` if it does not fit. With a
//            subject it has an id in front (schema_output.h)
//   topic    with `route`, the pattern with the expression's value for its "*" (routed_topics.h)
//   headers  the event's, then those of the expressions, which replace equal names; nil adds none,
//            and the constant null removes the header
//
// The partition is picked by runtime/engine/output/outputs.c at the end of the step: by the hash of
// the key, or for a record without a key by the partition that it came from.
//
// When rows of a changelog may be filtered out or get another key, the operator remembers their
// keys (output_changes.h). It publishes a deletion for exactly those keys that no row has any
// more. With `route`, what it remembers as a key is the topic, a NUL and the key.
#include "operators/operators.h"
#include "operators/cache/pack.h"
#include "operators/support/captured_key.h"
#include "operators/support/cells.h"
#include "operators/support/schema_output.h"
#include "operators/support/output_changes.h"
#include "operators/support/value_output.h"

#include "runtime/engine/routing.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/sinks/topic_pattern.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/schema/confluent_wire_framing.h"

struct to {
    struct operator op;
    struct buf value; // the encoded value of the current record
    struct output_changes changes;
};

// What is published.
struct record {
    const char *topic; // the computed topic; NULL without `route`
    struct value key;
    struct bytes value;
    const struct header *headers;
    size_t n_headers;
};

static int own_key(struct operator *o, const struct event *ev, struct value *key, struct err *e)
{
    const struct plan_schema *s = &o->node->to.key_schema;

    *key = ev->key;
    if (s->subject != NULL) {
        *key = captured_key_for(run_plan(o->run), ev, s->type, run_arena(o->run));
        return value_is_nil(key) ? 0 : schema_output_key(o, key, e);
    }
    if (!bytes_is_null(ev->key_raw))
        *key = (struct value){.type = VALUE_BYTES, .s = ev->key_raw};
    return 0;
}

// Evaluates the key. Captured binary data stays marked for a key schema, which may want its bytes.
static int computed_key(struct operator *o, struct event *ev, struct value *key, struct err *e)
{
    if (o->node->to.key_schema.subject == NULL || bytes_is_null(ev->binary_fields))
        return key_eval(o, &o->node->to.key, ev, key, e);

    int rc = operator_eval_token(o, &o->node->to.key, ev, key, e);
    return rc != 0 || binary_is_marked(key) ? rc : token_force_key(key, run_arena(o->run), e);
}

static int to_key(struct operator *o, struct event *ev, struct value *key, struct err *e)
{
    struct event before;
    int rc;

    if (!o->node->to.has_key)
        return own_key(o, ev, key, e);
    rc = computed_key(o, event_or_old(o, ev, &before), key, e);
    if (rc < 0)
        return err_wrap(e, rc, "key");
    if (value_is_nil(key))
        return err_set(e, LEAT_EKEY, "the key for %s is nil", o->node->to.topic);
    return o->node->to.key_schema.subject != NULL ? schema_output_key(o, key, e) : 0;
}

static int to_topic(struct operator *o, struct event *ev, const char **topic, struct err *e)
{
    struct event before;
    struct value route;
    int rc = operator_eval(o, &o->node->to.route, event_or_old(o, ev, &before), &route, e);

    if (rc < 0)
        return err_wrap(e, rc, "route");
    return topic_pattern_fill(o->node->to.topic, &route, run_arena(o->run), topic, e);
}

static int output(struct operator *o, struct event *ev, const struct record *r, struct err *e)
{
    int rc = r->topic != NULL ? run_route(o->run, o->node, r->topic, e) : 0;

    if (rc != 0)
        return rc;
    return run_output(o->run, o->node, ev, r->key, r->value, r->headers, r->n_headers, e);
}

// Text and bytes as they are, the rest as JSON.
static int header_bytes(const struct value *v, struct arena *a, struct bytes *out, struct err *e)
{
    struct value x = token_is_typed(v) ? token_parts(v).written : *v, text = x;
    struct buf b = BUF_EMPTY;
    int rc;

    if (value_force(&text, a, NULL) == 0 && (text.type == VALUE_TEXT || text.type == VALUE_BYTES)) {
        *out = text.s;
        return 0;
    }
    rc = value_write_json(&x, &b, e);
    if (rc == 0)
        *out = arena_copy(a, buf_bytes(&b));
    buf_deinit(&b);
    return rc;
}

static void header_remove(struct header *h, size_t *n, struct bytes name)
{
    size_t kept = 0;

    for (size_t i = 0; i < *n; i++)
        if (!bytes_eq(h[i].name, name))
            h[kept++] = h[i];
    *n = kept;
}

// A header that names the schema of what was read would be taken for that of what is written.
static bool is_outdated(const struct plan_node *n, struct bytes name)
{
    return (n->to.schema.subject != NULL && bytes_eq_str(name, FRAMING_VALUE_HEADER)) ||
           (n->to.key_schema.subject != NULL && bytes_eq_str(name, FRAMING_KEY_HEADER));
}

static int to_headers(struct operator *o, struct event *ev, const struct header **out, size_t *n,
                      struct err *e)
{
    struct arena *a = run_arena(o->run);
    size_t extra = (size_t)o->node->to.n_headers;
    struct header *h;

    *out = ev->headers;
    *n = ev->n_headers;
    if (extra == 0 && ev->n_headers == 0)
        return 0;
    h = arena_alloc(a, (ev->n_headers + extra) * sizeof(*h));
    *n = 0;
    for (size_t i = 0; i < ev->n_headers; i++)
        if (!is_outdated(o->node, ev->headers[i].name))
            h[(*n)++] = ev->headers[i];
    for (size_t i = 0; i < extra; i++) {
        const struct plan_field *f = &o->node->to.headers[i];
        struct header add = {.name = f->name};
        struct value v;
        int rc = operator_eval_token(o, &f->expr, ev, &v, e);

        if (rc == 0 && (!value_is_nil(&v) || (v.type == VALUE_NULL && f->expr.compiled == NULL)))
            header_remove(h, n, f->name);
        if (rc == 0 && value_is_nil(&v))
            continue;
        if (rc == 0)
            rc = header_bytes(&v, a, &add.value, e);
        if (rc < 0)
            return err_wrap(e, rc, "header %.*s", BYTES_FMT(f->name));
        h[(*n)++] = add;
    }
    *out = h;
    return 0;
}

// --- rows in motion ---

// Returns the tombstone for the topic and key of an item.
static struct record tombstone_of(const struct operator *o, const struct retraction_item *x)
{
    struct record r = {.key = {.type = VALUE_BYTES, .s = x->key}};

    if (o->node->to.has_route) {
        size_t n = strnlen((const char *)x->key.p, x->key.n) + 1;

        ASSERT(n <= x->key.n);
        r.topic = (const char *)x->key.p;
        r.key.s = bytes_of(x->key.p + n, x->key.n - n);
    }
    return r;
}

static uint64_t key_hash(const struct output_changes *c, const struct retraction_item *x)
{
    struct record r = tombstone_of(c->state.op, x);
    const char *topic = r.topic != NULL ? r.topic : c->state.op->node->to.topic;

    return bytes_hash(r.key.s, bytes_hash(bytes_str(topic), 1));
}

// Publishes a tombstone to the topic that a row from changes() has left, if its route has changed.
static int leave_topic(struct operator *o, const struct event *ev, const char *topic, struct err *e)
{
    struct event deletion = *ev;
    struct record r = {0};

    if (ev->old == NULL || value_is_nil(&ev->old->root) || value_is_nil(&ev->view.root))
        return 0;
    view_of(&deletion.view, o->node->fields, VALUE_OF_MISSING, run_arena(o->run));

    int rc = to_topic(o, &deletion, &r.topic, e);
    if (rc == LEAT_ETYPE || (rc == 0 && strcmp(r.topic, topic) == 0))
        return 0; // a row without a valid route was not published
    if (rc == 0)
        rc = to_key(o, &deletion, &r.key, e);
    return rc == 0 ? output(o, &deletion, &r, e) : rc;
}

static void pack_part(struct buf *out, struct bytes s)
{
    struct value v = {.type = VALUE_BYTES, .s = s};
    int rc = pack_value(out, bytes_is_null(s) ? &VALUE_OF_NULL : &v, NULL);

    ASSERT(rc == 0);
}

// Notes the record as an item whose content is the value followed by the headers.
static int note(struct to *to, struct event *ev, const struct record *r, struct err *e)
{
    struct buf key = BUF_EMPTY, content = BUF_EMPTY;

    if (r->topic != NULL)
        buf_append(&key, r->topic, strlen(r->topic) + 1);

    int rc = value_key_bytes(&r->key, &key, e);
    if (rc == 0) {
        pack_part(&content, r->value);
        for (size_t i = 0; i < r->n_headers; i++) {
            pack_part(&content, r->headers[i].name);
            pack_part(&content, r->headers[i].value);
        }
        retraction_add(&to->changes.state, ev, buf_bytes(&key), buf_bytes(&content));
    }
    buf_deinit(&key);
    buf_deinit(&content);
    return rc;
}

static int unpack_part(struct bytes *in, struct bytes *s)
{
    struct value v;
    int rc = unpack_value(in, &v);

    *s = rc == 0 && v.type == VALUE_BYTES ? v.s : BYTES_NULL;
    return rc;
}

static int publish(struct output_changes *c, const struct event *row,
                   const struct retraction_item *x, struct err *e)
{
    struct operator *o = c->state.op;
    struct record r = tombstone_of(o, x);
    struct event ev = *row;
    struct header *headers =
        arena_alloc(run_arena(o->run), x->content.n * sizeof(*headers) + 1);
    struct bytes in = x->content;
    size_t n = 0;
    int rc = unpack_part(&in, &r.value);

    for (; rc == 0 && in.n > 0; n++) {
        rc = unpack_part(&in, &headers[n].name);
        if (rc == 0)
            rc = unpack_part(&in, &headers[n].value);
    }
    if (rc < 0)
        return err_set(e, rc, "what was published to %s cannot be read", o->node->to.topic);
    ev.time = x->time;
    r.headers = headers;
    r.n_headers = n;
    return output(o, &ev, &r, e);
}

static int withdraw(struct output_changes *c, const struct event *row,
                    const struct retraction_item *x, struct err *e)
{
    struct record r = tombstone_of(c->state.op, x);
    struct event ev = *row;

    return output(c->state.op, &ev, &r, e);
}

// A row from before anything was remembered may have been published under its own key.
static int withdraw_unknown(struct output_changes *c, const struct event *row, struct err *e)
{
    struct operator *o = c->state.op;
    struct event ev = *row;
    struct value key;

    if (c->state.n_now > 0 || c->state.index != NULL || value_is_nil(&row->key) ||
        o->node->to.has_route)
        return 0;
    if (run_row_changelog(o->run) != NULL) // key_raw is the row's name in state
        ev.key_raw = BYTES_NULL;

    int rc = own_key(o, &ev, &key, e);
    return rc != 0 ? rc : run_output(o->run, o->node, &ev, key, BYTES_NULL, NULL, 0, e);
}

static const struct output_changes_ops changes_ops = {
    .upsert = publish, .remove = withdraw, .untracked = withdraw_unknown, .hash = key_hash};

static int to_row(struct operator *o, const struct event *row, struct err *e)
{
    return output_changes_settle(&((struct to *)o)->changes, row, e);
}

// --- the operator ---

static int to_open(struct operator *o, struct err *e)
{
    struct to *to = (struct to *)o;
    const struct plan *p = run_plan(o->run);
    bool indexed = plan_node_stores_records(o->node);
    int n = 0;

    if (!o->node->retracts)
        return 0;
    for (int i = 0; i < p->n_nodes; i++)
        n += p->nodes[i].kind == NODE_TO && p->nodes[i].retracts &&
             (p->nodes[i].to.has_route || o->node->to.has_route ||
              strcmp(p->nodes[i].to.topic, o->node->to.topic) == 0);
    to->changes = (struct output_changes){.ops = &changes_ops, .shared = n > 1};
    return retraction_open(&to->changes.state, o, &(struct retraction_spec){.indexed = indexed}, e);
}

static int to_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct record r = {0};
    int rc;

    (void)input;
    if (o->node->retracts && value_is_nil(&ev->view.root)) // a deletion leads to no record
        return 0;
    if (run_lists(o->run) && plan_node_stores_records(o->node)) // see to_list
        return 0;
    rc = o->node->to.has_route ? to_topic(o, ev, &r.topic, e) : 0;
    if (rc == 0 && r.topic != NULL && !o->node->retracts)
        rc = leave_topic(o, ev, r.topic, e);
    if (rc == 0)
        rc = to_key(o, ev, &r.key, e);
    if (rc == 0)
        rc = to_headers(o, ev, &r.headers, &r.n_headers, e);
    if (rc == 0)
        rc = value_output(o, ev, o->node->to.has_format ? &o->node->to.format : NULL,
                          &((struct to *)o)->value, &r.value, e);
    if (rc < 0)
        return rc;
    if (o->node->retracts && !value_is_nil(&r.key) && !run_lists(o->run))
        return note((struct to *)o, ev, &r, e);
    return output(o, ev, &r, e);
}

// The job has the remembered keys, the routed topics and the ids of schemas.
static bool to_needs_job(const struct operator *o)
{
    const struct plan_node *n = o->node;

    return n->retracts || n->to.has_route || n->to.schema.subject != NULL ||
           n->to.key_schema.subject != NULL;
}

static int to_list(struct operator *o, int64_t time, struct err *e)
{
    if (!plan_node_stores_records(o->node))
        return 0;
    return output_changes_list(&((struct to *)o)->changes, time, e);
}

static void to_close(struct operator *o)
{
    struct to *to = (struct to *)o;

    buf_deinit(&to->value);
    retraction_close(&to->changes.state);
}

static const struct operator_type operator_to = {
    .size = sizeof(struct to),
    .open = to_open,
    .process = to_process,
    .is_parallel = true,
    .needs_job = to_needs_job,
    .row = to_row,
    .list = to_list,
    .close = to_close,
};

// --- the word ---

static int to_check(struct plan *p, struct plan_node *n, struct err *e)
{
    int rc = topic_pattern_check(p, n, e);

    return rc != 0 ? rc : schema_output_check(p, n, e);
}

static const char *to_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "to[%s]", n->to.topic);
}

static void to_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    struct arena a = {0};

    (void)p;
    if (n->to.schema.subject != NULL)
        buf_printf(out, "  %s", plan_schema_label(&n->to.schema, &a));
    if (n->to.key_schema.subject != NULL)
        buf_printf(out, "  key=%s", plan_schema_label(&n->to.key_schema, &a));
    arena_deinit(&a);
}

static void to_fields(struct declaring *d)
{
    const struct plan_node *n = d->node;

    if (n->to.has_key && !plan_expr_is_key(&n->to.key)) {
        d->effects->of.key = KEY_REPLACED;
        declare_use(d, (struct field_use){.role = ROLE_KEY, .expr = &n->to.key, .table = -1});
    }
    if (n->to.has_route)
        declare_use(d, (struct field_use){.role = ROLE_ADDRESS, .expr = &n->to.route, .table = -1});
    declare_by_name(d, (struct field_use){.role = ROLE_OUTPUT_FIELD, .table = -1},
                    n->to.schema.type);
}

static const struct setting settings[] = {
    {SETTING("topic", TEXT, struct plan_node, to.topic),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The name of the topic, or with `route` a pattern such as `\"shop.*\"`."},
    {SETTING("key", EXPR, struct plan_node, to.key),
     .given = SETTING_PLACE(struct plan_node, to.has_key), .flags = SETTING_ALWAYS,
     .about = "The key, which determines the partition; without it, the record's key.",
     .example = ":to(\"out\", { key = \"id\" })"},
    {SETTING_ARRAY("headers", COLUMNS, struct plan_node, to.headers, to.n_headers),
     .flags = SETTING_ALWAYS | SETTING_QUIET,
     .about = "An expression for each header, or `null` to remove it. The record's other "
              "headers are kept.",
     .example = ":to(\"out\", { headers = { type = \"type\" } })"},
    {SETTING("format", CHOICE, struct plan_node, to.format),
     .given = SETTING_PLACE(struct plan_node, to.has_format), .flags = SETTING_QUIET,
     .choices = format_names,
     .about = "How values are written; without it as JSON, but an unchanged record keeps its "
              "bytes. With "
              "`\"avro\"`, `\"protobuf\"` or `\"json-schema\"` an inline schema is registered as "
              "`TOPIC-value`.",
     .example = ":to(\"out\", { format = \"msgpack\" })"},
    {SETTING("schema", SCHEMA, struct plan_node, to.schema), .flags = SETTING_ALWAYS,
     .about = "The schema that every published value must conform to: an inline schema, or a "
              "subject, whose schema id then precedes each value.",
     .example = ":to(\"out\", { schema = order })"},
    {.name = "delivery", .kind = SETTING_SPELLING, .flags = SETTING_RESERVED},
    {SETTING("key_schema", SCHEMA, struct plan_node, to.key_schema), .type = "string",
     .about = "The subject with which keys are written.",
     .example = ":to(\"out\", { key = \"customer\", key_schema = \"orders-key\" })"},
    {SETTING("subject", TEXT, struct plan_node, to.schema.name),
     .flags = SETTING_DERIVED | SETTING_WHEN | SETTING_QUIET},
    {SETTING("route", EXPR, struct plan_node, to.route),
     .given = SETTING_PLACE(struct plan_node, to.has_route),
     .about = "The string that replaces the `*` in the topic's name, for each record.",
     .example = ":to(\"out.*\", { route = \"type\" })"},
    {SETTING("max_topics", INTEGER, struct plan_node, to.max_topics),
     .flags = SETTING_WHEN | SETTING_POSITIVE,
     .about = "How many topics `route` may choose, 100 by default and 1000 at most. A record for a "
              "further topic is parked, with the class `budget`. Each version and shard of the job "
              "counts separately, and a change needs no rebuild.",
     .example = ":to(\"out.*\", { route = \"type\", max_topics = 20 })"},
    {SETTING("proto", TEXT, struct plan_node, to.schema.proto),
     .flags = SETTING_OWN_HASH | SETTING_QUIET,
     .about = "The `.proto` file with which values are written as Protobuf without a schema id.",
     .example = ":to(\"out\", { proto = \"order.proto\" })"},
    {SETTING("message", TEXT, struct plan_node, to.schema.message), .flags = SETTING_OWN_HASH,
     .about = "The message of a Protobuf `schema` or `proto` that values are written as.",
     .example = ":to(\"out\", { proto = \"order.proto\", message = \"shop.Order\" })"},
    {SETTING("key_proto", TEXT, struct plan_node, to.key_schema.proto),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .about = "Like `proto`, for keys.",
     .example = ":to(\"out\", { key = \"customer\", key_proto = \"order_key.proto\" })"},
    {SETTING("key_message", TEXT, struct plan_node, to.key_schema.message),
     .flags = SETTING_OWN_HASH, .about = "Like `message`, for keys.",
     .example = ":to(\"out\", { key = \"customer\", key_proto = \"order_key.proto\", key_message = "
                "\"OrderKey\" })"},
    {0},
};

const struct word word_to = {
    .name = "to",
    .about = "Publishes each record to a topic, exactly once.",
    .example = ":to \"out\"",
    .settings = settings,
    .kind = NODE_TO,
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SINK},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_SENT},
    .fields = to_fields,
    .check = to_check,
    .check_types = value_output_check_types,
    .lint = schema_output_lint,
    .id = to_id,
    .details = to_details,
    .runs = &operator_to,
};
