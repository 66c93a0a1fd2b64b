// SPDX-License-Identifier: Apache-2.0
//
// Prints compiled stages, in the order of refresh:
//
//   view roster  materialized  key=id
//   └ row stage roster
//       reads    people, teams
//       anchor   people (id)
//       index    people (team)
//       work     the affected rows
#include "projections/views/view_report.h"

#include "projections/jobfile_internal.h"
#include "projections/views/compile/view_compile.h"
#include "runtime/base/sql_text.h"
#include "runtime/record/json_put.h"

static const char *const kind_names[] = {
    [VIEW_STAGE_ROW] = "row", [VIEW_STAGE_GROUP] = "group", [VIEW_STAGE_PARTITION] = "partition"};

// Returns what follows ON in the index's statement, without the quotes around names.
static const char *index_text(const struct view_index *index, struct arena *a)
{
    return sql_unquoted(bytes_str((const char *)sql_after(bytes_str(index->create), "on", NULL)),
                        a);
}

// Tests whether no earlier pass has the same unit, as the branches of an outer join do.
static bool is_new_unit(const struct view_stage *s, int pass)
{
    for (int i = 0; i < pass; i++)
        if (strcmp(s->passes[i].label, s->passes[pass].label) == 0)
            return false;
    return true;
}

static void print_stage(const struct view_stage *s, struct arena *a, struct buf *out)
{
    const char *margin = s->is_last ? "    " : "│   ";

    buf_printf(out, "%s %s stage %s\n%sreads    ", s->is_last ? "└" : "├", kind_names[s->kind],
               s->table, margin);
    for (int i = 0; i < s->n_inputs; i++)
        buf_printf(out, "%s%s", i > 0 ? ", " : "", s->inputs[i].table);
    buf_append_byte(out, '\n');
    for (int i = 0; i < s->n_passes; i++)
        if (is_new_unit(s, i))
            buf_printf(out, "%s%-8s %s\n", margin, s->kind == VIEW_STAGE_ROW ? "anchor" : "by",
                       s->passes[i].label);
    for (int i = 0; i < s->n_indexes; i++)
        buf_printf(out, "%sindex    %s\n", margin, index_text(&s->indexes[i], a));
    buf_printf(out, "%swork     %s\n", margin, s->work);
}

static void print_view(const struct plan_table *t, const struct view_compiled *v, struct arena *a,
                       struct buf *out)
{
    buf_printf(out, "\nview %s  materialized", t->name);
    for (int i = 0; i < t->n_key; i++)
        buf_printf(out, "%s%s", i > 0 ? "," : "  key=", t->key[i].name);
    for (int i = 0; i < v->n_key && v->key_kind == VIEW_KEY_DERIVED; i++)
        buf_printf(out, "%s%s", i > 0 ? "," : "  derived key=", v->table->columns[v->key[i]].name);
    buf_append_str(out, v->key_kind == VIEW_KEY_HIDDEN ? "  hidden key" : "");
    buf_append_str(out, t->full_scan ? "  full_scan\n" : "\n");
    for (int i = 0; i < v->n_stages; i++)
        print_stage(v->stages[i], a, out);
}

static void put_stage(const struct view_stage *s, struct arena *a, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_text(out, "kind", kind_names[s->kind]);
    json_put_text(out, "table", s->table);
    json_put_open(out, "reads", '[');
    for (int i = 0; i < s->n_inputs; i++)
        json_put_text(out, NULL, s->inputs[i].table);
    json_put_close(out, ']');
    json_put_open(out, "units", '[');
    for (int i = 0; i < s->n_passes; i++)
        if (is_new_unit(s, i))
            json_put_text(out, NULL, s->passes[i].label);
    json_put_close(out, ']');
    json_put_open(out, "indexes", '[');
    for (int i = 0; i < s->n_indexes; i++)
        json_put_text(out, NULL, index_text(&s->indexes[i], a));
    json_put_close(out, ']');
    json_put_text(out, "work", s->work);
    json_put_close(out, '}');
}

static void put_views(const struct ddl *d, struct arena *a, struct buf *out)
{
    json_put_newline(out, 0);
    json_put_open(out, "materialized", '[');
    for (int i = 0; i < d->n_materialized; i++) {
        json_put_open(out, NULL, '{');
        json_put_text(out, "name", d->materialized[i].name);
        json_put_open(out, "stages", '[');
        for (int k = 0; k < d->materialized[i].n_stages; k++)
            put_stage(d->materialized[i].stages[k], a, out);
        json_put_close(out, ']');
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

// Lists the plain views that other programs cannot read, and why.
static void put_absent_views(const struct ddl *d, bool json, struct buf *out)
{
    bool any = false;

    for (const struct jobview *v = d->views; v < d->views + d->n_views; v++) {
        if (v->why_absent != NULL && !json) {
            buf_printf(out, "\nview %s  not in the SQLite file: %s\n", v->name, v->why_absent);
        } else if (v->why_absent != NULL) {
            if (!any)
                json_put_open(out, "absent_views", '[');
            any = true;
            json_put_open(out, NULL, '{');
            json_put_text(out, "name", v->name);
            json_put_text(out, "why", v->why_absent);
            json_put_close(out, '}');
        }
    }
    if (any)
        json_put_close(out, ']');
}

int view_explain(const struct plan *p, bool json, struct buf *out, struct err *e)
{
    struct arena a = {0};
    struct ddl d;
    bool any = false;

    for (int i = 0; i < p->n_tables; i++)
        any = any || p->tables[i].select != NULL;
    if (!any && p->n_views == 0)
        return 0;

    int rc = jf_scratch(p, &a, &d, NULL, e);
    if (rc == 0 && json && any)
        put_views(&d, &a, out);
    for (int i = 0; rc == 0 && !json && i < d.n_materialized; i++)
        print_view(&p->tables[plan_table_find(p, d.materialized[i].name)], &d.materialized[i], &a,
                   out);
    if (rc == 0)
        put_absent_views(&d, json, out);
    arena_deinit(&a);
    return rc;
}

void view_warn_rereads(const struct plan *p, const struct ddl *d, struct diagnostics *warnings)
{
    for (int i = 0; i < d->n_tables; i++) {
        const struct view_compiled *v = d->tables[i].view;
        const char *rereads = NULL;

        for (int k = 0; v != NULL && k < v->n_stages && rereads == NULL; k++)
            rereads = v->stages[k]->rereads;
        if (rereads != NULL)
            warn_at(CODE("view-rereads"), warnings, p->file, p->tables[i].line,
                    "view %s: %s. If those rows stay few, end this line with `-- leat: allow "
                    "view-rereads`",
                    v->name, rereads);
    }
}

struct view_stage_counts view_work(struct store *s, const char *view)
{
    const struct jobfile *jf = jobfile_of(s);
    struct view_stage_counts sum = {0};
    int stage = 0;

    for (int i = 0; i < jf->ddl.n_materialized; i++)
        for (int k = 0; k < jf->ddl.materialized[i].n_stages; k++, stage++) {
            if (strcmp(jf->ddl.materialized[i].name, view) != 0)
                continue;
            struct view_stage_counts one = view_refresh_counts(jf->refresh, stage);

            sum.refreshes += one.refreshes;
            sum.recomputes += one.recomputes;
            sum.units += one.units;
            sum.rows_written += one.rows_written;
            sum.vm_steps += one.vm_steps;
            sum.ns += one.ns;
        }
    return sum;
}
