// SPDX-License-Identifier: Apache-2.0
//
// GET /v1/topics/T/records. One search (browse/topic_search.h) can respond in three forms:
//
//   a page      {"items": […], "searched": n, "of": n, "next": cursor, "notes": […]}
//   a stream    one such page per server-sent event `records`, with the cursor as the event's id
//   a download  all matching records of the range, untruncated, as NDJSON or CSV

#include "runtime/api/broker_call.h"
#include "runtime/browse/record_json.h"
#include "runtime/browse/topic_search.h"
#include "runtime/base/heap.h"
#include "runtime/http/rows_csv_ndjson.h"
#include "runtime/http/streaming_response.h"
#include "runtime/base/err_tag.h"
#include "runtime/record/json_put.h"

enum {
    SCAN = 100000,
    SCAN_FOR_KEY = 10000000, // the default scan limit of a search by key, which is cheap
    PAGE_BYTES = 8 << 20,
    PAGE_MS = 5000,
    FOLLOW_MS = 200,
};

static const struct bytes columns[] = {
    BYTES_LIT("partition"), BYTES_LIT("offset"),     BYTES_LIT("timestamp"),
    BYTES_LIT("key"),       BYTES_LIT("headers"),    BYTES_LIT("as"),
    BYTES_LIT("value"),     BYTES_LIT("key_base64"), BYTES_LIT("headers_base64"),
    BYTES_LIT("problem"),   BYTES_LIT("undecided")};

// --- the request ---

static int read_bound(struct http_call *c, const char *name, struct seek *out, struct err *e)
{
    const char *text = http_text(c, name);

    if (seek_parse(text != NULL ? text : "newest", clock_wall_ms(clock_system()), out))
        return 0;
    return err_set(e, LEAT_EINVAL,
                   "%s must be newest, oldest, an offset, -N or " SEEK_TIMES ", not \"%s\"", name,
                   text);
}

static int read_filter(struct broker_call *d, struct search_query *q, struct err *e)
{
    struct http_call *c = d->call;
    const char *binary = http_text(c, "key_base64");
    int64_t partition = http_int(c, "partition", -1);

    *q = (struct search_query){.where = http_text(c, "where"),
                               .partition = (int32_t)partition,
                               .catalog = server_catalog(api_server(c))};
    for (size_t i = 0; i < c->n_args; i++) // http_text would truncate a key that contains a NUL
        if (bytes_eq_str(c->names[i], "key"))
            q->key = c->texts[i];
    if ((binary != NULL &&
         record_read_base64(bytes_str(binary), "key_base64", d->arena, &q->key, e) != 0) ||
        (partition != -1 && broker_call_check_partition(&d->topic, partition, e) != 0) ||
        read_bound(c, "from", &q->from, e) != 0 || read_bound(c, "until", &q->until, e) != 0)
        return e->code;
    return record_format(http_text(c, "as"), "as", &q->format, e);
}

static int read_extent(struct http_call *c, struct search_query *q, struct err *e)
{
    const char *download = http_text(c, "download"), *last = http_header(c, "Last-Event-ID");

    q->follow = http_bool(c, "follow");
    q->whole = download != NULL;
    q->after = last != NULL ? last : http_text(c, "after");
    q->limit = (int64_t)c->limit;
    q->scan = http_int(c, "scan", bytes_is_null(q->key) ? SCAN : SCAN_FOR_KEY);
    if (q->scan < 1)
        return err_set(e, LEAT_EINVAL, "scan must be a number of records above 0");
    if (q->follow && (download != NULL || q->until.kind != SEEK_NEWEST))
        return err_set(e, LEAT_EINVAL, "follow has no end, so it excludes until and download");
    if (download != NULL && strcmp(download, "ndjson") != 0 && strcmp(download, "csv") != 0)
        return err_set(e, LEAT_EINVAL, "download must be ndjson or csv, not \"%s\"", download);
    if (download != NULL && c->format != HTTP_SPREADSHEET)
        c->format = strcmp(download, "csv") == 0 ? HTTP_CSV : HTTP_NDJSON;
    if (download != NULL || (q->follow && c->format == HTTP_EVENTS))
        q->limit = q->scan = INT64_MAX;
    return 0;
}

// Responds with 400. For an error in the `where` expression, adds the column of the error.
static void refuse_query(struct http_call *c, const struct err *e)
{
    http_answer_problem(&c->answer, 400, "parameter", "%s", e->text);
    if (e->tag == ERR_TAG_COLUMN)
        json_put_int(&c->answer.body, "column", e->position);
}

// --- the responses ---

// Writes a page of matching records as JSON. If `c` is NULL, it calls search_step only once.
static int put_page(struct search *s, const struct http_call *c, struct buf *out, struct err *e)
{
    int64_t until_ms = clock_mono_ms(clock_system()) + PAGE_MS;
    struct search_progress p;
    int rc;

    json_put_open(out, NULL, '{');
    json_put_open(out, "items", '[');
    do {
        rc = search_step(s, out, e);
        p = search_progress(s);
    } while (c != NULL && rc == 0 && !p.idle && out->n < PAGE_BYTES && !http_abandoned(c) &&
             (p.searched < SCAN || clock_mono_ms(clock_system()) < until_ms));
    json_put_close(out, ']');
    search_put_state(s, out);
    json_put_close(out, '}');
    return rc;
}

struct feed {
    struct search *search;
    enum http_format format;
    bool follow;
    int64_t searched; // records scanned so far; -1 before the first search_step
};

static int send_event(struct http_stream *stream, struct feed *f, struct err *e)
{
    SCOPED(buf_deinit) struct buf page = BUF_EMPTY, id = BUF_EMPTY;
    int rc = put_page(f->search, NULL, &page, e);

    if (rc == 0 && search_progress(f->search).searched != f->searched) {
        search_cursor(f->search, &id);
        http_stream_send(stream, "records", buf_cstr(&id), buf_bytes(&page));
    }
    return rc;
}

static int send_rows(struct http_stream *stream, struct feed *f, struct err *e)
{
    SCOPED(buf_deinit) struct buf items = BUF_EMPTY, rows = BUF_EMPTY;

    if (f->searched < 0 && http_format_is_csv(f->format))
        http_rows_heading(f->format, columns, ARRAY_LEN(columns), &rows);
    buf_append_byte(&items, '[');
    TRY(search_step(f->search, &items, e));
    json_put_close(&items, ']');
    TRY(http_rows_write(f->format, buf_bytes(&items), columns, ARRAY_LEN(columns), &rows, e));
    if (rows.n > 0)
        http_stream_write(stream, buf_bytes(&rows));
    return 0;
}

static int64_t feed_step(struct http_stream *stream, void *arg)
{
    struct feed *f = arg;
    struct err e = {0};
    int rc = f->format == HTTP_EVENTS ? send_event(stream, f, &e) : send_rows(stream, f, &e);
    struct search_progress p = search_progress(f->search);

    f->searched = p.searched;
    if (rc != 0)
        http_stream_end(stream, rc == LEAT_ENOTFOUND ? "not-found" : "unavailable", e.text);
    else if (p.idle && p.damaged && f->format != HTTP_EVENTS)
        http_stream_end(stream, "unavailable", "damaged records were left out");
    else if (p.idle && !f->follow)
        http_stream_end(stream, "done", "the search has ended");
    return p.idle && f->follow ? FOLLOW_MS : 0;
}

static void feed_done(void *arg)
{
    search_free(((struct feed *)arg)->search);
    heap_free(arg);
}

// Starts a stream or a download, and takes ownership of the search.
static void start_feed(struct broker_call *d, struct search *s, bool follow)
{
    struct http_call *c = d->call;
    struct feed *f = heap_alloc(sizeof *f);
    struct http_feed feed = {.step = feed_step, .done = feed_done, .arg = f};

    *f = (struct feed){.search = s, .format = c->format, .follow = follow, .searched = -1};
    if (c->format != HTTP_EVENTS) {
        feed.type = http_format_type(c->format);
        http_answer_header(&c->answer, "Content-Disposition", "attachment; filename=\"%s.%s\"",
                           d->topic.name, c->format == HTTP_NDJSON ? "ndjson" : "csv");
    }
    http_stream_feed(c, &feed);
}

static int find(struct broker_call *d, struct err *e)
{
    struct search_query q;
    struct search *s = NULL;
    int rc = read_filter(d, &q, e);

    if (rc == 0)
        rc = read_extent(d->call, &q, e);
    if (rc == 0)
        rc = search_open(&s, d->broker, &d->topic, &q, e);
    if (rc == LEAT_EINVAL || rc == LEAT_EUSAGE)
        refuse_query(d->call, e);
    if (rc == 0 && (q.whole || d->call->format == HTTP_EVENTS)) {
        start_feed(d, s, q.follow);
        return 0;
    }
    if (rc == 0)
        rc = put_page(s, d->call, d->out, e);
    search_free(s);
    return rc;
}

// --- one record ---

static int read_record(struct broker_call *d, int32_t *partition, struct batch_record *r,
                       struct err *e)
{
    const char *position = arena_printf(d->arena, "%s@%s", http_text(d->call, "partition"),
                                        http_text(d->call, "offset"));

    if (!seek_parse_position(bytes_str(position), partition, &r->offset))
        return err_set(e, LEAT_EINVAL, "partition and offset must be non-negative integers");
    return search_record(d->broker, &d->topic, *partition, d->arena, r, e);
}

static int show(struct broker_call *d, struct err *e)
{
    struct batch_record r = {0};
    struct event ev;
    int32_t partition = 0;
    struct record_options how = {0};

    if (record_format(http_text(d->call, "as"), "as", &how.format, e) != 0 ||
        read_record(d, &partition, &r, e) != 0 ||
        search_event(d->topic.name, partition, &r, d->arena, &ev, e) != 0)
        return e->code;
    how.deserializer = deserializer_new(server_catalog(api_server(d->call)), NULL);
    deserializer_for_topic(how.deserializer, bytes_str(d->topic.name));
    bool decoded = record_view(&how, &ev, r.value, d->arena, e) == 0;

    buf_append_byte(d->out, '{');
    record_put(&how, &ev, r.value, decoded ? NULL : e->text, d->out);
    deserializer_free(how.deserializer);
    if (r.value.n > RECORD_SHOWN_BYTES)
        r.value.n = RECORD_SHOWN_BYTES;
    record_put_base64("value_base64", r.value, d->out);
    json_put_close(d->out, '}');
    return 0;
}

static int download(struct broker_call *d, struct err *e)
{
    struct batch_record r = {0};
    int32_t partition = 0;

    TRY(read_record(d, &partition, &r, e));
    d->call->answer.type = d->call->route->type;
    http_answer_header(&d->call->answer, "Content-Disposition",
                       "attachment; filename=\"%s-%d-%lld.bin\"", d->topic.name, partition,
                       (long long)r.offset);
    buf_append_bytes(d->out, r.value);
    return 0;
}

// --- routes ---

#define ABOUT_FORMAT                                                                               \
    "json, msgpack, text or bytes (default: the record's schema, else the first that decodes)"

const struct http_route route_records = {
    .verb = "GET",
    .path = "/v1/topics/:topic/records",
    .name = "search_records",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_TOPIC,
    .summary = "Searches the committed records of a topic. The range has been read to its end when "
               "`next` is null. `searched` and `of` count offsets from where the request started. "
               "A record on which `where` fails is listed with `undecided` and `problem`, and a "
               "value above 64 KiB is truncated and marked `cut`. As an event stream, each event "
               "is a page, and `Last-Event-ID` resumes without a gap.",
    .params = {{"where", HTTP_TEXT,
                "an expression that must be true; with as=text, the value is the field `text`",
                HTTP_OPTIONAL},
               {"key", HTTP_TEXT, "only records with this key", HTTP_OPTIONAL},
               {"key_base64", HTTP_TEXT, "a binary key", HTTP_OPTIONAL},
               {"from", HTTP_TEXT,
                "backwards from newest (the default), or forwards from oldest, an offset or a time",
                HTTP_OPTIONAL},
               {"until", HTTP_TEXT, "only records before this offset or time", HTTP_OPTIONAL},
               {"partition", HTTP_INT, "only this partition", HTTP_OPTIONAL},
               {"as", HTTP_TEXT, ABOUT_FORMAT, HTTP_OPTIONAL},
               {"scan", HTTP_INT,
                "the maximum number of records to read (default: 100,000; with a key 10 million)",
                HTTP_OPTIONAL},
               {"follow", HTTP_BOOL, "read forwards and include new records, in an event stream",
                HTTP_OPTIONAL},
               {"download", HTTP_TEXT,
                "ndjson or csv: all matching records, untruncated, ignoring limit and scan; fails "
                "at its end if damaged records were omitted",
                HTTP_OPTIONAL}},
    .events = "records",
    .list = true,
    BROKER_HANDLER(find)};

const struct http_route route_record = {
    .verb = "GET",
    .path = "/v1/topics/:topic/records/:partition/:offset",
    .name = "get_record",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_TOPIC,
    .summary = "Shows one record, with the first 64 KiB of its value also as base64.",
    .params = {{"as", HTTP_TEXT, ABOUT_FORMAT, HTTP_OPTIONAL}},
    BROKER_HANDLER(show)};

const struct http_route route_record_value = {
    .verb = "GET",
    .path = "/v1/topics/:topic/records/:partition/:offset/value",
    .name = "get_record_value",
    .scope = SCOPE_READ,
    .permission = PERMIT_READ_TOPIC,
    .summary = "Returns the whole value of one record as it is stored.",
    .type = "application/octet-stream",
    BROKER_HANDLER(download)};
