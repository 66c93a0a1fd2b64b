// SPDX-License-Identifier: Apache-2.0
#include "runtime/engine/deploy/unpublished_outputs.h"

#include "runtime/base/failpoint.h"
#include "runtime/engine/job_parts.h"
#include "runtime/engine/job_transact.h"
#include "runtime/engine/deploy/primary_version_position.h"
#include "runtime/engine/sinks/delivery_buffer.h"

enum { PART_ROWS_MAX = LEAT_TESTING ? 500 : 5000, PART_BYTES_MAX = 4 * 1024 * 1024 };

static int add_row(void *arg, const struct outbox_row *r)
{
    struct run *run = arg;

    if (topic_is_sink(r->topic))
        delivery_buffer_add_row(run->deliveries, r);
    else
        outputs_add_again(&run->out, r);
    return 0;
}

int unpublished_outputs_release_rest(struct job *j, struct err *e)
{
    ASSERT(j->just_promoted && j->step_records == 0); // invariant 9 of jobs/deploy/deploy.h
    return j->store->ops->end_shadow_mode(j->store, add_row, &j->run, e);
}

struct part {
    struct run *run;
    int64_t n_unpublished, rows;
    size_t bytes;
};

static int add_to_part(void *arg, const struct outbox_row *r)
{
    struct part *p = arg;

    if (p->rows == PART_ROWS_MAX || p->bytes >= PART_BYTES_MAX)
        return UNPUBLISHED_STOP;
    p->rows++;
    p->bytes += r->key.n + r->value.n + r->headers.n;
    (void)add_row(p->run, r);
    return UNPUBLISHED_DELETE;
}

static int write_part(void *arg, struct store *s, struct store_commit *c, struct err *e)
{
    struct part *p = arg;
    int rc = s->ops->end_shadow_mode(s, add_to_part, p, e);

    (void)c;
    return rc == UNPUBLISHED_STOP
               ? s->ops->number_put(s, NUMBER(UNPUBLISHED), p->n_unpublished - p->rows, e)
               : rc;
}

int unpublished_outputs_release_part(struct job *j, struct err *e)
{
    struct part p = {.run = &j->run};
    int rc = j->store->ops->number_get(j->store, NUMBER(UNPUBLISHED), &p.n_unpublished, e);

    if (rc < 0 || p.n_unpublished <= PART_ROWS_MAX)
        return rc < 0 ? rc : 0;
    rc = job_transact(j,
                      &(struct job_transaction){
                          .now = j->now, .write = write_part, .arg = &p, .has_outputs = true},
                      e);
    (void)failpoint("switch_owed_released");
    return rc != 0 ? rc : 1;
}
