// SPDX-License-Identifier: Apache-2.0
//
// What a step wants to publish.
//
// Rows collect in memory, so that a record that fails takes its outputs back by moving two lengths,
// and an aborted step by moving them to zero. At the end of the step each row gets what will never
// change again: its partition (murmur2 of the key, as Kafka's own clients do; rows without a key
// stay with the partition they came from, which keeps their order) and its batch. The log finds
// duplicates by whole batches, so the boundaries are fixed here, in the step's transaction, and not
// by whoever sends them: rows of one step and one output partition share a batch up to 1000 rows,
// 256 KiB or the topic's max.message.bytes.
// Each batch is built here, once, and the store keeps its bytes in one row.
//
// With many partitions the rows of a batch lie far apart, and waiting for memory would take longer
// than packing them. So they are first listed batch by batch, and fetched some rows ahead.
//
// Packing a batch reads only its rows, and writes only its own part of `packed`. So the workers of
// the pool pack the batches of a large step, a few ahead of the job's thread. That adds them to the
// store in their order, and packs too whenever the next one is not ready.
//
// After the commit the batches stay until the next step begins: the relay, which sends what is in
// the store, need not read them back from there. Those of a sealed step stay until it is confirmed.
#include "runtime/engine/output/outputs.h"

#include "runtime/base/heap.h"
#include "runtime/base/limits.h"
#include "runtime/base/minmax.h"
#include "runtime/base/number.h"
#include "runtime/base/varint.h"
#include "runtime/plan/sinks/plan_sinks.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/record/partitioner.h"

enum {
    BATCH_ROWS_MAX = 1000,
    BATCH_BYTES_GOAL = 256 * 1024,
    BATCH_OVERHEAD = 100, // what a batch of one row has besides its key, value and headers
    AHEAD_ROWS = 8,
    AHEAD_BYTES = 512, // the processor finds the rest of a longer row by itself
    CACHE_LINE_BYTES = 64,
    ROW_OVERHEAD_MAX = 32, // the most that a row takes besides its key, value and headers
    POOL_STEP_BYTES_MIN = 1024 * 1024, // a smaller step or batch is not worth waking a worker
    POOL_BATCH_BYTES_MIN = 16 * 1024,
    PACKINGS_MAX = 16,
};

// A dead letter is cut to fit but cannot be parked, so its topic has at least the default.
static void look_up_limit(const struct outputs *o, struct output_dest *d)
{
    if (o->limits == NULL || o->limits->ops->batch_bytes_max == NULL)
        return;

    int64_t n = o->limits->ops->batch_bytes_max(o->limits, d->topic);
    if (n == 0 || (n < BATCH_BYTES_MAX && (d->kinds & OUTPUT_LETTERS)))
        n = BATCH_BYTES_MAX;
    n = n < BATCH_BYTES_MAX_HARD ? n : BATCH_BYTES_MAX_HARD;
    d->row_bytes_max = n > BATCH_OVERHEAD ? n - BATCH_OVERHEAD : 0;
}

int outputs_add_dest(struct outputs *o, const char *topic, int kinds)
{
    o->dests = heap_realloc(o->dests, ((size_t)o->n_dests + 1) * sizeof *o->dests);
    o->dests[o->n_dests] = (struct output_dest){
        .topic = topic, .kinds = kinds, .row_bytes_max = BATCH_BYTES_MAX - BATCH_OVERHEAD};
    look_up_limit(o, &o->dests[o->n_dests]);
    return o->n_dests++;
}

static void add_dest(struct outputs *o, const char *topic, int kinds)
{
    if (outputs_dest(o, topic) < 0)
        (void)outputs_add_dest(o, topic, kinds);
    o->dests[outputs_dest(o, topic)].kinds |= kinds;
}

// `kinds` has those of the nodes before this one.
static int kinds_of(const struct plan_node *n, const int *kinds)
{
    int own = 0;

    if (n->kind == NODE_CHANGES || (n->kind == NODE_SOURCE && n->source.changelog))
        own |= OUTPUT_ROWS;
    if (n->kind == NODE_EVERY || (n->kind == NODE_CHANGES && n->changes.latest))
        own |= OUTPUT_PACED;
    for (int i = 0; i < n->n_inputs; i++)
        own |= kinds[n->inputs[i].node];
    return own;
}

// The bytes end where the last row ends.
static bool outputs_are_sound(const struct outputs *o)
{
    const struct output_row *r;

    if (o->n == 0)
        return o->bytes.n == 0;
    r = &o->rows[o->n - 1];
    return r->dest >= 0 && r->dest < o->n_dests &&
           r->pos + r->key_n + r->value_n + r->headers_n + r->cause_n == o->bytes.n;
}

void outputs_init(struct outputs *o, const struct plan *p)
{
    int *kinds = heap_zalloc(((size_t)p->n_nodes + 1) * sizeof *kinds);

    *o = (struct outputs){0};
    packer_init(&o->packer);
    for (int i = 0; i < p->n_nodes; i++) {
        kinds[i] = kinds_of(&p->nodes[i], kinds);
        if (p->nodes[i].kind == NODE_TO && !p->nodes[i].to.has_route)
            add_dest(o, p->nodes[i].to.topic, kinds[i]);
        if (plan_node_sink(&p->nodes[i]) != NULL && plan_node_sink(&p->nodes[i])->reply != NULL)
            add_dest(o, plan_node_sink(&p->nodes[i])->reply, OUTPUT_LETTERS);
    }
    if (p->errors.dead != NULL)
        add_dest(o, p->errors.dead, OUTPUT_LETTERS);
    o->n_fixed = o->n_dests;
    routed_topics_init(o, p, kinds);
    heap_free(kinds);
}

void outputs_release(struct outputs *o)
{
    heap_free(o->rows);
    heap_free(o->batch_of);
    heap_free(o->order);
    heap_free(o->batches);
    buf_deinit(&o->bytes);
    buf_deinit(&o->packed);
    o->rows = NULL;
    o->batch_of = o->order = NULL;
    o->batches = NULL;
    o->n = o->cap = o->n_batches = o->n_sealed = o->cap_batches = 0;
}

void outputs_deinit(struct outputs *o)
{
    routed_topics_deinit(o);
    for (int i = 0; i < o->n_dests; i++)
        heap_free(o->dests[i].slots);
    heap_free(o->dests);
    outputs_release(o);
    packer_deinit(&o->packer);
}

int outputs_dest(const struct outputs *o, const char *topic)
{
    for (int i = 0; i < o->n_dests; i++)
        if (strcmp(o->dests[i].topic, topic) == 0)
            return i;
    return -1;
}

int outputs_open(struct outputs *o, struct publisher *p, struct err *e)
{
    for (int i = 0; i < o->n_dests; i++) {
        struct output_dest *d = &o->dests[i];
        struct publisher_topic t;
        int rc;

        if (d->slots != NULL)
            continue;
        rc = p->ops->topic(p, d->topic, &t, e);
        if (rc != 0 && routed_topics_withdraw(o, i, p))
            return 0;
        if (rc != 0)
            return err_wrap(e, rc, "output topic %s", d->topic);
        ASSERT(t.n_partitions > 0);
        d->id = t.id;
        d->n_partitions = t.n_partitions;
        d->slots = heap_zalloc((size_t)t.n_partitions * sizeof *d->slots);
    }
    return 0;
}

void outputs_reopen(struct outputs *o)
{
    for (int i = 0; i < o->n_dests; i++) {
        heap_free(o->dests[i].slots);
        o->dests[i].slots = NULL;
    }
    outputs_begin(o);
}

// Appends the headers as a record batch encodes them.
static void encode_headers(struct buf *b, const struct header *headers, size_t n)
{
    uint8_t tmp[VARINT32_MAX];

    for (size_t i = 0; i < n; i++) {
        const struct header *h = &headers[i];
        buf_append(b, tmp, varint_put_z32(tmp, (int32_t)h->name.n));
        buf_append_bytes(b, h->name);
        buf_append(b, tmp, varint_put_z32(tmp, bytes_is_null(h->value) ? -1 : (int32_t)h->value.n));
        buf_append_bytes(b, h->value);
    }
}

static size_t size_of(const struct output_new *row)
{
    size_t n = row->key.n + row->value.n;

    for (size_t i = 0; i < row->n_headers; i++)
        n += row->headers[i].name.n + row->headers[i].value.n + 2 * VARINT32_MAX;
    return n;
}

// Returns 1 if the topic gets a row of this size, 0 if the row is left out, or an error.
static int takes_row(const struct outputs *o, int dest, size_t size, size_t n_headers,
                     struct err *e)
{
    const struct output_dest *d = &o->dests[dest];

    if (n_headers > RECORD_HEADERS_MAX)
        return err_set(e, LEAT_EBUDGET, "output to %s with %zu headers: at most %d are allowed",
                       d->topic, n_headers, RECORD_HEADERS_MAX);
    if ((int64_t)size > d->row_bytes_max)
        return err_set(e, LEAT_EBUDGET,
                       "output to %s of %zu bytes: at most %lld fit into a batch; raise the "
                       "topic's max.message.bytes",
                       d->topic, size, (long long)d->row_bytes_max);
    if (o->is_published && !(d->kinds & (OUTPUT_ROWS | OUTPUT_LETTERS)))
        return 0;
    ASSERT(!o->committed);
    return 1;
}

static struct output_row *new_row(struct outputs *o)
{
    if (o->n == o->cap) {
        o->cap = o->cap ? o->cap * 2 : 64;
        o->rows = heap_realloc(o->rows, o->cap * sizeof *o->rows);
        o->batch_of = heap_realloc(o->batch_of, o->cap * sizeof *o->batch_of);
        o->order = heap_realloc(o->order, o->cap * sizeof *o->order);
    }
    return &o->rows[o->n++];
}

// topic:partition@offset, once per output: printf would take longer than the row's other parts.
static void append_cause(struct buf *b, const struct output_new *row)
{
    buf_append_bytes(b, row->topic);
    buf_reserve(b, 2 + 2 * NUMBER_TEXT_SIZE);

    char *at = (char *)b->p + b->n;
    *at++ = ':';
    at += number_format_int(row->partition, at);
    *at++ = '@';
    at += number_format_int(row->offset, at);
    b->n = (size_t)(at - (char *)b->p);
}

// The key is hashed while it is in the cache, which it no longer is at the end of the step.
static uint32_t spread_of(struct bytes key, int32_t partition)
{
    return bytes_is_null(key) ? (uint32_t)partition : bytes_murmur2(key) & INT32_MAX;
}

static inline void encode_row(const struct output_new *row, struct buf *b, struct output_row *r)
{
    *r = (struct output_row){
        .dest = row->dest,
        .null_key = bytes_is_null(row->key),
        .null_value = bytes_is_null(row->value),
        .n_headers = (int32_t)row->n_headers,
        .partition_hint = (uint32_t)row->partition,
        .time = row->time,
        .pos = b->n,
        .key_n = (uint32_t)row->key.n,
        .spread = spread_of(row->key, row->partition),
        .value_n = row->value.n,
    };
    buf_append_bytes(b, row->key);
    buf_append_bytes(b, row->value);

    size_t pos = b->n;
    encode_headers(b, row->headers, row->n_headers);
    r->headers_n = (uint32_t)(b->n - pos);
    pos = b->n;
    append_cause(b, row);
    r->cause_n = (uint32_t)(b->n - pos);
}

int outputs_add(struct outputs *o, const struct output_new *row, struct err *e)
{
    int rc = takes_row(o, row->dest, size_of(row), row->n_headers, e);

    if (rc != 1)
        return rc;
    encode_row(row, &o->bytes, new_row(o));
    DEBUG_ASSERT(outputs_are_sound(o));
    return 0;
}

void outputs_encode(const struct output_new *row, struct buf *b, struct output_encoded *out)
{
    encode_row(row, b, &out->row);
    out->size = size_of(row);
}

int outputs_add_encoded(struct outputs *o, int dest, const struct output_encoded *x,
                        const uint8_t *bytes, struct err *e)
{
    int rc = takes_row(o, dest, x->size, (size_t)x->row.n_headers, e);

    if (rc != 1)
        return rc;

    struct output_row *r = new_row(o);
    *r = x->row;
    r->dest = dest;
    r->pos = o->bytes.n;
    buf_append(&o->bytes, bytes, r->key_n + r->value_n + r->headers_n + r->cause_n);
    DEBUG_ASSERT(outputs_are_sound(o));
    return 0;
}

void outputs_add_again(struct outputs *o, const struct outbox_row *row)
{
    int dest = routed_topics_dest(o, (const char *)row->topic.p);

    if (dest < 0)
        return;
    *new_row(o) = (struct output_row){.dest = dest,
                                      .null_key = bytes_is_null(row->key),
                                      .null_value = bytes_is_null(row->value),
                                      .n_headers = row->n_headers,
                                      .partition_hint = (uint32_t)row->partition,
                                      .time = row->time,
                                      .pos = o->bytes.n,
                                      .key_n = (uint32_t)row->key.n,
                                      .spread = spread_of(row->key, row->partition),
                                      .value_n = row->value.n,
                                      .headers_n = (uint32_t)row->headers.n,
                                      .cause_n = (uint32_t)row->cause.n};
    buf_append_bytes(&o->bytes, row->key);
    buf_append_bytes(&o->bytes, row->value);
    buf_append_bytes(&o->bytes, row->headers);
    buf_append_bytes(&o->bytes, row->cause);
    DEBUG_ASSERT(outputs_are_sound(o));
}

struct outputs_mark outputs_mark(const struct outputs *o)
{
    return (struct outputs_mark){o->n, o->bytes.n};
}

void outputs_undo(struct outputs *o, struct outputs_mark m)
{
    ASSERT(m.n <= o->n && m.bytes <= o->bytes.n);
    o->n = m.n;
    o->bytes.n = m.bytes;
    DEBUG_ASSERT(outputs_are_sound(o));
}

struct outbox_row outputs_row(const struct outputs *o, const struct output_row *r)
{
    const struct output_dest *d = &o->dests[r->dest];
    const uint8_t *key = o->bytes.p + r->pos, *value = key + r->key_n, *more = value + r->value_n;

    return (struct outbox_row){.topic = bytes_str(d->topic),
                               .topic_id = d->id,
                               .partition = (int32_t)r->partition_hint,
                               .key = r->null_key ? BYTES_NULL : bytes_of(key, r->key_n),
                               .value = r->null_value ? BYTES_NULL : bytes_of(value, r->value_n),
                               .headers = bytes_of(more, r->headers_n),
                               .n_headers = r->n_headers,
                               .time = r->time,
                               .cause = bytes_of(more + r->headers_n, r->cause_n)};
}

int32_t outputs_partition(const struct outbox_row *row, int32_t n_partitions)
{
    if (bytes_is_null(row->key))
        return (int32_t)((uint32_t)row->partition % (uint32_t)n_partitions);
    return partitioner_murmur2(row->key, n_partitions);
}

int outputs_sift(struct outputs *o,
                 int (*drops)(void *arg, const struct outbox_row *r, struct err *e), void *arg,
                 struct err *e)
{
    struct outputs_mark kept = {0};
    int rc = 0;

    for (size_t i = 0; i < o->n && rc >= 0; i++) {
        struct output_row r = o->rows[i];
        struct outbox_row row = outputs_row(o, &r);

        row.partition = outputs_partition(&row, o->dests[r.dest].n_partitions);
        rc = drops(arg, &row, e);
        if (rc != 0)
            continue;
        o->rows[kept.n++] = r;
        kept.bytes = r.pos + r.key_n + r.value_n + r.headers_n + r.cause_n;
    }
    outputs_undo(o, kept);
    return rc < 0 ? rc : 0;
}

static void new_batch(struct outputs *o, const struct output_dest *d, int32_t partition)
{
    if (o->n_batches == o->cap_batches) {
        o->cap_batches = o->cap_batches ? o->cap_batches * 2 : 16;
        o->batches = heap_realloc(o->batches, o->cap_batches * sizeof *o->batches);
    }
    o->batches[o->n_batches++] = (struct output_batch){
        .room = BATCH_HEADER_BYTES,
        .stored = {.topic = bytes_str(d->topic), .topic_id = d->id, .partition = partition}};
}

static bool goes_to(const struct outputs *o, const struct output_row *r, int32_t partition)
{
    struct outbox_row row = outputs_row(o, r);

    return outputs_partition(&row, o->dests[r->dest].n_partitions) == partition;
}

// Counts the row into the open batch of its partition, or starts one with it.
static void place_row(struct outputs *o, size_t i)
{
    const struct output_row *r = &o->rows[i];
    struct output_dest *d = &o->dests[r->dest];
    int64_t bytes = (int64_t)(r->key_n + r->value_n + r->headers_n) + ROW_OVERHEAD_MAX;
    int32_t partition = (int32_t)(r->spread % (uint32_t)d->n_partitions);
    struct output_slot *slot = &d->slots[partition];

    DEBUG_ASSERT(goes_to(o, r, partition));
    if (slot->rows == 0 || slot->rows >= BATCH_ROWS_MAX || slot->bytes + bytes > BATCH_BYTES_GOAL ||
        slot->bytes + bytes > d->row_bytes_max) {
        *slot = (struct output_slot){.batch = o->n_batches};
        new_batch(o, d, partition);
    }
    o->batch_of[i] = slot->batch;
    o->batches[slot->batch].end++;
    o->batches[slot->batch].room += (size_t)bytes;
    slot->rows++;
    slot->bytes += bytes;
}

// Lists the rows batch by batch, and gives each batch its part of `packed`. Before that, the `end`
// of a batch is the number of its rows.
static void order_rows(struct outputs *o)
{
    size_t first = 0, pos = o->packed.n;

    for (size_t i = 0; i < o->n_batches; i++) {
        struct output_batch *b = &o->batches[i];
        size_t n = b->end;

        b->first = b->end = first;
        first += n;
        b->pos = pos;
        pos += b->room;
    }
    buf_reserve(&o->packed, pos - o->packed.n);
    o->packed.n = pos;
    for (size_t i = 0; i < o->n; i++)
        o->order[o->batches[o->batch_of[i]].end++] = i;
}

// The row at place k of the order. Later rows and their bytes are prefetched meanwhile.
static struct outbox_row ordered_row(const struct outputs *o, size_t k)
{
    if (k + 2 * AHEAD_ROWS < o->n) {
        const struct output_row *far = &o->rows[o->order[k + 2 * AHEAD_ROWS]];
        const struct output_row *near = &o->rows[o->order[k + AHEAD_ROWS]];
        const uint8_t *p = o->bytes.p + near->pos;
        size_t n = near->key_n + near->value_n + near->headers_n + near->cause_n;

        __builtin_prefetch(far);
        __builtin_prefetch(&far->value_n);
        for (size_t at = 0; at < n && at < AHEAD_BYTES; at += CACHE_LINE_BYTES)
            __builtin_prefetch(p + at);
        __builtin_prefetch(p + n);
    }
    return outputs_row(o, &o->rows[o->order[k]]);
}

// Gives the batches their sequences before any is written, so that no read waits for a deferred
// write. Also resets all slots for the next step, even after an error.
static int number_batches(struct outputs *o, struct store *s, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; i < o->n_batches; i++) {
        struct outbox_batch *b = &o->batches[i].stored;
        const struct output_row *row = &o->rows[o->order[o->batches[i].first]];
        struct output_slot *slot = &o->dests[row->dest].slots[b->partition];

        if (slot->rows == 0) { // an earlier batch has reset it
            const struct output_batch *earlier = &o->batches[slot->batch];

            b->seq = earlier->stored.seq + (int64_t)(earlier->end - earlier->first) - 1;
            b->batch_no = earlier->stored.batch_no;
        } else if (rc == 0) {
            rc = s->ops->outbox_last(s, b->topic_id, b->partition, &b->seq, &b->batch_no, e);
        }
        b->seq++;
        b->batch_no++;
        *slot = (struct output_slot){.batch = i};
    }
    return rc;
}

// The packing of one batch.
struct packing {
    struct pool_task task;
    const struct outputs *outputs;
    struct output_batch *batch;
    struct packer *packer;
    int64_t producer_id;
    bool is_packed;
};

static int pack_batch(struct packing *x, struct err *e)
{
    const struct outputs *o = x->outputs;
    struct outbox_batch *b = &x->batch->stored;

    packer_reset(x->packer);
    for (size_t k = x->batch->first; k < x->batch->end; k++) {
        struct outbox_row row = ordered_row(o, k);
        packer_add(x->packer, &row);
    }
    int rc = packer_finish(x->packer, x->producer_id, b, e);
    if (rc != 0)
        return rc;
    ASSERT(b->bytes.n <= x->batch->room);
    memcpy(o->packed.p + x->batch->pos, b->bytes.p, b->bytes.n);
    x->is_packed = true;
    return 0;
}

// After an error the batch is not packed, so store_batch tries again and reports it.
static void pack_task(struct pool_task *t, int worker)
{
    (void)worker;
    (void)pack_batch(container_of(t, struct packing, task), NULL);
}

static int store_batch(struct packing *x, struct store *s, struct err *e)
{
    struct outbox_batch *b = &x->batch->stored;
    int rc = x->is_packed ? 0 : pack_batch(x, e);

    if (rc == 0)
        rc = s->ops->outbox_add(s, b, e);
    b->bytes.p = NULL;
    b->places = BYTES_NULL;
    return rc;
}

// Returns when no worker has the packing at `i`. Until then the job's thread packs the later ones.
static void reclaim_packing(struct packing *ring, size_t n, size_t i)
{
    struct pool_task *t = &ring[i].task;

    (void)worker_pool_cancel(t);
    for (size_t k = 1; k < n && !worker_pool_is_idle(t); k++)
        if (worker_pool_cancel(&ring[(i + k) % n].task))
            pack_task(&ring[(i + k) % n].task, 0);
    worker_pool_wait(t);
}

static int write_batches(struct outputs *o, struct store *s, enum job_scouting pool, struct err *e)
{
    size_t n = pool == SCOUT_NEVER ? 1 : (size_t)min_i64(2 * worker_pool_size() + 2, PACKINGS_MAX);
    struct packer more[PACKINGS_MAX];
    struct packing ring[PACKINGS_MAX];
    size_t begun = 0;
    int rc = 0;

    for (size_t i = 1; i < n; i++)
        packer_init(&more[i]);
    for (size_t i = 0; i < o->n_batches && rc == 0; i++) {
        for (; begun < i + n && begun < o->n_batches; begun++) {
            struct packing *x = &ring[begun % n];

            *x = (struct packing){.task.run = pack_task,
                                  .outputs = o,
                                  .batch = &o->batches[begun],
                                  .packer = x == ring ? &o->packer : &more[x - ring],
                                  .producer_id = s->producer_id};
            if (pool == SCOUT_ALWAYS || (n > 1 && x->batch->room >= POOL_BATCH_BYTES_MIN))
                (void)worker_pool_submit(&x->task, true);
        }
        if (pool == SCOUT_ALWAYS)
            worker_pool_wait(&ring[i % n].task);
        reclaim_packing(ring, begun < n ? begun : n, i % n);
        rc = store_batch(&ring[i % n], s, e);
    }
    for (size_t i = 0; i < n; i++) {
        if (i < begun && !worker_pool_cancel(&ring[i].task))
            worker_pool_wait(&ring[i].task);
        if (i > 0)
            packer_deinit(&more[i]);
    }
    return rc;
}

int outputs_write(struct outputs *o, struct store *s, enum job_scouting pool, struct err *e)
{
    ASSERT(o->n_batches == 0 && o->n_sealed == 0);
    for (size_t i = 0; i < o->n; i++)
        place_row(o, i);
    order_rows(o);
    if (pool == SCOUT_IF_FREE && o->bytes.n < POOL_STEP_BYTES_MIN)
        pool = SCOUT_NEVER;

    int rc = number_batches(o, s, e);
    if (rc == 0)
        rc = write_batches(o, s, pool, e);
    DEBUG_ASSERT(outputs_are_sound(o));
    return rc;
}

static size_t held_batches(const struct outputs *o)
{
    return o->committed ? o->n_batches : o->n_sealed;
}

bool outputs_hold(const struct outputs *o, int64_t after)
{
    return held_batches(o) > 0 && after >= o->batches[0].stored.id - 1;
}

static size_t first_batch_after(const struct outputs *o, int64_t id)
{
    size_t low = 0, high = held_batches(o);

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (o->batches[middle].stored.id > id)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

int outputs_scan(const struct outputs *o, int64_t after, int max,
                 int (*each)(void *arg, const struct outbox_batch *b), void *arg)
{
    int rc = 0;

    for (size_t i = first_batch_after(o, after); i < held_batches(o) && max > 0 && rc == 0; i++) {
        struct outbox_batch b = o->batches[i].stored;

        b.bytes.p = o->packed.p + o->batches[i].pos;
        max -= b.n;
        rc = each(arg, &b);
    }
    return rc;
}

void outputs_begin(struct outputs *o)
{
    for (int i = 0; i < o->n_dests; i++)
        look_up_limit(o, &o->dests[i]);
    o->n = o->n_batches = 0;
    o->bytes.n = o->packed.n = 0;
    o->n_spilled = 0;
    o->committed = false;
}

void outputs_spilled(struct outputs *o)
{
    if (o->n_spilled == 0 && o->n_batches > 0)
        o->first_spilled = o->batches[0].stored.id;
    o->n_spilled += (int64_t)o->n;
    o->n = o->n_batches = 0;
    o->bytes.n = o->packed.n = 0;
}

void outputs_committed(struct outputs *o)
{
    o->committed = true;
    routed_topics_end_step(o, true);
    DEBUG_ASSERT(outputs_are_sound(o));
}

void outputs_aborted(struct outputs *o)
{
    routed_topics_end_step(o, false);
    outputs_begin(o);
}
