// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/differences.h"

#include <string.h>
#include <strings.h>

#include "projections/tables/table_ttl.h"
#include "projections/deploy/differences_parts.h"
#include "runtime/plan/editions/edition_notes.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/job_language_declarations.h"
#include "runtime/record/json_get.h"

void finding_add(struct finding *f, const struct difference *d)
{
    struct differences *out = f->out;

    if (out->n == f->cap) {
        int cap = f->cap ? 2 * f->cap : 16;
        struct difference *grown = arena_alloc(f->arena, (size_t)cap * sizeof *grown);
        if (out->n > 0)
            memcpy(grown, out->items, (size_t)out->n * sizeof *grown);
        out->items = grown;
        f->cap = cap;
    }
    out->items[out->n++] = *d;
    if (d->class > out->class)
        out->class = d->class;
    if (d->class == UPGRADE_REBUILD && !d->from_now)
        out->from_now = false;
}

static int line_of(const struct value *config)
{
    return (int)json_get_int(config, "line", 0, NULL);
}

// --- columns and constraints ---

// Adds a difference in a part of a table, and returns it. A reason makes it a rebuild.
static struct difference *table_differs(struct finding *f, const struct sketch_table *t, char sign,
                                        const char *text, const char *why)
{
    enum upgrade_class class = why == NULL ? UPGRADE_IN_PLACE : UPGRADE_REBUILD;

    finding_add(f, &(struct difference){.class = class,
                                        .sign = sign,
                                        .what = t->select != NULL ? "materialized view" : "table",
                                        .name = t->name,
                                        .text = text,
                                        .why = why != NULL ? why : "",
                                        .line = line_of(&t->config),
                                        .scope = SCOPE_PART});
    return &f->out->items[f->out->n - 1];
}

static const char no_default[] = "no default";

// What keeps SQLite from adding the column to a table that has rows, or its rows from meaning
// something there; NULL: nothing.
static const char *not_addable(const struct definition_part *c)
{
    const struct sql_token *fallback = c->fallback != NULL ? c->fallback->tokens : NULL;
    bool is_null = fallback == NULL || sql_is(*fallback, "null");

    if (c->clauses & (DEF_PRIMARY_KEY | DEF_UNIQUE))
        return "a key cannot be added to existing rows";
    if (c->clauses & DEF_GENERATED)
        return "a computed column cannot be added to existing rows";
    if (!is_null && (sql_is_punct(*fallback, '(') || c->fallback->is_volatile))
        return "its default is not a constant";
    if ((c->clauses & DEF_REFERENCES) && !is_null)
        return "a reference with a default cannot be added to existing rows";
    return (c->clauses & DEF_NOT_NULL) && is_null ? no_default : NULL;
}

static const char *column_text(struct finding *f, const struct sketch_column *c)
{
    const struct definition_expr *fallback = c->definition->fallback;
    const char *text =
        arena_printf(f->arena, "column %s %s%s", c->name, c->type != NULL ? c->type : "",
                     c->definition->clauses & DEF_NOT_NULL ? " not null" : "");

    if (fallback == NULL)
        return text;
    return arena_printf(f->arena, "%s default %.*s", text, BYTES_FMT(fallback->text));
}

static bool types_equal(const struct sketch_column *a, const struct sketch_column *b)
{
    return a->type == NULL || b->type == NULL || strcmp(a->type, b->type) == 0;
}

// A column that is there on both sides.
static void compare_column(struct finding *f, const struct sketch_table *t,
                           const struct sketch_column *was, const struct sketch_column *is)
{
    if (!types_equal(was, is))
        table_differs(f, t, '~',
                      arena_printf(f->arena, "column %s %s → %s", is->name, was->type, is->type),
                      "its type has changed");
    else if (!bytes_eq(was->definition->text, is->definition->text))
        table_differs(f, t, '~', column_text(f, is), "its constraints have changed");
}

static void column_is_new(struct finding *f, const struct sketch_table *t,
                          const struct sketch_column *c, const char *why)
{
    struct difference *d = table_differs(f, t, '+', column_text(f, c), why);

    d->new_column = why == NULL ? c : NULL;
    if (why == no_default) {
        d->short_why = "existing rows would have no value for it";
        d->remedy = "Give it a default";
    }
}

// Tests whether a column's definition makes it a key or a foreign key. The constraints of the table
// and of its other columns would change with the column, which is a difference of its own.
static bool is_key(const struct definition_part *c)
{
    return c->clauses & (DEF_PRIMARY_KEY | DEF_UNIQUE | DEF_REFERENCES);
}

// Beside a new column, it has probably been renamed, and its values are still wanted.
static void column_is_gone(struct finding *f, const struct sketch_table *t,
                           const struct sketch_column *c, bool gains_column)
{
    bool can_drop =
        f->is->plan != NULL && f->is->plan->is_automatic && !gains_column && !is_key(c->definition);

    finding_add(f, &(struct difference){
                       .class = UPGRADE_REBUILD,
                       .from_now = can_drop,
                       .sign = '-',
                       .what = "table",
                       .name = t->name,
                       .text = column_text(f, c),
                       .why = "its values would be lost",
                       .deleted = can_drop ? finding_name_column(f, t->name, c->name) : NULL,
                       .line = line_of(&t->config),
                       .scope = SCOPE_PART});
}

const char *finding_name_column(struct finding *f, const char *table, const char *column)
{
    return arena_printf(f->arena, "column %s of table %s", column, table);
}

static void compare_columns(struct finding *f, const struct sketch_table *was,
                            const struct sketch_table *is)
{
    bool gains_column = false;

    for (int i = 0; i < is->n_columns; i++) {
        const struct sketch_column *c = &is->columns[i], *old = sketch_find_column(was, c->name);

        gains_column = gains_column || old == NULL;
        if (old != NULL)
            compare_column(f, is, old, c);
        else
            column_is_new(f, is, c, not_addable(c->definition));
    }
    for (int i = 0; i < was->n_columns; i++)
        if (sketch_find_column(is, was->columns[i].name) == NULL)
            column_is_gone(f, is, &was->columns[i], gains_column);
}

static void constraints_only_in(struct finding *f, const struct sketch_table *t, char sign,
                                const struct sql_definition *d, const struct sketch_table *other)
{
    for (const struct definition_part *c = d->parts; c < d->parts + d->n_parts; c++)
        if (c->name == NULL && !sketch_has_part(other, c->text))
            table_differs(f, t, sign, arena_printf(f->arena, "%.*s", BYTES_FMT(c->text)),
                          sign == '+' ? "existing rows may violate it"
                                      : "a constraint cannot be dropped from a table");
}

static bool same_order(const struct sketch_table *was, const struct sketch_table *is)
{
    const struct sketch_column *before = NULL;

    for (int i = 0; i < is->n_columns; i++) {
        const struct sketch_column *old = sketch_find_column(was, is->columns[i].name);

        if (old != NULL && before != NULL && old < before)
            return false;
        before = old != NULL ? old : before;
    }
    return true;
}

static void compare_statements(struct finding *f, const struct sketch_table *was,
                               const struct sketch_table *is)
{
    int before = f->out->n;

    if (was->create == NULL || is->create == NULL || strcmp(was->create, is->create) == 0)
        return;
    compare_columns(f, was, is);
    constraints_only_in(f, is, '+', &is->definition, was);
    constraints_only_in(f, is, '-', &was->definition, is);
    if (!same_order(was, is))
        table_differs(f, is, '~', "the order of its columns",
                      sketch_runs_sql(f->is) ? "ctx.db:sql may address them by position" : NULL);
    if (!bytes_eq(was->definition.options, is->definition.options) ||
        (f->out->n == before && !sketch_tables_alike(was, is)))
        table_differs(f, is, '~', "how its rows are stored", "they are stored the old way");
}

// --- tables ---

static bool list_has(const struct value *list, const struct value *item, struct arena *a)
{
    struct value_iter it;
    struct value v;
    struct bytes none;

    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &none, &v, NULL) == 1)
        if (value_eq(&v, item, a))
            return true;
    return false;
}

static void indexes_only_in(struct finding *f, const struct sketch_table *t, char sign,
                            const struct value *list, const struct value *other)
{
    struct value_iter it;
    struct value v;
    struct bytes none;

    value_iter_init(&it, list, f->arena);
    while (value_iter_next(&it, &none, &v, NULL) == 1) {
        if (v.type != VALUE_TEXT || list_has(other, &v, f->arena))
            continue;
        const char *text = arena_printf(f->arena, TEXT_INDEX "%.*s", BYTES_FMT(v.s));

        table_differs(f, t, sign, text, NULL)->scope = SCOPE_INDEX;
    }
}

// Returns whether a table's new retention may keep what the old one has deleted, as it also does
// if it counts from another column. NULL means that rows are kept forever.
static bool retains_more(const char *was, const char *is)
{
    struct bytes old_column, new_column;

    if (was == NULL || is == NULL)
        return was != NULL;
    int64_t old = table_ttl_split(was, &old_column), new = table_ttl_split(is, &new_column);
    bool is_same_column =
        old_column.n == new_column.n &&
        (old_column.n == 0 ||
         strncasecmp((const char *)old_column.p, (const char *)new_column.p, old_column.n) == 0);

    return new > old || !is_same_column;
}

static void compare_retention(struct difference *d, const char *was, const char *is)
{
    d->lacks_expired = retains_more(was, is);
    d->why = d->lacks_expired ? WHY_EXPIRED_RESULTS : "";
}

static void compare_history(struct finding *f, const struct sketch_table *was,
                            const struct sketch_table *is)
{
    const char *old = json_get_text(&was->config, "history", NULL, f->arena),
               *new = json_get_text(&is->config, "history", NULL, f->arena);
    struct difference d = {
        .what = "history of table", .name = is->name, .why = "", .line = line_of(&is->config)};

    if (old == new || (old != NULL && new != NULL && strcmp(old, new) == 0))
        return;
    if (old == NULL) {
        d.class = UPGRADE_REBUILD;
        d.from_now = true;
        d.sign = '+';
        d.text = "is new";
        d.why = "it would begin now";
    } else if (new == NULL) {
        d.class = UPGRADE_REMOVED;
        d.sign = '-';
        d.text = "is gone";
        d.why = "its versions are deleted";
    } else {
        d.class = UPGRADE_IN_PLACE;
        d.sign = '~';
        d.text = arena_printf(f->arena, "%s → %s", old, new);
        compare_retention(&d, old, new);
    }
    finding_add(f, &d);
}

// Returns a table's search index as a difference names it, or "" if it has none.
static const char *search_text(struct finding *f, const struct sketch_table *t)
{
    struct value columns = json_get(&t->config, "search", f->arena), v;
    const char *list = "";
    struct value_iter it;
    struct bytes none;

    if (value_count(&columns) == 0)
        return "";
    value_iter_init(&it, &columns, f->arena);
    while (value_iter_next(&it, &none, &v, NULL) == 1)
        if (v.type == VALUE_TEXT)
            list = arena_printf(f->arena, "%s%s%.*s", list, list[0] ? ", " : "", BYTES_FMT(v.s));
    return arena_printf(f->arena, TEXT_INDEX "for search in %s", list);
}

void find_indexes(struct finding *f, const struct sketch_table *was, const struct sketch_table *is)
{
    struct value old = json_get(&was->config, "indexes", f->arena),
                 new = json_get(&is->config, "indexes", f->arena);

    indexes_only_in(f, is, '+', &new, &old);
    indexes_only_in(f, is, '-', &old, &new);

    const char *searched = search_text(f, was), *searches = search_text(f, is);
    if (searches[0] && strcmp(searched, searches) != 0)
        table_differs(f, is, '+', searches, NULL)->scope = SCOPE_INDEX;
    if (searched[0] && strcmp(searched, searches) != 0)
        table_differs(f, is, '-', searched, NULL)->scope = SCOPE_INDEX;
}

static void compare_options(struct finding *f, const struct sketch_table *was,
                            const struct sketch_table *is)
{
    struct arena *a = f->arena;
    const char *text;

    find_indexes(f, was, is);
    text = settings_text(a, declaration_table.settings, &was->config, &is->config, SETTINGS_TIMING);
    if (text[0] == 0)
        return;
    compare_retention(table_differs(f, is, '~', text, NULL),
                      json_get_text(&was->config, "ttl", NULL, a),
                      json_get_text(&is->config, "ttl", NULL, a));
}

static void find_tables(struct finding *f)
{
    for (int i = 0; i < f->is->n_tables; i++) {
        const struct sketch_table *t = &f->is->tables[i], *old = sketch_find_like(f->was, t);
        if (t->select != NULL)
            continue;
        if (old != NULL) {
            compare_statements(f, old, t);
            compare_options(f, old, t);
            compare_history(f, old, t);
            continue;
        }
        finding_add(f, &(struct difference){.class = UPGRADE_REBUILD,
                                            .from_now = true,
                                            .sign = '+',
                                            .what = "table",
                                            .name = t->name,
                                            .text = "is new",
                                            .why = "it would begin empty",
                                            .line = line_of(&t->config)});
    }
    for (int i = 0; i < f->was->n_tables; i++)
        if (f->was->tables[i].select == NULL && sketch_find_like(f->is, &f->was->tables[i]) == NULL)
            finding_add(f, &(struct difference){.class = UPGRADE_REMOVED,
                                                .sign = '-',
                                                .what = "table",
                                                .name = f->was->tables[i].name,
                                                .text = "is gone",
                                                .why = "its rows are deleted"});
}

// --- views, queries, settings ---

struct list {
    const char *member, *what;
};

static bool find_named(const struct value *list, const char *name, struct arena *a,
                       struct value *out)
{
    struct value_iter it;
    struct bytes none;

    value_iter_init(&it, list, a);
    while (value_iter_next(&it, &none, out, NULL) == 1) {
        const char *is = json_get_text(out, "name", NULL, a);
        if (is != NULL && strcmp(is, name) == 0)
            return true;
    }
    return false;
}

// Describes how end users' access to a query or command changes, or returns NULL if it does not.
// Each side is an item of the plan's JSON, or MISSING.
static const char *access_change(const struct value *was, const struct value *is, struct arena *a)
{
    bool was_open = json_get_flag(was, "allow", a);
    struct value params = json_get(is, "params", a), old_params = json_get(was, "params", a), p;
    struct value claims = json_get(is, "claims", a), old_claims = json_get(was, "claims", a);
    const char *chosen = "", *last = NULL, *filled = "";
    struct value_iter it;

    if (!json_get_flag(is, "allow", a))
        return was_open ? "can no longer run it" : NULL;
    value_iter_init(&it, &params, a);
    while (value_iter_next(&it, &(struct bytes){0}, &p, NULL) == 1) {
        const char *name = json_get_text(&p, "name", "", a);
        const char *claim = json_get_text(&claims, name, "", a);
        const char *old = json_get_text(&old_claims, name, "", a);

        if (!claim[0] && (!was_open || old[0] || !find_named(&old_params, name, a, &p))) {
            if (last != NULL)
                chosen = arena_printf(a, "%s%s%s", chosen, chosen[0] ? ", " : "", last);
            last = name;
        } else if (was_open && strcmp(claim, old) != 0) {
            filled = arena_printf(a, "%s, and now get %s from claim \"%s\"", filled, name, claim);
        }
    }
    if (last == NULL)
        return !was_open ? "can now run it" : filled[0] ? filled + strlen(", and ") : NULL;
    return arena_printf(a, "can now %schoose %s%s%s%s", was_open ? "" : "run it, and ", chosen,
                        chosen[0] ? " and " : "", last, filled);
}

// Returns the line for a change of access, or NULL. It also says what else has become of a query.
// A command is listed only while it is open, and its other changes are those of an operator.
static const char *access_line(const struct list *l, const char *name, const struct value *was,
                               const struct value *is, struct arena *a)
{
    const char *change = access_change(was, is, a), *event = "";
    const char *what = strcmp(l->member, "queries") == 0 ? "query" : "command";

    if (change == NULL)
        return NULL;
    if (!bytes_eq(json_get_bytes(was, "sql", a), json_get_bytes(is, "sql", a)))
        event = value_is_nil(was) ? " is new" : value_is_nil(is) ? " is removed" : " has changed";
    return arena_printf(a, "%s %s%s: end users %s", what, name, event, change);
}

static void list_differs(struct finding *f, const struct list *l, const char *name,
                         const char *text, const struct value *was, const struct value *is)
{
    char sign = value_is_nil(was) ? '+' : value_is_nil(is) ? '-' : '~';
    const char *access = access_line(l, name, was, is, f->arena);

    finding_add(f, &(struct difference){.class = UPGRADE_IN_PLACE,
                                        .sign = sign,
                                        .what = l->what,
                                        .name = name,
                                        .text = text,
                                        .access = access,
                                        .why = access != NULL ? access : ""});
}

static void find_list(struct finding *f, const struct list *l)
{
    struct value was = json_get(&f->was->whole, l->member, f->arena),
                 is = json_get(&f->is->whole, l->member, f->arena), item, old;
    struct value_iter it;
    struct bytes none;
    const char *name, *text;

    value_iter_init(&it, &is, f->arena);
    while (value_iter_next(&it, &none, &item, NULL) == 1) {
        name = json_get_text(&item, "name", NULL, f->arena);
        if (name == NULL)
            continue;
        if (!find_named(&was, name, f->arena, &old)) {
            list_differs(f, l, name, "is new", &VALUE_OF_MISSING, &item);
            continue;
        }
        text = settings_text(f->arena, NULL, &old, &item, SETTINGS_MEANING);
        if (text[0])
            list_differs(f, l, name, text, &old, &item);
    }
    value_iter_init(&it, &was, f->arena);
    while (value_iter_next(&it, &none, &item, NULL) == 1) {
        name = json_get_text(&item, "name", NULL, f->arena);
        if (name != NULL && !find_named(&is, name, f->arena, &old))
            list_differs(f, l, name, "is gone", &item, &VALUE_OF_MISSING);
    }
}

static void find_settings(struct finding *f)
{
    static const char *const members[] = {"errors", "commit", "rebuild"};
    // What only the edition has changed is part of the difference that find_edition adds.
    bool has_same_rule = edition_has(f->was->edition, RULE_SCHEMA_LOCKS) ==
                         edition_has(f->is->edition, RULE_SCHEMA_LOCKS);

    for (size_t i = 0; i < ARRAY_LEN(members); i++) {
        struct value was = json_get(&f->was->whole, members[i], f->arena),
                     is = json_get(&f->is->whole, members[i], f->arena);
        const char *text = settings_text(f->arena, NULL, &was, &is,
                                         has_same_rule ? SETTINGS_MEANING : SETTINGS_OWN);
        if (text[0] && !value_is_nil(&was))
            list_differs(f, &(struct list){members[i], "job"}, members[i], text, &was,
                         &is);
    }
}

// Tests whether operators would keep a captured column both as a string and with its type.
static bool would_mix_types(const struct finding *f)
{
    if (f->is->plan == NULL || !plan_postgres_retypes(f->is->plan, f->was->edition, f->is->edition))
        return false;
    for (int i = 0; i < f->is->n_nodes; i++)
        if (f->is->nodes[i].stateful && f->is->plan->nodes[i].kind != NODE_INTO)
            return true;
    return false;
}

static void find_edition(struct finding *f)
{
    int was = f->was->edition, is = f->is->edition;

    if (was == is)
        return;
    const char *rules =
        f->is->plan != NULL ? edition_differences(f->is->plan, was, is, f->arena) : "";
    enum upgrade_class class = rules[0] ? UPGRADE_FROM_NOW : UPGRADE_IN_PLACE;

    if (would_mix_types(f)) {
        class = UPGRADE_REBUILD;
        rules = arena_printf(f->arena, "%s; state may mix captured strings with decimals or times",
                             rules);
    }
    finding_add(f, &(struct difference){.class = class,
                                        .from_now = class == UPGRADE_REBUILD,
                                        .sign = '~',
                                        .what = "job",
                                        .name = "edition",
                                        .text = arena_printf(f->arena, "%d → %d", was, is),
                                        .why = rules});
}

void differences_find(const struct sketch *was, const struct sketch *is, struct arena *a,
                      struct differences *out)
{
    struct finding f = {.was = was, .is = is, .arena = a, .out = out};

    *out = (struct differences){.from_now = true};
    find_tables(&f);
    find_nodes(&f);
    find_list(&f, &(struct list){"views", "view"});
    find_materialized_views(&f);
    find_list(&f, &(struct list){"queries", "query"});
    find_list(&f, &(struct list){"open_commands", "end users' access to command"});
    find_list(&f, &(struct list){"mirrors", "mirror"});
    find_settings(&f);
    find_edition(&f);
}

void differences_add(struct differences *all, const struct difference *d, struct arena *a)
{
    finding_add(&(struct finding){.arena = a, .out = all, .cap = all->n}, d);
}

struct difference difference_checked(struct difference d, int edition)
{
    d.is_warning = !edition_has(edition, RULE_CHANGE_CHECKS);
    if (d.is_warning)
        d.class = UPGRADE_FROM_NOW;
    return d;
}

const char *upgrade_class_name(enum upgrade_class c)
{
    static const char *const names[] = {"nothing", "in place", "in place, from now on", "removed",
                                        "rebuild"};

    ASSERT(c < (int)ARRAY_LEN(names));
    return names[c];
}

void difference_print(const struct difference *d, struct buf *out)
{
    buf_printf(out, "%s %s: ", d->what, d->name);
    if (d->sign != '~')
        buf_printf(out, "%c ", d->sign);
    buf_printf(out, "%s%s%s", d->text, d->why[0] ? ": " : "", d->why);
}
