// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/deploy/rebuild/operator_ids.h"

#include <string.h>

#include "projections/jobfile_internal.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/plan/plan_names.h"
#include "runtime/record/json_get.h"

// What an old and a new operator have in common.
enum likeness {
    LIKE_NAME = 1 << 0,
    LIKE_SOURCE = 1 << 1,  // both read the same topic or outbox
    LIKE_MEANING = 1 << 2, // both apply the same code to the same records
    LIKE_CODE = 1 << 3,
    LIKE_READERS = 1 << 4,
    LIKE_ENDS = 1 << 5,
    LIKE_END = 1 << 6,    // they have an end in common, or neither leads to a target
    LIKE_ORIGIN = 1 << 7, // they have a source in common, or the same table has their results
    // These two change as operators are matched.
    LIKE_PLACE = 1 << 8,    // they follow the same operator
    LIKE_REPLACED = 1 << 9, // no unmatched operator has the old meaning before a shared end
};

#define LIKE_EDITED (LIKE_END | LIKE_ORIGIN)

static const unsigned match_rules[] = {
    LIKE_NAME,
    LIKE_SOURCE,
    LIKE_MEANING | LIKE_READERS,
    LIKE_MEANING | LIKE_ENDS,
    LIKE_MEANING | LIKE_END,
    LIKE_EDITED | LIKE_CODE | LIKE_ENDS,
    LIKE_EDITED | LIKE_CODE | LIKE_ENDS | LIKE_PLACE,
    LIKE_EDITED | LIKE_ENDS | LIKE_REPLACED,
    LIKE_MEANING,
    LIKE_EDITED | LIKE_ENDS,
    LIKE_EDITED | LIKE_ENDS | LIKE_PLACE,
    LIKE_EDITED,
    LIKE_EDITED | LIKE_PLACE,
};

struct candidate {
    const struct sketch_node *node;
    const char *target;   // the kind, with the topic, table or sink that the operator names
    int shared;           // the first old operator with this target, if both plans have it; or -1
    bool *ends, *origins; // the targets downstream and the sources upstream, indexed by `shared`
    bool has_target;      // the operator or one downstream has a target, shared or not
    uint64_t readers;     // a hash of the code and the targets downstream
    int partner;          // the matching operator of the other plan, or -1
};

struct matching {
    const struct sketch *was, *is;
    struct candidate *old, *new;
    unsigned *likeness; // by old and then by new operator
    struct arena *arena;
};

// --- one plan ---

static bool has_kind(const struct sketch_node *n, const char *kind)
{
    return strcmp(n->kind, kind) == 0;
}

static const char *target_of(const struct sketch_node *n, struct arena *a)
{
    if (has_kind(n, "entity") || strcmp(n->id, COMMANDS_ENTRY) == 0 ||
        strcmp(n->id, EVENTS_ENTRY) == 0)
        return arena_printf(a, "%s %s", n->kind, n->id);
    if (has_kind(n, "every"))
        return arena_printf(a, "every %llx", (unsigned long long)n->own);
    const char *topic = json_get_text(&n->config, "topic", "", a);
    const char *sink = json_get_text(&n->config, "sink", "", a);
    const char *table = has_kind(n, "from") ? "" : json_get_text(&n->config, "table", "", a);

    if (topic[0] == 0 && sink[0] == 0 && table[0] == 0)
        return n->kind;
    return arena_printf(a, "%s %s %s %s", n->kind, topic, sink, table);
}

static struct candidate *candidates_of(const struct sketch *o, struct arena *a)
{
    struct candidate *all = arena_zalloc(a, ((size_t)o->n_nodes + 1) * sizeof *all);

    for (int i = 0; i < o->n_nodes; i++)
        all[i] = (struct candidate){
            .node = &o->nodes[i], .target = target_of(&o->nodes[i], a), .partner = -1};
    return all;
}

static int find_target(const struct candidate *all, int n, const char *target)
{
    for (int i = 0; i < n; i++)
        if (strcmp(all[i].target, target) == 0)
            return i;
    return -1;
}

static void add_flags(bool *to, const bool *from, int n)
{
    for (int i = 0; i < n; i++)
        to[i] = to[i] || from[i];
}

// The changes() of a table count as a source, so the branches before and after them are unrelated.
static int count_streams(const struct matching *m, const struct sketch_node *n)
{
    return sketch_is_table_changes(n, m->arena) ? 0 : n->n_inputs;
}

static void trace_origins(const struct matching *m, struct candidate *all, int n)
{
    int width = m->was->n_nodes;

    for (struct candidate *c = all; c < all + n; c++) {
        int n_streams = count_streams(m, c->node);
        bool is_shared = find_target(m->new, m->is->n_nodes, c->target) >= 0;

        c->shared = is_shared ? find_target(m->old, width, c->target) : -1;
        c->origins = arena_zalloc(m->arena, (size_t)width + 1);
        c->ends = arena_zalloc(m->arena, (size_t)width + 1);
        if (n_streams == 0 && c->shared >= 0)
            c->origins[c->shared] = true;
        for (int k = 0; k < n_streams; k++)
            add_flags(c->origins, all[c->node->inputs[k].node].origins, width);
    }
}

static void trace_ends(const struct matching *m, struct candidate *all, int n)
{
    for (int i = n - 1; i >= 0; i--) {
        struct candidate *c = &all[i];
        // A join only looks its table up.
        bool is_end = !has_kind(c->node, c->target) && !has_kind(c->node, "join");
        uint64_t terms[] = {c->node->own, c->readers, bytes_hash(bytes_str(c->target), 0)};

        c->has_target = c->has_target || is_end;
        if (is_end && c->shared >= 0)
            c->ends[c->shared] = true;
        for (int k = count_streams(m, c->node) - 1; k >= 0; k--) {
            struct candidate *from = &all[c->node->inputs[k].node];

            add_flags(from->ends, c->ends, m->was->n_nodes);
            from->has_target = from->has_target || c->has_target;
            from->readers += bytes_hash(bytes_of(terms, sizeof terms), 0);
        }
    }
}

// --- pairs ---

static bool flags_meet(const bool *x, const bool *y, int n)
{
    for (int i = 0; i < n; i++)
        if (x[i] && y[i])
            return true;
    return false;
}

static unsigned likeness_of(const struct matching *m, int old, int new)
{
    const struct candidate *x = &m->old[old], *y = &m->new[new];
    const struct plan_node *n = &m->is->plan->nodes[new];
    const char *old_name = json_get_text(&x->node->config, "given_name", x->node->id, m->arena);
    int width = m->was->n_nodes;
    bool is_named =
        n->name != NULL && strcmp(n->name, old_name) == 0 && has_kind(x->node, y->node->kind);

    if (is_named || strcmp(x->target, y->target) != 0)
        return is_named ? LIKE_NAME : 0;
    if (plan_node_sorts(n) && sketch_shared_outputs(m->was, old, m->is, m->arena) !=
                                  sketch_shared_outputs(m->is, new, m->was, m->arena))
        return 0;
    bool has_table = n->kind == NODE_INTO || (n->kind == NODE_AGGREGATE && n->aggregate.table >= 0);

    return (n->kind == NODE_SOURCE ? LIKE_SOURCE : 0U) |
           (x->node->meaning == y->node->meaning ? LIKE_MEANING : 0U) |
           (x->node->own == y->node->own ? LIKE_CODE : 0U) |
           (x->readers == y->readers ? LIKE_READERS : 0U) |
           (memcmp(x->ends, y->ends, (size_t)width) == 0 ? LIKE_ENDS : 0U) |
           (flags_meet(x->ends, y->ends, width) || (!x->has_target && !y->has_target) ? LIKE_END
                                                                                      : 0U) |
           (has_table || flags_meet(x->origins, y->origins, width) ? LIKE_ORIGIN : 0U);
}

// Returns the nearest matched operator upstream, along the first inputs, or -1.
static int matched_before(const struct candidate *all, int i)
{
    do
        i = all[i].node->n_inputs > 0 ? all[i].node->inputs[0].node : -1;
    while (i >= 0 && all[i].partner < 0);
    return i;
}

static bool is_replaced(const struct matching *m, int old)
{
    for (int i = 0; i < m->is->n_nodes; i++)
        if (m->new[i].partner < 0 && (m->likeness[old * m->is->n_nodes + i] & LIKE_MEANING) != 0 &&
            flags_meet(m->new[i].ends, m->new[i].ends, m->was->n_nodes))
            return false;
    return true;
}

static bool rule_applies(const struct matching *m, unsigned rule, int old, int new)
{
    if (m->old[old].partner >= 0 || m->new[new].partner >= 0 ||
        ((m->likeness[old * m->is->n_nodes + new] | LIKE_PLACE | LIKE_REPLACED) & rule) != rule ||
        ((rule & LIKE_REPLACED) != 0 && !is_replaced(m, old)))
        return false;
    if ((rule & LIKE_PLACE) == 0)
        return true;
    int before = matched_before(m->old, old);

    return before >= 0 && m->old[before].partner == matched_before(m->new, new);
}

static bool has_rival(const struct matching *m, unsigned rule, int old, int new)
{
    for (int i = 0; i < m->was->n_nodes; i++)
        if (i != old && rule_applies(m, rule, i, new))
            return true;
    for (int i = 0; i < m->is->n_nodes; i++)
        if (i != new && rule_applies(m, rule, old, i))
            return true;
    return false;
}

// Returns whether the rule has matched any operators.
static bool apply_rule(struct matching *m, unsigned rule)
{
    bool has_matched = false;

    for (int old = 0; old < m->was->n_nodes; old++)
        for (int new = 0; new < m->is->n_nodes; new++)
            if (rule_applies(m, rule, old, new) &&
                ((rule & LIKE_MEANING) != 0 || !has_rival(m, rule, old, new))) {
                m->old[old].partner = new;
                m->new[new].partner = old;
                has_matched = true;
            }
    return has_matched;
}

// --- ids ---

// Numbers the positional id of a new operator anew, if the running plan uses it.
static const char *unused_id(const struct matching *m, int node, const char *const *given)
{
    const char *positional = m->is->nodes[node].id, *id = positional;
    const char *number = strrchr(positional, '#');
    bool is_numbered = number != NULL && number[1 + strspn(number + 1, "0123456789")] == 0;
    int stem = is_numbered ? (int)(number - positional) : (int)strlen(positional);

    for (int k = 2;; k++) {
        bool is_used = sketch_find_node(m->was, id) >= 0 ||
                       (id != positional && sketch_find_node(m->is, id) >= 0);

        for (int i = 0; i < node && !is_used; i++)
            is_used = strcmp(given[i], id) == 0;
        if (!is_used)
            return id;
        id = arena_printf(m->arena, "%.*s#%d", stem, positional, k);
    }
}

void operator_ids_match(const struct sketch *was, const struct sketch *is, struct arena *a,
                        struct buf *ids)
{
    struct matching m = {was, is, candidates_of(was, a), candidates_of(is, a), .arena = a};
    const char **given = arena_alloc(a, (size_t)is->n_nodes * sizeof *given);

    ASSERT(is->plan != NULL && is->plan->inherited_ids.n == 0);
    trace_origins(&m, m.old, was->n_nodes);
    trace_origins(&m, m.new, is->n_nodes);
    trace_ends(&m, m.old, was->n_nodes);
    trace_ends(&m, m.new, is->n_nodes);
    m.likeness =
        arena_alloc(a, ((size_t)was->n_nodes + 1) * (size_t)is->n_nodes * sizeof(unsigned));
    for (int old = 0; old < was->n_nodes; old++)
        for (int new = 0; new < is->n_nodes; new++)
            m.likeness[old * is->n_nodes + new] = likeness_of(&m, old, new);
    // A match may remove a rival under an earlier rule.
    for (size_t rule = 0; rule < ARRAY_LEN(match_rules);)
        rule = apply_rule(&m, match_rules[rule]) ? 0 : rule + 1;
    for (int i = 0; i < is->n_nodes; i++) {
        int old = m.new[i].partner;

        given[i] = old >= 0 ? was->nodes[old].id : unused_id(&m, i, given);
        if (strcmp(given[i], is->nodes[i].id) != 0)
            plan_inherited_id_append(ids, is->nodes[i].id, given[i]);
    }
}

int operator_ids_inherit(const struct plan *p, const char *running_path, struct buf *ids,
                         struct err *e)
{
    struct arena a = {0};
    struct sketch was, is;
    struct db *db;
    int rc = file_open_made(running_path, &db, e);

    if (rc == LEAT_ENOTFOUND) // nothing is stored under any id
        return 0;
    if (rc == 0) {
        rc = sketch_of_file(db, p, &a, &was, e);
        db_close(db);
    }
    if (rc == 0)
        rc = sketch_of_plan(p, &(struct ddl){0}, &a, &is, e);
    if (rc == 0)
        operator_ids_match(&was, &is, &a, ids);
    arena_deinit(&a);
    return err_wrap(e, rc, "%s", running_path);
}
