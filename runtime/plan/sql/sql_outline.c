// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/sql/sql_outline.h"

#include <strings.h>

#include "runtime/base/array.h"
#include "runtime/base/heap.h"
#include "runtime/base/sql_text.h"

// The statement, or what is inside one pair of parentheses.
struct level {
    enum sql_clause clause;
    bool has_select;
    int n_commas;
    size_t first_use, first_cte; // the first of each that belong to the level
    bool is_search;              // the arguments of search(), whose use precedes `first_use`
};

// What a name is if it comes next.
enum expected { NO_TABLE, FROM_ITEM, IN_OPERAND, WRITTEN_TABLE, CTE_NAME };

struct outliner {
    struct sql_lexer lexer;
    struct sql_token token, before;
    enum expected expected;
    struct level level;
    struct level *outer;
    size_t n_outer, cap_outer;
    const char **ctes;
    size_t n_ctes, cap_ctes;
    struct buf uses; // struct sql_table_use
    struct arena *arena;
    struct sql_outline out;
};

static size_t count_uses(const struct buf *uses)
{
    return uses->n / sizeof(struct sql_table_use);
}

static struct sql_tables move_uses(struct buf *uses, bool is_all, struct arena *a)
{
    struct sql_tables t = {arena_alloc(a, uses->n + 1), (int)count_uses(uses), is_all};

    if (uses->n > 0)
        memcpy(t.uses, uses->p, uses->n);
    buf_deinit(uses);
    return t;
}

// --- tokens ---

static struct sql_token look_ahead(const struct outliner *o, int n)
{
    struct sql_lexer l = o->lexer;
    struct sql_token t = o->token;

    while (n-- > 0)
        t = sql_next(&l);
    return t;
}

static void advance(struct outliner *o)
{
    o->before = o->token;
    o->token = sql_next(&o->lexer);
}

static bool advance_to(struct outliner *o, const char *words)
{
    bool is_next = sql_is_any(look_ahead(o, 1), words);

    if (is_next)
        advance(o);
    return is_next;
}

// Returns the text from `start` to the end of the current token.
static struct bytes text_since(const struct outliner *o, const uint8_t *start)
{
    return bytes_of(start, (size_t)(o->lexer.p - start));
}

// --- tables ---

static void read_alias(struct outliner *o, struct sql_table_use *use)
{
    if (advance_to(o, "as") || sql_is_alias(look_ahead(o, 1))) {
        advance(o);
        use->alias = sql_name(o->token, o->arena);
    }
}

static void begin_level(struct outliner *o)
{
    ARRAY_PUSH(o->outer, o->n_outer, o->cap_outer, o->level);
    o->level = (struct level){.first_use = count_uses(&o->uses), .first_cte = o->n_ctes};
}

// Lists a call of search(), and enters its parentheses.
static void begin_search(struct outliner *o)
{
    struct sql_token table = look_ahead(o, 2), comma = look_ahead(o, 3);
    struct sql_table_use use = {
        .name = "", .name_text = o->token.text, .text = o->token.text, .is_search = true};

    if (table.kind == SQL_STRING && sql_is_punct(comma, ',')) {
        use.name = sql_name(table, o->arena);
        use.search_text.p = comma.text.p + 1;
    }
    buf_append(&o->uses, &use, sizeof use);
    advance(o);
    begin_level(o);
    o->level.is_search = true;
}

// Completes the use at the closing parenthesis.
static void end_search(struct outliner *o)
{
    struct sql_table_use *use = (struct sql_table_use *)(void *)o->uses.p + o->level.first_use - 1;

    if (use->search_text.p != NULL && o->level.n_commas == 1)
        use->search_text.n = (size_t)(o->token.text.p - use->search_text.p);
    read_alias(o, use);
    use->text = text_since(o, use->text.p);
}

static void add_use(struct outliner *o, enum expected place)
{
    const uint8_t *start = o->token.text.p;
    struct sql_table_use use = {.has_schema = advance_to(o, "."),
                                .follows_in = place == IN_OPERAND};

    if (use.has_schema)
        advance(o);
    // A table-valued function is not listed. SQLite takes x IN t() for x IN t.
    if (place != WRITTEN_TABLE && sql_is_punct(look_ahead(o, 1), '(') &&
        !sql_is_punct(look_ahead(o, 2), ')')) {
        if (place == FROM_ITEM && !use.has_schema && sql_is(o->token, "search"))
            begin_search(o);
        return;
    }
    use.name = sql_name(o->token, o->arena);
    use.name_text = text_since(o, start);
    if (place == FROM_ITEM)
        read_alias(o, &use);
    use.text = text_since(o, start);
    buf_append(&o->uses, &use, sizeof use);
}

// Resolves names to the level's CTEs. That waits for its end, because a CTE may name a later one.
static void end_level(struct outliner *o)
{
    struct sql_table_use *uses = (void *)o->uses.p;

    for (; o->n_ctes > o->level.first_cte; o->n_ctes--)
        for (size_t i = o->level.first_use; i < count_uses(&o->uses); i++)
            uses[i].is_shadowed |= !uses[i].has_schema && !uses[i].is_search &&
                                   strcasecmp(uses[i].name, o->ctes[o->n_ctes - 1]) == 0;
}

// --- clauses ---

// Tests whether CTEs follow the current token, WITH, which may also be a table or an operand.
static bool begins_ctes(const struct outliner *o)
{
    struct sql_token name = look_ahead(o, 1);

    if (o->level.has_select ||
        (o->n_outer > 0 ? !sql_is_punct(o->before, '(') : o->level.clause != CLAUSE_OTHER))
        return false;
    if (sql_is(name, "recursive") || sql_is(look_ahead(o, 2), "as"))
        return name.kind != SQL_PUNCT;
    return sql_is_punct(look_ahead(o, 2), '(') && name.kind != SQL_PUNCT &&
           !sql_is_any(name, "in is not and or between like glob regexp match");
}

// Returns the clause that the current token begins, or N_CLAUSES. WITH, WINDOW and OFFSET can also
// be names.
static enum sql_clause clause_begun(struct outliner *o)
{
    struct sql_token t = o->token;

    if (sql_is(t, "with") && begins_ctes(o))
        return CLAUSE_WITH;
    if (sql_is_any(t, "select values"))
        return CLAUSE_SELECT;
    if (sql_is(t, "from") && !sql_is(o->before, "distinct"))
        return CLAUSE_FROM;
    if (sql_is(t, "where"))
        return CLAUSE_WHERE;
    if (sql_is(t, "order"))
        return CLAUSE_ORDER;
    if (sql_is(t, "limit"))
        return CLAUSE_LIMIT;
    if (sql_is(t, "offset") && o->level.clause == CLAUSE_LIMIT)
        return CLAUSE_OFFSET;
    if (sql_is_any(t, "group having set returning update into") ||
        (sql_is(t, "window") && sql_is(look_ahead(o, 2), "as")))
        return CLAUSE_OTHER;
    return N_CLAUSES;
}

static void begin_clause(struct outliner *o, enum sql_clause clause)
{
    bool writes = sql_is_any(o->token, "update into") && !sql_is(o->before, "do");

    if (clause == CLAUSE_SELECT)
        o->out.combines_rows |= o->level.has_select || o->n_outer > 0 || sql_is(o->token, "values");
    o->out.combines_rows |= clause == CLAUSE_OTHER || clause == CLAUSE_OFFSET;
    o->level.has_select |= clause == CLAUSE_SELECT;
    o->level.clause = clause;
    o->expected = writes                  ? WRITTEN_TABLE
                  : clause == CLAUSE_FROM ? FROM_ITEM
                  : clause == CLAUSE_WITH ? CTE_NAME
                                          : NO_TABLE;
    if (writes && advance_to(o, "or")) // update or ignore t
        advance(o);
    if (clause == CLAUSE_WITH || clause == CLAUSE_ORDER)
        (void)advance_to(o, "recursive by");
    if (o->n_outer > 0)
        return;
    for (int k = (int)clause; k < N_CLAUSES && clause != CLAUSE_OTHER; k++)
        o->out.clauses[k] = BYTES_LIT("");
    o->out.has_literal_limit |= clause == CLAUSE_LIMIT;
}

// Adds the text from `start` to the current token to the clause of the outermost select.
static void extend_clause(struct outliner *o, const uint8_t *start)
{
    enum sql_clause clause = o->n_outer > 0 ? o->outer[0].clause : o->level.clause;
    struct bytes *text = &o->out.clauses[clause];

    *text = text_since(o, text->n > 0 ? text->p : start);
    if (clause == CLAUSE_LIMIT && o->token.kind != SQL_NUMBER && !sql_is_any(o->token, "( )"))
        o->out.has_literal_limit = false;
}

// Handles a token that does not begin a clause.
static void continue_clause(struct outliner *o)
{
    struct sql_token t = o->token;
    enum expected expected = o->expected;
    bool is_comma = sql_is_punct(t, ',');

    o->expected = NO_TABLE;
    o->level.n_commas += is_comma;
    if (sql_is_punct(t, '(')) {
        begin_level(o);
        if (expected == FROM_ITEM) { // a join in parentheses, unless a select follows
            o->level.clause = CLAUSE_FROM;
            o->expected = FROM_ITEM;
        }
    } else if (sql_is_punct(t, ')') && o->n_outer == 0) {
        o->out.tables.is_all = true;
    } else if (sql_is_punct(t, ')')) {
        if (o->level.is_search)
            end_search(o);
        end_level(o);
        o->level = o->outer[--o->n_outer];
    } else if (sql_is_any(t, ": @")) { // a parameter may be named like a keyword
        advance(o);
    } else if (sql_is(t, "join") || (is_comma && o->level.clause == CLAUSE_FROM)) {
        o->expected = FROM_ITEM;
    } else if (is_comma && o->level.clause == CLAUSE_WITH) {
        o->expected = CTE_NAME;
    } else if (sql_is(t, "in")) {
        o->expected = IN_OPERAND;
    } else if (expected == CTE_NAME) {
        const char *name = sql_name(t, o->arena);
        ARRAY_PUSH(o->ctes, o->n_ctes, o->cap_ctes, name);
    } else if (expected != NO_TABLE && t.kind != SQL_PUNCT) {
        add_use(o, expected);
    } else {
        o->out.combines_rows |= sql_is_any(t, "distinct over");
    }
}

static void read_token(struct outliner *o)
{
    const uint8_t *start = o->token.text.p;
    enum sql_clause clause = o->token.kind == SQL_WORD ? clause_begun(o) : N_CLAUSES;

    if (clause != N_CLAUSES) {
        begin_clause(o, clause);
    } else if (sql_is_punct(o->token, ',') && o->level.clause == CLAUSE_LIMIT) {
        begin_clause(o, CLAUSE_LIMIT); // LIMIT offset, count
        o->out.combines_rows = true;
    } else if (!sql_is_punct(o->token, ';')) {
        continue_clause(o);
        extend_clause(o, start);
    }
}

struct sql_outline sql_outline(struct bytes sql, struct arena *a)
{
    struct outliner o = {.arena = a};

    for (int k = 0; k < N_CLAUSES; k++)
        o.out.clauses[k] = BYTES_LIT("");
    sql_lexer_init(&o.lexer, sql);
    for (advance(&o); sql_is_any(o.token, "; explain query plan"); advance(&o))
        o.out.combines_rows = true;
    o.out.has_with = sql_is(o.token, "with");
    int n_keywords = o.out.has_with ? 1 + sql_is(look_ahead(&o, 1), "recursive") : 0;
    o.out.start = look_ahead(&o, n_keywords).text.p;
    for (; o.token.kind != SQL_END && o.token.kind != SQL_BAD; advance(&o))
        read_token(&o);
    end_level(&o);
    o.out.tables =
        move_uses(&o.uses, o.out.tables.is_all || o.token.kind == SQL_BAD || o.n_outer > 0, a);
    heap_free(o.outer);
    heap_free(o.ctes);
    return o.out;
}

// --- through views ---

struct view_walk {
    sql_view_cb view;
    const void *ctx;
    struct arena *arena;
    struct buf uses; // struct sql_table_use
    bool is_all;
};

static bool is_listed(const struct view_walk *w, const struct sql_table_use *use)
{
    const struct sql_table_use *uses = (const void *)w->uses.p;

    for (size_t i = 0; i < count_uses(&w->uses); i++)
        if (uses[i].is_shadowed <= use->is_shadowed && strcasecmp(uses[i].name, use->name) == 0)
            return true;
    return false;
}

static void walk_views(struct view_walk *w, struct bytes sql, bool is_shadowed)
{
    struct sql_tables t = sql_outline(sql, w->arena).tables;

    w->is_all |= t.is_all;
    for (struct sql_table_use *use = t.uses; use < t.uses + t.n; use++) {
        const char *select = w->view != NULL ? w->view(w->ctx, use->name) : NULL;

        use->is_shadowed |= is_shadowed;
        bool is_new_view = select != NULL && !is_listed(w, use);
        buf_append(&w->uses, use, sizeof *use);
        if (is_new_view)
            walk_views(w, bytes_str(select), use->is_shadowed);
    }
}

struct sql_tables sql_tables_read(struct bytes sql, sql_view_cb view, const void *ctx,
                                  struct arena *a)
{
    struct view_walk w = {.view = view, .ctx = ctx, .arena = a};

    walk_views(&w, sql, false);
    return move_uses(&w.uses, w.is_all, a);
}

bool sql_tables_include(const struct sql_tables *t, const char *name)
{
    for (int i = 0; i < t->n; i++)
        if (!t->uses[i].is_shadowed && strcasecmp(t->uses[i].name, name) == 0)
            return true;
    return t->is_all;
}

const char *sql_tables_resolve(const struct sql_tables *t, const char *alias)
{
    for (const struct sql_table_use *use = t->uses; use < t->uses + t->n; use++)
        if (!use->is_shadowed && use->alias != NULL && strcasecmp(use->alias, alias) == 0)
            return use->name;
    return strncmp(alias, "main.", 5) == 0 ? alias + 5 : alias;
}
