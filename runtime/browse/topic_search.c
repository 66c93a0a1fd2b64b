// SPDX-License-Identifier: Apache-2.0
//
// A k-way merge of partition cursors, each of which reads one range (window) of offsets at a time.
// Only the offsets and timestamps of matching records (hits) are kept, so memory does not grow with
// record size. A step merges the hits by timestamp, and rereads those that it returns.
//
//   backwards:   low ───── not read ───── high │ pending hits   │ returned
//                                                        cursor ┘
//
// The merge picks the partition with the next timestamp. That partition yields a matching record,
// or reads more offsets if it has none buffered. Order within a partition is therefore exact.
//
// A search by key begins with the partitions where the usual partitioners put that key, and then
// reads all others, so that it reaches the end only when no record can have been missed.
#include "runtime/browse/topic_search.h"

#include <stdlib.h>

#include "runtime/browse/missing_fields.h"
#include "runtime/browse/record_json.h"
#include "runtime/base/array.h"
#include "runtime/base/minmax.h"
#include "runtime/log/read_committed_scan.h"
#include "runtime/record/json_put.h"
#include "runtime/record/partitioner.h"

enum {
    WINDOW_FIRST = 32,
    WINDOW_MAX = 128 * 1024,
    WINDOW_BYTES = 8 << 20, // reading more bytes than this halves the next offset range
    HITS_MAX = 256 * 1024,  // roughly the most matches buffered across all partitions
    RECORD_BYTES = 1024,    // this many bytes of aborted batches count as one record read
    STEP_HITS = 2000,
    STEP_BYTES = 512 * 1024,
    STEP_MS = 50,
    FIELD_CHECKS_MAX = 10000, // how many records are examined to detect misspelt fields
};

struct hit {
    int64_t offset, timestamp;
    size_t size;
};

struct partition_cursor {
    int32_t partition;
    bool likely;       // a common partitioner maps the searched key to this partition
    int64_t low, high; // the offsets [low, high) have not been read yet
    int64_t window;
    int64_t reached_ms; // the timestamp at which reading this partition has arrived
    struct hit *hits;   // matches in offset order; [first, n) have not been returned
    size_t first, n, cap;
};

// A matching record that the current search_step call will return.
struct taken {
    int32_t partition;
    int64_t offset;
    size_t order;  // the record's position in the response
    size_t pos, n; // where its JSON is in the buffer; n is 0 if the record was deleted
};

struct search {
    struct broker *broker;
    struct broker_topic topic;
    struct search_query q; // a copy of the query, whose `limit` and `scan` count down
    bool backwards;
    bool seeks_unicode; // the filter searches the raw value for non-ASCII text
    struct fieldplan *fields;
    struct record_options options;
    struct expr *where;
    struct missing_fields missing;
    struct partition_cursor *cursors;
    size_t n_cursors, cap_cursors;
    int64_t total;
    struct err damage, held, removed, escaped; // warnings to include in the response
    struct scan scan;
    struct arena texts, record;
};

// --- partition cursors ---

static const struct hit *cursor_head(const struct search *s, const struct partition_cursor *l)
{
    return l->first == l->n ? NULL : &l->hits[s->backwards ? l->n - 1 : l->first];
}

static int64_t cursor_offset(const struct search *s, const struct partition_cursor *l)
{
    const struct hit *h = cursor_head(s, l);

    if (h != NULL)
        return h->offset + s->backwards;
    return s->backwards ? l->high : l->low;
}

static int64_t cursor_remaining(const struct search *s, const struct partition_cursor *l)
{
    return s->backwards ? cursor_offset(s, l) - l->low : l->high - cursor_offset(s, l);
}

static bool cursor_is_before(const struct search *s, const struct partition_cursor *a,
                             const struct partition_cursor *b)
{
    const struct hit *x = cursor_head(s, a), *y = cursor_head(s, b);
    int64_t a_ms = x != NULL ? x->timestamp : a->reached_ms;
    int64_t b_ms = y != NULL ? y->timestamp : b->reached_ms;

    if (a->likely != b->likely)
        return a->likely;
    return s->backwards ? a_ms > b_ms : a_ms < b_ms;
}

// Returns the partition cursor to advance next, or NULL if all are finished or a limit is reached.
static struct partition_cursor *cursor_next(const struct search *s)
{
    struct partition_cursor *best = NULL;

    for (size_t i = 0; i < s->n_cursors && s->q.limit > 0; i++) {
        struct partition_cursor *l = &s->cursors[i];
        bool ready = l->first < l->n || (l->low < l->high && s->q.scan > 0);

        if (ready && (best == NULL || cursor_is_before(s, l, best)))
            best = l;
    }
    return best;
}

static int hold(struct search *s, int32_t partition, struct slot **slot, struct err *e)
{
    return describe_hold(s->broker, s->topic.id, partition, DESCRIBE_OPEN, slot, e);
}

// Resolves the end offset of a partition's search range, and its start if `from` is not NULL.
static int cursor_set_bounds(struct search *s, struct partition_cursor *l, const struct seek *from,
                             struct err *e)
{
    struct open_txn txn;
    struct slot *slot;
    int rc = hold(s, l->partition, &slot, e);

    if (rc != 0 || slot == NULL)
        return rc;
    if (from != NULL)
        rc = seek_find(*from, slot, INT64_MAX, &l->low, e);
    if (rc == 0)
        rc = seek_find(s->q.until, slot, INT64_MAX, &l->high, e);
    l->low = min_i64(l->low, l->high);
    if (!s->q.follow && partition_oldest_open(broker_slot_partition(slot), &txn) &&
        txn.first_offset <= l->high)
        err_set(&s->held, LEAT_EAGAIN,
                "an open transaction holds back partition %d from offset %lld on; `leat "
                "transactions` shows it",
                l->partition, (long long)txn.first_offset);
    broker_slot_release(slot);
    return rc;
}

static struct partition_cursor *cursor_add(struct search *s, int32_t partition)
{
    struct partition_cursor l = {
        .partition = partition,
        .likely = !bytes_is_null(s->q.key) &&
                  partitioner_is_likely(s->q.key, partition, s->topic.n_partitions),
        .window = min_i64(WINDOW_FIRST, (s->q.scan - 1) / s->topic.n_partitions + 1),
        .reached_ms = s->backwards ? INT64_MAX : INT64_MIN};

    ARRAY_PUSH(s->cursors, s->n_cursors, s->cap_cursors, l);
    return &s->cursors[s->n_cursors - 1];
}

// With `follow`, adds the partitions and records that have appeared since the last call.
static int extend(struct search *s, struct err *e)
{
    struct broker_topic now;
    int rc = 0;

    if (s->q.partition < 0 &&
        broker_topic_info(s->broker, bytes_str(s->topic.name), &now, NULL) == 0)
        while (s->n_cursors < (size_t)now.n_partitions)
            cursor_add(s, (int32_t)s->n_cursors);
    for (size_t i = 0; i < s->n_cursors && rc == 0; i++) {
        s->total -= s->cursors[i].high;
        rc = cursor_set_bounds(s, &s->cursors[i], NULL, e);
        s->total += s->cursors[i].high;
    }
    return rc;
}

// --- opening ---

// Resumes a search at a cursor such as "0@17,2@9". A partition that the cursor omits is finished
// or, with `follow`, is read from its start.
static int resume(struct search *s, const char *cursor, struct err *e)
{
    const char *rest = strcmp(cursor, "end") == 0 ? "" : cursor;

    for (size_t i = 0; i < s->n_cursors; i++) {
        struct partition_cursor *l = &s->cursors[i];
        size_t n = strcspn(rest, ",");
        int32_t partition;
        int64_t offset;

        if (!seek_parse_position(bytes_of(rest, n), &partition, &offset) ||
            partition != l->partition) {
            l->low = s->q.follow ? 0 : l->high;
            continue;
        }
        if (offset > l->high)
            break;
        rest += n + (rest[n] == ',');
        l->low = s->backwards ? min_i64(l->low, offset) : offset;
        l->high = s->backwards ? offset : l->high;
    }
    if (*rest == 0)
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "\"%.80s\" is not the `next` of this search, or the topic has been recreated",
                   cursor);
}

static bool seeks_unicode(const char *where)
{
    if (where == NULL || strstr(where, "text($value)") == NULL)
        return false;
    while (*where != 0 && (uint8_t)*where < 0x80)
        where++;
    return *where != 0;
}

int search_open(struct search **out, struct broker *b, const struct broker_topic *t,
                const struct search_query *q, struct err *e)
{
    static const struct seek oldest = {SEEK_OLDEST, 0};
    struct search *s = *out = heap_alloc(sizeof *s);
    int rc = 0;

    ASSERT(q->partition < t->n_partitions && q->scan > 0);
    *s = (struct search){.broker = b, .topic = *t, .q = *q, .fields = fieldplan_new()};
    s->backwards = q->from.kind == SEEK_NEWEST && !q->follow;
    s->options = (struct record_options){deserializer_new(q->catalog, s->fields), s->fields,
                                         q->format, q->whole};
    deserializer_for_topic(s->options.deserializer, bytes_str(t->name));
    s->seeks_unicode = seeks_unicode(q->where);
    s->q.where = s->q.after = NULL;
    scan_init(&s->scan);
    arena_init(&s->texts);
    arena_init(&s->record);
    if (!bytes_is_null(q->key))
        s->q.key = arena_copy(&s->texts, q->key);
    if (q->where != NULL)
        rc =
            expr_compile(&s->where, arena_copy(&s->texts, bytes_str(q->where)), NULL, s->fields, e);
    if (rc == 0)
        missing_fields_add(&s->missing, s->where);
    for (int32_t p = 0; p < t->n_partitions && rc == 0; p++)
        if (q->partition < 0 || q->partition == p)
            rc = cursor_set_bounds(s, cursor_add(s, p), s->backwards ? &oldest : &q->from, e);
    if (rc == 0 && q->after != NULL)
        rc = resume(s, q->after, e);
    for (size_t i = 0; i < s->n_cursors; i++)
        s->total += cursor_remaining(s, &s->cursors[i]);
    return rc;
}

void search_free(struct search *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n_cursors; i++)
        heap_free(s->cursors[i].hits);
    heap_free(s->cursors);
    expr_free(s->where);
    deserializer_free(s->options.deserializer);
    fieldplan_free(s->fields);
    scan_deinit(&s->scan);
    arena_deinit(&s->texts);
    arena_deinit(&s->record);
    heap_free(s);
}

// --- one record ---

int search_event(const char *topic, int32_t partition, const struct batch_record *r,
                 struct arena *a, struct event *out, struct err *e)
{
    struct header *headers = NULL;
    int rc = r->n_headers > 0 ? batch_record_headers(r, a, &headers, e) : 0;

    *out = (struct event){.topic = bytes_str(topic),
                          .partition = partition,
                          .offset = r->offset,
                          .timestamp = r->timestamp,
                          .time = r->timestamp,
                          .key = value_of_key(r->key),
                          .key_raw = r->key,
                          .headers = headers,
                          .n_headers = rc == 0 ? (size_t)r->n_headers : 0};
    return rc;
}

enum filter_result { FILTER_NO, FILTER_YES, FILTER_UNDECIDED };

// Many producers escape every non-ASCII character, so a search of the raw text misses words that
// appear when the record is displayed. Adds a note that says so.
static void note_escapes(struct search *s, struct bytes value)
{
    if (s->seeks_unicode && s->escaped.code == 0 && value.n > 0 &&
        memmem(value.p, value.n, "\\u", 2) != NULL)
        err_set(&s->escaped, LEAT_ENOTFOUND,
                "some records have escapes such as \\u00f8, which text($value) does not read as "
                "characters; search in a field instead: contains(FIELD, '…')");
}

// Decodes the record and evaluates the filter. Sets a code in `problem` if either fails.
static enum filter_result run_filter(struct search *s, int32_t partition,
                                     const struct batch_record *r, struct event *ev,
                                     struct err *problem)
{
    struct expr_env env = {.event = ev, .now = r->timestamp, .arena = &s->record};
    struct value matches;

    arena_reset(&s->record);
    int rc = search_event(s->topic.name, partition, r, &s->record, ev, problem);
    int decoded = record_view(&s->options, ev, r->value, &s->record, problem);

    problem->code = rc != 0 ? rc : decoded;
    if (s->where == NULL)
        return FILTER_YES;
    if (rc != 0 || (decoded != 0 && expr_paths(s->where) > 0))
        return FILTER_UNDECIDED;
    if (s->missing.objects < FIELD_CHECKS_MAX)
        missing_fields_observe(&s->missing, &ev->view.root, &s->record);
    if (expr_eval(s->where, &env, &matches, problem) != 0)
        return FILTER_UNDECIDED;
    if (!value_truthy(&matches)) {
        note_escapes(s, r->value);
        return FILTER_NO;
    }
    missing_fields_observe(&s->missing, &ev->view.root, &s->record);
    return FILTER_YES;
}

// Returns whether the record has the searched key. Decodes the key only if it may have a schema.
static bool has_key(struct search *s, int32_t partition, const struct batch_record *r)
{
    struct event ev;

    if (bytes_is_null(r->key) || bytes_eq(r->key, s->q.key))
        return !bytes_is_null(r->key);
    if (r->key.n == 0 ||
        (r->key.p[0] != 0 &&
         (r->n_headers == 0 || memmem(r->headers.p, r->headers.n, FRAMING_KEY_HEADER,
                                      strlen(FRAMING_KEY_HEADER)) == NULL)))
        return false;
    arena_reset(&s->record);
    return search_event(s->topic.name, partition, r, &s->record, &ev, NULL) == 0 &&
           record_has_key(s->options.deserializer, &ev, s->q.key, &s->record);
}

static bool is_hit(struct search *s, int32_t partition, const struct batch_record *r)
{
    struct event ev;
    struct err problem;

    if (!bytes_is_null(s->q.key) && !has_key(s, partition, r))
        return false;
    problem.text[0] = 0;
    return s->where == NULL || run_filter(s, partition, r, &ev, &problem) != FILTER_NO;
}

static void put_hit(struct search *s, int32_t partition, const struct batch_record *r,
                    struct buf *out)
{
    struct event ev;
    struct err problem = {0};
    enum filter_result filter_result = run_filter(s, partition, r, &ev, &problem);

    buf_append_byte(out, '{');
    record_put(&s->options, &ev, r->value, problem.code != 0 ? problem.text : NULL, out);
    if (filter_result == FILTER_UNDECIDED)
        json_put_bool(out, "undecided", true);
    buf_append_byte(out, '}');
}

// --- steps ---

// Like scan_next, but skips corrupt batches and keeps the error for the response's "notes".
static int next_record(struct search *s, struct batch_record *r, struct err *e)
{
    int rc;

    while ((rc = scan_next(&s->scan, r, e)) == LEAT_ECORRUPT)
        s->damage = *e;
    return rc;
}

static int begin_scan(struct search *s, int32_t partition, int64_t from, int64_t to,
                      struct slot **slot, struct err *e)
{
    int rc = hold(s, partition, slot, e);

    if (rc != 0)
        return rc;
    if (*slot == NULL)
        return err_set(e, LEAT_EIO, "the files of %s/%d are gone", s->topic.name, partition);
    scan_begin(&s->scan, broker_slot_partition(*slot), from, to);
    return 0;
}

static void skip_removed(struct search *s, struct partition_cursor *l, int64_t from, int64_t start)
{
    if (from >= start)
        return;
    err_set(&s->removed, LEAT_ERANGE,
            "the records of partition %d before offset %lld were removed before they were read",
            l->partition, (long long)start);
    if (l->low < start)
        l->low = min_i64(start, l->high);
}

// Returns how much of the query's `scan` limit reading `width` offsets uses. Offsets removed by
// compaction are almost free, while aborted batches count by their bytes, to bound the work.
static int64_t window_cost(int64_t width, int64_t n_records, size_t n_bytes)
{
    int64_t by_bytes = (int64_t)(n_bytes / RECORD_BYTES) + 1;

    return min_i64(width, max_i64(n_records, by_bytes));
}

static int read_window(struct search *s, struct partition_cursor *l, struct err *e)
{
    int64_t width = min_i64(min_i64(l->window, s->q.scan), l->high - l->low);
    int64_t from = s->backwards ? l->high - width : l->low, n_records = 0;
    struct batch_record r;
    struct slot *slot;
    int rc = begin_scan(s, l->partition, from, from + width, &slot, e);

    ASSERT(width > 0 && l->first == l->n);
    if (rc != 0)
        return rc;
    l->first = l->n = 0;
    for (; (rc = next_record(s, &r, e)) == 1; n_records++) {
        if (n_records == 0 || !s->backwards)
            l->reached_ms = r.timestamp;
        if (is_hit(s, l->partition, &r))
            ARRAY_PUSH(l->hits, l->n, l->cap,
                       ((struct hit){r.offset, r.timestamp, r.key.n + r.headers.n + r.value.n}));
    }
    if (s->backwards)
        l->high -= width;
    else
        l->low += width;
    skip_removed(s, l, from, partition_start(broker_slot_partition(slot)));
    broker_slot_release(slot);
    s->q.scan -= window_cost(width, n_records, s->scan.bytes_read);
    bool heavy = s->scan.bytes_read > WINDOW_BYTES || l->n * s->n_cursors > HITS_MAX;
    l->window = heavy ? width / 2 + 1 : min_i64(width * 4, WINDOW_MAX);
    return rc;
}

static int by_position(const void *left, const void *right)
{
    const struct taken *a = left, *b = right;

    if (a->partition != b->partition)
        return a->partition - b->partition;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static int by_order(const void *left, const void *right)
{
    const struct taken *a = left, *b = right;

    return (a->order > b->order) - (a->order < b->order);
}

// Rereads the matching records `t` of one partition, in offset order, and writes them as JSON.
static int put_partition(struct search *s, struct taken *t, size_t n, struct buf *json,
                         struct err *e)
{
    struct batch_record r = {.offset = -1};
    struct slot *slot;
    int rc = begin_scan(s, t->partition, t->offset, t[n - 1].offset + 1, &slot, e);

    if (rc != 0)
        return rc;
    for (size_t i = 0; i < n; i++) {
        if (r.offset < t[i].offset) {
            s->scan.next = t[i].offset;
            if ((rc = next_record(s, &r, e)) != 1)
                break;
        }
        t[i].pos = json->n;
        if (r.offset == t[i].offset)
            put_hit(s, t->partition, &r, json);
        t[i].n = json->n - t[i].pos;
    }
    broker_slot_release(slot);
    return rc < 0 ? rc : 0;
}

static int put_taken(struct search *s, struct taken *t, size_t n, struct buf *items, struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc = 0;

    qsort(t, n, sizeof *t, by_position);
    for (size_t from = 0, to = 0; from < n && rc == 0; from = to) {
        while (to < n && t[to].partition == t[from].partition)
            to++;
        rc = put_partition(s, t + from, to - from, &json, e);
    }
    qsort(t, n, sizeof *t, by_order);
    for (size_t i = 0; i < n; i++) {
        if (t[i].n == 0)
            continue;
        json_put_name(items, NULL);
        buf_append(items, json.p + t[i].pos, t[i].n);
    }
    buf_deinit(&json);
    return rc;
}

int search_step(struct search *s, struct buf *items, struct err *e)
{
    int rc = s->q.follow && cursor_next(s) == NULL ? extend(s, e) : 0;
    int64_t until_ms = clock_mono_ms(clock_system()) + STEP_MS;
    struct taken *taken = NULL;
    size_t n = 0, cap = 0, bytes = 0;
    struct partition_cursor *l;

    while (rc == 0 && n < STEP_HITS && bytes < STEP_BYTES && (l = cursor_next(s)) != NULL) {
        const struct hit *h = cursor_head(s, l);

        if (h == NULL) {
            rc = read_window(s, l, e);
            if (clock_mono_ms(clock_system()) > until_ms)
                break;
            continue;
        }
        struct taken t = {.partition = l->partition, .offset = h->offset, .order = n};

        ARRAY_PUSH(taken, n, cap, t);
        bytes += h->size;
        s->q.limit--;
        if (s->backwards)
            l->n--;
        else
            l->first++;
    }
    if (rc == 0 && n > 0)
        rc = put_taken(s, taken, n, items, e);
    heap_free(taken);
    scan_deinit(&s->scan); // free the record batches between search_step calls
    scan_init(&s->scan);
    return rc;
}

// --- progress ---

struct search_progress search_progress(const struct search *s)
{
    struct search_progress p = {s->total, s->total, cursor_next(s) == NULL, s->damage.code != 0};

    for (size_t i = 0; i < s->n_cursors; i++)
        p.searched -= cursor_remaining(s, &s->cursors[i]);
    return p;
}

void search_cursor(const struct search *s, struct buf *out)
{
    size_t n = 0;

    for (const struct partition_cursor *l = s->cursors; l < s->cursors + s->n_cursors; l++)
        if (s->q.follow || cursor_remaining(s, l) > 0)
            buf_printf(out, "%s%d@%lld", n++ > 0 ? "," : "", l->partition,
                       (long long)cursor_offset(s, l));
    if (n == 0)
        buf_append_str(out, "end");
}

void search_put_state(struct search *s, struct buf *out)
{
    const struct err *notes[] = {&s->damage, &s->held, &s->removed, &s->escaped};
    struct search_progress p = search_progress(s);
    struct buf text = BUF_EMPTY;

    search_cursor(s, &text);
    json_put_int(out, "searched", p.searched);
    json_put_int(out, "of", p.of);
    json_put_text(out, "next", s->q.follow || p.searched < p.of ? buf_cstr(&text) : NULL);
    json_put_open(out, "notes", '[');
    for (size_t i = 0; i < ARRAY_LEN(notes); i++)
        if (notes[i]->code != 0)
            json_put_text(out, NULL, notes[i]->text);
    for (int i = 0; i < s->missing.n && s->missing.objects > 0 && p.idle; i++) {
        buf_clear(&text);
        buf_printf(&text, "the first records that were read have no field '%s'%s",
                   s->missing.fields[i].name, suggest_text(&s->missing.fields[i].nearest));
        if (!s->missing.fields[i].seen)
            json_put_text(out, NULL, buf_cstr(&text));
    }
    buf_append_byte(out, ']');
    buf_deinit(&text);
}

static struct bytes copy_bytes(struct arena *a, struct bytes b)
{
    return bytes_is_null(b) ? b : arena_copy(a, b);
}

int search_record(struct broker *b, const struct broker_topic *t, int32_t partition,
                  struct arena *a, struct batch_record *r, struct err *e)
{
    int64_t offset = r->offset;
    struct slot *slot = NULL;
    struct scan scan;
    int rc = 0;

    if (partition < t->n_partitions && offset < INT64_MAX)
        rc = describe_hold(b, t->id, partition, DESCRIBE_OPEN, &slot, e);
    scan_init(&scan);
    if (slot != NULL) {
        scan_begin(&scan, broker_slot_partition(slot), offset, offset + 1);
        rc = scan_next(&scan, r, e);
        broker_slot_release(slot);
    }
    if (rc == 1) {
        r->key = copy_bytes(a, r->key);
        r->value = copy_bytes(a, r->value);
        r->headers = copy_bytes(a, r->headers);
    }
    scan_deinit(&scan);
    if (rc == 0)
        return err_set(e, LEAT_ENOTFOUND, "there is no committed record at %s:%d@%lld", t->name,
                       partition, (long long)offset);
    return rc < 0 ? rc : 0;
}
