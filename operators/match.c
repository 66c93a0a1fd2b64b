// SPDX-License-Identifier: Apache-2.0
//
// match "type" {...}: the projection verb. The expression's text picks a case: a list of row
// actions, done in order, or a function, whose values go on down the chain. A type that no case
// names goes to `_`, or is skipped and counted. A record without a type, or with one that is not
// text, is such a type too.
//
// Every action is prepared once, at load: a column that its table does not have is a load error. A
// failing action is the record's error and names the line of the action; the rows of the actions
// before it are undone with the record.
#include "operators/support/calls.h"
#include "operators/support/cells.h"
#include "runtime/base/heap.h"

#include <stdlib.h>

struct match_action {
    const struct plan_action *plan;
    struct table_action *prepared;
};

struct match_case {
    struct bytes type;
    const struct plan_case *plan;
    struct match_action *actions;
    bool has_seen_fields; // unseen_fields_note needs no further records
};

struct match {
    struct operator op;
    struct match_case *cases; // the cases, sorted by the text that they match
    int n_cases;
    struct match_case *other; // the case `_`, or NULL
};

static int case_cmp(const void *a, const void *b)
{
    return bytes_cmp(((const struct match_case *)a)->type, ((const struct match_case *)b)->type);
}

// "jobs/a.lua:19 (orders:add)"
static int action_wrap(struct operator *o, const struct plan_action *a, int rc, struct err *e)
{
    const struct plan *p = run_plan(o->run);

    return err_wrap(e, rc, "%s:%d (%s:%s)", p->file, a->line, p->tables[a->table].name,
                    table_verb_name(a->verb));
}

// The names of the key's columns: as written, or the primary key for a key without names.
static int action_key_names(struct operator *o, const struct plan_action *a, struct bytes *names,
                            struct err *e)
{
    struct tables *t = run_tables(o->run);
    const char *const *primary;
    int n;

    for (int i = 0; i < a->n_key; i++)
        names[i] = a->key[i].name;
    if (a->n_key == 0 || !bytes_is_null(a->key[0].name))
        return 0;
    n = t->ops->primary_key(t, a->table, &primary);
    if (n < 0)
        return err_set(e, n, "the primary key is not known");
    if (n != a->n_key)
        return err_set(e, LEAT_EINVAL,
                       "the primary key has %d columns: give them by name, as in {%s = ...}", n,
                       n > 0 ? primary[0] : "column");
    for (int i = 0; i < n; i++)
        names[i] = bytes_str(primary[i]);
    return 0;
}

static int action_prepare(struct operator *o, const struct plan_action *a,
                          struct table_action **out, struct err *e)
{
    struct tables *t = run_tables(o->run);
    struct bytes *keys = heap_zalloc((size_t)(a->n_key + 1) * sizeof(*keys));
    struct bytes *columns = heap_zalloc((size_t)(a->n_cells + 1) * sizeof(*columns));
    struct table_shape shape = {.table = a->table,
                                .verb = a->verb,
                                .key_columns = keys,
                                .n_key = a->n_key,
                                .columns = columns,
                                .n_cells = a->n_cells};
    int rc = action_key_names(o, a, keys, e);

    for (int i = 0; i < a->n_cells; i++)
        columns[i] = a->cells[i].name;
    if (rc == 0)
        rc = t->ops->prepare(t, &shape, out, e);
    heap_free(keys);
    heap_free(columns);
    return rc < 0 ? action_wrap(o, a, rc, e) : 0;
}

static int case_open(struct operator *o, struct match_case *c, struct err *e)
{
    c->actions = heap_zalloc((size_t)(c->plan->n_actions + 1) * sizeof(*c->actions));
    for (int i = 0; i < c->plan->n_actions; i++) {
        int rc;

        c->actions[i].plan = &c->plan->actions[i];
        rc = action_prepare(o, c->actions[i].plan, &c->actions[i].prepared, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static int match_open(struct operator *o, struct err *e)
{
    struct match *m = (struct match *)o;
    int n = o->node->match.n;

    m->cases = heap_zalloc((size_t)(n + 1) * sizeof(*m->cases));
    m->n_cases = n;
    for (int i = 0; i < n; i++) {
        m->cases[i].plan = &o->node->match.cases[i];
        m->cases[i].type = m->cases[i].plan->type;
    }
    // `_` has no type and sorts first: no bytes come before any bytes.
    qsort(m->cases, (size_t)n, sizeof(*m->cases), case_cmp);
    for (int i = 0; i < n; i++) {
        int rc = case_open(o, &m->cases[i], e);

        if (rc < 0)
            return rc;
        if (bytes_is_null(m->cases[i].type))
            m->other = &m->cases[i];
    }
    return 0;
}

static struct match_case *case_find(struct match *m, const struct value *type)
{
    struct match_case want = {.type = type->s}, *c;

    if (type->type != VALUE_TEXT || bytes_is_null(type->s))
        return m->other;
    c = bsearch(&want, m->cases, (size_t)m->n_cases, sizeof(*m->cases), case_cmp);
    if (c != NULL && !bytes_is_null(c->type))
        return c;
    return m->other;
}

static int action_run(struct operator *o, const struct match_action *a, struct event *ev,
                      struct err *e)
{
    const struct plan_action *p = a->plan;
    struct tables *t = run_tables(o->run);
    struct arena *arena = run_arena(o->run);
    struct value *key = arena_alloc(arena, (size_t)(p->n_key + 1) * sizeof(*key));
    struct value *cells = arena_alloc(arena, (size_t)(p->n_cells + 1) * sizeof(*cells));
    int rc = key_cells_eval(o, p->key, p->n_key, ev, key, e);

    if (rc == 0)
        rc = cells_eval(o, p->cells, p->n_cells, ev, cells, e);
    if (rc == 0)
        rc = t->ops->run(a->prepared, key, cells, NULL, e);
    return rc < 0 ? action_wrap(o, p, rc, e) : 0;
}

static int match_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct match_case *c;
    struct value type;
    int rc = operator_eval(o, &o->node->match.on, ev, &type, e);

    (void)input;
    if (rc < 0)
        return rc;
    c = case_find((struct match *)o, &type);
    if (c == NULL) {
        run_skipped(o->run, o);
        return 0;
    }
    if (!c->has_seen_fields)
        c->has_seen_fields = !unseen_fields_note(o->run, o->node, c->plan, ev);
    if (c->plan->fn != NULL)
        return operator_call_and_emit(o, c->plan->fn, ev, e);
    for (int i = 0; i < c->plan->n_actions; i++) {
        rc = action_run(o, &c->actions[i], ev, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static void match_close(struct operator *o)
{
    struct match *m = (struct match *)o;

    for (int i = 0; i < m->n_cases; i++)
        heap_free(m->cases[i].actions);
    heap_free(m->cases);
}

static const struct operator_type operator_match = {
    .size = sizeof(struct match),
    .open = match_open,
    .process = match_process,
    .close = match_close,
};

// --- the word ---

static int check_actions(struct plan *p, const struct plan_node *n, const struct plan_case *c,
                         struct err *e)
{
    int rc = 0;

    for (int i = 0; i < c->n_actions && rc == 0; i++) {
        const struct plan_action *a = &c->actions[i];
        const struct type *row = plan_row_type(p, a->table);

        rc = plan_check_cells(p, n, row, a->cells, a->n_cells, e);
        if (rc == 0 && a->n_key > 0 && !bytes_is_null(a->key[0].name))
            rc = plan_check_cells(p, n, row, a->key, a->n_key, e);
    }
    return rc;
}

static int match_check_types(struct plan *p, const struct plan_node *n, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < n->match.n && rc == 0; i++)
        rc = check_actions(p, n, &n->match.cases[i], e);
    return rc;
}

static void add_action(struct buf *b, const struct plan *p, const struct plan_action *a)
{
    buf_printf(b, "%s:%s(", p->tables[a->table].name, table_verb_name(a->verb));
    fingerprint_names(b, a->key, a->n_key);
    fingerprint_names(b, a->cells, a->n_cells);
}

static void match_means(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    for (int i = 0; i < n->match.n; i++) {
        const struct plan_case *c = &n->match.cases[i];

        buf_printf(out, "case %.*s,", BYTES_FMT(c->type));
        for (int k = 0; k < c->n_actions; k++)
            add_action(out, p, &c->actions[k]);
    }
}

static void written_tables(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const char *before = "  writes ";

    for (int t = 0; t < p->n_tables; t++) {
        if (!plan_node_writes(n, t))
            continue;
        buf_printf(out, "%s%s", before, p->tables[t].name);
        before = ", ";
    }
}

static void match_details(const struct plan *p, const struct plan_node *n, struct buf *out)
{
    const char *before = "  Lua for ";

    buf_printf(out, "  %d type%s", n->match.n, n->match.n == 1 ? "" : "s");
    for (int i = 0; i < n->match.n; i++) {
        const struct plan_case *c = &n->match.cases[i];
        if (c->fn == NULL)
            continue;
        buf_printf(out, "%s%.*s", before,
                   BYTES_FMT(bytes_is_null(c->type) ? BYTES_LIT("_") : c->type));
        before = ", ";
    }
    written_tables(p, n, out);
}

static const struct setting action_settings[] = {
    {SETTING("verb", CHOICE, struct plan_action, verb), .flags = SETTING_DERIVED | SETTING_ALWAYS,
     .choices = table_verb_names},
    {SETTING("table", TABLE, struct plan_action, table), .flags = SETTING_DERIVED},
    {SETTING_ARRAY("key", COLUMNS, struct plan_action, key, n_key),
     .flags = SETTING_DERIVED | SETTING_ALWAYS},
    {SETTING_ARRAY("cells", COLUMNS, struct plan_action, cells, n_cells),
     .flags = SETTING_DERIVED | SETTING_ALWAYS},
    SETTING_LINE(struct plan_action),
    {0},
};

static const struct setting case_settings[] = {
    {SETTING("type", NAME, struct plan_case, type), .flags = SETTING_DERIVED | SETTING_ALWAYS},
    {SETTING("run", FN, struct plan_case, fn), .flags = SETTING_DERIVED},
    {SETTING_ARRAY("actions", LIST, struct plan_case, actions, n_actions),
     .flags = SETTING_DERIVED | SETTING_ALWAYS, .rows = action_settings,
     .element_size = sizeof(struct plan_action)},
    SETTING_LINE(struct plan_case),
    {0},
};

static void match_tables(struct declaring *d)
{
    static const unsigned modes[] = {
        [VERB_PUT] = TABLE_REPLACE, [VERB_DELETE] = TABLE_REPLACE | TABLE_DELETE};
    const struct plan_node *n = d->node;

    for (const struct plan_case *c = n->match.cases; c < n->match.cases + n->match.n; c++)
        for (int i = 0; i < c->n_actions; i++)
            declare_table(d, c->actions[i].table, TABLE_STORE | modes[c->actions[i].verb]);
}

static void match_fields(struct declaring *d)
{
    const struct plan_node *n = d->node;

    for (const struct plan_case *c = n->match.cases; c < n->match.cases + n->match.n; c++) {
        for (int i = 0; i < c->n_actions; i++) {
            const struct plan_action *a = &c->actions[i];
            const struct type *row = plan_row_type(d->plan, a->table);
            struct field_use use = {.role = ROLE_COLUMN, .table = a->table};

            declare_cells(d, use, row, a->key, a->n_key);
            use.overwrites = a->verb == VERB_PATCH || a->verb == VERB_PUT;
            declare_cells(d, use, row, a->cells, a->n_cells);
        }
    }
}

static const struct setting settings[] = {
    {SETTING("on", EXPR, struct plan_node, match.on),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_ALWAYS,
     .about = "The string that selects the case."},
    {SETTING_ARRAY("cases", LIST, struct plan_node, match.cases, match.n),
     .flags = SETTING_ARGUMENT | SETTING_REQUIRED | SETTING_BY_LUA | SETTING_OWN_HASH,
     .rows = case_settings, .element_size = sizeof(struct plan_case),
     .type = "table<string, leat.Case>",
     .about = "For each string, a table action, a list of actions or a function; `_` matches all "
              "other strings."},
    {0},
};

const struct word word_match = {
    .name = "match",
    .about = "Dispatches each record to the case for its type. A record without a case is skipped "
             "and counted.",
    .example = ":match \"type\" { Placed = totals:add(\"customer\", { amount = \"amount\" }) }",
    .settings = settings,
    .kind = NODE_MATCH,
    .traits = {.flags = TRAIT_IMMEDIATE},
    .effects = {.key = KEY_BY_FUNCTION, .order = ORDER_IGNORED, .deletions = DELETIONS_ENDED},
    .tables = match_tables,
    .fields = match_fields,
    .check_types = match_check_types,
    .fingerprint = match_means,
    .details = match_details,
    .runs = &operator_match,
};
