// SPDX-License-Identifier: Apache-2.0
//
// A working copy can safely point to a cache entry, since entries are evicted only between steps.
#include "operators/cache/process_state_edits.h"

#define SEE_COPY BYTES_LIT("")

struct working_copy {
    struct state_edits *of;
    struct keyed_entry *entry;
    struct tree *tree; // the parsed state; NULL once a function has replaced the whole state
};

// The state edits that one Lua call has made, kept so that they can be undone.
struct applied {
    struct tree *tree;
    const struct tree_edit *edits;
    size_t n;
};

void state_edits_init(struct state_edits *d, struct keyed *k)
{
    d->keyed = k;
    hashmap_init(&d->by_key, 0);
    arena_init(&d->arena);
    arena_init(&d->scratch);
}

void state_edits_clear(struct state_edits *d)
{
    hashmap_deinit(&d->by_key);
    arena_deinit(&d->arena);
    arena_deinit(&d->scratch);
    state_edits_init(d, d->keyed);
}

size_t state_edits_held(const struct state_edits *d)
{
    return d->arena.used + d->by_key.cap * sizeof(struct hashmap_slot);
}

static bool is_in_copy(const struct keyed_body *b)
{
    return !bytes_is_null(b->state) && b->state.n == 0;
}

static void set_tree(struct working_copy *working_copy, struct tree *t)
{
    run_undo_bytes(working_copy->of->keyed->op->run, working_copy, sizeof *working_copy);
    working_copy->tree = t;
}

struct tree *state_edits_open(struct state_edits *d, struct keyed_entry *x, struct keyed_body *b)
{
    struct working_copy *working_copy;

    if (!is_in_copy(b) && !tree_is_large(b->state))
        return NULL;
    working_copy = hashmap_get(&d->by_key, x->k.key);
    if (working_copy == NULL && is_in_copy(b))
        return NULL; // the stored state is corrupt; the caller's decoding will report that
    if (working_copy == NULL) {
        working_copy = arena_alloc(&d->arena, sizeof *working_copy);
        *working_copy = (struct working_copy){.of = d, .entry = x};
        (void)hashmap_put(&d->by_key, x->k.key, working_copy);
    }
    if (working_copy->tree == NULL) {
        ASSERT(!is_in_copy(b));
        set_tree(working_copy, tree_new(b->state, &d->arena));
    }
    if (tree_open(working_copy->tree, NULL, &working_copy->tree->root) != NULL)
        return working_copy->tree;
    b->state = tree_packed(&working_copy->tree->root, run_arena(d->keyed->op->run));
    return NULL;
}

static void undo_edits(void *arg)
{
    const struct applied *a = arg;

    for (size_t i = a->n; i > 0; i--)
        tree_undo(a->tree, &a->edits[i - 1]);
}

int state_edits_edit(struct state_edits *d, struct keyed_entry *x, struct keyed_body *b,
                     const struct fn_keyed *call, struct err *e)
{
    struct run *r = d->keyed->op->run;
    struct applied *a = arena_alloc(run_arena(r), sizeof *a);
    int rc;

    *a = (struct applied){call->tree, call->edits, call->n_edits};
    for (size_t i = 0; i < call->n_edits; i++)
        tree_apply(call->tree, &call->edits[i]);
    run_undo_call(r, undo_edits, a);
    b->state = SEE_COPY;
    rc = keyed_set(d->keyed, x, b, true, e);
    if (rc < 0)
        return rc;
    return keyed_check_size(x->body.n - b->trailer.n + tree_size(&call->tree->root), e);
}

void state_edits_forget(struct state_edits *d, const struct keyed_entry *x)
{
    struct working_copy *working_copy = d->by_key.n > 0 ? hashmap_get(&d->by_key, x->k.key) : NULL;

    if (working_copy != NULL)
        set_tree(working_copy, NULL);
}

static struct keyed_body body_of(const struct working_copy *working_copy)
{
    struct keyed_body b;
    int rc;

    arena_reset(&working_copy->of->scratch);
    rc = keyed_unpack(working_copy->entry, &working_copy->of->scratch, &b, NULL);
    ASSERT(rc == 0); // these bytes were already packed or unpacked without error
    return b;
}

static void set_state(const struct working_copy *working_copy, struct keyed_body b,
                      struct bytes state)
{
    int rc;

    b.state = state;
    rc = keyed_set(working_copy->of->keyed, working_copy->entry, &b, false, NULL);
    ASSERT(rc == 0); // state_edits_edit has checked the size
}

// Undoes a flush. This is needed when the job flushes after each record and that record then fails.
static void undo_flush(void *arg)
{
    struct keyed_body b = body_of(arg);

    if (!bytes_is_null(b.state)) // the flush may have deleted an expired state
        set_state(arg, b, SEE_COPY);
}

static void pack_copies(struct state_edits *d, bool undo)
{
    struct bytes key;
    void *value;

    for (size_t i = 0; hashmap_next(&d->by_key, &i, &key, &value);) {
        struct working_copy *working_copy = value;
        struct keyed_body b = body_of(working_copy);

        if (!is_in_copy(&b))
            continue;
        ASSERT(working_copy->tree != NULL);
        set_state(working_copy, b, tree_packed(&working_copy->tree->root, &d->scratch));
        if (undo)
            run_undo_call(d->keyed->op->run, undo_flush, working_copy);
    }
}

void state_edits_flush(struct state_edits *d)
{
    pack_copies(d, true);
}

void state_edits_end(struct state_edits *d)
{
    pack_copies(d, false);
    state_edits_clear(d);
}
