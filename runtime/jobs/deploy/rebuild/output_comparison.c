// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/output_comparison.h"

#include <stdio.h>

#include "projections/deploy/shadow_version_outputs.h"
#include "projections/deploy/sketch.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/sinks/topic_pattern.h"
#include "runtime/base/heap.h"
#include "runtime/base/hex.h"
#include "runtime/base/limits.h"
#include "runtime/browse/deserializer.h"
#include "runtime/engine/class.h"
#include "runtime/engine/input/input.h"
#include "runtime/engine/output/routed_topics.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum {
    UNMATCHED_ROWS_MAX = 100000,
    OVERDUE_RECORDS_MAX = 10000,
    READ_RECORDS_MAX = 500000, // the most records read from the topics per transaction
    FETCH_BYTES = 256 * 1024,
    EXAMPLES_OF_A_KIND = 3,
};

// Indexes of the counters that are stored for the whole comparison, and for each partition.
// OTHERS counts the records that matched no output when read, and may be of other producers.
enum { OUTPUTS, NOT_COMPARED, SUM, MASK, ROWS, OTHERS, TOTALS };
enum {
    NEXT,    // the next offset to read
    BALANCE, // the number of new outputs, minus the number of records read from the topic
    FLOOR,   // records up to this timestamp are ignored, since retention deleted some of them
    COUNTERS
};

struct part_cursor {
    struct input_part part; // reads the partition up to the end offset part.stable
    int64_t counters[COUNTERS], stored[COUNTERS];
    bool begun;   // `counters` has been loaded from the job database
    bool floored; // counters[FLOOR] has been determined
    bool saved;   // `counters` has been stored in the job database
};

struct compared_topic {
    const char *name; // NULL: the topic is not compared
    uint64_t seed;
    struct part_cursor **cursors;
    int32_t n_cursors;
    bool unseen; // it is a computed topic that has not been looked up yet
    bool is_new; // only the new version writes it, so there is nothing to compare
};

// A group of identical, still unmatched output records of the current transaction.
struct pending {
    int64_t content;
    uint32_t row; // 1 + the index of one of these outputs; 0: this hash slot is free
    uint32_t n;
};

struct comparison {
    const struct plan *plan;
    const struct sketch *was;
    struct store *store;
    struct source *source;
    struct outputs names;          // the job's output topics
    struct compared_topic *topics; // one for each of them
    int n_topics;
    bool wanted;
    int64_t old_id; // see comparison_excuse_others; 0: nothing is excused
    int64_t totals[TOTALS], stored[TOTALS];
    bool loaded;
    struct err unread;
    const struct outputs *step;
    struct pending *pending; // hash table of unmatched outputs; its size is a power of two
    size_t n_pending;
};

static bool is_entity_topic(const struct plan *p, struct bytes name)
{
    const struct plan_commands *all = plan_commands(p);

    return all != NULL &&
           (bytes_eq_str(name, all->events_topic) || bytes_eq_str(name, all->commands_topic));
}

// A topic that the job also reads does not count: the new version is built without those records.
static bool is_new_topic(const struct comparison *c, const char *topic)
{
    struct arena a = {0};
    bool is_new = !plan_reads(c->plan, bytes_str(topic));

    for (const struct sketch_node *n = c->was->nodes; n < c->was->nodes + c->was->n_nodes; n++)
        is_new =
            is_new && !(strcmp(n->kind, "to") == 0 &&
                        topic_pattern_matches(json_get_text(&n->config, "topic", "", &a), topic));
    arena_deinit(&a);
    return is_new;
}

struct comparison *comparison_new(const struct plan *p, const struct sketch *was, struct store *s,
                                  struct source *topics, bool wanted, bool own_inputs)
{
    struct comparison *c = heap_alloc(sizeof *c);
    struct outputs o;

    outputs_init(&o, p);
    *c = (struct comparison){.plan = p,
                             .was = was,
                             .store = s,
                             .source = topics,
                             .names = o,
                             .n_topics = o.n_dests,
                             .wanted = wanted};
    c->topics = heap_zalloc(((size_t)o.n_dests + 1) * sizeof *c->topics);
    for (int i = 0; i < o.n_dests; i++) {
        struct bytes name = bytes_str(o.dests[i].topic);

        c->topics[i].is_new = is_new_topic(c, o.dests[i].topic);
        if (wanted && !c->topics[i].is_new &&
            !(o.dests[i].kinds & (OUTPUT_PACED | OUTPUT_LETTERS)) &&
            (!plan_reads(p, name) || (own_inputs && !is_entity_topic(p, name))))
            c->topics[i] = (struct compared_topic){o.dests[i].topic, .seed = bytes_hash(name, 0)};
    }
    return c;
}

void comparison_excuse_others(struct comparison *c, int64_t old_id)
{
    c->old_id = old_id;
}

void comparison_add_topic(void *comparison, const char *topic)
{
    struct comparison *c = comparison;

    if (routed_topics_dest(&c->names, topic) < c->n_topics)
        return;

    const struct output_dest *d = &c->names.dests[c->n_topics];
    bool is_new = is_new_topic(c, topic);
    bool compared = c->wanted && !is_new && !(d->kinds & OUTPUT_PACED);
    c->topics = heap_realloc(c->topics, ((size_t)c->n_topics + 1) * sizeof *c->topics);
    c->topics[c->n_topics++] = (struct compared_topic){.name = compared ? d->topic : NULL,
                                                       .seed = bytes_hash(bytes_str(topic), 0),
                                                       .unseen = compared,
                                                       .is_new = is_new};
}

// Finds the topic of an output. Only for the topics that the plan names is `dest` the same in every
// struct outputs.
static const struct compared_topic *topic_of(struct comparison *c, int dest,
                                             const struct outbox_row *r)
{
    if (dest >= c->names.n_fixed) {
        comparison_add_topic(c, (const char *)r->topic.p);
        dest = routed_topics_dest(&c->names, (const char *)r->topic.p);
    }
    return &c->topics[dest];
}

void comparison_free(struct comparison *c)
{
    if (c == NULL)
        return;
    for (struct compared_topic *t = c->topics; t < c->topics + c->n_topics; t++) {
        for (int32_t k = 0; k < t->n_cursors; k++) {
            input_part_deinit(&t->cursors[k]->part);
            heap_free(t->cursors[k]);
        }
        heap_free(t->cursors);
    }
    outputs_deinit(&c->names);
    heap_free(c->topics);
    heap_free(c->pending);
    heap_free(c);
}

// --- stored counters ---

// The partition that a set of stored counters belongs to. The overall totals use the topic "".
struct owner {
    const char *topic;
    int32_t partition;
    int n;
};

static const struct owner of_totals = {"", 0, TOTALS};

static int load(struct store *s, struct owner o, int64_t *values, struct err *e)
{
    int rc = 1;

    for (int i = 0; i < o.n && rc == 1; i++)
        rc = s->ops->number_get(s, NUMBER(COMPARED, NULL, o.partition, i, o.topic), &values[i], e);
    return rc;
}

static int save(struct store *s, struct owner o, const int64_t *values, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < o.n && rc == 0; i++)
        rc = s->ops->number_put(s, NUMBER(COMPARED, NULL, o.partition, i, o.topic), values[i], e);
    return rc;
}

static void rewind_cursor(struct part_cursor *l)
{
    memcpy(l->counters, l->stored, sizeof l->counters);
    input_drop_fetched(&l->part);
    l->part.next = l->counters[NEXT];
}

static void commit_cursor(struct part_cursor *l)
{
    memcpy(l->stored, l->counters, sizeof l->stored);
    l->saved = l->floored;
    if (l->floored && l->part.log->ops->remote != NULL)
        l->part.log->ops->committed(l->part.log, l->counters[NEXT]);
}

void comparison_ended(struct comparison *c, bool committed)
{
    if (committed)
        memcpy(c->stored, c->totals, sizeof c->stored);
    else
        memcpy(c->totals, c->stored, sizeof c->totals);
    for (struct compared_topic *t = c->topics; t < c->topics + c->n_topics; t++)
        for (int32_t k = 0; k < t->n_cursors; k++)
            (committed ? commit_cursor : rewind_cursor)(t->cursors[k]);
    comparison_expect(c, NULL);
}

// --- reading the topics ---

// Reads the next record into p->record. Returns 0 if none is available.
static int next_record(struct input_part *p, struct err *e)
{
    for (;;) {
        int rc = input_next_record(p, e);

        if (rc == 1)
            p->next = p->record.offset + 1;
        if (rc != 0)
            return rc;
        input_drop_fetched(p);
        p->fetched = p->next;
        rc = p->log->ops->fetch(p->log, p->next, FETCH_BYTES, &p->data, &p->fetched, e);
        if (rc != 0 || p->fetched <= p->next)
            return rc;
        if (p->data.n == 0)
            p->next = p->fetched;
    }
}

// Stores a permanent error in c->unread. Such an error ends the comparison, but not the rebuild.
static int give_up_unless_transient(struct comparison *c, const struct compared_topic *t, int rc,
                                    const struct err *e)
{
    if (rc >= 0 || rc == LEAT_EAGAIN || class_is_passing(rc))
        return rc;
    (void)err_set(&c->unread, rc, "%s: %s", t->name, e->text);
    return 0;
}

static int begin_cursor(struct comparison *c, struct compared_topic *t, struct part_cursor *l,
                        int64_t start, struct err *e)
{
    struct source_partition *log = l->part.log;
    int64_t cleaned = log->ops->cleaned != NULL ? log->ops->cleaned(log) : 0;

    l->stored[NEXT] = cleaned > start ? cleaned : start;
    l->stored[FLOOR] = INT64_MIN;
    int rc = load(c->store, (struct owner){t->name, l->part.partition, COUNTERS}, l->stored, e);
    if (rc < 0)
        return rc;
    l->begun = true;
    l->floored = rc == 1 || l->stored[NEXT] == 0;
    rewind_cursor(l);
    if (log->ops->remote != NULL)
        log->ops->remote->read_from(
            log, &(struct source_place){.next = l->part.next, .epoch = -1, .aside = true});
    return 0;
}

static int find_floor(struct part_cursor *l, struct err *e)
{
    int rc = next_record(&l->part, e);

    if (rc < 0 || (rc == 0 && l->part.next < l->part.stable))
        return rc < 0 ? rc : LEAT_EAGAIN;
    l->stored[FLOOR] = rc == 1 ? l->part.record.timestamp : clock_wall_ms(clock_system());
    l->floored = true;
    rewind_cursor(l);
    return 0;
}

// Refreshes a partition's end offset. On an external cluster, returns LEAT_EAGAIN while the offset
// is stale or a transaction is open, since commit markers arrive after the acknowledgement.
static int refresh_cursor(struct comparison *c, struct compared_topic *t, struct part_cursor *l,
                          int64_t since_ms, struct err *e)
{
    struct source_partition *log = l->part.log;
    const struct source_remote_ops *remote = since_ms > 0 ? log->ops->remote : NULL;
    bool stale = remote != NULL && remote->seen_ms(log) <= since_ms;
    int64_t start;
    int rc = log->ops->bounds(log, &start, &l->part.stable, e);

    if (rc == 0 && !l->begun)
        rc = begin_cursor(c, t, l, start, e);
    if (rc == 0 && !l->floored)
        rc = find_floor(l, e);
    if (rc != 0 || remote == NULL || (!stale && log->ops->hold(log).offsets == 0))
        return rc;
    remote->look(log);
    return LEAT_EAGAIN;
}

static int refresh_topic(struct comparison *c, struct compared_topic *t, int64_t since_ms,
                         struct err *e)
{
    struct source_topic is = {0};
    int rc = c->source->ops->topic(c->source, t->name, &is, e);

    t->unseen = t->unseen && rc != 0 && rc != LEAT_ENOTFOUND;
    if (rc == LEAT_ENOTFOUND && t->n_cursors == 0)
        return 0;
    for (; rc == 0 && t->n_cursors < is.n_partitions; t->n_cursors++) {
        struct part_cursor *l = heap_zalloc(sizeof *l);

        l->part.partition = t->n_cursors;
        l->part.log = c->source->ops->open(c->source, t->name, is.id, t->n_cursors);
        t->cursors = heap_realloc(t->cursors, ((size_t)t->n_cursors + 1) * sizeof *t->cursors);
        t->cursors[t->n_cursors] = l;
    }
    for (int32_t k = 0; k < t->n_cursors && rc == 0; k++)
        rc = refresh_cursor(c, t, t->cursors[k], since_ms, e);
    return rc;
}

int comparison_refresh(struct comparison *c, int64_t since_ms, struct err *e)
{
    int rc = c->loaded ? 0 : load(c->store, of_totals, c->stored, e);

    c->loaded = rc >= 0;
    memcpy(c->totals, c->stored, sizeof c->totals);
    for (struct compared_topic *t = c->topics; t < c->topics + c->n_topics && rc >= 0; t++)
        if (t->name != NULL && c->unread.code == 0)
            rc = give_up_unless_transient(c, t, refresh_topic(c, t, since_ms, e), e);
    return rc < 0 ? rc : 0;
}

static bool has_unread(const struct comparison *c, int64_t balance_min)
{
    for (struct compared_topic *t = c->topics; t < c->topics + c->n_topics; t++)
        for (int32_t k = 0; k < t->n_cursors && c->unread.code == 0; k++) {
            const struct part_cursor *l = t->cursors[k];

            if (l->part.next < l->part.stable && l->counters[BALANCE] >= balance_min)
                return true;
        }
    return false;
}

bool comparison_needs_refresh(const struct comparison *c)
{
    for (int i = 0; i < c->n_topics && c->unread.code == 0; i++)
        if (c->topics[i].unseen)
            return true;
    return false;
}

bool comparison_has_unread(const struct comparison *c)
{
    return has_unread(c, INT64_MIN);
}

bool comparison_is_behind(const struct comparison *c)
{
    return has_unread(c, OVERDUE_RECORDS_MAX);
}

// --- matching ---

static struct shadow_outputs_hashes hashes_of(const struct compared_topic *t,
                                              const struct outbox_row *r)
{
    uint64_t when = bytes_hash(bytes_of(&r->time, sizeof r->time), t->seed);
    uint64_t identity = bytes_hash(r->key, when + bytes_is_null(r->key));

    return (struct shadow_outputs_hashes){
        (int64_t)identity, (int64_t)bytes_hash(r->value, identity + bytes_is_null(r->value))};
}

// Halves the sampling rate until the number of stored unmatched records is well below
// UNMATCHED_ROWS_MAX. The records are recounted first, because totals[ROWS] is only an upper bound.
static int downsample(struct comparison *c, struct err *e)
{
    int64_t *mask = &c->totals[MASK];
    int rc = shadow_outputs_downsample(c->store, *mask, &c->totals[ROWS], e);

    while (rc == 0 && c->totals[ROWS] > UNMATCHED_ROWS_MAX * 3 / 4 && *mask < INT32_MAX) {
        *mask = *mask * 2 + 1;
        rc = shadow_outputs_downsample(c->store, *mask, &c->totals[ROWS], e);
    }
    return rc;
}

static int keep(struct comparison *c, struct shadow_outputs_hashes h, int64_t n,
                const struct outbox_row *r, struct err *e)
{
    c->totals[SUM] = (int64_t)((uint64_t)c->totals[SUM] + (uint64_t)n * (uint64_t)h.content);
    if ((h.identity & c->totals[MASK]) != 0)
        return 0;
    int rc = shadow_outputs_add(c->store, h, n, r, e);
    if (rc < 0)
        return rc;
    c->totals[ROWS] += rc == 1 ? -1 : 1;
    return c->totals[ROWS] > UNMATCHED_ROWS_MAX ? downsample(c, e) : 0;
}

static struct pending *slot_of(struct comparison *c, int64_t content)
{
    size_t i = (size_t)content & (c->n_pending - 1);

    while (c->pending[i].row != 0 && c->pending[i].content != content)
        i = (i + 1) & (c->n_pending - 1);
    return &c->pending[i];
}

void comparison_expect(struct comparison *c, const struct outputs *o)
{
    c->step = o;
    c->n_pending = 1;
    while (o != NULL && c->n_pending < 2 * o->n)
        c->n_pending *= 2;
    heap_free(c->pending);
    c->pending = heap_zalloc(c->n_pending * sizeof *c->pending);
}

int comparison_add_output(struct comparison *c, int dest, const struct outbox_row *r, size_t i,
                          struct err *e)
{
    const struct compared_topic *t = topic_of(c, dest, r);
    struct part_cursor *l =
        t->n_cursors > 0 ? t->cursors[outputs_partition(r, t->n_cursors)] : NULL;

    if (t->is_new)
        return 0;
    if (t->name == NULL || c->unread.code != 0 || (l != NULL && r->time <= l->counters[FLOOR])) {
        c->totals[NOT_COMPARED]++;
        return 0;
    }
    struct shadow_outputs_hashes h = hashes_of(t, r);
    c->totals[OUTPUTS]++;
    if (l != NULL)
        l->counters[BALANCE]++;
    if (i == SIZE_MAX)
        return keep(c, h, 1, r, e);
    struct pending *f = slot_of(c, h.content);
    *f = (struct pending){h.content, (uint32_t)i + 1, f->n + 1};
    return 0;
}

// Tests whether a client has written the record. Only jobs have reserved producer ids, but an
// external cluster does not tell who has produced a record.
static bool is_of_client(const struct input_part *p)
{
    return p->log->ops->remote == NULL && p->iter.header.producer_id < PRODUCER_ID_RESERVED;
}

static int take_record(struct comparison *c, const struct compared_topic *t, struct part_cursor *l,
                       struct err *e)
{
    const struct batch_record *in = &l->part.record;
    struct outbox_row r = {.key = in->key, .value = in->value, .time = in->timestamp};

    if (r.time <= l->counters[FLOOR] || is_of_client(&l->part))
        return 0;
    struct shadow_outputs_hashes h = hashes_of(t, &r);
    struct pending *f = slot_of(c, h.content);
    l->counters[BALANCE]--;
    if (f->n > 0) {
        f->n--;
        return 0;
    }
    r.topic = bytes_str(t->name);

    int64_t rows = c->totals[ROWS];
    int rc = keep(c, h, -1, &r, e);
    c->totals[OTHERS] += c->totals[ROWS] >= rows && (l->part.log->ops->remote != NULL ||
                                                     l->part.iter.header.producer_id != c->old_id);
    return rc;
}

// Reads records from the partition until there are as many as the new version has produced, and at
// least up to offset `end`. Each record read uses up one unit of *budget.
static int read_cursor(struct comparison *c, const struct compared_topic *t, struct part_cursor *l,
                       int64_t end, int *budget, struct err *e)
{
    int rc = 0;

    while (rc == 0 && *budget > 0 && c->unread.code == 0 &&
           (l->counters[BALANCE] > 0 || l->part.next < end)) {
        if (give_up_unless_transient(c, t, next_record(&l->part, e), e) != 1)
            break;
        --*budget;
        rc = take_record(c, t, l, e);
    }
    l->counters[NEXT] = l->part.next;
    if (rc != 0 || (l->saved && memcmp(l->counters, l->stored, sizeof l->stored) == 0))
        return rc;
    return save(c->store, (struct owner){t->name, l->part.partition, COUNTERS}, l->counters, e);
}

int comparison_match(struct comparison *c, bool to_end, struct err *e)
{
    int budget = READ_RECORDS_MAX, rc = 0;

    for (struct compared_topic *t = c->topics; t < c->topics + c->n_topics; t++)
        for (int32_t k = 0; k < t->n_cursors && rc == 0 && t->cursors[k]->floored; k++)
            rc = read_cursor(c, t, t->cursors[k], to_end ? t->cursors[k]->part.stable : 0, &budget,
                             e);
    for (const struct pending *f = c->pending; f < c->pending + c->n_pending && rc == 0; f++)
        if (f->n > 0) {
            const struct output_row *made = &c->step->rows[f->row - 1];
            struct outbox_row r = outputs_row(c->step, made);

            rc = keep(c, hashes_of(topic_of(c, made->dest, &r), &r), f->n, &r, e);
        }
    if (rc == 0)
        rc = save(c->store, of_totals, c->totals, e);
    return rc != 0 ? rc : budget < READ_RECORDS_MAX;
}

int comparison_is_published(struct comparison *c, int dest, const struct outbox_row *r,
                            struct err *e)
{
    const struct compared_topic *t = topic_of(c, dest, r);

    return t->name != NULL ? shadow_outputs_is_only_old(c->store, hashes_of(t, r).content, e) : 0;
}

static bool covers_topic(const struct compared_topic *t)
{
    for (int32_t k = 0; k < t->n_cursors; k++)
        if (t->cursors[k]->counters[FLOOR] != INT64_MIN)
            return false;
    return t->name != NULL || t->is_new;
}

bool comparison_covers(const struct comparison *c, const struct plan_node *n)
{
    if (n->kind != NODE_TO || (n->to.has_route && !c->wanted))
        return false;
    if (!n->to.has_route)
        return covers_topic(&c->topics[outputs_dest(&c->names, n->to.topic)]);
    for (int i = c->names.n_fixed; i < c->n_topics; i++)
        if (!covers_topic(&c->topics[i]))
            return false;
    return true;
}

// Tests for text, whose last character may have been cut off.
static bool is_text(struct bytes b)
{
    for (size_t i = 0; i < b.n; i++)
        if (b.p[i] < ' ' && (b.p[i] < '\t' || b.p[i] > '\r'))
            return false;
    for (size_t cut = 0; cut < 4 && cut <= b.n; cut++)
        if (bytes_is_utf8(bytes_of(b.p, b.n - cut)))
            return cut == 0 || b.p[b.n - cut] >= 0xc2;
    return false;
}

// Appends a key or a value as JSON text if its schema decodes it, and other binary data in
// hexadecimal. Only the start of a long value is stored, and that cannot be decoded.
static void put_part(struct buf *json, const char *name, struct catalog *catalog,
                     struct bytes topic, struct deserializer_part part)
{
    if (part.raw.n == 0 || is_text(part.raw)) {
        json_put_bytes(json, name, part.raw);
        return;
    }

    struct deserializer *l = deserializer_for_topic(deserializer_new(catalog, NULL), topic);
    struct buf hex = BUF_EMPTY;
    struct decoded_part decoded;
    struct arena a = {0};

    (void)deserializer_read(l, part, &a, &decoded, &(struct err){0});
    buf_append_str(&hex, "0x");
    hex_append(part.raw, &hex);
    json_put_bytes(json, name, decoded_part_or(&decoded, buf_bytes(&hex)));
    if (decoded.id != 0)
        json_put_int(json, arena_printf(&a, "%s_schema_id", name), decoded.id);
    buf_deinit(&hex);
    arena_deinit(&a);
    deserializer_free(l);
}

struct counting {
    struct comparison_result *out;
    struct catalog *catalog;
};

static void count_difference(void *arg, const struct shadow_outputs_difference *d)
{
    struct catalog *catalog = ((struct counting *)arg)->catalog;
    struct comparison_result *out = ((struct counting *)arg)->out;
    int64_t both = d->n_old < d->n_new ? d->n_old : d->n_new;
    int64_t of_its_kind = both > 0 ? out->changed : d->n_old > 0 ? out->only_old : out->only_new;
    struct buf *json = &out->examples;

    out->changed += both;
    out->only_old += d->n_old - both;
    out->only_new += d->n_new - both;
    if (of_its_kind >= EXAMPLES_OF_A_KIND)
        return;
    json_put_open(json, NULL, '{');
    json_put_bytes(json, "topic", d->topic);
    put_part(json, "key", catalog, d->topic, deserializer_key(d->key, NULL, 0));
    json_put_time(json, "time", d->time);
    if (d->n_old > 0)
        put_part(json, "old", catalog, d->topic, deserializer_value(d->old_value, NULL, 0));
    if (d->n_new > 0)
        put_part(json, "new", catalog, d->topic, deserializer_value(d->new_value, NULL, 0));
    json_put_close(json, '}');
}

static bool is_excused(const struct comparison *c, const struct comparison_result *r)
{
    return c->old_id != 0 && r->changed == 0 && r->only_new == 0 && c->totals[OTHERS] > 0 &&
           (r->estimated || r->only_old <= c->totals[OTHERS]);
}

int comparison_result(struct comparison *c, struct catalog *catalog, struct comparison_result *out,
                      struct err *e)
{
    int64_t scale = c->totals[MASK] + 1;

    *out = (struct comparison_result){.outputs = c->totals[OUTPUTS],
                                      .not_compared = c->totals[NOT_COMPARED],
                                      .differs = c->totals[SUM] != 0,
                                      .estimated = c->totals[SUM] != 0 && scale > 1,
                                      .unread = c->unread};
    buf_append_byte(&out->examples, '[');
    int rc =
        shadow_outputs_differences(c->store, count_difference, &(struct counting){out, catalog}, e);
    json_put_close(&out->examples, ']');
    out->changed = out->changed * scale < out->outputs ? out->changed * scale : out->outputs;
    out->only_old *= scale;
    out->only_new *= scale;
    if (is_excused(c, out)) {
        out->only_old = 0;
        out->differs = out->estimated = false;
        buf_clear(&out->examples);
        buf_append_str(&out->examples, "[]");
    }
    return rc;
}
