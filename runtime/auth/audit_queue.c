// SPDX-License-Identifier: Apache-2.0
#include "runtime/auth/audit_queue.h"

#include <pthread.h>

#include "runtime/base/failpoint.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/keyed_hash.h"
#include "runtime/base/list.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"

enum {
    // Limit NAME_BYTES_MAX (Security, bytes): Length after which a name in an audit record is
    // truncated. Every topic name fits. Control characters and invalid UTF-8 become U+FFFD.
    NAME_BYTES_MAX = 256,
    // Limit TEXT_BYTES_MAX (Security, bytes): Length after which `detail` and `reason` of an audit
    // record are truncated.
    TEXT_BYTES_MAX = 512,
    CALLER_BUCKETS = 1024,
    NO_BUCKET = -1,
    REPLACEMENT_CHARACTER = 0xfffd,
};

struct queued {
    struct link link;
    int64_t time_ms;
    bool is_change;
    size_t n;
    uint8_t json[];
};

// The fields of a record, as JSON without braces. The first `n_key` bytes identify equal refusals.
struct fields {
    struct buf json;
    size_t n_key;
};

struct window {
    struct link link;
    struct fields fields; // the fields of the first refusal
    int64_t end_ms;       // the end of the minute, on the monotonic clock
    int64_t count;        // the refusals since the last record
    int64_t last_ms;      // the time of the last of them
    int bucket;           // the index into audit.names, or NO_BUCKET without a resource
};

struct audit {
    struct clock *clock;
    uint64_t seed;
    struct wakeup wakeup;
    pthread_mutex_t lock; // guards the fields below; never held during I/O
    struct link queue;
    size_t n_queued;
    struct link windows; // the open windows, in the order of their ends
    struct hashmap by_key;
    uint8_t names[CALLER_BUCKETS]; // the open windows with a resource, by the hash of the caller
    int64_t lost, lost_reported;
    int64_t lost_next_ms; // the earliest time for the next record of lost events
};

static bool audit_is_sound(const struct audit *a)
{
    return a->n_queued <= AUDIT_QUEUE_MAX && (a->n_queued == 0) == list_empty(&a->queue) &&
           a->by_key.n <= AUDIT_WINDOWS_MAX && (a->by_key.n == 0) == list_empty(&a->windows) &&
           a->lost_reported <= a->lost;
}

// --- records ---

// Writes at most `max` bytes of untrusted text. Control characters and invalid UTF-8 are replaced.
static void put_clean(struct buf *out, const char *name, struct bytes text, size_t max)
{
    uint8_t clean[TEXT_BYTES_MAX + 8];
    size_t n = 0, at = 0;

    ASSERT(max <= TEXT_BYTES_MAX);
    while (at < text.n && n < max) {
        uint32_t c = bytes_utf8_next(text, &at);
        bool is_text = c != BYTES_NO_CHARACTER && c >= ' ' && (c < 0x7f || c >= 0xa0);

        n += bytes_utf8_put(is_text ? c : REPLACEMENT_CHARACTER, clean + n);
    }
    if (at < text.n)
        n += bytes_utf8_put(0x2026, clean + n); // an ellipsis
    json_put_bytes(out, name, bytes_is_null(text) ? BYTES_NULL : bytes_of(clean, n));
}

static struct fields fields_of(const char *verdict, const struct audit_event *event)
{
    static const char *const via[] = {[AUDIT_VIA_KAFKA] = "kafka",
                                      [AUDIT_VIA_HTTP] = "http",
                                      [AUDIT_VIA_REGISTRY] = "registry",
                                      [AUDIT_VIA_SERVER] = "server"};
    struct fields f = {.json = BUF_EMPTY};

    json_put_text(&f.json, "verdict", verdict);
    json_put_text(&f.json, "via", via[event->via]);
    put_clean(&f.json, "address", bytes_str(event->address), NAME_BYTES_MAX);
    put_clean(&f.json, "operation", bytes_str(event->operation), NAME_BYTES_MAX);
    put_clean(&f.json, "principal", bytes_str(event->principal), NAME_BYTES_MAX);
    put_clean(&f.json, "resource_type", bytes_str(event->resource_type), NAME_BYTES_MAX);
    put_clean(&f.json, "resource", event->resource, NAME_BYTES_MAX);
    f.n_key = f.json.n;
    put_clean(&f.json, "detail", bytes_str(event->detail), TEXT_BYTES_MAX);
    put_clean(&f.json, "reason", bytes_str(event->reason), TEXT_BYTES_MAX);
    return f;
}

static struct bytes key_of(const struct fields *f)
{
    return bytes_of(f->json.p, f->n_key);
}

static struct queued *push(struct audit *a, int64_t time_ms, struct bytes json)
{
    struct queued *q = heap_alloc(sizeof *q + json.n);

    *q = (struct queued){.time_ms = time_ms, .n = json.n};
    memcpy(q->json, json.p, json.n);
    list_push(&a->queue, &q->link);
    if (a->n_queued++ == 0)
        wakeup_signal(&a->wakeup);
    return q;
}

// Queues a record that stands for `count` events, or counts them as lost if `limit` records wait.
static struct queued *enqueue(struct audit *a, const struct fields *f, int64_t time_ms,
                              int64_t count, size_t limit)
{
    struct buf json = BUF_EMPTY;

    if (a->n_queued >= limit) {
        a->lost += count;
        return NULL;
    }
    json_put_open(&json, NULL, '{');
    json_put_time(&json, "time", time_ms);
    json_put_int(&json, "count", count);
    json_put_raw(&json, NULL, buf_bytes(&f->json));
    json_put_close(&json, '}');

    struct queued *q = push(a, time_ms, buf_bytes(&json));
    buf_deinit(&json);
    return q;
}

static void report_lost(struct audit *a)
{
    if (a->lost == a->lost_reported || a->n_queued == AUDIT_QUEUE_MAX)
        return;

    struct fields f = fields_of(
        "lost", &(struct audit_event){.via = AUDIT_VIA_SERVER,
                                      .operation = "Audit",
                                      .detail = "events that found no room in the audit queue"});
    (void)enqueue(a, &f, clock_wall_ms(a->clock), a->lost - a->lost_reported, AUDIT_QUEUE_MAX);
    a->lost_reported = a->lost;
    a->lost_next_ms = clock_mono_ms(a->clock) + AUDIT_WINDOW_MS;
    buf_deinit(&f.json);
}

// --- windows ---

static void window_free(struct audit *a, struct window *w)
{
    if (w->bucket != NO_BUCKET)
        a->names[w->bucket]--;
    list_remove(&w->link);
    (void)hashmap_remove(&a->by_key, key_of(&w->fields));
    buf_deinit(&w->fields.json);
    heap_free(w);
}

static void window_start(struct audit *a, struct window *w)
{
    w->count = 0;
    w->end_ms = clock_mono_ms(a->clock) + AUDIT_WINDOW_MS;
    list_remove(&w->link);
    list_push(&a->windows, &w->link);
}

// Ends the expired windows, or all of them.
static void end_windows(struct audit *a, bool all)
{
    int64_t now_ms = clock_mono_ms(a->clock);

    for (struct link *l = a->windows.next, *next; l != &a->windows; l = next) {
        struct window *w = container_of(l, struct window, link);

        next = l->next;
        if (!all && w->end_ms > now_ms)
            break;
        if (w->count > 0)
            (void)enqueue(a, &w->fields, w->last_ms, w->count, AUDIT_REFUSALS_MAX);
        if (w->count > 0 && !all)
            window_start(a, w);
        else
            window_free(a, w);
    }
}

// Counts a refusal in its window, or queues it and opens one. Returns false if there is no room for
// a window. It may take over `f`, which is then empty.
static bool coalesce(struct audit *a, struct fields *f, int bucket)
{
    struct window *w = hashmap_get(&a->by_key, key_of(f));

    if (w != NULL) {
        w->count++;
        w->last_ms = clock_wall_ms(a->clock);
        return true;
    }
    if (bucket == NO_BUCKET
            ? a->by_key.n == AUDIT_WINDOWS_MAX
            : a->by_key.n >= AUDIT_WINDOWS_MAX / 2 || a->names[bucket] == AUDIT_NAMES_MAX)
        return false;
    (void)enqueue(a, f, clock_wall_ms(a->clock), 1, AUDIT_REFUSALS_MAX);
    w = heap_alloc(sizeof *w);
    *w = (struct window){.fields = *f, .bucket = bucket};
    f->json = BUF_EMPTY;
    list_init(&w->link);
    window_start(a, w);
    (void)hashmap_put(&a->by_key, key_of(&w->fields), w);
    if (bucket != NO_BUCKET)
        a->names[bucket]++;
    return true;
}

static void record_refusal(struct audit *a, struct audit_event event)
{
    const char *verdict = event.verdict == AUDIT_DENIED ? "denied" : "login_failed";
    struct bytes caller = bytes_str(event.principal != NULL ? event.principal : event.address);
    int bucket = bytes_is_null(event.resource)
                     ? NO_BUCKET
                     : (int)(bytes_hash_keyed(caller, a->seed) % CALLER_BUCKETS);
    struct fields f = fields_of(verdict, &event);

    pthread_mutex_lock(&a->lock);
    bool placed = coalesce(a, &f, bucket);
    if (!placed && bucket != NO_BUCKET) {
        buf_deinit(&f.json);
        event.resource = BYTES_NULL;
        event.detail = "further resources, too many to list";
        f = fields_of(verdict, &event);
        placed = coalesce(a, &f, NO_BUCKET);
    }
    a->lost += !placed;
    DEBUG_ASSERT(audit_is_sound(a));
    pthread_mutex_unlock(&a->lock);
    buf_deinit(&f.json);
}

static void record_change(struct audit *a, const struct audit_event *event)
{
    struct fields f = fields_of("changed", event);

    pthread_mutex_lock(&a->lock);
    struct queued *q = enqueue(a, &f, clock_wall_ms(a->clock), 1, AUDIT_QUEUE_MAX);
    if (q != NULL)
        q->is_change = true;
    DEBUG_ASSERT(audit_is_sound(a));
    pthread_mutex_unlock(&a->lock);
    buf_deinit(&f.json);
}

void audit_record(struct audit *a, const struct audit_event *event)
{
    if (a == NULL)
        return;
    // The switch is a deliberate bug for tests: refusals are neither coalesced nor limited.
    if (event->verdict == AUDIT_CHANGED || fail_switch("audit_no_coalescing"))
        record_change(a, event);
    else
        record_refusal(a, *event);
}

void audit_add(struct audit *a, const struct audit_entry *entry)
{
    pthread_mutex_lock(&a->lock);
    if (a->n_queued < (entry->is_change ? AUDIT_QUEUE_MAX : AUDIT_REFUSALS_MAX))
        push(a, entry->time_ms, entry->json)->is_change = entry->is_change;
    else
        a->lost++;
    DEBUG_ASSERT(audit_is_sound(a));
    pthread_mutex_unlock(&a->lock);
}

// --- the consumer ---

struct wakeup *audit_wakeup(struct audit *a)
{
    return &a->wakeup;
}

size_t audit_peek(struct audit *a, struct audit_entry *out, size_t max)
{
    size_t n = 0;

    pthread_mutex_lock(&a->lock);
    end_windows(a, false);
    if (clock_mono_ms(a->clock) >= a->lost_next_ms)
        report_lost(a);
    for (struct link *l = a->queue.next; l != &a->queue && n < max; l = l->next) {
        const struct queued *q = container_of(l, struct queued, link);

        out[n++] = (struct audit_entry){q->time_ms, q->is_change, bytes_of(q->json, q->n)};
    }
    DEBUG_ASSERT(audit_is_sound(a));
    pthread_mutex_unlock(&a->lock);
    return n;
}

void audit_remove(struct audit *a, size_t n)
{
    pthread_mutex_lock(&a->lock);
    ASSERT(n <= a->n_queued);
    a->n_queued -= n;
    while (n-- > 0)
        heap_free(container_of(list_pop(&a->queue), struct queued, link));
    pthread_mutex_unlock(&a->lock);
}

void audit_close_windows(struct audit *a)
{
    pthread_mutex_lock(&a->lock);
    end_windows(a, true);
    report_lost(a);
    DEBUG_ASSERT(audit_is_sound(a));
    pthread_mutex_unlock(&a->lock);
}

bool audit_is_drained(struct audit *a)
{
    pthread_mutex_lock(&a->lock);
    bool is_drained = a->n_queued == 0;
    pthread_mutex_unlock(&a->lock);
    return is_drained;
}

int64_t audit_lost(struct audit *a)
{
    pthread_mutex_lock(&a->lock);
    int64_t lost = a->lost;
    pthread_mutex_unlock(&a->lock);
    return lost;
}

struct audit *audit_new(struct clock *clock)
{
    struct audit *a = heap_zalloc(sizeof *a);

    a->clock = clock;
    a->seed = random_entropy_u64();
    wakeup_init(&a->wakeup);
    pthread_mutex_init(&a->lock, NULL);
    list_init(&a->queue);
    list_init(&a->windows);
    hashmap_init(&a->by_key, a->seed);
    return a;
}

void audit_free(struct audit *a)
{
    if (a == NULL)
        return;
    end_windows(a, true);
    audit_remove(a, a->n_queued);
    hashmap_deinit(&a->by_key);
    wakeup_deinit(&a->wakeup);
    pthread_mutex_destroy(&a->lock);
    heap_free(a);
}
