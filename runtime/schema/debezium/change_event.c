// SPDX-License-Identifier: Apache-2.0
//
// Reads the key and the envelope of a change event. Each record tells its own encoding:
//
//   a zero byte and an id, or an id in a header   Avro, with the registry's schema
//   {"schema": ..., "payload": ...}               JSON with Connect's schema
//   any other JSON                                the job's `types` stand in for the schema
//
// Connect repeats the whole schema in every record. A record that begins with the same bytes as the
// previous one is only parsed from its payload on.
#include "runtime/schema/debezium/connect.h"

#include "runtime/base/base64.h"
#include "runtime/base/hashmap.h"
#include "runtime/base/heap.h"
#include "runtime/base/random.h"
#include "runtime/record/json_put.h"
#include "runtime/schema/avro/avro.h"
#include "runtime/schema/confluent_wire_framing.h"
#include "runtime/schema/json_object.h"
#include "runtime/schema/record_decoder.h"
#include "runtime/schema/subject_topic.h"

#define DEFAULT_PLACEHOLDER "__debezium_unavailable_value"
// The two values of `op` that leat uses for records of its own.
#define TRUNCATED_ROW "truncated row"
#define COMPLETED_ROW "completed row"
// The two that users send after a snapshot.
#define DELETE_STALE "delete stale rows"
#define KEEP_STALE "keep stale rows"
#define COMPLETED_START "{\"op\":\"" COMPLETED_ROW "\""
#define SCHEMA_START "{\"schema\":"
#define PAYLOAD_START ",\"payload\":"

enum { SHOWN_MAX = 40, CACHE_BYTES_MAX = 8 << 20 };

struct writer {
    const struct connect_type *type;
    const void *program; // decodes Avro; NULL for a JSON schema
    struct bytes prefix; // the text of a JSON record up to its payload
};

struct debezium_reader {
    const struct debezium_options *options;
    struct catalog *catalog;
    struct arena arena;            // the memory of all writers
    struct hashmap by_id, by_text; // struct writer of Avro, and of JSON
    const struct writer *last[2];  // the JSON schemas of the previous value and key, or NULL
};

// A decoded key or value.
struct datum {
    struct value value;
    const struct connect_type *type; // NULL: it came without a schema
};

// The record that is being read.
struct reading {
    struct debezium_reader *reader;
    struct debezium_change *change;
    struct arena *arena;
    struct buf binary;    // the JSON strings of the binary fields, with commas between them
    bool omits_unchanged; // PostgreSQL may have left large values out of the event
    struct datum before;  // the envelope's `before`, if the change needs it
    size_t used_max;      // the arena's use at which the conversion of columns stops
    struct err *err;
};

int debezium_options_parse(struct debezium_options *o, const char *placeholder,
                           const struct value *types, struct arena *a, struct err *e)
{
    o->placeholder =
        connect_placeholder_parse(bytes_str(placeholder ? placeholder : DEFAULT_PLACEHOLDER), a);
    if (o->placeholder == NULL)
        return err_set(e, LEAT_EINVAL,
                       "invalid placeholder \"%s\": copy the connector's "
                       "unavailable.value.placeholder, which must not be empty",
                       placeholder);
    return connect_type_declared(types, a, &o->declared, e);
}

bool debezium_declares(const struct debezium_options *o, struct bytes column)
{
    return connect_field(o->declared, column, 0) != NULL;
}

static void cache_init(struct debezium_reader *r)
{
    arena_init(&r->arena);
    hashmap_init(&r->by_id, random_entropy_u64());
    hashmap_init(&r->by_text, random_entropy_u64());
    r->last[0] = r->last[1] = NULL;
}

static void cache_deinit(struct debezium_reader *r)
{
    hashmap_deinit(&r->by_id);
    hashmap_deinit(&r->by_text);
    arena_deinit(&r->arena);
}

struct debezium_reader *debezium_reader_new(const struct debezium_options *o, struct catalog *c)
{
    struct debezium_reader *r = heap_alloc(sizeof *r);

    *r = (struct debezium_reader){.options = o, .catalog = c};
    cache_init(r);
    return r;
}

void debezium_reader_free(struct debezium_reader *r)
{
    if (r != NULL)
        cache_deinit(r);
    heap_free(r);
}

// --- Avro ---

static int add_avro_writer(struct reading *x, int32_t id, const struct writer **out)
{
    static const struct decoding how = {.for_display = true}; // which gives NaN as a string
    struct debezium_reader *r = x->reader;
    struct catalog_entry entry = {0};
    const struct schema *schema;
    int rc =
        r->catalog->ops->by_id(r->catalog, subject_context(NULL), id, x->arena, &entry, x->err);

    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? err_set(x->err, LEAT_ESCHEMA, "unknown schema id %d", id)
                                    : rc;
    if (entry.text.kind != SCHEMA_AVRO)
        return err_set(x->err, LEAT_ESCHEMA,
                       "schema id %d has the type %s, which format = \"debezium\" does not read: "
                       "give the connector an Avro converter or JsonConverter",
                       id, schema_kind_names[entry.text.kind]);

    struct writer *w = arena_zalloc(&r->arena, sizeof *w);
    rc = catalog_check_rules(&entry, false, x->err);
    if (rc == 0)
        rc = schema_parse(&entry.text, SCHEMA_AS_STORED, &r->arena, &schema, x->err);
    if (rc == 0) {
        w->type = connect_type_of_avro(schema, &r->arena);
        rc = avro_compile(schema, &how, &r->arena, &w->program, x->err);
    }
    if (rc != 0)
        return err_wrap(x->err, LEAT_ESCHEMA, "schema id %d cannot be read", id);
    hashmap_put(&r->by_id, bytes_of(&id, sizeof id), w);
    *out = w;
    return 0;
}

static int read_avro(struct reading *x, struct bytes raw, struct bytes header, struct datum *out)
{
    struct catalog *c = x->reader->catalog;
    struct framing f;
    struct view v;
    int rc = framing_read(raw, header, &f, x->err);

    if (rc == 0 && f.by_guid)
        rc = c->ops->id_of(c, subject_context(NULL), f.guid, &f.id, x->err);
    if (rc != 0)
        return rc == LEAT_ENOTFOUND ? err_set(x->err, LEAT_ESCHEMA, "unknown schema guid") : rc;

    const struct writer *w = hashmap_get(&x->reader->by_id, bytes_of(&f.id, sizeof f.id));
    if (w == NULL && (rc = add_avro_writer(x, f.id, &w)) != 0)
        return rc;
    rc = avro_scan(w->program, f.payload, x->arena, &v, x->err);
    if (rc != 0)
        return err_wrap(x->err, rc, "schema id %d", f.id);
    *out = (struct datum){v.root, w->type};
    return 0;
}

// --- JSON ---

static const struct writer *json_writer(struct debezium_reader *r, const struct value *schema)
{
    struct writer *w = hashmap_get(&r->by_text, schema->s);
    struct value copy = *schema;

    if (w != NULL)
        return w;
    w = arena_zalloc(&r->arena, sizeof *w);
    w->prefix =
        bytes_str(arena_printf(&r->arena, SCHEMA_START "%.*s" PAYLOAD_START, BYTES_FMT(schema->s)));
    copy.s.p = w->prefix.p + strlen(SCHEMA_START);
    w->type = connect_type_of_json(&copy, &r->arena);
    hashmap_put(&r->by_text, schema->s, w);
    return w;
}

static int read_json(struct reading *x, struct bytes raw, bool is_key, struct datum *out)
{
    const struct writer *w = x->reader->last[is_key];

    if (w != NULL && bytes_starts(raw, w->prefix) && raw.p[raw.n - 1] == '}' &&
        value_decode(FORMAT_JSON, bytes_of(raw.p + w->prefix.n, raw.n - w->prefix.n - 1), x->arena,
                     &out->value, NULL) == 0) {
        out->type = w->type;
        return 0;
    }
    out->type = NULL;

    int rc = value_decode(FORMAT_JSON, raw, x->arena, &out->value, x->err);
    if (rc != 0 || !value_is_object(&out->value))
        return rc;

    struct value_object *o = arena_alloc(x->arena, sizeof *o);
    *o = connect_members(&out->value, x->arena);
    out->value = (struct value){.type = VALUE_OBJECT, .object = o};

    const struct value *schema = json_object_find(o, "schema");
    const struct value *payload = json_object_find(o, "payload");
    if (o->n != 2 || payload->type == VALUE_MISSING ||
        (schema->type != VALUE_NULL && !value_is_object(schema)))
        return 0;
    out->value = *payload;
    if (value_is_object(schema)) {
        x->reader->last[is_key] = json_writer(x->reader, schema);
        out->type = x->reader->last[is_key]->type;
    }
    return 0;
}

static bool is_framed(struct bytes raw, struct bytes header)
{
    return !bytes_is_null(header) || (raw.n > 0 && raw.p[0] == 0);
}

// --- columns ---

static const char *shown(const struct value *v, struct arena *a)
{
    struct buf json = BUF_EMPTY, cut = BUF_EMPTY;

    if (value_write_json(v, &json, NULL) == 0)
        buf_append_cut(&cut, buf_bytes(&json), SHOWN_MAX);
    buf_deinit(&json);
    return arena_move_str(a, &cut);
}

// Refuses a value without a type if the job uses it in a way that needs one.
static int check_untyped(struct reading *x, struct bytes name, const struct value *v, struct err *e)
{
    const struct debezium_options *o = x->reader->options;
    bool is_number = v->type == VALUE_LAZY || v->type == VALUE_INT || v->type == VALUE_FLOAT;
    const char *use, *lacks, *example, *other;
    struct bytes b;

    if (v->type == VALUE_DOC_ARRAY && bytes_starts(v->s, BYTES_LIT("[\"[Ljava.")))
        return err_set(e, LEAT_ESCHEMA, "%.*s is %s, which is not a valid array", BYTES_FMT(name),
                       shown(v, x->arena));
    if (is_number && schema_names_have(o->times, name)) {
        use = "a time", lacks = "its unit", example = "MicroTimestamp";
        other = "\"Date\" for days, \"Timestamp\" for milliseconds";
    } else if (v->type == VALUE_TEXT && schema_names_have(o->decimals, name) && v->s.n % 4 == 0 &&
               base64_read(v->s, x->arena, &b)) {
        use = "a decimal", lacks = "its scale", example = "Decimal(2)";
        other = "\"plain\" if decimal.handling.mode is string";
    } else if (v->type == VALUE_TEXT && schema_names_have(o->blobs, name)) {
        use = "bytes", lacks = "its encoding", example = "bytes";
        other = "\"plain\" for a string";
    } else {
        return 0;
    }
    return err_set(e, LEAT_ESCHEMA,
                   "%.*s is %s, which the job uses as %s, but JSON without a schema does not tell "
                   "%s. Declare it in `from`, as in types = { %.*s = \"%s\" } (%s)",
                   BYTES_FMT(name), shown(v, x->arena), use, lacks, BYTES_FMT(name), example,
                   other);
}

// Returns `t`, or for a value without a type the one that its shape tells, if any.
static const struct connect_type *evident_type(const struct connect_type *t, const struct value *v,
                                               struct arena *a)
{
    static const struct connect_type variable = {.kind = CONNECT_VARIABLE_DECIMAL};
    struct value converted = *v;

    if (t == NULL && connect_is_variable_decimal(v, a) && connect_convert(&variable, &converted, a))
        return &variable;
    return t;
}

static int convert_column(struct reading *x, const struct connect_type *t, struct bytes name,
                          struct value *v, struct err *e)
{
    struct value converted = *v;

    if (t == NULL)
        return check_untyped(x, name, v, e);

    bool is_valid = connect_convert(t, &converted, x->arena);
    if (x->arena->used > x->used_max)
        return err_set(
            e, LEAT_ESCHEMA,
            "the row takes more than %d MiB once %.*s is converted: leave a large column "
            "out with types = { %.*s = false }",
            CONNECT_CONVERTED_BYTES_MAX >> 20, BYTES_FMT(name), BYTES_FMT(name));
    if (is_valid) {
        *v = converted;
        return 0;
    }
    if (t->kind == CONNECT_UNSUPPORTED)
        return err_set(e, LEAT_ESCHEMA,
                       "%.*s has the type %.*s, which leat cannot read: change the connector's "
                       "mode for it, or leave the column out with types = { %.*s = false }",
                       BYTES_FMT(name), BYTES_FMT(t->name), BYTES_FMT(name));
    return err_set(e, LEAT_ESCHEMA, "%.*s is %s, which is not a valid %.*s", BYTES_FMT(name),
                   shown(v, x->arena), BYTES_FMT(t->name));
}

// Refuses a string that the job would compare as one, although it stands for a number or a time.
static int check_compared(struct reading *x, const struct connect_type *t, struct bytes name,
                          const struct value *v)
{
    enum connect_kind kind = t != NULL ? t->kind : CONNECT_PLAIN;
    bool is_decimal = kind == CONNECT_DECIMAL || kind == CONNECT_VARIABLE_DECIMAL;
    bool is_time = kind == CONNECT_ZONED_TIMESTAMP || kind == CONNECT_INSTANT;
    struct decimal d;

    if (kind == CONNECT_PLAIN && v->type == VALUE_TEXT)
        is_decimal =
            schema_names_have(x->reader->options->equated, name) && decimal_parse(v->s, &d) == 0;
    if ((!is_decimal && !is_time) || v->type != VALUE_TEXT ||
        !schema_names_have(x->reader->options->compared, name))
        return 0;
    return err_set(x->err, LEAT_ESCHEMA,
                   "%.*s is a %s, but the job compares or aggregates it as the string %s: write "
                   "%s(%.*s) there, or declare the column in the source's `schema`%s",
                   BYTES_FMT(name), is_decimal ? "decimal" : "timestamp", shown(v, x->arena),
                   is_decimal ? "dec" : "time", BYTES_FMT(name),
                   is_decimal ? "" : ", where time(6) keeps its microseconds");
}

// Tests for several nulls and nothing else. The PostgreSQL connector sends a null in place of each
// row of a multidimensional array. A single null is too common to suggest that.
static bool is_null_array(const struct value *v, struct arena *a)
{
    struct value_iter it;
    struct value element;
    struct bytes name;
    int n = 0;

    if (!value_is_array(v))
        return false;
    value_iter_init(&it, v, a);
    for (; value_iter_token(&it, &name, &element, NULL) == 1; n++)
        if (element.type != VALUE_NULL)
            return false;
    return n > 1;
}

static void note_binary(struct reading *x, const struct connect_type *t, struct bytes name)
{
    if (t == NULL || !connect_is_binary(t))
        return;
    buf_append_str(&x->binary, x->binary.n > 0 ? "," : "");
    json_write_text(name, &x->binary);
}

static struct bytes binary_list(struct reading *x)
{
    if (x->binary.n == 0)
        return BYTES_NULL;
    return bytes_str(arena_printf(x->arena, "[%.*s]", BYTES_FMT(buf_bytes(&x->binary))));
}

static int write_json(struct reading *x, const struct value *v, struct bytes *out, struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc = value_write_json(v, &json, e);

    *out = arena_move(x->arena, &json);
    return rc != 0 ? LEAT_EDECODE : 0;
}

// Converts the row. An invalid column is an error, but the other columns are still converted,
// because later events may leave them out.
static int read_row(struct reading *x, const struct datum *row)
{
    const struct debezium_options *o = x->reader->options;
    struct value_object columns = connect_members(&row->value, x->arena);
    struct debezium_change *c = x->change;
    int failed = 0;

    x->used_max = x->arena->used + CONNECT_CONVERTED_BYTES_MAX;
    c->gaps = arena_alloc(x->arena, (columns.n + 1) * sizeof *c->gaps);
    c->doubtful = arena_alloc(x->arena, (columns.n + 1) * sizeof *c->doubtful);
    for (size_t i = 0; i < columns.n; i++) {
        struct bytes name = columns.names[i];
        struct value *v = &columns.values[i];
        const struct connect_type *declared = connect_field(o->declared, name, i);
        const struct connect_type *t = row->type ? connect_field(row->type, name, i) : declared;
        int rc = 0;

        c->shape = bytes_hash(name, c->shape);
        if (declared != NULL && declared->kind == CONNECT_DROPPED) {
            *v = VALUE_OF_MISSING;
            continue;
        }
        note_binary(x, t, name);
        if (c->position.log == DEBEZIUM_LOG_POSTGRES && is_null_array(v, x->arena))
            c->null_array = arena_copy(x->arena, name);
        if (v->type == VALUE_NULL && x->omits_unchanged &&
            (t == NULL || connect_lacks_placeholder(t)))
            c->doubtful[c->n_doubtful++] = (struct debezium_gap){
                arena_copy(x->arena, name),
                t != NULL ? DEBEZIUM_NULL_OR_UNCHANGED : DEBEZIUM_UNTYPED_NULL};

        bool is_unchanged =
            !c->position.is_snapshot && connect_is_placeholder(o->placeholder, t, v, x->arena);
        t = evident_type(t, v, x->arena);
        if (!is_unchanged && (rc = convert_column(x, t, name, v, failed ? NULL : x->err)) == 0) {
            failed = failed != 0 ? failed : check_compared(x, t, name, v);
            continue;
        }
        if (rc != 0 && x->arena->used > x->used_max) {
            c->op = DEBEZIUM_UNREADABLE;
            return failed != 0 ? failed : rc;
        }
        c->gaps[c->n_gaps++] = (struct debezium_gap){
            arena_copy(x->arena, name), is_unchanged ? DEBEZIUM_UNCHANGED : DEBEZIUM_INVALID};
        *v = VALUE_OF_NULL;
        failed = failed != 0 ? failed : rc;
    }

    int rc =
        write_json(x, &(struct value){.type = VALUE_OBJECT, .object = &columns}, &c->row, x->err);
    c->op = rc == 0 ? DEBEZIUM_UPSERT : DEBEZIUM_UNREADABLE;
    return rc != 0 ? rc : failed;
}

// Converts `before`. It only tells rows with the same key apart, so its errors are ignored, and an
// invalid column is null, as in the stored row.
static void read_before(struct reading *x)
{
    struct debezium_change scratch = {0};
    struct reading y = {.reader = x->reader, .change = &scratch, .arena = x->arena};

    if (value_is_object(&x->before.value) && (read_row(&y, &x->before) == 0 || scratch.row.n > 0))
        x->change->before = scratch.row;
    buf_deinit(&y.binary);
}

// --- keys ---

// Writes the key as from.table does: one string as it is, any other column as JSON, and several
// as a JSON object.
static int convert_key(struct reading *x, const struct datum *key, struct err *e)
{
    const struct debezium_options *o = x->reader->options;
    struct bytes no_name = BYTES_LIT("");
    struct value scalar = key->value;
    bool is_struct = value_is_object(&scalar) && (!key->type || key->type->kind == CONNECT_STRUCT);
    struct value_object parts = is_struct ? connect_members(&scalar, x->arena)
                                          : (struct value_object){1, &no_name, &scalar};
    int rc = 0;

    x->used_max = x->arena->used + CONNECT_CONVERTED_BYTES_MAX;
    for (size_t i = 0; i < parts.n && rc == 0; i++) {
        const struct connect_type *t =
            is_struct ? connect_field(key->type ? key->type : o->declared, parts.names[i], i)
                      : key->type;

        if (t != NULL && t->kind == CONNECT_DROPPED)
            return err_set(e, LEAT_ESCHEMA, "%.*s is a key column, which `types` cannot leave out",
                           BYTES_FMT(parts.names[i]));
        if (is_struct && parts.values[i].type == VALUE_TEXT &&
            connect_is_placeholder(o->placeholder, t, &parts.values[i], x->arena))
            return err_set(e, LEAT_ESCHEMA,
                           "%.*s is the placeholder for an unchanged value: set the table's "
                           "REPLICA IDENTITY to FULL",
                           BYTES_FMT(parts.names[i]));
        note_binary(x, t, parts.n > 1 ? parts.names[i] : no_name);
        rc = convert_column(x, evident_type(t, &parts.values[i], x->arena), parts.names[i],
                            &parts.values[i], e);
    }
    if (rc != 0 || parts.n == 0 || (parts.n == 1 && value_is_nil(&parts.values[0])))
        return rc;
    if (parts.n > 1)
        return write_json(x, &(struct value){.type = VALUE_OBJECT, .object = &parts},
                          &x->change->key, e);
    if (parts.values[0].type != VALUE_TEXT || x->binary.n > 0)
        return write_json(x, &parts.values[0], &x->change->key, e);
    x->change->key = parts.values[0].s.n > 0 ? arena_copy(x->arena, parts.values[0].s) : no_name;
    return 0;
}

// Reads a key. One that is neither Avro nor JSON has been written by a StringConverter.
static int read_key(struct reading *x, struct bytes raw, struct bytes header)
{
    struct datum key = {VALUE_OF_NULL, NULL};
    int rc = 0;

    if (!bytes_is_null(raw) && is_framed(raw, header))
        rc = read_avro(x, raw, header, &key);
    else if (!bytes_is_null(raw) && read_json(x, raw, true, &key) != 0)
        key = (struct datum){value_of_key(raw), NULL};
    if (rc == 0)
        rc = convert_key(x, &key, x->err);
    if (rc != 0)
        return err_wrap(x->err, rc, "key");
    x->change->binary_key_fields = binary_list(x);
    if (bytes_is_null(x->change->key) && value_is_object(&key.value))
        return err_set(x->err, LEAT_ESCHEMA,
                       "the change event's key is null, so it names no row: the connector's "
                       "message.key.columns must name columns that are never null, and in "
                       "PostgreSQL the table's REPLICA IDENTITY must include them");
    if (bytes_is_null(x->change->key))
        return err_set(x->err, LEAT_ESCHEMA,
                       "the change event has no key, so it names no row: give the table a primary "
                       "key, or set the connector's message.key.columns");
    return 0;
}

// --- envelopes ---

static int refuse_foreign(const struct value_object *o, struct err *e)
{
    const char *what = "is not a Debezium change event, since it has no `op`. If the connector "
                       "flattens its events (ExtractNewRecordState), remove that transformation, "
                       "or read the topic with changelog = true instead";

    if (o->n == 1 && bytes_eq_str(o->names[0], "ts_ms"))
        what = "is a heartbeat, not a change event: keep the connector's heartbeats in their own "
               "topic";
    else if (!value_is_nil(json_object_find(o, "ddl")) ||
             !value_is_nil(json_object_find(o, "tableChanges")))
        what = "is a schema change, not a change of a row: read the table's own topic";
    else if (json_object_find(o, "data_collections")->type != VALUE_MISSING)
        what = "marks a transaction, and is not a change event: read the table's own topic";
    else if (bytes_eq_str(json_object_text(o, "op"), "m"))
        what = "is a logical decoding message, not a change of a row: read its topic without "
               "format = \"debezium\"";
    return err_set(e, LEAT_ESCHEMA, "the record %s", what);
}

// Reads the mark of a snapshot's row. The only row of the first table is marked "first", not as its
// last. Without a position in the log, the rows in the middle do not tell which snapshot has them.
static void read_snapshot_mark(const struct value_object *envelope, struct arena *a,
                               struct debezium_change *c)
{
    const struct value *block = json_object_find(envelope, "source");

    if (!value_is_object(block))
        return;

    struct value_object source = connect_members(block, a);
    struct bytes mark = json_object_text(&source, "snapshot");
    c->ends_snapshot = bytes_eq_str(mark, "last") || bytes_eq_str(mark, "last_in_data_collection");
    c->shows_snapshot = bytes_eq_str(mark, "first") ||
                        bytes_eq_str(mark, "first_in_data_collection") ||
                        (bytes_eq_str(mark, "true") && c->position.log != 0);
}

// Sets the change's operation and position, and gives the row of an upsert.
static int read_envelope(struct reading *x, const struct datum *envelope, struct datum *row)
{
    struct debezium_change *c = x->change;
    struct value_object o = value_is_object(&envelope->value)
                                ? connect_members(&envelope->value, x->arena)
                                : (struct value_object){0};
    struct bytes op = json_object_text(&o, "op");
    const struct value *after = json_object_find(&o, "after");

    c->is_completed = bytes_eq_str(op, COMPLETED_ROW) && after->type == VALUE_DOC_OBJECT;
    if (c->is_completed || bytes_eq_str(op, TRUNCATED_ROW)) {
        const struct value *binary = json_object_find(&o, "binary");

        c->op = c->is_completed ? DEBEZIUM_UPSERT : DEBEZIUM_TRUNCATED_ROW;
        c->row = c->is_completed ? after->s : BYTES_NULL;
        c->binary_fields = binary->type == VALUE_DOC_ARRAY ? binary->s : BYTES_NULL;
        return 0;
    }
    if (bytes_eq_str(op, DELETE_STALE) || bytes_eq_str(op, KEEP_STALE)) {
        c->op = DEBEZIUM_TRUNCATE;
        c->scope = bytes_eq_str(op, KEEP_STALE) ? DEBEZIUM_NO_ROWS : DEBEZIUM_STALE_ROWS;
        return 0;
    }
    if (op.n == 0 || bytes_eq_str(op, "m"))
        return refuse_foreign(&o, x->err);
    if (op.n > 1 || memchr("crudt", op.p[0], strlen("crudt")) == NULL)
        return err_set(x->err, LEAT_ESCHEMA, "op is %s, but a change event has c, r, u, d or t",
                       shown(json_object_find(&o, "op"), x->arena));
    debezium_position_read(&o, x->arena, &c->position);
    c->position.is_snapshot = op.p[0] == 'r';
    if (c->position.is_snapshot)
        read_snapshot_mark(&o, x->arena, c);
    // With REPLICA IDENTITY FULL an update has `before`, and the connector takes the values there.
    x->omits_unchanged =
        x->omits_unchanged && c->position.log == DEBEZIUM_LOG_POSTGRES &&
        (c->changes_key || (op.p[0] == 'u' && value_is_nil(json_object_find(&o, "before"))));
    c->op = op.p[0] == 't' ? DEBEZIUM_TRUNCATE : op.p[0] == 'd' ? DEBEZIUM_DELETE : DEBEZIUM_UPSERT;
    c->is_create = op.p[0] == 'c';
    *row = (struct datum){*after, connect_field(envelope->type, BYTES_LIT("after"), 1)};
    if (c->op == DEBEZIUM_DELETE || (op.p[0] == 'u' && c->position.log == DEBEZIUM_LOG_POSTGRES))
        x->before = (struct datum){*json_object_find(&o, "before"),
                                   connect_field(envelope->type, BYTES_LIT("before"), 0)};
    if (c->op != DEBEZIUM_UPSERT || value_is_object(&row->value))
        return 0;
    c->op = DEBEZIUM_UNREADABLE;
    return err_set(x->err, LEAT_ESCHEMA,
                   "`after` is %s, but a change event with the op %c has its row there%s",
                   value_type_name(&row->value), op.p[0],
                   row->value.type == VALUE_TEXT ? ". MongoDB's documents are not supported" : "");
}

struct ids {
    struct bytes value, key;
};

static struct ids take_headers(struct event *ev, struct debezium_change *c)
{
    struct header *headers = (struct header *)ev->headers;
    struct ids ids = {framing_header(headers, ev->n_headers, FRAMING_VALUE_HEADER),
                      framing_header(headers, ev->n_headers, FRAMING_KEY_HEADER)};
    size_t kept = 0;

    for (size_t i = 0; i < ev->n_headers; i++) {
        struct bytes name = headers[i].name;

        if (bytes_eq_str(name, "__debezium.newkey") || bytes_eq_str(name, "__debezium.oldkey"))
            c->changes_key = true;
        else if (!bytes_starts(name, BYTES_LIT("__debezium.")) &&
                 !bytes_eq_str(name, FRAMING_VALUE_HEADER) &&
                 !bytes_eq_str(name, FRAMING_KEY_HEADER))
            headers[kept++] = headers[i];
    }
    ev->n_headers = kept;
    return ids;
}

static bool is_of_record(int rc)
{
    return rc == LEAT_EDECODE || rc == LEAT_ESCHEMA;
}

// Reads the record. The change is left DEBEZIUM_UNREADABLE without a key if it is of no row.
static int read_record(struct reading *x, struct bytes key, struct bytes value, struct ids ids)
{
    struct debezium_change *c = x->change;
    struct datum envelope = {VALUE_OF_NULL, NULL}, row = envelope;
    struct err *e = x->err;
    int rc = 0;

    if (!bytes_is_null(value))
        rc = is_framed(value, ids.value) ? read_avro(x, value, ids.value, &envelope)
                                         : read_json(x, value, false, &envelope);
    if (rc == 0 && value_is_nil(&envelope.value)) {
        c->op = DEBEZIUM_TOMBSTONE;
    } else if (rc == 0) {
        c->op = DEBEZIUM_TOMBSTONE; // stays so for a foreign record
        rc = read_envelope(x, &envelope, &row);
        if (rc != 0 && c->op != DEBEZIUM_UNREADABLE)
            return rc;
    }
    if (c->op == DEBEZIUM_TRUNCATE || (rc != 0 && !is_of_record(rc)))
        return rc;
    if (c->op == DEBEZIUM_TRUNCATED_ROW) {
        c->key = key;
        return bytes_is_null(key) ? read_key(x, key, BYTES_NULL) : 0;
    }
    x->err = rc == 0 ? e : NULL; // the value's error is the one to report

    int key_rc = read_key(x, key, ids.key);
    if (rc != 0 || key_rc != 0 || c->is_completed)
        return rc != 0 ? rc : key_rc;
    rc = c->op == DEBEZIUM_UPSERT ? read_row(x, &row) : 0;
    read_before(x);
    c->binary_fields = binary_list(x);
    return rc;
}

int debezium_read(struct debezium_reader *r, struct event *ev, struct bytes value, bool by_hand,
                  struct arena *a, struct err *e)
{
    struct debezium_change *c = arena_zalloc(a, sizeof *c);
    struct reading x = {
        .reader = r, .change = c, .arena = a, .omits_unchanged = !by_hand, .err = e};
    struct ids ids = take_headers(ev, c);

    if (r->arena.used > CACHE_BYTES_MAX) { // no change points into the cache
        cache_deinit(r);
        cache_init(r);
    }
    if (by_hand || bytes_starts(value, BYTES_LIT(COMPLETED_START)))
        ids.value = BYTES_NULL;
    c->op = DEBEZIUM_UNREADABLE;
    c->position = (struct debezium_position){.partition = ev->partition, .offset = ev->offset};
    if (__builtin_mul_overflow(ev->timestamp, 1000000, &c->position.emitted_ns))
        c->position.emitted_ns = 0;

    int rc = read_record(&x, ev->key_raw, value, ids);
    buf_deinit(&x.binary);
    if (!bytes_is_null(c->key) || c->op == DEBEZIUM_TRUNCATE)
        ev->change = c;
    return rc;
}

static struct bytes own_record(const char *op, struct bytes row, struct bytes binary,
                               struct arena *a)
{
    struct buf value = BUF_EMPTY;

    json_put_open(&value, NULL, '{');
    json_put_text(&value, "op", op);
    if (row.n > 0)
        json_put_raw(&value, "after", row);
    if (binary.n > 0)
        json_put_raw(&value, "binary", binary);
    json_put_close(&value, '}');
    return arena_move(a, &value);
}

struct bytes debezium_truncated_row(struct bytes binary_key_fields, struct arena *a)
{
    return own_record(TRUNCATED_ROW, BYTES_NULL, binary_key_fields, a);
}

struct bytes debezium_completed_row(struct bytes row, struct bytes binary_fields, struct arena *a)
{
    return own_record(COMPLETED_ROW, row, binary_fields, a);
}

bool debezium_is_own_record(struct bytes value)
{
    return bytes_starts(value, BYTES_LIT(COMPLETED_START)) ||
           bytes_starts(value, BYTES_LIT("{\"op\":\"" TRUNCATED_ROW "\""));
}

bool debezium_is_truncate(const struct value *v, struct arena *a)
{
    struct value envelope, op, after;

    if (!value_is_object(v) || value_member(v, BYTES_LIT("payload"), a, &envelope, NULL) != 0)
        return false;
    if (!value_is_object(&envelope))
        envelope = *v;
    return value_member(&envelope, BYTES_LIT("op"), a, &op, NULL) == 0 && op.type == VALUE_TEXT &&
           bytes_eq_str(op.s, "t") &&
           value_member(&envelope, BYTES_LIT("after"), a, &after, NULL) == 0 &&
           value_is_nil(&after);
}
