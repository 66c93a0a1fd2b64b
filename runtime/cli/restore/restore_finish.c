// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/restore/restore_finish.h"

#include <unistd.h>

#include "runtime/base/os_user_name.h"
#include "runtime/cli/api_client.h"
#include "runtime/cli/output.h"
#include "runtime/cli/shard_range.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/datadir/admin.h"
#include "runtime/datadir/datadir.h"
#include "runtime/datadir/layout.h"
#include "runtime/db/db.h"
#include "runtime/jobs/restore/restore.h"
#include "runtime/record/json_put.h"

// The elements of a JSON array, or lines of text.
enum { STEPS, OTHERS, RECOVERING, FAILED, LISTS };

struct finish {
    const struct args *args;
    const char *job;    // the only job, or NULL
    const char *reason; // NULL: nothing is stored
    bool json;
    struct arena arena;
    struct buf lists[LISTS];
    bool has_job;
    struct err failure; // the first job that could not be surveyed
};

static struct finish finish_of(const struct args *a)
{
    return (struct finish){.args = a,
                           .job = args_get(a, "--job", NULL),
                           .reason = args_has(a, "--accept") ? args_get(a, "--reason", "") : NULL,
                           .json = args_has(a, "--json")};
}

static void finish_deinit(struct finish *f)
{
    for (int i = 0; i < LISTS; i++)
        buf_deinit(&f->lists[i]);
    arena_deinit(&f->arena);
}

// --- collecting ---

static void add_line(struct finish *f, int list, const char *instance, const struct value *x)
{
    struct arena *a = &f->arena;
    const char *name = json_get_text(x, list == STEPS ? "name" : "sink", NULL, a);
    const char *on = json_get_text(x, "on", name != NULL ? "sink" : NULL, a);
    const char *subject = on == NULL ? instance
                                     : arena_printf(a, "%s, %s%s%s", instance, on,
                                                    name != NULL ? " " : "", name ? name : "");

    const char *code = json_get_text(x, "code", NULL, a);

    if (list == STEPS)
        wrap_append(&f->lists[list], stdout, 2, "%s (%s): %s.%s", subject,
                    json_get_text(x, "effect", "", a), json_get_text(x, "message", "", a),
                    code != NULL ? arena_printf(a, " [%s]", code) : "");
    else
        wrap_append(&f->lists[list], stdout, 2, "%s: %s", subject, json_get_text(x, "why", "", a));
}

static void add_list(struct finish *f, int list, const char *instance, const struct value *root)
{
    struct value all = json_get(root, list == STEPS ? "steps" : "others", &f->arena), x;
    struct value_iter it;
    struct bytes none;

    if (!value_is_array(&all))
        return;
    value_iter_init(&it, &all, &f->arena);
    while (value_iter_next(&it, &none, &x, NULL) == 1) {
        if (!f->json) {
            add_line(f, list, instance, &x);
            continue;
        }
        json_put_name(&f->lists[list], NULL);
        (void)!value_write_json(&x, &f->lists[list], NULL);
    }
}

// Adds the result of one job or shard, or its error. One that fails does not block the others.
static void add_result(struct finish *f, const char *instance, struct bytes json, int rc,
                       struct err *e)
{
    struct value root = VALUE_OF_MISSING;

    f->has_job = true;
    if (rc == 0)
        rc = value_decode(FORMAT_JSON, json, &f->arena, &root, e);
    if (rc != 0 && f->failure.code == 0)
        (void)err_set(&f->failure, rc, "job %s was left out: %s", instance, e->text);
    if (rc != 0 && f->json) {
        json_put_open(&f->lists[FAILED], NULL, '{');
        json_put_text(&f->lists[FAILED], "job", instance);
        json_put_text(&f->lists[FAILED], "why", e->text);
        json_put_close(&f->lists[FAILED], '}');
    } else if (rc != 0) {
        wrap_append(&f->lists[FAILED], stdout, 2, "%s: %s", instance, e->text);
    }
    add_list(f, STEPS, instance, &root);
    add_list(f, OTHERS, instance, &root);
    struct value recovering = json_get(&root, "recovering", &f->arena);
    if (recovering.type != VALUE_BOOL || !recovering.b)
        return;
    if (f->json)
        json_put_text(&f->lists[RECOVERING], NULL, instance);
    else
        wrap_append(&f->lists[RECOVERING], stdout, 2, "%s", instance);
}

static void survey_directory(struct finish *f, const char *data_dir)
{
    for (const char **name = job_instances(data_dir, &f->arena); *name != NULL; name++) {
        struct buf json = BUF_EMPTY;
        struct err e = {0};

        if ((f->job != NULL && !bytes_eq_str(bytes_of(*name, strcspn(*name, "/")), f->job)) ||
            *job_databases(data_dir, *name, &f->arena) == 0)
            continue;
        int rc =
            restore_survey_stopped(data_dir, *name, f->reason, user_name(&f->arena), &json, &e);
        add_result(f, *name, buf_bytes(&json), rc, &e);
        buf_deinit(&json);
    }
}

static void survey_shard(struct finish *f, const struct shard_range *job, int shard)
{
    SCOPED(buf_deinit) struct buf body = BUF_EMPTY;
    SCOPED(api_client_close) struct api_client q = {0};
    struct err e = {0};
    int rc = shard_range_connect(job, &q, &e);

    json_put_open(&body, NULL, '{');
    json_put_bool(&body, "dry_run", f->reason == NULL);
    if (f->reason != NULL)
        json_put_text(&body, "reason", f->reason);
    json_put_text(&body, "who", user_name(&f->arena));
    json_put_close(&body, '}');
    if (rc == 0)
        rc = api_client_request(&q, shard_range_route(job, shard, &q, "restore"), buf_bytes(&body),
                                &e);
    add_result(f, shard_range_instance(job, shard, &f->arena), q.json, rc, &e);
}

static int survey_server(struct finish *f, struct err *e)
{
    struct shard_range *jobs;
    size_t n;
    int rc = shard_range_list_remote(f->args, &f->arena, &jobs, &n, e);

    for (size_t i = 0; i < n && rc == 0; i++)
        for (int shard = 0; shard < jobs[i].count; shard++)
            if (f->job == NULL || strcmp(f->job, jobs[i].job) == 0)
                survey_shard(f, &jobs[i], shard);
    return rc;
}

// Surveys the command's data directory if no server has it open. Only a decision takes the lock,
// which keeps a server from starting.
static int survey(struct finish *f, struct err *e)
{
    const struct args *a = f->args;
    const char *data_dir = endpoint_data(a);
    const char *path = arena_printf(&f->arena, "%s/" DATADIR_LOCK, data_dir);
    bool names_server = args_has(a, "--http") || args_has(a, "--wait") ||
                        (!args_has(a, "--data") && endpoint_option(a, "--http", "LEAT_HTTP"));
    struct db_lock lock = {.fd = -1};
    int rc;

    if (names_server || access(path, F_OK) != 0 || !admin_is_stale(data_dir) ||
        (f->reason != NULL && db_lock_acquire(&lock, path, &(struct err){0}) != 0))
        rc = survey_server(f, e);
    else if ((rc = datadir_check(fs_posix(), data_dir, e)) > 0)
        survey_directory(f, data_dir);
    db_lock_release(&lock);
    if (rc >= 0 && f->job != NULL && !f->has_job)
        return err_set(e, LEAT_ENOTFOUND, "there is no job %s", f->job);
    return rc < 0 ? rc : 0;
}

// --- printing ---

static void put_json(const struct finish *f, const char *name, struct buf *out)
{
    static const char *const names[LISTS] = {"steps", "others", "recovering", "failed"};

    json_put_open(out, name, '{');
    for (int i = 0; i < LISTS; i++) {
        json_put_open(out, names[i], '[');
        buf_append_bytes(out, buf_bytes(&f->lists[i]));
        json_put_close(out, ']');
    }
    json_put_bool(out, "accepted", f->reason != NULL);
    json_put_close(out, '}');
}

static void append_text(const struct finish *f, struct buf *out)
{
    const char *const headings[LISTS] = {
        f->reason != NULL ? "Accepted:" : "Waiting for a decision, with the worst case of each:",
        "Waiting for other reasons, and left as they are:", "Already decided, and catching up:",
        "Left out because of an error:"};

    for (int i = 0; i < LISTS; i++)
        if (f->lists[i].n > 0)
            buf_printf(out, "%s\n%.*s", headings[i], BYTES_FMT(buf_bytes(&f->lists[i])));
    if (f->lists[STEPS].n > 0 && f->reason == NULL)
        wrap_append(out, stdout, 0,
                    "Make sure that no other copy of these jobs runs. Then accept all of this with "
                    "`leat restore --finish --accept --reason TEXT%s%s`.",
                    f->job != NULL ? " --job " : "", f->job != NULL ? f->job : "");
    else if (f->lists[STEPS].n > 0)
        wrap_append(out, stdout, 0, "The jobs recover by themselves when they run.");
    else if (f->failure.code == 0)
        wrap_append(out, stdout, 0, "No job waits for a decision about a restore.");
}

int restore_finish_run(const struct args *a)
{
    struct finish f = finish_of(a);
    SCOPED(buf_deinit) struct buf out = BUF_EMPTY;
    struct err e = {0};
    int rc = survey(&f, &e);

    if (rc == 0 && f.json) {
        put_json(&f, NULL, &out);
        buf_append_str(&out, "\n");
    } else if (rc == 0) {
        append_text(&f, &out);
    }
    terminal_write(stdout, buf_bytes(&out));
    (void)fflush(stdout);
    int code = f.lists[STEPS].n > 0 && f.reason == NULL ? EXIT_DECIDE : EXIT_OK;
    if (rc != 0 || f.failure.code != 0)
        code = command_failed(a, rc != 0 ? &e : &f.failure);
    finish_deinit(&f);
    return code;
}

int restore_finish_after(const struct args *a, const char *data_dir, struct buf *out, struct err *e)
{
    struct finish f = finish_of(a);
    int rc = 0;

    survey_directory(&f, data_dir);
    if (f.json)
        put_json(&f, "finish", out);
    else
        append_text(&f, out);
    if (!f.json && f.job == NULL && f.failure.code == 0)
        wrap_append(out, stdout, 0, "%s the server.",
                    f.lists[STEPS].n > 0 && f.reason == NULL ? "After that, start" : "Start");
    if (f.reason != NULL && f.failure.code != 0)
        rc = err_set(e, LEAT_EINVAL,
                     "the files are restored, but run `leat restore --finish` when the server "
                     "runs: %s",
                     f.failure.text);
    finish_deinit(&f);
    return rc;
}
