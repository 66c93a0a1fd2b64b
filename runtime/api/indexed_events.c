// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/indexed_events.h"

#include "runtime/api/route_helpers.h"
#include "runtime/browse/record_json.h"
#include "runtime/engine/entities/decider.h"
#include "runtime/log/read_committed_scan.h"
#include "runtime/record/json_get.h"

struct index_scan {
    const struct events_query *q;
    struct event_reader *reader;
    struct record_options options;

    // The record that was read last.
    struct arena arena;
    struct event event;
    struct bytes value;
    int64_t sequence;

    // The events [first, end) of the index's page, which are the newest that fit in a response.
    struct {
        int64_t offset;
        struct buf json;
    } found[ENTITY_EVENTS_MAX];
    int64_t first, end;
};

static int read_at(struct index_scan *s, int64_t offset)
{
    arena_reset(&s->arena);
    int rc = offset < s->reader->high
                 ? s->reader->read(s->reader, offset, &s->arena, &s->event, &s->value)
                 : 0;

    if (rc == 1) {
        s->sequence = event_sequence(s->q->job->plan, &s->event);
        s->sequence = s->sequence >= 0 ? s->sequence : s->event.offset;
    }
    return rc;
}

static bool is_of_entity(struct index_scan *s)
{
    struct err why;

    return bytes_eq(s->event.key_raw, s->q->search.key) &&
           record_view(&s->options, &s->event, s->value, &s->arena, &why) == 0 &&
           bytes_eq(json_get_bytes(&s->event.view.root, "entity", &s->arena), s->q->entity);
}

// Reads the page's events, except the newest ones if they are not published yet.
static bool read_events(struct index_scan *s, const struct event_page *page)
{
    size_t n_bytes = 0;

    s->sequence = s->event.offset = -1;
    for (; s->end < page->n; s->end++) {
        int64_t wanted = page->sequences[s->end];
        int rc = 1;

        while (rc == 1 && s->sequence < wanted) {
            // A foreign record may have any number, so an overshoot must not pass for the end.
            int64_t before = s->sequence;

            rc = read_at(s, s->event.offset + (wanted - before));
            rc = rc == 1 && s->sequence <= before ? LEAT_ECORRUPT : rc;
        }
        if (rc != 1) {
            return rc == 0 && s->q->search.after == NULL;
        }
        if (s->sequence != wanted || !is_of_entity(s) ||
            json_get_int(&s->event.view.root, "version", 0, &s->arena) != page->version + s->end) {
            return false;
        }
        struct buf *json = &s->found[s->end].json;
        s->found[s->end].offset = s->event.offset;
        json_put_open(json, NULL, '{');
        record_put(&s->options, &s->event, s->value, NULL, json);
        json_put_close(json, '}');
        for (n_bytes += json->n; n_bytes > ENTITY_PAGE_BYTES && s->first < s->end; s->first++) {
            n_bytes -= s->found[s->first].json.n;
            buf_deinit(&s->found[s->first].json);
        }
    }
    return true;
}

// Limits the page to the events before the cursor, which is at the last event of the previous page.
static bool resume(struct index_scan *s, struct event_page *page)
{
    int64_t cursor = s->reader->high++;
    bool is_known = read_at(s, cursor) == 1 && is_of_entity(s);

    s->reader->high = cursor;
    page->before = s->sequence;
    return is_known;
}

static int read_index(struct job *job, void *page, struct err *e)
{
    return job_entity_events(job, page, e);
}

bool indexed_events_put(const struct events_query *q, struct event_reader *r, struct buf *out)
{
    int64_t sequences[ENTITY_EVENTS_MAX];
    int64_t top = r->high;
    struct event_page page = {q->entity, q->search.key, INT64_MAX, q->search.limit, 0, sequences};
    struct index_scan s = {.q = q,
                           .reader = r,
                           .options = {.deserializer = deserializer_new(q->search.catalog, NULL),
                                       .format = FORMAT_JSON}};
    struct err why = {0};

    ASSERT(page.n <= ENTITY_EVENTS_MAX);
    bool ok = r->high > r->low && (q->search.after == NULL || resume(&s, &page)) &&
              hosted_job_ask(q->job, read_index, &page, &why) == 0 && read_events(&s, &page) &&
              s.end > 0;
    if (ok) {
        json_put_open(out, "items", '[');
        for (int64_t i = s.end; i-- > s.first;) {
            json_put_raw(out, NULL, buf_bytes(&s.found[i].json));
        }
        json_put_close(out, ']');
        r->high = page.version + s.first > 1 ? s.found[s.first].offset : r->low;
        event_reader_put_state(r, top, out);
    }
    for (int64_t i = s.first; i < s.end; i++) {
        buf_deinit(&s.found[i].json);
    }
    deserializer_free(s.options.deserializer);
    arena_deinit(&s.arena);
    return ok;
}

void event_reader_put_state(const struct event_reader *r, int64_t top, struct buf *out)
{
    json_put_int(out, "searched", top - r->high);
    json_put_int(out, "of", top - r->low);
    if (r->high > r->low) {
        json_put_textf(out, "next", "0@%lld", (long long)r->high);
    } else {
        json_put_null(out, "next");
    }
    json_put_raw(out, "notes", BYTES_LIT("[]"));
}

// --- the embedded broker ---

struct local_reader {
    struct event_reader base;
    const char *topic;
    struct partition *partition;
    struct scan scan;
};

static int read_local(struct event_reader *base, int64_t offset, struct arena *a, struct event *ev,
                      struct bytes *value)
{
    struct local_reader *r = container_of(base, struct local_reader, base);
    struct batch_record record;
    struct err why;

    if (!r->scan.in_batch || offset < r->scan.next ||
        offset > batch_last_offset(&r->scan.iter.header)) {
        scan_begin(&r->scan, r->partition, offset, base->high);
    }
    r->scan.next = offset;
    int rc = scan_next(&r->scan, &record, &why);
    if (rc != 1) {
        return rc;
    }
    *value = record.value;
    rc = search_event(r->topic, 0, &record, a, ev, &why);
    return rc == 0 ? 1 : rc;
}

bool indexed_events_put_local(const struct events_query *q, struct broker *b,
                              const struct broker_topic *t, struct buf *out)
{
    struct local_reader r = {.base.read = read_local, .topic = q->topic};
    struct slot *slot = NULL;
    int32_t partition = 0;
    struct err why;

    if (describe_hold(b, t->id, 0, DESCRIBE_OPEN, &slot, &why) != 0 || slot == NULL) {
        return false;
    }
    r.partition = broker_slot_partition(slot);
    r.base.low = partition_start(r.partition);
    r.base.high = partition_lso(r.partition);
    scan_init(&r.scan);
    bool ok = (q->search.after == NULL ||
               (seek_parse_position(bytes_str(q->search.after), &partition, &r.base.high) &&
                partition == 0 && r.base.high < partition_lso(r.partition))) &&
              indexed_events_put(q, &r.base, out);
    scan_deinit(&r.scan);
    broker_slot_release(slot);
    return ok;
}
