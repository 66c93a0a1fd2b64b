// SPDX-License-Identifier: Apache-2.0
//
// Lock queues for parked records. Each entity (a key or a table row) has one queue per lock mode,
// in arrival order. Which queues block a new record depends on how it uses the entity:
//
//                       read lock      add lock       order lock
//   reads                   -             waits          waits
//   adds                    -               -            waits
//   writes in order         -             waits          waits
//   reads and writes      waits           waits          waits
//   needs a parent row      -               -            waits
//
// A read lock does not block a plain write, because correcting a row that a record has looked up is
// the usual way to fix that record.
//
// Resolving N records must cost N, not N squared, so nothing walks a whole list for one record. A
// release wakes only the records that name the released one as their blocker. Records are resolved
// in arrival order, so a search in a list starts where the last one has ended. Each such visit of
// a record passes the failpoint `parked_visit`, which lets a test count the work. What remains is
// one pass per step, for the status and for the state that operators retain.
//
// The column `holds` stores a parked record's locks: its rank (8 bytes, 0 for the default), then
// per entity its hash (8), modes (1), the operator's hash (8), and unless that is 0, watermark (8),
// time (8), the key's length (4) and the key. Numbers are big-endian.
#include "runtime/engine/dlq/parked_record_locks.h"

#include "runtime/base/array.h"
#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/class.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/base/random.h"

enum queue_kind {
    QUEUE_READ,
    QUEUE_ADD,
    QUEUE_ORDER,
    QUEUE_ALONE,  // failed records with this key that do not block later records
    QUEUE_WANTED, // failed records that wait for this row to be created
    QUEUES
};

enum { TOUCH_BYTES = 17, DEFERRAL_BYTES = 20 }; // sizes of a stored lock's fixed fields

struct queue {
    struct queued_lock *first, *last;
    struct queued_lock *recent; // where the last search has ended, or NULL
};

struct entity {
    uint64_t name;
    struct queue queues[QUEUES];
    size_t n;          // the number of locks in all queues of the entity
    bool is_unordered; // the watermarks in a queue may not ascend
};

struct queued_lock {
    struct lock_owner *owner;
    const struct touch *touch; // the locked entity; NULL for the parked record's own key
    struct entity *entity;
    struct queue *queue;
    struct queued_lock *prev, *next;
};

static struct entity *entity_find(const struct lock_table *lt, uint64_t name)
{
    return hashmap_get(&lt->entities, bytes_of(&name, sizeof name));
}

// Tests whether the record has arrived before `rank`, as one step of a walk.
static bool precedes(const struct lock_owner *x, struct rank rank)
{
    (void)failpoint("parked_visit");
    return rank_is_before(x->rank, rank);
}

// Returns the queue's last lock before `rank`, or NULL.
static struct queued_lock *last_before(struct queue *q, struct rank rank)
{
    struct queued_lock *lock = q->recent != NULL ? q->recent : q->first;

    if (q->first == NULL || !precedes(q->first->owner, rank))
        return NULL;
    if (precedes(q->last->owner, rank))
        return q->last;
    while (!precedes(lock->owner, rank))
        lock = lock->prev;
    while (precedes(lock->next->owner, rank))
        lock = lock->next;
    return q->recent = lock;
}

// Returns the watermark after which the lock postpones timers or windows.
static int64_t defers_after(const struct queued_lock *lock)
{
    return lock->touch != NULL && lock->touch->op != 0 ? lock->touch->watermark : INT64_MAX;
}

void record_locks_init(struct lock_table *lt)
{
    *lt = (struct lock_table){0};
    hashmap_init(&lt->entities, random_entropy_u64());
    hashmap_init(&lt->by_id, random_entropy_u64());
}

void record_locks_deinit(struct lock_table *lt)
{
    while (lt->first != NULL)
        record_locks_remove(lt, lt->first);
    ASSERT(lt->entities.n == 0 && lt->by_id.n == 0);
    hashmap_deinit(&lt->entities);
    hashmap_deinit(&lt->by_id);
}

uint64_t record_locks_operator(struct bytes id)
{
    return bytes_hash(id, 1) | 1;
}

uint64_t record_locks_own(struct bytes entry, struct bytes key)
{
    return bytes_is_null(key) ? 0 : bytes_hash(key, ~bytes_hash(entry, 0)) | 1;
}

// --- the stored form ---

void record_locks_encode(int64_t rank, const struct touches *t, struct buf *out)
{
    if (rank != 0 || t->n > 0)
        buf_append_be64(out, (uint64_t)rank);
    for (const struct touch *x = t->items; x != NULL && x < t->items + t->n; x++) {
        buf_append_be64(out, x->entity);
        buf_append_byte(out, (uint8_t)x->modes);
        buf_append_be64(out, x->op);
        if (x->op == 0)
            continue;
        buf_append_be64(out, (uint64_t)x->watermark);
        buf_append_be64(out, (uint64_t)x->time);
        buf_append_be32(out, (uint32_t)x->key.n);
        buf_append_bytes(out, x->key);
    }
}

int64_t record_locks_decode(struct bytes encoded, struct touches *out)
{
    for (size_t at = 8; at + TOUCH_BYTES <= encoded.n;) {
        const uint8_t *p = encoded.p + at;
        struct touch x = {.entity = load_be64(p), .modes = p[8], .op = load_be64(p + 9)};

        at += TOUCH_BYTES;
        if (x.op != 0) {
            p += TOUCH_BYTES;
            at += DEFERRAL_BYTES;
            if (at > encoded.n || load_be32(p + 16) > encoded.n - at)
                break;
            x.watermark = (int64_t)load_be64(p);
            x.time = (int64_t)load_be64(p + 8);
            x.key = bytes_of(encoded.p + at, load_be32(p + 16));
            at += x.key.n;
        }
        ARRAY_PUSH(out->items, out->n, out->cap, x);
    }
    return encoded.n >= 8 ? (int64_t)load_be64(encoded.p) : 0;
}

void record_locks_unite(struct touches *own, struct bytes encoded)
{
    struct touches others = {0};

    (void)record_locks_decode(encoded, &others);
    for (const struct touch *x = others.items; x != NULL && x < others.items + others.n; x++) {
        size_t i = 0;

        if (x->modes == TOUCH_ABSENT || x->entity % 2 == 0) // a mark, and no lock
            continue;
        while (i < own->n && own->items[i].entity != x->entity)
            i++;
        if (i == own->n)
            ARRAY_PUSH(own->items, own->n, own->cap, *x);
        else if (own->items[i].op == 0 && x->op != 0)
            own->items[i] = *x;
        else if (x->op != 0 && x->watermark > own->items[i].watermark)
            own->items[i].watermark = x->watermark;
    }
    heap_free(others.items);
}

// --- waking ---

static void move_to(struct lock_owner *x, struct ordered_set *set)
{
    if (x->set != NULL)
        ordered_set_remove(x->set, &x->node);
    if ((x->set = set) != NULL)
        ordered_set_add(set, &x->node, bytes_of(x->order, sizeof x->order));
}

static struct lock_owner *first_of(const struct ordered_set *set)
{
    struct ordered_node *node = ordered_set_after(set, BYTES_NULL);

    return node != NULL ? container_of(node, struct lock_owner, node) : NULL;
}

void record_locks_wake(struct lock_table *lt, struct lock_owner *x)
{
    (void)failpoint("parked_visit");
    if (record_locks_find(lt, x->rank.id) == x) // one that is being replaced has the same key
        move_to(x, &lt->awake);
}

void record_locks_sleep(struct lock_table *lt, struct lock_owner *x)
{
    struct lock_owner *by =
        x->state == PARKED_SEQUENCE ? record_locks_find(lt, x->waits_for) : NULL;

    move_to(x, by != NULL ? &by->waiters : NULL);
}

struct lock_owner *record_locks_first_awake(const struct lock_table *lt)
{
    return first_of(&lt->awake);
}

// Wakes the later users of a row that `x` is the first to miss: its creator inherits x's rank.
static void wake_creators(struct lock_table *lt, const struct lock_owner *x,
                          const struct entity *en)
{
    for (int kind = QUEUE_READ; kind <= QUEUE_ORDER; kind++)
        for (const struct queued_lock *lock = en->queues[kind].last;
             lock != NULL && precedes(x, lock->owner->rank); lock = lock->prev)
            record_locks_wake(lt, lock->owner);
}

// --- lock owners ---

static void enqueue(struct lock_table *lt, struct lock_owner *x, const struct touch *t,
                    enum queue_kind kind)
{
    uint64_t name = t != NULL ? t->entity : x->own;
    struct entity *en = entity_find(lt, name);
    struct queued_lock *lock = &x->locks[x->n_locks++], *prev;
    struct queue *q;

    if (en == NULL) {
        en = heap_zalloc(sizeof *en);
        en->name = name;
        (void)hashmap_put(&lt->entities, bytes_of(&name, sizeof name), en);
    }
    q = &en->queues[kind];
    prev = last_before(q, x->rank);
    *lock = (struct queued_lock){x, t, en, q, prev, prev != NULL ? prev->next : q->first};
    *(lock->prev != NULL ? &lock->prev->next : &q->first) = lock;
    *(lock->next != NULL ? &lock->next->prev : &q->last) = lock;
    // Invariant 5 (jobs/dlq/dlq.h): conflict checks read only the head of a queue.
    ASSERT(prev == NULL || rank_is_before(prev->owner->rank, x->rank));
    ASSERT(lock->next == NULL || !rank_is_before(lock->next->owner->rank, x->rank));
    en->n++;
    en->is_unordered |= (prev != NULL && defers_after(prev) > defers_after(lock)) ||
                        (lock->next != NULL && defers_after(lock) > defers_after(lock->next));
    if (kind == QUEUE_WANTED && prev == NULL)
        wake_creators(lt, x, en);
}

static enum queue_kind queue_of(unsigned modes)
{
    if ((modes & TOUCH_ORDER) || ((modes & TOUCH_ADD) && (modes & TOUCH_READ)))
        return QUEUE_ORDER;
    return modes & TOUCH_ADD ? QUEUE_ADD : QUEUE_READ;
}

static void enqueue_all(struct lock_table *lt, struct lock_owner *x, bool misses)
{
    bool passed = lock_owner_is_bypassed(x); // if so, only readers of its row version are blocked

    x->locks = heap_alloc((2 * x->touches.n + 1) * sizeof *x->locks);
    if (x->own != 0)
        enqueue(lt, x, NULL, x->is_blocking && !passed ? QUEUE_ORDER : QUEUE_ALONE);
    for (size_t i = 0; i < x->touches.n; i++) {
        const struct touch *t = &x->touches.items[i];

        // TOUCH_ABSENT alone is no lock: it only notes that the row was missing.
        if (x->is_blocking && t->modes != TOUCH_ABSENT &&
            (!passed || queue_of(t->modes) == QUEUE_ADD))
            enqueue(lt, x, t, queue_of(t->modes));
        if (t->modes & (misses ? TOUCH_ABSENT : TOUCH_NEEDED))
            enqueue(lt, x, t, QUEUE_WANTED);
    }
}

static bool is_complete(const struct lock_owner *x)
{
    size_t n = 0;

    while (n < x->touches.n && x->touches.items[n].modes != TOUCH_ABSENT)
        n++;
    return x->is_blocking && !lock_owner_is_bypassed(x) && n + 1 == x->touches.n &&
           x->touches.items[n].entity == COMPLETE_MARK.entity;
}

struct lock_owner *record_locks_add(struct lock_table *lt, const struct parked_row *row,
                                    bool is_blocking)
{
    struct lock_owner *x = heap_alloc(sizeof *x);
    struct lock_owner *replaced = hashmap_put(&lt->by_id, bytes_of(&row->id, sizeof row->id), x);

    *x = (struct lock_owner){.state = row->state,
                             .is_blocking = is_blocking && row->state != PARKED_SKIPPED,
                             .waits_for = row->waits_for,
                             .own = record_locks_own(row->entry, row->key),
                             .prev = replaced != NULL ? replaced : lt->recent};
    if (row->locks.n > 0)
        buf_append_bytes(&x->encoded, row->locks);
    x->rank = (struct rank){record_locks_decode(buf_bytes(&x->encoded), &x->touches), row->id};
    if (x->rank.major == 0)
        x->rank.major = 2 * row->id;
    store_be64(x->order, (uint64_t)x->rank.major);
    store_be64(x->order + 8, (uint64_t)x->rank.id);
    if (replaced != NULL)
        move_to(replaced, NULL);
    else if (lt->last != NULL && precedes(lt->last, x->rank))
        x->prev = lt->last;
    while (x->prev != NULL && precedes(x, x->prev->rank))
        x->prev = x->prev->prev;
    x->next = x->prev != NULL ? x->prev->next : lt->first;
    for (; x->next != NULL && precedes(x->next, x->rank); x->next = x->next->next)
        x->prev = x->next;
    lt->recent = x->prev != lt->last ? x : lt->recent;
    *(x->prev != NULL ? &x->prev->next : &lt->first) = x;
    *(x->next != NULL ? &x->next->prev : &lt->last) = x;
    if (row->state != PARKED_SKIPPED)
        enqueue_all(lt, x, row->class == LEAT_EMISSING);
    x->is_complete = is_complete(x);
    lt->n_complete += x->is_complete;
    record_locks_sleep(lt, x);
    return x;
}

void record_locks_release(struct lock_table *lt, struct lock_owner *x)
{
    for (; x->n_locks > 0; x->n_locks--) {
        struct queued_lock *lock = &x->locks[x->n_locks - 1];
        struct entity *en = lock->entity;

        *(lock->prev != NULL ? &lock->prev->next : &lock->queue->first) = lock->next;
        *(lock->next != NULL ? &lock->next->prev : &lock->queue->last) = lock->prev;
        if (lock->queue->recent == lock)
            lock->queue->recent = lock->prev;
        if (--en->n == 0)
            heap_free(hashmap_remove(&lt->entities, bytes_of(&en->name, sizeof en->name)));
    }
    lt->n_complete -= x->is_complete;
    x->is_blocking = x->is_complete = false;
    for (struct lock_owner *y; (y = first_of(&x->waiters)) != NULL;)
        move_to(y, &lt->awake);
    for (struct lock_owner *y = lt->first; fail_switch("release_wakes_all") && y != NULL;
         y = y->next)
        record_locks_wake(lt, y);
    if (x->state == PARKED_SKIPPED)
        record_locks_wake(lt, x);
}

void record_locks_remove(struct lock_table *lt, struct lock_owner *x)
{
    record_locks_release(lt, x);
    move_to(x, NULL);
    if (lt->recent == x)
        lt->recent = x->prev;
    if (record_locks_find(lt, x->rank.id) == x)
        (void)hashmap_remove(&lt->by_id, bytes_of(&x->rank.id, sizeof x->rank.id));
    *(x->prev != NULL ? &x->prev->next : &lt->first) = x->next;
    *(x->next != NULL ? &x->next->prev : &lt->last) = x->prev;
    buf_deinit(&x->encoded);
    heap_free(x->touches.items);
    heap_free(x->locks);
    heap_free(x);
}

struct lock_owner *record_locks_find(const struct lock_table *lt, int64_t id)
{
    return hashmap_get(&lt->by_id, bytes_of(&id, sizeof id));
}

bool record_locks_have(const struct lock_table *lt, uint64_t entity)
{
    return entity_find(lt, entity) != NULL;
}

bool record_locks_want(const struct lock_table *lt, uint64_t entity)
{
    const struct entity *en = entity_find(lt, entity);

    return en != NULL && en->queues[QUEUE_WANTED].first != NULL;
}

// --- conflicts ---

struct rank record_locks_effective_rank(const struct lock_table *lt, const struct lock_request *q)
{
    struct rank rank = q->rank;

    for (size_t i = 0; i < q->touches->n; i++) {
        const struct touch *t = &q->touches->items[i];
        const struct entity *en = t->modes & TOUCH_CREATES ? entity_find(lt, t->entity) : NULL;
        const struct queued_lock *wanted = en != NULL ? en->queues[QUEUE_WANTED].first : NULL;

        if (wanted != NULL && rank_is_before(wanted->owner->rank, rank))
            rank = wanted->owner->rank;
    }
    return rank;
}

struct search {
    bool latest;              // find the last blocker in arrival order, not just any
    struct lock_owner *found; // the blocker found so far, or NULL
};

static void search_queue(struct search *s, struct queue *q, struct rank rank)
{
    const struct queued_lock *lock = s->latest ? last_before(q, rank) : q->first;

    if (lock == NULL || !precedes(lock->owner, rank))
        return;
    if (s->found == NULL || rank_is_before(s->found->rank, lock->owner->rank))
        s->found = lock->owner;
}

static void search_entity(struct search *s, struct entity *en, unsigned modes, struct rank rank)
{
    if (en == NULL)
        return;
    search_queue(s, &en->queues[QUEUE_ORDER], rank);
    if (modes & (TOUCH_READ | TOUCH_ORDER))
        search_queue(s, &en->queues[QUEUE_ADD], rank);
    if (queue_of(modes) == QUEUE_ORDER && (modes & TOUCH_READ))
        search_queue(s, &en->queues[QUEUE_READ], rank);
}

static struct lock_owner *search(const struct lock_table *lt, const struct lock_request *q,
                                 bool latest)
{
    struct search s = {.latest = latest};
    struct rank rank = record_locks_effective_rank(lt, q);

    if (q->own != 0)
        search_entity(&s, entity_find(lt, q->own), TOUCH_ORDER, q->rank);
    for (size_t i = 0; i < q->touches->n && (latest || s.found == NULL); i++) {
        const struct touch *t = &q->touches->items[i];

        if (t->lock != LOCK_NONE)
            search_entity(&s, entity_find(lt, t->entity), t->modes, rank);
    }
    // Invariant 6 (jobs/dlq/dlq.h).
    ASSERT(s.found == NULL || (s.found->is_blocking && rank_is_before(s.found->rank, q->rank)));
    return s.found;
}

bool record_locks_block(const struct lock_table *lt, const struct lock_request *q)
{
    return search(lt, q, false) != NULL;
}

struct lock_owner *record_locks_blocker(const struct lock_table *lt, const struct lock_request *q)
{
    return search(lt, q, true);
}

// The watermark at a record's arrival is stored only where it postpones timers or windows.
static bool may_be_before(const struct queue *q, int64_t due)
{
    const struct touches *all = q->first != NULL ? &q->first->owner->touches : NULL;

    for (size_t i = 0; all != NULL && i < all->n; i++)
        if (all->items[i].op != 0)
            return all->items[i].watermark < due;
    return all != NULL;
}

bool record_locks_may_precede(const struct lock_table *lt, const struct touch *use, int64_t time)
{
    const struct entity *en = entity_find(lt, use->entity);
    enum queue_kind own = queue_of(use->modes);

    for (enum queue_kind kind = QUEUE_READ; en != NULL && kind <= QUEUE_ORDER; kind++)
        if ((kind != own || kind == QUEUE_ORDER) && may_be_before(&en->queues[kind], time))
            return true;
    return false;
}

int64_t record_locks_worst_blocker(struct lock_table *lt, int64_t *keys)
{
    const struct lock_owner *worst = NULL;

    for (struct lock_owner *x = lt->first; x != NULL; x = x->next) {
        const struct lock_owner *by =
            x->state == PARKED_SEQUENCE ? record_locks_find(lt, x->waits_for) : NULL;
        bool has_failed = x->state != PARKED_SEQUENCE && x->is_blocking;

        x->blocked_keys = 0;
        x->cause = has_failed ? x : NULL;
        if (by == NULL || !rank_is_before(by->rank, x->rank) || by->cause == NULL)
            continue;
        x->cause = by->cause;
        if (x->own != 0 && (x->n_locks == 0 || x->locks[0].prev != NULL))
            continue; // an earlier record has the same key
        x->cause->blocked_keys++;
        if (worst == NULL || x->cause->blocked_keys > worst->blocked_keys)
            worst = x->cause;
    }
    *keys = worst != NULL ? worst->blocked_keys : 0;
    return worst != NULL ? worst->rank.id : 0;
}

struct lock_owner *record_locks_next_failed(const struct lock_table *lt, uint64_t own,
                                            int64_t after)
{
    const struct entity *en = entity_find(lt, own);
    struct lock_owner *found = NULL;

    for (int kind = QUEUE_ORDER; en != NULL && kind <= QUEUE_ALONE; kind++)
        for (const struct queued_lock *lock = en->queues[kind].first; lock != NULL;
             lock = lock->next) {
            struct lock_owner *x = lock->owner;

            if (x->state != PARKED_SEQUENCE && x->rank.id > after &&
                (found == NULL || x->rank.id < found->rank.id))
                found = x;
        }
    return found;
}

bool record_locks_defer(const struct lock_table *lt, uint64_t entity, int64_t due, int64_t end)
{
    const struct entity *en = entity_find(lt, entity);

    for (int kind = QUEUE_ADD; en != NULL && kind <= QUEUE_ORDER; kind++)
        for (const struct queued_lock *lock = en->queues[kind].first; lock != NULL;
             lock = lock->next) {
            (void)failpoint("parked_visit");
            if (defers_after(lock) < due && lock->touch->time < end)
                return true;
            if (defers_after(lock) >= due && !en->is_unordered)
                break;
        }
    return false;
}

bool record_locks_apply(const struct plan_errors *s, const struct parked_row *row)
{
    if (bytes_eq_str(row->entry, COMMANDS_ENTRY)) // a retry is a new decision
        return row->state == PARKED_SEQUENCE;
    return row->class == 0 || bytes_eq_str(row->entry, EVENTS_ENTRY) ||
           (s->park == PARK_KEY && (s->park_all || !class_is_unreadable(row->class)));
}
