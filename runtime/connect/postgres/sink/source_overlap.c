// SPDX-License-Identifier: Apache-2.0
#include "runtime/connect/postgres/sink/source_overlap.h"

#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"
#include "runtime/connect/postgres/pg_session.h"

// Selects the array of those tables that share rows with the target, and that the source's `table`
// could name in any spelling. Takes the target's family and oid, whether the source reads
// inheritance children, the target's ancestors, and the source's `table`.
#define CANDIDATES_SQL                                                                             \
    "select array_agg(oid order by oid) from pg_class where oid = any (%s)"                        \
    " and (oid = %s or relkind = 'p' or relispartition or %s and oid = any (%s))"                  \
    " and strpos(lower(replace(%s, '\"', '') collate \"C\"),"                                      \
    " lower(replace(relname, '\"', ''))) > 0"

// How many of a source's records reach a node.
enum flow { FLOW_NONE, FLOW_SOME, FLOW_ALL };

struct overlap {
    struct sink_session *session;
    struct target_table *table;
    const struct plan_postgres *source;
    const char *candidates;
    struct pg_connection *source_conn;
    bool reads_partition; // the source's table is a partition of the target
};

static bool passes_every_record(const struct plan_node *n)
{
    static const char *const operators[] = {"set", "select", "by", "merge", "postgres"};

    for (size_t i = 0; i < ARRAY_LEN(operators); i++)
        if (strcmp(plan_node_word(n), operators[i]) == 0)
            return true;
    return false;
}

static bool appends_to(const struct sink_session *s, const struct plan_node *n, const char *table)
{
    const struct postgres_target *t = plan_postgres_append(n);

    return t != NULL && strcmp(t->sink.name, s->options.sink) == 0 && strcmp(t->table, table) == 0;
}

// Tests whether the target is an append that only an earlier form of the job had.
static bool is_former(const struct sink_session *s, const struct feed_target *t)
{
    for (int i = 0; i < s->options.plan->n_nodes; i++)
        if (appends_to(s, &s->options.plan->nodes[i], t->table))
            return false;
    return t->kind == FEED_APPEND;
}

// Follows the records of a source to the appends into a table. Nodes come after their inputs.
static enum flow flow_into(struct sink_session *s, int source, const char *table)
{
    const struct plan *p = s->options.plan;
    enum flow *flows = arena_zalloc(&s->arena, (size_t)p->n_nodes * sizeof *flows);
    enum flow most = FLOW_NONE;

    flows[source] = FLOW_ALL;
    for (int i = source + 1; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];

        for (int k = 0; k < n->n_inputs; k++)
            if (flows[n->inputs[k].node] > flows[i])
                flows[i] = flows[n->inputs[k].node];
        if (flows[i] == FLOW_ALL && !passes_every_record(n))
            flows[i] = FLOW_SOME;
        if (appends_to(s, n, table) && flows[i] > most)
            most = flows[i];
    }
    return most;
}

// Returns 1 if both connections are to one database, which is the scope of an advisory lock. The
// system identifier and the oids cannot tell, since a physical copy of the server has them too.
static int is_same_database(const struct overlap *x, struct err *e)
{
    struct arena *a = &x->session->arena;
    const char *lock = arena_printf(a, "select where not pg_try_advisory_xact_lock(%llu)",
                                    (unsigned long long)(random_entropy_u64() >> 1U));
    int rc = pg_conn_run(x->session->conn, lock, e);

    return rc == 0 ? pg_conn_row(x->source_conn, lock, NULL, NULL, 0, e) : rc;
}

// Returns 1 if the source's name means one of the candidates. If the source finds no table, it may
// find the one that the sink's open transaction has created, so the name is resolved there.
static int names_candidate(struct overlap *x, struct err *e)
{
    struct arena *a = &x->session->arena;
    const char *oid = catalog_table_oid(a, x->source->table), *found[2], *is_below;
    int rc = pg_conn_row(x->source_conn,
                         arena_printf(a,
                                      "select %s::oid, string_agg(quote_ident(s), ',')"
                                      " from unnest(current_schemas(false)) s",
                                      oid),
                         a, found, 2, e);

    if (rc < 0)
        return rc;
    const char *sql = arena_printf(
        a,
        "savepoint leat; select where set_config('search_path', %s, true) is null;"
        " select id <> all (%s) from (select %s::oid) s(id) where id = any (%s::oid[]);"
        " rollback to leat; release leat",
        pg_conn_literal(a, found[1]), x->table->ancestors, *found[0] != 0 ? found[0] : oid,
        pg_conn_literal(a, x->candidates));
    rc = pg_conn_row(x->session->conn, sql, a, &is_below, 1, e);
    x->reads_partition = *is_below == 't';
    return rc;
}

// Lets the sink write while the source is unreachable, as long as the sink's database lacks the
// source's publication.
static int check_unpublished(const struct overlap *x, struct err *e)
{
    struct sink_session *s = x->session;
    const char *sql = arena_printf(&s->arena, "select oid from pg_publication where pubname = %s",
                                   pg_conn_literal(&s->arena, x->source->slot));
    int rc = x->source->polls ? 1 : target_table_watch(x->table, sql, s->conn, &s->arena, e);

    if (rc == 0)
        rc = pg_conn_row(s->conn, sql, NULL, NULL, 0, e);
    if (rc <= 0)
        return rc;
    return err_set(e, LEAT_ECONNECT, "cannot ask the job's source whether it reads table %s: %s",
                   x->table->full_name, s->source_failure.text);
}

// Returns 1 if the source reads rows of the table.
static int overlaps(struct overlap *x, struct err *e)
{
    struct sink_session *s = x->session;
    struct arena *a = &s->arena;
    const char *sql = arena_printf(a, CANDIDATES_SQL, x->table->family, x->table->relation,
                                   x->source->children == CHILDREN_INCLUDE ? "true" : "false",
                                   x->table->ancestors, pg_conn_literal(a, x->source->table));
    struct pg_conn_options o = {.address = x->source->address,
                                .name = arena_printf(a, "leat %s check", s->options.plan->job),
                                .stop_fd = s->options.stop_fd};
    int rc = target_table_watch(x->table, sql, s->conn, a, e);

    if (rc == 0)
        rc = pg_conn_row(s->conn, sql, a, &x->candidates, 1, e);
    if (rc < 0 || *x->candidates == 0)
        return rc < 0 ? rc : 0;
    if (s->source_failure.code == 0)
        s->source_failure.code = pg_conn_open(&x->source_conn, &o, &s->source_failure);
    if (s->source_failure.code != 0)
        return check_unpublished(x, e);
    rc = is_same_database(x, e);
    if (rc == 1)
        rc = names_candidate(x, e);
    pg_conn_close(x->source_conn);
    return rc;
}

static int check_source(struct sink_session *s, struct target_table *t, int node, struct err *e)
{
    const struct plan_node *n = &s->options.plan->nodes[node];
    struct overlap x = {.session = s, .table = t, .source = &n->source.postgres, .candidates = ""};
    bool appends = t->target->kind == FEED_APPEND, former = is_former(s, t->target);
    enum flow flow = appends && !former ? flow_into(s, node, t->target->table) : FLOW_ALL;
    int rc = flow == FLOW_NONE ? 0 : overlaps(&x, e);

    if (rc <= 0)
        return rc;
    const char *fact =
        arena_printf(&s->arena, "the job captures rows of table %s through its source %s (line %d)",
                     t->full_name, x.source->table, n->line);
    if (former) {
        t->refusal = arena_printf(
            &s->arena,
            "%s, and no longer appends to it. This row was queued before that change: copy it "
            "from `leat dlq export` if you need it, and discard it with `leat dlq skip`",
            fact);
        return 0;
    }
    // The rows of an append to a partitioned table may all go to other partitions.
    if (flow == FLOW_ALL && !(appends && x.reads_partition))
        return err_set(e, LEAT_ESCHEMA, "%s, so %s: name another table in :postgres, with `table`",
                       fact,
                       appends ? "each appended row would be read and appended again"
                               : "a mirror would overwrite and delete the application's rows");
    sink_session_warn(s, CODE("job-loop"),
                      arena_printf(&s->arena,
                                   "%s, and appends to that table. Unless the job filters its "
                                   "own rows out, this loop never ends",
                                   fact));
    return 0;
}

int source_overlap_check(struct sink_session *s, struct target_table *t, struct err *e)
{
    const struct plan *p = s->options.plan;
    int rc = 0;

    for (int i = 0; i < p->n_nodes && rc == 0 && !fail_switch("postgres_ignores_sources"); i++)
        if (p->nodes[i].kind == NODE_SOURCE && p->nodes[i].source.postgres.address != NULL &&
            p->nodes[i].source.outbox.messages == NULL)
            rc = check_source(s, t, i, e);
    return rc;
}
