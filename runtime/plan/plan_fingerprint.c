// SPDX-License-Identifier: Apache-2.0
//
// Fingerprints: three hashes per node that are stored in the job database and compared with the
// plan at the next start (projections/deploy/differences.c):
//
//   own          the kind and settings, the expressions in canonical form with their constants,
//                and the code of the functions
//   fingerprint  own, and the fingerprints of the inputs: the node with everything upstream
//   shape        the layout of the node's state rows; 0 if it has none. While the shape is
//                unchanged, a changed node can continue from the existing state
//
// Comments, moved lines, renamed locals and whitespace in expressions do not affect the hashes.
// Neither do settings that control only timing (SETTING_WHEN).
//
// The hashes are persistent: a change to the algorithm requires a new FINGERPRINT_FORMAT.
// They also cover code that cannot affect a result, and they omit the code of a function that
// reaches a table with a float or a boolean as a key. plan_fingerprint_align corrects both for a
// comparison, from what the functions of the two plans can reach (fn_ops.behavior).
#include "runtime/plan/plan_fingerprint.h"

#include "runtime/base/heap.h"
#include "runtime/expr/expr.h"
#include "runtime/plan/fn_facts.h"
#include "runtime/plan/plan_lookup_joins.h"
#include "runtime/plan/plan_passes.h"
#include "runtime/plan/plan_schema_subjects.h"
#include "runtime/plan/settings/setting_fingerprint.h"

struct description {
    struct buf *out;
    bool of_behavior;
    bool is_unknown; // the behavior of a function is not known
};

static void add_fn(void *arg, struct fn *f)
{
    struct description *d = arg;

    if (!d->of_behavior)
        f->ops->fingerprint(f, d->out);
    else if (f->ops->behavior == NULL || !f->ops->behavior(f, d->out))
        d->is_unknown = true;
    buf_append_byte(d->out, ';');
}

static int add_expr(void *arg, struct plan_expr *x)
{
    struct description *d = arg;

    if (x->compiled == NULL && x->fn != NULL) {
        add_fn(d, x->fn);
        return 0;
    }
    if (x->compiled != NULL)
        expr_normalised(x->compiled, d->out);
    else
        fingerprint_value(d->out, &x->constant);
    buf_append_byte(d->out, ';');
    return 0;
}

static void describe(struct description *d, const struct plan *p, struct plan_node *n)
{
    buf_clear(d->out);
    buf_printf(d->out, "%s(", plan_node_word(n));
    fingerprint_node(p, n, d->out);
    (void)plan_node_exprs(n, add_expr, d);
    plan_node_fns(n, add_fn, d);
}

static uint64_t own_of(struct buf *b, const struct plan *p, struct plan_node *n)
{
    describe(&(struct description){.out = b}, p, n);
    return bytes_hash(buf_bytes(b), 0);
}

static uint64_t shape_of(struct buf *b, const struct plan *p, const struct plan_node *n)
{
    buf_clear(b);
    if (n->word->shape != NULL)
        n->word->shape(p, n, b);
    return b->n > 0 ? bytes_hash(buf_bytes(b), 0) | 1 : 0;
}

static uint64_t fingerprint_of(struct buf *b, const struct plan *p, const struct plan_node *n)
{
    buf_clear(b);
    buf_append_be64(b, n->own);
    for (int k = 0; k < n->n_inputs; k++)
        buf_printf(b, "<%d:%016llx", (int)n->inputs[k].port,
                   (unsigned long long)p->nodes[n->inputs[k].node].fingerprint);
    return bytes_hash(buf_bytes(b), 0);
}

void plan_pass_fingerprints(struct plan *p)
{
    struct buf b = BUF_EMPTY;

    for (int i = 0; i < p->n_nodes; i++) {
        struct plan_node *n = &p->nodes[i];

        n->own = own_of(&b, p, n);
        n->shape = shape_of(&b, p, n);
        n->fingerprint = fingerprint_of(&b, p, n);
    }
    buf_clear(&b);
    buf_printf(&b, "%s/%d", p->job, p->version);
    for (int i = 0; i < p->n_nodes; i++)
        buf_append_be64(&b, p->nodes[i].fingerprint);
    for (int i = 0; i < p->n_tables; i++)
        buf_printf(&b, "%s(%s)", p->tables[i].name,
                   p->tables[i].select != NULL ? p->tables[i].select : p->tables[i].body);
    p->fingerprint = bytes_hash(buf_bytes(&b), 0);
    buf_deinit(&b);
}

// --- comparisons ---

static bool is_same_subject(const struct plan_schema *x, const struct plan_schema *y)
{
    if (x->subject == NULL || y->subject == NULL || (x->proto == NULL) != (y->proto == NULL))
        return false;
    const struct schema *a = x->subject->schema, *b = y->subject->schema;
    bool same = bytes_eq(a->source.text, b->source.text) &&
                a->source.n_parts == b->source.n_parts &&
                strcmp(a->name != NULL ? a->name : "", b->name != NULL ? b->name : "") == 0;

    for (size_t i = 0; same && i < a->source.n_parts; i++)
        same = bytes_eq(a->source.parts[i].text, b->source.parts[i].text);
    return same;
}

// Tests whether a source's records may be stored, with only the fields that the job now reads.
static bool may_store_records(const struct plan *p, int source)
{
    for (int i = source; i < p->n_nodes; i++) {
        const struct plan_node *n = &p->nodes[i];
        bool keeps = n->kind == NODE_AGGREGATE
                         ? n->aggregate.window.kind == WINDOW_LAST
                         : n->shape != 0 || n->traits.waits != NULL || n->tracks_rows;

        if (keeps && plan_reaches(p, source, i))
            return true;
    }
    return false;
}

// A source's hash covers the fields of its subject that the job reads. Reading others of the same
// schema changes no branch, unless stored records lack them.
static bool only_reads_other_fields(const struct plan *old, const struct plan_node *n,
                                    const struct plan *now, const struct plan_node *m)
{
    return now->is_automatic && n->kind == NODE_SOURCE && m->kind == NODE_SOURCE &&
           is_same_subject(&n->source.schema, &m->source.schema) &&
           !may_store_records(old, (int)(n - old->nodes));
}

static enum fact behaves_alike(const struct plan *p, struct plan_node *n, const struct plan *q,
                               struct plan_node *m)
{
    struct buf x = BUF_EMPTY, y = BUF_EMPTY;
    struct description d = {.out = &x, .of_behavior = true};
    const char *meaning = n->kind == NODE_SOURCE ? n->source.schema.meaning : NULL;

    if (only_reads_other_fields(p, n, q, m))
        n->source.schema.meaning = m->source.schema.meaning;
    describe(&d, p, n);
    if (n->kind == NODE_SOURCE)
        n->source.schema.meaning = meaning;
    d.out = &y;
    describe(&d, q, m);
    enum fact alike = bytes_eq(buf_bytes(&x), buf_bytes(&y)) ? FACT_YES : FACT_NO;
    buf_deinit(&x);
    buf_deinit(&y);
    return d.is_unknown ? FACT_UNKNOWN : alike;
}

// Gives `n` the hash of a node of `now` that behaves alike, unless one has its hash already. The
// matching of operators needs this, since it comes before their ids agree.
static void align_with_any(struct plan *old, struct plan_node *n, const struct plan *now)
{
    struct plan_node *end = now->nodes + now->n_nodes;

    for (struct plan_node *m = now->nodes; m < end; m++)
        if (m->own == n->own)
            return;
    for (struct plan_node *m = now->nodes; m < end; m++)
        if (m->word == n->word && behaves_alike(old, n, now, m) == FACT_YES) {
            n->own = m->own;
            return;
        }
}

static void align(struct plan *old, const struct plan *now)
{
    struct buf b = BUF_EMPTY;

    for (struct plan_node *n = old->nodes; n < old->nodes + old->n_nodes; n++) {
        if (now->is_automatic && !n->word->state_has_own_hash)
            align_with_any(old, n, now);
        for (struct plan_node *m = now->nodes; m < now->nodes + now->n_nodes; m++) {
            enum fact alike =
                strcmp(n->id, m->id) == 0 ? behaves_alike(old, n, now, m) : FACT_UNKNOWN;

            if (alike == FACT_YES && !n->word->state_has_own_hash)
                n->own = m->own;
            else if (alike == FACT_NO && n->own == m->own)
                n->own = ~m->own;
        }
        n->fingerprint = fingerprint_of(&b, old, n);
    }
    buf_deinit(&b);
}

void plan_fingerprint_align(struct plan *old, const struct plan *now)
{
    struct plan *copy = NULL; // the functions of `now` may be running on another thread

    if (now->load_other == NULL || now->code.n == 0 || bytes_eq(old->code, now->code) ||
        now->load_other(now, now->code, now->edition, &copy, &(struct err){0}) != 0)
        return;
    if (copy->fingerprint == now->fingerprint)
        align(old, copy);
    plan_free(copy);
}

struct node_hashes plan_fingerprint_without(const struct plan *p, const struct plan_node *n,
                                            const bool *omitted)
{
    struct plan_aggregate *kept = heap_alloc((size_t)n->aggregate.n * sizeof *kept);
    struct plan_node fewer = *n;
    struct buf b = BUF_EMPTY;
    struct node_hashes hashes;

    fewer.aggregate.aggs = kept;
    fewer.aggregate.n = 0;
    for (int i = 0; i < n->aggregate.n; i++)
        if (!omitted[i])
            kept[fewer.aggregate.n++] = n->aggregate.aggs[i];
    hashes.own = own_of(&b, p, &fewer);
    hashes.shape = shape_of(&b, p, &fewer);
    buf_deinit(&b);
    heap_free(kept);
    return hashes;
}
