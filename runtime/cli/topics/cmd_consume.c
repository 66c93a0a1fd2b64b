// SPDX-License-Identifier: Apache-2.0
//
// leat consume: records of a topic on standard output, filtered by the job language's expressions,
// plotted if asked. Reads by assignment: it joins no group and commits nothing.
//
// With --key it reads first where producers usually put that key, and then all other partitions.
#include <stdio.h>
#include <time.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/output.h"
#include "runtime/cli/command.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/topics/tail_offset_search.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/browse/seek_position.h"
#include "runtime/cli/topics/consume_print.h"
#include "runtime/base/heap.h"
#include "runtime/record/partitioner.h"

enum {
    POLL_MS = 100,
    SILENT_SAY_MS = 30000,
    INTERRUPTED_S = 3,  // time after Ctrl-C to print the closing remarks
    GONE_MS_MAX = 10000 // how long to wait for a lost server, without -f
};

struct consume {
    struct args *args;
    const char *topic;
    struct kafka_access access;
    struct kafka_client *client;
    const atomic_bool *stop;
    struct printer *printer;
    struct seek from, until;
    int64_t only;  // the one partition to read; -1: all
    int64_t *ends; // the end offset of each partition; reading without -f stops there
    int64_t *next;
    int32_t n_partitions;
    bool follow;
    int64_t limit, printed, wait_ms;
    int64_t gone_ns;    // since when no broker answers; 0: one does
    int64_t silent_ms;  // how long a server that is there has sent nothing
    struct arena names; // holds the texts of `access`, and the offsets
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
        fprintf(stderr,
                "leat consume: lost the connection to the server; waiting until it is back\n");
        c->gone_ns = now;
    }
    return rc != 0 && !c->follow && now - c->gone_ns > limit_ms * 1000000 ? rc : 0;
}

// Returns as kafka_consume. librdkafka retries a broker's storage error for ever without a word, so
// records that are known to be there and do not come are reported here.
static int next_message(struct consume *c, struct kafka_message *m, struct err *e)
{
    static const char silent[] = "the server has more records but sends none; check its log";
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

static int read_range(struct consume *c, struct err *e)
{
    const char *from = args_get(c->args, "--from", c->follow ? "latest" : "earliest");
    int64_t now = clock_wall_ms(clock_system());

    if (!seek_parse(from, now, &c->from) || from[0] == '+')
        return err_set(e, LEAT_EUSAGE,
                       "--from expects earliest, latest, an offset, -N or " SEEK_TIMES);
    if (c->from.kind == SEEK_SHIFT && (c->from.n == 0 || c->from.n == INT64_MIN))
        c->from.kind = SEEK_OLDEST;
    if (!seek_parse(args_get(c->args, "--until", "latest"), now, &c->until) ||
        c->until.kind == SEEK_SHIFT)
        return err_set(e, LEAT_EUSAGE, "--until expects an offset or " SEEK_TIMES);
    if (c->follow && c->until.kind != SEEK_NEWEST)
        return err_set(e, LEAT_EUSAGE, "--follow cannot be combined with --until");
    return args_int(c->args, "--partition", 0, INT32_MAX, &c->only, e);
}

// The offset of a bound in each partition. For a shift, narrow_to_last has moved the starts.
static int find_offsets(struct consume *c, const struct kafka_topic *t, struct seek b,
                        int64_t *offsets, struct err *e)
{
    if (b.kind == SEEK_TIME)
        return kafka_offsets_at(c->client, t, b.n, offsets, e);
    for (int32_t p = 0; p < t->n_partitions; p++) {
        int64_t at = b.kind == SEEK_OFFSET ? b.n : b.kind == SEEK_NEWEST ? INT64_MAX : 0;

        offsets[p] = at < t->start[p] ? t->start[p] : at > t->end[p] ? t->end[p] : at;
    }
    return 0;
}

// A leader that does not answer is no empty partition.
static int check_ends(const struct consume *c, const struct kafka_topic *t, int64_t only,
                      struct err *e)
{
    for (int32_t p = 0; p < t->n_partitions; p++)
        if (t->end[p] < 0 && (only < 0 || only == p))
            return err_set(e, LEAT_ECONNECT, "the leader of %s/%d does not respond", c->topic, p);
    return 0;
}

static int check_partition(const struct consume *c, int64_t only, struct err *e)
{
    if (only < c->n_partitions)
        return 0;
    return err_set(e, LEAT_ENOTFOUND,
                   "the topic %s has %d partition%s, numbered from 0; there is no partition %lld",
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
            n_reading -= tail_add(&tails[m.partition], rc == KAFKA_END ? INT64_MAX : m.offset);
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

static void mention_past_end(const struct consume *c)
{
    int64_t end_max = 0;

    for (int32_t p = 0; p < c->n_partitions; p++)
        if ((c->only < 0 || c->only == p) && c->ends[p] > end_max)
            end_max = c->ends[p];
    if (c->from.kind == SEEK_OFFSET && c->from.n > end_max)
        fprintf(stderr, "leat consume: --from %lld is past the end, which is %lld\n",
                (long long)c->from.n, (long long)end_max);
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

// Sets `next` and `ends`.
static int find_range(struct consume *c, struct err *e)
{
    struct kafka_topic *t;
    bool waited;
    int rc = find_topic(c, &c->names, &t, &waited, e);

    if (rc != 0)
        return rc;
    if (waited && !args_has(c->args, "--from"))
        c->from.kind = SEEK_OLDEST;
    c->n_partitions = t->n_partitions;
    c->ends = t->end;
    c->next = arena_alloc(&c->names, (size_t)c->n_partitions * sizeof *c->next);
    if (check_partition(c, c->only, e) != 0 || check_ends(c, t, c->only, e) != 0)
        return e->code;
    mention_open_transaction(c, c->only, &c->names);
    mention_past_end(c);
    rc = find_offsets(c, t, c->until, c->ends, e);
    if (rc == 0 && c->from.kind == SEEK_SHIFT)
        rc = narrow_to_last(c, t, -c->from.n, c->only, e);
    return rc != 0 ? rc : find_offsets(c, t, c->from, c->next, e);
}

// --- reading ---

// Assigns the partitions that have records left, and returns their number. Those where `key` is
// likely to be come before the others.
static int assign(struct consume *c, struct bytes key, struct err *e)
{
    int n = 0;

    for (int any = bytes_is_null(key); any <= 1 && n == 0; any++) {
        for (int32_t p = 0; p < c->n_partitions; p++) {
            if ((c->only >= 0 && c->only != p) || (!c->follow && c->next[p] >= c->ends[p]) ||
                (!any && !partitioner_is_likely(key, p, c->n_partitions)))
                continue;
            kafka_add(c->client, c->topic, p, c->next[p]);
            n++;
        }
    }
    int rc = kafka_assign(c->client, e);

    return rc != 0 ? rc : n;
}

// Takes a record or the end of a partition. Returns whether that finishes the partition.
static bool take(struct consume *c, int kind, const struct kafka_message *m)
{
    int64_t *next = &c->next[m->partition], end = c->ends[m->partition];
    bool was_open = *next < end;

    if (kind == KAFKA_MESSAGE && (c->until.kind == SEEK_NEWEST || m->offset < end))
        c->printed += printer_add(c->printer, m);
    // After the last record may stand marks of transactions, which are no records.
    *next = kind == KAFKA_MESSAGE ? m->offset + 1 : end;
    return !c->follow && was_open && *next >= end;
}

static int consume_loop(struct consume *c, struct err *e)
{
    struct bytes key = c->follow ? BYTES_NULL : bytes_str(args_get(c->args, "--key", NULL));
    struct kafka_message m;
    int n_reading = 0, rc = 0;

    while (!atomic_load(c->stop) && (c->limit < 0 || c->printed < c->limit) && !ferror(stdout) &&
           rc >= 0) {
        if (n_reading == 0 && (n_reading = assign(c, key, e)) <= 0)
            return n_reading;
        arena_reset(&c->arena);
        rc = next_message(c, &m, e);
        if (rc == KAFKA_NOTHING)
            printer_flush(c->printer);
        else if (rc > 0)
            n_reading -= take(c, rc, &m);
    }
    return rc < 0 ? rc : 0;
}

static void finish(struct consume *c)
{
    kafka_close(c->client);
    arena_deinit(&c->arena);
    arena_deinit(&c->names);
}

static int open_client(struct consume *c, struct err *e)
{
    int64_t seconds = 0;
    int rc = args_int(c->args, "--timeout", 1, 86400, &seconds, e);

    c->wait_ms = seconds * 1000;
    if (rc == 0)
        rc = client_access(c->args, &c->names, &c->access, e);
    return rc != 0 ? rc : open_consumer(c, false, &c->client, e);
}

static int consume_run(struct args *a)
{
    struct consume c = {.args = a, .topic = a->positional[0], .limit = -1, .only = -1};
    struct err e = {0};
    int rc;

    if (args_int(a, "--max", 1, INT64_MAX, &c.limit, &e) != 0)
        return command_failed(a, &e);
    arena_init(&c.arena);
    arena_init(&c.names);
    c.follow = args_has(a, "--follow");
    c.stop = interrupt_catch(INTERRUPTED_S);
    rc = printer_open(&c.printer, a, &e);
    if (rc == 0)
        rc = read_range(&c, &e);
    if (rc == 0)
        rc = open_client(&c, &e);
    if (rc == 0)
        rc = find_range(&c, &e);
    if (rc == 0)
        rc = consume_loop(&c, &e);
    rc = printer_end(c.printer, rc, &e);
    finish(&c);
    return rc == 0 ? EXIT_OK : command_failed(a, &e);
}

const struct command command_consume = {
    .name = "consume",
    .arguments = "TOPIC",
    .summary = "print the records of a topic",
    .details =
        "Prints one value per line, from the beginning of the topic to its current end. With -f it "
        "starts at the end and waits for more, even across server restarts. A record that cannot "
        "be decoded for an expression, or on which an expression fails, is skipped and counted at "
        "the end. The command joins no group, commits nothing, and works on any Kafka cluster.\n\n"
        "A time is 2026-01-01T12:00Z, 12:00 for today in UTC, or -1h for an hour ago. It selects "
        "the first record at or after that time in each partition. --key first reads the "
        "partitions that the Java client and librdkafka choose for the key, and then the others. "
        "--max or --partition ends that search sooner. If timestamps are out of order, leave the "
        "range open and compare $time in --where. Only committed records are printed.\n\n"
        "--format prints in parts of 1 MiB for csv and tsv, and otherwise of 16 MiB. Each part of "
        "a table has its own header. --as guess tries the registered schema, JSON, JSON after a "
        "schema id, MessagePack, text and bytes.\n\n"
        "Values and keys with a schema id from the registry are decoded, and printed as JSON that "
        "`leat produce --schema` accepts. Expressions see them as a job does. Protobuf without a "
        "schema id needs --proto.\n\n"
        "With --json, parts of a record that are not UTF-8 or that were decoded are also given as "
        "key_base64, headers_base64 and value_base64. Invalid bytes appear as U+FFFD. A decoded "
        "record also has schema_id and schema, or key_schema_id and key_schema. --key also "
        "matches a decoded key as it is printed. With -f, --timeout also waits for a topic that "
        "does not exist yet.",
    .examples = "  leat consume telemetry --where \"temperature > 90\"\n"
                "  leat consume telemetry -f --select assetId --select temperature\n"
                "  leat consume telemetry --from -500 --plot temperature\n"
                "  leat consume orders --key o1 --from -1h --format table\n"
                "  leat consume alerts -n 1 --json",
    .min_positional = 1,
    .max_positional = 1,
    .options =
        {{"--brokers", 'b', "HOST:PORT",
          "the cluster (127.0.0.1:9092, or that of the data directory's server)"},
         CLIENT_ACCESS_OPTIONS,
         {"--follow", 'f', NULL, "begin at the end and wait for new records"},
         {"--from", 'o', "WHERE",
          "begin at earliest, latest, an offset, a time, or -N: the last N of each partition"},
         {"--until", 0, "WHERE", "stop before this offset or time"},
         {"--key", 'k', "KEY", "print only records with this key"},
         {"--as", 0, "ENCODING",
          "how expressions read values: json, msgpack, text, bytes or guess (json)"},
         {"--raw", 0, NULL, "do not decode with schemas: print the bytes"},
         {"--proto", 0, "FILE", "decode values that have no schema id with this .proto file"},
         {"--key-proto", 0, "FILE", "decode keys that have no schema id with this .proto file"},
         {"--message", 0, "NAME", "the message of --proto, if the file has several"},
         {"--key-message", 0, "NAME", "the message of --key-proto"},
         {"--unpack-any", 0, NULL, "print the payload of a Protobuf Any as its fields"},
         REGISTRY_OPTION,
         LOGIN_OPTIONS,
         {"--max", 'n', "N", "stop after N records"},
         {"--partition", 'p', "N", "read only this partition"},
         {"--where", 'w', "EXPR", "print only records for which this is true"},
         {"--select", 's', "EXPR",
          "print an object of these expressions instead of the value: a, b"},
         {"--plot", 0, "EXPR", "plot this number instead of printing; with -f the plot updates"},
         {"--by", 0, "EXPR", "with --plot: draw a line for each value of this expression"},
         FORMAT_OPTIONS,
         DATA_OPTION,
         WAIT_OPTION,
         {"--timeout", 0, "SECONDS",
          "how long to wait for a server that is unreachable or, without -f, sends nothing"}},
    .run = consume_run,
};
