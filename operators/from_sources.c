// SPDX-License-Identifier: Apache-2.0
//
// The source operators from, from.outbox and from.table. All create the same kind of node, since a
// database table is read like a topic with one partition. The engine does the reading
// (runtime/engine/input/input.c).
#include "operators/operators.h"

#include "runtime/plan/outbox_settings.h"
#include "runtime/plan/plan_debezium.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/plan_shard.h"

static bool is_outbox(const void *node)
{
    return ((const struct plan_node *)node)->source.outbox.table != NULL;
}

static bool is_captured(const void *node)
{
    return !is_outbox(node) && ((const struct plan_node *)node)->source.postgres.address != NULL;
}

static bool is_written(const struct plan *p, const char *topic)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_TO && strcmp(p->nodes[i].to.topic, topic) == 0)
            return true;
    return p->errors.dead != NULL && strcmp(p->errors.dead, topic) == 0;
}

static int check_database(struct plan *p, struct plan_node *n, struct err *e)
{
    struct plan_postgres *pg = &n->source.postgres;

    if ((n->source.outbox.path == NULL) == (pg->address == NULL))
        return plan_reject(p, n->line, e,
                           "in from.outbox: name one database, with sqlite = \"app.db\" or with "
                           "postgres = \"env:DATABASE_URL\"");
    if (pg->address != NULL) {
        pg->table = n->source.outbox.table;
        return plan_postgres_check(p, n, "from.outbox", e);
    }
    bool only_mark = outbox_names_mark(&n->source) && pg->columns.object->n == 1;
    if (pg->slot != NULL || pg->polls || (pg->columns.type != VALUE_MISSING && !only_mark))
        return plan_reject(p, n->line, e,
                           "in from.outbox: `by`, `slot` and `columns` are for PostgreSQL");
    if (pg->children != CHILDREN_WARN)
        return plan_reject(p, n->line, e, "in from.outbox: `children` is for PostgreSQL");
    return 0;
}

static int check_captured(struct plan *p, struct plan_node *n, struct err *e)
{
    if (is_written(p, n->source.topic) || plan_check_topic(p, n, n->source.topic, NULL) != 0)
        return plan_reject(
            p, n->line, e,
            "in from.table: invalid source name \"%s\". Give it a `name` of letters, digits and "
            "underscores that is not a topic which this job writes",
            n->source.topic);
    return plan_postgres_check(p, n, "from.table", e);
}

// Checks the source's schema registry subjects, and takes the value format from the subject.
static int check_subjects(struct plan *p, struct plan_node *n, struct err *e)
{
    struct plan_source *s = &n->source;
    const struct schema *schema = s->schema.subject != NULL ? s->schema.subject->schema : NULL;

    if (s->key_schema.type != NULL && s->key_schema.subject == NULL)
        return plan_reject(p, n->line, e,
                           "in from: key_schema must be a subject, such as \"%s-key\"", s->topic);
    if (schema == NULL)
        return 0;
    if (s->schema.proto != NULL && is_outbox(n) && !s->outbox.payload_only)
        return plan_reject(
            p, n->line, e,
            "in from.outbox: `proto` describes the payload alone: add value = \"payload\"");
    if (is_outbox(n) && !s->outbox.payload_only)
        return plan_reject(p, n->line, e,
                           "in from.outbox: the rows of a database have no schema ids: declare the "
                           "fields, local s = schema \"name\" { ... }, or read only the payload "
                           "with value = \"payload\"");
    if (is_captured(n))
        return plan_reject(p, n->line, e,
                           "in from.table: the rows of a database have no schema ids: declare the "
                           "fields, local s = schema \"name\" { ... }");
    if (s->format != FORMAT_JSON && s->format != schema_format(schema))
        return plan_reject(
            p, n->line, e, "in from: %s has the format \"%s\", not \"%s\": omit `format`",
            s->schema.type->name, format_names[schema_format(schema)], format_names[s->format]);
    s->format = schema_format(schema);
    for (int k = 0; k < PLAN_SCHEMAS && !s->types_only; k++) {
        const struct plan_schema *x = plan_node_schema(n, k);

        if (x->subject != NULL && x->subject->schema->unchecked != NULL)
            return plan_reject(p, n->line, e,
                               "in from: subject %s uses %s, which leat cannot check: with check = "
                               "\"types\" the job reads it and checks only the types",
                               x->name, x->subject->schema->unchecked);
    }
    return 0;
}

// Offsets and positions are keyed by the source's name. Two readers of one name would move each
// other's offsets, and a name shared by an outbox and a topic would make positions ambiguous.
static int from_check(struct plan *p, struct plan_node *n, struct err *e)
{
    for (const struct plan_node *other = p->nodes; other < n; other++)
        if (other->kind == NODE_SOURCE && strcmp(other->source.topic, n->source.topic) == 0)
            return plan_reject(p, n->line, e,
                               "topic \"%s\" is already read on line %d: keep that stream in a "
                               "local and use it twice",
                               n->source.topic, other->line);
    if (plan_debezium_check(p, n, e) != 0 || check_subjects(p, n, e) != 0)
        return LEAT_ELOAD;
    if (n->source.debezium.complete_snapshots && !n->source.debezium.on)
        return plan_reject(p, n->line, e,
                           "in from: `complete_snapshots` is for format = \"debezium\"");
    if (is_captured(n))
        return check_captured(p, n, e);
    if (!is_outbox(n))
        return plan_check_topic(p, n, n->source.topic, e);
    if (is_written(p, n->source.topic))
        return plan_reject(p, n->line, e,
                           "in from.outbox: \"%s\" is a topic that this job writes; give the "
                           "outbox a name of its own",
                           n->source.topic);
    return check_database(p, n, e) != 0 ? LEAT_ELOAD : outbox_settings_check(p, n, e);
}

static struct plan_types from_receives(struct plan *p, const struct plan_node *n)
{
    enum format f = n->source.format;

    if (n->source.schema.type != NULL || (f != FORMAT_TEXT && f != FORMAT_BYTES))
        return (struct plan_types){.value = n->source.schema.type};
    struct type_field *field = arena_alloc(&p->arena, sizeof *field);
    *field = (struct type_field){bytes_str(format_names[f]),
                                 f == FORMAT_BYTES ? &type_bytes : &type_text};
    return (struct plan_types){.value = type_object(&p->arena, field, 1, false)};
}

static int from_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    const struct plan_source *s = &n->source;

    if (s->has_key && (s->key.compiled == NULL || !expr_is_path(s->key.compiled, NULL)))
        return plan_reject(p, n->line, e,
                           "in from: key must name the field that equals the record's key, such as "
                           "key = \"station\"; use :by to compute a key");
    if (s->has_key && s->key_schema.subject != NULL)
        return plan_reject(p, n->line, e,
                           "in from: key is for topics with plain keys, so it cannot be combined "
                           "with key_schema");
    return 0;
}

static const char *from_id(struct plan *p, const struct plan_node *n)
{
    return arena_printf(&p->arena, "from[%s]", n->source.topic);
}

static void from_means(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    plan_schema_meaning(&n->source.schema, out);
    if (plan_is_sharded(p)) // state that was built from other partitions or keys cannot be kept
        buf_printf(out, "%s,", n->source.broadcast ? "broadcast" : plan_partitioner_name(p));
    if (is_outbox(n))
        buf_printf(out, "outbox %s,", n->source.outbox.table);
}

static void from_shape(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    if (n->source.debezium.on)
        buf_append_str(out, "debezium rows");
}

static void from_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const struct plan_source *s = &n->source;

    (void)p;
    if (s->outbox.table != NULL)
        buf_printf(out, "  outbox %s in %s", s->outbox.table,
                   s->outbox.path != NULL ? s->outbox.path : s->postgres.address);
    if (is_captured(n))
        buf_printf(out, "  table %s in %s", s->postgres.table, s->postgres.address);
    if (s->outbox.payload_only)
        buf_append_str(out, "  value=payload");
    if (s->postgres.polls)
        buf_append_str(out, "  by=polling");
    if (s->has_time) {
        buf_append_str(out, "  time=");
        explain_expr(&s->time, out);
    }
    if (s->disorder_ms > 0)
        explain_duration(out, "  disorder=", s->disorder_ms);
    if (s->idle_ms < 0)
        buf_append_str(out, "  idle=off");
    else if (!s->changelog)
        explain_duration(out, "  idle=", s->idle_ms);
    if (s->debezium.on)
        buf_append_str(out, "  format=debezium");
    if (s->format != FORMAT_JSON)
        buf_printf(out, "  format=%s", format_names[s->format]);
    if (s->schema.type != NULL)
        buf_printf(out, "  %s", s->schema.type->name);
    if (s->key_schema.type != NULL)
        buf_printf(out, "  key=%s", s->key_schema.type->name);
    if (s->has_key)
        buf_printf(out, "  key=%s", s->key.text);
    if (s->changelog)
        buf_append_str(out, "  changelog");
    if (s->postgres.selected.type == VALUE_ARRAY)
        for (size_t i = 0; i < s->postgres.selected.array->n; i++)
            buf_printf(out, "%s%.*s", i == 0 ? "  columns=" : ",",
                       BYTES_FMT(s->postgres.selected.array->items[i].s));
    if (s->postgres.children == CHILDREN_INCLUDE)
        buf_append_str(out, "  children=include");
    if (s->postgres.splits_transactions)
        buf_append_str(out, "  transactions=split");
    if (s->from_latest || s->postgres.changes_only)
        buf_append_str(out, "  from=latest");
}

static const char *const after_names[] = {"delete", "mark", "keep", "backup", NULL};
static const char *const start_names[] = {"earliest", "latest", NULL};
static const char *const by_names[] = {"replication", "polling", NULL};
static const char *const check_names[] = {"all", "types", NULL};
static const char *const bad_key_names[] = {"stop", "park", NULL};
static const char *const value_names[] = {"row", "payload", NULL};
static const char *const children_names[] = {"warn", "include", "ignore", NULL};
static const char *const transaction_names[] = {"whole", "split", NULL};
static const char *const gap_names[] = {"stop", "skip", NULL};

#define CAPTURED "from.table { postgres = \"env:SHOP\", table = "
#define POSTGRES_OUTBOX "from.outbox { name = \"shop\", postgres = \"env:SHOP\", table = \"outbox\""

static void from_fields(struct declaring *d)
{
    if (d->node->source.has_time)
        declare_event_time(d, &d->node->source.time);
}

static const struct setting settings[] = {
    {SETTING("topic", TEXT, struct plan_node, source.topic),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS, .only = "from",
     .about = "The name of the topic."},
    {SPELLING("name"), .flags = SETTING_REQUIRED, .only = "from.outbox", .type = "string",
     .about = "The name of the source in positions and in `leat status`."},
    {SETTING("sqlite", TEXT, struct plan_node, source.outbox.path),
     .flags = SETTING_WHEN | SETTING_QUIET, .only = "from.outbox",
     .about = "The path of the application's SQLite database.",
     .example = "from.outbox { name = \"shop\", sqlite = \"app.db\", table = \"outbox\" }"},
    {SETTING("postgres", TEXT, struct plan_node, source.postgres.address),
     .flags = SETTING_WHEN | SETTING_QUIET, .only = "from.outbox",
     .about = "The address of the application's PostgreSQL database: a URL without a password, or "
              "`env:NAME` or `file:PATH` to read the URL from there.",
     .example = POSTGRES_OUTBOX " }"},
    {SETTING("table", TEXT, struct plan_node, source.outbox.table),
     .flags = SETTING_REQUIRED | SETTING_OWN_HASH | SETTING_QUIET, .only = "from.outbox",
     .about = "The table that the application writes its events to, unless it uses `messages`. "
              "In PostgreSQL, it can be partitioned, and its name can include a schema."},
    {SETTING("after", CHOICE, struct plan_node, source.outbox.after),
     .flags = SETTING_WHEN | SETTING_ALWAYS | SETTING_QUIET, .choices = after_names,
     .only = "from.outbox", .applies = is_outbox,
     .about = "What happens to a row once the job has committed its results. With `\"backup\"`, it "
              "is deleted when a backup contains them.",
     .example = "from.outbox { name = \"shop\", sqlite = \"app.db\", table = \"outbox\", after = "
                "\"keep\" }"},
    {SETTING("time", EXPR, struct plan_node, source.time),
     .given = SETTING_PLACE(struct plan_node, source.has_time),
     .flags = SETTING_ALWAYS | SETTING_QUIET,
     .about = "The event time, as milliseconds or a string such as `2026-01-01T12:00:00Z`; without "
              "it, the record's timestamp.",
     .example = "from \"orders\" { time = \"at\" }"},
    {SETTING("disorder", DURATION, struct plan_node, source.disorder_ms),
     .flags = SETTING_ALWAYS | SETTING_QUIET,
     .about = "The allowed out-of-orderness: how much older than the newest record so far a record "
              "may be without being late.",
     .example = "from \"orders\" { time = \"at\", disorder = \"5m\" }"},
    {SETTING("idle", DURATION, struct plan_node, source.idle_ms),
     .flags = SETTING_BY_LUA | SETTING_WHEN | SETTING_ALWAYS | SETTING_QUIET, .fallback = 30 * 1000,
     .type = "leat.Duration|false",
     .about = "After this long without a record, a partition is idle and no longer holds back the "
              "watermark; `false` means never.",
     .example = "from \"orders\" { idle = \"2m\" }"},
    {SETTING("ahead", DURATION, struct plan_node, source.ahead_ms),
     .flags = SETTING_WHEN | SETTING_ALWAYS | SETTING_QUIET, .fallback = 3600 * 1000,
     .about = "The maximum clock skew: how far an event time may be in the future before its "
              "record is parked.",
     .example = "from \"orders\" { time = \"at\", ahead = \"1d\" }"},
    {SETTING("format", CHOICE, struct plan_node, source.format),
     .flags = SETTING_ALWAYS | SETTING_QUIET, .choices = plan_source_format_names, .only = "from",
     .about = "How values are read; `\"text\"` and `\"bytes\"` give a record with one field of "
              "that name, and with `\"avro\"`, `\"json-schema\"` or `\"protobuf\"` each record is "
              "read with the schema whose id it carries. `\"debezium\"` reads Debezium's change "
              "events as a changelog of rows.",
     .example = "from \"orders\" { format = \"msgpack\" } :select { \"id\" }"},
    {SETTING("schema", SCHEMA, struct plan_node, source.schema),
     .flags = SETTING_ALWAYS | SETTING_OWN_HASH,
     .about = "The schema of the records, inline or as a subject such as `\"orders-value\"` or "
              "`\"orders-value@5\"`. Records that do not conform are parked, and a job with a "
              "misspelt field does not load.",
     .example = "from \"orders\" { schema = order }"},
    {SETTING("changelog", FLAG, struct plan_node, source.changelog),
     .flags = SETTING_ALWAYS | SETTING_QUIET, .only = "from",
     .about = "Reads the topic as a changelog: the last record of a key is its row, and a "
              "tombstone deletes it.",
     .example = "from \"orders\" { changelog = true } :aggregate { total = sum \"amount\" }"},
    {SETTING("from", CHOICE, struct plan_node, source.from_latest),
     .flags = SETTING_WHEN | SETTING_ALWAYS | SETTING_QUIET, .choices = start_names, .only = "from",
     .about = "Where a new job begins to read. A topic that is created while the job waits for it "
              "is read from its start.",
     .example = "from \"orders\" { from = \"latest\" }"},
    {SETTING("on_gap", CHOICE, struct plan_node, source.skip_gaps),
     .flags = SETTING_WHEN | SETTING_UNSTORED | SETTING_QUIET, .choices = gap_names, .only = "from",
     .about = "What the job does when records are deleted before it has read them.",
     .example = "from \"orders\" { on_gap = \"skip\" }"},
    {SETTING("by", CHOICE, struct plan_node, source.postgres.polls),
     .flags = SETTING_WHEN | SETTING_QUIET, .choices = by_names, .only = "from.outbox",
     .about = "How PostgreSQL is read.", .example = POSTGRES_OUTBOX ", by = \"polling\" }"},
    {SETTING("slot", TEXT, struct plan_node, source.postgres.slot),
     .flags = SETTING_WHEN | SETTING_QUIET, .only = "from.outbox",
     .about = "The name of the replication slot and of the publication; without it, `leat_` and "
              "the job's name.",
     .example = POSTGRES_OUTBOX ", slot = \"staging\" }"},
    {SETTING("columns", VALUE, struct plan_node, source.postgres.columns),
     .flags = SETTING_WHEN | SETTING_QUIET, .only = "from.outbox",
     .type = "table<string, string|false>",
     .about = "The PostgreSQL table's names for the standard outbox columns; `false` for a column "
              "that it lacks. `published_at`, the column that `after = \"mark\"` sets, can also be "
              "named for SQLite.",
     .example = POSTGRES_OUTBOX ", columns = { type = \"kind\" } }"},
    {SETTING("captured", TEXT, struct plan_node, source.postgres.table),
     .flags = SETTING_DERIVED | SETTING_QUIET, .applies = is_captured},
    {SPELLING("postgres"), .flags = SETTING_REQUIRED, .only = "from.table", .type = "string",
     .about = "The address of the database, as for `from.outbox`."},
    {SPELLING("table"), .flags = SETTING_REQUIRED, .only = "from.table", .type = "string",
     .about = "The table, which needs a primary key or a unique index as its key."},
    {SPELLING("name"), .only = "from.table", .type = "string",
     .about =
         "The name of the source in tests, positions and `leat status`; without it, the table's.",
     .example = CAPTURED "\"crm.people\", name = \"customers\" }"},
    {SPELLING("slot"), .only = "from.table", .type = "string",
     .about = "The name of the replication slot, as for `from.outbox`.",
     .example = CAPTURED "\"customers\", slot = \"staging\" }"},
    {SETTING("key_schema", SCHEMA, struct plan_node, source.key_schema), .flags = SETTING_QUIET,
     .only = "from", .type = "string",
     .about = "The subject of the keys, which are then decoded as values instead of strings. The "
              "fields of a record-typed key are the parts of the key.",
     .example = "from \"orders\" { key_schema = \"orders-key\" }"},
    {SETTING("check", CHOICE, struct plan_node, source.types_only), .choices = check_names,
     .only = "from", .about = "How much of a JSON Schema is checked in each record.",
     .example = "from \"orders\" { schema = order, check = \"types\" }"},
    {SETTING("subject", TEXT, struct plan_node, source.schema.name),
     .flags = SETTING_DERIVED | SETTING_WHEN | SETTING_QUIET},
    {SETTING("key", EXPR, struct plan_node, source.key),
     .given = SETTING_PLACE(struct plan_node, source.has_key),
     .flags = SETTING_WHEN | SETTING_QUIET, .only = "from", .type = "string",
     .about = "The field that producers also send as the record's key. A job with shards may "
              "group by it, and checks it in each record; `t:send` takes the key from it.",
     .example = "from \"orders\" { key = \"customer\" }"},
    {SETTING("on_bad_key", CHOICE, struct plan_node, source.parks_bad_keys),
     .flags = SETTING_WHEN | SETTING_UNSTORED | SETTING_QUIET, .choices = bad_key_names,
     .only = "from",
     .about = "What a job with shards does with a record whose key belongs to another shard, "
              "differs from the field `key`, or is missing although the job needs it.",
     .example = "from \"orders\" { on_bad_key = \"park\" }"},
    {SETTING("value", CHOICE, struct plan_node, source.outbox.payload_only), .flags = SETTING_QUIET,
     .choices = value_names, .only = "from.outbox",
     .about = "What a record's value is: the whole row, or the bytes of the column `payload`. With "
              "the latter, `aggregatetype` is a header, a payload with a schema id needs its "
              "subject in `schema`, and `:set` leaves the tombstone of a NULL payload as it is.",
     .example = POSTGRES_OUTBOX ", value = \"payload\" }"},
    {SPELLING("format"), .only = "from.outbox",
     .type = "\"json\"|\"msgpack\"|\"text\"|\"bytes\"|\"avro\"|\"json-schema\"|\"protobuf\"",
     .about = "With `value = \"payload\"`: how the payload is read, as for `from`.",
     .example = POSTGRES_OUTBOX ", value = \"payload\", format = \"bytes\" }"},
    {SETTING("headers", VALUE, struct plan_node, source.outbox.headers), .flags = SETTING_QUIET,
     .only = "from.outbox", .type = "string[]",
     .about = "With `value = \"payload\"`: further columns that become headers.",
     .example = POSTGRES_OUTBOX ", value = \"payload\", headers = { \"tenant\" } }"},
    {SETTING("messages", TEXT, struct plan_node, source.outbox.messages), .flags = SETTING_QUIET,
     .only = "from.outbox",
     .about = "The prefix with which the application calls `pg_logical_emit_message`, instead of "
              "writing to a table.",
     .example = "from.outbox { name = \"shop\", postgres = \"env:SHOP\", messages = \"outbox\" }"},
    {SETTING("children", CHOICE, struct plan_node, source.postgres.children),
     .flags = SETTING_WHEN | SETTING_QUIET, .choices = children_names, .only = "from.outbox",
     .about = "Whether the rows of PostgreSQL tables that inherit from the table are read. By "
              "default they are not, and the job logs a warning. A change needs no rebuild.",
     .example = POSTGRES_OUTBOX ", children = \"include\" }"},
    {SPELLING("children"), .only = "from.table", .type = "\"warn\"|\"include\"|\"ignore\"",
     .about = "Whether the rows of tables that inherit from the table are read, as for "
              "`from.outbox`.",
     .example = CAPTURED "\"customers\", children = \"include\" }"},
    {SPELLING("columns"), .only = "from.table", .type = "string[]",
     .about = "The only columns that are read, including those of the key. The others are not "
              "stored, and PostgreSQL 15 and later does not send them. A change needs a rebuild.",
     .example = CAPTURED "\"customers\", columns = { \"id\", \"name\" } }"},
    {SETTING("captured_columns", VALUE, struct plan_node, source.postgres.selected),
     .flags = SETTING_DERIVED | SETTING_QUIET},
    {SPELLING("from"), .only = "from.table", .type = "\"earliest\"|\"latest\"",
     .about = "With `\"latest\"`, the rows that exist when the table is first read yield no "
              "records until they change.",
     .example = CAPTURED "\"customers\", from = \"latest\" }"},
    {SETTING("captured_from", CHOICE, struct plan_node, source.postgres.changes_only),
     .flags = SETTING_DERIVED | SETTING_WHEN | SETTING_QUIET, .choices = start_names},
    {SETTING("transactions", CHOICE, struct plan_node, source.postgres.splits_transactions),
     .flags = SETTING_WHEN | SETTING_QUIET, .choices = transaction_names, .only = "from.table",
     .about = "With `\"whole\"`, the job never commits in the middle of a PostgreSQL transaction "
              "or a snapshot of this table. With `\"split\"` it may. A change needs no rebuild.",
     .example = CAPTURED "\"customers\", transactions = \"split\" }"},
    {SETTING("proto", TEXT, struct plan_node, source.schema.proto),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .only = "from",
     .about = "The `.proto` file with which values are read as Protobuf without a schema id. The "
              "path is relative to the job's directory or to `schemas/`.",
     .example = "from \"orders\" { proto = \"order.proto\" }"},
    {SETTING("message", TEXT, struct plan_node, source.schema.message),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .only = "from",
     .about = "The message of a Protobuf `schema` or `proto` that values are read as; without it, "
              "the first message of a subject, or the only message of a file.",
     .example = "from \"orders\" { proto = \"order.proto\", message = \"shop.Order\" }"},
    {SPELLING("proto"), .only = "from.outbox", .type = "string",
     .about = "With `value = \"payload\"`: the payload's `.proto` file, as for `from`.",
     .example = POSTGRES_OUTBOX ", value = \"payload\", proto = \"order.proto\" }"},
    {SPELLING("message"), .only = "from.outbox", .type = "string",
     .about = "With `value = \"payload\"`: the payload's Protobuf message, as for `from`.",
     .example =
         POSTGRES_OUTBOX ", value = \"payload\", proto = \"order.proto\", message = \"Order\" }"},
    {SETTING("key_proto", TEXT, struct plan_node, source.key_schema.proto),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .only = "from", .about = "Like `proto`, for keys.",
     .example = "from \"orders\" { key_proto = \"order_key.proto\" }"},
    {SETTING("key_message", TEXT, struct plan_node, source.key_schema.message),
     .flags = SETTING_OWN_HASH | SETTING_QUIET, .only = "from",
     .about = "Like `message`, for keys.",
     .example = "from \"orders\" { key_proto = \"order_key.proto\", key_message = \"OrderKey\" }"},
    {SETTING("debezium", FLAG, struct plan_node, source.debezium.on),
     .flags = SETTING_DERIVED | SETTING_QUIET},
    {SETTING("placeholder", TEXT, struct plan_node, source.debezium.placeholder), .only = "from",
     .about =
         "With `format = \"debezium\"`: the connector's `unavailable.value.placeholder`, if it "
         "is not the default.",
     .example = "from \"cdc\" { format = \"debezium\", placeholder = \"__unchanged\" }"},
    {SETTING("types", VALUE, struct plan_node, source.debezium.types), .flags = SETTING_QUIET,
     .only = "from", .type = "table<string, string|false>",
     .about = "With `format = \"debezium\"`: Debezium's types of the columns, for JSON without "
              "schemas. `false` leaves a column out, in any encoding.",
     .example = "from \"cdc\" { format = \"debezium\", types = { amount = \"Decimal(2)\" } }"},
    {SETTING("complete_snapshots", FLAG, struct plan_node, source.debezium.complete_snapshots),
     .only = "from",
     .about = "With `format = \"debezium\"`: declares that no snapshot is filtered, so that the "
              "rows which a finished snapshot lacks are deleted.",
     .example = "from \"cdc\" { format = \"debezium\", complete_snapshots = true }"},
    {0},
};

const struct word word_from = {
    .name = "from",
    .about = "Reads a topic.",
    .example = "from \"orders\"",
    .after = PLACE_FILE,
    .settings = settings,
    .kind = NODE_SOURCE,
    .traits = {.flags = TRAIT_KEEPS_FIELDS},
    .effects = {.key = KEY_REPLACED, .order = ORDER_IGNORED, .deletions = DELETIONS_KEPT},
    .fields = from_fields,
    .check = from_check,
    .receives = from_receives,
    .gives = plan_gives_same,
    .check_types = from_check_types,
    .id = from_id,
    .fingerprint = from_means,
    .shape = from_shape,
    .details = from_details,
    .runs = &operator_passive,
};

const struct word word_from_outbox = {
    .name = "from.outbox",
    .about = "Reads a table of an application's own SQLite or PostgreSQL database, one record for "
             "each row, in the order of commits.",
    .example = "from.outbox { name = \"shop\", sqlite = \"app.db\", table = \"outbox\" }",
    .after = PLACE_FILE,
    .no_node = true,
    .settings = settings,
    .kind = NODE_SOURCE,
};

const struct word word_from_table = {
    .name = "from.table",
    .about = "Reads a PostgreSQL table as a changelog by change data capture (CDC): first a "
             "snapshot of its rows, then every change.",
    .example = CAPTURED "\"customers\" }",
    .after = PLACE_FILE,
    .no_node = true,
    .settings = settings,
    .kind = NODE_SOURCE,
};
