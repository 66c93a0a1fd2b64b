// SPDX-License-Identifier: Apache-2.0
//
// The routes that list, show and stop background tasks on failed records (server/dlq/dlq_task.c).
#include <stdio.h>

#include "runtime/api/shard_fanout.h"
#include "runtime/server/dlq/dlq_task.h"
#include "runtime/base/heap.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/streaming_response.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

enum { PROGRESS_EVERY_MS = 250 };

static struct tasks *tasks_of(const struct http_call *c)
{
    return server_part(api_server(c), &part_tasks);
}

// Asks the owners of the shards that run in other processes for their tasks, and continues in
// `gather`. Returns false if there are none. A shard without an owner has no task.
static bool ask_other_owners(struct http_call *c,
                             void (*gather)(struct http_call *c, struct scatter *s))
{
    struct scatter *s = arena_alloc(&c->arena, sizeof *s);
    char owner[PEER_ADDRESS_SIZE];

    *s = (struct scatter){.bytes_max = FANOUT_BYTES_MAX, .gather = gather};
    size_t n = http_peer_port(c->server) != NULL ? fanout_legs(c, &s->legs) : 0;
    for (size_t i = 0; i < n; i++) {
        struct scatter_leg leg = {.job = s->legs[i].job, .shard = s->legs[i].shard};

        if (http_locate(c->server, leg.job, leg.shard, owner) != HTTP_PLACE_PEER)
            continue;
        leg.target = arena_printf(&c->arena, "/v1/tasks?job=%s&shard=%d", leg.job, leg.shard);
        s->legs[s->n_legs++] = leg;
    }
    if (s->n_legs > 0)
        http_scatter(c, s);
    return s->n_legs > 0;
}

// Lists this process's tasks, and then those in the responses of `s`, which may be empty.
static void put_list(struct http_call *c, struct scatter *s)
{
    const char *missing = NULL;

    if (!fanout_check(c, s, &missing))
        return;
    json_put_open(&c->answer.body, NULL, '{');
    json_put_open(&c->answer.body, "items", '[');
    tasks_list(tasks_of(c), c->caller, http_text(c, "job"),
               c->n_shards > 1 && c->shard != HTTP_ALL_SHARDS ? c->shard : PARKED_NO_SHARD,
               &c->answer.body);
    for (size_t i = 0; i < s->n_legs; i++) {
        struct value response = fanout_response(c, &s->legs[i]);
        struct value_array tasks = fanout_array(c, &response, "items");

        for (size_t k = 0; k < tasks.n; k++)
            fanout_put(c, NULL, &tasks.items[k]);
    }
    json_put_close(&c->answer.body, ']');
    buf_append_str(&c->answer.body, "}\n");
    fanout_put_missing(c, missing);
}

static void list(struct http_call *c)
{
    struct scatter_leg none;

    if (!ask_other_owners(c, put_list))
        put_list(c, &(struct scatter){.legs = &none});
}

const struct http_route route_tasks = {
    .verb = "GET",
    .path = "/v1/tasks",
    .name = "list_tasks",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_FILTERED,
    .summary = "Lists the running tasks and those that ended most recently, newest first.",
    .shards = HTTP_SHARDS_EACH,
    .params = {{"job", HTTP_TEXT, "only the tasks of this job", HTTP_OPTIONAL}, PARTIAL_PARAM},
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

static void show_own(struct http_call *c)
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

// Forwards the request to the process that has listed the task.
static void forward_to_task(struct http_call *c, struct scatter *s)
{
    const char *id = http_text(c, "task");

    for (const struct scatter_leg *leg = s->legs; leg < s->legs + s->n_legs; leg++) {
        struct value response = fanout_response(c, leg);
        struct value_array tasks = fanout_array(c, &response, "items");

        for (size_t i = 0; i < tasks.n; i++)
            if (bytes_eq_str(json_get_bytes(&tasks.items[i], "task", &c->arena), id) &&
                http_forward(c, leg->job, leg->shard))
                return;
    }
    if (fanout_check(c, s, NULL))
        show_own(c);
}

// Returns whether the task is not known here, and is being looked for in other processes.
static bool looks_elsewhere(struct http_call *c)
{
    struct buf unused = BUF_EMPTY;
    int rc = tasks_show(tasks_of(c), c->caller, http_text(c, "task"), &unused, NULL);

    buf_deinit(&unused);
    return rc == LEAT_ENOTFOUND && ask_other_owners(c, forward_to_task);
}

static void show(struct http_call *c)
{
    if (!looks_elsewhere(c))
        show_own(c);
}

const struct http_route route_task = {
    .verb = "GET",
    .path = "/v1/tasks/:task",
    .name = "get_task",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_FILTERED,
    .summary = "Reports a task's progress, and which records have failed again. Its state is "
               "running, stopping, done, stopped, or failed with the reason in `why`. A task "
               "ends when its job is reloaded, and does not resume after a restart.",
    .events = "progress",
    .quick = true,
    .handle = show,
};

static void stop(struct http_call *c)
{
    if (looks_elsewhere(c))
        return;
    tasks_stop(tasks_of(c), c->caller, http_text(c, "task"));
    c->audit_detail = arena_printf(&c->arena, "task=%s", http_text(c, "task"));
    show_own(c);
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
