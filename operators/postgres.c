// SPDX-License-Identifier: Apache-2.0
//
// postgres(sink): appends a stream's records to a PostgreSQL table, or mirrors a table or a view.
//
// Only an append runs as an operator. It queues the fields that have a column as a JSON object,
// which is what `leat dlq edit` shows. The sink converts them to the columns' types
// (projections/sinks/feed_cells.c), so an edited row is checked like any other.
//
// With `operation_column`, a deletion is appended too, with the columns of the old row. Without it,
// a deletion is left out: it must neither look like a row, nor be parked and block a table. Before
// RULE_SINK_CHANGES it is parked, like any other record that is not an object.
#include "operators/operators.h"

#include <strings.h>

#include "operators/cache/groupkey.h"
#include "operators/support/base64_columns.h"
#include "operators/support/equal_ids.h"
#include "operators/support/sink_changes.h"
#include "operators/support/unfilled_columns.h"
#include "runtime/base/datetime.h"
#include "runtime/engine/delivery.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/record/binary_fields.h"
#include "runtime/record/cleared_fields.h"
#include "runtime/record/json_null.h"
#include "runtime/record/json_put.h"
#include "runtime/record/passthrough_token.h"
#include "runtime/record/timestamp.h"

// The column types for which a field is not simply written as JSON.
enum encoding { ENCODE_SCALAR, ENCODE_BLOB, ENCODE_TIME, ENCODE_JSON };

struct append_column {
    const char *name;
    enum encoding encoding;
    int key_part; // the part of the record's key that stands in for a missing field, or -1
};

struct append {
    union {
        struct operator op;
        struct sink_changes changes; // begins with the operator
    };
    struct arena arena;
    struct append_column *columns;
    int n;
    struct buf body;
    struct unfilled_columns unfilled;
    struct base64_columns base64;
    bool follows_rows; // whether a tombstone is the deletion of a row
    struct condition warning;
};

static enum encoding encoding_of(const char *type)
{
    if (strcasecmp(type, "blob") == 0)
        return ENCODE_BLOB;
    if (strncasecmp(type, "time", strlen("time")) == 0)
        return ENCODE_TIME;
    return strcasecmp(type, "json") == 0 || strcasecmp(type, "any") == 0 ? ENCODE_JSON
                                                                         : ENCODE_SCALAR;
}

static bool is_named(const char *setting, const char *column)
{
    return setting != NULL && strcmp(setting, column) == 0;
}

// Lists the columns that get a field of the record, and returns their number.
static int parse_fields(const struct postgres_target *t, struct arena *a,
                        struct postgres_column **out, struct err *e)
{
    int n = postgres_parse_fields(t->columns, a, out, e), kept = 0;

    for (int i = 0; i < n; i++)
        if (!is_named(t->operation_column, (*out)[i].name) &&
            !is_named(t->key_column, (*out)[i].name))
            (*out)[kept++] = (*out)[i];
    return n < 0 ? n : kept;
}

static int open_columns(struct operator *o, struct err *e)
{
    struct append *x = (struct append *)o;
    struct postgres_column *listed;

    x->n = parse_fields(o->node->settings, &x->arena, &listed, e);
    if (x->n < 0)
        return x->n;
    unfilled_columns_open(&x->unfilled, o, plan_postgres_append(o->node)->table, false);
    base64_columns_open(&x->base64, o);
    x->columns = arena_alloc(&x->arena, (size_t)x->n * sizeof *x->columns);
    for (int i = 0; i < x->n; i++) {
        x->columns[i] = (struct append_column){listed[i].name, encoding_of(listed[i].type), -1};
        for (int k = 0; k < o->node->n_key_names; k++)
            if (strcmp(o->node->key_names[k], listed[i].name) == 0)
                x->columns[i].key_part = k;
    }
    return 0;
}

static bool put_time(struct buf *out, const struct value *v)
{
    char text[TIMESTAMP_TEXT_SIZE];
    struct timestamp t;

    if (!timestamp_of(v, &t) || t.ms < DATETIME_MIN || t.ms > DATETIME_MAX)
        return false;
    timestamp_format(t, timestamp_digits(t), text);
    json_write_text(bytes_str(text), out);
    return true;
}

// Appends the value so that JSON keeps what its column needs: a schema's time with all its digits,
// a decimal as a number, and bytes only where they are read as such.
static int put_value(struct append *x, const struct append_column *c, struct value v, struct err *e)
{
    char digits[DECIMAL_TEXT_SIZE];
    bool is_foreign_token = v.type == VALUE_LAZY && v.format != FORMAT_JSON;
    int rc = 0;

    if (c->encoding == ENCODE_JSON)
        return value_write_json(&v, &x->body, e);
    if (is_foreign_token)
        (void)captured_unwrap(&v);
    if (c->encoding == ENCODE_TIME && is_foreign_token && put_time(&x->body, &v))
        return 0;
    if (c->encoding == ENCODE_BLOB)
        (void)binary_unwrap(&v, run_arena(x->op.run));
    if (is_foreign_token || c->encoding == ENCODE_BLOB)
        rc = value_force(&v, run_arena(x->op.run), e);
    if (rc != 0)
        return rc;
    if (v.type == VALUE_BYTES && c->encoding != ENCODE_BLOB)
        return err_set(e, LEAT_ETYPE, "it got bytes: declare it as a blob");
    if (v.type == VALUE_TEXT && c->encoding == ENCODE_BLOB)
        v.type = VALUE_BYTES;
    if (v.type != VALUE_DECIMAL)
        return value_write_json(&v, &x->body, e);
    buf_append(&x->body, digits, decimal_format(value_as_decimal(&v), digits));
    return 0;
}

static int put_column(struct append *x, const struct append_column *c, struct event *ev,
                      struct err *e)
{
    const struct value *parts;
    struct value v = VALUE_OF_MISSING;
    int rc =
        value_is_nil(&ev->view.root) ? 0 : view_member_token(&ev->view, bytes_str(c->name), &v, e);

    if (rc == 0 && v.type == VALUE_MISSING && !value_is_cleared(&v) && c->key_part >= 0 &&
        c->key_part < group_key_parts(&ev->key, &parts))
        v = parts[c->key_part];
    if (rc != 0)
        return err_wrap(e, rc, "column %s", c->name);
    if (value_is_json_null(&v) && c->encoding == ENCODE_JSON) {
        json_put_raw(&x->body, c->name, BYTES_LIT(JSON_NULL_TEXT));
    } else if (!value_is_nil(&v)) {
        json_put_name(&x->body, c->name);
        rc = put_value(x, c, v, e);
    }
    return rc == 0 ? 0 : err_wrap(e, rc, "column %s", c->name);
}

static int put_key(struct append *x, const char *column, const struct event *ev, struct err *e)
{
    struct buf text = BUF_EMPTY;
    int rc = value_is_object(&ev->key) ? value_write_json(&ev->key, &text, e)
                                       : value_key_bytes(&ev->key, &text, e);

    json_put_name(&x->body, column);
    json_write_text(buf_bytes(&text), &x->body);
    buf_deinit(&text);
    return rc;
}

// Warns of a deletion that is left out or names no row, where `leat check` may not have.
static void note_deletion(struct append *x, const struct event *row)
{
    const struct postgres_target *t = x->op.node->settings;

    if (t->operation_column == NULL && !x->op.node->on_changelog)
        condition_set(
            &x->warning, CODE("changelog-appended"), x->op.node->line,
            "the deletion of a row was not appended to %s: set operation_column to record "
            "deletions, or filter them out with :where",
            t->table);
    if (t->operation_column != NULL && t->key_column == NULL && value_is_nil(&row->view.root))
        condition_set(&x->warning, CODE("changelog-appended"), x->op.node->line,
                      "a deletion was appended to %s without its old row, which is not known: set "
                      "key_column to record its key",
                      t->table);
}

static int append_send(struct operator *o, struct event *ev, struct err *e)
{
    struct append *x = (struct append *)o;
    const struct postgres_target *t = o->node->settings;
    struct event before, *row = event_or_old(o, ev, &before);
    bool deletes = value_is_nil(&ev->view.root) && (x->follows_rows || t->operation_column != NULL);
    int rc = 0;

    if (deletes)
        note_deletion(x, row);
    if (deletes && t->operation_column == NULL)
        return 0;
    if (!deletes && !value_is_object(&ev->view.root))
        return err_set(e, LEAT_ETYPE, "a row of %s needs an object, not %s", t->table,
                       value_type_name(&ev->view.root));
    if (!deletes && x->unfilled.n > 0)
        unfilled_columns_note(&x->unfilled, o, ev);
    if (!deletes && x->base64.watched != NULL)
        base64_columns_note(&x->base64, o, ev);
    buf_clear(&x->body);
    json_put_open(&x->body, NULL, '{');
    if (t->operation_column != NULL)
        json_put_text(&x->body, t->operation_column, deletes ? POSTGRES_DELETE : POSTGRES_UPSERT);
    if (t->key_column != NULL && !value_is_nil(&ev->key))
        rc = put_key(x, t->key_column, ev, e);
    for (int i = 0; i < x->n && rc == 0; i++)
        rc = put_column(x, &x->columns[i], row, e);
    if (rc != 0)
        return rc;
    json_put_close(&x->body, '}');
    return run_deliver(o->run, o->node, ev,
                       &(struct delivery_new){.key = &ev->key,
                                              .target = bytes_str(t->table),
                                              .options = bytes_str(t->columns),
                                              .body = buf_bytes(&x->body)},
                       e);
}

static int append_address(struct operator *o, struct event *ev, struct bytes *target,
                          struct value *key, struct err *e)
{
    (void)e;
    *target = bytes_str(plan_postgres_append(o->node)->table);
    *key = ev->key;
    return 0;
}

static int append_open(struct operator *o, struct err *e)
{
    static const struct sink_renderer renderer = {.address = append_address, .send = append_send};
    int rc = open_columns(o, e);

    ((struct append *)o)->follows_rows = plan_sink_syncs_rows(run_plan(o->run), o->node) &&
                                         plan_sink_follows_rows(run_plan(o->run), o->node);
    return rc == 0 ? sink_changes_open(o, &renderer, e) : rc;
}

static void append_conditions(const struct operator *o, struct diagnostics *out)
{
    const struct append *x = (const struct append *)o;

    condition_list(&x->base64.warning, out);
    condition_list(&x->unfilled.warning, out);
    condition_list(&x->warning, out);
    sink_changes_conditions(o, out);
}

static void append_close(struct operator *o)
{
    struct append *x = (struct append *)o;

    sink_changes_close(o);
    unfilled_columns_close(&x->unfilled);
    base64_columns_close(&x->base64);
    arena_deinit(&x->arena);
    buf_deinit(&x->body);
}

static const struct operator_type operator_append = {
    .size = sizeof(struct append),
    .open = append_open,
    .process = sink_changes_process,
    .row = sink_changes_row,
    .list = sink_changes_list,
    .conditions = append_conditions,
    .close = append_close,
};

// --- the definition ---

static const char *postgres_id(struct plan *p, const struct plan_node *n)
{
    const struct postgres_target *t = n->settings;

    return arena_printf(&p->arena, "postgres[%s:%s]", t->sink.name, t->table);
}

static void postgres_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    (void)p;
    (void)n;
    buf_append_str(out, "  1 row appended per record");
}

static bool is_key_part(const struct plan_node *n, const char *name)
{
    for (int k = 0; k < n->n_key_names; k++)
        if (strcmp(n->key_names[k], name) == 0)
            return true;
    return false;
}

static int check_text_column(struct plan *p, const struct plan_node *n, const char *name,
                             struct err *e)
{
    const struct postgres_target *t = n->settings;
    struct postgres_column *columns;

    if (name == NULL || t->columns == NULL)
        return 0;
    for (int i = postgres_parse_columns(t->columns, &p->arena, &columns, NULL); i-- > 0;)
        if (is_named(name, columns[i].name) && columns[i].type != NULL &&
            strcasecmp(columns[i].type, "text") == 0)
            return 0;
    return plan_reject(p, n->line, e,
                       "in postgres: there is no text column %s: add \"%s text\" to `columns`",
                       name, name);
}

static int postgres_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const struct postgres_target *t = n->settings;
    int rc = check_text_column(p, n, t->operation_column, e);

    if (rc == 0 && t->key_column != NULL && is_named(t->operation_column, t->key_column))
        return plan_reject(
            p, n->line, e,
            "in postgres: operation_column and key_column both name %s: list a column for each",
            t->key_column);
    return rc == 0 ? check_text_column(p, n, t->key_column, e) : rc;
}

// Rejects a column that no record can fill, since a misspelt name would only ever write NULL.
static int postgres_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    const struct postgres_target *t = n->settings;
    const struct type *record = n->in.value;
    struct postgres_column *columns;

    if (record == NULL || record->kind != TYPE_OBJECT || record->open || t->columns == NULL)
        return 0;
    // plan_check_postgres_targets reports a list that cannot be parsed.
    int n_columns = parse_fields(t, &p->arena, &columns, &(struct err){0});
    for (int i = 0; i < n_columns; i++) {
        struct bytes name = bytes_str(columns[i].name);

        if (type_member(record, name) == NULL && !is_key_part(n, columns[i].name))
            return plan_reject(p, n->line, e,
                               "in postgres: column %s would always be NULL, since %s has no such "
                               "field%s: rename or remove the column, or compute it with :set",
                               columns[i].name, record->name != NULL ? record->name : "the record",
                               type_suggest(record, name, &p->arena));
    }
    return 0;
}

// Warns of an append after a changelog, where a mirror is usually meant.
static void postgres_lint(struct plan *p, const struct plan_node *n)
{
    const struct postgres_target *t = n->settings;

    if (n->on_changelog && t->operation_column == NULL)
        plan_warn(p, CODE("changelog-appended"), n->line,
                  "in postgres: each version of a changelog's row is appended to %s, and a "
                  "deletion is %s. Set operation_column to record it. To keep the current rows "
                  "there, store them with :into(t) and write t:postgres(\"%s\")",
                  t->table, plan_sink_syncs_rows(p, n) ? "left out" : "parked", t->sink.name);
    if (plan_appends_ids(n))
        lint_equal_ids(p, n);
}

#define EXAMPLE_VIEW                                                                               \
    "orders:into(totals)\nview \"large\" [[ select * from totals where amount > 50 ]]\n"

// plan_check_postgres_targets has rejected a list that cannot be parsed.
static void postgres_fields(struct declaring *d)
{
    const struct postgres_target *t = d->node->settings;
    struct arena *a = &d->plan->arena;
    struct postgres_column *columns;
    int n = parse_fields(t, a, &columns, &(struct err){0});

    if (t->operation_column != NULL)
        d->effects->of.deletions = DELETIONS_SENT;
    for (int i = 0; i < n; i++) {
        struct field_use use = {
            .role = ROLE_COLUMN, .name = bytes_str(columns[i].name), .table = -1};

        if (encoding_of(columns[i].type) == ENCODE_BLOB)
            use.type = &type_bytes;
        else if (type_parse(bytes_str(columns[i].type), a, &use.type, &(struct err){0}) != 0)
            use.type = NULL;
        declare_use(d, use);
    }
}

static const struct setting settings[] = {
    {SETTING("sink", TEXT, struct postgres_target, sink.name),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The name of an entry of `sinks` in `leat.lua`."},
    {SETTING("table", TEXT, struct postgres_target, table),
     .about = "The table in PostgreSQL, with or without its schema. A stream requires it; a "
              "mirror has the name of its table or view by default. As in SQL, a part without "
              "double quotes becomes lower case.",
     .example = "orders:into(totals)\ntotals:postgres(\"bi\", { table = \"shop.totals\" })"},
    {SETTING("columns", TEXT, struct postgres_target, columns), .flags = SETTING_QUIET,
     .about =
         "For a stream: the columns with their leat types. Each gets the field of its name, or "
         "else the part of the `:by` key with that name, or else NULL, even if the column has a "
         "default. Names keep their case. A job does not load if a schema or a `:select` shows "
         "that no record can fill a column, and a record that is not an object is parked. A "
         "column of the type `delivery_id` gets the row's id, by which repeats are discarded.",
     .example = ":postgres(\"bi\", { table = \"log\", columns = \"customer text, amount real\" })"},
    {SETTING("key", TEXT, struct postgres_target, key),
     .about = "For a view: the columns that identify a row, separated by commas. The sink waits "
              "if two rows have the same key.",
     .example = EXAMPLE_VIEW "  :postgres(\"bi\", { key = \"customer\" })"},
    {SETTING("every", DURATION, struct postgres_target, every_ms), .flags = SETTING_POSITIVE,
     .about = "For a view: the least time between two copies; without it, 10 seconds. The view "
              "is copied only after a table that it reads has changed, not because time has "
              "passed. `leat run --until end` copies it without waiting.",
     .example = EXAMPLE_VIEW "  :postgres(\"bi\", { key = \"customer\", every = \"1m\" })"},
    {SETTING("create", FLAG, struct postgres_target, create), .flags = SETTING_WHEN, .fallback = 1,
     .about = "With `false`, leat neither creates the table nor adds columns, but waits for them.",
     .example = "orders:into(totals)\ntotals:postgres(\"bi\", { create = false })"},
    {SETTING("operation_column", TEXT, struct postgres_target, operation_column),
     .about = "For a stream: the text column that gets `upsert` or `delete`. Without it, "
              "deletions are left out with a warning. With it, a job that appends a changelog "
              "stores each row that it has sent.",
     .example = ":postgres(\"bi\", { table = \"log\", columns = \"op text, amount real\", "
                "operation_column = \"op\" })"},
    {SETTING("key_column", TEXT, struct postgres_target, key_column),
     .about = "For a stream: the text column that gets the record's key.",
     .example = ":postgres(\"bi\", { table = \"log\", columns = \"k text, amount real\", "
                "key_column = \"k\" })"},
    {SETTING("source", TEXT, struct postgres_target, source), .flags = SETTING_DERIVED},
    {SETTING("of_view", FLAG, struct postgres_target, of_view), .flags = SETTING_DERIVED},
    SETTING_LINE(struct postgres_target),
    {0},
};

const struct word word_postgres = {
    .name = "postgres",
    .about =
        "Writes to PostgreSQL exactly once: appends each record of a stream, or keeps a mirror "
        "of a table or a view.",
    .example = ":postgres(\"bi\", { table = \"log\", columns = \"customer text, amount real\" })",
    .after = PLACE_STREAM | PLACE_TABLE,
    .settings = settings,
    .size = sizeof(struct postgres_target),
    .sink = "postgres",
    .traits = {.flags = TRAIT_SAME_VALUE | TRAIT_SINK},
    .effects = {.key = KEY_KEPT, .order = ORDER_IGNORED, .deletions = DELETIONS_OMITTED},
    .fields = postgres_fields,
    .check = postgres_check,
    .check_types = postgres_check_types,
    .id = postgres_id,
    .lint = postgres_lint,
    .details = postgres_details,
    .runs = &operator_append,
};
