// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/delivery_buffer.h"

#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap_borrowed.h"
#include "runtime/base/limits.h"
#include "runtime/base/random.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/deploy/pending_log.h"
#include "runtime/engine/run/run.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/delivery_record.h"
#include "runtime/engine/restore/reused_offsets.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_key_flow.h"
#include "runtime/plan/sinks/plan_sinks.h"

struct delivery_buffer *delivery_buffer_new(const struct plan *p, const struct inputs *in)
{
    struct delivery_buffer *b = heap_zalloc(sizeof *b);

    b->plan = p;
    b->inputs = in;
    b->carries_rows = heap_zalloc((size_t)p->n_nodes + 1);
    arena_init(&b->arena);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool rows = n->kind == NODE_CHANGES || (n->kind == NODE_SOURCE && n->source.changelog);

        for (int k = 0; k < n->n_inputs; k++)
            rows = rows || b->carries_rows[n->inputs[k].node];
        b->carries_rows[i] = rows;
    }
    return b;
}

void delivery_buffer_free(struct delivery_buffer *b)
{
    if (b == NULL)
        return;
    arena_deinit(&b->arena);
    arena_deinit(&b->reused_arena);
    buf_deinit(&b->key);
    buf_deinit(&b->input);
    heap_free(b->carries_rows);
    heap_free(b->items);
    heap_free(b);
}

void delivery_buffer_clear(struct delivery_buffer *b)
{
    if (b == NULL)
        return;
    b->n = 0;
    arena_reset(&b->arena);
}

static struct bytes keep(struct delivery_buffer *b, struct bytes s)
{
    return bytes_is_null(s) ? s : arena_copy(&b->arena, s);
}

static void push(struct delivery_buffer *b, struct buffered_delivery *x)
{
    struct bytes *fields[] = {&x->d.key, &x->d.target, &x->d.options, &x->d.body, &x->d.topic};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        *fields[i] = keep(b, *fields[i]);
    ARRAY_PUSH(b->items, b->n, b->cap, *x);
}

size_t delivery_buffer_move_deletions(struct delivery_buffer *b, size_t from, size_t to)
{
    for (; from < b->n; from++) {
        struct buffered_delivery x = b->items[from];

        if (!x.deletes || fail_switch("sink_late_deletions")) // negative control
            continue;
        memmove(b->items + to + 1, b->items + to, (from - to) * sizeof x);
        b->items[to++] = x;
    }
    return to;
}

// --- ids ---

// Gives the bytes of a key, which may be in b->key.
static int key_bytes(struct delivery_buffer *b, const struct value *key, struct bytes *out,
                     struct err *e)
{
    int rc = 0;

    *out = BYTES_NULL;
    if (key == NULL || value_is_nil(key))
        return 0;
    if (key->type == VALUE_TEXT || key->type == VALUE_BYTES) {
        *out = key->s;
    } else {
        buf_clear(&b->key);
        rc = value_key_bytes(key, &b->key, e);
        *out = buf_bytes(&b->key);
    }
    if (out->p == NULL)
        *out = BYTES_LIT("");
    return rc;
}

static const struct input_source *source_of(const struct delivery_buffer *b, struct bytes topic)
{
    for (int i = 0; b->inputs != NULL && i < b->inputs->n_sources; i++)
        if (bytes_eq(b->inputs->sources[i].topic_name, topic))
            return &b->inputs->sources[i];
    return NULL;
}

void delivery_buffer_set_reused(struct delivery_buffer *b, struct bytes text)
{
    const struct plan *p = b->plan;

    if (text.n == 0)
        return;
    b->reused = arena_zalloc(&b->reused_arena, (size_t)p->n_nodes * sizeof(void *));
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_source *s = &p->nodes[i].source;

        if (p->nodes[i].kind == NODE_SOURCE && s->outbox.table == NULL &&
            s->postgres.address == NULL)
            b->reused[i] = reused_offsets_parse(text, bytes_str(s->topic), &b->reused_arena);
    }
}

// Tests whether the source identifies the record by something other than its offset alone.
static bool is_identified(const struct inputs *in, const struct input_source *s,
                          const struct event *ev)
{
    const struct input_part *p = in->parts, *end = p + in->n_parts;

    while (p < end && &in->sources[p->source] != s)
        p++;
    if (p == end || p->log->ops->identified_from == NULL)
        return false;
    int64_t from = p->log->ops->identified_from(p->log);
    return from != 0 && ev->offset >= from;
}

// Adds the nonce of the restore after which the record was written, if there was one. A captured
// table's record uses its timestamp, which is later than those of the lost records.
static void write_restore(struct delivery_buffer *b, const struct event *ev)
{
    const struct input_source *s = source_of(b, ev->topic);
    uint64_t nonce = 0;

    if (s != NULL && s->plan->postgres.address != NULL && s->plan->changelog &&
        is_identified(b->inputs, s, ev))
        nonce = (uint64_t)ev->timestamp;
    for (int i = 0; b->reused != NULL && i < b->plan->n_nodes && nonce == 0; i++)
        if (b->reused[i] != NULL && bytes_eq_str(ev->topic, b->plan->nodes[i].source.topic))
            nonce = reused_offsets_nonce(b->reused[i], ev->partition, ev->offset);
    if (nonce != 0)
        buf_append_be64(&b->input, nonce);
}

// Starts the id's input with the cause. Every shard has the same ticks, so those name the shard.
static void write_cause(struct delivery_buffer *b, const struct event *ev)
{
    const struct input_source *s = source_of(b, ev->topic);
    struct bytes key;

    buf_clear(&b->input);
    delivery_id_field(&b->input, ev->topic);
    buf_append_be32(&b->input, (uint32_t)ev->partition);
    buf_append_be64(&b->input, (uint64_t)ev->offset);
    if (s != NULL && ev->offset >= 0) {
        delivery_id_field(&b->input, bytes_of(s->topic.id.b, sizeof s->topic.id.b));
        write_restore(b, ev);
        return;
    }
    delivery_id_field(&b->input, key_bytes(b, &ev->key, &key, NULL) == 0 ? key : BYTES_NULL);
    buf_append_be64(&b->input, (uint64_t)ev->time);
    buf_append_be32(&b->input, (uint32_t)b->plan->shard.index);
    if (b->occurrence != 0 && !fail_switch("sink_no_occurrence")) // negative control: ids repeat
        buf_append_be64(&b->input, b->occurrence);
}

// Replaces the position in the id's input by the record's identity, if its source supplies one. On
// an external cluster, an earlier release may have delivered another job's events by position.
static void write_identity(struct delivery_buffer *b, const struct event *ev)
{
    const struct input_source *s = source_of(b, ev->topic);
    struct bytes id = BYTES_NULL;

    if (s != NULL && s->plan->outbox.table != NULL)
        id = is_identified(b->inputs, s, ev) ? outbox_row_id(s->plan, ev) : BYTES_NULL;
    else if (s != NULL && (s->is_events || !s->topic.remote))
        id = event_id(ev);
    if (bytes_is_null(id))
        return;
    buf_clear(&b->input);
    delivery_id_field(&b->input, BYTES_NULL); // no other cause begins like this
    delivery_id_field(&b->input, ev->topic);
    delivery_id_field(&b->input, id);
}

uint64_t run_set_occurrence(struct run *r, uint64_t occurrence)
{
    if (r->deliveries == NULL)
        return 0;

    uint64_t previous = r->deliveries->occurrence;
    r->deliveries->occurrence = occurrence;
    return previous;
}

uint64_t run_origin(struct run *r, const struct event *ev)
{
    struct delivery_buffer *b = r->deliveries;
    struct bytes key;

    if (b == NULL)
        return 0;
    buf_clear(&b->input);
    delivery_id_field(&b->input, ev->topic);
    delivery_id_field(&b->input, key_bytes(b, &ev->key, &key, NULL) == 0 ? key : BYTES_NULL);
    buf_append_be32(&b->input, (uint32_t)ev->partition);
    buf_append_be64(&b->input, (uint64_t)ev->offset);
    // An input record's time can come from the clock, and its position identifies it anyway.
    buf_append_be64(&b->input, ev->offset < 0 ? (uint64_t)ev->time : 0);
    write_restore(b, ev);
    return bytes_hash(buf_bytes(&b->input), b->occurrence) | 1;
}

// Completes the id's input, which holds the cause, and hashes it.
static void set_id(struct delivery_buffer *b, struct buffered_delivery *x, struct bytes business_id)
{
    x->numbered = !bytes_is_null(business_id);
    if (x->numbered) {
        buf_clear(&b->input);
        delivery_id_field(&b->input, business_id);
    } else {
        delivery_id_field(&b->input, x->d.key);
        delivery_id_field(&b->input, x->d.body);
    }
    delivery_id_field(&b->input, bytes_str(b->plan->job));
    delivery_id_field(&b->input, x->d.sink);
    delivery_id_field(&b->input, x->d.target);
    delivery_id_hash(buf_bytes(&b->input), x->d.id);
}

void delivery_buffer_number(struct delivery_buffer *b)
{
    struct hashmap firsts; // the first delivery with each id, whose `nth` then counts the others

    if (b->n < 2)
        return;
    hashmap_init(&firsts, random_entropy_u64());
    for (struct buffered_delivery *x = b->items; x < b->items + b->n; x++) {
        struct bytes id = bytes_of(x->d.id, DELIVERY_ID_SIZE - 1);
        uint8_t ordinal[8];

        if (x->numbered)
            continue;
        x->numbered = true;
        x->nth = 0;

        struct buffered_delivery *first = hashmap_get(&firsts, id);
        if (first == NULL) {
            hashmap_add_borrowed(&firsts, id, x);
            continue;
        }
        if (first->cause != x->cause) { // the source has repeated the record, and so its ids repeat
            first->cause = x->cause;
            first->nth = 0;
            continue;
        }
        store_be64(ordinal, ++first->nth);
        delivery_id_derive(x->d.id, bytes_of(ordinal, sizeof ordinal));
    }
    hashmap_deinit_borrowed(&firsts);
}

// --- operators ---

static int check_limits(const struct buffered_delivery *x, struct err *e)
{
    if (delivery_size(&x->d) > DELIVERY_BYTES_MAX)
        return err_set(e, LEAT_EBUDGET,
                       "a delivery to sink %.*s has %lld bytes, but at most %d are allowed: select "
                       "fewer fields",
                       BYTES_FMT(x->d.sink), (long long)delivery_size(&x->d), DELIVERY_BYTES_MAX);
    if (x->nth >= RECORD_OUTPUTS_MAX)
        return err_set(e, LEAT_EBUDGET, "one record produces more than %d deliveries",
                       RECORD_OUTPUTS_MAX);
    return 0;
}

static struct bytes record_key(struct delivery_buffer *b, const struct value *key)
{
    struct bytes s;

    buf_clear(&b->key);
    if (value_is_object(key) && value_write_json(key, &b->key, NULL) == 0)
        return keep(b, buf_bytes(&b->key));
    return key_bytes(b, key, &s, NULL) == 0 ? keep(b, s) : BYTES_NULL;
}

int run_deliver(struct run *r, const struct plan_node *n, struct event *ev,
                const struct delivery_new *d, struct err *e)
{
    struct delivery_buffer *b = r->deliveries;
    const struct plan_sink *sink = plan_node_sink(n);
    struct buffered_delivery x = {
        .node = n,
        .deletes = value_is_nil(&ev->view.root),
        .d = {.sink = bytes_str(sink->name),
              .target = d->target,
              .options = d->options,
              .body = d->body,
              .reply = sink->reply != NULL ? bytes_str(sink->reply) : BYTES_NULL,
              .batch = sink->batch > 1 ? (int32_t)sink->batch : 1,
              .topic = ev->topic,
              .partition = ev->partition,
              .offset = ev->offset,
              .time = ev->time}};

    ASSERT(b != NULL);
    if (r->plan->shard.index > 0 && plan_is_broadcast_node(r->plan, n))
        return 0; // shard 0 delivers the same record
    if (pending_log_drops(r, n))
        return 0;
    write_cause(b, ev);
    x.cause = bytes_hash(buf_bytes(&b->input), 0);
    if (b->n > 0 && b->items[b->n - 1].cause == x.cause)
        x.nth = b->items[b->n - 1].nth + 1;
    if (r->lists)
        x.record_key = record_key(b, &ev->key);

    int rc = key_bytes(b, d->key, &x.d.key, e);
    struct bytes plain = delivery_request_options(&x.d);
    if (ev->n_headers > 0 && plan_node_sink_kind(n) == SINK_POSTGRES)
        delivery_record_add_headers(&x.d, ev, r->arena);
    if (delivery_size(&x.d) > DELIVERY_BYTES_MAX) // it may fit without its record
        x.d.options = plain;
    if (rc == 0)
        rc = check_limits(&x, e);
    // An earlier version of the job has already delivered the events of this record.
    if (rc != 0 || (r->out.is_published && !b->carries_rows[n - r->plan->nodes]))
        return rc;
    if (b->inputs != NULL) {
        write_identity(b, ev);
        set_id(b, &x, d->business_id);
    }
    run_undo_bytes(r, &b->n, sizeof b->n);
    push(b, &x);
    return 0;
}

// --- deliveries of a shadow version ---

struct outbox_row delivery_to_row(struct delivery_buffer *b, const struct buffered_delivery *x)
{
    const struct delivery *d = &x->d;
    struct bytes fields[] = {bytes_str(d->id), d->target, d->options, d->reply, d->topic};

    buf_clear(&b->input);
    buf_append_be64(&b->input, (uint64_t)d->offset);
    buf_append_be32(&b->input, (uint32_t)d->batch);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        delivery_id_field(&b->input, fields[i]);
    return (struct outbox_row){
        .topic = bytes_str(arena_printf(&b->arena, SINK_PREFIX "%.*s", BYTES_FMT(d->sink))),
        .partition = d->partition,
        .key = d->key,
        .value = d->body,
        .headers = buf_bytes(&b->input),
        .n_headers = x->node != NULL && b->carries_rows[x->node - b->plan->nodes],
        .time = d->time,
        .cause = bytes_str(arena_printf(&b->arena, "%.*s:%d@%lld", BYTES_FMT(d->topic),
                                        d->partition, (long long)d->offset))};
}

static struct bytes take(struct bytes *from, size_t n)
{
    struct bytes taken = bytes_of(from->p, n);

    ASSERT(n <= from->n);
    *from = bytes_of(from->p + n, from->n - n);
    return taken;
}

static struct bytes take_field(struct bytes *from)
{
    uint32_t n = load_be32(take(from, 4).p);

    return n == UINT32_MAX ? BYTES_NULL : take(from, n);
}

void delivery_buffer_add_row(struct delivery_buffer *b, const struct outbox_row *row)
{
    struct bytes name = row->topic, rest = row->headers;
    struct buffered_delivery x = {
        .numbered = true,
        .d = {.key = row->key, .body = row->value, .partition = row->partition, .time = row->time}};

    (void)take(&name, strlen(SINK_PREFIX));
    for (const struct plan_node *n = NULL; b != NULL && (n = plan_next_sink(b->plan, n)) != NULL;)
        if (bytes_eq_str(name, plan_node_sink(n)->name))
            x.d.sink = bytes_str(plan_node_sink(n)->name);
    if (b == NULL || bytes_is_null(x.d.sink))
        return;
    x.d.offset = (int64_t)load_be64(take(&rest, 8).p);
    x.d.batch = (int32_t)load_be32(take(&rest, 4).p);

    struct bytes id = take_field(&rest);
    ASSERT(id.n == DELIVERY_ID_SIZE - 1);
    memcpy(x.d.id, id.p, id.n);
    x.d.target = take_field(&rest);
    x.d.options = take_field(&rest);
    x.d.reply = keep(b, take_field(&rest));
    x.d.topic = take_field(&rest);
    push(b, &x);
}
