// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/parked_match.h"

#include <stdio.h>

#include "projections/dlq/inherited_actions.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/deploy/kept_records.h"
#include "runtime/engine/deploy/shadow_job_version.h"
#include "runtime/jobs/deploy/rebuild/firing_bounds.h"
#include "runtime/jobs/deploy/rebuild/operator_successors.h"
#include "runtime/jobs/deploy/rebuild/shadow_host.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_lookup_joins.h"

static bool leads_to_output(const struct lineage *l, int node)
{
    bool *reached = heap_zalloc((size_t)l->n), found = false;

    reached[node] = true;
    lineage_spread(l, reached);
    for (int i = 0; i < l->is.n_nodes && !found; i++)
        found = reached[i] && sketch_is_output(&l->is.nodes[i], l->arena);
    heap_free(reached);
    return found;
}

void parked_match_init(struct parked_match *m, const struct lineage *l, const struct primary *old)
{
    *m = (struct parked_match){.lineage = l, .old = old};
    m->keeps_at = arena_alloc(l->arena, (size_t)l->plan->n_nodes + 1);
    for (int i = 0; i < l->plan->n_nodes; i++)
        m->keeps_at[i] = leads_to_output(l, i);
}

void parked_match_deinit(struct parked_match *m)
{
    buf_deinit(&m->name);
}

void parked_match_describe_operators(const struct lineage *l, struct shadow_hooks *out)
{
    const int *successors = operator_successors(l, l->arena);
    size_t n = (size_t)l->plan->n_nodes + 1;
    const char **old_ids = arena_zalloc(l->arena, n * sizeof(const char *));
    bool *by_time = arena_zalloc(l->arena, n);

    for (int old = 0; old < l->was.n_nodes; old++) {
        int node = successors[old];

        if (node < 0)
            continue;
        struct firing_bounds z = firing_bounds_of(l, old, node, l->arena);

        old_ids[node] = l->was.nodes[old].id;
        by_time[node] = firing_bounds_publish_by_time(l, &z, l->arena);
    }
    out->old_ids = old_ids;
    out->publishes_by_time = by_time;
}

static bool is_at_source(const struct parked_match *m, const struct primary_parked *p)
{
    const struct plan *plan = m->lineage->plan;

    for (const struct plan_node *n = plan->nodes; n < plan->nodes + plan->n_nodes; n++)
        if (n->kind == NODE_SOURCE && bytes_eq_str(p->entry, n->id))
            return true;
    return false;
}

static bool is_unpublished(const struct primary_parked *p, enum already_published what)
{
    return bytes_is_null(p->skipped) && !(p->already_published & (int)what) &&
           !fail_switch("follow_no_debts");
}

bool parked_match_is_unprocessed(const struct parked_match *m, struct bytes position)
{
    const struct primary_parked *p = hashmap_get(&m->old->parked, position);

    while (p != NULL && !(is_unpublished(p, PUBLISHED_OUTPUTS) && is_at_source(m, p)))
        p = p->next;
    return p != NULL;
}

bool parked_match_lacks_letter(struct parked_match *m, const struct outbox_row *letter)
{
    struct parked_row derived = {.offset = -1, .time = letter->time, .key = letter->key};
    const struct primary_parked *p = hashmap_get(&m->old->parked, letter->cause);

    if (p == NULL && letter->cause.n >= 3 &&
        memcmp(letter->cause.p + letter->cause.n - 3, "@-1", 3) == 0)
        p = hashmap_get(&m->old->parked, primary_name(&derived, &m->name));
    while (p != NULL && !is_unpublished(p, PUBLISHED_DEAD_LETTER))
        p = p->next;
    return p != NULL;
}

// --- the report ---

struct matching {
    struct parked_match *of;
    struct store *store;
    struct switch_report *report;
    struct err *err;
};

// Returns the old version's record for a row of the new version, or NULL. An equal value decides
// between several with one name. Sets *has_others if that version has more at this position.
static struct primary_parked *find_twin(struct parked_match *m, const struct parked_row *r,
                                        bool *has_others)
{
    struct primary_parked *found = NULL;

    for (struct primary_parked *p = hashmap_get(&m->old->parked, primary_name(r, &m->name));
         p != NULL; p = p->next) {
        if (!bytes_is_null(p->skipped))
            continue;
        if (is_at_source(m, p))
            return p;
        *has_others = *has_others || bytes_eq(p->entry, r->entry);
        if (!p->is_met && bytes_eq(p->entry, r->entry) &&
            (found == NULL || p->value_hash == bytes_hash(r->value, 0)))
            found = p;
    }
    return found;
}

// Tests whether the row is a table's change that reaches an output under another key. The
// switchover corrects such an output from the table, so a retry would publish the change again.
static bool is_rekeyed_change(const struct lineage *l, const struct parked_row *r)
{
    const struct plan *p = l->plan;
    int entry = lineage_owner(l, arena_printf(l->arena, "%.*s", BYTES_FMT(r->entry)));
    bool found = false;

    if (entry < 0 || p->nodes[entry].kind != NODE_CHANGES)
        return false;
    for (int i = entry + 1; i < p->n_nodes && !found; i++) {
        const struct plan_node *n = &p->nodes[i];

        found = (n->kind == NODE_BY || (n->kind == NODE_TO && n->to.has_key)) &&
                plan_reaches(p, entry, i) && leads_to_output(l, i);
    }
    return found;
}

// Describes the record whose name is in x->of->name.
static void describe_parked(struct matching *x, const struct parked_row *r)
{
    char name[sizeof x->report->first_parked / 2], *out = x->report->first_parked;

    primary_name_format(buf_bytes(&x->of->name), name, sizeof name);
    snprintf(
        out, sizeof x->report->first_parked, "%s: %.*s", name,
        BYTES_FMT(r->message.n > 0 ? r->message : BYTES_LIT("it is blocked by another record")));
    out[bytes_utf8_prefix(bytes_str(out))] = 0;
}

static int match_row(void *arg, const struct parked_row *r)
{
    struct matching *x = arg;
    bool has_others = false;

    // The switchover replaces those with the old version's.
    if (r->class == LEAT_ESINK || bytes_eq_str(r->entry, COMMANDS_ENTRY))
        return 0;
    struct primary_parked *p = find_twin(x->of, r, &has_others);

    if (p != NULL)
        p->is_met = true;
    else if (x->report->newly_parked++ == 0)
        describe_parked(x, r);
    // With others at its position, it is not known which of them the old version has processed.
    if (p == NULL ? has_others : is_rekeyed_change(x->of->lineage, r))
        primary_name_format(buf_bytes(&x->of->name), x->report->partly_run,
                            sizeof x->report->partly_run);
    x->report->accepted_parked += parked_is_kept(r) && bytes_is_null(r->message);
    if (fail_switch("follow_no_debts"))
        return 0;
    return x->store->ops->number_put(x->store, NUMBER(PUBLISHED, .a = r->id),
                                     p != NULL ? p->already_published : PUBLISHED_OUTPUTS, x->err);
}

// Tests whether the outputs of a record that the new version has not parked may be lost.
static bool needs_twin(const struct parked_match *m, const struct primary_parked *p)
{
    const struct lineage *l = m->lineage;

    if (!is_unpublished(p, PUBLISHED_OUTPUTS) || is_at_source(m, p))
        return false;
    int node = lineage_owner(l, arena_printf(l->arena, "%.*s", BYTES_FMT(p->entry)));
    bool found = node >= 0 && m->keeps_at[node];

    for (int i = 0; node < 0 && i < l->plan->n_nodes; i++)
        found = found || m->keeps_at[i];
    return found;
}

// Reports one of the records that the new version has not met, and clears the marks of the others.
static void find_unmet(struct parked_match *m, struct switch_report *out)
{
    struct bytes name, least = BYTES_NULL; // the map has a random order
    void *first;

    for (size_t i = 0; hashmap_next(&m->old->parked, &i, &name, &first);)
        for (struct primary_parked *p = first; p != NULL; p = p->next) {
            if (!p->is_met && (bytes_is_null(least) || bytes_cmp(name, least) < 0) &&
                needs_twin(m, p))
                least = name;
            p->is_met = false;
        }
    if (!bytes_is_null(least))
        primary_name_format(least, out->partly_run, sizeof out->partly_run);
}

// Counts an action that the new version has not applied, although it has read up to its record.
static int count_missed(void *arg, const struct inherited_action *a)
{
    struct matching *x = arg;
    const struct lineage *l = x->of->lineage;
    struct parked_row r = {0};

    if (!primary_subject_parse(a->subject, &r))
        return 0;
    if (a->is_late && lineage_owner(l, arena_printf(l->arena, "%.*s", BYTES_FMT(r.entry))) >= 0)
        x->report->missed_actions++;
    else if (a->is_expected && (a->is_late || !x->of->old->is_continued))
        x->report->unmet_actions++;
    return 0;
}

int parked_match_report(struct parked_match *m, struct store *s, struct switch_report *out,
                        struct err *e)
{
    struct matching x = {m, s, out, e};
    int rc = s->ops->park_scan(s, NULL, NULL, match_row, &x, e);

    find_unmet(m, out);
    return rc < 0 ? rc : inherited_actions_each(s, BYTES_NULL, count_missed, &x, e);
}
