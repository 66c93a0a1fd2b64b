// SPDX-License-Identifier: Apache-2.0
//
// Types a job's SQL under the newest edition, and asks the type checker which rules it has applied.
#include "projections/sql/sql_editions.h"

#include "projections/jobfile_internal.h"
#include "projections/sql/sql_prepare.h"
#include "runtime/plan/editions/editions.h"

struct search {
    struct sql_request request;
    struct ddl *ddl;
    int edition; // the job's
    uint64_t rules;
    int line;
};

static void visit(struct search *s, const char *sql, int line)
{
    struct sql_typed typed;
    struct arena a = {0};

    if (sql == NULL || (s->line != 0 && s->line <= line))
        return;
    s->request.sql = bytes_str(sql);
    s->ddl->edition = EDITION_NEWEST;
    int rc = sql_types(&s->request, &a, &typed, NULL);
    if (rc != 0) { // a rule may reject the statement
        s->ddl->edition = s->edition;
        rc = sql_types(&s->request, &a, &typed, NULL);
    }
    if (rc == 0 && (typed.rules & s->rules) != 0)
        s->line = line;
    arena_deinit(&a);
}

static void visit_all(struct search *s, const struct plan *p, struct arena *a)
{
    for (int i = 0; i < p->n_views; i++) {
        if (s->line == 0 && s->request.ddl->views[i].is_inexact &&
            (s->rules & RULE_BIT(RULE_EXACT_STORED_VIEWS)) != 0)
            s->line = p->views[i].line;
        visit(s, p->views[i].sql, p->views[i].line);
    }
    for (const struct plan_query *q = p->queries; q < p->queries + p->n_queries; q++) {
        s->request.named = q;
        visit(s, q->sql, q->line);
        if (q->merge != NULL)
            visit(s, (const char *)sql_of_merge(q, a).p, q->line);
    }
    s->request.json = true;
    for (int i = 0; i < p->n_tables; i++)
        visit(s, p->tables[i].select, p->tables[i].line);
}

int sql_editions_line(const struct plan *p, uint64_t rules)
{
    bool has_sql = p->n_views + p->n_queries > 0;
    struct arena a = {0};
    struct ddl d;
    struct search s = {.request.ddl = &d, .ddl = &d, .edition = p->edition, .rules = rules};

    for (int i = 0; i < p->n_tables; i++)
        has_sql |= p->tables[i].select != NULL;
    if (has_sql && jf_scratch(p, &a, &d, &s.request.db, &(struct err){0}) == 0) {
        visit_all(&s, p, &a);
        db_close(s.request.db);
    }
    arena_deinit(&a);
    return s.line;
}
