// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/pending_splits.h"

#include "projections/state/stored_state_reader.h"
#include "projections/deploy/watermark_floors.h"
#include "runtime/base/number.h"
#include "runtime/plan/plan.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/record/json_get.h"

int splits_put_parts(const struct firing_bounds *z, struct pending_table *t,
                     const struct pending_item *x, struct err *e)
{
    return z->is.stored.items == ITEMS_SESSIONS && z->is.stored.size_ms < z->was.stored.size_ms
               ? pending_table_put_parts(t, z->is.stored.id, x, e)
               : 0;
}

static bool is_edited(const struct firing_bounds *z)
{
    return z->was.sketch->nodes[z->was.node].own != z->is.sketch->nodes[z->is.node].own;
}

static bool has_comparable_timers(const struct firing_bounds *z)
{
    if (z->is.stored.items != ITEMS_TIMERS || z->was.node < 0)
        return false;
    // Equal code has other states in any case if it has had other records.
    return is_edited(z) ||
           (!z->follows_other_filter && !z->follows_added_buffer && !z->follows_removed_buffer &&
            z->is.fired_until[0] == z->was.fired_until[0]);
}

bool splits_need_states(const struct firing_bounds *z, const struct plan *p)
{
    return has_comparable_timers(z) && process_timers_use_state(&p->nodes[z->is.node]);
}

struct state_digest splits_digest(const struct firing_bounds *z, const struct plan *p,
                                  const struct old_timers *old, struct bytes state,
                                  struct buf *scratch)
{
    struct plan_node *n = &p->nodes[z->is.node];
    struct state_digest d = {0};
    struct arena a = {0};
    struct value all, field;
    struct value_iter it;
    struct bytes name;
    int rc = -1;

    if (state.n == 0)
        return d;
    if (value_decode(FORMAT_STATE, state, &a, &all, NULL) == 0 && value_is_object(&all)) {
        value_iter_init(&it, &all, &a);
        while ((rc = value_iter_token(&it, &name, &field, NULL)) == 1) {
            if (!process_timers_change_state(n) && process_timers_ignore(n, name))
                continue;
            buf_clear(scratch);
            if (old_timers_differ_in(old, z->was.stored.id, n, name))
                d.has_own_fields = true;
            else if (value_write_state(&field, scratch, NULL) == 0)
                d.hash += bytes_hash(buf_bytes(scratch), bytes_hash(name, 0));
            else
                break;
        }
    }
    arena_deinit(&a);
    return rc == 0 ? d : (struct state_digest){.hash = bytes_hash(state, 0)};
}

static bool has_column(const struct sketch_table *t, const char *name)
{
    for (int i = 0; i < t->n_columns; i++)
        if (strcmp(t->columns[i].name, name) == 0)
            return true;
    return false;
}

// Returns an enum state_match, or an error. A new table may have taken over from anything.
static int match_table(const struct firing_bounds *z, const struct pending_handover_config *c,
                       struct pending_table *t, const struct plan_table *x, struct err *e)
{
    const struct plan_node *n = &c->plan->nodes[z->is.node];
    const struct sketch_table *was = sketch_find_table(z->was.sketch, x->name),
                              *is = sketch_find_table(z->is.sketch, x->name);

    if (was == NULL || is == NULL)
        return STATE_OTHER_VALUES;
    struct arena a = {0};
    const char **compared = arena_alloc(&a, ((size_t)is->n_columns + 1) * sizeof *compared);
    int n_compared = 0, n_common = 0;

    for (const struct sketch_column *k = is->columns; k < is->columns + is->n_columns; k++) {
        if (!has_column(was, k->name))
            continue;
        n_common++;
        if (process_timers_change_table(n, x->name) ||
            !process_timers_ignore(n, bytes_str(k->name)) ||
            plan_column_is_key(x, bytes_str(k->name)))
            compared[n_compared++] = k->name;
    }
    bool gains = n_common < is->n_columns, loses = n_common < was->n_columns;
    int rc = gains && loses
                 ? 1
                 : pending_table_has_other_rows(t, c->old_db, x->name, compared, n_compared, e);

    arena_deinit(&a);
    if (rc != 0)
        return rc < 0 ? rc : STATE_OTHER_VALUES;
    return gains || loses ? STATE_OTHER_FIELDS : STATE_SAME;
}

static bool has_other_partners(const struct firing_bounds *z,
                               const struct pending_handover_config *c)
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

int splits_examine(const struct firing_bounds *z, const struct pending_handover_config *c,
                   struct pending_table *t, struct splits *out, struct err *e)
{
    const struct plan *p = c->plan;
    const struct plan_node *n = &p->nodes[z->is.node];

    out->reads = splits_need_states(z, p);
    out->resets = out->reads && process_timers_change_state(n);
    out->rows = STATE_SAME;
    out->has_other_partners = z->is.stored.items == ITEMS_UNMATCHED && has_other_partners(z, c);
    if (!has_comparable_timers(z))
        return 0;
    for (const struct plan_table *x = p->tables; x < p->tables + p->n_tables; x++) {
        if (x->select != NULL || x->aggregate >= 0 || !process_timers_use_table(n, x->name))
            continue;
        out->reads = true;
        out->resets = out->resets || process_timers_change_table(n, x->name);
        int rc = out->rows == STATE_OTHER_VALUES ? STATE_SAME : match_table(z, c, t, x, e);

        if (rc < 0)
            return rc;
        if (rc != STATE_SAME)
            out->rows = (enum state_match)rc;
    }
    return 0;
}

static int may_be_merged(const struct firing_bounds *z, struct pending_table *t,
                         const struct pending_row *r, enum pending_fate fate, struct err *e)
{
    int64_t old_gap = z->was.stored.size_ms, reached = z->was.fired_until[0];
    bool is_longer = z->is.stored.size_ms > old_gap;

    // With a later bound, sessions are unpublished by their time, whatever the old version has.
    if (fate == FATE_PUBLISHED && !(is_longer && z->is.fired_until[0] > reached))
        return 0;
    if (!is_longer && z->was.follows_parked) // the session may begin with a parked record
        return 0;
    return pending_table_may_have_closed(t, r, watermark_less(reached, old_gap), e);
}

int splits_is_uncertain(const struct firing_bounds *z, const struct splits *s,
                        struct pending_table *t, const struct pending_row *r,
                        enum pending_fate fate, struct err *e)
{
    if (r->has_unprocessed_cause || fate == FATE_LOST)
        return 0;
    if (z->is.stored.items == ITEMS_SESSIONS)
        return fate == FATE_SUPPRESSED ? 0 : may_be_merged(z, t, r, fate, e);
    if (s->has_other_partners)
        return fate != FATE_SUPPRESSED && !z->was.stored.kept[pending_lane(&r->item)];
    if (!s->reads)
        return 0;
    // A later record adds to what the old version has emitted, and may or may not set the timer.
    if (fate == FATE_SUPPRESSED)
        return r->in_old != ITEM_SUPPRESSED;
    bool is_on_time = fate == FATE_CONTINUES && !r->has_moved;
    enum state_match least = is_on_time || !s->resets ? STATE_OTHER_VALUES : STATE_OTHER_FIELDS;

    if (r->in_old != ITEM_PENDING || (is_on_time && !is_edited(z)))
        return 0;
    return s->rows >= least && s->rows != STATE_SAME
               ? 1
               : pending_table_has_other_state(t, r, least, e);
}

struct resized_listing {
    const struct firing_bounds *z;
    struct pending_report *report;
};

static int report_window(void *arg, const struct pending_item *x)
{
    const struct resized_listing *l = arg;
    const struct operator_side *is = &l->z->resized;
    int64_t start;

    if (x->at > is->fired_until[0] && number_parse_int(x->name, &start) == 0 &&
        start < l->z->was.fired_until[0]) {
        struct pending_row r = {.op = bytes_str(is->stored.id), .item = *x};

        pending_report_add(l->report, FATE_CONTINUES, &r);
        pending_report_add(l->report, FATE_UNCERTAIN, &r);
    }
    return 0;
}

int splits_report_resized(const struct firing_bounds *z, struct pending_table *t,
                          struct pending_report *out, struct err *e)
{
    struct stored_state_reader reader = stored_state_reader_of(pending_table_db(t));
    struct pending_visitor v = {.each = report_window, .arg = &(struct resized_listing){z, out}};

    return pending_list(&reader.state, &z->resized.stored, v, e);
}
