// SPDX-License-Identifier: Apache-2.0
//
// leat_describe FILE: a build-time documentation generator. It fails if any part of the job
// language or the settings lacks a description or an example, and otherwise writes all descriptions
// to FILE as JSON.
//
//   tables in the code --describe.c--> tables.json --editors.py--> .leat/words.lua of `leat init`
//                                                  --pages.py----> docs/reference, by `make docs`
//
// generate_doc_pages.py runs every example through run_doc_examples.py, and shows its output.
#include <errno.h>
#include <stdio.h>

#include "operators/operator_registry.h"
#include "projections/system_tables.h"
#include "runtime/io/file.h"
#include "runtime/server/monitor/metric_table.h"
#include "runtime/base/datetime.h"
#include "runtime/broker/api/api_handlers.h"
#include "runtime/broker/metadata/broker_settings.h"
#include "runtime/broker/metadata/topic_config.h"
#include "runtime/engine/class.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/job_language_declarations.h"
#include "runtime/record/json_put.h"
#include "scripts/settings.h"
#include "scripts/reference_entries.h"

static void put_text(struct buf *out, const char *name, const char *text)
{
    json_put_string(out, name, bytes_str(text));
}

static void begin_entry(struct buf *out, const char *name, const char *about, const char *example)
{
    json_put_newline(out, 0);
    json_put_open(out, NULL, '{');
    put_text(out, "name", name);
    put_text(out, "about", about);
    put_text(out, "example", example);
}

// --- operators, aggregate functions and their settings ---

// Returns a setting's type for the Lua language server. generate_lua_annotations.py derives the
// types of choices and nested tables.
static const char *default_type(const struct setting *s)
{
    static const char *const types[] = {
        [SETTING_EXPR] = "leat.Expr",
        [SETTING_EXPRS] = "leat.Expr|leat.Expr[]",
        [SETTING_FIELDS] = "leat.Fields",
        [SETTING_COLUMNS] = "leat.Columns",
        [SETTING_FN] = "leat.Function",
        [SETTING_DURATION] = "leat.Duration",
        [SETTING_INTEGER] = "integer",
        [SETTING_NUMBER] = "number",
        [SETTING_FLAG] = "boolean",
        [SETTING_CHOICE] = "string",
        [SETTING_TEXT] = "string",
        [SETTING_NAME] = "string",
        [SETTING_SCHEMA] = "leat.Schema|string",
        [SETTING_TABLE] = "leat.Table|string",
        [SETTING_AGGREGATES] = "table<string, leat.Aggregate>",
        [SETTING_VALUE] = "table",
        [SETTING_PART] = "table",
        [SETTING_LIST] = "table",
        [SETTING_SPELLING] = "any",
    };

    ASSERT(s->kind < ARRAY_LEN(types) && types[s->kind] != NULL);
    return types[s->kind == SETTING_EXPRS && (s->flags & SETTING_SPREAD) ? SETTING_EXPR : s->kind];
}

// Writes a setting's default value in Lua syntax, or "" if it has none.
static void put_default(struct buf *out, const struct setting *s)
{
    struct buf text = BUF_EMPTY;
    char duration[32];

    if (s->default_expr != NULL) {
        buf_printf(&text, "\"%s\"", s->default_expr);
    } else if (s->kind == SETTING_CHOICE && s->given.size == 0) {
        buf_printf(&text, "\"%s\"", s->choices[s->fallback]);
    } else if (s->kind == SETTING_DURATION && s->fallback > 0) {
        duration_format(s->fallback, duration);
        buf_printf(&text, "\"%s\"", duration);
    } else if (s->kind == SETTING_INTEGER && s->fallback > 0) {
        buf_printf(&text, "%lld", (long long)s->fallback);
    } else if (s->kind == SETTING_FLAG) {
        buf_append_str(&text, s->fallback != 0 ? "true" : "false");
    }
    put_text(out, "default", (s->flags & SETTING_REQUIRED) ? NULL : buf_cstr(&text));
    buf_deinit(&text);
}

static void put_settings(struct buf *out, const char *word, const struct setting *table)
{
    json_put_open(out, "settings", '[');
    for (const struct setting *s = table; s != NULL && s->name != NULL; s++) {
        if (!setting_is_written(s, word) || (s->flags & SETTING_RESERVED))
            continue;
        begin_entry(out, s->name, s->about, s->example);
        put_text(out, "type", s->type != NULL ? s->type : default_type(s));
        put_default(out, s);
        json_put_bool(out, "argument", s->flags & SETTING_ARGUMENT);
        json_put_bool(out, "spread", s->flags & SETTING_SPREAD);
        json_put_bool(out, "needed", s->flags & SETTING_REQUIRED);
        json_put_open(out, "choices", '[');
        for (int i = 0; s->choices != NULL && s->choices[i] != NULL; i++)
            json_put_text(out, NULL, s->choices[i]);
        json_put_close(out, ']');
        put_settings(out, word, s->kind == SETTING_PART ? s->rows : NULL);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void put_places(struct buf *out, const char *name, unsigned places)
{
    static const char *const names[] = {
        [PLACE_FILE] = "file",           [PLACE_STREAM] = "stream", [PLACE_WINDOW] = "window",
        [PLACE_AGGREGATE] = "aggregate", [PLACE_TABLE] = "table",   [PLACE_ENTITY] = "entity",
    };

    json_put_open(out, name, '[');
    for (unsigned place = 1; place < ARRAY_LEN(names); place *= 2)
        if (place & (places != 0 ? places : PLACE_STREAM))
            json_put_text(out, NULL, names[place]);
    json_put_close(out, ']');
}

static void put_words(struct buf *out, const char *list, const struct language *l)
{
    json_put_open(out, list, '[');
    for (const struct word *const *w = l->words; *w != NULL; w++) {
        begin_entry(out, (*w)->name, (*w)->about, (*w)->example);
        put_places(out, "after", (*w)->after);
        put_places(out, "returns", (*w)->returns);
        put_settings(out, (*w)->name, (*w)->settings);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static int put_language(struct buf *out, struct err *e)
{
    int rc = language_check(&plan_declarations, e);

    if (rc == 0)
        rc = language_check(&job_language, e);
    if (rc != 0)
        return rc;
    put_words(out, "declarations", &plan_declarations);
    put_words(out, "words", &job_language);
    json_put_open(out, "aggregates", '[');
    for (const struct agg_function *const *f = job_language.aggregates; *f != NULL; f++) {
        begin_entry(out, (*f)->name, (*f)->about, (*f)->example);
        put_settings(out, (*f)->name, (*f)->settings);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    return 0;
}

// --- everything else ---

static const struct term_list {
    const char *name; // the list's field name in the JSON
    const char *noun; // the name of one entry in error messages, e.g. "Lua helper"
    const struct reference_entry *(*at)(int i);
} term_lists[] = {
    {"functions", "expression function", expr_function_term},
    {"names", "name", expr_meta_term},
    {"context", "ctx field", script_context_term},
    {"helpers", "Lua helper", script_helper_term},
    {"tests", "test function", script_test_term},
    {"server", "leat.lua setting", settings_term},
};

static bool is_blank(const char *text)
{
    return text == NULL || text[0] == 0;
}

static int put_terms(struct buf *out, const struct term_list *list, struct err *e)
{
    const struct reference_entry *t;

    json_put_open(out, list->name, '[');
    for (int i = 0; (t = list->at(i)) != NULL; i++) {
        const char *lacks = is_blank(t->name)      ? "name: write .name"
                            : is_blank(t->about)   ? "description: write .about"
                            : is_blank(t->example) ? "example: write .example"
                            : is_blank(t->type)    ? "type: write .type"
                                                   : NULL;

        if (lacks != NULL)
            return err_set(e, LEAT_EINVAL, "%s %s: it has no %s", list->noun,
                           is_blank(t->name) ? "?" : t->name, lacks);
        begin_entry(out, t->name, t->about, t->example);
        put_text(out, "type", t->type);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    return 0;
}

// Descriptions of the error classes of records (engine/class.h), by negated error code.
static const char *const class_about[] = {
    [-LEAT_EDECODE] = "The value is not valid JSON or MessagePack.",
    [-LEAT_ESCHEMA] = "The value does not have the shape that its schema declares.",
    [-LEAT_ENUMBER] = "A number in the value does not fit its type, or a result is not finite.",
    [-LEAT_ETYPE] = ("A value has the wrong type for an operation, or integer arithmetic "
                     "overflows or divides by zero."),
    [-LEAT_ETIME] = "A value that must be a time, such as the event time, is not a valid time.",
    [-LEAT_EAHEAD] = ("The event time is further in the future than the source's `ahead` (the "
                      "maximum clock skew) allows."),
    [-LEAT_EKEY] = "A required key is nil.",
    [-LEAT_ELUA] = "A Lua function raised an error, or ran invalid SQL.",
    [-LEAT_ECONSTRAINT] = "A row violates a constraint of its table.",
    [-LEAT_EMISSING] = ("A row that the record needs does not exist, or a function called "
                        "`ctx:retry`. Only this class is retried automatically."),
    [-LEAT_EBUDGET] = "The record exceeded the per-record limit on time, memory or results.",
    [-LEAT_EHISTORY] =
        "A temporal lookup needs a row version from before the table's `history` begins.",
    [-LEAT_ESINK] = "A sink rejected a delivery, or its last attempt failed.",
    [-LEAT_ECRASH] = "The process crashed repeatedly while it was processing this record.",
};

static int put_classes(struct buf *out, struct err *e)
{
    json_put_open(out, "classes", '[');
    for (int code = LEAT_EDECODE; class_of(code) == code; code--) {
        if ((size_t)-code >= ARRAY_LEN(class_about) || is_blank(class_about[-code]))
            return err_set(
                e, LEAT_EINVAL,
                "class %s: it has no description in runtime/reference/dump_language_docs.c",
                err_name(code));
        begin_entry(out, err_name(code), class_about[-code], NULL);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    return 0;
}

static int put_system_table(struct buf *out, const struct system_table *t, struct err *e)
{
    static const char *const bounds[] = {[BOUND_PLAN] = "plan",       [BOUND_DATA] = "data",
                                         [BOUND_BACKLOG] = "backlog", [BOUND_TIME] = "time",
                                         [BOUND_INPUT] = "input",     [BOUND_ACTIONS] = "actions"};

    if (t->n_columns > 0 && is_blank(t->about))
        return err_set(e, LEAT_EINVAL, "table %s: it has no description", t->name);
    if (bounds[t->bound] == NULL || is_blank(t->limit))
        return err_set(e, LEAT_EINVAL, "table %s: it has no bound", t->name);
    begin_entry(out, t->name, t->about != NULL ? t->about : "", NULL);
    put_text(out, "file", t->in_spool ? "spool" : "job");
    put_text(out, "bound", bounds[t->bound]);
    put_text(out, "limit", t->limit);
    put_text(out, "key", t->key);
    json_put_open(out, "columns", '[');
    for (size_t i = 0; i < t->n_columns; i++) {
        const struct system_column *c = &t->columns[i];

        if (is_blank(c->about))
            return err_set(e, LEAT_EINVAL, "column %s of %s: it has no description", c->name,
                           t->name);
        begin_entry(out, c->name, c->about, NULL);
        put_text(out, "type", c->type);
        put_text(out, "constraint", c->constraint);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
    json_put_close(out, '}');
    return 0;
}

static void put_metrics(struct buf *out)
{
    json_put_open(out, "metrics", '[');
    for (const struct metric_section *in = metric_sections; in->title != NULL; in++)
        for (const struct metric *m = in->metrics; m < in->metrics + in->n; m++) {
            begin_entry(out, m->name, m->help, NULL);
            put_text(out, "section", in->title);
            json_put_bool(out, "of_broker", in->scope == METRICS_OF_BROKER);
            put_text(out, "type", m->type);
            put_text(out, "label", m->labels[0]);
            put_text(out, "second_label", m->labels[1]);
            put_text(out, "newer", m->newer);
            json_put_close(out, '}');
        }
    json_put_close(out, ']');
}

static void put_edition_rules(struct buf *out)
{
    json_put_open(out, "edition_rules", '[');
    for (size_t i = 0; i < EDITION_RULES; i++) {
        begin_entry(out, edition_rules[i].name, edition_rules[i].with, NULL);
        put_text(out, "without", edition_rules[i].without);
        json_put_int(out, "since", edition_rules[i].since);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// `defaults` is the struct in which the setting has its field.
static void put_config_entry(struct buf *out, const struct config_entry *entry,
                             const void *defaults)
{
    struct buf value = BUF_EMPTY;

    config_print(entry, defaults, &value);
    json_put_open(out, NULL, '{');
    put_text(out, "name", entry->name);
    put_text(out, "about", entry->about);
    put_text(out, "default", buf_cstr(&value));
    put_text(out, "broker_name", entry->broker_name != NULL ? entry->broker_name : "");
    json_put_bool(out, "at_start", entry->at_start);
    json_put_bool(out, "unlisted", entry->unlisted);
    json_put_close(out, '}');
    buf_deinit(&value);
}

static void put_broker_settings(struct buf *out)
{
    struct broker_config defaults;
    struct config_entry entry;

    broker_config_default(&defaults);
    defaults.topic.segment_bytes = SEGMENT_BYTES_RELEASE; // a test build has smaller segments
    json_put_open(out, "topic_settings", '[');
    for (size_t i = 0; i < topic_config_n_entries; i++)
        put_config_entry(out, &topic_config_entries[i], &defaults.topic);
    json_put_close(out, ']');
    json_put_open(out, "broker_settings", '[');
    for (size_t i = 0; broker_settings_next(&i, &entry);)
        if (entry.broker_name == NULL) // the others are the defaults of topics
            put_config_entry(out, &entry, &defaults);
    json_put_close(out, ']');
}

static void put_operation(struct buf *out, const char *name, enum acl_operation operation)
{
    put_text(out, name, operation != 0 ? acl_operation_name(operation) : "");
}

static void put_apis(struct buf *out)
{
    json_put_open(out, "apis", '[');
    for (const struct api *api = api_table.rows; api < api_table.rows + api_table.n; api++) {
        json_put_open(out, NULL, '{');
        json_put_int(out, "key", api->key);
        json_put_int(out, "min", api->min);
        json_put_int(out, "max", api->max);
        put_operation(out, "cluster", api->permission.cluster);
        put_operation(out, "transaction", api->permission.transaction.operation);
        put_operation(out, "group", api->permission.group.operation);
        put_operation(out, "each", api->permission.each);
        json_put_bool(out, "or_cluster", api->permission.or_cluster);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static int put_all(struct buf *out, struct err *e)
{
    json_put_open(out, NULL, '{');
    int rc = put_language(out, e);
    for (size_t i = 0; i < ARRAY_LEN(term_lists) && rc == 0; i++)
        rc = put_terms(out, &term_lists[i], e);
    if (rc == 0)
        rc = put_classes(out, e);
    put_metrics(out);
    put_edition_rules(out);
    put_broker_settings(out);
    put_apis(out);
    json_put_open(out, "own_tables", '[');
    for (size_t i = 0; system_table_at(i) != NULL && rc == 0; i++)
        rc = put_system_table(out, system_table_at(i), e);
    json_put_close(out, ']');
    buf_append_str(out, "}\n");
    return rc;
}

int main(int argc, char **argv)
{
    struct buf out = BUF_EMPTY;
    struct err e = {0};
    int rc = argc == 2 ? put_all(&out, &e) : err_set(&e, LEAT_EUSAGE, "usage: leat_describe FILE");

    if (rc == 0 && !io_file_write(argv[1], buf_bytes(&out), 0))
        rc = err_errno(&e, errno, "%s", argv[1]);
    if (rc != 0)
        (void)fprintf(stderr, "error: %s\n", e.text);
    buf_deinit(&out);
    return rc == 0 ? 0 : 1;
}
