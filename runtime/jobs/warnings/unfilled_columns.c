// SPDX-License-Identifier: Apache-2.0
//
// The lineage gives the captured fields behind a new column, and the spool has the newest version
// of each captured row. A spool that cannot be read is assumed to have values.
#include "runtime/jobs/warnings/unfilled_columns.h"

#include <unistd.h>

#include "projections/deploy/change_refusal.h"
#include "runtime/connect/postgres/change_spool.h"
#include "runtime/plan/effects/lineage.h"
#include "runtime/plan/plan_postgres_validation.h"

struct probe {
    struct bytes field;
    struct bytes fallback; // the text of the column's default; BYTES_NULL: none
    struct arena row;
};

// Returns a default that is a string, a number or a boolean, without quotes.
static struct bytes default_of(const struct sketch_column *c, struct arena *a)
{
    const struct definition_expr *x = c->definition->fallback;
    struct sql_token t = x != NULL ? x->tokens[0] : (struct sql_token){0};

    if (t.kind == SQL_NUMBER || sql_is(t, "true") || sql_is(t, "false"))
        return t.text;
    return t.kind == SQL_STRING && t.text.p[0] == '\'' ? bytes_str(sql_name(t, a)) : BYTES_NULL;
}

static bool is_default(const struct probe *p, const struct value *v)
{
    struct buf json = BUF_EMPTY;

    if (bytes_is_null(p->fallback))
        return false;
    if (v->type == VALUE_TEXT)
        return bytes_eq(v->s, p->fallback);
    bool same = value_write_json(v, &json, NULL) == 0 && bytes_eq(buf_bytes(&json), p->fallback);
    buf_deinit(&json);
    return same;
}

static bool has_value(void *arg, struct bytes json)
{
    struct probe *p = arg;
    struct value row, v;

    arena_reset(&p->row);
    if (value_decode(FORMAT_JSON, json, &p->row, &row, NULL) != 0 ||
        value_member(&row, p->field, &p->row, &v, NULL) != 0)
        return true;
    return !value_is_nil(&v) && !is_default(p, &v);
}

static bool is_filled(const struct lineage_origin *x, const struct sketch_column *column,
                      const char *spool_path, struct arena *a)
{
    const struct plan_source *source = &x->node->source;
    struct probe p = {.field = x->field, .fallback = BYTES_NULL};
    struct spool *spool;

    if (x->node->kind != NODE_SOURCE || source->postgres.address == NULL || !source->changelog ||
        bytes_is_null(x->field))
        return false;
    if (x->derivation != DERIVED_COMPUTED)
        p.fallback = default_of(column, a);
    arena_init(&p.row);
    int rc = spool_open(&spool, spool_path, false, NULL);
    if (rc == 0)
        rc = spool_has_row(spool, arena_printf(a, SPOOL_TABLE_STREAM, source->topic), has_value, &p,
                           NULL);
    spool_close(spool);
    arena_deinit(&p.row);
    return rc != 0;
}

static bool would_stay_unfilled(const struct plan *p, const struct difference *d,
                                const char *spool_path, struct arena *a)
{
    int table = plan_table_find(p, d->name);

    for (const struct plan_node *n = p->nodes; n < p->nodes + p->n_nodes && table >= 0; n++)
        for (size_t i = 0; i < n->effects->n_uses; i++) {
            const struct field_use *use = &n->effects->uses[i];

            if (use->role != ROLE_COLUMN || use->table != table ||
                !bytes_eq_nocase(use->name, d->new_column->name))
                continue;
            for (const struct lineage_origin *x = lineage_of_use(p, n, use, a); x != NULL;
                 x = x->next)
                if (is_filled(x, d->new_column, spool_path, a))
                    return true;
        }
    return false;
}

const struct difference *unfilled_columns_mark(const struct plan *p, const char *path,
                                               struct jobfile_comparison *c, struct arena *a)
{
    const char *slash = strrchr(path, '/');
    struct differences *all = &c->differences;
    const struct difference *first = NULL;

    ASSERT(slash != NULL);
    const char *spool_path = arena_printf(a, "%.*s/" SPOOL_FILE, (int)(slash - path), path);
    if (c->unused || access(spool_path, F_OK) != 0)
        return NULL;
    for (int i = 0; i < all->n; i++) {
        struct difference *d = &all->items[i];

        if (d->new_column == NULL || d->class != UPGRADE_IN_PLACE ||
            !would_stay_unfilled(p, d, spool_path, a))
            continue;
        d->class = UPGRADE_REBUILD;
        d->from_now = true;
        d->why = "captured rows already have values for it, which existing rows would not get";
        *d = difference_checked(*d, p->edition);
        all->class = all->class > d->class ? all->class : d->class;
        first = first != NULL ? first : d;
    }
    return first;
}

int unfilled_columns_refuse(const struct plan *p, const struct jobfile_options *o, struct err *e)
{
    struct jobfile_comparison c;
    struct arena a;

    if (plan_postgres_of(p) == NULL)
        return 0;
    arena_init(&a);
    int rc = jobfile_compare(p, o->path, &a, &c, e);
    const struct difference *d = rc == 0 ? unfilled_columns_mark(p, o->path, &c, &a) : NULL;
    if (d != NULL && !d->is_warning)
        rc = change_refuse_rebuild(p, o, d, true, e);
    arena_deinit(&a);
    return rc == LEAT_ENOTFOUND ? 0 : rc;
}
