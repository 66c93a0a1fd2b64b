// SPDX-License-Identifier: Apache-2.0
//
// Fingerprints: three hashes per node that are stored in the job database and compared with the
// plan at the next start (projections/upgrade/differences.c):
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
#include "runtime/plan/plan_passes.h"

#include "runtime/expr/expr.h"
#include "runtime/plan/settings/setting_fingerprint.h"

static int add_expr(void *arg, struct plan_expr *x)
{
    struct buf *b = arg;

    if (x->compiled != NULL)
        expr_normalised(x->compiled, b);
    else if (x->fn != NULL)
        x->fn->ops->fingerprint(x->fn, b);
    else
        fingerprint_value(b, &x->constant);
    buf_append_byte(b, ';');
    return 0;
}

static void add_fn(void *arg, struct fn *f)
{
    f->ops->fingerprint(f, arg);
    buf_append_byte(arg, ';');
}

static uint64_t own_of(struct buf *b, const struct plan *p, struct plan_node *n)
{
    buf_clear(b);
    buf_printf(b, "%s(", plan_node_word(n));
    fingerprint_node(p, n, b);
    (void)plan_node_exprs(n, add_expr, b);
    plan_node_fns(n, add_fn, b);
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
