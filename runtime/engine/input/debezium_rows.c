// SPDX-License-Identifier: Apache-2.0
//
// Applies Debezium's change events to the stored rows. The header has the rules, and
// debezium_entry.h the encoding.
#include "runtime/engine/input/debezium_rows.h"

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/engine/input/debezium_entry.h"
#include "runtime/schema/debezium/connect.h"
#include "runtime/schema/json_object.h"

#define TRUNCATES BYTES_LIT("t")
#define SNAPSHOTS BYTES_LIT("s")

enum { KEY_CHANGES_MAX = 64, SHARING_MAX = 64 };

// PostgreSQL moves values out of a row of about this size. Their JSON is rarely smaller.
enum { TOAST_BYTES = 2000 };
// It leaves values of up to 24 bytes in the row. Numbers with fewer digits are that small.
enum { OUT_OF_LINE_DIGITS_MIN = 32 };

static struct bytes row_entry(struct bytes key, struct arena *a)
{
    uint8_t *entry = arena_alloc(a, key.n + 1);

    entry[0] = 'r';
    memcpy(entry + 1, key.p, key.n);
    return bytes_of(entry, key.n + 1);
}

// --- the table ---

int debezium_rows_open(struct debezium_rows *d, struct states *states, const struct plan_node *n,
                       struct err *e)
{
    static const char *const names[] = {"entry"};
    struct state_spec spec = {.table = -1, .key_names = names, .n_key = 1};
    struct buf id = BUF_EMPTY;

    buf_printf(&id, "%s/rows", n->id);
    spec.id = buf_cstr(&id);
    d->states = states;

    int rc = states->ops->open(states, &spec, &d->state, e);
    buf_deinit(&id);
    return rc;
}

// Gives an entry's content, or BYTES_NULL.
static int get(const struct debezium_rows *d, struct bytes entry, struct arena *a,
               struct bytes *blob, struct err *e)
{
    struct value name = {.type = VALUE_BYTES, .s = entry};
    int rc = d->states->ops->get(d->state, &(struct state_key){.parts = &name}, a, blob, e);

    if (rc <= 0)
        *blob = BYTES_NULL;
    return rc < 0 ? rc : 0;
}

// Writes an entry, or deletes it for BYTES_NULL.
static int put(const struct debezium_rows *d, struct bytes entry, struct bytes blob, struct err *e)
{
    struct value name = {.type = VALUE_BYTES, .s = entry};
    struct state_key k = {.parts = &name};

    return bytes_is_null(blob) ? d->states->ops->del(d->state, &k, e)
                               : d->states->ops->put(d->state, &k, NULL, blob, e);
}

int debezium_rows_undo(const struct debezium_rows *d, const struct debezium_outcome *o,
                       struct err *e)
{
    return bytes_is_null(o->entry) ? 0 : put(d, o->entry, o->before, e);
}

// --- filling gaps ---

// A change that is being applied.
struct applying {
    const struct debezium_rows *rows;
    const struct debezium_change *change;
    struct arena *arena;
    struct debezium_outcome *out;
    struct bytes entry;
    bool has_stored;
    struct debezium_entry stored;
    struct bytes snapshots; // the entry SNAPSHOTS
    // The row's columns, and the gaps among them that are not filled yet.
    struct value_object columns;
    struct debezium_gap *gaps;
    size_t n_gaps;
    bool has_doubted; // change->doubtful has been compared with the previous version
};

static struct value_object members_of(struct bytes json, struct arena *a)
{
    struct value v;

    if (json.n == 0 || value_decode(FORMAT_JSON, json, a, &v, NULL) != 0)
        return (struct value_object){0};
    return json_object_of(&v, a);
}

static struct value *column_of(const struct value_object *o, struct bytes name)
{
    for (size_t i = 0; i < o->n; i++)
        if (bytes_eq(o->names[i], name))
            return &o->values[i];
    return NULL;
}

static bool is_among(const struct value_object *list, struct bytes name)
{
    for (size_t i = 0; i < list->n; i++)
        if (list->values[i].type == VALUE_TEXT && bytes_eq(list->values[i].s, name))
            return true;
    return false;
}

static bool is_large(const struct value *v)
{
    return (v->type == VALUE_TEXT || v->type == VALUE_DOC_ARRAY) && v->s.n >= TOAST_BYTES;
}

// Tests whether PostgreSQL can store the value out of line, and its type can lack a placeholder.
static bool may_be_out_of_line(const struct value *v, enum debezium_gap_kind kind)
{
    if (v->type != VALUE_TEXT)
        return v->type == VALUE_DOC_ARRAY && v->s.n > strlen("[]");
    for (size_t i = 0; i < v->s.n && kind == DEBEZIUM_UNTYPED_NULL; i++)
        if ((v->s.p[i] < '0' || v->s.p[i] > '9') && v->s.p[i] != '.' && v->s.p[i] != '-')
            return false;
    return v->s.n >= OUT_OF_LINE_DIGITS_MIN;
}

// Adds a gap for each null that probably stands for the value which the base row has, and notes a
// null that may do so.
static void add_doubtful(struct applying *x, const struct value_object *known,
                         const struct value_object *unknown)
{
    for (size_t i = 0; i < x->change->n_doubtful && !x->has_doubted; i++) {
        struct debezium_gap g = x->change->doubtful[i];
        const struct value *was = column_of(known, g.column);

        if (was == NULL)
            continue;
        if (g.kind == DEBEZIUM_NULL_OR_UNCHANGED && (is_large(was) || is_among(unknown, g.column)))
            x->gaps[x->n_gaps++] = g;
        else if (may_be_out_of_line(was, g.kind))
            x->out->doubtful_null = g.column;
    }
    x->has_doubted = true;
}

static void fill_from(struct applying *x, const struct debezium_entry *base)
{
    if (x->n_gaps == 0 && x->change->n_doubtful == 0)
        return;

    struct value_object known = members_of(base->json, x->arena);
    struct value_object unknown = members_of(base->unknown, x->arena);
    const struct debezium_position *at = &x->change->position;
    size_t left = 0;

    if ((base->flags & ROW_UNREADABLE) &&
        (base->position.partition != at->partition || base->position.offset != at->offset))
        return;
    add_doubtful(x, &known, &unknown);
    for (size_t i = 0; i < x->n_gaps; i++) {
        struct bytes name = x->gaps[i].column;
        struct value *from = column_of(&known, name), *to = column_of(&x->columns, name);

        if (x->gaps[i].kind == DEBEZIUM_UNCHANGED && from != NULL && to != NULL &&
            !is_among(&unknown, name))
            *to = *from;
        else
            x->gaps[left++] = x->gaps[i];
    }
    x->n_gaps = left;
}

// Fills gaps from the row under its former key. That row may be waiting for a yet earlier key.
// Leaves *origin at the entry that has not arrived, or empty.
static int fill_from_moved(struct applying *x, struct bytes *origin, bool removes, struct err *e)
{
    int rc = 0;

    for (int i = 0; i < KEY_CHANGES_MAX && origin->n > 0 && rc == 0; i++) {
        struct bytes blob;
        struct debezium_entry moved;

        rc = get(x->rows, *origin, x->arena, &blob, e);
        if (rc != 0 || bytes_is_null(blob) || (rc = debezium_entry_decode(blob, &moved, e)) != 0)
            break;
        fill_from(x, &moved);
        if (removes)
            rc = put(x->rows, *origin, BYTES_NULL, e);
        *origin = moved.origin;
    }
    return rc;
}

static int write_columns(struct applying *x, struct debezium_entry *row, struct err *e)
{
    struct buf json = BUF_EMPTY;
    int rc =
        value_write_json(&(struct value){.type = VALUE_OBJECT, .object = &x->columns}, &json, e);

    row->json = arena_move(x->arena, &json);
    if (x->n_gaps == 0)
        x->out->row = row->json;
    return rc;
}

static struct bytes list_gaps(const struct applying *x)
{
    struct buf json = BUF_EMPTY;

    if (x->n_gaps == 0)
        return BYTES_NULL;
    for (size_t i = 0; i < x->n_gaps; i++) {
        buf_append_byte(&json, i == 0 ? '[' : ',');
        json_write_text(x->gaps[i].column, &json);
    }
    buf_append_byte(&json, ']');
    return arena_move(x->arena, &json);
}

static int fail_for_gap(const struct applying *x, bool awaits_delete, struct err *e)
{
    if (x->gaps[0].kind == DEBEZIUM_NULL_OR_UNCHANGED)
        return err_set(e, LEAT_ESCHEMA,
                       "%.*s had a large value and is null now, but for its type Debezium also "
                       "sends null if the value is unchanged. Set the table's REPLICA IDENTITY to "
                       "FULL, and have the connector snapshot the row or edit the record",
                       BYTES_FMT(x->gaps[0].column));
    if (awaits_delete)
        return err_set(e, LEAT_EMISSING,
                       "the row's key has changed and its %.*s is unchanged, but the delete event "
                       "of the former key, which has that value, has not been read",
                       BYTES_FMT(x->gaps[0].column));
    return err_set(
        e, LEAT_ESCHEMA,
        "%.*s is unchanged, but its value is not known, because the job has not read "
        "the event that set it. Have the connector snapshot the row, or edit the record. "
        "With REPLICA IDENTITY FULL, every event has all values",
        BYTES_FMT(x->gaps[0].column));
}

// --- changes ---

static bool is_stale(const struct debezium_entry *row, struct bytes snapshots)
{
    for (size_t i = 0; i + POSITION_BYTES <= snapshots.n; i += POSITION_BYTES) {
        struct debezium_position end = debezium_position_at(snapshots.p + i);

        if (debezium_precedes_snapshot(&row->position, &end))
            return !(row->flags & ROW_UNREADABLE); // that record may be the snapshot's
    }
    return false;
}

static int write_row(struct applying *x, const struct debezium_entry *row, struct err *e)
{
    x->out->entry = x->entry;
    x->out->more_stale = (row != NULL && is_stale(row, x->snapshots)) -
                         (x->has_stored && is_stale(&x->stored, x->snapshots));
    return put(x->rows, x->entry, row != NULL ? debezium_entry_encode(row, x->arena) : BYTES_NULL,
               e);
}

static int unknown_order(struct err *e)
{
    return err_set(e, LEAT_ESCHEMA,
                   "a truncate and a change of its table are in different partitions, and neither "
                   "their `source` nor their times tell which came first: keep `source` in the "
                   "change events, or give the topic one partition");
}

// Returns 1 if a truncate from after `at` has been applied, 0 if not, or an error.
static int is_truncated(const struct applying *x, const struct debezium_position *at, struct err *e)
{
    struct bytes all;
    int rc = get(x->rows, TRUNCATES, x->arena, &all, e);

    for (size_t i = 0; i + POSITION_BYTES <= all.n && rc == 0; i += POSITION_BYTES) {
        struct debezium_position truncate = debezium_position_at(all.p + i);
        int order = 1;

        if (truncate.is_snapshot)
            order = debezium_precedes_snapshot(at, &truncate) ? -1 : 1;
        else if (debezium_same_table(at, &truncate))
            order = debezium_order(at, &truncate);
        rc = order == 0 ? unknown_order(e) : order < 0 && !fail_switch("debezium_forget_truncate");
    }
    return rc;
}

static bool is_at(const struct applying *x, struct bytes origin)
{
    return bytes_eq(debezium_origin(&x->change->position, x->arena), origin);
}

// --- rows that share a key ---

// Tests whether `before` has the row's values. Columns that were added or dropped do not count.
static bool describes(struct bytes before, const struct debezium_entry *row, struct arena *a)
{
    struct value_object given = members_of(before, a), stored = members_of(row->json, a);

    for (size_t i = 0; i < given.n; i++) {
        const struct value *v = column_of(&stored, given.names[i]);

        if (v != NULL && !value_eq(v, &given.values[i], a))
            return false;
    }
    return given.n > 0;
}

// The rows that have the change's key, the stored one first.
struct sharing {
    struct debezium_entry rows[SHARING_MAX];
    int n;
    uint8_t moved_in; // ROW_MOVED_IN or 0
};

// Lists the stored row, and those that it has displaced in the change's transaction.
static int list_sharing(const struct applying *x, struct sharing **out, struct err *e)
{
    struct sharing *s = *out = arena_alloc(x->arena, sizeof *s);
    struct debezium_entry row = x->stored;
    int rc = 0;

    s->rows[0] = row;
    s->n = 1;
    s->moved_in = 0;
    if (row.position.commit_us != x->change->position.commit_us)
        return 0;
    s->moved_in = row.flags & ROW_MOVED_IN;
    while (rc >= 0 && (row.flags & ROW_DISPLACES) && s->n < SHARING_MAX) {
        rc = debezium_entry_decode(row.displaced, &row, e);
        if (rc == 0 && (rc = is_truncated(x, &row.position, e)) == 0)
            s->rows[s->n++] = row;
    }
    return rc < 0 ? rc : 0;
}

// Makes `top` displace the listed rows from `first` on.
static void stack_on(const struct sharing *s, int first, struct debezium_entry *top,
                     struct arena *a)
{
    struct bytes below = BYTES_NULL;

    for (int i = s->n - 1; i >= first; i--) {
        struct debezium_entry row = s->rows[i];

        row.flags = (row.flags & ROW_UNREADABLE) | (below.n > 0 ? ROW_DISPLACES : 0);
        row.displaced = below;
        below = debezium_entry_encode(&row, a);
    }
    top->displaced = below;
    top->flags = below.n > 0 ? ROW_DISPLACES | s->moved_in : 0;
}

// Removes the row that `before` describes from the list, and returns its index, or -1. Of equal
// rows the older is kept, since a truncate in another partition may yet delete it.
static int take_described(struct applying *x, struct sharing *s)
{
    for (int i = 0; i < s->n; i++) {
        if (!describes(x->change->before, &s->rows[i], x->arena))
            continue;
        memmove(&s->rows[i], &s->rows[i + 1], (size_t)(--s->n - i) * sizeof *s->rows);
        return i;
    }
    x->out->may_lose_row = s->n > 1 && s->moved_in != 0 && x->change->before.n > 0;
    return -1;
}

// Keeps the other rows of the key under `row`, since they may exist until the commit.
static int displace(struct applying *x, struct debezium_entry *row, struct err *e)
{
    const struct debezium_change *c = x->change;
    struct sharing *s;

    if (!x->has_stored || c->position.log == 0 || c->position.is_snapshot ||
        !(c->is_create || (x->stored.flags & (ROW_DISPLACES | ROW_SURVIVED))))
        return 0;
    if (is_at(x, debezium_origin(&x->stored.position, x->arena))) { // the same change again
        row->flags = x->stored.flags & (ROW_DISPLACES | ROW_MOVED_IN | ROW_SURVIVED);
        row->survived = x->stored.survived;
        row->displaced = x->stored.displaced;
        return 0;
    }

    int rc = list_sharing(x, &s, e);
    if (rc != 0 || (!c->is_create && take_described(x, s) < 0))
        return rc;
    if (s->n == SHARING_MAX) {
        x->out->may_lose_row = true;
        s->n--;
    }
    s->moved_in |= c->changes_key ? ROW_MOVED_IN : 0;
    stack_on(s, 0, row, x->arena);
    return 0;
}

// Tests whether a delete has all columns, as under a deferrable key, and `kept` may still exist.
static bool may_be_deferrable(const struct applying *x, const struct debezium_entry *kept)
{
    return x->change->position.log == DEBEZIUM_LOG_POSTGRES && !is_stale(kept, x->snapshots) &&
           members_of(x->change->before, x->arena).n >= members_of(x->stored.json, x->arena).n;
}

// Applies a delete to one of several rows with the same key, and keeps the others. Returns 1 if it
// has, 0 if the delete concerns the only row, or an error.
static int remove_one_of_several(struct applying *x, struct err *e)
{
    const struct debezium_change *c = x->change;
    struct sharing *s;

    if (!(x->stored.flags & ROW_DISPLACES))
        return 0;

    int rc = list_sharing(x, &s, e), taken = rc == 0 && s->n > 1 ? take_described(x, s) : -1;
    if (taken < 0)
        return rc;

    struct debezium_entry kept = s->rows[0];
    // A plain insert and its delete look the same over a row whose deletion the job has missed.
    bool may_be_deleted = !c->changes_key && s->moved_in == 0 && s->n == 1 &&
                          kept.position.commit_us != c->position.commit_us;
    if (taken == 0 && ((may_be_deleted && !may_be_deferrable(x, &kept)) || kept.unknown.n > 0 ||
                       (kept.flags & ROW_UNREADABLE))) {
        x->out->may_lose_row = true;
        return 0;
    }
    x->out->may_revive_row = taken == 0 && may_be_deleted;
    if (taken == 0)
        x->out->row = kept.json;
    else
        x->out->is_ignored = true;
    s->moved_in |= c->changes_key ? ROW_MOVED_IN : 0;
    stack_on(s, 1, &kept, x->arena);
    kept.flags |= (s->rows[0].flags & ROW_UNREADABLE) | ROW_SURVIVED | ROW_KEEPS_ON_TOMBSTONE;
    kept.survived = debezium_origin(&c->position, x->arena);
    rc = write_row(x, &kept, e);
    return rc != 0 ? rc : 1;
}

// --- applying a change ---

// Tests whether the stored row is the one that the change continues. Under a new key, it may be
// another row, which a truncate in another partition has yet to delete.
static bool continues_stored(const struct applying *x)
{
    const struct debezium_position *at = &x->change->position, *was = &x->stored.position;

    if (!x->has_stored || !x->change->changes_key)
        return x->has_stored;
    return (at->log != 0 || at->offset == was->offset) &&
           bytes_eq(debezium_origin(at, x->arena), debezium_origin(was, x->arena));
}

// Tests whether the change adds a row other than the stored one, which is not known to be deleted.
static bool overwrites_row(const struct applying *x)
{
    const struct debezium_change *c = x->change;
    struct debezium_position was = x->stored.position;

    if (!x->has_stored || !(c->is_create || c->position.is_snapshot) || c->changes_key ||
        (x->stored.flags & ROW_UNREADABLE) || is_stale(&x->stored, x->snapshots))
        return false;
    // Without log positions, only the database's clock tells a new row from a redelivered one.
    // Equal times count as a new row, since a needless warning is the lesser harm.
    if (c->position.log == 0)
        return was.commit_us != 0 && was.table == c->position.table &&
               (c->position.is_snapshot ? was.is_snapshot && was.commit_us == c->position.commit_us
                                        : was.commit_us <= c->position.commit_us) &&
               !describes(c->row, &x->stored, x->arena);

    // The rows of one snapshot or statement share a position. In SQL Server, so do their updates.
    bool is_sibling = was.is_snapshot == c->position.is_snapshot &&
                      was.offset != c->position.offset &&
                      (was.is_snapshot || was.log != DEBEZIUM_LOG_SQL_SERVER) &&
                      is_at(x, debezium_origin(&was, x->arena));
    was.is_snapshot = false; // an insert after a snapshot's position is not part of it
    return (is_sibling || debezium_is_redelivered(&was, &c->position)) &&
           !describes(c->row, &x->stored, x->arena);
}

// Without `stores`, the change is older than the stored row, whose values it must not take.
static int upsert(struct applying *x, bool stores, struct err *e)
{
    const struct debezium_change *c = x->change;
    struct debezium_entry row = {
        .position = c->position, .binary = c->binary_key_fields, .json = c->row};
    int rc = 0;

    x->gaps = arena_alloc(x->arena, (c->n_gaps + c->n_doubtful + 1) * sizeof *c->gaps);
    for (; x->n_gaps < c->n_gaps; x->n_gaps++)
        x->gaps[x->n_gaps] = c->gaps[x->n_gaps];
    if (c->n_gaps > 0)
        x->columns = members_of(c->row, x->arena);
    if (stores && continues_stored(x) && !fail_switch("debezium_forget_unchanged"))
        fill_from(x, &x->stored);
    if (stores && (c->changes_key || (x->has_stored && !(x->stored.flags & ROW_UNREADABLE))))
        row.origin = c->changes_key ? debezium_origin(&c->position, x->arena) : x->stored.origin;
    rc = fill_from_moved(x, &row.origin, stores, e);
    if (x->n_gaps == 0)
        row.origin = BYTES_NULL;
    if (rc == 0 && c->n_gaps > 0)
        rc = write_columns(x, &row, e);
    row.unknown = list_gaps(x);
    x->out->overwrites_row = stores && overwrites_row(x);
    if (rc == 0 && stores)
        rc = displace(x, &row, e);
    if (rc == 0 && stores)
        rc = write_row(x, &row, e);
    return rc == 0 && x->n_gaps > 0 ? fail_for_gap(x, row.origin.n > 0, e) : rc;
}

static int remove_row(struct applying *x, struct err *e)
{
    const struct debezium_change *c = x->change;
    int rc = 0;

    if (!x->has_stored)
        return 0;
    if (c->op == DEBEZIUM_DELETE && (rc = remove_one_of_several(x, e)) != 0)
        return rc < 0 ? rc : 0;
    if (c->op == DEBEZIUM_DELETE && c->changes_key) {
        struct bytes entry = debezium_origin(&c->position, x->arena), first = BYTES_NULL;

        if (c->position.log != 0) // a row that redelivery has brought back may lack values
            rc = get(x->rows, entry, x->arena, &first, e);
        if (rc == 0 && bytes_is_null(first))
            rc = put(x->rows, entry, x->out->before, e);
    }
    return rc == 0 ? write_row(x, NULL, e) : rc;
}

static int mark_unreadable(struct applying *x, struct err *e)
{
    struct debezium_entry row = x->stored;
    const struct debezium_position *at = &x->change->position;

    if (row.flags & ROW_UNREADABLE && row.position.offset != at->offset)
        row.json = BYTES_NULL; // two versions are missing, so no retry may use it
    if (!x->has_stored)
        row = (struct debezium_entry){.position = *at, .binary = x->change->binary_key_fields};
    row.flags = ROW_UNREADABLE;
    row.position.partition = at->partition;
    row.position.offset = at->offset;
    return write_row(x, &row, e);
}

// Returns 1 if a later change or truncate has been applied, 0 if not, or an error.
static int is_superseded(const struct applying *x, struct err *e)
{
    const struct debezium_position *at = &x->change->position;

    if (!x->has_stored)
        return is_truncated(x, at, e);
    if (x->stored.flags & ROW_SURVIVED) {
        struct debezium_position deleted = debezium_entry_survived(&x->stored);

        if (x->change->op == DEBEZIUM_DELETE && is_at(x, x->stored.survived))
            return 1;
        // The row's own change may be a retry.
        if (debezium_is_redelivered(at, &deleted) &&
            !is_at(x, debezium_origin(&x->stored.position, x->arena)))
            return 1;
    }
    return debezium_is_redelivered(at, &x->stored.position) &&
           !fail_switch("debezium_apply_redelivered");
}

static int ignore(struct applying *x, struct err *e)
{
    const struct debezium_change *c = x->change;

    x->out->is_ignored = true;
    if (c->op == DEBEZIUM_UPSERT && c->changes_key)
        return put(x->rows, debezium_origin(&c->position, x->arena), BYTES_NULL, e);
    if (c->op != DEBEZIUM_DELETE || !x->has_stored)
        return 0;
    x->stored.flags |= ROW_KEEPS_ON_TOMBSTONE;
    return write_row(x, &x->stored, e);
}

static int apply_tombstone(struct applying *x, enum debezium_arrival how, struct err *e)
{
    if (x->has_stored && (x->stored.flags & ROW_KEEPS_ON_TOMBSTONE)) {
        x->out->is_ignored = true;
        x->stored.flags &= (uint8_t)~ROW_KEEPS_ON_TOMBSTONE;
        return write_row(x, &x->stored, e);
    }
    x->out->is_ignored = !x->has_stored && how == DEBEZIUM_READ;
    return remove_row(x, e);
}

int debezium_rows_apply(const struct debezium_rows *d, const struct debezium_change *c,
                        enum debezium_arrival how, struct arena *a, struct debezium_outcome *out,
                        struct err *e)
{
    struct applying x = {.rows = d, .change = c, .arena = a, .out = out};

    ASSERT(c->op != DEBEZIUM_TRUNCATE);
    *out = (struct debezium_outcome){0};
    if (how != DEBEZIUM_READ && (c->is_completed || c->op == DEBEZIUM_TRUNCATED_ROW))
        return 0;
    x.entry = row_entry(c->key, a);

    int rc = get(d, x.entry, a, &out->before, e);
    if (rc == 0)
        rc = get(d, SNAPSHOTS, a, &x.snapshots, e);
    x.has_stored = !bytes_is_null(out->before);
    if (rc != 0 || (x.has_stored && (rc = debezium_entry_decode(out->before, &x.stored, e)) != 0))
        return rc;
    if (how == DEBEZIUM_OUTDATED || (how == DEBEZIUM_RETRIED && x.has_stored &&
                                     x.stored.position.partition == c->position.partition &&
                                     x.stored.position.offset > c->position.offset))
        return c->op == DEBEZIUM_UPSERT ? upsert(&x, false, e) : 0;
    if (c->op == DEBEZIUM_UNREADABLE)
        return mark_unreadable(&x, e);
    if (c->op == DEBEZIUM_TOMBSTONE)
        return apply_tombstone(&x, how, e);
    // A delete of a row that is not stored may be a retry, which must reach the plan.
    if (c->op == DEBEZIUM_UPSERT || (c->op == DEBEZIUM_DELETE && x.has_stored))
        rc = is_superseded(&x, e);
    if (rc != 0)
        return rc < 0 ? rc : ignore(&x, e);
    return c->op == DEBEZIUM_UPSERT ? upsert(&x, true, e) : remove_row(&x, e);
}

// --- truncates and snapshots ---

struct sweep {
    const struct debezium_position *truncate; // NULL: the sweep looks for stale rows
    struct bytes snapshots;
    struct bytes spared; // the entry of a row that is about to be replaced, or BYTES_NULL
    bool only_counts;
    int64_t n_rows;
    struct buf doomed; // for each row, its entry and its `binary`, each after its length
    struct err *err;
};

// Returns 1 at a row whose order is not known.
static int collect(void *arg, const struct state_key *k, struct bytes blob)
{
    struct sweep *s = arg;
    struct bytes entry = k->parts[0].s;
    struct debezium_entry row;

    if ((entry.p[0] != 'r' && (entry.p[0] != 'm' || s->truncate == NULL)) ||
        bytes_eq(entry, s->spared))
        return 0;

    int rc = debezium_entry_decode(blob, &row, s->err);
    if (rc != 0 || !(s->truncate != NULL ? debezium_same_table(&row.position, s->truncate)
                                         : is_stale(&row, s->snapshots)))
        return rc;

    int order = s->truncate != NULL ? debezium_order(&row.position, s->truncate) : -1;
    if (order >= 0)
        return order == 0 && entry.p[0] == 'r';
    s->n_rows++;
    if (s->only_counts)
        return 0;
    buf_append_be32(&s->doomed, (uint32_t)entry.n);
    buf_append_bytes(&s->doomed, entry);
    buf_append_be32(&s->doomed, (uint32_t)row.binary.n);
    buf_append_bytes(&s->doomed, row.binary);
    return 0;
}

// Stores a position in the entry TRUNCATES or SNAPSHOTS, unless that has a later one of its table.
static int note_latest(const struct debezium_rows *d, struct bytes entry,
                       const struct debezium_position *at, struct arena *a, struct err *e)
{
    struct buf kept = BUF_EMPTY;
    struct bytes all;
    int rc = get(d, entry, a, &all, e);

    debezium_positions_add(&kept, all, at);
    if (rc == 0)
        rc = put(d, entry, buf_bytes(&kept), e);
    buf_deinit(&kept);
    return rc;
}

static int scan_rows(const struct debezium_rows *d, struct sweep *s)
{
    return d->states->ops->scan(d->state, INT64_MIN, INT64_MAX, collect, s, s->err);
}

static int count_stale(const struct debezium_rows *d, struct arena *a, int64_t *n, struct err *e)
{
    struct sweep s = {.only_counts = true, .err = e};
    int rc = get(d, SNAPSHOTS, a, &s.snapshots, e);

    if (rc == 0 && s.snapshots.n > 0)
        rc = scan_rows(d, &s);
    *n = s.n_rows;
    return rc;
}

// Gives the snapshots that ended before a user's record, or with `later` the others. In a rebuild,
// another partition may have reached a snapshot that the user could not know of. A snapshot's last
// row selects only its own table, since the snapshots of the others may be unfinished.
static int select_snapshots(const struct debezium_rows *d, const struct debezium_position *record,
                            bool later, struct arena *a, struct bytes *out, struct err *e)
{
    struct buf selected = BUF_EMPTY;
    struct bytes all;
    int rc = get(d, SNAPSHOTS, a, &all, e);

    for (size_t i = 0; i + POSITION_BYTES <= all.n; i += POSITION_BYTES) {
        struct debezium_position end = debezium_position_at(all.p + i);

        if (debezium_same_table(&end, record) && (debezium_order(&end, record) > 0) == later)
            debezium_position_put(&selected, &end);
    }
    *out = arena_move(a, &selected);
    return rc;
}

int debezium_rows_is_new_snapshot(const struct debezium_rows *d, const struct debezium_position *at,
                                  struct arena *a, struct err *e)
{
    struct bytes all;
    int rc = get(d, SNAPSHOTS, a, &all, e);

    return rc != 0 ? rc : !debezium_positions_cover(all, at);
}

int debezium_rows_note_snapshot(const struct debezium_rows *d, const struct debezium_position *at,
                                struct arena *a, int64_t *n_stale, struct err *e)
{
    int rc = note_latest(d, SNAPSHOTS, at, a, e);

    return rc != 0 ? rc : count_stale(d, a, n_stale, e);
}

int debezium_rows_keep_stale(const struct debezium_rows *d, const struct debezium_position *at,
                             struct arena *a, int64_t *n_stale, struct err *e)
{
    struct bytes later;
    int rc = select_snapshots(d, at, true, a, &later, e);

    if (rc == 0)
        rc = put(d, SNAPSHOTS, later.n > 0 ? later : BYTES_NULL, e);
    return rc != 0 ? rc : count_stale(d, a, n_stale, e);
}

static struct bytes take_counted(const struct buf *b, size_t *at)
{
    struct bytes taken = bytes_of(b->p + *at + 4, load_be32(b->p + *at));

    *at += 4 + taken.n;
    return taken;
}

int debezium_rows_truncate(const struct debezium_rows *d, const struct debezium_change *c,
                           int (*each)(void *arg, struct bytes key, struct bytes value), void *arg,
                           struct err *e)
{
    struct sweep s = {.truncate = c->scope == DEBEZIUM_ALL_ROWS ? &c->position : NULL, .err = e};
    struct arena a;

    ASSERT(c->scope != DEBEZIUM_NO_ROWS);
    arena_init(&a);
    if (c->ends_snapshot)
        s.spared = row_entry(c->key, &a);

    int rc = s.truncate != NULL ? 0 : select_snapshots(d, &c->position, false, &a, &s.snapshots, e);
    if (rc == 0)
        rc = scan_rows(d, &s);
    if (rc >= 0 && s.truncate != NULL)
        rc = rc > 0 ? unknown_order(e) : note_latest(d, TRUNCATES, s.truncate, &a, e);
    for (size_t i = 0; i < s.snapshots.n && rc == 0; i += POSITION_BYTES) {
        struct debezium_position end = debezium_position_at(s.snapshots.p + i);

        rc = note_latest(d, TRUNCATES, &end, &a, e);
    }
    for (size_t i = 0; i < s.doomed.n && rc == 0; arena_reset(&a)) {
        struct bytes entry = take_counted(&s.doomed, &i), binary = take_counted(&s.doomed, &i);

        rc = entry.p[0] == 'r'
                 ? each(arg, bytes_of(entry.p + 1, entry.n - 1), debezium_truncated_row(binary, &a))
                 : put(d, entry, BYTES_NULL, e);
    }
    arena_deinit(&a);
    buf_deinit(&s.doomed);
    return rc;
}
