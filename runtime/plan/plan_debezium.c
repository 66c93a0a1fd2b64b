// SPDX-License-Identifier: Apache-2.0
//
// Checks the settings of format = "debezium", and prepares what its deserializer needs to know
// about the job.
#include "runtime/plan/plan_debezium.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/effects/copied_columns.h"
#include "runtime/plan/effects/effects.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/effects/plan_compared_columns.h"
#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_field_destinations.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_shard.h"
#include "runtime/plan/schemas/plan_avro_times.h"
#include "runtime/plan/schemas/plan_name_list.h"
#include "runtime/schema/debezium/debezium.h"

// The names of the formats, and then that of the envelope. The Lua wrapper turns the last choice
// into the setting `debezium`, with the format "json".
const char *const plan_source_format_names[] = {
    "json", "msgpack", "text", "bytes", "avro", "json-schema", "protobuf", "debezium", NULL};

int plan_debezium_check(struct plan *p, struct plan_node *n, struct err *e)
{
    struct plan_source *s = &n->source;

    if (!s->debezium.on)
        return s->debezium.placeholder == NULL && s->debezium.types.type == VALUE_MISSING
                   ? 0
                   : plan_reject(
                         p, n->line, e,
                         "in from: `placeholder` and `types` are for format = \"debezium\"");
    if (s->outbox.table != NULL)
        return plan_reject(p, n->line, e,
                           "in from.outbox: format = \"debezium\" is for topics, with `from`");
    if (s->schema.subject != NULL || s->key_schema.type != NULL)
        return plan_reject(p, n->line, e,
                           "in from: format = \"debezium\" finds the schema of each key and value "
                           "itself: remove `key_schema`, and a `schema` that names a subject. An "
                           "inline schema describes the rows");
    if (s->has_key)
        return plan_reject(p, n->line, e,
                           "in from: format = \"debezium\" takes the key from the change event: "
                           "remove `key`");

    struct debezium_options *o = arena_zalloc(&p->arena, sizeof *o);
    if (debezium_options_parse(o, s->debezium.placeholder, &s->debezium.types, &p->arena, e) != 0)
        return plan_error(p, n, n->line, e);
    s->debezium.options = o;
    s->changelog = true;
    return 0;
}

static void search_facts(void *arg, const struct fn_facts *facts)
{
    *(bool *)arg |= name_set_has(&facts->code_constants, BYTES_LIT("after"));
}

static int search_after(void *arg, struct plan_expr *x)
{
    for (int i = 0; x->compiled != NULL && i < expr_paths(x->compiled); i++)
        *(bool *)arg |= bytes_eq_str(expr_field(x->compiled, i), "after");
    return 0;
}

static bool reads_after(struct plan_node *n)
{
    bool found = false;

    fn_facts_of_node(n, search_facts, &found);
    (void)plan_node_exprs(n, search_after, &found);
    return found;
}

static void warn_of_envelopes(struct plan *p, const struct plan_node *source)
{
    for (int i = 0; i < source->n_outs[OUT_MAIN]; i++) {
        if (!reads_after(&p->nodes[source->outs[OUT_MAIN][i].node]))
            continue;
        plan_warn(p, CODE("debezium-format-missing"), source->line,
                  "in from: the job seems to take its rows from the field `after` of Debezium's "
                  "change events, and would store the placeholder of an unchanged value as data: "
                  "use format = \"debezium\", which also converts types and applies truncates");
        return;
    }
}

// Warns if a Lua function orders a column that may be a decimal. An expression that does so parks
// the record, but which values a function compares is known only roughly.
static void warn_of_ordering_functions(struct plan *p, const struct plan_node *source,
                                       const struct compared_columns *c)
{
    for (const struct name_list *x = c->in_functions; x != NULL; x = x->next) {
        if (!name_list_has(c->compared, x->text))
            continue;
        bool has_name = !bytes_eq(x->text, REF_ANY) && !bytes_eq(x->text, COPIED_KEY);

        plan_warn(p, CODE("ordered-as-text"), source->line,
                  "in from: a function orders %.*s, and \"%s\" has no schema, so a numeric column "
                  "is ordered as text (\"7.50\" above \"19.90\"): give it a schema, with numerics "
                  "as decimals",
                  BYTES_FMT(has_name ? x->text : BYTES_LIT("a column")), source->source.topic)
            ->is_extension = true;
        return;
    }
}

// Tests whether the job keeps the changelog's rows, and has no function that could delete them.
static bool would_keep_rows(const struct plan *p, int source)
{
    bool keeps = false;

    for (int i = source + 1; i < p->n_nodes; i++) {
        enum node_kind kind = p->nodes[i].kind;

        if (!plan_rows_reach(p, i, source))
            continue;
        if (plan_node_names_db(p, i))
            return false;
        keeps = keeps || kind == NODE_INTO || kind == NODE_AGGREGATE || p->nodes[i].retracts;
    }
    return keeps;
}

// A job that writes `code == 7 or code == '7'` expects strings of digits in that column.
static bool is_equated_with_numbers(const void *columns, struct bytes name)
{
    const struct compared_columns *c = columns;

    return name_list_has(c->equated, name) && !name_list_has(c->with_digits, name);
}

// The fields that the job uses as one kind. They are found once, for all sources.
struct destinations {
    enum type_kind kind;
    const struct name_list *named;
    const struct name_list **used; // for each node; NULL until a source needs it
};

// Returns the columns that need a type, and marks the source if the edition matters for one. Those
// that are found by name are kept, because lineage ends at views and at what ctx.db returns.
static struct schema_names columns_used_as(struct plan *p, struct plan_node *source,
                                           struct destinations *d)
{
    if (d->used == NULL) {
        d->named = plan_fields_named_as(p, d->kind);
        d->used = plan_fields_used_as(p, d->kind, false);
    }

    const struct name_list *guarded = d->named;
    for (const struct name_list *x = d->used[source - p->nodes]; x != NULL; x = x->next) {
        if (name_list_has(d->named, x->text) ||
            debezium_declares(source->source.debezium.options, x->text))
            continue;
        source->traits.rules |= RULE_BIT(RULE_DECLARED_UNITS);
        if (plan_follows(p, RULE_DECLARED_UNITS))
            name_list_add(&guarded, x->text, &p->arena);
    }
    return (struct schema_names){name_list_has, guarded};
}

int plan_pass_debezium(struct plan *p, struct err *e)
{
    struct destinations times = {.kind = TYPE_TIME}, decimals = {.kind = TYPE_DECIMAL},
                        blobs = {.kind = TYPE_BYTES};
    const struct compared_columns *columns = NULL, *followed = NULL;
    struct avro_times avro = {0};

    for (struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes; n++) {
        struct plan_source *s = &n->source;

        if (n->kind != NODE_SOURCE)
            continue;
        if (s->debezium.on && plan_is_sharded(p) && !s->broadcast)
            return plan_reject(p, n->line, e,
                               "in from: a topic with format = \"debezium\" cannot be split among "
                               "shards, because a truncate or a change of a key concerns rows in "
                               "other partitions. Only store it with :into, so that every shard "
                               "reads all of it, or read it in a job without shards");

        struct debezium_options *o = arena_zalloc(&p->arena, sizeof *o);
        if (s->debezium.on)
            *o = *s->debezium.options;
        s->debezium.options = o;
        if (s->debezium.on) {
            o->times = columns_used_as(p, n, &times);
            o->decimals = columns_used_as(p, n, &decimals);
            o->blobs = columns_used_as(p, n, &blobs);
            columns = columns != NULL ? columns : plan_compared_columns(p, true, &p->arena);
            o->compared = (struct schema_names){name_list_has, columns[n - p->nodes].compared};
            o->equated = (struct schema_names){is_equated_with_numbers, &columns[n - p->nodes]};
            if (s->schema.type == NULL) {
                followed = followed != NULL ? followed : plan_compared_columns(p, false, &p->arena);
                warn_of_ordering_functions(p, n, &followed[n - p->nodes]);
            }
            continue;
        }
        if (s->format == FORMAT_AVRO)
            o->times = plan_avro_times(p, n, &avro);
        if (s->changelog && s->postgres.address == NULL) {
            o->refuses_truncates = would_keep_rows(p, (int)(n - p->nodes));
            warn_of_envelopes(p, n);
        }
    }
    return 0;
}
