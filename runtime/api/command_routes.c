// SPDX-License-Identifier: Apache-2.0
//
// The routes that send commands and return their results, with conditional requests (If-Match),
// idempotency keys, and 202 with a Location if the result takes too long.
#include <sys/param.h>

#include "runtime/api/command_waiters.h"
#include "runtime/api/route_helpers.h"
#include "runtime/base/clock_jump.h"
#include "runtime/base/err_tag.h"
#include "runtime/base/http_escape.h"
#include "runtime/base/number.h"
#include "runtime/base/suggest.h"
#include "runtime/http/command_paths.h"
#include "runtime/http/forwarding.h"
#include "runtime/http/login/end_users.h"
#include "runtime/plan/access/plan_access.h"
#include "runtime/plan/entities/command_caller.h"

enum { WAIT_MS = 5000, WAIT_MS_MAX = 60000 };

#define RETRY_ADVICE "send it again with the same Idempotency-Key"

// A request, in the arena of its call.
struct command_call {
    struct command_waiter waiter;
    struct http_call *call;
    const char *events_topic;
    bool is_async; // the I/O thread has suspended the call; otherwise a worker has deferred it
};

// --- responses ---

static void put_version(struct command_call *x)
{
    const struct command_waiter *w = &x->waiter;
    struct http_answer *a = &x->call->answer;

    json_put_bytes(&a->body, "id", w->result.id);
    if (w->result.status != COMMAND_KEY_REUSED) {
        json_put_int(&a->body, "version", w->result.version);
    }
    if (w->result.status == COMMAND_ACCEPTED || w->result.status == COMMAND_WRONG_VERSION) {
        http_answer_header(a, "ETag", "\"%lld\"", (long long)w->result.version);
    }
}

static void put_position(struct command_call *x, const char *topic, int64_t offset)
{
    struct http_answer *a = &x->call->answer;

    if (offset >= 0) {
        json_put_textf(&a->body, "position", "%s:0@%lld", topic, (long long)offset);
    }
}

static void respond_with_failure(struct command_call *x)
{
    const struct command_waiter *w = &x->waiter;
    struct http_answer *a = &x->call->answer;
    // A request for a result may name the offset of another caller's command.
    struct bytes detail = bytes_is_null(w->append.value) ? BYTES_NULL : w->result.detail;

    if (!caller_has_scope(x->call->caller, SCOPE_ADMIN) ||
        !caller_may(x->call->caller, PERMIT_READ_JOB, bytes_str(w->job))) {
        http_answer_problem(a, COMMAND_FAILED, "command-failed",
                            "the command has failed without any effect");
    } else { // this caller may retry the parked record
        http_answer_problem(
            a, COMMAND_FAILED, "command-failed",
            "the command has failed without any effect, and is parked (see `leat dlq "
            "list %s`)%s%.*s",
            w->job, detail.n > 0 ? ": " : "", BYTES_FMT(detail));
    }
    json_put_bytes(&a->body, "class", w->result.code);
    json_put_int(&a->body, "parked", w->result.parked);
}

static void respond_with_result(struct command_call *x)
{
    const struct command_result *r = &x->waiter.result;
    struct http_answer *a = &x->call->answer;

    if (r->status == COMMAND_FAILED) {
        respond_with_failure(x);
        return;
    }
    if (r->status == COMMAND_ACCEPTED) {
        json_put_open(&a->body, NULL, '{');
        put_version(x);
        json_put_raw(&a->body, "events", r->events.n > 0 ? r->events : BYTES_LIT("[]"));
    } else {
        const char *code = (const char *)arena_copy(&x->call->arena, r->code).p;
        struct bytes detail = r->detail.n > 0 ? r->detail : r->code;

        detail.n = bytes_utf8_prefix(bytes_of(detail.p, MIN(detail.n, ERR_TEXT_MAX)));
        http_answer_problem(a, (int)r->status, code, "%.*s", BYTES_FMT(detail));
        command_result_put_columns(r, &a->body);
        put_version(x);
    }
    put_position(x, x->events_topic, x->waiter.last_event);
    if (!a->problem) {
        buf_append_str(&a->body, "}\n");
    }
}

static void respond_pending(struct command_call *x)
{
    const struct command_lookup *q = &x->waiter.lookup;
    struct http_answer *a = &x->call->answer;
    SCOPED(buf_deinit) struct buf location = BUF_EMPTY;

    buf_printf(&location, "/v1/jobs/%s/results?key=", x->waiter.job);
    http_escape(q->key, &location);
    if (q->offset >= 0) {
        buf_printf(&location, "&offset=%lld", (long long)q->offset);
    }
    if (q->has_fingerprint) {
        buf_printf(&location, "&fingerprint=%lld", (long long)q->fingerprint);
    }
    a->status = COMMAND_PENDING;
    http_answer_header(a, "Location", "%s", buf_cstr(&location));
    json_put_open(&a->body, NULL, '{');
    json_put_bytes(&a->body, "key", q->key);
    json_put_text(&a->body, "location", buf_cstr(&location));
    put_position(x, x->waiter.append.topic, q->offset);
    buf_append_str(&a->body, "}\n");
}

static void respond_unknown(struct command_call *x, const char *why)
{
    struct http_answer *a = &x->call->answer;

    http_answer_problem(a, 503, "outcome-unknown",
                        "the command may or may not take effect (%s): " RETRY_ADVICE, why);
    json_put_bytes(&a->body, "key", x->waiter.lookup.key);
}

static void respond_not_appended(struct command_call *x)
{
    struct record_append *append = &x->waiter.append;
    struct http_answer *a = &x->call->answer;
    int seconds = (append->retry_after_ms + 999) / 1000;

    err_wrap(&append->error, append->error.code, "topic %s", append->topic);
    if (seconds > 0) {
        http_answer_problem(
            a, 429, NULL, "%s is over its quota producer_byte_rate; send the command again in %d s",
            x->call->caller->principal.name, seconds);
        http_answer_header(a, "Retry-After", "%d", seconds);
    } else if (append->error.code == LEAT_ETOOBIG) {
        http_answer_failed(a, &append->error);
    } else {
        respond_unknown(x, append->error.text);
    }
}

static void respond(struct http_call *c, void *arg)
{
    struct command_call *x = arg;

    switch (x->waiter.wait.reply) {
    case COMMAND_REPLY_RESULT:
        respond_with_result(x);
        break;
    case COMMAND_REPLY_PENDING:
        respond_pending(x);
        break;
    case COMMAND_REPLY_NO_RESULT:
        http_answer_problem(&c->answer, 404, "no-result",
                            "job %s has no result for this caller and key: it has expired, or the "
                            "command was skipped or never sent",
                            x->waiter.job);
        break;
    case COMMAND_REPLY_NOT_APPENDED:
        respond_not_appended(x);
        break;
    case COMMAND_REPLY_OWNER_LOST:
        respond_unknown(x, "another process is taking over the job");
        break;
    case COMMAND_REPLY_NONE:
        UNREACHABLE("the wait has not ended");
    }
}

static void on_done(struct command_waiter *w)
{
    struct command_call *x = container_of(w, struct command_call, waiter);

    if (x->is_async) {
        respond(x->call, x);
        http_call_finish(x->call);
    } else {
        http_call_continue(x->call, respond, x);
    }
}

// --- requests ---

static struct bytes without_quotes(struct bytes text)
{
    bool is_quoted = text.n >= 2 && text.p[0] == '"' && text.p[text.n - 1] == '"';

    return is_quoted ? bytes_of(text.p + 1, text.n - 2) : text;
}

// Reads If-Match. A weak tag counts too, since proxies that compress responses weaken ETags.
static int read_version(const struct http_call *c, int64_t *out, struct err *e)
{
    const char *header = http_header(c, "If-Match");

    if (header == NULL || strcmp(header, "*") == 0) {
        *out = header == NULL ? COMMAND_VERSION_NONE : COMMAND_VERSION_ANY;
        return 0;
    }
    struct bytes tag = bytes_str(strncmp(header, "W/", 2) == 0 ? header + 2 : header);
    if (number_parse_int(without_quotes(tag), out) == 0 && *out >= 0) {
        return 0;
    }
    return err_set(e, LEAT_EINVAL, "If-Match must be * or one version such as \"3\", not %.100s",
                   header);
}

// Returns the Idempotency-Key. A request without one gets a random key, to find its result by.
static struct bytes read_key(struct http_call *c)
{
    const char *header = http_header(c, "Idempotency-Key");
    char random[UUID_TEXT_SIZE];

    if (header != NULL) {
        return without_quotes(bytes_str(header));
    }
    uuid_text(uuid_random(), random);
    return arena_copy(&c->arena, bytes_str(random));
}

// Adds a parameter from the path to the object of the body, which must not have it too.
static int add_param(struct entity_command *command, const struct route_param *p, struct arena *a,
                     struct err *e)
{
    struct value v = command_param_of_text(command->declared, p->name, p->text, a);
    int rc = params_add(&command->params, p->name, v, a, e);

    if (rc == LEAT_EEXISTS) {
        return err_set(e, LEAT_EINVAL, "%.*s is a part of the path: omit it from the body",
                       BYTES_FMT(p->name));
    }
    return rc;
}

static int read_params(struct http_call *c, struct entity_command *command, struct err *e)
{
    struct route_match m = command_path_params(c);

    if (c->raw.n > COMMAND_BYTES_MAX) {
        return err_set(e, LEAT_ETOOBIG, "the body has %zu bytes, and a command is limited to %d",
                       c->raw.n, COMMAND_BYTES_MAX);
    }
    command->params = VALUE_OF_MISSING;
    if (c->raw.n > 0 && value_decode(FORMAT_JSON, c->raw, &c->arena, &command->params, e) != 0) {
        return err_wrap(e, LEAT_EDECODE, "the body is not JSON");
    }
    if (!value_is_nil(&command->params) && !value_is_object(&command->params)) {
        return err_set(e, LEAT_EINVAL, "the body must be an object with the command's parameters");
    }
    for (size_t i = 0; i < m.n; i++) {
        if (!bytes_is_utf8(m.params[i].text)) {
            return err_set(e, LEAT_EINVAL, "%.*s in the path is not UTF-8",
                           BYTES_FMT(m.params[i].name));
        } else if (bytes_eq_str(m.params[i].name, "id")) {
            command->id = m.params[i].text;
        } else {
            TRY(add_param(command, &m.params[i], &c->arena, e));
        }
    }
    return c->caller->kind == CALLER_END_USER
               ? command_add_claims(command, &c->caller->claims, &c->arena, e)
               : 0;
}

static int refuse_name(const struct plan_commands *all, const char *job, const char *name,
                       struct err *e)
{
    struct suggestion near = {.name = name};

    for (int i = 0; i < all->n; i++) {
        suggest(&near, all->items[i].name);
    }
    return err_set(e, LEAT_ENOTFOUND, "job %s has no command %.100s%s", job, name,
                   suggest_text(&near));
}

static int read_command(struct command_call *x, const struct plan_commands *all, struct err *e)
{
    struct http_call *c = x->call;
    struct command_waiter *w = &x->waiter;
    const char *name = http_text(c, "command");
    struct entity_command command = {.declared = plan_command_find(all, bytes_str(name)),
                                     .key = read_key(c),
                                     .user = w->lookup.user};
    struct buf record = BUF_EMPTY;

    if (command.declared == NULL) {
        return refuse_name(all, w->job, name, e);
    }
    if (read_version(c, &command.version, e) != 0 || read_params(c, &command, e) != 0 ||
        command_validate(&command, &c->arena, e) != 0) {
        return e->code;
    }
    int rc = command_write(&command, &record, e);
    w->append.value = arena_move(&c->arena, &record);
    w->append.header = COMMAND_HEADER_REQUEST;
    w->append.key = command.id;
    if (c->caller->kind == CALLER_USER || c->caller->kind == CALLER_ANONYMOUS) {
        w->append.user = principal_user(&c->caller->principal);
    }
    w->lookup.key = command.key;
    w->lookup.has_fingerprint = true;
    w->lookup.fingerprint = command_fingerprint(&command, &c->arena);
    return rc;
}

static int read_lookup(struct command_call *x, const struct plan_commands *all, struct err *e)
{
    struct command_lookup *q = &x->waiter.lookup;

    (void)all, (void)e;
    q->key = bytes_str(http_text(x->call, "key"));
    q->offset = http_int(x->call, "offset", -1);
    q->fingerprint = http_int(x->call, "fingerprint", -1);
    q->has_fingerprint = q->fingerprint >= 0;
    q->only_own = x->call->caller->kind == CALLER_END_USER;
    return 0;
}

struct command_handler {
    int (*read)(struct command_call *x, const struct plan_commands *all, struct err *e);
};

// Returns whether the caller is an end user to whom the plan opens neither the requested command
// nor, for a result, any command. `plan` may be NULL.
static bool is_closed(struct http_call *c, const struct plan *plan)
{
    if (c->caller->kind != CALLER_END_USER) {
        return false;
    }
    const char *name = http_text(c, "command");
    if (plan == NULL || name == NULL) {
        return plan == NULL || !plan_opens_commands(plan);
    }
    const struct plan_command *command = plan_command_find(plan_commands(plan), bytes_str(name));
    return command == NULL || command->access.allow == NULL;
}

// Validates the request, and reserves room for it to wait. Writes no response.
static int prepare(struct command_call *x, const struct plan *plan, struct err *e)
{
    struct http_call *c = x->call;
    const struct command_handler *handler = c->route->arg;
    const struct plan_commands *all = plan != NULL ? plan_commands(plan) : NULL;
    int64_t wait_ms = http_int(c, "wait", WAIT_MS);

    if (all == NULL) {
        return err_set(e, LEAT_ENOTFOUND, "job %s has no commands: it declares no entity",
                       http_text(c, "job"));
    }
    if (wait_ms < 0 || wait_ms > WAIT_MS_MAX) {
        return err_set(e, LEAT_EINVAL, "parameter wait must be 0 to %d milliseconds", WAIT_MS_MAX);
    }
    int64_t now = clock_jump_expiry_time(clock_jump_of_process(), clock_wall_ms(clock_system()));
    x->events_topic = arena_strdup(&c->arena, all->events_topic);
    x->waiter = (struct command_waiter){
        .job = arena_strdup(&c->arena, plan->job),
        .arena = &c->arena,
        .append.topic = arena_strdup(&c->arena, all->commands_topic),
        .lookup = {.user = bytes_str(c->caller->principal.name), .offset = -1, .now = now},
        .wait.deadline_ms = clock_mono_ms(clock_system()) + wait_ms,
        .last_event = -1,
        .done = on_done};
    int rc = handler->read(x, all, e);
    return rc == 0 ? command_waiters_admit(api_server(c), &x->waiter, e) : rc;
}

static struct command_call *command_call_new(struct http_call *c, bool is_async)
{
    struct command_call *x = arena_alloc(&c->arena, sizeof *x);

    x->call = c;
    x->is_async = is_async;
    return x;
}

// Leaves every request that it cannot start to `handle`, which also reports what is wrong with it.
static bool try_async(struct http_call *c)
{
    if (command_waiters_may_block(api_server(c))) {
        return false;
    }
    struct http_job *j = http_job_find_shard(c->server, http_text(c, "job"), 0);
    struct command_call *x = command_call_new(c, true);
    struct err e;
    bool is_ready = j != NULL && !is_closed(c, j->plan) && prepare(x, j->plan, &e) == 0;

    http_job_release(j);
    if (is_ready && !http_call_suspend(c)) {
        command_waiters_cancel(&x->waiter);
        return false;
    }
    if (is_ready) {
        command_waiters_start(&x->waiter);
    }
    return is_ready;
}

static void handle(struct http_call *c)
{
    const char *job = http_text(c, "job");
    struct hosted_job *j = server_job(api_server(c), job);
    struct command_call *x = command_call_new(c, false);
    struct err e = {0};
    int rc = 0;

    if (is_closed(c, j != NULL ? j->plan : NULL) && (j == NULL || !j->placeholder)) {
        hosted_job_release(j);
        end_user_refuse(c);
        return;
    }
    if (j == NULL) {
        rc = err_set(&e, LEAT_ENOTFOUND, "no job %.250s runs here; `leat status` lists the jobs",
                     job);
    } else if (j->plan == NULL || j->placeholder) {
        rc = err_set(&e, LEAT_EBUSY, "job %s is not running; `leat status` shows the reason", job);
    } else {
        rc = prepare(x, j->plan, &e);
    }
    hosted_job_release(j);
    if (rc == 0) {
        http_call_defer(c);
        command_waiters_start(&x->waiter);
    } else if (e.tag == ERR_TAG_DENIED) {
        end_user_failed(c, &e);
    } else if (rc == LEAT_ESCHEMA || rc == LEAT_ENUMBER || rc == LEAT_EDECODE) {
        http_answer_problem(&c->answer, 400, "body", "%s", e.text);
    } else {
        http_answer_failed(&c->answer, &e);
    }
}

#define WAIT_PARAM                                                                                 \
    {"wait", HTTP_INT, "the milliseconds to wait for the result before 202 (5000, at most 60000)", \
     HTTP_OPTIONAL}

const struct http_route route_command = {
    .verb = "POST",
    .path = COMMAND_ROUTE_PATH,
    .name = "send_command",
    .scope = SCOPE_COMMAND,
    .permission = PERMIT_COMMAND_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Sends a command, whose parameters and id are the body, and returns its events once "
               "they are durable. The headers Idempotency-Key and If-Match are optional.",
    .params = {WAIT_PARAM},
    .other_status = COMMAND_PENDING,
    .raw_body = true,
    .for_users = true,
    .handle = handle,
    .try_async = try_async,
    .arg = &(const struct command_handler){read_command}};

const struct http_route route_command_result = {
    .verb = "GET",
    .path = "/v1/jobs/:job/results",
    .name = "get_command_result",
    .scope = SCOPE_COMMAND,
    .permission = PERMIT_COMMAND_JOB,
    .shards = HTTP_SHARDS_JOB,
    .summary = "Waits for the result of one of the caller's commands, and responds as the command "
               "would have. A 202 has this route as its Location.",
    .params = {{"key", HTTP_TEXT, "the command's idempotency key", HTTP_REQUIRED},
               {"offset", HTTP_INT,
                "the command's offset; without it, only a stored result is found", HTTP_OPTIONAL},
               {"fingerprint", HTTP_INT, "tells the command from another one with the same key",
                HTTP_OPTIONAL},
               WAIT_PARAM},
    .other_status = COMMAND_PENDING,
    .for_users = true,
    .handle = handle,
    .arg = &(const struct command_handler){read_lookup}};
