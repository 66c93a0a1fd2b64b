// SPDX-License-Identifier: Apache-2.0
//
// POST /v1/topics/T/records. All records are parsed and validated first, so one invalid record
// appends nothing. They are then sent to the broker in rounds, each with one batch for every
// partition that has records left. If a round fails, the error response says how many records are
// in the topic, at which positions, and how many more may be: a batch can still be appended after a
// timeout or a disk error.
//
// A small JSON request that needs one round and nothing from a disk or a registry takes no worker:
// the I/O thread parses it, and the broker's network loop writes the response.
#include "runtime/ingest/record_reader.h"
#include "runtime/api/broker_call.h"
#include "runtime/api/token_commands.h"
#include "runtime/browse/record_json.h"
#include "runtime/browse/topic_search.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/partitioner.h"
#include "runtime/wire/errors.h"
#include "runtime/wire/messages.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/plural.h"

enum {
    RECORDS_MAX = 500000,
    BYTES_MAX = 64 << 20, // the records can be much larger than the request that describes them
    APPEND_MS = 25000,
    PRODUCE_VERSION = 9,
    RECORD_OVERHEAD = 36, // upper bound of a record's size in a batch, besides its contents
    HEADER_OVERHEAD = 10,
};

struct new_record {
    struct bytes key, value;
    const struct header *headers;
    size_t n_headers;
    int64_t timestamp;
    int64_t partition; // -1: the partitioner chooses it from the key
    struct new_record *next;
};

struct queue {
    struct new_record *first, *last;
    int32_t n_sent; // records in the batch that is being sent to the broker
    int64_t end;    // the offset after the last appended record; 0: none
};

struct append {
    struct broker_call *request;
    struct queue *queues;
    int64_t now_ms;
    int32_t keyless; // all keyless records go to this partition, so they stay in order
    int64_t n_records, n_appended;
    int64_t n_unknown; // records that were sent, and neither acknowledged nor definitely rejected
    size_t n_bytes;
    struct batch_builder batch;
    struct buf notes;
    struct serializer encoder;
    bool async;            // the request is being parsed on the I/O thread, which must not block
    const char *commanded; // the job to which the records are a token's commands, or NULL

    // The current round.
    struct produce_request_topic topic;
    struct produce_request produce;
    struct produce_response response;
};

// clang-format off
#define RECORD_FIELDS \
    {"value", HTTP_ANY, "the value; null for a tombstone", HTTP_OPTIONAL}, \
    {"as", HTTP_TEXT, "json (the default), msgpack, text, or bytes from base64", HTTP_OPTIONAL}, \
    {"key", HTTP_TEXT, "the key", HTTP_OPTIONAL}, \
    {"key_base64", HTTP_TEXT, "a binary key", HTTP_OPTIONAL}, \
    {"headers", HTTP_OBJECT, "the headers by name", HTTP_OPTIONAL}, \
    {"partition", HTTP_INT, "the partition (default: by the key)", HTTP_OPTIONAL}, \
    {"timestamp", HTTP_TEXT, "the timestamp (default: now)", HTTP_OPTIONAL}, \
    {"again", HTTP_TEXT, "the record to copy omitted fields from, such as 0@1830", HTTP_OPTIONAL}
// clang-format on

static void batch_add(struct append *a, const struct new_record *r)
{
    batch_builder_add(&a->batch, r->timestamp, r->key, r->value, r->headers, r->n_headers);
}

static int enqueue(struct append *a, struct new_record r, struct err *e)
{
    const struct broker_topic *t = &a->request->topic;

    if (a->commanded != NULL && token_commands_set_user(a->request, &r.value, e) != 0)
        return e->code;
    if (r.partition == -1)
        r.partition =
            bytes_is_null(r.key) ? a->keyless : partitioner_murmur2(r.key, t->n_partitions);
    if (broker_call_check_partition(t, r.partition, e) != 0)
        return e->code;
    if (bytes_is_null(r.key) && (t->config.cleanup_policy & CLEANUP_COMPACT))
        return err_set(e, LEAT_EINVAL, "the topic %s is compacted, so every record needs a key",
                       t->name);
    if (a->n_records == RECORDS_MAX)
        return err_set(e, LEAT_ETOOBIG,
                       "a request is limited to %d records; use `leat produce` for more",
                       RECORDS_MAX);
    batch_builder_reset(&a->batch);
    batch_add(a, &r);
    if ((int64_t)a->batch.buf.n > t->config.max_message_bytes)
        return err_set(e, LEAT_ETOOBIG,
                       "a record needs %zu bytes; the topic %s allows %lld (max.message.bytes)",
                       a->batch.buf.n, t->name, (long long)t->config.max_message_bytes);
    a->n_bytes += a->batch.buf.n - BATCH_HEADER_BYTES;
    if (a->n_bytes > BYTES_MAX)
        return err_set(e, LEAT_ETOOBIG, "a request is limited to %d MiB of records",
                       BYTES_MAX >> 20);
    struct queue *q = &a->queues[r.partition];
    struct new_record *copy = arena_alloc(a->request->arena, sizeof *copy);

    *copy = r;
    *(q->first == NULL ? &q->first : &q->last->next) = copy;
    q->last = copy;
    a->n_records++;
    return 0;
}

// --- records as JSON ---

static int copy_record(struct broker_call *d, const char *position, struct new_record *r,
                       struct err *e)
{
    struct batch_record old = {0};
    struct event ev;
    int32_t partition;

    if (!http_require(d->call, PERMIT_READ_TOPIC, bytes_str(d->topic.name)))
        return err_set(e, LEAT_EINVAL, "again requires the permission to read the topic");
    if (!seek_parse_position(bytes_str(position), &partition, &old.offset))
        return err_set(e, LEAT_EINVAL, "again must be PARTITION@OFFSET, not \"%s\"", position);
    if (search_record(d->broker, &d->topic, partition, d->arena, &old, e) != 0 ||
        search_event(d->topic.name, partition, &old, d->arena, &ev, e) != 0)
        return e->code;
    *r = (struct new_record){old.key,      old.value, ev.headers, ev.n_headers,
                             r->timestamp, partition, NULL};
    return 0;
}

static int read_value(struct broker_call *d, const struct value *v, const char *as,
                      struct bytes *out, struct err *e)
{
    struct buf encoded = BUF_EMPTY;
    int format, rc = record_format(as, "as", &format, e);

    *out = BYTES_NULL;
    if (rc != 0 || value_is_nil(v))
        return rc;
    if ((format == FORMAT_TEXT || format == FORMAT_BYTES) && v->type != VALUE_TEXT)
        return err_set(e, LEAT_EINVAL, "a value that is sent as %s must be a JSON string", as);
    if (format == FORMAT_BYTES)
        return record_read_base64(v->s, "the value", d->arena, out, e);
    if (format == FORMAT_TEXT)
        buf_append_bytes(&encoded, v->s);
    else if (format == FORMAT_MSGPACK)
        rc = value_write_msgpack(v, &encoded, e);
    else
        rc = value_write_json(v, &encoded, e);
    *out = arena_move(d->arena, &encoded);
    return rc;
}

static int read_headers(struct broker_call *d, const struct value *all, struct new_record *r,
                        struct err *e)
{
    struct header *h = arena_alloc(d->arena, (value_count(all) + 1) * sizeof *h);
    struct value_iter it;
    struct value v;
    int rc = 0;

    r->headers = h;
    r->n_headers = value_count(all);
    value_iter_init(&it, all, d->arena);
    for (; rc == 0 && (rc = value_iter_next(&it, &h->name, &v, e)) == 1; h++)
        rc = broker_call_scalar(d, h->name, &v, &h->value, e);
    return rc;
}

// Reads a record's key and partition. If a resent record gets a new key, it is repartitioned.
static int read_destination(struct broker_call *d, const struct value *object, struct new_record *r,
                            struct err *e)
{
    struct value key = json_get(object, "key", d->arena),
                 binary = json_get(object, "key_base64", d->arena);
    struct value partition = json_get(object, "partition", d->arena);
    struct bytes old = r->key;
    int rc = 0;

    if (binary.type == VALUE_TEXT)
        rc = record_read_base64(binary.s, "key_base64", d->arena, &r->key, e);
    else if (key.type == VALUE_TEXT)
        r->key = key.s;
    if (partition.type == VALUE_INT)
        r->partition = partition.i;
    else if (!bytes_eq(old, r->key))
        r->partition = -1;
    return rc;
}

// Removes a schema id header, which would override the id in the re-encoded key or value.
static void drop_header(struct broker_call *d, struct new_record *r, const char *name)
{
    struct header *kept = arena_alloc(d->arena, (r->n_headers + 1) * sizeof *kept);
    size_t n = 0;

    for (size_t i = 0; i < r->n_headers; i++)
        if (!bytes_eq_str(r->headers[i].name, name))
            kept[n++] = r->headers[i];
    r->headers = kept;
    r->n_headers = n;
}

// Serializes the key and value with their schemas, unless they were copied from a stored record.
static int encode(struct append *a, const struct value *object, struct new_record *r, struct err *e)
{
    struct broker_call *d = a->request;
    struct serializer x = a->encoder;
    struct value value = json_get(object, "value", d->arena);
    bool is_copy = json_get_text(object, "again", NULL, d->arena) != NULL;

    if (is_copy && value.type == VALUE_MISSING)
        x.value.encoding = NULL;
    if (json_get_text(object, "key_base64", NULL, d->arena) != NULL ||
        (is_copy && json_get_text(object, "key", NULL, d->arena) == NULL))
        x.key.encoding = NULL;
    if (x.value.encoding != NULL)
        drop_header(d, r, FRAMING_VALUE_HEADER);
    if (x.key.encoding != NULL)
        drop_header(d, r, FRAMING_KEY_HEADER);
    return serializer_apply(&x, &r->key, &r->value, d->arena, e);
}

static int read_record(struct append *a, const struct value *object, struct err *e)
{
    struct broker_call *d = a->request;
    const char *again = json_get_text(object, "again", NULL, d->arena),
               *time = json_get_text(object, "timestamp", NULL, d->arena);
    struct value headers = json_get(object, "headers", d->arena), value;
    struct new_record r = {.timestamp = a->now_ms, .partition = -1};
    int rc = value_member(object, BYTES_LIT("value"), d->arena, &value, e);

    if (rc == 0 && again == NULL && value.type == VALUE_MISSING)
        return err_set(e, LEAT_EINVAL, "a record needs a value, which may be null");
    if (time != NULL && (!seek_parse_time(time, a->now_ms, &r.timestamp) || r.timestamp < 0))
        return err_set(e, LEAT_EINVAL, "timestamp must be " SEEK_TIMES " from 1970 on, not \"%s\"",
                       time);
    if (rc == 0 && again != NULL)
        rc = a->async ? LEAT_EAGAIN : copy_record(d, again, &r, e);
    if (rc == 0 && value.type != VALUE_MISSING)
        rc = read_value(d, &value, json_get_text(object, "as", NULL, d->arena), &r.value, e);
    if (rc == 0 && !value_is_nil(&headers))
        rc = read_headers(d, &headers, &r, e);
    if (rc == 0)
        rc = read_destination(d, object, &r, e);
    if (rc == 0)
        rc = encode(a, object, &r, e);
    return rc != 0 ? rc : enqueue(a, r, e);
}

static int read_json(struct append *a, struct err *e)
{
    static const struct http_field fields[] = {RECORD_FIELDS, {0}};
    struct http_call *c = a->request->call;
    struct value all = http_member(c, "records"), object;
    struct value_iter it;
    struct bytes name;
    int rc = 0;

    if (http_text(c, "key_field") != NULL)
        return err_set(e, LEAT_EINVAL, "key_field is for a body of NDJSON or CSV");
    if (value_is_nil(&all))
        return read_record(a, &c->body, e);
    if (value_count(&c->body) > 1)
        return err_set(e, LEAT_EINVAL, "a body with records must have no other field");
    value_iter_init(&it, &all, &c->arena);
    while (rc == 0 && (rc = value_iter_next(&it, &name, &object, e)) == 1) {
        struct json_fields room;

        object = json_split(&object, &room, &c->arena);
        rc = http_check_object(c, &object, fields) ? read_record(a, &object, e) : LEAT_EINVAL;
    }
    return err_wrap(e, rc, "record %lld", (long long)a->n_records + 1);
}

static int read_file(struct append *a, struct err *e)
{
    struct broker_call *d = a->request;
    const char *type = http_header(d->call, "Content-Type");
    bool is_csv = type != NULL && strcasestr(type, "text/csv") != NULL;
    struct input_record r;
    struct input in;

    input_init_text(&in, d->call->raw, is_csv ? LINES_CSV : LINES_JSON,
                    http_text(d->call, "key_field"));
    input_encode(&in, &a->encoder);
    int rc = input_scan(&in, d->topic.name, d->topic.config.max_message_bytes, e);

    while (rc == 0 && (rc = input_next(&in, &r, e)) == 1) {
        struct new_record new_record = {
            .value = arena_copy(d->arena, r.r.value), .timestamp = a->now_ms, .partition = -1};

        if (!bytes_is_null(r.r.key))
            new_record.key = arena_copy(d->arena, r.r.key);
        rc = enqueue(a, new_record, e);
    }
    input_put_notes(&in, &a->notes);
    input_deinit(&in);
    if (rc != 0 && e->tag == ERR_TAG_NEEDS_OPTION)
        return err_wrap(e, rc, "change the file, or send it with `leat produce` and an option");
    return rc;
}

// --- sending ---

static bool batch_has_room(const struct append *a, const struct new_record *r)
{
    size_t n = a->batch.buf.n + r->key.n + r->value.n + RECORD_OVERHEAD;

    for (size_t i = 0; i < r->n_headers; i++)
        n += r->headers[i].name.n + r->headers[i].value.n + HEADER_OVERHEAD;
    return (int64_t)n <= a->request->topic.config.max_message_bytes;
}

static int take_batch(struct append *a, struct queue *q, struct bytes *out, struct err *e)
{
    batch_builder_reset(&a->batch);
    q->n_sent = 0;
    do {
        batch_add(a, q->first);
        q->first = q->first->next;
        q->n_sent++;
    } while (q->first != NULL && batch_has_room(a, q->first));
    TRY(batch_builder_finish(&a->batch, CODEC_NONE, out, e));
    *out = arena_copy(a->request->arena, *out);
    return 0;
}

// Builds the next request, with one batch for every partition that has records left.
static int round_build(struct append *a, struct err *e)
{
    struct broker_call *d = a->request;
    struct produce_request_partition *parts = a->topic.partition_data.items;
    int32_t n = 0;
    int rc = 0;

    if (parts == NULL)
        parts = WIRE_NEW(d->arena, produce_request_partition, (size_t)d->topic.n_partitions);
    for (int32_t p = 0; p < d->topic.n_partitions && rc == 0; p++) {
        if (a->queues[p].first == NULL)
            continue;
        parts[n].index = p;
        rc = take_batch(a, &a->queues[p], &parts[n++].records, e);
        a->n_unknown += a->queues[p].n_sent;
    }
    a->topic = (struct produce_request_topic){.name = bytes_str(d->topic.name),
                                              .partition_data = {n, parts}};
    a->produce =
        (struct produce_request){.acks = -1, .timeout_ms = APPEND_MS, .topic_data = {1, &a->topic}};
    return rc;
}

// Counts the batches that the broker's response acknowledges or rejects.
static int round_settle(struct append *a, struct err *e)
{
    const struct broker_call *d = a->request;
    const struct produce_response_topic *topic = a->response.responses.items;
    int rc = 0;

    ASSERT(topic->partition_responses.n == a->topic.partition_data.n);
    for (int32_t i = 0; i < topic->partition_responses.n; i++) {
        const struct produce_response_partition *p = &topic->partition_responses.items[i];
        struct queue *q = &a->queues[p->index];
        int refused = broker_call_error(p->error_code, p->error_message, e);

        if (refused != LEAT_EIO && p->error_code != KAFKA_NOT_LEADER) // a new leader may have it
            a->n_unknown -= q->n_sent;
        if (refused != 0) {
            rc = err_wrap(e, e->code, "%s/%d", d->topic.name, p->index);
            continue;
        }
        q->end = p->base_offset + q->n_sent;
        a->n_appended += q->n_sent;
    }
    return rc;
}

static void put_positions(const struct append *a, int64_t n_records)
{
    const struct broker_call *d = a->request;
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;

    for (int32_t p = 0; p < d->topic.n_partitions; p++)
        if (a->queues[p].end > 0)
            buf_printf(&text, "%s%c%d@%lld", text.n > 0 ? "" : d->topic.name,
                       text.n > 0 ? ',' : ':', p, (long long)a->queues[p].end - 1);
    json_put_text(d->out, "positions", buf_cstr(&text));
    json_put_int(d->out, "records", n_records);
}

static void put_success(const struct append *a)
{
    struct buf *out = a->request->out;

    json_put_open(out, NULL, '{');
    put_positions(a, a->n_records);
    if (a->notes.n > 0)
        json_put_raw(out, NULL, buf_bytes(&a->notes));
    json_put_close(out, '}');
}

static void put_over_quota(const struct broker_call *d)
{
    int seconds = (d->local.retry_after_ms + 999) / 1000;

    http_answer_problem(&d->call->answer, 429, NULL,
                        "%s is over its quota producer_byte_rate, and no record was appended; "
                        "send the request again in %d s",
                        d->call->caller->principal.name, seconds);
    http_answer_header(&d->call->answer, "Retry-After", "%d", seconds);
}

// Writes the error response for a round that has failed.
static void put_failure(const struct append *a, int rc, struct err *e)
{
    const struct broker_call *d = a->request;

    if (d->local.retry_after_ms > 0) {
        put_over_quota(d);
        return;
    }
    const char *more = arena_printf(d->arena, ", and up to %lld more may be in the topic",
                                    (long long)a->n_unknown);

    err_wrap(e, rc, "%lld of %lld %s acknowledged%s", (long long)a->n_appended,
             (long long)a->n_records, plural_of(a->n_records, "record was", "records were"),
             a->n_unknown > 0 ? more : "");
    http_answer_failed(&d->call->answer, e);
    put_positions(a, a->n_appended);
    json_put_int(d->out, "unknown", a->n_unknown);
}

static int send_all(struct append *a, struct err *e)
{
    int rc = 0;

    while (rc == 0 && a->n_appended < a->n_records) {
        rc = round_build(a, e);
        if (rc == 0)
            rc = broker_call_send(a->request, WIRE_PRODUCE, PRODUCE_VERSION, &a->produce,
                                  &a->response, e);
        if (rc == 0)
            rc = round_settle(a, e);
    }
    if (rc != 0)
        put_failure(a, rc, e);
    return rc;
}

static bool is_key_field(const void *field, struct bytes name)
{
    return field != NULL && bytes_eq_str(name, field);
}

// Checks that the caller may read the subject in a parameter of the form SUBJECT[@VERSION].
static bool may_use_schema(struct http_call *c, const char *parameter)
{
    struct bytes subject = bytes_str(http_text(c, parameter));
    const char *at = subject.n > 0 ? strrchr((const char *)subject.p, '@') : NULL;

    if (at != NULL && (strcmp(at, "@latest") == 0 || at[1 + strspn(at + 1, "0123456789")] == 0))
        subject.n -= strlen(at);
    return bytes_is_null(subject) || http_require(c, PERMIT_READ_SUBJECT, subject);
}

static struct message_choice message_of(struct http_call *c, const char *parameter)
{
    return (struct message_choice){.name = http_text(c, parameter), .option = parameter};
}

static int find_schemas(struct broker_call *d, struct serializer *x, struct err *e)
{
    struct catalog *catalog = server_catalog(api_server(d->call));

    if (!may_use_schema(d->call, "schema") || !may_use_schema(d->call, "key_schema"))
        return LEAT_EINVAL;
    int rc = serializer_find(catalog, http_text(d->call, "schema"), message_of(d->call, "message"),
                             d->arena, &x->value, e);

    x->extra_fields = (struct schema_names){is_key_field, http_text(d->call, "key_field")};
    return rc != 0 ? rc
                   : serializer_find(catalog, http_text(d->call, "key_schema"),
                                     message_of(d->call, "key_message"), d->arena, &x->key, e);
}

static void append_init(struct append *a, struct broker_call *d)
{
    const struct http_caller *caller = d->call->caller;
    size_t n = (size_t)d->topic.n_partitions;

    *a = (struct append){.request = d,
                         .commanded = token_commands_job(d),
                         .queues = arena_zalloc(d->arena, n * sizeof *a->queues),
                         .now_ms = clock_wall_ms(clock_system()),
                         .keyless = (int32_t)(random_entropy_u64() % n)};
    batch_builder_init(&a->batch);
    if (caller->kind == CALLER_USER || caller->kind == CALLER_ANONYMOUS)
        d->local.user = principal_user(&caller->principal);
}

static int append(struct broker_call *d, struct err *e)
{
    struct append a;

    append_init(&a, d);
    bool allowed = a.commanded == NULL || token_commands_require(d, a.commanded);
    int rc = allowed ? find_schemas(d, &a.encoder, e) : LEAT_EINVAL;

    if (rc == 0)
        rc = value_is_object(&d->call->body) ? read_json(&a, e) : read_file(&a, e);
    if (rc == 0 && a.n_records == 0)
        rc = err_set(e, LEAT_EINVAL, "the body has no record");
    if (rc == 0 && !http_bool(d->call, "dry_run"))
        rc = send_all(&a, e);
    if (rc == 0)
        put_success(&a);
    batch_builder_deinit(&a.batch);
    buf_deinit(&a.notes);
    return rc;
}

// --- without a worker ---

struct async_append {
    struct broker_call request;
    struct append append;
};

// Responds to the request. It runs on the broker's network loop.
static void append_async_done(struct local_call *call)
{
    struct async_append *x = container_of(call, struct async_append, request.local);
    struct err e = {0};
    int rc = broker_call_result(&x->request, &e);

    if (rc == 0)
        rc = round_settle(&x->append, &e);
    if (rc == 0)
        put_success(&x->append);
    else
        put_failure(&x->append, rc, &e);
    http_call_finish(x->request.call);
}

// Parses the body and encodes its records. Returns false unless they are valid and fit one round.
static bool prepare_only_round(struct append *a, struct broker_call *d)
{
    struct err e = {0};

    append_init(a, d);
    a->async = true;
    bool built = a->commanded == NULL && read_json(a, &e) == 0 && a->n_records > 0 &&
                 round_build(a, &e) == 0;

    batch_builder_deinit(&a->batch);
    return built && (a->n_unknown == a->n_records || fail_switch("async_produce_drops_rounds")) &&
           local_call_prepare(&d->local, WIRE_PRODUCE, PRODUCE_VERSION, &a->produce, &a->response,
                              &e) == 0;
}

// Leaves every request that it cannot send to `append`, which also reports what is wrong with it.
static bool append_async(struct http_call *c)
{
    if (!fast_path("local_calls") || !value_is_object(&c->body) || http_bool(c, "dry_run") ||
        http_text(c, "schema") != NULL || http_text(c, "key_schema") != NULL ||
        http_text(c, "message") != NULL || http_text(c, "key_message") != NULL)
        return false;
    struct async_append *x = arena_alloc(&c->arena, sizeof *x);
    struct broker_call *d = &x->request;

    *d = broker_call_of(c);
    if (d->broker == NULL ||
        broker_topic_info(d->broker, bytes_str(http_text(c, "topic")), &d->topic, NULL) != 0 ||
        !prepare_only_round(&x->append, d))
        return false;
    if (!http_call_suspend(c)) {
        local_call_discard(&d->local);
        return false;
    }
    d->local.done = append_async_done;
    local_call_post(&d->local);
    return true;
}

const struct http_route route_records_append = {
    .verb = "POST",
    .path = "/v1/topics/:topic/records",
    .name = "append_records",
    .scope = SCOPE_PRODUCE,
    .permission = PERMIT_WRITE_TOPIC,
    .summary = "Appends one record, several, or a file of NDJSON or CSV. Returns their positions "
               "once the broker has acknowledged them.",
    .params = {{"key_field", HTTP_TEXT, "the field of a file's rows to use as the key",
                HTTP_OPTIONAL},
               {"schema", HTTP_TEXT,
                "encode values, given as JSON, with SUBJECT or SUBJECT@VERSION", HTTP_OPTIONAL},
               {"key_schema", HTTP_TEXT,
                "encode keys, given as JSON, with SUBJECT or SUBJECT@VERSION", HTTP_OPTIONAL},
               {"message", HTTP_TEXT, "the message of a Protobuf `schema`; by default its first",
                HTTP_OPTIONAL},
               {"key_message", HTTP_TEXT, "the message of a Protobuf `key_schema`", HTTP_OPTIONAL},
               {"dry_run", HTTP_BOOL, "only check and count the records", HTTP_OPTIONAL}},
    .members = {RECORD_FIELDS,
                {"records", HTTP_ARRAY, "several records, each an object with the other fields",
                 HTTP_OPTIONAL}},
    .uploads = true,
    .try_async = append_async,
    BROKER_HANDLER(append)};
