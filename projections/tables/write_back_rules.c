// SPDX-License-Identifier: Apache-2.0
//
// Static analysis of the schema for the write-back buffer.
//
// Writes to different rows may be reordered if nothing relates the rows or observes the order: no
// UNIQUE, collation, random() or aggregate. Foreign keys must form no cycle and
// reference a primary key of the same type. Tables that foreign keys connect qualify together.
//
// Writes to one row may also be merged if the buffer can check every intermediate row itself: no
// CHECK, computed column, computed default, or index on an expression.
//
// A table is not buffered either if it has a key of type real, json or any, more than 64 columns, a
// default for its ttl's column, or a history together with a ttl or changes(), or if the job reads
// its changes() and its writes cannot be merged.
#include <string.h>
#include <strings.h>

#include "projections/tables/write_back_internal.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/random.h"

// Tests whether two keys of this column are equal exactly if their stored bytes are.
static bool compares_as_bytes(const struct column *c)
{
    return c->type != LOGICAL_ANY && c->type != LOGICAL_REAL && c->type != LOGICAL_JSON;
}

static const char *find_obstacle(const struct plan_table *plan, const struct jobtable *t)
{
    const struct sql_definition *d = &t->definition;

    if (plan->aggregate >= 0)
        return "belongs to an aggregate";
    if (t->history != NULL && (t->ttl_column != NULL || !fast_path("history_batch")))
        return "has a history together with a ttl";
    if (t->ttl_column != NULL && (t->ttl_column->fallback != NULL || !fast_path("buffered_ttl")))
        return "has a default for the column of its ttl";
    if (t->n_columns > BUFFERED_COLUMNS_MAX)
        return "has more than 64 columns";
    if ((d->clauses & (DEF_UNIQUE | DEF_COLLATE)) || definition_uses(d, DEF_USES_COLLATION, NULL))
        return "has `unique` or `collate`";
    if (definition_uses(d, DEF_USES_FUNCTION, "random") ||
        definition_uses(d, DEF_USES_FUNCTION, "randomblob"))
        return "may use random()";
    // An INTEGER PRIMARY KEY DESC is not the rowid, so such rows are stored in order of arrival.
    if (!t->bare && (d->clauses & DEF_DESCENDING))
        return "has a descending key";
    for (int i = 0; i < t->n_pk; i++)
        if (!compares_as_bytes(&t->columns[t->pk[i]]))
            return "has a key of type real, json or any";
    return NULL;
}

static const char *find_merge_obstacle(struct jobfile *jf, struct buffered_table *b)
{
    const struct jobtable *t = b->table;

    if (t->definition.clauses & DEF_CHECK)
        return "has a `check`";
    for (const struct jobindex *x = jf->ddl.indexes; x < jf->ddl.indexes + jf->ddl.n_indexes; x++)
        if (t == &jf->ddl.tables[x->table] && definition_may_fail(&x->definition))
            return "has an index on an expression";
    b->defaults = arena_zalloc(&jf->arena, (size_t)t->n_columns * sizeof *b->defaults);
    for (int i = 0; i < t->n_columns; i++) {
        const struct column *c = &t->columns[i];

        if (c->generated || !rows_constant_default(jf, c, &b->defaults[i]))
            return "has a computed column or default";
        if (c->type == LOGICAL_JSON || c->type == LOGICAL_WIDE)
            b->opaque |= column_bit(i);
    }
    return NULL;
}

static const struct column *column_named(const struct jobtable *t, const char *name)
{
    for (int i = 0; i < t->n_columns; i++)
        if (strcasecmp(t->columns[i].name, name) == 0)
            return &t->columns[i];
    return NULL;
}

// Maps a foreign key to its parent's primary key. Returns false if the buffer cannot follow it.
static bool map_reference(struct buffered_table *b, const struct foreign_key *fk,
                          struct buffered_reference *ref, struct arena *a)
{
    const struct jobtable *parent = ref->parent->table;

    if (fk->n != parent->n_pk)
        return false;
    ref->from = arena_zalloc(a, (size_t)fk->n * sizeof *ref->from);
    for (int i = 0; i < fk->n; i++) {
        const struct column *from = column_named(b->table, fk->from[i]);
        const struct column *to =
            column_named(parent, fk->to[i] != NULL ? fk->to[i] : parent->pk_names[i]);

        if (from == NULL || to == NULL || to->pk == 0 || from->type != to->type ||
            from->fallback != NULL || from->generated)
            return false;
        ref->from[to->pk - 1] = (int)(from - b->table->columns);
        ref->columns |= column_bit(ref->from[to->pk - 1]);
    }
    b->opaque |= ref->columns;
    return true;
}

static void join_groups(struct buffered_table *tables, int n, int one, int other)
{
    int low = one < other ? one : other;

    for (int i = 0; i < n; i++)
        if (tables[i].group == one || tables[i].group == other)
            tables[i].group = low;
}

static void find_references(struct jobfile *jf, struct buffered_table *tables,
                            struct buffered_table *b)
{
    const struct jobtable *t = b->table;

    b->n_references = t->n_fks;
    b->references = arena_zalloc(&jf->arena, (size_t)(t->n_fks + 1) * sizeof *b->references);
    for (int i = 0; i < t->n_fks; i++) {
        const struct jobtable *parent = rows_table_named(&jf->ddl, t->fks[i].parent);
        struct buffered_reference *ref = &b->references[i];

        ASSERT(parent != NULL);
        ref->parent = &tables[parent - jf->ddl.tables];
        ref->parent->is_parent = true;
        join_groups(tables, jf->ddl.n_tables, b->group, ref->parent->group);
        if (b->obstacle == NULL && !map_reference(b, &t->fks[i], ref, &jf->arena))
            b->obstacle = "has a foreign key that is computed, has a default, or differs from its "
                          "parent's primary key";
    }
}

// Computes the depths by relaxation. Only a cycle leads to a depth of n or more.
static void find_depths(struct buffered_table *tables, int n)
{
    for (int round = 0; round < n; round++)
        for (struct buffered_table *b = tables; b < tables + n; b++)
            for (int i = 0; i < b->n_references; i++)
                if (b->depth <= b->references[i].parent->depth)
                    b->depth = b->references[i].parent->depth + 1;
    for (int i = 0; i < n; i++)
        if (tables[i].depth >= n)
            tables[i].obstacle = "depends on a cycle of foreign keys";
}

void write_back_find_rules(struct jobfile *jf, struct buffered_table *tables)
{
    int n = jf->ddl.n_tables;

    for (int i = 0; i < n; i++) {
        struct buffered_table *b = &tables[i];

        *b = (struct buffered_table){
            .table = &jf->ddl.tables[i], .group = i, .seed = random_entropy_u64(), .new_rows = 1};
        b->obstacle = find_obstacle(&jf->plan->tables[i], b->table);
        b->unmerged = b->obstacle == NULL ? find_merge_obstacle(jf, b) : NULL;
        b->merges = b->obstacle == NULL && b->unmerged == NULL;
        for (int k = 0; k < b->table->n_pk && b->obstacle == NULL; k++)
            b->key |= column_bit(b->table->pk[k]);
    }
    for (int i = 0; i < n; i++)
        find_references(jf, tables, &tables[i]);
    find_depths(tables, n);
}
