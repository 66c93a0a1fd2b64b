// SPDX-License-Identifier: Apache-2.0
//
// The differences between editions. Each has a test in tests/e2e/upgrade/edition_rules.py.
#include "runtime/plan/editions/editions.h"

#include "runtime/expr/expr.h"
#include "runtime/expr/unclear_time.h"
#include "runtime/plan/editions/constant_keys.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/effects/moved_nulls.h"
#include "runtime/plan/effects/plan_search.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/schemas/plan_protobuf.h"
#include "runtime/plan/sinks/plan_http_settings.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"
#include "runtime/plan/sinks/plan_sink_changes.h"

// --- the jobs that a rule affects ---

static bool has_time(const struct type *t)
{
    for (size_t i = 0; t->kind == TYPE_OBJECT && i < t->n_fields; i++)
        if (has_time(t->fields[i].type))
            return true;
    return t->kind == TYPE_TIME || (t->kind == TYPE_ARRAY && has_time(t->element));
}

static bool reads_times_from_text(const struct plan_schema *s)
{
    return s->type != NULL && has_time(s->type) &&
           (s->subject == NULL || s->subject->entry.text.kind == SCHEMA_JSON);
}

// Returns whether something that is not known to be binary may get into a field of bytes.
static bool may_put_text_into_bytes(const struct type *have, const struct type *want)
{
    if (have->kind == TYPE_NIL)
        return false;
    if (want->element != NULL && have->kind == TYPE_OBJECT && !have->open) { // a record as a map
        for (size_t i = 0; i < have->n_fields; i++)
            if (may_put_text_into_bytes(have->fields[i].type, want->element))
                return true;
        return false;
    }
    if (want->element != NULL)
        return may_put_text_into_bytes(have->element != NULL ? have->element : &type_any,
                                       want->element);
    for (size_t i = 0; i < want->n_fields; i++) {
        const struct type *member = type_member(have, want->fields[i].name);

        if (member == NULL && have->kind == TYPE_OBJECT && !have->open)
            continue;
        if (may_put_text_into_bytes(member != NULL ? member : &type_any, want->fields[i].type))
            return true;
    }
    return want->kind == TYPE_BYTES && !type_is_bytes(have);
}

static bool writes_text_as_protobuf_bytes(const struct plan_node *n)
{
    const struct plan_schema *s = plan_node_schema(n, 0);

    return s != NULL && s->subject != NULL && s->type != NULL &&
           s->subject->schema->source.kind == SCHEMA_PROTOBUF &&
           may_put_text_into_bytes(plan_type_or_any(n->in.value), s->type);
}

static uint64_t rules_of_node(const struct plan_node *n)
{
    uint64_t rules = n->traits.rules;

    if (n->kind == NODE_SOURCE && reads_times_from_text(&n->source.schema))
        rules |= RULE_BIT(RULE_TIME_NOTATION);
    if (n->kind == NODE_SOURCE && plan_protobuf_reads_any(n))
        rules |= RULE_BIT(RULE_UNPACKED_ANY);
    if (n->kind == NODE_SOURCE && n->source.postgres.address != NULL)
        rules |= RULE_BIT(RULE_MONEY_AMOUNTS);
    if (n->kind == NODE_AGGREGATE && n->aggregate.ttl_ms > 0 && n->n_outs[OUT_CHANGES] > 0)
        rules |= RULE_BIT(RULE_EXPIRY_DELETIONS);
    for (int i = 0; n->kind == NODE_AGGREGATE && i < n->aggregate.n; i++)
        if (n->aggregate.aggs[i].n_fields > 0)
            rules |= RULE_BIT(RULE_NULLS);
    if (n->kind != NODE_SOURCE && writes_text_as_protobuf_bytes(n))
        rules |= RULE_BIT(RULE_TEXT_AS_BYTES);
    if (n->kind == NODE_SOURCE && n->source.changelog && n->source.postgres.changes_only)
        rules |= RULE_BIT(RULE_CAPTURED_KEYS);
    if (n->shape != 0)
        rules |= RULE_BIT(RULE_ROW_HOLDS);
    return rules;
}

static int line_of_node(const struct plan *p, enum language_rule rule)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (rules_of_node(&p->nodes[i]) & RULE_BIT(rule))
            return p->nodes[i].line;
    return 0;
}

static int line_of_postgres_target(const struct plan *p, enum language_rule rule)
{
    const struct postgres_target *t = plan_postgres_target(p, 0);

    (void)rule;
    return t != NULL ? t->line : 0;
}

// Tests whether unchanged records of text or bytes may reach the node.
static bool gets_plain_records(const struct plan *p, const struct plan_node *n)
{
    for (int i = 0; i < n->n_inputs; i++) {
        const struct plan_node *m = &p->nodes[n->inputs[i].node];

        if (m->kind == NODE_SOURCE
                ? m->source.format == FORMAT_TEXT || m->source.format == FORMAT_BYTES
                : (plan_node_has(m, TRAIT_SAME_VALUE) || m->n_inputs > 1 ||
                   plan_node_has_fn((struct plan_node *)m) || n->inputs[i].port == OUT_LATE) &&
                      gets_plain_records(p, m))
            return true;
    }
    return false;
}

// The lack of the headers does no harm, so they count only for a job that has the rule.
static int line_of_http_form(const struct plan *p, enum language_rule rule)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct plan_http *s = plan_node_http(n);

        if (s != NULL && s->sink.batch <= 1 &&
            (plan_follows(p, rule) || (!plan_http_has_encoding(s) && gets_plain_records(p, n))))
            return n->line;
    }
    return 0;
}

// The headers of rows only add to a request, so they do not count.
static int line_of_sink_changes(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        bool retracts = n->on_changelog && plan_sink_needs_retractions(p, n);

        if (plan_sink_asks_for_changes(p, n)
                ? retracts && plan_sink_has_row_key(n)
                : retracts || (plan_postgres_append(n) != NULL && plan_sink_follows_rows(p, n)))
            return n->line;
    }
    return 0;
}

static int line_of_time_key(const struct plan *p, enum language_rule rule)
{
    int line = 0;

    (void)rule;
    for (int i = 0; i < p->n_tables && line == 0; i++) {
        const struct plan_table *t = &p->tables[i];

        for (size_t k = 0; !t->generated && t->row != NULL && k < t->row->n_fields; k++) {
            const struct type_field *f = &t->row->fields[k];

            if (f->type->kind == TYPE_TIME && f->type->scale == 0 && t->select == NULL &&
                plan_column_is_key(t, f->name))
                line = t->line;
        }
    }
    return line;
}

static bool needs_row_holds(const struct plan *p)
{
    for (int i = 0; i < p->n_nodes; i++)
        if (plan_is_entity_source(&p->nodes[i]) || plan_node_has(&p->nodes[i], TRAIT_DEADLINES))
            return true;
    return false;
}

static int line_of_held_data(const struct plan *p, enum language_rule rule)
{
    if (p->errors.park != PARK_KEY || needs_row_holds(p))
        return 0;
    return p->n_tables > 0 ? p->tables[0].line : line_of_node(p, rule);
}

static int line_of_constant_key(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    return p->errors.park == PARK_KEY && plan_holds_rows(p) && p->constant_keys != NULL
               ? p->constant_keys->line
               : 0;
}

static int line_of_typed_command(const struct plan *p, enum language_rule rule)
{
    const struct plan_command *c = plan_command_with_lost_types(p);

    (void)rule;
    return c != NULL ? c->line : 0;
}

// A plan does not show the types of Lua's operands. The rule fails a record, so it is never silent.
static int line_unknown(const struct plan *p, enum language_rule rule)
{
    (void)p, (void)rule;
    return 0;
}

static int line_of_table_beside_entities(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    for (int t = 0; plan_commands(p) != NULL && t < p->n_tables; t++)
        if (p->tables[t].select == NULL)
            return p->tables[t].line;
    return 0;
}

static int line_of_sql(const struct plan *p, enum language_rule rule)
{
    return p->sql_rule_line != NULL ? p->sql_rule_line(p, RULE_BIT(rule)) : 0;
}

static int line_of_unbounded_query(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    for (int i = 0; i < p->n_queries; i++)
        if (p->queries[i].is_unbounded)
            return p->queries[i].line;
    return 0;
}

static enum search_step step_to_outbox_tombstones(const struct plan *p, struct plan_edge edge,
                                                  void *arg)
{
    const struct plan_node *from = edge.from;

    (void)p, (void)arg;
    if (from->kind == NODE_SOURCE)
        return from->source.outbox.payload_only ? SEARCH_FOUND : SEARCH_SKIP;
    return plan_node_has(from, TRAIT_SAME_VALUE | TRAIT_SAME_CHANGE) ? SEARCH_CONTINUE
                                                                     : SEARCH_SKIP;
}

// Tests whether the tombstones of an outbox can reach the node.
static bool gets_outbox_tombstones(const struct plan *p, const struct plan_node *n)
{
    return plan_search_upstream(p, n, step_to_outbox_tombstones, NULL) != NULL;
}

static int line_of_revived_tombstone(const struct plan *p, enum language_rule rule)
{
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        const struct field_write *writes = n->effects->writes;
        bool asks = (n->traits.rules & RULE_BIT(rule)) != 0 && !n->on_changelog;

        for (size_t i = 0; asks && i < n->effects->n_writes; i++)
            if (writes[i].expr->compiled != NULL && expr_reads_meta(writes[i].expr->compiled) &&
                gets_outbox_tombstones(p, n))
                return n->line;
    }
    return 0;
}

static bool is_untyped_column(const struct plan *p, const struct field_use *use)
{
    const struct type *row =
        use->role == ROLE_COLUMN && use->table >= 0 ? p->tables[use->table].row : NULL;
    const struct type *column = row != NULL ? type_member(row, use->name) : NULL;

    return column != NULL && column->kind == TYPE_ANY;
}

// The plan does not know the columns' types. One that is only copied keeps its form, except that a
// time gets a fixed width in a column of type `any`.
static int line_of_computed_column(const struct plan *p, enum language_rule rule)
{
    struct arena a = {0};
    int line = 0;

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && line == 0; n++) {
        bool computes = false;

        if (n->kind != NODE_SOURCE || !plan_postgres_is_untyped_table(&n->source))
            continue;
        for (const struct lineage_used *x = lineage_used_fields(p, n, &computes, &a); x != NULL;
             x = x->next)
            computes = computes || x->use == NULL ||
                       (rule == RULE_CAPTURED_TIMES && is_untyped_column(p, x->use));
        line = computes ? n->line : 0;
    }
    arena_deinit(&a);
    return line;
}

static void find_untyped_bytes(void *found, const struct fn_facts *facts)
{
    if (facts->uses_untyped_bytes)
        *(bool *)found = true;
}

static int line_of_untyped_bytes(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    for (int i = 0; i < p->n_nodes; i++) {
        bool found = false;

        fn_facts_of_node(&p->nodes[i], find_untyped_bytes, &found);
        if (found)
            return p->nodes[i].line;
    }
    return 0;
}

static enum search_step step_to_new_time(const struct plan *p, struct plan_edge edge, void *arg)
{
    int table = edge.to->kind == NODE_CHANGES ? edge.to->changes.table : -1;

    (void)arg;
    if (table >= 0 && !plan_node_feeds(p, edge.from, table)) // every function is an input
        return SEARCH_SKIP;
    if (edge.port == OUT_FINAL) // a window's result is an input record of its own
        return SEARCH_SKIP;
    return plan_node_sets_time(edge.from) ? SEARCH_FOUND : SEARCH_CONTINUE;
}

static bool are_retimed_changes(const struct plan *p, const struct plan_node *n)
{
    return n->kind == NODE_CHANGES && n->changes.table >= 0 &&
           p->tables[n->changes.table].select == NULL &&
           plan_search_upstream(p, n, step_to_new_time, NULL) != NULL;
}

static int line_of_retimed_changes(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++)
        if (are_retimed_changes(p, n))
            return n->line;
    return 0;
}

struct null_search {
    struct plan *plan;
    struct plan_node *node;
    int line;
};

static void find_copied_null(void *arg, struct fn *f)
{
    struct null_search *s = arg;
    const struct fn_facts *facts = fn_facts(f);

    for (size_t i = 0; i < facts->n_null_moves && s->line == 0; i++) {
        struct null_fate fate = plan_null_fate(s->plan, s->node, &facts->null_moves[i]);

        s->line = fate.is_restored && fate.table != NULL ? s->node->line : 0;
    }
}

void plan_pass_copied_nulls(struct plan *p)
{
    struct null_search s = {.plan = p};

    for (s.node = p->nodes; s.node < p->nodes + p->n_nodes; s.node++)
        plan_node_fns(s.node, find_copied_null, &s);
    p->copied_null_line = s.line;
}

static int line_of_copied_null(const struct plan *p, enum language_rule rule)
{
    (void)rule;
    return p->copied_null_line;
}

static enum search_step step_to_computed_nil(const struct plan *p, struct plan_edge edge, void *arg)
{
    (void)p, (void)arg;
    if (edge.from->effects->n_writes > 0 && (rules_of_node(edge.from) & RULE_BIT(RULE_NULLS)))
        return SEARCH_FOUND;
    return SEARCH_CONTINUE;
}

// Without RULE_NULLS, a computed nil is omitted, which also gives a new row the default.
static int line_of_required_default(const struct plan *p, enum language_rule rule)
{
    int line = 0;

    (void)rule;
    if (!plan_follows(p, RULE_NULLS))
        return 0;
    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && line == 0; n++) {
        const struct plan_table *t = n->kind == NODE_INTO ? &p->tables[n->into.table] : NULL;

        for (size_t i = 0; t != NULL && !t->generated && t->row != NULL && i < t->row->n_fields;
             i++)
            if (plan_column_is_required(t, t->row->fields[i].name) &&
                plan_column_fills_itself(t, t->row->fields[i].name) &&
                plan_search_upstream(p, n, step_to_computed_nil, NULL) != NULL)
                line = n->line;
    }
    return line;
}

static int line_if_doubtful(void *arg, struct plan_expr *x)
{
    (void)arg;
    return x->compiled != NULL && expr_doubtful_time(x->compiled) != NULL ? x->line : 0;
}

static int line_of_constant_time(const struct plan *p, enum language_rule rule)
{
    int line = 0;

    (void)rule;
    for (int i = 0; i < p->n_nodes && line == 0; i++)
        line = plan_node_exprs(&p->nodes[i], line_if_doubtful, NULL);
    return line;
}

// Returns a query whose path begins like a route of the server, or NULL. route_check refuses the
// other such paths in every edition.
static const struct plan_query *query_on_server_path(const struct plan *p)
{
    static const char *const reserved[] = {"/v1", "/console", "/readyz"};

    for (const struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++)
        for (size_t i = 0; q->path != NULL && q->path[0] != 0 && i < ARRAY_LEN(reserved); i++)
            if (bytes_eq_str(bytes_of(q->path, 1 + strcspn(q->path + 1, "/")), reserved[i]))
                return q;
    return NULL;
}

static int line_of_server_path(const struct plan *p, enum language_rule rule)
{
    const struct plan_query *q = query_on_server_path(p);

    (void)rule;
    return q != NULL ? q->line : 0;
}

// --- the rules ---

const struct edition_rule edition_rules[EDITION_RULES] = {
    [RULE_TIME_NOTATION] =
        {"time-notation", 3,
         "a string that a source's schema declares as a time is written as milliseconds",
         "a time that is passed through keeps its notation", false, line_of_node},
    [RULE_NULLS] = {"nulls", 3,
                    "a field that is copied or computed is omitted if it is nil, and leaves a "
                    "column unchanged",
                    "a null is passed through, and any nil sets a column to NULL", true,
                    line_of_node},
    [RULE_EXPIRY_DELETIONS] =
        {"expiry-deletions", 3,
         "the changes() of an aggregate omit the expiry of a key, so their readers keep it",
         "changes() emits a deletion when a key expires", true, line_of_node},
    [RULE_EXACT_TIME_KEYS] =
        {"exact-time-keys", 3,
         "a time in a primary key is truncated, so keys within one millisecond share a row",
         "a key that is finer than its time column is parked", true, line_of_time_key},
    [RULE_MONEY_AMOUNTS] =
        {"money-amounts", 3, "PostgreSQL's money with two decimals arrives as \"$1,204.50\"",
         "money arrives as \"1204.50\" (a table with money is read again for this)", false,
         line_of_node},
    [RULE_ROW_HOLDS] =
        {"row-holds", 3,
         "a parked record holds only its own key, so other keys can overtake it in rows and state",
         "a parked record also holds the rows and the state that it uses", true, line_of_held_data},
    [RULE_FREE_CONSTANT_KEYS] =
        {"free-constant-keys", 4,
         "a parked record holds a constant key, so one bad record can block all others",
         "a constant key is held only with errors = { hold_constant_keys = true }", true,
         line_of_constant_key},
    [RULE_EVENT_TYPES] =
        {"event-types", 4,
         "a decimal or a time becomes a string in an event, unless the entity declares its "
         "`events`",
         "events keep their types, in a job that has no events from an earlier edition", true,
         line_of_typed_command},
    [RULE_STRING_ARITHMETIC] = {"string-arithmetic", 4,
                                "Lua converts a string in arithmetic to a float or an integer",
                                "arithmetic on a string is an error", false, line_unknown},
    [RULE_SET_TOMBSTONES] =
        {"set-tombstones", 4,
         "a :set that reads a header or other metadata turns a tombstone into a record",
         "a tombstone remains one", true, line_of_revived_tombstone},
    [RULE_TEXT_AS_BYTES] =
        {"text-as-bytes", 4,
         "a string for a bytes field of Protobuf is decoded as base64, so \"John\" becomes 3 other "
         "bytes",
         "the string's own bytes are written, as in Avro, and unbase64() decodes", true,
         line_of_node},
    [RULE_DECLARED_UNITS] =
        {"declared-units", 4,
         "Debezium's value without a schema is taken as it is if an append or a function makes a "
         "time, a decimal or bytes of it",
         "its record is parked until `types` names the column", true, line_of_node},
    [RULE_CAPTURED_DECIMALS] =
        {"captured-decimals", 4,
         "a numeric or money column of a from.table without a schema is a string, ordered as text",
         "it is a decimal", false, line_of_computed_column},
    [RULE_BINARY_KEYS] =
        {"binary-keys", 4,
         "a key or header that is not UTF-8, and the result of unbase64() or unhex(), is a string "
         "in Lua unless the job's file has a word such as `bytes` or `schema`",
         "it is binary data, and so are its parts", false, line_of_untyped_bytes},
    [RULE_CHANGE_TIMES] =
        {"change-times", 4,
         "the changes of a table that is written after :time have the time of the input record",
         "they have the time that :time gave", true, line_of_retimed_changes},
    [RULE_COMPLETE_RESULTS] = {"complete-results", 4,
                               "a named query without a literal limit is cut at 1,000 rows",
                               "it returns all its rows", true, line_of_unbounded_query},
    [RULE_NESTED_JSON] =
        {"nested-json", 4,
         "a json column becomes a string in json_object, except in a materialized view, and an "
         "object from json_each may become one",
         "it is nested everywhere", true, line_of_sql},
    [RULE_RESULT_TYPES] = {"result-types", 4,
                           "a comparison in SQL gives 0 or 1, and the form of computed JSON and "
                           "decimals depends on whether a view is materialized",
                           "it gives a boolean, and JSON is always embedded", false, line_of_sql},
    [RULE_COMPUTED_AFFINITY] = {"computed-affinity", 4,
                                "whether 5 equals '5' in a computed column depends on whether it "
                                "is stored, unless the comparison has a cast",
                                "it compares like a column of a table", true, line_of_sql},
    [RULE_UNIQUE_CONFLICTS] =
        {"unique-conflicts", 4,
         "a command that violates `unique` or a primary key fails with status 500, and is parked",
         "it is refused with status 409", false, line_of_table_beside_entities},
    [RULE_HTTP_BODIES] = {"http-bodies", 4,
                          ":http wraps an unchanged record of text or bytes in JSON",
                          "the record is the body, and every request has its key in Leat-Key", true,
                          line_of_http_form},
    [RULE_SINK_CHANGES] = {"sink-changes", 4,
                           "a sink gets no deletion when a changelog's row leaves a filter, a path "
                           "or a `key`, and an append parks a deletion",
                           "it gets the changes that :to publishes", true, line_of_sink_changes},
    // The next three apply to an event and not to the code, so no job gets a note.
    [RULE_SINK_ERRORS] = {"sink-errors", 4,
                          "an edit changes only a request's body, `accept` completes a whole "
                          "batch, and parked deliveries count towards the default limit",
                          "each concerns only its own delivery", false, line_unknown},
    [RULE_OUTPUT_CORRECTIONS] = {"output-corrections", 4,
                                 "a changed job sends only the difference of a view's rows",
                                 "all outputs that get rows are corrected", false, line_unknown},
    [RULE_CHANGE_CHECKS] = {"change-checks", 4,
                            "a change that may lose or repeat outputs gets a warning",
                            "it waits for approval", false, line_unknown},
    [RULE_CAPTURED_KEYS] = {"captured-keys", 4,
                            "a from.table with from = \"latest\" gives all rows once its table has "
                            "another primary key",
                            "unchanged rows still give no record", false, line_of_node},
    [RULE_UNPACKED_ANY] = {"unpacked-any", 4, "Protobuf's Any has only type_url and value",
                           "it also has its decoded message, as `unpacked`", false, line_of_node},
    [RULE_EXACT_TARGETS] = {"exact-targets", 4,
                            "a PostgreSQL table that may lose or rewrite rows gets a warning, and "
                            "an exception in a trigger stalls the sink",
                            "the table is refused, or those rows are parked", false,
                            line_of_postgres_target},
    [RULE_PLAIN_SPELLINGS] = {"plain-spellings", 5,
                              "PostgreSQL guesses the meaning of a value such as 03.04.2026",
                              "that row is parked", false, line_of_postgres_target},
    // It only moves the ends of commits, which a replay must find again, so no job gets a note.
    [RULE_STEADY_EXPIRY] = {"steady-expiry", 4, "a commit ends after 500 expired rows",
                            "each record lets it delete more", false, line_unknown},
    [RULE_COPIED_NULLS] =
        {"copied-nulls", 4,
         "a null that a function copies is omitted, and leaves a column unchanged",
         "it sets the column to NULL", true, line_of_copied_null},
    [RULE_REQUIRED_DEFAULTS] = {"required-defaults", 4,
                                "a computed nil for a `not null` column parks its record",
                                "the column gets its default, if it has one", false,
                                line_of_required_default},
    [RULE_DATE_EQUALITY] = {"date-equality", 4,
                            "date(at) = day compares strings if `day` is a text column",
                            "it compares times if both columns are in one row", false, line_of_sql},
    [RULE_CLOCKLESS_VIEWS] = {"clockless-views", 4,
                              "a date function in a materialized view reads the clock if a column "
                              "has the string 'now'",
                              "that row is an error of the view", false, line_of_sql},
    // These concern how a job is tested and operated, and not its code, so no job gets a note.
    [RULE_QUOTED_LONE_NULLS] = {"quoted-lone-nulls", 4,
                                "a null is a blank line in a CSV response with one column",
                                "it is quoted like an empty string", false, line_unknown},
    [RULE_SERVED_TEST_QUERIES] = {"served-test-queries", 4,
                                  "t:query also passes if its rows match in stored units",
                                  "it runs the query only as a server does", false, line_unknown},
    [RULE_STRICT_WARNINGS] = {"strict-warnings", 4, "only the warnings of leat 0.2.0 fail --strict",
                              "later ones do too", false, line_unknown},
    [RULE_FAILED_REQUESTS] = {"failed-requests", 4, "a failed request is parked like any record",
                              "it expires, and is left out of errors.limit and bulk retries", false,
                              line_unknown},
    [RULE_SKIPPED_EXPIRY] = {"skipped-expiry", 4, "a skipped record stays in the job's database",
                             "it expires", false, line_unknown},
    [RULE_SERVICE_HEALTH] = {"service-health", 4,
                             "health checks fail only for the conditions of leat 0.2.0",
                             "they also fail for later ones, and for those of other processes",
                             false, line_unknown},
    [RULE_FILELESS_JOBS] = {"fileless-jobs", 4,
                            "a node of a cluster needs the job's file to run it",
                            "a node without the file runs the deployed code", false, line_unknown},
    [RULE_LOST_STATE] = {"lost-state", 4,
                         "a job that has lost its state publishes everything again",
                         "it recomputes the state without repeats, or waits for a decision", false,
                         line_unknown},
    [RULE_CHECKED_RESULTS] = {"checked-results", 5,
                              "a possible wrong result is only listed in the status",
                              "it also fails `leat status --check`", false, line_unknown},
    [RULE_CHECKED_LATENESS] =
        {"checked-lateness", 5,
         "a record that is late for a timer, a ttl, a :dedupe, a closed session or an expired "
         "partner is only counted and sampled",
         "it also counts in checks and tests, like any other late record", false, line_unknown},
    // Any job may get a bad record, so a note would say nothing about this job.
    [RULE_SCHEMA_LOCKS] = {"schema-locks", 5,
                           "a record that cannot be decoded or fails its schema blocks nothing",
                           "it locks its keys like any parked record", false, line_unknown},
    [RULE_RESTORED_CODE] =
        {"restored-code", 5,
         "after a restore on one server, the job's file replaces the backup's code",
         "the backup's code runs until the file is edited", false, line_unknown},
    [RULE_RETRY_EXIT_CODE] = {"retry-exit-code", 5,
                              "`leat dlq retry` exits with 0 if a record fails again",
                              "it exits with 4", false, line_unknown},
    [RULE_TIMEOUT_STATUS] = {"timeout-status", 5,
                             "a statement that times out has status 408, which browsers repeat",
                             "it has status 422", false, line_unknown},
    [RULE_CAPTURED_TIMES] =
        {"captured-times", 5,
         "a timestamp column of a from.table without a schema is a string, ordered as text",
         "it is a time", false, line_of_computed_column},
    // The rule changes how a job is deployed, and none of its results.
    [RULE_AUTOMATIC_VERSIONS] = {"automatic-versions", 5, "a job without `version` has version 1",
                                 "the server numbers it, and decides how to deploy each edit",
                                 false, line_unknown},
    // A job that the rule would refuse has the warning list-entry-ignored.
    [RULE_WHOLE_LISTS] = {"whole-lists", 5,
                          "an entry of a list that has a name or follows a nil is ignored",
                          "it is an error", false, line_unknown},
    // The rule changes what other programs see, and none of a job's results.
    [RULE_TYPED_COLUMNS] = {"typed-columns", 5, "a column that takes any value has the type ANY",
                            "in a new table it has the type of its values, or none", false,
                            line_unknown},
    [RULE_EXACT_STORED_VIEWS] = {"exact-stored-views", 5,
                                 "other programs read a view with SQLite's own lower, upper, like, "
                                 "floats in JSON and arithmetic",
                                 "a view whose rows could differ is absent from the file", false,
                                 line_of_sql},
    [RULE_CONSTANT_TIMES] = {"constant-times", 5,
                             "a constant in time() that looks like a year, a month or seconds is "
                             "read as milliseconds since 1970",
                             "it is an error", true, line_of_constant_time},
    [RULE_SERVER_PATHS] = {"server-paths", 5,
                           "a query's path that begins with /v1, /console or /readyz hides the "
                           "server's route with that path",
                           "such a path is refused", false, line_of_server_path},
    [RULE_COMPUTED_MODIFIERS] = {"computed-modifiers", 5,
                                 "a computed modifier of a date function, as in date(at, zone), "
                                 "fails at run time if it names a time zone",
                                 "SQL in which it may name one is rejected", false, line_of_sql},
};

bool edition_has(int edition, enum language_rule rule)
{
    return (edition != 0 ? edition : EDITION_DEFAULT) >= edition_rules[rule].since;
}

bool plan_follows(const struct plan *p, enum language_rule rule)
{
    return edition_has(p->edition, rule);
}

bool plan_change_follows(const struct plan *p, int from_edition, enum language_rule rule)
{
    return plan_follows(p, rule) || edition_has(from_edition, rule);
}

bool plan_warning_is_strict(const struct plan *p, const struct diagnostic *warning)
{
    int since = warning->kind->strict_edition;
    int edition = p->edition != 0 ? p->edition : EDITION_DEFAULT;

    return since != 0 && edition >= since && edition >= warning->strict_from &&
           (!warning->is_extension || plan_follows(p, RULE_STRICT_WARNINGS));
}

bool plan_holds_rows(const struct plan *p)
{
    return plan_follows(p, RULE_ROW_HOLDS) || needs_row_holds(p);
}

bool plan_frees_constant_keys(const struct plan *p)
{
    return plan_follows(p, RULE_FREE_CONSTANT_KEYS) && !p->errors.hold_constant_keys;
}

bool plan_changes_keep_input_time(const struct plan *p, const struct plan_node *changes)
{
    return !plan_follows(p, RULE_CHANGE_TIMES) && are_retimed_changes(p, changes);
}

int plan_rule_line(const struct plan *p, enum language_rule rule)
{
    return edition_rules[rule].affected_line(p, rule);
}

int plan_pass_edition(struct plan *p, struct err *e)
{
    if (p->edition == 0)
        p->edition = EDITION_DEFAULT;
    if (p->edition < EDITION_OLDEST || p->edition > EDITION_NEWEST)
        return plan_reject(p, p->line, e,
                           "job %s has edition %d, but this leat knows only the editions %d to %d: "
                           "see `leat docs editions`",
                           p->job, p->edition, EDITION_OLDEST, EDITION_NEWEST);
    if (p->errors.chooses_constant_keys &&
        (p->edition_origin != EDITION_DECLARED || !plan_follows(p, RULE_FREE_CONSTANT_KEYS)))
        return plan_reject(p, p->line, e,
                           "errors: hold_constant_keys needs edition = %d in the job",
                           edition_rules[RULE_FREE_CONSTANT_KEYS].since);
    if (p->errors.hold_constant_keys && p->errors.park != PARK_KEY)
        return plan_reject(p, p->line, e,
                           "errors: hold_constant_keys needs park = \"key\", or no `park`");
    const struct plan_query *q = query_on_server_path(p);
    if (q != NULL && plan_follows(p, RULE_SERVER_PATHS))
        return plan_reject(p, q->line, e,
                           "query %s: path \"%s\" is reserved for the server's own routes: begin "
                           "it with another segment, such as /api",
                           q->name, q->path);
    p->errors.park_all |= p->errors.park == PARK_KEY && plan_follows(p, RULE_SCHEMA_LOCKS);
    p->errors.limits_deliveries = p->errors.chooses_limit || !plan_follows(p, RULE_SINK_ERRORS);
    for (int i = 0; i < p->n_nodes; i++) {
        if (p->nodes[i].kind != NODE_SOURCE)
            continue;
        p->nodes[i].source.times_as_ms = !plan_follows(p, RULE_TIME_NOTATION);
        p->nodes[i].source.postgres.money_as_dollars = !plan_follows(p, RULE_MONEY_AMOUNTS);
        p->nodes[i].source.postgres.rekeys_as_changes = !plan_follows(p, RULE_CAPTURED_KEYS);
    }
    return 0;
}
