// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/external_events.h"

#include "runtime/base/clock.h"
#include "runtime/base/early_return.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/browse/record_json.h"
#include "runtime/client/kafka/message_event.h"
#include "runtime/client/kafka/client.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum { RANGE_FIRST = 1024, RANGE_MAX = 256 * 1024 };
enum { SEEK_DISTANCE = 4096 }; // fewer records are consumed, since they are probably fetched
enum { SCAN_MS = 5000, SILENCE_MS = 20000, POLL_MS = 100 };

struct event_scan {
    struct kafka_client *client;
    const char *topic;
    struct bytes entity, id;
    struct record_options options;
    struct event_reader reader;
    int64_t position; // the consumer's next offset during the index scan; -1: it has none
    int64_t until_ms; // when the index scan gives up
    int64_t n_wanted;

    // The newest matches in the current range, as a ring with the positions [first, end).
    struct match {
        int64_t offset, version;
        struct buf json;
    } matches[ENTITY_EVENTS_MAX + 1];
    size_t first, end;
    size_t n_bytes; // their size, and that of the events that the page has already
};

static int64_t now_ms(void)
{
    return clock_mono_ms(clock_system());
}

static struct match *match_at(struct event_scan *s, size_t i)
{
    return &s->matches[i % ARRAY_LEN(s->matches)];
}

static void keep_if_matches(struct event_scan *s, const struct kafka_message *m, struct arena *a)
{
    struct event ev = message_event(s->topic, m);
    struct err why;

    if (!bytes_eq(m->key, s->id) || record_view(&s->options, &ev, m->value, a, &why) != 0 ||
        !bytes_eq(json_get_bytes(&ev.view.root, "entity", a), s->entity)) {
        return;
    }
    struct match *x = match_at(s, s->end++);
    *x = (struct match){m->offset, json_get_int(&ev.view.root, "version", 0, a), BUF_EMPTY};
    json_put_open(&x->json, NULL, '{');
    record_put(&s->options, &ev, m->value, NULL, &x->json);
    json_put_close(&x->json, '}');
    s->n_bytes += x->json.n;
    while (s->end - s->first > (s->n_bytes > ENTITY_PAGE_BYTES ? 1 : (size_t)s->n_wanted)) {
        x = match_at(s, s->first++);
        s->n_bytes -= x->json.n;
        buf_deinit(&x->json);
    }
}

static int read_range(struct event_scan *s, int64_t from, struct err *e)
{
    int64_t heard_ms = now_ms();
    SCOPED(arena_deinit) struct arena a = {0};
    struct kafka_message m;

    kafka_add(s->client, s->topic, 0, from);
    int rc = kafka_assign(s->client, e);
    while (rc >= 0 && rc != KAFKA_END && from < s->reader.high) {
        arena_reset(&a);
        rc = kafka_consume(s->client, POLL_MS, &a, &m, e);
        if (rc == KAFKA_MESSAGE) {
            heard_ms = now_ms();
            from = m.offset + 1;
            if (m.offset < s->reader.high) {
                keep_if_matches(s, &m, &a);
            }
        } else if (rc == KAFKA_NOTHING && now_ms() - heard_ms > SILENCE_MS) {
            rc = err_set(e, LEAT_EBUSY,
                         "the cluster sends no records; `leat status` shows its state");
        }
    }
    return rc < 0 ? rc : 0;
}

// Moves the matches of the range that begins at `from` to the page, newest first.
static void put_range(struct event_scan *s, int64_t from, struct buf *out)
{
    bool is_full = s->first > 0 || s->n_bytes > ENTITY_PAGE_BYTES;

    s->reader.high = s->first > 0 ? match_at(s, s->first)->offset : from;
    s->n_wanted = is_full ? 0 : s->n_wanted - (int64_t)s->end;
    while (s->end > s->first) {
        struct match *x = match_at(s, --s->end);

        json_put_raw(out, NULL, buf_bytes(&x->json));
        buf_deinit(&x->json);
        s->reader.high = x->version == 1 ? s->reader.low : s->reader.high;
    }
    s->first = s->end = 0;
}

static int set_bounds(struct event_scan *s, const char *after, struct err *e)
{
    SCOPED(arena_deinit) struct arena a = {0};
    struct kafka_topic *t = NULL;
    size_t n = 0;
    int32_t partition = 0;
    int rc = kafka_topics(s->client, s->topic, &a, &t, &n, e);

    if (rc == 0 && (n == 0 || t->n_partitions == 0 || t->start[0] < 0 || t->end[0] < 0)) {
        rc = err_set(e, LEAT_EBUSY, "its leader does not respond: try again");
    } else if (rc == 0) {
        s->reader.low = t->start[0];
        s->reader.high = after == NULL ? t->end[0] : s->reader.low;
        if (after != NULL && strcmp(after, "end") != 0 &&
            (!seek_parse_position(bytes_str(after), &partition, &s->reader.high) ||
             partition != 0 || s->reader.high < s->reader.low || s->reader.high > t->end[0])) {
            rc = err_set(e, LEAT_EINVAL, "\"%.80s\" is not the `next` of this search", after);
        }
    }
    return rc;
}

static int put_page(struct event_scan *s, struct buf *out, struct err *e)
{
    int64_t until_ms = now_ms() + SCAN_MS;
    int64_t top = s->reader.high;
    int rc = 0;

    json_put_open(out, "items", '[');
    for (int64_t width = RANGE_FIRST;
         rc == 0 && s->reader.high > s->reader.low && s->n_wanted > 0 && now_ms() < until_ms;
         width = min_i64(4 * width, RANGE_MAX)) {
        int64_t from = max_i64(s->reader.low, s->reader.high - width);

        rc = read_range(s, from, e);
        put_range(s, from, out);
    }
    json_put_close(out, ']');
    event_reader_put_state(&s->reader, top, out);
    return rc;
}

static int read_record(struct event_reader *r, int64_t offset, struct arena *a, struct event *ev,
                       struct bytes *value)
{
    struct event_scan *s = container_of(r, struct event_scan, reader);
    struct kafka_message m;
    struct err why;
    int rc = 0;

    if (s->position < 0 || offset < s->position || offset - s->position > SEEK_DISTANCE) {
        kafka_add(s->client, s->topic, 0, offset);
        rc = kafka_assign(s->client, &why);
    }
    while (rc >= 0 && rc != KAFKA_END) {
        arena_reset(a);
        rc = now_ms() < s->until_ms ? kafka_consume(s->client, POLL_MS, a, &m, &why) : LEAT_EBUSY;
        if (rc == KAFKA_MESSAGE && m.offset >= offset) {
            s->position = m.offset + 1;
            *ev = message_event(s->topic, &m);
            *value = m.value;
            return m.offset < r->high;
        }
    }
    return rc < 0 ? rc : 0;
}

int external_events_put(const struct kafka_access *access, const struct events_query *query,
                        struct buf *out, struct err *e)
{
    const struct search_query *q = &query->search;
    struct kafka_options options = {.access = *access, .role = KAFKA_CONSUMER};
    struct event_scan s = {
        .topic = query->topic,
        .reader.read = read_record,
        .position = -1,
        .until_ms = now_ms() + SILENCE_MS,
        .entity = query->entity,
        .id = q->key,
        .n_wanted = q->limit,
        .options = {.deserializer = deserializer_new(q->catalog, NULL), .format = FORMAT_JSON}};

    ASSERT(q->limit >= 1 && q->limit <= ENTITY_EVENTS_MAX);
    int rc = kafka_open(&s.client, &options, e);
    if (rc == 0) {
        rc = set_bounds(&s, q->after, e);
        if (rc == 0 && !indexed_events_put(query, &s.reader, out)) {
            rc = fail_switch("entity_refuses_scans") ? err_set(e, LEAT_EINVAL, "it is scanned")
                                                     : put_page(&s, out, e);
        }
        kafka_close(s.client);
    }
    deserializer_free(s.options.deserializer);
    return err_wrap(e, rc, "topic %s", s.topic);
}
