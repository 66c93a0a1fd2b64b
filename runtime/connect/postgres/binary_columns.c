// SPDX-License-Identifier: Apache-2.0
//
// Lists a table's bytea columns for the job, to which they arrive as base64 strings
// (record/binary_fields.h). Under RULE_CAPTURED_DECIMALS, numeric and money columns are listed too,
// and under RULE_CAPTURED_TIMES the timestamps.
//
// Releases with spool format 1 had no such list, so blob columns got the letters of the base64. A
// job version with such rows must keep getting them: bytes would give a blob key a second row, and
// its deletion would miss the first. The note SPOOL_NOTE_BYTES_FROM divides the versions:
//
//   the version that opens the spool                       the note    the version gets
//   has blob columns, and is carried from one with base64  becomes 0   base64, with a warning
//   is new or has no blob columns, and the note is 0       becomes it  bytes
//   has blob columns, and the note is 0 or higher than it  stays       base64, with a warning
//   any other                                              stays       bytes
#include "runtime/connect/postgres/pg_session.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "runtime/base/failpoint.h"
#include "runtime/connect/postgres/outbox_messages.h"
#include "runtime/connect/postgres/type_conversion.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/plan_columns.h"
#include "runtime/plan/plan_postgres_validation.h"
#include "runtime/plan/editions/recompute_advice.h"
#include "runtime/plan/sinks/plan_postgres_targets.h"

static bool belongs_in(enum field_list list, uint32_t type)
{
    return list == FIELDS_BINARY    ? pg_type_is_binary(type)
           : list == FIELDS_DECIMAL ? pg_type_is_decimal(type)
                                    : pg_type_is_timestamp(type);
}

// The list is kept in every edition, since a later version may read the same records.
static int note_list(struct pg_table *t, enum field_list list, const struct pg_column *columns,
                     int n, struct err *e)
{
    struct buf names = BUF_EMPTY;

    for (int i = 0; i < n; i++) {
        if (!belongs_in(list, columns[i].type))
            continue;
        buf_append_byte(&names, names.n > 0 ? ',' : '[');
        json_write_text(bytes_str(columns[i].name), &names);
    }
    if (names.n > 0)
        buf_append_byte(&names, ']');

    int rc = spool_set_fields(&t->stream, list, buf_cstr(&names), t->arena, e);
    buf_deinit(&names);
    return rc;
}

int binary_columns_note(struct pg_table *t, const struct pg_column *columns, int n, struct err *e)
{
    struct buf names = BUF_EMPTY;
    int n_keys = 0, n_binary_keys = 0;

    for (int i = 0; i < n && !t->plan->outbox.payload_only; i++) {
        bool is_binary = pg_type_is_binary(columns[i].type);

        n_keys += columns[i].key > 0;
        n_binary_keys += columns[i].key > 0 && is_binary;
        if (!is_binary || (!t->kind->keyed && row_record_column(columns[i].name) != NULL))
            continue;
        buf_append_byte(&names, names.n > 0 ? ',' : '[');
        json_write_text(bytes_str(columns[i].name), &names);
    }
    if (names.n > 0)
        buf_append_str(&names,
                       t->kind->keyed && n_keys == 1 && n_binary_keys == 1 ? ",\"\"]" : "]");

    int rc = spool_set_fields(&t->stream, FIELDS_BINARY, buf_cstr(&names), t->arena, e);
    buf_deinit(&names);
    for (enum field_list k = FIELDS_DECIMAL; k < FIELD_LISTS && rc == 0 && t->kind->keyed; k++)
        rc = note_list(t, k, columns, n, e);
    return rc;
}

static bool appends_blobs(const struct postgres_target *target, struct arena *a)
{
    struct postgres_column *columns = NULL;
    int n = target->columns != NULL ? postgres_parse_fields(target->columns, a, &columns, NULL) : 0;

    for (int i = 0; i < n; i++)
        if (columns[i].type != NULL && strcasecmp(columns[i].type, "blob") == 0)
            return true;
    return false;
}

// Covers the job's tables, and thus their mirrors, and the tables that it appends to in PostgreSQL.
static bool has_blob_columns(const struct plan *p, struct arena *a)
{
    const struct postgres_target *target;

    for (int i = 0; i < p->n_tables; i++)
        if (plan_table_has_blobs(&p->tables[i]))
            return true;
    for (int i = 0; (target = plan_postgres_target(p, i)) != NULL; i++)
        if (appends_blobs(target, a))
            return true;
    return false;
}

static bool gets_bytes(int version, int bytes_from)
{
    return bytes_from > 0 && version >= bytes_from;
}

// Returns the new value of SPOOL_NOTE_BYTES_FROM.
static int next_bytes_from(const struct pg_receiver *f, bool has_blobs, int bytes_from)
{
    if (has_blobs && f->host.carried_from > 0 && !gets_bytes(f->host.carried_from, bytes_from))
        return 0;
    return bytes_from == 0 && (f->host.is_new || !has_blobs) ? f->plan->version : bytes_from;
}

bool binary_columns_may_change(const struct plan *p, int running, const char *path)
{
    struct arena a = {0};
    struct spool *s = NULL;
    const char *note = "";
    bool may_change = has_blob_columns(p, &a) &&
                      (spool_open(&s, path, false, &(struct err){0}) != 0 ||
                       spool_note(s, SPOOL_NOTE_BYTES_FROM, &a, &note, &(struct err){0}) != 0);

    if (note[0] != 0)
        may_change = !gets_bytes(running, (int)strtol(note, NULL, 10));
    spool_close(s);
    arena_deinit(&a);
    return may_change;
}

static void warn(struct pg_session *v, const struct pg_session_table *t, struct bytes names)
{
    char text[ERR_TEXT_MAX] = "";

    if (t->table.stream.as_base64 && names.n > 0)
        snprintf(text, sizeof text,
                 "blob columns get the bytea columns of %s as base64, as they did under an earlier "
                 "leat; to get the bytes, %s (`carry` keeps base64)",
                 t->table.plan->topic, recompute_advice(v->receiver->plan));
    pg_receiver_set_condition(v->receiver, (int)(t - v->tables), PG_BASE64, text);
}

static int open_binary(struct pg_session *v, struct err *e)
{
    const struct plan *p = v->receiver->plan;
    bool has_blobs = has_blob_columns(p, &v->scratch);
    const char *note;
    int rc = spool_note(v->spool, SPOOL_NOTE_BYTES_FROM, &v->scratch, &note, e);

    if (rc != 0 || note[0] == 0 || fail_switch("pg_bytes_at_once"))
        return rc;
    int bytes_from = next_bytes_from(v->receiver, has_blobs, (int)strtol(note, NULL, 10));
    if (!v->follows)
        rc = spool_put_note(v->spool, SPOOL_NOTE_BYTES_FROM,
                            arena_printf(&v->scratch, "%d", bytes_from), e);
    for (struct pg_session_table *t = v->tables; t < v->tables + v->n_tables && rc == 0; t++) {
        struct spool_stream *l = &t->table.stream;
        struct bytes names;

        l->as_base64 = has_blobs && !gets_bytes(p->version, bytes_from);
        rc = spool_fields(l, FIELDS_BINARY, INT64_MAX, &v->scratch, &names, e);
        t->withheld = has_blobs && !l->as_base64 && bytes_is_null(names) && l->end > 1 &&
                      !pg_is_messages(&t->table);
        warn(v, t, names);
    }
    return rc;
}

// The stored rows of an earlier release are withheld until the types of their columns are known.
int binary_columns_open(struct pg_session *v, struct err *e)
{
    const struct plan *p = v->receiver->plan;
    int rc = open_binary(v, e);

    for (struct pg_session_table *t = v->tables; t < v->tables + v->n_tables && rc == 0; t++) {
        struct spool_stream *l = &t->table.stream;
        struct bytes names;
        bool is_untyped = plan_postgres_is_untyped_table(t->table.plan);

        l->as_decimals = is_untyped && plan_follows(p, RULE_CAPTURED_DECIMALS);
        l->as_times = is_untyped && plan_follows(p, RULE_CAPTURED_TIMES);
        rc = spool_fields(l, l->as_times ? FIELDS_TIME : FIELDS_DECIMAL, INT64_MAX, &v->scratch,
                          &names, e);
        t->withheld = t->withheld || (l->as_decimals && bytes_is_null(names) && l->end > 1);
    }
    return rc;
}

int binary_columns_begin(struct pg_session *v, struct pg_session_table *t, struct err *e)
{
    struct bytes names;
    int rc = binary_columns_note(&t->table, t->table.columns, t->table.n_columns, e);

    if (rc == 0)
        rc = spool_fields(&t->table.stream, FIELDS_BINARY, INT64_MAX, &v->scratch, &names, e);
    if (rc != 0)
        return rc;
    t->withheld = false;
    warn(v, t, names);
    return 0;
}

static int list_changed(struct pg_table *t, enum field_list list, int64_t offset, struct err *e)
{
    struct buf name = BUF_EMPTY;
    struct bytes names;
    int rc = spool_fields(&t->stream, list, offset, t->arena, &names, e);

    for (int i = 0; i < t->n_columns && rc == 0; i++) {
        buf_clear(&name);
        if (names.n > 0)
            json_write_text(bytes_str(t->columns[i].name), &name);

        bool was_listed = names.n > 0 && memmem(names.p, names.n, name.p, name.n) != NULL;
        rc = was_listed != belongs_in(list, t->columns[i].type);
    }
    buf_deinit(&name);
    return rc;
}

int binary_columns_changed(struct pg_table *t, int64_t offset, struct err *e)
{
    int rc = list_changed(t, FIELDS_BINARY, offset, e);

    for (enum field_list k = FIELDS_DECIMAL; k < FIELD_LISTS && rc == 0; k++)
        rc = spool_delivers(&t->stream, k) ? list_changed(t, k, offset, e) : 0;
    return rc;
}
