// SPDX-License-Identifier: Apache-2.0
#include "runtime/cli/job/mirror_commands.h"

#include <poll.h>

#include "runtime/base/minmax.h"
#include "runtime/base/os_user_name.h"
#include "runtime/base/plural.h"
#include "runtime/cli/output.h"
#include "runtime/cli/shard_range.h"
#include "runtime/cli/term/terminal.h"
#include "runtime/record/json_put.h"

// A sink is briefly blocked whenever it reconnects, as after DDL.
enum { POLL_MS_FIRST = 20, POLL_MS_MAX = 500, BLOCKED_MS_MAX = 3000 };

struct request {
    const char *job, *sink, *action, *reason;
};

static int post(struct api_client *q, const struct request *r, struct err *e)
{
    struct buf body = BUF_EMPTY;

    json_put_open(&body, NULL, '{');
    json_put_text(&body, "do", r->action);
    json_put_text(&body, "on", "mirrors");
    json_put_open(&body, "names", '[');
    json_put_text(&body, NULL, r->sink);
    json_put_close(&body, ']');
    if (strcmp(r->action, "repair") == 0) {
        json_put_text(&body, "reason", r->reason);
        json_put_text(&body, "who", user_name(&q->arena));
    } else {
        json_put_bool(&body, "dry_run", true); // which keeps it out of the audit trail
    }
    json_put_close(&body, '}');
    int rc = api_client_request(
        q, api_client_path(q, "/v1/jobs/", bytes_str(r->job), "/actions?shard=0"), buf_bytes(&body),
        e);
    buf_deinit(&body);
    return rc;
}

static int run(struct api_client *q, struct request r, struct value *out, struct err *e)
{
    int64_t blocked_ms = 0;

    for (int64_t ms = POLL_MS_FIRST;; ms = min_i64(2 * ms, POLL_MS_MAX)) {
        int rc = post(q, &r, e);

        *out = json_get(&q->root, "mirrors", &q->arena);
        if (rc == 0 && out->type == VALUE_MISSING && json_get_flag(&q->root, "done", &q->arena))
            return err_set(e, LEAT_ENOTFOUND, "sink %s of job %s has no mirror", r.sink, r.job);
        if (rc != 0 || json_get_flag(&q->root, "done", &q->arena))
            return rc;
        const char *blocked = json_get_text(&q->root, "blocked", NULL, &q->arena);
        blocked_ms = blocked != NULL ? blocked_ms + ms : 0;
        if (blocked == NULL)
            r.action = "poll";
        else if (blocked_ms > BLOCKED_MS_MAX)
            return err_set(e, LEAT_EBUSY, "%s", blocked);
        (void)poll(NULL, 0, (int)ms);
    }
}

int mirror_commands_compare(struct api_client *q, const char *job, const char *sink,
                            struct value *out, struct err *e)
{
    return run(q, (struct request){job, sink, "compare", NULL}, out, e);
}

static int64_t count_parked(struct api_client *q, const char *job, const char *sink)
{
    const char *path = api_client_path(q, "/v1/outbox?job=", bytes_str(job), "");

    if (api_client_request(q, path, BYTES_NULL, &(struct err){0}) != 0)
        return 0;
    struct value_array sinks = api_client_array(q, &q->root, "sinks");
    for (size_t i = 0; i < sinks.n; i++)
        if (strcmp(api_client_text(q, &sinks.items[i], "sink"), sink) == 0)
            return json_get_int(&sinks.items[i], "parked", 0, &q->arena);
    return 0;
}

void mirror_commands_warn_of_parked(struct api_client *q, const char *job, const char *sink)
{
    int64_t n = count_parked(q, job, sink);

    if (n > 0)
        terminal_warning(CODE("parked"),
                         "PostgreSQL lacks %lld parked change%s of sink %s, which the "
                         "comparison leaves out: see `leat dlq list %s`",
                         COUNTED(n), sink, job);
}

// Compares again, since any amount of time may have passed at the prompt.
static int require_same_drift(struct api_client *q, const struct request *r,
                              const struct value *shown, struct err *e)
{
    static const char *const fields[] = {"drift", "extra", "changed", "why_not_compared"};
    struct value now;
    int rc = mirror_commands_compare(q, r->job, r->sink, &now, e);

    for (size_t i = 0; i < ARRAY_LEN(fields) && rc == 0; i++)
        if (strcmp(api_client_text(q, shown, fields[i]), api_client_text(q, &now, fields[i])) != 0)
            rc = err_set(e, LEAT_EBUSY, "the drift is no longer as shown; run the command again");
    return err_wrap(e, rc, "nothing was changed");
}

// Shows what a repair changes, and carries it out once confirmed. Returns 1 if it has done so.
static int repair(const struct args *a, struct api_client *q, const struct value *found,
                  struct err *e)
{
    struct request r = {a->positional[1], a->positional[2], "repair",
                        args_get(a, "--reason", "none was given")};
    struct value after;
    const char *effect =
        arena_printf(&q->arena, "deletes %lld row%s, overwrites %s and inserts %s in PostgreSQL",
                     COUNTED(json_get_int(found, "extra", 0, &q->arena)),
                     api_client_text(q, found, "changed"), api_client_text(q, found, "missing"));

    if (!args_has(a, "--json"))
        terminal_printf(
            stdout,
            "%s\nA repair %s.\nIt also undoes what others write to these tables while it runs.\n",
            api_client_text(q, found, "drift"), effect);
    (void)fflush(stdout);
    if (args_has(a, "--dry-run"))
        return 0;
    int rc = output_confirm(a, e, "%s", effect);
    if (rc == 0 && !args_has(a, "--yes"))
        rc = require_same_drift(q, &r, found, e);
    if (rc != 0)
        return rc;
    rc = run(q, r, &after, e);
    if (rc != 0)
        return err_wrap(e, rc, "the repair has not finished, and the sink may still be trying");
    const char *gap = api_client_text(q, &after, "why_not_compared");
    if (gap[0] != 0)
        terminal_warning(CODE("mirror-unchecked"), "after the repair, %s", gap);
    if (api_client_text(q, &after, "drift")[0] == 0)
        return 1;
    return err_set(e, LEAT_EINVAL,
                   "the rows were copied, but a trigger or another writer has changed them: %s",
                   api_client_text(q, &after, "drift"));
}

static void print_json(bool is_repaired, const char *found)
{
    struct buf out = BUF_EMPTY;

    json_put_open(&out, NULL, '{');
    json_put_bool(&out, "repaired", is_repaired);
    json_put_raw(&out, "mirrors", bytes_str(found));
    buf_append_str(&out, "}\n");
    terminal_write(stdout, buf_bytes(&out));
    buf_deinit(&out);
}

static int compare_and_repair(const struct args *a, struct api_client *q, struct err *e)
{
    const char *sink = a->positional[2];
    struct value found;
    int rc = mirror_commands_compare(q, a->positional[1], sink, &found, e);

    if (rc != 0)
        return err_wrap(e, rc, "nothing was changed");
    const char *gap = api_client_text(q, &found, "why_not_compared");
    bool differs = api_client_text(q, &found, "drift")[0] != 0;
    const char *json = api_client_text(q, &q->root, "mirrors");
    if (gap[0] != 0 && !differs)
        return err_set(e, LEAT_EBUSY, "nothing was changed: no drift was found, but %s", gap);
    if (gap[0] != 0)
        terminal_warning(CODE("mirror-unchecked"), "%s", gap);
    rc = differs ? repair(a, q, &found, e) : 0;
    if (rc < 0)
        return rc;
    if (args_has(a, "--json"))
        print_json(rc == 1, json);
    else if (rc == 1 && count_parked(q, a->positional[1], sink) > 0)
        terminal_printf(stdout,
                        "%s: repaired, except for the rows that PostgreSQL rejects, which are "
                        "parked. Correct or delete them in the job\n",
                        sink);
    else if (rc == 1 || !differs)
        terminal_printf(stdout, "%s: %s\n", sink, rc == 1 ? "repaired" : "nothing to repair");
    mirror_commands_warn_of_parked(q, a->positional[1], sink);
    return 0;
}

int mirror_commands_repair(const struct args *a, struct err *e)
{
    struct shard_range job;
    SCOPED(api_client_close) struct api_client q = {0};

    if (a->n_positional != 3)
        return err_set(e, LEAT_EUSAGE, "repair takes a job and one sink");
    TRY(shard_range_locate(a, a->positional[1], &job, e));
    TRY(err_wrap(e, shard_range_connect(&job, &q, e), "repair needs the job's running server"));
    return compare_and_repair(a, &q, e);
}
