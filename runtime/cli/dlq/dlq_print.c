// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/dlq/dlq.h"

#include <stdio.h>

#include "runtime/cli/json_rows_as_table.h"
#include "runtime/cli/output.h"
#include "runtime/jobs/dlq/error_cause.h"
#include "runtime/cli/term/escape_untrusted_text.h"
#include "runtime/browse/record_json.h"
#include "runtime/base/datetime.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/record/value.h"

enum { BLOCKED_SHOWN = 5, TYPES_SHOWN = 5 };

// Formats where a record came from: TOPIC/PARTITION@OFFSET, or the stream operator that emitted it.
static const char *origin(struct dlq *d, const struct parked_row *r)
{
    if (r->offset < 0 || r->topic.n == 0)
        return arena_printf(&d->arena, "%.*s", BYTES_FMT(r->entry));
    return arena_printf(&d->arena, "%.*s/%d@%lld", BYTES_FMT(r->topic), r->partition,
                        (long long)r->offset);
}

void dlq_append_position_and_key(struct dlq *d, const struct parked_row *r, struct buf *out)
{
    struct bytes key = parked_row_key(&d->all, r, &d->arena);

    escape_append(out, bytes_str(origin(d, r)), ESCAPE_LINE);
    if (key.n > 0) {
        buf_append_str(out, ", key ");
        escape_append(out, key, ESCAPE_LINE);
    }
}

static const char *state_text(struct dlq *d, const struct parked_row *r)
{
    int64_t ms = r->next_at - d->now;
    char text[32];

    if (r->state == PARKED_SKIPPED || r->state == PARKED_EDITED)
        return parked_state_name(r->state);
    if (r->state == PARKED_SEQUENCE)
        return "blocked";
    if (r->state == PARKED_OVERTAKEN)
        return "overtaken";
    snprintf(text, sizeof text, "%d %s", r->tries, r->tries == 1 ? "try" : "tries");
    if (r->state == PARKED_FINAL)
        return arena_printf(&d->arena, "%s", text);
    if (ms <= 0)
        return arena_printf(&d->arena, "%s, next now", text);
    return ms < 120000
               ? arena_printf(&d->arena, "%s, next in %lld s", text, (long long)(ms + 999) / 1000)
               : arena_printf(&d->arena, "%s, next in %lld min", text, (long long)ms / 60000);
}

// --- list ---

bool dlq_prints_api_table(const struct dlq *d)
{
    return d->follows_api && output_format(d->args) != TABLE_ALIGNED;
}

// Lists the event types of the records that the failed record `head` blocks, e.g. "Opened,
// Closed". Returns NULL if none has a type.
static const char *blocked_types(struct dlq *d, const struct parked_record *head)
{
    const char *types = "";
    int n = 0;

    for (const struct parked_record *r = head->next; r != NULL; r = r->next) {
        if (r->type.n == 0 || memmem(types, strlen(types), r->type.p, r->type.n) != NULL)
            continue;
        if (n == TYPES_SHOWN)
            return arena_printf(&d->arena, "%s, ...", types);
        types = arena_printf(&d->arena, "%s%s%.*s", types, n++ > 0 ? ", " : "", BYTES_FMT(r->type));
    }
    return n > 0 ? types : NULL;
}

static const char *blocked_text(struct dlq *d, const struct parked_record *r)
{
    if (r->n_queued > 0)
        return arena_printf(&d->arena, "%zu blocked", r->n_blocked + r->n_queued);
    if (r->n_blocked == 0)
        return "";
    const char *types = blocked_types(d, r);
    if (types == NULL)
        return arena_printf(&d->arena, "%zu blocked", r->n_blocked);
    return arena_printf(&d->arena, "%zu blocked, types: %s", r->n_blocked, types);
}

// Rewrites "jobs/a.lua:4: no such account" as "no such account  (a.lua:4)", so that the message
// survives when the line is truncated.
static struct bytes message_first(struct dlq *d, struct bytes text)
{
    static const char ending[] = ".lua:";
    const uint8_t *dot = text.n > 0 ? memmem(text.p, text.n, ending, sizeof ending - 1) : NULL;
    const uint8_t *blank = text.n > 0 ? memchr(text.p, ' ', text.n) : NULL;

    if (dot == NULL || blank == NULL || blank < dot || blank[-1] != ':')
        return text;
    const uint8_t *name = memrchr(text.p, '/', (size_t)(dot - text.p));
    name = name != NULL ? name + 1 : text.p;
    text.n -= (size_t)(blank + 1 - text.p);
    return bytes_str(arena_printf(&d->arena, "%.*s  (%.*s)", (int)text.n, (const char *)blank + 1,
                                  (int)(blank - 1 - name), (const char *)name));
}

static void text_cell(struct table_print *t, const char *text)
{
    table_print_cell(t, bytes_str(text), false);
}

static struct bytes reason_of(const struct parked_record *r)
{
    if (r->row.state == PARKED_EDITED && bytes_is_utf8(r->row.edited))
        return r->row.edited;
    return r->row.state == PARKED_SKIPPED ? r->row.reason : r->row.message;
}

static void list_row(struct dlq *d, struct table_print *t, const struct parked_record *r)
{
    if (parked_id_shard(r->row.id) == PARKED_NO_SHARD)
        table_print_number(t, r->row.id);
    else
        text_cell(t, arena_strdup(&d->arena, parked_id_format(r->row.id).text));
    text_cell(t, origin(d, &r->row));
    table_print_cell(t, parked_row_key(&d->all, &r->row, &d->arena), false);
    table_print_cell(t, r->type, false);
    text_cell(t, r->row.class != 0 ? err_name(r->row.class) : "");
    text_cell(t, state_text(d, &r->row));
    text_cell(t, blocked_text(d, r));
}

// Prints the error messages below the table, because a terminal is too narrow for such a column.
// Adjacent records with the same message share a line.
static void print_reasons(struct dlq *d)
{
    struct buf lines = BUF_EMPTY;

    for (size_t i = 0; i < d->all.n; i++) {
        const struct parked_record *first = &d->all.rows[i];
        struct bytes why = reason_of(first);
        size_t same = 0;

        if (!first->chosen || why.n == 0)
            continue;
        while (i + 1 < d->all.n &&
               (!d->all.rows[i + 1].chosen || bytes_eq(reason_of(&d->all.rows[i + 1]), why)))
            same += d->all.rows[++i].chosen;
        why = message_first(d, why);
        wrap_append(&lines, stdout, 1, "%s%s: %.*s", parked_id_format(first->row.id).text,
                    same > 0 ? arena_printf(&d->arena, " and %zu more", same) : "", BYTES_FMT(why));
    }
    if (lines.n > 0)
        printf("\n%s", buf_cstr(&lines));
    buf_deinit(&lines);
}

void dlq_print_list(struct dlq *d)
{
    static const char *const columns[] = {"id",    "record", "key",    "type",
                                          "class", "state",  "behind", "why"};
    bool aligned = output_format(d->args) == TABLE_ALIGNED;
    bool terminal = aligned && terminal_width(stdout) > 0;
    struct table_print *t = table_print_new(columns, ARRAY_LEN(columns) - (terminal ? 1 : 0));
    size_t n = 0, n_blocked = 0;

    for (size_t i = 0; i < d->all.n; i++) {
        if (!d->all.rows[i].chosen)
            continue;
        n_blocked += d->all.rows[i].n_blocked + d->all.rows[i].n_queued;
        list_row(d, t, &d->all.rows[i]);
        if (!terminal)
            table_print_cell(t, message_first(d, reason_of(&d->all.rows[i])), false);
        n++;
    }
    if (n > 0 || !aligned)
        output_table(d->args, t);
    else
        table_print_free(t);
    if (!aligned)
        return;
    if (terminal)
        print_reasons(d);
    if (n == 0)
        printf("%s: nothing %s\n", d->job,
               dlq_has_filter(d)                ? "matches"
               : args_has(d->args, "--skipped") ? "has been skipped"
               : args_has(d->args, "--edited")  ? "has been edited"
                                                : "is parked");
    else if (n_blocked > 0)
        printf("\n%zu %s blocked by these\n", n_blocked,
               n_blocked == 1 ? "record is" : "records are");
}

static void cause_row(struct table_print *t, const struct cause_group *g)
{
    text_cell(t, g->id.text);
    table_print_whole(t);
    table_print_number(t, g->records);
    table_print_number(t, g->keys);
    table_print_number(t, g->blocked);
    text_cell(t, g->example->class != 0 ? err_name(g->example->class) : "");
    table_print_number(t, cause_line(g->example));
    table_print_cell(t, g->message, false);
}

void dlq_print_causes(struct dlq *d)
{
    static const char *const columns[] = {"cause", "records", "keys", "behind",
                                          "class", "line",    "why"};
    static const char *const api_columns[] = {"cause", "records", "keys",    "behind",
                                              "class", "line",    "message", NULL};
    struct cause_group **groups;
    size_t n = cause_groups(&d->all, &groups);

    if (args_has(d->args, "--json") || dlq_prints_api_table(d)) {
        struct buf out = BUF_EMPTY;

        buf_append_byte(&out, '[');
        for (size_t i = 0; i < n; i++)
            cause_group_json(groups[i], d->job, &out);
        buf_append_str(&out, "]\n");
        json_rows_print_text(d->args, buf_bytes(&out), api_columns);
        buf_deinit(&out);
    } else if (n == 0 && output_format(d->args) == TABLE_ALIGNED) {
        printf("%s: nothing is parked\n", d->job);
    } else {
        struct table_print *t = table_print_new(columns, ARRAY_LEN(columns));

        for (size_t i = 0; i < n; i++)
            cause_row(t, groups[i]);
        output_table(d->args, t);
    }
}

// --- show ---

// Appends `before`, then `text` with its control characters escaped, so that it stays on one line.
static void append_text(struct buf *out, const char *before, struct bytes text)
{
    buf_append_str(out, before);
    escape_append(out, text, ESCAPE_LINE);
}

static void append_value(struct buf *out, const char *label, struct bytes value)
{
    buf_printf(out, " %s", label);
    if (bytes_is_null(value))
        buf_append_str(out, "(null)");
    else if (bytes_is_utf8(value))
        escape_append(out, value, ESCAPE_LINES);
    else
        buf_printf(out, "(%zu bytes, not UTF-8; see --json)", value.n);
    buf_append_byte(out, '\n');
}

static void append_headers(struct dlq *d, const struct parked_row *row, struct buf *out)
{
    struct header *h;

    for (size_t i = 0, n = parked_row_headers(row, &d->arena, &h); i < n; i++) {
        if (!bytes_is_utf8(h[i].value))
            continue;
        append_text(out, " ", h[i].name);
        append_text(out, ": ", h[i].value);
        buf_append_byte(out, '\n');
    }
}

static void append_schema(const struct decoded_part *x, struct buf *out)
{
    if (bytes_is_null(x->text))
        return;
    if (x->id != 0)
        buf_printf(out, " schema: id %d", x->id);
    if (x->subject != NULL) {
        append_text(out, ", ", bytes_str(x->subject));
        buf_printf(out, "@%d", x->version);
    }
    if (x->message != NULL)
        append_text(out, x->id != 0 ? ", message " : " schema: message ", bytes_str(x->message));
    buf_append_byte(out, '\n');
}

// Lists the records that the failed record `head` blocks. If there are many, prints only their
// count and the first and last id.
static void append_blocked(struct dlq *d, const struct parked_record *head, struct buf *out)
{
    int64_t first = 0, last = 0;

    for (const struct parked_record *r = head->next; r != NULL && head->n_blocked > 0;
         r = r->next) {
        first = first == 0 ? r->row.id : first;
        last = r->row.id;
        if (head->n_blocked > BLOCKED_SHOWN)
            continue;
        buf_printf(out, "   blocked: %s  %s", parked_id_format(r->row.id).text, origin(d, &r->row));
        append_text(out, "  ", r->type);
        buf_append_byte(out, '\n');
    }
    if (head->n_blocked > BLOCKED_SHOWN)
        buf_printf(out, "   %zu blocked, %s to %s\n", head->n_blocked, parked_id_format(first).text,
                   parked_id_format(last).text);
}

static void append_head(struct dlq *d, const struct parked_record *r, struct buf *out)
{
    const struct parked_row *row = &r->row;
    char at[DATETIME_TEXT_SIZE] = "";

    if (row->parked_at >= DATETIME_MIN && row->parked_at <= DATETIME_MAX)
        datetime_format(row->parked_at, at);
    buf_printf(out, "%s  %s", parked_id_format(row->id).text, origin(d, row));
    if (!bytes_is_null(row->key))
        append_text(out, "  key ", parked_row_key(&d->all, row, &d->arena));
    if (!bytes_is_null(r->type))
        append_text(out, "  ", r->type);
    buf_printf(out, "  parked %s, %s", at, state_text(d, row));
    if (r->n_blocked + r->n_queued > 0)
        append_text(out, "  ", bytes_str(blocked_text(d, r)));
    buf_append_byte(out, '\n');
}

// Appends the request of a delivery, with its body if that is not the value shown above it.
static void append_request(const struct parked_record *r, struct arena *a, struct buf *out)
{
    struct value request, v;
    struct buf json = BUF_EMPTY;
    struct value_iter it;
    struct bytes name;

    if (r->request.n == 0 || value_decode(FORMAT_JSON, r->request, a, &request, NULL) != 0)
        return;
    struct value headers = json_get(&request, "headers", a), body = json_get(&request, "body", a);

    append_text(out, " request: ", json_get_bytes(&request, "method", a));
    append_text(out, " ", r->row.entry);
    append_text(out, "", json_get_bytes(&request, "path", a));
    append_text(out, "\n   webhook-id: ", json_get_bytes(&request, "id", a));
    value_iter_init(&it, &headers, a);
    while (value_iter_next(&it, &name, &v, NULL) == 1 && v.type == VALUE_TEXT) {
        append_text(out, "\n   ", name);
        append_text(out, ": ", v.s);
    }
    buf_append_byte(out, '\n');
    if (body.type == VALUE_MISSING)
        buf_append_str(out, "   body: (not UTF-8; see --json)\n");
    else if (value_write_json(&body, &json, NULL) == 0 && !bytes_eq(buf_bytes(&json), r->row.value))
        append_value(out, "  body: ", buf_bytes(&json));
    buf_deinit(&json);
}

void dlq_print_one(struct dlq *d, const struct parked_record *r)
{
    const struct parked_row *row = &r->row;
    struct buf out = BUF_EMPTY;

    append_head(d, r, &out);
    if (row->class != 0) {
        buf_printf(&out, " %s", err_name(row->class));
        append_text(&out, ": ", row->message);
        append_text(&out, "   at ", row->where);
        buf_append_byte(&out, '\n');
    }
    if (row->reason.n > 0) {
        append_text(&out, row->state == PARKED_SKIPPED ? " skipped: " : " sender: ", row->reason);
        buf_append_byte(&out, '\n');
    }
    if (row->offset >= 0 && parked_row_is_derived(&d->all, row, &d->arena))
        buf_printf(&out, " derived: the job has made this value from %s\n", origin(d, row));
    append_headers(d, row, &out);
    append_schema(&r->decoded, &out);
    append_value(&out, "", row->value);
    if (!bytes_is_null(row->edited))
        append_value(&out, "edited: ", row->edited);
    append_request(r, &d->arena, &out);
    append_blocked(d, r, &out);
    fwrite(out.p, 1, out.n, stdout);
    buf_deinit(&out);
}

// --- JSON ---

// Writes bytes as a string if they are UTF-8, else as base64 under NAME_base64.
static void put_bytes(struct buf *out, const char *name, struct bytes b)
{
    char encoded[32];

    if (bytes_is_null(b) || bytes_is_utf8(b)) {
        json_put_bytes(out, name, b);
        return;
    }
    snprintf(encoded, sizeof encoded, "%s_base64", name);
    record_put_base64(encoded, b, out);
}

// Writes a value under the field NAME if it is valid JSON, and otherwise under NAME_text.
static void put_value(struct buf *out, const char *name, struct bytes b, struct arena *a)
{
    struct value v;

    if (bytes_is_null(b) || value_decode(FORMAT_JSON, b, a, &v, NULL) != 0)
        put_bytes(out, bytes_is_null(b) ? name : arena_printf(a, "%s_text", name), b);
    else
        json_put_raw(out, name, b);
}

static void put_headers(struct dlq *d, const struct parked_row *row, struct buf *out)
{
    struct header *h;

    if (parked_row_headers(row, &d->arena, &h) == 0)
        return;
    json_put_open(out, "headers", '[');
    for (int i = 0; i < row->n_headers; i++) {
        json_put_open(out, NULL, '{');
        put_bytes(out, "name", h[i].name);
        put_bytes(out, "value", h[i].value);
        json_put_close(out, '}');
    }
    json_put_close(out, ']');
}

static void put_time(const struct dlq *d, struct buf *out, const char *name, int64_t ms)
{
    if (d->follows_api)
        json_put_time(out, name, ms);
    else
        json_put_int(out, name, ms);
}

static void put_state(const struct dlq *d, const struct parked_row *row, struct buf *out)
{
    json_put_text(out, "state", parked_state_name(row->state));
    if (row->class != 0) {
        json_put_text(out, "class", err_name(row->class));
        put_bytes(out, "message", row->message);
        put_bytes(out, "where", row->where);
    }
    json_put_int(out, "tries", row->tries);
    if (row->state == PARKED_RETRY)
        put_time(d, out, "next_at", row->next_at);
    put_time(d, out, "parked_at", row->parked_at);
    if (row->reason.n > 0)
        put_bytes(out, row->state == PARKED_SKIPPED ? "reason" : "sender", row->reason);
}

// Writes the fields of an item of GET /v1/parked that the record's JSON lacks so far.
static void put_list_fields(const struct parked_record *r, struct buf *out)
{
    const struct parked_row *row = &r->row;

    json_put_int(out, "line", cause_line(row));
    json_put_text(out, "cause", cause_of(row).text);
    json_put_bool(out, "edited", !bytes_is_null(row->edited));
    if (r->head != NULL)
        parked_id_put(out, "waits_for", r->head->row.id);
    else
        json_put_null(out, "waits_for");
    if (r->n_blocked + r->n_queued == 0)
        json_put_int(out, "behind", 0);
    if (bytes_is_null(r->type))
        json_put_null(out, "type");
    if (row->class == 0) {
        json_put_null(out, "class");
        json_put_bytes(out, "message", row->message);
        json_put_bytes(out, "where", row->where);
    }
    if (row->state != PARKED_RETRY)
        json_put_null(out, "next_at");
    if (row->state != PARKED_SKIPPED || row->reason.n == 0)
        json_put_null(out, "reason");
}

void dlq_row_json(struct dlq *d, const struct parked_record *r, bool in_list, struct buf *out)
{
    const struct parked_row *row = &r->row;

    buf_append_byte(out, '{');
    parked_id_put(out, "id", row->id);
    json_put_text(out, "job", d->job);
    put_bytes(out, "entry", row->entry);
    if (d->follows_api && !bytes_is_null(row->key))
        json_put_bytes(out, "key", parked_row_key(&d->all, row, &d->arena));
    else
        put_bytes(out, "key", parked_row_decode_key(&d->all, row, row->key, &d->arena));
    if (!bytes_is_null(r->type))
        put_bytes(out, "type", r->type);
    put_state(d, row, out);
    if (r->n_blocked + r->n_queued > 0)
        json_put_int(out, "behind", (int64_t)(r->n_blocked + r->n_queued));
    put_bytes(out, "topic", row->topic);
    json_put_int(out, "partition", row->partition);
    json_put_int(out, "offset", row->offset);
    if (parked_row_is_derived(&d->all, row, &d->arena))
        json_put_bool(out, "derived", true);
    json_put_int(out, "timestamp", row->timestamp);
    put_time(d, out, "time", row->time);
    put_headers(d, row, out);
    put_value(out, "value", row->value, &d->arena);
    decoded_part_put_schema(&r->decoded, "", out);
    if (!bytes_is_null(r->decoded.text))
        record_put_base64("value_text_base64", r->stored, out);
    if (!bytes_is_null(row->edited))
        put_value(out, "amended", row->edited, &d->arena);
    if (r->request.n > 0)
        json_put_raw(out, "request", r->request);
    if (in_list)
        put_list_fields(r, out);
    json_put_close(out, '}');
}
