// SPDX-License-Identifier: Apache-2.0
//
// Pictures of a driven job.
//
//   table     its columns, in the order of the primary key, and the versions of its rows if it has
//             a history; operators' hidden columns are not there
//   topic     what went out since the last picture, by partition in order. A topic that is fed by
//             changes {latest} shows the last value of each key since the beginning instead: how
//             many records there are depends on where commits are, by design. A key whose last
//             value is null is gone, as one that came and went within a commit. So does a topic
//             that follows the rows of a changelog: what a key has shown in between depends on
//             which of two rows came first
//   sink      the requests that an HTTP sink has accepted, once for each id, drawn like a topic
//             A table in PostgreSQL is drawn like a topic if rows are appended to it, else like a
//             table. What depends on where commits fall is left out: appends after changes{latest},
//             and a mirror while records are parked, since it keeps some version of a rejected row
//   parked    class, key and place of each, not when it is tried again
//   counters  late and skipped records
//   job       runs, or why not
//
// With any_order, records are sorted by key, those without one by their text: between partitions
// nothing is promised. Sums of reals taken in another order differ in their last digits; that is
// not what anybody wants to be told.
#include "runtime/testkit/chaos_picture.h"

#include "runtime/engine/http_delivery.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/sinks/http_request_rules.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/record/json_put.h"
#include "runtime/testkit/driver_log.h"
#include "runtime/testkit/simulated_postgres.h"
#include "runtime/testkit/simulated_receiver.h"
#include "runtime/plan/sinks/topic_pattern.h"

struct drawing {
    struct picture *picture;
    struct driver *driver;
    const struct plan *plan;
    const struct picture_rules *rules;
    struct arena *arena;
    struct buf text;
    struct picture_part part; // the part that is being drawn
    size_t cap;
};

// --- lines ---

static struct bytes kept(struct drawing *d)
{
    struct bytes copy = arena_copy(d->arena, buf_bytes(&d->text));

    buf_clear(&d->text);
    return copy;
}

static void add_line(struct drawing *d, const struct picture_line *line)
{
    struct picture_part *p = &d->part;

    if (p->n == d->cap) {
        struct picture_line *grown;
        d->cap = d->cap > 0 ? d->cap * 2 : 8;
        grown = arena_alloc(d->arena, d->cap * sizeof *grown);
        if (p->n > 0)
            memcpy(grown, p->lines, p->n * sizeof *grown);
        p->lines = grown;
    }
    p->lines[p->n++] = *line;
}

static void begin_part(struct drawing *d, enum picture_kind kind, const char *name, int line)
{
    d->part = (struct picture_part){.kind = kind, .name = name, .job_line = line};
    d->cap = 0;
}

static void end_part(struct drawing *d)
{
    struct picture *p = d->picture;
    struct picture_part *grown = arena_alloc(d->arena, (p->n + 1) * sizeof *grown); // few

    if (p->n > 0)
        memcpy(grown, p->parts, p->n * sizeof *grown);
    grown[p->n++] = d->part;
    p->parts = grown;
}

static bool same_key(const struct picture_line *a, const struct picture_line *b)
{
    return bytes_is_null(a->key) == bytes_is_null(b->key) && bytes_eq(a->key, b->key);
}

// Whether a goes after b; of one key, what came first stays first.
static bool goes_behind(const struct picture_line *a, const struct picture_line *b)
{
    if (bytes_is_null(a->key) != bytes_is_null(b->key))
        return bytes_is_null(b->key);
    if (bytes_is_null(a->key))
        return bytes_cmp(a->text, b->text) > 0;
    return bytes_cmp(a->key, b->key) > 0;
}

// A merge sort, which keeps the order of each key's lines.
static void sort_lines(struct picture_line *lines, size_t n, struct arena *a)
{
    struct picture_line *was = arena_alloc(a, (n + 1) * sizeof *was);

    for (size_t width = 1; width < n; width *= 2) {
        memcpy(was, lines, n * sizeof *was);
        for (size_t from = 0; from + width < n; from += 2 * width) {
            size_t middle = from + width, to = middle + width < n ? middle + width : n;

            for (size_t i = from, left = from, right = middle; i < to; i++)
                if (left == middle || (right < to && goes_behind(&was[left], &was[right])))
                    lines[i] = was[right++];
                else
                    lines[i] = was[left++];
        }
    }
}

struct picture picture_by_key(const struct picture_part *part, struct arena *a)
{
    struct picture_part *copy = arena_alloc(a, sizeof *copy);

    *copy = *part;
    if (part->kind == PICTURE_TOPIC && part->n > 0) {
        copy->lines = arena_alloc(a, part->n * sizeof *copy->lines);
        memcpy(copy->lines, part->lines, part->n * sizeof *copy->lines);
        sort_lines(copy->lines, copy->n, a);
    }
    return (struct picture){copy, 1};
}

// --- tables ---

static int writer_line(const struct plan *p, int table)
{
    int line = 0, n = 0;

    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_INTO && p->nodes[i].into.table == table) {
            line = p->nodes[i].line;
            n++;
        }
    return n == 1 ? line : p->tables[table].line;
}

static void write_columns(struct buf *out, const char *const *names, int n)
{
    for (int i = 0; i < n; i++) {
        buf_append_str(out, i > 0 ? ", \"" : "\"");
        for (const char *c = names[i]; *c != 0; c++) {
            if (*c == '"')
                buf_append_byte(out, '"');
            buf_append_byte(out, (uint8_t)*c);
        }
        buf_append_byte(out, '"');
    }
}

static int row_key(struct drawing *d, const struct value *row, const char *const *names, int n,
                   struct bytes *out, struct err *e)
{
    for (int i = 0; i < n; i++) {
        struct value v;
        int rc = value_member(row, bytes_str(names[i]), d->arena, &v, e);
        if (rc == 0 && i > 0)
            buf_append_byte(&d->text, ',');
        if (rc == 0)
            rc = value_write_json(&v, &d->text, e);
        if (rc != 0)
            return rc;
    }
    *out = kept(d);
    return 0;
}

static int select_rows(struct drawing *d, struct tables *t, int table, struct value *rows,
                       struct err *e)
{
    const char *const *names, *const *types, *const *key;
    int n = t->ops->columns(t, table, &names, &types), n_key = t->ops->primary_key(t, table, &key);
    struct bytes sql;

    buf_append_str(&d->text, "select ");
    write_columns(&d->text, names, n);
    buf_append_str(&d->text, " from ");
    write_columns(&d->text, &d->plan->tables[table].name, 1);
    buf_append_str(&d->text, " order by ");
    write_columns(&d->text, n_key > 0 ? key : names, n_key > 0 ? n_key : n); // a view may have none
    sql = kept(d);
    return t->ops->sql(t, sql, NULL, d->arena, rows, e);
}

static int select_history(struct drawing *d, struct tables *t, int table, struct value *rows,
                          struct err *e)
{
    const char *const *key;
    int n_key = t->ops->primary_key(t, table, &key);
    struct bytes sql;

    buf_append_str(&d->text, "select * from ");
    write_columns(&d->text, &d->part.name, 1);
    buf_append_str(&d->text, " order by ");
    write_columns(&d->text, key, n_key);
    buf_append_str(&d->text, ", valid_from");
    sql = kept(d);
    return t->ops->sql(t, sql, NULL, d->arena, rows, e);
}

static int add_rows(struct drawing *d, struct tables *t, int table, const struct value *rows,
                    struct err *e)
{
    const char *const *key;
    int rc = 0, n_key = t->ops->primary_key(t, table, &key);

    for (size_t i = 1; i <= value_count(rows) && rc == 0; i++) {
        struct picture_line line = {.more = BYTES_LIT("")};
        struct value row;
        rc = value_element(rows, (int64_t)i, d->arena, &row, e);
        if (rc == 0)
            rc = row_key(d, &row, key, n_key, &line.key, e);
        if (rc == 0)
            rc = value_write_json(&row, &d->text, e);
        line.text = kept(d);
        add_line(d, &line);
    }
    return rc;
}

// Its rows, or the versions of its rows.
static int draw_table(struct drawing *d, int table, bool history, struct err *e)
{
    struct tables *t = driver_store(d->driver)->tables;
    const char *name = d->plan->tables[table].name;
    struct value rows = VALUE_OF_MISSING;
    int rc;

    if (history)
        name = arena_printf(d->arena, "%s__history", name);
    begin_part(d, PICTURE_TABLE, name, writer_line(d->plan, table));
    rc = history ? select_history(d, t, table, &rows, e) : select_rows(d, t, table, &rows, e);
    if (rc == 0)
        rc = add_rows(d, t, table, &rows, e);
    end_part(d);
    return rc;
}

// --- topics ---

static bool is_http_node_of(const struct plan_node *n, const char *name)
{
    return plan_node_http(n) != NULL && bytes_starts(bytes_str(name), BYTES_LIT(SINK_PREFIX)) &&
           strcmp(plan_node_sink(n)->name, name + strlen(SINK_PREFIX)) == 0;
}

static bool publishes_to(const struct plan_node *n, const char *topic)
{
    return (n->kind == NODE_TO && strcmp(n->to.topic, topic) == 0) || is_http_node_of(n, topic) ||
           (plan_postgres_append(n) != NULL && strcmp(plan_postgres_append(n)->table, topic) == 0);
}

static bool reaches(const struct plan *p, int node, const char *topic)
{
    for (int i = node; i < p->n_nodes; i++)
        if (publishes_to(&p->nodes[i], topic) && plan_reaches(p, node, i))
            return true;
    return false;
}

static bool only_latest(const struct plan *p, const char *topic)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool latest =
            (n->kind == NODE_CHANGES && n->changes.latest) ||
            ((n->kind == NODE_TO || plan_node_sink(n) != NULL) && n->retracts);
        if (latest && reaches(p, i, topic))
            return true;
    }
    return false;
}

// Tests whether the topic gets the changes of a materialized view. Their event time is the latest
// of their commit, so it depends on where commits are.
static bool has_commit_times(const struct plan *p, const char *topic)
{
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (n->kind == NODE_CHANGES && n->changes.table >= 0 &&
            p->tables[n->changes.table].select != NULL && reaches(p, i, topic))
            return true;
    }
    return false;
}

static void record_line(struct drawing *d, const struct batch_record *r, struct picture_line *out)
{
    struct header *headers = NULL;

    *out = (struct picture_line){
        .key = bytes_is_null(r->key) ? BYTES_NULL : arena_copy(d->arena, r->key),
        .text = bytes_is_null(r->value) ? BYTES_LIT("null") : arena_copy(d->arena, r->value)};
    if (has_commit_times(d->plan, d->part.name))
        buf_append_str(&d->text, "the time of its commit");
    else
        buf_printf(&d->text, "time %lld", (long long)r->timestamp);
    if (batch_record_headers(r, d->arena, &headers, NULL) != 0)
        headers = NULL;
    for (int i = 0; headers != NULL && i < r->n_headers; i++) {
        if (bytes_starts(headers[i].name, BYTES_LIT("leat.command.")))
            continue; // it depends on the command's offset, which repeated commands move
        buf_printf(&d->text, ", header %.*s ", BYTES_FMT(headers[i].name));
        json_write_text(headers[i].value, &d->text);
    }
    out->more = kept(d);
}

static void keep_latest(struct drawing *d, const struct picture_line *line)
{
    for (size_t i = 0; i < d->part.n; i++)
        if (same_key(&d->part.lines[i], line)) {
            d->part.lines[i] = *line;
            return;
        }
    add_line(d, line);
}

static void drop_gone(struct drawing *d)
{
    size_t n = 0;

    for (size_t i = 0; i < d->part.n; i++)
        if (!bytes_eq_str(d->part.lines[i].text, "null"))
            d->part.lines[n++] = d->part.lines[i];
    d->part.n = n;
}

// Adds a topic's records to the part. In the part of a pattern, each line names its topic.
static void add_records(struct drawing *d, const char *topic, bool latest, bool named)
{
    struct driver_log *log = driver_topics(d->driver);
    const struct batch_record *records;
    size_t first = 0;
    size_t n = latest || d->rules->whole ? driver_log_read(log, topic, &first, &records)
                                         : driver_log_take(log, topic, &records);

    for (size_t i = 0; i < n; i++) {
        struct picture_line line;
        record_line(d, &records[i], &line);
        if (named) {
            struct bytes *label = bytes_is_null(line.key) ? &line.more : &line.key;

            buf_printf(&d->text, "%s: ", topic);
            buf_append_bytes(&d->text, *label);
            *label = kept(d);
        }
        if (latest)
            keep_latest(d, &line);
        else
            add_line(d, &line);
    }
}

// Returns the first topic after `after`, by name, that matches the pattern; or NULL.
static const char *next_match(const struct driver_log *log, const char *pattern, const char *after)
{
    const char *next = NULL;

    for (size_t i = 0; i < log->n_topics; i++) {
        const char *name = log->topics[i]->name;

        if (topic_pattern_matches(pattern, name) && strcmp(name, after) > 0 &&
            (next == NULL || strcmp(name, next) < 0))
            next = name;
    }
    return next;
}

// Draws a topic, or all topics of a pattern as one part.
static void draw_topic(struct drawing *d, const char *topic, int job_line)
{
    bool latest = only_latest(d->plan, topic);

    begin_part(d, PICTURE_TOPIC, topic, job_line);
    if (strchr(topic, '*') == NULL)
        add_records(d, topic, latest, false);
    else
        for (const char *t = ""; (t = next_match(driver_topics(d->driver), topic, t)) != NULL;)
            add_records(d, t, latest, true);
    if (latest)
        drop_gone(d);
    if (latest || d->rules->any_order)
        sort_lines(d->part.lines, d->part.n, d->arena);
    end_part(d);
}

static bool drawn(const struct drawing *d, const char *topic)
{
    for (size_t i = 0; i < d->picture->n; i++)
        if (d->picture->parts[i].kind == PICTURE_TOPIC &&
            strcmp(d->picture->parts[i].name, topic) == 0)
            return true;
    return false;
}

static void draw_topics(struct drawing *d)
{
    const struct plan *p = d->plan;

    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_TO && !drawn(d, p->nodes[i].to.topic))
            draw_topic(d, p->nodes[i].to.topic, p->nodes[i].line);
    if (p->errors.dead != NULL && !drawn(d, p->errors.dead))
        draw_topic(d, p->errors.dead, 0);
}

// --- HTTP sinks ---

// Returns the path and key of the request's row, for a sink whose `key` only orders the requests.
static struct bytes address_of(const struct delivery *sent, struct arena *a)
{
    struct bytes lines = http_options_of(sent).headers, name, value, key = sent->key;

    while (http_next_header(&lines, &name, &value))
        if (bytes_eq_str(name, HTTP_KEY) || bytes_eq_str(name, HTTP_RECORD_KEY)) // in that order
            key = value;
    if (sent->target.n == 0)
        return key;

    struct buf address = BUF_EMPTY;
    buf_printf(&address, "%.*s ", BYTES_FMT(sent->target));
    buf_append_bytes(&address, key);
    return arena_move(a, &address);
}

static void draw_requests(struct drawing *d, const struct plan_node *n)
{
    const char *sink = plan_node_sink(n)->name;
    const char *name = arena_printf(d->arena, SINK_PREFIX "%s", sink);
    struct simulated_receiver *r = driver_receiver(d->driver);
    bool latest = only_latest(d->plan, name);
    bool only_orders = latest && n->on_changelog && plan_node_http(n)->has_key &&
                       !plan_sink_rekeys(d->plan, n);

    begin_part(d, PICTURE_TOPIC, name, n->line);
    for (size_t i = 0; i < r->n_log; i++) {
        struct received *x = r->log[i];
        const struct delivery *sent = &x->delivery;

        if (!x->accepted || !bytes_eq_str(sent->sink, sink) ||
            (x->is_drawn && !latest && !d->rules->whole))
            continue;
        x->is_drawn = true;
        buf_printf(&d->text, "path \"%.*s\", ", BYTES_FMT(sent->target));
        json_write_text(sent->options, &d->text);
        struct bytes key = only_orders ? address_of(sent, d->arena) : sent->key;
        struct picture_line line = {
            .key = bytes_is_null(key) ? BYTES_NULL : arena_copy(d->arena, key),
            .text = arena_copy(d->arena, sent->body),
            .more = kept(d)};
        if (latest && line.text.n == 0 && !bytes_starts(sent->options, BYTES_LIT("GET")))
            line.text = BYTES_LIT("null"); // a deletion without a body
        (latest ? keep_latest : add_line)(d, &line);
    }
    if (latest)
        drop_gone(d);
    sort_lines(d->part.lines, d->part.n, d->arena);
    end_part(d);
}

static void draw_http_sinks(struct drawing *d)
{
    const struct plan *p = d->plan;

    for (const struct plan_node *n = NULL; (n = plan_next_sink(p, n)) != NULL;)
        if (plan_node_http(n) != NULL)
            draw_requests(d, n);
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (plan_node_reply(n) != NULL && !drawn(d, plan_node_reply(n)))
            draw_topic(d, plan_node_reply(n), n->line);
}

// --- PostgreSQL sinks ---

static void draw_written(struct drawing *d, const struct postgres_target *x)
{
    struct store *store = driver_store(d->driver);
    struct simulated_table *t =
        simulated_postgres_table(driver_postgres(d->driver), x->sink.name, x->table);
    bool appends = x->source == NULL;
    bool varies = appends ? only_latest(d->plan, x->table) : store->ops->park_count(store) > 0;

    begin_part(d, appends ? PICTURE_TOPIC : PICTURE_TABLE,
               arena_printf(d->arena, SINK_PREFIX "%s/%s", x->sink.name, x->table), x->line);
    for (size_t i = 0; i < t->n && !varies; i++) {
        struct simulated_row *row = t->rows[i];

        if (bytes_is_null(row->json) || (appends && row->is_drawn && !d->rules->whole))
            continue;
        row->is_drawn = true;
        struct picture_line line = {
            .key = bytes_is_null(row->key) ? BYTES_NULL : arena_copy(d->arena, row->key),
            .text = arena_copy(d->arena, row->json),
            .more = BYTES_LIT("")};
        add_line(d, &line);
    }
    sort_lines(d->part.lines, d->part.n, d->arena);
    end_part(d);
}

// --- the rest ---

static int parked_line(void *arg, const struct parked_row *r)
{
    struct drawing *d = arg;
    struct picture_line line = {.more = BYTES_LIT("")};

    json_put_open(&d->text, NULL, '{');
    json_put_text(&d->text, "class", r->state == PARKED_SEQUENCE ? "sequence" : err_name(r->class));
    json_put_string(&d->text, "key", r->record_key);
    json_put_string(&d->text, "topic", r->topic);
    json_put_int(&d->text, "partition", r->partition);
    if (!bytes_eq_str(r->entry, COMMANDS_ENTRY))
        json_put_int(&d->text, "offset", r->offset);
    json_put_close(&d->text, '}');
    line.text = kept(d);
    line.key = line.text;
    add_line(d, &line);
    return 0;
}

static int draw_parked(struct drawing *d, struct err *e)
{
    struct store *s = driver_store(d->driver);
    int rc;

    begin_part(d, PICTURE_PARKED, "parked records", 0);
    rc = s->ops->park_scan(s, NULL, NULL, parked_line, d, e);
    if (d->rules->any_order)
        sort_lines(d->part.lines, d->part.n, d->arena);
    end_part(d);
    return rc;
}

static int draw_counter(struct drawing *d, struct number_key key, const char *shown, struct err *e)
{
    struct store *s = driver_store(d->driver);
    const char *name = number_key_name(key, NULL);
    struct picture_line line = {.key = bytes_str(name), .more = BYTES_LIT("")};
    int64_t v = 0;
    int rc = s->ops->number_get(s, key, &v, e);

    begin_part(d, PICTURE_COUNTER, shown, 0);
    buf_printf(&d->text, "%lld", (long long)v);
    line.text = kept(d);
    add_line(d, &line);
    end_part(d);
    return rc < 0 ? rc : 0;
}

static void draw_job(struct drawing *d)
{
    struct picture_line line = {.key = BYTES_LIT("job"), .more = BYTES_LIT("")};

    begin_part(d, PICTURE_JOB, "the job", 0);
    buf_append_str(&d->text, d->rules->stopped != NULL ? d->rules->stopped : "runs");
    line.text = kept(d);
    add_line(d, &line);
    end_part(d);
}

int picture_draw(struct picture *p, struct driver *driver, const struct picture_rules *rules,
                 struct arena *a, struct err *e)
{
    struct drawing d = {.picture = p,
                        .driver = driver,
                        .plan = driver_plan(driver),
                        .rules = rules,
                        .arena = a,
                        .text = BUF_EMPTY};
    int rc = 0;

    draw_job(&d);
    for (int i = 0; i < d.plan->n_tables && rc == 0; i++) {
        rc = draw_table(&d, i, false, e);
        if (rc == 0 && d.plan->tables[i].history != NULL)
            rc = draw_table(&d, i, true, e);
    }
    draw_topics(&d);
    draw_http_sinks(&d);
    for (int i = 0; plan_postgres_target(d.plan, i) != NULL; i++)
        draw_written(&d, plan_postgres_target(d.plan, i));
    if (rc == 0)
        rc = draw_parked(&d, e);
    if (rc == 0)
        rc = draw_counter(&d, NUMBER(SKIPPED), "the number of skipped records", e);
    if (rc == 0)
        rc = draw_counter(&d, NUMBER(LATE), "the number of late records", e);
    buf_deinit(&d.text);
    return rc;
}
