// SPDX-License-Identifier: Apache-2.0
//
// leat dlq edit: replaces the values of dead-letter records, selected by id, by a string that they
// contain, or by a file from `leat dlq export`. leat dlq undo takes back an edit or a skip.
#include <stdio.h>

#include "runtime/base/edited_text.h"
#include "runtime/cli/dlq/dlq.h"
#include "runtime/jobs/dlq/dlq.h"
#include "runtime/cli/whole_file.h"
#include "runtime/base/limits.h"
#include "runtime/record/json_get.h"
#include "runtime/record/value.h"

enum { FILE_MAX = 256 * 1024 * 1024 };

// Validates the value as JSON, after trimming the trailing whitespace that editors add.
static int check_value(struct dlq *d, struct bytes *value, struct err *e)
{
    struct value v;

    if (args_has(d->args, "--bytes"))
        return 0;
    *value = edited_text_skip_bom(*value);
    while (value->n > 0 && strchr(" \t\r\n", value->p[value->n - 1]) != NULL)
        value->n--;
    int rc = value_decode(FORMAT_JSON, *value, &d->arena, &v, e);
    return err_wrap(e, rc, "the edited value (use --bytes for a value that is not JSON)");
}

// Marks the record `r` to be edited, with the new value `value`, which is already validated.
static int set_value(struct dlq *d, struct parked_record *r, struct bytes value, struct err *e)
{
    if (!args_has(d->args, "--force") &&
        dlq_edit_check(&d->all, &r->row, value, &d->arena, e) == LEAT_EEXISTS)
        return LEAT_EEXISTS;
    r->chosen = true;
    r->new_value = value;
    return 0;
}

static struct bytes as_json(struct dlq *d, const struct value *v, struct bytes fallback)
{
    struct buf b = BUF_EMPTY;

    if (value_write_json(v, &b, NULL) == 0)
        fallback = arena_copy(&d->arena, buf_bytes(&b));
    buf_deinit(&b);
    return fallback;
}

// Returns a record value from a line of `leat dlq export`: the field `name` as JSON, or else the
// string in the field NAME_text. Returns BYTES_NULL if both are missing.
static struct bytes exported_field(struct dlq *d, const struct value *line, const char *name)
{
    struct value v = json_get(line, name, &d->arena);

    if (!value_is_nil(&v))
        return as_json(d, &v, BYTES_NULL);
    return json_get_bytes(line, arena_printf(&d->arena, "%s_text", name), &d->arena);
}

static bool differs(struct dlq *d, struct bytes was, struct bytes is)
{
    struct value v;

    if (bytes_is_null(is))
        return false;
    if (!bytes_is_null(was) && value_decode(FORMAT_JSON, was, &d->arena, &v, NULL) == 0)
        was = as_json(d, &v, was);
    return bytes_is_null(was) || !bytes_eq(was, is);
}

// Edits the record that a line of `leat dlq export` describes, if the user has changed the line's
// `value` or `amended` field.
static int edit_from_line(struct dlq *d, struct bytes text, struct err *e)
{
    struct value line;
    struct bytes value, edited;

    TRY(value_decode(FORMAT_JSON, text, &d->arena, &line, e));
    struct value given = json_get(&line, "id", &d->arena);
    int64_t id;
    if (!parked_id_get(&given, dlq_default_shard(d), &id))
        return err_set(e, LEAT_EINVAL,
                       "there is no \"id\": give an id, or a file that `leat dlq export` wrote");
    struct parked_record *r = parked_set_find(&d->all, id, e);
    if (r == NULL)
        return LEAT_ENOTFOUND;
    value = exported_field(d, &line, "value");
    edited = exported_field(d, &line, "amended");
    if (!differs(d, r->row.value, value))
        value = differs(d, r->row.edited, edited) ? edited : BYTES_NULL;
    return bytes_is_null(value) ? 0 : set_value(d, r, value, e);
}

static int edit_from_export(struct dlq *d, struct bytes all, struct err *e)
{
    int64_t number = 1;

    for (size_t i = 0; i < d->all.n; i++)
        d->all.rows[i].chosen = false;
    for (; all.n > 0; number++) {
        const uint8_t *end = memchr(all.p, '\n', all.n);
        size_t n = end != NULL ? (size_t)(end - all.p) : all.n;
        struct bytes line = bytes_of(all.p, n);
        while (line.n > 0 && strchr(" \t\r", line.p[line.n - 1]) != NULL)
            line.n--;
        int rc = line.n > 0 ? edit_from_line(d, line, e) : 0;
        if (rc != 0)
            return err_wrap(e, rc, "line %lld", (long long)number);
        all = bytes_of(all.p + n + (end != NULL), all.n - n - (end != NULL));
    }
    return 0;
}

static int edit_one(struct dlq *d, struct buf *text, struct err *e)
{
    TRY(whole_file_read(d->args->n_positional > 3 ? d->args->positional[3] : NULL, TEXT_BYTES_MAX,
                        text, e));
    struct bytes value = text->n > 0 ? buf_bytes(text) : BYTES_LIT("");

    TRY(check_value(d, &value, e));
    for (size_t i = 0; i < d->all.n; i++)
        if (d->all.rows[i].chosen)
            TRY(set_value(d, &d->all.rows[i], value, e));
    return 0;
}

static int edit_by_replacing(struct dlq *d, struct err *e)
{
    struct dlq_edit m = {.find = bytes_str(args_get(d->args, "--find", "")),
                         .value = bytes_str(args_get(d->args, "--replace", "")),
                         .force = args_has(d->args, "--force")};
    int rc = dlq_require_selection(d, e);

    if (!args_has(d->args, "--find") || !args_has(d->args, "--replace") ||
        d->args->n_positional > d->ids_end)
        return err_set(e, LEAT_EUSAGE,
                       "--find and --replace must be used together, and without a file");
    return rc == 0 ? dlq_edit_chosen(&d->all, &m, e) : rc;
}

int dlq_edit(struct dlq *d, struct err *e)
{
    SCOPED(buf_deinit) struct buf text = BUF_EMPTY;
    int rc;

    if (args_has(d->args, "--find") || args_has(d->args, "--replace")) {
        args_ignore(d->args, "--bytes --undo");
        rc = edit_by_replacing(d, e);
    } else if (d->ids_end > 2 && args_has(d->args, "--undo")) {
        args_ignore(d->args, "--bytes --force");
        return dlq_undo(d, e);
    } else if (d->ids_end > 2) {
        rc = edit_one(d, &text, e);
    } else {
        args_ignore(d->args, "--id --key --class --cause --state --all --skipped --edited --undo");
        rc = whole_file_read(d->args->positional[2], FILE_MAX, &text, e);
        if (rc == LEAT_ENOTFOUND)
            rc =
                err_set(e, rc, "\"%s\" is neither a file nor an id: leat dlq list %s shows the ids",
                        d->args->positional[2], d->args->positional[1]);
        if (rc == 0)
            rc = edit_from_export(d, edited_text_skip_bom(buf_bytes(&text)), e);
    }
    if (rc == LEAT_EEXISTS)
        rc = err_set(e, LEAT_EINVAL, "%s --force replaces it anyway",
                     arena_strdup(&d->arena, e->text));
    return rc == 0 ? dlq_apply(d, DLQ_EDIT, e) : rc;
}

int dlq_undo(struct dlq *d, struct err *e)
{
    TRY(dlq_require_selection(d, e));
    TRY(dlq_edit_choose_undone(&d->all, dlq_by_id(d), e));
    return dlq_apply(d, DLQ_UNDO, e);
}
