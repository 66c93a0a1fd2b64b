// SPDX-License-Identifier: Apache-2.0
//
// The routes that retry, edit or skip parked (failed) records. A request that names record ids
// waits for the outcomes. A request with a filter starts a background task (server/dlq/dlq_task.c).
#include "runtime/api/dlq/dlq_actions.h"

#include "runtime/api/dlq/dlq_over_shards.h"
#include "runtime/api/shard_fanout.h"
#include "runtime/jobs/actions/admin_override_action.h"
#include "runtime/jobs/dlq/decisions.h"
#include "runtime/jobs/deploy/rebuild/rebuild.h"
#include "runtime/record/json_text.h"
#include "runtime/jobs/dlq/dlq.h"
#include "runtime/record/json_get.h"
#include "runtime/record/json_put.h"
#include "runtime/server/dlq/dlq_task.h"

// --- the request ---

static const struct http_field where_fields[] = {{.name = "class", .type = HTTP_TEXT},
                                                 {.name = "key", .type = HTTP_TEXT},
                                                 {.name = "cause", .type = HTTP_TEXT},
                                                 {.name = "state", .type = HTTP_TEXT},
                                                 {0}};

static bool has(struct http_call *c, const char *name)
{
    struct value v = http_member(c, name);

    return !value_is_nil(&v);
}

static enum render_scope render_of(struct http_call *c)
{
    struct bytes scope = bytes_str(http_text(c, "render"));

    return render_scope_of(bytes_eq_str(scope, "parked"), bytes_eq_str(scope, "behind"));
}

static bool does(struct http_call *c, const char *what)
{
    return strcmp(http_text(c, "do"), what) == 0;
}

// Returns a NUL-terminated copy of a JSON string field, or BYTES_NULL if it is absent.
static struct bytes text_in(const struct value *object, const char *name, struct arena *a)
{
    struct bytes text = json_get_bytes(object, name, a);

    return bytes_is_null(text) ? text : arena_copy(a, text);
}

static bool retries(struct http_call *c)
{
    return has(c, "retry") ? http_bool(c, "retry") : does(c, "retry") || does(c, "edit");
}

// Returns an error message if the request combines fields that conflict, and otherwise NULL.
static const char *validate_request(struct http_call *c)
{
    int64_t rate = http_int(c, "rate", 1);

    if (!does(c, "retry") && !does(c, "edit") && !does(c, "undo") && !does(c, "skip"))
        return "do must be retry, edit, undo or skip";
    if (has(c, "id") + has(c, "ids") + has(c, "where") != 1)
        return "give exactly one of id, ids and where; \"where\": {} selects all failed records";
    if (!has(c, "where") && (has(c, "rate") || has(c, "selection")))
        return "rate and selection require where";
    if (rate < 1 || rate > BULK_PACE_RATE_MAX)
        return "rate must be 1 to 1000000 records per second";
    if (has(c, "find") != has(c, "replace") || has(c, "find") + has(c, "value") != does(c, "edit"))
        return "edit, and only edit, takes either value, or find and replace";
    if (has(c, "value") && !has(c, "id"))
        return "value is for one id; use find and replace to edit many records";
    if (has(c, "retry") && !does(c, "edit") && !does(c, "undo"))
        return "the field retry applies only to edit and undo";
    if (has(c, "resolved") && !does(c, "undo"))
        return "the field resolved applies only to undo";
    if (http_bool(c, "overwrite") && !retries(c))
        return "overwrite requires an action that retries the records";
    if (has(c, "render") &&
        (render_of(c) == RENDER_NONE || !retries(c) || http_bool(c, "overwrite")))
        return "render must be parked or behind, and requires a retry without overwrite";
    if (does(c, "skip") && !http_bool(c, "dry_run") && bytes_str(http_text(c, "reason")).n == 0)
        return "skip requires a reason, which is stored with the record";
    return NULL;
}

// --- selecting ---

struct ids {
    int64_t list[BULK_PACE_BATCH_MAX]; // limited, so that one commit can store all actions
    size_t n;
};

// Adds an id. Returns false unless it has the form that the job's ids have.
static bool add_id(const struct http_call *c, const struct value *v, struct ids *ids)
{
    int named = c->n_shards > 1 && c->shard != HTTP_ALL_SHARDS ? c->shard : PARKED_NO_SHARD;
    int64_t id;

    if (ids->n == ARRAY_LEN(ids->list) || !parked_id_get(v, named, &id))
        return false;
    ids->list[ids->n++] = id;
    int shard = parked_id_shard(id);
    if (c->n_shards == 1)
        return v->type == VALUE_INT;
    return named != PARKED_NO_SHARD ? shard == named : shard >= 0 && shard < c->n_shards;
}

static int read_ids(struct http_call *c, struct ids *ids, struct err *e)
{
    struct value one = http_member(c, "id"), all = http_member(c, "ids");
    struct value_array list = has(c, "id") ? (struct value_array){.items = &one, .n = 1}
                                           : fanout_array(c, &c->body, "ids");
    bool ok = has(c, "id") || list.n == value_count(&all);

    for (size_t i = 0; i < list.n && ok; i++)
        ok = add_id(c, &list.items[i], ids);
    if (ok)
        return 0;
    if (c->n_shards > 1)
        return err_set(e, LEAT_EUSAGE,
                       "the job has %d shards, so give at most %d ids such as \"%d/1\"",
                       c->n_shards, BULK_PACE_BATCH_MAX, c->shard < 0 ? 0 : c->shard);
    if (has(c, "id"))
        http_answer_problem(&c->answer, 400, "body", "field id must be an integer");
    return err_set(e, LEAT_EUSAGE, "ids must be a list of at most %d integers",
                   BULK_PACE_BATCH_MAX);
}

// Selects records by id. Ids of reprocessed records are accepted, so a request can be repeated.
static int choose_ids(struct parked_set *l, const struct ids *ids, struct err *e)
{
    struct parked_file *f;
    int64_t last = 0;
    int rc = parked_file_open(&f, l->path, e);

    if (rc == 0)
        rc = parked_file_last_id(f, &last, e);
    parked_file_close(f);
    for (size_t i = 0; i < ids->n && rc == 0; i++) {
        struct parked_record *r = parked_set_find(l, ids->list[i], e);

        if (r != NULL)
            r->chosen = true;
        else if (ids->list[i] < 1 || ids->list[i] > parked_id_of(parked_set_shard(l), last))
            rc = LEAT_ENOTFOUND;
    }
    return rc;
}

static int choose_where(struct http_call *c, struct parked_set *l, struct err *e)
{
    struct value where = http_member(c, "where");
    struct parked_filter f = {0};
    const char **texts[] = {&f.class, &f.key, &f.cause, &f.state};

    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        struct bytes text = text_in(&where, where_fields[i].name, &c->arena);

        // A filter with "key": null, copied from a listing, must not select every record.
        if (json_get(&where, where_fields[i].name, &c->arena).type == VALUE_NULL)
            return err_set(
                e, LEAT_EUSAGE,
                "the filter's %s is null: omit it to match all, or select the records by id",
                where_fields[i].name);
        *texts[i] = (const char *)text.p;
        if (text.n > 0 && strlen(*texts[i]) != text.n)
            return err_set(e, LEAT_EUSAGE,
                           "a filter cannot contain a NUL; select the records by id");
    }
    parked_set_choose(l, &f);
    if (does(c, "undo") && !http_bool(c, "resolved"))
        dlq_edit_choose_edited(l);
    return parked_filter_check(&f, e);
}

static int apply_edit(struct http_call *c, struct parked_set *l, struct err *e)
{
    struct dlq_edit m = {.find = text_in(&c->body, "find", &l->arena),
                         .value =
                             text_in(&c->body, has(c, "value") ? "value" : "replace", &l->arena),
                         .force = http_bool(c, "force")};
    int rc = dlq_edit_chosen(l, &m, e);

    if (rc == LEAT_EEXISTS)
        http_answer_problem(&c->answer, 409, "other-event", "%s", e->text);
    return rc;
}

static int prepare(struct http_call *c, struct bulk_job *s, struct ids *ids, struct err *e)
{
    struct parked_set *l = &s->parked;
    int rc = http_bool(c, "resolved") ? parked_set_load_actions(l, e) : 0;

    if (rc == 0)
        rc = has(c, "where") ? choose_where(c, l, e) : read_ids(c, ids, e);
    s->bulk.pace.rate = http_int(c, "rate", 0);
    s->bulk.edit = does(c, "edit") || does(c, "undo");
    s->bulk.retry = retries(c);
    s->bulk.overwrite = http_bool(c, "overwrite");
    s->bulk.render = render_of(c);
    if (does(c, "skip"))
        s->bulk.reason = (const char *)text_in(&c->body, "reason", &l->arena).p;
    if (rc == 0 && ids->n > 0)
        rc = choose_ids(l, ids, e);
    if (rc == 0 && http_bool(c, "resolved"))
        rc = dlq_edit_choose_undone(l, ids->n > 0, e);
    if (rc == 0 && does(c, "retry"))
        rc = parked_set_check_unblocked(l, e);
    if (rc == 0 && does(c, "edit"))
        rc = apply_edit(c, l, e);
    if (s->bulk.retry && has(c, "where"))
        parked_set_leave_out_requests(l);
    if (rc == 0 && has(c, "selection"))
        rc = parked_set_restrict(l, http_text(c, "selection"), e);
    return rc;
}

// --- responding ---

static bool is_awaited(struct bulk *s)
{
    return !http_abandoned(container_of(s, struct bulk_job, bulk)->owner);
}

// Retries, edits or skips the records, and writes their outcomes. The request succeeds once the
// actions are stored in the job database, even if the job has not run them yet.
static int put_outcomes(struct http_call *c, struct bulk_job *s, const struct ids *ids,
                        struct err *e)
{
    struct buf *out = &c->answer.body;

    s->owner = c;
    s->bulk.should_continue = is_awaited;
    int rc = bulk_run(&s->bulk, e);
    if (rc != 0 && s->bulk.counters.done < parked_set_count(&s->parked).records)
        return rc;
    json_put_open(out, "results", '[');
    for (size_t i = 0; i < ids->n; i++) {
        struct parked_record gone = {.row = {.id = ids->list[i]}, .outcome = DLQ_GONE};
        const struct parked_record *r = parked_set_find(&s->parked, ids->list[i], NULL);

        bulk_outcome_json(r != NULL ? r : &gone, out);
    }
    json_put_close(out, ']');
    if (rc != 0)
        json_put_text(out, "why", e->text);
    return 0;
}

// Carries out the request, or starts a background task and puts its id in `task`. Releases `j`.
static int run_action(struct http_call *c, struct hosted_job *j, struct bytes request,
                      char task[TASK_ID_SIZE], struct err *e)
{
    struct tasks *tasks = server_part(api_server(c), &part_tasks);
    struct ids *ids = arena_zalloc(&c->arena, sizeof *ids);
    struct bulk_job *s;

    if (tasks_find_repeat(tasks, parked_shard_of_job(j), request, task)) {
        hosted_job_release(j);
        return 0;
    }
    int rc = bulk_job_new(&s, j, api_deserializer(c, j), e);
    if (rc == 0)
        rc = prepare(c, s, ids, e);
    if (rc == 0 && http_bool(c, "dry_run")) {
        struct parked_set_count n = parked_set_count(&s->parked);

        parked_set_count_json(&n, &c->answer.body);
    } else if (rc == 0 && has(c, "where")) {
        return tasks_begin(tasks, s, request, task, e);
    } else if (rc == 0) {
        rc = put_outcomes(c, s, ids, e);
    }
    bulk_job_free(s);
    return rc;
}

// Handles a request that names no shard of a job with shards. Returns true if its ids are all of
// one shard that is here, so that the handler continues.
static bool narrows_to_one_shard(struct http_call *c)
{
    struct ids *ids = arena_zalloc(&c->arena, sizeof *ids);
    struct err e = {0};
    size_t same = 0;

    if (has(c, "where")) {
        dlq_decide_over_shards(c, NULL, 0);
        return false;
    }
    if (read_ids(c, ids, &e) != 0) {
        http_answer_failed(&c->answer, &e);
        return false;
    }
    while (same < ids->n && parked_id_shard(ids->list[same]) == parked_id_shard(ids->list[0]))
        same++;
    if (same == ids->n)
        return fanout_choose_shard(c, same > 0 ? parked_id_shard(ids->list[0]) : 0);
    dlq_decide_over_shards(c, ids->list, ids->n);
    return false;
}

static void on_action(struct http_call *c)
{
    struct value where = http_member(c, "where");
    const char *invalid = validate_request(c);
    struct buf request = BUF_EMPTY;
    struct hosted_job *j = NULL;
    char task[TASK_ID_SIZE] = "";
    struct err e = {0};

    if (invalid != NULL)
        http_answer_problem(&c->answer, 400, "body", "%s", invalid);
    else if ((value_is_nil(&where) || http_check_object(c, &where, where_fields)) &&
             (c->shard != HTTP_ALL_SHARDS || narrows_to_one_shard(c)))
        j = api_job_with_db(c);
    if (j == NULL)
        return;
    json_compact(c->raw, &request);
    json_put_open(&c->answer.body, NULL, '{');
    int rc = run_action(c, j, buf_bytes(&request), task, &e);
    if (rc != 0 && !c->answer.problem)
        http_answer_failed(&c->answer, &e);
    if (task[0] != 0)
        json_put_text(&c->answer.body, "task", task);
    if (rc == 0) {
        c->answer.status = task[0] != 0 ? 202 : 200;
        buf_append_str(&c->answer.body, "}\n");
    }
    buf_deinit(&request);
}

const struct http_route route_decide = {
    .verb = "POST",
    .path = "/v1/parked/decisions",
    .name = "decide_parked",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Retries, edits, restores or skips parked records. For ids the response has the "
               "outcomes; for a filter it is 202 with a task, or with `tasks` for several shards. "
               "A job runs one task at a time: an identical request returns the same task, and a "
               "different one gets 409. A `selection` whose records have changed since the dry "
               "run also gets 409, which makes a skip with a filter safe to repeat.",
    .shards = HTTP_SHARDS_EACH,
    .members = {{"do", HTTP_TEXT, "retry, edit, undo or skip", HTTP_REQUIRED},
                {"job", HTTP_TEXT, "the job that has parked the records", HTTP_REQUIRED},
                {"id", HTTP_ANY, "one record: a number, or with shards \"SHARD/ID\"",
                 HTTP_OPTIONAL},
                {"ids", HTTP_ARRAY, "up to 1,000 records", HTTP_OPTIONAL},
                {"where", HTTP_OBJECT, "a filter of class, key, cause and state", HTTP_OPTIONAL},
                {"rate", HTTP_INT, "with where: the maximum records per second", HTTP_OPTIONAL},
                {"dry_run", HTTP_BOOL, "only count the records", HTTP_OPTIONAL},
                {"selection", HTTP_TEXT, "from a dry run: act on exactly those records, or fail",
                 HTTP_OPTIONAL},
                {"reason", HTTP_TEXT, "skip: the reason, which is stored", HTTP_OPTIONAL},
                {"value", HTTP_TEXT, "edit: the new value", HTTP_OPTIONAL},
                {"find", HTTP_TEXT, "edit: a string to find in the original values", HTTP_OPTIONAL},
                {"replace", HTTP_TEXT, "edit: the replacement for that string", HTTP_OPTIONAL},
                {"force", HTTP_BOOL, "edit: allow another type, key or format", HTTP_OPTIONAL},
                {"resolved", HTTP_BOOL,
                 "undo: also park skipped records again, and undo the edits of reprocessed ones "
                 "for later versions",
                 HTTP_OPTIONAL},
                {"overwrite", HTTP_BOOL, "apply records even if they are overtaken", HTTP_OPTIONAL},
                {"render", HTTP_TEXT,
                 "build HTTP requests with the current code: parked, or behind for those that they "
                 "block too",
                 HTTP_OPTIONAL},
                {"retry", HTTP_BOOL, "also retry the records; edit does so unless this is false",
                 HTTP_OPTIONAL}},
    .other_status = 202,
    .handle = on_action,
};

// Describes the actions for their audit record: their number, the first of them, and its reason.
static void describe_actions(struct http_call *c, const struct decision *all, size_t n)
{
    static const char *const names[] = {DECISION_WORDS};

    if (n == 0)
        return;
    bool on_topic = all->kind == DECISION_RULING;
    struct bytes reason = on_topic ? all->ruling.reason : all->reason;

    c->audit_detail = on_topic ? arena_printf(&c->arena, "actions=%zu topic=%.*s", n,
                                              BYTES_FMT(all->ruling.topic))
                               : arena_printf(&c->arena, "actions=%zu do=%s id=%lld", n,
                                              names[all->kind], (long long)all->id);
    c->audit_reason = reason.n > 0 ? (const char *)arena_copy(&c->arena, reason).p : NULL;
}

// Retains the version that is being built if the actions resume inputs, and only that version has
// stopped at one. Otherwise returns NULL.
static struct hosted_job *retain_stopped_build(struct http_call *c, struct hosted_job *j,
                                               const struct decision *all, size_t n)
{
    struct hosted_job **jobs;
    struct job_status running;

    for (size_t i = 0; i < n; i++)
        if (all[i].kind != DECISION_RULING || all[i].ruling.kind != RULING_RESUME)
            return NULL;
    (void)server_jobs_lock(api_server(c), &jobs);
    hosted_job_read(j, &running);
    struct hosted_job *current = jobs[server_slot(api_server(c), j->file, j->shard)];
    struct hosted_job *built =
        n > 0 && !running.awaits_resume ? rebuild_retain_resumable(current->rebuild) : NULL;
    server_jobs_unlock(api_server(c));
    return built;
}

int dlq_submit_actions(struct http_call *c, struct hosted_job *j, const struct decision *all,
                       size_t *n, int *version, struct err *e)
{
    struct hosted_job *built = retain_stopped_build(c, j, all, *n);
    int rc = built != NULL ? job_submit_actions(built, all, *n, e) : LEAT_ENOTFOUND;
    struct job_status running;

    *version = built != NULL && rc == 0 ? built->plan->version : 0;
    hosted_job_release(built);
    if (rc != LEAT_ENOTFOUND) // the running version may have an input that the other one lacks
        return rc;
    hosted_job_read(j, &running);
    if (running.awaits_resume || !http_bool(c, "only_stopped"))
        return job_submit_actions(j, all, *n, e);
    *n = 0;
    return 0;
}

static int on_raw_actions(struct http_call *c, struct hosted_job *j, struct err *e)
{
    struct decision *decisions = NULL;
    size_t n = 0;
    int version = 0;
    int rc = decisions_read(c->raw, &c->arena, &decisions, &n, e);

    for (size_t i = 0; i < n && rc == 0; i++)
        if (decisions[i].kind == DECISION_RULING)
            rc =
                override_check_shards(decisions[i].ruling.kind, hosted_job_name(j), c->n_shards, e);
    if (rc == 0) {
        describe_actions(c, decisions, n);
        rc = dlq_submit_actions(c, j, decisions, &n, &version, e);
    }
    if (rc == 0) {
        json_put_open(&c->answer.body, NULL, '{');
        json_put_int(&c->answer.body, "decided", (int64_t)n);
        if (version != 0)
            json_put_int(&c->answer.body, "version", version);
        buf_append_str(&c->answer.body, "}\n");
    } else if (rc != LEAT_ENOTFOUND && rc != LEAT_ECLOSED) {
        http_answer_problem(&c->answer, rc == LEAT_EAGAIN ? 503 : 400, NULL, "%s", e->text);
    }
    return rc;
}

const struct http_route route_decide_unversioned = {
    .verb = "POST",
    .path = "/jobs/:job/parked",
    .name = "decide_by_id",
    .scope = SCOPE_ADMIN,
    .permission = PERMIT_READ_JOB,
    .summary = "Stores operator actions on parked records, without waiting for their outcomes.",
    .params = {{"only_stopped", HTTP_BOOL, "store nothing unless a version has stopped at an input",
                HTTP_OPTIONAL}},
    .raw_body = true,
    .unversioned = true,
    JOB_HANDLER(on_raw_actions),
};
