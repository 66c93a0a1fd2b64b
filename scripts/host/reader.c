// SPDX-License-Identifier: Apache-2.0
//
// Copies what the prelude has written down into a struct plan. The prelude has checked what the job
// wrote, so only two things can fail here: memory, and SQL with characters that look like others.
//
// Every struct that may own a function is attached to the plan before it is filled: whatever is
// raised in between, plan_free finds it.
#include "runtime/base/unicode_confusables.h"
#include "runtime/plan/job_language_declarations.h"
#include "scripts/host/read_settings.h"

static void read_inputs(struct plan_loader *r, int t, struct plan_node *node)
{
    int n = read_list(r, t, "inputs");

    node->inputs = read_alloc(r, n, sizeof(*node->inputs));
    node->n_inputs = n;
    for (int i = 0; i < n; i++) {
        const char *port;
        (void)lua_rawgeti(r->L, -1, i + 1);
        port = read_text(r, lua_gettop(r->L), "port");
        node->inputs[i].node = (int)read_int(r, lua_gettop(r->L), "node", 0) - 1;
        node->inputs[i].port = (enum plan_port)read_choice(port, plan_port_names);
        lua_pop(r->L, 1);
    }
    read_list_end(r);
}

static void read_node(struct plan_loader *r, int t)
{
    const struct word *w = language_word(r->script->language, read_text(r, t, "word"));
    struct plan_node *node;
    int index;

    ASSERT(w != NULL);
    index = plan_add_node(r->plan, w, (int)read_int(r, t, "line", 0));
    node = &r->plan->nodes[index];
    node->name = read_text(r, t, "name");
    read_inputs(r, t, node);
    (void)lua_getfield(r->L, t, "settings");
    read_settings(r, lua_gettop(r->L), w->settings, plan_node_settings(node), node->line);
    lua_pop(r->L, 1);
}

static void read_nodes(struct plan_loader *r, int t)
{
    int n = read_list(r, t, "nodes");

    for (int i = 0; i < n; i++) {
        (void)lua_rawgeti(r->L, -1, i + 1);
        read_node(r, lua_gettop(r->L));
        lua_pop(r->L, 1);
    }
    read_list_end(r);
}

static void read_mirrors(struct plan_loader *r, int t)
{
    const struct word *w = language_word(r->script->language, "postgres");
    int n = read_list(r, t, "mirrors");

    r->plan->mirrors = read_alloc(r, n, sizeof(*r->plan->mirrors));
    for (int i = 0; i < n; i++) {
        struct plan_node *node = &r->plan->mirrors[r->plan->n_mirrors++];

        (void)lua_rawgeti(r->L, -1, i + 1);
        *node = (struct plan_node){.line = (int)read_int(r, lua_gettop(r->L), "line", 0)};
        plan_node_init(node, w, &r->plan->arena);
        read_settings(r, lua_gettop(r->L), w->settings, node->settings, node->line);
        lua_pop(r->L, 1);
    }
    read_list_end(r);
}

// SQLite takes a no-break space or a curly quote for a letter of a name, and then knows no such
// name.
static void check_sql(struct plan_loader *r, const char *what, const char *name, const char *sql,
                      int line)
{
    char text[LOOKALIKE_TEXT_SIZE];
    struct lookalike l;

    if (sql == NULL || !lookalike_in_sql(bytes_str(sql), &l))
        return;
    (void)lookalike_print(&l, text, sizeof text);
    luaL_error(r->L, "%s:%d: %s %s: the SQL has %s: %s", r->script->host.file, line, what, name,
               text, l.fix);
}

// Reads a list of declarations of one word into a new array of the word's structs.
static void *read_declared(struct plan_loader *r, int t, const char *list, const struct word *w,
                           int *n)
{
    int count = read_list(r, t, list);
    char *items = read_alloc(r, count, w->size);

    for (int i = 0; i < count; i++) {
        void *item = items + (size_t)i * w->size;
        int at;

        (void)lua_rawgeti(r->L, -1, i + 1);
        at = lua_gettop(r->L);
        settings_defaults(w->settings, item);
        read_settings(r, at, w->settings, item, (int)read_int(r, at, "line", 0));
        lua_pop(r->L, 1);
    }
    read_list_end(r);
    *n = count;
    return items;
}

// Reads the tables, views and queries.
static void read_sql(struct plan_loader *r, int t)
{
    struct plan *p = r->plan;

    p->tables = read_declared(r, t, "tables", &declaration_table, &p->n_tables);
    p->views = read_declared(r, t, "views", &declaration_view, &p->n_views);
    p->queries = read_declared(r, t, "queries", &declaration_query, &p->n_queries);
    for (int i = 0; i < p->n_tables; i++) {
        p->tables[i].aggregate = -1;
        check_sql(r, "table", p->tables[i].name, p->tables[i].body, p->tables[i].line);
        check_sql(r, "view", p->tables[i].name, p->tables[i].select, p->tables[i].line);
    }
    for (int i = 0; i < p->n_views; i++)
        check_sql(r, "view", p->views[i].name, p->views[i].sql, p->views[i].line);
    for (int i = 0; i < p->n_queries; i++)
        check_sql(r, "query", p->queries[i].name, p->queries[i].sql, p->queries[i].line);
}

static void read_job(struct plan_loader *r, int t)
{
    struct plan_errors *errors = &r->plan->errors;
    int line;

    (void)lua_getfield(r->L, t, "job");
    line = (int)read_int(r, lua_gettop(r->L), "line", 0);
    (void)lua_getfield(r->L, -1, "settings");
    read_settings(r, lua_gettop(r->L), declaration_job.settings, r->plan, line);
    r->plan->line = line;
    lua_pop(r->L, 2);
    // The table of settings has set park_all for any `park` that the job wrote.
    errors->park_all = errors->park_all && errors->park == PARK_KEY;
}

static int read_all(lua_State *L)
{
    struct plan_loader *r = lua_touserdata(L, 1);
    int t;

    host_push_key(L, KEY_PLAN);
    t = lua_gettop(L);
    read_job(r, t);
    read_sql(r, t); // before the nodes, which name the tables
    read_nodes(r, t);
    read_mirrors(r, t);
    return 0;
}

int plan_read(struct script *s, struct plan *p, struct err *e)
{
    struct plan_loader r = {s->host.L, s, p};

    return host_run(&s->host, read_all, &r, 0, e);
}
