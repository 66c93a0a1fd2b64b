// SPDX-License-Identifier: Apache-2.0
#include "runtime/jobs/parallel_load.h"

#include <pthread.h>
#include <stdatomic.h>

#include "runtime/base/cpu_count.h"
#include "runtime/base/thread_start.h"
#include "runtime/jobs/job_subjects.h"
#include "runtime/base/heap.h"
#include "runtime/base/minmax.h"

enum { LOADERS_MAX = 4 }; // kept low, since each thread leaves a malloc arena behind

struct loading {
    const struct script_options *options;
    const struct job_host *host;
    struct job_load *loads;
    struct script_asked *asked; // the parameters that each job file has asked for
    size_t n;
    atomic_size_t next; // index of the next job file for a thread to load
};

static void *take_loads(void *arg)
{
    struct loading *l = arg;

    for (size_t i; (i = l->next++) < l->n;) {
        struct script_options o = *l->options;
        struct job_load *load = &l->loads[i];

        o.asked = &l->asked[i];
        load->rc = job_subjects_load(load->job, &o, l->host, &load->why);
    }
    return NULL;
}

struct job_load *parallel_load_run(const char *const *files, size_t n,
                                   const struct script_options *o, const struct job_host *host)
{
    struct loading l = {.options = o,
                        .host = host,
                        .loads = heap_zalloc((n + 1) * sizeof *l.loads),
                        .asked = heap_alloc((n + 1) * sizeof *l.asked),
                        .n = n};
    pthread_t others[LOADERS_MAX];
    size_t n_others = 0, wanted = (size_t)min_i64(min_i64(cores_usable(), LOADERS_MAX), (int64_t)n);

    for (size_t i = 0; i < n; i++) {
        l.loads[i].job = hosted_job_new(files[i]);
        l.asked[i].n = 0;
    }
    // The calling thread loads job files too, so a failed thread_start only slows down startup.
    while (n_others + 1 < wanted && thread_start(&others[n_others], "loader", take_loads, &l) == 0)
        n_others++;
    take_loads(&l);
    while (n_others > 0)
        pthread_join(others[--n_others], NULL);
    for (size_t i = 0; i < n && o->asked != NULL; i++)
        for (int k = 0; k < l.asked[i].n; k++)
            script_asked_add(o->asked, l.asked[i].names[k]);
    heap_free(l.asked);
    return l.loads;
}
