// SPDX-License-Identifier: Apache-2.0
//
// The entries of the state table "ID/rows". All numbers are big-endian.
//
//   key                 content
//   'r' and a row key   flags:1  position  origin  unknown  binary  [other]  row
//   'm' and an origin   the same, for a row whose primary key is being changed
//   't'                 a position for each table: that of its latest truncate
//
//   position   table:8  log:8  major:8  minor:8  commit_us:8  emitted_ns:8  offset:8  partition:4
//              is_snapshot:1
//   origin     length:4, and the key of the 'm' entry that may have the unknown columns
//   unknown    length:4, and a JSON array of the columns that are null in `row` for lack of a value
//   binary     length:4, and debezium_change.binary_key_fields
//   other      length:4, and with ROW_DISPLACES the displaced row's entry, or with ROW_SURVIVED
//              the origin of the delete; absent without these flags
//   row        a JSON object, up to the end
#include "runtime/engine/input/debezium_rows.h"

#include "runtime/base/endian.h"
#include "runtime/base/failpoint.h"
#include "runtime/schema/json_object.h"

#define TRUNCATES BYTES_LIT("t")

enum { POSITION_BYTES = 7 * 8 + 4 + 1, KEY_CHANGES_MAX = 64 };

// PostgreSQL moves values out of a row of about this size. Their JSON is rarely smaller.
enum { TOAST_BYTES = 2000 };

enum row_flag {
    ROW_KEEPS_ON_TOMBSTONE = 1, // a delete was ignored, so its tombstone must be too
    ROW_UNREADABLE = 2,         // the record at `position` could not be read; `row` is older
    ROW_DISPLACES = 4,          // the row was created over another with the same key
    ROW_MOVED_IN = 8,           // with ROW_DISPLACES: the row came from another key
    ROW_SURVIVED = 16,          // the other row with the same key has been deleted
};

struct row {
    uint8_t flags;
    struct debezium_position position;
    struct bytes origin, unknown, binary, other, json;
};

// --- encoding ---

static void put_position(struct buf *out, const struct debezium_position *p)
{
    const uint64_t fields[] = {p->table,
                               p->log,
                               p->major,
                               p->minor,
                               (uint64_t)p->commit_us,
                               (uint64_t)p->emitted_ns,
                               (uint64_t)p->offset};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        buf_append_be64(out, fields[i]);
    buf_append_be32(out, (uint32_t)p->partition);
    buf_append_byte(out, p->is_snapshot);
}

static struct debezium_position position_at(const uint8_t *p)
{
    return (struct debezium_position){.table = load_be64(p),
                                      .log = load_be64(p + 8),
                                      .major = load_be64(p + 16),
                                      .minor = load_be64(p + 24),
                                      .commit_us = (int64_t)load_be64(p + 32),
                                      .emitted_ns = (int64_t)load_be64(p + 40),
                                      .offset = (int64_t)load_be64(p + 48),
                                      .partition = (int32_t)load_be32(p + 56),
                                      .is_snapshot = p[60] != 0};
}

// Returns how many fields with a length an entry has.
static size_t n_counted(uint8_t flags)
{
    return flags & (ROW_DISPLACES | ROW_SURVIVED) ? 4 : 3;
}

static struct bytes row_encode(const struct row *r, struct arena *a)
{
    const struct bytes counted[] = {r->origin, r->unknown, r->binary, r->other};
    struct buf out = BUF_EMPTY;

    buf_append_byte(&out, r->flags);
    put_position(&out, &r->position);
    for (size_t i = 0; i < n_counted(r->flags); i++) {
        buf_append_be32(&out, (uint32_t)counted[i].n);
        buf_append_bytes(&out, counted[i]);
    }
    buf_append_bytes(&out, r->json);
    return arena_move(a, &out);
}

static int row_decode(struct bytes blob, struct row *r, struct err *e)
{
    struct bytes *counted[] = {&r->origin, &r->unknown, &r->binary, &r->other};
    size_t at = 1 + POSITION_BYTES;

    *r = (struct row){.flags = blob.n > 0 ? blob.p[0] : 0};
    for (size_t i = 0; i < n_counted(r->flags); i++) {
        if (blob.n < at + 4 || load_be32(blob.p + at) > blob.n - at - 4)
            return err_set(e, LEAT_ECORRUPT, "a stored row of a Debezium topic cannot be read");
        *counted[i] = bytes_of(blob.p + at + 4, load_be32(blob.p + at));
        at += 4 + counted[i]->n;
    }
    r->position = position_at(blob.p + 1);
    r->json = bytes_of(blob.p + at, blob.n - at);
    return 0;
}

static struct bytes row_entry(struct bytes key, struct arena *a)
{
    uint8_t *entry = arena_alloc(a, key.n + 1);

    entry[0] = 'r';
    memcpy(entry + 1, key.p, key.n);
    return bytes_of(entry, key.n + 1);
}

static struct bytes moved_entry(const struct debezium_position *p, struct arena *a)
{
    const uint64_t fields[] = {p->table, p->major, p->minor, (uint64_t)p->commit_us};
    struct buf entry = BUF_EMPTY;

    buf_append_byte(&entry, 'm');
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        buf_append_be64(&entry, fields[i]);
    return arena_move(a, &entry);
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
    struct row stored;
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

// Adds a gap for each null that may stand for the value which the base row has.
static void add_doubtful(struct applying *x, const struct value_object *known,
                         const struct value_object *unknown)
{
    for (size_t i = 0; i < x->change->n_doubtful && !x->has_doubted; i++) {
        struct bytes name = x->change->doubtful[i];
        const struct value *was = column_of(known, name);

        if (was != NULL && (is_large(was) || is_among(unknown, name)))
            x->gaps[x->n_gaps++] = (struct debezium_gap){name, DEBEZIUM_NULL_OR_UNCHANGED};
    }
    x->has_doubted = true;
}

static void fill_from(struct applying *x, const struct row *base)
{
    if (x->n_gaps == 0 &&
        (x->change->n_doubtful == 0 || (base->json.n < TOAST_BYTES && base->unknown.n == 0)))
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
        struct row moved;

        rc = get(x->rows, *origin, x->arena, &blob, e);
        if (rc != 0 || bytes_is_null(blob) || (rc = row_decode(blob, &moved, e)) != 0)
            break;
        fill_from(x, &moved);
        if (removes)
            rc = put(x->rows, *origin, BYTES_NULL, e);
        *origin = moved.origin;
    }
    return rc;
}

static int write_columns(struct applying *x, struct row *row, struct err *e)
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

static int write_row(struct applying *x, const struct row *row, struct err *e)
{
    x->out->entry = x->entry;
    return put(x->rows, x->entry, row != NULL ? row_encode(row, x->arena) : BYTES_NULL, e);
}

static bool is_at(const struct applying *x, struct bytes origin)
{
    return bytes_eq(moved_entry(&x->change->position, x->arena), origin);
}

// Keeps the stored row if `row` is created over it, since both may exist until the commit.
static void displace(const struct applying *x, struct row *row)
{
    const struct debezium_change *c = x->change;
    struct row displaced = x->stored;

    if (!x->has_stored || !c->is_create || c->position.log == 0 || x->n_gaps > 0)
        return;
    if (is_at(x, moved_entry(&x->stored.position, x->arena))) { // the same create again
        row->flags = x->stored.flags & (ROW_DISPLACES | ROW_MOVED_IN | ROW_SURVIVED);
        row->other = x->stored.other;
    } else if (displaced.unknown.n == 0 && !(displaced.flags & ROW_UNREADABLE)) {
        displaced.flags = 0;
        row->flags = ROW_DISPLACES | (c->changes_key ? ROW_MOVED_IN : 0);
        row->other = row_encode(&displaced, x->arena);
    }
}

// Tests whether `before` has the row's values. Columns that were added or dropped do not count.
static bool describes(struct bytes before, const struct row *row, struct arena *a)
{
    struct value_object given = members_of(before, a), stored = members_of(row->json, a);

    for (size_t i = 0; i < given.n; i++) {
        const struct value *v = column_of(&stored, given.names[i]);

        if (v != NULL && !value_eq(v, &given.values[i], a))
            return false;
    }
    return given.n > 0;
}

// Applies a delete to one of two rows with the same key, and keeps the other. Returns 1 if it has,
// 0 if the delete concerns the only row, or an error.
static int remove_one_of_two(struct applying *x, struct err *e)
{
    const struct debezium_change *c = x->change;
    struct row kept = x->stored, displaced;

    if (!(kept.flags & ROW_DISPLACES) || !(c->changes_key || (kept.flags & ROW_MOVED_IN)) ||
        c->position.commit_us != kept.position.commit_us)
        return 0;

    int rc = row_decode(kept.other, &displaced, e);
    if (rc != 0)
        return rc;
    // Of two equal rows the older is kept, since a truncate in another partition may yet delete it.
    if (describes(c->before, &kept, x->arena)) {
        kept = displaced;
        x->out->row = kept.json;
    } else if (describes(c->before, &displaced, x->arena)) {
        x->out->is_ignored = true;
    } else {
        return 0;
    }
    kept.flags = ROW_SURVIVED | ROW_KEEPS_ON_TOMBSTONE;
    kept.other = moved_entry(&c->position, x->arena);
    rc = write_row(x, &kept, e);
    return rc != 0 ? rc : 1;
}

// Tests whether the stored row is the one that the change continues. Under a new key, it may be
// another row, which a truncate in another partition has yet to delete.
static bool continues_stored(const struct applying *x)
{
    const struct debezium_position *at = &x->change->position, *was = &x->stored.position;

    if (!x->has_stored || !x->change->changes_key)
        return x->has_stored;
    return (at->log != 0 || at->offset == was->offset) &&
           bytes_eq(moved_entry(at, x->arena), moved_entry(was, x->arena));
}

// Without `stores`, the change is older than the stored row, whose values it must not take.
static int upsert(struct applying *x, bool stores, struct err *e)
{
    const struct debezium_change *c = x->change;
    struct row row = {.position = c->position, .binary = c->binary_key_fields, .json = c->row};
    int rc = 0;

    x->gaps = arena_alloc(x->arena, (c->n_gaps + c->n_doubtful + 1) * sizeof *c->gaps);
    for (; x->n_gaps < c->n_gaps; x->n_gaps++)
        x->gaps[x->n_gaps] = c->gaps[x->n_gaps];
    if (c->n_gaps > 0)
        x->columns = members_of(c->row, x->arena);
    if (stores && continues_stored(x) && !fail_switch("debezium_forget_unchanged"))
        fill_from(x, &x->stored);
    if (stores && (c->changes_key || (x->has_stored && !(x->stored.flags & ROW_UNREADABLE))))
        row.origin = c->changes_key ? moved_entry(&c->position, x->arena) : x->stored.origin;
    rc = fill_from_moved(x, &row.origin, stores, e);
    if (x->n_gaps == 0)
        row.origin = BYTES_NULL;
    if (rc == 0 && c->n_gaps > 0)
        rc = write_columns(x, &row, e);
    row.unknown = list_gaps(x);
    if (stores)
        displace(x, &row);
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
    if (c->op == DEBEZIUM_DELETE && (rc = remove_one_of_two(x, e)) != 0)
        return rc < 0 ? rc : 0;
    if (c->op == DEBEZIUM_DELETE && c->changes_key) {
        struct bytes entry = moved_entry(&c->position, x->arena), first = BYTES_NULL;

        if (c->position.log != 0) // a row that redelivery has brought back may lack values
            rc = get(x->rows, entry, x->arena, &first, e);
        if (rc == 0 && bytes_is_null(first))
            rc = put(x->rows, entry, x->out->before, e);
    }
    return rc == 0 ? write_row(x, NULL, e) : rc;
}

static int mark_unreadable(struct applying *x, struct err *e)
{
    struct row row = x->stored;
    const struct debezium_position *at = &x->change->position;

    if (row.flags & ROW_UNREADABLE && row.position.offset != at->offset)
        row.json = BYTES_NULL; // two versions are missing, so no retry may use it
    if (!x->has_stored)
        row = (struct row){.position = *at, .binary = x->change->binary_key_fields};
    row.flags = ROW_UNREADABLE;
    row.position.partition = at->partition;
    row.position.offset = at->offset;
    return write_row(x, &row, e);
}

static int unknown_order(struct err *e)
{
    return err_set(e, LEAT_ESCHEMA,
                   "a truncate and a change of its table are in different partitions, and neither "
                   "their `source` nor their times tell which came first: keep `source` in the "
                   "change events, or give the topic one partition");
}

// Returns 1 if a later change or truncate has been applied, 0 if not, or an error.
static int is_superseded(const struct applying *x, struct err *e)
{
    const struct debezium_position *at = &x->change->position;
    struct bytes all;

    if (x->has_stored && (x->stored.flags & ROW_SURVIVED) && x->change->op == DEBEZIUM_DELETE &&
        is_at(x, x->stored.other))
        return 1;
    if (x->has_stored)
        return debezium_is_redelivered(at, &x->stored.position) &&
               !fail_switch("debezium_apply_redelivered");

    int rc = get(x->rows, TRUNCATES, x->arena, &all, e);
    for (size_t i = 0; i + POSITION_BYTES <= all.n && rc == 0; i += POSITION_BYTES) {
        struct debezium_position truncate = position_at(all.p + i);
        int order = debezium_same_table(at, &truncate) ? debezium_order(at, &truncate) : 1;

        rc = order == 0 ? unknown_order(e) : order < 0 && !fail_switch("debezium_forget_truncate");
    }
    return rc;
}

static int ignore(struct applying *x, struct err *e)
{
    const struct debezium_change *c = x->change;

    x->out->is_ignored = true;
    if (c->op == DEBEZIUM_UPSERT && c->changes_key)
        return put(x->rows, moved_entry(&c->position, x->arena), BYTES_NULL, e);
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
    x.has_stored = !bytes_is_null(out->before);
    if (rc != 0 || (x.has_stored && (rc = row_decode(out->before, &x.stored, e)) != 0))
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

// --- truncates ---

struct sweep {
    const struct debezium_position *truncate;
    struct buf doomed; // for each row, its entry and its `binary`, each after its length
    struct err *err;
};

// Returns 1 at a row whose order is not known.
static int collect(void *arg, const struct state_key *k, struct bytes blob)
{
    struct sweep *s = arg;
    struct bytes entry = k->parts[0].s;
    struct row row;

    if (bytes_eq(entry, TRUNCATES))
        return 0;

    int rc = row_decode(blob, &row, s->err);
    if (rc != 0 || !debezium_same_table(&row.position, s->truncate))
        return rc;

    int order = debezium_order(&row.position, s->truncate);
    if (order >= 0)
        return order == 0 && entry.p[0] == 'r';
    buf_append_be32(&s->doomed, (uint32_t)entry.n);
    buf_append_bytes(&s->doomed, entry);
    buf_append_be32(&s->doomed, (uint32_t)row.binary.n);
    buf_append_bytes(&s->doomed, row.binary);
    return 0;
}

// Stores the truncate's position, unless a later one of its table is stored.
static int note_truncate(const struct debezium_rows *d, const struct debezium_position *at,
                         struct arena *a, struct err *e)
{
    struct buf kept = BUF_EMPTY;
    struct bytes all;
    bool is_latest = true;
    int rc = get(d, TRUNCATES, a, &all, e);

    for (size_t i = 0; i + POSITION_BYTES <= all.n; i += POSITION_BYTES) {
        struct debezium_position other = position_at(all.p + i);

        if (other.table == at->table && debezium_order(at, &other) >= 0)
            continue;
        is_latest = is_latest && other.table != at->table;
        put_position(&kept, &other);
    }
    if (is_latest)
        put_position(&kept, at);
    if (rc == 0)
        rc = put(d, TRUNCATES, buf_bytes(&kept), e);
    buf_deinit(&kept);
    return rc;
}

static struct bytes take_counted(const struct buf *b, size_t *at)
{
    struct bytes taken = bytes_of(b->p + *at + 4, load_be32(b->p + *at));

    *at += 4 + taken.n;
    return taken;
}

int debezium_rows_truncate(const struct debezium_rows *d, const struct debezium_position *at,
                           int (*each)(void *arg, struct bytes key, struct bytes value), void *arg,
                           struct err *e)
{
    struct sweep s = {.truncate = at, .err = e};
    struct arena a;
    int rc = d->states->ops->scan(d->state, INT64_MIN, INT64_MAX, collect, &s, e);

    arena_init(&a);
    if (rc >= 0)
        rc = rc > 0 ? unknown_order(e) : note_truncate(d, at, &a, e);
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
