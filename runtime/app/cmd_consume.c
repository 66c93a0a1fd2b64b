// SPDX-License-Identifier: Apache-2.0
//
// leat consume: records of a topic on standard output, filtered by the job language's expressions,
// plotted if asked. Reads by assignment: it joins no group and commits nothing.
//
// On a terminal control characters are escaped (shown.h); a file or pipe gets the bytes. A record
// on which an expression fails is left out, and reported at the end.
#include <stdio.h>
#include <time.h>

#include "runtime/app/commands.h"
#include "runtime/app/fields_wanted.h"
#include "runtime/app/interrupt.h"
#include "runtime/app/json_text.h"
#include "runtime/app/shown.h"
#include "runtime/app/tail.h"
#include "runtime/app/terminal.h"
#include "runtime/app/tool_access.h"
#include "runtime/base/clock.h"
#include "runtime/base/datetime.h"
#include "runtime/base/heap.h"
#include "runtime/base/number.h"
#include "runtime/kafka/client.h"

enum {
    OFFSET_BEGINNING = -2,
    OFFSET_END = -1,
    OFFSET_TAIL = -2000,
    SELECTS_MAX = 32,
    PLOT_MAX = 60,
    POLL_MS = 100,
    SILENT_SAY_MS = 30000,
    INTERRUPTED_S = 3,  // time after Ctrl-C to print the closing remarks
    GONE_MS_MAX = 10000 // how long to wait for a lost server, without -f
};

struct selected {
    struct bytes name;
    struct expr *expr;
};

struct consume {
    struct args *args;
    const char *topic;
    struct kafka_access access;
    struct kafka_client *client;
    const atomic_bool *stop;
    struct fieldplan *fields;
    struct fields_wanted wanted;
    struct expr *where, *plot;
    struct selected selects[SELECTS_MAX];
    size_t n_selects;
    int64_t *ends; // the end offset of each partition; reading without -f stops there
    int64_t *next;
    int32_t n_partitions;
    bool follow;
    int64_t limit, printed, wait_ms;
    int64_t gone_ns;   // since when no broker answers; 0: one does
    int64_t silent_ms; // how long a server that is there has sent nothing
    struct err first_bad;
    int64_t n_bad; // records that could not be read
    double points[PLOT_MAX];
    size_t n_points;
    struct arena names; // holds the texts of --select and of `access`
    struct arena arena; // reset for each record
};

// --- the server ---

static int open_consumer(const struct consume *c, bool uncommitted, struct kafka_client **out,
                         struct err *e)
{
    struct kafka_options o = {.access = c->access,
                              .role = KAFKA_CONSUMER,
                              .uncommitted = uncommitted,
                              .wait_ms = c->wait_ms,
                              .stop = c->stop};

    return kafka_open(out, &o, e);
}

// Says once that the server is gone, and once that it is back. An error when it stays away from one
// who does not follow.
static int check_server(struct consume *c, struct err *e)
{
    int rc = kafka_gone(c->client, e);
    int64_t now = clock_mono_ns(clock_system()),
            limit_ms = c->wait_ms > 0 ? c->wait_ms : GONE_MS_MAX;

    if (rc == 0 && c->gone_ns != 0) {
        fprintf(stderr, "leat consume: the server is back\n");
        c->gone_ns = 0;
    } else if (rc != 0 && c->gone_ns == 0) {
        fprintf(stderr, "leat consume: the server has gone; waiting until it is back\n");
        c->gone_ns = now;
    }
    return rc != 0 && !c->follow && now - c->gone_ns > limit_ms * 1000000 ? rc : 0;
}

// Returns as kafka_consume. librdkafka retries a broker's storage error for ever without a word, so
// records that are known to be there and do not come are reported here.
static int next_message(struct consume *c, struct kafka_message *m, struct err *e)
{
    static const char silent[] = "the server has more records but sends none; its log may say why";
    int rc = kafka_consume(c->client, POLL_MS, &c->arena, m, e);

    if (rc == KAFKA_NOTHING)
        rc = check_server(c, e);
    c->silent_ms = rc != KAFKA_NOTHING || c->follow || c->gone_ns != 0 ? 0 : c->silent_ms + POLL_MS;
    if (c->wait_ms > 0 && c->silent_ms > c->wait_ms)
        return err_set(e, LEAT_EIO, "%s", silent);
    if (c->silent_ms == SILENT_SAY_MS)
        fprintf(stderr, "leat consume: %s\n", silent);
    return rc;
}

// The stable ends are asked for again after the true ones, so that new records are not mistaken
// for an open transaction.
static void mention_open_transaction(const struct consume *c, int64_t only, struct arena *a)
{
    struct kafka_client *other = NULL;
    struct kafka_topic *all = NULL, *stable = NULL;
    struct err e = {0};
    size_t n;
    int rc = open_consumer(c, true, &other, &e);

    if (rc == 0)
        rc = kafka_topics(other, c->topic, a, &all, &n, &e);
    kafka_close(other);
    if (rc != 0 || kafka_topics(c->client, c->topic, a, &stable, &n, &e) != 0)
        return;
    for (int32_t p = 0; p < all->n_partitions && p < stable->n_partitions; p++) {
        if ((only >= 0 && only != p) || stable->end[p] < 0 || stable->end[p] >= all->end[p])
            continue;
        fprintf(stderr,
                "leat consume: an open transaction holds back %s/%d from offset %lld to its end "
                "at %lld; `leat transactions` shows it\n",
                c->topic, p, (long long)stable->end[p], (long long)all->end[p]);
        return;
    }
}

// --- where to begin ---

// "earliest", "latest", an offset, or -n for the last n records.
static bool parse_from(const char *text, int64_t *offset)
{
    if (strcmp(text, "earliest") == 0)
        *offset = OFFSET_BEGINNING;
    else if (strcmp(text, "latest") == 0)
        *offset = OFFSET_END;
    else if (number_parse_int(bytes_str(text), offset) != 0)
        return false;
    else if (*offset < 0)
        *offset = OFFSET_TAIL + *offset;
    return true;
}

static int64_t first_offset(int64_t from, int64_t start, int64_t end)
{
    int64_t first = from >= 0 ? from : from == OFFSET_END ? end : start;

    return first < start ? start : first > end ? end : first;
}

// A leader that does not answer is no empty partition.
static int check_ends(const struct consume *c, const struct kafka_topic *t, int64_t only,
                      struct err *e)
{
    for (int32_t p = 0; p < t->n_partitions; p++)
        if (t->end[p] < 0 && (only < 0 || only == p))
            return err_set(e, LEAT_ECONNECT, "the broker that has %s/%d does not answer", c->topic,
                           p);
    return 0;
}

static int check_partition(const struct consume *c, int64_t only, struct err *e)
{
    if (only < c->n_partitions)
        return 0;
    return err_set(e, LEAT_ENOTFOUND, "the topic %s has %d partition%s, from 0; there is no %lld",
                   c->topic, c->n_partitions, c->n_partitions == 1 ? "" : "s", (long long)only);
}

// Reads the next window of each search. Returns 1 if there was any, 0 if not, or an error.
static int read_windows(struct consume *c, struct tail *tails, struct err *e)
{
    struct kafka_message m;
    int n_reading = 0, rc;

    for (int32_t p = 0; p < c->n_partitions; p++) {
        if (!tail_next(&tails[p]))
            continue;
        kafka_add(c->client, c->topic, p, tails[p].from);
        n_reading++;
    }
    if (n_reading == 0)
        return 0;
    rc = kafka_assign(c->client, e);
    while (rc >= 0 && n_reading > 0 && !atomic_load(c->stop)) {
        arena_reset(&c->arena);
        rc = next_message(c, &m, e);
        if (rc > 0)
            n_reading -= tail_see(&tails[m.partition], rc == KAFKA_END ? INT64_MAX : m.offset);
    }
    return rc < 0 ? rc : n_reading == 0;
}

// Moves the start of each partition in `t` up to its last `n` records.
static int narrow_to_last(struct consume *c, struct kafka_topic *t, int64_t n, int64_t only,
                          struct err *e)
{
    struct tail *tails = heap_alloc((size_t)c->n_partitions * sizeof *tails);
    int rc = 1;

    for (int32_t p = 0; p < c->n_partitions; p++)
        tail_init(&tails[p], t->start[p], t->end[p], only < 0 || only == p ? n : 0);
    while (rc == 1)
        rc = read_windows(c, tails, e);
    for (int32_t p = 0; p < c->n_partitions; p++) {
        t->start[p] = tails[p].from;
        tail_deinit(&tails[p]);
    }
    heap_free(tails);
    return rc;
}

static void begin_at(struct consume *c, const struct kafka_topic *t, int64_t from, int64_t only)
{
    int64_t end_max = 0;

    for (int32_t p = 0; p < c->n_partitions; p++) {
        c->ends[p] = c->next[p] = t->end[p];
        if (only >= 0 && only != p)
            continue;
        c->next[p] = first_offset(from, t->start[p], t->end[p]);
        kafka_add(c->client, c->topic, p, c->next[p]);
        if (t->end[p] > end_max)
            end_max = t->end[p];
    }
    if (from > end_max)
        fprintf(stderr, "leat consume: --from %lld is past the end, which is %lld\n",
                (long long)from, (long long)end_max);
}

// With -f, --timeout waits for a topic as it does for a server: a job makes those that it writes a
// moment after it has begun. *waited: every record in it has come since.
static int find_topic(struct consume *c, struct arena *a, struct kafka_topic **topic, bool *waited,
                      struct err *e)
{
    int64_t until = clock_mono_ms(clock_system()) + (c->follow ? c->wait_ms : 0);
    struct timespec pause = {.tv_nsec = 100000000};
    size_t n;
    int rc;

    *waited = false;
    while ((rc = kafka_topics(c->client, c->topic, a, topic, &n, e)) == LEAT_ENOTFOUND &&
           clock_mono_ms(clock_system()) < until && !atomic_load(c->stop)) {
        *waited = true;
        nanosleep(&pause, NULL);
    }
    return rc;
}

static int assign(struct consume *c, struct err *e)
{
    struct kafka_topic *topics;
    struct arena a;
    int64_t from, only = -1;
    bool waited;
    int rc;

    if (!parse_from(args_get(c->args, "--from", c->follow ? "latest" : "earliest"), &from))
        return err_set(e, LEAT_EUSAGE, "--from wants earliest, latest, an offset or -N");
    rc = args_int(c->args, "--partition", 0, INT32_MAX, &only, e);
    if (rc != 0)
        return rc;
    arena_init(&a);
    rc = find_topic(c, &a, &topics, &waited, e);
    if (rc == 0 && waited && !args_has(c->args, "--from"))
        from = OFFSET_BEGINNING;
    if (rc == 0) {
        c->n_partitions = topics[0].n_partitions;
        c->ends = heap_alloc((size_t)c->n_partitions * sizeof *c->ends);
        c->next = heap_alloc((size_t)c->n_partitions * sizeof *c->next);
        rc = check_partition(c, only, e);
    }
    if (rc == 0)
        rc = check_ends(c, &topics[0], only, e);
    if (rc == 0)
        mention_open_transaction(c, only, &a);
    if (rc == 0 && from <= OFFSET_TAIL)
        rc = narrow_to_last(c, &topics[0], OFFSET_TAIL - from, only, e);
    if (rc == 0) {
        begin_at(c, &topics[0], from, only);
        rc = kafka_assign(c->client, e);
    }
    arena_deinit(&a);
    return rc;
}

static bool at_end(const struct consume *c)
{
    for (int32_t p = 0; p < c->n_partitions; p++)
        if (c->next[p] < c->ends[p])
            return false;
    return true;
}

// --- one record ---

static void event_of(const struct consume *c, const struct kafka_message *m, struct event *ev)
{
    *ev = (struct event){.topic = bytes_str(c->topic),
                         .partition = m->partition,
                         .offset = m->offset,
                         .timestamp = m->timestamp,
                         .time = m->timestamp,
                         .key = value_of_key(m->key),
                         .key_raw = m->key,
                         .headers = m->headers,
                         .n_headers = m->n_headers};
}

static int select_value(struct consume *c, const struct expr_env *env, struct buf *out,
                        struct err *e)
{
    struct value v;
    int rc = 0;

    buf_append_byte(out, '{');
    for (size_t i = 0; i < c->n_selects && rc == 0; i++) {
        rc = expr_eval(c->selects[i].expr, env, &v, e);
        if (rc != 0 || v.type == VALUE_MISSING)
            continue;
        if (out->p[out->n - 1] != '{')
            buf_append_byte(out, ',');
        json_write_text(c->selects[i].name, out);
        buf_append_byte(out, ':');
        rc = value_write_json(&v, out, e);
    }
    buf_append_byte(out, '}');
    return rc;
}

// As the value that it is where it is JSON, on one line; else as text.
static void append_value(struct consume *c, struct bytes value, struct buf *out)
{
    struct value v;

    if (bytes_is_null(value))
        buf_append_str(out, "null");
    else if (value_decode(FORMAT_JSON, value, &c->arena, &v, NULL) != 0)
        json_write_text(value, out);
    else if (memchr(value.p, '\n', value.n) != NULL)
        json_compact(value, out);
    else
        buf_append_bytes(out, value);
}

// Appends `"name":"..."` with the bytes in base64.
static void append_base64(struct bytes name, struct bytes b, struct buf *out)
{
    int rc;

    json_write_text(name, out);
    buf_append_byte(out, ':');
    rc = value_write_json(&(struct value){.type = VALUE_BYTES, .s = b}, out, NULL);
    ASSERT(rc == 0);
}

// JSON text cannot hold bytes that are not UTF-8, and shows them as U+FFFD. So each part of the
// record that has such bytes is given a second time, exactly, under a name that ends in _base64.
static void append_binary_parts(const struct kafka_message *m, struct bytes value, struct buf *out)
{
    size_t n_binary = 0;

    if (!bytes_is_utf8(m->key)) {
        buf_append_byte(out, ',');
        append_base64(BYTES_LIT("key_base64"), m->key, out);
    }
    for (size_t i = 0; i < m->n_headers; i++) {
        if (bytes_is_utf8(m->headers[i].value))
            continue;
        buf_append_str(out, n_binary++ == 0 ? ",\"headers_base64\":{" : ",");
        append_base64(m->headers[i].name, m->headers[i].value, out);
    }
    if (n_binary > 0)
        buf_append_byte(out, '}');
    if (!bytes_is_utf8(value)) {
        buf_append_byte(out, ',');
        append_base64(BYTES_LIT("value_base64"), value, out);
    }
}

static void print_json(struct consume *c, const struct kafka_message *m, struct bytes value,
                       struct buf *out)
{
    buf_printf(out,
               "{\"topic\":\"%s\",\"partition\":%d,\"offset\":%lld,\"timestamp\":%lld,\"key\":",
               c->topic, m->partition, (long long)m->offset, (long long)m->timestamp);
    if (bytes_is_null(m->key))
        buf_append_str(out, "null");
    else
        json_write_text(m->key, out);
    buf_append_str(out, ",\"headers\":{");
    for (size_t i = 0; i < m->n_headers; i++) {
        if (i > 0)
            buf_append_byte(out, ',');
        json_write_text(m->headers[i].name, out);
        buf_append_byte(out, ':');
        json_write_text(m->headers[i].value, out);
    }
    buf_append_str(out, "},\"value\":");
    append_value(c, value, out);
    append_binary_parts(m, value, out);
    buf_append_str(out, "}");
}

static void add_point(struct consume *c, double v)
{
    if (c->n_points == PLOT_MAX)
        memmove(c->points, c->points + 1, (--c->n_points) * sizeof *c->points);
    c->points[c->n_points++] = v;
}

static int plot_record(struct consume *c, const struct expr_env *env, struct err *e)
{
    struct value v;
    int rc = expr_eval(c->plot, env, &v, e);

    if (rc == 0 && v.type == VALUE_INT)
        add_point(c, (double)v.i);
    else if (rc == 0 && v.type == VALUE_FLOAT)
        add_point(c, v.f);
    return rc;
}

static bool needs_view(const struct consume *c)
{
    return c->where != NULL || c->plot != NULL || c->n_selects > 0;
}

static void put_line(struct bytes line)
{
    terminal_write(stdout, line);
    fputc('\n', stdout);
}

static int print_record(struct consume *c, const struct kafka_message *m, struct err *e)
{
    struct buf selected = BUF_EMPTY, out = BUF_EMPTY;
    struct bytes value = m->value;
    struct value keep = value_bool(true);
    struct event ev;
    struct expr_env env = {.event = &ev, .now = m->timestamp, .arena = &c->arena};
    int rc = 0;

    event_of(c, m, &ev);
    if (needs_view(c)) {
        rc = view_scan(&ev.view, c->fields, FORMAT_JSON, m->value, &c->arena, e);
        if (rc == 0)
            fields_look(&c->wanted, &ev.view.root, &c->arena);
    }
    if (rc == 0 && c->where != NULL)
        rc = expr_eval(c->where, &env, &keep, e);
    if (rc != 0 || !value_truthy(&keep))
        return rc;
    if (c->plot != NULL) {
        c->printed++;
        return plot_record(c, &env, e);
    }
    if (c->n_selects > 0) {
        rc = select_value(c, &env, &selected, e);
        value = buf_bytes(&selected);
    }
    if (rc == 0 && args_has(c->args, "--json")) {
        print_json(c, m, value, &out);
        value = buf_bytes(&out);
    }
    if (rc == 0) {
        c->printed++;
        put_line(value);
    }
    buf_deinit(&selected);
    buf_deinit(&out);
    return rc;
}

// Told at the end; who follows a topic waits for no end.
static void leave_out(struct consume *c, const struct kafka_message *m, struct err *e)
{
    err_wrap(e, e->code, "%s/%d@%lld", c->topic, m->partition, (long long)m->offset);
    if (c->n_bad++ == 0) {
        c->first_bad = *e;
        if (c->follow)
            command_failed(c->args, e);
    }
}

// --- all of it ---

static int consume_loop(struct consume *c, struct err *e)
{
    struct kafka_message m;
    int rc = 0;

    while (!atomic_load(c->stop) && (c->follow || !at_end(c)) &&
           (c->limit < 0 || c->printed < c->limit) && !ferror(stdout) && rc >= 0) {
        arena_reset(&c->arena);
        rc = next_message(c, &m, e);
        if (rc == KAFKA_NOTHING) {
            fflush(stdout);
        } else if (rc == KAFKA_END && c->next[m.partition] < c->ends[m.partition]) {
            // Behind the last record may stand marks of transactions, which are no records.
            c->next[m.partition] = c->ends[m.partition];
        } else if (rc == KAFKA_MESSAGE) {
            c->next[m.partition] = m.offset + 1;
            if (print_record(c, &m, e) != 0)
                leave_out(c, &m, e);
        }
    }
    return rc < 0 ? rc : 0;
}

static int compile(struct consume *c, const char *text, struct expr **out, struct err *e)
{
    static const struct expr_binds none;

    return expr_compile(out, bytes_str(text), &none, c->fields, e);
}

static int add_select(struct consume *c, struct bytes text, struct err *e)
{
    struct selected *s = &c->selects[c->n_selects];
    const char *copy = (const char *)arena_copy(&c->names, text).p;
    int rc;

    if (c->n_selects == SELECTS_MAX)
        return err_set(e, LEAT_EUSAGE, "more than %d --select", SELECTS_MAX);
    rc = compile(c, copy, &s->expr, e);
    if (rc == 0) {
        c->n_selects++;
        if (!expr_is_path(s->expr, &s->name))
            s->name = bytes_str(copy);
    }
    return rc;
}

// "id, round(x, 2)": the commas within parentheses and texts belong to the expressions.
static int add_selects(struct consume *c, const char *text, struct err *e)
{
    int depth = 0, rc = 0;
    char quote = 0;

    while (rc == 0 && *text != 0) {
        const char *p = text += strspn(text, " ");
        for (; *p != 0 && (*p != ',' || depth > 0 || quote != 0); p++) {
            if (quote != 0)
                quote = *p == quote ? 0 : quote;
            else if (*p == '"' || *p == '\'')
                quote = *p;
            else
                depth += (strchr("([{", *p) != NULL) - (strchr(")]}", *p) != NULL);
        }
        size_t n = (size_t)(p - text);
        while (n > 0 && text[n - 1] == ' ')
            n--;
        rc = add_select(c, bytes_of(text, n), e);
        text = *p == ',' ? p + 1 : p;
    }
    return rc;
}

static int compile_all(struct consume *c, struct err *e)
{
    const char *text;
    int rc = 0;

    if ((text = args_get(c->args, "--where", NULL)) != NULL)
        rc = compile(c, text, &c->where, e);
    if (rc == 0 && (text = args_get(c->args, "--plot", NULL)) != NULL)
        rc = compile(c, text, &c->plot, e);
    for (size_t i = 0; rc == 0 && (text = args_nth(c->args, "--select", i)) != NULL; i++)
        rc = add_selects(c, text, e);
    if (rc != 0)
        return e->code = LEAT_EUSAGE;
    fields_want(&c->wanted, c->where);
    fields_want(&c->wanted, c->plot);
    for (size_t i = 0; i < c->n_selects; i++)
        fields_want(&c->wanted, c->selects[i].expr);
    return 0;
}

// What the records did not have, or what they had and could not be read.
static int conclude(struct consume *c, int rc, struct err *e)
{
    if (c->n_points > 0)
        plot_print(c->points, c->n_points, 8, "older", "newer", stdout);
    else if (c->plot != NULL && c->printed > 0)
        fprintf(stderr, "leat consume: --plot: none of %lld records has a number there\n",
                (long long)c->printed);
    fields_name_missing(&c->wanted, "consume");
    if (rc != 0 || c->n_bad == 0)
        return rc;
    return err_set(e, c->first_bad.code, "%.400s; %lld record%s left out", c->first_bad.text,
                   (long long)c->n_bad, c->n_bad == 1 ? " was" : "s were");
}

static void finish(struct consume *c)
{
    kafka_close(c->client);
    expr_free(c->where);
    expr_free(c->plot);
    for (size_t i = 0; i < c->n_selects; i++)
        expr_free(c->selects[i].expr);
    fieldplan_free(c->fields);
    arena_deinit(&c->arena);
    arena_deinit(&c->names);
    heap_free(c->ends);
    heap_free(c->next);
}

static int open_client(struct consume *c, struct err *e)
{
    int64_t seconds = 0;
    int rc = args_int(c->args, "--timeout", 1, 86400, &seconds, e);

    c->wait_ms = seconds * 1000;
    if (rc == 0)
        rc = tool_access(c->args, &c->names, &c->access, e);
    return rc != 0 ? rc : open_consumer(c, false, &c->client, e);
}

static int consume_run(struct args *a)
{
    struct consume c = {.args = a, .topic = a->positional[0], .limit = -1};
    struct err e = {0};
    int rc;

    if (args_int(a, "--max", 1, INT64_MAX, &c.limit, &e) != 0)
        return command_failed(a, &e);
    arena_init(&c.arena);
    arena_init(&c.names);
    c.fields = fieldplan_new();
    c.follow = args_has(a, "--follow");
    c.stop = interrupt_catch(INTERRUPTED_S);
    rc = compile_all(&c, &e);
    if (rc == 0)
        rc = open_client(&c, &e);
    if (rc == 0)
        rc = assign(&c, &e);
    if (rc == 0)
        rc = consume_loop(&c, &e);
    fflush(stdout);
    rc = conclude(&c, rc, &e);
    finish(&c);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_consume = {
    .name = "consume",
    .arguments = "TOPIC",
    .summary = "print the records of a topic",
    .details =
        "Prints each value on a line of its own, from the beginning of the topic to its present "
        "end. With -f it begins at the end and waits for more, even while the server restarts. "
        "A record that cannot be decoded for an expression, or on which one fails, is left out "
        "and counted at the end. The command joins no group, commits nothing, and works on any "
        "Kafka cluster.\n"
        "\n"
        "With --json, parts of a record that are not UTF-8 are also given as key_base64, "
        "headers_base64 and value_base64.",
    .examples = "  leat consume telemetry --where \"temperature > 90\"\n"
                "  leat consume telemetry -f --select assetId --select temperature\n"
                "  leat consume telemetry --from -500 --plot temperature\n"
                "  leat consume alerts -n 1 --json",
    .min_positional = 1,
    .max_positional = 1,
    .options =
        {{"--brokers", 'b', "HOST:PORT",
          "the cluster (127.0.0.1:9092, or the cluster of this folder's server)"},
         TOOL_ACCESS_OPTIONS,
         {"--follow", 'f', NULL, "begin at the end and wait for new records"},
         {"--from", 'o', "WHERE",
          "begin at earliest, latest, an offset, or -N: the last N records of each partition"},
         {"--max", 'n', "N", "stop after N records"},
         {"--partition", 'p', "N", "read only this partition"},
         {"--where", 'w', "EXPR", "print only records for which this is true"},
         {"--select", 's', "EXPR",
          "print an object of these expressions instead of the value: a, b"},
         {"--plot", 0, "EXPR", "draw this number at the end instead of printing"},
         {"--timeout", 0, "SECONDS",
          "how long to wait for a server that is not there or, without -f, sends nothing"}},
    .run = consume_run,
};
