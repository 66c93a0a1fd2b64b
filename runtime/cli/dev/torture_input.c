// SPDX-License-Identifier: Apache-2.0
//
// Reads sample files with the record reader of `leat produce`. Each file uses the options after its
// --input and those before the first --input. A file that starts with a line of `leat consume
// --json` supplies its own topics, partitions, keys, headers and timestamps. Other records are
// assigned:
//
//   partition   round-robin by key. Hashing a few keys would leave partitions empty, and an empty
//               partition stalls the watermark
//   timestamp   one millisecond apart, ending at the clock time
//
// The clock is set to the newest time in the sample, so a run does not depend on the current date.
#include "runtime/cli/dev/torture_input.h"

#include <unistd.h>

#include "runtime/cli/record_input_options.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/cli/topics/produce_record_metadata.h"
#include "runtime/cli/dev/consume_json_parser.h"
#include "runtime/base/array.h"
#include "runtime/base/datetime.h"
#include "runtime/base/limits.h"
#include "runtime/base/suggest.h"
#include "runtime/engine/input/input.h"
#include "runtime/record/row_record.h"
#include "runtime/plan/outbox_settings.h"

// Limit RECORDS_MAX (Jobs, count): Records in the sample of `leat torture`. A table of the job can
// have as many rows.
enum { RECORDS_MAX = 100000, KEYED_PARTITIONS = 3 };

struct file_reader {
    struct sample *sample;
    const struct plan *plan;
    struct sample_topic *topic; // the topic that --input names, or NULL
    struct input in;
    struct envelope envelope;
    int64_t n_partitions; // the value of --partitions, or 0 if it is not given
    int64_t n_read;
    bool consumed;
};

// --- topics ---

static struct sample_topic *topic_named(const struct sample *s, struct bytes name)
{
    for (int i = 0; i < s->n_topics; i++)
        if (bytes_eq_str(name, s->topics[i].name))
            return &s->topics[i];
    return NULL;
}

static void list_topics(struct sample *s, const struct plan *p)
{
    s->topics = arena_zalloc(&s->arena, ((size_t)p->n_nodes + 1) * sizeof *s->topics);
    for (int i = 0; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        if (n->kind != NODE_SOURCE || topic_named(s, bytes_str(n->source.topic)) != NULL)
            continue;
        s->topics[s->n_topics] =
            (struct sample_topic){.source = n, .name = n->source.topic, .n_partitions = 1};
        hashmap_init(&s->topics[s->n_topics++].key_partitions, 0);
    }
}

static int unknown_topic(struct sample *s, struct bytes name, struct err *e)
{
    struct suggestion near = {.name = (const char *)arena_copy(&s->arena, name).p};

    for (int i = 0; i < s->n_topics; i++)
        suggest(&near, s->topics[i].name);
    return err_set(e, LEAT_EUSAGE, "the job does not read \"%s\"%s", near.name,
                   suggest_text(&near));
}

// --- one record ---

static bool is_outbox(const struct sample_topic *t)
{
    return t->source->source.outbox.table != NULL;
}

static int32_t assign_partition(struct file_reader *r, struct sample_topic *t, struct bytes key)
{
    if (is_outbox(t) || t->source->source.postgres.address != NULL)
        return 0; // an outbox or PostgreSQL source has a single partition
    if (plan_is_entity_source(t->source))
        return 0;
    if (bytes_is_null(key))
        return r->n_partitions > 0 ? (int32_t)(t->n_records % r->n_partitions) : 0;
    int32_t *partition = hashmap_get(&t->key_partitions, key);

    if (partition == NULL) {
        int64_t n = r->n_partitions > 0 ? r->n_partitions : KEYED_PARTITIONS;

        partition = arena_alloc(&r->sample->arena, sizeof *partition);
        *partition = (int32_t)((int64_t)t->key_partitions.n % n);
        (void)hashmap_put(&t->key_partitions, key, partition);
    }
    return *partition;
}

// Treats the value as a row of an outbox table, and takes the key and headers from that row.
static int parse_outbox_row(const struct plan_source *source, struct driver_record *out,
                            struct arena *a, struct err *e)
{
    struct value document;
    struct value_iter it;
    struct row_record made;
    int rc = value_decode(FORMAT_JSON, out->value, a, &document, e);

    if (rc != 0 || !value_is_object(&document))
        return err_set(e, LEAT_EDECODE,
                       "an outbox record must be a row: an object with its columns");
    size_t room = value_count(&document) + 1;
    struct value_object row = {.names = arena_alloc(a, room * sizeof *row.names),
                               .values = arena_alloc(a, room * sizeof *row.values)};

    value_iter_init(&it, &document, a);
    while ((rc = value_iter_next(&it, &row.names[row.n], &row.values[row.n], e)) == 1)
        row.n++;
    outbox_record_make(source, &(struct value){.type = VALUE_OBJECT, .object = &row}, a, &made);
    *out = (struct driver_record){made.key, made.value, made.headers, made.n_headers, -1, -1};
    return rc;
}

static int parse_plain(struct file_reader *r, struct sample_record *out, struct err *e)
{
    struct sample *s = r->sample;
    struct kafka_record sent = {.value = out->record.value};

    if (out->topic == NULL && s->n_topics > 1)
        return err_set(e, LEAT_EUSAGE, "the job reads %d topics: name one, as in --input %s=%s",
                       s->n_topics, s->topics[0].name, out->file);
    if (out->topic == NULL)
        out->topic = &s->topics[0];
    if (is_outbox(out->topic))
        return parse_outbox_row(&out->topic->source->source, &out->record, &s->arena, e);
    int rc = envelope_apply(&r->envelope, sent.value, &sent, e);
    struct header *headers = arena_alloc(&s->arena, (sent.n_headers + 1) * sizeof *headers);

    for (size_t i = 0; i < sent.n_headers; i++)
        headers[i] =
            (struct header){sent.headers[i].name, arena_copy(&s->arena, sent.headers[i].value)};
    out->record.headers = headers;
    out->record.n_headers = sent.n_headers;
    return rc;
}

static int parse_consumed(struct file_reader *r, struct sample_record *out, struct err *e)
{
    struct bytes topic;

    TRY(consume_json_read(out->record.value, &r->sample->arena, &topic, &out->record, e));
    if (r->in.options.key != NULL || r->in.options.n_sets > 0 || r->envelope.n_headers > 0)
        return err_set(e, LEAT_EUSAGE,
                       "a line of `leat consume --json` is a whole record: --key, --set and "
                       "--header-field do not apply");
    if (out->topic == NULL && (out->topic = topic_named(r->sample, topic)) == NULL)
        return unknown_topic(r->sample, topic, e);
    if (!is_outbox(out->topic))
        return 0;
    return parse_outbox_row(&out->topic->source->source, &out->record, &r->sample->arena, e);
}

static int add_record(struct file_reader *r, const struct input_record *in, const char *file,
                      struct err *e)
{
    struct sample *s = r->sample;
    struct sample_record out = {.topic = r->topic, .file = file, .line = in->line};
    struct driver_record *record = &out.record;

    if (s->n == RECORDS_MAX)
        return err_set(e, LEAT_ELIMIT,
                       "a sample is limited to %d records; use --last LINE to read fewer",
                       RECORDS_MAX);
    record->key = bytes_is_null(in->r.key) ? BYTES_NULL : arena_copy(&s->arena, in->r.key);
    record->value = arena_copy(&s->arena, in->r.value);
    record->timestamp = record->partition = -1;
    if (r->n_read++ == 0 && r->in.files[0].format == LINES_JSON)
        r->consumed = consume_json_is(record->value, r->plan, &s->arena);
    int rc = r->consumed ? parse_consumed(r, &out, e) : parse_plain(r, &out, e);

    if (rc != 0)
        return rc;
    if (record->partition < 0 || r->n_partitions > 0)
        record->partition = assign_partition(r, out.topic, record->key);
    if (record->partition >= out.topic->n_partitions)
        out.topic->n_partitions = record->partition + 1;
    out.topic->n_records++;
    ARRAY_PUSH(s->records, s->n, s->cap, out);
    return 0;
}

// --- files ---

static int add_records(struct file_reader *r, const struct args *a, struct err *e)
{
    struct input_record in;
    const char *file = arena_strdup(&r->sample->arena, r->in.files[0].text.name);
    int rc = args_int(a, "--partitions", 1, DRIVER_PARTITION_MAX, &r->n_partitions, e);

    if (rc == 0)
        rc = envelope_read(&r->envelope, a, e);
    if (rc == 0)
        rc = input_scan(&r->in, "of a sample", BATCH_BYTES_MAX_HARD, e);
    while (rc == 0 && (rc = input_next(&r->in, &in, e)) == 1)
        if ((rc = add_record(r, &in, file, e)) != 0)
            return err_wrap(e, rc, "%s:%lld", file, (long long)in.line);
    if (rc == 0 && r->n_read == 0)
        return err_set(e, LEAT_EINVAL, "%s has no records", file);
    if (rc == 0 && !args_has(a, "--json"))
        input_notes_print(buf_bytes(&r->in.columns.notes));
    return rc;
}

// Returns the command-line options that apply to the n-th --input file, counting from 1.
static struct args options_of(const struct args *a, size_t n)
{
    struct args own = {.command = a->command};
    size_t inputs = 0;

    for (size_t i = 0; i < a->n_values; i++) {
        const char *name = a->values[i].option->name;

        inputs += strcmp(name, "--input") == 0;
        if (inputs == 0 || inputs == n || strcmp(name, "--json") == 0)
            own.values[own.n_values++] = a->values[i];
    }
    return own;
}

static int read_file(struct sample *s, const struct plan *p, struct args a)
{
    const char *given = args_get(&a, "--input", ""), *equals = strchr(given, '=');
    const char *positional[] = {"", given};
    struct file_reader r = {.sample = s, .plan = p};
    struct err e = {0};

    if (equals != NULL && access(given, F_OK) != 0) {
        struct bytes name = bytes_of(given, (size_t)(equals - given));

        positional[1] = equals + 1;
        if ((r.topic = topic_named(s, name)) == NULL && unknown_topic(s, name, &e) != 0)
            return command_failed(&a, &e);
    }
    a.positional = positional;
    a.n_positional = ARRAY_LEN(positional);
    envelope_init(&r.envelope);
    int code = input_open(&r.in, &a);

    if (code == EXIT_OK && add_records(&r, &a, &e) != 0)
        code = command_failed(&a, &e);
    input_deinit(&r.in);
    envelope_deinit(&r.envelope);
    return code;
}

// --- the whole sample ---

// Returns the later of the record's timestamp and its event time, or -1 if it has neither.
static int64_t time_of(const struct sample_record *r, const struct plan *p, struct schemas *schemas,
                       struct arena *scratch)
{
    const struct plan_node *n = r->topic->source;
    struct input_source source = {
        .node = (int)(n - p->nodes), .plan = &n->source, .fields = n->fields, .schemas = schemas};
    struct batch_record record = {
        .key = r->record.key, .value = r->record.value, .timestamp = r->record.timestamp};
    struct input_raw raw = {
        .record = &record, .now = DATETIME_MAX, .near = DRIVER_START_MS, .arena = scratch};
    struct event ev;
    struct err e;

    // A job that takes its event time from the clock ($now) yields DATETIME_MAX here.
    if (input_decode(&source, &raw, &ev, &e) != 0 || ev.time == DATETIME_MAX)
        return record.timestamp;
    return ev.time > record.timestamp ? ev.time : record.timestamp;
}

static void set_times(struct sample *s, const struct plan *p)
{
    struct schemas *schemas = schemas_new(p, NULL);
    struct arena scratch = {0};

    for (size_t i = 0; i < s->n; i++) {
        int64_t t = time_of(&s->records[i], p, schemas, &scratch);

        s->now = t > s->now ? t : s->now;
        arena_reset(&scratch);
    }
    arena_deinit(&scratch);
    schemas_free(schemas);
    if (s->now < RECORDS_MAX)
        s->now = DRIVER_START_MS + (int64_t)s->n;
    for (size_t i = 0; i < s->n; i++)
        if (s->records[i].record.timestamp < 0)
            s->records[i].record.timestamp = s->now - (int64_t)(s->n - i);
}

static void index_partitions(struct sample *s)
{
    for (int i = 0; i < s->n_topics; i++) {
        s->topics[i].first_partition = s->total_partitions;
        s->total_partitions += s->topics[i].n_partitions;
    }
    s->partition_of = arena_alloc(&s->arena, s->n * sizeof *s->partition_of);
    for (size_t i = 0; i < s->n; i++)
        s->partition_of[i] = s->records[i].topic->first_partition + s->records[i].record.partition;
}

int sample_read(struct sample *s, const struct plan *p, const struct args *a)
{
    *s = (struct sample){0};
    list_topics(s, p);
    if (s->n_topics == 0)
        return usage_error(a, "the job reads no topic, so there is nothing to send to it");
    if (!args_has(a, "--input"))
        return usage_error(a, "no input records: use --input %s=FILE", s->topics[0].name);
    for (size_t i = 0; args_nth(a, "--input", i) != NULL; i++) {
        int code = read_file(s, p, options_of(a, i + 1));

        if (code != EXIT_OK)
            return code;
    }
    set_times(s, p);
    index_partitions(s);
    return EXIT_OK;
}

void sample_deinit(struct sample *s)
{
    for (int i = 0; i < s->n_topics; i++)
        hashmap_deinit(&s->topics[i].key_partitions);
    heap_free(s->records);
    arena_deinit(&s->arena);
}
