// SPDX-License-Identifier: Apache-2.0
#include "runtime/http/upstream_positions.h"

#include "runtime/base/err_tag.h"
#include "runtime/base/limits.h"
#include "runtime/base/number.h"
#include "runtime/http/http_internal.h"
#include "runtime/http/position_paths.h"
#include "runtime/record/json_put.h"

struct upstream_wait {
    struct path_search search;
    struct http_job **faces;  // by index in the search
    struct http_job *lagging; // the first job that was found to lag, or NULL
};

static void add_job(struct upstream_wait *w, struct path_job *jobs, struct http_job *j)
{
    const struct plan *plan = j->topology != NULL ? j->topology : j->plan;

    if (plan == NULL)
        return;
    w->faces[w->search.n_jobs] = j;
    jobs[w->search.n_jobs++] = (struct path_job){plan, j->progress};
}

// Lists `queried` first, and in place of a version that may have replaced it meanwhile.
static void list_jobs(struct upstream_wait *w, struct http_job *const *all,
                      struct http_job *queried, struct arena *a)
{
    size_t n = 0;

    while (all[n] != NULL)
        n++;
    struct path_job *jobs = arena_alloc(a, (n + 1) * sizeof *jobs);
    w->faces = (struct http_job **)arena_alloc(a, (n + 1) * sizeof *w->faces);
    w->search = (struct path_search){.jobs = jobs, .target = 0};
    add_job(w, jobs, queried);
    for (size_t i = 0; i < n; i++)
        if (strcmp(all[i]->name, queried->name) != 0)
            add_job(w, jobs, all[i]);
}

// Follows each "0@12" of "topic:0@12,1@9". Without a path it leaves the error in `e` as it is.
static int follow_topic(struct upstream_wait *w, char *text, struct err *e)
{
    char *rest = strrchr(text, ':');

    *rest++ = 0;
    while (rest != NULL) {
        char *item = strsep(&rest, ","), *at = strchr(item, '@');
        struct progress_goal write = {.column.topic = text};
        int64_t partition;

        if (at == NULL || number_parse_int(bytes_of(item, (size_t)(at - item)), &partition) != 0 ||
            number_parse_int(bytes_str(at + 1), &write.value) != 0 || partition < 0 ||
            partition > INT32_MAX)
            return err_set(e, LEAT_EINVAL,
                           "invalid position \"%s\": expected topic:partition@offset", item);
        write.column.partition = (int32_t)partition;
        enum path_result result = position_paths_follow(&w->search, &write);
        if (result == PATH_NONE)
            return LEAT_EINVAL;
        if (result == PATH_TOO_MANY)
            return err_set(e, LEAT_EINVAL,
                           "the paths from %s to job %s have more than %d hops: give a position in "
                           "a later topic",
                           text, w->faces[0]->name, POSITION_HOPS_MAX);
        if (result == PATH_LAGS && w->lagging == NULL)
            w->lagging = w->faces[w->search.lagging];
    }
    return 0;
}

static int follow_all(struct upstream_wait *w, char *position, struct query_reader *r,
                      struct err *e)
{
    while (position != NULL && position[0] != 0) {
        char *text = strsep(&position, ";");
        int rc = r->ops->reached(r, bytes_str(text[0] != 0 ? text : ";"), e);

        if (rc == 0 && w->lagging == NULL)
            w->lagging = w->faces[0];
        if (rc < 0 && e->tag == ERR_TAG_TOPIC_NOT_READ)
            rc = follow_topic(w, text, e);
        if (rc < 0)
            return rc;
    }
    return 0;
}

static bool may_know_job(const struct http_call *c, const struct http_job *j)
{
    return caller_may(c->caller, PERMIT_QUERY_JOB, bytes_str(j->name)) ||
           caller_may(c->caller, PERMIT_COMMAND_JOB, bytes_str(j->name));
}

// Waits for `lagging`. If the caller may not see that job, a timeout names `queried` instead.
static void wait_for(struct http_call *c, const struct http_job *lagging,
                     const struct http_job *queried)
{
    const struct http_job *shown = may_know_job(c, lagging) ? lagging : queried;

    job_progress_hurry(lagging->progress, 0);
    waits_request(c, lagging->name, shown->name);
    if (c->answer.status != 504 || shown != lagging || lagging->progress != NULL ||
        lagging->topology != NULL)
        return;
    http_answer_problem(&c->answer, 504, NULL,
                        "%.*s has to pass job %s, which does not run in this process: start it "
                        "here, or give a position in a topic that the queried job reads",
                        BYTES_FMT(c->min_position), lagging->name);
    json_put_text(&c->answer.body, "job", lagging->name);
    json_put_bytes(&c->answer.body, "position", c->min_position);
}

int upstream_positions_await(struct http_call *c, struct http_job *j, struct query_reader *r,
                             struct err *e)
{
    struct upstream_wait w = {0};
    struct arena a = {0};

    if (j->plan == NULL)
        return LEAT_EINVAL;
    struct http_job **all = paths_hold_jobs(c);
    list_jobs(&w, all, j, &a);
    int rc = follow_all(&w, arena_printf(&a, "%.*s", BYTES_FMT(c->min_position)), r, e);
    if (rc == 0 && w.lagging != NULL)
        wait_for(c, w.lagging, j);
    for (struct http_job **held = all; *held != NULL; held++)
        http_job_release(*held);
    arena_deinit(&a);
    return rc < 0 ? rc : w.lagging == NULL;
}
