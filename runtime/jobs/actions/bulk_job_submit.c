// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/actions/bulk_job_submit.h"

#include <poll.h>

#include "runtime/base/heap.h"
#include "runtime/plan/plan_shard.h"

enum { READY_WAIT_MS = 10000, READY_POLL_MS = 20 };

struct submission {
    const struct decision *decisions;
    size_t n;
};

static int submit_on_worker(struct job *j, void *arg, struct err *e)
{
    const struct submission *d = arg;

    return job_decide(j, d->decisions, d->n, clock_wall_ms(clock_system()), e);
}

// A job that has just started, as after a takeover, first waits for answers from the cluster.
int job_submit_actions(struct hosted_job *j, const struct decision *d, size_t n, struct err *e)
{
    int64_t deadline = clock_mono_ms(clock_system()) + READY_WAIT_MS;
    int rc;

    while ((rc = hosted_job_ask(j, submit_on_worker, &(struct submission){d, n}, e)) ==
           LEAT_EAGAIN) {
        if (clock_mono_ms(clock_system()) >= deadline)
            return err_wrap(e, rc, "nothing was changed, because job %s is not ready after %d s",
                            hosted_job_instance(j), READY_WAIT_MS / 1000);
        (void)poll(NULL, 0, READY_POLL_MS);
    }
    return rc;
}

static int status_on_worker(struct job *j, void *out, struct err *e)
{
    (void)e;
    job_status(j, out);
    return 0;
}

int job_status_after(struct hosted_job *j, struct job_status *out, struct err *e)
{
    return hosted_job_ask(j, status_on_worker, out, e);
}

static int submit(struct bulk *s, const struct decision *d, size_t n, struct err *e)
{
    struct decision *own = heap_alloc(n * sizeof *own);

    for (size_t i = 0; i < n; i++) {
        own[i] = d[i];
        own[i].id = parked_id_number(d[i].id);
    }
    int rc = job_submit_actions(container_of(s, struct bulk_job, bulk)->job, own, n, e);
    heap_free(own);
    return rc;
}

static int check(struct bulk *s, struct err *e)
{
    struct job_status status;
    int rc = job_status_after(container_of(s, struct bulk_job, bulk)->job, &status, e);

    if (rc == 0 && (status.state == JOB_STOPPED || status.absent))
        rc = err_set(e, LEAT_ESTOPPED, "job %s cannot continue: %s", s->parked->job, status.why);
    return rc;
}

int bulk_job_new(struct bulk_job **out, struct hosted_job *job, struct deserializer *deserializer,
                 struct err *e)
{
    struct bulk_job *s = *out = heap_zalloc(sizeof *s);

    ASSERT(job->db != NULL);
    s->job = job;
    s->bulk = (struct bulk){.parked = &s->parked,
                            .pace = {.timeout_ms = BULK_TIMEOUT_MS, .strict = true},
                            .submit = submit,
                            .check = check};
    s->parked = parked_set_of_job(job, deserializer);
    return parked_set_load(&s->parked, e);
}

int parked_shard_of_job(const struct hosted_job *j)
{
    return j->plan != NULL && plan_is_sharded(j->plan) ? j->shard : PARKED_NO_SHARD;
}

struct parked_set parked_set_of_job(const struct hosted_job *j, struct deserializer *deserializer)
{
    struct parked_set l = parked_set_new(hosted_job_name(j), false, deserializer);

    parked_set_use(&l, parked_shard_of_job(j), j->db);
    return l;
}

void bulk_job_free(struct bulk_job *s)
{
    if (s == NULL)
        return;
    parked_set_deinit(&s->parked);
    hosted_job_release(s->job);
    heap_free(s);
}
