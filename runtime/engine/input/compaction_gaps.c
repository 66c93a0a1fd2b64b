// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/input/compaction_gaps.h"

#include <stdio.h>

#include "runtime/plan/plan.h"
#include "runtime/plan/editions/recompute_advice.h"

int compaction_gaps_load(struct compaction_gaps *c, struct store *s, struct err *e)
{
    int rc = s->ops->number_get(s, NUMBER(COMPACTED_EXPECTED, c->topic, c->partition),
                                &c->expected_end, e);

    if (rc == 1)
        rc = s->ops->number_get(s, NUMBER(COMPACTED_MISSED, c->topic, c->partition), &c->missed_end,
                                e);
    return rc < 0 ? rc : 0;
}

void compaction_gaps_accept(struct compaction_gaps *c, int64_t cleaned)
{
    c->changed = c->changed || c->expected_end != cleaned || c->missed_end != 0;
    c->expected_end = cleaned;
    c->missed_end = 0;
}

void compaction_gaps_note(struct compaction_gaps *c, int64_t first, int64_t end)
{
    if (end <= first || end <= c->expected_end || end <= c->missed_end)
        return;
    c->missed_end = end;
    c->changed = true;
}

int compaction_gaps_write(const struct compaction_gaps *c, struct store *s, struct err *e)
{
    if (!c->changed)
        return 0;
    int rc = s->ops->number_put(s, NUMBER(COMPACTED_EXPECTED, c->topic, c->partition),
                                c->expected_end, e);
    return rc != 0 ? rc
                   : s->ops->number_put(s, NUMBER(COMPACTED_MISSED, c->topic, c->partition),
                                        c->missed_end, e);
}

void compaction_gaps_stored(struct compaction_gaps *c)
{
    c->changed = false;
}

bool compaction_gaps_format(const struct compaction_gaps *c, const struct plan *p, char *out,
                            size_t n)
{
    if (c->missed_end == 0)
        return false;
    snprintf(out, n,
             "compaction %s records of %.80s/%d before the job read them, the last at offset "
             "%lld. Its results may lack events or keep deleted rows. To rebuild them, %s; "
             "`leat inputs resume %.80s %.80s --reason ...` accepts them",
             c->is_remote ? "may have removed" : "removed", c->topic, c->partition,
             (long long)c->missed_end - 1, recompute_advice(p), p->job, c->topic);
    return true;
}
