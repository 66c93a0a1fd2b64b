// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/entities/request_admission.h"

#include "runtime/plan/entities/command_record.h"
#include "runtime/record/json_get.h"

struct copy_search {
    struct bytes user, key;
    bool is_found;
};

bool request_must_not_wait(const struct parking *p, const struct parked_row *row)
{
    struct parked_row failed = *row;

    failed.state = PARKED_FINAL;
    return p->count >= p->plan->errors.limit / 2 &&
           parked_is_failed_request(&failed, p->plan->edition);
}

static int note_copy(void *arg, const struct parked_row *row)
{
    struct copy_search *s = arg;
    struct arena a = {0};

    s->is_found = s->is_found || (row->state == PARKED_SEQUENCE &&
                                  command_has_key(row->value, s->user, s->key, &a));
    arena_deinit(&a);
    return 0;
}

int request_is_blocked_already(const struct parking *p, const struct parked_row *row, struct err *e)
{
    struct copy_search s = {0};
    struct arena a = {0};
    struct value v;
    int rc = 0;

    if (p->in_state[PARKED_SEQUENCE] > 0 && row->value.n > 0 &&
        value_decode(FORMAT_JSON, row->value, &a, &v, NULL) == 0) {
        s.user = json_get_bytes(&v, "user", &a);
        s.key = json_get_bytes(&v, "key", &a);
        rc = p->store->ops->park_scan(p->store, &row->entry, &row->key, note_copy, &s, e);
    }
    arena_deinit(&a);
    return rc < 0 ? rc : s.is_found;
}
