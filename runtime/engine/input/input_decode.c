// SPDX-License-Identifier: Apache-2.0
//
// Deserializes a source's record into an event: scans its value, reads its headers and extracts its
// event time. Used for the head of a partition, on the workers of the pool, and for retries of
// parked records.
#include "runtime/engine/input/input.h"

#include "runtime/base/datetime.h"
#include "runtime/engine/class.h"
#include "runtime/engine/operator.h"
#include "runtime/expr/expr.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/json_null.h"
#include "runtime/record/row_record.h"
#include "runtime/schema/confluent_wire_framing.h"
#include "runtime/schema/debezium/debezium.h"

// A numeric event time near 1970 may be in seconds by mistake. near_time returns a reference time
// for that check: the partition's recent event time, or else the record's timestamp if that is
// within a year of 1970.
#define YEAR_MS INT64_C(31556952000)
static int64_t near_time(const struct input_raw *raw)
{
    int64_t t = raw->record->timestamp;

    if (raw->near != DATETIME_NOWHERE)
        return raw->near;
    return t > -YEAR_MS && t < YEAR_MS ? t : DATETIME_NOWHERE;
}

static int event_time(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                      struct err *e)
{
    struct expr_env env = {.event = ev, .now = raw->now, .arena = raw->arena};
    struct unclear_time unclear = {0};
    struct value v;
    int rc;

    if (!s->plan->has_time || ev->view.root.type == VALUE_MISSING)
        return 0; // keep the record's timestamp: a tombstone has no fields
    unclear_time_watch(&unclear);
    rc = plan_expr_eval(&s->plan->time, &env, NULL, &v, e);
    unclear_time_watch(NULL);
    if (unclear.is_found) {
        const struct input_source *own = s->original != NULL ? s->original : s;

        unclear_time_warn((struct unclear_time_warning *)&own->unclear_time, &unclear);
    }
    if (rc == 0 && raw->time != NULL)
        *raw->time = v;
    return rc == 0 ? event_time_of(&s->plan->time, &v, near_time(raw), &ev->time, e) : rc;
}

// Tests whether the event time `t` from a worker is what the job would compute.
bool input_time_holds(const struct input_source *s, const struct input_raw *raw,
                      const struct value *given, int64_t t)
{
    int64_t here = t;

    if ((given->type == VALUE_INT || given->type == VALUE_FLOAT) &&
        event_time_of(&s->plan->time, given, near_time(raw), &here, NULL) != 0)
        return false;
    return here == t && event_time_check(t, raw->now, s->plan->ahead_ms, NULL) == 0;
}

static int read_headers(const struct input_raw *raw, struct event *ev, struct err *e)
{
    struct header *headers = NULL;

    if (batch_record_headers(raw->record, raw->arena, &headers, e) != 0)
        return LEAT_EDECODE;
    ev->headers = headers;
    ev->n_headers = (size_t)raw->record->n_headers;
    return 0;
}

// Prepares a key or value for decoding, and moves its schema id header out of the event.
static struct schemas_input with_id(const struct input_source *s, const struct input_raw *raw,
                                    struct bytes bytes, const char *name, struct event *ev)
{
    struct schemas_input in = {s->node, bytes, .by_hand = raw->by_hand, .arena = raw->arena};
    struct header *headers = (struct header *)ev->headers; // safe: read_headers allocated them
    size_t kept = 0;

    if (ev->n_headers == 0)
        return in;
    if (!raw->by_hand)
        in.header = framing_header(headers, ev->n_headers, name);
    for (size_t i = 0; i < ev->n_headers; i++)
        if (!bytes_eq_str(headers[i].name, name))
            headers[kept++] = headers[i];
    ev->n_headers = kept;
    return in;
}

static int read_value(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                      struct err *e)
{
    struct bytes value = raw->record->value;

    if (format_has_id(s->plan->format) && !bytes_is_null(value)) {
        struct framing original = {0};

        if (!bytes_is_null(raw->edit_of) &&
            framing_read(raw->edit_of,
                         framing_header(ev->headers, ev->n_headers, FRAMING_VALUE_HEADER),
                         &original, NULL) != 0)
            original = (struct framing){.payload = raw->edit_of};

        struct schemas_input in = with_id(s, raw, value, FRAMING_VALUE_HEADER, ev);
        in.edit_of = original;
        in.is_lenient = raw->is_lenient;
        return schemas_value(s->schemas, &in, &ev->view, e);
    }
    if (s->plan->changelog && s->plan->format == FORMAT_JSON && bytes_eq_str(value, "null"))
        value = BYTES_NULL; // some producers write JSON null instead of a tombstone
    return plan_source_scan(s->plan, s->fields, value, raw->arena, &ev->view, e);
}

// Reads the value of an outbox's record, and names the column if that fails.
static int read_outbox_value(const struct input_source *s, const struct input_raw *raw,
                             struct event *ev, struct err *e)
{
    bool payload_only = s->plan->outbox.payload_only;
    int rc = row_record_check_shape(ev, payload_only, raw->by_hand, e);

    if (rc == 0 && payload_only) {
        rc = read_value(s, raw, ev, e);
        return rc == LEAT_EDECODE ? err_wrap(e, rc, "the payload of this outbox row") : rc;
    }
    if (rc == 0)
        rc = read_value(s, raw, ev, e);
    return rc == LEAT_EDECODE && raw->record->value.n > 0
               ? row_record_explain(raw->record->value, e)
               : rc;
}

static int read_key(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                    struct err *e)
{
    struct input_raw original = *raw; // a user's edit of a parked record never changes its key

    original.by_hand = raw->by_hand && raw->record->n_headers == 0;
    struct schemas_input in = with_id(s, &original, raw->record->key, FRAMING_KEY_HEADER, ev);
    return schemas_key(s->schemas, &in, ev, e);
}

int input_scan_row(const struct input_source *s, struct bytes row, struct arena *a,
                   struct event *ev, struct err *e)
{
    int rc = plan_source_scan(s->plan, s->fields, row, a, &ev->view, e);

    if (rc != 0)
        return rc;
    json_null_load_row(&ev->view);
    binary_fields_mark_view(ev->binary_fields, &ev->view);
    return 0;
}

// Reads one of Debezium's change events. A row with gaps is checked against the job's schema later,
// when they have been filled (debezium_stage.c).
static int read_change(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                       struct err *e)
{
    int rc = debezium_read(schemas_debezium(s->schemas, s->node), ev, raw->record->value,
                           raw->by_hand, raw->arena, e);
    const struct debezium_change *c = ev->change;

    if (c != NULL) {
        ev->key_raw = c->key;
        ev->key = value_of_key(c->key);
        ev->binary_fields = c->binary_fields;
    }
    if (rc != 0 || c == NULL)
        return rc;
    return c->n_gaps > 0 ? view_scan(&ev->view, s->fields, FORMAT_JSON, c->row, raw->arena, e)
                         : input_scan_row(s, c->row, raw->arena, ev, e);
}

// Fails for Debezium's truncate event in a changelog of another format, which would keep its rows.
static int refuse_truncate(const struct input_source *s, const struct input_raw *raw,
                           const struct event *ev, struct err *e)
{
    const struct debezium_options *o = s->plan->debezium.options;

    if (o == NULL || !o->refuses_truncates || !debezium_is_truncate(&ev->view.root, raw->arena))
        return 0;
    return err_set(e, LEAT_ESCHEMA,
                   "the record is Debezium's event for a TRUNCATE, which names no row, so the job "
                   "still has the deleted rows: read the topic with format = \"debezium\"");
}

// Gives the event the fields that a rejected value still has without its schema, or else none.
static int salvage_value(const struct input_source *s, const struct input_raw *raw,
                         struct event *ev)
{
    static const struct value_object empty = {0};
    struct bytes value = ev->change != NULL ? ev->change->row : raw->record->value;
    bool is_json = ev->change != NULL || format_has_id(s->plan->format);

    if (is_json && value.n > FRAMING_BYTES && value.p[0] == 0)
        value = bytes_of(value.p + FRAMING_BYTES, value.n - FRAMING_BYTES);
    if (view_scan(&ev->view, s->fields, is_json ? FORMAT_JSON : s->plan->format, value, raw->arena,
                  NULL) != 0)
        view_of(&ev->view, s->fields, (struct value){.type = VALUE_OBJECT, .object = &empty},
                raw->arena);
    return 0;
}

static int decode(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                  struct err *e)
{
    const struct batch_record *r = raw->record;
    int rc = s->sharded != NULL ? input_check_key(s, r->key, e) : 0;

    if (rc == 0 && r->n_headers > 0)
        rc = read_headers(raw, ev, e);
    if (s->plan->postgres.address != NULL)
        binary_fields_take_header(ev);
    if (rc == 0 && s->plan->debezium.on)
        rc = read_change(s, raw, ev, e);
    else if (rc == 0)
        rc = s->plan->outbox.table == NULL ? read_value(s, raw, ev, e)
                                           : read_outbox_value(s, raw, ev, e);
    if (class_is_unreadable(rc) && raw->is_lenient)
        rc = salvage_value(s, raw, ev);
    if (rc == LEAT_EDECODE && s->plan->changelog && s->plan->postgres.address != NULL &&
        row_record_original_size(r->value).n > 0)
        return err_set(e, rc,
                       "the row has %.*s, more than a record can hold: shorten it in PostgreSQL, "
                       "or leave its large column out with `columns`",
                       BYTES_FMT(row_record_original_size(r->value)));
    if (rc == LEAT_EDECODE && s->plan->changelog && r->value.n == 0)
        return err_set(e, rc,
                       "an empty value is not a deletion: a tombstone has a null value (leat "
                       "produce %s --delete KEY)",
                       s->plan->topic);
    if (rc == 0 && s->plan->changelog && bytes_is_null(r->key))
        rc = refuse_truncate(s, raw, ev, e);
    if (rc == 0 && s->plan->postgres.address != NULL && !s->plan->outbox.payload_only)
        json_null_load_row(&ev->view);
    if (rc == 0 && !bytes_is_null(ev->binary_fields) && !s->plan->debezium.on)
        binary_fields_mark_view(ev->binary_fields, &ev->view);
    if (rc == 0 && s->plan->key_schema.subject != NULL && !bytes_is_null(r->key))
        rc = read_key(s, raw, ev, e);
    if (rc == 0 && s->sharded != NULL && s->plan->has_key)
        rc = input_check_key_field(s, raw, ev, e);
    if (rc == 0)
        rc = event_time(s, raw, ev, e);
    return rc == 0 ? event_time_check(ev->time, raw->now, s->plan->ahead_ms, e) : rc;
}

// A row of an SQLite outbox is dated when it is read. If that time is too far ahead, the server's
// clock has been corrected since, which is no fault of the row.
static int64_t timestamp_of(const struct input_source *s, const struct input_raw *raw)
{
    const struct plan_source *p = s->plan;
    int64_t t = raw->record->timestamp;
    bool is_dated_here = p->outbox.table != NULL && p->postgres.address == NULL;

    return is_dated_here && t > raw->now && t - raw->now > p->ahead_ms ? raw->now : t;
}

inline void input_identify(const struct input_source *s, const struct input_raw *raw,
                           struct event *ev)
{
    const struct batch_record *r = raw->record;
    int64_t timestamp = timestamp_of(s, raw);

    *ev = (struct event){
        .topic = s->topic_name,
        .partition = raw->partition,
        .offset = r->offset,
        .timestamp = timestamp,
        .time = timestamp,
        .key = {.type = value_of_key(r->key).type, .s = r->key}, // a copy would stall (token_set)
        .key_raw = r->key,
    };
}

int input_decode(const struct input_source *s, const struct input_raw *raw, struct event *ev,
                 struct err *e)
{
    input_identify(s, raw, ev);

    int rc = decode(s, raw, ev, e);
    if (input_awaits(rc))
        return rc;
    if (rc != 0 && class_of(rc) == 0) // a malformed batch that passed its CRC
        return LEAT_EDECODE;
    return class_of(rc);
}
