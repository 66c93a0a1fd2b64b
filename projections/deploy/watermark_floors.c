// SPDX-License-Identifier: Apache-2.0
#include "projections/deploy/watermark_floors.h"

#include <string.h>

#include "projections/stored_numbers.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_query.h"
#include "runtime/record/json_get.h"

struct derivation {
    struct db *db;
    const struct sketch *was;
    struct arena *arena;
    int64_t *watermarks; // per node of `was`
    int64_t slowest;     // the lowest watermark of a source
};

// Takes the minimum of the partitions, as watermark_loaded does: idle ones count only if all are.
static int derive_source(struct derivation *d, const struct sketch_node *n, int64_t *w,
                         struct err *e)
{
    static const char sql[] = "SELECT coalesce(watermark, ?2) FROM _leat_offsets WHERE topic = ?1"
                              " ORDER BY idle, watermark LIMIT 1";
    const char *topic = json_get_text(&n->config, "topic", NULL, d->arena);
    int rc = topic == NULL
                 ? numbers_read(d->db, NUMBER(CLOCK_WATERMARK, n->id), w, e)
                 : db_query_number(d->db, sql, DB_ARGS(db_str(topic), db_int(INT64_MIN)), w, e);

    if (rc == 0)
        *w = INT64_MIN;
    if (rc >= 0)
        rc = numbers_read(d->db, NUMBER(DELAYED_WATERMARK, n->id), w, e);
    d->slowest = min_i64(d->slowest, *w);
    return rc;
}

static bool reads_expiring_rows(const struct derivation *d, const struct sketch_node *n)
{
    const char *name = json_get_text(&n->config, "table", "", d->arena);
    const struct sketch_table *t = sketch_find_table(d->was, name);

    return (strcmp(n->kind, "changes") == 0 || strcmp(n->kind, "changelog") == 0) && t != NULL &&
           json_get_text(&t->config, "ttl", NULL, d->arena) != NULL;
}

static int derive_operator(const struct derivation *d, const struct sketch_node *n, int64_t *w,
                           struct err *e)
{
    int64_t meeting = INT64_MIN, floor = INT64_MIN;

    // The changes of such a table wait for all sources. Older releases did not store how far.
    *w = reads_expiring_rows(d, n) ? d->slowest : INT64_MAX;
    for (int i = 0; i < n->n_inputs; i++)
        *w = min_i64(*w, d->watermarks[n->inputs[i].node]);

    int rc = numbers_read(d->db, NUMBER(MEETING, n->id), &meeting, e);
    if (rc >= 0)
        rc = numbers_read(d->db, NUMBER(FLOOR, n->id), &floor, e);
    *w = max_i64(*w, max_i64(meeting, floor));
    return rc < 0 ? rc : numbers_read(d->db, NUMBER(DELAYED_WATERMARK, n->id), w, e);
}

static int derive_all(struct derivation *d, struct err *e)
{
    const struct sketch_node *nodes = d->was->nodes;
    int rc = 0;

    for (int i = 0; i < d->was->n_nodes && rc >= 0; i++)
        if (nodes[i].n_inputs == 0)
            rc = derive_source(d, &nodes[i], &d->watermarks[i], e);
    for (int i = 0; i < d->was->n_nodes && rc >= 0; i++)
        if (nodes[i].n_inputs > 0)
            rc = derive_operator(d, &nodes[i], &d->watermarks[i], e);
    return rc < 0 ? rc : 0;
}

int watermark_derive(struct db *db, const struct sketch *plan, int node, int64_t *w, struct err *e)
{
    struct arena a = {0};
    struct derivation d = {.db = db, .was = plan, .arena = &a, .slowest = INT64_MAX};

    d.watermarks = arena_zalloc(&a, (size_t)plan->n_nodes * sizeof *d.watermarks);
    int rc = derive_all(&d, e);

    *w = d.watermarks[node];
    arena_deinit(&a);
    return rc;
}

static bool keeps_windows(const struct sketch *was, const struct sketch *is, int node)
{
    const struct plan_node *n = &is->plan->nodes[node];

    return n->kind == NODE_AGGREGATE && n->aggregate.window.kind != WINDOW_NONE &&
           sketch_find_node(was, n->id) >= 0;
}

// An aggregate needs a floor if it keeps its windows. So do the changes of a table before it, which
// date a view's changes by their watermark. Joins and sorts repeat nothing when their watermark
// goes back, and so can take a new source's older records.
static bool needs_floor(const struct derivation *d, const struct sketch *is, int node)
{
    if (is->nodes[node].n_inputs == 0)
        return false;
    if (is->plan->nodes[node].kind != NODE_CHANGES)
        return keeps_windows(d->was, is, node);

    const bool *reached = sketch_downstream(is, node, d->arena);
    for (int i = node; i < is->n_nodes; i++)
        if (reached[i] && keeps_windows(d->was, is, i))
            return true;
    return false;
}

int watermark_floors_write(struct db *db, const struct sketch *was, const struct sketch *is,
                           struct arena *a, struct err *e)
{
    struct derivation d = {.db = db, .was = was, .arena = a, .slowest = INT64_MAX};

    d.watermarks = arena_zalloc(a, ((size_t)was->n_nodes + 1) * sizeof *d.watermarks);
    int rc = derive_all(&d, e);
    if (rc == 0)
        rc = numbers_delete_on(db, DELETED_ON_UPGRADE, e);
    for (int i = 0; i < is->n_nodes && rc == 0; i++) {
        int old = sketch_find_node(was, is->nodes[i].id);

        if (old >= 0 && d.watermarks[old] != INT64_MIN && needs_floor(&d, is, i))
            rc = numbers_write(db, NUMBER(FLOOR, is->nodes[i].id), d.watermarks[old], e);
    }
    return rc;
}
