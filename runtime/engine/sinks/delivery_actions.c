// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/sinks/delivery_actions.h"

#include "runtime/engine/delivery_store.h"
#include "runtime/engine/http_delivery.h"
#include "runtime/engine/sinks/delivery_id.h"
#include "runtime/engine/sinks/delivery_record.h"

// A batch embeds the body in a JSON array, so the format is checked even if the edit is forced.
static int check_edit(const struct parked_row *letter, const struct delivery *x, struct bytes value,
                      struct arena *a, struct err *e)
{
    struct delivery_record record;
    struct value decoded;

    if (x->mirror)
        return err_set(e, LEAT_EINVAL,
                       "record %lld is a row of a mirrored table and cannot be edited: change the "
                       "row in the job or the table in PostgreSQL, and retry it",
                       (long long)letter->id);
    if (bytes_is_null(value))
        return 0;
    if (delivery_size(x) - (int64_t)x->body.n + (int64_t)value.n > DELIVERY_BYTES_MAX)
        return err_set(e, LEAT_EINVAL,
                       "the new value of record %lld is too large: a delivery has at most %d bytes",
                       (long long)letter->id, DELIVERY_BYTES_MAX);
    (void)delivery_record_read(x, a, &record);
    if (value_decode(record.format, value, a, &decoded, e) != 0)
        return err_wrap(e, LEAT_EINVAL, "record %lld is a delivery, so its new value must be %s",
                        (long long)letter->id, record.format == FORMAT_JSON ? "JSON" : "UTF-8");
    return 0;
}

// Returns what the job must render for the retry of an HTTP delivery with this value.
static enum render_scope scope_of(const struct delivery_store *q, const struct delivery *x,
                                  struct bytes value, enum render_scope asked, struct arena *a)
{
    struct delivery_record record;
    bool has_record = delivery_record_read(x, a, &record);

    if (x->next_at < -(int64_t)asked) // an earlier mark
        return (enum render_scope)(-x->next_at);
    if (asked != RENDER_NONE || bytes_eq(value, record.parts[RECORD_VALUE]))
        return asked;
    struct bytes headers = http_options_of(x).headers;
    // An encoded body and leat's own headers need the renderer in every edition.
    bool is_only_body =
        q->renders_edits
            ? !has_record && x->batch <= 1 && !http_has_own_path(x) && headers.n == 0
            : bytes_eq(x->body, record.parts[RECORD_VALUE]) && headers.n == http_job_headers(x).n;

    return is_only_body ? RENDER_NONE : RENDER_PARKED;
}

// Gives the delivery another body, and stores that as the value of its record, which may be NULL.
static int replace_body(struct delivery_store *q, struct delivery *x, struct bytes body,
                        struct delivery_record *record, struct arena *a, struct err *e)
{
    int64_t size = delivery_size(x);
    int rc = delivery_id_load(e);

    if (rc != 0)
        return rc;
    delivery_id_derive(x->id, body); // receivers remember a rejection by its id
    x->body = body;
    if (record != NULL) {
        struct buf options = BUF_EMPTY, scratch = BUF_EMPTY;

        record->parts[RECORD_VALUE] = body;
        buf_append_bytes(&options, delivery_request_options(x));
        delivery_record_write(record, body, &scratch, &options);
        x->options = arena_move(a, &options);
        buf_deinit(&scratch);
    }
    return q->ops->count(q, x->sink, 0, delivery_size(x) - size, e);
}

static int retry(struct delivery_store *q, const struct parked_row *letter, struct delivery *x,
                 enum render_scope asked, struct arena *a, struct err *e)
{
    struct bytes body = bytes_is_null(letter->edited) ? letter->value : letter->edited;
    bool was_parked = x->parked;
    int rc = q->ops->has_kind(q, x->sink, SINK_HTTP, e);

    if (rc < 0)
        return rc;
    if (asked != RENDER_NONE && rc == 0 && !x->mirror)
        return err_set(
            e, LEAT_EINVAL,
            "record %lld is a row for PostgreSQL, and only HTTP requests can be rendered "
            "again: edit it, or retry it as it is",
            (long long)letter->id);
    if (asked != RENDER_NONE && rc == 1 && !was_parked)
        return err_set(e, LEAT_EINVAL,
                       "record %lld is being retried, and its request may have arrived: wait for "
                       "the outcome",
                       (long long)letter->id);
    enum render_scope scope = rc == 1 ? scope_of(q, x, body, asked, a) : RENDER_NONE;
    bool is_only_body = rc == 0 ? !x->mirror : delivery_request_options(x).n == x->options.n;
    struct delivery_record record;
    bool edits_record = rc == 1 && scope == RENDER_NONE && delivery_record_read(x, a, &record) &&
                        !bytes_eq(body, record.parts[RECORD_VALUE]);

    if (scope == RENDER_NONE && (is_only_body || edits_record) && !bytes_eq(body, x->body)) {
        rc = replace_body(q, x, body, edits_record ? &record : NULL, a, e);
        if (rc != 0)
            return rc;
    }
    x->parked = scope != RENDER_NONE;
    x->next_at = -(int64_t)scope;
    rc = q->ops->update(q, x, e);
    return rc == 0 && was_parked ? q->ops->requeue(q, x, e) : rc;
}

static int skip(struct delivery_store *q, const struct delivery *x, struct err *e)
{
    int rc = q->ops->remove(q, x, e);

    if (rc >= 0)
        rc = q->ops->count(q, x->sink, -1, -delivery_size(x), e);
    return rc == 0 && x->parked ? q->ops->requeue(q, x, e) : rc;
}

int delivery_decide(struct store *s, const struct parked_row *letter, const struct decision *d,
                    struct arena *a, struct err *e)
{
    struct delivery_store *q = s->deliveries;
    struct delivery x;
    int rc = q->ops->get_parked(q, letter->id, a, &x, e);

    if (rc < 0 || (rc == 0 && d->kind == DECISION_SKIP))
        return rc;
    if (rc == 0)
        return err_set(e, LEAT_EINVAL, "the delivery of record %lld is no longer queued: skip it",
                       (long long)letter->id);
    if (d->kind == DECISION_EDIT)
        return check_edit(letter, &x, d->value, a, e);
    q->actions++;
    return d->kind == DECISION_SKIP ? skip(q, &x, e) : retry(q, letter, &x, d->render, a, e);
}

int delivery_rule(struct store *s, const struct ruling *r, struct err *e)
{
    struct delivery_store *q = s->deliveries;

    if (q == NULL || q->ops->act == NULL)
        return err_set(e, LEAT_EUNSUPPORTED, "this job database has no sinks");
    q->actions++;
    return q->ops->act(q, r, e);
}
