// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/plan_postgres_validation.h"

#include <ctype.h>

#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/operator_definition.h"
#include "runtime/plan/outbox_settings.h"
#include "runtime/record/row_record.h"

#define SLOT_CHARS "abcdefghijklmnopqrstuvwxyz0123456789_"

enum { SLOT_NAME_MAX = 63 };

bool plan_postgres_has_password(const char *address)
{
    const char *user = strstr(address, "://");

    for (const char *p = address; (p = strcasestr(p, "password")) != NULL;) {
        p += strlen("password");
        if (p[strspn(p, " \t\r\n")] == '=')
            return true;
    }
    const char *colon = user != NULL ? strchr(user + 3, ':') : NULL;
    return colon != NULL && strchr(colon, '@') != NULL;
}

static const char *default_slot(struct plan *p)
{
    char *name = arena_printf(&p->arena, "leat_%.*s", SLOT_NAME_MAX - 5, p->job);

    for (char *c = name; *c != 0; c++)
        *c = isalnum((unsigned char)*c) ? (char)tolower((unsigned char)*c) : '_';
    return name;
}

static bool is_mapping(struct plan *p, const struct value *columns)
{
    if (columns->type != VALUE_OBJECT)
        return columns->type == VALUE_MISSING;
    for (size_t i = 0; i < columns->object->n; i++) {
        const char *role = (const char *)arena_copy(&p->arena, columns->object->names[i]).p;
        const char *known = row_record_column(role);
        const struct value *v = &columns->object->values[i];

        if (known != NULL ? strcmp(known, role) != 0
                          : strcmp(role, "seq") != 0 && strcmp(role, "xid") != 0 &&
                                strcmp(role, OUTBOX_MARK_COLUMN) != 0)
            return false;
        if (v->type != VALUE_TEXT && (v->type != VALUE_BOOL || v->b))
            return false;
    }
    return true;
}

static const char *validate(struct plan *p, const struct plan_postgres *s)
{
    const struct plan_postgres *first = plan_postgres_of(p);
    size_t n = strlen(s->slot);

    if (plan_postgres_has_password(s->address))
        return "the address has a password, which would be stored and shown with the job. Use "
               "\"env:DATABASE_URL\" or \"file:PATH\" to read the address from there, or put the "
               "password in PGPASSWORD or ~/.pgpass";
    if (strpbrk(s->address, ":=") == NULL)
        return "postgres takes an address, such as \"postgres://shop@db/shop\", or \"env:NAME\" "
               "for the environment variable NAME that holds one";
    if (n == 0 || n > SLOT_NAME_MAX || strspn(s->slot, SLOT_CHARS) != n)
        return "a slot name consists of up to 63 lower-case letters, digits and underscores";
    if (!is_mapping(p, &s->columns))
        return "columns must map id, aggregatetype, aggregateid, type, payload, headers, seq, "
               "xid or published_at to the table's column names, as in { aggregateid = "
               "\"order_no\", aggregatetype = false }";
    if (strcmp(s->address, first->address) != 0 || s->polls != first->polls ||
        strcmp(s->slot, first->slot != NULL ? first->slot : default_slot(p)) != 0)
        return "all PostgreSQL sources of a job must have the same address, `slot` and `by`: make "
               "them equal, or write two jobs";
    return NULL;
}

int plan_postgres_check(struct plan *p, struct plan_node *n, const char *word, struct err *e)
{
    struct plan_postgres *s = &n->source.postgres;

    ASSERT(s->address != NULL && s->table != NULL);
    if (s->slot == NULL)
        s->slot = default_slot(p);
    const char *fault = validate(p, s);
    return fault != NULL ? plan_reject(p, n->line, e, "in %s: %s", word, fault) : 0;
}

const struct plan_postgres *plan_postgres_of(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.postgres.address != NULL)
            return &p->nodes[i].source.postgres;
    return NULL;
}

struct bytes plan_postgres_column(const struct plan_postgres *s, const char *role)
{
    const struct value_object *o = s->columns.type == VALUE_OBJECT ? s->columns.object : NULL;

    for (size_t i = 0; o != NULL && i < o->n; i++)
        if (bytes_eq_str(o->names[i], role))
            return o->values[i].type == VALUE_TEXT ? o->values[i].s : BYTES_NULL;
    return bytes_str(role);
}

bool plan_postgres_is_untyped_table(const struct plan_source *s)
{
    return s->postgres.address != NULL && s->changelog && s->schema.type == NULL;
}

bool plan_postgres_retypes(const struct plan *p, int edition, int other)
{
    static const enum language_rule rules[] = {RULE_CAPTURED_DECIMALS, RULE_CAPTURED_TIMES};

    for (size_t i = 0; i < ARRAY_LEN(rules); i++)
        if (edition_has(edition, rules[i]) != edition_has(other, rules[i]) &&
            plan_rule_line(p, rules[i]) != 0)
            return true;
    return false;
}

bool plan_postgres_captures_times(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes && plan_follows(p, RULE_CAPTURED_TIMES); i++)
        if (p->nodes[i].kind == NODE_SOURCE && plan_postgres_is_untyped_table(&p->nodes[i].source))
            return true;
    return false;
}

static enum search_step step_to_untyped_table(const struct plan *p, struct plan_edge edge,
                                              void *arg)
{
    const struct plan_source *s = &edge.from->source;

    (void)arg;
    if (edge.from->kind != NODE_SOURCE)
        return SEARCH_CONTINUE;
    if (plan_postgres_is_untyped_table(s) && plan_follows(p, RULE_CAPTURED_DECIMALS))
        return SEARCH_SKIP;
    if ((s->postgres.address != NULL || s->debezium.on) && s->outbox.table == NULL &&
        s->schema.type == NULL)
        return SEARCH_FOUND;
    return SEARCH_SKIP;
}

// Returns a CDC source that is upstream of the node and delivers numerics as strings, or NULL.
static const struct plan_source *untyped_table(const struct plan *p, const struct plan_node *n)
{
    const struct plan_node *found = plan_search_upstream(p, n, step_to_untyped_table, NULL);

    return found != NULL ? &found->source : NULL;
}

static int find_untyped_order(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL && expr_orders_untyped(x->compiled);
}

static bool orders_untyped(struct plan_node *n)
{
    for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++) {
        const struct plan_aggregate *a = &n->aggregate.aggs[i];

        if (a->function->wants == AGG_WANTS_ORDERED &&
            (a->arg.compiled == NULL || !type_is_known(expr_type(a->arg.compiled))))
            return true;
    }
    return plan_node_exprs(n, find_untyped_order, NULL) != 0;
}

bool plan_captures_rows(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.debezium.on)
            return true;
    return plan_postgres_of(p) != NULL;
}

bool plan_postgres_misorders(const struct plan *p, struct plan_node *n, struct err *warning)
{
    bool captures = plan_captures_rows(p);
    const struct plan_source *table = captures && orders_untyped(n) ? untyped_table(p, n) : NULL;

    if (table != NULL)
        (void)err_set(warning, LEAT_ETYPE,
                      "in %s: %s \"%s\" has no schema, so a numeric column is ordered as text "
                      "(\"7.50\" above \"19.90\"): give it a schema, with numerics as decimals%s",
                      plan_node_word(n), table->debezium.on ? "from" : "from.table",
                      table->debezium.on ? table->topic : table->postgres.table,
                      table->debezium.on ? "" : ", or use edition 4");
    return table != NULL;
}
