// SPDX-License-Identifier: Apache-2.0
//
// Parsing and validation of the arguments of :postgres.
#include "runtime/plan/sinks/plan_postgres_targets.h"

#include <ctype.h>
#include <strings.h>

#include "runtime/base/sql_text.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/sinks/sink_settings.h"
#include "runtime/record/json_put.h"

// --- parsing ---

static bool is_identifier(struct sql_token t)
{
    return t.kind == SQL_WORD || (t.kind == SQL_NAME && t.text.p[0] == '"' && t.text.n > 2);
}

static int check_length(const char *name, struct err *e)
{
    if (strlen(name) <= POSTGRES_NAME_BYTES_MAX)
        return 0;
    return err_set(e, LEAT_EINVAL, "the name %s is longer than the %d bytes that PostgreSQL keeps",
                   name, POSTGRES_NAME_BYTES_MAX);
}

int postgres_parse_table(const char *text, struct arena *a, struct postgres_table_name *out,
                         struct err *e)
{
    struct sql_lexer lexer;
    struct sql_token t;

    *out = (struct postgres_table_name){0};
    sql_lexer_init(&lexer, bytes_str(text));
    while (out->schema == NULL && is_identifier(t = sql_next(&lexer))) {
        char *part = sql_name(t, a);

        for (char *c = part; t.kind == SQL_WORD && *c != 0; c++)
            *c = (char)tolower((unsigned char)*c);
        if (check_length(part, e) != 0)
            return LEAT_EINVAL;
        *out = (struct postgres_table_name){.schema = out->name, .name = part};
        t = sql_next(&lexer);
        if (t.kind == SQL_END)
            return 0;
        if (!sql_is_punct(t, '.'))
            break;
    }
    return err_set(e, LEAT_EINVAL,
                   "\"%s\" is not a table's name: write \"orders\" or \"shop.orders\"", text);
}

// Reads a column's type up to the comma or the end, which it leaves in *t.
static const char *parse_type(struct sql_lexer *lexer, struct sql_token *t, struct arena *a)
{
    struct buf type = BUF_EMPTY;
    int depth = 0;

    for (*t = sql_next(lexer); t->kind != SQL_END && t->kind != SQL_BAD; *t = sql_next(lexer)) {
        if (depth == 0 && sql_is_punct(*t, ','))
            break;
        depth += sql_is_punct(*t, '(') - sql_is_punct(*t, ')');
        if (t->kind == SQL_WORD && type.n > 0)
            buf_append_byte(&type, ' ');
        buf_append_bytes(&type, t->text);
    }
    return type.n > 0 ? arena_move_str(a, &type) : NULL;
}

int postgres_parse_columns(const char *text, struct arena *a, struct postgres_column **out,
                           struct err *e)
{
    struct sql_lexer lexer;
    struct sql_token t;
    size_t most = 1;
    int n = 0;

    for (const char *c = text; *c != 0; c++)
        most += *c == ',';
    *out = arena_alloc(a, most * sizeof **out);
    sql_lexer_init(&lexer, bytes_str(text));
    while (n < POSTGRES_COLUMNS_MAX && is_identifier(t = sql_next(&lexer))) {
        const char *name = sql_name(t, a);

        if (check_length(name, e) != 0)
            return LEAT_EINVAL;
        for (int i = 0; i < n; i++)
            if (strcmp((*out)[i].name, name) == 0)
                return err_set(e, LEAT_EINVAL, "column %s is listed twice", name);
        (*out)[n++] = (struct postgres_column){.name = name, .type = parse_type(&lexer, &t, a)};
        if (t.kind == SQL_END)
            return n;
    }
    return err_set(e, LEAT_EINVAL, "expected the name of column %d in \"%s\"", n + 1, text);
}

bool postgres_column_is_id(const struct postgres_column *c)
{
    return c->type != NULL && strcasecmp(c->type, POSTGRES_ID_TYPE) == 0;
}

int postgres_parse_fields(const char *text, struct arena *a, struct postgres_column **out,
                          struct err *e)
{
    int n = postgres_parse_columns(text, a, out, e), kept = 0;

    for (int i = 0; i < n; i++)
        if (!postgres_column_is_id(&(*out)[i]))
            (*out)[kept++] = (*out)[i];
    return n < 0 ? n : kept;
}

// --- the plan's targets ---

static const struct postgres_target *mirror_at(const struct plan *p, int i)
{
    return p->mirrors[i].settings;
}

const struct postgres_target *plan_postgres_append(const struct plan_node *n)
{
    return plan_node_sink(n) != NULL && plan_node_sink_kind(n) == SINK_POSTGRES ? n->settings
                                                                                : NULL;
}

bool plan_appends_ids(const struct plan_node *n)
{
    const struct postgres_target *t = plan_postgres_append(n);
    struct postgres_column *columns;
    struct arena a = {0};
    bool found = false;

    if (t == NULL || t->columns == NULL)
        return false;
    for (int i = postgres_parse_columns(t->columns, &a, &columns, NULL); i-- > 0;)
        found = found || postgres_column_is_id(&columns[i]);
    arena_deinit(&a);
    return found;
}

const struct postgres_target *plan_postgres_target(const struct plan *p, int i)
{
    if (i < p->n_mirrors)
        return mirror_at(p, i);
    i -= p->n_mirrors;
    for (int k = 0; k < p->n_nodes; k++)
        if (plan_postgres_append(&p->nodes[k]) != NULL && i-- == 0)
            return plan_postgres_append(&p->nodes[k]);
    return NULL;
}

static int check_list(const char *text, bool typed, struct arena *a, struct err *e)
{
    struct postgres_column *columns;
    int n = postgres_parse_columns(text, a, &columns, e), ids = 0;

    for (int i = 0; i < n; i++) {
        if (typed && postgres_column_is_id(&columns[i]) && (++ids > 1 || n == 1))
            return err_set(e, LEAT_EINVAL,
                           "column %s: list one column of the type " POSTGRES_ID_TYPE
                           ", beside those for the record's fields",
                           columns[i].name);
        if (typed && columns[i].type == NULL)
            return err_set(e, LEAT_EINVAL, "column %s has no type: write \"%s text\"",
                           columns[i].name, columns[i].name);
        if (!typed && columns[i].type != NULL)
            return err_set(e, LEAT_EINVAL, "key lists only the names of columns, as in \"a, b\"");
    }
    return n < 0 ? n : 0;
}

static bool same_name(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

// Refuses a second writer of a mirror's table, whose rows the next resync would delete.
static int check_shared(struct plan *p, int index, struct postgres_table_name name, struct err *e)
{
    const struct postgres_target *t = plan_postgres_target(p, index);

    for (int i = 0; i < index && i < p->n_mirrors; i++) {
        struct postgres_table_name other;

        if (strcmp(mirror_at(p, i)->sink.name, t->sink.name) == 0 &&
            postgres_parse_table(mirror_at(p, i)->table, &p->arena, &other, NULL) == 0 &&
            same_name(other.schema, name.schema) && same_name(other.name, name.name))
            return err_set(e, LEAT_EINVAL,
                           "%s is the mirror of %s (line %d), which nothing else may write: "
                           "choose another table",
                           t->table, mirror_at(p, i)->source, mirror_at(p, i)->line);
    }
    return 0;
}

static int check_target(struct plan *p, int index, struct err *e)
{
    const struct postgres_target *t = plan_postgres_target(p, index);
    struct postgres_table_name name;
    int rc = postgres_parse_table(t->table, &p->arena, &name, e);

    if (rc != 0)
        return rc;
    if (!sink_name_is_valid(t->sink.name))
        return err_set(e, LEAT_EINVAL,
                       "the first argument must be the name of a sink of leat.lua, such as \"bi\"");
    if (strcmp(name.name, "leat_progress") == 0)
        return err_set(e, LEAT_EINVAL, "leat_progress is leat's own table: choose another");
    if (t->source != NULL && plan_is_sharded(p))
        return err_set(e, LEAT_EINVAL,
                       "a job with shards cannot mirror %s, since no shard has all rows: publish "
                       "the changes to a topic, and mirror them from a job without shards",
                       t->source);
    if (t->columns != NULL)
        rc = check_list(t->columns, true, &p->arena, e);
    if (t->key != NULL)
        rc = check_list(t->key, false, &p->arena, e);
    return rc == 0 ? check_shared(p, index, name, e) : rc;
}

int plan_check_postgres_targets(struct plan *p, struct err *e)
{
    const struct postgres_target *t;
    struct err why = {0};

    for (int i = 0; (t = plan_postgres_target(p, i)) != NULL; i++)
        if (check_target(p, i, &why) != 0)
            return plan_reject(p, t->line, e, "in postgres: %s", why.text);
    return 0;
}

// --- describing mirrors ---

static int64_t every_of(const struct postgres_target *t)
{
    return t->every_ms > 0 ? t->every_ms : POSTGRES_VIEW_EVERY_MS;
}

void plan_mirrors_json(const struct plan *p, struct buf *out)
{
    if (p->n_mirrors == 0)
        return;
    json_put_newline(out, 0);
    json_put_open(out, "mirrors", '[');
    for (int i = 0; i < p->n_mirrors; i++) {
        const struct postgres_target *t = mirror_at(p, i);

        json_put_open(out, NULL, '{');
        json_put_textf(out, "name", "%s:%s", t->sink.name, t->table);
        json_put_text(out, "sink", t->sink.name);
        json_put_text(out, "table", t->table);
        json_put_text(out, "source", t->source);
        json_put_bool(out, "create", t->create);
        if (t->of_view) {
            json_put_text(out, "key", t->key);
            json_put_int(out, "every_ms", every_of(t));
        }
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

void plan_mirrors_explain(const struct plan *p, struct buf *out)
{
    for (int i = 0; i < p->n_mirrors; i++) {
        const struct postgres_target *t = mirror_at(p, i);

        buf_printf(out, "%s %s is mirrored to %s in sink %s: ", t->of_view ? "view" : "table",
                   t->source, t->table, t->sink.name);
        if (t->of_view)
            buf_printf(out, "copied whole after a change, at most every %g s\n",
                       (double)every_of(t) / 1000);
        else
            buf_append_str(out, "1 upsert or delete per changed key\n");
    }
}
