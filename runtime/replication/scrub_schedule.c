// SPDX-License-Identifier: Apache-2.0
//
// Requests are counted. A pass answers those that were made before it began.
#include "runtime/replication/scrub_schedule.h"

#include "runtime/db/page_checksums.h"

void scrub_requests_init(struct scrub_requests *q)
{
    *q = (struct scrub_requests){0};
    pthread_mutex_init(&q->lock, NULL);
    err_set(&q->answer, LEAT_ENOTFOUND, "no scrub was requested");
}

void scrub_requests_deinit(struct scrub_requests *q)
{
    pthread_mutex_destroy(&q->lock);
}

void scrub_requests_add(struct scrub_requests *q)
{
    pthread_mutex_lock(&q->lock);
    q->made++;
    pthread_mutex_unlock(&q->lock);
}

void scrub_requests_fail(struct scrub_requests *q, int code, const char *text)
{
    pthread_mutex_lock(&q->lock);
    if (q->answered < q->made)
        err_set(&q->answer, code, "%s", text);
    q->answered = q->made;
    pthread_mutex_unlock(&q->lock);
}

int scrub_requests_result(struct scrub_requests *q, struct err *e)
{
    pthread_mutex_lock(&q->lock);
    int rc = q->answered < q->made ? LEAT_EAGAIN : q->answer.code;

    if (rc != 0)
        err_set(e, rc, "%s", rc == LEAT_EAGAIN ? "the scrub is running" : q->answer.text);
    pthread_mutex_unlock(&q->lock);
    return rc;
}

// Returns the number of the newest open request, or 0.
static int64_t open_request(const struct scrub_schedule *s)
{
    if (s->requests == NULL)
        return 0;
    pthread_mutex_lock(&s->requests->lock);
    int64_t number = s->requests->answered < s->requests->made ? s->requests->made : 0;

    pthread_mutex_unlock(&s->requests->lock);
    return number;
}

struct scrub_schedule scrub_schedule_new(struct scrub_requests *requests)
{
    return (struct scrub_schedule){.requests = requests, .due_ms = -1};
}

int64_t scrub_schedule_due(struct scrub_schedule *s, int64_t now_ms)
{
    if (s->due_ms < 0)
        s->due_ms = now_ms + SCRUB_PASS_MS;
    return open_request(s) != 0 ? now_ms : s->due_ms;
}

bool scrub_schedule_begin(struct scrub_schedule *s)
{
    int64_t request = open_request(s);
    bool restarts = !s->is_in_pass || (request != 0 && s->serves == 0);

    if (restarts)
        s->serves = request;
    s->is_in_pass = true;
    return restarts;
}

void scrub_schedule_end(struct scrub_schedule *s, bool ends_pass, int64_t now_ms)
{
    s->due_ms = now_ms + (ends_pass ? SCRUB_PASS_MS : SCRUB_STEP_MS);
    s->is_in_pass = !ends_pass;
    if (!ends_pass || s->serves == 0)
        return;
    pthread_mutex_lock(&s->requests->lock);
    if (s->serves > s->requests->answered) {
        s->requests->answered = s->serves;
        s->requests->answer = (struct err){0};
    }
    pthread_mutex_unlock(&s->requests->lock);
}
