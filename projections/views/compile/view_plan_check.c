// SPDX-License-Identifier: Apache-2.0
//
// Finds full table scans in the output of EXPLAIN QUERY PLAN. Only row stages are judged: group and
// partition stages read through indexes on exactly their own terms, or scan by design.
#include "projections/views/compile/view_plan_check.h"

#include <string.h>
#include <strings.h>

#include "projections/views/view_refresh.h"
#include "projections/sql/sql_types.h"
#include "runtime/plan/sql/sql_outline.h"

struct plan_checker {
    struct db *db;
    const struct view_stage *stage;
    const struct row_facts *facts;
    struct arena arena;
    struct err *e;
};

static bool has_one_row(const struct plan_checker *c, const char *table)
{
    for (const struct row_facts *f = c->facts; f != NULL; f = f->next) {
        if (strcasecmp(f->table->name, table) != 0)
            continue;
        for (int i = 0; i < f->n_keys; i++)
            if (f->keys[i].n == 0)
                return true;
        if (f->one_row)
            return true;
    }
    return false;
}

// Returns the stage's input or own table with that name, or NULL.
static const char *stored_table(const struct view_stage *s, const char *name)
{
    for (int i = 0; i < s->n_inputs; i++)
        if (strcasecmp(s->inputs[i].table, name) == 0)
            return s->inputs[i].table;
    return strcasecmp(s->table, name) == 0 ? s->table : NULL;
}

// Returns the stored table that `alias` stands for in `sql`, or NULL for a subquery.
static const char *table_of_alias(struct plan_checker *c, const char *sql, const char *alias)
{
    struct sql_tables reads = sql_tables_read(bytes_str(sql), NULL, NULL, &c->arena);

    return stored_table(c->stage, sql_tables_resolve(&reads, alias));
}

// Returns the alias that a line of the plan reads in full, or NULL. That includes a search that
// first builds its index, and one that is bounded by a range only.
static const char *scanned_alias(struct plan_checker *c, const char *line)
{
    bool search = strncmp(line, "SEARCH ", 7) == 0;

    if ((!search && strncmp(line, "SCAN ", 5) != 0) || strstr(line, " VIRTUAL TABLE") != NULL)
        return NULL;
    if (search && strstr(line, " AUTOMATIC ") == NULL && strstr(line, "=?") != NULL)
        return NULL;
    const char *alias = strchr(line, ' ') + 1;
    return arena_printf(&c->arena, "%.*s", (int)strcspn(alias, " "), alias);
}

// Prepares `sql`. Unless `scanned` is NULL, sets it to a table that the statement scans, or NULL.
static int examine(struct plan_checker *c, const char *sql, const char **scanned)
{
    struct db_stmt *plan;

    if (sql == NULL)
        return 0;
    int rc = db_prepare(c->db, arena_printf(&c->arena, "EXPLAIN QUERY PLAN %s", sql), &plan, c->e);
    if (rc < 0)
        return err_wrap(c->e, sql_explain_rewrite_error(rc, c->e), "it cannot be maintained");
    while (scanned != NULL && *scanned == NULL && (rc = db_next(plan, c->e)) > 0) {
        const char *line = arena_printf(&c->arena, "%.*s", BYTES_FMT(db_column_text(plan, 3)));
        const char *alias = scanned_alias(c, line);
        const char *table = alias != NULL ? table_of_alias(c, sql, alias) : NULL;
        if (table != NULL && !has_one_row(c, table))
            *scanned = table;
    }
    db_stmt_free(plan);
    return rc < 0 ? rc : 0;
}

static const char *label(const char *table)
{
    return strncmp(table, "_leat_", 6) == 0 ? "a subquery" : table;
}

static int check_pass(struct plan_checker *c, const struct view_pass *p, bool judge)
{
    const char *scanned = NULL, *changed = "its tables", **wanted = judge ? &scanned : NULL;
    int rc = examine(c, p->find_all, NULL);

    if (rc == 0)
        rc = examine(c, p->stored_units, NULL);
    if (rc == 0)
        rc = examine(c, p->stored, NULL);
    for (int i = 0; i < p->n_finds && rc == 0 && scanned == NULL; i++) {
        rc = examine(c, p->finds[i].sql, p->finds[i].scans ? NULL : wanted);
        if (scanned != NULL)
            changed = label(p->finds[i].input);
    }
    if (rc == 0)
        rc = examine(c, p->select, wanted);
    if (rc < 0 || scanned == NULL)
        return rc;
    return err_set(c->e, LEAT_ELOAD,
                   "a change to %s would scan %s: no index fits the condition, as when it compares "
                   "different types or collations. Compare columns of the same type, or set "
                   "full_scan = true",
                   changed, label(scanned));
}

int view_plan_check(struct db *scratch, struct view_stage *s, const struct row_facts *facts,
                    bool full_scan, struct err *e)
{
    struct plan_checker c = {.db = scratch, .stage = s, .facts = facts, .e = e};
    int rc = view_refresh_prepare_db(scratch, &(struct view_stages){.stages = s, .n_stages = 1}, e);

    arena_init(&c.arena);
    for (int i = 0; i < s->n_passes && rc == 0; i++)
        rc = check_pass(&c, &s->passes[i], !full_scan && s->kind == VIEW_STAGE_ROW);
    arena_deinit(&c.arena);
    return rc;
}
