// SPDX-License-Identifier: Apache-2.0
//
// A topological sort of views by depth-first search. A view cannot be parsed before the views that
// it reads have their columns, so the references are found among its tokens.
#include <string.h>
#include <strings.h>

#include "projections/views/compile/view_compile.h"
#include "runtime/base/sql_text.h"

struct search {
    const struct view_source *views;
    int n;
    struct arena *arena;
    int *order, n_ordered;
    int *path, n_path; // the views that are being visited
    bool *done;
    struct err *e;
};

static bool ends_from(struct sql_token t)
{
    static const char *const words[] = {"select", "values", "with",  "where", "group",
                                        "having", "window", "order", "limit"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (sql_is(t, words[i]))
            return true;
    return false;
}

// Tests whether the name at `t` is followed by "[(columns)] AS (" or "AS [NOT] MATERIALIZED".
static bool defines_cte(const struct sql_token *t)
{
    t++;
    if (sql_is_punct(*t, '(')) {
        while (t->kind != SQL_END && !sql_is_punct(*t, ')'))
            t++;
        t += t->kind != SQL_END;
    }
    return sql_is(t[0], "as") &&
           (sql_is_punct(t[1], '(') || sql_is(t[1], "not") || sql_is(t[1], "materialized"));
}

// Returns the tokens, with one of kind SQL_END before and after them.
static const struct sql_token *tokens_of(struct arena *a, const char *sql)
{
    struct sql_token *tokens = arena_zalloc(a, (strlen(sql) + 3) * sizeof *tokens), *t = tokens + 1;
    struct sql_lexer l;

    sql_lexer_init(&l, bytes_str(sql));
    while ((*t = sql_next(&l)).kind != SQL_END && t->kind != SQL_BAD)
        t++;
    t->kind = SQL_END;
    return tokens + 1;
}

static int view_named(const struct search *s, struct sql_token t)
{
    const char *name = t.kind == SQL_PUNCT || t.kind == SQL_END ? "" : sql_name(t, s->arena);

    for (int i = 0; i < s->n; i++)
        if (strcasecmp(s->views[i].name, name) == 0)
            return i;
    return -1;
}

// Returns, for each view, whether `sql` reads it.
static bool *references_of(const struct search *s, const char *sql)
{
    bool *reads = arena_zalloc(s->arena, (size_t)s->n), table_next = false;
    bool *in_from = arena_zalloc(s->arena, strlen(sql) + 2); // by depth of parentheses
    int *hidden_from = arena_zalloc(s->arena, (size_t)s->n * sizeof(int)); // a CTE's depth, or 0
    int depth = 1;

    for (const struct sql_token *t = tokens_of(s->arena, sql); t->kind != SQL_END; t++) {
        bool qualified = table_next && sql_is_punct(t[1], '.') && t[2].kind != SQL_END;
        int view = view_named(s, qualified ? t[2] : t[0]);

        if (view >= 0 && table_next && (qualified || hidden_from[view] == 0))
            reads[view] = true;
        else if (view >= 0 && hidden_from[view] == 0 && defines_cte(t))
            hidden_from[view] = depth;
        if (sql_is_punct(*t, '(')) {
            in_from[++depth] = table_next = table_next && !sql_is(t[-1], "in");
            continue;
        }
        depth -= sql_is_punct(*t, ')') && depth > 1;
        for (int i = 0; i < s->n; i++)
            hidden_from[i] = hidden_from[i] > depth ? 0 : hidden_from[i];
        table_next = sql_is(*t, "from") && !sql_is(t[-1], "distinct");
        in_from[depth] = table_next || (in_from[depth] && !ends_from(*t));
        table_next |=
            sql_is(*t, "join") || sql_is(*t, "in") || (in_from[depth] && sql_is_punct(*t, ','));
    }
    return reads;
}

static int report_cycle(struct search *s, int from)
{
    const char *text = "";

    for (int i = from; i < s->n_path; i++)
        text = arena_printf(s->arena, "%s%s -> ", text, s->views[s->path[i]].name);
    s->order[0] = s->path[from];
    return err_set(s->e, LEAT_ELOAD, "depends on itself: %s%s", text, s->views[s->order[0]].name);
}

static int visit(struct search *s, int view)
{
    const bool *reads;
    int rc = 0;

    if (s->done[view])
        return 0;
    for (int i = 0; i < s->n_path; i++)
        if (s->path[i] == view)
            return report_cycle(s, i);
    s->path[s->n_path++] = view;
    reads = references_of(s, s->views[view].sql);
    for (int i = 0; i < s->n && rc == 0; i++)
        rc = reads[i] ? visit(s, i) : 0;
    if (rc < 0)
        return rc;
    s->n_path--;
    s->done[view] = true;
    s->order[s->n_ordered++] = view;
    return 0;
}

int view_order(const struct view_source *views, int n, struct arena *a, int *order, struct err *e)
{
    struct search s = {.views = views,
                       .n = n,
                       .arena = a,
                       .path = arena_zalloc(a, (size_t)(n + 1) * sizeof(int)),
                       .done = arena_zalloc(a, (size_t)n + 1),
                       .e = e};
    int rc = 0;

    s.order = order;
    for (int i = 0; i < n && rc == 0; i++)
        rc = visit(&s, i);
    return rc;
}
