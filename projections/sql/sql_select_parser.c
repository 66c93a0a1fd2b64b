// SPDX-License-Identifier: Apache-2.0
//
// Parses SELECT with its WITH, FROM and UNION clauses, and resolves names. FROM is parsed before
// the result columns, which need its names.
#include <string.h>
#include <strings.h>

#include "projections/search/search_query.h"
#include "projections/sql/sql_fence.h"
#include "projections/sql/sql_tree_record.h"
#include "projections/sql/sql_with.h"
#include "runtime/db/db_query.h"

static struct sql_item of_kind(enum sql_kind kind, const char *name)
{
    return (struct sql_item){.kind = kind, .name = name};
}

static const char *alias(struct typer *t)
{
    return typer_take(t, "as") || sql_is_alias(typer_peek(t, 0)) ? typer_take_name(t) : NULL;
}

static bool begins_select(struct sql_token x)
{
    return sql_is(x, "select") || sql_is(x, "values") || sql_is(x, "with");
}

bool sql_starts_select(const struct typer *t)
{
    return begins_select(typer_peek(t, 0));
}

// Copies a subquery's result columns so that the outer query can use them like a table's columns.
static struct sql_item *as_fields(struct typer *t, const struct sql_results *r)
{
    struct sql_item *out = arena_zalloc(t->arena, (size_t)(r->n + 1) * sizeof *out);

    for (int i = 0; i < r->n; i++) {
        out[i] = sql_field_of(r->fields[i]);
        sql_number_repeated_name(t, out, i);
    }
    return out;
}

// --- tables ---

static void read_table(struct typer *t, const char *name, struct sql_relation *out)
{
    const struct jobtable *known = ddl_readable(t->ddl, name);
    const char *sql = arena_printf(t->arena, "SELECT * FROM %s", db_quoted(name, t->arena));
    struct db_stmt *s;

    if (db_prepare(t->db, sql, &s, NULL) < 0) {
        typer_give_up(t, arena_printf(t->arena, "the columns of %s are not known", name));
        return;
    }
    out->hides = known != NULL && (known->view != NULL || t->stored);
    out->n = db_column_count(s);
    out->fields = arena_zalloc(t->arena, (size_t)(out->n + 1) * sizeof *out->fields);
    for (int i = 0; i < out->n; i++) {
        const char *column = arena_strdup(t->arena, db_column_name(s, i));
        const struct column *c = known != NULL ? jobtable_column(known, bytes_str(column)) : NULL;
        out->fields[i] =
            c != NULL && !t->untyped ? sql_stored_field(t, c) : of_kind(KIND_ANY, column);
    }
    db_stmt_free(s);
}

// Lists the columns of a table for the tree, without asking the database.
static void read_declared(struct typer *t, const struct jobtable *table, struct sql_relation *out)
{
    out->n = table->n_columns;
    out->fields = arena_zalloc(t->arena, (size_t)(out->n + 1) * sizeof *out->fields);
    for (int i = 0; i < out->n; i++)
        out->fields[i].name = table->columns[i].name;
}

// Parses the view named at token `at`, and inlines it as a subquery if it had to be rewritten.
static void read_view(struct typer *t, const struct jobview *v, size_t at, struct sql_relation *out)
{
    struct typer inner = {.arena = t->arena,
                          .db = t->db,
                          .ddl = t->ddl,
                          .ascii = t->ascii,
                          .file = t->file,
                          .stored = t->stored,
                          .json = t->json,
                          .untyped = t->untyped,
                          .declared_only = t->declared_only,
                          .tree = t->tree,
                          .e = t->e};
    struct bytes sql = bytes_str(v->sql);

    inner.depth = t->depth + 10;
    if (typer_open(&inner, sql) < 0)
        typer_give_up(&inner, "unterminated quote or comment");
    struct sql_results r = sql_select(&inner, NULL);
    t->features |= inner.features;
    if (inner.rc < 0)
        t->rc = err_wrap(t->e, inner.rc, "view %s", v->name);
    if (typer_peek(&inner, 0).kind != SQL_END)
        typer_give_up(&inner, "unexpected text after the SELECT");
    if (inner.unparsed != NULL)
        typer_give_up(t, arena_printf(t->arena, "view %s: %s", v->name, inner.unparsed));
    if (t->rc < 0 || t->unparsed != NULL)
        return;
    t->rules |= inner.rules;
    t->warning = inner.warning != NULL ? inner.warning : t->warning;
    sql_keep_names(&inner, &r);
    out->fields = as_fields(t, &r);
    out->n = r.n;
    tree_from(t, out, FROM_SELECT, 0);
    inner.expanded |= !t->stored && sql_fence(sql, true, t->arena).p != sql.p; // old files lack it
    if (!(inner.edited || inner.expanded) || t->tree != NULL || t->keeps_views)
        return;
    t->expanded = true;
    t->edited = t->edited || inner.needs_leat != NULL;
    t->needs_leat = t->needs_leat != NULL ? t->needs_leat : inner.needs_leat;
    t->tokens[at].replacement = arena_printf(t->arena, "(%.*s)", BYTES_FMT(typer_close(&inner)));
    if (at >= 2 && sql_is_punct(t->tokens[at - 1].t, '.'))
        t->tokens[at - 1].replacement = t->tokens[at - 2].replacement = "";
}

static void read_function(struct typer *t, struct sql_relation *out)
{
    static const char *const names[] = {"key", "value",  "type",    "atom",
                                        "id",  "parent", "fullkey", "path"};
    int mark = tree_mark(t);

    typer_expect(t, "(");
    while (!typer_is(t, ")") && typer_peek(t, 0).kind != SQL_END) {
        (void)sql_expression(t);
        if (!typer_take(t, ","))
            break;
    }
    typer_expect(t, ")");
    if (strcasecmp(out->name, "json_each") != 0 && strcasecmp(out->name, "json_tree") != 0)
        typer_give_up(t, arena_printf(t->arena, "the columns of %s are not known", out->name));
    t->features |= strcasecmp(out->name, "json_each") ? SQL_USES_JSON_TREE : SQL_USES_JSON_EACH;
    out->n = ARRAY_LEN(names);
    out->fields = arena_zalloc(t->arena, sizeof names / sizeof *names * sizeof *out->fields);
    for (int i = 0; i < out->n; i++)
        out->fields[i] = of_kind(KIND_ANY, names[i]);
    out->fields[1].subtype = SUBTYPE_UNRELIABLE;
    out->fields[1].element_of = out;
    tree_from(t, out, FROM_FUNCTION, mark);
}

// Parses the arguments of search(). Its rows are those of a view whose condition is search(TEXT).
// SQLite has no such function, so a printed tree fails to prepare, and gives no wrong rows.
static void read_search(struct typer *t, struct sql_relation *out)
{
    size_t at = t->at;
    bool keeps_views = t->keeps_views;

    typer_expect(t, "(");
    const struct jobtable *table = ddl_readable(t->ddl, typer_take_name(t));
    typer_expect(t, ",");
    struct sql_item text = sql_expression(t);
    struct sql_expr *node = tree_pop(t);
    sql_to_display(t, &text);
    typer_expect(t, ")");
    if (table == NULL || t->unparsed != NULL || t->rc < 0) {
        typer_give_up(t, "the columns of search are not known");
        return;
    }
    t->keeps_views = true;
    read_view(t, &(struct jobview){.name = "search", .sql = search_model(table, t->arena)}, at,
              out);
    t->keeps_views = keeps_views;
    if (out->from != NULL)
        out->from->select->parts[0]->where = sql_expr_new(t->arena, EXPR_CALL, "search", &node, 1);
}

static void read_named(struct typer *t, struct sql_relation *out)
{
    struct sql_cte *cte = NULL;
    size_t at = t->at;

    out->name = typer_take_name(t);
    if (typer_take(t, ".")) {
        at = t->at;
        out->name = typer_take_name(t);
    } else {
        cte = sql_with_find(t, out->name);
    }
    if (typer_is(t, "(")) {
        (strcasecmp(out->name, "search") == 0 ? read_search : read_function)(t, out);
        return;
    }
    const struct jobview *view = cte == NULL ? ddl_view(t->ddl, out->name) : NULL;
    const struct jobtable *table = tree_table(t, out->name);
    if (cte != NULL && cte->select == NULL)
        tree_refuse(t, "a recursive CTE");
    if (cte != NULL && cte->fields == NULL) {
        typer_give_up(t, arena_printf(t->arena, "%s is used before it is defined", cte->name));
    } else if (cte != NULL) {
        cte->recursive = true;
        if (++cte->n_uses > 1)
            tree_lose_hint(t);
        out->fields = cte->fields;
        out->n = cte->n;
        tree_end_select(t, cte->select);
        tree_from(t, out, FROM_SELECT, 0);
    } else if (table != NULL) {
        read_declared(t, table, out);
        tree_from(t, out, FROM_TABLE, 0);
    } else if (view != NULL) {
        read_view(t, view, at, out);
    } else {
        read_table(t, out->name, out);
        tree_from(t, out, FROM_TABLE, 0);
    }
    if (t->tokens[at].replacement != NULL && !typer_is(t, "as") && !sql_is_alias(typer_peek(t, 0)))
        t->tokens[at].after = arena_printf(t->arena, "as %s", db_quoted(out->name, t->arena));
}

// --- FROM ---

static void from_list(struct typer *t, struct sql_scope *s);

static int field_of(const struct sql_relation *r, const char *name)
{
    for (int i = 0; i < r->n; i++)
        if (strcasecmp(r->fields[i].name, name) == 0)
            return i;
    return -1;
}

// Handles a USING or NATURAL join on column `name`: rejects it if the two sides' types differ.
static void merge(struct typer *t, struct sql_scope *s, const char *name)
{
    struct sql_relation *last = &s->relations[s->n - 1];
    int mine = field_of(last, name);

    if (mine >= 64)
        tree_refuse(t, "using with a column after a table's 64th");
    for (int i = 0; i < s->n - 1 && mine >= 0 && mine < 64; i++) {
        int other = field_of(&s->relations[i], name);
        if (other < 0)
            continue;
        last->merged |= UINT64_C(1) << mine;
        tree_using(t, &s->relations[i].fields[other], &last->fields[mine]);
        struct sql_item a = last->fields[mine], b = s->relations[i].fields[other];
        a.to = a.from, b.to = b.from; // USING has no place for a conversion
        sql_remove_affinities(t, (struct sql_item *[]){&a, &b}, 2, COERCE_EQUAL);
        if (!sql_check_using(t, &last->fields[mine], &s->relations[i].fields[other]))
            typer_reject(t, "column %s has a different type in %s than in %s: join them with ON",
                         name, last->name, s->relations[i].name);
        return;
    }
}

static void condition(struct typer *t, struct sql_scope *s, bool natural)
{
    struct sql_relation *last = &s->relations[s->n - 1];

    for (int i = 0; natural && i < last->n; i++)
        merge(t, s, last->fields[i].name);
    if (typer_take(t, "on")) {
        sql_condition(t);
        tree_on(t);
    }
    if (!typer_take(t, "using"))
        return;
    typer_expect(t, "(");
    do
        merge(t, s, typer_take_name(t));
    while (typer_take(t, ","));
    typer_expect(t, ")");
}

static void relation(struct typer *t, struct sql_scope *s, bool natural)
{
    struct sql_relation *out = &s->relations[s->n];

    if (s->n == RELATIONS_MAX) {
        typer_give_up(t, "it joins too many tables");
        return;
    }
    *out = (struct sql_relation){.name = ""};
    if (typer_is(t, "(") && !begins_select(typer_peek(t, 1))) {
        if (s->n > 0)
            tree_refuse(t, "a join in parentheses after another table");
        t->at++;
        from_list(t, s);
        typer_expect(t, ")");
        condition(t, s, natural);
        return;
    }
    if (typer_take(t, "(")) {
        struct sql_results r;
        t->scope = s->outer;
        r = sql_select(t, NULL);
        t->scope = s;
        typer_expect(t, ")");
        sql_keep_names(t, &r);
        out->fields = as_fields(t, &r);
        out->n = r.n;
        tree_from(t, out, FROM_SELECT, 0);
    } else {
        read_named(t, out);
    }
    const char *alias_name = alias(t);
    out->name = alias_name != NULL ? alias_name : out->name;
    if (out->from != NULL && alias_name != NULL)
        out->from->label = alias_name;
    if (typer_is(t, "indexed") || typer_is(t, "not"))
        tree_lose_hint(t);
    if (typer_take(t, "indexed"))
        t->at += 2;
    else if (typer_take(t, "not"))
        t->at++;
    s->n++;
    condition(t, s, natural);
}

static void from_list(struct typer *t, struct sql_scope *s)
{
    bool more = true, natural = false;

    for (size_t keyword = 0; more && typer_peek(t, 0).kind != SQL_END;) {
        int first = s->n;
        relation(t, s, natural);
        if (natural)
            sql_natural_as_using(t, s, first, keyword);
        more = typer_take(t, ",");
        keyword = t->at;
        natural = typer_take(t, "natural");
        s->join = typer_take(t, "left") ? JOIN_LEFT : JOIN_INNER;
        if (typer_take(t, "right"))
            s->join = s->join == JOIN_LEFT ? JOIN_FULL : JOIN_RIGHT;
        if (typer_take(t, "full"))
            s->join = JOIN_FULL;
        (void)typer_take(t, "outer");
        (void)typer_take(t, "inner");
        s->cross = typer_take(t, "cross");
        more = typer_take(t, "join") || more;
    }
}

// --- names ---

static bool find_in(const struct sql_scope *s, const char *table, const char *name,
                    struct sql_item *out)
{
    for (int i = 0; i < s->n; i++) {
        int k;
        if (table != NULL && strcasecmp(s->relations[i].name, table) != 0)
            continue;
        k = field_of(&s->relations[i], name);
        if (k >= 0) {
            *out = s->relations[i].fields[k];
            out->relation = &s->relations[i];
            out->position = k;
            return true;
        }
    }
    return false;
}

static bool find_result(const struct sql_scope *s, const char *name, struct sql_item *out)
{
    for (int i = 0; i < s->n_results; i++)
        if (s->results[i].name != NULL && strcasecmp(s->results[i].name, name) == 0) {
            *out = s->results[i];
            return true;
        }
    return false;
}

bool sql_find(struct typer *t, const char *table, const char *name, struct sql_item *out)
{
    for (struct sql_scope *s = t->scope; s != NULL; s = s->outer)
        if ((s->results_first && table == NULL && find_result(s, name, out)) ||
            find_in(s, table, name, out) || (table == NULL && find_result(s, name, out)))
            return true;
    *out = of_kind(KIND_INTEGER, name);
    return t->scope != NULL && (strcasecmp(name, "rowid") == 0 || strcasecmp(name, "oid") == 0 ||
                                strcasecmp(name, "_rowid_") == 0 || t->untyped);
}

// --- one SELECT ---

// Returns the index of this SELECT's FROM, searching from the current token; t->n if it has none.
static size_t find_from(const struct typer *t)
{
    static const char *const ends[] = {"where", "group",     "having", "window", "order",
                                       "limit", "intersect", "except", "union"};
    int depth = 0;

    for (size_t i = t->at; i < t->n && depth >= 0; i++) {
        struct sql_token x = t->tokens[i].t;
        depth += sql_is_punct(x, '(') - sql_is_punct(x, ')');
        if (depth != 0)
            continue;
        for (size_t k = 0; k < ARRAY_LEN(ends); k++)
            if (sql_is(x, ends[k]))
                return t->n;
        if (sql_is(x, "from") && !sql_is(t->tokens[i - 1].t, "distinct"))
            return i;
    }
    return t->n;
}

struct columns {
    struct sql_item *items;
    int n, cap;
};

static void add_column(struct typer *t, struct columns *c, struct sql_item x)
{
    if (c->n == c->cap) {
        int cap = c->cap ? 2 * c->cap : 8;
        struct sql_item *grown = arena_zalloc(t->arena, (size_t)cap * sizeof *grown);
        if (c->n > 0)
            memcpy(grown, c->items, (size_t)c->n * sizeof *grown);
        c->items = grown;
        c->cap = cap;
    }
    c->items[c->n++] = x;
}

// Appends field `k` of relation `i` to the list that stands for `*`.
static void list_field(const struct sql_scope *s, int i, int k, struct buf *list)
{
    const struct sql_relation *r = &s->relations[i];
    bool qualify = r->name[0] != '\0';

    for (int later = i + 1; later < s->n; later++) { // a USING column may come from either side
        int same = field_of(&s->relations[later], r->fields[k].name);
        if (same >= 0 && same < 64 && (s->relations[later].merged >> same & 1) != 0)
            qualify = false;
    }
    buf_append_str(list, list->n > 0 ? ", " : "");
    if (qualify) {
        sql_append_name(list, r->name);
        buf_append_byte(list, '.');
    }
    sql_append_name(list, r->fields[k].name);
}

// Adds the columns of `*` or `table.*`, which has just been parsed. If that omits hidden columns,
// it is replaced by a list.
static void add_all(struct typer *t, struct columns *c, const char *table)
{
    struct buf list = BUF_EMPTY;
    bool omitted = false;

    for (int i = 0; i < t->scope->n; i++) {
        const struct sql_relation *r = &t->scope->relations[i];
        if (table != NULL && strcasecmp(r->name, table) != 0)
            continue;
        for (int k = 0; k < r->n; k++) {
            struct sql_item x = r->fields[k];
            x.from = x.to = 0;
            if (table == NULL && k < 64 && (r->merged >> k & 1) != 0)
                continue;
            if (sql_is_hidden(r, k)) {
                omitted = true;
                continue;
            }
            list_field(t->scope, i, k, &list);
            tree_result(t, &x, true);
            add_column(t, c, x);
        }
    }
    if (omitted) {
        t->tokens[t->at - 1].replacement = arena_strdup(t->arena, buf_cstr(&list));
        t->tokens[t->at - 1].star = table != NULL ? 3 : 1;
        if (table != NULL)
            t->tokens[t->at - 2].replacement = t->tokens[t->at - 3].replacement = "";
        t->expanded = true;
    }
    buf_deinit(&list);
}

static void result_column(struct typer *t, struct columns *c)
{
    if (typer_take(t, "*")) {
        add_all(t, c, NULL);
        return;
    }
    if (sql_is_punct(typer_peek(t, 1), '.') && sql_is_punct(typer_peek(t, 2), '*')) {
        const char *table = typer_take_name(t);
        t->at += 2;
        add_all(t, c, table);
        return;
    }
    struct sql_item x = sql_expression(t);
    const char *alias_name = alias(t);
    if (alias_name != NULL)
        x.name = alias_name;
    else if (x.name == NULL)
        x.name = (const char *)arena_copy(t->arena, typer_text(t, &x)).p;
    x.aliased = alias_name != NULL;
    tree_result(t, &x, false);
    add_column(t, c, x);
}

// Parses WHERE or HAVING, if it is there. Returns its node if a tree is recorded.
static struct sql_expr *filter(struct typer *t, const char *keyword)
{
    if (!typer_take(t, keyword))
        return NULL;
    sql_condition(t);
    return tree_pop(t);
}

static void clauses(struct typer *t, size_t after_windows, bool distinct)
{
    struct sql_expr *where = filter(t, "where"), *having;

    if (typer_take(t, "group")) {
        typer_expect(t, "by");
        do {
            struct sql_item term = sql_expression(t);
            tree_group_term(t, &term);
            sql_inferred_group(t, &term);
        } while (typer_take(t, ","));
    }
    having = filter(t, "having");
    if (t->tree != NULL) {
        t->scope->core->distinct = distinct;
        t->scope->core->where = where;
        t->scope->core->having = having;
    }
    if (after_windows > 0 && typer_is(t, "window"))
        t->at = after_windows;
}

static struct columns select_one(struct typer *t)
{
    struct columns c = {0};
    size_t from, columns, after_windows, after_from = 0;
    bool distinct = typer_take(t, "distinct");

    if (!distinct)
        (void)typer_take(t, "all");
    from = find_from(t);
    columns = t->at;
    if (from < t->n) {
        t->at = from + 1;
        from_list(t, t->scope);
        after_from = t->at;
        t->at = columns;
    }
    after_windows = sql_named_windows(t);
    do
        result_column(t, &c);
    while (typer_take(t, ","));
    for (int i = 0; i < c.n && distinct; i++)
        sql_inferred_distinct(t, &c.items[i]);
    if (from < t->n && t->at != from)
        typer_give_up(t, "FROM was expected elsewhere");
    if (from < t->n)
        t->at = after_from;
    t->scope->results = c.items;
    t->scope->n_results = c.n;
    clauses(t, after_windows, distinct);
    return c;
}

static struct columns values_row(struct typer *t)
{
    struct columns c = {0};

    typer_expect(t, "(");
    do {
        struct sql_item x = sql_expression(t);
        x.name = arena_printf(t->arena, "column%d", c.n + 1);
        tree_result(t, &x, false);
        add_column(t, &c, x);
    } while (typer_take(t, ","));
    typer_expect(t, ")");
    return c;
}

// --- WITH ---

static void name_fields(struct typer *t, struct sql_cte *c, const struct sql_results *r)
{
    c->fields = as_fields(t, r);
    c->n = r->n;
    for (int i = 0; i < c->n && i < c->n_names; i++)
        c->fields[i].name = c->names[i].name;
}

static void check_recursive(struct typer *t, const struct sql_cte *c, int i,
                            const struct sql_item *first, struct sql_item common)
{
    if (c->recursive && sql_is_typed(&common) &&
        (first->kind != common.kind || (common.kind != KIND_WIDE && first->scale != common.scale)))
        typer_reject(t, "%s of %s starts as %s but continues as %s: start with cast(... as %s)",
                     c->fields[i].name, c->name, sql_kind_name(first), sql_kind_name(&common),
                     sql_column_of(t, &common)->type_text);
}

void sql_cte_definition(struct typer *t, struct sql_cte *c)
{
    struct columns names = {0};

    if (typer_take(t, "(")) {
        do
            add_column(t, &names, of_kind(KIND_ANY, typer_take_name(t)));
        while (typer_take(t, ","));
        typer_expect(t, ")");
    }
    typer_expect(t, "as");
    if (typer_is(t, "materialized"))
        tree_lose_hint(t);
    (void)typer_take(t, "not");
    (void)typer_take(t, "materialized");
    typer_expect(t, "(");
    c->names = names.items;
    c->n_names = names.n;
    struct sql_results r = sql_select(t, c);
    typer_expect(t, ")");
    tree_cte(t, c);
    if (names.n == 0)
        sql_keep_names(t, &r);
    name_fields(t, c, &r);
}

// --- compound SELECT ---

static void add_part(struct typer *t, struct sql_results *r, struct columns c)
{
    struct sql_item **grown =
        arena_alloc(t->arena, (size_t)(r->n_parts + 1) * sizeof(struct sql_item *));

    if (r->n_parts > 0)
        memcpy(grown, r->parts, (size_t)r->n_parts * sizeof *grown);
    if (r->n_parts == 0) {
        r->n = c.n;
        r->fields = c.items;
    } else if (c.n != r->n) {
        typer_give_up(t, "its SELECTs have different numbers of columns");
    }
    grown[r->n_parts++] = c.items;
    r->parts = grown;
}

void sql_convert_result(struct typer *t, struct sql_results *r, int i, struct sql_item to,
                        enum sql_coercion how)
{
    for (int k = 0; k < r->n_parts && t->unparsed == NULL; k++)
        sql_convert(t, &r->parts[k][i], to, how);
}

// Converts each column of a compound SELECT to the common type of its parts.
static void unify_columns(struct typer *t, struct sql_results *r, const struct sql_cte *self)
{
    struct sql_item *fields;

    if (r->n_parts < 2 || t->unparsed != NULL || t->rc < 0)
        return;
    fields = arena_zalloc(t->arena, (size_t)(r->n + 1) * sizeof *fields);
    for (int i = 0; i < r->n; i++) {
        struct sql_item common = r->parts[0][i];
        for (int k = 1; k < r->n_parts; k++)
            common = sql_common(t, common, r->parts[k][i], COERCE_MIX);
        if (self != NULL)
            check_recursive(t, self, i, &r->parts[0][i], common);
        common.name = r->parts[0][i].name;
        sql_inferred_compound(t, r, i, common);
        fields[i] = common;
    }
    r->fields = fields;
}

// Parses ORDER BY. After a UNION, its terms must match result columns exactly as written.
static void order(struct typer *t, const struct sql_results *r)
{
    int depth = 0;

    typer_expect(t, "by");
    t->scope->results_first = t->tree == NULL; // tree_order_term applies SQLite's exact rule
    if (r->n_parts == 1) {
        (void)sql_terms(t, r, NULL);
        return;
    }
    if (t->tree != NULL) {
        tree_compound_order(t, r);
        return;
    }
    while (typer_peek(t, 0).kind != SQL_END && (depth > 0 || !typer_is(t, ")")) &&
           !typer_is(t, "limit")) {
        struct sql_token before = t->tokens[t->at - 1].t, after = typer_peek(t, 1);
        struct sql_item term = {.from = t->at, .to = t->at + 1};
        if (depth == 0 && (sql_is(before, "by") || sql_is_punct(before, ',')) &&
            (after.kind != SQL_PUNCT || sql_is_punct(after, ',') || sql_is_punct(after, ')')))
            sql_inferred_order(t, &term, r);
        depth += typer_is(t, "(") - typer_is(t, ")");
        t->at++;
    }
}

static void values(struct typer *t, struct sql_results *r, enum sql_set_op op)
{
    add_part(t, r, values_row(t));
    while (typer_take(t, ",")) {
        if (op == SET_INTERSECT)
            tree_refuse(t, "intersect with several rows of values");
        tree_begin_core(t, op);
        add_part(t, r, values_row(t));
    }
}

static void limit(struct typer *t)
{
    struct sql_select *s = t->scope->select;
    bool is_offset = false;

    do {
        struct sql_item count = sql_expression(t);
        if (count.kind == KIND_DECIMAL || count.kind == KIND_WIDE)
            sql_number(t, &count);
        if (s != NULL && is_offset) {
            s->offset = tree_pop(t);
        } else if (s != NULL) { // in LIMIT a, b the first number is the offset
            s->offset = s->limit;
            s->limit = tree_pop(t);
        }
        is_offset = typer_take(t, "offset");
    } while (is_offset || typer_take(t, ","));
}

static void parts(struct typer *t, struct sql_results *r, struct sql_cte *self)
{
    struct sql_scope *outer = t->scope->outer;
    struct sql_select *select = t->scope->select;
    enum sql_set_op op = SET_UNION_ALL;
    bool is_operand_of_in = t->at >= 2 && t->at <= t->n && sql_is(t->tokens[t->at - 2].t, "in");

    do {
        *t->scope = (struct sql_scope){.outer = outer, .select = select};
        r->compares_rows |= op != SET_UNION_ALL && !(op == SET_UNION && is_operand_of_in);
        tree_begin_core(t, op);
        if (typer_take(t, "values")) {
            values(t, r, op);
        } else {
            typer_expect(t, "select");
            add_part(t, r, select_one(t));
        }
        if (self != NULL && self->fields == NULL) {
            name_fields(t, self, r);
            self->recursive = false;
            tree_cte_anchor(t, self);
        }
        if (typer_take(t, "union"))
            op = typer_take(t, "all") ? SET_UNION_ALL : SET_UNION;
        else if (typer_take(t, "intersect"))
            op = SET_INTERSECT;
        else if (typer_take(t, "except"))
            op = SET_EXCEPT;
        else
            break;
    } while (typer_peek(t, 0).kind != SQL_END);
}

struct sql_results sql_select(struct typer *t, struct sql_cte *self)
{
    struct sql_scope *scope = arena_zalloc(t->arena, sizeof *scope);
    struct sql_cte *ctes = t->ctes;
    struct sql_results r = {0};

    if (++t->depth > 100)
        typer_give_up(t, "it is nested too deeply");
    scope->outer = t->scope;
    t->scope = scope;
    tree_begin_select(t);
    if (typer_take(t, "with")) {
        (void)typer_take(t, "recursive");
        sql_with_parse(t);
    }
    if (typer_is(t, "("))
        typer_give_up(t, "a SELECT cannot begin with a parenthesis");
    if (!sql_scan_write(t, from_list))
        parts(t, &r, self);
    unify_columns(t, &r, self);
    if (typer_take(t, "order"))
        order(t, &r);
    if (typer_take(t, "limit"))
        limit(t);
    tree_end_select(t, scope->select);
    t->scope = scope->outer;
    t->ctes = ctes;
    t->depth--;
    return r;
}
