// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/rebuild/pending_splits.h"

#include "projections/state/stored_state_reader.h"
#include "projections/upgrade/watermark_floors.h"
#include "runtime/base/number.h"
#include "runtime/plan/plan.h"
#include "runtime/record/json_get.h"

int splits_put_parts(const struct horizons *z, struct pending_table *t,
                     const struct pending_item *x, struct err *e)
{
    return z->is.stored.holds == HOLDS_SESSIONS && z->is.stored.size_ms < z->was.stored.size_ms
               ? pending_table_put_parts(t, z->is.stored.id, x, e)
               : 0;
}

static bool is_edited(const struct horizons *z)
{
    return z->was.sketch->nodes[z->was.node].own != z->is.sketch->nodes[z->is.node].own;
}

static bool has_comparable_timers(const struct horizons *z)
{
    if (z->is.stored.holds != HOLDS_TIMERS || z->was.node < 0)
        return false;
    // Equal code has other states in any case if it has had other records.
    return is_edited(z) || (!z->follows_other_filter && !z->follows_added_buffer &&
                            !z->follows_removed_buffer && z->is.horizon[0] == z->was.horizon[0]);
}

bool splits_need_states(const struct horizons *z, const struct plan *p)
{
    return has_comparable_timers(z) && process_timers_change_state(&p->nodes[z->is.node]);
}

static bool have_same_columns(const struct sketch_table *x, const struct sketch_table *y)
{
    bool same = x != NULL && y != NULL && x->n_columns == y->n_columns;

    for (int i = 0; same && i < x->n_columns; i++)
        same = strcmp(x->columns[i].name, y->columns[i].name) == 0;
    return same;
}

static bool has_other_partners(const struct horizons *z, const struct pending_handover_config *c)
{
    const struct plan_node *n = &c->plan->nodes[z->is.node];
    const struct value *was = &z->was.sketch->nodes[z->was.node].config,
                       *is = &z->is.sketch->nodes[z->is.node].config;
    struct arena a = {0};
    bool found = json_get_int(was, "lo_ms", 0, &a) < json_get_int(is, "lo_ms", 0, &a) ||
                 json_get_int(was, "hi_ms", 0, &a) > json_get_int(is, "hi_ms", 0, &a);

    for (int i = 0; i < n->n_inputs; i++)
        found = found || c->changes->may_differ[n->inputs[i].node];
    arena_deinit(&a);
    return found;
}

int splits_examine(const struct horizons *z, const struct pending_handover_config *c,
                   struct pending_table *t, struct splits *out, struct err *e)
{
    const struct plan *p = c->plan;
    int rc = 0;

    out->resets = splits_need_states(z, p);
    out->rows = STATE_SAME;
    out->has_other_partners = z->is.stored.holds == HOLDS_UNMATCHED && has_other_partners(z, c);
    if (!has_comparable_timers(z))
        return 0;
    for (const struct plan_table *x = p->tables; x < p->tables + p->n_tables && rc == 0; x++) {
        if (x->select != NULL || x->aggregate >= 0 ||
            !process_timers_change_table(&p->nodes[z->is.node], x->name))
            continue;
        out->resets = true;
        if (have_same_columns(sketch_find_table(z->was.sketch, x->name),
                              sketch_find_table(z->is.sketch, x->name)))
            rc = pending_table_has_other_rows(t, c->old_db, x->name, e);
        else
            out->rows = STATE_OTHER_FIELDS;
    }
    if (rc == 1)
        out->rows = STATE_OTHER_VALUES;
    return rc < 0 ? rc : 0;
}

static int may_be_merged(const struct horizons *z, struct pending_table *t,
                         const struct pending_row *r, enum pending_fate fate, struct err *e)
{
    int64_t old_gap = z->was.stored.size_ms, reached = z->was.horizon[0];
    bool is_longer = z->is.stored.size_ms > old_gap;

    // A later horizon makes sessions owed by their time, whatever the old version has.
    if (fate == FATE_PUBLISHED && !(is_longer && z->is.horizon[0] > reached))
        return 0;
    if (!is_longer && z->was.follows_parked) // the session may begin with a parked record
        return 0;
    return pending_table_may_have_closed(t, r, watermark_less(reached, old_gap), e);
}

int splits_is_uncertain(const struct horizons *z, const struct splits *s, struct pending_table *t,
                        const struct pending_row *r, enum pending_fate fate, struct err *e)
{
    if (r->has_debt || fate == FATE_LOST)
        return 0;
    if (z->is.stored.holds == HOLDS_SESSIONS)
        return fate == FATE_MUTED ? 0 : may_be_merged(z, t, r, fate, e);
    if (s->has_other_partners)
        return fate != FATE_MUTED && !z->was.stored.kept[pending_lane(&r->item)];
    if (!s->resets)
        return 0;
    // A later record adds to what the old version has emitted, and may or may not set the timer.
    if (fate == FATE_MUTED)
        return r->in_old != ITEM_MUTED;
    bool is_on_time = fate == FATE_CONTINUES && !r->has_moved;
    enum state_match least = is_on_time ? STATE_OTHER_VALUES : STATE_OTHER_FIELDS;

    if (r->in_old != ITEM_PENDING || (is_on_time && !is_edited(z)))
        return 0;
    return s->rows >= least && s->rows != STATE_SAME
               ? 1
               : pending_table_has_other_state(t, r, least, e);
}

struct resized_listing {
    const struct horizons *z;
    struct pending_report *report;
};

static int report_window(void *arg, const struct pending_item *x)
{
    const struct resized_listing *l = arg;
    const struct horizon_side *is = &l->z->resized;
    int64_t start;

    if (x->at > is->horizon[0] && number_parse_int(x->name, &start) == 0 &&
        start < l->z->was.horizon[0]) {
        struct pending_row r = {.op = bytes_str(is->stored.id), .item = *x};

        pending_report_add(l->report, FATE_CONTINUES, &r);
        pending_report_add(l->report, FATE_UNCERTAIN, &r);
    }
    return 0;
}

int splits_report_resized(const struct horizons *z, struct pending_table *t,
                          struct pending_report *out, struct err *e)
{
    struct stored_state_reader reader = stored_state_reader_of(pending_table_db(t));
    struct pending_visitor v = {.each = report_window, .arg = &(struct resized_listing){z, out}};

    return pending_list(&reader.state, &z->resized.stored, v, e);
}
