// SPDX-License-Identifier: Apache-2.0
//
// Validates and computes the new values of parked (failed) records, for a bulk edit or undo.
#include "runtime/jobs/dlq/dlq.h"

#include "projections/dlq/inherited_actions.h"
#include "runtime/base/limits.h"
#include "runtime/record/value.h"

enum { EDITED_BYTES_MAX = 256 * 1024 * 1024 }; // the total size of a bulk edit's new values

static struct bytes text_of(struct arena *a, const struct value *v)
{
    struct buf b = BUF_EMPTY;

    if (v->type == VALUE_TEXT)
        return v->s;
    if (value_is_nil(v) || value_write_json(v, &b, NULL) != 0)
        buf_clear(&b);
    return arena_move(a, &b);
}

static struct bytes field_text(struct arena *a, const struct value *object, struct bytes name)
{
    struct value v;

    if (value_member(object, name, a, &v, NULL) != 0)
        return BYTES_LIT("");
    return text_of(a, &v);
}

// Detects an edit that changes the record's key: returns the name of the field that equals the key
// in `old` but not in `new`, or BYTES_NULL.
static struct bytes lost_key(struct arena *a, struct bytes shown_key, const struct value *old,
                             const struct value *new)
{
    struct value key = value_of_key(shown_key);
    struct bytes text = text_of(a, &key), name, lost = BYTES_NULL;
    struct value_iter it;
    struct value v;

    if (text.n == 0)
        return BYTES_NULL;
    value_iter_init(&it, old, a);
    while (value_iter_next(&it, &name, &v, NULL) == 1) {
        if (!bytes_eq(text_of(a, &v), text))
            continue;
        if (bytes_eq(field_text(a, new, name), text))
            return BYTES_NULL;
        lost = arena_copy(a, name);
    }
    return lost;
}

int dlq_edit_check(const struct parked_set *l, const struct parked_row *row, struct bytes value,
                   struct arena *a, struct err *e)
{
    struct value old, new;
    struct bytes before, after, field;

    if (bytes_is_null(row->value) || value_decode(FORMAT_JSON, row->value, a, &old, NULL) != 0)
        return 0;
    if (value_decode(FORMAT_JSON, value, a, &new, e) != 0)
        return err_wrap(e, LEAT_EDECODE, "the new value of record %s",
                        parked_id_format(row->id).text);
    if (!value_is_object(&old) || !value_is_object(&new))
        return 0;
    before = field_text(a, &old, BYTES_LIT("type"));
    after = field_text(a, &new, BYTES_LIT("type"));
    if (before.n > 0 && !bytes_eq(before, after))
        return err_set(e, LEAT_EEXISTS,
                       "record %s has type %.*s but the new value has %.*s: is the id correct?",
                       parked_id_format(row->id).text, BYTES_FMT(before),
                       BYTES_FMT(after.n > 0 ? after : BYTES_LIT("none")));
    struct bytes key = bytes_is_null(row->record_key) ? row->key : row->record_key;
    field = lost_key(a, parked_row_decode_key(l, row, key, a), &old, &new);
    if (bytes_is_null(field))
        return 0;
    before = field_text(a, &old, field);
    after = field_text(a, &new, field);
    return err_set(e, LEAT_EEXISTS,
                   "record %s has %.*s %.*s, which is its key, but the new value has %.*s: is "
                   "the id correct?",
                   parked_id_format(row->id).text, BYTES_FMT(field), BYTES_FMT(before),
                   BYTES_FMT(after.n > 0 ? after : BYTES_LIT("none")));
}

// Replaces every m->find in `rest` by m->value. Returns BYTES_NULL if m->find does not occur. Stops
// replacing once the result exceeds TEXT_BYTES_MAX.
static struct bytes replaced(struct bytes rest, const struct dlq_edit *m, struct arena *a)
{
    struct buf b = BUF_EMPTY;
    struct bytes out = BYTES_NULL;
    size_t length = rest.n;
    const uint8_t *at;

    while (rest.n > 0 && b.n <= TEXT_BYTES_MAX &&
           (at = memmem(rest.p, rest.n, m->find.p, m->find.n)) != NULL) {
        buf_append(&b, rest.p, (size_t)(at - rest.p));
        buf_append_bytes(&b, m->value);
        rest = bytes_of(at + m->find.n, rest.n - (size_t)(at - rest.p) - m->find.n);
    }
    if (rest.n < length) {
        buf_append_bytes(&b, rest);
        out = arena_copy(a, buf_bytes(&b));
    }
    buf_deinit(&b);
    return out;
}

static int edit_one(struct parked_set *l, struct parked_record *r, struct parked_row *row,
                    const struct dlq_edit *m, struct err *e)
{
    struct arena scratch = {0};
    int rc = 0;

    (void)parked_set_decode(l, row, &scratch);
    r->new_value = bytes_is_null(m->find) ? m->value : replaced(row->value, m, &l->arena);
    r->chosen = !bytes_is_null(r->new_value);
    if (r->new_value.n > TEXT_BYTES_MAX)
        rc = err_set(e, LEAT_ETOOBIG, "the new value of record %s has more than %zu bytes",
                     parked_id_format(row->id).text, (size_t)TEXT_BYTES_MAX);
    else if (r->chosen && !m->force)
        rc = dlq_edit_check(l, row, r->new_value, &scratch, e);
    arena_deinit(&scratch);
    return rc;
}

int dlq_edit_chosen(struct parked_set *l, const struct dlq_edit *m, struct err *e)
{
    struct parked_reader reader = {.set = l};
    struct parked_row row;
    size_t bytes = 0;

    if (!bytes_is_null(m->find) && m->find.n == 0)
        return err_set(e, LEAT_EUSAGE, "the string to find is empty");
    int rc = 0;
    for (size_t i = 0; i < l->n && rc == 0; i++) {
        struct parked_record *r = &l->rows[i];

        row = r->row; // a server's records are whole, but its reader leaves out their values
        rc = r->chosen && l->remote == NULL ? parked_reader_get(&reader, r->row.id, &row, e)
                                            : r->chosen;
        if (rc == 1)
            rc = edit_one(l, r, &row, m, e);
        bytes += r->new_value.n;
        if (rc == 0 && bytes > EDITED_BYTES_MAX)
            rc = err_set(e, LEAT_ETOOBIG, "the new values exceed %d MiB: select fewer records",
                         EDITED_BYTES_MAX >> 20);
    }
    parked_reader_close(&reader);
    return rc;
}

int dlq_edit_choose_undone(struct parked_set *l, bool by_id, struct err *e)
{
    for (struct parked_record *r = l->rows; r != NULL && r < l->rows + l->n; r++) {
        int rc = r->chosen ? inherited_actions_check_undo(&r->row, by_id ? e : NULL) : 0;

        if (rc != 0 && by_id)
            return err_wrap(e, rc, "record %s", parked_id_format(r->row.id).text);
        r->undoes = r->is_action || r->row.state == PARKED_SKIPPED;
        r->chosen = r->chosen && rc == 0 && (by_id || r->undoes || !bytes_is_null(r->row.edited));
    }
    return 0;
}

void dlq_edit_choose_edited(struct parked_set *l)
{
    for (size_t i = 0; i < l->n; i++)
        l->rows[i].chosen = l->rows[i].chosen && !bytes_is_null(l->rows[i].row.edited);
}
