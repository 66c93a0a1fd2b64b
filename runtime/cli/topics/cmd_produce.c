// SPDX-License-Identifier: Apache-2.0
//
// leat produce: records from files or standard input into a topic of any Kafka cluster.
//
// Files are read twice: first they are checked whole, then they are sent. So a broken line 20,000
// stops the command before anything was sent, and running it again after mending the line doubles
// nothing. Where it ends in the middle nevertheless (a broker that dies, a full disk, Ctrl-C, a
// broken line of standard input), it says how many records are in the topic, and --skip goes on
// after them.
//
// A refused connection fails within a second, as in `leat consume` and `leat topics`. With
// --timeout, all three wait for a server that is still starting.
#include <stdio.h>
#include <unistd.h>

#include "runtime/cli/server_endpoint.h"
#include "runtime/cli/command.h"
#include "runtime/cli/interrupt_signal.h"
#include "runtime/cli/record_input_options.h"
#include "runtime/cli/topics/produce_wait_jobs.h"
#include "runtime/cli/schema/registry_endpoint.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/kafka_client_access.h"
#include "runtime/browse/seek_position.h"
#include "runtime/cli/topics/produce_record_metadata.h"
#include "runtime/cli/topics/proto_options.h"
#include "runtime/base/clock.h"
#include "runtime/base/plural.h"
#include "runtime/client/kafka/client.h"
#include "runtime/record/json_put.h"
#include "runtime/record/partitioner.h"
#include "runtime/record/value.h"

enum { MARK_LINE_BITS = 44 }; // a record's mark has its line in these bits, its file above

enum { INTERRUPTED_S = 15 }; // time after Ctrl-C to find out and say what has arrived
#define WAIT_S "10"          // the default of --timeout with --wait

struct produce {
    struct args *args;
    const char *topic;
    struct input in;
    struct envelope envelope;
    struct serializer encoder;
    struct bytes deleted[COMMAND_VALUES_MAX]; // the keys of --delete, encoded
    size_t n_deleted;
    struct kafka_options kafka;
    struct arena arena; // holds the schemas, and what kafka.access points to
    struct kafka_client *client;
    struct progress progress;
    int64_t partition;
    int64_t rate;      // records per second; 0: as fast as it goes
    int64_t skip;      // records that an earlier command has sent
    int64_t bytes_max; // the largest record that the topic takes
    bool was_missing;  // there was no such topic when the command began
    int64_t n_read, n_sent;
    bool sent_keyless;
    struct produce_wait wait;
    size_t n_noted; // bytes of the notes that are printed
};

// --- sending ---

// Holds back until the next record is due.
static void pace(struct produce *p)
{
    int64_t due_ns, now;

    if (p->rate == 0 || p->n_sent % 16 != 0)
        return;
    due_ns = p->progress.started_ns + p->n_sent * 1000000000 / p->rate;
    while ((now = clock_mono_ns(clock_system())) < due_ns && !atomic_load(p->kafka.stop))
        kafka_poll(p->client, (int)((due_ns - now) / 1000000) + 1);
}

static int send_one(struct produce *p, struct kafka_record *r, struct bytes json, struct err *e)
{
    int rc = envelope_apply(&p->envelope, json, r, e);

    p->sent_keyless |= bytes_is_null(r->key);
    p->n_sent++;
    return rc != 0 ? rc : kafka_produce(p->client, p->topic, r, e);
}

static int send_record(struct produce *p, const struct input_record *r, struct err *e)
{
    struct kafka_record out = {.key = r->r.key,
                               .value = r->r.value,
                               .partition = (int32_t)p->partition,
                               .mark = (int64_t)p->in.file << MARK_LINE_BITS | r->line};

    if (p->n_read++ < p->skip)
        return 0;
    pace(p);
    progress_step(&p->progress, input_position(&p->in), p->n_sent + 1);
    return send_one(p, &out, r->plain, e);
}

// Compaction applies a deletion only within its partition. The note names the first key for which
// the usual producers choose different ones.
static void note_other_partitioner(struct produce *p)
{
    struct kafka_topic *t;
    const char *key;
    size_t n;

    if (!args_has(p->args, "--delete") || p->partition >= 0 || p->was_missing ||
        kafka_topics(p->client, p->topic, &p->arena, &t, &n, NULL) != 0 || t->n_partitions < 2)
        return;
    for (size_t i = 0; (key = args_nth(p->args, "--delete", i)) != NULL; i++) {
        int32_t ours = partitioner_murmur2(p->deleted[i], t->n_partitions);
        int32_t theirs = partitioner_crc32(p->deleted[i], t->n_partitions);

        if (ours == theirs)
            continue;
        buf_printf(&p->in.columns.notes,
                   "the tombstone for %s goes to partition %d, where leat and the Java client put "
                   "that key; if librdkafka wrote the key, use --partition %d\n",
                   key, ours, theirs);
        return;
    }
}

// A record without a value: what deletes the row of its key behind a changelog source.
static int send_deletions(struct produce *p, struct err *e)
{
    int rc = 0;

    for (size_t i = 0; rc == 0 && i < p->n_deleted; i++) {
        struct kafka_record out = {.key = p->deleted[i], .partition = (int32_t)p->partition};
        rc = send_one(p, &out, BYTES_NULL, e);
    }
    return rc;
}

// Sends a copy of a record of the topic, by default to its own partition.
static int send_again(struct produce *p, const char *position, struct err *e)
{
    struct kafka_options o = p->kafka;
    struct kafka_client *reader = NULL;
    struct kafka_message m;

    if (!seek_parse_position(bytes_str(position), &m.partition, &m.offset))
        return err_set(e, LEAT_EUSAGE, "--again expects PARTITION@OFFSET, not \"%s\"", position);
    o.role = KAFKA_CONSUMER;
    int rc = kafka_open(&reader, &o, e);

    if (rc == 0)
        rc = kafka_consume_at(reader, p->topic, &p->arena, &m, e);
    if (rc == 0) {
        struct kafka_record out = {m.key, m.value, m.headers, m.n_headers,
                                   .partition =
                                       p->partition >= 0 ? (int32_t)p->partition : m.partition};

        rc = send_one(p, &out, m.value, e);
    }
    kafka_close(reader);
    return rc;
}

// With --delete or --again and no file, nobody waits for standard input.
static bool has_input(const struct args *a)
{
    return a->n_positional > 1 || !(args_has(a, "--delete") || args_has(a, "--again"));
}

static void mention_terminal(const struct input *in)
{
    for (size_t i = 0; i < in->n_files; i++)
        if (isatty(in->files[i].text.fd) && isatty(STDERR_FILENO))
            fputs("reading from the terminal; press Ctrl-D to finish\n", stderr);
}

// Replaces the advice to get a permission if a job owns the topic, since no ACL would help.
static int explain_denial(struct produce *p, int rc, struct err *e)
{
    struct arena a = {0};
    const char **settings;
    size_t n = 0;

    if (rc == LEAT_EBUSY &&
        kafka_topic_settings(p->client, p->topic, &a, &settings, &n, &(struct err){0}) == 0)
        for (size_t i = 0; i + 1 < n; i += 2)
            if (strcmp(settings[i], "leat.owner") == 0 && settings[i + 1][0] != 0)
                err_set(e, rc,
                        "job %s owns topic %s, and nothing else may write it: send a command with "
                        "`leat send`",
                        settings[i + 1], p->topic);
    arena_deinit(&a);
    return rc;
}

static int send_all(struct produce *p, struct err *e)
{
    struct input_record r;
    const char *again;
    bool reads = has_input(p->args);
    int rc = send_deletions(p, e), flushed;

    for (size_t i = 0; rc == 0 && (again = args_nth(p->args, "--again", i)) != NULL; i++)
        rc = send_again(p, again, e);
    progress_start(&p->progress, progress_bar(), p->topic, p->in.bytes);
    while (rc == 0 && reads && (rc = input_next(&p->in, &r, e)) == 1) {
        rc = atomic_load(p->kafka.stop) ? err_set(e, LEAT_ECANCELED, "stopped")
                                        : input_check_size(&r, p->topic, p->bytes_max, e);
        if (rc == 0)
            rc = send_record(p, &r, e);
        if (rc != 0)
            break;
    }
    flushed = rc == LEAT_ECANCELED ? 0 : kafka_flush(p->client, rc == 0 ? e : NULL);
    progress_end(&p->progress);
    return explain_denial(p, rc != 0 ? rc : flushed, e);
}

// --- what it says ---

static void append_place(const struct produce *p, int64_t mark, struct buf *out)
{
    size_t file = (size_t)(mark >> MARK_LINE_BITS);

    buf_printf(out, "%s:%lld", p->in.files[file].text.name,
               (long long)(mark & ((INT64_C(1) << MARK_LINE_BITS) - 1)));
}

// "...; 1821 records are in the topic moves, up to moves.ndjson:1821: --skip 1821 goes on after
// them".
static void append_outcome(const struct produce *p, const struct kafka_outcome *o, struct buf *out)
{
    if (o->delivered + o->unknown == 0) {
        buf_append_str(out, p->skip > 0 ? "; nothing more was sent" : "; nothing was sent");
        return;
    }
    buf_printf(out, "; %lld record%s of this run %s in the topic %s", (long long)o->delivered,
               plural(o->delivered), o->delivered == 1 ? "is" : "are", p->topic);
    if (o->first > 0) {
        buf_append_str(out, o->first == o->delivered ? ", up to " : ", without a gap up to ");
        append_place(p, o->mark, out);
    }
    if (o->unknown > 0)
        buf_printf(out, ", and up to %lld more that were not acknowledged", (long long)o->unknown);
    buf_printf(out, ": the same command with --skip %lld continues after %s",
               (long long)(p->skip + o->first), o->first == 1 ? "it" : "them");
    if (o->delivered > o->first)
        buf_printf(out, ", and resends %lld that other partitions already have",
                   (long long)(o->delivered - o->first));
}

static void append_json(const struct produce *p, const struct kafka_outcome *o, struct buf *out)
{
    json_put_text(out, "topic", p->topic);
    json_put_int(out, "records", o->delivered);
    json_put_int(out, "unknown", o->unknown);
    json_put_int(out, "skip", p->skip + o->first);
    if (o->mark >= 0) {
        struct buf place = BUF_EMPTY;
        append_place(p, o->mark, &place);
        json_put_string(out, "last", buf_bytes(&place));
        buf_deinit(&place);
    }
}

// The error, the record it is about, and what is in the topic.
static int failed(struct produce *p, const struct err *e)
{
    struct kafka_outcome o = {.mark = -1, .failed = -1};
    struct buf text = BUF_EMPTY, out = BUF_EMPTY;

    if (p->client != NULL)
        kafka_outcome(p->client, p->topic, &o);
    if (o.failed >= 0 && e->code == LEAT_ETOOBIG) {
        append_place(p, o.failed, &text);
        buf_append_str(&text, ": ");
    }
    buf_append_str(&text, e->text);
    if (e->code != LEAT_EUSAGE)
        append_outcome(p, &o, &text);
    if (args_has(p->args, "--json")) {
        json_put_open(&out, NULL, '{');
        json_put_string(&out, "error", buf_bytes(&text));
        append_json(p, &o, &out);
        json_put_close(&out, '}');
    } else {
        buf_append_str(&out, "leat produce: ");
        escape_append(&out, buf_bytes(&text), ESCAPE_LINES);
    }
    fprintf(stderr, "%s\n", buf_cstr(&out));
    buf_deinit(&text);
    buf_deinit(&out);
    return exit_code_of(p->args, e);
}

// What was decided about the input, a line each; what is new since the last time.
static void print_notes(struct produce *p)
{
    struct bytes notes = buf_bytes(&p->in.columns.notes);

    notes = bytes_of(notes.p + p->n_noted, notes.n - p->n_noted);
    p->n_noted += notes.n;
    if (notes.n == 0 || args_has(p->args, "--json"))
        return;
    input_notes_print(notes);
}

// With --wait the jobs that read the topic have their say, before a JSON object ends or below a
// line.
static int report(struct produce *p, int64_t started_ns, struct err *e)
{
    double seconds = (double)(clock_mono_ns(clock_system()) - started_ns) / 1e9;
    struct buf position = BUF_EMPTY, out = BUF_EMPTY;
    bool json = args_has(p->args, "--json"), waits = args_has(p->args, "--wait");
    int rc = 0;

    kafka_position(p->client, p->topic, &position);
    if (json) {
        rc = waits ? produce_wait_end(&p->wait, buf_bytes(&position), e) : 0;
        json_put_open(&out, NULL, '{');
        json_put_text(&out, "topic", p->topic);
        json_put_int(&out, "records", p->n_sent);
        json_put_fixed(&out, "seconds", seconds, 3);
        json_put_text(&out, "position", buf_cstr(&position));
        input_put_notes(&p->in, &out);
        if (waits && rc == 0)
            produce_wait_json(&p->wait, &out);
        buf_append_str(&out, "}\n");
    } else {
        printf("%lld record%s to %s in %.2f s (%.0f/s), at %s\n", COUNTED(p->n_sent), p->topic,
               seconds, (double)p->n_sent / (seconds > 0 ? seconds : 1), buf_cstr(&position));
        fflush(stdout);
        rc = waits ? produce_wait_end(&p->wait, buf_bytes(&position), e) : 0;
        if (waits && rc == 0)
            produce_wait_print(&p->wait, &out);
    }
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&position);
    buf_deinit(&out);
    return rc;
}

// --- the topic ---

static int ensure_topic(struct produce *p, struct err *e)
{
    struct kafka_topic *topics;
    struct arena a;
    int64_t partitions = 1;
    size_t n;
    int rc;

    if (!args_has(p->args, "--create"))
        return 0;
    rc = args_int(p->args, "--create", 1, 10000, &partitions, e);
    if (rc != 0)
        return rc;
    arena_init(&a);
    rc = kafka_topics(p->client, p->topic, &a, &topics, &n, e);
    if (rc == LEAT_ENOTFOUND)
        rc = kafka_create_topic(p->client, p->topic, (int32_t)partitions, NULL, 0, e);
    arena_deinit(&a);
    return rc;
}

// What the broker calls unknown is a topic, or a partition of it.
static void say_what_is_missing(struct produce *p, struct err *e)
{
    struct kafka_topic *topics;
    struct arena a;
    size_t n;
    int rc;

    arena_init(&a);
    rc = kafka_topics(p->client, p->topic, &a, &topics, &n, NULL);
    if (rc == LEAT_ENOTFOUND)
        err_set(e, LEAT_ENOTFOUND, "there is no topic %s; --create 1 creates it with one partition",
                p->topic);
    else if (rc == 0 && p->partition >= topics[0].n_partitions)
        err_set(e, LEAT_ENOTFOUND,
                "the topic %s has %d partition%s, numbered from 0; there is no partition %lld",
                p->topic, topics[0].n_partitions, plural(topics[0].n_partitions),
                (long long)p->partition);
    arena_deinit(&a);
}

// librdkafka drops the text in which the broker says why it refuses a record.
static void say_if_compacted(struct produce *p, struct err *e)
{
    struct kafka_setting *all;
    struct arena a;
    size_t n;

    arena_init(&a);
    if (kafka_topic_all_settings(p->client, p->topic, &a, &all, &n, NULL) != 0)
        n = 0;
    for (size_t i = 0; i < n; i++)
        if (strcmp(all[i].name, "cleanup.policy") == 0 && strstr(all[i].value, "compact") != NULL)
            err_set(e, e->code,
                    "the topic %s is compacted, so every record needs a key (--key FIELD)",
                    p->topic);
    arena_deinit(&a);
}

// A topic that takes less than a usual batch gets smaller ones, from a client of its own.
static int connect_to_topic(struct produce *p, struct err *e)
{
    int rc = kafka_open(&p->client, &p->kafka, e);

    if (rc != 0)
        return rc;
    p->bytes_max = kafka_message_bytes_max(p->client, p->topic, &p->was_missing);
    if (p->bytes_max >= KAFKA_BATCH_BYTES)
        return 0;
    kafka_close(p->client);
    p->client = NULL;
    p->kafka.batch_bytes = p->bytes_max;
    return kafka_open(&p->client, &p->kafka, e);
}

// --- schemas ---

// A field that only gives the key or a header need not be in the value's schema.
static bool is_used_otherwise(const void *arg, struct bytes field)
{
    const struct produce *p = arg;

    return (p->in.options.key != NULL && bytes_eq_str(field, p->in.options.key)) ||
           envelope_reads(&p->envelope, field);
}

static int find_schema(struct produce *p, struct registry_endpoint *reach, bool is_key,
                       struct err *e)
{
    struct serializer_schema *out = is_key ? &p->encoder.key : &p->encoder.value;
    const char *subject = args_get(p->args, is_key ? "--key-schema" : "--schema", NULL);
    const char *prefix = is_key ? "--key-" : "--";
    struct message_choice message = proto_options_message(p->args, is_key);
    const struct schema *proto;

    if ((subject != NULL || message.unframed) && args_has(p->args, "--again"))
        return err_set(e, LEAT_EUSAGE, "--again resends a record unchanged, so it takes no schema");
    if (subject != NULL && message.unframed)
        return err_set(e, LEAT_EUSAGE,
                       "give %sschema for records with a schema id, or %sproto for records without "
                       "one, but not both",
                       prefix, prefix);
    int rc = proto_options_load(p->args, is_key, &p->arena, &proto, e);
    if (rc == 0 && proto != NULL)
        return serializer_unframed(proto, &p->arena, out, e);
    if (rc == 0 && subject != NULL && reach->catalog == NULL)
        rc = registry_endpoint_open(reach, p->args, e);
    if (rc == 0)
        rc = serializer_find(reach->catalog, subject, message, &p->arena, out, e);
    if (rc == 0 && out->condition != NULL)
        terminal_printf(stderr, "leat produce: schema %s: " CATALOG_UNCHECKED_RULE "\n", out->name,
                        out->condition);
    return rc;
}

static int find_schemas(struct produce *p, struct err *e)
{
    struct registry_endpoint reach = {0};
    int rc = find_schema(p, &reach, false, e);

    if (rc == 0)
        rc = find_schema(p, &reach, true, e);
    registry_endpoint_close(&reach);
    p->encoder.extra_fields = (struct schema_names){is_used_otherwise, p};
    return rc == LEAT_ENOTFOUND ? (e->code = LEAT_EUSAGE) : rc;
}

// The keys that options give are encoded once, and before anything is sent.
static int prepare_encoding(struct produce *p, struct err *e)
{
    struct bytes none = BYTES_NULL;
    const char *key;
    int rc = find_schemas(p, e);

    for (; rc == 0 && (key = args_nth(p->args, "--delete", p->n_deleted)) != NULL; p->n_deleted++) {
        p->deleted[p->n_deleted] = bytes_str(key);
        rc = serializer_apply(&p->encoder, &p->deleted[p->n_deleted], &none, &p->arena, e);
    }
    if (rc == 0 && !bytes_is_null(p->envelope.key)) {
        rc = serializer_apply(&p->encoder, &p->envelope.key, &none, &p->arena, e);
        p->encoder.key = (struct serializer_schema){0};
    }
    input_encode(&p->in, &p->encoder);
    return rc;
}

// --- the command ---

static int parse_options(struct produce *p, struct err *e)
{
    int64_t seconds = 0;

    // Who waits for jobs has often started them a moment ago.
    if (args_has(p->args, "--wait") && !args_has(p->args, "--timeout") &&
        args_add(p->args, "--timeout", WAIT_S, e) != 0)
        return e->code;
    if (args_int(p->args, "--partition", 0, INT32_MAX, &p->partition, e) != 0 ||
        args_int(p->args, "--rate", 1, 100000000, &p->rate, e) != 0 ||
        args_int(p->args, "--skip", 0, INT64_MAX, &p->skip, e) != 0 ||
        args_int(p->args, "--timeout", 1, 86400, &seconds, e) != 0 ||
        envelope_read(&p->envelope, p->args, e) != 0 ||
        client_access(p->args, &p->arena, &p->kafka.access, e) != 0)
        return e->code;
    p->kafka.role = KAFKA_PRODUCER;
    p->kafka.wait_ms = seconds * 1000;
    p->kafka.stop = interrupt_catch(INTERRUPTED_S);
    p->wait = (struct produce_wait){.stall_ms = seconds * 1000, .stop = p->kafka.stop};
    return 0;
}

static int check_skip(const struct produce *p, struct err *e)
{
    if (p->in.records < 0 || p->skip <= p->in.records)
        return 0;
    return err_set(e, LEAT_EUSAGE, "--skip %lld: there %s only %lld record%s", (long long)p->skip,
                   plural_of(p->in.records, "is", "are"), COUNTED(p->in.records));
}

static int produce_run(struct args *a)
{
    struct produce p = {.args = a, .topic = a->positional[0], .partition = -1};
    int64_t started = clock_mono_ns(clock_system());
    struct err e = {0};
    int rc = input_open(&p.in, a);

    if (rc != EXIT_OK)
        goto out;
    arena_init(&p.arena);
    envelope_init(&p.envelope);
    rc = parse_options(&p, &e);
    if (rc == 0)
        rc = connect_to_topic(&p, &e);
    p.wait.data_dir = endpoint_data(a); // a server that was starting has made its folder by now
    if (rc == 0)
        rc = prepare_encoding(&p, &e);
    bool has_schemas = rc == 0;
    if (rc == 0 && has_input(a)) {
        mention_terminal(&p.in);
        rc = input_scan(&p.in, p.topic, p.bytes_max, &e);
    }
    if (rc == 0)
        rc = check_skip(&p, &e);
    if (rc == 0)
        rc = ensure_topic(&p, &e);
    if (rc == 0) {
        note_other_partitioner(&p);
        print_notes(&p);
        if (args_has(a, "--wait"))
            rc = produce_wait_begin(&p.wait, &e);
        if (rc == 0)
            rc = send_all(&p, &e);
        print_notes(&p);
    }
    // librdkafka waits 5 s for a missing topic, which a shorter --timeout takes for silence.
    if (rc == LEAT_ECONNECT && has_schemas && p.was_missing && !args_has(a, "--create"))
        rc = LEAT_ENOTFOUND;
    if (rc == LEAT_ENOTFOUND && p.client != NULL)
        say_what_is_missing(&p, &e);
    if (rc == LEAT_EIO && p.sent_keyless)
        say_if_compacted(&p, &e);
    if (rc != 0)
        rc = failed(&p, &e);
    else if (report(&p, started, &e) != 0)
        rc = command_failed(a, &e);
    kafka_close(p.client);
    arena_deinit(&p.arena);
    envelope_deinit(&p.envelope);
    produce_wait_deinit(&p.wait);
out:
    input_deinit(&p.in);
    return rc;
}

const struct command command_produce = {
    .name = "produce",
    .arguments = "TOPIC [FILE...]",
    .summary = "send records to a topic, from files or standard input",
    .details =
        "Reads JSON (one object per line, or an array of objects) or, for *.csv and *.tsv files\n"
        "and with --csv, rows after a header line: each row becomes a JSON object. A column is a\n"
        "number if all of its cells are, else a string; an empty cell is omitted. Files are fully\n"
        "validated before anything is sent. Works on any Kafka cluster.\n\n"
        "With --schema, each record is encoded with a registered Avro, Protobuf or JSON schema,\n"
        "and with --proto as Protobuf without a schema id. The schema's types also determine how\n"
        "CSV is read. It accepts values as `leat consume` prints them. With --key-schema or\n"
        "--key-proto and no key, the key is built from the record's fields of the same names.\n"
        "With --key-schema, the keys of --key, --with-key and --delete are parsed as JSON, unless\n"
        "the key schema is a string.\n\n"
        "--set adds or replaces a field. Its value is a number if it has JSON's number syntax,\n"
        "unless --text names the field. Notes on how the input was read go to standard error or,\n"
        "with --json, to the field `notes`. With --lines, invalid UTF-8 is sent unchanged. A\n"
        "record above the topic's max.message.bytes is rejected, and then nothing of its file is\n"
        "sent. With --json, an interrupted load is reported on standard error, with the fields\n"
        "error, topic, records, unknown, skip and last.",
    .examples = "  leat produce telemetry readings.ndjson --key assetId\n"
                "  leat produce orders orders.csv --schema orders-value --key id\n"
                "  leat produce telemetry pump-7.csv --set assetId=pump-7 --key assetId\n"
                "  leat produce prices preise.csv --encoding windows-1252 --decimal ,\n"
                "  echo '{\"assetId\":\"T1\",\"temperature\":95.5}' | leat produce telemetry",
    .min_positional = 1,
    .max_positional = -1,
    .options =
        {{"--brokers", 'b', "HOST:PORT",
          "the cluster (127.0.0.1:9092, or that of the data directory's server)"},
         CLIENT_ACCESS_OPTIONS,
         INPUT_FIELD_OPTIONS,
         {"--with-key", 0, "TEXT", "give every record this key"},
         {"--with-header", 0, "NAME=TEXT", "give every record this header; repeatable"},
         {"--time", 0, "TIME", "give every record this timestamp: 2026-01-01T12:00Z, -1h"},
         {"--again", 0, "POSITION",
          "send a copy of the record at PARTITION@OFFSET to its partition; repeatable"},
         {"--delete", 0, "KEY", "send a tombstone for this key; repeatable"},
         {"--schema", 0, "SUBJECT[@N]", "encode values with this schema, or its version N"},
         {"--key-schema", 0, "SUBJECT[@N]", "encode keys with this schema"},
         {"--proto", 0, "FILE", "encode values with this .proto file, without a schema id"},
         {"--key-proto", 0, "FILE", "encode keys with this .proto file"},
         {"--message", 0, "NAME", "the Protobuf message of --schema or --proto"},
         {"--key-message", 0, "NAME", "the Protobuf message of --key-schema or --key-proto"},
         REGISTRY_OPTION,
         LOGIN_OPTIONS,
         INPUT_OPTIONS,
         {"--skip", 0, "N", "skip the first N records, to resume an earlier run"},
         {"--partition", 0, "N", "send to this partition instead of by key"},
         {"--rate", 0, "N", "send at most N records per second"},
         {"--create", 0, "N", "create the topic with N partitions if it does not exist"},
         {"--timeout", 0, "SECONDS",
          "how long to wait for a server or a job that makes no progress"},
         {"--wait", 0, NULL,
          "wait until the jobs have read the records, and report how many were late or parked"},
         DATA_OPTION},
    .run = produce_run,
};
