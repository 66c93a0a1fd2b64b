// SPDX-License-Identifier: Apache-2.0
#include "operators/cache/stored_kinds.h"

#include "operators/cache/key_kinds.h"

#define KINDS_ALL (KEY_KIND_BIT(KEY_KIND_BYTES + 1) - 1)

struct scan {
    uint64_t (*sets)[LANES_PARTS_MAX];
    int n_key;
};

// A row with an invalid side is reported when it is loaded.
static int add_row(void *arg, const struct state_key *row, struct bytes blob)
{
    const struct scan *s = arg;
    const struct value *side = &row->parts[s->n_key];

    (void)blob;
    if (side->type == VALUE_INT && side->i >= 0 && side->i < SIDES)
        key_kinds_add(s->sets[side->i], row->parts, s->n_key);
    return 0;
}

int stored_kinds_load(struct lanes *rows, uint64_t sets[SIDES][LANES_PARTS_MAX], struct err *e)
{
    struct run *run = rows->op->run;
    struct scan scan = {sets, rows->spec.n_key};
    int64_t next_seq = -1;
    int rc = run_number_get(run, NUMBER(KEY_KINDS_TO, rows->op->node->id), &next_seq, e);

    if (rc >= 0 && next_seq != rows->next_seq)
        return run_states(run)->ops->scan(rows->state, INT64_MIN, INT64_MAX, add_row, &scan, e);
    for (int side = 0; side < SIDES; side++) {
        for (int part = 0; part < rows->spec.n_key && rc >= 0; part++) {
            int64_t set = 0;

            rc = run_number_get(run, NUMBER(KEY_KINDS, rows->op->node->id, side, part), &set, e);
            sets[side][part] |= (uint64_t)set & KINDS_ALL;
        }
    }
    return rc < 0 ? rc : 0;
}

int stored_kinds_write(struct stored_kinds *stored, struct lanes *rows,
                       uint64_t sets[SIDES][LANES_PARTS_MAX], struct err *e)
{
    struct run *run = rows->op->run;
    int rc = 0;

    for (int side = 0; side < SIDES; side++) {
        for (int part = 0; part < rows->spec.n_key && rc == 0; part++) {
            if (stored->sets[side][part] != sets[side][part])
                rc = run_number_put(run, NUMBER(KEY_KINDS, rows->op->node->id, side, part),
                                    (int64_t)sets[side][part], e);
            stored->sets[side][part] = sets[side][part];
        }
    }
    if (rc == 0 && stored->next_seq != rows->next_seq)
        rc = run_number_put(run, NUMBER(KEY_KINDS_TO, rows->op->node->id), rows->next_seq, e);
    stored->next_seq = rows->next_seq;
    return rc;
}
