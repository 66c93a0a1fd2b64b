// SPDX-License-Identifier: Apache-2.0
//
// An item's key is the target and the key of the row's address. Its content is the record: key,
// value, the key's bytes, binary fields, the value's bytes with their format, and headers (pack.h).
#include "operators/support/sink_changes.h"

#include "operators/cache/pack.h"
#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/heap.h"
#include "runtime/engine/delivery.h"
#include "runtime/plan/changelogs/keyed_outputs.h"
#include "runtime/plan/editions/recompute_advice.h"
#include "runtime/plan/sinks/plan_sink_changes.h"
#include "runtime/plan/sinks/plan_sinks.h"

static struct sink_changes *sink_of(struct output_changes *c)
{
    return container_of(c, struct sink_changes, changes);
}

// Tests whether the run's outputs are only compared. Those of a backfill are sent, and so tracked.
static bool only_lists(struct run *r)
{
    return run_lists(r) && (!run_backfills(r) || fail_switch("backfill_untracked"));
}

// --- items ---

static void pack_optional(struct buf *out, struct bytes s)
{
    pack_u8(out, !bytes_is_null(s));
    if (!bytes_is_null(s))
        pack_run(out, s);
}

static int unpack_optional(struct bytes *in, struct bytes *s)
{
    uint8_t is_present = 0;
    int rc = unpack_u8(in, &is_present);

    *s = BYTES_NULL;
    return rc == 0 && is_present ? unpack_run(in, s) : rc;
}

static int pack_record(const struct sink_changes *s, const struct event *ev, struct buf *out,
                       struct err *e)
{
    int rc = pack_value(out, &ev->key, e);

    if (rc == 0)
        rc = pack_value(out, &ev->view.root, e);
    pack_optional(out, ev->key_raw);
    pack_optional(out, ev->binary_fields);
    pack_optional(out, s->lists_state ? ev->view.raw : BYTES_NULL);
    pack_u8(out, (uint8_t)ev->view.format);
    pack_headers(out, ev);
    return rc;
}

// Gives the item's record, at the position of the record `row`.
static int unpack_record(struct sink_changes *s, const struct event *row, struct bytes in,
                         struct event *ev, struct err *e)
{
    struct arena *a = run_arena(s->op.run);
    struct value value;
    struct bytes raw;
    uint8_t format;

    *ev = *row;
    if (unpack_value(&in, &ev->key) < 0 || unpack_value(&in, &value) < 0 ||
        unpack_optional(&in, &ev->key_raw) < 0 || unpack_optional(&in, &ev->binary_fields) < 0 ||
        unpack_optional(&in, &raw) < 0 || unpack_u8(&in, &format) < 0 ||
        unpack_headers(in, ev, a) < 0)
        return err_set(e, LEAT_ECORRUPT, "a row that %s has sent cannot be read", s->op.node->id);
    view_of(&ev->view, s->op.node->fields, value, a);
    ev->view.raw = raw;
    ev->view.format = (enum format)format;
    ev->old = NULL;
    return 0;
}

// Gives the key of the event's item, or BYTES_NULL if the receiver cannot identify its row.
static int item_key(struct sink_changes *s, struct event *ev, struct bytes *out, struct err *e)
{
    struct buf packed = BUF_EMPTY;
    struct bytes target;
    struct value key;
    int rc = s->renderer->address(&s->op, ev, &target, &key, e);

    *out = BYTES_NULL;
    if (rc != 0 || value_is_nil(&key))
        return rc;
    pack_run(&packed, target);
    rc = value_is_object(&key) ? value_write_json(&key, &packed, e)
                               : value_key_bytes(&key, &packed, e);
    *out = arena_copy(run_arena(s->op.run), buf_bytes(&packed));
    buf_deinit(&packed);
    return rc;
}

// Copies an event for the rest of the record's processing.
static struct event retain(struct sink_changes *s, const struct event *ev)
{
    struct event copy = *ev;

    if (ev->old != NULL) {
        copy.old = arena_alloc(run_arena(s->op.run), sizeof *copy.old);
        *copy.old = *ev->old;
    }
    return copy;
}

static int add_item(struct sink_changes *s, struct event *ev, struct bytes key, struct err *e)
{
    struct retraction *state = &s->changes.state;
    struct buf content = BUF_EMPTY;
    int rc = pack_record(s, ev, &content, e);

    if (rc == 0) {
        ARRAY_RESERVE(s->arrived, s->cap_arrived, state->n_now + 1);
        s->arrived[state->n_now] = retain(s, ev);
        retraction_add(state, ev, key, buf_bytes(&content));
    }
    buf_deinit(&content);
    return rc;
}

// --- sending ---

static struct event deletion_of(struct sink_changes *s, const struct event *ev)
{
    struct arena *a = run_arena(s->op.run);
    struct event deletion = *ev;

    deletion.old = arena_alloc(a, sizeof *deletion.old);
    view_of(deletion.old, NULL, ev->view.root, a);
    view_of(&deletion.view, s->op.node->fields, VALUE_OF_MISSING, a);
    return deletion;
}

static int send_derived(struct sink_changes *s, struct event *ev, struct err *e)
{
    s->is_derived = true;
    int rc = s->renderer->send(&s->op, ev, e);
    s->is_derived = false;
    return rc;
}

// A listing of the old code's outputs also needs the request that deletes the row.
static int send_listed(struct sink_changes *s, struct event *ev, struct err *e)
{
    int rc = s->renderer->send(&s->op, ev, e);

    if (rc != 0 || !run_begin_listed_deletion(s->op.run))
        return rc;

    struct event deletion = deletion_of(s, ev);
    rc = send_derived(s, &deletion, e);
    run_end_listed_deletion(s->op.run);
    return rc;
}

static int send_upsert(struct output_changes *c, const struct event *row,
                       const struct retraction_item *x, struct err *e)
{
    struct sink_changes *s = sink_of(c);
    struct event ev;

    for (size_t i = 0; i < c->state.n_now; i++)
        if (x == &c->state.now[i])
            return s->renderer->send(&s->op, &s->arrived[i], e);

    int rc = unpack_record(s, row, x->content, &ev, e);
    if (rc != 0)
        return rc;
    return only_lists(s->op.run) ? send_listed(s, &ev, e) : send_derived(s, &ev, e);
}

static int send_deletion(struct output_changes *c, const struct event *row,
                         const struct retraction_item *x, struct err *e)
{
    struct sink_changes *s = sink_of(c);
    struct event sent;
    struct bytes key;
    int rc = unpack_record(s, row, x->content, &sent, e);

    if (rc != 0 || (s->tombstone == NULL && fail_switch("sink_no_retractions")))
        return rc;

    struct event deletion = deletion_of(s, &sent), own = deletion;
    if (s->tombstone == NULL)
        return send_derived(s, &deletion, e);
    // A tombstone keeps its headers, unless the address is made of those of the row.
    own.headers = s->tombstone->headers;
    own.n_headers = s->tombstone->n_headers;
    if (item_key(s, &own, &key, &(struct err){0}) != 0 || !bytes_eq(key, x->key))
        return send_derived(s, &deletion, e);
    return s->renderer->send(&s->op, &own, e);
}

static int send_untracked(struct output_changes *c, const struct event *row, struct err *e)
{
    struct sink_changes *s = sink_of(c);
    bool is_insert =
        run_row_changelog(s->op.run) != NULL && row->old != NULL && value_is_nil(&row->old->root);

    if (!is_insert && s->warning.kind == NULL)
        condition_set(&s->warning, CODE("filtered-row-stays"), s->op.node->line,
                      "the job does not know which of its earlier rows sink %s has, so the sink "
                      "gets every tombstone, and no deletion when such a row stops passing a "
                      "filter or gets another key: %s, then remove those at the receiver",
                      plan_node_sink(s->op.node)->name, recompute_advice(run_plan(s->op.run)));
    return s->tombstone != NULL ? s->renderer->send(&s->op, s->tombstone, e) : 0;
}

static uint64_t hash_item(const struct output_changes *c, const struct retraction_item *x)
{
    return bytes_hash(x->key, bytes_hash(bytes_str(plan_node_sink(c->state.op->node)->name), 2));
}

static const struct output_changes_ops ops = {.upsert = send_upsert,
                                              .remove = send_deletion,
                                              .untracked = send_untracked,
                                              .hash = hash_item,
                                              .every_row = true};

// --- the hooks ---

int sink_changes_open(struct operator *o, const struct sink_renderer *renderer, struct err *e)
{
    struct sink_changes *s = (struct sink_changes *)o;
    struct retraction_spec spec = {
        .indexed = plan_node_stores_records(o->node), .contents = true, .sorted = true};

    s->renderer = renderer;
    s->lists_state = plan_node_lists_state(run_plan(o->run), o->node);
    s->changes = (struct output_changes){
        .ops = &ops, .shared = true, .lists_hidden = plan_sink_rekeys(run_plan(o->run), o->node)};
    return o->node->retracts ? retraction_open(&s->changes.state, o, &spec, e) : 0;
}

void sink_changes_close(struct operator *o)
{
    struct sink_changes *s = (struct sink_changes *)o;

    retraction_close(&s->changes.state);
    heap_free(s->arrived);
}

int sink_changes_process(struct operator *o, struct event *ev, int input, struct err *e)
{
    struct sink_changes *s = (struct sink_changes *)o;
    bool deletes = value_is_nil(&ev->view.root);
    struct bytes key;

    (void)input;
    if (!o->node->retracts)
        return s->renderer->send(o, ev, e);
    if (only_lists(o->run))
        return deletes || s->lists_state ? 0 : send_listed(s, ev, e);
    if (deletes) {
        run_undo_bytes(o->run, (void *)&s->tombstone, sizeof(void *));
        s->tombstone = arena_alloc(run_arena(o->run), sizeof *s->tombstone);
        *s->tombstone = retain(s, ev);
        return 0;
    }

    int rc = item_key(s, ev, &key, e);
    if (rc != 0)
        return rc;
    return bytes_is_null(key) ? s->renderer->send(o, ev, e) : add_item(s, ev, key, e);
}

int sink_changes_row(struct operator *o, const struct event *row, struct err *e)
{
    struct sink_changes *s = (struct sink_changes *)o;
    int rc = output_changes_settle(&s->changes, row, e);

    s->tombstone = NULL;
    return rc;
}

int sink_changes_list(struct operator *o, int64_t time, struct err *e)
{
    struct sink_changes *s = (struct sink_changes *)o;

    if (!s->lists_state)
        return 0;
    if (s->changes.state.began_late)
        return err_set(e, LEAT_EINVAL, "the job does not know all rows that sink %s has",
                       plan_node_sink(o->node)->name);
    return output_changes_list(&s->changes, time, e);
}

void sink_changes_conditions(const struct operator *o, struct diagnostics *out)
{
    condition_list(&((const struct sink_changes *)o)->warning, out);
}
