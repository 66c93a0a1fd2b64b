// SPDX-License-Identifier: Apache-2.0
//
// Parked records: those that failed, and later ones of the same key that wait for them. Ids ascend
// in the order of parking. States and classes are stored as words, because people query the table.
#include <string.h>

#include "projections/jobfile_internal.h"
#include "projections/dlq/pooled_format.h"
#include "projections/search/search_index.h"
#include "projections/dlq/parked_file.h"
#include "runtime/base/failpoint.h"
#include "runtime/base/minmax.h"
#include "runtime/db/db_query.h"
#include "runtime/engine/class.h"
#include "runtime/engine/entities/failed_requests.h"

static const char *const state_names[] = {
    [PARKED_RETRY] = "retry",     [PARKED_FINAL] = "final",         [PARKED_SEQUENCE] = "sequence",
    [PARKED_SKIPPED] = "skipped", [PARKED_OVERTAKEN] = "overtaken", [PARKED_EDITED] = "edited",
};

const char *parked_state_name(enum parked_state state)
{
    return state_names[state];
}

static enum parked_state state_of(struct bytes name)
{
    for (size_t i = 0; i < ARRAY_LEN(state_names); i++)
        if (bytes_eq_str(name, state_names[i]))
            return (enum parked_state)i;
    return PARKED_FINAL;
}

static void bind_class(struct db_stmt *s, int i, int class)
{
    if (class == 0)
        db_bind_null(s, i);
    else
        db_bind_str(s, i, err_name(class));
}

static void bind_locks(struct db_stmt *s, int i, const struct parked_row *r)
{
    if (r->waits_for == 0)
        db_bind_null(s, i);
    else
        db_bind_int(s, i, r->waits_for);
    db_bind_blob(s, i + 1, r->locks);
}

static void bind_record(struct db_stmt *s, const struct parked_row *r)
{
    db_bind_text(s, 10, r->topic);
    db_bind_int(s, 11, r->partition);
    db_bind_int(s, 12, r->offset);
    db_bind_int(s, 13, r->timestamp);
    db_bind_int(s, 14, r->time);
    db_bind_blob(s, 15, r->record_key);
    db_bind_blob(s, 16, r->value);
    db_bind_blob(s, 17, r->headers);
    db_bind_int(s, 18, r->n_headers);
}

// Returns the `reason` to store. A command's sender is left out if parked_read can derive it.
static struct bytes stored_reason(const struct parked_row *r)
{
    bool is_derived =
        r->state != PARKED_SKIPPED && bytes_eq(r->reason, parked_command_sender(r, true));

    return is_derived ? BYTES_NULL : r->reason;
}

int park_add(struct store *store, struct parked_row *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_PARK_ADD, &s, e);
    if (rc < 0)
        return rc;
    db_bind_text(s, 1, r->entry);
    db_bind_blob(s, 2, r->key);
    db_bind_str(s, 3, state_names[r->state]);
    bind_class(s, 4, r->class);
    db_bind_text(s, 5, r->message);
    db_bind_text(s, 6, r->where);
    db_bind_int(s, 7, r->tries);
    db_bind_int(s, 8, r->next_at);
    db_bind_int(s, 9, r->parked_at);
    bind_record(s, r);
    bind_locks(s, 19, r);
    db_bind_int(s, 21, r->id);
    rc = db_run(s, e);
    if (rc < 0)
        return jf_error(jf, rc, e);
    r->id = db_last_rowid(jf->db);
    jf->counts.parked++;
    if (r->state != PARKED_SKIPPED && stored_reason(r).n > 0)
        rc = park_update(store, r, e);
    return rc < 0 ? rc : journal_parked(jf, r, e);
}

int park_update(struct store *store, const struct parked_row *r, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_PARK_UPDATE, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, r->id);
    db_bind_str(s, 2, state_names[r->state]);
    bind_class(s, 3, r->class);
    db_bind_text(s, 4, r->message);
    db_bind_text(s, 5, r->where);
    db_bind_int(s, 6, r->tries);
    db_bind_int(s, 7, r->next_at);
    db_bind_blob(s, 8, r->edited);
    db_bind_text(s, 9, stored_reason(r));
    bind_locks(s, 10, r);
    rc = db_run(s, e);
    if (rc == 0 && r->state == PARKED_SKIPPED)
        jf->counts.parked -= db_changes(jf->db);
    return jf_error(jf, rc, e);
}

int park_remove(struct store *store, int64_t id, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_PARK_REMOVE, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, id);
    rc = db_run(s, e);
    if (rc == 0)
        jf->counts.parked -= db_changes(jf->db);
    return jf_error(jf, rc, e);
}

int park_release(struct store *store, int64_t id, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, JF_PARK_RELEASE, &s, e);
    if (rc < 0)
        return rc;
    db_bind_int(s, 1, id);
    return jf_error(jf, db_run(s, e), e);
}

// In the order of the table's columns. A file of format 3 lacks the last two, which read as null.
struct parked_row parked_read(struct db_stmt *s)
{
    struct parked_row r = {
        .id = db_column_int(s, 0),
        .entry = db_column_text(s, 1),
        .key = db_column_blob(s, 2),
        .state = state_of(db_column_text(s, 3)),
        .class = class_named(db_column_text(s, 4)),
        .message = db_column_text(s, 5),
        .where = db_column_text(s, 6),
        .tries = (int32_t)db_column_int(s, 7),
        .next_at = db_column_int(s, 8),
        .parked_at = db_column_int(s, 9),
        .topic = db_column_text(s, 10),
        .partition = (int32_t)db_column_int(s, 11),
        .offset = db_column_int(s, 12),
        .timestamp = db_column_int(s, 13),
        .time = db_column_int(s, 14),
        .record_key = db_column_blob(s, 15),
        .value = db_column_blob(s, 16),
        .headers = db_column_blob(s, 17),
        .n_headers = (int32_t)db_column_int(s, 18),
        .edited = db_column_blob(s, 19),
        .reason = db_column_text(s, 20),
        .waits_for = db_column_int(s, 21),
        .locks = db_column_blob(s, 22),
    };

    if (bytes_is_null(r.reason))
        r.reason = parked_command_sender(&r, true);
    return r;
}

int park_scan(struct store *store, const struct bytes *entry, const struct bytes *key,
              int (*each)(void *arg, const struct parked_row *r), void *arg, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, entry != NULL ? JF_PARK_KEY : JF_PARK_ALL, &s, e);

    if (rc < 0)
        return rc;
    if (entry != NULL) {
        db_bind_text(s, 1, *entry);
        db_bind_blob(s, 2, *key);
    }
    while ((rc = db_next(s, e)) == 1) {
        struct parked_row r = parked_read(s);
        rc = each(arg, &r);
        if (rc != 0)
            break;
    }
    db_reset(s);
    return rc;
}

int park_keys(struct store *store, int (*each)(void *arg, const struct parked_row *r), void *arg,
              struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_PARK_KEYS, &s, e);

    if (rc < 0)
        return rc;
    while ((rc = db_next(s, e)) == 1) {
        struct parked_row r = {.id = db_column_int(s, 0),
                               .entry = db_column_text(s, 1),
                               .key = db_column_blob(s, 2),
                               .state = state_of(db_column_text(s, 3)),
                               .class = class_named(db_column_text(s, 4)),
                               .waits_for = db_column_int(s, 5),
                               .locks = db_column_blob(s, 6)};
        rc = each(arg, &r);
        if (rc != 0)
            break;
    }
    db_reset(s);
    return rc;
}

static struct bytes keep(struct arena *a, struct bytes b)
{
    return bytes_is_null(b) ? b : arena_copy(a, b);
}

// The first row, copied, if there is one.
static int take_row(struct db_stmt *s, struct arena *a, struct parked_row *out, struct err *e)
{
    struct bytes *all[] = {&out->entry,  &out->key,        &out->message, &out->where,
                           &out->topic,  &out->record_key, &out->value,   &out->headers,
                           &out->edited, &out->reason,     &out->locks};
    int rc = db_next(s, e);

    if (rc == 1) {
        *out = parked_read(s);
        for (size_t i = 0; i < ARRAY_LEN(all); i++)
            *all[i] = keep(a, *all[i]);
    }
    db_reset(s);
    return rc;
}

int park_due(struct store *store, struct arena *a, struct parked_row *out, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_PARK_DUE, &s, e);

    return rc < 0 ? rc : take_row(s, a, out, e);
}

int park_get(struct store *store, int64_t id, struct arena *a, struct parked_row *out,
             struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = jf_own(jf, JF_PARK_GET, &s, e);

    if (rc < 0)
        return rc;
    db_bind_int(s, 1, id);
    return take_row(s, a, out, e);
}

// --- writes since records were parked ---

static int set_format(struct jobfile *jf, int format, struct err *e)
{
    int64_t stored = 0;
    int rc = jf_inside(jf, e);

    if (rc < 0)
        return rc;
    rc = jf_meta_int(jf, "format", 0, &stored, e);
    if (rc == 0 && stored != JF_FORMAT_SEARCH) // which stands for either
        rc = jf_meta_put_int(jf, "format", format, e);
    return jf_error(jf, rc, e);
}

// Entities are folded into slots, which bounds the table however long a record stays parked.
// A slot that two entities have written stands for all of its entities.
#define WRITE_SLOTS (INT64_C(1) << 24)

// A slot has a row for each set of columns, and is merged when it has more than SLOT_ROWS.
enum { SLOT_ROWS = 8, COLUMN_BITS = 64 };
enum { SEVERAL = 0 }; // the entity that is stored as null

static int64_t slot_of(const struct entity_write *w)
{
    int64_t slot = fail_switch("one_write_slot") ? 0 : (int64_t)(w->entity >> 1) % WRITE_SLOTS;

    return slot + (w->is_watch ? WRITE_SLOTS : 0);
}

// Prepares a statement about a slot, and about the write `w` unless that is NULL.
static int bind_slot(struct jobfile *jf, enum jf_statement which, int64_t slot,
                     const struct entity_write *w, struct db_stmt **s, struct err *e)
{
    int rc = jf_inside(jf, e);

    if (rc == 0)
        rc = jf_own(jf, which, s, e);
    if (rc < 0)
        return rc;
    db_bind_int(*s, 1, slot);
    if (w == NULL)
        return 0;
    db_bind_int(*s, 2, (int64_t)w->columns);
    if (w->entity == SEVERAL)
        db_bind_null(*s, 3);
    else
        db_bind_int(*s, 3, (int64_t)w->entity);
    db_bind_int(*s, 4, w->rank);
    return 0;
}

static int add_to_slot(struct jobfile *jf, int64_t slot, const struct entity_write *w,
                       struct err *e)
{
    struct db_stmt *s;
    int rc = bind_slot(jf, JF_WRITE_NOTE, slot, w, &s, e);

    return rc < 0 ? rc : jf_error(jf, db_run(s, e), e);
}

// Deletes the rows of a slot, and gives the last write of each column.
static int take_slot(struct jobfile *jf, int64_t slot, struct entity_write last[COLUMN_BITS],
                     struct err *e)
{
    struct db_stmt *s;
    int rc = bind_slot(jf, JF_WRITE_SLOT_TAKE, slot, NULL, &s, e);

    if (rc < 0)
        return rc;
    while ((rc = db_next(s, e)) == 1) {
        uint64_t entity = (uint64_t)db_column_int(s, 1);

        for (uint64_t left = (uint64_t)db_column_int(s, 0); left != 0; left &= left - 1) {
            struct entity_write *w = &last[__builtin_ctzll(left)];

            w->entity = w->columns == 0 || w->entity == entity ? entity : SEVERAL;
            w->columns = left & -left;
            w->rank = max_i64(w->rank, db_column_int(s, 2));
        }
    }
    db_reset(s);
    return jf_error(jf, rc, e);
}

// Rewrites a slot so that each column is in one row.
static int merge_slot(struct jobfile *jf, int64_t slot, struct err *e)
{
    struct entity_write last[COLUMN_BITS] = {0}, *end = last + COLUMN_BITS;
    int rc = take_slot(jf, slot, last, e);

    for (struct entity_write *w = last; w < end && rc == 0; w++) {
        if (w->columns == 0)
            continue;
        for (struct entity_write *other = w + 1; other < end; other++)
            if (other->entity == w->entity && other->rank == w->rank) {
                w->columns |= fail_switch("merged_writes_lost") ? 0 : other->columns;
                other->columns = 0;
            }
        rc = add_to_slot(jf, slot, w, e);
    }
    return rc;
}

int park_write_note(struct store *store, const struct entity_write *w, struct err *e)
{
    int marked =
        w->entity == JF_POOL_ENTITY ? set_format(jobfile_of(store), JF_FORMAT_POOLED, e) : 0;

    if (marked < 0)
        return marked;

    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int64_t slot = slot_of(w);
    int rc = add_to_slot(jf, slot, w, e);

    if (rc == 0)
        rc = bind_slot(jf, JF_WRITE_SLOT_SIZE, slot, NULL, &s, e);
    if (rc != 0)
        return rc;
    rc = db_next(s, e);
    bool is_full = rc == 1 && db_column_int(s, 0) > SLOT_ROWS;
    db_reset(s);
    return rc < 0 ? jf_error(jf, rc, e) : is_full ? merge_slot(jf, slot, e) : 0;
}

int park_write_find(struct store *store, const struct entity_write *w, struct err *e)
{
    struct db_stmt *s;
    int found = 0, rc = bind_slot(jobfile_of(store), JF_WRITE_FIND, slot_of(w), w, &s, e);

    if (rc < 0)
        return rc;
    while (found != 1 && (rc = db_next(s, e)) == 1)
        found = db_column_int(s, 0) == SEVERAL ? 2 : 1;
    db_reset(s);
    return rc < 0 ? rc : found;
}

int park_writes_count(struct store *store, int max, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    int64_t n;
    int rc = db_query_number(jf->db, "SELECT count(*) FROM (SELECT 1 FROM _leat_writes LIMIT ?1)",
                             DB_ARGS(db_int(max)), &n, e);

    return rc < 0 ? jf_error(jf, rc, e) : (int)n;
}

int park_writes_clear(struct store *store, struct err *e)
{
    struct jobfile *jf = jobfile_of(store);
    struct db_stmt *s;
    int rc = set_format(jf, JF_FORMAT, e);

    if (rc == 0)
        rc = jf_own(jf, JF_WRITES_CLEAR, &s, e);
    return rc < 0 ? rc : jf_error(jf, db_run(s, e), e);
}
