// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/outbox_settings.h"

#include "runtime/plan/plan_errors.h"
#include "runtime/plan/plan_postgres_validation.h"

enum { HEADER_COLUMNS_MAX = 32 };

bool outbox_names_mark(const struct plan_source *s)
{
    const struct value *columns = &s->postgres.columns;

    for (size_t i = 0; columns->type == VALUE_OBJECT && i < columns->object->n; i++)
        if (bytes_eq_str(columns->object->names[i], OUTBOX_MARK_COLUMN))
            return true;
    return false;
}

void outbox_record_make(const struct plan_source *s, const struct value *row, struct arena *a,
                        struct row_record *out)
{
    if (s->outbox.payload_only)
        row_record_make_payload(row, s->format, s->outbox.wanted, s->outbox.n_wanted, a, out);
    else
        row_record_make(row, a, out);
}

// The column becomes the first header, and no operator adds one.
struct bytes outbox_row_id(const struct plan_source *s, const struct event *ev)
{
    if (ev->n_headers == 0 || !bytes_eq_str(ev->headers[0].name, "id") ||
        ev->headers[0].value.n == 0 || bytes_is_null(plan_postgres_column(&s->postgres, "id")))
        return BYTES_NULL;
    return ev->headers[0].value;
}

// Lists the columns of `headers` as those that the job reads, and returns whether they are valid.
static bool want_header_columns(struct plan *p, struct plan_outbox *o)
{
    if (o->headers.type != VALUE_ARRAY || o->headers.array->n > HEADER_COLUMNS_MAX)
        return o->headers.type == VALUE_MISSING;
    o->wanted = (const char **)arena_alloc(&p->arena, HEADER_COLUMNS_MAX * sizeof *o->wanted);
    for (size_t i = 0; i < o->headers.array->n; i++) {
        const struct value *v = &o->headers.array->items[i];

        if (v->type != VALUE_TEXT)
            return false;
        o->wanted[i] = arena_printf(&p->arena, "%.*s", BYTES_FMT(v->s));
        if (row_record_column(o->wanted[i]) != NULL)
            return false;
    }
    o->n_wanted = (int)o->headers.array->n;
    return true;
}

static const char *payload_fault(struct plan *p, struct plan_source *s)
{
    if (!s->outbox.payload_only && s->format != FORMAT_JSON)
        return "`format` describes the payload alone: add value = \"payload\"";
    if (!s->outbox.payload_only && s->outbox.headers.type != VALUE_MISSING)
        return "`headers` needs value = \"payload\"; without it, every column is a field";
    if (!want_header_columns(p, &s->outbox))
        return "`headers` takes a list of up to 32 columns other than the standard ones, as in "
               "headers = { \"tenant\" }";
    return NULL;
}

static const char *mark_fault(const struct plan_source *s)
{
    if (!outbox_names_mark(s))
        return NULL;
    if (s->outbox.after != OUTBOX_MARK)
        return "columns.published_at names the column that marks a row: add after = \"mark\"";
    if (plan_postgres_column(&s->postgres, OUTBOX_MARK_COLUMN).n == 0)
        return "columns.published_at must be the name of a column";
    return NULL;
}

static const char *messages_fault(const struct plan_source *s)
{
    if (s->outbox.messages == NULL)
        return NULL;
    if (s->postgres.address == NULL || s->postgres.polls)
        return "`messages` are read from PostgreSQL by replication: give `postgres`, and omit `by`";
    if (s->outbox.messages[0] == 0 || strcmp(s->outbox.messages, "leat") == 0)
        return "`messages` takes the prefix of the application's messages, which cannot be empty "
               "or \"leat\"";
    if (s->outbox.after == OUTBOX_BACKUP)
        return "after = \"backup\" keeps the rows of a table, and a message has none: use an "
               "outbox table";
    if (s->postgres.columns.type != VALUE_MISSING)
        return "`columns` is for a table; a message must use the standard names for its fields";
    if (s->format != FORMAT_JSON && s->format != FORMAT_TEXT && s->format != FORMAT_BYTES)
        return "a message is JSON, so its payload cannot be binary: use an outbox table";
    return NULL;
}

int outbox_settings_check(struct plan *p, struct plan_node *n, struct err *e)
{
    const char *fault = payload_fault(p, &n->source);

    if (fault == NULL)
        fault = messages_fault(&n->source);
    if (fault == NULL)
        fault = mark_fault(&n->source);
    return fault != NULL ? plan_reject(p, n->line, e, "in from.outbox: %s", fault) : 0;
}
