// SPDX-License-Identifier: Apache-2.0
//
// The routes that list, show and stop background tasks on failed records (server/dlq_task.c).
#include <stdio.h>

#include "runtime/api/route_helpers.h"
#include "runtime/server/dlq_task.h"
#include "runtime/base/heap.h"
#include "runtime/http/streaming_response.h"
#include "runtime/record/json_put.h"

enum { PROGRESS_EVERY_MS = 250 };

static struct tasks *tasks_of(const struct http_call *c)
{
    return server_part(api_server(c), &part_tasks);
}

static void list(struct http_call *c)
{
    json_put_open(&c->answer.body, NULL, '{');
    json_put_open(&c->answer.body, "items", '[');
    tasks_list(tasks_of(c), c->caller, &c->answer.body);
    json_put_close(&c->answer.body, ']');
    buf_append_str(&c->answer.body, "}\n");
}

const struct http_route route_tasks = {
    .verb = "GET",
    .path = "/v1/tasks",
    .name = "list_tasks",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_FILTERED,
    .summary = "Lists the running tasks and those that ended most recently, newest first.",
    .quick = true,
    .handle = list,
};

struct watcher {
    struct tasks *tasks;
    struct http_caller caller;
    char id[TASK_ID_SIZE];
};

// Sends the task's full state as a server-sent event, so a client that reconnects misses nothing.
static int64_t send_progress(struct http_stream *s, void *arg)
{
    const struct watcher *w = arg;
    struct buf json = BUF_EMPTY;
    int rc = tasks_show(w->tasks, &w->caller, w->id, &json, NULL);

    if (rc >= 0)
        (void)http_stream_send(s, "progress", NULL, buf_bytes(&json));
    if (rc != 1)
        http_stream_end(s, "done", "the task has ended");
    buf_deinit(&json);
    return PROGRESS_EVERY_MS;
}

static void show(struct http_call *c)
{
    struct err e = {0};

    if (tasks_show(tasks_of(c), c->caller, http_text(c, "task"), &c->answer.body, &e) < 0) {
        http_answer_failed(&c->answer, &e);
    } else if (c->format == HTTP_EVENTS && c->route->events != NULL) {
        struct watcher *w = heap_alloc(sizeof *w);

        w->tasks = tasks_of(c);
        w->caller = *c->caller;
        snprintf(w->id, sizeof w->id, "%s", http_text(c, "task"));
        buf_clear(&c->answer.body);
        http_stream_feed(c,
                         &(struct http_feed){.step = send_progress, .done = heap_free, .arg = w});
    } else {
        buf_append_byte(&c->answer.body, '\n');
    }
}

const struct http_route route_task = {
    .verb = "GET",
    .path = "/v1/tasks/:task",
    .name = "get_task",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_FILTERED,
    .summary = "Reports a task's progress, and which records have failed again.",
    .events = "progress",
    .quick = true,
    .handle = show,
};

static void stop(struct http_call *c)
{
    tasks_stop(tasks_of(c), c->caller, http_text(c, "task"));
    c->audit_detail = arena_printf(&c->arena, "task=%s", http_text(c, "task"));
    show(c);
}

const struct http_route route_task_stop = {
    .verb = "DELETE",
    .path = "/v1/tasks/:task",
    .name = "stop_task",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_FILTERED,
    .summary = "Stops a task. The records that it has not reached stay parked.",
    .handle = stop,
};
