// SPDX-License-Identifier: Apache-2.0
#include "runtime/replication/witnessed_terms.h"

#include "runtime/base/failpoint.h"

// Returns 63 bits of the id. Processes of different releases must compute the same key.
static int64_t key_of(struct uuid owner)
{
    uint64_t key = 0;

    for (size_t i = 0; i < sizeof key; i++)
        key = key << 8U | (uint8_t)(owner.b[i] ^ owner.b[i + sizeof key]);
    return (int64_t)(key >> 1U);
}

static void add(struct commit_terms *t, int64_t key)
{
    for (size_t i = 0; i < t->n_deposed; i++)
        if (t->deposed[i] == key)
            return;
    if (t->n_deposed == COMMIT_TERMS_MAX)
        memmove(t->deposed, t->deposed + 1, --t->n_deposed * sizeof *t->deposed);
    t->deposed[t->n_deposed++] = key;
}

void witnessed_terms_survey(struct witnessed_terms *w, const struct state_log_bounds *bounds,
                            int64_t mono_ms)
{
    if (!uuid_eq(w->log_id, bounds->id))
        *w = (struct witnessed_terms){
            .log_id = bounds->id, .first_end = bounds->end, .first_mono_ms = mono_ms};
}

// The offset alone is not enough: the end of a copied log can still rise over old records, when its
// backend completes a transaction or recovers its high watermark.
void witnessed_terms_read(struct witnessed_terms *w, const struct witnessed_trailer *t,
                          int64_t mono_ms)
{
    bool is_new = t->offset >= w->first_end && t->age_ms <= mono_ms - w->first_mono_ms;

    // Negative control: a copy takes the original's owner for its predecessor.
    if (is_new || fail_switch("trust_stored_terms"))
        add(&w->terms, key_of(t->owner));
}

struct commit_terms witnessed_terms_begin(struct witnessed_terms *w, struct uuid owner)
{
    struct commit_terms result = w->terms;

    result.own = key_of(owner);
    add(&w->terms, result.own);
    return result;
}
