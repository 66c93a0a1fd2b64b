// SPDX-License-Identifier: Apache-2.0
#include "runtime/api/token_commands.h"

#include "runtime/http/job_queries.h"
#include "runtime/plan/entities/plan_entities.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"

// Returns whether the job declares entities. A job that is not loaded still owns its event topic,
// and decides the waiting commands when it runs again.
static bool has_entities(struct broker_call *d, const char *job)
{
    struct http_job *j = http_job_find_shard(d->call->server, job, 0);
    bool declares = j != NULL && j->plan != NULL && plan_commands(j->plan) != NULL;
    struct bytes name = bytes_str(arena_printf(d->arena, "%s.events", job));
    struct broker_topic events;

    http_job_release(j);
    return declares || (broker_topic_info(d->broker, name, &events, NULL) == 0 &&
                        events.config.owner == topic_owner_id(bytes_str(job)));
}

const char *token_commands_job(struct broker_call *d)
{
    const char *suffix = strrchr(d->topic.name, '.');

    if (d->call->caller->kind != CALLER_TOKEN || suffix == NULL ||
        strcmp(suffix, ".commands") != 0 || token_allows_all(&d->call->caller->token, TOKEN_ADMIN))
        return NULL;
    const char *job = arena_printf(d->arena, "%.*s", (int)(suffix - d->topic.name), d->topic.name);

    return has_entities(d, job) ? job : NULL;
}

bool token_commands_require(struct broker_call *d, const char *job)
{
    return token_allows_narrowly(&d->call->caller->token, TOKEN_PRODUCE, bytes_str(d->topic.name),
                                 SIZE_MAX) ||
           http_require(d->call, PERMIT_COMMAND_JOB, bytes_str(job));
}

// Appends the command's fields other than `user`, which may occur more than once.
static int copy_fields(struct broker_call *d, const struct value *command, struct buf *out,
                       struct err *e)
{
    struct value_iter it;
    struct bytes name;
    struct value v;
    int rc = 0;

    value_iter_init(&it, command, d->arena);
    while (rc == 0 && (rc = value_iter_token(&it, &name, &v, e)) == 1) {
        if (!bytes_eq_str(name, "user")) {
            json_put_string(out, NULL, name);
            buf_append_byte(out, ':');
            rc = value_write_json(&v, out, e);
        } else {
            rc = 0;
        }
    }
    return rc;
}

// A command without a user gets one too, since jobs take a nil ctx.user for one of their sagas.
int token_commands_set_user(struct broker_call *d, struct bytes *value, struct err *e)
{
    const char *user = d->call->caller->principal.name;
    struct buf out = BUF_EMPTY;
    struct value command;

    if (value->n == 0 || value_decode(FORMAT_JSON, *value, d->arena, &command, NULL) != 0 ||
        !value_is_object(&command))
        return err_set(e, LEAT_EINVAL,
                       "the topic %s holds commands: send a JSON object, without a schema",
                       d->topic.name);
    struct value named = json_get(&command, "user", d->arena);

    if (!value_is_nil(&named) && !(named.type == VALUE_TEXT && bytes_eq_str(named.s, user))) {
        http_answer_problem(&d->call->answer, 403, "permission",
                            "%s may not send a command to %s as another user: omit the field user",
                            user, d->topic.name);
        return err_set(e, LEAT_EINVAL, "the command names another user");
    }
    json_put_open(&out, NULL, '{');
    int rc = copy_fields(d, &command, &out, e);

    json_put_text(&out, "user", user);
    json_put_close(&out, '}');
    *value = arena_move(d->arena, &out);
    return rc;
}
