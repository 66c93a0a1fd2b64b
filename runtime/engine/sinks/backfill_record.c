// SPDX-License-Identifier: Apache-2.0
//
// The JSON encoding of a backfill's record.
#include <stdio.h>

#include "runtime/base/formats.h"
#include "runtime/engine/sinks/backfill_store.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

static const char *const states[] = {[BACKFILL_NONE] = "none",
                                     [BACKFILL_RUNNING] = "running",
                                     [BACKFILL_DONE] = "done",
                                     [BACKFILL_CANCELED] = "canceled",
                                     [BACKFILL_FAILED] = "failed"};

void backfill_status_put(const struct backfill_status *s, struct buf *out)
{
    json_put_text(out, "state", states[s->state]);
    json_put_int(out, "total", s->total);
    json_put_int(out, "rows", s->rows);
    json_put_int(out, "failed", s->failed);
    json_put_int(out, "deliveries", s->deliveries);
    json_put_text(out, "error", s->error[0] != 0 ? s->error : NULL);
}

void backfill_record_encode(const struct backfill_record *r, struct buf *out)
{
    json_put_open(out, NULL, '{');
    json_put_int(out, "format", VERSION_OF(BACKFILL));
    backfill_status_put(&r->status, out);
    json_put_text(out, "table", r->table);
    json_put_int(out, "nonce", r->nonce);
    json_put_int(out, "shape", r->shape);
    json_put_int(out, "source", r->source);
    json_put_text(out, "after", r->after);
    json_put_text(out, "last", r->last);
    json_put_close(out, '}');
}

struct backfill_record backfill_record_decode(struct bytes json, struct arena *a)
{
    struct value v;

    if (json.n == 0)
        return (struct backfill_record){0};
    if (value_decode(FORMAT_JSON, json, a, &v, NULL) != 0 ||
        json_get_int(&v, "format", 0, a) != VERSION_OF(BACKFILL))
        return (struct backfill_record){
            .status = {.state = BACKFILL_FAILED, .error = "its stored position cannot be read"}};

    struct backfill_record r = {.status = {.state = BACKFILL_FAILED,
                                           .total = json_get_int(&v, "total", 0, a),
                                           .rows = json_get_int(&v, "rows", 0, a),
                                           .failed = json_get_int(&v, "failed", 0, a),
                                           .deliveries = json_get_int(&v, "deliveries", 0, a)},
                                .table = json_get_text(&v, "table", NULL, a),
                                .nonce = json_get_int(&v, "nonce", 0, a),
                                .shape = json_get_int(&v, "shape", 0, a),
                                .source = json_get_int(&v, "source", 0, a),
                                .after = json_get_text(&v, "after", NULL, a),
                                .last = json_get_text(&v, "last", NULL, a)};
    for (size_t i = 0; i < ARRAY_LEN(states); i++)
        if (bytes_eq_str(json_get_bytes(&v, "state", a), states[i]))
            r.status.state = (enum backfill_state)i;
    snprintf(r.status.error, sizeof r.status.error, "%s", json_get_text(&v, "error", "", a));
    return r;
}
