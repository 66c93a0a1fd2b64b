// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/entities/failed_requests.h"

#include "runtime/base/array.h"
#include "runtime/base/failpoint.h"
#include "runtime/plan/editions/editions.h"
#include "runtime/plan/entities/command_caller.h"
#include "runtime/record/batch.h"
#include "runtime/record/json_get.h"

#define SENDER_REQUEST "request"
#define SENDER_PRODUCED "produced"
#define SENDER_UNKNOWN "unknown"

struct failed_request {
    int64_t id, offset, failed_ms;
    uint64_t identity; // a hash of the user and the idempotency key
    size_t n_bytes;
    bool expires;
};

static uint64_t identity_of(struct bytes user, struct bytes key)
{
    return bytes_hash(key, bytes_hash(user, user.n));
}

// Gives the identity of a command's value. Returns whether it has both a user and a key.
static bool read_identity(struct bytes value, uint64_t *identity)
{
    struct arena a = {0};
    struct value v;
    bool has_both = false;

    if (value.n > 0 && value_decode(FORMAT_JSON, value, &a, &v, NULL) == 0) {
        struct bytes user = json_get_bytes(&v, "user", &a);
        struct bytes key = json_get_bytes(&v, "key", &a);

        *identity = identity_of(user, key);
        has_both = user.n > 0 && key.n > 0;
    }
    arena_deinit(&a);
    return has_both;
}

static bool is_request(const struct parked_row *row)
{
    struct batch_record r = {.headers = row->headers, .n_headers = row->n_headers};
    struct arena a = {0};
    struct header *h = NULL;
    bool is = row->n_headers > 0 && batch_record_headers(&r, &a, &h, NULL) == 0 &&
              command_is_request(h, (size_t)row->n_headers, row->topic);

    arena_deinit(&a);
    return is;
}

struct bytes parked_command_sender(const struct parked_row *row, bool is_old)
{
    uint64_t identity = 0;

    if (!bytes_eq_str(row->entry, COMMANDS_ENTRY)) {
        return BYTES_NULL;
    }
    if (is_old && row->n_headers == 0 && read_identity(row->value, &identity)) {
        return BYTES_LIT(SENDER_UNKNOWN);
    }
    return bytes_str(is_request(row) ? SENDER_REQUEST : SENDER_PRODUCED);
}

bool parked_is_failed_request(const struct parked_row *row, int edition)
{
    return row->state == PARKED_FINAL && edition_has(edition, RULE_FAILED_REQUESTS) &&
           (bytes_eq_str(row->reason, SENDER_REQUEST) ||
            bytes_eq_str(row->reason, SENDER_UNKNOWN)) &&
           !fail_switch("failed_requests_are_owed");
}

void failed_requests_add(struct failed_requests *f, const struct parked_row *row)
{
    struct failed_request r = {.id = row->id,
                               .offset = row->offset,
                               .failed_ms = row->next_at > 0 ? row->next_at : row->parked_at,
                               .n_bytes = row->value.n,
                               .expires = bytes_eq_str(row->reason, SENDER_REQUEST)};

    (void)read_identity(bytes_is_null(row->edited) ? row->value : row->edited, &r.identity);
    ARRAY_PUSH(f->items, f->n, f->cap, r);
}

void failed_requests_clear(struct failed_requests *f)
{
    heap_free(f->items);
    *f = (struct failed_requests){0};
}

int failed_requests_drop(struct failed_requests *f, struct store *s, struct bytes user,
                         struct bytes key, int64_t before, struct err *e)
{
    uint64_t identity = identity_of(user, key);
    int rc = 0;

    for (size_t i = f->n; rc == 0 && i-- > 0;) {
        struct failed_request *r = &f->items[i];

        if (r->identity == identity && r->offset < before) {
            rc = s->ops->park_remove(s, r->id, e);
            memmove(r, r + 1, (--f->n - i) * sizeof *r);
        }
    }
    return rc;
}

int failed_requests_trim(struct failed_requests *f, struct store *s, int64_t until_ms,
                         struct err *e)
{
    size_t n_left = 0;
    size_t bytes_left = 0;
    size_t n_kept = 0;
    int rc = 0;

    for (size_t i = 0; i < f->n; i++) {
        n_left += f->items[i].expires;
        bytes_left += f->items[i].expires ? f->items[i].n_bytes : 0;
    }
    for (size_t i = 0; i < f->n; i++) {
        const struct failed_request *r = &f->items[i];
        bool is_due = r->failed_ms <= until_ms || n_left > FAILED_REQUESTS_MAX ||
                      bytes_left > FAILED_REQUEST_BYTES_MAX;

        if (rc == 0 && r->expires && is_due && !fail_switch("failed_requests_stay")) {
            rc = s->ops->park_remove(s, r->id, e);
            n_left--;
            bytes_left -= r->n_bytes;
        } else {
            f->items[n_kept++] = *r;
        }
    }
    f->n = n_kept;
    return rc;
}
