// SPDX-License-Identifier: Apache-2.0
#include "runtime/plan/erasure/erasure.h"

#include "runtime/record/json_put.h"

struct bytes erasure_header(const struct erasure *x, struct arena *a)
{
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    json_put_bytes(&out, "id", x->uid);
    json_put_raw(&out, "fields", x->fields);
    json_put_int(&out, "events", x->n_events);
    json_put_close(&out, '}');
    return arena_move(a, &out);
}
