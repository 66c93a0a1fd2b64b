// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/kafka/send_queue.h"

#include "runtime/base/array.h"
#include "runtime/base/memory_budget.h"
#include "runtime/base/minmax.h"

enum { BACKOFF_FIRST_MS = 1000, BACKOFF_MAX_MS = 30 * 1000, GOAL_MIN = 64 << 10 };
// Ids that leat invents for topics are version 8 UUIDs, so they differ from Kafka's (version 4).
enum { VERSION_BYTE = 6, VERSION_SYNTHETIC = 8 };

// --- targets ---

static bool is_synthetic(struct uuid id)
{
    return id.b[VERSION_BYTE] >> 4 == VERSION_SYNTHETIC;
}

static struct uuid synthetic_id(void)
{
    struct uuid id = uuid_random();

    id.b[VERSION_BYTE] = VERSION_SYNTHETIC << 4;
    return id;
}

struct target *send_queue_target(const struct send_queue *b, struct uuid id)
{
    for (size_t i = 0; i < b->n_targets; i++)
        if (uuid_eq(b->targets[i]->id, id))
            return b->targets[i];
    return NULL;
}

static struct target *add_target(struct send_queue *b, const char *name, struct uuid id)
{
    struct target *t = heap_zalloc(sizeof *t);

    t->name = heap_strdup(name);
    t->id = id;
    if (!is_synthetic(id))
        t->seen = id;
    ARRAY_PUSH(b->targets, b->n_targets, b->targets_cap, t);
    return t;
}

static void widen(struct send_queue *b, struct target *t, int32_t n_partitions)
{
    while (t->n_queues < (size_t)n_partitions) {
        struct partition_queue *l = heap_zalloc(sizeof *l);

        l->target = t;
        l->partition = (int32_t)t->n_queues;
        list_init(&l->batches);
        ARRAY_PUSH(t->queues, t->n_queues, t->queues_cap, l);
        b->n_queues++;
    }
}

void send_queue_init(struct send_queue *b, const struct publisher_mark *marks, size_t n_marks)
{
    *b = (struct send_queue){.goal = SHIPMENT_BYTES_GOAL};
    for (size_t i = 0; i < n_marks; i++) {
        const struct publisher_mark *m = &marks[i];
        struct target *t = send_queue_target(b, m->id);

        if (t == NULL)
            t = add_target(b, m->topic, m->id);
        widen(b, t, m->partition + 1);
        struct partition_queue *l = t->queues[m->partition];
        l->published.rows = l->taken.rows = l->appended = m->published;
        l->made = m->made;
    }
}

void send_queue_deinit(struct send_queue *b)
{
    b->n_shipment = 0;
    for (size_t i = 0; i < b->n_targets; i++) {
        struct target *t = b->targets[i];

        for (size_t k = 0; k < t->n_queues; k++) {
            send_queue_published(b, t->queues[k],
                                 (struct batch_position){.rows = t->queues[k]->made});
            heap_free(t->queues[k]);
        }
        heap_free(t->queues);
        heap_free(t->name);
        heap_free(t);
    }
    ASSERT(b->bytes == 0);
    heap_free(b->targets);
    heap_free(b->shipment);
}

// Returns whether the metadata `now` can describe the same topic as `t`, not a recreated one.
// Without topic ids, only a lower partition count shows that the topic was recreated.
static bool may_match(const struct target *t, const struct publisher_topic *now)
{
    if (!uuid_is_zero(t->seen) && !uuid_is_zero(now->id))
        return uuid_eq(t->seen, now->id);
    return t->n_queues <= (size_t)now->n_partitions;
}

bool send_queue_is_wider(const struct send_queue *b, const char *name, struct publisher_topic now)
{
    for (size_t i = 0; i < b->n_targets; i++)
        if (strcmp(b->targets[i]->name, name) == 0 &&
            b->targets[i]->n_queues > (size_t)now.n_partitions)
            return true;
    return false;
}

bool target_has_batches(const struct target *t)
{
    for (size_t k = 0; k < t->n_queues; k++)
        if (t->queues[k]->bytes > 0)
            return true;
    return false;
}

void target_compare(struct target *t, const struct publisher_topic *now)
{
    if (t->state == TARGET_REPLACED)
        return;
    t->state = now == NULL ? TARGET_ABSENT : may_match(t, now) ? TARGET_PRESENT : TARGET_OTHER;
    if (t->state == TARGET_PRESENT && uuid_is_zero(t->seen))
        t->seen = now->id;
}

static bool has_rows_in_file(const struct target *t)
{
    for (size_t k = 0; k < t->n_queues; k++)
        if (t->queues[k]->appended < t->queues[k]->made)
            return true;
    return false;
}

struct target *send_queue_bind(struct send_queue *b, const char *name, struct publisher_topic now,
                               bool rebind)
{
    struct target *chosen = NULL;

    for (size_t i = 0; i < b->n_targets; i++) {
        struct target *t = b->targets[i];

        if (strcmp(t->name, name) != 0)
            continue;
        t->state = TARGET_REPLACED;
        if (!rebind && may_match(t, &now) && (chosen == NULL || has_rows_in_file(t)))
            chosen = t;
    }
    if (chosen == NULL) {
        bool usable = !uuid_is_zero(now.id) && send_queue_target(b, now.id) == NULL;
        chosen = add_target(b, name, usable ? now.id : synthetic_id());
    }
    widen(b, chosen, now.n_partitions);
    chosen->state = TARGET_PRESENT;
    target_compare(chosen, &now);
    return chosen;
}

// --- queueing ---

// Each queue has a reserved share of the memory, so that a stuck queue does not block the others.
static bool has_room(const struct send_queue *b, const struct partition_queue *l)
{
    size_t limit = (size_t)min_i64(memory_budget_per_job() / 8, SHIPMENT_BYTES_GOAL);

    return b->bytes < limit || l->bytes <= limit / b->n_queues;
}

// Returns whether a batch replayed after a restart differs from the one that was published before.
static bool diverges(const struct partition_queue *l, struct batch_position end)
{
    return l->published.check != 0 && l->appended < l->published.rows &&
           end.rows >= l->published.rows &&
           (end.rows != l->published.rows || end.check != l->published.check);
}

int send_queue_append(struct send_queue *b, struct partition_queue *l, struct bytes batch,
                      int64_t *end, struct err *e)
{
    struct batch_header h;
    int rc = batch_read(batch, &h, e);

    if (rc != 0)
        return rc;
    ASSERT(h.base_sequence == (l->appended & INT32_MAX));
    struct batch_position after = {l->appended + h.n_records, h.crc};
    if (diverges(l, after))
        return LEAT_EFORK;
    if (after.rows > l->published.rows) {
        if (!has_room(b, l))
            return LEAT_EAGAIN;
        struct queued_batch *p = heap_alloc(sizeof *p + batch.n);
        *p = (struct queued_batch){.queue = l, .first = l->appended, .end = after, .n = batch.n};
        memcpy(p->batch, batch.p, batch.n);
        list_push(&l->batches, &p->link);
        l->bytes += batch.n;
        b->bytes += batch.n;
    }
    *end = l->appended = after.rows;
    l->made = max_i64(l->made, l->appended);
    return 0;
}

void send_queue_published(struct send_queue *b, struct partition_queue *l,
                          struct batch_position pos)
{
    ASSERT(b->n_shipment == 0 && l->published.rows <= pos.rows && pos.rows <= l->made);
    l->published = l->taken = pos;
    for (struct link *at = l->batches.next; at != &l->batches;) {
        struct queued_batch *p = container_of(at, struct queued_batch, link);

        if (p->end.rows > pos.rows)
            break;
        at = at->next;
        list_remove(&p->link);
        l->bytes -= p->n;
        b->bytes -= p->n;
        heap_free(p);
    }
}

// --- shipments ---

static bool is_failing(const struct partition_queue *l)
{
    return l->suspect || l->rejection != 0;
}

static int64_t queue_due(const struct partition_queue *l)
{
    return list_empty(&l->batches) || l->target->state != TARGET_PRESENT ? INT64_MAX : l->retry_at;
}

int64_t send_queue_due(const struct send_queue *b)
{
    int64_t at = INT64_MAX;

    for (size_t i = 0; i < b->n_targets; i++)
        for (size_t k = 0; k < b->targets[i]->n_queues; k++)
            at = min_i64(at, queue_due(b->targets[i]->queues[k]));
    return at;
}

struct load {
    int64_t rows;
    size_t bytes;
};

static void take_next(struct send_queue *b, struct partition_queue *l, struct load *load)
{
    if (l->last_taken->next == &l->batches)
        return;
    l->last_taken = l->last_taken->next;
    struct queued_batch *p = container_of(l->last_taken, struct queued_batch, link);
    l->taken = p->end;
    ARRAY_PUSH(b->shipment, b->n_shipment, b->shipment_cap, p);
    load->rows += p->end.rows - p->first;
    load->bytes += p->n;
    b->full = load->rows >= SHIPMENT_ROWS_GOAL || load->bytes >= b->goal;
}

static struct partition_queue *queue_at(const struct send_queue *b, size_t n)
{
    struct target **t = b->targets;

    while (n >= (*t)->n_queues)
        n -= (*t++)->n_queues;
    return (*t)->queues[n];
}

// Adds the oldest batch of each partition to the next transaction, in round-robin order. `failing`
// selects the partitions whose last send failed, or else all others.
static void take_heads(struct send_queue *b, bool failing, int64_t now, struct load *load)
{
    b->last_was_failing = failing;
    for (size_t i = 0; i < b->n_queues && !b->full; i++) {
        struct partition_queue *l = queue_at(b, b->turn[failing]);

        if (failing && b->n_shipment > 0 && l->target != b->shipment[0]->queue->target)
            return;
        b->turn[failing] = (b->turn[failing] + 1) % b->n_queues;
        if (is_failing(l) != failing || queue_due(l) > now)
            continue;
        l->last_taken = &l->batches;
        take_next(b, l, load);
    }
}

bool send_queue_take(struct send_queue *b, int64_t now)
{
    struct load load = {0};

    ASSERT(b->n_shipment == 0);
    b->full = false;
    // Transactions alternate between healthy and failing partitions, so that neither starves.
    for (int kind = 0; kind < 2 && b->n_shipment == 0; kind++)
        take_heads(b, !b->last_was_failing, now, &load);
    // Fill the rest of the transaction round-robin, with one more batch per partition each time.
    for (size_t i = 0; i < b->n_shipment && !b->last_was_failing && !b->full; i++)
        take_next(b, b->shipment[i]->queue, &load);
    return b->n_shipment > 0;
}

// Sizes transactions so that each lasts between 1/8 and 1/4 of the transaction timeout.
void send_queue_pace(struct send_queue *b, int64_t took_ms, int64_t timeout_ms)
{
    size_t bytes = 0;

    for (size_t i = 0; i < b->n_shipment; i++)
        bytes += b->shipment[i]->n;
    if (took_ms > timeout_ms / 4)
        b->goal = (size_t)((int64_t)bytes * (timeout_ms / 4) / took_ms);
    else if (took_ms < timeout_ms / 8 && b->goal < 2 * bytes)
        b->goal = 2 * bytes;
    b->goal = (size_t)min_i64(max_i64((int64_t)b->goal, GOAL_MIN), SHIPMENT_BYTES_GOAL);
}

static void set_rejection(struct partition_queue *l, int rejection, int64_t now)
{
    l->rejection = rejection;
    l->backoff_ms = rejection == 0 ? 0 : l->backoff_ms == 0 ? BACKOFF_FIRST_MS : 2 * l->backoff_ms;
    l->backoff_ms = min_i64(l->backoff_ms, BACKOFF_MAX_MS);
    l->retry_at = rejection == 0 ? 0 : now + l->backoff_ms;
}

struct shipment_result {
    bool shipped, partly;
    bool suspect;  // a topic rejected records, but the error does not say which topic
    int rejection; // the Kafka error to record for each of the transaction's partitions
    int64_t now;
};

static void settle_queue(struct send_queue *b, struct partition_queue *l,
                         const struct shipment_result *how)
{
    struct batch_position pos = how->shipped ? l->taken : l->published;

    if (how->partly && l->delivered > 0)
        pos = (struct batch_position){.rows = l->published.rows + l->delivered};
    send_queue_published(b, l, pos);
    set_rejection(l, l->reported_rejection != 0 ? l->reported_rejection : how->rejection, how->now);
    l->suspect = how->suspect;
    l->delivered = l->reported_rejection = 0;
    l->failed = false;
}

static void end_shipment(struct send_queue *b, const struct shipment_result *how)
{
    b->n_shipment = 0;
    for (size_t i = 0; i < b->n_targets; i++)
        for (size_t k = 0; k < b->targets[i]->n_queues; k++) {
            struct partition_queue *l = b->targets[i]->queues[k];

            if (l->taken.rows > l->published.rows)
                settle_queue(b, l, how);
        }
}

void send_queue_shipped(struct send_queue *b)
{
    end_shipment(b, &(struct shipment_result){.shipped = true});
}

bool send_queue_failed(struct send_queue *b, int rejection, bool partly, int64_t now)
{
    struct shipment_result how = {.partly = partly, .now = now};
    bool named = false, one_topic = true;

    if (b->n_shipment == 0)
        return false;
    for (size_t i = 0; i < b->n_shipment; i++) {
        const struct partition_queue *l = b->shipment[i]->queue;

        named = named || l->reported_rejection != 0 || l->target->state != TARGET_PRESENT;
        one_topic = one_topic && l->target == b->shipment[0]->queue->target;
    }
    if (!named && rejection != 0) {
        how.suspect = !one_topic;
        how.rejection = one_topic ? rejection : 0;
    }
    end_shipment(b, &how);
    return named || rejection != 0;
}
